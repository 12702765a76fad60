//! The inputs of a world: a seed, and the kinds of faults to exclude.

use std::collections::BTreeSet;
use std::fmt;

/// The seeds above this one give store worlds: see `store/`.
pub const STORE_SEEDS: u64 = 1_000_000_000;
/// Those above this one give store worlds whose stores are on disk.
pub const ON_DISK_STORE_SEEDS: u64 = 1_500_000_000;
/// Those above this one give catalog worlds instead: see `catalog/`.
pub const CATALOG_SEEDS: u64 = 2_000_000_000;
/// And those above this one give crowded worlds: see `budget.rs`.
pub const CROWDED_SEEDS: u64 = 3_000_000_000;
/// Those above this one give worlds with witnesses, or nodes that join: see `witnesses.rs`.
pub const WITNESS_SEEDS: u64 = 4_000_000_000;
/// Those above this one give worlds whose clients outlive all members: see `store/outliving.rs`.
pub const OUTLIVING_SEEDS: u64 = 9_000_000_000;

/// When a kind of fault happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// All the time.
    Constant,
    /// Begins at some point in time: see `faults.rs`.
    Temporary,
    /// An operator action: see `operator.rs`.
    Action,
    /// Faults are aimed at short-lived states: see `moments.rs`.
    Aim,
    /// The operator moves nodes beside the other actions: see `operator/moves.rs`.
    Move,
    /// Nodes advertise another address than the one that they are listed with.
    Alias,
    /// Some calls go through clients: see `client/routed.rs` and `store/connected.rs`. Or they have
    /// idempotency keys: see `client/keyed.rs`.
    Client,
    /// Only on nodes with an application storage: see `storages.rs`.
    Storage,
    /// An operator action of catalog worlds: see `catalog/operator.rs`.
    Catalog,
    /// The programs evaluate, and ask to be woken: see `evaluation.rs` and `alarms.rs`.
    Evaluation,
}

macro_rules! faults {
    ($($family:ident: $($fault:ident)+;)+) => {
        /// A kind of fault or operator action. The seed decides which of them a world has. A
        /// failing world can be minimised by excluding some.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Fault {
            $($($fault,)+)+
        }

        impl Fault {
            pub const ALL: &[Fault] = &[$($(Fault::$fault,)+)+];

            pub fn family(self) -> Family {
                match self {
                    $($(Fault::$fault)|+ => Family::$family,)+
                }
            }
        }
    };
}

faults! {
    Constant: Loss Duplication Reordering DeadAddress SlowCallback FailingCallback PendingCallback Reentrant;
    Temporary: Partition SlowLink Stall LateCommit Disconnect PowerCut Kill Restart SlowDisk FullDisk WriteError
        SyncError BitFlip ClockSkew ClockJump Pause;
    Action: Membership ForcedChange Transfer Snapshot Query StopGroup Wipe LostMajority MissingVolume
        OldImage OldList LostState Forget Recover Backup Restore Upgrade Skip;
    Aim: Aim;
    Move: Move;
    Alias: Alias;
    Client: Client IdempotencyKey;
    Storage: FailingStorage SlowStorage LostObject DamagedObject;
    Catalog: CreateGroup MoveReplica DeleteGroup Drain;
    Evaluation: Evaluation;
}

impl Fault {
    pub fn of(family: Family) -> Vec<Fault> {
        Fault::ALL.iter().copied().filter(|fault| fault.family() == family).collect()
    }

    /// The name on the command line: `slow-disk`.
    pub fn name(self) -> String {
        let mut name = String::new();
        for letter in format!("{self:?}").chars() {
            if letter.is_ascii_uppercase() && !name.is_empty() {
                name.push('-');
            }
            name.push(letter.to_ascii_lowercase());
        }
        name
    }

    pub fn from_name(name: &str) -> Option<Fault> {
        Fault::ALL.iter().copied().find(|fault| fault.name() == name)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name())
    }
}

/// See the module.
#[derive(Clone, Debug)]
pub struct Settings {
    pub seed: u64,
    /// How many events happen before the world is healed.
    pub steps: u64,
    /// Kinds of faults that are excluded. All other random choices stay the same.
    pub without: BTreeSet<Fault>,
    /// Whether to keep a transcript.
    pub transcript: bool,
    /// Whether to hash everything that happens. It takes a third of a world's time.
    pub trace: bool,
    /// If not 0, the world has no faults, and sends a state of this size to a new member: see
    /// `large_state.rs`.
    pub state_mib: u64,
}

impl Settings {
    pub fn new(seed: u64) -> Settings {
        let without = BTreeSet::new();
        // Leases take seconds to expire, and the store's timers use up steps meanwhile. So do
        // the many groups of a catalog.
        let steps = if seed > STORE_SEEDS && seed <= CROWDED_SEEDS { 30_000 } else { 10_000 };
        Settings { seed, steps, without, transcript: false, trace: false, state_mib: 0 }
    }

    /// The store world with this number, counted from 1.
    pub fn of_store_world(number: u64) -> Settings {
        Settings::new(STORE_SEEDS + number)
    }

    /// The world with this number, counted from 1, whose stores are on disk.
    pub fn of_on_disk_store_world(number: u64) -> Settings {
        Settings::new(ON_DISK_STORE_SEEDS + number)
    }

    /// The catalog world with this number, counted from 1.
    pub fn of_catalog_world(number: u64) -> Settings {
        Settings::new(CATALOG_SEEDS + number)
    }

    /// The world with this number, counted from 1, whose clients outlive all members.
    pub fn of_outliving_world(number: u64) -> Settings {
        Settings::new(OUTLIVING_SEEDS + number)
    }

    /// The world with this number, counted from 1, that has witnesses or nodes that join.
    pub fn of_witness_world(number: u64) -> Settings {
        Settings::new(WITNESS_SEEDS + number)
    }

    /// The crowded world with this number, counted from 1.
    pub fn of_crowded_world(number: u64) -> Settings {
        Settings::new(CROWDED_SEEDS + number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_fault_is_found_by_its_name() {
        for fault in Fault::ALL.iter().copied() {
            assert_eq!(Fault::from_name(&fault.name()), Some(fault));
        }
        assert_eq!(Fault::SlowDisk.name(), "slow-disk");
        assert_eq!(Fault::from_name("nothing"), None);
    }
}
