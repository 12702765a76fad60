//! The memory of clients: each may hold half of what the others leave, and a little in any case.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;

/// For the requests and answers of all clients of a node.
const ALL_BYTES_MAX: usize = 256 << 20;
const OWN_BYTES_MIN: usize = 64 << 10;

/// What one client holds.
pub(super) struct Share {
    all: Arc<AtomicUsize>,
    own: usize,
}

impl Share {
    pub fn new(all: Arc<AtomicUsize>) -> Share {
        Share { all, own: 0 }
    }

    /// Notes what the client holds now. Returns how much it may hold.
    pub fn update(&mut self, bytes: usize) -> usize {
        let before = std::mem::replace(&mut self.own, bytes);
        let others = self.all.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed) - before;
        (ALL_BYTES_MAX.saturating_sub(others) / 2).max(OWN_BYTES_MIN)
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.update(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greedy_clients_leave_room_for_another_and_free_theirs_when_they_go() {
        let all = Arc::<AtomicUsize>::default();
        let mut greedy = Vec::from_iter((0..100).map(|_| Share::new(all.clone())));
        for share in &mut greedy {
            let allowed = share.update(0);
            share.update(allowed);
        }
        assert!(all.load(Ordering::Relaxed) <= ALL_BYTES_MAX + 100 * OWN_BYTES_MIN);
        assert_eq!(Share::new(all.clone()).update(0), OWN_BYTES_MIN);
        drop(greedy);
        assert_eq!(Share::new(all).update(0), ALL_BYTES_MAX / 2);
    }
}
