//! Dialling: establishes a link, runs it, and reconnects when it breaks.

use std::error::Error as _;
use std::time::Duration;

use futures::StreamExt;
use peer_ring_core::id::{ClusterId, NodeName};
use peer_ring_core::peer::Lane;
use peer_ring_proto::Frame;
use peer_ring_proto::hello::{
    Goodbye, Hello, PeerIdentity, Purpose, RefusalCode, Welcome, confirm,
};
use rand::RngExt;
use thiserror::Error;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};

use crate::links::read::{LinkEnd, pump};
use crate::links::table::MadeBy;
use crate::links::{Inbound, LinkCarrier, Links, Outbound};
use crate::lock::lock;
use crate::node::stop::{NodeFailure, ShutdownPhase};
use crate::security::TlsProblem;

/// A link that lasts this long resets the backoff.
const GOOD_LIFE: Duration = Duration::from_secs(1);

/// Why a link could not be made.
#[derive(Debug, Error)]
pub enum DialError {
    /// The address is invalid.
    #[error("{address:?} is not a valid address: {source}")]
    Address {
        /// The address as given.
        address: String,
        /// The parse error.
        source: tonic::transport::Error,
    },
    /// The connection attempt failed.
    #[error("cannot connect: {}", innermost(.0))]
    Connect(tonic::transport::Error),
    /// The connection attempt failed, outside gRPC and TLS.
    #[error("cannot connect: {0}")]
    Socket(std::io::Error),
    /// One end does not accept the other's TLS.
    #[error("{0}")]
    Tls(#[from] TlsProblem),
    /// The handshake failed.
    #[error("the handshake failed: {}{}", cause(.0), hint(.0))]
    Handshake(#[from] Status),
    /// The attempt timed out.
    #[error("no answer within {0:?}")]
    TimedOut(Duration),
    /// The peer refused this node.
    #[error("refused: {}", .0.text)]
    Refused(Goodbye),
    /// This node refused the peer.
    #[error("this node refuses: {0}")]
    WeRefuse(String),
    /// Another node is at the peer's address.
    #[error("{expected} was expected there, and {found} answered")]
    AnotherNode {
        /// The node that was dialled.
        expected: NodeName,
        /// The node that answered.
        found: NodeName,
    },
    /// The peer's response was not a handshake frame.
    #[error("the peer's response is not a handshake: {0}")]
    Odd(String),
}

/// A stream that the peer has welcomed. It becomes a link once the welcome is validated.
pub(super) struct WelcomedStream {
    pub(super) welcome: Welcome,
    outbound: Outbound,
    inbound: Inbound,
    carrier: LinkCarrier,
}

/// Runs `work` until the node stops or `stop` is set.
pub(super) async fn until(
    links: &Links,
    mut stop: watch::Receiver<bool>,
    work: impl Future<Output = ()>,
) {
    let stopping = links.0.stopper.reached(ShutdownPhase::Stopped);
    tokio::select! {
        biased;
        () = stopping => {}
        // Replaced by a dialler of another address, or no longer wanted.
        _ = stop.wait_for(|is_over| *is_over) => {}
        () = work => {}
    }
}

/// Maintains a link. Reconnects after a backoff, or immediately when `hurry` is notified.
pub(super) async fn keep_dialling(
    links: &Links,
    peer: &NodeName,
    address: &str,
    lane: Lane,
    hurry: &Notify,
) {
    let settings = links.0.settings;
    let mut pause = settings.backoff_min;
    let (mut complaint, mut caution) = (LastDialError::default(), IdentityCheck::default());
    loop {
        // Keep a link that the peer opened before this node knew its address.
        while lock(&links.0.table).was_made_by_peer(peer.seat(), lane) {
            sleep(settings.backoff_max).await;
        }
        let started = Instant::now();
        match dial(links, peer, address, lane, &mut caution).await {
            Ok(made) => {
                complaint = LastDialError::default();
                run(links, peer, lane, made).await;
            }
            Err(error) => {
                complaint.say(peer, address, lane, &error);
                links.weigh(peer, &error);
                lock(&links.0.table).not_found(peer.seat(), lane);
            }
        }
        pause = if started.elapsed() > GOOD_LIFE {
            settings.backoff_min
        } else {
            (pause * 2).min(settings.backoff_max)
        };
        let jitter = rand::rng().random_range(0.5..1.0);
        tokio::select! {
            biased;
            () = hurry.notified() => {}
            () = sleep(pause.mul_f64(jitter)) => {}
        }
    }
}

/// The last dial error logged, so that it is not logged again at each attempt.
#[derive(Default)]
pub(super) struct LastDialError(String);

impl LastDialError {
    pub(super) fn say(&mut self, peer: &NodeName, address: &str, lane: Lane, error: &DialError) {
        let text = error.to_string();
        if text != self.0 {
            tracing::warn!(%peer, address, ?lane, error = text, "no link");
            self.0 = text;
        }
    }
}

impl Links {
    /// Stops the node if a rejection persists and waiting cannot resolve it.
    pub(super) fn weigh(&self, peer: &NodeName, error: &DialError) {
        let mut refusals = lock(&self.0.refusals);
        let DialError::Refused(goodbye) = error else {
            match error {
                DialError::Tls(problem) => {
                    refusals.say(peer.seat(), format!("there is no TLS link, since {problem}"));
                }
                _ => refusals.forget(peer.seat()),
            }
            return refusals.not_reached(peer.seat());
        };
        refusals.say(peer.seat(), goodbye.text.clone());
        if goodbye.code == RefusalCode::AnotherNode {
            return refusals.not_reached(peer.seat());
        }
        let patience = self.0.settings.conflict_timeout;
        if refusals.refused(peer.seat(), goodbye.code, patience) {
            let reason = match goodbye.code {
                RefusalCode::FoundedApart if self.0.is_sidecar => {
                    "the cluster was founded anew; restart this sidecar".to_owned()
                }
                _ => goodbye.text.clone(),
            };
            self.0.stopper.fail(NodeFailure::Refused { peer: peer.clone(), reason });
        }
    }
}

/// Runs a link until it breaks or the future is dropped.
pub(super) async fn run(links: &Links, peer: &NodeName, lane: Lane, made: WelcomedStream) {
    let WelcomedStream { welcome, outbound, inbound, carrier } = made;
    let number = links.up(&welcome.identity, lane, (MadeBy::Us, carrier), &outbound);
    let version = outbound.version();
    let mut link = LinkGuard { links, peer, lane, number, outbound, end: LinkEnd::GivenUp };
    link.end = pump(links, peer.seat(), version, inbound).await;
}

/// An established link, taken down on drop.
struct LinkGuard<'a> {
    links: &'a Links,
    peer: &'a NodeName,
    lane: Lane,
    number: u64,
    outbound: Outbound,
    end: LinkEnd,
}

impl Drop for LinkGuard<'_> {
    fn drop(&mut self) {
        self.outbound.close();
        self.links.down(self.peer, self.lane, self.number, &self.end);
    }
}

