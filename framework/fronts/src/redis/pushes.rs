//! What a [module](crate::Module) sends to Redis clients without being asked.

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use super::events::KeyspaceEvents;
use super::tracking::Tracking;
use crate::namespace::Namespace;
use crate::resp::reply::Writer;

/// The source of a Redis front's pushes.
pub trait Pushes: Send + Sync {
    /// Makes the subscriber of the connection with this id, when it first needs one. `namespace` is the front's.
    fn subscriber(&self, client: u64, namespace: &Namespace) -> Box<dyn Subscriber>;

    /// The setting that `CONFIG SET notify-keyspace-events` changes.
    fn events(&self) -> Arc<KeyspaceEvents>;
}

/// One connection's subscriptions and tracked keys. It is dropped at `RESET`, and with the connection.
pub trait Subscriber: Any {
    /// Waits until it has pushes, if the connection `has_room` for them, or the connection must be closed.
    fn poll_ready(&mut self, context: &mut Context<'_>, has_room: bool) -> Poll<()>;

    /// Whether it has pushes.
    ///
    /// # Errors
    /// Why the connection must be closed.
    fn has_pushes(&self) -> Result<bool, &'static str>;

    /// Writes some of them. All earlier requests have been answered.
    fn write_pushes(&mut self, writer: &mut Writer<'_>);

    /// Whether it has written only a part of a push. No request starts until it has written the rest.
    fn is_amid_push(&self) -> bool {
        false
    }

    /// The numbers of its channels, patterns and shard channels.
    fn subscriptions(&self) -> [usize; 3];

    /// Starts, changes or ends `CLIENT TRACKING`. The error is a text for the client.
    fn track<'a>(
        &'a mut self,
        tracking: &'a Tracking,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + 'a>>;

    /// Notes that the client is about to read a key, and will cache it.
    fn note_read(&mut self, key: &[u8]);

    /// Notes that a client that tracks keys is about to write one.
    fn note_write(&mut self, key: &[u8]);
}
