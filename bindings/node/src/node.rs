//! A node.

use std::sync::Arc;
use std::time::Duration;

use libraft::os::socket::duplicate;
use libraft::{Catalog, Credentials, Health, Node, Result, Store};
use napi::bindgen_prelude::{BigInt, Either, Object};
use napi_derive::napi;

use crate::catalog::{JsFactory, NativeCatalog};
use crate::connector::accept;
use crate::error::NativeError;
use crate::group::NativeGroup;
use crate::interface::options::group_options;
use crate::interface::status::NativeNodeStatus;
use crate::machine::{HostId, JsMachine};
use crate::mailbox::Mailbox;
use crate::options::{id, size};
use crate::resources::Registered;
use crate::store::NativeStore;

#[napi(object, object_from_js = false)]
pub struct NativeHealth {
    pub healthy: bool,
    pub can_stop: bool,
    pub problems: Vec<String>,
}

impl From<Health> for NativeHealth {
    fn from(Health { healthy, can_stop, problems }: Health) -> NativeHealth {
        NativeHealth { healthy, can_stop, problems }
    }
}

#[napi]
pub struct NativeNode {
    node: Node,
    registered: Registered,
    mailbox: Arc<Mailbox>,
}

#[napi]
impl NativeNode {
    pub(crate) fn new(node: Node, registered: Registered, mailbox: Arc<Mailbox>) -> NativeNode {
        NativeNode { node, registered, mailbox }
    }

    /// Starts a group, whose state machine has the number `host` in JavaScript. `MachineDropped`
    /// follows exactly once, even if the group cannot be started.
    #[napi(catch_unwind)]
    pub fn start_group(
        &self,
        options: Object<'_>,
        host: u32,
        kind: String,
    ) -> Either<NativeGroup, NativeError> {
        match self.start(&options, host, &kind) {
            Ok(group) => Either::A(group),
            Err(error) => Either::B(error.into()),
        }
    }

    fn start(&self, options: &Object<'_>, host: HostId, kind: &str) -> Result<NativeGroup> {
        let machine = JsMachine::start(self.mailbox.clone(), host, kind)?;
        let group = self.node.start_group(group_options(options)?, machine)?;
        Ok(NativeGroup::new(group, host, self.mailbox.clone()))
    }

    #[napi(catch_unwind)]
    pub fn start_store(&self, options: Object<'_>) -> Either<NativeStore, NativeError> {
        let started = group_options(&options).and_then(|options| {
            let store = Store::start(&self.node, options)?;
            let registered = self.registered.resources.register(store.clone().into())?;
            Ok(NativeStore::new(store, registered, self.mailbox.clone()))
        });
        started.map_or_else(|error| Either::B(error.into()), Either::A)
    }

    /// Starts the catalog, whose factory has the number `factory` in JavaScript. `FactoryDropped`
    /// follows exactly once, even if the catalog cannot be started.
    #[napi(catch_unwind)]
    pub fn start_catalog(
        &self,
        options: Object<'_>,
        factory: u32,
    ) -> Either<NativeCatalog, NativeError> {
        let factory = JsFactory { mailbox: self.mailbox.clone(), id: factory };
        match group_options(&options).and_then(|it| Catalog::start(&self.node, it, factory)) {
            Ok(catalog) => Either::A(NativeCatalog::new(catalog, self.mailbox.clone())),
            Err(error) => Either::B(error.into()),
        }
    }

    /// The group with this id if it runs, with its events going to `host`.
    #[napi(catch_unwind)]
    pub fn group(&self, group_id: BigInt, host: u32) -> Option<NativeGroup> {
        let group = self.node.group(id("groupId", &group_id).ok()?)?;
        Some(NativeGroup::new(group, host, self.mailbox.clone()))
    }

    #[napi(catch_unwind)]
    pub fn has_group(&self, group_id: BigInt) -> bool {
        id("groupId", &group_id).is_ok_and(|group_id| self.node.group(group_id).is_some())
    }

    #[napi(catch_unwind)]
    pub fn group_ids(&self) -> Either<Vec<u64>, NativeError> {
        match self.node.groups() {
            Ok(groups) => Either::A(groups.iter().map(|group| group.group_id()).collect()),
            Err(error) => Either::B(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn drain(&self, call: u32, timeout_ms: f64) {
        let timeout = Duration::from_millis(timeout_ms as u64);
        self.mailbox.answer(call, Ok(self.node.drain(timeout)), drop);
    }

    #[napi(catch_unwind)]
    pub fn undrain(&self) -> Option<NativeError> {
        self.node.undrain().err().map(Into::into)
    }

    #[napi(catch_unwind)]
    pub fn status(&self) -> Either<NativeNodeStatus, NativeError> {
        match self.node.status() {
            Ok(status) => Either::A(status.into()),
            Err(error) => Either::B(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn forget_group(&self, call: u32, group_id: BigInt) {
        let mailbox = self.mailbox.clone();
        let done = move |result| mailbox.finish(call, result);
        let forget = |group_id| self.node.forget_group(group_id).on_complete(done);
        if let Err(error) = id("groupId", &group_id).and_then(forget) {
            self.mailbox.finish(call, Err(error));
        }
    }

    #[napi(catch_unwind)]
    pub fn limit_snapshots(
        &self,
        send_bytes_per_second: i64,
        receive_bytes_per_second: i64,
    ) -> Option<NativeError> {
        let limits = size("sendBytesPerSecond", send_bytes_per_second)
            .and_then(|send| Ok((send, size("receiveBytesPerSecond", receive_bytes_per_second)?)));
        match limits {
            Ok((send, receive)) => {
                self.node.limit_snapshots(send, receive);
                None
            }
            Err(error) => Some(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn metrics(&self) -> Either<String, NativeError> {
        match self.node.metrics() {
            Ok(text) => Either::A(text),
            Err(error) => Either::B(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn health(&self) -> Either<NativeHealth, NativeError> {
        match self.node.health() {
            Ok(health) => Either::A(health.into()),
            Err(error) => Either::B(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn set_credentials(
        &self,
        cluster_key: String,
        certificate: String,
        private_key: String,
        authorities: String,
    ) -> Option<NativeError> {
        let made = Credentials::new(cluster_key, certificate, private_key, authorities);
        made.and_then(|made| self.node.set_credentials(&made)).err().map(Into::into)
    }

    /// The socket with this descriptor stays JavaScript's.
    #[napi(catch_unwind)]
    pub fn accept(&self, descriptor: i32, already_read: &[u8]) -> Option<NativeError> {
        // SAFETY: `lib/connector.ts` has just read it from an open socket.
        accept(&self.node, unsafe { duplicate(descriptor) }, already_read).err().map(Into::into)
    }

    #[napi(catch_unwind)]
    pub fn close(&self, call: u32) {
        self.registered.close(&self.mailbox, call, self.node.clone().into());
    }
}
