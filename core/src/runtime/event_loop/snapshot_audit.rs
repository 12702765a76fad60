//! Tells the replicas that their stored snapshots are damaged or gone, while their state machines
//! still have the state.
//!
//! Any read may find a damaged block. In addition, the snapshot directory is *audited*
//! periodically, since an idle node reads nothing. A storage of the program is not: its listings
//! may be slow and cost money.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::groups::Groups;
use crate::deliberate::{Bug, is_on};
use crate::replica::ReplicaEvent;
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::{Lane, catch_panic};
use crate::snapshot::Audit;
use crate::types::error::{Code, Result};
use crate::types::ids::{GroupId, Uuid};

/// The pause after an audit is at least 100 times as long as it takes to list the objects.
const PAUSE_PER_OBJECT: Duration = Duration::from_millis(1);
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);

pub struct Audits {
    node: Arc<NodeHandle>,
    /// `None` while one is running.
    due_at: Option<Instant>,
    /// A snapshot had a damaged block at the last report, which its replica may have ignored.
    has_damage: bool,
}

impl Audits {
    /// The store has just been scanned.
    pub fn new(node: Arc<NodeHandle>) -> Audits {
        Audits { due_at: Some(node.system().now() + PAUSE_MIN), node, has_damage: false }
    }

    pub fn tick(&mut self, groups: &mut Groups, now: Instant) {
        let is_due = self.due_at.take_if(|at| now >= *at).is_some();
        if self.node.snapshots().take_new_damage() || is_due && self.has_damage {
            self.report_damage(groups);
        }
        if !is_due {
            return;
        }
        if self.node.options().snapshot_storage.is_some() || is_on(Bug::NeverAuditSnapshots) {
            self.due_at = Some(now + PAUSE_MIN);
            return;
        }
        let store = self.node.snapshots().clone();
        let inbox = self.node.inbox().clone();
        self.node.supervisor().run(Lane::Audit, "the audit of the snapshots", move |_| {
            let audit = catch_panic("the audit of the snapshots", || store.audit());
            // This fails only after close, when the result is no longer needed.
            let _ = inbox.command(LoopCommand::Audited(audit));
        });
    }

    /// The replicas must already have published what it has lost, since the problem of the node may
    /// end here.
    pub fn finish(&mut self, audit: &Result<Audit>) {
        let count = audit.as_ref().map_or(0, |audit| audit.object_count);
        let pause = PAUSE_PER_OBJECT.mul_f64(count as f64).clamp(PAUSE_MIN, PAUSE_MAX);
        self.due_at = Some(self.node.system().now() + pause);
        let failure = match audit {
            // This says nothing about the directory.
            Err(error) if error.code == Code::ResourceExhausted => return,
            Err(error) => Some(format!("the stored snapshots are unavailable: {}", error.message)),
            Ok(_) => None,
        };
        let before = self.node.monitor().replace_audit_failure(failure.clone());
        match (before, failure) {
            (None, Some(failure)) => tracing::warn!("{failure}"),
            (Some(_), None) => tracing::info!("the snapshot directory can be read again"),
            _ => {}
        }
    }

    /// Tells every replica whose snapshot has a damaged block. Groups share blocks, so the group
    /// that found the damage may not be the only one.
    pub fn report_damage(&mut self, groups: &mut Groups) {
        let damaged = self.node.snapshots().with_damaged_blocks();
        self.has_damage = !damaged.is_empty();
        report_lost(groups, &damaged);
    }
}

pub fn report_lost(groups: &mut Groups, snapshots: &[(GroupId, Uuid)]) {
    for &(group_id, snapshot) in snapshots {
        if let Some(key) = groups.key_of(group_id) {
            groups.step(key, ReplicaEvent::SnapshotDamaged { snapshot });
        }
    }
}
