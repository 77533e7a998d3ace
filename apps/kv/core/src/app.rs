//! The key-value store as an app. This file contains only the code that an app author writes.
//!
//! Single-key commands are routed by their key. Commands on a whole partition (list, count and
//! clear) are routed by a position inside the partition, and [`App::reconcile`] merges the
//! replicas' replies.

mod command;
mod levels;
#[doc(hidden)]
pub mod plain;
mod replies;

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::{Answers, App, Kind, Plan, Quota, Records, key_of_sibling};
use peer_ring_core::key::Key;
use peer_ring_core::quorum::Need;
use peer_ring_core::ring::Definitions;

pub use command::{Action, Command, Publishing, Quorum, Reply};

use crate::record::{APP_NAME, RecordKey};
#[doc(hidden)]
pub use crate::record::{CLEAR_KEYS_MAX, record_key};
pub use crate::record::{Expiry, Found, split_record_key};

use crate::change::request_id;
use crate::collection;
use crate::head::MARK;
use crate::history::{self, Event, Log};
use crate::keyspace::Keyspace;
use crate::level::Level;
use crate::namespace::{self, Consistency, Namespace, Namespaces};
use crate::rejection::Rejection;
use crate::{long_key, open_collection, page};

/// The bytes of keys at which a clear stops, if it logs them.
const CLEAR_LOGGED_BYTES_MAX: usize = 1 << 20;

/// The fewest keys that a clear has deleted when it stops there.
#[doc(hidden)]
pub const CLEAR_LOGGED_KEYS_MIN: usize = CLEAR_LOGGED_BYTES_MAX / long_key::KEPT_BYTES_MAX;

/// The key-value store.
#[derive(Clone, Debug, Default)]
pub struct Kv {
    namespaces: Arc<Namespaces>,
}

impl Kv {
    /// A store with these namespaces.
    #[must_use]
    pub fn new(namespaces: Namespaces) -> Self {
        Self { namespaces: Arc::new(namespaces) }
    }

    /// Its namespaces: the configured ones, until it [adopts](App::define) those of a ring.
    #[must_use]
    pub fn namespaces(&self) -> &Namespaces {
        &self.namespaces
    }
}

impl App for Kv {
    const NAME: &'static str = APP_NAME;
    type Command = Command;
    type Reply = Reply;

    const POSITION: Option<fn(&[u8]) -> Key> = Some(|stored| {
        history::position(stored).or_else(|| open_collection::position(stored)).unwrap_or_else(
            || Key::new(split_record_key(key_of_sibling(stored)).map_or(stored, |(_, key)| key)),
        )
    });
    const UNPLACED: Option<&'static [u8]> = Some(&request_id::FORMER_IDS);
    const ANNOUNCED: Option<&'static [u8]> = Some(&history::UPDATES);
    const ANNOUNCED_VALUES: Option<&'static [u8]> = Some(&MARK);
    // Only a namespace that cannot be agreed takes led writes.
    const HAS_QUERIES: bool = true;

    peer_ring_core::compile_codec_once!();

    fn key(command: &Command) -> Key {
        match &command.action {
            Action::Get { key }
            | Action::Put { key, .. }
            | Action::Delete { key }
            | Action::Touch { key, .. }
            | Action::Siblings { key, .. } => Key::new(key),
            Action::Causal(call) => Key::new(&call.key),
            Action::Keys { at, .. }
            | Action::Count { at }
            | Action::Clear { at }
            | Action::History { at, .. }
            | Action::ClearAll { at } => Key::at(*at),
            Action::Change { key, .. } => long_key::position(key),
            Action::Redis(program) => program.key(),
            Action::Collection(call) => call.key(),
        }
    }

    fn namespace(command: &Command) -> Option<&str> {
        Some(command.namespace.configured_name())
    }

    fn namespace_of_record(key: &[u8]) -> Option<&str> {
        if key.starts_with(&request_id::FORMER_IDS) {
            return Some(namespace::DEFAULT);
        }
        // A request id has two marks before its namespace, and a page or a record of a history has one.
        let mut key = key;
        while let [0xff, _, rest @ ..] = key {
            key = rest;
        }
        split_record_key(key).map(|(name, _)| namespace::configured_name(name))
    }

    fn is_dropped(&self, name: &str) -> bool {
        Namespace::new(name).is_ok_and(|it| self.namespaces.is_closed(&it))
    }

    fn definitions(&self) -> Definitions {
        self.namespaces
            .definitions()
            .map(|(it, definition)| (it.name().to_owned(), definition.in_ring()))
            .collect()
    }

