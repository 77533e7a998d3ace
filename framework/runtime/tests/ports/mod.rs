//! Addresses for nodes that are told where their peers will listen.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicU32, Ordering};

/// An unused address, which no other test of this process gets. Its port is below the ephemeral
/// range, where any connection could take it before the node listens.
pub fn free_address() -> SocketAddr {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let port =
        || 12_000 + (std::process::id() * 97 + NEXT.fetch_add(1, Ordering::Relaxed)) % 18_000;
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, u16::try_from(port).ok()?)).ok();
    std::iter::repeat_with(port).take(1_000).find_map(bind).unwrap().local_addr().unwrap()
}
