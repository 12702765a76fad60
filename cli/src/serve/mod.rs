//! `raftctl serve`: a member of a store or of a catalog of stores, or a witness, without a program
//! around it.

mod arguments;
mod log;
mod settings;

use std::sync::Arc;
use std::time::Duration;

use libraft::backup::Archive;
use libraft::logging::{LogLevel, LogRecord, set_log_listener};
use libraft::{BackupKey, Catalog, Health, Node, ProblemKind, Store};
use libraft::{GroupOptions, NodeOptions, Result};

pub use self::arguments::ServeArguments;

use self::log::log;
use self::settings::Settings;
use crate::http::{HttpServer, Response};
use crate::os::Signals;
use crate::result::CliResult;
use crate::text::shown;

/// How often it looks for a signal, and at the health of the node.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// How long a page waits for the node, if another process runs that.
const PAGE_TIMEOUT: Duration = Duration::from_millis(500);
const SIGHUP: i32 = 1;

pub fn run(arguments: &ServeArguments) -> CliResult<()> {
    // First, so that the node's threads block them too.
    let signals = Signals::block();
    let settings = Settings::of(arguments)?;
    let node = settings.node()?;
    let mut group = settings.group.clone();
    group.backup_key = settings.backup_key()?;
    check_rehearsal(&node, &group)?;
    settings.log_format.choose();
    let level = if settings.verbose { LogLevel::Debug } else { LogLevel::Info };
    let listener = |it: &LogRecord| log::with_fields(it.level, &it.message, &it.fields);
    set_log_listener(level, Some(Arc::new(listener)))?;
    // Before the node, so that a port in use leaves the directory untouched.
    let http = settings.http_address.as_deref().map(listen).transpose()?;
    let server = Server::open(node, group, settings.catalog)?;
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
    let settings = match Settings::of(arguments) {
        Ok(settings) => settings,
        Err(error) => return log(LogLevel::Warn, &format!("the node keeps its keys: {error}")),
    };
    if let Err(error) = reload_credentials(&settings, node) {
        log(LogLevel::Warn, &format!("the node keeps its credentials: {error}"));
    }
    if settings.backup_keys.is_file() || !settings.group.backup_key.is_empty() {
        match settings.backup_key().and_then(|keys| Ok(node.set_backup_key(&keys)?)) {
            Ok(()) => log(LogLevel::Info, "the backup key was read again"),
            Err(error) => log(LogLevel::Warn, &format!("the node keeps its backup key: {error}")),
        }
    }
}

fn reload_credentials(settings: &Settings, node: &Node) -> CliResult<()> {
    let has_files = settings.cluster_keys.is_file() || settings.has_own_credentials();
    match settings.node()?.credentials()? {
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
