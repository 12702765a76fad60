//! Tests of what keeps an archive restorable: at a close, in an outage, and beside other groups.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Barrier, Mutex, mpsc};
use std::time::UNIX_EPOCH;

use libraft::backup::Archive;
use libraft::{Code, Error, GroupOptions, Node, ProblemKind, Storage};

use crate::backups::{back_up, hooked, is_block, open_archive, verified};
use crate::scheduled_backups::{OFTEN_MS, RARELY_MS, backed_up, scheduled};
use crate::support::{
    Behaviour, Folder, Member, await_problem, cluster_with, eventually, group_options, leader,
    members_of, node_options, propose, read, recorder, reopen, status,
};

fn alone(folder: &Folder, options: impl Fn(GroupOptions) -> GroupOptions) -> Member {
    cluster_with(folder, 1, |_| Behaviour::default(), options).remove(0)
}

/// A text that does not compress.
fn noise(length: usize, mut state: u64) -> String {
    let mut letter = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        char::from(33 + (state >> 58) as u8)
    };
    std::iter::repeat_with(&mut letter).take(length).collect()
}

fn now_ms() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_millis() as u64
}

#[test]
fn a_cluster_that_closes_has_its_last_write_in_the_archive_even_if_the_leader_goes_last() {
    for leader_goes_last in [false, true] {
        let folder = Folder::new();
        let archive = open_archive(&folder.node(9));
        let options = |options| scheduled(&archive, RARELY_MS, options);
        let mut members = cluster_with(&folder, 2, |_| Behaviour::default(), options);
        let leads = members.remove(leader(&members));
        eventually("the first backup", || verified(&archive).ok());
        let index = propose(&leads.group, "last").unwrap().index;
        if leader_goes_last {
            members[0].node.close().wait().unwrap();
            eventually("it steps down", || status(&leads.group).leader.is_none().then_some(()));
        }
        leads.node.close().wait().unwrap();
        assert!(verified(&archive).unwrap().index >= index);
    }
}

#[test]
fn a_group_that_closes_without_a_chain_gets_a_full_backup() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let is_full = Arc::new(AtomicBool::new(true));
    let is_set = is_full.clone();
    let archive = hooked(&files, move |method, _| match method {
        "put" if is_set.load(SeqCst) => Err(Error::rejected(Code::NoSpace, "full")),
        _ => Ok(()),
    });
    let member = alone(&folder, |options| scheduled(&archive, RARELY_MS, options));
    eventually("a failure", || status(&member.group).backup_failure);
    is_full.store(false, SeqCst);
    let index = propose(&member.group, "last").unwrap().index;
    member.node.close().wait().unwrap();
    assert!(verified(&files).unwrap().index >= index);
}

#[test]
fn a_last_backup_that_hangs_does_not_fail_the_close() {
    let folder = Folder::new();
    let (end, ended) = mpsc::channel::<()>();
    let ended = Mutex::new(ended);
    let hangs = Arc::new(AtomicBool::new(false));
    let is_set = hangs.clone();
    let archive = hooked(&open_archive(&folder.node(9)), move |method, _| {
        if method == "put" && is_set.swap(false, SeqCst) {
            let _ = ended.lock().unwrap().recv();
        }
        Ok(())
    });
    let member = alone(&folder, |options| scheduled(&archive, RARELY_MS, options));
    eventually("the first backup", || (status(&member.group).backup_index > 0).then_some(()));
    propose(&member.group, "last").unwrap();
    hangs.store(true, SeqCst);
    member.node.close().wait().unwrap();
    assert!(!hangs.load(SeqCst), "the close has tried");
    drop(end);
}

#[test]
fn a_backup_begins_a_new_chain_if_a_block_of_an_earlier_increment_is_gone() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let member = alone(&folder, |options| options);
    let write = |text: &str| {
        propose(&member.group, text).unwrap();
        back_up(&member.group, &archive).unwrap()
    };
    let first = write(&noise(900_000, 1));
    let before = archive.list("backups/").unwrap();
    write(&noise(500_000, 2));
    assert_eq!(write("small").chain, first.chain);
    let names = archive.list("backups/").unwrap();
    archive.remove(names.iter().find(|it| is_block(it) && !before.contains(it)).unwrap()).unwrap();
    assert_ne!(write("last").chain, first.chain);
    verified(&archive).unwrap();
}

