//! Diagnostics: whole statuses as JSON, so that no layout needs to show internals.

use std::ffi::c_char;

use libraft_shared::Value;

use super::{libraft_error, libraft_group, libraft_node};
use crate::arena::Arena;
use crate::boundary::{self, Out};
use crate::handle;

/// All that a node knows of its status, as a JSON object. Its fields may change between versions.
/// Free `*json` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_diagnostics(
    node: *mut libraft_node,
    json: *mut *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let text = to_json(handle::get(node)?.status()?.into());
            Out::required(json, "json")?.set(Arena::give(|arena| arena.text(text)));
            Ok(())
        })
    }
}

/// All that a node knows of a group, as a JSON object with `status` and `members`. Their fields may
/// change between versions. Free `*json` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_diagnostics(
    group: *mut libraft_group,
    json: *mut *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let group = handle::get(group)?;
            let members = Value::List(group.members()?.into_iter().map(Value::from).collect());
            let text = object(&["status", "members"], vec![group.status()?.into(), members]);
            Out::required(json, "json")?.set(Arena::give(|arena| arena.text(text)));
            Ok(())
        })
    }
}

fn to_json(value: Value) -> String {
    match value {
        Value::Flag(flag) => flag.to_string(),
        Value::Number(number) | Value::Id(number) => number.to_string(),
        Value::Duration(time) => time.as_millis().to_string(),
        Value::Text(text) => quoted(&text),
        Value::List(items) => {
            format!("[{}]", Vec::from_iter(items.into_iter().map(to_json)).join(","))
        }
        Value::Error(error) => {
            let fields = [error.code.to_string(), error.message].map(Value::Text);
            object(&["code", "message"], fields.into())
        }
        Value::Record(shape, fields) => match shape.variant {
            Some((name, _)) if shape.is_constant => quoted(name),
            _ => object(shape.fields, fields),
        },
        _ => "null".to_string(),
    }
}

fn object(names: &[&str], values: Vec<Value>) -> String {
    let fields = names.iter().zip(values).map(|(name, it)| format!("\"{name}\":{}", to_json(it)));
    format!("{{{}}}", Vec::from_iter(fields).join(","))
}

fn quoted(text: &str) -> String {
    let escape = |character| match character {
        '"' | '\\' | '\0'..' ' => format!("\\u{:04x}", character as u32),
        _ => character.to_string(),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}
