//! Pages: how data moves, a bounded piece at a time.
//!
//! A page is requested from a peer or offered to it, and is in flight until the peer's final
//! response. The number of pages in flight is limited. Pages are subject to the [`TransferBudget`],
//! partitions take [`Turns`], and the pages of a completely silent peer time out.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use crate::actor::Instant;
use crate::change::{BULKY_BYTES, transfer_time};
use crate::handoff::transfer::{Settings, TransferBudget, Turns};
use crate::id::{PartitionId, RequestId, RequestIds, Seat};
use crate::rare::{Mark, reached};

/// The retry interval for peers that have sent no useful response yet.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// For how long after a bulky page the next ones of that peer get as much time.
const ALLOWANCE_LASTS: Duration = Duration::from_secs(60);

/// One shard's pages in flight.
#[derive(Debug)]
pub(crate) struct Pages<T> {
    /// The partitions waiting for a page. They take turns, so a stalled one blocks no other.
    pub turns: Turns,
    pub gate: TransferBudget,
    ids: RequestIds,
    pages_max: usize,
    timeout: Duration,
    on_their_way: BTreeMap<RequestId, Page<T>>,
    heard: BTreeMap<Seat, Heard>,
    retry_at: Option<Instant>,
}

/// A peer's responses so far.
#[derive(Clone, Copy, Debug, Default)]
struct Heard {
    /// When the last one came.
    at: Instant,
    /// When the latest of their requests was made.
    asked_at: Instant,
    /// How much longer than the timeout its largest page may take, and when it last had a bulky one.
    bulky: (Duration, Instant),
}

impl Heard {
    /// The extra time for a page that is asked for `at` that moment.
    fn allowance(&self, at: Instant) -> Duration {
        let (allowance, since) = self.bulky;
        if at < since + allowance + ALLOWANCE_LASTS { allowance } else { Duration::ZERO }
    }
}

/// A page in flight.
#[derive(Debug)]
pub(crate) struct Page<T> {
    pub partition: PartitionId,
    pub peer: Seat,
    /// The last key before it; `None` when it is the first.
    pub after: Option<Bytes>,
    /// What is known of it so far.
    pub known: T,
    asked_at: Instant,
}

impl<T: Default> Page<T> {
    /// A new page of `partition` that starts after `after`, for a request to `peer`.
    pub fn new(partition: PartitionId, peer: Seat, after: Option<Bytes>) -> Self {
        Self { partition, peer, after, known: T::default(), asked_at: Instant::default() }
    }
}

impl<T> Pages<T> {
    /// An empty set whose requests take their ids from `ids`.
    pub fn new(ids: RequestIds, settings: &Settings) -> Self {
        Self {
            turns: Turns::default(),
            gate: TransferBudget::new(settings),
            ids,
            pages_max: settings.pages_max,
            timeout: settings.timeout,
            on_their_way: BTreeMap::new(),
            heard: BTreeMap::new(),
            retry_at: None,
        }
    }

    /// The number of pages in flight.
    pub fn len(&self) -> usize {
        self.on_their_way.len()
    }

    /// Whether the in-flight limit allows another page.
    pub fn has_room(&self) -> bool {
        self.on_their_way.len() < self.pages_max
    }

    /// Whether the limit allows another page. For an urgent page, those of silent peers do not
    /// count.
    pub fn has_room_for(&self, now: Instant, is_urgent: bool) -> bool {
        let on_time = || self.on_their_way.values().filter(|page| !self.is_late(now, page));
        self.has_room() || is_urgent && on_time().count() < self.pages_max
    }

    /// Whether `peer` has an overdue page request and has been silent meanwhile.
    pub fn is_silent(&self, now: Instant, peer: Seat) -> bool {
        self.on_their_way.values().any(|page| page.peer == peer && self.is_late(now, page))
    }

    fn is_late(&self, now: Instant, page: &Page<T>) -> bool {
        self.silence(now, page) >= RETRY_PAUSE
    }

    /// How long `page` has waited without any response from its peer, for any page.
    fn silence(&self, now: Instant, page: &Page<T>) -> Duration {
        now.since(page.asked_at.max(self.heard(page.peer).at))
    }

    fn heard(&self, peer: Seat) -> Heard {
        self.heard.get(&peer).copied().unwrap_or_default()
    }

    /// Whether the request `id` belongs to a page in flight.
    pub fn has(&self, id: RequestId) -> bool {
        self.on_their_way.contains_key(&id)
    }

    /// The page of the request `id`.
    pub fn get(&self, id: RequestId) -> Option<&Page<T>> {
        self.on_their_way.get(&id)
    }

    /// The page of the request `id`, for updating.
    pub fn get_mut(&mut self, id: RequestId) -> Option<&mut Page<T>> {
        self.on_their_way.get_mut(&id)
    }

    /// The pages in flight, by the ids of their requests.
    pub fn iter(&self) -> impl Iterator<Item = (RequestId, &Page<T>)> {
        self.on_their_way.iter().map(|(id, page)| (*id, page))
    }

    /// Registers a page as in flight. Returns the id for its request.
    pub fn send(&mut self, now: Instant, page: Page<T>) -> RequestId {
        let id = self.ids.draw().in_background();
        self.on_their_way.insert(id, Page { asked_at: now, ..page });
        id
    }

    /// Removes a page whose current request has ended.
    pub fn take(&mut self, id: RequestId) -> Option<Page<T>> {
        self.on_their_way.remove(&id)
    }

    /// Records a response to the request `id`. Its peer is therefore not silent.
    pub fn hear(&mut self, now: Instant, id: RequestId) {
        if let Some(page) = self.on_their_way.get(&id) {
            let heard = self.heard.entry(page.peer).or_default();
            (heard.at, heard.asked_at) = (now, heard.asked_at.max(page.asked_at));
        }
    }

