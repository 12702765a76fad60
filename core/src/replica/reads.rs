//! Linearizable reads: batches of calls that share one read index.
//!
//! A read has no effect, so its read index can be requested again, after a change of leadership or when no
//! answer comes. So a read succeeds or is rejected, and its outcome is never unknown.

use std::collections::VecDeque;

use raft::{RawNode, StateRole};

use super::core::Replica;
use super::pending::Done;
use super::storage::ReplicaStorage;
use crate::deliberate::{is_on, Bug};
use crate::types::error::{Code, Error};
use crate::types::ids::{Index, RaftId};
use crate::types::message::{Completion, PeerMessage};

/// How many batches may wait for a read index at the same time. Later reads share the next batch.
const ASKED_MAX: usize = 4;
/// How many ReadIndex requests a leader handles at the same time.
const READS_MAX: usize = 1_024;
const READ_CONTEXT_BYTES: usize = 32;

struct Read<C> {
    completion: C,
    deadline: u64,
}

struct Batch<C> {
    sequence: u64,
    reads: Vec<Read<C>>,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The read index must be requested at this tick.
    Due { tick: u64 },
    /// The read index was requested, and must be requested again if there is no answer by this tick.
    Asked { again: u64 },
    /// Completes once the machine has applied up to here.
    Known { index: Index },
}

pub struct Reads<C> {
    /// Reads that are not part of a batch yet.
    fresh: Vec<Read<C>>,
    batches: VecDeque<Batch<C>>,
    next_sequence: u64,
    /// How many contexts this replica has given to raft-rs.
    contexts: u64,
    count: u64,
    deadline_min: u64,
}

impl<C> Reads<C> {
    /// `first_sequence` is the sequence number of the first batch.
    pub fn new(first_sequence: u64) -> Reads<C> {
        Reads {
            fresh: Vec::new(),
            batches: VecDeque::new(),
            next_sequence: first_sequence,
            contexts: 0,
            count: 0,
            deadline_min: u64::MAX,
        }
    }

    pub fn count(&self) -> u64 {
        self.count
    }

    /// The sequence number of the next batch.
    pub fn next_sequence(&self) -> u64 {
        self.next_sequence
    }

    pub fn add(&mut self, completion: C, deadline: u64) {
        self.count += 1;
        self.deadline_min = self.deadline_min.min(deadline);
        self.fresh.push(Read { completion, deadline });
    }

    /// Whether a read index must be requested at tick `now`.
    pub fn is_due(&self, now: u64) -> bool {
        let asked = self.batches.iter().filter(|batch| batch.state.is_open()).count();
        !self.fresh.is_empty() && asked < ASKED_MAX
            || self.batches.iter().any(|batch| batch.state.is_due(now))
    }

    /// The batches whose read index must be requested at tick `now`, and again after
    /// `patience` ticks without an answer.
    pub fn ask(&mut self, now: u64, patience: u64) -> Vec<u64> {
        let asked = self.batches.iter().filter(|batch| batch.state.is_open()).count();
        if !self.fresh.is_empty() && asked < ASKED_MAX {
            let reads = std::mem::take(&mut self.fresh);
            let sequence = self.next_sequence;
            self.next_sequence += 1;
            self.batches.push_back(Batch { sequence, reads, state: State::Due { tick: now } });
        }
        let due = self.batches.iter_mut().filter(|batch| batch.state.is_due(now));
        due.map(|batch| {
            batch.state = State::Asked { again: now + patience };
            batch.sequence
        })
        .collect()
    }

    /// The context under which raft-rs confirms a read index for a batch of `asker`.
    ///
    /// Each is new, also if the batch is asked for again. raft-rs takes a heartbeat response with a context as confirmation of
    /// every read that was queued before it. With a repeated context, a response that was sent before those reads began would
    /// confirm them. The count may begin anew at a restart, since a restarted replica never leads in the same term again.
    fn new_context(&mut self, asker: RaftId, boot: u64, sequence: u64) -> Vec<u8> {
        self.contexts += u64::from(!is_on(Bug::ReuseReadContexts));
        let mut context = Vec::with_capacity(READ_CONTEXT_BYTES);
        for number in [asker, boot, sequence, self.contexts] {
            context.extend_from_slice(&number.to_be_bytes());
        }
        context
    }

