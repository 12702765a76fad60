//! The targets for what a client's bytes reach. Most feed a real node through TLS, once as a reader
//! and once as a writer. It has a store, a catalog and a group of the program. An admin may stop a
//! node, so none takes part; but its requests are decoded before the role is checked.

use std::io::ErrorKind;
use std::net::Shutdown;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use libraft::catalog::{self, CatalogGroup, GroupFactory, GroupSpec};
use libraft::internals::control::{
    ArchiveCall, ControlAnswer, ControlRequest, GroupCall, GroupCommand, NodeCommand,
    ProposalRequest,
};
use libraft::internals::runtime::ClientFitness;
use libraft::internals::security::Security;
use libraft::internals::wire::PROTOCOL_MAX;
use libraft::machine::{AppliedEntry, MachineError, MachineResult, SnapshotReader, SnapshotWriter};
use libraft::store::{Command, Compare, KeyRange, LimitChanges, Limits, Operation, Query, Txn};
use libraft::{Bytes, GroupOptions, Machine, Node, NodeOptions, StateMachine, Store};
use libraft::{Catalog, Change, ClientRole, Code, generate_client_key, generate_cluster_key};

use super::raw_client::{PART_BYTES, RawClient, call, encoded, frame_of, frames, ping, store};

const KEY_PREFIX: &str = "libraft-client-1-";
const YEAR: Duration = Duration::from_secs(365 * 86_400);

/// A node of its own for each role, so that the writer's changes do not hide the reader's.
struct Victim {
    role: ClientRole,
    address: String,
    security: Security,
    client: Mutex<RawClient>,
    node: Node,
    store: Store,
    _catalog: Catalog,
    has_applied: Arc<AtomicBool>,
}

/// Notes that it has applied an entry.
struct Echo(Arc<AtomicBool>);

impl StateMachine for Echo {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        self.0.store(true, Ordering::Relaxed);
        Ok(entries.iter().map(|entry| entry.data.clone()).collect())
    }

    fn query(&self, data: &[u8]) -> MachineResult<Bytes> {
        Ok(Bytes::copy_from_slice(data))
    }

    fn save_snapshot(&mut self, _: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(())
    }

    fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> {
        Ok(())
    }
}

struct NoGroups;

impl GroupFactory for NoGroups {
    fn start(&self, _: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        Err(MachineError::new("only an admin creates groups"))
    }

    fn delete(&self, _: &CatalogGroup) -> MachineResult<()> {
        Ok(())
    }
}

fn victims() -> &'static [Victim; 2] {
    static VICTIMS: OnceLock<[Victim; 2]> = OnceLock::new();
    let start = |role| Victim::start(role).expect("a node can be started");
    VICTIMS.get_or_init(|| [ClientRole::Read, ClientRole::Write].map(start))
}

impl Victim {
    fn start(role: ClientRole) -> libraft::Result<Victim> {
        let program = std::env::current_exe().expect("the program has a path");
        let directory = program.with_extension(role.name());
        let _ = std::fs::remove_dir_all(&directory);
        let cluster_key = generate_cluster_key()?;
        let key = generate_client_key(&cluster_key, "c", "web", role, YEAR)?;
        let options = NodeOptions::new("c", 1, directory);
        let node = Node::open(NodeOptions { cluster_key, clients_max: 100, ..options })?;
        let address = node.status()?.address;
        let security = Security::of_client(&key)?;
        let group = |id| GroupOptions::new(id).with_initial_members([(1, address.clone())]);
        let store = Store::start(&node, group(1))?;
        let _catalog = Catalog::start(&node, group(2), NoGroups)?;
        let has_applied = Arc::<AtomicBool>::default();
        node.start_group(group(3), Echo(has_applied.clone()))?.read_index().wait()?;
        store.put("key", "1").wait()?;
        let client = Mutex::new(RawClient::connect(&address, &security));
        Ok(Victim { role, address, security, client, node, store, _catalog, has_applied })
    }

    /// The request may wait for ever. The next one cancels it, by using its id.
    fn send(&self, request: &[u8]) {
        let mut client = self.client.lock().expect("no input has failed");
        let sent = client.write(&[frames(1, request), frames(2, &ping())].concat());
        sent.expect("the node reads on");
        loop {
            let (id, answer) = client.answer().expect("the node answers");
            check_answer(answer);
            if id == 2 {
                return self.check_state();
            }
        }
    }

