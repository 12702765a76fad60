//! What a world is made from: a seed, and the kinds of faults to leave out.

use std::collections::BTreeSet;
use std::fmt;

/// A kind of fault. The seed decides which of them a world has. A failing world can be made smaller by
/// leaving some out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    Loss,
    Duplication,
    Reordering,
    Partition,
    SlowLink,
    Disconnect,
    PowerCut,
    Kill,
    Restart,
    SlowDisk,
    FullDisk,
    WriteError,
    SyncError,
    BitFlip,
    Wipe,
    OldImage,
    ClockSkew,
    ClockJump,
    Pause,
    SlowCallback,
    FailingCallback,
    PendingCallback,
    Reentrant,
    Membership,
    Transfer,
    Snapshot,
    StopGroup,
    FailingStorage,
    SlowStorage,
    LostObject,
    DamagedObject,
}

impl Fault {
    pub const ALL: [Fault; 31] = [
        Fault::Loss,
        Fault::Duplication,
        Fault::Reordering,
        Fault::Partition,
        Fault::SlowLink,
        Fault::Disconnect,
        Fault::PowerCut,
        Fault::Kill,
        Fault::Restart,
        Fault::SlowDisk,
        Fault::FullDisk,
        Fault::WriteError,
        Fault::SyncError,
        Fault::BitFlip,
        Fault::Wipe,
        Fault::OldImage,
        Fault::ClockSkew,
        Fault::ClockJump,
        Fault::Pause,
        Fault::SlowCallback,
        Fault::FailingCallback,
        Fault::PendingCallback,
        Fault::Reentrant,
        Fault::Membership,
        Fault::Transfer,
        Fault::Snapshot,
        Fault::StopGroup,
        Fault::FailingStorage,
        Fault::SlowStorage,
        Fault::LostObject,
        Fault::DamagedObject,
    ];

    /// Those of storages of the program, which only some worlds have.
    pub const OF_STORAGES: [Fault; 4] =
        [Fault::FailingStorage, Fault::SlowStorage, Fault::LostObject, Fault::DamagedObject];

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
        Fault::ALL.into_iter().find(|fault| fault.name() == name)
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
    /// Kinds of faults that are left out. All other random choices stay the same.
    pub without: BTreeSet<Fault>,
    /// Whether to keep a transcript.
    pub transcript: bool,
    /// Whether to hash everything that happens. It takes a third of a world's time.
    pub trace: bool,
    /// If not 0, the world has no faults, and sends a state of this size to a new member: see `large_state.rs`.
    pub state_mib: u64,
}

impl Settings {
    pub fn new(seed: u64) -> Settings {
        let without = BTreeSet::new();
        Settings { seed, steps: 10_000, without, transcript: false, trace: false, state_mib: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_trouble_is_found_by_its_name() {
        for fault in Fault::ALL {
            assert_eq!(Fault::from_name(&fault.name()), Some(fault));
        }
        assert_eq!(Fault::SlowDisk.name(), "slow-disk");
        assert_eq!(Fault::from_name("nothing"), None);
    }
}
