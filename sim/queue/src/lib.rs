//! Queues in the simulator: publishers and consumers on the shards of one queue.
//!
//! Bodies are large enough for a shard to have pages, so the runs also cover the trees of all collections.

#![deny(missing_docs)]

pub mod blocking;
mod call;
mod claims;

use std::fmt;
use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring_core::app::{App, Apps};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::AppId;
use peer_ring_core::ring::Ring;
use peer_ring_kv_core::namespace::Definition;
use peer_ring_kv_core::queue::{self, Answer, Refusal, Step, shard_key};
use peer_ring_kv_core::{Action, Command, Consistency, Kv, Namespace, Namespaces, collection};
use peer_ring_sim_core::Stream;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::faults::Alteration;
use peer_ring_sim_core::plan::Planned;
use peer_ring_sim_core::story::{Claims, Words};
use peer_ring_sim_core::subject::{Asking, Caller, EntryOf, JournalOf, Sizes, Subject, ask};
use peer_ring_sim_core::world::reshape::Alterer;

pub use call::{Call, Verb};
use claims::{AT_LEAST_ONCE, DUPLICATE, EARLY, LOST, ORDER, SETTLED, WHOLE};

/// The planted bugs of queues, each with the claims that may find it. See `peer_ring_sim::planted`.
pub const BUGS: &[(&str, &[&str])] = &[
    ("group-forgets-pending-in-a-move", &[AT_LEAST_ONCE]),
    ("key-is-not-held", &[ORDER]),
    ("dead-message-holds-its-key", &[AT_LEAST_ONCE]),
    ("spent-message-is-dropped", &[LOST]),
    ("first-ack-deletes-the-message", &[WHOLE]),
    ("late-ack-is-dropped", &[SETTLED]),
    ("old-receipt-ends-a-new-lease", &[EARLY]),
    ("lease-ends-early", &[EARLY]),
    ("delay-is-ignored", &[EARLY]),
    ("duplicate-ignores-incarnation", &[LOST]),
    ("origin-is-forgotten-early", &[DUPLICATE]),
];

/// The name of the queue.
const QUEUE: &str = "q";

/// A queue as a subject.
#[derive(Clone, Copy, Debug)]
pub struct Queues;

/// The settings of a run.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    replicas: u64,
    /// Whether the namespace is `quorum`, so that every read of a change is checked.
    is_mixed: u64,
    shards: u64,
    groups: u64,
    visibility_ms: u64,
    /// Zero for no limit.
    deliveries_max: u64,
    dedup_ms: u64,
    body_bytes: u64,
}

/// The answer to a call.
pub type Reply = Result<Answer, Refusal>;

impl Settings {
    const NAMES: [&str; 8] = [
        "replicas",
        "mixed",
        "shards",
        "groups",
        "visibility_ms",
        "deliveries_max",
        "dedup_ms",
        "body_bytes",
    ];

    fn store(&self) -> Kv {
        let (mut definition, mut namespaces) = (Definition::default(), Namespaces::default());
        definition.settings.n = NonZeroU8::new(self.replicas as u8).unwrap_or(NonZeroU8::MIN);
        namespaces.insert(Namespace::default(), definition);
        let consistency =
            if self.is_mixed == 0 { Consistency::Agreed } else { Consistency::Quorum };
        Kv::new(namespaces.with_consistencies([(Namespace::default(), consistency)]))
    }

    /// The request for a task, at a node with this ring.
    fn ask(&self, ring: Option<&Ring>, shard: u16, task: queue::Task, timeout: Duration) -> Ask {
        let step = Step { shard, shards: self.shards as u16, task };
        let action = Action::Collection(
            collection::Call::Queue { key: shard_key(QUEUE, shard), step }.into(),
        );
        let command =
            Command { namespace: Namespace::default(), quorum: Default::default(), action };
        ask::under(self.store(), ring, &command, timeout)
    }

