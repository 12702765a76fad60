//! The queue of a node's completions and events for Java. The node's delivery thread, which is a
//! thread of Java, takes many of them at once.
//!
//! The queue is bounded: the Java half limits the pending calls, and counts a call until its future
//! is completed. [`crate::events`] limits the events.

use std::ops::Range;
use std::sync::Arc;

use jni::objects::{JByteArray, JClass};
use jni::EnvUnowned;
use libraft::lock::Mutex;
use libraft::{Backup, Completion, Result};
use libraft_delivery::Queue;

use crate::backups;
use crate::boundary;
use crate::error;
use crate::flat::Writer;

// The kinds of deliveries, as in `Deliveries.java`.
const APPLIED: u8 = 0;
const FAILED: u8 = 1;
const BATCH: u8 = 2;
const DONE: u8 = 3;
const EVENT: u8 = 4;
const RESULT: u8 = 5;
const OUT_OF_MEMORY: u8 = 6;

/// A chunk that has this size takes no more deliveries. Java gets chunks, and never part of a
/// delivery.
const CHUNK_BYTES: usize = 1 << 20;
/// The results in a chunk are given up after this many attempts to allocate it in Java. The
/// deliveries behind it may be what frees the memory.
const ATTEMPTS_MAX: u32 = 20;
/// The same for the chunks that have waited behind such a chunk.
const ATTEMPTS_IN_SHORTAGE_MAX: u32 = 2;
/// Results that are smaller are given up last.
const LARGE_RESULT_BYTES: usize = 1 << 10;
/// A larger buffer is not kept for the next chunk.
const SPARE_BYTES: usize = 2 << 20;

#[derive(Default)]
pub struct Deliveries {
    chunks: Queue<Chunk>,
    /// An empty buffer for the next chunk. Locked inside the lock of `chunks`.
    spare: Mutex<Vec<u8>>,
    /// Locked outside the lock of `chunks`.
    state: Mutex<State>,
}

#[derive(Default)]
struct Chunk {
    bytes: Vec<u8>,
    /// The token of each `RESULT` that may be given up, and where that delivery is in `bytes`.
    results: Vec<(i32, Range<usize>)>,
}

#[derive(Default)]
struct State {
    /// A chunk that Java could not take. It comes before all others.
    retry: Option<Chunk>,
    /// How often in a row it could not.
    failed_attempts: u32,
    /// Results were given up, and the queue has not been empty since.
    is_short: bool,
    /// How many closes, stops and calls of stores will still report their end.
    expected: usize,
    /// The node is closed: only what is expected will follow.
    ended: bool,
    /// The delivery thread knows that nothing more will follow.
    gone: bool,
}

impl Deliveries {
    /// Reports that a call is done.
    pub fn complete(&self, token: i32, result: Result<Completion>) {
        self.push(|writer| match &result {
            Ok(completion) => {
                writer.byte(APPLIED);
                writer.int(token);
                write_completion(writer, completion);
            }
            Err(error) => {
                writer.byte(FAILED);
                writer.int(token);
                error::write(writer, error);
            }
        });
    }

    /// Reports that all proposals of a batch are done.
    pub fn complete_batch(&self, token: i32, results: &[Result<Completion>]) {
        self.push(|writer| {
            writer.byte(BATCH);
            writer.int(token);
            let length_at = writer.len();
            writer.int(0);
            for result in results {
                writer.byte(u8::from(result.is_ok()));
                match result {
                    Ok(completion) => write_completion(writer, completion),
                    Err(error) => error::write(writer, error),
                }
            }
            let length = writer.len() - length_at - 4;
            writer.set_int(length_at, length as i32);
        });
    }

    /// Reports that a backup is done.
    pub fn complete_backup(&self, token: i32, result: Result<Backup>) {
        self.push(|writer| match &result {
            Ok(backup) => {
                writer.byte(DONE);
                writer.int(token);
                backups::write(writer, backup);
            }
            Err(error) => {
                writer.byte(FAILED);
                writer.int(token);
                error::write(writer, error);
            }
        });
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
        let mut state = self.state.lock();
        state.expected -= 1;
        self.push(|writer| match &result {
            Ok(()) => {
                writer.byte(DONE);
                writer.int(token);
            }
            Err(error) => {
                writer.byte(FAILED);
                writer.int(token);
                error::write(writer, error);
            }
        });
    }

    /// Reports the end of a store's call that was announced, with its encoded result.
    pub fn done_with(&self, token: i32, result: Result<Vec<u8>>, is_expendable: bool) {
        let data = match result {
            Ok(data) => data,
            Err(error) => return self.done(token, Err(error)),
        };
        self.push_result(is_expendable.then_some((token, data.len())), |writer| {
            writer.byte(RESULT);
            writer.int(token);
            writer.bytes(&data);
        });
        self.withdraw();
    }

