//! Starts and ends the requests that a [module](crate::fronts::Module) serves.

use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::redis::front::ModuleCommand;
use peer_ring_fronts::redis::work;
use peer_ring_fronts::resp::refusal::Refusal;
use peer_ring_fronts::{Deferred, Request};
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::transaction::Queued;

use super::{NextAction, Session};

impl<N: SessionNode> Session<N> {
    /// Starts the module's command with the index `at`.
    pub(super) fn start_in_module(&mut self, at: usize, request: Request) -> NextAction {
        let refusal = if let Err(refusal) = self.state.check_in_module(at, &request) {
            refusal.into()
        } else if self.transaction.is_some() {
            let Err(refusal) = self.queue_in_module(at, request) else { return NextAction::Go };
            refusal
        } else if self.queue.is_empty() {
            return NextAction::Module(at, request);
        } else {
            return NextAction::Wait(request);
        };
        self.refuse(self.state.front.module_index(at), &refusal);
        NextAction::Go
    }

    fn queue_in_module(&mut self, at: usize, request: Request) -> Result<(), RequestRefusal> {
        self.defer(at, &request)?;
        let transaction = self.transaction.as_mut().expect("a transaction is open");
        transaction.queue(
            Queued::OfModule(at),
            request,
            self.state.front.limits.request_bytes_max,
        )?;
        self.write_now(self.state.front.module_index(at), |writer| {
            writer.simple("QUEUED");
            Outcome::Done
        });
        Ok(())
    }

    /// Prepares a module's request for the end of a transaction.
    pub(super) fn defer(&self, at: usize, request: &Request) -> Result<Deferred, RequestRefusal> {
        let ModuleCommand { module, handler, .. } = &self.state.front.modules[at];
        self.state.access.check_module(module, handler.as_ref(), request)?;
        if work::is_too_much() {
            let why = "too much work at once: send fewer such commands in transactions and scripts";
            return Err(Refusal::OfModule(why.to_owned()).into());
        }
        Ok(handler.defer(request).map_err(Refusal::OfModule)?)
    }
}
