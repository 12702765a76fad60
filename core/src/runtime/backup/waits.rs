//! What a node has learned while its groups wait for a restore.

use std::collections::BTreeMap;

use crate::os::lock::Mutex;
use crate::types::ids::GroupId;

/// The names of backups, by group. A restart of the node begins the wait anew.
#[derive(Default)]
pub(crate) struct RestoreWaits {
    /// The newest when the group began to wait. If another follows it, the old group still runs.
    pub(crate) first_seen: Mutex<BTreeMap<GroupId, String>>,
    /// The one that an operator has chosen.
    pub(crate) chosen: Mutex<BTreeMap<GroupId, Option<String>>>,
}
