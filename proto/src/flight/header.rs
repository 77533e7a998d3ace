//! A recording's header: the node's identity and its actors' settings.

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::handoff::transfer;
use peer_ring_core::id::{ClusterId, NodeId, NodeName};
use peer_ring_core::reconfiguration::paxos::State;
use peer_ring_core::reconfiguration::{policy, reconfigurator};
use peer_ring_core::ring::Member;
use peer_ring_core::storage::Durability;
use peer_ring_core::wiring::ControlSettings;
use peer_ring_core::{coordinator, membership};

use crate::flight::cursor::{Cursor, put_bytes, put_u64};
use crate::flight::settings::{
    put_control, put_coordinator, put_transfers, take_control, take_coordinator, take_transfers,
};
use crate::flight::{FlightError, record};
use crate::version::WireVersion;

/// The version of the format that this build writes and reads.
///
/// Actors of another build may decide differently, so a replay by another build is of little use
/// anyway.
pub const VERSION: u32 = 15;

const MAGIC: &[u8; 16] = b"peer-ring flight";
const WHAT: &str = "the header";

/// The recorded node's identity and its actors' settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordingHeader {
    /// The name of the node's cluster.
    pub cluster: String,
    /// When the node started, by its own wall clock.
    pub started: Wall,
    /// The control actor's settings, with the node's identity and persisted state.
    pub control: ControlSettings,
    /// The coordinators' limits.
    pub coordinator: coordinator::Settings,
    /// The limits on data transfers.
    pub transfers: transfer::Settings,
    /// When the shards responded, if the node persisted its records.
    pub durability: Option<Durability>,
    /// The maximum bytes of values in memory, if the node evicted values.
    pub cache_bytes_max: Option<u64>,
    /// The identity of this start of the node.
    pub run: NodeId,
    /// Whether the node resumed with its previous identity and records.
    pub has_records: bool,
    /// The names of its apps, in the order of their ids.
    pub apps: Vec<String>,
}

impl RecordingHeader {
    /// The header of a node with one shard, default settings, no apps and no persisted state.
    #[must_use]
    pub fn new(cluster: &str, name: NodeName, node: NodeId) -> Self {
        let control = ControlSettings {
            agreed: Default::default(),
            definitions: Default::default(),
            declared_counts: Default::default(),
            me: Member { id: node, vote: node, ..Member::new(name) },
            founding: ClusterId(node.0),
            membership: membership::Settings::default(),
            ring: reconfigurator::Settings::default(),
            policy: policy::Settings::default(),
            options: Default::default(),
            is_ephemeral: false,
            hears_of_deletions: false,
            wire: WireVersion::NEWEST.number(),
            shards: 1,
            kept: State::default(),
        };
        Self {
            cluster: cluster.to_owned(),
            started: Wall::default(),
            control,
            coordinator: coordinator::Settings::default(),
            transfers: transfer::Settings::default(),
            durability: None,
            cache_bytes_max: None,
            run: node,
            has_records: false,
            apps: Vec::new(),
        }
    }

    /// The name of the node's seat.
    #[must_use]
    pub fn name(&self) -> &NodeName {
        &self.control.me.name
    }

    /// The identity of the node's data.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.control.me.id
    }

    /// How many shards the node has.
    #[must_use]
    pub fn shards(&self) -> u8 {
        self.control.shards
    }

    /// Encodes the start of a recording.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let Self { cluster, started, control, coordinator, transfers, durability, .. } = self;
        let mut payload = Vec::new();
        put_bytes(&mut payload, cluster.as_bytes());
        put_u64(&mut payload, started.0);
        put_control(&mut payload, control);
        put_coordinator(&mut payload, coordinator);
        put_transfers(&mut payload, transfers);
        payload.push(match durability {
            None => 0,
            Some(Durability::Written) => 1,
            Some(Durability::Synced) => 2,
        });
        payload.push(self.cache_bytes_max.is_some().into());
        put_u64(&mut payload, self.cache_bytes_max.unwrap_or_default());
        put_u64(&mut payload, self.run.0);
        payload.push(self.has_records.into());
        for app in &self.apps {
            put_bytes(&mut payload, app.as_bytes());
        }
        let mut bytes = MAGIC.to_vec();
        bytes.extend_from_slice(&VERSION.to_le_bytes());
        record::put(&mut bytes, &payload);
        bytes
    }

    /// The header of a recording, and where its first entry begins.
    pub(super) fn decode(file: &Bytes) -> Result<(Self, usize), FlightError> {
        let rest = file.strip_prefix(MAGIC).ok_or(FlightError::NotARecording)?;
        let (version, rest) = rest.split_at_checked(4).ok_or(FlightError::NoHeader)?;
        let found = u32::from_le_bytes(version.try_into().expect("four bytes"));
        if found != VERSION {
            return Err(FlightError::Version { found });
        }
        let began = MAGIC.len() + version.len();
        let payload = record::first(rest).ok_or(FlightError::NoHeader)?;
        let payload = began + payload.start..began + payload.end;
        let end = payload.end;
        Ok((Self::from_payload(file.slice(payload))?, end))
    }

    fn from_payload(payload: Bytes) -> Result<Self, FlightError> {
        let mut cursor = Cursor::new(WHAT, payload);
        let cluster = cursor.text("cluster")?;
        let started = Wall(cursor.u64("start")?);
        let control = take_control(&mut cursor)?;
        let coordinator = take_coordinator(&mut cursor)?;
        let transfers = take_transfers(&mut cursor)?;
        let durability = match cursor.u8("durability")? {
            0 => None,
            1 => Some(Durability::Written),
            2 => Some(Durability::Synced),
            _ => return cursor.wrong("durability"),
        };
        let cache_bytes_max = cursor.flag("cache")?.then_some(cursor.u64("cache")?);
        let run = NodeId(cursor.u64("run")?);
        let has_records = cursor.flag("records")?;
        let mut apps = Vec::new();
        while cursor.end().is_err() {
            apps.push(cursor.text("apps")?);
        }
        Ok(Self {
            cluster,
            started,
            control,
            coordinator,
            transfers,
            durability,
            cache_bytes_max,
            run,
            has_records,
            apps,
        })
    }
}
