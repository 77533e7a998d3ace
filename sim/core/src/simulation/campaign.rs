//! A campaign: many runs of one subject, each with different random faults.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;

use peer_ring_core::app::App;
use peer_ring_core::ring::Placement;
use peer_ring_core::service::{Service, Start};

use crate::callers::EXTRA_CALLS_MAX;
use crate::plan::Swarm;
use crate::run::swarm::{self, Report};
use crate::run::{self, Outcomes};
use crate::schedule::{self, Mistake};
use crate::service::{AnyServices, SERVICES_MAX};
use crate::simulation::found::SHRINKING_MAX;
use crate::simulation::user_app::{AddService, Former};
use crate::simulation::{Found, Seen, UserApp};
use crate::subject::Subject;
use crate::subject::plan::Plan;
use crate::subject::several::{SeenOfAll, Several};
use crate::world::random::Stream;

/// The default number of seeds.
const SEEDS: u64 = 100;

/// Many runs of one subject.
///
/// ```
/// use peer_ring_core::app::{App, Plan, Records};
/// use peer_ring_core::key::Key;
/// # use peer_ring_sim_core as peer_ring_sim;
/// use peer_ring_sim::{Kind, Seen, Simulation, Swarm};
///
/// #[derive(Clone)]
/// struct Hits;
///
/// impl App for Hits {
///     const NAME: &'static str = "hits";
///     type Command = u64;
///     type Reply = u64;
///     fn key(page: &u64) -> Key { Key::new(&page.to_le_bytes()) }
///     fn plan(&self, _: &u64) -> Plan { Plan::primary(3, 2) }
///     fn handle(&mut self, records: &mut Records<'_>, page: u64) -> u64 {
///         let name = page.to_string();
///         let hits = records.get_as::<u64>(&name).unwrap_or(0) + 1;
///         records.put_as(&name, &hits);
///         hits
///     }
/// }
///
/// fn no_two_hits_have_one_number(seen: &Seen<Hits>) -> Result<(), String> {
///     let mut hits: Vec<_> = seen.done().map(|(entry, hit)| (*entry.call, *hit)).collect();
///     hits.sort();
///     match hits.windows(2).find(|two| two[0] == two[1]) {
///         Some(two) => Err(format!("page and hit {:?} came twice", two[0])),
///         None => Ok(()),
///     }
/// }
///
/// Simulation::new(1)
///     .nodes(3)
///     .app(Hits)
///     .faults(Swarm::default().without(Kind::Drift))
///     .workload(|draw| draw.below(3))
///     .check(no_two_hits_have_one_number)
///     .seeds(20)
///     .run();
/// ```
pub struct Campaign<S> {
    pub(crate) subject: S,
    pub(super) seed: u64,
    pub(super) options: swarm::Options,
    jobs: Option<NonZeroUsize>,
    directory: Option<PathBuf>,
    shrinking_max: Duration,
}

impl<S> Campaign<S> {
    pub(super) fn new(seed: u64, subject: S) -> Self {
        let options = swarm::Options {
            first_seed: seed,
            seeds: SEEDS,
            is_until_failure: true,
            ..swarm::Options::default()
        };
        Self { subject, seed, options, jobs: None, directory: None, shrinking_max: SHRINKING_MAX }
    }

    /// Sets the time limit for shrinking a failure; two minutes by default. The result is the smallest schedule so far.
    #[must_use]
    pub fn shrink_for(mut self, limit: Duration) -> Self {
        self.shrinking_max = limit;
        self
    }

    /// Sets the faults to draw from; all by default.
    #[must_use]
    pub fn faults(mut self, faults: Swarm) -> Self {
        self.options.faults = faults;
        self
    }

    /// Sets the number of seeds to try, starting at the simulation's seed.
    #[must_use]
    pub fn seeds(mut self, seeds: u64) -> Self {
        self.options.seeds = seeds;
        self
    }

    /// Sets the number of threads; one per core by default.
    #[must_use]
    pub fn jobs(mut self, jobs: NonZeroUsize) -> Self {
        self.jobs = Some(jobs);
        self
    }

    /// Sets the directory for failure files; a temporary directory by default.
    #[must_use]
    pub fn directory(mut self, directory: impl Into<PathBuf>) -> Self {
        self.directory = Some(directory.into());
        self
    }
}

impl<A: App> Campaign<UserApp<A>> {
    /// Places the partitions with the app's own function. Otherwise each run draws a strategy.
    #[must_use]
    pub fn placement(mut self, placement: Placement) -> Self {
        self.subject.placement = Some(placement);
        self
    }

