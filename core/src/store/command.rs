//! The entries of a store's log, and their results. `docs/internals/formats.md` has the bytes.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::status::check_ttl;
use super::{LeaseId, LimitChanges, Limits, Revision, TXN_BYTES_MAX, Txn, TxnResult, invalid};
use crate::{Bytes, Code, Error, Index, Outcome, Result};

/// Begins every command. The first byte occurs in no UTF-8 text, and the second is the format.
const MAGIC: [u8; 2] = [0xF7, 2];

/// The `machine_version` of a store. 1 adds reverse reads and puts with a TTL to transactions, and
/// `operations_max` to the limits.
pub(crate) const MACHINE_VERSION: u64 = 1;

/// An entry of a store's log. Programs need this type only to inspect the log: see
/// [`Store::start_with`](super::Store::start_with).
///
/// The library may propose a deposed leader's entries again, much later. So each command that a
/// leader decides on names the state that justified it, and is harmless once that has changed.
// The position of a variant is its number in the log: add new ones at the end. An older member
// would refuse such an entry and diverge, so propose it only under a higher `machine_version`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Command {
    /// Executes a transaction.
    Txn {
        /// The transaction.
        txn: Txn,
        /// For one with an idempotency key: an index that its proposer had applied before the
        /// first attempt. No attempt can have been applied up to there.
        applied_index: Index,
    },
    /// Creates a lease.
    Grant {
        /// Its TTL.
        ttl_ms: u64,
        /// Whether it belongs to a lock.
        is_lock: bool,
    },
    /// Renews leases.
    Renew(Vec<LeaseId>),
    /// Ends a lease, and deletes its keys.
    Revoke(LeaseId),
    /// Ends each of these leases, if its last renewal is still the entry at that index.
    Expire(Vec<(LeaseId, Index)>),
    /// Forgets the oldest idempotency keys that were recorded up to this index.
    ExpireKeys(Index),
    /// Drops the history before this revision.
    Compact(Revision),
    /// Changes limits.
    SetLimits(LimitChanges),
    /// Begins service under a formation of the group, unless that has already happened.
    Form {
        /// See [`GroupStatus::formation`](crate::GroupStatus::formation).
        formation: [u8; 16],
        /// See [`GroupStatus::has_predecessor`](crate::GroupStatus::has_predecessor).
        has_predecessor: bool,
        /// The proposer's clock.
        unix_time_us: u64,
    },
    /// Records that time has passed, so that expiry makes progress across restarts. It changes no
    /// key, lease or revision.
    Tick {
        /// The index of the previous tick, or 0. This one counts only if that is still the last.
        after: Index,
        /// How long the proposer has led since it applied that tick.
        elapsed_ms: u64,
    },
}

/// The result of a [`Command`] that was not refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Response {
    /// Of `Txn`.
    Txn(TxnResult),
    /// Of `Grant`: the new lease.
    Granted(LeaseId),
    /// Of `Renew`: the TTL of each lease in milliseconds, or 0 if it has ended.
    Renewed(Vec<u64>),
    /// Of the others: the revision afterwards.
    Done(Revision),
}

/// The encoded form of an [`Error`].
#[derive(Serialize, Deserialize)]
struct EncodedError {
    code: i32,
    is_outcome_unknown: bool,
    message: String,
}

impl Command {
    /// Reads the data of an entry.
    ///
    /// **Errors**: `InvalidArgument` or `TooLarge`, if it is not a valid command. The store answers
    /// such an entry with this error, and changes nothing.
    pub fn decode(data: &[u8]) -> Result<Command> {
        check_size(data.len())?;
        let command: Command = data.strip_prefix(&MAGIC).and_then(decode).ok_or_else(|| {
            invalid("the entry is not a command of the store: do not propose to its group directly")
        })?;
        command.check().map(|()| command)
    }

    /// The data of its entry.
    ///
    /// **Errors**: `InvalidArgument` or `TooLarge`, if the command is invalid in any state.
    pub fn encode(&self) -> Result<Bytes> {
        self.check()?;
        let data = encode_after(&MAGIC, self);
        check_size(data.len()).map(|()| data)
    }

    /// **Errors**: `Unsupported` if some members would not understand it under this version.
    pub(super) fn in_version(self, machine_version: u64) -> Result<Command> {
        let is_known = machine_version >= MACHINE_VERSION
            || match &self {
                Command::Txn { txn, .. } => txn.is_of_first_version(),
                Command::SetLimits(changes) => changes.operations_max.is_none(),
                _ => true,
            };
        let message = "a put with a TTL, a reverse read in a transaction and `operations_max` work \
                       only once all members of the store have run a libraft later than 1.0.0-rc.1";
        is_known.then_some(self).ok_or_else(|| Error::rejected(Code::Unsupported, message))
    }

    fn check(&self) -> Result<()> {
        match self {
            Command::Txn { txn, .. } => txn.check(),
            Command::Grant { ttl_ms, .. } => check_ttl(*ttl_ms),
            Command::SetLimits(changes) => Limits::default().with(*changes).check(),
            _ => Ok(()),
        }
    }
}

impl Response {
    /// Reads the result of an entry.
    ///
    /// **Errors**: the reason why the command was refused.
    pub fn decode(result: &[u8]) -> Result<Response> {
        let decoded: Result<Response, EncodedError> =
            decode(result).ok_or_else(unexpected_answer)?;
        decoded.map_err(|EncodedError { code, is_outcome_unknown, message }| {
            let error = if is_outcome_unknown { Error::unknown } else { Error::rejected };
            error(Code::from_number(code).unwrap_or(Code::Internal), message)
        })
    }

    /// The code of a result that is a refusal. It decodes no other.
    pub(super) fn refusal_code(result: &[u8]) -> Option<Code> {
        let refusal: EncodedError = decode(result.strip_prefix(&[1])?)?;
        Code::from_number(refusal.code)
    }

    pub(super) fn encode(response: Result<Response>) -> Bytes {
        encode(&response.map_err(|error| EncodedError {
            code: error.code.number(),
            is_outcome_unknown: error.outcome == Outcome::Unknown,
            message: error.message,
        }))
    }
}

pub(super) fn unexpected_answer() -> Error {
    let message = "the answer is not one of this version of the store: all processes that share \
                   a node need the same version of libraft";
    Error::unknown(Code::NewerFormat, message)
}

fn check_size(bytes: usize) -> Result<()> {
    if bytes <= TXN_BYTES_MAX {
        return Ok(());
    }
    let message =
        format!("the transaction has {bytes} bytes, and may have {TXN_BYTES_MAX}: split it");
    Err(Error::rejected(Code::TooLarge, message))
}

pub(crate) fn encode(value: &impl Serialize) -> Bytes {
    encode_after(&[], value)
}

const INFALLIBLE: &str = "the store's types have known lengths, and a Vec accepts any";

pub(super) fn encoded_bytes(value: &impl Serialize) -> usize {
    postcard::serialized_size(value).expect(INFALLIBLE)
}

/// Allocates the exact size, since commands and results may be kept for a long time.
fn encode_after(prefix: &[u8], value: &impl Serialize) -> Bytes {
    let mut bytes = Vec::with_capacity(prefix.len() + encoded_bytes(value));
    bytes.extend_from_slice(prefix);
    postcard::to_extend(value, &mut bytes).expect(INFALLIBLE);
    bytes.into()
}

/// `None` unless `bytes` are exactly one value.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    decode_borrowed(bytes)
}

pub(super) fn decode_borrowed<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    postcard::from_bytes_exact(bytes).ok()
}
