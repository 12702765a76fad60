//! `raftctl top`: a screen that refreshes itself.

use std::io::{IsTerminal, Write};
use std::thread;
use std::time::Duration;

use crate::arguments::Target;
use crate::ask::{summary, whole_status};
use crate::timeout::{Timeout, NO_ANSWER, OF_QUESTIONS};
use crate::Outcome;
use crate::{members, status};

/// Moves to the upper left corner, and clears what is below.
const CLEAR: &str = "\x1b[H\x1b[J";

pub fn run(target: &Target, seconds: f64, times: u64, timeout: Option<Duration>) -> Outcome<()> {
    let pause = Duration::try_from_secs_f64(seconds)?;
    let mut shown = 0;
    loop {
        let screen = Timeout::start(timeout.unwrap_or(OF_QUESTIONS), NO_ANSWER)?;
        if target.json {
            println!("{}", whole_status(&target.directory)?);
        } else {
            let found = summary(&target.directory)?;
            if std::io::stdout().is_terminal() {
                print!("{CLEAR}");
            }
            status::print(&found, false);
            let groups = if status::lists_all(&found) { status::groups(&found) } else { &[] };
            for group in status::leader_views(&target.directory, groups) {
                println!();
                members::print(&group);
            }
        }
        drop(screen);
        std::io::stdout().flush()?;
        shown += 1;
        if shown == times {
            return Ok(());
        }
        thread::sleep(pause);
    }
}
