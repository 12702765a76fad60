//! Checks whether an order of all operations explains what the clients of a register saw. In this order each
//! operation takes effect at some moment between its call and its completion.

use super::calls::Moment;
use super::histories::History;
use super::{broken, order, Verdict};
use crate::observation::CallId;

/// What a client did with a register.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    pub call: CallId,
    pub called: Moment,
    /// `None` if the client got no answer: the operation may have taken effect at any time after the call.
    pub ended: Option<Moment>,
    /// The value that was in the register.
    pub saw: u64,
    /// The new value of the register; `None` for a read.
    pub puts: Option<u64>,
}

/// See the module: the operations on the register `key` of a group.
pub fn require(history: History, key: u8, operations: &[Operation]) -> Verdict {
    if order::exists(operations) {
        return Ok(());
    }
    broken("linearizability", || {
        let culprit = culprit(operations);
        format!("nothing explains what clients saw of register {key} of group {history}; maybe call {culprit:?} is wrong")
    })
}

/// An operation that saw a value which had already been replaced, or which nobody had written.
fn culprit(operations: &[Operation]) -> Option<&Operation> {
    operations.iter().find(|operation| {
        let putter = operations.iter().find(|other| other.puts == Some(operation.saw));
        let is_early =
            putter.is_some_and(|putter| operation.ended.is_some_and(|ended| ended < putter.called));
        let is_of_nobody = operation.saw != 0 && putter.is_none();
        let replaces = |other: &&Operation| other.puts.is_some() && other.saw == operation.saw;
        let is_late = operations.iter().filter(replaces).any(|other| {
            other.call != operation.call
                && other.ended.is_some_and(|ended| ended < operation.called)
        });
        is_early || is_of_nobody || is_late
    })
}
