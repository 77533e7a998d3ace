//! Starts and ends the requests that a [module](crate::fronts::Module) serves.

use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::redis::front::ModuleCommand;
use peer_ring_fronts::redis::work;
use peer_ring_fronts::resp::Effect;
use peer_ring_fronts::resp::refusal::Refusal;
use peer_ring_fronts::{Deferred, Request, Value};
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::transaction::Queued;

use super::{NextAction, Session};
use crate::app::{Publishing, Reply};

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

    /// Prepares what the scripts of the request at this place in the queue publish, and returns the replies. If a
    /// message is refused, that is the reply of each script: the owner does not say whose it was.
    #[cold]
    pub(super) fn publish(
        &mut self,
        at: usize,
        Publishing { mut replies, commands }: Publishing,
    ) -> Reply {
        let (place, scripts) = match self.queue[at].job.exec() {
            Some(exec) => (exec.first_script(), exec.scripts().to_vec()),
            None => (0, vec![0]),
        };
        let mut refusal = None;
        for request in commands.iter().filter_map(|words| Request::of(words)) {
            // A store without pub/sub has no subscribers.
            let Some(module) = self.state.front.find_in_modules(request.name()) else { continue };
            match self.defer(module, &request) {
                Ok(it) => self.keep_effect(at, place, Effect::new(module, &request, it.effect)),
                Err(why) => refusal = Some(why),
            }
        }
        if let Some(why) = refusal {
            let error = format!(
                "{} a script's writes were made, but a message was not sent: {why}",
                why.code()
            );
            scripts.into_iter().for_each(|at| replies[at] = Value::Error(error.clone().into()));
        }
        Reply::Redis(Some(replies))
    }

    /// Keeps an effect of the request `at` a place in the queue, and of the command at a `place` in its transaction.
    /// Until it runs, it counts as a request in flight.
    pub(super) fn keep_effect(&mut self, at: usize, place: usize, effect: Effect) {
        self.asking.flow.begin(effect.bytes);
        self.effects.entry((self.first + at as u64, place)).or_default().push_back(effect);
    }

    /// The next effect of the requests that have left the queue.
    #[inline]
    pub(in crate::resp) fn next_effect(&mut self) -> Option<Effect> {
        if self.effects.is_empty() { None } else { self.take_effect_before(self.first) }
    }

    /// The first effect of the requests with a number below `end`.
    #[cold]
    pub(in crate::resp) fn take_effect_before(&mut self, end: u64) -> Option<Effect> {
        let mut first = self.effects.first_entry().filter(|it| it.key().0 < end)?;
        let effect = first.get_mut().pop_front()?;
        if first.get().is_empty() {
            first.remove();
        }
        self.asking.flow.end(effect.bytes);
        Some(effect)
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
