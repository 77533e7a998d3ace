//! The compact form of frequent messages.

use std::sync::Arc;

use bytes::Bytes;
use peer_ring_core::actor::{Instant, Wall};
use peer_ring_core::app::Plan;
use peer_ring_core::change::{
    Ballot, Batch, ChangeRequest, Previous, Query, QueryAnswer, QueryAnswers, QueryResult,
    ReadVote, Receipt, Relayed, Slot, Spliced, Step, Ticket,
};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{AppId, Epoch, NamespaceId, NodeId, PartitionId, RequestId};
use peer_ring_core::key::Key;
use peer_ring_core::peer::{Body, Entry, Execute, GivenStamp, Message, Request, Response};
use peer_ring_core::record::{Freshness, Record, Version};
use peer_ring_proto::{Frame, Packer, QueueLimits, RawFrame, WireLimits, WireVersion};
use peer_ring_proto::{WireError, decode, encode, wire};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use prost::Message as _;

use crate::arbitrary::{bytes, entries, number, request};
use crate::properties::{damage, damaged};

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
    let propose =
        (slot(), number(), batch, entries()).prop_map(|(slot, number, batch, splices)| {
            let previous = Slot { number, ..slot };
            match splices.is_empty() {
                true => Step::Propose { slot, previous: Previous::Slot(previous), batch },
                false => Step::Splice {
                    slot,
                    previous,
                    batch: Spliced { rest: Batch::clone(&batch), splices }.into(),
                },
            }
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

fn queries() -> impl Strategy<Value = Request> {
    let command = option::of((any::<u32>().prop_map(AppId), bytes(200)));
    let query = (any::<u16>(), 1..=16_u8, number(), command).prop_map(|(it, n, epoch, command)| {
        Query { partition: PartitionId(it), n, epoch: Epoch(epoch), command }
    });
    vec(query, 0..4).prop_map(Request::Query)
}

fn answers() -> impl Strategy<Value = Response> {
    let answer = prop_oneof![
        Just(QueryAnswer::Declined),
        number().prop_map(|it| QueryAnswer::Promised(Ballot(it))),
        (number(), bytes(200), number()).prop_map(|(ballot, reply, expired)| {
            QueryAnswer::Ran(QueryResult { ballot: Ballot(ballot), reply, expired: Wall(expired) })
        }),
    ];
    (vec(answer, 0..4), number(), any::<u8>()).prop_map(|(answers, wall, shards)| {
        Response::Queried(QueryAnswers { answers, wall: Wall(wall), shards })
    })
}

fn response() -> impl Strategy<Value = Response> {
    let vote = (slot(), slot(), any::<bool>()).prop_map(|(slot, horizon, is_undecided)| ReadVote {
        slot,
        horizon,
        is_undecided,
    });
    prop_oneof![
        Just(Response::Applied),
        answers(),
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
    let request = prop_oneof![1 => change(), 1 => queries(), 3 => other_request()];
    let body = prop_oneof![
        3 => (id(), request).prop_map(|(id, request)| Body::Request { id, request }),
        1 => (id(), response()).prop_map(|(id, response)| Body::Response { id, response }),
    ];
    (number(), body).prop_map(|(epoch, body)| Message { epoch: Epoch(epoch), body })
}

fn packer(limits: &WireLimits, protocol: u32) -> Packer {
    Packer::new(limits, WireVersion::V6, QueueLimits::default()).under(protocol)
}

fn packed(messages: &[Message], protocol: u32) -> RawFrame {
    let mut packer = packer(&WireLimits::default(), protocol);
    messages.iter().for_each(|message| packer.push(message.clone()).unwrap());
    packer.pop().unwrap()
}

fn unpacked(frame: RawFrame, limits: &WireLimits) -> Result<Frame, WireError> {
    Frame::decode(frame, WireVersion::V6, limits)
}

/// The compact form of a message, without its frame.
fn compact(message: &Message) -> Option<Vec<u8>> {
    let frame = wire::Frame::decode(packed(std::slice::from_ref(message), 7).0).unwrap();
    let Some(wire::frame::Body::Batch(batch)) = frame.body else { panic!("{frame:?}") };
    batch.compact.first().map(|it| it.to_vec())
}

/// A frame with a valid checksum around any bytes.
fn framed(compact: &[u8]) -> RawFrame {
    let batch = wire::Batch { messages: Vec::new(), compact: vec![compact.to_vec().into()] };
    let mut frame = wire::Frame { body: Some(wire::frame::Body::Batch(batch)), checksum: None };
    frame.checksum = Some(xxhash_rust::xxh3::xxh3_64(&frame.encode_to_vec()));
    RawFrame(frame.encode_to_vec().into())
}

/// A message of each kind, with a number of its own in each field.
fn samples() -> Vec<Message> {
    let (slot, id) = (Slot { ballot: Ballot(3), number: 4 }, RequestId(2));
    let (partition, app, command) = (PartitionId(5), AppId(6), Bytes::from("c"));
    let version = Version { epoch: Epoch(7), stamp: Stamp(8), node: NodeId(9) };
    let entry = |touched, expires, value| Entry {
        key: "k".into(),
        record: Record {
            freshness: Freshness { version, touched: Stamp(touched), expires },
            value,
        },
    };
    let ticket = Ticket { origin: NodeId(10), number: 11, floor: 12 };
    let receipts = vec![Receipt { ticket, reply: Some("r".into()), keep_ms: 13 }];
    let rest = Batch { writes: vec![entry(14, 15, None)], receipts, latest: Stamp(16) };
    let batch = Spliced { rest, splices: vec![entry(0, 0, Some("v".into()))] }.into();
    let change = |step| Request::Change(ChangeRequest { partition, n: 3, step });
    let requests = [
        change(Step::Decide(slot)),
        change(Step::Splice { slot, previous: Slot { number: 17, ..slot }, batch }),
        Request::Forward {
            app,
            key: Key::at(18),
            plan: Plan::write(3, 2),
            command: command.clone(),
            timeout_ms: 19,
            until: Some(Instant(20)),
            stamp: Some(GivenStamp { version, is_second: true }),
            namespace: Some(NamespaceId(21)),
            change: Some(Relayed { ticket: Some(ticket), detours: 2 }.into()),
        },
        Request::Query(vec![Query {
            partition,
            n: 3,
            epoch: Epoch(22),
            command: Some((app, command.clone())),
        }]),
        Request::Execute(Execute {
            partition,
            app,
            command,
            stamp: Some(version),
            wants_seen: true,
            register: Some(3),
        }),
    ];
    let ran =
        QueryAnswer::Ran(QueryResult { ballot: Ballot(23), reply: "r".into(), expired: Wall(24) });
    let answers = vec![QueryAnswer::Declined, QueryAnswer::Promised(Ballot(25)), ran];
    let vote = ReadVote { slot, horizon: Slot { number: 26, ..slot }, is_undecided: true };
    let responses = [
        Response::Applied,
        Response::Forwarded(Ok("r".into())),
        Response::Executed { reply: "r".into(), seen: "s".into(), vote },
        Response::Queried(QueryAnswers { answers, wall: Wall(27), shards: 28 }),
    ];
    let requests = requests.into_iter().map(|request| Body::Request { id, request });
    let bodies = requests.chain(responses.map(|response| Body::Response { id, response }));
    bodies.map(|body| Message { epoch: Epoch(1), body }).collect()
}

#[test]
fn they_keep_their_bytes() {
    let hex = |message| {
        compact(message).unwrap().iter().map(|it| format!("{it:02x}")).collect::<String>()
    };
    let lines: Vec<_> = samples().iter().map(hex).collect();
    assert_eq!(lines.join("\n"), include_str!("compact.txt").trim_end());
}

#[test]
fn one_that_is_cut_off_or_goes_on_is_refused() {
    let is_read = |bytes: &[u8]| unpacked(framed(bytes), &WireLimits::default()).is_ok();
    for whole in samples().iter().filter_map(compact) {
        assert!(is_read(&whole) && !is_read(&[&whole[..], &[0]].concat()));
        assert_eq!((0..whole.len()).find(|length| is_read(&whole[..*length])), None);
    }
}

#[test]
fn they_are_held_to_the_limits() {
    let usual = WireLimits::default();
    for limits in [
        WireLimits { records_max: 2, ..usual },
        WireLimits { key_bytes_max: 0, ..usual },
        WireLimits { value_bytes_max: 0, ..usual },
        WireLimits { message_bytes_max: 100, ..usual },
    ] {
        assert!(unpacked(packed(&samples()[1..2], 7), &limits).is_err(), "{limits:?}");
    }
}

#[test]
fn none_is_pushed_unchecked_under_limits_that_it_could_exceed() {
    let (usual, proposal) = (WireLimits::default(), &samples()[1]);
    let pushes = |limits, protocol| packer(&limits, protocol).try_push(proposal);
    assert!(pushes(usual, 7) && !pushes(usual, 6));
    assert!(!pushes(WireLimits { records_max: 2, ..usual }, 7));
    assert!(!pushes(WireLimits { value_bytes_max: 0, ..usual }, 7));
    assert!(!pushes(WireLimits { chunk_bytes_max: 100, ..usual }, 7));
}

#[test]
fn a_length_is_written_as_protobuf_does_at_each_of_its_widths() {
    for bytes in (100..120).chain(16_350..16_370) {
        let response = Response::Forwarded(Ok(vec![7; bytes].into()));
        let body = Body::Response { id: RequestId(1), response };
        let message = Message { epoch: Epoch(1), body };
        assert_eq!(framed(&compact(&message).unwrap()), packed(&[message], 7));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn they_are_read_as_they_were_and_in_order_among_others(messages in vec(message(), 1..4)) {
        prop_assert_eq!(unpacked(packed(&messages, 7), &WireLimits::default()), Ok(Frame::Batch(messages)));
    }

    #[test]
    fn those_that_are_pushed_unchecked_make_the_same_frame(messages in vec(message(), 1..4)) {
        let mut packer = packer(&WireLimits::default(), 7);
        for message in &messages {
            prop_assert!(packer.try_push(message) || packer.push(message.clone()).is_ok());
        }
        prop_assert_eq!(packer.pop(), Some(packed(&messages, 7)));
    }

    #[test]
    fn a_single_one_has_the_frame_that_a_packer_makes(message in message(), protocol in 6..=7_u32) {
        let frame = RawFrame::under(message.clone(), protocol).unwrap();
        prop_assert_eq!(&frame, &packed(std::slice::from_ref(&message), protocol));
        prop_assert_eq!(frame.only_message(WireVersion::V6, &WireLimits::default()), Ok(message));
    }

    #[test]
    fn an_earlier_protocol_gets_none(message in message()) {
        let by_prost = Frame::Batch(vec![message.clone()]).encode(WireVersion::V6);
        prop_assert_eq!(packed(&[message], 6), by_prost);
    }

    #[test]
    fn their_other_form_says_the_same(message in message()) {
        let bytes = encode(&message, WireVersion::NEWEST);
        prop_assert_eq!(decode(bytes, &WireLimits::default()), Ok(message));
    }

    #[test]
    fn a_damaged_one_is_refused_or_is_a_message_that_the_other_form_allows(
        message in message(),
        damages in vec(damage(), 1..3),
    ) {
        let bytes = damaged(&compact(&message).unwrap_or(vec![0]), &damages);
        if let Ok(Frame::Batch(read)) = unpacked(framed(&bytes), &WireLimits::default()) {
            prop_assert!(decode(encode(&read[0], WireVersion::NEWEST), &WireLimits::default()).is_ok());
        }
    }
}
