//! A catalog, and its factory in JavaScript.

use std::sync::mpsc::{self, SyncSender};
use std::sync::Arc;
use std::time::Duration;

use libraft::catalog::{CatalogGroup, GroupFactory, GroupSpec};
use libraft::machine::{MachineError, MachineResult, StateGuard};
use libraft::{Catalog, GroupOptions, Machine, NodeId, Result};
use napi::bindgen_prelude::BigInt;
use napi_derive::napi;

use crate::group::NativeGroup;
use crate::mailbox::{Item, Mailbox};
use crate::options::id;
use crate::store::buffer::CopiedBuffer;

/// Every method with a `call` completes that call once, through the mailbox.
#[napi]
pub struct NativeCatalog {
    catalog: Catalog,
    mailbox: Arc<Mailbox>,
}

#[napi]
impl NativeCatalog {
    pub(crate) fn new(catalog: Catalog, mailbox: Arc<Mailbox>) -> NativeCatalog {
        NativeCatalog { catalog, mailbox }
    }

    /// The catalog's own group, whose events go to `host`.
    #[napi(catch_unwind)]
    pub fn group(&self, host: u32) -> NativeGroup {
        NativeGroup::new(self.catalog.group().clone(), host, self.mailbox.clone())
    }

    #[napi(catch_unwind)]
    pub fn wait_ready(&self, call: u32, timeout_ms: f64) {
        let timeout = Duration::from_millis(timeout_ms as u64);
        self.mailbox.answer(call, Ok(self.catalog.wait_ready(timeout)), drop);
    }

    #[napi(catch_unwind)]
    pub fn create_group(
        &self,
        call: u32,
        group_id: BigInt,
        members: Vec<BigInt>,
        data: &[u8],
        machine_version: i64,
    ) {
        let create = || {
            let mut spec = GroupSpec::new(id("groupId", &group_id)?, node_ids(&members)?);
            spec.machine_version = machine_version as u64;
            Ok(self.catalog.create_group(spec.with_data(data.to_vec())))
        };
        self.mailbox.answer(call, create(), NativeCatalogGroup::from);
    }

    #[napi(catch_unwind)]
    pub fn move_replica(&self, call: u32, group_id: BigInt, from: BigInt, to: BigInt) {
        let begin = || {
            let group_id = id("groupId", &group_id)?;
            Ok(self.catalog.move_replica(group_id, id("from", &from)?, id("to", &to)?))
        };
        self.mailbox.answer(call, begin(), NativeCatalogGroup::from);
    }

    #[napi(catch_unwind)]
    pub fn set_members(&self, call: u32, group_id: BigInt, members: Vec<BigInt>) {
        let begin = || Ok(self.catalog.set_members(id("groupId", &group_id)?, node_ids(&members)?));
        self.mailbox.answer(call, begin(), NativeCatalogGroup::from);
    }

    #[napi(catch_unwind)]
    pub fn delete_group(&self, call: u32, group_id: BigInt) {
        let delete = id("groupId", &group_id).map(|group_id| self.catalog.delete_group(group_id));
        self.mailbox.answer(call, delete, drop);
    }

    #[napi(catch_unwind)]
    pub fn list_groups(&self, call: u32) {
        self.mailbox.answer(call, Ok(self.catalog.list_groups()), |groups| {
            groups.into_iter().map(NativeCatalogGroup::from).collect::<Vec<_>>()
        });
    }
}

fn node_ids(members: &[BigInt]) -> Result<Vec<NodeId>> {
    members.iter().map(|member| id("members", member)).collect()
}

#[napi(object, object_from_js = false)]
pub struct NativeCatalogGroup {
    pub group_id: u64,
    pub generation: u64,
    pub members: Vec<u64>,
    pub leaving: Vec<u64>,
    pub settled: bool,
    pub problem: String,
    pub data: CopiedBuffer,
}

impl From<CatalogGroup> for NativeCatalogGroup {
    fn from(group: CatalogGroup) -> NativeCatalogGroup {
        NativeCatalogGroup {
            group_id: group.group_id,
            generation: group.generation,
            members: group.members,
            leaving: group.leaving,
            settled: group.settled,
            problem: group.problem,
            data: CopiedBuffer(group.data),
        }
    }
}

/// Identifies a factory in JavaScript.
pub type FactoryId = u32;

/// Answers a call of a factory. If it is dropped, the call fails.
pub enum FactoryReply {
    Start(SyncSender<MachineResult<(GroupOptions, Machine)>>),
    Delete(SyncSender<MachineResult<()>>),
}

impl FactoryReply {
    pub fn fail(self, error: MachineError) {
        match self {
            FactoryReply::Start(reply) => drop(reply.send(Err(error))),
            FactoryReply::Delete(reply) => drop(reply.send(Err(error))),
        }
    }
}

/// A factory that the program wrote in JavaScript. A call blocks until JavaScript has answered or
/// abandoned it, or until the environment ends.
pub struct JsFactory {
    pub mailbox: Arc<Mailbox>,
    pub id: FactoryId,
}

impl JsFactory {
    fn ask<T>(
        &self,
        group: &CatalogGroup,
        wrap: fn(SyncSender<MachineResult<T>>) -> FactoryReply,
        guard: Option<StateGuard>,
    ) -> MachineResult<T> {
        let (reply, answer) = mpsc::sync_channel(1);
        self.mailbox.post(Item::FactoryCalled(self.id, group.clone(), wrap(reply), guard));
        answer.recv().unwrap_or_else(|_| Err(MachineError::new("the node is closing")))
    }
}

impl GroupFactory for JsFactory {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        self.ask(group, FactoryReply::Start, None)
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        self.ask(group, FactoryReply::Delete, None)
    }

    fn delete_guarded(&self, group: &CatalogGroup, guard: StateGuard) -> MachineResult<()> {
        self.ask(group, FactoryReply::Delete, Some(guard))
    }
}

impl Drop for JsFactory {
    fn drop(&mut self) {
        self.mailbox.post(Item::FactoryDropped(self.id));
    }
}
