//! Formats the commands, replies and records of the store and the counters.

use bytes::Bytes;
use peer_ring_core::app::{App, decode, key_of_sibling};
use peer_ring_core::id::AppId;
use peer_ring_kv_core::causal::Step;
use peer_ring_kv_core::change::Edit;
use peer_ring_kv_core::siblings::Step as SiblingsStep;
use peer_ring_kv_core::{Action, Command, Kv, Namespace, Reply, split_record_key};
use peer_ring_sim_core::story::Claims;
use peer_ring_sim_core::story::words::{Words, plain, quoted};

use crate::check::{
    alike, appended, causal, counted, durable, expired, hinted, kept, late, lost_write, once,
    register, replaced, resurrection, retired, revived, session, siblings,
};
use crate::counters::{self, Counters, Counts};
use crate::reply::of_level;
use crate::values::number;

/// The maximum number of counters listed per reply.
const NAMED_MAX: usize = 3;

/// What the checkers of the store and of the counters claim.
const CLAIMS: Claims = &[
    (appended::NAME, "every append stands once, in one place"),
    (replaced::NAME, "no two changes replace the value of one change"),
    (counted::NAME, "every hit of a counter is counted once, and no count falls"),
    (
        durable::NAME,
        "what is acknowledged or shown is held by as many owners as had to answer, and while its key \
         moves by as many of those who are to own it",
    ),
    (expired::NAME, "nothing is served after it has expired"),
    (kept::NAME, "every quorum meets an acknowledged write, and in the end all owners hold it"),
    (hinted::NAME, "a sloppy write has w copies, and reaches the owners if one of them lasts"),
    (revived::NAME, "what timed out replaces nothing that is acknowledged after that"),
    (late::NAME, "no write is begun after its client was told that its time is over"),
    (lost_write::NAME, "no read shows what an acknowledged write has replaced"),
    (register::NAME, "every key behaves as if there were one copy of it"),
    (resurrection::NAME, "no read shows what an acknowledged delete has removed"),
    (session::NAME, "a client misses nothing that it has read or written itself"),
    (once::NAME, "a clocked write takes effect once"),
    (causal::READ_YOUR_WRITES, "a causal session sees what it has written"),
    (causal::MONOTONIC_READS, "a causal session sees what it has read before"),
    (causal::MONOTONIC_WRITES, "a write comes after the earlier writes of its session"),
    (causal::WRITES_FOLLOW_READS, "a write comes after what its session had read"),
    (causal::SERVED, "a majority serves a session that has only used majorities"),
    (siblings::KEPT, "a read shows each acknowledged write, or something that has replaced it"),
    (siblings::REPLACED, "a read shows no sibling that an acknowledged write has replaced"),
    (alike::NAME, "owners that hold one version of an agreed key hold one value"),
    (retired::NAME, "a sibling is retired only when every owner has its successor"),
    (siblings::FEW, "a write without a context replaces the earlier ones of its owner"),
];

/// The key-value store's formatter. Keys in the default namespace have no prefix.
#[derive(Clone, Copy, Debug, Default)]
pub struct KvWords;

impl Words for KvWords {
    fn command(&self, app: AppId, bytes: &[u8]) -> String {
        let command = if is_counters(app) { counting(bytes) } else { self.action(app, bytes) };
        command.unwrap_or_else(|| plain(bytes))
    }

    fn reply(&self, app: AppId, bytes: &[u8]) -> String {
        if is_counters(app) {
            return decode::<Counts>(bytes)
                .map_or_else(|_| plain(bytes), |counts| counted(&counts));
        }
        match Kv::decode_reply(bytes) {
            Ok(Reply::Value(Some(found))) => format!("found {}", self.value(app, &found.value)),
            Ok(Reply::Value(None)) => "found nothing".to_owned(),
            Ok(Reply::Done { .. }) => "done".to_owned(),
            Ok(Reply::Keys(page)) => format!("{} keys", page.keys.len()),
            Ok(Reply::Count(count)) => format!("{count} keys"),
            Ok(Reply::Changed(changed)) => match changed.unmet {
                Some(unmet) => format!("unchanged: {unmet}"),
                None => "changed".to_owned(),
            },
            Ok(Reply::Redis(Some(replies))) => format!("{} replies", replies.len()),
            Ok(Reply::Redis(None)) => "a watched key has changed".to_owned(),
            Ok(reply) => of_level(&reply, |value| self.value(app, value)),
            Err(_) => plain(bytes),
        }
    }

    fn key(&self, app: AppId, bytes: &[u8]) -> String {
        match split_record_key(key_of_sibling(bytes)) {
            Some((namespace, key)) if !is_counters(app) => named(namespace, key),
            Some(_) | None => plain(bytes),
        }
    }

    /// The workload writes a number, padded with dots to the drawn length.
    fn value(&self, app: AppId, bytes: &[u8]) -> String {
        if is_counters(app) {
            return decode::<u64>(bytes).map_or_else(|_| plain(bytes), |count| count.to_string());
        }
        match bytes {
            [b'0', b'0', _, _, _, _, _, _, ..] => number(bytes).to_string(),
            _ => quoted(bytes),
        }
    }

    fn claims(&self) -> Claims {
        CLAIMS
    }

    fn key_of_command(&self, app: AppId, bytes: &[u8]) -> Option<Bytes> {
        if is_counters(app) {
            return Some(decode::<counters::Command>(bytes).ok()?.counter.into());
        }
        match Kv::decode_command(bytes).ok()?.action {
            Action::Get { key }
            | Action::Put { key, .. }
            | Action::Delete { key }
            | Action::Touch { key, .. }
            | Action::Siblings { key, .. }
            | Action::Change { key, .. } => Some(key),
            Action::Causal(call) => Some(call.key),
            Action::Keys { .. }
            | Action::Count { .. }
            | Action::Clear { .. }
            | Action::ClearAll { .. }
            | Action::History { .. }
            | Action::Collection(_)
            | Action::Redis(_) => None,
        }
    }

