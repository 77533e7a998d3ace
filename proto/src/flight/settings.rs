//! Encodes and decodes the settings of a node's actors.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::handoff::transfer;
use peer_ring_core::id::ClusterId;
use peer_ring_core::identity::PersistedIdentity;
use peer_ring_core::key::Partitions;
use peer_ring_core::options::Options;
use peer_ring_core::reconfiguration::paxos::State;
use peer_ring_core::reconfiguration::policy::ChangeMode;
use peer_ring_core::reconfiguration::{policy, reconfigurator};
use peer_ring_core::ring::{Definitions, Member};
use peer_ring_core::wiring::ControlSettings;
use peer_ring_core::{coordinator, membership};
use prost::Message as _;

use crate::error::WireError;
use crate::flight::FlightError;
use crate::flight::cursor::{Cursor, put_bytes, put_span, put_u32, put_u64};
use crate::kept;
use crate::message::shape::{from_definition, to_definition};
use crate::wire;

/// Encodes the control actor's settings.
pub(super) fn put_control(into: &mut Vec<u8>, settings: &ControlSettings) {
    let ControlSettings { me, founding, membership, ring, agreed, definitions, .. } = settings;
    let ControlSettings { declared_counts, policy, wire, shards, kept, .. } = settings;
    put_bytes(into, &wire::Member::from(me.clone()).encode_to_vec());
    put_u64(into, founding.0);
    put_membership(into, membership);
    put_ring(into, ring);
    put_u64(into, agreed.len() as u64);
    agreed.iter().for_each(|name| put_bytes(into, name.as_bytes()));
    put_definitions(into, definitions);
    put_bytes(into, &Vec::from_iter(declared_counts.iter().copied()));
    put_policy(into, policy);
    put_bytes(into, &settings.options.to_bytes());
    into.extend([settings.is_ephemeral, settings.hears_of_deletions].map(u8::from));
    put_u32(into, *wire);
    into.push(*shards);
    let who = PersistedIdentity { id: me.id, vote: me.vote };
    put_bytes(into, &kept::to_content(who, kept).encode_to_vec());
}

/// Decodes the control actor's settings.
pub(super) fn take_control(cursor: &mut Cursor) -> Result<ControlSettings, FlightError> {
    let me = take_member(cursor.bytes("node")?)?;
    let founding = ClusterId(cursor.u64("cluster's identity")?);
    let membership = take_membership(cursor)?;
    let ring = take_ring(cursor)?;
    let mut agreed = BTreeSet::new();
    for _ in 0..cursor.u64("namespaces")? {
        agreed.insert(cursor.text("namespaces")?);
    }
    let definitions = take_definitions(cursor)?;
    let declared_counts = cursor.bytes("replica counts")?.into_iter().collect();
    let policy = take_policy(cursor)?;
    let options = take_options(cursor)?;
    let (is_ephemeral, hears_of_deletions) = (cursor.flag("node")?, cursor.flag("node")?);
    let wire = cursor.u32("newest wire")?;
    let shards = cursor.u8("shards")?;
    if shards == 0 || shards == u8::MAX {
        return cursor.wrong("shards");
    }
    let kept = take_kept(cursor.bytes("kept")?)?;
    Ok(ControlSettings {
        me,
        founding,
        membership,
        ring,
        agreed,
        definitions,
        declared_counts,
        policy,
        options,
        is_ephemeral,
        hears_of_deletions,
        wire,
        shards,
        kept,
    })
}

pub(super) fn take_options(cursor: &mut Cursor) -> Result<Options, FlightError> {
    Options::from_bytes(&cursor.bytes("options")?).map_or_else(|| cursor.wrong("options"), Ok)
}

pub(super) fn put_definitions(into: &mut Vec<u8>, definitions: &Definitions) {
    put_u64(into, definitions.len() as u64);
    for (name, definition) in definitions {
        put_bytes(into, &from_definition(name, definition).encode_to_vec());
    }
}

pub(super) fn take_definitions(cursor: &mut Cursor) -> Result<Definitions, FlightError> {
    let mut definitions = Definitions::new();
    for _ in 0..cursor.u64("namespaces")? {
        let decoded = wire::Definition::decode(cursor.bytes("namespaces")?);
        let decoded = decoded.map_err(|error| WireError::malformed("a namespace", &error))?;
        definitions.extend([to_definition(decoded)?]);
    }
    Ok(definitions)
}

fn take_member(bytes: Bytes) -> Result<Member, WireError> {
    let member =
        wire::Member::decode(bytes).map_err(|error| WireError::malformed("a node", &error))?;
    member.try_into()
}

fn take_kept(bytes: Bytes) -> Result<State, WireError> {
    let kept = wire::PersistedIdentity::decode(bytes)
        .map_err(|error| WireError::malformed("a node's persisted state", &error))?;
    kept::to_state(kept)
}

fn put_membership(into: &mut Vec<u8>, settings: &membership::Settings) {
    let membership::Settings { probe_interval, suspect_after, down_after } = settings;
    for span in [probe_interval, suspect_after, down_after] {
        put_span(into, *span);
    }
}

