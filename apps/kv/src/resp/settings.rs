//! `CONFIG`: the settings that Redis tools query at startup, with this front's values.
//!
//! A node is configured by its file. Clients can change only the [events] setting.

use std::borrow::Cow;

use peer_ring_fronts::redis::events;
use peer_ring_fronts::redis::front::RedisFront;
use peer_ring_fronts::redis::help::{Usage, write_help};
use peer_ring_fronts::resp::arguments::quoted;
use peer_ring_fronts::resp::refusal::Refusal;
use peer_ring_fronts::{Request, Writer};
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::terms::NamespaceTerms;

use crate::glob;

const HELP: [Usage; 2] =
    [("GET pattern ...", "Settings whose names match, and their values."), ("HELP", "This text.")];

/// Answers `CONFIG`.
///
/// # Errors
/// [`RequestRefusal`] if the request is rejected. No reply has been written.
pub(super) fn write_config(
    request: &Request,
    (front, namespace): (&RedisFront, &NamespaceTerms),
    memory_bytes_max: Option<u64>,
    writer: &mut Writer<'_>,
) -> Result<(), RequestRefusal> {
    let given = request.get(1).unwrap_or_default();
    let is = |name: &&str| given.eq_ignore_ascii_case(name.as_bytes());
    if is(&"SET") && request.count() == 4 && is_about_events(request) {
        let classes = request.get(3).unwrap_or_default();
        return if front.events.set(classes) {
            writer.simple("OK");
            Ok(())
        } else {
            Err(RequestRefusal::EventClass)
        };
    }
    if let Some(given) = ["SET", "REWRITE", "RESETSTAT"].into_iter().find(is) {
        return Err(RequestRefusal::ConfigIsFixed { given });
    }
    if is(&"HELP") {
        return Ok(write_help(request, "config|help", &HELP, writer)?);
    }
    if !is(&"GET") {
        let given = quoted(given);
        return Err(Refusal::UnknownSubcommand { command: "CONFIG", given }.into());
    }
    if request.count() < 3 {
        return Err(Refusal::WrongArity { command: "config|get" }.into());
    }
    let (mut asked, mut left) = (Vec::new(), glob::NAME_COMPARISONS_MAX);
    let patterns = Vec::from_iter(request.iter().skip(2).map(|it| (it, it.to_ascii_lowercase())));
    for (name, value) in settings(front, namespace, memory_bytes_max) {
        for (given, pattern) in &patterns {
            if glob::matches_within(pattern, name.as_bytes(), &mut left).map_err(Refusal::from)? {
                // A literal name keeps the client's spelling.
                asked.push((
                    if pattern == name.as_bytes() { *given } else { name.as_bytes() },
                    value,
                ));
                break;
            }
        }
    }
    writer.map(asked.len());
    for (name, value) in asked {
        writer.bulk(name);
        writer.bulk(value.as_bytes());
    }
    Ok(())
}

fn is_about_events(request: &Request) -> bool {
    request.get(2).is_some_and(|name| name.eq_ignore_ascii_case(events::NAME.as_bytes()))
}

/// The Redis settings that apply here, by name.
fn settings(
    front: &RedisFront,
    namespace: &NamespaceTerms,
    memory_bytes_max: Option<u64>,
) -> [(&'static str, Cow<'static, str>); 16] {
    let limits = &front.limits;
    let idle_s = front.settings.idle_timeout().map_or(0, |timeout| timeout.as_secs().max(1));
    let keepalive_s = peer_ring_fronts::listener::KEEPALIVE_AFTER.as_secs();
    [
        ("appendonly", "no".into()),
        ("bind", front.address.ip().to_string().into()),
        ("cluster-enabled", "no".into()),
        ("databases", crate::namespace::DATABASES.to_string().into()),
        ("maxclients", limits.connections_max.to_string().into()),
        ("maxmemory", memory_bytes_max.unwrap_or(0).to_string().into()),
        ("maxmemory-policy", namespace.eviction_policy.into()),
        (events::NAME, front.events.text().into()),
        ("port", front.address.port().to_string().into()),
        ("proto-max-bulk-len", limits.value_bytes_max.to_string().into()),
        ("replicaof", "".into()),
        ("requirepass", "".into()),
        ("save", "".into()),
        ("tcp-keepalive", keepalive_s.to_string().into()),
        ("timeout", idle_s.to_string().into()),
        ("unixsocket", "".into()),
    ]
}
