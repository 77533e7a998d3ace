//! Tests the simulator itself: it must find every planted bug, and report nothing without one.
//!
//! One special build contains all planted bugs. The default swarm runs with each in turn, without
//! any hint, until it finds the bug.

use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::OnceLock;

use crate::garden::{Crop, Garden};
use peer_ring_sim::planted;
use peer_ring_sim::run;
use peer_ring_sim::schedule;
use peer_ring_sim::store::Store;

/// The garden, built once for all tests.
pub fn garden() -> &'static Garden {
    static GARDEN: OnceLock<Garden> = OnceLock::new();
    GARDEN.get_or_init(|| Garden::build().unwrap())
}

/// Runs the swarm with no bug in it.
fn swarm(arguments: &[&str]) -> Output {
    garden().swarm().args(arguments).output().unwrap()
}

fn is_found(name: &str) {
    let bug = planted::find(name).unwrap();
    let found = garden().find(name, 10_000);
    let (seed, checker) = found.unwrap_or_else(|said| panic!("{name} is not found: {said}"));
    assert!(bug.checkers.contains(&checker.as_str()), "{name} is found by {checker}, seed {seed}");
}

/// Defines one test per available bug, so that a failure names the missed bug.
macro_rules! each_is_found {
    ($($test:ident: $name:literal,)*) => {
        $(
            #[test]
            #[ignore = "it builds the simulator anew; .ci/long runs it"]
            fn $test() {
                is_found($name);
            }
        )*

        #[test]
        fn every_bug_that_can_be_made_is_looked_for() {
            let looked_for = [$($name),*];
            let is_missing = |bug: &&planted::Bug| {
                !looked_for.contains(&bug.name)
            };
            assert_eq!(planted::alive().find(is_missing), None);
        }
    };
}

