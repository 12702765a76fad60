//! Calls the objects of Java that the library holds: the bridges to state machines, storages and
//! connectors. Each has one method for all calls, `call`, which returns a `byte[]`.

use jni::ids::JMethodID;
use jni::objects::{JByteArray, JObject};
use jni::refs::Global;
use jni::signature::{MethodSignature, ReturnType};
use jni::sys::jvalue;
use jni::{jni_str, Env};

use crate::{attach, boundary};

pub struct JavaObject {
    object: Global<JObject<'static>>,
    call: JMethodID,
}

impl JavaObject {
    /// `signature` is that of the method `call`.
    pub fn new(
        env: &mut Env,
        object: &JObject,
        signature: &MethodSignature,
    ) -> jni::errors::Result<JavaObject> {
        let class = env.get_object_class(object)?;
        let call = env.get_method_id(class, jni_str!("call"), signature)?;
        Ok(JavaObject { object: env.new_global_ref(object)?, call })
    }

    /// Calls the method. Returns `None` if it returns null. An exception is cleared, and returned
    /// as the error.
    ///
    /// # Safety
    /// The arguments have the types of the signature.
    pub unsafe fn call(
        &self,
        env: &mut Env,
        arguments: &[jvalue],
    ) -> jni::errors::Result<Option<Vec<u8>>> {
        // SAFETY: the method was looked up in the object's class, and returns a `byte[]`. The
        // caller guarantees the rest.
        let answer = unsafe {
            env.call_method_unchecked(&self.object, self.call, ReturnType::Array, arguments)
        };
        let answer = caught(env, answer)?.l()?;
        if answer.is_null() {
            return Ok(None);
        }
        // SAFETY: the method returns a `byte[]`; the reference belongs to this frame and is not
        // used otherwise.
        let answer = unsafe { JByteArray::from_raw(env, answer.into_raw()) };
        boundary::read_array(env, &answer).map(Some)
    }
}

impl Drop for JavaObject {
    fn drop(&mut self) {
        // Deleting the reference needs an attached thread. The `jni` crate would attach it in a way
        // that keeps the JVM alive.
        let _ = attach::with_env(|_| Ok(()));
    }
}

/// A new array for a call of a Java object.
pub fn new_array<'local>(
    env: &mut Env<'local>,
    bytes: &[u8],
) -> jni::errors::Result<JByteArray<'local>> {
    let array = boundary::new_array(env, bytes);
    caught(env, array)
}

/// Clears a pending exception, and returns it as the error. Otherwise the next call into Java would
/// fail.
fn caught<T>(env: &Env, result: jni::errors::Result<T>) -> jni::errors::Result<T> {
    match result {
        Err(jni::errors::Error::JavaException) => {
            env.exception_catch()?;
            result
        }
        result => result,
    }
}
