//! Unions, intersections and differences of sets and of sorted sets.

use std::ops::Range;

use super::members::size;
use super::sorted::scored;
use crate::head::{CollectionError, Kind};
use crate::history::Event;
use crate::open_collection::Collection;
use crate::open_collection::entries::{decode_score, member_key};
use crate::redis::call::{Call, Result, float};
use crate::redis::row::{Row, rows};
use crate::redis::{CommandError, Shape, Value};

pub(in crate::redis) const OF_SETS: &[Row] = rows! { Set;
    "sdiff" -2 Read All Read "1.0.0" []
        "Lists the members of a set that other sets lack."
        => Run(|call| call.combine(Operation::Difference, Use::Shown));
    "sdiffstore" -3 Write All ReadWrite "1.0.0" [DENYOOM]
        "Stores the members of a set that other sets lack."
        => Run(|call| call.combine(Operation::Difference, Use::Stored(Event::Sdiffstore)));
    "sinter" -2 Read All Read "1.0.0" []
        "Lists the members that sets share."
        => Run(|call| call.combine(Operation::Intersection, Use::Shown));
    "sinterstore" -3 Write All ReadWrite "1.0.0" [DENYOOM]
        "Stores the members that sets share."
        => Run(|call| call.combine(Operation::Intersection, Use::Stored(Event::Sinterstore)));
    "sintercard" -3 Read CountedFirst Read "7.0.0" [MOVABLEKEYS]
        "Counts the members that sets share."
        => Run(|call| call.combine(Operation::Intersection, Use::Counted));
    "sunion" -2 Read All Read "1.0.0" []
        "Lists the members of several sets."
        => Run(|call| call.combine(Operation::Union, Use::Shown));
    "sunionstore" -3 Write All ReadWrite "1.0.0" [DENYOOM]
        "Stores the members of several sets."
        => Run(|call| call.combine(Operation::Union, Use::Stored(Event::Sunionstore)));
};

pub(in crate::redis) const OF_SORTED_SETS: &[Row] = rows! { SortedSet;
    "zdiff" -3 Read CountedFirst Read "6.2.0" [MOVABLEKEYS]
        "Lists the members of a sorted set that others lack."
        => Run(|call| call.combine(Operation::Difference, Use::Shown));
    "zdiffstore" -4 Write FirstAndCounted ReadWrite "6.2.0" [DENYOOM MOVABLEKEYS]
        "Stores the members of a sorted set that others lack."
        => Run(|call| call.combine(Operation::Difference, Use::Stored(Event::Zdiffstore)));
    "zinter" -3 Read CountedFirst Read "6.2.0" [MOVABLEKEYS]
        "Lists the members that sorted sets share."
        => Run(|call| call.combine(Operation::Intersection, Use::Shown));
    "zinterstore" -4 Write FirstAndCounted ReadWrite "2.0.0" [DENYOOM MOVABLEKEYS]
        "Stores the members that sorted sets share."
        => Run(|call| call.combine(Operation::Intersection, Use::Stored(Event::Zinterstore)));
    "zintercard" -3 Read CountedFirst Read "7.0.0" [MOVABLEKEYS]
        "Counts the members that sorted sets share."
        => Run(|call| call.combine(Operation::Intersection, Use::Counted));
    "zunion" -3 Read CountedFirst Read "6.2.0" [MOVABLEKEYS]
        "Lists the members of several sorted sets."
        => Run(|call| call.combine(Operation::Union, Use::Shown));
    "zunionstore" -4 Write FirstAndCounted ReadWrite "2.0.0" [DENYOOM MOVABLEKEYS]
        "Stores the members of several sorted sets."
        => Run(|call| call.combine(Operation::Union, Use::Stored(Event::Zunionstore)));
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Union,
    Intersection,
    Difference,
}

/// What becomes of the result.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Shown,
    Stored(Event),
    Counted,
}

/// One of the sets that are combined. A member of a plain set has the score 1.
struct Input<'s> {
    set: Collection<'s>,
    kind: Kind,
    weight: f64,
}

struct Options {
    join: fn(f64, f64) -> f64,
    has_scores: bool,
    /// Of a count; zero for none.
    limit: u64,
}

impl<'s> Call<'s> {
    fn combine(self, operation: Operation, usage: Use) -> Result {
        let keys = self.input_keys(usage)?;
        // Redis looks at the keys of sorted sets before the options, and at those of plain sets after them.
        let early =
            (self.kind == Kind::Set).then(|| self.options(keys.end, &mut [], (operation, usage)));
        let early = early.transpose()?;
        let mut inputs = keys.clone().map(|at| self.input(at)).collect::<Result<Vec<_>>>()?;
        let options =
            early.map_or_else(|| self.options(keys.end, &mut inputs, (operation, usage)), Ok)?;
        let mut members = self.evaluate(operation, inputs, options.join)?;
        match usage {
            Use::Counted if options.limit > 0 => Ok(options.limit.min(members.len() as u64).into()),
            Use::Counted => Ok(Value::count(members.len())),
            Use::Stored(event) => self.store_members(event, &members),
            Use::Shown if self.kind == Kind::Set => {
                Ok(Value::shaped(Shape::Set, members.into_iter().map(|it| it.0)))
            }
            Use::Shown => {
                members.sort_by(|one, other| one.1.total_cmp(&other.1));
                Ok(scored(members, options.has_scores))
            }
        }
    }

