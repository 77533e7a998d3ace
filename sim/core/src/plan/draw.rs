//! Drawing a plan from a seed.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use peer_ring_core::rare::Mark;
use peer_ring_core::ring::Strategy;
use peer_ring_core::storage::Durability;
use peer_ring_proto::WireVersion;
use peer_ring_proto::hello::Protocols;

use crate::faults::Kind;
use crate::plan::{Swarm, churn, evictions, faults, founding, gone, lasting, reshaping};
use crate::subject::plan::{Patience, Plan, Planned};
use crate::subject::{Sizes, Subject};
use crate::topology::NodeIndex;
use crate::world::cluster::{Cluster, Latency};
use crate::world::node::takes_short_cuts;
use crate::world::random::{Chance, Stream};
use crate::world::time::Time;

/// Clients and faults begin after this: by then a cluster is whole.
const SETTLED_AFTER: Duration = Duration::from_millis(500);
/// How many calls each client makes on the healed cluster.
const CALLS_AFTER_HEAL: u64 = 4;

pub(super) fn plan<S: Subject>(subject: &S, seed: u64, swarm: &Swarm) -> Plan<S> {
    let (sizes, settings) = subject.draw(&mut Stream::new(seed, "settings", &[]));
    let apps = subject.apps(&settings);
    let agreed = subject.former_apps(&settings).as_ref().unwrap_or(&apps).agreed_namespaces();
    // Earlier releases have no exchange and no changes.
    let needs_newest =
        apps.need_exchange() || !agreed.is_empty() || subject.needs_newest_wire(&settings);
    let is_ruled_out =
        |kind| subject.rules_out(&settings, kind) || kind == Kind::Upgrade && needs_newest;
    let mut last = Stream::new(seed, "lasting", &[]);
    let lasting = lasting::draw(sizes, swarm, is_ruled_out, &mut last);
    let turmoil = match lasting {
        Some(_) => lasting::TURMOIL,
        None => millis(3_000..=10_000, &mut Stream::new(seed, "turmoil", &[])),
    };
    let is_lasting = lasting.is_some();
    let heal = Time::ZERO + SETTLED_AFTER + turmoil;
    let mut clients = Stream::new(seed, "clients", &[]);
    let drawn = patience(&mut clients);
    let patience = if lasting.is_some() { lasting::PATIENCE } else { drawn };
    let mut cluster = cluster(sizes, &mut Stream::new(seed, "cluster", &[]));
    if needs_newest {
        cluster.wire.fill(Protocols::OURS);
    }
    cluster.agreed = agreed;
    cluster.ring.strategy = strategy(sizes, &mut Stream::new(seed, "strategy", &[]));
    cluster.ring.placement = subject.placement();
    churn::settle(&mut cluster, sizes, &mut Stream::new(seed, "churn", &[]));
    let records = [None, Some(Durability::Written), Some(Durability::Synced)];
    let records = *Stream::new(seed, "records", &[]).pick(&records);
    cluster.records = records.filter(|_| cluster.disk.is_some());
    let caches = [None, None, None, None, Some(0), Some(40)];
    cluster.cache_bytes_max = cluster.records.and(*Stream::new(seed, "cache", &[]).pick(&caches));
    exchange(&mut cluster, apps.need_exchange(), &mut Stream::new(seed, "exchange", &[]));
    let apart = *Stream::new(seed, "threads", &[]).pick(&[0, 0, 0, 1, 30]);
    cluster.threads_apart = Duration::from_millis(apart);
    cluster.discovery.source = *Stream::new(seed, "source", &[]).pick(swarm.sources());
    let mut calls = {
        let caller = &mut *subject.caller(&settings, &mut Stream::new(seed, "caller", &[]));
        calls(caller, &cluster, turmoil, heal, &mut clients)
    };
    // The opening calls run without faults.
    let founding =
        founding::draw(sizes, swarm, is_ruled_out, &mut Stream::new(seed, "founding", &[]))
            .filter(|_| subject.first_calls(&settings).is_empty());
    let mut stream = Stream::new(seed, "evictions", &[]);
    let evictions = evictions::draw(&cluster, turmoil, swarm, is_ruled_out, &mut stream);
    let mut faults = match (lasting, founding.or(evictions)) {
        (Some(fault), _) => lasting::schedule(fault, sizes.nodes, &mut last),
        (None, Some(faults)) => faults,
        (None, None) => {
            let mut stream = Stream::new(seed, "faults", &[]);
            let mut faults = faults::draw(&cluster, turmoil, swarm, is_ruled_out, &mut stream);
            let mut stream = Stream::new(seed, "power", &[]);
            faults.extend(faults::power(&cluster, turmoil, swarm, is_ruled_out, &mut stream));
            faults.extend(faults::disks(&cluster, turmoil, swarm, is_ruled_out, &mut stream));
            faults.extend(faults::reads(&cluster, turmoil, swarm, is_ruled_out, &mut stream));
            let mut stream = Stream::new(seed, "comers", &[]);
            faults.extend(churn::faults(&cluster, turmoil, swarm, is_ruled_out, &mut stream));
            let mut stream = Stream::new(seed, "addresses", &[]);
            let nodes = cluster.nodes;
            faults.extend(faults::readdress(nodes, turmoil, swarm, is_ruled_out, &mut stream));
            faults.extend(faults::memory(nodes, turmoil, swarm, is_ruled_out, &mut stream));
            let mut stream = Stream::new(seed, "gone", &[]);
            match gone::draw(&cluster, turmoil, swarm, is_ruled_out, &mut stream) {
                Some((gone, true)) if subject.first_calls(&settings).is_empty() => {
                    // There is no data to lose yet, and no other fault occurs until the nodes are
                    // back.
                    let (begin, end) = (gone.at, gone.at + gone.lasts);
                    calls.retain(|planned| planned.at > begin);
                    faults.retain(|it| it.at > end || !it.fault.kind().is_healed());
                    faults.push(gone);
                }
                Some((gone, false)) => faults.push(gone),
                Some(_) | None => {}
            }
            faults
        }
    };
    for (id, fault) in (0..).zip(&mut faults) {
        fault.id = id;
    }
    let intensity = *Stream::new(seed, "rise", &[]).pick(&[1, 1, 3, 10]);
    let mut switches = switches(swarm, &mut Stream::new(seed, "switches", &[]));
    // Otherwise a transfer is seldom longer than one page.
    let has_short_pages = Stream::new(seed, "pages", &[]).below(3) == 0;
    if has_short_pages && swarm.has_switches() && !cluster.spares.is_empty() {
        switches.insert(Mark::PageCutShort, 500);
    }
    // A former owner seldom has records left when it gets a partition back.
    let is_put_off = Stream::new(seed, "handover", &[]).below(3) == 0;
    let collects = !cluster.transfers.exchange_every.is_zero();
    if is_put_off && collects && swarm.has_switches() && !cluster.spares.is_empty() {
        switches.insert(Mark::HandoverPutOff, 1_000);
    }
    // Simulated nodes have too few records to run short of memory by themselves.
    if swarm.has_switches() && !apps.cache_prefixes().is_empty() {
        switches.insert(Mark::EvictedEarly, 50);
    }
    let mut plan =
        Plan { seed, settings, cluster, patience, calls, faults, heal, switches, intensity };
    if !is_lasting {
        reshaping::add(subject, &mut plan, swarm, turmoil);
    }
    let drawn = plan.faults.clone();
    subject.adapt(&mut plan, &mut Stream::new(seed, "adapt", &[]));
    // A run is too small for its tombstones to make a member lapse, so a switch does that.
    let may_lapse = collects && plan.cluster.wire.contains(&Protocols::WITH_LEVEL);
    if may_lapse && swarm.has_switches() && Stream::new(seed, "lapses", &[]).below(2) == 0 {
        plan.switches.insert(Mark::EvictedEarly, 1_000);
    }
    plan.faults.retain(|it| swarm.has(it.fault.kind()) || drawn.contains(it));
    // Short cuts need a finalized ring.
    let is_upgraded = plan.faults.iter().any(|it| it.fault.kind() == Kind::Upgrade);
    let is_newest = plan.cluster.wire.iter().all(|wire| *wire == Protocols::OURS);
    if needs_newest && is_newest && !is_upgraded && takes_short_cuts(seed) {
        plan.cluster.wire.fill(Protocols::WITH_LEVEL);
    }
    plan
}

