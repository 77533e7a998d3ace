//! Plans and subjects without their types, so that the shrinker is compiled once, and not for every subject.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::actor::Wall;
use peer_ring_core::app;
use peer_ring_core::rare::Mark;

use crate::faults::Scheduled;
use crate::run::{self, Outcomes};
use crate::subject::plan::{Patience, Plan, Planned};
use crate::subject::{Asking, Subject};
use crate::world::cluster::Cluster;
use crate::world::time::Time;
use crate::world::trace::Trace;

/// A [`Plan`] whose settings and calls are indices into the tables of its [`Typed`] subject.
#[derive(Clone)]
pub(super) struct Draft {
    pub seed: u64,
    pub settings: usize,
    pub cluster: Cluster,
    pub patience: Patience,
    pub calls: Vec<Planned<usize>>,
    pub faults: Vec<Scheduled>,
    pub heal: Time,
    pub switches: BTreeMap<Mark, u16>,
    pub intensity: u32,
}

impl Draft {
    /// See [`Plan::steps`].
    pub fn steps(&self) -> usize {
        self.calls.len() + self.faults.len()
    }
}

/// What a run has shown.
pub(super) struct Trial {
    pub outcomes: Outcomes,
    /// The id of each call that was made, and its time.
    pub invoked: Vec<(u32, Time)>,
    pub end: Time,
}

/// What the shrinker needs of a [`Subject`].
pub(super) trait ErasedSubject {
    /// Executes a plan.
    fn run(&self, plan: &Draft) -> Trial;

    /// See [`Subject::simpler`].
    fn simpler(&self, calls: &[Planned<usize>]) -> Vec<Vec<Planned<usize>>>;

    /// See [`Subject::fit`].
    fn fit(&self, settings: usize, nodes: u8) -> Option<usize>;

    /// How a call's command runs.
    fn plan_of(&self, settings: usize, planned: &Planned<usize>) -> app::Plan;
}

/// A subject, with the settings and calls that drafts refer to.
pub(super) struct Typed<'a, S: Subject> {
    subject: &'a S,
    settings: RefCell<Vec<S::Settings>>,
    calls: RefCell<Vec<S::Call>>,
}

impl<'a, S: Subject> Typed<'a, S> {
    pub fn new(subject: &'a S) -> Self {
        Self { subject, settings: RefCell::default(), calls: RefCell::default() }
    }

    pub fn draft(&self, plan: Plan<S>) -> Draft {
        let Plan { seed, settings, cluster, patience, calls, faults, heal, switches, intensity } =
            plan;
        let (settings, calls) = (add(&self.settings, settings), self.erase(calls));
        Draft { seed, settings, cluster, patience, calls, faults, heal, switches, intensity }
    }

    pub fn plan(&self, draft: Draft) -> Plan<S> {
        let Draft { seed, settings, cluster, patience, calls, faults, heal, switches, intensity } =
            draft;
        let (settings, calls) = (self.settings.borrow()[settings].clone(), self.restore(&calls));
        Plan { seed, settings, cluster, patience, calls, faults, heal, switches, intensity }
    }

    fn erase(&self, calls: Vec<Planned<S::Call>>) -> Vec<Planned<usize>> {
        let erase = |Planned { id, client, at, node, call }| Planned {
            id,
            client,
            at,
            node,
            call: add(&self.calls, call),
        };
        calls.into_iter().map(erase).collect()
    }

    fn restore(&self, calls: &[Planned<usize>]) -> Vec<Planned<S::Call>> {
        let table = self.calls.borrow();
        let restore = |&Planned { id, client, at, node, call }: &Planned<usize>| Planned {
            id,
            client,
            at,
            node,
            call: table[call].clone(),
        };
        calls.iter().map(restore).collect()
    }
}

impl<S: Subject> ErasedSubject for Typed<'_, S> {
    fn run(&self, plan: &Draft) -> Trial {
        let watched = run::watch(self.subject, &self.plan(plan.clone()), Trace::default());
        let invoked = watched.journal.entries().iter().map(|it| (it.id, it.invoked.at)).collect();
        Trial { outcomes: watched.outcomes, invoked, end: watched.end.at }
    }

    fn simpler(&self, calls: &[Planned<usize>]) -> Vec<Vec<Planned<usize>>> {
        let simpler = self.subject.simpler(&self.restore(calls));
        simpler.into_iter().map(|calls| self.erase(calls)).collect()
    }

    fn fit(&self, settings: usize, nodes: u8) -> Option<usize> {
        let fitted = self.subject.fit(&self.settings.borrow()[settings], nodes)?;
        Some(add(&self.settings, fitted))
    }

    fn plan_of(&self, settings: usize, planned: &Planned<usize>) -> app::Plan {
        let (wall, timeout) = (Wall::default(), Duration::ZERO);
        let asking =
            Asking { id: planned.id, wall, timeout, told: None, is_former: false, ring: None };
        let (all_settings, calls) = (self.settings.borrow(), self.calls.borrow());
        self.subject.ask(&all_settings[settings], &calls[planned.call], asking).plan
    }
}

fn add<T>(table: &RefCell<Vec<T>>, value: T) -> usize {
    let mut table = table.borrow_mut();
    table.push(value);
    table.len() - 1
}
