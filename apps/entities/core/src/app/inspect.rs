//! An operator's view: what an entity holds, and what does not get on.

use std::ops::Bound;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::Records;
use peer_ring_core::hlc::Stamp;
use serde::{Deserialize, Serialize};

use crate::app::command::Mend;
use crate::app::jobs::{Jobs, reschedule};
use crate::app::peek::keys;
use crate::codec;
use crate::error::EntityError;
use crate::keys::{Address, CHANNELS, ChannelKey, EFFECTS, JobName, Stored, TIMERS, jobs_from};
use crate::records::{Channel, Job, Letter, PARKED, Retries, StateRecord, Trouble, load, write};

/// The most items of each kind in one reply.
const ITEMS_MAX: usize = 1_000;
/// The most records of each kind that are searched in one partition.
const SEARCHED_MAX: usize = 20_000;
const ARGUMENTS_CHARS_MAX: usize = 1_000;

/// One entity.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Shown {
    /// The version of its state, the time of its last turn, and the state as JSON. `None` if it has none.
    pub state: Option<(u16, Wall, String)>,
    /// Its timers and effects, and the first message of each channel.
    pub pending: Vec<Pending>,
}

/// A timer, an effect, or the first message of a channel.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Pending {
    /// `timer`, `effect` or `message`.
    pub what: String,
    /// The entity that has ordered it.
    pub of: Address,
    /// A message's receiver.
    pub to: Option<Address>,
    /// A timer's name, or an effect's id.
    pub name: Option<String>,
    /// The method, or the type of the effect.
    pub method: String,
    /// The arguments as JSON, cut short if they are long.
    pub arguments: String,
    /// The number of messages in the channel; one for a job.
    pub count: u32,
    /// When it is next tried; `None` if it is parked.
    #[serde(rename = "next_at_ms")]
    pub next_at: Option<Wall>,
    /// The attempts so far.
    pub attempts: u32,
    /// The error of the last.
    pub error: Option<String>,
}

/// Something whose last attempt has failed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Stuck {
    /// The key of its record.
    pub key: Bytes,
    /// A message's stamp.
    pub stamp: Stamp,
    /// What it is.
    pub pending: Pending,
}

pub(super) fn show(records: &mut Records<'_>, entity: &Address) -> Result<Shown, EntityError> {
    entity.check()?;
    let state = records.get(entity.state_key()).map(StateRecord::read).transpose()?;
    let state = state.map(|it| (it.version, it.time, codec::describe(it.state)));
    let mut all: Vec<Bytes> =
        Jobs::load(records, entity)?.keys().take(ITEMS_MAX).map(|it| it.key().into()).collect();
    let prefix = entity.channels_prefix();
    all.extend(keys(records, Bound::Included(&prefix), &prefix, ITEMS_MAX, |_| true));
    Ok(Shown {
        state,
        pending: describe_all(records, &all, |_| true)?.into_iter().map(|it| it.pending).collect(),
    })
}

/// The channels, effects and timers that have failed.
pub(super) fn stuck(records: &mut Records<'_>) -> Result<Vec<Stuck>, EntityError> {
    let (mut found, parked) = (Vec::new(), jobs_from(TIMERS, PARKED));
    // A timer that is still being retried is due soon. Two proposers' clocks may differ.
    let soon = jobs_from(TIMERS, records.wall().after(2 * Retries::OF_METHODS.longest));
    for prefix in [CHANNELS, EFFECTS, TIMERS, &parked] {
        let is_searched = |key: &[u8]| prefix != TIMERS || *key < soon[..];
        let all = keys(records, Bound::Included(prefix), prefix, SEARCHED_MAX, is_searched);
        found.extend(describe_all(records, &all, |it| it.error.is_some())?);
    }
    Ok(found)
}

/// Retries or discards what [`stuck`] has listed. Returns whether that was still so.
pub(super) fn mend(
    records: &mut Records<'_>,
    key: &Bytes,
    stamp: Stamp,
    how: Mend,
) -> Result<bool, EntityError> {
    if describe(records, key)?.is_none_or(|it| it.stamp != stamp || it.pending.error.is_none()) {
        return Ok(false);
    }
    let now = records.wall();
    match Stored::of(key) {
        Stored::Channel(_) => {
            let mut channel: Channel = load(records, key)?.unwrap_or_default();
            if how == Mend::Discard {
                channel.drop_upto(records, ChannelKey(key), stamp)?;
            }
            records.put(key, write(&Channel { trouble: None, due: now, ..channel }));
        }
        Stored::Job(job) => {
            let kept = load::<Job>(records, key)?.filter(|_| how == Mend::Retry);
            reschedule(records, &job, kept.map(|it| (now, Job { trouble: None, ..it })))?;
        }
        _ => {}
    }
    Ok(true)
}

fn describe_all(
    records: &mut Records<'_>,
    keys: &[Bytes],
    is_wanted: fn(&Pending) -> bool,
) -> Result<Vec<Stuck>, EntityError> {
    let mut found = Vec::new();
    for key in keys {
        records.prefetch(key, keys);
        found.extend(describe(records, key)?.filter(|it| is_wanted(&it.pending)));
        if found.len() == 2 * ITEMS_MAX {
            break;
        }
    }
    Ok(found)
}

fn describe(records: &mut Records<'_>, key: &Bytes) -> Result<Option<Stuck>, EntityError> {
    let (stamp, pending) = match Stored::of(key) {
        Stored::Channel(pair) => {
            let Some(channel) = load::<Channel>(records, key)? else { return Ok(None) };
            let page = channel.first_page(records, ChannelKey(key))?;
            let Some((stamp, first)) = page.unwrap_or(channel.tail).into_iter().next() else {
                return Ok(None);
            };
            let pending = Pending::new("message", pair.from, first, channel.due, channel.trouble);
            (stamp, Pending { to: Some(pair.to), count: channel.count, ..pending })
        }
        Stored::Job(at) => {
            let Some(job) = load::<Job>(records, key)? else { return Ok(None) };
            let (what, name) = match at.name {
                JobName::Timer(name) => ("timer", name),
                JobName::Effect(id) => ("effect", id.to_string()),
            };
            (
                Stamp::ZERO,
                Pending {
                    name: Some(name),
                    ..Pending::new(what, at.of, job.letter, at.when, job.trouble)
                },
            )
        }
        _ => return Ok(None),
    };
    Ok(Some(Stuck { key: key.clone(), stamp, pending }))
}

impl Pending {
    fn new(what: &str, of: Address, letter: Letter, when: Wall, trouble: Option<Trouble>) -> Self {
        Self {
            what: what.to_owned(),
            of,
            to: None,
            name: None,
            arguments: codec::describe(&letter.arguments)
                .chars()
                .take(ARGUMENTS_CHARS_MAX)
                .collect(),
            method: letter.name,
            count: 1,
            next_at: Some(when).filter(|when| *when != PARKED),
            attempts: trouble.as_ref().map_or(0, |it| it.attempts),
            error: trouble.map(|it| it.error),
        }
    }
}
