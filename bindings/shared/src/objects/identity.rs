//! Which calls of a replicated object are the same, for its idempotency keys.

use std::collections::BTreeMap;

use libraft::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;

/// No member executes a call that nests deeper.
const DEPTH_MAX: usize = 64;

/// Strings are read as bytes, because a `String` cannot hold a lone surrogate.
type Fields<'a> = BTreeMap<Bytes, &'a RawValue>;

/// The method and the arguments of a call, in bytes that do not depend on who wrote its JSON.
/// `None` if `data` is no call. It is for `Machine::with_call_identity`, on any thread.
///
/// Logs and snapshots keep a digest of the result, so the result must never change.
pub fn call_identity(data: &[u8]) -> Option<Vec<u8>> {
    let call: Fields = serde_json::from_slice(data).ok()?;
    let field = |name: &str, default| call.get(name.as_bytes()).map_or(default, |it| it.get());
    let method: String = parse(field("method", ""))?;
    let args: Vec<&RawValue> = parse(field("args", "[]"))?;
    let kwargs: Fields = parse(field("kwargs", "{}"))?;

    let mut identity = Vec::new();
    // `add_item` and `addItem` are the same method.
    let (first, rest) = method.split_at(method.ceil_char_boundary(1));
    let method = format!("{first}{}", rest.replace('_', "")).to_lowercase();
    write_string(method.as_bytes(), &mut identity);
    for argument in args {
        write_value(argument, 2, &mut identity)?;
    }
    // JavaScript passes keyword arguments as an object in the last position.
    if !kwargs.is_empty() {
        let mut keywords: Vec<_> = kwargs.iter().map(|(key, it)| (camel_case(key), *it)).collect();
        keywords.sort_by(|one, other| one.0.cmp(&other.0));
        write_object(keywords, 2, &mut identity)?;
    }
    Some(identity)
}

/// `depth` counts the arrays and objects around the value.
fn write_value(value: &RawValue, depth: usize, out: &mut Vec<u8>) -> Option<()> {
    let text = value.get();
    match text.bytes().next()? {
        b'[' | b'{' if depth >= DEPTH_MAX => return None,
        b'[' => {
            out.push(b'[');
            for item in parse::<Vec<&RawValue>>(text)? {
                write_value(item, depth + 1, out)?;
            }
            out.push(b']');
        }
        b'{' => write_object(parse::<Fields>(text)?, depth + 1, out)?,
        b'"' => write_string(&parse::<Bytes>(text)?, out),
        letter @ (b't' | b'f' | b'n') => out.push(letter),
        _ => out.extend(format!("#{};", number(text)?).bytes()),
    }
    Some(())
}

fn write_object<'a>(
    sorted: impl IntoIterator<Item = (Bytes, &'a RawValue)>,
    depth: usize,
    out: &mut Vec<u8>,
) -> Option<()> {
    out.push(b'{');
    for (key, value) in sorted {
        write_string(&key, out);
        write_value(value, depth, out)?;
    }
    out.push(b'}');
    Some(())
}

fn write_string(bytes: &[u8], out: &mut Vec<u8>) {
    out.extend(format!("{}:", bytes.len()).bytes());
    out.extend(bytes);
}

/// A whole number in all its digits, and any other by its bits.
fn number(text: &str) -> Option<String> {
    if text != "-0" && !text.contains(['.', 'e', 'E']) {
        return Some(text.to_string());
    }
    // The addition turns -0 into 0.
    let number = text.parse::<f64>().ok()? + 0.0;
    Some(if number.fract() == 0.0 {
        number.to_string()
    } else {
        format!("x{:x}", number.to_bits())
    })
}

fn camel_case(name: &[u8]) -> Bytes {
    let mut camel = Vec::with_capacity(name.len());
    for letter in name {
        match &mut camel[..] {
            [.., _, last @ b'_'] if letter.is_ascii_lowercase() || letter.is_ascii_digit() => {
                *last = letter.to_ascii_uppercase();
            }
            _ => camel.push(*letter),
        }
    }
    camel.into()
}

fn parse<'a, T: Deserialize<'a>>(text: &'a str) -> Option<T> {
    serde_json::from_str(text).ok()
}
