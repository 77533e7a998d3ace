//! The cluster of a story, and the steps that stories share.

use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring_core::id::CallerId;
use peer_ring_core::reconfiguration::policy::{Define, Housekeeping, Order};
use peer_ring_core::storage::Durability;
use peer_ring_kv_core::namespace::{Consistency, Patch};
use peer_ring_proto::hello::Protocols;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::faults::{Cut, Fault};
use peer_ring_sim_core::subject::dialogue::Turn;
use peer_ring_sim_core::subject::{Asking, Subject};
use peer_ring_sim_core::world::cluster::Cluster;
use peer_ring_sim_core::world::trace::Trace;
use peer_ring_sim_core::world::{Happening, Hop, NodeIndex, World};

use crate::settings::limited;
use crate::{Call, Product, Reply, Settings, Told};

const SETTINGS: &str = "replicas=3 tags=1 value_bytes=400 history=0 quota=5000 | replicas=3 mixed=0 shards=1 groups=1 \
    visibility_ms=20 deliveries_max=0 dedup_ms=1000 body_bytes=1 | algorithm=gcra limit=4 period=300ms";
pub const NODES: [NodeIndex; 3] = [NodeIndex(0), NodeIndex(1), NodeIndex(2)];
const TIMEOUT: Duration = Duration::from_secs(2);
/// Longer than a node without a disk waits for an owner.
pub const LONG: Duration = Duration::from_secs(70);
const OLD_FIELDS: u32 = 40;

pub struct Story {
    pub world: World,
    settings: Settings,
    calls: u32,
    /// The node that is asked.
    pub at: NodeIndex,
}

impl Story {
    /// All three have the old fields of a hash on their disks.
    pub fn new(seed: u64, wire: Protocols) -> Self {
        Self::with(seed, wire, |_| ())
    }

    pub fn with(seed: u64, wire: Protocols, alter: impl FnOnce(&mut Cluster)) -> Self {
        let settings = Product::default().read_settings(SETTINGS).expect("they are valid");
        let (apps, mut cluster) = (Product::default().apps(&settings), Cluster::new(3, 3));
        cluster.agreed = apps.agreed_namespaces();
        cluster.disk = Some(Duration::from_millis(1)..=Duration::from_millis(2));
        cluster.records = Some(Durability::Written);
        cluster.transfers.exchange_every = Duration::from_secs(5);
        alter(&mut cluster);
        cluster.wire = vec![wire; cluster.nodes.into()];
        let mut world = World::new(seed, cluster, apps, Trace::default());
        // In some stories two members evict the third.
        let mut housekeeping = Housekeeping::default();
        housekeeping.holds_back = false;
        world.set_housekeeping(housekeeping);
        let mut story = Self { world, settings, calls: 0, at: NODES[0] };
        story.world.found();
        story.pass(Duration::from_secs(2));
        assert!(story.add("m", OLD_FIELDS), "nothing is wrong yet");
        // Their operating systems write all out.
        for node in NODES {
            story.world.crash(node);
            story.world.start(node);
            story.pass(Duration::from_secs(2));
        }
        story
    }

    /// The last one is down, and has more fields than the others have kept through a power failure.
    pub fn forked(seed: u64, wire: Protocols) -> Self {
        let mut story = Self::new(seed, wire);
        assert!(story.add("m1", 20), "all are back");
        story.world.crash(NODES[2]);
        story.world.black_out();
        story.world.end_blackout();
        story
    }

    pub fn evicting(seed: u64, after: Duration) -> Self {
        Self::with(seed, Protocols::WITH_LEVEL, |it| it.policy.evict_after = Some(after))
    }

    /// The first node writes with the third. Then its disk is put back, and it writes with the second.
    pub fn fork_without_witness(&mut self) {
        let [one, other, witness] = NODES;
        [one, other].into_iter().for_each(|node| self.world.crash(node));
        let snapshot = self.world.copy_disk(one);
        self.world.start(one);
        self.write("m", 5);
        [one, witness].into_iter().for_each(|node| self.world.crash(node));
        self.world.roll_disk_back(one, snapshot);
        [one, other].into_iter().for_each(|node| self.world.start(node));
        self.pass(Duration::from_secs(8));
        self.write("a", 1);
    }

