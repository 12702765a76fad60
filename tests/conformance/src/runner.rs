//! Runs a scenario: sends its requests, and compares the answers with what is expected.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use crate::cluster::{Cluster, TIMEOUT};
use crate::expectation::{Expectation, Variables, describe};
use crate::process::Answer;
use crate::scenario::{Action, Call, Persistence, Scenario, Step, named};
use crate::value::encode;
use crate::{Outcome, tamper};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
const SEGMENT_BYTES: u64 = 2 << 20;

pub struct Runner<'a, 'b> {
    cluster: &'a mut Cluster<'b>,
    variables: Variables,
    /// Calls that have not been awaited yet, by their labels.
    labels: HashMap<String, (u64, u64)>,
}

/// Runs all steps; an error says which failed, and why.
pub fn run(scenario: &Scenario, cluster: &mut Cluster) -> Outcome<()> {
    let trace = cluster.driver(1).trace.clone();
    let variables = Variables::from([("TRACE".to_string(), trace)]);
    let mut runner = Runner { cluster, variables, labels: HashMap::new() };
    for step in &scenario.steps {
        for round in 1..=step.repeat {
            runner
                .step(step, round)
                .map_err(|error| format!("line {}: {}\n    {error}", step.line, step.text))?;
        }
    }
    Ok(())
}

impl Runner<'_, '_> {
    fn step(&mut self, step: &Step, round: u64) -> Outcome<()> {
        match &step.action {
            Action::Call(call) => self.call(call, round),
            Action::Suite(words) => self.suite_step(words),
            Action::Await { label, expectation } => {
                let (node, request) = self.labels.remove(label).ok_or("no call has this label")?;
                let answer = self.cluster.wait(node, request)?;
                check_promise(&answer)?;
                Ok(expectation.check(&answer, &mut self.variables)?)
            }
        }
    }

    fn call(&mut self, call: &Call, round: u64) -> Outcome<()> {
        let nodes = self.nodes(&call.nodes)?;
        let mut requests = Vec::new();
        for &node in &nodes {
            if self.is_impossible(node, call) {
                continue;
            }
            let line = self.request(node, call, round)?;
            if matches!(call.command.as_str(), "store_open" | "store_start") {
                let id = find(&call.arguments, "node").map_or(Ok(node), str::parse)?;
                self.cluster.note_store(node, id);
            }
            requests.push((node, self.cluster.ask(node, &line)?, line));
        }
        if let Some(label) = &call.label {
            for (node, request, _) in requests {
                self.labels.insert(label.clone(), (node, request));
            }
            return Ok(());
        }
        for (node, request, line) in requests {
            let answer = self.cluster.wait(node, request)?;
            self.cluster.note(node, &call.command, &answer)?;
            self.check_answer(node, call, &line, answer)?;
        }
        Ok(())
    }

