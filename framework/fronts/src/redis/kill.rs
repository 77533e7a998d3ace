//! `CLIENT KILL`: closes connections after their requests in flight have completed.

use peer_ring::security::Users;

use super::clients::RegisteredClient;
use super::front::RedisFront;
use crate::resp::arguments::{integer, quoted};
use crate::resp::refusal::Refusal;
use crate::resp::reply::Writer;
use crate::resp::request::Request;

/// The filters. A connection is closed if it matches all of them.
struct KillFilter<'a> {
    id: Option<u64>,
    address: Option<&'a [u8]>,
    local_address: Option<&'a [u8]>,
    user: Option<&'a [u8]>,
    /// Whether the type filter names clients at all: there are no masters or replicas here.
    is_for_clients: bool,
    spares_own: bool,
    is_subscribed: Option<bool>,
}

/// Answers `CLIENT KILL`: `OK` for the address form, otherwise the number of connections closed.
///
/// # Errors
/// [`Refusal`] if a filter is invalid or the address form matches no client. Nothing is
/// closed.
pub(super) fn write_kill(
    request: &Request,
    own: &RegisteredClient,
    front: &RedisFront,
    writer: &mut Writer<'_>,
) -> Result<(), Refusal> {
    let clients = &front.clients;
    if request.count() == 3 {
        let address = request.get(2).unwrap_or_default();
        if clients.end(|client| client.address().to_string().as_bytes() == address) == 0 {
            return Err(Refusal::NoSuchClient);
        }
        writer.simple("OK");
        return Ok(());
    }
    let wanted = KillFilter::read(request, &front.users.current())?;
    writer.integer(clients.end(|client| wanted.fits(client, own)));
    Ok(())
}

impl<'a> KillFilter<'a> {
    fn read(request: &'a Request, users: &Users) -> Result<Self, Refusal> {
        let mut wanted = Self {
            id: None,
            address: None,
            local_address: None,
            user: None,
            is_for_clients: true,
            spares_own: true,
            is_subscribed: None,
        };
        let mut arguments = request.iter().skip(2);
        while let Some(filter) = arguments.next() {
            let value = arguments.next().ok_or(Refusal::Syntax)?;
            let is = |word: &str| value.eq_ignore_ascii_case(word.as_bytes());
            match &filter.to_ascii_uppercase()[..] {
                b"ID" => {
                    let id = integer(value).ok().and_then(|id| u64::try_from(id).ok());
                    wanted.id = Some(id.filter(|id| *id > 0).ok_or(Refusal::ClientIdTooLow)?);
                }
                b"ADDR" => wanted.address = Some(value),
                b"LADDR" => wanted.local_address = Some(value),
                b"TYPE" if is("normal") || is("pubsub") => {
                    wanted.is_subscribed = Some(is("pubsub"))
                }
                b"TYPE" if ["master", "replica", "slave"].into_iter().any(is) => {
                    wanted.is_for_clients = false;
                }
                b"TYPE" => {
                    let given = quoted(value);
                    return Err(Refusal::UnknownClientType { given });
                }
                b"USER" if users.find(value).is_some() => wanted.user = Some(value),
                b"USER" => {
                    return Err(Refusal::NoSuchUser { given: quoted(value) });
                }
                b"SKIPME" if is("yes") => wanted.spares_own = true,
                b"SKIPME" if is("no") => wanted.spares_own = false,
                _ => return Err(Refusal::Syntax),
            }
        }
        Ok(wanted)
    }

    fn fits(&self, client: &RegisteredClient, own: &RegisteredClient) -> bool {
        let is_at = |wanted: Option<&[u8]>, address: std::net::SocketAddr| {
            wanted.is_none_or(|wanted| address.to_string().as_bytes() == wanted)
        };
        self.is_for_clients
            && !(self.spares_own && client.id() == own.id())
            && self.is_subscribed.is_none_or(|it| it == client.is_subscribed())
            && self.id.is_none_or(|id| id == client.id())
            && self.user.is_none_or(|user| user == client.user().as_bytes())
            && is_at(self.address, client.address())
            && is_at(self.local_address, client.local_address())
    }
}
