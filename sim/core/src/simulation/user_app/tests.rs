//! Campaigns with several apps, a final check, and a time limit for shrinking.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;

use crate::sample::Pages;
use crate::simulation::{Campaign, Seen, Simulation, UserApp};

const SECOND: Duration = Duration::from_secs(1);

/// Chores that clients add and, if `ticks`, a tick does. Each reply is the number of open chores.
#[derive(Clone)]
struct Chores {
    ticks: bool,
}

impl App for Chores {
    const NAME: &'static str = "chores";
    /// How many chores to add; `None` is the tick.
    type Command = Option<u64>;
    type Reply = u64;

    fn key(_: &Option<u64>) -> Key {
        Key::new(b"chores")
    }

    fn plan(&self, _: &Option<u64>) -> Plan {
        Plan::primary(3, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, added: Option<u64>) -> u64 {
        let before = records.get_as("open").unwrap_or(0);
        let open = added.map_or(0, |added| before + added);
        if open != before {
            records.put_as("open", &open);
        }
        open
    }

    fn tick(&self) -> Option<(Duration, Option<u64>)> {
        self.ticks.then_some((SECOND, None))
    }
}

fn all_are_done(_: &Seen<Chores>, open: &[&u64]) -> Result<(), String> {
    if open == [&0] { Ok(()) } else { Err(format!("{open:?} are open")) }
}

fn chores(campaign: Campaign<UserApp<Chores>>) -> Campaign<UserApp<Chores>> {
    campaign.workload(|_| Some(1)).finally(SECOND * 3, [Some(0)], all_are_done)
}

fn pages() -> Campaign<UserApp<Pages>> {
    Simulation::new(1).app(Pages).workload(|draw| (0, Some(draw.below(9)))).seeds(10)
}

#[test]
fn ticks_go_on_until_the_final_check() {
    chores(Simulation::new(1).app(Chores { ticks: true })).seeds(20).run();
}

#[test]
fn a_final_check_fails_and_shrinking_keeps_its_time_limit() {
    let campaign = chores(Simulation::new(1).app(Chores { ticks: false }));
    let found = campaign.seeds(1).shrink_for(Duration::ZERO).find().unwrap();
    assert_eq!(found.violation.checker, "all_are_done");
    assert!(found.steps > 10, "one call is enough, but there is no time to find that");
}

#[test]
fn a_check_across_apps_sees_the_calls_of_each() {
    static WHOLE: AtomicU32 = AtomicU32::new(0);
    let campaign = pages().and(Chores { ticks: true }, chores).check(|seen| {
        let (pages, chores) = (seen.of::<Pages>(), seen.of::<Chores>());
        assert_eq!(pages.entries().len() + chores.entries().len(), seen.entries().len());
        let is_whole = pages.done().count() > 1
            && chores.done().count() > 1
            && chores.last_replies().is_some();
        WHOLE.fetch_add(is_whole.into(), Ordering::Relaxed);
        Ok(())
    });
    campaign.run();
    assert!(WHOLE.load(Ordering::Relaxed) >= 8);
}

#[test]
fn a_failure_of_a_second_app_is_shrunk_and_replayed() {
    let campaign = pages().and(Chores { ticks: false }, chores);
    let found = campaign.find().unwrap();
    assert!(found.steps == 1 && found.shrunk.contains("chores 1"), "{found}");
    assert_eq!(campaign.replay(&found.shrunk).unwrap().violation, Some(found.violation));
}

#[test]
#[should_panic = "two apps are called pages"]
fn an_app_is_added_once() {
    let _ = pages().and(Pages, |it| it);
}
