//! Reads a partition for a backup: lists its keys, then reads each value.
//!
//! The listing is the union of a quorum's keys, so it misses no acknowledged write. The read of a
//! value compares versions, so it drops a key whose delete some replica has missed.

use bytes::Bytes;
use peer_ring::{Failure, Handle, Key};

use super::BackupError;
use super::entry::{Entry, Page};
use super::import::stored_key;
use super::latest::Latest;
use crate::app::{Action, Command, Found, Kv, Quorum, Reply};
use crate::collection::{
    Answer, Call, CollectionError, Dumped, Kind, Progress, bytes_of, position_of_pages,
};
use crate::inspection;
use crate::namespace::{Namespace, Settings, configured_name};
use crate::page::slot;

/// The number of keys after which a page ends.
const PAGE_KEYS_MAX: u32 = 2_048;

/// Bytes of entries after which a page ends.
const PAGE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// How often the reading of one collection may start.
const STARTS_MAX: u32 = 10;
const REPLACED_TOO_OFTEN: &str = "it is replaced too often to be read";

/// The namespaces to read in the partition that starts at `start`: those that have keys there, or may.
pub(crate) async fn namespaces(handle: &Handle<Kv>, start: Key) -> Result<Vec<String>, Failure> {
    let store = handle.current_app();
    // The index is read with the quorum of the default namespace, and older nodes list it as empty.
    let has_index = handle.view().ring.as_ref().is_some_and(|ring| ring.has_shape());
    let copies = |settings: &Settings| (settings.n, settings.w);
    let usual = copies(store.namespaces().settings(&Namespace::default()));
    let unlisted = store
        .namespaces()
        .definitions()
        .filter(|(_, it)| !has_index || copies(&it.settings) != usual);
    let mut names: Vec<_> = unlisted.map(|(it, _)| it.name().to_owned()).collect();
    let index = Namespace::index();
    let mut next = Some(0);
    while let Some(from) = next {
        let listed = Latest::new(handle, &index).keys(start, from, PAGE_KEYS_MAX).await?;
        names.extend(listed.keys.iter().map(|name| String::from_utf8_lossy(name).into_owned()));
        next = listed.next;
    }
    let dropped = store.namespaces().dropped();
    names.retain(|name| !dropped.contains(configured_name(name)));
    names.sort_unstable();
    names.dedup();
    Ok(names)
}

/// The page from slot `from` on, in the partition that starts at `start`. A damaged collection is an error, unless the
/// page is to [name](Entry::damage) it.
pub(crate) async fn page(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    (start, from): (Key, u64),
    names_damaged: bool,
) -> Result<Page, BackupError> {
    let stored = stored(handle, namespace, start, from).await?;
    let mut entries = Vec::new();
    for of_key in stored.entries.chunk_by(|one, next| one.key == next.key) {
        let (key, mut values, mut starts) = (&of_key[0].key, of_key.to_vec(), 1);
        let whole = loop {
            match with_chunks(handle, namespace, values, names_damaged).await? {
                Some(whole) => break whole,
                None if starts < STARTS_MAX => starts += 1,
                None => return Err(BackupError::about(namespace, key, &REPLACED_TOO_OFTEN)),
            }
            let found = Latest::new(handle, namespace).get(stored_key(&of_key[0])).await?;
            let found = found.into_iter().map(|found| entry(stored_key(&of_key[0]), found));
            values = found.collect::<Option<_>>().ok_or(Failure::UnreadableRecord)?;
        };
        entries.extend(whole);
    }
    Ok(Page { entries, next: stored.next })
}

/// The values of one key, with its chunks in place of a collection's head; `None` if the key has another type by now.
async fn with_chunks(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    values: Vec<Entry>,
    names_damaged: bool,
) -> Result<Option<Vec<Entry>>, BackupError> {
    let mut entries = Vec::new();
    for entry in values {
        let Some(kind) = Kind::of(&entry.value) else {
            entries.push(entry);
            continue;
        };
        let damage = match inspection::damage_of(handle, namespace, &entry.key, &entry.value).await
        {
            // An owner of an earlier release notices only missing pages, while it dumps.
            Err(Failure::BadCommand) => None,
            damage => damage?,
        };
        let whole = match damage {
            None => chunks(handle, namespace, entry.key.clone(), kind).await?,
            Some(_) => Err(CollectionError::Damaged),
        };
        let reason =
            damage.as_deref().unwrap_or("a page is missing or unreadable, or a restore has begun");
        match whole {
            Ok(chunks) => entries.extend(chunks),
            Err(CollectionError::WrongType) => return Ok(None),
            Err(CollectionError::Damaged) if names_damaged => {
                entries.push(Entry::damaged(entry.key, reason));
            }
            Err(CollectionError::Damaged) => {
                let why = format!("{reason}; see `peer-ring check`");
                return Err(BackupError::about(namespace, &entry.key, &why));
            }
            Err(why) => return Err(BackupError::about(namespace, &entry.key, &why)),
        }
    }
    Ok(Some(entries))
}

/// The same page, with only the head of each collection.
pub(crate) async fn stored(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    start: Key,
    from: u64,
) -> Result<Page, Failure> {
    let mut latest = Latest::new(handle, namespace);
    let listed = latest.keys(start, from, PAGE_KEYS_MAX).await?;
    let mut unread = &listed.keys[..];
    let (mut entries, mut bytes) = (Vec::new(), 0);
    while !unread.is_empty() {
        for found in latest.wave(unread).await? {
            let key = unread.split_off_first().expect("each value has a key");
            for found in found {
                let entry = entry(key.clone(), found).ok_or(Failure::UnreadableRecord)?;
                let below = position_of_pages(&entry.value).map_or(0, |_| bytes_of(&entry.value));
                bytes = below.saturating_add(bytes + entry.bytes() as u64).min(PAGE_BYTES_MAX);
                entries.push(entry);
            }
            // A page can end only between two slots.
            if bytes >= PAGE_BYTES_MAX && unread.first().is_some_and(|next| slot(next) > slot(key))
            {
                return Ok(Page { entries, next: Some(slot(key) + 1) });
            }
        }
    }
    Ok(Page { entries, next: listed.next })
}

/// Reads the collection under `key`, unless its owner refuses.
async fn chunks(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    key: Bytes,
    kind: Kind,
) -> Result<Result<Vec<Entry>, CollectionError>, BackupError> {
    let (mut all, mut next, mut starts) = (Vec::new(), Some(Progress::start(kind)), 0);
    while let Some(progress) = next {
        let action = Action::Collection(Call::Dump { key: key.clone(), progress }.into());
        let command = Command { namespace: namespace.clone(), quorum: Quorum::default(), action };
        let Reply::Collection(answer) = handle.ask(command).await? else {
            return Err(Failure::BadCommand.into());
        };
        let (chunk, rest) = match *answer {
            Answer::Dumped(Dumped { chunk, expires, next }) => {
                (Entry { key: key.clone(), value: chunk.encode(), expires }, next)
            }
            Answer::Refused(why) => return Ok(Err(why)),
            _ => return Err(Failure::BadCommand.into()),
        };
        if chunk.is_counted() {
            all.clear();
            starts += 1;
        }
        if starts > STARTS_MAX {
            return Err(BackupError::about(namespace, &key, &REPLACED_TOO_OFTEN));
        }
        all.push(chunk);
        next = rest;
    }
    Ok(Ok(all))
}

/// Converts a stored record to an entry; `None` if the record of a long key is malformed.
fn entry(key: Bytes, Found { value, expires, .. }: Found) -> Option<Entry> {
    Entry::of_record(key, value, expires)
}
