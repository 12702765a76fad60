//! Values as bytes: a tag, and then the content, little-endian. `ValueTag.java` describes each.

use libraft::{Bytes, Code, Completion, Error, Result};
use libraft_shared::{FromArgument, Language, Value};

use crate::handles;

const NOTHING: u8 = 0;
const FLAG: u8 = 1;
const NUMBER: u8 = 2;
const TEXT: u8 = 3;
const BYTES: u8 = 4;
const LIST: u8 = 5;
const OBJECT: u8 = 6;
const ENCODED: u8 = 7;
const MAP: u8 = 8;
const FOREVER: u8 = 9;
const RECORD: u8 = 10;
const FAILURE: u8 = 11;

/// Leaves room for an error in the longest array of Java.
const BYTES_MAX: usize = i32::MAX as usize - (1 << 20);

/// The values of a call or of an answer, in order.
pub struct Values(std::vec::IntoIter<Value>);

impl Values {
    pub fn of_list(list: Value) -> Result<Values> {
        let Value::List(values) = list else { return Err(mismatch()) };
        Ok(Values(values.into_iter()))
    }

    pub fn value(&mut self) -> Value {
        self.0.next().unwrap_or(Value::Nothing)
    }

    pub fn read<T: FromArgument>(&mut self, name: &str) -> Result<T> {
        read(name, self.value())
    }

    pub fn rest(self) -> Vec<Value> {
        self.0.collect()
    }
}

pub fn read<T: FromArgument>(name: &str, value: Value) -> Result<T> {
    Language::Java.read(name, value).map_err(|refusal| refusal.error)
}

pub fn decode(bytes: Vec<u8>) -> Result<Values> {
    let mut reader = Reader { bytes: bytes.into(), position: 0 };
    let mut values = Vec::new();
    while reader.position < reader.bytes.len() {
        values.push(reader.value()?);
    }
    Ok(Values(values.into_iter()))
}

struct Reader {
    bytes: Bytes,
    position: usize,
}

impl Reader {
    fn value(&mut self) -> Result<Value> {
        Ok(match u8::from_le_bytes(self.array()?) {
            NOTHING => Value::Nothing,
            FLAG => Value::Flag(self.array()? != [0]),
            NUMBER => Value::Number(i64::from_le_bytes(self.array()?).into()),
            TEXT => Value::Text(self.text()?),
            BYTES => Value::Bytes(self.bytes()?),
            LIST => Value::List(self.list(Reader::value)?),
            OBJECT => Value::Object(handles::object(i64::from_le_bytes(self.array()?))?),
            ENCODED => Value::Encoded(self.bytes()?),
            MAP => Value::Map(self.list(|it| Ok((it.text()?, it.value()?)))?),
            FOREVER => Value::Float(f64::INFINITY),
            FAILURE => {
                let code = Code::from_number(i32::from_le_bytes(self.array()?));
                Value::Error(Error::rejected(code.ok_or_else(mismatch)?, self.text()?).into())
            }
            _ => return Err(mismatch()),
        })
    }

    fn list<T>(&mut self, item: impl Fn(&mut Reader) -> Result<T>) -> Result<Vec<T>> {
        let count = u32::from_le_bytes(self.array()?) as usize;
        let mut items = Vec::with_capacity(count.min(self.bytes.len()));
        for _ in 0..count {
            items.push(item(self)?);
        }
        Ok(items)
    }

    fn text(&mut self) -> Result<String> {
        String::from_utf8(self.bytes()?.to_vec()).map_err(|_| mismatch())
    }

    fn bytes(&mut self) -> Result<Bytes> {
        let length = u32::from_le_bytes(self.array()?) as usize;
        let part = self.bytes[self.position..].get(..length).ok_or_else(mismatch)?;
        self.position += length;
        Ok(self.bytes.slice_ref(part))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let array = self.bytes[self.position..].first_chunk().ok_or_else(mismatch)?;
        self.position += N;
        Ok(*array)
    }
}

