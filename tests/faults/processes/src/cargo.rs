//! Runs cargo from a test that cargo has started.

use std::process::Command;

/// cargo, without the environment variables that describe this test's package. ring's build
/// script watches them, so ring and its dependents would be rebuilt, and again by the next
/// command without them.
pub fn command() -> Command {
    let mut command = Command::new(env!("CARGO"));
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_")
            || text.starts_with("CARGO_MANIFEST_")
            || text == "OUT_DIR"
        {
            command.env_remove(name);
        }
    }
    command
}
