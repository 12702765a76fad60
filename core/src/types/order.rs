//! Sorting for code that is not hot.
//!
//! The standard library generates about 8 KiB of code for each type and closure that it sorts with.
//! These methods share one copy, which sorts positions. They are stable.

use std::cmp::Ordering;

pub trait Order<T> {
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    fn order_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.order_by(|left, right| key(left).cmp(&key(right)));
    }

    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }
}

impl<T> Order<T> for [T] {
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        let swaps = swaps(self.len(), &|left, right| compare(&self[left], &self[right]));
        swaps.into_iter().for_each(|(left, right)| self.swap(left, right));
    }
}

/// Like `collect` for a `BTreeMap` or a `BTreeSet`, which would sort the items first.
pub fn tree_of<T, Tree: Default + Extend<T>>(items: impl IntoIterator<Item = T>) -> Tree {
    let mut tree = Tree::default();
    tree.extend(items);
    tree
}

/// The swaps that sort `count` items, given the order of those at two positions.
#[inline(never)]
fn swaps(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut sources: Vec<usize> = (0..count).collect();
    sources.sort_by(|left, right| compare(*left, *right));
    let mut swaps = Vec::new();
    for start in 0..count {
        // Follows the cycle that begins here. A position that is done becomes its own source.
        let mut position = start;
        loop {
            let source = std::mem::replace(&mut sources[position], position);
            if source == start {
                break;
            }
            swaps.push((position, source));
            position = source;
        }
    }
    swaps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_list_is_sorted_as_by_a_stable_sort() {
        for number in 0..4u32.pow(6) {
            let digit = |place| (number / 4u32.pow(place) % 4, place);
            let mut ours: Vec<(u32, u32)> = (0..6).map(digit).collect();
            let mut theirs = ours.clone();
            ours.order_by_key(|(digit, _)| *digit);
            theirs.sort_by_key(|(digit, _)| *digit);
            assert_eq!(ours, theirs);
        }
    }
}
