//! The pub/sub commands of Redis.

use std::pin::Pin;
use std::sync::Arc;

use peer_ring::security::Rights;
use peer_ring_fronts::redis::work;
use peer_ring_fronts::resp::flags::Flags;
use peer_ring_fronts::{CommandSpec, Deferred, RedisCommand, Replies, Request, Value, glob};

use super::subscriber::RedisSubscriber;
use super::{beginning, charged};
use crate::hub::Hub;
use crate::message::{Filter, Refusal, Space};
use crate::node::PubSub;

/// After publishing so much, a connection lets the subscribers on its thread run.
const TURN_BYTES: usize = 32 << 10;

const HELP: [&str; 6] = [
    "PUBSUB <subcommand> [<arg> ...]. All count the subscribers of every node that is up.",
    "CHANNELS [<pattern>]: the channels that have subscribers.",
    "NUMSUB [<channel> ...]: the number of subscribers of each.",
    "NUMPAT: the number of different patterns.",
    "SHARDCHANNELS [<pattern>], SHARDNUMSUB [<channel> ...]: the same for shard channels.",
    "HELP: this text.",
];

type Served<'a> = Pin<Box<dyn Future<Output = ()> + 'a>>;

pub(super) fn all(pubsub: &PubSub) -> Vec<Arc<dyn RedisCommand>> {
    let mut all: Vec<Arc<dyn RedisCommand>> = Vec::new();
    for (name, space) in [("publish", Space::Topics), ("spublish", Space::Shards)] {
        all.push(Arc::new(Publish { pubsub: pubsub.clone(), name, space }));
    }
    for (names, space, is_pattern) in [
        (["subscribe", "unsubscribe"], Space::Topics, false),
        (["psubscribe", "punsubscribe"], Space::Topics, true),
        (["ssubscribe", "sunsubscribe"], Space::Shards, false),
    ] {
        for (name, is_end) in names.into_iter().zip([false, true]) {
            all.push(Arc::new(Subscribe { name, space, is_pattern, is_end }));
        }
    }
    all.push(Arc::new(Inspect(pubsub.clone())));
    all
}

/// The row of a command that neither reads nor writes a key.
fn spec_of_reader(name: &'static str, arity: i8, summary: &'static str) -> CommandSpec {
    let mut spec = CommandSpec::new(name, arity).with_summary(summary);
    spec.flags = Flags::NO_CLASS;
    spec
}

struct Publish {
    pubsub: PubSub,
    name: &'static str,
    space: Space,
}

/// The six commands that begin or end subscriptions.
pub(super) struct Subscribe {
    pub name: &'static str,
    pub space: Space,
    pub is_pattern: bool,
    pub is_end: bool,
}

/// Why a request is refused: the code of its error, and the text.
pub(super) struct Refused(pub &'static str, pub String);

/// `PUBSUB`.
struct Inspect(PubSub);

impl Publish {
    fn message<'r>(&self, request: &'r Request) -> Result<(Space, &'r [u8], &'r [u8]), Refused> {
        match (request.get(1), request.get(2), request.count()) {
            (Some(topic), Some(payload), 3) => Ok((self.space, topic, payload)),
            _ => Err(wrong_arity(self.name).into()),
        }
    }
}

impl RedisCommand for Publish {
    fn name(&self) -> &'static str {
        self.name
    }

    fn spec(&self) -> CommandSpec {
        CommandSpec::new(self.name, 3).with_summary("Sends a message to a channel's subscribers.")
    }

    fn is_allowed_by(&self, request: &Request, has: &dyn Fn(&[u8]) -> bool) -> bool {
        request.get(1).is_some_and(has)
    }

    fn defer(&self, request: &Request) -> Result<Deferred, String> {
        let (space, topic, payload) = self.message(request).map_err(|it| it.1)?;
        let count =
            self.pubsub.0.look(|hub| charged(hub, |hub| hub.receivers_of((space, topic, payload))));
        let reply = Value::Integer(count.map_err(|why| why.to_string())?.cast_signed());
        let (shared, topic, payload) =
            (Arc::clone(&self.pubsub.0), topic.to_vec(), payload.to_vec());
        // Its size has been checked.
        let publish = move || _ = shared.publish((space, &topic, &payload));
        Ok(Deferred { reply, effect: Box::new(publish) })
    }

    fn room_for_effect(&self) -> Served<'_> {
        Box::pin(self.pubsub.0.with_room(|_| ()))
    }

    fn serve<'a>(&'a self, requests: &'a [Request], mut replies: Replies<'a>) -> Served<'a> {
        Box::pin(async move {
            let mut rest = requests.iter();
            while rest.len() > 0 {
                let published = self.pubsub.0.with_room(|state| {
                    for request in rest.by_ref() {
                        let count = self.message(request).and_then(|message| {
                            Ok(charged(&mut state.service, |hub| {
                                hub.publish(message, &mut state.out)
                            })?)
                        });
                        match count {
                            Ok(count) => {
                                replies.succeed(|writer| writer.integer(count.cast_signed()))
                            }
                            Err(Refused(code, why)) => replies.refuse_as(code, why),
                        }
                        if work::is_long() {
                            break;
                        }
                    }
                });
                published.await;
                work::give_way().await;
            }
            if requests.iter().map(Request::frame_bytes).sum::<usize>() >= TURN_BYTES {
                tokio::task::yield_now().await;
            }
        })
    }
}

