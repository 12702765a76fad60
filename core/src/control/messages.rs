//! The requests and answers of the control protocol.
//!
//! Nodes of different versions exchange them. So add variants at the end, and give a request a new
//! variant when it or its answer changes.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::backup::Backup;
use crate::diagnostics::overview::GroupCounts;
use crate::runtime::{ClientFitness, PastEvent};
use crate::types::change::Change;
use crate::types::charter::Generation;
use crate::types::client::ClientRole;
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{GroupId, Index, NodeId, Term, Uuid};
use crate::types::message::{Completion, PeerIdentity};
use crate::types::proposal::EntryKey;
use crate::types::query::QueryPosition;
use crate::types::status::{GroupStatus, Health, Member, NodeStatus};

/// The id of the message with which a node says that it starts no further request of a connection,
/// like the GOAWAY of HTTP/2. It lists the ids of those that it has started, and not yet answered.
pub(crate) const GO_AWAY: u64 = 0;

/// What a node can be asked. The answer is `Done`, unless another one is named.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ControlRequest {
    Ping,
    /// Fails with `NotFound` unless the program has a control handler of this name.
    FindHandler(String),
    /// A request to such a handler: `Bytes`.
    Call {
        handler: String,
        request: Bytes,
    },
    /// A node that does not lead the group forwards this to the leader.
    ToLeader(GroupId, GroupCommand),
    /// `Node`.
    Node,
    /// `Summary`.
    Summary,
    /// `Groups`: the next page, in the order of their ids. The last page is empty.
    Groups {
        after: Option<GroupId>,
    },
    /// Wakes all groups, and waits until they have fresh answers from their members.
    Refresh,
    /// `Metrics`.
    Metrics,
    /// `Events`: the retained ones with a higher number. With `wait`, at least one.
    Events {
        after: u64,
        wait: bool,
    },
    /// See [`Node::drain`](crate::Node::drain).
    Drain(Duration),
    Undrain,
    /// `Entry`: the last one in the snapshot.
    Snapshot(GroupId),
    /// `Backup`. Only a process of the node's host may name a directory, or a bucket. Without one,
    /// it goes to `backup_to`.
    Backup {
        group_id: GroupId,
        directory: Option<String>,
    },
    /// `Entry`: the one that has changed the members. It goes on while a new voter catches up.
    Change {
        group_id: GroupId,
        steps: Vec<Change>,
    },
    /// `Backup`: the one with which a group without a catalog could begin. It is the one with this
    /// name, or else the last one before this Unix time.
    Restorable {
        group_id: GroupId,
        backup: Option<String>,
        before_seconds: Option<u64>,
    },
    /// Lets a group that has not formed begin with the backup of this name, or empty. Waits until
    /// the group serves. The choice stands if the request is cancelled.
    Begin {
        group_id: GroupId,
        backup: Option<String>,
    },
    /// A node with another id forwards this to the address.
    ToNode {
        node_id: NodeId,
        address: String,
        command: NodeCommand,
    },
    /// A call of the group's `backup_to`. If no such group runs here, of the catalog's.
    Archive {
        group_id: Option<GroupId>,
        call: ArchiveCall,
    },
    /// Refused: see [`retired`].
    Locate(GroupId),
    /// `Bytes`, or `Elsewhere` unless this node has a replica of this generation that is as fit.
    ToGroup {
        group_id: GroupId,
        generation: Generation,
        fitness: ClientFitness,
        call: GroupCall,
    },
    /// `HeldId`.
    HeldId(GroupId),
    /// `History`.
    LocateHistory(GroupId),
    /// Like `ToGroup`, for a replica of this formation: `Applied`, or `Elsewhere`.
    ToFormation {
        group_id: GroupId,
        formation: Uuid,
        fitness: ClientFitness,
        call: GroupCall,
    },
    /// Like `Restorable`, just before a Unix time in milliseconds.
    RestorableBefore {
        group_id: GroupId,
        before_ms: u64,
    },
    /// `Waiting`, for a group that is to be restored.
    Waiting(GroupId),
}

