//! What the clients of a run ask.
//!
//! A call to the store is a Redis command, or several with `;` between them for a transaction, or with `|` for neighbours in a
//! pipeline. Some words stand for more:
//!
//! | word | what is sent |
//! |---|---|
//! | with `#` | the number of the call in its place, so that no value is written twice |
//! | with `*` at its end | the word, filled up to the run's `value_bytes`, so that collections have many pages |
//! | `+300` | the node's time, 300 ms from now |
//! | after `EVAL` | the script of that name |
//!
//! The keys of one call have one hash tag, and one letter after it. They are an **object**, which the model checks by
//! itself. Keys without a tag lie in database 1, where `KEYS` and `FLUSHDB` go through all partitions.

use std::fmt;

use peer_ring_kv_core::resp::lone::HAS_SCRIPTS;
use peer_ring_sim_core::Stream;
use peer_ring_sim_core::subject::{Caller, Subject};
use peer_ring_sim_limiter::{self as limiter, Limits};
use peer_ring_sim_queue::{self as queue, Queues};

use crate::Settings;

/// The keys without a hash tag.
pub(crate) const LOOSE_KEYS: [&str; 4] = ["k0", "k1", "k2", "k3"];

pub(crate) const DROP: &str = "DROP";

/// What a client asks.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Call {
    /// A Redis command, a transaction or a pipeline. Two more commands do what the HTTP front offers: `ONCE key id` increments
    /// with a request id, and `HISTORY key` reads the values that the key has had. `DROP` drops the namespace of the keys
    /// with the letter `q`, and creates it again.
    Store(String),
    /// A call to a queue.
    Queue(queue::Call),
    /// A hit on a limit.
    Limit(limiter::Call),
}

/// The calls to the store, by feature. `@` is a hash tag, and `?` a small number.
pub(crate) const FEATURES: [(&str, &[&str]); 14] = [
    ("strings", &["SET @s1 #*", "SET @s2 #", "GET @s1", "GET @s2", "GETSET @s1 #", "SETNX @s2 #"]),
    (
        "several keys",
        &[
            "MSET @s1 # @s2 #",
            "MSET @s1 #* @s2 #*",
            "MGET @s1 @s2",
            "MGET @s2 @s1",
            "DEL @s1 @s2",
            "EXISTS @s1 @s2",
        ],
    ),
    (
        "expiry",
        &[
            "SET @e1 # PXAT +300",
            "GET @e1",
            "GET @e1",
            "PERSIST @e1",
            "HSET @e2 f? #* g? #* h? #*",
            "PEXPIREAT @e2 +500",
            "HGETALL @e2",
        ],
    ),
    (
        "hashes",
        &[
            "HSET @h f? #* g? #* h? #*",
            "HSET @h f? #*",
            "HSET @h i? #* j? #*",
            "HDEL @h f? g?",
            "HGET @h f?",
            "HLEN @h",
            "HGETALL @h",
        ],
    ),
    (
        "lists",
        &[
            "RPUSH @l1 a#* b#* c#*",
            "RPUSH @l1 #*",
            "LPOP @l1",
            "LPOP @l2",
            "LMOVE @l1 @l2 LEFT RIGHT",
            "LLEN @l1",
            "LRANGE @l1 0 -1",
            "LRANGE @l2 0 -1",
        ],
    ),
    (
        "sets",
        &[
            "SADD @t a?* b?* #*",
            "SREM @t a?* b?*",
            "SMEMBERS @t",
            "ZADD @z # a?* # b?* # c?*",
            "ZREM @z a?*",
            "ZCARD @z",
            "ZRANGE @z 0 -1 WITHSCORES",
        ],
    ),
    (
        "transactions",
        &[
            "GET @s1 ; SET @s2 # ; SET @s1 #",
            "GET @s1 ; GET @s2",
            "HSET @h f? #* ; HDEL @h h? ; HLEN @h",
            "LPOP @l1 ; RPUSH @l2 #* ; LLEN @l1",
            "LRANGE @l2 0 -1 ; DEL @l2",
        ],
    ),
    (
        "pipelines",
        &[
            "INCR @p | INCR @p | INCR @p",
            "SET @p # | SETRANGE @p 100000000 x | INCR @p",
            "GET @p",
            "HSET @h f? #* | HSET @h g? #* | HDEL @h f? | HLEN @h",
            "HGET @h f? | HGET @h g? | HLEN @h",
            "RPUSH @l1 a#* | RPUSH @l1 b#* | LPOP @l1 | LPOP @l1",
        ],
    ),
    (
        "scripts",
        &[
            "EVAL swap 2 @s1 @s2",
            "EVAL fail 1 @s1 #",
            "EVAL stop 1 @s1 #",
            "SET @s2 # ; EVAL stop 1 @s1 #",
            "MGET @s1 @s2",
        ],
    ),
    ("request ids", &["ONCE @n ?", "ONCE @n ?", "ONCE @n #", "GET @n"]),
    (
        "quotas",
        &[
            "MSET @q1 #* @q2 #*",
            "MGET @q1 @q2",
            "RPUSH @q3 a#* b#* ; SET @q1 #",
            "LPOP @q3",
            "GET @q1 ; LLEN @q3 ; LRANGE @q3 0 -1",
            "DEL @q1 @q2 @q3",
        ],
    ),
    (
        "drops",
        &[
            DROP,
            "MSET @q1 # @q2 #",
            "MSET @q1 # @q2 #",
            "MGET @q1 @q2",
            "MGET @q2 @q1",
            "RPUSH @q3 a#* b#*",
            "LLEN @q3 ; LRANGE @q3 0 -1",
            "ONCE @q4 ?",
            "ONCE @q4 ?",
            "GET @q4",
        ],
    ),
    ("histories", &["INCR @n", "HISTORY @n"]),
    (
        "listings",
        &["SET k0 #", "SET k1 #", "SET k2 #", "SET k3 #", "DEL k0", "GET k1", "KEYS *", "FLUSHDB"],
    ),
];

