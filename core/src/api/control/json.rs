//! Statuses, events and errors as JSON.

use std::fmt::Write;

use crate::backup::Backup;
use crate::diagnostics::overview::GroupCounts;
use crate::types::error::{Code, Error, Leader, Outcome};
use crate::types::event::GroupEvent;
use crate::types::ids::Uuid;
use crate::types::status::{GroupStatus, Health, Member, MemberRole, NodeStatus, Role};

pub trait ToJson {
    /// Appends the value to `out`.
    fn write(&self, out: &mut String);

    fn to_json(&self) -> String {
        let mut out = String::new();
        self.write(&mut out);
        out
    }
}

/// Writes an object with these fields. Destructures the value, so that a new field of its type
/// cannot be forgotten.
macro_rules! objects {
    ($($type:ident { $($field:ident),* $(,)? })*) => {
        $(impl ToJson for $type {
            fn write(&self, out: &mut String) {
                let $type { $($field),* } = self;
                object(out, &[$((stringify!($field), $field)),*]);
            }
        })*
    };
}

objects! {
    NodeStatus {
        cluster, node_id, incarnation, boot_counter, address, groups, connected_peers, refused_frames, refused_connections,
        journal_bytes, checkpoint_bytes, segments, full, failure, free_bytes, free_bytes_min, snapshot_bytes, disk_wait_ms,
        certificate_expires_seconds, sending_snapshots, waiting_snapshots, sleeping_groups, led_groups, drained,
    }
    GroupStatus {
        group_id, raft_id, formation, term, first_index, last_index, commit_index, applied_index, snapshot_index,
        pending_proposals, pending_bytes, leader, role, failure, warning, received_snapshot_bytes,
        received_snapshot_total_bytes, compared_index, machine_version, feature_level, failures_tolerated, healthy,
        can_stop, pending_change, backup_index, backup_age_ms, backup_failure, has_predecessor,
    }
    Member {
        raft_id, node_id, incarnation, address, role, match_index, applied_index, last_contact_ms, sent_snapshot_bytes,
        sent_snapshot_total_bytes, different_at_index, text, machine_version, feature_level, problem,
    }
    GroupCounts {
        groups, led, unhealthy, leaderless, failed, at_risk, troubled, pending_calls, pending_bytes,
    }
    Health { healthy, can_stop, problems }
    Leader { node_id, address }
    Error { code, outcome, message, leader }
    Backup { group_id, index, term, bytes, written_bytes }
}

/// What follows the first field with this name, in a line that this module has written. A name
/// cannot be found inside a text, where quotes are escaped. A JSON library is not worth its size
/// for the one answer that a node reads.
pub fn field<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    line.split_once(&format!("\"{name}\":")).map(|(_, rest)| rest)
}

/// The text at the beginning of `json`, which this module has written.
pub fn unquoted(json: &str) -> Option<String> {
    let (mut characters, mut text) = (json.strip_prefix('"')?.chars(), String::new());
    loop {
        text.push(match characters.next()? {
            '"' => return Some(text),
            '\\' => match characters.next()? {
                'u' => {
                    let digits: String = characters.by_ref().take(4).collect();
                    char::from_u32(u32::from_str_radix(&digits, 16).ok()?)?
                }
                escaped => escaped,
            },
            other => other,
        });
    }
}

pub fn object(out: &mut String, fields: &[(&str, &dyn ToJson)]) {
    out.push('{');
    for (position, (name, value)) in fields.iter().enumerate() {
        if position > 0 {
            out.push(',');
        }
        name.write(out);
        out.push(':');
        value.write(out);
    }
    out.push('}');
}

/// As `objects`, for the variants of an event. Each becomes an object whose field `event` has the
/// variant's name.
macro_rules! events {
    ($($variant:ident { $($field:ident),* })*) => {
        impl ToJson for GroupEvent {
            fn write(&self, out: &mut String) {
                match self {
                    $(GroupEvent::$variant { $($field),* } => {
                        let name = snake_case(stringify!($variant));
                        object(out, &[("event", &name), $((stringify!($field), $field)),*]);
                    })*
                }
            }
        }
    };
}

