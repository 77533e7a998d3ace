//! What each step does to a shard.
//!
//! Nothing happens between steps. Each one first does a bounded part of what has become due: it drops what is too
//! old, and ends delays and leases. A step that changes nothing writes nothing, and so wakes no consumer.

use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::planted;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::stored::{
    COPIES, Copies, DEAD, DELAYED, GroupCopy, LEASED, MESSAGES, Meta, ORIGINS, ORIGINS_BY_AGE,
    READY, id_in, key_with_id,
};
use super::{
    Answer, BATCH_MAX, BODY_BYTES_MAX, Delivery, GROUPS_MAX, GroupStats, Message, MessageId,
    Published, Receipt, Refusal, Settings, State, Stats, Step, Task, Verdict, ensure,
};
use crate::head::{CollectionError, Kind};
use crate::history::Event;
use crate::namespace::Namespace;
use crate::open_collection::entries::{encode, key_of};
use crate::open_collection::{Collection, Store};

/// How many messages one step tidies for one reason. It is more than one step adds.
const TIDIED_MAX: u32 = 2 * BATCH_MAX;
/// Tidying also ends when it has read so many pages. Each may have to come from a disk.
const TIDYING_READS_MAX: u32 = 96;

type Result<T> = std::result::Result<T, Refusal>;

/// A shard during one step.
struct Shard<'s> {
    tree: Collection<'s>,
    meta: Meta,
    number: u16,
    /// Of the queue, and of the group once the step has named it.
    scope: u64,
    stamp: Stamp,
    now: Wall,
    has_changed: bool,
}

impl Step {
    pub(crate) fn run(
        self,
        store: &dyn Store,
        namespace: &Namespace,
        key: &Bytes,
    ) -> Result<Answer> {
        let tree = store.open(key, Kind::Queue)?;
        let meta: Meta = tree.meta()?;
        let is_meant = match meta.groups.is_empty() {
            true => matches!(self.task, Task::Configure(_)),
            false => meta.settings.shards == self.shards,
        };
        if !is_meant {
            return Err(Refusal::NoQueue);
        }
        let has_moved = tree.written_in.is_some_and(|epoch| epoch < store.epoch());
        let mut shard = Shard {
            tree,
            meta,
            number: self.shard,
            scope: xxh3_64_with_seed(key, xxh3_64(namespace.name().as_bytes())),
            stamp: store.stamp(),
            now: store.now(),
            has_changed: false,
        };
        if has_moved && planted!("group-forgets-pending-in-a-move") {
            let leases = shard.tree.ranks_of(&[LEASED])?;
            shard.tree.remove_ranks(leases)?;
        }
        let is_tidy = shard.apply_retention(0)?;
        let answer = match self.task {
            Task::Configure(settings) => {
                for group in &shard.meta.settings.groups {
                    ensure(
                        shard.meta.groups.is_empty() || settings.groups.contains(group),
                        format_args!("groups lacks {group:?}: name it, or remove that group first"),
                    )?;
                }
                Answer::Configured(shard.configure(settings)?)
            }
            Task::RemoveGroup(group) => {
                let mut settings = shard.meta.settings.clone();
                settings.groups.retain(|it| *it != group);
                Answer::Configured(shard.configure(settings)?)
            }
            Task::Publish(messages) => Answer::Published(shard.publish(&messages)?),
            Task::Receive { group, count, visibility_ms } => {
                let group = shard.group(&group)?;
                // Until the bounds hold, the next message may be one that is to be dropped.
                let deliveries =
                    shard.receive(group, if is_tidy { count } else { 0 }, visibility_ms)?;
                let due = if is_tidy { shard.due(group)? } else { Some(shard.now) };
                Answer::Messages { deliveries, now: shard.now, due }
            }
            Task::Settle { group, receipts, verdict } => {
                let group = shard.group(&group)?;
                ensure(
                    receipts.len() <= BATCH_MAX as usize,
                    format_args!("one call takes at most {BATCH_MAX} receipts"),
                )?;
                Answer::Settled(
                    receipts
                        .iter()
                        .map(|it| shard.settle(group, *it, verdict))
                        .collect::<Result<_>>()?,
                )
            }
            Task::Peek { group, count, only_dead } => {
                let group = shard.group(&group)?;
                let deliveries = shard.peek(group, count, only_dead)?;
                Answer::Messages { deliveries, now: shard.now, due: shard.due(group)? }
            }
            Task::Redrive { group, count, died_by, discards } => {
                let (group, died_by) = (shard.group(&group)?, died_by.unwrap_or(shard.stamp));
                Answer::Redriven(shard.redrive(group, count, died_by, discards)?, died_by)
            }
            Task::Stats => Answer::Stats(shard.stats()?),
        };
        if shard.has_changed {
            shard.tree.set_meta(&shard.meta);
            shard.tree.note(Event::Queue);
            store.commit(shard.tree)?;
        }
        Ok(answer)
    }
}

