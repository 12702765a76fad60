//! How `raftctl` reports that a command has failed: with a line on the standard error, and with
//! `--json` also with an object on the standard output, in place of the result.

use std::error::Error;
use std::ffi::OsString;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};

use libraft::Code;
use libraft::internals::secret::{contains_key, redacted};
use serde_json::json;

use crate::text::shown;

static IS_JSON: AtomicBool = AtomicBool::new(false);

/// The conclusion of a check that has printed its findings. They are its only JSON.
#[derive(Debug)]
pub struct CheckResult(pub String);

impl fmt::Display for CheckResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for CheckResult {}

/// The error of a request. Other members supply parts of its message.
#[derive(Debug)]
pub struct NodeError(pub libraft::Error);

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&shown(&self.0.message))
    }
}

impl Error for NodeError {}

pub fn unexpected() -> libraft::Error {
    let message = "the node has answered another request than was made";
    libraft::Error::unknown(Code::NewerFormat, message)
}

/// Looks for `--json` among the words of a command line, which need not be valid.
pub fn choose_format(words: &[OsString]) {
    let is_json = words.iter().take_while(|word| *word != "--").any(|word| word == "--json");
    IS_JSON.store(is_json, Ordering::Relaxed);
}

/// Reports the error that ends a command.
pub fn report(error: &(dyn Error + 'static)) {
    if !error.is::<CheckResult>() {
        let of_node = error.downcast_ref().map(|NodeError(cause)| cause);
        print_json(&error.to_string(), of_node.or(error.downcast_ref()));
    }
    eprintln!("raftctl: {}", shown(&error.to_string()));
}

/// Reports a wrong command line, or prints the help that was asked for, and exits.
pub fn exit_with_usage(error: &clap::Error) -> ! {
    let text = error.to_string();
    if error.use_stderr() {
        let message = text.split("\n\n").next().unwrap_or(&text).trim_start_matches("error: ");
        print_json(message, Some(&libraft::Error::rejected(Code::InvalidArgument, message)));
    }
    // It quotes arguments, and the help shows variables of the environment.
    if contains_key(&text) {
        eprint!("{}", redacted(text));
        std::process::exit(error.exit_code());
    }
    error.exit()
}

/// Without a `cause` from the library, only the message is known.
fn print_json(message: &str, cause: Option<&libraft::Error>) {
    if IS_JSON.load(Ordering::Relaxed) {
        let error = json!({
            "message": redacted(message),
            "code": cause.map(|cause| cause.code),
            "outcome": cause.map(|cause| cause.outcome),
            "retriable": cause.is_some_and(libraft::Error::retriable),
        });
        println!("{}", json!({ "error": error }));
    }
}
