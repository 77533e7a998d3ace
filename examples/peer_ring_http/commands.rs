//! The registered commands: a JSON store, a rate limiter and topics. Add your own here.

use peer_ring::core::app::Kind;
use peer_ring::{Records, Wall};
use serde_json::{Value, json};

use crate::registry::{Call, Handler, Outcome, Registry, parse};

pub const STORE: &str = "PeerRing_KvStore";

/// How many messages of a topic are kept.
const MESSAGES_MAX: usize = 100;
/// All of them are one record, which each `publish` writes anew.
const MESSAGE_BYTES_MAX: usize = 16 * 1024;

pub fn registry() -> Registry {
    let handler = |kind, run| Handler { kind, run, reconcile: None };
    let each =
        |all: Vec<Outcome>| all.into_iter().map(|it| it.unwrap_or_else(Value::from)).collect();
    Registry::default()
        .register(STORE, "set", handler(Kind::Write, set))
        .register(STORE, "get", handler(Kind::Read, get))
        .register(STORE, "delete", handler(Kind::Write, delete))
        .register(STORE, "copies", Handler { reconcile: Some(each), ..handler(Kind::Read, get) })
        .register("Limiter", "take", handler(Kind::Change, take))
        .register("Topics", "publish", handler(Kind::Change, publish))
        .register("Topics", "poll", handler(Kind::Change, poll))
}

/// `{value, ttl}`. Without a value it does nothing.
fn set(records: &mut Records<'_>, Call { key, payload, now }: Call<'_>) -> Outcome {
    let ttl = payload.get("ttl").map(|_| number(&payload, "ttl")).transpose()?;
    if let Some(value) = payload.get("value") {
        let expires = ttl.map(|ttl| Wall(now.0.saturating_add(ttl)));
        records.put_until(format!("kv/{key}"), value.to_string(), expires);
    }
    Ok(json!({}))
}

/// Returns `{value}`, or `{}`.
fn get(records: &mut Records<'_>, call: Call<'_>) -> Outcome {
    records
        .get(format!("kv/{}", call.key))
        .map_or(Ok(json!({})), |it| Ok(json!({ "value": parse(it)? })))
}

fn delete(records: &mut Records<'_>, call: Call<'_>) -> Outcome {
    records.delete(format!("kv/{}", call.key));
    Ok(json!({}))
}

/// `{limit, window}`: admits `limit` calls in the `window` milliseconds after the first.
fn take(records: &mut Records<'_>, Call { key, payload, now }: Call<'_>) -> Outcome {
    let (key, limit) = (format!("limit/{key}"), number(&payload, "limit")?);
    let fresh = (0, now.0.saturating_add(number(&payload, "window")?));
    let (taken, ends): (u64, u64) = records.get_as(&key).unwrap_or(fresh);
    if taken < limit {
        records.put_as_until(&key, &(taken + 1, ends), Some(Wall(ends)));
    }
    Ok(json!({ "allowed": taken < limit, "remaining": limit.saturating_sub(taken + 1) }))
}

/// The payload is the message. Returns its offset.
fn publish(records: &mut Records<'_>, Call { key, payload, .. }: Call<'_>) -> Outcome {
    let key = format!("topic/{key}");
    let mut log: Vec<(u64, String)> = records.get_as(&key).unwrap_or_default();
    let offset = log.last().map_or(0, |(last, _)| last + 1);
    let message = Some(payload.to_string()).filter(|it| it.len() <= MESSAGE_BYTES_MAX);
    log.push((offset, message.ok_or(format!("a message has at most {MESSAGE_BYTES_MAX} bytes"))?));
    records.put_as(&key, &&log[log.len().saturating_sub(MESSAGES_MAX)..]);
    Ok(offset.into())
}

/// `{from}`: returns `[offset, message]` for each message from that offset on.
fn poll(records: &mut Records<'_>, Call { key, payload, .. }: Call<'_>) -> Outcome {
    let from = number(&payload, "from")?;
    let log: Vec<(u64, String)> = records.get_as(format!("topic/{key}")).unwrap_or_default();
    log.iter().filter(|(at, _)| *at >= from).map(|(at, it)| Ok(json!([at, parse(it)?]))).collect()
}

fn number(payload: &Value, field: &str) -> Result<u64, String> {
    payload[field].as_u64().ok_or_else(|| format!("{field} must be a whole number"))
}
