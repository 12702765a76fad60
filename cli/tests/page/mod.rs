//! Compares the examples of the manual with what `raftctl` prints.

/// What the pages for operators say about one group, and what they say about a catalog.
pub fn parts() -> (&'static str, &'static str) {
    let pages = concat!(
        include_str!("../../../docs/operations/monitoring.md"),
        include_str!("../../../docs/operations/members.md"),
    );
    pages.split_once("\n## With a catalog\n").expect("members.md has that heading")
}

/// The commands of a page, each with the output that the page shows.
pub fn documented(page: &str) -> Vec<(String, String)> {
    let mut commands: Vec<(String, String)> = Vec::new();
    let blocks = page.split("```console\n").skip(1).filter_map(|rest| rest.split("```").next());
    for line in blocks.flat_map(str::lines) {
        match (line.strip_prefix("$ raftctl "), commands.last_mut()) {
            (Some(command), _) => commands.push((command.to_string(), String::new())),
            (None, Some((_, output))) => *output += &format!("{line}\n"),
            (None, None) => {}
        }
    }
    commands
}

/// The text with `#` for each number, sizes in bytes, and single spaces.
pub fn without_numbers(text: &str) -> String {
    let mut shape = String::new();
    for character in text.chars() {
        let is_number =
            character.is_ascii_digit() || ".:".contains(character) && shape.ends_with('#');
        match character {
            _ if is_number && shape.ends_with('#') => {}
            _ if is_number => shape.push('#'),
            ' ' if shape.ends_with([' ', '\n']) => {}
            other => shape.push(other),
        }
    }
    ["# KiB", "# MiB", "# GiB"].iter().fold(shape, |shape, size| shape.replace(size, "# B"))
}
