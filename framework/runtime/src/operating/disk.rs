//! Measures the data directory and the room on its disk.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use peer_ring_core::reconfiguration::node_status::Capacity;
use peer_ring_core::wiring::ControlIn;

use crate::handle::HandleState;
use crate::host::actor_host::Inputs;
use crate::lock::lock;

/// The pause between two measurements is at least this, and so many times as long as one takes.
const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_FACTOR: u32 = 200;
/// The percentage of its room from which a directory is warned of.
const WARN_FROM: u64 = 80;

impl HandleState {
    /// The size of the data directory, and how large it can become.
    pub(crate) fn disk(&self) -> Capacity {
        *lock(&self.disk)
    }

    /// Describes a shortage of disk space for the operator.
    pub(crate) fn disk_shortage(&self) -> Option<String> {
        let Capacity { used, max } = self.disk();
        let percent = used.saturating_mul(100).checked_div(max?).filter(|it| *it >= WARN_FROM)?;
        Some(format!(
            "the data directory of {} takes {percent} % of the room that its disk has for it",
            self.name
        ))
    }

    /// Measures `directory` again and again, for as long as the future is polled.
    pub(crate) async fn watch_disk(&self, directory: Option<PathBuf>) -> Infallible {
        while let Some(directory) = directory.clone() {
            let began = Instant::now();
            let measured =
                tokio::task::spawn_blocking(move || measure(&directory)).await.unwrap_or_default();
            let before = std::mem::replace(&mut *lock(&self.disk), measured);
            if before != measured {
                self.control.do_send(Inputs(vec![ControlIn::Disk(measured)]));
            }
            tokio::time::sleep(PAUSE_MIN.max(began.elapsed() * PAUSE_FACTOR)).await;
        }
        std::future::pending().await
    }
}

fn measure(directory: &Path) -> Capacity {
    let (used, disk) = (size_of(directory), rustix::fs::statvfs(directory).ok());
    Capacity {
        used,
        max: disk.map(|it| it.f_bavail.saturating_mul(it.f_frsize).saturating_add(used)),
    }
}

/// The bytes of the files in and below `directory`. Those that cannot be read count for nothing.
fn size_of(directory: &Path) -> u64 {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| {
        let found = entry.metadata().ok()?;
        Some(if found.is_dir() { size_of(&entry.path()) } else { found.len() })
    };
    entries.filter_map(size).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_as_large_as_all_files_below_it_and_may_grow() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("blobs")).unwrap();
        for (file, bytes) in [("log", 300), ("blobs/1", 700)] {
            std::fs::write(directory.path().join(file), vec![0; bytes]).unwrap();
        }
        let Capacity { used, max } = measure(directory.path());
        assert!(used == 1_000 && max > Some(used), "{used} of {max:?}");
        assert_eq!(measure(&directory.path().join("none")), Capacity::default());
    }
}
