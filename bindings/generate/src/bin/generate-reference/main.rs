//! Writes the pages of options, errors and problems. Each begins with the Markdown file of its
//! name in this folder.

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use libraft_generate::model::{Enum, Field, Interface, Struct, Type, Variant};
use libraft_generate::text::{Spelling, Text};
use libraft_generate::text::{constant_case, sentences, snake_case, wrap, wrap_hanging};
use libraft_generate::{Result, Written};

const WIDTH: usize = 120;

fn main() -> ExitCode {
    libraft_generate::run(|interface, root| {
        Ok(vec![
            page("docs/reference/options.md", options(interface)),
            page("docs/reference/errors.md", errors(interface, root)?),
            page("docs/problems.md", problems(interface, root)?),
        ])
    })
}

fn page(path: &str, content: String) -> Written {
    let mut page = Written::new(path, "<!--", &content);
    page.content = page.content.replacen('\n', " -->\n", 1);
    page
}

struct Markdown;

impl Spelling for Markdown {
    fn name(&self, name: &str) -> String {
        format!("`{name}`")
    }

    fn code(&self, name: &str) -> String {
        format!("`{}`", constant_case(name))
    }
}

fn item(name: &str, text: &str) -> String {
    wrap_hanging(&format!("**`{name}`**: {text}"), ["- ", "  "], WIDTH)
}

fn one_line(text: &Text) -> String {
    text.spelled(&Markdown).replace("\n\n", " ")
}

fn options(interface: &Interface) -> String {
    let mut page = include_str!("options.md").to_string();
    for (heading, name) in [("Node options", "NodeOptions"), ("Group options", "GroupOptions")] {
        page += &format!("\n## {heading}\n");
        let mut fields = Vec::from_iter(&interface.structure(name).fields);
        fields.sort_by_key(|field| (!field.is_required, &field.name));
        for field in fields {
            let text = format!("{}\n\n{}", field.text.spelled(&Markdown), limits(field));
            page += &format!("\n### {}\n\n{}", field.name, wrap(text.trim_end(), "", WIDTH));
        }
    }
    page += "\n## Limits of a store\n\nChange them with `set_limits`, on any member.\n\n";
    for field in &interface.structure("Limits").fields {
        page += &item(&field.name, &one_line(&field.text));
    }
    page += "\n## Options of calls\n";
    // The others are listed above, or are no options.
    let others = ["NodeOptions", "GroupOptions", "Credentials", "LimitChanges", "Txn"];
    for options in interface.options.iter().filter(|it| !others.contains(&it.name.as_str())) {
        let calls = format!("For {}.", calls_with(interface, options).join(", "));
        page += &format!("\n### {}\n\n{}\n", options.name, wrap(&calls, "", WIDTH));
        for field in &options.fields {
            page += &item(&field.name, &sentences(&[&one_line(&field.text), &limits(field)]));
        }
    }
    page
}

fn limits(field: &Field) -> String {
    let required = if field.is_required { "Required." } else { "" };
    let languages = if field.ty.is(&Type::NativeOnly) {
        "Only in C, C++ and Rust."
    } else if field.ty.is(&Type::Connector) {
        "Only in Python, C, C++ and Rust."
    } else {
        ""
    };
    sentences(&[required, &field.limits(["false", "true"]), languages])
}

fn calls_with(interface: &Interface, options: &Struct) -> Vec<String> {
    let ty = Type::Options(options.name.clone());
    let calls = interface.calls().filter(|call| call.parameters.iter().any(|it| it.ty.is(&ty)));
    calls.map(|call| format!("`{}`", call.key())).collect()
}

fn errors(interface: &Interface, root: &Path) -> Result<String> {
    let mut page = format!("{}\n## Kinds\n\n", include_str!("errors.md"));
    for kind in &interface.error_kinds {
        page += &item(&kind.name, &one_line(&kind.text));
    }
    let depending = interface.error_kinds.iter().filter(|kind| kind.depends_on_outcome);
    let depending = Vec::from_iter(depending.map(|kind| format!("`{}`", kind.name))).join(", ");
    let rule = format!(
        "The tables give the kind of each code. If the call may have taken effect, \
         `OutcomeUnknown` takes the place of these kinds: {depending}."
    );
    page += &format!("\n## Codes\n\n{}", wrap(&rule, "", WIDTH));
    let source = root.join("core/src/types/error.rs");
    for (heading, codes) in sections(interface.enumeration("Code"), &source)? {
        page += &format!("\n### {heading}\n\n| Code | Number | Kind | Meaning |\n");
        page += "|---|---|---|---|\n";
        for Variant { name, number, text, .. } in codes {
            let kind = interface.error_kinds.iter().find(|kind| kind.codes.contains(name));
            let kind = &kind.expect("the reader has checked it").name;
            page +=
                &format!("| {} | {number} | {kind} | {} |\n", Markdown.code(name), one_line(text));
        }
    }
    Ok(page)
}

fn problems(interface: &Interface, root: &Path) -> Result<String> {
    let mut page = include_str!("problems.md").to_string();
    let source = root.join("core/src/types/problem.rs");
    for (heading, kinds) in sections(interface.enumeration("ProblemKind"), &source)? {
        page += &format!("\n## {heading}\n");
        for Variant { name, text, attributes, .. } in kinds {
            let get = |key| attributes.get(key).ok_or_else(|| format!("{name} has no {key}"));
            let text = format!("*{}.* {}\n\n{}", get("severity")?, one_line(text), get("advice")?);
            page += &format!("\n### {}\n\n{}", snake_case(name), wrap(&text, "", WIDTH));
            if let Some(runbook) = attributes.get("runbook") {
                let title = capitalized(&runbook.replace('-', " "));
                page += &format!("Runbook: [{title}](runbooks/{runbook}.md).\n");
            }
        }
    }
    Ok(page)
}

/// The variants by hundreds, each with the heading from a comment such as `// 4xx: the disk.`
fn sections<'a>(of: &'a Enum, source: &Path) -> Result<Vec<(String, &'a [Variant])>> {
    let path = source.display();
    let source = fs::read_to_string(source).map_err(|error| format!("{path}: {error}"))?;
    let section = |variants: &'a [Variant]| {
        let start = format!("// {}xx: ", variants[0].number / 100);
        let (_, rest) = source.split_once(&start).ok_or_else(|| format!("{path}: no `{start}`"))?;
        Ok((capitalized(rest.split(['.', ';']).next().unwrap_or(rest)), variants))
    };
    of.variants.chunk_by(|a, b| a.number / 100 == b.number / 100).map(section).collect()
}

fn capitalized(text: &str) -> String {
    text[..1].to_uppercase() + &text[1..]
}
