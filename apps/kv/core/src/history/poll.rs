//! Reads the history of one partition.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::{Records, decode};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::planted;
use serde::{Deserialize, Serialize};

use super::trim::trim;
use super::{Cursor, Keys, Log, TIMERS, UPDATES, Update, hash, numbers, start};
use crate::namespace::History;
use crate::namespace::{Namespace, Namespaces};
use crate::record::{RecordKey, record_key};

/// A page ends with the command at which it has so many bytes.
const PAGE_BYTES_MAX: usize = 512 << 10;
/// The most timers that one poll ends.
const TIMERS_MAX: usize = 128;

/// A question to a partition's history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// Asks for a [`Page`].
    Poll(Poll),
    /// Asks for the cursor after the write with this stamp. The write must be in the history. If `key` is
    /// given, it suffices that the history has all later updates of that key.
    Locate {
        /// The stamp of a version.
        stamp: Stamp,
        /// The key of that version.
        key: Option<Bytes>,
    },
    /// Deletes some records of histories that have ended, in any namespace.
    Trim,
}

/// A request for updates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Poll {
    /// They are to have later stamps; `None` asks for no update, but for a cursor.
    pub after: Option<Stamp>,
    /// They are to be about any of these.
    pub keys: Vec<Keys>,
    /// Whether they are to have their values.
    pub wants_values: bool,
    /// The page ends with the command at which it has looked at so many.
    pub updates_max: u32,
}

/// The answer to a [`Query`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The namespace has no history.
    Off,
    /// To [`Query::Poll`].
    Page(Page),
    /// To [`Query::Locate`]; `None` if the partition knows no such write.
    Located(Option<Cursor>),
    /// To [`Query::Trim`]: how many. Unless that is zero, more may be left.
    Trimmed(u64),
}

/// Some updates of a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The partition's first and last position.
    pub positions: (u64, u64),
    /// The history is complete only for cursors whose stamp and epoch are at least these.
    pub oldest: Cursor,
    /// The updates with their stamps, in order.
    pub updates: Vec<(Stamp, Update)>,
    /// The end of the page.
    pub upto: Cursor,
    /// The stamp of the poll.
    pub now: Stamp,
    /// Whether there are later updates.
    pub has_more: bool,
    /// How soon a value expires, which a poll has to log.
    pub due_in_ms: Option<u64>,
    /// See [`History::keep_ms`].
    pub keep_ms: u64,
}

impl Query {
    pub(crate) fn answer(
        self,
        records: &mut Records<'_>,
        namespace: &Namespace,
        namespaces: &Namespaces,
    ) -> Answer {
        match (self, namespaces.history(namespace)) {
            (Self::Trim, _) => Answer::Trimmed(trim(records, namespaces)),
            (_, None) => Answer::Off,
            (Self::Poll(poll), Some(history)) => {
                Answer::Page(poll.page(records, namespace, history))
            }
            (Self::Locate { stamp, key }, Some(history)) => {
                let oldest = oldest(records, history);
                Answer::Located(locate(records, namespace, oldest, stamp, key.as_deref()))
            }
        }
    }
}

impl Poll {
    fn page(self, records: &mut Records<'_>, namespace: &Namespace, history: History) -> Page {
        let (oldest, upto) = (oldest(records, history), before_this_command(records));
        let mut page = Page {
            positions: records.positions().into_inner(),
            oldest,
            updates: Vec::new(),
            upto,
            now: upto.stamp.next(),
            has_more: false,
            due_in_ms: None,
            keep_ms: history.keep_ms,
        };
        if let Some(after) = self.after {
            self.fill(&mut page, records, namespace, after.max(oldest.stamp));
        }
        let (wall, mut due) = (records.wall(), Vec::new());
        scan_keys(records, TIMERS, namespace, 0, |key, [time, ..]| {
            if time > wall.0 || due.len() == TIMERS_MAX {
                page.due_in_ms = Some(time.saturating_sub(wall.0));
                return ControlFlow::Break(());
            }
            due.push(RecordKey::from_slice(key));
            ControlFlow::Continue(())
        });
        let mut log = Log::new(Some(history));
        due.iter().for_each(|timer| log.fire(records, namespace, timer));
        page.has_more |= !due.is_empty();
        page
    }

