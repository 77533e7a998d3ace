//! Type-erased apps, so that one node can run several.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thiserror::Error;

use crate::app::{Answers, App, Grant, Plan, Reconcile, Records, table_key};
use crate::backup::split_gate_key;
use crate::buffers::Budget;
use crate::codec::Undecodable;
use crate::entry::{Entry, RecordLimits};
use crate::id::{AppId, NamespaceId};
use crate::key::Key;
use crate::panic::text_of;
use crate::refusal::Refusal;
use crate::ring::Definitions;
use crate::table::groups::Quota;
use crate::table::positions::{self, AppPositions};

/// An app whose commands and replies are bytes in [`encode`](crate::app::encode)'s format.
pub trait ErasedApp: Send {
    /// Its name.
    fn name(&self) -> &'static str;

    /// See [`App::replica_counts`].
    fn replica_counts(&self) -> Vec<u8>;

    /// How a command runs; see [`App::plan`].
    ///
    /// # Errors
    /// [`Undecodable`] when the command is not one of this app's.
    fn plan(&self, command: &[u8]) -> Result<Plan, Undecodable>;

    /// See [`App::agreed_namespaces`].
    fn agreed_namespaces(&self) -> Vec<String>;

    /// Whether `namespace` is one of its own that is agreed, or may be made so; see [`App::check_agreed`].
    fn may_agree(&self, namespace: &str) -> bool {
        self.agreed_namespaces().iter().any(|it| it == namespace)
    }

    /// The error of [`App::check_agreed`], if there is one.
    fn why_not_agreed(&self, namespace: &str) -> Option<String> {
        (!self.may_agree(namespace)).then(|| no_such_namespace(namespace))
    }

    /// See [`App::POSITION`].
    fn position(&self) -> Option<fn(&[u8]) -> Key>;

    /// See [`App::UNPLACED`].
    fn unplaced(&self) -> Option<&'static [u8]> {
        None
    }

    /// See [`App::HAS_QUERIES`].
    fn has_queries(&self) -> bool {
        false
    }

    /// See [`App::HAS_ONLY_CHANGES`].
    fn has_only_changes(&self) -> bool {
        false
    }

    /// See [`App::HAS_ERAS`].
    fn has_eras(&self) -> bool {
        false
    }

    /// See [`App::namespace_of_record`].
    fn namespace_of_record<'k>(&self, _: &'k [u8]) -> Option<&'k str> {
        None
    }

    /// See [`App::is_dropped`].
    fn is_dropped(&self, _: &str) -> bool {
        false
    }

    /// See [`App::ANNOUNCED`].
    fn announced(&self) -> Option<&'static [u8]>;

    /// See [`App::ANNOUNCED_VALUES`].
    fn announced_values(&self) -> Option<&'static [u8]>;

    /// See [`App::definitions`].
    fn definitions(&self) -> Definitions;

    /// See [`App::define`].
    fn define(&mut self, definitions: &Definitions);

    /// See [`App::quotas`].
    fn quotas(&self) -> Vec<Quota>;

    /// See [`App::cache_prefixes`].
    fn cache_prefixes(&self) -> Vec<Vec<u8>>;

    /// See [`App::has_sloppy_writes`].
    fn has_sloppy_writes(&self) -> bool;

    /// See [`App::is_sloppy`].
    ///
    /// # Errors
    /// [`Undecodable`] when the command is not one of this app's.
    fn is_sloppy(&self, command: &[u8]) -> Result<bool, Undecodable>;

    /// Runs one command and encodes its reply.
    ///
    /// # Errors
    /// [`Undecodable`] when the command is not one of this app's.
    fn execute(&mut self, records: &mut Records<'_>, command: &[u8]) -> Result<Bytes, Undecodable>;

    /// The app's periodic task; see [`App::tick`].
    fn tick(&self) -> Option<Tick>;

    /// Merges several replies into one; see [`App::reconcile`].
    ///
    /// # Errors
    /// [`Undecodable`] when the command or a reply is not one of this app's.
    fn reconcile(&self, command: &[u8], answers: Answers<Bytes>) -> Reconciled;

    /// Creates another instance of the app.
    fn fork(&self) -> Box<dyn ErasedApp>;
}

