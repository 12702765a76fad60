//! Converts values. `lib/argument.ts` prepares the arguments, and `lib/handle.ts` completes the
//! results, so no code of the program runs during a conversion.

use std::ptr;

use bytes::Bytes;
use libraft::Error;
use libraft_shared::{FromArgument, Language, Shape, Value};
use napi::bindgen_prelude::{
    BigInt, External, FromNapiValue, JsValue, Object, ToNapiValue, Unknown,
};
use napi::{Env, Result, ValueType, check_status, sys};

use crate::columns::{Row, pack};

/// `Number.MAX_SAFE_INTEGER`. A larger number may have been rounded.
const SAFE_INTEGER_MAX: f64 = ((1u64 << 53) - 1) as f64;

/// A value on its way from or to JavaScript. Bytes are copied in both directions.
pub struct Js(pub Value);

/// Whether a call has succeeded, and its result or its error.
pub type Settled = (bool, Js);

impl Js {
    pub fn read<T: FromArgument>(self, name: &str) -> libraft::Result<T> {
        Language::Node.read(name, self.0).map_err(|refusal| refusal.error)
    }
}

pub fn settled(result: libraft::Result<Value>) -> Settled {
    (result.is_ok(), Js(result.unwrap_or_else(|error| Value::Error(error.into()))))
}

pub fn values(list: Vec<Js>) -> Vec<Value> {
    list.into_iter().map(|it| it.0).collect()
}

/// What becomes a plain object.
pub fn map<'a>(fields: impl IntoIterator<Item = (&'a str, Value)>) -> Value {
    Value::Map(fields.into_iter().map(|(name, value)| (name.to_string(), value)).collect())
}

impl FromNapiValue for Js {
    unsafe fn from_napi_value(env: sys::napi_env, value: sys::napi_value) -> Result<Js> {
        // SAFETY: the caller passes a value of `env`, on its thread.
        from_javascript(unsafe { Unknown::from_raw_unchecked(env, value) }).map(Js)
    }
}

impl ToNapiValue for Js {
    unsafe fn to_napi_value(env: sys::napi_env, value: Js) -> Result<sys::napi_value> {
        to_javascript(&Env::from_raw(env), value.0).map(|converted| converted.raw())
    }
}

fn from_javascript(value: Unknown) -> Result<Value> {
    Ok(match value.get_type()? {
        ValueType::Undefined | ValueType::Null => Value::Nothing,
        ValueType::Boolean => Value::Flag(bool::from_unknown(value)?),
        ValueType::Number => match f64::from_unknown(value)? {
            it if it.fract() == 0.0 && it.abs() <= SAFE_INTEGER_MAX => Value::Number(it as i128),
            it => Value::Float(it),
        },
        ValueType::BigInt => match BigInt::from_unknown(value)?.get_i128() {
            (number, true) => Value::Number(number),
            _ => Value::Other("a bigint of more than 64 bits".into()),
        },
        ValueType::String => Value::Text(String::from_unknown(value)?),
        ValueType::External => Value::clone(<&External<Value>>::from_unknown(value)?),
        _ if value.is_typedarray()? => {
            Value::Bytes(Bytes::copy_from_slice(<&[u8]>::from_unknown(value)?))
        }
        _ if value.is_array()? => Value::List(values(Vec::from_unknown(value)?)),
        _ => {
            let object = Object::from_unknown(value)?;
            match object.get::<Vec<(String, Js)>>("entries")? {
                Some(all) => Value::Map(all.into_iter().map(|(name, it)| (name, it.0)).collect()),
                None => Value::Other(object.get("other")?.unwrap_or_default()),
            }
        }
    })
}

fn to_javascript(env: &Env, value: Value) -> Result<Unknown<'_>> {
    match value {
        Value::Nothing | Value::Path(_) | Value::Other(_) => ().into_unknown(env),
        Value::Flag(flag) => flag.into_unknown(env),
        Value::Number(number) => (number as f64).into_unknown(env),
        Value::Float(number) => number.into_unknown(env),
        Value::Id(id) => BigInt::from(id).into_unknown(env),
        Value::Duration(duration) => (duration.as_millis() as f64).into_unknown(env),
        Value::Text(text) => text.into_unknown(env),
        Value::Bytes(bytes) => buffer(env, &bytes),
        Value::List(items) => items.into_iter().map(Js).collect::<Vec<_>>().into_unknown(env),
        Value::Map(fields) => object(env, fields),
        Value::Record(shape, fields) => record(env, shape, fields),
        Value::Completion(done) => {
            let mut object = Object::new(env)?;
            object.set("$completion", pack(env, [Row::of_completion(0, &done)].into_iter())?)?;
            object.into_unknown(env)
        }
        Value::Error(error) => object(env, [("$error", describe(*error))]),
        Value::Object(ref object) => handle(env, object.class(), value),
        Value::Encoded(_) => handle(env, "", value),
    }
}

fn record<'env>(env: &'env Env, shape: &Shape, fields: Vec<Value>) -> Result<Unknown<'env>> {
    let names = shape.fields.iter().map(|name| Language::Node.spell(name));
    match shape.variant.map(|(name, _)| kebab_case(name)) {
        Some(name) if shape.name == "Code" => {
            name.to_uppercase().replace('-', "_").into_unknown(env)
        }
        Some(name) if shape.is_constant => name.into_unknown(env),
        name => {
            let kind = name.map(|name| ("kind", Value::Text(name)));
            object(env, kind.into_iter().chain(names.zip(fields)))
        }
    }
}

/// Omits the fields that have no value.
fn object(
    env: &Env,
    fields: impl IntoIterator<Item = (impl AsRef<str>, Value)>,
) -> Result<Unknown<'_>> {
    let mut object = Object::new(env)?;
    for (name, value) in fields {
        if !matches!(value, Value::Nothing) {
            object.set(name, Js(value))?;
        }
    }
    object.into_unknown(env)
}

fn handle<'env>(env: &'env Env, class: &str, value: Value) -> Result<Unknown<'env>> {
    let mut object = Object::new(env)?;
    object.set("$class", class)?;
    object.set("external", External::new(value))?;
    object.into_unknown(env)
}

fn describe(error: Error) -> Value {
    map([
        ("code", error.code.into()),
        ("message", Value::Text(Language::Node.message(&error))),
        ("outcome", error.outcome.into()),
        ("retriable", Value::Flag(error.retriable())),
        ("leader", error.leader.map_or(Value::Nothing, Value::from)),
        ("problem", error.problem.map_or(Value::Nothing, |problem| Value::from(*problem))),
    ])
}

fn buffer<'env>(env: &'env Env, bytes: &[u8]) -> Result<Unknown<'env>> {
    let data = bytes.as_ptr().cast();
    let mut value = ptr::null_mut();
    // SAFETY: this is the thread of `env`, and `data` is valid for its length. The output for the
    // address of the copy may be null.
    check_status!(unsafe {
        sys::napi_create_buffer_copy(env.raw(), bytes.len(), data, ptr::null_mut(), &mut value)
    })?;
    // SAFETY: `value` is the buffer made above.
    Ok(unsafe { Unknown::from_raw_unchecked(env.raw(), value) })
}

/// `PreCandidate` as `pre-candidate`.
fn kebab_case(name: &str) -> String {
    let mut kebab = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !kebab.is_empty() {
            kebab.push('-');
        }
        kebab.push(letter.to_ascii_lowercase());
    }
    kebab
}
