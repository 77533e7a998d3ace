//! All planted bugs: first those from the original design, then the rest by component.

use super::Bug;
use super::checkers::{
    CAUSAL, CHANGE, DAMAGED, HINT_LOST, KEPT, LEFT_BEHIND, LOST, READ, RESHAPED, SIBLINGS, SPLIT,
    STUCK,
};

/// An available bug.
const fn bug(name: &'static str, what: &'static str, checkers: &'static [&'static str]) -> Bug {
    Bug { name, what, checkers, waits_for: None }
}

/// Every planted bug.
pub const BUGS: &[Bug] = &[
    bug(
        "siblings-by-clock",
        "siblings are merged by wall-clock time, and the losers dropped",
        SIBLINGS,
    ),
    bug("ties-by-arrival", "equal timestamps are decided by the order of arrival", LOST),
    bug(
        "hint-dropped-at-replacement",
        "a hint is dropped when its target is being replaced",
        HINT_LOST,
    ),
    bug(
        "hint-deleted-when-sent",
        "a hint is deleted when it is sent, not when it is acknowledged",
        HINT_LOST,
    ),
    bug("hint-counted-as-strict", "a hint counts towards a strict quorum", &["durable", "sealed"]),
    bug(
        "tombstone-goes-when-reachable-have-it",
        "a tombstone goes when the reachable owners have it",
        LOST,
    ),
    bug(
        "version-vector-starts-again",
        "a deleted key comes back with a version vector that starts again",
        SIBLINGS,
    ),
    bug(
        "lost-disk-keeps-its-id",
        "a node that lost its disk uses its old id and counters",
        &["recovering", "kept", "durable"],
    ),
    // Records on disks.
    bug("said-before-it-is-kept", "an answer leaves before what it says is kept", LOST),
    bug("read-before-it-is-kept", "a node counts and shows its own copy before that is kept", LOST),
    bug("own-copy-counts-unkept", "what a primary wrote counts there before it is kept", LOST),
    bug("older-on-the-disk", "what came late replaces on the disk what is newer", LEFT_BEHIND),
    bug("kept-with-the-first", "what is kept first is taken for all that was to be", LOST),
    bug("restarted-and-not-filled", "what a node's disk did not have yet nobody sends it", LOST),
    bug(
        "lost-partition-counts",
        "a partition that a disk has lost counts for new writes",
        &["recovering"],
    ),
    bug(
        "complete-before-it-is",
        "a partition is marked complete while it is being filled",
        &["recovering"],
    ),
    bug("evicted-is-left-out", "a page lacks the values that are on the disk alone", LOST),
    bug("loaded-replaces-newer", "a value from the disk replaces what was written meanwhile", LOST),
    bug(
        "own-miss-is-forgotten",
        "nobody repairs a write that the coordinator's replica refused",
        LOST,
    ),
    bug("pinned-for-ever", "a value that was loaded is never evicted again", &["resources"]),
    bug("copied-and-not-on-disk", "what others sent is in memory alone", LEFT_BEHIND),
    bug(
        "deleted-before-the-ack",
        "the old owner deletes after sending, before the acknowledgement",
        LOST,
    ),
    bug(
        "older-epoch-accepted",
        "a request with an older epoch is accepted by an ex-owner",
        LEFT_BEHIND,
    ),
    bug("lower-ballot-accepted", "an acceptor accepts a ballot below its promise", CHANGE),
    bug("promise-before-disk", "a promise is answered before it is on disk", CHANGE),
    bug("ballot-survives-time-out", "the slot of a proposal that failed is used again", CHANGE),
    bug(
        "decided-dropped-by-next",
        "the next proposal replaces a batch that is not applied",
        CHANGE,
    ),
    bug(
        "acceptor-counts-before-it-has-state",
        "a new acceptor votes before it has the old ones' state",
        CHANGE,
    ),
    bug(
        "acceptors-replaced-by-empty-ones",
        "a new acceptor copies records, and no registers",
        CHANGE,
    ),
    bug("register-deleted-before-all-know", "a decided delete leaves no tombstone", CHANGE),
    bug(
        "failed-compare-skips-accept",
        "a change that writes nothing is answered without a vote",
        CHANGE,
    ),
    bug("repair-copies-value-not-ballot", "a register's batch is copied without its slot", CHANGE),
    bug("dead-cannot-refute", "a node declared dead cannot refute it", STUCK),
    // Changes.
    bug("read-returns-accepted", "a read returns what is accepted, not decided", CHANGE),
    bug("copied-acceptance-counts", "a batch that is copied counts as decided", CHANGE),
    bug("retried-change-counts-twice", "a change that is sent again runs again", CHANGE),
    bug("lock-expires-by-a-fast-clock", "the proposer's clock alone ends a lock", CHANGE),
    bug("read-ignores-undecided", "a read passes over an accepted batch", CHANGE),
    bug("ended-change-runs", "a late copy of a change runs after its receipt is dropped", CHANGE),
    bug(
        "proposer-trusts-old-copy",
        "a proposer with a new ballot takes its records for current",
        &[
            "appended",
            "convergence",
            "counted",
            "durable",
            "kept",
            "linearizable",
            "liveness",
            "lost write",
            "replaced",
            "resurrection",
            "session",
        ],
    ),
    bug(
        "previous-is-not-applied",
        "an acceptor that is behind skips the last decided batch",
        CHANGE,
    ),
    bug("proposer-skips-the-check", "a new proposer runs commands on what it has", CHANGE),
    bug(
        "mixed-change-takes-a-version",
        "a change jumps over a plain write that it has not read",
        CHANGE,
    ),
    bug("checked-fence-is-not-kept", "a check is answered before its fence is on disk", CHANGE),
    bug(
        "receipts-are-not-reported",
        "a new proposer does not learn which commands have run",
        CHANGE,
    ),
    bug(
        "undecided-is-not-finished",
        "a new proposer drops the batch that was accepted last",
        CHANGE,
    ),
    bug(
        "slots-without-their-ballot",
        "a new proposer compares slots by their numbers alone",
        CHANGE,
    ),
    // Coordinators.
    bug("twice", "a second answer of one replica is counted as another one's", LOST),
    bug(
        "anybody-s-answer",
        "an answer counts for a replica that is still waited for, whoever sent it",
        LOST,
    ),
    bug("time-out-is-success", "a write whose time is up is reported as done", LOST),
    bug("first-answer-read", "a read returns with its first answer", READ),
    bug("no-write-back", "a reader is answered before what it read is held by a quorum", READ),
    bug(
        "repair-older",
        "a read repair writes back the older value",
        &["durable", "lost write", "linearizable", "session", "convergence", "liveness"],
    ),
    bug("not-past-newer", "a write that met something newer is not stamped past it", LOST),
    bug(
        "written-unsealed",
        "a write begins under a new layout that most owners do not know yet",
        &["sealed"],
    ),
    bug(
        "unanimity-ignored",
        "a write that some of all replicas took is stamped again, and takes effect twice",
        &["linearizable", "liveness"],
    ),
    bug("repaired-by-one", "a reader is answered when one stale replica was repaired", READ),
    bug(
        "waits-for-the-silent",
        "a command that could go on without a silent replica waits for it",
        &["prompt"],
    ),
    bug(
        "begun-too-late",
        "an owner begins what it was handed when nobody waits for it any more",
        &["late write", "overdue"],
    ),
    bug("never-forgotten", "a command whose time is up stays in the table", &["resources"]),
    // Replicas and their records.
    bug("late-wins", "a record that a peer sends replaces what is held, however old it is", LOST),
    bug("tombstone-is-nothing", "a tombstone is read as if nothing had ever been there", READ),
    bug("expired-served", "a record is served after it has expired", &["expired"]),
    bug("one-clock-is-believed", "a record is gone as soon as one clock says so", LOST),
    bug("same-stamp", "a clock that does not advance gives the same stamp twice", LOST),
    // Restarts.
    bug("trusted-at-once", "a node that lost its memory is trusted as if it had not", LOST),
    bug("blank-counts", "a recovering replica answers as if it held everything", &["recovering"]),
    bug("fill-one-short", "a recovering replica is trusted one source too early", LOST),
    bug("one-page-is-all", "a replica that was copied in part is taken for copied", LOST),
    bug("suspect-for-ever", "a suspect node that answers stays suspect", STUCK),
    bug("checksum", "nobody looks whether a frame arrives as it was sent", DAMAGED),
    // The exchange, and the collection of tombstones.
    bug(
        "one-round-is-all",
        "the exchange stops after its first round",
        &["convergence", "collected"],
    ),
    bug(
        "touch-not-in-the-tree",
        "the hash tree ignores a change of expiry",
        &["expired", "convergence"],
    ),
    bug("fence-is-ignored", "a replica accepts a write below its fence", LOST),
    bug("obsolete-is-taken", "an old record is stored after its tombstone was collected", LOST),
    bug("leftovers-stay", "a former owner that joins again keeps its obsolete records", LOST),
    bug("same-page-is-empty", "a page that is omitted as equal is taken for empty", LOST),
    bug("watermark-before-the-pages", "a replica that is being filled ignores old records", LOST),
    bug("touch-revives", "a late touch brings back a value whose tombstone was collected", LOST),
    bug(
        "full-is-asked-again",
        "a read keeps asking a replica that has no room for its repair",
        &["prompt"],
    ),
    // Links.
    bug("hello-for-another", "nobody looks whom a hello is meant for", &["links"]),
    // Sources of discovery.
    bug("failure-is-last", "dns: who was not answered never asks again", STUCK),
    bug("forgotten-unseen", "dns: who was forgotten is not seen when it is listed again", STUCK),
    bug(
        "gone-goes-on",
        "kubernetes: who has listed once never does again, not even after 410 Gone",
        STUCK,
    ),
    bug(
        "moved-is-lost",
        "kubernetes: a pod that one slice leaves out is taken out of the others",
        STUCK,
    ),
    // Gossip.
    bug("dead-for-ever", "a node that gossip took for dead never says that it lives", STUCK),
    bug("unsigned", "nobody looks whether a datagram of gossip is signed", &["panic"]),
    // Discovery.
    bug("lease-not-renewed", "registry: a lease that was lost is not granted anew", STUCK),
    bug(
        "watch-one-late",
        "registry: a watch begins one revision after the first that is new",
        STUCK,
    ),
    bug("not-registered-again", "registry: with a new lease nobody announces itself again", STUCK),
    bug("watch-not-set-again", "registry: on a new connection no watch is set again", STUCK),
    // Votes and rings.
    bug("promise-falls", "a voter promises a ballot below what it has promised", SPLIT),
    bug(
        "accepts-below-promise",
        "a voter accepts a ring under a ballot below what it has promised",
        SPLIT,
    ),
    bug(
        "accepting-is-no-promise",
        "a voter that accepts a ring takes lesser ballots afterwards",
        SPLIT,
    ),
    bug("accepted-untold", "a voter promises and does not say what it has accepted", SPLIT),
    bug("said-before-kept", "a vote is said before it is on the disk", SPLIT),
    bug("accepted-is-not-kept", "a voter does not keep what it has accepted", SPLIT),
    bug("told-a-ring-once", "a peer that missed a ring is not told it again", STUCK),
    bug("strangers-are-missed", "members that were never linked are missed at once", STUCK),
    bug(
        "settles-before-shards-say",
        "a node has all that it is to have before its shards have said so",
        LEFT_BEHIND,
    ),
    bug("promise-not-read-again", "a voter that starts again has forgotten its promise", SPLIT),
    bug("first-accepted-stays", "a voter accepts another ring and remembers the first", SPLIT),
    bug("one-vote-too-many", "who comes back votes though enough others do", SPLIT),
    bug("half-is-a-majority", "half of the voters decide", SPLIT),
    bug(
        "settles-on-an-old-word",
        "a ring settles on what members said under the one before",
        LEFT_BEHIND,
    ),
    bug(
        "deposed-and-taken-back",
        "one node deposes a member that most miss, and another takes it back",
        &["proposals"],
    ),
    bug("settles-too-early", "a ring settles before all that moves has arrived", LEFT_BEHIND),
    bug(
        "same-layout-for-another-node",
        "a partition keeps its layout when another node takes an owner's seat",
        LEFT_BEHIND,
    ),
    bug("voters-stay-as-they-were", "members that have left go on voting", &["panic"]),
    bug("tries-again-in-vain", "who was refused proposes again with too little", &["votes"]),
    bug(
        "goes-unnoticed",
        "a node that leaves goes before the others know that it is out",
        &["ring", "liveness"],
    ),
    bug("says-the-same-again", "a node tells how it is though nothing has changed", &["idle"]),
    // Operators.
    bug("recovers-without-need", "an operator's order leaves out voters of few", &["orders"]),
    bug(
        "the-lost-go-on-voting",
        "who is gone for good still decides after an operator's order",
        STUCK,
    ),
    // Data movement.
    bug("places-go-by-seat", "who has a partition loses it to another of equal weight", &["moves"]),
    bug(
        "cut-off-is-not-offered",
        "what is on a page that others follow is not offered before it is dropped",
        LEFT_BEHIND,
    ),
    bug("serves-and-denies-it", "a node that has all it owns does not say so", STUCK),
    bug("joined-one-short", "a new owner has joined one source too early", LEFT_BEHIND),
    bug(
        "old-copies-count",
        "what was copied under an earlier layout counts under the next",
        &["liveness", "idle"],
    ),
    bug("leads-at-once", "a primary leads before it has what the one before acknowledged", LOST),
    bug(
        "touch-not-compared",
        "replicas that differ in an expiry are taken for the same",
        LEFT_BEHIND,
    ),
    bug(
        "offered-is-given",
        "an owner that lacks records has them as soon as it has said so",
        LEFT_BEHIND,
    ),
    bug("one-confirms-for-all", "a table is dropped when one owner holds it", LEFT_BEHIND),
    bug("missed-for-good", "an owner that missed an acknowledged write is never given it", LOST),
    bug("misses-are-forgotten", "what an owner missed is forgotten with who knew of it", LOST),
    bug(
        "pages-are-never-given-up",
        "a page that never comes is waited for for ever",
        &["liveness", "resources", "prompt"],
    ),
    bug(
        "arrival-unsaid",
        "a node does not say that what it was to have has come",
        &["liveness", "prompt", "orders"],
    ),
    bug(
        "goes-only-at-a-bare-majority",
        "a node that is out goes only while a bare majority knows it",
        STUCK,
    ),
    bug(
        "taken-back-on-an-old-word",
        "a node that has left is taken back for what it once said",
        &["proposals"],
    ),
    bug("cut-off-is-alive", "a peer whose link is lost stays alive", &["links"]),
    // Hints and caches.
    bug(
        "hint-during-handoff",
        "a hint that arrives during a handoff is dropped with the others",
        HINT_LOST,
    ),
    bug("fence-passes-hints", "a fallback that holds hints agrees to a fence", HINT_LOST),
    bug(
        "hint-below-the-fence",
        "a fallback takes a hint below a fence that it agreed to",
        HINT_LOST,
    ),
    bug("evicted-without-a-tombstone", "a cache just removes the record of a key", LOST),
    bug("evicts-beyond-the-cache", "records of other apps are evicted, too", LOST),
    // Commands.
    bug(
        "forwarded-twice",
        "a forwarded write goes to another owner though each stamps it as it likes",
        &["durable", "existed", "lost write", "linearizable", "session", "resurrection", "counted"],
    ),
    bug(
        "silent-means-not-done",
        "a write that an owner was handed, and is silent about, is taken for not done",
        LOST,
    ),
    bug(
        "chooses-the-next-stamp-itself",
        "an owner to which a write is forwarded goes past the stamp that it was given",
        LOST,
    ),
    bug("old-layout-only", "commands need no quorum among those who are to be owners", LEFT_BEHIND),
    bug("read-in-one-layout", "reads need no quorum among those who are to be owners", READ),
    bug("read-by-the-deposed", "a primary answers a read that nobody has confirmed", READ),
    bug("read-not-sent-along", "what a primary has read is not sent to the others", READ),
    bug(
        "stamped-without-a-layout",
        "a write is stamped without the layout that it is for",
        &["liveness", "prompt", "lost write", "kept", "durable", "counted", "convergence"],
    ),
    bug("no-spare-is-asked", "a read waits for a replica that is late", STUCK),
    bug("bytes-not-given-back", "the bytes of a command that has ended stay counted", KEPT),
    bug("clients-are-kept", "who was answered is remembered for ever", KEPT),
    bug("touch-undoes-a-write", "a new expiry brings back the value that it was read with", LOST),
    bug("swept-too-early", "an expiring record is swept two seconds too early", LOST),
    bug(
        "forwarded-read-ignores-its-token",
        "a forwarded read asks one owner, whatever its token needs",
        CAUSAL,
    ),
    bug(
        "token-of-a-lost-disk-is-believed",
        "a write from an earlier layout is taken to have arrived",
        CAUSAL,
    ),
    bug("read-passes-on-nothing", "a reader does not get the past of the writer", CAUSAL),
    bug("delete-passes-on-nothing", "a delete is stored without the past of its writer", CAUSAL),
    bug("written-before-its-session", "a write is stamped without regard to its token", CAUSAL),
    bug("trimmed-is-forgotten", "a token forgets the writes that it no longer names", CAUSAL),
    bug(
        "one-owner-counts-as-a-majority",
        "what one owner has is taken to be on a majority",
        CAUSAL,
    ),
    bug(
        "own-sibling-is-overwritten",
        "an owner overwrites a sibling that it wrote before",
        SIBLINGS,
    ),
    bug("unheld-is-forgotten", "a write replaces only the siblings that its owner holds", SIBLINGS),
    bug(
        "retired-too-early",
        "a sibling is deleted before all replicas have its successor",
        SIBLINGS,
    ),
    bug(
        "clocks-are-not-asked",
        "a clocked write begins with a stamp of its own",
        &["once", "linearizable"],
    ),
    bug("leader-replies-alone", "a delete reports what its leading owner alone held", &["existed"]),
    bug(
        "altered-at-once",
        "another replica count takes effect before anything is copied",
        RESHAPED,
    ),
    bug("switched-without-a-pause", "the shape switches while changes go on", RESHAPED),
    bug("merged-where-they-lie", "partitions with different owners are merged", RESHAPED),
    bug(
        "switched-before-all-are-ready",
        "the shape switches while a member still copies",
        RESHAPED,
    ),
    bug("registers-stay-open", "a pause leaves batches undecided", RESHAPED),
    bug("receipts-stay-behind", "a switch forgets which changes were made", RESHAPED),
    bug(
        "altered-with-the-old-quorum",
        "the targets of a namespace are asked with its old replica count",
        RESHAPED,
    ),
    bug(
        "old-plan-is-kept",
        "a command keeps the plan that it had under other definitions",
        RESHAPED,
    ),
    bug(
        "tickets-of-one-origin",
        "merged partitions take the tickets of their parts for one sequence",
        RESHAPED,
    ),
    bug(
        "split-by-the-table-key",
        "a split places a record by its stored key, not by its position",
        RESHAPED,
    ),
    bug("shelved-with-its-partition", "a record is stored where its partition begins", RESHAPED),
];

/// The former ids of the bugs from the original design.
pub(super) const FORMER: &[(&str, &str)] = &[
    ("m01", "siblings-by-clock"),
    ("m02", "ties-by-arrival"),
    ("m03", "hint-dropped-at-replacement"),
    ("m04", "hint-deleted-when-sent"),
    ("m05", "hint-counted-as-strict"),
    ("m06", "tombstone-goes-when-reachable-have-it"),
    ("m07", "version-vector-starts-again"),
    ("m08", "lost-disk-keeps-its-id"),
    ("m09", "deleted-before-the-ack"),
    ("m10", "older-epoch-accepted"),
    ("m11", "lower-ballot-accepted"),
    ("m12", "promise-before-disk"),
    ("m13", "ballot-survives-time-out"),
    ("m14", "decided-dropped-by-next"),
    ("m15", "acceptor-counts-before-it-has-state"),
    ("m16", "acceptors-replaced-by-empty-ones"),
    ("m17", "register-deleted-before-all-know"),
    ("m18", "failed-compare-skips-accept"),
    ("m19", "repair-copies-value-not-ballot"),
    ("m20", "dead-cannot-refute"),
];
