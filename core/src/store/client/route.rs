//! Where a client's requests go at present.

use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::errors::{closed, history_ended};
use super::history::SeenHistory;
use crate::os::lock::Mutex;
use crate::store::command::{decode, encode, unexpected_answer};
use crate::store::member::StoreMember;
use crate::store::request::{StoreAnswer, StoreRequest};
use crate::store::waiting::Deadline;
use crate::store::without_effect;
use crate::{Bytes, Code, ControlClient, Error, GroupId, Result, Router, Scheduler};

/// The process that runs the node gives up earlier than its client, so that its reason arrives in
/// time: by a quarter of the timeout, up to this.
const ANSWER_MARGIN_MAX: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) enum Backend {
    Local(Arc<StoreMember>),
    /// Another process of this host.
    Remote(Arc<ControlClient>),
    /// Any member of this group, with the name of its handler.
    Routed(Arc<Router>, GroupId, Arc<str>),
}

pub(super) struct StoreRoute {
    target: Mutex<Result<Arc<RouteTarget>>>,
    /// A [`Router`] keeps its own.
    seen: Mutex<SeenHistory>,
}

struct RouteTarget {
    backend: Backend,
    /// The number of the history that it serves, once it has been asked.
    history: OnceLock<u64>,
}

impl Default for StoreRoute {
    fn default() -> StoreRoute {
        let target = Mutex::new(Err(unreachable("it is being looked for")));
        StoreRoute { target, seen: Mutex::default() }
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

    pub fn router(&self) -> Option<Arc<Router>> {
        match self.target.lock().as_ref().map(|target| &target.backend) {
            Ok(Backend::Routed(router, ..)) => Some(router.clone()),
            _ => None,
        }
    }

    /// The number of the history that the client follows.
    pub fn history(&self) -> u64 {
        match self.backend() {
            Some(Backend::Routed(router, group_id, _)) => router.history(group_id),
            _ => self.seen.lock().number,
        }
    }

    pub fn set(&self, backend: Backend) {
        let history = OnceLock::new();
        // A member in this process is never replaced, so the first one needs no question.
        if matches!(backend, Backend::Local(_)) && self.seen.lock().formation.is_none() {
            history.get_or_init(|| 0);
        }
        self.replace(Ok(Arc::new(RouteTarget { backend, history })));
    }

    /// Requests fail with this reason, and are retried, until there is a backend again.
    pub fn interrupt(&self, reason: &str) {
        self.replace(Err(unreachable(reason)));
    }

    pub fn close(&self) {
        self.replace(Err(closed()));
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
        let send = |request| target.backend.send(scheduler, history, request, deadline);
        if matches!(target.backend, Backend::Routed(..)) || !request.needs_history() {
            return send(request).await;
        }
        let number = match target.history.get() {
            Some(number) => *number,
            None => Box::pin(self.identify(scheduler, &target, deadline)).await?,
        };
        if *history.get_or_init(|| number) != number {
            return Err(history_ended(Code::GroupNotFound));
        }
        let answer = send(request).await?;
        if matches!(target.backend, Backend::Remote(_)) {
            self.seen.lock().advance(number, request, &answer);
        }
        Ok(answer)
    }

    /// Asks which history a member serves, and returns its number.
    async fn identify(
        &self,
        scheduler: &Scheduler,
        to: &RouteTarget,
        end: Deadline<'_>,
    ) -> Result<u64> {
        let asked = self.seen.lock().revision;
        match to.backend.send(scheduler, &OnceLock::new(), &StoreRequest::History(asked), end).await
        {
            Ok(StoreAnswer::History { formation, revision }) => {
                Ok(*to.history.get_or_init(|| self.seen.lock().follow(asked, formation, revision)))
            }
            Ok(_) => Err(without_effect(unexpected_answer())),
            Err(error) => Err(without_effect(error)),
        }
    }
}

impl Backend {
    async fn send(
        &self,
        scheduler: &Scheduler,
        history: &OnceLock<u64>,
        request: &StoreRequest,
        deadline: Deadline<'_>,
    ) -> Result<StoreAnswer> {
        match self {
            Backend::Local(member) => member.serve(request, deadline.left()).await,
            Backend::Remote(control) => {
                Box::pin(call(control, scheduler, request, deadline.left())).await
            }
            Backend::Routed(router, group_id, name) => {
                let timeout = deadline.left().saturating_add(request.wait());
                let encoded =
                    |left: Duration| encode(&(request, left.saturating_sub(request.wait())));
                let call =
                    router.call((*group_id, name), history, request.kind(), timeout, encoded);
                decode_answer(Box::pin(call).await)
            }
        }
    }
}

/// Sends a request to the process that runs the node.
pub(super) async fn call(
    control: &ControlClient,
    scheduler: &Scheduler,
    request: &StoreRequest,
    timeout: Duration,
) -> Result<StoreAnswer> {
    let margin = (timeout / 4).min(ANSWER_MARGIN_MAX);
    let sent = pin!(control.send(encode(&(request, timeout - margin)))?);
    let wait_max = timeout.saturating_add(request.wait());
    let silent = "the process that runs the node has not answered in time: it may lack a \
                  quorum, or be stopped or overloaded";
    match Deadline::after(scheduler, wait_max).limit(sent).await {
        Ok(Some(answer)) => decode_answer(answer),
        Ok(None) => Err(Error::unknown(Code::Timeout, silent)),
        Err(closed) => Err(Error::unknown(closed.code, closed.message)),
    }
}

fn decode_answer(answer: Result<Bytes>) -> Result<StoreAnswer> {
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
