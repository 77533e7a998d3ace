//! Sends the view's requests to the API server.

use std::convert::Infallible;
use std::error::Error as _;
use std::future::Future;
use std::pin::Pin;
use std::time::{Duration, Instant};

use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{ListParams, WatchEvent, WatchParams};
use kube::config::AuthInfo;
use kube::{Api, Client, Config, Error};
use peer_ring_core::actor::Outbox;
use peer_ring_core::id::NodeName;
use peer_ring_discovery_core::kubernetes::{In, Object, Out, PodView};
use peer_ring_discovery_core::retry::Trouble;
use tokio::time::timeout;

use super::Settings;
use super::pods::{self, Pod};
use super::slices;
use crate::Facts;
use crate::backend::{Backend, Health};

/// A watch that ends sooner than this always counts as failed. Otherwise a server that ends every
/// watch immediately would be retried without a pause.
const WATCH_MIN: Duration = Duration::from_millis(500);

/// How many times in a row a freshly listed version may already have expired.
const GONE_MAX: u32 = 2;

/// The state of the source across attempts.
pub(super) struct Watcher {
    settings: Settings,
    view: PodView,
}

impl Watcher {
    pub fn new(settings: Settings, own: NodeName) -> Self {
        Self { settings, view: PodView::new(own) }
    }

    /// Runs until a failure. Each attempt creates a new client, so that the token is reread.
    async fn work(&mut self, facts: &Facts, health: &Health) -> Result<Infallible, Trouble> {
        let settings = &self.settings;
        let kinds = Kinds::of(settings)?;
        let mut stream = None;
        let mut gone = 0;
        let mut out = Outbox::new();
        self.view.handle(In::Started, &mut out);
        loop {
            while let Some(order) = out.pop() {
                match order {
                    Out::Say(fact) => {
                        facts.say(fact).await;
                    }
                    Out::Warn(warning) => tracing::warn!(source = Self::NAME, "{warning}"),
                    Out::List => {
                        let input = in_time(settings, kinds.list()).await?;
                        self.view.handle(input, &mut out);
                    }
                    Out::Watch { version } => {
                        match in_time(settings, kinds.watch(&version)).await {
                            Ok(changes) => {
                                // Healthy only now: permission to list does not imply permission to
                                // watch.
                                health.good();
                                stream = Some(OpenWatch { changes, since: Instant::now() });
                            }
                            Err(WatchError::Gone) => {
                                list_again(&mut self.view, &mut gone, &mut out)?
                            }
                            Err(WatchError::Other(trouble)) => return Err(trouble),
                        }
                    }
                }
            }
            let Some(watch) = &mut stream else {
                return Err(Trouble::Outage("there is no watch".into()));
            };
            match watch.next(settings).await {
                Ok(Some(input)) => {
                    gone = 0;
                    self.view.handle(input, &mut out);
                }
                Ok(None) if watch.since.elapsed() < WATCH_MIN => {
                    return Err(Trouble::Outage(
                        "the API server closed the watch immediately".into(),
                    ));
                }
                Ok(None) => {
                    gone = 0;
                    self.view.handle(In::Ended, &mut out);
                }
                Err(WatchError::Gone) => list_again(&mut self.view, &mut gone, &mut out)?,
                Err(WatchError::Other(trouble)) => return Err(trouble),
            }
        }
    }
}

/// Lists again, unless freshly listed versions keep expiring.
fn list_again(view: &mut PodView, gone: &mut u32, out: &mut Outbox<Out>) -> Result<(), Trouble> {
    view.handle(In::Gone, out);
    *gone += 1;
    if *gone > GONE_MAX {
        return Err(Trouble::Outage("410 Gone immediately after listing".into()));
    }
    Ok(())
}

impl Backend for Watcher {
    const NAME: &'static str = "kubernetes";

    async fn attempt(&mut self, facts: &Facts, health: &Health) -> Trouble {
        match self.work(facts, health).await {
            Ok(never) => match never {},
            Err(trouble) => trouble,
        }
    }

    /// Nothing was announced.
    async fn goodbye(&mut self) {}
}

enum WatchError {
    /// The version is too old: HTTP's 410.
    Gone,
    Other(Trouble),
}

