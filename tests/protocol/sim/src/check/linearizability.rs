//! Checks that the history of a register is linearizable: some total order of the
//! operations explains what the clients saw, with each operation taking effect between its
//! call and its completion.

use super::calls::Moment;
use super::histories::History;
use super::{Verdict, broken, order};
use crate::observation::CallId;

/// A client operation on a register.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    pub call: CallId,
    pub called: Moment,
    /// `None` if the client got no answer: the operation may have taken effect at any
    /// time after the call.
    pub ended: Option<Moment>,
    /// The value that was in the register.
    pub saw: u64,
    /// The new value of the register; `None` for a read.
    pub puts: Option<u64>,
}

/// Checks the operations on the register `key` of a group for linearizability.
pub fn require(history: History, key: u8, operations: &[Operation]) -> Verdict {
    if order::exists(operations) {
        return Ok(());
    }
    broken("linearizability", || {
        let find_violation = find_violation(operations);
        format!(
            "nothing explains what clients saw of register {key} of group {history}; maybe call {find_violation:?} is wrong"
        )
    })
}

/// Finds an operation that saw a value that was already overwritten, or never written.
fn find_violation(operations: &[Operation]) -> Option<&Operation> {
    operations.iter().find(|operation| {
        let putter = operations.iter().find(|other| other.puts == Some(operation.saw));
        let is_early =
            putter.is_some_and(|putter| operation.ended.is_some_and(|ended| ended < putter.called));
        let was_never_written = operation.saw != 0 && putter.is_none();
        let replaces = |other: &&Operation| other.puts.is_some() && other.saw == operation.saw;
        let is_late = operations.iter().filter(replaces).any(|other| {
            other.call != operation.call
                && other.ended.is_some_and(|ended| ended < operation.called)
        });
        is_early || was_never_written || is_late
    })
}
