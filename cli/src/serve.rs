//! `raftctl serve`: a member of a store or of a catalog of stores, or a witness, without a program
//! around it.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use clap::Args;
use libraft::backup::Archive;
use libraft::logging::{LogLevel, LogRecord, set_log_listener};
use libraft::{BackupKey, Catalog, Health, Node, ProblemKind, Storage, Store};
use libraft::{Credentials, GroupOptions, InitialMember, NodeOptions, Result};
use libraft_shared::{Argument, Language, Options, Value};

use crate::http::{HttpServer, Response};
use crate::keys::{BackupKeyArguments, ClusterKeyArguments, KEY_VARIABLE};
use crate::os::Signals;
use crate::result::CliResult;
use crate::text::{shown, utc};

/// How often it looks for a signal, and at the health of the node.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// How long a page waits for the node, if another process runs that.
const PAGE_TIMEOUT: Duration = Duration::from_millis(500);
const SIGHUP: i32 = 1;

/// Run a member of a store, a node of a catalog of stores, or a witness, until SIGTERM or SIGINT
///
/// It is the same member as that of a program that opens the store, for example the third voter
/// beside two such programs. The cluster key comes from --cluster-key-file, or else from the
/// variable LIBRAFT_CLUSTER_KEY. SIGHUP reads the files of all keys and certificates again. The log
/// goes to the standard error. The exit code is 0 after a signal, and 1 if the node cannot start or
/// has failed.
#[derive(Args)]
#[command(after_help = "Example:
  raftctl serve --cluster shop --node-id 3 --directory /var/lib/shop --cluster-key-file shop.key \\
      --members 1=10.0.0.1:7001,2=10.0.0.2:7001,3=10.0.0.3:7001")]
pub struct ServeArguments {
    /// The name of the cluster
    #[arg(long, value_name = "NAME")]
    cluster: String,
    /// The id of this node
    #[arg(long, value_name = "ID")]
    node_id: u64,
    /// The data directory of the node
    #[arg(short, long, env = "LIBRAFT_DIRECTORY", value_name = "DIR")]
    directory: PathBuf,
    /// The id of the group, or of the catalog
    #[arg(short, long, default_value_t = 1, value_name = "ID")]
    group: u64,
    /// Experimental: keep the keys in this directory, instead of in memory
    #[arg(long, value_name = "DIR")]
    store_directory: Option<PathBuf>,
    /// Experimental: run a catalog, whose groups are all stores
    ///
    /// `raftctl create` makes one. Each gets the options of this command, and a folder of its own
    /// in --store-directory. With `--data memory` it stays in memory.
    #[arg(long, conflicts_with = "restore_from")]
    catalog: bool,
    /// Experimental: run a witness, for a store or for any program's state machine
    ///
    /// It votes and keeps the log, but has no state. Give it the `tick_ms` and `election_ticks` of
    /// the other members.
    #[arg(long, conflicts_with_all = ["catalog", "store_directory", "backup_to", "restore_from"])]
    witness: bool,
    /// If this node is no member at its start, ask the members at these addresses to add it
    ///
    /// They need `clients_max`. The options `join_voters` and `join_key` apply.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    join: Vec<String>,
    /// The initial members, the same on each of them and at every start
    ///
    /// Without them and --join, a new node waits to be added.
    #[arg(long, alias = "member", value_name = "ID=ADDRESS", value_delimiter = ',')]
    #[arg(value_parser = member, required_unless_present = "listen_address")]
    members: Vec<InitialMember>,
    /// The address to listen on; by default, that of this node in --members
    #[arg(long, value_name = "ADDRESS")]
    listen_address: Option<String>,
    /// The address that other nodes connect to, if it differs from --listen-address
    #[arg(long, value_name = "ADDRESS", requires = "listen_address")]
    advertised_address: Option<String>,
    #[command(flatten)]
    cluster_keys: ClusterKeyArguments,
    /// Serve /metrics, /health and /ready on this address, without authentication
    #[arg(long, value_name = "ADDRESS")]
    http_address: Option<String>,
    /// The archive for scheduled backups and for a restore: a directory, or s3://BUCKET/PREFIX
    ///
    /// Set the schedule and the retention with --option, such as `backup_interval_ms=10000`.
    #[arg(long, value_name = "ARCHIVE")]
    backup_to: Option<String>,
    #[command(flatten)]
    backup_keys: BackupKeyArguments,
    /// Rehearse a restore: a new group begins with the newest backup in this archive
    ///
    /// The archive is only read. It needs another --cluster than the backup's, and no --backup-to.
    #[arg(long, value_name = "ARCHIVE")]
    restore_from: Option<String>,
    /// Any other option of the node or the group that is a number, `true`, `false` or a text
    ///
    /// For example `priority=-1`, or `log_directory=/mnt/fast`. May be repeated.
    #[arg(short, long = "option", value_name = "NAME=VALUE")]
    options: Vec<String>,
    /// Also log the records for developers
    #[arg(short, long)]
    verbose: bool,
}

