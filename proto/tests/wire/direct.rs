//! The frequent messages are written and read without prost. It must agree on every one of them.

use std::sync::Arc;

use bytes::Bytes;
use peer_ring_core::change::{
    Ballot, Batch, ChangeRequest, Previous, ReadVote, Receipt, Relayed, Slot, Step, Ticket,
};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, NamespaceId, NodeId, PartitionId, RequestId};
use peer_ring_core::peer::{Body, Message, Request, Response};
use peer_ring_proto::{Frame, Packer, QueueLimits, RawFrame, WireLimits, WireVersion};
use peer_ring_proto::{decode, encode};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use crate::arbitrary::{bytes, entries, number, request, version};
use crate::properties::{damage, damaged};

/// A field that no version has. Only prost skips it.
const UNKNOWN: [u8; 3] = [0xa0, 0x06, 1];

fn slot() -> impl Strategy<Value = Slot> {
    let any =
        (number(), number()).prop_map(|(ballot, number)| Slot { ballot: Ballot(ballot), number });
    prop_oneof![Just(Slot::default()), any]
}

fn ticket() -> impl Strategy<Value = Ticket> {
    [number(), number(), number()].prop_map(|[origin, number, floor]| Ticket {
        origin: NodeId(origin),
        number,
        floor,
    })
}

fn change() -> impl Strategy<Value = Request> {
    let receipt = (ticket(), option::of(bytes(200)), any::<u32>())
        .prop_map(|(ticket, reply, keep_ms)| Receipt { ticket, reply, keep_ms });
    let batch = (entries(), vec(receipt, 0..3), 0..Stamp::LIMIT.0).prop_map(
        |(writes, receipts, latest)| Arc::new(Batch { writes, receipts, latest: Stamp(latest) }),
    );
    let propose = (slot(), number(), batch).prop_map(|(slot, number, batch)| Step::Propose {
        slot,
        previous: Previous::Slot(Slot { number, ..slot }),
        batch,
    });
    (any::<u16>(), 1..=16_u8, prop_oneof![propose, slot().prop_map(Step::Decide)]).prop_map(
        |(it, n, step)| Request::Change(ChangeRequest { partition: PartitionId(it), n, step }),
    )
}

/// Any request, with the fields that version 4 has added.
fn other_request() -> impl Strategy<Value = Request> {
    let relayed = (option::of(ticket()), 0..=Relayed::DETOURS_MAX)
        .prop_map(|(ticket, detours)| Box::new(Relayed { ticket, detours }));
    (request(), option::of(1..=16_u8), option::of(number()), option::of(relayed)).prop_map(
        |(mut request, register, id, relayed)| {
            match &mut request {
                Request::Execute(execute) => execute.register = register,
                Request::Forward { namespace, change, .. } => {
                    (*namespace, *change) = (id.map(NamespaceId), relayed);
                }
                _ => {}
            }
            request
        },
    )
}

fn response() -> impl Strategy<Value = Response> {
    let vote = (slot(), slot(), any::<bool>()).prop_map(|(slot, horizon, is_undecided)| ReadVote {
        slot,
        horizon,
        is_undecided,
    });
    prop_oneof![
        Just(Response::Applied),
        bytes(200).prop_map(|reply| Response::Forwarded(Ok(reply))),
        (bytes(200), bytes(3), vote).prop_map(|(reply, seen, vote)| Response::Executed {
            reply,
            seen,
            vote
        }),
    ]
}

fn message() -> impl Strategy<Value = Message> {
    let id = || number().prop_map(RequestId);
    let request = prop_oneof![1 => change(), 3 => other_request()];
    let body = prop_oneof![
        3 => (id(), request).prop_map(|(id, request)| Body::Request { id, request }),
        1 => (id(), response()).prop_map(|(id, response)| Body::Response { id, response }),
    ];
    (number(), body).prop_map(|(epoch, body)| Message { epoch: Epoch(epoch), body })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn they_are_written_as_prost_writes_them(message in message(), version in version()) {
        let by_prost = Frame::Batch(vec![message.clone()]).encode(version);
        let mut packer = Packer::new(&WireLimits::default(), version, QueueLimits::default());
        packer.push(message.clone()).unwrap();
        prop_assert_eq!(&packer.pop().unwrap(), &by_prost);
        prop_assert_eq!(RawFrame::of(message, version), by_prost);
    }

    #[test]
    fn they_are_read_as_they_were(message in message()) {
        let bytes = encode(&message, WireVersion::NEWEST);
        prop_assert_eq!(decode(bytes, &WireLimits::default()), Ok(message));
    }

    #[test]
    fn damaged_ones_are_read_as_prost_reads_them(message in message(), damages in vec(damage(), 1..3)) {
        let bytes = damaged(&encode(&message, WireVersion::NEWEST), &damages);
        let for_prost = Bytes::from([&UNKNOWN[..], &bytes].concat());
        prop_assert_eq!(decode(bytes, &WireLimits::default()), decode(for_prost, &WireLimits::default()));
    }
}
