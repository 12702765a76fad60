//! Storages: those that the program writes in Java, and the ready-made one, which Java programs use
//! through `DirectoryStorage.java`.
//!
//! In both directions there is one call: `byte[] call(int what, byte[] name, byte[] content)`. Its
//! answer is that of a native method (see [`boundary`]), but an error from Java is only a code and
//! a text.

use std::sync::Arc;

use jni::objects::{JByteArray, JClass, JObject, JObjectArray};
use jni::sys::jvalue;
use jni::{jni_sig, jni_str, Env, EnvUnowned};
use libraft::lock::Mutex;
use libraft::snapshot::DirectoryStorage;
use libraft::{Cancellation, Code, Error, Result, Storage};

use crate::attach;
use crate::boundary::{self, answer, FAILED};
use crate::flat::{unknown, Reader};
use crate::java_object::{new_array, JavaObject};
use crate::owned;

// The calls, as in `StorageBridge.java`.
const PUT: i32 = 1;
const GET: i32 = 2;
const REMOVE: i32 = 3;
const LIST: i32 = 4;
const SYNC: i32 = 5;

/// The storage behind a `StorageBridge`.
pub fn from_bridge(env: &mut Env, bridge: &JObject) -> jni::errors::Result<Arc<dyn Storage>> {
    let pointer = env.call_method(bridge, jni_str!("pointer"), jni_sig!("()J"), &[])?.j()?;
    if pointer == 0 {
        return Ok(Arc::new(Bridge(JavaObject::new(env, bridge, &jni_sig!("(I[B[B)[B"))?)));
    }
    // No need to go through Java.
    // SAFETY: the bridge refers to the `DirectoryStorage` that owns the pointer.
    let storage: &Arc<DirectoryStorage> = unsafe { boundary::borrow(pointer) };
    Ok(storage.clone())
}

/// A storage that is written in Java.
struct Bridge(JavaObject);

impl Bridge {
    /// Returns the answer, or nothing if Java returned null.
    fn call(&self, what: i32, name: &str, content: &[u8]) -> Result<Vec<u8>> {
        let answer = attach::with_env(|env| {
            let name = new_array(env, name.as_bytes())?;
            let content = new_array(env, content)?;
            let arguments =
                [jvalue { i: what }, jvalue { l: name.as_raw() }, jvalue { l: content.as_raw() }];
            // SAFETY: `from_bridge` names these types.
            unsafe { self.0.call(env, &arguments) }
        });
        let answer = answer.map_err(|error| {
            Error::rejected(Code::Io, format!("the storage could not be called: {error}"))
        })?;
        let answer = answer.unwrap_or_default();
        if answer.first() == Some(&FAILED) {
            let mut reader = Reader::new(&answer[1..]);
            let code = Code::from_number(reader.int()?).unwrap_or(Code::Io);
            return Err(Error::rejected(code, reader.text()?));
        }
        Ok(answer)
    }
}

impl Storage for Bridge {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.call(PUT, name, content).map(drop)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let answer = self.call(GET, name, &[])?;
        let Some((_, found)) = answer.split_first() else { return Ok(false) };
        content.clear();
        content.extend_from_slice(found);
        Ok(true)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.call(REMOVE, name, &[]).map(drop)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        let answer = self.call(LIST, prefix, &[])?;
        let mut reader = Reader::new(answer.get(1..).unwrap_or_default());
        let mut names = Vec::new();
        while !reader.is_empty() {
            names.push(reader.text()?);
        }
        Ok(names)
    }

    fn sync(&self) -> Result<()> {
        self.call(SYNC, "", &[]).map(drop)
    }
}

/// The storages in the options of a node or a group.
///
/// The core keeps the options as long as Java has an object of the node or group. If they referred
/// to a storage in Java for so long, that would keep its class loader in memory, and with it this
/// very object. So the references are released when the node or group has ended.
#[derive(Default)]
pub struct OptionStorages(Vec<Arc<OptionStorage>>);

