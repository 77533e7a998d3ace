use bytes::Bytes;
use peer_ring_core::id::{AppId, Epoch, PartitionId, RequestId};
use peer_ring_core::peer::{Body, Execute, Request, Response};

use super::*;
use crate::chunk::Reassembler;

const NEWEST: WireVersion = WireVersion::NEWEST;

fn execute(id: u64, command: Bytes) -> Message {
    let execute = Execute {
        partition: PartitionId(7),
        app: AppId(9),
        command,
        stamp: None,
        wants_seen: false,
        register: None,
    };
    let request = Request::Execute(execute);
    Message { epoch: Epoch(1), body: Body::Request { id: RequestId(id), request } }
}

fn small(id: u64) -> Message {
    let response = Response::Applied;
    Message { epoch: Epoch(1), body: Body::Response { id: RequestId(id), response } }
}

fn big(id: u64) -> Message {
    execute(id, vec![7; 250].into())
}

fn limits() -> WireLimits {
    WireLimits {
        frame_bytes_max: 200,
        chunk_bytes_max: 100,
        batch_messages_max: 10,
        command_bytes_max: 300,
        message_bytes_max: 320,
        ..WireLimits::default()
    }
}

/// Decodes all frames and returns each message with the number of its frame.
fn receive(packer: &mut Packer, limits: &WireLimits) -> Vec<(usize, Message)> {
    let mut reassembler = Reassembler::new(limits);
    let mut received = Vec::new();
    let frames = std::iter::from_fn(|| packer.pop());
    for (at, raw) in frames.enumerate() {
        match Frame::decode(raw, NEWEST, limits).unwrap() {
            Frame::Batch(messages) => received.extend(messages.into_iter().map(|m| (at, m))),
            Frame::Chunk(chunk) => {
                let whole = reassembler.push(chunk).unwrap();
                let whole = whole.map(|bytes| message::decode(bytes, limits).unwrap());
                received.extend(whole.map(|m| (at, m)));
            }
            other => panic!("{other:?}"),
        }
    }
    received
}

#[test]
fn what_one_turn_queued_goes_out_as_one_frame() {
    let mut packer = Packer::new(&limits(), NEWEST, QueueLimits::default());
    let messages: Vec<_> = (0..5).map(small).collect();
    messages.iter().for_each(|m| packer.push(m.clone()).unwrap());
    let frame = packer.pop().unwrap();
    assert_eq!(packer.pop(), None);
    assert!(packer.is_empty());
    assert_eq!(frame, Frame::Batch(messages).encode(NEWEST), "it is what prost makes of it");
}

#[test]
fn a_frame_is_closed_before_it_is_over_its_bytes_or_messages() {
    let mut packer = Packer::new(&limits(), NEWEST, QueueLimits::default());
    let messages: Vec<_> = (0..25).map(small).chain([execute(25, vec![1; 80].into())]).collect();
    messages.iter().cycle().take(52).for_each(|m| packer.push(m.clone()).unwrap());
    let received = receive(&mut packer, &limits());
    assert!(received.iter().map(|(_, m)| m).eq(messages.iter().cycle().take(52)));
    assert!(received.iter().all(|(at, _)| *at < 8));
}

#[test]
fn what_is_packed_is_what_the_link_speaks() {
    let mut packer = Packer::new(&limits(), WireVersion::V1, QueueLimits::default());
    packer.push(small(1)).unwrap();
    assert_eq!(packer.pop().unwrap(), Frame::Batch(vec![small(1)]).encode(WireVersion::V1));
    packer.speak(WireVersion::V2);
    packer.push(small(1)).unwrap();
    assert_eq!(packer.pop().unwrap(), Frame::Batch(vec![small(1)]).encode(WireVersion::V2));
}

#[test]
#[should_panic(expected = "are encoded already")]
fn what_is_packed_already_is_not_said_anew() {
    let mut packer = Packer::new(&limits(), WireVersion::V1, QueueLimits::default());
    packer.push(small(1)).unwrap();
    packer.speak(WireVersion::V2);
}

#[test]
fn small_messages_find_a_gap_between_chunks() {
    let mut packer = Packer::new(&limits(), NEWEST, QueueLimits::default());
    packer.push(big(1)).unwrap();
    packer.push(big(2)).unwrap();
    packer.push(small(3)).unwrap();
    let received = receive(&mut packer, &limits());
    assert_eq!(received, [(0, small(3)), (4, big(1)), (8, big(2))]);
}

#[test]
fn the_peer_gets_the_first_of_many_messages_long_before_the_last() {
    let limits = WireLimits::default();
    let mut packer = Packer::new(&limits, NEWEST, QueueLimits::default());
    for (id, bytes) in (1..).zip([30_000, 30_000, 30_000, 100_000, 1]) {
        packer.push(execute(id, vec![0; bytes].into())).unwrap();
    }
    let frames: Vec<_> = receive(&mut packer, &limits).into_iter().map(|it| it.0).collect();
    assert_eq!(frames, [0, 0, 1, 2, 3]);
}

