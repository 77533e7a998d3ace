//! What a queue promises, checked on what its clients were told.
//!
//! A call whose outcome is unknown may have taken effect at any time after it began. Times of leases and delays are
//! those of the shard, which its replies give.

use std::collections::{BTreeMap, BTreeSet};

use peer_ring_core::actor::Wall;
use peer_ring_kv_core::queue::{Answer, Delivery, MessageId, Published, Refusal, State, Verdict};
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story::Claims;
use peer_ring_sim_core::subject::{EntryOf, JournalOf};
use peer_ring_sim_core::world::time::Moment;

use crate::call::{COUNT_MAX, publisher_of};
use crate::{Queues, Settings, Verb};

pub const WHOLE: &str = "whole";
pub const LOST: &str = "lost message";
pub const AT_LEAST_ONCE: &str = "at least once";
pub const ORDER: &str = "order of a key";
pub const DUPLICATE: &str = "duplicate";
pub const SETTLED: &str = "settled";
pub const EARLY: &str = "early delivery";
pub const WOKEN: &str = "woken";

/// Each claim in words.
pub const ALL: Claims = &[
    (WHOLE, "no client sees a damaged shard, or a message that was not published so"),
    (LOST, "a message whose publication was acknowledged stays until its group acknowledges it"),
    (
        AT_LEAST_ONCE,
        "a message that nothing holds up is delivered, again and again until it is settled",
    ),
    (ORDER, "a message is delivered only when all earlier ones with its key are settled"),
    (DUPLICATE, "within the window, one origin is one message"),
    (SETTLED, "no delivery begins once an acknowledgement is acknowledged"),
    (EARLY, "no message is delivered during its delay or its lease"),
    (WOKEN, "a blocked consumer is woken by the write of its message, or else by a poll"),
];

type Entry = EntryOf<Queues>;
type Checked = Result<(), Violation>;

/// A message whose publication was acknowledged.
struct Sent<'j> {
    id: MessageId,
    key: u8,
    call: &'j Entry,
}

/// A receive or a peek that was answered.
struct Seen<'j> {
    call: &'j Entry,
    deliveries: &'j [Delivery],
    now: Wall,
    due: Option<Wall>,
}

/// What one group has seen of one shard.
struct View<'j> {
    settings: &'j Settings,
    sent: Vec<Sent<'j>>,
    receives: Vec<Seen<'j>>,
    peeks: Vec<Seen<'j>>,
    /// The verdicts that may have happened, by message, each with the number of its delivery.
    verdicts: BTreeMap<MessageId, Vec<(&'j Entry, Verdict, u32)>>,
    /// The other calls of the group that may have happened.
    others: Vec<&'j Entry>,
}

pub fn check(settings: &Settings, journal: &JournalOf<Queues>) -> Checked {
    whole(journal)?;
    origins(settings, journal)?;
    for (shard, group) in (0..settings.shards as u16)
        .flat_map(|it| (0..settings.groups as usize).map(move |g| (it, g)))
    {
        let view = View::of(settings, journal, shard, group);
        view.nothing_is_lost()?;
        view.acks_are_final()?;
        view.keys_keep_their_order()?;
        view.leases_hold()?;
        view.all_is_delivered()?;
    }
    Ok(())
}

fn whole(journal: &JournalOf<Queues>) -> Checked {
    let by_number: BTreeMap<_, _> = journal.entries().iter().map(|it| (it.id, it)).collect();
    let mut ids = BTreeMap::new();
    for (entry, reply) in journal.done() {
        match reply {
            // The call that was to create the shard may have failed.
            Err(Refusal::NoQueue)
                if !published(journal)
                    .any(|(it, _)| is_before(it, entry) && it.call.shard == entry.call.shard) => {}
            Err(refusal) => {
                return fail(WHOLE, format!("call {} was refused: {refusal}", entry.id));
            }
            Ok(Answer::Messages { deliveries, now, .. }) => {
                for delivery in deliveries {
                    let (id, publisher) = (
                        delivery.receipt.id,
                        publisher_of(delivery).and_then(|it| by_number.get(&it)),
                    );
                    let Some((publisher, Verb::Publish { delay_ms, .. })) =
                        publisher.map(|it| (it, &it.call.verb))
                    else {
                        return fail(
                            WHOLE,
                            format!("call {} got {id}, which nobody has published", entry.id),
                        );
                    };
                    if !publisher.may_have_happened()
                        || *ids.entry(publisher.id).or_insert(id) != id
                    {
                        return fail(
                            DUPLICATE,
                            format!("call {} made {id} besides what it was told", publisher.id),
                        );
                    }
                    // Ids run ahead of the time only by the messages of one millisecond.
                    if matches!(entry.call.verb, Verb::Receive(..))
                        && now.0 + 1 < id.stamp.wall().0 + delay_ms
                    {
                        return fail(
                            EARLY,
                            format!(
                                "call {} got {id} before its delay of {delay_ms} ms had passed",
                                entry.id
                            ),
                        );
                    }
                }
            }
            Ok(_) => {}
        }
    }
    Ok(())
}

