//! `/shard`: a shard is a zone, and all its members own all its partitions.
//!
//! So adding a member and resharding are both one order that changes zones. The ring does the rest: the
//! voters agree on it, keys move while they are served, and a crash at any step loses nothing.

use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::routing::{get, put};
use futures::future::try_join_all;
use peer_ring::core::id::PartitionId;
use peer_ring::core::key::Partitions;
use peer_ring::core::reconfiguration::policy::{Change, Order, OrderRefused};
use peer_ring::core::ring::{Ring, Tenure};
use peer_ring::{Handle, Key, Member, NodeName, OrderError, Placement};
use peer_ring_kv::{Action, Command, Kv, Quorum, Reply};
use serde_json::json;

use crate::view::address_in;
use crate::{Answer, Problem, Server, ok, parse};

const PARTITIONS: usize = 120;
/// How long a request waits for keys to move. They go on moving afterwards.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long a move waits for a member that is down, if no request waits for that move.
const ORPHANED_AFTER: Duration = Duration::from_secs(5);

/// A zone for each of some nodes.
type Zones = Vec<(NodeName, Option<String>)>;

pub const TOO_MANY: &str = "Not enough nodes to provide fault tolerance with requested shard count";

pub fn partitions() -> Partitions {
    Partitions::any(PARTITIONS as u32).expect("few enough")
}

/// Whether each of `count` shards can have two of `nodes`.
pub fn fit(count: usize, nodes: usize) -> bool {
    (1..=PARTITIONS.min(nodes / 2)).contains(&count)
}

/// The zone of a shard. It names the count, so that a node which missed a resharding is in no shard.
pub fn zone(shard: usize, count: usize) -> String {
    format!("s{shard}-of-{count}")
}

pub fn placement() -> Placement {
    Placement::new(|placing| {
        let count = count_of(placing.members);
        let shard = shard_of(placing.partition, count);
        // While a shard has no member, the next one stands in.
        let mut shards =
            (shard..shard + count).map(|it| members_of(placing.members, it % count, count));
        let mut owners = shards.find(|owners| !owners.is_empty()).unwrap_or_default();
        let primary = usize::from(placing.partition.0) % owners.len().max(1);
        owners.rotate_left(primary);
        owners
    })
}

/// The number of shards that most members name.
fn count_of(members: &[Member]) -> usize {
    let count = |member: &Member| member.zone.as_deref()?.split_once("-of-")?.1.parse().ok();
    let counts: Vec<usize> = members.iter().filter_map(count).collect();
    counts
        .iter()
        .copied()
        .max_by_key(|one| counts.iter().filter(|it| *it == one).count())
        .unwrap_or(1)
}

fn shard_of(partition: PartitionId, count: usize) -> usize {
    usize::from(partition.0) * count / PARTITIONS
}

fn members_of(members: &[Member], shard: usize, count: usize) -> Vec<&Member> {
    let (zone, are_one) = (zone(shard, count), members.iter().all(|member| member.zone.is_none()));
    members.iter().filter(|member| are_one || member.zone.as_deref() == Some(&zone)).collect()
}

/// The shards of the current ring.
pub struct Shards {
    ring: Arc<Ring>,
    count: usize,
}

impl Shards {
    pub fn of(node: &Handle<Kv>) -> Result<Self, Problem> {
        let ring =
            node.view().ring.clone().ok_or(Problem::later("The nodes are still starting"))?;
        Ok(Self { count: count_of(ring.members()), ring })
    }

    pub fn id_of_key(&self, key: Key) -> String {
        format!("s{}", shard_of(self.ring.partition(key), self.count))
    }

    fn find(&self, id: &str) -> Result<usize, Problem> {
        (0..self.count)
            .find(|it| format!("s{it}") == id)
            .ok_or(Problem::missing("ID does not exist"))
    }

    fn members(&self, shard: usize) -> Vec<&Member> {
        members_of(self.ring.members(), shard, self.count)
    }
}

pub fn routes() -> Router<Arc<Server>> {
    Router::new()
        .route("/shard/ids", get(ids))
        .route("/shard/node-shard-id", get(own_id))
        .route("/shard/members/{id}", get(members))
        .route("/shard/key-count/{id}", get(key_count))
        .route("/shard/add-member/{id}", put(add_member))
        .route("/shard/reshard", put(reshard))
}

async fn ids(State(server): State<Arc<Server>>) -> Answer {
    let ids = (0..Shards::of(&server.node)?.count).map(|shard| format!("s{shard}"));
    ok(json!({ "shard-ids": ids.collect::<Vec<_>>() }))
}

