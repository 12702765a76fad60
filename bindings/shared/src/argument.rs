//! Checks arguments, and converts them to the types of Rust.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use libraft::{Bytes, Code, Error, InitialMember, Uuid};

use crate::calls::Storage;
use crate::{Class, Language, Value};

/// One argument or option of a call.
pub struct Argument<'a> {
    pub language: Language,
    /// As Rust spells it.
    pub name: &'a str,
    pub value: Value,
}

/// Why a call failed at once.
#[derive(Debug)]
pub struct Refusal {
    pub error: Error,
    /// For languages that have an exception of their own for an argument of the wrong type.
    pub is_type_error: bool,
}

/// A type that a call can take.
pub trait FromArgument: Sized {
    fn from_argument(argument: Argument) -> Result<Self, Refusal>;
}

/// A struct of optional arguments, which are set by name.
pub trait Options: Default {
    const NAMES: &[&str];

    fn set(&mut self, option: Argument) -> Result<(), Refusal>;
}

impl Argument<'_> {
    pub fn read<T: FromArgument>(self) -> Result<T, Refusal> {
        T::from_argument(self)
    }

    pub(crate) fn read_options<T: Options>(self) -> Result<T, Refusal> {
        let mut options = T::default();
        self.for_each_option(|option| options.set(option))?;
        Ok(options)
    }

    /// Skips options without a value.
    pub(crate) fn for_each_option(
        self,
        mut set: impl FnMut(Argument) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let (language, options) = match self.value {
            Value::Nothing => return Ok(()),
            Value::Map(options) => (self.language, options),
            _ => return Err(self.wrong_type("a map of options")),
        };
        for (name, value) in options {
            if !matches!(value, Value::Nothing) {
                set(Argument { language, name: language.name_in_rust(&name)?, value })?;
            }
        }
        Ok(())
    }

    pub(crate) fn unknown_option(&self) -> Refusal {
        invalid(format!("there is no option `{}` here", self.name)).into()
    }

    pub(crate) fn wrong_type(&self, expected: &str) -> Refusal {
        Refusal { is_type_error: true, ..self.wrong_value(expected) }
    }

    pub(crate) fn wrong_value(&self, expected: &str) -> Refusal {
        invalid(format!("`{}` must be {expected}, not {}", self.name, self.value.describe())).into()
    }

    fn integer<T: TryFrom<i128>>(self, range: &str) -> Result<T, Refusal> {
        match self.value {
            Value::Number(number) => T::try_from(number).map_err(|_| self.wrong_value(range)),
            _ => Err(self.wrong_type("an integer")),
        }
    }
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Refusal {
        Refusal { error, is_type_error: false }
    }
}

pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::rejected(Code::InvalidArgument, message)
}

impl FromArgument for bool {
    fn from_argument(argument: Argument) -> Result<bool, Refusal> {
        let Value::Flag(flag) = argument.value else {
            return Err(argument.wrong_type("a boolean"));
        };
        Ok(flag)
    }
}

/// A duration for a number of milliseconds is rounded up, since 0 often turns something off.
impl FromArgument for u64 {
    fn from_argument(mut argument: Argument) -> Result<u64, Refusal> {
        if let Value::Duration(duration) = argument.value
            && argument.name.split('_').any(|word| word == "ms")
        {
            argument.value = Value::Number(duration.as_nanos().div_ceil(1_000_000) as i128);
        }
        argument.integer("from 0 to 2^64 - 1")
    }
}

impl FromArgument for i64 {
    fn from_argument(argument: Argument) -> Result<i64, Refusal> {
        argument.integer("a signed 64-bit integer")
    }
}

/// A number in the language's unit of time. Infinity means no limit.
impl FromArgument for Duration {
    fn from_argument(argument: Argument) -> Result<Duration, Refusal> {
        let number = match argument.value {
            Value::Duration(duration) => return Ok(duration),
            Value::Number(number) => number as f64,
            Value::Float(number) => number,
            _ => return Err(argument.wrong_type("a number")),
        };
        if number.is_nan() || number < 0.0 {
            return Err(argument.wrong_value("0 or more"));
        }
        let seconds = number / argument.language.time_units_per_second();
        Ok(Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX))
    }
}

