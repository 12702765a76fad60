//! `raftctl` on a store.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use libraft::store::{KeyRange, LockOptions, Renewal};
use libraft::{GroupOptions, NodeOptions, Store};
use serde_json::{Value, json};

struct Site {
    directory: PathBuf,
    store: Store,
}

/// A `raftctl` whose input stays open.
struct Running {
    child: Child,
    lines: std::io::Lines<BufReader<std::process::ChildStdout>>,
}

impl Site {
    fn new(name: &str) -> Site {
        let name = format!("store-{name}-{}", std::process::id());
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        let _ = std::fs::remove_dir_all(&directory);
        let group = GroupOptions::new(7).with_initial_members([(1, "127.0.0.1:0")]);
        let store = Store::open(NodeOptions::new("shop", 1, &directory), group).unwrap();
        store.wait_ready(Duration::from_secs(60)).wait().unwrap();
        Site { directory, store }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        command.args(arguments).env("LIBRAFT_DIRECTORY", &self.directory).stdin(Stdio::null());
        command
    }

    /// The exit code, and both outputs.
    fn run(&self, arguments: &[&str]) -> (i32, String) {
        let output = self.command(arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code().unwrap(), text)
    }

    fn start(&self, arguments: &[&str]) -> Running {
        let mut command = self.command(arguments);
        // A shell starts a background job with SIGQUIT ignored, and raftctl would pass that on.
        // SAFETY: the closure makes one system call, which installs no handler.
        unsafe {
            command.pre_exec(|| {
                libc::signal(libc::SIGQUIT, libc::SIG_DFL);
                Ok(())
            })
        };
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        Running { lines: BufReader::new(child.stdout.take().unwrap()).lines(), child }
    }
}

impl Running {
    fn line(&mut self) -> Option<String> {
        self.lines.next().map(Result::unwrap)
    }

    fn kill(&self, signal: i32) {
        // SAFETY: takes no pointers.
        unsafe { libc::kill(self.child.id() as i32, signal) };
    }

