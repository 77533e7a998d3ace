//! A running node, whatever its app. The fronts see it through this trait, so that they are compiled once.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use futures::future::{BoxFuture, LocalBoxFuture};
use peer_ring::backup::Backups;
use peer_ring::trace::{Parent, Trace};
use peer_ring::{App, Handle, NodeId, NodeOverview, admin};
use peer_ring_core::buffers::Budget;
use prometheus_client::collector::Collector;

/// Makes a task, on the thread that is to run it.
pub(crate) type MakeTask = Box<dyn FnOnce() -> LocalBoxFuture<'static, ()> + Send>;

/// The methods of [`Handle`] that the fronts use. An untraced request calls none of them.
pub(crate) trait Node: Send + Sync {
    fn id(&self) -> NodeId;

    /// The probes, the metrics, the dashboard and the admin routes.
    fn admin_routes(&self) -> Router;

    fn backups(&self) -> Backups;

    fn buffers(&self) -> Arc<Budget>;

    fn spawn(&self, make: MakeTask);

    fn stopping(&self) -> BoxFuture<'static, ()>;

    fn register(&self, collector: Box<dyn Collector>);

    fn add_to_overview(&self, add: Box<dyn Fn(&mut NodeOverview) + Send>);

    /// Runs a request, and traces its commands.
    fn traced(&self, request: Request, next: Next) -> BoxFuture<'_, (Response, Vec<Trace>)>;

    /// Runs a request as part of its client's trace.
    fn as_part_of(&self, parent: Parent, request: Request, next: Next) -> BoxFuture<'_, Response>;
}

impl<A: App + Sync> Node for Handle<A> {
    fn id(&self) -> NodeId {
        Handle::id(self)
    }

    fn admin_routes(&self) -> Router {
        admin::dashboard(self.clone()).merge(admin::router(self.clone()))
    }

    fn backups(&self) -> Backups {
        Backups::new(self)
    }

    fn buffers(&self) -> Arc<Budget> {
        Handle::buffers(self)
    }

    fn spawn(&self, make: MakeTask) {
        Handle::spawn(self, make);
    }

    fn stopping(&self) -> BoxFuture<'static, ()> {
        Box::pin(Handle::stopping(self))
    }

    fn register(&self, collector: Box<dyn Collector>) {
        Handle::register(self, |registry| registry.register_collector(collector));
    }

    fn add_to_overview(&self, add: Box<dyn Fn(&mut NodeOverview) + Send>) {
        Handle::add_to_overview(self, add);
    }

    fn traced(&self, request: Request, next: Next) -> BoxFuture<'_, (Response, Vec<Trace>)> {
        Box::pin(Handle::traced(self, next.run(request)))
    }

    fn as_part_of(&self, parent: Parent, request: Request, next: Next) -> BoxFuture<'_, Response> {
        Box::pin(Handle::as_part_of(self, parent, next.run(request)))
    }
}
