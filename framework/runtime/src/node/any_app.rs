//! The app of a handle that is for the node as a whole.

use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;
use serde::{Deserialize, Serialize};

/// Stands for all apps of a node. It has no command, and no shard runs it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct AnyApp;

/// A command that cannot be made.
#[derive(Serialize, Deserialize)]
pub enum NoCommand {}

impl App for AnyApp {
    const NAME: &'static str = "any";
    type Command = NoCommand;
    type Reply = ();

    fn key(command: &NoCommand) -> Key {
        match *command {}
    }

    fn plan(&self, command: &NoCommand) -> Plan {
        match *command {}
    }

    fn handle(&mut self, _: &mut Records<'_>, command: NoCommand) {
        match command {}
    }
}
