//! `raftctl backups`: lists, verifies and removes the backups in a directory, or in the `backup_to`
//! of a running node.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{Args, Subcommand};
use libraft::backup::{Archive, BackupSpan};
use libraft::internals::S3_SCHEME;
use libraft::internals::control::{ArchiveCall, ControlAnswer, ControlRequest, ControlSession};
use libraft::{Backup, Code, Error, Storage};
use serde_json::{Value, json};

use crate::ask::{group_id, view};
use crate::catalog::client::CatalogClient;
use crate::failure::{CheckResult, NodeError, unexpected};
use crate::keys::BackupKeyArguments;
use crate::progress::Progress;
use crate::result::CliResult;
use crate::target::{GroupTarget, NodeTarget};
use crate::text::{confirm, escaped, explain, print_table, shown, size, utc};
use crate::via::{Via, session};

#[derive(Subcommand)]
pub enum BackupsSubcommand {
    /// Show the spans that can be restored, by group and oldest first
    ///
    /// A group can be restored to each index of a span. The name is that of its last backup.
    List {
        #[command(flatten)]
        target: ArchiveTarget,
        /// Show each backup, as --json does
        #[arg(long)]
        all: bool,
    },
    /// Read all backups, and report any damage
    Verify(ArchiveTarget),
    /// Remove a chain, all chains of a formation, or all backups of a group
    Remove {
        /// A backup's name, cut at any `/`: the group's id, a formation's folder or a chain
        folder: String,
        #[command(flatten)]
        target: ArchiveTarget,
        /// Remove even the newest chain of a group that is not deleted
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Accept that a recovery has lost entries that the archive has, which ends `backup_ahead`
    ///
    /// It concerns the earlier formations of --group, or of all groups. Their backups stay.
    Acknowledge(ArchiveTarget),
    /// Let the group that runs write beside the backups of an unrelated group with its id
    ///
    /// Run it on a member. Those backups stay, but a restore no longer chooses them.
    Supersede {
        #[command(flatten)]
        group: GroupTarget,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args)]
pub struct ArchiveTarget {
    /// A directory, or s3://BUCKET/PREFIX; without it, the `backup_to` of a running node
    archive: Option<PathBuf>,
    /// The data directory of that node
    #[arg(short, long, env = "LIBRAFT_DIRECTORY", value_name = "DIR")]
    directory: Option<PathBuf>,
    /// Instead, the addresses of nodes, as for `status`
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    endpoints: Vec<String>,
    /// Whose `backup_to`, if the node runs several groups and no catalog; `list` shows only these
    #[arg(short, long, value_name = "ID")]
    group: Option<u64>,
    #[command(flatten)]
    keys: BackupKeyArguments,
    /// Print machine-readable JSON
    #[arg(long)]
    json: bool,
}

pub fn run(command: BackupsSubcommand) -> CliResult<()> {
    match command {
        BackupsSubcommand::List { target, all } => list(&target, all),
        BackupsSubcommand::Acknowledge(target) => acknowledge(&target),
        BackupsSubcommand::Verify(target) => verify(&target),
        BackupsSubcommand::Remove { folder, target, force, yes } => {
            remove(&target, &folder, force, yes)
        }
        BackupsSubcommand::Supersede { group, yes } => supersede(&group, yes),
    }
}

impl ArchiveTarget {
    fn open(&self) -> CliResult<Arc<dyn Storage>> {
        match (&self.archive, &self.directory) {
            (Some(address), _) => open_archive(address),
            (None, None) if self.endpoints.is_empty() => {
                Err("name an archive, or a running node with --directory".into())
            }
            (None, directory) => {
                let via = Via { directory: directory.clone(), endpoints: self.endpoints.clone() };
                Ok(Arc::new(NodeArchive::of(&via, self.group)?))
            }
        }
    }
}

/// A mistyped path must not become an empty archive.
pub fn open_archive(address: &Path) -> CliResult<Arc<dyn Storage>> {
    let storage = libraft::open_storage(address)?;
    let name = address.to_string_lossy();
    if !name.starts_with(S3_SCHEME) {
        std::fs::metadata(address.join("backups"))
            .map_err(|error| format!("{name} is not an archive: its folder `backups`: {error}"))?;
    }
    Ok(storage)
}

/// The `backup_to` of a running node, which raftctl reaches through a control connection.
pub struct NodeArchive {
    session: Arc<ControlSession>,
    group_id: Option<u64>,
}

impl NodeArchive {
    /// That of a group. If the node does not run it, or none is named, that of its catalog.
    pub fn of(via: &Via, group: Option<u64>) -> CliResult<NodeArchive> {
        let target = NodeTarget { via: via.clone(), json: false };
        let group_id = match CatalogClient::find(via)? {
            Some(_) => group,
            None => Some(group_id(&GroupTarget { target, group })?),
        };
        Ok(NodeArchive { session: session(via)?, group_id })
    }

