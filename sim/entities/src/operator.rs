//! An operator who backs the entities up and restores them, again and again, as `peer-ring backup` and `restore` do.
//!
//! A snapshot is a state that the cluster has had. So whatever holds for every run also holds after its restore.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::app::{App, decode};
use peer_ring_core::backup::{Barrier, Command, Range, Reply, Step, unpack};
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{AppId, PartitionId};
use peer_ring_core::key::Partitions;
use peer_ring_core::ring::Ring;
use peer_ring_entities::EntityApp;
use peer_ring_sim_core::world::time::Time;
use peer_ring_sim_core::world::{NodeIndex, World};

/// The jobs in their order, which repeats.
const JOBS: [Stage; 4] = [Stage::Mark, Stage::Close, Stage::Close, Stage::CloseSome];
/// No courier's command has such a number.
const FIRST_NUMBER: u64 = 1 << 56;
/// It begins no job after this. A change of partitions waits for restores, and must come to its end.
const LAST_JOB_AT: Time = Time(10_000_000_000);
const HOLD_MS: u32 = 500;
const TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The operator of one run.
#[derive(Default)]
pub(crate) struct Operator {
    /// The node that it asks, and the start of that node.
    node: Option<(NodeIndex, u32)>,
    armed: Option<Time>,
    /// It sends nothing before this time.
    resumes_at: Option<Time>,
    job: Option<Job>,
    jobs_done: usize,
    /// The packed records of the last backup.
    saved: Vec<Bytes>,
    unsent: Vec<(Command, PartitionId)>,
    asked: BTreeMap<u64, (Command, PartitionId)>,
    count: u64,
}

/// One attempt at a backup or a restore.
struct Job {
    id: u64,
    partitions: Partitions,
    n: u8,
    stage: Stage,
    barrier: Barrier,
    pages: Vec<Bytes>,
    is_lost: bool,
}

/// A round of commands. The next begins when all have succeeded.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Mark,
    Read,
    End,
    Close,
    Clear,
    Load,
    /// A restore that finds records in some partitions, and gives up.
    CloseSome,
    Open,
}

impl Operator {
    /// Whether no job is under way.
    pub fn is_idle(&self) -> bool {
        self.job.is_none()
    }

    /// Takes a reply, if it is to one of its commands.
    pub fn take(&mut self, now: Time, number: u64, reply: &Result<Bytes, Failure>) {
        let (Some((command, partition)), Some(job)) = (self.asked.remove(&number), &mut self.job)
        else {
            return;
        };
        let Ok(reply) = reply else {
            self.unsent.push((command, partition));
            // That node may have left the ring.
            self.node = self.node.filter(|_| !number.is_multiple_of(8));
            self.resumes_at = Some(now + RETRY_PAUSE);
            return;
        };
        match decode(reply).expect("a proposer answers in that encoding") {
            Reply::Lost(_) => job.is_lost = true,
            Reply::Page { records, next } => {
                job.pages.push(records);
                self.unsent.extend(next.map(|from| (job.command(from), partition)));
            }
            reply if job.stage == Stage::Mark => _ = job.barrier.take(partition, reply),
            _ => {}
        }
    }

    /// Goes on at a running `node`, unless it has another. With a `pause` between them, it begins new jobs.
    pub fn work(&mut self, world: &mut World, node: NodeIndex, pause: Option<Duration>) {
        let (now, own) = (world.now().at, (node, world.starts(node)));
        let pause = pause.filter(|_| now < LAST_JOB_AT);
        let ring = world.view(node).and_then(|it| it.ring.clone());
        let Some(ring) = ring.filter(|_| world.is_named(node)) else { return };
        if self.node.is_none_or(|(it, start)| !world.is_up(it) || world.starts(it) != start) {
            (self.node, self.armed) = (Some(own), None);
            self.unsent.extend(std::mem::take(&mut self.asked).into_values());
        }
        if self.node != Some(own) {
            return;
        }
        let at = *self.resumes_at.get_or_insert(now + pause.unwrap_or_default());
        if now < at {
            self.armed.take_if(|it| *it <= now);
            let at = world.clock(node).tick + at.since(now).max(Duration::from_millis(1));
            return world.wake_service(node, at, &mut self.armed);
        }
        if self.job.is_none() && pause.is_some() {
            self.begin(&ring);
        }
        while self.job.is_some() && self.unsent.is_empty() && self.asked.is_empty() {
            self.next_round(&ring);
        }
        let Some(job) = &self.job else {
            self.resumes_at = None;
            return;
        };
        for (command, partition) in self.unsent.drain(..) {
            self.count += 1;
            let ask = command.ask(job.partitions, (partition, job.n), TIMEOUT);
            self.asked.insert(FIRST_NUMBER + self.count, (command, partition));
            world.ask_for_service(node, FIRST_NUMBER + self.count, ask);
        }
    }

