//! A namespace's settings as options.

use std::num::NonZeroU8;

use clap::{ArgAction, Args};
use peer_ring_kv::namespace::{Consistency, Patch};
use peer_ring_kv::siblings::Merge;
use serde::de::DeserializeOwned;

/// A setting, or its default.
#[derive(Clone, Copy, Debug)]
struct OrDefault<T>(Option<T>);

/// The settings of a namespace.
#[derive(Clone, Debug, Args)]
pub struct SettingsArgs {
    /// agreed, quorum, quorum-clock, causal or siblings.
    #[arg(long, value_parser = word::<Consistency>)]
    consistency: Option<Consistency>,
    /// The number of replicas.
    #[arg(long, short)]
    n: Option<NonZeroU8>,
    /// How many replicas must answer a read, or `majority`.
    #[arg(long, short, value_parser = quorum)]
    r: Option<OrDefault<NonZeroU8>>,
    /// How many replicas must acknowledge a write, or `majority`.
    #[arg(long, short, value_parser = quorum)]
    w: Option<OrDefault<NonZeroU8>>,
    /// The time to live of values that are written without one, such as `30m`, or `none`.
    #[arg(long, value_name = "TIME", value_parser = time)]
    ttl: Option<OrDefault<u64>>,
    /// The most that its records take on one node, such as `512MiB`, or `none`.
    #[arg(long, value_name = "SIZE", value_parser = size)]
    memory: Option<OrDefault<u64>>,
    /// How long its updates are kept for watches, such as `10m`, or `none`.
    #[arg(long, value_name = "TIME", value_parser = time)]
    history: Option<OrDefault<u64>>,
    /// How siblings become one value: set, counter or map.
    #[arg(long, value_parser = word::<Merge>)]
    merge: Option<Merge>,
    /// Whether keys are evicted when memory is short.
    #[arg(long, value_name = "BOOL", action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    cache: Option<bool>,
    /// Whether other nodes acknowledge a write when too few owners answer.
    #[arg(long, value_name = "BOOL", action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    sloppy: Option<bool>,
}

impl SettingsArgs {
    pub fn patch(&self) -> Patch {
        let Self { consistency, n, r, w, ttl, memory, history, merge, cache, sloppy } = *self;
        let [r, w] = [r, w].map(|it| it.map(|it| it.0));
        let [ttl_ms, memory_bytes_max, history_ms] =
            [ttl, memory, history].map(|it| it.map(|it| it.0));
        Patch {
            consistency,
            n,
            r,
            w,
            ttl_ms,
            merge: merge.map(Some),
            sloppy,
            cache,
            memory_bytes_max,
            history_ms,
        }
    }
}

fn word<T: DeserializeOwned>(text: &str) -> Result<T, serde_json::Error> {
    serde_json::from_value(text.into())
}

fn quorum(text: &str) -> Result<OrDefault<NonZeroU8>, String> {
    or_default(text, "majority", "a count from 1", text.parse().ok())
}

fn time(text: &str) -> Result<OrDefault<u64>, String> {
    or_default(text, "none", "a time such as 30m", peer_ring_kv::time::millis(text))
}

fn size(text: &str) -> Result<OrDefault<u64>, String> {
    let size = text.parse::<bytesize::ByteSize>().ok();
    or_default(text, "none", "a size such as 512MiB", size.map(|it| it.0))
}

fn or_default<T>(
    text: &str,
    default: &str,
    kind: &str,
    parsed: Option<T>,
) -> Result<OrDefault<T>, String> {
    match parsed.is_some() || text == default {
        true => Ok(OrDefault(parsed)),
        false => Err(format!("it is neither {kind}, nor `{default}`")),
    }
}
