//! `CLIENT`: sets a client's attributes and reports on other clients.
//!
//! This front never blocks or pauses a client. Subcommands that end such a state succeed.
//! Subcommands that start one are rejected, so that no client relies on an effect that never
//! happens.

use super::clients::{Clients, RegisteredClient, checked_name};
use super::front::RedisFront;
use super::help::{Usage, write_help};
use super::kill::write_kill;
use crate::resp::arguments::{integer, quoted};
use crate::resp::refusal::Refusal;
use crate::resp::reply::Writer;
use crate::resp::request::Request;

/// The subcommands, with their names in Redis's errors and their arity. The arity counts the
/// command and subcommand names; a negative arity is a minimum.
pub(super) const SUBCOMMANDS: [(&str, &str, i8); 18] = [
    ("ID", "client|id", 2),
    ("GETNAME", "client|getname", 2),
    ("SETNAME", "client|setname", 3),
    ("SETINFO", "client|setinfo", 4),
    ("INFO", "client|info", 2),
    ("LIST", "client|list", -2),
    ("HELP", "client|help", 2),
    ("NO-EVICT", "client|no-evict", 3),
    ("NO-TOUCH", "client|no-touch", 3),
    ("REPLY", "client|reply", 3),
    ("PAUSE", "client|pause", -3),
    ("UNPAUSE", "client|unpause", 2),
    ("UNBLOCK", "client|unblock", -3),
    ("TRACKING", "client|tracking", -3),
    ("TRACKINGINFO", "client|trackinginfo", 2),
    ("GETREDIR", "client|getredir", 2),
    ("CACHING", "client|caching", 3),
    ("KILL", "client|kill", -3),
];

const HELP: [Usage; 16] = [
    ("CACHING YES | NO", "Whether the next read is cached, with OPTIN or OPTOUT."),
    ("GETNAME", "The name of this connection."),
    ("GETREDIR", "The ID of the connection that gets its invalidations."),
    ("HELP", "This text."),
    ("ID", "The ID of this connection."),
    ("INFO", "Details of this connection."),
    ("KILL address", "Closes the connection from that address."),
    (
        "KILL [ID id] [ADDR address] [LADDR address] [TYPE type] [USER name] [SKIPME yes | no]",
        "Ends some.",
    ),
    ("LIST [ID id ... | TYPE type]", "Details of all connections, or of those selected."),
    ("NO-EVICT ON | OFF", "No effect: no client is ever evicted."),
    ("NO-TOUCH ON | OFF", "No effect: reading a key leaves no trace."),
    ("REPLY ON", "No effect: every request is answered."),
    ("SETINFO LIB-NAME | LIB-VER text", "Says which library the client uses."),
    ("SETNAME name", "Gives this connection a name."),
    (
        "TRACKING ON | OFF [REDIRECT id] [BCAST] [PREFIX prefix ...] [OPTIN] [OPTOUT] [NOLOOP]",
        "Turns client-side caching on or off.",
    ),
    ("TRACKINGINFO", "The settings of its client-side caching."),
];

