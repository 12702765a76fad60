//! Forgets groups that could not form, so that they can be formed again.

use super::super::calls::completions::Delivered;
use super::super::calls::Done;
use super::EventLoop;
use crate::log::Lsn;
use crate::replica::{is_tombstone, tombstone};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;

impl EventLoop {
    /// Deletes what the log holds of a group that never formed. Calls `done` when that is durable.
    pub(super) fn forget_group(&mut self, group_id: GroupId, done: Done) {
        match self.check_forgettable(group_id) {
            Err(error) => self.call_done(done, Err(error)),
            Ok(()) => {
                if let Some(stopped) = self.stopped_groups.remove(&group_id) {
                    self.log.remove_group(stopped.held.log_id);
                }
                self.disk.forgotten_groups.push((self.log.status().appended_lsn, done));
            }
        }
    }

    fn check_forgettable(&self, group_id: GroupId) -> Result<()> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let runs = self.groups.values().any(|hosted| hosted.queue.group_id == group_id);
        match self.stopped_groups.get(&group_id) {
            _ if runs => {
                let message =
                    format!("group {group_id} runs on this node: stop it before it is forgotten");
                Err(Error::rejected(Code::GroupExists, message))
            }
            None => {
                let message = format!("this node holds nothing of group {group_id}");
                Err(Error::rejected(Code::GroupNotFound, message))
            }
            Some(stopped) if is_tombstone(&stopped.held) => {
                let message = format!("group {group_id} has already been forgotten on this node");
                Err(Error::rejected(Code::GroupNotFound, message))
            }
            Some(stopped) if tombstone(&stopped.held)?.is_some() => {
                let message = format!(
                    "group {group_id} has formed, and its other members may depend on what this \
                     node holds: remove the node from the group instead"
                );
                Err(Error::rejected(Code::MembershipInvalid, message))
            }
            Some(_) => Ok(()),
        }
    }

    /// Completes the deletions that are durable now that the journal has reached `durable`.
    pub(super) fn finish_forgetting(&mut self, durable: Lsn) {
        for (position, done) in std::mem::take(&mut self.disk.forgotten_groups) {
            match position <= durable {
                true => self.call_done(done, Ok(())),
                false => self.disk.forgotten_groups.push((position, done)),
            }
        }
    }

    /// Fails the pending deletions, since nothing will become durable any more.
    pub(super) fn fail_forgetting(&mut self, error: &Error) {
        for (_, done) in std::mem::take(&mut self.disk.forgotten_groups) {
            self.call_done(done, Err(error.clone()));
        }
    }

    fn call_done(&mut self, done: Done, result: Result<()>) {
        self.deliveries.push(Delivered::Run(Box::new(move || done(result))));
    }
}
