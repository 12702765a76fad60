//! Shows the progress of work on a terminal, once that has taken two seconds.

use std::io::IsTerminal;
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

const DELAY: Duration = Duration::from_secs(2);
const TICK: Duration = Duration::from_millis(100);

/// Work within other work shows nothing of its own.
static IS_SHOWN: AtomicBool = AtomicBool::new(false);

/// Dropping it clears its line.
pub struct Progress {
    bar: ProgressBar,
    /// The thread that draws it, which ends with the sender.
    drawer: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Progress {
    /// For work of which only the end is known.
    pub fn waiting(what: &str) -> Progress {
        Progress::with(&format!("{{spinner}} {what}, {{elapsed}}"))
    }

    /// `things` is what the position counts.
    pub fn counting(things: &str) -> Progress {
        Progress::with(&format!("{{spinner}} {{human_pos}} {things}, {{elapsed}}"))
    }

    pub fn of_groups(count: usize) -> Progress {
        let progress = Progress::with("{bar:25} {pos} of {len} groups, {eta} left");
        progress.set_length(count as u64);
        progress
    }

    /// For bytes whose total is not known.
    pub fn reading() -> Progress {
        Progress::with("{spinner} {bytes} read, {bytes_per_sec}")
    }

    /// Set the length too.
    pub fn of_bytes() -> Progress {
        Progress::with("{bar:25} {bytes} of {total_bytes} read, {eta} left")
    }

    fn with(template: &str) -> Progress {
        let style = ProgressStyle::with_template(template).expect("the templates are valid");
        let bar = ProgressBar::hidden().with_style(style);
        if !std::io::stderr().is_terminal() || IS_SHOWN.swap(true, Ordering::Relaxed) {
            return Progress { bar, drawer: None };
        }
        let (running, ended) = mpsc::channel();
        let shown = bar.clone();
        let draw = move || {
            if ended.recv_timeout(DELAY) == Err(RecvTimeoutError::Timeout) {
                shown.set_draw_target(ProgressDrawTarget::stderr());
                while ended.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
                    shown.tick();
                }
            }
            shown.finish_and_clear();
            IS_SHOWN.store(false, Ordering::Relaxed);
        };
        let drawer = thread::Builder::new().spawn(draw).ok().map(|thread| (running, thread));
        Progress { bar, drawer }
    }
}

impl Deref for Progress {
    type Target = ProgressBar;

    fn deref(&self) -> &ProgressBar {
        &self.bar
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.drawer.take() {
            drop(running);
            let _ = thread.join();
        }
    }
}
