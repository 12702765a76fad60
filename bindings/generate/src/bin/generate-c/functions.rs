//! The function of a call, and the getter of its result.

use std::collections::BTreeSet;

use libraft_generate::Result;
use libraft_generate::model::{Call, Interface, Type};
use libraft_generate::text::snake_case;

use crate::types::{Crossing, field_name, handle_name, input, output, required};
use crate::{C, doc, frozen, lookup};

pub fn name(call: &Call) -> String {
    let regular = snake_case(&call.key()).replace('.', "_");
    format!("libraft_{}", lookup(frozen::FUNCTIONS, &call.key()).unwrap_or(&regular))
}

/// With the getter of its result, unless that is among `getters` already.
pub fn function(
    interface: &Interface,
    call: &Call,
    getters: &mut BTreeSet<String>,
) -> Result<String> {
    let text = call.text.spelled(&spelling(interface, call));
    let mut function = Function { name: name(call), text, ..Function::default() };
    let mut callee = format!("crate::calls::{}", call.key().replace('.', "::"));
    if call.is_method {
        let this = snake_case(&call.class);
        let table = if call.class == "Store" { "registry" } else { "crate::handle" };
        function.parameters = format!("{this}: *mut {},", handle_name(&call.class));
        function.body = format!("let {this} = {table}::get({this})?;");
        callee = format!("{this}.{}", call.name);
    }
    for parameter in &call.parameters {
        let crossing = input("", &parameter.name, &parameter.ty)?;
        function.parameters += &crossing.declared("", "");
        if crossing.conversion != parameter.name {
            function.body += &format!("let {} = {};", parameter.name, crossing.conversion);
        }
        if matches!(parameter.ty, Type::Optional(_)) && !crossing.is_pointer() {
            function.text += &format!(" In C, `{}` has no default.", crossing.name);
        }
    }
    let arguments: Vec<_> = call.parameters.iter().map(|it| it.name.as_str()).collect();
    let made = format!("{callee}({}){}", arguments.join(","), if call.may_fail { "?" } else { "" });
    if !call.takes_time {
        function.returns(&call.result, &made)?;
        return Ok(function.written());
    }
    let is_optional =
        call.result == Type::Nothing || frozen::OPTIONAL_RESULTS.contains(&call.key().as_str());
    let getter = function.submits(interface, &call.result, is_optional, &made)?;
    let getter = getter.filter(|getter| getters.insert(getter.name.clone()));
    Ok(function.written() + &getter.map_or(String::new(), Function::written))
}

/// Parameters hide the calls of the same name.
fn spelling(interface: &Interface, call: &Call) -> C {
    let parameters = call.parameters.iter();
    let parameters =
        parameters.map(|it| (it.name.clone(), format!("`{}`", field_name(&it.name, &it.ty))));
    let siblings = interface.calls().filter(|it| it.class == call.class);
    C(parameters.chain(siblings.map(|it| (it.name.clone(), name(it)))).collect())
}

#[derive(Default)]
struct Function {
    name: String,
    text: String,
    parameters: String,
    body: String,
    /// It hands nothing to the library, so it must not hide a race from ThreadSanitizer.
    only_reads: bool,
}

impl Function {
    /// Ends a function that has its result at once.
    fn returns(&mut self, result: &Type, made: &str) -> Result<()> {
        if *result == Type::Nothing {
            self.body += &format!("{made}; Ok(())");
            return Ok(());
        }
        let noun = noun(result);
        if let Type::Class(class) = result {
            self.parameters += &format!("{noun}: *mut *mut {},", handle_name(class));
            self.body += &format!(
                "Out::required({noun}, {noun:?})?.set(crate::handle::insert({made})?); Ok(())"
            );
            return Ok(());
        }
        let crossing = output("result", &noun, result)?;
        self.only_reads = true;
        let mut value = crossing.conversion.clone();
        if crossing.is_pointer() {
            self.text += &format!(" Free `*{noun}` with libraft_free.");
            value = format!("Arena::give(|arena| {value})");
        }
        self.outputs(&crossing, &format!("let result = {made};"), [&value, "result.len()"]);
        Ok(())
    }

