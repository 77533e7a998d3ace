//! A broker's dealings with its peers: meeting them, hearing them, waiting for them and giving them up.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use peer_ring_core::actor::{Instant, Outbox};
use peer_ring_core::id::Seat;
use peer_ring_core::planted;
use peer_ring_kv_core::glob::COMPARISONS_MAX;

use super::item::Item;
use super::stream::{Header, Streams, WINDOW_BYTES};
use super::{Broker, GIVE_UP_AFTER, passes};
use crate::message::Space;
use crate::shared::{Neighbours, Out, Ticket};

/// No client waits longer for a peer.
const PATIENCE: Duration = Duration::from_secs(1);
/// After its start, a node waits so long for its links to the members. Any of them may have subscribers.
const MET_WITHIN: Duration = Duration::from_secs(3);
/// A sidecar stays so long with a home that is linked and suspected. A move loses the messages under way.
const HOME_AWAITED_FOR: Duration = Duration::from_millis(250);
const PING_EVERY: Duration = Duration::from_secs(2);
/// Longer than any message is under way.
const ORIGIN_KEPT_FOR: Duration = Duration::from_secs(600);

pub(super) struct Peer {
    pub is_sidecar: bool,
    pub is_up: bool,
    streams: Streams,
    /// Where each message ends that is not acknowledged, and the broker's comparisons before it.
    message_ends: VecDeque<(u64, u64)>,
    /// Until when publishers wait for its interests; `None` once it has listed them.
    listed_by: Option<Instant>,
    /// Whether it was given up, and has not been heard since.
    is_mute: bool,
    /// Whether an [`Item::Gap`] follows the last message for it.
    is_in_gap: bool,
    ping_at: Instant,
}

/// A wait until the peers know this node's interests.
pub(super) struct Sync {
    /// The peer that has asked for it, with its number; `None` for a client.
    asker: Option<(Seat, u64)>,
    waits_for: BTreeSet<Seat>,
    until: Instant,
}

impl Peer {
    /// Queues a message, unless too much waits. If it `counts`, its loss shows in the metrics, and as a gap.
    pub fn send_message(
        &mut self,
        item: &Item<'_>,
        counted_at: Option<u64>,
        backlog_bytes_max: usize,
    ) -> bool {
        let has_room = self.backlog_bytes() < backlog_bytes_max;
        if has_room {
            item.write(&mut self.streams.unacked);
            self.message_ends.extend(counted_at.map(|at| (self.streams.written(), at)));
            self.is_in_gap = false;
        } else if counted_at.is_some() && !std::mem::replace(&mut self.is_in_gap, true) {
            Item::Gap.write(&mut self.streams.unacked);
        }
        has_room
    }

    pub fn backlog_bytes(&self) -> usize {
        self.streams.unacked.len()
    }

    /// Until when it is worth waiting for, unless it acknowledges more.
    fn patience(&self, now: Instant) -> Option<Instant> {
        let until = self.streams.waits_since().unwrap_or(now) + PATIENCE;
        Some(until).filter(|until| self.is_up && !self.is_mute && now < *until)
    }

    fn gives_up_at(&self) -> Option<Instant> {
        self.streams.waits_since().map(|since| since + GIVE_UP_AFTER)
    }
}

impl Broker {
    pub fn set_neighbours(&mut self, now: Instant, neighbours: Neighbours) {
        if self.neighbours.ring.is_none() {
            self.met_by = now + MET_WITHIN;
        }
        self.neighbours = neighbours;
        for seat in self.peers.keys().copied().collect::<Vec<_>>() {
            let is_up = self.neighbours.up.contains(&seat);
            let peer = self.peers.get_mut(&seat).expect("it is one of them");
            if std::mem::replace(&mut peer.is_up, is_up) == is_up {
                continue;
            }
            if is_up {
                // It may have restarted. Its answer to the ping tells.
                peer.streams.go_back();
                self.send(seat, &Item::Ping);
            } else {
                self.syncs.values_mut().for_each(|sync| _ = sync.waits_for.remove(&seat));
            }
            self.table.named_by(seat).iter().for_each(|it| self.tell_interest(it, Some(seat)));
        }
        self.meet_members(now);
    }

    /// Begins streams to the members that are up, or to a home among them.
    fn meet_members(&mut self, now: Instant) {
        let Neighbours { members, up, .. } = &self.neighbours;
        let mut wanted: Vec<_> = members.intersection(up).copied().collect();
        let moves_at = self.moves_at.take().unwrap_or(now + HOME_AWAITED_FOR);
        if self.is_sidecar && !wanted.is_empty() {
            let home = self.peers.keys().next().copied();
            if home.is_some_and(|home| wanted.contains(&home)) {
                return;
            }
            if now < moves_at
                && home.is_some_and(|it| members.contains(&it) && self.linked.contains(&it))
            {
                self.moves_at = Some(moves_at);
                return;
            }
            wanted = vec![wanted[(self.number % wanted.len() as u64) as usize]];
            home.into_iter().for_each(|home| self.forget(home));
        }
        for seat in wanted {
            if !self.peers.contains_key(&seat) {
                self.meet(now, seat, false);
            }
        }
    }

