//! What a courier does after a command has ended.

use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::{Instant, Outbox};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::PartitionId;
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::service::{Out, OutOf};

use crate::app::command::{Outcome, Reply};
use crate::app::outbox::{Chore, Ended, Next, Run};
use crate::courier::hear::NO_ROOM_PAUSE;
use crate::courier::tasks::Step;
use crate::courier::{Asked, Courier, Event, StartedEffect};
use crate::error::EntityError;
use crate::keys::{self, ChannelKey, JobName, Pair};

/// Chores that nothing waits for are sent at multiples of this, so that those of a partition share a command. While room is
/// short, they are sent four times as often.
pub(super) const CHORES_EVERY: Duration = Duration::from_secs(1);
/// The partitions are spread over so many turns in that time. Each turn wakes the nodes, and writes to each link and log.
pub(super) const TURNS: u64 = 16;
/// The pause after a failed command doubles from the first to the second.
const RETRY_MIN: Duration = Duration::from_millis(10);
const RETRY_MAX: Duration = Duration::from_secs(2);

impl Courier {
    pub(super) fn follow(
        &mut self,
        number: u64,
        reply: Result<Reply, EntityError>,
        out: &mut Outbox<OutOf<Self>>,
    ) {
        match (self.asked.remove(&number), reply) {
            (Some(Asked::Peek(partition)), reply) => {
                let found = if let Ok(Reply::Peeked(found)) = &reply { Some(found) } else { None };
                self.peeks_under_way -= 1;
                let is_restoring = matches!(reply, Err(EntityError::Restoring));
                self.peeks.end(self.now, partition, found, is_restoring);
                found.into_iter().for_each(|found| self.take_peeked(partition, found));
            }
            (Some(Asked::Versions), Ok(Reply::Versions(stored))) => {
                self.versions.end_storing(Some(&stored))
            }
            (Some(Asked::Versions), _) => self.versions.end_storing(None),
            (Some(Asked::Tasks(partition, keys)), Ok(reply)) => {
                self.failing.remove(&partition);
                match reply {
                    Reply::Chores(stamp, all) => {
                        keys.iter().zip(all).for_each(|(key, it)| self.end_chore(key, it, stamp))
                    }
                    reply => self.end_step(&keys[0], reply, out),
                }
            }
            (Some(Asked::Tasks(partition, keys)), Err(error)) => {
                self.fail(partition, &keys, &error)
            }
            (None, _) => {}
        }
    }

    /// Takes the outcome of an effect's function.
    pub(super) fn finish(&mut self, key: &Bytes, outcome: Outcome) {
        if let Some(task) = self.tasks.get(key)
            && let Step::Start(job) = &task.step
        {
            task.step = Step::Finish(job.clone(), outcome);
            self.tasks.plan(key, self.now.tick);
        }
    }

    /// Plans the next step of a channel.
    pub(super) fn go_on(&mut self, key: &Bytes, next: Next) {
        let every = CHORES_EVERY / if self.tasks.is_crowded_with_channels() { 4 } else { 1 };
        let Some(task) = self.tasks.get(key) else { return };
        let now = self.now.tick;
        let was_read = matches!(task.step, Step::Chore(Chore::Read { .. }));
        let (step, at) = match next {
            // In a long queue, it would be outdated again before its turn.
            Next::Deliver(run) if was_read && task.is_under_way() => {
                (Step::Deliver(run), Instant(0))
            }
            Next::Deliver(run) => (Step::Deliver(run), now),
            Next::Chore(chore @ Chore::Read { .. }) => (Step::Chore(chore), now),
            Next::Chore(chore) => {
                let step = Step::Chore(chore);
                let at = next_multiple(now, every, self.peeks.partitions, step.position(key));
                (step, at)
            }
            Next::Wait(pause) => (Step::Chore(Chore::READ), now + pause),
            Next::Parked => return self.leave_to_peeks(key),
            Next::Nothing => return self.tasks.remove(key),
        };
        (task.step, task.failures) = (step, 0);
        self.tasks.plan(key, at);
    }

    /// Plans a task again after a pause. If room is short, it makes way for others.
    pub(super) fn try_again(&mut self, key: &Bytes) {
        let is_crowded = self.tasks.is_crowded(key);
        let Some(task) = self.tasks.get(key) else { return };
        if is_crowded && !matches!(task.step, Step::Finish(..)) {
            return self.leave_to_peeks(key);
        }
        let pause = RETRY_MIN.saturating_mul(1 << task.failures.min(16)).min(RETRY_MAX);
        task.failures += 1;
        self.tasks.plan(key, self.now.tick + pause);
    }

    fn leave_to_peeks(&mut self, key: &[u8]) {
        self.tasks.remove(key);
        self.peeks
            .want(self.peeks.partitions.of(keys::position(key)), self.now.tick + NO_ROOM_PAUSE);
    }

    fn fail(&mut self, partition: PartitionId, keys: &[Bytes], error: &EntityError) {
        self.failing.entry(partition).or_insert(self.now.tick);
        for key in keys {
            let step = self.tasks.get(key).map(|it| &it.step);
            let is_finish = matches!(step, Some(Step::Finish(..)));
            if matches!(step, Some(Step::Start(job)) if !job.is_timer()) {
                self.effects_running -= 1;
            }
            match error {
                // What it holds may be replaced.
                EntityError::Restoring if !is_finish => self.leave_to_peeks(key),
                _ => self.try_again(key),
            }
        }
    }