    /// Ends a function that makes a call. Returns the getter of its result.
    fn submits(
        &mut self,
        interface: &Interface,
        result: &Type,
        is_optional: bool,
        made: &str,
    ) -> Result<Option<Function>> {
        self.parameters += "how: *const libraft_call_options, call: *mut *mut libraft_call,";
        let answer = if is_optional { "Answer::Code" } else { "Answer::Result" };
        let label = if is_optional { "Optional result" } else { "Result" };
        // Results that look alike in C must have one type in Rust, since a getter checks that.
        let (kept, convert) = match result {
            Type::Record(_) => (Type::Optional(result.clone().into()), ".map(|it| it.map(Some))"),
            Type::Duration => (Type::Number, ".map(|it| it.map(boundary::milliseconds))"),
            _ => (result.clone(), ""),
        };
        self.body += &format!("submit::call({made}{convert}, {answer}, how, call)");
        if *result == Type::Nothing {
            return Ok(None);
        }
        let getter = Function::getter(interface, &kept)?;
        let remark = match result {
            Type::Optional(_) => "; NULL if there is none",
            Type::Duration => ", in milliseconds",
            _ => "",
        };
        self.text += &format!(" {label}: {}{remark}.", getter.name);
        Ok(Some(getter))
    }

    fn getter(interface: &Interface, of: &Type) -> Result<Function> {
        let noun = noun(of);
        let rust = rust_type(interface, of);
        let crossing = output("*result", &noun, of)?;
        let mut getter = Function {
            name: format!("libraft_call_get_{noun}"),
            text: "Waits for a call, and gets its result: see CALLS.".to_string(),
            parameters: "call: *mut libraft_call,".to_string(),
            ..Function::default()
        };
        let arena = if crossing.is_pointer() { "arena" } else { "_" };
        let (pattern, value) = match crossing.length {
            Some(_) => ("(value, length)", format!("({}, result.len())", crossing.conversion)),
            None => ("value", crossing.conversion.clone()),
        };
        let got = format!("let {pattern} = call::get(call, |result: &{rust}, {arena}| {value})?;");
        getter.outputs(&crossing, &got, ["value", "length"]);
        Ok(getter)
    }

    /// Checks the outputs, runs `work`, and stores a value and perhaps its length.
    fn outputs(&mut self, crossing: &Crossing, work: &str, values: [&str; 2]) {
        let names = || [&crossing.name].into_iter().chain(&crossing.length);
        self.parameters += &crossing.declared("", "*mut ");
        self.body.extend(names().map(|it| format!("let {it} = Out::required({it}, {it:?})?;")));
        self.body += work;
        self.body.extend(names().zip(values).map(|(it, value)| format!("{it}.set({value});")));
        self.body += "Ok(())";
    }

    fn written(self) -> String {
        let Function { name, text, parameters, body, only_reads } = self;
        let enter = if only_reads { "run" } else { "call" };
        format!(
            "\n{}#[unsafe(no_mangle)]
             pub unsafe extern \"C\" fn {name}({parameters} error: *mut *mut libraft_error)
             -> i32 {{
             // SAFETY: the pointers are as the crate's contract says.
             unsafe {{ boundary::{enter}(error, || {{ {body} }}) }} }}\n",
            doc(&text)
        )
    }
}

/// What an output of this type is called.
fn noun(of: &Type) -> String {
    match required(of) {
        Type::Record(name) | Type::Enum(name) | Type::Class(name) => snake_case(name),
        Type::List(item) => noun(item) + "s",
        Type::Id => "number".to_string(),
        Type::Signed => "integer".to_string(),
        other => snake_case(&format!("{other:?}")),
    }
}

fn rust_type(interface: &Interface, of: &Type) -> String {
    match of {
        Type::Optional(inner) => format!("Option<{}>", rust_type(interface, inner)),
        Type::List(item) => format!("Vec<{}>", rust_type(interface, item)),
        Type::Record(name) => interface.structure(name).path.clone(),
        Type::Enum(name) => interface.enumeration(name).path.clone(),
        Type::Flag => "bool".to_string(),
        Type::Signed => "i64".to_string(),
        Type::Text => "String".to_string(),
        Type::Number | Type::Id => "u64".to_string(),
        other => format!("libraft::{other:?}"),
    }
}
