//! The state that the connections of the Redis front share.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use peer_ring::security::{FrontTls, Users, Watched};
use peer_ring_core::buffers::Budget;

use super::clients::Clients;
use super::command::RedisCommand;
use super::errors::Errors;
use super::events::KeyspaceEvents;
use super::pushes::Pushes;
use super::suspension::SuspensionDetector;
use crate::class::Class;
use crate::limits::Limits;
use crate::metrics::Metrics;
use crate::namespace::Namespace;
use crate::options::{FrontOptions, RespSettings};
use crate::resp::spec::CommandSpec;
use crate::security::FrontSecurity;

/// The response to a client above the connection limit.
pub(crate) const FULL: &[u8] = b"-ERR max number of clients reached\r\n";

/// The state that all connections of the Redis front share.
///
/// The metrics know a command by an index: first come the front's own commands, then one for all unknown commands,
/// then those of the modules.
pub struct RedisFront {
    /// The namespace in which its own commands need their rights.
    pub namespace: Namespace,
    /// Its own commands.
    pub commands: Vec<CommandSpec>,
    pub modules: Vec<ModuleCommand>,
    /// The source of pushes, with the name of its module.
    pub pushes: Option<(&'static str, Arc<dyn Pushes>)>,
    pub limits: Limits,
    pub users: Watched<Users>,
    pub settings: RespSettings,
    pub address: SocketAddr,
    pub metrics: Arc<Metrics>,
    pub clients: Clients,
    pub errors: Errors,
    pub events: Arc<KeyspaceEvents>,
    pub(super) tls: Option<FrontTls>,
    pub(super) grace: Duration,
    pub(super) buffers: Arc<Budget>,
    pub(super) suspensions: Arc<SuspensionDetector>,
}

/// The commands that a Redis front has of its own, and the namespace in which they need their rights.
pub struct AppCommands {
    pub namespace: Namespace,
    pub specs: Vec<CommandSpec>,
}

/// A module's row in the table of commands.
pub struct ModuleCommand {
    /// The name of its module.
    pub module: &'static str,
    pub spec: CommandSpec,
    pub handler: Arc<dyn RedisCommand>,
}

/// A module's name, commands and pushes.
pub type ModuleParts<'a> = (&'static str, &'a [Arc<dyn RedisCommand>], Option<&'a Arc<dyn Pushes>>);

impl RedisFront {
    /// A front that listens at `address`.
    pub fn new<'a>(
        options: &FrontOptions,
        security: &FrontSecurity,
        (address, buffers): (SocketAddr, Arc<Budget>),
        AppCommands { namespace, specs }: AppCommands,
        parts: impl IntoIterator<Item = ModuleParts<'a>>,
    ) -> Self {
        let (mut modules, mut pushes) = (Vec::new(), None);
        for (module, commands, own_pushes) in parts {
            modules.extend(commands.iter().map(|handler| ModuleCommand {
                module,
                spec: CommandSpec { name: handler.name(), ..handler.spec() },
                handler: Arc::clone(handler),
            }));
            pushes = pushes.or_else(|| Some((module, Arc::clone(own_pushes?))));
        }
        let counted = |spec: &CommandSpec| (spec.name, spec.class);
        let of_modules = modules.iter().map(|it| counted(&it.spec));
        let all = specs.iter().map(counted).chain([("unknown", Class::Local)]).chain(of_modules);
        Self {
            metrics: Arc::new(Metrics::new("redis", all.collect())),
            clients: Clients::new(specs.iter().map(|spec| spec.name).collect()),
            events: pushes.as_ref().map(|(_, pushes)| pushes.events()).unwrap_or_default(),
            namespace,
            commands: specs,
            modules,
            pushes,
            limits: options.settings.limits,
            users: security.users.clone(),
            settings: options.settings.resp.clone(),
            address,
            errors: Errors::default(),
            tls: security.redis_tls.clone(),
            grace: options.grace,
            buffers,
            suspensions: Arc::new(SuspensionDetector::new()),
        }
    }

    /// The index in [`RedisFront::modules`] of the command with this name.
    pub fn find_in_modules(&self, name: &[u8]) -> Option<usize> {
        self.modules.iter().position(|command| command.spec.is_named(name))
    }

    /// The rows that `COMMAND` and `ACL CAT` report: the front's own, then those of the modules. Of several with one
    /// name, only the first is ever served, and so reported.
    pub fn all_commands(&self) -> Vec<CommandSpec> {
        let mut all = self.commands.clone();
        for ModuleCommand { spec, .. } in &self.modules {
            if !all.iter().any(|earlier| earlier.name == spec.name) {
                all.push(*spec);
            }
        }
        all
    }

    /// The index of unknown commands in the metrics.
    pub fn unknown_index(&self) -> usize {
        self.commands.len()
    }

    /// The index in the metrics of the modules' command `at`.
    pub fn module_index(&self, at: usize) -> usize {
        self.unknown_index() + 1 + at
    }

    /// Watches for suspensions of the process while this front is running.
    pub(crate) fn watch_for_suspensions(&self) {
        self.suspensions.watch();
    }
}
