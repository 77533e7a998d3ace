//! Collects the events of the traces that begin at this node.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use peer_ring_core::app::Apps;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::{AppId, NodeName, PartitionId, Seat};
use peer_ring_core::ring::Ring;
use peer_ring_core::view::View;
use rand::RngExt;
use tokio::sync::{broadcast, mpsc, watch};
use tokio::time::{Instant, timeout_at};

use super::event::{Event, TraceKey, What, now_us};
use super::tap::FOLLOWED_FOR;
use super::{LINGER, Subject, Trace, Wanted, build};
use crate::lock::lock;

/// How many finished traces are kept.
const RECENT_MAX: usize = 16;
/// How many may wait for a listener.
const UNHEARD_MAX: usize = 256;
/// A trace ends at so many events.
const EVENTS_MAX: usize = 1_024;
/// A third node's events take another link than the last answer, and may arrive so much later.
const STRAGGLERS: Duration = Duration::from_millis(20);

/// The traces of one node.
pub(crate) struct Collector {
    name: NodeName,
    apps: Vec<&'static str>,
    view: watch::Receiver<Arc<View>>,
    last: AtomicU64,
    open: Mutex<BTreeMap<u64, mpsc::UnboundedSender<Vec<Event>>>>,
    recent: Mutex<VecDeque<Trace>>,
    finished: broadcast::Sender<Trace>,
}

impl Collector {
    pub fn new(name: NodeName, apps: &Apps, view: watch::Receiver<Arc<View>>) -> Self {
        Self {
            name,
            apps: apps.names().collect(),
            view,
            // Events may still arrive for the traces of an earlier run.
            last: AtomicU64::new(rand::rng().random()),
            open: Mutex::default(),
            recent: Mutex::default(),
            finished: broadcast::Sender::new(UNHEARD_MAX),
        }
    }

    /// A command in two words, such as `kv read`, and its partition.
    pub(super) fn describe(&self, subject: Subject) -> Option<(String, Arc<Ring>, PartitionId)> {
        let ring = self.view.borrow().ring.clone()?;
        let app = self.apps.iter().find(|name| AppId::of(name) == subject.app)?;
        let partition = ring.partition(subject.key);
        Some((format!("{app} {}", if subject.writes { "write" } else { "read" }), ring, partition))
    }

    /// Opens a trace, and starts the task that finishes it. `None` without a ring.
    pub(super) fn begin(self: &Arc<Self>, ask: &Ask, wanted: Wanted) -> Option<TraceKey> {
        let (name, ring, partition) = self.describe(Subject::of(ask))?;
        let n = ask.plan.n.min(ring.replicas());
        let names = |seats: &[Seat]| seats.iter().map(|seat| self.name_of(&ring, *seat)).collect();
        let head = Trace {
            id: format!(
                "{:032x}",
                wanted.parent.map_or_else(|| rand::rng().random(), |it| it.trace)
            ),
            parent: wanted.parent.map(|parent| format!("{:016x}", parent.span)),
            began_us: now_us(),
            epoch: ring.epoch().0,
            partition: partition.0,
            preference: names(ring.preference(partition)),
            owners: ring.owners(partition, n).len(),
            primary: self.name_of(&ring, ring.primary(partition, n)),
            targets: names(ring.targets(partition, n).unwrap_or_default()),
            ..Trace::default()
        };
        let number = self.last.fetch_add(1, Ordering::Relaxed);
        let (sender, receiver) = mpsc::unbounded_channel();
        lock(&self.open).insert(number, sender);
        let this = Arc::clone(self);
        actix_rt::spawn(async move {
            let events = gather(receiver).await;
            lock(&this.open).remove(&number);
            let names = |seat| this.name_of(&ring, Seat(seat));
            let trace = build::trace(head, (this.name.as_str(), &name), &events, now_us(), &names);
            this.finish(trace, wanted);
        });
        Some(TraceKey { origin: self.name.seat().0, number })
    }

    /// Adds events to a trace, unless it is finished.
    pub(super) fn take(&self, number: u64, events: Vec<Event>) {
        if let Some(trace) = lock(&self.open).get(&number) {
            drop(trace.send(events));
        }
    }

    fn finish(&self, trace: Trace, wanted: Wanted) {
        let mut recent = lock(&self.recent);
        recent.truncate(RECENT_MAX - 1);
        recent.push_front(trace.clone());
        // There may be nobody who listens or waits.
        drop(self.finished.send(trace.clone()));
        if let Some(done) = wanted.done {
            drop(done.send(trace));
        }
    }

    pub(super) fn name_of(&self, ring: &Ring, seat: Seat) -> String {
        let newest = self.view.borrow().ring.clone();
        let member = ring.member(seat).or_else(|| newest.as_ref()?.member(seat));
        match member {
            Some(member) => member.name.to_string(),
            None if seat == self.name.seat() => self.name.to_string(),
            None => format!("{seat:?}"),
        }
    }

    pub(super) fn has_listeners(&self) -> bool {
        self.finished.receiver_count() > 0
    }

    pub(super) fn listen(&self) -> broadcast::Receiver<Trace> {
        self.finished.subscribe()
    }

    pub(super) fn recent(&self) -> Vec<Trace> {
        lock(&self.recent).iter().cloned().collect()
    }
}

/// Receives events until the command has ended, and every request is answered or overdue.
async fn gather(mut receiver: mpsc::UnboundedReceiver<Vec<Event>>) -> Vec<Event> {
    let (mut events, mut open, mut ended_at) = (Vec::new(), 0_i64, None);
    let mut deadline = Instant::now() + FOLLOWED_FOR;
    while events.len() < EVENTS_MAX
        && let Ok(Some(more)) = timeout_at(deadline, receiver.recv()).await
    {
        for event in &more {
            match event.what {
                What::Sent { .. } => open += 1,
                What::Answered(..) => open -= 1,
                What::Ended(_) => ended_at = Some(Instant::now()),
                What::Received(_) | What::Responded(_) | What::Noted { .. } => {}
            }
        }
        events.extend(more);
        if let Some(at) = ended_at {
            deadline = if open > 0 { at + LINGER } else { Instant::now() + STRAGGLERS };
        }
    }
    events
}
