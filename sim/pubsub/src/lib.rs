//! Pub/sub in the simulator: the store with a history on the ring, and a hub on each node.
//!
//! Casts travel over the simulated links. Some members play sidecars, as far as their hubs know.

#![deny(missing_docs)]

mod call;
mod nodes;
mod topics;
mod watches;

use std::fmt;
use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring_core::app::{App, Apps};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::AppId;
use peer_ring_core::ring;
use peer_ring_kv_core::history::History;
use peer_ring_kv_core::namespace::Definition;
use peer_ring_kv_core::{Action, Command, Kv, Namespace, Namespaces};
use peer_ring_sim_core::Stream;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::faults::Alteration;
use peer_ring_sim_core::story::{Claims, Words};
use peer_ring_sim_core::subject::{Asking, Caller, EntryOf, JournalOf, Sizes, Subject, ask};
use peer_ring_sim_core::world::random::Chance;
use peer_ring_sim_core::world::reshape::Alterer;
use peer_ring_sim_core::world::{NodeIndex, ServiceEvent, World};

pub use call::Call;
pub use nodes::Nodes;

const ORDER: &str = "order";
const LEFT: &str = "left";
const DELIVERY: &str = "delivery";
const INTEREST: &str = "interest";
const MISSED: &str = "missed update";
const PROGRESS: &str = "progress";

const CLAIMS: Claims = &[
    (ORDER, "the messages of one node, and the updates of one key, come in order and once"),
    (LEFT, "nothing is delivered for a subscription that has ended"),
    (DELIVERY, "a confirmed subscription gets every message, unless a node has given it up"),
    (
        INTEREST,
        "nodes count the subscribers that there are, and send nothing to a node without any",
    ),
    (MISSED, "a watch yields every update up to its cursor, however often it is resumed"),
    (PROGRESS, "on a healed cluster a watch catches up"),
];

/// The planted bugs of pub/sub, each with the claims that may find it. See `peer_ring_sim::planted`.
pub const BUGS: &[(&str, &[&str])] = &[
    ("late-message-is-delivered", &[ORDER]),
    ("unsubscribe-keeps-the-queue", &[LEFT]),
    ("subscriptions-outlive-their-subscriber", &[LEFT, INTEREST, ORDER]),
    ("unsubscribe-is-not-told", &[INTEREST]),
    ("new-stream-lists-nothing", &[DELIVERY, INTEREST]),
    ("stream-is-not-resent", &[DELIVERY]),
    ("slow-subscriber-is-skipped", &[DELIVERY]),
    ("delete-is-not-logged", &[MISSED]),
    ("plain-write-is-not-logged", &[MISSED]),
    ("page-skips-its-rest", &[MISSED]),
    ("page-ends-within-a-command", &[MISSED]),
    ("cursor-from-the-clock", &[MISSED]),
    ("update-is-its-own-cursor", &[MISSED]),
    ("watch-outlives-the-history", &[MISSED]),
    ("swept-update-is-skipped", &[MISSED]),
    ("split-is-overlooked", &[MISSED]),
    ("merged-partition-has-its-first-cursor", &[MISSED]),
    ("watch-never-sweeps", &[PROGRESS]),
];

/// Pub/sub as a subject.
#[derive(Clone, Copy, Debug)]
pub struct Hubs;

/// The settings of a run.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    replicas: u64,
    /// So many of the first nodes play sidecars.
    sidecars: u64,
    history_ms: u64,
    page_updates: u64,
    subscriber_bytes: u64,
    watch_bytes: u64,
}

/// The answer to a call.
#[derive(Clone, Debug)]
pub enum Reply {
    /// From a hub.
    Local(String),
    /// From the store.
    Store(peer_ring_kv_core::Reply),
}

impl Settings {
    const NAMES: [&str; 6] =
        ["replicas", "sidecars", "history_ms", "page_updates", "subscriber_bytes", "watch_bytes"];

