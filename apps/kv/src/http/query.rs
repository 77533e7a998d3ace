//! Parses a request's query. Unknown and repeated parameters are rejected.

use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring::admin::percent_decoded;
use peer_ring_core::quorum::REPLICAS_MAX;

use super::change;
use super::levels::BEHIND;
use super::problem::Problem;
use super::target::{KEY, KEY_IN};
use crate::cursor::Cursor;
use crate::namespace::Settings;
use crate::time;
use crate::ttl::Ttl;

/// The maximum and default numbers of keys in one listing.
pub(super) const KEYS_MAX: u32 = 10_000;
pub(super) const KEYS: u32 = 1_000;

/// A parsed query.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Query {
    /// The number of replicas.
    pub n: Option<NonZeroU8>,
    /// The number of replicas that must respond: `r` for a read, `w` for a write.
    pub q: Option<NonZeroU8>,
    /// The value's time to live.
    pub ttl: Ttl,
    /// The cursor at which a listing resumes.
    pub after: Option<Cursor>,
    /// The number of keys to list.
    pub limit: Option<u32>,
    /// Whether a session does not wait for owners that are behind.
    pub is_impatient: bool,
}

impl Query {
    /// Parses a query that may contain only the parameters in `known`.
    pub(super) fn read(query: Option<&str>, known: &[&str]) -> Result<Self, Problem> {
        let mut found = Self::default();
        let mut seen: Vec<&str> = Vec::new();
        let pairs = query.unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
        for pair in pairs {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            if !known.contains(&name) {
                return Err(Problem::bad_parameter(
                    name,
                    &format!("unknown parameter; expected one of: {}", known.join(", ")),
                ));
            }
            if seen.contains(&name) {
                return Err(Problem::bad_parameter(name, "given twice"));
            }
            seen.push(name);
            match name {
                "n" => found.n = Some(replicas(name, value)?),
                "r" | "w" => found.q = Some(replicas(name, value)?),
                "ttl" => found.ttl = ttl(value)?,
                BEHIND if matches!(value, "wait" | "fail") => found.is_impatient = value == "fail",
                BEHIND => return Err(Problem::bad_parameter(name, "not wait or fail")),
                // These are parsed with the request's target.
                KEY | KEY_IN => {}
                // And these with its body.
                change::FUNCTION | change::BY => {}
                "after" => {
                    let number =
                        value.parse().map_err(|_| Problem::bad_parameter(name, "not a cursor"))?;
                    found.after = Some(Cursor::from_number(number));
                }
                _ => {
                    let limit = value.parse().ok().filter(|limit| (1..=KEYS_MAX).contains(limit));
                    let problem = || {
                        Problem::bad_parameter(name, &format!("not a number from 1 to {KEYS_MAX}"))
                    };
                    found.limit = Some(limit.ok_or_else(problem)?);
                }
            }
        }
        Ok(found)
    }

    /// Checks that the quorum is reachable, given the namespace's settings and the ring's replica
    /// count. An `n` above that count means all replicas.
    pub(super) fn check(
        self,
        name: &str,
        settings: &Settings,
        replicas: NonZeroU8,
    ) -> Result<Self, Problem> {
        let n = self.n.map_or(settings.n, |n| n.min(replicas));
        match self.q {
            Some(q) if q > n => Err(Problem::bad_parameter(
                name,
                &format!("a quorum of {q} exceeds the {n} replicas"),
            )),
            Some(_) | None => Ok(self),
        }
    }
}

fn replicas(name: &str, value: &str) -> Result<NonZeroU8, Problem> {
    let count = value.parse().ok().filter(|count: &NonZeroU8| count.get() <= REPLICAS_MAX);
    count.ok_or_else(|| {
        Problem::bad_parameter(name, &format!("not a number from 1 to {REPLICAS_MAX}"))
    })
}

fn ttl(value: &str) -> Result<Ttl, Problem> {
    // Spaces may separate the parts of a duration.
    let text = percent_decoded(&value.replace('+', " ")).and_then(|it| String::from_utf8(it).ok());
    let millis = text.and_then(|text| time::millis(&text)).filter(|ttl| *ttl > 0);
    let problem = || {
        Problem::bad_parameter(
            "ttl",
            "not a duration above zero, such as 1500, 500ms, 30s or 1h30m",
        )
    };
    Ok(Ttl::For(Duration::from_millis(millis.ok_or_else(problem)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ttl_is_milliseconds_unless_it_has_a_unit() {
        let millis = |text: &str| match Query::read(Some(text), &["ttl"]) {
            Ok(Query { ttl: Ttl::For(ttl), .. }) => Some(ttl.as_millis()),
            _ => None,
        };
        let cases = [
            ("1500", 1_500),
            ("500ms", 500),
            ("30s", 30_000),
            ("5m", 300_000),
            ("5+min", 300_000),
            ("5%20min", 300_000),
            ("1h30m", 5_400_000),
            ("1.5h", 5_400_000),
            ("1d", 86_400_000),
        ];
        for (text, wanted) in cases {
            assert_eq!(millis(&format!("ttl={text}")), Some(wanted));
        }
        assert_eq!(millis("ttl=2h"), Some(7_200_000));
        for text in ["", "0", "0s", "-1", "s", "1.5", "5x", "%ff", "99999999999999999h"] {
            assert_eq!(millis(&format!("ttl={text}")), None, "{text}");
        }
    }

    #[test]
    fn a_parameter_that_is_wrong_is_named() {
        for (query, name) in [
            ("x=1", "x"),
            ("n=0", "n"),
            ("n=17", "n"),
            ("n", "n"),
            ("n=1&n=2", "n"),
            ("r=a", "r"),
            ("w=1", "w"),
        ] {
            match Query::read(Some(query), &["n", "r"]) {
                Err(Problem::BadParameter { name: named, .. }) => assert_eq!(named, name),
                other => panic!("{query}: {other:?}"),
            }
        }
    }

    #[test]
    fn more_answers_than_replicas_are_refused() {
        let settings = Settings::default();
        let is_possible = |query| {
            let query = Query::read(Some(query), &["n", "r"]).unwrap();
            query.check("r", &settings, settings.n).is_ok()
        };
        assert!(is_possible("r=3") && !is_possible("r=4") && !is_possible("n=2&r=3"));
        assert!(is_possible("n=5") && is_possible("n=5&r=3"), "more than there are means all");
        assert!(!is_possible("n=5&r=4"), "as without n");
    }
}
