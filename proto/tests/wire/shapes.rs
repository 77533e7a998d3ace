//! Rings with a shape, which version 5 has brought, and what version 6 adds.

use std::num::NonZeroU8;
use std::sync::Arc;

use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{AppId, Epoch, NodeId, PartitionId, RequestId};
use peer_ring_core::identity::PersistedIdentity;
use peer_ring_core::key::Partitions;
use peer_ring_core::peer::{Body, Message, PageMarks, Request, Response};
use peer_ring_core::reconfiguration::paxos::State;
use peer_ring_core::reconfiguration::witness::{Doubts, Fork, Ledger, Reading, Runs, Testimony};
use peer_ring_core::replica::{Watermark, Watermarks};
use peer_ring_core::ring::{
    Definition, Definitions, Goal, Partitioning, Parts, Reason, Ring, Shape,
};
use peer_ring_core::ring::{FEATURE_LEVEL, Lineage, Suspects};
use peer_ring_proto::hello::Protocols;
use peer_ring_proto::{WireLimits, WireVersion, decode, encode, kept};

use crate::rings::{parts, three, word};
use crate::samples::Sample;

fn definition(n: u8) -> Definition {
    Definition {
        app: AppId(7),
        n,
        r: NonZeroU8::new(1),
        w: None,
        settings: "own".into(),
        logged_since: Epoch::NONE,
    }
}

pub fn definitions() -> Definitions {
    [("carts".to_owned(), definition(2)), ("default".to_owned(), definition(3))].into()
}

fn shaped(reason: Reason, goal: Option<Goal>) -> Message {
    let founded = Partitions::new(16).unwrap();
    let shape = Shape {
        definitions: Some(Arc::new(definitions())),
        defined_at: Epoch(200),
        replicas_min: 1,
        fills_all_owners: true,
        partitioning: Some(Partitioning { founded, generation: 2, since: Epoch(1) }),
        is_altering: matches!(goal, Some(Goal::Namespace { .. })),
        is_paused: reason == Reason::Paused,
        late_pauses: 3,
        goal,
    };
    word(Body::Ring(Ring::from_parts(Parts { shape, reason, ..parts(three()) }).unwrap().into()))
}

pub fn since_version_5() -> Vec<Sample> {
    let [from, to] = [4, 32].map(|count| Partitions::new(count).unwrap());
    let altered =
        || Goal::Namespace { name: "carts".to_owned(), definition: definition(5), is_agreed: true };
    vec![
        ("defined", shaped(Reason::Defined, None)),
        ("reshaping", shaped(Reason::Reshaping, Some(Goal::Partitions { from, to }))),
        ("paused", shaped(Reason::Paused, Some(altered()))),
        ("resumed", shaped(Reason::Resumed, Some(altered()))),
        ("reshaped", shaped(Reason::Reshaped, Some(Goal::Balance))),
    ]
}

pub fn since_version_6() -> Vec<Sample> {
    let Body::Ring(ring) = shaped(Reason::Defined, None).body else { unreachable!() };
    let mut parts = ring.to_parts();
    let logged = Definition { logged_since: Epoch(150), ..definition(3) };
    parts.shape.definitions = Some(Arc::new([("default".to_owned(), logged)].into()));
    vec![
        ("logged", word(Body::Ring(Ring::from_parts(parts).unwrap().into()))),
        ("cast", word(Body::Cast { service: AppId(7), payload: "own".into() })),
    ]
}

#[test]
fn a_ring_with_a_logged_namespace_shuts_out_nodes_that_would_not_log() {
    for (word, message) in since_version_6() {
        let bytes = encode(&message, WireVersion::V6);
        assert_eq!(decode(bytes, &WireLimits::default()).as_ref(), Ok(&message), "{word}");
        if let Body::Ring(ring) = &message.body {
            assert_eq!(Protocols::OURS.under(ring).min, 6);
            let who = PersistedIdentity { id: NodeId(1), vote: NodeId(2) };
            let state = State { ring: Some(Arc::clone(ring)), ..State::default() };
            assert_eq!(kept::encode(who, &state)[14], 3, "older builds would drop the mark");
        }
    }
}

#[test]
fn a_ring_with_a_shape_is_read_as_it_was_written_and_shuts_out_older_nodes() {
    for (word, message) in since_version_5() {
        let bytes = encode(&message, WireVersion::V5);
        assert_eq!(decode(bytes, &WireLimits::default()).as_ref(), Ok(&message), "{word}");
        let Body::Ring(ring) = &message.body else { unreachable!() };
        assert_eq!(Protocols::OURS.under(ring).min, 5);
        let who = PersistedIdentity { id: NodeId(1), vote: NodeId(2) };
        let state = State { ring: Some(Arc::clone(ring)), ..State::default() };
        let file = kept::encode(who, &state);
        assert_eq!(
            (file[14], kept::decode(file)),
            (2, Ok((who, state))),
            "older builds read version 1"
        );
    }
}

#[test]
fn a_damaged_shape_is_refused_or_is_a_valid_ring() {
    for (_, message) in since_version_5() {
        let bytes = encode(&message, WireVersion::V5);
        for (at, bit) in (0..bytes.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
            let mut damaged = bytes.to_vec();
            damaged[at] ^= 1 << bit;
            if let Ok(Message { body: Body::Ring(ring), .. }) =
                decode(damaged.into(), &WireLimits::default())
            {
                assert_eq!(Ring::from_parts(ring.to_parts()).as_ref(), Ok(&*ring));
            }
        }
    }
}

