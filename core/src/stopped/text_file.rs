//! The files of a recovery. They are text, so they survive a terminal, a pipe and an e-mail: a
//! title, and then hexadecimal lines that end with a checksum. See `docs/internals/formats.md`.

use std::fmt::Write as _;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::security::saved_text;
use crate::store::command;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;

const VERSION: &str = "2";
const LINE_BYTES: usize = 48;

/// Identifies a value by its content. It is a UUID of version 8.
pub fn digest_of(value: &impl Serialize) -> Uuid {
    let mut bytes = [0; 16];
    blake3::Hasher::new().update(&command::encode(value)).finalize_xof().fill(&mut bytes);
    Uuid(uuid::Builder::from_custom_bytes(bytes).into_uuid().into_bytes())
}

pub fn encode(kind: &str, value: &impl Serialize) -> String {
    let mut bytes = command::encode(value).to_vec();
    bytes.extend(*blake3::hash(&bytes).as_bytes());
    let mut text = format!("libraft {kind} {VERSION}\n");
    for line in bytes.chunks(LINE_BYTES) {
        for byte in line {
            let _ = write!(text, "{byte:02x}"); // Writing to a string does not fail.
        }
        text.push('\n');
    }
    text
}

/// **Errors**: `InvalidArgument` if it is no file of this kind; `NewerFormat`; `Corrupted`.
pub fn decode<T: DeserializeOwned>(kind: &str, text: &str) -> Result<T> {
    let text = saved_text(text);
    let mut words = text.split_whitespace();
    if words.next() != Some("libraft") || words.next() != Some(kind) {
        let message = format!("this is no {kind} of a recovery: those begin with `libraft {kind}`");
        return Err(Error::rejected(Code::InvalidArgument, message));
    }
    if words.next().is_some_and(|version| version != VERSION) {
        let message =
            format!("the {kind} is from another version of libraft: use one for all steps");
        return Err(Error::rejected(Code::NewerFormat, message));
    }
    let digit = |digit: &u8| char::from(*digit).to_digit(16);
    let byte = |pair: &[u8]| u8::try_from(digit(pair.first()?)? << 4 | digit(pair.get(1)?)?).ok();
    let bytes: Option<Vec<u8>> = words.flat_map(|it| it.as_bytes().chunks(2)).map(byte).collect();
    let checked = bytes.as_deref().and_then(|bytes| {
        let (content, checksum) = bytes.split_last_chunk::<{ blake3::OUT_LEN }>()?;
        (blake3::hash(content) == *checksum).then_some(content)
    });
    checked.and_then(command::decode).ok_or_else(|| {
        let message =
            format!("the {kind} is damaged or incomplete: copy it again, or make a new one");
        Error::rejected(Code::Corrupted, message)
    })
}