/// What the last calls read of each hash tag.
const AUDITS: [&str; 10] = [
    "MGET @s1 @s2",
    "GET @e1 ; HLEN @e2 ; HGETALL @e2",
    "HLEN @h ; HGETALL @h",
    "LLEN @l1 ; LRANGE @l1 0 -1 ; LRANGE @l2 0 -1",
    "SCARD @t ; SMEMBERS @t",
    "ZCARD @z ; ZRANGE @z 0 -1 WITHSCORES",
    "GET @n",
    "ONCE @n 0",
    "ONCE @n 1",
    "GET @p",
];

impl Call {
    /// Each run has some of the features, so that each has enough calls.
    pub(crate) fn caller<'a>(settings: &'a Settings, stream: &mut Stream) -> Caller<'a, Self> {
        let mut queue = Queues.caller(&settings.queue, stream);
        let mut limit = Limits.caller(&settings.limit, stream);
        let mut features: Vec<_> = (0..FEATURES.len() + 2).collect();
        stream.shuffle(&mut features);
        features.retain(|at| match FEATURES.get(*at) {
            Some(("histories", _)) => settings.has_history,
            Some(("pipelines", _)) => !settings.has_history,
            Some(("quotas" | "drops", _)) => settings.quota_bytes > 0,
            Some(("scripts", _)) => HAS_SCRIPTS,
            Some(_) | None => true,
        });
        features.truncate(*stream.pick(&[3, 6, usize::MAX]));
        Box::new(move |stream| match *stream.pick(&features) {
            at if at == FEATURES.len() => Self::Queue(queue(stream)),
            at if at > FEATURES.len() => Self::Limit(limit(stream)),
            at => {
                let tag = stream.below(settings.tags.into());
                let mut text = with_tag(stream.pick::<&str>(FEATURES[at].1), tag);
                while text.contains('?') {
                    text = text.replacen('?', &stream.below(8).to_string(), 1);
                }
                Self::Store(text)
            }
        })
    }

    pub(crate) fn audits(settings: &Settings) -> impl Iterator<Item = Self> {
        let tags = 0..u64::from(settings.tags);
        let of_tags = tags.flat_map(|tag| AUDITS.map(|it| with_tag(it, tag)));
        of_tags.chain(LOOSE_KEYS.map(|key| format!("GET {key}"))).map(Self::Store)
    }

    pub(crate) fn read(words: &str) -> Result<Self, String> {
        match words.split_once(' ') {
            Some(("queue", rest)) => Queues.read_call(rest).map(Self::Queue),
            Some(("limit", rest)) => Limits.read_call(rest).map(Self::Limit),
            _ if templates().chain(AUDITS).any(|it| fits(words, it)) || is_loose_read(words) => {
                Ok(Self::Store(words.to_owned()))
            }
            _ => Err(format!(
                "'{words}' is not among the forms of calls that runs draw; `sim draw` shows those"
            )),
        }
    }

    pub(crate) fn is_drop(&self) -> bool {
        matches!(self, Self::Store(text) if text == DROP)
    }

    /// The first feature that has such a call.
    pub(crate) fn feature(&self) -> Option<&'static str> {
        match self {
            Self::Queue(_) => Some("queues"),
            Self::Limit(_) => Some("limits"),
            Self::Store(text) => {
                let has = |calls: &[&str]| calls.iter().any(|it| fits(text, it));
                FEATURES.iter().find(|(_, calls)| has(calls)).map(|(name, _)| *name)
            }
        }
    }
}

