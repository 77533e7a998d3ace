//! Asking: a node contacts a peer that should have dialled it but has not.
//!
//! Names decide which side dials. A node would therefore wait forever, without an error, if its
//! peers did not know its address or had another node's address under its name. So after a while
//! without a link, the node sends the peer a hello. A peer that does not know this node's address
//! accepts it. That is how a node joins a cluster that was not configured with it. Any other peer
//! rejects the hello, either with a specific error or because it is the dialling side. In the
//! second case it dials immediately, and if it does not find this node, it accepts the next hello.
//! The response is logged and handled like the response to an ordinary dial.

use std::time::Duration;

use peer_ring_core::id::NodeName;
use peer_ring_core::peer::Lane;
use tokio::time::sleep;

use crate::links::Links;
use crate::links::dial::{self, DialError, IdentityCheck, LastDialError};
use crate::lock::lock;

/// A running peer dials within this many maximum backoff periods.
const PAUSES: u32 = 2;

/// The delay before the first hello, in case the peer is about to dial.
const FIRST_PAUSE: Duration = Duration::from_millis(200);

/// Asks the peer at this address for as long as it has no link to this node.
pub(super) async fn keep_asking(links: &Links, peer: &NodeName, address: &str, lane: Lane) {
    let pause_max = links.0.settings.backoff_max * PAUSES;
    let mut pause = FIRST_PAUSE.min(pause_max);
    let (mut complaint, mut caution) = (LastDialError::default(), IdentityCheck::default());
    loop {
        sleep(pause).await;
        if lock(&links.0.table).stands(peer.seat(), lane) {
            complaint = LastDialError::default();
            pause = pause_max;
            continue;
        }
        match dial::dial(links, peer, address, lane, &mut caution).await {
            Ok(made) => {
                complaint = LastDialError::default();
                dial::run(links, peer, lane, made).await;
            }
            Err(error) => {
                // A peer that rejects the hello may be dialling right now, as it should.
                if pause == pause_max || !matches!(error, DialError::Refused(_)) {
                    complaint.say(peer, address, lane, &error);
                }
                links.weigh(peer, &error);
            }
        }
        pause = (pause * 2).min(pause_max);
    }
}