impl<'s> Shard<'s> {
    /// Returns whether the groups that are no longer named are gone.
    fn configure(&mut self, settings: Settings) -> Result<bool> {
        settings.check()?;
        let ending =
            self.meta.groups.iter_mut().filter(|(_, name)| !settings.groups.contains(name));
        let unname = |(number, name): &mut (u8, String)| {
            name.clear();
            *number
        };
        let ending: Vec<_> = ending.map(unname).collect();
        for name in &settings.groups {
            if !self.meta.groups.iter().any(|it| it.1 == *name) {
                ensure(
                    self.meta.groups.len() < 4 * GROUPS_MAX,
                    "too many groups are being removed",
                )?;
                let is_free = |number: &u8| self.meta.groups.iter().all(|it| it.0 != *number);
                self.meta
                    .groups
                    .push(((0..u8::MAX).find(is_free).expect("there are fewer"), name.clone()));
            }
        }
        (self.meta.settings, self.has_changed) = (settings, true);
        let mut tidying = self.tidying(0);
        for group in ending {
            while let Some((id, _)) = self.copies(group).first(COPIES)? {
                if !tidying(&self.tree) {
                    return Ok(false);
                }
                let copy = self.copy(group, id)?;
                self.remove(group, id, &copy)?;
            }
            self.meta.groups.retain(|it| it.0 != group);
        }
        Ok(true)
    }

    fn publish(&mut self, messages: &[Message]) -> Result<Vec<Published>> {
        Message::check_all(messages)?;
        let bytes_max = self.share(self.meta.settings.bytes_max);
        ensure(
            messages.iter().all(|it| it.body.len() as u64 <= bytes_max),
            format_args!(
                "a message is larger than the {bytes_max} bytes that a shard of this queue keeps"
            ),
        )?;
        let published = messages.iter().map(|it| self.publish_one(it)).collect::<Result<_>>()?;
        self.apply_retention(messages.len() as u32).map(|_| published)
    }

    fn publish_one(&mut self, message: &Message) -> Result<Published> {
        let id = self.stamp.max(self.meta.last.next());
        if let Some(mut origin) = message.origin.clone() {
            if planted!("duplicate-ignores-incarnation") {
                origin.incarnation = 0;
            }
            let key = key_of(&[ORIGINS, &encode(&origin)]);
            if let Some(first) = self.tree.get(&key)?.map(|it| id_in(&it)) {
                if !self.is_forgotten(first) {
                    return Ok(Published { id: self.id(first), is_duplicate: true });
                }
                self.tree.remove(&key_with_id(ORIGINS_BY_AGE, first))?;
            }
            self.tree.put(&key, &id.0.to_be_bytes())?;
            self.tree.put(&key_with_id(ORIGINS_BY_AGE, id), &key)?;
        }
        let Message { body, key, priority, delay_ms, .. } = message;
        self.tree.put(&key_with_id(MESSAGES, id), body)?;
        let copy = GroupCopy {
            state: State::Behind,
            key: key.clone(),
            priority: *priority,
            bytes: body.len() as u32,
            not_before: if *delay_ms == 0 { Wall(0) } else { self.after(*delay_ms) },
            deliveries: 0,
            forgiven: 0,
            died: Stamp::ZERO,
        };
        for group in self.open_groups() {
            self.copies(group).enter(id, copy.clone())?;
        }
        self.meta.bytes += body.len() as u64;
        self.meta.published += 1;
        (self.meta.last, self.has_changed) = (id, true);
        Ok(Published { id: self.id(id), is_duplicate: false })
    }

