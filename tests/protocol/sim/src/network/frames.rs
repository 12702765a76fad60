//! Reads what the event loops send each other: to observe it, and to lose, duplicate and reorder
//! single messages. A TCP connection would not do that, but Raft must tolerate it.

use libraft::internals::chain::ByteChain;
use libraft::internals::error::Code;
use libraft::internals::ids::{NodeId, Uuid};
use libraft::internals::log::Lsn;
use libraft::internals::replica::{Envelope, PeerIdentity, PeerMessage};
use libraft::internals::transport::Transport;
use libraft::internals::wire::handshake::decode_answer;
use libraft::internals::wire::{
    ConnectionIntent, FrameKind, Hello, PartReader, WireError, WireFrame, frame, message,
};
use raft::eraftpb::{EntryType, MessageType};

use super::FaultRates;
use super::connection::{ACCEPTOR, Arrival, ConnectionId, DIALER, Holder};
use crate::event::{MS, Time};
use crate::hub::{Core, NodeRun};
use crate::observation::{Observation, Violation};

/// Once in this many connections, another node replays the hello as its own.
const REPLAYED_EVERY: ConnectionId = 8;

/// What is known of a connection from its frames.
#[derive(Default)]
pub struct Tap {
    /// The beginning of the next frame of each end.
    unfinished: [Vec<u8>; 2],
    parts: PartReader,
    /// Who the dialer claims to be, and what it wants.
    hello: Option<(NodeId, ConnectionIntent)>,
    /// The answer to a hello for messages, until the dialer has read it.
    answer: Option<Answer>,
}

#[derive(Clone, Copy)]
pub enum Answer {
    Welcome(PeerIdentity),
    /// This node says that the dialer's directory is rolled back.
    Rollback(NodeId),
}

impl NodeRun {
    /// Sends the frames that `bytes` complete.
    pub fn send_frames(&self, connection: ConnectionId, side: usize, bytes: &[u8]) {
        let mut core = self.hub.core();
        let Some(known) = core.net.connections.get_mut(&connection) else { return };
        known.tap.unfinished[side].extend_from_slice(bytes);
        let frames = split_frames(&mut known.tap.unfinished[side]);
        drop(core);
        let send = |(frame, bytes)| self.send_frame(connection, side, &frame, bytes);
        if let Err(error) = frames.and_then(|frames| frames.into_iter().try_for_each(send)) {
            self.hub.break_rule(Violation { rule: "wire", what: error.to_string() });
        }
    }

    fn send_frame(
        &self,
        connection: ConnectionId,
        side: usize,
        frame: &WireFrame,
        bytes: Vec<u8>,
    ) -> Result<(), WireError> {
        match frame.kind {
            FrameKind::Messages => return self.send_messages(connection, frame),
            FrameKind::Part => {
                let mut core = self.hub.core();
                let Some(known) = core.net.connections.get_mut(&connection) else { return Ok(()) };
                let whole = known.tap.parts.add(&frame.body, usize::MAX)?;
                drop(core);
                return whole.map_or(Ok(()), |whole| self.send_messages(connection, &whole));
            }
            FrameKind::Hello => {
                self.hub.core().on_hello(connection, &Hello::decode(frame)?, &bytes)
            }
            FrameKind::Welcome | FrameKind::Refuse if side == ACCEPTOR => {
                self.on_answer(connection, frame)?;
            }
            _ => {}
        }
        self.hub.core().send_control_frame(connection, side, bytes);
        Ok(())
    }

    fn on_answer(&self, connection: ConnectionId, frame: &WireFrame) -> Result<(), WireError> {
        let mut core = self.hub.core();
        let answer = decode_answer(frame)?;
        if let Err(refuse) = &answer {
            core.counters.count("handshakes refused");
            core.note(|| format!("refused: {}", refuse.sentence));
        }
        let Some(known) = core.net.connections.get_mut(&connection) else { return Ok(()) };
        // A welcome is repeated to deliver a receipt.
        let Some((claimed, intent)) = known.tap.hello.take() else { return Ok(()) };
        let [proven, own_id] = known.ends.each_ref().map(|end| end.node_id);
        known.tap.answer = match &answer {
            _ if intent != ConnectionIntent::Messages => None,
            Ok(welcome) => Some(Answer::Welcome(welcome.peer_info.identity)),
            Err(refuse) => (refuse.code == Code::WrongIdentity).then_some(Answer::Rollback(own_id)),
        };
        drop(core);
        if answer.is_ok() && claimed != proven {
            let what = format!("node {proven} is believed to be node {claimed}");
            self.hub.break_rule(Violation { rule: "proof", what });
        }
        Ok(())
    }

