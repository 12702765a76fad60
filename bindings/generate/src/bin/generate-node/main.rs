//! Writes `bindings/node/lib/generated`: the typed calls, records and options of Node.js.

mod calls;
mod types;

use std::collections::BTreeSet;
use std::process::ExitCode;

use libraft_generate::Written;
use libraft_generate::model::{Interface, Part, Type};
use libraft_generate::text::{Spelling, Text, constant_case, wrap};

const WIDTH: usize = 100;

/// The types that TypeScript has itself.
const BUILT_IN: [&str; 2] = ["Buffer", "Promise"];

fn main() -> ExitCode {
    libraft_generate::run(|interface, _| {
        let node = Node(interface);
        let file = |name: &str, content: String| {
            Written::new(format!("bindings/node/lib/generated/{name}.ts"), "//", &content)
        };
        Ok(vec![
            file("calls", calls::calls(&node)),
            file("codes", types::codes(&node)),
            file("index", calls::index(&node)),
            file("options", with_imports(types::options(&node))),
            file("records", with_imports(types::records(&node))),
        ])
    })
}

/// The interface, as Node.js spells it.
struct Node<'a>(&'a Interface);

impl Spelling for Node<'_> {
    fn name(&self, name: &str) -> String {
        format!("`{}`", if name == "None" { "undefined".into() } else { self.0.node_name(name) })
    }

    fn code(&self, name: &str) -> String {
        format!("`{}`", constant_case(name))
    }
}

impl Node<'_> {
    fn type_comment(&self, text: &Text, part: Part) -> String {
        let tag = if part == Part::Experimental { "\n\n@experimental" } else { "" };
        comment(&(text.spelled(self) + tag), "")
    }
}

fn result_type(of: &Type) -> String {
    match of {
        Type::Nothing => "void".into(),
        Type::Flag => "boolean".into(),
        Type::Number | Type::Duration => "number".into(),
        Type::Id | Type::Signed => "bigint".into(),
        Type::Text | Type::Path | Type::Uuid => "string".into(),
        Type::Bytes => "Buffer".into(),
        Type::Error => "LibraftError".into(),
        Type::Optional(inner) => result_type(inner) + " | undefined",
        Type::List(item) => array(result_type(item)),
        // `Event` is a global class.
        Type::Record(name) if name == "Event" => "WatchEvent".into(),
        Type::Class(name) | Type::Options(name) | Type::Record(name) | Type::Enum(name) => {
            name.clone()
        }
        // These are written by hand, under the same names.
        other => format!("{other:?}"),
    }
}

fn argument_type(of: &Type) -> String {
    match of {
        Type::Id => "Id".into(),
        Type::Signed => "bigint | number".into(),
        Type::Bytes => "Bytes".into(),
        Type::Storage => "Storage | string".into(),
        Type::Optional(inner) => argument_type(inner) + " | undefined",
        Type::List(item) => format!("readonly {}", array(argument_type(item))),
        other => result_type(other),
    }
}

fn array(item: String) -> String {
    if item.contains(' ') { format!("({item})[]") } else { item + "[]" }
}

/// The type of a value that is present.
fn present(of: &Type) -> &Type {
    match of {
        Type::Optional(inner) => inner,
        other => other,
    }
}

/// A doc comment, on one line if there is room.
fn comment(text: &str, indent: &str) -> String {
    let line = format!("{indent}/** {text} */");
    if line.len() <= WIDTH && !text.contains('\n') {
        line + "\n"
    } else {
        format!("{indent}/**\n{}{indent} */\n", wrap(text, &format!("{indent} * "), WIDTH))
    }
}

/// Items between `open` and `close`: on one line if there is room, or else each on its own.
fn list(indent: &str, open: &str, items: &[String], close: &str) -> String {
    let line = format!("{indent}{open}{}{close}", items.join(", "));
    if line.len() <= WIDTH {
        return line + "\n";
    }
    let items = items.join(&format!(",\n{indent}  "));
    format!("{indent}{}\n{indent}  {items},\n{indent}{}\n", open.trim_end(), close.trim_start())
}

/// Imports the types that `code` uses but does not declare.
fn with_imports(code: String) -> String {
    let lines = code.lines().filter(|line| !line.trim_start().starts_with(['/', '*']));
    let outside_strings = lines.flat_map(|line| line.split('\'').step_by(2));
    let words = outside_strings.flat_map(|it| it.split(|letter: char| !letter.is_alphanumeric()));
    let is_declared = |name: &str| {
        let declares = |keyword| code.contains(&format!("{keyword} {name} "));
        BUILT_IN.contains(&name)
            || ["class", "extends", "export interface", "export type"].iter().any(declares)
    };
    let used: BTreeSet<&str> = words.filter(|it| it.starts_with(char::is_uppercase)).collect();
    let names: Vec<_> = used.into_iter().filter(|it| !is_declared(it)).map(String::from).collect();
    list("", "import type { ", &names, " } from '../index';") + &code
}
