//! Tells the replicas that their stored snapshots are damaged or gone, while their state machines
//! still have the state.
//!
//! Any read may find a damaged block. In addition, the snapshot directory is *audited*
//! periodically, since an idle node reads nothing. A storage of the program is not: its listings
//! may be slow and cost money.

use std::time::{Duration, Instant};

use super::super::background::catch_panic;
use super::super::calls::inbox::Command;
use super::EventLoop;
use crate::deliberate::{is_on, Bug};
use crate::replica::Event;
use crate::snapshot::Audit;
use crate::types::error::{Code, Result};
use crate::types::ids::{GroupId, Uuid};

/// The pause after an audit is at least 100 times as long as it takes to list the objects.
const PAUSE_PER_OBJECT: Duration = Duration::from_millis(1);
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);

pub(super) struct Audits {
    /// `None` while one is running.
    due_at: Option<Instant>,
    /// A snapshot had a damaged block at the last report, which its replica may have ignored.
    has_damage: bool,
}

impl Audits {
    /// The store has just been scanned.
    pub(super) fn new(now: Instant) -> Audits {
        Audits { due_at: Some(now + PAUSE_MIN), has_damage: false }
    }
}

impl EventLoop {
    /// Called at every tick.
    pub(super) fn check_stored_snapshots(&mut self, now: Instant) {
        let is_due = self.audits.due_at.take_if(|at| now >= *at).is_some();
        if self.node.snapshots.take_new_damage() || is_due && self.audits.has_damage {
            self.report_damaged_snapshots();
        }
        if !is_due {
            return;
        }
        if self.node.options.snapshot_storage.is_some() || is_on(Bug::NeverAuditSnapshots) {
            self.audits.due_at = Some(now + PAUSE_MIN);
            return;
        }
        let (store, inbox) = (self.node.snapshots.clone(), self.node.inbox.clone());
        self.node.background.snapshot_audit.run(move || {
            let audit = catch_panic("the audit of the snapshots", || store.audit());
            // This fails only after close, when the result is no longer needed.
            let _ = inbox.command(Command::Audited(audit));
        });
    }

    pub(super) fn on_audited(&mut self, audit: Result<Audit>) {
        let count = audit.as_ref().map_or(0, |audit| audit.object_count);
        let pause = PAUSE_PER_OBJECT.mul_f64(count as f64).clamp(PAUSE_MIN, PAUSE_MAX);
        self.audits.due_at = Some(self.now() + pause);
        let failure = match audit {
            // This says nothing about the directory.
            Err(error) if error.code == Code::ResourceExhausted => return,
            Err(error) => Some(format!("the stored snapshots are unavailable: {}", error.message)),
            Ok(audit) => {
                self.report_damage(audit.lost);
                // The replicas must publish their problems before that of the node ends.
                self.execute_effects();
                None
            }
        };
        let before = std::mem::replace(&mut *self.node.audit_failure.lock(), failure.clone());
        match (before, failure) {
            (None, Some(failure)) => tracing::warn!("{failure}"),
            (Some(_), None) => tracing::info!("the snapshot directory can be read again"),
            _ => {}
        }
    }

    /// Tells every replica whose snapshot has a damaged block. Groups share blocks, so the group
    /// that found the damage may not be the only one.
    pub(super) fn report_damaged_snapshots(&mut self) {
        let damaged = self.node.snapshots.with_damaged_blocks();
        self.audits.has_damage = !damaged.is_empty();
        self.report_damage(damaged);
    }

    fn report_damage(&mut self, snapshots: Vec<(GroupId, Uuid)>) {
        for (group_id, snapshot) in snapshots {
            if let Some(key) = self.keys.get(&group_id).copied() {
                self.step(key, Event::SnapshotDamaged { snapshot });
            }
        }
    }
}
