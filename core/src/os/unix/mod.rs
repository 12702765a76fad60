//! Linux and macOS.

pub mod child;
pub mod error;
pub mod file;
pub mod fork;
pub mod local;
pub mod process;
pub mod socket;
