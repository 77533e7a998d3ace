//! Writes the strings of a backup to an agreed namespace: many of one partition in each change.

use futures::{StreamExt, TryStreamExt, stream};
use peer_ring::{Failure, Handle, Key};
use peer_ring_core::id::NamespaceId;
use peer_ring_core::replica::PAGE_BYTES_MAX;

use super::{Entry, Restored};
use crate::app::{Action, Command, Kv, Quorum, Reply};
use crate::change::Sizes;
use crate::long_key;
use crate::namespace::Namespace;
use crate::redis::{Op, Program, Strings, Value};

/// The most keys in one change.
const KEYS_MAX: usize = 2_000;
/// The most changes in flight for one batch.
const CHANGES_MAX: usize = 16;

/// Writes what it can. Returns the entries that must be written one by one, each key's in their order.
pub(super) async fn write(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    entries: Vec<Entry>,
    only_missing: bool,
) -> Result<(Restored, Vec<Entry>), Failure> {
    let ring = handle.view().ring.clone().ok_or(Failure::NotReady)?;
    // A history keeps only so many values of one command.
    let is_logged = handle.current_app().namespaces().history(namespace).is_some();
    let has_siblings = entries.windows(2).any(|pair| pair[0].key == pair[1].key);
    if is_logged || has_siblings || !ring.is_agreed(NamespaceId::of(namespace.configured_name())) {
        return Ok((Restored::default(), entries));
    }
    let now = handle.wall().0;
    let fits = |it: &Entry| it.bytes() < PAGE_BYTES_MAX && it.expires.is_none_or(|at| at.0 > now);
    let (fitting, left): (Vec<_>, Vec<_>) = entries.into_iter().partition(fits);
    let place = |entry: Entry| (ring.partition(long_key::position(&entry.key)), entry);
    let mut placed: Vec<_> = fitting.into_iter().map(place).collect();
    // A command's writes are kept in key order.
    placed.sort_by(|one, other| (one.0, &one.1.key).cmp(&(other.0, &other.1.key)));
    let (mut changes, mut bytes) = (Vec::<(Key, Vec<Entry>)>::new(), 0);
    for (partition, entry) in placed {
        let at = ring.partitions().start(partition);
        match changes.last_mut() {
            Some((last, all)) if *last == at && all.len() < KEYS_MAX && bytes < PAGE_BYTES_MAX => {
                bytes += entry.bytes();
                all.push(entry);
            }
            Some(_) | None => {
                bytes = entry.bytes();
                changes.push((at, vec![entry]));
            }
        }
    }
    let loads = stream::iter(changes).map(|change| load(handle, namespace, change, only_missing));
    let add = |(mut sum, mut left): (Restored, Vec<Entry>), (more, refused)| {
        sum += more;
        left.extend::<Vec<_>>(refused);
        std::future::ready(Ok((sum, left)))
    };
    loads.buffer_unordered(CHANGES_MAX).try_fold((Restored::default(), left), add).await
}

/// Writes `entries` in the partition that starts `at`, or returns them.
async fn load(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    (at, entries): (Key, Vec<Entry>),
    only_missing: bool,
) -> Result<(Restored, Vec<Entry>), Failure> {
    let fields = entries.iter().map(|it| (it.key.clone(), it.value.clone(), it.expires));
    let ops = vec![Op::Load(Strings { entries: fields.collect(), only_missing }.into())];
    // The front has checked the sizes.
    let sizes = Sizes { key_bytes_max: u32::MAX, value_bytes_max: u32::MAX };
    let program =
        Program { position: at.position(), watched: Vec::new(), ops, sizes, ttl_ms: None };
    let action = Action::Redis(program.into());
    let command = Command { namespace: namespace.clone(), quorum: Quorum::default(), action };
    let replies = match handle.ask(command).await {
        Ok(Reply::Redis(Some(replies))) => replies,
        // An owner of an earlier release cannot decode it.
        Ok(_) | Err(Failure::BadCommand | Failure::OldWire) => Vec::new(),
        Err(failure) => return Err(failure),
    };
    let [Value::Integer(written)] = replies[..] else { return Ok((Restored::default(), entries)) };
    let written = written.cast_unsigned();
    Ok((Restored { written, expired: 0, present: entries.len() as u64 - written }, Vec::new()))
}
