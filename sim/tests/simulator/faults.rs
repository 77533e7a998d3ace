//! Every kind of fault has its intended effect when it is named in a schedule.

use std::collections::BTreeSet;
use std::time::Duration;

use peer_ring_core::rare::Mark;
use peer_ring_sim::Kind;
use peer_ring_sim::run::{self, Watched};
use peer_ring_sim::schedule;
use peer_ring_sim::store::Store;
use peer_ring_sim::subject::journal::Entry;
use peer_ring_sim::world::trace::Trace;

/// Three nodes with quorums of two. The fault starts at 2 s, and a client puts and gets at n1.
fn suffer(fault: &str) -> Watched<Store> {
    run(&format!(
        "peer-ring schedule 2
app kv n=3 r=2 w=2 last-write-wins
seed 1
cluster 3 nodes 3 replicas 1 shards
latency 1ms to 1ms and 0% 1ms to 1ms
patience 1s then 1.1s
heal at 6s
{fault}
call #1 client 0 at 2.1s at n1 put key-0
call #2 client 0 at 2.2s at n1 get key-0
call #3 client 0 at 7s at n1 get key-0
"
    ))
}

fn run(text: &str) -> Watched<Store> {
    let store = Store::default();
    let plan = schedule::read(&store, text).unwrap().plan;
    let watched = run::watch(&store, &plan, Trace::with_lines());
    assert_eq!(watched.outcomes.violation, None);
    let begun: u64 = watched.outcomes.faults.values().sum();
    assert_eq!(begun, text.lines().filter(|line| line.starts_with("fault")).count() as u64);
    watched
}

fn says(watched: &Watched<Store>, text: &str) -> bool {
    watched.lines.iter().any(|line| line.text.contains(text))
}

/// The duration of call `id`; `None` if it did not succeed.
fn took(watched: &Watched<Store>, id: u32) -> Option<Duration> {
    let entry = watched.journal.entries().iter().find(|entry| entry.id == id).unwrap();
    entry.reply()?;
    Some(entry.returned()?.at.since(entry.invoked.at))
}

fn is_slow(watched: &Watched<Store>) -> bool {
    took(watched, 1).is_none_or(|span| span > Duration::from_millis(50))
}

#[test]
fn without_a_fault_all_is_done_at_once() {
    let watched = suffer("");
    assert!(!is_slow(&watched));
    let traffic = watched.outcomes.traffic;
    let struck = traffic.lost + traffic.delayed + traffic.reordered + traffic.duplicated;
    assert_eq!((struck, traffic.corrupted, traffic.refused), (0, 0, 0));
}

#[test]
fn dropped_messages_are_missed() {
    let watched = suffer("fault #1 at 2s for 1s drop n1 -> * 100%");
    assert_eq!(took(&watched, 1), None);
    assert!(watched.outcomes.traffic.lost > 0);
}

#[test]
fn delayed_messages_are_late() {
    let watched = suffer("fault #1 at 2s for 1s delay everywhere 100% by 900ms");
    assert!(is_slow(&watched) && watched.outcomes.traffic.delayed > 0);
}

#[test]
fn reordered_messages_overtake() {
    let watched = suffer("fault #1 at 2s for 2s reorder everywhere 50% by 500ms");
    assert!(watched.outcomes.traffic.reordered > 0);
}

#[test]
fn duplicated_messages_arrive_twice() {
    let watched = suffer("fault #1 at 2s for 1s duplicate n1 <-> n2 100% within 5ms");
    assert!(watched.outcomes.traffic.duplicated > 0);
}

#[test]
fn corrupted_messages_cost_the_link() {
    let watched = suffer("fault #1 at 2s for 1s corrupt n1 -> n2 100% flip");
    assert!(watched.outcomes.traffic.corrupted > 0);
    assert!(says(&watched, "drops the link"));
}

#[test]
fn a_slow_link_makes_messages_wait_and_refuses_more_than_it_can_queue() {
    let watched = suffer("fault #1 at 2s for 2s slow n1 -> * 200 B/s queue 20 B");
    let traffic = watched.outcomes.traffic;
    assert!(traffic.delayed > 0 && traffic.refused > 0, "{traffic:?}");
}

#[test]
fn lost_probes_make_suspects_and_nothing_else() {
    let watched = suffer("fault #1 at 1s for 5s probe-loss n1 -> n2 100%");
    assert!(!is_slow(&watched));
    assert!(watched.outcomes.marks.contains_key(&Mark::PeerSuspect));
}

