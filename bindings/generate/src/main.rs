//! Writes the options, statuses, errors and events of all languages from one source.
//!
//! The source is plain Rust in `core/src/options` and `core/src/types`: its names, doc comments,
//! defaults and ranges. `docs/interface.md` explains what is generated from it, and the rules.
//!
//! ```text
//! generate [--root FOLDER]            writes the files
//! generate [--root FOLDER] --check    says which files differ from what would be written
//! ```

use std::env;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

mod c;
mod cpp;
mod java;
mod model;
mod node;
mod python;
mod read;
mod text;

use read::Result;

/// A file to write. `path` is relative to the root of the repository.
pub struct Written {
    pub path: String,
    pub content: String,
}

fn main() -> ExitCode {
    match run(env::args().skip(1).collect()) {
        Ok(code) => code,
        Err(message) => {
            eprintln!("generate: {message}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: Vec<String>) -> Result<ExitCode> {
    let (mut root, mut only_check) = (PathBuf::from("."), false);
    let mut arguments = arguments.into_iter();
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--check" => only_check = true,
            "--root" => root = arguments.next().ok_or("--root needs a folder")?.into(),
            other => return Err(format!("there is no argument {other}")),
        }
    }
    let interface = read::read(&root)?;
    let mut files = c::files(&interface);
    files.extend(cpp::files(&interface));
    let interface = interface.without(model::Kind::CheckpointStore);
    files.extend(python::files(&interface));
    files.push(python::stub(&root, &interface)?);
    for language in [node::files, java::files] {
        files.extend(language(&interface));
    }
    for file in &mut files {
        if file.path.ends_with(".rs") {
            file.content = format_rust(&root, &file.content)?;
        }
    }
    let mut differing = 0;
    for file in &files {
        let path = root.join(&file.path);
        if fs::read_to_string(&path).is_ok_and(|content| content == file.content) {
            continue;
        }
        differing += 1;
        println!("{}", file.path);
        if !only_check {
            write(&path, &file.content)?;
        }
    }
    if only_check && differing > 0 {
        return Err("these files differ from what the core says: run `make generate`".to_string());
    }
    Ok(ExitCode::SUCCESS)
}

fn write(path: &Path, content: &str) -> Result<()> {
    let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
    folder
        .and_then(|()| fs::write(path, content))
        .map_err(|error| format!("{}: {error}", path.display()))
}

/// Formats Rust code with the settings of the repository.
fn format_rust(root: &Path, source: &str) -> Result<String> {
    let failed = |error: &dyn std::fmt::Display| {
        format!("rustfmt: {error}; install it with: rustup component add rustfmt")
    };
    let mut rustfmt = Command::new("rustfmt")
        .args(["--edition", "2021", "--config-path"])
        .arg(root.join("rustfmt.toml"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|error| failed(&error))?;
    // rustfmt reads all of its input before it writes anything, so this cannot deadlock.
    let mut input = rustfmt.stdin.take().ok_or("rustfmt has no standard input")?;
    input.write_all(source.as_bytes()).map_err(|error| failed(&error))?;
    drop(input);
    let output = rustfmt.wait_with_output().map_err(|error| failed(&error))?;
    if !output.status.success() {
        return Err(failed(&output.status));
    }
    String::from_utf8(output.stdout).map_err(|error| failed(&error))
}
