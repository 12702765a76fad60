//! Enums, dataclasses and exceptions.

use libraft_generate::model::{Enum, Field, Interface, Part, Struct, Type};
use libraft_generate::text::{constant_case, exception_text, snake_case};

use crate::Definition;
use crate::syntax::{INDENT, Python, UNTAGGED, docstring, idioms_of, result_type};

pub const HEAD: &str = r#""""What calls return: enums and dataclasses."""

from __future__ import annotations

import enum
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from libraft import _record_idioms as idioms

if TYPE_CHECKING:
    from libraft.errors import Error
"#;

pub const EXCEPTIONS_HEAD: &str = r#""""The exceptions, by what the caller does next."""

from libraft.errors import Error
"#;

const UNTAGGED_TEXT: &str = " It is a Page for `get`, None for `put`, the number of deleted keys \
    for `delete`, and the new value for `increment`.";

pub fn definitions(interface: &Interface, idioms: &str) -> Vec<Definition> {
    let mut all = Vec::new();
    for of in interface.enums.iter().filter(|of| of.name != UNTAGGED) {
        all.push(enumeration(of));
        if of.has_fields() {
            all.push(flattened(of));
        }
    }
    all.extend(interface.records.iter().map(|of| dataclass(of, idioms)));
    all
}

/// Except for codes the values are strings, which programs can print, compare and write to JSON.
fn enumeration(of: &Enum) -> Definition {
    let name = of.name.clone() + if of.has_fields() { "Kind" } else { "" };
    let bases = if name == "Code" { "enum.IntEnum" } else { "enum.StrEnum" };
    let mut source = class(&format!("{name}({bases})"), &of.text.spelled(&Python)) + "\n";
    for variant in &of.variants {
        let value = match name.as_str() {
            "Code" => variant.number.to_string(),
            _ => format!("{:?}", snake_case(&variant.name)),
        };
        let mut text = variant.text.spelled(&Python);
        let fields: Vec<&str> = variant.fields.iter().map(|it| it.name.as_str()).collect();
        if !fields.is_empty() {
            text += &format!(" Fields: `{}`.", fields.join("`, `"));
        }
        source += &member(&format!("{} = {value}", constant_case(&variant.name)), &text);
    }
    Definition { name, part: of.part, source }
}

/// One dataclass with the fields of all variants.
fn flattened(of: &Enum) -> Definition {
    let text = of.text.spelled(&Python) + " Fields without a value are 0 or None.";
    let mut source = format!("@dataclass(frozen=True)\n{}\n", class(&of.name, &text));
    source += &member(&format!("kind: {}Kind", of.name), "Decides which fields are set.");
    for Field { name, ty, text, .. } in of.all_fields() {
        let declaration = match result_type(ty, "").trim_end_matches(" | None") {
            "int" => format!("{name}: int = 0"),
            other => format!("{name}: {other} | None = None"),
        };
        source += &member(&declaration, &text.spelled(&Python));
    }
    Definition { name: of.name.clone(), part: of.part, source }
}

fn dataclass(of: &Struct, idioms: &str) -> Definition {
    // A store returns many items, whereas a status should work with `vars`.
    let slots = if of.part == Part::Store { ", slots=True" } else { "" };
    let base = idioms_of(&of.name, idioms).map(|it| format!("({it})")).unwrap_or_default();
    let head = class(&format!("{}{base}", of.name), &of.text.spelled(&Python));
    let mut source = format!("@dataclass(frozen=True{slots})\n{head}\n");
    for Field { name, ty, text, .. } in &of.fields {
        // Futures have `result()`, and `.result().result` would read like a mistake.
        let name = if name == "result" { "value" } else { name };
        let annotation = result_type(ty, "");
        let unhashed = if let Type::List(_) = ty { " = field(hash=False)" } else { "" };
        let text =
            text.spelled(&Python) + if annotation == "list[Any]" { UNTAGGED_TEXT } else { "" };
        source += &member(&format!("{name}: {annotation}{unhashed}"), &text);
    }
    Definition { name: of.name.clone(), part: of.part, source }
}

pub fn exceptions(interface: &Interface) -> Vec<Definition> {
    let mut all = Vec::new();
    let mut add = |kind: &str, bases: &str, text: &str| {
        let source = class(&format!("{kind}Error({bases})"), text);
        all.push(Definition { name: format!("{kind}Error"), part: Part::Core, source });
    };
    for kind in &interface.error_kinds {
        let bases = match kind.name.as_str() {
            "Usage" => "Error, ValueError",
            "Operational" => "Error, OSError",
            _ => "Error",
        };
        add(&kind.name, bases, &exception_text(kind, &Python));
    }
    add("ArgumentType", "UsageError, TypeError", "An argument has the wrong type.");
    let text = "The program has stopped waiting, as in `result(timeout)`. The call continues.";
    add("WaitTimeout", "OutcomeUnknownError, TimeoutError", text);
    all
}

pub fn class(declaration: &str, text: &str) -> String {
    format!("class {declaration}:\n{}", docstring(text, "", INDENT))
}

fn member(declaration: &str, text: &str) -> String {
    format!("{INDENT}{declaration}\n{}", docstring(text, "", INDENT))
}
