//! The interface that all languages are generated from.

use std::collections::{BTreeMap, BTreeSet};

use crate::text::{Text, camel_case};

/// The name of a point in time. It stays a number in every language, as in an entry and a batch.
pub const UNIX_TIME: &str = "time_ms";

/// The names that error messages use, besides those of calls and fields.
const OTHER_NAMES: &[&str] = &[
    "prepare_snapshot",
    "release_snapshot",
    "restore_snapshot",
    "save_snapshot",
    "start_group",
    "timeout",
];

/// The calls of `bindings/shared/src/calls`, and all types that they use.
#[derive(Default)]
pub struct Interface {
    pub classes: Vec<Class>,
    /// The calls that belong to no class.
    pub functions: Vec<Call>,
    /// The structs that calls take.
    pub options: Vec<Struct>,
    /// The structs that calls return. Each comes after those that it contains.
    pub records: Vec<Struct>,
    /// Including `Code` and `Outcome`.
    pub enums: Vec<Enum>,
    pub error_kinds: Vec<ErrorKind>,
}

/// The part of the interface that a type belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Core,
    Store,
    Experimental,
}

pub struct Class {
    pub name: String,
    pub text: Text,
    pub part: Part,
    /// Its values are bytes that the program only passes on. Otherwise they are references.
    pub is_encoded: bool,
    pub calls: Vec<Call>,
}

pub struct Call {
    /// Empty for a function.
    pub class: String,
    /// In snake_case.
    pub name: String,
    pub text: Text,
    /// Whether it has a receiver, which is not among its parameters.
    pub is_method: bool,
    /// They have no texts. Optional ones at the end, and options, are not required.
    pub parameters: Vec<Field>,
    pub result: Type,
    /// It returns a `Pending`.
    pub takes_time: bool,
    /// It returns a `Result`.
    pub may_fail: bool,
    pub is_property: bool,
    /// Each binding wraps it by hand.
    pub is_hidden: bool,
}

pub struct Struct {
    /// In CamelCase, as every language has it: `NodeOptions`.
    pub name: String,
    /// Its path within `bindings/shared`: `libraft::NodeOptions`.
    pub path: String,
    pub text: Text,
    pub part: Part,
    pub fields: Vec<Field>,
}

pub struct Field {
    /// In snake_case: `listen_address`.
    pub name: String,
    pub text: Text,
    pub ty: Type,
    /// The default of an option, if its struct writes out `impl Default`.
    pub default: Option<Value>,
    /// The smallest and the largest value of an option that is a number.
    pub range: Option<(u64, u64)>,
    /// Whether every program must give this option or argument.
    pub is_required: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    Nothing,
    Flag,
    /// A number of things, bytes or milliseconds.
    Number,
    /// An id, an index, a term or a revision: more than a double can represent exactly.
    Id,
    /// A signed integer of 64 bits.
    Signed,
    Duration,
    Text,
    /// As an argument, also text.
    Bytes,
    Path,
    Uuid,
    Error,
    Optional(Box<Type>),
    List(Box<Type>),
    Class(String),
    Options(String),
    Record(String),
    Enum(String),

    // Each language has its own form of these arguments.
    KeyRange,
    Relation,
    /// A lease, a lock, or the id of a lease.
    AnyLease,
    /// The answer to a query, or its formation and index.
    QueryPosition,
    InitialMembers,
    Storage,
    /// Only C and C++ have it.
    /// An interface that only C, C++ and Rust can implement.
    NativeOnly,
    /// Only C, C++ and Python have it.
    Connector,
    /// A map of options that `bindings/shared` reads by hand. Only hidden calls take one.
    MixedOptions,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    Number(i64),
    Flag(bool),
    Text(String),
    /// None, or an empty text, path or list.
    Nothing,
}

pub struct Enum {
    pub name: String,
    /// Its path within `bindings/shared`.
    pub path: String,
    pub text: Text,
    pub part: Part,
    pub variants: Vec<Variant>,
}

pub struct Variant {
    /// In CamelCase: `PreCandidate`.
    pub name: String,
    pub number: i32,
    pub text: Text,
    /// The values of its attributes `#[name = "value"]` and `#[name(value)]`, by name.
    pub attributes: BTreeMap<String, String>,
    pub fields: Vec<Field>,
}

impl Enum {
    /// The header that has the constant of a variant.
    pub fn part_of(&self, variant: &Variant) -> Part {
        if variant.text.starts_with("Experimental:") { Part::Experimental } else { self.part }
    }
}

/// A variant of the core's `ErrorKind`. It becomes an exception class.
pub struct ErrorKind {
    /// In CamelCase, without a suffix: `NotLeader`.
    pub name: String,
    pub text: Text,
    /// The codes of this kind, in CamelCase.
    pub codes: Vec<String>,
    /// Whether these codes have the kind `OutcomeUnknown` if the call may have taken effect.
    pub depends_on_outcome: bool,
}

impl Interface {
    pub fn calls(&self) -> impl Iterator<Item = &Call> {
        self.functions.iter().chain(self.classes.iter().flat_map(|class| &class.calls))
    }

    pub fn class(&self, name: &str) -> &Class {
        self.classes.iter().find(|class| class.name == name).expect(name)
    }

    /// Options or a record.
    pub fn structure(&self, name: &str) -> &Struct {
        self.options.iter().chain(&self.records).find(|found| found.name == name).expect(name)
    }

    pub fn enumeration(&self, name: &str) -> &Enum {
        self.enums.iter().find(|found| found.name == name).expect(name)
    }

    /// The names of all calls, parameters, fields and callbacks.
    pub fn names(&self) -> BTreeSet<&str> {
        let names = self.fields().map(|it| &it.name).chain(self.calls().map(|it| &it.name));
        names.map(String::as_str).chain(OTHER_NAMES.iter().copied()).collect()
    }

