//! Namespaces with siblings: values that were written concurrently are all kept, until a client or the
//! namespace's [`Merge`] makes one of them. The framework [keeps them](Records::put_sibling).

use bytes::Bytes;
use peer_ring_core::app::{Context, Records, Sibling, Siblings};
use peer_ring_core::record::Version;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

pub use crate::merge::{Merge, SIBLINGS_BYTES_MAX, SIBLINGS_MAX};
use crate::namespace::Namespace;
use crate::opaque;
use crate::record::{Expiry, Found};
use crate::rejection::Rejection;
use peer_ring_fronts::resp::arguments::integer;

/// What a client does to a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Reads its values.
    Get,
    /// Replaces values.
    Replace {
        /// Which ones; `None` for all that the leading owner holds.
        context: Option<Context>,
        /// The new value; `None` deletes them.
        value: Option<Bytes>,
    },
    /// Adds to a [counter](Merge::Counter).
    Add(i64),
    /// Replaces the values in a context by one from a backup, whether or not it keeps the namespace's rules.
    Restore(Context, Bytes),
}

/// The reply to a [`Step`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The values that a read found, oldest first, or one if they were merged. The sum after an addition.
    pub values: Vec<Found>,
    /// A write with this context replaces the values that were read or summed, or the one that was written.
    pub context: Context,
    /// The version that was written.
    pub version: Version,
    /// Whether a write replaced any value.
    pub existed: bool,
}

/// The text of a context of `key`.
#[must_use]
pub fn context_text(namespace: &Namespace, key: &[u8], context: &Context) -> String {
    opaque::seal(context, purpose(namespace, key))
}

/// Reads a context of `key` from its text. The empty text is the empty context.
///
/// # Errors
/// [`Rejection::BadContext`].
pub fn context_of(namespace: &Namespace, key: &[u8], text: &[u8]) -> Result<Context, Rejection> {
    opaque::open(text, purpose(namespace, key)).ok_or(Rejection::BadContext)
}

fn purpose(namespace: &Namespace, key: &[u8]) -> u64 {
    xxh3_64_with_seed(key, xxh3_64(namespace.name().as_bytes()))
}

/// What a step has done at one replica.
pub(crate) enum Ran {
    /// The replica's part of a read.
    Read(Box<Siblings>),
    Written(Box<Answer>),
}

impl Step {
    /// Runs it on the records of `key`.
    pub(crate) fn run(
        self,
        records: &mut Records<'_>,
        key: &[u8],
        merge: Option<Merge>,
    ) -> Result<Ran, Rejection> {
        let held = records.siblings(key);
        let answer = match self {
            Self::Get => return Ok(Ran::Read(held.into())),
            Self::Replace { context, value } => {
                let context = context.as_ref().unwrap_or(&held.context);
                let (replaced, kept): (Vec<_>, Vec<_>) =
                    held.values.iter().partition(|it| context.replaces(it));
                let context = match value {
                    Some(value) => {
                        check(&kept, &value, merge)?;
                        records.put_sibling(key, context, &value)?
                    }
                    None => records.delete_siblings(key, context).map(|()| Context::default())?,
                };
                let version = records.version().unwrap_or_default();
                Ok(Answer { values: Vec::new(), context, version, existed: !replaced.is_empty() })
            }
            Self::Restore(context, value) => Ok(Answer {
                context: records.put_sibling(key, &context, &value)?,
                ..Answer::default()
            }),
            Self::Add(by) if merge == Some(Merge::Counter) => add(records, key, held, by),
            Self::Add(_) => Err(Rejection::NoChanges),
        };
        Ok(Ran::Written(answer?.into()))
    }
}

pub(crate) fn read(Siblings { values, context }: Siblings, merge: Option<Merge>) -> Answer {
    let found = |value, version| Found { value, version, expires: None };
    let merged = match &values[..] {
        [_, .., last] => merge.and_then(|it| it.apply(&values)).map(|it| found(it, last.version())),
        [] | [_] => None,
    };
    let one = |it: &Sibling| Found {
        value: it.value.clone(),
        version: it.version(),
        expires: it.expires().map(|at| Expiry(at.0)),
    };
    let each = || values.iter().map(one).collect();
    Answer { values: merged.map_or_else(each, |one| vec![one]), context, ..Answer::default() }
}

/// Checks that `value` may stand beside the siblings `kept`.
fn check(kept: &[&Sibling], value: &[u8], merge: Option<Merge>) -> Result<(), Rejection> {
    if value.len() > SIBLINGS_BYTES_MAX {
        return Err(Rejection::LargeValue);
    }
    let bytes = kept.iter().map(|it| it.value.len()).sum::<usize>() + value.len();
    if kept.len() >= SIBLINGS_MAX || bytes > SIBLINGS_BYTES_MAX {
        return Err(Rejection::TooManySiblings);
    }
    merge.filter(|it| !it.fits(value)).map_or(Ok(()), |it| Err(Rejection::Unmergeable(it)))
}

/// Adds to this owner's share of a counter. No other owner adds to that share, so none is lost.
fn add(
    records: &mut Records<'_>,
    key: &[u8],
    Siblings { values: shares, mut context }: Siblings,
    by: i64,
) -> Result<Answer, Rejection> {
    if !shares.iter().all(|share| Merge::Counter.fits(&share.value)) {
        return Err(Rejection::Unmergeable(Merge::Counter));
    }
    let own = shares.iter().find(|share| share.is_own);
    let plus = |sum: i64, share: &Sibling| sum.checked_add(integer(&share.value).ok()?);
    let sums = own.into_iter().try_fold(by, plus).zip(shares.iter().try_fold(by, plus));
    let (share, sum) = sums.ok_or(Rejection::Overflow)?;
    let before = own.map(Sibling::context).unwrap_or_default();
    context.join(&records.put_sibling(key, &before, share.to_string().as_bytes())?);
    let version = records.version().unwrap_or_default();
    let sum = Found { value: sum.to_string().into(), version, expires: None };
    Ok(Answer { values: vec![sum], context, version, existed: !shares.is_empty() })
}
