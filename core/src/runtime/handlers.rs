//! The handlers that the program has added to a node, for its control socket, its metrics and its
//! health.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::calls::completions::Callback;
use crate::diagnostics::metrics::Metric;
use crate::os::lock::Mutex;
use crate::types::change::Change;
use crate::types::charter::Generation;
use crate::types::client::ClientRole;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId};
use crate::types::problem::Problem;
use crate::types::storage::Storage;

/// Begins to answer a request. If it returns an error, it has dropped the callback.
pub(crate) type ControlHandler =
    Arc<dyn Fn(Bytes, ClientRole, Callback<Bytes>) -> Result<Cancel> + Send + Sync>;
/// Ends a call that has begun, unless it has completed.
pub(crate) type Cancel = Box<dyn FnOnce() + Send>;
type ChangeCheck = Arc<dyn Fn(&[Change]) -> Result<()> + Send + Sync>;
/// The generation and the nodes of a group, as far as this node's replica of the catalog knows.
type Placement = Arc<dyn Fn(GroupId) -> Option<(Generation, Vec<NodeId>)> + Send + Sync>;
pub(crate) type MetricsHandler = Arc<dyn Fn() -> Vec<Metric> + Send + Sync>;

/// See the module. A handler is the program's code, so it is neither called nor dropped under the
/// lock.
#[derive(Default)]
pub(crate) struct Handlers(Mutex<HandlerTable>);

#[derive(Default)]
struct HandlerTable {
    handlers: BTreeMap<u64, ProgramHandler>,
    next_number: u64,
}

pub(crate) enum ProgramHandler {
    Control {
        name: String,
        handler: ControlHandler,
    },
    Metrics(MetricsHandler),
    /// May refuse a change of the members of a group. It runs on the event loop.
    Changes {
        group_id: GroupId,
        check: ChangeCheck,
    },
    /// The node's catalog. Its entries delete replicas, so they may use the spare space of a full
    /// log. `archive` is its `backup_to`, which only its groups write backups to.
    Catalog {
        group_id: GroupId,
        archive: Option<Arc<dyn Storage>>,
        placement: Placement,
        /// Whether it has a group with this id. `None` until it has caught up.
        has_group: Arc<dyn Fn(GroupId) -> Option<bool> + Send + Sync>,
    },
    Health(Arc<dyn Fn() -> HealthReport + Send + Sync>),
}

/// What a catalog or a store contributes to the health of its node.
#[derive(Default)]
pub(crate) struct HealthReport {
    pub(crate) problems: Vec<Problem>,
    /// The groups whose replicas are arriving or being deleted. Their own problems do not count.
    pub(crate) in_transit: BTreeSet<GroupId>,
}

impl HandlerTable {
    fn control(&self, wanted: &str) -> Option<&ControlHandler> {
        self.handlers.values().find_map(|handler| match handler {
            ProgramHandler::Control { name, handler } if name == wanted => Some(handler),
            _ => None,
        })
    }
}

impl Handlers {
    /// Returns the number of the handler. **Errors**: `InvalidArgument` if its name is taken.
    pub(crate) fn add(&self, handler: ProgramHandler) -> Result<u64> {
        let mut table = self.0.lock();
        if let ProgramHandler::Control { name, .. } = &handler
            && table.control(name).is_some()
        {
            let message = format!("this node already has a control handler named '{name}'");
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        table.next_number += 1;
        let number = table.next_number;
        table.handlers.insert(number, handler);
        Ok(number)
    }

    pub(crate) fn remove(&self, number: u64) {
        let removed = self.0.lock().handlers.remove(&number);
        drop(removed);
    }

    /// **Errors**: `NotFound`.
    pub(crate) fn control(&self, name: &str) -> Result<ControlHandler> {
        self.0.lock().control(name).cloned().ok_or_else(|| {
            Error::rejected(Code::NotFound, format!("the node has no handler named '{name:.128}'"))
        })
    }

    pub(super) fn check_change(&self, of_group: GroupId, steps: &[Change]) -> Result<()> {
        let check = self.0.lock().handlers.values().find_map(|handler| match handler {
            ProgramHandler::Changes { group_id, check } if *group_id == of_group => {
                Some(check.clone())
            }
            _ => None,
        });
        check.map_or(Ok(()), |check| check(steps))
    }

    pub(crate) fn catalog(&self) -> Option<GroupId> {
        self.0.lock().handlers.values().find_map(|handler| match handler {
            ProgramHandler::Catalog { group_id, .. } => Some(*group_id),
            _ => None,
        })
    }

    pub(crate) fn catalog_archive(&self) -> Option<Arc<dyn Storage>> {
        self.0.lock().handlers.values().find_map(|handler| match handler {
            ProgramHandler::Catalog { archive, .. } => archive.clone(),
            _ => None,
        })
    }

    pub(crate) fn placement(&self, group_id: GroupId) -> Option<(Generation, Vec<NodeId>)> {
        let placement = self.0.lock().handlers.values().find_map(|handler| match handler {
            ProgramHandler::Catalog { placement, .. } => Some(placement.clone()),
            _ => None,
        });
        placement?(group_id)
    }

    pub(super) fn catalog_has(&self, group_id: GroupId) -> Option<bool> {
        let has_group = self.0.lock().handlers.values().find_map(|handler| match handler {
            ProgramHandler::Catalog { has_group, .. } => Some(has_group.clone()),
            _ => None,
        });
        has_group?(group_id)
    }

    pub(super) fn health(&self) -> HealthReport {
        let of_health = |handler: &ProgramHandler| match handler {
            ProgramHandler::Health(handler) => Some(handler.clone()),
            _ => None,
        };
        let handlers: Vec<_> = self.0.lock().handlers.values().filter_map(of_health).collect();
        let mut all = HealthReport::default();
        for mut report in handlers.iter().map(|handler| handler()) {
            all.problems.append(&mut report.problems);
            all.in_transit.append(&mut report.in_transit);
        }
        all
    }

    pub(super) fn metrics(&self) -> Vec<Metric> {
        let of_metrics = |handler: &ProgramHandler| match handler {
            ProgramHandler::Metrics(handler) => Some(handler.clone()),
            _ => None,
        };
        let handlers: Vec<_> = self.0.lock().handlers.values().filter_map(of_metrics).collect();
        handlers.iter().flat_map(|handler| handler()).collect()
    }
}
