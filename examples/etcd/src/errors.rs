//! etcd's errors. Its clients recognise them by their code and their exact text.

use libraft::{Code, Error, ErrorKind, Outcome};
use tonic::Status;

pub const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
pub const EMPTY_KEY: &str = "etcdserver: key is not provided";
pub const INVALID_SORT: &str = "etcdserver: invalid sort option";
pub const TOO_MANY_OPERATIONS: &str = "etcdserver: too many operations in txn request";
pub const TTL_TOO_LARGE: &str = "etcdserver: too large lease TTL";

pub fn to_status(error: Error) -> Status {
    let timed_out = || Status::unavailable("etcdserver: request timed out");
    // No other error may be given for a write that could still be applied.
    if error.outcome == Outcome::Unknown {
        return timed_out();
    }
    match error.code {
        Code::Compacted => Status::out_of_range(COMPACTED),
        Code::FutureRevision => {
            Status::out_of_range("etcdserver: mvcc: required revision is a future revision")
        }
        Code::LeaseLost => Status::not_found("etcdserver: requested lease not found"),
        Code::QuotaExceeded | Code::NoSpace => {
            Status::resource_exhausted("etcdserver: mvcc: database space exceeded")
        }
        Code::TooLarge => Status::invalid_argument("etcdserver: request is too large"),
        Code::InvalidArgument => Status::invalid_argument(error.message),
        Code::Busy => Status::resource_exhausted("etcdserver: too many requests"),
        Code::NoLeader => Status::unavailable("etcdserver: no leader"),
        Code::Closed | Code::Stopped => Status::unavailable("etcdserver: server stopped"),
        _ if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::NotLeader) => timed_out(),
        Code::Timeout => timed_out(),
        _ => Status::internal(error.to_string()),
    }
}

pub fn duplicate_key() -> Status {
    Status::invalid_argument("etcdserver: duplicate key given in txn request")
}

/// For a part of etcd's protocol that the store cannot express.
pub fn unsupported(what: &str, instead: &str) -> Status {
    Status::unimplemented(format!("libraft-etcd does not support {what}: {instead}"))
}
