//! Writes the calls, records, options and errors of all languages from one source.
//!
//! The source is plain Rust: `bindings/shared/src/calls`, and the types that those calls use.
//! `docs/internals/interface.md` has the rules. Each program in `src/bin` writes one language:
//!
//! ```text
//! generate-LANGUAGE [--root FOLDER]            writes the files
//! generate-LANGUAGE [--root FOLDER] --check    says which files differ from what would be written
//! ```

use std::env;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

pub mod model;
mod read;
pub mod text;

use model::Interface;
pub use read::Result;

/// A file to write. `path` is relative to the root of the repository.
pub struct Written {
    pub path: String,
    pub content: String,
}

impl Written {
    /// A file that says that it is generated. `comment` begins a comment in its language.
    pub fn new(path: impl Into<String>, comment: &str, content: &str) -> Written {
        let notice =
            "Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.";
        let content = format!("{comment} {notice}\n\n{}\n", content.trim_end());
        Written { path: path.into(), content }
    }
}

/// Returns the files of a language. It also gets the root of the repository.
pub type Language = fn(&Interface, &Path) -> Result<Vec<Written>>;

/// The `main` of a generator.
pub fn run(language: Language) -> ExitCode {
    match generate(language, env::args().skip(1).collect()) {
        Ok(code) => code,
        Err(message) => {
            eprintln!("generate: {message}");
            ExitCode::FAILURE
        }
    }
}

fn generate(language: Language, arguments: Vec<String>) -> Result<ExitCode> {
    let mut root = PathBuf::from(".");
    let mut only_check = false;
    let mut arguments = arguments.into_iter();
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--check" => only_check = true,
            "--root" => root = arguments.next().ok_or("--root needs a folder")?.into(),
            other => return Err(format!("there is no argument {other}")),
        }
    }
    let mut files = language(&read::read(&root)?, &root)?;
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
        return Err("these files differ from their source: run `make generate`".to_string());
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
        .args(["--edition", "2024", "--config-path"])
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
