//! The key-value store as a simulation subject, used to test peer-ring itself.
//!
//! [`Store`] defines the workload and the clusters to draw, and [`check`] verifies the store's
//! guarantees. [`scene`]s are protocol scenarios in text form. [`planted`] lists the deliberate
//! bugs that test the simulator itself.
//!
//! The store seldom or never reaches these rare branches:
//!
//! - `app-panicked`: it does not panic.
//! - `not-credible`: no clock reaches the year 6429, and checksums catch damaged stamps.
//! - `counts-for-fewer`: it needs an undeclared replica count, and a silent owner during a recovery.
//! - `repair-fetched-more`, `read-after-repair`: one read must repair over a page, or a different record at each replica.
//! - `write-of-later-layout`: the replica refuses the write earlier.
//! - `answer-over-dead-link`: closed links deliver nothing.

#![deny(missing_docs)]

mod alter;
mod call;
pub mod check;
pub mod counters;
mod gaps;
pub mod history;
pub mod levels;
mod lexicon;
mod mix;
pub mod planted;
mod reply;
pub mod scene;
mod settings;
mod telling;
#[cfg(test)]
mod tests;
pub mod topology;
mod values;
mod words;

use std::collections::BTreeSet;
use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::app::{App, Apps, decode};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::key::Key;
use peer_ring_core::quorum::Need;
use peer_ring_kv_core::change::{Change, Condition, Edit};
use peer_ring_kv_core::namespace::Consistency;
use peer_ring_kv_core::{
    Action, Command, Expiry, Found, Kv, Namespace, Namespaces, Quorum, Rejection,
};
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::faults::{Alteration, Kind};
use peer_ring_sim_core::plan::{Plan, Planned};
use peer_ring_sim_core::story::Words;
use peer_ring_sim_core::subject::{Asking, Caller, EntryOf, JournalOf, Sizes, Subject, ask};
use peer_ring_sim_core::world::random::{Chance, Stream};
use peer_ring_sim_core::world::reshape::Alterer;
use peer_ring_sim_core::world::{NodeIndex, World};

pub use call::Call;
pub use lexicon::KvLexicon;
pub use mix::Mix;
pub use reply::Reply;
pub use settings::Settings;
pub use telling::KvWords;
pub use topology::{Profile, Promise, Topology};
pub use values::key_name;

use crate::check::hinted::Hinted;
use crate::check::kept::Kept;
use crate::check::{appended, counted, durable};
use crate::counters::Counters;
use crate::history::History;
use crate::levels::{LevelCall, Verb};
use crate::values::{counter_name, value};

/// The key-value store.
#[derive(Clone, Debug, Default)]
pub struct Store {
    /// Which clusters are drawn.
    pub profile: Profile,
    /// The request mix.
    pub mix: Mix,
}

impl Subject for Store {
    type Call = Call;
    type Reply = Reply;
    type Settings = Settings;
    type Memory = (Kept, Hinted);

    const ALTER: Option<Alterer> = Some(alter::alter);

