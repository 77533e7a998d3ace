//! Former module names, kept as aliases.

macro_rules! former {
    ($($name:ident is $($now:ident)::+;)*) => {
        $(
            #[doc = concat!("It is `", stringify!($($now)::+), "`.")]
            #[deprecated(note = "the module has moved: see its first line")]
            pub mod $name {
                pub use peer_ring_sim_core::$($now)::+::*;
            }
        )*
    };
}

former! {
    ask is subject::ask;
    budget is faults::budget;
    clients is run::clients;
    cluster is world::cluster;
    determinism is run::determinism;
    diagram is story::diagram;
    explain is story::explain;
    journal is subject::journal;
    random is world::random;
    shrink is schedule::shrink;
    source is world::source;
    swarm is run::swarm;
    time is world::time;
    timetable is faults::timetable;
    trace is world::trace;
}

/// Now `story::flight`. The key-value store's formatter is in `store`.
#[deprecated(note = "the module has moved: see its first line")]
pub mod flight {
    pub use peer_ring_sim_core::story::flight::*;
    pub use peer_ring_sim_kv::KvLexicon;
}

/// Now `store::history`.
#[deprecated(note = "the module has moved: see its first line")]
pub mod history {
    pub use peer_ring_sim_kv::history::*;
}