    /// Has one copy suffice for a write to the namespace of the keys `q`.
    pub fn make_plain(&mut self) {
        let plain = Patch {
            consistency: Some(Consistency::Quorum),
            w: Some(NonZeroU8::new(1)),
            ..Patch::default()
        };
        let ring = self.world.ring().expect("it is founded");
        let order = Define {
            defined_at: ring.defined_at(),
            name: limited().name().to_owned(),
            definition: Some(self.settings.limited().patched(plain).in_ring()),
            is_agreed: false,
            waits: false,
        };
        self.world.order_for_client(NODES[0], Order::Define(order.into()));
        self.pass(Duration::from_secs(15));
    }

    pub fn pass(&mut self, span: Duration) {
        let end = self.world.now().at + span;
        while self.world.next(end).is_some() {}
    }

    /// Cuts the links between `node` and `others`, by faults that are numbered from zero.
    pub fn cut(&mut self, node: NodeIndex, others: &[NodeIndex]) {
        let hops =
            others.iter().flat_map(|it| [Hop { from: node, to: *it }, Hop { from: *it, to: node }]);
        (0..).zip(hops).for_each(|(id, hop)| self.world.meddle(id, Fault::Cut(Cut { hop })));
    }

    /// Sets the key `start`, and adds fields in `rounds`, each of which raises the counts that the witnesses know.
    pub fn write(&mut self, start: &str, rounds: u32) {
        self.pass(Duration::from_secs(2));
        self.ask(&format!("SET {{0}}{start} #"));
        for round in 1..=rounds {
            assert!(self.add(&format!("{start}{round}"), 4), "a majority knows no better");
            self.pass(Duration::from_secs(3));
        }
    }

    /// Adds fields that begin with `start`. Returns whether that has succeeded.
    pub fn add(&mut self, start: &str, count: u32) -> bool {
        (0..count).all(|at| self.ask(&format!("HSET {{0}}h {start}-{at} #*")).is_some())
    }

    pub fn ask(&mut self, text: &str) -> Option<Told> {
        let call = Call::Store(text.to_owned());
        let mut dialogue = Product::default().dialogue(&self.settings, &call)?;
        let mut answer = None;
        loop {
            self.calls += 1;
            let (id, wall) = (self.calls, self.world.clock(self.at).wall);
            let ring = self.world.view(self.at).and_then(|view| view.ring.as_deref());
            let asking = Asking { id, wall, timeout: TIMEOUT, told: None, is_former: false, ring };
            match dialogue.turn(answer.as_ref(), asking) {
                Turn::Ask(ask) => self.world.ask(self.at, CallerId(id.into()), ask).ok()?,
                Turn::Done(Reply::Store(told)) => return Some(told),
                Turn::Pause(order) => {
                    order.into_iter().for_each(|it| self.world.order_for_client(self.at, it));
                    self.pass(Duration::from_millis(100));
                    answer = None;
                    continue;
                }
                _ => return None,
            }
            let end = self.world.now().at + 2 * TIMEOUT;
            answer = loop {
                if let Happening::Reply { result, .. } = self.world.next(end)? {
                    break Some(result);
                }
            };
        }
    }

    /// The late node returns. The hash must then have its old fields, and know its length.
    pub fn end(mut self) -> Result<(), Violation> {
        let torn = |text| Err(Violation::new("fork", text));
        self.world.start(NODES[2]);
        self.pass(Duration::from_secs(20));
        if let Some(unfinished) = self.world.is_unfinished() {
            return Err(Violation::of_liveness("fork", unfinished));
        }
        match (self.ask("HLEN {0}h"), self.ask("HGETALL {0}h")) {
            (Some(count), Some(Told::List(all))) if count == Told::word(all.len() / 2) => {}
            (count, Some(Told::List(all))) => {
                return torn(format!(
                    "the hash has {} fields, and HLEN is {count:?}",
                    all.len() / 2
                ));
            }
            (_, other) => return torn(format!("HGETALL is {other:?}")),
        }
        (0..OLD_FIELDS).try_for_each(|at| match self.ask(&format!("HGET {{0}}h m-{at}")) {
            Some(Told::Word(_)) => Ok(()),
            other => torn(format!("the old field m-{at} is {other:?}")),
        })
    }
}
