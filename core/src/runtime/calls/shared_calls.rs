//! Tasks that would make equal calls share one.

use std::collections::BTreeMap;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::{Arc, Weak};
use std::task::Poll;

use bytes::Bytes;
use futures_channel::oneshot;

use crate::os::lock::Mutex;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, Uuid};
use crate::types::query::QueryAnswer;

/// What the watches of a group or a client share. The bytes are their query.
#[derive(Clone, Default)]
pub(crate) struct WatchCalls {
    pub(crate) waits: Arc<SharedCalls<(GroupId, Uuid, Index, Bytes), ()>>,
    pub(crate) queries: Arc<SharedCalls<(GroupId, Bytes), QueryAnswer>>,
}

/// A task joins the call that runs for its key, or else begins one. The call is dropped when its
/// last task has left, whereas a run of the client's `SharedRuns` always completes.
pub(crate) struct SharedCalls<K, T>(Mutex<BTreeMap<K, SharedCall<T>>>);

struct SharedCall<T> {
    tasks: Vec<oneshot::Sender<Result<T>>>,
    interest: Weak<Interest>,
    /// Set at the call's first poll. Tasks that were woken earlier run first, and can still join.
    has_begun: bool,
}

/// The tasks of a call share it, and its drop ends the call.
type Interest = oneshot::Sender<()>;

/// Runs a task.
type Start = fn(Pin<Box<dyn Future<Output = ()> + Send>>);

/// What a task has found for its key.
enum Found {
    /// It must start the call. The receiver is ready when all tasks have left.
    NoCall(oneshot::Receiver<()>),
    Call {
        has_begun: bool,
    },
}

impl<K, T> Default for SharedCalls<K, T> {
    fn default() -> Self {
        SharedCalls(Mutex::default())
    }
}

impl<K: Ord + Clone + Send + 'static, T: Clone + Send + 'static> SharedCalls<K, T> {
    /// The result of a call that begins after this one.
    pub(crate) async fn join_fresh<F: Future<Output = Result<T>> + Send + 'static>(
        self: &Arc<Self>,
        key: K,
        start: Start,
        call: impl Fn() -> F,
    ) -> Result<T> {
        match self.join(key.clone(), start, &call).await {
            (_, true) => self.join(key, start, &call).await.0,
            (result, false) => result,
        }
    }

    /// The result of a call, and whether that had begun before this one. `call` must do nothing
    /// until its future is polled.
    pub(crate) async fn join<F: Future<Output = Result<T>> + Send + 'static>(
        self: &Arc<Self>,
        key: K,
        start: Start,
        call: impl FnOnce() -> F,
    ) -> (Result<T>, bool) {
        let (task, result) = oneshot::channel();
        let (interest, found) = self.enter(&key, task);
        let had_begun = matches!(found, Found::Call { has_begun: true });
        if let Found::NoCall(abandoned) = found {
            start(Box::pin(self.clone().run(key, Arc::downgrade(&interest), abandoned, call())));
        }
        (result.await.unwrap_or_else(|_| dropped()), had_begun)
    }

    fn enter(&self, key: &K, task: oneshot::Sender<Result<T>>) -> (Arc<Interest>, Found) {
        let mut all = self.0.lock();
        if let Some(call) = all.get_mut(key)
            && let Some(interest) = call.interest.upgrade()
        {
            if call.tasks.len() >= 2 * Arc::strong_count(&interest) {
                call.tasks.retain(|task| !task.is_canceled());
            }
            call.tasks.push(task);
            return (interest, Found::Call { has_begun: call.has_begun });
        }
        let (interest, abandoned) = oneshot::channel();
        let interest = Arc::new(interest);
        let own = Arc::downgrade(&interest);
        all.insert(key.clone(), SharedCall { tasks: vec![task], interest: own, has_begun: false });
        (interest, Found::NoCall(abandoned))
    }

    async fn run(
        self: Arc<Self>,
        key: K,
        own: Weak<Interest>,
        mut abandoned: oneshot::Receiver<()>,
        call: impl Future<Output = Result<T>>,
    ) {
        if let Some(entry) = self.0.lock().get_mut(&key).filter(|it| it.interest.ptr_eq(&own)) {
            entry.has_begun = true;
        }
        let mut call = pin!(call);
        let result = poll_fn(|context| match Pin::new(&mut abandoned).poll(context) {
            Poll::Pending => call.as_mut().poll(context),
            Poll::Ready(_) => Poll::Ready(dropped()),
        })
        .await;
        for task in self.end(&key, &own) {
            // It may have left.
            let _ = task.send(result.clone());
        }
    }

    /// Returns the tasks of a call, unless all have left and another call has its key.
    fn end(&self, key: &K, own: &Weak<Interest>) -> Vec<oneshot::Sender<Result<T>>> {
        let mut all = self.0.lock();
        let is_own = all.get(key).is_some_and(|call| call.interest.ptr_eq(own));
        is_own.then(|| all.remove(key)).flatten().map_or_else(Vec::new, |call| call.tasks)
    }
}

fn dropped<T>() -> Result<T> {
    Err(Error::rejected(Code::Closed, "the call that this one has shared was dropped"))
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};

    use super::*;
    use crate::task::scheduler::start;

    type Waits = Arc<SharedCalls<u8, u8>>;
    type Task<'a> = Pin<Box<dyn Future<Output = Result<u8>> + 'a>>;
    type Calls = Mutex<Vec<oneshot::Sender<u8>>>;

    fn join<'a>(waits: &'a Waits, calls: &'a Calls, key: u8) -> Task<'a> {
        let begin = || {
            let (answer, result) = oneshot::channel();
            calls.lock().push(answer);
            async { Ok(result.await.unwrap()) }
        };
        let mut task: Task = Box::pin(async move { waits.join(key, start, begin).await.0 });
        assert_eq!(poll(&mut task), Poll::Pending);
        task
    }

    fn poll(task: &mut Task) -> Poll<u8> {
        task.as_mut().poll(&mut Context::from_waker(Waker::noop())).map(Result::unwrap)
    }

    #[test]
    fn tasks_with_one_key_share_a_call_that_outlasts_its_first_task() {
        let waits = Waits::default();
        let calls = Calls::default();
        let [first, mut second, mut other] = [1, 1, 2].map(|key| join(&waits, &calls, key));
        assert_eq!(calls.lock().len(), 2);
        drop(first);
        calls.lock().remove(0).send(7).unwrap();
        assert_eq!([poll(&mut second), poll(&mut other)], [Poll::Ready(7), Poll::Pending]);
        let _later = join(&waits, &calls, 1);
        assert_eq!(calls.lock().len(), 2, "a call that has ended is not joined");
    }

    #[test]
    fn tasks_that_have_left_hold_no_memory_and_no_call() {
        let waits = Waits::default();
        let calls = Calls::default();
        let lasting = join(&waits, &calls, 1);
        for _ in 0..100 {
            drop(join(&waits, &calls, 1));
        }
        assert!(waits.0.lock()[&1].tasks.len() <= 4);
        drop(lasting);
        assert!(calls.lock()[0].is_canceled());
        assert!(waits.0.lock().is_empty());
    }
}