#[test]
fn a_cut_lets_nothing_through_one_way() {
    let watched = suffer("fault #1 at 2s for 1s cut n1 -> n2\nfault #2 at 2s for 1s cut n1 -> n3");
    assert_eq!(took(&watched, 1), None);
}

#[test]
fn a_flapping_link_loses_what_is_sent_in_the_wrong_moment() {
    let watched = suffer("fault #1 at 2s for 3s flap n1 -> n2 every 500ms");
    assert!(watched.outcomes.traffic.lost > 0);
}

#[test]
fn a_minority_takes_no_writes() {
    assert_eq!(took(&suffer("fault #1 at 2s for 1s partition n1 | n2 n3"), 1), None);
    assert!(took(&suffer("fault #1 at 2s for 1s partition n1 n2 | n3"), 1).is_some());
}

#[test]
fn in_a_circle_everybody_has_a_majority() {
    let watched = run("peer-ring schedule 2
app kv n=5 r=3 w=3 last-write-wins
seed 1
cluster 5 nodes 5 replicas 1 shards
heal at 4s
fault #1 at 1s for 3s circle n1 n3 n5 n2 n4
call #1 client 0 at 2s at n1 put key-0
call #2 client 0 at 3s at n2 get key-0
");
    assert!(took(&watched, 1).is_some() && took(&watched, 2).is_some());
    assert!(watched.outcomes.traffic.lost > 0);
}

#[test]
fn a_swizzle_cuts_nodes_off_and_lets_them_in_again() {
    let swizzle = "fault #1 at 2s for 4s swizzle n3 n2 then n3 n2 every 1s";
    let watched = suffer(swizzle);
    // n3 alone is off, and two are left.
    assert!(took(&watched, 1).is_some());
    assert!(watched.outcomes.traffic.lost > 0);
    assert_eq!(took(&suffer(&swizzle.replace("n3 n2 then n3 n2", "n1 then n1")), 1), None);
}

#[test]
fn severed_links_are_made_again() {
    let watched = suffer("fault #1 at 2s for 0s sever n1 <-> n2");
    assert!(says(&watched, "the links n1 -> n2 break"));
}

#[test]
fn a_crashed_node_loses_its_memory_and_is_filled_again() {
    let watched = suffer("fault #1 at 3s for 1s crash n1");
    assert!(says(&watched, "n1 crashes"));
    // This call is sent after the node restarted empty.
    assert!(took(&watched, 3).is_some());
    assert!(watched.outcomes.marks.contains_key(&Mark::RecoveringAsked) || says(&watched, "Copy"));
}

#[test]
fn a_machine_without_power_keeps_what_its_disk_has() {
    let disks = "disks 1ms to 5ms\nrecords written\n";
    let watched = suffer(&format!("{disks}fault #1 at 3s for 1s unsynced n1"));
    assert!(says(&watched, "n1 crashes") && took(&watched, 3).is_some());
    // The node may have lost acknowledged writes, so it compares its records with the others.
    assert!(says(&watched, "Copy"));
}

#[test]
fn a_node_whose_disk_is_full_serves_its_clients_all_the_same() {
    let disks = "disks 1ms to 5ms\nrecords written\n";
    let watched = suffer(&format!("{disks}fault #1 at 1s for 6s full-disk n1"));
    assert!(says(&watched, "the disk of n1 takes nothing") && says(&watched, "n1 has room"));
    let is_quick = |call| took(&watched, call).is_some_and(|it| it < Duration::from_millis(300));
    assert!((1..=3).all(is_quick));
}

#[test]
fn a_node_whose_memory_is_full_serves_its_clients_through_the_others() {
    let calls = "call #4 client 1 at 2s at n1 put key-1\ncall #5 client 1 at 3s at n1 get key-1";
    let watched = suffer(&format!("fault #1 at 1s for 6s full-memory n1\n{calls}"));
    assert!(watched.outcomes.marks.contains_key(&Mark::MemoryFull));
    assert!((1..=5).all(|call| took(&watched, call).is_some()));
}

#[test]
fn a_slow_disk_keeps_no_client_waiting() {
    let disks = "disks 1ms to 5ms\nrecords synced\n";
    let watched = suffer(&format!("{disks}fault #1 at 1s for 6s slow-disk n1"));
    assert!(says(&watched, "the disk of n1 is slow") && says(&watched, "n1 is as quick"));
    let is_quick = |call| took(&watched, call).is_some_and(|it| it < Duration::from_millis(300));
    assert!((1..=3).all(is_quick));
}

#[test]
fn the_other_owners_answer_for_a_disk_that_fails_to_read() {
    let disks = "disks 1ms to 5ms\nrecords synced\ncache 0 B\n";
    let reads = (4..24).map(|id| format!("\ncall #{id} client 1 at 3s at n1 get key-0"));
    let reads: String = reads.collect();
    let watched = suffer(&format!("{disks}fault #1 at 1s for 4s failing-disk n1{reads}"));
    assert!(watched.outcomes.marks.contains_key(&Mark::LoadFailed));
    assert!((1..24).all(|call| took(&watched, call).is_some()));
}

#[test]
fn a_partition_of_which_something_was_damaged_is_filled_by_the_others() {
    let disks = "disks 1ms to 5ms\nrecords synced\n";
    let watched = suffer(&format!("{disks}fault #1 at 3s for 1s bit-rot n1"));
    assert!(says(&watched, "the disk of n1 is damaged") && took(&watched, 3).is_some());
    assert!(says(&watched, "Copy"));
}

#[test]
fn a_cluster_without_power_goes_on_with_what_is_synced() {
    let fault = "fault #1 at 3s for 500ms blackout everywhere";
    let watched = suffer(&format!("disks 1ms to 5ms\nrecords synced\n{fault}"));
    assert!(["n1", "n2", "n3"].iter().all(|node| says(&watched, &format!("{node} crashes"))));
    assert!(took(&watched, 3).is_some());
}

#[test]
fn an_upgrade_takes_a_node_down_and_brings_it_back_with_another_wire() {
    let watched = suffer("wire n2 1 to 1\nfault #1 at 3s for 1s upgrade n2 to wire 2");
    assert!(says(&watched, "n2 crashes") && says(&watched, "n2 is to speak versions 1 to 2"));
}

#[test]
fn a_paused_node_answers_when_it_goes_on() {
    let watched = suffer("fault #1 at 2s for 500ms pause n1");
    assert!(took(&watched, 1).is_some_and(|span| span >= Duration::from_millis(400)));
}

#[test]
fn a_burst_is_refused_where_there_is_no_room_for_it() {
    let fault = "room 5\nfault #1 at 3s for 100ms burst n1 50 calls";
    assert!(suffer(fault).outcomes.marks.contains_key(&Mark::AdmissionFull));
}

/// Three founders and the spare n4. n1 receives a put at 2.1 s and a get after the heal. Rings
/// change fast.
fn churn(faults: &str) -> Watched<Store> {
    run(&format!(
        "peer-ring schedule 2
app kv n=3 r=2 w=2 last-write-wins
seed 1
cluster 4 nodes 3 replicas 1 shards
spares n4
steward settles in 100ms patience 300ms evicts after 1s
latency 1ms to 1ms and 0% 1ms to 1ms
patience 1s then 1.1s
heal at 9s
{faults}
call #1 client 0 at 2.1s at n1 put key-0
call #3 client 0 at 10s at n1 get key-0
"
    ))
}

#[test]
fn a_node_that_joins_becomes_a_member_and_holds_what_it_owns() {
    let watched = churn("fault #1 at 3s for 0s join n4");
    assert!(says(&watched, "n4 starts"));
    assert!(took(&watched, 3).is_some());
    // What comes from another ring than the first.
    assert!(says(&watched, "-> n4: Ring"), "nobody told it the ring");
}

#[test]
fn a_node_that_leaves_hands_over_what_it_has_and_is_gone_for_good() {
    let watched = churn("fault #1 at 3s for 0s join n4\nfault #2 at 4s for 1s leave n2 for good");
    assert!(says(&watched, "n2 is to leave") && says(&watched, "n2: Stop"));
    let starts = watched.lines.iter().filter(|line| line.text == "n2 starts").count();
    assert_eq!(starts, 1);
    assert!(took(&watched, 3).is_some());
}

#[test]
fn a_node_that_has_left_may_come_back() {
    let watched = churn("fault #1 at 3s for 0s join n4\nfault #2 at 4s for 4s leave n2");
    let starts = watched.lines.iter().filter(|line| line.text == "n2 starts").count();
    assert_eq!(starts, 2);
}

#[test]
fn a_node_that_stays_away_is_evicted_and_joins_again() {
    let watched = churn("fault #1 at 2.5s for 0s join n4\nfault #2 at 4s for 4s evict n2");
    assert!(says(&watched, "n2 crashes"));
    assert!(took(&watched, 3).is_some());
}

#[test]
fn a_node_that_is_replaced_has_nothing_left_and_is_filled_again() {
    let watched = churn("disks 1ms to 2ms\nfault #1 at 3s for 1s replace n1");
    assert!(says(&watched, "n1 crashes") && says(&watched, "n1 has nothing left"));
    assert!(took(&watched, 3).is_some());
}

#[test]
fn one_of_three_goes_on_when_an_operator_says_that_the_others_are_gone_for_good() {
    let watched = suffer("fault #1 at 1s for 1s recover n1 without n2 n3");
    assert!(says(&watched, "n2 has nothing left") && says(&watched, "n3 has nothing left"));
    assert!(says(&watched, "n1 is to go on without"));
    assert!(took(&watched, 3).is_some());
}

#[test]
fn an_address_that_changes_hands_costs_nobody_a_link() {
    let watched = suffer("fault #1 at 2s for 3s readdress n2 -> n3");
    assert!(says(&watched, "n3 is reached at the address of n2"));
    // Meanwhile n1's messages for n2 reach n3, which stays linked with n1.
    assert!(says(&watched, "n3: Hello { peer: NodeIndex(0), peer_start: 1, expects: NodeIndex(1)"));
    assert!(!says(&watched, "n3: Reset { peer: NodeIndex(0)") && !is_slow(&watched));
}

#[test]
fn discovery_that_is_stale_tells_of_a_node_when_it_is_over() {
    let watched = churn(
        "fault #1 at 2s for 3s stale-discovery n1
fault #2 at 3s for 0s join n4",
    );
    let texts = watched.lines.iter().map(|line| line.text.as_str());
    let after: Vec<_> = texts.skip_while(|text| *text != "n1 is told news again").collect();
    let told = "n1: Discover { start: 1, word: Listed(About(NodeIndex(3))) }";
    assert!(says(&watched, "n1 is told no news") && after.contains(&told));
}

#[test]
fn discovery_that_is_partial_takes_nodes_away_that_are_there() {
    let watched = suffer("fault #1 at 2s for 2s partial-discovery n1 without n2 n3");
    assert!(says(&watched, "hide from n1") && says(&watched, "show up at n1"));
    assert!(took(&watched, 3).is_some());
}

#[test]
fn discovery_that_is_out_takes_nobody_away() {
    let watched = suffer("fault #1 at 2s for 2s discovery-outage everywhere");
    assert!(!is_slow(&watched));
    assert!(says(&watched, "discovery is out") && says(&watched, "discovery is back"));
}

/// How far n1's clock advanced between the two calls.
fn passed(watched: &Watched<Store>, ids: [u32; 2]) -> i64 {
    let entries = watched.journal.entries();
    let find = |id| entries.iter().find(|entry: &&Entry<_, _>| entry.id == id).unwrap();
    let [first, second] = ids.map(find);
    second.wall.0.cast_signed() - first.wall.0.cast_signed()
}

#[test]
fn a_clock_jumps_and_jumps_back() {
    let usual = passed(&suffer(""), [1, 2]);
    let jumped = passed(&suffer("fault #1 at 2.15s for 1s jump n1 by +60000 ms"), [1, 2]);
    assert_eq!(jumped - usual, 60_000);
    let back = passed(&suffer("fault #1 at 2.15s for 1s jump n1 by -60000 ms"), [1, 2]);
    assert_eq!(back - usual, -60_000);
}

#[test]
fn a_clock_that_drifts_is_fast() {
    let (usual, fast) = (suffer(""), suffer("fault #1 at 2.1s for 3s drift n1 by +100000 ppm"));
    let gained = passed(&fast, [2, 3]) - passed(&usual, [2, 3]);
    assert!((200..400).contains(&gained), "{gained}");
}

#[test]
fn other_partitions_regroup_the_records_of_every_node() {
    let watched = suffer("fault #1 at 2s for 1s repartition n2 to 32");
    assert_eq!(watched.outcomes.marks[&Mark::Regrouped], 3);
}

#[test]
fn a_namespace_that_is_made_agreed_writes_by_changes() {
    let (usual, altered) = (suffer(""), suffer("fault #1 at 1s for 1s alter n2 to agreed"));
    assert!(says(&altered, "Propose {") && !says(&usual, "Propose {"));
}

#[test]
fn every_kind_of_fault_is_shown_here() {
    let source = include_str!("faults.rs");
    let words: BTreeSet<_> = source.split_whitespace().collect();
    let missing: Vec<_> = Kind::ALL.iter().filter(|kind| !words.contains(kind.as_str())).collect();
    assert!(missing.is_empty(), "{missing:?}");
}