    /// Waits until all processes that have its output have ended.
    fn code(&mut self) -> Option<i32> {
        assert_eq!(self.line(), None);
        self.child.wait().unwrap().code()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        let _ = self.store.close().wait();
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

#[test]
fn keys_are_put_read_watched_and_deleted() {
    let site = Site::new("keys");
    let mut watch = site.start(&["watch", "--prefix", "a/", "--after", "1"]);
    assert_eq!(site.run(&["put", "a/1", "-1"]), (0, "put at revision 2\n".into()));
    let mut put = site.start(&["put", "a/2"]);
    put.child.stdin.take().unwrap().write_all(b"x\n\x1b\xff").unwrap();
    assert_eq!(put.line().unwrap(), "put at revision 3");

    assert_eq!(site.command(&["get", "a/2"]).output().unwrap().stdout, b"x\n\x1b\xff");
    assert_eq!(site.run(&["get", "--prefix", "a/"]).1, "a/1\t-1\na/2\tx\\n\\u{1b}\\xff\n");
    let first = ["get", "--prefix", "a/", "--limit", "1", "--count"];
    assert!(site.run(&first).1.contains("these are 1 of 2 keys"));
    assert!(site.run(&first[..5]).1.contains("there are more keys"));
    let found: Value = serde_json::from_str(&site.run(&["get", "a/2", "--json"]).1).unwrap();
    assert_eq!(found["items"][0]["value_hex"], json!("780a1bff"));
    assert_eq!(site.run(&["get", "b"]), (3, "raftctl: there is no key 'b'\n".into()));
    assert_eq!(site.run(&["get", "b", "--json"]).0, 3);
    assert_eq!(site.run(&["get", "b", "--revision", "99"]).0, 1);
    assert_eq!(site.run(&["get", "--prefix", "b"]).0, 0);
    assert!(site.run(&["put", "", "v"]).1.contains("the key is empty"));

    assert_eq!(site.run(&["delete", "--prefix", ""]).0, 1);
    assert_eq!(site.run(&["delete", "--prefix", "a"]).1, "keys deleted: 2; the revision is 4\n");
    assert_eq!(site.run(&["get", "a/1", "--revision", "3"]).1, "-1");
    let lines: Vec<_> = (0..4).filter_map(|_| watch.line()).collect();
    assert_eq!([&lines[0], &lines[3]], ["2\tput\ta/1\t-1", "4\tdelete\ta/2\t"]);
}

#[test]
fn an_export_is_imported_with_its_bytes_and_ttls_and_a_prefix_is_read_in_parts() {
    let from = Site::new("export");
    let large = vec![b'x'; 1 << 20];
    for number in 0..9 {
        from.store.put(format!("large/{number}"), &large).wait().unwrap();
    }
    from.store.put(b"\xff\n", "caf\u{e9}\r\n").wait().unwrap();
    assert_eq!(from.run(&["put", "brief", "1", "--ttl", "2h"]).0, 0);
    let listed = from
        .command(&["get", "--prefix", "large/", "--reverse", "--limit", "8", "--json"])
        .output();
    let page: Value = serde_json::from_slice(&listed.unwrap().stdout).unwrap();
    assert_eq!((&page["count"], &page["more"]), (&json!(8), &json!(true)));
    assert_eq!(page["items"][7]["key"], "large/1");

    let export = from.command(&["export"]).output().unwrap().stdout;
    let to = Site::new("import");
    let file = to.directory.join("tmp/export");
    // As Windows PowerShell saves it.
    let saved = format!("\u{feff}{}\n", String::from_utf8(export).unwrap()).replace('\n', "\r\n");
    std::fs::write(&file, Vec::from_iter(saved.encode_utf16().flat_map(u16::to_le_bytes))).unwrap();
    assert_eq!(to.run(&["import", file.to_str().unwrap()]), (0, "keys imported: 11\n".into()));
    let items = |site: &Site| site.store.range(KeyRange::all()).wait().unwrap().items.into_iter();
    assert!(items(&from).map(|it| (it.key, it.value)).eq(items(&to).map(|it| (it.key, it.value))));
    let lease = to.store.get("brief").wait().unwrap().unwrap().lease;
    let ttl = to.store.lease_info(lease).wait().unwrap().unwrap().ttl;
    assert!((3_600..=7_200).contains(&ttl.as_secs()), "{ttl:?}");
}

#[test]
fn an_import_keeps_the_last_value_of_a_key_and_names_a_wrong_line() {
    let site = Site::new("lines");
    let file = site.directory.join("tmp/lines");
    let import = |lines: &[&str]| {
        std::fs::write(&file, lines.join("\n")).unwrap();
        site.run(&["import", file.to_str().unwrap()])
    };
    let first = r#"{"key":"a","value":"1"}"#;
    assert_eq!(import(&[first, r#"{"key_hex":"61","value":"2"}"#]).0, 0);
    for (line, reason) in [
        (r#"{"key":"b","value":"1","tll_ms":500}"#, "unknown field `tll_ms`"),
        (r#"{"key":"b","value":1}"#, "expected a string"),
        (r#"{"key":"b"}"#, "either `value` or `value_hex`"),
        (r#"{"key":"b","val"#, "EOF"),
    ] {
        let (code, text) = import(&[first, line]);
        assert!(code == 1 && text.contains("line 2: ") && text.contains(reason), "{text}");
    }
    assert_eq!(site.run(&["get", "--prefix", ""]), (0, "a\t2\n".into()));
}

#[test]
fn leases_are_listed_with_their_keys_and_revoked() {
    let site = Site::new("leases");
    let grant = || site.store.lease(Duration::from_secs(600), Renewal::Manual).wait().unwrap();
    let revoked = grant().id();
    let kept = grant().id();
    for key in [&b"a"[..], b"\xff"] {
        site.store.put_with_lease(key, "", revoked).wait().unwrap();
    }
    let list = || serde_json::from_str::<Value>(&site.run(&["leases", "--json"]).1).unwrap();
    let first = &list()["leases"][0];
    assert_eq!((&first["id"], &first["ttl_ms"]), (&json!(revoked), &json!(600_000)));
    assert_eq!(first["keys"], json!([{ "key": "a" }, { "key_hex": "ff" }]));
    let table = site.run(&["leases"]).1;
    assert!(table.lines().count() == 3 && table.contains(" 2  a\n"), "{table}");

    let revoke = || site.run(&["revoke-lease", &revoked.to_string()]).0;
    assert_eq!([revoke(), revoke()], [0, 1]);
    assert_eq!(site.store.get("a").wait().unwrap(), None);
    assert_eq!(list()["leases"][0]["id"], json!(kept));
}

#[test]
fn an_operator_can_delete_from_a_full_store_and_raise_its_quota() {
    let site = Site::new("limits");
    site.run(&["store", "--quota-bytes", "8000", "--idempotency-bytes-max", "1024"]);
    let put = |number: u64| site.run(&["put", &number.to_string(), &"x".repeat(700)]);
    let (number, (_, refusal)) =
        (0..).map(|n| (n, put(n))).find(|(_, (code, _))| *code != 0).unwrap();
    assert!(number == 8 && refusal.contains("raise `quota_bytes`"), "{number}: {refusal}");
    assert_eq!(site.run(&["delete", "0"]).0, 0);
    assert!(site.run(&["store", "--quota-bytes", "80000"]).1.contains("7 keys, 0 leases"));
    assert_eq!(put(number).0, 0);
    let status = site.run(&["status"]).1;
    assert!(
        status.contains("group 7: the store has 8 keys, and uses ")
            && status.contains(" KiB of 78.1 KiB ("),
        "{status}"
    );
    let [status, store] = ["status", "store"].map(|it| site.run(&[it, "--json"]).1);
    let [status, store] = [status, store].map(|it| serde_json::from_str::<Value>(&it).unwrap());
    assert_eq!(status["stores"][0]["used_bytes"], store["used_bytes"]);
    assert!(
        site.run(&["metrics"])
            .1
            .contains("libraft_store_quota_bytes{cluster=\"shop\",group=\"7\"} 80000\n")
    );
}

#[test]
fn a_command_runs_under_the_lock_with_its_token_and_its_exit_code() {
    let site = Site::new("lock");
    let script = "echo $LIBRAFT_LOCK_TOKEN; read line; exit 3";
    let mut first = site.start(&["lock", "job", "--ttl", "60", "--", "sh", "-c", script]);
    let token = first.line().unwrap();
    assert_eq!(
        site.store.holder("job").wait().unwrap().unwrap().create_revision.to_string(),
        token
    );
    assert_eq!(site.run(&["lock", "job", "--no-wait", "--", "echo", "ran"]).0, 75);
    assert_eq!(site.run(&["lock", "job", "--timeout", "0.2", "--", "echo", "ran"]).0, 75);

    drop(first.child.stdin.take());
    assert_eq!(first.code(), Some(3));
    assert_eq!(site.run(&["lock", "job", "--", "echo", "ran"]), (0, "ran\n".into()));
    assert!(site.run(&["lock", "job", "--", "/no/such"]).1.contains("cannot run /no/such"));
    assert_eq!(site.store.holder("job").wait().unwrap(), None);
}

#[test]
fn a_command_and_its_children_are_ended_when_the_lock_is_lost() {
    let site = Site::new("lost");
    let script = "trap '' TERM; cat <&0 >/dev/null; echo survived";
    let script = format!("echo started; ({script}); echo survived");
    let mut running = site.start(&["lock", "job", "--ttl", "60", "--", "sh", "-c", &script]);
    running.line();
    site.store.delete_range(KeyRange::all()).wait().unwrap();
    assert_eq!(running.code(), Some(75));
}

#[test]
fn a_signal_reaches_the_command_or_ends_the_wait_and_frees_the_lock() {
    let site = Site::new("signals");
    let arguments = ["lock", "job", "--ttl", "60", "--", "sh", "-c", "echo started; exec cat"];
    let mut holder = site.start(&arguments);
    holder.line();
    let mut queue = site.store.watch(KeyRange::all()).wait().unwrap();
    let mut waiter = site.start(&arguments);
    queue.next().unwrap().unwrap();
    for running in [&mut waiter, &mut holder] {
        running.kill(libc::SIGTERM);
        assert_eq!(running.code(), Some(128 + libc::SIGTERM));
    }
    let brief = Duration::from_secs(30);
    drop(site.store.lock("job", LockOptions::default()).timeout(brief).wait().unwrap());
}

#[test]
fn the_children_of_a_command_end_with_raftctl_however_it_ends() {
    let site = Site::new("orphans");
    for signal in [libc::SIGKILL, libc::SIGQUIT, libc::SIGTERM] {
        let script = "ulimit -c 0; (trap '' TERM QUIT; echo started; cat >/dev/null) <&3 & wait";
        let name = signal.to_string();
        let script = format!("exec 3<&0; {script}");
        let mut running = site.start(&["lock", &name, "--ttl", "60", "--", "sh", "-c", &script]);
        running.line();
        running.kill(signal);
        running.code();
    }
}