pub fn run(arguments: &ServeArguments) -> CliResult<()> {
    // First, so that the node's threads block them too.
    let signals = Signals::block();
    let (node, mut group) = arguments.to_options()?;
    group.backup_key = arguments.backup_keys.read()?;
    check_rehearsal(&node, &group)?;
    let level = if arguments.verbose { LogLevel::Debug } else { LogLevel::Info };
    set_log_listener(level, Some(Arc::new(|it: &LogRecord| log(it.level, &it.message))))?;
    // Before the node, so that a port in use leaves the directory untouched.
    let http = arguments.http_address.as_deref().map(listen).transpose()?;
    let server = Server::open(node, group, arguments.catalog)?;
    let served = serve(arguments, &server, http, &signals);
    served.and(server.close().map_err(Into::into))
}

#[derive(Clone)]
enum Server {
    Store(Store),
    /// That of a catalog, or of a witness.
    Node(Node),
}

impl Server {
    fn open(mut node: NodeOptions, group: GroupOptions, is_catalog: bool) -> Result<Server> {
        if !is_catalog && !group.witness {
            return Store::open(node, group).map(Server::Store);
        }
        group.check()?;
        node.listen_as_member(&group);
        let node = Node::open(node)?;
        if is_catalog {
            Catalog::start_stores(&node, group)?;
        } else {
            node.start_witness(group)?;
        }
        Ok(Server::Node(node))
    }

    /// `None` while another process runs the node.
    fn own_node(&self) -> Option<Node> {
        match self {
            Server::Store(store) => store.own_node(),
            Server::Node(node) => Some(node.clone()),
        }
    }

    fn health(&self, timeout: Duration) -> Result<Health> {
        match self {
            Server::Store(store) => store.health().timeout(timeout).wait(),
            Server::Node(node) => node.health(),
        }
    }

    fn metrics(&self) -> Result<String> {
        match self {
            Server::Store(store) => store.metrics().timeout(PAGE_TIMEOUT).wait(),
            Server::Node(node) => node.metrics(),
        }
    }

    fn close(&self) -> Result<()> {
        match self {
            Server::Store(store) => store.close().wait(),
            Server::Node(node) => node.close().wait(),
        }
    }
}

/// Refuses the options with which a copy could write to the archive that it comes from.
fn check_rehearsal(node: &NodeOptions, group: &GroupOptions) -> CliResult<()> {
    let Some(source) = &group.restore_from else { return Ok(()) };
    // Comparing the addresses would not do: links and mounts give one archive many.
    if group.backup_to.is_some() {
        let message = "--restore-from excludes --backup-to, so that a rehearsal cannot write to \
            the archive that it reads. To keep the copy, restart it once it is ready, with only \
            --backup-to and an archive of its own";
        return Err(message.into());
    }
    // An archive refuses the backups of another cluster, even if `raftctl backup` names it. If it
    // cannot be read, the group reports that, and an operator may still choose an older backup.
    let keys = BackupKey::parse_list(&group.backup_key)?;
    let newest = Archive::new(&**source).with_keys(&keys).newest(group.group_id, None);
    if matches!(newest, Ok(Some(backup)) if backup.cluster == node.cluster) {
        let message = "--restore-from has backups of this very cluster: give a rehearsal another \
            --cluster. To restore the cluster itself, use --backup-to and `raftctl restore`";
        return Err(message.into());
    }
    Ok(())
}

/// Logs the changes of the node's health, until a signal ends the process or the node fails.
fn serve(
    arguments: &ServeArguments,
    server: &Server,
    http: Option<HttpServer>,
    signals: &Signals,
) -> CliResult<()> {
    if let Some(http) = http {
        let server = server.clone();
        let thread = std::thread::Builder::new().name("raftctl-http".to_string());
        thread.spawn(move || http.run(|path| page(&server, path)))?;
    }
    let mut logged = None;
    let mut is_reload_due = false;
    loop {
        match signals.next(CHECK_INTERVAL) {
            Some(SIGHUP) => is_reload_due = true,
            Some(_) => return Ok(()),
            None => {}
        }
        // If another process runs the node, the reload waits until this one has taken over.
        if let (true, Some(node)) = (is_reload_due, server.own_node()) {
            is_reload_due = false;
            reload(arguments, &node);
        }
        // If processes share the directory, nobody answers during a takeover.
        let Ok(health) = server.health(CHECK_INTERVAL) else { continue };
        if let Some(failure) = health.problems.iter().find(|it| it.kind == ProblemKind::NodeFailed)
        {
            return Err(failure.message.clone().into());
        }
        let kinds = Some(Vec::from_iter(health.problems.iter().map(|problem| problem.kind)));
        if kinds != logged {
            logged = kinds;
            for problem in health.problems.iter() {
                log(LogLevel::Warn, &problem.message);
            }
            if health.ready {
                log(LogLevel::Info, "the member is ready");
            }
        }
    }
}

