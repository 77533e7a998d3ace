//! Whether a node reaches enough copies to serve.

use thiserror::Error;

use crate::handle::{Handle, HandleState};
use crate::operating::copies::Copies;
use crate::operating::readiness::NotYet;

/// Why a node should get no clients.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Unserved {
    /// It is not ready.
    #[error(transparent)]
    NotReady(#[from] NotYet),
    /// It is cut off from most partitions.
    #[error(
        "this node reaches no majority of the owners of {without_majority} of {partitions} partitions"
    )]
    #[non_exhaustive]
    NoMajority {
        /// The partitions for which it reaches no majority.
        without_majority: u64,
        /// All partitions.
        partitions: u64,
    },
}

impl<A> Handle<A> {
    /// Whether a load balancer should send clients here: the node is ready, and reaches a majority of the owners of most
    /// partitions. A few partitions without one fail no node, or all nodes would be taken out at once.
    ///
    /// # Errors
    /// [`Unserved`] says why not.
    pub fn can_serve(&self) -> Result<(), Unserved> {
        self.ready()?;
        let Copies { partitions, without_majority, .. } = self.shared.copies();
        match without_majority * 2 > partitions {
            true => Err(Unserved::NoMajority { without_majority, partitions }),
            false => Ok(()),
        }
    }
}

impl HandleState {
    pub(crate) fn copies(&self) -> Copies {
        let view = self.view.borrow().clone();
        Copies::of(self.name.seat(), &view)
    }
}