async fn own_id(State(server): State<Arc<Server>>) -> Answer {
    let shards = Shards::of(&server.node)?;
    let is_own =
        |shard: &usize| shards.members(*shard).iter().any(|it| it.name == *server.node.name());
    ok(json!({ "node-shard-id": (0..shards.count).find(is_own).map(|shard| format!("s{shard}")) }))
}

async fn members(State(server): State<Arc<Server>>, Path(id): Path<String>) -> Answer {
    let (shards, view) = (Shards::of(&server.node)?, server.view.addresses(&server.node));
    let members = shards.members(shards.find(&id)?).into_iter().map(|member| &*member.address);
    ok(json!({ "shard-members": members.filter(|it| view.contains(*it)).collect::<Vec<_>>() }))
}

async fn key_count(State(server): State<Arc<Server>>, Path(id): Path<String>) -> Answer {
    let shards = Shards::of(&server.node)?;
    let shard = shards.find(&id)?;
    let up = shards.members(shard).into_iter().filter(|member| server.is_up(member.seat())).count();
    let quorum = Quorum { n: None, q: NonZeroU8::new((up / 2 + 1) as u8) };
    let count = |partition| {
        let action = Action::Count { at: partitions().start(partition).position() };
        server.node.ask(Command { namespace: Default::default(), quorum, action })
    };
    let own = partitions().iter().filter(|partition| shard_of(*partition, shards.count) == shard);
    let counts = try_join_all(own.map(count)).await.map_err(Problem::later)?;
    let counts =
        counts.iter().map(|reply| if let Reply::Count(count) = reply { *count } else { 0 });
    ok(json!({ "shard-key-count": counts.sum::<u64>() }))
}

async fn add_member(
    State(server): State<Arc<Server>>,
    Path(id): Path<String>,
    body: Bytes,
) -> Answer {
    let node = address_in(&parse(&body)?)?;
    change(&server, |shards| {
        let shard = shards.find(&id)?;
        if !server.view.addresses(&server.node).contains(&node.address) {
            return Err(Problem::missing("View has no such replica"));
        }
        let has_it = |shard: &usize| shards.members(*shard).iter().any(|it| it.name == node.name);
        if (0..shards.count)
            .find(has_it)
            .is_some_and(|it| it != shard && shards.members(it).len() <= 2)
        {
            return Err(Problem::bad("Its shard would be left with one node"));
        }
        // In a cluster without zones, the others would otherwise leave the shard.
        let stay = shards.members(shard).into_iter().filter(|it| server.is_up(it.seat()));
        let all = stay.map(|it| &it.name).filter(|it| **it != node.name).chain([&node.name]);
        Ok(all.map(|name| (name.clone(), Some(zone(shard, shards.count)))).collect())
    })
    .await?;
    ok(json!({ "result": "node added to shard" }))
}

async fn reshard(State(server): State<Arc<Server>>, body: Bytes) -> Answer {
    let count = &parse(&body)?["shard-count"];
    let count = count.as_u64().or_else(|| count.as_str()?.parse().ok()).filter(|count| *count > 0);
    let count =
        count.ok_or(Problem::bad("PUT request does not specify a shard count above 0"))? as usize;
    change(&server, |shards| deal(&server, shards, count)).await?;
    ok(json!({ "result": "resharded" }))
}

/// Deals the nodes of the view to `count` shards.
fn deal(server: &Server, shards: &Shards, count: usize) -> Result<Zones, Problem> {
    let view = server.view.addresses(&server.node);
    let up = shards.ring.members().iter().filter(|it| server.is_up(it.seat()));
    let (seen, deleted): (Vec<_>, Vec<_>) = up.partition(|it| view.contains(&*it.address));
    let dealt =
        seen.iter().enumerate().map(|(at, it)| (it.name.clone(), Some(zone(at % count, count))));
    let all = || dealt.chain(deleted.iter().map(|it| (it.name.clone(), None))).collect();
    fit(count, seen.len()).then(all).ok_or(Problem::bad(TOO_MANY))
}

