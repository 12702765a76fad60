//! The text of a generated key: a prefix that names its purpose, 32 random bytes, and a checksum.

use ring::{digest, rand};

use super::saved_text;
use crate::types::error::{Code, Error, Result};

const SECRET_BYTES: usize = 32;
const CHECKSUM_BYTES: usize = 4;
/// Maximum number of keys accepted at the same time.
pub(super) const KEYS_MAX: usize = 16;

pub(super) type Secret = [u8; SECRET_BYTES];

pub(super) struct KeyFormat {
    pub(super) prefix: &'static str,
    /// The command of `raftctl` that generates such a key.
    pub(super) command: &'static str,
}

/// **Errors**: `Io` if the system's random number generator fails.
pub(super) fn random_secret() -> Result<Secret> {
    let secret: rand::Random<Secret> = rand::generate(&rand::SystemRandom::new())
        .map_err(|_| Error::rejected(Code::Io, "the system gives no random numbers for a key"))?;
    Ok(secret.expose())
}

impl KeyFormat {
    pub(super) fn generate(&self) -> Result<String> {
        Ok(self.text(&random_secret()?))
    }

    /// Reads one or more keys, separated by spaces, commas or newlines.
    pub(super) fn parse_list(&self, option: &str, text: &str) -> Result<Vec<Secret>> {
        let text = saved_text(text);
        let words: Vec<&str> = text.split(is_separator).filter(|word| !word.is_empty()).collect();
        self.parse_all(option, &words)
    }

    pub(super) fn parse_all(&self, option: &str, texts: &[&str]) -> Result<Vec<Secret>> {
        let option = format!("`{option}`");
        let count = texts.len();
        let parse = |(text, number): (&&str, usize)| {
            self.parse(text).map_err(|why| match count {
                1 => self.invalid(&option, &why),
                _ => self.invalid(&format!("key {number} of {count} in {option}"), &why),
            })
        };
        match count {
            0 => Err(self.invalid(&option, "it is empty")),
            1..=KEYS_MAX => texts.iter().zip(1..).map(parse).collect(),
            _ => {
                let why = format!("it lists {count} keys, but may list {KEYS_MAX}");
                Err(self.invalid(&option, &why))
            }
        }
    }

    /// Errors do not quote the input, which may be a mistyped secret.
    fn parse(&self, text: &str) -> std::result::Result<Secret, String> {
        if text.is_empty() {
            return Err("the key is empty".into());
        }
        let digits = text.strip_prefix(self.prefix).ok_or_else(|| {
            format!("a key begins with `{}`, in lower case and without quotes", self.prefix)
        })?;
        if digits.contains(is_separator) {
            return Err("each item of the list must be one key, without spaces or commas".into());
        }
        let due = 2 * (SECRET_BYTES + CHECKSUM_BYTES);
        if digits.len() != due {
            return Err(format!("a key has {due} digits, this one has {}", digits.len()));
        }
        let bytes = from_hex(digits).ok_or("a key has only the digits 0 to 9 and a to f")?;
        let mut secret = Secret::default();
        secret.copy_from_slice(&bytes[..SECRET_BYTES]);
        if self.checksum(&secret) != bytes[SECRET_BYTES..] {
            return Err("its checksum is wrong: a digit was mistyped or lost".into());
        }
        Ok(secret)
    }

    fn text(&self, secret: &Secret) -> String {
        format!("{}{}{}", self.prefix, to_hex(secret), to_hex(&self.checksum(secret)))
    }

    fn checksum(&self, secret: &Secret) -> Vec<u8> {
        let digest = digest::digest(&digest::SHA256, &[self.prefix.as_bytes(), secret].concat());
        digest.as_ref()[..CHECKSUM_BYTES].to_vec()
    }

    fn invalid(&self, what: &str, why: &str) -> Error {
        let command = self.command;
        let message =
            format!("{what} cannot be used: {why}. Give a key as `raftctl {command}` prints it");
        Error::rejected(Code::InvalidArgument, message)
    }
}

pub(super) fn to_hex(bytes: &[u8]) -> String {
    Vec::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))).concat()
}

pub(super) fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let byte = |pair: &[u8]| {
        let digit = |at: usize| char::from(*pair.get(at)?).to_digit(16);
        Some((digit(0)? << 4 | digit(1)?) as u8)
    };
    digits.as_bytes().chunks(2).map(byte).collect()
}

fn is_separator(letter: char) -> bool {
    letter.is_whitespace() || letter == ','
}
