//! A save cannot be interrupted, so all that can be done about one that hangs is to report it. Its
//! writes show that it does not.

use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::save_failed;
use crate::machine::lent::save_to;
use crate::machine::{MachineError, SnapshotSaver, SnapshotWriter};
use crate::runtime::machine::queue::MachineQueue;
use crate::runtime::supervisor::Job;
use crate::types::error::Result;

/// Saves a prepared snapshot to `writer`, as part of `job`. Returns the writer and the result of
/// the save.
pub(in crate::runtime) fn save<W: SnapshotWriter + 'static>(
    job: &Job,
    writer: W,
    queue: &MachineQueue,
    prepared: Box<dyn SnapshotSaver>,
) -> Result<(W, Result<()>)> {
    let saved =
        catch_unwind(AssertUnwindSafe(|| save_to(WatchedWriter::new(writer, job), prepared)));
    let failed = |error: MachineError| save_failed("save_snapshot", queue, &error);
    let (writer, saved) =
        saved.map_err(|_| failed(MachineError::new("the callback panicked")))??;
    Ok((writer.into_inner(), saved.map_err(failed)))
}

/// A writer whose successful writes are the progress of a job.
pub(super) struct WatchedWriter<W> {
    writer: W,
    job: Job,
}

impl<W> WatchedWriter<W> {
    pub(super) fn new(writer: W, job: &Job) -> WatchedWriter<W> {
        WatchedWriter { writer, job: job.clone() }
    }

    pub(super) fn into_inner(self) -> W {
        self.writer
    }
}

impl<W: Write> Write for WatchedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer.write(bytes).inspect(|_| self.job.progress())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

impl<W: SnapshotWriter> SnapshotWriter for WatchedWriter<W> {
    fn is_comparison(&self) -> bool {
        self.writer.is_comparison()
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::supervisor::{HANGS_AFTER, Lane, tests::supervisor};
    use super::*;

    #[test]
    fn a_write_that_fails_is_no_progress() {
        struct Fails(bool);
        impl Write for Fails {
            fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
                self.0.then_some(()).map_or(Ok(bytes.len()), |()| Err(io::Error::other("refused")))
            }
            fn flush(&mut self) -> io::Result<()> {
                Ok(())
            }
        }
        for fails in [false, true] {
            let (system, supervisor) = supervisor();
            let watch = supervisor.watch(Lane::PausingSave, "a save");
            system.advance(HANGS_AFTER);
            let mut writer = WatchedWriter::new(Fails(fails), &watch.job);
            assert_eq!(writer.write(b"state").is_err(), fails);
            assert_eq!(watch.job.hangs(), fails);
        }
    }
}
