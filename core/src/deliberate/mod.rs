//! Deliberate bugs, to test the tests. Each breaks one rule, and some test must notice it.
//!
//! They exist only with the cargo feature `deliberate-bugs`, which only the tests of the tests switch on.
//! Without it, [`is_on`] is a constant `false`, and the compiler removes the code behind it. With it, a
//! process can have one bug at a time: the one that the environment names when [`is_on`] is first called, or
//! the one that [`switch_on`] names.

macro_rules! bugs {
    ($($(#[$doc:meta])* $bug:ident,)+) => {
        /// The rules that can be broken. `docs/testing.md` says which test notices each.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Bug {
            $($(#[$doc])* $bug,)+
        }

        #[cfg(feature = "deliberate-bugs")]
        impl Bug {
            pub const ALL: &[Bug] = &[$(Bug::$bug,)+];
        }
    };
}

bugs! {
    // The journal and its checkpoint.
    /// A barrier ends without a sync: a power cut loses what was acknowledged.
    SkipTheSync,
    /// A failed sync counts as done. This is the mistake of a program that tries again: the system reports
    /// the second sync as a success.
    PassOverAFailedSync,
    /// A segment that is used again keeps its salt, so what is left of its earlier use looks valid.
    SameSaltAfterRecycling,
    /// A segment is used again before the entries that were moved out of it are synced in the checkpoint.
    ReleaseBeforeTheCheckpointIsSynced,
    /// Entries are moved too early. Some are left out because later records replace them, and
    /// those are not durable yet.
    MoveBeforeTheRestIsDurable,
    /// Entries that were overwritten stay in the checkpoint.
    KeepTruncatedInTheCheckpoint,
    /// A damaged batch counts as the torn end of the journal, even if valid ones follow.
    TakeDamageForATornEnd,

    // The directory and the snapshot store.
    /// A copy of a data directory takes the place of the original, although that is still running.
    LetACopyIn,
    /// A node that a member has told that its directory is rolled back goes on voting.
    VoteAfterARollback,
    /// A node whose directory is marked as rolled back or copied starts again.
    StartWithAMarkedDirectory,
    /// A node is believed to be whoever it says it is, whatever its certificate says.
    BelieveAnyClaim,
    /// A node that is no member of a group may change it with a control request.
    ObeyAnyNode,
    /// A node that claims a raft id that the group has not assigned may propose, read, and get the state.
    ServeAnyRaftId,
    /// Such a node may also displace a leader that is alive.
    FollowAnyRaftId,
    /// A connection whose handshake began before its key was revoked is accepted.
    FinishAHandshakeWithARevokedKey,
    /// The boot counter stays the same when a directory is opened again, so ids are used twice.
    KeepTheBootCounter,
    /// A received snapshot is announced before its body is durable.
    AnnounceASnapshotBeforeItIsDurable,
    /// When a transfer is interrupted, what has arrived of the snapshot is deleted.
    DeleteWhatHasArrived,
    /// After a restart, blocks that no snapshot names are used without being checked.
    TrustBlocksFoundAtTheStart,
    /// What could not be deleted stays until the next snapshot, which a quiet group never takes.
    LeaveWhatCouldNotBeDeleted,
    /// A block is not checked against its name when it is read.
    ReadDamagedBlocks,
    /// A block is deleted with the first of the snapshots that use it.
    DeleteASharedBlock,

    // Backups.
    /// The manifest of a backup is written before its blocks are durable.
    NameBlocksBeforeTheyAreDurable,
    /// A backup is reported as removed before the removal is durable.
    RemoveABackupWithoutASync,
    /// A group that was interrupted while it formed goes on without the backup that `restore_from` names.
    ForgetTheBackupAtARestart,

    // Persistence of the replica.
    /// Votes and acknowledgements of appends are sent before they are durable.
    AcknowledgeBeforeTheBarrier,
    /// A single voter sends messages of a new term to its learners before the term is durable.
    TellOfATermBeforeItIsDurable,
    /// A replica that restarts votes a second time in a term.
    ForgetTheVote,
    /// A replica that restarts goes back to the term of its last entry.
    ForgetTheTerm,
    /// A leader counts an entry as committed once it is on its own disk, and completes the call.
    CommitWithoutAQuorum,
    /// A leader stays although its disk hangs or is full, or its machine applies nothing.
    KeepASickLeader,
    /// Leadership is offered to a member whatever it reports, and however often it has not taken over.
    OfferLeadershipBlindly,
    /// A member whose state machine has failed never compacts its log.
    KeepTheLogOfAFailedMachine,
    /// For every heartbeat response, a lagging member is sent all the entries that it lacks.
    HeedEveryAnswer,
    /// The commit index of a heartbeat is trusted, even if it is beyond the end of the log.
    TrustACommitBeyondTheLog,

    // Configurations.
    /// At the start, configuration entries after the last recorded membership are ignored.
    ForgetTheConfigurationAtRestart,
    /// A replica that restarts with entries but without their commit index is two configurations behind its log.
    TrustTheRecordedCommitIndex,
    /// A snapshot replaces the log, but not the membership.
    LoseTheMembershipOfASnapshot,
    /// After a restart, the votes of learners count.
    CountTheVotesOfLearners,
    /// After a restart, the old half of a joint configuration does not vote.
    ForgetTheOldHalf,
    /// A joint configuration is never left.
    StayInTheJointConfiguration,
    /// The membership changes although most of the new voters are away, or lack the log.
    CountVotersThatAreAway,
    /// A member counts as ready for a change of the voters although its state machine lacks the state.
    PromoteAVoterWithoutState,
    /// The timeout of a change does not run although no new voter makes progress.
    ExtendTheTimeoutOfAnyChange,
    /// A change of the voters succeeds while the new voters still need the old ones to elect a leader.
    SucceedBeforeTheVotersKnow,
    /// The old member of a node that was emptied is removed before the new one has its vote.
    RemoveBeforeTheReturn,
    /// A voter gets no messages once its node has a newer member, although its own directory is back.
    IgnoreTheOlderMemberOfANode,
    /// One node that was recovered by mistake stops the others.
    StopForAMistakenRecovery,
    /// A member that has had no leader for long goes on although the group was recovered without it.
    TakeAnyPastLeaderForLife,
    /// An emptied founder goes on with its second group although the leader of the first one lists it.
    ServeASecondFormation,
    /// A replica whose state machine has failed does not vote any more.
    StopVotingWithTheMachine,
    /// A member keeps the state into which it has applied an entry that the group skips.
    KeepAStateWithASkippedEntry,
    /// A machine that is still opening when the group skips an entry is taken not to have applied it.
    TrustAMachineThatOpens,
    /// A member that has failed at a skipped entry starts from a snapshot that it once received of a member that applied it.
    StartFromASnapshotWithASkippedEntry,
    /// A member gets a snapshot from before the group was recovered, or skipped an entry.
    SendASnapshotFromBeforeARepair,
    /// A recovery ignores the configuration entries at the end of the log.
    RecoverWithAnOldMembership,
    /// A program that is too old for its group takes a snapshot, and goes on from there.
    IgnoreTheVersionOfASnapshot,
    /// A new member gets a raft id that a removed one had.
    ReuseRaftIds,
    /// A node that has forgotten a group takes its old raft id again, without its votes and entries.
    ForgetWithoutATombstone,
    /// Messages for an earlier incarnation of the node are accepted.
    IgnoreTheIncarnation,
    /// An initial member votes before it knows that all others have stored the incarnations of all. A member
    /// could be wiped then, and vote again.
    FormBeforeAllHaveStoredAll,
    /// A node runs with only itself as initial member, although its group has others. If its directory is emptied, it forms a
    /// second group.
    GrowFromAListOfOne,
    /// A new group begins at version 0 of the state machine, even with the backup of a later one.
    BeginAtVersionZero,

    // The state machine and its snapshots.
    /// After a restart, the machine gets an entry that it has applied already.
    ApplyTwiceAfterARestart,
    /// After a restart, the machine does not get an entry that it lacks.
    SkipAnEntryAfterARestart,
    /// A snapshot is recorded at the index of the last committed entry, although the
    /// machine has been handed fewer.
    DateASnapshotAhead,
    /// A state machine that blocks a thread makes other machines wait for it.
    LetABlockedMachineStopTheOthers,
    /// The log is compacted beyond the entries that the machine has been handed.
    CompactBeyondTheApplied,
    /// A machine that lost its state continues from a snapshot that ends before its log begins.
    GoOnFromAnOldState,
    /// A state that another member has offered is restored although a newer snapshot has replaced the log since.
    RestoreAnOldOffer,
    /// An on-disk state machine keeps a state of another history, if the log grows past its index while it opens.
    AdoptAForeignState,
    /// A member that lost its state refuses a snapshot that was taken before it joined.
    RefuseStateFromBeforeItJoined,
    /// The log that a peer needs after its snapshot is compacted during the transfer.
    DropThePinOfASnapshot,
    /// A received snapshot is recorded as restored before the machine has restored it.
    RecordARestoreBeforeItIsDone,

    // Calls.
    /// Proposals of all boots of a replica have the same ids.
    ReuseProposalIds,
    /// Reads of all boots of a replica have the same ids.
    ReuseReadIds,
    /// A read that is asked for again reaches raft-rs under the same context.
    ReuseReadContexts,
    /// A leader appends proposals again that a follower sent twice, because it had lost its connection.
    AppendWhatWasSentAgain,
    /// A proposal that ran out of time is reported as rejected, although it may still be applied.
    RejectWhatIsUnknown,
    /// When an entry is applied, pending proposals of the same term are proposed again. Only those of earlier
    /// terms are certain never to be applied.
    ProposeAgainWhatMayBeApplied,
    /// The result of an entry completes the call of another one.
    AnswerAnotherCall,
    /// Proposals that a new leader has overwritten are not proposed again, and their calls never complete.
    LoseWhatWasOverwritten,
    /// The bytes of pending proposals are not bounded.
    AdmitAnyBytes,
    /// A read is answered before the machine has applied up to the read index.
    AnswerReadsBeforeTheApply,
    /// A leader gives a read index before it has committed an entry of its term.
    ReadBeforeACommitInTheTerm,
    /// A leader gives a read index without asking a quorum whether it still leads.
    ReadWithoutAQuorum,
}

#[cfg(not(feature = "deliberate-bugs"))]
#[inline(always)]
pub(crate) const fn is_on(_: Bug) -> bool {
    false
}

#[cfg(feature = "deliberate-bugs")]
pub use switch::{reached, switch_off, switch_on};

#[cfg(feature = "deliberate-bugs")]
pub(crate) use switch::is_on;

#[cfg(feature = "deliberate-bugs")]
mod switch {
    use std::io::Write;
    use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
    use std::sync::Once;

    use super::Bug;

    /// The environment variable with the name of the bug that is on from the start of the process.
    const VARIABLE: &str = "LIBRAFT_DELIBERATE_BUG";
    const NONE: usize = usize::MAX;

    static ENVIRONMENT: Once = Once::new();
    static ON: AtomicUsize = AtomicUsize::new(NONE);
    static REACHED: AtomicU64 = AtomicU64::new(0);

    /// Whether to break the rule here and now. Ask this last in a condition, and only where the answer makes
    /// a difference: every `true` is counted.
    pub(crate) fn is_on(bug: Bug) -> bool {
        ENVIRONMENT.call_once(obey_environment);
        if ON.load(Ordering::Relaxed) != bug as usize {
            return false;
        }
        if REACHED.fetch_add(1, Ordering::Relaxed) == 0 {
            // Not with `eprintln!`: the test harness would capture it, and the output must show
            // that the bug was reached.
            let _ = writeln!(std::io::stderr(), "deliberate bug reached: {bug:?}");
        }
        true
    }

    /// Switches this bug on, and any other off.
    pub fn switch_on(bug: Bug) {
        ENVIRONMENT.call_once(|| {});
        REACHED.store(0, Ordering::Relaxed);
        ON.store(bug as usize, Ordering::Relaxed);
    }

    pub fn switch_off() {
        ENVIRONMENT.call_once(|| {});
        ON.store(NONE, Ordering::Relaxed);
    }

    /// How often the rule was broken since it was switched on.
    pub fn reached() -> u64 {
        REACHED.load(Ordering::Relaxed)
    }

    fn obey_environment() {
        let Ok(name) = std::env::var(VARIABLE) else { return };
        let bug = Bug::ALL.iter().find(|bug| format!("{bug:?}") == name);
        // With a misspelled name no rule would be broken, and the tests would pass
        // without having proved anything.
        let bug =
            bug.unwrap_or_else(|| panic!("{VARIABLE}={name}: there is no such deliberate bug"));
        ON.store(*bug as usize, Ordering::Relaxed);
    }
}
