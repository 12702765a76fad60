//! The control protocol between `raftctl` and a running node.
//!
//! ```text
//! request  =  word NUL  word NUL  ...  NUL
//! answer   =  line  line  ...          until the connection ends
//! ```
//!
//! A line is one JSON value. Empty lines are keepalives. An error is an object whose only field is
//! `error`. To try it without `raftctl`: `printf 'status\0\0' | nc -NU DIRECTORY/control`.
//!
//! The requests, and their answers:
//!
//! - `status`: the node, its health, and all its groups with their members.
//! - `summary`: the same in a bounded space: counts, some problems, and at most 16 groups.
//! - `groups`: all groups with their members, one per line.
//! - `refresh`: wakes all groups; `{}` once they have fresh answers from their members.
//! - `group` GROUP: one group, as its leader sees it if the leader is reachable.
//! - `change` GROUP, then five words for each step (kind, node, address, incarnation, `force`): the
//!   index of the change.
//! - `transfer` GROUP NODE: `{}` once that node is the leader.
//! - `skip` GROUP INDEX: the index from which the group skips the entry.
//! - `snapshot` GROUP: the index of the snapshot.
//! - `backup` GROUP DIRECTORY: the backup.
//! - `drain` TIMEOUT_MS: `{}` once the node leads no group that has another voter.
//! - `undrain`: `{}`.
//! - `metrics`: the metrics as text.
//! - `events` NUMBER: the newest events after this one; with the word `follow` also future events,
//!   one per line.
//! - `call` NAME: the connection continues as a channel to a handler of the program.
//!
//! A node that does not lead the group forwards `group`, `change`, `transfer` and `skip` to the
//! leader. The leader accepts them only from members of the group, and accepts no other request
//! from another node. Both log who requested a change. A node that no longer leads declines a
//! forwarded request, and its sender waits for the next leader.
//!
//! A request is dropped if its client has disconnected before it begins, and a
//! pending `change` is cancelled. The replica refuses one whose sender has been removed.

use std::io;
use std::net::Shutdown;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::Arc;
use std::time::Duration;

use crate::api::group::Group;
use crate::api::pending::Pending;
use crate::backup::Backup;
use crate::deliberate::{is_on, Bug};
use crate::diagnostics::printable::printable;
use crate::disk::FileSystem;
use crate::os::stream::{is_transient, Stream};
use crate::runtime::{Asker, Command, NodeHandle, Origin};
use crate::snapshot::DirectoryStorage;
use crate::types::cancellation::Cancellation;
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::GroupId;
use crate::types::message::{Completion, PeerIdentity};
use crate::types::status::Member;

mod channel;
mod client;
mod forwarding;
mod json;
mod status;

pub use channel::ControlClient;
pub use client::{ask, Answer};
pub(super) use forwarding::forward_change;
use forwarding::{leads, Forwarder, Purpose};
use json::{object, snake_case, ToJson};
use status::described;

/// The longest request in bytes.
const REQUEST_BYTES_MAX: usize = 64 << 10;
/// How much of a request is repeated in the log or in an error.
const SHOWN_BYTES_MAX: usize = 512;
/// The timeout for transferring a request, or a part of an answer.
const IO_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a node sends a keepalive. A failed write also reveals that the client has
/// disconnected.
const SIGN_OF_LIFE: Duration = Duration::from_secs(1);
/// How often a waiting node checks whether its client is still connected.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// How long a node waits for its leader's view of a group, before it shows its own.
const VIEW_TIMEOUT: Duration = Duration::from_secs(2);

/// Answers one request. Blocks for as long as that takes.
pub(crate) fn serve(node: &Arc<NodeHandle>, stream: Box<dyn Stream>, origin: Origin) {
    // A closing node shuts down the connection.
    let Ok(_guard) = node.connections.hold(&*stream) else { return };
    let mut client = Client { stream, origin, node: node.clone() };
    let answered = client.request().and_then(|words| {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        if let (["call", name], false) = (&words[..], origin.is_peer()) {
            channel::accept(node, &mut *client.stream, name);
            return Ok(());
        }
        // It may have waited for a thread or a frozen process.
        client.check_present()?;
        let _slot = node.request_slots.take(&words, origin.is_peer())?;
        Request { node, origin, words: &words }.answer(&mut client)
    });
    if let Err(error) = answered {
        // A client that has disconnected does not need the line.
        let _ = client.line(&error_line(&error));
    }
}

fn error_line(error: &Error) -> String {
    let mut line = String::new();
    object(&mut line, &[("error", error)]);
    line
}

