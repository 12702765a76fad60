//! The interface that all languages are generated from: options, statuses, codes and events.

use crate::text::Text;

/// Everything that `core/src/options` and `core/src/types` declare.
pub struct Interface {
    /// `NodeOptions` and `GroupOptions`.
    pub options: Vec<Struct>,
    /// `NodeStatus` and `GroupStatus`.
    pub statuses: Vec<Struct>,
    /// `InitialMember`, `Leader` and `Member`.
    pub parts: Vec<Struct>,
    /// `Role` and `MemberRole`.
    pub enums: Vec<Enum>,
    pub codes: Enum,
    pub outcomes: Enum,
    pub error_kinds: Vec<ErrorKind>,
    pub events: Events,
}

pub struct Struct {
    /// In CamelCase, as every language has it: `NodeOptions`.
    pub name: String,
    pub text: Text,
    /// In the order of the ABI.
    pub fields: Vec<Field>,
}

pub struct Field {
    /// In snake_case: `listen_address`.
    pub name: String,
    pub text: Text,
    pub kind: Kind,
    /// The default of an option.
    pub default: Option<Value>,
    /// The smallest and the largest value of an option that is a number.
    pub range: Option<(u64, u64)>,
    /// Whether every program must set this option.
    pub is_required: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An id, an index or a term: up to 2^62, which is more than a double can represent exactly.
    Id,
    /// An id that may be missing.
    OptionalId,
    /// A number of things, bytes or milliseconds.
    Number,
    SignedNumber,
    Flag,
    Text,
    /// A list of texts.
    Texts,
    Path,
    OptionalPath,
    Uuid,
    Role,
    MemberRole,
    /// A leader that may not be known.
    Leader,
    /// An optional error.
    Failure,
    /// The code of an error.
    Code,
    /// The list of `InitialMember`.
    InitialMembers,
    /// A storage that the program implements.
    Storage,
    /// A checkpoint store that the program implements. Only C and C++ have it.
    CheckpointStore,
    /// A connector that the program implements.
    Connector,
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
    pub text: Text,
    pub values: Vec<EnumValue>,
}

pub struct EnumValue {
    /// In CamelCase: `PreCandidate`.
    pub name: String,
    pub number: i32,
    pub text: Text,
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

pub struct Events {
    pub text: Text,
    pub kinds: Vec<EventKind>,
    /// The fields of all kinds, each listed once, in the order of the ABI.
    pub fields: Vec<Field>,
}

pub struct EventKind {
    /// In CamelCase: `SnapshotTaken`.
    pub name: String,
    pub number: i32,
    pub text: Text,
    /// The position of each field in `Events::fields`, and the field's type in this kind.
    pub fields: Vec<(usize, Kind)>,
}

impl Interface {
    /// The interface of a language that lacks the options of this kind.
    pub fn without(mut self, kind: Kind) -> Interface {
        for structure in &mut self.options {
            structure.fields.retain(|field| field.kind != kind);
        }
        self
    }

    pub fn part(&self, name: &str) -> &Struct {
        find(&self.parts, name)
    }

    pub fn enumeration(&self, name: &str) -> &Enum {
        self.enums.iter().find(|found| found.name == name).expect("the reader has checked it")
    }
}

fn find<'a>(structs: &'a [Struct], name: &str) -> &'a Struct {
    structs.iter().find(|found| found.name == name).expect("the reader has checked it")
}

impl EventKind {
    /// Which fields this kind has, as a sentence: "See `index` and `bytes`." Empty if it has none.
    pub fn see(&self, events: &Events, quote: &str) -> String {
        let name = |(at, _): &(usize, Kind)| format!("{quote}{}{quote}", events.fields[*at].name);
        let names: Vec<String> = self.fields.iter().map(name).collect();
        match names.split_last() {
            None => String::new(),
            Some((last, [])) => format!("See {last}."),
            Some((last, others)) => format!("See {} and {last}.", others.join(", ")),
        }
    }
}

impl Struct {
    /// Whether the program may give a storage of its own.
    pub fn takes(&self, kind: Kind) -> bool {
        self.fields.iter().any(|field| field.kind == kind)
    }
}

impl Field {
    /// The unit that the name contains: `bytes` or `ms`.
    fn unit(&self) -> &'static str {
        let words: Vec<&str> = self.name.split('_').collect();
        match () {
            () if words.last() == Some(&"ms") => "ms",
            () if words.contains(&"bytes") => "bytes",
            () => "",
        }
    }

    /// Whether the field is a duration, for languages that have a type for durations.
    pub fn is_duration(&self) -> bool {
        self.unit() == "ms"
    }

    /// The name without its unit, for languages that have a type for durations: `tick` for
    /// `tick_ms`.
    pub fn name_without_unit(&self) -> &str {
        self.name.strip_suffix("_ms").unwrap_or(&self.name)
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
            kind: Kind::Number,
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
