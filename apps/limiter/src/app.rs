//! The app: each action on a budget is a change, which a majority of its owners decides.

use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;
use peer_ring_core::quorum::REPLICAS_MAX;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::budget::Budget;
use crate::decision::{Decision, Ticket};
use crate::limit::{Algorithm, Limit};
use crate::period::{Period, Unit};

/// How long an idle budget is kept. A change that meets an expiry waits for the owners' clocks, and a
/// key in use should never do so.
const KEPT_FOR_MS: u64 = 10_000;

/// The app that keeps the budgets. Every member of the cluster must run it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Budgets;

/// Actions on one budget, which run in order and take effect as one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The budget's [name](name_of).
    pub budget: Bytes,
    /// The actions. All their limits give the budget this name.
    pub actions: SmallVec<[(Limit, Action); 1]>,
}

/// What is done with a budget.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Uses some, if there is enough.
    Hit {
        /// How much.
        cost: u64,
        /// The size of the share that the node would like.
        want: u64,
        /// The shares that the node has closed. They are settled first.
        settled: Vec<Settlement>,
    },
    /// Tells what a hit would be told, and uses nothing.
    Peek {
        /// The hit's cost.
        cost: u64,
    },
    /// Settles shares.
    Settle(Vec<Settlement>),
    /// Takes back the latest hits, unless they have slots.
    Refund {
        /// How much of them.
        cost: u64,
    },
    /// Frees a slot. The decision is *over* if the slot has ended before.
    Release(Ticket),
    /// Makes the budget whole.
    Reset,
}

/// The answer to an action.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The decision. For an action that needs none, it shows the budget.
    pub decision: Decision,
    /// What the node may now admit by itself.
    pub share: Option<Share>,
}

/// A part of a budget on which one node decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// Its name.
    pub ticket: Ticket,
    /// Its size.
    pub amount: u64,
    /// How long it may be used.
    pub lasts: Duration,
}

/// How much of a share was used. A share's settlement may be sent any number of times.
///
/// The serial zero names no share. Such a settlement is a notice, which an owner of 81d00dc ignores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settlement {
    /// The share.
    pub ticket: Ticket,
    /// The cost of the hits that it admitted.
    pub used: u64,
}

/// A record's value. Another format gets another variant.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Stored {
    First(Budget),
}

/// The name of the budget that `limit` keeps for `key`. No client's key is that of a rule.
///
/// Limits share a budget if their meters mean the same. So a count can change without loss, and
/// "10 a second" beside "100 a minute" needs no second key.
#[must_use]
pub fn name_of(limit: &Limit, key: &[u8], is_of_rule: bool) -> Bytes {
    let kind = match limit.algorithm {
        Algorithm::FixedWindow => b'f',
        Algorithm::SlidingWindow if limit.has_log() => b'l',
        Algorithm::SlidingWindow => b'w',
        Algorithm::Gcra | Algorithm::LeakyBucket => b'g',
        Algorithm::TokenBucket => b't',
        Algorithm::Concurrency => b'c',
    };
    let mut name = Vec::with_capacity(key.len() + 9);
    name.push(if is_of_rule { kind.to_ascii_uppercase() } else { kind });
    // Only a fixed window knows on which day a week begins.
    let has_monday = kind == b'f' && matches!(limit.period, Period::Calendar(Unit::Week, _));
    match &limit.period {
        Period::Calendar(unit, zone) if has_monday || limit.period.millis().is_none() => {
            name.push(0x80 + *unit as u8);
            name.extend(zone.as_deref().unwrap_or("UTC").bytes().chain([0]));
        }
        Period::Calendar(..) | Period::Millis(_) => name.extend(limit.period_ms().to_be_bytes()),
    }
    name.extend_from_slice(key);
    name.into()
}

impl Action {
    /// A hit that asks for no share, and settles none.
    #[must_use]
    pub fn hit(cost: u64) -> Self {
        Self::Hit { cost, want: 0, settled: Vec::new() }
    }
}

impl Settlement {
    /// The notice that costs are told after their requests were served. With it, a hit of no cost needs some room.
    pub(crate) const COSTS_COME_LATE: Self = Self::undoing(Wall(0), 0);

    /// The notice that a hit, which was admitted `at` a time, has served no request. It must be sent only once.
    pub(crate) const fn undoing(at: Wall, cost: u64) -> Self {
        Self { ticket: Ticket { at, serial: 0 }, used: cost }
    }

    /// The notice that the command is not to run on an empty record. It then has no answers. Otherwise the notice's answer is
    /// *over*, unless the owner ignores it.
    pub(crate) const UNLESS_EMPTY: Self =
        Self { ticket: Ticket { at: Wall(0), serial: u64::MAX }, used: 0 };
}

impl Command {
    /// One action.
    #[must_use]
    pub fn new(budget: Bytes, limit: Limit, action: Action) -> Self {
        Self { budget, actions: [(limit, action)].into() }
    }

    /// Whether it begins with the notice [`Settlement::UNLESS_EMPTY`].
    pub(crate) fn is_guarded(&self) -> bool {
        matches!(&self.actions[..], [(_, Action::Settle(it)), ..] if *it == [Settlement::UNLESS_EMPTY])
    }

