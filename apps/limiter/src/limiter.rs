//! The limiter on a node: it performs what holders and budgets decide.

use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use bytes::Bytes;
use peer_ring::security::{FileError, Watched};
use peer_ring::{App, Failure, Handle};
use peer_ring_core::actor::Instant;
use peer_ring_core::failure::SizeOf;
use smallvec::SmallVec;
use tokio::sync::watch;

use crate::app::{Action, Answer, Budgets, Command, Settlement, name_of};
use crate::crossing::{self, Moved, Step};
use crate::decision::{Decision, Ticket};
use crate::holder::{Errand, Holder, Turn};
use crate::limit::{Algorithm, Limit, Mode};
use crate::metrics::{CountedRules, Counts, Details, Metrics};
use crate::rules::{Found, Rules};

/// The longest key, in bytes. A descriptor's keys and values count together.
pub const KEY_BYTES_MAX: usize = 1_024;
/// The holders are in so many maps, each behind a lock.
const STRIPES: usize = 64;
/// The most holders in a map. The owners decide on every hit of a further key.
const HOLDERS_MAX: usize = 2_048;
/// The most commands that one caller has in flight. Dozens of callers then leave room in `requests.inflight_max`.
const IN_FLIGHT_MAX: usize = 256;
/// A shadow admits a hit in any case, so it must not hold it up for long.
const SHADOW_TIMEOUT: Duration = Duration::from_millis(250);
const TICK_EVERY: Duration = Duration::from_millis(200);

/// The rate limiter of a node. Cheap to clone; all clones are equal.
///
/// An error says that the owners did not decide. If it [may have happened](Failure::may_have_happened),
/// the hit may have been counted.
#[derive(Clone, Debug)]
pub struct Limiter(pub(crate) Arc<Shared>);

/// A key under a limit.
#[derive(Clone, Debug)]
pub struct Target {
    pub(crate) budget: Bytes,
    limit: Limit,
    key_bytes: usize,
    rule: Option<(Arc<CountedRules>, usize)>,
    /// Its counts in the detailed metric.
    detail: Option<Arc<Counts>>,
}

pub(crate) struct Shared {
    node: Handle<Budgets>,
    pub rules: Watched<CountedRules>,
    /// The counts of limits that come with their requests.
    pub unnamed: Arc<Counts>,
    pub details: Details,
    /// The requests of Envoy's whose domain the rules lack.
    pub astray: AtomicU64,
    stripes: [Mutex<HashMap<Bytes, Holder>>; STRIPES],
    moved: Moved,
    pub hasher: RandomState,
    /// Wakes the ticking task when a holder is added.
    added: watch::Sender<()>,
    started: Duration,
}

impl Target {
    /// `key` under `limit`.
    #[must_use]
    pub fn new(key: impl AsRef<[u8]>, limit: Limit) -> Self {
        Self::named(key.as_ref(), limit, false)
    }

    pub(crate) fn named(key: &[u8], limit: Limit, is_of_rule: bool) -> Self {
        let budget = name_of(&limit, key, is_of_rule);
        Self { budget, limit, key_bytes: key.len(), rule: None, detail: None }
    }

    /// Its limit.
    #[must_use]
    pub fn limit(&self) -> &Limit {
        &self.limit
    }

    /// The name of the rule that has the limit.
    #[must_use]
    pub fn rule(&self) -> Option<&str> {
        self.rule.as_ref().map(|(counted, at)| counted.rules.all()[*at].name.as_str())
    }

    fn check(&self) -> Result<(), Failure> {
        let (bytes, bytes_max) = (self.key_bytes as u64, KEY_BYTES_MAX as u64);
        if bytes <= bytes_max {
            Ok(())
        } else {
            Err(Failure::TooLarge { what: SizeOf::Key, bytes, bytes_max })
        }
    }
}

impl Limiter {
    /// A limiter without rules. Make one for each node.
    #[must_use]
    pub fn new(node: Handle<Budgets>) -> Self {
        Self::start(node, Watched::fixed(CountedRules::default()))
    }

    /// A limiter with the [rules](crate::rules) of a file, which is read again when it changes.
    ///
    /// # Errors
    /// The file is unreadable or invalid.
    pub fn with_rules(node: Handle<Budgets>, file: &Path) -> Result<Self, FileError> {
        let mut counted = CountedRules::default();
        let parse = move |text: &str| {
            counted.replace(Rules::parse(text)?);
            Ok(counted.clone())
        };
        Ok(Self::start(node, Watched::text("the rules", file, parse)?))
    }

