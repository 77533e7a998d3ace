use peer_ring_core::app::Plan;
use peer_ring_core::id::AppId;
use peer_ring_core::key::Key;
use peer_ring_proto::hello::{Goodbye, RefusalCode};
use peer_ring_proto::{Frame, QueueLimits, WireLimits, WireVersion};

use super::*;

const SEAT: Seat = Seat(2);

fn outbound() -> (Outbound, crate::links::Frames) {
    let hello = Goodbye { code: RefusalCode::Other, text: String::new() };
    Outbound::new(
        Frame::Goodbye(hello),
        WireVersion::NEWEST,
        &WireLimits::default(),
        QueueLimits::default(),
    )
}

fn port() -> ShardPort {
    ShardPort::new(0, Arc::new(ShardProgress::new(1)), Arc::default(), None)
}

#[test]
fn the_late_end_of_a_replaced_link_loses_nothing_that_went_over_the_new_one() {
    let mut port = port();
    let ((old, _old), (new, _new)) = (outbound(), outbound());
    assert!(port.link(SEAT, Lane::Foreground, 1, old).is_none());
    let lost = port.link(SEAT, Lane::Foreground, 2, new);
    assert!(matches!(lost, Some(ShardIn::LinkLost { seat: SEAT, lane: Lane::Foreground })));
    assert!(port.unlink(SEAT, Lane::Foreground, 1).is_none());
    let lost = port.unlink(SEAT, Lane::Foreground, 2);
    assert!(matches!(lost, Some(ShardIn::LinkLost { seat: SEAT, lane: Lane::Foreground })));
}

#[test]
fn what_is_kept_together_is_synced_if_any_of_it_is_to_be() {
    let mut port = port();
    for (number, is_synced) in [(1, false), (2, true), (3, false)] {
        port.keep(Order { number, changes: Vec::new(), is_synced });
    }
    let together = Order { number: 3, changes: Vec::new(), is_synced: true };
    assert_eq!(port.order, Some(together));
}

#[test]
fn nothing_is_kept_of_a_caller_that_went_away() {
    let mut port = port();
    let (sender, receiver) = oneshot::channel();
    let caller = CallerId(1);
    let plan = Plan::write(3, 2);
    let timeout = Duration::from_secs(1);
    let ask = Ask {
        app: AppId(1),
        key: Key::at(1),
        plan,
        namespace: None,
        defined_at: Default::default(),
        command: Bytes::new(),
        timeout,
    };
    let reply = ReplyTo::Once(sender);
    port.admit(
        Now::default(),
        Duration::ZERO,
        ShardCall::Ask(CallerCommand { caller, ask, reply }),
    );
    drop(receiver);
    let input = port.admit(Now::default(), Duration::ZERO, ShardCall::Abandon(caller));
    assert!(matches!(input, Some(ShardIn::Abandon(CallerId(1)))));
    assert!(port.callers.is_empty());
}

#[test]
fn a_command_that_waited_for_half_its_time_is_refused_and_has_not_happened() {
    let mut port = port();
    let mut comes_after = |waited: u64| {
        let (sender, mut receiver) = oneshot::channel();
        let (plan, timeout) = (Plan::write(3, 2), Duration::from_secs(1));
        let ask = Ask {
            app: AppId(1),
            key: Key::at(1),
            plan,
            namespace: None,
            defined_at: Default::default(),
            command: Bytes::new(),
            timeout,
        };
        let asked = CallerCommand { caller: CallerId(1), ask, reply: ReplyTo::Once(sender) };
        let input =
            port.admit(Now::default(), Duration::from_millis(waited), ShardCall::Ask(asked));
        let left = match input {
            Some(ShardIn::Ask { ask, .. }) => Some(ask.timeout),
            _ => None,
        };
        (left, receiver.try_recv())
    };
    assert_eq!(comes_after(400), (Some(Duration::from_millis(600)), Ok(None)));
    assert_eq!(comes_after(600), (None, Ok(Some((Err(Failure::Overloaded), 0)))));
}

#[test]
fn a_command_that_is_refused_for_its_wait_is_counted_as_failed() {
    let (mut port, (sender, _receiver)) = (port(), oneshot::channel());
    let (plan, timeout) = (Plan::write(3, 2), Duration::from_secs(1));
    let ask = Ask {
        app: AppId(1),
        key: Key::at(1),
        plan,
        namespace: None,
        defined_at: Default::default(),
        command: Bytes::new(),
        timeout,
    };
    let asked = CallerCommand { caller: CallerId(1), ask, reply: ReplyTo::Once(sender) };
    port.admit(Now::default(), timeout, ShardCall::Ask(asked));
    assert_eq!((port.refused, port.stats.failures), (1, vec![("overloaded", 1)]));
}

#[test]
fn a_command_that_is_given_no_time_is_not_taken_for_one_that_waited_too_long() {
    assert_eq!(time_left(Duration::from_millis(1), Duration::ZERO), Some(Duration::ZERO));
}
