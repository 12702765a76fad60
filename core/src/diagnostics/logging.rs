//! Passes the library's log records to the host program.
//!
//! The library logs through `tracing`. A Rust program with its own subscriber receives the records
//! there. A host program in another language sets a [`LogListener`] instead, and the library then
//! installs a subscriber of its own.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, OnceLock};

use tracing_core::field::{Field, Visit};
use tracing_core::{Event, Interest, Level, LevelFilter, Metadata, Subscriber, span};

use crate::diagnostics::printable::printable;
use crate::os::lock::RwLock;
use crate::os::process_local::ProcessLocal;
use crate::types::error::{Code, Error, Result};

/// Maximum length of a record's message.
const RECORD_BYTES_MAX: usize = 8 << 10;

/// The severity of a record. A listener receives records of its level and more severe ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i32)]
pub enum LogLevel {
    /// Logging is disabled.
    Off = 0,
    /// Something is out of service.
    Error = 1,
    /// Something went wrong, and the library recovered from it.
    Warn = 2,
    /// Information for operators.
    Info = 3,
    /// Information for developers.
    Debug = 4,
    /// Everything.
    Trace = 5,
}

impl LogLevel {
    /// The level with this number, if there is one.
    pub fn from_number(number: i32) -> Option<LogLevel> {
        use LogLevel::*;
        [Off, Error, Warn, Info, Debug, Trace].into_iter().find(|level| *level as i32 == number)
    }
}

/// One log record of the library.
#[derive(Clone, Debug)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct LogRecord {
    /// Its severity.
    pub level: LogLevel,
    /// The module of the library that logged it.
    pub target: &'static str,
    /// The line in the library's source; 0 if it is not known.
    pub line: u32,
    /// The text, followed by the record's fields: `message key=value ...`. It is one line of at
    /// most 8 KiB; control characters are escaped.
    pub message: String,
    /// The same fields by name, each escaped and limited like the message. `node`, if present,
    /// is the node that logs; others are `peer`, `leader` or `member`.
    pub fields: Vec<(&'static str, String)>,
    /// The origin that [`with_log_origin`] assigned to the logging node, or 0.
    pub origin: u64,
}

thread_local! {
    static ORIGIN: Cell<u64> = const { Cell::new(0) };
}

/// Runs `body`. The log records of this thread, and of all library threads that it starts in the
/// meantime, carry `origin`. When several hosts share a process, each opens its nodes in here, so
/// that a listener can tell whose records it receives.
#[doc(hidden)]
pub fn with_log_origin<R>(origin: u64, body: impl FnOnce() -> R) -> R {
    struct OriginGuard(u64);
    impl Drop for OriginGuard {
        fn drop(&mut self) {
            ORIGIN.set(self.0);
        }
    }
    let _restore = OriginGuard(ORIGIN.replace(origin));
    body()
}

/// The origin of this thread's log records.
#[doc(hidden)]
pub fn log_origin() -> u64 {
    ORIGIN.get()
}

/// Called for each record, on any thread, possibly concurrently, and possibly inside a call to the
/// library. It must not block for long. Records that a thread logs while it runs the listener are
/// dropped. If the listener panics, only that record is lost.
pub type LogListener = Arc<dyn Fn(&LogRecord) + Send + Sync>;

/// Sets the log listener of the whole process, and replaces the previous one. It receives records
/// of `level` and more severe ones. `None` removes it. The previous listener is dropped here, or by
/// the last thread that is still running it.
///
/// **Threads**: any; never blocks.
/// **Errors**: `Unsupported` if the program has a global subscriber of its own.
pub fn set_log_listener(level: LogLevel, listener: Option<LogListener>) -> Result<()> {
    install_subscriber()?;
    let hook = listener.map(|listener| Hook { level, listener });
    let level = hook.as_ref().map_or(LogLevel::Off, |hook| hook.level);
    let old = {
        let mut current = HOOK.get().write();
        LEVEL.store(level as i32, Ordering::Relaxed);
        std::mem::replace(&mut *current, hook)
    };
    // Drop it outside the lock: that may run code of the host program.
    drop(old);
    tracing_core::callsite::rebuild_interest_cache();
    Ok(())
}

#[derive(Clone)]
struct Hook {
    level: LogLevel,
    listener: LogListener,
}

