//! The classes and functions that make calls.

use libraft_generate::model::{Call, Class, Field, Interface, Part, Struct, Type, Value};
use libraft_generate::text::{sentences, wrap_hanging};

use crate::syntax::{INDENT, Python, WIDTH};
use crate::syntax::{argument_type, bracketed, docstring, idioms_of, result_type};
use crate::{Definition, records};

pub const HEAD: &str = r#"# mypy: disable-error-code="no-any-return"
"""The classes and functions that call the library."""

from __future__ import annotations

import os
import socket
from collections.abc import Callable, Iterable, Mapping
from datetime import timedelta
from typing import Literal

from libraft import _idioms as idioms
from libraft import records
from libraft._futures import Opening, acquire, keep
from libraft._libraft import DEFAULT, RUNTIME, Completion, Future, Handle, block, call, run, submit
from libraft._values import Duration
from libraft.catalog import AnyMachine, GroupFactory
from libraft.storage import Storage

type Data = str | bytes | bytearray | memoryview
"""A key or a value, as calls accept it. Text is stored as UTF-8."""
"#;

/// It belongs to the hot path, in `bindings/python/src/group.rs`.
const NATIVE: &str = "Group.read_index";
const TIMEOUT: &str = "timeout: Duration | None = DEFAULT";
const RANGE_TEXT: &str = "\n\nThe range is `key`, or `prefix`, or `start` (inclusive) with or \
    without `end` (exclusive).";
const START_GROUP_TEXT: &str = "Starts a group on this node, or resumes the one in its data \
    directory.\n\nReturns at once. Later failures, such as that of `open`, are raised by the calls \
    of the group. If callbacks of `machine` are coroutines, call this from a coroutine: they run \
    on its event loop.";
const START_CATALOG_TEXT: &str = "Experimental: this may change in any release. Starts the catalog \
    on this node, and from then on the groups that it gives this node.\n\nReturns at once. The \
    options are those of the catalog's own group. If callbacks of `factory` or of its state \
    machines are coroutines, call this from a coroutine.";

/// How the calls that take time return their results.
#[derive(Clone, Copy, PartialEq)]
enum Form {
    Blocking,
    Awaited,
}

pub fn definitions(interface: &Interface, idioms: &str) -> Vec<Definition> {
    let mut all = Vec::new();
    let mut table = Vec::new();
    for of in interface.classes.iter().filter(|of| of.calls.iter().any(|it| !it.is_hidden)) {
        let name = &of.name;
        let text = of.text.spelled(&Python);
        let mut add = |name: String, text: &str, form| {
            let base = idioms_of(&name, idioms).unwrap_or("Handle".into());
            let source = records::class(&format!("{name}({base})"), text);
            let source = source + "\n" + &methods(interface, of, form).join("\n");
            all.push(Definition { name, part: of.part, source });
        };
        if has_both_forms(of) {
            add(name.clone(), &text, Form::Blocking);
            add(
                format!("Async{name}"),
                &format!("A `{name}` for `asyncio`.\n\n{text}"),
                Form::Awaited,
            );
        } else {
            add(name.clone(), &text, Form::Awaited);
        }
        table.push(format!("{name:?}: {name}"));
    }
    for call in interface.functions.iter().filter(|call| !call.is_hidden) {
        let source = Function::of(interface, call, Form::Blocking).write("");
        all.push(Definition { name: call.name.clone(), part: Part::Core, source });
    }
    let source = bracketed("", "_CLASSES = {", &table, "}");
    all.push(Definition { name: "_CLASSES".into(), part: Part::Core, source });
    all
}

fn has_both_forms(class: &Class) -> bool {
    (class.part == Part::Store && !class.is_encoded) || class.name == "Client"
}

