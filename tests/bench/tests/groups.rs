//! The benchmark of groups, with few of them. Nothing here depends on the measured times.

use std::path::Path;
use std::process::Command;

#[test]
fn many_groups_form_sleep_outlive_a_node_and_restart() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bench-groups");
    let mut command = Command::new(env!("CARGO_BIN_EXE_libraft-bench"));
    command.args(["groups", "--groups", "30", "--directory"]).arg(&folder);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(String::from_utf8_lossy(&output.stdout).contains("all nodes restart"));
    std::fs::remove_dir(&folder).expect("the data is deleted");
}
