//! Links: one long-lived stream per peer and lane, over which many requests are in flight.
//!
//! Of two nodes, the one with the smaller name dials. The other accepts, and asks for the reason if
//! it is not dialled. A node that is still unknown is accepted when it asks. A sidecar always dials.
//! After the handshake
//! the stream carries messages in both directions, in the newest wire version that both nodes
//! support. The messages of one actor turn are packed into one frame. A link that cannot send fast
//! enough packs more into each frame, and rejects messages once its queue is full. A broken link is
//! reconnected, and the actors are notified of the loss. The frames travel directly over TCP or TLS, or in gRPC
//! (`carrier.rs`).
//!
//! A frame passes through no task of its own. The first shard's host reads all links (`read.rs`), and each shard writes to
//! a plain link's socket at the end of its turn (`Outbound::flush`).
//!
//! A stream may also be opened only to identify the node at an address. It closes after the
//! response (`who.rs`).

mod accept;
pub(crate) mod apps;
mod ask;
mod carrier;
mod dial;
mod grpc;
mod joining;
pub(crate) mod outbound;
mod plain;
mod read;
mod refusals;
mod shared_task;
pub(crate) mod table;
mod transport;
mod who;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use actix::Addr;
use peer_ring_core::id::{ClusterId, NodeName, Seat};
use peer_ring_core::peer::{Lane, Message};
use peer_ring_core::reconfiguration::policy::Stuck;
use peer_ring_core::ring::{Member, Ring};
use peer_ring_core::view::View;
use peer_ring_proto::hello::{Hello, HelloRefusal, PeerIdentity};
use peer_ring_proto::{WireLimits, hello};
use tokio::sync::{Semaphore, watch};

use crate::config::{Config, LinkSettings};
use crate::host::actor_host::Adjust;
use crate::host::control_port::{ControlHost, ControlPort, LinkControl};
use crate::host::listeners::Listeners;
use crate::host::routing::Routing;
use crate::host::shard_port::{ShardHost, ShardPort};
use crate::lock::lock;
use crate::node::stop::Stopper;
use crate::operating::stats::LinkStats;
use crate::security::PeerTls;

pub use accept::{Listener, listen};
pub use carrier::{Carrier, Inbound, LinkCarrier, Network, PeerConnection};
pub use dial::DialError;
use joining::Contacts;
pub use outbound::{Frames, Outbound};
use read::LinkEnd;
use refusals::Refusals;
use table::{CastQueues, LinkNews, LinkTable, MadeBy};
pub use transport::{ErasedTransport, Transport};

/// The links of one node.
#[derive(Clone)]
pub struct Links(Arc<LinksState>);

struct LinksState {
    settings: LinkSettings,
    tls: Option<PeerTls>,
    is_sidecar: bool,
    limits: WireLimits,
    routing: Arc<Routing>,
    identity: Mutex<PeerIdentity>,
    /// The last that the shards were sent.
    view: Mutex<View>,
    table: Arc<Mutex<LinkTable>>,
    refusals: Mutex<Refusals>,
    contacts: Mutex<Contacts>,
    shards: Vec<Addr<ShardHost>>,
    control: Arc<OnceLock<Addr<ControlHost>>>,
    stopper: Stopper,
    frames_damaged: AtomicU64,
    carrier: Box<dyn Carrier>,
    /// Limits the number of concurrent identity queries.
    turns_to_ask: Semaphore,
    listeners: Arc<Listeners>,
    /// Signals that a link has come or gone.
    changes: watch::Sender<()>,
}

impl Links {
    /// The reason given by the first of `peers` that rejects this node.
    pub fn refused_by(&self, peers: &[NodeName]) -> Option<Stuck> {
        let refusals = lock(&self.0.refusals);
        peers.iter().find_map(|peer| {
            let reason = refusals.said(peer.seat())?.clone();
            Some(Stuck::Refused { peer: peer.clone(), reason })
        })
    }

    /// The same for a member of `ring` that has another ring of the same epoch.
    pub(crate) fn refused_for_its_ring(&self, ring: &Ring) -> Option<Stuck> {
        let differs = |it: &&Member| lock(&self.0.refusals).has_another_ring(it.seat());
        self.refused_by(std::slice::from_ref(&ring.members().iter().find(differs)?.name))
    }

