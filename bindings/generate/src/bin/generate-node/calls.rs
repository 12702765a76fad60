//! The functions and classes.
//!
//! A class with hidden calls has a half that is written by hand: `Store` extends `StoreCalls`.

use libraft_generate::model::{Call, Class, Field, Type};
use libraft_generate::text::camel_case;

use crate::{Node, argument_type, comment, list, present, result_type, with_imports};

const IMPORTS: &str = "import { call, submit, submitWithOptions } from '../call';
import { Handle, register } from '../handle';\n";

pub fn calls(node: &Node) -> String {
    let functions = functions(node).map(|call| format!("\n{}", function(node, call)));
    let classes = node.0.classes.iter().filter(|it| it.calls.iter().any(|call| !call.is_hidden));
    let code = functions.chain(classes.map(|it| class(node, it))).collect();
    IMPORTS.to_string() + &with_imports(code)
}

pub fn index(node: &Node) -> String {
    let classes = node.0.classes.iter().filter(|it| is_complete(it)).map(|it| it.name.clone());
    let names: Vec<_> = classes.chain(functions(node).map(|it| camel_case(&it.name))).collect();
    list("", "export { ", &names, " } from './calls';")
        + "export { Code } from './codes';\n"
        + "export type * from './options';\n"
        + "export type * from './records';\n"
}

/// By the convention of npm, `version` is a constant.
fn functions<'a>(node: &'a Node) -> impl Iterator<Item = &'a Call> {
    node.0.functions.iter().filter(|call| !call.is_hidden && call.name != "version")
}

fn is_complete(class: &Class) -> bool {
    class.calls.iter().all(|call| !call.is_hidden)
}

fn class(node: &Node, class: &Class) -> String {
    let name = &class.name;
    let mut members = Vec::new();
    if class.is_encoded {
        // Without a private member, TypeScript would accept one such class for another.
        members.push("  declare private readonly brand: never;\n".to_string());
    }
    members.extend(class.calls.iter().filter(|it| !it.is_hidden).map(|it| function(node, it)));
    let text = node.type_comment(&class.text, class.part);
    let members = members.join("\n");
    if !is_complete(class) {
        return format!(
            "\n{text}export abstract class {name}Calls extends Handle {{\n{members}}}\n"
        );
    }
    let end = if class.is_encoded { String::new() } else { format!("\nregister({name});\n") };
    format!("\n{text}export class {name} extends Handle {{\n{members}}}\n{end}")
}

fn function(node: &Node, call: &Call) -> String {
    let (indent, head) = match camel_case(&call.name) {
        name if call.class.is_empty() => ("", format!("export function {name}(")),
        _ if call.is_property => ("  ", format!("get {}(", node.0.node_name(&call.name))),
        name if call.is_method => ("  ", format!("{name}(")),
        name => ("  ", format!("static {name}(")),
    };
    // A call's own options share one object with its timeout and its signal.
    let (given, entry, options) = match &call.parameters[..] {
        all if !call.takes_time => (all, "call", None),
        [others @ .., last] if last.name == "options" => {
            (others, "submitWithOptions", Some(parameter(node, last) + " & CallOptions"))
        }
        all => (all, "submit", Some("options?: CallOptions".to_string())),
    };
    let parameters: Vec<_> = given.iter().map(|it| parameter(node, it)).chain(options).collect();
    let receiver = call.is_method.then(|| "this".to_string());
    let names = receiver.into_iter().chain(given.iter().map(|it| node.0.node_name(&it.name)));
    let names = names.collect::<Vec<_>>().join(", ");
    let mut arguments = vec![format!("'{}'", call.key()), format!("[{names}]")];
    let mut result = result_type(&call.result);
    if call.takes_time {
        arguments.push("options".to_string());
        result = format!("Promise<{result}>");
    }
    let keyword = if result == "void" { "" } else { "return " };
    comment(&call.text.spelled(node), indent)
        + &list(indent, &head, &parameters, &format!("): {result} {{"))
        + &list(&format!("{indent}  "), &format!("{keyword}{entry}("), &arguments, ");")
        + &format!("{indent}}}\n")
}

fn parameter(node: &Node, parameter: &Field) -> String {
    let is_required = match &parameter.ty {
        Type::Options(of) => {
            parameter.name != "options"
                || node.0.structure(of).fields.iter().any(|it| it.is_required)
        }
        _ => parameter.is_required,
    };
    let name = node.0.node_name(&parameter.name);
    if is_required {
        format!("{name}: {}", argument_type(&parameter.ty))
    } else {
        format!("{name}?: {}", argument_type(present(&parameter.ty)))
    }
}
