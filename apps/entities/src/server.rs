//! Entities as a part of a server.

use std::process::ExitCode;
use std::sync::Arc;

use anyhow::ensure;
use peer_ring_entities_core::{Effect, EffectId, EffectResult, Entities, EntityApp};
use peer_ring_server::{AppHandle, Part, RunningServer, Server, ServerError};

use crate::effects::{EffectError, Effects};
use crate::host::{EntitySettings, RunningCourier};
use crate::remote::Remote;
use crate::{admin, commands, http};

/// Adds [`entities`](ServeEntities::entities) to a [`Server`].
pub trait ServeEntities {
    /// Adds entity types, a courier on each node, the routes under `/v1/NAME/`, and the block `entities`. Call the server's
    /// own methods before this.
    fn entities(self, entities: Entities) -> EntityServer;
}

/// A [`Server`] with entities.
#[derive(Clone)]
#[must_use]
pub struct EntityServer {
    server: Server,
    entities: Entities,
    effects: Effects,
}

impl ServeEntities for Server {
    fn entities(self, entities: Entities) -> EntityServer {
        EntityServer { server: self, entities, effects: Effects::new() }
    }
}

impl EntityServer {
    /// Adds the function for the effects of type `F`; see [`Effects::with`].
    #[track_caller]
    pub fn effect<F: Effect, R: EffectResult>(
        self,
        function: impl AsyncFn(EffectId, F) -> Result<R, EffectError> + Send + Sync + 'static,
    ) -> Self {
        Self { effects: self.effects.with(function), ..self }
    }

    /// As [`Server::main`], with the further command `entity`.
    pub fn main(self) -> ExitCode {
        self.into_server().main_with(commands::run)
    }

    /// As [`Server::start`]. `Remote::new(&running.handle())` then calls the entities.
    ///
    /// # Errors
    /// The configuration is invalid, or an address or the data directory cannot be used.
    pub async fn start(self) -> Result<RunningServer, ServerError> {
        self.into_server().start().await
    }

    fn into_server(self) -> Server {
        let Self { server, entities, effects } = self;
        let name = entities.name();
        server.app(EntityApp::new(entities)).section::<EntitySettings>().part(
            name,
            move |node: AppHandle<EntityApp>| {
                ensure!(
                    !admin::PREFIX.ends_with(&format!("/{name}")),
                    "{name:?} cannot be the name of entities"
                );
                let courier = RunningCourier::publishing(
                    &node,
                    effects.clone(),
                    &node.settings(),
                    node.publisher(),
                )?;
                Ok(Part {
                    routes: http::routes(Remote::new(&node), node.body_timeout()),
                    admin: admin::routes((*node).clone()),
                    finish: Arc::new(move || {
                        let courier = courier.clone();
                        Box::pin(async move { courier.finish().await })
                    }),
                })
            },
        )
    }
}
