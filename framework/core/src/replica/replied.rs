//! What a replica has replied to recent plain writes that read records, such as deletes.
//!
//! A write may arrive again with the same stamp: it is resent after a change of the ring, or a second owner
//! coordinates it because the first is late. The second run reads the write itself, and so the first reply stands.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;

use crate::actor::Instant;
use crate::app::seen;
use crate::record::Version;
use crate::watermarks::Watermark;

/// For how long a reply is kept at least, unless its tombstones are collected. It exceeds the default time-out.
const KEPT_FOR: Duration = Duration::from_secs(5);

/// The replies, oldest first. They go when a later one comes, or with the tombstones, so they need no timer.
#[derive(Default)]
pub(super) struct Replied(VecDeque<Reply>);

struct Reply {
    stamp: Version,
    at: Instant,
    reply: Bytes,
    seen: Bytes,
}

impl Replied {
    /// The reply and the read set of the first run of the write `stamp`, if `seen` shows that this is not the first.
    pub fn first(&self, stamp: Version, seen: &Bytes) -> Option<(Bytes, Bytes)> {
        if !seen::has_version(seen, stamp) {
            return None;
        }
        let first = self.0.iter().rev().find(|it| it.stamp == stamp)?;
        Some((first.reply.clone(), first.seen.clone()))
    }

    pub fn keep(&mut self, at: Instant, stamp: Version, reply: Bytes, seen: Bytes) {
        let old = self.0.iter().take_while(|it| it.at + KEPT_FOR < at).count();
        self.0.drain(..old);
        self.0.push_back(Reply { stamp, at, reply, seen });
    }

    pub fn forget_below(&mut self, collected: Watermark) {
        self.0.retain(|it| !collected.is_above(it.stamp));
        self.0.shrink_to_fit();
    }
}