impl From<WatchError> for Trouble {
    fn from(failure: WatchError) -> Self {
        match failure {
            WatchError::Gone => Self::Outage("410 Gone".into()),
            WatchError::Other(trouble) => trouble,
        }
    }
}

async fn in_time<T>(
    settings: &Settings,
    call: impl Future<Output = Result<T, WatchError>>,
) -> Result<T, WatchError> {
    match timeout(settings.timeout(), call).await {
        Ok(answer) => answer,
        Err(_) => {
            let reason = format!("no answer within {} ms", settings.timeout_ms);
            Err(WatchError::Other(Trouble::Outage(reason)))
        }
    }
}

/// A watch that is open.
struct OpenWatch {
    changes: BoxStream<'static, Result<In, WatchError>>,
    since: Instant,
}

impl OpenWatch {
    /// The next event; `None` if the watch has ended or hangs. A working server ends every watch
    /// itself.
    async fn next(&mut self, settings: &Settings) -> Result<Option<In>, WatchError> {
        let whole = Duration::from_millis(settings.watch_ms) + settings.timeout();
        let left = whole.saturating_sub(self.since.elapsed());
        match timeout(left, self.changes.next()).await {
            Ok(change) => change.transpose(),
            Err(_) => {
                let reason = "the watch hangs: it did not end when it should".to_owned();
                Err(WatchError::Other(Trouble::Outage(reason)))
            }
        }
    }
}

/// The kind of objects that is asked for.
enum Kinds {
    Slices { api: Api<EndpointSlice>, query: ListQuery, service: String },
    Pods { api: Api<Pod>, query: ListQuery },
}

/// The parameters common to both kinds.
struct ListQuery {
    settings: Settings,
    labels: String,
    namespace: String,
    resource: &'static str,
}

type Changes = BoxStream<'static, Result<In, WatchError>>;
type ApiFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, WatchError>> + Send + 'a>>;

impl Kinds {
    fn of(settings: &Settings) -> Result<Self, Trouble> {
        let namespace = settings.namespace().map_err(Trouble::Misconfigured)?;
        let client = client(settings, &namespace)?;
        let query = |labels, resource| ListQuery {
            settings: settings.clone(),
            labels,
            namespace: namespace.clone(),
            resource,
        };
        match (&settings.service, &settings.selector) {
            (Some(service), _) => Ok(Self::Slices {
                api: Api::namespaced(client, &namespace),
                query: query(
                    format!("{}={service}", slices::SERVICE_LABEL),
                    "endpointslices.discovery.k8s.io",
                ),
                service: service.clone(),
            }),
            (None, Some(selector)) => Ok(Self::Pods {
                api: Api::namespaced(client, &namespace),
                query: query(selector.clone(), "pods"),
            }),
            (None, None) => Err(Trouble::Misconfigured("service: is missing".into())),
        }
    }

    fn list(&self) -> ApiFuture<'_, In> {
        match self {
            Self::Slices { api, query, service } => {
                let settings = &query.settings;
                let read = |it: &EndpointSlice| {
                    slices::read(it, service, &settings.port, settings.address)
                };
                query.list(api, read).boxed()
            }
            Self::Pods { api, query } => {
                let settings = &query.settings;
                query.list(api, |it: &Pod| pods::read(it, &settings.port, settings.address)).boxed()
            }
        }
    }

    fn watch<'a>(&'a self, version: &'a str) -> ApiFuture<'a, Changes> {
        match self {
            Self::Slices { api, query, service } => {
                let (settings, service) = (query.settings.clone(), service.clone());
                let read = move |it: &EndpointSlice| {
                    slices::read(it, &service, &settings.port, settings.address)
                };
                query.watch(api, version, read).boxed()
            }
            Self::Pods { api, query } => {
                let settings = query.settings.clone();
                let read = move |it: &Pod| pods::read(it, &settings.port, settings.address);
                query.watch(api, version, read).boxed()
            }
        }
    }
}

impl ListQuery {
    async fn list<K>(&self, api: &Api<K>, read: impl Fn(&K) -> Object) -> Result<In, WatchError>
    where
        K: Clone + std::fmt::Debug + serde::de::DeserializeOwned,
    {
        let params = ListParams::default().labels(&self.labels);
        let list = api.list(&params).await.map_err(|error| self.failure("list", &error))?;
        let version = list.metadata.resource_version.unwrap_or_default();
        Ok(In::Listed { version, objects: list.items.iter().map(read).collect() })
    }

