//! Parses the store's calls and settings in a schedule.

use crate::levels::{KEEPS_ALL, LevelCall, REACHES, Verb};
use crate::{Call, Promise, Settings};
use peer_ring_sim_core::schedule::words::{Words, Wrong};

pub(super) fn call(line: &str) -> Result<Call, Wrong> {
    let mut words = Words::new(line);
    let call = match words.word("a request")? {
        "get" => Call::Get { key: key(&mut words)? },
        "audit" if words.peek().is_some_and(|word| word.starts_with("counter-")) => {
            Call::AuditCounts { counter: counter(&mut words)? }
        }
        "audit" => Call::Audit { key: key(&mut words)? },
        "delete" => Call::Delete { key: key(&mut words)? },
        "put" => put(&mut words)?,
        "expire" => {
            let key = key(&mut words)?;
            words.the("for")?;
            Call::Expire { key, lives: Some(words.span()?) }
        }
        "persist" => Call::Expire { key: key(&mut words)?, lives: None },
        "swap" => {
            let key = key(&mut words)?;
            Call::Swap { key, lives: if words.is_next("for") { Some(words.span()?) } else { None } }
        }
        "append" => Call::Append { key: key(&mut words)? },
        "list" => Call::List { key: key(&mut words)? },
        "clear" => Call::Clear { key: key(&mut words)? },
        "hit" => Call::Hit { counter: counter(&mut words)? },
        "look" => Call::Look { counter: counter(&mut words)? },
        "survey" => Call::Survey { counter: counter(&mut words)? },
        other if Verb::ALL.iter().any(|verb| verb.as_str() == other) => level(other, &mut words)?,
        other => {
            return Err(Wrong(format!(
                "'{other}' is not get, put, delete, expire, persist, swap, append, list, clear or \
                 audit, nor read, write or remove, nor hit, look or survey"
            )));
        }
    };
    words.end()?;
    Ok(call)
}

fn put(words: &mut Words<'_>) -> Result<Call, Wrong> {
    let key = key(words)?;
    let mut bytes = 8;
    if words.peek().is_some_and(|word| word != "for") {
        bytes = words.number("a number of bytes")?;
        words.the("bytes")?;
    }
    let lives = if words.is_next("for") { Some(words.span()?) } else { None };
    Ok(Call::Put { key, bytes, lives })
}

fn level(verb: &str, words: &mut Words<'_>) -> Result<Call, Wrong> {
    let verb = Verb::ALL.into_iter().find(|it| it.as_str() == verb).expect("it was matched");
    let key = key(words)?;
    words.the("at")?;
    let word = words.word("one, majority or all")?;
    let reach = REACHES.iter().find(|(_, name)| *name == word);
    let (reach, _) =
        *reach.ok_or_else(|| Wrong(format!("'{word}' is not one, majority or all")))?;
    let is_unsent = words.is_next("unsent");
    let keeps =
        if words.is_next("keeping") { words.number("a number of writes")? } else { KEEPS_ALL };
    Ok(Call::Level { key, call: LevelCall { verb, reach, keeps, is_unsent } })
}

fn key(words: &mut Words<'_>) -> Result<u32, Wrong> {
    named(words, "key")
}

fn counter(words: &mut Words<'_>) -> Result<u32, Wrong> {
    named(words, "counter")
}

/// The number in a name such as `key-1`.
fn named(words: &mut Words<'_>, what: &str) -> Result<u32, Wrong> {
    let word = words.word(format_args!("a {what} such as {what}-1"))?;
    let number = word.strip_prefix(what).and_then(|number| number.strip_prefix('-')?.parse().ok());
    number.ok_or_else(|| Wrong(format!("'{word}' is not a {what} such as {what}-1")))
}

pub(super) fn settings(line: &str) -> Result<Settings, Wrong> {
    let mut words = Words::new(line);
    let mut count = |name: &str| {
        let word = words.word(format_args!("{name}="))?;
        let value = word.strip_prefix(name).and_then(|rest| rest.strip_prefix('='));
        let count = value.and_then(|value| value.parse().ok()).filter(|count| *count > 0);
        count.ok_or_else(|| Wrong(format!("'{word}' stands where {name}=1 or more should")))
    };
    let (n, r, w): (u8, u8, u8) = (count("n")?, count("r")?, count("w")?);
    if n > 16 || r > n || w > n {
        return Err(Wrong(format!("n={n} r={r} w={w}: r and w are at most n, and n at most 16")));
    }
    let word = words.word("what is promised")?;
    let promise = Promise::ALL.into_iter().find(|promise| promise.as_str() == word);
    let promise = promise.ok_or_else(|| {
        let all = Promise::ALL.map(Promise::as_str).join(", ");
        Wrong(format!("'{word}' is not a promise: {all}"))
    })?;
    let mut counters_on = None;
    if words.is_next("counters") {
        words.the("on")?;
        counters_on = Some(words.number("a number of nodes")?);
    }
    words.end()?;
    if counters_on.is_some_and(|n| !(1..=16).contains(&n)) {
        return Err(Wrong("counters lie on 1 to 16 nodes".to_owned()));
    }
    Ok(Settings { n, r, w, promise, counters_on })
}
