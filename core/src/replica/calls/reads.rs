//! Linearizable reads: batches of calls that share one read index.
//!
//! Reads have no side effects, so a read index can be requested again after a leader change or a
//! lost response. A read therefore succeeds or is rejected; its outcome is never unknown.

use std::collections::VecDeque;

use crate::deliberate::{Bug, is_on};
use crate::replica::data::options::ReplicaOptions;
use crate::replica::outbox::CompletedCalls;
use crate::types::error::Error;
use crate::types::ids::{Index, RaftId};
use crate::types::message::Completion;

/// How many batches may wait for a read index at the same time. Later reads share the next batch.
const ASKED_MAX: usize = 4;
const READ_CONTEXT_BYTES: usize = 32;

struct PendingRead<C> {
    completion: C,
    deadline: u64,
}

struct ReadBatch<C> {
    sequence: u64,
    reads: Vec<PendingRead<C>>,
    state: ReadBatchStage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReadBatchStage {
    /// The read index must be requested at this tick.
    Due { tick: u64 },
    /// The read index was requested, and must be requested again if there is no answer by this
    /// tick.
    Asked { again: u64 },
    /// Completes once the state machine has applied up to `index`.
    Known { index: Index },
}

pub struct Reads<C> {
    /// The boot counter in the ids of this replica's reads.
    boot: u64,
    /// Reads that are not part of a batch yet.
    fresh: Vec<PendingRead<C>>,
    batches: VecDeque<ReadBatch<C>>,
    next_sequence: u64,
    /// How many contexts this replica has given to raft-rs.
    contexts: u64,
    count: u64,
    deadline_min: u64,
}

impl<C> Reads<C> {
    pub fn new(options: &ReplicaOptions) -> Reads<C> {
        Reads {
            boot: if is_on(Bug::ReuseReadIds) { 0 } else { options.boot_counter },
            fresh: Vec::new(),
            batches: VecDeque::new(),
            next_sequence: options.first_sequence,
            contexts: 0,
            count: 0,
            deadline_min: u64::MAX,
        }
    }

    pub fn boot(&self) -> u64 {
        self.boot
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
        self.fresh.push(PendingRead { completion, deadline });
    }

    /// Whether a read index must be requested at tick `now`.
    pub fn is_due(&self, now: u64) -> bool {
        let asked = self.batches.iter().filter(|batch| batch.state.is_open()).count();
        !self.fresh.is_empty() && asked < ASKED_MAX
            || self.batches.iter().any(|batch| batch.state.is_due(now))
    }

    /// The batches whose read index must be requested at tick `now`, and again after
    /// `retry_ticks` ticks without an answer.
    pub fn ask(&mut self, now: u64, retry_ticks: u64) -> Vec<u64> {
        let asked = self.batches.iter().filter(|batch| batch.state.is_open()).count();
        if !self.fresh.is_empty() && asked < ASKED_MAX {
            let reads = std::mem::take(&mut self.fresh);
            let sequence = self.next_sequence;
            self.next_sequence += 1;
            self.batches.push_back(ReadBatch {
                sequence,
                reads,
                state: ReadBatchStage::Due { tick: now },
            });
        }
        let due = self.batches.iter_mut().filter(|batch| batch.state.is_due(now));
        due.map(|batch| {
            batch.state = ReadBatchStage::Asked { again: now + retry_ticks };
            batch.sequence
        })
        .collect()
    }

    /// The context under which raft-rs confirms a read index for a batch of `asker`.
    ///
    /// Every context is unique, even when a batch is retried. raft-rs treats a heartbeat response
    /// with a context as confirmation of every read queued before it. With a reused context, a
    /// response sent before those reads began would confirm them. The counter may restart from
    /// zero, since a restarted replica never leads in the same term again.
    pub fn new_context(&mut self, asker: RaftId, boot: u64, sequence: u64) -> Vec<u8> {
        self.contexts += u64::from(!is_on(Bug::ReuseReadContexts));
        let mut context = Vec::with_capacity(READ_CONTEXT_BYTES);
        for number in [asker.raw(), boot, sequence, self.contexts] {
            context.extend_from_slice(&number.to_be_bytes());
        }
        context
    }

