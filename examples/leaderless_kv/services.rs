//! The gRPC services, and their reflection.

use std::sync::{Arc, OnceLock};
use std::time::Instant;

use anyhow::Context;
use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt};
use peer_ring::core::ring::Ring;
use peer_ring::{Failure, Handle};
use tokio::sync::watch;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use crate::api::{self, *};
use crate::clock::Clock;
use crate::config::Storage;
use crate::placement::Rendezvous;
use crate::store::{self, Action, Command, Reply, Store};

const MESSAGE_BYTES_MAX: usize = 64 << 20;
const KEY_BYTES_MAX: usize = 65_000;

pub struct Server {
    /// The id and the clock of a storage node.
    storage: Option<(String, Arc<Clock>)>,
    node: OnceLock<Handle<Store>>,
    topology: watch::Sender<Option<Topology>>,
    started: Instant,
}

type Answer<T> = Result<Response<T>, Status>;

impl Server {
    pub fn new(storage: Option<&Storage>) -> anyhow::Result<Self> {
        let open = |it: &Storage| -> anyhow::Result<_> {
            let path = &it.clock_epoch_file_path;
            let clock =
                Clock::open(path).with_context(|| format!("clock_epoch_file_path {path:?}"))?;
            Ok((it.id.clone(), Arc::new(clock)))
        };
        let (node, topology) = Default::default();
        Ok(Self {
            storage: storage.map(open).transpose()?,
            node,
            topology,
            started: Instant::now(),
        })
    }

    /// Serves what needs no cluster, until a coordinator has told of one.
    pub async fn until_introduced(
        self: &Arc<Self>,
        listener: tokio::net::TcpListener,
    ) -> anyhow::Result<Topology> {
        tracing::info!("waiting for a coordinator");
        let mut told = self.topology.subscribe();
        // The listener closes, and its connections go on.
        tokio::select! {
            ended = axum::serve(listener, self.routes()).into_future() => ended?,
            changed = told.changed() => changed?,
        }
        told.borrow().clone().context("the listener has failed")
    }

    pub fn routes_of(self: Arc<Self>, node: Handle<Store>) -> axum::Router {
        self.node.get_or_init(|| node);
        self.routes()
    }

    fn routes(self: &Arc<Self>) -> axum::Router {
        let reflection = || {
            tonic_reflection::server::Builder::configure()
                .register_encoded_file_descriptor_set(api::DESCRIPTORS)
        };
        let mut routes = Routes::new(reflection().build_v1().expect("the build made them"))
            .add_service(reflection().build_v1alpha().expect("the build made them"))
            .add_service(
                cluster_server::ClusterServer::from_arc(self.clone())
                    .max_decoding_message_size(MESSAGE_BYTES_MAX),
            )
            .add_service(
                binary_server::BinaryServer::from_arc(self.clone())
                    .max_decoding_message_size(MESSAGE_BYTES_MAX),
            );
        if let Some((_, clock)) = &self.storage {
            routes = routes
                .add_service(
                    node_server::NodeServer::from_arc(self.clone())
                        .max_decoding_message_size(MESSAGE_BYTES_MAX),
                )
                .add_service(clock_server::ClockServer::from_arc(clock.clone()))
                .add_service(setup_server::SetupServer::from_arc(self.clone()));
        }
        routes.into_axum_router()
    }

    fn ring(&self) -> Result<(&Handle<Store>, Arc<Ring>), Status> {
        let known = self.node.get().and_then(|node| Some((node, node.view().ring.clone()?)));
        known.ok_or_else(|| {
            Status::unavailable("the cluster is not founded yet, or cannot be reached")
        })
    }

    async fn ask(
        &self,
        key: &str,
        action: Action,
    ) -> Result<Option<(store::Clock, Bytes)>, Status> {
        if !(1..=KEY_BYTES_MAX).contains(&key.len()) {
            return Err(Status::invalid_argument(format!("a key has 1 to {KEY_BYTES_MAX} bytes")));
        }
        let ((node, ring), is_local) = (self.ring()?, matches!(action, Action::GetOne));
        let position = node.current_app().0.position(key);
        if is_local && !ring.has_replica(ring.partition(position), node.name().seat()) {
            return Ok(None);
        }
        let verb = if matches!(action, Action::Get | Action::GetOne) {
            "get value from"
        } else {
            "set value on"
        };
        match node.ask(Command { position: position.position(), key: key.to_owned(), action }).await
        {
            Ok(Reply::Entry(entry)) => Ok(entry),
            Ok(Reply::Ahead) => {
                Err(Status::invalid_argument("the clock is ahead of the cluster's own"))
            }
            Ok(Reply::Keys(_)) => Err(Status::internal("the reply is of another command")),
            Err(failure @ Failure::TooLarge { .. }) => {
                Err(Status::invalid_argument(failure.to_string()))
            }
            Err(failure) => Err(Status::unavailable(format!(
                "could not {verb} a majority of replicas: {failure}"
            ))),
        }
    }

    async fn value(&self, key: &str) -> Result<Bytes, Status> {
        let found = self.ask(key, Action::Get).await?;
        Ok(found.ok_or_else(|| Status::not_found("a majority of replicas has no such key"))?.1)
    }

