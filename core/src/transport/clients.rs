//! The handshake of a client. Its connection then leaves the event loop, for the control protocol.

use std::sync::Arc;

use super::Transport;
use super::connection::Connection;
use crate::types::client::{ClientIdentity, ClientRole};
use crate::types::error::Code;
use crate::wire::{PROTOCOL_MAX, PROTOCOL_MIN, Refuse, Welcome};

/// The places beyond `clients_max`, which only the key of an admin gets.
const ADMIN_PLACES: usize = 64;

/// Counts as one of the node's clients until it is dropped.
#[derive(Debug)]
pub struct AdmittedClient {
    pub identity: ClientIdentity,
    pub counted: Arc<()>,
}

impl Transport {
    pub(super) fn connected_clients(&self) -> usize {
        // The transport holds one reference itself.
        Arc::strong_count(&self.clients) - 1
    }

    /// Decides on a client that speaks this version of the protocol.
    pub(super) fn admit_client(
        &self,
        connection: &Connection,
        protocol: u32,
    ) -> Result<(Welcome, AdmittedClient), Refuse> {
        let node_id = self.options.identity.node_id;
        let refuse = |code, why: &str| Refuse::new(code, format!("node {node_id} {why}"));
        let identity = match (&self.options.security, &connection.session) {
            // The stream checks the certificate again before it passes on any request.
            (Some(security), Some(session)) => security.client(session),
            _ if self.authenticates() && !connection.socket.is_of_client() => None,
            _ => Some(ClientIdentity::anonymous()),
        };
        let identity = identity.ok_or_else(|| {
            refuse(Code::PermissionDenied, "takes no node's certificate for a client's")
        })?;
        let count = self.connected_clients();
        let count_max = self.options.clients_max;
        let is_proven_admin = identity.role == ClientRole::Admin && self.authenticates();
        let places = if is_proven_admin { count_max + ADMIN_PLACES } else { count_max };
        if count_max == 0 {
            Err(refuse(Code::PermissionDenied, "serves no clients: set its option `clients_max`"))
        } else if count >= places {
            Err(refuse(
                Code::Busy,
                &format!("has {count} clients, and its `clients_max` is {count_max}"),
            ))
        } else if protocol < PROTOCOL_MIN {
            Err(refuse(Code::HandshakeRefused, "needs a client with a newer libraft"))
        } else {
            let welcome =
                Welcome { protocol: protocol.min(PROTOCOL_MAX), peer_info: self.peer_info() };
            Ok((welcome, AdmittedClient { identity, counted: self.clients.clone() }))
        }
    }
}