/// What a client asks of any member of a group, mostly with a timeout.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum GroupCall {
    /// Refused, like the next: see [`retired`].
    Propose(Bytes, Duration),
    Query(Bytes, Duration),
    Change(Vec<Change>, Duration),
    /// For a private state machine: the name of its handler, and the request.
    Handler(String, Bytes),
    /// Its result is an encoded [`ProposalAnswer`].
    ProposeWith(ProposalRequest, Duration),
    /// Its result is an encoded [`QueryAnswer`](crate::QueryAnswer).
    IndexedQuery(Bytes, Duration),
    /// The wait of a query with `after`, for at most this long. Its result is empty.
    AwaitChange(QueryPosition, Duration),
    /// A promotion, unless the group has this many voters.
    PromoteUpTo(PeerIdentity, u64, Duration),
    /// Like `ProposeWith`, after this many members have died or failed with earlier attempts.
    /// 1.0.0-rc.2 does not know it.
    ProposeAgain(ProposalRequest, u8, Duration),
}

impl GroupCall {
    /// The same call for a node of 1.0.0-rc.2, if that needs another.
    pub(crate) fn first_form(&self) -> Option<GroupCall> {
        let GroupCall::ProposeAgain(request, _, timeout) = self else { return None };
        Some(GroupCall::ProposeWith(request.clone(), *timeout))
    }
}

/// One attempt at a proposal.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ProposalRequest {
    pub data: Bytes,
    pub expected_term: Option<Term>,
    pub key: Option<EntryKey>,
}

/// The fields of a [`Completion`].
#[derive(Debug, Serialize, Deserialize)]
pub struct ProposalAnswer {
    index: Index,
    term: Term,
    result: Bytes,
}

impl ProposalAnswer {
    pub(crate) fn encode(Completion { index, term, result }: Completion) -> Bytes {
        encode(&ProposalAnswer { index, term, result })
    }

    pub(crate) fn decode(answer: &[u8]) -> Result<Completion> {
        let ProposalAnswer { index, term, result } = decode(answer, Outcome::Unknown)?;
        Ok(Completion { index, term, result })
    }
}

impl ControlRequest {
    /// The lowest role that may ask for it. A handler decides on its own requests.
    pub(crate) fn role(&self) -> ClientRole {
        use ControlRequest::{
            Call, Events, FindHandler, Groups, Metrics, Node, Ping, Summary, ToLeader,
        };
        match self {
            Ping | FindHandler(_) | Call { .. } | ToLeader(_, GroupCommand::View) => {
                ClientRole::Read
            }
            Node | Summary | Groups { .. } | Metrics | Events { .. } => ClientRole::Read,
            ControlRequest::Locate(_) | ControlRequest::LocateHistory(_) => ClientRole::Read,
            ControlRequest::ToGroup { call, .. } | ControlRequest::ToFormation { call, .. } => {
                match call {
                    GroupCall::Query(..) | GroupCall::Handler(..) => ClientRole::Read,
                    GroupCall::IndexedQuery(..) | GroupCall::AwaitChange(..) => ClientRole::Read,
                    GroupCall::Propose(..) | GroupCall::ProposeWith(..) => ClientRole::Write,
                    GroupCall::ProposeAgain(..) => ClientRole::Write,
                    GroupCall::Change(..) | GroupCall::PromoteUpTo(..) => ClientRole::Admin,
                }
            }
            _ => ClientRole::Admin,
        }
    }
}

/// What a node does for another one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum NodeCommand {
    /// `Hosted`.
    Hosted,
    /// `Backup`, to the group's `backup_to`. The node must be in the group, or in its catalog.
    Backup(GroupId),
}

/// A method of a [`Storage`](crate::Storage), for a name under `backups/`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ArchiveCall {
    /// `Names`.
    List(String),
    /// `Object`.
    Get(String),
    Remove(String),
    Sync,
    /// Puts the empty object of an acknowledgement.
    Acknowledge(String),
}

/// What the leader of a group does for its members, and for no other node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum GroupCommand {
    /// `Group`. If the leader does not answer soon, the node that was asked shows its own view.
    View,
    Transfer(NodeId),
    /// `Entry`: the one from which the group skips the entry at this index.
    Skip(Index),
    /// `Effects`: how many a skip of the entry at this index would void.
    CountEffects(Index),
}

/// The content of each variant is what `raftctl --json` prints.
#[derive(Debug, Serialize, Deserialize)]
pub enum ControlAnswer {
    Done {},
    Bytes(Bytes),
    Entry {
        index: Index,
        term: Term,
    },
    Group(Box<GroupDetails>),
    Node {
        node: Box<NodeStatus>,
        health: Health,
    },
    Summary(Box<NodeSummary>),
    Groups(Vec<GroupDetails>),
    Metrics(String),
    Events(Vec<PastEvent>),
    Backup(Backup),
    Names(Vec<String>),
    Object(Option<Bytes>),
    Hosted(HostedReplicas),
    /// It only keeps the positions of the others.
    Location,
    Elsewhere,
    HeldId(HeldId),
    History(Box<HistoryLocation>),
    /// The replica's applied index after a call, and the result.
    Applied(Index, Bytes),
    Effects {
        count: u64,
    },
    /// The names of backups.
    Waiting {
        /// The one that an operator has chosen.
        chosen: Option<String>,
        /// One that the old group has added since this node began to wait.
        added: Option<String>,
    },
}