fn cluster(sizes: Sizes, stream: &mut Stream) -> Cluster {
    let micros = Duration::from_micros;
    let latency = match stream.below(10) {
        0..5 => Latency::local(),
        5..7 => Latency::between(micros(10), micros(20)),
        7..9 => Latency::between(micros(500), micros(5_000)),
        _ => Latency::between(micros(10_000), micros(30_000)),
    };
    let mut cluster = Cluster::new(sizes.nodes, sizes.replicas);
    // Enough for what clients ask, and too little for a burst.
    if stream.below(10) == 0 {
        cluster.coordinator.inflight_max = 150;
    }
    cluster.wire = wire(sizes.nodes, stream);
    Cluster { shards: sizes.shards, latency, ..cluster }
}

/// The default strategy in every other run. A full ring is used only if all nodes own everything
/// anyway; otherwise it would have more owners than the app expects.
fn strategy(sizes: Sizes, stream: &mut Stream) -> Strategy {
    let others = [Strategy::Tokens, Strategy::Rendezvous, Strategy::Modulo, Strategy::Full];
    let drawn = *stream.pick(&others);
    let is_default =
        stream.below(2) == 0 || drawn == Strategy::Full && sizes.replicas < sizes.nodes;
    if is_default { Strategy::default() } else { drawn }
}

