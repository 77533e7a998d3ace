//! `peer-ring backup`: copies the keys of a running cluster into a file.

mod draft;
pub mod progress;
pub mod remote;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::{BufWriter, Write};
use std::path::PathBuf;
use std::time::{Instant, UNIX_EPOCH};

use anyhow::{Context, anyhow};
use bytesize::ByteSize;
use clap::Args;
use futures::stream::{self, TryStreamExt};
use peer_ring::admin::api::RingReport;
use peer_ring_kv::backup::file::{BackupBlock, BackupHeader, BackupWriter};
use peer_ring_kv::backup::{Entry, Page};
use peer_ring_kv::namespace::configured_name;
use tokio::sync::mpsc;

use crate::exit::{CommandFailure, Exit, OrExit, complain, say};
use crate::signals::Signals;
use crate::whom::runtime;
use draft::DraftFile;
use progress::{BackupProgress, key_in, keys};
use remote::{REQUESTS_MAX, RemoteNode};

/// Copies the keys of a running cluster into a file.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The backup holds every write and delete that was acknowledged before it began, in all namespaces.
It is not a snapshot: later writes may or may not be included. FILE appears only when it is complete.
It holds only the key-value store: no records of other apps, no rate limits, no namespace settings.

A damaged collection or queue shard is named and left out, and the exit code is then 1. The file has
all other keys, and can be restored. If FILE exists, it stays, and the new one is FILE.incomplete.
See `peer-ring check`.

If a sloppy namespace may have hints, the backup first waits until all data is replicated. After
--retry-for it goes on without them, says so, and the exit code is 1.

A majority of each partition's owners must answer, and at least n - w + 1 of them. So one of three
nodes may be down, unless a namespace has w = 1 or fewer than three replicas.

Examples:
  peer-ring backup monday.backup
  peer-ring backup latest.backup --overwrite --address 127.0.0.1:7502
  peer-ring backup n2.backup --node n2")]
pub struct BackupArgs {
    /// The file to write.
    file: PathBuf,
    /// Copy only the partitions that this node owns. The node may be down.
    #[arg(long, value_name = "NAME")]
    node: Option<String>,
    /// Leave out this namespace, such as a cache or one that the user may not read. May be repeated.
    #[arg(long, value_name = "NAME")]
    skip_namespace: Vec<String>,
    /// Replace FILE if it exists, once the new backup is complete.
    #[arg(long)]
    overwrite: bool,
    #[command(flatten)]
    remote: RemoteNode,
}

/// The number of keys in each namespace.
type KeysByNamespace = BTreeMap<String, u64>;

/// Whether `names` has this namespace, or the one that it is a database of.
pub fn is_among(namespace: &str, names: &[String]) -> bool {
    names.iter().any(|name| name == namespace || name == configured_name(namespace))
}

/// Makes a backup.
///
/// # Errors
/// A partition cannot be read, the file cannot be written, or it lacks damaged keys.
pub fn backup(options: &BackupArgs) -> Result<Exit, CommandFailure> {
    runtime()?.block_on(async {
        // An unhandled signal would leave the temporary file behind.
        let mut signals = Signals::new().or_exit(Exit::System)?;
        tokio::select! {
            biased;
            _ = signals.next() => Err(anyhow!("interrupted; no backup was written").into()),
            outcome = run(options) => outcome,
        }
    })
}

