//! A file that gets its name only when it is complete and on the disk.

use std::fs::File;
use std::io;
use std::path::Path;

use anyhow::{Context, anyhow};
use tempfile::NamedTempFile;

use crate::exit::{CommandFailure, Exit, OrExit};

/// A temporary file beside its destination. Dropping the draft removes the file.
pub struct DraftFile<'a> {
    temporary: NamedTempFile,
    path: &'a Path,
    may_overwrite: bool,
}

impl<'a> DraftFile<'a> {
    /// Creates an empty draft of `path`, readable only by its owner.
    pub fn new(path: &'a Path, may_overwrite: bool) -> Result<Self, CommandFailure> {
        if let Ok(existing) = path.symlink_metadata() {
            if !existing.is_file() {
                return Err(anyhow!("{} is not a regular file", path.display()).into());
            }
            if !may_overwrite {
                return Err(anyhow!("{} exists; --overwrite replaces it", path.display()).into());
            }
        }
        let temporary = tempfile::Builder::new()
            .prefix("peer-ring-")
            .suffix(".partial")
            .tempfile_in(directory(path))
            .with_context(|| format!("cannot create {}", path.display()))
            .or_exit(Exit::System)?;
        Ok(Self { temporary, path, may_overwrite })
    }

    /// The file to write to.
    pub fn file(&self) -> &File {
        self.temporary.as_file()
    }

    /// The same draft, to be published beside its destination if that exists. An earlier file at `beside` is replaced.
    pub fn sparing(self, beside: &'a Path) -> Self {
        if self.may_overwrite && self.path.exists() { Self { path: beside, ..self } } else { self }
    }

    /// Its destination.
    pub fn path(&self) -> &'a Path {
        self.path
    }

    /// Syncs the file, renames it, and syncs its directory. Returns the file's size in bytes.
    pub fn publish(self) -> Result<u64, CommandFailure> {
        let path = self.path.display();
        self.rename().with_context(|| format!("cannot write {path}")).or_exit(Exit::System)
    }

    fn rename(self) -> io::Result<u64> {
        self.file().sync_all()?;
        let file = match self.may_overwrite {
            true => self.temporary.persist(self.path)?,
            false => self.temporary.persist_noclobber(self.path)?,
        };
        File::open(directory(self.path))?.sync_all()?;
        Ok(file.metadata()?.len())
    }
}

fn directory(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
