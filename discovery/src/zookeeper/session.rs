//! A ZooKeeper session: translates the registry's requests into ZooKeeper calls.
//!
//! The lease of a node's entry is the session itself. ZooKeeper's client keeps the session alive
//! across connections.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use peer_ring_core::membership::Sighting;
use peer_ring_discovery_core::announcement;
use peer_ring_discovery_core::registry::{Change, Entry, In, RegistryRequest};
use peer_ring_discovery_core::retry::Trouble;
use tokio::net::TcpStream;
use tokio::select;
use tokio::time::timeout;
use zookeeper_client::{
    Acl, Acls, AddWatchMode, AuthId, Client, CreateMode, Error, Permission, PersistentWatcher,
    SessionState, StateWatcher, WatchedEvent,
};

use super::{Access, Settings};
use crate::login;
use crate::registry::{RegistryConnection, RegistryServer};

/// How many children are read at once.
const READS_MAX: usize = 64;

/// Why another node's znode may not be readable.
const LOCKED: &str = "its ACL does not let this node read it: it was created with another user or \
                      password; give all nodes the same, or access: creator_and_readers";

/// How long it may take to see whether a server listens.
const KNOCK_MAX: Duration = Duration::from_secs(1);

/// The maximum attempts to create this node's znode while other clients create and delete it.
const CREATIONS_MAX: usize = 10;

/// The servers of an ensemble, with which there is one session at a time.
pub(super) struct Ensemble {
    settings: Settings,
    own: Sighting,
    /// The session, unless another one is to be opened.
    client: Option<Client>,
}

impl Ensemble {
    pub fn new(settings: Settings, own: Sighting) -> Self {
        Self { settings, own, client: None }
    }

    async fn open(&self) -> Result<Client, Trouble> {
        let session_timeout = self.settings.session_timeout();
        let mut connector = Client::connector().with_session_timeout(session_timeout);
        let Settings { user, password_file, .. } = &self.settings;
        if let Some((user, password)) = login::read(user.as_deref(), password_file.as_deref())? {
            connector = connector.with_auth("digest", format!("{user}:{password}").as_bytes());
        }
        let servers = self.settings.servers.join(",");
        match connector.connect(&servers).await {
            Ok(client) => Ok(client),
            Err(Error::Timeout) => Err(self.silence().await),
            Err(error) => Err(trouble(&self.settings, &error)),
        }
    }

    /// Diagnoses a connection timeout. The client does not report whether any server is listening.
    async fn silence(&self) -> Trouble {
        let knocks = self.settings.servers.iter().map(|server| knock(server));
        Trouble::Outage(join_all(knocks).await.join("; "))
    }
}

impl RegistryServer for Ensemble {
    const NAME: &'static str = "zookeeper";
    type Connection = ZooKeeperSession;

    async fn connect(&mut self) -> Result<ZooKeeperSession, Trouble> {
        let patience = self.settings.session_timeout();
        let client = match self.client.take().filter(|client| !client.state().is_terminated()) {
            Some(client) => client,
            None => match timeout(patience, self.open()).await {
                Ok(opened) => opened?,
                Err(_) => return Err(self.silence().await),
            },
        };
        let mut states = client.state_watcher();
        self.client = Some(client.clone());
        match timeout(patience, connected(&mut states)).await {
            Ok(connected) => connected.map_err(|error| trouble(&self.settings, &error))?,
            Err(_) => return Err(self.silence().await),
        }
        let (settings, own) = (self.settings.clone(), self.own.clone());
        Ok(ZooKeeperSession { client, states, settings, own, watcher: None })
    }

    /// A session outlives its connections. After a refusal it is dropped, because the password may
    /// have changed by the next attempt.
    fn ended(&mut self, trouble: &Trouble) {
        match trouble {
            Trouble::Outage(_) => {}
            Trouble::Refused(_) | Trouble::Misconfigured(_) => self.client = None,
        }
    }

    /// Closing the session afterwards would also delete the znode, but gives no confirmation.
    async fn give_back(&mut self, lease: i64) {
        let Some(client) = self.client.take() else { return };
        let path = path_of(&self.settings, self.own.name.as_str());
        let is_own = match client.check_stat(&path).await {
            Ok(Some(stat)) => stat.ephemeral_owner == lease,
            Ok(None) | Err(_) => false,
        };
        if is_own && let Err(error) = client.delete(&path, None).await {
            tracing::debug!(%error, "could not delete the znode; it will expire with the session");
        }
    }
}