    fn define(&mut self, definitions: &Definitions) {
        self.namespaces = Arc::new(Namespaces::of_ring(definitions));
    }

    fn quotas(&self) -> Vec<Quota> {
        let limits = self.namespaces.memory_limits().iter();
        limits
            .map(|(it, max)| Quota {
                prefixes: prefixes(it).chain([open_collection::pages_of(it).to_vec()]).collect(),
                bytes_max: *max,
            })
            .collect()
    }

    fn agreed_namespaces(&self) -> Vec<String> {
        self.namespaces.agreed().map(str::to_owned).collect()
    }

    fn check_agreed(&self, name: &str) -> Result<(), String> {
        match self.namespaces.find(name).filter(|it| it.configured_name() == name) {
            None => Err(format!("there is no namespace {name:?}")),
            Some(it) if self.namespaces.level(&it).is_some() => {
                Err(format!("the namespace {name:?} is causal, or has siblings"))
            }
            Some(it) if self.namespaces.is_weak(&it) => Err(format!(
                "the namespace {name:?} is sloppy, or has an r or a w below a majority"
            )),
            Some(_) => Ok(()),
        }
    }

    fn plan(&self, command: &Command) -> Plan {
        let settings = self.namespaces.settings(&command.namespace);
        // A history follows the changes of one replica count.
        let own_n =
            command.quorum.n.filter(|_| self.namespaces.history(&command.namespace).is_none());
        let n = own_n.unwrap_or(settings.n).get();
        let writes = command.action.writes();
        let (kind, q) = if writes { (Kind::Write, settings.w) } else { (Kind::Read, settings.r) };
        let need = command.quorum.q.or(q).map_or(Need::Majority, Need::Exactly);
        let plan = Plan::new(kind, n, need);
        match &command.action {
            Action::Keys { .. }
            | Action::Count { .. }
            | Action::Clear { .. }
            | Action::ClearAll { .. } => plan.reconciled_by_app(),
            Action::Redis(_) if !writes => plan,
            Action::Redis(program) if program.only_reads() => Plan { need, ..Plan::query(n) },
            Action::Change { .. } | Action::Redis(_) => Plan::new(Kind::Change, n, need),
            Action::History { .. } => Plan::change(n),
            Action::Collection(call) => call.plan(plan),
            Action::Causal(call) => call.plan(n),
            Action::Siblings { .. } if writes => Plan::new(Kind::Led, n, need),
            action @ (Action::Put { .. } | Action::Delete { .. }) => {
                let plan = match self.namespaces.chosen(&command.namespace) {
                    None | Some(Consistency::Agreed | Consistency::Quorum) => plan,
                    // A smaller quorum could miss a version.
                    Some(Consistency::QuorumClock) if need.of(n) <= n / 2 => Plan::clocked(n),
                    Some(Consistency::QuorumClock) => Plan::new(Kind::Clocked, n, need),
                    Some(Consistency::Causal | Consistency::Siblings) => {
                        return Plan::new(Kind::Led, n, need);
                    }
                };
                if matches!(action, Action::Delete { .. }) {
                    plan.reconciled_by_app()
                } else {
                    plan
                }
            }
            Action::Get { .. } | Action::Siblings { .. } => {
                match self.namespaces.level(&command.namespace) {
                    Some(Level::Siblings(_)) => plan.reconciled_by_app(),
                    Some(Level::Causal) | None => plan,
                }
            }
            Action::Touch { .. } => plan,
        }
    }

    fn replica_counts(&self) -> Vec<u8> {
        self.namespaces.replica_counts()
    }

    fn cache_prefixes(&self) -> Vec<Vec<u8>> {
        self.namespaces.caches().iter().flat_map(prefixes).collect()
    }

    fn has_sloppy_writes(&self) -> bool {
        !self.namespaces.sloppy().is_empty()
    }