    fn start(node: Handle<Budgets>, rules: Watched<CountedRules>) -> Self {
        let (stripes, hasher) = (std::array::from_fn(|_| Mutex::default()), RandomState::new());
        let ((unnamed, details, astray, moved), started) = (Default::default(), uptime());
        let (added, additions) = watch::channel(());
        let shared = Arc::new(Shared {
            node,
            rules,
            unnamed,
            details,
            astray,
            stripes,
            moved,
            hasher,
            added,
            started,
        });
        let weak = Arc::downgrade(&shared);
        shared.node.register_by_right(Budgets::NAME, |registry, shows_values| {
            registry.register_collector(Box::new(Metrics { shared: weak.clone(), shows_values }));
        });
        shared.node.spawn(move || tick(weak, additions));
        Self(shared)
    }

    /// The current rules.
    #[must_use]
    pub fn rules(&self) -> Arc<Rules> {
        Arc::clone(&self.0.rules.current().rules)
    }

    /// A descriptor under its rule. `None` if no rule limits it.
    pub fn target<'a>(
        &self,
        domain: &'a str,
        descriptor: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Option<Target> {
        let (counted, pairs) = (self.0.rules.current(), SmallVec::<[_; 4]>::from_iter(descriptor));
        let found = counted.rules.follow(domain, pairs.iter().copied())?;
        self.target_of(&counted, &found, (domain, pairs.into_iter()))
    }

