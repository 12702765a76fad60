//! Accepts connections.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};

use super::connection::{Connection, ConnectionPhase};
use super::{Inbound, Socket, SuppliedSocket, Transport};
use crate::os::peer_user::PeerUser;
use crate::types::error::{Code, Error};
use crate::wire::Refuse;
use crate::wire::handshake::HANDSHAKE_BYTES_MAX;

/// Limit on accepted connections that await the peer's hello. Beyond it, one is evicted: see
/// [`Transport::eviction_candidate`].
pub const HANDSHAKES_MAX: usize = 128;
/// This many of the newest silent connections are not preferred for eviction: a real peer's first
/// bytes may still be in flight.
const SILENT_SPARED: usize = HANDSHAKES_MAX / 4;
/// Limit on open accepted connections.
pub const ACCEPTED_MAX: usize = 1024;
/// How many connections are accepted before other work gets its turn.
const ACCEPT_ROUND: usize = 32;
/// How many accepted TLS handshakes are read before other work gets its turn. Each may cost a key
/// exchange and a signature, which anyone can ask for.
pub(super) const HANDSHAKE_ROUND: usize = 8;
/// How long to wait after `accept` failed, typically for lack of file descriptors or memory.
const ACCEPT_AGAIN_MS: u64 = 100;

impl Transport {
    /// Reads from the handshakes that have waited longest.
    pub(super) fn continue_handshakes(&mut self, inbound: &mut Vec<Inbound>) {
        for _ in 0..HANDSHAKE_ROUND {
            let Some(slot) = self.unread_handshakes.pop_front() else { return };
            self.read_round(slot, inbound);
        }
    }

    /// Accepts waiting connections: at most [`ACCEPT_ROUND`] at a time, and fewer while handshakes
    /// wait, since a burst of clients would otherwise evict its own.
    pub(super) fn accept_some(&mut self) {
        self.accept_more = false;
        self.accept_failure = None;
        for _ in 0..ACCEPT_ROUND.saturating_sub(self.unread_handshakes.len()).max(1) {
            match self.sockets.accept() {
                Ok((socket, remote)) => drop(self.accepted(socket, remote)),
                Err(error) => match error.kind() {
                    io::ErrorKind::WouldBlock => return,
                    io::ErrorKind::Interrupted | io::ErrorKind::ConnectionAborted => {}
                    _ => {
                        if self.log_limit.allows(self.now_ms, &error.to_string()) {
                            tracing::warn!(%error, "cannot accept connections for now");
                        }
                        let what = "cannot accept connections";
                        self.accept_failure = Some(Error::of_system(what, &error));
                        self.accept_again_ms = Some(self.now_ms + ACCEPT_AGAIN_MS);
                        return;
                    }
                },
            }
        }
        self.accept_more = true;
    }

    /// Why sockets cannot be polled or accepted at present.
    pub fn shortage(&self) -> Option<&Error> {
        self.sockets.wait_failure().or(self.accept_failure.as_ref())
    }

    /// Takes over a socket that the program has accepted, under the same limits as any other.
    pub fn accept_supplied(&mut self, socket: SuppliedSocket) {
        let remote = socket.remote();
        let slot = match self.sockets.adopt(socket) {
            Ok(socket) => self.accepted(socket, remote),
            Err(error) => return self.refused(remote, &error.to_string()),
        };
        // No event announces the bytes that the program has already read.
        if let Some(connection) = slot.and_then(|slot| self.slots[slot].as_mut()) {
            connection.unread = true;
            self.unread.extend(slot);
        }
    }

