//! The configuration of a running node: what is in force, and what a reload changes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Context, anyhow};
use peer_ring::{AnyApp, Handle, Sighting};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::watch;

use crate::config::discovery::HIDDEN;
use crate::config::origin::{DEFAULT, DERIVED, Loaded};
use crate::config::problem::ConfigProblems;
use crate::config::sections::{Sections, pointer};
use crate::config::tree::{self, leaves};
use crate::config::{NodeConfig, log};
use crate::logging;
use crate::server::name_is_taken;

mod routes;

pub use routes::{LOG_LEVEL, RELOAD, SHOW, module};

/// The fields that a reload applies, beside those that a block or a section lists.
const RELOADED: [&str; 2] = ["discovery.static.members", "transfers.bytes_per_second"];

/// Those that only found a cluster.
const FOUNDING: [&str; 4] = ["namespaces", "ring.partitions", "ring.replicas", "ring.strategy"];

/// What puts a new value of a field in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// A reload.
    Reload,
    /// A restart.
    Restart,
    /// The founding of another cluster. A running one has the value in its ring.
    Founding,
}

/// `GET /v1/config`. Secrets are hidden.
#[derive(Debug, Serialize, Deserialize)]
pub struct InForce {
    /// By their dotted paths.
    pub fields: BTreeMap<String, Field>,
    /// The changes of the last reload that need a restart.
    pub pending: Vec<Change>,
}

/// A field as it is in force.
#[derive(Debug, Serialize, Deserialize)]
pub struct Field {
    /// Its value.
    pub value: Value,
    /// See [`Loaded::origins`]; or `order`, if an operator has set it.
    pub origin: String,
    /// What changes it.
    pub changes_by: Effect,
}

/// The result of a reload.
#[derive(Debug, Serialize, Deserialize)]
pub struct Reloaded {
    /// The fields that differed from those in force.
    pub changes: Vec<Change>,
}

/// A field with a new value.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Change {
    /// Its dotted path.
    pub field: String,
    /// The value that was in force.
    pub from: Value,
    /// The new one.
    pub to: Value,
    /// What puts that in force.
    pub changes_by: Effect,
}

/// Loads a node's configuration again.
pub type Loader = Box<dyn Fn() -> anyhow::Result<Loaded> + Send + Sync>;

/// The configuration of a running node.
pub struct LiveConfig {
    node: Handle<AnyApp>,
    sections: watch::Sender<Sections>,
    state: Mutex<State>,
}

struct State {
    in_force: Loaded,
    pending: Vec<Change>,
    loader: Option<Loader>,
    /// What the source `static` follows.
    members: Option<watch::Sender<Vec<Sighting>>>,
}

impl LiveConfig {
    /// The configuration that `node` was started with. `loader` loads it again, if it has a file.
    pub fn new(
        node: Handle<AnyApp>,
        in_force: Loaded,
        loader: Option<Loader>,
        members: Option<watch::Sender<Vec<Sighting>>>,
    ) -> Self {
        let sections = watch::Sender::new(in_force.config.sections.clone());
        let state = Mutex::new(State { in_force, pending: Vec::new(), loader, members });
        Self { node, sections, state }
    }

    /// The blocks of the apps, as they change.
    pub fn sections(&self) -> watch::Receiver<Sections> {
        self.sections.subscribe()
    }

    /// The fields in force.
    pub fn in_force(&self) -> InForce {
        let state = self.state();
        let reloaded = reloaded(&state.in_force.config);
        let field = |(path, value): (Vec<String>, Value)| {
            let name = path.join(".");
            let origin =
                state.in_force.origins.get(&name).map_or(DEFAULT, String::as_str).to_owned();
            (name.clone(), Field { value, origin, changes_by: Effect::of(&name, &reloaded) })
        };
        InForce {
            fields: shown(&state.in_force.config).into_iter().map(field).collect(),
            pending: state.pending.clone(),
        }
    }

    /// Loads the configuration again, applies what can change, and logs each difference.
    ///
    /// # Errors
    /// The configuration is invalid. Nothing changes.
    pub fn reload(&self) -> anyhow::Result<Reloaded> {
        let mut state = self.state();
        let loaded = state
            .loader
            .as_ref()
            .context("this node has no configuration file")
            .and_then(|load| load());
        let changes = loaded.and_then(|loaded| self.apply(&mut state, &loaded));
        let changes = changes.inspect_err(|error| tracing::error!("reload failed: {error:#}"))?;
        state.pending =
            changes.iter().filter(|it| it.changes_by == Effect::Restart).cloned().collect();
        if changes.is_empty() {
            tracing::info!("the configuration was reloaded and has not changed");
        }
        Ok(Reloaded { changes })
    }

    /// Sets `log.level` until the next reload.
    ///
    /// # Errors
    /// The filter is invalid.
    pub fn set_log_level(&self, level: &str) -> anyhow::Result<Reloaded> {
        let mut state = self.state();
        let mut wanted = state.in_force.clone();
        level.clone_into(&mut wanted.config.log.level);
        wanted.origins.insert("log.level".to_owned(), "order".to_owned());
        Ok(Reloaded { changes: self.apply(&mut state, &wanted)? })
    }

