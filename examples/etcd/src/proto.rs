//! The messages of etcd's protocol (`rpc.proto` and `kv.proto` of version 3.7), without the fields
//! that this server does not use, and the services that `build.rs` generates.

use libraft::Bytes;

include!(concat!(env!("OUT_DIR"), "/etcdserverpb.KV.rs"));
include!(concat!(env!("OUT_DIR"), "/etcdserverpb.Watch.rs"));
include!(concat!(env!("OUT_DIR"), "/etcdserverpb.Lease.rs"));
include!(concat!(env!("OUT_DIR"), "/etcdserverpb.Cluster.rs"));
include!(concat!(env!("OUT_DIR"), "/etcdserverpb.Maintenance.rs"));

macro_rules! messages {
    ($($name:ident { $($field:ident: $type:ty = $encoding:tt,)* })*) => {$(
        #[derive(Clone, PartialEq, prost::Message)]
        pub struct $name { $(#[prost $encoding] pub $field: $type,)* }
    )*};
}

macro_rules! enumerations {
    ($($name:ident { $($variant:ident = $number:tt),* })*) => {$(
        #[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
        pub enum $name { $($variant = $number),* }
    )*};
}

messages! {
    ResponseHeader {
        cluster_id: u64 = (uint64, tag = "1"),
        member_id: u64 = (uint64, tag = "2"),
        revision: i64 = (int64, tag = "3"),
        raft_term: u64 = (uint64, tag = "4"),
    }
    KeyValue {
        key: Bytes = (bytes = "bytes", tag = "1"),
        create_revision: i64 = (int64, tag = "2"),
        mod_revision: i64 = (int64, tag = "3"),
        version: i64 = (int64, tag = "4"),
        value: Bytes = (bytes = "bytes", tag = "5"),
        lease: i64 = (int64, tag = "6"),
    }
}

// Keys.
messages! {
    RangeRequest {
        key: Bytes = (bytes = "bytes", tag = "1"),
        range_end: Bytes = (bytes = "bytes", tag = "2"),
        limit: i64 = (int64, tag = "3"),
        revision: i64 = (int64, tag = "4"),
        sort_order: i32 = (enumeration = "SortOrder", tag = "5"),
        sort_target: i32 = (enumeration = "SortTarget", tag = "6"),
        serializable: bool = (bool, tag = "7"),
        keys_only: bool = (bool, tag = "8"),
        count_only: bool = (bool, tag = "9"),
        min_mod_revision: i64 = (int64, tag = "10"),
        max_mod_revision: i64 = (int64, tag = "11"),
        min_create_revision: i64 = (int64, tag = "12"),
        max_create_revision: i64 = (int64, tag = "13"),
    }
    RangeResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        kvs: Vec<KeyValue> = (message, repeated, tag = "2"),
        more: bool = (bool, tag = "3"),
        count: i64 = (int64, tag = "4"),
    }
    RangeStreamResponse {
        range_response: Option<RangeResponse> = (message, optional, tag = "1"),
    }
    PutRequest {
        key: Bytes = (bytes = "bytes", tag = "1"),
        value: Bytes = (bytes = "bytes", tag = "2"),
        lease: i64 = (int64, tag = "3"),
        prev_kv: bool = (bool, tag = "4"),
        ignore_value: bool = (bool, tag = "5"),
        ignore_lease: bool = (bool, tag = "6"),
    }
    PutResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        prev_kv: Option<KeyValue> = (message, optional, tag = "2"),
    }
    DeleteRangeRequest {
        key: Bytes = (bytes = "bytes", tag = "1"),
        range_end: Bytes = (bytes = "bytes", tag = "2"),
        prev_kv: bool = (bool, tag = "3"),
    }
    DeleteRangeResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        deleted: i64 = (int64, tag = "2"),
        prev_kvs: Vec<KeyValue> = (message, repeated, tag = "3"),
    }
    Compare {
        result: i32 = (enumeration = "CompareResult", tag = "1"),
        target: i32 = (enumeration = "CompareTarget", tag = "2"),
        key: Bytes = (bytes = "bytes", tag = "3"),
        version: i64 = (int64, tag = "4"),
        create_revision: i64 = (int64, tag = "5"),
        mod_revision: i64 = (int64, tag = "6"),
        value: Bytes = (bytes = "bytes", tag = "7"),
        lease: i64 = (int64, tag = "8"),
        range_end: Bytes = (bytes = "bytes", tag = "64"),
    }
    RequestOp {
        request: Option<Op> = (oneof = "Op", tags = "1, 2, 3, 4"),
    }
    ResponseOp {
        response: Option<OpResponse> = (oneof = "OpResponse", tags = "1, 2, 3"),
    }
    TxnRequest {
        compare: Vec<Compare> = (message, repeated, tag = "1"),
        success: Vec<RequestOp> = (message, repeated, tag = "2"),
        failure: Vec<RequestOp> = (message, repeated, tag = "3"),
    }
    TxnResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        succeeded: bool = (bool, tag = "2"),
        responses: Vec<ResponseOp> = (message, repeated, tag = "3"),
    }
    CompactionRequest {
        revision: i64 = (int64, tag = "1"),
    }
    CompactionResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
    }
}