fn methods(interface: &Interface, class: &Class, form: Form) -> Vec<String> {
    let mut all = Vec::new();
    if class.name == "Node" {
        all.push(open_node(interface));
        all.push(start(interface, "Group", ["machine", "AnyMachine"], START_GROUP_TEXT));
        all.push(start(interface, "Catalog", ["factory", "GroupFactory"], START_CATALOG_TEXT));
    }
    let calls = class.calls.iter().filter(|call| !call.is_hidden && call.key() != NATIVE);
    all.extend(calls.map(|call| Function::of(interface, call, form)));
    all.into_iter().map(|function| function.write(INDENT)).collect()
}

fn open_node(interface: &Interface) -> Function {
    let call = interface.calls().find(|call| call.name == "open_node").expect("open_node");
    let mut open = Function::of(interface, call, Form::Blocking);
    open.keywords.splice(..0, open.positional.drain(..).skip(1));
    open.arguments[2] = "RUNTIME".into();
    open.text += "\n\nIt blocks meanwhile; other threads continue.";
    Function { decorator: "@staticmethod", head: "def open".into(), callee: "run(".into(), ..open }
}

/// A method of `Node` that takes callbacks, and the options of a group.
fn start(interface: &Interface, result: &str, [callbacks, ty]: [&str; 2], text: &str) -> Function {
    let mut start = Function {
        head: format!("def start_{}", result.to_lowercase()),
        positional: vec!["self".into()],
        result: result.into(),
        text: text.into(),
        callee: format!("self._start_{}(", result.to_lowercase()),
        arguments: vec![callbacks.into(), "options".into()],
        ..Function::default()
    };
    start.add_options("options", interface.structure("GroupOptions"));
    start.positional.push(format!("{callbacks}: {ty}"));
    start
}

/// A function that collects its keywords in dictionaries, and returns what `callee` returns.
#[derive(Default)]
struct Function {
    decorator: &'static str,
    head: String,
    positional: Vec<String>,
    keywords: Vec<String>,
    result: String,
    text: String,
    option_texts: Vec<String>,
    /// The name of each, and the parameters in it.
    dictionaries: Vec<(String, Vec<String>)>,
    /// Ends with an opening parenthesis, and may have more: `keep(block(`.
    callee: String,
    arguments: Vec<String>,
}

impl Function {
    fn of(interface: &Interface, call: &Call, form: Form) -> Function {
        let mut function = Function {
            head: format!("def {}", call.name),
            result: result_type(&call.result, "records."),
            text: call.text.spelled(&Python),
            arguments: vec![format!("{:?}", call.key())],
            ..Function::default()
        };
        if call.is_method {
            function.decorator = if call.is_property { "@property" } else { "" };
            function.positional.push("self".into());
            function.arguments.push("self".into());
        } else if !call.class.is_empty() {
            function.decorator = "@staticmethod";
        }
        for parameter in &call.parameters {
            function.add_parameter(interface, parameter);
        }
        if call.takes_time {
            function.arguments.insert(1, "timeout".into());
            function.declare(TIMEOUT.into(), call.parameters.is_empty());
        }
        function.choose_callee(interface, call, form);
        function
    }

    fn choose_callee(&mut self, interface: &Interface, call: &Call, form: Form) {
        let mut classes = interface.classes.iter();
        let returned = classes.find(|it| call.result.is(&Type::Class(it.name.clone())));
        self.callee = match (returned, form) {
            (Some(class), _) if class.is_encoded => format!("{}(call(", class.name),
            _ if !call.takes_time => "call(".into(),
            (Some(class), Form::Blocking) if has_both_forms(class) => "keep(block(".into(),
            (_, Form::Blocking) => if call.is_method { "block(" } else { "run(" }.into(),
            (Some(class), Form::Awaited) if has_both_forms(class) => {
                self.arguments.insert(0, format!("Async{}", class.name));
                if let Type::Optional(_) = call.result {
                    self.head.insert_str(0, "async ");
                    self.result.insert_str(0, "Async");
                    "await acquire(".into()
                } else {
                    self.result = format!("Opening[Async{}]", class.name);
                    self.text += "\n\nUse it with `await` or `async with`: it begins only then.";
                    "Opening(acquire(".into()
                }
            }
            (_, Form::Awaited) => {
                self.result = format!("Future[{}]", self.result);
                "submit(".into()
            }
        };
    }

