//! Opens nodes, stores and clients, and closes them when the program ends.

use std::path::PathBuf;
use std::time::Duration;

use libraft::internals::{CallLimits, Endpoints};
use libraft::{GroupId, GroupOptions, NodeOptions, Pending, Result};

use super::{Client, Node, Store};
use crate::open::{self, Open, Resource};
use crate::thread::{on_thread, on_thread_of_node};
use crate::{Argument, FromArgument, Options, Refusal};

const RECOVERING: &str = "the node is still reading its log";

/// The version of the library, such as `1.0.0`.
pub fn version() -> String {
    env!("CARGO_PKG_VERSION").to_string()
}

/// Generates a secret for the option `cluster_key`. Give all nodes the same one.
pub fn generate_cluster_key() -> Result<String> {
    libraft::generate_cluster_key()
}

/// Derives the key of a client from the cluster key. The result is a secret, but gives only its
/// role, only for a time, and can issue no other key.
///
/// `role` is `read`, `write` or `admin`. `name` appears in the logs of the nodes: 1 to 64 letters,
/// digits and `-._~`.
pub fn generate_client_key(
    cluster_key: String,
    cluster: String,
    name: String,
    role: String,
    valid_for: Duration,
) -> Result<String> {
    libraft::generate_client_key(&cluster_key, &cluster, &name, role.parse()?, valid_for)
}

/// An interpreter, a JavaScript environment or a class loader: what must not end while its nodes
/// can still call it.
#[derive(Clone, Copy)]
pub struct Runtime {
    number: u64,
}

impl Runtime {
    /// A runtime that has nothing open.
    #[doc(hidden)]
    pub fn create() -> Runtime {
        Runtime { number: open::next_number() }
    }

    /// Opens a node: opens its data directory, recovers the log, and listens for connections. No
    /// group runs yet. By default the call has no timeout.
    ///
    /// Fails with [`Code::DirectoryInUse`], [`Code::WrongIdentity`], [`Code::AddressInUse`],
    /// [`Code::InsecureAddress`], or an error of the disk.
    #[doc(hidden)]
    pub fn open_node(self, options: NodeOptions) -> Pending<'static, Node> {
        let stack_bytes = options.callback_stack_bytes;
        on_thread_of_node(stack_bytes, RECOVERING, move || self.open_node_here(options))
    }

    /// Opens a node that runs a store and nothing else. It does not wait for a leader. The node
    /// listens on its own address among the members, unless `listen_address` or
    /// `advertised_address` is set. A single member may have port 0.
    ///
    /// Several processes of one host may open the same directory, with the same options. The first
    /// runs the node, and the others reach it through its socket. When it ends, another takes over.
    #[doc(hidden)]
    pub fn open_store(self, options: StoreOptions) -> Pending<'static, Store> {
        on_thread_of_node(options.node.callback_stack_bytes, RECOVERING, move || {
            self.adopt(libraft::Store::open(options.node, options.group)?)
        })
    }

    /// Uses a store that another process of this host runs, and never runs its node. If that
    /// process ends, calls wait for its successor. `group_id` is 1 by default.
    ///
    /// Fails with [`Code::Unreachable`], [`Code::GroupNotFound`] or [`Code::PermissionDenied`].
    #[doc(hidden)]
    pub fn attach_store(
        self,
        directory: PathBuf,
        group_id: Option<GroupId>,
    ) -> Pending<'static, Store> {
        let group_id = group_id.unwrap_or(1);
        reach(move |limits| self.adopt(libraft::Store::attach_within(directory, group_id, limits)?))
    }

    /// Uses a store of other hosts, as a client. `group_id` is 1 by default.
    #[doc(hidden)]
    pub fn connect_store(
        self,
        addresses: Vec<String>,
        client_key: Option<String>,
        group_id: Option<GroupId>,
    ) -> Pending<'static, Store> {
        reach(move |limits| {
            let endpoints = Endpoints::new(addresses, &client_key.unwrap_or_default())?;
            self.adopt(libraft::Store::connect_within(endpoints, group_id.unwrap_or(1), limits)?)
        })
    }

    /// Connects to a cluster as a client, and learns its other nodes. `addresses` are those of some
    /// nodes that have `clients_max`. `client_key` is from `generate_client_key`, or the path of a
    /// file that has it. Nodes whose connections are plain need none.
    ///
    /// Fails with [`Code::Unreachable`], [`Code::PermissionDenied`] or [`Code::HandshakeRefused`].
    #[doc(hidden)]
    pub fn connect_client(
        self,
        addresses: Vec<String>,
        client_key: Option<String>,
    ) -> Pending<'static, Client> {
        reach(move |limits| {
            let endpoints = Endpoints::new(addresses, &client_key.unwrap_or_default())?;
            self.adopt_client(libraft::Client::connect_within(endpoints, limits)?)
        })
    }

    /// Calls the groups of the node that runs in `directory` on this host, as a client.
    #[doc(hidden)]
    pub fn attach_client(self, directory: PathBuf) -> Pending<'static, Client> {
        reach(move |limits| self.adopt_client(libraft::Client::attach_within(&directory, limits)?))
    }
}

/// Runs work that blocks until it has reached a node, or until the call is ended.
fn reach<T: Send + 'static>(
    work: impl FnOnce(CallLimits) -> Result<T> + Send + 'static,
) -> Pending<'static, T> {
    Pending::with_limits(|limits| on_thread("no node has answered", || work(limits)))
        .without_effect()
}

#[doc(hidden)]
impl Runtime {
    /// Begins to close all that is open, and refuses to open more.
    pub fn begin_exit(self) {
        open::begin_close_all(self.number);
    }

    /// Blocks until all is closed, for at most three seconds.
    pub fn wait_for_exit(self) {
        open::wait_all_closed(self.number);
    }

    /// Opens a node on this thread, which blocks.
    pub fn open_node_here(self, options: NodeOptions) -> Result<Node> {
        let node = libraft::Node::open(options)?;
        Ok(Node::new(node.clone(), Open::register(self.number, Resource::Node(node))?))
    }

    /// Takes a store that was opened, attached or connected.
    pub fn adopt(self, store: libraft::Store) -> Result<Store> {
        Ok(Store::new(store.clone(), Open::register(self.number, Resource::Store(store))?))
    }

    /// Takes a client that was connected or attached.
    pub fn adopt_client(self, client: libraft::Client) -> Result<Client> {
        let open = Open::register(self.number, Resource::Client(client.clone()))?;
        Ok(Client::new(client, open, None))
    }
}

/// The options of a node and of a group, in one map. `members` is short for `initial_members`.
pub struct StoreOptions {
    node: NodeOptions,
    group: GroupOptions,
}

impl FromArgument for StoreOptions {
    fn from_argument(argument: Argument) -> Result<StoreOptions, Refusal> {
        let mut node = NodeOptions::default();
        let mut group = GroupOptions::new(1);
        argument.for_each_option(|option| match option.name {
            "members" => option.read().map(|members| group.initial_members = members),
            name if NodeOptions::NAMES.contains(&name) => node.set(option),
            _ => group.set(option),
        })?;
        Ok(StoreOptions { node, group })
    }
}