    fn of_queue(&self) -> queue::Settings {
        queue::Settings {
            shards: self.shards as u16,
            groups: call::GROUPS
                .iter()
                .take(self.groups as usize)
                .map(|it| (*it).to_owned())
                .collect(),
            visibility_ms: self.visibility_ms,
            deliveries_max: Some(self.deliveries_max as u32).filter(|max| *max > 0),
            dedup_ms: self.dedup_ms,
            ..queue::Settings::default()
        }
    }

    /// These verbs for each group, at each shard.
    fn everywhere<const N: usize>(&self, verbs: impl Fn(usize) -> [Verb; N]) -> Vec<Call> {
        let verbs: Vec<_> = (0..self.groups as usize).flat_map(verbs).collect();
        (0..self.shards as u16)
            .flat_map(|shard| verbs.iter().cloned().map(move |verb| Call { shard, verb }))
            .collect()
    }
}

impl Subject for Queues {
    type Call = Call;
    type Reply = Reply;
    type Settings = Settings;
    type Memory = ();

    const ALTER: Option<Alterer> = Some(|order, alteration| {
        if let (Some(definition), Alteration::Replicas(n)) = (&mut order.definition, alteration) {
            definition.n = n;
        }
    });

    fn name(&self) -> &'static str {
        "queue"
    }

    fn draw(&self, stream: &mut Stream) -> (Sizes, Settings) {
        let (founders, replicas) = *stream.pick(&[(3, 3), (4, 3), (4, 3), (5, 3), (5, 5)]);
        let (nodes, shards) = (founders + *stream.pick(&[0, 1, 2]), *stream.pick(&[1, 2]));
        let settings = Settings {
            replicas: replicas.into(),
            is_mixed: *stream.pick(&[0, 0, 0, 1]),
            shards: *stream.pick(&[1, 1, 3]),
            groups: *stream.pick(&[1, 2]),
            visibility_ms: *stream.pick(&[20, 200, 1_000]),
            deliveries_max: *stream.pick(&[0, 0, 2, 4]),
            dedup_ms: *stream.pick(&[1_000, 3_600_000]),
            body_bytes: *stream.pick(&[1, 300, 1_500]),
        };
        (Sizes { nodes, founders, replicas, shards }, settings)
    }

    fn caller<'a>(&'a self, settings: &'a Settings, _: &mut Stream) -> Caller<'a, Call> {
        Box::new(|stream| Call::draw(settings, stream))
    }

    fn apps(&self, settings: &Settings) -> Apps {
        let mut apps = Apps::new();
        apps.add(settings.store()).expect("it is the first");
        apps
    }

    fn needs_newest_wire(&self, _: &Settings) -> bool {
        true
    }

    fn alterations(&self, settings: &Settings) -> Vec<Alteration> {
        [0, 1, 2].map(|more| Alteration::Replicas(settings.replicas as u8 + more)).into()
    }

    fn first_calls(&self, settings: &Settings) -> Vec<Call> {
        (0..settings.shards as u16).map(|shard| Call { shard, verb: Verb::Create }).collect()
    }

    /// A verdict on what a peek has shown stands for one that comes late, or from a consumer that was replaced.
    fn choose(&self, _: &Settings, planned: &Call, told: Option<&EntryOf<Self>>) -> Call {
        let Verb::Settle(verdict, own_group, given) = &planned.verb else { return planned.clone() };
        let shown = told.and_then(|told| match (&told.call.verb, told.reply()?) {
            (
                Verb::Receive(group, _) | Verb::Peek(group),
                Ok(Answer::Messages { deliveries, .. }),
            ) => {
                let is_stale = matches!(told.call.verb, Verb::Peek(_));
                let mut receipts: Vec<_> =
                    deliveries.iter().map(|it| it.receipt).filter(|it| it.delivery > 0).collect();
                receipts.iter_mut().filter(|_| is_stale).for_each(|it| it.delivery = 1);
                Some(Call {
                    shard: told.call.shard,
                    verb: Verb::Settle(*verdict, *group, receipts),
                })
            }
            _ => None,
        });
        let has_receipts =
            |call: &Call| matches!(&call.verb, Verb::Settle(.., receipts) if !receipts.is_empty());
        match shown.filter(has_receipts) {
            _ if !given.is_empty() => planned.clone(),
            Some(call) => call,
            None => Call { verb: Verb::Receive(*own_group, 2), ..*planned },
        }
    }

    fn ask(&self, settings: &Settings, call: &Call, asking: Asking<'_, Reply>) -> Ask {
        settings.ask(asking.ring, call.shard, call.task(settings, asking.id), asking.timeout)
    }

    fn read_reply(&self, _: &Call, reply: &[u8]) -> Reply {
        read(reply).expect("the app answers a step")
    }

    fn last_calls(&self, settings: &Settings, _: &[Planned<Call>]) -> Vec<Call> {
        settings.everywhere(|group| [Verb::Peek(group), Verb::Receive(group, call::COUNT_MAX)])
    }

    fn judge(&self, settings: &Settings, journal: &JournalOf<Self>) -> Result<(), Violation> {
        claims::check(settings, journal)
    }

    fn write_call(&self, call: &Call) -> String {
        call.to_string()
    }

    fn read_call(&self, words: &str) -> Result<Call, String> {
        Call::read(words).ok_or_else(|| format!("'{words}' is no call to a queue"))
    }

    fn read_settings(&self, words: &str) -> Result<Settings, String> {
        let number = |name: &str| {
            let value =
                words.split(' ').find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
            value.and_then(|it| it.parse().ok()).ok_or(format!("{name}: give a number"))
        };
        let numbers =
            Settings::NAMES.iter().map(|name| number(name)).collect::<Result<Vec<u64>, _>>()?;
        let [
            replicas,
            is_mixed,
            shards,
            groups,
            visibility_ms,
            deliveries_max,
            dedup_ms,
            body_bytes,
        ] = numbers.try_into().expect("each name has one");
        let settings = Settings {
            replicas,
            is_mixed,
            shards,
            groups,
            visibility_ms,
            deliveries_max,
            dedup_ms,
            body_bytes,
        };
        if groups > call::GROUPS.len() as u64 {
            return Err(format!("groups: a run has at most {}", call::GROUPS.len()));
        }
        settings.of_queue().check().map(|()| settings).map_err(|why| why.to_string())
    }

    fn write_reply(&self, reply: &Reply) -> String {
        reply.as_ref().map_or_else(Refusal::to_string, call::in_words)
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Box::new(Self)
    }
}

