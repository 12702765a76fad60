//! Queues: deliver completions, and requests to state machines, to programs that have an event loop
//! of their own.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

use libraft::lock::Mutex;
use libraft::{Code, Completion, Error, Result};
use libraft_shared::{EventFd, Queue};

use crate::boundary::{self, Out, SizeFirst};
use crate::callback::{self, UserPointer};
use crate::completion::{libraft_completion, CompletionBatch};
use crate::error::libraft_error;
use crate::handle::{self, Handle, Table, Tables};
use crate::request::{libraft_request_info, RequestObject};
use crate::sanitizer;

/// A queue that delivers completions, and requests to state machines, without callbacks. The
/// program polls it.
pub struct libraft_queue {
    _opaque: [u8; 0],
}

/// The event delivers completions.
pub const LIBRAFT_QUEUE_COMPLETIONS: i32 = 1;
/// The event delivers a request to a state machine.
pub const LIBRAFT_QUEUE_REQUEST: i32 = 2;

/// A timeout without limit.
pub const LIBRAFT_WAIT_FOREVER: u64 = 0xFFFF_FFFF_FFFF_FFFF;

/// The options of a queue. Initialize them with libraft_queue_options_init.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_queue_options {
    /// The size of this struct in bytes; set by libraft_queue_options_init.
    pub size: usize,
    /// How many calls may be pending, or completed but not yet taken out by libraft_queue_poll.
    /// Each entry of a batch counts as one. Above that, calls fail with LIBRAFT_ERR_BUSY. By
    /// default 65,536.
    pub completions_max: u64,
    /// How many bytes of results may wait in the queue. Above that, calls fail with
    /// LIBRAFT_ERR_BUSY. By default 64 MiB.
    pub result_bytes_max: u64,
}

// SAFETY: integers only, the size first.
unsafe impl SizeFirst for libraft_queue_options {
    const NAME: &'static str = "libraft_queue_options";
    const FIRST_SIZE: usize = 24;

    fn initial() -> libraft_queue_options {
        libraft_queue_options { size: 0, completions_max: 65_536, result_bytes_max: 64 << 20 }
    }
}

/// An event that libraft_queue_poll took out of a queue.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_queue_event {
    /// One of LIBRAFT_QUEUE_...
    pub kind: i32,
    /// Zero.
    pub reserved0: i32,
    /// For LIBRAFT_QUEUE_COMPLETIONS, one completion, or for a batch one for each entry, in order;
    /// otherwise NULL. Valid until the next libraft_queue_poll or libraft_queue_free of this queue.
    pub completions: *const libraft_completion,
    /// How many `completions` there are.
    pub completions_count: usize,
    /// For LIBRAFT_QUEUE_REQUEST, the request; otherwise NULL. Valid until
    /// libraft_request_complete.
    pub request: *const libraft_request_info,
    /// Zero.
    pub reserved: [u64; 4],
}

pub struct QueueObject {
    events: Queue<Event, EventFd>,
    /// Calls that are pending, or completed but not yet taken out.
    outstanding: AtomicU64,
    completions_max: u64,
    /// The size of the results that wait in `events`.
    result_bytes: AtomicU64,
    result_bytes_max: u64,
    /// The completions that the last poll returned. A thread that polls holds this lock.
    lent: Mutex<Vec<CompletionBatch>>,
}

enum Event {
    Completions { user_data: UserPointer, results: Vec<Result<Completion>>, bytes: u64 },
    Request(Arc<RequestObject>),
}

impl Event {
    /// The queue was freed, so the program will never take this event out. A completion is dropped,
    /// but a request must still be answered.
    fn abandon(self) {
        if let Event::Request(request) = self {
            request.abandon("the queue that the state machine's requests go to was freed");
        }
    }
}

impl Handle for libraft_queue {
    type Object = QueueObject;
    const NOUN: &'static str = "queue";
    const KIND: u8 = 3;

    fn table(tables: &Tables) -> &Table<QueueObject> {
        &tables.queues
    }
}

/// Fills queue options with their defaults. Do not call this function directly:
/// libraft_queue_options_init calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_queue_options_init_sized(
    options: *mut libraft_queue_options,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(options, size) }
}

/// Opens a queue. `options` may be NULL for the defaults.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*queue`, and frees it with libraft_queue_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_IO if the
/// process has no free file descriptor.
#[no_mangle]
pub unsafe extern "C" fn libraft_queue_open(
    options: *const libraft_queue_options,
    queue: *mut *mut libraft_queue,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let queue = Out::required(queue, "queue")?;
            let options = if options.is_null() {
                libraft_queue_options::initial()
            } else {
                boundary::read_sized(options)?
            };
            queue.set(handle::insert(QueueObject::open(options)?)?);
            Ok(())
        })
    }
}

/// Gets the queue's file descriptor, which is readable while the queue holds events. Use it with
/// poll, epoll, libuv, libevent and the like. When it is readable, call libraft_queue_poll. Never
/// read from it, and never close it. On Windows it is a SOCKET, for select, WSAPoll or
/// uv_poll_init_socket: only 32 bits of a handle are significant.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the descriptor belongs to the queue, and is valid until libraft_queue_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_queue_fd(
    queue: *const libraft_queue,
    fd: *mut i32,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let fd = Out::required(fd, "fd")?;
            fd.set(handle::get(queue)?.events.waker().number());
            Ok(())
        })
    }
}