/// The answer to a request that was forwarded to a former leader. The sender recognizes its line.
fn declined() -> Error {
    Error::rejected(Code::NotLeader, "the node that was asked does not lead the group: try again")
}

/// Writes a request.
fn encode(words: &[&str]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for word in words {
        bytes.extend(word.as_bytes());
        bytes.push(0);
    }
    bytes.push(0);
    bytes
}

/// The client that waits for the answer.
struct Client {
    stream: Box<dyn Stream>,
    origin: Origin,
    node: Arc<NodeHandle>,
}

impl Client {
    /// A local client that stalls loses its thread as soon as another one waits for it.
    fn is_thread_needed(&self) -> bool {
        !self.origin.is_peer() && self.node.is_control_crowded()
    }

    fn request(&mut self) -> Result<Vec<String>> {
        let mut bytes = Vec::new();
        let mut buffer = [0; 4096];
        // One deadline for the whole request, so that a client that trickles bytes cannot hold its
        // thread.
        let begun_at = self.stream.now();
        while !bytes.ends_with(&[0, 0]) {
            let waited = self.stream.now().saturating_duration_since(begun_at);
            if waited >= IO_TIMEOUT {
                return Err(lost(&io::ErrorKind::TimedOut.into()));
            }
            if waited >= LOOK_EVERY && self.is_thread_needed() && !self.stream.has_input() {
                let message = "the request did not arrive while other clients waited: try again";
                return Err(Error::rejected(Code::Busy, message));
            }
            let count = match self.stream.read(&mut buffer, LOOK_EVERY) {
                Err(error) if is_transient(&error) => continue,
                read => read.map_err(|error| lost(&error))?,
            };
            bytes.extend(&buffer[..count]);
            if count == 0 || bytes.len() > REQUEST_BYTES_MAX {
                return Err(refuse("the request is cut off or too long"));
            }
        }
        bytes.truncate(bytes.len() - 2);
        let text = String::from_utf8(bytes).map_err(|_| refuse("the request is not UTF-8"))?;
        Ok(text.split('\0').map(str::to_string).collect())
    }

    /// Sends a line of the answer, or an empty one as a keepalive.
    fn line(&mut self, line: &str) -> Result<()> {
        self.send(format!("{line}\n").as_bytes())
    }

    fn send(&mut self, mut bytes: &[u8]) -> Result<()> {
        let mut moved_at = self.stream.now();
        while !bytes.is_empty() {
            match self.stream.write(bytes, LOOK_EVERY) {
                Ok(count @ 1..) => (bytes, moved_at) = (&bytes[count..], self.stream.now()),
                Err(error) if !is_transient(&error) => return Err(lost(&error)),
                _ => {}
            }
            let waited = self.stream.now().saturating_duration_since(moved_at);
            if waited >= IO_TIMEOUT || waited >= SIGN_OF_LIFE && self.is_thread_needed() {
                // An error line would follow half a line, and stall too.
                let _ = self.stream.shut_down(Shutdown::Both);
                return Err(lost(&io::ErrorKind::TimedOut.into()));
            }
        }
        Ok(())
    }

    /// Fails if the client has disconnected. A local one that has only half-closed the connection,
    /// as `nc -N` does, still accepts a line. A node never does that, and the first write to a
    /// closed TCP connection succeeds.
    fn check_present(&mut self) -> Result<()> {
        match self.stream.has_input() {
            true if self.origin.is_peer() => Err(lost(&io::ErrorKind::UnexpectedEof.into())),
            true => self.line(""),
            false => Ok(()),
        }
    }

    /// Waits for the result of a call. Gives up if the client disconnects; the call continues.
    fn wait_for<T>(&mut self, result: &Receiver<Result<T>>) -> Result<T> {
        let mut said_at = self.stream.now();
        loop {
            match result.recv_timeout(LOOK_EVERY) {
                Ok(result) => return result,
                Err(RecvTimeoutError::Timeout) if self.stream.now() < said_at + SIGN_OF_LIFE => {
                    self.check_present()?
                }
                Err(RecvTimeoutError::Timeout) => {
                    said_at = self.stream.now();
                    self.line("")?
                }
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(Error::unknown(Code::Closed, "the node is closed"));
                }
            }
        }
    }
}

fn send(stream: &mut dyn Stream, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        match stream.write(bytes, IO_TIMEOUT) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(count) => bytes = &bytes[count..],
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

struct Request<'a> {
    node: &'a Arc<NodeHandle>,
    origin: Origin,
    words: &'a [&'a str],
}

