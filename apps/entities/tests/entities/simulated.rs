//! An author's simulation finds an author's mistakes.

use peer_ring_entities::prelude::*;

use crate::shop::{POISON, Print, Shelf, shop};

#[test]
fn clocks_move_to_distant_timers_and_idle_methods_are_named() {
    const YEAR_MS: u64 = 365 * 86_400_000;
    let campaign = Simulation::new(1).entities(shop()).seeds(2);
    let report = campaign
        .first([
            AnyCall::from(Shelf::at("a").later("t".into(), YEAR_MS, "due".into())),
            Shelf::at("b").print("p".into()).into(),
        ])
        .workload(|draw| Shelf::at(draw.id(2)).notes().into())
        .effect(|_, _, it: Print| Shelf::at(it.shelf).printed("done".into()))
        .at_rest(|all| all.get::<Shelf>("a").is_some_and(|it| it.notes == ["due"]))
        .at_rest(|all| {
            all.effects::<Print>().len() == 1 && all.get::<Shelf>("b").unwrap().notes == ["done"]
        })
        .run();
    assert_eq!(
        report.never_ran,
        ["shelf.clear", "shelf.grow", "shelf.note", "shelf.send", "shelf.shout"]
    );
}

#[test]
fn a_false_check_is_found_and_its_schedule_replays() {
    let campaign =
        Simulation::new(1).entities(shop()).workload(|_| Shelf::at("a").add("n".into()).into());
    let campaign = campaign.at_rest(|all| all.all::<Shelf>().is_empty());
    let found = campaign.find().unwrap();
    assert!(found.violation.text.contains("simulated.rs") && found.steps == 1, "{found}");
    assert!(found.shrunk.contains(r#"shelf "a" "add" {"note":"n"}"#), "{found}");
    assert_eq!(campaign.replay(&found.shrunk).unwrap().violation, Some(found.violation));
}

#[test]
fn a_message_that_panics_is_found() {
    POISON.lock().unwrap().insert("cyanide".into());
    let send = |_: &mut Stream| Shelf::at("a").send("b".into(), vec!["cyanide".into()]).into();
    let found = Simulation::new(1).entities(shop()).workload(send).find().unwrap();
    assert!(
        found.violation.checker == "parked" && found.violation.text.contains("cyanide is poison"),
        "{found}"
    );
}

#[derive(Default, Serialize, Deserialize)]
struct Clock {
    ticks: u64,
}

#[entity("clock")]
impl Clock {
    pub fn tick(&mut self, cx: &mut Cx<Self>) {
        self.ticks += 1;
        cx.timer("tick", cx.now().after(Duration::from_secs(60))).tick();
    }

    pub fn ticks(&self) -> u64 {
        self.ticks
    }
}

#[test]
fn a_timer_that_sets_itself_again_does_not_keep_a_run_from_ending() {
    let campaign = Simulation::new(1).entities(Entities::new("clocks").with::<Clock>()).seeds(2);
    let campaign =
        campaign.first([Clock::at("c").tick()]).workload(|_| Clock::at("c").ticks().into());
    campaign.at_rest(|all| all.sum(|it: &Clock| it.ticks) > 10).run();
}
