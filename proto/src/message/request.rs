//! Requests.

use peer_ring_core::actor::Instant;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{AppId, Epoch, NamespaceId, NodeId, PartitionId};
use peer_ring_core::key::Key;
use peer_ring_core::peer::{Execute, GivenStamp, Request};
use peer_ring_core::record::Version;

use crate::error::{WireError, in_range};
use crate::message::change::count;
use crate::message::pull::summarize;
use crate::message::record::{from_entries, from_held, into_entries, into_held};
use crate::wire::{self, message::Body as WireBody};

impl From<Request> for WireBody {
    #[inline]
    fn from(request: Request) -> Self {
        match request {
            Request::Execute(execute) => Self::Execute(execute.into()),
            Request::Apply { partition, records, as_primary, is_write } => {
                Self::Apply(wire::Apply {
                    partition: partition.0.into(),
                    records: into_entries(records),
                    as_primary,
                    is_write,
                })
            }
            Request::Fetch { partition, keys } => {
                Self::Fetch(wire::Fetch { partition: partition.0.into(), keys })
            }
            Request::Copy { partition, after, until, digest, node } => Self::Copy(wire::Copy {
                partition: partition.0.into(),
                after,
                until,
                digest,
                node: node.map_or(0, |node| node.0),
            }),
            Request::Compare { partition, after, until, digest, asks_back } => {
                let partition = partition.0.into();
                Self::Compare(wire::Compare {
                    partition,
                    after,
                    until,
                    digest,
                    asks_back,
                    pull: None,
                })
            }
            Request::Summarize(summarize) => Self::Compare((*summarize).into()),
            Request::Offer { partition, held } => Self::Offer(wire::Offer {
                partition: partition.0.into(),
                held: held.into_iter().map(into_held).collect(),
            }),
            Request::Query(queries) => Self::Queries(super::compact::queries_to_bytes(&queries)),
            Request::Change(change) => Self::Change(change.into()),
            Request::Forward {
                app,
                key,
                plan,
                command,
                timeout_ms,
                until,
                stamp,
                namespace,
                change,
            } => Self::Forward(wire::Forward {
                app: app.0,
                key: key.position(),
                plan: Some(plan.into()),
                command,
                timeout_ms,
                until: until.map_or(0, |until| until.0),
                stamp: stamp.map(wire::GivenStamp::from),
                namespace: namespace.map(|namespace| namespace.0),
                change: change.map(|change| Box::new((*change).into())),
            }),
            Request::Cancel { key } => Self::Cancel(wire::Cancel { key: key.position() }),
            Request::Probe => Self::Probe(wire::Probe {}),
        }
    }
}

impl From<Execute> for wire::Execute {
    #[inline]
    fn from(execute: Execute) -> Self {
        Self {
            partition: execute.partition.0.into(),
            app: execute.app.0,
            command: execute.command,
            stamp: execute.stamp.map(|version| version.stamp.0),
            stamp_node: execute.stamp.map_or(0, |version| version.node.0),
            stamp_epoch: execute.stamp.map_or(0, |version| version.epoch.0),
            wants_seen: execute.wants_seen,
            register: execute.register.unwrap_or_default().into(),
        }
    }
}

impl TryFrom<wire::Execute> for Execute {
    type Error = WireError;

    #[inline]
    fn try_from(execute: wire::Execute) -> Result<Self, WireError> {
        let (epoch, node) = (Epoch(execute.stamp_epoch), NodeId(execute.stamp_node));
        Ok(Self {
            partition: partition(execute.partition)?,
            app: AppId(execute.app),
            command: execute.command,
            stamp: execute.stamp.map(|stamp| Version { epoch, stamp: Stamp(stamp), node }),
            wants_seen: execute.wants_seen,
            register: (execute.register != 0).then(|| count(execute.register)).transpose()?,
        })
    }
}

impl TryFrom<wire::Apply> for Request {
    type Error = WireError;

    #[inline]
    fn try_from(apply: wire::Apply) -> Result<Self, WireError> {
        Ok(Self::Apply {
            partition: partition(apply.partition)?,
            records: from_entries(apply.records),
            as_primary: apply.as_primary,
            is_write: apply.is_write,
        })
    }
}

impl TryFrom<wire::Fetch> for Request {
    type Error = WireError;

    #[inline]
    fn try_from(fetch: wire::Fetch) -> Result<Self, WireError> {
        Ok(Self::Fetch { partition: partition(fetch.partition)?, keys: fetch.keys })
    }
}

impl TryFrom<wire::Copy> for Request {
    type Error = WireError;

    #[inline]
    fn try_from(copy: wire::Copy) -> Result<Self, WireError> {
        Ok(Self::Copy {
            partition: partition(copy.partition)?,
            after: copy.after,
            until: copy.until,
            digest: copy.digest,
            // No node has the id zero, and an absent field reads as zero.
            node: Some(NodeId(copy.node)).filter(|node| node.0 != 0),
        })
    }
}

impl TryFrom<wire::Compare> for Request {
    type Error = WireError;

    #[inline]
    fn try_from(compare: wire::Compare) -> Result<Self, WireError> {
        let wire::Compare { partition: number, after, until, digest, asks_back, pull } = compare;
        let partition = partition(number)?;
        Ok(match pull {
            Some(pull) => Self::Summarize(summarize(partition, digest, &pull)?.into()),
            None => Self::Compare { partition, after, until, digest, asks_back },
        })
    }
}

impl TryFrom<wire::Offer> for Request {
    type Error = WireError;

    #[inline]
    fn try_from(offer: wire::Offer) -> Result<Self, WireError> {
        let held = offer.held.into_iter().map(from_held).collect();
        Ok(Self::Offer { partition: partition(offer.partition)?, held })
    }
}

impl TryFrom<wire::Forward> for Request {
    type Error = WireError;

    #[inline]
    fn try_from(forward: wire::Forward) -> Result<Self, WireError> {
        let plan = forward.plan.ok_or(WireError::Missing { what: "a forwarded command's plan" })?;
        Ok(Self::Forward {
            app: AppId(forward.app),
            key: Key::at(forward.key),
            plan: plan.try_into()?,
            command: forward.command,
            timeout_ms: forward.timeout_ms,
            until: (forward.until != 0).then_some(Instant(forward.until)),
            stamp: forward.stamp.map(GivenStamp::from),
            namespace: forward.namespace.map(NamespaceId),
            change: forward.change.map(|it| (*it).try_into().map(Box::new)).transpose()?,
        })
    }
}

impl From<GivenStamp> for wire::GivenStamp {
    fn from(GivenStamp { version, is_second }: GivenStamp) -> Self {
        Self {
            stamp: version.stamp.0,
            stamp_node: version.node.0,
            epoch: version.epoch.0,
            is_second,
        }
    }
}

impl From<wire::GivenStamp> for GivenStamp {
    fn from(given: wire::GivenStamp) -> Self {
        let wire::GivenStamp { stamp, stamp_node, epoch, is_second } = given;
        let version =
            Version { epoch: Epoch(epoch), stamp: Stamp(stamp), node: NodeId(stamp_node) };
        Self { version, is_second }
    }
}

impl From<wire::Cancel> for Request {
    #[inline]
    fn from(cancel: wire::Cancel) -> Self {
        Self::Cancel { key: Key::at(cancel.key) }
    }
}

pub(super) fn partition(number: u32) -> Result<PartitionId, WireError> {
    in_range("a partition", number, 0, u16::MAX.into()).map(PartitionId)
}
