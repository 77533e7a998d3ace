//! A node's client: the production view, with simulated I/O and retries.

use std::time::Duration;

use peer_ring_core::actor::{Instant, Outbox};
use peer_ring_discovery_core::kubernetes::{In, Out, PodView};

use super::KubernetesEvent;
use super::wire::{ApiConnection, ApiRequest, ServerMessage};
use crate::topology::NodeIndex;
use crate::world::discovery::DiscoveryEvent;
use crate::world::discovery::room::SourceContext;
use crate::world::discovery::tries::RetryState;

/// How long a watch lasts: production's is a minute, and runs are shorter than that.
pub(super) const WATCH: Duration = Duration::from_secs(2);
/// The response timeout, and how long a watch may overrun.
const TIMEOUT: Duration = Duration::from_secs(1);
/// A watch that ends sooner without any event has failed.
const WATCH_MIN: Duration = Duration::from_secs(1);
/// How often in a row a fresh version may be gone already.
const GONE_MAX: u32 = 2;

/// The client of a node that is up.
pub(super) struct KubernetesClient {
    pub wire: ApiConnection,
    view: PodView,
    tries: RetryState,
    doing: ClientActivity,
    /// Counts requests and pauses. Messages of an earlier turn are stale.
    turn: u32,
    /// The deadline of the current state, on the node's clock.
    deadline: Instant,
    gone: u32,
}

/// What a client does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientActivity {
    /// It waits before it tries again.
    Pausing,
    /// It waits for an answer.
    Asking,
    /// It watches.
    Watching {
        since: Instant,
        /// Whether the watch has delivered no event yet.
        is_new: bool,
    },
}

impl KubernetesClient {
    pub fn start(room: &mut SourceContext<'_>, node: NodeIndex) -> Self {
        let wire = ApiConnection::new(room, node);
        let draws = room.stream("kubernetes pauses", &[node.0.into(), wire.start.into()]);
        let mut client = Self {
            wire,
            view: PodView::new(room.name(node).clone()),
            tries: RetryState::new(draws),
            doing: ClientActivity::Pausing,
            turn: 0,
            deadline: Instant::default(),
            gone: 0,
        };
        client.attempt(room);
        client
    }

    /// Handles a timeout or the end of a pause.
    pub fn due(&mut self, room: &mut SourceContext<'_>) {
        if room.clock(self.wire.node).tick < self.deadline {
            return;
        }
        match self.doing {
            ClientActivity::Pausing => self.attempt(room),
            ClientActivity::Asking | ClientActivity::Watching { .. } => self.fail(room),
        }
    }

    /// Handles a server message, if the client still waits for it.
    pub fn told(&mut self, room: &mut SourceContext<'_>, turn: u32, told: ServerMessage) {
        if turn != self.turn {
            return;
        }
        let now = room.clock(self.wire.node).tick;
        match (told, &mut self.doing) {
            (_, ClientActivity::Pausing) => {}
            (ServerMessage::Broken, _) => self.fail(room),
            (ServerMessage::Opened, doing) => {
                *doing = ClientActivity::Watching { since: now, is_new: true };
                self.tries.work(now);
                self.until(room, now + WATCH + TIMEOUT);
            }
            (ServerMessage::Says(In::Gone), _) => self.list_again(room),
            (ServerMessage::Says(In::Ended), ClientActivity::Watching { since, is_new: true })
                if now.since(*since) < WATCH_MIN =>
            {
                self.fail(room);
            }
            (ServerMessage::Says(In::Ended), _) => self.view(room, In::Ended),
            (ServerMessage::Says(input), ClientActivity::Watching { is_new, .. }) => {
                (*is_new, self.gone) = (false, 0);
                self.view(room, input);
            }
            (ServerMessage::Says(input), ClientActivity::Asking) => {
                self.tries.work(now);
                self.view(room, input);
            }
        }
    }

    /// The server is gone. A waiting client is either notified or left to time out.
    pub fn cut_off(&mut self, room: &mut SourceContext<'_>) {
        if self.doing != ClientActivity::Pausing {
            self.wire.fail(room, self.turn);
        }
    }

    /// Schedules the client's deadline according to the node's clock.
    pub fn wind(&self, room: &mut SourceContext<'_>) {
        room.when(self.deadline, self.wire.node, DiscoveryEvent::Kubernetes(KubernetesEvent::Due));
    }

    fn attempt(&mut self, room: &mut SourceContext<'_>) {
        self.gone = 0;
        self.view(room, In::Started);
    }

    /// Lists again, unless each freshly listed version is already gone.
    fn list_again(&mut self, room: &mut SourceContext<'_>) {
        self.gone += 1;
        if self.gone > GONE_MAX {
            return self.fail(room);
        }
        self.view(room, In::Gone);
    }

    fn view(&mut self, room: &mut SourceContext<'_>, input: In) {
        let mut out = Outbox::new();
        self.view.handle(input, &mut out);
        while let Some(order) = out.pop() {
            match order {
                Out::Say(fact) => room.say(self.wire.node, fact),
                Out::List => self.ask(room, ApiRequest::List),
                Out::Watch { version } => self.ask(room, ApiRequest::Watch(version)),
                Out::Warn(_) => {}
            }
        }
    }

    fn ask(&mut self, room: &mut SourceContext<'_>, question: ApiRequest) {
        self.turn += 1;
        self.doing = ClientActivity::Asking;
        self.until(room, room.clock(self.wire.node).tick + TIMEOUT);
        self.wire.ask(room, self.turn, question);
    }

    fn fail(&mut self, room: &mut SourceContext<'_>) {
        self.turn += 1;
        self.doing = ClientActivity::Pausing;
        let until = self.tries.fail(room.clock(self.wire.node).tick);
        self.until(room, until);
    }

    fn until(&mut self, room: &mut SourceContext<'_>, deadline: Instant) {
        self.deadline = deadline;
        self.wind(room);
    }
}