impl RedisCommand for Subscribe {
    fn name(&self) -> &'static str {
        self.name
    }

    fn spec(&self) -> CommandSpec {
        match self.is_end {
            true => spec_of_reader(self.name, -1, "Ends subscriptions."),
            false => spec_of_reader(self.name, -2, "Begins subscriptions."),
        }
    }

    fn rights(&self) -> Rights {
        Rights::READ
    }

    fn is_allowed_by(&self, request: &Request, has: &dyn Fn(&[u8]) -> bool) -> bool {
        let is_allowed = |name| has(&beginning(name, self.is_pattern));
        self.is_end || request.iter().skip(1).all(is_allowed)
    }

    fn is_for_subscribers(&self) -> bool {
        true
    }

    fn serve<'a>(&'a self, requests: &'a [Request], mut replies: Replies<'a>) -> Served<'a> {
        Box::pin(async move {
            let may_read_keys = replies.may_read_keys();
            for request in requests {
                let done = match replies.subscriber::<RedisSubscriber>() {
                    None => Err("another module has the pushes of this front".to_owned().into()),
                    Some(_) if !self.is_end && request.count() < 2 => {
                        Err(wrong_arity(self.name).into())
                    }
                    Some((subscriber, mut writer)) => {
                        subscriber.change(self, request, may_read_keys, &mut writer)
                    }
                };
                match done {
                    Ok(()) => replies.succeed(|_| ()),
                    Err(Refused(code, why)) => replies.refuse_as(code, why),
                }
            }
            // The replies are sent only after this.
            if let Some((subscriber, _)) = replies.subscriber::<RedisSubscriber>() {
                subscriber.settle().await;
            }
        })
    }
}

impl RedisCommand for Inspect {
    fn name(&self) -> &'static str {
        "pubsub"
    }

    fn spec(&self) -> CommandSpec {
        spec_of_reader(self.name(), -2, "Counts channels and their subscribers.")
    }

    fn rights(&self) -> Rights {
        Rights::READ
    }

    fn defer(&self, request: &Request) -> Result<Deferred, String> {
        Ok(Deferred { reply: self.answer(request)?, effect: Box::new(|| ()) })
    }

    fn serve<'a>(&'a self, requests: &'a [Request], mut replies: Replies<'a>) -> Served<'a> {
        Box::pin(async move {
            for request in requests {
                match self.answer(request) {
                    Ok(reply) => replies.succeed(|writer| writer.value(&reply)),
                    Err(why) => replies.refuse(why),
                }
                work::give_way().await;
            }
        })
    }
}

impl Inspect {
    fn answer(&self, request: &Request) -> Result<Value, String> {
        self.0.0.look(|hub| charged(hub, |hub| inspect(hub, request)))
    }
}

fn inspect(hub: &Hub, request: &Request) -> Result<Value, String> {
    let given = request.get(1).ok_or_else(|| wrong_arity("pubsub"))?;
    let name = String::from_utf8_lossy(&given[..given.len().min(128)]);
    let lower = name.to_ascii_lowercase();
    let space = if lower.starts_with("shard") { Space::Shards } else { Space::Topics };
    let bulk = |name: &[u8]| Value::Bulk(name.to_vec().into());
    Ok(match (lower.as_str(), request.count()) {
        ("channels" | "shardchannels", 2 | 3) => {
            let pattern = request.get(2).unwrap_or(b"*");
            Filter::pattern(pattern).check().map_err(|why| why.to_string())?;
            let all = hub.interests(space, false).map(|(it, _)| it.name);
            let mut left = glob::COMPARISONS_MAX;
            let all = glob::matching(pattern, all, |name| name, &mut left);
            work::charge((glob::COMPARISONS_MAX - left) / glob::COMPARISONS_A_STEP);
            Value::Array(
                all.map_err(|why| why.to_string())?.iter().map(|name| bulk(name)).collect(),
            )
        }
        ("numsub" | "shardnumsub", _) => {
            let count =
                |name| hub.subscribers_of(&Filter { space, ..Filter::topic(name) }).cast_signed();
            let pairs =
                request.iter().skip(2).flat_map(|name| [bulk(name), Value::Integer(count(name))]);
            Value::Array(pairs.collect())
        }
        ("numpat", 2) => Value::Integer(hub.interests(space, true).count() as i64),
        ("help", 2) => Value::Array(HELP.map(|line| Value::Status(line.into())).into()),
        ("channels" | "shardchannels", _) => {
            return Err(format!(
                "unknown subcommand or wrong number of arguments for '{name}'. Try PUBSUB HELP."
            ));
        }
        ("numpat" | "help", _) => return Err(wrong_arity(&format!("pubsub|{lower}"))),
        _ => return Err(format!("unknown subcommand '{name}'. Try PUBSUB HELP.")),
    })
}

impl From<String> for Refused {
    fn from(why: String) -> Self {
        Self("ERR", why)
    }
}

impl From<Refusal> for Refused {
    fn from(why: Refusal) -> Self {
        let code = match why {
            Refusal::NotReady => "LOADING",
            Refusal::NameTooLong | Refusal::TooLarge(_) => "TOOLARGE",
            Refusal::TooManySubscriptions(_) => "OOM",
        };
        Self(code, why.to_string())
    }
}

fn wrong_arity(name: &str) -> String {
    format!("wrong number of arguments for '{name}' command")
}
