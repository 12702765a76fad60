//! Locks that a panic does not poison.
//!
//! The library catches panics in the program's code at the call site, and its own state is always
//! consistent during such a call. A lock therefore remains usable after its holder panics. Where an
//! interrupted change would do harm, the owner asks [`Mutex::has_seen_panic`].

use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{PoisonError, TryLockError, TryLockResult};
use std::time::Duration;

pub use std::sync::{MutexGuard, RwLockReadGuard, RwLockWriteGuard};

/// Like `std::sync::Mutex`, without poisoning.
#[derive(Default)]
pub struct Mutex<T: ?Sized>(std::sync::Mutex<T>);

impl<T> Mutex<T> {
    pub const fn new(value: T) -> Mutex<T> {
        Mutex(std::sync::Mutex::new(value))
    }

    pub fn into_inner(self) -> T {
        self.0.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T: ?Sized> Mutex<T> {
    // Hundreds of copies would add more to the library's size than to its speed.
    #[inline(never)]
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a thread has begun to panic while it held the lock.
    pub fn has_seen_panic(&self) -> bool {
        self.0.is_poisoned()
    }

    /// Returns `None` if another thread holds the lock.
    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        if_acquired(self.0.try_lock())
    }
}

impl<T: ?Sized + fmt::Debug> fmt::Debug for Mutex<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Like `std::sync::RwLock`, without poisoning.
#[derive(Debug, Default)]
pub struct RwLock<T>(std::sync::RwLock<T>);

impl<T> RwLock<T> {
    pub const fn new(value: T) -> RwLock<T> {
        RwLock(std::sync::RwLock::new(value))
    }

    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns `None` if a writer holds the lock, or waits for it.
    pub fn try_read(&self) -> Option<RwLockReadGuard<'_, T>> {
        if_acquired(self.0.try_read())
    }

    /// Returns `None` if another thread holds the lock.
    pub fn try_write(&self) -> Option<RwLockWriteGuard<'_, T>> {
        if_acquired(self.0.try_write())
    }

    pub fn write(&self) -> RwLockWriteGuard<'_, T> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

fn if_acquired<G>(attempt: TryLockResult<G>) -> Option<G> {
    match attempt {
        Ok(guard) => Some(guard),
        Err(TryLockError::Poisoned(poisoned)) => Some(poisoned.into_inner()),
        Err(TryLockError::WouldBlock) => None,
    }
}

/// Like `std::sync::Condvar`, without poisoning. It makes no system call unless a thread waits.
#[derive(Debug, Default)]
pub struct Condvar {
    inner: std::sync::Condvar,
    /// A waiter raises it under the mutex, so a thread that has held the mutex since sees that.
    waiting: AtomicUsize,
}

impl Condvar {
    pub const fn new() -> Condvar {
        Condvar { inner: std::sync::Condvar::new(), waiting: AtomicUsize::new(0) }
    }

    pub fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
        self.counted(|| self.inner.wait(guard).unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns on notification or timeout; the caller checks the guarded state to find out which.
    pub fn wait_timeout<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        timeout: Duration,
    ) -> MutexGuard<'a, T> {
        let wait = || self.inner.wait_timeout(guard, timeout);
        self.counted(wait).unwrap_or_else(PoisonError::into_inner).0
    }

    pub fn notify_one(&self) {
        if self.waiting.load(Ordering::Relaxed) > 0 {
            self.inner.notify_one();
        }
    }

    pub fn notify_all(&self) {
        if self.waiting.load(Ordering::Relaxed) > 0 {
            self.inner.notify_all();
        }
    }

    fn counted<R>(&self, wait: impl FnOnce() -> R) -> R {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let guard = wait();
        self.waiting.fetch_sub(1, Ordering::Relaxed);
        guard
    }
}

/// A one-shot signal between threads. Once given, it stays set.
#[derive(Debug, Default)]
pub struct Signal {
    is_set: Mutex<bool>,
    given: Condvar,
}

impl Signal {
    pub(crate) fn give(&self) {
        *self.is_set.lock() = true;
        self.given.notify_all();
    }

    pub fn is_set(&self) -> bool {
        *self.is_set.lock()
    }

    /// Blocks until the signal is given, for at most `most`. It may wake spuriously.
    pub(crate) fn wait(&self, most: Duration) {
        let is_set = self.is_set.lock();
        if !*is_set {
            drop(self.given.wait_timeout(is_set, most));
        }
    }
}
