//! A typed client over a running node, for programs that embed one and for the HTTP front. Other Rust
//! programs get one from a [`Remote`].
//!
//! ```no_run
//! # use std::time::Duration;
//! # use peer_ring_kv::client::KvClient;
//! # use peer_ring_kv::Ttl;
//! # async fn example(handle: peer_ring::Handle<peer_ring_kv::Kv>) -> Result<(), Box<dyn std::error::Error>> {
//! let sessions = KvClient::new(handle).namespace("sessions")?;
//! sessions.put("alice", "logged in", Ttl::For(Duration::from_secs(60))).await?;
//! let found = sessions.get("alice").await?;
//! let visits = sessions.increment("visits", 1, Ttl::Never).await??;
//! # Ok(())
//! # }
//! ```

mod queues;
mod remote;
mod session;
mod siblings;

use std::num::NonZeroU8;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::stream::{self, StreamExt, TryStreamExt};
use peer_ring::Handle;
use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::NamespaceId;
use peer_ring_core::key::Partitions;
use peer_ring_core::record::Version;
use thiserror::Error;

pub use queues::{Queue, QueueError, Receive};
pub use remote::{ConnectError, Remote, RemoteOptions};
pub use session::Session;

use crate::app::{Action, Command, Expiry, Found, Kv, Quorum, Reply};
use crate::change::{Change, Changed, Condition, Edit, Shown, Unmet};
use crate::cursor::Cursor;
use crate::level::Level;
use crate::listing::{Listed, Listing};
use crate::namespace::{Consistency, Namespace, Settings};
use crate::redis::times::integer;
use crate::rejection::{KEY_BYTES_MAX, Rejection};
use crate::ttl::{PAST, Ttl};
use peer_ring_kv_core::long_action;

/// The maximum timeout; longer timeouts are clamped to it.
const TIMEOUT_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The maximum number of commands in flight for one call that spans many keys or partitions.
const PARALLEL_MAX: usize = 64;

/// A client of one namespace; cheap to clone and to change.
#[derive(Clone)]
pub struct KvClient {
    handle: Handle<Kv>,
    namespace: Namespace,
    /// Those of the namespace when it was chosen.
    settings: Settings,
    quorum: Quorum,
    /// `None` uses the node's configured timeout.
    timeout: Option<Duration>,
}

/// The result of a write or delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Written {
    /// The version that was written.
    pub version: Version,
    /// Whether the key had a value. Only deletes set this; it is false for other writes.
    pub existed: bool,
    /// The value's expiry time, if any.
    pub expires: Option<Expiry>,
    /// How many acknowledgements were hints. Zero unless the namespace is sloppy.
    pub hints: u8,
}

/// There is no such namespace.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("there is no namespace {name:?}")]
pub struct UnknownNamespace {
    /// The requested name.
    pub name: String,
}

impl KvClient {
    /// A client of the default namespace.
    #[must_use]
    pub fn new(handle: Handle<Kv>) -> Self {
        let namespace = Namespace::default();
        let settings = *handle.current_app().namespaces().settings(&namespace);
        Self { handle, namespace, settings, quorum: Quorum::default(), timeout: None }
    }

    /// Switches the client to another namespace.
    ///
    /// # Errors
    /// [`UnknownNamespace`] if no namespace has this name.
    pub fn namespace(self, name: &str) -> Result<Self, UnknownNamespace> {
        let store = self.handle.current_app();
        match store.namespaces().find(name) {
            Some(namespace) => {
                Ok(Self { settings: *store.namespaces().settings(&namespace), namespace, ..self })
            }
            None => Err(UnknownNamespace { name: name.to_owned() }),
        }
    }

    /// Overrides the namespace's replica count: records are stored on `n` nodes. Only a `quorum` namespace
    /// allows that.
    #[must_use]
    pub fn replicas(self, n: Option<NonZeroU8>) -> Self {
        Self { quorum: Quorum { n, ..self.quorum }, ..self }
    }

    /// Overrides the namespace's quorum: `q` nodes must respond.
    #[must_use]
    pub fn quorum(self, q: Option<NonZeroU8>) -> Self {
        Self { quorum: Quorum { q, ..self.quorum }, ..self }
    }

    /// Sets the timeout for each call as a whole. The default is what [`Handle::timeout_for`]
    /// returns for the values that the call writes.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }

    /// The settings that its namespace had when it was chosen. Calls follow the current ones.
    #[must_use]
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    fn current_settings(&self) -> Settings {
        *self.handle.current_app().namespaces().settings(&self.namespace)
    }

