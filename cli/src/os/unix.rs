//! Linux and macOS.

use std::fs;
use std::io::{self, IsTerminal};
use std::mem::MaybeUninit;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::program::{SCRIPT, own_program};
use crate::result::CliResult;

/// Lets the process end quietly when the reader of its output has gone. Call this before any other
/// thread runs.
pub fn end_at_broken_pipe() {
    // SAFETY: no handler is installed.
    unsafe { libc::signal(libc::SIGPIPE, libc::SIG_DFL) };
}

/// Undoes what an interpreter has changed at its start, and the command of `raftctl lock` would
/// inherit: Python and Node.js ignore SIGXFSZ, and Node.js closes the standard streams on `exec`.
pub fn undo_interpreter_setup() {
    // SAFETY: no handler is installed, and the calls take no pointers.
    unsafe {
        libc::signal(libc::SIGXFSZ, libc::SIG_DFL);
        for descriptor in 0..=2 {
            libc::fcntl(descriptor, libc::F_SETFD, 0);
        }
    }
}

/// If this process is root, switches permanently to the user that owns `path`. Call this before any
/// other thread runs. Files owned by root would keep the service from starting.
pub fn become_owner_of(path: &Path) -> CliResult<()> {
    // The command itself reports a path that cannot be read.
    let Ok(metadata) = path.symlink_metadata() else { return Ok(()) };
    let user_id = metadata.uid();
    let group_id = metadata.gid();
    // SAFETY: takes no arguments, and cannot fail.
    if unsafe { libc::geteuid() } != 0 || user_id == 0 {
        return Ok(());
    }
    // SAFETY: no other thread calls `getpwuid`, so its entry stays valid until `initgroups` has
    // read the name. `setgroups` reads one id.
    let is_owner = unsafe {
        // The parent folders may be accessible through another of the user's groups. In a container
        // the user may have no passwd entry.
        let has_groups = match libc::getpwuid(user_id).as_ref() {
            Some(user) => libc::initgroups(user.pw_name, group_id as _) == 0,
            None => libc::setgroups(1, &group_id) == 0,
        };
        has_groups && libc::setgid(group_id) == 0 && libc::setuid(user_id) == 0
    };
    if is_owner {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    let path = path.display();
    Err(format!(
        "cannot become user {user_id}, who owns {path}: {error}. Run this command as that user"
    )
    .into())
}

/// The name of a directory's file system; it may be empty if that is a usual one.
pub fn file_system(directory: &Path) -> CliResult<String> {
    let found = rustix::fs::statfs(directory)
        .map_err(|error| format!("cannot inspect {}: {error}", directory.display()))?;
    #[cfg(target_os = "linux")]
    let name = match found.f_type as u32 {
        0x6969 => "NFS",
        0xff53_4d42 => "CIFS",
        0xfe53_4d42 => "SMB2",
        0x517b => "SMB",
        0x00c3_6400 => "Ceph",
        0x6573_5546 => "FUSE",
        0x0102_1994 => "tmpfs",
        0x0102_1997 => "9P",
        _ => "",
    }
    .to_string();
    #[cfg(not(target_os = "linux"))]
    let name =
        found.f_fstypename.iter().take_while(|it| **it != 0).map(|it| *it as u8 as char).collect();
    Ok(name)
}

/// The disk's cache mode according to the system: `write back` or `write through`.
pub fn write_cache(directory: &Path) -> Option<String> {
    let device = fs::metadata(directory).ok()?.dev() as rustix::fs::Dev;
    let major = rustix::fs::major(device);
    let minor = rustix::fs::minor(device);
    let block = format!("/sys/dev/block/{major}:{minor}");
    // A partition has no queue of its own, but its disk has.
    let places = [format!("{block}/queue/write_cache"), format!("{block}/../queue/write_cache")];
    let found = places.iter().find_map(|place| fs::read_to_string(place).ok())?;
    Some(found.trim().to_string())
}

/// The exit code with which a shell reports a signal.
pub fn code_of_signal(signal: i32) -> u8 {
    128 + signal as u8
}

/// Runs as `raftctl lock-watchdog`, in the process group of a command, with the signals that are
/// forwarded to it blocked. Its input ends when `raftctl lock` does, even by SIGKILL.
pub fn run_watchdog() -> CliResult<()> {
    // SAFETY: takes no pointers.
    if unsafe { libc::getpgrp() } as u32 != std::process::id() || io::stdin().is_terminal() {
        return Err("only `raftctl lock` starts this command".into());
    }
    // Node.js unblocks them at its start.
    Signals::block();
    // Any end of the input has the same effect.
    let _ = io::copy(&mut io::stdin(), &mut io::sink());
    // SAFETY: takes no pointers.
    unsafe { libc::killpg(0, libc::SIGKILL) };
    Ok(())
}

/// Dropping it kills all that the command has left running.
pub struct ChildJob {
    child: Child,
    /// Leads the command's process group. There is none on a terminal, from which a process group
    /// in the background could not read.
    watchdog: Option<Watchdog>,
}

struct Watchdog(Child);

impl Watchdog {
    fn start(signals: &Signals) -> io::Result<Watchdog> {
        // The link also works after the file was replaced.
        let program = if cfg!(target_os = "linux") && SCRIPT.get().is_none() {
            PathBuf::from("/proc/self/exe")
        } else {
            own_program()?
        };
        let mut command = Command::new(program);
        let blocked = signals.0;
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

impl ChildJob {
    pub fn start(mut command: Command, signals: &Signals) -> io::Result<ChildJob> {
        let watchdog = (!io::stdin().is_terminal()).then(|| Watchdog::start(signals));
        let watchdog = watchdog.transpose()?;
        if let Some(Watchdog(leader)) = &watchdog {
            command.process_group(leader.id() as i32);
        }
        let blocked = signals.0;
        let parent = std::process::id();
        // SAFETY: the closure makes only system calls, which a forked child may do.
        unsafe {
            command.pre_exec(move || {
                // A signal before the `exec` must not reach the handler of an interpreter.
                for signal in Signals::ALL {
                    if libc::signal(signal, libc::SIG_DFL) == libc::SIG_IGN {
                        libc::signal(signal, libc::SIG_IGN);
                    }
                }
                libc::sigprocmask(libc::SIG_UNBLOCK, &blocked, std::ptr::null_mut());
                // Without this process, the lock expires.
                #[cfg(target_os = "linux")]
                libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
                let has_parent = libc::getppid() as u32 == parent;
                has_parent.then_some(()).ok_or_else(|| io::ErrorKind::Interrupted.into())
            })
        };
        Ok(ChildJob { child: command.spawn()?, watchdog })
    }

    /// `None` while the command runs. No other method is called after it has ended.
    pub fn exit_code(&mut self) -> io::Result<Option<u8>> {
        Ok(self.child.try_wait()?.map(|status| {
            let code = status.code().map(|code| code as u8);
            code.or(status.signal().map(code_of_signal)).unwrap_or(1)
        }))
    }

    /// Asks the command to end.
    pub fn terminate(&self) {
        self.send(libc::SIGTERM);
    }

    pub fn kill(&self) {
        self.send(libc::SIGKILL);
    }

    /// Passes on a signal that this process has received.
    pub fn forward(&self, signal: i32) {
        // A terminal sends its signals to the command itself.
        if self.watchdog.is_some() || ![libc::SIGINT, libc::SIGQUIT].contains(&signal) {
            self.send(signal);
        }
    }

    fn send(&self, signal: i32) {
        match &self.watchdog {
            Some(watchdog) => watchdog.kill_group(signal),
            // SAFETY: takes no pointers.
            None => _ = unsafe { libc::kill(self.child.id() as i32, signal) },
        }
    }
}

/// The signals that ask a process to end. They are received by polling.
pub struct Signals(libc::sigset_t);

impl Signals {
    const ALL: [i32; 4] = [libc::SIGINT, libc::SIGQUIT, libc::SIGTERM, libc::SIGHUP];

    /// Must precede the start of any thread of ours, which would otherwise receive them.
    pub fn block() -> Signals {
        let mut set = MaybeUninit::uninit();
        // SAFETY: `sigemptyset` initialises the set before the other calls read it.
        let signals = unsafe {
            libc::sigemptyset(set.as_mut_ptr());
            for signal in Signals::ALL {
                libc::sigaddset(set.as_mut_ptr(), signal);
            }
            libc::pthread_sigmask(libc::SIG_BLOCK, set.as_ptr(), std::ptr::null_mut());
            Signals(set.assume_init())
        };
        if SCRIPT.get().is_some() {
            Signals::redirect_to_this_thread();
        }
        signals
    }

    /// An interpreter may have threads already, which do not block the signals.
    fn redirect_to_this_thread() {
        static THREAD: AtomicUsize = AtomicUsize::new(0);
        extern "C" fn redirect(signal: i32) {
            // SAFETY: a handler may make this call. The thread is the main one, and so is alive.
            unsafe { libc::pthread_kill(THREAD.load(Ordering::SeqCst) as libc::pthread_t, signal) };
        }
        // SAFETY: the calls take no pointers but that of `redirect`, which is a valid handler.
        unsafe {
            THREAD.store(libc::pthread_self() as usize, Ordering::SeqCst);
            for signal in Signals::ALL {
                let handler = redirect as extern "C" fn(i32) as libc::sighandler_t;
                // A command must inherit that a signal is ignored, as under `nohup`.
                if libc::signal(signal, handler) == libc::SIG_IGN {
                    libc::signal(signal, libc::SIG_IGN);
                }
            }
        }
    }

    /// Waits for `timeout`, and then takes a signal if one has arrived.
    pub fn next(&self, timeout: Duration) -> Option<i32> {
        std::thread::sleep(timeout);
        let mut pending = self.0;
        let mut signal = 0;
        // SAFETY: the sets are initialised, and `signal` is valid for writing. No other thread
        // takes a pending signal, so `sigwait` returns at once.
        unsafe {
            libc::sigpending(&mut pending);
            let has_any = Signals::ALL.iter().any(|it| libc::sigismember(&pending, *it) == 1);
            (has_any && libc::sigwait(&self.0, &mut signal) == 0).then_some(signal)
        }
    }
}