/// Answers `CLIENT`.
///
/// # Errors
/// [`Refusal`] if the request is rejected. No reply has been written.
pub fn write_client(
    request: &Request,
    client: &RegisteredClient,
    front: &RedisFront,
    writer: &mut Writer<'_>,
) -> Result<(), Refusal> {
    let given = request.get(1).unwrap_or_default();
    let is_given = |row: &(&str, &str, i8)| given.eq_ignore_ascii_case(row.0.as_bytes());
    let Some(at) = SUBCOMMANDS.iter().position(is_given) else {
        let given = quoted(given);
        return Err(Refusal::UnknownSubcommand { command: "CLIENT", given });
    };
    client.asks_for(at);
    let (subcommand, command, arity) = SUBCOMMANDS[at];
    let wanted = usize::from(arity.unsigned_abs());
    if request.count() < wanted || (arity > 0 && request.count() > wanted) {
        return Err(Refusal::WrongArity { command });
    }
    let argument = request.get(2).unwrap_or_default();
    let is = |word: &str| argument.eq_ignore_ascii_case(word.as_bytes());
    match subcommand {
        "ID" => writer.integer(i64::try_from(client.id()).unwrap_or(i64::MAX)),
        "GETNAME" => match client.name() {
            name if name.is_empty() => writer.null(),
            name => writer.bulk(name.as_bytes()),
        },
        "SETNAME" => {
            client.set_name(checked_name(argument)?);
            writer.simple("OK");
        }
        "SETINFO" => {
            set_info(client, argument, request.get(3).unwrap_or_default())?;
            writer.simple("OK");
        }
        "INFO" => writer.verbatim(&client.line()),
        "LIST" => writer.verbatim(&list(request, &front.clients)?),
        "HELP" => write_help(request, command, &HELP, writer)?,
        "NO-EVICT" | "NO-TOUCH" if is("on") || is("off") => writer.simple("OK"),
        "REPLY" if is("on") => writer.simple("OK"),
        "TRACKING" => {
            let tracking = client.tracking().after(request)?;
            if tracking.needs_history() {
                return Err(unsupported(
                    "CLIENT TRACKING with BCAST or REDIRECT in a namespace without a history",
                ));
            }
            client.set_tracking(tracking);
            writer.simple("OK");
        }
        "UNPAUSE" => writer.simple("OK"),
        "REPLY" if is("off") || is("skip") => return Err(unsupported("CLIENT REPLY OFF")),
        "NO-EVICT" | "NO-TOUCH" | "REPLY" => return Err(Refusal::Syntax),
        "PAUSE" => match integer(argument).map_err(|_| Refusal::TimeoutNotAnInteger)? {
            0 => writer.simple("OK"),
            _ => return Err(unsupported("CLIENT PAUSE")),
        },
        "UNBLOCK" => {
            if u64::try_from(integer(argument)?).is_ok_and(|id| front.clients.is_blocked(id)) {
                return Err(unsupported("CLIENT UNBLOCK"));
            }
            writer.integer(0);
        }
        "TRACKINGINFO" => client.tracking().write_info(writer),
        "GETREDIR" => writer.integer(client.tracking().redirection()),
        "CACHING" => {
            client.tracking().check_caching(argument)?;
            writer.simple("OK");
        }
        // Only KILL remains.
        _ => write_kill(request, client, front, writer)?,
    }
    Ok(())
}

fn unsupported(command: &'static str) -> Refusal {
    Refusal::Unsupported { command }
}

/// The clients that `LIST` asks for, a line each.
fn list(request: &Request, clients: &Clients) -> Result<String, Refusal> {
    let given = |at: usize| request.get(at).unwrap_or_default();
    let is = |at: usize, word: &str| given(at).eq_ignore_ascii_case(word.as_bytes());
    match request.count() {
        2 => Ok(clients.list(|_| true)),
        4 if is(2, "TYPE") => {
            let others = ["master", "replica", "slave"];
            match is(3, "normal") || is(3, "pubsub") {
                true => Ok(clients.list(|client| client.is_subscribed() == is(3, "pubsub"))),
                false if others.iter().any(|kind| is(3, kind)) => Ok(String::new()),
                false => Err(Refusal::UnknownClientType { given: quoted(given(3)) }),
            }
        }
        4.. if is(2, "ID") => {
            let ids = request.iter().skip(3).map(|id| u64::try_from(integer(id).ok()?).ok());
            let ids = ids.collect::<Option<Vec<_>>>().ok_or(Refusal::InvalidClientId)?;
            Ok(clients.list(|client| ids.contains(&client.id())))
        }
        _ => Err(Refusal::Syntax),
    }
}

fn set_info(client: &RegisteredClient, attribute: &[u8], value: &[u8]) -> Result<(), Refusal> {
    let is = |name: &str| attribute.eq_ignore_ascii_case(name.as_bytes());
    if is("lib-name") {
        let problem = Refusal::ClientAttributeValue { name: "lib-name" };
        client.set_library(checked_name(value).map_err(|_| problem)?);
    } else if is("lib-ver") {
        let problem = Refusal::ClientAttributeValue { name: "lib-ver" };
        client.set_library_version(checked_name(value).map_err(|_| problem)?);
    } else {
        return Err(Refusal::ClientAttribute { given: quoted(attribute) });
    }
    Ok(())
}
