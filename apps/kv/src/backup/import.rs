//! Writes a batch of a backup's entries as ordinary writes, with new stamps.

use bytes::Bytes;
use futures::future::try_join_all;
use peer_ring::{Failure, Handle};
use peer_ring_kv_core::long_action;

use super::latest::Latest;
use super::{BackupError, Entry, Restored, bulk};
use crate::app::{Action, Command, Kv, Quorum, Reply};
use crate::change::{Change, Condition, Edit, Shown, Sizes, Unmet};
use crate::collection::{Answer, Call, Chunk};
use crate::level::Level;
use crate::long_key;
use crate::namespace::Namespace;
use crate::rejection::Rejection;
use crate::siblings::Step;

/// The maximum number of writes in flight for one batch.
const WRITES_MAX: usize = 128;

/// Writes the entries that have not expired, or only those whose keys have no value. After an error, some may have
/// been written.
pub(crate) async fn batch(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    entries: Vec<Entry>,
    only_missing: bool,
) -> Result<Restored, BackupError> {
    let (chunks, strings): (Vec<_>, Vec<_>) = entries.into_iter().partition(Entry::is_chunk);
    let (mut restored, strings) = bulk::write(handle, namespace, strings, only_missing).await?;
    restored += match only_missing {
        true => missing(handle, namespace, &strings).await?,
        false => all(handle, namespace, &strings, false).await?,
    };
    let collections: Vec<_> = chunks.chunk_by(|one, next| one.key == next.key).collect();
    for wave in collections.chunks(WRITES_MAX) {
        let loads = wave.iter().map(|chunks| load(handle, namespace, chunks, only_missing));
        try_join_all(loads).await?.into_iter().for_each(|more| restored += more);
    }
    Ok(restored)
}

/// Loads chunks of one collection, in order.
async fn load(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    chunks: &[Entry],
    only_missing: bool,
) -> Result<Restored, BackupError> {
    let mut restored = Restored::default();
    for entry in chunks {
        let (Entry { key, value, expires }, count) = (entry.clone(), u64::from(entry.is_counted()));
        if expires.is_some_and(|at| at.0 <= handle.wall().0) {
            restored.expired += count;
            continue;
        }
        let chunk = Chunk::decode(&value).ok_or(Failure::BadCommand)?;
        let action = Action::Collection(Call::Load { key, expires, chunk, only_missing }.into());
        let command = Command { namespace: namespace.clone(), quorum: Quorum::default(), action };
        match handle.ask(command).await? {
            Reply::Collection(answer) => match *answer {
                Answer::Loaded(true) => restored.written += count,
                Answer::Loaded(false) => restored.present += count,
                Answer::Refused(why) => {
                    return Err(BackupError::about(namespace, &entry.key, &why));
                }
                _ => return Err(Failure::BadCommand.into()),
            },
            Reply::Rejected(why) => return Err(BackupError::about(namespace, &entry.key, &why)),
            _ => return Err(Failure::BadCommand.into()),
        }
    }
    Ok(restored)
}

async fn all(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    entries: &[Entry],
    only_missing: bool,
) -> Result<Restored, Failure> {
    let now = handle.wall();
    let is_live = |entry: &&Entry| entry.expires.is_none_or(|at| at.0 > now.0);
    let live: Vec<_> = entries.iter().filter(is_live).collect();
    let written = live.len() as u64;
    let mut restored = Restored { written, expired: entries.len() as u64 - written, present: 0 };
    if let Some(Level::Siblings(_)) = handle.current_app().namespaces().level(namespace) {
        let keys: Vec<_> = live.chunk_by(|one, next| one.key == next.key).collect();
        for wave in keys.chunks(WRITES_MAX) {
            try_join_all(
                wave.iter().map(|siblings| put_siblings(handle, namespace, siblings, only_missing)),
            )
            .await?;
        }
        return Ok(restored);
    }
    for wave in live.chunks(WRITES_MAX) {
        let writes = wave.iter().map(|entry| put(handle, namespace, entry, only_missing));
        let present =
            try_join_all(writes).await?.into_iter().filter(|is_written| !is_written).count() as u64;
        (restored.written, restored.present) =
            (restored.written - present, restored.present + present);
    }
    Ok(restored)
}

/// Replaces the values of a key by `siblings`, which do not expire. With `only_missing`, they replace none.
async fn put_siblings(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    siblings: &[&Entry],
    only_missing: bool,
) -> Result<(), Failure> {
    let ask = async |step: Step| {
        let action = Action::Siblings { key: stored_key(siblings[0]), step: step.into() };
        let timeout = handle.timeout_for(action.value_bytes());
        let command = Command { namespace: namespace.clone(), quorum: Quorum::default(), action };
        match handle.ask_within(command, timeout).await? {
            Reply::Siblings(answer) => Ok(answer.context),
            _ => Err(Failure::BadCommand),
        }
    };
    let mut context = if only_missing { Default::default() } else { ask(Step::Get).await? };
    for Entry { key, value, .. } in siblings {
        let value = long_key::stored_value(key, value.clone());
        ask(Step::Restore(std::mem::take(&mut context), value)).await?;
    }
    Ok(())
}

/// Like [`all`], but skips keys that have a value. A read finds most of those, and spares sending their values.
async fn missing(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    entries: &[Entry],
) -> Result<Restored, Failure> {
    let of_keys: Vec<_> = entries.chunk_by(|one, next| one.key == next.key).collect();
    let keys: Vec<_> = of_keys.iter().map(|siblings| stored_key(&siblings[0])).collect();
    let mut latest = Latest::new(handle, namespace);
    let (mut restored, mut done) = (Restored::default(), 0);
    while done < keys.len() {
        let mut missing = Vec::new();
        for found in latest.wave(&keys[done..]).await? {
            match found[..] {
                [] => missing.extend_from_slice(of_keys[done]),
                _ => restored.present += of_keys[done].len() as u64,
            }
            done += 1;
        }
        restored += all(handle, namespace, &missing, true).await?;
    }
    Ok(restored)
}

/// Returns whether the entry was written.
async fn put(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    entry: &Entry,
    only_missing: bool,
) -> Result<bool, Failure> {
    let ask = |action| {
        let command = Command { namespace: namespace.clone(), quorum: Quorum::default(), action };
        handle.ask_within(command, handle.timeout_for(entry.bytes()))
    };
    let Entry { key, value, expires } = entry.clone();
    if only_missing {
        let put = Change::new(Edit::Put { value: value.clone(), expires });
        // The front has checked the sizes.
        let sizes = Sizes { key_bytes_max: u32::MAX, value_bytes_max: u32::MAX };
        let change = Change { sizes, ..put.only_if(Condition::Absent).showing(Shown::Nothing) };
        match ask(Action::Change { key: key.clone(), change: change.into() }).await {
            Ok(Reply::Changed(it)) if matches!(it.unmet, None | Some(Unmet::Condition)) => {
                return Ok(it.unmet.is_none());
            }
            // A causal namespace has no conditions, and nor has the first release.
            Ok(Reply::Rejected(Rejection::NoChanges)) | Err(Failure::OldWire) => {}
            other => return other.and(Err(Failure::BadCommand)),
        }
    }
    let action = Action::Put { key, value, expires };
    match ask(if long_action::is_long(&action) { long_action::kept(action) } else { action })
        .await?
    {
        Reply::Done { .. } => Ok(true),
        _ => Err(Failure::BadCommand),
    }
}

pub(super) fn stored_key(Entry { key, .. }: &Entry) -> Bytes {
    if key.len() > long_key::PLAIN_BYTES_MAX { long_key::kept_key(key) } else { key.clone() }
}
