//! The workload of a namespace that is causal or has siblings.
//!
//! A client brings the token or the context of its last reply. Where a real client would try more owners
//! or fewer, each call here has a quorum that is drawn.

use std::fmt;
use std::num::NonZeroU8;

use peer_ring_core::app::Context;
use peer_ring_core::ring::Ring;
use peer_ring_kv_core::causal::{self, Reach, Token};
use peer_ring_kv_core::{Action, siblings};
use peer_ring_sim_core::world::random::{Chance, Stream};

use crate::values::{key_name, number, value};
use crate::{Call, Promise, Reply, Settings};

/// A call on a key of such a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LevelCall {
    /// What it does.
    pub verb: Verb,
    /// How many owners must answer.
    pub reach: Reach,
    /// How many writes its token names at most. With none, siblings are replaced without a context.
    pub keeps: u8,
    /// Whether a causal write goes to the first owner only, as if its messages to the others were lost.
    pub is_unsent: bool,
}

/// What a [`LevelCall`] does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// Reads.
    Read,
    /// Writes the call's number.
    Write,
    /// Deletes.
    Remove,
}

/// The most that a call keeps.
pub(crate) const KEEPS_ALL: u8 = 16;

impl Verb {
    pub(crate) const ALL: [Self; 3] = [Self::Read, Self::Write, Self::Remove];

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Remove => "remove",
        }
    }
}

/// The quorums of calls, with their names.
pub(crate) const REACHES: [(Reach, &str); 3] =
    [(Reach::ONE, "one"), (Reach::Majority, "majority"), (Reach::All, "all")];

impl LevelCall {
    /// A read of all owners by a client without a past.
    pub(crate) const AUDIT: Self =
        Self { verb: Verb::Read, reach: Reach::All, keeps: KEEPS_ALL, is_unsent: false };

    /// The number of owners that it asks for; `None` for the namespace's quorum. While owners may be added, only that
    /// stays a majority.
    pub(crate) fn quorum(self, settings: &Settings, ring: Option<&Ring>) -> Option<NonZeroU8> {
        let wanted = self.reach.of(settings.n);
        let own = if self.verb == Verb::Read { settings.r } else { settings.w };
        let may_grow = ring.is_some_and(|ring| ring.is_moving() || ring.goal().is_some());
        NonZeroU8::new(wanted).filter(|_| !(may_grow && self.reach != Reach::ONE && own == wanted))
    }

    /// The action of the call `id` on `key`, by a client whose last reply was `told`.
    pub(crate) fn action(
        self,
        promise: Promise,
        (id, key): (u32, u32),
        told: Option<&Reply>,
    ) -> Action {
        let (reach, name, written) = (self.reach, key_name(key), value(id, 8));
        if promise == Promise::Causal {
            let step = match self.verb {
                Verb::Read => causal::Step::Get,
                Verb::Write => causal::Step::Put(written, None),
                Verb::Remove => causal::Step::Delete,
            };
            return Action::Causal(
                causal::Call { key: name, step, reach, token: self.token(told) }.into(),
            );
        }
        let context = (!self.is_blind()).then(|| context(key, told).cloned().unwrap_or_default());
        let step = match self.verb {
            Verb::Read => siblings::Step::Get,
            Verb::Write => siblings::Step::Replace { context, value: Some(written) },
            Verb::Remove => siblings::Step::Replace { context, value: None },
        };
        Action::Siblings { key: name, step: step.into() }
    }

    /// The token that it brings.
    pub(crate) fn token(self, told: Option<&Reply>) -> Token {
        let mut token = told.and_then(Reply::causal).map(|it| it.token.clone()).unwrap_or_default();
        token.trim(self.keeps.into());
        token
    }

    /// Whether it replaces siblings without a context.
    pub(crate) fn is_blind(self) -> bool {
        self.keeps == 0
    }

    /// Whether more than half of the owners answer it.
    pub(crate) fn has_majority(self) -> bool {
        self.reach != Reach::ONE
    }

    pub(crate) fn fmt(self, key: u32, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reach = REACHES.iter().find(|(reach, _)| *reach == self.reach).map_or("?", |it| it.1);
        write!(f, "{} key-{key} at {reach}", self.verb.as_str())?;
        if self.is_unsent {
            write!(f, " unsent")?;
        }
        if self.keeps == KEEPS_ALL { Ok(()) } else { write!(f, " keeping {}", self.keeps) }
    }
}

/// The context in a client's last reply, if that was about `key`.
fn context(key: u32, told: Option<&Reply>) -> Option<&Context> {
    Some(&told?.siblings(key)?.context)
}

/// The numbers of the siblings that a read found.
pub(crate) fn found(answer: &siblings::Answer) -> Vec<u64> {
    answer.values.iter().map(|it| number(&it.value)).collect()
}

/// Draws the mix of one run, and returns the generator of its calls.
pub(crate) fn caller(
    promise: Promise,
    stream: &mut Stream,
) -> impl FnMut(&mut Stream) -> Call + use<> {
    let is_causal = promise == Promise::Causal;
    let keys = *stream.pick(if is_causal { &[2, 2, 3, 5, 12, 40] } else { &[1, 1, 1, 2, 3] });
    let reads = Chance::percent(*stream.pick(&[40, 60, 80]));
    let removes = Chance::percent(*stream.pick(&[0, 10, 40]));
    let alone =
        Chance::percent(*stream.pick(if is_causal { &[0, 30, 60, 90] } else { &[0, 0, 30, 60] }));
    let short = Chance::percent(*stream.pick(&[0, 10, 60]));
    let unsent = Chance::percent(if is_causal { *stream.pick(&[0, 50, 100]) } else { 0 });
    move |stream| {
        let key = u32::try_from(stream.below(keys)).expect("a few");
        let verb = match (stream.happens(reads), stream.happens(removes)) {
            (true, _) => Verb::Read,
            (false, false) => Verb::Write,
            (false, true) => Verb::Remove,
        };
        let reach = match stream.happens(alone) {
            true => Reach::ONE,
            false if verb == Verb::Read && stream.below(8) == 0 => Reach::All,
            false => Reach::Majority,
        };
        let keeps = if stream.happens(short) { *stream.pick(&[0, 0, 1]) } else { KEEPS_ALL };
        let is_unsent = verb != Verb::Read && reach == Reach::ONE && stream.happens(unsent);
        Call::Level { key, call: LevelCall { verb, reach, keeps, is_unsent } }
    }
}
