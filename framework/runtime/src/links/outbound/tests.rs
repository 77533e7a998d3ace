use bytes::Bytes;
use futures::FutureExt;
use peer_ring_core::id::{Epoch, RequestId};
use peer_ring_core::peer::{Body, Response};
use peer_ring_proto::hello::{Goodbye, RefusalCode};

use super::*;

const NEWEST: WireVersion = WireVersion::NEWEST;

fn link(small_bytes_max: usize) -> (Outbound, Frames) {
    let room = QueueLimits { small_bytes_max, large_bytes_max: 1_000_000 };
    let first = Goodbye { code: RefusalCode::Other, text: String::new() };
    let (outbound, mut frames) =
        Outbound::new(Frame::Goodbye(first), NEWEST, &WireLimits::default(), room);
    assert!(frames.next().now_or_never().is_some(), "the handshake goes first");
    (outbound, frames)
}

fn message(bytes: usize) -> Message {
    let (reply, seen) = (Bytes::from(vec![0; bytes]), Bytes::new());
    let response = Response::Executed { reply, seen, vote: Default::default() };
    Message { epoch: Epoch(1), body: Body::Response { id: RequestId(1), response } }
}

fn next(frames: &mut Frames) -> Option<Option<Frame>> {
    let raw = frames.next().now_or_never()?;
    Some(raw.map(|raw| Frame::decode(raw, NEWEST, &WireLimits::default()).unwrap()))
}

#[test]
fn what_was_queued_meanwhile_goes_out_as_one_frame() {
    let (outbound, mut frames) = link(1_000);
    for _ in 0..3 {
        assert!(outbound.send(message(1)));
    }
    assert_eq!(next(&mut frames), Some(Some(Frame::Batch(vec![message(1); 3]))));
    assert_eq!(next(&mut frames), None);
}

#[test]
fn a_key_above_the_limit_goes_only_to_a_peer_that_reads_it() {
    for (protocol, is_sent) in [(6, false), (7, true)] {
        let (outbound, _frames) = link(1_000);
        outbound.speak(protocol);
        let response = Response::Lacking { keys: vec![Bytes::from(vec![0; 70_000])] };
        let body = Body::Response { id: RequestId(1), response };
        let _ = outbound.send(Message { epoch: Epoch(1), body });
        let (_, _, refused) = outbound.counts();
        assert_eq!(refused == 0, is_sent, "protocol {protocol}");
    }
}

#[test]
fn a_limit_on_keys_that_was_chosen_stays() {
    let limits = WireLimits { key_bytes_max: 100, ..WireLimits::default() };
    assert_eq!(for_stored_keys(&limits).key_bytes_max, 100);
}

#[test]
fn a_link_with_too_much_to_send_refuses_more() {
    let (outbound, mut frames) = link(100);
    assert!(outbound.send(message(200)));
    assert!(!outbound.send(message(1)));
    let (_, sent, refused) = outbound.counts();
    assert_eq!((sent, refused), (1, 1));
    assert!(next(&mut frames).is_some());
    assert!(outbound.send(message(1)));
}

#[test]
fn who_waits_for_an_answer_that_finds_no_room_is_told_at_once() {
    let (outbound, mut frames) = link(1_000);
    assert!(outbound.send(message(600_000)) && outbound.send(message(600_000)));
    assert!(outbound.send(message(600_000)), "a refusal is sent instead");
    let Some(Some(Frame::Batch(messages))) = next(&mut frames) else { panic!() };
    let refused = Response::Refused(Refusal::Overloaded);
    let last = Body::Response { id: RequestId(1), response: refused };
    assert_eq!(messages.last().map(|message| &message.body), Some(&last));
    assert_eq!(outbound.counts().2, 1);
}

#[test]
fn who_handed_a_command_on_whose_answer_finds_no_room_is_told_that_it_may_have_happened() {
    let (outbound, mut frames) = link(1_000);
    let response = Response::Forwarded(Ok(vec![0; 600_000].into()));
    let answer = Message { epoch: Epoch(1), body: Body::Response { id: RequestId(1), response } };
    assert!((0..3).all(|_| outbound.send(answer.clone())));
    let Some(Some(Frame::Batch(mut messages))) = next(&mut frames) else { panic!() };
    let Some(Message { body: Body::Response { response, .. }, .. }) = messages.pop() else {
        panic!()
    };
    let may_have_happened = |failure: &Failure| failure.may_have_happened();
    assert!(matches!(&response, Response::Forwarded(Err(it)) if may_have_happened(it)));
}

#[test]
fn a_closed_link_sends_what_it_has_and_takes_no_more() {
    let (outbound, mut frames) = link(100);
    assert!(outbound.send(message(1)));
    outbound.close();
    assert!(!outbound.send(message(1)));
    assert!(matches!(next(&mut frames), Some(Some(Frame::Batch(_)))));
    assert_eq!(next(&mut frames), Some(None));
}

#[test]
fn what_is_queued_still_goes_out_when_the_end_is_dropped() {
    let (outbound, mut frames) = link(100);
    let end = frames.end();
    assert!(outbound.send(message(1)));
    drop(end);
    assert!(matches!(next(&mut frames), Some(Some(Frame::Batch(_)))));
    assert_eq!(next(&mut frames), Some(None));
}

#[test]
fn a_link_whose_frames_nobody_takes_any_more_is_closed() {
    let (outbound, frames) = link(100);
    drop(frames);
    assert!(!outbound.send(message(1)));
}
