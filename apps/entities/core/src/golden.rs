//! What is stored, and what two releases send each other, keeps its bytes.

use std::collections::BTreeMap;

use peer_ring_core::hlc::Stamp;
use peer_ring_testkit::golden::{check, check_offered, hex};

use crate::app::command::{Command, Reply};
use crate::keys::{Address, ChannelKey, JobKey, JobName, Pair, VERSIONS};
use crate::records::{Agenda, Channel, Job, Letter, Mark, Receipt, StateRecord, Trouble, write};
use crate::{EffectId, EntityError, Wall, codec};

fn file(name: &str) -> String {
    format!("{}/tests/golden/{name}", env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn commands_and_replies_keep_their_meaning() {
    check::<Command>(file("commands.txt"));
    check::<Result<Reply, EntityError>>(file("replies.txt"));
}

#[test]
fn records_of_format_1_keep_their_keys_and_values() {
    let [from, to] = ["ann", "bob"].map(|id| Address { kind: "wallet".into(), id: id.into() });
    let (pair, fields) = (Pair { from: from.clone(), to }, BTreeMap::from([("amount", 300)]));
    let letter = Letter::new("credit", &fields).unwrap();
    let trouble = Some(Trouble { attempts: 2, failures: 1, error: "why".into() });
    let page = vec![(Stamp(7), letter.clone())];
    let (clock, last, due, tail) = (Stamp(9), Stamp(8), Wall(1_000), page.clone());
    let channel = Channel {
        clock,
        last,
        due,
        count: 2,
        bytes: 22,
        pages: 3..4,
        tail,
        trouble: trouble.clone(),
    };
    let names = [JobName::Timer("close".into()), JobName::Effect(EffectId([5; 16]))];
    let [timer, effect] =
        names.clone().map(|name| JobKey { when: Wall(2_000), of: from.clone(), name }.key());
    let job = write(&Job { letter, due, trouble });
    let state = StateRecord { version: 2, time: due, state: &codec::encode(&fields).unwrap() };
    let head = pair.channel_key();
    assert_eq!(
        (ChannelKey(&head).pair(), ChannelKey(&head).mark_key()),
        (pair.clone(), pair.mark_key())
    );
    let all = [
        ("state", from.state_key(), state.write().into()),
        ("agenda", from.agenda_key(), write(&Agenda::from(names.map(|it| (it, Wall(2_000)))))),
        ("timer", timer, job.clone()),
        ("effect", effect, job),
        ("channel", head.clone(), write(&channel)),
        ("page", ChannelKey(&head).page_key(3), write(&page)),
        ("mark", pair.mark_key(), write(&Mark { last, floor: Stamp(6) })),
        ("receipt", from.receipt_key("order-17"), write(&Receipt { digest: 1, reply: "r".into() })),
        ("versions", VERSIONS.to_vec(), write(&BTreeMap::from([("wallet", 2_u16)]))),
    ];
    let lines = all.map(|(what, key, value)| format!("{what} {} {}", hex(&key), hex(&value)));
    check_offered(file("records.txt"), &lines.into());
}
