//! Fixed values: at least one of every kind of message and of frame.

use bytes::Bytes;
use peer_ring_core::actor::{Instant, Wall};
use peer_ring_core::app::{Kind, Plan};
use peer_ring_core::failure::{Failure, SizeOf};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{AppId, ClusterId, Epoch, NodeId, NodeName, PartitionId, RequestId};
use peer_ring_core::key::Key;
use peer_ring_core::peer::{
    Body, Entry, Execute, GivenStamp, Lane, Message, PageMarks, Refusal, Request, Response,
    Summarize, Summarized,
};
use peer_ring_core::quorum::Need;
use peer_ring_core::reconfiguration::paxos::PaxosMessage;
use peer_ring_core::record::{Freshness, Record, Version};
use peer_ring_core::replica::{Branch, Summary, Watermark, Watermarks};
use peer_ring_proto::hello::{
    Goodbye, Hello, PeerIdentity, Protocols, Purpose, RefusalCode, Welcome,
};
use peer_ring_proto::{Chunk, Frame};

use crate::rings;

const VERSION: Version = Version {
    epoch: Epoch(0),
    stamp: Stamp(0x018b_cfe5_6800_0001),
    node: NodeId(0x1122_3344_5566_7788),
};
const PARTITION: PartitionId = PartitionId(258);
const DIGEST: u64 = 0xd1d2_d3d4_d5d6_d7d8;
const APP: AppId = AppId(0xaabb_ccdd);

/// The kind of a message: the name of its golden file. A new kind does not compile until it has
/// one here.
pub fn kind(message: &Message) -> &'static str {
    match &message.body {
        Body::Leaving => "leaving",
        Body::Cast { .. } => "cast",
        Body::Testimony(_) => "testimony",
        Body::NodeStatus(_) => "node_status",
        Body::Ring(_) => "ring",
        Body::Paxos(word) => match word {
            PaxosMessage::Prepare { .. } => "prepare",
            PaxosMessage::Promise { .. } => "promise",
            PaxosMessage::Accept { .. } => "accept",
            PaxosMessage::Accepted { .. } => "accepted",
            PaxosMessage::Reject { .. } => "reject",
        },
        Body::Request { request, .. } => match request {
            Request::Execute(_) => "execute",
            Request::Apply { .. } => "apply",
            Request::Fetch { .. } => "fetch",
            Request::Copy { .. } => "copy",
            Request::Compare { .. } | Request::Summarize(_) => "compare",
            Request::Offer { .. } => "offer",
            Request::Forward { .. } => "forward",
            Request::Cancel { .. } => "cancel",
            Request::Probe => "probe",
            Request::Change(_) => "change",
            Request::Query(_) => "queries",
        },
        Body::Response { response, .. } => match response {
            Response::Executed { .. } => "executed",
            Response::Superseded { .. } => "superseded",
            Response::Applied => "applied",
            Response::Voted(_) => "voted",
            Response::Queried(_) => "queried",
            Response::Fetched { .. } => "fetched",
            Response::Copied { .. } => "copied",
            Response::Compared { .. } | Response::Summarized(_) => "compared",
            Response::Lacking { .. } => "lacking",
            Response::Forwarded(_) => "forwarded",
            Response::Alive { .. } => "alive",
            Response::Refused(_) => "refused",
        },
    }
}

