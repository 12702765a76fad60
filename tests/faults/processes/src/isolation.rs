//! Runs a single test in a process of its own.

use std::process::Command;

use libraft_rig::dies_with_parent;

/// Set in the process that runs a single test.
const ALONE: &str = "LIBRAFT_TESTS_ALONE";

/// Runs `test` in a separate process, because it measures a whole process. `name` is its name among
/// the tests of this program.
pub fn in_own_process(name: &str, test: impl FnOnce()) {
    if std::env::var_os(ALONE).is_some() {
        return test();
    }
    let mut command = Command::new(std::env::current_exe().expect("a test knows its program"));
    command.env(ALONE, "1");
    run_test(command, name);
}

/// Runs one test with a command that starts this program, and prints its output.
pub(crate) fn run_test(mut command: Command, name: &str) {
    command.args(["--exact", name, "--nocapture", "--test-threads", "1"]);
    dies_with_parent(&mut command);
    let output = command.output().expect("this program runs");
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text);
    let is_passed = output.status.success() && text.contains("1 passed");
    assert!(is_passed, "{name}, in a process of its own:\n{text}");
    print!("{text}");
}