    fn receive(
        &mut self,
        group: u8,
        count: u32,
        visibility_ms: Option<u64>,
    ) -> Result<Vec<Delivery>> {
        let until = self.after(visibility_ms.unwrap_or(self.meta.settings.visibility_ms).max(1));
        let (mut deliveries, mut bytes) = (Vec::new(), 0);
        while deliveries.len() < count.min(BATCH_MAX) as usize
            && let Some((id, _)) = self.copies(group).first(READY)?
        {
            let mut copy = self.copy(group, id)?;
            bytes += copy.bytes as usize;
            if bytes > BODY_BYTES_MAX {
                break;
            }
            copy.deliveries = copy.deliveries.saturating_add(1);
            self.set(group, id, &mut copy, State::Leased(until))?;
            deliveries.push(self.delivery(id, copy)?);
        }
        Ok(deliveries)
    }

    /// Returns whether the verdict applies.
    fn settle(
        &mut self,
        group: u8,
        Receipt { id, delivery, scope }: Receipt,
        verdict: Verdict,
    ) -> Result<bool> {
        ensure(scope == self.scope as u32, "a receipt is of another queue or group")?;
        let copy =
            self.copies(group).get(id.stamp)?.filter(|it| (1..=it.deliveries).contains(&delivery));
        let Some(mut copy) = copy else { return Ok(false) };
        let is_current = delivery == copy.deliveries || planted!("old-receipt-ends-a-new-lease");
        let holds_lease = is_current && matches!(copy.state, State::Leased(_));
        match verdict {
            Verdict::Ack if !holds_lease && planted!("late-ack-is-dropped") => {}
            Verdict::Ack => self.remove(group, id.stamp, &copy)?,
            _ if !holds_lease => return Ok(false),
            Verdict::Nack(delay_ms) => self.retry(group, id.stamp, copy, self.after(delay_ms))?,
            Verdict::Extend(ms) => {
                self.set(group, id.stamp, &mut copy, State::Leased(self.after(ms)))?
            }
            Verdict::Reject => self.set(group, id.stamp, &mut copy, State::Dead)?,
        }
        Ok(true)
    }

    fn peek(&mut self, group: u8, count: u32, only_dead: bool) -> Result<Vec<Delivery>> {
        let ranks = self.tree.ranks_of(&[if only_dead { DEAD } else { COPIES }, group])?;
        let end = ranks.end.min(ranks.start + u64::from(count.min(BATCH_MAX)));
        let (mut deliveries, mut bytes) = (Vec::new(), 0);
        for (key, _) in self.tree.entries(ranks.start..end)? {
            let copy = self.copy(group, id_in(&key))?;
            bytes += copy.bytes as usize;
            if bytes > BODY_BYTES_MAX {
                break;
            }
            deliveries.push(self.delivery(id_in(&key), copy)?);
        }
        Ok(deliveries)
    }

    fn redrive(&mut self, group: u8, count: u32, died_by: Stamp, discards: bool) -> Result<u32> {
        let mut done = 0;
        while done < count.min(BATCH_MAX)
            && let Some((id, _)) =
                self.copies(group).first(DEAD)?.filter(|(_, died)| *died <= died_by.0)
        {
            let copy = self.copy(group, id)?;
            if discards {
                self.remove(group, id, &copy)?;
            } else {
                self.copies(group).remove(id, &copy)?;
                self.copies(group).enter(id, GroupCopy { forgiven: copy.deliveries, ..copy })?;
            }
            (done, self.has_changed) = (done + 1, true);
        }
        Ok(done)
    }

