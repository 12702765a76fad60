//! The options, records, enums and error codes.

use libraft_generate::model::{Enum, Field, Type};
use libraft_generate::text::{constant_case, sentences, snake_case, wrap, wrap_hanging};

use crate::{Node, WIDTH, argument_type, comment, present, result_type};

pub fn options(node: &Node) -> String {
    let mut out = String::new();
    for options in &node.0.options {
        let text = node.type_comment(&options.text, options.part);
        out += &format!("\n{text}export interface {} {{\n", options.name);
        for field in &options.fields {
            if matches!(present(&field.ty), Type::NativeOnly | Type::Connector) {
                continue;
            }
            let text = sentences(&[&field.text.spelled(node), &field.limits(["false", "true"])]);
            let name = node.0.node_name(&field.name);
            let ty = argument_type(present(&field.ty));
            out += &comment(&text, "  ");
            if field.is_required {
                out += &format!("  {name}: {ty};\n");
            } else {
                out += &format!("  {name}?: {ty} | undefined;\n");
            }
        }
        out += "}\n";
        if options.name == "NodeOptions" {
            out += "\n/** @internal */\nexport const nodeOptionNames = [\n";
            for field in &options.fields {
                out += &format!("  '{}',\n", node.0.node_name(&field.name));
            }
            out += "];\n";
        }
    }
    out
}

pub fn records(node: &Node) -> String {
    let mut out = String::new();
    for record in &node.0.records {
        let text = node.type_comment(&record.text, record.part);
        let name = result_type(&Type::Record(record.name.clone()));
        out += &format!("\n{text}export interface {name} {{\n{}}}\n", fields(node, &record.fields));
    }
    for of in node.0.enums.iter().filter(|it| it.name != "Code") {
        out += &if of.has_fields() { variants(node, of) } else { strings(node, of) };
    }
    out
}

pub fn codes(node: &Node) -> String {
    let codes = node.0.enumeration("Code");
    let mut names = String::new();
    let mut numbers = String::new();
    for code in &codes.variants {
        let name = constant_case(&code.name);
        names += &format!("{}  {name}: '{name}',\n", comment(&code.text.spelled(node), "  "));
        numbers += &format!("  {name}: {},\n", code.number);
    }
    node.type_comment(&codes.text, codes.part)
        + &format!("export const Code = {{\n{names}}} as const;\n\n")
        + "export type Code = keyof typeof Code;\n\n"
        + &format!("export const NUMBERS: Record<Code, number> = {{\n{numbers}}};\n")
}

fn fields(node: &Node, fields: &[Field]) -> String {
    let property = |field: &Field| {
        let mark = if matches!(field.ty, Type::Optional(_)) { "?" } else { "" };
        let name = node.0.node_name(&field.name);
        let ty = result_type(present(&field.ty));
        comment(&field.text.spelled(node), "  ") + &format!("  {name}{mark}: {ty};\n")
    };
    fields.iter().map(property).collect()
}

/// A union of interfaces that differ in `kind`. The `Role` of a `GroupEvent` is a `RoleEvent`.
fn variants(node: &Node, of: &Enum) -> String {
    let noun = &of.name[of.name.rfind(char::is_uppercase).unwrap_or(0)..];
    let names: Vec<_> = of.variants.iter().map(|it| format!("{}{noun}", it.name)).collect();
    let mut out = format!("\n{}{}", node.type_comment(&of.text, of.part), union(&of.name, &names));
    for (variant, name) in of.variants.iter().zip(names) {
        let text = node.type_comment(&variant.text, of.part);
        let kind = literal(&variant.name);
        let fields = fields(node, &variant.fields);
        out += &format!("\n{text}export interface {name} {{\n  kind: {kind};\n{fields}}}\n");
    }
    out
}

/// A union of strings. Its comment explains each, because editors show none on a single string.
fn strings(node: &Node, of: &Enum) -> String {
    let mut out = format!("\n/**\n{} *\n", wrap(&of.text.spelled(node), " * ", WIDTH));
    for variant in &of.variants {
        let item = format!("`{}`: {}", literal(&variant.name), variant.text.spelled(node));
        out += &wrap_hanging(&item, [" * - ", " *   "], WIDTH);
    }
    let literals: Vec<_> = of.variants.iter().map(|it| literal(&it.name)).collect();
    out + " */\n" + &union(&of.name, &literals)
}

fn union(name: &str, types: &[String]) -> String {
    let line = format!("export type {name} = {};", types.join(" | "));
    if line.len() <= WIDTH {
        line + "\n"
    } else {
        format!("export type {name} =\n  | {};\n", types.join("\n  | "))
    }
}

/// `PreCandidate` as `'pre-candidate'`.
fn literal(variant: &str) -> String {
    format!("'{}'", snake_case(variant).replace('_', "-"))
}
