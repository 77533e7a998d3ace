//! Changes: commands that the owners of a key agree on, so that they are linearizable.
//!
//! The protocol is CASPaxos (Rystsov, *CASPaxos: Replicated State Machines without logs*, 2018). A
//! partition has one **register** for each replica count in use. The register's value is the last
//! **batch** of changes: the records that they wrote, and their replies. Earlier batches exist only
//! as records in the tables, so there is no log to keep or to replay.
//!
//! Every owner is an **acceptor** (`register.rs`, `replica/accept.rs`). One owner, usually the
//! primary, is the **proposer** (`coordinator/proposer.rs`). It prepares a ballot once. From then on
//! it runs the waiting commands on its own records, and proposes their writes as one batch. That is
//! one round trip. When a majority has accepted, the batch is **decided**: the proposer applies it to
//! its table, tells the others to do so, and answers the clients.
//!
//! # Why it is safe
//!
//! A *majority* is one of the first `n` owners. While the partition moves, it is also one of the
//! targets.
//!
//! 1. **A batch is atomic.** It is accepted whole and applied whole. A command may write any records
//!    of its partition, so all keys with one hash tag change as one.
//! 2. **A ballot belongs to one run of one owner, in one layout.** An acceptor promises a ballot
//!    only once, and only if it is the highest that the acceptor has seen. The promise is on disk
//!    before it is sent. Ballots of a later layout are higher.
//! 3. **A [`Slot`] has one batch for ever.** A proposer numbers its proposals, and has one in flight
//!    at a time. A proposal that fails is never replaced under its number: the proposer withdraws it
//!    under the next number, or gives up its ballot.
//! 4. **An acceptor refuses a ballot below its promise.** So once a majority has promised a ballot, no
//!    lower one decides anything that this majority has not reported.
//! 5. **Accepted is not decided.** An accepted batch lies beside the table. Reads and repairs never
//!    see it, and only its proposer counts the votes. Every record in a table is therefore decided.
//! 6. **Who accepts a batch has applied the one before.** A proposal names the last decided slot. An
//!    acceptor that lacks that slot is sent its records. So every decided batch but the last is in
//!    the tables of a majority, and the last is at least accepted by a majority.
//! 7. **A new proposer first finishes the highest slot** that the promises report, under its own
//!    ballot. If any batch was decided and is not yet applied, it is this one.
//! 8. **A command runs on current records.** A new proposer copies what it lacks from enough owners
//!    to meet every majority. Until then it **checks** each command's reads with a majority, and runs
//!    the command again if any owner has a newer record.
//! 9. **A change that writes nothing is proposed too.** A proposer that was outbid without knowing it
//!    has old records, and must not answer from them. Only a command that *cannot* write may run as a [`Query`].
//! 10. **A command takes effect once.** The node that its client asked gives it a [`Ticket`], and may
//!     send it to several owners. A batch has a [`Receipt`] for each of its commands. Receipts are
//!     applied, reported and carried like records, so a proposer knows them all, and answers a command
//!     that it meets again from its receipt.
//! 11. **A read asks a majority**, which meets the one that accepted the last batch. If a replica has
//!     an undecided write to a record that it read, the read has an empty batch decided, and starts
//!     again. By 6, all that was decided before the read is then in the tables of a majority. A replica
//!     that has dropped a batch without learning its fate has a **horizon**, and the same happens if
//!     another replica answered from before that horizon.
//! 12. **Lost memory.** An owner without its records comes back under a new layout, and does not vote
//!     until it has copied enough others to meet every majority. The first page of a copy brings the
//!     source's registers, and the higher slot stays. A target copies in the same way before it becomes
//!     an owner. If too few others are left, a [generation](crate::ring::Ring::generation) begins.
//! 13. **Clocks.** If a command finds a record expired, the check asks a majority for its clocks. The
//!     command waits until they all agree. An acceptor that has swept the record agrees, even if its clock was set back.
//! 14. **No proposal builds on the records of a higher ballot.** A repair may bring an outbid
//!     proposer such records. An acceptor may lack them, and a generation would finish the batch on its state. So if a
//!     repair has brought records that are later than the last batch, the proposer first has an empty batch decided.
//!     That fails if it is outbid.
//!
//! # Beside plain writes
//!
//! In a namespace that is not agreed, a record may also get plain writes, which the proposer may not
//! have seen. A change there is **mixed**. Its reads are always checked, and the records that it read
//! are written back to a majority. Its writes keep the version of what they replace, and take a later
//! touch. So a change stands directly after the write that it read, and before every later write. A change of a
//! missing key is written at the fence, and its check shuts out the plain writes below that (`replica/checked.rs`).
//!
//! An undecided batch may hold a record with an old version. Its acceptors therefore hold back the
//! collection of tombstones, which relies on no such record appearing (`replica/collect.rs`). Its proposer does so from the
//! moment that it computes the batch.

mod ballot;
mod batch;
mod message;
mod query;
mod receipts;
mod register;
pub(crate) mod splice;
mod task;

pub use ballot::{Ballot, Slot};
pub use batch::Batch;
pub(crate) use batch::{BULKY_BYTES, transfer_time};
pub use message::{
    ChangeRequest, Check, Checked, Previous, ReadVote, Relayed, Snapshot, Step, Vote, Voted,
};
pub use query::{Query, QueryAnswer, QueryAnswers, QueryResult};
pub use receipts::{Receipt, Ticket};
pub(crate) use receipts::{Receipts, Seen};
pub use register::Registers;
pub(crate) use register::{Accepting, Register};
pub use splice::{Spliced, Splicing};
pub use task::{Command, Computed, Job, Ran, Task, TaskResult};

/// The first wire version that has changes.
pub const WIRE_MIN: u32 = 4;
