//! The objects that Java refers to: see `Handle.java`. A stale key is an error, never a crash.

use libraft::{Code, Error, Result};
use libraft_shared::{Class, Object, Table};

static OBJECTS: Table<Object> = Table::new();

pub fn insert(object: Object) -> Result<u64> {
    let message = "a million objects of libraft are in use, or wait for the garbage collector";
    OBJECTS.insert(object).ok_or_else(|| Error::unknown(Code::Busy, message))
}

pub fn object(key: i64) -> Result<Object> {
    OBJECTS.with(key as u64, Object::clone).ok_or_else(stale)
}

pub fn get<T: Class>(key: i64) -> Result<T> {
    OBJECTS.with(key as u64, |object| object.get().cloned()).flatten().ok_or_else(stale)
}

/// For an object that Java only passes on.
pub fn take<T: Class>(key: u64) -> Result<T> {
    OBJECTS.take(key).and_then(|object| object.get().cloned()).ok_or_else(stale)
}

pub fn remove(key: u64) {
    OBJECTS.take(key);
}

fn stale() -> Error {
    Error::rejected(Code::InvalidHandle, "the object was freed")
}
