//! The programs that the nodes of the demo run, and their options.

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use crate::Failure;
use crate::confine::Confinement;

const CLUSTER: &str = "demo";
/// Small enough that snapshots are taken and the log is compacted within a few hundred files.
const SNAPSHOT_ENTRIES: u32 = 25;
const RETAINED_ENTRIES: u32 = 5;

pub struct Programs {
    folder: PathBuf,
    /// The program of each node with its leading arguments, separated by spaces.
    pub commands: Vec<String>,
    confinement: Option<Arc<Confinement>>,
}

impl Programs {
    /// Copies the program into `folder`, which must be empty and also gets the nodes' data.
    pub fn copies(folder: &Path, program: &Path, count: usize) -> Result<Programs, Failure> {
        std::fs::copy(program, folder.join("kv"))
            .map_err(|error| Failure(format!("cannot copy {}: {error}", program.display())))?;
        Ok(Programs::new(folder, &vec!["./kv".to_owned(); count]))
    }

    /// One command for each node. `folder` must be empty and gets the nodes' data.
    pub fn new(folder: &Path, commands: &[String]) -> Programs {
        Programs { folder: folder.to_owned(), commands: commands.to_vec(), confinement: None }
    }

    /// Whether the nodes run different programs.
    pub fn is_mixed(&self) -> bool {
        self.commands.iter().any(|command| *command != self.commands[0])
    }

    /// Starts all further processes without access to `tree`. Returns the method, or None if this
    /// host supports none. Does nothing for programs in several languages, because they are inside
    /// the tree themselves.
    pub fn confine(&mut self, tree: &Path, probe: &Path) -> Option<&'static str> {
        if self.is_mixed() {
            return None;
        }
        for candidate in Confinement::candidates(tree, probe, &self.folder) {
            let candidate = Arc::new(candidate);
            let entering = candidate.clone();
            let mut trial = Command::new("./kv");
            trial.arg("--version").current_dir(&self.folder).stdout(Stdio::null());
            // SAFETY: `enter` only makes system calls.
            unsafe { trial.pre_exec(move || entering.enter()) };
            if trial.status().is_ok_and(|status| status.success()) {
                let name = candidate.name();
                self.confinement = Some(candidate);
                return Some(name);
            }
        }
        None
    }

    /// The command that runs a node.
    pub fn command(&self, id: u64, clients_port: u16) -> Command {
        let words: Vec<&str> = self.commands[id as usize - 1].split(' ').collect();
        let mut command = Command::new(words[0]);
        // The directory is relative, because a confined process may not see the path to it.
        command
            .current_dir(&self.folder)
            .args(&words[1..])
            .args(["--cluster", CLUSTER, "--directory", &format!("node-{id}")])
            .args(["--clients", &clients_port.to_string()])
            .args(["--snapshot-entries", &SNAPSHOT_ENTRIES.to_string()])
            .args(["--retained-entries", &RETAINED_ENTRIES.to_string()]);
        if let Some(confinement) = self.confinement.clone() {
            // SAFETY: `enter` only makes system calls.
            unsafe { command.pre_exec(move || confinement.enter()) };
        }
        command
    }
}
