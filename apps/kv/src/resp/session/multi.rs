//! `MULTI`, `EXEC`, `DISCARD`, `WATCH` and `UNWATCH`.

use peer_ring_fronts::class::{Class, Outcome};
use peer_ring_fronts::resp::Effect;
use peer_ring_fronts::{Deferred, KeyPositions, Request};
use peer_ring_kv_core::resp::exec::Exec;
use peer_ring_kv_core::resp::job::{MultiCommandRequest, RequestPlan};
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::parse::Obstacle;
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::transaction::{Queued, Transaction};

use super::Session;
use crate::redis::Op;
use crate::redis::row::Row;

impl<N: SessionNode> Session<N> {
    /// Runs `MULTI`.
    pub(super) fn begin_transaction(&mut self, row: &'static Row) {
        if self.transaction.is_some() {
            return self.write_refusal(row.index, &RequestRefusal::NestedMulti);
        }
        self.transaction = Some(Transaction::default());
        self.write_status(row, "OK");
    }

    /// Runs `EXEC`.
    pub(super) fn run_transaction(&mut self, row: &'static Row) {
        let open = self.transaction.take().ok_or(RequestRefusal::WithoutMulti { command: "EXEC" });
        if let Err(refusal) = open.and_then(|transaction| self.exec(row, transaction)) {
            self.write_refusal(row.index, &refusal);
        }
    }

    /// Runs `DISCARD`.
    pub(super) fn discard_transaction(&mut self, row: &'static Row) {
        match self.transaction.take() {
            Some(_) => self.unwatch(row),
            None => {
                self.write_refusal(row.index, &RequestRefusal::WithoutMulti { command: "DISCARD" })
            }
        }
    }

    /// Ends all watches, and replies.
    pub(super) fn unwatch(&mut self, row: &'static Row) {
        self.asking.watches.take();
        self.write_status(row, "OK");
    }

    /// Whether a `WATCH` may run. If not, it has been answered.
    pub(super) fn may_watch(&mut self, row: &'static Row, request: &Request) -> bool {
        let verdict = match self.transaction {
            Some(_) => Err(RequestRefusal::WatchInsideMulti),
            None => self.asking.watches.check_room(request.count() - 1),
        };
        verdict.inspect_err(|refusal| self.write_refusal(row.index, refusal)).is_ok()
    }

    /// Adds a command to the open transaction.
    pub(super) fn queue_for_exec(&mut self, row: &'static Row, request: Request) {
        match self.try_queue(row, request) {
            Ok(()) => self.write_status(row, "QUEUED"),
            Err(obstacle) => self.write_obstacle(row, obstacle),
        }
    }

    fn try_queue(&mut self, row: &'static Row, request: Request) -> Result<(), Obstacle> {
        let (spec, limits) = (&row.spec, &self.state.front.limits);
        self.check_access(row, &request)?;
        let is_on_keys =
            spec.keys != KeyPositions::None && spec.class != Class::Local && !self.is_on_level(row);
        if !is_on_keys && !row.is_queued_without_keys {
            return Err(RequestRefusal::InTransaction { command: spec.name }.into());
        }
        row.check_limits(&request, limits)?;
        let transaction = self.transaction.as_mut().expect("a transaction is open");
        Ok(transaction.queue(Queued::Own(row), request, limits.request_bytes_max)?)
    }

    fn exec(
        &mut self,
        exec_row: &'static Row,
        transaction: Transaction,
    ) -> Result<(), RequestRefusal> {
        let in_one_database = self.asking.watches.check_database();
        let (watched, bytes) = (self.asking.watches.take(), transaction.bytes());
        let commands = transaction.into_commands()?;
        in_one_database?;
        for (command, request) in &commands {
            if let Queued::Own(row) = command {
                self.track_keys(row, request);
            }
        }
        let terms = self.terms();
        let (mut ops, mut effects) = (Vec::with_capacity(commands.len()), Vec::new());
        for (command, request) in &commands {
            let row = match command {
                Queued::Own(row) => row,
                Queued::OfModule(at) => {
                    let Deferred { reply, effect } = self.defer(*at, request)?;
                    effects.push((ops.len(), Effect::new(*at, request, effect)));
                    ops.push(Op::Say(reply));
                    continue;
                }
            };
            // The user may have lost a right meanwhile.
            self.check_access(row, request)?;
            ops.push(terms.queued_op(row, request)?);
        }
        match watched {
            Some(watched) => {
                let exec = MultiCommandRequest::Exec(
                    Exec::new(ops, watched, &terms)?.followed_by(effects),
                );
                self.begin(exec_row, bytes, RequestPlan::Many(exec.into()));
            }
            None => self.write_now(exec_row.index, |writer| {
                writer.null_array();
                Outcome::Done
            }),
        }
        Ok(())
    }
}