#[test]
fn batches_go_before_a_chunk_until_they_would_fill_a_frame() {
    let limits = WireLimits::default();
    let mut packer = Packer::new(&limits, NEWEST, QueueLimits::default());
    packer.push(small(0)).unwrap();
    packer.pop().unwrap();
    packer.push(execute(0, vec![0; 300_000].into())).unwrap();
    (1..=200).for_each(|id| packer.push(execute(id, vec![0; 60_000].into())).unwrap());
    let is_large =
        |it: &(usize, Message)| matches!(it.1.body, Body::Request { id: RequestId(0), .. });
    // Its head is a chunk of its own, so it has three.
    assert_eq!(receive(&mut packer, &limits).iter().position(is_large), Some(3 * 64));
}

#[test]
fn large_messages_take_no_room_from_small_ones_nor_the_other_way_round() {
    let room = QueueLimits { small_bytes_max: 15, large_bytes_max: 400 };
    let mut packer = Packer::new(&limits(), NEWEST, room);
    packer.push(big(1)).unwrap();
    packer.push(big(2)).unwrap();
    assert!(matches!(packer.push(big(3)), Err(PackError::Full { bytes }) if bytes > 500));
    packer.push(small(4)).unwrap();
    assert!(matches!(packer.push(small(5)), Err(PackError::Full { .. })));
    let received = receive(&mut packer, &limits());
    assert_eq!(
        received.into_iter().map(|(_, m)| m).collect::<Vec<_>>(),
        [small(4), big(1), big(2)]
    );
    packer.push(big(3)).unwrap();
}

/// A response of 3 MiB, and its in-flight notice.
fn answers(id: RequestId) -> [Message; 2] {
    let (reply, seen) = (vec![0; 3 << 20].into(), Bytes::new());
    let executed = Response::Executed { reply, seen, vote: Default::default() };
    [executed, Response::Alive { wall: None, tick: None, held_up_ms: 0 }]
        .map(|response| Message { epoch: Epoch(1), body: Body::Response { id, response } })
}

#[test]
fn who_waits_for_a_large_answer_is_told_at_once_and_again_that_it_is_on_its_way() {
    let limits = WireLimits::default();
    let mut packer = Packer::new(&limits, NEWEST, QueueLimits::default());
    let ([one, one_comes], [other, other_comes]) = (answers(RequestId(1)), answers(RequestId(2)));
    packer.push(one.clone()).unwrap();
    packer.push(other.clone()).unwrap();
    let received = receive(&mut packer, &limits).into_iter().map(|(_, message)| message);
    let wanted = [one_comes, other_comes.clone(), one, other_comes, other];
    assert!(received.eq(wanted));
}

#[test]
fn a_peer_that_would_take_it_for_the_answer_is_not_told_that_one_is_on_its_way() {
    let mut packer = Packer::new(&WireLimits::default(), WireVersion::V2, QueueLimits::default());
    let [answer, _] = answers(RequestId(1));
    packer.push(answer).unwrap();
    let frame = Frame::decode(packer.pop().unwrap(), WireVersion::V2, &WireLimits::default());
    assert!(matches!(frame, Ok(Frame::Chunk(_))));
}

#[test]
fn data_that_no_client_waits_for_comes_without_notice() {
    let mut packer = Packer::new(&WireLimits::default(), NEWEST, QueueLimits::default());
    let [answer, _] = answers(RequestId(1).in_background());
    packer.push(answer).unwrap();
    assert_eq!(receive(&mut packer, &WireLimits::default()).len(), 1);
}

#[test]
fn what_is_pending_is_known_and_falls_to_zero() {
    let mut packer = Packer::new(&limits(), NEWEST, QueueLimits::default());
    assert!(packer.is_empty());
    packer.push(big(1)).unwrap();
    packer.push(small(2)).unwrap();
    assert!(packer.pending_bytes() > 250);
    receive(&mut packer, &limits());
    assert_eq!(packer.pending_bytes(), 0);
}

#[test]
fn what_the_peer_would_refuse_is_not_sent() {
    let mut packer = Packer::new(&limits(), NEWEST, QueueLimits::default());
    let command = execute(1, vec![0; 301].into());
    let wrong = WireError::TooLarge { what: "a command", bytes: 301, bytes_max: 300 };
    assert_eq!(packer.push(command), Err(wrong.into()));
    let command = execute(1, vec![0; 300].into());
    let limits = WireLimits { message_bytes_max: 310, ..limits() };
    let refused = Packer::new(&limits, NEWEST, QueueLimits::default()).push(command).unwrap_err();
    let is_too_large =
        matches!(refused, PackError::Wire(WireError::TooLarge { what: "a message", .. }));
    assert!(is_too_large, "{refused}");
    assert!(packer.is_empty());
}

#[test]
#[should_panic(expected = "does not fit into a frame")]
fn a_chunk_must_fit_into_a_frame() {
    let _ = Packer::new(
        &WireLimits { chunk_bytes_max: 150, ..limits() },
        NEWEST,
        QueueLimits::default(),
    );
}

#[test]
fn a_steady_flow_of_small_messages_takes_turns_with_the_chunks() {
    let limits = WireLimits::default();
    let mut packer = Packer::new(&limits, NEWEST, QueueLimits::default());
    packer.push(execute(0, vec![0; 300_000].into())).unwrap();
    let is_chunk = [1, 2, 3, 4].map(|id| {
        packer.push(small(id)).unwrap();
        matches!(Frame::decode(packer.pop().unwrap(), NEWEST, &limits), Ok(Frame::Chunk(_)))
    });
    assert_eq!(is_chunk, [false, true, false, true]);
}
