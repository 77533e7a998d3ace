//! A node for tests. It runs the production actors, ports and links on the test's thread, with a
//! clock, carrier and identity supplied by the test.
//!
//! This module is not part of the public interface and may change at any time.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock};

use actix::{Actor as _, Addr};
use futures::channel::oneshot;
use peer_ring_core::app::Apps;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::{CallerId, ClusterId, NodeId};
use peer_ring_core::identity::Identity;
use peer_ring_core::reconfiguration::node_status::Progress;
use peer_ring_core::reconfiguration::paxos;
use peer_ring_core::view::View;
use peer_ring_core::wiring::{Control, ControlIn, Shard};
use tokio::sync::watch;

pub use crate::clock::{NodeClock, SetClock};
pub use crate::host::control_port::ControlHost;
pub use crate::host::shard_port::CommandResult;
pub use crate::links::{Carrier, DialError, Frames, Inbound, Links, PeerConnection};

use crate::clock::SharedBounds;
use crate::config::Config;
use crate::host::actor_host::stall::Stall;
use crate::host::actor_host::{ActorHost, Calls, Inputs};
use crate::host::control_port::{ControlPort, PublishedState};
use crate::host::shard_port::{CallerCommand, ReplyTo, ShardCall, ShardHost, ShardPort};
use crate::host::shard_progress::ShardProgress;
use crate::node::stop::Stopper;
use crate::operating::orders::look;

const MAILBOX: usize = 4_096;

/// A node with one shard.
pub struct TestNode {
    id: NodeId,
    shard: Addr<ShardHost>,
    control: Addr<ControlHost>,
    links: Links,
    view: watch::Receiver<Arc<View>>,
    all_shards: Arc<ShardProgress>,
    stopper: Stopper,
}

/// Keeps a node paused until dropped.
pub struct Stalled(
    #[expect(dead_code, reason = "its end is all it says")] [oneshot::Sender<()>; 2],
);

impl TestNode {
    /// Starts a node with no persisted state in this thread's actix system. `founding` is the id of
    /// the cluster if the node founds one.
    #[must_use]
    pub fn start(
        config: &Config,
        apps: Apps,
        who: Identity,
        founding: ClusterId,
        clock: NodeClock,
        carrier: impl Carrier,
    ) -> Self {
        let stopper = Stopper::new();
        let (all_shards, place) = (Arc::new(ShardProgress::new(1)), Arc::new(OnceLock::new()));
        let id = who.id;
        let shard = config.shard(who, (None, config.ring.partitions), 0, apps.clone());
        let port = ShardPort::new(0, Arc::clone(&all_shards), Arc::clone(&place), None);
        let clocks = SharedBounds::default();
        let shard =
            ActorHost::new(shard, port, clock.within(&clocks), stopper.clone(), MAILBOX).start();
        let introduction = config.introduction(who, clock.now().wall, &apps);
        let (shards, carrier) = (vec![shard.clone()], Box::new(carrier));
        let links = Links::over(
            carrier,
            config,
            introduction,
            shards.clone(),
            Arc::clone(&place),
            stopper.clone(),
        );
        let (sender, view) = watch::channel(Arc::default());
        let shown = PublishedState { view: sender, has_left: watch::channel(false).0, clocks };
        // The carrier uses names as addresses.
        let nowhere = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        let control =
            Control::new(config.control(who, founding, paxos::State::default(), nowhere, &apps));
        let port = ControlPort::new(links.clone(), shards, shown, None, stopper.clone());
        let control = ActorHost::new(control, port, clock, stopper.clone(), MAILBOX).start();
        place.set(control.clone()).expect("a node has one control actor");
        Self { id, shard, control, links, view, all_shards, stopper }
    }

    /// The identity of the node's data.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// The node's links.
    #[must_use]
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// The node's view of its cluster.
    #[must_use]
    pub fn view(&self) -> Arc<View> {
        Arc::clone(&self.view.borrow())
    }

    /// The replicas' progress under the current ring, if the shard has reported it.
    #[must_use]
    pub fn progress(&self) -> Option<Progress> {
        self.all_shards.at(self.view().ring.as_ref()?.epoch())
    }

    /// Sends inputs to the control actor.
    pub fn tell(&self, inputs: Vec<ControlIn>) {
        self.control.do_send(Inputs(inputs));
    }

    /// Sends a request and returns the receiver for its answer and its number of hints.
    pub fn ask(&self, caller: CallerId, ask: Ask) -> oneshot::Receiver<(CommandResult, u8)> {
        let (sender, receiver) = oneshot::channel();
        let asked = CallerCommand { caller, ask, reply: ReplyTo::Once(sender) };
        self.shard.do_send(Calls::new(vec![ShardCall::Ask(asked)]));
        receiver
    }

    /// Runs `show` on the shard. The node must not be stalled.
    ///
    /// # Panics
    /// If the node has stopped.
    pub async fn look<T: Send + 'static>(
        &self,
        show: impl FnOnce(&Shard) -> T + Send + 'static,
    ) -> T {
        look(&self.shard, show).await.expect("the shard is there to be shown")
    }

    /// Pauses the node's actors.
    ///
    /// # Panics
    /// If the node has stopped.
    pub async fn stall(&self) -> Stalled {
        let ((control, control_end), (shard, shard_end)) = (oneshot::channel(), oneshot::channel());
        self.control.send(Stall(control_end)).await.expect("the control actor is there");
        self.shard.send(Stall(shard_end)).await.expect("the shard is there");
        Stalled([control, shard])
    }

    /// Drops the links without a goodbye, as a crash does. The node must be stalled permanently.
    pub fn halt(&self) {
        self.stopper.halt();
    }
}
