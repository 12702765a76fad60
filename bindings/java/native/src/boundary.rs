//! The methods of `Native.java`. They return errors and panics as values, and throw only what the
//! JVM does, for example when it has no memory for an array.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use jni::errors::ThrowRuntimeExAndDefault;
use jni::objects::{JByteArray, JClass, JObject};
use jni::{Env, EnvUnowned};
use libraft::logging::with_log_origin;
use libraft::{Code, Error, Result};

use crate::array::{new_array, read_array, read_region};
use crate::callback::Callback;
use crate::completions::Completions;
use crate::encoding::{Writer, decode};
use crate::{attach, calls, handles};

/// A larger buffer is not kept for the next proposal of a thread.
const KEPT_BYTES: usize = 256 << 10;

thread_local! {
    /// A buffer for payloads on their way from Java's heap to the library.
    static PAYLOAD: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

#[unsafe(no_mangle)]
pub extern "system" fn Java_io_libraft_Native_invoke<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    log_origin: i64,
    call: JByteArray<'local>,
) -> JByteArray<'local> {
    answer(env, |env, out| {
        let call = decode(read_array(env, &call).map_err(of_jni)?)?;
        out.value(with_log_origin(log_origin as u64, || calls::invoke(call))?)
    })
}

#[unsafe(no_mangle)]
pub extern "system" fn Java_io_libraft_Native_propose<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    queue: i64,
    token: i32,
    group: i64,
    timeout_ms: i64,
    array: JByteArray<'local>,
    length: i32,
    count: i32,
) -> JByteArray<'local> {
    answer(env, |env, _| {
        let queue = handles::get::<Completions>(queue)?;
        let group = handles::get(group)?;
        let timeout = match timeout_ms {
            i64::MAX => Some(Duration::MAX),
            ms => u64::try_from(ms).ok().map(Duration::from_millis),
        };
        PAYLOAD.with_borrow_mut(|payload| {
            payload.resize(length as usize, 0);
            read_region(env, &array, 0, payload).map_err(of_jni)?;
            let accepted = match usize::try_from(count) {
                Ok(count) => queue.propose_batch(token, &group, timeout, payload, count),
                Err(_) => queue.propose(token, &group, timeout, payload),
            };
            if payload.capacity() > KEPT_BYTES {
                *payload = Vec::new();
            }
            accepted.inspect_err(|error| group.report(error))
        })
    })
}

#[unsafe(no_mangle)]
pub extern "system" fn Java_io_libraft_Native_take<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    queue: i64,
    wait_ms: i64,
) -> JByteArray<'local> {
    answer(env, |_, out| {
        handles::get::<Completions>(queue)?.take(Duration::from_millis(wait_ms as u64), out);
        Ok(())
    })
}

#[unsafe(no_mangle)]
pub extern "system" fn Java_io_libraft_Native_register<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    callback: JObject<'local>,
    is_weak: bool,
) -> JByteArray<'local> {
    answer(env, |env, out| {
        out.value(Callback::new(env, &callback, is_weak).map_err(of_jni)?.into())
    })
}

#[unsafe(no_mangle)]
pub extern "system" fn Java_io_libraft_Native_isLibraryThread<'local>(
    _env: EnvUnowned<'local>,
    _class: JClass<'local>,
) -> bool {
    attach::is_library_thread()
}

/// Returns what `body` writes, null if that is nothing, or its error.
fn answer<'local>(
    mut env: EnvUnowned<'local>,
    body: impl FnOnce(&mut Env<'local>, &mut Writer) -> Result<()>,
) -> JByteArray<'local> {
    let outcome = env.with_env(|env| {
        let mut out = Writer::default();
        out.or_failure(|out| {
            catch_unwind(AssertUnwindSafe(|| body(env, out))).unwrap_or_else(|_| {
                let message = "a panic in the native half of libraft: please report it";
                Err(Error::unknown(Code::Panicked, message))
            })
        });
        match out.written() {
            [] => Ok(JByteArray::default()),
            _ if env.exception_check() => Err(jni::errors::Error::JavaException),
            bytes => new_array(env, bytes),
        }
    });
    outcome.resolve::<ThrowRuntimeExAndDefault>()
}

fn of_jni(error: jni::errors::Error) -> Error {
    Error::rejected(Code::Internal, format!("a call of the JVM failed: {error}"))
}
