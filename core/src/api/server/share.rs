//! The memory of clients. Each may fill a third of what the others leave with requests, and as much
//! with answers. Readers leave a quarter of the whole to writers.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::types::client::ClientRole;

/// For the requests and answers of all clients of a node.
const ALL_BYTES_MAX: usize = 256 << 20;
const READERS_BYTES_MAX: usize = ALL_BYTES_MAX / 4 * 3;
/// Each client may hold this in any case, so it does not count.
const OWN_BYTES_MIN: usize = 64 << 10;

/// What one client holds.
pub(super) struct ClientShare {
    all: Arc<AtomicUsize>,
    all_bytes_max: usize,
    own: usize,
}

impl ClientShare {
    pub fn new(all: Arc<AtomicUsize>, role: Option<ClientRole>) -> ClientShare {
        let is_reader = role == Some(ClientRole::Read);
        let all_bytes_max = if is_reader { READERS_BYTES_MAX } else { ALL_BYTES_MAX };
        ClientShare { all, all_bytes_max, own: 0 }
    }

    /// Notes what the client holds now. Returns the limit for each of its requests and its answers.
    pub fn update(&mut self, request_bytes: usize, answer_bytes: usize) -> usize {
        let bytes = request_bytes.saturating_sub(OWN_BYTES_MIN)
            + answer_bytes.saturating_sub(OWN_BYTES_MIN);
        let before = std::mem::replace(&mut self.own, bytes);
        let others = self.all.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed) - before;
        OWN_BYTES_MIN + self.all_bytes_max.saturating_sub(others) / 3
    }
}

impl Drop for ClientShare {
    fn drop(&mut self) {
        self.update(0, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greedy_readers_leave_room_for_a_writer_and_all_clients_keep_to_the_limit() {
        let all = Arc::<AtomicUsize>::default();
        let greedy = |role| {
            let mut share = ClientShare::new(all.clone(), Some(role));
            let allowed = share.update(0, 0);
            share.update(allowed, allowed);
            share
        };
        let room = || ClientShare::new(all.clone(), Some(ClientRole::Write)).update(0, 0);
        let readers = Vec::from_iter((0..5000).map(|_| greedy(ClientRole::Read)));
        assert!(room() > 20 << 20);
        let writers = Vec::from_iter((0..100).map(|_| greedy(ClientRole::Write)));
        assert!(all.load(Ordering::Relaxed) <= ALL_BYTES_MAX);
        assert_eq!(room(), OWN_BYTES_MIN);
        drop((readers, writers));
        assert_eq!(room(), OWN_BYTES_MIN + ALL_BYTES_MAX / 3);
    }
}
