//! A turn: one method runs, and all that it has ordered is written, or nothing.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::Records;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::panic::text_of;
use peer_ring_core::planted;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::app::EntityApp;
use crate::app::jobs::Jobs;
use crate::app::outbox;
use crate::cx::{Order, Turn};
use crate::entity::Ran;
use crate::error::EntityError;
use crate::keys::{Address, JobName, Pair};
use crate::records::{Letter, Receipt, StateRecord, Writes, load, prefetch, write};

const STATE_BYTES_MAX: usize = 1 << 20;
const REPLY_BYTES_MAX: usize = 1 << 20;
const REQUEST_ID_BYTES_MAX: usize = 256;
/// The limits on what one turn orders.
const ORDERS_MAX: usize = 1_000;
const ORDERS_BYTES_MAX: usize = 4 << 20;

/// What has caused a turn.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// A client, which may only read if it says so.
    Client { is_read: bool },
    /// The message with this stamp.
    Message(Stamp),
    /// A timer that was due at this time.
    Timer(Wall),
}

/// A turn that has ended.
pub(super) struct Taken {
    pub reply: Vec<u8>,
    /// Whether the method has returned an `Err`.
    pub is_refused: bool,
    /// How much it has written.
    pub bytes: usize,
}

impl EntityApp {
    /// Runs a client's call, unless its request id has a reply.
    pub(super) fn call(
        &self,
        records: &mut Records<'_>,
        to: &Address,
        (letter, is_read): (&Letter, bool),
        request_id: Option<&str>,
        agreed: u16,
    ) -> Result<Bytes, EntityError> {
        to.check()?;
        let cause = Cause::Client { is_read };
        let Some(request_id) = request_id.filter(|_| !is_read) else {
            return Ok(self.take_turn(records, to, letter, cause, agreed)?.reply.into());
        };
        EntityError::check_name("a request id", request_id, REQUEST_ID_BYTES_MAX)?;
        let key = to.receipt_key(request_id);
        prefetch(records, || vec![key.clone(), to.state_key()]);
        let digest = xxh3_64_with_seed(&letter.arguments, xxh3_64(letter.name.as_bytes()));
        match planted!("entity-receipt-is-ignored", load::<Receipt>(records, &key)?, None) {
            Some(receipt) if receipt.digest == digest => return Ok(receipt.reply),
            Some(_) => return Err(EntityError::RequestIdReused),
            None => {}
        }
        let reply = Bytes::from(self.take_turn(records, to, letter, cause, agreed)?.reply);
        let expires = records.wall().after(self.entities.receipts_for);
        records.put_until(key, write(&Receipt { digest, reply: reply.clone() }), Some(expires));
        Ok(reply)
    }

