//! The options of nodes and groups: a few fields, and all others by name.

use std::ffi::c_char;
use std::path::PathBuf;
use std::sync::Arc;

use libraft::{
    CheckpointStore, Connector, GroupOptions, InitialMember, LogFileSystem, NodeOptions, Result,
};
use libraft_shared::calls::Credentials;
use libraft_shared::{Argument, Language, Options, Value, units};

use super::storage::read_storage;
use super::{libraft_group_tuning, libraft_node_tuning, libraft_storage};
use crate::boundary::{self, Input, invalid, optional_text, path};
use crate::handle;

/// The options of a node. Set `cluster`, `node_id` and `directory`; all others have defaults.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_node_options {
    pub struct_size: usize,
    /// The name of the cluster, 1 to 128 bytes. Nodes refuse nodes of other clusters.
    pub cluster: *const c_char,
    /// The id of this node, unique within the cluster. From 1 to 2^62 - 1.
    pub node_id: u64,
    /// The data directory, which is created if it does not exist. Each node needs its own.
    pub directory: *const c_char,
    /// The address to listen on, as `host:port` or `[ipv6]:port`. With port 0, the system chooses a
    /// free port. By default `127.0.0.1:0`.
    pub listen_address: *const c_char,
    /// The address that other nodes connect to, if it differs.
    pub advertised_address: *const c_char,
    /// Encrypts and authenticates connections. Required unless the node listens on loopback.
    pub credentials: *const libraft_credentials,
    /// 1 to listen on any address without `credentials`. Anyone who can reach the port can then
    /// read and change the data.
    pub insecure_transport: i32,
    pub reserved0: i32,
    /// A follower starts an election when it has not heard from the leader for between this long
    /// and twice as long. Heartbeats and timeouts are accurate to a tenth of it. By default 1 s.
    pub election_timeout_ms: u64,
    /// The directory for the log, for example on a faster disk. To move the log, stop the node, and
    /// move (do not copy) the folder `log` of the data directory.
    pub log_directory: *const c_char,
    /// The directory for snapshots. By default they are kept in the data directory.
    pub snapshot_directory: *const c_char,
    /// The storage for snapshots, instead of a directory. Nodes may share one.
    pub snapshot_storage: *mut libraft_storage,
    /// At most one of each kind.
    pub extensions: *const *mut libraft_extension,
    pub extensions_count: usize,
    pub tuning: libraft_node_tuning,
    /// The name that nodes share if they may fail together. A catalog spreads the voters of each
    /// group over the zones. At most 64 bytes. By default, the host of the node's address.
    pub zone: *const c_char,
}

/// How a node authenticates itself: with `cluster_key`, or with the other fields.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_credentials {
    pub struct_size: usize,
    /// The secret that all nodes share: see libraft_generate_cluster_key. During a rotation, up to
    /// 16 keys separated by spaces. The node uses the first, and accepts nodes that have any.
    pub cluster_key: *const c_char,
    /// This node's certificate: the path of a PEM file, or its content.
    pub certificate: *const c_char,
    /// The private key of `certificate`, in the same form.
    pub private_key: *const c_char,
    /// The authorities whose certificates are accepted, in the same form.
    pub authorities: *const c_char,
    /// The URI by which certificates name nodes. By default `libraft://{cluster}/node/{node_id}`.
    /// It cannot change while the node runs, so it must be NULL in libraft_node_set_credentials.
    pub certificate_name: *const c_char,
}

/// An addition to the options of a node or a group: see libraft_experimental.h.
pub struct libraft_extension;

pub enum Extension {
    CheckpointStore(Arc<dyn CheckpointStore>),
    Connector(Arc<dyn Connector>),
    LogFileSystem(LogFileSystem),
    StoreDirectory(PathBuf),
}

