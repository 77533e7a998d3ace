//! Pages in flight are limited, and a stalled owner blocks no other.

use super::*;

const PAGES_MAX: usize = 64;

fn many() -> World {
    World::on(sample::ring_of(256, &["a", "b", "c"]))
}

impl World {
    /// The number of owners still to be copied, over all partitions.
    fn wanted(&self) -> usize {
        self.copying.transfers().map(|transfer| transfer.peers.len()).sum()
    }

    /// Answers each page request in flight to `from` with `answer`.
    fn answer_all(&mut self, from: Seat, answer: impl Fn() -> Response) {
        while let Some(at) = self.asked.iter().position(|(to, ..)| *to == from) {
            let (_, id, _) = self.asked.remove(at);
            self.tell(In::Answer { from, id, response: answer() });
        }
    }
}

fn empty() -> Response {
    Response::Copied { records: Vec::new(), upto: None, is_recovering: false, marks: None }
}

#[test]
fn no_more_pages_are_under_way_than_allowed() {
    let mut world = many();
    assert_eq!(world.asked.len(), PAGES_MAX);
    world.pass(RETRY_PAUSE);
    assert_eq!(world.asked.len(), PAGES_MAX);
}

#[test]
fn more_partitions_than_pages_are_filled_without_waiting_for_a_retry() {
    let mut world = many();
    for _ in 0..256 {
        for other in [1, 2] {
            world.answer_all(world.owner(other), empty);
        }
    }
    assert!(world.has_caught_up());
    assert_eq!(world.done.len(), 256);
}

#[test]
fn an_owner_that_cannot_be_reached_holds_up_no_other() {
    let mut world = many();
    for _ in 0..256 {
        world.answer_all(world.owner(1), empty);
        while let Some((id, _)) = world.take_asked(2) {
            world.tell(In::Undelivered { id });
        }
    }
    // All partitions are copied from one owner, and none from the other.
    assert_eq!(world.wanted(), 256);
}

#[test]
fn an_owner_that_is_silent_holds_up_no_other() {
    let mut world = many();
    for _ in 0..100 {
        world.answer_all(world.owner(1), empty);
        world.pass(SILENCE_MAX);
    }
    assert_eq!(world.wanted(), 256);
}

#[test]
fn a_page_is_not_given_up_while_its_owner_is_busy_with_others() {
    let mut world = many();
    let (late, _) = world.take_asked(1).unwrap();
    for _ in 0..10 {
        world.pass(SILENCE_MAX / 2);
        let (id, _) = world.take_asked(1).unwrap();
        world.tell(In::Answer { from: world.owner(1), id, response: empty() });
    }
    assert!(world.copying.pages.has(late));
}

#[test]
fn an_owner_that_is_silent_holds_up_nobody_whom_clients_wait_for() {
    let settings = Settings { pages_max: 1, ..Settings::default() };
    let ring = sample::ring(&["a", "b", "c"]);
    let mut world = World::at(ring.preference(PartitionId(0))[0], ring, &[], settings);
    let lead = ReplicaCounts::only(3);
    world.want(Wants { lead, has_caught_up: true, ..Wants::default() });
    assert!(world.take_asked(1).is_some());
    world.pass(RETRY_PAUSE);
    world.has_data(2);
    assert_eq!(world.done, [(PartitionId(0), Kind::Lead)]);
}

#[test]
fn a_bulky_page_that_came_too_late_is_waited_for_the_next_time() {
    let mut world = many();
    let (first, _) = world.take_asked(1).unwrap();
    world.pass(SILENCE_MAX * 2);
    assert!(!world.copying.pages.has(first));
    let mut large = sample::entry("k", 1, 1);
    large.record.value = Some(vec![0; 32 << 20].into());
    let response =
        Response::Copied { records: vec![large], upto: None, is_recovering: false, marks: None };
    world.tell(In::Answer { from: world.owner(1), id: first, response });
    world.pass(SILENCE_MAX);
    let waiting = world.copying.pages.of(world.owner(1));
    world.pass(SILENCE_MAX * 4);
    assert!(!waiting.is_empty() && waiting.iter().all(|id| world.copying.pages.has(*id)));
}

#[test]
fn under_load_an_owner_that_is_down_does_not_take_every_turn() {
    for (down, is_recovering) in [(1, false), (2, false), (1, true), (2, true)] {
        let ring = sample::ring_of(32, &["a", "b", "c"]);
        let seat = ring.preference(PartitionId(0))[0];
        let mut world = World::at(seat, ring.clone(), &[], Settings::default());
        let (up, down) = (world.owner(3 - down), world.owner(down));
        world.copying.expect_owners();
        world.tell(In::ForegroundBusy(true));
        let wanted = ring.partitions().iter().filter(|it| ring.preference(*it)[0] != seat);
        let wanted = Vec::from_iter(wanted);
        wanted.iter().for_each(|&partition| world.tell(In::Wants { partition, wants: FILL }));
        for step in 0..2_000 {
            let is_recovering = is_recovering && step < 1_000;
            world.answer_all(up, || Response::Copied {
                records: Vec::new(),
                upto: None,
                is_recovering,
                marks: None,
            });
            while let Some(at) = world.asked.iter().position(|(to, ..)| *to == down) {
                let (_, id, _) = world.asked.remove(at);
                world.tell(In::Undelivered { id });
            }
            world.pass(Duration::from_millis(10));
        }
        assert_eq!(world.wanted(), wanted.len(), "only the owner that is down is left to copy");
    }
}
