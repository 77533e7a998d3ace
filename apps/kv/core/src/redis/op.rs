//! Parsed commands.

use bytes::Bytes;
use peer_ring_core::key::Key;
use serde::{Deserialize, Serialize};

use crate::change::Sizes;
use crate::collection::Inspection;
use crate::history::TimerPass;
use crate::long_key;
use crate::record::Expiry;
use crate::redis::row::Row;
use crate::redis::{CommandError, Query, Strings, Value, Watched, Words};
use crate::unmet::TooLarge;

/// The most that a command or a key adds to the encoding of a program.
const ENTRY_BYTES: usize = 48;
/// What the entries of a small program may take beyond the limit.
const SLACK_BYTES: usize = 4 * 1024;

/// What the first op of a transaction says. That tells it from a pipeline's commands, in a way that earlier releases
/// can run. If the transaction is aborted, the only reply is the reason.
pub const TRANSACTION: Value = Value::Status(Bytes::from_static(b"MULTI"));

/// What the first op of a pipeline's commands says, unless all of them travel as words. A limit then stops only the command
/// that meets it. Earlier releases undo all, and say so in each reply.
pub const PIPELINE: Value = Value::Status(Bytes::from_static(b"PIPE"));

/// Redis commands on keys with one hash tag, which run as one change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// The position of all its keys.
    #[doc(hidden)]
    pub position: u64,
    /// If any of these keys has changed, nothing runs.
    #[doc(hidden)]
    pub watched: Vec<Watched>,
    #[doc(hidden)]
    pub ops: Vec<Op>,
    #[doc(hidden)]
    pub sizes: Sizes,
    /// The time to live of a new key for which a command names none.
    #[doc(hidden)]
    pub ttl_ms: Option<u64>,
}

/// A parsed command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Op {
    /// A command on one key.
    Key(Bytes, KeyOp),
    /// `MGET`.
    Values(Vec<Bytes>),
    /// `EXISTS` and `TOUCH`.
    Count(Vec<Bytes>),
    /// `DEL` and `UNLINK`.
    Delete(Vec<Bytes>),
    /// `MSET` and `MSETNX`.
    SetAll { pairs: Vec<(Bytes, Bytes)>, only_new: bool },
    /// `RENAME` and `RENAMENX`.
    Rename { from: Bytes, to: Bytes, only_new: bool },
    /// `COPY`.
    Copy { from: Bytes, to: Bytes, only_new: bool },
    /// `EVAL` and its variants.
    Eval(Box<Call>),
    /// A command whose reply is known without any key.
    Say(Value),
    /// A command that travels as its words. The first such were those on collections.
    Collection(Box<Words>),
    /// A step of `peer-ring check`. No Redis client sends it.
    Inspect(Box<Inspection>),
    /// A step of a history's beginning. No Redis client sends it. Its reply is the next step, in postcard.
    SetTimers(TimerPass),
    /// `WATCH` of one key, from the feature level on. Its reply is the key's state, in postcard.
    Watch(Bytes),
    /// A part of a restore. No Redis client sends it.
    Load(Box<Strings>),
}

/// A command on one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum KeyOp {
    Read(Query),
    Set(SetOp),
    /// `SETNX`.
    SetNew(Bytes),
    Increment(i64),
    /// `INCRBYFLOAT`, with the text of the increment.
    IncrementFloat(Bytes),
    Append(Bytes),
    SetRange {
        offset: u64,
        bytes: Bytes,
    },
    SetBit {
        offset: u64,
        is_set: bool,
    },
    /// `EXPIRE` and its variants. `time` is a Unix time in milliseconds, and may be past.
    Expire {
        time: i64,
        only: ExpireIf,
    },
    Persist,
    /// `GETEX` with an option: the new expiry time, if any.
    GetAndExpire(Option<Expiry>),
    GetAndDelete,
}

/// `SET` and its variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct SetOp {
    pub value: Bytes,
    /// `None` for the namespace's default.
    pub expires: Option<Expiry>,
    pub keeps_ttl: bool,
    /// Whether the key must exist, or must not.
    pub must_exist: Option<bool>,
    /// Whether the reply is the old value.
    pub gets: bool,
}

/// The options of `EXPIRE`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct ExpireIf {
    pub nx: bool,
    pub xx: bool,
    pub gt: bool,
    pub lt: bool,
}

/// A script with its arguments.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Call {
    pub source: Bytes,
    pub keys: Vec<Bytes>,
    pub arguments: Vec<Bytes>,
    pub may_write: bool,
}

#[doc(hidden)]
impl Program {
    /// The program that reads the state of `key` for `WATCH`.
    pub fn watch(key: Bytes) -> Self {
        let (position, ops) = (long_key::position(&key).position(), vec![Op::Watch(key)]);
        Self { position, watched: Vec::new(), ops, sizes: Sizes::default(), ttl_ms: None }
    }

