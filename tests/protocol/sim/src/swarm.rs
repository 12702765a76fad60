//! Which faults and actions a world has.
//!
//! A world with a little of everything seldom gets far in any direction: one fault undoes what
//! another has prepared. So most seeds pick a few kinds and use them heavily (Groce et al., "Swarm
//! Testing", 2012).

use std::collections::BTreeSet;

use crate::event::{MS, Time};
use crate::random::Random;
use crate::settings::{Family, Fault};

/// See the module.
#[derive(Default)]
pub struct Swarm {
    /// Includes the excluded kinds, so that excluding one changes little else.
    drawn: Vec<Fault>,
    without: BTreeSet<Fault>,
    /// The longest time between two faults, and between two actions of a group's operator.
    pub calm_max: Time,
    pub idle_max: Time,
    /// The operator also repairs what is broken, before one action in this many.
    pub repairs_once_in: u64,
    /// How long a fault lasts at most.
    lasts_max: Time,
}

impl Swarm {
    pub fn drawn(random: &mut Random, without: &BTreeSet<Fault>) -> Swarm {
        let style = random.below(20);
        let mut drawn = Vec::new();
        for (family, few) in [
            (Family::Constant, 0..=2),
            (Family::Temporary, 1..=3),
            (Family::Action, 1..=4),
            (Family::Storage, 0..=3),
        ] {
            let kinds = Fault::of(family);
            let count = match style {
                0 => 0,
                1..=4 => kinds.len() as u64 / 2,
                _ => random.between(*few.start(), *few.end()),
            };
            drawn.extend(random.sample(kinds, count as usize));
        }
        // Most other actions are more dangerous while the members change.
        if random.once_in(3) && style > 0 {
            drawn.extend([Fault::Membership; 3]);
        }
        if style > 0 {
            drawn.push(Fault::Aim);
        }
        let mut aside = Random::new(random.clone().next());
        let others =
            [(Fault::Move, 6), (Fault::Alias, 3), (Fault::Client, 2), (Fault::IdempotencyKey, 2)];
        for (fault, once_in) in others {
            if aside.once_in(once_in) && style > 0 {
                drawn.push(fault);
            }
        }
        Swarm {
            drawn,
            without: without.clone(),
            calm_max: random.between(500, 5_000) * MS,
            idle_max: random.between(400, 3_000) * MS,
            repairs_once_in: random.skewed(2, 17),
            lasts_max: random.between(1_000, 16_000) * MS,
        }
    }

    pub fn add(&mut self, fault: Fault) {
        self.drawn.push(fault);
    }

    /// Removes a kind that does not apply to this world.
    pub fn exclude(&mut self, fault: Fault) {
        self.drawn.retain(|drawn| *drawn != fault);
    }

    pub fn has(&self, fault: Fault) -> bool {
        self.drawn.contains(&fault) && self.allows(fault)
    }

    pub fn allows(&self, fault: Fault) -> bool {
        !self.without.contains(&fault)
    }

    /// One of the world's kinds of this family, unless it is excluded.
    pub fn pick(&self, family: Family, random: &mut Random) -> Option<Fault> {
        let kinds = self.drawn.iter().copied().filter(|fault| fault.family() == family);
        random.pick(&kinds.collect::<Vec<_>>()).copied().filter(|fault| self.has(*fault))
    }

    /// How long a fault lasts.
    pub fn lasts(&self, random: &mut Random) -> Time {
        if random.once_in(2) {
            random.between(50 * MS, self.lasts_max)
        } else {
            random.skewed(50, self.lasts_max / MS) * MS
        }
    }

    pub fn names(&self) -> Vec<String> {
        Fault::ALL.iter().filter(|fault| self.has(**fault)).map(|fault| fault.name()).collect()
    }
}
