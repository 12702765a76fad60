//! Node.js: the types that editors show, in `bindings/node/lib/interface/`, and the conversions
//! between them and the core's, in `bindings/node/src/interface/`.

use crate::model::{Enum, Events, Field, Interface, Kind, Struct};
use crate::text::{
    camel_case, constant_case, sentences, snake_case, spelling_function, wrap, Spelling, Text,
};
use crate::Written;

const WIDTH: usize = 100;

pub fn files(interface: &Interface) -> Vec<Written> {
    let head = |from: &str| {
        format!(
            "Generated from {} by `make generate`: edit that file.\n\n",
            crate::read::path_of(from)
        )
    };
    let typescript = |from: &str, content: String| Written {
        path: format!("bindings/node/lib/interface/{from}.ts"),
        content: format!("// {}{}\n", head(from), content.trim_end()),
    };
    let rust = |from: &str, content: String| Written {
        path: format!("bindings/node/src/interface/{from}.rs"),
        content: format!("//! {}{content}", head(from)),
    };
    vec![
        typescript("error", error_types(interface)),
        typescript("options", option_types(interface)),
        typescript("status", status_types(interface)),
        typescript("event", event_types(&interface.events)),
        rust("error", error_conversions(interface)),
        rust("options", option_conversions(interface)),
        rust("status", status_conversions(interface)),
        rust("event", event_conversions(&interface.events)),
    ]
}

struct Node;

impl Spelling for Node {
    fn name(&self, name: &str) -> String {
        format!("`{}`", camel_case(name))
    }
    fn code(&self, name: &str) -> String {
        format!("`{}`", constant_case(name))
    }
}

fn spelled(text: &Text) -> String {
    text.spelled(&Node)
}

/// `PreCandidate` as `pre-candidate`: roles and events are strings.
fn kebab_case(name: &str) -> String {
    snake_case(name).replace('_', "-")
}

// ---------------------------------------------------------------- TypeScript

/// A doc comment, on one line if there is room.
fn doc(text: &str, indent: &str) -> String {
    let line = format!("{indent}/** {text} */");
    match line.len() <= WIDTH {
        true => line + "\n",
        false => {
            format!("{indent}/**\n{}{indent} */\n", wrap(text, &format!("{indent} * "), WIDTH))
        }
    }
}

/// A type that is one of several, on as few lines as they need.
fn union(name: &str, types: &[String]) -> String {
    let (head, line) = (format!("export type {name} ="), format!("{};", types.join(" | ")));
    match () {
        () if head.len() + 1 + line.len() <= WIDTH => format!("{head} {line}\n\n"),
        () if 2 + line.len() <= WIDTH => format!("{head}\n  {line}\n\n"),
        () => format!("{head}\n  | {};\n\n", types.join("\n  | ")),
    }
}

/// A type with a fixed set of strings. Its comment explains each string, because editors show no
/// comments on single strings.
fn string_type(enumeration: &Enum, but: &str) -> String {
    let values = || enumeration.values.iter().filter(|value| value.name != but);
    let mut out = format!("/**\n{} *\n", wrap(&spelled(&enumeration.text), " * ", WIDTH));
    for value in values() {
        let item = format!("`'{}'`: {}", kebab_case(&value.name), spelled(&value.text));
        out += &wrap(&item, " *   ", WIDTH).replacen(" *   ", " * - ", 1);
    }
    let names: Vec<String> =
        values().map(|value| format!("'{}'", kebab_case(&value.name))).collect();
    out + " */\n" + &union(&enumeration.name, &names)
}

fn type_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Id | Kind::OptionalId => "bigint",
        Kind::Number | Kind::SignedNumber => "number",
        Kind::Flag => "boolean",
        Kind::Text | Kind::Path | Kind::OptionalPath | Kind::Uuid => "string",
        Kind::Role => "Role",
        Kind::MemberRole => "MemberRole",
        Kind::Leader => "Leader",
        Kind::Failure => "LibraftError",
        Kind::Code => "Code",
        Kind::Texts => "readonly string[]",
        Kind::InitialMembers => "readonly InitialMember[]",
        Kind::Storage => "Storage",
        Kind::CheckpointStore => unreachable!("only C and C++ have a checkpoint store"),
        Kind::Connector => "Connector",
    }
}

/// A property. It is optional if the value may be missing.
fn property(name: &str, kind: Kind) -> String {
    let may_lack = matches!(kind, Kind::OptionalId | Kind::Leader | Kind::Failure);
    let mark = if may_lack { "?" } else { "" };
    format!("  {}{mark}: {};\n", camel_case(name), type_name(kind))
}

fn interface_type(structure: &Struct) -> String {
    let mut out = doc(&spelled(&structure.text), "");
    out += &format!("export interface {} {{\n", structure.name);
    for field in &structure.fields {
        out += &doc(&spelled(&field.text), "  ");
        out += &property(&field.name, field.kind);
    }
    out + "}\n\n"
}

