//! Lists which tests find which bug.

use std::fmt;
use std::path::PathBuf;

use libraft::internals::deliberate::Bug;

/// A bug, and the tests that find it. Each of them must find it alone.
pub struct Row {
    pub bug: Bug,
    pub by: &'static [By],
}

impl Row {
    /// This row with all of its tests, or with only the first.
    pub fn cut(&self, only_first: bool) -> Row {
        Row { bug: self.bug, by: if only_first { &self.by[..1] } else { self.by } }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum By {
    Test {
        suite: Suite,
        module: &'static str,
        name: &'static str,
    },
    /// Simulated worlds of 10,000 steps, with the seeds from 1 to `seeds`.
    Worlds {
        seeds: u64,
    },
    /// The first `count` store worlds, of 30,000 steps.
    StoreWorlds {
        count: u64,
    },
    /// The first `count` catalog worlds, of 30,000 steps.
    CatalogWorlds {
        count: u64,
    },
    /// The first `count` worlds whose clients outlive all members.
    OutlivingWorlds {
        count: u64,
    },
}

/// A program with tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Suite {
    /// The unit tests of `core`.
    Core,
    /// Real nodes in one process.
    Nodes,
    /// The log with the real sled, under power cuts.
    PowerCut,
}

impl Suite {
    /// The arguments with which cargo builds it.
    pub fn target(self) -> &'static [&'static str] {
        match self {
            Suite::Core => &["--lib"],
            Suite::Nodes => &["--test", "nodes"],
            Suite::PowerCut => &["--test", "power_cut"],
        }
    }

    /// The name that cargo gives to the program.
    pub fn name(self) -> &'static str {
        match self {
            Suite::Core => "libraft",
            Suite::Nodes => "nodes",
            Suite::PowerCut => "power_cut",
        }
    }

    /// Environment variables that make the tests long enough to find the bugs.
    pub fn settings(self) -> &'static [(&'static str, &'static str)] {
        match self {
            // Some bugs need more runs than the unit tests make.
            Suite::Core => &[("REPLICA_SEEDS", "300")],
            Suite::Nodes => &[],
            Suite::PowerCut => &[("LIBRAFT_POWER_CUTS", "400")],
        }
    }

    pub fn folder(self) -> PathBuf {
        let root = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../..");
        match self {
            Suite::Core | Suite::Nodes => root.join("core"),
            Suite::PowerCut => root.join("tests/faults/storage"),
        }
    }
}

impl fmt::Display for By {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            By::Test { name, .. } => f.write_str(name),
            By::Worlds { seeds } => write!(f, "worlds 1 to {seeds}"),
            By::StoreWorlds { count } => write!(f, "store worlds 1 to {count}"),
            By::OutlivingWorlds { count } => {
                write!(f, "{count} worlds whose clients outlive all members")
            }
            By::CatalogWorlds { count } => write!(f, "catalog worlds 1 to {count}"),
        }
    }
}

const LOG: By = core(
    "log::tests::random",
    "whatever_happens_the_acknowledged_records_are_there_and_nothing_truncated_comes_back",
);
const REPLICA: By =
    core("replica::tests::random", "whatever_happens_all_apply_the_same_and_calls_tell_the_truth");
const POWER_CUT: By = By::Test {
    suite: Suite::PowerCut,
    module: "",
    name: "after_a_power_cut_at_any_moment_all_that_was_acknowledged_survives_and_the_log_continues",
};
const TRANSCRIPTS: By = core("replica::tests::transcript", "the_transcripts_show_what_happens");

const fn core(module: &'static str, name: &'static str) -> By {
    By::Test { suite: Suite::Core, module, name }
}

const fn worlds(seeds: u64) -> By {
    By::Worlds { seeds }
}

const fn store_worlds(count: u64) -> By {
    By::StoreWorlds { count }
}

const fn catalog_worlds(count: u64) -> By {
    By::CatalogWorlds { count }
}

const fn row(bug: Bug, by: &'static [By]) -> Row {
    Row { bug, by }
}

