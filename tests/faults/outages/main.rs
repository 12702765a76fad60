//! Measures the cost of faults. It runs clusters of `examples/c/kv.c` with default options and with
//! clients at every node, and injects one fault after another. For each fault it shows the longest
//! write outage, and checks that the clients' history is linearizable.
//!
//!     outages --kv PROGRAM --work FOLDER [--nodes 3,5] [--rounds 1] [--only TEXT]

mod cluster;
mod linearizability;
mod load;
mod narrow;
mod network;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use libraft_demo::Failure;
use libraft_processes::disks::DiskFault;

use cluster::Cluster;
use load::{Cost, Load};

const USAGE: &str = "usage: outages --kv PROGRAM --work FOLDER [--nodes 3,5] [--rounds 1] [--only TEXT]; `make test-outages` runs it";
const NARROW: &str = "full load on links of 100 Mbit/s";
/// How long a fault lasts: several times as long as the nodes need to detect it.
const FAULT: Duration = Duration::from_secs(5);
/// A longer write outage is flagged in the report.
const LIMIT: Duration = Duration::from_secs(3);
const PLANNED_LIMIT: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    LeaderRestarted,
    LeaderKilled,
    FollowerKilled,
    LeaderStopped,
    LeaderCutOff,
    FollowerCutOff,
    LeaderAndFollowerApart,
    LeaderDiskHangs,
    LeaderDiskFull,
    LeaderDiskFails,
    FollowerDiskHangs,
    MinorityKilled,
    MajorityKilled,
}

const FAULTS: [(Fault, &str); 13] = [
    (Fault::LeaderRestarted, "planned restart of the leader"),
    (Fault::LeaderKilled, "leader killed"),
    (Fault::FollowerKilled, "follower killed"),
    (Fault::LeaderStopped, "leader stopped (SIGSTOP)"),
    (Fault::LeaderCutOff, "leader cut off from the network"),
    (Fault::FollowerCutOff, "follower cut off from the network"),
    (Fault::LeaderAndFollowerApart, "leader and one follower do not hear each other"),
    (Fault::LeaderDiskHangs, "leader's disk hangs"),
    (Fault::LeaderDiskFull, "leader's disk is full"),
    (Fault::LeaderDiskFails, "leader's disk fails (EIO)"),
    (Fault::FollowerDiskHangs, "follower's disk hangs"),
    (Fault::MinorityKilled, "leader and one follower killed at once"),
    (Fault::MajorityKilled, "majority killed for 5 s"),
];

impl Fault {
    fn can_be(self, nodes: usize) -> bool {
        match self {
            Fault::LeaderCutOff | Fault::FollowerCutOff | Fault::LeaderAndFollowerApart => {
                network::is_there()
            }
            Fault::MinorityKilled => nodes > 4,
            _ => true,
        }
    }

    /// The nodes that have the fault. `order` begins with the leader.
    fn nodes(self, order: &[usize]) -> &[usize] {
        match self {
            Fault::FollowerKilled | Fault::FollowerCutOff | Fault::FollowerDiskHangs => {
                &order[1..2]
            }
            Fault::LeaderAndFollowerApart | Fault::MinorityKilled => &order[..2],
            Fault::MajorityKilled => &order[..order.len() / 2 + 1],
            _ => &order[..1],
        }
    }

    fn limit(self) -> Option<Duration> {
        match self {
            Fault::LeaderRestarted => Some(PLANNED_LIMIT),
            Fault::MajorityKilled => None,
            _ => Some(LIMIT),
        }
    }

    /// Begins or ends the fault at one node.
    fn set(self, cluster: &mut Cluster, node: usize, begins: bool) -> Result<(), Failure> {
        let disk = |fault| if begins { fault } else { DiskFault::None };
        match self {
            Fault::LeaderRestarted if begins => cluster.restart(node)?,
            Fault::LeaderRestarted => {}
            Fault::LeaderKilled
            | Fault::FollowerKilled
            | Fault::MinorityKilled
            | Fault::MajorityKilled => {
                if begins {
                    cluster.kill(node);
                } else {
                    cluster.start(node)?;
                }
            }
            Fault::LeaderStopped => {
                cluster.signal(node, if begins { libc::SIGSTOP } else { libc::SIGCONT })
            }
            Fault::LeaderCutOff | Fault::FollowerCutOff => network::connect(node, !begins)?,
            Fault::LeaderAndFollowerApart => network::set_apart(node, begins)?,
            Fault::LeaderDiskHangs | Fault::FollowerDiskHangs => {
                cluster.set_disk(node, disk(DiskFault::Hung))
            }
            Fault::LeaderDiskFull => cluster.set_disk(node, disk(DiskFault::Full)),
            Fault::LeaderDiskFails => {
                cluster.set_disk(node, disk(DiskFault::Broken));
                if !begins {
                    // A failed sync is fatal for a node.
                    cluster.kill(node);
                    cluster.start(node)?;
                }
            }
        }
        Ok(())
    }
}