fn origins(settings: &Settings, journal: &JournalOf<Queues>) -> Checked {
    let origin = |entry: &Entry| {
        if let Verb::Publish { origin, .. } = entry.call.verb { origin } else { None }
    };
    let (mut by_origin, mut by_id) = (BTreeMap::<_, BTreeSet<_>>::new(), BTreeMap::new());
    for (entry, Published { id, .. }) in published(journal) {
        let first = *by_id.entry(id).or_insert(entry);
        if first.id != entry.id && (origin(first) != origin(entry) || origin(entry).is_none()) {
            return fail(
                LOST,
                format!(
                    "calls {} and {} have other origins, and one message {id}",
                    first.id, entry.id
                ),
            );
        }
        by_origin.entry((entry.call.shard, origin(entry))).or_default().insert(id);
    }
    for ids in by_origin
        .iter()
        .filter(|((_, origin), _)| origin.is_some())
        .map(|(_, ids)| Vec::from_iter(ids))
    {
        if let Some(pair) = ids
            .windows(2)
            .find(|it| it[1].stamp.wall().0 - it[0].stamp.wall().0 < settings.dedup_ms)
        {
            return fail(DUPLICATE, format!("{} and {} have one origin", pair[0], pair[1]));
        }
    }
    Ok(())
}

impl<'j> View<'j> {
    fn of(
        settings: &'j Settings,
        journal: &'j JournalOf<Queues>,
        shard: u16,
        group: usize,
    ) -> Self {
        let originals =
            published(journal).filter(|(entry, it)| entry.call.shard == shard && !it.is_duplicate);
        let sent = originals.filter_map(|(call, Published { id, .. })| match call.call.verb {
            Verb::Publish { key, .. } => Some(Sent { id, key, call }),
            _ => None,
        });
        let (receives, peeks, verdicts, others) = Default::default();
        let mut view = Self { settings, sent: sent.collect(), receives, peeks, verdicts, others };
        for call in
            journal.entries().iter().filter(|it| it.call.shard == shard && it.may_have_happened())
        {
            match (&call.call.verb, call.reply()) {
                (
                    Verb::Receive(of, _) | Verb::Peek(of),
                    Some(Ok(Answer::Messages { deliveries, now, due })),
                ) if *of == group => {
                    let all = if matches!(call.call.verb, Verb::Peek(_)) {
                        &mut view.peeks
                    } else {
                        &mut view.receives
                    };
                    all.push(Seen { call, deliveries, now: *now, due: *due });
                }
                (Verb::Settle(verdict, of, receipts), _) if *of == group => {
                    receipts.iter().for_each(|it| {
                        view.verdicts.entry(it.id).or_default().push((call, *verdict, it.delivery))
                    });
                }
                (Verb::Receive(of, _) | Verb::Redrive(of), _) if *of == group => {
                    view.others.push(call)
                }
                _ => {}
            }
        }
        view
    }