    /// The read index of a batch is known.
    pub fn known(&mut self, sequence: u64, index: Index) {
        if let Some(batch) = self.batches.iter_mut().find(|batch| batch.sequence == sequence) {
            if batch.state.is_open() {
                batch.state = State::Known { index };
            }
        }
    }

    /// The leader refused to give a read index. It is requested again at `tick`.
    pub fn refused(&mut self, sequence: u64, tick: u64) {
        if let Some(batch) = self.batches.iter_mut().find(|batch| batch.sequence == sequence) {
            if matches!(batch.state, State::Asked { .. }) {
                batch.state = State::Due { tick };
            }
        }
    }

    /// The leader changed, so read indexes without an answer are requested again.
    pub fn leader_changed(&mut self, now: u64) {
        for batch in &mut self.batches {
            if batch.state.is_open() {
                batch.state = State::Due { tick: now };
            }
        }
    }

    /// The machine has applied up to `applied`. Completes the reads that were waiting for that.
    pub fn applied(&mut self, applied: Index, done: &mut Done<C>) {
        let ready = |batch: &Batch<C>| match batch.state {
            State::Known { index } => index <= applied || is_on(Bug::AnswerReadsBeforeTheApply),
            _ => false,
        };
        if !self.batches.iter().any(ready) {
            return;
        }
        for batch in std::mem::take(&mut self.batches) {
            if !ready(&batch) {
                self.batches.push_back(batch);
                continue;
            }
            self.count -= batch.reads.len() as u64;
            for read in batch.reads {
                let completion = Completion { index: applied, ..Completion::default() };
                done.push((read.completion, Ok(completion)));
            }
        }
        let open = || self.batches.iter().map(|batch| batch.reads.len()).sum::<usize>();
        debug_assert_eq!(self.count, (self.fresh.len() + open()) as u64, "a read was lost");
    }

    /// Whether a read may have reached its deadline at tick `now`.
    pub fn is_late(&self, now: u64) -> bool {
        self.deadline_min <= now
    }

    /// Rejects all reads that have reached their deadline at tick `now`. `why` says
    /// what they were waiting for.
    pub fn expire(&mut self, now: u64, why: &str, done: &mut Done<C>) {
        if self.deadline_min > now {
            return;
        }
        let mut deadline_min = u64::MAX;
        let mut count = 0;
        let mut keep = |reads: &mut Vec<Read<C>>| {
            for read in std::mem::take(reads) {
                if read.deadline > now {
                    deadline_min = deadline_min.min(read.deadline);
                    count += 1;
                    reads.push(read);
                } else {
                    let message = format!("the group did not serve in time: {why}");
                    done.push((read.completion, Err(Error::rejected(Code::Timeout, message))));
                }
            }
        };
        keep(&mut self.fresh);
        self.batches.iter_mut().for_each(|batch| keep(&mut batch.reads));
        self.batches.retain(|batch| !batch.reads.is_empty());
        self.count = count;
        self.deadline_min = deadline_min;
    }

    /// Rejects all reads, since the replica stops.
    pub fn reject_all(&mut self, done: &mut Done<C>, mut error: impl FnMut() -> Error) {
        let batches = self.batches.drain(..).flat_map(|batch| batch.reads);
        for read in batches.chain(self.fresh.drain(..)) {
            done.push((read.completion, Err(error())));
        }
        self.count = 0;
        self.deadline_min = u64::MAX;
    }
}

impl State {
    fn is_open(&self) -> bool {
        !matches!(self, State::Known { .. })
    }

    fn is_due(&self, now: u64) -> bool {
        match self {
            State::Due { tick } => *tick <= now,
            State::Asked { again } => *again <= now,
            State::Known { .. } => false,
        }
    }
}

