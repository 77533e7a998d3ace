//! Who a client is, and whether it may run a command.

use std::sync::Arc;

use peer_ring::security::{DEFAULT_USER, Login, Rights, Users, Watched, audit};

use super::clients::RegisteredClient;
use super::refusal::{RequestRefusal, text};
use super::request::Request;
use crate::fronts::RedisCommand;
use crate::fronts::metrics::Class;
use crate::namespace::Namespace;
use crate::redis::command::Name;

/// How much of an order is logged: its first words, and the first bytes of each.
const LOGGED_WORDS_MAX: usize = 16;
const LOGGED_BYTES_MAX: usize = 64;

/// One client's login, and its rights in the front's namespace.
pub(super) struct Access {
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

    /// Applies any change of the users' file. Returns whether the client has lost the right to read keys, or
    /// that to read in `module`.
    #[inline]
    pub(super) fn follow_users(&mut self, module: &str) -> bool {
        let Some(users) = self.users.changed() else { return false };
        let before = [self.may_read_keys(), self.has(Rights::READ, module)];
        let renewed = self.login.as_ref().and_then(|login| users.renew(login));
        self.set(renewed.or_else(|| users.anonymous()));
        before[0] && !self.may_read_keys() || before[1] && !self.has(Rights::READ, module)
    }

    pub(super) fn may_read_keys(&self) -> bool {
        self.rights.contains(Rights::READ)
    }

    /// Its rights in the front's namespace.
    pub(super) fn rights(&self) -> Rights {
        self.rights
    }

    fn has(&self, rights: Rights, module: &str) -> bool {
        self.login.as_ref().is_some_and(|it| it.user.rights_in(module).contains(rights))
    }

    /// Whether it is logged in with a password that holds.
    pub(super) fn has_password(&self) -> bool {
        self.login.as_ref().is_some_and(|login| login.has_password)
    }

    pub(super) fn is_logged_in(&self) -> bool {
        self.login.is_some()
    }

    /// Runs `AUTH`.
    pub(super) fn auth(&mut self, request: &Request) -> Result<(), RequestRefusal> {
        let default = DEFAULT_USER.as_bytes();
        match (request.get(1), request.get(2), request.count()) {
            (Some(password), _, 2) => match self.users.current().find(default) {
                Some(user) if user.is_open() && !user.has_password() => {
                    Err(RequestRefusal::NoPassword)
                }
                Some(_) | None => self.log_in(default, password),
            },
            (Some(name), Some(password), 3) => self.log_in(name, password),
            _ => Err(RequestRefusal::Syntax),
        }
    }

    /// Logs in. After a wrong password the client stays who it was.
    pub(super) fn log_in(&mut self, name: &[u8], password: &[u8]) -> Result<(), RequestRefusal> {
        let users = self.users.current();
        let Some(login) = users.log_in(name, password) else {
            let known = users.find(name).map(|user| user.name());
            audit::refused(self.client.address(), known, "auth", "wrong user or password");
            return Err(RequestRefusal::WrongPassword);
        };
        self.set(Some(login));
        Ok(())
    }

    pub(super) fn log_out(&mut self) {
        self.set(self.users.current().anonymous());
    }

    /// Checks that the client may run a request, and returns the rights that it needs.
    #[inline]
    pub(super) fn check(&self, name: Name, request: &Request) -> Result<Rights, RequestRefusal> {
        let needed = needed(name, request);
        if self.login.is_none() || !self.rights.contains(needed) {
            self.refuse_unless_open(name, needed)?;
        }
        Ok(needed)
    }

    /// Checks that the client may run a command of a module.
    pub(super) fn check_module(
        &self,
        module: &str,
        command: &dyn RedisCommand,
    ) -> Result<(), RequestRefusal> {
        let needed = command.rights();
        if self.has(needed, module) {
            Ok(())
        } else {
            Err(self.refusal(command.name(), needed, module))
        }
    }

