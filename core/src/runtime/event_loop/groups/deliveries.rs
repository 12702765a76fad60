//! Completions and events for the program, from when they arise until the end of the turn.

use std::sync::Arc;

use crate::runtime::calls::completions::{Completions, Delivered};
use crate::runtime::calls::Done;
use crate::types::error::Result;

pub struct Deliveries {
    waiting: Vec<Delivered>,
    completions: Arc<Completions>,
}

/// Which completions the event loop called itself.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Called {
    None,
    Some,
    /// Exactly one, and the program has no other call to that group in flight.
    Last,
}

impl Deliveries {
    pub(super) fn new(completions: Arc<Completions>) -> Deliveries {
        Deliveries { waiting: Vec::new(), completions }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub fn push(&mut self, delivered: Delivered) {
        self.waiting.push(delivered);
    }

    pub(super) fn extend(&mut self, delivered: impl IntoIterator<Item = Delivered>) {
        self.waiting.extend(delivered);
    }

    pub fn push_done(&mut self, done: Done, result: Result<()>) {
        self.push(Delivered::Run(Box::new(move || done(result))));
    }

    /// Invokes the completions that may run on the event loop. They may make new calls.
    pub fn deliver_quick(&mut self) -> Called {
        let mut outcome = Called::None;
        let is_one = self.waiting.len() == 1;
        let mut others = Vec::new();
        for delivered in self.waiting.drain(..) {
            match delivered {
                Delivered::Call(ref group, ref delivery) if delivery.is_quick() => {
                    let group = if is_one { group.clone() } else { None };
                    delivered.call();
                    let is_idle = group.is_some_and(|group| group.is_idle());
                    outcome = if is_idle { Called::Last } else { Called::Some };
                }
                other => others.push(other),
            }
        }
        self.waiting = others;
        outcome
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
