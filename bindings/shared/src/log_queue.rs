//! Queues of log records. The library has one log listener for the whole process, which passes each
//! record to all queues that want it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use libraft::Result;
use libraft::internals::lock::Mutex;
use libraft::internals::process_local::ProcessLocal;
use libraft::logging::{LogLevel, LogListener, LogRecord, set_log_listener};

use crate::{Queue, Wake};

/// How many records may wait in a queue. Further records are counted and dropped.
const RECORDS_MAX: usize = 4_096;

static SUBSCRIBERS: ProcessLocal<Mutex<Vec<Subscriber>>> = ProcessLocal::new();

#[derive(Clone)]
struct Subscriber {
    origin: u64,
    level: LogLevel,
    push: LogListener,
}

/// The log records that wait for the program's logger. A slow logger loses records, but never
/// delays the library. Any thread may call any method, and only `wait` blocks.
pub struct LogQueue<W = ()> {
    records: Queue<LogRecord, W>,
    lost: AtomicU64,
}

impl<W: Wake + Send + Sync + 'static> LogQueue<W> {
    /// A queue that gets no records until [`LogQueue::set_level`] is called.
    pub fn new(waker: W) -> Arc<LogQueue<W>> {
        Arc::new(LogQueue { records: Queue::new(waker), lost: AtomicU64::new(0) })
    }

    /// The records of nodes that are opened inside `with_log_origin` with this number go to this
    /// queue only. Records without an origin go to all queues.
    pub fn origin(self: &Arc<Self>) -> u64 {
        Arc::as_ptr(self).addr() as u64
    }

    /// Subscribes to the records of `level` and of more severe levels. The subscription keeps the
    /// queue alive until the level is `Off`, or the queue is closed.
    ///
    /// **Errors**: `Unsupported` if the process has a `tracing` subscriber of its own.
    pub fn set_level(self: &Arc<Self>, level: LogLevel) -> Result<()> {
        let origin = self.origin();
        let queue = self.clone();
        let mut subscribers = SUBSCRIBERS.get().lock();
        subscribers.retain(|subscriber| subscriber.origin != origin);
        if level != LogLevel::Off && !self.records.is_closed() {
            let push = Arc::new(move |record: &LogRecord| queue.push(record));
            subscribers.push(Subscriber { origin, level, push });
        }
        install_listener(subscribers.clone())
    }

    /// Ends the subscription, and ends `wait` once the remaining records are taken.
    pub fn close(self: &Arc<Self>) {
        // This fails only if no listener could ever be set.
        let _ = self.set_level(LogLevel::Off);
        self.records.close();
    }

    /// Blocks until there are records. Returns false if the queue is closed and empty.
    pub fn wait(&self) -> bool {
        self.records.wait(None)
    }

    /// Takes all records, followed by a warning if some were lost.
    pub fn take(&self) -> VecDeque<LogRecord> {
        let mut records = self.records.take_all();
        let lost = self.lost.swap(0, Ordering::Relaxed);
        if lost > 0 {
            records.push_back(LogRecord {
                level: LogLevel::Warn,
                target: "libraft",
                line: 0,
                message: format!("{lost} records were lost: the logger did not keep up"),
                fields: Vec::new(),
                origin: 0,
            });
        }
        records
    }

    fn push(&self, record: &LogRecord) {
        if self.records.push_bounded(record.clone(), RECORDS_MAX).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }
}

fn install_listener(subscribers: Vec<Subscriber>) -> Result<()> {
    let Some(finest) = subscribers.iter().map(|subscriber| subscriber.level).max() else {
        return set_log_listener(LogLevel::Off, None);
    };
    let listener = move |record: &LogRecord| {
        for Subscriber { origin, level, push } in &subscribers {
            if record.level <= *level && (record.origin == 0 || record.origin == *origin) {
                push(record);
            }
        }
    };
    set_log_listener(finest, Some(Arc::new(listener)))
}

#[cfg(test)]
mod tests {
    use libraft::logging::with_log_origin;

    use super::*;

    fn messages(queue: &LogQueue) -> Vec<String> {
        queue.take().into_iter().map(|record| record.message).collect()
    }

    #[test]
    fn each_queue_gets_its_level_and_its_origin_until_it_is_closed() {
        let first = LogQueue::new(());
        let second = LogQueue::new(());
        first.set_level(LogLevel::Warn).unwrap();
        second.set_level(LogLevel::Info).unwrap();
        tracing::warn!("both");
        tracing::info!("detail");
        with_log_origin(first.origin(), || tracing::warn!("own"));
        first.close();
        tracing::warn!("late");
        second.close();
        assert_eq!(messages(&first), ["both", "own"]);
        assert_eq!(messages(&second), ["both", "detail", "late"]);
        assert!(!first.wait());
        assert_eq!(Arc::strong_count(&first), 1);
    }

    #[test]
    fn records_beyond_the_limit_are_counted_in_one_warning() {
        let queue = LogQueue::new(());
        let record = LogRecord {
            level: LogLevel::Info,
            target: "",
            line: 0,
            message: String::new(),
            fields: Vec::new(),
            origin: 0,
        };
        for _ in 0..RECORDS_MAX + 3 {
            queue.push(&record);
        }
        let taken = messages(&queue);
        assert_eq!(taken[RECORDS_MAX..], ["3 records were lost: the logger did not keep up"]);
        assert!(queue.take().is_empty());
    }
}