fn main() -> ExitCode {
    if let Some(is_fine) = network::enter() {
        return if is_fine { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    match Arguments::read() {
        Some(arguments) => run(&arguments),
        None => {
            eprintln!("{USAGE}");
            ExitCode::from(2)
        }
    }
}

struct Arguments {
    program: String,
    folder: PathBuf,
    sizes: Vec<usize>,
    rounds: usize,
    /// Runs only the faults whose name contains this text.
    only: String,
}

impl Arguments {
    fn read() -> Option<Arguments> {
        let mut program = None;
        let mut folder = None;
        let mut sizes = vec![3, 5];
        let mut rounds = 1;
        let mut only = String::new();
        let mut arguments = std::env::args().skip(1);
        while let Some(name) = arguments.next() {
            let value = arguments.next()?;
            match name.as_str() {
                "--kv" => program = Some(value),
                "--work" => folder = Some(PathBuf::from(value)),
                "--nodes" => {
                    sizes = value.split(',').map(|word| word.parse().ok()).collect::<Option<_>>()?
                }
                "--rounds" => rounds = value.parse().ok()?,
                "--only" => only = value,
                _ => return None,
            }
        }
        let are_fine = rounds > 0 && sizes.iter().all(|nodes| (3..=9).contains(nodes));
        let folder = folder?.join(std::process::id().to_string());
        are_fine.then_some(Arguments { program: program?, folder, sizes, rounds, only })
    }
}

fn run(arguments: &Arguments) -> ExitCode {
    let Arguments { program, folder, sizes, rounds, only } = arguments;
    if !network::is_there() {
        println!(
            "This system gives nobody a network namespace: no node is cut off from the others."
        );
    }
    println!("| fault, for 5 s | nodes | nobody writes, ms | longest write elsewhere, ms | |");
    println!("|---|---|---|---|---|");
    let mut passed = 0;
    let mut failed = 0;
    for nodes in sizes {
        let is_wanted = |(fault, name): &(Fault, &str)| fault.can_be(*nodes) && name.contains(only);
        let faults = FAULTS.into_iter().filter(is_wanted);
        for (fault, name) in faults {
            let folder = folder.join(format!("{nodes}-{fault:?}"));
            let mut costs = Vec::new();
            for round in 1..=*rounds {
                let folder = folder.join(round.to_string());
                match measure(program, &folder, *nodes, fault) {
                    Ok(cost) => {
                        costs.push(cost);
                        passed += 1;
                        let _ = std::fs::remove_dir_all(&folder);
                    }
                    Err(failure) => {
                        failed += 1;
                        println!("FAILED  {name}, {nodes} nodes: {failure}");
                        println!("Data and logs of the nodes are in {}", folder.display());
                    }
                }
            }
            if !costs.is_empty() {
                print(fault, name, *nodes, &costs);
            }
        }
    }
    if network::is_there() && NARROW.contains(&**only) {
        let folder = folder.join("narrow");
        match narrow::measure(program, &folder) {
            Ok(bytes) => {
                passed += 1;
                println!("{NARROW}: {} MiB written in 10 s, and no election", bytes >> 20);
            }
            Err(failure) => {
                failed += 1;
                println!("FAILED  {NARROW}: {failure}");
                println!("Data and logs of the nodes are in {}", folder.display());
            }
        }
    }
    println!("{passed} passed, {failed} failed");
    if failed > 0 {
        return ExitCode::FAILURE;
    }
    let _ = std::fs::remove_dir_all(folder);
    ExitCode::SUCCESS
}

fn print(fault: Fault, name: &str, nodes: usize, costs: &[Cost]) {
    let range = |of: fn(&Cost) -> Duration| {
        let of = costs.iter().map(|cost| of(cost).as_millis());
        let least = of.clone().min().unwrap_or(0);
        let most = of.max().unwrap_or(0);
        if least == most { most.to_string() } else { format!("{least} to {most}") }
    };
    let is_over = |limit| costs.iter().any(|cost| cost.without_writes > limit);
    // This is shown but does not fail the test, because a busy machine takes longer.
    let remark = match fault.limit().filter(|limit| is_over(*limit)) {
        Some(limit) => format!("more than {} ms", limit.as_millis()),
        None => String::new(),
    };
    let nobody = range(|cost| cost.without_writes);
    let elsewhere = range(|cost| cost.longest_write);
    println!("| {name} | {nodes} | {nobody} | {elsewhere} | {remark} |");
}

fn measure(
    program: &str,
    folder: &std::path::Path,
    nodes: usize,
    fault: Fault,
) -> Result<Cost, Failure> {
    let mut cluster = Cluster::form(program, folder, nodes)?;
    let leader = cluster.settle()?;
    let order: Vec<usize> = (0..nodes).map(|step| (leader + step - 1) % nodes + 1).collect();
    let faulty = fault.nodes(&order);
    let addresses: Vec<_> = (1..=nodes).map(|node| cluster.clients(node)).collect();
    let load = Load::new("fault", &addresses);
    let from = load.run(|load| {
        load.wait_for_work(&order)?;
        let from = load.now();
        for node in faulty.iter() {
            fault.set(&mut cluster, *node, true)?;
        }
        if fault != Fault::LeaderRestarted {
            // The measured time includes the length of the fault.
            std::thread::sleep(FAULT);
        }
        for node in faulty.iter() {
            fault.set(&mut cluster, *node, false)?;
        }
        load.wait_for_writes(&order)?;
        Ok::<_, Failure>(from)
    })?;
    load.cost(from, faulty)
}