/// An app's periodic task, run in each partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tick {
    /// The interval between runs.
    pub every: Duration,
    /// How the command runs.
    pub plan: Plan,
    /// The command's namespace, if it has one.
    pub namespace: Option<NamespaceId>,
    /// The command, in the app's encoding.
    pub command: Bytes,
}

/// The result of merging several replies.
pub type Reconciled = Result<Bytes, Undecodable>;

/// An app's panic during a command. The command's writes were discarded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppPanic {
    /// The app's name.
    pub app: &'static str,
    /// The command, in the app's encoding.
    pub command: Bytes,
    /// The panic message.
    pub message: String,
}

/// Why an app did not answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unanswered {
    /// The app does not exist, or cannot decode its input.
    Refused(Refusal),
    /// It panicked.
    Panicked(AppPanic),
}

impl Unanswered {
    /// Converts this to a refusal for the requester. A panic is also passed to `tell`.
    pub fn refusal(self, tell: impl FnOnce(AppPanic)) -> Refusal {
        match self {
            Self::Refused(refusal) => refusal,
            Self::Panicked(panic) => {
                tell(panic);
                Refusal::Panicked
            }
        }
    }
}

impl<A: App> ErasedApp for A {
    fn name(&self) -> &'static str {
        A::NAME
    }

    fn replica_counts(&self) -> Vec<u8> {
        App::replica_counts(self)
    }

    fn plan(&self, command: &[u8]) -> Result<Plan, Undecodable> {
        Ok(App::plan(self, &A::decode_command(command)?))
    }

    fn agreed_namespaces(&self) -> Vec<String> {
        App::agreed_namespaces(self)
    }

    fn may_agree(&self, namespace: &str) -> bool {
        App::agreed_namespaces(self).iter().any(|it| it == namespace)
            || self.check_agreed(namespace).is_ok()
    }

    fn why_not_agreed(&self, namespace: &str) -> Option<String> {
        self.check_agreed(namespace).err()
    }

    fn position(&self) -> Option<fn(&[u8]) -> Key> {
        A::POSITION
    }

    fn unplaced(&self) -> Option<&'static [u8]> {
        A::UNPLACED
    }

    fn has_queries(&self) -> bool {
        A::HAS_QUERIES
    }

    fn has_only_changes(&self) -> bool {
        A::HAS_ONLY_CHANGES
    }

    fn has_eras(&self) -> bool {
        A::HAS_ERAS
    }

    fn namespace_of_record<'k>(&self, key: &'k [u8]) -> Option<&'k str> {
        A::namespace_of_record(key)
    }

    fn is_dropped(&self, namespace: &str) -> bool {
        App::is_dropped(self, namespace)
    }

    fn announced(&self) -> Option<&'static [u8]> {
        A::ANNOUNCED
    }

    fn announced_values(&self) -> Option<&'static [u8]> {
        A::ANNOUNCED_VALUES
    }

    fn definitions(&self) -> Definitions {
        App::definitions(self)
    }

    fn define(&mut self, definitions: &Definitions) {
        App::define(self, definitions);
    }

    fn quotas(&self) -> Vec<Quota> {
        App::quotas(self)
    }

    fn cache_prefixes(&self) -> Vec<Vec<u8>> {
        App::cache_prefixes(self)
    }

    fn has_sloppy_writes(&self) -> bool {
        App::has_sloppy_writes(self)
    }

    fn is_sloppy(&self, command: &[u8]) -> Result<bool, Undecodable> {
        Ok(App::has_sloppy_writes(self) && App::is_sloppy(self, &A::decode_command(command)?))
    }

    fn execute(&mut self, records: &mut Records<'_>, command: &[u8]) -> Result<Bytes, Undecodable> {
        records.effects.lacks_eras = !A::HAS_ERAS;
        if let Some(reply) = self.handle_encoded(records, command) {
            return Ok(reply);
        }
        let command = A::decode_command(command)?;
        // Replies to a read are compared by the records read, unless the app reconciles them.
        if records.wants_seen && records.grant == Grant::Read {
            records.notes_scans = App::plan(self, &command).reconcile == Reconcile::Freshest;
        }
        let reply = self.handle(records, command);
        Ok(A::encode_reply(&reply))
    }

    fn tick(&self) -> Option<Tick> {
        let (every, command) = App::tick(self)?;
        let namespace = A::namespace(&command).map(NamespaceId::of);
        Some(Tick {
            every,
            plan: App::plan(self, &command),
            namespace,
            command: A::encode_command(&command),
        })
    }

    fn reconcile(&self, command: &[u8], answers: Answers<Bytes>) -> Reconciled {
        let command = A::decode_command(command)?;
        let freshest = A::decode_reply(&answers.freshest)?;
        let others: Result<_, _> =
            answers.others.iter().map(|reply| A::decode_reply(reply)).collect();
        let reply = App::reconcile(self, &command, Answers { freshest, others: others? });
        Ok(A::encode_reply(&reply))
    }

    fn fork(&self) -> Box<dyn ErasedApp> {
        Box::new(self.clone())
    }
}

