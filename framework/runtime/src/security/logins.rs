//! Checks the passwords that clients send, so that guessing is slow and a right password is not.
//!
//! The guesses of one address are checked one at a time, and after some wrong ones only a few each second. A password that has
//! been right at that address skips the queue. So a client that logs in with each request waits neither for a guesser
//! behind the same proxy, nor for Argon2.

use std::collections::HashMap;
use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until};

use super::audit;
use super::users::{Login, PasswordHash, Users};
use crate::lock::lock;

/// After so many wrong passwords, an address waits so long for each further one.
const FREE_GUESSES: u32 = 10;
const PAUSE: Duration = Duration::from_millis(100);
/// After so long, a right password is checked and logged again.
const PROVEN_FOR: Duration = Duration::from_secs(3_600);
/// The most addresses, and the most right passwords, that are remembered.
const REMEMBERED_MAX: usize = 16_384;

/// Each slow hash takes a thread, and 19 MiB by default.
static SLOW_HASHES: Semaphore = Semaphore::const_new(2);

/// When the wrong passwords of an address will have been paid for. Its lock is the queue.
type Debt = Arc<tokio::sync::Mutex<Instant>>;

/// The wrong passwords, which outlast a change of the users.
#[derive(Default)]
pub(super) struct Guesses {
    debts: Mutex<HashMap<IpAddr, Debt>>,
    wrong: AtomicU64,
    delayed: AtomicU64,
}

/// What a node remembers of the logins to its current users.
#[derive(Default)]
pub(super) struct Logins {
    guesses: Arc<Guesses>,
    proven: Mutex<HashMap<(IpAddr, PasswordHash), (Login, Instant)>>,
}

impl Users {
    /// Checks the password of a client at `from`: that of the user `name`, or else a [token](Users::log_in_by_token).
    ///
    /// It waits if that address has sent many wrong ones, and never holds up the calling thread for a slow hash. A user's first
    /// login from an address in an hour is in the [audit log](audit).
    pub async fn authenticate(
        self: &Arc<Self>,
        from: SocketAddr,
        name: Option<&[u8]>,
        password: &[u8],
    ) -> Option<Login> {
        if !self.has_file() {
            return self.log_in(name?, password);
        }
        let (logins, source) = (self.logins(), source_of(from.ip()));
        let key = (source, PasswordHash::of_pair(name, password));
        if let Some(login) = logins.recall(&key) {
            return Some(login);
        }
        let mut paid_at = logins.guesses.debt_of(source).lock_owned().await;
        if let Some(login) = logins.recall(&key) {
            return Some(login);
        }
        let wait = paid_at.duration_since(Instant::now()).saturating_sub(PAUSE * FREE_GUESSES);
        if !wait.is_zero() {
            logins.guesses.delayed.fetch_add(1, Ordering::Relaxed);
            sleep_until(Instant::now() + wait).await;
        }
        // A guess is paid for in advance, or its client would leave as soon as it could tell that it was wrong.
        let before = *paid_at;
        *paid_at = before.max(Instant::now()) + PAUSE;
        let Some(login) = self.check(name, password).await else {
            logins.guesses.wrong.fetch_add(1, Ordering::Relaxed);
            return None;
        };
        // The open default user takes any password, and may have a real one too.
        if login.has_password {
            *paid_at = before;
            audit::logged_in(from, login.user.name());
        }
        logins.remember(key, login.clone());
        Some(login)
    }

    async fn check(self: &Arc<Self>, name: Option<&[u8]>, password: &[u8]) -> Option<Login> {
        let Some(name) = name else { return self.log_in_by_token(password) };
        if !self.find(name)?.has_slow_hashes() {
            return self.log_in(name, password);
        }
        let (permit, users) = (SLOW_HASHES.acquire().await, Arc::clone(self));
        let (name, password) = (name.to_vec(), password.to_vec());
        let check = move || (users.log_in(&name, &password), permit).0;
        tokio::task::spawn_blocking(check).await.ok()?
    }
}

impl Logins {
    pub fn after(guesses: &Arc<Guesses>) -> Self {
        Self { guesses: Arc::clone(guesses), proven: Mutex::default() }
    }