/// A forked child starts without a hook.
static HOOK: ProcessLocal<RwLock<Option<Hook>>> = ProcessLocal::new();
/// The level of the hook, which the subscriber can read without a lock.
static LEVEL: AtomicI32 = AtomicI32::new(LogLevel::Off as i32);

fn install_subscriber() -> Result<()> {
    static INSTALLED: OnceLock<bool> = OnceLock::new();
    let installed = *INSTALLED.get_or_init(|| {
        let dispatch = tracing_core::Dispatch::new(HookSubscriber);
        tracing_core::dispatcher::set_global_default(dispatch).is_ok()
    });
    if installed {
        return Ok(());
    }
    Err(Error::rejected(
        Code::Unsupported,
        "this program has a tracing subscriber of its own, which gets the library's records",
    ))
}

struct HookSubscriber;

thread_local! {
    /// Whether this thread is running the listener.
    static INSIDE: Cell<bool> = const { Cell::new(false) };
}

impl Subscriber for HookSubscriber {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        // `set_log_listener` rebuilds this cache whenever the level changes.
        if self.enabled(metadata) { Interest::always() } else { Interest::never() }
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(match LogLevel::from_number(LEVEL.load(Ordering::Relaxed)) {
            Some(LogLevel::Error) => LevelFilter::ERROR,
            Some(LogLevel::Warn) => LevelFilter::WARN,
            Some(LogLevel::Info) => LevelFilter::INFO,
            Some(LogLevel::Debug) => LevelFilter::DEBUG,
            Some(LogLevel::Trace) => LevelFilter::TRACE,
            Some(LogLevel::Off) | None => LevelFilter::OFF,
        })
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && level_of(metadata) as i32 <= LEVEL.load(Ordering::Relaxed)
    }

    fn event(&self, event: &Event<'_>) {
        let level = level_of(event.metadata());
        let hook = HOOK.get().read().clone();
        let Some(hook) = hook.filter(|hook| level <= hook.level) else { return };
        if INSIDE.replace(true) {
            return;
        }
        // `eprintln!` panics if it writes to a full disk. That must not stop the node.
        let _ = catch_unwind(AssertUnwindSafe(|| {
            let mut text = LogText::default();
            event.record(&mut text);
            let LogText { mut message, fields } = text;
            message.extend(fields.iter().map(|(name, value)| format!(" {name}={value}")));
            (hook.listener)(&LogRecord {
                level,
                target: event.metadata().target(),
                line: event.metadata().line().unwrap_or(0),
                message: printable(&message, RECORD_BYTES_MAX),
                fields: (fields.into_iter())
                    .map(|(name, value)| (name, printable(&value, RECORD_BYTES_MAX)))
                    .collect(),
                origin: log_origin(),
            });
        }));
        INSIDE.set(false);
    }

    // Spans are ignored.
    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }
    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}

fn level_of(metadata: &Metadata<'_>) -> LogLevel {
    match *metadata.level() {
        Level::ERROR => LogLevel::Error,
        Level::WARN => LogLevel::Warn,
        Level::INFO => LogLevel::Info,
        Level::DEBUG => LogLevel::Debug,
        Level::TRACE => LogLevel::Trace,
    }
}

/// Collects the text of an event and its other fields.
#[derive(Default)]
struct LogText {
    message: String,
    fields: Vec<(&'static str, String)>,
}

impl Visit for LogText {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn std::fmt::Debug) {
        match field.name() {
            "message" => self.message = format!("{value:?}"),
            name => self.fields.push((name, format!("{value:?}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[test]
    fn a_thread_on_which_a_listener_panicked_continues_and_still_reports_its_records() {
        let heard = Arc::new(Mutex::new(Vec::new()));
        let heard_by_listener = heard.clone();
        // Other tests log at the same time.
        let listener = move |record: &LogRecord| match record.message.as_str() {
            "panic now" => {
                heard_by_listener.lock().unwrap().push(record.clone());
                panic!("on purpose")
            }
            "and\\nthen" => heard_by_listener.lock().unwrap().push(record.clone()),
            _ => {}
        };
        set_log_listener(LogLevel::Error, Some(Arc::new(listener))).unwrap();
        tracing::error!("panic now");
        assert_eq!(heard.lock().unwrap().len(), 1, "the listener was not called");
        tracing::error!("and\nthen");
        set_log_listener(LogLevel::Off, None).unwrap();
        assert_eq!(heard.lock().unwrap().len(), 2);
    }
}
