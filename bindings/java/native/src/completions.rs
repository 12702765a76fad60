//! Begins calls, and queues their results for `Dispatcher.java`, which knows each call by a token.

use std::sync::Arc;
use std::time::{Duration, Instant};

use libraft::{Bytes, Canceller, Completion, Error, Pending, Result};
use libraft_shared::calls::Group;
use libraft_shared::{Class, Language, Output, Queue};

use crate::encoding::{Values, Writer, read};

/// Once an array for Java has this size, it gets no further result.
const CHUNK_BYTES: usize = 1 << 20;

#[derive(Clone, Default)]
pub struct Completions(Arc<Queue<(i32, Done)>>);

/// Java's thread encodes a result, so that the event loop need not.
enum Done {
    Proposal(Completion),
    Batch(Vec<Result<Completion>>),
    Call(Output),
    Failed(Box<Error>),
}

/// A call that was submitted.
#[derive(Clone)]
pub struct Call(pub Canceller);

impl Class for Completions {
    const NAME: &str = "Completions";
}

impl Class for Call {
    const NAME: &str = "Call";
}

impl Completions {
    /// Begins any call of `bindings/shared`, or a proposal with options.
    pub fn submit(self, mut given: Values) -> Result<Call> {
        let token = given.read::<i64>("token")? as i32;
        let timeout = given.value();
        let name: String = given.read("name")?;
        if name == "Group.propose" {
            return self.propose_with(token, read("timeout", timeout)?, given);
        }
        let done = move |result: Result<Output>| self.push(token, result.map(Done::Call));
        let submitted = Language::Java.submit(&name, given.rest(), timeout, done);
        submitted.map(Call).map_err(|refusal| refusal.error)
    }

    pub fn propose(
        self,
        token: i32,
        group: &Group,
        timeout: Option<Duration>,
        data: &[u8],
    ) -> Result<()> {
        let report = reporter(group);
        within(group.core().propose(data), timeout).on_complete_quick(move |result| {
            self.push(token, result.inspect_err(report).map(Done::Proposal));
        })
    }

    fn propose_with(
        self,
        token: i32,
        timeout: Option<Duration>,
        mut given: Values,
    ) -> Result<Call> {
        let group: Group = given.read("this")?;
        let data: Bytes = given.read("data")?;
        let proposal = group.core().propose_with(&data, given.read("options")?);
        let (proposal, canceller) = within(proposal, timeout).cancellable();
        let report = reporter(&group);
        proposal.on_complete_quick(move |result| {
            self.push(token, result.inspect_err(report).map(Done::Proposal));
        })?;
        Ok(Call(canceller))
    }

    /// `packed` has the end of each of `count` entries in four bytes, and then the entries.
    pub fn propose_batch(
        self,
        token: i32,
        group: &Group,
        timeout: Option<Duration>,
        packed: &[u8],
        count: usize,
    ) -> Result<()> {
        let (ends, data) = packed.split_at(4 * count);
        let ends = ends.as_chunks::<4>().0.iter().map(|it| u32::from_le_bytes(*it));
        let offsets: Vec<usize> = std::iter::once(0).chain(ends).map(|it| it as usize).collect();
        let report = reporter(group);
        within(group.core().propose_packed(data, &offsets), timeout).on_complete_quick(move |all| {
            for error in all.iter().flatten().filter_map(|result| result.as_ref().err()) {
                report(error);
            }
            self.push(token, all.inspect_err(report).map(Done::Batch));
        })
    }

    /// Waits for results, and writes each after its token.
    pub fn take(&self, wait: Duration, out: &mut Writer) {
        self.0.wait(Some(Instant::now() + wait));
        while out.written().len() < CHUNK_BYTES {
            let Some((token, done)) = self.0.pop() else { return };
            out.number(token as u64);
            out.or_failure(|out| done.write(out));
        }
    }

    fn push(&self, token: i32, result: Result<Done>) {
        // The queue is never closed.
        let _ = self.0.push((token, result.unwrap_or_else(|error| Done::Failed(error.into()))));
    }
}

impl Done {
    fn write(self, out: &mut Writer) -> Result<()> {
        match self {
            Done::Proposal(completion) => out.completion(completion),
            Done::Batch(results) => {
                out.list(results.len());
                for result in results {
                    out.or_failure(|out| result.map(|completion| out.completion(completion)));
                }
            }
            Done::Call(output) => out.value(output())?,
            Done::Failed(error) => return Err(*error),
        }
        Ok(())
    }
}

fn within<T: Send + 'static>(call: Pending<'_, T>, timeout: Option<Duration>) -> Pending<'_, T> {
    match timeout {
        Some(timeout) => call.timeout(timeout),
        None => call,
    }
}

/// Notes the errors that the program gets, so that `close` does not repeat them.
fn reporter(group: &Group) -> impl Fn(&Error) + Send + 'static {
    let failures = group.failures().clone();
    let group_id = group.group_id();
    move |error| _ = failures.report(group_id, error)
}
