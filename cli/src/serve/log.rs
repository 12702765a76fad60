//! The log of `raftctl serve`: a line for each record, on the standard error.

use std::io::Write;
use std::sync::OnceLock;

use clap::ValueEnum;
use jiff::Timestamp;
use libraft::logging::LogLevel;
use serde_json::{Value, json};

use crate::text::{shown, utc};

static FORMAT: OnceLock<LogFormat> = OnceLock::new();

#[derive(Clone, Copy, Default, ValueEnum)]
pub enum LogFormat {
    /// The time in UTC, the level and the message
    #[default]
    Text,
    /// An object with `time`, `level`, `message`, and the fields of the record
    Json,
}

impl LogFormat {
    pub fn choose(self) {
        FORMAT.get_or_init(|| self);
    }
}

pub fn log(level: LogLevel, message: &str) {
    with_fields(level, message, &[]);
}

/// The message ends with the same fields, as text.
pub fn with_fields(level: LogLevel, message: &str, fields: &[(&str, String)]) {
    let now = Timestamp::now();
    let level = format!("{level:?}");
    let message = shown(message);
    let line = match FORMAT.get().copied().unwrap_or_default() {
        LogFormat::Text => {
            format!("{} {} {message}\n", utc(now.as_second().max(0) as u64), level.to_uppercase())
        }
        LogFormat::Json => {
            let time = format!("{now:.3}");
            let mut object =
                json!({ "time": time, "level": level.to_lowercase(), "message": message });
            for (name, text) in fields {
                if object.get(name).is_none() {
                    object[name] =
                        text.parse::<u64>().map_or_else(|_| shown(text).into(), Value::from);
                }
            }
            format!("{object}\n")
        }
    };
    // The member serves on without its log.
    let _ = std::io::stderr().write_all(line.as_bytes());
}
