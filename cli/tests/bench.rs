//! `raftctl bench` with very short turns. Nothing here depends on the measured times.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

fn value(figures: &Value, key: &str) -> f64 {
    figures[key]["value"].as_f64().unwrap_or_else(|| panic!("no {key} in {figures}"))
}

#[test]
fn each_row_has_its_figures_and_the_data_is_deleted() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bench-rows");
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
    command.args(["bench", "--json", "--rounds", "1", "--seconds", "0.1"]);
    let arguments = "--rows steady,sustained --sizes 16384 --in-flight 8 --sustained-mib 4";
    let output =
        command.args(arguments.split(' ')).arg("--directory").arg(&folder).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    std::fs::remove_dir(&folder).expect("the data is deleted");

    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    let rows = Vec::from_iter(document["rows"].as_array().unwrap().iter().map(|row| &row["this"]));
    let [_default, _evaluate, steady, sustained] = rows[..] else { panic!("{rows:?}") };
    for row in rows {
        assert_eq!(value(row, "refused"), 0.0);
        assert!(value(row, "p999_us") >= value(row, "p99_us"));
    }
    assert!(value(steady, "written_per_byte") > 0.5, "each member writes each byte");
    assert!(value(sustained, "written_per_byte") > 0.0);
    assert!(value(sustained, "payload_of_disk") > 0.0);
}
