//! Users, their passwords and their rights.
//!
//! Each line of the file names a user, and gives it passwords or rights. Lines of one user add up:
//!
//! ```text
//! default  nopass read:pages          # clients that give no password
//! shop     read,write:carts read:*
//! shop     sha256:5e884898da28...     # one of its passwords
//! ```
//!
//! Passwords are hashed with SHA-256, as in Redis, so that checking one on every HTTP request costs
//! next to nothing. A fast hash protects only long random passwords. For others there is a [`SlowHash`].

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;

use peer_ring_core::id::check_name;
use rand::RngExt;
use sha2::{Digest, Sha256};

use super::logins::{Guesses, Logins};
use super::rights::{EVERY_NAMESPACE, Grant, Rights};
use super::slow_hash::SlowHash;
use super::watched::{FileContents, FileError, Watched};

/// The user of clients that name none.
pub const DEFAULT_USER: &str = "default";

/// The word that lets clients be the default user without a password.
const NO_PASSWORD: &str = "nopass";
/// How the keys of queues begin. A shorter prefix, such as `p`, does not cover them.
#[doc(hidden)]
pub const OWN_KEYS: &str = "peer-ring:";
const HASH_PREFIX: &str = "sha256:";

/// All users of a node.
#[derive(Debug)]
pub struct Users {
    by_name: BTreeMap<String, Arc<User>>,
    /// The time of a look-up depends on the hash only, so it reveals nothing of a password.
    by_password: BTreeMap<PasswordHash, Arc<User>>,
    has_file: bool,
    logins: Logins,
}

/// One user.
#[derive(Clone, Debug, Default)]
pub struct User {
    name: String,
    has_password: bool,
    is_open: bool,
    grants: Vec<Grant>,
    slow_hashes: Vec<SlowHash>,
    /// The number of the reading of the file since which the user could log in without a break.
    since: u64,
}

/// A client's proof that it is a user.
#[derive(Clone, Debug)]
pub struct Login {
    /// The user, with the rights that it had then.
    pub user: Arc<User>,
    /// Whether the client gave a password of the user. If not, the user is the open default user.
    pub has_password: bool,
}

/// The hash of a password. It displays as it is written in the file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PasswordHash([u8; 32]);

impl Users {
    /// The users of a node without a file: everybody is the default user, and has every right.
    #[must_use]
    pub fn unrestricted() -> Watched<Self> {
        let users = format!("{DEFAULT_USER} {NO_PASSWORD} {}:{EVERY_NAMESPACE}", Rights::ALL);
        Watched::fixed(Self { has_file: false, ..users.parse().expect("a valid line") })
    }

    /// Reads the users from a file, now and after each change.
    ///
    /// # Errors
    /// The file is unreadable or invalid.
    pub fn watch(file: &Path) -> Result<Watched<Self>, FileError> {
        let mut history = UserHistory::default();
        Watched::files("the users", [file], move |[file]: &[FileContents; 1]| {
            let text = str::from_utf8(&file.bytes).map_err(|_| file.wrong("it is not UTF-8"))?;
            Self::parse(text, &mut history).map_err(|problem| file.wrong(problem))
        })
    }

    /// Whether the users come from a file.
    #[must_use]
    pub fn has_file(&self) -> bool {
        self.has_file
    }

    /// All users, in the order of their names.
    pub fn iter(&self) -> impl Iterator<Item = &User> {
        self.by_name.values().map(Arc::as_ref)
    }

    /// The user with this name.
    #[must_use]
    pub fn find(&self, name: &[u8]) -> Option<&User> {
        self.by_name.get(str::from_utf8(name).ok()?).map(Arc::as_ref)
    }

    /// The login of a client that gives no password, unless the default user is shut.
    #[must_use]
    pub fn anonymous(&self) -> Option<Login> {
        let user = self.by_name.get(DEFAULT_USER).filter(|user| user.is_open)?;
        Some(Login { user: Arc::clone(user), has_password: false })
    }

