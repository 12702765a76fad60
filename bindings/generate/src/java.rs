//! Java: options, records, enums, exceptions and listeners in `bindings/java/src/main/java`, and
//! the Rust code that exchanges them with Java, in [`native`].
//!
//! The files are formatted as `google-java-format --aosp` would do it.

use crate::model::{Enum, EnumValue, ErrorKind, Events, Field, Interface, Kind, Struct};
use crate::text::{
    camel_case, constant_case, exception_text, sentences, wrap, wrap_hanging, Spelling, Text,
};
use crate::Written;

mod native;
mod options;

/// The maximum length of a line.
const WIDTH: usize = 100;

pub fn files(interface: &Interface) -> Vec<Written> {
    let mut files = native::files(interface);
    for structure in &interface.options {
        let members = interface.part("InitialMember");
        files.push(file(&structure.name, "options", &options::class(structure, members)));
    }
    for structure in &interface.statuses {
        files.push(file(&structure.name, "status", &record(structure)));
    }
    files.push(file("Leader", "error", &record(interface.part("Leader"))));
    files.push(file("Member", "status", &record(interface.part("Member"))));
    for found in &interface.enums {
        files.push(file(&found.name, "status", &enumeration(found, &found.values)));
    }
    // `Applied` is left out, because no exception reports a success.
    let outcomes: Vec<&EnumValue> =
        interface.outcomes.values.iter().filter(|value| value.name != "Applied").collect();
    files.push(file("Outcome", "error", &enumeration(&interface.outcomes, outcomes)));
    files.push(file("ErrorCode", "error", &codes(interface)));
    for kind in &interface.error_kinds {
        files.push(file(&format!("{}Exception", kind.name), "error", &exception_class(kind)));
    }
    files.push(file("GroupListener", "event", &listener(&interface.events)));
    files.push(file("EventReader", "event", &event_reader(&interface.events)));
    files
}

/// A class of the package, with the imports that it needs.
fn file(class: &str, from: &str, body: &str) -> Written {
    let mut content = format!(
        "// Generated from {} by `make generate`: edit that file.\n\npackage io.libraft;\n\n",
        crate::read::path_of(from)
    );
    let packages = [
        ("java.nio.file", "Path"),
        ("java.time", "Duration"),
        ("java.util", "List"),
        ("java.util", "Optional"),
        ("java.util", "OptionalLong"),
        ("java.util", "UUID"),
    ];
    let is_word = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let imports: String = packages
        .iter()
        .filter(|(_, name)| body.split(|letter| !is_word(letter)).any(|word| word == *name))
        .map(|(package, name)| format!("import {package}.{name};\n"))
        .collect();
    if !imports.is_empty() {
        content += &format!("{imports}\n");
    }
    Written {
        path: format!("bindings/java/src/main/java/io/libraft/{class}.java"),
        content: content + body,
    }
}

struct Java;

impl Spelling for Java {
    fn name(&self, name: &str) -> String {
        format!("{{@code {}}}", camel_case(name.strip_suffix("_ms").unwrap_or(name)))
    }
    fn code(&self, name: &str) -> String {
        format!("{{@link ErrorCode#{}}}", constant_case(name))
    }
}

fn spelled(text: &Text) -> String {
    text.spelled(&Java)
}

fn name(field: &Field) -> String {
    camel_case(field.name_without_unit())
}

/// A documentation comment with its tags, such as `@return this`.
fn comment(text: &str, tags: &[String], indent: &str) -> String {
    let one_line = format!("{indent}/** {text} */\n");
    if tags.is_empty() && one_line.len() <= WIDTH + 1 {
        return one_line;
    }
    let mut out = format!("{indent}/**\n{}", wrap(text, &format!("{indent} * "), WIDTH));
    if !tags.is_empty() {
        out += &format!("{indent} *\n");
    }
    for tag in tags {
        let prefixes = [format!("{indent} * "), format!("{indent} *     ")];
        out += &wrap_hanging(tag, [&prefixes[0], &prefixes[1]], WIDTH);
    }
    out + &format!("{indent} */\n")
}

