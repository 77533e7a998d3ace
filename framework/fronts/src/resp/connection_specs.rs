//! The rows of the commands that every Redis port has.

use super::flags::Flags;
use super::request::Request;
use super::spec::CommandGroup::{Connection, Server};
use super::spec::{CommandSpec, Need};
use crate::class::Class::Local;

const OPEN: &[Flags] = &[
    Flags::NOSCRIPT,
    Flags::LOADING,
    Flags::STALE,
    Flags::FAST,
    Flags::NO_AUTH,
    Flags::ALLOW_BUSY,
];
const TRIVIAL: &[Flags] = &[Flags::LOADING, Flags::STALE, Flags::FAST];

pub const AUTH: CommandSpec = CommandSpec::new("auth", -2)
    .built_in(Local, Connection, "1.0.0", OPEN)
    .with_summary("Logs in as a user.");
pub const CLIENT: CommandSpec = CommandSpec::new("client", -2)
    .built_in(Local, Connection, "2.4.0", &[Flags::NO_CATEGORY])
    .with_summary("Inspects and manages connections.");
pub const COMMAND: CommandSpec = CommandSpec::new("command", -1)
    .built_in(Local, Server, "2.8.13", &[Flags::LOADING, Flags::STALE])
    .with_summary("Returns information about commands.");
pub const ECHO: CommandSpec = CommandSpec::new("echo", 2)
    .built_in(Local, Connection, "1.0.0", TRIVIAL)
    .with_summary("Returns its argument.");
pub const HELLO: CommandSpec = CommandSpec::new("hello", -1)
    .built_in(Local, Connection, "6.0.0", OPEN)
    .with_summary("Chooses the protocol.");
pub const PING: CommandSpec = CommandSpec::new("ping", -1)
    .built_in(Local, Connection, "1.0.0", &[Flags::FAST])
    .with_summary("Answers.");
pub const QUIT: CommandSpec = CommandSpec::new("quit", -1)
    .built_in(Local, Connection, "1.0.0", OPEN)
    .with_summary("Closes the connection.");
pub const RESET: CommandSpec = CommandSpec::new("reset", 1)
    .built_in(Local, Connection, "6.2.0", OPEN)
    .with_summary("Resets the connection.");
pub const SELECT: CommandSpec = CommandSpec::new("select", 2)
    .built_in(Local, Connection, "1.0.0", TRIVIAL)
    .with_summary("Chooses a database, of which there is only 0.");

/// The rights that a request of `CLIENT` needs.
pub fn client_needs(request: &Request) -> Need {
    if has_subcommand(request, "KILL") || has_subcommand(request, "LIST") {
        return Need::Operate;
    }
    let hears_of_keys = request.iter().skip(3).any(|it| it.eq_ignore_ascii_case(b"BCAST"));
    if hears_of_keys { Need::Read } else { Need::Nothing }
}

/// Whether the word after the command's name is `name`, in any case.
pub fn has_subcommand(request: &Request, name: &str) -> bool {
    request.get(1).is_some_and(|given| given.eq_ignore_ascii_case(name.as_bytes()))
}