    /// Sends each message in a frame of its own.
    fn send_messages(&self, connection: ConnectionId, frame: &WireFrame) -> Result<(), WireError> {
        let mut envelopes = Vec::new();
        message::decode_frame(frame, |envelope| envelopes.push(envelope))?;
        for mut envelope in envelopes {
            self.observe_message(&envelope);
            let mut core = self.hub.core();
            let Ok(to) = core.end(connection, ACCEPTOR).map(|end| end.node) else { break };
            if [(self.node, to), (to, self.node)].iter().any(|it| core.net.shunned.contains(it)) {
                let what = format!("{} talks to node {}, and one is lost", self.place, to + 1);
                core.violation.get_or_insert(Violation { rule: "recovery", what });
            }
            if core.net.late_commits.get(&to).is_some_and(|end| core.now < *end) {
                withhold_commit(&mut envelope);
            }
            core.watch_message(self.node, to, &envelope);
            let mut bytes = ByteChain::default();
            frame::begin(&mut bytes);
            message::encode(&envelope, message::next_piece(&envelope, 0, usize::MAX)?, &mut bytes)?;
            frame::seal(&mut bytes, FrameKind::Messages, frame.position);
            // A forwarded proposal is not a Raft message. It relies on the connection not to
            // deliver anything twice.
            let may_double = !matches!(envelope.body, PeerMessage::Propose { .. });
            core.send_message(connection, bytes.flat().into_owned(), frame.position, may_double);
        }
        Ok(())
    }

    fn observe_message(&self, envelope: &Envelope) {
        let place = self.place;
        let group_id = self.alias(envelope.group_id);
        let to = envelope.to;
        let told = match &envelope.body {
            PeerMessage::Heartbeat { term, read_context, .. } if !read_context.is_empty() => {
                let term = *term;
                let context = read_context.clone();
                Observation::ConfirmsRead { place, group_id, term, to, context }
            }
            PeerMessage::Raft(message) => match (message.get_msg_type(), message.term) {
                (MessageType::MsgRequestVoteResponse, term) if !message.reject => {
                    Observation::GrantsVote { place, group_id, term, to }
                }
                (MessageType::MsgRequestVote, term)
                    if message.context == raft::CAMPAIGN_TRANSFER =>
                {
                    Observation::TakesOver { place, group_id, term }
                }
                _ => return,
            },
            _ => return,
        };
        self.observe(move |see| see(&told));
    }

    /// Draws the consequences of the answers that the node has read. They count only if their
    /// sender is listed, which only its transport knows. Called after each turn.
    pub fn judge_answers(&self, transport: &Transport) {
        let answers = std::mem::take(&mut self.hub.core().net.hosts[self.node].answers);
        for (connection, answer) in answers {
            let mut core = self.hub.core();
            let is_open = core.end(connection, DIALER).is_ok_and(|it| it.holder != Holder::Closed);
            match answer {
                Answer::Welcome(_) if !is_open => {}
                Answer::Welcome(peer) if transport.lists(peer) => core.net.met(connection),
                Answer::Welcome(_) => core.net.hosts[self.node].answers.push((connection, answer)),
                Answer::Rollback(by) => {
                    drop(core);
                    self.on_rollback_reported(by, transport);
                }
            }
        }
    }

    /// From now on the node must not vote, unless it cannot write the mark to its disk.
    fn on_rollback_reported(&self, by: NodeId, transport: &Transport) {
        let mut core = self.hub.core();
        let place = self.place;
        let was_listed = core.net.hosts[self.node].listed.contains(&by);
        let errors = transport.status().dial_errors;
        let is_taken = errors.iter().any(|(id, why)| *id == by && why.contains("older copy"));
        if was_listed && is_taken && !core.nodes[self.node].may_lose_blocks {
            core.counters.count("nodes told of their rollback");
            core.net.witnesses.remove(&self.node);
            drop(core);
            self.observe(move |see| see(&Observation::ToldOfRollback { place }));
        }
    }

    /// Notes which nodes are listed. Called before each turn.
    pub fn note_listed(&self, transport: &Transport) {
        let mut core = self.hub.core();
        let is_listed =
            |id: &NodeId| transport.lists(PeerIdentity { node_id: *id, incarnation: Uuid::NIL });
        let all = 1..=core.nodes.len() as NodeId;
        let listed = &mut core.net.hosts[self.node].listed;
        listed.clear();
        listed.extend(all.filter(is_listed));
    }
}

