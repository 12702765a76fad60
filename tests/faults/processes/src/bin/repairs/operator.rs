//! The operator uses `raftctl`, the alerts and the logs, and records its observations and actions.

use std::cell::RefCell;
use std::fmt::Display;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use libraft_rig::{Process, TIMEOUT, dies_with_parent, poll};

use crate::alerts;
use crate::runbook::{Evidence, shape};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub struct Operator {
    raftctl: PathBuf,
    folder: PathBuf,
    /// The alerts that fired. They must clear after the repair.
    alerts: Vec<&'static str>,
    pub seen: Vec<String>,
    pub done: Vec<String>,
    /// A command counts only if it has succeeded, or was refused as expected.
    pub evidence: RefCell<Evidence>,
}

impl Operator {
    pub fn new(raftctl: &Path, folder: &Path) -> Operator {
        let raftctl = std::path::absolute(raftctl).expect("the path is valid");
        let folder = folder.to_path_buf();
        Operator {
            raftctl,
            folder,
            alerts: Vec::new(),
            seen: Vec::new(),
            done: Vec::new(),
            evidence: RefCell::default(),
        }
    }

    /// Waits until the condition of an alert holds on one of these nodes.
    pub fn sees_alert(&mut self, nodes: &[usize], alert: &'static str) {
        wait_for(alert, || {
            let holds = nodes.iter().any(|node| self.has_alert(*node, alert));
            holds.then_some(()).ok_or_else(|| format!("it holds on none of {nodes:?}"))
        });
        self.alerts.push(alert);
        self.sees_symptom(alert);
    }

    /// Waits until `raftctl health` reports a problem of this kind.
    pub fn sees_kind(&mut self, node: usize, kind: &str) {
        wait_for(kind, || match self.run(node, "health --json", "") {
            Err(said) if said.contains(&format!("\"{kind}\"")) => Ok(()),
            Ok(said) | Err(said) => Err(said),
        });
        self.sees_symptom(kind);
    }

    /// Records an alert, a kind of problem or an error code.
    pub fn sees_symptom(&mut self, symptom: &str) {
        self.evidence.get_mut().seen.insert(symptom.to_string());
        self.sees(&format!("`{symptom}`"));
    }

    /// Waits until `raftctl health` fails with this text. Returns its output.
    pub fn sees_problem(&mut self, node: usize, text: &str) -> String {
        self.sees(&format!("`health`: \"{text}\""));
        wait_for(text, || match self.run(node, "health", "") {
            Err(said) if said.contains(text) => Ok(said),
            Ok(said) | Err(said) => Err(said),
        })
    }

    /// Waits until the log of one of these nodes has this text.
    pub fn sees_in_log(&mut self, nodes: &[usize], text: &str) {
        let log = |node| std::fs::read_to_string(self.folder.join(format!("node-{node}.log")));
        wait_for(text, || {
            let is_there = nodes.iter().flat_map(log).any(|log| log.contains(text));
            is_there.then_some(()).ok_or_else(|| format!("it is in no log of {nodes:?}"))
        });
        self.sees(&format!("log: \"{text}\""));
    }

    /// Waits until exactly these nodes are members, all are healthy voters, and the
    /// alerts have cleared.
    pub fn sees_all_well(&self, nodes: &[usize]) {
        for node in nodes.iter().copied() {
            wait_for(&format!("node {node} to be well"), || {
                self.run(node, "health", "")?;
                self.run(node, "ready", "")?;
                self.check_voters(node, nodes)?;
                let alert = self.alerts.iter().find(|alert| self.has_alert(node, alert));
                alert.map_or(Ok(()), |alert| Err(format!("{alert} still holds")))
            });
        }
    }

    /// Succeeds if `raftctl members` reaches the leader, and shows exactly these voters.
    pub fn check_voters(&self, node: usize, voters: &[usize]) -> Result<(), String> {
        let said = self.run(node, "members", "")?;
        let id_and_role = |row: &str| Vec::from_iter(row.split_whitespace().take(2)).join(" ");
        let mut members: Vec<String> = said.lines().skip(2).map(id_and_role).collect();
        members.sort();
        let expected: Vec<String> = voters.iter().map(|node| format!("{node} voter")).collect();
        (said.contains("led by node") && members == expected).then_some(()).ok_or(said)
    }

