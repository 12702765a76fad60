//! Writes the `generated.rs` of each header in `ffi/src`: constants, structs, and a function for
//! every call that has none written by hand. cbindgen then writes the headers.

mod frozen;
mod functions;
mod structs;
mod types;

use std::collections::BTreeSet;
use std::path::Path;
use std::process::ExitCode;

use libraft_generate::model::{Call, Enum, Interface, Part, Type};
use libraft_generate::text::{Spelling, constant_case, sentences, wrap, wrap_hanging};
use libraft_generate::{Result, Written};

const HEADERS: [(Part, &str); 3] =
    [(Part::Core, "base"), (Part::Store, "store"), (Part::Experimental, "experimental")];

fn main() -> ExitCode {
    libraft_generate::run(files)
}

fn files(interface: &Interface, root: &Path) -> Result<Vec<Written>> {
    let by_hand = hand_written(root).map_err(|error| format!("ffi/src: {error}"))?;
    let mut files = Vec::new();
    let mut getters = BTreeSet::new();
    for (part, folder) in HEADERS {
        let mut out = "use std::ffi::*;\n\nuse super::*;
            use crate::arena::{Arena, Record};
            use crate::boundary::{self, Input, Out};\n"
            .to_string();
        out += &match part {
            Part::Core => tuning(interface, &by_hand) + &version(),
            _ => "use crate::base::*;\n".to_string(),
        };
        for (name, _) in frozen::ENUMS {
            out += &constants(interface.enumeration(name), part)?;
        }
        out += &structs::all(interface, part)?;
        for call in calls(interface, part) {
            let name = functions::name(call);
            if !by_hand.contains(&format!("fn {name}(")) {
                out += &functions::function(interface, call, &mut getters).map_err(|why| {
                    format!("{} has no C function: {why}, or write {name} in ffi/src", call.key())
                })?;
            }
        }
        let out = out.replace("crate::calls::", "libraft_shared::calls::");
        files.push(Written::new(format!("ffi/src/{folder}/generated.rs"), "//!", &out));
    }
    Ok(files)
}

/// The sources of all headers, except those that this program writes.
fn hand_written(root: &Path) -> std::io::Result<String> {
    let mut sources = String::new();
    for (_, folder) in HEADERS {
        for entry in root.join("ffi/src").join(folder).read_dir()? {
            let path = entry?.path();
            if !path.ends_with("generated.rs") {
                sources += &std::fs::read_to_string(path)?;
            }
        }
    }
    Ok(sources)
}

/// The calls that a header must have.
fn calls(interface: &Interface, part: Part) -> impl Iterator<Item = &Call> {
    let classes = interface.classes.iter().filter(move |class| {
        class.part == part && !class.is_encoded && !frozen::OMITTED.contains(&class.name.as_str())
    });
    let functions = if part == Part::Core { interface.functions.as_slice() } else { &[] };
    let all = functions.iter().chain(classes.flat_map(|class| &class.calls));
    let all = all.filter(|call| !frozen::OMITTED.contains(&call.key().as_str()));
    all.filter(|call| !call.is_hidden || lookup(frozen::FUNCTIONS, &call.key()).is_ok())
}

fn constants(of: &Enum, part: Part) -> Result<String> {
    let mut out = String::new();
    let mut names = String::new();
    let prefix = prefix(&of.name)?;
    for variant in of.variants.iter().filter(|it| of.part_of(it) == part) {
        let name = constant_case(&variant.name);
        let number = variant.number;
        let mut text = variant.text.spelled(&C::default());
        if !variant.fields.is_empty() {
            let fields: Vec<_> = variant.fields.iter().map(|it| it.name.as_str()).collect();
            text += &format!(" Fields: `{}`.", fields.join("`, `"));
        }
        out += &format!("\n{}pub const {prefix}{name}: i32 = {number};\n", doc(&text));
        names += &format!("{prefix}{name} => c\"{name}\",\n");
    }
    if of.name == "Code" && part == of.part {
        out += &format!(
            "\npub fn code_name(code: i32) -> &'static CStr {{
             match code {{ LIBRAFT_OK => c\"OK\", {names} _ => c\"UNKNOWN\" }} }}\n"
        );
    }
    Ok(out)
}

/// Documents the options that are no fields of the structs in C.
fn tuning(interface: &Interface, by_hand: &str) -> String {
    let mut out = String::new();
    for (options, noun) in [("NodeOptions", "node"), ("GroupOptions", "group")] {
        let layout = by_hand.split(&format!("pub struct libraft_{noun}_options ")).nth(1);
        let layout = layout.and_then(|rest| rest.split("\n}").next()).unwrap_or_default();
        out += &format!("\n/// The options of a {noun} that are set by name: see TUNING.\n///\n");
        for field in &interface.structure(options).fields {
            let is_number = matches!(field.ty, Type::Number | Type::Id | Type::Signed | Type::Flag);
            if is_number && !layout.contains(&format!("pub {}:", field.name)) {
                let text = field.text.spelled(&C::default());
                let limits = field.limits(["0", "1"]);
                let text = sentences(&[&format!("`{}`:", field.name), &text, &limits]);
                out += &wrap_hanging(&text, ["/// - ", "///   "], 100);
            }
        }
        out += &format!("pub type libraft_{noun}_tuning = *const c_char;\n");
    }
    out
}

fn version() -> String {
    let parts = env!("CARGO_PKG_VERSION").split(['.', '-']).take(3).flat_map(str::parse::<i32>);
    let number = parts.fold(0, |number, part| number * 1000 + part);
    format!(
        "\n/// The version of this header: 1000000 * major + 1000 * minor + patch.
         pub const LIBRAFT_VERSION_NUMBER: i32 = {number};\n"
    )
}

fn lookup(table: &[(&str, &'static str)], name: &str) -> Result<&'static str> {
    table.iter().find(|row| row.0 == name).map(|row| row.1).ok_or_else(|| unlisted(name))
}

fn unlisted(name: &str) -> String {
    format!("add {name} to bindings/generate/src/bin/generate-c/frozen.rs")
}

fn prefix(enumeration: &str) -> Result<String> {
    Ok(format!("LIBRAFT_{}_", lookup(frozen::ENUMS, enumeration)?))
}

/// It leaves room for the indentation of a field.
fn doc(text: &str) -> String {
    wrap(text, "/// ", 96)
}

/// The names that C spells differently in one text.
#[derive(Default)]
struct C(Vec<(String, String)>);

impl Spelling for C {
    fn name(&self, name: &str) -> String {
        match self.0.iter().find(|(known, _)| known == name) {
            Some((_, spelled)) => spelled.clone(),
            None if name == "None" => "NULL".to_string(),
            None => types::struct_name(name).unwrap_or_else(|_| format!("`{name}`")),
        }
    }

    fn code(&self, name: &str) -> String {
        format!("LIBRAFT_ERR_{}", constant_case(name))
    }
}