/// Mostly nodes speak all versions of the wire; else some or all are of an older release.
fn wire(nodes: u8, stream: &mut Stream) -> Vec<Protocols> {
    let old = Protocols::OURS.at_most(WireVersion::V1.number());
    let old_of_eight = *stream.pick(&[0, 0, 0, 0, 0, 0, 4, 8]);
    let drawn = (0..nodes).map(|_| match stream.below(8) < old_of_eight {
        true => old,
        false => Protocols::OURS,
    });
    drawn.collect()
}

/// In every third run a few rare branches are forced.
fn switches(swarm: &Swarm, stream: &mut Stream) -> BTreeMap<Mark, u16> {
    let is_on = stream.below(3) == 0;
    let share = *stream.pick(&[10, 30]);
    let drawn = Mark::SWITCHES.iter().filter_map(|mark| {
        let per_mille = *stream.pick(&[2, 20, 200]);
        stream.happens(Chance::percent(share)).then_some((*mark, per_mille))
    });
    let drawn: BTreeMap<_, _> = drawn.collect();
    if is_on && swarm.has_switches() { drawn } else { BTreeMap::new() }
}

/// Mostly a short grace period, so that tombstones are collected amid the faults. Some runs have no
/// exchange, which would hide the mistakes of other repairs.
fn exchange(cluster: &mut Cluster, is_needed: bool, stream: &mut Stream) {
    let mut every = *stream.pick(&[0, 0, 1_000, 2_000, 5_000]);
    if is_needed {
        every = every.max(1_000);
    }
    // A round must fit into its interval, or partitions are rightly reported as under-replicated.
    let is_slow =
        cluster.transfers.pages_max == 1 && cluster.latency.longest() > Duration::from_millis(100);
    if every > 0 {
        let every = if is_slow { 5_000 } else { every };
        cluster.transfers.exchange_every = Duration::from_millis(every);
        cluster.transfers.tombstone_grace = Duration::from_millis(*stream.pick(&[20, 200, 1_000]));
    }
}

fn patience(stream: &mut Stream) -> Patience {
    let timeout = *stream.pick(&[100, 300, 1_000, 2_000]);
    let is_impatient = stream.below(8) == 0;
    Patience {
        timeout: Duration::from_millis(timeout),
        patience: Duration::from_millis(if is_impatient { timeout / 4 } else { timeout + 100 }),
    }
}

/// Draws the calls. Clients pause between calls never, sometimes, or always.
fn calls<C>(
    call: &mut dyn FnMut(&mut Stream) -> C,
    cluster: &Cluster,
    turmoil: Duration,
    heal: Time,
    stream: &mut Stream,
) -> Vec<Planned<C>> {
    let clients = stream.within(2..=6);
    let each = stream.within(150..=450) / clients;
    let rests = *stream.pick(&[10, 30, 100]);
    let rests_each = u32::try_from((each * rests / 100).max(1)).expect("less than the calls");
    let rests = Chance::percent(u32::try_from(rests).expect("at most a hundred"));
    // Twice the mean, so that the calls last for about as long as the turmoil.
    let rest = Duration::ZERO..=turmoil * 2 / rests_each;
    let founders: Vec<_> = cluster.founders().collect();
    let mut calls = Vec::new();
    for client in 0..clients {
        let mut at = Time::ZERO + SETTLED_AFTER;
        for number in 0..each + CALLS_AFTER_HEAL {
            if number == each {
                at = heal;
            }
            if stream.happens(rests) {
                at = at + stream.span(&rest);
            }
            let node = asked(cluster, &founders, stream);
            let call = call(stream);
            // Skip a call that would start too late because earlier calls used up the time.
            if number >= each || at < heal {
                let client = u32::try_from(client).expect("a few");
                calls.push(Planned { id: 0, client, at, node, call });
            }
        }
    }
    calls.sort_by_key(|planned| planned.at);
    for (id, planned) in (0..).zip(&mut calls) {
        planned.id = id;
    }
    calls
}

/// Any node; mostly one that is there from the beginning.
fn asked(cluster: &Cluster, founders: &[NodeIndex], stream: &mut Stream) -> NodeIndex {
    if !cluster.spares.is_empty() && stream.below(2) == 0 {
        return *stream.pick(founders);
    }
    NodeIndex(u8::try_from(stream.below(cluster.nodes.into())).expect("below a u8"))
}

pub(super) fn millis(range: RangeInclusive<u64>, stream: &mut Stream) -> Duration {
    Duration::from_millis(stream.within(range))
}
