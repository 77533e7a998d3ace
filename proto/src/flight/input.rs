//! Encodes and decodes the inputs of a node's actors.

use std::collections::BTreeMap;

use bytes::Bytes;
use peer_ring_core::app::Plan;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::{
    ActorId, AppId, CallerId, Epoch, NamespaceId, NodeId, PartitionId, RequestId, Seat,
};
use peer_ring_core::key::Key;
use peer_ring_core::membership::{Fact, Sighting};
use peer_ring_core::peer::{Lane, Message};
use peer_ring_core::reconfiguration::node_status::{Capacity, Progress, Report, Stranded};
use peer_ring_core::replica::ReplicaCounts;
use peer_ring_core::storage::Loaded;
use peer_ring_core::wiring::{ControlIn, ShardIn};
use prost::Message as _;

use crate::error::WireError;
use crate::flight::cursor::{Cursor, put_bytes, put_span, put_u32, put_u64};
use crate::flight::{FlightError, TurnInput, held, order, settings};
use crate::limits::WireLimits;
use crate::message::{decode, encode};
use crate::version::WireVersion;
use crate::wire;

/// The kinds of inputs, as they are numbered in a recording.
mod kind {
    pub(super) const WAKE: u8 = 0;
    pub(super) const SEEN: u8 = 1;
    pub(super) const LOST: u8 = 2;
    pub(super) const SETTLED: u8 = 3;
    pub(super) const LINK_UP: u8 = 4;
    pub(super) const LINK_DOWN: u8 = 5;
    pub(super) const LEAVE: u8 = 6;
    pub(super) const PEER: u8 = 7;
    pub(super) const VIEW: u8 = 8;
    pub(super) const ASK: u8 = 9;
    pub(super) const ABANDON: u8 = 10;
    pub(super) const UNDELIVERED: u8 = 11;
    pub(super) const LINK_LOST: u8 = 12;
    pub(super) const PROGRESS: u8 = 13;
    pub(super) const OTHER_RING: u8 = 14;
    pub(super) const ORDER: u8 = 15;
    pub(super) const KEPT: u8 = 16;
    pub(super) const DISK: u8 = 17;
    pub(super) const STOPPING: u8 = 18;
    pub(super) const UNKEPT: u8 = 19;
    pub(super) const LOADED: u8 = 20;
    pub(super) const REPAIR: u8 = 21;
    pub(super) const MEMORY_LIMIT: u8 = 22;
    pub(super) const PARCEL: u8 = 23;
    pub(super) const REQUEST_LIMITS: u8 = 24;
    pub(super) const TRANSFER_RATE: u8 = 25;
    pub(super) const STRANDED: u8 = 26;
    pub(super) const FINALIZE: u8 = 27;
    pub(super) const WRITTEN: u8 = 28;
    pub(super) const SUSPECT: u8 = 29;
    pub(super) const ACCEPT_SUSPECTS: u8 = 30;
    pub(super) const OPTIONS: u8 = 31;
}

/// An input that can be recorded.
pub trait Recorded {
    /// Encodes everything that a replay needs to rebuild the input.
    fn lay_down(&self, into: &mut Vec<u8>);
}

