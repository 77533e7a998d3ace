//! Jobs: timers and effects. Each is a record whose key has the time of its next attempt, and an entry in its entity's agenda.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::actor::Wall;
use peer_ring_core::app::Records;
use peer_ring_core::planted;

use crate::app::EntityApp;
use crate::app::command::{Outcome, Reply};
use crate::app::outbox::{self, OVERFILL};
use crate::app::turn::Cause;
use crate::cx::EffectId;
use crate::error::EntityError;
use crate::keys::{Address, JobKey, JobName, Pair};
use crate::records::{Agenda, Job, Letter, PARKED, Retries, Writes, load, prefetch, write};

/// A client's call fails if it adds to so many jobs of one entity.
const JOBS_MAX: usize = 1_000;

/// The jobs of one entity, and the changes to them.
pub(super) struct Jobs<'a> {
    of: &'a Address,
    stored: Agenda,
    /// `None` removes a job.
    changes: BTreeMap<JobName, Option<(Wall, Job)>>,
}

impl<'a> Jobs<'a> {
    /// For a turn that changes none.
    pub fn none(of: &'a Address) -> Self {
        Self { of, stored: Agenda::new(), changes: BTreeMap::new() }
    }

    pub fn load(records: &mut Records<'_>, of: &'a Address) -> Result<Self, EntityError> {
        Ok(Self { stored: load(records, &of.agenda_key())?.unwrap_or_default(), ..Self::none(of) })
    }

    pub fn keys(&self) -> impl Iterator<Item = JobKey> {
        self.stored.iter().map(|(name, when)| self.key(name.clone(), *when))
    }

    /// Adds a job, in place of one of that name.
    pub fn add(&mut self, name: JobName, due: Wall, letter: Letter) {
        let due = due.min(Wall(PARKED.0 - 1));
        self.changes.insert(name, Some((due, Job { letter, due, trouble: None })));
    }

    pub fn remove(&mut self, name: &JobName) {
        self.changes.insert(name.clone(), None);
    }

    pub fn remove_timers(&mut self) {
        let all = self.stored.keys().chain(self.changes.keys());
        let timers: Vec<_> = all.filter(|it| matches!(it, JobName::Timer(_))).cloned().collect();
        timers.iter().for_each(|name| self.remove(name));
    }

    pub fn check_room(&self, is_client: bool) -> Result<(), EntityError> {
        let count = |is_added: bool| {
            let is_it = |(name, job): &(&JobName, &Option<_>)| {
                job.is_some() == is_added && self.stored.contains_key(name) != is_added
            };
            self.changes.iter().filter(is_it).count()
        };
        let (added, removed) = (count(true), count(false));
        let max = if is_client { JOBS_MAX } else { JOBS_MAX * OVERFILL as usize };
        match added > removed && self.stored.len() + added - removed > max {
            true => Err(EntityError::Full(format!(
                "{} would have more than {max} timers and pending effects",
                self.of
            ))),
            false => Ok(()),
        }
    }

    pub fn store(mut self, writes: &mut Writes) {
        let mut has_changed = false;
        for (name, change) in std::mem::take(&mut self.changes) {
            if let Some(when) = self.stored.remove(&name) {
                has_changed = true;
                if !planted!("entity-replaced-timer-fires", false, change.is_some()) {
                    writes.delete(self.key(name.clone(), when).key());
                }
            }
            if let Some((when, job)) = change {
                has_changed = true;
                writes.put(self.key(name.clone(), when).key(), write(&job));
                self.stored.insert(name, when);
            }
        }
        match self.stored.is_empty() {
            _ if !has_changed => {}
            true => writes.delete(self.of.agenda_key()),
            false => writes.put(self.of.agenda_key(), write(&self.stored)),
        }
    }

    fn key(&self, name: JobName, when: Wall) -> JobKey {
        JobKey { when, of: self.of.clone(), name }
    }
}

/// Gives a job another time, or removes it.
pub(super) fn reschedule(
    records: &mut Records<'_>,
    key: &JobKey,
    to: Option<(Wall, Job)>,
) -> Result<(), EntityError> {
    let (mut jobs, mut writes) = (Jobs::load(records, &key.of)?, Writes::default());
    jobs.changes.insert(key.name.clone(), to);
    // This also drops a record that the agenda has lost together with a majority.
    writes.delete(key.key());
    jobs.store(&mut writes);
    writes.commit(records);
    Ok(())
}

impl EntityApp {
    /// Runs a timer's method and deletes the timer, in one change.
    pub(super) fn fire(
        &self,
        records: &mut Records<'_>,
        key: JobKey,
        agreed: u16,
    ) -> Result<Reply, EntityError> {
        prefetch(records, || vec![key.key(), key.of.agenda_key(), key.of.state_key()]);
        let Some(job) = load::<Job>(records, &key.key())? else { return Ok(Reply::Done) };
        if planted!(
            "entity-timer-fires-early",
            key.when > records.wall() || !records.has_reached(job.due),
            false
        ) {
            return Ok(Reply::Early);
        }
        if !planted!("entity-timer-stays") {
            reschedule(records, &key, None)?;
        }
        match self.take_turn(records, &key.of, &job.letter, Cause::Timer(job.due), agreed) {
            Ok(taken) => Ok(Reply::Fired { due: job.due, is_refused: taken.is_refused }),
            Err(why) => put_off(
                records,
                &key,
                job,
                &Retries::OF_METHODS,
                (why.to_string(), why.is_poison()),
            ),
        }
    }
}

/// Leases an effect: its next attempt is when the lease ends.
pub(super) fn claim(
    records: &mut Records<'_>,
    key: JobKey,
    lease: Duration,
) -> Result<Reply, EntityError> {
    prefetch(records, || vec![key.key(), key.of.agenda_key()]);
    let Some(job) = load::<Job>(records, &key.key())? else { return Ok(Reply::Done) };
    if key.when > records.wall() {
        return Ok(Reply::Early);
    }
    let (letter, until) = (job.letter.clone(), records.wall().after(lease));
    reschedule(
        records,
        &key,
        planted!("entity-effect-ends-when-claimed", Some((until, job)), None),
    )?;
    Ok(Reply::Claimed(letter))
}

/// Ends an attempt of an effect. Only the first success finds the effect, so only its message is sent.
pub(super) fn finish(
    records: &mut Records<'_>,
    of: Address,
    id: EffectId,
    outcome: Outcome,
) -> Result<Reply, EntityError> {
    let name = JobName::Effect(id);
    let Some(when) = Jobs::load(records, &of)?.stored.remove(&name) else { return Ok(Reply::Done) };
    let key = JobKey { when, of, name };
    match (outcome, load::<Job>(records, &key.key())?) {
        (Err(error), Some(job)) => put_off(records, &key, job, &Retries::OF_EFFECTS, (error, true)),
        (outcome, _) => {
            let mut writes = Writes::default();
            let message = outcome
                .ok()
                .flatten()
                .map(|(to, it)| (Pair { from: key.of.clone(), to }, vec![it]));
            outbox::append(records, Vec::from_iter(message), None, &mut writes)?;
            writes.commit(records);
            reschedule(records, &key, None).map(|()| Reply::Done)
        }
    }
}

fn put_off(
    records: &mut Records<'_>,
    key: &JobKey,
    mut job: Job,
    retries: &Retries,
    (error, counts): (String, bool),
) -> Result<Reply, EntityError> {
    let when = retries.note(&mut job.trouble, &error, counts, records.wall());
    reschedule(records, key, Some((when, job)))?;
    Ok(Reply::PutOff { error, is_parked: when == PARKED })
}