    fn id(&self) -> String {
        self.storage.iter().map(|(id, _)| id.as_str()).collect()
    }

    fn uptime(&self) -> Option<prost_types::Duration> {
        self.started.elapsed().try_into().ok()
    }
}

fn text(key: String, value: Bytes) -> Result<Option<Entry>, Status> {
    let value = String::from_utf8(value.into());
    Ok(Some(Entry {
        key,
        value: value
            .map_err(|_| Status::failed_precondition("the value is not UTF-8: use api.Binary"))?,
    }))
}

fn given<T>(field: Option<T>, name: &str) -> Result<T, Status> {
    field.ok_or_else(|| Status::invalid_argument(format!("{name} is missing")))
}

#[tonic::async_trait]
impl cluster_server::Cluster for Server {
    async fn info(&self, _: Request<InfoRequest>) -> Answer<ClusterInfoResponse> {
        let (_, ring) = self.ring()?;
        let nodes = ring
            .members()
            .iter()
            .map(|it| StorageNode { id: it.name.to_string(), address: it.address.to_string() });
        Ok(ClusterInfoResponse {
            uptime: self.uptime(),
            replication_level: ring.replicas().into(),
            storage_nodes: nodes.collect(),
        }
        .into())
    }

    async fn get(&self, request: Request<GetRequest>) -> Answer<GetResponse> {
        let key = request.into_inner().key;
        let value = self.value(&key).await?;
        Ok(GetResponse { entry: text(key, value)? }.into())
    }

    async fn set(&self, request: Request<SetRequest>) -> Answer<SetResponse> {
        let Entry { key, value } = given(request.into_inner().entry, "entry")?;
        self.ask(&key, Action::Set(value.into())).await.map(|_| SetResponse {}.into())
    }
}

#[tonic::async_trait]
impl binary_server::Binary for Server {
    async fn get(&self, request: Request<GetRequest>) -> Answer<BinaryEntry> {
        let key = request.into_inner().key;
        Ok(BinaryEntry { value: self.value(&key).await?, key }.into())
    }

    async fn set(&self, request: Request<BinaryEntry>) -> Answer<SetResponse> {
        let BinaryEntry { key, value } = request.into_inner();
        self.ask(&key, Action::Set(value)).await.map(|_| SetResponse {}.into())
    }
}

#[tonic::async_trait]
impl node_server::Node for Server {
    type InfoStream = BoxStream<'static, Result<InfoResponse, Status>>;

    async fn health(&self, _: Request<HealthRequest>) -> Answer<HealthResponse> {
        Ok(HealthResponse {
            node_id: self.id(),
            status: Health::Online.into(),
            uptime: self.uptime(),
        }
        .into())
    }

    async fn info(&self, _: Request<InfoRequest>) -> Answer<Self::InfoStream> {
        let ((node, ring), mut keys) = (self.ring()?, Vec::new());
        for start in
            ring.owned_by(node.name().seat()).map(|partition| ring.partitions().start(partition))
        {
            let command =
                Command { position: start.position(), key: String::new(), action: Action::List };
            if let Reply::Keys(more) =
                node.ask(command).await.map_err(|it| Status::unavailable(it.to_string()))?
            {
                keys.extend(more);
            }
        }
        Ok(Response::new(
            stream::iter([Ok(InfoResponse { node_id: self.id(), uptime: self.uptime(), keys })])
                .boxed(),
        ))
    }

    async fn get(&self, request: Request<GetRequest>) -> Answer<NodeGetResponse> {
        let key = request.into_inner().key;
        let Some(((epoch, clock), value)) = self.ask(&key, Action::GetOne).await? else {
            return Ok(NodeGetResponse::default().into());
        };
        let entry =
            ClockedEntry { entry: text(key, value)?, clock: Some(ClockValue { epoch, clock }) };
        Ok(NodeGetResponse { clocked_entry: Some(entry) }.into())
    }

    async fn set(&self, request: Request<NodeSetRequest>) -> Answer<SetResponse> {
        let ClockedEntry { entry, clock } =
            given(request.into_inner().clocked_entry, "clocked_entry")?;
        let (Entry { key, value }, ClockValue { epoch, clock }) =
            (given(entry, "entry")?, given(clock, "clock")?);
        match self.ask(&key, Action::SetAt(value.into(), (epoch, clock))).await? {
            None => Ok(SetResponse {}.into()),
            Some(((epoch, clock), _)) => Err(Status::failed_precondition(format!(
                "the key has epoch {epoch} and clock {clock}"
            ))),
        }
    }
}

#[tonic::async_trait]
impl setup_server::Setup for Server {
    async fn introduce(&self, request: Request<Topology>) -> Answer<SetResponse> {
        let topology = request.into_inner();
        Rendezvous::new(&topology).map_err(|why| Status::invalid_argument(why.to_string()))?;
        if topology.own_address.parse::<std::net::SocketAddr>().is_err()
            || !topology.ids.contains(&self.id())
        {
            return Err(Status::invalid_argument(format!(
                "it lacks the address or the id of node {}",
                self.id()
            )));
        }
        self.topology.send_replace(Some(topology));
        Ok(SetResponse {}.into())
    }
}