#[derive(Default)]
pub struct Writer(Vec<u8>);

impl Writer {
    pub fn of(values: impl IntoIterator<Item = Value>) -> Result<Vec<u8>> {
        let mut out = Writer::default();
        for value in values {
            out.value(value)?;
        }
        Ok(out.0)
    }

    pub fn written(&self) -> &[u8] {
        &self.0
    }

    pub fn into_written(self) -> Vec<u8> {
        self.0
    }

    /// Java must free the handles of the objects in `value`.
    pub fn value(&mut self, value: Value) -> Result<()> {
        match value {
            Value::Nothing => self.0.push(NOTHING),
            Value::Flag(flag) => self.0.extend([FLAG, flag.into()]),
            Value::Number(number) => self.long(NUMBER, number.min(i64::MAX.into()) as u64),
            Value::Id(id) => self.long(NUMBER, id as u64),
            Value::Duration(time) => self.value(Value::Number(time.as_millis() as i128))?,
            Value::Text(text) => self.bytes(TEXT, text.as_bytes()),
            Value::Bytes(bytes) => self.bytes(BYTES, &bytes),
            Value::Encoded(bytes) => self.bytes(ENCODED, &bytes),
            Value::Object(object) => self.long(OBJECT, handles::insert(object)?),
            Value::Error(error) => self.error(*error),
            Value::List(items) => {
                self.list(items.len());
                for item in items {
                    self.value(item)?;
                }
            }
            Value::Completion(completion) => self.completion(*completion),
            Value::Record(shape, fields) => {
                self.int(RECORD, shape.variant.map_or(0, |(_, number)| number));
                for field in fields {
                    self.value(field)?;
                }
            }
            _ => return Err(mismatch()),
        }
        Ok(())
    }

    /// Keeps what `write` writes, or replaces that with its error.
    pub fn or_failure(&mut self, write: impl FnOnce(&mut Writer) -> Result<()>) {
        let start = self.0.len();
        let error = match write(self) {
            Ok(()) if self.0.len() <= BYTES_MAX => return,
            Ok(()) => Error::unknown(Code::TooLarge, "the result exceeds the size of a Java array"),
            Err(error) => error,
        };
        self.0.truncate(start);
        self.0.push(FAILURE);
        self.error(error);
    }

    pub fn number(&mut self, number: u64) {
        self.long(NUMBER, number);
    }

    /// The items follow.
    pub fn list(&mut self, count: usize) {
        self.int(LIST, count as i32);
    }

    pub fn byte_strings(&mut self, items: &[Bytes]) {
        self.list(items.len());
        for item in items {
            self.bytes(BYTES, item);
        }
    }

    pub fn completion(&mut self, completion: Completion) {
        self.number(completion.index);
        self.number(completion.term);
        self.bytes(BYTES, &completion.result);
    }

    fn error(&mut self, error: Error) {
        let fields = [
            error.code.into(),
            error.outcome.into(),
            Value::Flag(error.retriable()),
            Value::Text(Language::Java.message(&error)),
            error.leader.map_or(Value::Nothing, Value::from),
            error.problem.map_or(Value::Nothing, |problem| Value::from(*problem)),
        ];
        self.0.extend(Writer::of(fields).expect("an error needs no handle"));
    }

    fn bytes(&mut self, tag: u8, bytes: &[u8]) {
        self.int(tag, bytes.len() as i32);
        self.0.extend_from_slice(bytes);
    }

    fn int(&mut self, tag: u8, number: i32) {
        self.0.push(tag);
        self.0.extend(number.to_le_bytes());
    }

    fn long(&mut self, tag: u8, number: u64) {
        self.0.push(tag);
        self.0.extend(number.to_le_bytes());
    }
}

pub fn mismatch() -> Error {
    Error::rejected(Code::Internal, "the jar and its native library are of different versions")
}
