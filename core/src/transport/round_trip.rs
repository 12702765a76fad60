//! Round-trip times to peers, as the OS measures them for each connection.

use std::time::Duration;

use super::connection::{Connection, Phase};
use super::Transport;
use crate::types::ids::NodeId;

impl Transport {
    /// The current round-trip time to each connected peer. Empty if the OS does not report it.
    pub fn round_trips(&self) -> Vec<(NodeId, Duration)> {
        let connections = self.slots.iter().flatten().map(|connection| &**connection);
        let of_peer = |connection: &Connection| match connection.phase {
            Phase::Sending { peer } => Some((peer.node_id, round_trip(&connection.stream)?)),
            _ => None,
        };
        connections.filter_map(of_peer).collect()
    }
}

#[cfg(target_os = "linux")]
fn round_trip(stream: &mio::net::TcpStream) -> Option<Duration> {
    use std::os::fd::AsRawFd;
    let mut found = std::mem::MaybeUninit::<libc::tcp_info>::zeroed();
    let mut length = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: `found` is valid for writing `length` bytes, and the socket is open as long as
    // `stream` is borrowed.
    let failed = unsafe {
        libc::getsockopt(
            stream.as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_INFO,
            found.as_mut_ptr().cast(),
            &mut length,
        )
    } != 0;
    if failed {
        return None;
    }
    // SAFETY: the struct has only integers, and each is either filled in or 0.
    let found = unsafe { found.assume_init() };
    Some(Duration::from_micros(u64::from(found.tcpi_rtt)))
}

#[cfg(not(target_os = "linux"))]
fn round_trip(_stream: &mio::net::TcpStream) -> Option<Duration> {
    None
}
