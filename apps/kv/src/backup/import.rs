//! Writes a batch of a backup's entries as ordinary writes, with new stamps.

use bytes::Bytes;
use futures::future::try_join_all;
use peer_ring::{Failure, Handle};

use super::latest::Latest;
use super::{Entry, Restored};
use crate::app::{Action, Command, Kv, Quorum};
use crate::long_key;
use crate::namespace::Namespace;

/// The maximum number of writes in flight for one batch.
const WRITES_MAX: usize = 128;

/// Writes the entries that have not expired. After an error, some may have been written.
pub(crate) async fn all(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    entries: &[Entry],
) -> Result<Restored, Failure> {
    let now = handle.wall();
    let is_live = |entry: &&Entry| entry.expires.is_none_or(|at| at.0 > now.0);
    let live: Vec<_> = entries.iter().filter(is_live).collect();
    for wave in live.chunks(WRITES_MAX) {
        try_join_all(wave.iter().map(|entry| put(handle, namespace, entry))).await?;
    }
    let written = live.len() as u64;
    Ok(Restored { written, expired: entries.len() as u64 - written, present: 0 })
}

/// Like [`all`], but skips keys that have a value. A key is read and then written, so a write
/// between the two steps is overwritten.
pub(crate) async fn missing(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    entries: &[Entry],
) -> Result<Restored, Failure> {
    let keys: Vec<_> = entries.iter().map(stored_key).collect();
    let mut latest = Latest::new(handle, namespace);
    let (mut restored, mut done) = (Restored::default(), 0);
    while done < entries.len() {
        let mut missing = Vec::new();
        for found in latest.wave(&keys[done..]).await? {
            match found {
                Some(_) => restored.present += 1,
                None => missing.push(entries[done].clone()),
            }
            done += 1;
        }
        restored += all(handle, namespace, &missing).await?;
    }
    Ok(restored)
}

async fn put(handle: &Handle<Kv>, namespace: &Namespace, entry: &Entry) -> Result<(), Failure> {
    let Entry { key, value, expires } = entry.clone();
    let action = Action::Put { key, value, expires };
    let action = if long_key::is_long(&action) { long_key::kept(action) } else { action };
    let command = Command { namespace: namespace.clone(), quorum: Quorum::default(), action };
    handle.ask_within(command, handle.timeout_for(entry.bytes())).await.map(drop)
}

fn stored_key(Entry { key, .. }: &Entry) -> Bytes {
    if key.len() > long_key::PLAIN_BYTES_MAX { long_key::kept_key(key) } else { key.clone() }
}