    fn is_sloppy(&self, command: &Command) -> bool {
        matches!(command.action, Action::Put { .. } | Action::Delete { .. })
            && self.namespaces.sloppy().contains(command.namespace.configured())
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Command) -> Reply {
        let namespace = &command.namespace;
        if namespace.is_remains() {
            return self.purge(records, command);
        }
        if self.namespaces.is_closed(namespace) && command.action.writes() {
            return Reply::Rejected(Rejection::NoNamespace);
        }
        if let Action::History { query, .. } = command.action {
            return Reply::History(query.answer(records, namespace, &self.namespaces).into());
        }
        if let Action::Put { key, value, .. } | Action::Touch { key, value, .. } = &command.action
            && plain::is_reserved(key, value)
        {
            return Reply::Rejected(Rejection::Reserved);
        }
        let skips_level = match &command.action {
            Action::Collection(call) => call.runs_at_any_level(),
            Action::Redis(program) => program.only_checks(),
            _ => false,
        };
        if let Some(level) = self.namespaces.level(namespace).filter(|_| !skips_level) {
            let n = self.namespaces.settings(namespace).n.get();
            return level
                .run(records, (namespace, n), command.action)
                .unwrap_or_else(Reply::Rejected);
        }
        let mut log = Log::new(self.namespaces.history(namespace));
        match command.action {
            Action::History { .. } => unreachable!("it is answered in any namespace"),
            Action::Causal(_) => Reply::Rejected(Rejection::NotCausal),
            Action::Siblings { .. } => Reply::Rejected(Rejection::NoSiblings),
            Action::Get { key } => plain::get(records, &record_key(namespace, &key)).into(),
            Action::Put { key, value, expires } => {
                let expires = expires.map(|at| Wall(at.0));
                log.write(records, (namespace, &key), Event::Set, |records, key| {
                    records.put_until(key, value, expires)
                });
                done(records, false)
            }
            Action::Delete { key } => {
                let existed = log.write(records, (namespace, &key), Event::Del, |records, key| {
                    records.delete(key)
                });
                done(records, existed)
            }
            Action::Touch { key, version, value, expires } => {
                let expires = expires.map(|at| Wall(at.0));
                let event = expires.map_or(Event::Persist, |_| Event::Expire);
                log.write(records, (namespace, &key), event, |records, key| {
                    records.touch(key, version, value, expires)
                });
                done(records, false)
            }
            Action::Keys { from, limit, .. } if *namespace == Namespace::index() => {
                Reply::Keys(namespace_names(records, from, limit))
            }
            Action::Keys { from, limit, .. } => Reply::Keys(keys(records, namespace, from, limit)),
            Action::Count { .. } => Reply::Count(count(records, namespace)),
            Action::Clear { .. } => Reply::Count(clear(records, log, [namespace.clone()])),
            Action::ClearAll { .. } => Reply::Count(clear(records, log, namespace.databases())),
            Action::Change { key, change } => {
                let mut keys = Keyspace::new(records, namespace, change.sizes, log);
                Reply::Changed(change.run(&mut keys, &key).into())
            }
            Action::Redis(program) => {
                let mut keys = Keyspace::new(records, namespace, program.sizes, log);
                program.run(&mut keys).into()
            }
            Action::Collection(call) => {
                // Chunks, batches of queues and sweeps have fixed sizes.
                records.waive_steps();
                call.run(records, namespace, log).into()
            }
        }
    }

    fn handle_encoded(&mut self, records: &mut Records<'_>, command: &[u8]) -> Option<Bytes> {
        self.run_plain(records, command)
    }

    fn reconcile(&self, command: &Command, answers: Answers<Reply>) -> Reply {
        if let Some(Level::Siblings(merge)) = self.namespaces.level(&command.namespace)
            && matches!(answers.freshest, Reply::Unmerged(_))
        {
            return match (levels::reconcile_siblings(answers, merge), &command.action) {
                (Ok(mut answer), Action::Get { .. }) => Reply::Value(answer.values.pop()),
                (Ok(answer), _) => Reply::Siblings(answer.into()),
                (Err(other), _) => other,
            };
        }
        let limit = match command.action {
            Action::Keys { limit, .. } => limit,
            Action::Collection(ref call) => call.keys_max(),
            _ => 0,
        };
        answers.others.into_iter().fold(answers.freshest, |sum, other| match (sum, other) {
            (Reply::Count(one), Reply::Count(other)) => Reply::Count(one.max(other)),
            (Reply::Keys(one), Reply::Keys(other)) => Reply::Keys(one.union(other, limit)),
            // The first attempt of a delete has seen what it replaces.
            (Reply::Done { version, .. }, Reply::Done { version: first, existed })
                if first != version =>
            {
                Reply::Done { version, existed }
            }
            (sum, _) => sum,
        })
    }
}

impl Kv {
    /// Runs a [step of a drop](crate::purge).
    fn purge(
        &self,
        records: &mut Records<'_>,
        Command { namespace, action, .. }: Command,
    ) -> Reply {
        match action {
            // A count of zero would say that nothing is left, but this replica may not have heard of the drop yet.
            Action::ClearAll { .. }
                if !self.namespaces.dropped().contains(namespace.configured()) =>
            {
                Reply::Rejected(Rejection::NoNamespace)
            }
            Action::ClearAll { .. } => Reply::Count(
                clear(records, Log::new(None), namespace.databases())
                    + collection::clear_pages(records, &namespace)
                    + request_id::clear(records, &namespace),
            ),
            _ => Reply::Count(0),
        }
    }
}

