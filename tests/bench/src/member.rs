//! The member in Rust of `interfaces/run.py`, which describes its arguments and its lines.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use libraft::store::{KeyRange, Query};
use libraft::{Group, GroupOptions, Node, NodeOptions, Pending, Role, Store};
use raftctl::bench::member::Counter;

use crate::Outcome;

const KEYS: u64 = 100_000;
const WATCHERS: usize = 2_000;

#[derive(clap::Args)]
pub struct MemberOptions {
    feature: String,
    node_id: u64,
    directory: PathBuf,
    addresses: Vec<String>,
}

struct Member {
    group: Group,
    /// The member's own, and that of a client.
    stores: Option<(Store, Store)>,
    _node: Option<Node>,
}

/// Keeps calls in flight: the completion of one makes the next.
struct Load {
    member: Arc<Member>,
    call: String,
    data: Vec<u8>,
    end: Instant,
    count: AtomicU64,
    ended: mpsc::Sender<libraft::Result<()>>,
}

pub fn run(options: &MemberOptions) -> Outcome<()> {
    let member = Arc::new(Member::open(options)?);
    for line in std::io::stdin().lines() {
        match line?.split(' ').collect::<Vec<_>>()[..] {
            [call, size_bytes, in_flight, seconds] => {
                let data = vec![b'x'; size_bytes.parse()?];
                let length = Duration::try_from_secs_f64(seconds.parse()?)?;
                let rate = match call {
                    "watched" => watched(&member.group, &data, length)?,
                    _ => rate(&member, call, data, in_flight.parse()?, length)?,
                };
                println!("{rate}");
            }
            _ => println!("{}", member.group.status()?.role == Role::Leader),
        }
    }
    Ok(())
}

impl Member {
    fn open(
        MemberOptions { feature, node_id, directory, addresses }: &MemberOptions,
    ) -> Outcome<Member> {
        let address = &addresses[*node_id as usize - 1];
        let of_node = NodeOptions {
            listen_address: address.clone(),
            clients_max: 8,
            ..NodeOptions::new("bench", *node_id, directory.join("raft"))
        };
        let mut of_group = GroupOptions::new(1).with_initial_members((1..).zip(addresses));
        if feature == "callbacks" {
            let node = Node::open(of_node)?;
            let group = node.start_group(of_group, Counter::default())?;
            return Ok(Member { group, stores: None, _node: Some(node) });
        }
        of_group.store_directory = (feature == "store-on-disk").then(|| directory.join("keys"));
        let own = Store::open(of_node, of_group)?;
        let client = Store::connect([address], "", 1)?;
        Ok(Member { group: own.group()?, stores: Some((own, client)), _node: None })
    }
}

fn rate(
    member: &Arc<Member>,
    call: &str,
    data: Vec<u8>,
    in_flight: usize,
    length: Duration,
) -> Outcome<f64> {
    let (ended, ends) = mpsc::channel();
    let began = Instant::now();
    let member = member.clone();
    let count = AtomicU64::new(0);
    let load =
        Arc::new(Load { member, call: call.into(), data, end: began + length, count, ended });
    for _ in 0..in_flight {
        load.repeat();
    }
    for end in ends.iter().take(in_flight) {
        end?;
    }
    Ok(load.count.load(Ordering::Relaxed) as f64 / began.elapsed().as_secs_f64())
}

impl Load {
    fn repeat(self: &Arc<Load>) {
        if Instant::now() >= self.end {
            return self.end(Ok(()));
        }
        self.count.fetch_add(1, Ordering::Relaxed);
        let Load { member, data, .. } = &**self;
        let group = &member.group;
        match (self.call.as_str(), &member.stores) {
            ("propose", _) => self.then(group.propose(data)),
            ("keyed", _) => {
                let keyed = libraft::ProposeOptions::new().with_idempotent(true);
                self.then(group.propose_with(data, keyed));
            }
            ("batch", _) => self.then(group.propose_batch([data; 64])),
            ("query", _) => self.then(group.query(data)),
            ("put", Some((own, _))) => self.then(own.put(next_key(), data)),
            ("get", Some((own, _))) => self.then(own.get(next_key())),
            ("range", Some((own, _))) => {
                self.then(own.range(Query::new(KeyRange::prefix("k/")).with_limit(10_000)));
            }
            ("client-put", Some((_, client))) => self.then(client.put(next_key(), data)),
            (call, _) => panic!("this member has no call {call}"),
        }
    }

    fn then<T: Send + 'static>(self: &Arc<Load>, call: Pending<'_, T>) {
        let load = self.clone();
        let accepted = call.on_complete(move |result| match result {
            Ok(_) => load.repeat(),
            Err(error) => load.end(Err(error)),
        });
        if accepted.is_err() {
            self.end(accepted);
        }
    }

    fn end(&self, result: libraft::Result<()>) {
        // The receiver is gone after the first error.
        let _ = self.ended.send(result);
    }
}

/// The rate of writes, each of which all watchers see.
fn watched(group: &Group, data: &[u8], length: Duration) -> Outcome<f64> {
    let mut watches = Vec::from_iter((0..WATCHERS).map(|_| group.watch("count")));
    for watch in &mut watches {
        watch.next().transpose()?;
    }
    let began = Instant::now();
    let mut count = 0.0;
    while began.elapsed() < length {
        for watch in &mut watches {
            watch.next_timeout(Duration::ZERO).transpose()?;
        }
        group.propose(data).wait()?;
        for watch in &mut watches {
            watch.next().transpose()?;
        }
        count += 1.0;
    }
    Ok(count / began.elapsed().as_secs_f64())
}

/// Visits all keys, in a scattered order.
fn next_key() -> String {
    static NUMBER: AtomicU64 = AtomicU64::new(0);
    format!("k/{:06}", NUMBER.fetch_add(7919, Ordering::Relaxed) % KEYS)
}
