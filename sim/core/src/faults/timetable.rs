//! The timetable: begins a run's faults, and ends them, when their time has come.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use crate::faults::{Begun, Kind, Scheduled};
use crate::world::cluster::Cluster;
use crate::world::time::Time;
use crate::world::{Activity, World};

/// The faults of a run and their states.
pub struct Timetable {
    faults: Vec<Scheduled>,
    states: Vec<FaultState>,
    /// The number of its first alarm.
    first: u64,
    spans: Vec<(Kind, RangeInclusive<Time>)>,
    /// The time from which faults are held, and their alarms that have rung.
    held: Option<(Time, Vec<u64>)>,
}

/// A fault is **due** until its start time. Some faults then **wait** for an activity. A fault is
/// **skipped** if the cluster is healed first. Otherwise it is **there** (active), unless it is
/// **over budget**, and finally it is **over**.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FaultState {
    Due,
    Waits,
    Skipped,
    There,
    OverBudget,
    Over,
}

impl Timetable {
    /// These faults, none of which has begun.
    #[must_use]
    pub fn new(faults: Vec<Scheduled>) -> Self {
        let states = vec![FaultState::Due; faults.len()];
        Self { faults, states, first: 0, spans: Vec::new(), held: None }
    }

    /// Sets the alarms for the start and end of each fault.
    ///
    /// They are the numbers from `first` on, two for each fault.
    pub fn set_alarms(&mut self, first: u64, world: &mut World) {
        self.first = first;
        for (number, Scheduled { at, .. }) in (0..).zip(&self.faults) {
            world.set_alarm(*at, first + 2 * number);
        }
    }

    /// Begins no fault that is due at `from` or later, until [`Self::release`].
    pub(crate) fn hold(&mut self, from: Time) {
        self.held = Some((from, Vec::new()));
    }

    /// Takes the alarms that it has held.
    pub(crate) fn release(&mut self, world: &mut World) {
        let (_, alarms) = self.held.take().unwrap_or_default();
        alarms.into_iter().for_each(|alarm| self.take_alarm(alarm, world));
    }

    /// Begins or ends the fault of `alarm`, which is relative to the timetable's first alarm.
    pub fn take_alarm(&mut self, alarm: u64, world: &mut World) {
        let at = usize::try_from(alarm / 2).expect("one of this timetable's alarms");
        if let Some((_, held)) = self.held.as_mut().filter(|(from, _)| self.faults[at].at >= *from)
        {
            return held.push(alarm);
        }
        match (self.states[at], alarm % 2) {
            (FaultState::Due, 0) => match self.faults[at].during {
                None => self.begin(at, world),
                Some(activity) => {
                    self.states[at] = FaultState::Waits;
                    world.await_activity(activity);
                }
            },
            (FaultState::There, 1) => self.end(at, world),
            (_, _) => {}
        }
    }

    /// Begins the faults that waited for `activity`.
    pub fn take_activity(&mut self, activity: Activity, world: &mut World) {
        for at in 0..self.faults.len() {
            if self.states[at] == FaultState::Waits && self.faults[at].during == Some(activity) {
                self.begin(at, world);
            }
        }
    }

    /// Ends all active faults and prevents new ones. Clock faults remain, because no guarantee
    /// depends on accurate clocks.
    pub fn heal(&mut self, world: &mut World) {
        for at in 0..self.faults.len() {
            match self.states[at] {
                FaultState::Due | FaultState::Waits => self.states[at] = FaultState::Skipped,
                FaultState::There if self.faults[at].fault.kind().is_healed() => {
                    self.end(at, world)
                }
                FaultState::There
                | FaultState::Skipped
                | FaultState::OverBudget
                | FaultState::Over => {}
            }
        }
    }

    /// How many faults of each kind have begun.
    #[must_use]
    pub fn begun(&self) -> BTreeMap<Kind, u64> {
        let mut begun = BTreeMap::new();
        for (fault, state) in self.faults.iter().zip(&self.states) {
            if matches!(state, FaultState::There | FaultState::Over) {
                *begun.entry(fault.fault.kind()).or_default() += 1;
            }
        }
        begun
    }

    /// The faults that have begun, each with its start and its planned end.
    #[must_use]
    pub fn spans(&self) -> &[(Kind, RangeInclusive<Time>)] {
        &self.spans
    }

    /// Whether a replica may have missed a write because of a fault that has begun. A node that is
    /// considered down is sent no more writes. A node whose disk does not return a value in time
    /// rejects the write.
    #[must_use]
    pub fn has_lost_writes(&self, cluster: &Cluster) -> bool {
        let loses_writes = |fault: &Scheduled| {
            let kind = fault.fault.kind();
            kind.loses_writes()
                || kind == Kind::Pause && fault.lasts >= cluster.membership.down_after
                || kind == Kind::FullDisk && cluster.cache_bytes_max.is_some()
        };
        let mut faults = self.faults.iter().zip(&self.states);
        faults.any(|(fault, state)| {
            matches!(state, FaultState::There | FaultState::Over) && loses_writes(fault)
        })
    }

    /// How many faults were left out because the budget forbade them.
    #[must_use]
    pub fn over_budget(&self) -> u64 {
        self.states.iter().filter(|state| **state == FaultState::OverBudget).count() as u64
    }

    fn begin(&mut self, at: usize, world: &mut World) {
        let Scheduled { id, lasts, fault, .. } = &self.faults[at];
        self.states[at] = match fault.begin(*id, world) {
            Begun::Yes => {
                let end = self.first + 2 * at as u64 + 1;
                world.set_alarm(world.now().at + *lasts, end);
                self.spans.push((fault.kind(), world.now().at..=world.now().at + *lasts));
                FaultState::There
            }
            Begun::OverBudget => FaultState::OverBudget,
        };
    }

    fn end(&mut self, at: usize, world: &mut World) {
        let Scheduled { id, fault, .. } = &self.faults[at];
        fault.end(*id, world);
        self.states[at] = FaultState::Over;
    }
}
