//! How a binding makes a call.

use std::time::Duration;

use libraft::{Canceller, Code, Error, Pending, Result};

use crate::argument::invalid;
use crate::generated::{dispatch, names::NAMES};
use crate::{Argument, FromArgument, Refusal, Value};

/// The language of a program, which decides how names are spelled, and the unit of times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    C,
    Python,
    Node,
    Java,
}

/// The result of a call that took time. It may be large, so the program's thread converts it.
pub type Output = Box<dyn FnOnce() -> Value + Send>;

impl Language {
    /// Makes a call that returns at once, such as `Group.status`. The first argument of a method is
    /// its object. Missing arguments count as [`Value::Nothing`].
    pub fn call(self, name: &str, arguments: Vec<Value>) -> Result<Value, Refusal> {
        dispatch::call(name, Arguments { language: self, values: arguments.into_iter() })
    }

    /// Begins a call that takes time, such as `Store.put`. A `timeout` of [`Value::Nothing`] is the
    /// call's default.
    ///
    /// Unless the call is refused, `done` is called exactly once: on any thread, also within this
    /// function or within [`Canceller::cancel`]. It must be quick, and never block.
    pub fn submit(
        self,
        name: &str,
        arguments: Vec<Value>,
        timeout: Value,
        done: impl FnOnce(Result<Output>) + Send + 'static,
    ) -> Result<Canceller, Refusal> {
        let call = Submission { timeout: self.read("timeout", timeout)?, done: Box::new(done) };
        dispatch::submit(name, Arguments { language: self, values: arguments.into_iter() }, call)
    }

    /// Reads an argument of a call that the binding implements by hand.
    pub fn read<T: FromArgument>(self, name: &str, value: Value) -> Result<T, Refusal> {
        Argument { language: self, name, value }.read()
    }

    /// The message of an error, with the names of this language.
    pub fn message(self, error: &Error) -> String {
        error.message_spelled(|name| self.lookup(name))
    }

    /// What this language calls a field, an option or a callback.
    pub fn spell(self, name: &str) -> &str {
        self.lookup(name).unwrap_or(name)
    }

    pub(crate) fn name_in_rust(self, name: &str) -> Result<&str> {
        match NAMES.iter().find(|names| names[self.column()] == name) {
            Some(names) => Ok(names[0]),
            None if self.lookup(name).is_none() => Ok(name),
            // The message spells what is in backticks.
            None => Err(invalid(format!("there is no option '{name}': did you mean `{name}`?"))),
        }
    }

    pub(crate) fn time_units_per_second(self) -> f64 {
        match self {
            Language::Python => 1.0,
            Language::C | Language::Node | Language::Java => 1000.0,
        }
    }

    fn lookup(self, name: &str) -> Option<&'static str> {
        let row = NAMES.binary_search_by_key(&name, |names| names[0]).ok()?;
        Some(NAMES[row][self.column()])
    }

    fn column(self) -> usize {
        match self {
            Language::C | Language::Python => 0,
            Language::Node => 1,
            Language::Java => 2,
        }
    }
}

pub(crate) struct Arguments {
    language: Language,
    values: std::vec::IntoIter<Value>,
}

impl Arguments {
    pub fn next<T: FromArgument>(&mut self, name: &str) -> Result<T, Refusal> {
        self.language.read(name, self.values.next().unwrap_or(Value::Nothing))
    }
}

pub(crate) struct Submission {
    timeout: Option<Duration>,
    done: Box<dyn FnOnce(Result<Output>) + Send>,
}

impl Submission {
    pub fn start<T: Send + 'static>(
        self,
        call: Pending<'_, T>,
        convert: fn(T) -> Value,
    ) -> Result<Canceller, Refusal> {
        let output = move |result: T| Box::new(move || convert(result)) as Output;
        let (mut call, canceller) = call.map(move |result| result.map(output)).cancellable();
        if let Some(timeout) = self.timeout {
            call = call.timeout(timeout);
        }
        call.on_complete_quick(self.done)?;
        Ok(canceller)
    }
}

pub(crate) fn unknown_call(name: &str) -> Refusal {
    let message = format!("the native library has no call {name}: it is of another version");
    Error::rejected(Code::Unsupported, message).into()
}
