//! The I/O half: a UDP socket, a clock, a name resolver and a key file around an [`Agent`].

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::FutureExt;
use futures::future::BoxFuture;
use peer_ring_core::actor::{self, Actor, Now, Outbox, Wall};
use peer_ring_core::membership::{Fact, Sighting};
use peer_ring_discovery_core::swim::{Agent, Dropped, GossipKeys, In, Out, Settings};
use rand::RngExt;
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

use super::keys_file::KeysFile;
use super::resolve::{HostNames, ResolvedAddresses};
use crate::{BadSetting, Facts, Source, SourceError};

/// How often a persistent problem is logged.
const COMPLAINT_INTERVAL: Duration = Duration::from_secs(10);

/// How often a sender with an unknown key is logged, and how many such senders per interval.
const STRANGER_INTERVAL: Duration = Duration::from_secs(300);
const STRANGERS_MAX: usize = 16;

/// The pauses between attempts to resolve this node's advertised address.
const RETRY_PAUSE: std::ops::RangeInclusive<Duration> =
    Duration::from_millis(100)..=Duration::from_secs(5);

/// The source `swim`.
pub struct Swim {
    settings: Settings,
    own: Sighting,
    /// The file from which the keys in the settings were loaded, if any.
    keys_file: Option<KeysFile>,
    dropped: watch::Sender<Dropped>,
    awaits_seeds: bool,
}

impl Swim {
    /// A gossip source for the node `own`. Reads the key file, if there is one.
    ///
    /// # Errors
    /// [`BadSetting`] when the settings are invalid.
    pub fn new(mut settings: Settings, own: Sighting) -> Result<Self, BadSetting> {
        settings.check(&own)?;
        let read = settings.keys_file.take().map(KeysFile::read).transpose()?;
        let (keys, keys_file) = read.unzip();
        if let Some(keys) = keys {
            settings.keys = keys.into_list();
        }
        Ok(Self {
            settings,
            own,
            keys_file,
            dropped: watch::Sender::default(),
            awaits_seeds: false,
        })
    }

    /// The numbers of datagrams dropped so far, by reason.
    #[must_use]
    pub fn dropped(&self) -> watch::Receiver<Dropped> {
        self.dropped.subscribe()
    }
}

impl Source for Swim {
    fn run(self: Box<Self>, facts: Facts) -> BoxFuture<'static, Result<(), SourceError>> {
        run(*self, facts).boxed()
    }

    fn await_seeds(&mut self) {
        self.awaits_seeds = true;
    }
}

async fn run(swim: Swim, facts: Facts) -> Result<(), SourceError> {
    let Swim { settings, own, keys_file, dropped, awaits_seeds } = swim;
    let listen = settings.listen;
    let cannot = |reason| SourceError { source_name: "swim", reason };
    let cannot_bind =
        |error: io::Error| cannot(format!("listen: cannot bind UDP {listen}: {error}"));
    let socket = UdpSocket::bind(listen).await.map_err(cannot_bind)?;
    let bound = socket.local_addr().map_err(cannot_bind)?;
    let places = HostNames::new(&settings, &own, bound);
    let gossip = tokio::select! {
        biased;
        () = facts.closed() => return Ok(()),
        gossip = own_place(&places) => gossip,
    };
    let clock = SwimClock::new();
    let start = clock.now().wall.0;
    let seed = rand::rng().random();
    let agent = Agent::new(settings, own, gossip, start, seed);
    let mut agent = agent.map_err(|bad| cannot(bad.to_string()))?;
    if awaits_seeds {
        agent.await_seeds();
    }
    tracing::info!(%gossip, "gossips");
    let performer = SwimDriver {
        agent,
        socket,
        clock,
        start,
        places,
        resolving: None,
        keys: keys_file.map(KeysFile::follow),
        tell: teller(facts.clone()),
        dropped,
        lonely: WarningThrottle::default(),
        strangers: UnknownKeyWarnings::default(),
        dropping: WarningThrottle::default(),
    };
    performer.run(facts).await;
    Ok(())
}