    /// Compares an answer with what is expected, and retries if the step says so.
    fn check_answer(
        &mut self,
        node: u64,
        call: &Call,
        line: &str,
        mut answer: Answer,
    ) -> Outcome<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if answer.words.get("code") == Some("DRIVER") {
                return Err(format!("the driver is at a loss: {}", describe(&answer)).into());
            }
            check_promise(&answer)?;
            let checked = call.expectation.check(&answer, &mut self.variables);
            let again = match call.persistence {
                Persistence::Once => false,
                Persistence::Until => checked.is_err(),
                Persistence::Retry => answer.words.get("retriable") == Some("1"),
            };
            if !again || Instant::now() > deadline {
                return Ok(checked?);
            }
            std::thread::sleep(POLL_INTERVAL);
            answer = self.cluster.call(node, line)?;
            self.cluster.note(node, &call.command, &answer)?;
        }
    }

    /// Whether the language has no way to make this mistake.
    fn is_impossible(&self, node: u64, call: &Call) -> bool {
        let what = call.arguments.iter().find(|(name, _)| name == "what");
        let impossible = &self.cluster.driver(node).impossible;
        call.command == "misuse" && what.is_some_and(|(_, what)| impossible.contains(what))
    }

    /// A request as it is sent, with defaults for the arguments that the scenario omits.
    fn request(&mut self, node: u64, call: &Call, round: u64) -> Outcome<String> {
        let mut arguments = Vec::new();
        for (name, value) in &call.arguments {
            let value = self.substitute(value, round)?;
            arguments.push((name.clone(), value));
        }
        self.complete(node, &call.command, &mut arguments)?;
        let mut line = call.command.clone();
        for (name, value) in arguments {
            let value = match name.as_str() {
                "members" => self.list(&value, |_| true)?,
                "steps" => self.list(&value, |step| {
                    step.starts_with("add_") || step.starts_with("set_address")
                })?,
                _ => value,
            };
            line.push_str(&format!(" {name}={}", encode(&name, &value)?));
        }
        Ok(line)
    }

    fn complete(
        &mut self,
        node: u64,
        command: &str,
        arguments: &mut Vec<(String, String)>,
    ) -> Outcome<()> {
        let mut defaults: Vec<(String, String)> = Vec::new();
        let mut add = |name: &str, value: String| defaults.push((name.to_string(), value));
        if !matches!(command, "version" | "destroyed" | "log" | "logged") {
            add("node", node.to_string());
        }
        match command {
            "version" | "destroyed" | "log" | "logged" | "node_status" | "close" => {}
            "open" => {
                add("cluster", "conformance".to_string());
                add("directory", self.cluster.directory(node).to_string_lossy().into_owned());
                add("listen", self.cluster.listen_address(node)?.to_string());
                if self.cluster.settings.relays {
                    add("advertise", self.cluster.address(node)?.to_string());
                }
                defaults.extend(self.cluster.settings.open.iter().cloned());
                // Segments are preallocated, so a node with smaller ones opens faster.
                defaults.push(("segment_bytes".to_string(), SEGMENT_BYTES.to_string()));
            }
            "store_open" | "store_start" => {
                add("members", self.all_members());
                add("proposal_timeout_ms", TIMEOUT.as_millis().to_string());
                if command == "store_start" {
                    add("group", "1".to_string());
                } else {
                    add("cluster", "conformance".to_string());
                    // A second process of a node names it with `node=`.
                    let node = find(arguments, "node").map_or(Ok(node), str::parse)?;
                    add("directory", self.cluster.directory(node).to_string_lossy().into_owned());
                    defaults.extend(self.cluster.settings.open.iter().cloned());
                }
            }
            _ if command.starts_with("store_") => {}
            _ => add("group", "1".to_string()),
        }
        if matches!(command, "wait_ready" | "wait_for_room" | "store_ready") {
            defaults.push(("timeout_ms".to_string(), TIMEOUT.as_millis().to_string()));
        }
        if find(arguments, "attach").is_some() {
            let directory = self.cluster.directory(node).to_string_lossy().into_owned();
            defaults.push(("directory".to_string(), directory));
        }
        if command == "start_group" {
            let group = find(arguments, "group").unwrap_or("1").to_string();
            let state = self.cluster.state(node, &group)?.to_string_lossy().into_owned();
            defaults.push(("members".to_string(), self.all_members()));
            defaults.push(("state".to_string(), state));
            defaults.extend(self.cluster.settings.group.iter().cloned());
            defaults.push(("machine".to_string(), "memory".to_string()));
            defaults.push(("proposal_timeout_ms".to_string(), TIMEOUT.as_millis().to_string()));
        }
        for (name, value) in defaults {
            if find(arguments, &name).is_none() {
                arguments.push((name, value));
            }
        }
        Ok(())
    }

    fn all_members(&self) -> String {
        (1..=self.cluster.settings.nodes).map(|node| node.to_string()).collect::<Vec<_>>().join(",")
    }

    /// Adds the address to each node of a list that needs one.
    fn list(&mut self, list: &str, needs_address: impl Fn(&str) -> bool) -> Outcome<String> {
        let mut parts = Vec::new();
        for part in list.split(',') {
            let number = part.rsplit(':').next().and_then(|number| number.parse().ok());
            parts.push(match number {
                Some(node) if !part.contains('@') && needs_address(part) => {
                    format!("{part}@{}", self.cluster.address(node)?)
                }
                _ => part.to_string(),
            });
        }
        Ok(parts.join(","))
    }

    /// Replaces the variables, and `#` by the round of a repeated step.
    fn substitute(&self, text: &str, round: u64) -> Outcome<String> {
        let mut text = text.replace('#', &round.to_string());
        let mut names: Vec<&String> = self.variables.keys().collect();
        // Longer names first, since one name may be a prefix of another.
        names.sort_by_key(|name| std::cmp::Reverse(name.len()));
        for name in names {
            text = text.replace(&format!("${name}"), &self.variables[name]);
        }
        if text.contains('$') {
            return Err(format!("'{text}' has a variable without a value").into());
        }
        Ok(text)
    }

    fn nodes(&self, list: &str) -> Outcome<Vec<u64>> {
        let list = self.substitute(list, 1)?;
        let number = |node: &str| node.parse().map_err(|_| format!("'{node}' is no node"));
        Ok(list.split(',').map(number).collect::<Result<Vec<u64>, String>>()?)
    }

    fn suite_step(&mut self, words: &[String]) -> Outcome<()> {
        let operand = words.get(1).map_or("", String::as_str);
        match words[0].as_str() {
            "form" => return self.form(operand, &words[2..]),
            "leader" => return self.find_leader(operand),
            "agree" => return self.agree(operand, &words[2..]),
            "pending" => {
                let (node, request) = *self.labels.get(operand).ok_or("no call has this label")?;
                return if self.cluster.process(node)?.is_answered(request) {
                    Err(describe(&self.cluster.wait(node, request)?).into())
                } else {
                    Ok(())
                };
            }
            _ => {}
        }
        for node in self.nodes(operand)? {
            match words[0].as_str() {
                "kill" => self.cluster.kill(node),
                "freeze" => self.cluster.process(node)?.signal(libc::SIGSTOP),
                "thaw" => self.cluster.process(node)?.signal(libc::SIGCONT),
                "wipe" => self.cluster.wipe(node)?,
                "damage" => tamper::damage(&self.cluster.directory(node).join("identity"))?,
                "renew" => tamper::renew(&self.cluster.directory(node).join("identity"))?,
                "cut" => self.cluster.relay(node)?.cut(),
                "heal" => self.cluster.relay(node)?.heal(),
                "occupy" => self.cluster.occupy(node)?,
                "lead" => self.lead(node)?,
                "event" => self.event(node, &words[2..])?,
                verb => return Err(format!("'{verb}' is not known").into()),
            }
        }
        Ok(())
    }

    /// Opens the nodes, starts the group on each, and waits until all are ready.
    fn form(&mut self, nodes: &str, options: &[String]) -> Outcome<()> {
        let ok = Expectation::parse(&["ok".to_string()])?;
        for (command, arguments) in
            [("open", vec![]), ("start_group", named(options)?), ("wait_ready", vec![])]
        {
            self.call(
                &Call {
                    persistence: Persistence::Once,
                    label: None,
                    nodes: nodes.to_string(),
                    command: command.to_string(),
                    arguments,
                    expectation: ok.clone(),
                },
                1,
            )?;
        }
        Ok(())
    }

    /// Waits until one of the nodes leads and the others know it: it becomes `$L`, the others
    /// `$F1`, `$F2`, ...
    fn find_leader(&mut self, nodes: &str) -> Outcome<()> {
        let nodes = self.nodes(nodes)?;
        let leader = self.poll("a leader that all know", |runner| {
            let mut named = Vec::new();
            for &node in &nodes {
                named.push(runner.leader_known_to(node)?);
            }
            let first = named[0];
            Ok(first.filter(|leader| {
                nodes.contains(leader) && named.iter().all(|named| *named == first)
            }))
        })?;
        self.variables.insert("L".to_string(), leader.to_string());
        for (number, node) in (1..).zip(nodes.iter().filter(|node| **node != leader)) {
            self.variables.insert(format!("F{number}"), node.to_string());
        }
        Ok(())
    }

    fn leader_known_to(&mut self, node: u64) -> Outcome<Option<u64>> {
        let status = self.cluster.call(node, &format!("group_status node={node} group=1"))?;
        let leader = status.words.get("leader_node_id").and_then(|leader| leader.parse().ok());
        Ok(leader.filter(|leader| *leader != 0))
    }

    /// Makes a node the leader, whichever node leads now.
    fn lead(&mut self, to: u64) -> Outcome<()> {
        self.poll(&format!("node {to} to lead"), |runner| {
            let status = runner.cluster.call(to, &format!("group_status node={to} group=1"))?;
            if status.words.get("role") == Some("leader") {
                return Ok(Some(()));
            }
            if let Some(leader) = runner.leader_known_to(to)?.filter(|leader| *leader != to) {
                let line = format!("transfer_leadership node={leader} group=1 to={to}");
                // A transfer is refused while another one, or an election, is in progress. It
                // is then retried.
                runner.cluster.call(leader, &line)?;
            }
            Ok(None)
        })
    }

    /// Waits until the state machines of the nodes hold the same state, and compares that state
    /// with the fields.
    fn agree(&mut self, nodes: &str, fields: &[String]) -> Outcome<()> {
        let nodes = self.nodes(nodes)?;
        let mut expected = vec!["ok".to_string()];
        for field in fields {
            expected.push(self.substitute(field, 1)?);
        }
        let expectation = Expectation::parse(&expected)?;
        let mut latest = Vec::new();
        let agreed = self.poll("the nodes to agree", |runner| {
            latest.clear();
            for &node in &nodes {
                latest.push(runner.cluster.call(node, &format!("dump node={node} group=1"))?);
            }
            let same = latest.iter().all(|dump| dump.ok && *dump == latest[0]);
            let fits = same && expectation.check(&latest[0], &mut runner.variables).is_ok();
            Ok(fits.then_some(()))
        });
        agreed.map_err(|error| {
            let dumps: Vec<String> = latest.iter().map(describe).collect();
            format!("{error}: {}", dumps.join(" | ")).into()
        })
    }

    fn event(&mut self, node: u64, fields: &[String]) -> Outcome<()> {
        let mut expected = vec!["ok".to_string(), format!("node={node}")];
        for field in fields {
            expected.push(self.substitute(field, 1)?);
        }
        let expectation = Expectation::parse(&expected)?;
        let process = self.cluster.process(node)?;
        process.wait_event(TIMEOUT, |words| {
            let event = Answer { ok: true, words: words.clone() };
            expectation.check(&event, &mut Variables::new()).ok()
        })
    }

    fn poll<T>(
        &mut self,
        what: &str,
        mut found: impl FnMut(&mut Self) -> Outcome<Option<T>>,
    ) -> Outcome<T> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Some(found) = found(self)? {
                return Ok(found);
            }
            if Instant::now() > deadline {
                return Err(format!("waited in vain for {what}").into());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

/// Checks the contract of every error: only a call that had no effect may be marked as retriable.
fn check_promise(answer: &Answer) -> Outcome<()> {
    let may_repeat = answer.words.get("retriable") == Some("1");
    if !answer.ok && may_repeat && answer.words.get("outcome") != Some("rejected") {
        return Err(format!("it says that it is retriable: {}", describe(answer)).into());
    }
    Ok(())
}

fn find<'a>(arguments: &'a [(String, String)], name: &str) -> Option<&'a str> {
    arguments.iter().find(|(found, _)| found == name).map(|(_, value)| value.as_str())
}
