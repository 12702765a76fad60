//! Converts values. `lib/argument.ts` prepares the arguments, and `lib/decoding.ts` builds the
//! results, so no code of the program runs during a conversion.

use bytes::Bytes;
use libraft_shared::{FromArgument, Language, Value};
use napi::bindgen_prelude::{
    BigInt, External, FromNapiValue, JsValue, Object, ToNapiValue, Unknown,
};
use napi::{Env, Result, ValueType, sys};

use crate::encoding::{Encoder, describe};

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
    (result.is_ok(), Js(result.unwrap_or_else(describe)))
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
        Encoder::of([value.0]).finish(&Env::from_raw(env), &mut []).map(|encoded| encoded.raw())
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
