//! `notify-keyspace-events`: the only setting that clients routinely change.
//!
//! Session stores and caches set it before they subscribe, and some exit if that fails. This store
//! has no subscriptions, so no client misses an event. The value is only stored, until the node
//! restarts.

use std::sync::atomic::{AtomicU16, Ordering};

/// The setting's name.
pub(super) const NAME: &str = "notify-keyspace-events";

/// The classes of events in the order in which Redis lists them; `A` stands for the first ten.
const CLASSES: &[u8; 14] = b"g$lshzxetdnKEm";
const ALL: u16 = (1 << 10) - 1;
/// Not listed beside `A`, as in Redis.
const NEW: u16 = 1 << 10;

/// The enabled event classes.
#[derive(Default)]
pub(super) struct Events(AtomicU16);

impl Events {
    /// Sets the classes. Returns false and changes nothing if any class is invalid.
    pub(super) fn set(&self, classes: &[u8]) -> bool {
        let bit = |class: &u8| match class {
            b'A' => Some(ALL),
            class => CLASSES.iter().position(|known| known == class).map(|at| 1 << at),
        };
        let asked = classes.iter().try_fold(0, |sum, class| Some(sum | bit(class)?));
        asked.inspect(|asked| self.0.store(*asked, Ordering::Relaxed)).is_some()
    }

    /// The classes, in Redis's order and notation.
    pub(super) fn text(&self) -> String {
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
        let events = Events::default();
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
