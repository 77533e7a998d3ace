//! A session with one etcd member: translates the registry's requests into etcd calls.

use std::io;
use std::path::Path;
use std::time::Duration;

use etcd_client::{
    Certificate, Client, ConnectOptions, Error, Event, EventType, GetOptions, Identity, KeyValue,
    LeaseKeepAliveStream, LeaseKeeper, PutOptions, TlsOptions, WatchOptions, WatchResponse,
    WatchStream,
};
use peer_ring_core::membership::Sighting;
use peer_ring_discovery_core::announcement;
use peer_ring_discovery_core::registry::{Change, Entry, In, RegistryRequest};
use peer_ring_discovery_core::retry::Trouble;
use tokio::select;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, sleep_until, timeout};

use super::Settings;
use super::trouble::{asks_for_no_user, is_lease_gone, is_token_old, trouble};
use crate::login;
use crate::registry::{RegistryConnection, RegistryServer};

/// The maximum interval between lease keep-alives, which also detect a hung server. HTTP/2 pings
/// would too, but etcd disconnects clients that send more than one in 5 s.
const BEAT_MAX: Duration = Duration::from_secs(5);

/// A token that is rejected sooner than this has not expired, so renewing it does not help.
const TOKEN_MIN: Duration = Duration::from_secs(1);

/// The maximum response size: a thousand announcements of maximum length. Just three values written
/// by another client could exceed gRPC's default limit.
const ANSWER_BYTES_MAX: usize = 1_000 * announcement::BYTES_MAX;

/// The members of an etcd cluster, of which one is used at a time.
pub(super) struct Members {
    settings: Settings,
    own: Sighting,
    /// Which endpoint is next.
    turn: usize,
    client: Option<Client>,
}

impl Members {
    pub fn new(settings: Settings, own: Sighting) -> Self {
        Self { settings, own, turn: 0, client: None }
    }
}

impl RegistryServer for Members {
    const NAME: &'static str = "etcd";
    type Connection = EtcdSession;

    async fn connect(&mut self) -> Result<EtcdSession, Trouble> {
        let (settings, own) = (self.settings.clone(), self.own.clone());
        let endpoint = settings.endpoints[self.turn % settings.endpoints.len()].clone();
        self.turn += 1;
        let login = login::read(settings.user.as_deref(), settings.password_file.as_deref())?;
        let anybody = options(&settings)?;
        let options = match login {
            Some((user, password)) => anybody.clone().with_user(user, password),
            None => anybody.clone(),
        };
        let client = match in_time(&settings, Client::connect([&endpoint], Some(options))).await {
            // A user may be configured before etcd has authentication enabled.
            Err(error) if asks_for_no_user(&error) => {
                in_time(&settings, Client::connect([&endpoint], Some(anybody))).await
            }
            client => client,
        };
        let client = client.map_err(|error| trouble(&endpoint, &error))?;
        self.client = Some(client.clone());
        let renewed_at = Instant::now();
        Ok(EtcdSession { endpoint, client, settings, own, renewed_at, lease: None, watch: None })
    }

    fn ended(&mut self, _: &Trouble) {
        self.client = None;
    }

    async fn give_back(&mut self, lease: i64) {
        if self.client.is_none() && self.connect().await.is_err() {
            return;
        }
        let Some(client) = &mut self.client else { return };
        if let Err(error) = client.lease_revoke(lease).await {
            tracing::debug!(%error, "could not revoke the lease; it will run out");
        }
    }
}

/// Applies the timeout to the whole response. The client's own timeout covers only its start.
async fn in_time<T>(
    settings: &Settings,
    answer: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    match timeout(settings.timeout(), answer).await {
        Ok(answer) => answer,
        Err(_) => {
            let reason = format!("no answer within {} ms", settings.timeout_ms);
            Err(Error::IoError(io::Error::new(io::ErrorKind::TimedOut, reason)))
        }
    }
}

/// A session with one member.
pub(super) struct EtcdSession {
    endpoint: String,
    client: Client,
    settings: Settings,
    own: Sighting,
    /// When the client got its token.
    renewed_at: Instant,
    lease: Option<LeaseKeepAlive>,
    watch: Option<WatchStream>,
}

