//! The classes of options: fluent setters, and a constructor for the options without a default.

use super::{comment, list, name, spelled};
use crate::model::{Field, Kind, Struct};
use crate::text::sentences;

/// A class whose setters write the options that a program sets.
pub fn class(structure: &Struct, initial_member: &Struct) -> String {
    let class = &structure.name;
    let required: Vec<(usize, &Field)> =
        structure.fields.iter().enumerate().filter(|(_, field)| field.is_required).collect();
    let ids: Vec<&Field> =
        required.iter().map(|(_, field)| *field).filter(|field| field.kind == Kind::Id).collect();

    let mut out = comment(&spelled(&structure.text), &[], "");
    out += &format!("public final class {class} {{\n");
    out += "    private final OptionWriter options = new OptionWriter();\n";
    for id in &ids {
        out += &format!("    private final long {};\n", name(id));
    }

    let tags: Vec<String> = required
        .iter()
        .map(|(_, field)| {
            let limits = field.limits(["false", "true"]);
            format!("@param {} {}", name(field), sentences(&[&spelled(&field.text), &limits]))
        })
        .collect();
    let parameters: Vec<String> = required
        .iter()
        .map(|(_, field)| format!("{} {}", option_type(field), name(field)))
        .collect();
    out += "\n";
    out += &comment("Takes the options that have no default.", &tags, "    ");
    out += &list("    ", &format!("public {class}"), &parameters, " {");
    for (position, field) in &required {
        out += &set(*position, field);
    }
    for id in &ids {
        out += &format!("        this.{0} = {0};\n", name(id));
    }
    out += "    }\n";

    for (position, field) in structure.fields.iter().enumerate().filter(|(_, f)| !f.is_required) {
        out += "\n";
        out += &match field.kind {
            Kind::InitialMembers => add_initial_member(class, position, field, initial_member),
            _ => setter(class, position, field),
        };
    }
    for id in &ids {
        out += &format!("\n    long {0}() {{\n        return {0};\n    }}\n", name(id));
    }
    out += "\n    byte[] write() {\n        return options.finish();\n    }\n";
    if structure.takes(Kind::Storage) {
        out += "\n    StorageBridge[] storages() {\n        return options.storages();\n    }\n";
    }
    if structure.takes(Kind::Connector) {
        out += "\n    ConnectorBridge connector() {\n        return options.connector();\n    }\n";
    }
    out + "}\n"
}

fn option_type(field: &Field) -> &'static str {
    match field.kind {
        Kind::Number if field.is_duration() => "Duration",
        Kind::Id | Kind::Number | Kind::SignedNumber => "long",
        Kind::Flag => "boolean",
        Kind::Text => "String",
        Kind::Texts => "List<String>",
        Kind::Path | Kind::OptionalPath => "Path",
        Kind::Storage => "Storage",
        Kind::Connector => "Connector",
        other => unreachable!("no option is a {other:?}: {}", field.name),
    }
}

/// The line that writes an option with its number. The native half uses the same numbers.
fn set(position: usize, field: &Field) -> String {
    let write = match field.kind {
        Kind::Number if field.is_duration() => "duration",
        Kind::Id | Kind::Number => "number",
        Kind::SignedNumber => "signedNumber",
        Kind::Flag => "flag",
        Kind::Text => "text",
        Kind::Texts => "texts",
        Kind::Storage => "storage",
        Kind::Connector => "connector",
        _ => "path",
    };
    format!("        options.{write}({}, \"{1}\", {1});\n", position + 1, name(field))
}

fn setter(class: &str, position: usize, field: &Field) -> String {
    let name = name(field);
    // An option with neither default nor range is described by the last word of its name: "The
    // address."
    let value = match field.limits(["false", "true"]) {
        _ if field.kind == Kind::Storage => "The storage.".to_string(),
        empty if empty.is_empty() => {
            format!("The {}.", field.name.rsplit('_').next().unwrap_or_default())
        }
        limits => limits.replace('`', ""),
    };
    let tags = [format!("@param {name} {value}"), "@return this".to_string()];
    comment(&spelled(&field.text), &tags, "    ")
        + &format!("    public {class} {name}({} {name}) {{\n", option_type(field))
        + &set(position, field)
        + "        return this;\n    }\n"
}

fn add_initial_member(class: &str, position: usize, field: &Field, member: &Struct) -> String {
    let text = spelled(&field.text);
    let (first, rest) = text.split_at(1);
    let text = format!("Adds one of the initial members: {}{rest}", first.to_lowercase());
    let mut tags: Vec<String> = member
        .fields
        .iter()
        .map(|of| format!("@param {} {}", name(of), spelled(&of.text)))
        .collect();
    tags.push("@return this".to_string());
    let parameters: Vec<String> =
        member.fields.iter().map(|of| format!("{} {}", option_type(of), name(of))).collect();
    let names: Vec<String> = member.fields.iter().map(name).collect();
    comment(&text, &tags, "    ")
        + &list("    ", &format!("public {class} initialMember"), &parameters, " {")
        + &format!("        options.initialMember({}, {});\n", position + 1, names.join(", "))
        + "        return this;\n    }\n"
}