    fn meet(&mut self, now: Instant, seat: Seat, is_sidecar: bool) {
        let peer = Peer {
            is_sidecar,
            is_up: self.neighbours.up.contains(&seat),
            streams: Streams::new((self.run, self.next_number())),
            message_ends: VecDeque::new(),
            listed_by: Some(now + PATIENCE),
            is_mute: false,
            is_in_gap: false,
            ping_at: now + PING_EVERY,
        };
        self.peers.insert(seat, peer);
        self.list_interests(seat);
    }

    /// Writes the beginning of a stream.
    fn list_interests(&mut self, to: Seat) {
        let counts = self.table.shared().map(|(filter, it)| (filter, self.count_for(to, it)));
        let interests =
            counts.filter(|it| it.1 > 0).map(|(filter, count)| Item::Interest { filter, count });
        let syncs = self.syncs.iter().filter(|(_, sync)| sync.waits_for.contains(&to));
        let items = interests.chain([Item::Listed]).chain(syncs.map(|it| Item::Sync(*it.0)));
        items.collect::<Vec<_>>().iter().for_each(|item| self.send(to, item));
    }

    fn forget(&mut self, seat: Seat) {
        self.forget_interests(seat);
        self.syncs.values_mut().for_each(|sync| _ = sync.waits_for.remove(&seat));
        self.counts.lost += self.peers.remove(&seat).map_or(0, |it| it.message_ends.len() as u64);
    }

    fn forget_interests(&mut self, seat: Seat) {
        for filter in self.table.named_by(seat) {
            self.table.change(&filter, |interest| _ = interest.remote.remove(&seat));
            self.tell_interest(&filter, Some(seat));
        }
    }

    /// Tells those who get a peer's messages through this node that some may be missing.
    fn tell_gap(&mut self, from: Seat, out: &mut Outbox<Out>) {
        self.subscribers.deliver_gap(&self.settings, out);
        self.end_dropped();
        let seats = self.peers.keys().copied().filter(|to| passes(&self.peers, Some(from), *to));
        seats.collect::<Vec<_>>().into_iter().for_each(|to| self.send(to, &Item::Gap));
    }

    pub(super) fn send(&mut self, to: Seat, item: &Item<'_>) {
        if let Some(peer) = self.peers.get_mut(&to) {
            item.write(&mut peer.streams.unacked);
        }
    }

    pub fn take_packet(&mut self, now: Instant, from: Seat, packet: &[u8], out: &mut Outbox<Out>) {
        let Ok((header, bytes)) = postcard::take_from_bytes(packet) else { return };
        let Header::V1 { is_from_sidecar, .. } = header;
        if !self.is_sidecar
            && self.peers.get(&from).is_none_or(|it| it.is_sidecar != is_from_sidecar)
        {
            self.forget(from);
            self.meet(now, from, is_from_sidecar);
        }
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let news = peer.streams.take(now, header, bytes);
        let acked = peer.message_ends.partition_point(|(end, _)| *end <= peer.streams.acked());
        peer.message_ends.drain(..acked);
        peer.is_mute = false;
        let mut received = std::mem::take(&mut peer.streams.received);
        if news.is_new {
            peer.listed_by = Some(now + PATIENCE);
        }
        if news.must_restart {
            self.counts.lost += std::mem::take(&mut peer.message_ends).len() as u64;
            self.number += 1;
            peer.streams.restart((self.run, self.number));
            match planted!("new-stream-lists-nothing") {
                true => self.send(from, &Item::Listed),
                false => self.list_interests(from),
            }
        }
        if news.is_new {
            self.forget_interests(from);
            // Nothing tells what the peer has published before this stream.
            self.tell_gap(from, out);
        }
        let mut rest = &received[..];
        while let Some(item) = Item::read(&mut rest) {
            self.take_item(now, from, item, out);
        }
        received.advance(received.len() - rest.len());
        if let Some(peer) = self.peers.get_mut(&from) {
            let is_idle = received.is_empty() && received.try_reclaim(WINDOW_BYTES);
            peer.streams.received = if is_idle { BytesMut::new() } else { received };
        }
    }

    fn take_item(&mut self, now: Instant, from: Seat, item: Item<'_>, out: &mut Outbox<Out>) {
        match item {
            Item::Ping => {}
            Item::Gap => self.tell_gap(from, out),
            Item::Message { origin, number, encoded } => {
                if !self.origins.contains_key(&origin) {
                    self.origins.retain(|_, (_, at)| now.since(*at) < ORIGIN_KEPT_FOR);
                }
                let last = self.origins.entry(origin).or_default();
                if number > last.0 && origin != self.run || planted!("late-message-is-delivered") {
                    *last = (number, now);
                    self.route(Some(from), (origin, number), encoded, out);
                }
            }
            Item::Interest { filter, count } => {
                self.table.change(&filter, |interest| match count {
                    0 => _ = interest.remote.remove(&from),
                    _ => _ = interest.remote.insert(from, count),
                });
                self.tell_interest(&filter, Some(from));
            }
            Item::Listed => {
                self.peers.get_mut(&from).into_iter().for_each(|it| it.listed_by = None)
            }
            Item::Sync(number) => _ = self.sync(now, Some((from, number))),
            Item::Synced(number) => {
                self.syncs
                    .get_mut(&number)
                    .into_iter()
                    .for_each(|it| _ = it.waits_for.remove(&from));
            }
        }
    }