    fn add_parameter(&mut self, interface: &Interface, parameter: &Field) {
        self.arguments.push(parameter.name.clone());
        match &parameter.ty {
            Type::Options(of) => self.add_options(&parameter.name, interface.structure(of)),
            Type::KeyRange => {
                let parts = ["key", "prefix", "start", "end"];
                for part in parts {
                    self.declare(format!("{part}: Data | None = None"), part == "key");
                }
                self.dictionaries.push((parameter.name.clone(), parts.map(String::from).into()));
                self.text += RANGE_TEXT;
            }
            _ => self.declare(declaration(parameter), self.keywords.is_empty()),
        }
    }

    /// Options are keywords. Required ones, and the lists of a transaction or of a new group, may
    /// be positional.
    fn add_options(&mut self, name: &str, options: &Struct) {
        let mut names = Vec::new();
        for field in options.fields.iter().filter(|field| !field.ty.is(&Type::NativeOnly)) {
            let is_main_list = matches!(options.name.as_str(), "Txn" | "GroupSpec")
                && matches!(field.ty, Type::List(_));
            self.declare(declaration(field), field.is_required || is_main_list);
            let text = sentences(&[&field.text.spelled(&Python), &field.limits(["False", "True"])]);
            self.option_texts.push(format!("{}: {text}", field.name));
            names.push(field.name.clone());
        }
        self.dictionaries.push((name.into(), names));
    }

    fn declare(&mut self, parameter: String, is_positional: bool) {
        if is_positional { &mut self.positional } else { &mut self.keywords }.push(parameter);
    }

    fn write(mut self, indent: &str) -> String {
        let [body, list, hanging] =
            [1, 2, 3].map(|depth| indent.to_string() + &INDENT.repeat(depth));
        let mut out = String::new();
        if !self.decorator.is_empty() {
            out += &format!("{indent}{}\n", self.decorator);
        }
        if !self.keywords.is_empty() {
            self.positional.push("*".into());
        }
        let parameters = [self.positional, self.keywords].concat();
        out +=
            &bracketed(indent, &(self.head + "("), &parameters, &format!(") -> {}:", self.result));
        let texts = self.option_texts.iter().map(|it| wrap_hanging(it, [&list, &hanging], WIDTH));
        out += &docstring(&self.text, &texts.collect::<String>(), &body);
        for (name, keys) in &self.dictionaries {
            let items: Vec<String> = keys.iter().map(|key| format!("{key:?}: {key}")).collect();
            out += &bracketed(&body, &format!("{name} = {{"), &items, "}");
        }
        let close = ")".repeat(self.callee.matches('(').count());
        out + &bracketed(&body, &format!("return {}", self.callee), &self.arguments, &close)
    }
}

/// A parameter with its annotation and its default. None leaves the default to the library.
fn declaration(field: &Field) -> String {
    let default = match (&field.default, &field.ty) {
        _ if field.is_required => String::new(),
        (Some(Value::Number(number)), _) => format!(" = {number}"),
        (Some(Value::Text(text)), _) => format!(" = {text:?}"),
        (Some(Value::Flag(true)), _) => " = True".into(),
        (Some(Value::Flag(false)) | None, Type::Flag) => " = False".into(),
        (None, Type::Number | Type::Id) => " = 0".into(),
        (None, Type::List(_)) => " = ()".into(),
        (_, Type::Optional(_)) => " = None".into(),
        _ => " | None = None".into(),
    };
    let mut annotation = argument_type(&field.name, &field.ty);
    if field.is_milliseconds() {
        annotation = annotation.replace("int", "int | timedelta");
    }
    format!("{}: {annotation}{default}", field.name)
}
