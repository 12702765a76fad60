//! The edits that `docs/internals/interface.md` shows are enough to add a call or an option.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What the generators read.
const SOURCES: [&str; 5] =
    ["core/src", "ffi/src", "bindings/shared/src", "bindings/python/python", "rustfmt.toml"];

const C: &str = env!("CARGO_BIN_EXE_generate-c");
const JAVA: &str = env!("CARGO_BIN_EXE_generate-java");
const NODE: &str = env!("CARGO_BIN_EXE_generate-node");
const PYTHON: &str = env!("CARGO_BIN_EXE_generate-python");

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

/// A copy of the sources, in which one file is edited.
fn edited(name: &str, file: &str, edit: impl FnOnce(&mut String)) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let place = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&place);
    for source in SOURCES {
        copy(&root.join(source), &place.join(source));
    }
    let mut source = fs::read_to_string(place.join(file)).unwrap();
    edit(&mut source);
    fs::write(place.join(file), source).unwrap();
    place
}

/// The words of the files that a generator has changed, or its error.
fn generate(generator: &str, place: &Path) -> Result<String, String> {
    let output = Command::new(generator).arg("--root").arg(place).output().unwrap();
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into());
    }
    let read = |file| words(&fs::read_to_string(place.join(file)).unwrap());
    Ok(String::from_utf8_lossy(&output.stdout).lines().map(read).collect())
}

/// An example in Rust from the page.
fn shown(number: usize) -> &'static str {
    let rest =
        include_str!("../../../docs/internals/interface.md").split("```rust").nth(number).unwrap();
    rest.split("```").next().unwrap()
}

#[test]
fn a_call_is_in_every_binding_with_its_record_and_c_asks_for_the_layout() {
    let place = edited("one-call", "bindings/shared/src/calls/store.rs", |source| {
        add(source, "impl Store {", "\n}\n", shown(1));
        source.push_str("/// A count.\npub struct Count {\n/// The keys so far.\npub keys: u64 }");
    });
    for (generator, declaration) in [
        (PYTHON, "Future[records.Count]"),
        (NODE, "Promise<Count>"),
        (JAVA, "Pending<Count> count("),
    ] {
        let written = generate(generator, &place).unwrap();
        for text in [declaration, "Counts the keys of a range.", "The keys so far."] {
            assert!(written.contains(text), "{generator} has not written {text}");
        }
    }
    assert!(generate(C, &place).is_err_and(|error| error.contains("frozen.rs")));
}

#[test]
fn an_option_is_in_every_language_with_its_text_and_its_range() {
    let place = edited("one-option", "core/src/options/mod.rs", |source| {
        add(source, "pub struct GroupOptions {", "\n}\n", shown(2));
        add(source, "\n        GroupOptions {\n", "\n        }\n", "first_snapshot_delay_ms: 0,");
        add(source, "ranges!(GroupOptions {", "\n});\n", "first_snapshot_delay_ms: 0..=DAY_MS,");
    });
    for (generator, declaration) in [
        (C, "`first_snapshot_delay_ms`:"),
        (PYTHON, "first_snapshot_delay_ms: int"),
        (NODE, "firstSnapshotDelayMs?: number"),
        (JAVA, "GroupOptions firstSnapshotDelay(Duration"),
    ] {
        let written = generate(generator, &place).unwrap();
        for text in [declaration, "takes an automatic snapshot.", "By default 0; from 0 to 1 day."]
        {
            assert!(written.contains(text), "{generator} has not written {text}");
        }
    }
}