    /// Runs a method. After an error it has written nothing.
    pub(super) fn take_turn(
        &self,
        records: &mut Records<'_>,
        to: &Address,
        letter: &Letter,
        cause: Cause,
        agreed: u16,
    ) -> Result<Taken, EntityError> {
        let key = to.state_key();
        let (wall, version) = (records.wall(), records.version().unwrap_or_default());
        let stored = records.get(&key).map(StateRecord::read).transpose()?;
        let due = if let Cause::Timer(due) = cause { due } else { Wall(0) };
        let now = stored.as_ref().map_or(wall, |it| it.time.max(wall)).max(due);
        // One command may deliver several messages.
        let message = if let Cause::Message(stamp) = cause { stamp } else { Stamp::ZERO };
        let nonce =
            [to.position().position(), version.epoch.0, version.stamp.0, version.node.0, message.0];
        let (id, is_new, is_client) = (to.id.clone(), stored.is_none(), cause.is_client());
        let turn = Turn { id, now, is_new, is_client, nonce, ..Turn::default() };
        // The author's code has no access to the records, so this catches none of their unwinding.
        let run = || {
            let (serving, state) = self.entities.serving(&to.kind, stored.as_ref(), agreed)?;
            let method = serving.method(&to.kind, &letter.name, cause.is_client())?;
            if cause == (Cause::Client { is_read: true }) && !method.is_read {
                return Err(EntityError::Invalid(format!(
                    "{}.{} does not only read",
                    to.kind, method.name
                )));
            }
            self.note_run(&to.kind, method.name);
            Ok((
                serving.number,
                method.is_read,
                (method.run)(state.as_deref(), &letter.arguments, turn)?,
            ))
        };
        let version_stamp = version.stamp;
        let (version, is_read, Ran { reply, change }) = catch_unwind(AssertUnwindSafe(run))
            .unwrap_or_else(|panic| {
                Err(EntityError::Panicked(format!(
                    "{}.{} panicked: {}",
                    to.kind,
                    letter.name,
                    text_of(&*panic)
                )))
            })?;
        if cause.is_client() {
            EntityError::check_size("the reply", reply.len(), REPLY_BYTES_MAX)?;
        }
        let Some((state, turn)) = change else {
            return Ok(Taken { reply, is_refused: !is_read, bytes: 0 });
        };
        turn.mistake.map_or(Ok(()), Err)?;
        for order in &turn.orders {
            if let Order::Tell(Address { kind, .. }, _) = order
                && self.entities.check_type(kind).is_err()
            {
                let (from, method) = (&to.kind, &letter.name);
                return Err(EntityError::Invalid(format!(
                    "{from}.{method} tells a {kind}, but that type was not added with `Entities::with`"
                )));
            }
        }
        let mut writes = carry_out(records, to, turn.orders, cause, (version_stamp, message))?;
        if !turn.is_deleted {
            EntityError::check_size("the state", state.len(), STATE_BYTES_MAX)?;
            writes.put(key, StateRecord { version, time: now, state: &state }.write().into());
        } else if !turn.is_new {
            writes.delete(key);
        }
        Ok(Taken { reply, is_refused: false, bytes: writes.commit(records) })
    }
}

/// The writes that `orders` take.
fn carry_out(
    records: &mut Records<'_>,
    from: &Address,
    orders: Vec<Order>,
    cause: Cause,
    stamps: (Stamp, Stamp),
) -> Result<Writes, EntityError> {
    let mut writes = Writes::default();
    if orders.is_empty() {
        return Ok(writes);
    }
    if orders.len() > ORDERS_MAX {
        let count = orders.len();
        return Err(EntityError::TooLarge(format!(
            "a turn has {count} messages, timers and effects, more than {ORDERS_MAX}"
        )));
    }
    EntityError::check_size(
        "what a turn sends",
        orders.iter().map(Order::bytes).sum(),
        ORDERS_BYTES_MAX,
    )?;
    let (mut told, mut published) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    let is_job = |it: &Order| !matches!(it, Order::Tell(..) | Order::Publish(..));
    let mut jobs =
        if orders.iter().any(is_job) { Jobs::load(records, from)? } else { Jobs::none(from) };
    for order in orders {
        match order {
            Order::Tell(to, letter) => told.entry(to).or_default().push(letter),
            Order::SetTimer(name, at, letter) => jobs.add(JobName::Timer(name), at, letter),
            Order::CancelTimer(name) => jobs.remove(&JobName::Timer(name)),
            Order::CancelTimers => jobs.remove_timers(),
            Order::Effect(id, letter) => jobs.add(JobName::Effect(id), records.wall(), letter),
            Order::Publish(topic, json) => published.push((topic, Bytes::from(json))),
        }
    }
    jobs.check_room(cause.is_client())?;
    jobs.store(&mut writes);
    let channels: Vec<_> =
        told.into_iter().map(|(to, it)| (Pair { from: from.clone(), to }, it)).collect();
    outbox::append(records, channels, Some(cause.is_client()), &mut writes)?;
    if !published.is_empty() {
        writes.announce(from.published_key(stamps), write(&published));
    }
    Ok(writes)
}

impl Cause {
    fn is_client(self) -> bool {
        matches!(self, Self::Client { .. })
    }
}

impl Order {
    fn bytes(&self) -> usize {
        match self {
            Self::Tell(_, letter) | Self::SetTimer(_, _, letter) | Self::Effect(_, letter) => {
                letter.arguments.len()
            }
            Self::Publish(_, json) => json.len(),
            Self::CancelTimer(_) | Self::CancelTimers => 0,
        }
    }
}