/// The prefixes of a namespace's record keys.
fn prefixes(namespace: &Namespace) -> impl Iterator<Item = Vec<u8>> + use<> {
    namespace.databases().map(|database| record_key(&database, b"").to_vec())
}

fn done(records: &Records<'_>, existed: bool) -> Reply {
    Reply::Done { version: records.version().unwrap_or_default(), existed }
}

fn keys(records: &Records<'_>, namespace: &Namespace, from: u64, limit: u32) -> page::Page {
    let prefix = record_key(namespace, b"");
    let mut lowest = page::Lowest::new(from, limit);
    records.scan_slot_keys(&prefix, from, |key| {
        lowest.offer(&key[prefix.len()..]);
        if lowest.is_full() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    lowest.into_page()
}

/// Lists the namespaces that have keys. Visits only the first key of each.
fn namespace_names(records: &Records<'_>, from: u64, limit: u32) -> page::Page {
    let mut lowest = page::Lowest::new(from, limit);
    let mut next = Some(RecordKey::new());
    while let Some(start) = next.take() {
        records.scan_keys(Bound::Included(&start), |whole| {
            // The store's own records come last.
            if whole.first() == Some(&0xff) {
                return ControlFlow::Break(());
            }
            let Some((name, key)) = split_record_key(whole) else {
                return ControlFlow::Continue(());
            };
            lowest.offer(name.as_bytes());
            let prefix = next.insert(RecordKey::from_slice(&whole[..whole.len() - key.len()]));
            // The last byte is zero or part of a text, so it is never 255.
            *prefix.last_mut().expect("a prefix begins with a length") += 1;
            ControlFlow::Break(())
        });
    }
    lowest.into_page()
}

pub(crate) fn clear(
    records: &mut Records<'_>,
    mut log: Log,
    namespaces: impl IntoIterator<Item = Namespace>,
) -> u64 {
    let namespaces: Vec<_> = namespaces.into_iter().collect();
    let (mut found, mut bytes) = (Vec::new(), 0);
    for namespace in &namespaces {
        let prefix = record_key(namespace, b"");
        let mut add = |key: &[u8]| {
            if found.len() == CLEAR_KEYS_MAX || log.is_on() && bytes >= CLEAR_LOGGED_BYTES_MAX {
                return ControlFlow::Break(());
            }
            bytes += key.len();
            found.push((RecordKey::from_slice(key), prefix.len(), namespace));
            ControlFlow::Continue(())
        };
        // A scan in slot order does not have to revisit keys that are already deleted.
        records.scan_slot_keys(&prefix, 0, &mut add);
        _ = records.undecided_keys(&prefix).iter().try_for_each(|key| add(key));
    }
    // A command's writes are stored in key order, so adding them in that order is fastest.
    found.sort_unstable();
    for (key, start, namespace) in &found {
        log.write(records, (namespace, &key[*start..]), Event::Flush, |records, key| {
            records.delete(key)
        });
    }
    found.len() as u64
}

fn count(records: &Records<'_>, namespace: &Namespace) -> u64 {
    let prefix = record_key(namespace, b"");
    let mut count = 0;
    records.scan_keys(Bound::Included(&prefix), |key| {
        if !key.starts_with(&prefix) {
            return ControlFlow::Break(());
        }
        count += 1;
        ControlFlow::Continue(())
    });
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_record_tells_its_namespace() {
        let key = record_key(&Namespace::new("a:3").unwrap(), b"\xff\xfc");
        for mark in [&[][..], &history::UPDATES, &[0xff, 0xfc], &[0xff, 0xfc, 0xff, 0xff]] {
            assert_eq!(Kv::namespace_of_record(&[mark, &key].concat()), Some("a"));
            assert_eq!(Kv::namespace_of_record(&[mark, b"\0key"].concat()), Some("default"));
        }
    }

    #[test]
    fn a_record_key_is_split_into_what_it_was_made_of() {
        for (name, key) in [("default", "a"), ("sessions", ""), ("x", "default")] {
            let whole = record_key(&Namespace::new(name).unwrap(), key.as_bytes());
            assert_eq!(split_record_key(&whole), Some((name, key.as_bytes())));
        }
        assert_eq!(split_record_key(b""), None);
        assert_eq!(split_record_key(b"\x05name"), None);
    }
}
