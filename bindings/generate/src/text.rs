//! Writes the documentation with the names that each language uses.
//!
//! A doc comment of the core may name options, fields and callbacks in backticks, and codes as
//! links: ``[`Code::Busy`]``. Each language spells both in its own way.

use crate::model::{ErrorKind, Interface};

/// The text of a doc comment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Text(Vec<Piece>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Piece {
    Plain(String),
    /// Text in backticks.
    Name(String),
    /// The name of a code: `NotLeader`.
    Code(String),
}

/// How a language spells the names in a text.
pub trait Spelling {
    /// Spells an option, a field or a callback, given in snake_case, or any other text in
    /// backticks.
    fn name(&self, name: &str) -> String;
    /// Spells a code, given in CamelCase.
    fn code(&self, name: &str) -> String;
}

impl Text {
    pub fn parse(comment: &str) -> Text {
        let mut pieces = Vec::new();
        for (position, part) in comment.split('`').enumerate() {
            let is_code = part.starts_with("Code::");
            match position % 2 {
                0 => pieces.push(Piece::Plain(part.to_string())),
                _ if is_code => pieces.push(Piece::Code(part["Code::".len()..].to_string())),
                _ => pieces.push(Piece::Name(part.to_string())),
            }
        }
        Text(pieces)
    }

    /// The text as one line, with the names as a language spells them.
    pub fn spelled(&self, spelling: &dyn Spelling) -> String {
        let mut line = String::new();
        for (position, piece) in self.0.iter().enumerate() {
            match piece {
                Piece::Plain(text) => {
                    // Remove the brackets of a link to a code.
                    let after = position > 0 && matches!(self.0[position - 1], Piece::Code(_));
                    let before = matches!(self.0.get(position + 1), Some(Piece::Code(_)));
                    let text = if after { text.strip_prefix(']').unwrap_or(text) } else { text };
                    let text = if before { text.strip_suffix('[').unwrap_or(text) } else { text };
                    line.push_str(text);
                }
                Piece::Name(name) => line.push_str(&spelling.name(name)),
                Piece::Code(code) => line.push_str(&spelling.code(code)),
            }
        }
        line
    }
}

/// The documentation of an exception class: what to do, and the codes that it may have.
pub fn exception_text(kind: &ErrorKind, spelling: &dyn Spelling) -> String {
    let codes: Vec<String> = kind.codes.iter().map(|code| spelling.code(code)).collect();
    let others = match kind.name.as_str() {
        "OutcomeUnknown" => {
            format!(", or that of another cause, such as {}", spelling.code("Timeout"))
        }
        _ => String::new(),
    };
    format!("{} Codes: {}{others}.", kind.text.spelled(spelling), codes.join(", "))
}

/// The callbacks and methods that error messages name, besides the options.
const CALLS: [&str; 7] = [
    "forget_group",
    "prepare_snapshot",
    "save_snapshot",
    "restore_snapshot",
    "release_snapshot",
    "wait_ready",
    "wait_for_room",
];

/// Writes a Rust function that translates the names in error messages to those of a language.
pub fn spelling_function(interface: &Interface, spell: impl Fn(&str) -> String) -> String {
    let options = interface.options.iter().flat_map(|structure| &structure.fields);
    let names = options.map(|field| field.name.as_str()).chain(CALLS);
    let mut out = "/// What this language calls an option or a callback that a message names.\n\
        pub fn spelled(name: &str) -> Option<&'static str> {\nSome(match name {\n"
        .to_string();
    for name in names {
        let spelled = spell(name);
        if spelled != name {
            out += &format!("\"{name}\" => \"{spelled}\",\n");
        }
    }
    out + "_ => return None,\n})\n}\n\n"
}

/// Breaks a text into lines of at most `width` characters, each with `prefix` before it.
pub fn wrap(text: &str, prefix: &str, width: usize) -> String {
    wrap_hanging(text, [prefix, prefix], width)
}

/// As [`wrap`], with one prefix for the first line and one for all others.
pub fn wrap_hanging(text: &str, [first, others]: [&str; 2], width: usize) -> String {
    let (mut lines, mut line) = (String::new(), String::new());
    let prefix = |lines: &String| if lines.is_empty() { first } else { others };
    for word in text.split_whitespace() {
        let would_be = prefix(&lines).len() + line.len() + 1 + word.len();
        if !line.is_empty() && would_be > width {
            lines = format!("{lines}{}{line}\n", prefix(&lines));
            line.clear();
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(word);
    }
    if !line.is_empty() {
        lines = format!("{lines}{}{line}\n", prefix(&lines));
    }
    lines
}

/// Joins sentences with spaces, and skips empty ones.
pub fn sentences(parts: &[&str]) -> String {
    let parts: Vec<&str> = parts.iter().copied().filter(|part| !part.is_empty()).collect();
    parts.join(" ")
}

/// `PreCandidate` as `pre_candidate`.
pub fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.extend(letter.to_lowercase());
    }
    snake
}

/// `PreCandidate` as `PRE_CANDIDATE`.
pub fn constant_case(name: &str) -> String {
    snake_case(name).to_uppercase()
}

/// `listen_address` as `listenAddress`. Text that is not in snake_case stays unchanged.
pub fn camel_case(name: &str) -> String {
    if !name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_')
    {
        return name.to_string();
    }
    let mut camel = String::new();
    for (position, word) in name.split('_').enumerate() {
        match word.chars().next() {
            Some(first) if position > 0 => {
                camel.push(first.to_ascii_uppercase());
                camel.push_str(&word[1..]);
            }
            _ => camel.push_str(word),
        }
    }
    camel
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Sample;

    impl Spelling for Sample {
        fn name(&self, name: &str) -> String {
            camel_case(name)
        }
        fn code(&self, name: &str) -> String {
            constant_case(name)
        }
    }

    #[test]
    fn names_and_codes_are_spelled_as_the_language_does() {
        let text = Text::parse("Beyond `pending_bytes_max`, calls fail with [`Code::NoSpace`].");
        assert_eq!(text.spelled(&Sample), "Beyond pendingBytesMax, calls fail with NO_SPACE.");
        assert_eq!(Text::parse("As `[ipv6]:port`.").spelled(&Sample), "As [ipv6]:port.");
    }

    #[test]
    fn lines_are_broken_between_words() {
        assert_eq!(wrap("one two three four", "// ", 12), "// one two\n// three\n// four\n");
    }
}
