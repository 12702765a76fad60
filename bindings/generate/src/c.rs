//! C: the `repr(C)` structs and constants in `ffi/src/interface/`, and their conversions. cbindgen
//! makes the header from them.

use crate::model::{Enum, Events, Field, Interface, Kind, Struct, Value};
use crate::text::{constant_case, sentences, snake_case, wrap, Spelling, Text};
use crate::Written;

/// The size of a text in a status, in bytes, with its NUL. An address has at most 263 bytes.
const TEXT_BYTES: usize = 264;

pub fn files(interface: &Interface) -> Vec<Written> {
    let file = |name: &str, from: &str, content: String| {
        let head = format!(
            "//! Generated from {} by `make generate`: edit that file.\n\n",
            crate::read::path_of(from)
        );
        Written { path: format!("ffi/src/interface/{name}.rs"), content: head + &content }
    };
    vec![
        file("code", "error", codes(interface)),
        file("options", "options", options(interface)),
        file("status", "status", statuses(interface)),
        file("event", "event", events(&interface.events)),
    ]
}

struct C;

impl Spelling for C {
    fn name(&self, name: &str) -> String {
        format!("`{name}`")
    }
    fn code(&self, name: &str) -> String {
        format!("LIBRAFT_ERR_{}", constant_case(name))
    }
}

/// A doc comment. cbindgen copies it into the header.
fn comment(text: &str, indent: &str) -> String {
    wrap(text, &format!("{indent}/// "), 100)
}

fn spelled(text: &Text) -> String {
    text.spelled(&C)
}

fn codes(interface: &Interface) -> String {
    let mut out = "use std::ffi::CStr;\n\nuse libraft::Code;\n\n".to_string();
    out += &constants(&interface.codes, "ERR", "");
    out += &constants(&interface.outcomes, "OUTCOME", "");
    out += "/// Every code of the core with its name.\npub const CODES: &[(Code, &CStr)] = &[\n";
    for code in &interface.codes.values {
        let name = constant_case(&code.name);
        out += &format!("(Code::{}, c\"{name}\"),\n", code.name);
    }
    out + "];\n"
}

/// One constant for each value. `more` is appended to each text.
fn constants(enumeration: &Enum, prefix: &str, more: &str) -> String {
    let mut out = String::new();
    for value in &enumeration.values {
        out += &comment(&sentences(&[&spelled(&value.text), more]), "");
        let name = constant_case(&value.name);
        out += &format!("pub const LIBRAFT_{prefix}_{name}: i32 = {};\n", value.number);
    }
    out + "\n"
}

/// The name of a struct: `libraft_node_options`.
fn type_name(structure: &Struct) -> String {
    format!("libraft_{}", snake_case(&structure.name))
}

/// A field of a C struct, and how it is filled in.
struct CField {
    name: String,
    ty: String,
    comment: String,
    value: String,
}

fn c_field(name: &str, ty: &str, comment: String, value: String) -> CField {
    CField { name: name.to_string(), ty: ty.to_string(), comment, value }
}

/// Adds reserved fields, so that 32-bit integers come in pairs and no struct has padding. A later
/// version may use padding for a new field, and programs compiled today would leave garbage there.
fn with_reserved(fields: Vec<CField>) -> Vec<CField> {
    let (mut padded, mut is_odd, mut reserved): (Vec<CField>, bool, usize) = (Vec::new(), false, 0);
    let mut pad = |padded: &mut Vec<CField>| {
        let name = format!("reserved{reserved}");
        padded.push(c_field(&name, "i32", "Zero.".to_string(), "0".to_string()));
        reserved += 1;
    };
    for field in fields {
        if field.ty == "i32" {
            is_odd = !is_odd;
        } else if std::mem::take(&mut is_odd) {
            pad(&mut padded);
        }
        padded.push(field);
    }
    if is_odd {
        pad(&mut padded);
    }
    padded
}

/// The struct itself, beginning with its size.
fn declaration(name: &str, text: &str, size: &str, fields: &[CField]) -> String {
    let mut out = comment(text, "");
    out += &format!("#[repr(C)]\n#[derive(Clone, Copy)]\npub struct {name} {{\n");
    out += &comment(size, "    ");
    out += "    pub size: usize,\n";
    for field in fields {
        out += &comment(&field.comment, "    ");
        out += &format!("    pub {}: {},\n", field.name, field.ty);
    }
    out + "}\n\n"
}