    /// Logs an order that is about to run.
    pub(super) fn log_order(&self, name: Name, request: &Request) {
        // The value that `CONFIG SET` is given may be a password.
        let words = request.iter().take(if name == Name::Config { 3 } else { LOGGED_WORDS_MAX });
        let words: Vec<_> = words.map(|word| text(word, LOGGED_BYTES_MAX)).collect();
        audit::ordered(self.client.address(), &self.client.user(), &words.join(" "));
    }

    #[cold]
    fn refuse_unless_open(&self, name: Name, needed: Rights) -> Result<(), RequestRefusal> {
        if matches!(name, Name::Auth | Name::Hello | Name::Quit | Name::Reset) {
            return Ok(());
        }
        Err(self.refusal(name.row().name, needed, self.namespace.name()))
    }

    #[cold]
    fn refusal(&self, command: &'static str, needed: Rights, namespace: &str) -> RequestRefusal {
        let from = self.client.address();
        let Some(Login { user, .. }) = &self.login else {
            audit::refused(from, None, command, "not logged in");
            return RequestRefusal::NotLoggedIn;
        };
        let grant = format!("{needed}:{namespace}");
        audit::refused(from, Some(user.name()), command, format_args!("it needs {grant}"));
        RequestRefusal::NoRight { user: user.name().to_owned(), command, grant }
    }

    fn set(&mut self, login: Option<Login>) {
        let user = login.as_ref().map(|login| &login.user);
        self.rights = user.map_or(Rights::NONE, |user| user.rights_in(self.namespace.name()));
        self.client.set_user(user.map_or(DEFAULT_USER, |user| user.name()));
        self.login = login;
    }
}

/// The rights that a request needs. Every user may run one that needs none.
#[inline]
fn needed(name: Name, request: &Request) -> Rights {
    let is_one_of = |subcommands: &[&[u8]]| {
        let given = request.get(1).unwrap_or_default();
        subcommands.iter().any(|it| given.eq_ignore_ascii_case(it))
    };
    match (name, name.row().class) {
        (Name::Flushall | Name::Flushdb, _) => Rights::OPERATE,
        // These show the value that they change, or copy it.
        (
            Name::Getdel
            | Name::Getex
            | Name::Getset
            | Name::Incr
            | Name::Incrby
            | Name::Incrbyfloat
            | Name::Decr
            | Name::Decrby
            | Name::Setbit
            | Name::Copy
            | Name::Rename
            | Name::Renamenx
            | Name::Eval
            | Name::Evalsha,
            _,
        ) => Rights::READ | Rights::WRITE,
        (Name::Set, _) if request.iter().skip(3).any(|it| it.eq_ignore_ascii_case(b"GET")) => {
            Rights::READ | Rights::WRITE
        }
        (Name::Zadd, _)
            if request.iter().skip(2).take(6).any(|it| it.eq_ignore_ascii_case(b"INCR")) =>
        {
            Rights::READ | Rights::WRITE
        }
        (_, Class::Write) if name.row().group.is_of_collections() && !name.is_blind() => {
            Rights::READ | Rights::WRITE
        }
        (Name::Script, _) if is_one_of(&[b"FLUSH"]) => Rights::OPERATE,
        (Name::Script, _) => Rights::READ,
        (_, Class::Read | Class::Sweep) => Rights::READ,
        (_, Class::Write) => Rights::WRITE,
        (Name::Client, _) if is_one_of(&[b"KILL", b"LIST"]) => Rights::OPERATE,
        (Name::Client, _) if request.iter().skip(3).any(|it| it.eq_ignore_ascii_case(b"BCAST")) => {
            Rights::READ
        }
        (Name::Acl, _) if is_one_of(&[b"LIST", b"USERS"]) => Rights::OPERATE,
        (Name::Config, _) if is_one_of(&[b"SET"]) => Rights::OPERATE,
        (_, Class::Local) => Rights::NONE,
    }
}