impl Words for Queues {
    fn command(&self, _: AppId, bytes: &[u8]) -> String {
        let Ok(Command { action: Action::Collection(call), .. }) = Kv::decode_command(bytes) else {
            return String::new();
        };
        let collection::Call::Queue { step: Step { shard, task, .. }, .. } = *call else {
            return String::new();
        };
        let verb = match task {
            queue::Task::Settle { verdict, .. } => format!("{verdict:?}"),
            other => format!("{other:?}"),
        };
        format!(
            "{} at shard {shard}",
            verb.split([' ', '(']).next().unwrap_or_default().to_lowercase()
        )
    }

    fn reply(&self, _: AppId, bytes: &[u8]) -> String {
        read(bytes).map(|reply| self.write_reply(&reply)).unwrap_or_default()
    }

    fn claims(&self) -> Claims {
        claims::ALL
    }
}

fn read(bytes: &[u8]) -> Option<Reply> {
    let peer_ring_kv_core::Reply::Collection(answer) = Kv::decode_reply(bytes).ok()? else {
        return None;
    };
    if let collection::Answer::Queue(reply) = *answer { Some(reply) } else { None }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            replicas,
            is_mixed,
            shards,
            groups,
            visibility_ms,
            deliveries_max,
            dedup_ms,
            body_bytes,
        } = *self;
        let numbers = [
            replicas,
            is_mixed,
            shards,
            groups,
            visibility_ms,
            deliveries_max,
            dedup_ms,
            body_bytes,
        ];
        let words =
            Self::NAMES.iter().zip(numbers).map(|(name, number)| format!("{name}={number}"));
        f.write_str(&words.collect::<Vec<_>>().join(" "))
    }
}