    fn stats(&mut self) -> Result<Stats> {
        let mut groups = Vec::new();
        for name in self.meta.settings.groups.clone() {
            let group = self.group(&name)?;
            let mut copies = self.copies(group);
            let [all, delayed, ready, leased, dead] =
                [COPIES, DELAYED, READY, LEASED, DEAD].map(|it| copies.count(it));
            let (delayed, ready, leased, dead) = (delayed?, ready?, leased?, dead?);
            let behind = all?.saturating_sub(delayed + ready + leased + dead);
            groups.push(GroupStats { name, behind, delayed, ready, leased, dead });
        }
        let Meta { settings, bytes, published, dropped, .. } = self.meta.clone();
        Ok(Stats { settings, messages: self.messages()?, bytes, published, dropped, groups })
    }

    /// Drops some old origins, and some of the oldest messages beyond the bounds. Returns whether the bounds hold.
    fn apply_retention(&mut self, added: u32) -> Result<bool> {
        let mut tidying = self.tidying(added);
        while tidying(&self.tree) {
            let oldest =
                self.tree.first_of(ORIGINS_BY_AGE)?.filter(|it| self.is_forgotten(id_in(&it.0)));
            let Some((by_age, origin)) = oldest else { break };
            self.tree.remove(&by_age)?;
            self.tree.remove(&origin)?;
            self.has_changed = true;
        }
        let Settings { age_ms_max, count_max, bytes_max, .. } = self.meta.settings;
        if age_ms_max.or(count_max).or(bytes_max).is_none() {
            return Ok(true);
        }
        let (count_max, bytes_max) = (self.share(count_max), self.share(bytes_max));
        let mut tidying = self.tidying(added);
        while tidying(&self.tree) {
            let Some(key) = self.tree.first_key_of(MESSAGES)? else { return Ok(true) };
            let (id, age_ms_max) = (id_in(&key), age_ms_max.unwrap_or(u64::MAX));
            let is_young = self.now.0.saturating_sub(id.wall().0) <= age_ms_max;
            if is_young && self.meta.bytes <= bytes_max && self.messages()? <= count_max {
                return Ok(true);
            }
            for (group, _) in self.meta.groups.clone() {
                if let Some(copy) = self.copies(group).get(id)? {
                    self.remove(group, id, &copy)?;
                }
            }
            self.meta.dropped += 1;
        }
        Ok(false)
    }

    /// A budget: each call tells whether one more message may be tidied. The first `added + 1` always may.
    fn tidying(&self, added: u32) -> impl FnMut(&Collection<'_>) -> bool + use<> {
        let (reads_before, mut count) = (self.tree.reads(), 0);
        move |tree| {
            count += 1;
            count <= added + 1
                || count <= TIDIED_MAX && tree.reads() - reads_before < TIDYING_READS_MAX
        }
    }

    /// The number of a group. Some of its delays and leases that are over are ended first.
    fn group(&mut self, name: &str) -> Result<u8> {
        let found = self.meta.groups.iter().find(|it| it.1 == name && !name.is_empty());
        let (group, _) =
            *found.ok_or_else(|| Refusal::NoGroup(name.chars().take(128).collect()))?;
        self.scope = xxh3_64_with_seed(name.as_bytes(), self.scope);
        for index in [LEASED, DELAYED] {
            let mut tidying = self.tidying(0);
            while tidying(&self.tree) {
                let now = if planted!("lease-ends-early") { self.after(100) } else { self.now };
                let due = self.copies(group).first(index)?.filter(|(_, until)| *until <= now.0);
                let Some((id, _)) = due else { break };
                let mut copy = self.copy(group, id)?;
                match index {
                    LEASED => self.retry(group, id, copy, self.now)?,
                    _ => self.set(group, id, &mut copy, State::Ready)?,
                }
            }
        }
        Ok(group)
    }

