//! The native half of the Java binding: reads options, and writes statuses and events, in the
//! format that the Java classes use.

use crate::model::{Events, Interface, Kind, Struct};
use crate::text::{camel_case, snake_case, spelling_function};
use crate::Written;

pub fn files(interface: &Interface) -> Vec<Written> {
    let file = |name: &str, from: &str, content: String| {
        let head = format!(
            "//! Generated from {} by `make generate`: edit that file.\n\n",
            crate::read::path_of(from)
        );
        Written {
            path: format!("bindings/java/native/src/flat/{name}.rs"),
            content: head + &content,
        }
    };
    vec![
        file("options", "options", options(interface)),
        file("status", "status", statuses(interface)),
        file("event", "event", events(&interface.events)),
    ]
}

fn options(interface: &Interface) -> String {
    let mut out = "use std::sync::Arc;\n\n\
        use libraft::{Connector, GroupOptions, InitialMember, NodeOptions, Result, Storage};\n\n\
        use crate::flat::{unknown, Reader};\n\n"
        .to_string();
    for structure in &interface.options {
        let name = &structure.name;
        let storages =
            if structure.takes(Kind::Storage) { ", storages: &[Arc<dyn Storage>]" } else { "" };
        let connector = match structure.takes(Kind::Connector) {
            true => ", connector: Option<Arc<dyn Connector>>",
            false => "",
        };
        out += &format!(
            "/// Reads the options that the program set. The others keep their defaults.\n\
             pub fn {}(reader: &mut Reader{storages}{connector}) -> Result<{name}> {{\n\
             let mut options = {name}::default();\n\
             while !reader.is_empty() {{\nmatch reader.byte()? {{\n",
            snake_case(name)
        );
        for (position, field) in structure.fields.iter().enumerate() {
            let (number, name) = (position + 1, &field.name);
            out += &match field.kind {
                Kind::InitialMembers => {
                    let member = read_struct(interface.part("InitialMember"));
                    format!("{number} => options.{name}.push({member}),\n")
                }
                Kind::OptionalPath => {
                    format!("{number} => options.{name} = Some(reader.path()?),\n")
                }
                Kind::Storage => {
                    format!("{number} => options.{name} = Some(reader.one_of(storages)?),\n")
                }
                Kind::Connector => format!("{number} => options.{name} = connector.clone(),\n"),
                kind => format!("{number} => options.{name} = {},\n", read(kind)),
            };
        }
        out += &format!(
            "other => return Err(unknown(\"option of {name}\", other)),\n}}\n}}\nOk(options)\n}}\n\n"
        );
    }
    // Durations have a type of their own, so their names have no unit.
    out + &spelling_function(interface, |name| camel_case(name.strip_suffix("_ms").unwrap_or(name)))
}

fn read_struct(structure: &Struct) -> String {
    let fields =
        structure.fields.iter().map(|field| format!("{}: {}", field.name, read(field.kind)));
    format!("{} {{ {} }}", structure.name, fields.collect::<Vec<_>>().join(", "))
}

fn read(kind: Kind) -> &'static str {
    match kind {
        Kind::Id | Kind::Number => "reader.long()?",
        Kind::SignedNumber => "reader.long()? as i64",
        Kind::Flag => "reader.byte()? != 0",
        Kind::Text => "reader.text()?",
        Kind::Texts => "reader.texts()?",
        Kind::Path => "reader.path()?",
        other => unreachable!("no option is a {other:?}"),
    }
}

fn statuses(interface: &Interface) -> String {
    let mut out = "use libraft::{GroupStatus, Leader, Member, NodeStatus};\n\n\
        use crate::error;\nuse crate::flat::Writer;\n\n"
        .to_string();
    let parts = [interface.part("Leader"), interface.part("Member")];
    for structure in interface.statuses.iter().chain(parts) {
        let (name, variable) = (&structure.name, snake_case(&structure.name));
        let variable = variable.rsplit('_').next().unwrap_or_default();
        out +=
            &format!("pub fn {}(writer: &mut Writer, {variable}: &{name}) {{\n", snake_case(name));
        for field in &structure.fields {
            out += &write(field.kind, &format!("{variable}.{}", field.name));
        }
        out += "}\n\n";
    }
    out
}

/// The line that writes a value.
fn write(kind: Kind, value: &str) -> String {
    match kind {
        Kind::Id | Kind::Number => format!("writer.long({value});\n"),
        Kind::SignedNumber => format!("writer.long({value} as u64);\n"),
        Kind::OptionalId => format!("writer.long({value}.unwrap_or(0));\n"),
        Kind::Flag => format!("writer.byte(u8::from({value}));\n"),
        Kind::Text => format!("writer.text(&{value});\n"),
        Kind::Uuid => format!("writer.text(&{value}.to_string());\n"),
        Kind::Role | Kind::MemberRole => format!("writer.int({value} as i32);\n"),
        Kind::Code => format!("writer.int({value}.number());\n"),
        Kind::Leader => format!("writer.optional({value}.as_ref(), leader);\n"),
        Kind::Failure => format!("writer.optional({value}.as_ref(), error::write);\n"),
        other => unreachable!("no status has a {other:?}: {value}"),
    }
}

fn events(events: &Events) -> String {
    let mut out = "use libraft::GroupEvent;\n\nuse crate::flat::Writer;\n\n\
        pub fn group_event(writer: &mut Writer, event: &GroupEvent) {\nmatch *event {\n"
        .to_string();
    for kind in &events.kinds {
        let fields = || kind.fields.iter().map(|(at, own)| (&events.fields[*at].name, *own));
        let names: Vec<&str> = fields().map(|(name, _)| name.as_str()).collect();
        let pattern = match names.as_slice() {
            [] => String::new(),
            names => format!(" {{ {} }}", names.join(", ")),
        };
        out += &format!("GroupEvent::{}{pattern} => {{\nwriter.int({});\n", kind.name, kind.number);
        out += &fields().map(|(name, own)| write(own, name)).collect::<String>();
        out += "}\n";
    }
    out + "}\n}\n"
}
