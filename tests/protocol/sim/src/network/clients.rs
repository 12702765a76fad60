//! The network as a connected store sees it: addresses, one name, or one balancer.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use libraft::Node;
use libraft::internals::Router;
use libraft::internals::control::{Endpoints, Network};
use libraft::internals::error::{Code, Error};
use libraft::internals::stream::Stream;

use super::DEAD_ADDRESS;
use crate::hub::NodeRun;
use crate::system::sleep;

const NAME_OF_ALL: &str = "store:1";
const BALANCER: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::new(10, 9, 9, 9)), 1);

struct ClientNetwork {
    run: NodeRun,
    /// The nodes that the name or the balancer stands for. `None` is a host that is silent.
    hosts: Vec<Option<usize>>,
    /// Then the nodes' own addresses are out of reach.
    is_behind_balancer: bool,
    turns: AtomicUsize,
}

impl NodeRun {
    /// A client in this process that is given the first `count` nodes, and a host that is silent.
    pub fn router(&self, beside: &Node, count: usize) -> libraft::Result<Router> {
        let (given, network) = self.way_to_nodes(count);
        beside.router(Endpoints::new(given, "")?, network())
    }

    /// The addresses of such a client, and its network.
    pub fn way_to_nodes(
        &self,
        count: usize,
    ) -> (Vec<String>, impl Fn() -> Box<dyn Network> + use<>) {
        let mut core = self.hub.core();
        let hosts = core.random.sample((0..count).map(Some).chain([None]).collect(), usize::MAX);
        let address = |host: &Option<usize>| match host {
            Some(node) => core.net.address(*node),
            None => DEAD_ADDRESS.to_string(),
        };
        let each = Vec::from_iter(hosts.iter().map(address));
        let (given, counter) = match core.random.between(0, 2) {
            0 => (each, "clients with addresses"),
            1 => (vec![NAME_OF_ALL.to_string()], "clients with one name"),
            _ => (vec![BALANCER.to_string()], "clients behind a balancer"),
        };
        core.counters.count(counter);
        drop(core);
        let is_behind_balancer = given == [BALANCER.to_string()];
        let run = self.clone();
        let network = move || -> Box<dyn Network> {
            let hosts = hosts.clone();
            Box::new(ClientNetwork { run: run.clone(), hosts, is_behind_balancer, turns: 0.into() })
        };
        (given, network)
    }
}

impl ClientNetwork {
    fn host_at(&self, remote: SocketAddr) -> Option<usize> {
        if self.is_behind_balancer {
            let turn = || self.turns.fetch_add(1, Ordering::Relaxed) % self.hosts.len();
            return (remote == BALANCER).then(|| self.hosts[turn()])?;
        }
        let core = self.run.hub.core();
        (0..core.nodes.len()).find(|node| core.net.socket_address(*node) == remote)
    }
}

impl Network for ClientNetwork {
    fn resolve(&self, name: &str, done: Box<dyn FnOnce(libraft::Result<Vec<SocketAddr>>) + Send>) {
        let core = self.run.hub.core();
        let hosts = match name {
            NAME_OF_ALL => Some(self.hosts.clone()),
            _ => core.net.node_at(name).map(|node| vec![Some(node)]),
        };
        let ip = |host: Option<usize>| host.map_or(DEAD_ADDRESS, |it| core.net.socket_address(it));
        let ips = hosts.map(|hosts| hosts.into_iter().map(ip).collect());
        drop(core);
        done(ips.ok_or(Error::rejected(Code::AddressInvalid, "the name is not known")));
    }

    fn connect(
        &self,
        remote: SocketAddr,
        timeout: Duration,
        keeps_waiting: &mut dyn FnMut() -> bool,
    ) -> io::Result<Box<dyn Stream>> {
        if let Some(ended) = self.host_at(remote).and_then(|to| self.run.connect_client(to)) {
            return ended;
        }
        self.run.hub.count("dials of clients to a silent host");
        loop {
            sleep(&self.run, timeout);
            if !keeps_waiting() {
                return Err(io::ErrorKind::TimedOut.into());
            }
        }
    }
}