// Watches.
messages! {
    WatchRequest {
        request: Option<WatchAction> = (oneof = "WatchAction", tags = "1, 2, 3"),
    }
    WatchCreateRequest {
        key: Bytes = (bytes = "bytes", tag = "1"),
        range_end: Bytes = (bytes = "bytes", tag = "2"),
        start_revision: i64 = (int64, tag = "3"),
        progress_notify: bool = (bool, tag = "4"),
        filters: Vec<i32> = (enumeration = "Filter", repeated, tag = "5"),
        prev_kv: bool = (bool, tag = "6"),
        watch_id: i64 = (int64, tag = "7"),
    }
    WatchCancelRequest {
        watch_id: i64 = (int64, tag = "1"),
    }
    WatchProgressRequest {}
    WatchResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        watch_id: i64 = (int64, tag = "2"),
        created: bool = (bool, tag = "3"),
        canceled: bool = (bool, tag = "4"),
        compact_revision: i64 = (int64, tag = "5"),
        cancel_reason: String = (string, tag = "6"),
        events: Vec<Event> = (message, repeated, tag = "11"),
    }
    Event {
        kind: i32 = (enumeration = "EventType", tag = "1"),
        kv: Option<KeyValue> = (message, optional, tag = "2"),
        prev_kv: Option<KeyValue> = (message, optional, tag = "3"),
    }
}

// Leases.
messages! {
    LeaseGrantRequest {
        ttl: i64 = (int64, tag = "1"),
        id: i64 = (int64, tag = "2"),
    }
    LeaseGrantResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        id: i64 = (int64, tag = "2"),
        ttl: i64 = (int64, tag = "3"),
    }
    LeaseRevokeRequest {
        id: i64 = (int64, tag = "1"),
    }
    LeaseRevokeResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
    }
    LeaseKeepAliveRequest {
        id: i64 = (int64, tag = "1"),
    }
    LeaseKeepAliveResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        id: i64 = (int64, tag = "2"),
        ttl: i64 = (int64, tag = "3"),
    }
    LeaseTimeToLiveRequest {
        id: i64 = (int64, tag = "1"),
        keys: bool = (bool, tag = "2"),
    }
    LeaseTimeToLiveResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        id: i64 = (int64, tag = "2"),
        ttl: i64 = (int64, tag = "3"),
        granted_ttl: i64 = (int64, tag = "4"),
        keys: Vec<Bytes> = (bytes = "bytes", repeated, tag = "5"),
    }
    LeaseLeasesRequest {}
    LeaseLeasesResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        leases: Vec<LeaseStatus> = (message, repeated, tag = "2"),
    }
    LeaseStatus {
        id: i64 = (int64, tag = "1"),
    }
}

// The cluster.
messages! {
    MemberListRequest {
        linearizable: bool = (bool, tag = "1"),
    }
    MemberListResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        members: Vec<Member> = (message, repeated, tag = "2"),
    }
    Member {
        id: u64 = (uint64, tag = "1"),
        name: String = (string, tag = "2"),
        peer_urls: Vec<String> = (string, repeated, tag = "3"),
        client_urls: Vec<String> = (string, repeated, tag = "4"),
        is_learner: bool = (bool, tag = "5"),
    }
    StatusRequest {}
    StatusResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
        version: String = (string, tag = "2"),
        db_size: i64 = (int64, tag = "3"),
        leader: u64 = (uint64, tag = "4"),
        raft_index: u64 = (uint64, tag = "5"),
        raft_term: u64 = (uint64, tag = "6"),
        raft_applied_index: u64 = (uint64, tag = "7"),
        db_size_in_use: i64 = (int64, tag = "9"),
        is_learner: bool = (bool, tag = "10"),
        db_size_quota: i64 = (int64, tag = "12"),
    }
    AlarmRequest {
        action: i32 = (enumeration = "AlarmAction", tag = "1"),
    }
    AlarmResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
    }
    DefragmentRequest {}
    DefragmentResponse {
        header: Option<ResponseHeader> = (message, optional, tag = "1"),
    }
}

enumerations! {
    SortOrder { None = 0, Ascend = 1, Descend = 2 }
    SortTarget { Key = 0, Version = 1, Create = 2, Mod = 3, Value = 4 }
    CompareResult { Equal = 0, Greater = 1, Less = 2, NotEqual = 3 }
    CompareTarget { Version = 0, Create = 1, Mod = 2, Value = 3, Lease = 4 }
    Filter { NoPut = 0, NoDelete = 1 }
    EventType { Put = 0, Delete = 1 }
    AlarmAction { Get = 0, Activate = 1, Deactivate = 2 }
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Op {
    #[prost(message, tag = "1")]
    Range(RangeRequest),
    #[prost(message, tag = "2")]
    Put(PutRequest),
    #[prost(message, tag = "3")]
    Delete(DeleteRangeRequest),
    #[prost(message, tag = "4")]
    Txn(TxnRequest),
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub enum OpResponse {
    #[prost(message, tag = "1")]
    Range(RangeResponse),
    #[prost(message, tag = "2")]
    Put(PutResponse),
    #[prost(message, tag = "3")]
    Delete(DeleteRangeResponse),
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub enum WatchAction {
    #[prost(message, tag = "1")]
    Create(WatchCreateRequest),
    #[prost(message, tag = "2")]
    Cancel(WatchCancelRequest),
    #[prost(message, tag = "3")]
    Progress(WatchProgressRequest),
}

impl From<libraft::store::Item> for KeyValue {
    fn from(item: libraft::store::Item) -> KeyValue {
        KeyValue {
            key: item.key,
            create_revision: item.create_revision as i64,
            mod_revision: item.mod_revision as i64,
            version: item.version as i64,
            value: item.value,
            lease: item.lease as i64,
        }
    }
}
