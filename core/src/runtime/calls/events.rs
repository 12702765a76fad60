//! Passes the events of groups to the node's history and to their listeners.

use std::sync::Arc;

use super::completions::{Completions, Invocation};
use super::group_handle::GroupHandle;
use super::history::EventHistory;
use crate::runtime::system::System;
use crate::types::event::GroupEvent;

pub(crate) struct EventDispatcher {
    history: EventHistory,
    completions: Arc<Completions>,
    system: Arc<dyn System>,
}

impl EventDispatcher {
    pub(crate) fn new(completions: Arc<Completions>, system: Arc<dyn System>) -> EventDispatcher {
        EventDispatcher { history: EventHistory::default(), completions, system }
    }

    pub(crate) fn history(&self) -> &EventHistory {
        &self.history
    }

    /// Adds an event to the history. Returns it for the group's listener, if that has room for it.
    pub(crate) fn record(&self, group: &Arc<GroupHandle>, event: GroupEvent) -> Option<Invocation> {
        // The history already has the change of role.
        if !event.is_paired() {
            self.history.add(self.system.unix_seconds(), group.options.group_id, event.clone());
        }
        group.events.admits(&event).then(|| Invocation::GroupEvent(group.clone(), event))
    }

    /// Records an event, and queues it for the group's listener on the completion thread.
    pub(crate) fn emit(&self, group: &Arc<GroupHandle>, event: GroupEvent) {
        if let Some(delivered) = self.record(group, event) {
            self.completions.push_all(&mut vec![delivered]);
        }
    }
}
