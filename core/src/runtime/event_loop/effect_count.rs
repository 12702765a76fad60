//! Counts the effects that a skip would void, on a background thread, since that reads the log.

use crate::replica::CommittedLog;
use crate::runtime::calls::completions::Callback;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::Lane;
use crate::types::error::{Code, Error};
use crate::types::ids::Index;

/// Passes to `done` how many effects a replica's `log` has after `index`.
pub fn count_effects(
    node: &NodeHandle,
    log: Option<CommittedLog>,
    index: Index,
    done: Callback<u64>,
) {
    node.supervisor().run(Lane::LogRead, "a count of effects", move |_| {
        let no_log = || Error::rejected(Code::Stopped, "the group does not run on this node");
        (done.deliver)(log.ok_or_else(no_log).and_then(|log| log.count_effects_after(index)));
    });
}
