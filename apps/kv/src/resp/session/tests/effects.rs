//! What becomes of a script's messages while an earlier request has no answer.

use std::pin::Pin;

use peer_ring_fronts::{Deferred, Replies, Value};

use super::*;
use crate::app::Publishing;

struct Publish;

impl RedisCommand for Publish {
    fn name(&self) -> &'static str {
        "publish"
    }

    fn defer(&self, _: &Request) -> Result<Deferred, String> {
        Ok(Deferred { reply: Value::Integer(0), effect: Box::new(|| ()) })
    }

    fn serve<'a>(
        &'a self,
        _: &'a [Request],
        _: Replies<'a>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>> {
        unreachable!("only a script publishes")
    }
}

/// A read is in flight, and the script after it has published more than a pipeline may hold.
fn stalled() -> World {
    let limits = Limits { pipeline_bytes_max: 10_000, ..roomy() };
    let mut world = World::with_module(
        limits,
        RedisConfig::default(),
        Settings::default(),
        &[Arc::new(Publish)],
    );
    world.session.asking.node.has_old_wire = false;
    world.types("GET a").types("EVAL return 1 b");
    let words = vec![Bytes::from("PUBLISH"), Bytes::from("topic"), Bytes::from(vec![0; 10_000])];
    let publishing = Publishing { replies: vec![Value::Null], commands: vec![words] };
    world.answers(1, Ok(Reply::Publishing(publishing.into())));
    world
}

#[test]
fn messages_that_wait_count_as_requests_in_flight() {
    let mut world = stalled();
    assert!(world.session.next_effect().is_none());
    assert!(world.session.asking.flow.request_bytes() > 10_000 && !world.session.has_room());
    world.answers(0, nothing());
    assert!(world.session.next_effect().is_some());
    assert!(world.session.asking.flow.is_empty() && world.session.has_room());
}

#[test]
fn messages_that_wait_are_there_for_the_end_of_the_connection() {
    let mut world = stalled();
    assert!(world.session.take_effect_before(u64::MAX).is_some());
    assert!(world.session.take_effect_before(u64::MAX).is_none());
}
