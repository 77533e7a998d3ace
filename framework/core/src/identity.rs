//! A node's identity at startup. It survives a restart only if the node's state does.

use crate::id::NodeId;

/// The persisted part of a node's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PersistedIdentity {
    /// The identity of its data.
    pub id: NodeId,
    /// The identity of its voting state.
    pub vote: NodeId,
}

/// A node's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The identity of its data.
    pub id: NodeId,
    /// The identity of its voting state.
    pub vote: NodeId,
    /// The identity of this run. No earlier run has sent a request or written under it.
    pub run: NodeId,
    /// Whether it starts with the records that it had under this identity.
    pub has_records: bool,
}

impl Identity {
    /// The identity of a node that persisted `kept`, and also its records if `has_records`. Each
    /// part whose state was lost gets the id `fresh`.
    #[must_use]
    pub fn at_start(
        kept: Option<PersistedIdentity>,
        has_records: bool,
        fresh: PersistedIdentity,
    ) -> Self {
        let (vote, run) = (kept.unwrap_or(fresh).vote, fresh.id);
        match kept {
            Some(PersistedIdentity { id, .. })
                if crate::planted!("lost-disk-keeps-its-id", has_records, true) =>
            {
                Self { id, vote, run, has_records: true }
            }
            Some(_) | None => Self { id: fresh.id, vote, run, has_records: false },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRESH: PersistedIdentity = PersistedIdentity { id: NodeId(1), vote: NodeId(2) };
    const KEPT: PersistedIdentity = PersistedIdentity { id: NodeId(3), vote: NodeId(4) };

    #[test]
    fn a_node_that_lost_its_records_is_not_the_one_that_had_them() {
        let identity = Identity::at_start(Some(KEPT), false, FRESH);
        let (id, run) = (FRESH.id, FRESH.id);
        assert_eq!(identity, Identity { id, vote: KEPT.vote, run, has_records: false });
    }

    #[test]
    fn a_node_with_all_that_it_had_is_the_same_again() {
        let identity = Identity::at_start(Some(KEPT), true, FRESH);
        let run = FRESH.id;
        assert_eq!(identity, Identity { id: KEPT.id, vote: KEPT.vote, run, has_records: true });
        let identity = Identity::at_start(None, false, FRESH);
        assert_eq!(identity, Identity { id: run, vote: FRESH.vote, run, has_records: false });
    }
}
