//! A bank whose money moves by messages, timers and effects, and whose accounts notice each broken promise.
//!
//! Half of the runs have two releases. The later one has a new field, a new method, and a new version of the envelope.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use peer_ring_entities::{AnyCall, Cx, Effect, Entities, Entity, Id, entity};
use peer_ring_sim_core::{Simulation, Stream};
use serde::{Deserialize, Serialize};

use crate::at_rest::AtRest;
use crate::campaign::{DrawId, EntityCampaign};
use crate::subject::EntitySubject;

const MONEY: &str = "money";
const ONCE: &str = "once";

/// The planted bugs of entities, each with the claims that may find it. See `peer_ring_sim::planted`.
pub const BUGS: &[(&str, &[&str])] = &[
    ("entity-mark-is-ignored", &[ONCE, MONEY]),
    ("entity-mark-expires", &[ONCE, MONEY]),
    ("entity-floor-is-ignored", &[ONCE, MONEY, "leftover"]),
    ("entity-floor-is-forgotten", &[ONCE, MONEY, "leftover"]),
    ("entity-release-drops-a-later-mark", &[ONCE, MONEY]),
    ("entity-close-drops-a-later-message", &[ONCE, MONEY, "leftover"]),
    ("entity-message-overtakes", &[ONCE, MONEY, "drained"]),
    ("entity-delivery-outlives-a-restore", &[ONCE, MONEY, "leftover"]),
    ("entity-ack-outlives-a-restore", &[ONCE, MONEY, "leftover"]),
    ("entity-release-outlives-a-restore", &[ONCE, MONEY]),
    ("entity-eras-must-be-equal", &["drained"]),
    ("entity-timer-stays", &[ONCE, "drained"]),
    ("entity-replaced-timer-fires", &[ONCE]),
    ("entity-timer-fires-early", &["timer"]),
    ("entity-effect-ends-when-claimed", &[ONCE]),
    ("entity-err-commits", &[MONEY, ONCE]),
    ("entity-receipt-is-ignored", &[ONCE]),
    ("entity-courier-never-peeks", &["drained"]),
    ("entity-drops-unknown-fields", &[MONEY, ONCE]),
    ("entity-upgrades-too-early", &["upgrade"]),
];

const ACCOUNTS: u64 = 6;

