//! The registry of connected clients and their attributes.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::SocketAddr;
use std::sync::atomic::{self, AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use super::client::SUBCOMMANDS;
use super::tracking::{Tracking, TrackingMode};
use crate::resp::refusal::Refusal;
use crate::resp::reply::Protocol;

/// The clients of one front.
pub struct Clients {
    /// The names of the front's own commands.
    commands: Arc<[&'static str]>,
    last_id: AtomicU64,
    connected: Mutex<BTreeMap<u64, Arc<RegisteredClient>>>,
}

/// One connection's client.
pub struct RegisteredClient {
    commands: Arc<[&'static str]>,
    id: u64,
    address: SocketAddr,
    local_address: SocketAddr,
    since: Instant,
    /// The time of the last request, in seconds since the client connected.
    asked_s: AtomicU64,
    /// The last command: an index into `commands` followed by [`SUBCOMMANDS`].
    asked: AtomicUsize,
    attributes: Mutex<ClientAttributes>,
    user: Mutex<String>,
    /// Whether the client caches reads. Checked on every request.
    caches_reads: AtomicBool,
    /// Whether it is in a blocking command.
    is_blocked: AtomicBool,
    /// Ends the connection.
    end: Mutex<Option<oneshot::Sender<()>>>,
}

/// The attributes that a client has set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct ClientAttributes {
    name: String,
    library: String,
    library_version: String,
    protocol: Protocol,
    tracking: Tracking,
    subscriptions: [usize; 3],
    database: u8,
}

impl Clients {
    pub(super) fn new(commands: Arc<[&'static str]>) -> Self {
        Self { commands, last_id: AtomicU64::new(0), connected: Mutex::default() }
    }

    /// Registers a new client.
    pub fn enter(&self, address: SocketAddr, local_address: SocketAddr) -> Arc<RegisteredClient> {
        let id = self.last_id.fetch_add(1, atomic::Ordering::Relaxed) + 1;
        let client = RegisteredClient {
            commands: Arc::clone(&self.commands),
            id,
            address,
            local_address,
            since: Instant::now(),
            asked_s: AtomicU64::new(0),
            asked: AtomicUsize::new(usize::MAX),
            attributes: Mutex::default(),
            user: Mutex::default(),
            caches_reads: AtomicBool::new(false),
            is_blocked: AtomicBool::new(false),
            end: Mutex::default(),
        };
        let client = Arc::new(client);
        lock(&self.connected).insert(id, Arc::clone(&client));
        client
    }

    /// Removes a disconnected client.
    pub(super) fn leave(&self, client: &RegisteredClient) {
        lock(&self.connected).remove(&client.id);
    }

    /// Closes the connections of the clients that match `is_wanted`, and returns their number.
    pub(super) fn end(&self, is_wanted: impl Fn(&RegisteredClient) -> bool) -> i64 {
        let connected = lock(&self.connected);
        let wanted = connected.values().filter(|client| is_wanted(client));
        let ended = wanted.filter_map(|client| lock(&client.end).take()?.send(()).ok());
        i64::try_from(ended.count()).unwrap_or(i64::MAX)
    }

    /// Whether the client with this ID is in a blocking command.
    pub(super) fn is_blocked(&self, id: u64) -> bool {
        lock(&self.connected)
            .get(&id)
            .is_some_and(|it| it.is_blocked.load(atomic::Ordering::Relaxed))
    }

    /// One line for each client that matches `is_wanted`.
    pub(super) fn list(&self, is_wanted: impl Fn(&RegisteredClient) -> bool) -> String {
        let connected = lock(&self.connected);
        connected.values().filter(|client| is_wanted(client)).map(|client| client.line()).collect()
    }
}

impl RegisteredClient {
    /// The client's ID, which is never reused.
    pub fn id(&self) -> u64 {
        self.id
    }

    pub fn set_blocked(&self, is_blocked: bool) {
        self.is_blocked.store(is_blocked, atomic::Ordering::Relaxed);
    }

    /// The remote address.
    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    /// The local address.
    pub(super) fn local_address(&self) -> SocketAddr {
        self.local_address
    }

    /// Returns a receiver that fires when the connection must close.
    pub(super) fn ended(&self) -> oneshot::Receiver<()> {
        let (end, ended) = oneshot::channel();
        *lock(&self.end) = Some(end);
        ended
    }

    /// Records the current command, by its index among the front's own. Returns until when its time stays the same.
    pub(super) fn asks(&self, command: usize, now: Instant) -> Instant {
        let asked_s = now.saturating_duration_since(self.since).as_secs();
        self.asked_s.store(asked_s, atomic::Ordering::Relaxed);
        self.asks_again(command);
        self.since + Duration::from_secs(asked_s + 1)
    }

    /// The same within that time.
    #[inline]
    pub(super) fn asks_again(&self, command: usize) {
        self.asked.store(command, atomic::Ordering::Relaxed);
    }

    /// Records the current `CLIENT` subcommand.
    pub(super) fn asks_for(&self, subcommand: usize) {
        self.asked.store(self.commands.len() + subcommand, atomic::Ordering::Relaxed);
    }

    /// The name of the user that it is logged in as.
    pub fn user(&self) -> String {
        lock(&self.user).clone()
    }

    pub(super) fn set_user(&self, name: &str) {
        name.clone_into(&mut lock(&self.user));
    }

    /// Its name; empty when it has none.
    pub(super) fn name(&self) -> String {
        lock(&self.attributes).name.clone()
    }

    /// Sets the client's name.
    pub(super) fn set_name(&self, name: String) {
        lock(&self.attributes).name = name;
    }

    /// Sets the name of the client's library.
    pub(super) fn set_library(&self, library: String) {
        lock(&self.attributes).library = library;
    }

    /// Sets the version of the client's library.
    pub(super) fn set_library_version(&self, version: String) {
        lock(&self.attributes).library_version = version;
    }

    /// Sets the protocol version.
    pub(super) fn set_protocol(&self, protocol: Protocol) {
        lock(&self.attributes).protocol = protocol;
    }

    pub fn set_database(&self, database: u8) {
        lock(&self.attributes).database = database;
    }

    /// The tracking mode.
    pub fn tracking(&self) -> Tracking {
        lock(&self.attributes).tracking.clone()
    }

    /// Sets the tracking mode.
    pub fn set_tracking(&self, tracking: Tracking) {
        self.caches_reads.store(tracking.mode != TrackingMode::Off, atomic::Ordering::Relaxed);
        lock(&self.attributes).tracking = tracking;
    }

    /// Sets the numbers of its channels, patterns and shard channels.
    pub(super) fn set_subscriptions(&self, counts: [usize; 3]) {
        lock(&self.attributes).subscriptions = counts;
    }

    pub(super) fn is_subscribed(&self) -> bool {
        lock(&self.attributes).subscriptions != [0; 3]
    }

    /// Whether the client may cache reads.
    #[inline]
    pub fn caches_reads(&self) -> bool {
        self.caches_reads.load(atomic::Ordering::Relaxed)
    }

    /// Clears the client's attributes.
    pub(super) fn reset(&self) {
        self.set_tracking(Tracking::default());
        *lock(&self.attributes) = ClientAttributes::default();
    }

    /// Describes the client with Redis's fields. Fields that a node does not measure are 0.
    pub(super) fn line(&self) -> String {
        let ClientAttributes {
            name,
            library,
            library_version,
            protocol,
            tracking,
            subscriptions,
            database,
        } = lock(&self.attributes).clone();
        let Self { id, address, local_address, .. } = self;
        let age = self.since.elapsed().as_secs();
        let idle = age.saturating_sub(self.asked_s.load(atomic::Ordering::Relaxed));
        let asked = self.asked.load(atomic::Ordering::Relaxed);
        let command = match self.commands.get(asked) {
            Some(name) => *name,
            None => {
                SUBCOMMANDS.get(asked.wrapping_sub(self.commands.len())).map_or("NULL", |row| row.1)
            }
        };
        let (resp, user) = (protocol.number(), self.user());
        let flags = match (subscriptions, tracking.mode) {
            ([0, 0, 0], TrackingMode::Off) => "N",
            ([0, 0, 0], _) => "t",
            (_, TrackingMode::Off) => "P",
            (_, _) => "Pt",
        };
        let ([sub, psub, ssub], redirect) = (subscriptions, tracking.redirection());
        let mut line = format!(
            "id={id} addr={address} laddr={local_address} fd=0 name={name} age={age} idle={idle} \
             flags={flags} db={database} sub={sub} psub={psub} ssub={ssub} multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 \
             rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r cmd={command} user={user} \
             redir={redirect} resp={resp}",
        );
        for (field, value) in [("lib-name", library), ("lib-ver", library_version)] {
            if !value.is_empty() {
                // Appending can fail only for lack of memory.
                let _ = write!(line, " {field}={value}");
            }
        }
        line.push('\n');
        line
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Checks a name that a client gives itself.
///
/// # Errors
/// [`Refusal::ClientName`] if the name would make the client list ambiguous.
pub(super) fn checked_name(bytes: &[u8]) -> Result<String, Refusal> {
    let is_plain = bytes.iter().all(u8::is_ascii_graphic);
    let name = std::str::from_utf8(bytes).ok().filter(|_| is_plain);
    name.map(str::to_owned).ok_or(Refusal::ClientName)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_no_blanks_and_no_control_characters() {
        assert_eq!(checked_name(b"worker-1"), Ok("worker-1".to_owned()));
        assert_eq!(checked_name(b""), Ok(String::new()));
        for name in [&b"a b"[..], b"a\n", b"\xff"] {
            assert_eq!(checked_name(name), Err(Refusal::ClientName));
        }
    }

    #[test]
    fn clients_are_listed_while_they_are_connected() {
        let clients = Clients::new(["get", "getdel"].into());
        let address = SocketAddr::from(([127, 0, 0, 1], 5));
        let (one, other) = (clients.enter(address, address), clients.enter(address, address));
        one.set_name("first".to_owned());
        assert!(
            clients
                .list(|_| true)
                .contains("id=1 addr=127.0.0.1:5 laddr=127.0.0.1:5 fd=0 name=first ")
        );
        clients.leave(&one);
        assert_eq!(clients.list(|_| true).lines().count(), 1);
        assert_eq!(other.id(), 2);
    }

    #[test]
    fn a_list_says_what_a_client_asked_last_and_for_how_long_it_has_been_idle() {
        let clients = Clients::new(["get", "getdel"].into());
        let address = SocketAddr::from(([127, 0, 0, 1], 5));
        let client = clients.enter(address, address);
        assert!(client.line().contains(" idle=0 ") && client.line().contains(" cmd=NULL "));
        client.asks(1, Instant::now());
        assert!(client.line().contains(" cmd=getdel "));
        client.asks_for(0);
        assert!(client.line().contains(" cmd=client|id "));
    }
}
