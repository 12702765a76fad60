//! Python: enums, dataclasses and exceptions in `bindings/python/python/libraft/`, the conversions
//! to and from them in `bindings/python/src/interface/`, and the stub, which describes the native
//! half to editors.

use crate::model::{Enum, ErrorKind, Events, Field, Interface, Kind, Struct, Value};
use crate::read::Result;
use crate::text::{constant_case, exception_text, sentences, snake_case, wrap, Spelling, Text};
use crate::Written;

mod native;
mod stub;

pub use stub::stub;

/// The maximum length of a line, as in `pyproject.toml`.
const WIDTH: usize = 100;

/// The builtin base classes of exceptions. Programs can catch errors by these classes too.
const BUILTINS: &[(&str, &str)] = &[("Usage", "ValueError"), ("Operational", "OSError")];

pub fn files(interface: &Interface) -> Vec<Written> {
    let python = |name: &str, from: &str, content: String| Written {
        path: format!("bindings/python/python/libraft/{name}.py"),
        content: format!(
            "# Generated from {} by `make generate`: edit that file.\n{content}",
            crate::read::path_of(from)
        ),
    };
    let mut files = vec![
        python("codes", "error", codes(interface)),
        python("exceptions", "error", exceptions(&interface.error_kinds)),
        python("status", "status", statuses(interface)),
        python("events", "event", events(&interface.events)),
    ];
    files.extend(native::files(interface));
    files
}

struct Python;

impl Spelling for Python {
    fn name(&self, name: &str) -> String {
        format!("`{name}`")
    }
    fn code(&self, name: &str) -> String {
        format!("Code.{}", constant_case(name))
    }
}

fn spelled(text: &Text) -> String {
    text.spelled(&Python)
}

/// A docstring: on one line if it fits, else with the first sentence above the rest. Empty lines
/// separate paragraphs. Paragraphs with indented lines, such as lists of arguments, keep their
/// lines.
fn docstring(text: &str, indent: &str) -> String {
    let text = text.trim();
    if !text.contains('\n') && indent.len() + text.len() + 6 <= WIDTH {
        return format!("{indent}\"\"\"{text}\"\"\"\n");
    }
    let (first, others) = text.split_once("\n\n").unwrap_or((text, ""));
    let first = first.replace('\n', " ");
    let end = first.find(". ").map_or(first.len(), |end| end + 1);
    let (summary, rest) = first.split_at(end);
    let mut paragraphs = vec![wrap(&format!("\"\"\"{summary}"), indent, WIDTH)];
    for paragraph in [rest].into_iter().chain(others.split("\n\n")).map(str::trim_end) {
        if paragraph.contains("\n    ") {
            let lines = paragraph.lines().map(|line| format!("{indent}{line}\n"));
            paragraphs.push(lines.collect());
        } else if !paragraph.is_empty() {
            paragraphs.push(wrap(paragraph, indent, WIDTH));
        }
    }
    if paragraphs.len() == 1 {
        // With the closing quotes, a single line would be too long.
        paragraphs[0] = wrap(&format!("\"\"\"{summary}"), indent, WIDTH - 3);
    }
    paragraphs.join("\n") + indent + "\"\"\"\n"
}

fn codes(interface: &Interface) -> String {
    let mut out = "\"\"\"What errors have: a code, an outcome, and perhaps a leader.\"\"\"\n\n\
        import enum\nfrom dataclasses import dataclass\n\n\n"
        .to_string();
    out += "class Code(enum.IntEnum):\n";
    out += &docstring(
        &format!("{} The numbers never change.", spelled(&interface.codes.text)),
        "    ",
    );
    out += "\n";
    for code in &interface.codes.values {
        out += &format!("    {} = {}\n", constant_case(&code.name), code.number);
        out += &docstring(&spelled(&code.text), "    ");
    }
    out + "\n\n" + &text_enum(&interface.outcomes) + "\n\n" + &dataclass(interface.part("Leader"))
}