/// A lease that is kept alive: etcd's client does not do that by itself.
struct LeaseKeepAlive {
    keeper: LeaseKeeper,
    answers: LeaseKeepAliveStream,
    ticks: Interval,
    /// The deadline for the response to the keep-alive in flight, if any.
    due: Option<Instant>,
}

impl RegistryConnection for EtcdSession {
    async fn ask(&mut self, question: RegistryRequest) -> Result<Option<In>, Trouble> {
        let settings = self.settings.clone();
        let answer = in_time(&settings, self.answer(question)).await;
        match answer {
            Err(error) if is_lease_gone(&error) => Ok(Some(In::LeaseLost)),
            answer => answer.map_err(|error| trouble(&self.endpoint, &error)),
        }
    }

    async fn next(&mut self) -> Result<In, Trouble> {
        let event = match self.event().await {
            Err(error) => self.renew(error).await,
            event => event,
        };
        event.map_err(|error| trouble(&self.endpoint, &error))
    }
}

impl EtcdSession {
    /// Renews an expired token; tokens expire after a few minutes. Streams opened with the old
    /// token must be reopened. The client renews automatically only on requests, not on stream
    /// messages.
    async fn renew(&mut self, error: Error) -> Result<In, Error> {
        if !is_token_old(&error) || self.renewed_at.elapsed() < TOKEN_MIN {
            return Err(error);
        }
        in_time(&self.settings, self.client.refresh_token()).await?;
        self.renewed_at = Instant::now();
        Ok(In::Connected)
    }

    async fn answer(&mut self, question: RegistryRequest) -> Result<Option<In>, Error> {
        match question {
            RegistryRequest::Watch => self.watch().await.map(|()| None),
            RegistryRequest::List => self.list().await.map(Some),
            RegistryRequest::Grant => self.grant().await.map(Some),
            RegistryRequest::KeepAlive { lease } => self.keep_alive(lease).await.map(|()| None),
            RegistryRequest::Announce { lease } => self.announce(lease).await.map(Some),
        }
    }

    /// Watches from the member's current revision. No later listing is older than that revision.
    async fn watch(&mut self) -> Result<(), Error> {
        let prefix = self.settings.prefix.as_str();
        let mut client = self.client.watch_client().max_decoding_message_size(ANSWER_BYTES_MAX);
        let options = WatchOptions::new().with_prefix();
        let mut watch = client.watch(prefix, Some(options)).await?;
        // The first message confirms or rejects the watch.
        changes(prefix, watch.message().await?)?;
        self.watch = Some(watch);
        Ok(())
    }

    async fn list(&mut self) -> Result<In, Error> {
        let prefix = self.settings.prefix.as_str();
        let mut client = self.client.kv_client().max_decoding_message_size(ANSWER_BYTES_MAX);
        let mut got = client.get(prefix, Some(GetOptions::new().with_prefix())).await?;
        let revision = got.header().map_or(0, etcd_client::ResponseHeader::revision);
        let entries = got.take_kvs();
        let entries = entries.iter().map(|pair| (after(prefix, pair.key()), entry(pair)));
        Ok(In::Listed { revision, entries: entries.collect() })
    }

    async fn grant(&mut self) -> Result<In, Error> {
        self.lease = None;
        let granted = self.client.lease_grant(self.settings.lease_ttl_s(), None).await?;
        Ok(In::Granted { lease: granted.id() })
    }

    async fn keep_alive(&mut self, lease: i64) -> Result<(), Error> {
        let (keeper, answers) = self.client.lease_keep_alive(lease).await?;
        let third = Duration::from_millis(self.settings.lease_ttl_ms / 3);
        let mut ticks = interval(third.min(BEAT_MAX));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        self.lease = Some(LeaseKeepAlive { keeper, answers, ticks, due: None });
        Ok(())
    }

    async fn announce(&mut self, lease: i64) -> Result<In, Error> {
        let key = format!("{}{}", self.settings.prefix, self.own.name);
        let options = PutOptions::new().with_lease(lease);
        self.client.put(key, announcement::write(&self.own), Some(options)).await?;
        Ok(In::Announced)
    }

