//! Work that concurrent tasks share.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_channel::oneshot;

use crate::os::lock::Mutex;
use crate::task::scheduler;
use crate::types::error::{Code, Error, Result};

pub(super) const BACKOFF_MIN: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(1);

type ResultWaiters<T> = Vec<oneshot::Sender<Result<T>>>;

/// For each key, an attempt begins only when the backoff of the last one has passed. Until then,
/// its result stands. The backoff is half the time since the first attempt.
pub(super) struct SharedAttempts<K, T>(Mutex<BTreeMap<K, SharedAttempt<T>>>);

struct SharedAttempt<T> {
    first_at: Instant,
    next_at: Instant,
    progress: Arc<Mutex<SharedProgress<T>>>,
}

enum SharedProgress<T> {
    Running(ResultWaiters<T>),
    Done(Result<T>),
}

impl<T> SharedAttempt<T> {
    fn is_running(&self) -> bool {
        matches!(*self.progress.lock(), SharedProgress::Running(_))
    }
}

impl<K, T> Default for SharedAttempts<K, T> {
    fn default() -> Self {
        SharedAttempts(Mutex::default())
    }
}

impl<K: Ord, T: Clone + Send + 'static> SharedAttempts<K, T> {
    /// Begins `attempt` if one is due, and the last one has ended or `may_overlap`. Returns the
    /// result of the latest one.
    pub async fn latest(
        &self,
        key: K,
        (now, may_overlap): (Instant, bool),
        attempt: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        let (sender, result) = oneshot::channel();
        let (progress, is_new) = self.progress_of(key, now, may_overlap);
        match &mut *progress.lock() {
            SharedProgress::Running(waiting) => waiting.push(sender),
            SharedProgress::Done(result) => return result.clone(),
        }
        if is_new {
            scheduler::start(Box::pin(async move {
                let result = attempt.await;
                let done = SharedProgress::Done(result.clone());
                let before = std::mem::replace(&mut *progress.lock(), done);
                if let SharedProgress::Running(waiting) = before {
                    deliver(waiting, &result);
                }
            }));
        }
        result.await.map_err(|_| closed())?
    }

    fn progress_of(
        &self,
        key: K,
        now: Instant,
        may_overlap: bool,
    ) -> (Arc<Mutex<SharedProgress<T>>>, bool) {
        let mut all = self.0.lock();
        // After a pause, the backoff starts again.
        all.retain(|_, last| now < last.next_at + BACKOFF_MAX || last.is_running());
        let first_at = match all.get(&key) {
            Some(last) if now < last.next_at || !may_overlap && last.is_running() => {
                return (last.progress.clone(), false);
            }
            Some(last) => last.first_at,
            None => now,
        };
        let next_at =
            now + (now.saturating_duration_since(first_at) / 2).clamp(BACKOFF_MIN, BACKOFF_MAX);
        let progress = Arc::new(Mutex::new(SharedProgress::Running(Vec::new())));
        all.insert(key, SharedAttempt { first_at, next_at, progress: progress.clone() });
        (progress, true)
    }
}

/// For each key one run is under way at a time, and its result goes to the tasks that were waiting
/// when it began.
pub(super) struct SharedRuns<K, T>(Mutex<BTreeMap<K, ResultWaiters<T>>>);

impl<K, T> Default for SharedRuns<K, T> {
    fn default() -> Self {
        SharedRuns(Mutex::default())
    }
}

impl<K: Ord + Clone + Send + 'static, T: Clone + Send + 'static> SharedRuns<K, T> {
    pub async fn join<F: Future<Output = Result<T>> + Send>(
        self: &Arc<Self>,
        key: K,
        run: impl Fn() -> F + Send + 'static,
    ) -> Result<T> {
        let (sender, result) = oneshot::channel();
        let is_running = {
            let mut all = self.0.lock();
            let is_running = all.contains_key(&key);
            all.entry(key.clone()).or_default().push(sender);
            is_running
        };
        if !is_running {
            let batches = self.clone();
            scheduler::start(Box::pin(async move {
                while let Some(waiting) = batches.next(&key) {
                    deliver(waiting, &run().await);
                }
            }));
        }
        result.await.map_err(|_| closed())?
    }

    fn next(&self, key: &K) -> Option<ResultWaiters<T>> {
        let mut all = self.0.lock();
        let waiting = all.remove(key).filter(|waiting| !waiting.is_empty())?;
        all.insert(key.clone(), Vec::new());
        Some(waiting)
    }
}

fn deliver<T: Clone>(waiting: ResultWaiters<T>, result: &Result<T>) {
    for task in waiting {
        // It may have given up.
        let _ = task.send(result.clone());
    }
}

pub(super) fn closed() -> Error {
    Error::rejected(Code::Closed, "the client is closed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backoff_grows_up_to_its_limit_and_starts_again_after_a_pause() {
        #[allow(clippy::disallowed_methods)] // Any instant will do.
        let attempts = SharedAttempts::<(), ()>::default();
        let start = Instant::now();
        let times_ms = (0..4000).chain(9000..9500).step_by(100);
        let begins = |ms: &u64| {
            let now = start + Duration::from_millis(*ms);
            let (progress, is_new) = attempts.progress_of((), now, false);
            *progress.lock() = SharedProgress::Done(Ok(()));
            is_new
        };
        let expected = [0, 200, 400, 600, 900, 1400, 2100, 3100, 9000, 9200, 9400];
        assert_eq!(Vec::from_iter(times_ms.filter(begins)), expected);
    }
}
