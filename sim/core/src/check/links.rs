//! A node never drops an established link because of a hello meant for another node.
//!
//! An address may be reassigned, and lists may name nodes that are long gone. If a node accepted a
//! hello meant for another, it would repeatedly cut itself off from a healthy peer.
//!
//! A peer whose link is lost is marked down immediately. Otherwise requests would wait for it in
//! vain.

use peer_ring_core::view::PeerState;

use crate::check::Violation;
use crate::topology::Hop;
use crate::world::World;

/// The name of this checker.
pub const NAME: &str = "links";

/// Checks that no node has dropped an established link because of a misdirected hello.
///
/// # Errors
/// The first node that has.
pub fn check(world: &World) -> Result<(), Violation> {
    verdict(world.link_given_up())
}

/// Whether `state` is right for a peer to which the link over `hop` has just been lost.
///
/// # Errors
/// The peer is not marked down.
pub fn check_lost(Hop { from, to }: Hop, state: PeerState) -> Result<(), Violation> {
    let text = || format!("{from} has lost its link to {to}, and does not take it for down");
    verdict((state != PeerState::Down).then(text).as_deref())
}

fn verdict(given_up: Option<&str>) -> Result<(), Violation> {
    given_up.map_or(Ok(()), |text| Err(Violation::new(NAME, text.to_owned())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::NodeIndex;

    #[test]
    fn a_link_that_was_given_up_is_reported() {
        assert_eq!(verdict(None), Ok(()));
        assert_eq!(verdict(Some("n1 gives up a link")).unwrap_err().text, "n1 gives up a link");
    }

    #[test]
    fn a_peer_that_is_alive_without_a_link_is_reported() {
        let hop = Hop { from: NodeIndex(0), to: NodeIndex(1) };
        assert_eq!(check_lost(hop, PeerState::Down), Ok(()));
        assert!(check_lost(hop, PeerState::Alive).is_err());
    }
}