    fn end_chore(&mut self, key: &Bytes, ended: Ended, stamp: Stamp) {
        let Some(task) = self.tasks.get(key) else { return };
        let (Step::Chore(chore), Ended::AsUsual | Ended::With(_)) = (&task.step, &ended) else {
            return self.try_again(key);
        };
        let next = match ended {
            Ended::With(next) => next,
            _ => chore.usual_next(stamp).map_or(Next::Nothing, Next::Chore),
        };
        if let Chore::Read { .. } = chore
            && let Next::Deliver(Run { eras, .. }) | Next::Chore(Chore::Release { eras, .. }) =
                &next
        {
            let partition = self.peeks.partitions.of(keys::position(key));
            if self.eras.get(&partition).map_or(0, |it| it.0) != eras.from {
                self.eras.insert(partition, (eras.from, stamp));
            }
        }
        let upto = match (&next, chore) {
            (Next::Chore(Chore::Release { upto, .. } | Chore::Close { upto, .. }), _)
            | (Next::Nothing, Chore::Ack { upto, .. } | Chore::Close { upto, .. }) => *upto,
            (Next::Nothing, _) => Stamp::ZERO,
            _ => Stamp::LIMIT,
        };
        match next {
            // A message was announced after the chore had run.
            _ if task.heard > upto => self.go_on(key, Next::Wait(Duration::ZERO)),
            Next::Wait(pause) if pause > RETRY_MAX && self.tasks.is_crowded(key) => {
                self.leave_to_peeks(key)
            }
            next => self.go_on(key, next),
        }
    }

    fn end_step(&mut self, key: &Bytes, reply: Reply, out: &mut Outbox<OutOf<Self>>) {
        let Some(task) = self.tasks.get(key) else { return };
        let mut say = |event| out.push(Out::Event(event));
        let (chore, at) = match (&task.step, reply) {
            (Step::Deliver(run), Reply::Delivered { upto, ran, refused, error }) => {
                self.counts.messages += u64::from(ran);
                self.counts.refused += u64::from(refused);
                if let Some((sent, _)) = run.messages.first().filter(|_| ran > 0) {
                    say(Event::Delivered(Duration::from_millis(
                        self.now.wall.0.saturating_sub(sent.wall().0),
                    )));
                }
                if let Some((_, error)) = &error {
                    self.counts.failed += 1;
                    let Pair { from, to } = ChannelKey(key).pair();
                    let what = format!("a message from {from} to {to}");
                    say(Event::Failed { what, error: error.to_string() });
                }
                // The mark may be of a channel that was lost together with a majority.
                let last = run.messages.last().map_or(Stamp::ZERO, |it| it.0);
                let at = match () {
                    // The last acknowledgement has waited too long, or was lost.
                    () if ran == 0 && error.is_none() => Some(Instant(0)),
                    () if upto < last || run.has_more || task.heard > last => Some(self.now.tick),
                    () => None,
                };
                (Chore::Ack { upto: upto.min(last), eras: run.eras, error }, at)
            }
            (Step::Deliver(_), Reply::Stale { floor, era }) => {
                task.was_stale = true;
                (Chore::Read { floor, era: Some(era) }, None)
            }
            (Step::Start(job), Reply::Claimed(letter)) => {
                let JobName::Effect(id) = job.name else {
                    unreachable!("only effects are claimed")
                };
                return say(Event::Effect(StartedEffect {
                    ticket: key.clone(),
                    id,
                    of: job.of.clone(),
                    letter,
                }));
            }
            (Step::Start(job) | Step::Finish(job, _), reply) => {
                let (is_timer, is_early) = (job.is_timer(), matches!(reply, Reply::Early));
                match reply {
                    Reply::Fired { due, is_refused } => {
                        self.counts.timers += 1;
                        self.counts.refused += u64::from(is_refused);
                        say(Event::Fired(
                            due,
                            Duration::from_millis(self.now.wall.0.saturating_sub(due.0)),
                        ));
                    }
                    Reply::PutOff { error, is_parked } => {
                        self.counts.failed += 1;
                        let (what, parked) = (
                            if is_timer { "a timer" } else { "an effect" },
                            if is_parked { ", now parked," } else { "" },
                        );
                        say(Event::Failed { what: format!("{what} of {}{parked}", job.of), error });
                    }
                    _ => {
                        self.counts.effects +=
                            u64::from(matches!(task.step, Step::Finish(_, Ok(_))))
                    }
                }
                let job = job.clone();
                let is_again = std::mem::take(&mut task.heard) != Stamp::ZERO;
                task.step = Step::Start(job);
                match is_early {
                    true => self.try_again(key),
                    false if is_again => self.tasks.plan(key, self.now.tick),
                    false => self.tasks.remove(key),
                }
                self.effects_running -= usize::from(!is_timer);
                return;
            }
            (Step::Deliver(_) | Step::Chore(_), _) => return self.try_again(key),
        };
        self.go_on(key, Next::Chore(chore));
        at.into_iter().for_each(|at| self.tasks.plan(key, at));
    }
}

/// The next turn of the partition with `position`. Each has one in `every`.
fn next_multiple(now: Instant, every: Duration, partitions: Partitions, position: Key) -> Instant {
    let every = every.as_nanos() as u64;
    let offset = every / TURNS * (u64::from(partitions.of(position).0) % TURNS);
    Instant((now.0 + offset + 1).next_multiple_of(every) - offset)
}