/// The accounts of both releases, with the fields and methods that the later one adds.
macro_rules! account {
    ({ $($fields:tt)* } { $($methods:tt)* }) => {
        #[derive(Default, Serialize, Deserialize)]
        pub(super) struct Account {
            pub balance: i64,
            pub deposited: i64,
            pub requests: BTreeSet<u64>,
            /// The number of the last message to each account, and from each.
            pub sent: BTreeMap<Id<Account>, u64>,
            pub received: BTreeMap<Id<Account>, u64>,
            pub serial: u64,
            /// The serial number and the amount of each timer that is set.
            pub planned: BTreeMap<u64, (u64, i64)>,
            /// The serial numbers of the effects that have not been confirmed.
            pub unconfirmed: BTreeSet<u64>,
            pub broken: Vec<String>,
            $($fields)*
        }

        impl Account {
            fn number_for(&mut self, to: &Id<Self>) -> u64 {
                let number = self.sent.entry(to.clone()).or_default();
                *number += 1;
                *number
            }

            fn expect(&mut self, holds: bool, what: impl FnOnce() -> String) {
                self.broken.extend((!holds && self.broken.is_empty()).then(what));
            }
        }

        #[entity("account")]
        impl Account {
            pub fn deposit(&mut self, request: u64, amount: i64) {
                (self.balance, self.deposited) = (self.balance + amount, self.deposited + amount);
                let is_new = self.requests.insert(request);
                self.expect(is_new, || format!("request {request} has run twice"));
            }

            /// It finds out late that it must refuse.
            pub fn transfer(&mut self, cx: &mut Cx<Self>, to: Id<Self>, amount: i64, parts: u8) -> Result<(), String> {
                self.balance -= amount * i64::from(parts);
                if self.balance < 0 {
                    return Err("too little".to_owned());
                }
                for _ in 0..parts {
                    let (from, number) = (cx.id().clone(), self.number_for(&to));
                    cx.tell(&to).credit(from, number, amount);
                }
                Ok(())
            }

            pub fn mail(&mut self, cx: &mut Cx<Self>, envelope: Id<Envelope>, amount: i64) {
                self.balance -= amount;
                let from = cx.id().clone();
                cx.tell(&envelope).hold(from.as_str().to_owned(), amount);
            }

            pub fn plan(&mut self, cx: &mut Cx<Self>, name: u64, after_ms: u64, to: Id<Self>, amount: i64) {
                self.cancel(cx, name, false);
                (self.serial, self.balance) = (self.serial + 1, self.balance - amount);
                self.planned.insert(name, (self.serial, amount));
                cx.timer(name.to_string(), cx.now().after(Duration::from_millis(after_ms))).pay(name, self.serial, to);
            }

            pub fn cancel(&mut self, cx: &mut Cx<Self>, name: u64, tells: bool) {
                self.balance += self.planned.remove(&name).map_or(0, |it| it.1);
                if tells {
                    cx.cancel_timer(name.to_string());
                }
            }

            pub fn notify(&mut self, cx: &mut Cx<Self>) {
                self.serial += 1;
                self.unconfirmed.insert(self.serial);
                cx.effect(Notice { account: cx.id().to_string(), serial: self.serial });
            }

            pub fn balance(&self) -> i64 {
                self.balance
            }

            fn credit(&mut self, from: Id<Self>, number: u64, amount: i64) {
                self.balance += amount;
                let last = self.received.insert(from.clone(), number).unwrap_or(0);
                self.expect(number == last + 1, || format!("message {number} of {from} follows {last}"));
            }

            fn pay(&mut self, cx: &mut Cx<Self>, name: u64, serial: u64, to: Id<Self>) {
                let planned = self.planned.remove(&name).filter(|it| it.0 == serial);
                self.expect(planned.is_some(), || format!("timer {serial} fires, and is not set"));
                let (from, number) = (cx.id().clone(), self.number_for(&to));
                cx.tell(&to).credit(from, number, planned.map_or(0, |it| it.1));
            }

            pub(super) fn refund(&mut self, amount: i64) {
                self.balance += amount;
            }

            pub(super) fn confirm(&mut self, serial: u64) {
                let was_awaited = self.unconfirmed.remove(&serial);
                self.expect(was_awaited, || format!("effect {serial} is confirmed twice"));
            }

            $($methods)*
        }
    };
}

#[derive(Effect, Serialize, Deserialize)]
struct Notice {
    account: String,
    serial: u64,
}

mod former {
    use super::*;

    account!({} {});

    /// Holds money for a moment, sends it to the last sender, and deletes itself.
    #[derive(Default, Serialize, Deserialize)]
    pub(super) struct Envelope {
        pub amount: i64,
    }

    #[entity("envelope")]
    impl Envelope {
        fn hold(&mut self, cx: &mut Cx<Self>, from: String, amount: i64) {
            self.amount += amount;
            cx.timer("open", cx.now().after(Duration::from_millis(200))).open(from);
        }

        fn open(&mut self, cx: &mut Cx<Self>, to: String) {
            cx.tell(&Id::<Account>::new(to)).refund(self.amount);
            cx.delete();
        }
    }
}

mod later {
    use super::*;

    account!({ pub savings: i64, } {
        /// Sends a message that the former release lacks.
        pub fn give(&mut self, cx: &mut Cx<Self>, to: Id<Self>, amount: i64) {
            self.balance -= amount;
            let (from, number) = (cx.id().clone(), self.number_for(&to));
            cx.tell(&to).save(from, number, amount);
        }

        fn save(&mut self, from: Id<Self>, number: u64, amount: i64) {
            self.credit(from, number, 0);
            self.savings += amount;
        }
    });

