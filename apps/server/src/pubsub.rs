//! Pub/sub, and what it adds to the fronts.

use peer_ring::Handle;
use peer_ring_kv::Kv;
use peer_ring_kv::fronts::{KeyspaceEvents, Module};
use peer_ring_pubsub::{PubSub, Settings};
use serde::{Deserialize, Serialize};

use super::NodeConfig;
use super::check::ConfigProblem;

/// The most that a message may be allowed.
const MESSAGE_BYTES_MAX: usize = 512 << 20;

/// Topics and watches. `Settings` has the meanings of the bounds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PubSubSection {
    /// The keyspace notifications, as Redis's `notify-keyspace-events` names them.
    pub keyspace_events: Option<String>,
    pub message_bytes_max: usize,
    pub subscriber_bytes_max: usize,
    pub queued_bytes_max: usize,
    pub backlog_bytes_max: usize,
    pub subscription_bytes_max: usize,
    pub watches_max: usize,
}

impl Default for PubSubSection {
    fn default() -> Self {
        let Settings {
            message_bytes_max,
            subscriber_bytes_max,
            queued_bytes_max,
            backlog_bytes_max,
            subscription_bytes_max,
            watches_max,
            ..
        } = Settings::default();
        Self {
            keyspace_events: None,
            message_bytes_max,
            subscriber_bytes_max,
            queued_bytes_max,
            backlog_bytes_max,
            subscription_bytes_max,
            watches_max,
        }
    }
}

impl PubSubSection {
    /// Starts the pub/sub of a node.
    pub fn start(&self, node: Handle<Kv>) -> (PubSub, Module) {
        let settings = Settings {
            message_bytes_max: self.message_bytes_max,
            subscriber_bytes_max: self.subscriber_bytes_max,
            queued_bytes_max: self.queued_bytes_max,
            backlog_bytes_max: self.backlog_bytes_max,
            subscription_bytes_max: self.subscription_bytes_max,
            watches_max: self.watches_max,
            ..Settings::default()
        };
        let pubsub = PubSub::start(node, settings);
        let module = pubsub.module(self.events().unwrap_or_default());
        (pubsub, module)
    }

    fn events(&self) -> Option<KeyspaceEvents> {
        let events = KeyspaceEvents::default();
        events.set(self.keyspace_events.as_deref().unwrap_or_default().as_bytes()).then_some(events)
    }
}

/// The settings that are out of range.
pub fn problems(NodeConfig { pubsub, .. }: &NodeConfig) -> impl Iterator<Item = ConfigProblem> {
    let too_small = "it is less than 1KiB";
    let found = [
        (
            "keyspace_events",
            pubsub.events().is_none(),
            "it takes no other letters than Ag$lshzxeKEtmdn",
        ),
        (
            "message_bytes_max",
            pubsub.message_bytes_max > MESSAGE_BYTES_MAX,
            "it is more than 512MiB",
        ),
        ("message_bytes_max", pubsub.message_bytes_max == 0, "it is not above 0"),
        ("subscription_bytes_max", pubsub.subscription_bytes_max < 1_024, too_small),
        ("subscriber_bytes_max", pubsub.subscriber_bytes_max < 1_024, too_small),
        ("queued_bytes_max", pubsub.queued_bytes_max < 1_024, too_small),
        ("backlog_bytes_max", pubsub.backlog_bytes_max < 1_024, too_small),
    ];
    let problem = |(field, _, problem): (&str, bool, &str)| ConfigProblem {
        field: format!("pubsub.{field}"),
        problem: problem.to_owned(),
    };
    found.into_iter().filter(|it| it.1).map(problem)
}
