//! The rate limiter in the simulator: the app on the ring, and a holder on each node.
//!
//! A run has one limit and one key, so that its clients use up the budget again and again.

#![deny(missing_docs)]

mod claims;
mod words;

use std::collections::BTreeMap;
use std::fmt;

use peer_ring_core::app::{App, Apps, decode};
use peer_ring_core::coordinator::Ask;
use peer_ring_limiter::app::{Action, Answer, Command, name_of};
use peer_ring_limiter::holder::{Errand, Turn};
use peer_ring_limiter::{Algorithm, Budgets, Holder, Limit, LimitBuilder, Mode};
use peer_ring_sim_core::Stream;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story::Words;
use peer_ring_sim_core::subject::{Asking, Caller, EntryOf, JournalOf, Sizes, Subject, ask};
use peer_ring_sim_core::world::time::Moment;
use peer_ring_sim_core::world::{NodeIndex, World};

/// The limiter's planted bugs, each with the claims that may find it. See `peer_ring_sim::planted`.
pub const BUGS: &[(&str, &[&str])] = &[
    ("share-returned-twice", &[claims::OVERSHOOT]),
    ("share-returned-as-a-refund", &[claims::OVERSHOOT]),
    ("share-returned-less-the-gain", &[claims::UNDERSHOOT]),
    ("reserved-share-drains", &[claims::OVERSHOOT]),
    ("share-used-after-its-return", &[claims::OVERSHOOT]),
    ("share-never-ends", &[claims::SHARE_ENDS]),
    ("share-timed-from-its-arrival", &[claims::SHARE_ENDS]),
    ("share-outlives-its-window", &[claims::SHARE_ENDS]),
    ("slack-for-each-share", &[claims::OVERSHOOT, claims::UNDERSHOOT]),
    ("lost-share-is-forgotten", &[claims::OVERSHOOT, claims::UNDERSHOOT]),
    ("count-is-not-merged", &[claims::OVERSHOOT]),
    ("budget-clock-goes-back", &[claims::OVERSHOOT, claims::UNDERSHOOT]),
];

/// The rate limiter as a subject.
#[derive(Clone, Copy, Debug)]
pub struct Limits;

/// The limit of a run.
#[derive(Clone, Debug)]
pub struct Settings {
    words: String,
    limit: Limit,
}

/// A hit, or a tick of the node's holder.
#[derive(Clone, Debug)]
pub struct Call {
    /// `None` for a tick.
    cost: Option<u64>,
    /// What the holder has made of it.
    errand: Option<Errand>,
}

/// The answer to a call.
#[derive(Clone, Copy, Debug)]
pub struct Reply {
    answer: Answer,
    /// Whether the node has answered by itself.
    is_local: bool,
}

/// Each node's holder, and the crash that the node last had when it made it.
#[derive(Debug, Default)]
pub struct Holders(BTreeMap<NodeIndex, (Option<Moment>, Holder)>);

impl Holders {
    fn of(&mut self, limit: &Limit, world: &World, node: NodeIndex) -> &mut Holder {
        let new = || (world.crashed_at(node), Holder::new(limit.clone(), world.clock(node).tick));
        let held = self.0.entry(node).or_insert_with(new);
        if held.0 != world.crashed_at(node) {
            *held = new();
        }
        &mut held.1
    }
}

impl Subject for Limits {
    type Call = Call;
    type Reply = Reply;
    type Settings = Settings;
    type Memory = Holders;

    fn name(&self) -> &str {
        Budgets::NAME
    }

    fn draw(&self, stream: &mut Stream) -> (Sizes, Settings) {
        use Algorithm::{Concurrency, FixedWindow, Gcra, LeakyBucket, SlidingWindow, TokenBucket};
        let algorithms = [
            FixedWindow,
            FixedWindow,
            FixedWindow,
            SlidingWindow,
            SlidingWindow,
            Gcra,
            TokenBucket,
            LeakyBucket,
            Concurrency,
        ];
        let algorithm = *stream.pick(&algorithms);
        let (count, period) = (*stream.pick(&[4, 10, 30, 200]), *stream.pick(&[300, 1_000, 3_000]));
        let mut words = format!("algorithm={algorithm} limit={count} period={period}ms");
        let mode =
            *stream.pick(&[Mode::Exact, Mode::Leased, Mode::Leased, Mode::Global, Mode::Global]);
        if mode != Mode::Exact && !matches!(algorithm, LeakyBucket | Concurrency) {
            let (slack, lease) = (count / stream.within(1..=4), stream.pick(&[100, 400, 1_000]));
            words += &format!(" mode={mode} slack={slack} lease={lease}ms");
        }
        let (founders, replicas) = *stream.pick(&[(3, 3), (3, 3), (4, 3), (5, 5)]);
        let nodes = founders + *stream.pick(&[0, 1, 2]);
        let settings = self.read_settings(&words).expect("a valid limit is drawn");
        (Sizes { nodes, founders, replicas, shards: 1 }, settings)
    }

