//! The runbooks that need a catalog, a store, an archive or a new group. The program `repairs`
//! follows the others, and checks that each runbook has a test here or there.

#[path = "../../../tests/faults/processes/src/bin/repairs/alerts.rs"]
mod alerts;
#[path = "../../../tests/faults/processes/src/bin/repairs/runbook.rs"]
mod runbook;

use std::sync::Arc;

use libraft::store::{Operation, Txn};
use libraft::{Code, DirectoryStorage, GroupOptions, NodeOptions, Store};
use libraft_rig::TIMEOUT;

use crate::cluster::{Cluster, eventually};
use runbook::{Evidence, shape};

const RUNBOOKS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/runbooks");

/// Records what it sees and types.
struct Operator {
    cluster: Cluster,
    evidence: Evidence,
}

impl Operator {
    fn new(cluster: Cluster) -> Operator {
        Operator { cluster, evidence: Evidence::default() }
    }

    /// Repeats a command until it succeeds, and prints this text. Returns its output.
    fn types(&mut self, node_id: u64, command: &str, text: &str) -> String {
        self.evidence.typed.insert(shape(command));
        eventually(|| match self.cluster.run(node_id, command) {
            (true, said) if said.contains(text) => Ok(said),
            (_, said) => Err(format!("{command} on node {node_id} lacks {text:?}: {said}")),
        })
    }

    fn sees_kind(&mut self, node_id: u64, kind: &str) {
        self.cluster.until(node_id, "health --json", &format!("\"{kind}\""));
        self.evidence.seen.insert(kind.to_string());
    }

    fn sees_alert(&mut self, node_id: u64, alert: &str) {
        self.until_alert(node_id, alert, true);
        self.evidence.seen.insert(alert.to_string());
    }

    fn until_alert(&self, node_id: u64, alert: &str, fires: bool) {
        eventually(|| match self.cluster.raftctl(node_id, "metrics") {
            metrics if alerts::holds(alert, &metrics) == fires => Ok(()),
            metrics => Err(format!("{alert} is not {fires}: {metrics}")),
        })
    }

    /// Waits until node 1 is healthy and its alerts have ended. Compares with the page.
    fn has_followed(&mut self, runbook: &str) {
        self.types(1, "health", "");
        let alerts = self.evidence.seen.iter().filter(|seen| seen.starts_with("Libraft"));
        for alert in alerts {
            self.until_alert(1, alert, false);
        }
        let page = std::fs::read_to_string(format!("{RUNBOOKS}/{runbook}.md"));
        assert_eq!(self.evidence.gaps(&page.expect("it exists")), [""; 0], "in {runbook}.md");
    }

    /// Opens a store whose only member is node 1.
    fn open_store(&self, options: GroupOptions) -> Store {
        let node = NodeOptions::new("orders", 1, self.cluster.directory(1));
        let options = options.with_initial_members([(1, self.cluster.address(1))]);
        let store = Store::open(node, options).expect("it opens");
        store.wait_ready(TIMEOUT).wait().expect("it serves");
        store
    }
}

#[test]
fn the_index_of_the_runbooks_names_every_alert() {
    let index = std::fs::read_to_string(format!("{RUNBOOKS}/README.md")).expect("it exists");
    let rules = include_str!("../../../ops/alerts.yml").lines();
    for alert in rules.filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(index.contains(&format!("`{alert}`")), "docs/runbooks/README.md lacks {alert}");
    }
}

#[test]
fn a_group_forms_although_a_member_was_emptied_meanwhile() {
    let mut operator = Operator::new(Cluster::new("runbook-forming"));
    let start = |cluster: &mut Cluster, nodes: &[u64]| {
        for node_id in nodes {
            cluster.open(*node_id);
            cluster.start_group(*node_id, 7, &[1, 2, 3]);
        }
    };
    start(&mut operator.cluster, &[1, 2]);
    operator.sees_kind(1, "forming");
    eventually(|| match operator.cluster.refused(1, "health") {
        said if said.contains("node 3") && !said.contains("node 2") => Ok(()),
        said => Err(said),
    });
    operator.cluster.lose(2);
    start(&mut operator.cluster, &[2, 3]);
    operator.sees_kind(2, "formation_refused");

    for node_id in 1..=3 {
        operator.cluster.close(node_id);
    }
    for node_id in 1..=3 {
        let said = operator.types(node_id, "inspect", "VOTERS");
        assert!(!said.contains("1, 2, 3"), "{said}");
        operator.types(node_id, "forget-group 7", "holds nothing");
    }
    start(&mut operator.cluster, &[1, 2, 3]);
    for node_id in 1..=3 {
        operator.types(node_id, "ready", "");
    }
    operator.has_followed("group-does-not-form");

    // The same steps do no harm to a group that has formed.
    operator.cluster.write(1, 7, "kept");
    operator.cluster.close(1);
    operator.types(1, "inspect", "1, 2, 3");
    operator.cluster.refused(1, "forget-group 7");
}