    #[derive(Default, Serialize, Deserialize)]
    pub(super) struct Envelope {
        pub cents: i64,
    }

    #[entity("envelope", version = 2)]
    impl Envelope {
        fn hold(&mut self, cx: &mut Cx<Self>, from: String, amount: i64) {
            self.cents += 100 * amount;
            cx.timer("open", cx.now().after(Duration::from_millis(200))).open(from);
        }

        fn open(&mut self, cx: &mut Cx<Self>, to: String) {
            cx.tell(&Id::<Account>::new(to)).refund(self.cents / 100);
            cx.delete();
        }
    }
}

use later::{Account, Envelope};

/// The bank, in clusters of three to seven nodes. One run in eight may destroy a majority's state, and a quarter of the
/// others have backups and restores.
#[must_use]
pub fn subject() -> EntitySubject {
    let newest = Entities::new("bank").with::<Account>().with::<former::Envelope>();
    let newest = newest.upgrade(|old: former::Envelope| Envelope { cents: 100 * old.amount });
    let campaign = EntityCampaign(Simulation::new(0).subject(EntitySubject::new(newest, None)))
        .former(Entities::new("bank").with::<former::Account>().with::<former::Envelope>())
        .workload(draw_call)
        .effect(|_, _, it: Notice| Account::at(it.account).confirm(it.serial))
        .claim(ONCE, all_has_happened_once)
        .claim(MONEY, money_is_conserved);
    campaign.0.into_subject()
}

fn draw_call(draw: &mut Stream) -> AnyCall {
    let (account, amount) = (Account::at(draw.id(ACCOUNTS)), draw.within(1..=20).cast_signed());
    match draw.below(24) {
        0..3 => {
            let request = draw.below(12);
            account.deposit(request, 300).request_id(request.to_string()).into()
        }
        3..10 => account.transfer(draw.id(ACCOUNTS), amount, *draw.pick(&[1, 1, 1, 2])).into(),
        // More than a page.
        10 if draw.below(8) == 0 => account.transfer(draw.id(ACCOUNTS), 1, 70).into(),
        10..13 => account.mail(draw.id(3), amount).into(),
        13..17 => {
            let after_ms = *draw.pick(&[0, 30, 300, 900, 2_500, 86_400_000]);
            account.plan(draw.below(2), after_ms, draw.id(ACCOUNTS), amount).into()
        }
        17 => account.cancel(draw.below(2), true).into(),
        18 => account.notify().into(),
        19 => account.give(draw.id(ACCOUNTS), amount).into(),
        _ => account.balance().into(),
    }
}

fn all_has_happened_once(all: &AtRest<'_>) -> Result<(), String> {
    let accounts = all.all::<Account>();
    for (id, account) in &accounts {
        let is_received = |(to, sent): &(&Id<Account>, &u64)| {
            accounts.get(to).and_then(|it| it.received.get(id)) == Some(sent)
        };
        let lost = account
            .sent
            .iter()
            .find(|it| !is_received(it))
            .map(|(to, sent)| format!("message {sent} to {to} is lost"));
        let unfired = account
            .planned
            .values()
            .next()
            .map(|(serial, _)| format!("timer {serial} has not fired"));
        let unconfirmed =
            account.unconfirmed.first().map(|serial| format!("effect {serial} is not confirmed"));
        if let Some(what) = account.broken.first().cloned().or(lost).or(unfired).or(unconfirmed) {
            return Err(format!("account {id}: {what}"));
        }
    }
    Ok(())
}

fn money_is_conserved(all: &AtRest<'_>) -> Result<(), String> {
    let held =
        all.sum(|it: &Account| it.balance + it.savings) + all.sum(|it: &Envelope| it.cents / 100);
    let deposited = all.sum(|it: &Account| it.deposited);
    if held == deposited {
        Ok(())
    } else {
        Err(format!("{held} is held, and {deposited} was deposited"))
    }
}