fn error_types(interface: &Interface) -> String {
    let codes = &interface.codes;
    let mut out = doc(&format!("{} The same in every language.", spelled(&codes.text)), "");
    out += "export const Code = {\n";
    for code in &codes.values {
        let name = constant_case(&code.name);
        out += &doc(&spelled(&code.text), "  ");
        out += &format!("  {name}: '{name}',\n");
    }
    out += "} as const;\n\nexport type Code = keyof typeof Code;\n\n";
    out += "/** @internal */\nexport const NUMBERS: Record<Code, number> = {\n";
    for code in &codes.values {
        out += &format!("  {}: {},\n", constant_case(&code.name), code.number);
    }
    out += "};\n\n";
    out + &string_type(&interface.outcomes, "Applied") + &interface_type(interface.part("Leader"))
}

fn option_types(interface: &Interface) -> String {
    let mut out =
        "import type { Connector } from '../connector';\n\
        import type { Id, Shape } from '../options';\nimport type { Storage } from '../storage';\n\n"
            .to_string();
    for structure in &interface.options {
        out += &option_type(structure);
    }
    out += &interface_type(interface.part("InitialMember")).replace(": bigint;", ": Id;");
    for structure in &interface.options {
        out += &shape(structure);
    }
    out
}

fn option_type(structure: &Struct) -> String {
    let mut out = doc(&spelled(&structure.text), "");
    out += &format!("export interface {} {{\n", structure.name);
    for field in &structure.fields {
        let name = camel_case(&field.name);
        let ty = if field.kind == Kind::Id { "Id" } else { type_name(field.kind) };
        out += &doc(&sentences(&[&spelled(&field.text), &field.limits(["false", "true"])]), "  ");
        out += &match field.is_required {
            true => format!("  {name}: {ty};\n"),
            false => format!("  {name}?: {ty} | undefined;\n"),
        };
    }
    out + "}\n\n"
}

/// The names and types of the options, which `lib/options.ts` checks.
fn shape(structure: &Struct) -> String {
    let name = constant_case(&structure.name);
    let mut out = format!(
        "/** @internal */\nexport const {name}: Shape<{}> = {{\n  types: {{\n",
        structure.name
    );
    for field in &structure.fields {
        let ty = match field.kind {
            Kind::Id => "id",
            Kind::Number | Kind::SignedNumber => "number",
            Kind::Flag => "flag",
            Kind::Text | Kind::Path | Kind::OptionalPath => "text",
            Kind::Texts => "texts",
            Kind::InitialMembers => "members",
            Kind::Storage => "storage",
            Kind::Connector => "function",
            other => unreachable!("no option is a {other:?}: {}", field.name),
        };
        out += &format!("    {}: '{ty}',\n", camel_case(&field.name));
    }
    let required = structure.fields.iter().filter(|field| field.is_required);
    let required: Vec<String> =
        required.map(|field| format!("'{}'", camel_case(&field.name))).collect();
    out + &format!("  }},\n  required: [{}],\n}};\n\n", required.join(", "))
}

fn status_types(interface: &Interface) -> String {
    let mut out =
        "import type { LibraftError } from '../error';\nimport type { Leader } from './error';\n\n"
            .to_string();
    for structure in &interface.statuses {
        out += &interface_type(structure);
    }
    out += &string_type(interface.enumeration("Role"), "");
    out += &interface_type(interface.part("Member"));
    out + &string_type(interface.enumeration("MemberRole"), "")
}

fn event_types(events: &Events) -> String {
    let mut out = "import type { Code } from './error';\nimport type { Role } from './status';\n\n"
        .to_string();
    let name = |kind: &str| format!("{kind}Event");
    out += &doc(&spelled(&events.text), "");
    let names: Vec<String> = events.kinds.iter().map(|kind| name(&kind.name)).collect();
    out += &union("GroupEvent", &names);
    for kind in &events.kinds {
        out += &doc(&spelled(&kind.text), "");
        out += &format!("export interface {} {{\n", name(&kind.name));
        out += &format!("  kind: '{}';\n", kebab_case(&kind.name));
        for (at, own) in &kind.fields {
            let field = &events.fields[*at];
            let more = if *own == Kind::OptionalId { "Missing if there is none." } else { "" };
            out += &doc(&sentences(&[&spelled(&field.text), more]), "  ");
            out += &property(&field.name, *own);
        }
        out += "}\n\n";
    }
    out
}

// ---------------------------------------------------------------- Rust

fn error_conversions(interface: &Interface) -> String {
    "use libraft::{Leader, Outcome};\nuse napi_derive::napi;\n\n".to_string()
        + &object(interface.part("Leader"))
        + &names(&interface.outcomes)
}

/// A function from an enum to the strings of TypeScript.
fn names(enumeration: &Enum) -> String {
    let name = &enumeration.name;
    let function = snake_case(name);
    let mut out = format!(
        "pub fn {function}_name({function}: {name}) -> &'static str {{\nmatch {function} {{\n"
    );
    for value in &enumeration.values {
        out += &format!("{name}::{} => \"{}\",\n", value.name, kebab_case(&value.name));
    }
    out + "}\n}\n\n"
}