fn take_membership(cursor: &mut Cursor) -> Result<membership::Settings, FlightError> {
    Ok(membership::Settings {
        probe_interval: cursor.span("membership")?,
        suspect_after: cursor.span("membership")?,
        down_after: cursor.span("membership")?,
    })
}

fn put_ring(into: &mut Vec<u8>, settings: &reconfigurator::Settings) {
    let reconfigurator::Settings { strategy, partitions, replicas, placement: _ } = settings;
    put_bytes(into, strategy.as_str().as_bytes());
    put_u32(into, partitions.count());
    into.push(*replicas);
}

fn take_ring(cursor: &mut Cursor) -> Result<reconfigurator::Settings, FlightError> {
    let Ok(strategy) = cursor.text("strategy")?.parse() else {
        return cursor.wrong("strategy");
    };
    let Some(partitions) = Partitions::any(cursor.u32("partitions")?) else {
        return cursor.wrong("partitions");
    };
    let replicas = cursor.u8("replicas")?;
    Ok(reconfigurator::Settings { strategy, partitions, replicas, placement: None })
}

fn put_policy(into: &mut Vec<u8>, settings: &policy::Settings) {
    let policy::Settings {
        bootstrap_expect,
        alone_for,
        change,
        settle_delay,
        evict_after,
        patience,
        bytes_per_second,
        is_sidecar,
    } = settings;
    put_u64(into, *bootstrap_expect as u64);
    put_span(into, *alone_for);
    into.push(match change {
        ChangeMode::Automatic => 0,
        ChangeMode::Manual => 1,
    });
    put_span(into, *settle_delay);
    into.push(evict_after.is_some().into());
    put_span(into, evict_after.unwrap_or_default());
    put_span(into, *patience);
    put_u64(into, *bytes_per_second);
    into.push((*is_sidecar).into());
}

fn take_policy(cursor: &mut Cursor) -> Result<policy::Settings, FlightError> {
    let bootstrap_expect = cursor.size("steward")?;
    let alone_for = cursor.span("steward")?;
    let is_manual = cursor.flag("steward")?;
    let change = if is_manual { ChangeMode::Manual } else { ChangeMode::Automatic };
    let settle_delay = cursor.span("steward")?;
    let evicts = cursor.flag("steward")?;
    let evict_after: Option<Duration> = Some(cursor.span("steward")?).filter(|_| evicts);
    let patience = cursor.span("steward")?;
    let bytes_per_second = cursor.u64("steward")?;
    Ok(policy::Settings {
        bootstrap_expect,
        alone_for,
        change,
        settle_delay,
        evict_after,
        patience,
        bytes_per_second,
        is_sidecar: cursor.flag("steward")?,
    })
}

/// Encodes the bounds of coordinators.
pub(super) fn put_coordinator(into: &mut Vec<u8>, settings: &coordinator::Settings) {
    let coordinator::Settings {
        inflight_max,
        inflight_bytes_max,
        hedge_after_min,
        hedge_after_max,
    } = settings;
    put_u64(into, *inflight_max as u64);
    put_u64(into, *inflight_bytes_max as u64);
    put_span(into, *hedge_after_min);
    put_span(into, *hedge_after_max);
}

/// Decodes the bounds of coordinators.
pub(super) fn take_coordinator(cursor: &mut Cursor) -> Result<coordinator::Settings, FlightError> {
    Ok(coordinator::Settings {
        inflight_max: cursor.size("coordinator")?,
        inflight_bytes_max: cursor.size("coordinator")?,
        hedge_after_min: cursor.span("coordinator")?,
        hedge_after_max: cursor.span("coordinator")?,
    })
}

/// Encodes the limits on data transfers.
pub(super) fn put_transfers(into: &mut Vec<u8>, settings: &transfer::Settings) {
    let transfer::Settings {
        pages_max,
        bytes_per_second,
        timeout,
        foreground_max,
        exchange_every,
        tombstone_grace,
        fill_all_owners,
        hint_window,
        hint_bytes_max,
    } = settings;
    put_u64(into, *pages_max as u64);
    put_u64(into, *bytes_per_second);
    put_span(into, *timeout);
    put_u64(into, *foreground_max as u64);
    put_span(into, *exchange_every);
    put_span(into, *tombstone_grace);
    into.push((*fill_all_owners).into());
    put_span(into, *hint_window);
    put_u64(into, *hint_bytes_max);
}

/// Decodes the limits on data transfers.
pub(super) fn take_transfers(cursor: &mut Cursor) -> Result<transfer::Settings, FlightError> {
    Ok(transfer::Settings {
        pages_max: cursor.size("transfers")?,
        bytes_per_second: cursor.u64("transfers")?,
        timeout: cursor.span("transfers")?,
        foreground_max: cursor.size("transfers")?,
        exchange_every: cursor.span("transfers")?,
        tombstone_grace: cursor.span("transfers")?,
        fill_all_owners: cursor.flag("transfers")?,
        hint_window: cursor.span("transfers")?,
        hint_bytes_max: cursor.u64("transfers")?,
    })
}