each_is_found! {
    altered_at_once_is_found: "altered-at-once",
    switched_without_a_pause_is_found: "switched-without-a-pause",
    merged_where_they_lie_is_found: "merged-where-they-lie",
    switched_before_all_are_ready_is_found: "switched-before-all-are-ready",
    registers_stay_open_is_found: "registers-stay-open",
    receipts_stay_behind_is_found: "receipts-stay-behind",
    altered_with_the_old_quorum_is_found: "altered-with-the-old-quorum",
    old_plan_is_kept_is_found: "old-plan-is-kept",
    tickets_of_one_origin_is_found: "tickets-of-one-origin",
    split_by_the_table_key_is_found: "split-by-the-table-key",
    shelved_with_its_partition_is_found: "shelved-with-its-partition",
    siblings_by_clock_is_found: "siblings-by-clock",
    version_vector_starts_again_is_found: "version-vector-starts-again",
    forwarded_read_ignores_its_token_is_found: "forwarded-read-ignores-its-token",
    token_of_a_lost_disk_is_believed_is_found: "token-of-a-lost-disk-is-believed",
    read_passes_on_nothing_is_found: "read-passes-on-nothing",
    delete_passes_on_nothing_is_found: "delete-passes-on-nothing",
    written_before_its_session_is_found: "written-before-its-session",
    trimmed_is_forgotten_is_found: "trimmed-is-forgotten",
    one_owner_counts_as_a_majority_is_found: "one-owner-counts-as-a-majority",
    own_sibling_is_overwritten_is_found: "own-sibling-is-overwritten",
    unheld_is_forgotten_is_found: "unheld-is-forgotten",
    retired_too_early_is_found: "retired-too-early",
    leader_replies_alone_is_found: "leader-replies-alone",
    clocks_are_not_asked_is_found: "clocks-are-not-asked",
    a_hello_taken_though_it_was_meant_for_another_is_found: "hello-for-another",
    equal_timestamps_decided_by_arrival_order_are_found: "ties-by-arrival",
    a_node_that_lost_its_records_and_claims_them_is_found: "lost-disk-keeps-its-id",
    an_old_owner_that_deletes_too_early_is_found: "deleted-before-the-ack",
    an_ex_owner_that_takes_older_requests_is_found: "older-epoch-accepted",
    a_node_that_cannot_refute_its_death_is_found: "dead-cannot-refute",
    an_acknowledgement_counted_twice_is_found: "twice",
    an_answer_counted_for_another_replica_is_found: "anybody-s-answer",
    a_time_out_reported_as_success_is_found: "time-out-is-success",
    a_read_that_returns_before_its_quorum_is_found: "first-answer-read",
    a_reader_answered_before_the_repair_is_found: "no-write-back",
    a_repair_with_the_older_value_is_found: "repair-older",
    a_write_not_stamped_past_what_it_met_is_found: "not-past-newer",
    an_answer_that_leaves_before_what_it_says_is_kept_is_found: "said-before-it-is-kept",
    a_read_that_shows_what_is_not_kept_yet_is_found: "read-before-it-is-kept",
    a_write_under_a_layout_that_most_owners_do_not_know_is_found: "written-unsealed",
    a_write_of_all_that_takes_effect_twice_is_found: "unanimity-ignored",
    a_reader_answered_after_half_a_repair_is_found: "repaired-by-one",
    a_command_that_waits_for_the_silent_is_found: "waits-for-the-silent",
    a_command_that_is_begun_too_late_is_found: "begun-too-late",
    a_command_that_is_never_forgotten_is_found: "never-forgotten",
    an_older_record_put_over_a_newer_one_is_found: "late-wins",
    a_tombstone_read_as_nothing_is_found: "tombstone-is-nothing",
    an_expired_record_that_is_served_is_found: "expired-served",
    a_clock_that_is_believed_alone_is_found: "one-clock-is-believed",
    a_stamp_given_twice_is_found: "same-stamp",
    a_node_trusted_with_what_it_lost_is_found: "trusted-at-once",
    a_recovering_replica_that_acknowledges_is_found: "blank-counts",
    a_replica_trusted_one_source_too_early_is_found: "fill-one-short",
    a_replica_copied_in_part_and_trusted_is_found: "one-page-is-all",
    a_node_that_stays_suspect_is_found: "suspect-for-ever",
    a_checksum_that_is_not_looked_at_is_found: "checksum",
    a_question_never_asked_again_is_found: "failure-is-last",
    a_node_forgotten_for_ever_is_found: "forgotten-unseen",
    a_watch_from_a_version_that_is_gone_is_found: "gone-goes-on",
    a_pod_lost_between_two_slices_is_found: "moved-is-lost",
    a_node_that_gossip_buries_alive_is_found: "dead-for-ever",
    gossip_that_nobody_has_signed_is_found: "unsigned",
    a_lease_that_is_not_granted_anew_is_found: "lease-not-renewed",
    a_watch_that_begins_one_revision_late_is_found: "watch-one-late",
    a_session_in_which_nobody_registers_is_found: "not-registered-again",
    a_watch_that_a_new_connection_lacks_is_found: "watch-not-set-again",
    lower_ballot_accepted_is_found: "lower-ballot-accepted",
    promise_before_disk_is_found: "promise-before-disk",
    ballot_survives_time_out_is_found: "ballot-survives-time-out",
    decided_dropped_by_next_is_found: "decided-dropped-by-next",
    acceptor_counts_before_it_has_state_is_found: "acceptor-counts-before-it-has-state",
    acceptors_replaced_by_empty_ones_is_found: "acceptors-replaced-by-empty-ones",
    register_deleted_before_all_know_is_found: "register-deleted-before-all-know",
    failed_compare_skips_accept_is_found: "failed-compare-skips-accept",
    repair_copies_value_not_ballot_is_found: "repair-copies-value-not-ballot",
    read_returns_accepted_is_found: "read-returns-accepted",
    copied_acceptance_counts_is_found: "copied-acceptance-counts",
    retried_change_counts_twice_is_found: "retried-change-counts-twice",
    lock_expires_by_a_fast_clock_is_found: "lock-expires-by-a-fast-clock",
    read_ignores_undecided_is_found: "read-ignores-undecided",
    ended_change_runs_is_found: "ended-change-runs",
    proposer_trusts_old_copy_is_found: "proposer-trusts-old-copy",
    previous_is_not_applied_is_found: "previous-is-not-applied",
    proposer_skips_the_check_is_found: "proposer-skips-the-check",
    mixed_change_takes_a_version_is_found: "mixed-change-takes-a-version",
    checked_fence_is_not_kept_is_found: "checked-fence-is-not-kept",
    receipts_are_not_reported_is_found: "receipts-are-not-reported",
    undecided_is_not_finished_is_found: "undecided-is-not-finished",
    slots_without_their_ballot_is_found: "slots-without-their-ballot",
    promise_falls_is_found: "promise-falls",
    accepts_below_promise_is_found: "accepts-below-promise",
    accepting_is_no_promise_is_found: "accepting-is-no-promise",
    accepted_untold_is_found: "accepted-untold",
    said_before_kept_is_found: "said-before-kept",
    accepted_is_not_kept_is_found: "accepted-is-not-kept",
    promise_not_read_again_is_found: "promise-not-read-again",
    first_accepted_stays_is_found: "first-accepted-stays",
    one_vote_too_many_is_found: "one-vote-too-many",
    told_a_ring_once_is_found: "told-a-ring-once",
    strangers_are_missed_is_found: "strangers-are-missed",
    settles_before_shards_say_is_found: "settles-before-shards-say",
    half_is_a_majority_is_found: "half-is-a-majority",
    settles_on_an_old_word_is_found: "settles-on-an-old-word",
    an_own_copy_that_counts_unkept_is_found: "own-copy-counts-unkept",
    what_is_kept_first_taken_for_all_is_found: "kept-with-the-first",
    older_records_that_replace_newer_ones_on_the_disk_are_found: "older-on-the-disk",
    a_restarted_node_that_nobody_fills_is_found: "restarted-and-not-filled",
    a_partition_that_counts_though_its_disk_lost_it_is_found: "lost-partition-counts",
    what_was_copied_and_is_not_on_the_disk_is_found: "copied-and-not-on-disk",
    complete_before_it_is_is_found: "complete-before-it-is",
    evicted_is_left_out_is_found: "evicted-is-left-out",
    loaded_replaces_newer_is_found: "loaded-replaces-newer",
    own_miss_is_forgotten_is_found: "own-miss-is-forgotten",
    pinned_for_ever_is_found: "pinned-for-ever",
    deposed_and_taken_back_is_found: "deposed-and-taken-back",
    taken_back_on_an_old_word_is_found: "taken-back-on-an-old-word",
    settles_too_early_is_found: "settles-too-early",
    same_layout_for_another_node_is_found: "same-layout-for-another-node",
    voters_stay_as_they_were_is_found: "voters-stay-as-they-were",
    joined_one_short_is_found: "joined-one-short",
    old_copies_count_is_found: "old-copies-count",
    leads_at_once_is_found: "leads-at-once",
    touch_not_compared_is_found: "touch-not-compared",
    offered_is_given_is_found: "offered-is-given",
    one_confirms_for_all_is_found: "one-confirms-for-all",
    missed_for_good_is_found: "missed-for-good",
    misses_are_forgotten_is_found: "misses-are-forgotten",
    pages_are_never_given_up_is_found: "pages-are-never-given-up",
    arrival_unsaid_is_found: "arrival-unsaid",
    goes_only_at_a_bare_majority_is_found: "goes-only-at-a-bare-majority",
    cut_off_is_alive_is_found: "cut-off-is-alive",
    forwarded_twice_is_found: "forwarded-twice",
    silent_means_not_done_is_found: "silent-means-not-done",
    chooses_the_next_stamp_itself_is_found: "chooses-the-next-stamp-itself",
    old_layout_only_is_found: "old-layout-only",
    read_in_one_layout_is_found: "read-in-one-layout",
    read_by_the_deposed_is_found: "read-by-the-deposed",
    read_not_sent_along_is_found: "read-not-sent-along",
    stamped_without_a_layout_is_found: "stamped-without-a-layout",
    no_spare_is_asked_is_found: "no-spare-is-asked",
    bytes_not_given_back_is_found: "bytes-not-given-back",
    clients_are_kept_is_found: "clients-are-kept",
    touch_undoes_a_write_is_found: "touch-undoes-a-write",
    swept_too_early_is_found: "swept-too-early",
    tries_again_in_vain_is_found: "tries-again-in-vain",
    goes_unnoticed_is_found: "goes-unnoticed",
    says_the_same_again_is_found: "says-the-same-again",
    recovers_without_need_is_found: "recovers-without-need",
    the_lost_go_on_voting_is_found: "the-lost-go-on-voting",
    places_go_by_seat_is_found: "places-go-by-seat",
    cut_off_is_not_offered_is_found: "cut-off-is-not-offered",
    tombstone_goes_when_reachable_have_it_is_found: "tombstone-goes-when-reachable-have-it",
    one_round_is_all_is_found: "one-round-is-all",
    touch_not_in_the_tree_is_found: "touch-not-in-the-tree",
    fence_is_ignored_is_found: "fence-is-ignored",
    obsolete_is_taken_is_found: "obsolete-is-taken",
    leftovers_stay_is_found: "leftovers-stay",
    same_page_is_empty_is_found: "same-page-is-empty",
    watermark_before_the_pages_is_found: "watermark-before-the-pages",
    touch_revives_is_found: "touch-revives",
    full_is_asked_again_is_found: "full-is-asked-again",
    serves_and_denies_it_is_found: "serves-and-denies-it",
    hint_dropped_at_replacement_is_found: "hint-dropped-at-replacement",
    hint_deleted_when_sent_is_found: "hint-deleted-when-sent",
    hint_counted_as_strict_is_found: "hint-counted-as-strict",
    hint_during_handoff_is_found: "hint-during-handoff",
    fence_passes_hints_is_found: "fence-passes-hints",
    hint_below_the_fence_is_found: "hint-below-the-fence",
    evicted_without_a_tombstone_is_found: "evicted-without-a-tombstone",
    evicts_beyond_the_cache_is_found: "evicts-beyond-the-cache",
}