/// The state of one connection.
pub(super) struct ZooKeeperSession {
    client: Client,
    states: StateWatcher,
    settings: Settings,
    own: Sighting,
    watcher: Option<PersistentWatcher>,
}

impl RegistryConnection for ZooKeeperSession {
    async fn ask(&mut self, question: RegistryRequest) -> Result<Option<In>, Trouble> {
        self.answer(question).await.map_err(|error| trouble(&self.settings, &error))
    }

    async fn next(&mut self) -> Result<In, Trouble> {
        self.event().await.map_err(|error| trouble(&self.settings, &error))
    }
}

impl ZooKeeperSession {
    async fn answer(&mut self, question: RegistryRequest) -> Result<Option<In>, Error> {
        let session = self.client.session_id().0;
        match question {
            RegistryRequest::Watch => {
                let mode = AddWatchMode::PersistentRecursive;
                self.watcher = Some(self.client.watch(&self.settings.path, mode).await?);
                Ok(None)
            }
            RegistryRequest::List => self.list().await.map(Some),
            RegistryRequest::Grant => Ok(Some(In::Granted { lease: session })),
            RegistryRequest::KeepAlive { lease } | RegistryRequest::Announce { lease }
                if lease != session =>
            {
                Ok(Some(In::LeaseLost))
            }
            RegistryRequest::KeepAlive { .. } => Ok(None),
            RegistryRequest::Announce { .. } => {
                self.announce(session).await?;
                Ok(Some(In::Announced))
            }
        }
    }

    async fn list(&self) -> Result<In, Error> {
        let names = match self.client.list_children(&self.settings.path).await {
            // The first node to announce itself creates the path.
            Err(Error::NoNode) => Vec::new(),
            names => names?,
        };
        let mut entries = BTreeMap::new();
        for names in names.chunks(READS_MAX) {
            let read = try_join_all(names.iter().map(|name| self.read(name))).await?;
            let named = names.iter().cloned().zip(read);
            entries.extend(named.filter_map(|(name, entry)| Some((name, entry?))));
        }
        Ok(In::Listed { revision: 0, entries })
    }

    /// Reads a child; `None` if it no longer exists.
    async fn read(&self, name: &str) -> Result<Option<Entry>, Error> {
        match self.client.get_data(&path_of(&self.settings, name)).await {
            Ok((value, stat)) => Ok(Some(Entry { value: Ok(value), lease: stat.ephemeral_owner })),
            Err(Error::NoNode) => Ok(None),
            Err(Error::NoAuth) => Ok(Some(Entry { value: Err(LOCKED.into()), lease: 0 })),
            Err(error) => Err(error),
        }
    }

    /// Creates this node's znode, replacing one left by the session of a previous run.
    async fn announce(&self, session: i64) -> Result<(), Error> {
        let acls = acls(self.settings.access());
        let acls = Acls::new(&acls);
        let path = path_of(&self.settings, self.own.name.as_str());
        let value = announcement::write(&self.own);
        let ephemeral = CreateMode::Ephemeral.with_acls(acls);
        for _ in 0..CREATIONS_MAX {
            match self.client.create(&path, &value, &ephemeral).await {
                Ok(_) => return Ok(()),
                Err(Error::NoNode) => {
                    let persistent = CreateMode::Persistent.with_acls(acls);
                    self.client.mkdir(&self.settings.path, &persistent).await?;
                }
                Err(Error::NodeExists) => match self.client.check_stat(&path).await? {
                    Some(stat) if stat.ephemeral_owner == session => return Ok(()),
                    Some(_) => {
                        // Replace atomically, so that no other client sees the znode missing and
                        // creates it.
                        let mut both = self.client.new_multi_writer();
                        both.add_delete(&path, None)?;
                        both.add_create(&path, &value, &ephemeral)?;
                        match both.commit().await.map_err(Error::from) {
                            Ok(_) => return Ok(()),
                            Err(Error::NoNode) => {}
                            Err(error) => return Err(error),
                        }
                    }
                    None => {}
                },
                Err(error) => return Err(error),
            }
        }
        Err(Error::NodeExists)
    }

