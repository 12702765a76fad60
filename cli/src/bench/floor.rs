//! Measures the floor: what one replicated, durable write costs on this host without any consensus.
//!
//! A bare replicator overwrites as many blocks of an existing file as the payload fills, and syncs
//! them. Two peers (processes, over TCP) do the same with what it sends them. A write is done when
//! the replicator has synced it and one peer has answered. Like the library, all three write with
//! direct I/O, and spin briefly before they sleep.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use libraft::internals::disk::{BLOCK_BYTES, DirectWriter, Disk, File, FileSystem, OpenMode};

use super::histogram::Histogram;
use super::process::Process;
use crate::result::CliResult;

const SPIN: Duration = Duration::from_micros(200);
const FILE_BYTES: usize = 16 << 20;

/// The median time of one replicated write of `bytes`, in microseconds.
pub fn measure_p50_us(
    program: &Path,
    directory: &Path,
    bytes: usize,
    seconds: f64,
) -> CliResult<f64> {
    let mut blocks = Blocks::new(&directory.join("floor-0"), bytes)?;
    let bytes = bytes.to_string();
    let mut processes = Vec::new();
    let mut peers = Vec::new();
    for number in ["1", "2"] {
        let path = directory.join(format!("floor-{number}"));
        let path = path.to_str().ok_or("the directory's name is not UTF-8")?;
        let mut command = std::process::Command::new(program);
        command.args(["bench-floor-peer", path, &bytes]);
        let mut process = Process::start(command)?;
        let stream = TcpStream::connect(process.read_line()?)?;
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        peers.push(EchoPeer { stream, answered: 0 });
        processes.push(process);
    }
    let mut histogram = Histogram::default();
    let started = Instant::now();
    let warm_up = Duration::from_secs_f64(seconds / 4.0);
    let end = Duration::from_secs_f64(seconds) + warm_up;
    let mut number = 0;
    while started.elapsed() < end {
        let begun = Instant::now();
        replicate(&mut blocks, &mut peers, number)?;
        number += 1;
        if started.elapsed() > warm_up {
            histogram.record(begun.elapsed().as_nanos() as u64);
        }
    }
    drop(peers);
    for process in processes {
        process.finish()?;
    }
    Ok(histogram.quantile_us(0.5))
}

struct EchoPeer {
    stream: TcpStream,
    /// The number of answers received.
    answered: u64,
}

/// Performs write `number` locally and on the peers. Returns once it is durable locally
/// and on one peer.
fn replicate(blocks: &mut Blocks, peers: &mut [EchoPeer], number: u64) -> CliResult<()> {
    blocks.buffer.fill(number as u8);
    for peer in peers.iter_mut() {
        write_all(&mut peer.stream, &blocks.buffer)?;
    }
    blocks.write()?;
    let mut answers = [0; 256];
    loop {
        for peer in peers.iter_mut() {
            match peer.stream.read(&mut answers) {
                Ok(0) => return Err("a peer of the floor measurement is gone".into()),
                Ok(count) => peer.answered += count as u64,
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error.into()),
            }
        }
        if peers.iter().any(|peer| peer.answered > number) {
            return Ok(());
        }
        wait_readable(peers)?;
    }
}

/// Writes everything to a non-blocking socket. If its buffer is full, waits for it: the slower peer
/// may be many blocks behind.
fn write_all(stream: &mut TcpStream, mut bytes: &[u8]) -> CliResult<()> {
    while !bytes.is_empty() {
        match stream.write(bytes) {
            Ok(count) => bytes = &bytes[count..],
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {
                poll(&mut [poll_entry(stream, libc::POLLOUT)])?;
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn wait_readable(peers: &[EchoPeer]) -> CliResult<()> {
    let mut entries: Vec<libc::pollfd> =
        peers.iter().map(|peer| poll_entry(&peer.stream, libc::POLLIN)).collect();
    poll(&mut entries)
}

fn poll_entry(stream: &TcpStream, events: i16) -> libc::pollfd {
    use std::os::fd::AsRawFd;
    libc::pollfd { fd: stream.as_raw_fd(), events, revents: 0 }
}

fn poll(entries: &mut [libc::pollfd]) -> CliResult<()> {
    let mut poll_for = |timeout_ms| {
        // SAFETY: the pointer and the count describe the slice.
        unsafe { libc::poll(entries.as_mut_ptr(), entries.len() as libc::nfds_t, timeout_ms) }
    };
    let begun = Instant::now();
    while begun.elapsed() < SPIN {
        if poll_for(0) > 0 {
            return Ok(());
        }
        std::thread::yield_now();
    }
    let found = poll_for(10_000);
    match found {
        0 => Err("a peer of the floor measurement does not answer".into()),
        n if n < 0 => Err(std::io::Error::last_os_error().into()),
        _ => Ok(()),
    }
}

/// Runs a peer process: it writes and syncs everything it receives, and answers each
/// write with one byte.
pub fn run_peer(arguments: &[String]) -> CliResult<()> {
    let [path, bytes] = arguments else {
        return Err("bench-floor-peer needs a file and a number of bytes".into());
    };
    let mut blocks = Blocks::new(Path::new(path), bytes.parse()?)?;
    let listener = TcpListener::bind("127.0.0.1:0")?;
    println!("{}", listener.local_addr()?);
    let (mut stream, _) = listener.accept()?;
    stream.set_nodelay(true)?;
    while poll(&mut [poll_entry(&stream, libc::POLLIN)]).is_ok()
        && stream.read_exact(&mut blocks.buffer).is_ok()
    {
        blocks.write()?;
        if stream.write_all(&[1]).is_err() {
            break;
        }
    }
    Ok(())
}

/// A file whose blocks were all written in advance. Syncing an overwritten block then needs no
/// change of the file's metadata.
struct Blocks {
    file: Arc<dyn File>,
    writer: DirectWriter,
    /// The data of one write.
    buffer: Vec<u8>,
    position: usize,
}

impl Blocks {
    /// Creates the file for writes of `bytes`, rounded up to whole blocks.
    fn new(path: &Path, bytes: usize) -> CliResult<Blocks> {
        let (folder, name) = path.parent().zip(path.file_name()).ok_or("a file needs a name")?;
        let disk = FileSystem::new(folder.to_path_buf());
        let name = Path::new(name);
        let mode = if disk.exists(name)? { OpenMode::ReadWrite } else { OpenMode::CreateNew };
        let file = disk.open(name, mode)?;
        let mut writer = DirectWriter::default();
        writer.attach(&disk, name, &*file);
        let zeros = std::iter::repeat_n(&[0; BLOCK_BYTES][..], FILE_BYTES / BLOCK_BYTES);
        writer.write(&*file, zeros, FILE_BYTES, 0)?;
        file.sync()?;
        let buffer = vec![0; bytes.max(1).next_multiple_of(BLOCK_BYTES)];
        Ok(Blocks { file, writer, buffer, position: 0 })
    }

    /// Overwrites the next blocks with the buffer and syncs them. After the last block
    /// it wraps around.
    fn write(&mut self) -> CliResult<()> {
        if self.position + self.buffer.len() > FILE_BYTES {
            self.position = 0;
        }
        let pieces = std::iter::once(&self.buffer[..]);
        self.writer.write(&*self.file, pieces, self.buffer.len(), self.position as u64)?;
        self.position += self.buffer.len();
        Ok(self.file.sync()?)
    }
}
