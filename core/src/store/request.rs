//! What a client asks of a member. Within a process these are passed as they are; between processes
//! they are encoded, and travel over a control connection.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{
    Command, Cursor, EventPage, KeyRange, LeaseId, LeaseInfo, Page, Query, Revision, StoreStatus,
};
use crate::{Bytes, CallKind, ClientRole, GroupId, Health, NodeId, Result};

/// How many leases one command renews. They fit into the smallest `proposal_bytes_max` of a store.
pub(super) const RENEWALS_MAX: usize = 400;

/// The name of a store's control handler. Its number rises when a request changes its meaning.
pub(super) fn handler_name(group_id: GroupId) -> String {
    format!("store-2/{group_id}")
}

// Add new variants at the end: during a reload, the processes may have different versions.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum StoreRequest {
    Identify,
    Write {
        command: Bytes,
        kind: WriteKind,
    },
    /// Over the socket, the answer may be only the first part of the items.
    Range(Query),
    Changes {
        range: KeyRange,
        from: Cursor,
        wait: Duration,
    },
    Status(Freshness),
    Lease(LeaseId),
    Leases,
    Health,
    Metrics,
    /// Only 1.0.0-rc.2 asks which history the member serves. Its revision is below this one
    /// only if it has gone back.
    History(Revision),
    Defragment,
    FileBytes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum WriteKind {
    /// A second application would have an effect.
    Once,
    /// It may be sent again when its outcome is unknown.
    Repeatable,
    /// Repeatable, and goes ahead of the writes that wait.
    Urgent,
}

/// How current an answer must be.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Freshness {
    /// The member has replayed its own log, which needs no quorum.
    Replayed,
    /// The member has caught up at least once since it started.
    CaughtUp,
    Linearizable,
    /// Like `CaughtUp`. While it waits, it counts as the write of this size that is to follow.
    BeforeWrite {
        bytes: u64,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum StoreAnswer {
    Identify(MemberIdentity),
    /// An encoded [`Response`](super::Response).
    Write(Bytes),
    Range(Page),
    Changes(EventPage),
    Status(StoreStatus),
    Lease(Option<LeaseInfo>),
    Leases(Vec<LeaseId>),
    Health(Health),
    Metrics(String),
    History {
        formation: [u8; 16],
        revision: Revision,
    },
    FileBytes(u64),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct MemberIdentity {
    pub cluster: String,
    pub node_id: NodeId,
    /// Whether the node runs nothing but this store, so that another process may take it over.
    pub is_shared: bool,
}

impl StoreRequest {
    /// **Errors**: `PermissionDenied` unless a client with this role may ask for it.
    pub fn check_role(&self, role: ClientRole) -> Result<()> {
        use Command::{Grant, Renew, Revoke, Txn};
        use StoreRequest::{Changes, Health, Lease, Leases, Metrics, Range, Status};
        role.check(match self {
            // This spares the attached processes the decoding of their commands.
            _ if role == ClientRole::Admin => role,
            Range(_) | Changes { .. } | Status(_) | Lease(_) | Leases => ClientRole::Read,
            Health | Metrics => ClientRole::Read,
            StoreRequest::Write { command, kind } => match Command::decode(command)? {
                Revoke(_) => ClientRole::Write,
                Renew(ids) if ids.len() <= RENEWALS_MAX => ClientRole::Write,
                // Anything else could crowd out the renewals of others.
                _ if *kind == WriteKind::Urgent => ClientRole::Admin,
                Txn { txn, .. } if txn.is_read_only() && txn.idempotency_key.is_none() => {
                    ClientRole::Read
                }
                Txn { .. } | Grant { .. } => ClientRole::Write,
                _ => ClientRole::Admin,
            },
            _ => ClientRole::Admin,
        })
    }

    /// About what it holds while it waits.
    pub fn size_bytes(&self) -> usize {
        if let StoreRequest::Write { command, .. } = self { command.len() } else { 0 }
    }

    pub fn kind(&self) -> CallKind {
        match self {
            StoreRequest::Write { kind: WriteKind::Once, .. } | StoreRequest::Defragment => {
                CallKind::Once
            }
            StoreRequest::Write { kind: WriteKind::Urgent, .. } => CallKind::Urgent,
            StoreRequest::Write { kind: WriteKind::Repeatable, .. } => CallKind::Repeatable,
            StoreRequest::Changes { wait: Duration::ZERO, .. } => CallKind::UrgentRead,
            StoreRequest::Changes { .. } => CallKind::LongPoll,
            _ => CallKind::Read,
        }
    }

    /// Whether it matters which history of the store answers it.
    pub fn needs_history(&self) -> bool {
        match self {
            StoreRequest::Identify | StoreRequest::Health | StoreRequest::Metrics => false,
            StoreRequest::Range(query) => !query.local,
            _ => true,
        }
    }

    /// How long it is meant to wait, in addition to its timeout.
    pub fn wait(&self) -> Duration {
        match self {
            StoreRequest::Changes { wait, .. } => *wait,
            _ => Duration::ZERO,
        }
    }
}

/// The content of a result that must be this variant.
macro_rules! content {
    ($result:expr, $variant:path) => {
        match $result? {
            $variant(content) => Ok(content),
            _ => Err($crate::store::command::unexpected_answer()),
        }
    };
}
pub(super) use content;