impl Core {
    fn on_hello(&mut self, connection: ConnectionId, hello: &Hello, bytes: &[u8]) {
        let claim = (hello.peer_info.identity.node_id, hello.intent);
        let Some(known) = self.net.connections.get_mut(&connection) else { return };
        let is_repeated = known.tap.hello.replace(claim).is_some();
        if hello.intent == ConnectionIntent::Snapshot && !is_repeated {
            known.breaks_after = self.net.transfer_breaks.pop();
        }
        let ends = known.ends.each_ref().map(|end| end.node);
        let lies = |node: &usize| !ends.contains(node) && self.net.hosts[*node].node_id != claim.0;
        let liar = (0..self.nodes.len()).find(lies).filter(|liar| self.nodes[*liar].run != 0);
        if connection % REPLAYED_EVERY == 0
            && let Some(liar) = liar
        {
            let replayed = self.add_connection(liar, ends[ACCEPTOR]);
            if let Some(known) = self.net.connections.get_mut(&replayed) {
                known.tap.hello = Some(claim);
            }
            self.send_control_frame(replayed, DIALER, bytes.to_vec());
            self.drop_handle(replayed, DIALER);
        }
    }

    /// An event loop has read from its end.
    pub fn watch_read(&mut self, connection: ConnectionId, side: usize) {
        let Some(known) = self.net.connections.get_mut(&connection) else { return };
        let end = &known.ends[side];
        if !end.arrived.is_empty() {
            return;
        }
        let node = end.node;
        let position = end.position;
        match side {
            DIALER => self.net.hosts[node]
                .answers
                .extend(known.tap.answer.take().map(|it| (connection, it))),
            _ => self.net.heard(connection, position),
        }
    }

    /// When a frame that is sent now arrives; `None` if its link drops it.
    fn arrival_time(&mut self, connection: ConnectionId, to: usize, bytes: &[u8]) -> Option<Time> {
        self.trace.bytes(bytes);
        let stall = self.net.connections.get(&connection)?.stall;
        let stalled_until = stall
            .filter(|stall| to == ACCEPTOR && self.now < stall.until)
            .map_or(0, |stall| stall.until + (self.now - stall.since) * stall.spacing / 100);
        Some(self.now.max(stalled_until) + self.way_to(connection, to, bytes.len())?)
    }

    fn send_control_frame(&mut self, connection: ConnectionId, side: usize, bytes: Vec<u8>) {
        if let Some(at) = self.arrival_time(connection, 1 - side, &bytes) {
            self.send_in_order(connection, 1 - side, at, Arrival::Bytes(bytes, 0));
        }
    }

    fn send_message(&mut self, id: ConnectionId, bytes: Vec<u8>, position: Lsn, may_double: bool) {
        self.counters.count("messages");
        let FaultRates { lost_once_in, doubled_once_in, reordered_once_in, .. } =
            self.net.fault_rates;
        let at = self.arrival_time(id, ACCEPTOR, &bytes);
        let is_lost = self.random.once_in(lost_once_in);
        let at = match at {
            Some(at) if !is_lost => at,
            _ => return self.counters.count("messages lost"),
        };
        if self.random.once_in(doubled_once_in) && may_double {
            self.counters.count("messages duplicated");
            let after = self.end(id, ACCEPTOR).map_or(at, |end| end.last_at.max(at));
            let later = after + 1 + self.random.below(300 * MS);
            self.send_at(id, ACCEPTOR, later, Arrival::Bytes(bytes.clone(), position));
        }
        let arrival = Arrival::Bytes(bytes, position);
        if self.random.once_in(reordered_once_in) {
            self.counters.count("messages reordered");
            let later = at + self.random.below(200 * MS);
            return self.send_at(id, ACCEPTOR, later, arrival);
        }
        self.send_in_order(id, ACCEPTOR, at, arrival);
    }
}

/// Removes a message's commit index, as if the leader had not received the acknowledgements yet. A
/// configuration entry keeps it, because a leader proposes one only after committing the previous
/// one.
fn withhold_commit(envelope: &mut Envelope) {
    match &mut envelope.body {
        PeerMessage::Heartbeat { commit, .. } => *commit = 0,
        PeerMessage::Raft(message)
            if message.get_msg_type() == MessageType::MsgAppend
                && message.entries.iter().all(|it| it.entry_type == EntryType::EntryNormal) =>
        {
            message.commit = 0
        }
        _ => {}
    }
}

/// Takes the complete frames, each with its bytes.
fn split_frames(bytes: &mut Vec<u8>) -> Result<Vec<(WireFrame, Vec<u8>)>, WireError> {
    let mut frames = Vec::new();
    let mut rest = &bytes[..];
    while let Some(header) = rest.first_chunk() {
        let (kind, length) = frame::read_header(header)?;
        let Some((whole, after)) = rest.split_at_checked(header.len() + length) else { break };
        let position = frame::position_in(header);
        let body = &whole[header.len()..];
        let body = bytes::Bytes::copy_from_slice(body);
        frames.push((WireFrame { kind, position, body, held_bytes: length }, whole.to_vec()));
        rest = after;
    }
    bytes.drain(..bytes.len() - rest.len());
    Ok(frames)
}
