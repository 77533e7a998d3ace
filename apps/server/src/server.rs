//! What a server consists of: its apps, their blocks of the configuration, and what they offer to clients.

use std::any::{Any, TypeId};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{anyhow, ensure};
use axum::Router;
use futures::FutureExt;
use futures::future::BoxFuture;
use peer_ring::{AnyApp, App, Builder, Handle, Node};
use peer_ring_core::id::check_name;
use peer_ring_fronts::{FrontOptions, FrontSecurity, Module, RedisCommand, ServeError, Serving};

use crate::config::section::Section;
use crate::config::sections::Sections;
use crate::config::{NodeConfig, tree};
use crate::handle::{AppHandle, Handles};

/// The name of the store's app.
pub(crate) const STORE: &str = "kv";

/// The names after `/v1/` that the server's own routes have.
const TAKEN_PATHS: [&str; 18] = [
    "backup",
    "check",
    "config",
    "kv",
    "leave",
    "limiter",
    "namespaces",
    "overview",
    "pubsub",
    "queues",
    "repair",
    "replicated",
    "reserve-stop",
    "restore",
    "ring",
    "settings",
    "traces",
    "transfers",
];

/// A server, before it runs: with [`Server::main`] as a whole program, or with [`Server::start`] inside one.
///
/// Its functions are called once for each node, and `dev` runs several. A mistake, such as routes for an app that was
/// not added, is reported before anything starts.
#[derive(Clone)]
#[must_use]
pub struct Server {
    pub(crate) program: Option<(&'static str, &'static str)>,
    pub(crate) file: Option<PathBuf>,
    pub(crate) variables: Option<Vec<(String, String)>>,
    pub(crate) defaults: NodeConfig,
    pub(crate) apps: Vec<AddedApp>,
    pub(crate) starts: Vec<Start>,
    pub(crate) serve: Serve,
    /// Whether the Redis port itself has a command of this name.
    pub(crate) is_built_in: fn(&[u8]) -> bool,
    /// The apps that routes, commands and tasks use.
    needed: Vec<(TypeId, &'static str)>,
    mistakes: Vec<String>,
}

#[derive(Clone)]
pub(crate) struct AddedApp {
    name: &'static str,
    kind: TypeId,
    add: Arc<AddApp>,
    pub handle: fn(&Node<AnyApp>) -> Box<dyn Any + Send + Sync>,
}

type AddApp = dyn Fn(&NodeConfig, Builder<AnyApp>) -> anyhow::Result<Builder<AnyApp>> + Send + Sync;

type Start = Arc<dyn Fn(&mut Starting<'_>) -> anyhow::Result<()> + Send + Sync>;

/// Opens the fronts.
pub(crate) type Serve =
    fn(Starting<'_>, FrontOptions, FrontSecurity) -> BoxFuture<'static, anyhow::Result<Serving>>;

/// A node that runs, and whose fronts are not open yet.
pub(crate) struct Starting<'a> {
    #[cfg_attr(
        not(feature = "limiter"),
        expect(dead_code, reason = "only the limiter has a port")
    )]
    pub config: &'a NodeConfig,
    pub node: Handle<AnyApp>,
    pub handles: &'a Handles,
    pub modules: Vec<Module>,
    pub services: &'a mut Vec<Box<dyn Service>>,
}

/// Something beside the apps that has work to finish when the node stops.
pub(crate) trait Service: Send + Sync {
    /// Ends what would keep connections open. The fronts stop next.
    fn close(&self) {}

    /// Finishes its work, after the fronts and before the node have stopped.
    fn finish(&self) -> BoxFuture<'_, ()>;
}

/// What a crate of peer-ring adds to one node; see [`Server::part`].
#[doc(hidden)]
pub struct Part {
    /// For clients, under `/v1/NAME/`.
    pub routes: Router,
    /// See [`Module::admin`].
    pub admin: Router,
    /// See [`Service::finish`].
    pub finish: Finish,
}

type Finish = Arc<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>;

impl Service for Finish {
    fn finish(&self) -> BoxFuture<'_, ()> {
        self()
    }
}

impl Server {
    /// A server without an app.
    pub fn new() -> Self {
        Self {
            program: None,
            file: None,
            variables: None,
            defaults: NodeConfig::default(),
            apps: Vec::new(),
            starts: Vec::new(),
            serve: serve_modules,
            is_built_in: peer_ring_fronts::redis::is_built_in,
            needed: Vec::new(),
            mistakes: Vec::new(),
        }
    }