impl Recorded for ControlIn {
    fn lay_down(&self, into: &mut Vec<u8>) {
        match self {
            Self::Fact(Fact::Seen(sighting)) => {
                into.push(kind::SEEN);
                put_sighting(into, sighting);
            }
            Self::Fact(Fact::Lost(name)) => {
                into.push(kind::LOST);
                put_bytes(into, name.as_str().as_bytes());
            }
            Self::Fact(Fact::Settled) => into.push(kind::SETTLED),
            Self::LinkUp { seat, id } => {
                into.push(kind::LINK_UP);
                put_u64(into, seat.0);
                put_u64(into, id.0);
            }
            Self::LinkDown { seat } => {
                into.push(kind::LINK_DOWN);
                put_u64(into, seat.0);
            }
            Self::Peer { from, message } => put_peer(into, *from, message),
            Self::Leave => into.push(kind::LEAVE),
            Self::Shard { index, report: Report::Progress(progress) } => {
                into.extend([kind::PROGRESS, *index]);
                put_progress(into, *progress);
            }
            Self::Shard { index, report: Report::OtherRing(seat) } => {
                into.push(kind::OTHER_RING);
                into.push(*index);
                put_u64(into, seat.0);
            }
            Self::Shard { index, report: Report::Stranded(stranded) } => {
                into.extend([kind::STRANDED, *index]);
                put_stranded(into, stranded);
            }
            Self::Shard { index, report: Report::Written } => into.extend([kind::WRITTEN, *index]),
            Self::Shard { index, report: Report::Suspect { epoch, partition, counts } } => {
                into.extend([kind::SUSPECT, *index]);
                put_u64(into, epoch.0);
                put_u32(into, partition.0.into());
                put_u32(into, counts.bits());
            }
            Self::AcceptSuspects { caller, epoch } => {
                into.push(kind::ACCEPT_SUSPECTS);
                put_u64(into, caller.0);
                put_u64(into, epoch.0);
            }
            Self::Finalize { caller } => {
                into.push(kind::FINALIZE);
                put_u64(into, caller.0);
            }
            Self::Order { caller, order } => {
                into.push(kind::ORDER);
                put_u64(into, caller.0);
                order::put(into, order);
            }
            Self::Persisted(number) => {
                into.push(kind::KEPT);
                put_u64(into, *number);
            }
            Self::Unkept(is_unkept) => into.extend([kind::UNKEPT, (*is_unkept).into()]),
            Self::Options(options) => {
                into.push(kind::OPTIONS);
                put_bytes(into, &options.to_bytes());
            }
            Self::Disk(disk) => {
                into.push(kind::DISK);
                put_capacity(into, *disk);
            }
        }
    }
}

impl Recorded for ShardIn {
    fn lay_down(&self, into: &mut Vec<u8>) {
        match self {
            Self::View(_) => into.push(kind::VIEW),
            Self::Ask { caller, ask } => {
                into.push(kind::ASK);
                put_u64(into, caller.0);
                put_ask(into, ask);
            }
            Self::Abandon(caller) => {
                into.push(kind::ABANDON);
                put_u64(into, caller.0);
            }
            Self::Peer { from, message } => put_peer(into, *from, message),
            Self::Undelivered { to, id, may_have_arrived } => {
                into.push(kind::UNDELIVERED);
                put_u64(into, to.0);
                put_u64(into, id.0);
                into.push((*may_have_arrived).into());
            }
            Self::LinkLost { seat, lane } => {
                into.push(kind::LINK_LOST);
                put_u64(into, seat.0);
                into.push(match lane {
                    Lane::Foreground => 0,
                    Lane::Background => 1,
                });
            }
            Self::Loaded(Loaded { number, records }) => {
                into.push(kind::LOADED);
                put_u64(into, *number);
                put_u64(into, records.len() as u64);
                records.iter().for_each(|it| held::put_entry(into, &it.key, it.record.view()));
            }
            Self::Repair(only) => {
                into.push(kind::REPAIR);
                put_u32(into, only.map_or(u32::MAX, |partition| partition.0.into()));
            }
            Self::MemoryLimit(bytes) => {
                into.push(kind::MEMORY_LIMIT);
                put_u64(into, *bytes);
            }
            Self::RequestLimits(limits) => {
                into.push(kind::REQUEST_LIMITS);
                settings::put_coordinator(into, limits);
            }
            Self::TransferRate(rate) => {
                into.push(kind::TRANSFER_RATE);
                put_u64(into, *rate);
            }
            Self::Stopping => into.push(kind::STOPPING),
            Self::Parcel(parcel) => into.extend([kind::PARCEL, parcel.from]),
            Self::Persisted(number) => {
                into.push(kind::KEPT);
                put_u64(into, *number);
            }
        }
    }
}

/// Encodes the expiry of an actor's deadline.
pub(super) fn put_wake(into: &mut Vec<u8>) {
    into.push(kind::WAKE);
}