fn options(interface: &Interface) -> String {
    let mut out = "use std::ffi::c_char;\n\nuse libraft::{GroupOptions, NodeOptions, Result};\n\n\
        use crate::boundary::{self, SizeFirst};\n\
        use crate::checkpoint_store::{libraft_checkpoint_store, read_checkpoint_store};\n\
        use crate::connector::{libraft_connector, read_connector};\n\
        use crate::group::{libraft_initial_member, \
        read_initial_members};\nuse crate::storage::{libraft_storage, read_storage};\n\n"
        .to_string();
    for structure in &interface.options {
        out += &option_struct(structure);
    }
    out
}

fn option_struct(structure: &Struct) -> String {
    let name = type_name(structure);
    let core = &structure.name;
    let fields = with_reserved(structure.fields.iter().flat_map(option_field).collect());
    let begin =
        format!("Begin with {name}_init. Strings end with a NUL, and the library copies them.");
    let text = sentences(&[&spelled(&structure.text), &begin]);
    let size = format!("The size of this struct in bytes; set by {name}_init.");
    let mut out = declaration(&name, &text, &size, &fields);

    let first_optional = structure.fields.iter().find(|field| !field.is_required);
    let first_optional = first_optional.map_or("size", |field| &field.name);
    out += &format!(
        "// SAFETY: pointers and integers, for which zero is a value; the size first.\n\
         unsafe impl SizeFirst for {name} {{\n\
         const NAME: &'static str = \"{name}\";\n\
         const FIRST_SIZE: usize = std::mem::offset_of!({name}, {first_optional});\n\n\
         fn initial() -> {name} {{\nlet default = {core}::default();\n{name} {{\nsize: 0,\n"
    );
    for field in &fields {
        out += &format!("{}: {},\n", field.name, field.value);
    }
    out += "}\n}\n}\n\n";

    out += &format!(
        "impl {name} {{\n/// # Safety\n/// Strings are NULL or end with a NUL, and each list has as many elements as its count says.\n\
         pub unsafe fn read(&self) -> Result<{core}> {{\n"
    );
    for field in fields.iter().filter(|field| field.name.starts_with("reserved")) {
        out += &format!("boundary::zero(self.{0}, \"{0}\")?;\n", field.name);
    }
    let values =
        structure.fields.iter().map(|field| format!("{}: {},\n", field.name, option_value(field)));
    let values: String = values.collect();
    if values.contains("default.") {
        out += &format!("let default = {core}::default();\n");
    }
    out + &format!(
        "// SAFETY: as the caller's.\nunsafe {{\nOk({core} {{\n{values}}})\n}}\n}}\n}}\n\n"
    )
}

fn option_field(field: &Field) -> Vec<CField> {
    let name = &field.name;
    let text = sentences(&[&spelled(&field.text), &field.limits(["0", "1"])]);
    let null = "std::ptr::null()".to_string();
    let default = format!("default.{name}");
    match field.kind {
        Kind::Id | Kind::Number => vec![c_field(name, "u64", text, default)],
        Kind::SignedNumber => vec![c_field(name, "i64", text, default)],
        Kind::Flag => {
            let text =
                sentences(&[&spelled(&field.text), "1 for yes, 0 for no, which is the default."]);
            vec![c_field(name, "i32", text, format!("i32::from({default})"))]
        }
        Kind::Text | Kind::Path | Kind::OptionalPath => {
            let optional = match &field.default {
                _ if field.is_required => String::new(),
                Some(Value::Text(text)) => format!("NULL, the default, means `{text}`."),
                _ => "NULL by default.".to_string(),
            };
            let text = sentences(&[&spelled(&field.text), &optional]);
            vec![c_field(name, "*const c_char", text, null)]
        }
        Kind::InitialMembers | Kind::Texts => {
            let pointer = match field.kind {
                Kind::Texts => "*const *const c_char",
                _ => "*const libraft_initial_member",
            };
            let count = format!("{name}_count");
            let counted = format!("How many `{name}` there are.");
            vec![
                c_field(name, pointer, text, null),
                c_field(&count, "usize", counted, "0".to_string()),
            ]
        }
        Kind::Storage | Kind::CheckpointStore | Kind::Connector => {
            let pointer = match field.kind {
                Kind::Storage => "*mut libraft_storage",
                Kind::Connector => "*mut libraft_connector",
                _ => "*mut libraft_checkpoint_store",
            };
            let optional = "NULL by default. You may free the handle after the call.";
            let text = sentences(&[&spelled(&field.text), optional]);
            vec![c_field(name, pointer, text, "std::ptr::null_mut()".to_string())]
        }
        other => unreachable!("no option is a {other:?}: {name}"),
    }
}

