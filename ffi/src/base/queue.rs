//! Queues: deliver completions, events, and requests to state machines, to programs that have an
//! event loop of their own.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use libraft::internals::lock::Mutex;
use libraft::internals::os::thread::{self, STACK_BYTES_MIN};
use libraft::internals::process_local::ProcessLocal;
use libraft::{Code, Error, Result};
use libraft_shared::{EventFd, Queue};

use crate::arena::Arena;
use crate::base::error::libraft_error;
use crate::base::events::{EventSource, libraft_group_event};
use crate::base::request::{RequestObject, libraft_request_info};
use crate::base::submit::Receiver;
use crate::base::{Done, libraft_completion};
use crate::boundary::{self, Out};
use crate::callback;
use crate::handle;
use crate::sanitizer;

/// Brings completions, events and the requests of state machines to a thread of the program: see
/// EVENT LOOPS.
pub struct libraft_queue;

/// The options of a queue.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct libraft_queue_options {
    pub struct_size: usize,
    /// How many calls may be pending, or completed but not yet taken out by libraft_queue_poll.
    /// Each entry of a batch counts as one. Above that, calls fail with LIBRAFT_ERR_BUSY. By
    /// default 65,536.
    pub completions_max: u64,
    /// How many bytes of the results of proposals may wait in the queue. Above that, calls fail
    /// with LIBRAFT_ERR_BUSY. By default 64 MiB.
    pub result_bytes_max: u64,
}

/// What libraft_queue_poll has taken out of a queue, apart from what had a callback.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_queue_events {
    pub struct_size: usize,
    /// Those of a batch are adjacent, and in order.
    pub completions: *const *const libraft_completion,
    pub completions_count: usize,
    /// Each stays valid until libraft_request_complete, also after the next poll.
    pub requests: *const *const libraft_request_info,
    pub requests_count: usize,
    /// Those of one group are in order.
    pub group_events: *const *const libraft_group_event,
    pub group_events_count: usize,
}

const COMPLETIONS_MAX: u64 = 65_536;
const RESULT_BYTES_MAX: u64 = 64 << 20;

pub struct QueueObject {
    events: Queue<Event, EventFd>,
    is_freed: AtomicBool,
    /// Calls that are pending, or completed but not yet taken out.
    outstanding: AtomicU64,
    completions_max: u64,
    /// The size of the results that wait in `events`.
    result_bytes: AtomicU64,
    result_bytes_max: u64,
    /// What the last poll returned. A thread that polls holds this lock.
    lent: Mutex<Lent>,
}

#[derive(Default)]
struct Lent {
    arena: Arena,
    calls: Vec<Done>,
    /// They own the `user_data` of the events.
    sources: Vec<Arc<EventSource>>,
}

pub enum Event {
    Done(Receiver, Done),
    /// It needs no reservation, since a state machine has only a few requests at a time.
    Request(Arc<RequestObject>),
    /// A group has events. A source is in the queue at most once.
    Group(Arc<EventSource>),
}

impl Event {
    /// The queue was freed, so the program will never take this event out.
    fn abandon(self) {
        match self {
            Event::Done(receiver, _) => receiver.abandon(),
            Event::Request(request) => {
                request.abandon("the queue that the state machine's requests go to was freed");
            }
            Event::Group(_) => {}
        }
    }
}

/// Opens a queue. `options` may be NULL for the defaults.
#[unsafe(no_mangle)]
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
                libraft_queue_options::default()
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
#[unsafe(no_mangle)]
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

/// Takes up to `count_max` items out of the queue; 0 means all that it holds now. An item is a
/// call, a request, or the events of one group. This runs the callbacks of those that have one, and
/// returns the others. If the queue is empty, it blocks for up to `wait_ms`, which may be 0 or
/// LIBRAFT_WAIT_FOREVER, and then succeeds without any. `*events` belongs to the queue, and is
/// valid until its next poll.
///
/// Fails with LIBRAFT_ERR_BUSY if the queue is being polled, and with LIBRAFT_ERR_CLOSED if it is
/// freed meanwhile.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_queue_poll(
    queue: *mut libraft_queue,
    count_max: usize,
    wait_ms: u64,
    events: *mut *const libraft_queue_events,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let events = Out::required(events, "events")?;
            if wait_ms != 0 {
                callback::refuse_to_block("libraft_queue_poll")?;
            }
            let count_max = if count_max == 0 { usize::MAX } else { count_max };
            events.set(handle::get(queue)?.poll(count_max, wait_ms)?);
            sanitizer::acquire();
            Ok(())
        })
    }
}

/// Frees a queue, and the events of its last poll. Pending calls continue, but their completions
/// are lost: see `abandon` in libraft_call_options. Requests that are still in the queue fail. If
/// another thread polls the queue, end that first: wake it with a completion, such as that of
/// libraft_node_close.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_queue_free(queue: *mut libraft_queue) {
    handle::free(queue, |queue| queue.shut());
}

