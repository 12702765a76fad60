//! An HTTP server for probes and scrapes: one request on each connection, and one thread for all.
//!
//! It never waits for a client, and limits the number, the size and the age of connections. The
//! servers that need no async runtime give each client a thread, and have no such limits.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes};
use mio::net::{TcpListener, TcpStream};
use mio::{Events, Interest, Poll, Token};

const CONNECTIONS_MAX: usize = 64;
const REQUEST_BYTES_MAX: usize = 16 << 10;
const HEADERS_MAX: usize = 100;
/// For the request and its response together.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// How often it looks for old connections, and retries an `accept` that has failed.
const TICK: Duration = Duration::from_secs(1);
const LISTENER: Token = Token(0);

/// A status such as `200 OK`, and a plain text.
pub type Response = (&'static str, String);

pub struct HttpServer {
    listener: TcpListener,
    poll: Poll,
    /// Tokens grow, so the oldest comes first.
    connections: BTreeMap<Token, Connection>,
    last_token: Token,
}

struct Connection {
    stream: TcpStream,
    host: IpAddr,
    deadline: Instant,
    request: Vec<u8>,
    /// What remains to be sent, once the request is complete.
    response: Option<Bytes>,
}

impl HttpServer {
    pub fn bind(address: &str) -> io::Result<HttpServer> {
        let listener = std::net::TcpListener::bind(address)?;
        listener.set_nonblocking(true)?;
        let mut listener = TcpListener::from_std(listener);
        let poll = Poll::new()?;
        poll.registry().register(&mut listener, LISTENER, Interest::READABLE)?;
        Ok(HttpServer { listener, poll, connections: BTreeMap::new(), last_token: LISTENER })
    }

    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Serves until the process ends. `page` gets a path, and delays all clients while it runs.
    pub fn run(mut self, page: impl Fn(&str) -> Response) {
        let mut events = Events::with_capacity(CONNECTIONS_MAX + 1);
        loop {
            // Only one in a turn, so that a flood of connections cannot starve the open ones.
            let timeout = if self.accept().is_ok() { Duration::ZERO } else { TICK };
            // It fails only if it is interrupted, and then has no events.
            let _ = self.poll.poll(&mut events, Some(timeout));
            for event in &events {
                let Some(connection) = self.connections.get_mut(&event.token()) else { continue };
                let result = connection.advance(&page);
                if !result.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
                    self.connections.remove(&event.token());
                }
            }
            let now = Instant::now();
            self.connections.retain(|_, connection| now < connection.deadline);
        }
    }

    fn accept(&mut self) -> io::Result<()> {
        let (mut stream, peer) = self.listener.accept()?;
        if self.connections.len() == CONNECTIONS_MAX {
            self.evict();
        }
        self.last_token.0 += 1;
        let interest = Interest::READABLE | Interest::WRITABLE;
        self.poll.registry().register(&mut stream, self.last_token, interest)?;
        let deadline = Instant::now() + CONNECTION_TIMEOUT;
        let connection =
            Connection { stream, host: peer.ip(), deadline, request: Vec::new(), response: None };
        self.connections.insert(self.last_token, connection);
        Ok(())
    }

    /// Closes the oldest connection of the host that has the most, so a flood displaces itself.
    fn evict(&mut self) {
        let count = |host| self.connections.values().filter(|it| it.host == host).count();
        let oldest = self.connections.iter().min_by_key(|(_, it)| Reverse(count(it.host)));
        if let Some((&token, _)) = oldest {
            self.connections.remove(&token);
        }
    }
}

impl Connection {
    /// Reads and writes what it can. Any result but `WouldBlock` ends the connection.
    fn advance(&mut self, page: &impl Fn(&str) -> Response) -> io::Result<()> {
        loop {
            let count = if let Some(response) = &mut self.response {
                let count = self.stream.write(response)?;
                response.advance(count);
                if response.is_empty() {
                    return Ok(());
                }
                count
            } else {
                let mut part = [0; 4096];
                let count = self.stream.read(&mut part)?;
                self.request.extend(&part[..count]);
                self.response = respond(&self.request, page);
                count
            };
            if count == 0 {
                return Ok(());
            }
        }
    }
}

/// `None` while the request is incomplete.
fn respond(received: &[u8], page: &impl Fn(&str) -> Response) -> Option<Bytes> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut request = httparse::Request::new(&mut headers);
    let (status, text) = match (request.parse(received), request.method) {
        (Ok(httparse::Status::Partial), _) if received.len() < REQUEST_BYTES_MAX => return None,
        (Ok(httparse::Status::Complete(_)), Some("GET" | "HEAD")) => {
            page(request.path?.split('?').next()?)
        }
        _ => ("400 Bad Request", "send a short GET or HEAD request\n".to_string()),
    };
    let length = text.len();
    let body = if request.method == Some("HEAD") { "" } else { &text };
    // Prometheus wants the version of its format, and other clients ignore it.
    let response = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\n\
         Content-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    );
    Some(response.into())
}