/// A message with a descriptive label.
pub type Sample = (&'static str, Message);

pub fn request(request: Request) -> Message {
    Message { epoch: Epoch(7), body: Body::Request { id: RequestId(0x12_3405), request } }
}

pub fn response(response: Response) -> Message {
    Message { epoch: Epoch(7), body: Body::Response { id: RequestId(0x12_3405), response } }
}

pub fn messages() -> Vec<Sample> {
    let mut all = requests();
    all.extend(responses());
    all.extend(rings::words());
    all
}

pub fn execute(stamp: Option<Version>, wants_seen: bool, command: Bytes) -> Message {
    request(Request::Execute(Execute {
        partition: PARTITION,
        app: APP,
        command,
        stamp,
        wants_seen,
        register: None,
    }))
}

pub fn entries() -> Vec<Entry> {
    let freshness = Freshness { version: VERSION, touched: Stamp(3), expires: 1_700_000_000_000 };
    let untouched = Freshness { version: VERSION, touched: Stamp::ZERO, expires: 0 };
    let entry = |key: &'static str, freshness, value: Option<&'static str>| Entry {
        key: Bytes::from(key),
        record: Record { freshness, value: value.map(Bytes::from) },
    };
    vec![
        entry("full", freshness, Some("value")),
        entry("empty", untouched, Some("")),
        entry("tombstone", untouched, None),
    ]
}

pub fn held() -> Vec<(Bytes, Freshness)> {
    entries().into_iter().take(2).map(|entry| (entry.key, entry.record.freshness)).collect()
}

fn copy(
    after: Option<&'static str>,
    until: Option<&'static str>,
    digest: u64,
    node: Option<NodeId>,
) -> Message {
    let (after, until) = (after.map(Bytes::from), until.map(Bytes::from));
    request(Request::Copy { partition: PARTITION, after, until, digest, node })
}

fn compare(after: Option<&'static str>, until: Option<&'static str>, digest: u64) -> Message {
    let (after, until) = (after.map(Bytes::from), until.map(Bytes::from));
    request(Request::Compare { partition: PARTITION, after, until, digest, asks_back: false })
}

const TICK: Option<Instant> = Some(Instant(7_000_000_001));

const GIVEN: GivenStamp = GivenStamp { version: VERSION, is_second: true };

pub fn forward(plan: Plan) -> Message {
    forward_until(plan, None, None)
}

fn forward_until(plan: Plan, until: Option<Instant>, stamp: Option<GivenStamp>) -> Message {
    let (key, command) = (Key::at(0xfedc_ba98_7654_3210), "do".into());
    request(Request::Forward {
        app: APP,
        key,
        plan,
        command,
        timeout_ms: 1500,
        until,
        stamp,
        change: None,
        namespace: None,
    })
}

fn requests() -> Vec<Sample> {
    let partition = PARTITION;
    let apply = |records, as_primary| {
        request(Request::Apply { partition, records, as_primary, is_write: false })
    };
    vec![
        ("write", execute(Some(VERSION), false, "do".into())),
        ("read", execute(None, true, "do".into())),
        ("never_written", execute(Some(Version::NONE), false, Bytes::new())),
        ("primary", apply(entries(), true)),
        ("nothing", apply(vec![], false)),
        ("two", request(Request::Fetch { partition, keys: vec!["a".into(), "".into()] })),
        ("first", copy(None, None, 0, None)),
        ("next", copy(Some("k"), None, 0, None)),
        ("empty_key", copy(Some(""), None, 0, None)),
        ("page", copy(Some("k"), Some("m"), DIGEST, None)),
        ("empty_until", copy(None, Some(""), 0, None)),
        ("whole", compare(None, None, 0)),
        ("part", compare(Some("k"), Some("m"), DIGEST)),
        ("last", compare(Some("m"), None, DIGEST)),
        ("two", request(Request::Offer { partition, held: held() })),
        ("nothing", request(Request::Offer { partition, held: vec![] })),
        ("read", forward(Plan::new(Kind::Read, 3, Need::exactly(2)))),
        ("write", forward(Plan::new(Kind::Write, 16, Need::exactly(255)).reconciled_by_app())),
        ("majority", forward(Plan::new(Kind::Primary, 5, Need::Majority))),
        ("all", forward(Plan::new(Kind::Primary, 1, Need::All))),
        ("key", request(Request::Cancel { key: Key::at(1) })),
        ("probe", request(Request::Probe)),
    ]
}

/// Samples that version 1 cannot encode.
pub fn since_version_2() -> Vec<Sample> {
    let node = Some(VERSION.node);
    let page = copy(Some("k"), Some("m"), DIGEST, node);
    let (first, next) = (copy(None, None, 0, node), copy(Some("k"), None, 0, node));
    vec![("first_of_node", first), ("next_of_node", next), ("page_of_node", page)]
}

/// Samples that versions 1 and 2 cannot encode.
pub fn since_version_3() -> Vec<Sample> {
    let refused = |refusal| response(Response::Refused(refusal));
    let failed = |failure| response(Response::Forwarded(Err(failure)));
    let [fence, complete, collected] =
        [3, 2, 1].map(|epoch| Watermark { epoch: Epoch(epoch), stamp: VERSION.stamp });
    let marks = Watermarks { fence, complete, collected, ..Watermarks::NONE };
    let pull = Summarize {
        partition: PARTITION,
        branch: Branch::new(2, 0xab),
        hash: DIGEST,
        marks,
        asks_back: true,
    };
    let summarized = |summary| {
        response(Response::Summarized(Summarized { summary, marks, is_settled: false }.into()))
    };
    let keys = entries().into_iter().map(|entry| (entry.key, entry.record.freshness));
    let page_marks = Some(PageMarks { marks, is_same: true, ..PageMarks::default() }.into());
    vec![
        ("pull", request(Request::Summarize(pull.into()))),
        ("same_branch", summarized(Summary::Same)),
        ("children", summarized(Summary::Children(std::array::from_fn(|at| at as u64).into()))),
        ("keys", summarized(Summary::Keys(keys.collect()))),
        ("no_keys", summarized(Summary::Keys(Vec::new()))),
        (
            "marks",
            response(Response::Copied {
                records: vec![],
                upto: Some("m".into()),
                is_recovering: false,
                marks: page_marks,
            }),
        ),
        ("up_to", forward(Plan::read(3, 2))),
        ("until", forward_until(Plan::write(3, 2), TICK, None)),
        ("stamp", forward_until(Plan::write(3, 2), TICK, Some(GIVEN))),
        (
            "time",
            response(Response::Alive {
                wall: Some(Wall(1_700_000_000_000)),
                tick: None,
                held_up_ms: 0,
            }),
        ),
        (
            "tick",
            response(Response::Alive {
                wall: Some(Wall(1_700_000_000_000)),
                tick: TICK,
                held_up_ms: 0,
            }),
        ),
        ("unreadable_record", refused(Refusal::UnreadableRecord)),
        ("panicked", refused(Refusal::Panicked)),
        ("unreadable_record", failed(Failure::UnreadableRecord)),
        ("panicked", failed(Failure::Panicked)),
        ("out_of_memory", refused(Refusal::OutOfMemory)),
        ("out_of_memory", failed(Failure::OutOfMemory { may_have_happened: true })),
    ]
}

fn responses() -> Vec<Sample> {
    let forwarded = |outcome| response(Response::Forwarded(outcome));
    let refused = |refusal| response(Response::Refused(refusal));
    let copied = |records, upto: Option<&'static str>, is_recovering| {
        let upto = upto.map(Bytes::from);
        response(Response::Copied { records, upto, is_recovering, marks: None })
    };
    let mut all = vec![
        (
            "plain",
            response(Response::Executed {
                reply: "done".into(),
                seen: Bytes::new(),
                vote: Default::default(),
            }),
        ),
        (
            "seen",
            response(Response::Executed {
                reply: "done".into(),
                seen: "read".into(),
                vote: Default::default(),
            }),
        ),
        ("by", response(Response::superseded(VERSION))),
        ("applied", response(Response::Applied)),
        ("three", response(Response::Fetched { records: entries() })),
        ("page", copied(entries(), Some("tombstone"), false)),
        ("blank", copied(vec![], None, true)),
        ("same", copied(vec![], Some("m"), false)),
        ("same", response(Response::Compared { is_same: true })),
        ("other", response(Response::Compared { is_same: false })),
        ("two", response(Response::Lacking { keys: vec!["a".into(), "".into()] })),
        ("nothing", response(Response::Lacking { keys: vec![] })),
        ("reply", forwarded(Ok("done".into()))),
        ("empty_reply", forwarded(Ok(Bytes::new()))),
        ("alive", response(Response::Alive { wall: None, tick: None, held_up_ms: 0 })),
        ("not_owner", refused(Refusal::NotOwner)),
        ("wrong_epoch", refused(Refusal::WrongEpoch)),
        ("not_primary", refused(Refusal::NotPrimary)),
        ("blank", refused(Refusal::Recovering)),
        ("overloaded", refused(Refusal::Overloaded)),
        ("unknown_app", refused(Refusal::UnknownApp)),
        ("bad_command", refused(Refusal::BadCommand)),
        ("not_ready", refused(Refusal::NotReady)),
        ("behind", refused(Refusal::Behind)),
    ];
    all.extend(failures().map(|(word, failure)| (word, forwarded(Err(failure)))));
    all
}

