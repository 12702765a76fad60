//! Generated from core/src/types/status.rs by `make generate`: edit that file.

use libraft::{GroupStatus, Member, MemberRole, NodeStatus, Role};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyDict;

use super::leader;
use crate::error::new_exception;

pub fn role<'py>(py: Python<'py>, value: Role) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let value = match value {
        Role::Forming => "forming",
        Role::Follower => "follower",
        Role::PreCandidate => "pre_candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
        Role::Learner => "learner",
        Role::Stopped => "stopped",
    };
    CLASS.import(py, "libraft.status", "Role")?.call1((value,))
}

pub fn member_role<'py>(py: Python<'py>, value: MemberRole) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let value = match value {
        MemberRole::Voter => "voter",
        MemberRole::Learner => "learner",
        MemberRole::Outgoing => "outgoing",
    };
    CLASS.import(py, "libraft.status", "MemberRole")?.call1((value,))
}

pub fn node_status<'py>(py: Python<'py>, value: &NodeStatus) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let fields = PyDict::new(py);
    fields.set_item("cluster", &value.cluster)?;
    fields.set_item("node_id", value.node_id)?;
    fields.set_item("incarnation", value.incarnation.to_string())?;
    fields.set_item("boot_counter", value.boot_counter)?;
    fields.set_item("address", &value.address)?;
    fields.set_item("groups", value.groups)?;
    fields.set_item("connected_peers", value.connected_peers)?;
    fields.set_item("refused_frames", value.refused_frames)?;
    fields.set_item("refused_connections", value.refused_connections)?;
    fields.set_item("journal_bytes", value.journal_bytes)?;
    fields.set_item("checkpoint_bytes", value.checkpoint_bytes)?;
    fields.set_item("segments", value.segments)?;
    fields.set_item("full", value.full)?;
    fields.set_item(
        "failure",
        value.failure.as_ref().map(|found| new_exception(py, found)).transpose()?,
    )?;
    fields.set_item("free_bytes", value.free_bytes)?;
    fields.set_item("free_bytes_min", value.free_bytes_min)?;
    fields.set_item("snapshot_bytes", value.snapshot_bytes)?;
    fields.set_item("disk_wait_ms", value.disk_wait_ms)?;
    fields.set_item("certificate_expires_seconds", value.certificate_expires_seconds)?;
    fields.set_item("sending_snapshots", value.sending_snapshots)?;
    fields.set_item("waiting_snapshots", value.waiting_snapshots)?;
    fields.set_item("sleeping_groups", value.sleeping_groups)?;
    fields.set_item("led_groups", value.led_groups)?;
    fields.set_item("drained", value.drained)?;
    CLASS.import(py, "libraft.status", "NodeStatus")?.call((), Some(&fields))
}

pub fn group_status<'py>(py: Python<'py>, value: &GroupStatus) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let fields = PyDict::new(py);
    fields.set_item("group_id", value.group_id)?;
    fields.set_item("raft_id", value.raft_id)?;
    fields.set_item("formation", value.formation.to_string())?;
    fields.set_item("term", value.term)?;
    fields.set_item("first_index", value.first_index)?;
    fields.set_item("last_index", value.last_index)?;
    fields.set_item("commit_index", value.commit_index)?;
    fields.set_item("applied_index", value.applied_index)?;
    fields.set_item("snapshot_index", value.snapshot_index)?;
    fields.set_item("pending_proposals", value.pending_proposals)?;
    fields.set_item("pending_bytes", value.pending_bytes)?;
    fields.set_item("leader", value.leader.as_ref().map(|found| leader(py, found)).transpose()?)?;
    fields.set_item("role", role(py, value.role)?)?;
    fields.set_item(
        "failure",
        value.failure.as_ref().map(|found| new_exception(py, found)).transpose()?,
    )?;
    fields.set_item(
        "warning",
        value.warning.as_ref().map(|found| new_exception(py, found)).transpose()?,
    )?;
    fields.set_item("received_snapshot_bytes", value.received_snapshot_bytes)?;
    fields.set_item("received_snapshot_total_bytes", value.received_snapshot_total_bytes)?;
    fields.set_item("compared_index", value.compared_index)?;
    fields.set_item("machine_version", value.machine_version)?;
    fields.set_item("feature_level", value.feature_level)?;
    fields.set_item("failures_tolerated", value.failures_tolerated)?;
    fields.set_item("healthy", value.healthy)?;
    fields.set_item("can_stop", value.can_stop)?;
    fields.set_item("pending_change", &value.pending_change)?;
    fields.set_item("backup_index", value.backup_index)?;
    fields.set_item("backup_age_ms", value.backup_age_ms)?;
    fields.set_item(
        "backup_failure",
        value.backup_failure.as_ref().map(|found| new_exception(py, found)).transpose()?,
    )?;
    fields.set_item("has_predecessor", value.has_predecessor)?;
    CLASS.import(py, "libraft.status", "GroupStatus")?.call((), Some(&fields))
}

pub fn member<'py>(py: Python<'py>, value: &Member) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let fields = PyDict::new(py);
    fields.set_item("raft_id", value.raft_id)?;
    fields.set_item("node_id", value.node_id)?;
    fields.set_item("incarnation", value.incarnation.to_string())?;
    fields.set_item("address", &value.address)?;
    fields.set_item("role", member_role(py, value.role)?)?;
    fields.set_item("match_index", value.match_index)?;
    fields.set_item("applied_index", value.applied_index)?;
    fields.set_item("last_contact_ms", value.last_contact_ms)?;
    fields.set_item("sent_snapshot_bytes", value.sent_snapshot_bytes)?;
    fields.set_item("sent_snapshot_total_bytes", value.sent_snapshot_total_bytes)?;
    fields.set_item("different_at_index", value.different_at_index)?;
    fields.set_item("text", &value.text)?;
    fields.set_item("machine_version", value.machine_version)?;
    fields.set_item("feature_level", value.feature_level)?;
    fields.set_item("problem", &value.problem)?;
    CLASS.import(py, "libraft.status", "Member")?.call((), Some(&fields))
}
