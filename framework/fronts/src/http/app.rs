//! The routes that an app has at the HTTP front itself, and not as a module.

use std::sync::Arc;

use axum::Router;
use axum::http::Uri;
use tokio::sync::watch;

use crate::metrics::Metrics;

/// An app's own routes.
pub struct AppRoutes {
    /// The routes for clients.
    pub routes: Router,
    /// The routes for operators.
    pub admin: Router,
    pub paths: AppPaths,
    /// The counters of the port for clients.
    pub metrics: Arc<Metrics>,
}

/// How the paths of an app's routes for clients begin.
#[derive(Clone, Copy, Default)]
pub struct AppPaths {
    /// All of them. These routes check rights themselves, and no request to them is an admin operation.
    pub all: &'static [&'static str],
    /// Those that take `?explain`.
    pub explained: Option<&'static str>,
    /// Those whose requests may wait, and so get a [`Stop`].
    pub waiting: Option<&'static str>,
}

/// Tells a request that waits when the front stops.
#[derive(Clone)]
pub struct Stop(pub watch::Receiver<bool>);

impl AppRoutes {
    pub(crate) fn none() -> Self {
        Self {
            routes: Router::new(),
            admin: Router::new(),
            paths: AppPaths::default(),
            metrics: Arc::new(Metrics::new("http", Vec::new())),
        }
    }
}

impl AppPaths {
    pub(super) fn has(&self, uri: &Uri) -> bool {
        self.all.iter().chain([&super::backup::PREFIX]).any(|prefix| uri.path().starts_with(prefix))
    }

    pub(super) fn may_explain(&self, uri: &Uri) -> bool {
        self.explained.is_some_and(|prefix| uri.path().starts_with(prefix))
    }

    pub(super) fn may_wait(&self, uri: &Uri) -> bool {
        self.waiting.is_some_and(|prefix| uri.path().starts_with(prefix))
    }
}
