//! What the store promises, checked on what its clients were told.

use std::collections::BTreeMap;

use peer_ring_core::key::Key;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story;
use peer_ring_sim_core::subject::journal::Outcome;
use peer_ring_sim_core::subject::{EntryOf, JournalOf};

use crate::call::{self, LOOSE_KEYS};
use crate::search::{Operation, Verdict, search};
use crate::told::Told;
use crate::{Call, Product, Reply, model};

pub const MODEL: &str = "model";

/// Checks each object. Returns for how many the search gave up.
pub(crate) fn check(journal: &JournalOf<Product>) -> Result<u64, Violation> {
    let mut objects = BTreeMap::<_, Vec<_>>::new();
    for (object, operation) in journal.entries().iter().flat_map(operations) {
        if operation.events.1.is_some() || model::writes(&operation.commands) {
            objects.entry(object).or_default().push(operation);
        }
    }
    let mut undecided = 0;
    let drops = objects.remove(call::DROP).unwrap_or_default();
    for (object, mut operations) in objects {
        operations.extend(drops.iter().filter(|_| call::is_limited(object)).cloned());
        let renewals = journal.renewals().iter().filter(|it| it.has(Key::new(object.as_bytes())));
        if renewals.clone().any(|it| !it.is_checked) {
            continue;
        }
        operations.extend(renewals.map(|it| Operation::renewal(it.at.event)));
        operations.sort_by_key(|it| it.events.0);
        match search(&operations) {
            Verdict::Linearizable => {}
            Verdict::Undecided => undecided += 1,
            Verdict::Not(id, wanted) => {
                let it = operations.iter().find(|it| it.id == id).expect("it is one of them");
                let words: Vec<_> = it.commands.iter().map(|words| words.join(" ")).collect();
                let (call, told) = (story::call(id), it.told.as_ref().unwrap_or(&Told::Nil));
                let text = format!(
                    "no order of the calls on {object} explains {call}, {}: it was told {told}, and the \
                     longest order gives {wanted}",
                    words.join(" ; ")
                );
                return Err(Violation::new(MODEL, text));
            }
        }
    }
    Ok(undecided)
}

/// What a call is to each object. A listing reads each key at some moment, and a flush deletes each at some moment.
/// It goes on until it finds no key, so it may also delete one that is written meanwhile.
fn operations(entry: &EntryOf<Product>) -> Vec<(&str, Operation)> {
    let (Call::Store(text), id, began) = (&entry.call, entry.id, entry.invoked.event) else {
        return Vec::new();
    };
    let commands = call::commands(text, id, entry.wall.0);
    let whole = match &entry.outcome {
        Outcome::Done { returned, earliest_wall, latest_wall, reply: Reply::Store(told) } => {
            let (events, told) = ((began, Some(returned.event)), Some(told.clone()));
            let walls = earliest_wall.0..=latest_wall.0;
            Operation { id, commands, events, told, walls, is_optional: false }
        }
        Outcome::Unknown => {
            let (events, walls) = ((began, None), 0..=u64::MAX);
            Operation { id, commands, events, told: None, walls, is_optional: false }
        }
        Outcome::Done { .. } | Outcome::Failed { .. } => return Vec::new(),
    };
    if let Some(object) = call::object(text).or(entry.call.is_drop().then_some(call::DROP)) {
        return vec![(object, whole)];
    }
    let part = |key: &'static str| {
        let name = if text == "FLUSHDB" { "DEL" } else { "EXISTS" };
        let told = whole.told.as_ref().and_then(|told| match told {
            Told::List(keys) => Some(Told::word(keys.iter().filter(|it| it.has(key)).count())),
            Told::Word(_) => None,
            Told::Nil | Told::Error(_) => Some(told.clone()),
        });
        let commands = vec![vec![name.to_owned(), key.to_owned()]];
        (key, Operation { commands, told, ..whole.clone() })
    };
    let mut parts = Vec::from(LOOSE_KEYS.map(part));
    let again = |(key, it)| (key, Operation { told: None, is_optional: true, ..it });
    parts.extend(LOOSE_KEYS.map(part).map(again).into_iter().filter(|_| text == "FLUSHDB"));
    parts
}
