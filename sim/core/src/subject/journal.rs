//! The journal of a run: the clients' calls and their outcomes.
//!
//! Most checkers see only the journal, just as clients do. A call's outcome is unknown if the
//! client got no reply, or a reply that the write may have happened. Such a write may take effect
//! at any time after its invocation, or never.

use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;

use crate::callers::AUDITOR;
use crate::topology::NodeIndex;
use crate::world::losses::Renewal;
use crate::world::time::Moment;

/// The calls of a run, in invocation order.
#[derive(Clone, Debug)]
pub struct Journal<C, R> {
    entries: Vec<Entry<C, R>>,
    pub(crate) renewals: Vec<Renewal>,
    /// The indices of the calls that any owner may lead.
    pub(crate) led: Vec<usize>,
}

/// One call of one client.
#[derive(Clone, Debug)]
pub struct Entry<C, R> {
    /// The number of the call.
    pub id: u32,
    /// The client.
    pub client: u32,
    /// The node that received the call.
    pub node: NodeIndex,
    /// The call.
    pub call: C,
    /// The node's wall-clock time at invocation.
    pub wall: Wall,
    /// The invocation time.
    pub invoked: Moment,
    /// The outcome.
    pub outcome: Outcome<R>,
    /// The latest stamp the call can have, set when a node reports a timeout with an unknown
    /// outcome. Also `None` if no bound is known.
    pub given_up: Option<Wall>,
}

/// The outcome of a call.
#[derive(Clone, Debug)]
pub enum Outcome<R> {
    /// No reply has arrived, and one may never arrive.
    Unknown,
    /// The call succeeded.
    Done {
        /// When the client was answered.
        returned: Moment,
        /// The earliest time on any wall clock while the call was in flight.
        earliest_wall: Wall,
        /// The latest time that a majority of wall clocks had reached by the reply. A value with a
        /// later expiry had not expired.
        latest_wall: Wall,
        /// The answer.
        reply: R,
    },
    /// The call had no effect and never will.
    Failed {
        /// When the client got the failure.
        returned: Moment,
        /// The cause; `None` if there was no node to send the call to.
        failure: Option<Failure>,
    },
}

impl<C, R> Default for Journal<C, R> {
    fn default() -> Self {
        Self { entries: Vec::new(), renewals: Vec::new(), led: Vec::new() }
    }
}

impl<C, R> Journal<C, R> {
    /// Adds a call and returns its index.
    pub fn begin(&mut self, entry: Entry<C, R>) -> usize {
        self.entries.push(entry);
        self.entries.len() - 1
    }

    /// Sets a call's outcome, unless it is already set.
    pub fn end(&mut self, place: usize, outcome: Outcome<R>) {
        let entry = &mut self.entries[place];
        match entry.outcome {
            Outcome::Unknown => entry.outcome = outcome,
            Outcome::Done { .. } | Outcome::Failed { .. } => {}
        }
    }

    /// Records that a node gave up on a call, and the latest stamp the call can have.
    pub fn give_up(&mut self, place: usize, last_stamp: Option<Wall>) {
        self.entries[place].given_up = last_stamp;
    }

    /// The call at this index.
    #[must_use]
    pub fn get(&self, place: usize) -> &Entry<C, R> {
        &self.entries[place]
    }

    /// All calls, in the order in which they were made.
    #[must_use]
    pub fn entries(&self) -> &[Entry<C, R>] {
        &self.entries
    }

    /// The generations that have begun during the run, if it allows losses.
    #[must_use]
    pub fn renewals(&self) -> &[Renewal] {
        &self.renewals
    }

    /// The calls that were made under a [`Plan::led`](peer_ring_core::app::Plan::led).
    pub fn led(&self) -> impl Iterator<Item = &Entry<C, R>> {
        self.led.iter().map(|place| &self.entries[*place])
    }

    /// The successful calls with their replies.
    pub fn done(&self) -> impl Iterator<Item = (&Entry<C, R>, &R)> {
        self.entries.iter().filter_map(|entry| Some((entry, entry.reply()?)))
    }

    /// The replies to the last calls, in their order. `None` if there are none, or the cluster could not serve them all.
    #[must_use]
    pub fn last_replies(&self) -> Option<Vec<&R>> {
        let last = self.entries.iter().filter(|entry| entry.client == AUDITOR);
        last.map(Entry::reply).collect::<Option<Vec<_>>>().filter(|all| !all.is_empty())
    }
}

impl<C, R> Entry<C, R> {
    /// The reply, if the call succeeded.
    #[must_use]
    pub fn reply(&self) -> Option<&R> {
        match &self.outcome {
            Outcome::Done { reply, .. } => Some(reply),
            Outcome::Unknown | Outcome::Failed { .. } => None,
        }
    }

    /// When the client learned the outcome, if ever.
    #[must_use]
    pub fn returned(&self) -> Option<Moment> {
        match &self.outcome {
            Outcome::Done { returned, .. } | Outcome::Failed { returned, .. } => Some(*returned),
            Outcome::Unknown => None,
        }
    }

    /// Whether it may have taken effect, or may still do so.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        match self.outcome {
            Outcome::Unknown | Outcome::Done { .. } => true,
            Outcome::Failed { .. } => false,
        }
    }
}
