//! Resolves names without blocking the event loop.
//!
//! The system's resolver blocks, for seconds if a name server does not answer. So each name is
//! resolved on a thread of its own; the connector limits their number. Such a thread cannot be
//! stopped: when the transport is dropped, the thread ends once the resolver returns, and its
//! result is discarded.

use std::fmt::Display;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::mpsc::{Receiver, Sender, channel};

use super::sockets::Resolved;
use crate::options::address::parse;
use crate::os::process::with_signals_blocked;
use crate::os::thread::{self, STACK_BYTES_MIN};
use crate::types::error::{Code, Error, Result};

/// Resolves an address. Blocks. The result is never empty.
///
/// **Errors**: `AddressInvalid`; `ResourceExhausted`.
pub fn resolve(address: &str) -> Result<Vec<SocketAddr>> {
    if let Some(number) = parse(address)? {
        return Ok(vec![number]);
    }
    match address.to_socket_addrs() {
        Ok(found) => {
            let found: Vec<SocketAddr> = found.collect();
            if found.is_empty() {
                return Err(unresolved(address, &"the name has no address"));
            }
            Ok(found)
        }
        Err(error) => Err(Error::of_shortage(format!("cannot resolve {address}"), &error)
            .unwrap_or_else(|| unresolved(address, &error))),
    }
}

fn unresolved(address: &str, why: &dyn Display) -> Error {
    let message = format!("cannot resolve {address:?}: {why}; check the name and the name service");
    Error::rejected(Code::AddressInvalid, message)
}

/// Calls `done` on a new thread, or at once with the error if none can be started.
pub fn resolve_on_thread(address: &str, done: Box<dyn FnOnce(Result<Vec<SocketAddr>>) + Send>) {
    let (sender, receiver) = channel::<Box<dyn FnOnce(_) + Send>>();
    let name = address.to_string();
    let work = move || receiver.recv().map(|done| done(resolve(&name)));
    let builder = thread::builder("libraft-resolve", STACK_BYTES_MIN);
    match with_signals_blocked(|| builder.spawn(work)) {
        Ok(_) => {
            let _ = sender.send(done);
        }
        Err(error) => done(Err(Error::of_system("cannot start a resolver thread", &error))),
    }
}

/// Resolves names on short-lived threads.
pub struct Resolver {
    sender: Sender<Resolved>,
    receiver: Receiver<Resolved>,
}

impl Resolver {
    pub fn new() -> Resolver {
        let (sender, receiver) = channel();
        Resolver { sender, receiver }
    }

    /// Starts to resolve a name. If no thread can be started, that error is the result.
    pub fn start(&mut self, address: &str) {
        let sender = self.sender.clone();
        let name = address.to_string();
        // Sending fails if the transport was dropped in the meantime.
        resolve_on_thread(
            address,
            Box::new(move |result| {
                let _ = sender.send((name, result));
            }),
        );
    }

    /// The next result that has arrived, if any. Never blocks.
    pub fn next(&mut self) -> Option<Resolved> {
        self.receiver.try_recv().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_resolved_on_a_thread() {
        let mut resolver = Resolver::new();
        resolver.start("localhost:4242");
        let (address, result) = resolver.receiver.recv().unwrap();
        assert_eq!(address, "localhost:4242");
        assert!(result.unwrap().iter().all(|a| a.ip().is_loopback() && a.port() == 4242));
    }
}
