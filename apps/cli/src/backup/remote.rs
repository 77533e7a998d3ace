//! The requests of a backup, a restore or a check, retried after transient errors.

use std::time::{Duration, Instant};

use anyhow::anyhow;
use bytes::Bytes;
use clap::Args;
use peer_ring::admin::api::{ErrorBody, RingReport, SuspectList};
use peer_ring::backup::Contents;
use peer_ring_kv::backup::{Page, Restored, StoreSettings};
use peer_ring_kv::check::{CheckedPage, KeyRequest, KeyStatus};
use peer_ring_kv::namespace::{NamespaceList, NamespaceReport, Patch};
use serde::de::DeserializeOwned;

use super::progress::key_in;
use crate::exit::CommandFailure;
use crate::http::{AskError, NodeAnswer, NodeClient, segment};
use crate::whom::{NodeAddressArgs, read};

/// The maximum number of requests in flight.
pub const REQUESTS_MAX: usize = 4;

/// The pause before a retry doubles from the minimum to the maximum.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// The status codes of errors that may pass.
const TRANSIENT: [u16; 5] = [408, 429, 502, 503, 504];

/// How the routes of a check begin.
const CHECK: &str = "/v1/check";
const SUSPECTS: &str = "/v1/ring/suspects";

/// The code of an error after which a backup begins again.
pub const BEGIN_AGAIN: &str = "begin_again";

/// An error of the node.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Rejected {
    pub code: String,
    pub message: String,
}

/// The node through which the cluster is read or written.
#[derive(Clone, Debug, Args)]
pub struct RemoteNode {
    #[command(flatten)]
    whom: NodeAddressArgs,
    /// How long to retry a request after a transient error, such as a missing quorum.
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    retry_for: u64,
}

impl RemoteNode {
    /// The node's settings. Only a node that is not ready is asked again, so a wrong address is reported at once.
    pub async fn settings(&self) -> Result<StoreSettings, CommandFailure> {
        self.settings_if_any().await?.ok_or_else(|| self.without_backups())
    }

    /// The same; `None` from a node without the store.
    pub async fn settings_if_any(&self) -> Result<Option<StoreSettings>, CommandFailure> {
        let answer = self.whom.client().get("/v1/backup").await.map_err(AskError::into_failure)?;
        match answer.status {
            200 => Ok(read(&answer.body)?),
            503 => self.ask("GET", "/v1/backup", &[], json).await,
            404 => Ok(None),
            status => Err(rejection(status, answer.body.as_bytes())),
        }
    }

    /// The failure for a node that lacks the routes.
    pub fn without_backups(&self) -> CommandFailure {
        let address = &self.whom.address;
        anyhow!("{address} does not support backups; is it an older release, or without the store?")
            .into()
    }

    /// What a snapshot can hold.
    pub async fn contents(&self) -> Result<Contents, CommandFailure> {
        self.ask("GET", "/v1/backup/contents", &[], json).await
    }

    /// The same; `None` from a release without snapshots.
    pub async fn contents_if_any(&self) -> Result<Option<Contents>, CommandFailure> {
        match self.contents().await {
            Err(failure) if code_of(&failure) == Some("unknown_route") => Ok(None),
            contents => contents.map(Some),
        }
    }

    /// Creates a namespace.
    pub async fn create(&self, name: &str, settings: Patch) -> Result<(), CommandFailure> {
        let path = format!("/v1/namespaces/{}", segment(name));
        let created = self.whom.order("PUT", &path, &serde_json::to_string(&settings)?).await;
        created.map(drop).map_err(|it| it.context(format!("cannot create namespace {name}")))
    }

