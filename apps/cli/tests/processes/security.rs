//! Whom a node lets in: peers by their certificates, clients by their passwords and rights.

mod logins;
mod prefixes;
mod tls;
mod users;

use std::path::Path;

use crate::harness::binary::run;

/// Runs a command that must succeed, and returns what it prints. `line` is split at spaces.
fn succeed(line: &str) -> String {
    let (code, said) = run(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, Some(0), "{line}: {said}");
    said.trim().to_owned()
}

/// Runs a command that must fail, and checks what it says.
fn fail(line: &str, says: &str) {
    let (code, said) = run(&line.split(' ').collect::<Vec<_>>());
    assert!(code != Some(0) && said.contains(says), "{line}: {code:?}: {said}");
}

/// Adds a user or a password to `folder/users`, and returns the password.
pub fn add_user(folder: &Path, name_and_grants: &str) -> String {
    succeed(&format!("user {name_and_grants} --file {}/users", folder.display()))
}
