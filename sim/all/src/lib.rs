//! The features of the product together in the simulator: the store with its queues, and the rate limiter.
//!
//! Calls to the store (`call.rs`) go through the code of the Redis front (`front.rs`). Their replies must be those of one
//! copy (`model.rs`), in some order (`search.rs`). Queues and limits keep the workloads and the claims of their own subjects.

#![deny(missing_docs)]

mod call;
mod claims;
mod coverage;
mod drop;
mod forks;
mod front;
mod model;
mod search;
mod settings;
#[doc(hidden)]
pub mod snapshots;
mod told;
mod trees;

use std::ops::RangeInclusive;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use peer_ring_core::app::{App, Apps};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::AppId;
use peer_ring_kv_core::Kv;
use peer_ring_limiter::Budgets;
use peer_ring_proto::hello::Protocols;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::faults::Alteration;
use peer_ring_sim_core::plan::{Plan, Planned, losses};
use peer_ring_sim_core::story::{Claims, Words};
use peer_ring_sim_core::subject::dialogue::Dialogue;
use peer_ring_sim_core::subject::journal::{Entry, Outcome};
use peer_ring_sim_core::subject::{Asking, Caller, EntryOf, JournalOf, Sizes, Subject};
use peer_ring_sim_core::world::random::Chance;
use peer_ring_sim_core::world::reshape::Alterer;
use peer_ring_sim_core::world::time::Time;
use peer_ring_sim_core::world::{NodeIndex, World};
use peer_ring_sim_core::{Kind, Stream};
use peer_ring_sim_limiter::{self as limiter, Holders, Limits};
use peer_ring_sim_queue::{self as queue, Queues};

pub use call::Call;
use claims::MODEL;
pub use coverage::Coverage;
pub use forks::STORIES;
pub use settings::Settings;
pub use told::Told;

/// The planted bugs that need several features, each with the claims that may find it. See `peer_ring_sim::planted`.
pub const BUGS: &[(&str, &[&str])] = &[
    ("request-id-has-no-position", &["panic"]),
    ("keys-of-a-tag-go-one-by-one", &[MODEL]),
    ("limit-keeps-earlier-writes", &[MODEL]),
    ("limit-undoes-its-neighbours", &[MODEL]),
    ("mark-is-a-reply", &[MODEL]),
    ("listings-are-merged", &[MODEL]),
    ("drop-clears-one-partition", &[MODEL]),
    ("earlier-generation-is-merged", &[MODEL, trees::NAME]),
    ("one-page-is-salvaged", &[MODEL, trees::NAME]),
    ("no-checkpoint-is-kept", &[MODEL, trees::NAME]),
    ("witnesses-are-not-heard", &[MODEL, trees::NAME, "registers", "votes"]),
    ("checkpoint-ends-at-once", &[MODEL, trees::NAME]),
    ("a-smaller-n-is-whole", &[MODEL, trees::NAME, "registers"]),
];

const LOAD_MAX: Duration = Duration::from_millis(10);

/// The product as a subject. It counts what its runs reach.
#[derive(Debug, Default)]
#[expect(clippy::disallowed_types, reason = "runs only add to it, when they are over")]
pub struct Product(std::sync::Mutex<Coverage>);

/// The answer to a call.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Reply {
    /// That of the store.
    Store(Told),
    /// The store has refused the call for a quota or a drop, and says that it had no effect.
    Refused,
    /// That of a queue.
    Queue(queue::Reply),
    /// That of a limit.
    Limit(limiter::Reply),
}

impl Product {
    /// What the runs so far have reached.
    #[must_use]
    pub fn coverage(&self) -> Coverage {
        self.counts().clone()
    }

    fn counts(&self) -> MutexGuard<'_, Coverage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Subject for Product {
    type Call = Call;
    type Reply = Reply;
    type Settings = Settings;
    type Memory = Holders;

    const ALTER: Option<Alterer> = Queues::ALTER;
    /// Only a ring with namespaces has histories. The service does nothing.
    const HAS_SERVICE: bool = true;

