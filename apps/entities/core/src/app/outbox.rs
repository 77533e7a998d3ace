//! Channels: the messages from one entity to another arrive once and in order, and leave nothing behind.
//!
//! ```text
//!   sender                       courier                      receiver
//!   turn: append  -- announced -->  Deliver(run) ----------->  skip up to the mark, take turns, raise the mark
//!   drop messages <---------------  Ack(upto)
//!                                   Release(upto, at) ------>  the mark becomes a floor, in a tombstone
//!   drop the head <---------------  Close(at)
//! ```
//!
//! # Why a message arrives once
//!
//! 1. A **run** is the channel's first messages as they were at one reading of its clock. While the receiver has a
//!    **mark**, it skips the messages up to that. So it takes each once, and in order.
//! 2. The mark does not expire. It is released only after an acknowledgement has emptied the channel, and only if no later
//!    message has raised it.
//! 3. A paused courier may still hold a run with those messages. It has read that before the acknowledgement, which has
//!    raised the channel's clock. The release makes that reading the receiver's **floor**, and a run that was read at the floor
//!    or before is refused. A later run has none of those messages.
//! 4. The head stays until the release is done. So a new channel of the pair, whatever its clock, finds that floor.
//! 5. A floor is the expiry in the mark's tombstone. Where there is none, the receiver assumes the highest that its table
//!    could have collected, and at least the time `runs_for` ago.
//!
//! A run that is refused is read again, with the clock raised above the floor and the receiver's time. So wrong clocks cost a
//! round, and never a repeat.
//!
//! # Why a restore is safe
//!
//! It sets both sides back, and no clock can tell whether a reading is older. So each reading names an
//! [era](Records::era) for each side, which had begun before it. A side in another era has it read again.

use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::Records;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::key::Key;
use peer_ring_core::planted;
use serde::{Deserialize, Serialize};

use crate::app::EntityApp;
use crate::app::command::Reply;
use crate::app::turn::Cause;
use crate::error::EntityError;
use crate::keys::{ChannelKey, Pair};
use crate::records::{Channel, Letter, Mark, PARKED, Retries, Sent, Writes, load, prefetch, write};

/// A tail with more than this becomes a page. So an append writes little, however long the channel is.
const TAIL_MESSAGES_MAX: usize = 64;
const TAIL_BYTES_MAX: usize = 8 << 10;
/// A client's call fails if it leaves more than this in a channel.
const CHANNEL_MESSAGES_MAX: u32 = 10_000;
const CHANNEL_BYTES_MAX: u64 = 16 << 20;
/// Messages and timers may fill it so many times as much. Two entities that are full for each other can then drain.
pub(super) const OVERFILL: u32 = 8;
/// A channel that waits is read again after this, in case a clock was set.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// A command takes on no more work after it has written or read so much.
const COMMAND_BYTES_MAX: usize = 1 << 20;

/// The eras in which the sender and the receiver act on a reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Eras {
    pub from: u64,
    pub to: u64,
}

/// The first messages of a channel.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Run {
    /// The channel's clock when they were read.
    pub read_at: Stamp,
    pub eras: Eras,
    pub messages: Vec<Sent>,
    /// Whether the channel has more.
    pub has_more: bool,
}

/// A step that a courier takes after a delivery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Chore {
    /// Reads the channel, with its clock above `floor`. The receiver may have told its `era`.
    Read { floor: Stamp, era: Option<u64> },
    /// Drops the messages up to `upto` of a run, notes the error of the next, and reads on.
    Ack { upto: Stamp, eras: Eras, error: Option<(Stamp, EntityError)> },
    /// The channel was empty after the message `upto`, when its clock read `at`.
    Release { upto: Stamp, at: Stamp, eras: Eras },
    /// That release is done.
    Close { upto: Stamp, at: Stamp, eras: Eras },
}

/// What a channel needs next.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Next {
    Deliver(Run),
    Chore(Chore),
    /// A reading after this time. Two nodes' clocks may differ.
    Wait(Duration),
    Parked,
    Nothing,
}

/// How a chore has ended. The partition stores a reply again with each later change, until the next command of the same
/// node. So the usual end takes one byte.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Ended {
    /// See [`Chore::usual_next`].
    AsUsual,
    /// It must be sent again.
    Skipped,
    With(Next),
}

