//! A whole server for an app of your own: counters that lose no increment, over HTTP.
//!
//! ```sh
//! cargo run -p peer-ring-examples --bin server -- dev
//! curl 127.0.0.1:7501/v1/counters/ask -d '{"name": "hits", "by": 2}'
//! ```

use std::process::ExitCode;

use peer_ring::{App, Key, Plan, Records};
use peer_ring_server::{Server, json_api};
use serde::{Deserialize, Serialize};

#[derive(Clone)]
struct Counters;

#[derive(Serialize, Deserialize)]
struct Add {
    name: String,
    by: u64,
}

impl App for Counters {
    const NAME: &'static str = "counters";
    const POSITION: Option<fn(&[u8]) -> Key> = Some(Key::new);
    type Command = Add;
    type Reply = u64;

    fn key(command: &Add) -> Key {
        Key::from(&command.name)
    }

    fn plan(&self, _: &Add) -> Plan {
        Plan::change(3)
    }

    fn handle(&mut self, records: &mut Records<'_>, Add { name, by }: Add) -> u64 {
        let total = records.get_as::<u64>(&name).unwrap_or(0).saturating_add(by);
        records.put_as(&name, &total);
        total
    }
}

fn main() -> ExitCode {
    Server::new().app(Counters).routes("counters", json_api::<Counters>).main()
}
