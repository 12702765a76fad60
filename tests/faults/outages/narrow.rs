//! Full load on links of 100 Mbit/s. Heartbeats must overtake the entries queued on a link, or the
//! followers hold an election although nothing is wrong.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use libraft_demo::Failure;
use libraft_demo::client::Client;

use crate::cluster::Cluster;
use crate::network;

const NODES: usize = 3;
const MEGABITS: u32 = 100;
/// Ten times the default election timeout.
const LENGTH: Duration = Duration::from_secs(10);
/// Together these values keep the leader's queues full: more is in flight than a link
/// sends in two seconds.
const CLIENTS: usize = 8;
const VALUE_BYTES: usize = 6 << 20;

/// Returns how many bytes were written.
pub fn measure(program: &str, folder: &Path) -> Result<u64, Failure> {
    let mut cluster = Cluster::form(program, folder, NODES)?;
    let leader = cluster.settle()?;
    let term = cluster.term(leader)?;
    for node in 1..=NODES {
        network::narrow(cluster.place(node), MEGABITS)?;
    }
    let address = cluster.clients(leader);
    let is_over = AtomicBool::new(false);
    let written = AtomicU64::new(0);
    let client = |number: usize| -> Result<(), Failure> {
        let mut client = Client::connect(address)?;
        let value = vec![number as u8; VALUE_BYTES];
        while !is_over.load(Ordering::Relaxed) {
            client.put(&format!("large-{number}"), &value)?;
            written.fetch_add(VALUE_BYTES as u64, Ordering::Relaxed);
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let clients: Vec<_> =
            (0..CLIENTS).map(|number| scope.spawn(move || client(number))).collect();
        std::thread::sleep(LENGTH);
        is_over.store(true, Ordering::Relaxed);
        clients.into_iter().try_for_each(|client| match client.join() {
            Ok(result) => result,
            Err(_) => Err(Failure("a client panicked".to_string())),
        })
    })?;
    let now_leader = cluster.settle()?;
    let now_term = cluster.term(leader)?;
    if (now_leader, now_term) != (leader, term) {
        let message = format!(
            "there was an election: node {leader} led in term {term}, and now node {now_leader} leads in term {now_term}"
        );
        return Err(Failure(message));
    }
    Ok(written.into_inner())
}