/// Where peers send gossip to this node, as soon as its name can be resolved.
async fn own_place(places: &HostNames) -> SocketAddr {
    let mut pause = *RETRY_PAUSE.start();
    let mut complaint = WarningThrottle::default();
    loop {
        let resolved = places.clone().resolve().await;
        if let Some(own) = resolved.own(None) {
            return own;
        }
        let reason = resolved.failures;
        if complaint.is_due() {
            tracing::warn!(?reason, "swim cannot find out where peers reach this node");
        }
        let jitter = rand::rng().random_range(0.5..1.0);
        sleep(pause.mul_f64(jitter)).await;
        pause = (pause * 2).min(*RETRY_PAUSE.end());
    }
}

/// Reports facts in order without blocking gossip. The queue is bounded by the number of cluster
/// changes.
fn teller(facts: Facts) -> mpsc::UnboundedSender<Fact> {
    let (tell, mut told) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Some(fact) = told.recv().await {
            if !facts.say(fact).await {
                return;
            }
        }
    });
    tell
}

struct SwimDriver {
    agent: Agent,
    socket: UdpSocket,
    clock: SwimClock,
    /// What was reported last.
    start: u64,
    places: HostNames,
    resolving: Option<BoxFuture<'static, ResolvedAddresses>>,
    /// New keys, when they are from a file.
    keys: Option<mpsc::Receiver<GossipKeys>>,
    tell: mpsc::UnboundedSender<Fact>,
    dropped: watch::Sender<Dropped>,
    lonely: WarningThrottle,
    strangers: UnknownKeyWarnings,
    dropping: WarningThrottle,
}

impl SwimDriver {
    async fn run(mut self, facts: Facts) {
        let mut out = Outbox::new();
        let mut is_leaving = false;
        // One byte over the limit, so a datagram that fills the buffer is too long.
        let mut buffer = vec![0; self.places.datagram_bytes_max() + 1];
        loop {
            let input = tokio::select! {
                biased;
                () = facts.closed(), if !is_leaving => Some(In::Leave),
                () = self.clock.reaches(self.agent.deadline()) => None,
                resolved = finished(&mut self.resolving) => Some(self.resolved(resolved)),
                keys = next_keys(&mut self.keys) => Some(In::Keys(keys)),
                received = self.socket.recv_from(&mut buffer) => match received {
                    Ok((len, from)) => {
                        Some(In::Datagram { from, bytes: buffer[..len].to_vec() })
                    }
                    Err(error) => {
                        tracing::debug!(%error, "cannot receive gossip");
                        sleep(*RETRY_PAUSE.start()).await;
                        None
                    }
                },
            };
            is_leaving |= input == Some(In::Leave);
            let sender = match &input {
                Some(In::Datagram { from, .. }) => Some(*from),
                _ => None,
            };
            let unauthentic = self.agent.dropped().unauthentic;
            let now = self.clock.now();
            match input {
                Some(input) => self.agent.handle(now, input, &mut out),
                None => self.agent.wake(now, &mut out),
            }
            if self.agent.dropped().unauthentic > unauthentic
                && let Some(from) = sender
                && self.strangers.is_due(from)
            {
                tracing::warn!(
                    "gossip from {from} is signed with another key, and is ignored: all nodes \
                     must share one of swim's keys"
                );
            }
            if self.perform(&mut out).await {
                return;
            }
            self.report();
        }
    }

    /// Executes the agent's orders. Returns whether the agent has left.
    async fn perform(&mut self, out: &mut Outbox<Out>) -> bool {
        while let Some(order) = out.pop() {
            match order {
                Out::Send { to, bytes } => {
                    if let Err(error) = self.socket.send_to(&bytes, to).await {
                        tracing::debug!(%to, %error, "cannot send gossip");
                    }
                }
                // If the receiver is gone, the node leaves.
                Out::Fact(fact) => drop(self.tell.send(fact)),
                Out::Resolve if self.resolving.is_some() => {}
                Out::Resolve => self.resolving = Some(self.places.clone().resolve().boxed()),
                Out::Left => return true,
            }
        }
        false
    }

