//! A catalog and its archive: `restore --all`, groups that begin from backups, and deletions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::SystemTime;

use libraft::backup::Archive;
use libraft::catalog::GroupSpec;
use libraft::{Backup, Code, Error, GroupOptions, Result, Storage};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Register, eventually};

/// An archive that all nodes share.
#[derive(Default)]
pub struct Bucket(Mutex<Contents>);

#[derive(Default)]
struct Contents {
    objects: BTreeMap<String, Vec<u8>>,
    /// The methods that fail, each for one node.
    failing: BTreeSet<(u64, &'static str)>,
}

impl Bucket {
    fn lock(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().expect("no thread has panicked")
    }

    pub fn seen_by(self: &Arc<Bucket>, node_id: u64) -> Arc<dyn Storage> {
        Arc::new(Client(self.clone(), node_id))
    }

    fn fail(&self, nodes: &[u64], methods: &[&'static str]) {
        let of_node = |node_id| methods.iter().map(move |method| (node_id, *method));
        self.lock().failing = nodes.iter().copied().flat_map(of_node).collect();
    }

    /// Flips a bit wherever an object has this text.
    fn damage(&self, text: &str) {
        for content in self.lock().objects.values_mut() {
            if let Some(at) = content.windows(text.len()).position(|it| it == text.as_bytes()) {
                content[at] ^= 1;
            }
        }
    }
}

struct Client(Arc<Bucket>, u64);

impl Client {
    fn call(&self, method: &'static str) -> Result<MutexGuard<'_, Contents>> {
        let contents = self.0.lock();
        if contents.failing.contains(&(self.1, method)) {
            Err(Error::rejected(Code::Io, "out of order"))
        } else {
            Ok(contents)
        }
    }
}

impl Storage for Client {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.call("put")?.objects.insert(name.to_string(), content.to_vec());
        Ok(())
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let found = self.call("get")?.objects.get(name).cloned();
        let Some(found) = found else { return Ok(false) };
        *content = found;
        Ok(true)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.call("remove")?.objects.remove(name);
        Ok(())
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        Ok(self.call("list")?.objects.keys().filter(|it| it.starts_with(prefix)).cloned().collect())
    }
}

fn cluster(name: &str) -> (Cluster, Arc<Bucket>) {
    let bucket = Arc::<Bucket>::default();
    (Cluster::with_archive(name, "orders", [1, 2, 3], &bucket), bucket)
}

/// Loses all disks, and starts a cluster with other node ids.
fn after_disaster(old: Cluster, name: &str, bucket: &Arc<Bucket>) -> Cluster {
    drop(old);
    Cluster::with_archive(name, "orders", [4, 5, 6], bucket)
}

/// Writes to a group, and waits for the scheduled backup of that.
fn backed_up(cluster: &Cluster, bucket: &Arc<Bucket>, at: (u64, u64), text: &str) -> Backup {
    let (node_id, group_id) = at;
    cluster.write(node_id, group_id, text);
    let status = cluster.node(node_id).group(group_id).expect("it runs").status().expect("it runs");
    let storage = bucket.seen_by(0);
    eventually(|| match Archive::new(&*storage).newest(group_id, None) {
        Ok(Some(it)) if it.formation == status.formation && it.index >= status.applied_index => {
            Ok(it)
        }
        other => Err(format!("the newest backup is {other:?}")),
    })
}

fn groups(cluster: &Cluster, node_id: u64) -> Vec<Value> {
    cluster.json(node_id, "groups")["groups"].as_array().cloned().expect("it is a list")
}

fn ids(cluster: &Cluster, node_id: u64) -> Vec<u64> {
    groups(cluster, node_id).iter().filter_map(|group| group["group_id"].as_u64()).collect()
}

/// The summary of a restore that has succeeded.
fn restore(cluster: &Cluster, node_id: u64, words: &str) -> Value {
    cluster.json(node_id, &format!("restore {words} --yes"))
}

#[test]
fn all_groups_that_were_not_deleted_come_back_on_other_nodes() {
    let (old, bucket) = cluster("all-old");
    for (group_id, nodes) in [(7, "1 2 3"), (8, "1"), (9, "1"), (10, "1"), (11, "1 2 3")] {
        old.raftctl(1, &format!("create {group_id} {nodes} --data tenant-{group_id}"));
        backed_up(&old, &bucket, (1, group_id), &format!("sum of {group_id}"));
    }
    old.raftctl(2, "delete-group 11 --yes");
    let new = after_disaster(old, "all-new", &bucket);

    new.until(5, "health", "`backup_to` has group 7");
    // The program creates its groups at every start.
    let refusal = new.catalog(4).create_group(GroupSpec::new(7, [4, 5, 6])).wait().unwrap_err();
    assert_eq!(refusal.code, Code::BackupsExist);
    assert!(refusal.message.contains("`raftctl restore --all`"), "{refusal}");
    // The question gets no answer.
    let asked = new.refused(4, "restore --all");
    assert!(asked.contains("tenant-9") && !asked.contains("tenant-11"), "{asked}");
    assert!(ids(&new, 4).is_empty());

    // A restore that was interrupted continues.
    assert_eq!(restore(&new, 4, "--group 8")["restored"], json!([8]));
    new.write(4, 8, "newer");
    assert!(new.refused(4, "restore --group 8 --yes").contains("exists"));
    let summary = restore(&new, 5, "--all");
    assert_eq!((&summary["restored"], &summary["deleted"]), (&json!([7, 9, 10]), &json!([11])));
    assert!(new.raftctl(6, "restore --all").contains("nothing is left to restore\n"));

    let placed: Vec<Value> =
        groups(&new, 4).iter().map(|it| json!([it["data"], it["members"]])).collect();
    let wanted =
        json!([["tenant-7", [4, 5, 6]], ["tenant-8", [4]], ["tenant-9", [5]], ["tenant-10", [6]]]);
    assert_eq!(json!(placed), wanted);
    for node_id in 4..=6 {
        assert_eq!(new.read(node_id, 7), "sum of 7");
    }
    assert_eq!(
        [new.read(4, 8), new.read(5, 9), new.read(6, 10)],
        ["newer", "sum of 9", "sum of 10"]
    );
    // The backups of a deleted group do not keep its id.
    new.raftctl(4, "create 11 4");
    assert_eq!(new.read(4, 11), "");
    for node_id in 4..=6 {
        new.until_healthy(node_id);
    }
}

#[test]
fn a_restore_as_of_a_time_leaves_out_what_came_later() {
    let (old, bucket) = cluster("time-old");
    old.raftctl(1, "create 7 1 2 3");
    backed_up(&old, &bucket, (1, 7), "good");
    let now = || SystemTime::UNIX_EPOCH.elapsed().expect("the clock is set").as_secs();
    let time = now() + 1;
    eventually(|| (now() > time).then_some(()).ok_or("the clock stands still".into()));
    backed_up(&old, &bucket, (1, 7), "mistake");
    old.raftctl(1, "create 8 1");
    backed_up(&old, &bucket, (1, 8), "later");

    let new = after_disaster(old, "time-new", &bucket);
    let summary =
        restore(&new, 4, &format!("--all --before {}", raftctl::utc(time).replace(' ', "T")));
    assert_eq!((&summary["restored"], &summary["only_later"]), (&json!([7]), &json!([8])));
    assert_eq!(new.read(5, 7), "good");

    // What the restored group writes is the newest from now on, although its index may be lower.
    backed_up(&new, &bucket, (5, 7), "corrected");
    let third = after_disaster(new, "time-third", &bucket);
    assert_eq!(restore(&third, 4, "--all")["restored"], json!([7, 8]));
    assert_eq!(third.read(6, 7), "corrected");
}

#[test]
fn a_group_is_cloned_even_if_a_founder_is_down_or_cannot_read_the_archive() {
    let (mut cluster, bucket) = cluster("clone");
    cluster.raftctl(1, "create 7 1 --data original");
    let backup = backed_up(&cluster, &bucket, (1, 7), "template");
    cluster.write(1, 7, "changed");
    cluster.close(3);
    let spec = GroupSpec::new(8, [1, 2, 3]).with_backup(&backup.name).with_data("copy");
    assert_eq!(cluster.catalog(2).create_group(spec).wait().unwrap().data, "copy");
    assert_eq!([cluster.read(2, 8), cluster.read(1, 7)], ["template", "changed"]);

    bucket.fail(&[3], &["get", "list"]);
    cluster.open_with_catalog(3);
    assert_eq!(cluster.read(3, 8), "template");
    cluster.raftctl(1, &format!("create 9 1 2 3 --backup {}", backup.name));
    assert_eq!(cluster.read(3, 9), "template");
    assert_eq!(groups(&cluster, 1)[2]["data"], "original");
}

#[test]
fn a_restore_outlasts_its_quickest_founder_and_passes_for_no_other_restore() {
    let (old, bucket) = cluster("begun-old");
    old.raftctl(1, "create 7 1 2 3");
    let [older, newest] = ["older", "newest"].map(|text| backed_up(&old, &bucket, (1, 7), text));
    let mut new = after_disaster(old, "begun-new", &bucket);
    bucket.fail(&[5, 6], &["get"]);
    let spec = GroupSpec::new(7, [4, 5, 6]).with_backup(&newest.name);
    new.catalog(4).create_group(spec).on_complete(drop).unwrap();
    // The others do not give up their backups for a candidate, which might be all that has one.
    new.until(4, "health", "#no_leader");

    for other in [format!("--backup {}", older.name), "--before 2001-01-01T00:00".to_string()] {
        let output = new.refused(4, &format!("restore --group 7 {other} --yes"));
        assert!(output.contains(&format!("is being restored from {}", newest.name)), "{output}");
    }
    new.close(4);
    bucket.fail(&[], &[]);
    restore(&new, 5, "--all");
    assert_eq!(new.read(6, 7), "newest");
}

#[test]
fn a_program_that_clones_at_every_start_displaces_no_backup() {
    let (old, bucket) = cluster("template-old");
    old.raftctl(1, "create 7 1");
    let template = backed_up(&old, &bucket, (1, 7), "template");
    old.raftctl(1, &format!("create 8 1 --backup {}", template.name));
    let [older, newest] = ["older", "newest"].map(|text| backed_up(&old, &bucket, (1, 8), text));

    let new = after_disaster(old, "template-new", &bucket);
    let create = |backup: &Backup| {
        new.catalog(4).create_group(GroupSpec::new(8, [4]).with_backup(&backup.name)).wait()
    };
    assert_eq!(create(&template).unwrap_err().code, Code::BackupsExist);
    assert_eq!(create(&older).unwrap_err().code, Code::BackupsExist);
    create(&newest).unwrap();
    assert_eq!(new.read(4, 8), "newest");

    let third = after_disaster(new, "template-third", &bucket);
    let mistyped = third.refused(4, &format!("restore --group 8 --backup {} --yes", template.name));
    assert!(mistyped.contains("that backup is of group 7"), "{mistyped}");
    restore(&third, 4, &format!("--group 8 --backup {}", older.name));
    assert_eq!(third.read(4, 8), "older");
}

#[test]
fn a_damaged_or_foreign_backup_creates_no_group_and_keeps_no_other_from_returning() {
    let (old, bucket) = cluster("damage-old");
    for (group_id, text) in [(7, "this one rots"), (8, "intact")] {
        old.raftctl(1, &format!("create {group_id} 1"));
        backed_up(&old, &bucket, (1, group_id), text);
    }
    drop(old);
    let other = Cluster::with_archive("damage-other", "invoices", [1, 2, 3], &bucket);
    assert!(other.refused(1, "restore --all --yes").contains("belongs to the cluster 'orders'"));
    assert!(ids(&other, 1).is_empty());

    bucket.damage("this one rots");
    let new = after_disaster(other, "damage-new", &bucket);
    let output = new.refused(4, "restore --all --yes");
    assert!(output.contains("group 7 cannot begin with that backup"), "{output}");
    let repeated = new.refused(4, "restore --all --yes");
    assert!(
        repeated.contains("is damaged") && !repeated.contains("empty directories"),
        "{repeated}"
    );
    assert_eq!(ids(&new, 4), [8]);
    let unnamed = new.catalog(4).create_group(GroupSpec::new(9, [4]).with_backup("../x")).wait();
    assert_eq!(unnamed.unwrap_err().code, Code::NotFound);

    assert!(new.refused(4, "create 7 4").contains("group 7 has backups"));
    new.raftctl(4, "start-empty --group 7 --yes");
    assert_eq!(ids(&new, 4), [7, 8]);
    assert_eq!(new.read(groups(&new, 4)[0]["members"][0].as_u64().unwrap(), 7), "");
}

#[test]
fn a_deletion_succeeds_without_the_archive_and_is_noted_when_that_returns() {
    let (mut old, bucket) = cluster("note-old");
    for group_id in [7, 8] {
        old.raftctl(1, &format!("create {group_id} 1"));
        backed_up(&old, &bucket, (1, group_id), "secret");
    }
    bucket.fail(&[1, 2, 3], &["get", "list", "put"]);
    old.raftctl(1, "delete-group 7 --yes");
    old.raftctl(1, "delete-group 8 --yes");
    assert!(old.refused(1, "create 9 1").contains("while `backup_to` cannot be read"));
    let health = |cluster: &Cluster| [1, 2, 3].map(|node_id| cluster.run(node_id, "health").1);
    eventually(|| match health(&old).concat() {
        said if said.contains("the deletion of group 7 is not noted") => Ok(()),
        said => Err(said),
    });

    // The deletions count before they are noted, and outlast a restart.
    bucket.fail(&[1, 2, 3], &["put"]);
    assert_eq!(restore(&old, 2, "--all")["restored"], json!([]));
    assert!(old.refused(1, "create 8 1").contains("the deletion of group 8 is not noted"));
    for node_id in 1..=3 {
        old.close(node_id);
    }
    bucket.fail(&[], &[]);
    for node_id in 1..=3 {
        old.open_with_catalog(node_id);
    }
    old.until(1, "create 8 1", "has the voters");
    backed_up(&old, &bucket, (1, 8), "successor");
    let storage = bucket.seen_by(0);
    eventually(|| match Archive::new(&*storage).has_backups(7) {
        Ok(false) => Ok(()),
        other => Err(format!("group 7 has backups: {other:?}")),
    });

    let new = after_disaster(old, "note-new", &bucket);
    assert_eq!(restore(&new, 4, "--all")["restored"], json!([8]));
    assert_eq!(new.read(4, 8), "successor");
}

#[test]
fn groups_that_the_program_starts_itself_are_restored_with_those_of_the_catalog() {
    let start = |cluster: &Cluster, node_id, bucket: &Arc<Bucket>| {
        let options = GroupOptions {
            backup_to: Some(bucket.seen_by(node_id)),
            backup_interval_ms: 100,
            ..GroupOptions::new(2)
        };
        let options = options.with_initial_members([(node_id, cluster.address(node_id))]);
        cluster.node(node_id).start_group(options, Register::default()).unwrap();
    };
    let (old, bucket) = cluster("mixed-old");
    start(&old, 1, &bucket);
    old.raftctl(1, "create 7 1");
    backed_up(&old, &bucket, (1, 2), "settings");
    backed_up(&old, &bucket, (1, 7), "tenant");

    let new = after_disaster(old, "mixed-new", &bucket);
    assert!(new.refused(4, "restore --all").contains("their initial members: 2."));
    start(&new, 4, &bucket);
    new.until(4, "health", "raftctl restore");
    assert_eq!(restore(&new, 4, "--all")["restored"], json!([2, 7]));
    assert_eq!([new.read(4, 2), new.read(4, 7)], ["settings", "tenant"]);
}

#[test]
fn a_group_that_a_recovery_lists_as_lost_is_restored_and_the_others_are_left_alone() {
    let (mut cluster, bucket) = cluster("lost");
    cluster.raftctl(1, "create 7 1 2 3");
    cluster.raftctl(1, "create 8 3");
    let other = backed_up(&cluster, &bucket, (1, 7), "old");
    backed_up(&cluster, &bucket, (3, 8), "only here");
    bucket.fail(&[1, 2, 3], &["put"]);
    cluster.write(1, 7, "newer than its backup");
    cluster.raftctl(1, "create 9 3");
    cluster.close(1);
    for node_id in [2, 3] {
        cluster.lose(node_id);
    }
    cluster.raftctl(1, "recover --lost 2,3 --yes");
    bucket.fail(&[], &[]);
    cluster.open_with_catalog(1);

    assert!(cluster.refused(1, "create 8 1").contains("group 8 is lost"));
    let clone = |id| cluster.refused(1, &format!("create {id} 1 --backup {}", other.name));
    assert!(clone(8).contains("group 8 has backups") && clone(9).contains("group 9 is lost"));
    cluster.raftctl(1, "delete-group 9 --yes");
    assert_eq!(restore(&cluster, 1, "--all")["restored"], json!([8]));
    assert_eq!([cluster.read(1, 7), cluster.read(1, 8)], ["newer than its backup", "only here"]);
}

#[test]
fn a_new_group_is_not_taken_for_one_that_was_deleted_while_the_clock_was_ahead() {
    let (cluster, bucket) = cluster("clock");
    Archive::new(&*bucket.seen_by(0)).note_deletion(7, 1 << 46).unwrap();
    cluster.raftctl(1, "create 7 1");
    assert!(!backed_up(&cluster, &bucket, (1, 7), "kept").is_deleted);
}

#[test]
fn the_deletion_of_a_later_group_neither_hides_nor_stops_the_backups_of_an_earlier_one() {
    let (mut first, bucket) = cluster("later-first");
    first.raftctl(1, "create 7 1");
    let backup = backed_up(&first, &bucket, (1, 7), "first");
    for node_id in 1..=3 {
        first.close(node_id);
    }
    let second = Cluster::with_archive("later-second", "orders", [4, 5, 6], &bucket);
    restore(&second, 4, "--all");
    backed_up(&second, &bucket, (4, 7), "second");
    second.raftctl(4, "delete-group 7 --yes");
    assert!(!Archive::new(&*bucket.seen_by(0)).describe(&backup.name).unwrap().is_deleted);

    // To this cluster the group is deleted, so it returns only on request.
    let summary = restore(&second, 4, "--all");
    assert_eq!((&summary["restored"], &summary["leftover"]), (&json!([]), &json!([7])));
    restore(&second, 4, "--group 7");
    assert_eq!(second.read(4, 7), "first");
    second.raftctl(4, "delete-group 7 --yes");
    second.raftctl(4, "create 7 4");
    let last = groups(&second, 4)[0]["generation"].as_u64().unwrap();
    second.raftctl(4, "delete-group 7 --yes");
    drop(second);

    let now_ms = || SystemTime::UNIX_EPOCH.elapsed().expect("the clock is set").as_millis() as u64;
    eventually(|| (now_ms() > last + 1000).then_some(()).ok_or("the clock stands still".into()));
    for node_id in 1..=3 {
        first.open_with_catalog(node_id);
    }
    backed_up(&first, &bucket, (1, 7), "it has lived on");
    let third = after_disaster(first, "later-third", &bucket);
    assert_eq!(restore(&third, 4, "--all")["restored"], json!([7]));
    assert_eq!(third.read(4, 7), "it has lived on");
}

#[test]
fn nothing_is_restored_beside_the_nodes_of_an_earlier_catalog() {
    let (mut cluster, bucket) = cluster("beside");
    cluster.open_with_catalog(4);
    cluster.raftctl(1, &format!("add 4 {} --learner --group 1", cluster.address(4)));
    cluster.until_healthy(4);
    cluster.raftctl(1, "create 7 4");
    backed_up(&cluster, &bucket, (4, 7), "survives");
    for node_id in 1..=3 {
        cluster.lose(node_id);
    }
    for node_id in 1..=3 {
        cluster.open_with_catalog(node_id);
    }

    let health = cluster.until(1, "health", "#inactive_second_group");
    assert!(!health.contains("#groups_lost"), "{health}");
    cluster.until(1, "groups", "the catalog has no group");
    for command in ["restore --all --yes", "start-empty --group 7 --yes", "create 7 1 --empty"] {
        let output = cluster.refused(1, command);
        assert!(output.contains("while there is a second catalog"), "{output}");
    }
    assert_eq!(cluster.read(4, 7), "survives");
}

#[test]
fn a_group_without_a_replica_is_not_left_alone_as_if_it_existed() {
    let (mut cluster, bucket) = cluster("no-replica");
    cluster.raftctl(1, "create 7 3");
    let backup = backed_up(&cluster, &bucket, (3, 7), "only here");
    cluster.lose(3);
    cluster.until(1, "restore --all --yes", "the nodes [3] do not answer");
    cluster.open_with_catalog(3);
    cluster.until(1, "restore --group 7 --yes", "its members were emptied");

    cluster.raftctl(1, "delete-group 7 --yes");
    restore(&cluster, 1, &format!("--group 7 --backup {}", backup.name));
    assert_eq!(cluster.read(1, 7), "only here");
}