    /// The target of a descriptor that was `found` in these rules.
    pub(crate) fn target_of<'a>(
        &self,
        counted: &Arc<CountedRules>,
        found: &Found<'_>,
        (domain, pairs): (&str, impl Iterator<Item = (&'a str, &'a str)>),
    ) -> Option<Target> {
        let at = found.terms.rule?;
        let target = Target::named(&found.key, counted.rules.all()[at].limit.clone(), true);
        let is_shown = found.shown != 0 && target.check().is_ok();
        let detail = is_shown.then(|| self.0.details.of(domain, pairs, found.shown)).flatten();
        Some(Target { rule: Some((Arc::clone(counted), at)), detail, ..target })
    }

    /// Uses `cost` of the budget, if it has enough.
    ///
    /// # Errors
    /// The owners did not decide, and the limit is no shadow.
    pub async fn hit(&self, target: &Target, cost: u64) -> Result<Decision, Failure> {
        let errand = match self.0.begin(target, cost) {
            Begun::Ended(decided) => return decided,
            Begun::Asks(errand) => errand,
        };
        let answer = self.ask(target, action_of(errand.as_ref(), cost)).await;
        self.0.end(target, errand.as_ref(), answer)
    }

    /// Decides on many hits together, each with its cost. Those on one budget keep their order, and share
    /// one command.
    pub async fn hit_all(&self, hits: &[(Target, u64)]) -> Vec<Result<Decision, Failure>> {
        self.hit_each(hits, false).await
    }

    /// The same. If `costs_come_late`, a hit of no cost asks the owners whether anything is left.
    pub(crate) async fn hit_each(
        &self,
        hits: &[(Target, u64)],
        costs_come_late: bool,
    ) -> Vec<Result<Decision, Failure>> {
        // Every place is overwritten.
        let mut decided = vec![Ok(Decision::default()); hits.len()];
        let mut commands: Vec<(Command, Waiting)> = Vec::new();
        let mut places = HashMap::new();
        for (at, (target, cost)) in hits.iter().enumerate() {
            let is_check = costs_come_late && *cost == 0 && target.check().is_ok();
            let begun = if is_check { Begun::Asks(None) } else { self.0.begin(target, *cost) };
            let errand = match begun {
                Begun::Asks(errand) => errand,
                Begun::Ended(ended) => {
                    decided[at] = ended;
                    continue;
                }
            };
            if commands.is_empty() {
                commands.reserve(hits.len() - at);
                places.reserve(hits.len() - at);
            }
            let place = *places.entry(&target.budget).or_insert_with(|| {
                let command = Command { budget: target.budget.clone(), actions: SmallVec::new() };
                commands.push((command, SmallVec::new()));
                commands.len() - 1
            });
            let (command, waiting) = &mut commands[place];
            let action = match is_check {
                true => {
                    Action::Hit { cost: 0, want: 0, settled: vec![Settlement::COSTS_COME_LATE] }
                }
                false => action_of(errand.as_ref(), *cost),
            };
            command.actions.push((target.limit.clone(), action));
            waiting.push((at, errand));
        }
        self.0
            .decide_all(&mut commands, |waiting, answers| {
                for (place, (at, errand)) in waiting.iter().enumerate() {
                    let answer = answers.map(|answers| answers[place]).map_err(Clone::clone);
                    decided[*at] = self.0.end(&hits[*at].0, errand.as_ref(), answer);
                }
            })
            .await;
        decided
    }

    /// What the owners would say of a hit. It uses nothing.
    ///
    /// # Errors
    /// The owners did not decide.
    pub async fn peek(&self, target: &Target, cost: u64) -> Result<Decision, Failure> {
        Ok(self.ask(target, Action::Peek { cost }).await?.decision)
    }

    /// Takes back up to `cost` of the latest hits that still count. It frees no slot.
    ///
    /// # Errors
    /// The owners did not decide.
    pub async fn refund(&self, target: &Target, cost: u64) -> Result<Decision, Failure> {
        self.amend(target, Action::Refund { cost }).await
    }

    /// Exchanges a slot for a new one of `cost`, with a whole period. If the slot has ended, it is a hit like any other.
    ///
    /// # Errors
    /// The owners did not decide.
    pub async fn renew(
        &self,
        target: &Target,
        slot: Ticket,
        cost: u64,
    ) -> Result<Decision, Failure> {
        let mut command =
            Command::new(target.budget.clone(), target.limit.clone(), Action::Release(slot));
        command.actions.push((target.limit.clone(), Action::hit(cost)));
        self.0.end(target, None, self.run(target, command).await)
    }

    /// Frees the slot of a hit. The decision [is over](Decision::is_over) if the slot had ended before.
    ///
    /// # Errors
    /// The owners did not decide.
    pub async fn release(&self, target: &Target, slot: Ticket) -> Result<Decision, Failure> {
        Ok(self.ask(target, Action::Release(slot)).await?.decision)
    }

    /// Makes the budget whole. Other nodes may use their shares, or repeat a refusal, for one more lease.
    ///
    /// # Errors
    /// The owners did not decide.
    pub async fn reset(&self, target: &Target) -> Result<Decision, Failure> {
        self.amend(target, Action::Reset).await
    }

    /// Settles all shares of this node. Call it before the node stops, or what they have left is lost.
    pub async fn settle(&self) {
        self.0
            .settle(|holder, now| {
                holder.close();
                holder.settle(now)
            })
            .await;
    }

    /// The node.
    #[must_use]
    pub fn node(&self) -> &Handle<Budgets> {
        &self.0.node
    }

    /// Runs an action that this node's next hit must see.
    async fn amend(&self, target: &Target, action: Action) -> Result<Decision, Failure> {
        let is_window = target.limit.algorithm() == Algorithm::SlidingWindow;
        let other = is_window.then(|| crossing::other(&target.budget));
        let names = || std::iter::once(&target.budget).chain(&other);
        // A refund can only take back what the owners have counted.
        for name in names() {
            let settlement = self.0.holders(name).get_mut(name).and_then(|holder| {
                holder.close();
                let errand = holder.settle(self.0.now())?;
                Some(Command::new(name.clone(), holder.limit().clone(), errand.action))
            });
            if let Some(settlement) = settlement {
                self.run(target, settlement).await?;
            }
        }
        let is_reset = action == Action::Reset;
        let answer = self.ask(target, action).await?;
        if is_window && is_reset {
            let reset = crossing::other_reset(&target.budget, &target.limit);
            self.0.node.ask(reset).await.map_err(after_a_write)?;
        }
        names().for_each(|name| _ = self.0.holders(name).get_mut(name).map(Holder::close));
        Ok(answer.decision)
    }

    async fn ask(&self, target: &Target, action: Action) -> Result<Answer, Failure> {
        self.run(target, Command::new(target.budget.clone(), target.limit.clone(), action)).await
    }

    /// Runs a command, and returns its last answer.
    async fn run(&self, target: &Target, command: Command) -> Result<Answer, Failure> {
        target.check()?;
        if target.limit.algorithm() == Algorithm::SlidingWindow {
            let mut last = Err(Failure::BadCommand);
            let take = |(): &(), answers: Result<&[Answer], &Failure>| {
                let answers = answers.map_err(Clone::clone);
                last = answers.and_then(|it| it.last().copied().ok_or(Failure::BadCommand));
            };
            self.0.decide_all(&mut [(command, ())], take).await;
            return last;
        }
        let timeout = self.0.timeout_of(&command);
        self.0.node.ask_within(command, timeout).await?.pop().ok_or(Failure::BadCommand)
    }
}

