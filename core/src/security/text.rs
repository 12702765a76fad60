//! Keys, certificates and recovery plans, as editors and shells save them.

/// The lines of a text, without comments (`#`) and indentation. A byte order mark chooses UTF-16,
/// which Windows PowerShell writes.
pub fn saved_text(bytes: impl AsRef<[u8]>) -> String {
    let (text, ..) = encoding_rs::UTF_8.decode(bytes.as_ref());
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    lines.flat_map(|line| [line, "\n"]).collect()
}
