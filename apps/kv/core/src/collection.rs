//! **Collections**: lists, hashes, sets, sorted sets, streams and queues, each under one key.
//!
//! A collection is a B-tree of [entries](tree::Tree). Its root lies in the key's own record, the **head**. So
//! whatever lists, counts, expires or deletes keys sees one key, and a small collection is one record. The other
//! **pages** are records in the same partition. A page holds up to 2 KiB of entries, or one larger entry. A command
//! reads and writes only the pages on its way.
//!
//! Every command is a [change](peer_ring_core::change), so a tree is never seen half written. Commands read pages by
//! their keys and never scan, so many of them share one batch.
//!
//! A head may be deleted, overwritten, evicted or expire without regard to its pages. These are then **orphans**,
//! which a sweep finds and deletes (`orphans.rs`). It also frees what a large removal has cut off (`detached.rs`).
//!
//! When a majority loses writes, a tree may be left with pages of different histories. `check.rs` finds that, and
//! `repair.rs` rebuilds the tree.
//!
//! | record | key | value |
//! |---|---|---|
//! | head | that of a string | [`MARK`], the fields of `Head` in postcard, the root page |
//! | page | `ff fc`, the namespace, the id, the page's number | see `head/page.rs` |
//! | anchor | the same, with the number 0 | the database and the key of the head |
//! | marker | the same, with 2^63 plus the number of a detached branch | one byte, zero |
//!
//! The namespace has its length in front. An id is the key's position, a stamp, and a counter of four bytes. Other
//! numbers in keys have eight bytes. All are big-endian.
//!
//! `head.rs` has the stored form, and `open_collection.rs` what commands work with. This module has what knows every
//! kind: dumps, checks and repairs.

mod call;
mod check;
mod dump;
mod frozen;
mod inspection;
mod orphans;
mod repair;
mod rules;
mod stream_rules;

pub(crate) use call::Ran;
pub use call::{Answer, Call};
#[doc(hidden)]
pub use check::{damage_of_lone_head, damaged_keys};
pub use dump::{Chunk, Dumped, Progress};
#[doc(hidden)]
pub use frozen::Frozen;
#[doc(hidden)]
pub use inspection::{Finding, Inspection};
pub(crate) use orphans::clear_pages;
pub use orphans::{Orphan, Orphans};

#[doc(hidden)]
pub use crate::head::bytes_of;
pub use crate::head::{CollectionError, Kind, MARK};
#[doc(hidden)]
pub use crate::open_collection::{entries, position_of_pages};
