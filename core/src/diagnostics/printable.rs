//! Sanitizes text from a peer or an archive for a log or a terminal.

use std::time::Duration;

use jiff::civil::date;

use crate::types::secret::redacted;

/// Maximum displayed length of a file or object name.
pub(crate) const NAME_BYTES_MAX: usize = 512;
/// Marks truncated text.
const CUT: &str = "...";

/// Returns `text` as one line of at most `bytes_max` bytes. Characters that move the cursor, start
/// a terminal escape sequence, or reorder the line are escaped as in Rust: `\n`, `\u{1b}`.
/// Backslashes are not escaped, so the function is idempotent. Keys are [`redacted`].
pub fn printable(text: &str, bytes_max: usize) -> String {
    let mut shown = String::with_capacity(text.len().min(bytes_max));
    // Where to truncate if the text does not fit.
    let mut fitting = 0;
    for character in redacted(text).chars() {
        if is_unprintable(character) {
            shown.extend(character.escape_default());
        } else {
            shown.push(character);
        }
        if shown.len() > bytes_max {
            shown.truncate(fitting);
            shown.push_str(&CUT[..CUT.len().min(bytes_max)]);
            break;
        }
        if shown.len() + CUT.len() <= bytes_max {
            fitting = shown.len();
        }
    }
    shown
}

/// Control characters, line and paragraph separators, and bidirectional formatting marks.
pub fn is_unprintable(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// A Unix time as `2026-01-31 23:59:59`.
pub fn utc(seconds: u64) -> String {
    // A `Timestamp` ends before the last day of 9999, on which a certificate may expire.
    let time = date(1970, 1, 1).at(0, 0, 0, 0).saturating_add(Duration::from_secs(seconds));
    time.strftime("%F %T").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_could_forge_a_line_or_command_a_terminal_is_escaped_once() {
        let shown = printable("gr\u{fc}n\n\u{1b}[2J\u{9b}\u{202e}\\", 100);
        assert_eq!(shown, "gr\u{fc}n\\n\\u{1b}[2J\\u{9b}\\u{202e}\\");
        assert_eq!(printable(&shown, 100), shown);
    }

    #[test]
    fn a_long_text_is_cut_between_characters_and_says_so() {
        assert_eq!(printable("abcdefgh", 8), "abcdefgh");
        assert_eq!(printable("abcdefghi", 8), "abcde...");
        for bytes_max in 0..20 {
            let shown = printable(&"\u{e4}\u{1b}".repeat(1000), bytes_max);
            assert!(shown.len() <= bytes_max, "{shown}");
        }
    }
}
