//! Runs a [`TimerPass`] for each history that begins.
//!
//! The primary of the first partition does it. A node knows only of its own passes, so the next primary repeats them.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use peer_ring::{Handle, Key};

use crate::app::{Action, Command, Kv, Quorum, Reply};
use crate::change::Sizes;
use crate::collection::entries::decode;
use crate::history::TimerPass;
use crate::namespace::Namespace;
use crate::redis::{Op, Program, Value};

const LOOK_EVERY: Duration = Duration::from_secs(1);

pub(super) async fn set_timers(handle: &Handle<Kv>) -> Infallible {
    let mut passes = BTreeMap::new();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let (store, mut before) = (handle.current_app(), std::mem::take(&mut passes));
        for (namespace, history) in store.namespaces().histories() {
            let id = (namespace.clone(), history.since);
            let mut left = before.remove(&id).unwrap_or(Some(TimerPass::default()));
            while let Some(pass) = left.filter(|_| handle.is_primary_of(Key::at(0))) {
                left = step(handle, namespace, pass).await;
                if left == Some(pass) {
                    break;
                }
            }
            passes.insert(id, left);
        }
    }
}

/// Returns the next step, which is the same after a failure.
async fn step(handle: &Handle<Kv>, namespace: &Namespace, pass: TimerPass) -> Option<TimerPass> {
    let (position, ops) = (pass.position, vec![Op::SetTimers(pass)]);
    let program =
        Program { position, watched: Vec::new(), ops, sizes: Sizes::default(), ttl_ms: None };
    let action = Action::Redis(program.into());
    let command = Command { namespace: namespace.clone(), quorum: Quorum::default(), action };
    if let Ok(Reply::Redis(Some(replies))) = handle.ask(command).await
        && let [Value::Bulk(next)] = &replies[..]
        && let Ok(next) = decode(next)
    {
        return next;
    }
    Some(pass)
}
