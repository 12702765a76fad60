//! A member or a client of a libraft store that speaks etcd's gRPC protocol, so that etcd's clients
//! and tests can judge the store. See README.md.

// `tonic::Status` is large, and tonic's traits prescribe it.
#![allow(clippy::result_large_err)]

mod bench;
mod cluster;
mod errors;
mod kv;
mod lease;
mod options;
mod proto;
mod range;
mod recorder;
mod server;
mod watch;

use std::error::Error;
use std::process::ExitCode;
use std::time::Duration;

use libraft::{ClientRole, Machine, Node, Store};
use tokio::signal::unix::{SignalKind, signal};
use tonic::transport::server::TcpIncoming;

use options::{Mode, Options};
use proto::cluster_server::ClusterServer;
use proto::k_v_server::KVServer;
use proto::lease_server::LeaseServer;
use proto::maintenance_server::MaintenanceServer;
use proto::watch_server::WatchServer;
use recorder::Recorder;
use server::Server;

/// Above the store's own limit, so that a request that is too large gets etcd's error.
const REQUEST_BYTES_MAX: usize = 2 * libraft::store::TXN_BYTES_MAX;
/// A member that was paused finds many calls that their clients have cancelled. By default, 20 of
/// them count as an attack, and close the connection.
const CANCELLED_CALLS_MAX: usize = 10_000;

fn main() -> ExitCode {
    let words = Vec::from_iter(std::env::args().skip(1));
    let outcome = match Options::parse(words.iter().cloned()) {
        _ if words == ["--generate-keys"] => generate_keys(),
        Ok(options) => run(&options),
        Err(problem) => {
            eprintln!("libraft-etcd: {problem}\n\n{}", options::USAGE);
            return ExitCode::from(2);
        }
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("libraft-etcd: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &Options) -> Result<(), Box<dyn Error>> {
    let (store, node, remote) = match &options.mode {
        Mode::Client(remote) => (remote.connect()?, None, Some(remote.clone())),
        Mode::Member { node, group, record } => {
            let node = Node::open(node.clone())?;
            let store = match record {
                None => Store::start(&node, group.clone())?,
                Some(path) => {
                    let file = recorder::open(path)
                        .map_err(|error| format!("cannot open {}: {error}", path.display()))?;
                    let wrap = |machine| match group.store_directory {
                        Some(_) => Machine::on_disk(Recorder { machine, file }),
                        None => Machine::concurrent(Recorder { machine, file }),
                    };
                    Store::start_with(&node, group.clone(), wrap)?
                }
            };
            (store, Some(node), None)
        }
    };
    if options.bench {
        let store = store.clone();
        std::thread::spawn(move || bench::serve(&store, remote.as_ref()));
    }
    let served = tokio::runtime::Runtime::new()?.block_on(serve(store.clone(), options));
    match node {
        Some(node) => node.close().wait()?,
        None => store.close().wait()?,
    }
    served
}

/// The client is an admin, since etcd's clients compact.
fn generate_keys() -> Result<(), Box<dyn Error>> {
    let cluster_key = libraft::generate_cluster_key()?;
    let day = Duration::from_secs(86_400);
    let cluster = options::CLUSTER;
    let role = ClientRole::Admin;
    let client_key = libraft::generate_client_key(&cluster_key, cluster, "gateway", role, day)?;
    println!("LIBRAFT_CLUSTER_KEY={cluster_key}\nLIBRAFT_CLIENT_KEY={client_key}");
    Ok(())
}

/// Serves until SIGINT or SIGTERM.
async fn serve(store: Store, options: &Options) -> Result<(), Box<dyn Error>> {
    let server = Server::new(store, options)?;
    let incoming = TcpIncoming::bind(options.clients)
        .map_err(|error| format!("cannot listen on {}: {error}", options.clients))?
        .with_nodelay(Some(true));
    let mut interrupted = signal(SignalKind::interrupt())?;
    let mut terminated = signal(SignalKind::terminate())?;
    eprintln!("serving etcd's clients on {}", incoming.local_addr()?);
    let serving = tonic::transport::Server::builder()
        .http2_max_pending_accept_reset_streams(Some(CANCELLED_CALLS_MAX))
        .add_service(KVServer::new(server.clone()).max_decoding_message_size(REQUEST_BYTES_MAX))
        .add_service(WatchServer::new(server.clone()))
        .add_service(LeaseServer::new(server.clone()))
        .add_service(ClusterServer::new(server.clone()))
        .add_service(MaintenanceServer::new(server))
        .serve_with_incoming(incoming);
    tokio::select! {
        served = serving => Ok(served?),
        _ = interrupted.recv() => Ok(()),
        _ = terminated.recv() => Ok(()),
    }
}
