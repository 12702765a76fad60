//! The queue of a node's completions and events for Java. The node's delivery thread, which is a
//! thread of Java, takes many of them at once.
//!
//! The queue is bounded: the Java half limits the pending calls, and counts a call until its future
//! is completed. [`crate::events`] limits the events.
//!
//! Java reads the deliveries in place, so they need no room in its heap while they wait. Each
//! follows its length in bytes, so that Java can repeat or skip one.

use std::sync::Arc;

use jni::objects::{JByteBuffer, JClass};
use jni::EnvUnowned;
use libraft::lock::Mutex;
use libraft::{Backup, Code, Completion, Error, Pending, Result};
use libraft_shared::Queue;

use crate::backups;
use crate::boundary;
use crate::error;
use crate::flat::Writer;

// The kinds of deliveries, as in `Deliveries.java`.
const RESULT: u8 = 0;
const FAILED: u8 = 1;
const EVENT: u8 = 2;

/// A chunk that has this size takes no more deliveries. Java gets chunks, and never part of a
/// delivery.
const CHUNK_BYTES: usize = 1 << 20;
/// The capacity of a new chunk.
const FIRST_BYTES: usize = 1 << 10;

#[derive(Default)]
pub struct Deliveries {
    chunks: Queue<Vec<u8>>,
    /// Locked outside the lock of `chunks`.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// A chunk that Java could not take. It comes before all others.
    retry: Option<Vec<u8>>,
    /// How many closes, stops and calls of stores and catalogs will still report their end.
    expected: usize,
    /// The node is closed: only what is expected will follow.
    ended: bool,
    /// The delivery thread knows that nothing more will follow.
    gone: bool,
}

impl Deliveries {
    /// Reports that a call is done.
    pub fn complete(&self, token: i32, result: Result<Completion>) {
        self.report(token, result.as_ref(), write_completion);
    }

    /// Reports that all proposals of a batch are done.
    pub fn complete_batch(&self, token: i32, results: &[Result<Completion>]) {
        self.report(token, Ok(results), |writer, results| {
            for result in results {
                writer.byte(u8::from(result.is_ok()));
                match result {
                    Ok(completion) => write_completion(writer, completion),
                    Err(error) => error::write(writer, error),
                }
            }
        });
    }

    /// Reports that a backup is done.
    pub fn complete_backup(&self, token: i32, result: Result<Backup>) {
        self.report(token, result.as_ref(), backups::write);
    }

    /// Announces that a close, a stop or a call of a store will report its end. Returns false if it
    /// could not be delivered, because the node is closed.
    pub fn expect_done(&self) -> bool {
        let mut state = self.state.lock();
        state.expected += usize::from(!state.gone);
        !state.gone
    }

    /// Reports the end of a close or a stop that was announced.
    pub fn done(&self, token: i32, result: Result<()>) {
        self.done_with(token, result.map(|()| Vec::new()));
    }

    /// Reports the end of a store's call that was announced, with its encoded result.
    pub fn done_with(&self, token: i32, result: Result<Vec<u8>>) {
        self.report(token, result.as_deref(), Writer::raw);
        self.withdraw();
    }

