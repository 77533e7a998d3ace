//! `peer-ring restore`: writes a backup into a running cluster.
//!
//! The file is read twice: first to verify it, then to send its entries.

mod apps;
mod contents;

use std::fs::File;
use std::io::{BufReader, Seek};
use std::num::NonZeroU8;
use std::path::PathBuf;
use std::pin::pin;
use std::time::Instant;

use anyhow::{Context, anyhow};
use clap::Args;
use futures::stream::{self, StreamExt, TryStreamExt};
use peer_ring_core::backup::unpack;
use peer_ring_kv::backup::file::{AnyBlock, BackupBlock, BackupReader};
use peer_ring_kv::backup::{Restored, batches};
use peer_ring_kv::namespace::{NamespaceReport, Patch};

use crate::backup::is_among;
use crate::backup::progress::{BackupProgress, keys, records};
use crate::backup::remote::{REQUESTS_MAX, RemoteNode};
use crate::exit::{CommandFailure, Exit, OrExit, say};
use crate::table::thousands;
use crate::whom::runtime;
use apps::AppRestore;
use contents::BackupSummary;

/// Writes a backup into a running cluster of any size.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The whole file is verified before anything is written. Each key is a new write, so it replaces the
current value and undoes a delete. Keys keep their expiry times, and expired keys are skipped. Keys
that are not in the backup stay as they are. An interrupted restore can be run again.

Another app is restored as a whole, and only if it has no records: --replace-app deletes them first.
The limiter is skipped if it has any.

Examples:
  peer-ring restore monday.backup
  peer-ring restore monday.backup --only-missing --address 127.0.0.1:7502
  peer-ring restore monday.backup --create-namespaces --replace-app limiter
  peer-ring restore monday.backup --check")]
pub struct RestoreArgs {
    /// A file that `peer-ring backup` wrote.
    file: PathBuf,
    /// Write only keys that have no value. A damaged key has one. In a causal namespace, a
    /// client's concurrent write may be overwritten. An app that has records is skipped.
    #[arg(long)]
    only_missing: bool,
    /// Leave out this namespace. May be repeated.
    #[arg(long, value_name = "NAME")]
    skip_namespace: Vec<String>,
    /// Leave out this app. May be repeated.
    #[arg(long, value_name = "NAME")]
    skip_app: Vec<String>,
    /// Delete all records of this app, and then restore it. May be repeated.
    #[arg(long, value_name = "NAME")]
    replace_app: Vec<String>,
    /// Create the namespaces that the cluster lacks, with their settings in the backup.
    #[arg(long)]
    create_namespaces: bool,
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
    contents.check_apps(&options.skip_app, &options.replace_app).or_exit(Exit::Usage)?;
    file.rewind().with_context(|| format!("cannot read {} twice", name())).or_exit(Exit::Data)?;
    let (Restored { written, expired, present }, apps) = runtime()?.block_on(async {
        let mut apps = prepare(options, &contents).await?;
        let restored = async {
            apps.close().await?;
            let restored = send_all(options, &file, &contents, &apps).await?;
            apps.open().await.map(|()| restored)
        };
        match restored.await {
            Ok(restored) => Ok((restored, apps)),
            Err(failure) => Err(failure.context("the restore is incomplete, and can be run again")),
        }
    })?;
    say(format_args!("restored {} in {:.1?}", keys(written), began.elapsed()));
    for (count, why) in [(expired, "expired"), (present, "already present")] {
        if count > 0 {
            say(format_args!("  skipped {} {why}", thousands(count)));
        }
    }
    for name in apps.names() {
        say(format_args!("  app {name}: {}", records(contents.records_of(name))));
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

/// Checks that the cluster takes all of the backup, and creates the namespaces that are asked for.
async fn prepare<'a>(
    options: &'a RestoreArgs,
    contents: &BackupSummary,
) -> Result<AppRestore<'a>, CommandFailure> {
    let mut done = "nothing was restored";
    let remote = &options.remote;
    let settings = match contents.has_keys() {
        true => Some(remote.settings().await?),
        false => remote.settings_if_any().await?,
    };
    let apps = AppRestore::plan(options, contents).await.map_err(|it| it.context(done))?;
    let Some(mut settings) = settings else { return Ok(apps) };
    if options.create_namespaces {
        for namespace in contents.missing(&settings) {
            remote
                .create(&namespace.name, settings_of(namespace))
                .await
                .map_err(|it| it.context(done))?;
            say(format_args!("created namespace {}", namespace.name));
            done = "namespaces were created, but no key was restored";
        }
        settings = remote.settings().await?;
    }
    contents.check_fit(&settings).context(done)?;
    if !options.allow_loss {
        contents.check_no_loss(&remote.definitions().await?).context(done)?;
    }
    Ok(apps)
}

/// The settings that make such a namespace. A majority stays one if the cluster has fewer nodes.
fn settings_of(it: &NamespaceReport) -> Patch {
    let quorum = |count| NonZeroU8::new(count).filter(|_| count != it.n / 2 + 1).map(Some);
    Patch {
        consistency: Some(it.consistency),
        n: NonZeroU8::new(it.n),
        r: quorum(it.r),
        w: quorum(it.w),
        ttl_ms: it.ttl_ms.map(Some),
        merge: it.merge.map(Some),
        sloppy: Some(it.sloppy),
        cache: Some(it.cache),
        memory_bytes_max: it.memory_bytes_max.map(Some),
        history_ms: it.history_ms.map(Some),
    }
}

/// Sends the blocks of the file, several at a time.
async fn send_all(
    options: &RestoreArgs,
    file: &File,
    contents: &BackupSummary,
    apps: &AppRestore<'_>,
) -> Result<Restored, CommandFailure> {
    let (_, mut reader) = BackupReader::open(BufReader::new(file)).or_exit(Exit::Data)?;
    let blocks = std::iter::from_fn(|| reader.any_block().or_exit(Exit::Data).transpose());
    let records: u64 = contents.apps().iter().map(|app| contents.records_of(app)).sum();
    let units = if records == 0 { "keys" } else { "keys and records" };
    let progress = BackupProgress::new(contents.keys() + records, units);
    let each = async |block: Result<AnyBlock, CommandFailure>| match block? {
        AnyBlock::Store(block) => send(options, block).await,
        AnyBlock::App(block) => {
            apps.load(&block).await?;
            progress.advance(unpack(&block.records).map_or(0, |it| it.len() as u64));
            Ok(Restored::default())
        }
    };
    let mut outcomes = pin!(stream::iter(blocks).map(each).buffer_unordered(REQUESTS_MAX));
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