    /// In Node.js a duration is a number, so its name has the unit.
    pub fn node_name(&self, name: &str) -> String {
        let properties = self.calls().filter(|it| it.is_property).map(|it| (&it.name, &it.result));
        let mut all = self.fields().map(|it| (&it.name, &it.ty)).chain(properties);
        let is_duration = all.any(|(it, ty)| it == name && ty.is(&Type::Duration));
        camel_case(name) + if is_duration || name == "timeout" { "Ms" } else { "" }
    }

    /// In Java a number of milliseconds is a `Duration`, so its name has no unit.
    pub fn java_name(&self, name: &str) -> String {
        camel_case(&name.replace("_ms", ""))
    }

    fn fields(&self) -> impl Iterator<Item = &Field> {
        let of_structs = self.options.iter().chain(&self.records).flat_map(|it| &it.fields);
        let of_enums = self.enums.iter().flat_map(|it| &it.variants).flat_map(|it| &it.fields);
        of_structs.chain(of_enums).chain(self.calls().flat_map(|it| &it.parameters))
    }
}

impl Call {
    /// What a binding passes to `bindings/shared`: `Store.put`.
    pub fn key(&self) -> String {
        format!("{}.{}", self.class, self.name).trim_start_matches('.').to_string()
    }
}

impl Type {
    /// Whether it is `other`, or an optional one.
    pub fn is(&self, other: &Type) -> bool {
        self == other || matches!(self, Type::Optional(inner) if **inner == *other)
    }
}

impl Enum {
    pub fn has_fields(&self) -> bool {
        self.variants.iter().any(|variant| !variant.fields.is_empty())
    }

    /// For a flat struct: the fields of all variants, each as it first appears.
    pub fn all_fields(&self) -> Vec<&Field> {
        let mut seen = BTreeSet::new();
        self.variants.iter().flat_map(|it| &it.fields).filter(|it| seen.insert(&it.name)).collect()
    }
}

impl Field {
    /// The unit that the name contains: `bytes` or `ms`.
    fn unit(&self) -> &'static str {
        let words: Vec<&str> = self.name.split('_').collect();
        if words.contains(&"ms") {
            "ms"
        } else if words.contains(&"bytes") {
            "bytes"
        } else {
            ""
        }
    }

    /// Whether the field is a span of milliseconds, which some languages show as a duration.
    pub fn is_milliseconds(&self) -> bool {
        self.unit() == "ms" && self.name != UNIX_TIME
    }

    /// Default and range, as a sentence for people: "By default 64 MiB; from 1 MiB to 1 GiB."
    /// Empty if there is nothing to say. `flags` are the words of the language for no and yes.
    pub fn limits(&self, flags: [&str; 2]) -> String {
        let default = match &self.default {
            _ if self.is_required => None,
            Some(Value::Number(number)) => Some(self.quantity(*number as u64, *number)),
            Some(Value::Flag(flag)) => Some(flags[usize::from(*flag)].to_string()),
            Some(Value::Text(text)) => Some(format!("`{text}`")),
            _ => None,
        };
        let range = self.range.map(|(min, max)| {
            format!("rom {} to {}", self.quantity(min, 0), self.quantity(max, 0))
        });
        match (default, range) {
            (Some(default), Some(range)) => format!("By default {default}; f{range}."),
            (Some(default), None) => format!("By default {default}."),
            (None, Some(range)) => format!("F{range}."),
            (None, None) => String::new(),
        }
    }

    fn quantity(&self, number: u64, signed: i64) -> String {
        if signed < 0 {
            return signed.to_string();
        }
        match self.unit() {
            "bytes" => in_units(
                number,
                &[
                    (1 << 40, "TiB"),
                    (1 << 30, "GiB"),
                    (1 << 20, "MiB"),
                    (1 << 10, "KiB"),
                    (1, "bytes"),
                ],
            )
            .replace("1 bytes", "1 byte"),
            "ms" => {
                let units = [(86_400_000, "days"), (60_000, "min"), (1_000, "s"), (1, "ms")];
                in_units(number, &units).replace("1 days", "1 day")
            }
            _ => with_separators(number),
        }
    }
}

/// The number in the largest unit in which it is a whole number.
fn in_units(number: u64, units: &[(u64, &str)]) -> String {
    let fitting = units.iter().find(|(size, _)| number >= *size && number % size == 0);
    match fitting {
        Some((size, unit)) => format!("{} {unit}", with_separators(number / size)),
        None => with_separators(number),
    }
}

fn with_separators(number: u64) -> String {
    if number == (1 << 62) - 1 {
        return "2^62 - 1".to_string();
    }
    let digits = number.to_string();
    let mut text = String::new();
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position) % 3 == 0 {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits(name: &str, default: i64, range: Option<(u64, u64)>) -> String {
        let field = Field {
            name: name.to_string(),
            text: Text::parse("x"),
            ty: Type::Number,
            default: Some(Value::Number(default)),
            range,
            is_required: false,
        };
        field.limits(["no", "yes"])
    }

    #[test]
    fn defaults_and_ranges_are_said_in_units_that_people_use() {
        assert_eq!(limits("retained_entries", 10_000, None), "By default 10,000.");
        assert_eq!(
            limits("segment_bytes", 64 << 20, Some((1 << 20, 1 << 30))),
            "By default 64 MiB; from 1 MiB to 1 GiB."
        );
        assert_eq!(
            limits("proposal_timeout_ms", 10_000, Some((1, 86_400_000))),
            "By default 10 s; from 1 ms to 1 day."
        );
        assert_eq!(limits("priority", -1, None), "By default -1.");
    }
}