#[test]
fn backups_resume_when_their_archive_is_back() {
    let mut operator = Operator::new(Cluster::new("runbook-backups"));
    let [archive, away, elsewhere] = [4, 5, 6].map(|place| operator.cluster.directory(place));
    for it in &[&archive, &elsewhere] {
        std::fs::create_dir(it).expect("it is made");
    }
    let store = operator.open_store(GroupOptions {
        backup_to: Some(Arc::new(DirectoryStorage::at(&archive).expect("the path is valid"))),
        backup_interval_ms: 1000,
        ..GroupOptions::new(1)
    });
    operator.types(1, "put a first", "");
    operator.types(1, "backup --all", "");
    eventually(|| {
        let _ = std::fs::remove_dir_all(&away);
        std::fs::rename(&archive, &away).map_err(|error| error.to_string())?;
        std::fs::write(&archive, "").map_err(|error| error.to_string())
    });
    operator.types(1, "put a second", "");
    operator.sees_alert(1, "LibraftBackupsFail");
    operator.sees_alert(1, "LibraftBackupTooOld");
    operator.sees_kind(1, "backups_fail");
    operator.types(1, "status", "the last attempt failed");
    operator.types(1, &format!("backup {}", elsewhere.display()), "");

    std::fs::remove_file(&archive).expect("it is removed");
    std::fs::rename(&away, &archive).expect("the archive is back");
    operator.types(1, "backup --all", "");
    let listed = operator.types(1, "backups list", "1/");
    let name = listed.split_whitespace().find(|word| word.contains('/')).expect("it has a name");
    let (chain, _) = name.rsplit_once('/').expect("it is in a chain");
    let remove = format!("backups remove {chain}");
    assert!(operator.cluster.refused(1, &remove).contains("has the newest backup"));
    operator.evidence.typed.insert(shape(&remove));
    let remove = format!("{remove} --force");
    assert!(operator.cluster.refused(1, &remove).contains("nothing was removed"));
    operator.types(1, &format!("{remove} --yes"), "");
    operator.types(1, "backup --all", "");
    operator.types(1, "backups verify", "every backup can be restored");
    operator.has_followed("backups-fail");
    store.close().wait().expect("it closes");
}

#[test]
fn a_full_store_accepts_writes_after_a_deletion_or_with_higher_limits() {
    let mut operator = Operator::new(Cluster::new("runbook-store"));
    let store = operator.open_store(GroupOptions::new(1));
    let fill = |txn: &dyn Fn(String) -> Txn| {
        let write = |number: u32| store.txn(txn(format!("cache/{number}"))).timeout(TIMEOUT).wait();
        let refusal = (0..10_000).find_map(|number| write(number).err()).expect("it is full");
        assert_eq!(refusal.code, Code::QuotaExceeded);
    };
    operator.types(1, "put kept value", "");
    operator.types(1, "store --quota-bytes 1048576 --idempotency-bytes-max 4096", "");
    fill(&|key| Txn::new().then([Operation::put(key, vec![b'x'; 32 << 10])]));
    operator.evidence.seen.insert("QUOTA_EXCEEDED".to_string());
    operator.sees_alert(1, "LibraftStoreAlmostFull");
    operator.sees_kind(1, "store_full");
    operator.types(1, "store", "of 1.0 MiB");
    operator.types(1, "get --prefix cache/ --keys-only --limit 100", "cache/0");
    operator.types(1, "delete --prefix cache/", "keys deleted");
    operator.types(1, &format!("put large {}", "x".repeat(32 << 10)), "");
    operator.types(1, "health", "");

    fill(&|key| Txn::new().then([Operation::put("a", "")]).with_idempotency_key(key));
    operator.sees_kind(1, "idempotency_full");
    operator.types(1, "store --quota-bytes 4000000000", "");
    operator.types(1, "store --idempotency-bytes-max 500000000", "");
    operator.types(1, "get kept", "value");
    operator.has_followed("store-is-full");
    store.close().wait().expect("it closes");
}

#[test]
fn a_catalog_settles_after_a_move_to_a_broken_node_and_a_failed_deletion() {
    let mut operator = Operator::new(Cluster::with_catalog("runbook-catalog", 4));
    operator.types(1, "create 7 1 2 3", "");
    operator.cluster.write(1, 7, "kept");
    operator.cluster.break_start(Some(4));
    // The move outlasts its command.
    eventually(|| {
        operator.cluster.refused(1, "move 7 3 4 --timeout 1");
        let said = operator.cluster.raftctl(1, "groups --unsettled");
        said.contains("1, 2, 4").then_some(()).ok_or(said)
    });
    operator.sees_alert(1, "LibraftCatalogUnsettled");
    operator.types(1, "groups --unsettled", "1, 2, 4");
    operator.types(1, "move 7 4 3", "voters 1, 2, 3");

    operator.cluster.refuse_deletions(true);
    operator.types(1, "set-members 7 1 2", "voters 1, 2");
    operator.sees_alert(1, "LibraftCatalogEvictionsPending");
    operator.sees_kind(3, "not_deleted");
    operator.types(1, "groups --evicted", "7");
    operator.cluster.refuse_deletions(false);
    operator.types(1, "set-members 7 1 2 3", "voters 1, 2, 3");
    assert_eq!(operator.cluster.read(3, 7), "kept");
    operator.has_followed("catalog-is-unsettled");
}