    /// Records this node's current address, and returns the seeds' addresses.
    fn resolved(&mut self, resolved: ResolvedAddresses) -> In {
        let own = resolved.own(Some(self.agent.identity().gossip()));
        let ResolvedAddresses { seeds, unresolved, failures, .. } = resolved;
        self.agent.note_unresolved(unresolved);
        if self.agent.is_alone() && self.places.has_seeds() && self.lonely.is_due() {
            tracing::warn!(
                ?seeds,
                ?failures,
                "swim is alone: no seed has answered yet; nodes with another key do not answer"
            );
        } else if self.agent.awaits_seeds() && self.lonely.is_due() {
            tracing::warn!(
                ?seeds,
                ?failures,
                "most seeds are not up, so this node founds no cluster; bootstrap_expect overrides that"
            );
        }
        match own {
            Some(own) if own != self.agent.identity().gossip() => {
                tracing::info!(%own, "peers reach this node's gossip at another address now");
                In::Moved(own)
            }
            Some(_) | None => In::Seeds(seeds),
        }
    }

    fn report(&mut self) {
        let start = self.agent.identity().start();
        if self.start != start {
            self.start = start;
            if self.agent.is_contested() {
                let name = self.agent.identity().sighting().name.as_str();
                tracing::warn!(
                    name,
                    start,
                    "this node is repeatedly declared dead in gossip, and refutes it: check that \
                     no other node has its name, and that datagrams reach it"
                );
            } else {
                tracing::info!(
                    start,
                    "announcing again in gossip that this node is alive, with its address"
                );
            }
        }
        let now = self.agent.dropped();
        let is_news = self.dropped.send_if_modified(|before| {
            let is_news = *before != now;
            *before = now;
            is_news
        });
        if is_news && self.dropping.is_due() {
            tracing::info!(dropped = ?now, "gossip that was dropped so far");
        }
    }
}

/// Waits for the resolution in progress. Never completes if there is none.
async fn finished(
    resolving: &mut Option<BoxFuture<'static, ResolvedAddresses>>,
) -> ResolvedAddresses {
    let Some(future) = resolving else { return futures::future::pending().await };
    let resolved = future.await;
    *resolving = None;
    resolved
}

/// Waits for new keys. Never completes if there is no sender.
async fn next_keys(keys: &mut Option<mpsc::Receiver<GossipKeys>>) -> GossipKeys {
    match keys {
        Some(told) => match told.recv().await {
            Some(keys) => keys,
            None => futures::future::pending().await,
        },
        None => futures::future::pending().await,
    }
}

/// Rate-limits the warnings about a persistent problem.
#[derive(Default)]
struct WarningThrottle(Option<Instant>);

impl WarningThrottle {
    fn is_due(&mut self) -> bool {
        let now = Instant::now();
        let is_due = self.0.is_none_or(|last| now >= last + COMPLAINT_INTERVAL);
        if is_due {
            self.0 = Some(now);
        }
        is_due
    }
}

/// Rate-limits the warnings about senders with an unknown key.
#[derive(Default)]
struct UnknownKeyWarnings(BTreeMap<SocketAddr, Instant>);

impl UnknownKeyWarnings {
    fn is_due(&mut self, from: SocketAddr) -> bool {
        let now = Instant::now();
        self.0.retain(|_, last| now < *last + STRANGER_INTERVAL);
        // Source addresses can be forged.
        let is_due = !self.0.contains_key(&from) && self.0.len() < STRANGERS_MAX;
        if is_due {
            self.0.insert(from, now);
        }
        is_due
    }
}

/// The node's clocks.
struct SwimClock(Instant);

impl SwimClock {
    fn new() -> Self {
        Self(Instant::now())
    }

    fn now(&self) -> Now {
        let nanos = u64::try_from(self.0.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let wall = Wall(u64::try_from(wall.as_millis()).unwrap_or(u64::MAX));
        Now { tick: actor::Instant(nanos), wall }
    }

    async fn reaches(&self, deadline: Option<actor::Instant>) {
        match deadline {
            Some(at) => sleep_until(self.0 + Duration::from_nanos(at.0)).await,
            None => futures::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests;
