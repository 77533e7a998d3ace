//! Who a client is, and whether it may run a command.

use std::sync::Arc;

use futures::future::BoxFuture;
use peer_ring::security::{DEFAULT_USER, Login, Rights, User, Users, Watched, audit};

use super::clients::RegisteredClient;
use super::command::RedisCommand;
use crate::namespace::Namespace;
use crate::resp::arguments::{Arguments, text};
use crate::resp::flags::Flags;
use crate::resp::refusal::Refusal;
use crate::resp::request::Request;
use crate::resp::spec::{CommandGroup, CommandSpec, Need};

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

    /// Checks the password of `AUTH`.
    pub(super) async fn prove_auth(&self, request: &Request) -> Result<Login, Refusal> {
        let default = DEFAULT_USER.as_bytes();
        let is_open = |it: &User| it.is_open() && !it.has_password();
        match (request.get(1), request.get(2), request.count()) {
            (_, _, 2) if self.users.current().find(default).is_some_and(is_open) => {
                Err(Refusal::NoPassword)
            }
            (Some(password), _, 2) => self.prove(default, password).await,
            (Some(name), Some(password), 3) => self.prove(name, password).await,
            _ => Err(Refusal::Syntax),
        }
    }

    /// Checks a password. The users may change meanwhile, which the next turn sees.
    pub(super) async fn prove(&self, name: &[u8], password: &[u8]) -> Result<Login, Refusal> {
        let (users, from) = (self.users.current(), self.client.address());
        users.authenticate(from, Some(name), password).await.ok_or_else(|| {
            audit::refused(
                from,
                users.find(name).map(User::name),
                "auth",
                "wrong user or password",
            );
            Refusal::WrongPassword
        })
    }

    pub(super) fn log_out(&mut self) {
        self.set(self.users.current().anonymous());
    }

    /// Checks that the client may run one of the front's own commands.
    #[inline]
    pub fn check(&self, spec: &CommandSpec, need: Need, request: &Request) -> Result<(), Refusal> {
        if self.meets(need) || self.meets_by_prefix(spec, need, request) {
            return Ok(());
        }
        self.refuse_unless_open(spec, need.into())
    }

    /// Whether a command has keys, and the client has the rights on each. A script may use keys that it does not name.
    #[cold]
    fn meets_by_prefix(&self, spec: &CommandSpec, need: Need, request: &Request) -> bool {
        let mut keys = spec.keys.of(request).peekable();
        keys.peek().is_some()
            && spec.group != CommandGroup::Scripting
            && keys.all(|at| self.rights_on(request.word(at)).contains(need.into()))
    }

    /// Its rights on a key.
    pub fn rights_on(&self, key: &[u8]) -> Rights {
        let user = self.login.as_ref().map(|login| &login.user);
        user.map_or(Rights::NONE, |user| user.rights_on(self.namespace.name(), key))
    }

    /// The prefixes of what it may read in `module`.
    pub(super) fn readable(&self, module: &str) -> Vec<String> {
        let all = self.login.iter().flat_map(|it| it.user.prefixes(Rights::READ, module));
        all.map(str::to_owned).collect()
    }

    /// Whether the client is logged in with these rights. Unlike [`Access::check`], it logs nothing.
    #[inline]
    pub fn meets(&self, need: Need) -> bool {
        self.login.is_some() && self.rights.contains(need.into())
    }

    /// Checks that the client may run a command of a module.
    pub fn check_module(
        &self,
        module: &str,
        command: &dyn RedisCommand,
        request: &Request,
    ) -> Result<(), Refusal> {
        let needed = command.rights();
        let is_allowed = |Login { user, .. }: &Login| {
            user.prefixes(needed, module).next().is_some()
                && command
                    .is_allowed_by(request, &|name| user.rights_on(module, name).contains(needed))
        };
        if self.has(needed, module) || self.login.as_ref().is_some_and(is_allowed) {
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

    pub(super) fn set(&mut self, login: Option<Login>) {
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