/// The hits in one command, each with its index.
type Waiting = SmallVec<[(usize, Option<Errand>); 1]>;

/// How a hit goes on.
enum Begun {
    Ended(Result<Decision, Failure>),
    /// It goes to the owners, for a holder or by itself.
    Asks(Option<Errand>),
}

/// The failure of a step that follows a write. It must not say that nothing has happened.
fn after_a_write(failure: Failure) -> Failure {
    let unsure = Failure::TimedOut { acked: 0, wanted: 0, may_have_happened: true };
    if failure.may_have_happened() { failure } else { unsure }
}

fn action_of(errand: Option<&Errand>, cost: u64) -> Action {
    errand.map_or(Action::hit(cost), |it| it.action.clone())
}

impl Shared {
    fn begin(&self, target: &Target, cost: u64) -> Begun {
        let Target { budget, limit, .. } = target;
        if let Err(failure) = target.check() {
            return Begun::Ended(self.count(target, Err(failure), true));
        }
        if limit.mode() == Mode::Exact {
            return Begun::Asks(None);
        }
        let mut holders = self.holders(budget);
        let has_room = holders.len() < HOLDERS_MAX;
        let hit = |holder: &mut Holder| holder.hit(limit, cost, || self.now());
        let turn = match holders.get_mut(budget) {
            Some(holder) => hit(holder),
            None if !has_room => return Begun::Asks(None),
            None => {
                hit(holders.entry(budget.clone()).or_insert(self.new_holder(limit, self.now())))
            }
        };
        match turn {
            Turn::Decided(decision) => Begun::Ended(self.count(target, Ok(decision), true)),
            Turn::Ask(errand) => Begun::Asks(Some(errand)),
        }
    }

    fn end(
        &self,
        target: &Target,
        errand: Option<&Errand>,
        answer: Result<Answer, Failure>,
    ) -> Result<Decision, Failure> {
        let decision = |answer| match errand {
            Some(errand) => self.take_answer(&target.budget, &target.limit, errand, answer),
            None => answer.decision,
        };
        self.count(target, answer.map(decision), false)
    }

    fn take_answer(
        &self,
        budget: &Bytes,
        limit: &Limit,
        errand: &Errand,
        answer: Answer,
    ) -> Decision {
        let (mut holders, now) = (self.holders(budget), self.now());
        // A slow answer may find its holder dropped. Its share must still be settled.
        let holder = holders.entry(budget.clone()).or_insert_with(|| self.new_holder(limit, now));
        holder.take_answer(limit, errand, answer, now)
    }

    /// Counts a hit. A shadow admits it even if nobody has decided.
    fn count(
        &self,
        target: &Target,
        decided: Result<Decision, Failure>,
        is_local: bool,
    ) -> Result<Decision, Failure> {
        let counts =
            target.rule.as_ref().map_or(&self.unnamed, |(counted, at)| &counted.counts[*at]);
        [counts].into_iter().chain(&target.detail).for_each(|it| it.add(&decided, is_local));
        match decided {
            Err(_) if target.limit.is_shadow() => {
                Ok(Decision { is_shadow: true, ..Decision::default() })
            }
            decided => decided,
        }
    }

    /// Sends the errands that `errand_of` finds, and drops the holders that are idle.
    async fn settle(&self, errand_of: fn(&mut Holder, Instant) -> Option<Errand>) {
        let mut commands = Vec::new();
        for stripe in &self.stripes {
            let now = self.now();
            lock(stripe).retain(|budget, holder| {
                if let Some(errand) = errand_of(holder, now) {
                    let command =
                        Command::new(budget.clone(), holder.limit().clone(), errand.action.clone());
                    commands.push((command, (budget.clone(), holder.limit().clone(), errand)));
                }
                !holder.is_idle(now)
            });
        }
        self.decide_all(&mut commands, |(budget, limit, errand), answers| {
            // After a failure the holder sends it again.
            if let Ok(answers) = answers {
                let _ = self.take_answer(budget, limit, errand, answers[0]);
            }
        })
        .await;
    }