/// Takes up to `capacity` events out of the queue. If the queue is empty, waits for the first event
/// for up to `timeout_ms` milliseconds: 0 does not wait, and LIBRAFT_WAIT_FOREVER waits without
/// limit. `*count` is the number of events. If none came in time, it is 0 and the function returns
/// LIBRAFT_OK.
///
/// ```c
/// libraft_queue_event events[64];
/// size_t count = 0;
/// if (libraft_queue_poll(queue, events, 64, LIBRAFT_WAIT_FOREVER, &count, &error) == LIBRAFT_OK)
///   for (size_t i = 0; i < count; i++)
///     if (events[i].kind == LIBRAFT_QUEUE_COMPLETIONS)
///       on_completions(events[i].completions, events[i].completions_count);
///     else if (events[i].kind == LIBRAFT_QUEUE_REQUEST)
///       serve(events[i].request);  // answer it with libraft_request_complete
/// ```
///
/// **Threads**: one thread at a time. Blocks for up to `timeout_ms`. In a callback, `timeout_ms`
/// must be 0.
/// **Ownership**: completions are valid until the next poll of this queue, or until it is freed;
/// requests are valid until libraft_request_complete.
/// **Errors**: LIBRAFT_ERR_BUSY if another thread is polling this queue, LIBRAFT_ERR_CLOSED if the
/// queue is freed during the call, LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_INVALID_ARGUMENT,
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_queue_poll(
    queue: *mut libraft_queue,
    events: *mut libraft_queue_event,
    capacity: usize,
    timeout_ms: u64,
    count: *mut usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let count = Out::required(count, "count")?;
            if events.is_null() || !events.is_aligned() || capacity == 0 {
                return Err(boundary::invalid("events is NULL, not aligned, or has no capacity"));
            }
            if timeout_ms != 0 {
                callback::refuse_to_block("libraft_queue_poll")?;
            }
            let mut taken = 0;
            handle::get(queue)?.poll(capacity, timeout_ms, |event| {
                events.add(taken).write(event);
                taken += 1;
            })?;
            sanitizer::acquire();
            count.set(taken);
            Ok(())
        })
    }
}

/// Frees a queue. Pending calls continue, but their completions are lost. Requests that are still
/// in the queue fail. NULL is allowed.
///
/// **Threads**: any thread; never blocks. A thread that is polling the queue returns with
/// LIBRAFT_ERR_CLOSED.
/// **Ownership**: takes the handle. The completions of the last poll and the file descriptor become
/// invalid.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_queue_free(queue: *mut libraft_queue) {
    sanitizer::release();
    boundary::value((), || {
        if let Ok(queue) = handle::take(queue) {
            queue.shut();
        }
    });
}

impl QueueObject {
    fn open(options: libraft_queue_options) -> Result<QueueObject> {
        if options.completions_max == 0 || options.result_bytes_max == 0 {
            return Err(boundary::invalid("a queue's limits must not be 0"));
        }
        let readable =
            EventFd::new().map_err(|cause| Error::of_system("cannot create a queue", &cause))?;
        Ok(QueueObject {
            events: Queue::new(readable),
            outstanding: AtomicU64::new(0),
            completions_max: options.completions_max,
            result_bytes: AtomicU64::new(0),
            result_bytes_max: options.result_bytes_max,
            lent: Mutex::default(),
        })
    }

    /// Reserves room for the `count` completions of a call.
    pub fn reserve(self: &Arc<Self>, count: usize) -> Result<Reservation> {
        if self.events.is_closed() {
            return Err(Error::rejected(Code::InvalidHandle, "the queue was freed"));
        }
        let (count, bytes) = (count as u64, self.result_bytes.load(Ordering::Relaxed));
        let admit = |calls: u64| {
            let room = self.completions_max.saturating_sub(calls);
            (count <= room && bytes <= self.result_bytes_max).then(|| calls + count)
        };
        match self.outstanding.fetch_update(Ordering::Relaxed, Ordering::Relaxed, admit) {
            Ok(_) => Ok(Reservation { queue: self.clone(), count }),
            Err(calls) => Err(Error::rejected(
                Code::Busy,
                format!("the queue holds {calls} calls with {bytes} bytes of results; poll it"),
            )),
        }
    }

    /// Adds a request. It needs no reservation, since a state machine has only a few requests at a
    /// time.
    pub fn push_request(&self, request: Arc<RequestObject>) {
        self.push(Event::Request(request));
    }

    fn push(&self, event: Event) {
        self.events.push(event).unwrap_or_else(Event::abandon);
    }