    fn fill(&self, page: &mut Page, records: &Records<'_>, namespace: &Namespace, after: Stamp) {
        let first = start(UPDATES, namespace, after.next().0);
        let (mut count, mut bytes, mut last) = (0, 0, after);
        records.scan_all(Bound::Included(&first), |key, record| {
            let Some([stamp, ..]) = numbers_beside(key, &first) else {
                return ControlFlow::Break(());
            };
            // It has expired at an owner with a faster clock.
            if planted!("swept-update-is-skipped", record.value.is_none(), false) {
                page.oldest.stamp = Stamp(stamp);
                return ControlFlow::Continue(());
            }
            let is_next_command = Stamp(stamp) != last || planted!("page-ends-within-a-command");
            if is_next_command && (count >= self.updates_max.max(1) || bytes >= PAGE_BYTES_MAX) {
                page.has_more = true;
                page.upto.stamp =
                    if planted!("page-skips-its-rest") { page.upto.stamp } else { last };
                return ControlFlow::Break(());
            }
            (count, last) = (count + 1, Stamp(stamp));
            bytes += record.value.map_or(0, <[u8]>::len);
            let update = record.value.and_then(|value| decode::<Update>(value).ok());
            if let Some(mut update) =
                update.filter(|it| self.keys.iter().any(|keys| keys.contain(it)))
            {
                if !self.wants_values {
                    update.omit_value();
                }
                page.updates.push((last, update));
            }
            ControlFlow::Continue(())
        });
    }
}

fn locate(
    records: &mut Records<'_>,
    namespace: &Namespace,
    oldest: Cursor,
    stamp: Stamp,
    key: Option<&[u8]>,
) -> Option<Cursor> {
    let id = key.map(|key| (namespace.number(), key));
    let mut first = None;
    scan_keys(records, UPDATES, namespace, stamp.max(oldest.stamp).0, |whole, [at, _, own]| {
        if id.is_some_and(|id| hash(id) != own) {
            return ControlFlow::Continue(());
        }
        first = Some((Stamp(at), RecordKey::from_slice(whole)));
        ControlFlow::Break(())
    });
    let Some((at, whole)) = first else {
        let is_current =
            records.record(record_key(namespace, key?))?.freshness.version.stamp == stamp;
        return is_current.then(|| before_this_command(records));
    };
    let record = records.record(whole)?;
    let epoch = Some(record.freshness.version.epoch).filter(|it| *it >= oldest.epoch)?;
    let follows = key.is_some() && decode::<Update>(record.value?).ok()?.previous == Some(stamp);
    (at == stamp || follows).then(|| Cursor { stamp: Stamp(at.0 - u64::from(at != stamp)), epoch })
}

/// See [`Page::oldest`].
fn oldest(records: &Records<'_>, history: History) -> Cursor {
    // A clock that was ahead may have removed more than this one would.
    let now = records.wall().max(records.collected_to().wall());
    Cursor { stamp: Stamp::at(Wall(now.0.saturating_sub(history.keep_ms))), epoch: history.since }
}

/// What this command logs itself comes after this cursor.
fn before_this_command(records: &Records<'_>) -> Cursor {
    let own = records.version().unwrap_or_default().stamp;
    let stamp = match planted!("cursor-from-the-clock") {
        true => Stamp::at(Wall(own.wall().0 + 1)),
        false => Stamp(own.0.saturating_sub(1)),
    };
    Cursor { stamp, epoch: records.epoch() }
}

/// Visits the keys of a namespace's updates or timers, from `time` on.
fn scan_keys(
    records: &Records<'_>,
    kind: [u8; 2],
    namespace: &Namespace,
    time: u64,
    mut visit: impl FnMut(&[u8], [u64; 3]) -> ControlFlow<()>,
) {
    let first = start(kind, namespace, time);
    records.scan_keys(Bound::Included(&first), |key| match numbers_beside(key, &first) {
        Some(numbers) => visit(key, numbers),
        None => ControlFlow::Break(()),
    });
}

/// The numbers of `key`, if it is of the same kind and namespace as `first`.
fn numbers_beside(key: &[u8], first: &[u8]) -> Option<[u64; 3]> {
    numbers(key).filter(|_| key.starts_with(&first[..first.len() - size_of::<u64>()]))
}