/// Writes a message in its wire encoding.
pub(super) fn put_message(into: &mut Vec<u8>, message: &Message) {
    put_bytes(into, &encode(message, WireVersion::NEWEST));
}

/// Decodes a message. The node already checked it against its limits on receipt.
fn take_message(cursor: &mut Cursor) -> Result<Message, FlightError> {
    let limits = WireLimits {
        message_bytes_max: usize::MAX,
        command_bytes_max: usize::MAX,
        reply_bytes_max: usize::MAX,
        seen_bytes_max: usize::MAX,
        key_bytes_max: usize::MAX,
        value_bytes_max: usize::MAX,
        records_max: usize::MAX,
        members_max: usize::MAX,
        ..WireLimits::default()
    };
    Ok(decode(cursor.bytes("message")?, &limits)?)
}

fn put_peer(into: &mut Vec<u8>, from: Seat, message: &Message) {
    into.push(kind::PEER);
    put_u64(into, from.0);
    put_message(into, message);
}

fn put_sighting(into: &mut Vec<u8>, sighting: &Sighting) {
    let Sighting { name, id, address, zone, weight, metadata } = sighting;
    put_bytes(into, name.as_str().as_bytes());
    // No node has the id zero.
    put_u64(into, id.map_or(0, |id| id.0));
    put_bytes(into, address.as_bytes());
    into.push(zone.is_some().into());
    put_bytes(into, zone.as_deref().unwrap_or_default().as_bytes());
    into.extend_from_slice(&weight.to_le_bytes());
    let count = u32::try_from(metadata.len()).expect("a source says less than that of a node");
    into.extend_from_slice(&count.to_le_bytes());
    for (name, value) in metadata {
        put_bytes(into, name.as_bytes());
        put_bytes(into, value.as_bytes());
    }
}

fn take_sighting(cursor: &mut Cursor) -> Result<Sighting, FlightError> {
    let name = cursor.name("name")?;
    let id = Some(NodeId(cursor.u64("id")?)).filter(|id| id.0 != 0);
    let address = cursor.text("address")?;
    let has_zone = cursor.flag("zone")?;
    let zone = Some(cursor.text("zone")?).filter(|_| has_zone).map(Into::into);
    let weight = cursor.u32("weight")?;
    let mut metadata = BTreeMap::new();
    for _ in 0..cursor.u32("metadata")? {
        metadata.insert(cursor.text("metadata")?, cursor.text("metadata")?);
    }
    Ok(Sighting { name, id, address, zone, weight, metadata })
}

/// Encodes the progress of a shard's replicas.
pub(super) fn put_progress(into: &mut Vec<u8>, progress: Progress) {
    put_u64(into, progress.epoch.0);
    put_u32(into, progress.pending);
    put_u32(into, progress.strays);
    put_u64(into, progress.bytes);
    put_u32(into, progress.under_replicated);
    put_capacity(into, progress.memory);
    into.extend([progress.has_too_many_tombstones, progress.is_lagging].map(u8::from));
}

fn take_progress(cursor: &mut Cursor) -> Result<Progress, FlightError> {
    Ok(Progress {
        epoch: Epoch(cursor.u64("progress")?),
        pending: cursor.u32("progress")?,
        strays: cursor.u32("progress")?,
        bytes: cursor.u64("progress")?,
        under_replicated: cursor.u32("progress")?,
        memory: take_capacity(cursor)?,
        has_too_many_tombstones: cursor.flag("progress")?,
        is_lagging: cursor.flag("progress")?,
    })
}

fn put_capacity(into: &mut Vec<u8>, Capacity { used, max }: Capacity) {
    put_u64(into, used);
    into.push(max.is_some().into());
    put_u64(into, max.unwrap_or(0));
}

fn take_capacity(cursor: &mut Cursor) -> Result<Capacity, FlightError> {
    let (used, has_max) = (cursor.u64("capacity")?, cursor.flag("capacity")?);
    Ok(Capacity { used, max: Some(cursor.u64("capacity")?).filter(|_| has_max) })
}