#[test]
fn a_restore_to_a_time_ends_just_before_it_and_refuses_the_future() {
    let folder = Folder::new();
    let storage = open_archive(&folder.node(9));
    let member = alone(&folder, |options| options);
    let first = back_up(&member.group, &storage).unwrap();
    let write_after = |time_ms: u64| {
        eventually("the clock moves on", || (now_ms() > time_ms).then_some(()));
        let index = propose(&member.group, "a").unwrap().index;
        (index, now_ms() + 1)
    };
    let good = write_after((first.made_at_seconds + 1) * 1000);
    let mistake = write_after(good.1);
    write_after(mistake.1);
    back_up(&member.group, &storage).unwrap();
    let archive = Archive::new(&*storage);
    for (index, time_ms) in [good, mistake] {
        assert_eq!(archive.before(1, time_ms, now_ms()).unwrap().unwrap().index, index);
    }
    let error = archive.before(1, now_ms() + 3_600_000, now_ms()).unwrap_err();
    assert!(error.message.contains("has not come yet"), "{error}");
}

#[test]
fn a_group_that_began_empty_adds_nothing_to_the_archive_of_another_until_it_supersedes_that() {
    let [real, mistaken] = [Folder::new(), Folder::new()];
    let archive = open_archive(&real.node(9));
    let member = alone(&real, |options| options);
    let precious = back_up(&member.group, &archive).unwrap();
    alone(&mistaken, |options| options).node.close().wait().unwrap();

    let options = scheduled(&archive, OFTEN_MS, group_options(&[]));
    let empty = reopen(&mistaken, 1, options, Behaviour::default());
    let problem = await_problem(&empty.node, ProblemKind::BackupsFail);
    assert!(problem.message.contains("raftctl backups supersede --group 1"), "{problem:?}");
    propose(&empty.group, "it serves").unwrap();
    assert_eq!(back_up(&empty.group, &archive).unwrap_err().code, Code::InvalidArgument);
    assert_eq!(verified(&archive).unwrap().name, precious.name);

    Archive::new(&*archive).admit(1, precious.formation).unwrap();
    assert_eq!(back_up(&empty.group, &archive).unwrap_err().code, Code::InvalidArgument);
    Archive::new(&*archive).admit(1, status(&empty.group).formation).unwrap();
    backed_up(&empty.group, "kept");
    assert_ne!(verified(&archive).unwrap().formation, precious.formation);
}

#[test]
fn an_archive_in_the_data_directory_and_a_retention_below_the_interval_are_refused() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let options = || group_options(&members_of(std::slice::from_ref(&node)));
    let inside = libraft::open_storage(
        folder.node(1).join("../x/..").join(folder.node(1).file_name().unwrap()).join("a"),
    )
    .unwrap();
    for (options, cause) in [
        (scheduled(&inside, OFTEN_MS, options()), "inside the data directory"),
        (GroupOptions { backup_retention_ms: 7, ..options() }, "would keep nothing"),
    ] {
        let error = node.start_group(options, recorder(Behaviour::default()).0).unwrap_err();
        assert!(error.message.contains(cause), "{error}");
    }
}

#[test]
#[cfg(unix)]
fn the_group_of_a_shared_folder_gets_its_backups_and_no_other_group_does() {
    use std::os::unix::fs::PermissionsExt;
    for (root_mode, expected) in [(0o2775, [0o2770, 0o660]), (0o775, [0o700, 0o600])] {
        let folder = Folder::new();
        let root = folder.node(9);
        std::fs::create_dir_all(&root).unwrap();
        std::fs::set_permissions(&root, PermissionsExt::from_mode(root_mode)).unwrap();
        libraft::open_storage(&root).unwrap().put("backups/1/a", b"").unwrap();
        let mode = |path| root.join(path).metadata().unwrap().permissions().mode() & 0o7777;
        assert_eq!(["backups/1", "backups/1/a"].map(mode), expected);
    }
}