    /// Checks a name and a password. The open default user takes any password, as in Redis.
    ///
    /// A [`SlowHash`] holds up the thread. A front calls [`Users::authenticate`] instead.
    #[must_use]
    pub fn log_in(&self, name: &[u8], password: &[u8]) -> Option<Login> {
        let login = self.log_in_by_token(password).filter(|it| it.user.name.as_bytes() == name);
        let by_slow_hash = || {
            let user = self.by_name.get(str::from_utf8(name).ok()?)?;
            let has_password = user.slow_hashes.iter().any(|hash| hash.is_of(password));
            has_password.then(|| Login { user: Arc::clone(user), has_password })
        };
        login
            .or_else(by_slow_hash)
            .or_else(|| self.anonymous().filter(|_| name == DEFAULT_USER.as_bytes()))
    }

    /// Finds the user who has this password, under a fast hash.
    #[must_use]
    pub fn log_in_by_token(&self, password: &[u8]) -> Option<Login> {
        let user = self.by_password.get(&PasswordHash::of(password))?;
        Some(Login { user: Arc::clone(user), has_password: true })
    }

    /// What a login under earlier users is worth now. It outlasts the password that it was made
    /// with, so that passwords can rotate. It ends with the user's last password, also for an idle
    /// client that learns of that only when the name is in use again.
    #[must_use]
    pub fn renew(&self, login: &Login) -> Option<Login> {
        if !login.has_password {
            return self.anonymous();
        }
        let user = self.by_name.get(&login.user.name).filter(|it| it.since == login.user.since)?;
        Some(Login { user: Arc::clone(user), has_password: user.has_password })
    }

    pub(super) fn logins(&self) -> &Logins {
        &self.logins
    }

    fn parse(text: &str, history: &mut UserHistory) -> Result<Self, String> {
        let (mut users, mut passwords) = (BTreeMap::<&str, User>::new(), BTreeMap::new());
        for (line, text) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
            let mut words = (1..).zip(text.split('#').next().unwrap_or("").split_whitespace());
            let Some((_, name)) = words.next() else { continue };
            let wrong = |word: u32, problem: &str| format!("line {line}, word {word}: {problem}");
            User::check_name(name).map_err(|problem| wrong(1, problem))?;
            let user = users.entry(name).or_default();
            name.clone_into(&mut user.name);
            for (at, word) in words {
                let hash = user.add(word).map_err(|problem| wrong(at, problem))?;
                if hash.and_then(|it| passwords.insert(it, name)).is_some_and(|it| it != name) {
                    return Err(wrong(at, "another user has the same password"));
                }
            }
        }
        if users.is_empty() {
            return Err("it lists no user".to_owned());
        }
        history.record(users.values_mut());
        let by_name: BTreeMap<_, _> =
            users.into_values().map(|user| (user.name.clone(), Arc::new(user))).collect();
        let by_password = passwords.into_iter().map(|(it, name)| (it, Arc::clone(&by_name[name])));
        let logins = Logins::after(&history.guesses);
        Ok(Self { by_password: by_password.collect(), by_name, has_file: true, logins })
    }
}

impl FromStr for Users {
    /// Names the line and the word, and quotes neither: a password may have been put there.
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::parse(text, &mut UserHistory::default())
    }
}

/// What outlasts a reading of the file. It tells a user from an earlier one of the same name.
#[derive(Default)]
struct UserHistory {
    guesses: Arc<Guesses>,
    readings: u64,
    /// [`User::since`] of those who could log in at the last reading.
    since: BTreeMap<String, u64>,
}

impl UserHistory {
    fn record<'a>(&mut self, users: impl Iterator<Item = &'a mut User>) {
        self.readings += 1;
        let before = std::mem::take(&mut self.since);
        for user in users.filter(|user| user.has_password || user.is_open) {
            user.since = before.get(&user.name).copied().unwrap_or(self.readings);
            self.since.insert(user.name.clone(), user.since);
        }
    }
}

