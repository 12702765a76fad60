//! What idle and hostile clients cost a node. This is a separate program, because it counts the
//! memory of the whole process.

#[path = "../../tests/faults/processes/src/allocated.rs"]
mod allocated;
#[path = "../../tests/protocol/fuzz/raw_client.rs"]
mod raw_client;
mod support;

use std::io::Write as _;
use std::net::TcpStream;
use std::sync::{Mutex, MutexGuard, PoisonError};

use libraft::internals::security::Security;
use libraft::store::{Command, KeyRange, Operation, Txn};
use libraft::{ClientRole, Code, GroupOptions, NodeOptions, Store, generate_client_key};
use raw_client::{PART_BYTES, RawClient, frame_of, frames, ping, store};
use support::{Folder, TIMEOUT, eventually, node_options};

#[global_allocator]
static ALLOCATOR: allocated::Counting = allocated::Counting;

/// Both ends of these fit into the usual limit of 1,024 open files.
const CLIENTS_MAX: u64 = 400;

static ALONE: Mutex<()> = Mutex::new(());

/// Two members, so that every write needs both. All clients connect to the first.
struct Cluster {
    stores: Vec<Store>,
    folder: Folder,
    _alone: MutexGuard<'static, ()>,
}

impl Cluster {
    fn new() -> Cluster {
        let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
        let mut cluster = Cluster { stores: Vec::new(), folder: Folder::with_key(), _alone };
        cluster.stores = vec![cluster.open(1), cluster.open(2)];
        cluster.stores[0].put("key", "").wait().unwrap();
        cluster
    }

    fn open(&self, node_id: u64) -> Store {
        let node = NodeOptions { clients_max: CLIENTS_MAX, ..node_options(&self.folder, node_id) };
        let proposal_timeout_ms = TIMEOUT.as_millis() as u64;
        let group = GroupOptions { proposal_timeout_ms, ..GroupOptions::new(1) };
        let members = [1, 2].map(|node_id| (node_id, self.folder.address(node_id)));
        Store::open(node, group.with_initial_members(members)).unwrap()
    }

    fn key(&self, role: ClientRole) -> String {
        let cluster_key = node_options(&self.folder, 1).cluster_key;
        generate_client_key(&cluster_key, "tests", "web", role, 60 * TIMEOUT).unwrap()
    }

    fn raw(&self, role: ClientRole) -> RawClient {
        RawClient::connect(&self.folder.address(1), &Security::of_client(&self.key(role)).unwrap())
    }

    /// A new client writes, and reads all keys.
    fn check_service(&self) {
        let client = Store::connect([self.folder.address(1)], &self.key(ClientRole::Write), 1);
        let client = client.unwrap();
        client.put("key", "").timeout(TIMEOUT).wait().unwrap();
        client.range(KeyRange::all()).timeout(TIMEOUT).wait().unwrap();
        client.close().wait().unwrap();
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for store in self.stores.iter() {
            let _ = store.close().wait();
        }
    }
}

fn allocated_bytes() -> usize {
    allocated::take_peak_bytes();
    allocated::take_peak_bytes()
}

fn command(operation: Operation) -> Vec<u8> {
    Command::Txn { txn: operation.into(), applied_index: 0 }.encode().unwrap().to_vec()
}

#[test]
#[cfg(target_os = "linux")]
fn an_idle_client_with_a_watch_costs_no_thread_and_little_memory() {
    let cluster = Cluster::new();
    let member = &cluster.stores[0];
    let threads = || std::fs::read_dir("/proc/self/task").unwrap();
    let revision = member.put("large", vec![7; 100_000]).wait().unwrap();
    let bytes = allocated_bytes();
    let threads_before = threads().count();
    let sockets = Vec::from_iter((0..CLIENTS_MAX).map(|_| {
        let mut client = cluster.raw(ClientRole::Read);
        // This fills the node's buffers once.
        client.ask(&store::call(&store::range(KeyRange::key("large")))).unwrap().unwrap();
        client.write(&frames(1, &store::call(&store::changes(KeyRange::all(), revision)))).unwrap();
        client.socket
    }));
    let are_waiting = || member.status().wait().unwrap().watchers == CLIENTS_MAX;
    eventually("all watches", || are_waiting().then_some(()));
    let each = allocated_bytes().saturating_sub(bytes) / sockets.len();
    println!("{each} bytes for each client");
    assert!(each < 20 << 10, "{each} bytes for each client");
    assert!(threads().count() < threads_before + 20);
}