    /// Returns the answers, and the new record with its expiry if there is one.
    pub(crate) fn run(
        &self,
        stored: Option<Stored>,
        wall: Wall,
    ) -> (SmallVec<[Answer; 1]>, Option<(Stored, Wall)>) {
        let Some((last, _)) = self.actions.last() else { return Default::default() };
        let mut budget = stored.map_or_else(|| Budget::new(last), |Stored::First(budget)| budget);
        let is_guarded = self.is_guarded();
        if is_guarded && budget.is_empty(last, wall) {
            return Default::default();
        }
        let mut has_changed = false;
        let apply = |(limit, action): &(Limit, Action)| {
            let (answer, changes) = budget.apply(limit, action, wall);
            has_changed |= changes;
            answer
        };
        let mut answers: SmallVec<[Answer; 1]> = self.actions.iter().map(apply).collect();
        answers[0].decision.is_over |= is_guarded;
        let expires =
            has_changed.then(|| budget.idle_at(last).after(Duration::from_millis(KEPT_FOR_MS)));
        (answers, expires.map(|expires| (Stored::First(budget), expires)))
    }
}

impl App for Budgets {
    const NAME: &'static str = "limiter";
    type Command = Command;
    /// One for each action, or none if a notice has held the command back.
    type Reply = SmallVec<[Answer; 1]>;

    const POSITION: Option<fn(&[u8]) -> Key> = Some(Key::new);
    const HAS_ONLY_CHANGES: bool = true;

    fn key(command: &Command) -> Key {
        Key::new(&command.budget)
    }

    fn plan(&self, _: &Command) -> Plan {
        Plan::change(REPLICAS_MAX)
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Command) -> Self::Reply {
        let wall = records.wall();
        let (stored, wall) = match records.freshness(&command.budget) {
            None => (None, wall),
            Some((it, true)) if !it.is_expired(wall) => (records.get_as(&command.budget), wall),
            // Some owner's clock has let it expire. Its time goes on from when it was whole, and waits for no other clock.
            Some((it, _)) => (None, wall.max(Wall(it.expires.saturating_sub(KEPT_FOR_MS)))),
        };
        let (answers, written) = command.run(stored, wall);
        if let Some((stored, expires)) = written {
            records.put_as_until(&command.budget, &stored, Some(expires));
        }
        answers
    }

    /// It has no plain writes to keep in order.
    fn agreed_namespaces(&self) -> Vec<String> {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::app::encode;
    use peer_ring_testkit::golden::{self, hex};

    use super::*;
    use crate::limit::tests::parse;

    #[test]
    fn equal_periods_have_one_budget() {
        let name = |period: &str| {
            name_of(&parse(&format!("limit=1 period={period}")).unwrap(), b"k", false)
        };
        assert_eq!(
            [name("day"), name("day zone=UTC"), name("week algorithm=gcra")],
            [name("1d"), name("24h"), name("7d algorithm=gcra")]
        );
        assert!(
            name("week") != name("7d") && name("1s algorithm=gcra") != name("1d algorithm=gcra")
        );
    }

    #[test]
    fn zones_and_rules_have_budgets_of_their_own() {
        let name = |zone, is_of_rule| {
            name_of(&parse(&format!("limit=1 period=day zone={zone}")).unwrap(), b"k", is_of_rule)
        };
        assert_ne!(name("Europe/Berlin", false), name("Asia/Tokyo", false));
        assert_ne!(name("UTC", false), name("UTC", true));
    }

    #[test]
    fn a_record_is_written_if_any_action_changes_it_and_lasts_while_it_counts() {
        let hit = (
            parse("limit=1 period=1h").unwrap(),
            Action::Hit { cost: 1, want: 0, settled: Vec::new() },
        );
        let command = Command { budget: Bytes::new(), actions: vec![hit; 2].into() };
        let (answers, written) = command.run(None, Wall(5));
        let (stored, expires) = written.unwrap();
        assert_eq!(
            (answers[0].decision.is_over, answers[1].decision.is_over, expires),
            (false, true, Wall(3_610_000))
        );
        assert!(command.run(Some(stored), Wall(6)).1.is_none());
    }

    #[test]
    fn commands_and_replies_keep_their_bytes() {
        golden::check::<Command>("tests/golden/commands.txt");
        golden::check::<<Budgets as App>::Reply>("tests/golden/replies.txt");
    }

    /// Later builds must read these.
    #[test]
    fn names_and_records_keep_their_bytes() {
        let stored = |text: &str| {
            let limit = parse(text).unwrap();
            let (mut budget, hit) =
                (Budget::new(&limit), Action::Hit { cost: 2, want: 1, settled: Vec::new() });
            budget.apply(&limit, &hit, Wall(1_500));
            format!(
                "{} {}",
                hex(&name_of(&limit, b"k", false)),
                hex(&encode(&Stored::First(budget)))
            )
        };
        let found = [
            stored("limit=9 period=1s mode=leased slack=1"),
            stored("limit=9 period=week zone=utc"),
            stored("limit=9 period=1s algorithm=sliding-window"),
            stored("limit=200 period=1s algorithm=sliding-window"),
            stored("limit=8 period=1s algorithm=gcra"),
            stored("limit=9 period=1s algorithm=token-bucket"),
            stored("limit=9 period=1s algorithm=concurrency"),
        ];
        assert_eq!(
            found,
            [
                "6600000000000003e86b 00dc0b0100e807d00f0301dc0b010101d00f",
                "6681555443006b 00dc0b00000080e0e5a4010200",
                "6c00000000000003e86b 00dc0b000101dc0b020000",
                "7700000000000003e86b 00dc0b0002e807000200",
                "6700000000000003e86b 00dc0b0003808080808080808080ac1b0800",
                "7400000000000003e86b 00dc0b0004dc0b020900",
                "6300000000000003e86b 00dc0b010101dc0b020100"
            ]
        );
    }
}
