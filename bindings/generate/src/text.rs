//! Writes the documentation with the names that each language uses.
//!
//! A doc comment of the core may name options, fields and callbacks in backticks, and codes as
//! links: ``[`Code::Busy`]``. Each language spells both in its own way.

use crate::model::ErrorKind;

/// The text of a doc comment. Each paragraph is one line, and empty lines separate them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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
    pub fn starts_with(&self, word: &str) -> bool {
        matches!(self.0.first(), Some(Piece::Plain(text)) if text.starts_with(word))
    }

    pub fn parse(comment: &str) -> Text {
        let piece = |(position, part): (usize, &str)| match part.strip_prefix("Code::") {
            _ if position % 2 == 0 => Piece::Plain(without_link(part).to_string()),
            Some(code) => Piece::Code(code.to_string()),
            None => Piece::Name(part.rsplit("::").next().unwrap_or(part).to_string()),
        };
        Text(comment.split('`').enumerate().map(piece).collect())
    }

    /// The text with the names as a language spells them.
    pub fn spelled(&self, spelling: &dyn Spelling) -> String {
        let spell = |piece: &Piece| match piece {
            Piece::Plain(text) => text.clone(),
            Piece::Name(name) => spelling.name(name),
            Piece::Code(code) => spelling.code(code),
        };
        self.0.iter().map(spell).collect()
    }
}

/// The text between two names, without the brackets and the targets of their links.
fn without_link(text: &str) -> &str {
    let text = match text.strip_prefix("](").and_then(|target| target.split_once(')')) {
        Some((_, rest)) => rest,
        None => text.trim_start_matches(']'),
    };
    text.trim_end_matches('[')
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

/// Breaks a text into lines of at most `width` characters, each with `prefix` before it.
pub fn wrap(text: &str, prefix: &str, width: usize) -> String {
    let paragraphs = text.split("\n\n").map(|it| wrap_hanging(it, [prefix, prefix], width));
    paragraphs.collect::<Vec<_>>().join(&format!("{}\n", prefix.trim_end()))
}

/// As [`wrap`] for one paragraph, with one prefix for the first line and one for all others.
pub fn wrap_hanging(text: &str, [first, others]: [&str; 2], width: usize) -> String {
    let mut lines = String::new();
    let mut line = String::new();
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
