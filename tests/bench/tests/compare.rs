//! The comparison of two builds, with very short turns. Nothing here depends on the measured times.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

const BENCH: &str = env!("CARGO_BIN_EXE_libraft-bench");

fn folder(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("bench-{name}"));
    fs::create_dir_all(&path).unwrap();
    path
}

fn script(path: PathBuf, text: &str) -> PathBuf {
    fs::write(&path, format!("#!/bin/bash\n{text}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path
}

/// Runs one round, with a base that is the shell script `base`. Returns the rows.
fn compare(name: &str, base: &str, arguments: &str) -> (Output, Vec<Value>) {
    let folder = folder(name);
    let this = script(folder.join("this"), &format!(r#"exec '{BENCH}' raftctl "$@""#));
    let base = script(folder.join("base"), base);
    let mut command = Command::new(BENCH);
    command.arg("compare").args([this, base]).arg("--directory").arg(&folder);
    command.args(["--json", "--rounds", "1", "--seconds", "0.1"]);
    let output = command.args(arguments.split(' ')).output().unwrap();
    eprintln!("{}", String::from_utf8_lossy(&output.stderr));
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 2, "the data is deleted");
    fs::remove_dir_all(&folder).unwrap();
    (output, document["rows"].as_array().unwrap().clone())
}

fn value(figures: &Value, key: &str) -> f64 {
    figures[key]["value"].as_f64().unwrap_or_else(|| panic!("no {key} in {figures}"))
}

#[test]
fn a_mode_that_an_older_build_lacks_is_absent_and_the_rest_is_measured() {
    // Reports the version of the protocol that has no `evaluate`.
    let base = format!(r#"exec '{BENCH}' raftctl "$@" > >(sed -u 's/^started .*/started 3/')"#);
    let arguments = "--rows steady,sustained --sizes 16384 --in-flight 8 --sustained-mib 4";
    let (output, rows) = compare("older", &base, arguments);
    assert!(output.status.success());
    let [default, evaluate, steady, sustained] = &rows[..] else { panic!("{rows:?}") };
    assert!(evaluate["base"]["p50_us"].is_null() && evaluate["base"]["failure"].is_null());
    for row in [default, evaluate, steady, sustained] {
        assert_eq!(value(&row["this"], "refused"), 0.0);
        assert!(value(&row["this"], "p999_us") >= value(&row["this"], "p99_us"));
    }
    for row in [default, steady, sustained] {
        assert_eq!(value(&row["base"], "refused"), 0.0);
        assert!(value(&row["base"], "p999_us") >= value(&row["base"], "p99_us"));
    }
    for build in ["this", "base"] {
        assert!(value(&steady[build], "written_per_byte") > 0.5, "each member writes each byte");
        assert!(value(&sustained[build], "written_per_byte") > 0.0);
    }
    assert!(steady["base"]["p99_us"].is_object());
    assert!(value(&sustained["base"], "payload_of_disk") > 0.0);
}

#[test]
fn a_base_that_fails_does_not_hide_the_results_of_this_build() {
    let (output, rows) = compare("failing", "exit 1", "--sizes 16 --in-flight 2 --modes default");
    assert!(!output.status.success());
    let [row] = &rows[..] else { panic!("only one row was asked for: {rows:?}") };
    assert!(row["base"]["failure"].is_string() && row["base"]["p50_us"].is_null());
    assert!(row["this"]["failure"].is_null() && row["this"]["p50_us"].is_object());
}
