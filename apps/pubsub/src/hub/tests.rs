//! Hubs that are linked without a fault, but for those that a test names.

mod watches;

use std::collections::BTreeSet;
use std::time::Duration;

use peer_ring_core::id::Epoch;
use peer_ring_core::key::Partitions;

use super::*;

const SECOND: Duration = Duration::from_secs(1);
/// What stands for a gap among the sizes of messages.
const GAP: usize = usize::MAX;

struct Cluster {
    hubs: Vec<Hub>,
    now: Now,
    /// The hub that gets and sends nothing.
    silent: Option<usize>,
    /// The hub that gets nothing.
    deaf: Option<usize>,
    out: Outbox<Out>,
    /// All orders but the casts.
    said: Vec<Out>,
}

fn ring() -> Option<(Epoch, Partitions)> {
    Partitions::new(4).map(|partitions| (Epoch(1), partitions))
}

impl Cluster {
    fn new(count: u64, settings: Settings) -> Self {
        let hubs = (0..count).map(|at| Hub::new(settings, (at + 1) << 32, false)).collect();
        let mut cluster = Self {
            hubs,
            now: Now::default(),
            silent: None,
            deaf: None,
            out: Outbox::new(),
            said: Vec::new(),
        };
        for (own, hub) in (0..).zip(&mut cluster.hubs) {
            let members: BTreeSet<_> = (0..count).filter(|it| *it != own).map(Seat).collect();
            let neighbours =
                Neighbours { is_member: true, up: members.clone(), members, ring: ring() };
            hub.handle(cluster.now, In::Neighbours(neighbours), &mut cluster.out);
        }
        cluster
    }

    /// Lets time pass, and returns the number of casts.
    fn run(&mut self, span: Duration) -> usize {
        let (end, mut casts) = (self.now.tick + span, 0);
        while self.now.tick < end {
            for from in 0..self.hubs.len() {
                self.hubs[from].wake(self.now, &mut self.out);
                while let Some(order) = self.out.pop() {
                    match order {
                        Out::Cast { to, .. }
                            if self.silent.is_some_and(|it| it == from || it == to.0 as usize) => {}
                        Out::Cast { to, .. } if self.deaf == Some(to.0 as usize) => {}
                        Out::Cast { to, payload } => {
                            casts += 1;
                            self.hubs[to.0 as usize].handle(
                                self.now,
                                In::Cast(Seat(from as u64), &payload),
                                &mut self.out,
                            );
                        }
                        order => self.said.push(order),
                    }
                }
            }
            self.now.tick = self.now.tick + SECOND / 100;
        }
        casts
    }

    fn subscribe(&mut self, at: usize, filter: &Filter) -> SubscriberId {
        let id = self.hubs[at].add_subscriber();
        self.hubs[at].subscribe(id, filter).unwrap();
        self.run(SECOND);
        id
    }

    fn publish(&mut self, at: usize, topic: &str, bytes: usize) -> Result<u64, Refusal> {
        self.hubs[at].publish((Space::Topics, topic.as_bytes(), &vec![7; bytes]), &mut self.out)
    }

    /// The sizes of a subscriber's messages.
    fn take(&mut self, at: usize, id: SubscriberId) -> Vec<usize> {
        let mut taken = VecDeque::new();
        self.hubs[at].take(id, usize::MAX, &mut taken);
        taken.iter().map(|it| if it.is_gap() { GAP } else { it.message.payload().len() }).collect()
    }
}

#[test]
fn a_message_goes_once_to_each_node_that_wants_it_and_to_no_other() {
    let mut cluster = Cluster::new(3, Settings::default());
    let ids = [Filter::topic("ab"), Filter::pattern("a*")].map(|it| cluster.subscribe(1, &it));
    assert_eq!([cluster.publish(0, "ab", 1), cluster.publish(0, "b", 2)], [Ok(2), Ok(0)]);
    cluster.run(SECOND);
    assert_eq!(
        (ids.map(|id| cluster.take(1, id)), cluster.hubs[0].counts().sent),
        ([vec![1], vec![1]], 1)
    );
    assert!(!cluster.hubs[0].is_sending(cluster.now));
}

#[test]
fn members_without_subscribers_are_silent() {
    let mut cluster = Cluster::new(3, Settings::default());
    let id = cluster.subscribe(0, &Filter::topic("a"));
    cluster.hubs[0].remove(id);
    cluster.run(SECOND);
    assert!(cluster.run(60 * SECOND) == 0 && cluster.hubs.iter().all(|it| it.deadline().is_none()));
}

