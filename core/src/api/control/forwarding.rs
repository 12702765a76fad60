//! Forwards a request to the leader of its group, on a connection of its own: for `raftctl`, and
//! for a membership change that the program makes on a follower.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use super::json::{field, snake_case, unquoted, ToJson};
use super::{declined, encode, error_line, send, Client, IO_TIMEOUT, LOOK_EVERY, VIEW_TIMEOUT};
use crate::api::group::Group;
use crate::os::stream::{is_transient, Stream};
use crate::runtime::{ConnectionGuard, NodeHandle};
use crate::transport::DialRequest;
use crate::types::change::Change;
use crate::types::error::{Code, Error, Leader, Outcome, Result};
use crate::types::ids::{NodeId, Term, Uuid};
use crate::types::message::{Completion, PeerIdentity};
use crate::types::status::{GroupStatus, Role};
use crate::wire::Intent;

/// The maximum size of a leader's answer that is relayed, in bytes.
const PASSED_BYTES_MAX: usize = 4 << 20;
/// The longest wait for a new leader, if the known one cannot be reached.
const ELECTION_WAIT_MAX: Duration = Duration::from_secs(10);

/// A dedicated connection to the leader.
struct Forwarding<'a> {
    node_id: NodeId,
    stream: Box<dyn Stream>,
    timeout: Duration,
    _guard: ConnectionGuard<'a>,
}

/// Whoever waits for the answer.
pub(super) trait Caller {
    /// Fails if the caller is gone.
    fn check_present(&mut self) -> Result<()>;
    fn keep_alive(&mut self) -> Result<()>;
}

impl Caller for Client {
    fn check_present(&mut self) -> Result<()> {
        Client::check_present(self)
    }

    fn keep_alive(&mut self) -> Result<()> {
        self.line("")
    }
}

/// The program waits for as long as its group runs.
struct Program<'a>(&'a Group);

impl Caller for Program<'_> {
    fn check_present(&mut self) -> Result<()> {
        let has_ended = |error: &Error| matches!(error.code, Code::Stopped | Code::Closed);
        self.0.status()?.failure.filter(has_ended).map_or(Ok(()), Err)
    }

    fn keep_alive(&mut self) -> Result<()> {
        self.check_present()
    }
}

/// Has the leader make a change. Blocks. Returns `None` if this node is to answer itself.
pub(in crate::api) fn forward_change(
    node: &Arc<NodeHandle>,
    group: &Group,
    steps: &[Change],
) -> Result<Option<Completion>> {
    let mut words = vec!["change".to_string(), group.group_id().to_string()];
    for Change { kind, node_id, address, incarnation, force } in steps {
        // An empty word would end the request.
        let address = if address.is_empty() { "-" } else { address };
        let (kind, force) = (snake_case(&format!("{kind:?}")), if *force { "force" } else { "-" });
        words.extend([
            kind,
            node_id.to_string(),
            address.into(),
            incarnation.to_string(),
            force.into(),
        ]);
    }
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let _slot = node.request_slots.take(&words, false)?;
    let line = Forwarder { node, words: &words, purpose: Purpose::Change }
        .forward(group, &mut Program(group))?;
    let unknown = || Error::unknown(Code::NewerFormat, "the leader's answer is not understood");
    let parsed = |line: Vec<u8>| parse(&String::from_utf8_lossy(&line));
    line.map(|line| parsed(line).unwrap_or_else(|| Err(unknown()))).transpose()
}

/// Reads the leader's answer to `change`.
fn parse(line: &str) -> Option<Result<Completion>> {
    let Some(error) = field(line, "error") else {
        let number = |name| field(line, name)?.split([',', '}']).next()?.parse().ok();
        let (index, term) = (number("index")?, number("term")?);
        return Some(Ok(Completion { index, term, ..Completion::default() }));
    };
    let has = |name, value: &dyn ToJson| {
        field(error, name).is_some_and(|rest| rest.starts_with(&value.to_json()))
    };
    let code = *Code::ALL.iter().find(|code| has("code", *code))?;
    let make = if has("outcome", &Outcome::Rejected) { Error::rejected } else { Error::unknown };
    Some(Err(make(code, unquoted(field(error, "message")?)?)))
}

/// A leader whose state machine has failed has the role `Stopped`.
pub(super) fn leads(node: &NodeHandle, status: &GroupStatus) -> bool {
    let is_own = |leader: &Leader| leader.node_id == node.identity.node_id;
    status.role == Role::Leader || status.leader.as_ref().is_some_and(is_own)
}

pub(super) struct Forwarder<'a> {
    pub node: &'a Arc<NodeHandle>,
    pub words: &'a [&'a str],
    pub purpose: Purpose,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The leader's view of the group. This node's own will do, if the leader does not answer soon.
    View,
    /// Something that only the leader can do.
    Change,
}

