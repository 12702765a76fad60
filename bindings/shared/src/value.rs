//! The arguments and results of calls, in a form that every language can convert.

use std::any::Any;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use libraft::{Bytes, Completion, Connector, Error};

/// An argument or a result. A binding converts an argument by what it is, and not by what the call
/// expects.
#[derive(Clone)]
pub enum Value {
    /// As an option, this leaves the default.
    Nothing,
    Flag(bool),
    /// As a result, a count or a size, which a double represents exactly.
    Number(i128),
    /// Also a UUID.
    Text(String),
    Bytes(Bytes),
    List(Vec<Value>),
    Object(Object),
    /// An encoded `Change`, `Compare` or `Operation`, which the program only passes on.
    Encoded(Bytes),
    /// As an argument, from a language that has a type for it.
    Duration(Duration),

    // Only arguments.
    Float(f64),
    Path(PathBuf),
    /// Options, by their names in the binding's language; or members, by their ids in decimal.
    Map(Vec<(String, Value)>),
    /// Anything else, with the name of its type. Every call refuses it.
    Other(String),

    // Only results.
    /// An id, an index or another integer that needs all of its 64 bits.
    Id(i128),
    Completion(Box<Completion>),
    Error(Box<Error>),
    /// A struct, or a variant of an enum, with the values of the shape's fields.
    Record(&'static Shape, Vec<Value>),
}

/// The type of a [`Value::Record`], with its names in Rust.
pub struct Shape {
    /// Small and unique, so that a binding can cache what it derives from the shape.
    pub id: usize,
    /// Such as `Item`, `Role` or `GroupEvent`.
    pub name: &'static str,
    /// For an enum: the name and the number of the variant.
    pub variant: Option<(&'static str, i32)>,
    /// Whether this is an enum of which no variant has fields.
    pub is_constant: bool,
    pub fields: &'static [&'static str],
}

impl Shape {
    pub(crate) const fn new(id: usize, name: &'static str) -> Shape {
        Shape { id, name, variant: None, is_constant: false, fields: &[] }
    }

    pub(crate) const fn variant(self, name: &'static str, number: i32) -> Shape {
        Shape { variant: Some((name, number)), ..self }
    }

    pub(crate) const fn constant(self, name: &'static str, number: i32) -> Shape {
        Shape { is_constant: true, ..self.variant(name, number) }
    }

    pub(crate) const fn with_fields(self, fields: &'static [&'static str]) -> Shape {
        Shape { fields, ..self }
    }
}

/// A type whose values a program holds by reference, such as a group.
pub trait Class: Clone + Send + Sync + 'static {
    const NAME: &'static str;
    /// Opens a value of a class that may also be given as text or as a path.
    const OPEN: Option<fn(PathBuf) -> libraft::Result<Self>> = None;
}

impl Class for Arc<dyn Connector> {
    const NAME: &'static str = "Connector";
}

/// A value of any [`Class`]. Any thread may drop it, and that never blocks.
#[derive(Clone)]
pub struct Object {
    class: &'static str,
    value: Arc<dyn Any + Send + Sync>,
}

impl Object {
    pub fn new<T: Class>(value: T) -> Object {
        Object { class: T::NAME, value: Arc::new(value) }
    }

    pub fn class(&self) -> &'static str {
        self.class
    }

    pub fn get<T: Class>(&self) -> Option<&T> {
        self.value.downcast_ref()
    }
}

impl<T: Class> From<T> for Value {
    fn from(value: T) -> Value {
        Value::Object(Object::new(value))
    }
}

impl From<Completion> for Value {
    fn from(completion: Completion) -> Value {
        Value::Completion(completion.into())
    }
}

impl Value {
    /// What it is, for a message. It never shows text, which may be a key.
    pub(crate) fn describe(&self) -> String {
        match self {
            Value::Nothing => "nothing".into(),
            Value::Flag(_) => "a boolean".into(),
            Value::Number(number) | Value::Id(number) => number.to_string(),
            Value::Float(number) => format!("{number:?}"),
            Value::Duration(_) => "a duration".into(),
            Value::Text(_) => "text".into(),
            Value::Bytes(_) => "bytes".into(),
            Value::List(_) => "a list".into(),
            Value::Path(_) => "a path".into(),
            Value::Map(_) => "a map".into(),
            Value::Object(object) => format!("a {}", object.class),
            Value::Other(name) => name.clone(),
            _ => "another object of the library".into(),
        }
    }
}
