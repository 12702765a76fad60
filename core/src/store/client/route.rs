//! Where a client's requests go at present.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::closed;
use crate::os::lock::Mutex;
use crate::store::command::{decode, encode, unexpected_answer};
use crate::store::member::Member;
use crate::store::request::{Answer, Request};
use crate::store::waiting::Deadline;
use crate::{Bytes, Code, ControlClient, Error, GroupId, Result, Router, Scheduler};

/// The process that runs the node gives up earlier than its client, so that its reason arrives in
/// time: by a quarter of the timeout, up to this.
const ANSWER_MARGIN_MAX: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) enum Backend {
    Local(Arc<Member>),
    /// Another process of this host.
    Remote(Arc<ControlClient>),
    /// Any member of this group, with the name of its handler.
    Routed(Arc<Router>, GroupId, Arc<str>),
}

pub(super) struct Route(Mutex<Result<Backend>>);

impl Default for Route {
    fn default() -> Route {
        Route(Mutex::new(Err(unreachable("it is being looked for"))))
    }
}

impl Route {
    pub fn backend(&self) -> Option<Backend> {
        self.0.lock().as_ref().ok().cloned()
    }

    /// `None` unless it runs in this process.
    pub fn member(&self) -> Option<Arc<Member>> {
        match &*self.0.lock() {
            Ok(Backend::Local(member)) => Some(member.clone()),
            _ => None,
        }
    }

    pub fn set(&self, backend: Backend) {
        self.replace(Ok(backend));
    }

    /// Requests fail with this reason, and are retried, until there is a backend again.
    pub fn interrupt(&self, reason: &str) {
        self.replace(Err(unreachable(reason)));
    }

    pub fn close(&self) {
        self.replace(Err(closed()));
    }

    fn replace(&self, route: Result<Backend>) {
        let replaced = std::mem::replace(&mut *self.0.lock(), route);
        drop(replaced);
    }

    /// Makes one attempt.
    pub async fn send(
        &self,
        scheduler: &Scheduler,
        request: &Request,
        deadline: Deadline<'_>,
    ) -> Result<Answer> {
        let backend = self.0.lock().clone()?;
        match backend {
            Backend::Local(member) => member.serve(request, deadline.left()).await,
            Backend::Remote(control) => {
                Box::pin(call(&control, scheduler, request, deadline.left())).await
            }
            Backend::Routed(router, group_id, name) => {
                let timeout = deadline.left().saturating_add(request.wait());
                let encoded =
                    |left: Duration| encode(&(request, left.saturating_sub(request.wait())));
                let call =
                    router.call((group_id, &name), request.is_repeatable(), timeout, encoded);
                decode_answer(Box::pin(call).await)
            }
        }
    }
}

/// Sends a request to the process that runs the node.
pub(super) async fn call(
    control: &ControlClient,
    scheduler: &Scheduler,
    request: &Request,
    timeout: Duration,
) -> Result<Answer> {
    let margin = (timeout / 4).min(ANSWER_MARGIN_MAX);
    let sent = pin!(control.send(encode(&(request, timeout - margin)))?);
    let patience = timeout.saturating_add(request.wait());
    let silent = "the process that runs the node has not answered in time: it may lack a \
                  quorum, or be stopped or overloaded";
    match Deadline::after(scheduler, patience).limit(sent).await {
        Ok(Some(answer)) => decode_answer(answer),
        Ok(None) => Err(Error::unknown(Code::Timeout, silent)),
        Err(closed) => Err(Error::unknown(closed.code, closed.message)),
    }
}

fn decode_answer(answer: Result<Bytes>) -> Result<Answer> {
    match answer {
        Ok(answer) => decode(&answer).ok_or_else(unexpected_answer),
        // That process is closing the store, and another will take over.
        Err(mut error) if matches!(error.code, Code::Closed | Code::Stopped) => {
            error.code = Code::Unreachable;
            error.message = "the process that ran the node has closed the store".into();
            Err(error)
        }
        Err(error) => Err(error),
    }
}

fn unreachable(reason: &str) -> Error {
    Error::rejected(Code::Unreachable, format!("no process serves the store: {reason}"))
}
