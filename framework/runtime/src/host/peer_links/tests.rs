use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures::StreamExt;
use peer_ring_core::id::{AppId, Epoch};
use peer_ring_core::peer::Body;
use peer_ring_proto::{Frame, QueueLimits, WireLimits, WireVersion};

use super::*;
use crate::links::Frames;

const START: Instant = Instant(0);

/// The far end of a link's queue, which takes frames only when it is woken.
struct Writer(Frames, Arc<Flag>);

struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Writer {
    fn link(links: &mut PeerLinks, seat: u64) -> Self {
        let (first, limits) = (Frame::Batch(Vec::new()), WireLimits::default());
        let (outbound, frames) =
            Outbound::new(first, WireVersion::NEWEST, &limits, QueueLimits::default());
        links.insert((Seat(seat), Lane::Foreground), seat, outbound);
        let mut writer = Self(frames, Arc::new(Flag(true.into())));
        writer.sent();
        writer
    }

    fn sent(&mut self) -> Vec<Message> {
        let (waker, mut sent) = (Waker::from(Arc::clone(&self.1)), Vec::new());
        let is_woken = self.1.0.swap(false, Ordering::Relaxed);
        while is_woken
            && let Poll::Ready(Some(raw)) = self.0.poll_next_unpin(&mut Context::from_waker(&waker))
        {
            let limits = WireLimits::default();
            Frame::unpack(&raw, WireVersion::NEWEST, &limits, |it| sent.push(it)).unwrap();
        }
        sent
    }
}

fn message(bytes: usize) -> Message {
    let body = Body::Cast { service: AppId(1), payload: vec![0; bytes].into() };
    Message { epoch: Epoch(1), body }
}

/// Links whose message to seat 5 has waited for a turn.
fn lingering() -> (PeerLinks, Writer) {
    let mut links = PeerLinks::default();
    let mut writer = Writer::link(&mut links, 5);
    assert!(links.queue(Seat(5), message(1), Urgency::Soon));
    links.end_turn(START);
    assert_eq!(writer.sent(), []);
    (links, writer)
}

#[test]
fn a_message_that_may_wait_leaves_ahead_of_the_next_urgent_one() {
    let (mut links, mut writer) = lingering();
    assert!(links.queue(Seat(5), message(2), Urgency::Now));
    assert_eq!(writer.sent(), []);
    links.end_turn(START);
    assert_eq!((writer.sent(), links.deadline()), (vec![message(1), message(2)], None));
}

#[test]
fn later_messages_do_not_put_the_deadline_off() {
    let (mut links, mut writer) = lingering();
    assert!(links.queue(Seat(5), message(2), Urgency::Soon));
    links.end_turn(Instant(1_000));
    assert_eq!((writer.sent(), links.deadline()), (vec![], Some(START + SEND_SOON_WITHIN)));
    links.end_turn(START + SEND_SOON_WITHIN);
    assert_eq!(writer.sent().len(), 2);
}

#[test]
fn much_does_not_wait() {
    let (mut links, mut writer) = lingering();
    assert!(links.queue(Seat(5), message(LINGERING_BYTES_MAX), Urgency::Soon));
    links.end_turn(START);
    assert_eq!(writer.sent().len(), 2);
}

#[test]
fn nothing_waits_on_a_node_that_stops() {
    let (mut links, mut writer) = lingering();
    links.stop();
    links.end_turn(START);
    assert_eq!(writer.sent(), [message(1)]);
}

#[test]
fn a_new_link_strands_no_message_of_another() {
    let (mut links, mut writer) = lingering();
    let _other = Writer::link(&mut links, 1);
    assert_eq!(writer.sent(), [message(1)]);
}

#[test]
fn a_link_that_ends_strands_no_message_of_another() {
    let mut links = PeerLinks::default();
    let [_ended, mut writer] = [1, 5].map(|seat| Writer::link(&mut links, seat));
    assert!(links.queue(Seat(5), message(1), Urgency::Soon));
    assert!(links.remove((Seat(1), Lane::Foreground), 1));
    links.end_turn(START);
    assert_eq!(writer.sent(), [message(1)]);
}
