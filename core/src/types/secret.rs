//! Keeps keys out of messages. A key that is given in the wrong argument may be quoted like any
//! other value, so every error and every log record passes through here.

/// How a cluster key begins, a client key, and a backup key. Hexadecimal digits follow.
pub const CLUSTER_KEY_PREFIX: &str = "libraft-key-1-";
pub const CLIENT_KEY_PREFIX: &str = "libraft-client-1-";
pub const BACKUP_KEY_PREFIX: &str = "libraft-backup-1-";
const PEM_PREFIX: &str = "PRIVATE KEY-----";
const PEM_END: &str = "-----END ";
const REDACTED: &str = "[redacted]";

/// Replaces what follows the prefix of each key in `text`, even of one that is mistyped or cut off.
pub fn redacted(text: impl Into<String>) -> String {
    let mut text = text.into();
    for prefix in [CLUSTER_KEY_PREFIX, CLIENT_KEY_PREFIX, BACKUP_KEY_PREFIX, PEM_PREFIX] {
        if text.contains(prefix) {
            text = redacted_after(prefix, &text);
        }
    }
    text
}

/// Whether `text` has anything that [`redacted`] replaces.
pub fn contains_key(text: &str) -> bool {
    redacted(text) != text
}

fn redacted_after(prefix: &str, mut text: &str) -> String {
    let mut shown = String::new();
    while let Some((before, rest)) = text.split_once(prefix) {
        let end = match prefix {
            // The last line of a private key ends like the first.
            PEM_PREFIX if before.contains(PEM_END) && !before.contains("BEGIN") => Some(0),
            PEM_PREFIX => rest.find(PEM_END),
            _ => rest.find(|letter: char| !letter.is_ascii_alphanumeric()),
        };
        let secret;
        (secret, text) = rest.split_at(end.unwrap_or(rest.len()));
        shown.extend([before, prefix, if secret.is_empty() { "" } else { REDACTED }]);
    }
    shown + text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_secret_part_of_each_key_is_replaced_and_only_once() {
        let pem =
            |body| format!("-----BEGIN EC PRIVATE KEY-----{body}-----END EC PRIVATE KEY-----");
        for (text, shown) in [
            ("'libraft-key-1-0aX9' has no port", "'libraft-key-1-[redacted]' has no port"),
            (
                "libraft-client-1-0,libraft-client-1-1",
                "libraft-client-1-[redacted],libraft-client-1-[redacted]",
            ),
            ("a key begins with `libraft-key-1-`", "a key begins with `libraft-key-1-`"),
            (&format!("{0}{0}: why", pem("\nMIG+\n")), &format!("{0}{0}: why", pem(REDACTED))),
            ("-----BEGIN PRIVATE KEY-----\\nMIG...", "-----BEGIN PRIVATE KEY-----[redacted]"),
        ] {
            assert_eq!(redacted(text), shown);
            assert_eq!(redacted(shown), shown);
        }
    }
}