/// The core's value of a C field.
fn option_value(field: &Field) -> String {
    let name = &field.name;
    match field.kind {
        Kind::Id | Kind::Number | Kind::SignedNumber => format!("self.{name}"),
        Kind::Flag => format!("boundary::flag(self.{name}, \"{name}\")?"),
        Kind::Text if field.is_required => format!("boundary::text(self.{name}, \"`{name}`\")?"),
        Kind::Text => {
            format!("boundary::optional_text(self.{name}, \"`{name}`\")?.unwrap_or(default.{name})")
        }
        Kind::Texts => format!("boundary::texts(self.{name}, self.{name}_count, \"`{name}`\")?"),
        Kind::Path => format!("boundary::path(self.{name}).unwrap_or(default.{name})"),
        Kind::OptionalPath => format!("boundary::path(self.{name})"),
        Kind::InitialMembers => format!("read_initial_members(self.{name}, self.{name}_count)?"),
        Kind::Storage => format!("read_storage(self.{name})?"),
        Kind::CheckpointStore => format!("read_checkpoint_store(self.{name})?"),
        Kind::Connector => format!("read_connector(self.{name})?"),
        other => unreachable!("no option is a {other:?}: {name}"),
    }
}

fn statuses(interface: &Interface) -> String {
    let mut out = "use std::ffi::c_char;\n\nuse libraft::{GroupStatus, NodeStatus};\n\n\
        use crate::boundary::{self, SizeFirst};\nuse crate::error::LIBRAFT_OK;\n\n"
        .to_string();
    out += &constants(interface.enumeration("Role"), "ROLE", "");
    out += &constants(interface.enumeration("MemberRole"), "MEMBER", "");
    for structure in &interface.statuses {
        out += &status_struct(structure);
    }
    out
}

fn status_struct(structure: &Struct) -> String {
    let name = type_name(structure);
    let noun = name.trim_end_matches("_status");
    let fields = structure.fields.iter().flat_map(|field| status_field(field, noun));
    let fields = with_reserved(fields.collect());
    let text = format!("{} Begin with {name}_init.", spelled(&structure.text));
    let size = format!("The size of this struct in bytes; set by {name}_init.");
    let mut out = declaration(&name, &text, &size, &fields);
    out += &format!(
        "// SAFETY: integers only, the size first.\nunsafe impl SizeFirst for {name} {{\n\
         const NAME: &'static str = \"{name}\";\n\
         const FIRST_SIZE: usize = std::mem::offset_of!({name}, {});\n}}\n\n",
        fields[1].name
    );
    out += &format!(
        "impl From<&{core}> for {name} {{\nfn from(status: &{core}) -> {name} {{\n{name} {{\nsize: 0,\n",
        core = structure.name
    );
    for field in &fields {
        out += &format!("{}: {},\n", field.name, field.value);
    }
    out + "}\n}\n}\n\n"
}

