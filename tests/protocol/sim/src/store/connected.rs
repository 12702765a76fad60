//! Connected stores: what [`Store::connect`] returns, with the world's sockets. Each lives in the
//! process of a node, and reaches any member as a client.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use libraft::Store;
use libraft::internals::ids::GroupId;

use super::clients::{Member, StoreClients};
use super::{Reply, Request};
use crate::machine::lock;
use crate::node::Running;
use crate::observation::Judge;
use crate::world::World;

impl StoreClients {
    /// The connected store of a run. It is given the nodes that exist at its first use.
    pub(super) fn connected(&self, running: &Running, group_id: GroupId) -> Option<Store> {
        let run = running.run.clone();
        let key = (running.run.id, group_id);
        if let Some(store) = lock(&self.table).connected.get(&key) {
            return Some(store.clone());
        }
        let node_count = self.hub.core().nodes.len();
        let router = run.router(&running.node, node_count).ok()?;
        let store = Store::of_router(running.node.scheduler().ok()?, router, group_id);
        lock(&self.table).connected.insert(key, store.clone());
        Some(store)
    }
}

impl World {
    /// In a healed world, a linearizable read must succeed on each node's connected store.
    pub(super) fn read_connected(&mut self, clients: &StoreClients, judge: &mut dyn Judge) {
        let answered = Arc::new(Mutex::new(BTreeSet::new()));
        let not_answered = |world: &mut World| {
            let groups = 1..=world.groups.len() as GroupId;
            let mut all = groups.flat_map(|id| (0..world.nodes.len()).map(move |node| (node, id)));
            let (node, group_id) = all.find(|it| !lock(&answered).contains(it))?;
            let missing = format!("a client at node {} does not reach store {group_id}", node + 1);
            let running = world.nodes[node].running.as_ref();
            let store = match running {
                Some(running) if clients.not_completed().is_none() => {
                    clients.connected(running, group_id)
                }
                _ => None,
            };
            if let Some((running, store)) = running.zip(store) {
                let member = Member::any(&running.run, group_id);
                let answered = answered.clone();
                clients.call(&member, Request::Other("revision"), store.revision(), move |_| {
                    lock(&answered).insert((node, group_id));
                    Reply::Other
                });
            }
            Some(missing)
        };
        self.wait_for(&not_answered, judge);
    }
}
