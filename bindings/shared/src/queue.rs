//! The queue from the library's threads to a thread of the program.

use std::collections::VecDeque;
use std::time::Instant;

use libraft::internals::lock::{Condvar, Mutex, MutexGuard};

/// Tells an event loop that a queue has items.
///
/// The queue calls `wake` and `reset` alternately, under its lock. They must not block, and must
/// not use that queue.
pub trait Wake {
    /// An item has arrived.
    fn wake(&self);

    /// The consumer has emptied the queue. The next item wakes it again.
    fn reset(&self) {}
}

/// For a consumer that has no event loop, and blocks in [`Queue::wait`].
impl Wake for () {
    fn wake(&self) {}
}

/// A first-in, first-out queue. Any thread may call any method, and only `wait` blocks.
///
/// The queue has no limit of its own: the producers bound it, or use [`Queue::push_bounded`]. It
/// never drops an item under its lock, because dropping one may answer a request.
pub struct Queue<T, W = ()> {
    state: Mutex<State<T>>,
    arrived: Condvar,
    waker: W,
}

struct State<T> {
    items: VecDeque<T>,
    /// `wake` was called, and `reset` was not called since.
    is_woken: bool,
    /// A thread is in `wait`, and has not been notified.
    has_sleeper: bool,
    is_closed: bool,
}

impl<T, W: Wake> Queue<T, W> {
    pub const fn new(waker: W) -> Queue<T, W> {
        let state =
            State { items: VecDeque::new(), is_woken: false, has_sleeper: false, is_closed: false };
        Queue { state: Mutex::new(state), arrived: Condvar::new(), waker }
    }

    pub fn waker(&self) -> &W {
        &self.waker
    }

    /// Adds an item, or returns it if the queue is closed.
    pub fn push(&self, item: T) -> Result<(), T> {
        self.push_bounded(item, usize::MAX)
    }

    /// Adds an item, or returns it if the queue is closed or already holds `count_max` items.
    pub fn push_bounded(&self, item: T, count_max: usize) -> Result<(), T> {
        let state = self.state.lock();
        if state.is_closed || state.items.len() >= count_max {
            return Err(item);
        }
        self.append(state, item);
        Ok(())
    }

    /// Lets many small results share one item. `merge` runs under the lock and gets the newest
    /// item, if any. It either extends that item, or returns a new one. It is not called if the
    /// queue is closed.
    pub fn merge(&self, merge: impl FnOnce(Option<&mut T>) -> Option<T>) {
        let mut state = self.state.lock();
        if state.is_closed {
            return;
        }
        if let Some(item) = merge(state.items.back_mut()) {
            self.append(state, item);
        }
    }

    /// Takes the oldest item. The consumer is not woken again until this has returned `None`, so
    /// items that arrive while it works through the queue cost no wake-up.
    pub fn pop(&self) -> Option<T> {
        let mut state = self.state.lock();
        let item = state.items.pop_front();
        if item.is_none() {
            self.reset(&mut state);
        }
        item
    }

    /// Takes up to `count_max` of the oldest items. If none remain, the next wakes the consumer.
    pub fn take(&self, count_max: usize) -> VecDeque<T> {
        let mut state = self.state.lock();
        if count_max < state.items.len() {
            return state.items.drain(..count_max).collect();
        }
        self.reset(&mut state);
        // The next burst is probably as long, and then the producers need not grow the queue.
        let next = VecDeque::with_capacity(state.items.len());
        std::mem::replace(&mut state.items, next)
    }

    /// Takes all items. The next one wakes the consumer.
    pub fn take_all(&self) -> VecDeque<T> {
        self.take(usize::MAX)
    }

    /// Blocks until the queue has an item or `deadline` has passed; `None` waits without limit.
    /// Returns false if the queue is closed and empty, so that no item will ever come.
    pub fn wait(&self, deadline: Option<Instant>) -> bool {
        let mut state = self.state.lock();
        while state.items.is_empty() {
            if state.is_closed {
                return false;
            }
            let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
            if left.is_some_and(|left| left.is_zero()) {
                break;
            }
            state.has_sleeper = true;
            state = match left {
                Some(left) => self.arrived.wait_timeout(state, left),
                None => self.arrived.wait(state),
            };
        }
        true
    }

