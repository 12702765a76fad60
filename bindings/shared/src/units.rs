//! Durations and sizes as people type them: `7d`, `1h30m`, `2GiB`. A bare number keeps the unit
//! that the name of its option has.

use std::time::Duration;

use bytesize::ByteSize;
use jiff::{Span, SpanRelativeTo};

const DURATION: &str = "an integer, or a duration such as 500ms, 30s, 5m, 2h or 7d";
const SIZE: &str = "an integer, or a size such as 64KiB, 100MB or 2GiB";
const DAYS: &str = "an integer, or whole days such as 30d or 4w";
const DAY_MS: u64 = 86_400_000;

/// Reads a text for the option `name`. `None` if that name has no unit. An error says what the text
/// must be.
pub fn for_option(name: &str, text: &str) -> Option<Result<u64, &'static str>> {
    name.split('_').find_map(|word| match word {
        "ms" => Some(milliseconds(text)),
        "days" => Some(days(text)),
        "bytes" if name.ends_with("_per_second") => Some(bytes(text.trim_end_matches("/s"))),
        "bytes" => Some(bytes(text)),
        _ => None,
    })
}

/// It needs a unit. A day has 24 hours, and months and years have no fixed length.
pub fn duration(text: &str) -> Option<Duration> {
    let span: Span = text.parse().ok()?;
    span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}

/// Rounds up, since 0 often turns something off.
pub fn milliseconds(text: &str) -> Result<u64, &'static str> {
    let with_unit = || duration(text)?.as_nanos().div_ceil(1_000_000).try_into().ok();
    text.parse().ok().or_else(with_unit).ok_or(DURATION)
}

pub fn days(text: &str) -> Result<u64, &'static str> {
    let whole_days = || milliseconds(text).ok().filter(|ms| ms % DAY_MS == 0);
    text.parse().ok().or_else(|| Some(whole_days()? / DAY_MS)).ok_or(DAYS)
}

/// A `KiB` has 1,024 bytes, and a `kB` 1,000.
pub fn bytes(text: &str) -> Result<u64, &'static str> {
    // Without its `B`, `5m` may be a duration in the wrong place.
    let with_unit = || text.ends_with(['B', 'b']).then(|| text.parse::<ByteSize>().ok())?;
    text.parse().ok().or_else(|| Some(with_unit()?.as_u64())).ok_or(SIZE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_read_in_the_unit_of_its_option() {
        for (name, text, number) in [
            ("backup_retention_ms", "7d", 604_800_000),
            ("lock_ttl_ms_max", "1h 30m", 5_400_000),
            ("tick_ms", "1.5s", 1_500),
            ("tick_ms", "1us", 1),
            ("tick_ms", "250", 250),
            ("retained_backup_days", "2w", 14),
            ("memory_bytes_max", "2GiB", 2 << 30),
            ("segment_bytes", "1.5 MB", 1_500_000),
            ("snapshot_send_bytes_per_second", "8MiB/s", 8 << 20),
        ] {
            assert_eq!(for_option(name, text), Some(Ok(number)), "{name}={text}");
        }
        assert_eq!(for_option("snapshot_entries", "5m"), None);
    }

    #[test]
    fn another_kind_of_unit_is_refused() {
        for (name, text) in [
            ("tick_ms", "2GiB"),
            ("tick_ms", "-1s"),
            ("tick_ms", "1.5"),
            ("tick_ms", "1mo"),
            ("tick_ms", ""),
            ("retained_backup_days", "36h"),
            ("segment_bytes", "5m"),
            ("segment_bytes", "-1MiB"),
        ] {
            assert!(matches!(for_option(name, text), Some(Err(_))), "{name}={text}");
        }
    }
}
