//! A [`Session`] at a running node: what its connection awaits for it.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use peer_ring::{Failure, Handle, NotYet};
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::listener::Accepted;
use peer_ring_fronts::redis::connection::{self, CloseReason, Connection, WaitEnd};
use peer_ring_fronts::redis::front::RedisFront;
use peer_ring_fronts::redis::state::SessionState;
use peer_ring_fronts::resp::Effect;
use peer_ring_fronts::{Request, Value, Writer};
use peer_ring_kv_core::resp::tag::{PARTS_MAX, Tag};

use super::attempts::Attempts;
use super::front::StoreFront;
use super::info::{InfoData, info};
use super::port::SessionPort;
use super::session::{NextAction, Session, Work};
use crate::app::Kv;
use crate::client::KvClient;
use crate::waiters::{self, may_pass};

/// After a request that took this long, the replies so far are sent before the next one starts.
const SLOW_REQUEST: Duration = Duration::from_millis(5);

/// What serves each new connection, on one of the node's threads.
pub(crate) fn acceptor(
    store: StoreFront,
    node: Handle<Kv>,
) -> Box<dyn Fn(Arc<RedisFront>, Accepted) + Send> {
    let store = Arc::new(store);
    Box::new(move |front, accepted| {
        let (store, handle) = (Arc::clone(&store), node.clone());
        let open = |state| Session::new(state, store, SessionPort::new(handle));
        node.spawn(move || connection::serve(front, accepted, open));
    })
}

impl connection::Session for Session<SessionPort> {
    type Work = Work;
    type Blocked = Box<Attempts>;

    const ARGUMENTS_MAX: u32 = PARTS_MAX;

    fn state(&self) -> &SessionState {
        &self.state
    }

    fn state_mut(&mut self) -> &mut SessionState {
        &mut self.state
    }

    fn begin_turn(&mut self) {
        Self::begin_turn(self);
    }

    #[inline]
    fn poll_answers(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.node().client.poll_arrived(context)
    }

    fn take_answers(&mut self) {
        while let Some((tag, answer)) = self.node().client.try_next_encoded() {
            self.answer_encoded(Tag(tag), answer);
        }
    }

    #[inline]
    fn next_effect(&mut self) -> Option<Effect> {
        Self::next_effect(self)
    }

    fn next_left_effect(&mut self) -> Option<Effect> {
        self.take_effect_before(u64::MAX)
    }

    #[inline]
    fn start(&mut self, request: Request) -> NextAction {
        Self::start(self, request)
    }

    fn flush(&mut self) {
        self.send_run();
        self.node().client.flush();
    }

    async fn perform(&mut self, work: Work) -> bool {
        match work {
            Work::Info(request) => self.serve_info(&request).await,
            Work::LogIn(row, request) => return Box::pin(self.log_in(row, &request)).await,
            Work::Track(tracking) => self.track(*tracking).await,
            Work::OnLevel(row, request) => {
                let (client, since) = (KvClient::new(self.node().handle.clone()), Instant::now());
                Box::pin(self.serve(client, row, *request)).await;
                return since.elapsed() >= SLOW_REQUEST;
            }
        }
        false
    }

    async fn block(
        connection: &mut Connection<Self>,
        mut attempts: Box<Attempts>,
        mut stopping: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<bool, CloseReason> {
        let handle = connection.session.node().handle.clone();
        let waiter = attempts.timeout.map(|_| attempts.waiter(&handle));
        let timeout = attempts.timeout.filter(|timeout| !timeout.is_zero());
        let deadline = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        loop {
            let began = Instant::now();
            let mut result = attempts.round(&handle, waiter.as_ref()).await;
            let (took, mut is_stopping) = (began.elapsed(), false);
            let goes_on = result
                .as_ref()
                .map_or_else(|it| may_pass(it) && !it.may_have_happened(), Option::is_none);
            if let Some(waiter) = waiter.as_ref().filter(|_| goes_on) {
                match connection.wait(|| waiter.woken(), deadline, stopping.as_mut()).await? {
                    WaitEnd::Woken if connection.session.may_go_on(&attempts) => continue,
                    WaitEnd::Woken => {
                        return Err(CloseReason::Dropped("its user is gone or has lost a right"));
                    }
                    WaitEnd::TimedOut => {}
                    WaitEnd::Stopping => {
                        (result, is_stopping) =
                            (Err(Failure::Stopping { may_have_happened: false }), true)
                    }
                }
            }
            connection.session.end_attempts(
                attempts.row,
                &result.map(|it| it.unwrap_or(Value::NullArray)),
                took,
            );
            return Ok(is_stopping);
        }
    }

    fn write_last(&mut self, write: impl FnOnce(&mut Writer<'_>) -> Outcome) {
        self.write_now(self.state.front.unknown_index(), write);
    }

    fn has_room(&self) -> bool {
        Self::has_room(self)
    }

    fn is_idle(&self) -> bool {
        Self::is_idle(self)
    }

    fn reply_bytes(&self) -> usize {
        self.asking.flow.held_bytes() + self.state.output.len()
    }

    fn prepared_bytes(&self) -> usize {
        self.transaction_bytes()
    }

    fn inflight_bytes(&self) -> usize {
        self.asking.flow.request_bytes()
    }

    fn is_overfull(&self) -> bool {
        Self::is_overfull(self)
    }
}

impl Session<SessionPort> {
    async fn serve_info(&mut self, request: &Request) {
        let handle = self.node().handle.clone();
        let (view, stats) = (handle.view(), handle.stats().await);
        let uptime_s = handle.started().elapsed().as_secs();
        let front = &self.state.front;
        let commands = front.metrics.commands_so_far();
        // A stopping node does not report loading, because waiting for it would be useless.
        let is_loading =
            handle.ready().is_err_and(|why| !matches!(why, NotYet::Stopping | NotYet::Stopped));
        let facts = InfoData {
            node: handle.name().as_str(),
            id: handle.id().to_string(),
            cluster: handle.cluster(),
            namespace: front.namespace.name(),
            port: front.address.port(),
            uptime_s,
            connections_max: front.limits.connections_max,
            is_loading,
            blocked: waiters::service(&handle).lock().service.count(),
            started_s: (handle.wall().0 / 1_000).saturating_sub(uptime_s),
            commands_per_second: self.store.pace.per_second(self.state.now, commands),
            metrics: &front.metrics,
            errors: &front.errors,
            eviction_policy: self.namespace().eviction_policy,
            view: &view,
            stats: &stats,
        };
        let text = info(request, &facts);
        self.write_info(&text);
    }
}
