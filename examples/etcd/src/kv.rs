//! The service `KV`. Every write is one transaction of the store.

use libraft::store::{Compare, Operation, OperationResult, Relation, Target, Txn};
use tonic::{Request, Response, Status};

use crate::errors::{EMPTY_KEY, TOO_MANY_OPERATIONS, duplicate_key, to_status, unsupported};
use crate::proto::{self, k_v_server::KV, *};
use crate::range::key_range;
use crate::server::{Replies, Reply, Server};

/// A response of `RangeStream` ends when it has this much.
const CHUNK_BYTES: usize = 1 << 20;
/// The default of etcd's `--max-txn-ops`, and of the store's `operations_max`.
const OPERATIONS_MAX: usize = 128;

#[tonic::async_trait]
impl KV for Server {
    type RangeStreamStream = Replies<RangeStreamResponse>;

    async fn range(&self, request: Request<RangeRequest>) -> Reply<RangeResponse> {
        let request = request.into_inner();
        let page = self.store.range(request.to_query()?).await.map_err(to_status)?;
        let header = self.header(page.revision);
        Ok(Response::new(request.respond(page, header)))
    }

    async fn range_stream(&self, request: Request<RangeRequest>) -> Reply<Self::RangeStreamStream> {
        // Only the last response has the header, `more` and the count.
        let mut last = self.range(request).await?.into_inner();
        let mut chunks = Vec::new();
        let mut bytes = 0;
        for kv in std::mem::take(&mut last.kvs) {
            if bytes >= CHUNK_BYTES {
                let kvs = std::mem::take(&mut last.kvs);
                chunks.push(RangeResponse { kvs, ..RangeResponse::default() });
                bytes = 0;
            }
            bytes += prost::Message::encoded_len(&kv);
            last.kvs.push(kv);
        }
        let wrap = |chunk| Ok(RangeStreamResponse { range_response: Some(chunk) });
        Ok(Response::new(Box::pin(tokio_stream::iter(chunks.into_iter().chain([last]).map(wrap)))))
    }

    async fn put(&self, request: Request<PutRequest>) -> Reply<PutResponse> {
        match self.execute(Op::Put(request.into_inner())).await? {
            OpResponse::Put(response) => Ok(Response::new(response)),
            _ => Err(mismatch()),
        }
    }

    async fn delete_range(
        &self,
        request: Request<DeleteRangeRequest>,
    ) -> Reply<DeleteRangeResponse> {
        match self.execute(Op::Delete(request.into_inner())).await? {
            OpResponse::Delete(response) => Ok(Response::new(response)),
            _ => Err(mismatch()),
        }
    }

    async fn txn(&self, request: Request<TxnRequest>) -> Reply<TxnResponse> {
        self.transact(request.into_inner()).await.map(Response::new)
    }

    async fn compact(&self, request: Request<CompactionRequest>) -> Reply<CompactionResponse> {
        let revision = request.into_inner().revision.max(0) as u64;
        self.store.compact(revision).await.map_err(to_status)?;
        Ok(Response::new(CompactionResponse { header: self.local_header().await? }))
    }
}

impl Server {
    async fn execute(&self, op: Op) -> Result<OpResponse, Status> {
        let success = vec![RequestOp { request: Some(op) }];
        let mut done = self.transact(TxnRequest { success, ..TxnRequest::default() }).await?;
        done.responses.pop().and_then(|op| op.response).ok_or_else(mismatch)
    }

    async fn transact(&self, request: TxnRequest) -> Result<TxnResponse, Status> {
        let mut txn = Txn::new();
        txn.compares = request.compare.iter().map(to_compare).collect::<Result<_, _>>()?;
        txn.then = to_branch(&request.success)?;
        txn.otherwise = to_branch(&request.failure)?;
        if txn.compares.len() > OPERATIONS_MAX {
            return Err(Status::invalid_argument(TOO_MANY_OPERATIONS));
        }
        let done = self.store.txn(txn).await.map_err(to_status)?;
        let header = self.header(done.revision);
        let mut results = done.results.into_iter();
        let branch = if done.succeeded { &request.success } else { &request.failure };
        let responses = branch.iter().map(|op| {
            let response = respond(op, &mut results, &header).ok_or_else(mismatch)?;
            Ok(ResponseOp { response: Some(response) })
        });
        let responses = responses.collect::<Result<_, Status>>()?;
        Ok(TxnResponse { header, succeeded: done.succeeded, responses })
    }
}