    fn apply(&self, state: &mut State, wanted: &Loaded) -> anyhow::Result<Vec<Change>> {
        let filter = log::filter(&wanted.config.log.level)
            .map_err(|problem| anyhow!("log.level: {problem}"))?;
        self.check_namespaces(&wanted.config)?;
        let (merged, changes) = merge(&state.in_force, wanted)?;
        let members = merged.config.members()?;
        self.node.reconfigure(&wanted.config.settings()?.node)?;
        self.node.set_options(merged.config.options());
        logging::set_filter(&filter);
        self.sections.send_replace(merged.config.sections.clone());
        if let Some(list) = &state.members {
            list.send_if_modified(|it| std::mem::replace(it, members) != *it);
        }
        state.in_force = merged;
        for change in &changes {
            match change.changes_by {
                Effect::Reload => tracing::info!("{change}"),
                Effect::Restart | Effect::Founding => tracing::warn!("{change}"),
            }
        }
        Ok(changes)
    }

    /// Refuses the namespaces that the next start would refuse.
    fn check_namespaces(&self, wanted: &NodeConfig) -> anyhow::Result<()> {
        let (whole, declared) = (tree::of(wanted), self.node.declared_namespaces());
        let taken = declared.iter().find(|(name, _)| whole["namespaces"].get(name).is_some());
        taken.map_or(Ok(()), |(name, (app, _))| Err(name_is_taken(name, app)))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// `in_force` with those fields of `wanted` that a reload applies, and all differences between the two.
fn merge(in_force: &Loaded, wanted: &Loaded) -> anyhow::Result<(Loaded, Vec<Change>)> {
    let (mut whole, new) = (tree::of(&in_force.config), tree::of(&wanted.config));
    let (old_fields, new_fields) = (leaves(&whole), leaves(&new));
    let mut applied = reloaded(&in_force.config);
    // A list of members that comes or goes is another source of discovery.
    applied.retain(|path| {
        // An app's block may leave out a field that is not set.
        let is_of_app = |it: &str| path.strip_prefix(it).is_some_and(|it| it.starts_with('.'));
        let place = pointer(path);
        if let Some((outer, name)) = place.rsplit_once('/')
            && wanted.config.sections.names().any(is_of_app)
            && let Some(Value::Object(old)) = whole.pointer_mut(outer)
            && let Some(Value::Object(new)) = new.pointer(outer)
        {
            old.remove(name);
            old.extend(new.get(name).map(|it| (name.to_owned(), it.clone())));
            return true;
        }
        let both = whole.pointer_mut(&place).zip(new.pointer(&place));
        both.map(|(old, new)| old.clone_from(new)).is_some()
    });
    let (old_shown, new_shown) = (shown(&in_force.config), shown(&wanted.config));
    let (mut origins, mut changes) = (in_force.origins.clone(), Vec::new());
    for path in old_fields.keys().chain(new_fields.keys()).collect::<BTreeSet<_>>() {
        let field = path.join(".");
        let (changes_by, origin) = (Effect::of(&field, &applied), wanted.origins.get(&field));
        if let (Effect::Reload, Some(origin)) = (changes_by, origin) {
            origins.insert(field.clone(), origin.clone());
        }
        // What follows from another field is no change of its own.
        let follows = changes_by != Effect::Reload
            && origin.is_some_and(|it| it == DERIVED)
            && in_force.origins.get(&field) == origin;
        let [old, new] = [&old_fields, &new_fields].map(|it| it.get(path).unwrap_or(&Value::Null));
        if old != new && !follows && !is_reordered(&in_force.config, path, new) {
            // The names within a secret are part of it.
            let both = [&old_shown, &new_shown];
            let is_hidden = |path: &&[String]| {
                both.iter().any(|it| it.get(*path).is_some_and(|it| it == HIDDEN))
            };
            let path = (1..path.len()).map(|end| &path[..end]).find(is_hidden).unwrap_or(path);
            let [from, to] = both.map(|it| it.get(path).cloned().unwrap_or_default());
            changes.push(Change { field: path.join("."), from, to, changes_by });
        }
    }
    changes.dedup_by(|one, other| (&one.field, one.changes_by) == (&other.field, other.changes_by));
    // A new value may not go with one that waits for a restart.
    let context = "with the values that only a restart changes";
    let config = tree::into_config(whole, &in_force.config);
    let config = config.map_err(|it| ConfigProblems(vec![it])).context(context)?;
    ConfigProblems::of(config.sections.problems()).context(context)?;
    Ok((Loaded { config, origins }, changes))
}

/// Whether the field of an app at `path` is a set, and `new` only lists its items in another order.
fn is_reordered(config: &NodeConfig, path: &[String], new: &Value) -> bool {
    new.is_array() && config.sections.names().any(|name| name == path[0]) && {
        let mut whole = tree::of(config);
        tree::put(&mut whole, path, Some(new.clone()));
        tree::into_config(whole, config).is_ok_and(|it| it.sections == config.sections)
    }
}

/// The dotted paths of all that a reload applies.
fn reloaded(config: &NodeConfig) -> Vec<String> {
    let of_blocks = config.blocks().into_iter().flat_map(|it| it.reloaded().iter().copied());
    let of_node = RELOADED.into_iter().chain(of_blocks).map(str::to_owned);
    of_node.chain(config.sections.reloaded()).collect()
}

/// The fields of a configuration, without its secrets.
fn shown(config: &NodeConfig) -> BTreeMap<Vec<String>, Value> {
    leaves(&tree::without_secrets(config))
}

impl Effect {
    fn of(field: &str, reloaded: &[String]) -> Self {
        let has = |block: &str| {
            field.strip_prefix(block).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        match (reloaded.iter().any(|it| has(it)), FOUNDING.into_iter().any(has)) {
            (true, _) => Self::Reload,
            (false, true) => Self::Founding,
            (false, false) => Self::Restart,
        }
    }

    /// Its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Reload => "reload",
            Self::Restart => "restart",
            Self::Founding => "founding",
        }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { field, from, to, changes_by } = self;
        let (from, to) = (in_words(from), in_words(to));
        match changes_by {
            Effect::Reload => write!(f, "{field} was reloaded: {to}, instead of {from}"),
            Effect::Restart => write!(f, "{field} stays {from}: {to} needs a restart"),
            Effect::Founding => write!(
                f,
                "{field}: {to} only founds a cluster; see `peer-ring namespace` and `peer-ring ring apply`"
            ),
        }
    }
}

/// A value as JSON, except that a member is a name and an address.
fn in_words(value: &Value) -> String {
    let member = |it: &Value| {
        let more = ["zone", "weight"].iter().filter(|name| !it[name].is_null());
        let more: String = more.map(|name| format!(" {name} {}", it[name])).collect();
        Some(format!("{} at {}{more}", it["name"].as_str()?, it["address"].as_str()?))
    };
    let members =
        value.as_array().and_then(|list| list.iter().map(member).collect::<Option<Vec<_>>>());
    members.map_or_else(|| value.to_string(), |members| format!("[{}]", members.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::load::ProcessEnvironment;
    use crate::config::settings::settled;
    use crate::fixture;

    fn loaded(text: &str) -> Loaded {
        let written = serde_saphyr::from_str(text).unwrap();
        Loaded::new(
            settled(fixture::parse(text).unwrap()),
            &fixture::defaults(),
            &written,
            &ProcessEnvironment::default(),
        )
    }

    fn changes(before: &str, after: &str) -> Vec<String> {
        merge(&loaded(before), &loaded(after)).unwrap().1.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn every_listed_field_exists() {
        let config = loaded("discovery: {static: {members: []}}").config;
        let fields = shown(&config);
        for block in reloaded(&config).iter().map(String::as_str).chain(FOUNDING) {
            assert!(fields.keys().any(|path| path.join(".").starts_with(block)), "{block}");
        }
    }

    #[test]
    fn the_manual_lists_all_that_a_reload_applies() {
        let page = include_str!("../../../docs/configuration.md");
        let list =
            page.split_once("**A reload changes**").unwrap().1.split_once("That list").unwrap().0;
        let listed: Vec<_> = list.split('`').skip(1).step_by(2).map(str::to_owned).collect();
        let applied = reloaded(&fixture::defaults());
        for path in shown(&loaded("discovery: {static: {members: []}}").config).keys() {
            let field = path.join(".");
            assert_eq!(Effect::of(&field, &applied), Effect::of(&field, &listed), "{field}");
        }
    }

    #[test]
    fn a_secret_that_changes_is_reported_and_not_shown() {
        let said = changes(
            "discovery: {swim: {keys: [first-secret]}}",
            "discovery: {swim: {keys: [other-secret]}}",
        );
        assert!(
            matches!(&said[..], [it] if it.starts_with("discovery.swim.keys stays") && !it.contains("-secret")),
            "{said:?}"
        );
    }

    #[test]
    fn a_longer_list_of_members_is_one_change_and_another_source_needs_a_restart() {
        let list = |members: &str| format!("discovery: {{static: {{members: [{members}]}}}}");
        let one = list("{name: a, address: 'a:1'}");
        let said = changes(&one, &list("{name: a, address: 'a:1'}, {name: b, address: 'b:1'}"));
        assert!(
            matches!(&said[..], [it] if it.starts_with("discovery.static.members was reloaded")),
            "{said:?}"
        );
        let said = changes(&one, "discovery: {dns: {srv: x}}");
        assert!(said.iter().any(|it| it.starts_with("discovery.static.members stays")), "{said:?}");
        assert!(said.iter().all(|it| it.ends_with("needs a restart")), "{said:?}");
    }
}
