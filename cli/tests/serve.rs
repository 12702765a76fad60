//! `raftctl serve`, and what a member reports about the address that it listens on.

#![cfg(target_os = "linux")]

use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use libraft::store::{Operation, Txn};
use libraft::{Credentials, GroupOptions, NodeOptions, Problem, ProblemKind, Store};
use libraft_rig::{Port, TIMEOUT, poll};
use socket2::{Domain, Socket, Type};

#[test]
fn no_command_repeats_a_key_that_is_in_the_wrong_place() {
    let key = libraft::generate_cluster_key().unwrap();
    for line in [
        "status KEY",
        "status KEY --json",
        "status --endpoints KEY --json",
        "status",
        "status --help",
        "client-key --cluster shop --name web --role KEY",
        "client-key --cluster shop --name web --role read --cluster-key-file KEY",
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        command.args(line.replace("KEY", &key).split(' ')).env("LIBRAFT_DIRECTORY", &key);
        let output = command.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains("[redacted]") && !text.contains(&key[20..40]), "{line}: {text}");
    }
}

/// A text as editors and shells save it.
fn saved_forms(text: &str) -> [Vec<u8>; 4] {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let little = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big = windows.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let indented = format!("# Of the shop.\n\n  {}", text.replace('\n', " \n  "));
    [windows.into_bytes(), little, big, indented.into_bytes()]
}

#[test]
fn keys_and_recovery_files_are_read_as_windows_and_editors_save_them() {
    let folder = Folder::new("saved");
    let key = libraft::generate_cluster_key().unwrap();
    let port = Port::reserve().unwrap();
    let address = port.address;
    let mut served = folder.serve(&format!("--members 3={address} -o clients_max=9"), &key);
    eventually(|| folder.attach().put("a", "b").wait());
    folder.run("mkdir archive; raftctl backup -d 3 $PWD/archive");
    let check = |text: &str, line: &str| {
        for form in saved_forms(text) {
            fs::write(folder.0.join("saved"), form).unwrap();
            folder.run(line);
        }
    };
    let derive =
        "raftctl client-key --cluster shop --name web --role read --cluster-key-file saved";
    check(&key, derive);
    check(
        &folder.run(derive),
        &format!("LIBRAFT_CLIENT_KEY=saved raftctl get a --endpoints {address}"),
    );
    check(
        &folder.run("raftctl backup-key"),
        "raftctl backups list archive --backup-key-file saved",
    );
    // A program that reads the file as UTF-8 passes the byte order mark on.
    folder.run(&format!(
        "LIBRAFT_CLUSTER_KEY=\u{feff}{key} raftctl client-key --cluster c --name n --role read"
    ));
    served.kill(libc::SIGTERM);
    assert_eq!(served.code(), Some(0));
    let inventory = folder.run("raftctl recover inventory -d 3 2>/dev/null | tee saved");
    let plan = || folder.shell("raftctl recover plan --lost 9 saved");
    let of_plain_file = plan();
    for form in saved_forms(&inventory) {
        fs::write(folder.0.join("saved"), form).unwrap();
        assert_eq!(plan(), of_plain_file);
    }
}

#[test]
fn control_characters_in_a_name_reach_no_terminal() {
    let folder = Folder::new("names");
    let arguments = "--members 3=127.0.0.1:0";
    let mut served = folder.serve_as("a\u{1b}[2J\nb\u{202e}", "3", arguments, "");
    folder.attach();
    let metrics = folder.run("raftctl metrics -d 3");
    served.kill(libc::SIGTERM);
    assert_eq!(served.code(), Some(0));
    let mut refused = folder.serve_as("shop", "3", arguments, "");
    assert_eq!(refused.code(), Some(1));
    let (_, of_path) = folder.shell("raftctl recover plan --lost 2 'a\u{1b}[2J\nb\u{202e}'");
    for text in [metrics, fs::read_to_string(&refused.log).unwrap(), of_path] {
        assert!(text.contains("u{1b}[2J") && !text.contains(['\u{1b}', '\u{202e}']), "{text}");
    }
}

/// Not an IP address to libraft, so it asks the resolver, which reads it as 127.0.1.1.
const OWN_NAME: &str = "127.0.257";
/// Reserved for documentation, so nothing answers.
const OTHER_HOST: &str = "192.0.2.1:7001";

struct Folder(PathBuf);

