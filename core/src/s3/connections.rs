//! The pool of connections to an S3 server, and their timeouts.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ureq::config::Config;
use ureq::http::Uri;
use ureq::tls::{Certificate, TlsConfig};
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, DefaultConnector, NextTimeout, Transport,
};
use ureq::{Agent, Error};

use super::settings::invalid;
use crate::os::lock::Mutex;
use crate::os::roots;
use crate::types::cancellation::{Cancellation, POLL_INTERVAL, StorageCall};
use crate::types::error::Result;

/// For a name, and again for a connection with its handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a connection may make no progress.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// As long as Amazon lets resolvers keep the addresses of S3.
const ADDRESS_LIFETIME: Duration = Duration::from_secs(5);
/// As many as a node makes calls at once.
const IDLE_CONNECTIONS_MAX: usize = 16;

/// No limit applies to a whole request, so any object passes a slow link.
pub(super) fn config(authorities_file: Option<&str>, uses_tls: bool) -> Result<Config> {
    let roots = match authorities_file {
        _ if !uses_tls => Vec::new(),
        Some(path) => roots::in_file(path),
        None => roots::of_system(),
    };
    if uses_tls && roots.is_empty() {
        return Err(invalid("no root certificate was found; set AWS_CA_BUNDLE to a PEM file"));
    }
    #[allow(deprecated)] // It has no post-quantum algorithms, like that of the cluster.
    let provider = rustls::crypto::ring::default_provider();
    let tls = TlsConfig::builder()
        .unversioned_rustls_crypto_provider(Arc::new(provider))
        .root_certs(roots.iter().map(|root| Certificate::from_der(root).to_owned()).into());
    let config = Agent::config_builder()
        .tls_config(tls.build())
        .http_status_as_error(false)
        // A signature is valid for only one host.
        .max_redirects(0)
        .max_idle_connections(IDLE_CONNECTIONS_MAX)
        .max_idle_connections_per_host(IDLE_CONNECTIONS_MAX)
        .timeout_resolve(Some(CONNECT_TIMEOUT))
        .timeout_connect(Some(CONNECT_TIMEOUT))
        .timeout_per_read(Some(SILENCE_MAX))
        .timeout_per_write(Some(SILENCE_MAX));
    Ok(config.build())
}

pub(super) fn agent(config: Config) -> Agent {
    let connector = CancellableConnector(DefaultConnector::new());
    Agent::with_parts(config, connector, CachingResolver::default())
}

/// `ureq` resolves the name for every request, also if it has a connection. It only ever asks for
/// one name: that of the server, or of the proxy.
#[derive(Debug, Default)]
struct CachingResolver(Mutex<Option<(Instant, ResolvedSocketAddrs)>>);

impl Resolver for CachingResolver {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        let cached = self.0.lock().clone();
        if let Some((_, addresses)) = cached.filter(|it| it.0.elapsed() < ADDRESS_LIFETIME) {
            return Ok(addresses);
        }
        let addresses = DefaultResolver::default().resolve(uri, config, timeout)?;
        *self.0.lock() = Some((Instant::now(), addresses.clone()));
        Ok(addresses)
    }
}

#[derive(Debug)]
struct CancellableConnector(DefaultConnector);

/// Stops waiting for an answer when the storage call is cancelled. Otherwise a silent server would
/// make the `close` of a node fail. It also reports the call's progress.
#[derive(Debug)]
struct CancellableTransport(Box<dyn Transport>);

impl Connector for CancellableConnector {
    type Out = CancellableTransport;

    fn connect(&self, to: &ConnectionDetails, _: Option<()>) -> Result<Option<Self::Out>, Error> {
        Ok(self.0.connect(to, None)?.map(CancellableTransport))
    }
}

impl Transport for CancellableTransport {
    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        let begun = Instant::now();
        let timeout = timeout.for_read();
        let step = NextTimeout { per_read: Some(POLL_INTERVAL.into()), ..timeout };
        while !Cancellation::of_storage_call().is_cancelled() {
            match self.0.await_input(step) {
                Err(Error::Timeout(_)) if begun.elapsed() < *timeout.after => {}
                result => return result.inspect(|_| StorageCall::report_progress()),
            }
        }
        Err(io::Error::other("the call was cancelled").into())
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        if Cancellation::of_storage_call().is_cancelled() {
            return Err(io::Error::other("the call was cancelled").into());
        }
        self.0.transmit_output(amount, timeout).inspect(|()| StorageCall::report_progress())
    }

    fn buffers(&mut self) -> &mut dyn Buffers {
        self.0.buffers()
    }

    fn is_open(&mut self) -> bool {
        self.0.is_open()
    }

    fn is_tls(&self) -> bool {
        self.0.is_tls()
    }
}