pub(super) fn put_stranded(
    into: &mut Vec<u8>,
    Stranded { partition, layout_epoch, absent }: &Stranded,
) {
    put_u32(into, partition.0.into());
    put_u64(into, layout_epoch.0);
    put_u64(into, absent.len() as u64);
    absent.iter().for_each(|seat| put_u64(into, seat.0));
}

fn take_stranded(cursor: &mut Cursor) -> Result<Stranded, FlightError> {
    let Ok(partition) = cursor.u32("partition")?.try_into().map(PartitionId) else {
        return cursor.wrong("partition");
    };
    let (layout_epoch, count) = (Epoch(cursor.u64("layout")?), cursor.u64("seats")?);
    let absent = (0..count).map(|_| cursor.u64("seat").map(Seat)).collect::<Result<_, _>>()?;
    Ok(Stranded { partition, layout_epoch, absent })
}

fn take_suspect(cursor: &mut Cursor) -> Result<Report, FlightError> {
    let epoch = Epoch(cursor.u64("epoch")?);
    let Ok(partition) = cursor.u32("partition")?.try_into().map(PartitionId) else {
        return cursor.wrong("partition");
    };
    Ok(Report::Suspect { epoch, partition, counts: ReplicaCounts::of_bits(cursor.u32("counts")?) })
}

fn put_ask(into: &mut Vec<u8>, ask: &Ask) {
    let Ask { app, key, plan, namespace, defined_at, command, timeout } = ask;
    into.extend_from_slice(&app.0.to_le_bytes());
    put_u64(into, key.position());
    put_bytes(into, &wire::Plan::from(*plan).encode_to_vec());
    put_u64(into, namespace.map_or(0, |namespace| namespace.0));
    put_u64(into, defined_at.0);
    put_span(into, *timeout);
    put_bytes(into, command);
}

fn take_ask(cursor: &mut Cursor) -> Result<Ask, FlightError> {
    let app = AppId(cursor.u32("app")?);
    let key = Key::at(cursor.u64("key")?);
    let plan = take_plan(cursor.bytes("plan")?)?;
    let namespace = Some(NamespaceId(cursor.u64("namespace")?)).filter(|it| it.0 != 0);
    let defined_at = Epoch(cursor.u64("definitions")?);
    let timeout = cursor.span("timeout")?;
    Ok(Ask { app, key, plan, namespace, defined_at, command: cursor.bytes("command")?, timeout })
}

fn take_plan(bytes: Bytes) -> Result<Plan, WireError> {
    let plan = wire::Plan::decode(bytes).map_err(|error| WireError::malformed("a plan", &error))?;
    plan.try_into()
}

/// Decodes an input of the actor at `actor`.
pub(super) fn take(cursor: &mut Cursor, actor: ActorId) -> Result<TurnInput, FlightError> {
    let kind = cursor.u8("kind")?;
    if kind == kind::WAKE {
        return Ok(TurnInput::Wake(actor));
    }
    match actor {
        ActorId::Control => Ok(TurnInput::Control(take_control(cursor, kind)?)),
        ActorId::Shard(index) if kind == kind::VIEW => Ok(TurnInput::NextView(index)),
        ActorId::Shard(to) if kind == kind::PARCEL => {
            Ok(TurnInput::NextParcel { from: cursor.u8("shard")?, to })
        }
        ActorId::Shard(index) => Ok(TurnInput::Shard(index, take_shard(cursor, kind)?)),
    }
}