    fn begin(&mut self, ring: &Ring) {
        self.count += 1;
        let (id, partitions, n) = (FIRST_NUMBER + self.count, ring.partitions(), ring.register(3));
        let registers = partitions.iter().map(|it| (it, n)).collect();
        let barrier = Barrier::new((id, HOLD_MS), partitions, registers, Vec::new());
        let stage = JOBS[self.jobs_done % JOBS.len()];
        let job = Job { id, partitions, n, stage, barrier, pages: Vec::new(), is_lost: false };
        self.unsent = job.round(&self.saved);
        self.job = Some(job);
    }

    fn next_round(&mut self, ring: &Ring) {
        let Some(job) = &mut self.job else { return };
        job.stage = match job.stage {
            Stage::Mark | Stage::Read if job.is_lost => Stage::End,
            Stage::End if job.is_lost => return self.job = None,
            // Gates may be closed, so it cannot wait for its next turn.
            _ if job.is_lost => return self.begin(ring),
            Stage::Mark => match job.barrier.next_round() {
                Some((command, all)) => {
                    return self.unsent.extend(all.into_iter().map(|it| (command.clone(), it.0)));
                }
                None => Stage::Read,
            },
            Stage::Read => {
                self.saved = std::mem::take(&mut job.pages);
                Stage::End
            }
            Stage::Close => Stage::Clear,
            Stage::Clear => Stage::Load,
            Stage::Load | Stage::CloseSome => Stage::Open,
            Stage::End | Stage::Open => {
                self.jobs_done += 1;
                return self.job = None;
            }
        };
        self.unsent = job.round(&self.saved);
    }
}

impl Job {
    /// The first commands of its stage. Those of [`Stage::Mark`] come from the barrier.
    fn round(&self, saved: &[Bytes]) -> Vec<(Command, PartitionId)> {
        let all = self.partitions.iter();
        match self.stage {
            Stage::Mark => Vec::new(),
            Stage::Load => {
                let mut loads = BTreeMap::<_, Vec<u8>>::new();
                let position = EntityApp::POSITION.expect("entities have positions");
                for record in saved.iter().flat_map(|it| unpack(it).expect("a page is whole")) {
                    record.pack(loads.entry(self.partitions.of(position(record.key))).or_default());
                }
                loads.into_iter().map(|(at, it)| (self.command(it.into()), at)).collect()
            }
            _ => all.map(|it| (self.command(Bytes::new()), it)).collect(),
        }
    }

    /// The command of its stage. `bytes` are the first key, or the records of a load.
    fn command(&self, bytes: Bytes) -> Command {
        let (&Self { id, partitions, .. }, app) = (self, AppId::of(EntityApp::NAME).0);
        let step = match self.stage {
            Stage::Mark => unreachable!("the barrier makes those"),
            Stage::Read => {
                return Command::Read(id, Range { app, from: bytes, ..Range::default() });
            }
            Stage::End => return Command::End(id),
            Stage::Close => Step::Close { replaces: true },
            Stage::CloseSome => Step::Close { replaces: false },
            Stage::Clear => Step::Clear(bytes),
            Stage::Load => Step::Load(bytes),
            Stage::Open => Step::Open,
        };
        Command::Restore { id, app, partitions: partitions.count(), step }
    }
}