    /// Refuses further items, and ends `wait` once the remaining ones are taken. The waker is not
    /// called again.
    pub fn close(&self) {
        self.state.lock().is_closed = true;
        self.arrived.notify_all();
    }

    pub fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    pub fn is_empty(&self) -> bool {
        self.state.lock().items.is_empty()
    }

    fn append(&self, mut state: MutexGuard<'_, State<T>>, item: T) {
        state.items.push_back(item);
        if !std::mem::replace(&mut state.is_woken, true) {
            self.waker.wake();
        }
        if std::mem::take(&mut state.has_sleeper) {
            drop(state);
            self.arrived.notify_all();
        }
    }

    fn reset(&self, state: &mut State<T>) {
        if std::mem::take(&mut state.is_woken) && !state.is_closed {
            self.waker.reset();
        }
    }
}

impl<T, W: Wake + Default> Default for Queue<T, W> {
    fn default() -> Queue<T, W> {
        Queue::new(W::default())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::time::Duration;

    use super::*;

    #[derive(Default)]
    struct Calls(RefCell<Vec<&'static str>>);

    impl Wake for Calls {
        fn wake(&self) {
            self.0.borrow_mut().push("wake");
        }
        fn reset(&self) {
            self.0.borrow_mut().push("reset");
        }
    }

    #[test]
    fn a_consumer_is_woken_once_until_it_finds_the_queue_empty() {
        let queue = Queue::<u32, Calls>::default();
        queue.push(1).unwrap();
        assert_eq!(queue.pop(), Some(1));
        queue.push(2).unwrap();
        assert_eq!(queue.waker().0.take(), ["wake"]);
        assert_eq!((queue.pop(), queue.pop(), queue.pop()), (Some(2), None, None));
        queue.push(3).unwrap();
        assert_eq!(queue.waker().0.take(), ["reset", "wake"]);
    }

    #[test]
    fn results_are_merged_only_into_an_item_that_still_waits() {
        let queue = Queue::<String>::default();
        let add = |letter: char| {
            queue.merge(|newest| match newest {
                Some(newest) => {
                    newest.push(letter);
                    None
                }
                None => Some(letter.to_string()),
            });
        };
        for letter in "ab".chars() {
            add(letter);
        }
        assert_eq!(queue.take_all(), ["ab"]);
        add('c');
        queue.close();
        add('d');
        assert_eq!(queue.take_all(), ["c"]);
    }

    #[test]
    fn a_full_or_closed_queue_returns_the_item() {
        let queue = Queue::<u32, Calls>::default();
        assert_eq!((queue.push_bounded(1, 1), queue.push_bounded(2, 1)), (Ok(()), Err(2)));
        queue.close();
        assert_eq!(queue.push(3), Err(3));
        assert!(queue.wait(None), "an item remains");
        assert_eq!(queue.take_all(), [1]);
        assert!(!queue.wait(None));
        assert_eq!(queue.waker().0.take(), ["wake"]);
    }

    #[test]
    fn waiting_ends_at_the_deadline() {
        let deadline = Instant::now() + Duration::from_millis(5);
        assert!(Queue::<u32>::default().wait(Some(deadline)));
        assert!(Instant::now() >= deadline);
    }

    #[test]
    fn a_blocking_consumer_gets_every_item_in_order_and_then_the_end() {
        let queue = Queue::<u32>::default();
        let deadline = Instant::now() + Duration::from_secs(60);
        let mut taken = Vec::new();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for item in 0..1_000 {
                    queue.push(item).unwrap();
                    // No later item may make up for a lost wake-up.
                    while !queue.is_empty() && Instant::now() < deadline {
                        std::thread::yield_now();
                    }
                }
                queue.close();
            });
            while queue.wait(None) {
                taken.extend(queue.pop());
            }
        });
        assert!(Instant::now() < deadline, "a wake-up was lost");
        assert!(taken.into_iter().eq(0..1_000));
    }
}
