//! The marks: one for each rare branch, with a name and a sentence.

use std::fmt;

macro_rules! marks {
    ($(#[$reached_doc:meta])* reached { $($mark:ident $name:literal $sentence:literal;)* }
     switched { $($switch:ident $switch_name:literal $switch_sentence:literal;)* }) => {
        $(#[$reached_doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Mark {
            $(#[doc = $sentence] $mark,)*
            $(#[doc = $switch_sentence] $switch,)*
        }

        impl Mark {
            /// Every mark.
            pub const ALL: &[Self] = &[$(Self::$mark,)* $(Self::$switch,)*];
            /// The marks of branches that are taken only when a simulation switches them on.
            pub const SWITCHES: &[Self] = &[$(Self::$switch,)*];

            /// Its name, as in reports and schedules.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$mark => $name,)*
                    $(Self::$switch => $switch_name,)*
                }
            }

            /// A description of the branch.
            #[must_use]
            pub fn sentence(self) -> &'static str {
                match self {
                    $(Self::$mark => $sentence,)*
                    $(Self::$switch => $switch_sentence,)*
                }
            }
        }
    };
}

marks! {
    /// A rare branch.
    reached {
        // Changes.
        ProposerOutbid "proposer-outbid" "A proposer meets a higher ballot, and gives up its own.";
        UndecidedFinished "undecided-finished" "A new proposer finishes a batch that another has left.";
        UndecidedDropped "undecided-dropped" "An acceptor drops a batch without knowing its fate.";
        AcceptorBehind "acceptor-behind" "An acceptor is sent the records of the batch before.";
        BatchWithdrawn "batch-withdrawn" "A batch that too few accept is replaced by an empty one.";
        ChangeRanBefore "change-ran-before" "A change is answered from its receipt.";
        ChangeRunAgain "change-run-again" "A check brings a newer record, and a change runs again.";
        ChangeDetours "change-detours" "A change is handed to an owner that is not the primary.";
        ChangeHoldsFence "change-holds-fence" "An undecided change holds back a collection.";
        ExpiryWaits "expiry-waits" "A change waits until a majority of clocks has passed an expiry.";
        ScanWaits "scan-waits" "A change that scans waits for a copy, or for the next batch.";
        ReadSettles "read-settles" "A read meets an undecided change, and has a batch decided first.";
        // Coordinators.
        AdmissionFull "admission-full" "A command is refused for want of room.";
        SpareRead "spare-read" "A read turns to a spare replica because one is late.";
        ReadFailedOver "read-failed-over" "A read turns to another replica because one failed.";
        ReadOutOfReach "read-out-of-reach" "Too few replicas are left for a read.";
        RepairBegun "repair-begun" "Replicas differ, and the stale ones are brought up to date.";
        RepairFetchedMore "repair-fetched-more" "What a repair fetches does not fit one answer.";
        RepairSourceForgot "repair-source-forgot" "The source of a repair has lost what it had shown.";
        ReadAfterRepair "read-after-repair" "No replica held all that was read, and all are read again.";
        RepairFailed "repair-failed" "A repair loses a replica, and the read fails.";
        WriteAgain "write-again" "A write that met something newer is stamped past it.";
        WriteMetRecovering "write-met-blank" "A recovering replica keeps a write and does not count.";
        WriteOutOfReach "write-out-of-reach" "Too few replicas are left for a write.";
        LeadWhileRecovering "lead-blank" "A recovering replica cannot lead a write, which goes to all again.";
        LeadPastHeld "lead-past-held" "What the primary writes is stamped past what it holds.";
        ReplicationOutOfReach "replication-out-of-reach" "Too few replicas take what was led.";
        ForwardElsewhere "forward-elsewhere" "A forwarded command is tried at another owner.";
        ForwardLost "forward-lost" "A forwarded write is lost, and nobody knows what came of it.";
        ForwardStampedAgain "forward-stamped-again" "A forwarded write met something newer than its stamp.";
        ForwardNobody "forward-nobody" "No owner is left to forward a command to.";
        ForwardLate "forward-late" "A forwarded command arrives when nobody waits for it any more.";
        ForwardTwice "forward-twice" "A forwarded command arrives while it is under way.";
        AnswerLate "answer-late" "An answer comes after its command has ended.";
        Sealing "sealing" "Owners are asked whether they know a new layout before the first write under it.";
        SilentLeftBehind "silent-left-behind" "A command goes on without replicas that are silent.";
        NotLinkedYet "not-linked-yet" "A node that has just started has no link yet to who is asked.";
        LinkLostUnderWay "link-lost-under-way" "A link breaks while commands wait for the peer.";
        TimedOut "timed-out" "The time of a command is up.";
        Abandoned "abandoned" "A command is abandoned while it is under way.";
        Parked "parked" "A command that the ring made fail waits to be tried again.";
        ParkedAgain "parked-again" "A command that was tried again fails and waits once more.";
        JointWrite "joint-write" "A write needs its quorum in two layouts.";
        JointRead "joint-read" "A read needs its quorum in two layouts.";
        RetriedWrite "retried-write" "A write is sent again as it was.";
        ReadBegunAnew "read-begun-anew" "The ring changes under a read, which begins anew.";
        DeposedUnderWay "deposed-under-way" "A primary is relieved before what it led is held by enough.";
        WriteOfLaterLayout "write-of-later-layout" "A write meets one of a layout that its node does not know.";
        // Replicas and clocks.
        RecoveringAsked "blank-asked" "A recovering replica is asked and refuses to count.";
        RecoveringCounts "blank-counts" "A recovering replica counts for a write that nothing it has lost can hide.";
        Superseded "superseded" "A replica holds something newer than what it is to write.";
        OlderIgnored "older-ignored" "A record arrives that is older than what is held.";
        NotCredible "not-credible" "A record is refused because nobody can have stamped it so.";
        Swept "swept" "An expired record becomes a tombstone.";
        ClockFarBehind "clock-far-behind" "A stamp is a second or more ahead of the wall clock.";
        CountsForFewer "counts-for-fewer" "A command is for so many owners that its replica is not whole for yet.";
        AppPanicked "app-panicked" "An app panics on a command, and nothing of it is kept.";
        // The exchange, and the collection of tombstones.
        TreeDescended "tree-descended" "A pull compares the children of a branch.";
        RecordPulled "record-pulled" "A pull fetches a record that its replica lacked.";
        WriteFenced "write-fenced" "A write is below the fence.";
        FencedInPart "fenced-in-part" "A write that needs all replicas is below the fence of some.";
        TombstoneCollected "tombstone-collected" "A tombstone is removed.";
        ObsoleteIgnored "obsolete-ignored" "An old record arrives for a key that has no record any more.";
        ObsoleteRemoved "obsolete-removed" "A replica removes a leftover record that a complete owner lacks.";
        MemoryFull "memory-full" "A replica refuses a write for lack of memory.";
        // Sloppy quorums.
        SloppyTakenOver "sloppy-taken-over" "A sloppy write goes from the client's node straight to all owners.";
        FallbackAsked "fallback-asked" "A sloppy write turns to a node that is no owner.";
        HintStored "hint-stored" "A fallback stores a hint.";
        HintRefused "hint-refused" "A fallback refuses a hint because of its window or its bytes.";
        HintHoldsFence "hint-holds-fence" "A fence waits because a fallback has hints.";
        KeyEvicted "key-evicted" "A key of a cache is evicted.";
        // Evicted values.
        CacheMiss "cache-miss" "A request waits for values from the disk.";
        LoadOutdated "load-outdated" "A value comes from the disk that is in memory by now, or replaced.";
        LoadFailed "load-failed" "A request is refused because the disk does not give a value back.";
        LoadUnwanted "load-unwanted" "Nobody waits any more for a command whose values are loaded.";
        DiskBehind "disk-behind" "A write is refused because too much waits for the disk.";
        // Recovering.
        FilledAsNew "filled-as-new" "Replicas take themselves for those of a new cluster.";
        FillPageGivenUp "fill-page-given-up" "A page is given up because its owner is silent.";
        FillPageLost "fill-page-lost" "A page is lost with its link.";
        FillManyPages "fill-many-pages" "A replica is copied in more than one page.";
        // Effects of a new ring.
        SealedRefusal "sealed-refusal" "A request is refused because the partition was laid out anew.";
        Joined "joined" "A replica that is to own a partition has copied enough of its owners.";
        JoinVerifiedNews "join-verified-news" "A verifying pass still brings something new.";
        LeadTakenOver "lead-taken-over" "A primary has copied what the one before had acknowledged.";
        SourceBusy "source-busy" "Data is not handed over because clients' commands go first.";
        DrainOffered "drain-offered" "An owner lacks something that a node holds which is none.";
        Drained "drained" "A table is dropped because all owners hold what is in it.";
        OwnerMissed "owner-missed" "An owner may have missed a write that was acknowledged.";
        OwnerRepaired "owner-repaired" "An owner that missed writes holds all that was acknowledged.";
        DrainStopped "drain-stopped" "A node is to own again what it was about to drop.";
        // Rings.
        ProposedAgain "proposed-again" "A ring is proposed again since too few voters answered.";
        ProposedAnothers "proposed-anothers" "A proposer finds what another one may have decided.";
        LearntLate "learnt-late" "A ring is learnt without those between it and the one before.";
        RingRedirected "ring-redirected" "A move goes on without one of those it was to reach.";
        PrimaryDeposed "primary-deposed" "A primary is down, and others take its place.";
        Evicted "evicted" "A member that was down for too long is left out.";
        // Membership.
        PeerSuspect "peer-suspect" "A peer becomes suspect.";
        PeerDown "peer-down" "A silent peer is taken for down though its link stands.";
        PeerBack "peer-back" "A peer that was suspect or down answers again.";
        AnswerOverDeadLink "answer-over-dead-link" "An answer is heard of a peer whose link broke.";
        Overslept "overslept" "The node itself has not listened for longer than makes suspect.";
        ChangePaused "change-paused" "A change waits for a switch of shape.";
        SwitchPutOff "switch-put-off" "A pause ends without its switch.";
        Regrouped "regrouped" "A shard gives its records to other partitions.";
        PlannedAnew "planned-anew" "A command gets another plan, since its namespace has changed.";
    }
    switched {
        RefuseAsIfFull "refuse-as-if-full" "A command is refused as if there were no room.";
        SpareReadAtOnce "spare-read-at-once" "A read asks a spare replica at once.";
        RepairForNothing "repair-for-nothing" "A replica is repaired that lacks nothing.";
        LinkThoughtLost "link-thought-lost" "A link is taken as lost that stands.";
        ReadRefused "read-refused" "A replica refuses to be read, as if it were not ready.";
        PageCutShort "page-cut-short" "An answer of many records ends after the first.";
        PageThrownAway "page-thrown-away" "A page that arrived is taken as lost.";
        HandoverPutOff "handover-put-off" "An owner is too busy for a former owner, whose records grow stale.";
        SourceThoughtBusy "source-thought-busy" "A node hands no data over, as if it were busy.";
        PeerThoughtSuspect "peer-thought-suspect" "A peer is suspected that answers.";
        ProposedOutOfTurn "proposed-out-of-turn" "A ring is proposed by one whose turn it is not.";
        EvictedEarly "evicted-early" "Memory is taken to be short: a cache evicts keys, and tombstones do not wait for a member that is down.";
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_marks_have_one_name() {
        let names: BTreeSet<_> = Mark::ALL.iter().map(|mark| mark.name()).collect();
        assert_eq!(names.len(), Mark::ALL.len());
    }

    #[test]
    fn marks_stand_in_their_own_order() {
        assert!(Mark::ALL.is_sorted());
        assert!(Mark::SWITCHES.iter().all(|mark| Mark::ALL.contains(mark)));
    }

    #[test]
    fn every_mark_says_what_happens() {
        assert!(Mark::ALL.iter().all(|mark| mark.sentence().ends_with('.')));
    }
}
