//! The settings of a run.

use std::fmt;
use std::num::NonZeroU8;

use peer_ring_kv_core::namespace::{Definition, Patch};
use peer_ring_kv_core::{Consistency, Kv, Namespace, Namespaces};
use peer_ring_sim_core::Stream;
use peer_ring_sim_core::subject::{Sizes, Subject};
use peer_ring_sim_limiter::{self as limiter, Limits};
use peer_ring_sim_queue::{self as queue, Queues};

/// Longer than any run.
const HISTORY_MS: u64 = 3_600_000;

/// The settings of a run: its own, then those of its queue and of its limit, with `|` between them.
#[derive(Clone, Debug)]
pub struct Settings {
    pub(crate) replicas: u8,
    /// How many hash tags the keys have.
    pub(crate) tags: u8,
    /// The length of a word that ends with `*`.
    pub(crate) value_bytes: usize,
    pub(crate) has_history: bool,
    /// Whether a majority loses what it has acknowledged.
    pub(crate) has_losses: bool,
    /// The quota of a second namespace, which has the keys with the letter `q`; zero without one.
    pub(crate) quota_bytes: u64,
    pub(crate) queue: queue::Settings,
    pub(crate) limit: limiter::Settings,
}

impl Settings {
    pub(crate) fn draw(stream: &mut Stream) -> (Sizes, Self) {
        let (sizes, queue) = Queues.draw(stream);
        let queue = Queues.read_settings(&queue.to_string().replace("mixed=1", "mixed=0"));
        let settings = Self {
            replicas: sizes.replicas,
            tags: *stream.pick(&[1, 2, 4]),
            value_bytes: *stream.pick(&[8, 400, 900]),
            has_history: stream.below(2) == 0,
            queue: queue.expect("a queue runs in an agreed namespace"),
            limit: Limits.draw(stream).1,
            has_losses: stream.below(4) == 0,
            quota_bytes: *stream.pick(&[0, 0, 0, 0, 1_000, 5_000]),
        };
        (sizes, settings)
    }

    pub(crate) fn read(words: &str) -> Result<Self, String> {
        let [own, queue, limit] = words.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
            return Err("give three groups of settings, with | between them".to_owned());
        };
        let number = |name: &str, least: usize, most: usize| {
            let value = own.split(' ').find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
            let number = value.and_then(|it| it.parse().ok());
            let number = number.filter(|it| (least..=most).contains(it));
            number.ok_or(format!("{name}: give a number from {least} to {most}"))
        };
        Ok(Self {
            replicas: number("replicas", 1, 16)? as u8,
            tags: number("tags", 1, 16)? as u8,
            value_bytes: number("value_bytes", 8, 1 << 16)?,
            has_history: number("history", 0, 1)? == 1,
            has_losses: own.contains("losses") && number("losses", 0, 1)? == 1,
            quota_bytes: if own.contains("quota") {
                number("quota", 0, 1 << 20)? as u64
            } else {
                0
            },
            queue: Queues.read_settings(queue)?,
            limit: Limits.read_settings(limit)?,
        })
    }

    pub(crate) fn store(&self) -> Kv {
        let mut namespaces = Namespaces::default();
        namespaces.insert(Namespace::default(), self.definition());
        if self.quota_bytes > 0 {
            namespaces.insert(limited(), self.limited());
        }
        Kv::new(namespaces)
    }

    /// The definition of the second namespace.
    pub(crate) fn limited(&self) -> Definition {
        let memory_bytes_max = Some(Some(self.quota_bytes).filter(|it| *it > 0));
        self.definition().patched(Patch { memory_bytes_max, ..Patch::default() })
    }

    fn definition(&self) -> Definition {
        Definition::default().patched(Patch {
            consistency: Some(Consistency::Agreed),
            n: NonZeroU8::new(self.replicas),
            history_ms: Some(self.has_history.then_some(HISTORY_MS)),
            ..Patch::default()
        })
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            replicas,
            tags,
            value_bytes,
            has_history,
            has_losses,
            quota_bytes,
            queue,
            limit,
        } = self;
        let history = u8::from(*has_history);
        write!(f, "replicas={replicas} tags={tags} value_bytes={value_bytes} history={history}")?;
        write!(f, " losses={} quota={quota_bytes} | {queue} | {limit}", u8::from(*has_losses))
    }
}

/// The namespace with a quota.
pub(crate) fn limited() -> Namespace {
    Namespace::new("limited").expect("that is a name")
}
