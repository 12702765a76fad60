//! Adding an option takes one edit: the one that `docs/interface.md` shows.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What the page adds: the field with its text, its default, and its range.
const FIELD: &str = "\
    /// How long a group waits after its start before it takes an automatic snapshot.
    pub first_snapshot_delay_ms: u64,
";
const DEFAULT: &str = "first_snapshot_delay_ms: 0,";
const RANGE: &str = "first_snapshot_delay_ms: 0..=DAY_MS,";

/// What the generator reads.
const SOURCES: [&str; 4] =
    ["core/src", "bindings/python/src", "bindings/python/_libraft.pyi.in", "rustfmt.toml"];

const EXPECTED: [(&str, &str); 5] = [
    ("ffi/src/interface/options.rs", "pub first_snapshot_delay_ms: u64,"),
    ("include/libraft/options.hpp", "std::chrono::milliseconds first_snapshot_delay ="),
    ("bindings/python/python/libraft/_libraft.pyi", "first_snapshot_delay_ms: int = 0,"),
    ("bindings/node/lib/interface/options.ts", "firstSnapshotDelayMs?: number"),
    (
        "bindings/java/src/main/java/io/libraft/GroupOptions.java",
        "GroupOptions firstSnapshotDelay(Duration firstSnapshotDelay)",
    ),
];

fn copy(from: &Path, to: &Path) {
    if from.is_dir() {
        fs::create_dir_all(to).unwrap();
        for entry in fs::read_dir(from).unwrap() {
            let name = entry.unwrap().file_name();
            copy(&from.join(&name), &to.join(&name));
        }
    } else {
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        fs::copy(from, to).unwrap();
    }
}

/// Puts `line` before the end of the block that begins with `start`.
fn add(source: &mut String, start: &str, end: &str, line: &str) {
    let begin = source.find(start).unwrap_or_else(|| panic!("there is no {start}"));
    let at = begin + source[begin..].find(end).expect("the block ends");
    source.insert_str(at, line);
}

/// The words of a file, without comment markers.
fn words(text: &str) -> String {
    let lines = text.lines().map(|line| line.trim().trim_start_matches(['/', '*', ' ']));
    lines.collect::<Vec<_>>().join(" ").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn an_option_that_is_added_to_the_core_is_in_every_language_with_its_text() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let page = fs::read_to_string(root.join("docs/interface.md")).unwrap();
    for shown in [FIELD, DEFAULT, RANGE] {
        assert!(page.contains(shown), "docs/interface.md does not show {shown}");
    }

    let folder = format!("one-edit-{}", std::process::id());
    let place = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(folder);
    for source in SOURCES {
        copy(&root.join(source), &place.join(source));
    }
    let options = place.join("core/src/options/mod.rs");
    let mut source = fs::read_to_string(&options).unwrap();
    add(&mut source, "pub struct GroupOptions {", "\n}\n", &format!("\n{FIELD}"));
    add(&mut source, "\n        GroupOptions {", "\n        }\n", &format!("\n{DEFAULT}"));
    add(&mut source, "ranges!(GroupOptions {", "\n});\n", &format!("\n{RANGE}"));
    fs::write(&options, source).unwrap();

    let generate = Command::new(env!("CARGO_BIN_EXE_generate")).arg("--root").arg(&place).output();
    let output = generate.expect("the generator starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    for (file, declaration) in EXPECTED {
        let written = words(&fs::read_to_string(place.join(file)).unwrap());
        assert!(written.contains(declaration), "{file} does not have {declaration}");
        let text = "How long a group waits after its start before it takes an automatic snapshot.";
        assert!(written.contains(text), "{file} does not say what the option is");
        assert!(written.contains("to 1 day."), "{file} does not say the range");
    }
    fs::remove_dir_all(place).unwrap();
}