impl QueueObject {
    fn open(options: libraft_queue_options) -> Result<QueueObject> {
        let or = |given, default| if given == 0 { default } else { given };
        let readable =
            EventFd::new().map_err(|cause| Error::of_system("cannot create a queue", &cause))?;
        Ok(QueueObject {
            events: Queue::new(readable),
            is_freed: AtomicBool::new(false),
            outstanding: AtomicU64::new(0),
            completions_max: or(options.completions_max, COMPLETIONS_MAX),
            result_bytes: AtomicU64::new(0),
            result_bytes_max: or(options.result_bytes_max, RESULT_BYTES_MAX),
            lent: Mutex::default(),
        })
    }

    /// The queue for callbacks that have no node to run them. A thread polls it for ever.
    pub fn of_process() -> Result<Arc<QueueObject>> {
        static QUEUE: ProcessLocal<Mutex<Option<Arc<QueueObject>>>> = ProcessLocal::new();
        let mut known = QUEUE.get().lock();
        if let Some(queue) = &*known {
            return Ok(queue.clone());
        }
        let queue = Arc::new(QueueObject::open(libraft_queue_options::default())?);
        let polled = queue.clone();
        let poll = move || while polled.poll(usize::MAX, u64::MAX).is_ok() {};
        let spawned = thread::builder("libraft-await", STACK_BYTES_MIN).spawn(poll);
        spawned.map_err(|error| Error::of_system("cannot start a thread", &error))?;
        Ok(known.insert(queue).clone())
    }

    /// Reserves room for the `count` completions of a call. With 0, which is for a call that has
    /// been accepted, there is always room.
    pub fn reserve(self: &Arc<Self>, count: usize) -> Result<Reservation> {
        if self.is_freed.load(Ordering::Relaxed) {
            return Err(Error::rejected(Code::InvalidHandle, "the queue was freed"));
        }
        let count = count as u64;
        let bytes = self.result_bytes.load(Ordering::Relaxed);
        let admit = |calls: u64| {
            let room = self.completions_max.saturating_sub(calls);
            (count == 0 || count <= room && bytes <= self.result_bytes_max).then(|| calls + count)
        };
        match self.outstanding.try_update(Ordering::Relaxed, Ordering::Relaxed, admit) {
            Ok(_) => Ok(Reservation { queue: self.clone(), count }),
            Err(calls) => Err(Error::rejected(
                Code::Busy,
                format!("the queue holds {calls} calls with {bytes} bytes of results; poll it"),
            )),
        }
    }

    pub fn push(&self, event: Event) {
        self.events.push(event).unwrap_or_else(Event::abandon);
    }

    fn poll(&self, count_max: usize, wait_ms: u64) -> Result<*const libraft_queue_events> {
        let mut lent = self.lent.try_lock().ok_or_else(|| {
            let message = "this queue is being polled; open one queue for each thread";
            Error::rejected(Code::Busy, message)
        })?;
        *lent = Default::default();
        let Lent { arena, calls, sources } = &mut *lent;
        // If the deadline is beyond what the clock can represent, there is no limit.
        self.events.wait(Instant::now().checked_add(Duration::from_millis(wait_ms)));
        let events = self.events.take(count_max);
        if events.is_empty() && self.events.is_closed() {
            return Err(Error::rejected(Code::Closed, "the queue was freed"));
        }
        let mut completions = Vec::new();
        let mut requests = Vec::new();
        let mut group_events = Vec::new();
        for event in events {
            match event {
                // A callback has freed the queue.
                event if self.is_freed.load(Ordering::Relaxed) => event.abandon(),
                Event::Request(request) if request.has_callback() => request.run(),
                Event::Request(request) => requests.push(request.info()),
                Event::Group(source) => {
                    source.deliver(arena, &mut group_events);
                    sources.push(source);
                }
                Event::Done(receiver, done) => {
                    self.result_bytes.fetch_sub(done.result_bytes(), Ordering::Relaxed);
                    self.outstanding.fetch_sub(done.count(), Ordering::Relaxed);
                    if !receiver.call(&done) {
                        completions.extend(done.describe(receiver.user_data, arena));
                        calls.push(done);
                    }
                }
            }
        }
        let events = libraft_queue_events {
            struct_size: size_of::<libraft_queue_events>(),
            completions: arena.pointers(&completions),
            completions_count: completions.len(),
            requests: arena.array(&requests),
            requests_count: requests.len(),
            group_events: arena.pointers(&group_events),
            group_events_count: group_events.len(),
        };
        Ok(arena.array(&[events]))
    }

    fn shut(&self) {
        self.is_freed.store(true, Ordering::Relaxed);
        self.events.close();
        for event in self.events.take_all() {
            event.abandon();
        }
    }
}

/// Room in a queue for the completions of one call. Dropping it gives the room back.
pub struct Reservation {
    queue: Arc<QueueObject>,
    count: u64,
}

impl Reservation {
    /// The completions count until they are taken out.
    pub fn deliver(mut self, receiver: Receiver, done: Done) {
        let unreserved = done.count() - std::mem::take(&mut self.count);
        self.queue.outstanding.fetch_add(unreserved, Ordering::Relaxed);
        self.queue.result_bytes.fetch_add(done.result_bytes(), Ordering::Relaxed);
        self.queue.push(Event::Done(receiver, done));
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if self.count > 0 {
            self.queue.outstanding.fetch_sub(self.count, Ordering::Relaxed);
        }
    }
}
