//! Clients that write and read a few registers through every node, and record a history.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use libraft_demo::Failure;
use libraft_demo::client::{Client, RequestError};

use crate::linearizability::{Action, Moment, Operation, check};

const REGISTERS: u64 = 4;
const CLIENTS_PER_NODE: usize = 2;
/// The pause after an error, so that clients do not flood the nodes with retries.
const PAUSE: Duration = Duration::from_millis(10);
const OPERATIONS_MIN: usize = 500;
const TIMEOUT: Duration = Duration::from_secs(60);

/// All clients of all nodes.
pub struct Load<'a> {
    began: Instant,
    /// The name of the run. Each run uses fresh registers.
    name: &'a str,
    nodes: &'a [SocketAddr],
    is_over: AtomicBool,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    registers: BTreeMap<u64, Vec<Operation>>,
    /// When the writes of each node's clients were acknowledged, and how long each took.
    writes: Vec<(usize, Moment, Duration)>,
}

/// What a fault cost.
#[derive(Clone, Copy, Debug)]
pub struct Cost {
    /// The longest time in which no write of any client was acknowledged.
    pub without_writes: Duration,
    /// The longest write through a node that had no fault.
    pub longest_write: Duration,
}

impl<'a> Load<'a> {
    pub fn new(name: &'a str, nodes: &'a [SocketAddr]) -> Load<'a> {
        let is_over = AtomicBool::new(false);
        let seen = Mutex::default();
        Load { began: Instant::now(), name, nodes, is_over, seen }
    }

    /// Runs the clients for the duration of `body`.
    pub fn run<T>(&self, body: impl FnOnce(&Self) -> T) -> T {
        std::thread::scope(|scope| {
            for client in 0..self.nodes.len() * CLIENTS_PER_NODE {
                scope.spawn(move || self.client(client));
            }
            let result = body(self);
            self.is_over.store(true, Ordering::Relaxed);
            result
        })
    }

    /// Waits until all clients have made calls, and until there are enough of them for a
    /// meaningful check.
    pub fn wait_for_work(&self, nodes: &[usize]) -> Result<(), Failure> {
        let until = Instant::now() + TIMEOUT;
        let count = || {
            let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
            seen.registers.values().map(Vec::len).sum::<usize>()
        };
        while count() < OPERATIONS_MIN {
            if Instant::now() > until {
                return Err(Failure(format!("only {} operations in a minute", count())));
            }
            std::thread::sleep(PAUSE);
        }
        self.wait_for_writes(nodes)
    }

    /// Waits until a write that began now is acknowledged at each of the nodes.
    pub fn wait_for_writes(&self, nodes: &[usize]) -> Result<(), Failure> {
        let now = self.now();
        let until = Instant::now() + TIMEOUT;
        let is_missing = |node: &&usize| {
            let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
            let is_new = |(at, ended, took): &(usize, Moment, Duration)| {
                at == *node && *ended >= now + took.as_nanos() as u64
            };
            !seen.writes.iter().rev().any(is_new)
        };
        while let Some(node) = nodes.iter().find(is_missing) {
            if Instant::now() > until {
                let seconds = TIMEOUT.as_secs();
                return Err(Failure(format!("no write through node {node} for {seconds} s")));
            }
            std::thread::sleep(PAUSE);
        }
        Ok(())
    }

    pub fn now(&self) -> Moment {
        self.began.elapsed().as_nanos() as Moment
    }

    fn client(&self, number: usize) {
        let node = number / CLIENTS_PER_NODE;
        let mut connection = None;
        for count in 0.. {
            if self.is_over.load(Ordering::Relaxed) {
                return;
            }
            // Values are unique across all clients.
            let value = (count * self.nodes.len() * CLIENTS_PER_NODE + number) as u64;
            let register = value / 7 % REGISTERS;
            let is_write = count % 2 == 0;
            let key = format!("{}-{register}", self.name);
            let called = self.now();
            let answer =
                match connection.take().map_or_else(|| Client::connect(self.nodes[node]), Ok) {
                    Ok(mut client) => {
                        let answer = if is_write {
                            client.put(&key, value.to_string().as_bytes()).map(|_| None)
                        } else {
                            client.get(&key)
                        };
                        connection = Some(client);
                        answer
                    }
                    Err(_) => {
                        std::thread::sleep(PAUSE);
                        continue;
                    }
                };
            let ended = answer.is_ok().then(|| self.now());
            let action = match answer {
                Ok(_) if is_write => Action::Write(value),
                Ok(read) => {
                    Action::Read(read.and_then(|value| String::from_utf8(value).ok()?.parse().ok()))
                }
                Err(error) => {
                    let may_have_happened = match &error {
                        // `<code> <outcome> ...`
                        RequestError::Refused { message, .. } => {
                            message.split(' ').nth(1) != Some("rejected")
                        }
                        RequestError::Broken(_) => {
                            connection = None;
                            true
                        }
                    };
                    std::thread::sleep(PAUSE);
                    if !is_write || !may_have_happened {
                        continue;
                    }
                    Action::Write(value)
                }
            };
            let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
            if let (true, Some(ended)) = (is_write, ended) {
                seen.writes.push((node + 1, ended, Duration::from_nanos(ended - called)));
            }
            let operation = Operation { action, called, ended };
            seen.registers.entry(register).or_default().push(operation);
        }
    }

    /// The cost of a fault that began at `from`, when the `faulty` nodes were still healthy and all
    /// clients were writing. Call this after the clients have stopped. Returns an error if the
    /// clients' history is not linearizable.
    pub fn cost(&self, from: Moment, faulty: &[usize]) -> Result<Cost, Failure> {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        for (register, operations) in &seen.registers {
            check(operations).map_err(|why| {
                Failure(format!("not linearizable, register {}-{register}: {why}", self.name))
            })?;
        }
        let mut ends: Vec<Moment> = seen.writes.iter().map(|(_, ended, _)| *ended).collect();
        ends.sort_unstable();
        let gaps = ends.windows(2).filter(|pair| pair[1] > from).map(|pair| pair[1] - pair[0]);
        let others = seen.writes.iter().filter(|(node, ..)| !faulty.contains(node));
        let longest = others.filter(|(_, ended, _)| *ended > from).map(|(.., took)| *took).max();
        Ok(Cost {
            without_writes: Duration::from_nanos(gaps.max().unwrap_or(0)),
            longest_write: longest.unwrap_or_default(),
        })
    }
}
