//! The callbacks of a replicated object's state machine, apart from running the class's methods.

use std::sync::Arc;

use libraft::Bytes;
use libraft::machine::{
    Alarm, Batch, ClassFit, EntryResult, Evaluation, MachineError, MachineResult, Standing,
};

use super::batch::{BatchRun, Outcome, PART_BYTES, Preparation, Step};
use super::class::{Class, StoredClass};
use super::draft::Draft;
use super::snapshot::{Snapshot, SnapshotLoader};
use super::state::{Change, Part, State};

/// The query for the revision, with which a waiting command learns of a change.
const REVISION_QUERY: &[u8] = b"revision";

/// The state of one member. A binding calls it from the callbacks of a concurrent state machine
/// that has `EVALUATES_FROM_LEVEL`, so from one thread at a time.
///
/// Below feature level 3, every member runs the commands on the object itself. The first leader
/// above it stores that object, and the state has then *begun*.
pub struct ObjectMachine {
    class: Class,
    alarm: Alarm,
    state: State,
    /// The class of the object, if that has had commands or was restored, until the state begins.
    unconverted: Option<StoredClass>,
    /// The pieces of an effect that is not whole yet. They are a part of the replicated state.
    parts: Vec<Part>,
    /// The effect whose pieces this leader appends.
    outgoing: Option<Outgoing>,
    /// Why this class has failed to prepare the state.
    failure: Option<String>,
    refused_timer: Option<(u64, Arc<str>)>,
    is_in_timer: bool,
    converted_index: u64,
    work: Work,
}

enum Work {
    /// Its changes are dropped.
    Query(Box<Draft>),
    Batch(Box<BatchRun>),
    /// The batch takes the next piece of the outgoing effect.
    Part,
}

struct Outgoing {
    /// Only the requests that the effect answers.
    batch: Batch,
    results: Vec<EntryResult>,
    effect: Bytes,
}

/// How a member answers a query.
#[derive(Debug, PartialEq, Eq)]
pub enum QueryStep {
    /// With these bytes.
    Answer(Bytes),
    /// It runs the query on the object itself, since the state has not begun.
    OnObject,
    /// It runs the query on the draft, after it has given the attributes that the state lacks their
    /// initial values.
    OnDraft(Vec<String>),
}

impl ObjectMachine {
    /// An empty state. `alarm` is that of the state machine, and nothing else may set it.
    pub fn new(class: Class, alarm: Alarm) -> ObjectMachine {
        let machine = ObjectMachine {
            class,
            alarm,
            state: State::default(),
            unconverted: None,
            parts: Vec::new(),
            outgoing: None,
            failure: None,
            refused_timer: None,
            is_in_timer: false,
            converted_index: 0,
            work: Work::Part,
        };
        machine.tell_replica();
        machine
    }

    /// Whether the records hold the object.
    pub fn has_begun(&self) -> bool {
        self.state.class.is_some()
    }

    /// Whether the object holds a state that the records do not.
    pub fn is_unconverted(&self) -> bool {
        self.unconverted.is_some()
    }

    /// The object has run a command, or has restored a snapshot of its own. `attributes` are those
    /// of the constructor that has made its state.
    pub fn set_unconverted(&mut self, attributes: Vec<String>) {
        let language = self.class.language.clone();
        let class =
            Class { language, attributes: attributes.into_iter().collect(), ..Class::default() };
        self.unconverted = Some(StoredClass::after(None, &class));
        self.replace_state(State::default(), Vec::new());
    }

    /// Whether the language has nothing to do after an effect.
    pub(super) fn is_settled(&self) -> bool {
        self.has_begun() && !self.is_unconverted() && !self.has_parts()
    }

    fn stored_class(&self) -> Option<&StoredClass> {
        self.state.class.as_deref().or(self.unconverted.as_ref())
    }

    fn fit(&self) -> ClassFit {
        let has_record = |name: &str| self.state.has_attribute(name);
        match self.stored_class().map(|stored| stored.fit(&self.class, has_record)) {
            None | Some(ClassFit::Fits) if !self.has_begun() => ClassFit::Converts,
            fit => fit.unwrap_or_default(),
        }
    }

    fn is_prepared(&self) -> bool {
        self.state.class.as_ref().is_some_and(|stored| stored.class == self.class)
    }

