//! Asks the members for their overviews, and answers them with that of this node.

use std::convert::Infallible;
use std::sync::atomic::Ordering;
use std::time::Duration;

use peer_ring_core::app::App;
use peer_ring_core::id::{AppId, Epoch, Seat};
use peer_ring_core::peer::{Body, Message};
use peer_ring_core::view::PeerState;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::handle::{Handle, HandleState};
use crate::lock::lock;
use crate::operating::overview::{NodeOverview, Usage};

const SERVICE: &str = "peer-ring.overview";
/// How long a member may take to answer. One of an earlier release never does.
const PATIENCE: Duration = Duration::from_millis(500);
/// The most casts that wait to be handled.
const CASTS_MAX: usize = 256;

/// A message of the service, as JSON, so that releases may add fields.
#[derive(Serialize, Deserialize)]
enum Cast {
    Ask(u64),
    Answer(u64, Box<NodeOverview>),
}

impl<A: App> Handle<A> {
    /// Lets `add` complete this node's overview, whenever somebody asks for it. It must not hold a handle.
    pub fn add_to_overview(&self, add: impl Fn(&mut NodeOverview) + Send + 'static) {
        lock(&self.shared.overviews.additions).push(Box::new(add));
    }

    /// The overview of this node, and then those of the members that answer within half a second.
    pub async fn overviews(&self) -> Vec<NodeOverview> {
        let (node, view) = (&self.shared, self.view());
        let members = view.ring.iter().flat_map(|ring| ring.members()).map(|it| it.seat());
        let alive: Vec<_> =
            members.filter(|it| view.health.state(*it) == PeerState::Alive).collect();
        let number = node.overviews.last.fetch_add(1, Ordering::Relaxed);
        let (sender, mut answers) = mpsc::channel(alive.len() + 1);
        {
            let mut open = lock(&node.overviews.open);
            open.retain(|_, waiting| !waiting.is_closed());
            open.insert(number, sender);
        }
        let asked = alive.iter().filter(|seat| node.tell(**seat, &Cast::Ask(number))).count();
        let (deadline, mut all) = (Instant::now() + PATIENCE, vec![node.overview().await]);
        while all.len() <= asked
            && let Ok(Some(answer)) = timeout_at(deadline, answers.recv()).await
        {
            all.push(answer);
        }
        all
    }
}

impl HandleState {
    /// Takes the casts of peers, for as long as the future is polled.
    pub(crate) async fn serve_overviews(&self) -> Infallible {
        let (sender, mut casts) = mpsc::channel(CASTS_MAX);
        self.links
            .listeners()
            .serve(SERVICE, move |from, payload| _ = sender.try_send((from, payload)));
        while let Some((from, payload)) = casts.recv().await {
            match serde_json::from_slice(&payload) {
                Ok(Cast::Ask(number)) => {
                    _ = self.tell(from, &Cast::Answer(number, self.overview().await.into()))
                }
                Ok(Cast::Answer(number, overview)) => {
                    _ = lock(&self.overviews.open)
                        .get(&number)
                        .map(|it| it.try_send(*overview).is_ok());
                }
                Err(_) => {}
            }
        }
        std::future::pending().await
    }

    fn tell(&self, to: Seat, cast: &Cast) -> bool {
        let payload = serde_json::to_vec(cast).expect("numbers and text").into();
        let body = Body::Cast { service: AppId::of(SERVICE), payload };
        self.links.cast(to, Message { epoch: Epoch::NONE, body })
    }

    async fn overview(&self) -> NodeOverview {
        let stats = self.stats().await;
        let (shards, count) = (&stats.shards, self.shards.len() as u64);
        let inflight_max =
            (self.tuning.borrow().coordinator.inflight_max as u64).saturating_mul(count);
        let queued = stats.links.iter().map(|link| link.queued_bytes).max().unwrap_or(0);
        let hints_max = self.transfers.hint_bytes_max.saturating_mul(count);
        let limits = [
            ("Memory of records", true, shards.table.memory_bytes(), stats.memory_bytes_max),
            ("Memory of tombstones", true, shards.table.tombstone_bytes(), stats.memory_bytes_max),
            ("Data directory", true, self.disk().used, self.disk().max),
            ("Requests in flight", false, shards.inflight as u64, Some(inflight_max)),
            ("Longest queue to a peer", true, queued as u64, Some(self.link_bytes_max as u64)),
            ("Writes held for absent owners", true, shards.table.hint_bytes, Some(hints_max)),
        ];
        let losses = [
            (stats.partitions_lost, "found no owner with records"),
            (stats.partitions_in_doubt, "may have lost writes"),
        ];
        let losses = losses.into_iter().filter(|(count, _)| *count > 0);
        let mut troubles = self.disk_troubles();
        troubles.extend(losses.map(|(count, what)| {
            let plural = if count == 1 { "" } else { "s" };
            format!("when {} started, {count} partition{plural} {what}", self.name)
        }));
        if let count @ 1.. =
            self.view.borrow().ring.as_ref().map_or(0, |it| it.suspect_partitions())
        {
            troubles.push(format!(
                "partitions with keys that may be torn: {count}; run `peer-ring check`"
            ));
        }
        troubles.extend(self.hint_trouble().await.into_iter().chain(self.memory_trouble().await));
        troubles.extend(self.disk_shortage().into_iter().chain(self.copies().trouble()));
        troubles.extend(self.held_back_trouble().await);
        let mut overview = NodeOverview {
            name: self.name.to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            uptime_ms: peer_ring_core::millis::of(self.started.elapsed()),
            records: shards.table.records,
            bytes_received: shards.moved.bytes_in,
            latencies: shards.latency.buckets.to_vec(),
            failed: shards.failures.iter().map(|(_, count)| count).sum(),
            slow: self.slow.recent(),
            limits: limits
                .map(|(name, is_bytes, used, max)| Usage {
                    name: name.to_owned(),
                    is_bytes,
                    used,
                    max,
                })
                .into(),
            troubles,
            is_about_to_stop: self.is_about_to_stop(),
        };
        lock(&self.overviews.additions).iter().for_each(|add| add(&mut overview));
        overview
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn casts_keep_their_service_and_their_fields() {
        assert_eq!(SERVICE, "peer-ring.overview");
        for line in include_str!("../../../tests/casts/overview.jsonl").lines() {
            let cast: Cast = serde_json::from_str(line).unwrap();
            let (now, released) = (serde_json::to_value(cast).unwrap(), line.parse().unwrap());
            assert!(contains(&now, &released), "{now} lacks a part of {released}");
        }
    }

    /// Whether `now` differs from `released` only by new fields.
    fn contains(now: &serde_json::Value, released: &serde_json::Value) -> bool {
        match released {
            serde_json::Value::Object(fields) => {
                fields.iter().all(|(name, it)| contains(&now[name], it))
            }
            serde_json::Value::Array(all) => {
                all.iter().enumerate().all(|(at, it)| contains(&now[at], it))
            }
            _ => now == released,
        }
    }
}
