//! What a subscribed client may do, and which keys its subscriber tracks.

use std::sync::Arc;

use peer_ring_fronts::class::Class;
use peer_ring_fronts::redis::state::write_pong_as_push;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::connection_specs::has_subcommand;
use peer_ring_fronts::resp::refusal::Refusal;
use peer_ring_fronts::{CommandSpec, KeyPositions, Request, Tracking, TrackingMode};
use peer_ring_kv_core::resp::node::SessionNode;

use super::{NextAction, Session, Work};
use crate::redis::command::named;
use crate::redis::row::Row;

impl<N: SessionNode> Session<N> {
    /// Answers a request of a client that only listens, unless it is served as usual.
    pub(super) fn answer_listener(&mut self, row: &'static Row, request: &Request) -> bool {
        match row.spec.name {
            "quit" | "reset" => return false,
            "ping" if request.count() > 2 => return false,
            "ping" => self.write_now(row.index, |writer| write_pong_as_push(request, writer)),
            _ => {
                let command = row.spec.name;
                self.refuse(row.index, &Refusal::WhileSubscribed { command }.into());
            }
        }
        true
    }

    /// Whether the client caches reads that no subscriber tracks.
    #[inline]
    pub(super) fn keeps_untracked(&self) -> bool {
        self.state.client.caches_reads() && self.tracked == TrackingMode::Off
    }

    /// Tells the subscriber the keys of a request that is about to start.
    #[inline]
    pub(super) fn track_keys(&mut self, row: &'static Row, request: &Request) {
        let Some(subscriber) = &mut self.state.pushes.subscriber else { return };
        let is_cached = match self.tracked {
            TrackingMode::Off => return,
            TrackingMode::On | TrackingMode::Broadcast => true,
            TrackingMode::OptIn => self.is_exception,
            TrackingMode::OptOut => !self.is_exception,
        };
        let CommandSpec { class, keys, .. } = row.spec;
        for key in keys.of(request).map(|at| request.word(at)) {
            if class == Class::Write {
                subscriber.note_write(key);
            }
            // A script may read any of its keys.
            if is_cached && (class == Class::Read || keys == KeyPositions::Counted) {
                subscriber.note_read(key);
            }
        }
    }

    /// Notes a valid `CLIENT CACHING`.
    pub(super) fn note_caching(&mut self, request: &Request) {
        self.is_exception |= self.tracked != TrackingMode::Off
            && has_subcommand(request, "CACHING")
            && request.count() == 3
            && self.state.client.tracking().check_caching(request.word(2)).is_ok();
    }

    /// Starts the request after `CLIENT CACHING`. Even a refused one uses that up. A transaction counts as one.
    pub(super) fn start_exception(&mut self, request: Request) -> NextAction {
        let is_client = request.is(0, "CLIENT");
        let next = self.dispatch(request);
        self.is_exception =
            is_client || self.transaction.is_some() || matches!(next, NextAction::Wait(_));
        next
    }

    /// Starts `CLIENT TRACKING`, if it is for the subscriber.
    pub(super) fn start_tracking(&mut self, request: &Request) -> Option<NextAction> {
        let is_followed = self.namespace.has_history || self.tracked != TrackingMode::Off;
        if !has_subcommand(request, "TRACKING") || !is_followed || self.state.front.pushes.is_none()
        {
            return None;
        }
        let tracking = self.state.client.tracking().after(request).ok()?;
        Some(NextAction::Perform(Work::Track(tracking.into())))
    }

    /// Answers `CLIENT TRACKING` when the subscriber tracks as it was asked to.
    pub(in crate::resp) async fn track(&mut self, tracking: Tracking) {
        let front = Arc::clone(&self.state.front);
        let (_, pushes) = front.pushes.as_ref().expect("only a front with pushes tracks");
        let open = || pushes.subscriber(self.state.client.id(), &front.namespace);
        let tracked = self.state.pushes.subscriber.get_or_insert_with(open).track(&tracking).await;
        self.begin_turn();
        match tracked {
            Ok(()) => {
                (self.tracked, self.is_exception) = (tracking.mode, false);
                self.state.client.set_tracking(tracking);
                self.write_status(named("client"), "OK");
            }
            Err(why) => self.refuse(named("client").index, &Refusal::OfModule(why).into()),
        }
    }
}