    /// The program's name and version, for `--help`, `--version` and errors. The name is that of its file by default.
    pub fn named(mut self, name: &'static str, version: &'static str) -> Self {
        self.program = Some((name, version));
        self
    }

    /// The configuration file, unless `--config` or `PEER_RING_CONFIG` names another.
    pub fn config(mut self, file: impl Into<PathBuf>) -> Self {
        self.file = Some(file.into());
        self
    }

    /// Configures the node with these variables, such as `PEER_RING_NODE_NAME`, and with none of the process's. Tests
    /// and programs with several nodes need that.
    pub fn variables(mut self, variables: &[(&str, &str)]) -> Self {
        let owned = variables.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
        self.variables = Some(owned.collect());
        self
    }

    /// Adds an app.
    pub fn app<A: App + Sync>(self, app: A) -> Self {
        self.add_app(move |_| Ok(app.clone()))
    }

    /// Adds the block `S` to the configuration, and an app that is made of it when a node starts.
    ///
    /// A handler must give the same result on every node, so settings that it depends on must be the same everywhere.
    pub fn app_with<S: Section, A: App + Sync>(
        self,
        make: impl Fn(&S) -> A + Send + Sync + 'static,
    ) -> Self {
        self.section::<S>().add_app(move |config| Ok(make(&config.sections.get())))
    }

    /// Adds the block `S` to the configuration; see [`AppHandle::settings`].
    pub fn section<S: Section>(mut self) -> Self {
        if self.defaults.sections.find::<S>().is_some() {
            return self;
        }
        let name = S::NAME;
        if check_name(name).is_err() || name.contains('.') || name.starts_with("x-") {
            self.mistakes.push(format!("{name:?} cannot be the name of a block"));
        } else if tree::of(&self.defaults).get(name).is_some() {
            self.mistakes.push(format!("the configuration has a block {name} already"));
        } else {
            self.defaults.sections.set(S::default());
            self.mistakes.extend(Sections::mistakes_of::<S>());
        }
        self
    }

    /// Serves routes under `/v1/NAME/` on the HTTP port, with its TLS and its limit on connections.
    ///
    /// A user needs the right `read:NAME` for `GET` and `HEAD`, and `write:NAME` for other methods. Each request has its
    /// [`Requester`](peer_ring_fronts::Requester) as an extension.
    pub fn routes<A: App>(
        self,
        name: &'static str,
        make: impl Fn(AppHandle<A>) -> Router + Send + Sync + 'static,
    ) -> Self {
        self.add_module(name).add_start::<A>(move |starting| {
            starting.add_routes(name, make(starting.handle()));
            Ok(())
        })
    }

    /// As [`Server::routes`], for a part that may fail to start, has routes for operators, and has work to finish.
    #[doc(hidden)]
    pub fn part<A: App>(
        self,
        name: &'static str,
        start: impl Fn(AppHandle<A>) -> anyhow::Result<Part> + Send + Sync + 'static,
    ) -> Self {
        self.add_module(name).add_start::<A>(move |starting| {
            let Part { routes, admin, finish } = start(starting.handle())?;
            starting.add_routes(name, routes);
            starting.module(name).admin = admin;
            starting.services.push(Box::new(finish));
            Ok(())
        })
    }

