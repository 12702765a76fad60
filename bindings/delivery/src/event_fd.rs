//! Wakes an event loop through a file descriptor.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsRawFd, FromRawFd, RawFd};

use crate::Wake;

/// A descriptor that is readable from `wake` until `reset`. The program polls it, but never reads
/// or closes it.
pub struct EventFd(File);

impl EventFd {
    /// Fails if the process has no free file descriptor.
    pub fn new() -> io::Result<EventFd> {
        // SAFETY: no pointers are passed.
        let descriptor = unsafe { libc::eventfd(0, libc::EFD_CLOEXEC | libc::EFD_NONBLOCK) };
        if descriptor < 0 {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: the descriptor was just opened, and has no other owner.
        Ok(EventFd(unsafe { File::from_raw_fd(descriptor) }))
    }
}

impl Wake for EventFd {
    fn wake(&self) {
        // This cannot fail, because the counter never exceeds 1.
        let _ = (&self.0).write(&1u64.to_ne_bytes());
    }

    fn reset(&self) {
        // This fails only if the counter is 0 already.
        let _ = (&self.0).read(&mut [0; 8]);
    }
}

impl AsRawFd for EventFd {
    fn as_raw_fd(&self) -> RawFd {
        self.0.as_raw_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Queue;

    fn is_readable(queue: &Queue<u32, EventFd>) -> bool {
        let fd = queue.waker().as_raw_fd();
        let mut poll = libc::pollfd { fd, events: libc::POLLIN, revents: 0 };
        // SAFETY: the pointer refers to one `pollfd`.
        unsafe { libc::poll(&mut poll, 1, 0) == 1 }
    }

    #[test]
    fn the_descriptor_is_readable_exactly_while_items_wait() {
        let queue = Queue::new(EventFd::new().unwrap());
        assert!(!is_readable(&queue));
        (1..=4).for_each(|item| queue.push(item).unwrap());
        assert_eq!(queue.take(2), [1, 2]);
        assert!(is_readable(&queue));
        assert_eq!(queue.take(2), [3, 4]);
        assert!(!is_readable(&queue));
        queue.push(5).unwrap();
        assert!(is_readable(&queue));
    }
}
