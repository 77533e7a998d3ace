//! Tests what shrinking preserves and how small its results are.

use peer_ring_core::app::{self, App, Records};
use peer_ring_core::key::Key;
use peer_ring_core::quorum::Need;

use super::*;
use crate::plan::Swarm;
use crate::simulation::Simulation;

/// A buggy app: it records page views, but declares viewing read-only.
#[derive(Clone)]
struct Guests;

impl App for Guests {
    const NAME: &'static str = "guests";
    /// A page, and whether to view it instead of writing it.
    type Command = (u8, bool);
    type Reply = ();

    fn key((page, _): &(u8, bool)) -> Key {
        Key::new(&[*page])
    }

    fn plan(&self, (_, looks): &(u8, bool)) -> app::Plan {
        match looks {
            true => app::Plan::read(3, 2),
            // Never fewer than two, however few nodes there are.
            false => app::Plan::new(app::Kind::Primary, 3, Need::exactly(2)),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, (page, _): (u8, bool)) {
        records.put_as(page.to_string(), &1_u8);
    }
}

#[test]
fn one_failure_is_not_traded_for_another() {
    let campaign = Simulation::new(1)
        .nodes(3)
        .app(Guests)
        .workload(|draw| (0, draw.below(2) == 0))
        .faults(Swarm::none());
    let found = campaign.find().expect("no page can be looked at");
    for violation in [&found.first, &found.violation] {
        assert!(violation.text.contains("its plan only reads"), "{violation:?}");
    }
    let told = found.to_string();
    assert!(told.contains(&found.first.text) && told.contains(&found.violation.text), "{told}");
    assert_eq!(found.steps, 1, "{told}");
}

#[test]
fn a_cluster_is_not_shrunk_below_its_quorums() {
    let plan = Simulation::new(1).nodes(3).app(Guests).workload(|_| (0, false));
    let subject = Typed::new(&plan.subject);
    let mut smaller = smaller::with_fewer_nodes(&subject, &subject.draft(plan.plan(1)));
    let two = smaller.pop().expect("two nodes are a quorum of three");
    assert_eq!(two.cluster.nodes, 2);
    assert!(smaller::with_fewer_nodes(&subject, &two).is_empty());
}