fn failures() -> impl Iterator<Item = (&'static str, Failure)> {
    let too_large = |what| Failure::TooLarge { what, bytes: 70_000, bytes_max: 65_536 };
    let all = [
        Failure::QuorumNotMet { acked: 1, wanted: 2, may_have_happened: true },
        Failure::TimedOut { acked: 0, wanted: 3, may_have_happened: false },
        Failure::Overloaded,
        Failure::PrimaryDown { partition: 255 },
        Failure::OwnersDown { partition: 0 },
        Failure::NotReady,
        Failure::PrimaryBlank { partition: u16::MAX },
        Failure::UnknownApp { app: 0xaabb_ccdd },
        Failure::BadCommand,
        too_large(SizeOf::Key),
        Failure::WrongEpoch { may_have_happened: true },
        Failure::Stopping { may_have_happened: false },
    ];
    let value = ("too_large_value", too_large(SizeOf::Value));
    let command = ("too_large_command", too_large(SizeOf::Command));
    all.into_iter().map(|failure| (failure.code(), failure)).chain([value, command])
}

pub fn identity() -> PeerIdentity {
    PeerIdentity {
        cluster: "shop".into(),
        name: NodeName::new("n1").unwrap(),
        node: NodeId(0x1122_3344_5566_7788),
        incarnation: 1_700_000_000_000,
        protocols: Protocols { min: 1, max: 2 },
        capabilities: ["resume".into(), "zstd".into()].into(),
        ring_epoch: Epoch(7),
        ring_fingerprint: 0xa1a2_a3a4_a5a6_a7a8,
        cluster_id: ClusterId(0),
    }
}

