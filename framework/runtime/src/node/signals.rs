//! The end of a program that consists of a node.

use peer_ring_core::app::App;

use crate::node::Node;
use crate::node::stop::NodeFailure;

impl<A: App> Node<A> {
    /// Runs until the process gets SIGINT or SIGTERM, and then [stops](Node::stop) the node.
    /// Until there is a ring, it logs which nodes it waits for.
    ///
    /// # Errors
    /// [`NodeFailure`] if the node stops by itself.
    pub async fn run_until_signal(self) -> Result<(), NodeFailure> {
        tokio::select! {
            biased;
            () = signalled() => {}
            ended = async { self.until_ring().await.and(self.stopped().await) } => return ended,
        }
        self.stop().await;
        Ok(())
    }
}

/// A signal that cannot be caught still ends the process, so errors are ignored.
async fn signalled() {
    #[cfg(unix)]
    let terminated = async {
        use tokio::signal::unix::{SignalKind, signal};
        signal(SignalKind::terminate()).ok()?.recv().await
    };
    #[cfg(not(unix))]
    let terminated = std::future::ready(None);
    tokio::select! {
        biased;
        Some(()) = terminated => {}
        Ok(()) = tokio::signal::ctrl_c() => {}
        else => std::future::pending().await,
    }
}
