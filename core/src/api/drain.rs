//! Waits until a drained node has handed over its groups.

use std::sync::Arc;
use std::time::Duration;

use crate::runtime::{GroupHandle, LoopCommand, NodeHandle};
use crate::task::pending::Pending;
use crate::task::scheduler::Scheduler;
use crate::types::error::{Code, Error};
use crate::types::status::MemberRole;

/// See [`Node::drain`](crate::Node::drain).
pub(super) fn drain(node: Arc<NodeHandle>, timeout: Duration) -> Pending<'static, ()> {
    let scheduler = Scheduler::of(node.timers().clone());
    scheduler.clone().spawn(async move {
        node.timers().start()?;
        node.command(LoopCommand::Drain { is_drained: true })?;
        let begun = scheduler.now();
        let is_led = |group: &Arc<GroupHandle>| {
            let voters = || {
                group
                    .members()
                    .into_iter()
                    .filter(|it| matches!(it.role, MemberRole::Voter | MemberRole::Witness))
            };
            let leader = group.status().leader;
            leader.is_some_and(|it| it.node_id == node.identity().node_id) && voters().count() > 1
        };
        loop {
            scheduler.sleep(Duration::from_millis(node.options().tick_ms)).await?;
            let led: Vec<_> = node.groups().into_iter().filter(is_led).collect();
            if led.is_empty() && node.status().drained {
                return Ok(());
            }
            if scheduler.now().saturating_duration_since(begun) >= timeout {
                let first = led.first().map_or(0, |group| group.options.group_id);
                let message = format!(
                    "the node is drained, but still leads {} groups, such as group {first}: their \
                     other voters are down, unfit or drained too",
                    led.len()
                );
                return Err(Error::unknown(Code::Timeout, message));
            }
        }
    })
}
