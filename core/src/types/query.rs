//! The answer to a query, and its position in the history of a group.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::types::ids::{Index, Uuid};

/// The answer to a query. Pass it as `after` to wait for a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct QueryAnswer {
    /// Identifies the group's history. A restore or a recovery begins another, whose indexes cannot
    /// be compared with these.
    pub formation: Uuid,
    /// The member had applied the log up to here before the query began. The answer includes all of
    /// these entries, and may include later ones.
    pub index: Index,
    /// What the state machine has answered.
    pub result: Bytes,
}

/// The formation and the index of a [`QueryAnswer`], beyond which a query can wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueryPosition {
    /// See [`QueryAnswer::formation`].
    pub formation: Uuid,
    /// See [`QueryAnswer::index`].
    pub index: Index,
}

impl From<&QueryAnswer> for QueryPosition {
    fn from(answer: &QueryAnswer) -> QueryPosition {
        QueryPosition { formation: answer.formation, index: answer.index }
    }
}
