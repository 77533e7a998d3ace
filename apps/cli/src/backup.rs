//! `peer-ring backup`: copies the data of a running cluster into a file.

mod attempt;
mod draft;
pub mod output;
pub mod progress;
pub mod remote;
mod snapshot;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use bytesize::ByteSize;
use clap::Args;
use peer_ring_kv::namespace::{NamespaceReport, configured_name};

use crate::exit::{CommandFailure, Exit, OrExit, complain, say};
use crate::signals::Signals;
use crate::whom::runtime;
use attempt::{Attempt, Written, apps_of};
use draft::DraftFile;
use progress::{keys, records};
use remote::{BEGIN_AGAIN, RemoteNode, code_of};

/// For how long the first attempt may hold writes back. A held write looks again after 155 ms, and next after 255 ms.
const FIRST_HOLD_MS: u32 = 150;
/// How often a backup may begin.
const ATTEMPTS_MAX: u32 = 8;
/// The pause before the second attempt. The others wait for a multiple of it.
const PAUSE: Duration = Duration::from_millis(250);

/// Copies the data of a running cluster into a file.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The backup is a snapshot: it has the agreed namespaces and the changes of every other app as they
were at one moment. Writes are held back for that moment. Other namespaces have every write and
delete that was acknowledged before the backup began, and maybe later ones. The file also has the
namespaces' settings, and is compressed. FILE appears only when it is complete.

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
    /// Copy only the partitions that this node owns. The node may be down. Unless it owns all, the
    /// other apps are left out.
    #[arg(long, value_name = "NAME")]
    node: Option<String>,
    /// Leave out this namespace, such as a cache or one that the user may not read. May be repeated.
    #[arg(long, value_name = "NAME")]
    skip_namespace: Vec<String>,
    /// Leave out this app, such as `limiter`. May be repeated.
    #[arg(long, value_name = "NAME")]
    skip_app: Vec<String>,
    /// Read the keys one by one, and hold no write back. The file has only the store's keys, maybe
    /// with a transaction in part, and earlier releases can restore it.
    #[arg(long)]
    no_snapshot: bool,
    /// Replace FILE if it exists, once the new backup is complete.
    #[arg(long)]
    overwrite: bool,
    #[command(flatten)]
    remote: RemoteNode,
}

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

async fn run(options: &BackupArgs) -> Result<Exit, CommandFailure> {
    let BackupArgs { file, skip_namespace, overwrite, remote, .. } = options;
    let began = Instant::now();
    let draft = DraftFile::new(file, *overwrite)?;
    let settings = remote.settings_if_any().await?;
    let apps = choose_apps(options, settings.is_some()).await?;
    let has_store = settings.is_some();
    let doubt = if has_store { await_hints(remote, skip_namespace).await? } else { None };
    let hold_ms = FIRST_HOLD_MS;
    let attempt = Attempt { options, draft: &draft, has_store, apps, hold_ms, is_refreshed: false };
    let Written { counts, partitions } = insist(attempt).await?;
    // The earlier backup may have the only whole copy of a damaged key.
    let mut beside = file.clone();
    beside.as_mut_os_string().push(".incomplete");
    let draft = if counts.damaged > 0 { draft.sparing(&beside) } else { draft };
    let file = draft.path();
    let size = ByteSize(draft.publish()?);

    let total = match settings {
        Some(_) => keys(counts.keys.values().sum()),
        None => records(counts.apps.records.values().sum()),
    };
    let (part, time) =
        (format!("{} of {} partitions", partitions.0, partitions.1), began.elapsed());
    say(format_args!("backed up {total} from {part} to {} ({size}) in {time:.1?}", file.display()));
    for (name, count) in counts.keys {
        say(format_args!("  {name}: {}", keys(count)));
        if settings.as_ref().is_some_and(|it| !is_among(&name, &it.namespaces)) {
            complain(format_args!(
                "namespace {name} is not configured, so it was read with the n and w of default"
            ));
        }
    }
    for (name, count) in counts.apps.records {
        say(format_args!("  app {name}: {}", records(count)));
    }
    for name in counts.apps.with_siblings {
        complain(format_args!("app {name} has siblings, and so cannot be restored"));
    }
    if let Some((name, why)) = &doubt {
        complain(format_args!(
            "{} may lack hinted writes to namespace {name}, since not all data was replicated: {:#}",
            file.display(),
            why.cause
        ));
    }
    if counts.damaged > 0 {
        let (file, damaged) = (file.display(), keys(counts.damaged));
        return Err(anyhow!("{damaged} damaged, and not in {file}; see `peer-ring check`").into());
    }
    Ok(if doubt.is_some() { Exit::Failed } else { Exit::Ok })
}

/// The apps to copy besides the store; `None` if there is to be no snapshot.
async fn choose_apps(
    options: &BackupArgs,
    has_store: bool,
) -> Result<Option<Vec<String>>, CommandFailure> {
    let BackupArgs { no_snapshot, skip_app, remote, .. } = options;
    let contents = if *no_snapshot { None } else { remote.contents_if_any().await? };
    let Some(contents) = contents else {
        if !has_store && *no_snapshot {
            return Err(
                anyhow!("--no-snapshot copies only the store, which this node lacks").into()
            );
        }
        if !has_store {
            return Err(remote.without_backups());
        }
        if !no_snapshot {
            announce_fallback();
        }
        return Ok(None);
    };
    let (apps, forbidden) = apps_of(contents, has_store, skip_app).or_exit(Exit::Usage)?;
    for name in forbidden {
        let why = format!("this user lacks the right read:{name}");
        // A user who may read only the store can back that up beside the apps that earlier releases had.
        if !has_store || name == "entities" {
            return Err(anyhow!("app {name}: {why}; --skip-app {name} leaves it out").into());
        }
        complain(format_args!("leaving out app {name}: {why}"));
    }
    Ok(Some(apps))
}

/// Waits until no sloppy namespace has hints. If that takes too long, it returns one, and the cause.
async fn await_hints(
    remote: &RemoteNode,
    skipped: &[String],
) -> Result<Option<(String, CommandFailure)>, CommandFailure> {
    let namespaces = remote.definitions().await?;
    let members = remote.ring().await?.members.len();
    // Only a member that is no owner takes hints.
    let is_hinted =
        |it: &&NamespaceReport| it.sloppy && members > it.n.into() && !is_among(&it.name, skipped);
    Ok(match namespaces.iter().find(is_hinted) {
        Some(it) => remote.until_replicated().await.err().map(|why| (it.name.clone(), why)),
        None => None,
    })
}

/// Makes attempts until one keeps its snapshot to the end.
async fn insist(mut attempt: Attempt<'_>) -> Result<Written, CommandFailure> {
    let mut count = 0;
    loop {
        let failure = match attempt.run().await {
            Ok(written) => return Ok(written),
            Err(failure) => failure,
        };
        match code_of(&failure) {
            Some("older_node") if attempt.has_store => {
                announce_fallback();
                attempt.apps = None;
                continue;
            }
            Some("snapshot_late") => attempt.hold_ms *= 2,
            Some(BEGIN_AGAIN) => {}
            Some(_) | None => return Err(failure),
        }
        count += 1;
        if count == ATTEMPTS_MAX {
            let context = format!("no backup was written in {count} attempts; see --no-snapshot");
            return Err(failure.context(context));
        }
        complain(format_args!("beginning again: {:#}", failure.cause));
        tokio::time::sleep(PAUSE * count).await;
    }
}

fn announce_fallback() {
    complain(
        "a node runs a release without snapshots, so this backup is none, and has only the store's keys",
    );
}
