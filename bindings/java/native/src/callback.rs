//! Calls a `Callback.java`: the bridge to a state machine, a factory or a storage.

use std::sync::Arc;

use jni::ids::JMethodID;
use jni::objects::{JByteArray, JObject};
use jni::refs::{Global, Weak};
use jni::signature::ReturnType;
use jni::sys::jvalue;
use jni::{Env, jni_sig, jni_str};
use libraft::{Code, Error, Result};
use libraft_shared::{Class, Value};

use crate::array::{new_array, read_array};
use crate::attach;
use crate::encoding::{Writer, decode};

#[derive(Clone)]
pub struct Callback {
    object: Arc<Reference>,
    method: JMethodID,
}

enum Reference {
    Strong(Global<JObject<'static>>),
    Weak(Weak<JObject<'static>>),
}

impl Class for Callback {
    const NAME: &str = "Callback";
}

impl Callback {
    pub fn new(env: &mut Env, object: &JObject, is_weak: bool) -> jni::errors::Result<Callback> {
        let class = env.get_object_class(object)?;
        let method = env.get_method_id(class, jni_str!("call"), jni_sig!("(IJ[B)[B"))?;
        let reference = if is_weak {
            Reference::Weak(env.new_weak_ref(object)?)
        } else {
            Reference::Strong(env.new_global_ref(object)?)
        };
        Ok(Callback { object: Arc::new(reference), method })
    }

    /// Makes a call that answers by returning.
    pub fn call(&self, kind: i32, arguments: impl IntoIterator<Item = Value>) -> Result<Value> {
        match self.request(kind, 0, &Writer::of(arguments)?) {
            Some(Value::Error(error)) => Err(*error),
            answer => Ok(answer.unwrap_or(Value::Nothing)),
        }
    }

    /// Returns the answer, which may be an error, or `None` if it comes later.
    pub fn request(&self, kind: i32, number: u64, input: &[u8]) -> Option<Value> {
        let called = attach::with_env(|env| {
            // A pending exception would fail the next call into Java.
            self.enter(env, kind, number, input).inspect_err(|_| env.exception_clear())
        });
        let failed = |error| Error::rejected(Code::Io, format!("cannot call Java: {error}"));
        Some(match called.transpose()?.map_err(failed).and_then(decode) {
            Ok(mut answer) => answer.value(),
            Err(error) => Value::Error(error.into()),
        })
    }

    fn enter(
        &self,
        env: &mut Env,
        kind: i32,
        number: u64,
        input: &[u8],
    ) -> jni::errors::Result<Option<Vec<u8>>> {
        let upgraded;
        let object: &JObject = match &*self.object {
            Reference::Strong(object) => object,
            Reference::Weak(object) => {
                upgraded = object.upgrade_local(env)?.ok_or(jni::errors::Error::ObjectFreed)?;
                &upgraded
            }
        };
        let input = new_array(env, input)?;
        let arguments =
            [jvalue { i: kind }, jvalue { j: number as i64 }, jvalue { l: input.as_raw() }];
        // SAFETY: `new` has found the method in the object's class, with these types. The result
        // is a `byte[]` of this frame, or null.
        let answer = unsafe {
            let answer =
                env.call_method_unchecked(object, self.method, ReturnType::Array, &arguments)?;
            JByteArray::from_raw(env, answer.l()?.into_raw())
        };
        (!answer.is_null()).then(|| read_array(env, &answer)).transpose()
    }
}

impl Drop for Reference {
    fn drop(&mut self) {
        // Deleting the reference needs an attached thread. The `jni` crate would attach it in a way
        // that keeps the JVM alive.
        let _ = attach::with_env(|_| Ok(()));
    }
}