    /// Creates the links of a node with these shards. No link is established yet.
    pub(crate) fn over(
        carrier: Box<dyn Carrier>,
        config: &Config,
        identity: PeerIdentity,
        shards: Vec<Addr<ShardHost>>,
        control: Arc<OnceLock<Addr<ControlHost>>>,
        stopper: Stopper,
    ) -> Self {
        Self(Arc::new(LinksState {
            settings: config.links,
            tls: config.tls.clone(),
            is_sidecar: config.is_sidecar,
            limits: config.limits,
            routing: Arc::new(Routing::new(config.ring.partitions)),
            identity: Mutex::new(identity),
            view: Mutex::default(),
            table: Arc::default(),
            refusals: Mutex::default(),
            contacts: Mutex::default(),
            shards,
            control,
            stopper,
            frames_damaged: AtomicU64::new(0),
            carrier,
            turns_to_ask: Semaphore::new(who::ASKED_AT_ONCE_MAX),
            listeners: Arc::default(),
            changes: watch::channel(()).0,
        }))
    }

    /// How requests find their shard.
    #[inline]
    pub(crate) fn routing(&self) -> &Arc<Routing> {
        &self.0.routing
    }

    pub(crate) fn listeners(&self) -> &Arc<Listeners> {
        &self.0.listeners
    }

    pub(crate) fn changes(&self) -> watch::Receiver<()> {
        self.0.changes.subscribe()
    }

    /// The peers whose links carry casts.
    pub(crate) fn casting(&self) -> Vec<Seat> {
        lock(&self.0.table).casting()
    }

    pub(crate) fn cast(&self, to: Seat, message: Message) -> bool {
        table::cast(&self.0.table, to, message)
    }

    pub(crate) fn cast_queues(&self) -> CastQueues {
        CastQueues(Arc::clone(&self.0.table))
    }

    /// Statistics for each established link.
    #[must_use]
    pub fn stats(&self) -> Vec<LinkStats> {
        lock(&self.0.table).stats()
    }

    /// The number of frames from peers that were corrupted in transit.
    #[must_use]
    pub fn frames_damaged(&self) -> u64 {
        self.0.frames_damaged.load(Ordering::Relaxed)
    }

    fn identity(&self) -> PeerIdentity {
        lock(&self.0.identity).clone()
    }

    fn identity_for(&self, peer: &NodeName) -> PeerIdentity {
        self.identity().shown_to(peer.seat(), &lock(&self.0.view))
    }

    /// Closes links to other clusters. Any cluster could accept this node while it belonged to
    /// none, and discovery may list nodes of several clusters. Also closes those whose wire version the ring
    /// rules out.
    fn close_foreign(&self) {
        let PeerIdentity { cluster_id, protocols, .. } = self.identity();
        if cluster_id != ClusterId::default() {
            lock(&self.0.table).close_foreign(cluster_id, protocols.min);
        }
    }

    /// Decides whether to accept a peer's hello.
    fn judge(&self, theirs: &Hello, lane: Lane) -> Result<hello::Agreement, HelloRefusal> {
        let name = &theirs.identity.name;
        let ours = self.identity_for(name);
        let accepted = hello::negotiate(&ours, theirs)?;
        if let Some(holder) = lock(&self.0.table).other_holder(name.seat(), theirs.identity.node) {
            return Err(HelloRefusal::NameInUse { name: name.clone(), holder });
        }
        // A peer that asks is up, so dial it now. If its address is unknown or wrong, only the peer
        // can open the link.
        if self.is_ours_to_dial(name) && lock(&self.0.table).hurry(name.seat(), lane) {
            return Err(HelloRefusal::OursToDial { ours: ours.name, theirs: name.clone() });
        }
        Ok(accepted)
    }

    /// Registers an established link, notifies the actors and returns the link's number.
    fn up(
        &self,
        peer: &PeerIdentity,
        lane: Lane,
        (made, carrier): (MadeBy, LinkCarrier),
        outbound: &Outbound,
    ) -> u64 {
        let seat = peer.name.seat();
        let wire = outbound.version();
        lock(&self.0.refusals).linked(seat);
        // Held until all actors are notified, so that they learn of links in numerical order.
        let mut table = lock(&self.0.table);
        let number = table.enter(peer, lane, made, outbound.clone());
        for shard in &self.0.shards {
            let outbound = outbound.clone();
            let change = move |port: &mut ShardPort| port.link(seat, lane, number, outbound);
            shard.do_send(Adjust(Box::new(change)));
        }
        if lane == Lane::Foreground {
            let (outbound, id) = (outbound.clone(), peer.node);
            let change = move |port: &mut ControlPort| port.link(seat, id, number, outbound);
            self.control().do_send(Adjust(Box::new(change)));
        }
        drop(table);
        // A ring may have arrived since the hello.
        self.close_foreign();
        self.0.changes.send_replace(());
        tracing::info!(peer = %peer.name, id = %peer.node, ?lane, %wire, ?carrier, "linked");
        if lane == Lane::Foreground {
            apps::log_differences(&self.identity(), peer);
        }
        number
    }