    /// Submits a call that may end after its node has closed. If this fails, no delivery follows.
    pub fn submit<T: Send + 'static>(
        self: &Arc<Self>,
        token: i32,
        call: Pending<'_, T>,
        write: fn(&mut Writer, &T),
    ) -> Result<()> {
        if !self.expect_done() {
            return Err(Error::rejected(Code::Closed, "the node is closed"));
        }
        let deliveries = self.clone();
        let done = move |result: Result<T>| {
            deliveries.report(token, result.as_ref(), write);
            deliveries.withdraw();
        };
        call.on_complete_quick(done).inspect_err(|_| self.withdraw())
    }

    /// Takes back an announcement.
    pub fn withdraw(&self) {
        let mut state = self.state.lock();
        state.expected -= 1;
        if state.ended {
            // The delivery thread may be waiting for nothing else.
            self.wake();
        }
    }

    pub fn event(&self, write: impl FnOnce(&mut Writer)) {
        self.push(EVENT, write);
    }

    /// Ends the queue after the deliveries that are expected.
    pub fn end(&self) {
        self.state.lock().ended = true;
        self.wake();
    }

    fn wake(&self) {
        self.chunks.merge(|newest| newest.is_none().then(Vec::new));
    }

    fn report<T>(&self, token: i32, result: Result<T, &Error>, write: impl FnOnce(&mut Writer, T)) {
        self.push(if result.is_ok() { RESULT } else { FAILED }, |writer| {
            writer.int(token);
            match result {
                Ok(value) => write(writer, value),
                Err(error) => error::write(writer, error),
            }
        });
    }

    fn push(&self, kind: u8, write: impl FnOnce(&mut Writer)) {
        self.chunks.merge(|newest| {
            let mut fresh = None;
            let chunk = match newest {
                Some(chunk) if chunk.len() < CHUNK_BYTES => chunk,
                _ => fresh.insert(Vec::with_capacity(FIRST_BYTES)),
            };
            let mut writer = Writer::append_to(std::mem::take(chunk));
            let length_at = writer.len();
            writer.int(0);
            writer.byte(kind);
            write(&mut writer);
            let length = writer.len() - length_at - size_of::<i32>();
            writer.set_int(length_at, length as i32);
            *chunk = writer.finish();
            fresh
        });
    }

    /// Waits for the next chunk. Returns `None` when there will be no more.
    fn take(&self) -> Option<Vec<u8>> {
        loop {
            let mut state = self.state.lock();
            match state.retry.take().or_else(|| self.chunks.pop()) {
                Some(chunk) if chunk.is_empty() => continue,
                Some(chunk) => return Some(chunk),
                None if state.ended && state.expected == 0 => {
                    state.gone = true;
                    return None;
                }
                None => {}
            }
            drop(state);
            self.chunks.wait(None);
        }
    }
}

fn write_completion(writer: &mut Writer, completion: &Completion) {
    writer.long(completion.index);
    writer.long(completion.term);
    writer.bytes(&completion.result);
}

/// Blocks until there is something to deliver. Returns null when there will be nothing more.
/// Java owns the chunk until it calls `release`.
#[no_mangle]
pub extern "system" fn Java_io_libraft_Deliveries_take<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
) -> JByteBuffer<'local> {
    boundary::run(env, |env| {
        // SAFETY: the delivery thread owns the pointer until it has called `free`.
        let deliveries: &Arc<Deliveries> = unsafe { boundary::borrow(pointer) };
        let Some(chunk) = deliveries.take() else { return Ok(JByteBuffer::default()) };
        let chunk = Box::into_raw(chunk.into_boxed_slice());
        // SAFETY: the memory stays valid until `release`, and only Java uses it.
        unsafe { boundary::new_buffer(env, chunk) }.inspect_err(|_| {
            // SAFETY: there is no buffer, so the box is still ours.
            deliveries.state.lock().retry = Some(unsafe { Box::from_raw(chunk) }.into_vec());
        })
    })
}

/// Frees a chunk that `take` returned.
#[no_mangle]
pub extern "system" fn Java_io_libraft_Deliveries_release<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    chunk: JByteBuffer<'local>,
) {
    boundary::run(env, |env| {
        let start = env.get_direct_buffer_address(&chunk)?;
        let length = env.get_direct_buffer_capacity(&chunk)?;
        // SAFETY: this is the box that `take` gave up. Java calls this once, and reads no more.
        drop(unsafe { Box::from_raw(std::ptr::slice_from_raw_parts_mut(start, length)) });
        Ok(())
    });
}

/// Releases the delivery thread's reference to the queue.
#[no_mangle]
pub extern "system" fn Java_io_libraft_Deliveries_free<'local>(
    _env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
) {
    // SAFETY: the delivery thread calls this once, at its end.
    drop(unsafe { boundary::take_back::<Arc<Deliveries>>(pointer) });
}
