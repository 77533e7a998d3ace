//! The parts of a registry that discovery uses: entries with revisions and leases, and a watch for
//! each connection.
//!
//! Entries and leases survive an outage, after which every lease has its full TTL again.
//! Connections and their watches do not survive.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_discovery_core::announcement;
use peer_ring_discovery_core::registry::{Change, Entry, In, RegistryRequest as Core};

use super::{ClientRequest, Dialect, RegistryEvent};
use crate::topology::NodeIndex;
use crate::world::discovery::DiscoveryEvent;
use crate::world::discovery::line::{Attempt, BackendLines, LatencyClass, hangs};
use crate::world::discovery::room::SourceContext;
use crate::world::time::Time;

/// The interval between checks for expired leases.
const LOOK_NS: u64 = 500_000_000;

/// The state of a registry.
pub(super) struct RegistryStore {
    dialect: Dialect,
    revision: i64,
    entries: BTreeMap<NodeIndex, Entry>,
    leases: BTreeMap<i64, Lease>,
    leases_granted: i64,
    sessions: BTreeMap<NodeIndex, ServerSession>,
    outages: u64,
    does_hang: bool,
}

struct Lease {
    ttl: Duration,
    ends: Time,
    /// The time of the next expiry check.
    look: Time,
}

/// A node's latest known attempt.
struct ServerSession {
    attempt: Attempt,
    is_open: bool,
    /// The request that started its watch.
    watch: Option<u32>,
}

impl RegistryStore {
    pub fn new(dialect: Dialect) -> Self {
        Self {
            dialect,
            revision: 1,
            entries: BTreeMap::new(),
            leases: BTreeMap::new(),
            leases_granted: 0,
            sessions: BTreeMap::new(),
            outages: 0,
            does_hang: false,
        }
    }

    /// Answers a request.
    pub fn take(
        &mut self,
        room: &mut SourceContext<'_>,
        lines: &mut BackendLines,
        by: Attempt,
        number: u32,
        question: ClientRequest,
    ) {
        if room.outage.is_out() {
            if !self.does_hang {
                break_off(room, lines, by);
            }
            return;
        }
        let session = self.sessions.entry(by.node).or_insert_with(|| ServerSession::new(by));
        if session.attempt < by {
            *session = ServerSession::new(by);
        } else if session.attempt > by {
            return;
        } else if !session.is_open {
            return break_off(room, lines, by);
        }
        if let ClientRequest::Decided(Core::Watch) = question {
            session.watch = Some(number);
        }
        let answer = self.answer(room, lines, by.node, question);
        let word = DiscoveryEvent::Registry(RegistryEvent::Answered { to: by, number, answer });
        lines.tell(room, by.node, LatencyClass::Answer, word);
    }

    /// A node is down, and its connection is closed.
    pub fn hang_up(&mut self, node: NodeIndex) {
        if let Some(session) = self.sessions.get_mut(&node) {
            session.close();
        }
    }

    /// Ends a lease, if it has run out.
    pub fn look_at(&mut self, room: &mut SourceContext<'_>, lines: &mut BackendLines, lease: i64) {
        let Some(held) = self.leases.get_mut(&lease) else {
            return;
        };
        if room.outage.is_out() || held.look != room.now {
            return;
        }
        match held.ends <= room.now {
            true => self.revoke(room, lines, lease),
            false => held.look_later(room, lease),
        }
    }

    /// Ends a lease, and deletes the entries that go with it.
    pub fn revoke(&mut self, room: &mut SourceContext<'_>, lines: &mut BackendLines, lease: i64) {
        self.leases.remove(&lease);
        let with_it = |(node, it): (&NodeIndex, &Entry)| (it.lease == lease).then_some(*node);
        for node in self.entries.iter().filter_map(with_it).collect::<Vec<_>>() {
            self.entries.remove(&node);
            self.tell_all(room, lines, node);
        }
    }

    /// Stops answering requests.
    pub fn go_out(&mut self, room: &mut SourceContext<'_>, lines: &mut BackendLines) {
        self.outages += 1;
        self.does_hang = hangs(room, self.outages);
        for session in self.sessions.values_mut().filter(|session| session.is_open) {
            session.close();
            if !self.does_hang {
                break_off(room, lines, session.attempt);
            }
        }
    }

    /// Resumes answering requests.
    pub fn come_back(&mut self, room: &mut SourceContext<'_>) {
        for (number, lease) in &mut self.leases {
            lease.ends = room.now + lease.ttl;
            lease.look_later(room, *number);
        }
    }