fn take_control(cursor: &mut Cursor, kind: u8) -> Result<ControlIn, FlightError> {
    Ok(match kind {
        kind::SEEN => ControlIn::Fact(Fact::Seen(take_sighting(cursor)?)),
        kind::LOST => ControlIn::Fact(Fact::Lost(cursor.name("name")?)),
        kind::SETTLED => ControlIn::Fact(Fact::Settled),
        kind::LINK_UP => {
            let seat = Seat(cursor.u64("seat")?);
            ControlIn::LinkUp { seat, id: NodeId(cursor.u64("id")?) }
        }
        kind::LINK_DOWN => ControlIn::LinkDown { seat: Seat(cursor.u64("seat")?) },
        kind::PEER => {
            let from = Seat(cursor.u64("seat")?);
            ControlIn::Peer { from, message: take_message(cursor)? }
        }
        kind::LEAVE => ControlIn::Leave,
        kind::PROGRESS => {
            let index = cursor.u8("shard")?;
            ControlIn::Shard { index, report: Report::Progress(take_progress(cursor)?) }
        }
        kind::OTHER_RING => {
            let index = cursor.u8("shard")?;
            ControlIn::Shard { index, report: Report::OtherRing(Seat(cursor.u64("seat")?)) }
        }
        kind::STRANDED => {
            let index = cursor.u8("shard")?;
            ControlIn::Shard { index, report: Report::Stranded(take_stranded(cursor)?) }
        }
        kind::WRITTEN => ControlIn::Shard { index: cursor.u8("shard")?, report: Report::Written },
        kind::SUSPECT => {
            ControlIn::Shard { index: cursor.u8("shard")?, report: take_suspect(cursor)? }
        }
        kind::ACCEPT_SUSPECTS => {
            let caller = CallerId(cursor.u64("caller")?);
            ControlIn::AcceptSuspects { caller, epoch: Epoch(cursor.u64("epoch")?) }
        }
        kind::FINALIZE => ControlIn::Finalize { caller: CallerId(cursor.u64("caller")?) },
        kind::ORDER => {
            let caller = CallerId(cursor.u64("caller")?);
            ControlIn::Order { caller, order: order::take(cursor)? }
        }
        kind::KEPT => ControlIn::Persisted(cursor.u64("number")?),
        kind::OPTIONS => ControlIn::Options(settings::take_options(cursor)?),
        kind::DISK => ControlIn::Disk(take_capacity(cursor)?),
        kind::UNKEPT => ControlIn::Unkept(cursor.flag("disk")?),
        _ => return cursor.wrong("kind"),
    })
}

fn take_shard(cursor: &mut Cursor, kind: u8) -> Result<ShardIn, FlightError> {
    Ok(match kind {
        kind::ASK => {
            let caller = CallerId(cursor.u64("caller")?);
            ShardIn::Ask { caller, ask: take_ask(cursor)? }
        }
        kind::ABANDON => ShardIn::Abandon(CallerId(cursor.u64("caller")?)),
        kind::PEER => {
            let from = Seat(cursor.u64("seat")?);
            ShardIn::Peer { from, message: take_message(cursor)? }
        }
        kind::UNDELIVERED => {
            let to = Seat(cursor.u64("seat")?);
            let id = RequestId(cursor.u64("id")?);
            ShardIn::Undelivered { to, id, may_have_arrived: cursor.flag("arrival")? }
        }
        kind::LINK_LOST => {
            let seat = Seat(cursor.u64("seat")?);
            let is_background = cursor.flag("lane")?;
            let lane = if is_background { Lane::Background } else { Lane::Foreground };
            ShardIn::LinkLost { seat, lane }
        }
        kind::LOADED => {
            let (number, mut records) = (cursor.u64("number")?, Vec::new());
            for _ in 0..cursor.u64("records")? {
                records.push(held::take_entry(cursor)?);
            }
            ShardIn::Loaded(Loaded { number, records })
        }
        kind::REPAIR => ShardIn::Repair(cursor.u32("partition")?.try_into().ok().map(PartitionId)),
        kind::REQUEST_LIMITS => ShardIn::RequestLimits(settings::take_coordinator(cursor)?),
        kind::TRANSFER_RATE => ShardIn::TransferRate(cursor.u64("rate")?),
        kind::MEMORY_LIMIT => ShardIn::MemoryLimit(cursor.u64("bytes")?),
        kind::STOPPING => ShardIn::Stopping,
        kind::KEPT => ShardIn::Persisted(cursor.u64("number")?),
        _ => return cursor.wrong("kind"),
    })
}
