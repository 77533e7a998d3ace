//! The [queries](crate::change::Query) that wait for peers, in one list for each peer and turn.

use std::collections::VecDeque;
use std::time::Duration;

use ahash::AHashMap;
use smallvec::SmallVec;

use crate::actor::{Instant, earliest};
use crate::change::{Query, QueryAnswer, QueryAnswers, QueryResult, Relayed};
use crate::coordinator::proposers::RegisterId;
use crate::coordinator::{Ask, Client};
use crate::id::{Epoch, PartitionId, RequestId, Seat};
use crate::shard::shard_of;

/// A list takes no more commands once they have so many bytes. A larger command is no query.
pub(super) const COMMAND_BYTES_MAX: usize = 64 << 10;
/// The most buffers of lists that are kept for later ones.
const SPARE_MAX: usize = 4;
/// The first and the longest time for which a register's reads are no queries, after one has failed.
const REST_MIN: Duration = Duration::from_millis(10);
const REST_MAX: Duration = Duration::from_secs(10);

/// A client's command that runs as a query.
pub(super) struct Pending {
    pub client: Client,
    pub ask: Ask,
    /// What it has brought along, if a peer has handed it over as a change.
    pub relayed: Option<Box<Relayed>>,
    pub deadline: Instant,
    pub register: RegisterId,
    pub epoch: Epoch,
    pub progress: Progress,
}

/// How far a query is.
pub(super) enum Progress {
    /// The proposer is to run it.
    Asked,
    /// The proposer on this seat has run it, and no other acceptor is asked yet.
    Ran(Seat, QueryResult),
    /// The last acceptors of a majority are asked, and all answers so far confirm it.
    Confirming(QueryResult),
    /// It must start again in the ordinary way.
    Failed,
    /// Nobody waits for it.
    Abandoned,
}

/// Peers, each with the index of one of its shards.
type Addressees = SmallVec<[(Seat, u8); 2]>;

/// Queries that go to the same peers.
pub(super) struct List {
    pub id: RequestId,
    /// Those that have not answered.
    pub to: Addressees,
    pub queries: Vec<Pending>,
    pub sent_at: Instant,
    /// Whether all its queries are changes, for which no other owner could stand in.
    pub has_only_changes: bool,
    /// When it is given up. Until it is sent, this is the first deadline of its queries.
    pub due_at: Instant,
    command_bytes: usize,
}

/// One coordinator's queries.
pub(super) struct Queries {
    /// The lists of this turn.
    unsent: Vec<List>,
    sent: VecDeque<List>,
    /// The emptied buffers of lists that have ended.
    spare: Vec<Vec<Pending>>,
    count: usize,
    bytes: usize,
    /// No list is due before this.
    due_at: Option<Instant>,
    /// The number of shards of each peer that has answered. Others are taken to be like this node.
    shards: AHashMap<Seat, u8>,
    /// The last rest of each register whose last query has failed, and its end.
    rests: AHashMap<RegisterId, (Duration, Instant)>,
}

impl Pending {
    /// Moves it out, with this progress.
    #[inline]
    pub fn go_on(&mut self, progress: Progress) -> Self {
        let ask = Ask { command: std::mem::take(&mut self.ask.command), ..self.ask };
        Self { ask, relayed: self.relayed.take(), progress, ..*self }
    }

    /// What its peers are asked.
    #[inline]
    pub fn to_query(&self) -> Query {
        let ((partition, n), Ask { app, command, .. }) = (self.register, &self.ask);
        let command = matches!(self.progress, Progress::Asked).then(|| (*app, command.clone()));
        Query { partition, n, epoch: self.epoch, command }
    }
}

impl List {
    /// Takes the answers of the peer `from`.
    fn hear(&mut self, from: Seat, QueryAnswers { answers, wall, .. }: QueryAnswers) {
        let mut answers = answers.into_iter();
        for Pending { progress, .. } in &mut self.queries {
            match (&*progress, answers.next().unwrap_or(QueryAnswer::Declined)) {
                (Progress::Asked, QueryAnswer::Ran(ran)) => *progress = Progress::Ran(from, ran),
                (Progress::Confirming(ran), answer) if ran.is_confirmed_by(&answer, wall) => {}
                (Progress::Abandoned, _) => {}
                _ => *progress = Progress::Failed,
            }
        }
    }

    fn waits_for(&self, seat: Seat) -> bool {
        self.to.iter().any(|(to, _)| *to == seat)
    }
}

impl Queries {
    pub fn new(seat: Seat) -> Self {
        let hasher = || ahash::RandomState::with_seeds(seat.0, 0, 0, 0);
        Self {
            unsent: Vec::new(),
            sent: VecDeque::new(),
            spare: Vec::new(),
            count: 0,
            bytes: 0,
            due_at: None,
            shards: AHashMap::with_hasher(hasher()),
            rests: AHashMap::with_hasher(hasher()),
        }
    }

