//! The calls of all languages, with their documentation: see `docs/internals/interface.md`.
//!
//! Each public function in these files is a call. One that returns a `Pending` takes time, and gets
//! a timeout and a cancellation in each language. Attributes change what is generated:
//!
//! | attribute | meaning |
//! |---|---|
//! | `#[doc(alias = "property")]` | a property, in languages that have them |
//! | `#[doc(hidden)]` on a function | a call that each binding wraps by hand, in its own idiom |
//! | `#[doc(hidden)]` on an `impl` | no calls: these are for the native half of a binding |

mod backup;
mod catalog;
mod client;
mod group;
mod lease;
mod node;
mod query;
mod runtime;
mod store;
mod testing;
mod txn;

pub use self::{backup::*, catalog::*, client::*, group::*, lease::*, node::*};
pub use self::{query::*, runtime::*, store::*, testing::*, txn::*};

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Argument, Refusal, Value};

/// The default timeout of the calls that only wait, such as `wait_ready`.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// A `Change`, a `Compare` or an `Operation`, after the name of its class.
pub(crate) fn encode(class: &str, value: &impl Serialize) -> Value {
    let bytes = postcard::to_vec(&(class, value)).expect("a Vec accepts any length");
    Value::Encoded(bytes.into())
}

pub(crate) fn decode<T: DeserializeOwned>(class: &str, argument: Argument) -> Result<T, Refusal> {
    let bytes = if let Value::Encoded(bytes) = &argument.value { &bytes[..] } else { &[] };
    match postcard::from_bytes::<(&str, T)>(bytes) {
        Ok((given, value)) if given == class => Ok(value),
        _ => Err(argument.wrong_type(&format!("made by `{class}`"))),
    }
}
