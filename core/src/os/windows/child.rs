//! Windows has no fork.

use std::fs::File;
use std::io;

pub enum Child {}

impl Child {
    pub const IS_SUPPORTED: bool = false;

    /// # Safety
    /// There are no conditions here.
    pub unsafe fn fork(_body: impl FnOnce(File)) -> io::Result<Child> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn socket(&self) -> &File {
        match *self {}
    }
}
