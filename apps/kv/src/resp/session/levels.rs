//! Starts and ends the requests that [`levels`] serves.

use std::time::Instant;

use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::redis::tracking::write_changed;
use peer_ring_fronts::resp::failure::fail;
use peer_ring_fronts::{Request, Writer};
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::parse::{Obstacle, check_sizes};
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::reply_format::write_reply;

use super::{NextAction, Session, Work};
use crate::client::KvClient;
use crate::level::Level;
use crate::redis::Value;
use crate::redis::command::{KeyPositions, Name};
use crate::rejection::{Rejection, Unserved};
use crate::resp::levels::{self, Caller, LevelRequest, Trouble};

impl<N: SessionNode> Session<N> {
    /// Whether [`Session::start_on_level`] is to start this command.
    #[inline]
    pub(super) fn is_on_level(&self, name: Name) -> bool {
        matches!(name, Name::Session | Name::Siblings | Name::Resolve)
            || self.namespace.level.is_some() && name.row().keys != KeyPositions::None
    }

    pub(super) fn start_on_level(&mut self, name: Name, request: Request) -> NextAction {
        if !self.queue.is_empty() {
            return NextAction::Wait(request);
        }
        match self.parse_on_level(name, &request) {
            Ok(parsed) => return NextAction::Perform(Work::OnLevel(name, parsed.into())),
            Err(obstacle) => self.write_obstacle(name, obstacle),
        }
        NextAction::Go
    }

    fn parse_on_level(&mut self, name: Name, request: &Request) -> Result<LevelRequest, Obstacle> {
        let refused = |rejection| Obstacle::from(RequestRefusal::Rejected(rejection));
        check_sizes(name, request, &self.state.front.limits)?;
        if name == Name::Session {
            if self.namespace.level != Some(Level::Causal) {
                return Err(refused(Rejection::NotCausal));
            }
            return Ok(LevelRequest::Op(crate::redis::Op::Say(levels::session(
                &mut self.causal,
                request,
            )?)));
        }
        match levels::parse(name, request)? {
            Some(parsed) => Ok(parsed),
            None => self
                .terms()
                .op(name, request)?
                .map(LevelRequest::Op)
                .ok_or(refused(Rejection::NoChanges)),
        }
    }

    /// Serves a request through `client`, and writes its reply.
    pub(in crate::resp) async fn serve(
        &mut self,
        client: KvClient,
        name: Name,
        request: LevelRequest,
    ) {
        let since = Instant::now();
        let client = client.in_database(self.asking.database().clone());
        let values_bytes_max = self.asking.flow.values_bytes_max();
        let result =
            Caller { client, session: &mut self.causal, values_bytes_max }.serve(request).await;
        self.state.reply(name as usize, since.elapsed(), |writer| write(&result, writer));
        if self.state.client.caches_reads() && super::is_read(name as usize) {
            write_changed(&mut self.state.writer());
        }
        self.begin_turn();
    }
}

fn write(result: &Result<Value, Trouble>, writer: &mut Writer<'_>) -> Outcome {
    let refusal = match result {
        Ok(reply) => return write_reply(reply, writer),
        Err(Trouble::Unserved(Unserved::Failed(failure))) => return fail(failure, writer),
        Err(Trouble::Unserved(Unserved::Rejected(rejection))) => {
            &RequestRefusal::Rejected(*rejection)
        }
        Err(Trouble::Refused(refusal)) => refusal,
    };
    writer.error(refusal.code(), refusal);
    if *refusal == Rejection::Behind.into() { Outcome::Failed } else { Outcome::Refused }
}
