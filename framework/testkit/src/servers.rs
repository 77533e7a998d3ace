//! Programs of Debian that tests start, and free ports for them.

use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicU32, Ordering};

/// Whether a program is installed. A test that needs one is skipped without it and says so; with
/// PEER_RING_NO_SKIP or PEER_RING_REQUIRE_SERVERS=1 it fails instead.
pub fn is_there(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).any(|folder| folder.join(program).is_file());
    may_go_on(found, program)
}

/// Whether what is needed was found; see [`is_there`].
pub fn may_go_on(found: bool, what: &str) -> bool {
    let is_required = std::env::var_os("PEER_RING_NO_SKIP").is_some()
        || std::env::var("PEER_RING_REQUIRE_SERVERS").is_ok_and(|value| value == "1");
    assert!(found || !is_required, "{what} is not installed");
    if !found {
        eprintln!("skipped: {what} is not installed");
    }
    found
}

/// An unused port, which no other test of this process gets. It is below the ephemeral range,
/// where any connection could take it before the program listens. The harness of the binary's tests
/// takes the ports below these.
pub fn free_port() -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let port = || 30_000 + (std::process::id() * 97 + NEXT.fetch_add(1, Ordering::Relaxed)) % 2_700;
    let mut ports = std::iter::repeat_with(|| u16::try_from(port()).unwrap()).take(1_000);
    ports.find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok()).unwrap()
}

/// A new folder, deleted when the returned guard is dropped.
pub fn folder() -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_owned();
    (folder, path)
}

/// Sends a signal, such as `-STOP`, to a process that a test started.
pub fn signal(process: &Child, signal: &str) {
    let sent = Command::new("kill").args([signal, &process.id().to_string()]).status().unwrap();
    assert!(sent.success(), "kill {signal}");
}
