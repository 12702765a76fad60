//! Calls from other processes to the program's control handlers: both ends of the connection.
//!
//! The client sends the request `call` NAME. The node answers with a frame that accepts or refuses
//! it. From then on both send frames, and answers may overtake each other. `docs/format.md` has the
//! bytes.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, BufReader, Read};
use std::net::Shutdown;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};

use super::client::send_request;
use crate::api::pending::Pending;
use crate::api::scheduler::Scheduler;
use crate::os::lock::{Condvar, Mutex};
use crate::os::stream::{is_transient, Stream};
use crate::runtime::{Callback, NodeHandle, System, Timers};
use crate::types::error::{Code, Error, Outcome, Result};

const HEADER_BYTES: usize = 16;
const REQUEST_BYTES_MAX: usize = 64 << 20;
const ANSWER_BYTES_MAX: usize = 2_000 << 20;
/// With this much unsent, a node reads no further requests, and a client refuses calls.
const UNSENT_BYTES_MAX: usize = 64 << 20;
/// An answer that is no longer than an error is sent even then.
const SMALL_ANSWER_BYTES: usize = 256;
/// A read or a write waits until the connection ends, in steps of this length.
const IO_STEP: Duration = Duration::from_secs(3600);
/// The id of the frame that answers `call`. Its bytes cannot begin a line of the other requests.
const ACCEPT_ID: u64 = 0;

/// A connection to a control handler of the node that has a data directory open, usually in another
/// process: see [`Node::add_control_handler`](crate::Node::add_control_handler). Dropping it closes
/// the connection.
///
/// **Threads**: calls may be made from any thread, and many may be in flight.
pub struct ControlClient(Arc<Caller>);

struct Caller {
    outbox: Arc<Outbox>,
    timers: Arc<Timers>,
    calls: Mutex<Calls>,
}

#[derive(Default)]
struct Calls {
    pending: BTreeMap<u64, Callback<Bytes>>,
    last_id: u64,
    /// `None` once the connection has ended.
    waiting_for_end: Option<Vec<Callback<()>>>,
}

impl ControlClient {
    /// Connects to the handler `name`. Blocks for at most `timeout`. Callbacks run on the threads
    /// of `scheduler`.
    ///
    /// **Errors**: `Unreachable` if no node answers in `directory`; `NotFound` if it has no such
    /// handler; `Busy` if it has 512 clients; `PermissionDenied`; `ResourceExhausted`; `Forked`.
    pub fn connect(
        scheduler: &Scheduler,
        directory: &Path,
        name: &str,
        timeout: Duration,
    ) -> Result<ControlClient> {
        let timers = scheduler.0.clone();
        timers.check_process()?;
        let sent = send_request(directory, &["call", name], timeout);
        let mut stream = sent.map_err(|error| match error.code {
            Code::PermissionDenied | Code::ResourceExhausted => error,
            _ => Error::rejected(Code::Unreachable, error.message),
        })?;
        let accepted = read_frame(&mut Input(&mut *stream, Some(timeout)), 1 << 16);
        let place = directory.display();
        let silent =
            |error| format!("the node in {place} has not accepted the connection: {error}");
        match accepted.map_err(|error| Error::rejected(Code::Unreachable, silent(error)))?.1 {
            Err(error) if error.code == Code::Closed => {
                let message = format!("the node in {place} is closing");
                return Err(Error::rejected(Code::Unreachable, message));
            }
            accepted => accepted?,
        };

        let outbox = Outbox::start(&*stream, &*timers.system)?;
        let calls = Calls { waiting_for_end: Some(Vec::new()), ..Calls::default() };
        let client = ControlClient(Arc::new(Caller { outbox, timers, calls: Mutex::new(calls) }));
        let caller = client.0.clone();
        let receive = Box::new(move || caller.receive(stream));
        client.0.timers.system.spawn("libraft-channel", receive).map(|()| client)
    }

