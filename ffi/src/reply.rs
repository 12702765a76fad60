//! How the result of a call of the store or the catalog reaches the program.
//!
//! A result is one block of memory: a struct, followed by everything that it points to. So a
//! completion or a `libraft_bytes` can own it, and a queue counts its whole size.

use std::ffi::{c_char, c_void};

use bytes::Bytes;
use libraft::{Completion, Pending, Result};

use crate::boundary::Out;
use crate::bytes::libraft_bytes;
use crate::completion::{libraft_completer, Destination};
use crate::handle;

/// Submits a call whose completion has the result that `convert` returns. That may copy much, so it
/// never runs on the event loop, even for a quick completer.
///
/// # Safety
/// `completer` is as the crate's contract says.
pub unsafe fn submit<T: Send + 'static>(
    call: Pending<'static, T>,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    convert: fn(T) -> Bytes,
) -> Result<()> {
    // SAFETY: the caller guarantees it.
    let destination = unsafe { Destination::read(completer, user_data, 1) }?;
    call.on_complete(move |result| destination.deliver(result.map(convert).map(completion)))
}

pub fn completion(result: Bytes) -> Completion {
    Completion { index: 0, term: 0, result }
}

/// For a call without a result.
pub fn nothing((): ()) -> Bytes {
    Bytes::new()
}

/// A `uint64_t`.
pub fn number(number: u64) -> Bytes {
    numbers(vec![number])
}

/// An array of `uint64_t`.
pub fn numbers(numbers: Vec<u64>) -> Bytes {
    Bytes::from_owner(Words(numbers))
}

/// An `int32_t`: 0 or 1.
pub fn flag(flag: bool) -> Bytes {
    block(|_| i32::from(flag)).slice(..size_of::<i32>())
}

/// The block that begins with what `describe` returns. `describe` is called twice, first to measure
/// the block, and must add the same each time. `T` has no padding.
pub fn block<T: Copy>(describe: impl Fn(&mut Block) -> T) -> Bytes {
    let root_words = size_of::<T>().div_ceil(WORD);
    let mut measured = Block { start: std::ptr::null_mut(), used: root_words, capacity: 0 };
    describe(&mut measured);

    let mut words = vec![0u64; measured.used];
    let mut block = Block { start: words.as_mut_ptr(), used: root_words, capacity: words.len() };
    let root = describe(&mut block);
    block.used = 0;
    block.array(&[root]);
    Bytes::from_owner(Words(words))
}

const WORD: usize = size_of::<u64>();

/// A block that is being filled. All that it holds is aligned to eight bytes.
pub struct Block {
    /// NULL while the block is measured.
    start: *mut u64,
    used: usize,
    capacity: usize,
}

impl Block {
    /// Adds values that have no padding. NULL if there are none.
    pub fn array<T: Copy>(&mut self, values: &[T]) -> *const T {
        if values.is_empty() {
            return std::ptr::null();
        }
        self.add(values, 0)
    }

    /// Adds bytes, followed by a NUL.
    pub fn text(&mut self, bytes: &[u8]) -> *const c_char {
        self.add(bytes, 1).cast()
    }

    fn add<T: Copy>(&mut self, values: &[T], zero_bytes: usize) -> *const T {
        const { assert!(align_of::<T>() <= WORD) };
        let offset = self.used;
        self.used += (size_of_val(values) + zero_bytes).div_ceil(WORD);
        if self.start.is_null() {
            return std::ptr::null();
        }
        assert!(self.used <= self.capacity, "a result has grown since it was measured");
        // SAFETY: the words from `offset` to `used` are in the block, and aligned for `T`.
        unsafe {
            let target = self.start.add(offset).cast::<T>();
            target.copy_from_nonoverlapping(values.as_ptr(), values.len());
            target
        }
    }
}

struct Words(Vec<u64>);

impl AsRef<[u8]> for Words {
    fn as_ref(&self) -> &[u8] {
        // SAFETY: these are the bytes of the vector, which are all initialized.
        unsafe { std::slice::from_raw_parts(self.0.as_ptr().cast(), self.0.len() * WORD) }
    }
}

/// The two outputs with which a blocking call returns a block: the struct, and its owner.
pub struct BlockOut<T> {
    root: Out<*const T>,
    memory: Out<*mut libraft_bytes>,
}

impl<T> BlockOut<T> {
    /// # Safety
    /// As [`Out::required`], for both.
    pub unsafe fn new(
        root: *mut *const T,
        name: &str,
        memory: *mut *mut libraft_bytes,
    ) -> Result<BlockOut<T>> {
        // SAFETY: the caller guarantees it.
        unsafe {
            Ok(BlockOut {
                root: Out::required(root, name)?,
                memory: Out::required(memory, "memory")?,
            })
        }
    }

    /// An empty block makes both outputs NULL.
    pub fn set(self, block: Bytes) -> Result<()> {
        if block.is_empty() {
            self.root.set(std::ptr::null());
            self.memory.set(std::ptr::null_mut());
            return Ok(());
        }
        let root = block.as_ptr().cast();
        self.memory.set(handle::insert(block)?);
        self.root.set(root);
        Ok(())
    }
}
