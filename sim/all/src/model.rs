//! What one copy of the store would answer. It shares no code with the store.

use std::collections::{BTreeMap, VecDeque};

use crate::told::Told;

/// The keys of one object.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Model {
    strings: BTreeMap<String, String>,
    /// Hashes, sets, and sorted sets with their scores.
    maps: BTreeMap<String, BTreeMap<String, String>>,
    lists: BTreeMap<String, VecDeque<String>>,
    expiries: BTreeMap<String, u64>,
    /// The first reply for each request id.
    ids: BTreeMap<String, u64>,
}

/// The commands that change nothing.
const READS: [&str; 14] = [
    "GET", "MGET", "EXISTS", "HGET", "HLEN", "HGETALL", "LLEN", "LRANGE", "SCARD", "SMEMBERS",
    "ZCARD", "ZRANGE", "HISTORY", "KEYS",
];

/// Whether any of the commands may change something.
pub(crate) fn writes(commands: &[Vec<String>]) -> bool {
    commands.iter().any(|words| !READS.contains(&words[0].as_str()))
}

impl Model {
    /// Runs one command, or several as a transaction or a pipeline.
    pub fn run(&mut self, commands: &[Vec<String>]) -> Told {
        let is_stopped = |words: &Vec<String>| words[0] == "EVAL" && words[1] == "stop";
        let mut run = |words: &Vec<String>| {
            let told = self.command(&words.iter().map(String::as_str).collect::<Vec<_>>());
            self.forget_empty();
            told
        };
        match commands {
            [words] if is_stopped(words) => Told::Error("CROSSSLOT".to_owned()),
            [words] => run(words),
            all if all.iter().any(is_stopped) => Told::Error("EXECABORT".to_owned()),
            all => Told::List(all.iter().map(run).collect()),
        }
    }

    /// The earliest expiry time of the named keys.
    pub fn next_expiry(&self, is_named: impl Fn(&str) -> bool) -> Option<u64> {
        self.expiries.iter().filter(|(key, _)| is_named(key)).map(|(_, at)| *at).min()
    }

    /// Deletes the named keys that expire at `wall_ms` or before.
    pub fn expire(&mut self, wall_ms: u64, is_named: impl Fn(&str) -> bool) {
        for (key, at) in self.expiries.clone() {
            if at <= wall_ms && is_named(&key) {
                self.delete(&key);
            }
        }
    }

