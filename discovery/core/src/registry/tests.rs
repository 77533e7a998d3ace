use super::*;

const LEASE: i64 = 7;

fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

fn seen(text: &str, address: &str) -> Out {
    Out::Say(Fact::Seen(Sighting::new(name(text), address)))
}

fn lost(text: &str) -> Out {
    Out::Say(Fact::Lost(name(text)))
}

fn asks<const N: usize>(questions: [RegistryRequest; N]) -> [Out; N] {
    questions.map(Out::Ask)
}

fn announce(lease: i64) -> Out {
    Out::Ask(RegistryRequest::Announce { lease })
}

fn entry(text: &str, address: &str, lease: i64) -> (String, Entry) {
    let value = Ok(announcement::write(&Sighting::new(name(text), address)));
    (text.into(), Entry { value, lease })
}

fn garbage(text: &str) -> (String, Entry) {
    (text.into(), Entry { value: Ok(b"?".to_vec()), lease: 8 })
}

fn own() -> (String, Entry) {
    entry("n1", "h:1", LEASE)
}

fn listed<const N: usize>(revision: i64, entries: [(String, Entry); N]) -> In {
    In::Listed { revision, entries: entries.into() }
}

fn put(revision: i64, (name, entry): (String, Entry)) -> In {
    In::Changed(vec![Change { revision: Some(revision), name, entry: Some(entry) }])
}

fn deleted(revision: i64, name: &str) -> In {
    In::Changed(vec![Change { revision: Some(revision), name: name.into(), entry: None }])
}

fn tell(registry: &mut Registry, input: In) -> Vec<Out> {
    let mut out = Outbox::new();
    registry.handle(input, &mut out);
    out.drain().collect()
}

/// The registry of n1, which is announced, with n1 and n2 listed as of revision 6.
fn at_work() -> Registry {
    let mut registry = Registry::new(name("n1"));
    tell(&mut registry, In::Connected);
    tell(&mut registry, In::Granted { lease: LEASE });
    tell(&mut registry, In::Announced);
    tell(&mut registry, listed(6, [own(), entry("n2", "h:2", 8)]));
    registry
}

#[test]
fn a_node_watches_and_lists_before_it_asks_for_anything_to_be_written() {
    let mut registry = Registry::new(name("n1"));
    let questions = asks([RegistryRequest::Watch, RegistryRequest::List, RegistryRequest::Grant]);
    assert_eq!(tell(&mut registry, In::Connected), questions);
    let said = tell(&mut registry, listed(6, [entry("n2", "h:2", 8)]));
    assert_eq!(said, [seen("n2", "h:2"), Out::Say(Fact::Settled)]);
    let granted = tell(&mut registry, In::Granted { lease: LEASE });
    let questions =
        [RegistryRequest::KeepAlive { lease: LEASE }, RegistryRequest::Announce { lease: LEASE }];
    assert_eq!(granted, asks(questions));
    assert_eq!(tell(&mut registry, In::Announced), []);
    assert_eq!(tell(&mut registry, put(7, own())), [seen("n1", "h:1")]);
}

#[test]
fn changes_are_said_as_they_come() {
    let mut registry = at_work();
    assert_eq!(tell(&mut registry, put(7, entry("n3", "h:3", 9))), [seen("n3", "h:3")]);
    assert_eq!(tell(&mut registry, put(8, entry("n3", "h:4", 9))), [seen("n3", "h:4")]);
    assert_eq!(tell(&mut registry, put(9, entry("n3", "h:4", 9))), []);
    assert_eq!(tell(&mut registry, deleted(10, "n3")), [lost("n3")]);
}

#[test]
fn a_change_that_the_listing_has_is_no_news() {
    let mut registry = at_work();
    assert_eq!(tell(&mut registry, deleted(6, "n2")), []);
    assert_eq!(tell(&mut registry, deleted(7, "n2")), [lost("n2")]);
    // An entry read after its change has no revision and always counts as new.
    let (name, entry) = entry("n2", "h:2", 8);
    let change = Change { revision: None, name, entry: Some(entry) };
    assert_eq!(tell(&mut registry, In::Changed(vec![change])), [seen("n2", "h:2")]);
}

#[test]
fn an_outage_takes_nobody_away_and_its_difference_is_said_after_it() {
    let mut registry = at_work();
    let questions = [
        RegistryRequest::Watch,
        RegistryRequest::List,
        RegistryRequest::KeepAlive { lease: LEASE },
    ];
    assert_eq!(tell(&mut registry, In::Connected), asks(questions));
    let said = tell(&mut registry, listed(40, [own(), entry("n3", "h:3", 9)]));
    assert_eq!(said, [seen("n3", "h:3"), lost("n2")]);
}

