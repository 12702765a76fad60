//! The native half: keyword arguments become options of the core, and its statuses, errors and
//! events become objects.

use super::{calls, default, is_pem, Call};
use crate::model::{Enum, Events, Field, Interface, Kind, Struct};
use crate::text::{snake_case, wrap};
use crate::Written;

pub fn files(interface: &Interface) -> Vec<Written> {
    let file = |name: &str, from: &str, content: String| Written {
        path: format!("bindings/python/src/interface/{name}.rs"),
        content: format!(
            "//! Generated from {} by `make generate`: edit that file.\n\n{content}",
            crate::read::path_of(from)
        ),
    };
    vec![
        file("options", "options", options(interface)),
        file("error", "error", errors(interface)),
        file("status", "status", statuses(interface)),
        file("event", "event", events(&interface.events)),
    ]
}

fn options(interface: &Interface) -> String {
    let mut out = "use libraft::{GroupOptions, NodeOptions};\nuse pyo3::prelude::*;\n\
        use pyo3::types::{PyDict, PyString};\n\nuse crate::arguments::{\n\
        boolean, initial_members, number, optional_path, path, pem, require, signed_number, text, texts, unknown,\n};\n\
        use crate::connector::optional_connector;\n\
        use crate::storage::optional_storage;\n\n"
        .to_string();
    for call in calls(interface) {
        out += &help(&call);
        out += &from_keywords(&call);
    }
    out
}

/// Signature and options, for `#[doc = ...]` of the method.
fn help(call: &Call<'_>) -> String {
    let name = call.name;
    let mut signature = format!("{name}({}, *", call.before);
    for field in call.keywords() {
        signature += &format!(", {}", field.name);
        if let Some(default) = default(field) {
            signature += &format!("={}", default.replace('"', "'"));
        }
    }
    let signature = wrap(&format!("\"{signature})\\n--\\n\""), "        ", 98);
    // A backslash joins the lines.
    let signature = signature.trim().replace('\n', " \\\n");
    format!(
        "/// Python shows this as the signature of `{name}`, since its documentation begins with it.\n\
         macro_rules! {name}_signature {{\n() => {{\n{signature}\n}};\n}}\n\
         pub(crate) use {name}_signature;\n\n\
         /// The options of `{name}`, for its documentation.\n\
         macro_rules! {name}_options {{\n() => {{\n\"{}\"\n}};\n}}\n\
         pub(crate) use {name}_options;\n\n",
        call.help().trim_end().replace('"', "\\\"")
    )
}

fn from_keywords(call: &Call<'_>) -> String {
    let core = &call.options.name;
    let method = format!("Node.{}", call.name);
    let mut out = format!(
        "/// The keyword arguments of `{method}`.\npub fn {}(py: Python<'_>, keywords: \
         Option<&Bound<'_, PyDict>>) -> PyResult<{core}> {{\n",
        snake_case(core)
    );
    let required = call.keywords().filter(|field| field.is_required);
    let required: Vec<String> = required.map(|field| format!("\"{}\"", field.name)).collect();
    if !required.is_empty() {
        let required = required.join(", ");
        out += &format!("require(py, keywords, \"{method}\", &[{required}])?;\n");
    }
    out += &format!("let mut options = {core}::default();\n");
    out += "for (name, value) in keywords.into_iter().flatten() {\n\
        let name = name.cast::<PyString>()?.to_string();\nlet what = format!(\"`{name}`\");\n\
        match name.as_str() {\n";
    for field in call.keywords() {
        let (name, reader) = (&field.name, reader(field));
        out += &format!("\"{name}\" => options.{name} = {reader}(&value, &what)?,\n");
    }
    out + &format!(
        "_ => return Err(unknown(py, \"{method}\", &name)),\n}}\n}}\nOk(options)\n}}\n\n"
    )
}

/// The function in `arguments.rs` that reads an option.
fn reader(field: &Field) -> &'static str {
    match field.kind {
        Kind::Id | Kind::Number => "number",
        Kind::SignedNumber => "signed_number",
        Kind::Flag => "boolean",
        Kind::Text if is_pem(field) => "pem",
        Kind::Text => "text",
        Kind::Texts => "texts",
        Kind::Path => "path",
        Kind::OptionalPath => "optional_path",
        Kind::InitialMembers => "initial_members",
        Kind::Storage => "optional_storage",
        Kind::Connector => "optional_connector",
        other => unreachable!("no option is a {other:?}: {}", field.name),
    }
}

