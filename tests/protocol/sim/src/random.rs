//! The random numbers of a world: SplitMix64, which gives the same numbers everywhere.

#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    pub fn new(seed: u64) -> Random {
        Random(seed)
    }

    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// A number below `limit`, which must not be 0.
    pub fn below(&mut self, limit: u64) -> u64 {
        self.next() % limit
    }

    /// A number in `from..=to`.
    pub fn between(&mut self, from: u64, to: u64) -> u64 {
        from + self.below(to - from + 1)
    }

    /// True once in `one_in` times; never for 0.
    pub fn once_in(&mut self, one_in: u64) -> bool {
        one_in > 0 && self.below(one_in) == 0
    }

    pub fn pick<'a, T>(&mut self, choices: &'a [T]) -> Option<&'a T> {
        match choices.len() as u64 {
            0 => None,
            count => choices.get(self.below(count) as usize),
        }
    }

    /// `count` of the choices, or all if there are fewer, in a random order.
    pub fn sample<T>(&mut self, mut choices: Vec<T>, count: usize) -> Vec<T> {
        let count = count.min(choices.len());
        (0..count).map(|_| choices.swap_remove(self.below(choices.len() as u64) as usize)).collect()
    }

    /// Mostly small numbers, and rarely large ones up to `most`: 2 to the power of a
    /// uniformly random number.
    pub fn skewed(&mut self, least: u64, most: u64) -> u64 {
        let magnitude = self.below(u64::from((most - least + 1).ilog2()) + 1);
        least + self.below(1 << magnitude)
    }
}