/// Why an app does not make a namespace agreed that is not its own.
#[doc(hidden)]
#[must_use]
pub fn no_such_namespace(namespace: &str) -> String {
    format!("there is no namespace {namespace:?}")
}

/// The apps of one node, in the order of their ids.
#[derive(Default)]
pub struct Apps {
    each: Vec<(AppId, Box<dyn ErasedApp>)>,
    /// Their [`App::ANNOUNCED`] and [`App::ANNOUNCED_VALUES`].
    announced: Vec<[Option<&'static [u8]>; 2]>,
    record_limits: RecordLimits,
    /// All clones share it.
    buffers: Arc<Budget>,
}

impl Apps {
    /// No apps.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The same apps, for links with other than the default limits.
    #[doc(hidden)]
    #[must_use]
    pub fn limited_to(self, key_bytes_max: usize, value_bytes_max: usize) -> Self {
        Self { record_limits: RecordLimits { key_bytes_max, value_bytes_max }, ..self }
    }

    pub(crate) fn record_limits(&self) -> RecordLimits {
        self.record_limits
    }

    /// The memory for the buffers of their node.
    #[doc(hidden)]
    #[must_use]
    pub fn buffers(&self) -> &Arc<Budget> {
        &self.buffers
    }

    /// The union of all apps' [`App::replica_counts`].
    #[must_use]
    pub fn replica_counts(&self) -> BTreeSet<u8> {
        self.replica_counts_of(|_| true)
    }

    /// The same for the apps that may have an agreed namespace which is not among their [`App::definitions`].
    #[must_use]
    pub fn declared_counts(&self) -> BTreeSet<u8> {
        self.replica_counts_of(|app| {
            let defined = app.definitions();
            defined.is_empty() || app.agreed_namespaces().iter().any(|it| !defined.contains_key(it))
        })
    }

    /// The same for the apps that are `chosen`.
    pub(crate) fn replica_counts_of(
        &self,
        chosen: impl Fn(&dyn ErasedApp) -> bool,
    ) -> BTreeSet<u8> {
        let apps = self.each.iter().map(|(_, app)| app.as_ref());
        apps.filter(|app| chosen(*app)).flat_map(|app| app.replica_counts()).collect()
    }

    /// The union of all apps' [`App::agreed_namespaces`].
    #[must_use]
    pub fn agreed_namespaces(&self) -> BTreeSet<String> {
        self.each.iter().flat_map(|(_, app)| app.agreed_namespaces()).collect()
    }

    /// Whether any app lets an operator make `namespace` agreed; see [`App::check_agreed`].
    ///
    /// # Errors
    /// The reason of the app that has the namespace, if one has.
    pub fn check_agreed(&self, namespace: &str) -> Result<(), String> {
        let reasons = self.each.iter().map(|(_, app)| app.why_not_agreed(namespace));
        let Some(reasons) = reasons.collect::<Option<Vec<_>>>() else { return Ok(()) };
        let unknown = no_such_namespace(namespace);
        Err(reasons.into_iter().find(|it| *it != unknown).unwrap_or(unknown))
    }