impl<C> Replica<C> {
    /// The boot counter in the ids of this replica's reads.
    pub(super) fn read_boot(&self) -> u64 {
        if is_on(Bug::ReuseReadIds) {
            return 0;
        }
        self.options.boot_counter
    }

    pub(super) fn read(&mut self, completion: C, timeout_ticks: u64) {
        match self.ended() {
            None => self.reads.add(completion, self.now.saturating_add(timeout_ticks.max(1))),
            Some(error) => self.out.completions.push((completion, Err(error))),
        }
    }

    /// Whether there are reads whose read index can be requested now. A leader can give none before it has
    /// committed an entry of its own term (Raft thesis, section 6.4).
    pub(super) fn can_ask_reads(&self) -> bool {
        let Some(raft) = self.raft.as_ref() else { return false };
        self.reads.is_due(self.now)
            && raft.raft.leader_id != 0
            && (raft.raft.state != StateRole::Leader || knows_read_index(raft))
    }

    /// Requests the read indexes that are due, from raft-rs or from the leader.
    pub(super) fn ask_reads(&mut self) {
        if !self.can_ask_reads() {
            return;
        }
        let Some(raft) = self.raft.as_ref() else { return };
        let (leader, own) = (raft.raft.leader_id, raft.raft.id);
        let boot = self.read_boot();
        for sequence in self.reads.ask(self.now, self.options.node.election_ticks) {
            if leader == own {
                self.work_out_read_index(own, boot, sequence);
            } else {
                self.post(leader, PeerMessage::Read { boot, sequence });
            }
        }
    }

    fn work_out_read_index(&mut self, asker: RaftId, boot: u64, sequence: u64) {
        let Some(raft) = self.raft.as_mut() else { return };
        let context = self.reads.new_context(asker, boot, sequence);
        let is_early = !raft.raft.commit_to_current_term();
        let is_blind = is_early && is_on(Bug::ReadBeforeACommitInTheTerm);
        if is_blind || is_on(Bug::ReadWithoutAQuorum) {
            let committed = raft.raft.raft_log.committed;
            return self.read_index_known(&context, committed);
        }
        raft.read_index(context);
    }

    /// A follower asks for a read index.
    pub(super) fn on_read(&mut self, from: RaftId, boot: u64, sequence: u64) {
        let Some(raft) = self.raft.as_ref() else { return };
        let code = if raft.raft.state != StateRole::Leader {
            Some(Code::NotLeader)
        } else if !knows_read_index(raft) {
            Some(Code::NoLeader)
        } else if raft.raft.pending_read_count() >= READS_MAX {
            Some(Code::Busy)
        } else {
            None
        };
        match code {
            Some(code) => self.post(from, PeerMessage::ReadRefused { boot, sequence, code }),
            None => self.work_out_read_index(from, boot, sequence),
        }
    }

    /// raft-rs has confirmed a read index. It goes to the replica that asked for it.
    pub(super) fn read_index_known(&mut self, context: &[u8], index: Index) {
        let number = |at: usize| {
            let bytes = context.get(at..at + 8)?;
            Some(u64::from_be_bytes(bytes.try_into().ok()?))
        };
        let (Some(asker), Some(boot), Some(sequence)) = (number(0), number(8), number(16)) else {
            return;
        };
        if asker != self.meta.raft_id {
            self.post(asker, PeerMessage::ReadIndex { boot, sequence, index });
        } else if boot == self.read_boot() {
            self.read_known(sequence, index);
        }
    }

    pub(super) fn read_known(&mut self, sequence: u64, index: Index) {
        self.reads.known(sequence, index);
        self.reads.applied(self.apply.applied(), &mut self.out.completions);
    }
}

/// Whether a leader can give read indexes: it must have committed an entry of its own term.
fn knows_read_index(raft: &RawNode<ReplicaStorage>) -> bool {
    raft.raft.commit_to_current_term() || is_on(Bug::ReadBeforeACommitInTheTerm)
}