    /// Sends a request of at most 64 MiB. The call has no timeout: it ends with the handler's
    /// answer, or with the connection.
    ///
    /// **Errors**: those of the handler; `Unreachable` if the connection has ended, with an unknown
    /// outcome if the call was in flight; `Busy` if the node does not read, or with an unknown
    /// outcome if 64 MiB of earlier answers are unread; `TooLarge`; `Forked`.
    pub fn call<'a>(&'a self, request: &'a [u8]) -> Pending<'a, Bytes> {
        Pending::new(move |callback| {
            let caller = &*self.0;
            caller.timers.check_process()?;
            if request.len() > REQUEST_BYTES_MAX {
                return Err(too_large("request", request.len(), REQUEST_BYTES_MAX));
            }
            let mut calls = caller.calls.lock();
            if calls.waiting_for_end.is_none() {
                return Err(Error::rejected(Code::Unreachable, CONNECTION_ENDED));
            }
            if caller.outbox.is_full() {
                let message = "the process that runs the node does not keep up: try again later";
                return Err(Error::rejected(Code::Busy, message));
            }
            calls.last_id += 1;
            let id = calls.last_id;
            calls.pending.insert(id, callback);
            caller.outbox.push(id, Ok(request));
            Ok(())
        })
    }

    /// Completes when the connection has ended: the node was closed, its process has ended, or
    /// [`ControlClient::close`] was called.
    pub fn closed(&self) -> Pending<'_, ()> {
        Pending::new(|callback| {
            self.0.timers.check_process()?;
            let mut calls = self.0.calls.lock();
            if let Some(waiting) = &mut calls.waiting_for_end {
                waiting.push(callback);
            } else {
                drop(calls);
                self.0.timers.complete(callback, Ok(()));
            }
            Ok(())
        })
    }

    /// Ends the connection. Calls in flight fail with an unknown outcome.
    pub fn close(&self) {
        // A child shares the connection with its parent.
        if !self.0.timers.is_forked() {
            self.0.outbox.close();
        }
    }
}

impl Drop for ControlClient {
    fn drop(&mut self) {
        self.close();
    }
}

impl fmt::Debug for ControlClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControlClient").finish_non_exhaustive()
    }
}

const CONNECTION_ENDED: &str = "the connection to the process that runs the node has ended";

impl Caller {
    fn receive(&self, mut stream: Box<dyn Stream>) {
        let mut input = BufReader::with_capacity(64 << 10, Input(&mut *stream, None));
        while let Ok((id, answer)) = read_frame(&mut input, ANSWER_BYTES_MAX) {
            let callback = self.calls.lock().pending.remove(&id);
            if let Some(callback) = callback {
                self.timers.complete(callback, answer);
            }
        }
        self.outbox.close();
        let Calls { pending, waiting_for_end, .. } = std::mem::take(&mut *self.calls.lock());
        for callback in waiting_for_end.into_iter().flatten() {
            self.timers.complete(callback, Ok(()));
        }
        for callback in pending.into_values() {
            self.timers
                .complete(callback, Err(Error::unknown(Code::Unreachable, CONNECTION_ENDED)));
        }
    }
}

/// Serves a client that has sent `call` NAME, on threads of its own.
pub(super) fn accept(node: &Arc<NodeHandle>, stream: &mut dyn Stream, name: &str) {
    let started = stream.try_clone().map_err(unkept).and_then(|stream| {
        let (serving, name) = (node.clone(), name.to_string());
        let body = move || {
            let mut stream = stream;
            if let Err(error) = serve(&serving, &mut *stream, &name) {
                refuse(&mut *stream, &error);
            }
        };
        node.system.spawn("libraft-channel", Box::new(body))
    });
    if let Err(error) = started {
        refuse(stream, &error);
    }
}

fn refuse(stream: &mut dyn Stream, error: &Error) {
    let mut frame = Vec::new();
    write_frame(&mut frame, ACCEPT_ID, Err(error));
    // A client that has disconnected does not need it.
    let _ = write_all(stream, &frame);
}