impl Chore {
    /// Only reads the next run.
    pub const READ: Self = Self::Read { floor: Stamp::ZERO, era: None };

    /// The position of the entity in whose partition it runs.
    pub(crate) fn place(&self, channel: ChannelKey<'_>) -> Key {
        if let Self::Release { .. } = self { channel.receiver() } else { channel.sender() }
    }

    /// What follows if it has run in the change with this stamp, and the channel has no further message.
    pub fn usual_next(&self, stamp: Stamp) -> Option<Self> {
        match *self {
            Self::Ack { upto, eras, .. } => Some(Self::Release { upto, at: stamp, eras }),
            Self::Release { upto, at, eras } => Some(Self::Close { upto, at, eras }),
            Self::Read { .. } | Self::Close { .. } => None,
        }
    }
}

impl Channel {
    /// What it needs at the time `now`. Its first page, if it has any, is `page`.
    pub(crate) fn next(self, now: Wall, eras: Eras, page: Option<Vec<Sent>>) -> Next {
        let (read_at, has_more) = (self.clock, !self.pages.is_empty());
        match page {
            _ if self.count == 0 => {
                Next::Chore(Chore::Release { upto: self.last, at: self.clock, eras })
            }
            _ if self.due == PARKED => Next::Parked,
            _ if self.trouble.is_some() && self.due > now => {
                Next::Wait(Duration::from_millis(self.due.0 - now.0).min(WAIT_MAX))
            }
            Some(messages) => Next::Deliver(Run { read_at, eras, messages, has_more }),
            None if has_more => Next::Wait(Duration::ZERO),
            None => Next::Deliver(Run { read_at, eras, messages: self.tail, has_more }),
        }
    }

    pub(super) fn first_page(
        &self,
        records: &mut Records<'_>,
        key: ChannelKey<'_>,
    ) -> Result<Option<Vec<Sent>>, EntityError> {
        let missing = || EntityError::Unreadable("a page of this outbox is missing".to_owned());
        let page = |number| load(records, &key.page_key(number))?.ok_or_else(missing);
        self.pages.clone().next().map(page).transpose()
    }

    fn tick(&mut self, records: &Records<'_>, floor: Stamp) -> Stamp {
        self.clock = self.clock.max(floor).next().max(records.version().unwrap_or_default().stamp);
        self.clock
    }

    /// Drops the messages up to `upto`. Returns whether there were any.
    pub(super) fn drop_upto(
        &mut self,
        records: &mut Records<'_>,
        key: ChannelKey<'_>,
        upto: Stamp,
    ) -> Result<bool, EntityError> {
        let before = self.count;
        let mut page = self.first_page(records, key)?;
        let messages = page.as_mut().unwrap_or(&mut self.tail);
        for (_, letter) in messages.drain(..messages.partition_point(|it| it.0 <= upto)) {
            self.count -= 1;
            self.bytes -= letter.arguments.len() as u64;
        }
        if self.count == before {
            return Ok(false);
        }
        match page {
            Some(rest) if rest.is_empty() => {
                records.delete(key.page_key(self.pages.start));
                self.pages.start += 1;
            }
            Some(rest) => records.put(key.page_key(self.pages.start), write(&rest)),
            None => {}
        }
        (self.trouble, self.due) = (None, records.wall());
        self.tick(records, Stamp::ZERO);
        Ok(true)
    }
}

