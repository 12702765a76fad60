//! Works on many groups, some at a time.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

use crate::progress::Progress;
use crate::result::CliResult;

/// Calls `work` for each item, and `ended` with each result. Once that breaks, the work that has
/// begun is only awaited.
pub fn run<T: Sync, R: Send>(
    items: &[T],
    concurrency: usize,
    work: impl Fn(&T) -> R + Sync,
    mut ended: impl FnMut(&T, R) -> ControlFlow<()>,
) -> CliResult<()> {
    let next = &AtomicUsize::new(0);
    let work = &work;
    thread::scope(|scope| {
        let (sender, results) = mpsc::sync_channel(0);
        for _ in 0..concurrency.min(items.len()) {
            let sender = sender.clone();
            thread::Builder::new().spawn_scoped(scope, move || {
                while let Some(item) = items.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if sender.send((item, work(item))).is_err() {
                        break;
                    }
                }
            })?;
        }
        drop(sender);
        let _ = results.into_iter().try_for_each(|(item, result)| ended(item, result));
        Ok(())
    })
}

/// Prints a line for each group on the standard error, with what `work` has returned. A group that
/// fails stops no other. Returns the failures.
pub fn with_progress<T: Sync>(
    items: &[T],
    concurrency: usize,
    group_id: impl Fn(&T) -> u64,
    work: impl Fn(&T) -> Result<String, String> + Sync,
) -> CliResult<BTreeMap<u64, String>> {
    let progress = Progress::of_groups(items.len());
    let mut ended = 0;
    let mut failures = BTreeMap::new();
    run(items, concurrency, work, |item, result| {
        ended += 1;
        let (Ok(end) | Err(end)) = &result;
        progress.suspend(|| eprintln!("[{ended}/{}] group {}: {end}", items.len(), group_id(item)));
        progress.inc(1);
        failures.extend(result.err().map(|why| (group_id(item), why)));
        ControlFlow::Continue(())
    })?;
    Ok(failures)
}