impl Request<'_> {
    fn answer(&self, client: &mut Client) -> Result<()> {
        if let [verb @ ("group" | "change" | "transfer" | "skip"), group_id, ..] = self.words {
            let group = match self.origin.is_peer() {
                true => self.led_group(group_id)?,
                false => self.started_group(group_id)?,
            };
            self.authorize(&group)?;
            if !self.origin.is_peer() {
                let purpose = if *verb == "group" { Purpose::View } else { Purpose::Change };
                let forwarder = Forwarder { node: self.node, words: self.words, purpose };
                if let Some(answer) = forwarder.forward(&group, client)? {
                    return client.send(&answer);
                }
            }
            // The request may have waited for an election.
            client.check_present()?;
            let answer = self.of_group(&group, client).map_err(|error| self.attributed(error))?;
            return client.line(&answer);
        }
        if self.origin.is_peer() {
            return Err(refuse("another node may not ask for this"));
        }
        match self.words {
            ["status"] => client.line(&status::whole(self.node)),
            ["summary"] => client.line(&status::summary(self.node)),
            ["groups"] => self.node.groups().iter().try_for_each(|it| client.line(&described(it))),
            ["refresh"] => {
                let (sender, refreshed) = mpsc::sync_channel(1);
                let done = Box::new(move |result| drop(sender.try_send(result)));
                self.node.command(Command::RefreshGroups(done))?;
                client.wait_for(&refreshed)?;
                client.line("{}")
            }
            ["drain", timeout_ms] => {
                let timeout = Duration::from_millis(number_in(timeout_ms)?);
                call(client, super::node::drain(self.node.clone(), timeout))?;
                client.line("{}")
            }
            ["undrain"] => {
                self.node.command(Command::Drain { is_drained: false })?;
                client.line("{}")
            }
            ["metrics"] => client.line(&self.node.metrics().to_json()),
            ["events", number, follow @ ..] => {
                self.events(number_in(number)?, follow == ["follow"], client)
            }
            ["snapshot", group_id] => {
                let group = self.group(group_id)?;
                let taken = call(client, group.take_snapshot())?;
                client.line(&place(&taken))
            }
            ["backup", group_id, directory] => {
                let backup = self.back_up(&self.group(group_id)?, directory, client)?;
                client.line(&backup.to_json())
            }
            _ => {
                let words = printable(&self.words.join(" "), SHOWN_BYTES_MAX);
                Err(refuse(&format!(
                    "this node does not know the request '{words}': it has libraft {}",
                    env!("CARGO_PKG_VERSION")
                )))
            }
        }
    }

    /// The error of a call as its client gets it. On another node, "this replica" would mislead.
    fn attributed(&self, error: Error) -> Error {
        if !self.origin.is_peer() {
            return error;
        }
        if error.outcome == Outcome::Rejected && error.message.starts_with(Error::ONLY_THE_LEADER) {
            return declined();
        }
        let node_id = self.node.identity.node_id;
        let message = format!("node {node_id}, asked as the leader, answers: {}", error.message);
        Error { message, ..error }
    }

    fn group(&self, group_id: &str) -> Result<Group> {
        let group_id: GroupId = number_in(group_id)?;
        let node_id = self.node.identity.node_id;
        let missing = || {
            let message = format!("group {group_id} does not run on node {node_id}");
            Error::rejected(Code::GroupNotFound, message)
        };
        let handle = self.node.group(group_id).ok_or_else(missing)?;
        Ok(Group::new(self.node.clone(), handle))
    }

    /// A group knows neither its members nor its leader until its replica has opened.
    fn started_group(&self, group_id: &str) -> Result<Group> {
        let (group, system) = (self.group(group_id)?, &self.node.system);
        let (group_id, deadline) = (number_in(group_id)?, system.now() + VIEW_TIMEOUT);
        while self.node.group(group_id).is_some_and(|group| group.is_starting()) {
            if system.now() >= deadline {
                let message = format!("group {group_id} is still starting on this node: try again");
                return Err(Error::rejected(Code::Forming, message));
            }
            system.sleep(LOOK_EVERY);
        }
        Ok(group)
    }

    /// Only a leader answers a forwarded request. Any other node may have been restarted or emptied
    /// a moment ago, and would report its own ignorance as the state of the group.
    fn led_group(&self, group_id: &str) -> Result<Group> {
        let is_led = |group: &Group| group.status().is_ok_and(|status| leads(self.node, &status));
        self.group(group_id).ok().filter(is_led).ok_or_else(declined)
    }

    /// Refuses a node that is not a member of the group, and logs who requests a change.
    fn authorize(&self, group: &Group) -> Result<()> {
        let (group_id, asked_by) = (group.status()?.group_id, self.origin);
        let request = printable(&self.words.join(" "), SHOWN_BYTES_MAX);
        let is_asker = |it: &Member| {
            asked_by.peer()
                == Some(PeerIdentity { node_id: it.node_id, incarnation: it.incarnation })
        };
        if asked_by.is_peer() && !group.members()?.iter().any(is_asker) && !is_on(Bug::ObeyAnyNode)
        {
            let message = "refused a request of a node that is not a member";
            tracing::warn!(group = group_id, %asked_by, request, "{message}");
            let message =
                format!("{asked_by} is not a member of group {group_id}: run raftctl on a member");
            return Err(Error::rejected(Code::UnknownMember, message));
        }
        if self.words[0] != "group" {
            tracing::info!(group = group_id, %asked_by, request, "raftctl asks for a change");
        }
        Ok(())
    }

    fn of_group(&self, group: &Group, client: &mut Client) -> Result<String> {
        match self.words {
            ["group", _] => {
                Ok(status::group(group.generation(), &group.status()?, &group.members()?))
            }
            ["transfer", _, node_id] => {
                let node_id = number_in(node_id)?;
                call(client, group.transfer_leadership(node_id))?;
                Ok("{}".to_string())
            }
            ["skip", _, index] => {
                let index = number_in(index)?;
                let done = call(client, group.skip_entry(index))?;
                Ok(place(&done))
            }
            ["change", _, steps @ ..] => {
                let steps = steps.chunks(5).map(change).collect::<Result<Vec<Change>>>()?;
                let asker = self.origin.peer().map_or(Asker::Program, Asker::Peer);
                let cancellation = Cancellation::default();
                let pending = group.change_membership_for(steps, asker, cancellation.clone());
                let done = call(client, pending);
                Ok(place(&done.inspect_err(|_| group.cancel_change(&cancellation))?))
            }
            _ => Err(refuse("the request has too many words or too few")),
        }
    }

    fn events(&self, mut number: u64, follow: bool, client: &mut Client) -> Result<()> {
        let most = if follow { SIGN_OF_LIFE } else { Duration::ZERO };
        while let Some(events) = self.node.events.history().after(number, most) {
            for past in &events {
                number = past.number;
                let mut line = String::new();
                let fields: [(&str, &dyn ToJson); 4] = [
                    ("number", &past.number),
                    ("at_seconds", &past.at_seconds),
                    ("group_id", &past.group_id),
                    ("what", &past.event),
                ];
                object(&mut line, &fields);
                client.line(&line)?;
            }
            match (follow, events.is_empty()) {
                (false, _) => break,
                (true, true) => client.line("")?,
                (true, false) => {}
            }
        }
        Ok(())
    }

    fn back_up(&self, group: &Group, directory: &str, client: &mut Client) -> Result<Backup> {
        let disk = Arc::new(FileSystem::new(directory.into()));
        let archive = Arc::new(DirectoryStorage::open(disk, 0)?);
        call(client, group.backup(archive))
    }
}