    fn name(&self) -> &'static str {
        "kv"
    }

    fn draw(&self, stream: &mut Stream) -> (Sizes, Settings) {
        let topology = Topology::draw(self.profile, stream);
        let Topology { nodes, founders, replicas, n, r, w, shards, promise } = topology;
        // One partition then has records with different replica counts. A majority of the owners
        // must exist from the start, because older nodes cannot work with fewer.
        let may_differ = replicas > n && founders > replicas / 2;
        let counters_on = (may_differ && stream.below(2) == 0).then_some(replicas);
        let may_be_loose = matches!(self.profile, Profile::Default | Profile::Reshapes)
            && promise == Promise::LastWriteWins;
        let may_change = matches!(
            self.profile,
            Profile::Default | Profile::Changes | Profile::Levels | Profile::Reshapes
        ) && [r, w] == [n / 2 + 1; 2];
        let promise = match stream.below(16) {
            0..3 if may_be_loose && nodes > replicas => Promise::Sloppy,
            3 if may_be_loose => Promise::Cache,
            4..10 if may_change => Promise::Agreed,
            10..12 if may_change => Promise::Mixed,
            _ if may_change && self.profile == Profile::Changes => Promise::Agreed,
            _ => promise,
        };
        let is_usual = !matches!(promise, Promise::Sloppy | Promise::Cache);
        // The draw leaves the stream as it is, so a seed has the same faults with either promise.
        let level = stream.clone().below(if self.profile == Profile::Levels { 5 } else { 32 });
        let promise = match level {
            _ if !may_change || !is_usual || self.profile == Profile::Changes => promise,
            0 | 1 => Promise::Causal,
            2 | 3 => Promise::Siblings,
            4 => Promise::Clocked,
            _ => promise,
        };
        let settings = Settings { n, r, w, promise, counters_on };
        (Sizes { nodes, founders, replicas, shards }, settings)
    }

    fn caller<'a>(&'a self, settings: &'a Settings, stream: &mut Stream) -> Caller<'a, Call> {
        if settings.promise.has_levels() {
            return Box::new(levels::caller(settings.promise, stream));
        }
        let mix = self.mix.draw(settings.promise, stream);
        let mut before = None;
        Box::new(move |stream| {
            let call = mix.call(before, stream);
            before = Some(call);
            call
        })
    }

    fn adapt(&self, plan: &mut Plan<Self>, stream: &mut Stream) {
        if plan.settings.promise == Promise::Agreed && stream.below(4) == 0 {
            gaps::add(plan, stream);
        }
    }

    fn apps(&self, settings: &Settings) -> Apps {
        let mut apps = Apps::new();
        apps.add(store(settings)).expect("there is no other app yet");
        apps.add(counters(settings)).expect("its name is another");
        apps
    }

    fn choose(&self, _: &Settings, planned: &Call, told: Option<&EntryOf<Self>>) -> Call {
        let is_behind = |told: &&EntryOf<Self>| {
            told.reply()
                .and_then(Reply::causal)
                .is_some_and(|it| it.result == Err(Rejection::Behind))
        };
        // A client that was told that the owners are behind asks for that key again.
        match (*planned, told.filter(is_behind)) {
            (Call::Level { call, .. }, Some(told)) => {
                Call::Level { key: told.call.key(), call: LevelCall { verb: Verb::Read, ..call } }
            }
            (Call::Level { key, call }, None) if call.verb == Verb::Read && key % 2 == 1 => {
                // Half of the reads are of the key that their client has just used.
                Call::Level { key: told.map_or(key, |told| told.call.key()), call }
            }
            (planned, _) => planned,
        }
    }

    fn ask(&self, settings: &Settings, call: &Call, asking: Asking<'_, Reply>) -> Ask {
        let Asking { id, wall, timeout, told, ring, .. } = asking;
        if call.counts() {
            let command =
                counters::Command { counter: counter_name(call.key()), action: action(call) };
            return ask::of(&counters(settings), &command, timeout);
        }
        let mut store = store(settings);
        ring.and_then(|ring| ring.definitions()).into_iter().for_each(|all| store.define(all));
        let settings = &settings.under(ring);
        let key = key_name(call.key());
        let at = Key::new(&key).position();
        let expires = |lives: Option<Duration>| lives.map(|lives| Expiry(wall.after(lives).0));
        let action = match *call {
            Call::Put { bytes, lives, .. } => {
                Action::Put { key, value: value(id, bytes), expires: expires(lives) }
            }
            Call::Delete { .. } => Action::Delete { key },
            Call::Expire { lives, .. } => match told.and_then(|told| told.value_of(call.key())) {
                Some(Found { value, version, .. }) => {
                    let (value, version) = (value.clone(), *version);
                    Action::Touch { key, version, value, expires: expires(lives) }
                }
                None => Action::Get { key },
            },
            Call::Swap { lives, .. } => {
                let expected = told.and_then(|told| told.value_of(call.key()));
                let condition =
                    expected.map_or(Condition::Absent, |it| Condition::Equals(it.value.clone()));
                let edit = Edit::Put { value: value(id, 8), expires: expires(lives) };
                Action::Change { key, change: Change::new(edit).only_if(condition).into() }
            }
            Call::Append { .. } => {
                let edit = Edit::Append { suffix: value(id, 8), expires: None };
                Action::Change { key, change: Change::new(edit).into() }
            }
            Call::Level { key, call } => call.action(settings.promise, (id, key), told),
            Call::List { .. } => Action::Keys { at, from: 0, limit: u32::MAX },
            Call::Clear { .. } => Action::Clear { at },
            _ => Action::Get { key },
        };
        let is_audit = matches!(call, Call::Audit { .. });
        let q = NonZeroU8::new(settings.n).filter(|_| is_audit);
        let q = call.level().map_or(q, |call| call.quorum(settings, ring));
        let command =
            Command { namespace: Namespace::default(), quorum: Quorum { n: None, q }, action };
        let defined_at = ring.map(|ring| ring.defined_at()).unwrap_or_default();
        let mut ask = Ask { defined_at, ..ask::of(&store, &command, timeout) };
        if settings.promise == Promise::Linearizable && settings.w == settings.n {
            ask.plan.need = Need::All;
        }
        if call.level().is_some_and(|call| call.is_unsent) {
            ask.plan.n = 1;
        }
        ask
    }

    fn read_reply(&self, call: &Call, reply: &[u8]) -> Reply {
        let own = "an app answers in its own encoding";
        if call.counts() {
            let counts: counters::Counts = decode(reply).expect(own);
            let number = |name: &str| name.strip_prefix("counter-")?.parse().ok();
            let counts =
                counts.into_iter().filter_map(|(name, count)| Some((number(&name)?, count)));
            return Reply::Counts(counts.collect());
        }
        Reply::Store { key: call.key(), reply: Kv::decode_reply(reply).expect(own) }
    }

    fn holders(&self, settings: &Settings, replicas: u8) -> u8 {
        settings.n.min(replicas)
    }

    fn replica_counts(
        &self,
        settings: &Settings,
        _: &[Planned<Call>],
        replicas: u8,
    ) -> BTreeSet<u8> {
        let Settings { n, counters_on, .. } = *settings;
        [n, counters_on.unwrap_or(n)].map(|n| n.min(replicas)).into()
    }

    fn needs_newest_wire(&self, settings: &Settings) -> bool {
        settings.promise.has_levels() || settings.promise == Promise::Clocked
    }

    fn rules_out(&self, settings: &Settings, kind: Kind) -> bool {
        let loses_memory = matches!(
            kind,
            Kind::Crash
                | Kind::Unsynced
                | Kind::Blackout
                | Kind::Upgrade
                | Kind::Replace
                | Kind::Readdress
                | Kind::Recover
        );
        let is_churn = Kind::CHURN.contains(&kind) || Kind::SHAPE.contains(&kind);
        (loses_memory || is_churn) && settings.promise == Promise::Linearizable
    }

    fn reshapes(&self) -> Chance {
        Chance::percent(if self.profile == Profile::Reshapes { 100 } else { 16 })
    }

    fn alterations(&self, settings: &Settings) -> Vec<Alteration> {
        alter::allowed(settings)
    }

    fn depends_on_partitions(&self, call: &Call) -> bool {
        matches!(call, Call::List { .. } | Call::Clear { .. })
    }

    fn writes_alike(&self, calls: &[Planned<Call>]) -> bool {
        let is_uneven = |call: Call| {
            matches!(call, Call::Clear { .. }) || call.level().is_some_and(|it| it.is_unsent)
        };
        !calls.iter().any(|planned| is_uneven(planned.call))
    }

    fn last_calls(&self, settings: &Settings, calls: &[Planned<Call>]) -> Vec<Call> {
        let touched: BTreeSet<_> =
            calls.iter().map(|planned| (planned.call.counts(), planned.call.key())).collect();
        let audits = touched.into_iter().map(|(counts, key)| match counts {
            true => Call::AuditCounts { counter: key },
            false if settings.promise.has_levels() => Call::Level { key, call: LevelCall::AUDIT },
            false => Call::Audit { key },
        });
        audits.collect()
    }

    fn intercept(
        &self,
        _: &Settings,
        (kept, _): &mut Self::Memory,
        _: (&mut World, NodeIndex),
        call: &mut Call,
    ) -> Option<Reply> {
        if call.level().is_some_and(|it| it.verb == Verb::Remove) {
            kept.removed.insert(call.key());
        }
        None
    }

    fn acknowledged(
        &self,
        settings: &Settings,
        (kept, hinted): &mut Self::Memory,
        world: &World,
        entry: &EntryOf<Self>,
    ) -> Result<(), Violation> {
        if settings.promise == Promise::Siblings && !kept.removed.contains(&entry.call.key()) {
            check::retired::check(world, entry.call.key())?;
        }
        let Some(operation) = history::of_one_key(entry) else {
            return Ok(());
        };
        if settings.promise == Promise::Agreed {
            check::alike::check(world, operation.key)?;
        }
        let settings = settings.under(world.ring().map(Arc::as_ref));
        if settings.promise == Promise::Sloppy && operation.call.writes() {
            return hinted.see(world, &operation, settings.w);
        }
        if settings.promise == Promise::Causal {
            // Its majorities follow the number of owners, which may be less than `n`.
            return durable::check(world, &operation, settings.w.min(2));
        }
        kept.see(world.now(), &operation);
        let wanted = if operation.call.writes() { settings.w } else { settings.r };
        // A change that finds another value reads a decided one, and need not copy it.
        let is_unmet = matches!(entry.call, Call::Swap { .. }) && !operation.call.writes();
        if !(is_unmet && (settings.promise == Promise::Agreed || world.was_reshaped())) {
            durable::check(world, &operation, wanted)?;
        }
        kept.check(world, operation.key, settings.w)
    }

    fn quiet(
        &self,
        settings: &Settings,
        (kept, hinted): &Self::Memory,
        world: &World,
    ) -> Result<(), Violation> {
        let settings = settings.under(world.ring().map(Arc::as_ref));
        hinted.check(world)?;
        kept.check_all(world, settings.w)?;
        kept.check_repaired(world)
    }

    fn judge(&self, settings: &Settings, journal: &JournalOf<Self>) -> Result<(), Violation> {
        counted::check(journal.entries())?;
        match settings.promise {
            Promise::Causal => check::causal::check(journal.entries())?,
            Promise::Siblings => check::siblings::check(journal.entries())?,
            _ => {}
        }
        appended::check(journal.entries())?;
        let mut history = History::of(journal.entries());
        if settings.promise == Promise::Mixed {
            history.doubt_unordered(&journal.led().map(|it| it.invoked).collect());
        }
        check::history(&history, settings)?;
        match settings.promise {
            Promise::Clocked => check::existed::check(&history, journal.entries()),
            Promise::LastWriteWins if 2 * settings.w > settings.n => {
                check::existed::check_plain(&history, journal.entries())
            }
            _ => Ok(()),
        }
    }

    fn write_call(&self, call: &Call) -> String {
        call.to_string()
    }

    fn read_call(&self, words: &str) -> Result<Call, String> {
        words::call(words).map_err(|wrong| wrong.0)
    }

    fn read_settings(&self, words: &str) -> Result<Settings, String> {
        words::settings(words).map_err(|wrong| wrong.0)
    }

    fn write_reply(&self, reply: &Reply) -> String {
        reply.to_string()
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Box::new(KvWords)
    }

    fn simpler(&self, calls: &[Planned<Call>]) -> Vec<Vec<Planned<Call>>> {
        call::simpler(calls)
    }

    fn fit(&self, settings: &Settings, nodes: u8) -> Option<Settings> {
        let counters_on = settings.counters_on.filter(|n| nodes >= *n);
        let Settings { n, r, w, .. } = *settings;
        if nodes >= n {
            return Some(Settings { counters_on, ..*settings });
        }
        // A quorum of all replicas stays all. Other quorums are capped at a majority, which
        // preserves the guarantees.
        let fewer = |count: u8| if count == n { nodes } else { count.min(nodes / 2 + 1) };
        let keeps_promise = r + w > n && w > n / 2;
        let (r, w) = (fewer(r), fewer(w));
        keeps_promise.then_some(Settings { n: nodes, r, w, counters_on, ..*settings })
    }
}