/// Reads the files with keys again. One that is unusable changes nothing.
fn reload(arguments: &ServeArguments, node: &Node) {
    if let Err(error) = reload_credentials(arguments, node) {
        log(LogLevel::Warn, &format!("the node keeps its credentials: {error}"));
    }
    if arguments.backup_keys.is_file() {
        let keys = arguments.backup_keys.read();
        match keys.and_then(|keys| Ok(node.set_backup_key(&keys)?)) {
            Ok(()) => log(LogLevel::Info, "the backup key was read again"),
            Err(error) => log(LogLevel::Warn, &format!("the node keeps its backup key: {error}")),
        }
    }
}

fn reload_credentials(arguments: &ServeArguments, node: &Node) -> CliResult<()> {
    let (options, _) = arguments.to_options()?;
    let has_files = arguments.cluster_keys.is_file() || !options.certificate.is_empty();
    match options.credentials()? {
        Some(credentials) if has_files => Ok(node.set_credentials(&credentials)?),
        _ => Err("it has neither --cluster-key-file nor a certificate to read".into()),
    }
}

fn listen(address: &str) -> CliResult<HttpServer> {
    let http = HttpServer::bind(address)
        .map_err(|error| format!("cannot listen on --http-address {address}: {error}"))?;
    log(LogLevel::Info, &format!("metrics and probes are at http://{}", http.address()?));
    Ok(http)
}

/// A probe answers as the command of its name does, and lists the problems of the node.
fn page(server: &Server, path: &str) -> Response {
    const OK: &str = "200 OK";
    const UNAVAILABLE: &str = "503 Service Unavailable";
    let probe = |passes: fn(&Health) -> bool| {
        let health = server.health(PAGE_TIMEOUT)?;
        let problems = health.problems.iter().map(|it| shown(&it.message) + "\n").collect();
        Ok((if passes(&health) { OK } else { UNAVAILABLE }, problems))
    };
    let response = match path {
        "/metrics" => server.metrics().map(|text| (OK, text)),
        "/health" => probe(|health| health.healthy),
        "/ready" => probe(|health| health.ready),
        _ => Ok(("404 Not Found", "try /metrics, /health or /ready\n".to_string())),
    };
    response.unwrap_or_else(|error| (UNAVAILABLE, shown(&error.message) + "\n"))
}

fn log(level: LogLevel, message: &str) {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let level = format!("{level:?}").to_uppercase();
    let line = format!("{} {level} {}\n", utc(now.as_secs()), shown(message));
    // The member serves on without its log.
    let _ = std::io::stderr().write_all(line.as_bytes());
}

impl ServeArguments {
    fn to_options(&self) -> CliResult<(NodeOptions, GroupOptions)> {
        let mut node = NodeOptions::new(&self.cluster, self.node_id, &self.directory);
        if let Some(address) = &self.listen_address {
            node.listen_address.clone_from(address);
        }
        node.advertised_address = self.advertised_address.clone().unwrap_or_default();
        if let Some(keys) = self.cluster_keys.read()? {
            node = node.with_credentials(Credentials::ClusterKey(keys));
        }
        let mut group = GroupOptions::new(self.group);
        group.initial_members.clone_from(&self.members);
        group.witness = self.witness;
        group.join.clone_from(&self.join);
        group.store_directory.clone_from(&self.store_directory);
        group.backup_to = self.backup_to.as_deref().map(archive).transpose()?;
        group.restore_from = self.restore_from.as_deref().map(archive).transpose()?;
        for option in &self.options {
            let (name, value) = option.split_once('=').ok_or("write --option NAME=VALUE")?;
            if name.starts_with("cluster_key")
                || name == "backup_key"
                || name == "join_key" && !Path::new(value).is_file()
                || value.contains("PRIVATE KEY")
            {
                let advice = format!("use a file, or {KEY_VARIABLE} for the cluster key");
                return Err(format!("other users can read a command line: {advice}").into());
            }
            match name {
                "backup_to" => group.backup_to = Some(archive(value)?),
                "restore_from" => group.restore_from = Some(archive(value)?),
                _ if NodeOptions::NAMES.contains(&name) => set(&mut node, name, value)?,
                _ => set(&mut group, name, value)?,
            }
        }
        Ok((node, group))
    }
}

fn archive(address: &str) -> CliResult<Arc<dyn Storage>> {
    Ok(libraft::open_storage(address)?)
}

/// A command line has no types, so the option gets the reading of `text` that fits it.
fn set(options: &mut impl Options, name: &str, text: &str) -> CliResult<()> {
    let mut set = |value| options.set(Argument { language: Language::C, name, value });
    let typed = text.parse().map(Value::Number).or_else(|_| text.parse().map(Value::Flag));
    let result = match typed.map(&mut set) {
        Ok(Err(refusal)) if !refusal.is_type_error => Err(refusal),
        Ok(Ok(())) => Ok(()),
        _ => set(Value::Text(text.to_string())),
    };
    result.map_err(|refusal| refusal.error.into())
}

fn member(text: &str) -> std::result::Result<InitialMember, &'static str> {
    let parse = |(id, address): (&str, &str)| Some(InitialMember::new(id.parse().ok()?, address));
    text.split_once('=').and_then(parse).ok_or("must be ID=ADDRESS, such as 1=10.0.0.1:7001")
}