    /// That of a group which the node runs, or else that of its catalog.
    pub fn of_group(via: &Via, group_id: u64) -> CliResult<NodeArchive> {
        Ok(NodeArchive { session: session(via)?, group_id: Some(group_id) })
    }

    fn ask(&self, call: ArchiveCall) -> libraft::Result<ControlAnswer> {
        let answer = self.session.ask(ControlRequest::Archive { group_id: self.group_id, call });
        answer.map_err(|error| Error { message: shown(&error.message), ..error })
    }
}

impl Storage for NodeArchive {
    /// The node refuses any object but an acknowledgement.
    fn put(&self, name: &str, _content: &[u8]) -> libraft::Result<()> {
        self.ask(ArchiveCall::Acknowledge(name.to_string())).map(drop)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> libraft::Result<bool> {
        let ControlAnswer::Object(object) = self.ask(ArchiveCall::Get(name.to_string()))? else {
            return Err(unexpected());
        };
        content.clear();
        content.extend_from_slice(object.as_deref().unwrap_or_default());
        Ok(object.is_some())
    }

    fn remove(&self, name: &str) -> libraft::Result<()> {
        self.ask(ArchiveCall::Remove(name.to_string())).map(drop)
    }

    fn list(&self, prefix: &str) -> libraft::Result<Vec<String>> {
        match self.ask(ArchiveCall::List(prefix.to_string()))? {
            ControlAnswer::Names(names) => Ok(names),
            _ => Err(unexpected()),
        }
    }

    fn sync(&self) -> libraft::Result<()> {
        self.ask(ArchiveCall::Sync).map(drop)
    }

    fn display(&self, name: &str) -> String {
        format!("{name} in `backup_to`")
    }
}

fn list(target: &ArchiveTarget, all: bool) -> CliResult<()> {
    let storage = target.open()?;
    let keys = target.keys.keys()?;
    let archive = Archive::new(&*storage).with_keys(&keys);
    if !all && !target.json {
        print_spans(&archive.spans(target.group)?);
        return Ok(());
    }
    let backups = match target.group {
        Some(group_id) => archive.backups_of(group_id),
        None => archive.list(),
    }?;
    if target.json {
        let json_of = |found: &libraft::Result<Backup>| match found {
            Ok(found) => json_of(found),
            Err(error) => json!({ "error": error.message }),
        };
        println!("{}", backups.iter().map(json_of).collect::<Value>());
        return Ok(());
    }
    let names = ["GROUP", "MADE (UTC)", "INDEX", "FULL SIZE", "WRITTEN", "CLUSTER", "NAME"];
    let mut rows = vec![names.map(str::to_string).to_vec()];
    rows.extend(backups.iter().flatten().map(|it| {
        let index = it.index.to_string();
        let [state, written] = [it.bytes, it.written_bytes].map(|bytes| size_in(it, bytes));
        let made = utc(it.made_at_seconds);
        vec![it.group_id.to_string(), made, index, state, written, cluster_of(it), name_of(it)]
    }));
    print_table(&rows);
    for error in backups.iter().filter_map(|it| it.as_ref().err()) {
        println!("* {}", shown(&error.message));
    }
    Ok(())
}

fn print_spans(spans: &[libraft::Result<BackupSpan>]) {
    let names = ["GROUP", "FROM (UTC)", "TO (UTC)", "INDEXES", "FULL SIZE", "CLUSTER", "NAME"];
    let mut rows = vec![names.map(str::to_string).to_vec()];
    rows.extend(spans.iter().flatten().map(|BackupSpan { first, last, .. }| {
        let [from, to] = [first, last].map(|backup| utc(backup.made_at_seconds));
        let indexes = format!("{}-{}", first.index, last.index);
        let state = size_in(first, first.bytes);
        vec![first.group_id.to_string(), from, to, indexes, state, cluster_of(first), name_of(last)]
    }));
    print_table(&rows);
    for error in spans.iter().filter_map(|it| it.as_ref().err()) {
        println!("* {}", shown(&error.message));
    }
}

fn name_of(backup: &Backup) -> String {
    format!("{}{}", backup.name, if backup.is_deleted { " (deleted group)" } else { "" })
}

/// Without its key, only the name of a backup is known.
fn cluster_of(backup: &Backup) -> String {
    if backup.cluster.is_empty() { "(encrypted)".to_string() } else { shown(&backup.cluster) }
}

fn size_in(backup: &Backup, bytes: u64) -> String {
    if backup.cluster.is_empty() { "-".to_string() } else { size(bytes) }
}

fn acknowledge(target: &ArchiveTarget) -> CliResult<()> {
    let storage = target.open()?;
    let archive = Archive::new(&*storage);
    let mut names = Vec::new();
    for group_id in target.group.map_or_else(|| archive.groups(), |id| Ok(vec![id]))? {
        // The last one is the formation that runs.
        for (_, backup) in archive.formations(group_id)?.into_iter().rev().skip(1) {
            archive.acknowledge(group_id, backup.formation).map_err(NodeError)?;
            explain(target.json, &format!("group {group_id} does without {}", backup.name));
            names.push(backup.name);
        }
    }
    if names.is_empty() {
        return Err("nothing was acknowledged: no formation has been followed by the backup of \
                    another. Run `raftctl backup` first"
            .into());
    }
    if target.json {
        println!("{}", json!({ "acknowledged": names }));
    }
    Ok(())
}

fn supersede(group: &GroupTarget, yes: bool) -> CliResult<()> {
    let NodeTarget { via, json } = &group.target;
    let group_id = group_id(group)?;
    let formation = view(via, group_id)?.status.formation;
    let storage = NodeArchive::of_group(via, group_id)?;
    let archive = Archive::new(&storage);
    let newest = archive.formations(group_id)?.pop().map(|(_, newest)| newest);
    let other = newest.filter(|it| it.formation != formation && !formation.is_nil());
    let Backup { name, index, made_at_seconds, .. } =
        other.ok_or("nothing was changed: the group does not run beside the backups of another")?;
    let made = utc(made_at_seconds);
    explain(
        *json,
        &format!("A restore of group {group_id} now gives index {index} of {made} UTC."),
    );
    explain(*json, &format!("Once the group that runs has a backup, that needs --backup {name}"));
    if !yes && !confirm("supersede")? {
        return Err("nothing was changed".into());
    }
    archive.admit(group_id, formation).map_err(NodeError)?;
    if *json {
        println!("{}", json!({ "superseded": name }));
    } else {
        println!("it is superseded: run `raftctl backup --group {group_id}`");
    }
    Ok(())
}

/// The indexes between the spans of a formation, which the retention or an outage has left out.
fn gaps(archive: Archive) -> CliResult<Vec<(u64, u64, u64)>> {
    let mut gaps = Vec::new();
    let mut reached: Option<Backup> = None;
    for BackupSpan { first, last, .. } in archive.spans(None)?.into_iter().flatten() {
        let before = reached.take().filter(|it| it.formation == first.formation);
        if let Some(before) = before.as_ref().filter(|it| it.index + 1 < first.index) {
            gaps.push((first.group_id, before.index + 1, first.index - 1));
        }
        reached = before.filter(|it| it.index > last.index).or(Some(last));
    }
    Ok(gaps)
}

fn verify(target: &ArchiveTarget) -> CliResult<()> {
    let progress = Progress::of_bytes();
    let mut bytes = 0;
    let storage = target.open()?;
    let keys = target.keys.keys()?;
    let archive = Archive::new(&*storage).with_keys(&keys);
    let damage = archive.verify(&mut |read, all| {
        bytes = read;
        progress.set_length(all);
        progress.set_position(read);
    })?;
    drop(progress);
    let gaps = gaps(archive)?;
    for (id, from, to) in &gaps {
        explain(
            target.json,
            &format!("a gap: no backup of group {id} has the indexes {from}-{to}"),
        );
    }
    if target.json {
        let gaps =
            gaps.iter().map(|(id, from, to)| json!({ "group_id": id, "from": from, "to": to }));
        let gaps = Vec::from_iter(gaps);
        let damage: Vec<&str> = damage.iter().map(|error| error.message.as_str()).collect();
        println!("{}", json!({ "verified_bytes": bytes, "damage": damage, "gaps": gaps }));
    } else if damage.is_empty() {
        println!("{} were read: every backup can be restored", size(bytes));
    } else {
        for error in damage.iter() {
            println!("{}", shown(&error.to_string()));
        }
    }
    if !target.json && damage.iter().any(|error| error.code == Code::Corrupted) {
        println!(
            "A damaged chain's other backups may be usable. Once a later chain is intact, move it \
             out of the archive, or remove it."
        );
    }
    if !target.json && damage.iter().any(|error| error.code == Code::InvalidArgument) {
        println!("Give all keys, old and new, with --backup-key-file or LIBRAFT_BACKUP_KEY.");
    }
    match damage.len() {
        0 => Ok(()),
        count => Err(CheckResult(format!("the archive has failed {count} of its checks")).into()),
    }
}

fn remove(target: &ArchiveTarget, folder: &str, force: bool, yes: bool) -> CliResult<()> {
    let storage = target.open()?;
    let folder = folder.trim_end_matches('/');
    let archive = Archive::new(&*storage);
    let count = archive.count(folder)?;
    if !force && archive.has_newest(folder)? {
        let why = "has the newest backup of a group that is not deleted";
        return Err(format!("{folder} {why}: choose an older chain, or add --force").into());
    }
    explain(target.json, &format!("This removes {count} backups for good: all in {folder}."));
    if !yes && !confirm("remove")? {
        return Err("nothing was removed".into());
    }
    archive.remove(folder).map_err(NodeError)?;
    if target.json {
        println!("{}", json!({ "removed_backups": count }));
    } else {
        println!("they are removed");
    }
    Ok(())
}

pub fn json_of(backup: &Backup) -> Value {
    let mut json = json!(backup);
    json["cluster"] = shown(&backup.cluster).into();
    json["data"] = escaped(&backup.data).into();
    json
}
