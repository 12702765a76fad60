//! Transfers snapshots between JavaScript and the library. The library's readers and writers wait
//! for the disk, which JavaScript must not do. So each transfer has a thread of its own, which gets
//! commands from JavaScript, one at a time.

use std::io::{self, Cursor, Read, Write};
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::sync::Arc;

use libraft::folder::{read_folder, write_folder};
use libraft::machine::{MachineError, MachineResult, Reply, SnapshotReader, SnapshotWriter};
use libraft::{Code, Error};

use crate::mailbox::{CallId, Item, Mailbox};

/// A command from JavaScript to the thread of a transfer. If the sender is dropped, the transfer
/// fails.
pub enum Command {
    Write {
        call: CallId,
        bytes: Vec<u8>,
    },
    WriteFolder {
        call: CallId,
        path: PathBuf,
    },
    Read {
        call: CallId,
        bytes_max: usize,
    },
    /// `unread` was read before, but belongs to the folder and to what follows it.
    ReadFolder {
        call: CallId,
        path: PathBuf,
        unread: Vec<u8>,
    },
    Finish(MachineResult<()>),
}

/// JavaScript's end of a transfer.
pub type Commands = Sender<Command>;

const THREAD_NAME: &str = "libraft-stream";

/// Starts a thread that writes the data that JavaScript sends.
pub fn save(
    mailbox: Arc<Mailbox>,
    mut writer: Box<dyn SnapshotWriter>,
    reply: Reply<()>,
) -> Option<Commands> {
    start(reply, move |commands| write_all(&mailbox, commands, &mut *writer))
}

/// Starts a thread that reads data when JavaScript asks for it.
pub fn restore(
    mailbox: Arc<Mailbox>,
    reader: SnapshotReader,
    reply: Reply<()>,
) -> Option<Commands> {
    start(reply, move |commands| read_all(&mailbox, commands, reader))
}

/// Starts the thread of a transfer. It inherits the signal mask of the caller, which is a thread of
/// the library.
fn start(
    reply: Reply<()>,
    transfer: impl FnOnce(&Receiver<Command>) -> MachineResult<()> + Send + 'static,
) -> Option<Commands> {
    let (sender, receiver) = mpsc::channel();
    let body = move || reply.send(transfer(&receiver));
    // If the thread cannot be started, the reply is dropped, which reports a failure.
    std::thread::Builder::new().name(THREAD_NAME.to_owned()).spawn(body).ok()?;
    Some(sender)
}

/// Writes on this thread until JavaScript is done.
pub fn write_all(
    mailbox: &Mailbox,
    commands: &Receiver<Command>,
    writer: &mut dyn Write,
) -> MachineResult<()> {
    let mut next = None;
    while let Some(command) = next.take().or_else(|| commands.recv().ok()) {
        let (call, written) = match command {
            Command::Write { call, bytes } => {
                (call, writer.write_all(&bytes).map_err(|error| failed("write", &error)))
            }
            Command::WriteFolder { call, path } => {
                let mut writer = Interruptible { stream: &mut *writer, commands, next: &mut next };
                let written = write_folder(&mut writer, &path);
                let action = format!("write the folder {} to", path.display());
                (call, written.map_err(|error| failed(&action, &error)))
            }
            Command::Read { call, .. } | Command::ReadFolder { call, .. } => {
                (call, Err(wrong_way()))
            }
            Command::Finish(result) => return result,
        };
        mailbox.finish(call, written);
    }
    Err(abandoned())
}

fn read_all(
    mailbox: &Mailbox,
    commands: &Receiver<Command>,
    reader: SnapshotReader,
) -> MachineResult<()> {
    let mut source = Source { unread: Cursor::default(), reader };
    let mut next = None;
    while let Some(command) = next.take().or_else(|| commands.recv().ok()) {
        match command {
            Command::Read { call, bytes_max } => {
                let mut bytes = Vec::with_capacity(bytes_max);
                let read = source.by_ref().take(bytes_max as u64).read_to_end(&mut bytes);
                mailbox.post(match read {
                    Ok(_) => Item::Chunk(call, bytes),
                    Err(error) => Item::Failed(call, failed("read", &error)),
                });
            }
            Command::ReadFolder { call, path, unread } => {
                source.give_back(unread);
                let mut reader = Interruptible { stream: &mut source, commands, next: &mut next };
                let read = read_folder(&mut reader, &path);
                let action = format!("create the folder {} from", path.display());
                mailbox.finish(call, read.map_err(|error| failed(&action, &error)));
            }
            Command::Write { call, .. } | Command::WriteFolder { call, .. } => {
                mailbox.finish(call, Err(wrong_way()));
            }
            Command::Finish(result) => return result,
        }
    }
    Err(abandoned())
}

/// A snapshot, of which JavaScript may have read more than it needed.
struct Source {
    unread: Cursor<Vec<u8>>,
    reader: SnapshotReader,
}

impl Source {
    /// Takes back the bytes that were read last.
    fn give_back(&mut self, mut bytes: Vec<u8>) {
        let position = self.unread.position() as usize;
        bytes.extend_from_slice(&self.unread.get_ref()[position..]);
        self.unread = Cursor::new(bytes);
    }
}

impl Read for Source {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.unread.read(buffer)? {
            0 => self.reader.read(buffer),
            read => Ok(read),
        }
    }
}

/// The stream of a folder. JavaScript waits for the folder, so the only command that can come
/// meanwhile ends the transfer. The stream then fails, because a folder may take long.
struct Interruptible<'a, S> {
    stream: S,
    commands: &'a Receiver<Command>,
    /// Gets the command that came.
    next: &'a mut Option<Command>,
}

impl<S> Interruptible<'_, S> {
    fn check(&mut self) -> io::Result<()> {
        match self.commands.try_recv() {
            Err(TryRecvError::Empty) if self.next.is_none() => Ok(()),
            Err(_) => Err(io::Error::other(abandoned().message)),
            Ok(command) => {
                *self.next = Some(command);
                Err(io::Error::other(abandoned().message))
            }
        }
    }
}

impl<S: Read> Read for Interruptible<'_, S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.check()?;
        self.stream.read(buffer)
    }
}

impl<S: Write> Write for Interruptible<'_, S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.check()?;
        self.stream.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

fn failed(action: &str, error: &io::Error) -> Error {
    Error::from_io(action, "the snapshot", error)
}

fn wrong_way() -> Error {
    Error::rejected(Code::Internal, "a snapshot is either saved or restored")
}

fn abandoned() -> MachineError {
    MachineError::new("the node was closed, or its JavaScript environment ended, meanwhile")
}