    fn store(&self) -> Kv {
        let history = Some(History { keep_ms: self.history_ms, since: ring::Definition::FROM_NOW });
        let (mut definition, mut namespaces) =
            (Definition { history, ..Definition::default() }, Namespaces::default());
        definition.settings.n = NonZeroU8::new(self.replicas as u8).unwrap_or(NonZeroU8::MIN);
        namespaces.insert(Namespace::default(), definition);
        Kv::new(namespaces)
    }

    fn of_hub(&self) -> peer_ring_pubsub::Settings {
        peer_ring_pubsub::Settings {
            page_updates_max: self.page_updates as u32,
            subscriber_bytes_max: self.subscriber_bytes as usize,
            watch_bytes_max: self.watch_bytes.max(1) as usize,
            ..Default::default()
        }
    }
}

impl Subject for Hubs {
    type Call = Call;
    type Reply = Reply;
    type Settings = Settings;
    type Memory = Nodes;

    const HAS_SERVICE: bool = true;
    const ALTER: Option<Alterer> = Some(|order, alteration| {
        if let (Some(definition), Alteration::Replicas(n)) = (&mut order.definition, alteration) {
            definition.n = n;
        }
    });

    fn name(&self) -> &'static str {
        "pubsub"
    }

    fn draw(&self, stream: &mut Stream) -> (Sizes, Settings) {
        let (founders, replicas) = *stream.pick(&[(3, 3), (4, 3), (4, 3), (5, 3), (5, 5)]);
        let (nodes, shards) = (founders + *stream.pick(&[0, 1, 2]), *stream.pick(&[1, 2]));
        let settings = Settings {
            replicas: replicas.into(),
            sidecars: *stream.pick(&[0, 0, 1, 2]),
            history_ms: *stream.pick(&[2_000, 86_400_000, 86_400_000]),
            page_updates: *stream.pick(&[1, 3, 1_024]),
            subscriber_bytes: *stream.pick(&[150, 1 << 20]),
            watch_bytes: *stream.pick(&[1, 1 << 20]),
        };
        (Sizes { nodes, founders, replicas, shards }, settings)
    }

    fn caller<'a>(&'a self, _: &'a Settings, stream: &mut Stream) -> Caller<'a, Call> {
        let of_topics = Chance::percent(*stream.pick(&[10, 50, 90]));
        Box::new(move |stream| match stream.happens(of_topics) {
            true => Call::draw_for_topics(stream),
            false => Call::draw_for_watches(stream),
        })
    }

    fn apps(&self, settings: &Settings) -> Apps {
        let mut apps = Apps::new();
        apps.add(settings.store()).expect("it is the first");
        apps
    }

    fn may_wait(&self, call: &Call) -> bool {
        matches!(call, Call::Clear(_))
    }

    fn alterations(&self, settings: &Settings) -> Vec<Alteration> {
        [0, 1, 2].map(|more| Alteration::Replicas(settings.replicas as u8 + more)).into()
    }

    fn reshapes(&self) -> Chance {
        Chance::percent(40)
    }

    fn intercept(
        &self,
        settings: &Settings,
        nodes: &mut Nodes,
        at: (&mut World, NodeIndex),
        call: &mut Call,
    ) -> Option<Reply> {
        nodes.call(settings, at, call).map(Reply::Local)
    }

    fn serve(
        &self,
        settings: &Settings,
        nodes: &mut Nodes,
        at: (&mut World, NodeIndex),
        event: ServiceEvent,
    ) -> Result<(), Violation> {
        nodes.serve(settings, at, event)
    }

    fn wind_down(
        &self,
        settings: &Settings,
        nodes: &mut Nodes,
        world: &mut World,
        step: u32,
    ) -> Result<Option<Duration>, Violation> {
        nodes.wind_down(settings, world, step)
    }

    fn ask(&self, settings: &Settings, call: &Call, asking: Asking<'_, Reply>) -> Ask {
        let action = call.action(asking.id, asking.wall);
        let command =
            Command { namespace: Namespace::default(), quorum: Default::default(), action };
        ask::under(settings.store(), asking.ring, &command, asking.timeout)
    }

    fn read_reply(&self, _: &Call, reply: &[u8]) -> Reply {
        Reply::Store(Kv::decode_reply(reply).expect("the app answers in its own encoding"))
    }

    fn acknowledged(
        &self,
        _: &Settings,
        nodes: &mut Nodes,
        _: &World,
        entry: &EntryOf<Self>,
    ) -> Result<(), Violation> {
        if let Some(Reply::Store(peer_ring_kv_core::Reply::Done { version, existed })) =
            entry.reply()
        {
            match &entry.call {
                Call::Delete(_) if !existed => {}
                Call::Set(key, _) | Call::Delete(key) => {
                    nodes.watches.note_write(key, version.stamp, entry.invoked)
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn judge(&self, _: &Settings, _: &JournalOf<Self>) -> Result<(), Violation> {
        Ok(())
    }

    fn write_call(&self, call: &Call) -> String {
        call.to_string()
    }

    fn read_call(&self, words: &str) -> Result<Call, String> {
        Call::read(words).ok_or_else(|| format!("'{words}' is no call of pub/sub"))
    }

    fn read_settings(&self, words: &str) -> Result<Settings, String> {
        let number = |name: &str| {
            let value =
                words.split(' ').find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
            value.and_then(|it| it.parse().ok()).ok_or(format!("{name}: give a number"))
        };
        let [replicas, sidecars, history_ms, page_updates, subscriber_bytes, watch_bytes] =
            Settings::NAMES.map(number);
        Ok(Settings {
            replicas: replicas?,
            sidecars: sidecars?,
            history_ms: history_ms?,
            page_updates: page_updates?,
            subscriber_bytes: subscriber_bytes?,
            watch_bytes: watch_bytes?,
        })
    }

    fn write_reply(&self, reply: &Reply) -> String {
        match reply {
            Reply::Local(text) => text.clone(),
            Reply::Store(reply) => in_words(reply),
        }
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Box::new(Self)
    }
}

impl Words for Hubs {
    fn command(&self, _: AppId, bytes: &[u8]) -> String {
        match Kv::decode_command(bytes).map(|it| it.action) {
            Ok(Action::Put { key, .. }) => format!("set {}", key.escape_ascii()),
            Ok(Action::Delete { key }) => format!("delete {}", key.escape_ascii()),
            Ok(Action::Clear { .. }) => "clear".to_owned(),
            Ok(Action::History { .. }) => "poll".to_owned(),
            Ok(_) | Err(_) => "call the hub".to_owned(),
        }
    }

    fn reply(&self, _: AppId, bytes: &[u8]) -> String {
        Kv::decode_reply(bytes).as_ref().map(in_words).unwrap_or_default()
    }

    fn claims(&self) -> Claims {
        CLAIMS
    }
}

fn in_words(reply: &peer_ring_kv_core::Reply) -> String {
    use peer_ring_kv_core::Reply::{Done, History};
    match reply {
        Done { version, .. } => format!("done at {:x}", version.stamp.0),
        History(answer) => match &**answer {
            peer_ring_kv_core::history::Answer::Page(page) => {
                format!("{} updates up to {}", page.updates.len(), page.upto)
            }
            other => format!("{other:?}"),
        },
        other => format!("{other:?}"),
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { replicas, sidecars, history_ms, page_updates, subscriber_bytes, watch_bytes } =
            *self;
        let numbers = [replicas, sidecars, history_ms, page_updates, subscriber_bytes, watch_bytes];
        let words =
            Self::NAMES.iter().zip(numbers).map(|(name, number)| format!("{name}={number}"));
        f.write_str(&words.collect::<Vec<_>>().join(" "))
    }
}
