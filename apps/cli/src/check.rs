//! `peer-ring check`: finds the damaged collections and queues of a running cluster, and repairs them. It also
//! names the keys that may be torn.

use std::cell::RefCell;
use std::time::Instant;

use anyhow::anyhow;
use bytes::Bytes;
use clap::Args;
use futures::stream::{self, TryStreamExt};
use peer_ring_kv::check::{KeyRequest, KeyStatus, ListedKey, SuspectKey};

use crate::backup::is_among;
use crate::backup::progress::{BackupProgress, key_in, keys};
use crate::backup::remote::{REQUESTS_MAX, RemoteNode};
use crate::exit::{CommandFailure, Exit, OrExit, say};
use crate::table::thousands;
use crate::whom::runtime;

/// Names the damaged and the suspect keys of a running cluster, and repairs the damaged ones if asked.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A list, hash, set, sorted set, stream or queue can be damaged when a majority of its owners has
lost writes: after a power failure, or after `ring recover`. Each damaged key is named, with the
reason, and the exit code is 65 if any is left; 1 means that the check has failed. Clients are
served meanwhile. Without --repair, no key is written.

--repair rebuilds each damaged key from the pages that are left, and says what it could not save.
The result may lack elements, and may have some that were removed. It cannot be undone: if a backup
has the key, consider restoring that. Commands on a key fail during its repair. An interrupted
repair goes on when the command is run again.

Where a majority was lost and no whole state was kept, each key is named as suspect: with the other
keys of its hash tag, it may be in a state that it never had. The exit code is then 65 too. Correct
or restore those keys, and run the command with --accept. They are then no longer named.

All nodes must run a release that has this command.

Examples:
  peer-ring check
  peer-ring check --namespace sessions --repair
  peer-ring check --accept")]
pub struct CheckArgs {
    /// Check only this namespace, with all its databases. May be repeated.
    #[arg(long, value_name = "NAME")]
    namespace: Vec<String>,
    /// Rebuild each damaged key from what is left of it.
    #[arg(long)]
    repair: bool,
    /// Name the suspect keys of all namespaces once more, and then take them as they are.
    #[arg(long, conflicts_with = "namespace")]
    accept: bool,
    #[command(flatten)]
    remote: RemoteNode,
}

/// A key that was found damaged.
struct DamagedKey {
    namespace: String,
    key: Bytes,
}

/// What the walk over the partitions has found.
#[derive(Default)]
struct Findings {
    collections: u64,
    damaged: Vec<DamagedKey>,
    suspects: u64,
}

/// Checks a cluster.
///
/// # Errors
/// A partition cannot be read, a node is of an earlier release, or damaged or suspect keys are left.
pub fn check(options: &CheckArgs) -> Result<Exit, CommandFailure> {
    runtime()?.block_on(run(options))
}

async fn run(
    CheckArgs { namespace, repair, accept, remote }: &CheckArgs,
) -> Result<Exit, CommandFailure> {
    let began = Instant::now();
    let settings = remote.settings().await?;
    if let Some(unknown) = namespace.iter().find(|it| !is_among(it, &settings.namespaces)) {
        let known = settings.namespaces.join(", ");
        return Err(anyhow!("there is no namespace {unknown}; the namespaces are {known}").into());
    }
    let (ring, seen) = (remote.ring().await?, remote.suspects().await?);
    let Findings { collections: count, damaged, suspects } =
        find_damage(remote, ring.owners.len(), namespace).await?;
    let after = remote.ring().await?;
    if (after.generation, after.cluster_id) != (ring.generation, ring.cluster_id) {
        let cause = anyhow!("the partitions have changed meanwhile; run the command again");
        return Err(cause.into());
    }
    if remote.suspects().await? != seen {
        return Err(anyhow!("the suspects have changed meanwhile; run the command again").into());
    }
    let (count, found, time) = (thousands(count), thousands(damaged.len() as u64), began.elapsed());
    let also = if suspects > 0 {
        format!("; suspect keys: {}", thousands(suspects))
    } else {
        String::new()
    };
    say(format_args!(
        "collections and queue shards checked: {count}, in {time:.1?}; damaged: {found}{also}"
    ));

    let mut left = damaged.len() as u64;
    for key in damaged.iter().filter(|_| *repair) {
        left -= u64::from(rebuild(remote, key).await?);
    }
    let is_listed = !seen.suspects.is_empty();
    if *accept && is_listed {
        remote.accept(&seen).await?;
        say(format_args!("accepted: {}", keys(suspects)));
    } else if *accept && suspects == 0 {
        say("there is nothing to accept");
    } else if suspects > 0 {
        let text = format!(
            "{} may be torn; correct or restore what is wrong, and then run `peer-ring check --accept`",
            keys(suspects)
        );
        if left == 0 {
            return Err(anyhow!(text)).or_exit(Exit::Data);
        }
        say(text);
    } else if is_listed && namespace.is_empty() {
        say("the suspect partitions have no such key; `peer-ring check --accept` ends the alert");
    }
    let advice = match repair {
        true => "delete such a key, or restore it from a backup",
        false => {
            "`peer-ring check --repair` saves what is left, and `peer-ring restore` replaces a key"
        }
    };
    match left {
        0 => Ok(Exit::Ok),
        _ => Err(anyhow!("{} damaged; {advice}", keys(left))).or_exit(Exit::Data),
    }
}

