//! Names: the result of listing the objects of a storage.

use std::ffi::c_char;

use libraft::internals::lock::Mutex;
use libraft::{Code, Error, Result};

use crate::base::error::libraft_error;
use crate::boundary;
use crate::handle;

/// Collects the names of the objects in a storage: see libraft_names_add. Valid during the call of
/// the callback `list`.
pub struct libraft_names;

pub struct NamesObject {
    prefix: String,
    added: Mutex<Result<Added>>,
}

#[derive(Default)]
struct Added {
    names: Vec<String>,
    bytes: usize,
}

/// The maximum total size of the names of one call. The largest snapshot needs 28 MiB.
const NAMES_BYTES_MAX: usize = 1 << 30;

impl NamesObject {
    pub fn new(prefix: &str) -> NamesObject {
        NamesObject { prefix: prefix.to_string(), added: Mutex::new(Ok(Added::default())) }
    }

    /// Adds a name. If that fails, `finish` fails too: the library would consider unlisted objects
    /// lost.
    fn add(&self, name: Result<String>) -> Result<()> {
        let mut added = self.added.lock();
        let checked = name.and_then(|name| {
            let bytes = added.as_ref().map_or(0, |added| added.bytes) + name.len();
            self.check(&name, bytes)?;
            Ok((name, bytes))
        });
        match (checked, added.as_mut()) {
            (Ok((name, bytes)), Ok(added)) => {
                added.names.push(name);
                added.bytes = bytes;
                Ok(())
            }
            (Err(error), Ok(_)) => {
                *added = Err(error.clone());
                Err(error)
            }
            (_, Err(first)) => Err(first.clone()),
        }
    }

    fn check(&self, name: &str, bytes: usize) -> Result<()> {
        if !name.starts_with(&self.prefix) {
            let message = format!("`{name}` does not begin with `{}`: leave it out", self.prefix);
            return Err(boundary::invalid(message));
        }
        if bytes > NAMES_BYTES_MAX {
            let message = format!("the names have more than {NAMES_BYTES_MAX} bytes together");
            return Err(Error::rejected(Code::TooLarge, message));
        }
        Ok(())
    }

    /// The names in ascending order, each once.
    pub fn finish(&self) -> Result<Vec<String>> {
        let added = std::mem::replace(&mut *self.added.lock(), Ok(Added::default()));
        let mut names = added?.names;
        names.sort_unstable();
        names.dedup();
        Ok(names)
    }
}

/// Adds the name of an object that the storage has. If `list` was given a prefix, `name` must begin
/// with it. If this function fails, `list` fails too.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_names_add(
    names: *mut libraft_names,
    name: *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe { boundary::call(error, || handle::get(names)?.add(boundary::text(name, "name"))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(names: &NamesObject, name: &str) -> Result<()> {
        names.add(Ok(name.to_string()))
    }

    #[test]
    fn names_are_listed_once_however_often_they_were_added() {
        let names = NamesObject::new("blocks/");
        for name in ["blocks/b", "blocks/a", "blocks/b"] {
            add(&names, name).unwrap();
        }
        assert_eq!(names.finish().unwrap(), ["blocks/a", "blocks/b"]);
    }

    #[test]
    fn a_list_with_a_wrong_name_fails_whatever_is_added_later() {
        let names = NamesObject::new("blocks/");
        assert_eq!(add(&names, "block").unwrap_err().code, Code::InvalidArgument);
        assert_eq!(add(&names, "blocks/a").unwrap_err().code, Code::InvalidArgument);
        let error = names.finish().unwrap_err();
        assert!(error.message.contains("`block` does not begin with `blocks/`"), "{error}");
    }

    #[test]
    fn the_names_of_one_list_are_limited() {
        let names = NamesObject::new("");
        *names.added.lock() = Ok(Added { names: Vec::new(), bytes: NAMES_BYTES_MAX - 1 });
        add(&names, "a").unwrap();
        assert_eq!(add(&names, "b").unwrap_err().code, Code::TooLarge);
    }
}
