//! Handles: what C holds instead of pointers.
//!
//! A handle has a pointer type, so that the C compiler can tell a node from a group. But it is a
//! number with three parts: the kind of the object, the process that created it, and its key in the
//! table of its kind. The library looks handles up and never dereferences them, so a stale, foreign
//! or invented handle is an error and not a crash. The top bits make the number an address that no
//! program can read: a program that dereferences a handle crashes at once, and not later.
//!
//! ```text
//!   63      56 55     48 47           0
//!   | kind    | epoch   | key         |
//! ```

use std::sync::Arc;

use libraft::{Code, Error, Result};
use libraft_shared::{KEY_BITS, SLOTS_MAX, calls};

use crate::{arena, base::*, boundary, experimental::*, fork, sanitizer, store::*};

const EPOCH_SHIFT: u32 = KEY_BITS;
const KIND_SHIFT: u32 = EPOCH_SHIFT + 8;

/// The objects of one kind. A call that has looked one up keeps it alive.
pub type Table<T> = libraft_shared::Table<Arc<T>>;

/// A C type that is a handle, and the Rust object that it stands for.
pub trait Handle: Sized + 'static {
    type Object: Send + Sync + 'static;
    /// What error messages call it.
    const NOUN: &'static str;
    /// The number of this kind: 1 to 127.
    const KIND: u8;

    fn table(tables: &Tables) -> &Table<Self::Object>;
}

macro_rules! handles {
    ($($handle:ident: $object:ty, $noun:literal;)*) => {
        pub enum Kind {
            /// Stores have a table of their own: see `store/registry.rs`.
            libraft_store = 1,
            $($handle),*
        }

        /// One table for each kind, and the results that the program must free.
        #[derive(Default)]
        pub struct Tables {
            $($handle: Table<$object>,)*
            pub results: arena::Given,
        }

        $(impl Handle for $handle {
            type Object = $object;
            const NOUN: &'static str = $noun;
            const KIND: u8 = Kind::$handle as u8;

            fn table(tables: &Tables) -> &Table<$object> {
                &tables.$handle
            }
        })*
    };
}

handles! {
    libraft_node: calls::Node, "node";
    libraft_group: calls::Group, "group";
    libraft_call: Call, "call";
    libraft_queue: QueueObject, "queue";
    libraft_error: ErrorObject, "error object";
    libraft_request: RequestObject, "request to a state machine";
    libraft_results: ResultsObject, "results object";
    libraft_snapshot_writer: WriterObject, "snapshot writer";
    libraft_snapshot_reader: ReaderObject, "snapshot reader";
    libraft_storage: calls::Storage, "storage";
    storage_request: StorageRequestObject, "request to a storage";
    libraft_names: NamesObject, "names object";
    libraft_watch: calls::Watch, "watch";
    libraft_lease: Held, "lease";
    libraft_extension: Extension, "node extension";
    libraft_lookup: LookupObject, "lookup";
    libraft_catalog: calls::Catalog, "catalog";
    libraft_replica: ReplicaObject, "replica";
    libraft_client: calls::Client, "client";
    libraft_query_watch: calls::QueryWatch, "watch of a query";
}

/// A handle that the program only borrows. Dropping this invalidates it.
pub struct Lent<H: Handle>(pub *mut H);

// SAFETY: a handle is a number, and its object is `Send` and `Sync`.
unsafe impl<H: Handle> Send for Lent<H> {}

impl<H: Handle> Drop for Lent<H> {
    fn drop(&mut self) {
        drop(take(self.0));
    }
}

/// The body of a function that frees a handle. `end` gets the object, unless the handle is invalid.
pub fn free<H: Handle>(handle: *const H, end: impl FnOnce(Arc<H::Object>)) {
    if !handle.is_null() {
        sanitizer::release();
        boundary::value((), || {
            if let Ok(object) = take(handle) {
                end(object);
            }
        });
    }
}

/// Registers an object. It lives until [`take`], and as long as a call that has looked it up runs.
///
/// **Errors**: `Busy` when a million handles of this kind are open.
#[inline(never)]
pub fn insert<H: Handle>(object: impl Into<Arc<H::Object>>) -> Result<*mut H> {
    let epoch = fork::epoch();
    let key = H::table(fork::tables()).insert(object.into()).ok_or_else(|| too_many(H::NOUN))?;
    Ok(encode(H::KIND, (u64::from(epoch) << EPOCH_SHIFT) | key))
}