    /// Serves a command on the Redis port. A user needs its [rights](RedisCommand::rights) in `name`.
    pub fn redis<A: App, C: RedisCommand + 'static>(
        mut self,
        name: &'static str,
        make: impl Fn(AppHandle<A>) -> C + Send + Sync + 'static,
    ) -> Self {
        self.defaults.parts.has_redis = true;
        self.add_module(name).add_start::<A>(move |starting| {
            let command = Arc::new(make(starting.handle()));
            starting.module(name).redis.push(command);
            Ok(())
        })
    }

    /// Calls `start` when a node starts, before it has a ring. It may [spawn](Handle::spawn) tasks and
    /// [register](Handle::register) metrics.
    pub fn on_start<A: App>(self, start: impl Fn(AppHandle<A>) + Send + Sync + 'static) -> Self {
        self.add_start::<A>(move |starting| {
            start(starting.handle());
            Ok(())
        })
    }

    pub(crate) fn add_app<A: App + Sync>(
        mut self,
        make: impl Fn(&NodeConfig) -> anyhow::Result<A> + Send + Sync + 'static,
    ) -> Self {
        if self.has_app(A::NAME) {
            self.mistakes.push(format!("two apps are called {}", A::NAME));
        }
        self.apps.push(AddedApp {
            name: A::NAME,
            kind: TypeId::of::<A>(),
            add: Arc::new(move |config, builder| Ok(builder.also(make(config)?))),
            handle: |node| Box::new(node.handle_of::<A>().expect("the node runs that app")),
        });
        self
    }

    /// Adds a step of each node's start, which needs the app `A`.
    pub(crate) fn add_start<A: App>(
        mut self,
        start: impl Fn(&mut Starting<'_>) -> anyhow::Result<()> + Send + Sync + 'static,
    ) -> Self {
        self.needed.push((TypeId::of::<A>(), A::NAME));
        self.starts.push(Arc::new(start));
        self
    }

    fn add_module(mut self, name: &'static str) -> Self {
        if check_name(name).is_err() || TAKEN_PATHS.contains(&name) {
            self.mistakes.push(format!("{name:?} cannot be the name of routes or commands"));
        }
        self.defaults.parts.modules.push(name);
        self
    }

    pub(crate) fn has_app(&self, name: &str) -> bool {
        self.apps.iter().any(|it| it.name == name)
    }

    /// A builder with the apps that `config` makes.
    pub(crate) fn builder(&self, config: &NodeConfig) -> anyhow::Result<Builder<AnyApp>> {
        let none = Node::builder().any_apps();
        let builder = self.apps.iter().try_fold(none, |builder, app| (app.add)(config, builder))?;
        match builder.shared_namespace() {
            Some((name, app)) => Err(name_is_taken(&name, app)),
            None => Ok(builder),
        }
    }

    /// Reports the mistakes of the program's author.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        let missing =
            self.needed.iter().find(|(kind, _)| self.apps.iter().all(|it| it.kind != *kind));
        let missing = missing.map(|(_, name)| format!("the app {name} is used, and was not added"));
        let mistakes: Vec<_> = self.mistakes.iter().cloned().chain(missing).collect();
        ensure!(mistakes.is_empty(), "this program's Server is wrong: {}", mistakes.join("; "));
        ensure!(!self.apps.is_empty(), "this program's Server has no app");
        Ok(())
    }
}

impl Default for Server {
    fn default() -> Self {
        Self::new()
    }
}

impl Starting<'_> {
    pub fn handle<A: App>(&self) -> AppHandle<A> {
        self.handles.of().expect("the server has been checked")
    }

    /// The module of that name, which is new if need be.
    pub fn module(&mut self, name: &'static str) -> &mut Module {
        let at = self.modules.iter().position(|it| it.name == name).unwrap_or_else(|| {
            self.modules.push(Module::new(name));
            self.modules.len() - 1
        });
        &mut self.modules[at]
    }

    fn add_routes(&mut self, name: &'static str, routes: Router) {
        // Without the last slash, the route `/` would lie outside the paths that are guarded.
        let routes = Router::new().nest(&format!("/v1/{name}/"), routes);
        let module = self.module(name);
        module.http = std::mem::take(&mut module.http).merge(routes);
    }

    /// Refuses a Redis command that would never be called, because another has its name.
    pub fn check_commands(&self, is_built_in: fn(&[u8]) -> bool) -> anyhow::Result<()> {
        let mut names = BTreeSet::new();
        for name in self.modules.iter().flat_map(|it| &it.redis).map(|it| it.name().to_uppercase())
        {
            ensure!(
                !is_built_in(name.as_bytes()) && names.insert(name.clone()),
                "this program's Server is wrong: two Redis commands are called {name}"
            );
        }
        Ok(())
    }
}

fn serve_modules(
    Starting { node, modules, .. }: Starting<'_>,
    options: FrontOptions,
    security: FrontSecurity,
) -> BoxFuture<'static, anyhow::Result<Serving>> {
    let serving = peer_ring_fronts::serve(node, options, security, modules);
    let explain = |error| match error {
        ServeError::Listen { field, address, source } => cannot_listen(field, &address, source),
        other => anyhow!("fronts: {other}"),
    };
    async move { serving.await.map_err(explain) }.boxed()
}

/// The refusal of a file that gives the store a namespace `name`, which `app` has.
pub(crate) fn name_is_taken(name: &str, app: &str) -> anyhow::Error {
    anyhow!("namespaces.{name}: the app {app} has a namespace of this name; choose another")
}

/// Describes the error of a front in terms of the configuration's fields.
pub(crate) fn cannot_listen(field: &str, address: &str, cause: std::io::Error) -> anyhow::Error {
    let field = match field {
        "redis.listen" => "listen.resp",
        "http.listen" => "listen.http",
        "operate_listen" => "listen.operate",
        "grpc" => "listen.grpc",
        other => other,
    };
    anyhow::Error::new(cause).context(format!("{field}: cannot listen on {address}"))
}
