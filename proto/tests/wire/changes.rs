//! Samples of what version 4 adds, and what becomes of them on older links.

use std::sync::Arc;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::Plan;
use peer_ring_core::change::{
    Ballot, Batch, ChangeRequest, Check, Checked, Previous, ReadVote, Receipt, Relayed, Slot,
    Snapshot, Step, Ticket, Vote, Voted,
};
use peer_ring_core::failure::Failure;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{AppId, Epoch, NamespaceId, NodeId, PartitionId};
use peer_ring_core::peer::{Body, Message, PageMarks, Request, Response};
use peer_ring_core::record::Version;
use peer_ring_core::replica::Watermark;
use peer_ring_core::ring::{Parts, Ring};
use peer_ring_proto::{WireLimits, WireVersion, decode, encode};

use crate::rings;
use crate::samples::{self, Sample, entries, request, response};

const SLOT: Slot = Slot { ballot: Ballot(0x0007_0000_0022), number: 9 };
const TICKET: Ticket = Ticket { origin: NodeId(0x1122), number: 12, floor: 11 };

fn batch() -> Batch {
    let receipt = |reply| Receipt { ticket: TICKET, reply, keep_ms: 7_000 };
    let receipts = [Some("done".into()), Some(Bytes::new()), None].map(receipt).into();
    let mut writes = entries();
    writes.sort_by(|one, other| one.key.cmp(&other.key));
    Batch { writes, receipts, latest: Stamp(0x018b_cfe5_6800_0002) }
}

fn snapshot() -> Snapshot {
    Snapshot {
        promised: Ballot(0x0007_0000_0041),
        slot: SLOT,
        undecided: Some(batch().into()),
        decided: batch(),
    }
}

fn forward(ticket: Option<Ticket>) -> Message {
    let mut message = samples::forward(Plan::change(3));
    if let Body::Request { request: Request::Forward { namespace, change, .. }, .. } =
        &mut message.body
    {
        (*namespace, *change) =
            (Some(NamespaceId::of("default")), Some(Relayed { ticket, detours: 1 }.into()));
    }
    message
}

pub fn since_version_4() -> Vec<Sample> {
    let (partition, n) = (PartitionId(258), 3);
    let step = |step| request(Request::Change(ChangeRequest { partition, n, step }));
    let vote = |vote| response(Response::Voted(Voted { partition, n, vote }.into()));
    let propose =
        |previous| step(Step::Propose { slot: SLOT.next(), previous, batch: batch().into() });
    let fence = Watermark { epoch: Epoch(3), stamp: Stamp(4) };
    let mut read = samples::execute(None, true, "get".into());
    if let Body::Request { request: Request::Execute(execute), .. } = &mut read.body {
        execute.register = Some(3);
    }
    let probe = Version { stamp: Stamp::PROBE, ..Version::NONE };
    let read_vote = ReadVote { slot: SLOT.next(), horizon: SLOT, is_undecided: true };
    let marks = PageMarks { registers: vec![(3, snapshot())], ..PageMarks::default() };
    let page = Response::Copied {
        records: Vec::new(),
        upto: None,
        is_recovering: false,
        marks: Some(marks.into()),
    };
    let ring = Ring::from_parts(Parts {
        agreed: ["a", "default"].map(String::from).into(),
        ..rings::parts(rings::three())
    });
    vec![
        ("led", samples::forward(Plan::led(3, 1))),
        ("clocked", samples::forward(Plan::clocked(3))),
        ("probe", samples::execute(Some(probe), true, "put".into())),
        ("prepare", step(Step::Prepare(SLOT.ballot))),
        (
            "check",
            step(Step::Check(Check { reads: samples::held(), bases: entries(), fence }.into())),
        ),
        ("propose", propose(Previous::Slot(SLOT))),
        ("propose_with_previous", propose(Previous::Batch(batch().into()))),
        ("decide", step(Step::Decide(SLOT))),
        ("promise", vote(Vote::Promise(snapshot()))),
        ("first_promise", vote(Vote::Promise(Snapshot::default()))),
        (
            "checked",
            vote(Vote::Checked(Checked { newer: entries(), has_more: true, wall: Wall(5) })),
        ),
        ("outbid", vote(Vote::Outbid(SLOT.ballot))),
        ("behind", vote(Vote::Behind)),
        ("change", forward(Some(TICKET))),
        ("settle", forward(None)),
        ("register", read),
        (
            "vote",
            response(Response::Executed {
                reply: "found".into(),
                seen: Bytes::new(),
                vote: read_vote,
            }),
        ),
        ("registers", response(page)),
        ("old_wire", response(Response::Forwarded(Err(Failure::OldWire)))),
        ("agreed", rings::word(Body::Ring(Arc::new(ring.unwrap())))),
    ]
}

#[test]
fn no_change_reaches_an_older_node_as_a_command_that_it_would_run() {
    for (word, message) in
        since_version_4().into_iter().filter(|(word, _)| !["register", "agreed"].contains(word))
    {
        match decode(encode(&message, WireVersion::V3), &WireLimits::default()).unwrap().body {
            Body::Request { request: Request::Forward { app, .. }, .. } => {
                assert_eq!(app, AppId(0))
            }
            Body::Request { request: Request::Execute(execute), .. } => {
                assert_eq!(execute.app, AppId(0))
            }
            Body::Response { response, .. } => {
                assert!(!matches!(response, Response::Voted(_)), "{word}")
            }
            other => panic!("{word}: {other:?}"),
        }
    }
}
