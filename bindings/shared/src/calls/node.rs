//! The calls of a node.

use std::sync::Arc;

use libraft::catalog::{CatalogGroup, DeferredFactory};
use libraft::machine::Reply;
use libraft::{GroupId, GroupOptions, Health, Machine, NodeOptions, NodeStatus, Pending, Result};

use super::{Catalog, Client, Group, Store, WAIT_TIMEOUT};
use crate::argument::invalid;
use crate::open::{Failures, Open, Resource};

/// An open node: the membership of this process in a cluster. It runs any number of groups.
#[derive(Clone)]
pub struct Node {
    inner: libraft::Node,
    open: Arc<Open>,
}

/// How a node authenticates itself: with cluster keys, or with a certificate.
#[derive(Default)]
pub struct Credentials {
    /// The secret that all nodes of the cluster share.
    pub cluster_key: String,
    /// Replaces `cluster_key` during key rotation. The node authenticates with the first, and
    /// accepts nodes that have any of them.
    pub cluster_keys: Vec<String>,
    /// This node's certificate: the path of a PEM file, or its content.
    pub certificate: String,
    /// The private key of `certificate`: the path of a PEM file, or its content.
    pub private_key: String,
    /// The authorities whose certificates are accepted: the path of a PEM file, or its content.
    pub authorities: String,
}

impl Node {
    /// Starts a key-value store as a group of this node, beside any others. Returns at once. Other
    /// processes of this host can attach to it.
    pub fn start_store(&self, options: GroupOptions) -> Result<Store> {
        let store = libraft::Store::start(&self.inner, options)?;
        self.remember(store.group()?, Some(store.clone()));
        Ok(Store::new(store, self.open.clone()))
    }

    /// Experimental: like `start_catalog`, for a catalog whose groups are all stores. Reach one by
    /// its group id, with `connect`. A client key opens every store.
    ///
    /// The stores get the catalog's options. With `store_directory`, each has a folder of its own
    /// in that, unless its `data` begins with "memory".
    pub fn start_store_catalog(&self, options: GroupOptions) -> Result<Catalog> {
        Ok(self.remember_catalog(libraft::Catalog::start_stores(&self.inner, options)?))
    }

    /// The group with this id, if it runs on this node.
    pub fn group(&self, group_id: GroupId) -> Result<Option<Group>> {
        self.inner.check_process()?;
        Ok(self.inner.group(group_id).map(|group| self.wrap(group)))
    }

    /// All groups that run on this node, sorted by id.
    pub fn groups(&self) -> Result<Vec<Group>> {
        Ok(self.inner.groups()?.into_iter().map(|group| self.wrap(group)).collect())
    }

    /// A client for the groups of this node, and for all groups of its catalog, wherever they run.
    /// It connects as this node, and so needs neither a key nor `clients_max`. Each call returns
    /// another client, with connections of its own.
    pub fn client(&self) -> Result<Client> {
        let client = self.inner.client()?;
        let open = Open::register(self.open.runtime(), Resource::Client(client.clone()))?;
        Ok(Client::new(client, open, Some(self.open.clone())))
    }