/// Orders the zones that `choose` returns, and waits until the keys have moved. Members that are down
/// could not take theirs, and are removed.
async fn change(
    server: &Server,
    choose: impl Fn(&Shards) -> Result<Zones, Problem>,
) -> Result<(), Problem> {
    let (start, mut ordered) = (Instant::now(), None);
    while start.elapsed() < PATIENCE {
        let shards = Shards::of(&server.node)?;
        let ring = &shards.ring;
        if waits_for_the_dead(server, ring) {
            // So it begins again without them.
            if server.node.order(Order::Cancel).await.is_ok() {
                ordered = None;
            }
        } else if let Some((epoch, zones)) = &ordered {
            if *epoch <= ring.epoch() && !ring.is_moving() {
                if has_zones(ring, zones) {
                    // The other nodes have learnt of it by now, so a client may ask any of them next.
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    return Ok(());
                }
                ordered = None;
            }
        } else {
            let down = ring.members().iter().filter(|member| !server.is_up(member.seat()));
            let (remove, zones) = (down.map(|it| it.name.clone()).collect(), choose(&shards)?);
            let change = Change { zones: zones.clone(), remove, ..Change::default() };
            match server.node.order(Order::Apply { epoch: Some(ring.epoch()), change }).await {
                Ok(epoch) => ordered = Some((epoch, zones)),
                Err(OrderError::Refused(OrderRefused::Busy | OrderRefused::Outdated { .. })) => {}
                Err(error) => return Err(Problem::later(error)),
            }
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Err(Problem::later("Keys are still moving; `peer-ring transfers` shows them"))
}

fn waits_for_the_dead(server: &Server, ring: &Ring) -> bool {
    let is_awaited = |it: &Member| it.tenure != Tenure::Leaving && !server.is_up(it.seat());
    ring.is_moving() && ring.members().iter().any(is_awaited)
}

/// Whether each of these nodes has its zone, if it is a member.
fn has_zones(ring: &Ring, zones: &Zones) -> bool {
    let has_it = |(name, zone): &(NodeName, Option<String>)| {
        ring.member(name.seat()).is_none_or(|it| it.zone.as_deref() == zone.as_deref())
    };
    zones.iter().all(has_it)
}

/// Finishes a change of shards whose request has died with its node. The first member that is up does so.
pub async fn finish_moves(server: Arc<Server>) {
    let (mut settled, mut is_fine_at) = (Zones::new(), Instant::now());
    loop {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let Ok(Shards { ring, count }) = Shards::of(&server.node) else { continue };
        let zone_of = |it: &Member| (it.name.clone(), it.zone.as_deref().map(str::to_owned));
        if !ring.is_moving() {
            settled = ring.members().iter().map(zone_of).collect();
        }
        let up = || ring.members().iter().filter(|it| server.is_up(it.seat()));
        let is_first = up().next().is_some_and(|it| it.name == *server.node.name());
        if !is_first || !waits_for_the_dead(&server, &ring) || has_zones(&ring, &settled) {
            is_fine_at = Instant::now();
        } else if is_fine_at.elapsed() >= ORPHANED_AFTER {
            let wanted: Zones = up().map(zone_of).collect();
            let mut sizes = BTreeMap::from_iter((0..count).map(|it| (Some(zone(it, count)), 0)));
            wanted.iter().for_each(|(_, zone)| _ = sizes.get_mut(zone).map(|size| *size += 1));
            let choose = |shards: &Shards| match sizes.values().all(|size| *size >= 2) {
                true => Ok(wanted.clone()),
                false => deal(&server, shards, count).or(Ok(wanted.clone())),
            };
            if let Err(Problem(_, why)) = change(&server, choose).await {
                tracing::warn!("the shards cannot change without the nodes that are down: {why}");
            }
            is_fine_at = Instant::now();
        }
    }
}

#[cfg(test)]
mod tests {
    use peer_ring::core::ring::{Blueprint, Strategy};

    use super::*;

    fn ring(zones: &[String]) -> Ring {
        let name = |at| NodeName::new(&format!("n{at}")).unwrap();
        let member = |(at, zone): (usize, &String)| Member {
            zone: Some(zone[..].into()),
            ..Member::new(name(at))
        };
        let (members, epoch) =
            (zones.iter().enumerate().map(member).collect(), peer_ring::core::id::Epoch(1));
        let blueprint = Blueprint {
            epoch,
            strategy: Strategy::Custom,
            partitions: partitions(),
            replicas: 16,
            members,
        };
        Ring::found_by(Some(&placement()), Default::default(), Default::default(), blueprint)
            .unwrap()
    }

    #[test]
    fn six_hundred_keys_spread_within_a_quarter() {
        for count in 2..=6 {
            let shards = Shards {
                ring: ring(&Vec::from_iter((0..12).map(|at| zone(at % count, count)))).into(),
                count,
            };
            let ids: Vec<_> =
                (0..600).map(|it| shards.id_of_key(Key::from(&format!("key{it}")))).collect();
            for shard in 0..count {
                let keys = ids.iter().filter(|id| **id == format!("s{shard}")).count();
                assert!((450..=750).contains(&(keys * count)), "{keys} in one of {count}");
            }
        }
    }

    #[test]
    fn a_node_that_missed_a_resharding_owns_nothing() {
        let ring = ring(&[zone(0, 2), zone(0, 2), zone(1, 2), zone(1, 2), zone(1, 2), zone(2, 3)]);
        let owned = ring.members().iter().map(|member| ring.owned_by(member.seat()).count());
        assert_eq!(owned.collect::<Vec<_>>(), [60, 60, 60, 60, 60, 0]);
    }
}
