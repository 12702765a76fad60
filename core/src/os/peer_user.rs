//! Asks the kernel which user owns the other end of a TCP connection on loopback. Only Linux tells,
//! through `sock_diag`, which answers at once from its hash table of sockets.

use std::io;
use std::net::SocketAddr;

#[cfg(target_os = "linux")]
pub use linux::PeerUsers;

/// Who owns the other end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerUser {
    /// The user of this process, or root.
    Trusted,
    /// The user with this id.
    Other(u32),
    /// No process here holds it: it was closed, or its address was translated.
    Absent,
    /// The system cannot tell.
    Unknown,
}

#[cfg(not(target_os = "linux"))]
pub struct PeerUsers;

#[cfg(not(target_os = "linux"))]
impl PeerUsers {
    pub fn open(_listener: SocketAddr) -> io::Result<PeerUsers> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn of(&mut self, _remote: SocketAddr) -> io::Result<PeerUser> {
        Ok(PeerUser::Unknown)
    }
}

#[cfg(target_os = "linux")]
mod linux {
    use std::io::Read;
    use std::net::IpAddr;

    use bytes::{Buf, BufMut};
    use socket2::{Socket, Type};

    use super::*;
    use crate::os::fork::CloseOnFork;

    const SOCK_DIAG_BY_FAMILY: u16 = 20;
    const REQUEST_BYTES: u32 = 72;
    const ESTABLISHED: u8 = 1;
    const LOOPBACK_INTERFACE: u32 = 1;
    /// What a user namespace shows for every user that it does not map.
    const OVERFLOW_USER: u32 = 65534;

    /// Tells the users that connect to one listener. It keeps its descriptor, so that a shortage of
    /// those lets nobody in.
    pub struct PeerUsers {
        kernel: CloseOnFork<Socket>,
        listener: SocketAddr,
        has_unmapped_users: bool,
    }

    impl PeerUsers {
        /// **Errors**: the kernel cannot be asked, as in a sandbox without netlink.
        pub fn open(listener: SocketAddr) -> io::Result<PeerUsers> {
            let protocol = Some(libc::NETLINK_SOCK_DIAG.into());
            let create =
                || Socket::new(libc::AF_NETLINK.into(), Type::DGRAM.nonblocking(), protocol);
            let kernel = CloseOnFork::create(create)?;
            let map = std::fs::read_to_string("/proc/self/uid_map");
            let has_unmapped_users = map.is_ok_and(|map| !map.contains(&u32::MAX.to_string()));
            let mut users = PeerUsers { kernel, listener, has_unmapped_users };
            // A kernel without `tcp_diag` answers as if no socket existed, not even the listener.
            users.owner(listener).map(|_| users)
        }

        /// Never blocks.
        pub fn of(&mut self, remote: SocketAddr) -> io::Result<PeerUser> {
            match self.owner(remote) {
                Ok(Some(owner)) => Ok(self.classify(owner, rustix::process::geteuid().as_raw())),
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                _ => Ok(PeerUser::Absent),
            }
        }

        fn classify(&self, owner: u32, own: u32) -> PeerUser {
            if owner != own && owner != 0 {
                PeerUser::Other(owner)
            } else if owner == OVERFLOW_USER && self.has_unmapped_users {
                PeerUser::Unknown
            } else {
                PeerUser::Trusted
            }
        }

        /// The owner of the socket at `address`; `None` unless it is connected to the listener.
        fn owner(&mut self, address: SocketAddr) -> io::Result<Option<u32>> {
            // A `nlmsghdr` of 16 bytes, and an `inet_diag_msg` or a negative error number.
            let mut answer = [0; 88];
            // The answer to a question whose read has failed must not pass for this one's.
            match self.kernel.read(&mut answer) {
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
                _ => {}
            }
            self.kernel.send(&request(address, self.listener))?;
            let length = self.kernel.read(&mut answer)?;
            if length < answer.len() || (&answer[4..]).get_u16_ne() != SOCK_DIAG_BY_FAMILY {
                return Err(io::Error::from_raw_os_error(-(&answer[16..]).get_i32_ne()));
            }
            let state = answer[17];
            let owner = (&answer[80..]).get_u32_ne();
            let inode = (&answer[84..]).get_u32_ne();
            // A closed socket has no inode, and may seem to be root's. If no connection matches,
            // the kernel answers with a listener on that port.
            Ok((state == ESTABLISHED && inode != 0).then_some(owner))
        }
    }

    /// A `nlmsghdr` and an `inet_diag_req_v2` for one socket: see `sock_diag(7)`.
    fn request(source: SocketAddr, destination: SocketAddr) -> Vec<u8> {
        let family = if source.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
        let mut request = Vec::new();
        request.put_u32_ne(REQUEST_BYTES);
        request.put_u16_ne(SOCK_DIAG_BY_FAMILY);
        request.put_u16_ne(libc::NLM_F_REQUEST as u16);
        request.put_bytes(0, 8); // No sequence number, and no sender.
        request.put_slice(&[family as u8, libc::IPPROTO_TCP as u8, 0, 0]);
        request.put_u32_ne(u32::MAX); // Any state.
        request.put_u16(source.port());
        request.put_u16(destination.port());
        for address in [source, destination] {
            match address.ip() {
                IpAddr::V4(ip) => request.extend(ip.octets().into_iter().chain([0; 12])),
                IpAddr::V6(ip) => request.extend(ip.octets()),
            }
        }
        request.put_u32_ne(LOOPBACK_INTERFACE);
        request.put_u64(u64::MAX); // Any cookie.
        request
    }

    #[cfg(test)]
    mod tests {
        use std::net::{TcpListener, TcpStream};

        use super::*;

        #[test]
        fn a_connection_has_its_owner_until_it_is_closed() {
            // A host may lack IPv6.
            let ipv6 = TcpListener::bind("[::1]:0");
            for listener in [TcpListener::bind("127.0.0.1:0").unwrap()].into_iter().chain(ipv6) {
                let mut users = PeerUsers::open(listener.local_addr().unwrap()).unwrap();
                let client = TcpStream::connect(users.listener).unwrap();
                let (mut accepted, remote) = listener.accept().unwrap();
                let own = rustix::process::geteuid().as_raw();
                let unread = request(users.listener, users.listener);
                users.kernel.send(&unread).unwrap();
                assert_eq!(users.owner(remote).unwrap(), Some(own));
                drop(client);
                assert_eq!(accepted.read(&mut [0]).unwrap(), 0);
                assert_eq!(users.of(remote).unwrap(), PeerUser::Absent);
                assert_eq!(
                    users.of(users.listener).unwrap(),
                    PeerUser::Absent,
                    "a listener is no peer"
                );
            }
        }

        #[test]
        fn only_the_own_user_and_root_are_trusted() {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let mut users = PeerUsers::open(listener.local_addr().unwrap()).unwrap();
            users.has_unmapped_users = false;
            assert_eq!(users.classify(1000, 1000), PeerUser::Trusted);
            assert_eq!(users.classify(0, 1000), PeerUser::Trusted);
            assert_eq!(users.classify(1001, 1000), PeerUser::Other(1001));
            assert_eq!(users.classify(1000, 0), PeerUser::Other(1000));
            assert_eq!(users.classify(65534, 65534), PeerUser::Trusted);
            users.has_unmapped_users = true;
            assert_eq!(users.classify(65534, 0), PeerUser::Other(65534));
            assert_eq!(users.classify(65534, 65534), PeerUser::Unknown);
        }
    }
}
