//! The memory of results: structs, and all that they point to.

use std::collections::BTreeMap;
use std::ffi::{c_char, c_void};

use libraft::Error;
use libraft::internals::lock::Mutex;

use crate::base::{ErrorObject, libraft_error};
use crate::fork;
use crate::handle::{self, Lent};

/// A value that C sees as a struct.
///
/// # Safety
/// The first field of `Raw` is its size, and all bytes zero is a valid value.
pub unsafe trait Record {
    type Raw: Copy;

    /// Fills in a struct that has only its size.
    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena);
}

/// Every pointer that it returns is valid until it is dropped.
#[derive(Default)]
pub struct Arena {
    /// Only their capacity is used.
    blocks: Vec<Vec<u64>>,
    errors: Vec<Lent<libraft_error>>,
}

/// The arenas that the program owns, by the address that it passes to `libraft_free`.
pub type Given = Mutex<BTreeMap<usize, Arena>>;

impl Arena {
    /// Builds a result that lives until [`Arena::free`].
    pub fn give<T>(build: impl FnOnce(&mut Arena) -> *const T) -> *const T {
        let mut arena = Arena::default();
        let root = build(&mut arena);
        if !root.is_null() {
            fork::tables().results.lock().insert(root.addr(), arena);
        }
        root
    }

    pub fn free(root: *const c_void) {
        let _arena = fork::tables().results.lock().remove(&root.addr());
    }

    pub fn record<T: Record>(&mut self, value: &T) -> *const T::Raw {
        let raw = self.describe(value);
        self.array(&[raw])
    }

    pub fn records<T: Record>(&mut self, values: &[T]) -> *const *const T::Raw {
        let raw: Vec<_> = values.iter().map(|value| self.describe(value)).collect();
        self.pointers(&raw)
    }

    /// Copies bytes, and appends a NUL.
    pub fn text(&mut self, text: impl AsRef<[u8]>) -> *const c_char {
        self.copy(text.as_ref()).cast()
    }

    pub fn texts(&mut self, texts: &[String]) -> *const *const c_char {
        let pointers: Vec<_> = texts.iter().map(|text| self.text(text)).collect();
        self.array(&pointers)
    }

    /// If no handle is free, the result is a stale one, since NULL would mean success.
    pub fn error(&mut self, error: &Error) -> *const libraft_error {
        let stale = handle::encode(handle::Kind::libraft_error as u8, 0);
        let handle = handle::insert(ErrorObject::new(error.clone())).unwrap_or(stale);
        self.errors.push(Lent(handle));
        handle
    }

    /// Copies values, and returns an array of pointers to them.
    pub fn pointers<T: Copy>(&mut self, values: &[T]) -> *const *const T {
        let first = self.array(values);
        self.array(&(0..values.len()).map(|at| first.wrapping_add(at)).collect::<Vec<_>>())
    }

    /// NULL if there are no values.
    pub fn array<T: Copy>(&mut self, values: &[T]) -> *const T {
        match values {
            [] => std::ptr::null(),
            _ => self.copy(values),
        }
    }

    fn describe<T: Record>(&mut self, value: &T) -> T::Raw {
        // SAFETY: `Record` guarantees it.
        let mut raw: T::Raw = unsafe { std::mem::zeroed() };
        // SAFETY: as above.
        unsafe { (&raw mut raw).cast::<usize>().write(size_of::<T::Raw>()) };
        value.describe(&mut raw, self);
        raw
    }

    /// A zero byte follows the copy.
    fn copy<T: Copy>(&mut self, values: &[T]) -> *const T {
        const { assert!(align_of::<T>() <= align_of::<u64>()) };
        let mut block = Vec::<u64>::with_capacity(size_of_val(values) / size_of::<u64>() + 1);
        let start = block.as_mut_ptr().cast::<T>();
        self.blocks.push(block);
        // SAFETY: the block is aligned, and has room for the values and at least one more byte.
        unsafe {
            start.copy_from_nonoverlapping(values.as_ptr(), values.len());
            start.add(values.len()).cast::<u8>().write(0);
        }
        start
    }
}

/// Structs, and an array of pointers to them. Unlike an arena, it does not copy them.
pub struct PointerArray<T> {
    pointers: Vec<*const T>,
    _values: Vec<T>,
}

impl<T> PointerArray<T> {
    pub fn new(values: Vec<T>) -> PointerArray<T> {
        PointerArray { pointers: values.iter().map(std::ptr::from_ref).collect(), _values: values }
    }

    pub fn as_ptr(&self) -> *const *const T {
        self.pointers.as_ptr()
    }
}