    fn command(&mut self, words: &[&str]) -> Told {
        let (ok, flag) = (Told::word("OK"), |is_true: bool| Told::word(u8::from(is_true)));
        let or_nil = |value: Option<&String>| value.map_or(Told::Nil, Told::word);
        match *words {
            ["GET", key] => or_nil(self.strings.get(key)),
            ["MGET", ref keys @ ..] => {
                Told::List(keys.iter().map(|key| or_nil(self.strings.get(*key))).collect())
            }
            ["SET", key, value, "PXAT", at] => {
                self.set(key, value);
                self.command(&["PEXPIREAT", key, at]);
                ok
            }
            ["SET" | "MSET", ref pairs @ ..] => {
                pairs.chunks(2).for_each(|pair| _ = self.set(pair[0], pair[1]));
                ok
            }
            ["GETSET", key, value] => or_nil(self.set(key, value).as_ref()),
            ["SETNX", key, value] => flag(!self.has(key) && self.set(key, value).is_none()),
            ["DEL", ref keys @ ..] => {
                Told::word(keys.iter().filter(|key| self.delete(key)).count())
            }
            ["EXISTS", ref keys @ ..] => {
                Told::word(keys.iter().filter(|key| self.has(key)).count())
            }
            ["PERSIST", key] => flag(self.expiries.remove(key).is_some()),
            ["PEXPIREAT", key, at] => {
                self.expiries.insert(key.to_owned(), number(at));
                flag(self.has(key))
            }
            ["INCR", key] => Told::word(self.increment(key)),
            // The value would be too large. In a pipeline, that stops only this command.
            ["SETRANGE", ..] => Told::Error("TOOLARGE".to_owned()),
            ["ONCE", key, id] => {
                let first = self.ids.get(id).copied().unwrap_or_else(|| self.increment(key));
                self.ids.insert(id.to_owned(), first);
                Told::word(first)
            }
            ["DROP"] => {
                *self = Self::default();
                ok
            }
            ["HISTORY", key] => Told::words(1..=self.count(key)),
            ["HSET", key, ref pairs @ ..] => {
                self.add(key, pairs.chunks(2).map(|it| (it[0], it[1])))
            }
            ["ZADD", key, ref pairs @ ..] => {
                self.add(key, pairs.chunks(2).map(|it| (it[1], it[0])))
            }
            ["SADD", key, ref members @ ..] => self.add(key, members.iter().map(|it| (*it, ""))),
            ["HDEL" | "SREM" | "ZREM", key, ref fields @ ..] => {
                Told::word(fields.iter().filter_map(|it| self.map(key).remove(*it)).count())
            }
            ["HGET", key, field] => or_nil(self.map(key).get(field)),
            ["HLEN" | "SCARD" | "ZCARD", key] => Told::word(self.map(key).len()),
            ["HGETALL", key] => Told::words(self.map(key).iter().flat_map(<[_; 2]>::from)),
            ["SMEMBERS", key] => Told::words(self.map(key).keys()),
            ["ZRANGE", key, "0", "-1", "WITHSCORES"] => {
                let mut all: Vec<_> = self.map(key).iter().collect();
                all.sort_by_key(|(_, score)| number(score));
                Told::words(all.into_iter().flat_map(<[_; 2]>::from))
            }
            ["RPUSH", key, ref values @ ..] => {
                self.list(key).extend(values.iter().map(|it| (*it).to_owned()));
                Told::word(self.list(key).len())
            }
            ["LPOP", key] => or_nil(self.list(key).pop_front().as_ref()),
            ["LMOVE", from, to, "LEFT", "RIGHT"] => {
                let moved = self.list(from).pop_front();
                self.list(to).extend(moved.clone());
                or_nil(moved.as_ref())
            }
            ["LLEN", key] => Told::word(self.list(key).len()),
            ["LRANGE", key, "0", "-1"] => Told::words(self.list(key).iter()),
            ["EVAL", "swap", "2", one, other] => {
                let [first, second] = [one, other].map(|key| self.strings.get(key).cloned());
                if let (Some(first), Some(second)) = (&first, second) {
                    self.command(&["MSET", one, &second, other, first]);
                }
                or_nil(first.as_ref())
            }
            ["EVAL", "fail", "1", key, value] => {
                self.set(key, value);
                Told::Error("ERR".to_owned())
            }
            _ => unreachable!("a schedule has only known calls, and not {words:?}"),
        }
    }

    fn has(&self, key: &str) -> bool {
        self.strings.contains_key(key)
            || self.maps.contains_key(key)
            || self.lists.contains_key(key)
    }

    fn set(&mut self, key: &str, value: &str) -> Option<String> {
        self.expiries.remove(key);
        self.strings.insert(key.to_owned(), value.to_owned())
    }

    fn delete(&mut self, key: &str) -> bool {
        self.expiries.remove(key);
        self.strings.remove(key).is_some()
            | self.maps.remove(key).is_some()
            | self.lists.remove(key).is_some()
    }

    fn count(&self, key: &str) -> u64 {
        self.strings.get(key).map_or(0, |it| number(it))
    }

    fn increment(&mut self, key: &str) -> u64 {
        let count = self.count(key) + 1;
        self.set(key, &count.to_string());
        count
    }

    fn add<'a>(&mut self, key: &str, pairs: impl Iterator<Item = (&'a str, &'a str)>) -> Told {
        let (map, mut added) = (self.map(key), 0);
        for (field, value) in pairs {
            added += u32::from(map.insert(field.to_owned(), value.to_owned()).is_none());
        }
        Told::word(added)
    }

    fn map(&mut self, key: &str) -> &mut BTreeMap<String, String> {
        self.maps.entry(key.to_owned()).or_default()
    }

    fn list(&mut self, key: &str) -> &mut VecDeque<String> {
        self.lists.entry(key.to_owned()).or_default()
    }

    fn forget_empty(&mut self) {
        self.maps.retain(|_, it| !it.is_empty());
        self.lists.retain(|_, it| !it.is_empty());
        let mut expiries = std::mem::take(&mut self.expiries);
        expiries.retain(|key, _| self.has(key));
        self.expiries = expiries;
    }
}

fn number(word: &str) -> u64 {
    word.parse().expect("calls have numbers there")
}
