//! The canary: checks on a live cluster that reads return acknowledged writes.
//!
//! Each check takes one of this node's keys. It reads the key here, which must show the last acknowledged write.
//! It then writes a greater number, and has another node read that. Only this node
//! writes its keys, so a smaller number, or none, is a stale read. A request that fails proves nothing.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use peer_ring::{Casts, Handle, PeerState, Seat};
use peer_ring_core::id::{Epoch, check_name};
use peer_ring_kv::client::KvClient;
use peer_ring_kv::{Kv, Ttl};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::config::section::{Problems, Section};
use crate::handle::AppHandle;

const SERVICE: &str = "peer-ring.canary";
/// The keys of one node. They are taken in turn.
const KEYS: u64 = 256;
/// The most casts of each kind that wait to be handled.
const CASTS_MAX: usize = 64;

/// The check of reads against acknowledged writes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CanarySection {
    /// The pause between two checks. `None` turns them off.
    pub every_ms: Option<u64>,
    /// The namespace that it writes to.
    pub namespace: String,
}

impl Default for CanarySection {
    fn default() -> Self {
        Self { every_ms: None, namespace: "canary".to_owned() }
    }
}

impl Section for CanarySection {
    const NAME: &'static str = "canary";
    const RELOADED: &'static [&'static str] = &["every_ms", "namespace"];

    fn check(&self, problems: &mut Problems) {
        if self.every_ms == Some(0) {
            problems.add("every_ms", "0 is not above 0; null turns the canary off");
        }
        if let Err(bad) = check_name(&self.namespace) {
            problems.add("namespace", format!("{bad}, in {:?}", self.namespace));
        }
    }
}

#[derive(Serialize, Deserialize)]
enum Cast {
    Read { number: u64, namespace: String, key: String },
    Found { number: u64, found: Found },
}

/// The number under a key, 0 if there is none; `None` if the read has failed.
type Found = Option<u64>;

/// The checks so far.
#[derive(Default)]
struct Counts {
    fresh: Counter,
    stale: Counter,
    failed: Counter,
    lacks_namespace: AtomicBool,
}

struct Canary {
    node: AppHandle<Kv>,
    casts: Casts,
    answers: mpsc::Receiver<(u64, Found)>,
    counts: Arc<Counts>,
    /// The last number written. It begins above those of earlier runs.
    number: u64,
    /// The last acknowledged number of each key, since the settings or the namespaces last changed.
    acknowledged: BTreeMap<String, u64>,
    defined_at: Option<Epoch>,
}

/// Starts the canary of a node. It reads for other nodes even while its own checks are off.
pub fn start(node: &AppHandle<Kv>) {
    let ((read, reads), (answer, answers)) = (mpsc::channel(CASTS_MAX), mpsc::channel(CASTS_MAX));
    let listener = move |from, payload: bytes::Bytes| match serde_json::from_slice(&payload) {
        Ok(Cast::Read { number, namespace, key }) => {
            _ = read.try_send((from, number, namespace, key))
        }
        Ok(Cast::Found { number, found }) => _ = answer.try_send((number, found)),
        Err(_) => {}
    };
    let casts = node.casts(SERVICE, listener).expect("a node has one canary");
    let (counts, number) = (Counts::shown_by(node), node.wall().0 * 1_000);
    let canary = Canary {
        node: node.clone(),
        casts: casts.clone(),
        answers,
        counts,
        number,
        acknowledged: BTreeMap::new(),
        defined_at: None,
    };
    let (reader, stopping) = (node.clone(), node.stopping());
    node.spawn(move || async move {
        tokio::select! {
            biased;
            () = stopping => {}
            () = read_for_peers(&reader, &casts, reads) => {}
            never = canary.run() => match never {},
        }
    });
}

async fn read_for_peers(
    node: &Handle<Kv>,
    casts: &Casts,
    mut reads: mpsc::Receiver<(Seat, u64, String, String)>,
) {
    while let Some((from, number, namespace, key)) = reads.recv().await {
        let found = match KvClient::new(node.clone()).namespace(&namespace) {
            Ok(client) => read(&client, &key).await,
            Err(_) => None,
        };
        send(casts, from, &Cast::Found { number, found });
    }
}

async fn read(client: &KvClient, key: &str) -> Found {
    let found = client.get(key.to_owned()).await.ok()?;
    Some(found.and_then(|found| str::from_utf8(&found.value).ok()?.parse().ok()).unwrap_or(0))
}

fn send(casts: &Casts, to: Seat, cast: &Cast) -> bool {
    casts.send(to, serde_json::to_vec(cast).expect("numbers and text").into())
}

