//! Deliberate bugs that test the test suite. Each breaks one rule, and some test must detect it.
//!
//! They exist only with the cargo feature `deliberate-bugs`, which is enabled only for that
//! purpose. Without it, [`is_on`] is a constant `false` and the compiler removes the guarded code.
//! With it, a process has at most one bug at a time: the one named in the environment when
//! [`is_on`] is first called, or the one passed to `switch_on`.

macro_rules! bugs {
    ($($(#[$doc:meta])* $bug:ident,)+) => {
        /// The rules that can be broken. The simulator's `tests/deliberate_bugs/table.rs` lists
        /// the test that detects each.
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
    /// A barrier completes without a sync, so a power failure loses acknowledged writes.
    SkipTheSync,
    /// A failed sync counts as successful. This models a program that retries: the OS reports
    /// success for the second sync.
    PassOverAFailedSync,
    /// A recycled segment keeps its salt, so its stale records look valid.
    SameSaltAfterRecycling,
    /// A segment is recycled before the entries moved out of it are synced in the checkpoint.
    ReleaseBeforeTheCheckpointIsSynced,
    /// Entries are moved too early: some are omitted because later records supersede them, but
    /// those records are not durable yet.
    MoveBeforeTheRestIsDurable,
    /// Entries that were overwritten stay in the checkpoint.
    KeepTruncatedInTheCheckpoint,
    /// A corrupt batch is treated as the torn tail of the journal, even if valid batches follow.
    TakeDamageForATornEnd,

    // The directory and the snapshot store.
    /// A copy of a data directory displaces the original, which is still running.
    LetACopyIn,
    /// A node keeps voting after a member has reported that its directory was rolled back.
    VoteAfterARollback,
    /// A node whose directory is marked as rolled back or copied starts again.
    StartWithAMarkedDirectory,
    /// A node's claimed identity is accepted regardless of its certificate.
    BelieveAnyClaim,
    /// A node that is not a member of a group may change it with a control request.
    ObeyAnyNode,
    /// A node with a raft id that the group never assigned may propose, read, and fetch the state.
    ServeAnyRaftId,
    /// Such a node may also displace a live leader.
    FollowAnyRaftId,
    /// A connection whose handshake began before its key was revoked is accepted.
    FinishAHandshakeWithARevokedKey,
    /// The boot counter is not incremented when a directory is reopened, so ids are reused.
    KeepTheBootCounter,
    /// A received snapshot is announced before its body is durable.
    AnnounceASnapshotBeforeItIsDurable,
    /// The partial snapshot of an interrupted transfer is deleted.
    DeleteWhatHasArrived,
    /// After a restart, blocks that no snapshot references are used without verification.
    TrustBlocksFoundAtTheStart,
    /// A failed deletion is not retried until the next snapshot, which an idle group never takes.
    LeaveWhatCouldNotBeDeleted,
    /// A running node does not notice that files of its snapshots were deleted.
    NeverAuditSnapshots,
    /// A block is not checked against its name when it is read.
    ReadDamagedBlocks,
    /// A block is deleted with the first of the snapshots that use it.
    DeleteASharedBlock,

    // Backups.
    /// The manifest of a backup is written before its blocks are durable.
    NameBlocksBeforeTheyAreDurable,
    /// A backup is reported as removed before the removal is durable.
    RemoveABackupWithoutASync,
    /// Increments go on after a skip, although the chain may have the skipped entry or its effect.
    ContinueAChainAfterASkip,
    /// A restore to an index replays the whole increment that has it.
    RestoreBeyondThePoint,
    /// A group that was interrupted during formation continues without its `restore_from` backup.
    ForgetTheBackupAtARestart,
    /// A group forms empty although `backup_to` has backups of it.
    FormBesideBackups,

    // Persistence of the replica.
    /// Votes and acknowledgements of appends are sent before they are durable.
    AcknowledgeBeforeTheBarrier,
    /// A single voter sends messages of a new term to its learners before the term is durable.
    TellOfATermBeforeItIsDurable,
    /// A restarted replica votes a second time in the same term.
    ForgetTheVote,
    /// A restarted replica reverts to the term of its last entry.
    ForgetTheTerm,
    /// A leader keeps leading although its disk hangs or is full, or its state machine is stalled.
    KeepASickLeader,
    /// Leadership is offered to a member regardless of its reported health and of earlier failed
    /// transfers.
    OfferLeadershipBlindly,
    /// A snapshot begins as soon as it is due, even on a leader and on all members at once.
    SaveOutOfTurn,
    /// A member accepts the leadership while a snapshot pauses its state machine.
    LeadWhileSaving,
    /// A member whose state machine has failed never compacts its log.
    KeepTheLogOfAFailedMachine,
    /// A witness drops entries that only its leader has.
    ReleaseWhatOneServerHas,
    /// A learner gets a vote although the witness has not been keeping its log for it.
    PromoteWhomNoWitnessServes,
    /// Every heartbeat response makes the leader resend all entries that a lagging member lacks.
    HeedEveryAnswer,
    /// The commit index of a heartbeat is trusted, even if it is beyond the end of the log.
    TrustACommitBeyondTheLog,

    // Configurations.
    /// At startup, configuration entries after the last recorded membership are ignored.
    ForgetTheConfigurationAtRestart,
    /// A replica that restarts with entries but without their commit index is two configurations
    /// behind its log.
    TrustTheRecordedCommitIndex,
    /// A snapshot replaces the log, but not the membership.
    LoseTheMembershipOfASnapshot,
    /// After a restart, the votes of learners count.
    CountTheVotesOfLearners,
    /// A joint configuration is never left.
    StayInTheJointConfiguration,
    /// The membership changes although most of the new voters are unreachable or lack the log.
    CountVotersThatAreAway,
    /// A member counts as ready for a voter change although its state machine has no state yet.
    PromoteAVoterWithoutState,
    /// A voter change succeeds while the new voters still need the old ones to elect a leader.
    SucceedBeforeTheVotersKnow,
    /// The old member of a wiped node is removed before the new one becomes a voter.
    RemoveBeforeTheReturn,
    /// A voter gets no messages once its node has a newer member, even if its own directory is
    /// back.
    IgnoreTheOlderMemberOfANode,
    /// The source of a recovery leads although another survivor may not have applied the plan.
    LeadBeforeAllAreFenced,
    /// A wiped founder keeps serving its second group although the leader of the first lists it.
    ServeASecondFormation,
    /// A replica stops voting when its state machine fails.
    StopVotingWithTheMachine,
    /// A member keeps its state although it has applied an entry that the group skips.
    KeepAStateWithASkippedEntry,
    /// A state machine that is still opening when the group skips an entry is assumed not to have
    /// applied it.
    TrustAMachineThatOpens,
    /// A member that failed on a skipped entry restarts from a snapshot that it received earlier
    /// from a member that applied the entry.
    StartFromASnapshotWithASkippedEntry,
    /// A member is sent a snapshot that predates a recovery or a skipped entry.
    SendASnapshotFromBeforeARepair,
    /// A recovery ignores the configuration entries at the end of the log.
    RecoverWithAnOldMembership,
    /// A program that is too old for its group accepts a snapshot and continues from it.
    IgnoreTheVersionOfASnapshot,
    /// A new member reuses the raft id of a removed one.
    ReuseRaftIds,
    /// A node that has forgotten a group resumes its old raft id, without its votes and entries.
    ForgetWithoutATombstone,
    /// Messages for an earlier incarnation of the node are accepted.
    IgnoreTheIncarnation,
    /// An initial member votes before it knows that all others have stored every incarnation. A
    /// member could then be wiped and vote again.
    FormBeforeAllHaveStoredAll,
    /// A node runs with itself as the only initial member although its group has other members. If
    /// its directory is wiped, it forms a second group.
    GrowFromAListOfOne,
    /// A new group starts at state machine version 0, even from a backup of a later version.
    BeginAtVersionZero,
    /// A founder that has deleted its replica founds the group again when it gets it back.
    FoundAGroupAgain,
    /// A catalog creates a group empty, although the archive has backups of it.
    CreateBesideBackups,
    /// A catalog creates a group with an id that one of its nodes holds.
    CreateAnIdThatIsHeld,
    /// A catalog that has formed again creates groups beside the nodes of the earlier one.
    CreateBesideASecondCatalog,
    /// A recovery continues the higher of two generations of an id, without asking the operator.
    ChooseTheHigherGeneration,
    /// A catalog forgets a deletion although its note has not reached the archive.
    GiveUpOnANote,
    /// A replica that waits to be added joins an earlier group with the same id.
    JoinAnyGeneration,
    /// A node deletes replicas because of an old state of the catalog, while it replays its log.
    EvictWhileReplaying,
    /// Only the catalog knows that the program has yet to delete the state of a replica.
    EvictWithoutARecord,
    /// A replica that is moved away is deleted before the remaining members have its removal.
    EvictBeforeTheRemoval,

    // The state machine and its snapshots.
    /// After a restart, the state machine receives an entry that it has already applied.
    ApplyTwiceAfterARestart,
    /// After a restart, the state machine misses an entry.
    SkipAnEntryAfterARestart,
    /// A snapshot is recorded at the commit index, although the state machine has not received all
    /// entries up to it.
    DateASnapshotAhead,
    /// A state machine that blocks its thread stalls other state machines.
    LetABlockedMachineStopTheOthers,
    /// A save that returned early, because it was cancelled, counts as a snapshot.
    AcceptACancelledSave,
    /// The log is compacted beyond the last entry passed to the state machine.
    CompactBeyondTheApplied,
    /// A state machine that lost its state resumes from a snapshot that ends before the log begins.
    GoOnFromAnOldState,
    /// A state offered by another member is restored although a newer snapshot has since replaced
    /// the log.
    RestoreAnOldOffer,
    /// An on-disk state machine keeps a state from a different history if the log grows past its
    /// index while it is opening.
    AdoptAForeignState,
    /// A member that lost its state refuses a snapshot that was taken before it joined.
    RefuseStateFromBeforeItJoined,
    /// The log that a peer needs after its snapshot is compacted during the transfer.
    DropThePinOfASnapshot,
    /// A transfer waits for a peer that has fallen silent.
    WaitOnASilentConnection,
    /// The entries from before a restart do not count toward `snapshot_log_bytes`.
    ForgetTheSizeOfTheLog,
    /// A received snapshot is recorded as restored before the state machine has restored it.
    RecordARestoreBeforeItIsDone,

    // The detection of failures.
    /// A follower waits for its election timeout although its leader's host refuses connections.
    TrustALeaderThatIsGone,
    /// Groups keep sleeping when a node that they rely on falls silent.
    SleepThroughSilence,
    /// A replica that wakes counts its partners as just heard, although their nodes are silent.
    ForgetTheSilenceOnWaking,
    /// A sleeping replica misses its next snapshot or comparison.
    SleepThroughTimers,
    /// A follower that is awake does not wake its leader, and times out.
    LetTheLeaderSleep,
    /// Nodes do not notice that they disagree on which groups sleep.
    IgnoreTheDigest,

    // Calls.
    /// A replica reuses proposal ids across restarts.
    ReuseProposalIds,
    /// A replica reuses read ids across restarts.
    ReuseReadIds,
    /// A retried read reaches raft-rs with the same context.
    ReuseReadContexts,
    /// A leader appends proposals that arrive late, after their follower has sent them again.
    AppendWhatWasSentAgain,
    /// A proposal that timed out is reported as rejected, although it may still be applied.
    RejectWhatIsUnknown,
    /// When an entry is applied, pending proposals of the same term are proposed again. Only those
    /// of earlier terms are certain never to be applied.
    ProposeAgainWhatMayBeApplied,
    /// Proposals overwritten by a new leader are not proposed again, so their calls never complete.
    LoseWhatWasOverwritten,
    /// A leader appends more uncommitted bytes than `pending_bytes_max`.
    AdmitAnyBytes,
    /// A read completes before the state machine has applied up to the read index.
    AnswerReadsBeforeTheApply,
    /// A leader returns a read index before it has committed an entry in its term.
    ReadBeforeACommitInTheTerm,
    /// A leader returns a read index without confirming its leadership with a quorum.
    ReadWithoutAQuorum,

    // Clients.
    /// A late attempt of a call counts as new, although the group may have forgotten its key.
    ApplyARetryWhoseKeyHasExpired,
    /// A state on disk continues with its stored idempotency keys, without those of later entries.
    ForgetTheKeysSinceTheSnapshot,
    /// A group that begins with a backup gets the state without the idempotency keys.
    RestoreABackupWithoutItsKeys,
    /// A query runs although its member has got no read index.
    QueryWithoutAReadIndex,
    /// The next request begins although the program has not answered a query yet.
    ApplyBesideAQuery,
    /// A key that comes with other bytes counts as a repetition of its first call.
    AnswerAnotherCallOfAKey,
    /// A state on disk that is behind its stored keys gets the entries that they have withheld.
    ApplyWhatTheKeysHaveWithheld,

    // Requests and effects.
    /// A leader calls `evaluate` although it has not applied all of its log.
    EvaluateAheadOfTheState,
    /// An effect is appended although the log has grown, or the term has changed, since `evaluate`
    /// began.
    AppendAStaleEffect,
    /// The leader's own callers get their results when the effect is appended.
    AnswerBeforeTheEffectCommits,
    /// Two requests with the same idempotency key are evaluated in one batch.
    EvaluateAKeyTwiceInABatch,
    /// The effects that were computed from a skipped entry are applied.
    ApplyWhatFollowsFromASkippedEntry,

    // The store.
    /// A linearizable read of a range returns what the member has applied, without a read index.
    ReadARangeWithoutAReadIndex,
    /// A transaction that fails keeps the changes of its earlier operations.
    KeepHalfATransaction,
    /// A write without an idempotency key is repeated although its outcome is unknown.
    RepeatAWriteWithoutAKey,
    /// A write is reported as rejected although one of its attempts may still be applied.
    RejectAfterAnUnknownAttempt,
    /// A restored snapshot lacks the idempotency keys.
    RestoreWithoutIdempotencyKeys,
    /// A delayed transaction is applied although its idempotency key may have expired meanwhile.
    ApplyAfterTheKeyHasExpired,
    /// Idempotency keys expire after half of their window.
    ExpireKeysEarly,
    /// Compacted versions are freed while a snapshot that needs them is being saved.
    SweepWhatIsPinned,
    /// Watchers keep waiting when a snapshot replaces the state.
    LetWatchersSleepThroughASnapshot,
    /// A lease expires although it was renewed after the leader had decided on its expiry.
    ExpireARenewedLease,
    /// The replicated clock counts the age of a renewal from the tick before it.
    CountTimeFromBeforeARenewal,
    /// The leader records no time, so nothing expires while all nodes keep restarting.
    RestartEveryTimerWithTheNode,
    /// A holder counts its lease from the acknowledgement of a renewal, not from its sending.
    CountALeaseFromTheAcknowledgement,
    /// The leases of a restored snapshot never expire, unless they are renewed again.
    NeverExpireRestoredLeases,
    /// The revision is not raised to the Unix time after a restore or a recovery.
    KeepTheRevisionOfABackup,
    /// Locks are granted at once after a restore or a recovery.
    GrantLocksRightAfterARestore,
    /// A group that an operator starts empty passes for the first with its id.
    StartEmptyWithoutAPredecessor,
    /// The calls, watches and leases of a client continue when it moves to another history.
    ContinueInAnotherHistory,
    /// A client moves to another history although a majority of its own answers.
    LeaveAHistoryThatAnswers,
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
    use std::sync::Once;
    use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

    use super::Bug;

    /// The environment variable that names the bug to enable at process start.
    const VARIABLE: &str = "LIBRAFT_DELIBERATE_BUG";
    const NONE: usize = usize::MAX;

    static ENVIRONMENT: Once = Once::new();
    static ON: AtomicUsize = AtomicUsize::new(NONE);
    static REACHED: AtomicU64 = AtomicU64::new(0);

    /// Whether to break the rule now. Call this last in a condition, and only where the result
    /// changes behavior: every `true` is counted.
    pub(crate) fn is_on(bug: Bug) -> bool {
        ENVIRONMENT.call_once(switch_on_from_environment);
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

    /// Enables this bug and disables any other.
    pub fn switch_on(bug: Bug) {
        ENVIRONMENT.call_once(|| {});
        REACHED.store(0, Ordering::Relaxed);
        ON.store(bug as usize, Ordering::Relaxed);
    }

    pub fn switch_off() {
        ENVIRONMENT.call_once(|| {});
        ON.store(NONE, Ordering::Relaxed);
    }

    /// How often the rule was broken since the bug was enabled.
    pub fn reached() -> u64 {
        REACHED.load(Ordering::Relaxed)
    }

    fn switch_on_from_environment() {
        let Ok(name) = std::env::var(VARIABLE) else { return };
        let bug = Bug::ALL.iter().find(|bug| format!("{bug:?}") == name);
        // With a misspelled name no rule would be broken, and the tests would pass
        // without having proved anything.
        let bug =
            bug.unwrap_or_else(|| panic!("{VARIABLE}={name}: there is no such deliberate bug"));
        ON.store(*bug as usize, Ordering::Relaxed);
    }
}