    /// How many passwords were wrong, and how many have had to wait.
    pub fn counts(&self) -> [u64; 2] {
        [&self.guesses.wrong, &self.guesses.delayed].map(|it| it.load(Ordering::Relaxed))
    }

    fn recall(&self, key: &(IpAddr, PasswordHash)) -> Option<Login> {
        let proven = lock(&self.proven);
        proven.get(key).filter(|(_, at)| at.elapsed() < PROVEN_FOR).map(|(it, _)| it.clone())
    }

    fn remember(&self, key: (IpAddr, PasswordHash), login: Login) {
        let mut proven = lock(&self.proven);
        if proven.len() == REMEMBERED_MAX {
            proven.clear();
        }
        proven.insert(key, (login, Instant::now()));
    }
}

impl fmt::Debug for Logins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Logins").finish_non_exhaustive()
    }
}

impl Guesses {
    fn debt_of(&self, source: IpAddr) -> Debt {
        let mut debts = lock(&self.debts);
        if debts.len() >= REMEMBERED_MAX {
            debts.retain(|_, debt| Arc::strong_count(debt) > 1);
        }
        Arc::clone(debts.entry(source).or_insert_with(|| Arc::new(Instant::now().into())))
    }
}

/// A host has a whole network of IPv6 addresses.
fn source_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(it) => Ipv6Addr::from_bits(it.to_bits() >> 64 << 64).into(),
        it @ IpAddr::V4(_) => it,
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;

    use super::*;
    use crate::security::SlowHash;

    fn users() -> Arc<Users> {
        Arc::new(format!("ann {}", PasswordHash::of(b"right")).parse().unwrap())
    }

    async fn time_of(users: &Arc<Users>, from: &str, password: &str) -> (bool, Duration) {
        let began = Instant::now();
        let login = users.authenticate(from.parse().unwrap(), Some(b"ann"), password.as_bytes());
        (login.await.is_some(), began.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn guesses_from_one_network_are_slow_and_counted_however_many_come_at_once() {
        let (users, began) = (users(), Instant::now());
        let from = Vec::from_iter((1..=111).map(|host| format!("[2001:db8::{host}]:1")));
        join_all(from.iter().map(|from| time_of(&users, from, "wrong"))).await;
        assert_eq!((began.elapsed(), users.logins().counts()), (100 * PAUSE, [111, 100]));
        assert_eq!(time_of(&users, &from[0], "right").await, (true, PAUSE), "it would tell");
        assert_eq!(time_of(&users, "[2001:db9::1]:1", "right").await, (true, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn a_password_that_has_been_right_does_not_wait_for_guesses_from_its_address() {
        let users = users();
        time_of(&users, "192.0.2.1:1", "right").await;
        let tries = (0..=50).map(|at| if at < 50 { "wrong" } else { "right" });
        let times = join_all(tries.map(|it| time_of(&users, "192.0.2.1:2", it))).await;
        assert_eq!((times[49].0, times[50]), (false, (true, Duration::ZERO)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_right_password_does_not_pay_for_the_wrong_ones() {
        let users = users();
        join_all((0..20).map(|_| time_of(&users, "192.0.2.1:1", "wrong"))).await;
        assert!(time_of(&users, "192.0.2.1:1", "right").await.0);
        let began = Instant::now();
        join_all((0..10).map(|_| time_of(&users, "192.0.2.1:1", "wrong"))).await;
        assert_eq!(began.elapsed(), 9 * PAUSE);
    }

    #[tokio::test]
    async fn a_slow_hash_is_checked_beside_the_calling_thread_and_only_with_its_name() {
        let users = Arc::new(format!("ann {}", SlowHash::of(b"right")).parse().unwrap());
        let is_first = tokio::select! {
            biased;
            _ = time_of(&users, "192.0.2.1:1", "wrong") => true,
            () = std::future::ready(()) => false,
        };
        assert!(!is_first);
        assert!(time_of(&users, "192.0.2.1:1", "right").await.0);
        assert!(!time_of(&users, "192.0.2.1:1", "Right").await.0);
        assert!(users.authenticate("192.0.2.1:1".parse().unwrap(), None, b"right").await.is_none());
    }
}
