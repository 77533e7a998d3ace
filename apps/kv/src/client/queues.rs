//! The client of a [queue](crate::queue).
//!
//! ```no_run
//! # use std::time::Duration;
//! # use peer_ring_kv::client::{KvClient, Receive};
//! # use peer_ring_kv::queue::{Message, Settings};
//! # async fn example(client: KvClient) -> Result<(), Box<dyn std::error::Error>> {
//! let mails = client.queue("mails");
//! mails.configure(Settings::default()).await?;
//! mails.publish(vec![Message::new("welcome").with_key("alice")]).await?;
//!
//! for mail in mails.receive(Receive { wait: Duration::from_secs(10), ..Receive::default() }).await? {
//!     println!("{:?}", mail.body);
//!     mails.ack(&[mail.receipt]).await?;
//! }
//! # Ok(())
//! # }
//! ```
//!
//! A hash in the namespace has each queue's number of shards. A node remembers those numbers, and a shard refuses a
//! step that has the wrong one.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::{join_all, try_join_all};
use peer_ring::{Failure, Key};
use peer_ring_fronts::class::Class;
use thiserror::Error;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{KvClient, TIMEOUT_MAX};
use crate::app::{Action, Reply};
use crate::change::Sizes;
use crate::collection::{self, Call};
use crate::namespace::Namespace;
use crate::queue::{
    Answer, BATCH_MAX, BODY_BYTES_MAX, DEFAULT_GROUP, DIRECTORY, Delivery, Message, Published,
    Receipt, Refusal, SHARDS_MAX, Settings, Stats, Step, Task, Verdict, check_queue_name, ensure,
    shard_key,
};
use crate::redis::command::named;
use crate::redis::row::Row;
use crate::redis::{Op, Program, Value, Words};
use crate::rejection::Rejection;
use crate::waiters::{Waiter, may_pass};

type Result<T> = std::result::Result<T, QueueError>;

/// A queue, as one of its groups sees it. Cheap to clone.
#[derive(Clone)]
pub struct Queue {
    client: KvClient,
    name: String,
    group: String,
    known: Arc<Known>,
}

/// What a consumer asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Receive {
    /// At most so many messages. One call gives at most [`BATCH_MAX`], all of one shard.
    pub count: u32,
    /// How long their leases last, if not as the queue's settings say.
    pub visibility: Option<Duration>,
    /// How long to wait while no message is ready.
    pub wait: Duration,
}