impl OptionStorages {
    /// The storages behind a `StorageBridge[]`.
    pub fn new(env: &mut Env, bridges: &JObjectArray) -> jni::errors::Result<OptionStorages> {
        let mut storages = OptionStorages::default();
        for position in 0..bridges.len(env)? {
            let bridge = bridges.get_element(env, position)?;
            let storage = Mutex::new(Some(from_bridge(env, &bridge)?));
            storages.0.push(Arc::new(OptionStorage(storage)));
        }
        Ok(storages)
    }

    /// For the options.
    pub fn shared(&self) -> Vec<Arc<dyn Storage>> {
        self.0.iter().map(|storage| storage.clone() as Arc<dyn Storage>).collect()
    }

    pub fn release(&self) {
        for storage in &self.0 {
            let storage = storage.0.lock().take();
            // Without the lock, because this calls Java.
            drop(storage);
        }
    }
}

impl Drop for OptionStorages {
    fn drop(&mut self) {
        self.release();
    }
}

/// A storage until it is released.
struct OptionStorage(Mutex<Option<Arc<dyn Storage>>>);

impl OptionStorage {
    fn get(&self) -> Result<Arc<dyn Storage>> {
        let storage = self.0.lock().clone();
        storage.ok_or_else(|| Error::rejected(Code::Closed, "the node or group has ended"))
    }
}

impl Storage for OptionStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.get()?.put(name, content)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        self.get()?.get(name, content)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.get()?.remove(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        self.get()?.list(prefix)
    }

    fn sync(&self) -> Result<()> {
        self.get()?.sync()
    }

    fn display(&self, name: &str) -> String {
        self.get().map_or_else(|_| name.to_string(), |storage| storage.display(name))
    }
}

/// Returns 1 if the storage call on this thread was cancelled.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_isStorageCallCancelled<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
) -> i32 {
    boundary::run(env, |_| Ok(Cancellation::of_storage_call().is_cancelled().into()))
}

/// Answers with the pointer of the ready-made storage in a directory.
#[no_mangle]
pub extern "system" fn Java_io_libraft_DirectoryStorage_open<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    path: JByteArray<'local>,
) -> JByteArray<'local> {
    answer(env, |env| {
        let path = boundary::read_array(env, &path)?;
        let path = Reader::new(&path).path()?;
        let storage = DirectoryStorage::at(path)?;
        let mut data = boundary::data();
        data.long(boundary::into_pointer(Arc::new(storage)));
        Ok(Some(data))
    })
}

/// Makes the Java object the owner of the storage.
#[no_mangle]
pub extern "system" fn Java_io_libraft_DirectoryStorage_own<'local>(
    env: EnvUnowned<'local>,
    this: JObject<'local>,
    pointer: i64,
) {
    // SAFETY: the object calls this once, in its constructor, before any other code knows the
    // pointer.
    boundary::run(env, |env| unsafe { owned::give::<Arc<DirectoryStorage>>(env, &this, pointer) });
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_DirectoryStorage_call<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    what: i32,
    name: JByteArray<'local>,
    content: JByteArray<'local>,
) -> JByteArray<'local> {
    answer(env, |env| {
        // SAFETY: the caller is the object that owns the pointer.
        let storage: &Arc<DirectoryStorage> = unsafe { boundary::borrow(pointer) };
        let name = boundary::read_array(env, &name)?;
        let name = Reader::new(&name).text()?;
        let mut content = boundary::read_array(env, &content)?;
        let mut data = boundary::data();
        match what {
            PUT => storage.put(&name, &content)?,
            GET if !storage.get(&name, &mut content)? => return Ok(None),
            GET => data.raw(&content),
            REMOVE => storage.remove(&name)?,
            LIST => storage.list(&name)?.iter().for_each(|name| data.text(name)),
            SYNC => storage.sync()?,
            other => return Err(unknown("call of a storage", other as u8).into()),
        }
        Ok(Some(data))
    })
}
