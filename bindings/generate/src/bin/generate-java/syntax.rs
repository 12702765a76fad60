//! The layout of Java: files, comments, blocks and lists.

use libraft_generate::Written;
use libraft_generate::model::UNIX_TIME;
use libraft_generate::text::{Spelling, Text, camel_case, constant_case, wrap_hanging};

/// Leaves room for two levels of indentation.
const WIDTH: usize = 92;

const IMPORTS: &[(&str, &str)] = &[
    ("java.nio.charset", "StandardCharsets"),
    ("java.nio.file", "Path"),
    ("java.time", "Duration"),
    ("java.util", "Arrays"),
    ("java.util", "List"),
    ("java.util", "Optional"),
    ("java.util", "UUID"),
];

/// A class of the package, with the imports that it needs.
pub fn file(class: &str, body: &str) -> Written {
    let words: Vec<&str> = body.split(|letter: char| !letter.is_alphanumeric()).collect();
    let used = IMPORTS.iter().filter(|(_, name)| words.contains(name));
    let imports: String = used.map(|(from, name)| format!("import {from}.{name};\n")).collect();
    let content = format!("package io.libraft;\n\n{imports}\n{body}").replace("\n\n\n", "\n\n");
    Written::new(format!("bindings/java/src/main/java/io/libraft/{class}.java"), "//", &content)
}

pub struct Java;

impl Spelling for Java {
    fn name(&self, text: &str) -> String {
        format!("{{@code {}}}", if text == "None" { "null".into() } else { name(text) })
    }

    fn code(&self, name: &str) -> String {
        format!("{{@link ErrorCode#{}}}", constant_case(name))
    }
}

/// Milliseconds are a `Duration`, so their name has no unit.
pub fn name(in_rust: &str) -> String {
    if in_rust == UNIX_TIME {
        return camel_case(in_rust);
    }
    camel_case(&in_rust.replace("_ms", ""))
}

pub fn spelled(text: &Text) -> String {
    text.spelled(&Java)
}

/// A documentation comment with its tags, such as `@return this`.
pub fn comment(text: &str, tags: &[String]) -> String {
    if tags.is_empty() && text.len() + "/**  */".len() <= WIDTH && !text.contains('\n') {
        return format!("/** {text} */\n");
    }
    let text = text.replace("\n\n", "\n\n<p>");
    let mut parts: Vec<_> =
        text.split("\n\n").map(|it| wrap_hanging(it, [" * "; 2], WIDTH)).collect();
    if !tags.is_empty() {
        parts.push(tags.iter().map(|tag| wrap_hanging(tag, [" * ", " *     "], WIDTH)).collect());
    }
    format!("/**\n{} */\n", parts.join(" *\n"))
}

/// A class or a method.
pub fn block(head: &str, body: &str) -> String {
    let indent = |line| format!("    {line}").trim_end().to_string() + "\n";
    match body {
        "" => format!("{head} {{}}\n"),
        _ => format!("{head} {{\n{}}}\n", body.lines().map(indent).collect::<String>()),
    }
}

/// `before(a, b)`, broken into lines that are short enough.
pub fn list(before: &str, parts: &[String]) -> String {
    match parts.join(", ") {
        row if before.len() + row.len() + 4 <= WIDTH => format!("{before}({row})"),
        row if row.len() + 12 <= WIDTH => format!("{before}(\n        {row})"),
        _ => format!("{before}(\n        {})", parts.join(",\n        ")),
    }
}
