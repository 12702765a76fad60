//! The stub of the native half: the signatures of `bindings/python/_libraft.pyi.in`, with the doc
//! comments of the Rust code. The options of `Node.open` replace the line `{open}` of the template.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use syn::{Attribute, Expr, Fields, ImplItem, Item, Lit, Meta};

use super::{annotation, calls, default, docstring, is_pem, Result};
use crate::model::Interface;
use crate::Written;

const TEMPLATE: &str = "bindings/python/_libraft.pyi.in";
const SOURCES: &str = "bindings/python/src";

/// Reads template and sources below `root`.
pub fn stub(root: &Path, interface: &Interface) -> Result<Written> {
    let template = read(&root.join(TEMPLATE))?;
    let texts = Texts::read(&root.join(SOURCES), interface)?;
    let mut out = format!(
        "# Generated from {TEMPLATE} by `make generate`: edit that file.\n\
         # Texts are the doc comments of {SOURCES}; options come from core/src/options/mod.rs.\n"
    );
    // The class and the function that the line belongs to.
    let (mut class, mut function) = (String::new(), String::new());
    for line in template.lines() {
        let code = line.trim_start();
        let indent = &line[..line.len() - code.len()];
        if let Some(call) =
            calls(interface).iter().find(|call| code == format!("{{{}}}", call.name))
        {
            for field in call.keywords() {
                let default =
                    default(field).map_or(String::new(), |default| format!(" = {default}"));
                let types = match is_pem(field) {
                    true => "str | bytes | os.PathLike[str]",
                    false => annotation(field.kind),
                };
                out += &format!("{indent}{}: {types}{default},\n", field.name);
            }
            continue;
        }
        if let Some(name) = code.strip_prefix("class ") {
            class = identifier(name);
            out += &format!("{line}\n{}\n", docstring(texts.of(&class)?, "    "));
            continue;
        }
        if let Some(name) = code.strip_prefix("def ") {
            let owner = if indent.is_empty() { String::new() } else { format!("{class}.") };
            function = owner + &identifier(name);
        }
        match line.strip_suffix(" ...") {
            // Python itself explains `__enter__` and the like.
            Some(signature) if !function.contains("__") => {
                let text = docstring(texts.of(&function)?, &format!("{indent}    "));
                out += &format!("{signature}\n{text}\n");
            }
            // An empty line already follows every docstring.
            _ if line.is_empty() && out.ends_with("\n\n") => {}
            _ => out += &format!("{line}\n"),
        }
    }
    let out = out.trim_end().to_string() + "\n";
    Ok(Written { path: "bindings/python/python/libraft/_libraft.pyi".to_string(), content: out })
}

fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
}

fn identifier(code: &str) -> String {
    code.chars().take_while(|letter| letter.is_alphanumeric() || *letter == '_').collect()
}

/// The doc comments of the classes and functions that Python sees, by their names: `Node.open`.
struct Texts {
    by_name: HashMap<String, String>,
    /// The texts of macros such as `#[doc = open_options!()]`.
    macros: HashMap<String, String>,
}

impl Texts {
    fn read(folder: &Path, interface: &Interface) -> Result<Texts> {
        let mut macros = HashMap::new();
        for call in calls(interface) {
            macros.insert(format!("{}_options", call.name), call.help());
        }
        let mut texts = Texts { by_name: HashMap::new(), macros };
        let entries = fs::read_dir(folder).map_err(|error| format!("{SOURCES}: {error}"))?;
        for entry in entries.flatten().filter(|entry| entry.path().is_file()) {
            let path = entry.path();
            let file = syn::parse_file(&read(&path)?)
                .map_err(|error| format!("{}: {error}", path.display()))?;
            file.items.iter().for_each(|item| texts.add(item));
        }
        Ok(texts)
    }

    fn of(&self, name: &str) -> Result<&str> {
        let text = self.by_name.get(name).filter(|text| !text.is_empty());
        text.map(String::as_str).ok_or_else(|| {
            format!("{TEMPLATE} has {name}, which has no doc comment in {SOURCES}: editors show it")
        })
    }

    fn add(&mut self, item: &Item) {
        match item {
            Item::Struct(class) if has(&class.attrs, "pyclass") => {
                self.put(class.ident.to_string(), &class.attrs);
                if let Fields::Named(fields) = &class.fields {
                    for field in &fields.named {
                        if let Some(name) = &field.ident {
                            self.put(format!("{}.{name}", class.ident), &field.attrs);
                        }
                    }
                }
            }
            Item::Impl(block) if has(&block.attrs, "pymethods") => {
                let syn::Type::Path(class) = &*block.self_ty else { return };
                let Some(class) = class.path.get_ident() else { return };
                for method in &block.items {
                    if let ImplItem::Fn(method) = method {
                        self.put(format!("{class}.{}", method.sig.ident), &method.attrs);
                    }
                }
            }
            Item::Fn(function) if has(&function.attrs, "pyfunction") => {
                self.put(function.sig.ident.to_string(), &function.attrs);
            }
            _ => {}
        }
    }

    fn put(&mut self, name: String, attributes: &[Attribute]) {
        let mut text = String::new();
        for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("doc")) {
            let Meta::NameValue(pair) = &attribute.meta else { continue };
            match &pair.value {
                Expr::Lit(literal) => {
                    if let Lit::Str(line) = &literal.lit {
                        let line = line.value();
                        text += line.strip_prefix(' ').unwrap_or(&line);
                    }
                }
                Expr::Macro(call) => {
                    let name = call.mac.path.get_ident().map(ToString::to_string);
                    let found = name.and_then(|name| self.macros.get(&name));
                    text += found.map_or("", |text| text.trim_end());
                }
                _ => {}
            }
            text += "\n";
        }
        self.by_name.insert(name, text.trim().to_string());
    }
}

fn has(attributes: &[Attribute], name: &str) -> bool {
    attributes.iter().any(|attribute| attribute.path().is_ident(name))
}