/// The store as nodes run it.
fn store(settings: &Settings) -> Kv {
    let count = |count| NonZeroU8::new(count).expect("settings have no zeros");
    let default_if = |promise| (settings.promise == promise).then(Namespace::default);
    let (sloppy, cache) = (default_if(Promise::Sloppy), default_if(Promise::Cache));
    let consistency = match settings.promise {
        Promise::Agreed => Some(Consistency::Agreed),
        Promise::Clocked => Some(Consistency::QuorumClock),
        Promise::Causal => Some(Consistency::Causal),
        Promise::Siblings => Some(Consistency::Siblings),
        _ => None,
    };
    let chosen = consistency.map(|it| (Namespace::default(), it));
    let settings = peer_ring_kv_core::namespace::Settings {
        n: count(settings.n),
        r: Some(count(settings.r)),
        w: Some(count(settings.w)),
        ttl_ms: None,
    };
    let namespaces = Namespaces::new([(Namespace::default(), settings)].into());
    Kv::new(namespaces.with_sloppy(sloppy).with_caches(cache).with_consistencies(chosen))
}

/// The store with its default settings, but not agreed.
fn quorum_store() -> Kv {
    Kv::new(Namespaces::default().with_consistencies([(Namespace::default(), Consistency::Quorum)]))
}

/// The counters as nodes run them.
fn counters(settings: &Settings) -> Counters {
    let Settings { n, r, w, counters_on, promise } = *settings;
    let is_agreed = promise.has_changes();
    match counters_on {
        Some(n) => Counters { n, r: n / 2 + 1, w: n / 2 + 1, is_agreed },
        None => Counters { n, r, w, is_agreed },
    }
}

/// The counter operation for a call.
fn action(call: &Call) -> counters::Action {
    match call {
        Call::Hit { .. } => counters::Action::Hit,
        Call::Survey { .. } => counters::Action::Survey,
        Call::AuditCounts { .. } => counters::Action::Audit,
        _ => counters::Action::Look,
    }
}