/// The handle of this kind whose other bits are `number`.
pub fn encode<T>(kind: u8, number: u64) -> *mut T {
    std::ptr::without_provenance_mut(((u64::from(kind) << KIND_SHIFT) | number) as usize)
}

/// Looks up a handle.
///
/// **Errors**: `InvalidArgument` for NULL; `InvalidHandle` if it is stale, forged or of another
/// kind; `Forked`.
#[inline(never)]
pub fn get<H: Handle>(handle: *const H) -> Result<Arc<H::Object>> {
    let key = decode::<H>(handle)?;
    H::table(fork::tables()).with(key, Arc::clone).ok_or_else(|| stale(H::NOUN))
}

/// Invalidates a handle, and returns its object. From now on the handle is stale.
#[inline(never)]
pub fn take<H: Handle>(handle: *const H) -> Result<Arc<H::Object>> {
    let key = decode::<H>(handle)?;
    H::table(fork::tables()).take(key).ok_or_else(|| stale(H::NOUN))
}

/// Whether this is a handle of this kind, valid or not.
pub fn is_kind<H: Handle>(handle: *const H) -> bool {
    handle.addr() as u64 >> KIND_SHIFT == u64::from(H::KIND)
}

/// Checks the kind of a handle, and returns its other bits.
pub fn number_of<T>(handle: *const T, kind: u8, noun: &str) -> Result<u64> {
    if handle.is_null() {
        return Err(Error::rejected(Code::InvalidArgument, format!("the {noun} is NULL")));
    }
    let bits = handle.addr() as u64;
    if bits >> KIND_SHIFT != u64::from(kind) {
        return Err(Error::rejected(
            Code::InvalidHandle,
            format!("this is not the handle of a {noun}; nothing was done"),
        ));
    }
    Ok(bits & ((1 << KIND_SHIFT) - 1))
}

fn decode<H: Handle>(handle: *const H) -> Result<u64> {
    let bits = number_of(handle, H::KIND, H::NOUN)?;
    if (bits >> EPOCH_SHIFT) as u8 != fork::epoch() {
        return Err(Error::rejected(
            Code::Forked,
            format!("this {} belongs to the process before fork(); open one in the child", H::NOUN),
        ));
    }
    Ok(bits & ((1 << KEY_BITS) - 1))
}

#[cold]
#[inline(never)]
pub fn too_many(noun: &str) -> Error {
    Error::rejected(Code::Busy, format!("{SLOTS_MAX} handles of kind '{noun}' are open; free some"))
}

#[cold]
#[inline(never)]
pub fn stale(noun: &str) -> Error {
    Error::rejected(
        Code::InvalidHandle,
        format!("this {noun} has already been freed, or has expired; nothing was done"),
    )
}

#[cfg(not(target_pointer_width = "64"))]
compile_error!("handles need pointers of 64 bits");

#[cfg(test)]
mod tests {
    use super::*;

    fn handle_of(text: &'static str) -> *mut libraft_error {
        insert(ErrorObject::new(boundary::invalid(text))).unwrap()
    }

    fn code<T>(result: Result<T>) -> Code {
        result.err().expect("an error").code
    }

    #[test]
    fn a_handle_finds_its_object_until_it_is_taken() {
        let handle = handle_of("seven");
        assert_eq!(get(handle).unwrap().error.message, "seven");
        assert_eq!(take(handle).unwrap().error.message, "seven");
        assert_eq!(code(get(handle)), Code::InvalidHandle);
        assert_eq!(code(take(handle)), Code::InvalidHandle);
    }

    #[test]
    fn forged_handles_are_refused() {
        assert_eq!(code(get::<libraft_error>(std::ptr::null())), Code::InvalidArgument);
        let local = 5u64;
        assert_eq!(code(get((&raw const local).cast::<libraft_error>())), Code::InvalidHandle);
        let real = handle_of("x");
        assert_eq!(code(get(real.cast::<libraft_node>())), Code::InvalidHandle, "another kind");
        for flip in 0..KEY_BITS {
            let forged = real.map_addr(|address| address ^ (1 << flip));
            assert_eq!(code(get(forged)), Code::InvalidHandle, "bit {flip}");
        }
        assert_eq!(code(get(real.map_addr(|address| address ^ (1 << EPOCH_SHIFT)))), Code::Forked);
        take(real).unwrap();
    }

    #[test]
    fn a_handle_is_no_address_that_a_program_could_read() {
        let handle = handle_of("x");
        assert_ne!(handle.addr() >> 47, 0);
        take(handle).unwrap();
    }
}
