//! A session's [subscriber](Subscriber): when its pushes are written, and what a subscribed client may do.
//!
//! A push waits until all requests that have begun are answered. So an invalidation never overtakes the reply
//! that it invalidates.

use std::sync::Arc;
use std::task::{Context, Poll};

use super::{NextAction, Session};
use crate::fronts::Subscriber;
use crate::fronts::metrics::{Class, Outcome};
use crate::redis::command::{CommandSpec, KeyPositions, Name};
use crate::redis::parse::Arguments;
use crate::resp::node::SessionNode;
use crate::resp::refusal::RequestRefusal;
use crate::resp::reply::{Protocol, Writer};
use crate::resp::request::Request;
use crate::resp::tracking::{Tracking, TrackingMode};

/// While more output than this is unsent, pushes stay with their subscriber.
const OUTPUT_BYTES_MAX: usize = 64 * 1024;

/// What a session knows about its pushes.
#[derive(Default)]
pub(in crate::resp) struct SessionPushes {
    pub(super) subscriber: Option<Box<dyn Subscriber>>,
    pub(super) is_subscribed: bool,
    /// Whether pushes wait for replies. No request starts meanwhile.
    pub(super) are_waiting: bool,
    /// Whether the client has lost a right that they may need.
    pub(super) are_revoked: bool,
    /// The client's mode, if its subscriber tracks its keys.
    tracked: TrackingMode,
    /// Whether the last command was `CLIENT CACHING`.
    pub(super) is_exception: bool,
}

impl SessionPushes {
    /// See [`Subscriber::poll_ready`].
    pub fn poll_ready(&mut self, context: &mut Context<'_>, has_room: bool) -> Poll<()> {
        self.subscriber.as_mut().map_or(Poll::Pending, |it| it.poll_ready(context, has_room))
    }
}

impl<N: SessionNode> Session<N> {
    /// What a connection waits for, and whether it has room for pushes.
    pub(in crate::resp) fn sources(&mut self) -> (&mut N, &mut SessionPushes, bool) {
        let has_room = self.queue.is_empty() && self.output.len() < OUTPUT_BYTES_MAX;
        (&mut self.asking.node, &mut self.pushes, has_room)
    }

    /// Whether the client may be waiting for pushes.
    pub(in crate::resp) fn is_subscribed(&self) -> bool {
        self.pushes.is_subscribed
    }

    /// Writes pushes, if it is their turn. Returns whether it has, or why the connection must be closed.
    #[inline]
    pub(in crate::resp) fn write_pushes(&mut self, is_open: bool) -> Result<bool, &'static str> {
        let Some(subscriber) = &mut self.pushes.subscriber else { return Ok(false) };
        if self.pushes.are_revoked {
            return Err("its user has lost the right to read");
        }
        let are_due = subscriber.has_pushes()? && is_open && self.output.len() < OUTPUT_BYTES_MAX;
        self.pushes.are_waiting = are_due && !self.queue.is_empty();
        if are_due && self.queue.is_empty() {
            subscriber.write_pushes(&mut Writer::new(&mut self.output, self.protocol));
            return Ok(true);
        }
        Ok(false)
    }

    /// Whether the client can tell no reply from a push, and so has few commands.
    #[inline]
    pub(super) fn only_listens(&self) -> bool {
        self.pushes.is_subscribed && self.protocol == Protocol::Resp2
    }

    /// Answers a request of such a client, unless it is served as usual.
    pub(super) fn answer_listener(&mut self, name: Name, request: &Request) -> bool {
        match name {
            Name::Quit | Name::Reset => return false,
            Name::Ping if request.count() > 2 => return false,
            Name::Ping => self.say_now(name as usize, |writer| {
                writer.array(2);
                writer.bulk(b"pong");
                writer.bulk(request.get(1).unwrap_or_default());
                Outcome::Done
            }),
            _ => {
                let command = name.row().name;
                self.refuse(name as usize, &RequestRefusal::WhileSubscribed { command });
            }
        }
        true
    }

    /// Whether the client caches reads that no subscriber tracks.
    #[inline]
    pub(super) fn keeps_untracked(&self) -> bool {
        self.client.keeps() && self.pushes.tracked == TrackingMode::Off
    }

    /// Tells the subscriber the keys of a request that is about to start.
    #[inline]
    pub(super) fn track_keys(&mut self, name: Name, request: &Request) {
        let SessionPushes { subscriber: Some(subscriber), tracked, is_exception, .. } =
            &mut self.pushes
        else {
            return;
        };
        let is_cached = match tracked {
            TrackingMode::Off => return,
            TrackingMode::On | TrackingMode::Broadcast => true,
            TrackingMode::OptIn => *is_exception,
            TrackingMode::OptOut => !*is_exception,
        };
        let CommandSpec { class, keys, .. } = *name.row();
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
    #[inline]
    pub(super) fn note_caching(&mut self, name: Name, request: &Request) {
        self.pushes.is_exception |= name == Name::Client
            && self.pushes.tracked != TrackingMode::Off
            && has_subcommand(request, b"caching")
            && request.count() == 3
            && self.client.tracking().check_caching(request.word(2)).is_ok();
    }

    /// Starts the request after `CLIENT CACHING`. Even a refused one uses that up. A transaction counts as one.
    pub(super) fn start_exception(&mut self, request: Request) -> NextAction {
        let is_client = Name::find(request.name()) == Some(Name::Client);
        let next = self.dispatch(request);
        self.pushes.is_exception =
            is_client || self.transaction.is_some() || matches!(next, NextAction::Wait(_));
        next
    }

    /// Starts `CLIENT TRACKING`, if it is for the subscriber.
    pub(super) fn start_tracking(&mut self, request: &Request) -> Option<NextAction> {
        let is_followed = self.namespace.has_history || self.pushes.tracked != TrackingMode::Off;
        if !has_subcommand(request, b"tracking") || !is_followed || self.front.pushes.is_none() {
            return None;
        }
        let tracking = self.client.tracking().after(request).ok()?;
        Some(NextAction::Track(tracking.into()))
    }

    /// Answers `CLIENT TRACKING` when the subscriber tracks as it was asked to.
    pub(in crate::resp) async fn track(&mut self, tracking: Tracking) {
        let front = Arc::clone(&self.front);
        let (_, pushes) = front.pushes.as_ref().expect("only a front with pushes tracks");
        let open = || pushes.subscriber(self.client.id(), &front.namespace);
        let tracked = self.pushes.subscriber.get_or_insert_with(open).track(&tracking).await;
        self.begin_turn();
        match tracked {
            Ok(()) => {
                (self.pushes.tracked, self.pushes.is_exception) = (tracking.mode, false);
                self.client.set_tracking(tracking);
                self.say_status(Name::Client, "OK");
            }
            Err(why) => self.refuse(Name::Client as usize, &RequestRefusal::OfModule(why)),
        }
    }
}

fn has_subcommand(request: &Request, name: &[u8]) -> bool {
    request.get(1).is_some_and(|given| given.eq_ignore_ascii_case(name))
}