impl Canary {
    async fn run(mut self) -> Infallible {
        let mut settings = self.node.settings::<CanarySection>();
        loop {
            let CanarySection { every_ms, namespace } = (*settings).clone();
            tokio::select! {
                biased;
                changed = self.node.settings_after(&settings) => {
                    settings = changed;
                    self.acknowledged.clear();
                    self.counts.lacks_namespace.store(false, Ordering::Relaxed);
                    continue;
                }
                () = sleep(Duration::from_millis(every_ms.unwrap_or(0))), if every_ms.is_some() => {}
            }
            if !self.node.is_ready() {
                continue;
            }
            // Its namespace may have been dropped, and created again.
            let defined_at = self.node.view().ring.as_ref().map(|ring| ring.defined_at());
            if std::mem::replace(&mut self.defined_at, defined_at) != defined_at {
                self.acknowledged.clear();
            }
            let client = KvClient::new((*self.node).clone()).namespace(&namespace);
            match (self.counts.lacks_namespace.swap(client.is_err(), Ordering::Relaxed), client) {
                (_, Ok(client)) => self.check(&client, namespace).await,
                (was_missing, Err(error)) => {
                    if !was_missing {
                        tracing::warn!(
                            "the canary checks nothing: {error}; see `peer-ring namespace create`"
                        );
                    }
                    self.counts.failed.inc();
                }
            }
        }
    }

    async fn check(&mut self, client: &KvClient, namespace: String) {
        self.number += 1;
        let (here, number) = (self.node.name().to_string(), self.number);
        let key = format!("canary:{here}:{}", number % KEYS);
        if let Some(acknowledged) = self.acknowledged.get(&key) {
            self.counts.judge((&key, &here), *acknowledged, read(client, &key).await);
        }
        if client.put(key.clone(), number.to_string(), Ttl::Namespace).await.is_err() {
            self.counts.failed.inc();
            return;
        }
        self.acknowledged.insert(key.clone(), number);
        let (reader, found) = match self.reader() {
            Some((seat, name)) => {
                (name, self.ask(seat, &Cast::Read { number, namespace, key: key.clone() }).await)
            }
            None => (here, read(client, &key).await),
        };
        self.counts.judge((&key, &reader), number, found);
    }

    /// The member whose turn it is to read.
    fn reader(&self) -> Option<(Seat, String)> {
        let (view, linked) = (self.node.view(), self.casts.linked());
        let is_there = |seat| linked.contains(&seat) && view.health.state(seat) == PeerState::Alive;
        let members: Vec<_> =
            view.ring.as_ref()?.members().iter().filter(|it| is_there(it.seat())).collect();
        let member =
            members.get(usize::try_from(self.number.checked_rem(members.len() as u64)?).ok()?)?;
        Some((member.seat(), member.name.to_string()))
    }

    async fn ask(&mut self, reader: Seat, read: &Cast) -> Found {
        send(&self.casts, reader, read).then_some(())?;
        let answer = async {
            loop {
                let (number, found) = self.answers.recv().await?;
                if number == self.number {
                    return found;
                }
            }
        };
        timeout(self.node.timeout() * 2, answer).await.ok()?
    }
}

impl Counts {
    /// New counts, in the metrics and in the overview of `node`.
    fn shown_by(node: &Handle<Kv>) -> Arc<Self> {
        let family = Family::<[(&str, &str); 1], Counter>::default();
        let of = |outcome| family.get_or_create(&[("outcome", outcome)]).clone();
        let counts = Arc::new(Self {
            fresh: of("fresh"),
            stale: of("stale"),
            failed: of("failed"),
            ..Self::default()
        });
        node.register(|registry| {
            registry.register("canary_checks", "Checks of the canary", family)
        });
        let shown = Arc::clone(&counts);
        node.add_to_overview(move |overview| {
            if shown.lacks_namespace.load(Ordering::Relaxed) {
                overview
                    .troubles
                    .push(format!("the canary of {} lacks its namespace", overview.name));
            }
            if let count @ 1.. = shown.stale.get() {
                overview
                    .troubles
                    .push(format!("the canary of {} has met {count} stale reads", overview.name));
            }
        });
        counts
    }

    fn judge(&self, (key, reader): (&str, &str), acknowledged: u64, found: Found) {
        let Some(found) = found else {
            self.failed.inc();
            return;
        };
        if found >= acknowledged {
            self.fresh.inc();
        } else if (self.stale.inc() + 1).is_power_of_two() {
            let so_far = self.stale.get();
            tracing::error!(
                key,
                reader,
                acknowledged,
                found,
                so_far,
                "a read has missed an acknowledged write of the canary"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn casts_keep_their_service_and_their_fields() {
        assert_eq!(SERVICE, "peer-ring.canary");
        for released in [
            r#"{"Read":{"number":1,"namespace":"a","key":"b"}}"#,
            r#"{"Found":{"number":1,"found":2}}"#,
        ] {
            let cast: Cast = serde_json::from_str(released).unwrap();
            assert_eq!(serde_json::to_string(&cast).unwrap(), released);
        }
    }
}
