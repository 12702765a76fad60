//! Whether a figure differs between two builds by more than the noise.

use raftctl::bench::figures::{
    DISK, FIRST, FLOOR, Figure, FigureSummary, OF_DISK, PAYLOAD, PLAIN_P50, PLAIN_RATE, RATE,
    RATE_OF_PLAIN, WORST,
};

/// The smallest relative difference that is marked. Latencies are precise to 1/64, so their turns
/// may have no spread at all.
const DIFFERENCE_MIN: f64 = 0.02;
/// Fewer turns say too little about the spread.
const TURNS_MIN: usize = 3;
/// What other figures are relative to. They get no verdict.
const REFERENCES: [&Figure; 4] = [FLOOR, DISK, PLAIN_RATE, PLAIN_P50];
/// Of all other figures, lower is better.
const HIGHER_IS_BETTER: [&Figure; 6] = [RATE, PAYLOAD, FIRST, WORST, OF_DISK, RATE_OF_PLAIN];

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Trend {
    Better,
    Worse,
}

/// Returns a verdict on `this` if it differs from `base` by more than the spread of each.
/// Incidents get one if only one of the builds has any.
pub fn of(figure: &Figure, this: &FigureSummary, base: &FigureSummary) -> Option<Trend> {
    let differs = if REFERENCES.contains(&figure) {
        false
    } else if figure.is_sum {
        (this.value == 0.0) != (base.value == 0.0)
    } else {
        let noise = this.spread.max(base.spread).max(base.value * DIFFERENCE_MIN);
        let turns = this.turns.len().min(base.turns.len());
        turns >= TURNS_MIN && (this.value - base.value).abs() > noise
    };
    let is_better = (this.value > base.value) == HIGHER_IS_BETTER.contains(&figure);
    differs.then_some(if is_better { Trend::Better } else { Trend::Worse })
}

#[cfg(test)]
mod tests {
    use raftctl::bench::figures::{P50, P99, REFUSED, TurnResult};

    use super::*;

    fn summary(figure: &'static Figure, values: &[f64]) -> FigureSummary {
        let turns: Vec<TurnResult> =
            values.iter().map(|&value| vec![(figure, Some(value))]).collect();
        figure.summarise(&turns).unwrap()
    }

    fn verdict(figure: &'static Figure, this: &[f64], base: &[f64]) -> Option<Trend> {
        of(figure, &summary(figure, this), &summary(figure, base))
    }

    #[test]
    fn a_difference_is_marked_only_if_it_exceeds_the_spread_of_both_builds() {
        let low = [99.0, 100.0, 101.0];
        let high = [119.0, 120.0, 121.0];
        let noisy = [95.0, 120.0, 125.0];
        assert_eq!(verdict(RATE, &low, &high), Some(Trend::Worse));
        assert_eq!(verdict(RATE, &high, &low), Some(Trend::Better));
        assert_eq!(verdict(P99, &high, &low), Some(Trend::Worse));
        assert_eq!(verdict(P99, &low, &high), Some(Trend::Better));
        assert_eq!(verdict(RATE, &low, &noisy), None);
        assert_eq!(verdict(RATE, &noisy, &low), None);
        assert_eq!(verdict(DISK, &low, &high), None);
    }

    #[test]
    fn too_few_turns_or_one_step_of_the_histogram_give_no_mark() {
        assert_eq!(verdict(RATE, &[100.0], &[200.0]), None);
        assert_eq!(verdict(P50, &[65.0; 5], &[64.0; 5]), None);
    }

    #[test]
    fn refusals_in_a_single_turn_are_reported() {
        assert_eq!(summary(REFUSED, &[0.0, 7.0, 0.0]).value, 7.0);
        assert_eq!(verdict(REFUSED, &[0.0, 7.0, 0.0], &[0.0; 3]), Some(Trend::Worse));
    }
}