#[test]
fn a_silence_loses_nothing_until_the_peer_is_given_up() {
    for (seconds, sizes, lost) in [(12, vec![300_000, 1, 2], 0), (16, vec![2], 2)] {
        let mut cluster = Cluster::new(2, Settings::default());
        let id = cluster.subscribe(1, &Filter::topic("a"));
        cluster.silent = Some(1);
        assert_eq!([300_000, 1].map(|bytes| cluster.publish(0, "a", bytes)), [Ok(1); 2]);
        cluster.run(seconds * SECOND);
        cluster.silent = None;
        cluster.run(SECOND);
        assert_eq!(cluster.publish(0, "a", 2), Ok(1));
        cluster.run(SECOND);
        assert_eq!((cluster.take(1, id), cluster.hubs[0].counts().lost), (sizes, lost));
    }
}

#[test]
fn a_message_for_a_restarted_node_waits_for_the_link_to_it() {
    let mut cluster = Cluster::new(2, Settings::default());
    cluster.run(SECOND);
    let mut restarted = Hub::new(Settings::default(), 9 << 32, false);
    let members = BTreeSet::from([Seat(0)]);
    let neighbours = Neighbours { is_member: true, up: members.clone(), members, ring: ring() };
    restarted.handle(cluster.now, In::Neighbours(neighbours), &mut cluster.out);
    (cluster.hubs[1], cluster.deaf) = (restarted, Some(1));
    let id = cluster.subscribe(1, &Filter::topic("a"));
    assert_eq!(cluster.publish(0, "a", 1), Ok(1));
    cluster.deaf = None;
    cluster.run(SECOND);
    assert_eq!((cluster.take(1, id), cluster.hubs[0].counts().lost), (vec![1], 0));
}

#[test]
fn publishers_wait_a_second_for_a_peer_that_is_behind_and_then_its_backlog_is_bounded() {
    let mut cluster = Cluster::new(2, Settings { backlog_bytes_max: 2_500, ..Settings::default() });
    let id = cluster.subscribe(1, &Filter::topic("a"));
    assert_eq!(cluster.hubs[0].holds_until(cluster.now), None);
    cluster.silent = Some(1);
    (0..5).for_each(|at| _ = cluster.publish(0, "a", 1_000 + at));
    assert_eq!(cluster.hubs[0].holds_until(cluster.now), Some(cluster.now.tick + SECOND));
    cluster.run(SECOND);
    assert_eq!(
        (cluster.hubs[0].holds_until(cluster.now), cluster.hubs[0].counts().lost),
        (None, 2)
    );
    cluster.silent = None;
    cluster.run(SECOND);
    assert_eq!(cluster.take(1, id), [1_000, 1_001, 1_002]);
}

#[test]
fn publishers_wait_for_a_peer_that_has_much_to_match() {
    let (mut cluster, topic) = (Cluster::new(2, Settings::default()), "a".repeat(8_000));
    let id = cluster.subscribe(1, &Filter::pattern(format!("*{}", "?".repeat(500))));
    for is_held in [false, true] {
        assert_eq!(cluster.publish(0, &topic, 1), Ok(1));
        assert_eq!(cluster.hubs[0].holds_until(cluster.now).is_some(), is_held);
    }
    cluster.run(SECOND / 10);
    assert_eq!((cluster.hubs[0].holds_until(cluster.now), cluster.take(1, id)), (None, vec![1, 1]));
}

#[test]
fn publishers_wait_for_the_interests_of_a_peer_that_has_just_come() {
    let mut cluster = Cluster::new(2, Settings::default());
    assert!(cluster.hubs[0].holds_until(cluster.now).is_some());
    cluster.run(SECOND / 10);
    assert_eq!(cluster.hubs[0].holds_until(cluster.now), None);
}

#[test]
fn after_a_start_publishers_wait_three_seconds_for_a_member_without_a_link() {
    let mut cluster = Cluster::new(1, Settings::default());
    let (members, up) = (BTreeSet::from([Seat(1)]), BTreeSet::new());
    let neighbours = Neighbours { is_member: true, up, members, ring: ring() };
    cluster.hubs[0].handle(cluster.now, In::Neighbours(neighbours), &mut cluster.out);
    assert_eq!(cluster.hubs[0].holds_until(cluster.now), Some(cluster.now.tick + SECOND * 3));
    cluster.run(SECOND * 3);
    assert_eq!(cluster.hubs[0].holds_until(cluster.now), None);
}