    /// Notes a page of `bytes` to or from `peer`. A bulky one would otherwise time out at each attempt.
    pub fn allow_for(&mut self, now: Instant, peer: Seat, bytes: u64) {
        if bytes >= BULKY_BYTES {
            let heard = self.heard.entry(peer).or_default();
            heard.bulky = (transfer_time(2 * bytes).max(heard.allowance(now)), now);
        }
    }

    /// The next partition in the queue, if the limit allows another page.
    pub fn next_turn(&self) -> Option<PartitionId> {
        self.turns.front().filter(|_| self.has_room())
    }

    /// Keeps only the pages and turns of partitions for which `is_kept` holds. Returns the dropped
    /// requests, with partition and peer.
    pub fn retain(
        &mut self,
        is_kept: impl Fn(PartitionId) -> bool,
    ) -> Vec<(RequestId, (PartitionId, Seat))> {
        let mut dropped = Vec::new();
        self.on_their_way.retain(|&id, page| {
            let is_kept = is_kept(page.partition);
            if !is_kept {
                dropped.push((id, (page.partition, page.peer)));
            }
            is_kept
        });
        self.turns.retain(is_kept);
        dropped
    }

    /// Drops the pages and the turn of `partition`.
    pub fn forget(&mut self, partition: PartitionId) {
        self.on_their_way.retain(|_, page| page.partition != partition);
        self.turns.remove(partition);
    }

    /// The requests in flight to `peer`.
    pub fn of(&self, peer: Seat) -> Vec<RequestId> {
        self.iter().filter(|(_, page)| page.peer == peer).map(|(id, _)| id).collect()
    }

    /// The timed-out requests and their peers. A request times out if its peer has responded to no
    /// page within the timeout, or to one that was asked for that much later.
    pub fn given_up(&self, now: Instant) -> Vec<(RequestId, Seat)> {
        let is_given_up = |page: &Page<T>| {
            let heard = self.heard(page.peer);
            let waited = self.silence(now, page).max(heard.asked_at.since(page.asked_at));
            let timeout = self.timeout + heard.allowance(page.asked_at);
            crate::planted!("pages-are-never-given-up", waited >= timeout, false)
        };
        let pages = self.on_their_way.iter().filter(|(_, page)| is_given_up(page));
        let pages = pages.inspect(|_| reached(Mark::FillPageGivenUp));
        pages.map(|(&id, page)| (id, page.peer)).collect()
    }

    /// Whether a retry is due. If so, clears the retry timer.
    pub fn begins_retry(&mut self, now: Instant) -> bool {
        let is_due = self.retry_at.is_some_and(|at| at <= now);
        if is_due {
            self.retry_at = None;
        }
        is_due
    }

    /// Retries no later than `at`.
    pub fn retry_by(&mut self, at: Instant) {
        self.retry_at = Some(self.retry_at.map_or(at, |earlier| earlier.min(at)));
    }

    /// If `is_wanted`, schedules a retry unless one is scheduled. Otherwise cancels it.
    pub fn retry_while(&mut self, now: Instant, is_wanted: bool) {
        self.retry_at = is_wanted.then(|| self.retry_at.unwrap_or(now + RETRY_PAUSE));
    }

    /// When a retry is due or, if `may_ask`, when the budget admits the next page.
    pub fn deadline(&self, may_ask: bool) -> Option<Instant> {
        let gate = self.next_turn().filter(|_| may_ask).map(|_| self.gate.opens_at());
        self.retry_at.into_iter().chain(gate).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{ActorId, NodeId};

    #[test]
    fn a_page_is_given_up_when_its_peer_answers_one_that_was_asked_for_a_timeout_later() {
        let (settings, start) = (Settings::default(), Instant::default());
        let mut pages = Pages::<()>::new(RequestIds::new(ActorId::Control, NodeId(1)), &settings);
        let now = start + settings.timeout;
        let [lost, later] =
            [start, now].map(|at| pages.send(at, Page::new(PartitionId(0), Seat(1), None)));
        pages.hear(now, later);
        assert_eq!(pages.given_up(now), [(lost, Seat(1))]);
    }

    #[test]
    fn the_extra_time_after_a_bulky_page_ends() {
        let (settings, start) = (Settings::default(), Instant::default());
        let is_given_up_in_time = |asked_at: Instant| {
            let mut pages =
                Pages::<()>::new(RequestIds::new(ActorId::Control, NodeId(1)), &settings);
            pages.allow_for(start, Seat(1), 8 * BULKY_BYTES);
            pages.send(asked_at, Page::new(PartitionId(0), Seat(1), None));
            !pages.given_up(asked_at + settings.timeout).is_empty()
        };
        let asked = [start + ALLOWANCE_LASTS, start + 2 * ALLOWANCE_LASTS];
        assert_eq!(asked.map(is_given_up_in_time), [false, true]);
    }

    #[test]
    fn a_smaller_bulky_page_does_not_shorten_the_extra_time() {
        let (settings, now) = (Settings::default(), Instant::default());
        let mut pages = Pages::<()>::new(RequestIds::new(ActorId::Control, NodeId(1)), &settings);
        pages.allow_for(now, Seat(1), 8 * BULKY_BYTES);
        pages.allow_for(now, Seat(1), BULKY_BYTES);
        pages.send(now, Page::new(PartitionId(0), Seat(1), None));
        assert_eq!(pages.given_up(now + settings.timeout + transfer_time(8 * BULKY_BYTES)), []);
    }
}