/// `before(a, b)after`, broken into lines that are short enough.
fn list(indent: &str, before: &str, parts: &[String], after: &str) -> String {
    let (row, deeper) = (parts.join(", "), format!("{indent}        "));
    if indent.len() + before.len() + row.len() + after.len() + 2 <= WIDTH {
        return format!("{indent}{before}({row}){after}\n");
    }
    if deeper.len() + row.len() + after.len() < WIDTH {
        return format!("{indent}{before}(\n{deeper}{row}){after}\n");
    }
    let rows = parts.join(&format!(",\n{deeper}"));
    format!("{indent}{before}(\n{deeper}{rows}){after}\n")
}

/// A record with a method that reads its fields in the order in which the native half writes them.
fn record(structure: &Struct) -> String {
    let class = &structure.name;
    let fields = &structure.fields;
    let tags: Vec<String> = fields
        .iter()
        .map(|field| format!("@param {} {}", name(field), spelled(&field.text)))
        .collect();
    let (types, reads): (Vec<String>, Vec<String>) = fields
        .iter()
        .map(|field| {
            let (ty, read) = value(field.kind);
            (format!("{ty} {}", name(field)), read.to_string())
        })
        .unzip();
    comment(&spelled(&structure.text), &tags, "")
        + &list("", &format!("public record {class}"), &types, " {")
        + &format!("\n    static {class} read(FlatReader reader) {{\n")
        + &list("        ", &format!("return new {class}"), &reads, ";")
        + "    }\n}\n"
}

/// The type of a value that comes from the native half, and how it is read.
fn value(kind: Kind) -> (&'static str, &'static str) {
    match kind {
        Kind::Id | Kind::Number | Kind::SignedNumber => ("long", "reader.readLong()"),
        Kind::OptionalId => ("OptionalLong", "reader.readOptionalId()"),
        Kind::Flag => ("boolean", "reader.readBoolean()"),
        Kind::Text | Kind::Path | Kind::OptionalPath => ("String", "reader.readText()"),
        Kind::Uuid => ("UUID", "reader.readUuid()"),
        Kind::Role => ("Role", "Role.of(reader.readInt())"),
        Kind::MemberRole => ("MemberRole", "MemberRole.of(reader.readInt())"),
        Kind::Leader => ("Optional<Leader>", "reader.readOptional(Leader::read)"),
        Kind::Failure => {
            ("Optional<LibraftException>", "reader.readOptional(LibraftException::read)")
        }
        Kind::Code => ("ErrorCode", "ErrorCode.of(reader.readInt())"),
        Kind::Texts
        | Kind::InitialMembers
        | Kind::Storage
        | Kind::CheckpointStore
        | Kind::Connector => {
            unreachable!("{kind:?} is only given")
        }
    }
}

fn enumeration<'a>(of: &Enum, values: impl IntoIterator<Item = &'a EnumValue>) -> String {
    let class = &of.name;
    let (mut constants, mut cases) = (Vec::new(), String::new());
    for value in values {
        let name = constant_case(&value.name);
        constants.push(format!("{}    {name}", comment(&spelled(&value.text), &[], "    ")));
        cases += &format!("            case {} -> {name};\n", value.number);
    }
    format!(
        "{}public enum {class} {{\n{};\n\n\
         \x20   static {class} of(int number) {{\n        return switch (number) {{\n{cases}\
         \x20           default -> throw new AssertionError(\"there is no {class} \" + number);\n\
         \x20       }};\n    }}\n}}\n",
        comment(&spelled(&of.text), &[], ""),
        constants.join(",\n"),
    )
}

fn codes(interface: &Interface) -> String {
    let text = "The numbers are the same in every language, and never change.";
    let mut out = comment(&sentences(&[&spelled(&interface.codes.text), text]), &[], "");
    out += "public enum ErrorCode {\n";
    let constant = |code: &EnumValue| {
        let text = comment(&spelled(&code.text), &[], "    ");
        format!("{text}    {}({})", constant_case(&code.name), code.number)
    };
    out += &interface.codes.values.iter().map(constant).collect::<Vec<_>>().join(",\n");
    out += CODE_METHODS;
    for kind in &interface.error_kinds {
        let codes: Vec<String> = kind.codes.iter().map(|code| constant_case(code)).collect();
        let labels = format!("case {} ->", codes.join(", "));
        out += &wrap_hanging(&labels, [&" ".repeat(12), &" ".repeat(20)], WIDTH);
        let indent = " ".repeat(20);
        let new = format!("new {}Exception(details);\n", kind.name);
        out += &match kind.depends_on_outcome {
            true => format!(
                "{indent}unknown\n{indent}        ? new OutcomeUnknownException(details)\n\
                 {indent}        : {new}"
            ),
            false => format!("{indent}{new}"),
        };
    }
    out + "        };\n    }\n}\n"
}

