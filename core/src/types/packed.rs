//! Keeps a value that is seldom used in serialized form, in a fraction of its memory.
//!
//! Packing has no effect on behaviour: any access unpacks the value first, and a value that would
//! lose something by it is not packed. The bytes never leave the process, so they are no format.

use std::cell::{Cell, OnceCell};
use std::collections::VecDeque;
use std::ops::{Deref, DerefMut};

use serde::de::DeserializeOwned;
use serde::Serialize;

/// A value with a compact form.
pub trait Pack {
    type Packed;

    /// Returns the value itself if it cannot be packed now.
    fn pack(self: Box<Self>) -> Result<Self::Packed, Box<Self>>;

    fn unpack(packed: Self::Packed) -> Box<Self>;
}

/// Exactly one of the fields is set.
pub struct Packable<T: Pack> {
    value: OnceCell<Box<T>>,
    packed: Cell<Option<T::Packed>>,
}

impl<T: Pack> Packable<T> {
    pub fn new(value: Box<T>) -> Packable<T> {
        Packable { value: value.into(), packed: Cell::new(None) }
    }

    pub fn is_packed(&self) -> bool {
        self.value.get().is_none()
    }

    /// Packs the value until its next use, if that is possible.
    pub fn pack(&mut self) {
        match self.value.take().map(T::pack) {
            Some(Ok(packed)) => self.packed.set(Some(packed)),
            Some(Err(value)) => self.value = value.into(),
            None => {}
        }
    }

    #[cold]
    fn unpack(&self) -> Box<T> {
        T::unpack(self.packed.take().expect("a value is either packed or not"))
    }
}

impl<T: Pack> Deref for Packable<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.value.get_or_init(|| self.unpack())
    }
}

impl<T: Pack> DerefMut for Packable<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.value.get_or_init(|| self.unpack());
        self.value.get_mut().expect("it has just been unpacked")
    }
}

/// `None` if a [`vacant`] field is in use.
pub fn to_bytes(value: &impl Serialize) -> Option<Box<[u8]>> {
    // A copy, because shrinking the buffer in place would fragment the heap.
    postcard::to_allocvec(value).ok().map(|bytes| bytes[..].into())
}

/// The inverse of [`to_bytes`].
pub fn from_bytes<T: DeserializeOwned>(bytes: &[u8]) -> T {
    postcard::from_bytes(bytes).expect("this process has serialized the same type")
}

/// A container whose default is empty.
pub trait Vacant: Default {
    fn is_vacant(&self) -> bool;
}

impl<T> Vacant for Option<T> {
    fn is_vacant(&self) -> bool {
        self.is_none()
    }
}

impl<T> Vacant for Vec<T> {
    fn is_vacant(&self) -> bool {
        self.is_empty()
    }
}

impl<T> Vacant for VecDeque<T> {
    fn is_vacant(&self) -> bool {
        self.is_empty()
    }
}

/// For `#[serde(with = "vacant")]` on a field that holds work in progress, such as the program's
/// calls. Its owner can be serialized only while it is empty.
pub mod vacant {
    use serde::{de, ser};

    use super::Vacant;

    pub fn serialize<S: ser::Serializer>(field: &impl Vacant, to: S) -> Result<S::Ok, S::Error> {
        match field.is_vacant() {
            true => to.serialize_unit(),
            false => Err(ser::Error::custom("work is in progress")),
        }
    }

    pub fn deserialize<'a, T: Vacant, D: de::Deserializer<'a>>(from: D) -> Result<T, D::Error> {
        <() as de::Deserialize>::deserialize(from).map(|()| T::default())
    }
}
