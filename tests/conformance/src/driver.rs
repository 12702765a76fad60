//! The drivers listed in `drivers.toml`.

use std::path::Path;

use toml::{Table, Value};

use crate::Outcome;

/// How one language's driver is started, and what that language cannot express.
#[derive(Clone, Debug)]
pub struct Driver {
    pub name: String,
    /// Program and arguments. In all commands, `{build}` is cargo's output folder and `{root}` the
    /// repository root, where they run.
    pub command: Vec<String>,
    /// The key-value program in this language, if this driver represents the language.
    pub example: Option<Vec<String>>,
    /// The required prefix of the running executable's name, which proves that the state lives
    /// in that language.
    pub runtime: String,
    /// The language that the driver reports, if it is not the driver's name. Two drivers may have
    /// the same language.
    pub language: Option<String>,
    /// Misuses that the language's compiler rejects.
    pub impossible: Vec<String>,
    /// A text that every stack trace of the language contains, if the language has stack traces.
    pub trace: String,
}

impl Driver {
    fn parse(mut table: Table) -> Outcome<Driver> {
        let driver = Driver {
            name: words(&mut table, "name")?.concat(),
            command: words(&mut table, "command")?,
            example: Some(words(&mut table, "example")?).filter(|example| !example.is_empty()),
            runtime: words(&mut table, "runtime")?.concat(),
            language: Some(words(&mut table, "language")?.concat()).filter(|name| !name.is_empty()),
            impossible: words(&mut table, "impossible")?,
            trace: words(&mut table, "trace")?.concat(),
        };
        match table.keys().next() {
            Some(unknown) => Err(format!("'{unknown}' of a driver is not known").into()),
            None if driver.name.is_empty() || driver.command.is_empty() => {
                Err("a driver lacks its name or its command".into())
            }
            None => Ok(driver),
        }
    }
}

/// Removes a string or a list of strings from a table; empty if the key is missing.
fn words(table: &mut Table, key: &str) -> Outcome<Vec<String>> {
    let values = match table.remove(key) {
        None => Vec::new(),
        Some(Value::Array(values)) => values,
        Some(value) => vec![value],
    };
    let word = |value: Value| value.as_str().map(str::to_string);
    let words: Option<Vec<String>> = values.into_iter().map(word).collect();
    words.ok_or_else(|| format!("'{key}' of a driver is neither text nor a list of texts").into())
}

fn parse(text: &str) -> Outcome<Vec<Driver>> {
    let Some(Value::Array(drivers)) = text.parse::<Table>()?.remove("driver") else {
        return Err("there is no [[driver]]".into());
    };
    let driver = |value| match value {
        Value::Table(table) => Driver::parse(table),
        _ => Err("a driver is no table".into()),
    };
    drivers.into_iter().map(driver).collect()
}

/// Reads the list. If `only` is not empty, keeps just those drivers.
pub fn read(path: &Path, profile: &str, only: &[String]) -> Outcome<Vec<Driver>> {
    let text = std::fs::read_to_string(path)
        .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let mut drivers = parse(&text).map_err(|error| format!("{}: {error}", path.display()))?;
    for name in only {
        if !drivers.iter().any(|driver| driver.name == *name) {
            return Err(format!("{} has no driver '{name}'", path.display()).into());
        }
    }
    drivers.retain(|driver| only.is_empty() || only.contains(&driver.name));
    let root = std::env::current_dir()?.to_string_lossy().into_owned();
    let build = build_folder(profile);
    for driver in &mut drivers {
        for word in driver.example.iter_mut().chain([&mut driver.command]).flatten() {
            *word = word.replace("{build}", &build).replace("{root}", &root);
        }
    }
    Ok(drivers)
}

/// Cargo's output folder for a profile, relative to the repository root.
pub fn build_folder(profile: &str) -> String {
    format!("target/{}", if profile == "dev" { "debug" } else { profile })
}
