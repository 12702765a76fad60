//! The process's allocator.

/// Returns the pages of freed memory to the system. glibc keeps those that lie between allocations
/// until it is asked. This takes milliseconds for each 100 MiB, and blocks allocations meanwhile.
pub(crate) fn trim() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: the function takes no pointer, and any thread may call it.
    unsafe {
        libc::malloc_trim(0);
    }
}
