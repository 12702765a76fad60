//! Results as bytes, which `lib/decoding.ts` reads. JavaScript builds an object many times faster
//! than Node-API does.
//!
//! A value is a tag and its content, little-endian. Lengths and counts have 32 bits.

use libraft::Error;
use libraft_shared::{Language, Shape, Value};
use napi::bindgen_prelude::{External, Object, ToNapiValue, Unknown};
use napi::{Env, Result};

use crate::columns::filled;
use crate::value::map;

enum Tag {
    Nothing,
    False,
    True,
    Number,
    Id,
    NegativeId,
    Text,
    Bytes,
    List,
    /// A count, and as many names and values in turn.
    Map,
    /// The id of its shape; the names with spaces between them, which only the first record of that
    /// shape has; and the values.
    Record,
    /// The index, the term and the result, each with its tag.
    Completion,
    /// A map.
    Error,
    /// The name of its class. It is the next of the externals.
    Object,
}

#[derive(Default)]
pub struct Encoder {
    bytes: Vec<u8>,
    externals: Vec<External<Value>>,
    named_shapes: Vec<usize>,
}

impl Encoder {
    pub fn of(values: impl IntoIterator<Item = Value>) -> Encoder {
        let mut encoder = Encoder { bytes: Vec::with_capacity(256), ..Encoder::default() };
        for value in values {
            encoder.value(value);
        }
        encoder
    }

    /// `Encoded` of `lib/native.ts`. `scratch` saves a small value its allocation.
    pub fn finish<'env>(self, env: &'env Env, scratch: &mut [u8]) -> Result<Unknown<'env>> {
        let Encoder { bytes, externals, .. } = self;
        if let (Some(room), []) = (scratch.get_mut(..bytes.len()), &externals[..]) {
            room.copy_from_slice(&bytes);
            return true.into_unknown(env);
        }
        let mut encoded = Object::new(env)?;
        encoded.set("block", filled(env, bytes.len(), |block| block.copy_from_slice(&bytes))?)?;
        encoded.set("externals", externals)?;
        encoded.into_unknown(env)
    }

    fn value(&mut self, value: Value) {
        match value {
            Value::Nothing | Value::Path(_) | Value::Other(_) => self.tag(Tag::Nothing, &[]),
            Value::Flag(flag) => self.tag(if flag { Tag::True } else { Tag::False }, &[]),
            Value::Number(number) => self.value(Value::Float(number as f64)),
            Value::Duration(duration) => self.value(Value::Float(duration.as_millis() as f64)),
            Value::Float(number) => self.tag(Tag::Number, &number.to_le_bytes()),
            Value::Id(id) => {
                self.tag(if id < 0 { Tag::NegativeId } else { Tag::Id }, &id.to_le_bytes()[..8]);
            }
            Value::Text(text) => self.counted(Tag::Text, text.len(), text.as_bytes()),
            Value::Bytes(bytes) => self.counted(Tag::Bytes, bytes.len(), &bytes),
            Value::List(items) => {
                self.counted(Tag::List, items.len(), &[]);
                self.values(items);
            }
            Value::Map(fields) => {
                self.counted(Tag::Map, fields.len(), &[]);
                self.values(fields.into_iter().flat_map(|(name, it)| [Value::Text(name), it]));
            }
            Value::Record(shape, fields) => self.record(shape, fields),
            Value::Completion(done) => {
                self.tag(Tag::Completion, &[]);
                self.values([done.index, done.term].map(|it| Value::Id(it.into())));
                self.value(Value::Bytes(done.result));
            }
            Value::Error(error) => {
                self.tag(Tag::Error, &[]);
                self.value(describe(*error));
            }
            Value::Object(ref object) => self.object(object.class(), value),
            Value::Encoded(_) => self.object("", value),
        }
    }

    fn values(&mut self, values: impl IntoIterator<Item = Value>) {
        for value in values {
            self.value(value);
        }
    }

    fn record(&mut self, shape: &Shape, fields: Vec<Value>) {
        let kind = match shape.variant.map(|(name, _)| kebab_case(name)) {
            Some(name) if shape.name == "Code" => {
                return self.value(Value::Text(name.to_uppercase().replace('-', "_")));
            }
            Some(name) if shape.is_constant => return self.value(Value::Text(name)),
            name => name.map(Value::Text),
        };
        self.counted(Tag::Record, shape.id, &[]);
        if self.named_shapes.contains(&shape.id) {
            self.text("");
        } else {
            self.named_shapes.push(shape.id);
            let names = shape.fields.iter().map(|name| Language::Node.spell(name));
            self.text(
                &Vec::from_iter(kind.as_ref().and(Some("kind")).into_iter().chain(names)).join(" "),
            );
        }
        self.values(kind.into_iter().chain(fields));
    }

    fn object(&mut self, class: &str, value: Value) {
        self.tag(Tag::Object, &[]);
        self.text(class);
        self.externals.push(External::new(value));
    }

    fn text(&mut self, text: &str) {
        self.bytes.extend((text.len() as u32).to_le_bytes());
        self.bytes.extend_from_slice(text.as_bytes());
    }

    fn counted(&mut self, tag: Tag, count: usize, content: &[u8]) {
        self.tag(tag, &(count as u32).to_le_bytes());
        self.bytes.extend_from_slice(content);
    }

    fn tag(&mut self, tag: Tag, content: &[u8]) {
        self.bytes.push(tag as u8);
        self.bytes.extend_from_slice(content);
    }
}

/// The fields of a `LibraftError`.
pub fn describe(error: Error) -> Value {
    map([
        ("code", error.code.into()),
        ("message", Value::Text(Language::Node.message(&error))),
        ("outcome", error.outcome.into()),
        ("retriable", Value::Flag(error.retriable())),
        ("leader", error.leader.map_or(Value::Nothing, Value::from)),
        ("problem", error.problem.map_or(Value::Nothing, |problem| Value::from(*problem))),
    ])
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