    /// Begins to wait until the peers that answer know all interests so far.
    pub fn sync(&mut self, now: Instant, asker: Option<(Seat, u64)>) -> Ticket {
        let (number, from) = (self.next_number(), asker.map(|it| it.0));
        let answering = self.peers.iter().filter(|(_, it)| it.patience(now).is_some());
        let waits_for: BTreeSet<_> =
            answering.map(|it| *it.0).filter(|to| passes(&self.peers, from, *to)).collect();
        waits_for.iter().for_each(|to| self.send(*to, &Item::Sync(number)));
        self.syncs.insert(number, Sync { asker, waits_for, until: now + PATIENCE });
        Ticket(number)
    }

    /// Until when publishers should wait, unless a packet comes: for a first link, for a peer's interests, or for room.
    pub fn holds_until(&self, now: Instant) -> Option<Instant> {
        let room_bytes = (2 * WINDOW_BYTES).min(self.settings.backlog_bytes_max / 2);
        let holds = |peer: &Peer| {
            let patience = peer.patience(now)?;
            // It must match each message again, and cannot yield meanwhile.
            let oldest = peer.message_ends.front();
            let comparisons = oldest.map_or(0, |(_, before)| self.comparisons() - before);
            let is_full = peer.backlog_bytes() > room_bytes || comparisons > COMPARISONS_MAX / 2;
            is_full.then_some(patience).or(peer.listed_by.filter(|until| now < *until))
        };
        let has_met_all = || match self.is_sidecar {
            true => !self.peers.is_empty(),
            false => self.neighbours.members.iter().all(|it| self.peers.contains_key(it)),
        };
        let meeting = Some(self.met_by)
            .filter(|until| now < *until && self.neighbours.ring.is_some() && !has_met_all());
        self.peers.values().filter_map(holds).chain(meeting).min()
    }

    /// Whether messages are under way to a peer that answers.
    pub fn is_sending(&self, now: Instant) -> bool {
        self.peers.values().any(|it| !it.message_ends.is_empty() && it.patience(now).is_some())
    }

    /// Does all that is due, and sends what has been queued.
    pub fn flush(&mut self, now: Instant, out: &mut Outbox<Out>) {
        if self.moves_at.is_some_and(|at| at <= now) {
            self.meet_members(now);
        }
        let is_lost = |peer: &Peer| peer.gives_up_at().is_some_and(|at| at <= now);
        while let Some((&seat, peer)) = self.peers.iter().find(|(_, peer)| is_lost(peer)) {
            if !peer.is_mute {
                self.tell_gap(seat, out);
            }
            self.forget(seat);
            self.meet_members(now);
            self.peers.get_mut(&seat).into_iter().for_each(|peer| peer.is_mute = true);
        }
        let over = self.syncs.iter().filter(|(_, it)| it.waits_for.is_empty() || it.until <= now);
        for number in over.map(|it| *it.0).collect::<Vec<_>>() {
            let sync = self.syncs.remove(&number).expect("it is one of them");
            match sync.asker {
                Some((seat, number)) => self.send(seat, &Item::Synced(number)),
                None => out.push(Out::Synced(Ticket(number))),
            }
        }
        let pings = self.pings();
        for (to, peer) in &mut self.peers {
            if (pings || !peer.is_up) && peer.ping_at <= now {
                peer.ping_at = now + PING_EVERY;
                Item::Ping.write(&mut peer.streams.unacked);
            }
            while let Some(payload) = peer.streams.next_packet(now, self.is_sidecar) {
                out.push(Out::Cast { to: *to, payload });
            }
        }
    }

    pub fn deadline(&self) -> Option<Instant> {
        let pings = self.pings();
        let of_peer = |peer: &Peer| {
            [
                peer.streams.deadline(),
                peer.gives_up_at(),
                (pings || !peer.is_up).then_some(peer.ping_at),
            ]
        };
        let sync = self.syncs.values().next().map(|sync| sync.until);
        self.peers.values().flat_map(of_peer).chain([sync, self.moves_at]).flatten().min()
    }

    /// Whether a peer that has forgotten this node, or the other way round, could miss something. Members
    /// that know of no subscriber are silent.
    fn pings(&self) -> bool {
        let mut shared = Space::ALL.into_iter().filter(|space| space.is_shared());
        !self.neighbours.is_member || shared.any(|space| self.table.has(space))
    }
}
