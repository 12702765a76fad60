//! Writes `bindings/shared/src/generated`: what connects the calls to the values of all languages.

use std::process::ExitCode;

use libraft_generate::Written;
use libraft_generate::model::{Call, Field, Interface, Type};

fn main() -> ExitCode {
    libraft_generate::run(|interface, _| {
        let file = |name: &str, content: String| {
            Written::new(format!("bindings/shared/src/generated/{name}.rs"), "//!", &content)
        };
        Ok(vec![
            file("dispatch", dispatch(interface)),
            file("names", names(interface)),
            file("options", options(interface)),
            file("records", records(interface)),
        ])
    })
}

fn dispatch(interface: &Interface) -> String {
    let mut out = "use libraft::Canceller;\n\nuse crate::calls::*;
        use crate::language::{unknown_call, Arguments, Submission};
        use crate::{Argument, Class, FromArgument, Refusal, Value};\n\n"
        .to_string();
    let arms = |takes_time| -> String {
        interface.calls().filter(|call| call.takes_time == takes_time).map(arm).collect()
    };
    out += &format!(
        "pub fn call(name: &str, mut given: Arguments) -> Result<Value, Refusal> {{
            match name {{ {} _ => Err(unknown_call(name)), }} }}\n
        pub fn submit(name: &str, mut given: Arguments, call: Submission)
            -> Result<Canceller, Refusal> {{ match name {{ {} _ => Err(unknown_call(name)), }} }}\n",
        arms(false),
        arms(true)
    );
    for class in &interface.classes {
        let name = &class.name;
        if class.is_encoded {
            out += &format!(
                "\nimpl From<{name}> for Value {{
                    fn from(value: {name}) -> Value {{ encode({name:?}, &value.0) }} }}\n
                impl FromArgument for {name} {{
                    fn from_argument(argument: Argument) -> Result<{name}, Refusal> {{
                        decode({name:?}, argument).map({name}) }} }}\n"
            );
        } else if name != "Storage" {
            // That one also opens an address, so `argument.rs` has it.
            out += &format!("\nimpl Class for {name} {{ const NAME: &str = {name:?}; }}\n");
        }
    }
    out
}

fn arm(call: &Call) -> String {
    let mut body = String::new();
    let mut function = call.key().replace('.', "::");
    if call.is_method {
        body += &format!("let this: {} = given.next(\"this\")?;", call.class);
        function = format!("this.{}", call.name);
    }
    let names: Vec<&str> = call.parameters.iter().map(|it| it.name.as_str()).collect();
    for name in &names {
        body += &format!("let {name} = given.next({name:?})?;");
    }
    let made = format!("{function}({}){}", names.join(", "), if call.may_fail { "?" } else { "" });
    body += &match &call.result {
        result if call.takes_time => format!("call.start({made}, {})", converter(result)),
        Type::Nothing => format!("{made}; Ok(Value::Nothing)"),
        result => format!("Ok({})", convert(result, &made)),
    };
    format!("{:?} => {{ {body} }}\n", call.key())
}

/// An expression that converts `value` to a `Value`.
fn convert(of: &Type, value: &str) -> String {
    match of {
        Type::Flag => format!("Value::Flag({value})"),
        Type::Number => format!("Value::Number({value}.into())"),
        Type::Id | Type::Signed => format!("Value::Id({value}.into())"),
        Type::Duration => format!("Value::Duration({value})"),
        Type::Text => format!("Value::Text({value})"),
        Type::Uuid => format!("Value::Text({value}.to_string())"),
        Type::Bytes => format!("Value::Bytes({value})"),
        Type::Error => format!("Value::Error({value}.into())"),
        Type::Optional(inner) => format!("{value}.map_or(Value::Nothing, {})", converter(inner)),
        Type::List(item) => {
            format!("Value::List({value}.into_iter().map({}).collect())", converter(item))
        }
        _ => format!("Value::from({value})"),
    }
}

/// The same, as a function.
fn converter(of: &Type) -> String {
    let converted = convert(of, "it");
    match converted.strip_suffix("(it)") {
        _ if *of == Type::Nothing => "|()| Value::Nothing".to_string(),
        Some(function) => function.to_string(),
        None => format!("|it| {converted}"),
    }
}

fn names(interface: &Interface) -> String {
    let mut out = "/// The names that differ: in Rust, Node.js and Java. Sorted by the first.
        pub const NAMES: &[[&str; 3]] = &["
        .to_string();
    for name in interface.names() {
        let row = [name.to_string(), interface.node_name(name), interface.java_name(name)];
        if row.iter().any(|spelled| spelled != name) {
            out += &format!("{row:?},\n");
        }
    }
    out + "];\n"
}

fn options(interface: &Interface) -> String {
    let mut out = "use crate::{Argument, FromArgument, Options, Refusal};\n".to_string();
    for options in &interface.options {
        let fields = options.fields.iter().filter(|field| !field.ty.is(&Type::NativeOnly));
        let names: Vec<&str> = fields.map(|field| field.name.as_str()).collect();
        let arm = |name: &&str| format!("{name:?} => self.{name} = option.read()?,\n");
        let path = &options.path;
        let arms = names.iter().map(arm).collect::<String>();
        out += &format!(
            "\nimpl Options for {path} {{
                const NAMES: &[&str] = &{names:?};\n
                fn set(&mut self, option: Argument) -> Result<(), Refusal> {{
                    match option.name {{ {arms} _ => return Err(option.unknown_option()), }}
                    Ok(()) }} }}\n
            impl FromArgument for {path} {{
                fn from_argument(argument: Argument) -> Result<Self, Refusal> {{
                    argument.read_options() }} }}\n"
        );
    }
    out
}

fn records(interface: &Interface) -> String {
    let mut out = "use crate::{Shape, Value};\n".to_string();
    let mut id = 0;
    let mut record = |shape: String, fields: &[Field], prefix: &str| {
        let names: Vec<&str> = fields.iter().map(|field| field.name.as_str()).collect();
        let values = fields.iter().map(|it| convert(&it.ty, &format!("{prefix}{}", it.name)) + ",");
        let values: String = values.collect();
        id += 1;
        match fields {
            [] => format!("Value::Record(&const {{ Shape::new({id}, {shape} }}, Vec::new())"),
            _ => format!(
                "const SHAPE: Shape = Shape::new({id}, {shape}.with_fields(&{names:?});
                Value::Record(&SHAPE, vec![{values}])"
            ),
        }
    };
    let mut conversion = |path: &str, body: String| {
        out += &format!(
            "\nimpl From<{path}> for Value {{ fn from(value: {path}) -> Value {{ {body} }} }}\n"
        );
    };
    for of in &interface.records {
        conversion(&of.path, record(format!("{:?})", of.name), &of.fields, "value."));
    }
    for of in &interface.enums {
        let name = &of.name;
        let kind = if of.has_fields() { "variant" } else { "constant" };
        let mut arms = String::new();
        for variant in &of.variants {
            let names: String = variant.fields.iter().map(|it| it.name.clone() + ",").collect();
            let pattern = if names.is_empty() { names } else { format!("{{ {names} }}") };
            let shape = format!("{name:?}).{kind}({:?}, {})", variant.name, variant.number);
            let value = record(shape, &variant.fields, "");
            arms += &format!("{name}::{} {pattern} => {{ {value} }}\n", variant.name);
        }
        conversion(&of.path, format!("use {};\nmatch value {{ {arms} }}", of.path));
    }
    out
}
