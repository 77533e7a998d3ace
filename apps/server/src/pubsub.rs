//! Pub/sub as a part of a server.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use peer_ring_kv::Kv;
use peer_ring_kv::fronts::KeyspaceEvents;
use peer_ring_pubsub::{PubSub, Settings};
use serde::{Deserialize, Serialize};

use crate::config::section::{Problems, Section};
use crate::server::{Server, Service};

/// The most that a message may be allowed.
const MESSAGE_BYTES_MAX: usize = 512 << 20;

impl Server {
    /// Adds topics and watches: their Redis commands and HTTP routes, and the block `pubsub`. They need the
    /// [store](Server::store).
    pub fn pubsub(mut self) -> Self {
        self.defaults.parts.modules.push("pubsub");
        self.section::<PubSubSection>().add_start::<Kv>(|starting| {
            let node = starting.handle::<Kv>();
            let section = node.settings::<PubSubSection>();
            let pubsub = PubSub::start((*node).clone(), section.settings());
            starting.modules.push(pubsub.module(section.events().unwrap_or_default()));
            let own = pubsub.clone();
            starting.handles.publish.get_or_init(|| {
                Arc::new(move |topic, payload| {
                    let own = own.clone();
                    async move {
                        // Like any published message, one that is refused is lost.
                        let _ = own.publish(topic, payload).await;
                        true
                    }
                    .boxed()
                })
            });
            starting.services.push(Box::new(pubsub));
            Ok(())
        })
    }
}

impl Service for PubSub {
    fn close(&self) {
        Self::close(self);
    }

    /// Sends the last messages.
    fn finish(&self) -> BoxFuture<'_, ()> {
        self.drain().boxed()
    }
}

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
    fn settings(&self) -> Settings {
        Settings {
            message_bytes_max: self.message_bytes_max,
            subscriber_bytes_max: self.subscriber_bytes_max,
            queued_bytes_max: self.queued_bytes_max,
            backlog_bytes_max: self.backlog_bytes_max,
            subscription_bytes_max: self.subscription_bytes_max,
            watches_max: self.watches_max,
            ..Settings::default()
        }
    }

    fn events(&self) -> Option<KeyspaceEvents> {
        let events = KeyspaceEvents::default();
        events.set(self.keyspace_events.as_deref().unwrap_or_default().as_bytes()).then_some(events)
    }
}

impl Section for PubSubSection {
    const NAME: &'static str = "pubsub";

    fn check(&self, problems: &mut Problems) {
        if self.events().is_none() {
            problems.add("keyspace_events", "it takes no other letters than Ag$lshzxeKEtmdn");
        }
        match self.message_bytes_max {
            0 => problems.add("message_bytes_max", "it is not above 0"),
            1..=MESSAGE_BYTES_MAX => {}
            _ => problems.add("message_bytes_max", "it is more than 512MiB"),
        }
        for (field, bytes) in [
            ("subscription_bytes_max", self.subscription_bytes_max),
            ("subscriber_bytes_max", self.subscriber_bytes_max),
            ("queued_bytes_max", self.queued_bytes_max),
            ("backlog_bytes_max", self.backlog_bytes_max),
        ] {
            if bytes < 1_024 {
                problems.add(field, "it is less than 1KiB");
            }
        }
    }
}