impl Forwarder<'_> {
    /// Has the leader answer. Returns `None` if this node is to answer itself. A leader that cannot
    /// be asked may just have died, and one that does not know this node may just have restarted,
    /// so a change then waits for an election.
    pub fn forward(&self, group: &Group, client: &mut dyn Caller) -> Result<Option<Vec<u8>>> {
        let (system, election) = (&self.node.system, self.node.options.election_timeout());
        let (mut deadline, mut failed) = (None, None::<((NodeId, Term), Error)>);
        loop {
            let status = group.status()?;
            if leads(self.node, &status) || status.leader.is_none() && failed.is_none() {
                return Ok(None);
            }
            let leader = status.leader;
            let is_new = |leader: &&Leader| {
                failed.as_ref().is_none_or(|(asked, _)| *asked != (leader.node_id, status.term))
            };
            if let Some(leader) = leader.as_ref().filter(is_new) {
                match self.dial(group, leader, status.term).and_then(|it| self.pass_on(it, client))
                {
                    Ok(answer) => return Ok(Some(answer)),
                    Err(_) if self.purpose == Purpose::View => return Ok(None),
                    Err(error) if error.outcome == Outcome::Unknown => return Err(error),
                    Err(error) => failed = Some(((leader.node_id, status.term), error)),
                }
            }
            let wait = (3 * election).min(ELECTION_WAIT_MAX);
            if system.now() >= *deadline.get_or_insert(system.now() + wait) {
                // Without a leader, the call itself says why there is none.
                return leader.and(failed).map_or(Ok(None), |(_, error)| Err(error));
            }
            system.sleep(LOOK_EVERY);
            client.keep_alive()?;
        }
    }

    /// Dials the leader of `term`, until a later one is known.
    fn dial(
        &self,
        group: &Group,
        Leader { node_id, address }: &Leader,
        term: Term,
    ) -> Result<Forwarding<'_>> {
        let timeout = if self.purpose == Purpose::View { VIEW_TIMEOUT } else { IO_TIMEOUT };
        let expected = PeerIdentity { node_id: *node_id, incarnation: Uuid::NIL };
        let request = DialRequest::new(expected, Intent::Control, vec![address.clone()]);
        let check = || match group.status()? {
            status if status.term > term && status.leader.is_some() => {
                Err(Error::rejected(Code::NotLeader, "a later term has begun: try again"))
            }
            _ => Ok(()),
        };
        let dialed = self.node.connections.dial(&request, timeout, check);
        let (stream, _, guard) = dialed.map_err(|error| Error {
            message: format!("node {node_id}, the leader, was not asked: {}", error.message),
            ..error
        })?;
        Ok(Forwarding { node_id: *node_id, stream, timeout, _guard: guard })
    }

    /// Forwards the request to the leader, and returns the line of its answer.
    ///
    /// **Errors**: `NotLeader` if it has declined. The outcome of any other is unknown.
    fn pass_on(&self, leader: Forwarding<'_>, client: &mut dyn Caller) -> Result<Vec<u8>> {
        let Forwarding { node_id, mut stream, timeout, _guard } = leader;
        let gone = |what: &dyn std::fmt::Display| {
            let message = format!(
                "node {node_id}, the leader, did not answer: {what}. Check `members` to see \
                 whether the change was made"
            );
            Error::unknown(Code::Unreachable, message)
        };
        client.check_present()?;
        send(&mut *stream, &encode(self.words)).map_err(|error| gone(&error))?;
        let (mut answer, mut buffer) = (Vec::new(), [0; 4096]);
        while !answer.ends_with(b"\n") {
            let count = read_for(client, &mut *stream, &mut buffer, timeout)
                .map_err(|error| gone(&error))?;
            if count == 0 {
                return Err(gone(&"it has closed the connection"));
            }
            // Empty lines only show that the leader is alive.
            let is_first = answer.is_empty();
            answer.extend(buffer[..count].iter().skip_while(|byte| is_first && **byte == b'\n'));
            if answer.len() > PASSED_BYTES_MAX {
                return Err(gone(&"its answer is too long"));
            }
            if !answer.ends_with(b"\n") {
                client.keep_alive().map_err(|error| gone(&error))?;
            }
        }
        if answer.trim_ascii_end() == error_line(&declined()).as_bytes() {
            let message = format!("node {node_id} no longer leads the group: try again");
            return Err(Error::rejected(Code::NotLeader, message));
        }
        Ok(answer)
    }
}

/// Reads from the leader. Gives up as soon as the caller is gone, so that the leader notices.
fn read_for(
    caller: &mut dyn Caller,
    leader: &mut dyn Stream,
    buffer: &mut [u8],
    timeout: Duration,
) -> io::Result<usize> {
    let deadline = leader.now() + timeout;
    while leader.now() < deadline {
        match leader.read(buffer, LOOK_EVERY) {
            Err(error) if is_transient(&error) => {
                caller.check_present().map_err(io::Error::other)?
            }
            read => return read,
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_of_the_leader_is_read_as_it_was_written() {
        let done = Completion { index: 12, term: 3, ..Completion::default() };
        assert_eq!(parse(&super::super::place(&done)).unwrap().unwrap(), done);
        let message = "a \"code\":\"BUSY\" in C:\\ä\n\u{1}";
        for error in [Error::rejected(Code::Timeout, message), Error::unknown(Code::Io, "")] {
            let read = parse(&error_line(&error)).unwrap().unwrap_err();
            assert_eq!((read.code, read.outcome), (error.code, error.outcome));
            assert_eq!(read.message, error.message);
        }
        assert!(
            parse("{}").is_none() && parse(r#"{"error":{"code":"IO","message":"\u1"#).is_none()
        );
    }
}
