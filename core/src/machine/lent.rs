//! Readers and writers that are lent to the program until it has answered.

use std::io::{self, Read, Write};
use std::sync::{Arc, mpsc};

use super::{MachineError, MachineResult, Reply, Saved, SnapshotSaver, SnapshotWriter};
use crate::os::lock::Mutex;
use crate::types::error::{Code, Error, Result};

/// A reader or writer that the program uses until the library takes it back.
pub(crate) struct Lent<T>(Arc<Mutex<Option<T>>>);

impl<T> Lent<T> {
    pub(crate) fn new(stream: T) -> Lent<T> {
        Lent(Arc::new(Mutex::new(Some(stream))))
    }

    /// Returns what the program gets.
    pub(crate) fn share(&self) -> Box<Lent<T>> {
        Box::new(Lent(self.0.clone()))
    }

    /// Waits until the program has finished a read or write that is running. Later ones fail.
    pub(crate) fn take_back(&self) -> Result<T> {
        self.0.lock().take().ok_or_else(|| {
            Error::rejected(Code::Internal, "the stream of a snapshot has already been taken back")
        })
    }

    /// `None` if the stream was taken back.
    pub(crate) fn inspect<R>(&self, inspect: impl FnOnce(&T) -> R) -> Option<R> {
        self.0.lock().as_ref().map(inspect)
    }

    /// Like `inspect`, but may change the stream.
    pub(crate) fn change<R>(&mut self, change: impl FnOnce(&mut T) -> R) -> Option<R> {
        self.0.lock().as_mut().map(change)
    }

    fn with<R>(&self, late: &str, access: impl FnOnce(&mut T) -> io::Result<R>) -> io::Result<R> {
        match self.0.lock().as_mut() {
            Some(stream) => access(stream),
            None => {
                let error = Error::rejected(Code::InvalidHandle, late);
                Err(io::Error::new(io::ErrorKind::BrokenPipe, error))
            }
        }
    }
}

impl<W: Write> Write for Lent<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let late = "save_snapshot has already been answered: write everything before answering";
        // The error usually reaches only the destructor of a buffer, which discards it.
        if !bytes.is_empty() && self.0.lock().is_none() {
            tracing::error!("{late}. If the save reported success, its snapshot is incomplete");
        }
        self.with(late, |writer| writer.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<W: SnapshotWriter> SnapshotWriter for Lent<W> {
    fn is_comparison(&self) -> bool {
        self.0.lock().as_ref().is_some_and(W::is_comparison)
    }

    fn announce_files(&mut self, lengths: &[u64]) -> io::Result<()> {
        // The write that follows reports a late call.
        self.change(|writer| writer.announce_files(lengths)).unwrap_or(Ok(()))
    }
}

impl<R: Read> Read for Lent<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let late = "restore_snapshot has already been answered: read everything before answering";
        self.with(late, |reader| reader.read(buffer))
    }
}

/// Saves a prepared snapshot to `writer`. Blocks until that is answered, and returns the writer
/// too.
pub(crate) fn save_to<W: SnapshotWriter + 'static>(
    writer: W,
    mut snapshot: Box<dyn SnapshotSaver>,
) -> Result<(W, MachineResult<()>)> {
    let lent = Lent::new(writer);
    let (sender, answer) = mpsc::sync_channel(1);
    snapshot.save(
        lent.share(),
        Reply::new(move |saved: MachineResult<Saved>| {
            let _ = sender.send(saved.map(drop));
        }),
    );
    let saved = answer.recv().unwrap_or_else(|_| Err(MachineError::new("it was not answered")));
    Ok((lent.take_back()?, saved))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_fails_once_it_was_taken_back() {
        let lent = Lent::new(Vec::new());
        let mut program = lent.share();
        program.write_all(b"state").unwrap();
        assert_eq!(lent.take_back().unwrap(), b"state");
        let late = program.write_all(b"late").unwrap_err();
        assert_eq!(late.kind(), io::ErrorKind::BrokenPipe);
    }

    #[test]
    fn a_snapshot_is_saved_when_it_is_answered_and_not_before() {
        struct Later;
        impl SnapshotSaver for Later {
            fn save(&mut self, mut writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
                std::thread::spawn(move || {
                    writer.write_all(b"state").unwrap();
                    reply.send(Ok(writer.finish()));
                });
            }
        }
        let (written, saved) = save_to(Vec::new(), Box::new(Later)).unwrap();
        saved.unwrap();
        assert_eq!(written, b"state");
    }
}