/// Checks the partitions, several at a time.
async fn find_damage(
    remote: &RemoteNode,
    partitions: usize,
    only: &[String],
) -> Result<Findings, CommandFailure> {
    let progress = BackupProgress::new(partitions as u64, "partitions");
    let found = RefCell::new(Findings::default());
    let each = async |partition: usize| {
        for namespace in remote.namespaces_to_check(partition).await? {
            let mut from = (only.is_empty() || is_among(&namespace, only)).then_some(0);
            while let Some(slot) = from {
                let page = remote.check_page(partition, &namespace, slot).await?;
                found.borrow_mut().collections += page.sound + page.others.len() as u64;
                found.borrow_mut().suspects += page.suspects.len() as u64;
                for SuspectKey { 0: key, .. } in &page.suspects {
                    progress.say(format_args!("suspect: {}", key_in(&namespace, key)));
                }
                for ListedKey { key, kind, damage, .. } in page.others {
                    let damage = match damage {
                        None => damage_of(remote, &namespace, &key).await?,
                        known => known,
                    };
                    let Some(reason) = damage else { continue };
                    let named = key_in(&namespace, &key);
                    progress.say(format_args!("damaged: {kind} {named}: {reason}"));
                    found
                        .borrow_mut()
                        .damaged
                        .push(DamagedKey { namespace: namespace.clone(), key });
                }
                from = page.next;
            }
        }
        progress.advance(1);
        Ok::<_, CommandFailure>(())
    };
    stream::iter((0..partitions).map(Ok)).try_for_each_concurrent(REQUESTS_MAX, each).await?;
    Ok(found.into_inner())
}

/// Repairs a key, checks it again, and says what has become of it. Returns whether it is sound.
async fn rebuild(
    remote: &RemoteNode,
    DamagedKey { namespace, key }: &DamagedKey,
) -> Result<bool, CommandFailure> {
    let named = key_in(namespace, key);
    let damage = match to_the_end(remote, namespace, key, true).await? {
        KeyStatus::Damaged { reason } => Some(reason),
        KeyStatus::Repaired { report } => {
            say(format_args!("rebuilt: {named}: {report}"));
            damage_of(remote, namespace, key).await?
        }
        _ => {
            say(format_args!("no longer damaged: {named}"));
            None
        }
    };
    damage.iter().for_each(|reason| say(format_args!("still damaged: {named}: {reason}")));
    Ok(damage.is_none())
}

async fn damage_of(
    remote: &RemoteNode,
    namespace: &str,
    key: &Bytes,
) -> Result<Option<String>, CommandFailure> {
    Ok(match to_the_end(remote, namespace, key, false).await? {
        KeyStatus::Damaged { reason } => Some(reason),
        _ => None,
    })
}

/// Asks about one key until its check or its repair has ended.
async fn to_the_end(
    remote: &RemoteNode,
    namespace: &str,
    key: &Bytes,
    repairs: bool,
) -> Result<KeyStatus, CommandFailure> {
    let mut request = KeyRequest::new(key.clone());
    loop {
        match remote.check_key(namespace, &request, repairs).await? {
            KeyStatus::Unfinished { cursor } => request.cursor = Some(cursor),
            status => return Ok(status),
        }
    }
}
