//! The compact form of a sleeping replica: its parts are serialized, and a follower also drops
//! its node of raft-rs.

use std::sync::Arc;

use super::Replica;
use crate::log::EntryReader;
use crate::replica::consensus::DormantFollower;
use crate::replica::context::Context;
use crate::replica::data::options::ReplicaOptions;
use crate::replica::members::{Members, Phase};
use crate::types::packed::{self, Pack};

pub struct PackedReplica {
    options: ReplicaOptions,
    reader: Arc<dyn EntryReader>,
    phase: PackedPhase,
    parts: Box<[u8]>,
}

enum PackedPhase {
    Follower(Box<DormantFollower>),
    Other(Box<Phase>),
}

impl<C> Pack for Replica<C> {
    type Packed = Box<PackedReplica>;

    /// Fails while a call is pending, or an effect has not been drained.
    fn pack(self: Box<Self>) -> Result<Box<PackedReplica>, Box<Self>> {
        let Replica {
            cx,
            reader: _,
            phase: _,
            members,
            changes,
            machine,
            snapshots,
            calls,
            health,
        } = &*self;
        let parts =
            packed::to_bytes(&(cx.state(), members, changes, machine, snapshots, calls, health));
        let Some(parts) = parts else { return Err(self) };
        let Replica { cx, reader, phase, members, .. } = *self;
        let phase = match phase {
            Phase::Running(consensus) if consensus.may_be_dormant(members.membership()) => {
                PackedPhase::Follower(Box::new(consensus.into_dormant()))
            }
            phase => PackedPhase::Other(Box::new(phase)),
        };
        Ok(Box::new(PackedReplica { options: cx.options, reader, phase, parts }))
    }

    fn unpack(replica: Box<PackedReplica>) -> Box<Self> {
        let PackedReplica { options, reader, phase, parts } = *replica;
        let (state, members, changes, machine, snapshots, calls, health) =
            packed::from_bytes(&parts);
        let cx = Context::from_state(options, state);
        let phase = match phase {
            PackedPhase::Follower(follower) => {
                Phase::Running(follower.resume(&cx, Members::membership(&members)))
            }
            PackedPhase::Other(phase) => *phase,
        };
        Box::new(Replica { cx, reader, phase, members, changes, machine, snapshots, calls, health })
    }
}
