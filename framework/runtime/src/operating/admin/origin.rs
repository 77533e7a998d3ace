//! Detects cross-origin requests.
//!
//! A web page can make a browser send requests to any address that the browser can reach, including
//! a node on a private network. The browser marks such requests with headers that the page cannot
//! suppress. Other clients do not send these headers.

use axum::http::{HeaderMap, HeaderValue, header};

/// Whether a browser sent this request on behalf of a page from another origin.
///
/// Reject such a request if it changes state. A read is harmless, because the browser does not show
/// the response to the page.
#[must_use]
pub fn is_cross_origin(headers: &HeaderMap) -> bool {
    if let Some(site) = headers.get("sec-fetch-site") {
        // `none` means that the user typed the address.
        return site != "same-origin" && site != "none";
    }
    // An older browser sends only `Origin`: a scheme followed by the expected `Host` value.
    let Some(origin) = headers.get(header::ORIGIN).map(HeaderValue::as_bytes) else {
        return false;
    };
    let host = headers.get(header::HOST).map_or(&b""[..], HeaderValue::as_bytes);
    let schemes = [&b"http://"[..], b"https://"];
    let named = schemes.into_iter().find_map(|scheme| origin.strip_prefix(scheme));
    !named.is_some_and(|named| named.eq_ignore_ascii_case(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_browser_tells_whose_page_it_asks_for() {
        for (given, is_foreign) in [
            (&[][..], false),
            (&[("origin", "http://node:7501")], false),
            (&[("origin", "https://NODE:7501")], false),
            (&[("origin", "http://node")], true),
            (&[("origin", "http://node:3000")], true),
            (&[("origin", "http://evil.example")], true),
            (&[("origin", "null")], true),
            (&[("sec-fetch-site", "cross-site")], true),
            (&[("sec-fetch-site", "same-site")], true),
            (&[("sec-fetch-site", "none")], false),
            // A proxy may use a different host name than the browser did.
            (&[("sec-fetch-site", "same-origin"), ("origin", "https://kv.example")], false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, HeaderValue::from_static("node:7501"));
            for (name, value) in given {
                headers.insert(*name, HeaderValue::from_static(value));
            }
            assert_eq!(is_cross_origin(&headers), is_foreign, "{given:?}");
        }
    }
}
