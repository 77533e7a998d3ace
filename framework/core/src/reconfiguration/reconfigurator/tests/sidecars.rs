use super::*;
use crate::id::{ActorId, RequestId};
use crate::peer::{Request, Response};

const MINUTE: Duration = Duration::from_secs(60);

/// Three members, and a sidecar whose own settings would evict much sooner.
fn with_sidecar() -> Nodes {
    let mut nodes = Nodes::founded(&["a", "b", "c"]);
    nodes.settings.is_sidecar = true;
    nodes.settings.evict_after = Some(Duration::from_secs(1));
    nodes.start("side");
    nodes.settings.is_sidecar = false;
    nodes
}

#[test]
fn a_sidecar_follows_the_ring_and_never_joins_or_leaves() {
    let mut nodes = with_sidecar();
    nodes.start("d");
    nodes.pass(MINUTE);
    assert_eq!(nodes.members("side"), ["a", "b", "c", "d"]);
    assert_eq!(nodes.epoch("side"), nodes.epoch("a"));
    assert!(nodes.left.is_empty());
}

#[test]
fn a_sidecar_proposes_nothing_and_takes_no_order() {
    let mut nodes = with_sidecar();
    nodes.stop("c");
    nodes.pass(MINUTE);
    assert_eq!(nodes.members("a"), ["a", "b", "c"], "its own settings evict nobody");
    let change = Change { remove: vec![name("c")], ..Change::default() };
    let caller = nodes.order("side", Order::Apply { epoch: None, change });
    assert_eq!(nodes.answers[&caller], Err(OrderRefused::Sidecar));
}

#[test]
fn a_sidecar_tells_nobody_the_time() {
    let mut nodes = with_sidecar();
    let mut wall_of = |at| {
        let body =
            Body::Request { id: RequestId::new(ActorId::Control, 0), request: Request::Probe };
        let message = Message { epoch: Epoch(1), body };
        nodes.tell(seat(at), ControlIn::Peer { from: seat("a"), message });
        match nodes.packets.pop_back().unwrap().2.body {
            Body::Response { response: Response::Alive { wall, .. }, .. } => wall,
            other => panic!("{other:?}"),
        }
    };
    assert_eq!((wall_of("b").is_some(), wall_of("side")), (true, None));
}
