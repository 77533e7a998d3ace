//! `HELLO`: selects the protocol version, may log in, and returns server information.

use super::clients::checked_name;
use crate::resp::arguments::{integer, quoted};
use crate::resp::refusal::Refusal;
use crate::resp::reply::{Protocol, Writer};
use crate::resp::request::Request;

/// The Redis version that the supported commands follow. Clients use it to select features.
pub const REDIS_VERSION: &str = "7.2.0";

/// The arguments of `HELLO`.
pub(super) struct HelloArgs<'a> {
    /// The protocol version to switch to, if any.
    pub protocol: Option<Protocol>,
    /// The client name to set.
    pub name: Option<String>,
    /// The user to log in as, and its password.
    pub login: Option<(&'a [u8], &'a [u8])>,
}

impl<'a> HelloArgs<'a> {
    /// Parses the arguments.
    ///
    /// # Errors
    /// [`Refusal`] if they are invalid. Nothing is changed in that case.
    pub(super) fn read(request: &'a Request) -> Result<Self, Refusal> {
        let protocol = request.get(1).map(protocol).transpose()?;
        let (mut name, mut login) = (None, None);
        let mut at = 2;
        while let Some(option) = request.get(at) {
            let odd = || Refusal::HelloOption { given: quoted(option) };
            if option.eq_ignore_ascii_case(b"SETNAME") {
                name = Some(checked_name(request.get(at + 1).ok_or_else(odd)?)?);
                at += 2;
            } else if option.eq_ignore_ascii_case(b"AUTH")
                && let Some(user) = request.get(at + 1)
                && let Some(password) = request.get(at + 2)
            {
                login = Some((user, password));
                at += 3;
            } else {
                return Err(odd());
            }
        }
        Ok(Self { protocol, name, login })
    }
}

fn protocol(version: &[u8]) -> Result<Protocol, Refusal> {
    let version = integer(version).map_err(|_| Refusal::ProtocolNotAnInteger)?;
    match version {
        2 => Ok(Protocol::Resp2),
        3 => Ok(Protocol::Resp3),
        _ => Err(Refusal::NoSuchProtocol),
    }
}

/// Answers `HELLO` in the selected protocol version.
pub fn write_hello(client_id: u64, writer: &mut Writer<'_>) {
    let version = writer.protocol().number();
    writer.map(7);
    for (name, value) in [("server", "redis"), ("version", REDIS_VERSION)] {
        writer.bulk(name.as_bytes());
        writer.bulk(value.as_bytes());
    }
    writer.bulk(b"proto");
    writer.integer(version.into());
    writer.bulk(b"id");
    writer.integer(i64::try_from(client_id).unwrap_or(i64::MAX));
    for (name, value) in [("mode", "standalone"), ("role", "master")] {
        writer.bulk(name.as_bytes());
        writer.bulk(value.as_bytes());
    }
    writer.bulk(b"modules");
    writer.array(0);
}