    fn name(&self) -> &'static str {
        "all"
    }

    fn draw(&self, stream: &mut Stream) -> (Sizes, Settings) {
        Settings::draw(stream)
    }

    fn caller<'a>(&'a self, settings: &'a Settings, stream: &mut Stream) -> Caller<'a, Call> {
        Call::caller(settings, stream)
    }

    fn adapt(&self, plan: &mut Plan<Self>, stream: &mut Stream) {
        plan.cluster.gathers_for = Duration::from_micros(*stream.pick(&[0, 0, 50, 1_000]));
        plan.cluster.wire = vec![Protocols::WITH_LEVEL; plan.cluster.nodes.into()];
        // The checkers of every run follow the replica count of one namespace.
        plan.faults.retain(|it| plan.settings.quota_bytes == 0 || it.fault.kind() != Kind::Alter);
        // A healed cluster is to be left alone.
        plan.calls.retain(|it| !it.call.is_drop() || it.at < plan.heal);
        // A purge that fails at some owners is no acknowledged write, so nothing else would make them equal.
        if plan.calls.iter().any(|it| it.call.is_drop()) {
            losses::turn_exchange_on(&mut plan.cluster);
        }
        if plan.settings.has_losses {
            losses::add(plan, stream);
        } else if plan.cluster.records.is_some() && stream.below(4) == 0 {
            losses::add_rollback(plan, stream);
        }
        // The last calls come at once. Where each page is loaded, a slower disk could not answer them in time.
        if let (Some(disk), Some(_)) = (&mut plan.cluster.disk, plan.cluster.cache_bytes_max) {
            *disk = (*disk.start()).min(LOAD_MAX)..=(*disk.end()).min(LOAD_MAX);
        }
    }

    fn apps(&self, settings: &Settings) -> Apps {
        let mut apps = Apps::new();
        apps.add(settings.store()).and_then(|()| apps.add(Budgets)).expect("their names differ");
        apps
    }

    fn needs_newest_wire(&self, _: &Settings) -> bool {
        true
    }

    fn allows_losses(&self, settings: &Settings) -> bool {
        settings.has_losses
    }

    fn reshapes(&self) -> Chance {
        Chance::percent(40)
    }

    fn alterations(&self, settings: &Settings) -> Vec<Alteration> {
        Queues.alterations(&settings.queue)
    }

    fn first_calls(&self, settings: &Settings) -> Vec<Call> {
        Queues.first_calls(&settings.queue).into_iter().map(Call::Queue).collect()
    }

    fn choose(&self, settings: &Settings, planned: &Call, told: Option<&EntryOf<Self>>) -> Call {
        let Call::Queue(planned) = planned else { return planned.clone() };
        Call::Queue(Queues.choose(&settings.queue, planned, told.and_then(of_queue).as_ref()))
    }

    fn intercept(
        &self,
        settings: &Settings,
        holders: &mut Holders,
        at: (&mut World, NodeIndex),
        call: &mut Call,
    ) -> Option<Reply> {
        let Call::Limit(call) = call else { return None };
        Limits.intercept(&settings.limit, holders, at, call).map(Reply::Limit)
    }

    fn dialogue(&self, settings: &Settings, call: &Call) -> Option<Box<dyn Dialogue<Reply>>> {
        let Call::Store(text) = call else { return None };
        Some(match call.is_drop() {
            true => Box::new(drop::DropCall::new(settings)),
            false => Box::new(front::StoreCall::new(settings, text)),
        })
    }

    fn ask(&self, settings: &Settings, call: &Call, asking: Asking<'_, Reply>) -> Ask {
        match call {
            Call::Store(_) => unreachable!("it is a dialogue"),
            Call::Queue(call) => Queues.ask(&settings.queue, call, untold(&asking)),
            Call::Limit(call) => Limits.ask(&settings.limit, call, untold(&asking)),
        }
    }

    fn read_reply(&self, call: &Call, reply: &[u8]) -> Reply {
        match call {
            Call::Store(_) => unreachable!("it is a dialogue"),
            Call::Queue(call) => Reply::Queue(Queues.read_reply(call, reply)),
            Call::Limit(call) => Reply::Limit(Limits.read_reply(call, reply)),
        }
    }

    fn may_wait(&self, call: &Call) -> bool {
        matches!(call, Call::Store(text) if text.starts_with("HISTORY") || call::object(text).is_none())
    }

    fn last_calls(&self, settings: &Settings, _: &[Planned<Call>]) -> Vec<Call> {
        let of_queue = Queues.last_calls(&settings.queue, &[]).into_iter().map(Call::Queue);
        of_queue.chain(Call::audits(settings)).collect()
    }

    fn acknowledged(
        &self,
        settings: &Settings,
        holders: &mut Holders,
        world: &World,
        entry: &EntryOf<Self>,
    ) -> Result<(), Violation> {
        of_limit(entry)
            .filter(|_| world.renewals().is_empty())
            .map_or(Ok(()), |it| Limits.acknowledged(&settings.limit, holders, world, &it))
    }

    fn quiet(&self, _: &Settings, _: &Holders, world: &World) -> Result<(), Violation> {
        trees::check(world)
    }

    fn judge(&self, settings: &Settings, journal: &JournalOf<Self>) -> Result<(), Violation> {
        let undecided = claims::check(journal)?;
        self.counts().undecided += undecided;
        // Queues and limits have no model that could go back. Their trees are checked.
        if !journal.renewals().is_empty() {
            let mut counts = self.counts();
            counts.renewed += 1;
            counts.unchecked += u64::from(journal.renewals().iter().any(|it| !it.is_checked));
            return Ok(());
        }
        let (mut queue, mut limit) =
            (JournalOf::<Queues>::default(), JournalOf::<Limits>::default());
        journal.entries().iter().filter_map(of_queue).for_each(|it| _ = queue.begin(it));
        journal.entries().iter().filter_map(of_limit).for_each(|it| _ = limit.begin(it));
        Queues.judge(&settings.queue, &queue)?;
        Limits.judge(&settings.limit, &limit)
    }

    fn tally(
        &self,
        plan: &Plan<Self>,
        calls: &JournalOf<Self>,
        faults: &[(Kind, RangeInclusive<Time>)],
    ) {
        let pairs = coverage::pairs(plan, calls, faults);
        self.counts().add(pairs);
    }

    fn write_call(&self, call: &Call) -> String {
        call.to_string()
    }

    fn read_call(&self, words: &str) -> Result<Call, String> {
        Call::read(words)
    }

    fn read_settings(&self, words: &str) -> Result<Settings, String> {
        Settings::read(words)
    }

    fn write_reply(&self, reply: &Reply) -> String {
        match reply {
            Reply::Store(told) => told.to_string(),
            Reply::Refused => "refused".to_owned(),
            Reply::Queue(reply) => Queues.write_reply(reply),
            Reply::Limit(reply) => Limits.write_reply(reply),
        }
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Box::new(Self::default())
    }
}

