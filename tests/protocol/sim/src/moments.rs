//! Short-lived states, and faults that are aimed at them.
//!
//! A fault at a random time hardly ever hits a state that lasts for a millisecond. So the world
//! reports when a node reaches one, and each seed picks some of them to target.

use std::collections::BTreeMap;
use std::fmt;

use libraft::internals::log::{Barrier, FinishedBarrier, Record};
use libraft::internals::replica::{Envelope, Membership, PeerMessage};
use raft::eraftpb::{EntryType, MessageType};

use crate::counters::Counters;
use crate::event::{Event, MS, Time};
use crate::hub::Core;
use crate::random::Random;
use crate::settings::{Family, Fault};
use crate::world::World;

macro_rules! moments {
    ($($moment:ident => $name:literal,)+) => {
        /// A short-lived state of a node.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Moment {
            $($moment,)+
        }

        impl Moment {
            pub const ALL: &[Moment] = &[$(Moment::$moment,)+];

            /// The counters of how often it was reached, and how often a fault was aimed at it.
            pub fn counters(self) -> [&'static str; 2] {
                match self {
                    $(Moment::$moment => [$name, concat!("struck ", $name)],)+
                }
            }
        }
    };
}

moments! {
    Pieces => "between the pieces of a barrier",
    Forming => "while a group forms",
    Campaign => "during a campaign",
    Transfer => "during a transfer of leadership",
    Read => "while a read waits for its quorum",
    Change => "while a change is not committed",
    Joint => "in a joint configuration",
    Return => "while a node is two members",
    Receive => "while a snapshot is received",
    Restore => "while a snapshot is restored",
    Search => "while a member lacks its state",
    Offer => "while an offered state waits",
    Start => "while the catalog starts a replica",
    Eviction => "while the log of a replica is deleted",
    Deletion => "while the state of a replica is deleted",
    Replay => "while a backup is replayed",
}

/// Few worlds reach these states, so every world targets them each time. They last only while the
/// node does not know the commit index.
const RARE: [Moment; 2] = [Moment::Search, Moment::Offer];
/// Only catalog worlds reach these, and all of them target them.
const OF_CATALOGS: [Moment; 3] = [Moment::Start, Moment::Eviction, Moment::Deletion];
/// These faults hold a node in its state while the others advance. Every world with targeted
/// faults has them.
const HOLDS: [Fault; 4] = [Fault::Stall, Fault::LateCommit, Fault::Partition, Fault::Pause];
/// A barrier in one piece is a write and a sync.
const ONE_PIECE_OPERATIONS: u64 = 2;

/// The states that a world targets.
#[derive(Default)]
pub struct Aim {
    /// Each with the end of its cooldown. Without one, a group would never reach its next state.
    moments: BTreeMap<Moment, Time>,
    rest_max: Time,
}

impl Aim {
    pub fn drawn(random: &mut Random) -> Aim {
        let is_common =
            |moment: &Moment| !OF_CATALOGS.contains(moment) && *moment != Moment::Replay;
        let all = Vec::from_iter(Moment::ALL.iter().copied().filter(is_common));
        let count = random.below(all.len() as u64) as usize;
        let moments = random.sample(all, count).into_iter().chain(RARE);
        let moments = moments.map(|moment| (moment, 0));
        Aim { moments: moments.collect(), rest_max: random.between(2_000, 16_000) * MS }
    }

    /// Only worlds that restore backups reach this state.
    pub fn add_replays(&mut self) {
        self.moments.insert(Moment::Replay, 0);
    }

    pub fn only_replays() -> Aim {
        Aim { moments: BTreeMap::from([(Moment::Replay, 0)]), rest_max: 2_000 * MS }
    }

    pub fn add_those_of_catalogs(&mut self) {
        self.moments.extend(OF_CATALOGS.map(|moment| (moment, 0)));
    }
}

impl Core {
    /// Called when a node reaches a short-lived state.
    pub fn reach(&mut self, moment: Moment, node: usize) {
        self.counters.count(moment.counters()[0]);
        if self.aims_at(moment) && RARE.contains(&moment) {
            self.after(0, Event::Strike { moment, node });
        } else if self.aims_at(moment) && self.random.once_in(3) {
            self.rest(moment);
            let delay = self.random.below(2) * self.random.skewed(0, 4 * MS);
            self.after(delay, Event::Strike { moment, node });
        }
    }

    fn aims_at(&self, moment: Moment) -> bool {
        self.aim.moments.get(&moment).is_some_and(|rests_until| *rests_until <= self.now)
    }

    fn rest(&mut self, moment: Moment) {
        self.aim.moments.insert(moment, self.now + self.random.below(self.aim.rest_max));
    }

    /// Called when a node sends a message.
    pub fn watch_message(&mut self, node: usize, to: usize, envelope: &Envelope) {
        let moment = match &envelope.body {
            PeerMessage::Formation { .. } => Moment::Forming,
            PeerMessage::Raft(message) if message.msg_type == MessageType::MsgRequestVote => {
                Moment::Campaign
            }
            PeerMessage::Heartbeat { read_context, .. } if !read_context.is_empty() => Moment::Read,
            PeerMessage::TimeoutNow { .. } => {
                self.offered_leadership.insert((to, envelope.group_id), self.now);
                Moment::Transfer
            }
            _ => return,
        };
        self.reach(moment, node);
    }

