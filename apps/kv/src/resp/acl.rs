//! `ACL`: shows the users. Only their file changes them.

use peer_ring::security::{Rights, User};
use peer_ring_fronts::redis::catalogue::{CATEGORIES, commands_in};
use peer_ring_fronts::redis::clients::RegisteredClient;
use peer_ring_fronts::redis::front::RedisFront;
use peer_ring_fronts::redis::help::{Usage, write_help};
use peer_ring_fronts::resp::arguments::quoted;
use peer_ring_fronts::resp::refusal::Refusal;
use peer_ring_fronts::{Request, Writer};
use peer_ring_kv_core::resp::refusal::RequestRefusal;

const HELP: [Usage; 5] = [
    ("CAT [category]", "The categories of commands, or the commands in one."),
    ("HELP", "This text."),
    ("LIST", "Each user with its rights in this namespace, without its passwords."),
    ("USERS", "The names of all users."),
    ("WHOAMI", "The user of this connection."),
];

/// Answers `ACL`.
///
/// # Errors
/// [`RequestRefusal`] if the request is rejected. No reply has been written.
pub(super) fn write_acl(
    request: &Request,
    client: &RegisteredClient,
    front: &RedisFront,
    writer: &mut Writer<'_>,
) -> Result<(), RequestRefusal> {
    let (given, users) = (request.get(1).unwrap_or_default(), front.users.current());
    let wrong_arity = |command| Err(Refusal::WrongArity { command }.into());
    match (&given.to_ascii_uppercase()[..], request.count()) {
        (b"WHOAMI", 2) => writer.bulk(client.user().as_bytes()),
        (b"USERS", 2) => write_all(users.iter().map(User::name), writer),
        (b"LIST", 2) => write_all(users.iter().map(|it| rules(it, front.namespace.name())), writer),
        (b"CAT", 2) => write_all(CATEGORIES.iter().map(|it| &it[1..]), writer),
        (b"CAT", 3) => {
            let category = request.get(2).unwrap_or_default();
            let all = front.all_commands();
            let commands = commands_in(category, &all);
            if commands.is_empty() {
                let given = quoted(category);
                return Err(RequestRefusal::UnknownCategory { given });
            }
            write_all(commands.iter().map(|spec| spec.name), writer);
        }
        (b"HELP", _) => write_help(request, "acl|help", &HELP, writer)?,
        (b"WHOAMI", _) => return wrong_arity("acl|whoami"),
        (b"USERS", _) => return wrong_arity("acl|users"),
        (b"LIST", _) => return wrong_arity("acl|list"),
        (b"CAT", _) => return wrong_arity("acl|cat"),
        (b"SETUSER" | b"DELUSER" | b"LOAD" | b"SAVE", _) => {
            return Err(RequestRefusal::UsersAreFixed);
        }
        _ => {
            let given = quoted(given);
            return Err(Refusal::UnknownSubcommand { command: "ACL", given }.into());
        }
    }
    Ok(())
}

fn write_all(texts: impl Iterator<Item = impl AsRef<str>>, writer: &mut Writer<'_>) {
    let texts: Vec<_> = texts.collect();
    writer.array(texts.len());
    texts.iter().for_each(|text| writer.bulk(text.as_ref().as_bytes()));
}

/// A user in the words of Redis. `operate` is shown as the category `admin`.
fn rules(user: &User, namespace: &str) -> String {
    let state = match (user.is_open(), user.has_password()) {
        (true, _) => "on nopass",
        (false, true) => "on",
        (false, false) => "off",
    };
    let rights = user.rights_in(namespace);
    let named =
        [(Rights::READ, " +@read"), (Rights::WRITE, " +@write"), (Rights::OPERATE, " +@admin")];
    let held: String = named.iter().filter(|it| rights.contains(it.0)).map(|it| it.1).collect();
    // Each grant on a prefix is a selector.
    let selectors = user.grants().iter().filter_map(|grant| {
        let prefix = grant.prefix_in(namespace).filter(|it| !it.is_empty())?;
        let held = named.iter().take(2).filter(|it| grant.rights.contains(it.0));
        Some(format!(" (~{prefix}*{})", held.map(|it| it.1).collect::<String>()))
    });
    let selectors: String = selectors.collect();
    match rights {
        Rights::ALL => format!("user {} {state} ~* &* +@all", user.name()),
        _ => format!("user {} {state} ~* &* -@all +@connection{held}{selectors}", user.name()),
    }
}