    /// Whether it is such a program, which is a plain read.
    pub fn only_watches(&self) -> bool {
        matches!(self.ops[..], [Op::Watch(_)])
    }

    /// Whether none of its commands can write.
    pub fn only_reads(&self) -> bool {
        !self.ops.iter().any(Op::writes)
    }

    /// The position of its keys.
    pub fn key(&self) -> Key {
        Key::at(self.position)
    }

    /// The keys that it names.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.ops.iter().flat_map(Op::keys).chain(self.watched.iter().map(|it| &it.key))
    }

    /// Whether it only checks a collection, and so runs in a namespace of any level.
    pub fn only_checks(&self) -> bool {
        matches!(&self.ops[..], [Op::Inspect(step)] if !step.repairs)
    }

    /// Whether its replies may be large.
    pub fn shows_values(&self) -> bool {
        self.ops.iter().any(|op| match op {
            Op::Key(_, KeyOp::Set(set)) => set.gets,
            Op::Key(_, op) => {
                matches!(op, KeyOp::Read(_) | KeyOp::GetAndExpire(_) | KeyOp::GetAndDelete)
            }
            Op::Collection(words) => words.name.is_none_or(Row::shows_values),
            Op::Say(value) => *value != TRANSACTION && *value != PIPELINE,
            _ => matches!(op, Op::Values(_) | Op::Eval(_)),
        })
    }

    /// Checks that it fits into a message: it may be about as large as one key and one value.
    pub fn check_size(&self) -> Result<(), TooLarge> {
        let bytes_max = u64::from(self.sizes.key_bytes_max) + u64::from(self.sizes.value_bytes_max);
        let keys: usize = self.keys().map(|key| key.len() + ENTRY_BYTES).sum();
        let bytes = self.value_bytes() + keys + self.ops.len() * ENTRY_BYTES;
        let fits = bytes.saturating_sub(SLACK_BYTES) as u64 <= bytes_max;
        if fits { Ok(()) } else { Err(TooLarge::Change(bytes_max)) }
    }

    /// The bytes of the values in it.
    pub fn value_bytes(&self) -> usize {
        let bytes = |op: &Op| match op {
            Op::Key(_, KeyOp::IncrementFloat(value)) => value.len(),
            Op::Say(value) => value.bytes(),
            Op::Load(strings) => strings.bytes(),
            Op::Collection(words) => words.bytes(),
            Op::Key(
                _,
                KeyOp::Set(SetOp { value, .. }) | KeyOp::SetNew(value) | KeyOp::Append(value),
            )
            | Op::Key(_, KeyOp::SetRange { bytes: value, .. }) => value.len(),
            Op::SetAll { pairs, .. } => pairs.iter().map(|(_, value)| value.len()).sum(),
            Op::Eval(call) => {
                call.source.len() + call.arguments.iter().map(|it| it.len() + 4).sum::<usize>()
            }
            _ => 0,
        };
        self.ops.iter().map(bytes).sum()
    }
}

impl Op {
    /// The keys that it names.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        let (mut two, mut list, mut pairs, mut words) = ([None; 2], &[][..], &[][..], None);
        match self {
            Self::Key(key, _) | Self::Watch(key) => two = [Some(key), None],
            Self::Rename { from, to, .. } | Self::Copy { from, to, .. } => {
                two = [Some(from), Some(to)]
            }
            Self::Values(keys) | Self::Count(keys) | Self::Delete(keys) => list = keys,
            Self::Eval(call) => list = &call.keys,
            Self::SetAll { pairs: all, .. } => pairs = all,
            Self::Collection(own) => words = Some(own.keys()),
            Self::Inspect(step) => two = [step.key.as_ref(), None],
            Self::Say(_) | Self::SetTimers(_) | Self::Load(_) => {}
        }
        let pairs = pairs.iter().map(|(key, _)| key);
        // Programs pass a script the empty key in place of one that it is not to use.
        let has_blanks = matches!(self, Self::Eval(_)) && list.iter().any(|key| !key.is_empty());
        let list = list.iter().filter(move |key| !has_blanks || !key.is_empty());
        two.into_iter().flatten().chain(list).chain(pairs).chain(words.into_iter().flatten())
    }

    /// Whether it may write.
    pub fn writes(&self) -> bool {
        match self {
            Self::Key(_, KeyOp::Read(_)) | Self::Values(_) | Self::Count(_) | Self::Say(_) => false,
            Self::Eval(call) => call.may_write,
            Self::Collection(words) => words.writes(),
            _ => true,
        }
    }
}

/// The position that all `keys` share; `None` if there are no keys.
///
/// # Errors
/// [`CommandError::CrossSlot`] if they have several hash tags.
pub fn position<'a>(keys: impl Iterator<Item = &'a Bytes>) -> Result<Option<u64>, CommandError> {
    let mut positions = keys.map(|key| long_key::position(key).position());
    let first = positions.next();
    if positions.all(|other| Some(other) == first) {
        Ok(first)
    } else {
        Err(CommandError::CrossSlot)
    }
}