    /// Its namespace.
    #[must_use]
    pub fn current_namespace(&self) -> &Namespace {
        &self.namespace
    }

    /// Switches the client to a database of a namespace that is known to exist.
    pub(crate) fn in_database(self, namespace: Namespace) -> Self {
        Self { namespace, ..self }
    }

    /// The level of its namespace, if that is causal or has siblings. Changes fail there with
    /// [`Failure::BadCommand`], and [`KvClient::get`] finds the latest sibling.
    #[must_use]
    pub fn level(&self) -> Option<Level> {
        self.handle.current_app().namespaces().level(&self.namespace)
    }

    pub(crate) fn wall(&self) -> Wall {
        self.handle.wall()
    }

    /// The maximum number of replicas per record in the current ring; `None` while there is no
    /// ring.
    pub(crate) fn replicas_max(&self) -> Option<NonZeroU8> {
        self.handle.view().ring.as_ref().and_then(|ring| NonZeroU8::new(ring.replicas()))
    }

    /// Reads a value.
    ///
    /// # Errors
    /// [`Failure`] if too few replicas responded. The same applies to all methods below. A read of a
    /// [collection](crate::collection) fails with [`Failure::UnreadableRecord`].
    pub async fn get(&self, key: impl Into<Bytes>) -> Result<Option<Found>, Failure> {
        self.get_by(key.into(), self.deadline()).await
    }

    /// Writes a value.
    pub async fn put(
        &self,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        ttl: Ttl,
    ) -> Result<Written, Failure> {
        let (value, expires) = (value.into(), self.expiry(ttl));
        let deadline = self.deadline_for(value.len());
        self.put_by((key.into(), value), expires, deadline).await
    }

    /// Deletes a value.
    pub async fn delete(&self, key: impl Into<Bytes>) -> Result<Written, Failure> {
        let action = Action::Delete { key: key.into() };
        self.write(action, None, self.deadline()).await
    }

    /// Makes a [change](crate::change): an edit that depends on the current value.
    pub async fn change(&self, key: impl Into<Bytes>, change: Change) -> Result<Changed, Failure> {
        let deadline = self.deadline_for(change.value_bytes());
        let action = Action::Change { key: key.into(), change: change.into() };
        match self.ask_as_kept(action, deadline).await? {
            Reply::Changed(changed) => Ok(*changed),
            reply => Err(unexpected(&reply)),
        }
    }

    /// Writes a value if the key has the value `expected`, or none. Returns whether it did.
    pub async fn compare_and_set(
        &self,
        key: impl Into<Bytes>,
        expected: Option<Bytes>,
        value: impl Into<Bytes>,
        ttl: Ttl,
    ) -> Result<bool, Failure> {
        let change = Change::new(Edit::Put { value: value.into(), expires: self.expiry(ttl) });
        let change = change.only_if(expected.map_or(Condition::Absent, Condition::Equals));
        match self.change(key, change.showing(Shown::Nothing)).await?.unmet {
            Some(Unmet::TooLarge(_) | Unmet::Reserved) => Err(Failure::BadCommand),
            unmet => Ok(unmet.is_none()),
        }
    }

    /// Adds to a decimal integer, and returns the sum. `ttl` applies if the key is new.
    pub async fn increment(
        &self,
        key: impl Into<Bytes>,
        by: i64,
        ttl: Ttl,
    ) -> Result<Result<i64, Unmet>, Failure> {
        let changed = self
            .change(key, Change::new(Edit::Increment { by, expires: self.expiry(ttl) }))
            .await?;
        let sum = changed.found.and_then(|found| integer(&found.value).ok());
        Ok(changed.unmet.map_or(sum.ok_or(Unmet::NotAnInteger), Err))
    }

    /// Changes a value's expiry time. Returns false if the key has no value.
    pub async fn expire(&self, key: impl Into<Bytes>, ttl: Ttl) -> Result<bool, Failure> {
        let expires = self.expiry(ttl);
        if self.prefers_changes() {
            let change = Change::new(Edit::Expire(expires)).showing(Shown::Nothing);
            return Ok(self.change(key, change).await?.existed);
        }
        Ok(self.touch(key.into(), |_| Some(expires)).await?.is_some())
    }

    /// Removes a value's expiry time. Returns false if the key has no value or no expiry time.
    pub async fn persist(&self, key: impl Into<Bytes>) -> Result<bool, Failure> {
        if self.prefers_changes() {
            let change = Change::new(Edit::Expire(None)).only_if(Condition::Expiring);
            return Ok(self.change(key, change.showing(Shown::Nothing)).await?.unmet.is_none());
        }
        let forever = |found: &Found| found.expires.map(|_| None);
        Ok(self.touch(key.into(), forever).await?.is_some())
    }

