//! A user's program for each release, which uses all that the release has offered. Nothing runs it: a change that
//! would break a user fails to compile it.
//!
//! It is broken by a removed or moved item, a changed signature, a new variant or field of a closed type, a new
//! bound or required item of a trait, and a future that can no longer be sent.
//!
//! CONTRIBUTING.md says what is offered, and how to grow it without a break. These modules are not offered. A type of theirs is
//! still pinned if it is exported elsewhere or stands in an offered signature, unless it is a message between actors.
//!
//! - `peer-ring-core`: `actor`, `app::seen`, `change`, `clocks`, `coordinator`, `failure`, `handoff`, `hlc`, `identity`,
//!   `membership`, `millis`, `panic`, `peer`, `planted`, `rare`, `record`, `replica`, `storage`, `view`, `wiring`;
//!   `node_status`, `paxos` and `reconfigurator` in `reconfiguration`.
//! - `peer-ring-sim`, `peer-ring-sim-core`: `faults`, `plan`, `schedule`, `story`, `world`; the modules in `run`; those in
//!   `check` but `linearizable`.
//! - All modules of `peer-ring-proto`, `peer-ring-storage`, `peer-ring-discovery-core` and the simulator's subjects.

#![allow(warnings, clippy::all, reason = "generated code that is never called")]

/// A user's type, which has the traits of `Inner` and no others.
macro_rules! own {
    () => {
        struct Own<Inner, Associated>(Inner, std::marker::PhantomData<fn() -> Associated>);

        impl<Inner: Clone, Associated> Clone for Own<Inner, Associated> {
            fn clone(&self) -> Self {
                panic!()
            }
        }

        impl<Inner: std::fmt::Debug, Associated> std::fmt::Debug for Own<Inner, Associated> {
            fn fmt(&self, _: &mut std::fmt::Formatter) -> std::fmt::Result {
                panic!()
            }
        }
    };
}

mod at_81d00dc {
    include!("81d00dc.rs");
}
