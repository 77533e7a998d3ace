//! The rights that the store's commands need.

use peer_ring_fronts::Request;
use peer_ring_fronts::class::Class;
use peer_ring_fronts::resp::connection_specs::client_needs;
use peer_ring_fronts::resp::spec::Need;

use crate::redis::command::Name;

/// The rights that a request needs. Every user may run one that needs none.
#[inline]
pub(super) fn needed(name: Name, request: &Request) -> Need {
    let is_one_of = |subcommands: &[&[u8]]| {
        let given = request.get(1).unwrap_or_default();
        subcommands.iter().any(|it| given.eq_ignore_ascii_case(it))
    };
    match (name, name.row().class) {
        (Name::Flushall | Name::Flushdb, _) => Need::Operate,
        // These show the value that they change, or copy it.
        (
            Name::Getdel
            | Name::Getex
            | Name::Getset
            | Name::Incr
            | Name::Incrby
            | Name::Incrbyfloat
            | Name::Decr
            | Name::Decrby
            | Name::Setbit
            | Name::Copy
            | Name::Rename
            | Name::Renamenx
            | Name::Eval
            | Name::Evalsha,
            _,
        ) => Need::ReadWrite,
        (Name::Set, _) if request.iter().skip(3).any(|it| it.eq_ignore_ascii_case(b"GET")) => {
            Need::ReadWrite
        }
        (Name::Zadd, _)
            if request.iter().skip(2).take(6).any(|it| it.eq_ignore_ascii_case(b"INCR")) =>
        {
            Need::ReadWrite
        }
        (_, Class::Write) if name.row().group.is_of_collections() && !name.is_blind() => {
            Need::ReadWrite
        }
        (Name::Script, _) if is_one_of(&[b"FLUSH"]) => Need::Operate,
        (Name::Script, _) => Need::Read,
        (_, Class::Read | Class::Sweep) => Need::Read,
        (_, Class::Write) => Need::Write,
        (Name::Client, _) => client_needs(request),
        (Name::Acl, _) if is_one_of(&[b"LIST", b"USERS"]) => Need::Operate,
        (Name::Config, _) if is_one_of(&[b"SET"]) => Need::Operate,
        (_, Class::Local) => Need::Nothing,
    }
}
