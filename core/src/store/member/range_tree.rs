//! An interval tree: ranges of keys, of which those that contain a key are found without examining
//! the others.
//!
//! It is a treap, in the order of the ranges' starts. Each node knows the greatest end below it.
//! The priorities are random, so that no client can choose ranges that unbalance it. No result
//! depends on them, not even in its order, so the simulator still replays its runs.

#![allow(clippy::disallowed_types)]

use std::cmp::Ordering;
use std::hash::{BuildHasher, RandomState};
use std::mem::take;

use crate::Bytes;
use crate::store::KeyRange;

pub(super) struct RangeTree<T>(Option<Box<TreeNode<T>>>);

struct TreeNode<T> {
    range: KeyRange,
    /// Distinguishes ranges with the same start.
    number: u64,
    value: T,
    priority: u64,
    end_max: RangeEnd,
    left: RangeTree<T>,
    right: RangeTree<T>,
}

/// Where a range ends. It shares the bytes of the range.
#[derive(Clone)]
struct RangeEnd(Bytes, KeyPosition);

/// A place among the keys that begin with the same bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum KeyPosition {
    Before,
    At,
    AmongLonger,
    AfterLonger,
}

impl RangeEnd {
    fn of(range: &KeyRange) -> RangeEnd {
        match range {
            KeyRange::Key(key) => RangeEnd(key.clone(), KeyPosition::At),
            KeyRange::Prefix(prefix) => RangeEnd(prefix.clone(), KeyPosition::AfterLonger),
            KeyRange::Between(_, end) => RangeEnd(end.clone(), KeyPosition::Before),
            KeyRange::From(_) => RangeEnd(Bytes::new(), KeyPosition::AfterLonger),
        }
    }

    fn is_before(&self, other: &[u8], position: KeyPosition) -> bool {
        let common = self.0.len().min(other.len());
        let own_place = if self.0.len() > common { KeyPosition::AmongLonger } else { self.1 };
        let other_position = if other.len() > common { KeyPosition::AmongLonger } else { position };
        (&self.0[..common], own_place) < (&other[..common], other_position)
    }
}

impl<T> Default for RangeTree<T> {
    fn default() -> RangeTree<T> {
        RangeTree(None)
    }
}

impl<T> RangeTree<T> {
    pub fn insert(&mut self, range: KeyRange, number: u64, value: T) {
        let (before, after) = take(self).split(range.start(), number);
        let node = TreeNode {
            end_max: RangeEnd::of(&range),
            range,
            number,
            value,
            priority: RandomState::new().hash_one(number),
            left: RangeTree(None),
            right: RangeTree(None),
        };
        *self = before.join(RangeTree(Some(Box::new(node)))).join(after);
    }

    pub fn remove(&mut self, range: &KeyRange, number: u64) -> Option<T> {
        let node = self.0.as_mut()?;
        let removed = match (range.start(), number).cmp(&(node.range.start(), node.number)) {
            Ordering::Less => node.left.remove(range, number)?,
            Ordering::Greater => node.right.remove(range, number)?,
            Ordering::Equal => return self.remove_root(),
        };
        node.update();
        Some(removed)
    }

    /// Moves the values of the ranges that contain `key` to `found`, in the order of the tree.
    pub fn remove_containing(&mut self, key: &[u8], found: &mut Vec<T>) {
        let Some(node) = &mut self.0 else { return };
        if node.end_max.is_before(key, KeyPosition::At) {
            return;
        }
        let count = found.len();
        node.left.remove_containing(key, found);
        if node.range.contains(key) {
            let left = take(&mut node.left);
            found.extend(self.remove_root());
            self.remove_containing(key, found);
            *self = left.join(take(self));
            return;
        }
        if node.range.start() <= key {
            node.right.remove_containing(key, found);
        }
        if found.len() > count {
            node.update();
        }
    }

    pub fn remove_all(&mut self, found: &mut Vec<T>) {
        if let Some(mut node) = self.0.take() {
            node.left.remove_all(found);
            found.push(node.value);
            node.right.remove_all(found);
        }
    }

    fn remove_root(&mut self) -> Option<T> {
        let TreeNode { value, left, right, .. } = *self.0.take()?;
        *self = left.join(right);
        Some(value)
    }