    /// Reads a value and deletes it.
    pub async fn take(&self, key: impl Into<Bytes>) -> Result<Option<Found>, Failure> {
        if self.prefers_changes() {
            let changed =
                self.change(key, Change::new(Edit::Delete).showing(Shown::Before)).await?;
            return changed.unmet.map_or(Ok(changed.found), |_| Err(Failure::UnreadableRecord));
        }
        self.touch(key.into(), |_| Some(Some(PAST))).await
    }

    /// Reads many values, in the order of their keys.
    pub async fn get_many(&self, keys: Vec<Bytes>) -> Result<Vec<Option<Found>>, Failure> {
        let deadline = self.deadline();
        let gets = keys.into_iter().map(|key| self.get_by(key, deadline));
        stream::iter(gets).buffered(PARALLEL_MAX).try_collect().await
    }

    /// Writes many values, not atomically: after an error, some of them may have been written.
    pub async fn put_many(
        &self,
        pairs: Vec<(Bytes, Bytes)>,
        ttl: Ttl,
    ) -> Result<Vec<Written>, Failure> {
        let deadline = self.deadline_for(pairs.iter().map(|(_, value)| value.len()).sum());
        let expires = self.expiry(ttl);
        let puts = pairs.into_iter().map(|pair| self.put_by(pair, expires, deadline));
        stream::iter(puts).buffered(PARALLEL_MAX).try_collect().await
    }

    /// Lists about `limit` keys, starting at `from`. Keys added or deleted concurrently may or may
    /// not be listed.
    ///
    /// A page may be short or empty even if it is not the last. If the number of partitions changes, the
    /// listing begins again.
    pub async fn keys(&self, from: Cursor, limit: u32) -> Result<Listed, Failure> {
        let deadline = self.deadline();
        let (partitions, generation) = self.partitions()?;
        let mut listing = Listing::new(partitions, from.under(generation), limit);
        while let Some(action) = listing.next() {
            match self.ask_as_kept(action, deadline).await {
                Ok(reply) => drop(listing.answer(reply).ok_or(Failure::BadCommand)?),
                Err(_) if listing.has_moved() => break,
                Err(failure) => return Err(failure),
            }
        }
        Ok(listing.finish_under(self.partitions()?.1))
    }

    /// Counts the keys of the namespace by scanning all of them.
    pub async fn count(&self) -> Result<u64, Failure> {
        let deadline = self.deadline();
        let count = |at| async move { count(self.ask(Action::Count { at }, deadline).await?) };
        self.in_each_partition(count, |_, again| again).await
    }

    /// Deletes all keys of the namespace and returns their number.
    pub async fn clear(&self) -> Result<u64, Failure> {
        let deadline = self.deadline();
        let clear = |at| async move {
            let mut sum = 0;
            loop {
                match count(self.ask(Action::Clear { at }, deadline).await?)? {
                    0 => return Ok(sum),
                    deleted => sum += deleted,
                }
            }
        };
        self.in_each_partition(clear, |before, again| before + again).await
    }

    /// Sums up `run`. If the partitions change meanwhile, it runs again, and `join` takes both sums.
    async fn in_each_partition<F>(
        &self,
        run: impl Fn(u64) -> F,
        join: fn(u64, u64) -> u64,
    ) -> Result<u64, Failure>
    where
        F: Future<Output = Result<u64, Failure>>,
    {
        let mut total = 0;
        loop {
            let (partitions, generation) = self.partitions()?;
            let positions = partitions.iter().map(|p| partitions.start(p).position());
            let runs = stream::iter(positions.map(&run)).buffer_unordered(PARALLEL_MAX);
            total = join(total, runs.try_fold(0, |sum, more| async move { Ok(sum + more) }).await?);
            if self.partitions()?.1 == generation {
                return Ok(total);
            }
        }
    }

    /// Whether a change is possible, and asks for no more replicas than a read and a write would.
    fn prefers_changes(&self) -> bool {
        !self.handle.view().health.has_old_wire()
            && !self.handle.current_app().namespaces().is_weak(&self.namespace)
            && self.quorum.q.is_none_or(|q| {
                q.get() > self.quorum.n.unwrap_or(self.current_settings().n).get() / 2
            })
    }

