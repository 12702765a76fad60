//! A child process that reads and writes lines, and dies with this process.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

pub struct Process {
    child: Child,
    /// `None` once it was asked to exit.
    input: Option<ChildStdin>,
    lines: Receiver<String>,
}

impl Process {
    pub fn start(program: &str, arguments: &[String]) -> Process {
        let mut command = Command::new(program);
        command.args(arguments);
        Process::run(command)
    }

    pub fn run(mut command: Command) -> Process {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        dies_with_parent(&mut command);
        let mut child = command.spawn().expect("the member's program starts");
        let input = child.stdin.take();
        let output = child.stdout.take().expect("its output is a pipe");
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    break;
                }
            }
        });
        Process { child, input, lines }
    }

    /// Sends a line. Returns false if the process has exited.
    pub fn send_line(&mut self, line: &str) -> bool {
        let Some(input) = &mut self.input else { return false };
        writeln!(input, "{line}").and_then(|()| input.flush()).is_ok()
    }

    /// The next line that it prints; `None` if it has exited or prints nothing in time.
    pub fn read_line(&mut self, timeout: Duration) -> Option<String> {
        self.lines.recv_timeout(timeout).ok()
    }

    /// Everything it has printed so far.
    pub fn read_lines(&mut self) -> Vec<String> {
        self.lines.try_iter().collect()
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    pub fn signal(&self, signal: i32) {
        // SAFETY: the child has not been waited for, so its id cannot have been reused.
        unsafe { libc::kill(self.child.id() as i32, signal) };
    }

    /// Whether it is still running.
    pub fn is_alive(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Closes its input, which asks it to exit.
    pub fn end(&mut self) {
        self.input = None;
    }

    /// Asks it to exit, and returns the lines that were not read yet.
    pub fn finish(mut self) -> Vec<String> {
        self.end();
        self.reap()
    }

    /// Waits until it has exited, and returns the lines that were not read yet.
    pub fn reap(mut self) -> Vec<String> {
        let _ = self.child.wait();
        self.lines.iter().collect()
    }
}

/// Makes the kernel kill the child when the thread that starts it ends.
pub fn dies_with_parent(command: &mut Command) {
    // SAFETY: only an async-signal-safe call is made between fork and exec.
    unsafe {
        command.pre_exec(|| match libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL) {
            0 => Ok(()),
            _ => Err(std::io::Error::last_os_error()),
        });
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Set in the process that runs a single test.
const ALONE: &str = "LIBRAFT_TESTS_ALONE";

/// Runs `test` in a separate process, because it measures a whole process. `name` is its name among
/// the tests of this program.
pub fn in_own_process(name: &str, test: impl FnOnce()) {
    if std::env::var_os(ALONE).is_some() {
        return test();
    }
    let mut command = Command::new(std::env::current_exe().expect("a test knows its program"));
    command.env(ALONE, "1");
    run_test(command, name);
}

/// Runs one test with a command that starts this program, and prints its output.
pub(crate) fn run_test(mut command: Command, name: &str) {
    command.args(["--exact", name, "--nocapture", "--test-threads", "1"]);
    dies_with_parent(&mut command);
    let output = command.output().expect("this program runs");
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text);
    let is_passed = output.status.success() && text.contains("1 passed");
    assert!(is_passed, "{name}, in a process of its own:\n{text}");
    print!("{text}");
}