impl FromArgument for Bytes {
    fn from_argument(argument: Argument) -> Result<Bytes, Refusal> {
        match argument.value {
            Value::Bytes(bytes) => Ok(bytes),
            Value::Text(text) => Ok(text.into()),
            _ => Err(argument.wrong_type("text or bytes")),
        }
    }
}

/// Also from bytes or a path, since a certificate may be given as either.
impl FromArgument for String {
    fn from_argument(argument: Argument) -> Result<String, Refusal> {
        let text = match &argument.value {
            Value::Text(text) => Some(text.as_str()),
            Value::Bytes(bytes) => std::str::from_utf8(bytes).ok(),
            Value::Path(path) => path.to_str(),
            _ => None,
        };
        text.map(String::from).ok_or_else(|| argument.wrong_type("text"))
    }
}

impl FromArgument for PathBuf {
    fn from_argument(argument: Argument) -> Result<PathBuf, Refusal> {
        match argument.value {
            Value::Path(path) => Ok(path),
            Value::Text(text) => Ok(text.into()),
            _ => Err(argument.wrong_type("a path")),
        }
    }
}

impl FromArgument for Uuid {
    fn from_argument(argument: Argument) -> Result<Uuid, Refusal> {
        Ok(argument.read::<String>()?.parse()?)
    }
}

impl<T: FromArgument> FromArgument for Option<T> {
    fn from_argument(argument: Argument) -> Result<Option<T>, Refusal> {
        match argument.value {
            Value::Nothing => Ok(None),
            _ => argument.read().map(Some),
        }
    }
}

impl<T: FromArgument> FromArgument for Vec<T> {
    fn from_argument(argument: Argument) -> Result<Vec<T>, Refusal> {
        let Value::List(list) = argument.value else { return Err(argument.wrong_type("a list")) };
        let language = argument.language;
        let name = argument.name;
        let items: Result<_, Refusal> =
            list.into_iter().map(|value| Argument { language, name, value }.read()).collect();
        items.map_err(|it| Refusal { error: invalid(format!("each item of {}", it.error)), ..it })
    }
}

impl<T: Class> FromArgument for T {
    fn from_argument(argument: Argument) -> Result<T, Refusal> {
        if let (Some(open), Value::Text(_) | Value::Path(_)) = (T::OPEN, &argument.value) {
            return Ok(open(argument.read()?)?);
        }
        let object = if let Value::Object(object) = &argument.value { object.get() } else { None };
        object.cloned().ok_or_else(|| argument.wrong_type(&format!("a {}", T::NAME)))
    }
}

impl Class for Storage {
    const NAME: &str = "Storage";
    const OPEN: Option<fn(PathBuf) -> libraft::Result<Storage>> =
        Some(|address| Ok(Storage { inner: libraft::open_storage(address)? }));
}

impl FromArgument for Arc<dyn libraft::Storage> {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read().map(|Storage { inner }| inner)
    }
}

/// Addresses by node id, or a list of maps with `node_id` and `address`.
impl FromArgument for Vec<InitialMember> {
    fn from_argument(argument: Argument) -> Result<Vec<InitialMember>, Refusal> {
        let language = argument.language;
        let name = argument.name;
        let of_pair = |(id, address): (String, Value)| {
            let wrong_id = |_| invalid(format!("`{name}` has the key '{id}', which is no node id"));
            let address: String = language.read("address", address)?;
            Ok(InitialMember::new(id.parse().map_err(wrong_id)?, address))
        };
        let of_map = |value| {
            let mut member = InitialMember::new(0, "");
            Argument { language, name, value }.for_each_option(|field| match field.name {
                "node_id" => field.read().map(|node_id| member.node_id = node_id),
                "address" => field.read().map(|address| member.address = address),
                _ => Err(field.unknown_option()),
            })?;
            Ok(member)
        };
        match argument.value {
            Value::Map(members) => members.into_iter().map(of_pair).collect(),
            Value::List(members) => members.into_iter().map(of_map).collect(),
            _ => Err(argument.wrong_type("a map from node ids to addresses")),
        }
    }
}