/// The commands of a call with this `id`, made at `wall_ms`. Words with `*` and names of scripts stay.
pub(crate) fn commands(text: &str, id: u32, wall_ms: u64) -> Vec<Vec<String>> {
    let word = |word: &str| match word.strip_prefix('+').and_then(|ms| ms.parse::<u64>().ok()) {
        Some(ms) => wall_ms.saturating_add(ms).to_string(),
        None => word.replace('#', &id.to_string()),
    };
    text.split([';', '|']).map(|command| command.split_whitespace().map(word).collect()).collect()
}

/// The object of a call; `None` for one that goes through all partitions.
pub(crate) fn object(text: &str) -> Option<&str> {
    match (text.find('{'), text.find('}')) {
        (Some(open), Some(close)) => text.get(open..close + 2),
        _ => text.split(' ').nth(1).filter(|key| LOOSE_KEYS.contains(key)),
    }
}

/// Whether a call is for the namespace with a quota.
pub(crate) fn is_limited(text: &str) -> bool {
    text.contains("}q")
}

fn with_tag(template: &str, tag: u64) -> String {
    template.replace('@', &format!("{{{tag}}}"))
}

fn templates() -> impl Iterator<Item = &'static str> {
    FEATURES.iter().flat_map(|(_, calls)| calls.iter().copied())
}

fn is_loose_read(text: &str) -> bool {
    text.strip_prefix("GET ").is_some_and(|key| LOOSE_KEYS.contains(&key))
}

/// Whether `text` is `template` with one tag and any small numbers.
fn fits(text: &str, template: &str) -> bool {
    let tag = text.split(['{', '}']).nth(1).and_then(|tag| tag.parse().ok());
    let template = with_tag(template, tag.unwrap_or(0));
    let is_alike = |(it, wanted): (u8, u8)| it == wanted || wanted == b'?' && it.is_ascii_digit();
    text.len() == template.len() && text.bytes().zip(template.bytes()).all(is_alike)
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Store(text) => f.write_str(text),
            Self::Queue(call) => write!(f, "queue {call}"),
            Self::Limit(call) => write!(f, "limit {}", Limits.write_call(call)),
        }
    }
}
