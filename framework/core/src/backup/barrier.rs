//! The rounds that make one snapshot of many registers.

use std::collections::BTreeSet;

use crate::backup::{Command, Lost, Reply};
use crate::id::PartitionId;
use crate::key::Partitions;

/// A partition, and the replica count of one of its registers.
pub type Register = (PartitionId, u8);

/// One attempt at a snapshot. After a failure, its caller sends [`Command::End`] to all its registers.
#[derive(Debug)]
pub struct Barrier {
    id: u64,
    partitions: Partitions,
    hold_ms: u32,
    undeclared: Vec<u32>,
    registers: BTreeSet<Register>,
    unprepared: Vec<Register>,
    /// How many commands of this round have no reply yet.
    awaited: usize,
    phase: Phase,
}

/// The last round that has begun.
#[derive(Clone, Copy, Debug)]
enum Phase {
    Prepare,
    Mark,
    Confirm,
}

impl Barrier {
    /// An attempt with an `id` that no other has. See [`Command::Prepare`] for the `undeclared` apps.
    #[must_use]
    pub fn new(
        (id, hold_ms): (u64, u32),
        partitions: Partitions,
        registers: BTreeSet<Register>,
        undeclared: Vec<u32>,
    ) -> Self {
        let (unprepared, phase) = (registers.iter().copied().collect(), Phase::Prepare);
        Self { id, partitions, hold_ms, undeclared, registers, unprepared, awaited: 0, phase }
    }

    /// Begins the next round: a command, and the registers that get it. `None` means that the snapshot is taken.
    ///
    /// # Panics
    /// When a reply of the last round is missing.
    pub fn next_round(&mut self) -> Option<(Command, Vec<Register>)> {
        assert_eq!(self.awaited, 0, "a round begins when the one before has ended");
        let Self { id, hold_ms, .. } = *self;
        let round = match self.phase {
            Phase::Prepare if !self.unprepared.is_empty() => {
                let undeclared = self.undeclared.clone();
                (Command::Prepare { undeclared }, std::mem::take(&mut self.unprepared))
            }
            Phase::Prepare => {
                self.phase = Phase::Mark;
                let partitions = self.partitions.count();
                (Command::Mark { id, partitions, hold_ms }, self.registers())
            }
            Phase::Mark => {
                self.phase = Phase::Confirm;
                (Command::Confirm(id), self.registers())
            }
            Phase::Confirm => return None,
        };
        self.awaited = round.1.len();
        Some(round)
    }

    /// Takes the reply of one register of `partition`.
    ///
    /// # Errors
    /// Why the attempt has failed.
    pub fn take(&mut self, partition: PartitionId, reply: Reply) -> Result<(), Lost> {
        match reply {
            Reply::Lost(lost) => return Err(lost),
            Reply::Registers(counts) => {
                let found = counts.into_iter().map(|n| (partition, n));
                self.unprepared.extend(found.filter(|it| self.registers.insert(*it)));
            }
            Reply::Done | Reply::Page { .. } | Reply::Found { .. } => {}
        }
        self.awaited -= 1;
        Ok(())
    }

    /// Its registers so far, in order.
    #[must_use]
    pub fn registers(&self) -> Vec<Register> {
        self.registers.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_register_that_is_reported_is_prepared_before_any_is_marked() {
        let (one, registers) = (PartitionId(0), [(PartitionId(0), 3)].into());
        let mut barrier = Barrier::new((7, 100), Partitions::default(), registers, vec![9]);
        let mut rounds = Vec::new();
        while let Some((command, registers)) = barrier.next_round() {
            rounds.push((matches!(command, Command::Prepare { .. }), registers.len()));
            registers.iter().for_each(|_| barrier.take(one, Reply::Registers(vec![2, 3])).unwrap());
        }
        assert_eq!(rounds, [(true, 1), (true, 1), (false, 2), (false, 2)]);
    }
}
