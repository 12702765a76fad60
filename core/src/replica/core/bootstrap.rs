//! The events and the call that settle the state with which a new group begins.

use super::Replica;
use crate::replica::data::snapshot::Fetched;
use crate::replica::members::{ReplicaPhase, founding};
use crate::types::error::{Code, Error, Result};
use crate::types::message::Completion;

impl<C> Replica<C> {
    pub(super) fn on_fetched(&mut self, result: Result<Fetched>) -> Result<()> {
        let cx = &mut self.cx;
        match (&mut self.phase, cx.options.charter.clone()) {
            (ReplicaPhase::Forming(forming), _) => forming.on_fetched(cx, result),
            (ReplicaPhase::Fetching(bootstrap), Some(charter)) => {
                if !bootstrap.on_fetched(cx, result) {
                    return Ok(());
                }
                let unformed = founding::proceed(cx, &charter)?;
                self.enter_unformed(unformed)
            }
            _ => Ok(()),
        }
    }

    /// See [`ReplicaEvent::Begin`](crate::replica::ReplicaEvent::Begin).
    pub(super) fn begin_with(&mut self, backup: String, call: C) {
        let group = self.cx.group_id();
        let refuse = |why| Err(Error::rejected(Code::GroupExists, format!("group {group} {why}")));
        let chosen = self.diagnosis().check_in_service().and_then(|()| match &mut self.phase {
            ReplicaPhase::Forming(forming) => forming.choose(&mut self.cx, backup),
            ReplicaPhase::Waiting => {
                refuse("waits to be added on this node: ask an initial member")
            }
            _ => refuse("exists, and is left as it is"),
        });
        self.complete_choice();
        if let Some(call) = self.admit(call, chosen) {
            self.chosen = Some((self.cx.meta.choice.clone(), call));
        }
    }

    /// Ends the operator's call, once it is known what has become of the choice.
    pub(super) fn complete_choice(&mut self) {
        let Some((choice, _)) = &self.chosen else { return };
        let result = match &self.phase {
            _ if *choice != self.cx.meta.choice => {
                let why = "the group exists on other nodes, or another beginning was chosen for it";
                Err(Error::rejected(Code::GroupExists, why))
            }
            ReplicaPhase::Forming(forming) => match forming.bootstrap().lasting_error() {
                // The choice stands until another is made.
                Some(error) => Err(Error::unknown(error.code, error.message.clone())),
                None => return,
            },
            _ => Ok(Completion::default()),
        };
        if let Some((_, call)) = self.chosen.take() {
            self.cx.outbox.complete(call, result);
        }
    }
}