    /// Ends a lease. The message is ready again at `time`, unless that was its last delivery.
    fn retry(&mut self, group: u8, id: Stamp, mut copy: GroupCopy, time: Wall) -> Result<()> {
        let tries = copy.deliveries.saturating_sub(copy.forgiven);
        let is_spent = self.meta.settings.deliveries_max.is_some_and(|max| tries >= max);
        if is_spent && planted!("spent-message-is-dropped") {
            return self.remove(group, id, &copy);
        }
        let state = if is_spent { State::Dead } else { self.copies(group).due_at(time) };
        self.set(group, id, &mut copy, state)
    }

    fn set(&mut self, group: u8, id: Stamp, copy: &mut GroupCopy, state: State) -> Result<()> {
        self.has_changed = true;
        if state == State::Dead {
            copy.died = self.stamp;
        }
        Ok(self.copies(group).set(id, copy, state)?)
    }

    /// Removes a group's copy, and the message with its last copy.
    fn remove(&mut self, group: u8, id: Stamp, copy: &GroupCopy) -> Result<()> {
        self.has_changed = true;
        self.copies(group).remove(id, copy)?;
        for at in 0..self.meta.groups.len() {
            let other = self.meta.groups[at].0;
            if other != group
                && planted!(
                    "first-ack-deletes-the-message",
                    self.copies(other).get(id)?.is_some(),
                    false
                )
            {
                return Ok(());
            }
        }
        self.tree.remove(&key_with_id(MESSAGES, id))?;
        self.meta.bytes = self.meta.bytes.saturating_sub(copy.bytes.into());
        Ok(())
    }

    /// When the group's next delay or lease ends.
    fn due(&mut self, group: u8) -> Result<Option<Wall>> {
        let firsts = [self.copies(group).first(DELAYED)?, self.copies(group).first(LEASED)?];
        Ok(firsts.into_iter().flatten().map(|(_, until)| Wall(until)).min())
    }

    fn delivery(
        &mut self,
        id: Stamp,
        GroupCopy { state, key, priority, deliveries, .. }: GroupCopy,
    ) -> Result<Delivery> {
        let body =
            self.tree.get(&key_with_id(MESSAGES, id))?.ok_or(CollectionError::Damaged)?.into();
        Ok(Delivery {
            receipt: Receipt { id: self.id(id), delivery: deliveries, scope: self.scope as u32 },
            body,
            key,
            priority,
            state,
        })
    }

    fn copy(&mut self, group: u8, id: Stamp) -> Result<GroupCopy> {
        Ok(self.copies(group).get(id)?.ok_or(CollectionError::Damaged)?)
    }

    fn copies(&mut self, group: u8) -> Copies<'_, 's> {
        Copies { tree: &mut self.tree, group, now: self.now }
    }

    fn open_groups(&self) -> Vec<u8> {
        self.meta
            .groups
            .iter()
            .filter(|(_, name)| !name.is_empty())
            .map(|(number, _)| *number)
            .collect()
    }

    fn messages(&mut self) -> Result<u64> {
        Ok(self.tree.ranks_of(MESSAGES).map(|ranks| ranks.end - ranks.start)?)
    }

    /// Whether the origin of this message has passed out of the window.
    fn is_forgotten(&self, id: Stamp) -> bool {
        let window_ms =
            self.meta.settings.dedup_ms >> u8::from(planted!("origin-is-forgotten-early"));
        self.now.0.saturating_sub(id.wall().0) >= window_ms
    }

    /// A shard's part of a bound.
    fn share(&self, bound: Option<u64>) -> u64 {
        bound.map_or(u64::MAX, |bound| bound.div_ceil(self.meta.settings.shards.max(1).into()))
    }

    fn after(&self, ms: u64) -> Wall {
        self.now.after(Duration::from_millis(ms))
    }

    fn id(&self, stamp: Stamp) -> MessageId {
        MessageId { shard: self.number, stamp }
    }
}
