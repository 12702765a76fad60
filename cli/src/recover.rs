//! `raftctl recover`: the one procedure for any lost majority. See
//! `docs/runbooks/majority-is-lost.md`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use libraft::backup::Archive;
use libraft::internals::security::saved_text;
use libraft::stopped::{self, Inventory, Plan, RecoveryAction, StoppedNode};
use serde_json::json;

use crate::backups::open_archive;
use crate::keys::BackupKeyArguments;
use crate::result::CliResult;
use crate::stopped::{open, open_for_reading};
use crate::target::StoppedTarget;
use crate::text::{confirm, explain};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct RecoverArguments {
    #[command(subcommand)]
    step: Option<RecoverSubcommand>,
    #[command(flatten)]
    target: Option<StoppedTarget>,
    #[command(flatten)]
    losses: Losses,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

#[derive(Args)]
struct Losses {
    /// The nodes whose directories are lost for good, such as 2,3
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    lost: Vec<u64>,
    /// Describe each group, however many there are
    #[arg(long)]
    all: bool,
    /// The groups' `backup_to`, to learn which backups are ahead of all survivors
    #[arg(long, value_name = "ARCHIVE")]
    archive: Option<PathBuf>,
    #[command(flatten)]
    backup_keys: BackupKeyArguments,
}

#[derive(Subcommand)]
enum RecoverSubcommand {
    /// Print what a stopped node holds, as a file for `plan`. Changes nothing
    Inventory(StoppedTarget),
    /// Print a plan, as a file for `apply`, and describe it on stderr. Changes nothing
    Plan {
        #[command(flatten)]
        losses: Losses,
        /// The inventories of all surviving nodes
        #[arg(required = true, value_name = "INVENTORY")]
        inventories: Vec<PathBuf>,
    },
    /// Apply a plan to a stopped node. It is safe to repeat
    Apply {
        #[command(flatten)]
        target: StoppedTarget,
        /// The file that `plan` has printed
        plan: PathBuf,
        /// Describe each group, however many there are
        #[arg(long)]
        all: bool,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

pub fn run(RecoverArguments { step, target, losses, yes }: RecoverArguments) -> CliResult<()> {
    match (step, target) {
        (Some(RecoverSubcommand::Inventory(target)), _) => {
            // Close the node before printing: a closed pipe would leave its temporary files.
            let inventory = open_for_reading(&target)?.inventory()?;
            print!("{}", inventory.encode());
            Ok(())
        }
        (Some(RecoverSubcommand::Plan { losses, inventories }), _) => {
            let inventories = inventories.iter().map(|path| read(path, Inventory::decode));
            let plan = useful_plan(&inventories.collect::<CliResult<Vec<_>>>()?, &losses.lost)?;
            eprintln!(
                "{}\n{}",
                described(&plan, losses.all),
                compare_with_backups(&plan, &losses)?
            );
            print!("{}", plan.encode());
            Ok(())
        }
        (Some(RecoverSubcommand::Apply { target, plan, all, yes }), _) => {
            // Read it before root becomes the user of the node.
            let plan = read(&plan, Plan::decode)?;
            apply(open(&target)?, &plan, &target, &described(&plan, all), yes)
        }
        (None, Some(target)) => {
            let node = open(&target)?;
            let plan = match node.unfinished_plan()? {
                Some(plan) => {
                    explain(target.json, "an earlier recovery was interrupted: this finishes it");
                    plan
                }
                None => useful_plan(&[node.inventory()?], &losses.lost)?,
            };
            let backups = compare_with_backups(&plan, &losses)?;
            apply(
                node,
                &plan,
                &target,
                &format!("{}\n{backups}", described(&plan, losses.all)),
                yes,
            )
        }
        (None, None) => Err("name the data directory of the node with --directory".into()),
    }
}

/// A plan that continues no group was made on the wrong nodes. If it succeeded, the operator would
/// go on to empty the real survivors.
fn useful_plan(inventories: &[Inventory], lost: &[u64]) -> CliResult<Plan> {
    let plan = stopped::plan(inventories, lost)?;
    let mut actions = plan.groups.iter().map(|decision| &decision.action);
    if !actions.any(|action| {
        matches!(action, RecoveryAction::Kept { .. } | RecoveryAction::Recovered { .. })
    }) {
        return Err("there is nothing to recover: no surviving node has the state of a group. \
                    Find one that has with `raftctl inspect`, or restore a backup"
            .into());
    }
    Ok(plan)
}

fn apply(
    mut node: StoppedNode,
    plan: &Plan,
    target: &StoppedTarget,
    description: &str,
    yes: bool,
) -> CliResult<()> {
    let node_id = node.identity().node_id;
    let say = |line: &str| explain(target.json, line);
    if node.needs(plan)? {
        say(description);
        if let Some(mark) = node.mark()? {
            say(&format!(
                "! The directory is marked: {mark}. It may lack acknowledged writes, and whole \
                 groups. If any node that it was in a group with still serves, do not continue."
            ));
        }
        say("Continue only if no lost node can start with its directory: two groups would serve.");
        if !yes && !confirm("recover")? {
            node.close()?;
            return Err("nothing was changed".into());
        }
    }
    let is_new = node.apply(plan)?;
    node.close()?;
    let next = match plan.nodes.len() {
        1 => "start it",
        _ => "start the surviving nodes once all of them have",
    };
    let when = if is_new { "" } else { " already" };
    say(&format!("node {node_id} has{when} applied the plan: {next}"));
    if target.json {
        let plan = plan.id.to_string();
        println!("{}", json!({ "node_id": node_id, "plan": plan, "changed": is_new }));
    }
    Ok(())
}

/// Says for each recovered group whether a backup has entries that the plan loses.
fn compare_with_backups(plan: &Plan, losses: &Losses) -> CliResult<String> {
    let Some(address) = &losses.archive else {
        return Ok("A backup may have more than the survivors: --archive compares them.".into());
    };
    let storage = open_archive(address)?;
    let keys = losses.backup_keys.keys()?;
    let archive = Archive::new(&*storage).with_keys(&keys);
    let mut lines = Vec::new();
    for decision in &plan.groups {
        let RecoveryAction::Recovered { last_entry, .. } = decision.action else { continue };
        let group_id = decision.group_id;
        let mut formations = archive.formations(group_id)?.into_iter();
        let Some((_, last)) = formations.rfind(|(_, it)| it.generation == decision.generation)
        else {
            lines.push(format!("! group {group_id}: the archive has no backup of it."));
            continue;
        };
        lines.extend(archive.ahead_of(group_id, last.formation, last_entry)?.map(|backup| {
            format!(
                "! group {group_id}: the backup {} is ahead of all survivors. It has index {}, and \
                 the recovery goes on from {}. A restore loses less.",
                backup.name, backup.index, last_entry.1
            )
        }));
    }
    if lines.is_empty() {
        lines.push("No backup in the archive is ahead of the survivors.".into());
    }
    Ok(lines.join("\n"))
}

fn described(plan: &Plan, all: bool) -> String {
    let text = if all { format!("{plan:#}") } else { plan.to_string() };
    text.trim_end().to_string()
}

/// Decodes a file, and names it in any error.
fn read<T>(path: &Path, decode: fn(&str) -> libraft::Result<T>) -> CliResult<T> {
    let bytes = std::fs::read(path)
        .map_err(|error| libraft::Error::from_io("read", path.display(), &error))?;
    decode(&saved_text(bytes)).map_err(|mut error| {
        error.message = format!("{}: {}", path.display(), error.message);
        error.into()
    })
}
