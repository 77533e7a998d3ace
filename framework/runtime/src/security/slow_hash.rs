//! The salted, slow hash of a password that a person has chosen.

use std::fmt;
use std::str::FromStr;

use argon2::password_hash::phc::PasswordHash;
use argon2::{Algorithm, Argon2, Params, PasswordHasher, PasswordVerifier};
use rand::RngExt;

/// A file must not make a login take a node's memory, or a thread for long.
const MEMORY_KIB_MAX: u32 = 256 << 10;
const PASSES_MAX: u32 = 16;

/// An Argon2 hash. It displays and parses as it is written in the file of users: `$argon2id$v=19$m=19456,t=2,p=1$…`.
#[derive(Clone)]
pub struct SlowHash(PasswordHash);

impl SlowHash {
    /// Hashes `password` with Argon2id, under a new salt.
    #[must_use]
    pub fn of(password: &[u8]) -> Self {
        let salt: [u8; 16] = rand::rng().random();
        let hash = Argon2::default().hash_password_with_salt(password, &salt);
        Self(hash.expect("a password is shorter than 4 GiB"))
    }

    pub(super) fn is_of(&self, password: &[u8]) -> bool {
        Argon2::default().verify_password(password, &self.0).is_ok()
    }
}

impl FromStr for SlowHash {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_whole = |it: &PasswordHash| {
            it.salt.is_some() && it.hash.is_some() && Algorithm::new(it.algorithm.as_str()).is_ok()
        };
        let hash = PasswordHash::new(text).ok().filter(is_whole);
        let (params, hash) = hash
            .and_then(|it| Some((Params::try_from(&it).ok()?, it)))
            .ok_or("an Argon2 hash is $argon2id$v=19$m=…,t=…,p=…$SALT$HASH")?;
        match params.m_cost() <= MEMORY_KIB_MAX && params.t_cost() <= PASSES_MAX {
            true => Ok(Self(hash)),
            false => Err("an Argon2 hash has at most m=262144 and t=16"),
        }
    }
}

impl fmt::Display for SlowHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for SlowHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SlowHash").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hash_is_salted_and_read_back_only_whole_and_within_the_limits() {
        let [one, other] = [(); 2].map(|()| SlowHash::of(b"secret").to_string());
        assert_ne!(one, other);
        assert!(one.parse::<SlowHash>().unwrap().is_of(b"secret"));
        let cut = one.rsplit_once('$').unwrap().0.to_owned();
        let changed = [("m=19456", "m=9999999"), ("t=2", "t=99"), ("argon2id", "argon2x")];
        for wrong in changed.map(|(old, new)| one.replace(old, new)).into_iter().chain([cut]) {
            assert!(wrong.parse::<SlowHash>().is_err(), "{wrong}");
        }
    }
}
