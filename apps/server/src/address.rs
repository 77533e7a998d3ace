//! Addresses. A listen address is an IP and a port. An address to connect to has a host name or an
//! IP.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// Parses a listen address.
///
/// # Errors
/// A message that explains the problem and gives valid examples.
pub fn to_listen_on(text: &str) -> Result<SocketAddr, String> {
    let trimmed = text.trim();
    if let Ok(address) = trimmed.parse() {
        return Ok(address);
    }
    match trimmed.rsplit_once(':').map(|(host, port)| (host, port.parse::<u16>())) {
        Some((host, Ok(port))) if host.eq_ignore_ascii_case("localhost") => {
            Ok((Ipv4Addr::LOCALHOST, port).into())
        }
        Some(_) | None => {
            let port = port_in(trimmed);
            Err(format!(
                "{text:?} is not a valid listen address: give an IP and a port, such as \
                 127.0.0.1:{port} for this machine only, 0.0.0.0:{port} for all interfaces, or \
                 '[::1]:{port}'"
            ))
        }
    }
}

/// The port of an invalid address, for use in a valid example.
fn port_in(address: &str) -> &str {
    let port = address.rsplit(':').next().filter(|port| port.parse::<u16>().is_ok());
    port.unwrap_or("PORT")
}

/// Splits a `host:port` to connect to into host and port. An IPv6 address is in brackets.
pub fn to_reach(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let port = port.parse().ok().filter(|port| *port > 0)?;
    let host_is_one = match inside_brackets(host) {
        Some(inside) => inside.parse::<Ipv6Addr>().is_ok(),
        None => !host.is_empty() && !host.contains([':', '/', ' ', '@', '*', '[', ']']),
    };
    host_is_one.then_some((host, port))
}

/// Parses a running node's address from the command line. A URL is also accepted.
///
/// # Errors
/// A message that explains the problem and where to find the right address.
pub fn of_node(text: &str) -> Result<String, String> {
    let address = text.trim().trim_end_matches('/');
    if address.starts_with("https://") || address.starts_with("rediss://") {
        return Err("give a host and a port, and --authority for TLS".to_owned());
    }
    let address = address.trim_start_matches("http://").trim_start_matches("redis://");
    if to_reach(address).is_some() {
        return Ok(address.to_owned());
    }
    match address.rsplit_once(':') {
        Some((host, port)) if host.parse::<Ipv6Addr>().is_ok() && port.parse::<u16>().is_ok() => {
            Ok(format!("[{host}]:{port}"))
        }
        _ => Err(format!("give a host and a port, such as localhost:{}", port_in(address))),
    }
}

/// Where an address leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressReach {
    /// Nowhere: the address is only valid for listening.
    Nowhere,
    /// To the caller's own machine (loopback).
    Home,
    /// To one specific machine, as far as the address shows.
    Somewhere,
}

/// Where `host:port` leads.
pub fn leads(address: &str) -> AddressReach {
    let Some((host, _)) = to_reach(address) else { return AddressReach::Nowhere };
    if host.eq_ignore_ascii_case("localhost") {
        return AddressReach::Home;
    }
    match inside_brackets(host).unwrap_or(host).parse::<IpAddr>() {
        Ok(ip) if ip.is_unspecified() => AddressReach::Nowhere,
        Ok(ip) if ip.is_loopback() => AddressReach::Home,
        Ok(_) | Err(_) => AddressReach::Somewhere,
    }
}

/// Whether two listen addresses conflict on one machine.
pub fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let is_all = |address: SocketAddr| address.ip().is_unspecified();
    let is_one_family = one.is_ipv4() == other.is_ipv4();
    let is_one_host = one.ip() == other.ip() || is_one_family && (is_all(one) || is_all(other));
    one.port() == other.port() && is_one_host
}

fn inside_brackets(host: &str) -> Option<&str> {
    host.strip_prefix('[')?.strip_suffix(']')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_listens_on_an_ip_and_a_port() {
        let listens = |text| to_listen_on(text).map(|address| address.to_string());
        for text in ["127.0.0.1:6379", "localhost:6379", " LocalHost:6379 "] {
            assert_eq!(listens(text).unwrap(), "127.0.0.1:6379", "{text}");
        }
        assert_eq!(listens("[::]:7601").unwrap(), "[::]:7601");
        for text in ["6379", ":6379", "*:6379", "redis:6379", "::1:6379", "tcp://0.0.0.0:6379"] {
            let said = listens(text).unwrap_err();
            assert!(said.starts_with(&format!("{text:?} is not a valid listen address")), "{said}");
            assert!(said.contains("127.0.0.1:6379 for this machine only"), "{said}");
        }
        for text in ["", "127.0.0.1", "127.0.0.1:", "127.0.0.1:70000", "off"] {
            assert!(listens(text).unwrap_err().contains("127.0.0.1:PORT"), "{text}");
        }
    }

    #[test]
    fn an_address_to_reach_somebody_at_has_a_host_and_a_port() {
        for right in ["h:1", "10.0.0.1:65535", "[::1]:7", "a.b-c.svc:7601"] {
            assert!(to_reach(right).is_some(), "{right}");
        }
        let wrong =
            ["", "h", ":1", "h:0", "h:x", "h:70000", "::1:7", "[x]:1", "http://h:1", "a b:1"];
        for wrong in wrong {
            assert!(to_reach(wrong).is_none(), "{wrong}");
        }
    }

    #[test]
    fn a_running_node_may_be_named_by_a_url() {
        for text in ["localhost:7501", "http://localhost:7501/", " localhost:7501"] {
            assert_eq!(of_node(text).as_deref(), Ok("localhost:7501"), "{text}");
        }
        assert_eq!(of_node("::1:7501").as_deref(), Ok("[::1]:7501"));
        for text in ["7501", ":7501", "localhost", "", "https://localhost:7501"] {
            assert!(of_node(text).unwrap_err().contains("a host and a port"), "{text}");
        }
    }

    #[test]
    fn all_addresses_of_a_machine_have_one_port_once() {
        let overlap =
            |one: &str, other: &str| overlap(one.parse().unwrap(), other.parse().unwrap());
        assert!(overlap("127.0.0.1:1", "0.0.0.0:1") && overlap("[::]:1", "[::1]:1"));
        assert!(!overlap("127.0.0.1:1", "0.0.0.0:2") && !overlap("127.0.0.1:1", "127.0.0.2:1"));
        assert!(!overlap("[::1]:1", "0.0.0.0:1"));
    }

    #[test]
    fn an_address_to_listen_on_leads_nowhere_and_loopback_leads_home() {
        for (address, expected) in [
            ("0.0.0.0:1", AddressReach::Nowhere),
            ("[::]:1", AddressReach::Nowhere),
            ("localhost:1", AddressReach::Home),
            ("127.0.1.1:1", AddressReach::Home),
            ("[::1]:1", AddressReach::Home),
            ("10.0.0.1:1", AddressReach::Somewhere),
            ("host-a:1", AddressReach::Somewhere),
        ] {
            assert_eq!(leads(address), expected, "{address}");
        }
    }
}