    /// Called after each change of the state.
    fn tell_replica(&self) {
        let fit = match &self.failure {
            Some(why) => ClassFit::Differs(why.as_str().into()),
            None if self.is_in_timer => ClassFit::Converts,
            None => self.fit(),
        };
        let offset_ms = self.state.counters.clock_offset_ms;
        self.alarm.wake_at(match fit {
            ClassFit::Differs(_) => None,
            // A new leader's first effect discards the pieces.
            _ if !self.is_prepared() || !self.parts.is_empty() => Some(0),
            _ => {
                self.state.timers.first().map(|((time_ms, _), _)| time_ms.saturating_sub(offset_ms))
            }
        });
        let waiting = self.refused_timer.clone().filter(|(it, _)| self.state.has_timer(*it));
        let timer_refusal = waiting.map(|(_, why)| why);
        self.alarm.set_standing(Standing {
            fit,
            timer_refusal,
            snapshot_index: self.converted_index,
        });
    }

    /// Applies the effects of some entries, each with its index.
    ///
    /// **Errors**: one is no effect of this state.
    pub fn apply<'a>(
        &mut self,
        effects: impl IntoIterator<Item = (u64, &'a [u8])>,
    ) -> MachineResult<()> {
        // While a draft shares the state's memory, each change would copy some.
        self.work = Work::Part;
        for (index, effect) in effects {
            let foreign =
                || MachineError::new(format!("entry {index} is no effect of this object"));
            self.apply_effect(effect).ok_or_else(foreign)?;
            if self.has_begun() && self.unconverted.take().is_some() {
                // The next release of the class may be unable to run the earlier commands.
                self.converted_index = index;
            }
        }
        self.tell_replica();
        Ok(())
    }

    fn apply_effect(&mut self, mut effect: &[u8]) -> Option<()> {
        while !effect.is_empty() {
            match Change::decode(&mut effect)? {
                Change::Part(part) => return self.apply_part(part),
                change @ Change::Class(_) => {
                    self.failure = None;
                    self.state.apply(change)?;
                }
                change => self.state.apply(change)?,
            }
        }
        self.parts.clear();
        self.outgoing = None;
        Some(())
    }

    fn apply_part(&mut self, part: Part) -> Option<()> {
        if part.number == 0 {
            self.parts.clear();
        }
        if part.number != self.parts.len() {
            return None;
        }
        let is_last = part.is_last;
        self.parts.push(part);
        if !is_last {
            return Some(());
        }
        let pieces = Vec::from_iter(self.parts.drain(..).map(|part| part.bytes));
        self.apply_effect(&pieces.concat())
    }

    /// A view for a snapshot. It takes no time.
    pub fn snapshot(&self) -> Snapshot {
        Snapshot::new(self.state.clone(), self.parts.clone())
    }

    /// Whether an effect has arrived in part. A snapshot of the object itself cannot hold that.
    pub fn has_parts(&self) -> bool {
        !self.parts.is_empty()
    }

    /// Replaces the state.
    ///
    /// **Errors**: the loader has not got a whole snapshot.
    pub fn restore(&mut self, loader: SnapshotLoader) -> MachineResult<()> {
        let (state, parts) = loader.finish()?;
        self.unconverted = None;
        self.replace_state(state, parts);
        Ok(())
    }

    fn replace_state(&mut self, state: State, parts: Vec<Part>) {
        self.state = state;
        self.parts = parts;
        self.outgoing = None;
        self.failure = None;
        self.tell_replica();
    }

    /// What the running step or query reads and changes. `None` if there is none.
    pub fn draft(&mut self) -> Option<&mut Draft> {
        match &mut self.work {
            Work::Query(draft) => Some(draft),
            Work::Batch(run) => Some(&mut run.draft),
            Work::Part => None,
        }
    }

    /// Begins `query`. Unless that has the answer, pass the result to [`Self::end_query`].
    pub fn begin_query(&mut self, data: &[u8]) -> QueryStep {
        let revision = self.state.counters.revision;
        if data == REVISION_QUERY {
            return QueryStep::Answer(revision.to_string().into());
        }
        let Some(stored) = self.state.class.clone() else { return QueryStep::OnObject };
        let why = match self.fit() {
            ClassFit::Differs(why) => why,
            ClassFit::Migrates => "the state has yet to be migrated to this member's class".into(),
            ClassFit::Fits | ClassFit::Converts => {
                self.work = Work::Query(Draft::of(&self.state).into());
                return QueryStep::OnDraft(stored.lacks(&self.class));
            }
        };
        QueryStep::Answer(self.pass_query_on(&why).into())
    }