events! {
    Role { role, term }
    Leader { node_id, term }
    Membership { index }
    SnapshotTaken { index, bytes }
    SnapshotInstalled { index }
    Failed {}
    SnapshotSending { node_id, index, bytes, total_bytes }
    SnapshotReceiving { node_id, index, bytes, total_bytes }
    Warning {}
    SnapshotStalled { node_id, index, bytes, total_bytes }
    SnapshotInterrupted { node_id, index, bytes, total_bytes, code }
    StateDiffers { node_id, index }
}

impl ToJson for u64 {
    fn write(&self, out: &mut String) {
        let _ = write!(out, "{self}");
    }
}

impl ToJson for bool {
    fn write(&self, out: &mut String) {
        out.push_str(if *self { "true" } else { "false" });
    }
}

impl ToJson for str {
    fn write(&self, out: &mut String) {
        out.push('"');
        for character in self.chars() {
            match character {
                '"' | '\\' => out.extend(['\\', character]),
                control if control < ' ' => {
                    let _ = write!(out, "\\u{:04x}", control as u32);
                }
                other => out.push(other),
            }
        }
        out.push('"');
    }
}

impl ToJson for &str {
    fn write(&self, out: &mut String) {
        (**self).write(out);
    }
}

impl ToJson for String {
    fn write(&self, out: &mut String) {
        self.as_str().write(out);
    }
}

impl ToJson for Uuid {
    fn write(&self, out: &mut String) {
        self.to_string().write(out);
    }
}

impl<T: ToJson> ToJson for Option<T> {
    fn write(&self, out: &mut String) {
        match self {
            Some(value) => value.write(out),
            None => out.push_str("null"),
        }
    }
}

impl<T: ToJson> ToJson for Vec<T> {
    fn write(&self, out: &mut String) {
        out.push('[');
        for (position, value) in self.iter().enumerate() {
            if position > 0 {
                out.push(',');
            }
            value.write(out);
        }
        out.push(']');
    }
}

/// Writes the name that the code has in every language but Rust.
impl ToJson for Code {
    fn write(&self, out: &mut String) {
        self.to_string().write(out);
    }
}

macro_rules! names {
    ($($type:ident)*) => {
        $(impl ToJson for $type {
            fn write(&self, out: &mut String) {
                snake_case(&format!("{self:?}")).write(out);
            }
        })*
    };
}

names! { Role MemberRole Outcome }

/// `PreCandidate` becomes `pre_candidate`.
pub fn snake_case(name: &str) -> String {
    let mut result = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !result.is_empty() {
            result.push('_');
        }
        result.push(letter.to_ascii_lowercase());
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_is_an_object_with_all_of_its_fields() {
        let leader = Some(Leader { node_id: 3, address: "[::1]:7".to_string() });
        let status =
            GroupStatus { group_id: 7, leader, role: Role::PreCandidate, ..Default::default() };
        let json = status.to_json();
        assert!(
            json.starts_with("{\"group_id\":7,\"raft_id\":0,\"formation\":\"00000000-"),
            "{json}"
        );
        let leader =
            "\"leader\":{\"node_id\":3,\"address\":\"[::1]:7\"},\"role\":\"pre_candidate\"";
        assert!(json.contains(leader) && json.contains("\"failure\":null"), "{json}");
    }

    #[test]
    fn a_text_may_have_any_characters() {
        assert_eq!("a\"b\\c\nä".to_json(), "\"a\\\"b\\\\c\\u000aä\"");
    }

    #[test]
    fn an_event_says_what_it_is() {
        let event = GroupEvent::Leader { node_id: None, term: 4 };
        assert_eq!(event.to_json(), "{\"event\":\"leader\",\"node_id\":null,\"term\":4}");
        assert_eq!(GroupEvent::Failed.to_json(), "{\"event\":\"failed\"}");
    }
}