/// An enum whose values are strings, so that programs can print and compare them and write them to
/// JSON.
fn text_enum(enumeration: &Enum) -> String {
    let mut out = format!("class {}(str, enum.Enum):\n", enumeration.name);
    out += &docstring(&spelled(&enumeration.text), "    ");
    out += "\n";
    for value in &enumeration.values {
        out += &text_value(&value.name, &spelled(&value.text));
    }
    out + "\n    __str__ = str.__str__\n"
}

fn text_value(name: &str, text: &str) -> String {
    let name = snake_case(name);
    format!("    {} = \"{name}\"\n", name.to_uppercase()) + &docstring(text, "    ")
}

fn dataclass(structure: &Struct) -> String {
    let mut out = format!("@dataclass(frozen=True)\nclass {}:\n", structure.name);
    out += &docstring(&spelled(&structure.text), "    ");
    out += "\n";
    for field in &structure.fields {
        out += &format!("    {}: {}\n", field.name, annotation(field.kind));
        out += &docstring(&spelled(&field.text), "    ");
    }
    out
}

/// Whether an option is the path of a PEM file or its content. Python has more types than `str` for
/// both.
fn is_pem(field: &Field) -> bool {
    matches!(field.name.as_str(), "certificate" | "private_key" | "authorities")
}

fn annotation(kind: Kind) -> &'static str {
    match kind {
        Kind::Id | Kind::Number | Kind::SignedNumber => "int",
        Kind::OptionalId => "int | None",
        Kind::Flag => "bool",
        Kind::Text | Kind::Uuid => "str",
        Kind::Path => "str | os.PathLike[str]",
        Kind::OptionalPath => "str | os.PathLike[str] | None",
        Kind::Role => "Role",
        Kind::MemberRole => "MemberRole",
        Kind::Leader => "Leader | None",
        Kind::Failure => "Error | None",
        Kind::Code => "Code",
        Kind::Texts => "Sequence[str]",
        Kind::InitialMembers => "Mapping[int, str]",
        Kind::Storage => "Storage | None",
        Kind::Connector => "Callable[[int, str], socket.socket] | None",
        Kind::CheckpointStore => unreachable!("only C and C++ have a checkpoint store"),
    }
}

fn exceptions(kinds: &[ErrorKind]) -> String {
    let mut out = "\"\"\"The exceptions, by what the caller does next.\"\"\"\n\n\
        from libraft.errors import Error\n"
        .to_string();
    let mut class = |name: &str, bases: &str, text: &str| {
        out += &format!("\n\nclass {name}Error({bases}):\n{}", docstring(text, "    "));
    };
    for kind in kinds {
        let builtin = BUILTINS.iter().find(|(name, _)| *name == kind.name);
        let bases = builtin.map_or("Error".to_string(), |(_, builtin)| format!("Error, {builtin}"));
        class(&kind.name, &bases, &exception_text(kind, &Python));
    }
    let text = "A UsageError for an argument that has the wrong type, or is missing.";
    class("ArgumentType", "UsageError, TypeError", text);
    let text = "The program has stopped waiting, as in `result(timeout)`. The call continues.";
    class("WaitTimeout", "OutcomeUnknownError, TimeoutError", text);
    out
}

fn statuses(interface: &Interface) -> String {
    let mut out = "\"\"\"The status of nodes and groups.\"\"\"\n\nimport enum\n\
        from dataclasses import dataclass\n\nfrom libraft.codes import Leader\n\
        from libraft.errors import Error\n"
        .to_string();
    for enumeration in &interface.enums {
        out += "\n\n";
        out += &text_enum(enumeration);
    }
    for structure in interface.statuses.iter().chain([interface.part("Member")]) {
        out += "\n\n";
        out += &dataclass(structure);
    }
    out
}

