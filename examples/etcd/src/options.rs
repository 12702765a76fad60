//! The command line.

use std::fmt::Display;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use libraft::{GroupId, GroupOptions, InitialMember, NodeOptions, Store};

pub const USAGE: &str = "\
usage: libraft-etcd --node ID --directory PATH --clients ADDRESS --member ID=ADDRESS ...
       libraft-etcd --connect ADDRESS --clients ADDRESS
       libraft-etcd --generate-keys
  --node ID              this member
  --directory PATH       its data
  --store-directory PATH keeps the keys there, instead of in memory
  --clients ADDRESS      where it serves etcd's protocol, such as 127.0.0.1:2379
  --member ID=ADDRESS    where a member listens for its peers; once for each, including this one
  --connect ADDRESS      runs no member, and is a client of this one and its peers; may be repeated
  --generate-keys        prints a new cluster key, and the key of a client that is valid for a day
  --progress-ms MS       the interval of progress notifications to idle watches; 1000 by default
  --snapshot-entries N   takes a snapshot after N entries, and retains as many
  --record PATH          appends each command that is applied to this file, as a line of JSON
  --bench                runs the measurements that standard input asks for: see src/bench.rs
All addresses must be loopback addresses. If LIBRAFT_CLUSTER_KEY is set, the members use TLS,
and --connect needs an admin's key in LIBRAFT_CLIENT_KEY.";

pub const CLUSTER: &str = "etcd";
const GROUP_ID: GroupId = 1;
/// Enough for the benchmark of idle clients.
const STORE_CLIENTS_MAX: u64 = 4096;

pub struct Options {
    pub mode: Mode,
    pub clients: SocketAddr,
    pub progress_interval: Duration,
    pub bench: bool,
}

// There is only one.
#[allow(clippy::large_enum_variant)]
pub enum Mode {
    /// This process is a member of the store.
    Member { node: NodeOptions, group: GroupOptions, record: Option<PathBuf> },
    /// This process is a client of members elsewhere.
    Client(Remote),
}

#[derive(Clone)]
pub struct Remote {
    addresses: Vec<String>,
    client_key: String,
}

impl Remote {
    pub fn connect(&self) -> libraft::Result<Store> {
        Store::connect(&self.addresses, &self.client_key, GROUP_ID)
    }
}

impl Options {
    pub fn parse(mut words: impl Iterator<Item = String>) -> Result<Options, String> {
        let mut node_id = None;
        let mut directory = None;
        let mut clients = None;
        let mut group = GroupOptions::new(GROUP_ID);
        let mut progress_ms = 1000;
        let mut record = None;
        let mut bench = false;
        let mut addresses = Vec::new();
        while let Some(option) = words.next() {
            let mut value = || words.next().ok_or(format!("{option} needs a value"));
            match option.as_str() {
                "--node" => node_id = Some(parse(&option, &value()?)?),
                "--directory" => directory = Some(value()?),
                "--store-directory" => group.store_directory = Some(value()?.into()),
                "--clients" => clients = Some(loopback(&option, &value()?)?),
                "--member" => {
                    let value = value()?;
                    let (id, address) = value.split_once('=').ok_or("--member needs ID=ADDRESS")?;
                    let address = loopback(&option, address)?.to_string();
                    group.initial_members.push(InitialMember::new(parse(&option, id)?, address));
                }
                "--connect" => addresses.push(loopback(&option, &value()?)?.to_string()),
                "--progress-ms" => progress_ms = parse::<u64>(&option, &value()?)?.max(1),
                "--snapshot-entries" => {
                    group.snapshot_entries = parse(&option, &value()?)?;
                    group.retained_entries = group.snapshot_entries;
                }
                "--record" => record = Some(value()?.into()),
                "--bench" => bench = true,
                _ => return Err(format!("there is no option {option}")),
            }
        }
        let clients = clients.ok_or("--clients is missing")?;
        let progress_interval = Duration::from_millis(progress_ms);
        if !addresses.is_empty() {
            if node_id.is_some() || directory.is_some() || record.is_some() {
                return Err(
                    "--connect runs no member: omit --node, --directory and --record".into()
                );
            }
            let client_key = std::env::var("LIBRAFT_CLIENT_KEY").unwrap_or_default();
            let mode = Mode::Client(Remote { addresses, client_key });
            return Ok(Options { mode, clients, progress_interval, bench });
        }
        let node_id = node_id.ok_or("--node is missing")?;
        let own = group.initial_members.iter().find(|member| member.node_id == node_id);
        let own = own.ok_or(format!("--member {node_id}=ADDRESS is missing"))?;
        let mut node =
            NodeOptions::new(CLUSTER, node_id, directory.ok_or("--directory is missing")?)
                .with_listen_address(&own.address);
        node.cluster_key = std::env::var("LIBRAFT_CLUSTER_KEY").unwrap_or_default();
        node.clients_max = STORE_CLIENTS_MAX;
        // The other members list it as this member's client URL.
        group.member_text = format!("http://{clients}");
        Ok(Options {
            mode: Mode::Member { node, group, record },
            clients,
            progress_interval,
            bench,
        })
    }
}

fn parse<T: FromStr<Err: Display>>(option: &str, value: &str) -> Result<T, String> {
    value.parse().map_err(|error| format!("{option} {value}: {error}"))
}

fn loopback(option: &str, value: &str) -> Result<SocketAddr, String> {
    let address: SocketAddr = parse(option, value)?;
    if !address.ip().is_loopback() {
        return Err(format!(
            "{option} {value}: this example authenticates no client, so use a loopback address"
        ));
    }
    Ok(address)
}
