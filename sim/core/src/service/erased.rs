//! An author's services on all nodes, without their types.

use std::any::Any;
use std::sync::Arc;

use peer_ring_core::service::{Service, Start};

use crate::service::Services;
use crate::topology::NodeIndex;
use crate::world::{ServiceEvent, World};

/// The services of a run, for a driver that does not know their types.
#[derive(Default)]
#[non_exhaustive]
pub struct AnyServices(Vec<Box<dyn Erased>>);

trait Erased: Any + Send {
    fn serve(&mut self, world: &mut World, node: NodeIndex, event: &ServiceEvent);
}

struct Typed<S: Service> {
    services: Services<S>,
    app: S::App,
    new: Arc<dyn Fn(Start) -> S + Send + Sync>,
    /// The events that nobody has taken.
    events: Vec<(NodeIndex, S::Event)>,
}

impl AnyServices {
    /// Adds a service to each node, and calls `new` for each start of a node.
    ///
    /// # Panics
    /// When there are 32 services already.
    pub fn push<S: Service>(&mut self, app: S::App, new: Arc<dyn Fn(Start) -> S + Send + Sync>) {
        let services = Services::numbered(u8::try_from(self.0.len()).unwrap_or(u8::MAX));
        self.0.push(Box::new(Typed::<S> { services, app, new, events: Vec::new() }));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn serve(&mut self, world: &mut World, node: NodeIndex, event: &ServiceEvent) {
        for service in &mut self.0 {
            service.serve(world, node, event);
        }
    }

    pub(crate) fn tell<S: Service>(
        &mut self,
        world: &mut World,
        node: NodeIndex,
        request: S::Request,
    ) {
        let typed = self.typed::<S>();
        typed.start(world, node);
        typed.services.tell(world, node, request);
        typed.flush(world, node);
    }

    pub(crate) fn take_events<S: Service>(&mut self, node: NodeIndex) -> Vec<S::Event> {
        self.typed::<S>().events.extract_if(.., |it| it.0 == node).map(|it| it.1).collect()
    }

    fn typed<S: Service>(&mut self) -> &mut Typed<S> {
        for service in &mut self.0 {
            let any: &mut dyn Any = &mut **service;
            if let Some(typed) = any.downcast_mut::<Typed<S>>() {
                return typed;
            }
        }
        panic!("this simulation has no service {} of that type", S::NAME)
    }
}

impl<S: Service> Typed<S> {
    fn start(&mut self, world: &mut World, node: NodeIndex) {
        if self.services.start(world, node, &*self.new) {
            self.services.serve(world, node, ServiceEvent::Changed);
            self.flush(world, node);
        }
    }

    fn flush(&mut self, world: &mut World, node: NodeIndex) {
        while let Some(event) = self.services.next_event(world, node, || self.app.clone()) {
            self.events.push((node, event));
        }
    }
}

impl<S: Service> Erased for Typed<S> {
    fn serve(&mut self, world: &mut World, node: NodeIndex, event: &ServiceEvent) {
        self.start(world, node);
        // Woken for the events of another, a service could forget its deadline unnoticed.
        if self.services.is_for(world, node, event) {
            self.services.serve(world, node, event.clone());
            self.flush(world, node);
        }
    }
}
