//! The first attempt of a write, without a task.
//!
//! Most writes go to a member in this process, need not wait, and succeed at once. A task and its
//! timer would cost them more than their consensus does. Every other case continues in a task.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::errors::closed;
use super::{StoreClient, decode_write};
use crate::os::lock::Mutex;
use crate::store::request::{StoreAnswer, StoreRequest, WriteKind, content};
use crate::store::waiting::{Deadline, detach};
use crate::store::{Command, Response, Txn, TxnResult};
use crate::{Bytes, Completer, Error, Result};

/// Turns the result of a transaction into that of the call.
pub(in crate::store) type Extract<T> = fn(TxnResult) -> Result<T>;

/// A transaction that must not be applied twice.
struct DirectWrite<T: Send + 'static> {
    client: Arc<StoreClient>,
    command: Bytes,
    began: Instant,
    timeout: Duration,
    extract: Extract<T>,
    /// Taken by the completion of the proposal, or else after its refusal.
    completer: Mutex<Option<Completer<T>>>,
}

impl StoreClient {
    /// Begins a transaction that has no idempotency key, and is not read-only.
    pub fn write_once<T: Send + 'static>(
        self: Arc<StoreClient>,
        txn: Txn,
        timeout: Option<Duration>,
        extract: Extract<T>,
        completer: Completer<T>,
    ) {
        let command = match (Command::Txn { txn, applied_index: 0 }).encode() {
            Ok(command) if !self.closing.is_set() => command,
            refused => {
                // In a task, so that a callback which calls again does not recurse.
                let error = refused.err().unwrap_or_else(closed);
                return detach(&self.scheduler, async move { completer.complete(Err(error)) });
            }
        };
        let member = self.route.member();
        let began = self.scheduler.now();
        let completer = Mutex::new(Some(completer));
        let timeout = timeout.unwrap_or(self.timeout);
        let write =
            Arc::new(DirectWrite { client: self, command, began, timeout, extract, completer });
        let proposed = write.clone();
        let on_completion = move |result| proposed.on_completion(result);
        if !member.is_some_and(|it| it.propose_at_once(&write.command, timeout, on_completion)) {
            write.continue_in_task(None);
        }
    }
}

impl<T: Send + 'static> DirectWrite<T> {
    fn on_completion(self: Arc<Self>, result: Result<Bytes>) {
        match result {
            Ok(result) => self.complete(decode_write(StoreAnswer::Write(result))),
            Err(error) => self.continue_in_task(Some(error)),
        }
    }

    fn continue_in_task(self: Arc<Self>, failure: Option<Error>) {
        detach(&self.client.scheduler.clone(), async move {
            let client = &self.client;
            let scheduler = &self.client.scheduler;
            let elapsed = scheduler.now().saturating_duration_since(self.began);
            let deadline = Deadline::after(scheduler, self.timeout.saturating_sub(elapsed));
            let request =
                StoreRequest::Write { command: self.command.clone(), kind: WriteKind::Once };
            self.complete(client.repeat(&request, failure, deadline, decode_write).await);
        });
    }

    fn complete(&self, response: Result<Response>) {
        let extract = || (self.extract)(content!(response, Response::Txn)?);
        let Some(completer) = self.completer.lock().take() else { return };
        completer.complete(extract());
    }
}
