//! Equal waits share one call.

use std::collections::BTreeMap;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::{Arc, Weak};
use std::task::Poll;

use futures_channel::oneshot;

use crate::os::lock::Mutex;
use crate::types::error::{Code, Error, Result};

/// A task joins the call that runs for its key, or else begins one. The call is dropped when its
/// last task has left. It may have begun before a task that gets its result.
pub(crate) struct SharedWaits<K, T>(Mutex<BTreeMap<K, SharedWait<T>>>);

struct SharedWait<T> {
    tasks: Vec<oneshot::Sender<Result<T>>>,
    interest: Weak<Interest>,
}

/// The tasks of a call share it, and its drop ends the call.
type Interest = oneshot::Sender<()>;

impl<K, T> Default for SharedWaits<K, T> {
    fn default() -> Self {
        SharedWaits(Mutex::default())
    }
}

impl<K: Ord + Clone + Send + 'static, T: Clone + Send + 'static> SharedWaits<K, T> {
    /// `start` runs a task.
    pub(crate) async fn join<F: Future<Output = Result<T>> + Send + 'static>(
        self: &Arc<Self>,
        key: K,
        start: fn(Pin<Box<dyn Future<Output = ()> + Send>>),
        begin: impl FnOnce() -> F,
    ) -> Result<T> {
        let (task, result) = oneshot::channel();
        let (interest, abandoned) = self.enter(&key, task);
        if let Some(mut abandoned) = abandoned {
            let call = begin();
            let own = Arc::downgrade(&interest);
            let waits = self.clone();
            start(Box::pin(async move {
                let mut call = pin!(call);
                let result = poll_fn(|context| match Pin::new(&mut abandoned).poll(context) {
                    Poll::Pending => call.as_mut().poll(context),
                    Poll::Ready(_) => Poll::Ready(dropped()),
                })
                .await;
                for task in waits.end(&key, &own) {
                    // It may have left.
                    let _ = task.send(result.clone());
                }
            }));
        }
        result.await.unwrap_or_else(|_| dropped())
    }

    /// The receiver is there if the call must begin, and is ready when all tasks have left.
    fn enter(
        &self,
        key: &K,
        task: oneshot::Sender<Result<T>>,
    ) -> (Arc<Interest>, Option<oneshot::Receiver<()>>) {
        let mut all = self.0.lock();
        if let Some(wait) = all.get_mut(key)
            && let Some(interest) = wait.interest.upgrade()
        {
            if wait.tasks.len() >= 2 * Arc::strong_count(&interest) {
                wait.tasks.retain(|task| !task.is_canceled());
            }
            wait.tasks.push(task);
            return (interest, None);
        }
        let (interest, abandoned) = oneshot::channel();
        let interest = Arc::new(interest);
        let wait = SharedWait { tasks: vec![task], interest: Arc::downgrade(&interest) };
        all.insert(key.clone(), wait);
        (interest, Some(abandoned))
    }

    /// Returns the tasks of a call, unless all have left and another call has its key.
    fn end(&self, key: &K, own: &Weak<Interest>) -> Vec<oneshot::Sender<Result<T>>> {
        let mut all = self.0.lock();
        let is_own = all.get(key).is_some_and(|wait| wait.interest.ptr_eq(own));
        is_own.then(|| all.remove(key)).flatten().map_or_else(Vec::new, |wait| wait.tasks)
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

    type Waits = Arc<SharedWaits<u8, u8>>;
    type Task<'a> = Pin<Box<dyn Future<Output = Result<u8>> + 'a>>;
    type Calls = Mutex<Vec<oneshot::Sender<u8>>>;

    fn join<'a>(waits: &'a Waits, calls: &'a Calls, key: u8) -> Task<'a> {
        let begin = || {
            let (answer, result) = oneshot::channel();
            calls.lock().push(answer);
            async { Ok(result.await.unwrap()) }
        };
        let mut task: Task = Box::pin(waits.join(key, start, begin));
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
