//! A storage in JavaScript. The library calls it on threads that may block.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use bytes::Bytes;
use libraft::{Cancellation, Code, Error, Result, Storage};
use libraft_shared::Value;

use crate::request::{Host, Waiter};
use crate::value::Js;

/// How often a call checks whether it was cancelled.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub struct JsStorage(pub Arc<Host>);

impl JsStorage {
    /// Waits for the answer even after a cancellation: until then, the object may still change.
    fn call(&self, method: &'static str, name: &str, content: Value) -> Result<Js> {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let key = Value::Number(NEXT.fetch_add(1, Ordering::Relaxed).into());
        let (sender, answer) = mpsc::channel();
        let arguments = vec![key.clone(), Value::Text(name.into()), content];
        self.0.ask(method, arguments, Waiter::Storage(sender));
        while !Cancellation::of_storage_call().is_cancelled() {
            match answer.recv_timeout(POLL_INTERVAL) {
                Ok(result) => return result,
                Err(RecvTimeoutError::Timeout) => (),
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        self.0.ask("cancel", vec![key], Waiter::None);
        let ended = |_| Error::rejected(Code::Closed, "the JavaScript environment has ended");
        answer.recv().map_err(ended)?
    }
}

impl Storage for JsStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.call("put", name, Value::Bytes(Bytes::copy_from_slice(content))).map(drop)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let Js(Value::Bytes(found)) = self.call("get", name, Value::Nothing)? else {
            return Ok(false);
        };
        *content = found.into();
        Ok(true)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.call("remove", name, Value::Nothing).map(drop)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        self.call("list", prefix, Value::Nothing)?.read("names")
    }

    fn sync(&self) -> Result<()> {
        self.call("sync", "", Value::Nothing).map(drop)
    }
}