fn status_field(field: &Field, noun: &str) -> Vec<CField> {
    let name = &field.name;
    let text = spelled(&field.text);
    let value = format!("status.{name}");
    let fixed_text = format!("[c_char; {TEXT_BYTES}]");
    match field.kind {
        Kind::Id | Kind::Number => vec![c_field(name, "u64", text, value)],
        Kind::Flag => {
            let text = sentences(&[&text, "1 for yes, 0 for no."]);
            vec![c_field(name, "i32", text, format!("i32::from({value})"))]
        }
        Kind::Uuid => vec![c_field(name, "[u8; 16]", text, format!("{value}.0"))],
        Kind::Text => {
            let text = sentences(&[&text, "Ends with a NUL."]);
            vec![c_field(name, &fixed_text, text, format!("boundary::fixed_text(&{value})"))]
        }
        Kind::Role => {
            let text = sentences(&[&text, "One of LIBRAFT_ROLE_..."]);
            vec![c_field(name, "i32", text, format!("{value} as i32"))]
        }
        Kind::Leader => {
            let leader = format!("{value}.as_ref().map_or");
            vec![
                c_field(
                    &format!("{name}_node_id"),
                    "u64",
                    "The leader's node id; 0 if it is not known.".to_string(),
                    format!("{leader}(0, |leader| leader.node_id)"),
                ),
                c_field(
                    &format!("{name}_address"),
                    &fixed_text,
                    "The address that the leader advertises to its peers; empty if it is not known."
                        .to_string(),
                    format!("boundary::fixed_text({leader}(\"\", |leader| &leader.address))"),
                ),
            ]
        }
        Kind::Failure => {
            let text = format!(
                "{text} One of LIBRAFT_ERR_..., or LIBRAFT_OK. {noun}_{name} has it in full."
            );
            let code = format!("{value}.as_ref().map_or(LIBRAFT_OK, |error| error.code.number())");
            vec![c_field(&format!("{name}_code"), "i32", text, code)]
        }
        other => unreachable!("no status has a {other:?}: {name}"),
    }
}

fn events(events: &Events) -> String {
    let mut out = "use libraft::ids::GroupId;\nuse libraft::GroupEvent;\n\n".to_string();
    for kind in &events.kinds {
        out += &comment(&sentences(&[&spelled(&kind.text), &kind.see(events, "`")]), "");
        let name = constant_case(&kind.name);
        out += &format!("pub const LIBRAFT_EVENT_{name}: i32 = {};\n", kind.number);
    }
    out += "\n";

    let mut fields = vec![
        c_field("group_id", "u64", "The group's id.".to_string(), String::new()),
        c_field(
            "kind",
            "i32",
            "One of LIBRAFT_EVENT_... A newer library may send others: ignore them.".to_string(),
            String::new(),
        ),
    ];
    fields.extend(events.fields.iter().map(event_field));
    let fields = with_reserved(fields);
    let text = format!(
        "{} Fields that do not belong to this kind of event are zero.",
        spelled(&events.text)
    );
    let size = "The size of this struct in bytes, as the library knows it.";
    out += &declaration("libraft_event", &text, size, &fields);

    out += "impl libraft_event {\npub fn new(group_id: GroupId, event: &GroupEvent) -> libraft_event {\n\
        let mut raw = libraft_event {\nsize: size_of::<libraft_event>(),\ngroup_id,\n";
    for field in fields.iter().filter(|field| field.name != "group_id") {
        out += &format!("{}: 0,\n", field.name);
    }
    out += "};\nmatch *event {\n";
    for kind in &events.kinds {
        let used = kind.fields.iter().map(|(at, own)| (events.fields[*at].name.as_str(), *own));
        let names: Vec<&str> = used.clone().map(|(name, _)| name).collect();
        let pattern = match names.is_empty() {
            true => String::new(),
            false => format!(" {{ {} }}", names.join(", ")),
        };
        let constant = constant_case(&kind.name);
        out += &format!("GroupEvent::{}{pattern} => {{\n", kind.name);
        out += &format!("raw.kind = LIBRAFT_EVENT_{constant};\n");
        for (name, own) in used {
            let value = match own {
                Kind::Role => format!("{name} as i32"),
                Kind::OptionalId => format!("{name}.unwrap_or(0)"),
                Kind::Code => format!("{name}.number()"),
                _ => name.to_string(),
            };
            out += &format!("raw.{name} = {value};\n");
        }
        out += "}\n";
    }
    out + "}\nraw\n}\n}\n"
}

fn event_field(field: &Field) -> CField {
    let text = spelled(&field.text);
    match field.kind {
        Kind::Role => {
            let text = sentences(&[&text, "One of LIBRAFT_ROLE_..."]);
            c_field(&field.name, "i32", text, String::new())
        }
        Kind::Code => {
            let text = sentences(&[&text, "One of LIBRAFT_ERR_..."]);
            c_field(&field.name, "i32", text, String::new())
        }
        Kind::OptionalId => {
            let text = sentences(&[&text, "0 if there is none."]);
            c_field(&field.name, "u64", text, String::new())
        }
        Kind::Id | Kind::Number => c_field(&field.name, "u64", text, String::new()),
        other => unreachable!("no event has a {other:?}: {}", field.name),
    }
}