impl Words for Product {
    fn command(&self, app: AppId, bytes: &[u8]) -> String {
        let Some(command) = Kv::decode_command(bytes).ok().filter(|_| app == AppId::of(Kv::NAME))
        else {
            return Limits.words().command(app, bytes);
        };
        match Queues.command(app, bytes) {
            words if words.is_empty() => first_word(&command.action),
            words => words,
        }
    }

    fn reply(&self, app: AppId, bytes: &[u8]) -> String {
        match app == AppId::of(Kv::NAME) {
            true => Queues.reply(app, bytes),
            false => Limits.words().reply(app, bytes),
        }
    }

    fn claims(&self) -> Claims {
        &[
            (MODEL, "the keys of one hash tag behave as in one copy of the store"),
            (
                trees::NAME,
                "the pages of a collection or a queue make one tree, and its counts are right",
            ),
        ]
    }
}

fn first_word(it: &impl std::fmt::Debug) -> String {
    format!("{it:?}").split([' ', '(']).take(1).map(str::to_lowercase).collect()
}

fn untold<'a, R>(asking: &Asking<'a, Reply>) -> Asking<'a, R> {
    let Asking { id, wall, timeout, is_former, ring, .. } = *asking;
    Asking { id, wall, timeout, told: None, is_former, ring }
}

fn of_queue(entry: &EntryOf<Product>) -> Option<EntryOf<Queues>> {
    let Call::Queue(call) = &entry.call else { return None };
    part(entry, call.clone(), |it| if let Reply::Queue(it) = it { Some(it.clone()) } else { None })
}

fn of_limit(entry: &EntryOf<Product>) -> Option<EntryOf<Limits>> {
    let Call::Limit(call) = &entry.call else { return None };
    part(entry, call.clone(), |it| if let Reply::Limit(it) = it { Some(*it) } else { None })
}

/// An entry as the subject of its call would have it.
fn part<C, R>(
    entry: &EntryOf<Product>,
    call: C,
    of: fn(&Reply) -> Option<R>,
) -> Option<Entry<C, R>> {
    let outcome = match entry.outcome.clone() {
        Outcome::Unknown => Outcome::Unknown,
        Outcome::Failed { returned, failure } => Outcome::Failed { returned, failure },
        Outcome::Done { returned, earliest_wall, latest_wall, reply } => {
            Outcome::Done { returned, earliest_wall, latest_wall, reply: of(&reply)? }
        }
    };
    let Entry { id, client, node, wall, invoked, given_up, .. } = *entry;
    Some(Entry { id, client, node, call, wall, invoked, outcome, given_up })
}
