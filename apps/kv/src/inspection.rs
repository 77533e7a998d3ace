//! Has the owners of a collection check or repair it, a step at a time.

use bytes::Bytes;
use peer_ring::{Failure, Handle, Key};

use crate::app::{Action, Command, Kv, Quorum, Reply};
use crate::change::Sizes;
use crate::collection::entries::decode;
use crate::collection::{self, Finding, Inspection};
use crate::long_key;
use crate::namespace::Namespace;
use crate::redis::{Op, Program, Value};

/// Checks all of the collection with this head, and says what is wrong with it.
pub(crate) async fn damage_of(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    key: &Bytes,
    head: &[u8],
) -> Result<Option<String>, Failure> {
    if collection::position_of_pages(head).is_none() {
        return Ok(collection::damage_of_lone_head(head));
    }
    let mut step = Inspection { key: Some(key.clone()), ..Inspection::default() };
    loop {
        match ask(handle, namespace, long_key::position(key), step.clone()).await? {
            Finding::Next(cursor) => step.from = cursor,
            Finding::Damaged(reason) => return Ok(Some(reason)),
            Finding::Sound | Finding::Repaired(_) => return Ok(None),
        }
    }
}

/// Runs one step at the owners of the position `at`.
pub(crate) async fn ask(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    at: Key,
    step: Inspection,
) -> Result<Finding, Failure> {
    let (position, repairs, ops) = (at.position(), step.repairs, vec![Op::Inspect(step.into())]);
    let program =
        Program { position, watched: Vec::new(), ops, sizes: Sizes::default(), ttl_ms: None };
    let action = Action::Redis(program.into());
    let command = Command { namespace: namespace.clone(), quorum: Quorum::default(), action };
    let reply = handle.ask(command).await;
    match reply.map_err(|failure| if repairs { failure } else { failure.without_effect() })? {
        Reply::Redis(Some(replies)) => match &replies[..] {
            [Value::Bulk(finding)] => decode(finding).or(Err(Failure::BadCommand)),
            _ => Err(Failure::BadCommand),
        },
        Reply::Rejected(why) if repairs => Ok(Finding::Damaged(why.to_string())),
        // Its namespace is being dropped.
        Reply::Rejected(_) => Ok(Finding::Sound),
        _ => Err(Failure::BadCommand),
    }
}
