//! Joining: decides which cluster a node without a ring may join.
//!
//! Such a node adopts the first ring that it receives. But clusters may share a name, and the
//! node's address may once have belonged to another cluster. A member of that cluster would mistake
//! the node for one of its own that has lost its data. So a node without a ring checks peers
//! against its own discovery: the same node must answer at the address that discovery lists for its
//! name. Members that discovery does not list must wait for a while, so that the listed ones can
//! connect first. If discovery lists no peers, the node joins the cluster that finds it.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::id::{ClusterId, NodeName, Seat};
use peer_ring_proto::hello::{HelloRefusal, PeerIdentity};
use tokio::time::{Instant, timeout};

use crate::links::Links;
use crate::lock::lock;

/// The peers known from this node's own discovery, with their addresses.
#[derive(Debug)]
pub(super) struct Contacts {
    addresses: BTreeMap<Seat, String>,
    /// Whether discovery has yet to deliver its complete initial list.
    is_incomplete: bool,
    started: Instant,
}

/// How to handle a connecting node.
#[derive(Debug, PartialEq, Eq)]
enum Admission {
    /// Accept the node.
    Pass,
    /// Identify the node at this address first.
    Ask(String),
    /// Make the node retry later.
    Wait,
}

impl Default for Contacts {
    fn default() -> Self {
        Self { addresses: BTreeMap::new(), is_incomplete: false, started: Instant::now() }
    }
}

impl Contacts {
    /// Records a node's address.
    pub fn add(&mut self, seat: Seat, address: &str) {
        self.addresses.insert(seat, address.to_owned());
    }

    /// Forgets a node.
    pub fn remove(&mut self, seat: Seat) {
        self.addresses.remove(&seat);
    }

    /// Decides how to check the member on `seat`. Known contacts have priority for `patience` after
    /// startup.
    fn check_member(&self, seat: Seat, patience: Duration) -> Admission {
        if let Some(address) = self.addresses.get(&seat) {
            return Admission::Ask(address.clone());
        }
        let is_alone = self.addresses.is_empty() && !self.is_incomplete;
        if is_alone || self.started.elapsed() >= patience {
            Admission::Pass
        } else {
            Admission::Wait
        }
    }
}

impl Links {
    /// Makes members wait until discovery has delivered its initial list.
    pub(crate) fn await_discovery(&self) {
        lock(&self.0.contacts).is_incomplete = true;
    }

    /// Called once this node has received discovery's complete initial list.
    pub(super) fn complete_contacts(&self) {
        lock(&self.0.contacts).is_incomplete = false;
    }

    /// Checks whether this node may link with `theirs`. Applies only while this node has no ring.
    pub(super) async fn check_contact(&self, theirs: &PeerIdentity) -> Result<(), HelloRefusal> {
        let ours = self.identity();
        if ours.cluster_id != ClusterId::default() {
            return Ok(());
        }
        let (seat, patience) = (theirs.name.seat(), self.0.settings.conflict_timeout);
        let check = lock(&self.0.contacts).check_member(seat, patience);
        let is_member = theirs.cluster_id != ClusterId::default();
        let is_contact = match check {
            Admission::Pass => true,
            Admission::Wait => !is_member,
            // A newcomer is rejected only if another node answers at its address.
            Admission::Ask(address) => self.is_at(theirs, &address).await.unwrap_or(!is_member),
        };
        let refusal =
            |name: NodeName| HelloRefusal::NoContact { ours: name, theirs: theirs.name.clone() };
        if is_contact { Ok(()) } else { Err(refusal(ours.name)) }
    }

    /// Whether the node at `address` is `expected`. `None` if the query fails.
    async fn is_at(&self, expected: &PeerIdentity, address: &str) -> Option<bool> {
        // The connecting peer times out after twice this limit.
        let limit = self.0.settings.connect_timeout / 2;
        let found = timeout(limit, self.ask_who(address)).await.ok()?.ok()?;
        Some(found.name == expected.name && found.node == expected.node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(60);
    const MEMBER: Seat = Seat(1);

    #[test]
    fn a_member_that_discovery_names_is_asked_for_at_its_address() {
        let mut contacts = Contacts::default();
        contacts.add(MEMBER, "h:1");
        assert_eq!(contacts.check_member(MEMBER, LONG), Admission::Ask("h:1".to_owned()));
        assert_eq!(contacts.check_member(MEMBER, Duration::ZERO), Admission::Ask("h:1".to_owned()));
    }

    #[test]
    fn a_member_that_discovery_does_not_name_waits_for_those_that_it_does() {
        let mut contacts = Contacts::default();
        contacts.add(Seat(2), "h:2");
        assert_eq!(contacts.check_member(MEMBER, LONG), Admission::Wait);
        assert_eq!(contacts.check_member(MEMBER, Duration::ZERO), Admission::Pass);
    }

    #[test]
    fn who_was_told_of_nobody_goes_with_whoever_finds_it() {
        let mut contacts = Contacts { is_incomplete: true, ..Contacts::default() };
        assert_eq!(
            contacts.check_member(MEMBER, LONG),
            Admission::Wait,
            "discovery may name others"
        );
        contacts.is_incomplete = false;
        assert_eq!(contacts.check_member(MEMBER, LONG), Admission::Pass);
        contacts.add(Seat(2), "h:2");
        contacts.remove(Seat(2));
        assert_eq!(contacts.check_member(MEMBER, LONG), Admission::Pass);
    }
}
