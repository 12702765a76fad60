//! `raftctl lock`: runs a command, and ends it before another holder can begin.

use std::process::{Command, ExitCode};
use std::time::Duration;

use libraft::store::{Lock, LockOptions};
use libraft::{Code, Error, Store};

use super::arguments::LockArguments;
use crate::ask::attach;
use crate::failure;
use crate::os::{ChildJob, Signals, code_of_signal};
use crate::result::CliResult;
use crate::text::{escaped, shown};

/// `EX_TEMPFAIL` of sysexits.h.
const TRY_AGAIN: u8 = 75;
/// How long it waits for a signal before it looks at the lock again.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

pub fn run(arguments: &LockArguments, timeout: Option<Duration>) -> CliResult<ExitCode> {
    // First, so that the store's threads block them too.
    let signals = Signals::block();
    let store = attach(&arguments.group)?;
    let code = acquire(&store, arguments, timeout, &signals).and_then(|acquired| match acquired {
        Ok(lock) => {
            let code = hold(&lock, arguments, &signals);
            if let Err(error) = lock.unlock().wait() {
                let error = shown(&error.to_string());
                eprintln!("raftctl: the lock was not released, and expires instead: {error}");
            }
            code
        }
        Err(code) => Ok(code),
    });
    // This also withdraws from the queue.
    store.close().wait()?;
    code.map(ExitCode::from)
}

/// The lock, or else the exit code.
fn acquire(
    store: &Store,
    LockArguments { name, ttl, value, no_wait, .. }: &LockArguments,
    timeout: Option<Duration>,
    signals: &Signals,
) -> CliResult<Result<Lock, u8>> {
    let options = LockOptions::default().with_ttl(*ttl).with_value(value.as_encoded_bytes());
    if *no_wait || timeout == Some(Duration::ZERO) {
        let name = name.as_encoded_bytes();
        match store.try_lock(name, options).wait() {
            Ok(Some(lock)) => return Ok(Ok(lock)),
            Ok(None) => {
                let message = format!("the lock '{}' has another holder", escaped(name));
                failure::report(&Error::rejected(Code::Busy, message));
            }
            Err(error) if error.retriable() => failure::report(&error),
            Err(error) => return Err(error.into()),
        }
        return Ok(Err(TRY_AGAIN));
    }
    let timeout = timeout.unwrap_or(Duration::MAX);
    let mut waiting = store.lock(name.as_encoded_bytes(), options).timeout(timeout).submit()?;
    loop {
        match waiting.wait_timeout(CHECK_INTERVAL) {
            Some(Err(error)) if error.code == Code::Timeout => {
                failure::report(&error);
                return Ok(Err(TRY_AGAIN));
            }
            Some(acquired) => return Ok(Ok(acquired?)),
            None => {}
        }
        if let Some(signal) = signals.next(Duration::ZERO) {
            return Ok(Err(code_of_signal(signal)));
        }
    }
}

fn hold(lock: &Lock, arguments: &LockArguments, signals: &Signals) -> CliResult<u8> {
    let [program, rest @ ..] = &arguments.command[..] else { return Err("no command".into()) };
    let mut command = Command::new(program);
    command.args(rest).env("LIBRAFT_LOCK_TOKEN", lock.token().to_string());
    let failed = |error| format!("cannot run {}: {error}", escaped(program.as_encoded_bytes()));
    let mut job = ChildJob::start(command, signals).map_err(failed)?;
    let mut is_ending = false;
    loop {
        if let Some(code) = job.exit_code()? {
            return Ok(if is_ending { TRY_AGAIN } else { code });
        }
        let valid_for = lock.valid_for();
        if valid_for < arguments.ttl / 5 && !std::mem::replace(&mut is_ending, true) {
            eprintln!("raftctl: the lock is lost, or cannot be renewed: ending the command");
            job.terminate();
        }
        if valid_for.is_zero() {
            job.kill();
        }
        if let Some(signal) = signals.next(CHECK_INTERVAL) {
            job.forward(signal);
        }
    }
}