    /// Hides another node's entry from a node, or shows it again. The change looks like a write.
    pub fn show(
        &mut self,
        room: &mut SourceContext<'_>,
        lines: &mut BackendLines,
        node: NodeIndex,
        about: NodeIndex,
    ) {
        if self.entries.contains_key(&about) {
            self.revision += 1;
            self.tell(room, lines, node, about);
        }
    }

    fn answer(
        &mut self,
        room: &mut SourceContext<'_>,
        lines: &mut BackendLines,
        node: NodeIndex,
        question: ClientRequest,
    ) -> Option<In> {
        match question {
            ClientRequest::Decided(Core::Watch) => None,
            ClientRequest::Decided(Core::List) => {
                let shown = all(room).filter_map(|about| {
                    let entry = self.shown(room, node, about)?.clone();
                    Some((room.name(about).to_string(), entry))
                });
                Some(In::Listed { revision: self.revision, entries: shown.collect() })
            }
            ClientRequest::Decided(Core::Grant) => {
                self.leases_granted += 1;
                let (lease, ttl) = (self.leases_granted, self.dialect.ttl(room, node));
                let mut held = Lease { ttl, ends: room.now + ttl, look: room.now };
                held.look_later(room, lease);
                self.leases.insert(lease, held);
                Some(In::Granted { lease })
            }
            ClientRequest::Decided(Core::KeepAlive { lease }) | ClientRequest::Beat { lease } => {
                let Some(held) = self.leases.get_mut(&lease) else {
                    return Some(In::LeaseLost);
                };
                held.ends = room.now + held.ttl;
                None
            }
            ClientRequest::Decided(Core::Announce { lease }) => {
                if !self.leases.contains_key(&lease) {
                    return Some(In::LeaseLost);
                }
                let value = Ok(announcement::write(&room.sighting(node)));
                self.entries.insert(node, Entry { value, lease });
                self.tell_all(room, lines, node);
                Some(In::Announced)
            }
            ClientRequest::Read { name } => {
                let about = all(room).find(|about| *room.name(*about).as_str() == name);
                let entry = about.and_then(|about| self.shown(room, node, about)).cloned();
                Some(In::Changed(vec![Change { revision: None, name, entry }]))
            }
        }
    }

    /// An entry, as a node is shown it.
    fn shown(&self, room: &SourceContext<'_>, node: NodeIndex, about: NodeIndex) -> Option<&Entry> {
        self.entries.get(&about).filter(|_| room.outage.shows(node, about))
    }

    /// Notifies all watchers that an entry was written or deleted.
    fn tell_all(
        &mut self,
        room: &mut SourceContext<'_>,
        lines: &mut BackendLines,
        about: NodeIndex,
    ) {
        self.revision += 1;
        for node in all(room) {
            if room.outage.shows(node, about) {
                self.tell(room, lines, node, about);
            }
        }
    }

    /// Sends an entry's current state to a node's watch, if it has one.
    fn tell(
        &self,
        room: &mut SourceContext<'_>,
        lines: &mut BackendLines,
        node: NodeIndex,
        about: NodeIndex,
    ) {
        let session = self.sessions.get(&node).filter(|session| session.is_open);
        if let Some(ServerSession { attempt, watch: Some(watch), .. }) = session {
            let (name, entry) = (room.name(about).to_string(), self.shown(room, node, about));
            let news = Change { revision: Some(self.revision), name, entry: entry.cloned() };
            let word = RegistryEvent::Watched { to: *attempt, watch: *watch, news };
            lines.tell(room, node, LatencyClass::News, DiscoveryEvent::Registry(word));
        }
    }
}

impl ServerSession {
    fn new(attempt: Attempt) -> Self {
        Self { attempt, is_open: true, watch: None }
    }

    fn close(&mut self) {
        self.is_open = false;
        self.watch = None;
    }
}

impl Lease {
    /// Schedules the lease's next check: the first one after it may have expired.
    fn look_later(&mut self, room: &mut SourceContext<'_>, lease: i64) {
        self.look = Time((self.ends.0 / LOOK_NS + 1) * LOOK_NS);
        let after = self.look.since(room.now);
        room.at_backend(after, DiscoveryEvent::Registry(RegistryEvent::Looked { lease }));
    }
}

/// Notifies a client that its connection is closed or refused.
fn break_off(room: &mut SourceContext<'_>, lines: &mut BackendLines, to: Attempt) {
    lines.tell(
        room,
        to.node,
        LatencyClass::Answer,
        DiscoveryEvent::Registry(RegistryEvent::Broken { to }),
    );
}

fn all(room: &SourceContext<'_>) -> impl Iterator<Item = NodeIndex> + use<> {
    let count = u8::try_from(room.nodes.len()).expect("at most a hundred");
    (0..count).map(NodeIndex)
}