fn place(completion: &Completion) -> String {
    let mut line = String::new();
    object(&mut line, &[("index", &completion.index), ("term", &completion.term)]);
    line
}

/// Makes a call, and waits for its result.
fn call<T: Send + 'static>(client: &mut Client, call: Pending<'_, T>) -> Result<T> {
    let (sender, receiver) = mpsc::sync_channel(1);
    // The client may be gone by then.
    call.on_complete_quick(move |result| drop(sender.try_send(result)))?;
    client.wait_for(&receiver)
}

/// Reads one step of a change: kind, node, address, incarnation, and `force` or nothing.
fn change(words: &[&str]) -> Result<Change> {
    let [kind, node_id, address, incarnation, force] = words else {
        return Err(refuse("a step of a change has five words"));
    };
    let is_meant = |known: &ChangeKind| snake_case(&format!("{known:?}")) == *kind;
    let kind = ChangeKind::ALL.into_iter().find(is_meant);
    let kind = kind.ok_or_else(|| refuse("a step of a change is of an unknown kind"))?;
    Ok(Change {
        kind,
        node_id: number_in(node_id)?,
        address: address.to_string(),
        incarnation: if incarnation.is_empty() {
            Default::default()
        } else {
            printable(incarnation, SHOWN_BYTES_MAX).parse()?
        },
        force: *force == "force",
    })
}

fn number_in(word: &str) -> Result<u64> {
    word.parse()
        .map_err(|_| refuse(&format!("'{}' is not a number", printable(word, SHOWN_BYTES_MAX))))
}

fn refuse(message: &str) -> Error {
    Error::rejected(Code::InvalidArgument, message)
}

fn lost(error: &io::Error) -> Error {
    Error::unknown(Code::Io, format!("the connection to raftctl is lost: {error}"))
}