    /// Removes a broken link and notifies the actors. An actor that already has a newer link loses
    /// nothing.
    fn down(&self, peer: &NodeName, lane: Lane, number: u64, end: &LinkEnd) {
        let seat = peer.seat();
        if let LinkEnd::Wire(error) = end {
            tracing::warn!(%peer, %error, "dropping the link: the peer sent invalid data");
        }
        self.0.frames_damaged.fetch_add(end.is_damage().into(), Ordering::Relaxed);
        lock(&self.0.table).leave(seat, lane, number);
        self.0.changes.send_replace(());
        // A sidecar must stop when its cluster has been founded anew.
        if self.0.is_sidecar && lock(&self.0.table).is_empty() {
            lock(&self.0.refusals).forget_links();
        }
        for shard in &self.0.shards {
            let change = move |port: &mut ShardPort| port.unlink(seat, lane, number);
            shard.do_send(Adjust(Box::new(change)));
        }
        if lane == Lane::Foreground {
            let change = move |port: &mut ControlPort| port.unlink(seat, number);
            self.control().do_send(Adjust(Box::new(change)));
        }
        tracing::info!(%peer, ?lane, why = %end, "link lost");
    }

    fn control(&self) -> &Addr<ControlHost> {
        self.0.control.get().expect("set before anything links")
    }

    fn is_ours_to_dial(&self, peer: &NodeName) -> bool {
        self.0.is_sidecar || lock(&self.0.identity).name < *peer
    }

    fn ask(&self, peer: &NodeName, address: &str, lane: Lane) {
        let stop = lock(&self.0.table).begin_dialling(peer.seat(), lane).stop;
        let (links, peer, address) = (self.clone(), peer.clone(), address.to_owned());
        actix_rt::spawn(async move {
            dial::until(&links, stop, ask::keep_asking(&links, &peer, &address, lane)).await;
        });
    }

    fn dial(&self, peer: &NodeName, address: &str, lane: Lane) {
        let LinkNews { stop, hurry } = lock(&self.0.table).begin_dialling(peer.seat(), lane);
        let (links, peer, address) = (self.clone(), peer.clone(), address.to_owned());
        actix_rt::spawn(async move {
            let dialling = dial::keep_dialling(&links, &peer, &address, lane, &hurry);
            dial::until(&links, stop, dialling).await;
        });
    }
}

impl LinkControl for Links {
    fn connect(&self, peer: &NodeName, address: &str) {
        lock(&self.0.contacts).add(peer.seat(), address);
        if self.is_ours_to_dial(peer) {
            self.dial(peer, address, Lane::Foreground);
            self.dial(peer, address, Lane::Background);
        } else {
            self.ask(peer, address, Lane::Foreground);
            self.ask(peer, address, Lane::Background);
        }
    }

    fn disconnect(&self, seat: Seat) {
        lock(&self.0.contacts).remove(seat);
        lock(&self.0.table).end_dialling(seat);
    }

    fn set_view(&self, view: View) {
        *lock(&self.0.view) = view;
    }

    fn set_ring(&self, ring: &Ring) {
        let mut identity = lock(&self.0.identity);
        identity.ring_epoch = ring.epoch();
        identity.ring_fingerprint = ring.fingerprint();
        identity.cluster_id = ring.cluster();
        identity.protocols = identity.protocols.under(ring);
        let is_named = ring.member(identity.name.seat()).is_some_and(|own| own.id == identity.node);
        let others = if is_named { ring.members().len() - 1 } else { 0 };
        lock(&self.0.refusals).set_fellows(others);
        drop(identity);
        self.close_foreign();
    }

    fn set_routing(&self, ring: &Ring) {
        self.0.routing.follow(ring);
    }

    fn end_discovery(&self) {
        self.complete_contacts();
    }
}

/// Binds the listener for peers.
///
/// # Errors
/// If the address is in use or does not belong to this host.
pub(crate) fn bind(address: SocketAddr) -> std::io::Result<std::net::TcpListener> {
    let listener = std::net::TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}
