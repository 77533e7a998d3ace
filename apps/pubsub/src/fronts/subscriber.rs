//! One Redis connection's subscriptions, and the form of its pushes.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use peer_ring_kv::fronts::{Subscriber, Tracking, TrackingMode};
use peer_ring_kv::resp::reply::{Protocol, Writer};
use peer_ring_kv::resp::request::Request;

use super::commands::{Refused, Subscribe};
use super::keyspace::{Feed, FeedUse};
use super::notice::Notice;
use crate::message::{Delivery, Filter, Message, Space};
use crate::node::Subscription;

/// A larger message is written in pieces of this size. So its subscribers share one copy, however slow they are.
const PIECE_BYTES: usize = 32 << 10;

/// How the channels of keyspace notifications begin.
const KEYSPACE: &[u8] = b"__key";

pub(super) struct RedisSubscriber {
    client: u64,
    subscription: Subscription,
    feed: Arc<Feed>,
    /// Its channels, patterns and shard channels.
    counts: [usize; 3],
    /// How many of them have keyspace notifications.
    keyspace_count: usize,
    notified: Option<FeedUse>,
    tracked: Option<FeedUse>,
    /// A message that is half written, and how many bytes of it are.
    unfinished: Option<(Message, usize)>,
}

impl RedisSubscriber {
    pub fn new(client: u64, feed: Arc<Feed>) -> Self {
        let subscription = Subscription::new(&feed.pubsub.0);
        feed.tracker().enter(client, subscription.id);
        Self {
            client,
            subscription,
            feed,
            counts: [0; 3],
            keyspace_count: 0,
            notified: None,
            tracked: None,
            unfinished: None,
        }
    }

    /// Carries out a request to subscribe or unsubscribe, and writes its replies.
    pub fn change(
        &mut self,
        command: &Subscribe,
        request: &Request,
        may_read_keys: bool,
        writer: &mut Writer<'_>,
    ) -> Result<(), Refused> {
        let (shared, id) = (Arc::clone(&self.subscription.shared), self.subscription.id);
        let Subscribe { space, is_pattern, is_end, .. } = *command;
        let named =
            request.iter().skip(1).map(|name| Filter { space, is_pattern, name: name.into() });
        let mut filters: Vec<_> = named.collect();
        let is_of_keys =
            |filter: &Filter| space == Space::Topics && filter.name.starts_with(KEYSPACE);
        if !is_end {
            filters.iter().try_for_each(Filter::check)?;
            if !may_read_keys && filters.iter().any(is_of_keys) {
                return Err(Refused(
                    "NOPERM",
                    "keyspace notifications need the right to read the keys".to_owned(),
                ));
            }
        }
        shared.hub.call(|state, _| {
            let hub = &mut state.service;
            if is_end {
                // What was published before comes before the reply.
                self.subscription.take_all(hub);
                self.write_taken(writer, usize::MAX);
            }
            if filters.is_empty() {
                let own =
                    hub.filters(id).filter(|it| (it.space, it.is_pattern) == (space, is_pattern));
                filters.extend(own.cloned());
            }
            if filters.is_empty() {
                self.confirm(command, None, writer);
            }
            for filter in &filters {
                let keyspace = Filter { space: Space::Keyspace, ..filter.clone() };
                let had = [filter, &keyspace].map(|it| hub.has_filter(id, it));
                if is_end {
                    [filter, &keyspace].into_iter().for_each(|it| hub.unsubscribe(id, it));
                } else {
                    hub.subscribe(id, filter)?;
                    if is_of_keys(filter) {
                        // At the limit it is an ordinary channel.
                        let _ = hub.subscribe(id, &keyspace);
                    }
                }
                let has = [filter, &keyspace].map(|it| hub.has_filter(id, it));
                let own =
                    &mut self.counts[if space == Space::Shards { 2 } else { is_pattern.into() }];
                *own = *own + usize::from(has[0]) - usize::from(had[0]);
                self.keyspace_count =
                    self.keyspace_count + usize::from(has[1]) - usize::from(had[1]);
                self.confirm(command, Some(&filter.name), writer);
            }
            Ok(())
        })
    }

    fn confirm(&self, command: &Subscribe, name: Option<&[u8]>, writer: &mut Writer<'_>) {
        let [channels, patterns, shards] = self.counts;
        writer.push(3);
        writer.bulk(command.name.as_bytes());
        match name {
            Some(name) => writer.bulk(name),
            None => writer.null(),
        }
        writer.integer(
            if command.space == Space::Shards { shards } else { channels + patterns } as i64
        );
    }

