//! `notify-keyspace-events`: the only setting that clients routinely change.
//!
//! It selects the keyspace notifications of this node's subscribers, and is kept until the node restarts.

use std::sync::atomic::{AtomicU16, Ordering};

/// The setting's name.
pub const NAME: &str = "notify-keyspace-events";

/// The classes of events in the order in which Redis lists them; `A` stands for the first ten.
const CLASSES: &[u8; 14] = b"g$lshzxetdnKEm";
const ALL: u16 = (1 << 10) - 1;
/// Not listed beside `A`, as in Redis.
const NEW: u16 = 1 << 10;

/// The enabled event classes.
#[derive(Debug, Default)]
pub struct KeyspaceEvents(AtomicU16);

impl KeyspaceEvents {
    /// Sets the classes. Returns false and changes nothing if any class is invalid.
    pub fn set(&self, classes: &[u8]) -> bool {
        let bit = |class: &u8| match class {
            b'A' => Some(ALL),
            class => CLASSES.iter().position(|known| known == class).map(|at| 1 << at),
        };
        let asked = classes.iter().try_fold(0, |sum, class| Some(sum | bit(class)?));
        asked.inspect(|asked| self.0.store(*asked, Ordering::Relaxed)).is_some()
    }

    /// Whether the class with this letter is enabled.
    #[must_use]
    pub fn has(&self, class: u8) -> bool {
        let at = CLASSES.iter().position(|known| *known == class);
        at.is_some_and(|at| self.0.load(Ordering::Relaxed) & 1 << at != 0)
    }

    /// The classes, in Redis's order and notation.
    #[doc(hidden)]
    pub fn text(&self) -> String {
        let asked = self.0.load(Ordering::Relaxed);
        let has_all = asked & ALL == ALL;
        let listed = if has_all { asked & !(ALL | NEW) } else { asked };
        let classes = CLASSES.iter().enumerate().filter(|(at, _)| listed & 1 << at != 0);
        let all = has_all.then_some('A').into_iter();
        all.chain(classes.map(|(_, class)| char::from(*class))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_told_as_redis_tells_them() {
        let events = KeyspaceEvents::default();
        let told = [
            ("KEA", "AKE"),
            ("An", "A"),
            ("gn", "gn"),
            ("xn", "xn"),
            ("Kx", "xK"),
            ("KEm", "KEm"),
            ("AKEmn", "AKEm"),
            ("m", "m"),
            ("", ""),
        ];
        for (given, wanted) in told {
            assert!(events.set(given.as_bytes()));
            assert_eq!(events.text(), wanted, "{given}");
        }
        assert!(events.set(b"g$") && !events.set(b"Kq"));
        assert_eq!(events.text(), "g$");
    }
}