/// Frames under the names of their golden files.
pub fn frames() -> Vec<(&'static str, &'static str, Frame)> {
    let hello = |purpose| Frame::Hello(Hello { identity: identity(), purpose, expects: None });
    let chunk = |is_last| Frame::Chunk(Chunk { stream: 9, bytes: "piece".into(), is_last });
    let batch = vec![response(Response::Applied), execute(None, false, "do".into())];
    let young = PeerIdentity { ring_fingerprint: 0, ring_epoch: Epoch(0), ..identity() };
    let founded = PeerIdentity { cluster_id: ClusterId(0xc1c2_c3c4_c5c6_c7c8), ..identity() };
    let purpose = Purpose::Link(Lane::Foreground);
    let of_founded = Hello { identity: founded.clone(), purpose, expects: None };
    let expects = Some(NodeName::new("n2").unwrap());
    let expecting = Hello { identity: identity(), purpose, expects };
    let mut all = vec![
        ("hello", "foreground", hello(Purpose::Link(Lane::Foreground))),
        ("hello", "background", hello(Purpose::Link(Lane::Background))),
        ("welcome", "ring", Frame::Welcome(Welcome { identity: identity(), protocol: 2 })),
        ("welcome", "no_ring", Frame::Welcome(Welcome { identity: young, protocol: 1 })),
        ("hello", "founded", Frame::Hello(of_founded)),
        ("hello", "who", hello(Purpose::Who)),
        ("hello_expecting", "foreground", Frame::Hello(expecting)),
        ("welcome", "founded", Frame::Welcome(Welcome { identity: founded, protocol: 2 })),
        ("batch", "two", Frame::Batch(batch)),
        ("batch", "nothing", Frame::Batch(vec![])),
        ("chunk", "more", chunk(false)),
        ("chunk", "last", chunk(true)),
    ];
    all.extend(RefusalCode::ALL.into_iter().map(|code| {
        // The first file is released, so later codes have their own file.
        let is_later = code == RefusalCode::AnotherNode;
        let kind = if is_later { "goodbye_another_node" } else { "goodbye" };
        (kind, code.as_str(), Frame::Goodbye(Goodbye { code, text: "why".into() }))
    }));
    all
}
