//! A node.

use std::sync::Arc;

use libraft::{Credentials, Health, Node, Result, Store};
use napi::bindgen_prelude::{BigInt, Either, Object};
use napi_derive::napi;

use crate::connector::{accept, duplicate};
use crate::error::NativeError;
use crate::group::NativeGroup;
use crate::interface::options::group_options;
use crate::interface::status::NativeNodeStatus;
use crate::machine::{self, HostId, JsMachine};
use crate::mailbox::Mailbox;
use crate::options::{id, invalid, size};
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
        let mailbox = self.mailbox.clone();
        let kind = machine::kind(kind);
        let mut machine = JsMachine { mailbox, host, kind: Default::default() };
        machine.kind = kind.map_err(|error| invalid(error.message))?;
        let group =
            self.node.start_group(group_options(options)?, libraft::Machine::deferred(machine))?;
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
