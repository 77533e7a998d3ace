//! Parsing: one line, one step.

use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring_sim_core::schedule::span;
use peer_ring_sim_core::schedule::words::{Words, Wrong};

use crate::scene::step::{Harm, Layout, Question, Quorums, Request, Show, Step};
use crate::scene::ways;

/// The default request timeout.
const WITHIN: Duration = Duration::from_secs(2);
/// The default number of owners per partition, if there are enough nodes.
const REPLICAS: u8 = 3;
/// The maximum number of nodes in a scene.
const NODES_MAX: u8 = 9;

/// Parses a line as a step.
pub fn step(line: &str) -> Result<Step, Wrong> {
    let mut words = Words::about(NODES_MAX, line);
    let step = match words.word("a step")? {
        "nodes" => nodes(&mut words)?,
        word @ ("n" | "r" | "w") => quorums(&mut words, word)?,
        "put" => {
            let (key, value) = (key(&mut words)?, words.word("a value")?.to_owned());
            ask(&mut words, Request::Put { key, value })?
        }
        "get" => {
            let key = key(&mut words)?;
            ask(&mut words, Request::Get { key })?
        }
        "delete" => {
            let key = key(&mut words)?;
            ask(&mut words, Request::Delete { key })?
        }
        "add" => {
            let by = words.number("how much to add")?;
            words.the("to")?;
            let key = key(&mut words)?;
            ask(&mut words, Request::Add { key, by })?
        }
        "answer" => Step::Answer(words.word("a name")?.to_owned()),
        "crash" => Step::Crash(words.node()?),
        "start" => Step::Start(words.node()?),
        "pause" => Step::Pause(words.node()?),
        "resume" => Step::Resume(words.node()?),
        "clock" => Step::Clock { node: words.node()?, by_ms: shift_ms(&mut words)? },
        "cut" => Step::Harm(ways::between(&mut words)?, Harm::Cut),
        "drop" => Step::Harm(ways::between(&mut words)?, Harm::Loss),
        "delay" => {
            let ways = ways::between(&mut words)?;
            words.the("by")?;
            Step::Harm(ways, Harm::Late(words.span()?))
        }
        "partition" => Step::Harm(ways::apart(&mut words)?, Harm::Cut),
        "heal" => Step::Heal,
        "wait" => Step::Wait(words.span()?),
        "settle" => Step::Settle,
        "show" => show(&mut words)?,
        word => return Err(Wrong(format!("there is no step '{word}'"))),
    };
    words.end()?;
    Ok(step)
}

fn nodes(words: &mut Words<'_>) -> Result<Step, Wrong> {
    let nodes = count(words, "how many nodes")?.get();
    if nodes > NODES_MAX {
        return Err(Wrong(format!("{nodes} is more than {NODES_MAX} nodes")));
    }
    let replicas = if words.is_next("replicas") {
        count(words, "how many replicas")?.get()
    } else {
        REPLICAS.min(nodes)
    };
    if replicas > nodes {
        return Err(Wrong(format!("{nodes} nodes cannot hold {replicas} replicas")));
    }
    Ok(Step::Nodes(Layout { nodes, replicas }))
}

fn quorums(words: &mut Words<'_>, first: &str) -> Result<Step, Wrong> {
    let mut quorums = Quorums::default();
    let mut next = Some(first);
    while let Some(word) = next {
        let known = quorum(words, &mut quorums, word)?;
        if !known {
            return Err(Wrong(format!("'n', 'r' or 'w' is expected, not '{word}'")));
        }
        next = words.word("a number").ok();
    }
    Ok(Step::Quorums(quorums))
}

/// If `word` names a quorum setting, consumes the number after it and returns true.
fn quorum(words: &mut Words<'_>, quorums: &mut Quorums, word: &str) -> Result<bool, Wrong> {
    let slot = match word {
        "n" => &mut quorums.n,
        "r" => &mut quorums.r,
        "w" => &mut quorums.w,
        _ => return Ok(false),
    };
    *slot = Some(count(words, "how many replicas")?);
    Ok(true)
}

fn ask(words: &mut Words<'_>, request: Request) -> Result<Step, Wrong> {
    words.the("at")?;
    let node = words.node()?;
    let (mut quorums, mut within, mut label) = (Quorums::default(), WITHIN, None);
    while let Ok(word) = words.word("an option") {
        match word {
            "within" => within = words.span()?,
            "as" => label = Some(words.word("a name")?.to_owned()),
            "r" if request.writes() => return Err(Wrong("a write has no 'r'".to_owned())),
            "w" if !request.writes() => return Err(Wrong("a read has no 'w'".to_owned())),
            word => {
                if !quorum(words, &mut quorums, word)? {
                    return Err(Wrong(format!("a request has no '{word}'")));
                }
            }
        }
    }
    if within.is_zero() {
        return Err(Wrong("a request needs time".to_owned()));
    }
    Ok(Step::Ask(Question { node, request, quorums, within, label }))
}

fn show(words: &mut Words<'_>) -> Result<Step, Wrong> {
    let show = match words.word("what to show")? {
        "value" => Show::Value(key(words)?),
        "sum" => Show::Sum(key(words)?),
        "owners" => Show::Owners(key(words)?),
        "peers" => Show::Peers(words.node()?),
        "ring" => Show::Ring,
        word => return Err(Wrong(format!("there is no '{word}' to show"))),
    };
    Ok(Step::Show(show))
}

fn key(words: &mut Words<'_>) -> Result<String, Wrong> {
    words.word("a key").map(str::to_owned)
}

fn count(words: &mut Words<'_>, what: &str) -> Result<NonZeroU8, Wrong> {
    words.number(what)
}

/// Parses a clock offset, such as `+500ms` or `-2s`, into milliseconds.
fn shift_ms(words: &mut Words<'_>) -> Result<i64, Wrong> {
    let word = words.word("a time such as +500ms")?;
    let wrong = || Wrong(format!("'{word}' is not a time such as +500ms or -2s"));
    let (sign, span) = match (word.strip_prefix('+'), word.strip_prefix('-')) {
        (Some(span), _) => (1, span),
        (_, Some(span)) => (-1, span),
        (None, None) => return Err(wrong()),
    };
    let ms = span::read(span).and_then(|span| i64::try_from(span.as_millis()).ok());
    ms.map(|ms| sign * ms).ok_or_else(wrong)
}