    /// Called when a node appends a record to its log.
    pub fn watch_record(&mut self, node: usize, record: &Record) {
        match record {
            Record::Entries(entries)
                if entries.iter().any(|entry| entry.entry_type != EntryType::EntryNormal) =>
            {
                self.nodes[node].writes_change = true;
                self.reach(Moment::Change, node);
            }
            Record::Membership { membership, .. } => {
                let Ok(Membership { members, .. }) = Membership::from_bytes(membership) else {
                    return;
                };
                let count = |id| members.iter().filter(|member| member.node_id == id).count();
                if members.iter().any(|member| member.outgoing) {
                    self.reach(Moment::Joint, node);
                } else if members.iter().any(|member| count(member.node_id) > 1) {
                    self.reach(Moment::Return, node);
                }
            }
            Record::Reset { snapshot, .. } | Record::Restoring { snapshot, .. }
                if !snapshot.is_nil() =>
            {
                self.reach(Moment::Restore, node);
            }
            _ => {}
        }
    }
}

impl World {
    /// A fault or an action hits a node in a short-lived state, or one of its peers.
    pub fn strike(&mut self, moment: Moment, node: usize) {
        if moment == Moment::Replay {
            return self.interrupt_replay(node);
        }
        // The catalog may decide otherwise while a node carries out what it has decided.
        if self.ledger.is_some() && self.random.once_in(3) {
            let action = self.swarm.pick(Family::Catalog, &mut self.random);
            let at = self.any_node();
            if let Some(action) = action {
                self.act_on_catalog(action, at);
            }
        }
        if RARE.contains(&moment) && self.swarm.allows(Fault::LateCommit) {
            let lasts = (0..4).map(|_| self.swarm.lasts(&mut self.random)).sum();
            self.delay_commits(node, lasts);
        }
        let fault = match self.random.below(if moment == Moment::Offer { 4 } else { 10 }) {
            0..=3 => self.random.pick(&HOLDS).copied().filter(|fault| self.swarm.allows(*fault)),
            4..=7 => self.swarm.pick(Family::Temporary, &mut self.random),
            _ => self.swarm.pick(Family::Action, &mut self.random),
        };
        let Some(fault) = fault else { return };
        self.hub.count(moment.counters()[1]);
        self.hub.note(|| format!("{}, at node {}", moment.counters()[1], node + 1));
        let node = if self.random.once_in(4) { self.any_node() } else { node };
        let group = self.random.below(self.groups.len() as u64) as usize;
        match fault.family() {
            Family::Action if self.ledger.is_some() => self.act_on_catalog(fault, node),
            Family::Action => self.act(fault, group, node),
            _ => self.begin_fault(fault, node),
        }
    }

    /// A crash leaves a state that is between a full backup and the point of the restore.
    fn interrupt_replay(&mut self, node: usize) {
        let power = self.random.once_in(2);
        if self.swarm.allows(if power { Fault::PowerCut } else { Fault::Kill }) {
            self.hub.count(Moment::Replay.counters()[1]);
            let lasts = self.random.skewed(10, 2_000) * MS;
            self.down(node, power, lasts);
        }
    }

    /// Runs a barrier. No event happens between its pieces, so this decides in advance whether the
    /// node crashes there. Returns `None` if it crashed.
    pub fn run_barrier(&mut self, node: usize, barrier: Barrier) -> Option<FinishedBarrier> {
        let disk = self.nodes[node].disk.clone();
        let mut core = self.hub.core();
        let is_rare = std::mem::take(&mut core.nodes[node].writes_change);
        let dies = core.aims_at(Moment::Pieces)
            || is_rare && core.aim.moments.contains_key(&Moment::Pieces);
        drop(core);
        let allowed = dies.then(|| ONE_PIECE_OPERATIONS + self.random.below(3));
        let before = disk.operations();
        if let Some(allowed) = allowed {
            disk.stop_after(allowed);
        }
        let finished = barrier.run();
        let operations = disk.operations() - before;
        if operations > ONE_PIECE_OPERATIONS {
            self.hub.count(Moment::Pieces.counters()[0]);
        }
        if allowed.is_none_or(|allowed| operations <= allowed) {
            if allowed.is_some() {
                disk.stop_after(u64::MAX / 2);
            }
            return Some(finished);
        }
        self.hub.count(Moment::Pieces.counters()[1]);
        self.hub.core().rest(Moment::Pieces);
        let lasts = self.swarm.lasts(&mut self.random);
        self.down(node, self.has(Fault::PowerCut), lasts / 4);
        None
    }
}

/// The table of short-lived states that a run of many worlds prints.
pub struct Reached<'a> {
    pub counters: &'a Counters,
    /// In how many worlds each counter was not 0.
    pub worlds: &'a Counters,
}

impl fmt::Display for Reached<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:>10} {:>10} {:>10}  short-lived state", "worlds", "times", "struck")?;
        for [name, struck] in Moment::ALL.iter().map(|moment| moment.counters()) {
            let times = self.counters.get(name);
            let struck = self.counters.get(struck);
            writeln!(f, "{:>10} {times:>10} {struck:>10}  {name}", self.worlds.get(name))?;
        }
        Ok(())
    }
}
