//! The index that a listing leaves behind is dropped.

use super::*;

#[test]
fn a_listing_that_is_given_up_is_forgotten() {
    let mut world = World::primary();
    for at in 0..1_000_u32 {
        let record = entry("a", 1, 1).record;
        world.store.table.put(&at.to_be_bytes(), record.view());
    }
    world.store.table.scan_slots(b"", 0, &mut |_, _| ControlFlow::Break(()));
    assert!(world.store.table.keeps_slots());
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    for _ in 0..2 {
        world.now.tick = world.store.deadline().expect("it will look whether anybody lists");
        world.store.wake(world.now, &mut Outbox::new());
    }
    assert!(!world.store.table.keeps_slots());
    assert_eq!(world.store.deadline(), None);
}