#[test]
fn a_sync_waits_a_second_for_a_silent_peer_and_the_next_one_not_at_all() {
    let mut cluster = Cluster::new(2, Settings::default());
    cluster.run(SECOND);
    cluster.silent = Some(1);
    for (span, count) in [(SECOND, 0), (SECOND / 100, 2)] {
        cluster.hubs[0].sync(cluster.now);
        cluster.run(span);
        assert_eq!(cluster.said.iter().filter(|it| matches!(it, Out::Synced(_))).count(), count);
    }
}

#[test]
fn a_sidecar_is_confirmed_only_when_the_members_behind_its_home_know() {
    let mut cluster = Cluster::new(3, Settings::default());
    cluster.hubs[2] = Hub::new(Settings::default(), 7 << 32, true);
    for (at, members, up) in [(0, 1, vec![1, 2]), (1, 0, vec![0]), (2, 0, vec![0])] {
        let (members, up) = ([Seat(members)].into(), up.into_iter().map(Seat).collect());
        let neighbours = Neighbours { is_member: at < 2, members, up, ring: ring() };
        cluster.hubs[at].handle(cluster.now, In::Neighbours(neighbours), &mut cluster.out);
    }
    let id = cluster.subscribe(2, &Filter::topic("a"));
    assert_eq!(cluster.publish(1, "a", 5), Ok(1));
    cluster.run(SECOND);
    assert_eq!(cluster.take(2, id), [5]);
    cluster.silent = Some(1);
    cluster.hubs[2].sync(cluster.now);
    cluster.run(SECOND / 2);
    assert!(!cluster.said.iter().any(|it| matches!(it, Out::Synced(_))));
}

#[test]
fn a_subscriber_that_is_behind_is_dropped_sooner_while_all_queues_are_long() {
    for (queued_bytes_max, taken) in [(usize::MAX, 32), (5_000, 5)] {
        let settings =
            Settings { subscriber_bytes_max: 32_000, queued_bytes_max, ..Settings::default() };
        let mut cluster = Cluster::new(1, settings);
        let id = cluster.subscribe(0, &Filter::topic("a"));
        let count = (0..99).filter(|_| cluster.publish(0, "a", 1_000 - 38) == Ok(1)).count();
        cluster.run(SECOND);
        assert!(matches!(cluster.said[..], [Out::Wake(_), Out::Dropped(dropped)] if dropped == id));
        assert!((taken..=taken + 2).contains(&count), "{count}");
        assert_eq!(
            (cluster.hubs[0].counts().queued_bytes, cluster.hubs[0].counts().subscriptions),
            (0, 0)
        );
    }
}

#[test]
fn what_exceeds_a_limit_is_refused_and_what_ends_makes_room() {
    let settings = Settings {
        message_bytes_max: 9,
        subscription_bytes_max: 500,
        watches_max: 2,
        ..Settings::default()
    };
    let early = Hub::new(settings, 1, false).receivers_of((Space::Topics, b"a", b""));
    assert_eq!(early, Err(Refusal::NotReady));
    let mut cluster = Cluster::new(1, settings);
    assert_eq!(cluster.publish(0, "a", 10), Err(Refusal::TooLarge(9)));
    assert_eq!(cluster.publish(0, &"a".repeat(9_000), 1), Err(Refusal::NameTooLong));
    let (hub, now) = (&mut cluster.hubs[0], cluster.now);
    let id = hub.add_subscriber();
    assert_eq!(hub.subscribe(id, &Filter::pattern("*".repeat(2_000))), Err(Refusal::NameTooLong));
    let subscribed = ["a", "b", "c", "d"].map(|it| hub.subscribe(id, &Filter::topic(it)).is_ok());
    assert_eq!(subscribed, [true, true, true, false]);
    hub.remove(id);
    let watches = [Watch::prefix("a"), Watch::prefix("b"), Watch::key("a"), Watch::key("b")];
    let ids = watches.map(|it| hub.watch(now, it).ok());
    assert_eq!(ids.map(|it| it.is_some()), [true, false, true, false]);
    hub.remove(ids[0].unwrap());
    assert!(hub.watch(now, Watch::prefix("b")).is_ok());
}

#[test]
fn no_bytes_from_a_peer_make_a_hub_panic() {
    let (mut sender, mut out) = (Cluster::new(2, Settings::default()), Outbox::new());
    let id = sender.hubs[0].add_subscriber();
    sender.hubs[0].subscribe(id, &Filter::pattern("a*")).unwrap();
    sender.hubs[0].wake(sender.now, &mut out);
    let Some(Out::Cast { payload, .. }) = out.pop() else { panic!() };
    for (at, bit) in (0..payload.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
        let (mut damaged, mut cluster) = (payload.to_vec(), Cluster::new(2, Settings::default()));
        damaged[at] ^= 1 << bit;
        cluster.hubs[1].handle(cluster.now, In::Cast(Seat(0), &damaged), &mut cluster.out);
        cluster.run(SECOND / 10);
        assert!(cluster.publish(1, "a", 1).is_ok());
    }
}

