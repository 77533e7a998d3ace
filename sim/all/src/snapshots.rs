//! [Snapshots](peer_ring_core::backup) in the simulator: clients count up counters in many partitions, and take snapshots.
//!
//! Each value of a counter has its time, so the journal tells whether a snapshot's values were ever there together.

mod claims;
mod taking;

use std::fmt;

use peer_ring_core::app::{App, Apps, Plan, Records, decode};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::key::Key;
use peer_ring_sim_core::Stream;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story::{Claims, Words};
use peer_ring_sim_core::subject::dialogue::Dialogue;
use peer_ring_sim_core::subject::{Asking, Caller, JournalOf, Sizes, Subject, ask};

use taking::Taking;

/// The planted bugs of snapshots, each with the claims that may find it. See `peer_ring_sim::planted`.
pub const BUGS: &[(&str, &[&str])] = &[
    ("snapshot-without-a-barrier", &[claims::ONE_MOMENT]),
    ("snapshot-outlives-its-ballot", &[claims::ONE_MOMENT, claims::UNCHANGING]),
    ("snapshot-keeps-no-old-values", &[claims::ONE_MOMENT, claims::UNCHANGING]),
];

const COUNTERS: u8 = 6;

/// Snapshots as a subject.
#[derive(Clone, Copy, Debug)]
pub struct Snapshots;

/// The counters' replica count.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    n: u8,
}

/// What a client does.
#[derive(Clone, Copy, Debug)]
pub enum Call {
    /// It adds one to this counter.
    Add(u8),
    /// It takes a snapshot with a hold of so many milliseconds, and reads it twice.
    Snapshot(u32),
}

/// The values of all counters.
pub type Values = [u64; COUNTERS as usize];

/// The answer to a call.
#[derive(Clone, Debug)]
pub enum Reply {
    /// The counter's new value.
    Added(u64),
    /// Each reading of a snapshot that was completed before it ended, or was lost.
    Read(Vec<Values>),
}

/// Counters with so many replicas.
#[derive(Clone, Copy)]
struct Counters(u8);

impl App for Counters {
    const NAME: &'static str = "counters";
    const POSITION: Option<fn(&[u8]) -> Key> = Some(Key::new);
    type Command = u8;
    type Reply = u64;

    fn key(counter: &u8) -> Key {
        Key::new(&[*counter])
    }

    fn plan(&self, _: &u8) -> Plan {
        Plan::change(self.0)
    }

    fn handle(&mut self, records: &mut Records<'_>, counter: u8) -> u64 {
        let value = records.get_as::<u64>([counter]).unwrap_or(0) + 1;
        records.put_as([counter], &value);
        value
    }
}

impl Subject for Snapshots {
    type Call = Call;
    type Reply = Reply;
    type Settings = Settings;
    type Memory = ();

    fn name(&self) -> &str {
        "snapshots"
    }

    fn draw(&self, stream: &mut Stream) -> (Sizes, Settings) {
        let (founders, n) = *stream.pick(&[(1, 1), (3, 3), (3, 3), (3, 3), (4, 3), (5, 5)]);
        let (nodes, shards) = (founders + *stream.pick(&[0, 0, 1, 2]), *stream.pick(&[1, 2]));
        (Sizes { nodes, founders, replicas: n, shards }, Settings { n })
    }

    fn caller<'a>(&'a self, _: &'a Settings, stream: &mut Stream) -> Caller<'a, Call> {
        let one_in = *stream.pick(&[4, 10, 25]);
        Box::new(move |stream| match stream.below(one_in) {
            0 => Call::Snapshot(*stream.pick(&[0, 5, 50, 150])),
            _ => Call::Add(u8::try_from(stream.below(COUNTERS.into())).expect("they are few")),
        })
    }

    fn apps(&self, settings: &Settings) -> Apps {
        let mut apps = Apps::new();
        apps.add(Counters(settings.n)).expect("it is the first");
        apps
    }

    fn needs_newest_wire(&self, _: &Settings) -> bool {
        true
    }

    fn may_wait(&self, _: &Call) -> bool {
        true
    }

    fn dialogue(&self, settings: &Settings, call: &Call) -> Option<Box<dyn Dialogue<Reply>>> {
        match *call {
            Call::Add(_) => None,
            Call::Snapshot(hold_ms) => Some(Box::new(Taking::new(settings.n, hold_ms))),
        }
    }

    fn ask(&self, settings: &Settings, call: &Call, asking: Asking<'_, Reply>) -> Ask {
        let Call::Add(counter) = call else { unreachable!("a snapshot is a dialogue") };
        ask::of(&Counters(settings.n), counter, asking.timeout)
    }

    fn read_reply(&self, _: &Call, reply: &[u8]) -> Reply {
        Reply::Added(decode(reply).expect("the app answers in its own encoding"))
    }

    fn judge(&self, _: &Settings, journal: &JournalOf<Self>) -> Result<(), Violation> {
        claims::check(journal)
    }

    fn write_call(&self, call: &Call) -> String {
        match call {
            Call::Add(counter) => format!("add {counter}"),
            Call::Snapshot(hold_ms) => format!("snapshot {hold_ms}"),
        }
    }

    fn read_call(&self, words: &str) -> Result<Call, String> {
        let call = match words.split_once(' ') {
            Some(("add", it)) => it.parse().ok().filter(|it| *it < COUNTERS).map(Call::Add),
            Some(("snapshot", it)) => it.parse().ok().map(Call::Snapshot),
            Some(_) | None => None,
        };
        call.ok_or(format!("'{words}' is neither add COUNTER nor snapshot HOLD_MS"))
    }

    fn read_settings(&self, words: &str) -> Result<Settings, String> {
        let n = words.strip_prefix("n=").and_then(|n| n.parse().ok()).filter(|n| *n > 0);
        n.map(|n| Settings { n }).ok_or(format!("'{words}' is not n=COUNT"))
    }

    fn write_reply(&self, reply: &Reply) -> String {
        match reply {
            Reply::Added(value) => value.to_string(),
            Reply::Read(readings) => format!("{readings:?}"),
        }
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Box::new(*self)
    }
}

impl Words for Snapshots {
    fn claims(&self) -> Claims {
        claims::ALL
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n={}", self.n)
    }
}
