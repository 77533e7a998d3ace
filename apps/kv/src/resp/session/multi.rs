//! `MULTI`, `EXEC`, `DISCARD`, `WATCH` and `UNWATCH`.

use peer_ring_fronts::class::{Class, Outcome};
use peer_ring_fronts::{Deferred, Request};
use peer_ring_kv_core::resp::exec::Exec;
use peer_ring_kv_core::resp::job::{MultiCommandRequest, RequestPlan};
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::parse::{Obstacle, check_sizes};
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::transaction::{Queued, Transaction};

use super::Session;
use crate::redis::Op;
use crate::redis::command::{KeyPositions, Name};

impl<N: SessionNode> Session<N> {
    /// Runs `MULTI`, `EXEC`, `DISCARD` or `UNWATCH`.
    pub(super) fn control(&mut self, name: Name) {
        let refusal = match (name, self.transaction.take()) {
            (Name::Multi, open @ Some(_)) => {
                self.transaction = open;
                RequestRefusal::NestedMulti
            }
            (Name::Multi, None) => {
                self.transaction = Some(Transaction::default());
                return self.write_status(name, "OK");
            }
            (Name::Exec, None) => RequestRefusal::WithoutMulti { command: "EXEC" },
            (Name::Discard, None) => RequestRefusal::WithoutMulti { command: "DISCARD" },
            (Name::Exec, Some(transaction)) => match self.exec(transaction) {
                Ok(()) => return,
                Err(refusal) => refusal,
            },
            _ => {
                self.asking.watches.take();
                return self.write_status(name, "OK");
            }
        };
        self.write_refusal(name as usize, &refusal);
    }

    /// Whether a `WATCH` may run. If not, it has been answered.
    pub(super) fn may_watch(&mut self, request: &Request) -> bool {
        let verdict = match self.transaction {
            Some(_) => Err(RequestRefusal::WatchInsideMulti),
            None => self.asking.watches.check_room(request.count() - 1),
        };
        verdict.inspect_err(|refusal| self.write_refusal(Name::Watch as usize, refusal)).is_ok()
    }

    /// Adds a command to the open transaction.
    pub(super) fn queue_for_exec(&mut self, name: Name, request: Request) {
        match self.try_queue(name, request) {
            Ok(()) => self.write_status(name, "QUEUED"),
            Err(obstacle) => self.write_obstacle(name, obstacle),
        }
    }

    fn try_queue(&mut self, name: Name, request: Request) -> Result<(), Obstacle> {
        let (row, limits) = (name.row(), &self.state.front.limits);
        self.check_access(name, &request)?;
        let is_on_keys =
            row.keys != KeyPositions::None && row.class != Class::Local && !self.is_on_level(name);
        if !is_on_keys && !matches!(name, Name::Ping | Name::Echo | Name::Time | Name::Unwatch) {
            return Err(RequestRefusal::InTransaction { command: row.name }.into());
        }
        check_sizes(name, &request, limits)?;
        let transaction = self.transaction.as_mut().expect("a transaction is open");
        Ok(transaction.queue(Queued::Own(name), request, limits.request_bytes_max)?)
    }

    fn exec(&mut self, transaction: Transaction) -> Result<(), RequestRefusal> {
        let in_one_database = self.asking.watches.check_database();
        let (watched, bytes) = (self.asking.watches.take(), transaction.bytes());
        let commands = transaction.into_commands()?;
        in_one_database?;
        for (command, request) in &commands {
            if let Queued::Own(name) = command {
                self.track_keys(*name, request);
            }
        }
        let terms = self.terms();
        let (mut ops, mut effects) = (Vec::with_capacity(commands.len()), Vec::new());
        for (command, request) in &commands {
            let name = match command {
                Queued::Own(name) => name,
                Queued::OfModule(at) => {
                    let Deferred { reply, effect } = self.defer(*at, request)?;
                    ops.push(Op::Say(reply));
                    effects.push(effect);
                    continue;
                }
            };
            // The user may have lost a right meanwhile.
            self.check_access(*name, request)?;
            ops.push(terms.queued_op(*name, request)?);
        }
        match watched {
            Some(watched) => {
                let exec = MultiCommandRequest::Exec(
                    Exec::new(ops, watched, &terms)?.followed_by(effects),
                );
                self.begin(Name::Exec, bytes, RequestPlan::Many(exec.into()));
            }
            None => self.write_now(Name::Exec as usize, |writer| {
                writer.null_array();
                Outcome::Done
            }),
        }
        Ok(())
    }
}