    /// The read index of a batch is known.
    pub fn on_known(&mut self, sequence: u64, index: Index) {
        if let Some(batch) = self.batches.iter_mut().find(|batch| batch.sequence == sequence)
            && batch.state.is_open()
        {
            batch.state = ReadBatchStage::Known { index };
        }
    }

    /// The leader refused to give a read index. It is requested again at `tick`.
    pub fn on_refused(&mut self, sequence: u64, tick: u64) {
        if let Some(batch) = self.batches.iter_mut().find(|batch| batch.sequence == sequence)
            && matches!(batch.state, ReadBatchStage::Asked { .. })
        {
            batch.state = ReadBatchStage::Due { tick };
        }
    }

    /// The leader changed, so read indexes without an answer are requested again.
    pub fn on_leader_changed(&mut self, now: u64) {
        for batch in &mut self.batches {
            if batch.state.is_open() {
                batch.state = ReadBatchStage::Due { tick: now };
            }
        }
    }

    /// Completes the reads whose read index is at most `applied`.
    /// Returns whether any was ready.
    pub fn complete(&mut self, applied: Index, done: &mut CompletedCalls<C>) -> bool {
        let ready = |batch: &ReadBatch<C>| match batch.state {
            ReadBatchStage::Known { index } => {
                index <= applied || is_on(Bug::AnswerReadsBeforeTheApply)
            }
            _ => false,
        };
        if !self.batches.iter().any(ready) {
            return false;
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
        let unbatched = self.fresh.len();
        assert_eq!(self.count, (unbatched + open()) as u64, "a read was lost");
        true
    }

    /// Whether a read may have reached its deadline at tick `now`.
    pub fn is_late(&self, now: u64) -> bool {
        self.deadline_min <= now
    }

    /// Rejects all reads that have reached their deadline at tick `now`. `why` says
    /// what they were waiting for.
    pub fn expire(&mut self, now: u64, why: &Error, done: &mut CompletedCalls<C>) {
        if self.deadline_min > now {
            return;
        }
        let mut deadline_min = u64::MAX;
        let mut count = 0;
        let mut keep = |reads: &mut Vec<PendingRead<C>>| {
            for read in std::mem::take(reads) {
                if read.deadline > now {
                    deadline_min = deadline_min.min(read.deadline);
                    count += 1;
                    reads.push(read);
                } else {
                    let error = why.prefixed("the group did not serve in time");
                    done.push((read.completion, Err(error)));
                }
            }
        };
        keep(&mut self.fresh);
        for batch in self.batches.iter_mut() {
            keep(&mut batch.reads);
        }
        self.batches.retain(|batch| !batch.reads.is_empty());
        self.count = count;
        self.deadline_min = deadline_min;
    }

    /// Rejects all reads when the replica stops.
    pub fn reject_all(&mut self, done: &mut CompletedCalls<C>, mut error: impl FnMut() -> Error) {
        let batches = self.batches.drain(..).flat_map(|batch| batch.reads);
        for read in batches.chain(self.fresh.drain(..)) {
            done.push((read.completion, Err(error())));
        }
        self.count = 0;
        self.deadline_min = u64::MAX;
    }
}

impl ReadBatchStage {
    fn is_open(&self) -> bool {
        !matches!(self, ReadBatchStage::Known { .. })
    }

    fn is_due(&self, now: u64) -> bool {
        match self {
            ReadBatchStage::Due { tick } => *tick <= now,
            ReadBatchStage::Asked { again } => *again <= now,
            ReadBatchStage::Known { .. } => false,
        }
    }
}

/// Extracts the requester, its boot counter and its sequence number from a context made by
/// [`Reads::new_context`].
pub fn parse_context(context: &[u8]) -> Option<(RaftId, u64, u64)> {
    let number = |at: usize| Some(u64::from_be_bytes(*context.get(at..)?.first_chunk()?));
    Some((RaftId::new(number(0)?), number(8)?, number(16)?))
}