/// Why a call to a queue has failed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum QueueError {
    /// The cluster could not carry it out. The failure says whether it may have happened.
    #[error(transparent)]
    Failed(#[from] Failure),
    /// It has failed at a shard, and may have happened at another.
    #[error("{0}; other shards may have done their part")]
    Partial(Box<QueueError>),
    /// The queue has done nothing.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The namespace has no queues.
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

/// What a node remembers about queues.
#[derive(Default)]
struct Known {
    shards: Mutex<HashMap<(Namespace, String), u16>>,
    /// Chooses a shard where any will do.
    turn: AtomicU64,
}

impl KvClient {
    /// The queue of this name in its namespace, for the group `default`.
    #[must_use]
    pub fn queue(&self, name: &str) -> Queue {
        let (client, known) = (self.clone().replicas(None), self.handle.service(Arc::default));
        Queue { client, name: name.to_owned(), group: DEFAULT_GROUP.to_owned(), known }
    }

    /// The names of its namespace's queues, in order.
    ///
    /// # Errors
    /// [`QueueError`] gives the cause. The same applies to the methods of [`Queue`].
    pub async fn queues(&self) -> Result<Vec<String>> {
        let Value::Array(names) = self.in_directory(named("hkeys"), &[]).await? else {
            return Err(unexpected());
        };
        Ok(names.into_iter().filter_map(text_of).collect())
    }

    async fn in_directory(&self, row: &'static Row, arguments: &[&str]) -> Result<Value> {
        let words = [row.spec.name, DIRECTORY].into_iter().chain(arguments.iter().copied());
        let words =
            Words::new(row, words.map(|word| Bytes::copy_from_slice(word.as_bytes())).collect());
        let (position, ops) = (Key::from(DIRECTORY).position(), vec![Op::Collection(words.into())]);
        let program =
            Program { position, watched: Vec::new(), ops, sizes: Sizes::default(), ttl_ms: None };
        let reply = self.ask_as_kept(Action::Redis(program.into()), self.deadline()).await;
        match reply
            .map_err(|it| if row.spec.class == Class::Read { it.without_effect() } else { it })?
        {
            Reply::Redis(Some(mut replies)) => match replies.pop() {
                Some(Value::Error(why)) => {
                    Err(Refusal::Invalid(format!("{DIRECTORY}: {}", why.escape_ascii())).into())
                }
                reply => reply.ok_or_else(unexpected),
            },
            Reply::Rejected(why) => Err(why.into()),
            _ => Err(unexpected()),
        }
    }
}

impl Queue {
    /// The same queue for another group.
    #[must_use]
    pub fn group(self, name: &str) -> Self {
        Self { group: name.to_owned(), ..self }
    }

    /// Creates the queue, or replaces its settings. They must name all groups that it has.
    ///
    /// Shards change one by one. After an error, call it again.
    pub async fn configure(&self, settings: Settings) -> Result<()> {
        check_queue_name("queue", &self.name)?;
        settings.check()?;
        self.check_not_in_cache()?;
        self.client
            .in_directory(named("hsetnx"), &[&self.name, &settings.shards.to_string()])
            .await?;
        let (shards, given) = (self.look_up().await?, settings.shards);
        ensure(shards == given, format_args!("shards cannot change from {shards} to {given}"))?;
        self.apply(shards, Task::Configure(settings)).await
    }

    /// Removes this group with all its messages, if it exists. After an error, call it again.
    pub async fn remove_group(&self) -> Result<()> {
        self.with_shards(|shards| self.apply(shards, Task::RemoveGroup(self.group.clone()))).await
    }

    /// Deletes the queue with all its messages. After an error, call it again.
    pub async fn delete(&self) -> Result<()> {
        let shards = self.look_up().await?;
        let delete =
            |shard| async move { Ok(self.client.delete(shard_key(&self.name, shard)).await?) };
        all_or_partial(join_all((0..shards).map(delete)).await)?;
        self.client.in_directory(named("hdel"), &[&self.name]).await?;
        self.remembered().remove(&self.id());
        Ok(())
    }

    /// Publishes messages. Once it returns, a majority of the owners has them.
    ///
    /// Those for one shard are one change. After an error, messages with an [origin](Message::origin) can be
    /// published again without duplicates.
    pub async fn publish(&self, messages: Vec<Message>) -> Result<Vec<Published>> {
        Message::check_all(&messages)?;
        self.check_not_in_cache()?;
        let shard_of = |message: &Message, shards: u16| {
            let hash = match &message.origin {
                _ if !message.key.is_empty() => xxh3_64(&message.key),
                Some(it) => xxh3_64_with_seed(it.publisher.as_bytes(), it.incarnation)
                    .wrapping_add(it.sequence),
                None => self.known.turn.fetch_add(1, Ordering::Relaxed),
            };
            (hash % u64::from(shards)) as u16
        };
        let ask = |shard, shards, messages| async move {
            match self.step(shard, shards, Task::Publish(messages)).await? {
                Answer::Published(all) => Ok(all),
                _ => Err(unexpected()),
            }
        };
        self.spread(&messages, shard_of, ask).await
    }

    /// Leases messages that are ready, and waits for some as long as it is told to. It may be cancelled; messages
    /// that were on their way are then delivered again when their leases end.
    pub async fn receive(&self, receive: Receive) -> Result<Vec<Delivery>> {
        self.receive_until(receive, std::future::pending(), || true).await
    }

    /// The same, but the wait also ends with `stop`, or when it is woken and may not go on.
    pub(crate) async fn receive_until(
        &self,
        receive: Receive,
        stop: impl Future<Output = ()>,
        may_go_on: impl Fn() -> bool,
    ) -> Result<Vec<Delivery>> {
        let (handle, deadline) =
            (&self.client.handle, Instant::now() + receive.wait.min(TIMEOUT_MAX));
        let (mut stop, mut waiter) = (std::pin::pin!(stop), None);
        if !receive.wait.is_zero() {
            let keys: Vec<_> =
                (0..self.shards().await?).map(|shard| shard_key(&self.name, shard)).collect();
            waiter = Some(Waiter::enter(
                handle,
                &self.client.namespace,
                keys.iter(),
                Some(self.group.as_bytes()),
            ));
        }
        loop {
            let result = self.with_shards(|shards| self.receive_once(receive, shards)).await;
            let (goes_on, due) = match &result {
                Ok((deliveries, due)) => (deliveries.is_empty(), *due),
                Err(error) => (matches!(error, QueueError::Failed(it) if may_pass(it)), None),
            };
            let result = result.map(|(deliveries, _)| deliveries);
            let Some(waiter) = waiter.as_ref().filter(|_| goes_on) else { return result };
            tokio::select! {
                biased;
                () = &mut stop => return result,
                () = tokio::time::sleep_until(deadline.into()) => return result,
                () = waiter.woken() => {}
                () = tokio::time::sleep(due.unwrap_or_default().min(TIMEOUT_MAX)), if due.is_some() => {}
            }
            if !may_go_on() {
                return result;
            }
        }
    }

    /// Acknowledges deliveries: see [`Queue::settle`].
    pub async fn ack(&self, receipts: &[Receipt]) -> Result<Vec<bool>> {
        self.settle(receipts, Verdict::Ack).await
    }

    /// Applies a verdict to deliveries, and returns for each whether it has applied. It is safe to call again.
    pub async fn settle(&self, receipts: &[Receipt], verdict: Verdict) -> Result<Vec<bool>> {
        let ask = |shard, shards, receipts| async move {
            match self
                .step(shard, shards, Task::Settle { group: self.group.clone(), receipts, verdict })
                .await?
            {
                Answer::Settled(all) => Ok(all),
                _ => Err(unexpected()),
            }
        };
        self.spread(receipts, |receipt, shards| receipt.id.shard % shards, ask).await
    }

    /// Shows the group's oldest messages, or only its dead ones, and leases none.
    pub async fn peek(&self, count: u32, only_dead: bool) -> Result<Vec<Delivery>> {
        let peek = |shards| async move {
            let mut all = Vec::<Delivery>::new();
            for shard in 0..shards {
                let task = Task::Peek { group: self.group.clone(), count, only_dead };
                let Answer::Messages { deliveries, .. } = self.step(shard, shards, task).await?
                else {
                    return Err(unexpected());
                };
                all.extend(deliveries);
                all.sort_by_key(|it| it.receipt.id.stamp);
                all.truncate(count.min(BATCH_MAX) as usize);
                let mut bytes = 0;
                all.retain(|it| {
                    bytes += it.body.len();
                    bytes <= BODY_BYTES_MAX
                });
            }
            Ok(all)
        };
        self.with_shards(peek).await
    }

    /// Puts up to `count` of the group's dead messages back, and returns how many.
    pub async fn redrive(&self, count: u64) -> Result<u64> {
        self.with_shards(|shards| self.take_dead(shards, count, false)).await
    }

    /// Drops up to `count` of the group's dead messages, and returns how many.
    pub async fn discard_dead(&self, count: u64) -> Result<u64> {
        self.with_shards(|shards| self.take_dead(shards, count, true)).await
    }

    /// Its settings and its numbers, summed over its shards.
    pub async fn stats(&self) -> Result<Stats> {
        let all = self.with_shards(|shards| {
            try_join_all((0..shards).map(move |it| self.stats_of(it, shards)))
        });
        all.await?.into_iter().reduce(Stats::joined).ok_or_else(unexpected)
    }

    fn check_not_in_cache(&self) -> Result<()> {
        let (store, namespace) = (self.client.handle.current_app(), &self.client.namespace);
        let is_cache = store.namespaces().caches().contains(namespace.configured());
        let name = namespace.configured_name();
        Ok(ensure(
            !is_cache,
            format_args!("the namespace {name} is a cache, which would evict the queue"),
        )?)
    }

    async fn stats_of(&self, shard: u16, shards: u16) -> Result<Stats> {
        match self.step(shard, shards, Task::Stats).await? {
            Answer::Stats(stats) => Ok(stats),
            _ => Err(unexpected()),
        }
    }

    async fn apply(&self, shards: u16, task: Task) -> Result<()> {
        let task = &task;
        let configure = |shard| async move {
            while self.step(shard, shards, task.clone()).await? != Answer::Configured(true) {}
            Ok(())
        };
        all_or_partial(join_all((0..shards).map(configure)).await).map(drop)
    }

    /// Asks the shards in turn, until one has messages. Also returns how soon one is due otherwise.
    async fn receive_once(
        &self,
        receive: Receive,
        shards: u16,
    ) -> Result<(Vec<Delivery>, Option<Duration>)> {
        let first =
            xxh3_64(&self.known.turn.fetch_add(1, Ordering::Relaxed).to_le_bytes()) as u16 % shards;
        let visibility_ms =
            receive.visibility.map(|it| it.as_millis().try_into().unwrap_or(u64::MAX));
        let (mut soonest, mut trouble) = (None::<Duration>, None);
        for shard in (first..shards).chain(0..first) {
            let task =
                Task::Receive { group: self.group.clone(), count: receive.count, visibility_ms };
            match self.step(shard, shards, task).await {
                Ok(Answer::Messages { deliveries, .. }) if !deliveries.is_empty() => {
                    return Ok((deliveries, None));
                }
                Ok(Answer::Messages { now, due, .. }) => {
                    let due = due.map(|due| Duration::from_millis(due.0.saturating_sub(now.0)));
                    soonest = soonest.into_iter().chain(due).min();
                }
                Ok(_) => return Err(unexpected()),
                // The other shards may be served.
                Err(error) => trouble = Some(error),
            }
        }
        trouble.map_or(Ok((Vec::new(), soonest)), Err)
    }

    async fn take_dead(&self, shards: u16, count: u64, discards: bool) -> Result<u64> {
        let mut done = 0;
        for shard in 0..shards {
            let mut died_by = None;
            while done < count {
                let count = (count - done).min(BATCH_MAX.into()) as u32;
                match self
                    .step(
                        shard,
                        shards,
                        Task::Redrive { group: self.group.clone(), count, died_by, discards },
                    )
                    .await
                {
                    Ok(Answer::Redriven(0, _)) => break,
                    Ok(Answer::Redriven(more, by)) => {
                        (done, died_by) = (done + u64::from(more), Some(by))
                    }
                    Ok(_) => return Err(unexpected()),
                    Err(error) if done > 0 => return Err(QueueError::Partial(error.into())),
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(done)
    }

    /// Gives each shard its items, and returns the answers in the order of the items.
    async fn spread<T: Clone, A, F: Future<Output = Result<Vec<A>>>>(
        &self,
        items: &[T],
        shard_of: impl Fn(&T, u16) -> u16,
        ask: impl Fn(u16, u16, Vec<T>) -> F,
    ) -> Result<Vec<A>> {
        let (shard_of, ask) = (&shard_of, &ask);
        let attempt = |shards| async move {
            let mut parts = BTreeMap::<u16, (Vec<usize>, Vec<T>)>::new();
            for (at, item) in items.iter().enumerate() {
                parts.entry(shard_of(item, shards)).or_default().extend([(at, item.clone())]);
            }
            let ask = |(shard, (places, items)): (u16, (Vec<usize>, _))| async move {
                Ok(places.into_iter().zip(ask(shard, shards, items).await?))
            };
            let answers = all_or_partial(join_all(parts.into_iter().map(ask)).await)?;
            Ok(answers.into_iter().flatten().collect::<BTreeMap<_, _>>().into_values().collect())
        };
        self.with_shards(attempt).await
    }

    /// Runs `call` with the number of shards, and again if the queue has been made anew with another.
    async fn with_shards<T, F: Future<Output = Result<T>>>(
        &self,
        call: impl Fn(u16) -> F,
    ) -> Result<T> {
        let shards = self.shards().await?;
        match call(shards).await {
            Err(QueueError::Refused(Refusal::NoQueue)) => match self.look_up().await? {
                same if same == shards => Err(Refusal::Incomplete.into()),
                other => call(other).await,
            },
            result => result,
        }
    }

    async fn shards(&self) -> Result<u16> {
        let remembered = self.remembered().get(&self.id()).copied();
        match remembered {
            Some(shards) => Ok(shards),
            None => self.look_up().await,
        }
    }

    async fn look_up(&self) -> Result<u16> {
        check_queue_name("queue", &self.name).or(Err(Refusal::NoQueue))?;
        let found = text_of(self.client.in_directory(named("hget"), &[&self.name]).await?);
        let shards =
            found.and_then(|it| it.parse().ok()).filter(|it| (1..=SHARDS_MAX).contains(it));
        match shards {
            Some(shards) => self.remembered().insert(self.id(), shards),
            None => self.remembered().remove(&self.id()),
        };
        Ok(shards.ok_or(Refusal::NoQueue)?)
    }

    async fn step(&self, shard: u16, shards: u16, task: Task) -> Result<Answer> {
        let only_looks = matches!(task, Task::Peek { .. } | Task::Stats);
        let call =
            Call::Queue { key: shard_key(&self.name, shard), step: Step { shard, shards, task } };
        let deadline = self.client.deadline_for(call.value_bytes());
        let reply = self.client.ask_as_kept(Action::Collection(call.into()), deadline).await;
        match reply.map_err(|it| if only_looks { it.without_effect() } else { it })? {
            Reply::Collection(answer) => match *answer {
                collection::Answer::Queue(answer) => Ok(answer?),
                _ => Err(unexpected()),
            },
            Reply::Rejected(why) => Err(why.into()),
            _ => Err(unexpected()),
        }
    }

    fn id(&self) -> (Namespace, String) {
        (self.client.namespace.clone(), self.name.clone())
    }

    fn remembered(&self) -> MutexGuard<'_, HashMap<(Namespace, String), u16>> {
        self.known.shards.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for Receive {
    fn default() -> Self {
        Self { count: 1, visibility: None, wait: Duration::ZERO }
    }
}

impl QueueError {
    /// Whether the call may have taken effect, at least in part.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        match self {
            Self::Failed(failure) => failure.may_have_happened(),
            Self::Partial(_) => true,
            Self::Refused(_) | Self::Rejected(_) => false,
        }
    }
}

/// The results of all shards, or the first error.
fn all_or_partial<T>(results: Vec<Result<T>>) -> Result<Vec<T>> {
    let has_effect =
        results.iter().any(|it| it.as_ref().map_or_else(QueueError::may_have_happened, |_| true));
    let is_alone = results.len() == 1;
    let all: Result<_> = results.into_iter().collect();
    all.map_err(
        |error| if has_effect && !is_alone { QueueError::Partial(error.into()) } else { error },
    )
}

fn text_of(reply: Value) -> Option<String> {
    if let Value::Bulk(bytes) = reply { String::from_utf8(bytes.into()).ok() } else { None }
}

/// A reply that does not match its command comes from another version of the app.
fn unexpected() -> QueueError {
    Failure::BadCommand.into()
}