    /// Takes back an announcement.
    pub fn withdraw(&self) {
        let mut state = self.state.lock();
        state.expected -= 1;
        if state.ended {
            // The delivery thread may be waiting for nothing else.
            self.push(|_| ());
        }
    }

    pub fn event(&self, write: impl FnOnce(&mut Writer)) {
        self.push(|writer| {
            writer.byte(EVENT);
            write(writer);
        });
    }

    /// Ends the queue after the deliveries that are expected.
    pub fn end(&self) {
        self.state.lock().ended = true;
        // An empty chunk wakes the delivery thread.
        self.push(|_| ());
    }

    fn push(&self, write: impl FnOnce(&mut Writer)) {
        self.push_result(None, write);
    }

    /// `result` has the token and the size of a `RESULT` that may be given up. One that fills a
    /// chunk gets its own.
    fn push_result(&self, result: Option<(i32, usize)>, write: impl FnOnce(&mut Writer)) {
        let bytes = result.map_or(0, |(_, bytes)| bytes);
        self.chunks.merge(|newest| {
            let mut fresh = None;
            let chunk = match newest {
                Some(chunk) if chunk.bytes.len().max(bytes) < CHUNK_BYTES => chunk,
                _ => fresh.insert(Chunk {
                    bytes: std::mem::take(&mut *self.spare.lock()),
                    results: Vec::new(),
                }),
            };
            let start = chunk.bytes.len();
            let mut writer = Writer::append_to(std::mem::take(&mut chunk.bytes));
            write(&mut writer);
            chunk.bytes = writer.finish();
            chunk.results.extend(result.map(|(token, _)| (token, start..chunk.bytes.len())));
            fresh
        });
    }

    /// Waits for the next chunk. Returns `None` when there will be no more.
    fn take(&self) -> Option<Chunk> {
        loop {
            let mut state = self.state.lock();
            match state.retry.take().or_else(|| self.chunks.pop()) {
                Some(chunk) if chunk.bytes.is_empty() => continue,
                Some(chunk) => return Some(chunk),
                None if state.ended && state.expected == 0 => {
                    state.gone = true;
                    return None;
                }
                None => state.is_short = false,
            }
            drop(state);
            self.chunks.wait(None);
        }
    }

    /// Puts back a chunk that Java could not take.
    fn put_back(&self, mut chunk: Chunk) {
        let mut state = self.state.lock();
        state.failed_attempts += 1;
        let attempts_max = if state.is_short { ATTEMPTS_IN_SHORTAGE_MAX } else { ATTEMPTS_MAX };
        if state.failed_attempts >= attempts_max {
            (chunk, state.failed_attempts, state.is_short) = (chunk.without_results(), 0, true);
        }
        state.retry = Some(chunk);
    }

    /// Keeps the buffer of a chunk that Java has taken, for later use.
    fn recycle(&self, mut chunk: Vec<u8>) {
        self.state.lock().failed_attempts = 0;
        if chunk.capacity() <= SPARE_BYTES {
            chunk.clear();
            *self.spare.lock() = chunk;
        }
    }
}

impl Chunk {
    /// Replaces the large results by `OUT_OF_MEMORY`, or all results if none is large.
    fn without_results(self) -> Chunk {
        let has_large = self.results.iter().any(|(_, at)| at.len() >= LARGE_RESULT_BYTES);
        let (mut rest, mut copied) = (Chunk::default(), 0);
        for (token, at) in self.results {
            rest.bytes.extend_from_slice(&self.bytes[copied..at.start]);
            copied = at.end;
            if has_large && at.len() < LARGE_RESULT_BYTES {
                rest.results.push((token, rest.bytes.len()..rest.bytes.len() + at.len()));
                rest.bytes.extend_from_slice(&self.bytes[at]);
            } else {
                let mut writer = Writer::append_to(rest.bytes);
                writer.byte(OUT_OF_MEMORY);
                writer.int(token);
                rest.bytes = writer.finish();
            }
        }
        rest.bytes.extend_from_slice(&self.bytes[copied..]);
        rest
    }
}

fn write_completion(writer: &mut Writer, completion: &Completion) {
    writer.long(completion.index);
    writer.long(completion.term);
    writer.bytes(&completion.result);
}

/// Blocks until there is something to deliver. Returns null when there will be nothing more.
#[no_mangle]
pub extern "system" fn Java_io_libraft_Deliveries_take<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    boundary::run(env, |env| {
        // SAFETY: the delivery thread owns the pointer until it has called `free`.
        let deliveries: &Arc<Deliveries> = unsafe { boundary::borrow(pointer) };
        let Some(chunk) = deliveries.take() else { return Ok(JByteArray::default()) };
        match boundary::new_array(env, &chunk.bytes) {
            Ok(array) => {
                deliveries.recycle(chunk.bytes);
                Ok(array)
            }
            Err(error) => {
                // Java has no memory for the chunk now. The calls in it must complete later.
                deliveries.put_back(chunk);
                Err(error)
            }
        }
    })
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
