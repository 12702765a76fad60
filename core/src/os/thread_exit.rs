//! What a thread may do while it ends.

/// Whether a thread drops its thread-local values without a lock, in the reverse order of their
/// first use, and before it clears the keys of other libraries. A destructor can then call into an
/// interpreter.
pub const DROPS_LOCALS_FIRST: bool = cfg!(all(target_os = "linux", target_env = "gnu"));
