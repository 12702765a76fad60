//! Parses requests and formats answers.

use std::io::Write;
use std::sync::Mutex;

use libraft::{Error, Outcome, Pending};
use libraft_conformance::words::{Words, hex, unhex};

/// What a command returns: the named values of its answer, or why it failed.
pub type Answer = Result<Words, Failure>;

pub enum Failure {
    /// The library's error.
    Library(Error),
    /// The request is malformed.
    Driver(String),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Library(error)
    }
}

impl From<String> for Failure {
    fn from(message: String) -> Failure {
        Failure::Driver(message)
    }
}

/// One line of input.
pub struct Request {
    pub id: String,
    pub command: String,
    words: Words,
}

impl Request {
    pub fn parse(line: &str) -> Result<Request, String> {
        let mut words = line.split(' ');
        let id = words.next().unwrap_or_default().to_string();
        let command = words.next().unwrap_or_default().to_string();
        Ok(Request { id, command, words: Words::parse(words)? })
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.words.get(name)
    }

    pub fn text(&self, name: &str) -> Result<&str, String> {
        self.get(name).ok_or_else(|| format!("{} needs {name}=", self.command))
    }

    /// Gives a call the request's `timeout_ms`, if it has one.
    pub fn limit<'a, T: Send + 'static>(&self, call: Pending<'a, T>) -> Pending<'a, T> {
        match self.number("timeout_ms") {
            Ok(timeout_ms) => call.timeout(std::time::Duration::from_millis(timeout_ms)),
            Err(_) => call,
        }
    }

    pub fn number(&self, name: &str) -> Result<u64, String> {
        number(self.text(name)?)
    }

    pub fn bytes(&self, name: &str) -> Result<Vec<u8>, String> {
        unhex(self.text(name)?)
    }

    /// A hex-encoded string, if present.
    pub fn hex_text(&self, name: &str) -> Result<Option<String>, String> {
        let Some(value) = self.get(name) else { return Ok(None) };
        let text = String::from_utf8(unhex(value)?);
        text.map(Some).map_err(|_| format!("{name} is not UTF-8"))
    }

    /// Stores the argument in `place`, if the request has it.
    pub fn set<T: TryFrom<u64>>(&self, name: &str, place: &mut T) -> Result<(), String> {
        if let Some(value) = self.get(name) {
            *place = T::try_from(number(value)?).map_err(|_| format!("{name} is too large"))?;
        }
        Ok(())
    }

    /// The parts of a list; `-` is the empty list.
    pub fn list(&self, name: &str) -> Result<Vec<&str>, String> {
        let list = self.text(name)?;
        Ok(if list == "-" { Vec::new() } else { list.split(',').collect() })
    }
}

pub fn number(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("'{text}' is no number"))
}

/// `ID@ADDRESS`.
pub fn node_at(text: &str) -> Result<(u64, String), String> {
    let (node_id, address) =
        text.split_once('@').ok_or_else(|| format!("'{text}' is not ID@HOST:PORT"))?;
    Ok((number(node_id)?, address.to_string()))
}

/// Keeps lines whole when several threads print.
static OUTPUT: Mutex<()> = Mutex::new(());

pub fn print_line(line: &str) {
    let _whole = OUTPUT.lock();
    let mut output = std::io::stdout().lock();
    // An error means that the suite has exited. Then this process exits too.
    let _ = writeln!(output, "{line}").and_then(|()| output.flush());
}

pub fn answer(id: &str, answer: Answer) {
    match answer {
        Ok(words) => print_line(&format!("{id} ok{}", words.to_line())),
        Err(Failure::Library(error)) => {
            let mut words = Words::default();
            words.push("code", error.code);
            words.push("number", error.code.number());
            words.push("outcome", outcome_name(error.outcome));
            words.push("retriable", u8::from(error.retriable()));
            let leader = error.leader.as_ref();
            words.push("leader", leader.map_or(0, |leader| leader.node_id));
            let address = leader.map_or(&b""[..], |leader| leader.address.as_bytes());
            words.push("leader_address", hex(address));
            words.push("message", hex(error.message.as_bytes()));
            print_line(&format!("{id} error{}", words.to_line()));
        }
        Err(Failure::Driver(message)) => print_line(&format!(
            "{id} error code=DRIVER number=0 outcome=0 retriable=0 leader=0 leader_address=- message={}",
            hex(message.as_bytes())
        )),
    }
}

pub fn outcome_name(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Applied => "applied",
        Outcome::Rejected => "rejected",
        Outcome::Unknown => "unknown",
    }
}