/// Adds messages to channels of one sender. `is_client` says which limit holds; `None` stands for none.
pub(super) fn append(
    records: &mut Records<'_>,
    all: Vec<(Pair, Vec<Letter>)>,
    is_client: Option<bool>,
    writes: &mut Writes,
) -> Result<(), EntityError> {
    let keys: Vec<_> = all.iter().map(|(pair, _)| pair.channel_key()).collect();
    prefetch(records, || keys.iter().collect());
    for (key, (pair, letters)) in keys.into_iter().zip(all) {
        let mut channel: Channel = load(records, &key)?.unwrap_or_default();
        if channel.count == 0 {
            channel.due = records.wall();
        }
        for letter in letters {
            let bytes: usize = channel.tail.iter().map(|it| it.1.arguments.len()).sum();
            if channel.tail.len() >= TAIL_MESSAGES_MAX || bytes >= TAIL_BYTES_MAX {
                writes.put(
                    ChannelKey(&key).page_key(channel.pages.end),
                    write(&std::mem::take(&mut channel.tail)),
                );
                channel.pages.end += 1;
            }
            channel.last = channel.tick(records, Stamp::ZERO);
            channel.count += 1;
            channel.bytes += letter.arguments.len() as u64;
            channel.tail.push((channel.last, letter));
        }
        let is_over = |times: u32| {
            channel.count > times * CHANNEL_MESSAGES_MAX
                || channel.bytes > u64::from(times) * CHANNEL_BYTES_MAX
        };
        if is_client.is_some_and(|is_client| is_over(if is_client { 1 } else { OVERFILL })) {
            return Err(EntityError::Full(format!(
                "the outbox of {} is full of messages for {}",
                pair.from, pair.to
            )));
        }
        writes.put(key, write(&channel));
    }
    Ok(())
}

impl EntityApp {
    /// Handles the messages of a run, up to the first that cannot be handled.
    pub(super) fn deliver(
        &self,
        records: &mut Records<'_>,
        pair: &Pair,
        run: &Run,
        agreed: u16,
    ) -> Result<Reply, EntityError> {
        let key = pair.mark_key();
        prefetch(records, || vec![key.clone(), pair.to.state_key()]);
        let mut mark = self.mark(records, &key)?;
        let era = records.era();
        if planted!("entity-floor-is-ignored", run.read_at <= mark.floor, false)
            || planted!("entity-delivery-outlives-a-restore", run.eras.to != era, false)
        {
            // Floors rise with the clock, so a reading just above this one would be refused again.
            return Ok(Reply::Stale { floor: mark.floor.max(Stamp::at(records.wall())), era });
        }
        let (mut ran, mut refused, mut bytes, mut error) = (0, 0, 0, None);
        let skipped = planted!("entity-mark-is-ignored", mark.last, Stamp::ZERO);
        for (stamp, letter) in run.messages.iter().filter(|it| it.0 > skipped) {
            match self.take_turn(records, &pair.to, letter, Cause::Message(*stamp), agreed) {
                Ok(taken) => {
                    (mark.last, ran) = (*stamp, ran + 1);
                    refused += u32::from(taken.is_refused);
                    bytes += taken.bytes;
                }
                Err(_) if planted!("entity-message-overtakes") => continue,
                Err(why) => error = Some((*stamp, why)),
            }
            if error.is_some() || bytes >= COMMAND_BYTES_MAX {
                break;
            }
        }
        if ran > 0 {
            let expires =
                planted!("entity-mark-expires", None, Some(records.wall().after(self.runs_for)));
            records.put_until(key, write(&mark), expires);
        }
        Ok(Reply::Delivered { upto: mark.last, ran, refused, error })
    }

    /// The mark under `key`. One that is released has only a floor.
    fn mark(&self, records: &mut Records<'_>, key: &[u8]) -> Result<Mark, EntityError> {
        let expires = records.freshness(key).and_then(|(it, _)| it.expiry());
        if planted!("entity-mark-expires", expires.is_none(), true)
            && let Some(mark) = load(records, key)?
        {
            return Ok(mark);
        }
        let assumed = records.collected_to().max(self.oldest_reading(records));
        let assumed = planted!("entity-floor-is-forgotten", assumed, Stamp::ZERO);
        Ok(Mark { last: Stamp::ZERO, floor: expires.map_or(assumed, Stamp::at) })
    }

    fn oldest_reading(&self, records: &Records<'_>) -> Stamp {
        let runs_for_ms = u64::try_from(self.runs_for.as_millis()).unwrap_or(u64::MAX);
        Stamp::at(Wall(records.wall().0.saturating_sub(runs_for_ms)))
    }