    /// Replaces the first key by these members.
    pub(super) fn store_members(self, event: Event, members: &[(Vec<u8>, f64)]) -> Result {
        let mut target = self.store.replace(&self.words[1], self.kind)?;
        for (member, score) in members {
            match self.kind {
                Kind::Set => _ = target.put(&member_key(member), b"")?,
                _ => target.set_score(member, *score)?,
            }
        }
        target.note(if members.is_empty() { Event::Del } else { event });
        self.finish(target, Value::count(members.len()))
    }

    /// The indices of the keys that are combined.
    fn input_keys(self, usage: Use) -> Result<Range<usize>> {
        let at = if matches!(usage, Use::Stored(_)) { 2 } else { 1 };
        let (count, too_many) = match (self.kind, usage) {
            (Kind::Set, Use::Counted) => (
                self.at_least(1, at, "numkeys should be greater than 0")?,
                CommandError::TooManyKeys,
            ),
            (Kind::Set, _) => return Ok(at..self.count()),
            _ if self.integer(at)? < 1 => {
                let name = self.row.spec.name;
                return Err(CommandError::Coded(
                    "ERR",
                    format!("at least 1 input key is needed for '{name}' command"),
                ));
            }
            _ => (self.integer(at)?.cast_unsigned(), CommandError::Syntax),
        };
        let end = usize::try_from(count).unwrap_or(usize::MAX).saturating_add(at + 1);
        if end > self.count() { Err(too_many) } else { Ok(at + 1..end) }
    }

    fn input(self, at: usize) -> Result<Input<'s>> {
        let (set, kind) = match self.store.open(&self.words[at], self.kind) {
            Err(CollectionError::WrongType) => {
                (self.store.open(&self.words[at], Kind::Set)?, Kind::Set)
            }
            opened => (opened?, self.kind),
        };
        set.charge(crate::steps::INPUT);
        Ok(Input { set, kind, weight: 1.0 })
    }

    fn options(
        self,
        mut at: usize,
        inputs: &mut [Input<'_>],
        (operation, usage): (Operation, Use),
    ) -> Result<Options> {
        let mut options =
            Options { join: |one, other| or_zero(one + other), has_scores: false, limit: 0 };
        let is_weighed = operation != Operation::Difference && usage != Use::Counted;
        while at < self.count() {
            let left = self.count() - at - 1;
            if is_weighed && left >= inputs.len() && self.is(at, "WEIGHTS") {
                for input in inputs.iter_mut() {
                    at += 1;
                    input.weight = float(&self.words[at])
                        .ok_or(CommandError::Said("weight value is not a float"))?;
                }
            } else if is_weighed && left > 0 && self.is(at, "AGGREGATE") {
                at += 1;
                options.join = match self.is(at, "SUM") {
                    true => |one, other| or_zero(one + other),
                    false if self.either(at, ["MIN", "MAX"])? => f64::max,
                    false => f64::min,
                };
            } else if usage == Use::Shown && self.is(at, "WITHSCORES") {
                options.has_scores = true;
            } else if usage == Use::Counted && left > 0 && self.is(at, "LIMIT") {
                at += 1;
                options.limit = self.at_least(0, at, "LIMIT can't be negative")?;
            } else {
                return Err(CommandError::Syntax);
            }
            at += 1;
        }
        Ok(options)
    }

    /// The members, in order. An intersection reads only its smallest input as a whole, and a difference only its first.
    fn evaluate(
        self,
        operation: Operation,
        mut inputs: Vec<Input<'_>>,
        join: fn(f64, f64) -> f64,
    ) -> Result<Vec<(Vec<u8>, f64)>> {
        if operation != Operation::Difference {
            inputs.sort_by_key(|input| size(&input.set, input.kind));
        }
        let (mut result, mut bytes) = (Vec::new(), 0);
        let (whole, probed) =
            inputs.split_at_mut(if operation == Operation::Union { 0 } else { 1 });
        let (whole, probed) = if whole.is_empty() { (probed, whole) } else { (whole, probed) };
        for input in whole {
            'members: for (member, value) in self.members_of(&mut input.set, input.kind)? {
                let (mut score, key) = (input.score(&value), member_key(&member));
                for other in probed.iter_mut() {
                    match (other.set.get(&key)?, operation) {
                        (Some(value), Operation::Intersection) => {
                            score = join(score, other.score(&value))
                        }
                        (None, Operation::Difference) => {}
                        _ => continue 'members,
                    }
                }
                bytes += key.len() as u64;
                input.set.check_read(bytes)?;
                input.set.charge(crate::steps::MERGE);
                result.push((member, score));
            }
        }
        // The sort is stable, so scores are joined in the order of the inputs.
        result.sort_by(|one, other| one.0.cmp(&other.0));
        result.dedup_by(|(member, score), (kept, sum)| {
            let is_same = member == kept;
            if is_same {
                *sum = join(*sum, *score);
            }
            is_same
        });
        Ok(result)
    }
}

impl Input<'_> {
    fn score(&self, value: &[u8]) -> f64 {
        or_zero(self.weight * if self.kind == Kind::Set { 1.0 } else { decode_score(value) })
    }
}

/// Redis takes infinity less infinity, or times zero, for zero.
fn or_zero(number: f64) -> f64 {
    if number.is_nan() { 0.0 } else { number + 0.0 }
}