    /// The nodes before this start and number, and the others.
    fn split(self, start: &[u8], number: u64) -> (RangeTree<T>, RangeTree<T>) {
        let Some(mut node) = self.0 else { return Default::default() };
        let other;
        if (node.range.start(), node.number) < (start, number) {
            (node.right, other) = take(&mut node.right).split(start, number);
            (node.into_tree(), other)
        } else {
            (other, node.left) = take(&mut node.left).split(start, number);
            (other, node.into_tree())
        }
    }

    /// All nodes of `later` follow those of this tree.
    fn join(self, later: RangeTree<T>) -> RangeTree<T> {
        match (self.0, later.0) {
            (Some(mut first), Some(second)) if first.priority > second.priority => {
                first.right = take(&mut first.right).join(RangeTree(Some(second)));
                first.into_tree()
            }
            (first @ Some(_), Some(mut second)) => {
                second.left = RangeTree(first).join(take(&mut second.left));
                second.into_tree()
            }
            (first, second) => RangeTree(first.or(second)),
        }
    }
}

impl<T> TreeNode<T> {
    /// Call it when a subtree has changed.
    fn update(&mut self) {
        self.end_max = RangeEnd::of(&self.range);
        for child in self.left.0.iter().chain(&self.right.0) {
            if self.end_max.is_before(&child.end_max.0, child.end_max.1) {
                self.end_max = child.end_max.clone();
            }
        }
    }

    fn into_tree(mut self: Box<Self>) -> RangeTree<T> {
        self.update();
        RangeTree(Some(self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many nodes a search for `key` does not turn back at.
    fn examined(tree: &RangeTree<u64>, key: &[u8]) -> usize {
        match &tree.0 {
            Some(node) if !node.end_max.is_before(key, KeyPosition::At) => {
                let right = if node.range.start() <= key { examined(&node.right, key) } else { 0 };
                1 + examined(&node.left, key) + right
            }
            _ => 0,
        }
    }

    #[test]
    fn a_key_finds_exactly_the_ranges_that_contain_it() {
        let keys: [&[u8]; 9] =
            [b"", b"\0", b"a", b"a\0", b"a\0\0", b"a\xff", b"b", b"\xff", b"\xff\xff"];
        let mut ranges = Vec::new();
        for (position, key) in keys.iter().enumerate() {
            ranges.extend([KeyRange::key(key), KeyRange::prefix(key), KeyRange::starting_at(key)]);
            ranges.extend(keys[position..].iter().map(|end| KeyRange::between(key, end)));
        }
        for (first, kept) in (0..keys.len()).flat_map(|first| (1..20).map(move |it| (first, it))) {
            let mut tree = RangeTree::default();
            let mut model = Vec::from_iter((0..).zip(&ranges));
            for (number, range) in &model {
                tree.insert((*range).clone(), *number, *number);
            }
            for (number, range) in model.iter().filter(|(number, _)| number % kept != 0) {
                assert_eq!(tree.remove(range, *number), Some(*number));
                assert_eq!(tree.remove(range, *number), None);
            }
            model.retain(|(number, _)| number % kept == 0);
            model.sort_by_key(|(number, range)| (range.start(), *number));
            for key in keys.iter().cycle().skip(first).take(keys.len()) {
                let mut found = Vec::new();
                tree.remove_containing(key, &mut found);
                let containing = model.iter().filter(|(_, range)| range.contains(key));
                assert_eq!(found, Vec::from_iter(containing.map(|it| it.0)), "{key:?}");
                model.retain(|(_, range)| !range.contains(key));
            }
        }
    }

    #[test]
    fn a_key_examines_few_of_the_ranges_that_do_not_contain_it() {
        let mut tree = RangeTree::default();
        for number in 0..10_000 {
            let range = match number % 4 {
                0 => KeyRange::between(format!("a{number:05}"), "k"),
                1 => KeyRange::between("l", format!("z{number:05}")),
                2 => KeyRange::starting_at("k0"),
                _ => KeyRange::between("k/", "k/"),
            };
            tree.insert(range, number, number);
        }
        tree.insert(KeyRange::all(), 10_000, 0);
        assert!(examined(&tree, b"k/") < 200);
        tree.remove_containing(b"k/", &mut Vec::new());
        assert!(examined(&tree, b"k/") < 100);
    }
}