    pub(super) fn do_chores(
        &self,
        records: &mut Records<'_>,
        mut chores: Vec<(Bytes, Chore)>,
    ) -> Reply {
        for (key, chore) in &mut chores {
            if let Chore::Release { .. } = chore {
                *key = ChannelKey(key).mark_key().into();
            }
        }
        prefetch(records, || chores.iter().map(|it| &it.0).collect());
        let mut bytes = 0;
        let (here, stamp) = (records.era(), records.version().unwrap_or_default().stamp);
        let each = |(key, chore): (Bytes, Chore)| {
            let is_here = records.positions().contains(&crate::keys::position(&key).position());
            if !is_here || bytes >= COMMAND_BYTES_MAX {
                return Ended::Skipped;
            }
            let usual = chore.usual_next(stamp);
            let next = match chore {
                Chore::Ack { eras, .. } | Chore::Close { eras, .. }
                    if planted!("entity-ack-outlives-a-restore", eras.from != here, false) =>
                {
                    Ok(Next::Chore(Chore::READ))
                }
                Chore::Release { eras, .. }
                    if planted!("entity-release-outlives-a-restore", eras.to != here, false) =>
                {
                    Ok(Next::Chore(Chore::Read { floor: Stamp::ZERO, era: Some(here) }))
                }
                Chore::Read { floor, era } => {
                    let eras = Eras {
                        from: here,
                        to: planted!("entity-eras-must-be-equal", era, None).unwrap_or(here),
                    };
                    // The receiver would refuse an older reading.
                    let floor = floor.max(self.oldest_reading(records));
                    acknowledge(records, &key, (Stamp::ZERO, None), (floor, eras))
                }
                Chore::Ack { upto, eras, error } => {
                    acknowledge(records, &key, (upto, error), (Stamp::ZERO, eras))
                }
                Chore::Release { upto, at, eras } => self
                    .release(records, &key, upto, at)
                    .map(|()| Next::Chore(Chore::Close { upto, at, eras })),
                Chore::Close { upto, at, eras } => close(records, &key, (upto, at), eras),
            };
            match next {
                Ok(Next::Chore(next)) if Some(&next) == usual.as_ref() => Ended::AsUsual,
                Ok(Next::Nothing) if usual.is_none() => Ended::AsUsual,
                Ok(next) => {
                    if let Next::Deliver(run) = &next {
                        bytes += run.messages.iter().map(|it| it.1.arguments.len()).sum::<usize>();
                    }
                    Ended::With(next)
                }
                // A later release may be able to read it.
                Err(_) => Ended::With(Next::Wait(WAIT_MAX)),
            }
        };
        Reply::Chores(stamp, chores.into_iter().map(each).collect())
    }

    fn release(
        &self,
        records: &mut Records<'_>,
        key: &[u8],
        upto: Stamp,
        at: Stamp,
    ) -> Result<(), EntityError> {
        let mark = self.mark(records, key)?;
        if at > mark.floor && planted!("entity-release-drops-a-later-mark", mark.last <= upto, true)
        {
            records.expire(key, Wall(at.wall().0 + 1));
        }
        Ok(())
    }
}

fn acknowledge(
    records: &mut Records<'_>,
    key: &[u8],
    (upto, error): (Stamp, Option<(Stamp, EntityError)>),
    (floor, eras): (Stamp, Eras),
) -> Result<Next, EntityError> {
    let Some(mut channel) = load::<Channel>(records, key)? else { return Ok(Next::Nothing) };
    let mut has_changed = channel.drop_upto(records, ChannelKey(key), upto)?;
    let page = channel.first_page(records, ChannelKey(key))?;
    let first = page.as_ref().unwrap_or(&channel.tail).first().map(|it| it.0);
    if let Some((_, error)) = error.filter(|it| Some(it.0) == first) {
        channel.due = Retries::OF_METHODS.note(
            &mut channel.trouble,
            &error.to_string(),
            error.is_poison(),
            records.wall(),
        );
        has_changed = true;
    }
    if channel.clock <= floor {
        channel.tick(records, floor);
        has_changed = true;
    }
    if has_changed {
        records.put(key, write(&channel));
    }
    Ok(channel.next(records.wall(), eras, page))
}

fn close(
    records: &mut Records<'_>,
    key: &[u8],
    (upto, at): (Stamp, Stamp),
    eras: Eras,
) -> Result<Next, EntityError> {
    match load::<Channel>(records, key)? {
        Some(it)
            if planted!(
                "entity-close-drops-a-later-message",
                (it.last, it.clock) != (upto, at),
                false
            ) =>
        {
            return Ok(it.next(records.wall(), eras, None));
        }
        Some(_) => _ = records.delete(key),
        None => {}
    }
    Ok(Next::Nothing)
}