impl User {
    /// Checks that a user may have this name.
    ///
    /// # Errors
    /// The rule for names.
    pub fn check_name(name: &str) -> Result<(), &'static str> {
        check_name(name).or(Err("a user's name has letters, digits and . _ - only"))
    }

    /// The user's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether the user has at least one password.
    #[must_use]
    pub fn has_password(&self) -> bool {
        self.has_password
    }

    /// Whether a client may be this user without a password.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// The user's grants, as the file lists them.
    #[must_use]
    pub fn grants(&self) -> &[Grant] {
        &self.grants
    }

    /// The user's rights in a namespace. For [`EVERY_NAMESPACE`], those that were granted on all.
    #[must_use]
    pub fn rights_in(&self, namespace: &str) -> Rights {
        let applies = |it: &&Grant| it.namespace == namespace || it.namespace == EVERY_NAMESPACE;
        self.grants.iter().filter(applies).fold(Rights::NONE, |all, grant| all | grant.rights)
    }

    /// Its rights on the key, queue or topic `name` in a namespace, and on all whose names begin so but for the keys of queues.
    #[must_use]
    pub fn rights_on(&self, namespace: &str, name: &[u8]) -> Rights {
        let is_own = name.starts_with(OWN_KEYS.as_bytes());
        let covers = |prefix: &str| {
            name.starts_with(prefix.as_bytes())
                && !(is_own && (1..OWN_KEYS.len()).contains(&prefix.len()))
        };
        let applies = |it: &&Grant| it.prefix_in(namespace).is_some_and(covers);
        self.grants.iter().filter(applies).fold(Rights::NONE, |all, grant| all | grant.rights)
    }

    /// The prefixes of its grants that have `rights` in a namespace. That of a grant on all names is empty.
    pub fn prefixes(&self, rights: Rights, namespace: &str) -> impl Iterator<Item = &str> {
        let grants = self.grants.iter().filter(move |it| it.rights.contains(rights));
        grants.filter_map(move |it| it.prefix_in(namespace))
    }

    pub(super) fn has_slow_hashes(&self) -> bool {
        !self.slow_hashes.is_empty()
    }

    /// Adds a word of the file. Returns it if it is the fast hash of a password.
    fn add(&mut self, word: &str) -> Result<Option<PasswordHash>, &'static str> {
        if let Some(digits) = word.strip_prefix(HASH_PREFIX) {
            self.has_password = true;
            return PasswordHash::from_hex(digits).map(Some).ok_or("a hash has 64 hex digits");
        }
        match word {
            NO_PASSWORD if self.name == DEFAULT_USER => self.is_open = true,
            NO_PASSWORD => return Err("only the user default can be without a password"),
            _ if word.starts_with("$argon2") => {
                self.slow_hashes.push(word.parse()?);
                self.has_password = true;
            }
            _ if word.contains(':') => self.grants.push(word.parse()?),
            _ => {
                return Err(
                    "expected sha256:HASH, $argon2id$…, a grant such as read,write:carts, or nopass",
                );
            }
        }
        Ok(None)
    }
}

impl PasswordHash {
    /// The hash of `password`.
    #[must_use]
    pub fn of(password: &[u8]) -> Self {
        Self(Sha256::digest(password).into())
    }

    /// A hash that tells all pairs apart.
    pub(super) fn of_pair(name: Option<&[u8]>, password: &[u8]) -> Self {
        let length = name.map_or(usize::MAX, <[u8]>::len).to_le_bytes();
        let named = Sha256::new().chain_update(length).chain_update(name.unwrap_or_default());
        Self(named.chain_update(password).finalize().into())
    }

    /// A new password of 192 random bits, and its hash.
    #[must_use]
    pub fn generate() -> (String, Self) {
        let password = hex(&rand::rng().random::<[u8; 24]>());
        let hash = Self::of(password.as_bytes());
        (password, hash)
    }

    fn from_hex(digits: &str) -> Option<Self> {
        let digits: Vec<_> = digits.chars().map(|it| it.to_digit(16)).collect::<Option<_>>()?;
        let byte = |pair: &[u32]| u8::try_from(pair[0] * 16 + pair.get(1)?).ok();
        let bytes: Vec<_> = digits.chunks(2).map(byte).collect::<Option<_>>()?;
        bytes.try_into().ok().map(Self)
    }
}

impl fmt::Display for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{HASH_PREFIX}{}", hex(&self.0))
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PasswordHash").finish_non_exhaustive()
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests;
