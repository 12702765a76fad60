//! Tables, sizes, times and bytes as text.

use std::io::BufRead;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::Timestamp;
use libraft::Bytes;
use libraft::internals::printable;
use libraft_shared::units;
use serde_json::{Value, json};

use crate::result::CliResult;

/// Prints rows with aligned columns. The first row is the header.
pub fn print_table(rows: &[Vec<String>]) {
    print!("{}", table(rows));
}

pub fn table(rows: &[Vec<String>]) -> String {
    let rows =
        Vec::from_iter(rows.iter().map(|row| Vec::from_iter(row.iter().map(|it| shown(it)))));
    let rows = &rows;
    let columns = rows.first().map_or(0, Vec::len);
    let cells = |column: usize| rows.iter().map(move |row| row[column].as_str());
    let width = |column| cells(column).map(|cell| cell.chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..columns).map(width).collect();
    // Numbers are aligned for comparison within a column. Addresses and lists also
    // begin with a digit.
    let is_number = |cell: &str| {
        cell == "-" || cell.starts_with(|c: char| c.is_ascii_digit()) && !cell.contains([':', ','])
    };
    let numbers: Vec<bool> =
        (0..columns).map(|column| cells(column).skip(1).all(is_number)).collect();
    let mut text = String::new();
    for row in rows {
        let mut line = String::new();
        for (column, cell) in row.iter().enumerate() {
            let gap = " ".repeat(widths[column] - cell.chars().count());
            let (before, after) = if numbers[column] { (&*gap, "") } else { ("", &*gap) };
            line += &format!("{before}{cell}{after}  ");
        }
        text += line.trim_end();
        text.push('\n');
    }
    text
}

/// Prints a human-readable line. With `--json` it goes to standard error, because a program
/// reads the output.
pub fn explain(is_json: bool, line: &str) {
    if is_json {
        eprintln!("{line}");
    } else {
        println!("{line}");
    }
}

/// Asks the user to type a word. Without any input, the answer is no.
pub fn confirm(word: &str) -> CliResult<bool> {
    eprint!("\nTo continue, type {word}: ");
    let mut answer = String::new();
    std::io::stdin().lock().read_line(&mut answer)?;
    Ok(answer.trim() == word)
}

/// Escapes a string that may have a name in it for printing.
pub fn shown(text: &str) -> String {
    printable::printable(text, 8 << 10)
}

/// Prints an answer of a node, with every string in it escaped.
pub fn print_json(mut answer: Value) {
    escape(&mut answer);
    println!("{answer}");
}

fn escape(value: &mut Value) {
    match value {
        Value::String(text) if !is_plain(text) => *text = shown(text),
        Value::Array(values) => {
            for value in values.iter_mut() {
                escape(value);
            }
        }
        Value::Object(fields) => {
            for field in fields.values_mut() {
                escape(field);
            }
        }
        _ => {}
    }
}

/// True of nearly all strings, of which the status of a large node has a million.
fn is_plain(text: &str) -> bool {
    text.len() <= 64 && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Escapes a program's bytes for printing.
pub fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter {
                '"' | '\'' => text.push(letter),
                _ => text.extend(letter.escape_debug()),
            }
        }
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}

/// `1, 2, 3`, or `-` if there is none.
pub fn listed(ids: &[u64]) -> String {
    match ids {
        [] => "-".to_string(),
        _ => ids.iter().map(u64::to_string).collect::<Vec<String>>().join(", "),
    }
}

/// As [`listed`], for a sentence about any number of groups.
pub fn some_of(ids: &[u64]) -> String {
    match ids.split_at_checked(16) {
        Some((some, more @ [_, ..])) => format!("{} and {} more", listed(some), more.len()),
        _ => listed(ids),
    }
}

pub fn size(bytes: u64) -> String {
    let in_units = |shift: u32| bytes as f64 / f64::from(1 << shift);
    match bytes {
        ..0x400 => format!("{bytes} B"),
        0x400..0x10_0000 => format!("{:.1} KiB", in_units(10)),
        0x10_0000..0x4000_0000 => format!("{:.1} MiB", in_units(20)),
        _ => format!("{:.1} GiB", in_units(30)),
    }
}

/// A length of time, in the largest unit of which it has at least two.
pub fn age(seconds: u64) -> String {
    match seconds {
        ..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// How long ago a Unix time was.
pub fn age_of(seconds: u64) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |now| now.as_secs());
    age(now.saturating_sub(seconds))
}

/// The time as `2026-01-31 23:59:59`; 0 stands for an unknown one.
pub fn utc(seconds: u64) -> String {
    if seconds == 0 {
        return "not known".to_string();
    }
    printable::utc(seconds)
}

/// The Unix time in milliseconds of what [`utc`] prints, or of RFC 3339. Without a zone it is UTC.
pub fn parse_time(text: &str) -> Result<u64, String> {
    let text = text.trim().trim_end_matches("UTC").trim_end();
    let time = text.parse::<Timestamp>().or_else(|_| format!("{text}Z").parse());
    let time_ms = time.ok().and_then(|time| time.as_millisecond().try_into().ok());
    time_ms
        .ok_or("write a time as 2027-01-31 23:59:59 in UTC, or as 2027-01-31T23:59:59+01:00".into())
}

/// A bare number is seconds.
pub fn positive_seconds(text: &str) -> Result<Duration, &'static str> {
    let length = text.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let length = length.or_else(|| units::duration(text)).filter(|length| !length.is_zero());
    length.ok_or("must be a number above 0, or a duration such as 500ms, 30s, 5m, 2h or 7d")
}

pub fn milliseconds(text: &str) -> Result<u64, String> {
    units::milliseconds(text).map_err(|form| format!("must be {form}"))
}

pub fn bytes(text: &str) -> Result<u64, String> {
    units::bytes(text).map_err(|form| format!("must be {form}"))
}

/// A key or a value that is not UTF-8 is in hexadecimal, under another name.
pub fn bytes_json(fields: &[(&str, &Bytes)]) -> Value {
    let mut object = json!({});
    for &(name, bytes) in fields {
        match std::str::from_utf8(bytes) {
            Ok(text) => object[name] = text.into(),
            Err(_) => object[format!("{name}_hex")] = format!("{bytes:x}").into(),
        }
    }
    object
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_shown_as_a_date() {
        assert_eq!(utc(951_782_400), "2000-02-29 00:00:00");
        assert_eq!(utc(1_767_225_599), "2025-12-31 23:59:59");
        assert_eq!(utc(0), "not known");
        for (text, time_ms) in [
            ("2025-12-31T23:59:59Z", 1_767_225_599_000),
            ("2026-01-01T00:59:59.25+01:00", 1_767_225_599_250),
            (" 2025-12-31 23:59:59 UTC ", 1_767_225_599_000),
            ("2000-02-29 00:00", 951_782_400_000),
        ] {
            assert_eq!(parse_time(text), Ok(time_ms), "{text}");
        }
        for text in ["2001-02-29 00:00:00", "yesterday", "2027-01-31 12:00 CET", "1969-01-01 00:00"]
        {
            assert!(parse_time(text).is_err(), "{text}");
        }
    }

    #[test]
    fn columns_of_numbers_are_aligned_at_the_right() {
        let row = |cells: [&str; 3]| cells.map(str::to_string).to_vec();
        let rows = [
            row(["NODE", "ROLE", "BEHIND"]),
            row(["1", "voter", "-"]),
            row(["12", "learner", "7"]),
        ];
        assert_eq!(
            table(&rows),
            "NODE  ROLE     BEHIND\n   1  voter         -\n  12  learner       7\n"
        );
    }
}