fn to_compare(compare: &proto::Compare) -> Result<Compare, Status> {
    if compare.key.is_empty() {
        return Err(Status::invalid_argument(EMPTY_KEY));
    }
    if !compare.range_end.is_empty() {
        return Err(unsupported("a comparison of a range", "compare single keys"));
    }
    if !CompareResult::is_valid(compare.result) || !CompareTarget::is_valid(compare.target) {
        return Err(Status::invalid_argument("the comparison has an unknown operator or target"));
    }
    let relation = match compare.result() {
        CompareResult::Equal => Relation::Equal,
        CompareResult::NotEqual => Relation::NotEqual,
        CompareResult::Less => Relation::Less,
        CompareResult::Greater => Relation::Greater,
    };
    let (target, operand): (fn(u64) -> Target, _) = match compare.target() {
        CompareTarget::Version => (Target::Version, compare.version),
        CompareTarget::Create => (Target::CreateRevision, compare.create_revision),
        CompareTarget::Mod => (Target::ModRevision, compare.mod_revision),
        CompareTarget::Lease => (Target::Lease, compare.lease),
        CompareTarget::Value => {
            return Ok(Compare::new(&compare.key, relation, Target::Value(compare.value.clone())));
        }
    };
    // The store's numbers are unsigned. Each is greater than a negative operand.
    let (relation, operand) = match (u64::try_from(operand), relation) {
        (Ok(operand), _) => (relation, operand),
        (Err(_), Relation::Greater | Relation::NotEqual) => (Relation::Less, u64::MAX),
        (Err(_), Relation::Less | Relation::Equal) => (Relation::Less, 0),
    };
    Ok(Compare::new(&compare.key, relation, target(operand)))
}

/// A write with `prev_kv` becomes a read and the write.
fn to_branch(ops: &[RequestOp]) -> Result<Vec<Operation>, Status> {
    let mut branch = Vec::with_capacity(ops.len());
    for op in ops {
        match &op.request {
            Some(Op::Range(range)) => branch.push(Operation::Get(range.to_query()?)),
            Some(Op::Put(put)) if put.ignore_value || put.ignore_lease => {
                let instead = "read the key, and put it if its `mod_revision` is unchanged";
                return Err(unsupported("`ignore_value` and `ignore_lease`", instead));
            }
            Some(Op::Put(PutRequest { key, value, lease, prev_kv, .. })) => {
                if key.is_empty() {
                    return Err(Status::invalid_argument(EMPTY_KEY));
                }
                if *prev_kv {
                    branch.push(Operation::get(key));
                }
                branch.push(Operation::put_with_lease(key, value, *lease as u64));
            }
            Some(Op::Delete(DeleteRangeRequest { key, range_end, prev_kv })) => {
                let range = key_range(key, range_end)?;
                if *prev_kv {
                    branch.push(Operation::Get(range.clone().into()));
                }
                branch.push(Operation::Delete(range));
            }
            Some(Op::Txn(_)) => return Err(unsupported("nested transactions", "use one level")),
            None => return Err(Status::invalid_argument("an operation is empty")),
        }
    }
    check_branch(&branch).map(|()| branch)
}

/// The store checks the same, but its errors have other texts.
fn check_branch(branch: &[Operation]) -> Result<(), Status> {
    if branch.len() > OPERATIONS_MAX {
        return Err(Status::invalid_argument(TOO_MANY_OPERATIONS));
    }
    for operation in branch {
        let Operation::Put { key, .. } = operation else { continue };
        let writes_key = |other: &&Operation| match other {
            Operation::Put { key: other, .. } => other == key,
            Operation::Delete(range) => range.contains(key),
            _ => false,
        };
        if branch.iter().filter(writes_key).count() > 1 {
            return Err(duplicate_key());
        }
    }
    Ok(())
}

/// Consumes the results of the operations that `to_branch` made of `op`.
fn respond(
    op: &RequestOp,
    results: &mut impl Iterator<Item = OperationResult>,
    header: &Option<ResponseHeader>,
) -> Option<OpResponse> {
    let header = header.clone();
    let mut read = || match results.next()? {
        OperationResult::Get(page) => Some(page),
        _ => None,
    };
    let mut previous = |is_wanted| {
        if is_wanted {
            Some(read()?.items.into_iter().map(KeyValue::from).collect())
        } else {
            Some(Vec::new())
        }
    };
    Some(match op.request.as_ref()? {
        Op::Range(range) => OpResponse::Range(range.respond(read()?, header)),
        Op::Put(put) => {
            let prev_kv = previous(put.prev_kv)?.pop();
            results.next()?;
            OpResponse::Put(PutResponse { header, prev_kv })
        }
        Op::Delete(delete) => {
            let prev_kvs = previous(delete.prev_kv)?;
            let OperationResult::Delete(deleted) = results.next()? else { return None };
            OpResponse::Delete(DeleteRangeResponse { header, deleted: deleted as i64, prev_kvs })
        }
        Op::Txn(_) => return None,
    })
}

fn mismatch() -> Status {
    Status::internal("the results of the transaction do not match its operations")
}
