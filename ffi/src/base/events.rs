//! The events of a group, for a callback or a queue.

use std::ffi::c_void;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};

use libraft::internals::lock::Mutex;
use libraft::{EventStream, GroupEvent};

use super::queue::Event;
use super::{libraft_destroy_callback, libraft_error, libraft_event, libraft_group, libraft_queue};
use crate::arena::Arena;
use crate::callback::{self, OwnedUserData};
use crate::{boundary, handle};

/// Called for each event of a group, in order, on a completion thread of the node or in the poll
/// of a queue. Up to 1,024 events wait for it, and others are dropped.
pub type libraft_event_callback = Option<
    unsafe extern "C" fn(user_data: *mut c_void, group_id: u64, event: *const libraft_event),
>;

/// Sets the callback for a group's events, until the group stops. NULL removes it. The previous one
/// may get one more event before its `destroy`. To track the leader, call this first and then read
/// the status. If this member leads already, the callback gets LIBRAFT_EVENT_LEADER_START soon.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_set_event_callback(
    group: *mut libraft_group,
    callback: libraft_event_callback,
    user_data: *mut c_void,
    destroy: libraft_destroy_callback,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let user_data = OwnedUserData::new(user_data, destroy);
            let group = handle::get(group)?;
            let Some(callback) = callback else { return group.core().set_listener(None) };
            let group_id = group.group_id();
            group.core().set_listener(Some(Box::new(move |event| {
                let mut arena = Arena::default();
                let event = arena.record(&event);
                callback::run(|| callback(user_data.pointer().get(), group_id, event));
            })))
        })
    }
}

/// An event that libraft_queue_poll returns.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_group_event {
    pub struct_size: usize,
    pub group_id: u64,
    /// That of libraft_group_set_event_queue.
    pub user_data: *mut c_void,
    pub event: *const libraft_event,
}

/// Like libraft_group_set_event_callback, which it replaces, but the events go to a queue. Its poll
/// runs `callback` for each, or returns them if that is NULL. Events that are in the queue when the
/// group stops, or when this is replaced, are still delivered.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_set_event_queue(
    group: *mut libraft_group,
    queue: *mut libraft_queue,
    callback: libraft_event_callback,
    user_data: *mut c_void,
    destroy: libraft_destroy_callback,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let user_data = OwnedUserData::new(user_data, destroy);
            let group = handle::get(group)?;
            let queue = handle::get(queue)?;
            let source = Arc::new(EventSource {
                stream: Mutex::new(group.core().events()?.into_stream()),
                is_queued: AtomicBool::new(false),
                group_id: group.group_id(),
                callback,
                user_data,
            });
            // The stream has an event before the listener gets it.
            group.core().set_listener(Some(Box::new(move |_| {
                if !source.is_queued.swap(true, Ordering::SeqCst) {
                    queue.push(Event::Group(source.clone()));
                }
            })))
        })
    }
}

/// The events of one group that wait for a poll. The stream limits their number.
pub struct EventSource {
    stream: Mutex<EventStream>,
    is_queued: AtomicBool,
    group_id: u64,
    callback: libraft_event_callback,
    user_data: OwnedUserData,
}

impl EventSource {
    /// Passes each event to the callback, or else adds it to `returned`.
    pub fn deliver(&self, arena: &mut Arena, returned: &mut Vec<libraft_group_event>) {
        self.is_queued.store(false, Ordering::SeqCst);
        let group_id = self.group_id;
        let user_data = self.user_data.pointer().get();
        while let Some(event) = self.next() {
            let event = arena.record(&event);
            let struct_size = size_of::<libraft_group_event>();
            match self.callback {
                // SAFETY: the program declared the function for this, and the event outlives it.
                Some(callback) => callback::run(|| unsafe { callback(user_data, group_id, event) }),
                None => {
                    returned.push(libraft_group_event { struct_size, group_id, user_data, event })
                }
            }
        }
    }

    fn next(&self) -> Option<GroupEvent> {
        match pin!(self.stream.lock().recv()).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(event) => event,
            Poll::Pending => None,
        }
    }
}
