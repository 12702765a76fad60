//! Connections that the program supplies: see `ConnectorBridge.java`.

use std::io;
use std::sync::Arc;

use jni::objects::{JByteArray, JClass, JObject};
use jni::sys::jvalue;
use jni::{jni_sig, jni_str, Env, EnvUnowned};
use libraft::lock::Mutex;
use libraft::os::socket::{self, OwnedSocket};
use libraft::{Code, Connector, Error, NodeId};

use crate::attach;
use crate::boundary::{self, answer, FAILED};
use crate::flat::Reader;
use crate::java_object::{new_array, JavaObject};
use crate::node::JavaNode;

const CLOSED: &str = "the channel is closed";

/// The program's connector until it is released, for the reason that `OptionStorages` gives.
pub struct JavaConnector(Mutex<Option<Arc<JavaObject>>>);

impl JavaConnector {
    /// The connector behind a `ConnectorBridge`, unless that is null.
    pub fn new(env: &mut Env, bridge: &JObject) -> jni::errors::Result<Option<Arc<JavaConnector>>> {
        if bridge.is_null() {
            return Ok(None);
        }
        let bridge = Arc::new(JavaObject::new(env, bridge, &jni_sig!("(J[B)[B"))?);
        Ok(Some(Arc::new(JavaConnector(Mutex::new(Some(bridge))))))
    }

    pub fn release(&self) {
        let bridge = self.0.lock().take();
        // Without the lock, because this calls Java.
        drop(bridge);
    }
}

impl Connector for JavaConnector {
    fn connect(&self, node_id: NodeId, address: &str) -> io::Result<OwnedSocket> {
        let bridge = self.0.lock().clone().ok_or_else(|| io::Error::other("the node is closed"))?;
        let answer = attach::with_env(|env| {
            let address = new_array(env, address.as_bytes())?;
            let arguments = [jvalue { j: node_id as i64 }, jvalue { l: address.as_raw() }];
            // SAFETY: `new` names these types.
            unsafe { bridge.call(env, &arguments) }
        });
        let answer = answer.map_err(|error| io::Error::other(error.to_string()))?;
        let mut reader = Reader::new(answer.as_deref().unwrap_or_default());
        if reader.byte().map_err(io::Error::other)? == FAILED {
            return Err(io::Error::other(reader.text().map_err(io::Error::other)?));
        }
        let descriptor = reader.int().map_err(io::Error::other)?;
        // SAFETY: the bridge has it from `duplicate`, and gives it to nobody else.
        unsafe { socket::from_number(descriptor) }.ok_or_else(|| io::Error::other(CLOSED))
    }
}

/// Answers with a new descriptor for the connection of one of the JDK's socket channels. The JDK
/// has no documented way to get one, but JNI may call the methods of any class.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_duplicate<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    channel: JObject<'local>,
) -> JByteArray<'local> {
    answer(env, |env| {
        let own = env.call_method(&channel, jni_str!("getFDVal"), jni_sig!("()I"), &[])?.i()?;
        // SAFETY: a channel counts as closed before it closes its descriptor, so the duplicate is
        // used only if `own` was still the channel's.
        let duplicate = unsafe { socket::duplicate(own) };
        if !env.call_method(&channel, jni_str!("isOpen"), jni_sig!("()Z"), &[])?.z()? {
            return Err(Error::rejected(Code::InvalidArgument, CLOSED).into());
        }
        let failed = |error| Error::of_system("the channel cannot be taken over", &error);
        let mut data = boundary::data();
        data.int(socket::into_number(duplicate.map_err(failed)?));
        Ok(Some(data))
    })
}

/// Takes the ownership of `descriptor`.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_accept<'local>(
    env: EnvUnowned<'local>,
    _this: JObject<'local>,
    pointer: i64,
    descriptor: i32,
    already_read: JByteArray<'local>,
) -> JByteArray<'local> {
    // SAFETY: the caller has it from `duplicate`, and gives it to nobody else.
    let socket = unsafe { socket::from_number(descriptor) };
    answer(env, |env| {
        let socket = socket.ok_or_else(|| Error::rejected(Code::InvalidArgument, CLOSED))?;
        if already_read.is_null() {
            return Err(Error::rejected(Code::InvalidArgument, "alreadyRead is null").into());
        }
        // SAFETY: the caller is the object that owns the pointer.
        let java: &JavaNode = unsafe { boundary::borrow(pointer) };
        java.node.accept(socket, &boundary::read_array(env, &already_read)?)?;
        Ok(None)
    })
}
