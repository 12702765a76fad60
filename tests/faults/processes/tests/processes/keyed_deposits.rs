//! Clients send deposits with idempotency keys while members are killed and emptied.

use std::process::Command;
use std::time::Duration;

use libraft::{Client, ClientRole, Code, generate_client_key, generate_cluster_key};
use libraft::{Completion, InFlight, ProposeOptions};
use libraft_processes::fresh_directory;
use libraft_rig::{Cluster, Process};

const TIMEOUT: Duration = Duration::from_secs(120);
const ROUNDS: u64 = 10;
const DEPOSITS_PER_ROUND: u64 = 1_000;
const DEPOSITS: u64 = ROUNDS * DEPOSITS_PER_ROUND;
const EMPTIED_IN_ROUND: u64 = 4;

struct Bank {
    rig: Cluster,
    kind: &'static str,
    cluster_key: String,
    addresses: [String; 3],
}

impl Bank {
    fn start(&mut self, node_id: u64) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_bank_member"));
        command.args([self.kind, &node_id.to_string()]).arg(self.rig.directory(node_id));
        command.arg(&self.cluster_key).args(&self.addresses);
        let mut process = Process::piped(command).unwrap();
        assert_eq!(process.read_line(TIMEOUT).unwrap(), "ready");
        self.rig.insert(node_id, process);
    }

    fn sum_at(&mut self, node_id: u64) -> u64 {
        let process = self.rig.process_mut(node_id).unwrap();
        process.send_line("sum").unwrap();
        process.read_line(TIMEOUT).unwrap().parse().unwrap()
    }
}

/// An odd amount is its own key, and an even one gets a generated key.
fn deposit(client: &Client, amount: u64) -> (u64, InFlight<Completion>) {
    let options = match amount % 2 {
        0 => ProposeOptions::new().with_idempotent(true),
        _ => ProposeOptions::new().with_idempotency_key(amount.to_string()),
    };
    let call = client.propose_with(1, amount.to_le_bytes(), options);
    (amount, call.timeout(TIMEOUT).submit().unwrap())
}

fn assert_applied(deposits: impl IntoIterator<Item = (u64, InFlight<Completion>)>) {
    for (amount, call) in deposits {
        match call.wait() {
            Ok(completion) => assert_eq!(completion.result[..], amount.to_le_bytes()),
            Err(error) => assert_eq!(error.code, Code::AlreadyApplied, "{amount}: {error}"),
        }
    }
}

fn the_sum_is_exact(kind: &'static str) {
    let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), &format!("deposits-{kind}"));
    let mut rig = Cluster::new(&directory);
    let addresses = [(); 3].map(|()| rig.reserve_address().unwrap().to_string());
    let mut bank = Bank { rig, kind, cluster_key: generate_cluster_key().unwrap(), addresses };
    for node_id in 1..=3 {
        bank.start(node_id);
    }
    assert_eq!(bank.sum_at(1), 0);
    let validity = Duration::from_secs(3_600);
    let key = generate_client_key(&bank.cluster_key, "bank", "teller", ClientRole::Write, validity);
    let key = key.unwrap();
    let clients = bank.addresses.clone().map(|address| Client::connect([address], &key).unwrap());
    let client_for = |number: u64| &clients[number as usize % clients.len()];

    for round in 0..ROUNDS {
        let amounts = round * DEPOSITS_PER_ROUND + 1..=(round + 1) * DEPOSITS_PER_ROUND;
        let mut deposits = Vec::from_iter(amounts.map(|it| deposit(client_for(it), it)));
        assert_applied(deposits.drain(..10));
        let node_id = round % 3 + 1;
        bank.rig.kill(node_id);
        if round == EMPTIED_IN_ROUND {
            std::fs::remove_dir_all(bank.rig.directory(node_id)).unwrap();
        }
        bank.start(node_id);
        assert_applied(deposits);
    }
    // The program repeats every deposit whose key it knows, through another client.
    assert_applied(Vec::from_iter(
        (1..=DEPOSITS).step_by(2).map(|it| deposit(client_for(it + 1), it)),
    ));

    for node_id in 1..=3 {
        assert_eq!(bank.sum_at(node_id), DEPOSITS * (DEPOSITS + 1) / 2, "on node {node_id}");
    }
    drop(bank);
    std::fs::remove_dir_all(directory).unwrap();
}

#[test]
fn a_state_in_memory_gets_each_deposit_once() {
    the_sum_is_exact("in-memory");
}

#[test]
fn a_concurrent_state_machine_gets_each_deposit_once() {
    the_sum_is_exact("concurrent");
}

#[test]
fn a_state_on_disk_gets_each_deposit_once() {
    the_sum_is_exact("on-disk");
}
