//! A handler's panic is found, shrunk, reported, and printed once.
//!
//! The panic hook is process-wide, so this test has its own process.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

use std::panic::set_hook;
use std::sync::atomic::{AtomicU32, Ordering};

use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;
use peer_ring_sim::Simulation;

/// Has 8 drawers, and is asked for a ninth.
#[derive(Clone)]
struct Drawers;

impl App for Drawers {
    const NAME: &'static str = "drawers";
    type Command = u8;
    type Reply = u8;

    fn key(_: &u8) -> Key {
        Key::new(b"drawers")
    }

    fn plan(&self, _: &u8) -> Plan {
        Plan::primary(3, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, drawer: u8) -> u8 {
        assert!(drawer < 8, "there is no drawer {drawer}");
        records.put_as("last", &drawer);
        drawer
    }
}

#[test]
fn the_panic_of_a_handler_is_printed_once() {
    static PRINTED: AtomicU32 = AtomicU32::new(0);
    set_hook(Box::new(|_| {
        PRINTED.fetch_add(1, Ordering::Relaxed);
    }));
    let found = Simulation::new(1)
        .app(Drawers)
        .workload(|draw| u8::try_from(draw.below(9)).unwrap())
        .find();
    let found = found.unwrap();
    assert!(found.violation.text.contains("there is no drawer 8, at "), "{found}");
    assert!(found.violation.text.contains("panics.rs:"), "{found}");
    assert_eq!(PRINTED.load(Ordering::Relaxed), 1);
}
