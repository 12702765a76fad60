//! A client that sends any bytes, and reads only when it is told to. `docs/internals/formats.md`
//! has its frames. `core/tests/client_limits.rs` uses it too.

// Neither program uses all of it.
#![allow(dead_code)]

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::TcpStream;
use std::time::Duration;

use libraft::internals::control::{ControlAnswer, ControlRequest};
use libraft::internals::security::{Security, TlsStream};
use libraft::internals::stream::Stream;
use libraft::internals::wire::frame::{self, FrameKind};
use libraft::internals::wire::handshake::{HANDSHAKE_BYTES_MAX, decode_answer};
use libraft::internals::wire::{FrameReader, PROTOCOL_MAX};
use libraft::store::{KeyRange, Query};

pub const PART_BYTES: usize = 64 << 10;
/// The id of a node's last message, which is no answer.
const GO_AWAY: u64 = 0;
const HEADER_BYTES: usize = 13;
const TIMEOUT: Duration = Duration::from_secs(60);

pub struct RawClient {
    /// It keeps the connection open when the rest is dropped.
    pub socket: TcpStream,
    stream: TlsStream,
    unfinished: BTreeMap<u64, Vec<u8>>,
}

impl RawClient {
    pub fn connect(address: &str, security: &Security) -> RawClient {
        let client = RawClient::greet(address, security, &PROTOCOL_MAX.to_le_bytes());
        client.expect("the node welcomes the client")
    }

    /// Fails unless the node welcomes a hello with this body.
    pub fn greet(address: &str, security: &Security, hello: &[u8]) -> io::Result<RawClient> {
        let socket = TcpStream::connect(address)?;
        socket.set_nodelay(true)?;
        let mut stream = TlsStream::dialed(socket.try_clone()?.into(), security)?;
        stream.handshake(TIMEOUT)?;
        let mut client = RawClient { socket, stream, unfinished: BTreeMap::new() };
        client.write(&frame::encode(FrameKind::ClientHello, hello))?;
        let mut reader = FrameReader::new(HANDSHAKE_BYTES_MAX);
        loop {
            reader.buffer_with_room().extend_from_slice(&client.read(1)?);
            if let Some(answer) = reader.next_frame().map_err(io::Error::other)? {
                let answer = decode_answer(&answer).map_err(io::Error::other)?;
                return answer.map(|_| client).map_err(|it| io::Error::other(it.sentence));
            }
        }
    }

    pub fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            bytes = &bytes[self.stream.write(bytes, TIMEOUT)?..];
        }
        Ok(())
    }

    /// The next answer that is complete, and its id.
    pub fn answer(&mut self) -> io::Result<(u64, libraft::Result<ControlAnswer>)> {
        loop {
            let header = self.read(HEADER_BYTES)?;
            let id = u64::from_le_bytes(header[..8].try_into().expect("8 bytes"));
            let length = u32::from_le_bytes(header[8..12].try_into().expect("4 bytes"));
            let mut message = self.unfinished.remove(&id).unwrap_or_default();
            message.extend(self.read(length as usize)?);
            if header[12] == 0 {
                self.unfinished.insert(id, message);
            } else if id != GO_AWAY {
                return Ok((id, postcard::from_bytes(&message).expect("it is an answer")));
            }
        }
    }

    pub fn ask(&mut self, request: &[u8]) -> io::Result<libraft::Result<ControlAnswer>> {
        self.write(&frames(u64::MAX, request))?;
        Ok(self.answer()?.1)
    }

    fn read(&mut self, count: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; count];
        let mut filled = 0;
        while filled < count {
            match self.stream.read(&mut bytes[filled..], TIMEOUT)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                read => filled += read,
            }
        }
        Ok(bytes)
    }
}

pub fn frames(id: u64, mut message: &[u8]) -> Vec<u8> {
    let mut frames = Vec::new();
    loop {
        let part;
        (part, message) = message.split_at(message.len().min(PART_BYTES));
        frames.extend(frame_of(id, part, message.is_empty()));
        if message.is_empty() {
            return frames;
        }
    }
}

pub fn frame_of(id: u64, part: &[u8], is_last: bool) -> Vec<u8> {
    [&id.to_le_bytes()[..], &(part.len() as u32).to_le_bytes(), &[is_last.into()], part].concat()
}

macro_rules! encoded {
    ($value:expr) => {
        postcard::to_vec(&$value).expect("it can be encoded")
    };
}
#[allow(unused_imports)]
pub(crate) use encoded;

pub fn ping() -> Vec<u8> {
    encoded!(ControlRequest::Ping)
}

pub fn call(handler: &str, request: &[u8]) -> Vec<u8> {
    encoded!(ControlRequest::Call {
        handler: handler.to_string(),
        request: request.to_vec().into()
    })
}

/// The requests of a store are private, so these are tuples: the variant, its fields, a timeout.
pub mod store {
    use super::*;

    /// For the store of group 1.
    pub fn call(request: &[u8]) -> Vec<u8> {
        super::call("store-2/1", request)
    }

    pub fn write(command: &[u8], is_urgent: bool) -> Vec<u8> {
        encoded!((1_u32, command, if is_urgent { 2_u32 } else { 0 }, TIMEOUT))
    }

    pub fn range(range: KeyRange) -> Vec<u8> {
        encoded!((2_u32, Query::new(range), TIMEOUT))
    }

    /// Waits without end.
    pub fn changes(range: KeyRange, after: u64) -> Vec<u8> {
        encoded!((3_u32, range, (after, 0_u32), Duration::MAX, Duration::MAX))
    }

    /// Those that have only numbers.
    pub fn others() -> Vec<Vec<u8>> {
        let mut all = [0_u32, 6, 7, 8].map(|variant| encoded!((variant, TIMEOUT))).to_vec();
        all.push(encoded!((4_u32, 3_u32, u64::MAX, Duration::MAX)));
        all.push(encoded!((5_u32, 1_u64, Duration::ZERO)));
        all
    }
}