/// The beginning of a function that makes an object of a Python class.
fn conversion(name: &str, argument: &str) -> String {
    format!(
        "pub fn {name}<'py>(py: Python<'py>, {argument}) -> PyResult<Bound<'py, PyAny>> {{\n\
         static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();\n"
    )
}

/// The imports of the conversions.
const PYO3: &str =
    "use pyo3::prelude::*;\nuse pyo3::sync::PyOnceLock;\nuse pyo3::types::PyDict;\n\n";

fn errors(interface: &Interface) -> String {
    format!("use libraft::{{Leader, Outcome}};\n{PYO3}")
        + &enumeration(&interface.outcomes, "codes")
        + &structure(interface.part("Leader"), "codes")
}

fn statuses(interface: &Interface) -> String {
    let mut out = format!(
        "use libraft::{{GroupStatus, Member, MemberRole, NodeStatus, Role}};\n{PYO3}\
         use super::leader;\nuse crate::error::new_exception;\n\n"
    );
    for found in &interface.enums {
        out += &enumeration(found, "status");
    }
    for found in interface.statuses.iter().chain([interface.part("Member")]) {
        out += &structure(found, "status");
    }
    out
}

fn enumeration(found: &Enum, module: &str) -> String {
    let core = &found.name;
    let mut out = conversion(&snake_case(core), &format!("value: {core}"));
    out += "let value = match value {\n";
    for value in &found.values {
        out += &format!("{core}::{} => \"{}\",\n", value.name, snake_case(&value.name));
    }
    out + &format!(
        "}};\nCLASS.import(py, \"libraft.{module}\", \"{core}\")?.call1((value,))\n}}\n\n"
    )
}

fn structure(found: &Struct, module: &str) -> String {
    let core = &found.name;
    let mut out = conversion(&snake_case(core), &format!("value: &{core}"));
    out += "let fields = PyDict::new(py);\n";
    for field in &found.fields {
        let name = &field.name;
        let optional = |make: &str| {
            format!("value.{name}.as_ref().map(|found| {make}(py, found)).transpose()?")
        };
        let value = match field.kind {
            Kind::Id | Kind::Number | Kind::Flag => format!("value.{name}"),
            Kind::Text => format!("&value.{name}"),
            Kind::Uuid => format!("value.{name}.to_string()"),
            Kind::Role => format!("role(py, value.{name})?"),
            Kind::MemberRole => format!("member_role(py, value.{name})?"),
            Kind::Leader => optional("leader"),
            Kind::Failure => optional("new_exception"),
            other => unreachable!("no status has a {other:?}: {name}"),
        };
        out += &format!("fields.set_item(\"{name}\", {value})?;\n");
    }
    out + &format!(
        "CLASS.import(py, \"libraft.{module}\", \"{core}\")?.call((), Some(&fields))\n}}\n\n"
    )
}

fn events(events: &Events) -> String {
    let mut out =
        format!("use libraft::GroupEvent;\n{PYO3}use super::status;\nuse crate::error;\n\n");
    out += &conversion("event", "value: &GroupEvent");
    out +=
        "static KIND: PyOnceLock<Py<PyAny>> = PyOnceLock::new();\nlet fields = PyDict::new(py);\n\
        let kind = match *value {\n";
    for kind in &events.kinds {
        let used = kind.fields.iter().map(|(at, own)| (events.fields[*at].name.as_str(), *own));
        let names: Vec<&str> = used.clone().map(|(name, _)| name).collect();
        let kind_name = snake_case(&kind.name);
        if names.is_empty() {
            out += &format!("GroupEvent::{} => \"{kind_name}\",\n", kind.name);
            continue;
        }
        out += &format!("GroupEvent::{} {{ {} }} => {{\n", kind.name, names.join(", "));
        for (name, own) in used {
            let value = match own {
                Kind::Role => format!("status::role(py, {name})?"),
                Kind::OptionalId => format!("{name}.unwrap_or(0)"),
                Kind::Code => format!("error::code(py, {name})?"),
                _ => name.to_string(),
            };
            out += &format!("fields.set_item(\"{name}\", {value})?;\n");
        }
        out += &format!("\"{kind_name}\"\n}}\n");
    }
    out + "};\nlet kind = KIND.import(py, \"libraft.events\", \"EventKind\")?.call1((kind,))?;\n\
        fields.set_item(\"kind\", kind)?;\n\
        CLASS.import(py, \"libraft.events\", \"Event\")?.call((), Some(&fields))\n}\n"
}