    /// Runs a command, with the answers to its prompts. It must succeed. Returns its output.
    pub fn types(&mut self, node: usize, command: &str, answers: &str) -> String {
        self.note_command(command);
        let said = self.run(node, command, answers);
        said.unwrap_or_else(|said| panic!("raftctl {command}, on node {node}: {said}"))
    }

    /// Runs a command that must fail with this text.
    pub fn is_refused(&mut self, node: usize, command: &str, text: &str) {
        self.note_command(command);
        let said = self.run(node, command, "").expect_err("it is refused");
        assert!(said.contains(text), "raftctl {command}, on node {node}: {said}");
    }

    /// Repeats a command until it succeeds, and prints this text.
    pub fn reads(&mut self, node: usize, command: &str, text: &str) {
        self.note_command(command);
        wait_for(&format!("'{text}' from raftctl {command}"), || {
            let said = self.run(node, command, "")?;
            said.contains(text).then_some(()).ok_or(said)
        });
    }

    /// Reads the first screen of a command that runs until Ctrl-C, up to this text.
    pub fn watches(&mut self, node: usize, command: &str, text: &str) {
        self.note_command(command);
        let mut raftctl = Process::piped(self.command(node, command)).expect("raftctl starts");
        let mut lines = std::iter::from_fn(|| raftctl.read_line(TIMEOUT).ok()).take(100);
        assert!(lines.any(|line| line.contains(text)), "raftctl {command} lacks {text}");
    }

    /// Runs a command, and redirects its output to a file. Returns the name of that.
    pub fn saves(&mut self, node: usize, command: &str, name: impl Display) -> String {
        self.note_command(command);
        let output = self.command(node, command).output().expect("raftctl runs");
        assert!(output.status.success(), "raftctl {command}, on node {node}: {output:?}");
        let name = format!("{name}.txt");
        std::fs::write(self.folder.join(&name), output.stdout).expect("the file is written");
        name
    }

    /// Runs a command that needs a leader. On a busy host an election can interrupt it, so it is
    /// retried until it succeeds, or until `is_done` finds that it took effect.
    pub fn types_until(
        &mut self,
        node: usize,
        command: &str,
        answers: &str,
        is_done: impl Fn(&Operator) -> bool,
    ) {
        self.note_command(command);
        wait_for(&format!("raftctl {command}"), || match self.run(node, command, answers) {
            Err(said) if !is_done(self) => Err(said),
            _ => Ok(()),
        });
    }

    pub fn sees(&mut self, what: &str) {
        note(&mut self.seen, what);
    }

    pub fn does(&mut self, what: &str) {
        note(&mut self.done, what);
    }

    /// Runs `raftctl` on a node. Returns its output, as an error unless the exit code is 0.
    pub fn run(&self, node: usize, command: &str, answers: &str) -> Result<String, String> {
        let mut raftctl = self.command(node, command);
        raftctl.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = raftctl.spawn().expect("raftctl starts");
        // It may exit before it prompts. Its output then says why.
        let _ = child.stdin.take().expect("its input is a pipe").write_all(answers.as_bytes());
        let output = child.wait_with_output().expect("raftctl ends");
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if !output.status.success() {
            return Err(said);
        }
        self.evidence.borrow_mut().typed.insert(shape(command));
        Ok(said)
    }

    fn command(&self, node: usize, words: &str) -> Command {
        let mut raftctl = Command::new(&self.raftctl);
        raftctl.args(words.split(' ')).current_dir(&self.folder);
        raftctl.env("LIBRAFT_DIRECTORY", format!("node-{node}"));
        dies_with_parent(&mut raftctl);
        raftctl
    }

    fn has_alert(&self, node: usize, alert: &str) -> bool {
        alerts::holds(alert, &self.run(node, "metrics", "").expect("a running node has metrics"))
    }

    fn note_command(&mut self, command: &str) {
        self.evidence.get_mut().typed.insert(shape(command));
        let words =
            command.split(' ').map(|word| if word.contains(':') { "ADDRESS" } else { word });
        self.does(&format!("`raftctl {}`", Vec::from_iter(words).join(" ")));
    }
}

fn note(notes: &mut Vec<String>, what: &str) {
    if !notes.iter().any(|note| note == what) {
        notes.push(what.to_string());
    }
}

/// Retries an attempt until it succeeds. If it never does, fails with its last error.
pub fn wait_for<T>(what: &str, attempt: impl FnMut() -> Result<T, String>) -> T {
    poll(TIMEOUT, POLL_INTERVAL, attempt)
        .unwrap_or_else(|last| panic!("waited a minute for {what}: {last}"))
}
