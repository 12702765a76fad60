//! State machines and their factories in JavaScript. Each callback here only posts a request, so
//! all of them are quick.

use std::sync::Arc;

use libraft::catalog::{CatalogGroup, DeferredFactory};
use libraft::machine::{
    Alarm, QueryHandler, RequestHandler, Saved, SnapshotSaver, SnapshotWriter, StateGuard,
};
use libraft::machine::{AnyReply, Argument, MachineError, MachineKind, Reply, Request};
use libraft::{Bytes, Error, GroupOptions, Machine};
use libraft_shared::objects::{self, SharedObject};
use libraft_shared::{Language, Value};
use napi::bindgen_prelude::External;

use crate::mailbox::Arguments;
use crate::request::{Host, HostId, Waiter};
use crate::stream;

/// `HostedMachine` of `lib/native.ts`, which `lib/machine-host.ts` has checked.
/// `Infinity` as `evaluates_from` converts to `EVALUATES_FROM_LEVEL`.
pub type HostedMachine<'a> = (
    HostId,
    String,
    bool,
    Option<f64>,
    Option<&'a External<Alarm>>,
    bool,
    Option<&'a External<SharedObject>>,
);

pub struct JsMachine {
    host: Arc<Host>,
    kind: MachineKind,
    has_concurrent_queries: bool,
    evaluates_from: Option<u64>,
    alarm: Option<Alarm>,
    object: Option<SharedObject>,
}

impl JsMachine {
    pub fn deferred(host: Arc<Host>, hosted: HostedMachine<'_>) -> Machine {
        let (_, kind, has_concurrent_queries, evaluates_from, alarm, is_object, object) = hosted;
        let kind = match kind.as_str() {
            "concurrent" => MachineKind::Concurrent,
            "on-disk" => MachineKind::OnDisk,
            _ => MachineKind::InMemory,
        };
        let machine = Machine::deferred(JsMachine {
            host,
            kind,
            has_concurrent_queries,
            evaluates_from: evaluates_from.map(|version| version as u64),
            alarm: alarm.map(|it| Alarm::clone(it)),
            object: object.map(|it| SharedObject::clone(it)),
        })
        .relayed();
        if is_object { machine.with_call_identity(objects::call_identity) } else { machine }
    }
}

impl RequestHandler for JsMachine {
    fn kind(&self) -> MachineKind {
        self.kind
    }

    fn quick(&self) -> bool {
        true
    }

    fn concurrent_queries(&self) -> Option<QueryHandler> {
        let host = self.host.clone();
        let post = move |data, reply| query(&host, data, AnyReply::Queried(reply));
        self.has_concurrent_queries.then(|| QueryHandler::deferred(post))
    }

    fn evaluates_from(&self) -> Option<u64> {
        self.evaluates_from
    }

    fn alarm(&self) -> Option<Alarm> {
        self.alarm.clone()
    }

    fn handle(&mut self, request: Request) {
        let request = match &self.object {
            Some(object) => object.apply_if_brief(request),
            None => Some(request),
        };
        let Some(request) = request else { return };
        match request.into_parts() {
            (_, Argument::Entries(entries), reply) => {
                self.host.post("apply", Arguments::Entries(entries), Waiter::Reply(reply));
            }
            (_, Argument::Batch(batch), reply) => {
                self.host.post("evaluate", Arguments::Batch(batch), Waiter::Reply(reply));
            }
            (_, Argument::Writer(writer), AnyReply::Done(reply)) => {
                stream::save(&self.host, writer, Value::Nothing, reply);
            }
            (_, Argument::Reader(reader), AnyReply::Done(reply)) => {
                stream::restore(&self.host, reader, reply);
            }
            (_, Argument::Data(data), reply) => query(&self.host, data, reply),
            (kind, _, reply) => {
                self.host.ask(Language::Node.spell(kind.name()), Vec::new(), Waiter::Reply(reply));
            }
        }
    }

    fn on_stop(&mut self, guard: StateGuard) {
        self.host.ask("stop", Vec::new(), Waiter::None);
        *self.host.guard.lock() = Some(guard);
    }
}

fn query(host: &Arc<Host>, data: Bytes, reply: AnyReply) {
    host.ask("query", vec![Value::Bytes(data)], Waiter::Reply(reply));
}

/// A prepared snapshot. JavaScript keeps it under `key` until this is dropped.
pub struct View {
    pub host: Arc<Host>,
    pub key: Value,
}

impl SnapshotSaver for View {
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        stream::save(&self.host, writer, self.key.clone(), reply.without_proof());
    }
}

impl Drop for View {
    fn drop(&mut self) {
        self.host.ask("releaseSnapshot", vec![self.key.clone()], Waiter::None);
    }
}

pub struct JsFactory(pub Arc<Host>);

impl DeferredFactory for JsFactory {
    fn request_start(&self, group: CatalogGroup, reply: Reply<(GroupOptions, Machine)>) {
        self.0.ask("start", vec![group.into()], Waiter::Start(reply));
    }

    fn request_delete(&self, group: CatalogGroup, reply: Reply<()>) {
        self.0.ask("delete", vec![group.into()], Waiter::Reply(AnyReply::Done(reply)));
    }
}

/// For a callback that has returned something invalid.
pub fn machine_error(error: Error) -> MachineError {
    MachineError::new(format!("its result is invalid: {}", Language::Node.message(&error)))
}
