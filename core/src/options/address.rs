//! Addresses of nodes: `host:port` and `[ipv6]:port`.

use std::net::SocketAddr;

use crate::diagnostics::printable::is_unprintable;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::ADDRESS_BYTES_MAX;

/// The `listen_address` of a node that does not listen.
pub const NO_ADDRESS: &str = "none";

/// Parses a numeric address. Returns `None` if the host is a name, which must be resolved.
///
/// **Errors**: `AddressInvalid` if the address is malformed.
pub fn parse(address: &str) -> Result<Option<SocketAddr>> {
    if let Ok(number) = address.parse() {
        return Ok(Some(number));
    }
    let Some((host, port)) = address.rsplit_once(':') else {
        return Err(invalid(address, "it has no port"));
    };
    if port.parse::<u16>().is_err() {
        return Err(invalid(address, "its port is not a number from 0 to 65535"));
    }
    if host.is_empty() {
        return Err(invalid(address, "it has no host"));
    }
    if host.contains(is_unprintable) {
        return Err(invalid(address, "its host has control characters"));
    }
    if host.contains(':') || host.starts_with('[') {
        return Err(invalid(address, "an IPv6 address is written [address]:port"));
    }
    Ok(None)
}

/// Checks an address that peers are to dial; a name is not resolved.
///
/// **Errors**: `AddressInvalid`.
pub fn check_dialable(address: &str) -> Result<()> {
    check(address)?;
    if parse(address)?.is_some_and(|number| number.ip().is_unspecified()) {
        return Err(invalid(
            address,
            "it stands for all addresses of a host, and cannot be dialed",
        ));
    }
    match address.rsplit_once(':') {
        Some((_, port)) if port.parse() == Ok(0u16) => {
            Err(invalid(address, "port 0 cannot be dialed"))
        }
        _ => Ok(()),
    }
}

/// Checks an address to listen on. Unlike [`check_dialable`] it allows port 0, with which the
/// system chooses a port.
///
/// **Errors**: `AddressInvalid`.
pub fn check(address: &str) -> Result<()> {
    if address.len() > ADDRESS_BYTES_MAX {
        let message = format!(
            "an address of {} bytes is too long: at most {ADDRESS_BYTES_MAX} are allowed",
            address.len()
        );
        return Err(Error::rejected(Code::AddressInvalid, message));
    }
    parse(address).map(drop)
}

fn invalid(address: &str, why: &str) -> Error {
    let message =
        format!("the address {address:?} cannot be used: {why}; expected host:port or [ipv6]:port");
    Error::rejected(Code::AddressInvalid, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_parsed_and_names_are_distinguished() {
        assert_eq!(parse("127.0.0.1:80").unwrap(), Some("127.0.0.1:80".parse().unwrap()));
        assert_eq!(parse("[::1]:80").unwrap(), Some("[::1]:80".parse().unwrap()));
        assert_eq!(parse("localhost:80").unwrap(), None);
    }

    #[test]
    fn an_address_that_cannot_be_one_is_refused_with_the_reason() {
        for (bad, reason) in [
            ("localhost", "no port"),
            ("localhost:", "port is not a number"),
            ("localhost:65536", "port is not a number"),
            (":80", "no host"),
            ("a\u{1b}[2J:80", "control characters"),
            ("::1:80x", "port is not a number"),
            ("::1", "[address]:port"),
            ("[::1:80", "[address]:port"),
            ("", "no port"),
        ] {
            let error = parse(bad).unwrap_err();
            assert_eq!(error.code, Code::AddressInvalid);
            assert!(error.message.contains(reason), "{bad}: {error}");
        }
    }

    #[test]
    fn an_address_to_be_dialed_has_a_port_and_a_length_that_can_be() {
        for good in ["localhost:80", "10.0.0.1:1", "[::1]:65535"] {
            check_dialable(good).unwrap();
        }
        let long = format!("{}:1", "x".repeat(ADDRESS_BYTES_MAX - 1));
        for (bad, reason) in [
            ("localhost:0", "port 0"),
            ("x", "no port"),
            ("0.0.0.0:1", "all addresses"),
            ("[::]:1", "all addresses"),
            (&*long, "too long"),
        ] {
            let error = check_dialable(bad).unwrap_err();
            assert_eq!(error.code, Code::AddressInvalid);
            assert!(error.message.contains(reason), "{bad}: {error}");
        }
        check("127.0.0.1:0").unwrap();
    }
}