/// Returns an error only if nothing was sent.
fn serve(node: &NodeHandle, stream: &mut dyn Stream, name: &str) -> Result<()> {
    // A closing node shuts down the connection.
    let _guard = node.connections.hold(stream)?;
    let _slot = node.request_slots.take_for_channel()?;
    node.handlers.control(name)?;
    let outbox = Outbox::start(stream, &*node.system)?;
    outbox.push(ACCEPT_ID, Ok(&[]));
    let mut input = BufReader::with_capacity(64 << 10, Input(stream, None));
    while let Ok((id, Ok(request))) = read_frame(&mut input, REQUEST_BYTES_MAX) {
        let Ok(handler) = node.handlers.control(name) else { break };
        let answering = outbox.clone();
        let callback = Callback::quick(move |answer| answering.answer(id, answer));
        let call = std::panic::AssertUnwindSafe(|| handler(request, callback));
        match std::panic::catch_unwind(call) {
            Ok(Ok(())) => {}
            Ok(Err(error)) => outbox.answer(id, Err(error)),
            Err(_) => {
                outbox.answer(id, Err(Error::unknown(Code::Panicked, "the handler panicked")))
            }
        }
        outbox.wait_for_room();
    }
    outbox.close();
    Ok(())
}

/// The frames that one end has yet to send, and the thread that sends them. Frames are added on the
/// event loop, which must not wait for a socket.
struct Outbox {
    state: Mutex<Unsent>,
    changed: Condvar,
}

struct Unsent {
    bytes: Vec<u8>,
    /// Shuts down the connection. `None` afterwards.
    stream: Option<Box<dyn Stream>>,
}

impl Outbox {
    fn start(stream: &dyn Stream, system: &dyn System) -> Result<Arc<Outbox>> {
        let (mut output, stream) = (stream.try_clone().map_err(unkept)?, stream.try_clone());
        let state = Unsent { bytes: Vec::new(), stream: Some(stream.map_err(unkept)?) };
        let outbox = Arc::new(Outbox { state: Mutex::new(state), changed: Condvar::new() });
        let sending = outbox.clone();
        let send = move || {
            while sending.take().is_some_and(|bytes| write_all(&mut *output, &bytes).is_ok()) {}
            sending.close();
        };
        system.spawn("libraft-channel", Box::new(send)).map(|()| outbox)
    }

    fn answer(&self, id: u64, answer: Result<Bytes>) {
        match answer {
            Ok(bytes) if bytes.len() > ANSWER_BYTES_MAX => {
                let error = too_large("answer", bytes.len(), ANSWER_BYTES_MAX);
                self.push(id, Err(&Error { outcome: Outcome::Unknown, ..error }))
            }
            // Any number of requests may have been read before the first answer was ready.
            Ok(bytes) if bytes.len() > SMALL_ANSWER_BYTES && self.is_full() => {
                let message = "the answer was discarded, because earlier ones have not been read";
                self.push(id, Err(&Error::unknown(Code::Busy, message)))
            }
            answer => self.push(id, answer.as_deref()),
        }
    }

    fn push(&self, id: u64, content: Result<&[u8], &Error>) {
        let mut state = self.state.lock();
        if state.stream.is_some() {
            if state.bytes.is_empty() {
                self.changed.notify_all();
            }
            write_frame(&mut state.bytes, id, content);
        }
    }

    fn take(&self) -> Option<Vec<u8>> {
        let mut state = self.state.lock();
        while state.stream.is_some() && state.bytes.is_empty() {
            state = self.changed.wait(state);
        }
        if state.bytes.len() >= UNSENT_BYTES_MAX {
            self.changed.notify_all();
        }
        state.stream.is_some().then(|| std::mem::take(&mut state.bytes))
    }

    fn is_full(&self) -> bool {
        self.state.lock().bytes.len() >= UNSENT_BYTES_MAX
    }