/// The methods of `ErrorCode`, up to the cases of the last one.
const CODE_METHODS: &str = ";

    private final int number;

    ErrorCode(int number) {
        this.number = number;
    }

    /**
     * The number of this code in every language.
     *
     * @return Such as 201 for {@link #NOT_LEADER}.
     */
    public int number() {
        return number;
    }

    static ErrorCode of(int number) {
        for (ErrorCode code : values()) {
            if (code.number == number) {
                return code;
            }
        }
        throw new AssertionError(\"there is no error code \" + number);
    }

    LibraftException exception(ErrorDetails details) {
        boolean unknown = details.outcome() == Outcome.UNKNOWN;
        return switch (this) {
";

fn exception_class(kind: &ErrorKind) -> String {
    let class = format!("{}Exception", kind.name);
    comment(&exception_text(kind, &Java), &[], "")
        + &format!(
            "public final class {class} extends LibraftException {{\n\
             \x20   private static final long serialVersionUID = 1L;\n\n\
             \x20   {class}(ErrorDetails details) {{\n        super(details);\n    }}\n}}\n"
        )
}

/// One method for each kind of event.
fn listener(events: &Events) -> String {
    let mut out = "/**
 * Receives the events of a group on this node. Override the methods that you need.
 *
 * <p><b>Threads.</b> The node's delivery thread, or its executor, calls the listener with one event
 * of a group at a time, in order. While a listener blocks, up to 1,024 events wait for it; later
 * ones are lost. Exceptions of a listener are logged.
 */
public interface GroupListener {
"
    .to_string();
    for kind in &events.kinds {
        let fields: Vec<&Field> = kind.fields.iter().map(|(at, _)| &events.fields[*at]).collect();
        let tags: Vec<String> = fields
            .iter()
            .zip(&kind.fields)
            .map(|(field, (_, own))| {
                let empty = if *own == Kind::OptionalId { "Empty if there is none." } else { "" };
                format!("@param {} {}", name(field), sentences(&[&spelled(&field.text), empty]))
            })
            .collect();
        let parameters: Vec<String> = fields
            .iter()
            .zip(&kind.fields)
            .map(|(field, (_, own))| format!("{} {}", value(*own).0, name(field)))
            .collect();
        out += &format!("\n{}", comment(&spelled(&kind.text), &tags, "    "));
        out += &list("    ", &format!("default void on{}", kind.name), &parameters, " {}");
    }
    out + "}\n"
}

fn event_reader(events: &Events) -> String {
    let mut out =
        "/** Reads an event from the native library, and finds the method of the listener to call. */
final class EventReader {
    private EventReader() {}

    static GroupEvents.Event read(FlatReader reader) {
        int kind = reader.readInt();
        return switch (kind) {
"
        .to_string();
    for kind in &events.kinds {
        if kind.fields.is_empty() {
            out +=
                &format!("            case {} -> GroupListener::on{};\n", kind.number, kind.name);
            continue;
        }
        out += &format!("            case {} -> {{\n", kind.number);
        let mut names = Vec::new();
        for (at, own) in &kind.fields {
            let (ty, read) = value(*own);
            names.push(name(&events.fields[*at]));
            out += &format!("                {ty} {} = {read};\n", name(&events.fields[*at]));
        }
        let names = names.join(", ");
        out += &format!("                yield listener -> listener.on{}({names});\n", kind.name);
        out += "            }\n";
    }
    out + "            default -> throw new AssertionError(\"there is no event of kind \" + kind);
        };
    }
}
"
}
