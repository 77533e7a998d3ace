//! An author's service on all nodes, without its type.

use std::any::Any;
use std::sync::Arc;

use peer_ring_core::service::{Service, Start};

use crate::service::Services;
use crate::world::{NodeIndex, ServiceEvent, World};

/// The services of a run, for a driver that does not know their type.
#[non_exhaustive]
pub struct AnyService(Box<dyn Erased>);

trait Erased: Any + Send {
    fn serve(&mut self, world: &mut World, node: NodeIndex, event: ServiceEvent);
}

struct Typed<S: Service> {
    services: Services<S>,
    app: S::App,
    new: Arc<dyn Fn(Start) -> S + Send + Sync>,
    /// The events that nobody has taken.
    events: Vec<(NodeIndex, S::Event)>,
}

impl AnyService {
    /// Calls `new` for each start of a node.
    pub fn new<S: Service>(app: S::App, new: Arc<dyn Fn(Start) -> S + Send + Sync>) -> Self {
        Self(Box::new(Typed { services: Services::default(), app, new, events: Vec::new() }))
    }

    pub(crate) fn serve(&mut self, world: &mut World, node: NodeIndex, event: ServiceEvent) {
        self.0.serve(world, node, event);
    }

    pub(crate) fn tell<S: Service>(
        &mut self,
        world: &mut World,
        node: NodeIndex,
        request: S::Request,
    ) {
        self.typed::<S>().run(world, node, |all, world| all.tell(world, node, request));
    }

    pub(crate) fn take_events<S: Service>(&mut self, node: NodeIndex) -> Vec<S::Event> {
        self.typed::<S>().events.extract_if(.., |it| it.0 == node).map(|it| it.1).collect()
    }

    fn typed<S: Service>(&mut self) -> &mut Typed<S> {
        let any: &mut dyn Any = &mut *self.0;
        any.downcast_mut().expect("the simulation has a service of this type")
    }
}

impl<S: Service> Typed<S> {
    fn run(
        &mut self,
        world: &mut World,
        node: NodeIndex,
        input: impl FnOnce(&mut Services<S>, &World),
    ) {
        if self.services.start(world, node, &*self.new) {
            self.services.serve(world, node, ServiceEvent::Changed);
        }
        input(&mut self.services, world);
        while let Some(event) = self.services.next_event(world, node, || self.app.clone()) {
            self.events.push((node, event));
        }
    }
}

impl<S: Service> Erased for Typed<S> {
    fn serve(&mut self, world: &mut World, node: NodeIndex, event: ServiceEvent) {
        self.run(world, node, |all, world| all.serve(world, node, event));
    }
}