    /// As [`Shared::ask_all`], and a sliding window's command runs at [the record that is in use](crossing).
    pub async fn decide_all<T>(
        &self,
        commands: &mut [(Command, T)],
        mut take: impl FnMut(&T, Result<&[Answer], &Failure>),
    ) {
        for (command, _) in commands.iter_mut() {
            crossing::guard(command, |name| self.moved.has(name, self.now()));
        }
        let mut again = Vec::new();
        self.ask_all(commands, |asked @ (command, tag), answers| {
            match answers.map(|it| Step::First.next(command, command, it)) {
                Ok(Some((next, step))) => again.push((next, (step, asked))),
                _ => take(tag, answers.map(|it| &it[usize::from(command.is_guarded())..])),
            }
        })
        .await;
        while !again.is_empty() {
            let sent = std::mem::take(&mut again);
            self.ask_all(&sent, |(sent, (step, asked @ (first, tag))), answers| match answers {
                Ok(answers) if let Some((next, step)) = step.next(first, sent, answers) => {
                    again.push((next, (step, *asked)));
                }
                Ok(answers) => {
                    self.moved.note(sent, self.now());
                    take(tag, Ok(&answers[1..]));
                }
                Err(why) if *step == Step::Look => take(tag, Err(&why.clone().without_effect())),
                Err(why) => take(tag, Err(why)),
            })
            .await;
        }
    }

    /// Runs commands at the same time, and passes on their answers as they arrive.
    async fn ask_all<'a, T>(
        &self,
        commands: &'a [(Command, T)],
        mut take: impl FnMut(&'a (Command, T), Result<&[Answer], &Failure>),
    ) {
        if commands.is_empty() {
            return;
        }
        let mut client = self.node.client();
        for (some, first) in commands.chunks(IN_FLIGHT_MAX).zip((0..).step_by(IN_FLIGHT_MAX)) {
            for ((command, _), tag) in some.iter().zip(first..) {
                client.queue(tag, command, self.timeout_of(command));
            }
            client.flush();
            while client.in_flight() > 0 {
                let (tag, answers) = client.next().await;
                take(&commands[tag as usize], answers.as_deref());
            }
        }
    }

    fn timeout_of(&self, command: &Command) -> Duration {
        let is_hit = |(_, action): &(Limit, Action)| matches!(action, Action::Hit { .. });
        let is_shadow = command.actions.iter().all(|(limit, _)| limit.is_shadow());
        let timeout = self.node.timeout();
        if is_shadow && command.actions.iter().any(is_hit) {
            timeout.min(SHADOW_TIMEOUT)
        } else {
            timeout
        }
    }

    /// The number of holders, and what their shares have left.
    pub fn held(&self) -> (u64, u64) {
        let add = |(keys, unused): (u64, u64), holder: &Holder| {
            (keys + 1, unused.saturating_add(holder.unused()))
        };
        self.stripes.iter().fold((0, 0), |sum, stripe| lock(stripe).values().fold(sum, add))
    }

    fn new_holder(&self, limit: &Limit, now: Instant) -> Holder {
        self.added.send_replace(());
        Holder::new(limit.clone(), now)
    }

    fn holders(&self, budget: &Bytes) -> MutexGuard<'_, HashMap<Bytes, Holder>> {
        lock(&self.stripes[self.hasher.hash_one(budget) as usize % STRIPES])
    }

    pub fn now(&self) -> Instant {
        Instant::default() + uptime().saturating_sub(self.started)
    }
}

/// A monotonic time. It goes on while the machine is suspended, so that no share outlasts its lease.
#[cfg(target_os = "linux")]
fn uptime() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    time.try_into().expect("the time since the boot is not negative")
}

#[cfg(not(target_os = "linux"))]
fn uptime() -> Duration {
    static START: std::sync::LazyLock<std::time::Instant> =
        std::sync::LazyLock::new(std::time::Instant::now);
    START.elapsed()
}

/// Settles the shares that have ended, until the limiter is dropped. It rests while there is no holder.
async fn tick(shared: Weak<Shared>, mut additions: watch::Receiver<()>) {
    let mut has_holders = false;
    while has_holders || additions.changed().await.is_ok() {
        tokio::time::sleep(TICK_EVERY).await;
        let Some(shared) = shared.upgrade() else { return };
        shared.settle(Holder::tick).await;
        has_holders = shared.stripes.iter().any(|stripe| !lock(stripe).is_empty());
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("node", self.node.name()).finish_non_exhaustive()
    }
}