    /// The union of all apps' [`App::definitions`].
    #[must_use]
    pub fn definitions(&self) -> Definitions {
        self.each.iter().flat_map(|(_, app)| app.definitions()).collect()
    }

    /// The namespaces that an app has without a [definition](App::definitions). Each has that app's name, and its
    /// largest declared replica count.
    #[doc(hidden)]
    #[must_use]
    pub fn declared(&self) -> BTreeMap<String, (&'static str, Option<u8>)> {
        let mut all = BTreeMap::new();
        for (_, app) in &self.each {
            let (defined, n) = (app.definitions(), app.replica_counts().into_iter().max());
            let own = app.agreed_namespaces().into_iter().filter(|it| !defined.contains_key(it));
            all.extend(own.map(|name| (name, (app.name(), n))));
        }
        all
    }

    /// A namespace that one app defines and another declares, with that other app.
    ///
    /// The ring knows a namespace by its name alone, so the definition would decide the other app's consistency.
    #[doc(hidden)]
    #[must_use]
    pub fn shared_namespace(&self) -> Option<(String, &'static str)> {
        let defined = self.definitions();
        let shared = self.declared().into_iter().find(|(name, _)| defined.contains_key(name));
        shared.map(|(name, (app, _))| (name, app))
    }

    /// See [`App::define`].
    pub fn define(&mut self, definitions: &Definitions) {
        self.each.iter_mut().for_each(|(_, app)| app.define(definitions));
    }

    /// All apps' [`App::quotas`], with prefixes of table keys.
    #[must_use]
    pub fn quotas(&self) -> Vec<Quota> {
        let mut all = Vec::new();
        for (id, app) in &self.each {
            for mut quota in app.quotas() {
                quota.prefixes.iter_mut().for_each(|it| *it = table_key(*id, it).into());
                all.push(quota);
            }
        }
        all
    }

    /// The table prefixes of the apps that get only a [share](crate::options::Options::app_percent_max) of memory.
    pub(crate) fn with_shares(&self) -> impl Iterator<Item = Vec<u8>> {
        let has_share = |app: &dyn ErasedApp| {
            app.quotas().is_empty()
                && app.cache_prefixes().is_empty()
                && app.definitions().is_empty()
        };
        let apps =
            self.each.iter().filter(move |(_, app)| self.each.len() > 1 && has_share(app.as_ref()));
        apps.map(|(id, _)| table_key(*id, b"").into())
    }

    /// The name of an app that has no [`App::POSITION`], if there is one.
    #[must_use]
    pub fn without_positions(&self) -> Option<&'static str> {
        self.each.iter().find(|(_, app)| app.position().is_none()).map(|(_, app)| app.name())
    }

    /// The position of the record under a table key. If its app does not tell, it is that of the key.
    #[must_use]
    pub fn position(&self, table_key: &[u8]) -> Key {
        positions::position(table_key, |app| self.get(app)?.position())
    }

    /// Whether the record under a table key is [unplaced](App::UNPLACED).
    #[must_use]
    pub fn is_unplaced(&self, table_key: &[u8]) -> bool {
        positions::is_unplaced(table_key, |app| self.get(app)?.unplaced())
    }