    fn wait_for_room(&self) {
        let mut state = self.state.lock();
        while state.bytes.len() >= UNSENT_BYTES_MAX {
            state = self.changed.wait(state);
        }
    }

    fn close(&self) {
        let mut state = self.state.lock();
        state.bytes = Vec::new();
        if let Some(stream) = state.stream.take() {
            // The other end may have closed it already.
            let _ = stream.shut_down(Shutdown::Both);
        }
        self.changed.notify_all();
    }
}

/// Reads a stream, with a timeout for each read or without any.
struct Input<'a>(&'a mut dyn Stream, Option<Duration>);

impl Read for Input<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.0.read(buffer, self.1.unwrap_or(IO_STEP)) {
                Err(error) if is_transient(&error) && self.1.is_none() => {}
                read => return read,
            }
        }
    }
}

fn write_all(stream: &mut dyn Stream, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        match stream.write(bytes, IO_STEP) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(count) => bytes = &bytes[count..],
            Err(error) if is_transient(&error) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn write_frame(out: &mut Vec<u8>, id: u64, content: Result<&[u8], &Error>) {
    let (code, outcome, body) = match content {
        Ok(body) => (0, Outcome::Applied, body),
        Err(error) => (error.code.number(), error.outcome, error.message.as_bytes()),
    };
    out.put_u64_le(id);
    out.put_u16_le(code as u16);
    out.put_u16_le(outcome as u16);
    out.put_u32_le(body.len() as u32);
    out.put_slice(body);
}

fn read_frame(input: &mut impl Read, bytes_max: usize) -> io::Result<(u64, Result<Bytes>)> {
    let mut header = [0; HEADER_BYTES];
    input.read_exact(&mut header)?;
    let mut header = &header[..];
    let (id, code, outcome) = (header.get_u64_le(), header.get_u16_le(), header.get_u16_le());
    let length = header.get_u32_le() as usize;
    if length > bytes_max {
        return Err(io::Error::other(
            "it does not send frames, perhaps because its libraft is older",
        ));
    }
    // Memory is allocated as the frame arrives, not when its length is announced.
    let mut body = Vec::with_capacity(length.min(1 << 20));
    if input.take(length as u64).read_to_end(&mut body)? < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    if code == 0 {
        return Ok((id, Ok(body.into())));
    }
    let code = Code::from_number(code.into()).unwrap_or(Code::Internal);
    let error = if outcome == Outcome::Rejected as u16 { Error::rejected } else { Error::unknown };
    Ok((id, Err(error(code, String::from_utf8_lossy(&body)))))
}

fn too_large(what: &str, bytes: usize, bytes_max: usize) -> Error {
    let message =
        format!("the {what} has {bytes} bytes, and the control socket carries {bytes_max}");
    Error::rejected(Code::TooLarge, message)
}

fn unkept(error: io::Error) -> Error {
    Error::of_system("a connection could not be kept", &error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::fork::CloseOnFork;

    #[test]
    fn the_answers_for_a_process_that_reads_none_take_bounded_memory() {
        let socket = CloseOnFork::adopt(crate::os::socket::pair().unwrap().0);
        let stream = crate::os::stream::of_socket(socket);
        let state = Mutex::new(Unsent { bytes: Vec::new(), stream: Some(stream) });
        let outbox = Outbox { state, changed: Condvar::new() };
        let large = Bytes::from(vec![7; UNSENT_BYTES_MAX / 2]);
        (1..=3).for_each(|id| outbox.answer(id, Ok(large.clone())));
        outbox.answer(4, Ok(Bytes::from("small")));

        let mut sent = &outbox.take().unwrap()[..];
        let lengths = [(); 4].map(|()| {
            let (_, answer) = read_frame(&mut sent, usize::MAX).unwrap();
            answer.map(|bytes| bytes.len()).map_err(|error| (error.code, error.outcome))
        });
        let discarded = Err((Code::Busy, Outcome::Unknown));
        assert_eq!(lengths, [Ok(large.len()), Ok(large.len()), discarded, Ok(5)]);
    }
}