    fn poll(
        &self,
        capacity: usize,
        timeout_ms: u64,
        mut take: impl FnMut(libraft_queue_event),
    ) -> Result<()> {
        let mut lent = self.lent.try_lock().ok_or_else(|| {
            let message = "another thread polls this queue; open one queue for each thread";
            Error::rejected(Code::Busy, message)
        })?;
        lent.clear();
        // If the deadline is beyond what the clock can represent, there is no limit.
        self.events.wait(Instant::now().checked_add(Duration::from_millis(timeout_ms)));
        let events = self.events.take(capacity);
        if events.is_empty() && self.events.is_closed() {
            return Err(Error::rejected(Code::Closed, "the queue was freed"));
        }
        for event in events {
            if let Event::Completions { results, bytes, .. } = &event {
                self.outstanding.fetch_sub(results.len() as u64, Ordering::Relaxed);
                self.result_bytes.fetch_sub(*bytes, Ordering::Relaxed);
            }
            take(lend(event, &mut lent));
        }
        Ok(())
    }

    fn shut(&self) {
        self.events.close();
        self.events.take_all().into_iter().for_each(Event::abandon);
    }
}

/// Describes an event for C, and keeps everything that it points to in `lent`.
fn lend(event: Event, lent: &mut Vec<CompletionBatch>) -> libraft_queue_event {
    let mut described = libraft_queue_event {
        kind: LIBRAFT_QUEUE_COMPLETIONS,
        reserved0: 0,
        completions: std::ptr::null(),
        completions_count: 0,
        request: std::ptr::null(),
        reserved: [0; 4],
    };
    match event {
        Event::Completions { user_data, results, .. } => {
            let batch = CompletionBatch::new(user_data, results);
            described.completions = batch.as_ptr();
            described.completions_count = batch.count();
            lent.push(batch);
        }
        Event::Request(request) => {
            described.kind = LIBRAFT_QUEUE_REQUEST;
            described.request = request.info();
        }
    }
    described
}

/// Room in a queue for the completions of one call. Dropping it gives the room back.
pub struct Reservation {
    queue: Arc<QueueObject>,
    count: u64,
}

impl Reservation {
    pub fn deliver(mut self, user_data: UserPointer, results: Vec<Result<Completion>>) {
        let bytes = results.iter().flatten().map(|done| done.result.len() as u64).sum();
        // Completions count until they are taken out. A batch delivers exactly as many as were
        // reserved; dropping the reservation corrects the count if it did not.
        let delivered = results.len() as u64;
        if delivered == self.count {
            self.count = 0;
        } else {
            self.queue.outstanding.fetch_add(delivered, Ordering::Relaxed);
        }
        if bytes > 0 {
            self.queue.result_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
        self.queue.push(Event::Completions { user_data, results, bytes });
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if self.count > 0 {
            self.queue.outstanding.fetch_sub(self.count, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(completions_max: u64) -> Arc<QueueObject> {
        let options = libraft_queue_options { completions_max, ..libraft_queue_options::initial() };
        Arc::new(QueueObject::open(options).unwrap())
    }

    fn poll(queue: &QueueObject, capacity: usize) -> Vec<libraft_queue_event> {
        let mut events = Vec::new();
        queue.poll(capacity, 0, |event| events.push(event)).unwrap();
        events
    }

    fn is_readable(queue: &QueueObject) -> bool {
        queue.events.waker().is_readable()
    }

    fn deliver(queue: &Arc<QueueObject>, tag: usize) {
        let pointer = UserPointer(std::ptr::without_provenance_mut(tag));
        queue.reserve(1).unwrap().deliver(pointer, vec![Ok(Completion::default())]);
    }

    #[test]
    fn the_descriptor_is_readable_exactly_while_events_wait() {
        let queue = queue(10);
        assert!(!is_readable(&queue));
        (1..=3).for_each(|tag| deliver(&queue, tag));
        assert!(is_readable(&queue));
        assert_eq!(poll(&queue, 2).len(), 2);
        assert!(is_readable(&queue));
        assert_eq!(poll(&queue, 2).len(), 1);
        assert!(!is_readable(&queue));
        assert_eq!(poll(&queue, 2).len(), 0);
        deliver(&queue, 4);
        assert!(is_readable(&queue));
    }

    #[test]
    fn completions_count_until_they_are_reaped() {
        let queue = queue(2);
        deliver(&queue, 1);
        let second = queue.reserve(1).unwrap();
        assert_eq!(queue.reserve(1).err().unwrap().code, Code::Busy);
        drop(second);
        assert_eq!(queue.reserve(2).err().unwrap().code, Code::Busy, "one waits to be reaped");
        assert_eq!(poll(&queue, 9).len(), 1);
        assert!(queue.reserve(2).is_ok());
    }

    #[test]
    fn a_queue_that_is_freed_wakes_its_poller_and_takes_nothing_more() {
        let queue = queue(2);
        let under_way = queue.reserve(1).unwrap();
        let poller = std::thread::spawn({
            let queue = queue.clone();
            move || queue.poll(1, LIBRAFT_WAIT_FOREVER, |_| ()).unwrap_err().code
        });
        queue.shut();
        assert_eq!(poller.join().unwrap(), Code::Closed);
        assert_eq!(queue.reserve(1).err().unwrap().code, Code::InvalidHandle);
        under_way.deliver(UserPointer(std::ptr::null_mut()), vec![Ok(Completion::default())]);
        assert!(queue.events.is_empty());
    }
}
