//! The command line.

use std::fmt::Display;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use libraft::{GroupOptions, InitialMember, NodeOptions};

pub const USAGE: &str = "\
usage: libraft-etcd --node ID --directory PATH --clients ADDRESS --member ID=ADDRESS ...
  --node ID              this member
  --directory PATH       its data
  --clients ADDRESS      where it serves etcd's protocol, such as 127.0.0.1:2379
  --member ID=ADDRESS    where a member listens for its peers; once for each, including this one
  --progress-ms MS       the interval of progress notifications to idle watches; 1000 by default
  --snapshot-entries N   takes a snapshot after N entries, and retains as many
  --record PATH          appends each command that is applied to this file, as a line of JSON
  --bench                runs the measurements that standard input asks for: see src/bench.rs
All addresses must be loopback addresses. If LIBRAFT_CLUSTER_KEY is set, the members use TLS.";

pub struct Options {
    pub node: NodeOptions,
    pub group: GroupOptions,
    pub clients: SocketAddr,
    pub progress_interval: Duration,
    pub record: Option<PathBuf>,
    pub bench: bool,
}

impl Options {
    pub fn parse(mut words: impl Iterator<Item = String>) -> Result<Options, String> {
        let (mut node_id, mut directory, mut clients) = (None, None, None);
        let (mut group, mut progress_ms) = (GroupOptions::new(1), 1000);
        let (mut record, mut bench) = (None, false);
        while let Some(option) = words.next() {
            let mut value = || words.next().ok_or(format!("{option} needs a value"));
            match option.as_str() {
                "--node" => node_id = Some(parse(&option, &value()?)?),
                "--directory" => directory = Some(value()?),
                "--clients" => clients = Some(loopback(&option, &value()?)?),
                "--member" => {
                    let value = value()?;
                    let (id, address) = value.split_once('=').ok_or("--member needs ID=ADDRESS")?;
                    let address = loopback(&option, address)?.to_string();
                    group.initial_members.push(InitialMember::new(parse(&option, id)?, address));
                }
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
        let node_id = node_id.ok_or("--node is missing")?;
        let clients = clients.ok_or("--clients is missing")?;
        let own = group.initial_members.iter().find(|member| member.node_id == node_id);
        let own = own.ok_or(format!("--member {node_id}=ADDRESS is missing"))?;
        let mut node =
            NodeOptions::new("etcd", node_id, directory.ok_or("--directory is missing")?)
                .with_listen_address(&own.address);
        node.cluster_key = std::env::var("LIBRAFT_CLUSTER_KEY").unwrap_or_default();
        // The other members list it as this member's client URL.
        group.member_text = format!("http://{clients}");
        let progress_interval = Duration::from_millis(progress_ms);
        Ok(Options { node, group, clients, progress_interval, record, bench })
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
