//! Tests of storages on a file system that the program supplies.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard};

use libraft::{Cancellation, Code, DirectoryStorage, FileMode, FileSystemAdaptor, GroupOptions};
use libraft::{Node, NodeOptions, OBJECT_BYTES_MAX, Storage};

use crate::backups::back_up;
use crate::support::{
    Behaviour, Folder, Member, TIMEOUT, cluster_with, eventually, group_options, keeping_nothing,
    large, members_of, node_options, propose, start, take_snapshot,
};

const ROOT: &str = "root";
/// No read or write moves more.
const PIECE_BYTES: usize = 300_000;

/// A file system in memory, which only appends, and checks how it is used.
#[derive(Clone, Default)]
struct Memory(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// Each path with the number of its file, or `None` for a folder.
    names: BTreeMap<String, Option<usize>>,
    synced_names: BTreeMap<String, Option<usize>>,
    files: Vec<Content>,
    /// The method and the path of each call so far.
    calls: Vec<(&'static str, String)>,
    fault: Option<Fault>,
    open_files: usize,
    /// How it was misused. A panic would only become an error of the call.
    complaints: Vec<String>,
}

#[derive(Clone, Default)]
struct Content {
    bytes: Vec<u8>,
    synced_bytes: usize,
    is_being_written: bool,
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    /// The call with this number fails, and so do all later ones.
    PowerCut(usize),
    Error(usize),
    Panic(usize),
    /// Each call of this method fails.
    Method(&'static str, ErrorKind),
    /// Each read and write returns this.
    Count(usize),
    /// Each listing has only this.
    Name(&'static str),
    /// A write takes until its storage call is cancelled.
    Slow,
}

struct OpenFile {
    number: usize,
    position: usize,
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

impl State {
    fn check_folder(&self, path: &str) -> io::Result<()> {
        if path == ROOT || self.names.get(path) == Some(&None) {
            return Ok(());
        }
        Err(ErrorKind::NotFound.into())
    }

    fn file(&self, path: &str) -> io::Result<usize> {
        self.names.get(path).copied().flatten().ok_or(ErrorKind::NotFound.into())
    }
}

impl Memory {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    fn with(fault: Fault) -> Memory {
        let memory = Memory::default();
        memory.state().fault = Some(fault);
        memory
    }

    fn storage(&self) -> Arc<dyn Storage> {
        Arc::new(DirectoryStorage::on(self.clone(), ROOT).unwrap())
    }

    /// What a power cut leaves: only synced content, and either the synced names or all.
    fn after_power_cut(&self, keeps_all_names: bool) -> Memory {
        let old = self.state();
        let mut new = State { files: old.files.clone(), ..State::default() };
        for (path, entry) in if keeps_all_names { &old.names } else { &old.synced_names } {
            if new.check_folder(parent(path)).is_ok() {
                new.names.insert(path.clone(), *entry);
            }
        }
        for file in &mut new.files {
            file.bytes.truncate(file.synced_bytes);
        }
        new.synced_names = new.names.clone();
        Memory(Arc::new(Mutex::new(new)))
    }

    fn begin(&self, method: &'static str, path: &str) -> io::Result<MutexGuard<'_, State>> {
        let mut state = self.state();
        let number = state.calls.len();
        state.calls.push((method, path.to_string()));
        match state.fault {
            Some(Fault::PowerCut(first)) if number >= first => Err(io::Error::other("no power")),
            Some(Fault::Error(failing)) if number == failing => Err(io::Error::other("injected")),
            Some(Fault::Method(failing, kind)) if method == failing => Err(kind.into()),
            Some(Fault::Panic(failing)) if number == failing => {
                drop(state);
                // Unlike `panic!`, this prints nothing.
                std::panic::resume_unwind(Box::new("injected"))
            }
            _ => Ok(state),
        }
    }

    fn assert_well_used(&self) {
        let state = self.state();
        assert_eq!(state.open_files, 0, "{:?}", state.fault);
        assert!(state.complaints.is_empty(), "{:?}: {:?}", state.fault, state.complaints);
    }
}

impl FileSystemAdaptor for Memory {
    type File = OpenFile;

    fn open(&self, path: &str, mode: FileMode) -> io::Result<OpenFile> {
        let mut state = self.begin("open", path)?;
        if mode == FileMode::Create {
            state.check_folder(parent(path))?;
            let number = state.files.len();
            state.files.push(Content { is_being_written: true, ..Content::default() });
            state.names.insert(path.to_string(), Some(number));
        }
        let number = state.file(path)?;
        state.open_files += 1;
        Ok(OpenFile { number, position: 0 })
    }

    fn read(&self, file: &mut OpenFile, buffer: &mut [u8]) -> io::Result<usize> {
        let mut state = self.begin("read", "")?;
        if let Some(Fault::Count(count)) = state.fault {
            return Ok(count);
        }
        if buffer.len() != 1 << 20 {
            state.complaints.push(format!("a read of {} bytes", buffer.len()));
        }
        let rest = &state.files[file.number].bytes[file.position..];
        let count = rest.len().min(PIECE_BYTES);
        buffer[..count].copy_from_slice(&rest[..count]);
        file.position += count;
        Ok(count)
    }

    fn write(&self, file: &mut OpenFile, data: &[u8]) -> io::Result<usize> {
        let mut state = self.begin("write", "")?;
        if let Some(Fault::Count(count)) = state.fault {
            return Ok(count);
        }
        if let Some(Fault::Slow) = state.fault {
            drop(state);
            let call = Cancellation::of_storage_call();
            eventually("the cancellation", || call.is_cancelled().then_some(()));
            return Ok(1);
        }
        let count = data.len().min(PIECE_BYTES);
        state.files[file.number].bytes.extend_from_slice(&data[..count]);
        Ok(count)
    }

    fn sync(&self, file: &mut OpenFile) -> io::Result<()> {
        let mut state = self.begin("sync", "")?;
        let content = &mut state.files[file.number];
        content.synced_bytes = content.bytes.len();
        Ok(())
    }

    fn close(&self, file: OpenFile) -> io::Result<()> {
        self.state().open_files -= 1;
        self.begin("close", "")?.files[file.number].is_being_written = false;
        Ok(())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut state = self.begin("rename", from)?;
        let number = state.file(from)?;
        if state.files[number].is_being_written || parent(from) != parent(to) {
            state.complaints.push(format!("{from} is not closed, or leaves its folder"));
        }
        state.names.remove(from);
        state.names.insert(to.to_string(), Some(number));
        Ok(())
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let state = self.begin("list", folder)?;
        if let Some(Fault::Name(name)) = state.fault {
            return Ok(vec![name.to_string()]);
        }
        state.check_folder(folder)?;
        let mut names = Vec::new();
        for (path, entry) in state.names.iter().rev().filter(|(path, _)| parent(path) == folder) {
            let mark = if entry.is_none() { "/" } else { "" };
            names.push(format!("{}{mark}", &path[folder.len() + 1..]));
        }
        Ok(names)
    }

    fn delete_file(&self, path: &str) -> io::Result<()> {
        let mut state = self.begin("delete_file", path)?;
        state.names.remove(path).map(drop).ok_or(ErrorKind::NotFound.into())
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        let mut state = self.begin("create_folder", path)?;
        state.check_folder(parent(path))?;
        state.names.insert(path.to_string(), None);
        Ok(())
    }

    fn sync_folder(&self, folder: &str) -> io::Result<()> {
        let mut state = self.begin("sync_folder", folder)?;
        state.check_folder(folder)?;
        let mut names = state.names.clone();
        names.retain(|path, _| parent(path) == folder);
        state.synced_names.retain(|path, _| parent(path) != folder);
        state.synced_names.extend(names);
        Ok(())
    }

    /// It is recursive, as on some real file systems.
    fn delete_folder(&self, folder: &str) -> io::Result<()> {
        let mut state = self.begin("delete_folder", folder)?;
        state.names.retain(|path, _| !format!("{path}/").starts_with(&format!("{folder}/")));
        Ok(())
    }
}

fn get(storage: &dyn Storage, name: &str) -> libraft::Result<Option<Vec<u8>>> {
    let mut content = b"what the buffer held before".to_vec();
    Ok(storage.get(name, &mut content)?.then_some(content))
}

fn content_of(name: &str) -> Vec<u8> {
    let bytes = if name.ends_with("empty") { 0 } else { 2 * PIECE_BYTES + 1 };
    let mut content = name.repeat(bytes / name.len() + 1).into_bytes();
    content.truncate(bytes);
    content
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Put(&'static str),
    Get(&'static str),
    Remove(&'static str),
    List,
    Sync,
}

const OBJECTS: [&str; 3] = ["backups/1/a/old/x", "backups/1/a/new/y", "backups/2/b/c/empty"];
const STEPS: [Step; 11] = [
    Step::Put(OBJECTS[0]),
    Step::Put(OBJECTS[1]),
    Step::Sync,
    Step::Put(OBJECTS[1]),
    Step::Put(OBJECTS[2]),
    Step::Get(OBJECTS[1]),
    Step::Get(OBJECTS[2]),
    Step::Remove(OBJECTS[0]),
    Step::Sync,
    Step::Remove(OBJECTS[0]),
    Step::List,
];

fn perform(storage: &dyn Storage, step: Step) -> libraft::Result<()> {
    match step {
        Step::Put(name) => storage.put(name, &content_of(name))?,
        Step::Get(name) => assert!(get(storage, name)? == Some(content_of(name)), "{name}"),
        Step::Remove(name) => storage.remove(name)?,
        Step::List => assert_eq!(storage.list("backups/")?, OBJECTS[1..]),
        Step::Sync => storage.sync()?,
    }
    Ok(())
}

/// The calls that the steps make without a fault.
fn calls_of_steps() -> Vec<(&'static str, String)> {
    let memory = Memory::default();
    let storage = memory.storage();
    for step in STEPS {
        perform(&*storage, step).unwrap();
    }
    let state = memory.state();
    assert!(!state.names.contains_key("root/backups/1/a/old"), "an emptied folder is deleted");
    assert_eq!(BTreeSet::from_iter(state.calls.iter().map(|(method, _)| method)).len(), 11);
    state.calls.clone()
}

#[test]
fn a_power_cut_at_any_call_leaves_whole_objects_and_all_that_was_synced() {
    for cut in 0..=calls_of_steps().len() {
        let memory = Memory::with(Fault::PowerCut(cut));
        let storage = memory.storage();
        // Whether each object exists. One that has changed since the last sync is not `promised`.
        let mut current = BTreeMap::new();
        let mut promised = BTreeMap::new();
        for step in STEPS {
            if let Step::Put(name) | Step::Remove(name) = step {
                let exists = matches!(step, Step::Put(_));
                if current.insert(name, exists) != Some(exists) {
                    promised.remove(name);
                }
            }
            if perform(&*storage, step).is_err() {
                break;
            }
            if let Step::Sync = step {
                promised = current.clone();
            }
        }
        memory.assert_well_used();
        for keeps_all_names in [false, true] {
            let storage = memory.after_power_cut(keeps_all_names).storage();
            let listed = storage.list("backups/").unwrap();
            for name in &listed {
                let is_whole = get(&*storage, name).unwrap() == Some(content_of(name));
                assert!(is_whole, "cut {cut} tears {name}");
            }
            for (name, exists) in &promised {
                assert_eq!(listed.contains(&name.to_string()), *exists, "cut {cut}: {name}");
            }
        }
    }
}

#[test]
fn an_error_or_a_panic_in_any_call_fails_one_step_and_leaves_no_file_open() {
    let calls = calls_of_steps();
    for (number, (method, _)) in calls.iter().enumerate() {
        for fault in [Fault::Error(number), Fault::Panic(number)] {
            let memory = Memory::with(fault);
            let storage = memory.storage();
            let mut failed = Vec::new();
            for step in STEPS {
                if let Err(error) = perform(&*storage, step) {
                    assert!(error.message.contains(" root/"), "{error}");
                    failed.push(step);
                    perform(&*storage, step).unwrap();
                }
                memory.assert_well_used();
            }
            // A sync ends with the deletion of empty folders, whose errors it ignores.
            let last_sync = calls.iter().rposition(|(method, _)| *method == "sync_folder");
            let later = calls.iter().rposition(|(method, _)| *method == "delete_file");
            let is_tidying = last_sync < Some(number) && Some(number) < later;
            assert_eq!(failed.len(), usize::from(!is_tidying), "{fault:?} in {method}");
            assert!(!memory.state().names.keys().any(|path| path.ends_with(".new")), "{fault:?}");
        }
    }
}

#[test]
fn impossible_answers_are_errors() {
    let memory = Memory::default();
    let storage = memory.storage();
    storage.put("a/b", b"content").unwrap();
    let fails = |fault, call: &dyn Fn() -> libraft::Result<()>, text: &str| {
        memory.state().fault = Some(fault);
        let error = call().unwrap_err();
        assert!(error.message.contains(text), "{fault:?}: {error}");
        memory.assert_well_used();
        error.code
    };
    let put = || storage.put("a/b", b"content");
    let read = || get(&*storage, "a/b").map(drop);
    let list = || storage.list("a/").map(drop);
    for count in [0, 8, usize::MAX] {
        fails(Fault::Count(count), &put, "`write` returned a count of");
    }
    for count in [(1 << 20) + 1, usize::MAX] {
        fails(Fault::Count(count), &read, "`read` returned a count of");
    }
    assert_eq!(fails(Fault::Count(1 << 20), &read, "more bytes than any"), Code::Corrupted);
    for name in ["", "/", ".", "../", "a/b", "/a", "a//", "a\0"] {
        fails(Fault::Name(name), &list, "no name in a folder");
    }
    fails(Fault::Name("endless/"), &list, "too long");
    fails(Fault::Method("open", ErrorKind::AlreadyExists), &put, "cannot create root/a/b.");
    // Only `open` can say that an object is missing.
    for method in ["read", "close"] {
        assert_eq!(fails(Fault::Method(method, ErrorKind::NotFound), &read, method), Code::Io);
    }
    for method in ["write", "close"] {
        let full = Fault::Method(method, ErrorKind::StorageFull);
        assert_eq!(fails(full, &put, method), Code::NoSpace);
    }
    memory.state().fault = None;
    assert!(storage.put("../b", b"").unwrap_err().message.contains("leaves the storage"));
    assert_eq!(get(&*storage, "a/b").unwrap().unwrap(), b"content");
    storage.put("a/largest", &vec![7; OBJECT_BYTES_MAX]).unwrap();
    assert_eq!(get(&*storage, "a/largest").unwrap().unwrap().len(), OBJECT_BYTES_MAX);
}

#[test]
fn a_missing_root_does_not_pass_for_an_empty_storage() {
    let storage = DirectoryStorage::on(Memory::default(), "unmounted").unwrap();
    for prefix in ["snapshots/a/", "backups/"] {
        let error = storage.list(prefix).unwrap_err();
        assert!(error.message.contains("the folder unmounted must exist"), "{error}");
    }
    let error = DirectoryStorage::on(Memory::default(), "").unwrap_err();
    assert_eq!(error.code, Code::InvalidArgument);
}

#[test]
fn storages_that_share_a_folder_never_write_the_same_file() {
    let memory = Memory::default();
    for _ in 0..2 {
        memory.storage().put("a/b", b"content").unwrap();
    }
    let state = memory.state();
    let opened = state.calls.iter().filter(|(method, _)| *method == "open");
    assert_eq!(BTreeSet::from_iter(opened).len(), 2);
}

fn start_on(folder: &Folder, memory: &Memory) -> Member {
    let options =
        NodeOptions { snapshot_storage: Some(memory.storage()), ..node_options(folder, 1) };
    let node = Node::open(options).unwrap();
    let options = keeping_nothing(group_options(&members_of(std::slice::from_ref(&node))));
    let member = start(node, options, Behaviour::default());
    member.group.wait_ready(TIMEOUT).wait().unwrap();
    member
}

#[test]
fn a_snapshot_and_a_backup_are_restored_after_a_power_cut() {
    let folder = Folder::new();
    let memory = Memory::default();
    let member = start_on(&folder, &memory);
    for seed in 0..3 {
        propose(&member.group, &large(seed)).unwrap();
    }
    eventually("a snapshot", || take_snapshot(&member.group).ok());
    let with_snapshot = memory.after_power_cut(false);
    back_up(&member.group, &memory.storage()).unwrap();
    let with_backup = memory.after_power_cut(false);
    let texts = member.probe.texts();
    member.node.close().wait().unwrap();
    memory.assert_well_used();

    let again = start_on(&folder, &with_snapshot);
    assert!(again.probe.restores() == 1 && again.probe.texts() == texts);
    let restoring = |options| GroupOptions { restore_from: Some(with_backup.storage()), ..options };
    let elsewhere = Folder::new();
    let restored = cluster_with(&elsewhere, 1, |_| Behaviour::default(), restoring);
    assert!(restored[0].probe.texts() == texts);
}

#[test]
fn a_node_that_closes_during_a_write_closes_the_file_and_drops_the_adaptor() {
    let folder = Folder::new();
    let memory = Memory::with(Fault::Slow);
    let member = start_on(&folder, &memory);
    propose(&member.group, "more than one byte").unwrap();
    let count = |method| memory.state().calls.iter().filter(|call| call.0 == method).count();
    eventually("a write", || {
        member.group.take_snapshot().on_complete(drop).unwrap();
        (count("write") > 0).then_some(())
    });
    let _ = member.node.close().wait();
    drop(member);
    eventually("the drop", || (Arc::strong_count(&memory.0) == 1).then_some(()));
    memory.assert_well_used();
    assert_eq!(count("write"), count("close"), "a cancelled put writes no more");
    assert_eq!(count("rename"), 0);
}
