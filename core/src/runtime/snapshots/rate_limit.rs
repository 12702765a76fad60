//! Limits the combined rate of a node's snapshot transfers in one direction.

use std::io;
use std::net::Shutdown;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::super::system::System;
use super::progress::{Progress, Wait, STALLED_AFTER};
use crate::os::lock::Mutex;
use crate::os::stream::Stream;

/// How often a read or write that waits checks whether its transfer was aborted.
const ABORT_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How much unused time may be saved up as credit. Otherwise every oversleep would lower the rate.
const SAVED_MAX: Duration = Duration::from_millis(100);
/// Limit on the bytes transferred between two waits.
const PIECE_BYTES_MAX: u64 = 64 << 10;

#[derive(Default)]
pub(crate) struct RateLimit {
    /// 0 for no limit.
    bytes_per_second: AtomicU64,
    /// The time at which the bytes transferred so far fit the rate.
    paid_at: Mutex<Option<Instant>>,
}

impl RateLimit {
    pub(crate) fn new(bytes_per_second: u64) -> RateLimit {
        RateLimit { bytes_per_second: AtomicU64::new(bytes_per_second), paid_at: Mutex::default() }
    }

    pub(crate) fn set(&self, bytes_per_second: u64) {
        self.bytes_per_second.store(bytes_per_second, Ordering::Relaxed);
    }

    /// Limit on the bytes to transfer at once, so that no wait takes much longer than a tenth of a
    /// second.
    pub(crate) fn piece_bytes(&self) -> usize {
        match self.bytes_per_second.load(Ordering::Relaxed) {
            0 => usize::MAX,
            limit => (limit / 10).clamp(1, PIECE_BYTES_MAX) as usize,
        }
    }

    /// Accounts for transferred bytes. Returns how long to wait before transferring more.
    pub(crate) fn moved(&self, bytes: usize, now: Instant) -> Duration {
        let limit = self.bytes_per_second.load(Ordering::Relaxed);
        if limit == 0 {
            return Duration::ZERO;
        }
        // This transfer may have begun before the limit was set.
        let bytes = bytes.min(self.piece_bytes());
        let mut paid_at = self.paid_at.lock();
        let earliest = now.checked_sub(SAVED_MAX).unwrap_or(now);
        let begin = paid_at.map_or(now, |paid_at| paid_at.max(earliest));
        let end = begin + Duration::from_secs_f64(bytes as f64 / limit as f64);
        *paid_at = Some(end);
        end.saturating_duration_since(now)
    }
}

/// A rate-limited connection that also detects stalls. TCP flow control slows the peer down to the
/// same rate.
pub(super) struct LimitedStream {
    stream: Box<dyn Stream>,
    limit: Arc<RateLimit>,
    system: Arc<dyn System>,
    progress: Arc<Progress>,
    idle: Idle,
}

/// Whether a read or write waits for the peer.
enum Idle {
    No,
    Since(Instant),
    Reported,
}

impl LimitedStream {
    pub(super) fn new(
        stream: Box<dyn Stream>,
        limit: Arc<RateLimit>,
        system: &Arc<dyn System>,
        progress: Arc<Progress>,
    ) -> LimitedStream {
        LimitedStream { stream, limit, system: system.clone(), progress, idle: Idle::No }
    }

    /// Call this before each read and write. Returns how long that may take, so that a stall is
    /// reported and an abort is noticed in time.
    fn begin_wait(&mut self, timeout: Duration) -> Duration {
        let (now, timeout) = (self.system.now(), timeout.min(ABORT_POLL_INTERVAL));
        self.progress.set_wait(Wait::Peer, now);
        let since = match self.idle {
            Idle::No => now,
            Idle::Since(since) => since,
            Idle::Reported => return timeout,
        };
        self.idle = Idle::Since(since);
        let remaining = (since + STALLED_AFTER).saturating_duration_since(now);
        if remaining.is_zero() {
            self.idle = Idle::Reported;
            self.progress.stalled();
            return timeout;
        }
        timeout.min(remaining)
    }

    fn moved(&mut self, bytes: usize) {
        if bytes > 0 {
            self.idle = Idle::No;
        }
        let wait = self.limit.moved(bytes, self.system.now());
        if !wait.is_zero() {
            self.progress.set_wait(Wait::RateLimit, self.system.now());
            self.system.sleep(wait);
        }
        self.progress.set_wait(Wait::Local, self.system.now());
    }
}

impl Stream for LimitedStream {
    fn prepare(&self) -> io::Result<()> {
        self.stream.prepare()
    }

    fn now(&self) -> Instant {
        self.stream.now()
    }

    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
        let piece = buffer.len().min(self.limit.piece_bytes());
        self.progress.check_not_aborted()?;
        let timeout = self.begin_wait(timeout);
        let read = self.stream.read_or_buffer(&mut buffer[..piece], timeout)?;
        self.moved(read.unwrap_or(0));
        read.ok_or(io::ErrorKind::Interrupted.into())
    }

    fn write(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize> {
        let piece = bytes.len().min(self.limit.piece_bytes());
        self.progress.check_not_aborted()?;
        let timeout = self.begin_wait(timeout);
        let written = self.stream.write(&bytes[..piece], timeout)?;
        self.moved(written);
        Ok(written)
    }

    fn read_unmetered(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
        self.progress.check_not_aborted()?;
        let timeout = self.begin_wait(timeout);
        self.stream.read_or_buffer(buffer, timeout)?.ok_or_else(|| {
            // A long TLS record is arriving.
            self.moved(0);
            io::ErrorKind::Interrupted.into()
        })
    }

    fn write_unmetered(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize> {
        self.stream.write(bytes, timeout)
    }

    fn has_input(&self) -> bool {
        self.stream.has_input()
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.stream.shut_down(how)
    }

    fn try_clone(&self) -> io::Result<Box<dyn Stream>> {
        self.stream.try_clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transfers_share_one_limit_and_make_up_for_little_idle_time() {
        let (limit, start) = (RateLimit::new(1000), Instant::now());
        assert_eq!(limit.piece_bytes(), 100);
        assert_eq!(limit.moved(100, start), Duration::from_millis(100));
        assert_eq!(limit.moved(100, start), Duration::from_millis(200), "another transfer");
        let late = start + Duration::from_millis(230);
        assert_eq!(
            limit.moved(100, late),
            Duration::from_millis(70),
            "the wait took 30 ms too long"
        );
        let later = start + Duration::from_secs(10);
        assert_eq!(limit.moved(100, later), Duration::ZERO);
        assert_eq!(limit.moved(100, later), Duration::from_millis(100));
        limit.set(0);
        assert_eq!(limit.moved(1 << 30, later), Duration::ZERO);
        limit.set(1000);
        let later = later + Duration::from_secs(10);
        assert_eq!(limit.moved(1 << 30, later), Duration::ZERO, "they moved before");
        assert_eq!(limit.moved(100, later), Duration::from_millis(100));
    }
}
