//! All planted bugs: first those from the original design, then the rest by component.

use super::Bug;
use super::checkers::{
    CAUSAL, CHANGE, DAMAGED, HINT_LOST, KEPT, LEFT_BEHIND, LOST, READ, RESHAPED, SIBLINGS, SPLIT,
    STUCK,
};

/// Calls the macro `$then` with the list of all planted bugs, from which [`BUGS`] and the simulator's tests are made.
///
/// A row has the name of the bug's test, the bug's name, the checkers that may report it, and what goes wrong.
#[doc(hidden)]
#[macro_export]
macro_rules! with_planted_bugs {
    ($then:ident) => {
        $then! {
            siblings_by_clock: "siblings-by-clock", SIBLINGS,
                "siblings are merged by wall-clock time, and the losers dropped";
            ties_by_arrival: "ties-by-arrival", LOST,
                "equal timestamps are decided by the order of arrival";
            hint_dropped_at_replacement: "hint-dropped-at-replacement", HINT_LOST,
                "a hint is dropped when its target is being replaced";
            hint_deleted_when_sent: "hint-deleted-when-sent", HINT_LOST,
                "a hint is deleted when it is sent, not when it is acknowledged";
            hint_counted_as_strict: "hint-counted-as-strict", &["durable", "sealed"],
                "a hint counts towards a strict quorum";
            tombstone_goes_when_reachable_have_it: "tombstone-goes-when-reachable-have-it", LOST,
                "a tombstone goes when the reachable owners have it";
            version_vector_starts_again: "version-vector-starts-again", SIBLINGS,
                "a deleted key comes back with a version vector that starts again";
            lost_disk_keeps_its_id: "lost-disk-keeps-its-id", &["recovering", "kept", "durable"],
                "a node that lost its disk uses its old id and counters";
            // Records on disks.
            said_before_it_is_kept: "said-before-it-is-kept", LOST,
                "an answer leaves before what it says is kept";
            read_before_it_is_kept: "read-before-it-is-kept", LOST,
                "a node counts and shows its own copy before that is kept";
            own_copy_counts_unkept: "own-copy-counts-unkept", LOST,
                "what a primary wrote counts there before it is kept";
            older_on_the_disk: "older-on-the-disk", LEFT_BEHIND,
                "what came late replaces on the disk what is newer";
            kept_with_the_first: "kept-with-the-first", LOST,
                "what is kept first is taken for all that was to be";
            restarted_and_not_filled: "restarted-and-not-filled", LOST,
                "what a node's disk did not have yet nobody sends it";
            lost_partition_counts: "lost-partition-counts", &["recovering"],
                "a partition that a disk has lost counts for new writes";
            complete_before_it_is: "complete-before-it-is", &["recovering"],
                "a partition is marked complete while it is being filled";
            evicted_is_left_out: "evicted-is-left-out", LOST,
                "a page lacks the values that are on the disk alone";
            loaded_replaces_newer: "loaded-replaces-newer", LOST,
                "a value from the disk replaces what was written meanwhile";
            own_miss_is_forgotten: "own-miss-is-forgotten", LOST,
                "nobody repairs a write that the coordinator's replica refused";
            pinned_for_ever: "pinned-for-ever", &["resources"],
                "a value that was loaded is never evicted again";
            copied_and_not_on_disk: "copied-and-not-on-disk", LEFT_BEHIND,
                "what others sent is in memory alone";
            deleted_before_the_ack: "deleted-before-the-ack", LOST,
                "the old owner deletes after sending, before the acknowledgement";
            older_epoch_accepted: "older-epoch-accepted", LEFT_BEHIND,
                "a request with an older epoch is accepted by an ex-owner";
            lower_ballot_accepted: "lower-ballot-accepted", CHANGE,
                "an acceptor accepts a ballot below its promise";
            promise_before_disk: "promise-before-disk", CHANGE,
                "a promise is answered before it is on disk";
            ballot_survives_time_out: "ballot-survives-time-out", CHANGE,
                "the slot of a proposal that failed is used again";
            decided_dropped_by_next: "decided-dropped-by-next", CHANGE,
                "the next proposal replaces a batch that is not applied";
            acceptor_counts_before_it_has_state: "acceptor-counts-before-it-has-state", CHANGE,
                "a new acceptor votes before it has the old ones' state";
            acceptors_replaced_by_empty_ones: "acceptors-replaced-by-empty-ones", CHANGE,
                "a new acceptor copies records, and no registers";
            register_deleted_before_all_know: "register-deleted-before-all-know", CHANGE,
                "a decided delete leaves no tombstone";
            failed_compare_skips_accept: "failed-compare-skips-accept", CHANGE,
                "a change that writes nothing is answered without a vote";
            repair_copies_value_not_ballot: "repair-copies-value-not-ballot", CHANGE,
                "a register's batch is copied without its slot";
            dead_cannot_refute: "dead-cannot-refute", STUCK,
                "a node declared dead cannot refute it";
            // Changes.
            read_returns_accepted: "read-returns-accepted", CHANGE,
                "a read returns what is accepted, not decided";
            copied_acceptance_counts: "copied-acceptance-counts", CHANGE,
                "a batch that is copied counts as decided";
            retried_change_counts_twice: "retried-change-counts-twice", CHANGE,
                "a change that is sent again runs again";
            lock_expires_by_a_fast_clock: "lock-expires-by-a-fast-clock", CHANGE,
                "the proposer's clock alone ends a lock";
            read_ignores_undecided: "read-ignores-undecided", CHANGE,
                "a read passes over an accepted batch";
            query_is_not_confirmed: "query-is-not-confirmed", CHANGE,
                "a proposer answers a query without the promises of a majority";
            sole_change_skips_the_disk: "sole-change-skips-the-disk", CHANGE,
                "a sole owner answers a change before it is persisted";
            outbid_acceptor_goes_on: "outbid-acceptor-goes-on", CHANGE,
                "an acceptor takes the next slot of a ballot that it has seen outbid";
            direct_acceptance_skips_the_disk: "direct-acceptance-skips-the-disk", CHANGE,
                "an acceptor answers the next proposal before it is persisted";
            brief_is_never_due: "brief-is-never-due", &["liveness", "prompt"],
                "a change without an operation has no timer";
            splice_fits_any_base: "splice-fits-any-base", CHANGE,
                "an acceptor applies a splice to whatever version it has";
            ended_change_runs: "ended-change-runs", CHANGE,
                "a late copy of a change runs after its receipt is dropped";
            proposer_trusts_old_copy: "proposer-trusts-old-copy",
                &["appended", "convergence", "counted", "durable", "kept", "linearizable",
                  "liveness", "lost write", "replaced", "resurrection", "session"],
                "a proposer with a new ballot takes its records for current";
            previous_is_not_applied: "previous-is-not-applied", CHANGE,
                "an acceptor that is behind skips the last decided batch";
            proposer_skips_the_check: "proposer-skips-the-check", CHANGE,
                "a new proposer runs commands on what it has";
            mixed_change_takes_a_version: "mixed-change-takes-a-version", CHANGE,
                "a change jumps over a plain write that it has not read";
            checked_fence_is_not_kept: "checked-fence-is-not-kept", CHANGE,
                "a check is answered before its fence is on disk";
            receipts_are_not_reported: "receipts-are-not-reported", CHANGE,
                "a new proposer does not learn which commands have run";
            undecided_is_not_finished: "undecided-is-not-finished", CHANGE,
                "a new proposer drops the batch that was accepted last";
            slots_without_their_ballot: "slots-without-their-ballot", CHANGE,
                "a new proposer compares slots by their numbers alone";
            // Coordinators.
            twice: "twice", LOST, "a second answer of one replica is counted as another one's";
            anybody_s_answer: "anybody-s-answer", LOST,
                "an answer counts for a replica that is still waited for, whoever sent it";
            time_out_is_success: "time-out-is-success", LOST,
                "a write whose time is up is reported as done";
            first_answer_read: "first-answer-read", READ, "a read returns with its first answer";
            no_write_back: "no-write-back", READ,
                "a reader is answered before what it read is held by a quorum";
            repair_older: "repair-older",
                &["durable", "lost write", "linearizable", "session", "convergence", "liveness"],
                "a read repair writes back the older value";
            not_past_newer: "not-past-newer", LOST,
                "a write that met something newer is not stamped past it";
            written_unsealed: "written-unsealed", &["sealed"],
                "a write begins under a new layout that most owners do not know yet";
            unanimity_ignored: "unanimity-ignored", &["linearizable", "liveness"],
                "a write that some of all replicas took is stamped again, and takes effect twice";
            repaired_by_one: "repaired-by-one", READ,
                "a reader is answered when one stale replica was repaired";
            waits_for_the_silent: "waits-for-the-silent", &["prompt"],
                "a command that could go on without a silent replica waits for it";
            begun_too_late: "begun-too-late", &["late write", "overdue"],
                "an owner begins what it was handed when nobody waits for it any more";
            never_forgotten: "never-forgotten", &["resources"],
                "a command whose time is up stays in the table";
            // Replicas and their records.
            late_wins: "late-wins", LOST,
                "a record that a peer sends replaces what is held, however old it is";
            tombstone_is_nothing: "tombstone-is-nothing", READ,
                "a tombstone is read as if nothing had ever been there";
            expired_served: "expired-served", &["expired"],
                "a record is served after it has expired";
            one_clock_is_believed: "one-clock-is-believed", LOST,
                "a record is gone as soon as one clock says so";
            same_stamp: "same-stamp", LOST,
                "a clock that does not advance gives the same stamp twice";
            // Restarts.
            trusted_at_once: "trusted-at-once", LOST,
                "a node that lost its memory is trusted as if it had not";
            blank_counts: "blank-counts", &["recovering"],
                "a recovering replica answers as if it held everything";
            fill_one_short: "fill-one-short", LOST,
                "a recovering replica is trusted one source too early";
            one_page_is_all: "one-page-is-all", LOST,
                "a replica that was copied in part is taken for copied";
            suspect_for_ever: "suspect-for-ever", STUCK,
                "a suspect node that answers stays suspect";
            checksum: "checksum", DAMAGED, "nobody looks whether a frame arrives as it was sent";
            // The exchange, and the collection of tombstones.
            one_round_is_all: "one-round-is-all", &["convergence", "collected"],
                "the exchange stops after its first round";
            touch_not_in_the_tree: "touch-not-in-the-tree", &["expired", "convergence"],
                "the hash tree ignores a change of expiry";
            fence_is_ignored: "fence-is-ignored", LOST, "a replica accepts a write below its fence";
            obsolete_is_taken: "obsolete-is-taken", LOST,
                "an old record is stored after its tombstone was collected";
            leftovers_stay: "leftovers-stay", LOST,
                "a former owner that joins again keeps its obsolete records";
            same_page_is_empty: "same-page-is-empty", LOST,
                "a page that is omitted as equal is taken for empty";
            watermark_before_the_pages: "watermark-before-the-pages", LOST,
                "a replica that is being filled ignores old records";
            touch_revives: "touch-revives", LOST,
                "a late touch brings back a value whose tombstone was collected";
            full_is_asked_again: "full-is-asked-again", &["prompt"],
                "a read keeps asking a replica that has no room for its repair";
            // Links.
            hello_for_another: "hello-for-another", &["links"],
                "nobody looks whom a hello is meant for";
            // Sources of discovery.
            failure_is_last: "failure-is-last", STUCK, "dns: who was not answered never asks again";
            forgotten_unseen: "forgotten-unseen", STUCK,
                "dns: who was forgotten is not seen when it is listed again";
            gone_goes_on: "gone-goes-on", STUCK,
                "kubernetes: who has listed once never does again, not even after 410 Gone";
            moved_is_lost: "moved-is-lost", STUCK,
                "kubernetes: a pod that one slice leaves out is taken out of the others";
            // Gossip.
            dead_for_ever: "dead-for-ever", STUCK,
                "a node that gossip took for dead never says that it lives";
            unsigned: "unsigned", &["panic"], "nobody looks whether a datagram of gossip is signed";
            // Discovery.
            lease_not_renewed: "lease-not-renewed", STUCK,
                "registry: a lease that was lost is not granted anew";
            watch_one_late: "watch-one-late", STUCK,
                "registry: a watch begins one revision after the first that is new";
            not_registered_again: "not-registered-again", STUCK,
                "registry: with a new lease nobody announces itself again";
            watch_not_set_again: "watch-not-set-again", STUCK,
                "registry: on a new connection no watch is set again";
            // Votes and rings.
            promise_falls: "promise-falls", SPLIT,
                "a voter promises a ballot below what it has promised";
            accepts_below_promise: "accepts-below-promise", SPLIT,
                "a voter accepts a ring under a ballot below what it has promised";
            accepting_is_no_promise: "accepting-is-no-promise", SPLIT,
                "a voter that accepts a ring takes lesser ballots afterwards";
            accepted_untold: "accepted-untold", SPLIT,
                "a voter promises and does not say what it has accepted";
            said_before_kept: "said-before-kept", SPLIT, "a vote is said before it is on the disk";
            accepted_is_not_kept: "accepted-is-not-kept", SPLIT,
                "a voter does not keep what it has accepted";
            told_a_ring_once: "told-a-ring-once", STUCK,
                "a peer that missed a ring is not told it again";
            strangers_are_missed: "strangers-are-missed", STUCK,
                "members that were never linked are missed at once";
            settles_before_shards_say: "settles-before-shards-say", LEFT_BEHIND,
                "a node has all that it is to have before its shards have said so";
            promise_not_read_again: "promise-not-read-again", SPLIT,
                "a voter that starts again has forgotten its promise";
            first_accepted_stays: "first-accepted-stays", SPLIT,
                "a voter accepts another ring and remembers the first";
            one_vote_too_many: "one-vote-too-many", SPLIT,
                "who comes back votes though enough others do";
            half_is_a_majority: "half-is-a-majority", SPLIT, "half of the voters decide";
            settles_on_an_old_word: "settles-on-an-old-word", LEFT_BEHIND,
                "a ring settles on what members said under the one before";
            deposed_and_taken_back: "deposed-and-taken-back", &["proposals"],
                "one node deposes a member that most miss, and another takes it back";
            settles_too_early: "settles-too-early", LEFT_BEHIND,
                "a ring settles before all that moves has arrived";
            same_layout_for_another_node: "same-layout-for-another-node", LEFT_BEHIND,
                "a partition keeps its layout when another node takes an owner's seat";
            voters_stay_as_they_were: "voters-stay-as-they-were", &["panic"],
                "members that have left go on voting";
            tries_again_in_vain: "tries-again-in-vain", &["votes"],
                "who was refused proposes again with too little";
            goes_unnoticed: "goes-unnoticed", &["ring", "liveness"],
                "a node that leaves goes before the others know that it is out";
            says_the_same_again: "says-the-same-again", &["idle"],
                "a node tells how it is though nothing has changed";
            // Operators.
            recovers_without_need: "recovers-without-need", &["orders"],
                "an operator's order leaves out voters of few";
            the_lost_go_on_voting: "the-lost-go-on-voting", STUCK,
                "who is gone for good still decides after an operator's order";
            // Data movement.
            places_go_by_seat: "places-go-by-seat", &["moves"],
                "who has a partition loses it to another of equal weight";
            cut_off_is_not_offered: "cut-off-is-not-offered", LEFT_BEHIND,
                "what is on a page that others follow is not offered before it is dropped";
            serves_and_denies_it: "serves-and-denies-it", STUCK,
                "a node that has all it owns does not say so";
            joined_one_short: "joined-one-short", LEFT_BEHIND,
                "a new owner has joined one source too early";
            old_copies_count: "old-copies-count", &["liveness", "idle"],
                "what was copied under an earlier layout counts under the next";
            leads_at_once: "leads-at-once", LOST,
                "a primary leads before it has what the one before acknowledged";
            touch_not_compared: "touch-not-compared", LEFT_BEHIND,
                "replicas that differ in an expiry are taken for the same";
            offered_is_given: "offered-is-given", LEFT_BEHIND,
                "an owner that lacks records has them as soon as it has said so";
            one_confirms_for_all: "one-confirms-for-all", LEFT_BEHIND,
                "a table is dropped when one owner holds it";
            missed_for_good: "missed-for-good", LOST,
                "an owner that missed an acknowledged write is never given it";
            misses_are_forgotten: "misses-are-forgotten", LOST,
                "what an owner missed is forgotten with who knew of it";
            pages_are_never_given_up: "pages-are-never-given-up",
                &["liveness", "resources", "prompt"],
                "a page that never comes is waited for for ever";
            arrival_unsaid: "arrival-unsaid", &["liveness", "prompt", "orders"],
                "a node does not say that what it was to have has come";
            goes_only_at_a_bare_majority: "goes-only-at-a-bare-majority", STUCK,
                "a node that is out goes only while a bare majority knows it";
            taken_back_on_an_old_word: "taken-back-on-an-old-word", &["proposals"],
                "a node that has left is taken back for what it once said";
            cut_off_is_alive: "cut-off-is-alive", &["links"],
                "a peer whose link is lost stays alive";
            // Hints and caches.
            hint_during_handoff: "hint-during-handoff", HINT_LOST,
                "a hint that arrives during a handoff is dropped with the others";
            fence_passes_hints: "fence-passes-hints", HINT_LOST,
                "a fallback that holds hints agrees to a fence";
            hint_below_the_fence: "hint-below-the-fence", HINT_LOST,
                "a fallback takes a hint below a fence that it agreed to";
            evicted_without_a_tombstone: "evicted-without-a-tombstone", LOST,
                "a cache just removes the record of a key";
            evicts_beyond_the_cache: "evicts-beyond-the-cache", LOST,
                "records of other apps are evicted, too";
            // Commands.
            forwarded_twice: "forwarded-twice",
                &["durable", "existed", "lost write", "linearizable", "session", "resurrection",
                  "counted"],
                "a forwarded write goes to another owner though each stamps it as it likes";
            silent_means_not_done: "silent-means-not-done", LOST,
                "a write that an owner was handed, and is silent about, is taken for not done";
            chooses_the_next_stamp_itself: "chooses-the-next-stamp-itself", LOST,
                "an owner to which a write is forwarded goes past the stamp that it was given";
            old_layout_only: "old-layout-only", LEFT_BEHIND,
                "commands need no quorum among those who are to be owners";
            read_in_one_layout: "read-in-one-layout", READ,
                "reads need no quorum among those who are to be owners";
            read_by_the_deposed: "read-by-the-deposed", READ,
                "a primary answers a read that nobody has confirmed";
            read_not_sent_along: "read-not-sent-along", READ,
                "what a primary has read is not sent to the others";
            stamped_without_a_layout: "stamped-without-a-layout",
                &["liveness", "prompt", "lost write", "kept", "durable", "counted", "convergence"],
                "a write is stamped without the layout that it is for";
            no_spare_is_asked: "no-spare-is-asked", STUCK,
                "a read waits for a replica that is late";
            bytes_not_given_back: "bytes-not-given-back", KEPT,
                "the bytes of a command that has ended stay counted";
            clients_are_kept: "clients-are-kept", KEPT, "who was answered is remembered for ever";
            touch_undoes_a_write: "touch-undoes-a-write", LOST,
                "a new expiry brings back the value that it was read with";
            swept_too_early: "swept-too-early", LOST,
                "an expiring record is swept two seconds too early";
            forwarded_read_ignores_its_token: "forwarded-read-ignores-its-token", CAUSAL,
                "a forwarded read asks one owner, whatever its token needs";
            token_of_a_lost_disk_is_believed: "token-of-a-lost-disk-is-believed", CAUSAL,
                "a write from an earlier layout is taken to have arrived";
            read_passes_on_nothing: "read-passes-on-nothing", CAUSAL,
                "a reader does not get the past of the writer";
            delete_passes_on_nothing: "delete-passes-on-nothing", CAUSAL,
                "a delete is stored without the past of its writer";
            written_before_its_session: "written-before-its-session", CAUSAL,
                "a write is stamped without regard to its token";
            trimmed_is_forgotten: "trimmed-is-forgotten", CAUSAL,
                "a token forgets the writes that it no longer names";
            one_owner_counts_as_a_majority: "one-owner-counts-as-a-majority", CAUSAL,
                "what one owner has is taken to be on a majority";
            own_sibling_is_overwritten: "own-sibling-is-overwritten", SIBLINGS,
                "an owner overwrites a sibling that it wrote before";
            unheld_is_forgotten: "unheld-is-forgotten", SIBLINGS,
                "a write replaces only the siblings that its owner holds";
            retired_too_early: "retired-too-early", SIBLINGS,
                "a sibling is deleted before all replicas have its successor";
            clocks_are_not_asked: "clocks-are-not-asked", &["once", "linearizable"],
                "a clocked write begins with a stamp of its own";
            leader_replies_alone: "leader-replies-alone", &["existed"],
                "a delete reports what its leading owner alone held";
            altered_at_once: "altered-at-once", RESHAPED,
                "another replica count takes effect before anything is copied";
            switched_without_a_pause: "switched-without-a-pause", RESHAPED,
                "the shape switches while changes go on";
            merged_where_they_lie: "merged-where-they-lie", RESHAPED,
                "partitions with different owners are merged";
            switched_before_all_are_ready: "switched-before-all-are-ready", RESHAPED,
                "the shape switches while a member still copies";
            registers_stay_open: "registers-stay-open", RESHAPED,
                "a pause leaves batches undecided";
            receipts_stay_behind: "receipts-stay-behind", RESHAPED,
                "a switch forgets which changes were made";
            altered_with_the_old_quorum: "altered-with-the-old-quorum", RESHAPED,
                "the targets of a namespace are asked with its old replica count";
            old_plan_is_kept: "old-plan-is-kept", RESHAPED,
                "a command keeps the plan that it had under other definitions";
            tickets_of_one_origin: "tickets-of-one-origin", RESHAPED,
                "merged partitions take the tickets of their parts for one sequence";
            split_by_the_table_key: "split-by-the-table-key", RESHAPED,
                "a split places a record by its stored key, not by its position";
            shelved_with_its_partition: "shelved-with-its-partition", RESHAPED,
                "a record is stored where its partition begins";
        }
    };
}

macro_rules! bugs {
    ($($test:ident: $name:literal, $checkers:expr, $what:literal;)*) => {
        &[$(Bug { name: $name, what: $what, checkers: $checkers, waits_for: None }),*]
    };
}

/// Every planted bug.
pub const BUGS: &[Bug] = with_planted_bugs!(bugs);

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
