//! Counts error replies by code, for `INFO errorstats`.

use std::sync::atomic::{AtomicU64, Ordering};

/// All error codes, in alphabetical order.
const CODES: [&str; 21] = [
    "BUSYGROUP",
    "CROSSSLOT",
    "ERR",
    "EXECABORT",
    "LOADING",
    "NOAUTH",
    "NOGROUP",
    "NOPERM",
    "NOPROTO",
    "NOQUORUM",
    "NOSCRIPT",
    "OLDWIRE",
    "OOM",
    "OVERLOADED",
    "RINGCHANGED",
    "STOPPING",
    "TIMEOUT",
    "TOOLARGE",
    "UNREACHABLE",
    "WRONGPASS",
    "WRONGTYPE",
];

/// The number of error replies for each code.
#[derive(Default)]
pub struct Errors([AtomicU64; CODES.len()]);

impl Errors {
    /// Counts a reply, if it is an error. Those that a script has made up are not counted.
    pub fn count(&self, reply: &[u8]) {
        let code =
            reply.strip_prefix(b"-").and_then(|error| error.split(|byte| *byte == b' ').next());
        let known = CODES.iter().position(|known| Some(known.as_bytes()) == code);
        if let Some(at) = known {
            self.0[at].fetch_add(1, Ordering::Relaxed);
        }
    }

    /// The codes that have occurred, with their counts.
    pub fn so_far(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let counts = self.0.iter().map(|count| count.load(Ordering::Relaxed));
        CODES.into_iter().zip(counts).filter(|(_, count)| *count > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_counted_by_their_first_word() {
        let errors = Errors::default();
        for reply in
            [&b"-ERR syntax error\r\n"[..], b"+OK\r\n", b"-ERR no\r\n", b"-LOADING\x20\r\n"]
        {
            errors.count(reply);
        }
        assert_eq!(errors.so_far().collect::<Vec<_>>(), [("ERR", 2), ("LOADING", 1)]);
    }
}
