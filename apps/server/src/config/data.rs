//! Persistence settings.

use std::path::PathBuf;

use peer_ring::Options;
use serde::{Deserialize, Serialize};

use super::block::Block;
use super::problem::ProblemCollector;

/// When writes are synced to disk. A write is never acknowledged before the operating system has
/// it, so it survives the end of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DurabilitySetting {
    /// Before the write is acknowledged.
    Always,
    /// Within one second.
    Interval,
    /// When the operating system decides.
    Never,
}

/// What a node does when its disk takes no more records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WhenFullSetting {
    /// Its copies count for no write.
    Refuse,
    /// It goes on in memory.
    Memory,
}

/// A node's persistence settings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DataSection {
    /// The directory in which the node persists its records and its votes on the ring. Without one,
    /// all state is in memory, and the node counts as new at each start.
    pub directory: Option<PathBuf>,
    /// When writes are synced to disk: `always` (before the acknowledgement), `interval` (within
    /// one second) or `never` (left to the operating system). If unset, the node uses `interval`.
    pub durability: Option<DurabilitySetting>,
    /// What the node does when the disk takes no more records.
    pub when_full: Option<WhenFullSetting>,
    /// The maximum bytes of values in memory. Other values are read from disk. If unset, all values
    /// are in memory.
    pub cache_bytes_max: Option<u64>,
    /// The memory that records may take. If unset, it follows from the memory of the machine or of the
    /// control group.
    pub memory_bytes_max: Option<u64>,
    /// How much of that one of several apps may take, in percent. It does not bind the store.
    pub app_percent_max: u8,
}

impl Default for DataSection {
    fn default() -> Self {
        Self {
            directory: None,
            durability: None,
            when_full: None,
            cache_bytes_max: None,
            memory_bytes_max: None,
            app_percent_max: 50,
        }
    }
}

impl Block for DataSection {
    fn check(&self, found: &mut ProblemCollector) {
        if self.memory_bytes_max.is_some_and(|it| it <= self.cache_bytes_max.unwrap_or(0)) {
            found
                .add("data.memory_bytes_max", "it must be above 0, and above data.cache_bytes_max");
        }
        if !(1..=100).contains(&self.app_percent_max) {
            found.add("data.app_percent_max", "it is from 1 to 100");
        }
        if self.cache_bytes_max.is_some() && self.directory.is_none() {
            found.add("data.cache_bytes_max", "there is no data.directory to read values from");
        }
        match self.when_full {
            Some(_) if self.directory.is_none() => {
                found.add("data.when_full", "there is no data.directory to keep records in");
            }
            Some(WhenFullSetting::Memory) if self.cache_bytes_max.is_some() => {
                found.add(
                    "data.when_full",
                    "with data.cache_bytes_max, a node cannot go on in memory",
                );
            }
            Some(_) | None => {}
        }
        if self.durability.is_some() && self.directory.is_none() {
            found.add("data.durability", "there is no data.directory to keep records in");
        }
    }

    fn reloaded(&self) -> &'static [&'static str] {
        &["data.memory_bytes_max", "data.app_percent_max"]
    }

    fn apply(&self, options: &mut Options) {
        options.app_percent_max = self.app_percent_max;
    }
}

impl From<DurabilitySetting> for peer_ring::Durability {
    fn from(durability: DurabilitySetting) -> Self {
        match durability {
            DurabilitySetting::Always => Self::Always,
            DurabilitySetting::Interval => Self::Interval,
            DurabilitySetting::Never => Self::Never,
        }
    }
}

impl From<WhenFullSetting> for peer_ring::WhenFull {
    fn from(when_full: WhenFullSetting) -> Self {
        match when_full {
            WhenFullSetting::Refuse => Self::Refuse,
            WhenFullSetting::Memory => Self::Memory,
        }
    }
}