#[test]
fn what_the_feature_level_adds_keeps_its_bytes_and_shuts_out_older_nodes() {
    let Body::Ring(ring) = shaped(Reason::Recovered, None).body else { unreachable!() };
    let mut lineage = Lineage::default();
    lineage.level = FEATURE_LEVEL;
    lineage.generations = ring.partitions().iter().map(|it| ring.layout_epoch(it)).collect();
    lineage.dropped.insert("gone".to_owned(), Epoch(2));
    lineage.absent.insert(ring.members()[0].seat(), Epoch(3));
    let ring = Arc::new(Ring::clone(&ring).with_lineage(lineage).unwrap());
    assert_eq!(Protocols::WITH_LEVEL.under(&ring).common(Protocols::OURS), None);
    let own = Reading { vote: 1, run: 2, began: 3, count: 4, started: Wall(11) };
    let runs = Runs([(7, vec![own])].into());
    let testimony = Testimony {
        own,
        wall: Wall(12),
        asks: true,
        runs: Some(runs.clone()),
        given_up_at: Some(Epoch(14)),
        ring: (Epoch(15), 16),
    };
    let testimony = word(Body::Testimony(testimony.into()));
    let ledger = Ledger { count: 5, vote: Some(6), runs, ..Ledger::default() };
    let (who, state) = (
        PersistedIdentity { id: NodeId(1), vote: NodeId(2) },
        State { ring: Some(ring), ledger, ..State::default() },
    );
    let mut doubting = state.clone();
    let fork = Fork { since: Wall(9), shared_with: [10].into(), put_back: [13].into() };
    doubting.ledger.doubts =
        Doubts { unheard: [(7, Wall(8))].into(), fork, is_given_up: true, ..Doubts::default() };
    let descendant = state.ring.as_ref().map(|ring| Arc::new(ring.hold(Wall(1), true)));
    let mut descended = State { ring: descendant, ..state.clone() };
    descended.ledger.doubts.undefined.insert("forked".to_owned());
    let ring = Ring::clone(state.ring.as_ref().unwrap());
    let (mut lineage, mut group) = (ring.lineage().clone(), Suspects::default());
    (group.namespaces, group.partitions) = (["torn".to_owned()].into(), [1].into());
    (lineage.suspects, lineage.imposed) = ([(3, group)].into(), Some((Epoch(2), NodeId(17))));
    let with = |lineage: &Lineage| State {
        ring: Some(ring.clone().with_lineage(lineage.clone()).unwrap().into()),
        ..state.clone()
    };
    let suspecting = with(&lineage);
    lineage.suspected_at = Epoch(3);
    let dated = with(&lineage);
    let last = |it: PartitionId| if it.0 == 1 { Epoch(2) } else { Epoch::NONE };
    lineage.given_up = ring.partitions().iter().map(last).collect();
    let recovered = with(&lineage);
    lineage.lapsed = [ring.members()[1].seat()].into();
    let lapsed = with(&lineage);
    lineage.unagreed = ["shop".to_owned()].into();
    let unagreed = with(&lineage);
    let (partition, id) = (PartitionId(1), RequestId(18));
    let request =
        Request::Apply { partition, records: Vec::new(), as_primary: false, is_write: true };
    let checked_fence = Watermark { epoch: Epoch(2), stamp: Stamp(19) };
    let page = |marks: PageMarks| {
        let marks = Some(marks.into());
        let response =
            Response::Copied { records: Vec::new(), upto: None, is_recovering: false, marks };
        word(Body::Response { id, response })
    };
    let marks = Watermarks { fence: checked_fence, ..Watermarks::NONE };
    let lapsed_page = page(PageMarks { marks, has_lapsed: true, ..PageMarks::default() });
    let page = page(PageMarks { checked_fence, ..PageMarks::default() });
    let write = word(Body::Request { id, request });
    let samples = [
        ("testimony", encode(&testimony, WireVersion::V6)),
        ("kept", kept::encode(who, &state)),
        ("doubts", kept::encode(who, &doubting)),
        ("ancestors", kept::encode(who, &descended)),
        ("suspects", kept::encode(who, &suspecting)),
        ("dated-suspects", kept::encode(who, &dated)),
        ("given-up", kept::encode(who, &recovered)),
        ("lapsed", kept::encode(who, &lapsed)),
        ("led-write", encode(&write, WireVersion::V6)),
        ("checked-fence", encode(&page, WireVersion::V6)),
        ("unagreed", kept::encode(who, &unagreed)),
        ("lapsed-page", encode(&lapsed_page, WireVersion::V6)),
    ];
    let golden = crate::golden::file("level", &samples);
    assert_eq!(golden, samples.map(|(word, bytes)| (word.to_owned(), bytes)));
    assert_eq!(decode(golden[0].1.clone(), &WireLimits::default()), Ok(testimony));
    assert_eq!((golden[1].1[14], kept::decode(golden[1].1.clone())), (4, Ok((who, state))));
    assert_eq!(kept::decode(golden[2].1.clone()), Ok((who, doubting)));
    assert_eq!(kept::decode(golden[3].1.clone()), Ok((who, descended)));
    assert_eq!(kept::decode(golden[4].1.clone()), Ok((who, suspecting)));
    assert_eq!(kept::decode(golden[5].1.clone()), Ok((who, dated)));
    assert_eq!(kept::decode(golden[6].1.clone()), Ok((who, recovered)));
    assert_eq!(kept::decode(golden[7].1.clone()), Ok((who, lapsed)));
    assert_eq!(decode(golden[8].1.clone(), &WireLimits::default()), Ok(write));
    assert_eq!(decode(golden[9].1.clone(), &WireLimits::default()), Ok(page));
    assert_eq!(kept::decode(golden[10].1.clone()), Ok((who, unagreed)));
    assert_eq!(decode(golden[11].1.clone(), &WireLimits::default()), Ok(lapsed_page));
}