    /// The number of queries in the lists, and the bytes of their commands.
    #[inline]
    pub fn size(&self) -> (usize, usize) {
        (self.count, self.bytes)
    }

    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.due_at
    }

    /// Adds a query to this turn's list for `seats`. This node has so many `shards`.
    #[inline]
    pub fn add(&mut self, query: Pending, seats: &[Seat], shards: u8) {
        let at = self.list_for(query.register.0, seats, shards);
        let (list, bytes) = (&mut self.unsent[at], query.ask.command.len());
        (self.count, self.bytes) = (self.count + 1, self.bytes + bytes);
        list.command_bytes += bytes;
        list.has_only_changes &= query.ask.plan.writes();
        list.due_at = list.due_at.min(query.deadline);
        list.queries.push(query);
    }

    /// The index of this turn's list that has room, and goes to the shards of `partition` at `seats`.
    fn list_for(&mut self, partition: PartitionId, seats: &[Seat], shards: u8) -> usize {
        let to =
            |seat: &Seat| (*seat, shard_of(partition, *self.shards.get(seat).unwrap_or(&shards)));
        let fits = |list: &List| {
            list.to.len() == seats.len()
                && list.to.iter().zip(seats).all(|(it, seat)| it.0 == *seat && *it == to(seat))
                && list.queries.len() < Query::LIST_MAX
                && list.command_bytes < COMMAND_BYTES_MAX
        };
        self.unsent.iter().position(fits).unwrap_or_else(|| {
            self.unsent.push(List {
                id: RequestId(0),
                to: seats.iter().map(to).collect(),
                queries: self.spare.pop().unwrap_or_default(),
                sent_at: Instant::default(),
                has_only_changes: true,
                due_at: Instant(u64::MAX),
                command_bytes: 0,
            });
            self.unsent.len() - 1
        })
    }

    /// Keeps the buffer of a list that has ended.
    pub fn recycle(&mut self, List { mut queries, .. }: List) {
        if self.spare.len() < SPARE_MAX {
            queries.clear();
            self.spare.push(queries);
        }
    }

    /// Takes a list of this turn, to be [noted as sent](Self::note_sent).
    #[inline]
    pub fn next_unsent(&mut self) -> Option<List> {
        self.unsent.pop()
    }

    pub fn note_sent(&mut self, list: List) {
        self.due_at = earliest([self.due_at, Some(list.due_at)]);
        self.sent.push_back(list);
    }

    /// The list with the request `id`, if that waits for `seat`.
    #[inline]
    pub fn awaiting(&self, id: RequestId, seat: Seat) -> Option<&List> {
        self.sent.iter().find(|list| list.id == id && list.waits_for(seat))
    }

    /// The request that the query of `client` waits for.
    pub fn request_of(&self, client: Client) -> Option<RequestId> {
        let has_it = |list: &&List| list.queries.iter().any(|it| it.client == client);
        self.sent.iter().find(has_it).map(|list| list.id)
    }

    /// Takes a peer's answers. Returns the list if they were the last.
    pub fn hear(&mut self, (from, id): (Seat, RequestId), answers: QueryAnswers) -> Option<List> {
        let list = self.sent.iter_mut().find(|list| list.id == id && list.waits_for(from))?;
        self.shards.insert(from, answers.shards.max(1));
        list.to.retain(|(seat, _)| *seat != from);
        list.hear(from, answers);
        self.take(|list| list.to.is_empty())
    }

    /// Removes a list that waits for `seat`: any, or that of the request `id`.
    pub fn take_lost(&mut self, seat: Seat, id: Option<RequestId>) -> Option<List> {
        self.take(|list| id.is_none_or(|id| id == list.id) && list.waits_for(seat))
    }

    /// Removes a list that is due.
    pub fn take_due(&mut self, now: Instant) -> Option<List> {
        self.due_at.filter(|at| *at <= now)?;
        let due = self.take(|list| list.due_at <= now);
        self.due_at = self.sent.iter().map(|list| list.due_at).min();
        due
    }

    fn take(&mut self, is_it: impl Fn(&List) -> bool) -> Option<List> {
        let list = self.sent.remove(self.sent.iter().position(is_it)?)?;
        self.count -= list.queries.len();
        self.bytes -= list.command_bytes;
        self.due_at.take_if(|_| self.sent.is_empty());
        Some(list)
    }

    pub fn abandon(&mut self, client: Client) {
        let all = self.unsent.iter_mut().chain(&mut self.sent).flat_map(|list| &mut list.queries);
        all.filter(|it| it.client == client).for_each(|it| it.progress = Progress::Abandoned);
    }

    /// Whether the reads of `register` are no queries for now.
    #[inline]
    pub fn rests(&self, now: Instant, register: RegisterId) -> bool {
        !self.rests.is_empty() && self.rests.get(&register).is_some_and(|(_, end)| now < *end)
    }

    /// Notes that a query has failed. So a proposer that is far away, slow or not steady costs few reads a detour.
    pub fn note_failure(&mut self, now: Instant, register: RegisterId) {
        let (rest, end) = self.rests.entry(register).or_default();
        if *end <= now {
            *rest = (*rest * 2).clamp(REST_MIN, REST_MAX);
            *end = now + *rest;
        }
    }

    #[inline]
    pub fn note_success(&mut self, register: RegisterId) {
        if !self.rests.is_empty() {
            self.rests.remove(&register);
        }
    }

    /// Forgets what it knows of those for which `is_peer` does not hold.
    pub fn retain(&mut self, is_peer: impl Fn(Seat) -> bool) {
        self.shards.retain(|seat, _| is_peer(*seat));
    }
}
