//! The classes that have calls.

use libraft_generate::Written;
use libraft_generate::model::{Call, Class, Field, Type};

use crate::syntax::{block, comment, file, list, name, spelled};
use crate::types;

/// These are written by hand, and inherit their calls from a generated class.
const EXTENDED: &[&str] = &["Node", "Group", "Client", "Store"];

pub fn functions(calls: &[Call]) -> String {
    let text = "Reads the level of the {@link System.Logger} named {@code io.libraft} again, as \
                opening a node does. Call this if you change it while nodes are open.";
    let update = block("public static void updateLogLevel()", "OpenNodes.updateLogLevel();");
    let mut members = vec![block("private Libraft()", ""), comment(text, &[]) + &update];
    members.extend(calls.iter().flat_map(overloads));
    comment("The calls that need no node. Begin with {@link Node} or {@link Store}.", &[])
        + &block("public final class Libraft", &members.join("\n"))
}

pub fn class(of: &Class) -> Written {
    let class = &of.name;
    let (own, modifiers) = if EXTENDED.contains(&class.as_str()) {
        (format!("{class}Calls"), "abstract")
    } else {
        (class.clone(), "public final")
    };
    let find = |name: &str| of.calls.iter().find(|call| call.is_hidden && call.name == name);
    let (parent, passed) = match find("take").map(|call| &call.result) {
        Some(Type::Optional(item)) => (
            format!("EventSource<{}>", types::boxed(item)),
            format!("handle, {class:?}, {}", types::function(item, "in")),
        ),
        _ if of.is_encoded => ("Encoded".into(), "bytes".into()),
        _ if find("lost").is_some() => ("Held".into(), format!("handle, {class:?}")),
        _ => ("NativeObject".into(), "handle".into()),
    };
    let (content, read) = if of.is_encoded {
        ("byte[] bytes", "in.readBytes()")
    } else {
        ("Handle handle", "in.readHandle()")
    };
    let mut members = vec![
        block(&format!("{own}({content})"), &format!("super({passed});")),
        block(
            &format!("static {class} read(ValueReader in)"),
            &format!("return new {class}({read});"),
        ),
    ];
    if of.calls.iter().any(|call| call.takes_time && !call.is_hidden) {
        members.push(with_timeout(class));
    }
    members.extend(of.calls.iter().flat_map(overloads));
    let head = format!("{modifiers} class {own} extends {parent}");
    file(&own, &(comment(&spelled(&of.text), &[]) + &block(&head, &members.join("\n"))))
}

fn with_timeout(class: &str) -> String {
    let text = "A view of this object whose calls have another timeout than their default. The \
                objects that they return do not inherit it.";
    let tags = [
        "@param timeout of each call; {@link Pending#FOREVER} means no limit".to_string(),
        "@return the view, which is cheap to make and may be kept".to_string(),
    ];
    let body = format!("return new {class}(handle.withTimeout(timeout));");
    comment(text, &tags) + &block(&format!("public {class} withTimeout(Duration timeout)"), &body)
}

/// With and without the optional parameters; and with bytes as text, only the key as text, or none.
fn overloads(call: &Call) -> Vec<String> {
    let all = &call.parameters;
    let mut methods = Vec::new();
    if call.is_hidden {
        return methods;
    }
    for count in all.iter().filter(|it| it.is_required).count()..=all.len() {
        methods.extend([count, 1, 0].map(|texts| method(call, &all[..count], texts, false)));
    }
    if call.takes_time && !call.is_method {
        methods.extend([1, 0].map(|texts| method(call, all, texts, true)));
    }
    methods.dedup();
    methods
}

/// The first `texts` parameters take text in place of bytes or a storage.
fn method(call: &Call, parameters: &[Field], texts: usize, has_timeout: bool) -> String {
    let mut declared = Vec::new();
    let mut tags = Vec::new();
    let mut passed = vec![format!("{:?}", call.key()), types::function(&call.result, "in")];
    for (position, field) in parameters.iter().enumerate() {
        let ty = types::parameter(types::of_field(field), position < texts);
        let name = name(&field.name);
        declared.push(format!("{ty} {name}"));
        tags.push(format!("@param {name} {}", describe(field, &ty)));
        passed.push(if ty.ends_with("...") { format!("(Object) {name}") } else { name });
    }
    let mut target = if call.is_method { "handle" } else { "Handle.NONE" }.to_string();
    if has_timeout {
        declared.push("Duration timeout".to_string());
        tags.push("@param timeout the longest time that the call may take".to_string());
        target += ".withTimeout(timeout)";
    }
    let (result, statement) = match &call.result {
        of if call.takes_time => {
            tags.push("@return the call, which has begun".to_string());
            (format!("Pending<{}>", types::boxed(of)), format!("return {target}.submit"))
        }
        Type::Nothing => ("void".to_string(), format!("{target}.call")),
        of => {
            tags.push(format!("@return the {}", if call.is_property { "value" } else { "result" }));
            (types::result(of), format!("return {target}.call"))
        }
    };
    let modifiers = if call.is_method { "public" } else { "public static" };
    let head = list(&format!("{modifiers} {result} {}", name(&call.name)), &declared);
    comment(&spelled(&call.text), &tags) + &block(&head, &(list(&statement, &passed) + ";"))
}

/// The text of a call explains its parameters, so this only says what form they have.
fn describe(field: &Field, in_java: &str) -> String {
    match &field.ty {
        ty if ty.is(&Type::AnyLease) => "the id of a lease".to_string(),
        ty if ty.is(&Type::Bytes) && in_java == "String" => "text, stored as UTF-8".to_string(),
        Type::Storage if in_java == "String" => "a path, or {@code s3://bucket/prefix}".to_string(),
        ty if ty.is(&Type::Bytes) => "bytes, which are copied".to_string(),
        _ if ["to", "after", "from_node", "to_node"].contains(&&*field.name) => "see above".into(),
        _ => format!("the {}", field.name.replace('_', " ")),
    }
}
