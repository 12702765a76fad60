//! Calls a storage of the program through `StorageBridge.java`.

use libraft::{Bytes, Code, Error, OBJECT_BYTES_MAX, Result, Storage};
use libraft_shared::Value;

use crate::callback::Callback;
use crate::encoding::read;

// The kinds of calls.
const PUT: i32 = 1;
const GET: i32 = 2;
const REMOVE: i32 = 3;
const LIST: i32 = 4;
const SYNC: i32 = 5;

pub struct JavaStorage(pub Callback);

impl Storage for JavaStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        let content = Value::Bytes(Bytes::copy_from_slice(content));
        self.0.call(PUT, [Value::Text(name.into()), content]).map(drop)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let Value::Bytes(found) = self.0.call(GET, [Value::Text(name.into())])? else {
            return Ok(false);
        };
        if found.len() > OBJECT_BYTES_MAX {
            let message = format!("{name} in the storage is damaged: it has {} bytes", found.len());
            return Err(Error::rejected(Code::Corrupted, message));
        }
        found[..].clone_into(content);
        Ok(true)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.0.call(REMOVE, [Value::Text(name.into())]).map(drop)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        read("names", self.0.call(LIST, [Value::Text(prefix.into())])?)
    }

    fn sync(&self) -> Result<()> {
        self.0.call(SYNC, []).map(drop)
    }
}