    /// Returns the slot of the connection, unless it is refused.
    fn accepted(&mut self, socket: Box<dyn Socket>, remote: SocketAddr) -> Option<usize> {
        let mut handshakes = 0;
        let mut accepted = 0;
        for connection in self.slots.iter().flatten() {
            accepted += usize::from(connection.phase.dialed().is_none());
            handshakes += usize::from(connection.phase == ConnectionPhase::AwaitingHello);
        }
        if handshakes >= HANDSHAKES_MAX {
            if let Some(dropped) = self.eviction_candidate().and_then(|slot| self.remove(slot)) {
                let why = "too many connections that have not sent a handshake";
                self.refused(dropped.remote, why);
            }
        } else if accepted >= ACCEPTED_MAX {
            self.refused(remote, "too many connections");
            return None;
        }
        let mut connection =
            Connection::new(socket, remote, ConnectionPhase::AwaitingHello, HANDSHAKE_BYTES_MAX);
        if let Some(security) = &self.options.security {
            // Read the generation first: if the credentials change in between, the session counts
            // as stale.
            let generation = security.generation();
            let session = security.accepted();
            let session = session.map_err(|error| self.refused(remote, &error.to_string())).ok()?;
            connection.begin_session(session, generation);
        }
        let inserted =
            connection.socket.configure(self.dead_after()).and_then(|()| self.insert(connection));
        inserted.map_err(|error| self.refused(remote, &error.to_string())).ok()
    }

    /// Picks the handshake to evict in a flood: the oldest silent one of the host with the most
    /// handshakes. A distant member needs a round trip to complete its handshake, but its first
    /// bytes arrive right after it connects.
    fn eviction_candidate(&self) -> Option<usize> {
        let mut by_host: BTreeMap<IpAddr, Vec<(usize, &Connection)>> = BTreeMap::new();
        for (slot, connection) in self.slots.iter().enumerate() {
            if let Some(waiting) =
                connection.as_deref().filter(|c| c.phase == ConnectionPhase::AwaitingHello)
            {
                by_host.entry(waiting.remote.ip()).or_default().push((slot, waiting));
            }
        }
        let most = by_host.values().map(Vec::len).max()?;
        let mut candidates: Vec<_> =
            by_host.into_values().filter(|all| all.len() == most).flatten().collect();
        candidates.sort_by_key(|(_, connection)| connection.serial);
        let unheard = || candidates.iter().filter(|(_, connection)| connection.received_bytes == 0);
        let older = unheard().count().saturating_sub(SILENT_SPARED);
        // Data may have arrived without having been read yet.
        let silent = unheard().take(older).find(|(_, connection)| !connection.socket.has_input());
        silent.or(candidates.first()).map(|(slot, _)| *slot)
    }

    /// Without credentials, only the node's own user and root get in.
    pub(super) fn check_user(&mut self, remote: SocketAddr) -> Result<(), Refuse> {
        if !self.options.is_for_own_user() {
            return Ok(());
        }
        let node = self.options.identity.node_id;
        let user = self.sockets.peer_user(remote).map_err(|error| {
            Refuse::new(Code::Busy, format!("node {node} cannot ask who connects for now: {error}"))
        })?;
        let who = match user {
            PeerUser::Trusted => return Ok(()),
            PeerUser::Unknown => {
                if !std::mem::replace(&mut self.has_warned_of_users, true) {
                    tracing::warn!(
                        node,
                        "this system cannot tell which user connects, so every user of the host can read and change the data: set `cluster_key`"
                    );
                }
                return Ok(());
            }
            PeerUser::Other(user_id) => format!("user {user_id}"),
            PeerUser::Absent => "no process that the node can find".to_string(),
        };
        let why = format!(
            "node {node} has no key, so it admits only its own user and root, and this connection \
             belongs to {who}: connect as the node's user, or give the nodes a `cluster_key` and \
             each client a client key. `insecure_transport` on the node admits everybody"
        );
        // A client that has given up is no news.
        if user != PeerUser::Absent {
            self.refused(remote, &why);
        }
        Err(Refuse::new(Code::PermissionDenied, why))
    }

    /// Counts a refused connection and logs the reason.
    pub(super) fn refused(&mut self, remote: SocketAddr, why: &str) {
        self.status.refused_connections += 1;
        #[cfg(test)]
        self.refusals.push(why.to_string());
        if self.refusal_log_limit.allows(self.now_ms, why) {
            tracing::warn!(%remote, why, "refused a connection");
        }
    }
}
