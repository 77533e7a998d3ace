//! The files of one recording: `NODE-START.flight` is the head, and `NODE-START.NUMBER.tail` continue it.

use std::path::{Path, PathBuf};
use std::{fs, io};

use peer_ring_proto::flight::End;

const EXTENSION: &str = "tail";

/// A recording, as it is read from its files.
#[derive(Clone, Debug)]
pub struct Parts {
    /// All from the node's start to the first gap: what can be replayed.
    pub beginning: Vec<u8>,
    /// The records after the last gap, without a header. Empty if there is no gap.
    pub end: Vec<u8>,
}

impl Parts {
    /// Reads the head at `path`, and the files of its tail beside it. The node may still be writing them.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn read(path: &Path) -> io::Result<Self> {
        let mut parts = Self { beginning: fs::read(path)?, end: Vec::new() };
        let (mut last, mut has_gap) = (0, false);
        for (number, file) in tail_of(path)? {
            let bytes = match fs::read(file) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                read => read?,
            };
            if number != std::mem::replace(&mut last, number) + 1 {
                has_gap = true;
                parts.end.clear();
            }
            (if has_gap { &mut parts.end } else { &mut parts.beginning }).extend(bytes);
        }
        if has_gap {
            parts.beginning.extend(End::Full.encode());
        }
        Ok(parts)
    }
}

/// The path of a file of the tail. Numbers begin at 1.
pub(super) fn tail_file(head: &Path, number: u64) -> PathBuf {
    head.with_extension(format!("{number:06}.{EXTENSION}"))
}

/// The files of a head's tail, in order, with their numbers.
pub(super) fn tail_of(head: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let number = |path: &Path| {
        let number = Path::new(path.file_stem()?).extension()?.to_str()?.parse().ok()?;
        (tail_file(head, number).file_name() == path.file_name()).then_some(number)
    };
    let directory = head.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        found.extend(number(&path).map(|number| (number, path)));
    }
    found.sort();
    Ok(found)
}
