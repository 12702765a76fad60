//! `raftctl snapshot` and `backup`: saves states, and manages backup archives in directories.

use std::io::{IsTerminal, Write};
use std::path::Path;
use std::sync::Arc;

use libraft::backup::{self, ArchivedBackup};
use libraft::control::Request;
use libraft::disk::FileSystem;
use libraft::snapshot::DirectoryStorage;
use libraft::{Backup, Uuid};

use serde_json::{json, Value};

use crate::arguments::GroupTarget;
use crate::ask::{ask, group_id};
use crate::os::become_owner_of;
use crate::status::absolute;
use crate::text::{number, shown, size, utc};
use crate::Outcome;

pub fn take(group: &GroupTarget) -> Outcome<()> {
    let taken = ask(&group.target.directory, Request::Snapshot(group_id(group)?))?;
    match group.target.json {
        true => println!("{taken}"),
        false => println!("the state at index {} is saved", taken["index"]),
    }
    Ok(())
}

pub fn back_up(group: &GroupTarget, archive: &Path) -> Outcome<()> {
    let archive = absolute(archive)?;
    let request = Request::Backup { group_id: group_id(group)?, directory: archive.clone() };
    let backup = ask(&group.target.directory, request)?;
    match group.target.json {
        true => println!("{backup}"),
        false => println!(
            "the state of group {} at index {} is in {archive}: {}, of which {} were new",
            backup["group_id"],
            backup["index"],
            size(number(&backup["bytes"])),
            size(number(&backup["written_bytes"]))
        ),
    }
    Ok(())
}

pub fn remove(archive: &Path, group_id: u64, formation: Option<Uuid>, index: u64) -> Outcome<()> {
    let archive = &open(archive)?;
    let may_be_meant = |found: Result<ArchivedBackup, libraft::Error>| match found {
        Ok(it) => {
            (it.backup.group_id, it.backup.index) == (group_id, index)
                && formation.is_none_or(|formation| formation == it.formation)
        }
        // A damaged manifest does not say whose it is.
        Err(_) => true,
    };
    if !backup::list(archive)?.into_iter().any(may_be_meant) {
        return Err("there is no such backup: see `raftctl snapshot list`".into());
    }
    Ok(match formation {
        Some(formation) => backup::remove_of_formation(archive, group_id, formation, index),
        None => backup::remove(archive, group_id, index),
    }?)
}

fn open(path: &Path) -> Outcome<DirectoryStorage> {
    // Its manifests may only have been moved, or not copied yet. A prune would remove all blocks.
    match std::fs::metadata(path.join("backups")) {
        Ok(folder) if folder.is_dir() => {}
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
            return Err(format!("cannot read {}: {error}", path.display()).into());
        }
        _ => {
            let advice = match path.join("backup-blocks").is_dir() {
                true => ". If its manifests were moved, put them back. If no backup was ever completed here, create that folder",
                false => "",
            };
            return Err(format!(
                "{} is not an archive: it has no folder `backups`{advice}",
                path.display()
            )
            .into());
        }
    }
    Ok(DirectoryStorage::open(Arc::new(FileSystem::new(path.to_path_buf())), 0)?)
}

pub fn list(archive: &Path, is_json: bool) -> Outcome<()> {
    let archive = &open(archive)?;
    let backups = backup::list(archive)?;
    if is_json {
        let json_of = |found: &Result<ArchivedBackup, libraft::Error>| match found {
            Ok(found) => json_of(found),
            Err(error) => json!({ "error": error.message }),
        };
        println!("{}", backups.iter().map(json_of).collect::<Value>());
        return Ok(());
    }
    println!(
        "{:>8} {:>12} {:>8} {:>11} {:>11}  {:<20}  cluster, formation",
        "group", "index", "term", "state", "written", "made (UTC)"
    );
    for found in &backups {
        match found {
            Ok(ArchivedBackup { cluster, formation, made_at_seconds, backup }) => {
                let Backup { group_id, index, term, bytes, written_bytes } = backup;
                let (state, written) = (size(*bytes), size(*written_bytes));
                let (made, cluster) = (utc(*made_at_seconds), shown(cluster));
                println!(
                    "{group_id:>8} {index:>12} {term:>8} {state:>11} {written:>11}  {made:<20}  {cluster}, {formation}"
                );
            }
            Err(error) => println!("{error}"),
        }
    }
    Ok(())
}

pub fn verify(archive: &Path, is_json: bool) -> Outcome<()> {
    let archive = &open(archive)?;
    let mut progress = Progress::new("read");
    let mut bytes = 0;
    let damage = backup::verify(archive, &mut |read, all| {
        bytes = read;
        progress.show(read, all);
    })?;
    progress.end();
    if is_json {
        let damage: Vec<&str> = damage.iter().map(|error| error.message.as_str()).collect();
        println!("{}", json!({ "verified_bytes": bytes, "damage": damage }));
    } else {
        damage.iter().for_each(|error| println!("{error}"));
    }
    match damage.len() {
        0 if is_json => Ok(()),
        0 => {
            println!("{} were read: every backup can be restored", size(bytes));
            Ok(())
        }
        count => Err(format!("the archive has failed {count} of its checks").into()),
    }
}

pub fn prune(archive: &Path, is_json: bool) -> Outcome<()> {
    // This writes a marker into the archive, which the nodes must be able to read and remove.
    become_owner_of(&archive.join("backups"))?;
    let archive = &open(archive)?;
    let mut progress = Progress::new("removed");
    let removed = backup::prune(archive, &mut |removed, all| progress.show(removed, all))?;
    progress.end();
    match is_json {
        true => println!("{{\"removed_blocks\":{removed}}}"),
        false => println!("{removed} blocks were removed that no backup needs"),
    }
    Ok(())
}

/// A progress indicator for a terminal.
struct Progress {
    what: &'static str,
    shown: Option<u64>,
}

impl Progress {
    fn new(what: &'static str) -> Progress {
        Progress { what, shown: None }
    }

    fn show(&mut self, done: u64, all: u64) {
        let percent = done.saturating_mul(100) / all.max(1);
        if self.shown == Some(percent) || !std::io::stderr().is_terminal() {
            return;
        }
        self.shown = Some(percent);
        let bar = "#".repeat(percent as usize / 4);
        eprint!("\r[{bar:<25}] {percent:>3}% {}", self.what);
        let _ = std::io::stderr().flush();
    }

    fn end(&self) {
        if self.shown.is_some() {
            eprintln!();
        }
    }
}

fn json_of(found: &ArchivedBackup) -> Value {
    let ArchivedBackup { cluster, formation, made_at_seconds, backup } = found;
    let Backup { group_id, index, term, bytes, written_bytes } = backup;
    json!({
        "group_id": group_id, "index": index, "term": term, "bytes": bytes, "written_bytes": written_bytes,
        "made_at_seconds": made_at_seconds, "cluster": shown(cluster), "formation": formation.to_string(),
    })
}