    /// Waits until its subscriptions are in force.
    pub async fn settle(&mut self) {
        if self.keyspace_count == 0 {
            self.notified = None;
        } else if self.notified.is_none() {
            self.notified = Some(self.feed.begin_use());
            self.feed.until_live().await;
        }
        self.subscription.shared.sync().await;
    }

    /// Writes the messages that it has taken, up to the first of over `whole_bytes_max`, which it only begins.
    fn write_taken(&mut self, writer: &mut Writer<'_>, whole_bytes_max: usize) {
        while let Some(Delivery { message, pattern }) = self.subscription.taken.pop_front() {
            let (space, topic, payload) = message.parts();
            if space == Space::Invalidations {
                if writer.protocol() == Protocol::Resp3 || self.counts != [0; 3] {
                    Notice::of(topic, payload).write(writer);
                }
                continue;
            }
            writer.push(3 + usize::from(pattern.is_some()));
            match &pattern {
                Some(pattern) => {
                    [b"pmessage", &pattern[..]].into_iter().for_each(|it| writer.bulk(it))
                }
                None if space == Space::Shards => writer.bulk(b"smessage"),
                None => writer.bulk(b"message"),
            }
            writer.bulk(topic);
            if payload.len() > whole_bytes_max {
                writer.begin_bulk(payload.len());
                return self.write_piece(message, 0, writer);
            }
            writer.bulk(payload);
        }
    }

    fn write_piece(&mut self, message: Message, written: usize, writer: &mut Writer<'_>) {
        let end = message.payload().len().min(written + PIECE_BYTES);
        let is_last = end == message.payload().len();
        writer.piece(&message.payload()[written..end], is_last);
        self.unfinished = (!is_last).then_some((message, end));
    }
}

impl Subscriber for RedisSubscriber {
    fn poll_ready(&mut self, context: &mut Context<'_>, has_room: bool) -> Poll<()> {
        self.subscription.signal.waker.register(context.waker());
        if self.has_pushes().is_ok_and(|has| !has || !has_room) {
            Poll::Pending
        } else {
            Poll::Ready(())
        }
    }

    fn has_pushes(&self) -> Result<bool, &'static str> {
        let signal = &self.subscription.signal;
        match signal.is_dropped.load(Ordering::Acquire) {
            true => Err("it does not read its messages"),
            false if self.unfinished.is_some() || !self.subscription.taken.is_empty() => Ok(true),
            false => Ok(signal.is_ready.load(Ordering::Acquire)),
        }
    }

    fn write_pushes(&mut self, writer: &mut Writer<'_>) {
        if let Some((message, written)) = self.unfinished.take() {
            return self.write_piece(message, written, writer);
        }
        if self.subscription.taken.is_empty() {
            self.subscription.take();
        }
        self.write_taken(writer, PIECE_BYTES);
    }

    fn is_amid_push(&self) -> bool {
        self.unfinished.is_some()
    }

    fn subscriptions(&self) -> [usize; 3] {
        self.counts
    }

    fn track<'a>(
        &'a mut self,
        tracking: &'a Tracking,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + 'a>> {
        Box::pin(async move {
            if tracking.mode == TrackingMode::Broadcast && self.feed.pubsub.0.handle.caches_reads()
            {
                return Err("BCAST cannot go with the cache of this sidecar".to_owned());
            }
            let tracked = (tracking.mode != TrackingMode::Off).then(|| self.feed.begin_use());
            if tracked.is_some() {
                self.feed.until_live().await;
            }
            self.feed.tracker().set(self.client, tracking)?;
            self.tracked = tracked;
            Ok(())
        })
    }

    fn note_read(&mut self, key: &[u8]) {
        // No update would follow a stale read.
        let may_be_stale = self.feed.pubsub.0.handle.caches_reads();
        self.feed.track(|tracker| tracker.note_read(self.client, key, may_be_stale));
    }

    fn note_write(&mut self, key: &[u8]) {
        self.feed.track(|tracker| tracker.note_write(self.client, key));
    }
}

impl Drop for RedisSubscriber {
    fn drop(&mut self) {
        self.feed.tracker().leave(self.client);
    }
}
