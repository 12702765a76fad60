//! Returns memory to the system after many groups have fallen asleep or stopped.

use super::EventLoop;
use crate::os::heap;

/// A smaller decline has freed only a few megabytes, which is not worth a walk of the host's heap.
const DECLINE_MIN: usize = 1024;

/// The *load* counts each group once, and once more unless it sleeps.
#[derive(Default)]
pub(super) struct HeapUse {
    /// The highest load since the last trim.
    peak: usize,
    /// The load an election timeout ago.
    previous: usize,
}

impl HeapUse {
    /// Returns whether a large decline has ended.
    fn sample(&mut self, load: usize) -> bool {
        let is_declining = std::mem::replace(&mut self.previous, load) > load + DECLINE_MIN / 16;
        let is_due = !is_declining && self.peak >= load + DECLINE_MIN;
        if is_due {
            self.peak = load;
        }
        is_due
    }
}

impl EventLoop {
    /// Called at every tick.
    pub(super) fn tick_heap(&mut self) {
        let load = 2 * self.groups.len() - self.sleepers.count as usize;
        self.heap_use.peak = self.heap_use.peak.max(load);
        if self.ticks.count() % self.node.options.election_ticks == 0 && self.heap_use.sample(load)
        {
            self.node.background.log_maintenance.run(heap::trim);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heap_is_trimmed_once_when_a_large_decline_has_ended() {
        let mut heap = HeapUse { peak: 20_000, previous: 20_000 };
        let loads = [15_000, 10_000, 10_010, 10_000, 9_500, 9_500, 0, 0, 0];
        let trimmed: Vec<usize> = loads.into_iter().filter(|load| heap.sample(*load)).collect();
        assert_eq!(trimmed, [10_010, 0]);
    }
}