fn events(events: &Events) -> String {
    let mut out = "\"\"\"What happens to a group.\"\"\"\n\nimport enum\n\
        from dataclasses import dataclass\n\nfrom libraft.codes import Code\nfrom libraft.status import Role\n\n\n\
        class EventKind(str, enum.Enum):\n    \"\"\"What happened.\"\"\"\n\n"
        .to_string();
    for kind in &events.kinds {
        let names: Vec<String> =
            kind.fields.iter().map(|(at, _)| format!("`{}`", events.fields[*at].name)).collect();
        let fields = match names.split_last() {
            None => String::new(),
            Some((last, [])) => format!("See {last}."),
            Some((last, others)) => format!("See {} and {last}.", others.join(", ")),
        };
        out += &text_value(&kind.name, &sentences(&[&spelled(&kind.text), &fields]));
    }
    out += "\n    __str__ = str.__str__\n\n\n@dataclass(frozen=True)\nclass Event:\n";
    let unused = "Fields that do not belong to this kind of event are 0 or None.";
    out += &docstring(&sentences(&[&spelled(&events.text), unused]), "    ");
    out += "\n    kind: EventKind\n    \"\"\"What happened.\"\"\"\n";
    for field in &events.fields {
        let (annotation, missing) = match field.kind {
            Kind::Role => ("Role | None = None", ""),
            Kind::Code => ("Code | None = None", ""),
            Kind::OptionalId => ("int = 0", "0 if there is none."),
            Kind::Id | Kind::Number => ("int = 0", ""),
            other => unreachable!("no event has a {other:?}: {}", field.name),
        };
        out += &format!("    {}: {annotation}\n", field.name);
        out += &docstring(&sentences(&[&spelled(&field.text), missing]), "    ");
    }
    out
}

/// A call that takes options: `Node.open` and `Node.start_group`.
struct Call<'a> {
    name: &'static str,
    /// The arguments before the keyword arguments.
    before: &'static str,
    options: &'a Struct,
}

/// An option that `Node.start_group` takes as its first argument.
const POSITIONAL: &str = "group_id";
/// The description of the second argument of `Node.start_group`.
const MACHINE: &str =
    "The state machine: an object of a subclass of StateMachine, ConcurrentStateMachine or \
    OnDiskStateMachine.";

fn calls(interface: &Interface) -> Vec<Call<'_>> {
    let befores = [("open", "$cls"), ("start_group", "$self, group_id, machine")];
    let calls = befores.into_iter().zip(&interface.options);
    calls.map(|((name, before), options)| Call { name, before, options }).collect()
}

impl Call<'_> {
    fn keywords(&self) -> impl Iterator<Item = &Field> {
        self.options.fields.iter().filter(|field| field.name != POSITIONAL)
    }

    /// The descriptions of the arguments, in the format that editors understand.
    fn help(&self) -> String {
        let mut out = "Args:\n".to_string();
        let mut argument = |name: &str, text: &str| {
            // The stub indents these lines by 8 more columns.
            let lines = wrap(&format!("{name}: {text}"), "        ", WIDTH - 8);
            out += &lines[4..];
        };
        for field in &self.options.fields {
            let limits = field.limits(["False", "True"]);
            argument(&field.name, &sentences(&[&spelled(&field.text), &limits]));
            if field.name == POSITIONAL {
                argument("machine", MACHINE);
            }
        }
        out
    }
}

/// How Python writes a default. None if the option must be set.
fn default(field: &Field) -> Option<String> {
    if field.is_required {
        return None;
    }
    Some(match (&field.default, field.kind) {
        (Some(Value::Number(number)), _) => number.to_string(),
        (Some(Value::Flag(flag)), _) => if *flag { "True" } else { "False" }.to_string(),
        (Some(Value::Text(text)), _) => format!("\"{text}\""),
        (_, Kind::Text) => "\"\"".to_string(),
        (_, Kind::Texts) => "()".to_string(),
        (_, Kind::InitialMembers) => "{}".to_string(),
        _ => "None".to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_docstring_has_its_first_sentence_above_the_rest_if_it_needs_more_lines() {
        assert_eq!(docstring("Short. Still short.", ""), "\"\"\"Short. Still short.\"\"\"\n");
        let (first, rest) = ("The first sentence.", "word ".repeat(20));
        let expected = format!("\"\"\"{first}\n\n{}\n\"\"\"\n", rest.trim());
        assert_eq!(docstring(&format!("{first} {rest}"), ""), expected);
    }

    #[test]
    fn lists_of_arguments_keep_their_lines() {
        let text = "Opens.\n\nArgs:\n    name: Its\n        name.";
        assert_eq!(docstring(text, ""), format!("\"\"\"{text}\n\"\"\"\n"));
    }
}