/// A struct that becomes a JavaScript object, and its conversion from the core's struct.
fn object(structure: &Struct) -> String {
    let name = &structure.name;
    let fields: Vec<(&str, (&str, String))> = structure
        .fields
        .iter()
        .map(|field| (field.name.as_str(), converted(field, &format!("value.{}", field.name))))
        .collect();
    let mut out = format!("#[napi(object, object_from_js = false)]\npub struct Native{name} {{\n");
    for (field, (ty, _)) in &fields {
        out += &format!("pub {field}: {ty},\n");
    }
    out += &format!(
        "}}\n\nimpl From<{name}> for Native{name} {{\nfn from(value: {name}) -> Native{name} {{\n"
    );
    out += &format!("Native{name} {{\n");
    for (field, (_, value)) in &fields {
        out += &format!("{field}: {value},\n");
    }
    out + "}\n}\n}\n\n"
}

/// The Rust type that becomes the right JavaScript type, and the value. A u64 becomes a bigint, an
/// f64 a number.
fn converted(field: &Field, value: &str) -> (&'static str, String) {
    match field.kind {
        Kind::Id => ("u64", value.to_string()),
        Kind::Number | Kind::SignedNumber => ("f64", format!("{value} as f64")),
        Kind::Flag => ("bool", value.to_string()),
        Kind::Text => ("String", value.to_string()),
        Kind::Uuid => ("String", format!("{value}.to_string()")),
        Kind::Role => ("&'static str", format!("role_name({value})")),
        Kind::MemberRole => ("&'static str", format!("member_role_name({value})")),
        Kind::Leader => ("Option<NativeLeader>", format!("{value}.map(NativeLeader::from)")),
        Kind::Failure => ("Option<NativeError>", format!("{value}.map(NativeError::from)")),
        other => unreachable!("no status has a {other:?}: {}", field.name),
    }
}

fn option_conversions(interface: &Interface) -> String {
    let mut out =
        "use libraft::{GroupOptions, NodeOptions, Result};\nuse napi::bindgen_prelude::Object;\n\n\
        use crate::options::read;\n\n"
            .to_string();
    for structure in &interface.options {
        let name = &structure.name;
        let function = snake_case(name);
        out += &format!("pub fn {function}(given: &Object<'_>) -> Result<{name}> {{\n");
        out += &format!("let mut options = {name}::default();\n");
        for field in &structure.fields {
            let (option, property) = (&field.name, camel_case(&field.name));
            out += &format!("read(given, \"{property}\", &mut options.{option})?;\n");
        }
        out += "Ok(options)\n}\n\n";
    }
    out + &spelling_function(interface, camel_case)
}

fn status_conversions(interface: &Interface) -> String {
    let mut out = "use libraft::{GroupStatus, Member, MemberRole, NodeStatus, Role};\nuse napi_derive::napi;\n\n\
        use super::error::NativeLeader;\nuse crate::error::NativeError;\n\n"
        .to_string();
    for structure in &interface.statuses {
        out += &object(structure);
    }
    out += &object(interface.part("Member"));
    out + &names(interface.enumeration("Role")) + &names(interface.enumeration("MemberRole"))
}

fn event_conversions(events: &Events) -> String {
    let mut out =
        "use libraft::GroupEvent;\nuse napi_derive::napi;\n\nuse super::status::role_name;\n\n\
        /// What a kind of event does not have is None, and then the object lacks it.\n\
        #[napi(object, object_from_js = false)]\n#[derive(Default)]\npub struct NativeEvent {\n\
        pub kind: &'static str,\n"
            .to_string();
    for field in &events.fields {
        out += &format!("pub {}: Option<{}>,\n", field.name, event_value(field.kind, "").0);
    }
    out += "}\n\nimpl From<GroupEvent> for NativeEvent {\nfn from(event: GroupEvent) -> NativeEvent {\n\
        let nothing = NativeEvent::default();\nmatch event {\n";
    for kind in &events.kinds {
        let used = || kind.fields.iter().map(|(at, own)| (events.fields[*at].name.as_str(), *own));
        let names: Vec<&str> = used().map(|(name, _)| name).collect();
        let pattern = match names.is_empty() {
            true => String::new(),
            false => format!(" {{ {} }}", names.join(", ")),
        };
        out += &format!("GroupEvent::{}{pattern} => NativeEvent {{\n", kind.name);
        out += &format!("kind: \"{}\",\n", kebab_case(&kind.name));
        for (name, own) in used() {
            match event_value(own, name).1 {
                value if value == name => out += &format!("{name},\n"),
                value => out += &format!("{name}: {value},\n"),
            }
        }
        out += "..nothing\n},\n";
    }
    out + "}\n}\n}\n"
}

/// The type of an event's field, and the value that it is given.
fn event_value(kind: Kind, name: &str) -> (&'static str, String) {
    match kind {
        Kind::Id => ("u64", format!("Some({name})")),
        Kind::OptionalId => ("u64", name.to_string()),
        Kind::Number => ("f64", format!("Some({name} as f64)")),
        Kind::Role => ("&'static str", format!("Some(role_name({name}))")),
        Kind::Code => ("String", format!("Some({name}.to_string())")),
        other => unreachable!("no event has a {other:?}: {name}"),
    }
}
