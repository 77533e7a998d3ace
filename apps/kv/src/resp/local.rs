//! Simple commands that the front answers locally: `PING`, `TIME` and `SELECT`.

use peer_ring_core::actor::Wall;

use super::refusal::RequestRefusal;
use super::reply::Writer;
use super::request::Request;
use super::times::integer;

/// Answers `PING`.
pub(super) fn say_ping(request: &Request, writer: &mut Writer<'_>) -> Result<(), RequestRefusal> {
    match (request.count(), request.get(1)) {
        (1, _) => writer.simple("PONG"),
        (2, Some(text)) => writer.bulk(text),
        _ => return Err(RequestRefusal::WrongArity { command: "ping" }),
    }
    Ok(())
}

/// Answers `TIME`: seconds and microseconds, at the clock's resolution.
pub(super) fn say_time(wall: Wall, writer: &mut Writer<'_>) {
    writer.array(2);
    for number in [wall.0 / 1_000, wall.0 % 1_000 * 1_000] {
        writer.bulk(number.to_string().as_bytes());
    }
}

/// Answers `SELECT`: there is one database.
pub(super) fn say_select(request: &Request, writer: &mut Writer<'_>) -> Result<(), RequestRefusal> {
    if integer(request.get(1).unwrap_or_default())? != 0 {
        return Err(RequestRefusal::NoSuchDatabase);
    }
    writer.simple("OK");
    Ok(())
}
