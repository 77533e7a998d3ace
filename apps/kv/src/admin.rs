//! Creates, alters and drops namespaces while the cluster serves.
//!
//! ```no_run
//! # use peer_ring_kv::admin::NamespaceAdmin;
//! # use peer_ring_kv::namespace::Patch;
//! # async fn example(handle: peer_ring::Handle<peer_ring_kv::Kv>) -> Result<(), Box<dyn std::error::Error>> {
//! let admin = NamespaceAdmin::new(handle);
//! admin.create("sessions", Patch { ttl_ms: Some(Some(60_000)), ..Patch::default() }).await?;
//! admin.alter("sessions", Patch { n: 5.try_into().ok(), ..Patch::default() }).await?;
//! admin.drop("sessions").await?;
//! # Ok(())
//! # }
//! ```
//!
//! Each call returns when its order is decided. The namespace's report tells whether work is left.

mod orphans;
mod purge;
mod timers;

use std::sync::Arc;
use std::time::Duration;

use peer_ring::{Failure, Handle, OrderError};
use peer_ring_core::app::App;
use peer_ring_core::id::{BadName, Epoch, check_name};
use peer_ring_core::reconfiguration::policy::{Define, Order, OrderRefused};
use peer_ring_core::ring::{self, Goal, Ring, Strategy};
use peer_ring_kv_core::purge::closed;
use thiserror::Error;

use crate::app::Kv;
use crate::client::{KvClient, QueueError, UnknownNamespace};
use crate::namespace::{DEFAULT, Definition, Flaw, Namespace, NamespaceList, NamespaceReport};
use crate::namespace::{Patch, Settings};

/// How often an order is submitted while other changes of the ring come first.
const ATTEMPTS_MAX: u32 = 30;
/// The pause between two attempts grows by this.
const PAUSE_STEP: Duration = Duration::from_millis(5);

/// An operator's access to the namespaces of a cluster, through one node.
#[derive(Clone)]
pub struct NamespaceAdmin {
    handle: Handle<Kv>,
}

