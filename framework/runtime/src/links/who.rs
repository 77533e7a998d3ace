//! Identifies the node at an address, with a handshake that creates no link.
//!
//! The query uses the usual frames on a separate connection: hello, then welcome or goodbye. It
//! affects no link or dialling task on either side. A node answers any node of its cluster, known
//! or not, even before it has a ring. It rejects nodes of other clusters.

use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use peer_ring_core::id::NodeName;
use peer_ring_discovery::{NoName, WhoIs};
use peer_ring_proto::hello::{
    self, Hello, HelloRefusal, PeerIdentity, Purpose, RefusalCode, Welcome,
};
use peer_ring_proto::{Frame, RawFrame};
use tokio::time::timeout;

use crate::links::Links;
use crate::links::dial::{DialError, greet};
use crate::links::outbound::spoken;

/// The maximum number of concurrent queries. Further queries wait.
pub(super) const ASKED_AT_ONCE_MAX: usize = 32;

impl Links {
    /// This node's response to an identity query.
    pub(super) fn introduce(&self, theirs: &PeerIdentity) -> Result<RawFrame, HelloRefusal> {
        let identity = self.identity();
        let protocol = hello::introduce(&identity, theirs)?;
        Ok(Frame::Welcome(Welcome { identity, protocol }).encode(spoken(protocol)))
    }

    /// Queries the identity of the node at `address`.
    pub(super) async fn ask_who(&self, address: &str) -> Result<PeerIdentity, NoName> {
        let _turn = self.0.turns_to_ask.acquire().await.expect("it is never closed");
        let limit = self.0.settings.connect_timeout;
        let identity = self.identity();
        let hello = Hello { identity: identity.clone(), purpose: Purpose::Who, expects: None };
        let answer = timeout(limit, greet(self, address, hello)).await;
        let theirs = match answer.unwrap_or(Err(DialError::TimedOut(limit))) {
            Ok(made) => made.welcome.identity,
            Err(DialError::Refused(goodbye)) => {
                return Err(no_name(address, goodbye.code, goodbye.text));
            }
            Err(error) => return Err(no_name(address, RefusalCode::Other, error.to_string())),
        };
        match hello::introduce(&identity, &theirs) {
            Ok(_) => Ok(theirs),
            Err(refusal) => Err(no_name(address, refusal.code(), refusal.to_string())),
        }
    }
}

impl WhoIs for Links {
    fn who_is_at<'a>(&'a self, address: &'a str) -> BoxFuture<'a, Result<NodeName, NoName>> {
        self.ask_who(address).map_ok(|identity| identity.name).boxed()
    }
}

/// Builds the error for a failed identity query.
fn no_name(address: &str, code: RefusalCode, reason: String) -> NoName {
    let address = address.to_owned();
    match code {
        RefusalCode::ForeignCluster => NoName::Foreign { address, reason },
        // The node may belong to this cluster, but gave no usable answer.
        RefusalCode::IncompatibleProtocol
        | RefusalCode::NameInUse
        | RefusalCode::NodeIdInUse
        | RefusalCode::DifferentRing
        | RefusalCode::FoundedApart
        | RefusalCode::Itself
        | RefusalCode::AnotherNode
        | RefusalCode::Other => NoName::NoAnswer { address, reason },
    }
}
