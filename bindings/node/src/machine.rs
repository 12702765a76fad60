//! Passes the library's requests to a state machine in JavaScript. Every callback only puts an item
//! into the mailbox, so all of them are quick. The answers come later, from JavaScript's thread.

use std::sync::{mpsc, Arc};

use libraft::machine::{
    MachineError, MachineKind, MachineResult, Reply, Request, RequestHandler, Saved, SnapshotSaver,
    SnapshotWriter, StateGuard,
};
use libraft::{Machine, Result};

use crate::mailbox::{Item, Mailbox};
use crate::options::invalid;
use crate::request::MachineRequest;
use crate::stream;

/// Identifies a state machine in JavaScript.
pub type HostId = u32;

pub struct JsMachine {
    mailbox: Arc<Mailbox>,
    host: HostId,
    kind: MachineKind,
}

impl JsMachine {
    /// `MachineDropped` follows exactly once, even if this fails.
    pub fn start(mailbox: Arc<Mailbox>, host: HostId, kind_name: &str) -> Result<Machine> {
        let mut machine = JsMachine { mailbox, host, kind: Default::default() };
        machine.kind = kind(kind_name).map_err(|error| invalid(error.message))?;
        Ok(Machine::deferred(machine))
    }
}

impl RequestHandler for JsMachine {
    fn kind(&self) -> MachineKind {
        self.kind
    }

    fn quick(&self) -> bool {
        true
    }

    fn on_stop(&mut self, guard: StateGuard) {
        self.mailbox.keep_guard(self.host, guard);
    }

    fn handle(&mut self, request: Request) {
        let request = match request {
            Request::SaveSnapshot(writer, reply) => {
                let is_comparison = writer.is_comparison();
                stream::save(self.mailbox.clone(), writer, reply.without_proof()).map(|commands| {
                    MachineRequest::Save { is_comparison, prepared: None, commands }
                })
            }
            Request::RestoreSnapshot(reader, reply) => {
                let info = reader.info();
                stream::restore(self.mailbox.clone(), reader, reply)
                    .map(|commands| MachineRequest::Restore { info, commands })
            }
            request => Some(MachineRequest::Other(request)),
        };
        if let Some(request) = request {
            self.mailbox.post(Item::Requested(self.host, request));
        }
    }
}

impl Drop for JsMachine {
    fn drop(&mut self) {
        self.mailbox.post(Item::MachineDropped(self.host));
    }
}

/// A prepared view of the state. JavaScript keeps it under this number until this is dropped.
pub struct Prepared {
    pub mailbox: Arc<Mailbox>,
    pub host: HostId,
    pub number: u32,
}

impl SnapshotSaver for Prepared {
    fn save(&mut self, mut writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        let (commands, receiver) = mpsc::channel();
        let (is_comparison, prepared) = (writer.is_comparison(), Some(self.number));
        let request = MachineRequest::Save { is_comparison, prepared, commands };
        self.mailbox.post(Item::Requested(self.host, request));
        let saved = stream::write_all(&self.mailbox, &receiver, &mut *writer);
        reply.send(saved.map(|()| writer.finish()));
    }
}

impl Drop for Prepared {
    fn drop(&mut self) {
        self.mailbox.post(Item::SnapshotReleased(self.host, self.number));
    }
}

/// The kind with this name in JavaScript.
fn kind(name: &str) -> MachineResult<MachineKind> {
    match name {
        "in-memory" => Ok(MachineKind::InMemory),
        "concurrent" => Ok(MachineKind::Concurrent),
        "on-disk" => Ok(MachineKind::OnDisk),
        other => Err(MachineError::new(format!("there is no kind of state machine '{other}'"))),
    }
}