/// Where a group runs, and which of its histories the node holds.
#[derive(Debug, Serialize, Deserialize)]
pub struct HistoryLocation {
    pub location: GroupLocation,
    pub node_id: NodeId,
    /// `None` unless the group has formed on the node, and its replica there may serve again.
    pub history: Option<GroupHistory>,
}

/// One history of a group id, as one replica knows it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct GroupHistory {
    pub formation: Uuid,
    pub generation: Generation,
    /// How many recoveries have led to it.
    pub recoveries: u64,
    /// 0 unless the replica serves.
    pub applied_index: Index,
    /// The end of the replica's log. 0 unless the replica is open.
    pub last_index: Index,
    /// With their addresses.
    pub voters: BTreeMap<NodeId, String>,
    /// Those of all members. They begin with the time at which each directory was created.
    pub incarnations: Vec<Uuid>,
}

/// What a node holds under a group id.
#[derive(Debug, Serialize, Deserialize)]
pub struct HeldId {
    /// That of a replica that runs, or that has joined a group and is stopped.
    pub generation: Option<Generation>,
    pub has_joined: bool,
    /// What the node has seen of a second catalog, whose nodes may hold any id.
    pub second_catalog: Option<String>,
}

/// What one node knows of where a group runs. Only `replica` is sure to be current.
#[derive(Debug, Serialize, Deserialize)]
pub struct GroupLocation {
    /// This node, the members of all of its groups, and their addresses.
    pub nodes: BTreeMap<NodeId, String>,
    pub has_catalog: bool,
    /// The newest one with this id that the node has a replica or a record of.
    pub generation: Option<Generation>,
    pub members: Vec<NodeId>,
    pub replica: Option<(Generation, ClientFitness)>,
    /// Why a replica is not ready. Without a replica, that the node has yet to start its groups.
    pub problem: Option<Error>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct GroupDetails {
    pub status: GroupStatus,
    pub members: Vec<Member>,
    /// 0 unless a catalog has started the group.
    pub generation: Generation,
    /// 0 unless the group has a schedule of backups.
    pub backup_interval_ms: u64,
}

/// Enough to find all groups of a cluster. It does not tell who is a member of which.
#[derive(Debug, Serialize, Deserialize)]
pub struct HostedReplicas {
    pub replicas: Vec<HostedReplica>,
    /// The nodes that are members of any of these groups, and their addresses.
    pub nodes: BTreeMap<NodeId, String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct HostedReplica {
    pub group_id: GroupId,
    pub generation: Generation,
    pub leads: bool,
    pub ready: bool,
}

/// A node in a bounded space: its lists are cut, and the counts tell their whole lengths.
#[derive(Debug, Serialize, Deserialize)]
pub struct NodeSummary {
    pub node: NodeStatus,
    pub health: Health,
    pub problem_count: u64,
    pub counts: GroupCounts,
    pub groups: Vec<GroupDetails>,
    /// The groups that would stop without this node.
    pub needing: Vec<GroupDetails>,
    pub needing_count: u64,
}

pub(crate) fn encode(message: &impl Serialize) -> Bytes {
    postcard::to_vec(message).expect("all lengths are known, and a Vec takes any").into()
}

/// `outcome` is that of the call, if the bytes are not exactly one message.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8], outcome: Outcome) -> Result<T> {
    postcard::from_bytes_exact(bytes).map_err(|_| Error { outcome, ..other_version() })
}

/// The error of a request that a node does not start, because of [`GO_AWAY`].
pub(crate) fn gone_away() -> Error {
    Error::rejected(Code::Unreachable, "the node is closing, or ends this connection")
}

/// The answer to a request that only 1.0.0-rc.1 sends.
pub(crate) fn retired() -> Error {
    let message = "this client has libraft 1.0.0-rc.1, which the node no longer serves: upgrade it";
    Error::rejected(Code::Unsupported, message)
}

pub(crate) fn other_version() -> Error {
    let message = "a control message is not understood: use the same version of libraft at both \
                   ends of the connection";
    Error::unknown(Code::NewerFormat, message)
}
