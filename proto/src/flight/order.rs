//! Encodes and decodes an operator's orders.

use peer_ring_core::id::{Epoch, NodeName};
use peer_ring_core::reconfiguration::policy::{Change, Define, Order};

use crate::flight::FlightError;
use crate::flight::cursor::{Cursor, put_bytes, put_u32, put_u64};
use crate::flight::settings::{put_definitions, take_definitions};
use crate::message::shape::to_partitions;

const APPLY: u8 = 1;
const CANCEL: u8 = 2;
const LEAVE: u8 = 3;
const RECOVER: u8 = 4;
const SET_AGREED: u8 = 5;
const DEFINE: u8 = 6;
const REPARTITION: u8 = 7;

/// Encodes an order.
pub(super) fn put(into: &mut Vec<u8>, order: &Order) {
    match order {
        Order::Apply { epoch, change: Change { remove, weights, zones } } => {
            into.push(APPLY);
            into.push(epoch.is_some().into());
            put_u64(into, epoch.unwrap_or_default().0);
            put_names(into, remove);
            put_count(into, weights.len());
            for (name, weight) in weights {
                put_name(into, name);
                put_u32(into, *weight);
            }
            put_count(into, zones.len());
            for (name, zone) in zones {
                put_name(into, name);
                into.push(zone.is_some().into());
                put_bytes(into, zone.as_deref().unwrap_or_default().as_bytes());
            }
        }
        Order::Cancel => into.push(CANCEL),
        Order::Leave => into.push(LEAVE),
        Order::Recover { lost } => {
            into.push(RECOVER);
            put_names(into, lost);
        }
        Order::SetAgreed { namespace, is_agreed } => {
            into.extend([SET_AGREED, (*is_agreed).into()]);
            put_bytes(into, namespace.as_bytes());
        }
        Order::Define(order) => {
            let Define { defined_at, name, definition, is_agreed, waits } = &**order;
            into.extend([DEFINE, (*is_agreed).into(), (*waits).into()]);
            put_u64(into, defined_at.0);
            put_bytes(into, name.as_bytes());
            put_definitions(
                into,
                &definition.iter().map(|it| (name.clone(), it.clone())).collect(),
            );
        }
        Order::Repartition { epoch, partitions } => {
            into.push(REPARTITION);
            put_u64(into, epoch.unwrap_or_default().0);
            put_u32(into, partitions.count());
        }
    }
}

/// Decodes an order.
pub(super) fn take(cursor: &mut Cursor) -> Result<Order, FlightError> {
    Ok(match cursor.u8("order")? {
        APPLY => {
            let has_epoch = cursor.flag("order")?;
            let epoch = Some(Epoch(cursor.u64("order")?)).filter(|_| has_epoch);
            let remove = take_names(cursor)?;
            let mut weights = Vec::new();
            for _ in 0..cursor.u32("order")? {
                weights.push((cursor.name("order")?, cursor.u32("order")?));
            }
            let mut zones = Vec::new();
            for _ in 0..cursor.u32("order")? {
                let (name, has_zone) = (cursor.name("order")?, cursor.flag("order")?);
                zones.push((name, Some(cursor.text("order")?).filter(|_| has_zone)));
            }
            Order::Apply { epoch, change: Change { remove, weights, zones } }
        }
        CANCEL => Order::Cancel,
        LEAVE => Order::Leave,
        RECOVER => Order::Recover { lost: take_names(cursor)? },
        SET_AGREED => {
            let is_agreed = cursor.flag("order")?;
            Order::SetAgreed { is_agreed, namespace: cursor.text("order")? }
        }
        DEFINE => {
            let (is_agreed, waits) = (cursor.flag("order")?, cursor.flag("order")?);
            let (defined_at, name) = (Epoch(cursor.u64("order")?), cursor.text("order")?);
            let definition = take_definitions(cursor)?.remove(&name);
            Order::Define(Define { defined_at, name, definition, is_agreed, waits }.into())
        }
        REPARTITION => {
            let epoch = Some(Epoch(cursor.u64("order")?)).filter(|it| *it != Epoch::NONE);
            Order::Repartition { epoch, partitions: to_partitions(cursor.u32("order")?)? }
        }
        _ => return cursor.wrong("order"),
    })
}

fn put_count(into: &mut Vec<u8>, count: usize) {
    put_u32(into, u32::try_from(count).expect("an operator names fewer nodes than that"));
}

fn put_name(into: &mut Vec<u8>, name: &NodeName) {
    put_bytes(into, name.as_str().as_bytes());
}

fn put_names(into: &mut Vec<u8>, names: &[NodeName]) {
    put_count(into, names.len());
    names.iter().for_each(|name| put_name(into, name));
}

fn take_names(cursor: &mut Cursor) -> Result<Vec<NodeName>, FlightError> {
    // No `collect`: the count cannot be trusted until the names have been read.
    let mut names = Vec::new();
    for _ in 0..cursor.u32("order")? {
        names.push(cursor.name("order")?);
    }
    Ok(names)
}