    fn nothing_is_lost(&self) -> Checked {
        // A peek shows the oldest messages, as many as fit.
        for peek in &self.peeks {
            let last =
                peek.deliveries.last().filter(|_| peek.deliveries.len() == COUNT_MAX as usize);
            let shown: BTreeSet<_> = peek.deliveries.iter().map(|it| it.receipt.id).collect();
            let is_missing = |it: &&Sent<'_>| {
                is_before(it.call, peek.call)
                    && last.is_none_or(|last| it.id < last.receipt.id)
                    && !shown.contains(&it.id)
                    && !self.may_have(it.id, end(peek.call), |verdict| verdict == Verdict::Ack)
            };
            if let Some(Sent { id, call, .. }) = self.sent.iter().find(is_missing) {
                return fail(
                    LOST,
                    format!(
                        "call {} published {id}, nobody acknowledged it, and call {} lacks it",
                        call.id, peek.call.id
                    ),
                );
            }
        }
        Ok(())
    }

    fn acks_are_final(&self) -> Checked {
        for (seen, Delivery { receipt, .. }) in self.deliveries() {
            let mut verdicts = self.verdicts.get(&receipt.id).into_iter().flatten();
            if let Some((ack, ..)) =
                verdicts.find(|(call, it, _)| *it == Verdict::Ack && is_before(call, seen.call))
            {
                return fail(
                    SETTLED,
                    format!(
                        "call {} acknowledged {}, and call {} got it",
                        ack.id, receipt.id, seen.call.id
                    ),
                );
            }
        }
        Ok(())
    }

    fn keys_keep_their_order(&self) -> Checked {
        let keys: BTreeMap<_, _> =
            self.sent.iter().filter(|it| it.key != 0).map(|it| (it.id, it.key)).collect();
        for (seen, Delivery { receipt, .. }) in self.deliveries() {
            let Some(key) = keys.get(&receipt.id) else { continue };
            let is_open = |(id, other): &(&MessageId, &u8)| {
                *other == key && !self.may_be_over(**id, end(seen.call))
            };
            if let Some((earlier, _)) = keys.range(..receipt.id).find(is_open) {
                return fail(
                    ORDER,
                    format!(
                        "call {} got {} while {earlier} with its key was open",
                        seen.call.id, receipt.id
                    ),
                );
            }
        }
        Ok(())
    }

    fn leases_hold(&self) -> Checked {
        let mut leases = BTreeMap::new();
        for (seen, Delivery { receipt, .. }) in self.deliveries() {
            if let Some(first) = leases.insert((receipt.id, receipt.delivery), seen) {
                return fail(
                    EARLY,
                    format!("calls {} and {} both got {receipt}", first.call.id, seen.call.id),
                );
            }
        }
        for ((id, number), seen) in &leases {
            let Some(next) = leases.get(&(*id, number + 1)) else { continue };
            let mut verdicts = self.verdicts.get(id).into_iter().flatten();
            let was_ended = verdicts.any(|(_, verdict, of)| {
                of == number && matches!(verdict, Verdict::Nack(_) | Verdict::Reject)
            });
            if !was_ended && next.now.0 < seen.now.0 + self.settings.visibility_ms {
                return fail(
                    EARLY,
                    format!(
                        "call {} got {id} during the lease of call {}",
                        next.call.id, seen.call.id
                    ),
                );
            }
        }
        Ok(())
    }

    /// A peek must show no lease or delay that has ended, and no message that waits for nothing. While a message
    /// is open, a receive must give one, or say when one is due.
    fn all_is_delivered(&self) -> Checked {
        for Seen { call, deliveries, now, .. } in
            self.peeks.iter().filter(|it| it.deliveries.len() < COUNT_MAX as usize)
        {
            let is_ahead = |it: &Delivery| !matches!(it.state, State::Behind | State::Dead);
            let is_stuck = |one: &&Delivery| match one.state {
                State::Leased(until) | State::Delayed(until) => until < *now,
                State::Behind => {
                    !deliveries.iter().any(|other| other.key == one.key && is_ahead(other))
                }
                State::Ready | State::Dead => false,
            };
            if let Some(Delivery { receipt, state, .. }) = deliveries.iter().find(is_stuck) {
                return fail(
                    AT_LEAST_ONCE,
                    format!("call {} saw {} {} for no reason", call.id, receipt.id, state.as_str()),
                );
            }
        }
        for seen in &self.receives {
            let Verb::Receive(_, count) = seen.call.call.verb else { continue };
            let is_open = |it: &&Sent<'_>| {
                is_before(it.call, seen.call) && !self.may_be_over(it.id, end(seen.call))
            };
            if seen.deliveries.is_empty()
                && count > 0
                && seen.due.is_none()
                && let Some(open) = self.sent.iter().find(is_open)
            {
                return fail(
                    AT_LEAST_ONCE,
                    format!(
                        "call {} got nothing, with nothing due, while {} was open",
                        seen.call.id, open.id
                    ),
                );
            }
        }
        Ok(())
    }

    fn deliveries(&self) -> impl Iterator<Item = (&Seen<'j>, &'j Delivery)> {
        self.receives.iter().flat_map(|seen| seen.deliveries.iter().map(move |it| (seen, it)))
    }

    /// Whether a message may have been acknowledged, or may have died, by this time.
    fn may_be_over(&self, id: MessageId, time: Moment) -> bool {
        let may_be_spent = || {
            let known = self
                .deliveries()
                .filter(|(seen, it)| it.receipt.id == id && seen.call.invoked <= time)
                .count();
            let is_unknown =
                |it: &&&Entry| matches!(it.call.verb, Verb::Receive(..)) && it.invoked <= time;
            (known + self.others.iter().filter(is_unknown).count()) as u64
                >= self.settings.deliveries_max
        };
        self.may_have(id, time, |verdict| matches!(verdict, Verdict::Ack | Verdict::Reject))
            || self.settings.deliveries_max > 0 && may_be_spent()
    }

    fn may_have(&self, id: MessageId, time: Moment, is_wanted: impl Fn(Verdict) -> bool) -> bool {
        self.verdicts
            .get(&id)
            .into_iter()
            .flatten()
            .any(|(call, verdict, _)| call.invoked <= time && is_wanted(*verdict))
    }
}

fn published(journal: &JournalOf<Queues>) -> impl Iterator<Item = (&Entry, Published)> {
    journal.done().filter_map(|(entry, reply)| match reply {
        Ok(Answer::Published(all)) => Some((entry, *all.first()?)),
        _ => None,
    })
}

/// Whether one call was answered before another began.
fn is_before(one: &Entry, other: &Entry) -> bool {
    one.reply().is_some() && end(one) < other.invoked
}

fn end(answered: &Entry) -> Moment {
    answered.returned().expect("it was answered")
}

fn fail(claim: &'static str, text: String) -> Checked {
    Err(Violation::new(claim, text))
}