    async fn event(&mut self) -> Result<In, Error> {
        let timeout = self.settings.timeout();
        loop {
            select! {
                biased;
                message = next_message(&mut self.watch) => {
                    let changes = changes(&self.settings.prefix, message?)?;
                    if !changes.is_empty() {
                        return Ok(In::Changed(changes));
                    }
                }
                answer = next_beat(&mut self.lease, timeout) => {
                    if answer? == KeepAliveEvent::Lost {
                        return Ok(In::LeaseLost);
                    }
                }
            }
        }
    }
}

async fn next_message(watch: &mut Option<WatchStream>) -> Result<Option<WatchResponse>, Error> {
    match watch {
        Some(watch) => watch.message().await,
        None => std::future::pending().await,
    }
}

/// The changes in a watch message.
fn changes(prefix: &str, message: Option<WatchResponse>) -> Result<Vec<Change>, Error> {
    match message {
        None => Err(Error::WatchError("the watch was closed".into())),
        // One cause is a watch that fell behind, so that its next revision was compacted.
        Some(message) if message.canceled() => {
            Err(Error::WatchError(format!("the watch was cancelled: {}", message.cancel_reason())))
        }
        Some(message) => Ok(message.events().iter().filter_map(|it| change(prefix, it)).collect()),
    }
}

fn change(prefix: &str, event: &Event) -> Option<Change> {
    let pair = event.kv()?;
    let entry = match event.event_type() {
        EventType::Put => Some(entry(pair)),
        EventType::Delete => None,
    };
    Some(Change { revision: Some(pair.mod_revision()), name: after(prefix, pair.key()), entry })
}

fn entry(pair: &KeyValue) -> Entry {
    Entry { value: Ok(pair.value().to_vec()), lease: pair.lease() }
}

fn after(prefix: &str, key: &[u8]) -> String {
    String::from_utf8_lossy(key.strip_prefix(prefix.as_bytes()).unwrap_or(key)).into_owned()
}

#[derive(PartialEq, Eq)]
enum KeepAliveEvent {
    Asked,
    Kept,
    Lost,
}

/// Sends a keep-alive when one is due, and receives the response.
async fn next_beat(
    lease: &mut Option<LeaseKeepAlive>,
    timeout: Duration,
) -> Result<KeepAliveEvent, Error> {
    let Some(LeaseKeepAlive { keeper, answers, ticks, due }) = lease else {
        return std::future::pending().await;
    };
    let late = due.unwrap_or_else(|| Instant::now() + Duration::from_secs(3_600));
    select! {
        biased;
        answer = answers.message() => {
            *due = None;
            match answer {
                // An expired lease has a TTL of zero.
                Ok(Some(answer)) if answer.ttl() > 0 => Ok(KeepAliveEvent::Kept),
                Ok(Some(_)) => Ok(KeepAliveEvent::Lost),
                Ok(None) => Err(Error::LeaseKeepAliveError("the stream was closed".into())),
                Err(error) => Err(error),
            }
        }
        () = sleep_until(late), if due.is_some() => {
            Err(Error::LeaseKeepAliveError("no answer in time".into()))
        }
        _ = ticks.tick() => {
            keeper.keep_alive().await?;
            *due = due.or(Some(Instant::now() + timeout));
            Ok(KeepAliveEvent::Asked)
        }
    }
}

/// The connection options, without the user's credentials.
fn options(settings: &Settings) -> Result<ConnectOptions, Trouble> {
    let mut options = ConnectOptions::new()
        .with_timeout(settings.timeout())
        .with_connect_timeout(settings.timeout())
        // A member without a leader then cancels the watch instead of going silent.
        .with_require_leader(true)
        // etcd's tokens expire after a few idle minutes.
        .with_auto_token_refresh(true);
    if let Some(ca) = &settings.ca_file {
        let mut tls = TlsOptions::new().ca_certificate(Certificate::from_pem(read("ca_file", ca)?));
        if let (Some(cert), Some(key)) = (&settings.cert_file, &settings.key_file) {
            tls =
                tls.identity(Identity::from_pem(read("cert_file", cert)?, read("key_file", key)?));
        }
        options = options.with_tls(tls);
    }
    Ok(options)
}

/// Files are read for each session, so that certificates may be renewed while the node runs.
fn read(field: &str, path: &Path) -> Result<Vec<u8>, Trouble> {
    std::fs::read(path).map_err(|error| {
        Trouble::Misconfigured(format!("{field}: cannot read {}: {error}", path.display()))
    })
}

#[cfg(test)]
mod tests;