struct Served {
    child: Child,
    log: PathBuf,
}

impl Folder {
    fn new(name: &str) -> Folder {
        let name = format!("serve-{name}-{}", std::process::id());
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        let _ = fs::remove_dir_all(&path);
        fs::create_dir_all(&path).unwrap();
        Folder(path)
    }

    /// Runs node 3 in the directory `3`. `key` goes into its environment.
    fn serve(&self, arguments: &str, key: &str) -> Served {
        self.serve_as("shop", "3", arguments, key)
    }

    fn serve_as(&self, cluster: &str, directory: &str, arguments: &str, key: &str) -> Served {
        let log = self.0.join(format!("{directory}.log"));
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        command.args(["serve", "--cluster", cluster, "--node-id", "3", "-d", directory]);
        command.args(arguments.split(' '));
        command.env("LIBRAFT_CLUSTER_KEY", key).env("LIBRAFT_TIMEOUT", "0.001");
        command.current_dir(&self.0).stderr(File::create(&log).unwrap());
        Served { child: command.spawn().unwrap(), log }
    }

    /// Runs a shell's command line here, and returns whether it has succeeded, and its output.
    fn shell(&self, line: &str) -> (bool, String) {
        let line = line.replace("raftctl", env!("CARGO_BIN_EXE_raftctl"));
        let output = Command::new("sh").args(["-ec", &line]).current_dir(&self.0).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.success(), text)
    }

    fn run(&self, line: &str) -> String {
        let (has_succeeded, text) = self.shell(line);
        assert!(has_succeeded, "{line}: {text}");
        text
    }

    fn attach(&self) -> Store {
        eventually(|| Store::attach(self.0.join("3"), 1))
    }

    fn node(&self, node_id: u64) -> NodeOptions {
        NodeOptions::new("shop", node_id, self.0.join(node_id.to_string()))
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

impl Served {
    fn await_log(&self, text: &str) {
        eventually(|| {
            let log = fs::read_to_string(&self.log).unwrap();
            log.contains(text).then_some(()).ok_or(log)
        });
    }

    fn http_address(&self) -> String {
        self.await_log("the node is open");
        let log = fs::read_to_string(&self.log).unwrap();
        log.split_once("http://").unwrap().1.lines().next().unwrap().to_string()
    }

    fn kill(&self, signal: i32) {
        // SAFETY: takes no pointers.
        unsafe { libc::kill(self.child.id() as i32, signal) };
    }

    fn code(&mut self) -> Option<i32> {
        eventually(|| self.child.try_wait().unwrap().ok_or("it still runs")).code()
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

fn eventually<T, E: Debug>(attempt: impl FnMut() -> Result<T, E>) -> T {
    poll(TIMEOUT, Duration::from_millis(20), attempt).unwrap()
}

fn connect(address: &str, sent: &str) -> TcpStream {
    connect_from([127, 0, 0, 1], address, sent)
}

fn connect_from(host: [u8; 4], address: &str, sent: &str) -> TcpStream {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from((host, 0)).into()).unwrap();
    socket.connect(&address.parse::<SocketAddr>().unwrap().into()).unwrap();
    let mut stream = TcpStream::from(socket);
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(sent.as_bytes()).unwrap();
    stream
}

/// All that the server sends before it closes the connection.
fn response(mut stream: TcpStream) -> String {
    let mut text = String::new();
    if let Err(error) = stream.read_to_string(&mut text) {
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    }
    text
}

fn await_page(address: &str, path: &str, status: u16, part: &str) {
    eventually(|| {
        let text = response(connect(address, &format!("GET {path} HTTP/1.1\r\n\r\n")));
        let fits = text.starts_with(&format!("HTTP/1.1 {status} ")) && text.contains(part);
        fits.then_some(()).ok_or(text)
    });
}

fn problem(store: &Store, kind: ProblemKind) -> Result<Problem, Vec<Problem>> {
    let problems = store.health().wait().unwrap().problems;
    problems.iter().find(|problem| problem.kind == kind).cloned().ok_or(problems)
}

#[test]
fn it_is_the_third_voter_beside_two_programs_and_returns_when_it_was_emptied() {
    let folder = Folder::new("third");
    let key = libraft::generate_cluster_key().unwrap();
    let ports = [(); 3].map(|()| Port::reserve().unwrap());
    let members = Vec::from_iter((1..).zip(ports.iter().map(|port| port.address.to_string())));
    let listed = Vec::from_iter(members.iter().map(|(id, address)| format!("{id}={address}")));
    let arguments = format!("--members {} -o priority=-1", listed.join(","));
    let mut served = folder.serve(&arguments, &key);
    served.await_log("the node is open");
    served.kill(libc::SIGHUP);
    let [first, second] = [1, 2].map(|node_id| {
        let node = folder.node(node_id).with_credentials(Credentials::ClusterKey(key.clone()));
        Store::open(node, GroupOptions::new(1).with_initial_members(members.clone())).unwrap()
    });
    served.await_log("the member is ready");
    first.put("a", "1").timeout(TIMEOUT).wait().unwrap();
    assert!(folder.attach().get("a").timeout(TIMEOUT).wait().unwrap().is_some());
    served.kill(libc::SIGTERM);
    assert_eq!(served.code(), Some(0));

    fs::remove_dir_all(folder.0.join("3")).unwrap();
    fs::write(folder.0.join("key"), format!("{key}\n")).unwrap();
    let mut served = folder.serve(&format!("{arguments} --cluster-key-file key"), "");
    served.await_log("the member is ready");
    second.close().wait().unwrap();
    eventually(|| first.put("b", "2").wait());
    assert!(folder.attach().get("a").timeout(TIMEOUT).wait().unwrap().is_some());
    served.kill(libc::SIGINT);
    assert_eq!(served.code(), Some(0));
    first.close().wait().unwrap();
}

#[test]
fn a_witness_joins_two_programs_by_itself_and_lets_one_of_them_go_on() {
    let folder = Folder::new("witness");
    let key = libraft::generate_cluster_key().unwrap();
    let ports = [(); 3].map(|()| Port::reserve().unwrap());
    let members = Vec::from_iter((1..=2).zip(ports.iter().map(|port| port.address.to_string())));
    let [first, second] = [1, 2].map(|node_id| {
        let mut node = folder.node(node_id).with_credentials(Credentials::ClusterKey(key.clone()));
        node.clients_max = 4;
        Store::open(node, GroupOptions::new(1).with_initial_members(members.clone())).unwrap()
    });
    let own = ports[2].address;
    let arguments = format!("--witness --listen-address {own} --join {}", ports[0].address);
    let mut served = folder.serve(&arguments, &key);
    eventually(|| match folder.shell("raftctl members -d 3") {
        (true, table) if table.contains("witness ") && table.contains("fail: 1") => Ok(()),
        (_, text) => Err(text),
    });
    first.close().wait().unwrap();
    eventually(|| second.put("a", "1").wait());
    served.await_log("node 1 does not answer");
    served.kill(libc::SIGTERM);
    assert_eq!(served.code(), Some(0));
    second.close().wait().unwrap();
}

#[test]
fn another_host_runs_the_commands_that_its_key_allows() {
    let folder = Folder::new("endpoints");
    let key = libraft::generate_cluster_key().unwrap();
    let [own, dead, new] = [(); 3].map(|()| Port::reserve().unwrap());
    let served = folder.serve(&format!("--members 3={} -o clients_max=20", own.address), &key);
    served.await_log("the member is ready");
    let run = |words: &str, variable: &str, key: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        command.args(words.split(' ')).env(variable, key).env("LIBRAFT_DIRECTORY", "elsewhere");
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let [reader, admin] = ["read", "admin"].map(|role| {
        run(
            &format!("client-key --cluster shop --name ops --role {role}"),
            "LIBRAFT_CLUSTER_KEY",
            &key,
        )
        .1
    });
    let expect = |words: &str, key: &str, code: i32, part: &str| {
        let words = format!("{words} --endpoints {},{}", dead.address, own.address);
        let (found, text) = run(&words, "LIBRAFT_CLIENT_KEY", key);
        assert!(found == Some(code) && text.contains(part), "{words}: {found:?}: {text}");
    };
    expect("put a first", &admin, 0, "");
    expect("put a second", &reader, 1, "needs the role write");
    expect("get a", &reader, 0, "first");
    expect("get b", &reader, 3, "");
    expect("status", &reader, 0, "node 3");
    expect("status", "", 1, "requires TLS");
    expect("groups", &reader, 1, "no catalog runs");

    // A group of one grows only without its list.
    drop(served);
    let served = folder.serve(&format!("--listen-address {} -o clients_max=20", own.address), &key);
    served.await_log("the member is ready");
    let mut node = folder.node(4).with_credentials(Credentials::ClusterKey(key.clone()));
    node.listen_address = new.address.to_string();
    let joining = Store::open(node, GroupOptions::new(1)).unwrap();
    let add = format!("add 4 {}", new.address);
    expect(&add, &reader, 1, "needs the role admin");
    expect(&add, &admin, 0, "");
    served.await_log("client ops (admin)");
    assert!(joining.get("a").timeout(TIMEOUT).wait().unwrap().is_some());
    joining.close().wait().unwrap();
}

#[test]
fn it_runs_a_catalog_of_stores_whose_backups_follow_the_key() {
    let folder = Folder::new("catalog");
    let port = Port::reserve().unwrap();
    folder.run("mkdir archive; raftctl backup-key >key");
    let arguments = format!(
        "--members 3={} --catalog --store-directory stores --http-address 127.0.0.1:0 \
         --backup-to archive --backup-key-file key -o backup_interval_ms=100",
        port.address
    );
    let mut served = folder.serve(&arguments, "");
    await_page(&served.http_address(), "/ready", 200, "");
    folder.run("raftctl backup-key >key");
    served.kill(libc::SIGHUP);
    served.await_log("the backup key was read again");
    folder.run("raftctl create -d 3 7 3; raftctl put -d 3 -g 7 k/1 a; raftctl put -d 3 -g 7 k/2 b");
    folder
        .run("raftctl put -d 3 -g 7 k/3 c --ttl 600; raftctl store -d 3 -g 7 --operations-max 500");
    eventually(|| {
        match folder.shell("raftctl backups verify archive -g 7 --backup-key-file key") {
            (true, _) => Ok(()),
            (false, text) => Err(text),
        }
    });
    served.kill(libc::SIGTERM);
    assert_eq!(served.code(), Some(0));

    let served = folder.serve(&arguments, "");
    served.await_log("the member is ready");
    assert_eq!(
        folder.run("raftctl get -d 3 -g 7 --prefix k/ --reverse"),
        "k/3\tc\nk/2\tb\nk/1\ta\n"
    );
    let status = folder.run("raftctl store -d 3 -g 7");
    assert!(status.contains("1 leases") && status.contains("operations_max 500"), "{status}");
    assert_eq!(fs::read_dir(folder.0.join("stores")).unwrap().count(), 1);
}

#[test]
fn a_large_prefix_is_deleted_in_parts_and_its_neighbours_stay() {
    let folder = Folder::new("parts");
    let _served = folder.serve("--members 3=127.0.0.1:0 --store-directory keys", "");
    let store = folder.attach();
    for high in 0..210 {
        let puts = (0..100).map(|low| Operation::put([b'k', high, low], ""));
        store.txn(Txn::new().then(puts)).timeout(TIMEOUT).wait().unwrap();
    }
    folder.run("raftctl put -d 3 j 1; raftctl put -d 3 l 2");
    let deleted = folder.run("raftctl delete -d 3 --prefix k --timeout 60");
    assert_eq!(deleted, "keys deleted: 21000; the revision is 216\n");
    assert_eq!(folder.run("raftctl get -d 3 --prefix ''"), "j\t1\nl\t2\n");
}

#[test]
fn it_takes_options_by_name_makes_backups_and_exits_when_its_node_fails() {
    let folder = Folder::new("options");
    fs::create_dir(folder.0.join("archive")).unwrap();
    let options = "-o log_directory=7 -o insecure_transport=true -o backup_interval_ms=100";
    let arguments = format!("--members 3=127.0.0.1:0 --backup-to archive {options}");
    let mut served = folder.serve(&arguments, "");
    folder.attach().put("a", "1").timeout(TIMEOUT).wait().unwrap();
    eventually(|| fs::metadata(folder.0.join("archive/backups/1")));
    fs::rename(folder.0.join("7"), folder.0.join("moved")).unwrap();
    fs::remove_dir_all(folder.0.join("moved")).unwrap();
    assert_eq!(served.code(), Some(1));
    served.await_log("raftctl: the node is out of service");
}

#[test]
fn its_http_port_has_metrics_and_tells_ready_from_healthy() {
    let folder = Folder::new("http");
    let ports = [(); 2].map(|()| Port::reserve().unwrap());
    let members = [2, 3].into_iter().zip(ports.iter().map(|port| port.address.to_string()));
    let listed = format!("--members 2={},3={}", ports[0].address, ports[1].address);
    let options = "-o priority=1 -o backup_to=archive -o backup_interval_ms=100";
    let mut served = folder.serve(&format!("{listed} {options} --http-address 127.0.0.1:0"), "");
    let address = served.http_address();
    await_page(&address, "/ready", 503, "group 1");
    await_page(&address, "/health", 503, "group 1");
    await_page(&address, "/metrics", 200, "libraft_info{cluster=\"shop\"");
    await_page(&address, "/", 404, "/metrics");

    let group = GroupOptions::new(1).with_initial_members(members);
    let other = Store::open(folder.node(2), group).unwrap();
    await_page(&address, "/ready?from=probe", 200, "");
    await_page(&address, "/health", 200, "");
    let head = response(connect(&address, "HEAD /metrics HTTP/1.0\r\n\r\n"));
    assert!(head.starts_with("HTTP/1.1 200 ") && head.ends_with("\r\n\r\n"), "{head}");

    // Failing backups are only a warning.
    eventually(|| fs::metadata(folder.0.join("archive/backups/1")));
    folder.run("until ln -sT /dev/null archive; do rm -rf moved; mv archive moved; done");
    other.put("a", "1").timeout(TIMEOUT).wait().unwrap();
    await_page(&address, "/health", 503, "backup");
    await_page(&address, "/ready", 200, "backup");
    served.kill(libc::SIGTERM);
    assert_eq!(served.code(), Some(0));
    other.close().wait().unwrap();
}

#[test]
fn slow_and_hostile_http_clients_neither_block_a_probe_nor_pile_up() {
    let folder = Folder::new("hostile");
    let served = folder.serve("--members 3=127.0.0.1:0 --http-address 127.0.0.1:0", "");
    let address = served.http_address();
    await_page(&address, "/ready", 200, "");
    let endless = format!("GET /ready HTTP/1.1\r\nCookie: {}", "x".repeat(20_000));
    for request in [&endless, "POST /ready HTTP/1.1\r\n\r\n", "\x16\x03\x01"] {
        assert!(response(connect(&address, request)).starts_with("HTTP/1.1 400 "));
    }

    let descriptors = || fs::read_dir(format!("/proc/{}/fd", served.child.id())).unwrap().count();
    let before = descriptors();
    let mut of_another_host = connect_from([127, 0, 0, 2], &address, "GET /rea");
    let mut slow = Vec::from_iter((0..120).map(|_| connect(&address, "GET /ready HT")));
    await_page(&address, "/ready", 200, "");
    assert!(descriptors() < before + 80);
    of_another_host.write_all(b"dy HTTP/1.1\r\n\r\n").unwrap();
    assert!(response(of_another_host).starts_with("HTTP/1.1 200 "));
    // Nothing has displaced this one, so it ends at its deadline.
    assert_eq!(response(slow.pop().unwrap()), "");
}

#[test]
fn sighup_reads_the_cluster_keys_again_and_a_bad_file_changes_nothing() {
    let folder = Folder::new("keys");
    let port = Port::reserve().unwrap();
    folder.run("raftctl cluster-key >old; raftctl cluster-key >new; cp old key");
    let arguments =
        format!("--members 3={} -o clients_max=20 --cluster-key-file key", port.address);
    let mut served = folder.serve(&arguments, "");
    served.await_log("the member is ready");
    let accepts = |file: &str| {
        let key =
            format!("client-key --cluster shop --name a --role read --cluster-key-file {file}");
        let status = format!("raftctl status --endpoints {}", port.address);
        folder.shell(&format!("LIBRAFT_CLIENT_KEY=$(raftctl {key}) {status}")).0
    };
    let reload = |served: &Served, change: &str, logged: &str| {
        folder.run(change);
        served.kill(libc::SIGHUP);
        served.await_log(logged);
        [accepts("old"), accepts("new")]
    };
    assert_eq!(reload(&served, "rm key", "keeps its credentials: cannot read key"), [true, false]);
    assert_eq!(reload(&served, ": >key", "keeps its credentials: `cluster"), [true, false]);

    // This process waits for the directory, and must not take over with the keys of its start.
    folder.run("cp old key; ln -s 3 shared");
    let second = folder.serve_as("shop", "shared", &arguments, "");
    second.await_log("the member is ready");
    assert_eq!(reload(&served, "cp new key", "keys of this node were replaced"), [false, true]);
    second.kill(libc::SIGHUP);
    served.kill(libc::SIGTERM);
    assert_eq!(served.code(), Some(0));
    second.await_log("keys of this node were replaced");
    assert_eq!([accepts("old"), accepts("new")], [false, true]);
}

#[test]
fn sighup_reads_the_backup_key_again_and_a_new_chain_begins() {
    let folder = Folder::new("backup-key");
    folder.run("raftctl backup-key >old; raftctl backup-key >new; cp old key");
    let arguments = "--members 3=127.0.0.1:0 --backup-to archive --backup-key-file key \
                     -o backup_interval_ms=100";
    let served = folder.serve(arguments, "");
    let verify =
        |key| folder.shell(&format!("raftctl backups verify archive --backup-key-file {key}"));
    let await_chains = |count: usize| {
        let (_, spans) = folder.shell("raftctl backups list archive");
        (spans.lines().count() == 1 + count).then_some(()).ok_or(spans)
    };
    eventually(|| await_chains(1));
    assert_eq!([verify("old").0, verify("new").0], [true, false]);
    folder.run("echo rubbish >key");
    served.kill(libc::SIGHUP);
    served.await_log("keeps its backup key");
    folder.run("cat new old >key");
    served.kill(libc::SIGHUP);
    eventually(|| await_chains(2));
    assert_eq!([verify("old").0, verify("new").0, verify("key").0], [false, false, true]);
}

#[test]
fn sighup_reads_the_certificate_again_and_a_bad_file_changes_nothing() {
    let folder = Folder::new("certificate");
    let new_key = "openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes";
    folder.run(&format!(
        "{new_key} -x509 -keyout ca.key -subj /CN=ca -out ca.pem
         {new_key} -keyout node.key -subj /CN=node -out node.csr
         echo subjectAltName=URI:libraft://shop/node/3 >node.ext"
    ));
    let sign = "openssl x509 -req -in node.csr -CA ca.pem -CAkey ca.key -extfile node.ext";
    folder.run(&format!("{sign} -days 30 -out node.pem"));
    let files = "-o certificate=node.pem -o private_key=node.key -o authorities=ca.pem";
    let served = folder.serve(&format!("--members 3=127.0.0.1:0 {files}"), "");
    let store = folder.attach();
    let expiry = || {
        let metrics = store.metrics().wait().unwrap();
        let line = metrics.lines().find(|line| line.starts_with("libraft_certificate_exp"));
        line.unwrap().rsplit_once(' ').unwrap().1.parse::<f64>().unwrap()
    };
    let first = expiry();
    folder.run("echo damaged >node.pem");
    served.kill(libc::SIGHUP);
    served.await_log("keeps its credentials: `certificate`");
    assert_eq!(expiry(), first);
    folder.run(&format!("{sign} -days 90 -out node.pem"));
    served.kill(libc::SIGHUP);
    served.await_log("the certificate of this node was replaced");
    assert!(expiry() > first);
}

#[test]
fn a_rehearsal_has_the_data_of_production_and_cannot_write_to_its_archive() {
    let folder = Folder::new("rehearsal");
    let alone = "--members 3=127.0.0.1:0";
    let production = folder.serve(&format!("{alone} --backup-to archive"), "");
    production.await_log("the member is ready");
    folder.run("raftctl put a precious -d 3; raftctl backup -d 3; ln -s archive link");
    drop(production);
    let listing = || folder.run("find archive -printf '%p %s %T@\\n' | sort");
    let before = listing();

    for (cluster, arguments, reason) in [
        ("drill", "--restore-from archive --backup-to link", "excludes --backup-to"),
        ("drill", "-o restore_from=archive -o backup_to=archive", "excludes --backup-to"),
        ("shop", "--restore-from archive", "give a rehearsal another --cluster"),
    ] {
        let mut refused = folder.serve_as(cluster, "refused", &format!("{alone} {arguments}"), "");
        assert_eq!(refused.code(), Some(1), "{arguments}");
        refused.await_log(reason);
    }
    for (directory, source) in [("a", "--restore-from archive"), ("b", "-o restore_from=link")] {
        let drill = folder.serve_as("drill", directory, &format!("{alone} {source}"), "");
        drill.await_log("the member is ready");
        assert!(folder.run(&format!("raftctl get a -d {directory}")).contains("precious"));
        folder.run(&format!("raftctl put a changed -d {directory}"));
        for (command, reason) in [
            ("backup", "no `backup_to`"),
            ("backup archive", "belongs to another cluster"),
            ("backups remove 1 --yes", "no `backup_to`"),
        ] {
            let (has_succeeded, text) = folder.shell(&format!("raftctl {command} -d {directory}"));
            assert!(!has_succeeded && text.contains(reason), "{command}: {text}");
        }
    }
    assert_eq!(listing(), before);
}

#[test]
fn a_file_has_its_settings_with_units_and_the_command_line_overrides_it() {
    let folder = Folder::new("config");
    let config = "node_id = 9\r\nlog_format = 'json'\r\ntick_ms = '20ms'\r\nsegment_bytes = '4MiB'\r\n\
                  store_directory = 'keys'\r\n[members]\r\n3 = '127.0.0.1:0'\r\n";
    fs::write(folder.0.join("kv.toml"), format!("\u{feff}{config}")).unwrap();
    let served = folder.serve("--config kv.toml", "");
    served.await_log("the member is ready");
    let log = fs::read_to_string(&served.log).unwrap();
    let line = log.lines().find(|line| line.contains("the node is open")).unwrap();
    let record: serde_json::Value = serde_json::from_str(line).unwrap();
    assert!(record["level"] == "info" && record["node"] == 3, "{record}");
    let limits = folder.run("raftctl store -d 3 --quota-bytes 2GiB --history-ms 1h --timeout 1m");
    assert!(limits.contains("of 2.0 GiB") && limits.contains("history_ms 3600000"), "{limits}");
}

#[test]
fn a_mistake_in_the_file_is_named_with_its_line_and_no_key_is_quoted() {
    let folder = Folder::new("mistakes");
    let key = libraft::generate_cluster_key().unwrap();
    for (line, reason) in [
        ("tick = 1", "there is no option `tick`"),
        ("tick_ms = '2GiB'", "a duration such as"),
        ("tick_ms = 0", "`tick_ms` is 0 ms"),
        ("witness = 'yes'", "`witness` must be a boolean"),
        ("[members]\n3 = '127.0.0.1:0'\ntick_ms = 50", "put options above [members]"),
        ("members.3 = '127.0.0.1'", "port"),
        ("members = ['3=127.0.0.1:0']", "`members` must be"),
        ("tick-ms = '1B'", "`tick-ms` must be"),
        ("log_directory = '~/log'", "no shell expands"),
        ("verbose = true", "duplicate key"),
        (&format!("cluster_key = {key}"), "quot"),
    ] {
        fs::write(folder.0.join("kv.toml"), format!("verbose = false\n\n{line}\n")).unwrap();
        let mut served = folder.serve("--config kv.toml", "");
        assert_eq!(served.code(), Some(1), "{line}");
        let log = fs::read_to_string(&served.log).unwrap();
        assert!(log.contains("kv.toml, line 3: ") && log.contains(reason), "{log}");
        assert!(!log.contains(&key[20..]), "{log}");
    }
}

#[test]
fn defrag_gives_the_space_of_deleted_keys_back_and_keeps_the_others() {
    let folder = Folder::new("defrag");
    let arguments = "--members 3=127.0.0.1:0 --store-directory keys";
    let mut served = folder.serve(arguments, "");
    let store = folder.attach();
    for number in 0..40 {
        store.put(format!("large/{number}"), vec![7; 1 << 20]).wait().unwrap();
    }
    store.put("kept", "value").wait().unwrap();
    folder.run("raftctl delete -d 3 --prefix large/");
    let file_bytes = || {
        fs::read_dir(folder.0.join("keys"))
            .unwrap()
            .map(|it| it.unwrap().metadata().unwrap().len())
            .sum::<u64>()
    };
    assert!(folder.run("raftctl defrag -d 3").contains("--drop-history"));
    assert!(file_bytes() > 40 << 20);
    folder.run("raftctl defrag -d 3 --drop-history");
    assert!(file_bytes() < 4 << 20, "{}", file_bytes());
    store.put("later", "too").wait().unwrap();
    store.close().wait().unwrap();
    served.kill(libc::SIGKILL);
    served.code();
    let served = folder.serve(arguments, "");
    served.await_log("the member is ready");
    assert_eq!(folder.run("raftctl get -d 3 --prefix ''"), "kept\tvalue\nlater\ttoo\n");
}

#[test]
fn defrag_of_a_store_in_memory_is_refused_and_keeps_the_history() {
    let folder = Folder::new("defrag-memory");
    let _served = folder.serve("--members 3=127.0.0.1:0", "");
    let store = folder.attach();
    store.put("key", "value").wait().unwrap();
    let (has_succeeded, text) = folder.shell("raftctl defrag -d 3 --drop-history");
    assert!(!has_succeeded && text.contains("in memory"), "{text}");
    assert_eq!(store.status().wait().unwrap().compacted_revision, 0);
}

#[test]
fn it_refuses_wrong_options_and_secrets_on_the_command_line() {
    let folder = Folder::new("refusals");
    fs::write(folder.0.join("empty"), "").unwrap();
    for (arguments, reason) in [
        ("-o tick=1", "there is no option `tick`"),
        ("-o tick_ms=soon", "`tick_ms` must be an integer"),
        ("-o tick_ms=0", "`tick_ms` is 0 ms"),
        ("-o cluster_key=secret", "other users can read"),
        ("--cluster-key-file missing", "cannot read missing"),
        ("--cluster-key-file empty", "key"),
        ("--http-address 192.0.2.1:0", "cannot listen on --http-address 192.0.2.1:0"),
    ] {
        let mut served = folder.serve(&format!("--members 3=127.0.0.1:0 {arguments}"), "");
        assert_eq!(served.code(), Some(1), "{arguments}");
        served.await_log(reason);
    }
}

#[test]
fn a_member_on_loopback_says_so_if_another_member_is_on_another_host() {
    let port = Port::reserve().unwrap();
    let own = format!("{OWN_NAME}:{}", port.address.port());
    for (arguments, detail) in [
        (format!("3={own}"), "which resolves to 127.0.1.1"),
        (format!("3=192.0.2.3:7001 --listen-address {own}"), "which resolves to 127.0.1.1"),
        (format!("3={}", port.address), "is 127.0.0.1:"),
    ] {
        let folder = Folder::new("loopback");
        let served = folder.serve(&format!("--members 1={OTHER_HOST},{arguments}"), "");
        let store = folder.attach();
        let found = eventually(|| problem(&store, ProblemKind::ListensOnLoopback));
        assert!(found.detail.contains("`listen_address`") && found.detail.contains(detail));
        assert_eq!(found.node_id, Some(1));
        served.await_log(&found.detail);
        // The errors of a group's calls quote its own problem.
        let names_it = |forming: &Problem| forming.message.contains(&found.detail);
        eventually(|| problem(&store, ProblemKind::Forming).ok().filter(names_it).ok_or("not yet"));
    }
}

#[test]
fn a_node_that_waits_to_be_added_says_so_if_its_name_hides_loopback() {
    let folder = Folder::new("waiting");
    let _served = folder.serve(&format!("--listen-address {OWN_NAME}:0"), "");
    let store = folder.attach();
    let found = eventually(|| problem(&store, ProblemKind::ListensOnLoopback));
    assert!(found.detail.contains("127.0.1.1"), "{found}");
}

#[test]
fn a_cluster_that_is_wholly_on_loopback_reports_nothing() {
    for size in [1, 2] {
        let folder = Folder::new("local");
        let ports = [(); 2].map(|()| Port::reserve().unwrap());
        let addresses = ports.iter().map(|port| format!("{OWN_NAME}:{}", port.address.port()));
        let group = GroupOptions::new(1).with_initial_members((1..=size).zip(addresses));
        let first = Store::open(folder.node(1), group.clone()).unwrap();
        if size == 2 {
            let has_dialed = |forming: &Problem| forming.message.contains("refused");
            eventually(|| problem(&first, ProblemKind::Forming).ok().filter(has_dialed).ok_or(()));
            assert!(problem(&first, ProblemKind::ListensOnLoopback).is_err());
        }
        let second = (size == 2).then(|| Store::open(folder.node(2), group).unwrap());
        for store in [first].iter().chain(&second) {
            store.wait_ready(TIMEOUT).wait().unwrap();
            assert!(problem(store, ProblemKind::ListensOnLoopback).is_err());
        }
        if let Some(store) = &second {
            store.close().wait().unwrap();
        }
    }
}
