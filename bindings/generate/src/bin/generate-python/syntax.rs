//! Docstrings, lists and annotations, as `ruff format` leaves them.

use libraft_generate::model::Type;
use libraft_generate::text::{Spelling, constant_case, wrap};

/// The maximum length of a line, as in `pyproject.toml`.
pub const WIDTH: usize = 100;
pub const INDENT: &str = "    ";

/// The enum whose variants are their plain values in Python: see `_values.py`.
pub const UNTAGGED: &str = "OperationResult";

pub struct Python;

impl Spelling for Python {
    fn name(&self, name: &str) -> String {
        format!("`{name}`")
    }

    fn code(&self, name: &str) -> String {
        format!("Code.{}", constant_case(name))
    }
}

/// `arguments` are the finished lines that describe them.
pub fn docstring(text: &str, arguments: &str, indent: &str) -> String {
    // Leaves room for the closing quotes.
    let body = wrap(&format!("\"\"\"{text}"), indent, WIDTH - 3);
    match arguments {
        "" if body.lines().count() == 1 => format!("{}\"\"\"\n", body.trim_end()),
        "" => format!("{body}{indent}\"\"\"\n"),
        _ => format!("{body}\n{indent}Args:\n{arguments}{indent}\"\"\"\n"),
    }
}

/// A list on one line if it fits, or else with a line for each item.
pub fn bracketed(indent: &str, open: &str, items: &[String], close: &str) -> String {
    let line = format!("{indent}{open}{}{close}", items.join(", "));
    if line.len() <= WIDTH {
        return line + "\n";
    }
    let lines: Vec<String> = items.iter().map(|it| format!("{indent}{INDENT}{it},\n")).collect();
    format!("{indent}{open}\n{}{indent}{close}\n", lines.concat())
}

/// The base class of `name` that the source `idioms` defines.
pub fn idioms_of(name: &str, idioms: &str) -> Option<String> {
    idioms.contains(&format!("class {name}Idioms")).then(|| format!("idioms.{name}Idioms"))
}

/// The annotation of a result. `records` is the prefix of records and enums.
pub fn result_type(of: &Type, records: &str) -> String {
    match of {
        Type::Nothing => "None".into(),
        Type::Flag => "bool".into(),
        Type::Number | Type::Id | Type::Signed => "int".into(),
        Type::Duration => "float".into(),
        Type::Text | Type::Uuid => "str".into(),
        Type::Bytes => "bytes".into(),
        Type::Error => "Error".into(),
        Type::Optional(inner) => result_type(inner, records) + " | None",
        Type::List(item) => format!("list[{}]", result_type(item, records)),
        Type::Enum(name) if name == UNTAGGED => "Any".into(),
        Type::Record(name) | Type::Enum(name) => format!("{records}{name}"),
        Type::Class(name) => name.clone(),
        other => unreachable!("Python has no annotation for {other:?}"),
    }
}

/// The annotation of the argument `name`.
pub fn argument_type(name: &str, of: &Type) -> String {
    match of {
        Type::Text if matches!(name, "certificate" | "private_key" | "authorities") => {
            "str | bytes | os.PathLike[str]".into()
        }
        Type::Bytes => "Data".into(),
        Type::Duration => "Duration".into(),
        Type::Path => "str | os.PathLike[str]".into(),
        Type::Optional(inner) => argument_type(name, inner) + " | None",
        Type::List(item) => format!("Iterable[{}]", argument_type(name, item)),
        Type::Relation => r#"Literal["==", "!=", "<", ">"]"#.into(),
        Type::AnyLease => "Lease | AsyncLease | Lock | AsyncLock | int".into(),
        Type::QueryPosition => "records.QueryAnswer | tuple[str, int]".into(),
        Type::InitialMembers => "Mapping[int, str]".into(),
        Type::Storage => "Storage | str | os.PathLike[str]".into(),
        Type::Connector => "Callable[[int, str], socket.socket]".into(),
        other => result_type(other, ""),
    }
}