    /// The store serves, and nothing has happened that needs a higher role.
    fn check_state(&self) {
        let status = self.store.status().wait().expect("the store serves");
        assert_eq!(status.limits, Limits::default());
        if self.role == ClientRole::Read {
            assert_eq!((status.revision, status.leases, status.idempotency_keys), (2, 0, 0));
            assert!(!self.has_applied.load(Ordering::Relaxed));
        }
        for group in [1, 2, 3].map(|id| self.node.group(id).expect("the group runs")) {
            let status = group.status().expect("the node runs");
            assert!(status.failure.is_none(), "{status:?}");
            assert_eq!(group.members().expect("the group runs").len(), 1);
        }
        assert!(self.node.group(7).is_none());
    }
}

fn check_answer(answer: libraft::Result<ControlAnswer>) {
    if let Err(error) = answer {
        assert!(!matches!(error.code, Code::Panicked | Code::Internal), "{error}");
    }
}

/// The first byte is the length of the hello's body. Frames follow that.
pub fn connection(bytes: &[u8]) {
    let Some((length, rest)) = bytes.split_first() else { return };
    let (hello, frames) = rest.split_at(rest.len().min(usize::from(*length)));
    let victim = &victims()[0];
    if let Ok(mut client) = RawClient::greet(&victim.address, &victim.security, hello) {
        // The fuzzer's inputs are too short for a frame that is not the last.
        let first = frame_of(3, &[0; PART_BYTES], false);
        // The node may have closed the connection already.
        let _ = client.write(&[&first, frames].concat());
        let _ = client.socket.shutdown(Shutdown::Write);
        let end = loop {
            match client.answer() {
                Ok((_, answer)) => check_answer(answer),
                Err(error) => break error.kind(),
            }
        };
        assert!(!matches!(end, ErrorKind::WouldBlock | ErrorKind::TimedOut), "it stays open");
    }
    victim.send(&ping());
}

pub fn connection_seeds() -> Vec<Vec<u8>> {
    let hello = [&[4][..], &PROTOCOL_MAX.to_le_bytes()].concat();
    vec![[hello, frames(1, &ping()), frames(1, &[]), frames(3, &[0])].concat()]
}

pub fn control_request(bytes: &[u8]) {
    for victim in victims().iter() {
        victim.send(bytes);
    }
}

pub fn control_seeds() -> Vec<Vec<u8>> {
    let group_id = 1;
    let address = "127.0.0.1:1".to_string();
    let steps = vec![Change::add_learner(2, address.clone())];
    let to_group = |group_id, call| ControlRequest::ToGroup {
        group_id,
        generation: 0,
        fitness: ClientFitness::Unfit,
        call,
    };
    let proposal = |data| ProposalRequest { data, expected_term: None, key: None };
    let set_limits = Bytes::from(set_limits());
    let requests = [
        ControlRequest::Locate(group_id),
        ControlRequest::LocateHistory(group_id),
        ControlRequest::ToFormation {
            group_id: 3,
            formation: libraft::Uuid::NIL,
            fitness: ClientFitness::Unfit,
            call: GroupCall::Query("a".into(), Duration::MAX),
        },
        to_group(3, GroupCall::Query("a".into(), Duration::MAX)),
        to_group(3, GroupCall::IndexedQuery("a".into(), Duration::MAX)),
        to_group(3, GroupCall::Propose("a".into(), Duration::MAX)),
        to_group(3, GroupCall::ProposeWith(proposal("a".into()), Duration::MAX)),
        to_group(3, GroupCall::Change(steps.clone(), Duration::ZERO)),
        to_group(group_id, GroupCall::Propose(set_limits.clone(), YEAR)),
        to_group(group_id, GroupCall::ProposeWith(proposal(set_limits), YEAR)),
        to_group(
            2,
            GroupCall::Handler(
                catalog::HANDLER_NAME.into(),
                catalog::CatalogRequest::List.encode(),
            ),
        ),
        ControlRequest::FindHandler(catalog::HANDLER_NAME.to_string()),
        ControlRequest::ToLeader(group_id, GroupCommand::View),
        ControlRequest::ToLeader(group_id, GroupCommand::Skip(1)),
        ControlRequest::Summary,
        ControlRequest::Groups { after: Some(1) },
        ControlRequest::Events { after: u64::MAX, wait: true },
        ControlRequest::Drain(Duration::MAX),
        ControlRequest::Change { group_id, steps },
        ControlRequest::ToNode { node_id: 2, address, command: NodeCommand::Hosted },
        ControlRequest::Archive { group_id: None, call: ArchiveCall::Get("backups/a".to_string()) },
    ];
    requests.map(|request| encoded!(request)).to_vec()
}