    /// A client that does not retry.
    pub fn client(&self) -> NodeClient<'_> {
        self.whom.client()
    }

    /// The current ring.
    pub async fn ring(&self) -> Result<RingReport, CommandFailure> {
        self.ask("GET", "/v1/ring", &[], json).await
    }

    /// The suspects of the current ring.
    pub async fn suspects(&self) -> Result<SuspectList, CommandFailure> {
        self.ask("GET", SUSPECTS, &[], json).await
    }

    /// Takes the suspects off the ring, unless they are others than those that were `seen`.
    pub async fn accept(&self, seen: &SuspectList) -> Result<(), CommandFailure> {
        self.whom.post("/v1/ring/accept", &serde_json::to_string(seen)?).await.map(drop)
    }

    /// The settings of all namespaces; none from a release that does not list them.
    pub async fn definitions(&self) -> Result<Vec<NamespaceReport>, CommandFailure> {
        const PATH: &str = "/v1/namespaces";
        if self.whom.client().get(PATH).await.is_ok_and(|answer| answer.status == 404) {
            return Ok(Vec::new());
        }
        Ok(self.ask("GET", PATH, &[], json::<NamespaceList>).await?.namespaces)
    }

    /// Waits until every member has all its data, and so holds no hints.
    pub async fn until_replicated(&self) -> Result<(), CommandFailure> {
        self.ask("GET", "/v1/replicated", &[], |_| Some(())).await
    }

    /// The namespaces to read in a partition.
    pub async fn namespaces(&self, partition: usize) -> Result<Vec<String>, CommandFailure> {
        let names = self.ask("GET", &format!("/v1/backup/{partition}"), &[], json).await;
        names.map_err(|failure| failure.context(format!("cannot back up partition {partition}")))
    }

    /// The page that starts at `slot`.
    pub async fn page(
        &self,
        partition: usize,
        namespace: &str,
        slot: u64,
    ) -> Result<Page, CommandFailure> {
        let path = format!("/v1/backup/{partition}/{}/{slot}?name_damaged", segment(namespace));
        self.ask("GET", &path, &[], Page::decode).await.map_err(|failure| {
            failure
                .context(format!("cannot back up namespace {namespace} in partition {partition}"))
        })
    }

    /// Writes a batch of entries.
    pub async fn restore(
        &self,
        namespace: &str,
        batch: &[u8],
        only_missing: bool,
    ) -> Result<Restored, CommandFailure> {
        let keys = if only_missing { "missing" } else { "all" };
        self.ask("POST", &format!("/v1/restore/{}/{keys}", segment(namespace)), batch, json).await
    }

    /// The namespaces to check in a partition.
    pub async fn namespaces_to_check(
        &self,
        partition: usize,
    ) -> Result<Vec<String>, CommandFailure> {
        let names = self.ask("GET", &format!("{CHECK}/{partition}"), &[], json).await;
        names.map_err(|failure| failure.context(format!("cannot check partition {partition}")))
    }

    /// Checks the page that starts at `slot`.
    pub async fn check_page(
        &self,
        partition: usize,
        namespace: &str,
        slot: u64,
    ) -> Result<CheckedPage, CommandFailure> {
        let path = format!("{CHECK}/{partition}/{}/{slot}", segment(namespace));
        self.ask("GET", &path, &[], json).await.map_err(|failure| {
            failure.context(format!("cannot check namespace {namespace} in partition {partition}"))
        })
    }

    /// Does a part of the check or the repair of one key.
    pub async fn check_key(
        &self,
        namespace: &str,
        request: &KeyRequest,
        repairs: bool,
    ) -> Result<KeyStatus, CommandFailure> {
        let verb = if repairs { "repair" } else { "verify" };
        let path = format!("{CHECK}/{verb}/{}", segment(namespace));
        self.ask("POST", &path, &serde_json::to_vec(request)?, json).await.map_err(|failure| {
            failure.context(format!("cannot {verb} {}", key_in(namespace, &request.key)))
        })
    }

    /// Sends a request until it succeeds, fails for good, or the time for retries has passed.
    pub async fn ask<T>(
        &self,
        method: &str,
        path: &str,
        body: &[u8],
        decode: fn(Bytes) -> Option<T>,
    ) -> Result<T, CommandFailure> {
        let address = &self.whom.address;
        let (mut pause, mut failing_since) = (PAUSE_MIN, None);
        loop {
            let failure = match self.whom.client().binary(method, path, body).await {
                Ok(NodeAnswer { status: 200, body }) => match decode(body) {
                    Some(decoded) => return Ok(decoded),
                    None => anyhow!("{address}{path}: the response is incomplete").into(),
                },
                Ok(NodeAnswer { status, body }) if TRANSIENT.contains(&status) => {
                    rejection(status, &body)
                }
                Ok(NodeAnswer { status: 404, body })
                    if (path.starts_with(CHECK) || path == SUSPECTS) && is_unknown_route(&body) =>
                {
                    let cause = anyhow!(
                        "{address} runs a release that cannot check collections; upgrade all nodes first"
                    );
                    return Err(cause.into());
                }
                Ok(NodeAnswer { status, body }) => return Err(rejection(status, &body)),
                Err(error @ AskError::Refused(_)) => return Err(error.into_failure()),
                Err(error) => error.into_failure(),
            };
            if failing_since.get_or_insert_with(Instant::now).elapsed().as_secs() >= self.retry_for
            {
                return Err(failure.context(format!("gave up after {} s", self.retry_for)));
            }
            tokio::time::sleep(pause).await;
            pause = PAUSE_MAX.min(2 * pause);
        }
    }
}

/// Decodes a response in JSON.
pub fn json<T: DeserializeOwned>(body: Bytes) -> Option<T> {
    serde_json::from_slice(&body).ok()
}

/// The code of the node's error that has caused `failure`, if any.
pub fn code_of(failure: &CommandFailure) -> Option<&str> {
    failure.cause.downcast_ref::<Rejected>().map(|it| it.code.as_str())
}

fn is_unknown_route(body: &[u8]) -> bool {
    serde_json::from_slice(body).is_ok_and(|ErrorBody { error }| error.code == "unknown_route")
}

fn rejection(status: u16, body: &[u8]) -> CommandFailure {
    match serde_json::from_slice(body) {
        Ok(ErrorBody { error }) => {
            Rejected { code: error.code.to_string(), message: error.message }.into()
        }
        Err(_) => anyhow!("status {status}: {}", String::from_utf8_lossy(body)).into(),
    }
}
