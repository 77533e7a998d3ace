//! The bounds of one node.

const MIB: usize = 1 << 20;

/// The bounds of one node's pub/sub.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The largest message.
    pub message_bytes_max: usize,
    /// A subscriber is dropped when a message comes while so much waits for it.
    pub subscriber_bytes_max: usize,
    /// While so much waits for all subscribers together, a 32nd of that bound holds for each.
    pub queued_bytes_max: usize,
    /// While so much waits for a peer, further messages for it are lost.
    pub backlog_bytes_max: usize,
    /// The names of all subscriptions, with 128 bytes more for each.
    pub subscription_bytes_max: usize,
    /// The number of watches. A tenth of them may be of prefixes.
    pub watches_max: usize,
    /// A watch reads no more of the history while so much waits for it.
    pub watch_bytes_max: usize,
    /// How many updates one read of a history looks at.
    pub page_updates_max: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            message_bytes_max: 8 * MIB,
            subscriber_bytes_max: 32 * MIB,
            queued_bytes_max: 256 * MIB,
            backlog_bytes_max: 32 * MIB,
            subscription_bytes_max: 64 * MIB,
            watches_max: 10_000,
            watch_bytes_max: MIB / 4,
            page_updates_max: 1_024,
        }
    }
}