    /// The app of the record under a table key, and its namespace if the app [tells](App::namespace_of_record) it.
    pub(crate) fn origin_of<'k>(
        &self,
        table_key: &'k [u8],
    ) -> Option<(&dyn ErasedApp, Option<&'k str>)> {
        // A gate shares the fate of the records behind it.
        if let Some((app, _)) = split_gate_key(table_key) {
            return Some((self.get(app)?, None));
        }
        let (app, key) = table_key.split_first_chunk()?;
        let app = self.get(AppId(u32::from_be_bytes(*app)))?;
        Some((app, catch_unwind(AssertUnwindSafe(|| app.namespace_of_record(key))).ok().flatten()))
    }

    /// The namespace of the record under a table key, and whether its app has told it.
    pub(crate) fn namespace_of(&self, table_key: &[u8]) -> Option<(NamespaceId, bool)> {
        let (app, told) = self.origin_of(table_key)?;
        Some((NamespaceId::of(told.unwrap_or(app.name())), told.is_some()))
    }

    /// Whether the record under a table key is of a [dropped](App::is_dropped) namespace.
    pub(crate) fn is_dropped(&self, table_key: &[u8]) -> bool {
        let Some((app, Some(namespace))) = self.origin_of(table_key) else { return false };
        catch_unwind(AssertUnwindSafe(|| app.is_dropped(namespace))).unwrap_or(false)
    }

    /// `false` if the first bytes of its key and value show that `write` is not announced.
    #[inline]
    pub(crate) fn may_announce(&self, write: &Entry) -> bool {
        let may_begin = |bytes: Option<&[u8]>, prefix: Option<&[u8]>| {
            bytes
                .zip(prefix)
                .is_some_and(|(bytes, it)| it.is_empty() || bytes.first() == it.first())
        };
        let (key, value) = (write.key.get(size_of::<AppId>()..), write.record.value.as_deref());
        self.announced.iter().any(|it| may_begin(key, it[0]) || may_begin(value, it[1]))
    }

    /// The [announced](App::ANNOUNCED) records of each app among `writes`, which are in key order.
    pub fn announced<'w>(&self, writes: &'w [Entry]) -> impl Iterator<Item = (AppId, &'w [Entry])> {
        self.each.iter().filter_map(move |(id, app)| {
            let (id_bytes, prefix) = (id.0.to_be_bytes(), app.announced()?);
            let is_before = |it: &Entry| match it.key.strip_prefix(&id_bytes) {
                Some(key) => key < prefix,
                None => it.key[..] < id_bytes[..],
            };
            let rest = &writes[writes.partition_point(is_before)..];
            let has_prefix = |it: &Entry| {
                it.key.strip_prefix(&id_bytes).is_some_and(|key| key.starts_with(prefix))
            };
            Some((*id, &rest[..rest.partition_point(has_prefix)])).filter(|it| !it.1.is_empty())
        })
    }

    /// The records of each app among `writes` that are [announced for their values](App::ANNOUNCED_VALUES).
    pub fn announced_values(&self, writes: &[Entry]) -> impl Iterator<Item = (AppId, Vec<Entry>)> {
        self.each.iter().filter_map(move |(id, app)| {
            let (id_bytes, prefix) = (id.0.to_be_bytes(), app.announced_values()?);
            let has_prefix = |it: &&Entry| {
                it.record.value.as_ref().is_some_and(|value| value.starts_with(prefix))
                    && it.key.starts_with(&id_bytes)
            };
            let records: Vec<_> = writes.iter().filter(has_prefix).cloned().collect();
            (!records.is_empty()).then_some((*id, records))
        })
    }

    /// All apps' [`App::cache_prefixes`] as prefixes of table keys, in order.
    #[must_use]
    pub fn cache_prefixes(&self) -> Vec<Bytes> {
        let of_app = |(id, app): &(AppId, Box<dyn ErasedApp>)| {
            let id = *id;
            app.cache_prefixes().into_iter().map(move |prefix| table_key(id, &prefix))
        };
        let mut prefixes: Vec<_> = self.each.iter().flat_map(of_app).collect();
        prefixes.sort_unstable();
        prefixes.dedup_by(|longer, shorter| longer.starts_with(shorter));
        prefixes
    }

    /// The namespaces that have records of a cache.
    pub(crate) fn cached_namespaces(&self) -> Vec<NamespaceId> {
        let prefixes = self.cache_prefixes();
        let all = prefixes.iter().filter_map(|prefix| Some(self.namespace_of(prefix)?.0));
        all.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// The apps that [have queries](App::HAS_QUERIES).
    pub(crate) fn with_queries(&self) -> Vec<AppId> {
        self.each.iter().filter(|(_, app)| app.has_queries()).map(|(id, _)| *id).collect()
    }

    /// Whether any app [has sloppy writes](App::has_sloppy_writes).
    #[must_use]
    pub fn have_sloppy_writes(&self) -> bool {
        self.each.iter().any(|(_, app)| app.has_sloppy_writes())
    }

    /// Whether any app has a cache or sloppy writes. Both rely on the
    /// [exchange](crate::handoff::exchange).
    #[must_use]
    pub fn need_exchange(&self) -> bool {
        self.have_sloppy_writes() || !self.cache_prefixes().is_empty()
    }

    /// See [`App::is_sloppy`]. A command that its app cannot decode, or panics on, is not sloppy.
    #[must_use]
    pub fn is_sloppy(&self, id: AppId, command: &Bytes) -> bool {
        self.caught(id, command, |app| app.is_sloppy(command)).unwrap_or(false)
    }

    /// The apps' periodic tasks.
    #[must_use]
    pub fn ticks(&self) -> Vec<(AppId, Tick)> {
        self.each.iter().filter_map(|(id, app)| Some((*id, app.tick()?))).collect()
    }

    /// Adds an app.
    ///
    /// # Errors
    /// [`DuplicateApp`] when an app with the same name or name hash exists.
    ///
    /// # Panics
    /// When the app's tick has a read-only plan, and so would have no effect.
    pub fn add(&mut self, app: impl App) -> Result<(), DuplicateApp> {
        if let Some(Tick { plan, .. }) = ErasedApp::tick(&app) {
            assert!(plan.writes(), "the tick of {:?} has a plan that only reads", app.name());
        }
        let id = AppId::of(app.name());
        match self.place_of(id) {
            Ok(at) => Err(DuplicateApp { name: app.name(), held: self.each[at].1.name() }),
            Err(at) => {
                self.announced
                    .push([ErasedApp::announced(&app), ErasedApp::announced_values(&app)]);
                self.each.insert(at, (id, Box::new(app)));
                Ok(())
            }
        }
    }

    /// How a command runs; see [`App::plan`].
    ///
    /// # Errors
    /// When there is no such app, it cannot read the command, or it panics.
    pub fn plan(&self, id: AppId, command: &Bytes) -> Result<Plan, Unanswered> {
        self.caught(id, command, |app| app.plan(command))
    }

    /// Merges several replies into one; see [`App::reconcile`].
    ///
    /// # Errors
    /// When the app does not exist, cannot decode its input, or panics.
    pub fn reconcile(
        &self,
        id: AppId,
        command: &Bytes,
        answers: Answers<Bytes>,
    ) -> Result<Bytes, Unanswered> {
        self.caught(id, command, |app| app.reconcile(command, answers))
    }

    /// Calls into an app for a command and catches any panic.
    fn caught<T>(
        &self,
        id: AppId,
        command: &Bytes,
        ask: impl FnOnce(&dyn ErasedApp) -> Result<T, Undecodable>,
    ) -> Result<T, Unanswered> {
        let app = self.get(id).ok_or(Unanswered::Refused(Refusal::UnknownApp))?;
        match catch_unwind(AssertUnwindSafe(|| ask(app))) {
            Ok(answer) => answer.map_err(|Undecodable| Unanswered::Refused(Refusal::BadCommand)),
            Err(panic) => {
                let message = text_of(panic.as_ref());
                let command = command.clone();
                Err(Unanswered::Panicked(AppPanic { app: app.name(), command, message }))
            }
        }
    }

    /// Replaces one app with a copy of its instance in `fresh`.
    pub fn renew(&mut self, id: AppId, fresh: &Self) {
        if let (Ok(at), Some(fresh)) = (self.place_of(id), fresh.get(id)) {
            self.each[at].1 = fresh.fork();
        }
    }

    /// The names of all apps, in the order of their ids.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.each.iter().map(|(_, app)| app.name())
    }

    /// The app with this id.
    pub fn get_mut(&mut self, id: AppId) -> Option<&mut (dyn ErasedApp + 'static)> {
        let at = self.place_of(id).ok()?;
        Some(self.each[at].1.as_mut())
    }

    /// The app with this id.
    #[must_use]
    pub fn get(&self, id: AppId) -> Option<&dyn ErasedApp> {
        let at = self.place_of(id).ok()?;
        Some(self.each[at].1.as_ref())
    }

    /// The index of the app with this id, or its insertion point.
    fn place_of(&self, id: AppId) -> Result<usize, usize> {
        self.each.binary_search_by_key(&id, |(id, _)| *id)
    }
}

