//! Passes the casts of peers about traces to the collector and to the shards' taps.

use std::sync::Arc;

use actix::Addr;
use peer_ring_core::id::PartitionId;
use peer_ring_core::wiring::shard_of;

use super::Collector;
use super::event::{Cast, SERVICE};
use crate::host::actor_host::Adjust;
use crate::host::shard_port::{ShardHost, ShardPort};
use crate::links::Links;

impl Collector {
    /// Takes the casts of peers from now on.
    pub fn serve(self: Arc<Self>, links: &Links, shards: Vec<Addr<ShardHost>>) {
        let count = u8::try_from(shards.len()).expect("at most 254 shards");
        links.listeners().serve(SERVICE, move |_, payload| match postcard::from_bytes(&payload) {
            Ok(Cast::Events { number, events }) => self.take(number, events),
            Ok(Cast::Watch { trace, hop, partition }) => {
                let watch = move |port: &mut ShardPort| {
                    port.tap()?.watch(trace, hop);
                    None
                };
                let shard = &shards[usize::from(shard_of(PartitionId(partition), count))];
                // A full mailbox costs the trace this node's part.
                let _ = shard.try_send(Adjust(Box::new(watch)));
            }
            Err(_) => {}
        });
    }
}
