//! Tells the replicas that their stored snapshots are damaged or gone, while their state machines
//! still have the state.
//!
//! Any read may find a damaged block. In addition, the snapshot directory is *audited* periodically,
//! since an idle node reads nothing. A storage of the program is not: its listings may be slow and
//! cost money.

use std::time::{Duration, Instant};

use super::super::background::catch_panic;
use super::super::calls::inbox::Command;
use super::EventLoop;
use crate::deliberate::{is_on, Bug};
use crate::replica::Event;
use crate::types::error::{Code, Result};
use crate::types::ids::{GroupId, Uuid};

/// The pause after an audit is this many times as long as the audit, within the limits below.
const PAUSE_PER_AUDIT: u32 = 50;
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);

pub(super) enum Audit {
    DueAt(Instant),
    Running,
}

impl Audit {
    /// The store has just been scanned.
    pub(super) fn first(now: Instant) -> Audit {
        Audit::DueAt(now + PAUSE_MIN)
    }
}

impl EventLoop {
    /// Called at every tick.
    pub(super) fn check_stored_snapshots(&mut self, now: Instant) {
        if self.node.snapshots.take_new_damage() {
            self.report_damaged_snapshots();
        }
        let is_due = matches!(self.audit, Audit::DueAt(at) if now >= at);
        if !is_due
            || self.node.options.snapshot_storage.is_some()
            || is_on(Bug::NeverAuditSnapshots)
        {
            return;
        }
        self.audit = Audit::Running;
        let node = self.node.clone();
        self.node.background.snapshot_audit.run(move || {
            let begun_at = node.system.now();
            let lost = catch_panic("the audit of the snapshots", || node.snapshots.audit());
            let duration = node.system.now().saturating_duration_since(begun_at);
            // This fails only after close, when the result is no longer needed.
            let _ = node.inbox.command(Command::Audited { lost, duration });
        });
    }

    pub(super) fn on_audited(&mut self, lost: Result<Vec<(GroupId, Uuid)>>, duration: Duration) {
        // The repair of a failure is to be noticed soon.
        let pause = if lost.is_ok() { PAUSE_PER_AUDIT * duration } else { Duration::ZERO };
        self.audit = Audit::DueAt(self.now() + pause.clamp(PAUSE_MIN, PAUSE_MAX));
        let failure = match lost {
            // This says nothing about the directory.
            Err(error) if error.code == Code::ResourceExhausted => return,
            Err(error) => Some(format!("the stored snapshots are unavailable: {}", error.message)),
            Ok(lost) => {
                self.report_damage(lost);
                // The replicas must publish their problems before that of the node ends.
                self.execute_effects();
                None
            }
        };
        let before = std::mem::replace(&mut *self.node.audit_failure.lock(), failure.clone());
        match (before, failure) {
            (None, Some(failure)) => tracing::error!("{failure}"),
            (Some(_), None) => tracing::info!("the snapshot directory can be read again"),
            _ => {}
        }
    }

    /// Tells every replica whose snapshot has a damaged block. Groups share blocks, so the group
    /// that found the damage may not be the only one.
    pub(super) fn report_damaged_snapshots(&mut self) {
        self.report_damage(self.node.snapshots.with_damaged_blocks());
    }

    fn report_damage(&mut self, snapshots: Vec<(GroupId, Uuid)>) {
        for (group_id, snapshot) in snapshots {
            if let Some(key) = self.keys.get(&group_id).copied() {
                self.step(key, Event::SnapshotDamaged { snapshot });
            }
        }
    }
}