    /// Moves the leadership of all groups to other nodes, and keeps it away until `undrain` or a
    /// restart. The node keeps its votes. Completes when it leads no group that has another voter.
    ///
    /// The default timeout is 30 seconds. The node stays drained after it.
    pub fn drain(&self) -> Pending<'_, ()> {
        self.inner.drain(WAIT_TIMEOUT)
    }

    /// Lets the node lead again.
    pub fn undrain(&self) -> Result<()> {
        self.inner.undrain()
    }

    /// Deletes this node's log and snapshots of a stopped group on which no other member relies:
    /// one that could not form, one from which this node was removed, or one without other members.
    /// Delete the files of an on-disk state machine afterwards.
    ///
    /// Fails with [`Code::GroupNotFound`]; [`Code::GroupExists`] if the group runs;
    /// [`Code::MembershipInvalid`] if others may rely on it; [`Code::Busy`] if its data is in use.
    pub fn forget_group(&self, group_id: GroupId) -> Pending<'_, ()> {
        let started = self.open.started.clone();
        self.inner.forget_group(group_id).map(move |forgotten| {
            forgotten?;
            let _group = started.lock().groups.remove(&group_id);
            Ok(())
        })
    }

    /// Changes the limits on snapshot transfers, also for those in progress. 0 means no limit.
    pub fn limit_snapshots(
        &self,
        send_bytes_per_second: u64,
        receive_bytes_per_second: u64,
    ) -> Result<()> {
        self.inner.check_process()?;
        self.inner.limit_snapshots(send_bytes_per_second, receive_bytes_per_second);
        Ok(())
    }

    /// Replaces the cluster keys or the certificate while the node runs, without an election. Nodes
    /// that are no longer accepted are disconnected.
    ///
    /// Fails with [`Code::InvalidArgument`] if they are invalid, or the node was opened without
    /// any.
    pub fn set_credentials(&self, credentials: Credentials) -> Result<()> {
        let options = NodeOptions {
            cluster_key: credentials.cluster_key,
            cluster_keys: credentials.cluster_keys,
            certificate: credentials.certificate,
            private_key: credentials.private_key,
            authorities: credentials.authorities,
            ..NodeOptions::default()
        };
        let missing = || invalid("the credentials need `cluster_key` or `certificate`");
        self.inner.set_credentials(&options.credentials()?.ok_or_else(missing)?)
    }

    /// The node's metrics in the Prometheus text format. Serve them with the content type
    /// `text/plain; version=0.0.4`.
    pub fn metrics(&self) -> Result<String> {
        self.inner.metrics()
    }

    /// Whether the node can serve in all of its groups. Use it as the probe for traffic, and wait
    /// for it in a rolling restart. `health` says why it is false.
    pub fn ready(&self) -> Result<bool> {
        self.inner.ready()
    }

    /// The problems that the node has observed, whether it is ready in spite of them, and whether
    /// its groups remain available without it.
    pub fn health(&self) -> Result<Health> {
        self.inner.health()
    }

    /// The status of the node. Also works after it was closed.
    pub fn status(&self) -> Result<NodeStatus> {
        self.inner.status()
    }

    /// Stops all groups, and releases the data directory. Pending calls fail with [`Code::Closed`].
    /// By default the call has no timeout. Closing a closed node does nothing.
    ///
    /// If a callback has stopped a group, and no call has reported that, this one fails with its
    /// error. The node is closed all the same.
    #[doc(hidden)]
    pub fn close(&self) -> Pending<'_, ()> {
        let started = self.open.started.clone();
        let failures = self.failures();
        // A closed node lists no groups.
        let running = self.inner.groups().unwrap_or_default();
        self.inner.close().map(move |closed| {
            let started = std::mem::take(&mut *started.lock()).groups.into_values();
            let groups = running.into_iter().chain(started.map(|(group, _)| group));
            let mut unreported = groups.filter_map(|group| {
                let failure = group.status().ok()?.failure?;
                failures.report(group.group_id(), &failure).then_some(failure)
            });
            closed.and(unreported.next().map_or(Ok(()), Err))
        })
    }
}

#[doc(hidden)]
impl Node {
    pub(super) fn new(inner: libraft::Node, open: Arc<Open>) -> Node {
        Node { inner, open }
    }

    pub fn core(&self) -> &libraft::Node {
        &self.inner
    }

    /// Identifies this opening of the node within the process.
    pub fn number(&self) -> u64 {
        self.open.number()
    }

    pub fn failures(&self) -> Failures {
        self.open.failures.clone()
    }

    pub fn start_group(&self, options: GroupOptions, machine: Machine) -> Result<Group> {
        if self.group(options.group_id)?.is_none() {
            self.open.failures.reset(options.group_id);
        }
        let group = self.inner.start_group(options, machine)?;
        self.remember(group.clone(), None);
        Ok(self.wrap(group))
    }

    pub fn start_catalog(
        &self,
        options: GroupOptions,
        factory: impl DeferredFactory,
    ) -> Result<Catalog> {
        let factory = Resetting { factory, failures: self.failures() };
        Ok(self.remember_catalog(libraft::Catalog::start(&self.inner, options, factory)?))
    }

    fn remember_catalog(&self, catalog: libraft::Catalog) -> Catalog {
        let _replaced = self.open.started.lock().catalog.replace(catalog.clone());
        Catalog::new(self.wrap(catalog.group().clone()), catalog)
    }

    pub(super) fn catalog(&self) -> Option<libraft::Catalog> {
        self.open.started.lock().catalog.clone()
    }

    fn remember(&self, group: libraft::Group, store: Option<libraft::Store>) {
        let _replaced = self.open.started.lock().groups.insert(group.group_id(), (group, store));
    }

    fn wrap(&self, group: libraft::Group) -> Group {
        Group::new(group, self.open.clone())
    }
}

/// A factory that forgets what was reported of the earlier groups with an id.
struct Resetting<F> {
    factory: F,
    failures: Failures,
}

impl<F: DeferredFactory> DeferredFactory for Resetting<F> {
    fn request_start(&self, group: CatalogGroup, reply: Reply<(GroupOptions, Machine)>) {
        self.failures.reset(group.group_id);
        self.factory.request_start(group, reply);
    }

    fn request_delete(&self, group: CatalogGroup, reply: Reply<()>) {
        self.failures.reset(group.group_id);
        self.factory.request_delete(group, reply);
    }
}
