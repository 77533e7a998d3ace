//! Ports and addresses that no other test of this process gets.
//!
//! The ports are below the ephemeral range, where any connection could take one before its server listens.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU8, AtomicU32, Ordering};

use tokio::net::TcpSocket;

const FIRST: u32 = 12_000;
const COUNT: u32 = 20_000;

/// The first of `count` free ports in a row.
pub fn free(count: u16) -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let draw = || {
        let offset = std::process::id() * 97 + NEXT.fetch_add(count.into(), Ordering::Relaxed);
        u16::try_from(FIRST + offset % COUNT).unwrap()
    };
    let mut firsts = std::iter::repeat_with(draw).take(1_000);
    firsts.find(|first| (*first..first + count).all(is_free)).expect("there are free ports")
}

/// One free port.
pub fn free_port() -> u16 {
    free(1)
}

/// A free port of 127.0.0.1.
pub fn free_address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, free_port()).into()
}

/// Loopback addresses, so that each node can have its default ports.
pub fn ips(count: usize) -> Vec<String> {
    static NEXT: AtomicU8 = AtomicU8::new(0);
    let (run, test) = (std::process::id() % 200 + 20, NEXT.fetch_add(1, Ordering::Relaxed));
    (1..=count).map(|node| format!("127.{run}.{test}.{node}")).collect()
}

/// The probe does not listen: a child that another test is starting would hold the port until its `exec`.
fn is_free(port: u16) -> bool {
    let probe = TcpSocket::new_v4().unwrap();
    probe.set_reuseaddr(true).unwrap();
    probe.bind((Ipv4Addr::LOCALHOST, port).into()).is_ok()
}