impl Clone for Apps {
    fn clone(&self) -> Self {
        let each = self.each.iter().map(|(id, app)| (*id, app.fork())).collect();
        let (announced, buffers) = (self.announced.clone(), Arc::clone(&self.buffers));
        Self { each, announced, record_limits: self.record_limits, buffers }
    }
}

impl From<&Apps> for AppPositions {
    fn from(apps: &Apps) -> Self {
        let apps = apps.each.iter();
        Self {
            positions: apps.clone().filter_map(|(id, app)| Some((*id, app.position()?))).collect(),
            unplaced: apps.filter_map(|(id, app)| Some((*id, app.unplaced()?))).collect(),
        }
    }
}

/// Two apps have the same name or the same name hash.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("the app name {name:?} is taken by, or has the same hash as, {held:?}")]
pub struct DuplicateApp {
    /// The rejected name.
    pub name: &'static str,
    /// The name already registered.
    pub held: &'static str,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::{Plan, Records};
    use crate::codec::encode;
    use crate::key::Key;
    use crate::sample::{self, Notes};

    #[derive(Clone)]
    struct Longest;

    impl App for Longest {
        const NAME: &'static str = "longest";
        type Command = u8;
        type Reply = String;

        fn key(_: &u8) -> Key {
            Key::at(0)
        }

