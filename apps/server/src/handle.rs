//! What the code beside an app gets of a running server.

use std::any::Any;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use peer_ring::{App, Handle};
use tokio::sync::watch;

use crate::config::section::Section;
use crate::config::sections::Sections;

/// A running server, for one of its apps. It dereferences to the app's [`Handle`], and is cheap to clone.
#[derive(Clone)]
pub struct AppHandle<A> {
    handle: Handle<A>,
    all: Handles,
}

/// The handles of all apps of a server, and its settings.
#[derive(Clone)]
pub(crate) struct Handles {
    pub apps: Arc<[Box<dyn Any + Send + Sync>]>,
    pub sections: watch::Receiver<Sections>,
    pub threads: u8,
    pub body_timeout: Duration,
    /// Set when pub/sub starts.
    pub publish: Arc<OnceLock<Publish>>,
}

/// Publishes on a topic, and returns whether the server has pub/sub.
pub(crate) type Publish = Arc<dyn Fn(String, Bytes) -> BoxFuture<'static, bool> + Send + Sync>;

impl Handles {
    pub fn of<A: App>(&self) -> Option<AppHandle<A>> {
        let handle = self.apps.iter().find_map(|it| it.downcast_ref::<Handle<A>>())?;
        Some(AppHandle { handle: handle.clone(), all: self.clone() })
    }
}

impl<A> AppHandle<A> {
    /// The handle of another app; `None` if the server does not run it.
    #[must_use]
    pub fn handle_of<B: App>(&self) -> Option<AppHandle<B>> {
        self.all.of()
    }

    /// The block `S` of the configuration, as it is in force.
    ///
    /// # Panics
    /// The server has no such block; see [`Server::section`](crate::Server::section).
    #[must_use]
    pub fn settings<S: Section>(&self) -> Arc<S> {
        self.all.sections.borrow().get()
    }

    /// Waits until a reload has replaced `known`, a result of [`AppHandle::settings`], and returns the new block.
    ///
    /// # Panics
    /// As [`AppHandle::settings`].
    pub async fn settings_after<S: Section>(&self, known: &Arc<S>) -> Arc<S> {
        let mut sections = self.all.sections.clone();
        let changed = sections.wait_for(|all| !Arc::ptr_eq(&all.get(), known)).await;
        match changed.map(|all| all.get()) {
            Ok(section) => section,
            // The server has stopped.
            Err(_) => std::future::pending().await,
        }
    }

    /// A function that publishes on the server's topics.
    #[doc(hidden)]
    #[must_use]
    pub fn publisher(&self) -> Publish {
        let own = Arc::clone(&self.all.publish);
        Arc::new(move |topic, payload| match own.get() {
            Some(publish) => publish(topic, payload),
            None => Box::pin(async { false }),
        })
    }

    /// The number of threads among which [`Handle::spawn`] takes turns.
    #[must_use]
    pub fn threads(&self) -> u8 {
        self.all.threads
    }

    /// How long an HTTP client may take to send a body: `fronts.http.body_timeout_ms`.
    #[must_use]
    pub fn body_timeout(&self) -> Duration {
        self.all.body_timeout
    }
}

impl<A> Deref for AppHandle<A> {
    type Target = Handle<A>;

    fn deref(&self) -> &Handle<A> {
        &self.handle
    }
}