/// The path of a bug's saved shrunk schedule.
fn kept(name: &str) -> PathBuf {
    let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join("schedules").join("planted");
    kept.join(format!("{name}.schedule"))
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn each_schedule_that_is_kept_still_shows_its_bug() {
    for bug in planted::alive() {
        let found = garden().replay(Some(bug.name), &kept(bug.name)).unwrap();
        let is_shown = found.as_deref().is_some_and(|checker| bug.checkers.contains(&checker));
        assert!(is_shown, "the schedule of {} shows {found:?}", bug.name);
    }
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn a_led_write_that_ignores_the_fence_of_a_check_is_seen() {
    let regressions = Path::new(env!("CARGO_MANIFEST_DIR")).join("schedules").join("regressions");
    let schedule = regressions.join("led-write-below-a-check.schedule");
    let found = garden().replay(Some("fence-is-ignored"), &schedule).unwrap();
    assert_eq!(found.as_deref(), Some("registers"));
}

#[test]
fn each_schedule_that_is_kept_is_silent_where_its_bug_is_not() {
    for bug in planted::alive() {
        let text = std::fs::read_to_string(kept(bug.name)).unwrap();
        let schedule = schedule::read(&Store::default(), &text).unwrap();
        let violation = run::run(&Store::default(), &schedule.plan).violation;
        assert_eq!(violation, None, "{}", bug.name);
    }
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn a_garden_with_no_bug_in_it_is_silent() {
    let Crop { seeds, found, .. } = garden().run(None, 500_000, 2_000, None).unwrap();
    assert_eq!((seeds, found), (2_000, None));
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn a_bug_that_does_not_exist_is_refused() {
    let refused = garden().run(Some("no-such-bug"), 0, 1, None).unwrap_err();
    assert!(refused.contains("there is no planted bug"), "{refused}");
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn two_thousand_seeds_are_silent() {
    let output = swarm(&["1000000", "2000"]);
    let found = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{found}");
    println!("{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn a_promise_that_one_replica_cannot_keep_is_seen_to_be_broken() {
    let output = swarm(&["0", "1000", "--weak"]);
    assert_eq!(output.status.code(), Some(1), "nobody noticed");
}