/// The options of a group on one node. Set `group_id`, and `initial_members` to form a new group.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_group_options {
    pub struct_size: usize,
    /// The group's id within the cluster. From 1 to 2^62 - 1.
    pub group_id: u64,
    /// The members that form the group. Give each of them the same full list, in any order, at
    /// every start. The group serves no calls until all of them have started. After that, the list
    /// only helps to locate them. Without a list, the group resumes from the data directory, or
    /// waits until a member adds this node. With a list of one, it refuses further members: to grow
    /// such a group, start it again without a list.
    pub initial_members: *const libraft_initial_member,
    pub initial_members_count: usize,
    /// The default timeout of proposals, reads and most other calls. By default 10 s.
    pub proposal_timeout_ms: u64,
    /// The newest version that this state machine supports, below 2^32. The active version rises
    /// once all members support it, at the same index on all of them, and `apply` sees it with each
    /// entry. A member that does not support the active version is refused.
    pub machine_version: u64,
    /// The leadership moves to the healthy member with the highest priority.
    pub priority: i64,
    /// Text that all members can read, such as an address for clients. At most 256 bytes.
    pub member_text: *const c_char,
    /// A new group begins with the newest backup in this archive. Give it to all initial members.
    /// Ignored once the group exists, and if `backup_to` has another backup as its newest.
    pub restore_from: *mut libraft_storage,
    /// The leader backs up the group to this archive every `backup_interval_ms`, and verifies each
    /// backup. Give all members the same archive. A new group does not form while it has backups of
    /// the group, or cannot be read: see `raftctl restore`.
    pub backup_to: *mut libraft_storage,
    pub tuning: libraft_group_tuning,
    /// Encrypts and authenticates the backups: see `raftctl backup-key`. Older keys may follow it,
    /// separated by spaces, and serve only for reading. Without the key, no backup can be restored.
    pub backup_key: *const c_char,
    /// At most one of each kind.
    pub extensions: *const *mut libraft_extension,
    pub extensions_count: usize,
    /// The addresses of some members, separated by commas. They need the option "clients_max". If
    /// this node is no member when the group starts on it, it asks them to add it, even if it was
    /// removed. See also "join_voters".
    pub join: *const c_char,
    /// The client key for `join`, with the role admin, or the path of a file that has it. By
    /// default, one is derived from the cluster key.
    pub join_key: *const c_char,
}

/// One of the members that form a group.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_initial_member {
    pub struct_size: usize,
    pub node_id: u64,
    /// The address that the node advertises.
    pub address: *const c_char,
}

impl Input for libraft_node_options {
    type Read = NodeOptions;

    unsafe fn read(&self) -> Result<NodeOptions> {
        boundary::reserved(self.reserved0)?;
        let default = NodeOptions::default();
        // SAFETY: the caller guarantees it.
        unsafe {
            let (credentials, certificate_name) = boundary::read_or_default(self.credentials)?;
            let mut options = NodeOptions {
                cluster: text(self.cluster, "`cluster`")?,
                node_id: self.node_id,
                directory: path(self.directory)?.unwrap_or_default(),
                listen_address: optional_text(self.listen_address, "`listen_address`")?
                    .unwrap_or(default.listen_address),
                advertised_address: text(self.advertised_address, "`advertised_address`")?,
                zone: text(self.zone, "`zone`")?,
                cluster_key: credentials.cluster_key,
                certificate: credentials.certificate,
                private_key: credentials.private_key,
                authorities: credentials.authorities,
                certificate_name,
                insecure_transport: boundary::flag(self.insecure_transport, "insecure_transport")?,
                log_directory: path(self.log_directory)?,
                snapshot_directory: path(self.snapshot_directory)?,
                snapshot_storage: read_storage(self.snapshot_storage)?,
                ..default
            };
            if self.election_timeout_ms != 0 {
                options.tick_ms = self.election_timeout_ms.div_ceil(options.election_ticks);
            }
            for extension in
                boundary::array(self.extensions, self.extensions_count, "`extensions`")?
            {
                handle::get(*extension)?.add_to_node(&mut options)?;
            }
            tune(options, self.tuning)
        }
    }
}

impl Extension {
    fn add_to_node(&self, options: &mut NodeOptions) -> Result<()> {
        let is_first = match self {
            Extension::CheckpointStore(it) => {
                options.checkpoint_store.replace(it.clone()).is_none()
            }
            Extension::Connector(it) => options.connector.replace(it.clone()).is_none(),
            Extension::LogFileSystem(it) => options.log_file_system.replace(it.clone()).is_none(),
            Extension::StoreDirectory(_) => {
                return Err(invalid("a store's directory is an extension of a group, not a node"));
            }
        };
        check_first(is_first)
    }