        fn plan(&self, command: &u8) -> Plan {
            assert_ne!(*command, 9, "no plan for nine");
            Plan::read(3, 2).reconciled_by_app()
        }

        fn handle(&mut self, _: &mut Records<'_>, _: u8) -> String {
            String::new()
        }

        fn reconcile(&self, _: &u8, answers: Answers<String>) -> String {
            let all = answers.others.into_iter().chain([answers.freshest]);
            all.max_by_key(String::len).unwrap_or_default()
        }
    }

    fn answers(others: Vec<Bytes>) -> Answers<Bytes> {
        Answers { freshest: encode(&"new"), others }
    }

    #[test]
    fn an_app_reconciles_through_its_bytes() {
        let reply =
            ErasedApp::reconcile(&Longest, &encode(&0_u8), answers(vec![encode(&"longer")]));
        assert_eq!(reply, Ok(encode(&"longer")));
    }

    #[test]
    fn replies_that_are_none_are_not_reconciled() {
        let odd = vec![Bytes::from_static(b"\xff")];
        assert_eq!(ErasedApp::reconcile(&Longest, &encode(&0_u8), answers(odd)), Err(Undecodable));
    }

    #[test]
    fn an_app_is_found_by_the_hash_of_its_name() {
        let mut apps = sample::apps();
        apps.add(Longest).unwrap();
        assert_eq!(apps.get(AppId::of("longest")).unwrap().name(), "longest");
        assert_eq!(apps.get_mut(AppId::of(sample::APP)).unwrap().name(), sample::APP);
        assert!(apps.get(AppId(1)).is_none());
    }

    #[test]
    fn a_plan_that_panics_is_a_refusal_and_says_of_which_command() {
        let mut apps = Apps::new();
        apps.add(Longest).unwrap();
        let plan = |command| apps.plan(AppId::of("longest"), &Bytes::from_static(command));
        assert_eq!(plan(&[1]), Ok(Plan::read(3, 2).reconciled_by_app()));
        let Err(Unanswered::Panicked(panic)) = plan(&[9]) else { panic!("it did not panic") };
        assert_eq!((panic.app, &panic.command[..]), ("longest", &[9][..]));
        assert_eq!(plan(&[1, 2]), Err(Unanswered::Refused(Refusal::BadCommand)));
        let nobody = apps.plan(AppId(1), &Bytes::from_static(&[1]));
        assert_eq!(nobody, Err(Unanswered::Refused(Refusal::UnknownApp)));
    }

    #[test]
    fn a_name_can_be_taken_once() {
        let taken = sample::apps().add(Notes).unwrap_err();
        assert_eq!(taken, DuplicateApp { name: sample::APP, held: sample::APP });
    }

    #[test]
    fn every_copy_has_all_apps() {
        assert!(sample::apps().clone().get(AppId::of(sample::APP)).is_some());
    }
}
