//! Who a client is, and whether it may run a command.

use std::sync::Arc;

use futures::future::BoxFuture;
use peer_ring::security::{DEFAULT_USER, Login, Rights, Users, Watched, audit};

use super::clients::RegisteredClient;
use super::command::RedisCommand;
use crate::namespace::Namespace;
use crate::resp::arguments::text;
use crate::resp::flags::Flags;
use crate::resp::refusal::Refusal;
use crate::resp::request::Request;
use crate::resp::spec::{CommandSpec, Need};

/// How much of an admin operation is logged: its first words, and the first bytes of each.
const LOGGED_WORDS_MAX: usize = 16;
const LOGGED_BYTES_MAX: usize = 64;

/// One client's login, and its rights in the front's namespace.
pub struct Access {
    users: Watched<Users>,
    namespace: Namespace,
    client: Arc<RegisteredClient>,
    /// `None` until the client logs in, unless the default user is open.
    login: Option<Login>,
    rights: Rights,
}

impl Access {
    /// The access of a client that has just connected.
    pub(super) fn new(
        users: Watched<Users>,
        namespace: Namespace,
        client: Arc<RegisteredClient>,
    ) -> Self {
        let mut access = Self { users, namespace, client, login: None, rights: Rights::NONE };
        access.log_out();
        access
    }

    /// The users' file, if it has changed since the last call.
    #[inline]
    pub(super) fn changed_users(&mut self) -> Option<Arc<Users>> {
        self.users.changed()
    }

    /// Waits until there are [`Access::changed_users`].
    pub(super) fn change_of_users(&self) -> BoxFuture<'static, ()> {
        Box::pin(self.users.change())
    }

    /// Takes the rights that its user has now.
    pub(super) fn follow(&mut self, users: &Users) {
        let renewed = self.login.as_ref().and_then(|login| users.renew(login));
        self.set(renewed.or_else(|| users.anonymous()));
    }

    pub(super) fn may_read_keys(&self) -> bool {
        self.rights.contains(Rights::READ)
    }

    /// Its rights in the front's namespace.
    pub fn rights(&self) -> Rights {
        self.rights
    }

    pub(super) fn has(&self, rights: Rights, module: &str) -> bool {
        self.login.as_ref().is_some_and(|it| it.user.rights_in(module).contains(rights))
    }

    /// Whether it is logged in with a password that holds.
    pub fn has_password(&self) -> bool {
        self.login.as_ref().is_some_and(|login| login.has_password)
    }

    #[inline]
    pub(super) fn is_logged_in(&self) -> bool {
        self.login.is_some()
    }

    /// Runs `AUTH`.
    pub(super) fn auth(&mut self, request: &Request) -> Result<(), Refusal> {
        let default = DEFAULT_USER.as_bytes();
        match (request.get(1), request.get(2), request.count()) {
            (Some(password), _, 2) => match self.users.current().find(default) {
                Some(user) if user.is_open() && !user.has_password() => Err(Refusal::NoPassword),
                Some(_) | None => self.log_in(default, password),
            },
            (Some(name), Some(password), 3) => self.log_in(name, password),
            _ => Err(Refusal::Syntax),
        }
    }

    /// Logs in. After a wrong password the client stays who it was.
    pub(super) fn log_in(&mut self, name: &[u8], password: &[u8]) -> Result<(), Refusal> {
        let users = self.users.current();
        let Some(login) = users.log_in(name, password) else {
            let known = users.find(name).map(|user| user.name());
            audit::refused(self.client.address(), known, "auth", "wrong user or password");
            return Err(Refusal::WrongPassword);
        };
        self.set(Some(login));
        Ok(())
    }

    pub(super) fn log_out(&mut self) {
        self.set(self.users.current().anonymous());
    }

    /// Checks that the client may run one of the front's own commands.
    #[inline]
    pub fn check(&self, spec: &CommandSpec, need: Need) -> Result<(), Refusal> {
        if self.meets(need) { Ok(()) } else { self.refuse_unless_open(spec, need.into()) }
    }

    /// Whether the client is logged in with these rights. Unlike [`Access::check`], it logs nothing.
    #[inline]
    pub fn meets(&self, need: Need) -> bool {
        self.login.is_some() && self.rights.contains(need.into())
    }

    /// Checks that the client may run a command of a module.
    pub fn check_module(&self, module: &str, command: &dyn RedisCommand) -> Result<(), Refusal> {
        let needed = command.rights();
        if self.has(needed, module) {
            Ok(())
        } else {
            Err(self.refusal(command.name(), needed, module))
        }
    }

    /// Logs an admin operation that is about to run.
    pub fn log_operation(&self, spec: &CommandSpec, request: &Request) {
        // The value that `CONFIG SET` is given may be a password.
        let words = request.iter().take(if spec.name == "config" { 3 } else { LOGGED_WORDS_MAX });
        let words: Vec<_> = words.map(|word| text(word, LOGGED_BYTES_MAX)).collect();
        audit::ordered(self.client.address(), &self.client.user(), &words.join(" "));
    }

    #[cold]
    fn refuse_unless_open(&self, spec: &CommandSpec, needed: Rights) -> Result<(), Refusal> {
        if spec.flags.has(Flags::NO_AUTH) {
            return Ok(());
        }
        Err(self.refusal(spec.name, needed, self.namespace.name()))
    }

    #[cold]
    fn refusal(&self, command: &'static str, needed: Rights, namespace: &str) -> Refusal {
        let from = self.client.address();
        let Some(Login { user, .. }) = &self.login else {
            audit::refused(from, None, command, "not logged in");
            return Refusal::NotLoggedIn;
        };
        let grant = format!("{needed}:{namespace}");
        audit::refused(from, Some(user.name()), command, format_args!("it needs {grant}"));
        Refusal::NoRight { user: user.name().to_owned(), command, grant }
    }

    fn set(&mut self, login: Option<Login>) {
        let user = login.as_ref().map(|login| &login.user);
        self.rights = user.map_or(Rights::NONE, |user| user.rights_in(self.namespace.name()));
        self.client.set_user(user.map_or(DEFAULT_USER, |user| user.name()));
        self.login = login;
    }
}

impl From<Need> for Rights {
    #[inline]
    fn from(need: Need) -> Self {
        match need {
            Need::Nothing => Self::NONE,
            Need::Read => Self::READ,
            Need::Write => Self::WRITE,
            Need::ReadWrite => Self::READ | Self::WRITE,
            Need::Operate => Self::OPERATE,
        }
    }
}
