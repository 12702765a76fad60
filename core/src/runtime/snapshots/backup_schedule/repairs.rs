//! Limits the backups that are made because the newest one could not be read.
//!
//! The fault may be that of the reads. Each such backup then counts for the retention once they
//! work again, and pushes out an older one. So there is at most one in an interval.

use crate::types::ids::Term;

/// How long a backup must be unreadable before it is repaired, unless the interval is shorter. Each
/// process waits for itself, so brief leaderships cause no series of repairs.
const UNREADABLE_WAIT_MS: i64 = 300_000;

#[derive(Default)]
pub(super) struct Repairs {
    /// The earliest time of the next one; `None` while the newest backup is intact.
    next_ms: Option<i64>,
    /// The number of the backup whose manifest was unreadable last, and the term at that time.
    unreadable: Option<(u64, Term)>,
}

impl Repairs {
    /// Blocks of the newest backup were damaged, or gave an I/O error. The wait goes on when a
    /// newer backup appears, since that may use the same blocks.
    pub(super) fn on_damaged_blocks(&mut self, now_ms: i64, interval_ms: i64) {
        self.next_ms.get_or_insert(now_ms + interval_ms.min(UNREADABLE_WAIT_MS));
    }

    /// So was the manifest of the newest backup. `seen` is its number and the current term. The
    /// wait begins anew when either changes, since another leader may have made or read it.
    pub(super) fn on_unreadable_manifest(
        &mut self,
        seen: (u64, Term),
        now_ms: i64,
        interval_ms: i64,
    ) {
        if self.unreadable.replace(seen) != Some(seen) {
            self.next_ms = self.next_ms.max(Some(now_ms + interval_ms.min(UNREADABLE_WAIT_MS)));
        }
    }

    pub(super) fn is_allowed(&self, now_ms: i64) -> bool {
        self.next_ms.is_none_or(|next_ms| now_ms >= next_ms)
    }

    pub(super) fn on_written(&mut self, now_ms: i64, interval_ms: i64) {
        self.next_ms = Some(now_ms + interval_ms);
    }

    pub(super) fn on_verified(&mut self) {
        *self = Repairs::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    /// The minutes at which backups are made, with an attempt every minute of an outage of reads.
    fn repairs_during(outage_minutes: i64) -> Vec<i64> {
        let (mut repairs, mut number) = (Repairs::default(), 1);
        let writes = |minute: &i64| {
            let now_ms = minute * 60_000;
            repairs.on_unreadable_manifest((number, 1), now_ms, HOUR_MS);
            let is_allowed = repairs.is_allowed(now_ms);
            if is_allowed {
                repairs.on_written(now_ms, HOUR_MS);
                number += 1;
            }
            is_allowed
        };
        (0..outage_minutes).filter(writes).collect()
    }

    #[test]
    fn an_outage_of_reads_causes_no_more_backups_than_the_schedule_would() {
        assert_eq!(repairs_during(2), [0; 0]);
        assert_eq!(repairs_during(180), [5, 65, 125]);
    }

    #[test]
    fn the_wait_for_an_older_backup_or_in_an_earlier_term_does_not_count() {
        for later in [(2, 1), (1, 3)] {
            let mut repairs = Repairs::default();
            repairs.on_unreadable_manifest((1, 1), 0, HOUR_MS);
            repairs.on_unreadable_manifest(later, 2 * HOUR_MS, HOUR_MS);
            assert!(!repairs.is_allowed(2 * HOUR_MS));
            assert!(repairs.is_allowed(2 * HOUR_MS + UNREADABLE_WAIT_MS));
        }
    }
}