pub const TABLE: &[Row] = &[
    row(Bug::SkipTheSync, &[LOG, POWER_CUT, worlds(40)]),
    row(
        Bug::PassOverAFailedSync,
        &[core("log::tests::space", "a_failed_sync_is_final"), worlds(570)],
    ),
    row(Bug::SameSaltAfterRecycling, &[LOG, POWER_CUT, worlds(40)]),
    row(Bug::ReleaseBeforeTheCheckpointIsSynced, &[LOG, POWER_CUT, worlds(40)]),
    row(
        Bug::ReuseReadContexts,
        &[
            core(
                "replica::tests::calls",
                "a_read_is_not_confirmed_by_a_heartbeat_response_from_before_it_began",
            ),
            worlds(40),
        ],
    ),
    row(
        Bug::RestoreAnOldOffer,
        &[
            core(
                "replica::tests::snapshots",
                "an_offered_state_is_dropped_when_a_newer_snapshot_replaces_the_log",
            ),
            worlds(1000),
        ],
    ),
    row(
        Bug::TrustTheRecordedCommitIndex,
        &[
            core(
                "replica::tests::torn",
                "entries_without_their_commit_index_elect_no_second_leader",
            ),
            worlds(1000),
        ],
    ),
    row(
        Bug::PromoteAVoterWithoutState,
        &[
            core(
                "replica::tests::readiness",
                "a_change_of_voters_waits_until_the_new_voter_has_restored_the_state",
            ),
            worlds(40),
        ],
    ),
    row(
        Bug::IgnoreTheOlderMemberOfANode,
        &[
            core(
                "replica::tests::returning",
                "a_voter_that_was_started_once_without_its_volume_helps_to_elect_a_leader",
            ),
            worlds(200),
        ],
    ),
    row(
        Bug::ForgetWithoutATombstone,
        &[
            core(
                "replica::tests::tombstone",
                "a_removed_member_that_has_forgotten_the_group_does_not_vote_under_its_old_raft_id",
            ),
            worlds(200),
        ],
    ),
    row(
        Bug::ServeASecondFormation,
        &[
            core(
                "replica::tests::conflicts",
                "an_emptied_founder_stops_for_good_when_the_leader_of_its_first_group_reaches_it",
            ),
            worlds(1000),
        ],
    ),
    row(
        Bug::StartFromASnapshotWithASkippedEntry,
        &[core(
            "replica::tests::skipping",
            "a_stored_snapshot_of_a_member_that_applied_the_skipped_entry_is_never_restored",
        )],
    ),
    row(
        Bug::SucceedBeforeTheVotersKnow,
        &[core(
            "replica::tests::removal",
            "the_old_voters_may_be_deleted_as_soon_as_a_change_has_succeeded",
        )],
    ),
    row(
        Bug::AdoptAForeignState,
        &[core(
            "replica::tests::snapshots",
            "a_state_of_another_history_is_refused_however_long_it_takes_to_open",
        )],
    ),
    row(Bug::MoveBeforeTheRestIsDurable, &[LOG]),
    row(
        Bug::KeepTruncatedInTheCheckpoint,
        &[
            core(
                "log::tests::checkpoint",
                "entries_overwritten_in_the_checkpoint_do_not_come_back_from_it",
            ),
            POWER_CUT,
        ],
    ),
    row(
        Bug::TakeDamageForATornEnd,
        &[core(
            "log::tests::damage",
            "a_flipped_bit_anywhere_in_a_sealed_journal_is_harmless_or_named",
        )],
    ),
    row(
        Bug::LetACopyIn,
        &[core(
            "transport::tests::refusals",
            "of_two_copies_of_a_directory_the_second_must_stop_and_the_first_continues",
        )],
    ),
    row(
        Bug::VoteAfterARollback,
        &[
            core(
                "transport::tests::refusals",
                "a_node_whose_data_directory_was_rolled_back_is_refused",
            ),
            worlds(400),
        ],
    ),
    row(
        Bug::StartWithAMarkedDirectory,
        &[
            By::Test {
                suite: Suite::Nodes,
                module: "directories",
                name: "a_node_that_was_notified_of_its_rollback_stops_and_starts_again_only_by_force",
            },
            worlds(1000),
        ],
    ),
    row(
        Bug::ObeyAnyNode,
        &[By::Test {
            suite: Suite::Nodes,
            module: "outsiders",
            name: "only_members_of_a_group_may_ask_about_it_or_change_it",
        }],
    ),
    row(
        Bug::ServeAnyRaftId,
        &[core(
            "replica::tests::messages",
            "a_node_that_is_no_member_gets_no_answer_and_no_state_from_a_replica_without_a_leader",
        )],
    ),
    row(
        Bug::FollowAnyRaftId,
        &[core(
            "replica::tests::messages",
            "a_node_that_is_no_member_cannot_displace_a_leader_that_is_alive",
        )],
    ),
    row(
        Bug::FinishAHandshakeWithARevokedKey,
        &[core(
            "transport::tests::secure",
            "a_handshake_that_spans_the_revocation_of_its_key_is_refused",
        )],
    ),
    row(
        Bug::BelieveAnyClaim,
        &[
            core("transport::tests::secure", "who_is_not_the_node_that_it_says_it_is_is_refused"),
            worlds(40),
        ],
    ),
    row(
        Bug::KeepTheBootCounter,
        &[core(
            "directory::layout::tests",
            "a_boot_counter_is_never_given_out_twice_whenever_the_power_is_cut",
        )],
    ),
    row(
        Bug::AnnounceASnapshotBeforeItIsDurable,
        &[
            core(
                "snapshot::store::tests",
                "a_crash_at_any_step_of_receiving_leaves_the_snapshot_that_the_log_continues",
            ),
            POWER_CUT,
        ],
    ),
    row(
        Bug::DeleteWhatHasArrived,
        &[
            core(
                "snapshot::exchange::tests",
                "a_transfer_resumes_where_it_was_interrupted_even_after_a_restart",
            ),
            worlds(200),
        ],
    ),
    row(
        Bug::TrustBlocksFoundAtTheStart,
        &[core(
            "snapshot::store::tests",
            "what_has_arrived_of_a_snapshot_survives_a_restart_until_it_is_not_needed",
        )],
    ),
    row(Bug::LeaveWhatCouldNotBeDeleted, &[worlds(40)]),
    row(Bug::NeverAuditSnapshots, &[worlds(200)]),
    row(
        Bug::ReadDamagedBlocks,
        &[
            core(
                "snapshot::store::tests",
                "any_damaged_byte_of_a_block_is_found_before_a_byte_of_it_is_read",
            ),
            worlds(400),
        ],
    ),
    row(
        Bug::DeleteASharedBlock,
        &[
            core("snapshot::store::tests", "a_new_snapshot_writes_only_what_the_last_one_has_not"),
            worlds(40),
        ],
    ),
    row(
        Bug::NameBlocksBeforeTheyAreDurable,
        &[core(
            "backup::tests",
            "a_power_cut_costs_no_backup_that_was_made_and_brings_back_none_that_was_removed",
        )],
    ),
    row(
        Bug::RemoveABackupWithoutASync,
        &[core(
            "backup::tests",
            "a_power_cut_costs_no_backup_that_was_made_and_brings_back_none_that_was_removed",
        )],
    ),
    row(
        Bug::ForgetTheBackupAtARestart,
        &[core(
            "runtime::event_loop::tests::restore_from",
            "a_power_cut_while_a_new_group_begins_with_a_backup_costs_nothing",
        )],
    ),
    row(
        Bug::FormBesideBackups,
        &[core(
            "runtime::event_loop::tests::restore_from",
            "a_new_group_does_not_form_empty_beside_its_backups",
        )],
    ),
    row(Bug::AcknowledgeBeforeTheBarrier, &[REPLICA, worlds(40)]),
    row(
        Bug::TellOfATermBeforeItIsDurable,
        &[core(
            "replica::tests::members",
            "a_lone_voter_sends_its_learner_no_term_that_a_power_cut_can_take_back",
        )],
    ),
    row(Bug::ForgetTheVote, &[TRANSCRIPTS, worlds(40)]),
    row(Bug::ForgetTheTerm, &[REPLICA, worlds(40)]),
    row(
        Bug::TrustACommitBeyondTheLog,
        &[core("replica::tests::messages", "a_heartbeat_that_commits_beyond_the_log_is_refused")],
    ),
    row(
        Bug::ForgetTheConfigurationAtRestart,
        &[
            core(
                "replica::tests::members",
                "a_membership_that_was_not_recorded_is_found_in_the_log_at_the_start",
            ),
            worlds(200),
        ],
    ),
    row(
        Bug::LoseTheMembershipOfASnapshot,
        &[
            core(
                "replica::tests::snapshots",
                "a_snapshot_brings_the_members_that_were_added_meanwhile",
            ),
            worlds(40),
        ],
    ),
    row(Bug::CountTheVotesOfLearners, &[REPLICA, worlds(40)]),
    row(
        Bug::StayInTheJointConfiguration,
        &[core("replica::tests::members", "a_group_of_one_grows_to_three"), worlds(40)],
    ),
    row(Bug::ReuseRaftIds, &[REPLICA]),
    row(Bug::IgnoreTheIncarnation, &[REPLICA, worlds(40)]),
    row(
        Bug::BeginAtVersionZero,
        &[
            core(
                "replica::tests::formation",
                "the_first_entry_has_the_newest_version_that_all_initial_members_understand",
            ),
            worlds(40),
        ],
    ),
    row(
        Bug::GrowFromAListOfOne,
        &[
            core(
                "replica::tests::initial_members",
                "a_group_that_was_started_with_a_list_of_one_grows_only_once_it_is_started_without",
            ),
            worlds(200),
        ],
    ),
    row(
        Bug::FormBeforeAllHaveStoredAll,
        &[core(
            "replica::tests::formation",
            "a_member_that_was_wiped_while_the_group_formed_is_refused_with_a_reason",
        )],
    ),
    row(Bug::ApplyTwiceAfterARestart, &[REPLICA, worlds(40)]),
    row(Bug::SkipAnEntryAfterARestart, &[REPLICA, worlds(40)]),
    row(Bug::DateASnapshotAhead, &[REPLICA, worlds(200)]),
    row(Bug::CompactBeyondTheApplied, &[REPLICA, worlds(40)]),
    row(
        Bug::RefuseStateFromBeforeItJoined,
        &[
            By::Test {
                suite: Suite::Nodes,
                module: "damaged_snapshots",
                name: "a_member_that_joined_with_an_older_snapshot_gets_that_state_again_in_a_quiet_group",
            },
            worlds(200),
        ],
    ),
    row(
        Bug::DropThePinOfASnapshot,
        &[core(
            "replica::tests::snapshots",
            "the_log_that_a_peer_needs_after_its_snapshot_is_kept",
        )],
    ),
    row(
        Bug::RecordARestoreBeforeItIsDone,
        &[core(
            "replica::tests::snapshots",
            "a_snapshot_that_was_installed_but_not_restored_is_restored_at_the_start",
        )],
    ),
    row(Bug::TrustALeaderThatIsGone, &[worlds(200)]),
    row(Bug::SleepThroughSilence, &[worlds(200)]),
    row(Bug::ForgetTheSilenceOnWaking, &[worlds(200)]),
    row(Bug::SleepThroughTimers, &[worlds(200)]),
    row(Bug::LetTheLeaderSleep, &[worlds(200)]),
    row(
        Bug::IgnoreTheDigest,
        &[core(
            "runtime::event_loop::groups::liveness::tests",
            "a_group_that_sleeps_on_only_one_of_two_nodes_is_woken",
        )],
    ),
    row(Bug::ReuseProposalIds, &[REPLICA, worlds(40)]),
    row(
        Bug::ReuseReadIds,
        &[core(
            "replica::tests::messages",
            "the_answer_to_a_read_of_an_earlier_boot_answers_none_of_this_one",
        )],
    ),
    row(
        Bug::AppendWhatWasSentAgain,
        &[core(
            "replica::tests::calls",
            "what_was_on_its_way_when_a_connection_was_lost_is_sent_again_and_applied_once",
        )],
    ),
    row(Bug::RejectWhatIsUnknown, &[REPLICA, worlds(40)]),
    row(Bug::ProposeAgainWhatMayBeApplied, &[REPLICA, worlds(40)]),
    row(Bug::LoseWhatWasOverwritten, &[REPLICA, worlds(40)]),
    row(
        Bug::AdmitAnyBytes,
        &[core("replica::tests::calls", "proposals_beyond_the_limit_of_uncommitted_bytes_wait")],
    ),
    row(
        Bug::AnswerReadsBeforeTheApply,
        &[
            core(
                "replica::tests::calls",
                "a_read_waits_until_this_nodes_machine_has_applied_what_was_committed_before_it",
            ),
            worlds(40),
        ],
    ),
    row(Bug::WaitOnASilentConnection, &[worlds(200)]),
    row(Bug::ReadBeforeACommitInTheTerm, &[REPLICA, worlds(200)]),
    row(
        Bug::ReadWithoutAQuorum,
        &[core("replica::tests::calls", "a_leader_that_is_cut_off_serves_no_reads")],
    ),
    row(
        Bug::CountVotersThatAreAway,
        &[core(
            "replica::tests::members",
            "a_healthy_voter_is_not_removed_while_the_group_needs_it",
        )],
    ),
    row(
        Bug::RemoveBeforeTheReturn,
        &[core(
            "replica::tests::returning",
            "an_emptied_node_is_taken_back_and_the_group_never_has_fewer_voters",
        )],
    ),
    row(
        Bug::LeadBeforeAllAreFenced,
        &[core(
            "replica::tests::recovery",
            "a_plan_that_is_applied_halfway_never_makes_two_groups_that_serve",
        )],
    ),
    row(
        Bug::StopVotingWithTheMachine,
        &[core(
            "replica::tests::leader_transfer",
            "a_member_whose_machine_has_failed_still_votes_and_acknowledges",
        )],
    ),
    row(
        Bug::KeepAStateWithASkippedEntry,
        &[core(
            "replica::tests::skipping",
            "a_member_that_has_applied_a_skipped_entry_gets_the_state_of_another",
        )],
    ),
    row(
        Bug::TrustAMachineThatOpens,
        &[core(
            "replica::tests::skipping",
            "a_machine_that_opens_after_the_decision_does_not_keep_a_skipped_entry",
        )],
    ),
    row(
        Bug::SendASnapshotFromBeforeARepair,
        &[
            core(
                "replica::tests::recovery",
                "a_new_member_joins_although_the_newest_snapshot_names_the_lost_members",
            ),
            worlds(200),
        ],
    ),
    row(
        Bug::RecoverWithAnOldMembership,
        &[core(
            "replica::tests::recovery",
            "entries_keep_their_version_although_the_survivor_did_not_know_of_its_commit",
        )],
    ),
    row(
        Bug::IgnoreTheVersionOfASnapshot,
        &[core(
            "replica::tests::returning",
            "an_old_program_is_refused_when_it_joins_by_a_snapshot",
        )],
    ),
    row(
        Bug::OfferLeadershipBlindly,
        &[
            core(
                "replica::tests::leader_transfer",
                "an_unhealthy_leader_passes_over_a_member_whose_machine_has_failed",
            ),
            worlds(200),
        ],
    ),
    row(
        Bug::ForgetTheSizeOfTheLog,
        &[core(
            "replica::tests::log_limits",
            "the_log_stays_within_its_limits_however_often_the_replica_restarts",
        )],
    ),
    row(
        Bug::SaveOutOfTurn,
        &[core("replica::tests::pauses", "long_snapshots_are_staggered_and_never_stop_the_writes")],
    ),
    row(
        Bug::LeadWhileSaving,
        &[core(
            "replica::tests::pauses",
            "a_member_that_has_just_begun_to_save_does_not_take_over",
        )],
    ),
    row(
        Bug::ReleaseWhatOneServerHas,
        &[core(
            "replica::tests::witness",
            "what_one_server_and_the_witness_have_acknowledged_outlasts_that_servers_disk",
        )],
    ),
    row(
        Bug::PromoteWhomNoWitnessServes,
        &[core(
            "replica::tests::witness",
            "a_witness_drops_nothing_that_a_learner_lacks_whose_promotion_may_be_committed",
        )],
    ),
    row(
        Bug::KeepTheLogOfAFailedMachine,
        &[
            core(
                "replica::tests::released_log",
                "a_member_whose_machine_has_failed_compacts_its_log_and_gets_the_state_at_its_next_start",
            ),
            worlds(200),
        ],
    ),
    row(
        Bug::KeepASickLeader,
        &[
            core(
                "replica::tests::leader_transfer",
                "a_leader_whose_disk_hangs_transfers_leadership_and_the_others_serve",
            ),
            worlds(40),
        ],
    ),
    row(
        Bug::HeedEveryAnswer,
        &[core(
            "replica::tests::flow",
            "a_member_that_was_stopped_answers_all_it_missed_and_is_sent_the_log_about_once",
        )],
    ),
    row(
        Bug::GoOnFromAnOldState,
        &[core(
            "replica::tests::snapshots",
            "a_state_that_ends_before_the_log_begins_is_of_no_use",
        )],
    ),
    row(
        Bug::AcceptACancelledSave,
        &[By::Test {
            suite: Suite::Nodes,
            module: "pending",
            name: "a_save_that_returns_early_when_it_is_cancelled_is_no_snapshot",
        }],
    ),
    row(
        Bug::LetABlockedMachineStopTheOthers,
        &[By::Test {
            suite: Suite::Nodes,
            module: "groups",
            name: "machines_that_block_hold_up_their_own_groups_only",
        }],
    ),
    row(Bug::ApplyARetryWhoseKeyHasExpired, &[worlds(200)]),
    row(Bug::ForgetTheKeysSinceTheSnapshot, &[worlds(200)]),
    row(Bug::RestoreABackupWithoutItsKeys, &[worlds(200)]),
    row(
        Bug::ContinueAChainAfterASkip,
        &[By::Test {
            suite: Suite::Nodes,
            module: "increments",
            name: "an_entry_that_was_skipped_does_not_return_with_a_restore",
        }],
    ),
    row(Bug::RestoreBeyondThePoint, &[worlds(200)]),
    row(Bug::QueryWithoutAReadIndex, &[worlds(40)]),
    row(Bug::ApplyBesideAQuery, &[worlds(200)]),
    row(Bug::AnswerAnotherCallOfAKey, &[worlds(40)]),
    row(
        Bug::ApplyWhatTheKeysHaveWithheld,
        &[core(
            "replica::tests::keys",
            "a_state_on_disk_that_is_behind_its_stored_keys_gets_only_what_they_let_pass",
        )],
    ),
    row(Bug::EvaluateAheadOfTheState, &[worlds(40)]),
    row(Bug::AppendAStaleEffect, &[worlds(200)]),
    row(Bug::AnswerBeforeTheEffectCommits, &[worlds(40)]),
    row(Bug::EvaluateAKeyTwiceInABatch, &[worlds(40)]),
    row(Bug::ApplyWhatFollowsFromASkippedEntry, &[worlds(200)]),
    row(Bug::ReadARangeWithoutAReadIndex, &[store_worlds(40)]),
    row(Bug::KeepHalfATransaction, &[store_worlds(40)]),
    row(Bug::RepeatAWriteWithoutAKey, &[store_worlds(40), worlds(40)]),
    row(Bug::RejectAfterAnUnknownAttempt, &[store_worlds(40)]),
    row(Bug::RestoreWithoutIdempotencyKeys, &[store_worlds(40)]),
    row(Bug::ApplyAfterTheKeyHasExpired, &[store_worlds(40)]),
    row(Bug::ExpireKeysEarly, &[store_worlds(40)]),
    row(Bug::SweepWhatIsPinned, &[store_worlds(40)]),
    row(Bug::LetWatchersSleepThroughASnapshot, &[store_worlds(40)]),
    row(Bug::ExpireARenewedLease, &[store_worlds(40)]),
    row(Bug::CountTimeFromBeforeARenewal, &[store_worlds(40)]),
    row(Bug::RestartEveryTimerWithTheNode, &[store_worlds(40)]),
    row(Bug::CountALeaseFromTheAcknowledgement, &[store_worlds(40)]),
    row(Bug::NeverExpireRestoredLeases, &[store_worlds(40)]),
    row(Bug::KeepTheRevisionOfABackup, &[store_worlds(80)]),
    row(Bug::GrantLocksRightAfterARestore, &[store_worlds(80)]),
    row(Bug::StartEmptyWithoutAPredecessor, &[By::OutlivingWorlds { count: 10 }]),
    row(Bug::ContinueInAnotherHistory, &[By::OutlivingWorlds { count: 10 }]),
    row(
        Bug::LeaveAHistoryThatAnswers,
        &[By::Test {
            suite: Suite::Nodes,
            module: "histories",
            name: "a_client_moves_to_a_second_group_only_without_a_majority_and_never_returns",
        }],
    ),
    row(Bug::FoundAGroupAgain, &[catalog_worlds(40)]),
    row(Bug::CreateBesideBackups, &[catalog_worlds(40)]),
    row(Bug::CreateAnIdThatIsHeld, &[catalog_worlds(40)]),
    row(Bug::CreateBesideASecondCatalog, &[catalog_worlds(40)]),
    row(Bug::ChooseTheHigherGeneration, &[catalog_worlds(80)]),
    row(Bug::GiveUpOnANote, &[catalog_worlds(200)]),
    row(
        Bug::JoinAnyGeneration,
        &[core(
            "replica::tests::formation",
            "a_replica_that_waits_to_be_added_does_not_join_an_earlier_generation",
        )],
    ),
    row(Bug::EvictWhileReplaying, &[catalog_worlds(100)]),
    row(Bug::EvictWithoutARecord, &[catalog_worlds(40)]),
    row(Bug::EvictBeforeTheRemoval, &[catalog_worlds(40)]),
];
