//! The stacks of threads that may run the program's code.

use std::thread::Builder;

use super::process::stack_limit_bytes;

/// What glibc gives a thread by default. Rust would give it 2 MiB.
pub const STACK_BYTES_MIN: u64 = 8 << 20;
pub const STACK_BYTES_MAX: u64 = 1 << 30;
/// Room for the library's own frames below a callback.
const OWN_FRAMES_BYTES: u64 = 256 << 10;

/// A thread whose callbacks have `stack_bytes`, and at least the stack of the process's ordinary
/// threads.
pub fn builder(name: &str, stack_bytes: u64) -> Builder {
    let of_rust = std::env::var("RUST_MIN_STACK").ok().and_then(|bytes| bytes.parse().ok());
    let ordinary_bytes = stack_limit_bytes().max(of_rust).unwrap_or(0).min(STACK_BYTES_MAX);
    let bytes = stack_bytes.max(ordinary_bytes) + OWN_FRAMES_BYTES;
    Builder::new().name(name.to_string()).stack_size(bytes as usize)
}