    /// Ends a query that this member's class cannot answer. Returns the answer.
    pub fn pass_query_on(&mut self, why: &str) -> Vec<u8> {
        self.work = Work::Part;
        let revision = self.state.counters.revision;
        serde_json::json!({ "refused": why, "ask_leader": revision }).to_string().into()
    }

    /// Returns the answer. `result` is a JSON object.
    pub fn end_query(&mut self, result: &[u8]) -> Vec<u8> {
        self.work = Work::Part;
        if self.stored_class().is_some() {
            return result.to_vec();
        }
        // The leader's constructor may give other values than this one has.
        let separator = if result.len() > 2 { "," } else { "" };
        [br#"{"ask_leader":0"#, separator.as_bytes(), &result[1..]].concat()
    }

    /// Begins `evaluate`. Run each [`Self::next_step`], and then call [`Self::end_batch`].
    pub fn begin_batch(&mut self, batch: Batch) {
        let continues = |outgoing: &mut Outgoing| {
            outgoing.batch.term == batch.term
                && batch.requests.starts_with(&outgoing.batch.requests)
        };
        self.outgoing.take_if(|outgoing| !continues(outgoing));
        if self.outgoing.is_some() {
            self.work = Work::Part;
            return;
        }
        let stored = self.stored_class();
        let has_record = |name: &str| self.state.has_attribute(name);
        let preparation = || Preparation {
            lacks: stored.map_or_else(Vec::new, |stored| stored.lacks(&self.class)),
            version: stored.map_or(self.class.version, |stored| stored.class.version),
            class: StoredClass::after(stored, &self.class),
            rename: stored.map(|it| it.rename_in(&self.class, has_record)).unwrap_or_default(),
        };
        let refusal = match self.fit() {
            ClassFit::Differs(why) => Some(why.to_string()),
            _ => None,
        };
        let preparation = (refusal.is_none() && !self.is_prepared()).then(preparation);
        let mut run = BatchRun::new(batch, Draft::of(&self.state), preparation);
        run.refusal = refusal;
        self.work = Work::Batch(Box::new(run));
    }

    /// `None` at the end of the batch. Otherwise pass its outcome to [`Self::end_step`].
    pub fn next_step(&mut self) -> Option<Step> {
        let Work::Batch(run) = &mut self.work else { return None };
        let step = run.next_step();
        // No caller would give up on a slow timer, so it would time out on each leader in turn.
        let is_in_timer = matches!(step, Some(Step::Call { is_timer: true, .. }));
        if std::mem::replace(&mut self.is_in_timer, is_in_timer) != is_in_timer {
            self.tell_replica();
        }
        step
    }

    /// Ends the step that has begun.
    pub fn end_step(&mut self, outcome: Outcome) {
        if let Work::Batch(run) = &mut self.work {
            run.end_step(outcome);
        }
    }

    /// The answer of `evaluate`. It has no results while the effect has further pieces.
    pub fn end_batch(&mut self) -> Evaluation {
        if let Work::Batch(mut run) = std::mem::replace(&mut self.work, Work::Part) {
            let effect = run.take_effect();
            let BatchRun { mut batch, results, refusal, refused_timer, .. } = *run;
            self.refused_timer = refused_timer.or(self.refused_timer.take());
            if refusal != self.failure {
                self.failure = refusal;
                self.tell_replica();
            }
            if effect.len() <= PART_BYTES {
                return Evaluation::new(results, effect);
            }
            batch.requests.truncate(results.len());
            self.outgoing = Some(Outgoing { batch, results, effect });
        }
        self.next_part()
    }

    /// The log decides which piece is next, since a leader may give up any batch.
    fn next_part(&self) -> Evaluation {
        let Some(Outgoing { batch, results, effect }) = &self.outgoing else {
            return Evaluation::default();
        };
        let index = batch.index;
        let number = self.parts.iter().filter(|part| part.index == index).count();
        let end = effect.len().min((number + 1) * PART_BYTES);
        let is_last = end == effect.len();
        let mut piece = Vec::new();
        let bytes = effect.slice(number * PART_BYTES..end);
        Change::Part(Part { index, number, is_last, bytes }).encode(&mut piece);
        Evaluation::new(if is_last { results.clone() } else { Vec::new() }, piece)
    }
}