pub fn store_request(bytes: &[u8]) {
    control_request(&store::call(bytes));
}

pub fn store_seeds() -> Vec<Vec<u8>> {
    let mut seeds = store::others();
    seeds.push(store::range(KeyRange::between("a", "z")));
    seeds.push(store::changes(KeyRange::all(), 1));
    seeds.push(store::write(&command_seeds()[0], true));
    for seed in &seeds {
        let victim = &victims()[1];
        let mut client = RawClient::connect(&victim.address, &victim.security);
        let error = client.ask(&store::call(seed)).expect("the node answers").err();
        let is_understood = error.as_ref().is_none_or(|it| it.code == Code::PermissionDenied);
        assert!(is_understood, "the store's requests have changed: {error:?}");
    }
    seeds
}

pub fn command(bytes: &[u8]) {
    store_request(&store::write(bytes, false));
}

pub fn command_seeds() -> Vec<Vec<u8>> {
    let query = Query::new(KeyRange::all()).with_revision(1).with_limit(1).with_count(true);
    let read = Txn::new().when([Compare::value("key", "1")]).then([Operation::Get(query)]);
    let write = Txn::new()
        .then([Operation::put_with_lease("a/1", "", 0), Operation::increment("key", i64::MIN)])
        .otherwise([Operation::Delete(KeyRange::starting_at("k"))]);
    let commands = [
        Command::Txn { txn: read, applied_index: 0 },
        Command::Txn { txn: write.clone(), applied_index: 0 },
        Command::Txn { txn: write.with_idempotency_key("k"), applied_index: u64::MAX },
        Command::Grant { ttl_ms: 100, is_lock: true },
        Command::Renew(vec![1, u64::MAX]),
        Command::Revoke(1),
        Command::Compact(2),
        Command::Form { formation: [1; 16], has_predecessor: true, unix_time_us: 1 },
    ];
    let encoded = commands.map(|command| command.encode().expect("it is valid").to_vec());
    [&encoded[..], &[set_limits()]].concat()
}

/// A command that only an admin may give, and whose effect shows.
fn set_limits() -> Vec<u8> {
    let mut limits = LimitChanges::default();
    limits.history_ms = Some(1);
    Command::SetLimits(limits).encode().expect("it is valid").to_vec()
}

pub fn catalog_request(bytes: &[u8]) {
    control_request(&call(catalog::HANDLER_NAME, bytes));
}

pub fn catalog_seeds() -> Vec<Vec<u8>> {
    use catalog::CatalogRequest::{Availabilities, Create, List, ListEvicted, Own, SetMembers};
    let set_members = SetMembers { group_id: 7, members: vec![1, 2] };
    let requests =
        [Create(GroupSpec::new(7, [1])), set_members, List, ListEvicted, Own, Availabilities];
    requests.map(|request| request.encode().to_vec()).to_vec()
}

/// A name that an authority has signed.
pub fn name(bytes: &[u8]) {
    let name = String::from_utf8_lossy(bytes);
    if let Some(client) = super::security().client_named(&name) {
        assert_eq!(name, format!("libraft://c/client/{}/{}", client.role.name(), client.name));
        assert!(client.name.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'/'));
    }
}

pub fn name_seeds() -> Vec<Vec<u8>> {
    vec![b"libraft://c/client/write/web".to_vec()]
}

/// Any other text would be the path of a file.
pub fn key(bytes: &[u8]) {
    let digits = String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}")));
    let text = String::from_utf8_lossy(bytes);
    for (start, rest) in [(KEY_PREFIX, &*digits), (KEY_PREFIX, &text), ("-----BEGIN", &text)] {
        if let Err(error) = Security::of_client(&format!("{start}{rest}")) {
            assert_eq!(error.code, Code::InvalidArgument, "{error}");
        }
    }
}

pub fn key_seeds() -> Vec<Vec<u8>> {
    let cluster_key = generate_cluster_key().expect("the system has random numbers");
    let key = generate_client_key(&cluster_key, "c", "web", ClientRole::Read, YEAR);
    let digits = key.expect("the arguments are valid").split_off(KEY_PREFIX.len());
    let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).expect("it is hexadecimal");
    vec![(0..digits.len()).step_by(2).map(byte).collect()]
}
