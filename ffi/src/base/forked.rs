//! Snapshots of LIBRAFT_MACHINE_FORKING: a forked child is the view of the state.
//!
//! The parent sends one byte, which says whether the state is for a comparison. The child answers
//! with pieces, each after its length in 8 bytes. The length `SAVED` ends a state that is complete,
//! and `FAILED` precedes a message. Any other end means that the child has died.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, ErrorKind, Read, Write};

use libraft::internals::os::child::Child;
use libraft::internals::os::process::with_signals_blocked;
use libraft::machine::{MachineError, MachineResult, Reply, Saved, SnapshotSaver, SnapshotWriter};
use libraft::{Cancellation, Result};

use super::storage::with_request;
use super::{WriterObject, libraft_request, libraft_snapshot_writer};
use crate::handle;

const SAVED: u64 = 0;
const FAILED: u64 = u64::MAX;
const BUFFER_BYTES: usize = 256 << 10;
const DIED: &str = "the forked child has died in `save_snapshot`: it may have crashed, or was \
                    killed for lack of memory";
const STUCK: &str = "the forked child is stuck in `save_snapshot`: it may wait for a lock that \
                     another thread held at the fork";
/// A minute of reads that time out. A pause of the whole process does not count.
const SILENT_READS_MAX: u32 = 600;

pub struct ForkedSnapshot(Child);

impl ForkedSnapshot {
    /// `save` runs in the child, once the snapshot is to be saved.
    pub fn take(
        save: impl FnOnce(*mut libraft_request, *mut libraft_snapshot_writer) -> i32,
    ) -> io::Result<ForkedSnapshot> {
        // An error means that the parent wants no more.
        let body = |parent| drop(serve(parent, save));
        // SAFETY: the child has tables of handles of its own, and the program vouches for `save`.
        unsafe { Child::fork(body) }.map(ForkedSnapshot)
    }

    fn copy(
        &self,
        writer: &mut dyn SnapshotWriter,
        cancellation: &Cancellation,
    ) -> MachineResult<()> {
        let mut socket = self.0.socket();
        let asked = with_signals_blocked(|| socket.write_all(&[writer.is_comparison().into()]));
        asked.map_err(|_| MachineError::new(DIED))?;
        let mut child = BufReader::with_capacity(BUFFER_BYTES, FromChild { socket, cancellation });
        loop {
            let mut length = [0; 8];
            child.read_exact(&mut length).map_err(|error| {
                MachineError::new(if error.kind() == ErrorKind::TimedOut { STUCK } else { DIED })
            })?;
            match u64::from_le_bytes(length) {
                SAVED => return Ok(()),
                FAILED => return Err(MachineError::new(io::read_to_string(child)?)),
                length => io::copy(&mut child.by_ref().take(length), writer)?,
            };
        }
    }
}

impl SnapshotSaver for ForkedSnapshot {
    fn save(&mut self, mut writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        let copied = self.copy(&mut *writer, reply.cancellation());
        reply.send(copied.map(|()| writer.finish()));
    }
}

/// Waits for the child until the save is cancelled, or the child is stuck.
struct FromChild<'a> {
    socket: &'a File,
    cancellation: &'a Cancellation,
}

impl Read for FromChild<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        for _ in 0..SILENT_READS_MAX {
            match self.socket.read(buffer) {
                Err(error)
                    if error.kind() == ErrorKind::WouldBlock
                        && !self.cancellation.is_cancelled() => {}
                read => return read,
            }
        }
        Err(io::Error::new(ErrorKind::TimedOut, STUCK))
    }
}

/// The body of the child.
fn serve(
    mut parent: File,
    save: impl FnOnce(*mut libraft_request, *mut libraft_snapshot_writer) -> i32,
) -> io::Result<()> {
    let mut is_comparison = [0];
    parent.read_exact(&mut is_comparison)?;
    let pieces = BufWriter::with_capacity(BUFFER_BYTES, Pieces(parent.try_clone()?));
    let to_parent = ToParent { pieces, is_comparison: is_comparison == [1] };
    let run = || -> Result<()> {
        let writer: *mut libraft_snapshot_writer =
            handle::insert(WriterObject::new(Box::new(to_parent)))?;
        with_request(|request| Some(save(request, writer)))?;
        handle::get(writer)?.flush()
    };
    match run() {
        Ok(()) => parent.write_all(&SAVED.to_le_bytes()),
        Err(error) => {
            parent.write_all(&FAILED.to_le_bytes())?;
            write!(parent, "save_snapshot has failed in the forked child: {}", error.message)
        }
    }
}

struct ToParent {
    pieces: BufWriter<Pieces>,
    is_comparison: bool,
}

impl SnapshotWriter for ToParent {
    fn is_comparison(&self) -> bool {
        self.is_comparison
    }
}

impl Write for ToParent {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.pieces.write(data)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.pieces.flush()
    }
}

struct Pieces(File);

impl Write for Pieces {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        assert!(!data.is_empty(), "the buffer passes on no empty piece, which would end the state");
        self.0.write_all(&(data.len() as u64).to_le_bytes())?;
        self.0.write_all(data).map(|()| data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixStream;

    use super::*;

    #[test]
    fn a_silent_child_is_given_up() {
        let (near, _far) = UnixStream::pair().unwrap();
        near.set_nonblocking(true).unwrap();
        let socket = File::from(OwnedFd::from(near));
        let mut child = FromChild { socket: &socket, cancellation: &Cancellation::default() };
        assert_eq!(child.read(&mut [0]).unwrap_err().to_string(), STUCK);
    }
}