#[test]
fn a_leader_continues_its_chain_after_an_outage_of_reads_and_begins_one_after_a_removal() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let is_away = Arc::new(AtomicBool::new(false));
    let is_set = is_away.clone();
    let archive = hooked(&files, move |method, _| match method {
        "get" if is_set.load(SeqCst) => Err(Error::rejected(Code::Io, "connection reset")),
        _ => Ok(()),
    });
    let member = alone(&folder, |options| scheduled(&archive, OFTEN_MS, options));
    backed_up(&member.group, "a");
    let chain = verified(&files).unwrap().chain;
    is_away.store(true, SeqCst);
    propose(&member.group, "b").unwrap();
    await_problem(&member.node, ProblemKind::BackupsFail);
    let failure = Archive::new(&*archive).verify(&mut |_, _| ()).unwrap_err();
    assert_eq!(failure.code, Code::Io);
    is_away.store(false, SeqCst);
    backed_up(&member.group, "c");
    assert_eq!(verified(&files).unwrap().chain, chain);

    Archive::new(&*files).remove(&chain).unwrap();
    let index = propose(&member.group, "d").unwrap().index;
    eventually("a new chain", || verified(&files).ok().filter(|it| it.index >= index));
}

#[test]
fn an_outage_that_ends_just_after_a_failed_read_is_no_damage() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let member = alone(&folder, |options| options);
    propose(&member.group, "a").unwrap();
    back_up(&member.group, &files).unwrap();
    let is_away = AtomicBool::new(true);
    let archive = hooked(&files, move |method, name| {
        is_away.fetch_and(!name.ends_with("/probe"), SeqCst);
        match method {
            "get" if is_away.load(SeqCst) => Err(Error::rejected(Code::Io, "connection reset")),
            _ => Ok(()),
        }
    });
    assert_eq!(Archive::new(&*archive).verify(&mut |_, _| ()).unwrap_err().code, Code::Io);
}

#[test]
fn a_restore_reads_increments_at_once_and_repeats_only_those_that_fail() {
    const COUNT: usize = 40;
    let [old, new] = [Folder::new(), Folder::new()];
    let files = open_archive(&old.node(9));
    let member = alone(&old, |options| options);
    propose(&member.group, &noise(400_000, 1)).unwrap();
    for number in 0..=COUNT {
        propose(&member.group, &number.to_string()).unwrap();
        back_up(&member.group, &files).unwrap();
    }
    let gets = Arc::new(AtomicUsize::new(0));
    let counted = gets.clone();
    let together = Barrier::new(4);
    let flaky: Arc<dyn Storage> = hooked(&files, move |method, name| {
        if method != "get" || !name.contains("-after-") {
            return Ok(());
        }
        match counted.fetch_add(1, SeqCst) {
            8..12 => drop(together.wait()),
            30 => return Err(Error::rejected(Code::Timeout, "no answer")),
            _ => {}
        }
        Ok(())
    });
    let copy = alone(&new, |options| GroupOptions { restore_from: Some(flaky.clone()), ..options });
    read(&copy.group).unwrap();
    assert!(copy.probe.texts() == member.probe.texts());
    assert!(gets.load(SeqCst) < COUNT + 8, "{gets:?}");
}

#[test]
fn a_rehearsal_whose_chain_expires_begins_again_with_the_newest() {
    let [old, new] = [Folder::new(), Folder::new()];
    let files = open_archive(&old.node(9));
    let member = alone(&old, |options| options);
    let first = propose(&member.group, "a").and_then(|_| back_up(&member.group, &files)).unwrap();
    let expiring = Mutex::new(Some((member.group.clone(), files.clone())));
    let archive = hooked(&files, move |_, name| {
        if let Some((group, files)) = expiring.lock().unwrap().take_if(|_| is_block(name)) {
            propose(&group, &noise(100_000, 1)).and_then(|_| back_up(&group, &files))?;
            Archive::new(&*files).remove(&first.chain)?;
        }
        Ok(())
    });
    let copy = alone(&new, |it| GroupOptions { restore_from: Some(archive.clone()), ..it });
    assert!(copy.probe.texts() == ["a".to_string(), noise(100_000, 1)]);
}