/// Whether to identify the node at an address before dialling it.
///
/// Older releases do not check which node a hello is meant for. If such a node already has a link
/// to this node, it drops that link for the new one. Once the wrong node has accepted a hello, this
/// node therefore asks first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum IdentityCheck {
    /// A node that is not the intended peer rejects the hello.
    #[default]
    NotNeeded,
    /// Another node at this address has accepted the hello.
    AskFirst,
}

pub(super) async fn dial(
    links: &Links,
    peer: &NodeName,
    address: &str,
    lane: Lane,
    caution: &mut IdentityCheck,
) -> Result<WelcomedStream, DialError> {
    let limit = links.0.settings.connect_timeout;
    let attempt = async {
        if *caution == IdentityCheck::AskFirst
            && let Ok(found) = links.ask_who(address).await
        {
            check_name(peer, &found)?;
        }
        shake_hands(links, peer, address, lane).await
    };
    let made = timeout(limit, attempt).await.unwrap_or(Err(DialError::TimedOut(limit)));
    if matches!(made, Err(DialError::AnotherNode { .. })) {
        *caution = IdentityCheck::AskFirst;
    }
    made
}

fn check_name(expected: &NodeName, found: &PeerIdentity) -> Result<(), DialError> {
    if found.name == *expected {
        return Ok(());
    }
    Err(DialError::AnotherNode { expected: expected.clone(), found: found.name.clone() })
}

async fn shake_hands(
    links: &Links,
    peer: &NodeName,
    address: &str,
    lane: Lane,
) -> Result<WelcomedStream, DialError> {
    let ours = links.identity_for(peer);
    let (purpose, expects) = (Purpose::Link(lane), Some(peer.clone()));
    let hello = Hello { identity: ours.clone(), purpose, expects };
    let made = greet(links, address, hello).await?;
    let welcome = &made.welcome;
    let accepted =
        confirm(&ours, welcome).map_err(|refusal| DialError::WeRefuse(refusal.to_string()))?;
    check_name(peer, &welcome.identity)?;
    // That node would count this one as a founder, or take the ring of a cluster that is gone.
    if links.0.is_sidecar && welcome.identity.cluster_id == ClusterId::default() {
        return Err(DialError::WeRefuse("that node has no ring yet".to_owned()));
    }
    made.outbound.speak(accepted.protocol);
    Ok(made)
}

/// Connects to `address` and sends a hello. The caller must validate the welcome.
pub(super) async fn greet(
    links: &Links,
    address: &str,
    hello: Hello,
) -> Result<WelcomedStream, DialError> {
    let settings = &links.0.settings;
    let limits = &links.0.limits;
    let connection = links.0.carrier.connect(links, address).await?;
    let (outbound, frames) =
        Outbound::new(Frame::Hello(hello), settings.wire_max, limits, settings.room());
    let carrier = connection.carrier();
    let mut inbound = connection.open(frames).await?;
    let Some(raw) = inbound.next().await.transpose()? else {
        return Err(DialError::Odd("nothing".to_owned()));
    };
    match Frame::decode_first(raw, limits) {
        Ok(Frame::Welcome(welcome)) => Ok(WelcomedStream { welcome, outbound, inbound, carrier }),
        Ok(Frame::Goodbye(goodbye)) => Err(DialError::Refused(goodbye)),
        Ok(_) => Err(DialError::Odd("another frame".to_owned())),
        Err(error) => Err(DialError::Odd(error.to_string())),
    }
}

/// The cause of a failed handshake: the peer's message or the transport error.
fn cause(status: &Status) -> String {
    match status.source() {
        Some(source) => innermost(source),
        None => status.message().to_owned(),
    }
}

/// A hint for the operator when the remote end does not speak the peer protocol.
fn hint(status: &Status) -> &'static str {
    let is_no_peer = status.source().is_some() || status.code() == Code::Unimplemented;
    if is_no_peer && !cause(status).contains("TLS") {
        "; is this the port where that node listens for peers (listen.peers)?"
    } else {
        ""
    }
}

/// The text of the root cause. tonic's own message is only "transport error".
fn innermost(error: &dyn std::error::Error) -> String {
    let mut cause = error;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    cause.to_string()
}
