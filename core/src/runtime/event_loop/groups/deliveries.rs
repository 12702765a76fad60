//! Completions and events for the program, from when they arise until the end of the turn.

use std::sync::Arc;

use crate::runtime::calls::DoneCallback;
use crate::runtime::calls::completions::{Completions, Invocation};
use crate::types::error::Result;

pub struct Deliveries {
    waiting: Vec<Invocation>,
    completions: Arc<Completions>,
}

impl Deliveries {
    pub(super) fn new(completions: Arc<Completions>) -> Deliveries {
        Deliveries { waiting: Vec::new(), completions }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub fn push(&mut self, invocation: Invocation) {
        self.waiting.push(invocation);
    }

    pub(super) fn extend(&mut self, invocation: impl IntoIterator<Item = Invocation>) {
        self.waiting.extend(invocation);
    }

    pub fn push_done(&mut self, done: DoneCallback, result: Result<()>) {
        self.push(Invocation::Run(Box::new(move || done(result))));
    }

    /// Invokes the completions that may run on the event loop, and returns whether there was one.
    /// They may make new calls.
    pub fn deliver_quick(&mut self) -> bool {
        let is_quick = |it: &Invocation| matches!(it, Invocation::Call(_, call) if call.is_quick());
        if !self.waiting.iter().any(is_quick) {
            return false;
        }
        let mut others = Vec::new();
        for invocation in self.waiting.drain(..) {
            if is_quick(&invocation) {
                invocation.call();
            } else {
                others.push(invocation);
            }
        }
        self.waiting.append(&mut others);
        true
    }

    /// Calls the quick completions, and gives the others to the completion thread.
    pub fn deliver(&mut self) {
        self.deliver_quick();
        self.completions.push_all(&mut self.waiting);
    }

    pub fn shrink_to(&mut self, count: usize) {
        self.waiting.shrink_to(count);
    }
}
