//! The Redis commands of [modules](crate::Module).

use std::pin::Pin;

use peer_ring::security::Rights;

use super::replies::Replies;
use crate::resp::flags::Flags;
use crate::resp::request::Request;
use crate::resp::spec::CommandSpec;
use crate::resp::value::Value;

/// A command for the Redis front. Scripts can use only `publish` and `spublish`, which are then
/// [deferred](RedisCommand::defer).
pub trait RedisCommand: Send + Sync {
    /// Its name, in lower case.
    fn name(&self) -> &'static str;

    /// Its row: the arity that the front checks before it passes a request on, and what `COMMAND` reports.
    /// By default it takes any arguments, and is reported as a write if it needs the right to write.
    fn spec(&self) -> CommandSpec {
        let writes = self.rights().contains(Rights::WRITE);
        let flags = if writes { Flags::NONE } else { Flags::NO_CLASS };
        CommandSpec { flags, ..CommandSpec::new(self.name(), -1) }
    }

    /// The rights that it needs in its module.
    fn rights(&self) -> Rights {
        Rights::WRITE
    }

    /// Whether a user may send `request` who has those rights only for some prefixes. `has` tells whether it has them for a
    /// name, and so for all names that begin so.
    fn is_allowed_by(&self, request: &Request, has: &dyn Fn(&[u8]) -> bool) -> bool {
        let _ = (request, has);
        false
    }

    /// Whether a client may send it while it is subscribed, and speaks RESP2.
    fn is_for_subscribers(&self) -> bool {
        false
    }

    /// Prepares a request for the end of a transaction.
    ///
    /// # Errors
    /// Why the transaction cannot have it, for the client.
    fn defer(&self, _: &Request) -> Result<Deferred, String> {
        Err("Command not allowed inside a transaction".to_owned())
    }

    /// Waits until there is room for the effect of a [deferred](Self::defer) request. Its client waits too.
    fn room_for_effect(&self) -> Pin<Box<dyn Future<Output = ()> + '_>> {
        Box::pin(async {})
    }

    /// Serves requests that follow each other in a pipeline, and writes one reply for each, in order.
    /// Earlier requests have been answered, and later ones wait.
    fn serve<'a>(
        &'a self,
        requests: &'a [Request],
        replies: Replies<'a>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>>;
}

/// A module's request in a transaction.
pub struct Deferred {
    /// Its reply.
    pub reply: Value,
    /// Its effect. It runs only when all commands of the transaction have run.
    pub effect: Box<dyn FnOnce()>,
}