    async fn event(&mut self) -> Result<In, Error> {
        loop {
            let event = select! {
                biased;
                // Any state change means that the connection was lost, and its watch with it.
                state = self.states.changed() => {
                    ends(state)?;
                    return Err(Error::ConnectionLoss);
                }
                event = next_event(&mut self.watcher) => event,
            };
            if event.session_state.is_terminated() {
                // The watcher would panic if polled again. The state change follows.
                self.watcher = None;
            } else if let Some(name) = child(&self.settings.path, &event.path) {
                let entry = self.read(name).await?;
                let change = Change { revision: None, name: name.to_owned(), entry };
                return Ok(In::Changed(vec![change]));
            }
        }
    }
}

/// Connects to this server without sending a request, and describes the result.
async fn knock(server: &str) -> String {
    match timeout(KNOCK_MAX, TcpStream::connect(server)).await {
        Ok(Ok(_)) => format!("{server}: connected, but timed out waiting for a session"),
        Ok(Err(error)) => format!("{server}: cannot connect: {error}"),
        Err(_) => format!("{server}: no connection in time"),
    }
}

/// Waits until the session has a connection.
async fn connected(states: &mut StateWatcher) -> Result<(), Error> {
    let mut state = states.state();
    while state != SessionState::SyncConnected {
        ends(state)?;
        state = states.changed().await;
    }
    Ok(())
}

/// Whether the session is over, and why.
fn ends(state: SessionState) -> Result<(), Error> {
    match state {
        SessionState::SyncConnected
        | SessionState::Disconnected
        | SessionState::ConnectedReadOnly => Ok(()),
        SessionState::AuthFailed => Err(Error::AuthFailed),
        SessionState::Expired => Err(Error::SessionExpired),
        SessionState::Closed => Err(Error::ClientClosed),
    }
}

async fn next_event(watcher: &mut Option<PersistentWatcher>) -> WatchedEvent {
    match watcher {
        Some(watcher) => watcher.changed().await,
        None => std::future::pending().await,
    }
}

/// The child of the path that an event is about, if it is about one.
fn child<'a>(path: &str, of: &'a str) -> Option<&'a str> {
    let child = of.strip_prefix(path)?.strip_prefix('/')?;
    (!child.contains('/')).then_some(child)
}

fn path_of(settings: &Settings, name: &str) -> String {
    format!("{}/{name}", settings.path)
}

fn acls(access: Access) -> Vec<Acl> {
    let anyone = |permission| Acl::new(permission, AuthId::anyone());
    let same_user = Acl::new(Permission::ALL, AuthId::authed());
    match access {
        Access::Open => vec![anyone(Permission::ALL)],
        Access::Creator => vec![same_user],
        Access::CreatorAndReaders => vec![same_user, anyone(Permission::READ)],
    }
}

fn trouble(settings: &Settings, error: &Error) -> Trouble {
    let servers = settings.servers.join(",");
    match error {
        Error::NoAuth | Error::AuthFailed | Error::InvalidAcl => Trouble::Refused(format!(
            "{servers}: {error}; the ACL of {} must let this node's user (user and password_file) \
             create, read and delete: setAcl {} digest:USER:HASH:cdrwa",
            settings.path, settings.path
        )),
        Error::BadArguments(reason) => Trouble::Misconfigured(format!("{servers}: {reason}")),
        Error::Unimplemented => Trouble::Refused(format!(
            "{servers}: {error}; ZooKeeper 3.6 or later is needed, for its persistent watches"
        )),
        other => Trouble::Outage(format!("{servers}: {other}")),
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::NodeName;

    use super::*;

    #[tokio::test]
    async fn a_server_that_is_not_there_is_said_to_refuse_the_connection() {
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let servers = vec![free.to_string()];
        let settings = Settings { servers, session_timeout_ms: 500, ..Settings::default() };
        let own = Sighting::new(NodeName::new("n1").unwrap(), "h:1");
        let trouble = Ensemble::new(settings, own).connect().await.err().unwrap();
        assert!(trouble.reason().contains("cannot connect: Connection refused"), "{trouble:?}");
    }

    #[test]
    fn only_children_of_the_path_are_news() {
        assert_eq!(child("/a/nodes", "/a/nodes/n1"), Some("n1"));
        assert_eq!(child("/a/nodes", "/a/nodes"), None);
        assert_eq!(child("/a/nodes", "/a/nodes/n1/x"), None);
        assert_eq!(child("/a/nodes", "/a/nodesx/n1"), None);
    }
}