async fn run(
    BackupArgs { file, node, skip_namespace, overwrite, remote }: &BackupArgs,
) -> Result<Exit, CommandFailure> {
    let began = Instant::now();
    let began_at_ms = u64::try_from(UNIX_EPOCH.elapsed()?.as_millis())?;
    let draft = DraftFile::new(file, *overwrite)?;
    let settings = remote.settings().await?;
    let ring = remote.ring().await?;
    let partitions = partitions(&ring, node.as_deref())?;
    let namespaces = remote.definitions().await?;
    // Only a member that is no owner takes hints.
    let hinted = namespaces.iter().find(|it| {
        it.sloppy && ring.members.len() > it.n.into() && !is_among(&it.name, skip_namespace)
    });
    let doubt = match hinted {
        Some(it) => remote.until_replicated().await.err().map(|why| (&it.name, why)),
        None => None,
    };
    let header = BackupHeader { cluster: ring.cluster, node: node.clone(), began_at_ms };

    let (sender, blocks) = mpsc::channel(1);
    let writing = async {
        let written = write(draft.file(), &header, blocks).await;
        written.with_context(|| format!("cannot write {}", file.display())).or_exit(Exit::System)
    };
    let (damaged, counts) =
        futures::try_join!(read(remote, &partitions, skip_namespace, sender), writing)?;
    let after = remote.ring().await?;
    if after.generation != ring.generation {
        let cause =
            anyhow!("the number of partitions has changed meanwhile; no backup was written");
        return Err(cause.into());
    }
    if after.cluster_id != ring.cluster_id {
        return Err(
            anyhow!("the node now belongs to another cluster; no backup was written").into()
        );
    }
    // The earlier backup may have the only whole copy of a damaged key.
    let mut beside = file.clone();
    beside.as_mut_os_string().push(".incomplete");
    let draft = if damaged > 0 { draft.sparing(&beside) } else { draft };
    let file = draft.path();
    let size = ByteSize(draft.publish()?);

    let (total, time) = (keys(counts.values().sum()), began.elapsed());
    let part = format!("{} of {} partitions", partitions.len(), ring.partitions);
    say(format_args!("backed up {total} from {part} to {} ({size}) in {time:.1?}", file.display()));
    for (name, count) in counts {
        say(format_args!("  {name}: {}", keys(count)));
        if !is_among(&name, &settings.namespaces) {
            complain(format_args!(
                "namespace {name} is not configured, so it was read with the n and w of default"
            ));
        }
    }
    if let Some((name, why)) = &doubt {
        complain(format_args!(
            "{} may lack hinted writes to namespace {name}, since not all data was replicated: {:#}",
            file.display(),
            why.cause
        ));
    }
    if damaged > 0 {
        let (file, damaged) = (file.display(), keys(damaged));
        return Err(anyhow!("{damaged} damaged, and not in {file}; see `peer-ring check`").into());
    }
    Ok(if doubt.is_some() { Exit::Failed } else { Exit::Ok })
}

/// The partitions that `node` owns, or all partitions.
fn partitions(ring: &RingReport, node: Option<&str>) -> anyhow::Result<Vec<usize>> {
    let all = 0..ring.owners.len();
    let Some(node) = node else {
        return Ok(all.collect());
    };
    let names: Vec<_> = ring.members.iter().map(|member| member.name.as_str()).collect();
    let unknown = || format!("{node} is not a member; the members are {}", names.join(", "));
    let member = names.iter().position(|name| *name == node).with_context(unknown)?;
    Ok(all.filter(|partition| ring.owners[*partition].contains(&member)).collect())
}

/// Reads the partitions, several at a time. Returns the number of damaged keys, which it names.
async fn read(
    remote: &RemoteNode,
    partitions: &[usize],
    skipped: &[String],
    to: mpsc::Sender<BackupBlock>,
) -> Result<u64, CommandFailure> {
    let damaged = Cell::new(0);
    let progress = BackupProgress::new(partitions.len() as u64, "partitions");
    let each = async |partition: &usize| {
        for namespace in remote.namespaces(*partition).await? {
            let mut from = (!is_among(&namespace, skipped)).then_some(0);
            while let Some(slot) = from {
                let Page { mut entries, next } = remote.page(*partition, &namespace, slot).await?;
                if entries.iter().any(Entry::is_bare_head) {
                    let cause = anyhow!(
                        "namespace {namespace} has collections, which this node's release cannot read; \
                         no backup was written: use an upgraded node"
                    );
                    return Err(cause.into());
                }
                entries.retain(|entry| {
                    let Some(reason) = entry.damage() else { return true };
                    let key = key_in(&namespace, &entry.key);
                    progress.say(format_args!("damaged, and left out: {key}: {reason}"));
                    damaged.update(|count| count + 1);
                    false
                });
                if !entries.is_empty() {
                    to.send(BackupBlock { namespace: namespace.clone(), entries }).await?;
                }
                from = next;
            }
        }
        progress.advance(1);
        Ok::<_, CommandFailure>(())
    };
    stream::iter(partitions.iter().map(Ok)).try_for_each_concurrent(REQUESTS_MAX, each).await?;
    Ok(damaged.get())
}

async fn write(
    file: impl Write,
    header: &BackupHeader,
    mut blocks: mpsc::Receiver<BackupBlock>,
) -> std::io::Result<KeysByNamespace> {
    let mut writer = BackupWriter::new(BufWriter::new(file), header)?;
    let mut counts = KeysByNamespace::new();
    while let Some(block) = blocks.recv().await {
        writer.block(&block)?;
        *counts.entry(block.namespace).or_default() +=
            block.entries.iter().filter(|it| it.is_counted()).count() as u64;
    }
    writer.finish()?;
    Ok(counts)
}
