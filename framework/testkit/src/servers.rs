//! The servers that tests talk to: Debian's own programs, and doubles where there is none to install.
//!
//! A test that needs a missing program is skipped, and says so. With `PEER_RING_REQUIRE_SERVERS=1` or
//! `PEER_RING_NO_SKIP` it fails instead.

#[cfg(feature = "doubles")]
pub mod dns;
pub mod etcd;
#[cfg(feature = "doubles")]
pub mod kubernetes;
pub mod proxy;
pub mod redis;
pub mod zookeeper;

use std::path::PathBuf;

/// Whether a program is installed, so that the test may go on.
pub fn is_there(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).any(|folder| folder.join(program).is_file());
    may_go_on(found, program)
}

fn may_go_on(found: bool, what: &str) -> bool {
    let is_required = std::env::var_os("PEER_RING_NO_SKIP").is_some()
        || std::env::var("PEER_RING_REQUIRE_SERVERS").is_ok_and(|value| value == "1");
    assert!(found || !is_required, "{what} is not installed");
    if !found {
        eprintln!("skipped: {what} is not installed");
    }
    found
}

/// A new folder, deleted when the returned guard is dropped.
fn folder() -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_owned();
    (folder, path)
}