    async fn watch<K>(
        &self,
        api: &Api<K>,
        version: &str,
        read: impl Fn(&K) -> Object + Send + 'static,
    ) -> Result<Changes, WatchError>
    where
        K: Clone + std::fmt::Debug + serde::de::DeserializeOwned + Send + 'static,
    {
        let params = WatchParams {
            label_selector: Some(self.labels.clone()),
            timeout: Some(self.settings.watch_s()),
            bookmarks: true,
            ..WatchParams::default()
        };
        let stream =
            api.watch(&params, version).await.map_err(|error| self.failure("watch", &error))?;
        let (namespace, resource) = (self.namespace.clone(), self.resource);
        let change = move |event| match event {
            Ok(WatchEvent::Added(it) | WatchEvent::Modified(it)) => Ok(In::Applied(read(&it))),
            Ok(WatchEvent::Deleted(it)) => {
                let Object { key, version, .. } = read(&it);
                Ok(In::Removed { key, version })
            }
            Ok(WatchEvent::Bookmark(it)) => {
                Ok(In::Bookmark { version: it.metadata.resource_version })
            }
            Ok(WatchEvent::Error(status)) => {
                Err(refusal(status.code, &status.message, "watch", resource, &namespace))
            }
            Err(error) => Err(failure("watch", &error, resource, &namespace)),
        };
        Ok(stream.map(change).boxed())
    }

    fn failure(&self, verb: &str, error: &Error) -> WatchError {
        failure(verb, error, self.resource, &self.namespace)
    }
}

fn failure(verb: &str, error: &Error, resource: &str, namespace: &str) -> WatchError {
    if let Error::Api(status) = error {
        return refusal(status.code, &status.message, verb, resource, namespace);
    }
    let mut reason = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        let inner_text = inner.to_string();
        if !reason.contains(&inner_text) {
            reason = format!("{reason}: {inner_text}");
        }
        cause = inner.source();
    }
    WatchError::Other(Trouble::Outage(reason))
}

fn refusal(code: u16, message: &str, verb: &str, resource: &str, namespace: &str) -> WatchError {
    WatchError::Other(match code {
        410 => return WatchError::Gone,
        401 => Trouble::Refused(format!(
            "401 {message}: the API server does not know the token; check token_file, or the pod's \
             serviceAccountName and automountServiceAccountToken"
        )),
        403 => Trouble::Refused(format!(
            "403 {message}: may not {verb} {resource} in {namespace}; grant the service account a \
             Role with the verbs list and watch on it, as examples/kubernetes/rbac.yml does"
        )),
        // kube's code for a line that is neither a change nor a status.
        0 => Trouble::Outage(format!("cannot read the answer to {verb} {resource}: {message}")),
        _ => Trouble::Outage(format!("{code} {message}")),
    })
}

pub(super) fn client(settings: &Settings, namespace: &str) -> Result<Client, Trouble> {
    let url = settings.api_url().map_err(|it| Trouble::Misconfigured(format!("api_url: {it}")))?;
    let parsed = url.parse();
    let url = parsed.map_err(|it| Trouble::Misconfigured(format!("api_url: {url}: {it}")))?;
    let mut config = Config::new(url);
    namespace.clone_into(&mut config.default_namespace);
    config.connect_timeout = Some(settings.timeout());
    // This source does its own backoff.
    config.default_retry = false;
    if config.cluster_url.scheme_str() == Some("https") {
        // Only the file counts. Without a list here, the client would insist on the system's certificates too.
        config.root_cert = Some(Vec::new());
        config.root_cert_file = Some(settings.ca_path());
    }
    let token = settings.token_path();
    config.auth_info =
        AuthInfo { token_file: Some(token.display().to_string()), ..AuthInfo::default() };
    Client::try_from(config).map_err(|error| {
        let mut reason = format!("ca_file or token_file: {error}");
        let mut cause = error.source();
        while let Some(inner) = cause {
            reason = format!("{reason}: {inner}");
            cause = inner.source();
        }
        Trouble::Misconfigured(reason)
    })
}