/// The node's growth, while a reader sends `count` such requests and reads no answer.
fn growth_bytes(cluster: &Cluster, request: &[u8], count: u64) -> usize {
    let mut client = cluster.raw(ClientRole::Read);
    let before = allocated_bytes();
    let requests = (1..=count).flat_map(|id| frames(id, &store::call(request)));
    client.write(&Vec::from_iter(requests)).unwrap();
    // The long read of another reader waits for its turn behind those.
    cluster.raw(ClientRole::Read).ask(&store::call(request)).unwrap().unwrap();
    cluster.check_service();
    allocated::take_peak_bytes() - before
}

#[test]
fn a_client_that_reads_no_answers_takes_bounded_memory_while_others_are_served() {
    let cluster = Cluster::new();
    cluster.stores[0].put("large", vec![7; 1 << 20]).wait().unwrap();
    let bytes = growth_bytes(&cluster, &store::range(KeyRange::key("large")), 250);
    assert!(bytes < 160 << 20, "{bytes} bytes");
}

#[test]
fn the_unread_answers_of_many_clients_keep_to_the_limit_and_leave_room_for_a_writer() {
    let cluster = Cluster::new();
    cluster.stores[0].put("large", vec![7; 2 << 20]).wait().unwrap();
    let txn = Txn::new().then(vec![Operation::get("large"); 7]);
    let read = Command::Txn { txn, applied_index: 0 }.encode().unwrap();
    let before = allocated_bytes();
    let readers = Vec::from_iter((0..40).map(|_| {
        let mut client = cluster.raw(ClientRole::Read);
        client.write(&frames(1, &store::call(&store::write(&read, false)))).unwrap();
        client.socket.peek(&mut [0]).unwrap();
        client
    }));
    let bytes = allocated_bytes().saturating_sub(before);
    assert!(bytes < 256 << 20, "{} clients hold {bytes} bytes", readers.len());
    let put = command(Operation::put("large", vec![8; 2 << 20]));
    let mut writer = cluster.raw(ClientRole::Write);
    writer.ask(&store::call(&store::write(&put, false))).unwrap().unwrap();
}

#[test]
fn the_watches_of_a_reader_take_no_more_than_its_share() {
    let cluster = Cluster::new();
    let revision = cluster.stores[0].put("key", "").wait().unwrap();
    let watch = store::call(&store::changes(KeyRange::key("other"), revision));
    let mut reader = cluster.raw(ClientRole::Read);
    let before = allocated_bytes();
    for first in (0..).step_by(1000) {
        let watches = (first..first + 1000).flat_map(|id| frames(id, &watch));
        reader.write(&Vec::from_iter(watches)).unwrap();
        if let Err(refusal) = reader.ask(&ping()).unwrap() {
            assert_eq!(refusal.code, Code::Busy);
            break;
        }
    }
    let bytes = allocated_bytes().saturating_sub(before);
    println!("{bytes} bytes");
    assert!(bytes < 70 << 20, "{bytes} bytes");
}

