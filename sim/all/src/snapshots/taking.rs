//! One snapshot, as a dialogue with a node: the rounds of the real barrier, two readings with a pause between, and its end.

use bytes::Bytes;
use peer_ring_core::app::{App, decode};
use peer_ring_core::backup::{self, Barrier, Command, Range, Register, unpack};
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{AppId, PartitionId};
use peer_ring_core::key::Partitions;
use peer_ring_sim_core::subject::Asking;
use peer_ring_sim_core::subject::dialogue::{Dialogue, Turn};

use super::{Counters, Reply, Values};

const READINGS: usize = 2;

pub struct Taking {
    n: u8,
    hold_ms: u32,
    /// From the first turn on.
    barrier: Option<(Barrier, Partitions)>,
    stage: Stage,
    /// The rest of the round, from its end.
    unsent: Vec<(Command, Register)>,
    asked: Register,
    id: u64,
    values: Values,
    readings: Vec<Values>,
}

/// What the commands of the round are for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Barrier,
    Pause,
    Read,
    End,
}

impl Taking {
    pub fn new(n: u8, hold_ms: u32) -> Self {
        let (unsent, values, readings) = Default::default();
        Self {
            n,
            hold_ms,
            barrier: None,
            stage: Stage::Barrier,
            unsent,
            asked: (PartitionId(0), n),
            id: 0,
            values,
            readings,
        }
    }

    /// Returns whether the snapshot goes on.
    fn take(&mut self, answer: &Result<Bytes, Failure>) -> bool {
        let (barrier, _) = self.barrier.as_mut().expect("it has asked");
        match answer.as_ref().map(|it| decode(it).expect("a proposer answers in that encoding")) {
            _ if self.stage == Stage::End => true,
            Ok(backup::Reply::Page { records, next }) => {
                for record in unpack(&records).expect("a page has whole records") {
                    self.values[usize::from(record.key[0])] =
                        decode(record.value).expect("it is a count");
                }
                let rest = next.map(|from| (self.read(from), self.asked));
                self.unsent.extend(rest);
                true
            }
            Ok(reply) => barrier.take(self.asked.0, reply).is_ok(),
            Err(_) => false,
        }
    }

    fn read(&self, from: Bytes) -> Command {
        Command::Read(self.id, Range { app: AppId::of(Counters::NAME).0, from, ..Range::default() })
    }

    fn begin(&mut self, stage: Stage, command: &Command, registers: Vec<Register>) {
        self.stage = stage;
        self.unsent = registers.into_iter().rev().map(|it| (command.clone(), it)).collect();
    }
}

impl Dialogue<Reply> for Taking {
    fn turn(
        &mut self,
        answer: Option<&Result<Bytes, Failure>>,
        asking: Asking<'_, Reply>,
    ) -> Turn<Reply> {
        let (id, app) = (u64::from(asking.id), AppId::of(Counters::NAME).0);
        if self.barrier.is_none() {
            self.id = id;
            let Some(ring) = asking.ring else { return Turn::Done(Reply::Read(Vec::new())) };
            let (partitions, n) = (ring.partitions(), ring.register(self.n));
            let registers = partitions.iter().map(|it| (it, n)).collect();
            self.barrier = Some((
                Barrier::new((id, self.hold_ms), partitions, registers, vec![app]),
                partitions,
            ));
        }
        let is_lost = answer.is_some_and(|it| !self.take(it));
        while is_lost && self.stage != Stage::End || self.unsent.is_empty() {
            let (barrier, _) = self.barrier.as_mut().expect("it was just made");
            let mut registers = barrier.registers();
            match self.stage {
                Stage::End => return Turn::Done(Reply::Read(std::mem::take(&mut self.readings))),
                _ if is_lost || self.readings.len() == READINGS => {
                    self.begin(Stage::End, &Command::End(id), registers);
                }
                Stage::Barrier => match barrier.next_round() {
                    Some((command, registers)) => self.begin(Stage::Barrier, &command, registers),
                    None => self.stage = Stage::Pause,
                },
                Stage::Pause => {
                    registers.dedup_by_key(|it| it.0);
                    self.begin(Stage::Read, &self.read(Bytes::new()), registers);
                }
                Stage::Read => {
                    self.readings.push(std::mem::take(&mut self.values));
                    self.stage = Stage::Pause;
                    return Turn::Pause(None);
                }
            }
        }
        let (command, register) = self.unsent.pop().expect("a round has begun");
        self.asked = register;
        let (_, partitions) = self.barrier.as_ref().expect("it was made");
        Turn::Ask(command.ask(*partitions, register, asking.timeout))
    }
}
