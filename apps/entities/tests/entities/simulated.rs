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

#[derive(Default, Serialize, Deserialize)]
struct Careless {
    #[serde(serialize_with = "as_text")]
    number: u8,
}

fn as_text<S: serde::Serializer>(number: &u8, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(number)
}

#[entity("careless")]
impl Careless {
    pub fn touch(&mut self) {}

    pub fn wind(&mut self, cx: &mut Cx<Self>) {
        cx.tell(&Id::<Clock>::new("c")).tick();
    }
}

#[test]
fn a_state_that_cannot_be_read_again_and_a_type_that_was_not_added_are_found() {
    let at = || Careless::at("a");
    for (call, words) in [
        (AnyCall::from(at().touch()), "that it cannot read"),
        (at().wind().into(), "`Entities::with`"),
    ] {
        let campaign = Simulation::new(1).entities(Entities::new("all").with::<Careless>());
        let found = campaign.workload(move |_| call.clone()).find().unwrap();
        assert!(found.violation.checker == "invalid", "{found}");
        assert!(found.violation.text.contains(words), "{found}");
        assert!(found.picture.contains("careless"), "{found}");
    }
}

#[test]
fn the_reply_of_another_release_is_shown_as_it_is() {
    use peer_ring_entities_core::internal::{Address, encode};
    let to = Address { kind: "shelf".into(), id: "a".into() };
    let shown = |reply: Result<&str, [u8; 1]>| {
        shop().reply_to_json(&to, "add", &encode(&reply).unwrap(), 1).unwrap()
    };
    assert_eq!([shown(Ok("one")), shown(Err([1]))], [Ok("one".into()), Err([1].into())]);
}