    /// Runs a service on each node, as `Builder::service` does in production. `new` makes it at each start of a node.
    ///
    /// In a campaign it has no callers: checks see what its commands have done.
    ///
    /// # Panics
    /// When there is a service of that name already, or there are 32.
    #[must_use]
    pub fn service<S: Service<App = A>>(
        mut self,
        new: impl Fn(Start) -> S + Send + Sync + 'static,
    ) -> Self {
        let all = &mut self.subject.services;
        assert!(all.iter().all(|it| it.0 != S::NAME), "two services are called {}", S::NAME);
        assert!(all.len() < usize::from(SERVICES_MAX), "there are {SERVICES_MAX} services already");
        let new: Arc<dyn Fn(Start) -> S + Send + Sync> = Arc::new(new);
        let add = move |app: &A, to: &mut AnyServices| to.push::<S>(app.clone(), Arc::clone(&new));
        let add: AddService<A> = Box::new(add);
        all.push((S::NAME, add));
        self
    }

    /// Sets the function that draws the clients' commands.
    #[must_use]
    pub fn workload(mut self, draw: impl Fn(&mut Stream) -> A::Command + Sync + 'static) -> Self {
        self.subject.workload = Some(Box::new(draw));
        self
    }

    /// Sets commands that are sent at once at the start, before any other call or fault.
    #[must_use]
    pub fn first(mut self, commands: impl IntoIterator<Item = A::Command>) -> Self {
        self.subject.first = commands.into_iter().map(Arc::new).collect();
        self
    }

    /// Sets how a client reacts to a reply. `react` receives the client's last successful command
    /// and its reply. If it returns a command, the client sends that next, to any node, and retries
    /// until it succeeds. Otherwise the client draws from the workload.
    #[must_use]
    pub fn then(
        mut self,
        react: impl Fn(&A::Command, &A::Reply) -> Option<A::Command> + Sync + 'static,
    ) -> Self {
        self.subject.reaction = Some(Box::new(react));
        self
    }

    /// Sets the previous version of the app. Some nodes still run it, and each restart may upgrade a node or
    /// roll it back. `command` converts this version's commands to the previous
    /// version's.
    #[must_use]
    pub fn former<B: App + Sync>(
        mut self,
        app: B,
        command: impl Fn(&A::Command) -> B::Command + Sync + 'static,
    ) -> Self {
        self.subject.former = Some(Former::new(app, command));
        self
    }

    /// Adds a check over everything the clients observed. The check is named after the function.
    #[must_use]
    pub fn check<F>(mut self, check: F) -> Self
    where
        F: Fn(&Seen<A>) -> Result<(), String> + Sync + 'static,
    {
        let name = name_of(std::any::type_name::<F>());
        self.subject.checks.push((name, Box::new(check)));
        self
    }

    /// Adds a check of the final state. Ticks go on after healing, and `wait` after the clients' last call `commands`
    /// are sent at once. `check` gets what the clients observed and the replies to `commands`, in their order.
    ///
    /// The check is skipped in a run whose cluster cannot serve the commands, as when too few nodes are left.
    ///
    /// # Panics
    /// When the app has a final check already, or there are no commands or too many.
    #[must_use]
    pub fn finally<F>(
        mut self,
        wait: Duration,
        commands: impl IntoIterator<Item = A::Command>,
        check: F,
    ) -> Self
    where
        F: Fn(&Seen<A>, &[&A::Reply]) -> Result<(), String> + Sync + 'static,
    {
        assert!(
            self.subject.ticks_for.replace(wait).is_none(),
            "{} has a final check already",
            A::NAME
        );
        self.subject.last = commands.into_iter().map(Arc::new).collect();
        let count = self.subject.last.len();
        assert!(
            (1..=EXTRA_CALLS_MAX as usize).contains(&count),
            "{count} is not 1 to {EXTRA_CALLS_MAX} commands"
        );
        let check = move |seen: &Seen<A>| seen.last_replies().map_or(Ok(()), |it| check(seen, &it));
        self.subject.checks.push((name_of(std::any::type_name::<F>()), Box::new(check)));
        self
    }
}

impl<A: App<Command: Send + Sync> + Sync> Campaign<UserApp<A>> {
    /// Adds another app to the nodes. `set_up` gives it its workload, services and checks; its other settings are ignored.
    ///
    /// # Panics
    /// When the apps have one name.
    #[must_use]
    pub fn and<B: App<Command: Send + Sync> + Sync>(
        self,
        app: B,
        set_up: impl FnOnce(Campaign<UserApp<B>>) -> Campaign<UserApp<B>>,
    ) -> Campaign<Several> {
        let Self { subject, seed, options, jobs, directory, shrinking_max } = self;
        let subject = Several::new(subject.sizes(), subject.placement.clone(), subject);
        Campaign { subject, seed, options, jobs, directory, shrinking_max }.and(app, set_up)
    }
}