    /// Reads a value and sets the expiry that `choose` returns for it, if any. The value is left
    /// unchanged if it is overwritten between the two steps.
    async fn touch(
        &self,
        key: Bytes,
        choose: impl FnOnce(&Found) -> Option<Option<Expiry>>,
    ) -> Result<Option<Found>, Failure> {
        let deadline = self.deadline();
        let Some(found) = self.get_by(key.clone(), deadline).await? else {
            return Ok(None);
        };
        let Some(expires) = choose(&found) else {
            return Ok(None);
        };
        let Found { value, version, .. } = found.clone();
        let deadline = deadline + self.timeout_for(value.len()) - self.timeout_for(0);
        let action = Action::Touch { key, version, value, expires };
        self.write(action, expires, deadline).await?;
        Ok(Some(found))
    }

    async fn get_by(&self, key: Bytes, deadline: Instant) -> Result<Option<Found>, Failure> {
        match self.ask(Action::Get { key }, deadline).await? {
            Reply::Value(Some(found)) if found.kind().is_some() => Err(Failure::UnreadableRecord),
            Reply::Value(found) => Ok(found),
            reply => Err(unexpected(&reply)),
        }
    }

    async fn put_by(
        &self,
        (key, value): (Bytes, Bytes),
        expires: Option<Expiry>,
        deadline: Instant,
    ) -> Result<Written, Failure> {
        let action = Action::Put { key, value, expires };
        self.write(action, expires, deadline).await
    }

    async fn write(
        &self,
        action: Action,
        expires: Option<Expiry>,
        deadline: Instant,
    ) -> Result<Written, Failure> {
        let action = if long_action::is_long(&action) { long_action::kept(action) } else { action };
        match self.handle.ask_counting_hints(self.command(action), time_left(deadline)).await? {
            (Reply::Done { version, existed }, hints) => {
                Ok(Written { version, existed, expires, hints })
            }
            (reply, _) => Err(unexpected(&reply)),
        }
    }

    async fn ask(&self, action: Action, deadline: Instant) -> Result<Reply, Failure> {
        if long_action::is_long(&action) {
            return long_action::opened(
                self.ask_as_kept(long_action::kept(action), deadline).await?,
            );
        }
        self.ask_as_kept(action, deadline).await
    }

    async fn ask_as_kept(&self, action: Action, deadline: Instant) -> Result<Reply, Failure> {
        self.handle.ask_within(self.command(action), time_left(deadline)).await
    }

    fn command(&self, action: Action) -> Command {
        let is_agreed = || {
            let namespace = NamespaceId::of(self.namespace.configured_name());
            self.handle.view().ring.as_ref().is_some_and(|ring| ring.is_agreed(namespace))
        };
        let is_plain = || {
            let chosen = self.handle.current_app().namespaces().chosen(&self.namespace);
            matches!(chosen, None | Some(Consistency::Agreed | Consistency::Quorum))
        };
        let quorum =
            Quorum { n: self.quorum.n.filter(|_| !is_agreed() && is_plain()), ..self.quorum };
        Command { namespace: self.namespace.clone(), quorum, action }
    }

    fn deadline(&self) -> Instant {
        self.deadline_for(0)
    }

    /// The deadline of a call that writes `bytes` bytes.
    fn deadline_for(&self, bytes: usize) -> Instant {
        Instant::now() + self.timeout_for(bytes)
    }

    fn timeout_for(&self, bytes: usize) -> Duration {
        self.timeout.unwrap_or_else(|| self.handle.timeout_for(bytes)).min(TIMEOUT_MAX)
    }

    /// The expiry time of a value that is written now with `ttl`.
    #[must_use]
    pub fn expiry(&self, ttl: Ttl) -> Option<Expiry> {
        ttl.expiry(&self.current_settings(), self.handle.wall())
    }

    /// The partitions, and their generation.
    fn partitions(&self) -> Result<(Partitions, u32), Failure> {
        let view = self.handle.view();
        let ring = view.ring.as_ref().ok_or(Failure::NotReady)?;
        Ok((ring.partitions(), ring.partitioning().generation))
    }
}

fn time_left(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now())
}

fn count(reply: Reply) -> Result<u64, Failure> {
    match reply {
        Reply::Count(count) => Ok(count),
        reply => Err(unexpected(&reply)),
    }
}

/// The failure for a reply that does not match its command. Such a reply comes from another version
/// of the app.
fn unexpected(_: &Reply) -> Failure {
    Failure::BadCommand
}

/// Checks the length of a key of a namespace that is causal or has siblings.
fn check_key(key: &[u8]) -> Result<(), Rejection> {
    if key.len() > KEY_BYTES_MAX { Err(Rejection::LongKey) } else { Ok(()) }
}