/// Why a namespace was not created, altered or dropped.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum AdminError {
    /// There is no such namespace.
    #[error(transparent)]
    Unknown(#[from] UnknownNamespace),
    /// It exists, and is not as asked for.
    #[error("the namespace {0:?} exists, with other settings")]
    Exists(String),
    /// Its keys are still being deleted.
    #[error("the namespace {0:?} is being dropped; its keys are deleted once all owners are up")]
    Dropped(String),
    /// The name or a setting is not possible.
    #[error(transparent)]
    Flawed(#[from] Flaw),
    /// The order was refused, or its outcome is unknown.
    #[error(transparent)]
    Order(#[from] OrderError),
}

/// A namespace under one ring.
struct Found {
    ring: Arc<Ring>,
    store: Kv,
    definition: Option<Definition>,
}

impl NamespaceAdmin {
    /// Gives its orders to `handle`'s node.
    #[must_use]
    pub fn new(handle: Handle<Kv>) -> Self {
        Self { handle }
    }

    /// All namespaces.
    ///
    /// # Errors
    /// [`AdminError`] gives the cause, here and in all methods below.
    pub fn list(&self) -> Result<NamespaceList, AdminError> {
        let Found { ring, store, .. } = self.find(DEFAULT)?;
        let (mut list, is_awaited) =
            (store.namespaces().report(&ring), ring.awaits(&store.definitions()));
        let declared = self.handle.declared_namespaces();
        for it in &mut list.namespaces {
            match declared.get(&it.name) {
                Some((_, n)) => {
                    it.n = n.map_or(ring.replicas(), |n| n.min(ring.replicas()));
                    (it.r, it.w) = (it.n / 2 + 1, it.n / 2 + 1);
                }
                None => it.is_changing |= is_awaited,
            }
        }
        Ok(list)
    }

    /// One namespace.
    pub fn show(&self, name: &str) -> Result<NamespaceReport, AdminError> {
        let Found { ring, definition, .. } = self.find(name)?;
        Ok(definition.ok_or_else(|| unknown(name))?.report(name, &ring))
    }

    /// Creates a namespace, unless it exists with these settings. Its `n` defaults to that of `default`.
    pub async fn create(&self, name: &str, settings: Patch) -> Result<Epoch, AdminError> {
        self.check_own(name)?;
        self.define(name, |Found { store, definition, .. }| {
            let n = store.namespaces().settings(&Namespace::default()).n;
            let empty = Definition {
                settings: Settings { n, ..Settings::default() },
                ..Definition::default()
            };
            let new = empty.patched(settings);
            match definition {
                Some(it) if it.is_dropped => Err(AdminError::Dropped(name.to_owned())),
                Some(it) if !is_alike(it, &new) => Err(AdminError::Exists(name.to_owned())),
                // A history that is there goes on.
                Some(it) => Ok(Some(Definition { history: it.history, ..new })),
                None => Ok(Some(new)),
            }
        })
        .await
    }

    /// Changes the settings that `patch` names. A namespace with queues cannot become a cache.
    pub async fn alter(&self, name: &str, patch: Patch) -> Result<Epoch, AdminError> {
        if patch.cache == Some(true) && !self.show(name)?.cache {
            self.check_no_queues(name).await?;
        }
        self.define(name, |found| match found.definition {
            None => Err(self.check_own(name).map_or_else(AdminError::from, |()| unknown(name))),
            Some(it) if it.is_dropped => Err(AdminError::Dropped(name.to_owned())),
            Some(it) => Ok(Some(it.patched(patch))),
        })
        .await
    }

    /// Closes a namespace for clients. [`NamespaceAdmin::purge`] then deletes its keys, and removes it.
    pub async fn drop(&self, name: &str) -> Result<Epoch, AdminError> {
        if name == DEFAULT {
            return Err(Flaw::new("name", "the default namespace cannot be dropped").into());
        }
        self.check_own(name)?;
        let close = |found: &Found| found.definition.map(closed).ok_or_else(|| unknown(name));
        self.define(name, |found| close(found).map(Some)).await
    }

    /// The ring knows a namespace by its name alone, so the order would change the other app's consistency.
    fn check_own(&self, name: &str) -> Result<(), Flaw> {
        let flaw =
            |(app, _)| Flaw::new("name", format!("the app {app} has a namespace of this name"));
        self.handle.declared_namespaces().remove(name).map(flaw).map_or(Ok(()), Err)
    }

    async fn check_no_queues(&self, name: &str) -> Result<(), AdminError> {
        for database in Namespace::new(name).iter().flat_map(Namespace::databases) {
            let client = KvClient::new(self.handle.clone()).namespace(database.name())?;
            let problem = match client.queues().await.as_deref() {
                Ok([queue, ..]) => {
                    format!("it would evict the queue {queue} in {}", database.name())
                }
                Err(QueueError::Failed(failure))
                    if !matches!(failure, Failure::BadCommand | Failure::OldWire) =>
                {
                    format!("it would evict queues, and they cannot be listed: {failure}")
                }
                // The namespace or the release has no queues.
                Ok([]) | Err(_) => continue,
            };
            return Err(Flaw::new("cache", problem).into());
        }
        Ok(())
    }

    /// Orders the definition that `choose` derives from the present one, again if another order comes first.
    async fn define(
        &self,
        name: &str,
        choose: impl Fn(&Found) -> Result<Option<Definition>, AdminError>,
    ) -> Result<Epoch, AdminError> {
        let mut attempts = 1..ATTEMPTS_MAX;
        loop {
            let found = self.find(name)?;
            let Some(order) = self.order(name, &found, choose(&found)?)? else {
                return Ok(found.ring.epoch());
            };
            match (self.handle.order(order).await, attempts.next()) {
                (
                    Err(OrderError::Refused(OrderRefused::Outdated { .. } | OrderRefused::Nothing)),
                    Some(attempt),
                ) => {
                    tokio::time::sleep(PAUSE_STEP * attempt).await;
                }
                (decided, _) => return Ok(self.seen(decided?).await),
            }
        }
    }

    /// The order that leads to `next`; `None` if that holds or is ordered already.
    fn order(
        &self,
        name: &str,
        found: &Found,
        next: Option<Definition>,
    ) -> Result<Option<Order>, AdminError> {
        let Found { ring, definition: present, .. } = found;
        let (definition, is_agreed) =
            (next.map(|it| it.in_ring()), next.is_some_and(|it| it.is_agreed()));
        if let Some(Goal::Namespace { name: it, definition: future, is_agreed: then }) = ring.goal()
            && it == name
        {
            let is_ordered = Some(future) == definition.as_ref() && *then == is_agreed;
            return if is_ordered {
                Ok(None)
            } else {
                Err(OrderError::from(OrderRefused::Busy).into())
            };
        }
        // A cancel may have stopped the ring short of the owners that it needs. The same definition starts that again.
        let is_short = ring.goal().is_none()
            && ring.definitions().is_some()
            && ring.strategy() != Strategy::Full
            && next.is_some_and(|it| !it.is_dropped && it.settings.n.get() > ring.replicas());
        let stays = !is_short && present.map(|it| it.in_ring()) == definition;
        if stays && present.is_some_and(|it| it.is_agreed()) == is_agreed {
            return Ok(None);
        }
        if let Some(flaw) = next.filter(|it| !it.is_dropped).and_then(|it| self.flaw(found, &it)) {
            return Err(flaw.into());
        }
        let name = name.to_owned();
        // This order leaves a ring that the release before can read.
        if stays {
            return Ok(Some(Order::SetAgreed { namespace: name, is_agreed }));
        }
        let waits = present.zip(next).is_some_and(|(present, next)| present.waits_for(&next));
        let defined_at = ring.defined_at();
        Ok(Some(Order::Define(Define { defined_at, name, definition, is_agreed, waits }.into())))
    }

    fn flaw(
        &self,
        Found { ring, definition: present, .. }: &Found,
        next: &Definition,
    ) -> Option<Flaw> {
        let obstacle = present.and_then(|present| present.obstacle_to(next));
        let members = ring.members().len();
        let quorums = [("r", next.settings.r), ("w", next.settings.w)].into_iter();
        let too_many =
            quorums.filter(|(_, count)| count.is_some_and(|it| usize::from(it.get()) > members));
        let too_many = too_many
            .map(|(field, _)| Flaw::new(field, format!("the cluster has only {members} members")));
        let choices = [("sloppy", next.sloppy), ("cache", next.cache)].into_iter();
        let unserved = choices.filter(|(_, is_chosen)| *is_chosen && !self.handle.exchanges());
        let problem = "it needs the exchange, which is off: see transfers.exchange_every_ms and \
            transfers.fill_all_owners";
        let unserved = unserved.map(|(field, _)| Flaw::new(field, problem));
        obstacle.into_iter().chain(next.flaws()).chain(too_many).chain(unserved).next()
    }

    /// Waits a moment for this node to serve under the ring of `epoch`.
    async fn seen(&self, epoch: Epoch) -> Epoch {
        for attempt in 0..ATTEMPTS_MAX {
            if self.handle.view().ring.as_ref().is_some_and(|ring| ring.epoch() >= epoch) {
                break;
            }
            tokio::time::sleep(PAUSE_STEP * attempt).await;
        }
        epoch
    }

    fn find(&self, name: &str) -> Result<Found, AdminError> {
        let bad = |bad: BadName| Flaw::new("name", bad.to_string());
        let namespace = check_name(name).and_then(|()| Namespace::new(name)).map_err(bad)?;
        let ring = self.handle.view().ring.clone().ok_or(OrderError::from(OrderRefused::NoRing))?;
        // These are the ring's namespaces, or later ones. An order under later ones is outdated.
        let mut store = self.handle.current_app();
        if ring.definitions().is_none() {
            store.define(&ring.adopted(&store.definitions()));
        }
        let definition = store.namespaces().definition(&namespace).map(|it| it.under(name, &ring));
        Ok(Found { ring, store, definition })
    }
}

fn is_alike(one: &Definition, other: &Definition) -> bool {
    let form = |it: &Definition| ring::Definition { logged_since: Epoch::NONE, ..it.in_ring() };
    form(one) == form(other) && one.is_agreed() == other.is_agreed()
}

fn unknown(name: &str) -> AdminError {
    UnknownNamespace { name: name.to_owned() }.into()
}