    fn add_to_group(&self, options: &mut GroupOptions) -> Result<()> {
        let Extension::StoreDirectory(path) = self else {
            return Err(invalid("`extensions` of a group has an extension of a node"));
        };
        check_first(options.store_directory.replace(path.clone()).is_none())
    }
}

fn check_first(is_first: bool) -> Result<()> {
    is_first.then_some(()).ok_or_else(|| invalid("`extensions` has two of one kind"))
}

impl Input for libraft_credentials {
    /// With `certificate_name`.
    type Read = (Credentials, String);

    unsafe fn read(&self) -> Result<Self::Read> {
        // SAFETY: the caller guarantees it.
        unsafe {
            let credentials = Credentials {
                cluster_key: text(self.cluster_key, "`cluster_key`")?,
                certificate: text(self.certificate, "`certificate`")?,
                private_key: text(self.private_key, "`private_key`")?,
                authorities: text(self.authorities, "`authorities`")?,
                ..Credentials::default()
            };
            // A secret that is missing by mistake must not mean plain connections.
            if credentials.cluster_key.is_empty() && credentials.certificate.is_empty() {
                return Err(invalid("the credentials need `cluster_key` or `certificate`"));
            }
            Ok((credentials, text(self.certificate_name, "`certificate_name`")?))
        }
    }
}

impl Input for libraft_group_options {
    type Read = GroupOptions;

    unsafe fn read(&self) -> Result<GroupOptions> {
        // SAFETY: the caller guarantees it.
        unsafe {
            let mut options = GroupOptions {
                initial_members: boundary::read_array(
                    self.initial_members,
                    self.initial_members_count,
                )?,
                machine_version: self.machine_version,
                priority: self.priority,
                member_text: text(self.member_text, "`member_text`")?,
                restore_from: read_storage(self.restore_from)?,
                backup_to: read_storage(self.backup_to)?,
                backup_key: text(self.backup_key, "`backup_key`")?,
                join: text(self.join, "`join`")?.split_terminator(',').map(String::from).collect(),
                join_key: text(self.join_key, "`join_key`")?,
                ..GroupOptions::new(self.group_id)
            };
            for extension in
                boundary::array(self.extensions, self.extensions_count, "`extensions`")?
            {
                handle::get(*extension)?.add_to_group(&mut options)?;
            }
            if self.proposal_timeout_ms != 0 {
                options.proposal_timeout_ms = self.proposal_timeout_ms;
            }
            tune(options, self.tuning)
        }
    }
}

impl Input for libraft_initial_member {
    type Read = InitialMember;

    unsafe fn read(&self) -> Result<InitialMember> {
        // SAFETY: the caller guarantees it.
        let address = unsafe { boundary::text(self.address, "the address of an initial member") }?;
        Ok(InitialMember::new(self.node_id, address))
    }
}

/// Applies settings of the form `name=number name=number`.
///
/// # Safety
/// As [`boundary::text`].
pub unsafe fn tune<T: Options>(mut options: T, settings: *const c_char) -> Result<T> {
    // SAFETY: the caller guarantees it.
    for setting in unsafe { text(settings, "the settings") }?.split_whitespace() {
        let (name, number) = setting.split_once('=').unwrap_or((setting, ""));
        let plain = || number.parse().map_err(|_| "a number");
        let number = units::for_option(name, number).map_or_else(plain, |it| it.map(i128::from));
        let malformed =
            |form| invalid(format!("write the setting `{name}` as name=number: {form}"));
        let number = number.map_err(malformed)?;
        let mut set = |value| options.set(Argument { language: Language::C, name, value });
        let set = match set(Value::Number(number)) {
            Err(it) if it.is_type_error && matches!(number, 0 | 1) => set(Value::Flag(number == 1)),
            other => other,
        };
        set.map_err(|refusal| refusal.error)?;
    }
    Ok(options)
}

/// NULL counts as empty.
///
/// # Safety
/// As [`boundary::text`].
unsafe fn text(pointer: *const c_char, name: &str) -> Result<String> {
    // SAFETY: the caller guarantees it.
    unsafe { optional_text(pointer, name) }.map(Option::unwrap_or_default)
}
