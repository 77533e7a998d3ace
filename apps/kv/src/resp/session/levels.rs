//! Starts and ends the requests that [`levels`] serves.

use std::time::Instant;

use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::redis::tracking::write_changed;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::failure::fail;
use peer_ring_fronts::{KeyPositions, Request, Writer};
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::parse::Obstacle;
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::reply_format::write_reply;

use super::{NextAction, Session, Work};
use crate::client::KvClient;
use crate::level::Level;
use crate::redis::row::{Handler, LevelCommand, Row};
use crate::redis::{Op, Value};
use crate::rejection::{Rejection, Unserved};
use crate::resp::levels::{self, Caller, LevelRequest, Trouble};

impl<N: SessionNode> Session<N> {
    /// Whether [`Session::start_on_level`] is to start this command.
    #[inline]
    pub(super) fn is_on_level(&self, row: &'static Row) -> bool {
        matches!(row.handler, Handler::Level(_))
            || self.namespace.level.is_some() && row.spec.keys != KeyPositions::None
    }

    pub(super) fn start_on_level(&mut self, row: &'static Row, request: Request) -> NextAction {
        if !self.queue.is_empty() {
            return NextAction::Wait(request);
        }
        match self.parse_on_level(row, &request) {
            Ok(parsed) => return NextAction::Perform(Work::OnLevel(row, parsed.into())),
            Err(obstacle) => self.write_obstacle(row, obstacle),
        }
        NextAction::Go
    }

    fn parse_on_level(
        &mut self,
        row: &'static Row,
        request: &Request,
    ) -> Result<LevelRequest, Obstacle> {
        let refused = |rejection| Obstacle::from(RequestRefusal::Rejected(rejection));
        row.check_limits(request, &self.state.front.limits)?;
        let Handler::Level(command) = row.handler else {
            return self
                .terms()
                .op(row, request)?
                .map(LevelRequest::Op)
                .ok_or(refused(Rejection::NoChanges));
        };
        Ok(match command {
            LevelCommand::Session if self.namespace.level != Some(Level::Causal) => {
                return Err(refused(Rejection::NotCausal));
            }
            LevelCommand::Session => {
                LevelRequest::Op(Op::Say(levels::session(&mut self.causal, request)?))
            }
            LevelCommand::Siblings => LevelRequest::Siblings(request.kept(1)),
            LevelCommand::Resolve => levels::resolve(request)?,
        })
    }

    /// Serves a request through `client`, and writes its reply.
    pub(in crate::resp) async fn serve(
        &mut self,
        client: KvClient,
        row: &'static Row,
        request: LevelRequest,
    ) {
        let since = Instant::now();
        let client = client.in_database(self.asking.database().clone());
        let values_bytes_max = self.asking.flow.values_bytes_max();
        let result =
            Caller { client, session: &mut self.causal, values_bytes_max }.serve(request).await;
        self.state.reply(row.index, since.elapsed(), |writer| write(&result, writer));
        if self.state.client.caches_reads() && super::is_read(row.index) {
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
