//! Where a client's requests go at present.

use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::errors::{closed, history_ended};
use crate::os::lock::Mutex;
use crate::store::command::{decode, encode, unexpected_answer};
use crate::store::member::StoreMember;
use crate::store::request::{StoreAnswer, StoreRequest, handler_name};
use crate::store::waiting::Deadline;
use crate::{Bytes, Code, ControlClient, Error, GroupId, Result, Router, Scheduler};

#[derive(Clone)]
pub(super) enum Backend {
    Local(Arc<StoreMember>),
    /// Another process of this host, on the router's connection.
    Attached(Arc<ControlClient>),
    /// Any member of the group.
    Connected,
}

pub(super) struct StoreRoute {
    target: Mutex<Result<Arc<RouteTarget>>>,
    /// Set once another process has served the store. It knows the history from then on.
    remote: OnceLock<RemoteStore>,
}

struct RouteTarget {
    backend: Backend,
    /// The number of the history of a local member, once the router has been asked.
    history: OnceLock<u64>,
}

struct RemoteStore {
    router: Arc<Router>,
    group_id: GroupId,
    handler: String,
}

impl Default for StoreRoute {
    fn default() -> StoreRoute {
        let target = Mutex::new(Err(unreachable("it is being looked for")));
        StoreRoute { target, remote: OnceLock::new() }
    }
}

impl StoreRoute {
    pub fn backend(&self) -> Option<Backend> {
        self.target.lock().as_ref().ok().map(|target| target.backend.clone())
    }

    /// `None` unless it runs in this process.
    pub fn member(&self) -> Option<Arc<StoreMember>> {
        match self.target.lock().as_ref().map(|target| &target.backend) {
            Ok(Backend::Local(member)) => Some(member.clone()),
            _ => None,
        }
    }

    pub fn router(&self) -> Option<&Arc<Router>> {
        self.remote.get().map(|remote| &remote.router)
    }

    /// It keeps its first router.
    pub fn set_router(&self, router: Arc<Router>, group_id: GroupId) {
        self.remote.get_or_init(|| RemoteStore {
            router,
            group_id,
            handler: handler_name(group_id),
        });
    }

    /// The number of the history that the client follows.
    pub fn history(&self) -> u64 {
        self.remote.get().map_or(0, |remote| remote.router.history(remote.group_id))
    }

    pub fn set(&self, backend: Backend) {
        self.replace(Ok(Arc::new(RouteTarget { backend, history: OnceLock::new() })));
    }

    /// Requests fail with this reason, and are retried, until there is a backend again.
    pub fn interrupt(&self, reason: &str) {
        self.replace(Err(unreachable(reason)));
    }

    pub fn close(&self) {
        self.replace(Err(closed()));
        if let Some(router) = self.router() {
            router.close();
        }
    }

    fn replace(&self, target: Result<Arc<RouteTarget>>) {
        let replaced = std::mem::replace(&mut *self.target.lock(), target);
        drop(replaced);
    }

    /// Makes one attempt. The first that reaches a history sets `history` to its number, and later
    /// ones reach no other.
    pub async fn send(
        &self,
        scheduler: &Scheduler,
        history: &OnceLock<u64>,
        request: &StoreRequest,
        deadline: Deadline<'_>,
    ) -> Result<StoreAnswer> {
        let target = self.target.lock().clone()?;
        match &target.backend {
            Backend::Local(member) => {
                if request.needs_history() {
                    let own = self.local_history(&target, deadline).await?;
                    if *history.get_or_init(|| own) != own {
                        return Err(history_ended(Code::GroupNotFound));
                    }
                }
                member.serve(request, deadline.left()).await
            }
            Backend::Attached(control) if !request.needs_history() => {
                Box::pin(call(control, scheduler, request, deadline.left())).await
            }
            Backend::Attached(_) | Backend::Connected => {
                let RemoteStore { router, group_id, handler } =
                    self.remote.get().ok_or_else(closed)?;
                let timeout = deadline.left().saturating_add(request.wait());
                let encoded =
                    |left: Duration| encode(&(request, left.saturating_sub(request.wait())));
                let call =
                    router.call((*group_id, handler), history, request.kind(), timeout, encoded);
                decode_answer(Box::pin(call).await)
            }
        }
    }

    /// A process that has taken over asks its own node, as it has asked the others.
    async fn local_history(&self, target: &RouteTarget, deadline: Deadline<'_>) -> Result<u64> {
        let Some(RemoteStore { router, group_id, .. }) = self.remote.get() else { return Ok(0) };
        if let Some(number) = target.history.get() {
            return Ok(*number);
        }
        let number = Box::pin(router.find_history(*group_id, deadline.left())).await?;
        Ok(*target.history.get_or_init(|| number))
    }
}

/// Sends a request to the process that runs the node, whatever history that holds.
pub(super) async fn call(
    control: &ControlClient,
    scheduler: &Scheduler,
    request: &StoreRequest,
    timeout: Duration,
) -> Result<StoreAnswer> {
    let sent = pin!(control.send(encode(&(request, crate::shortly_before(timeout))))?);
    let silent = "the process that runs the node has not answered in time: it may lack a \
                  quorum, or be stopped or overloaded";
    match Deadline::after(scheduler, timeout).limit(sent).await? {
        // That process is closing the store, and another will take over.
        Some(Err(error)) if matches!(error.code, Code::Closed | Code::Stopped) => {
            Err(unreachable("the process that ran the node has closed it"))
        }
        Some(answer) => decode_answer(answer),
        None => Err(Error::rejected(Code::Timeout, silent)),
    }
}

fn decode_answer(answer: Result<Bytes>) -> Result<StoreAnswer> {
    decode(&answer?).ok_or_else(unexpected_answer)
}

fn unreachable(reason: &str) -> Error {
    Error::rejected(Code::Unreachable, format!("no process serves the store: {reason}"))
}
