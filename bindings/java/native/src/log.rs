//! Passes the library's log records to `System.Logger`. Each class loader that has open nodes has a
//! bounded queue, from which a thread of Java takes the records.
//!
//! The library has one log listener for the whole process, which the applications of a container
//! share. Each application gets the records of its own nodes, and those that belong to no node in
//! particular.

use std::sync::Arc;

use jni::objects::{JByteArray, JClass};
use jni::EnvUnowned;
use libraft::logging::LogLevel;
use libraft::{Code, Error};
use libraft_shared::LogQueue;

use crate::boundary::{self, answer};
use crate::flat::Writer;

/// Answers with the pointer of a new queue, which gets no records yet.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeLog_open<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
) -> JByteArray<'local> {
    answer(env, |_| {
        let mut data = boundary::data();
        data.long(boundary::into_pointer(LogQueue::new(())));
        Ok(Some(data))
    })
}

/// Passes records of `level`, a number of the core, and of more severe ones to the queue.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeLog_listen<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
    level: i32,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: `LogThread` calls this only before it has called `end`.
        let records: &Arc<LogQueue> = unsafe { boundary::borrow(pointer) };
        let level = LogLevel::from_number(level)
            .ok_or_else(|| Error::rejected(Code::InvalidArgument, "there is no such level"))?;
        records.set_level(level)?;
        Ok(None)
    })
}

/// Blocks until there are records. Returns the level, the part of the library and the message of
/// each. Returns null when there will be no more.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeLog_take<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    boundary::run(env, |env| {
        // SAFETY: the log thread calls this, and `free` only after it.
        let records: &Arc<LogQueue> = unsafe { boundary::borrow(pointer) };
        if !records.wait() {
            return Ok(JByteArray::default());
        }
        let mut writer = Writer::default();
        for record in records.take() {
            writer.int(record.level as i32);
            writer.text(record.target);
            writer.text(&record.message);
        }
        boundary::new_array(env, &writer.finish())
    })
}

/// Ends the queue. The records that are waiting can still be taken.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeLog_end<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
) -> JByteArray<'local> {
    answer(env, |_| {
        // SAFETY: the log thread calls `free` only after this function has ended the queue.
        let records: Arc<LogQueue> = unsafe { boundary::borrow::<Arc<LogQueue>>(pointer) }.clone();
        records.close();
        Ok(None)
    })
}

/// Releases the queue.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeLog_free<'local>(
    _env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
) {
    // SAFETY: called once, when `take` has answered null, or before any thread knew the pointer.
    drop(unsafe { boundary::take_back::<Arc<LogQueue>>(pointer) });
}