#[test]
fn a_follower_forwards_only_a_few_requests_of_readers_at_a_time() {
    use libraft::internals::control::{ControlRequest, GroupCommand};
    const COUNT: u64 = 200;
    let folder = Folder::with_key();
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    let open = |node_id| NodeOptions { clients_max: 1, ..node_options(&folder, node_id) };
    let nodes = [1, 2].map(|node_id| libraft::Node::open(open(node_id)).unwrap());
    let options = support::group_options(&support::members_of(&nodes));
    let members = nodes.map(|node| support::start(node, options.clone(), Default::default()));
    let leader = support::leader(&members);
    support::read(&members[1 - leader].group).unwrap();
    let key = generate_client_key(&open(1).cluster_key, "tests", "web", ClientRole::Read, TIMEOUT);
    let security = Security::of_client(&key.unwrap()).unwrap();
    let mut reader = RawClient::connect(&folder.address(2 - leader as u64), &security);

    let _frozen = support::freeze(&members[leader].node);
    let view = postcard::to_vec(&ControlRequest::ToLeader(1, GroupCommand::View)).unwrap();
    let views = (1..=COUNT).flat_map(|id| frames(id, &view));
    reader.write(&Vec::from_iter(views.chain(frames(COUNT + 1, &ping())))).unwrap();
    let answers = std::iter::repeat_with(|| reader.answer().unwrap());
    let unforwarded = answers.take_while(|(id, _)| *id <= COUNT).filter(|it| it.1.is_ok()).count();
    assert!(unforwarded as u64 > COUNT - 20, "{unforwarded} were answered at once");
}

#[test]
fn many_reads_of_a_long_range_do_not_hold_their_items_at_once() {
    let cluster = Cluster::new();
    for high in 0..25 {
        let puts = (0..100).map(|low| Operation::put([high, low], ""));
        cluster.stores[0].txn(Txn::new().then(puts)).wait().unwrap();
    }
    let bytes = growth_bytes(&cluster, &store::range(KeyRange::all()), 200);
    assert!(bytes < 24 << 20, "{bytes} bytes");
}

#[test]
fn clients_that_never_finish_their_messages_are_dropped_before_they_fill_the_node() {
    const EACH_BYTES: usize = 60 << 20;
    let cluster = Cluster::new();
    let hoard = |_| {
        let mut client = cluster.raw(ClientRole::Read);
        for id in 0..EACH_BYTES / PART_BYTES {
            client.write(&frame_of(id as u64, &[0; PART_BYTES], false)).ok()?;
        }
        client.ask(&ping()).ok().map(|_| client)
    };
    let kept = Vec::from_iter((0..5).filter_map(hoard));
    assert!((1..=(256 << 20) / EACH_BYTES).contains(&kept.len()), "{} were kept", kept.len());
    cluster.check_service();
}

#[test]
fn a_member_returns_among_idle_clients_and_handshakes_that_never_end() {
    let mut cluster = Cluster::new();
    cluster.stores[1].close().wait().unwrap();
    let security = Security::of_client(&cluster.key(ClientRole::Read)).unwrap();
    let begin = |_| {
        let mut socket = TcpStream::connect(cluster.folder.address(1)).unwrap();
        socket.write_all(security.dialed().unwrap().to_send()).unwrap();
        socket
    };
    let _clients = Vec::from_iter((0..150).map(|_| cluster.raw(ClientRole::Read).socket));
    let _handshakes = Vec::from_iter((0..300).map(begin));
    cluster.stores[1] = cluster.open(2);
    cluster.check_service();
}

#[test]
fn a_reader_adds_nothing_to_the_log_and_a_writer_jumps_no_queue() {
    let cluster = Cluster::new();
    let member = &cluster.stores[0];
    let get = || Txn::from(Operation::get("key"));
    let reader = Store::connect([cluster.folder.address(1)], &cluster.key(ClientRole::Read), 1);
    let reader = reader.unwrap();
    let expected = member.txn(get()).wait().unwrap();
    let applied_index = || member.status().wait().unwrap().applied_index;
    let before = applied_index();
    for _ in 0..100 {
        assert_eq!(reader.txn(get()).wait().unwrap(), expected);
    }
    // The store has entries of its own.
    assert!(applied_index() < before + 100);

    let mut writer = cluster.raw(ClientRole::Write);
    let mut refusal = |command: &[u8], is_urgent| {
        let answer = writer.ask(&store::call(&store::write(command, is_urgent)));
        answer.unwrap().err().map(|error| error.code)
    };
    let renew = |count| Command::Renew(vec![1; count]).encode().unwrap();
    let put = command(Operation::put("key", ""));
    let denied = Some(Code::PermissionDenied);
    assert_eq!([refusal(&put, false), refusal(&put, true)], [None, denied]);
    assert_eq!([refusal(&renew(400), true), refusal(&renew(1 << 20), false)], [None, denied]);
}
