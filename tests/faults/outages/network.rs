//! A network for the nodes. Each node has its own network namespace, and a link to a common switch.
//! The test can cut the link. All of it disappears with the processes. If the system allows no
//! namespaces, the nodes share the loopback device.

use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Command, Stdio};

use libraft_demo::Failure;
use libraft_demo::kv::Addresses;
use libraft_rig::{Process, TIMEOUT, dies_with_parent};

const SWITCH: &str = "switch";
/// Set in the process that runs inside the namespace of the switch.
const INSIDE: &str = "LIBRAFT_FAULTS_NETWORK";
/// Ways to get a network namespace: the first needs privileges, the second does not.
const WAYS: [&[&str]; 2] = [&["--net"], &["--user", "--map-root-user", "--net"]];
const RAFT_PORT: u16 = 7000;
const CLIENT_PORT: u16 = 8000;

/// A node's location in the network.
pub struct Place {
    node: usize,
    /// Holds the node's namespace; `None` on the loopback device.
    holder: Option<Process>,
}

/// Runs this program again inside a new network namespace, and returns whether it succeeded.
/// Returns `None` if this process is already inside, or if there is no way to get a namespace.
pub fn enter() -> Option<bool> {
    if std::env::var_os(INSIDE).is_some() {
        return None;
    }
    let way = WAYS.into_iter().find(|way| {
        let mut trial = Command::new("unshare");
        // The trial also creates a bridge, because the nodes' links need one.
        trial.args(*way).args(["ip", "link", "add", SWITCH, "type", "bridge"]);
        trial.stdout(Stdio::null()).stderr(Stdio::null()).status().is_ok_and(|end| end.success())
    })?;
    let mut command = Command::new("unshare");
    command.args(way).arg(std::env::current_exe().ok()?).args(std::env::args_os().skip(1));
    command.env(INSIDE, "1");
    dies_with_parent(&mut command);
    command.status().ok().map(|end| end.success())
}

/// Whether links can be cut.
pub fn is_there() -> bool {
    std::env::var_os(INSIDE).is_some()
}

pub fn make_switch() -> Result<(), Failure> {
    if is_there() {
        ip(&["link", "add", SWITCH, "type", "bridge"])?;
        ip(&["addr", "add", "10.77.0.254/24", "dev", SWITCH])?;
        ip(&["link", "set", SWITCH, "up"])?;
    }
    Ok(())
}

/// Removes the switch, and with it all links.
pub fn remove_switch() -> Result<(), Failure> {
    if is_there() {
        ip(&["link", "delete", SWITCH])?;
    }
    Ok(())
}

impl Place {
    pub fn new(node: usize) -> Result<Place, Failure> {
        if !is_there() {
            return Ok(Place { node, holder: None });
        }
        let mut command = Command::new("unshare");
        command.args(["--net", "sh", "-c", "echo; exec cat"]);
        let failure = |error| Failure(format!("no namespace for a node: {error}"));
        let mut holder = Process::piped(command).map_err(failure)?;
        holder.read_line(TIMEOUT).map_err(failure)?;
        let link = link(node);
        let holder_id = holder.id().to_string();
        ip(&["link", "add", &link, "type", "veth", "peer", "name", "eth0", "netns", &holder_id])?;
        ip(&["link", "set", &link, "master", SWITCH])?;
        ip(&["link", "set", &link, "up"])?;
        let place = Place { node, holder: Some(holder) };
        let host = place.host();
        for arguments in [
            &["addr", "add", &format!("{host}/24"), "dev", "eth0"][..],
            &["link", "set", "eth0", "up"],
            &["link", "set", "lo", "up"],
        ] {
            run(place.command("ip").args(arguments))?;
        }
        Ok(place)
    }

    /// The addresses in the node's own namespace; `None` on the loopback device.
    pub fn addresses(&self) -> Option<Addresses> {
        let at = |port| SocketAddr::from((self.host(), port));
        self.holder.as_ref().map(|_| Addresses { raft: at(RAFT_PORT), clients: at(CLIENT_PORT) })
    }

    fn host(&self) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, 0, self.node as u8)
    }

    /// The command that runs a program at this place.
    pub fn command(&self, program: &str) -> Command {
        let Some(holder) = &self.holder else { return Command::new(program) };
        let mut command = Command::new("nsenter");
        command.args([&format!("--net=/proc/{}/ns/net", holder.id()), "--", program]);
        command
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        if self.holder.is_some() {
            // The system removes the link only a moment after the namespace, which may be too late
            // for the next one.
            let _ = ip(&["link", "delete", &link(self.node)]);
        }
    }
}

/// Limits a node's send rate for the lifetime of this place.
pub fn narrow(place: &Place, megabits: u32) -> Result<(), Failure> {
    let rate = format!("{megabits}mbit");
    let limit = ["qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", &rate];
    run(place.command("tc").args(limit).args(["burst", "128kb", "latency", "100ms"]))
}

/// Cuts a node's link to the switch, or restores it.
pub fn connect(node: usize, is_connected: bool) -> Result<(), Failure> {
    ip(&["link", "set", &link(node), if is_connected { "up" } else { "down" }])
}

/// Isolates the marked nodes from each other. The other nodes still reach them.
pub fn set_apart(node: usize, is_apart: bool) -> Result<(), Failure> {
    let state = if is_apart { "on" } else { "off" };
    run(Command::new("bridge").args(["link", "set", "dev", &link(node), "isolated", state]))
}

fn link(node: usize) -> String {
    format!("link{node}")
}

fn ip(arguments: &[&str]) -> Result<(), Failure> {
    run(Command::new("ip").args(arguments))
}

fn run(command: &mut Command) -> Result<(), Failure> {
    let what = format!("{command:?}");
    let fail = |why: String| Failure(format!("{what}: {why}"));
    let output =
        command.output().map_err(|error| fail(format!("{error}: apt-get install iproute2")))?;
    if output.status.success() {
        Ok(())
    } else {
        Err(fail(String::from_utf8_lossy(&output.stderr).trim().to_string()))
    }
}