impl Campaign<Several> {
    /// Adds a further app, like the second.
    ///
    /// # Panics
    /// When there is an app of that name already.
    #[must_use]
    pub fn and<B: App<Command: Send + Sync> + Sync>(
        mut self,
        app: B,
        set_up: impl FnOnce(Campaign<UserApp<B>>) -> Campaign<UserApp<B>>,
    ) -> Self {
        self.subject.add(set_up(Campaign::new(self.seed, UserApp::new(app, 0, 0, 0))).subject);
        self
    }

    /// Adds a check across the apps. The check is named after the function.
    #[must_use]
    pub fn check<F>(mut self, check: F) -> Self
    where
        F: Fn(&SeenOfAll) -> Result<(), String> + Sync + 'static,
    {
        self.subject.checks.push((name_of(std::any::type_name::<F>()), Box::new(check)));
        self
    }
}

impl<S: Subject> Campaign<S> {
    /// Runs the campaign and asserts that no run violates a guarantee.
    ///
    /// # Panics
    /// If a run fails. The message gives the seed, the violation, and the paths of the schedule,
    /// the shrunk schedule and a diagram.
    pub fn run(&self) -> Report {
        let report = self.swarm();
        if let Some(finding) = report.failures.first() {
            let found = self.shrink(finding.seed);
            let somewhere = || std::env::temp_dir().join("peer-ring-simulations");
            let files = found.save(self.directory.clone().unwrap_or_else(somewhere));
            panic!("{found}\n{}", files.map_or_else(|e| e.to_string(), |files| files.to_string()));
        }
        report
    }

    fn swarm(&self) -> Report {
        let cores = || available_parallelism().unwrap_or(NonZeroUsize::MIN);
        let jobs = self.jobs.unwrap_or_else(cores);
        swarm::run(&self.subject, &swarm::Options { jobs, ..self.options.clone() }, |_| {})
    }

    /// Searches for a failing run and shrinks it.
    #[must_use]
    pub fn find(&self) -> Option<Found> {
        let report = self.swarm();
        let finding = report.failures.first()?;
        Some(self.shrink(finding.seed))
    }

    fn shrink(&self, seed: u64) -> Found {
        Found::within(&self.subject, &self.options.faults, seed, self.shrinking_max)
    }

    /// Replays a saved schedule.
    ///
    /// # Errors
    /// The schedule does not parse.
    pub fn replay(&self, schedule: &str) -> Result<Outcomes, Mistake> {
        let schedule = schedule::read(&self.subject, schedule)?;
        Ok(run::run(&self.subject, &schedule.plan))
    }

    /// The plan that a seed draws.
    #[must_use]
    pub fn plan(&self, seed: u64) -> Plan<S> {
        Plan::draw(&self.subject, seed, &self.options.faults)
    }
}

/// Extracts the name of a function, or of a closure's enclosing function, from its type name:
/// `no_loss` from `shop::checks::no_loss<shop::carts::Carts>`.
fn name_of(path: &'static str) -> &'static str {
    // The type of a function pointer does not name the function.
    if path.starts_with("fn(") || path.starts_with("for<") {
        return "check";
    }
    let path = without_arguments(path.trim_end_matches("::{{closure}}"));
    path.rsplit("::").next().unwrap_or(path)
}

/// Strips the trailing generic arguments from a path.
fn without_arguments(path: &str) -> &str {
    let mut depth = 0;
    for (at, packet) in path.char_indices().rev() {
        match packet {
            // The `>` in `->` is not a closing bracket.
            '>' if path[..at].ends_with('-') => {}
            '>' => depth += 1,
            '<' if depth == 1 => return &path[..at],
            '<' => depth -= 1,
            _ if depth == 0 => return path,
            _ => {}
        }
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_goes_by_the_name_of_its_function() {
        for (path, name) in [
            ("shop::no_loss", "no_loss"),
            ("shop::tests::no_loss::{{closure}}::{{closure}}", "no_loss"),
            ("shop::no_loss<shop::carts::InParallel>", "no_loss"),
            ("shop::no_loss<shop::Two<u8, shop::InParallel>>::{{closure}}", "no_loss"),
            ("shop::no_loss<fn(u8) -> core::option::Option<u8>>", "no_loss"),
            ("<shop::Carts<u8> as shop::Claim>::no_loss", "no_loss"),
            ("shop::Carts<shop::InParallel>::no_loss", "no_loss"),
            ("fn(&shop::Seen<shop::Carts>) -> core::result::Result<(), String>", "check"),
        ] {
            assert_eq!(name_of(path), name, "{path}");
        }
    }
}
