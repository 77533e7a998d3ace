//! Builds small single-key histories for the checkers' control tests.

use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, NodeId};
use peer_ring_core::record::Version;
use peer_ring_sim_core::world::NodeIndex;
use peer_ring_sim_core::world::time::{Moment, Time};

use crate::history::{Call, Done, History, Operation, Outcome};

/// The version with this stamp; zero means no value.
pub fn version(stamp: u64) -> Version {
    Version { epoch: Epoch(stamp.min(1)), stamp: Stamp(stamp), node: NodeId(stamp.min(1)) }
}

/// A successful call by client 0, with the version it read or wrote. Clock times equal event
/// numbers.
pub fn done(span: (u64, u64), call: Call, found: Option<u64>, stamp: u64) -> Operation {
    let outcome = Outcome::Done(Done {
        returned: moment(span.1),
        latest_wall: Wall(span.1),
        earliest_wall: Wall(span.0),
        found,
        version: version(stamp),
    });
    asked(span.0, call, outcome)
}

/// A call by client 0 with an unknown outcome.
pub fn unknown(invoked: u64, call: Call) -> Operation {
    asked(invoked, call, Outcome::Unknown)
}

/// The same operation by another client at another node.
pub fn by(client: u32, operation: Operation) -> Operation {
    let node = NodeIndex(u8::try_from(client).expect("a small number"));
    Operation { client, node, ..operation }
}

/// A write without expiry.
pub fn put(value: u64) -> Call {
    Call::Put { value, expires: None }
}

/// A write that expires at `wall`.
pub fn put_until(value: u64, wall: u64) -> Call {
    Call::Put { value, expires: Some(Wall(wall)) }
}

/// Runs a checker on these operations and returns the first line of its message.
pub fn verdict(
    check: fn(&History) -> Result<(), super::Violation>,
    operations: Vec<Operation>,
) -> Result<(), String> {
    let mut history = History::default();
    for operation in operations {
        history.begin(operation);
    }
    check(&history).map_err(|violation| violation.text.lines().next().unwrap_or("").to_owned())
}

fn asked(invoked: u64, call: Call, outcome: Outcome) -> Operation {
    let invoked = moment(invoked);
    let (id, client, node, key) = (0, 0, NodeIndex(0), 0);
    Operation { id, client, node, key, call, invoked, outcome, given_up: None, replaces: None }
}

fn moment(event: u64) -> Moment {
    Moment { event, at: Time(event) }
}

/// The version of the write of call `id`, in the samples of causal namespaces and of siblings.
pub(crate) fn level_version(id: u32) -> Version {
    Version { stamp: Stamp(id.into()), ..Version::NONE }
}

/// The value of call `id`, in the same samples.
pub(crate) fn level_found(id: u32) -> peer_ring_kv_core::Found {
    peer_ring_kv_core::Found {
        value: crate::values::value(id, 8),
        version: level_version(id),
        expires: None,
    }
}

/// Calls that follow each other, numbered from one: each with its client, its words and its reply.
pub(crate) fn level_entries(
    calls: impl Iterator<Item = (u32, &'static str, peer_ring_kv_core::Reply)>,
) -> Vec<peer_ring_sim_core::subject::EntryOf<crate::Store>> {
    use peer_ring_sim_core::subject::journal::{Entry, Outcome};
    let at = |event: u32| Moment { event: event.into(), ..Moment::default() };
    let entry = |(id, (client, words, reply))| {
        let call = crate::words::call(words).unwrap();
        let reply = crate::Reply::Store { key: call.key(), reply };
        let (wall, earliest_wall, latest_wall) = Default::default();
        let outcome = Outcome::Done { returned: at(2 * id + 1), earliest_wall, latest_wall, reply };
        let node = NodeIndex(0);
        Entry { id, client, node, call, wall, invoked: at(2 * id), outcome, given_up: None }
    };
    (1..).zip(calls).map(entry).collect()
}
