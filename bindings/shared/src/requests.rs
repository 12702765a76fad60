//! The requests that the program has not answered yet.

use libraft::internals::lock::Mutex;

use crate::Table;

/// Unanswered requests, by number. Each can be taken once, so a late, repeated or invented answer
/// finds nothing. Any thread may call any method.
///
/// Numbers are never 0, and a double represents them exactly. `T` holds the request's reply, which
/// reports a failure if it is dropped; that never happens under a lock of the table.
// The mutex is there because a reply is `Send`, but not `Sync`.
pub struct Requests<T>(Table<Mutex<T>>);

impl<T> Requests<T> {
    pub const fn new() -> Requests<T> {
        Requests(Table::new())
    }

    /// Keeps a request, and returns its number. Drops it if the table is full.
    pub fn insert(&self, request: T) -> Option<u64> {
        self.0.insert(Mutex::new(request))
    }

    /// Runs `inspect` on a request that remains unanswered. `inspect` must not use the table.
    pub fn with<R>(&self, number: u64, inspect: impl FnOnce(&T) -> R) -> Option<R> {
        self.0.with(number, |request| inspect(&request.lock()))
    }

    /// Removes a request, so that the caller can answer it.
    pub fn take(&self, number: u64) -> Option<T> {
        self.0.take(number).map(Mutex::into_inner)
    }

    /// Drops all requests.
    pub fn clear(&self) {
        self.0.clear();
    }
}

impl<T> Default for Requests<T> {
    fn default() -> Requests<T> {
        Requests::new()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{TryRecvError, channel};

    use super::*;

    #[test]
    fn a_request_is_answered_once_or_dropped() {
        let requests = Requests::new();
        let (reply, answers) = channel();
        let answered = requests.insert(reply.clone()).unwrap();
        let abandoned = requests.insert(reply).unwrap();
        requests.take(answered).unwrap().send(7).unwrap();
        assert!(requests.take(answered).is_none());
        assert_eq!((answers.try_recv(), answers.try_recv()), (Ok(7), Err(TryRecvError::Empty)));
        requests.clear();
        assert_eq!(answers.try_recv(), Err(TryRecvError::Disconnected));
        assert!(requests.with(abandoned, |_| ()).is_none());
    }
}