    fn key_of_record(&self, app: AppId, bytes: &[u8]) -> Option<Bytes> {
        let key = if is_counters(app) { bytes } else { split_record_key(key_of_sibling(bytes))?.1 };
        Some(Bytes::copy_from_slice(key))
    }
}

impl KvWords {
    /// Formats a store command.
    fn action(self, app: AppId, bytes: &[u8]) -> Option<String> {
        let Command { namespace, action, .. } = Kv::decode_command(bytes).ok()?;
        let of = |key: &[u8]| named(namespace.name(), key);
        let until = |is_expiring: bool| if is_expiring { ", expiring" } else { "" };
        Some(match action {
            Action::Get { key } => format!("get {}", of(&key)),
            Action::Put { key, value, expires } => {
                format!(
                    "put {} = {}{}",
                    of(&key),
                    self.value(app, &value),
                    until(expires.is_some())
                )
            }
            Action::Delete { key } => format!("delete {}", of(&key)),
            Action::History { .. } => "read the history".to_owned(),
            Action::Collection(_) => "work on a collection".to_owned(),
            Action::Touch { key, value, expires, .. } => {
                let verb = if expires.is_some() { "expire" } else { "persist" };
                format!("{verb} {} = {}", of(&key), self.value(app, &value))
            }
            Action::Causal(call) => match &call.step {
                Step::Get => format!("read {}", of(&call.key)),
                Step::Put(value, _) => {
                    format!("write {} = {}", of(&call.key), self.value(app, value))
                }
                Step::Delete => format!("remove {}", of(&call.key)),
            },
            Action::Siblings { key, step } => match *step {
                SiblingsStep::Get => format!("read {}", of(&key)),
                SiblingsStep::Replace { value: Some(value), .. }
                | SiblingsStep::Restore(_, value) => {
                    format!("write {} = {}", of(&key), self.value(app, &value))
                }
                SiblingsStep::Replace { value: None, .. } => format!("remove {}", of(&key)),
                SiblingsStep::Add(by) => format!("add {by} to {}", of(&key)),
            },
            Action::Keys { .. } => "list keys".to_owned(),
            Action::Count { .. } => "count keys".to_owned(),
            Action::Clear { .. } | Action::ClearAll { .. } => "clear".to_owned(),
            Action::Change { key, change } => match &change.edit {
                Edit::Put { value, .. } => {
                    format!("swap {} = {}", of(&key), self.value(app, value))
                }
                Edit::Append { suffix, .. } => {
                    format!("append {} to {}", self.value(app, suffix), of(&key))
                }
                _ => format!("change {}", of(&key)),
            },
            Action::Redis(_) => "run Redis commands".to_owned(),
        })
    }
}

fn is_counters(app: AppId) -> bool {
    app == AppId::of(Counters::NAME)
}

/// Formats a counter command.
fn counting(bytes: &[u8]) -> Option<String> {
    let counters::Command { counter, action } = decode(bytes).ok()?;
    let verb = match action {
        counters::Action::Hit => "hit",
        counters::Action::Look => "look",
        counters::Action::Survey => "survey",
        counters::Action::Audit => "audit",
    };
    Some(format!("{verb} {counter}"))
}

fn counted(counts: &Counts) -> String {
    let named = counts.iter().take(NAMED_MAX).map(|(name, count)| format!("{name} = {count}"));
    let named: Vec<_> = named.collect();
    match counts.len() - named.len() {
        0 if named.is_empty() => "no counters".to_owned(),
        0 => named.join(", "),
        more => format!("{} and {more} more", named.join(", ")),
    }
}

fn named(namespace: &str, key: &[u8]) -> String {
    match namespace == Namespace::default().name() {
        true => plain(key),
        false => format!("{namespace}/{}", plain(key)),
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::app::encode;

    use super::*;

    #[test]
    fn the_stores_commands_are_told_in_its_own_words() {
        let kv = AppId::of(Kv::NAME);
        let action = Action::Put { key: "a".into(), value: "1".into(), expires: None };
        let command = Command { namespace: Default::default(), quorum: Default::default(), action };
        let command = encode(&command);
        assert_eq!(KvWords.command(kv, &command), "put a = \"1\"");
        assert_eq!(KvWords.key_of_command(kv, &command), Some("a".into()));
        assert_eq!(KvWords.reply(kv, &encode(&Reply::Value(None))), "found nothing");
        assert_eq!(KvWords.key(kv, b"\0key-1"), "key-1");
        assert_eq!(KvWords.key(kv, b"\x02nskey-1"), "ns/key-1");
        assert_eq!(KvWords.value(kv, b"00000007.."), "7");
    }

    #[test]
    fn the_counters_are_told_in_theirs() {
        let app = AppId::of(Counters::NAME);
        let counter = || "counter-2".to_owned();
        let command = counters::Command { counter: counter(), action: counters::Action::Hit };
        assert_eq!(KvWords.command(app, &encode(&command)), "hit counter-2");
        let counts: Counts = vec![(counter(), 5)];
        assert_eq!(KvWords.reply(app, &encode(&counts)), "counter-2 = 5");
        assert_eq!(KvWords.value(app, &encode(&5_u64)), "5");
        assert_eq!(KvWords.key(app, b"counter-2"), "counter-2");
    }
}