    fn caller<'a>(&'a self, settings: &'a Settings, stream: &mut Stream) -> Caller<'a, Call> {
        let cost_max = settings.limit.count().div_ceil(*stream.pick(&[4, 10, 30]));
        let ticks = if settings.limit.mode() == Mode::Exact { 0 } else { *stream.pick(&[0, 1, 3]) };
        Box::new(move |stream| {
            let cost = (stream.below(10) >= ticks).then(|| stream.within(1..=cost_max));
            Call { cost, errand: None }
        })
    }

    fn apps(&self, _: &Settings) -> Apps {
        let mut apps = Apps::new();
        apps.add(Budgets).expect("it is the first");
        apps
    }

    fn needs_newest_wire(&self, _: &Settings) -> bool {
        true
    }

    fn intercept(
        &self,
        Settings { limit, .. }: &Settings,
        holders: &mut Holders,
        (world, node): (&mut World, NodeIndex),
        call: &mut Call,
    ) -> Option<Reply> {
        if limit.mode() == Mode::Exact {
            return None;
        }
        let (holder, now) = (holders.of(limit, world, node), world.clock(node).tick);
        let turn = match call.cost {
            Some(cost) => holder.hit(limit, cost, || now),
            None => holder.tick(now).map_or(Turn::Decided(Default::default()), Turn::Ask),
        };
        match turn {
            Turn::Decided(decision) => {
                return Some(Reply { answer: Answer { decision, share: None }, is_local: true });
            }
            Turn::Ask(errand) => call.errand = Some(errand),
        }
        None
    }

    fn ask(
        &self,
        Settings { limit, .. }: &Settings,
        call: &Call,
        asking: Asking<'_, Reply>,
    ) -> Ask {
        let plain = Action::hit(call.cost.unwrap_or(0));
        let action = call.errand.as_ref().map_or(plain, |errand| errand.action.clone());
        ask::of(
            &Budgets,
            &Command::new(name_of(limit, b"key", false), limit.clone(), action),
            asking.timeout,
        )
    }

    fn read_reply(&self, _: &Call, reply: &[u8]) -> Reply {
        let answers: <Budgets as App>::Reply =
            decode(reply).expect("the app answers in its own encoding");
        Reply { answer: answers[0], is_local: false }
    }

    fn acknowledged(
        &self,
        Settings { limit, .. }: &Settings,
        holders: &mut Holders,
        world: &World,
        entry: &EntryOf<Self>,
    ) -> Result<(), Violation> {
        if let (Some(errand), Some(reply)) = (&entry.call.errand, entry.reply()) {
            let now = world.clock(entry.node).tick;
            let _ =
                holders.of(limit, world, entry.node).take_answer(limit, errand, reply.answer, now);
        }
        Ok(())
    }

    fn judge(&self, settings: &Settings, journal: &JournalOf<Self>) -> Result<(), Violation> {
        claims::check(&settings.limit, journal)
    }

    fn write_call(&self, call: &Call) -> String {
        call.cost.map_or("tick".to_owned(), |cost| format!("hit {cost}"))
    }

    fn read_call(&self, words: &str) -> Result<Call, String> {
        let cost = words.strip_prefix("hit ").and_then(|cost| cost.parse().ok());
        let is_known = cost.is_some() || words == "tick";
        is_known
            .then_some(Call { cost, errand: None })
            .ok_or(format!("'{words}' is neither tick nor hit COST"))
    }

    fn read_settings(&self, words: &str) -> Result<Settings, String> {
        let settings = words.split(' ').map(|word| word.split_once('=').unwrap_or((word, "")));
        let limit = LimitBuilder::parse(settings).map_err(|bad| bad.to_string())?;
        let is_fixed = matches!(limit.period(), peer_ring_limiter::Period::Millis(_));
        is_fixed
            .then(|| Settings { words: words.to_owned(), limit })
            .ok_or("period: give a time, such as 1s".to_owned())
    }

    fn write_reply(&self, Reply { answer, is_local }: &Reply) -> String {
        match is_local {
            true if *answer == Answer::default() => "nothing to settle".to_owned(),
            true => format!("by the node itself, as {}", words::answer(answer)),
            false => words::answer(answer),
        }
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Box::new(words::LimiterWords)
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words)
    }
}
