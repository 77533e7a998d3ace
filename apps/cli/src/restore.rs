//! `peer-ring restore`: writes the keys of a backup into a running cluster.
//!
//! The file is read twice: first to verify it, then to send its entries.

mod contents;

use std::fs::File;
use std::io::{BufReader, Seek};
use std::path::PathBuf;
use std::pin::pin;
use std::time::Instant;

use anyhow::{Context, anyhow};
use clap::Args;
use futures::stream::{self, StreamExt, TryStreamExt};
use peer_ring_kv::backup::file::{BackupBlock, BackupReader};
use peer_ring_kv::backup::{Restored, batches};

use crate::backup::is_among;
use crate::backup::progress::{BackupProgress, keys};
use crate::backup::remote::{REQUESTS_MAX, RemoteNode};
use crate::exit::{CommandFailure, Exit, OrExit, say};
use crate::table::thousands;
use crate::whom::runtime;
use contents::BackupSummary;

/// Writes the keys of a backup into a running cluster of any size.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The whole file is verified before anything is written. Each key is a new write, so it replaces the
current value and undoes a delete. Keys keep their expiry times, and expired keys are skipped. Keys
that are not in the backup stay as they are. An interrupted restore can be run again.

Examples:
  peer-ring restore monday.backup
  peer-ring restore monday.backup --only-missing --address 127.0.0.1:7502
  peer-ring restore monday.backup --check")]
pub struct RestoreArgs {
    /// A file that `peer-ring backup` wrote.
    file: PathBuf,
    /// Write only keys that have no value. A damaged key has one. In a causal namespace, a
    /// client's concurrent write may be overwritten.
    #[arg(long)]
    only_missing: bool,
    /// Leave out this namespace. May be repeated.
    #[arg(long, value_name = "NAME")]
    skip_namespace: Vec<String>,
    /// Restore even if a namespace with siblings drops expiry times, or one without them keeps
    /// only one value of each key.
    #[arg(long)]
    allow_loss: bool,
    /// Only verify the file and describe it. Needs no cluster.
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    remote: RemoteNode,
}

/// Restores a backup.
///
/// # Errors
/// The file is invalid, or the cluster does not accept its entries.
pub fn restore(options: &RestoreArgs) -> Result<Exit, CommandFailure> {
    let began = Instant::now();
    let name = || options.file.display().to_string();
    let mut file = File::open(&options.file).with_context(name).or_exit(Exit::Data)?;
    let mut contents = BackupSummary::verify(&file).with_context(name).or_exit(Exit::Data)?;
    say(&contents);
    if options.check {
        return Ok(Exit::Ok);
    }
    contents.skip(&options.skip_namespace).or_exit(Exit::Usage)?;
    file.rewind().with_context(|| format!("cannot read {} twice", name())).or_exit(Exit::Data)?;
    let Restored { written, expired, present } = runtime()?.block_on(async {
        contents.check_fit(&options.remote.settings().await?).context("nothing was restored")?;
        if !options.allow_loss {
            let namespaces = options.remote.definitions().await?;
            contents.check_no_loss(&namespaces).context("nothing was restored")?;
        }
        let restored = send_all(options, &file, contents.keys()).await;
        restored
            .map_err(|failure| failure.context("the restore is incomplete, and can be run again"))
    })?;
    say(format_args!("restored {} in {:.1?}", keys(written), began.elapsed()));
    for (count, why) in [(expired, "expired"), (present, "already present")] {
        if count > 0 {
            say(format_args!("  skipped {} {why}", thousands(count)));
        }
    }
    match contents.bare_heads() {
        0 => Ok(Exit::Ok),
        count => Err(anyhow!(
            "{} collections are not restored: the release that made this backup could not read them",
            thousands(count)
        ))
        .or_exit(Exit::Data),
    }
}

/// Sends the blocks of the file, several at a time.
async fn send_all(
    options: &RestoreArgs,
    file: &File,
    keys: u64,
) -> Result<Restored, CommandFailure> {
    let (_, mut reader) = BackupReader::open(BufReader::new(file)).or_exit(Exit::Data)?;
    let blocks = std::iter::from_fn(|| reader.block().or_exit(Exit::Data).transpose());
    let sends = stream::iter(blocks).map(|block| async { send(options, block?).await });
    let mut outcomes = pin!(sends.buffer_unordered(REQUESTS_MAX));
    let progress = BackupProgress::new(keys, "keys");
    let mut restored = Restored::default();
    while let Some(more) = outcomes.try_next().await? {
        progress.advance(more.total());
        restored += more;
    }
    Ok(restored)
}

async fn send(
    options: &RestoreArgs,
    BackupBlock { namespace, mut entries }: BackupBlock,
) -> Result<Restored, CommandFailure> {
    entries.retain(|entry| !entry.is_bare_head());
    let mut restored = Restored::default();
    if !is_among(&namespace, &options.skip_namespace) {
        for batch in batches(&entries) {
            restored += options.remote.restore(&namespace, &batch, options.only_missing).await?;
        }
    }
    Ok(restored)
}
