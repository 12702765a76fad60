//! `raftctl lock`: runs a command, and ends it before another holder can begin.

use std::io::IsTerminal;
use std::mem::MaybeUninit;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::Duration;

use libraft::store::{Lock, LockOptions};
use libraft::{Code, Store};

use super::arguments::LockArguments;
use super::{attach, escaped};
use crate::bench::Outcome;

/// `EX_TEMPFAIL` of sysexits.h.
const TRY_AGAIN: u8 = 75;
/// How long it waits for a signal before it looks at the lock again.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

pub fn run(arguments: &LockArguments, timeout: Option<Duration>) -> Outcome<ExitCode> {
    let store = attach(&arguments.group)?;
    let signals = Signals::block();
    let code = acquire(&store, arguments, timeout, &signals).and_then(|acquired| match acquired {
        Ok(lock) => {
            let code = hold(&lock, arguments, &signals);
            if let Err(error) = lock.unlock().wait() {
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
) -> Outcome<Result<Lock, u8>> {
    let options = LockOptions::default().with_ttl(*ttl).with_value(value.as_bytes());
    if *no_wait {
        let name = name.as_bytes();
        match store.try_lock(name, options).wait() {
            Ok(Some(lock)) => return Ok(Ok(lock)),
            Ok(None) => eprintln!("raftctl: the lock '{}' has another holder", escaped(name)),
            Err(error) if error.retriable() => eprintln!("raftctl: {error}"),
            Err(error) => return Err(error.into()),
        }
        return Ok(Err(TRY_AGAIN));
    }
    let options = options.with_timeout(timeout.unwrap_or(Duration::MAX));
    let mut waiting = store.lock(name.as_bytes(), options).submit()?;
    loop {
        match waiting.wait_timeout(CHECK_INTERVAL) {
            Some(Err(error)) if error.code == Code::Timeout => {
                eprintln!("raftctl: {error}");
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

fn hold(lock: &Lock, arguments: &LockArguments, signals: &Signals) -> Outcome<u8> {
    let mut job = Job::start(arguments, lock.token(), signals)?;
    let mut is_ending = false;
    loop {
        if let Some(status) = job.child.try_wait()? {
            if is_ending {
                return Ok(TRY_AGAIN);
            }
            let code = status.code().map(|code| code as u8);
            return Ok(code.or(status.signal().map(code_of_signal)).unwrap_or(1));
        }
        let valid_for = lock.valid_for();
        if valid_for < arguments.ttl / 5 && !std::mem::replace(&mut is_ending, true) {
            eprintln!("raftctl: the lock is lost, or cannot be renewed: ending the command");
            job.kill(libc::SIGTERM);
        }
        if valid_for.is_zero() {
            job.kill(libc::SIGKILL);
        }
        // A terminal sends its signals to the command itself.
        let is_for_raftctl = |signal: &i32| ![libc::SIGINT, libc::SIGQUIT].contains(signal);
        let received = signals.next(CHECK_INTERVAL);
        if let Some(signal) = received.filter(|it| job.watchdog.is_some() || is_for_raftctl(it)) {
            job.kill(signal);
        }
    }
}

fn code_of_signal(signal: i32) -> u8 {
    128 + signal as u8
}

/// Runs as `raftctl lock-watchdog`, in the process group of a command, with the signals that are
/// forwarded to it blocked. Its input ends when `raftctl lock` does, even by SIGKILL.
pub fn run_watchdog() -> Outcome<()> {
    // SAFETY: takes no pointers.
    if unsafe { libc::getpgrp() } as u32 != std::process::id() || std::io::stdin().is_terminal() {
        return Err("only `raftctl lock` starts this command".into());
    }
    // Any end of the input has the same effect.
    let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
    // SAFETY: takes no pointers.
    unsafe { libc::killpg(0, libc::SIGKILL) };
    Ok(())
}

/// Dropping it kills all that the command has left running.
struct Job {
    child: Child,
    /// Leads the command's process group. There is none on a terminal, from which a process group
    /// in the background could not read.
    watchdog: Option<Watchdog>,
}

struct Watchdog(Child);

impl Watchdog {
    fn start(signals: &Signals) -> std::io::Result<Watchdog> {
        let (mut command, blocked) = (Command::new("/proc/self/exe"), signals.0);
        command.arg0("raftctl").arg("lock-watchdog").env_remove("LIBRAFT_TIMEOUT").process_group(0);
        // SAFETY: the closure makes only a system call, which a forked child may do.
        unsafe {
            command.pre_exec(move || {
                libc::sigprocmask(libc::SIG_BLOCK, &blocked, std::ptr::null_mut());
                Ok(())
            })
        };
        command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().map(Watchdog)
    }

    fn kill_group(&self, signal: i32) {
        // SAFETY: takes no pointers. The id is not reused before the watchdog is waited for.
        unsafe { libc::killpg(self.0.id() as i32, signal) };
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.kill_group(libc::SIGKILL);
        // Its status is always that of SIGKILL.
        let _ = self.0.wait();
    }
}

impl Job {
    fn start(arguments: &LockArguments, token: u64, signals: &Signals) -> Outcome<Job> {
        let [program, rest @ ..] = &arguments.command[..] else { return Err("no command".into()) };
        let mut command = Command::new(program);
        command.args(rest).env("LIBRAFT_LOCK_TOKEN", token.to_string());
        let watchdog = (!std::io::stdin().is_terminal()).then(|| Watchdog::start(signals));
        let watchdog = watchdog.transpose()?;
        if let Some(Watchdog(leader)) = &watchdog {
            command.process_group(leader.id() as i32);
        }
        let (blocked, parent) = (signals.0, std::process::id());
        // SAFETY: the closure makes only system calls, which a forked child may do.
        unsafe {
            command.pre_exec(move || {
                libc::sigprocmask(libc::SIG_UNBLOCK, &blocked, std::ptr::null_mut());
                // Without this process, the lock expires.
                libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
                let has_parent = libc::getppid() as u32 == parent;
                has_parent.then_some(()).ok_or_else(|| std::io::ErrorKind::Interrupted.into())
            })
        };
        let failed = |error| format!("cannot run {}: {error}", escaped(program.as_bytes()));
        Ok(Job { child: command.spawn().map_err(failed)?, watchdog })
    }

    /// Only before the child has been waited for.
    fn kill(&self, signal: i32) {
        match &self.watchdog {
            Some(watchdog) => watchdog.kill_group(signal),
            // SAFETY: takes no pointers.
            None => _ = unsafe { libc::kill(self.child.id() as i32, signal) },
        }
    }
}

/// The signals that ask a process to end. They are received by polling.
struct Signals(libc::sigset_t);

impl Signals {
    /// The library's threads have blocked them already.
    fn block() -> Signals {
        let mut set = MaybeUninit::uninit();
        // SAFETY: `sigemptyset` initialises the set before the other calls read it.
        unsafe {
            libc::sigemptyset(set.as_mut_ptr());
            for signal in [libc::SIGINT, libc::SIGQUIT, libc::SIGTERM, libc::SIGHUP] {
                libc::sigaddset(set.as_mut_ptr(), signal);
            }
            libc::pthread_sigmask(libc::SIG_BLOCK, set.as_ptr(), std::ptr::null_mut());
            Signals(set.assume_init())
        }
    }

    /// Waits for at most `timeout`, which is less than a second.
    fn next(&self, timeout: Duration) -> Option<i32> {
        let timeout = libc::timespec { tv_sec: 0, tv_nsec: timeout.subsec_nanos().into() };
        // SAFETY: the set and the timeout are valid for reading.
        let signal = unsafe { libc::sigtimedwait(&self.0, std::ptr::null_mut(), &timeout) };
        (signal > 0).then_some(signal)
    }
}