#[test]
fn a_lost_lease_is_replaced_and_the_entry_written_again() {
    let mut registry = at_work();
    assert_eq!(tell(&mut registry, In::LeaseLost), asks([RegistryRequest::Grant]));
    assert_eq!(tell(&mut registry, In::LeaseLost), []);
    assert_eq!(registry.lease(), None);
    let granted = tell(&mut registry, In::Granted { lease: 70 });
    let questions =
        [RegistryRequest::KeepAlive { lease: 70 }, RegistryRequest::Announce { lease: 70 }];
    assert_eq!(granted, asks(questions));
    assert_eq!(registry.lease(), Some(70));
}

#[test]
fn a_connection_that_broke_between_lease_and_entry_is_followed_by_one_that_writes_the_entry() {
    let mut registry = Registry::new(name("n1"));
    tell(&mut registry, In::Connected);
    tell(&mut registry, In::Granted { lease: LEASE });
    let [_, _, keep_alive, announces] = &tell(&mut registry, In::Connected)[..] else { panic!() };
    assert_eq!(keep_alive, &Out::Ask(RegistryRequest::KeepAlive { lease: LEASE }));
    assert_eq!(announces, &announce(LEASE));
}

#[test]
fn an_entry_that_somebody_deleted_is_written_again_once() {
    let mut registry = at_work();
    assert_eq!(tell(&mut registry, deleted(8, "n1")), [lost("n1"), announce(LEASE)]);
    assert_eq!(tell(&mut registry, deleted(8, "n1")), []);
    tell(&mut registry, In::Announced);
    assert_eq!(tell(&mut registry, listed(11, [])), [lost("n2"), announce(LEASE)]);
}

#[test]
fn an_entry_that_went_before_anybody_saw_it_is_written_again() {
    let mut registry = Registry::new(name("n1"));
    tell(&mut registry, In::Connected);
    tell(&mut registry, listed(1, []));
    tell(&mut registry, In::Granted { lease: LEASE });
    tell(&mut registry, In::Announced);
    assert_eq!(tell(&mut registry, deleted(3, "n1")), [announce(LEASE)]);
}

#[test]
fn a_registry_that_was_restored_is_followed_from_its_lower_revision() {
    let mut registry = at_work();
    tell(&mut registry, In::Connected);
    tell(&mut registry, listed(3, [own(), entry("n2", "h:2", 8)]));
    assert_eq!(tell(&mut registry, deleted(4, "n1")), [lost("n1"), announce(LEASE)]);
}

#[test]
fn a_second_node_of_the_own_name_is_told_of_and_not_fought() {
    let mut registry = at_work();
    let orders = tell(&mut registry, put(7, entry("n1", "h:9", 99)));
    let [Out::Warn(warning)] = &orders[..] else { panic!("{orders:?}") };
    assert!(warning.contains("announces itself as n1, at h:9"), "{warning}");
    // The node does not adopt the other node's address either.
    let orders = tell(&mut registry, listed(20, [entry("n1", "h:9", 99), entry("n2", "h:2", 8)]));
    assert!(matches!(&orders[..], [Out::Warn(_)]), "{orders:?}");
}

#[test]
fn what_the_last_start_left_is_not_taken_for_where_this_one_is() {
    let mut registry = Registry::new(name("n1"));
    tell(&mut registry, In::Connected);
    let said = tell(&mut registry, listed(4, [entry("n1", "h:9", 3)]));
    assert_eq!(said, [Out::Say(Fact::Settled)]);
    tell(&mut registry, In::Granted { lease: LEASE });
    tell(&mut registry, In::Announced);
    assert_eq!(tell(&mut registry, put(5, own())), [seen("n1", "h:1")]);
}

#[test]
fn what_cannot_be_read_takes_nobody_away() {
    let mut registry = at_work();
    let orders = tell(&mut registry, put(7, garbage("n2")));
    assert!(matches!(&orders[..], [Out::Warn(_)]), "{orders:?}");
    let locked = ("n2".into(), Entry { value: Err("it is locked".into()), lease: 8 });
    let orders = tell(&mut registry, put(8, locked));
    assert!(matches!(&orders[..], [Out::Warn(why)] if why.contains("locked")), "{orders:?}");
    let entries = [own(), garbage("a/b"), garbage("n2"), garbage("n3")];
    let orders = tell(&mut registry, listed(20, entries));
    let [Out::Warn(warning)] = &orders[..] else { panic!("{orders:?}") };
    assert!(warning.contains("the entry \"a/b\", and 2 more like it"), "{warning}");
}