#[test]
fn a_subscriber_that_leaves_frees_what_waited_for_it() {
    let mut cluster = Cluster::new(1, Settings::default());
    let [one, other] = [0, 1].map(|_| cluster.subscribe(0, &Filter::topic("a")));
    cluster.publish(0, "a", 100).unwrap();
    cluster.hubs[0].remove(one);
    cluster.hubs[0].unsubscribe(other, &Filter::topic("a"));
    assert_eq!(cluster.hubs[0].counts().queued_bytes, 0);
}

#[test]
fn a_subscriber_that_asks_is_told_when_a_peer_is_given_up_and_when_it_is_back() {
    for (seconds, during, after) in [(12, vec![], vec![1, 2]), (20, vec![GAP], vec![GAP, 2])] {
        let mut cluster = Cluster::new(2, Settings::default());
        let id = cluster.subscribe(1, &Filter::topic("a"));
        cluster.hubs[1].report_gaps(id);
        cluster.silent = Some(1);
        cluster.publish(0, "a", 1).unwrap();
        cluster.run(seconds * SECOND);
        assert_eq!(cluster.take(1, id), during);
        cluster.silent = None;
        cluster.run(SECOND);
        cluster.publish(0, "a", 2).unwrap();
        cluster.run(SECOND);
        assert_eq!(cluster.take(1, id), after);
    }
}

#[test]
fn a_full_backlog_is_a_gap_also_behind_the_home_of_a_sidecar() {
    let settings = Settings { backlog_bytes_max: 1_500, ..Settings::default() };
    let mut cluster = Cluster::new(3, settings);
    cluster.hubs[2] = Hub::new(settings, 7 << 32, true);
    for (at, members, up) in [(0, 1, vec![1, 2]), (1, 0, vec![0]), (2, 0, vec![0])] {
        let (members, up) = ([Seat(members)].into(), up.into_iter().map(Seat).collect());
        let neighbours = Neighbours { is_member: at < 2, members, up, ring: ring() };
        cluster.hubs[at].handle(cluster.now, In::Neighbours(neighbours), &mut cluster.out);
    }
    let ids = [0, 2].map(|at| (at, cluster.subscribe(at, &Filter::topic("a"))));
    ids.iter().for_each(|(at, id)| cluster.hubs[*at].report_gaps(*id));
    for sizes in [&[1_000, 1_001, 1_002, 1_003][..], &[5]] {
        sizes.iter().for_each(|bytes| _ = cluster.publish(1, "a", *bytes));
        cluster.run(SECOND);
    }
    assert_eq!(ids.map(|(at, id)| cluster.take(at, id)), [[1_000, 1_001, GAP, 5]; 2]);
}

/// What a subscriber of a sidecar is told if its home is not up for `span`. A move is a gap.
fn got_by_a_sidecar(is_linked: bool, span: Duration) -> Vec<usize> {
    let mut cluster = Cluster::new(3, Settings::default());
    cluster.hubs[2] = Hub::new(Settings::default(), 7 << 32, true);
    let see = |cluster: &mut Cluster, at: usize, members: &[u64], up: &[u64]| {
        let [members, up] = [members, up].map(|it| it.iter().copied().map(Seat).collect());
        let neighbours = Neighbours { is_member: at < 2, members, up, ring: ring() };
        cluster.hubs[at].handle(cluster.now, In::Neighbours(neighbours), &mut cluster.out);
    };
    see(&mut cluster, 0, &[1], &[1, 2]);
    see(&mut cluster, 1, &[0], &[0, 2]);
    see(&mut cluster, 2, &[0, 1], &[0]);
    let id = cluster.subscribe(2, &Filter::topic("a"));
    cluster.hubs[2].report_gaps(id);
    cluster.hubs[2].note_links(if is_linked { vec![Seat(0), Seat(1)] } else { vec![Seat(1)] });
    see(&mut cluster, 2, &[0, 1], &[1]);
    cluster.run(span);
    see(&mut cluster, 2, &[0, 1], &[0, 1]);
    cluster.run(SECOND);
    cluster.take(2, id)
}

#[test]
fn a_sidecar_waits_a_moment_for_a_home_that_is_only_suspected() {
    assert!(got_by_a_sidecar(true, SECOND / 5).is_empty());
    assert_eq!(got_by_a_sidecar(true, SECOND / 2), [GAP]);
    assert_eq!(got_by_a_sidecar(false, SECOND / 5), [GAP]);
}
