//! From the odds that the evidence gives to the probability that gold bears out.

use super::arithmetic::{logarithm, power, scaled};
use crate::lens::{Millionths, WHOLE};
use std::collections::BTreeMap;

/// With fewer trials there is no curve.
const TRIALS_MIN: usize = 10;
/// Odds beyond 12 bits, either way, say no more than 12 bits do.
const ODDS_MAX: i64 = 12 * 256;
/// Trials are gathered in steps of a quarter bit.
const ODDS_STEP: i64 = 64;
/// The unit of both numbers of a curve is a sixteenth.
const UNIT: i64 = 16;
const SLOPE_MAX: u8 = 64;
const SHIFT_MAX: i8 = 96;
/// The cost, in 256ths of a bit, of the square of each step that the slope lies from 1.
const SLOPE_COST: u64 = 2;
/// The same for the shift from 0, in quarters of that unit.
const SHIFT_COST: u64 = 2;

/// How a question with gold was answered without its gold.
#[derive(Clone, Copy, Debug)]
pub(super) struct GoldTrial {
    /// Of the best value, in 256ths of a bit.
    pub(super) odds: i64,
    /// 1 or 0, or between them for a tie.
    pub(super) right: Millionths,
}

/// `1 / (1 + 2^-(slope * odds + shift))`, both numbers in sixteenths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CalibrationCurve {
    pub(super) slope: u8,
    pub(super) shift: i8,
}

impl CalibrationCurve {
    /// The curve under which the trials are likeliest, drawn towards taking odds as they are.
    pub(super) fn fit(trials: &[GoldTrial]) -> Option<Self> {
        if trials.len() < TRIALS_MIN {
            return None;
        }
        let mut steps = BTreeMap::<i64, (Millionths, Millionths)>::new();
        for trial in trials {
            let step =
                (trial.odds.clamp(-ODDS_MAX, ODDS_MAX) + ODDS_STEP / 2).div_euclid(ODDS_STEP);
            let (right, wrong) = steps.entry(step * ODDS_STEP).or_default();
            *right += trial.right;
            *wrong += WHOLE.saturating_sub(trial.right);
        }
        let shifts = |slope| (-SHIFT_MAX..=SHIFT_MAX).map(move |shift| Self { slope, shift });
        let curves = (0..=SLOPE_MAX).flat_map(shifts);
        curves.min_by_key(|curve| curve.cost(&steps))
    }

    /// Never quite 0 or 1.
    pub(super) fn probability(self, odds: i64) -> Millionths {
        let odds = odds.clamp(-ODDS_MAX, ODDS_MAX);
        let bits = (i64::from(self.slope) * odds + i64::from(self.shift) * 256) / UNIT;
        let likelier = scaled(power(0), WHOLE, power(0) + power(bits.unsigned_abs()));
        let likelier = likelier.min(WHOLE - 1000);
        if bits < 0 { WHOLE - likelier } else { likelier }
    }

    fn cost(self, steps: &BTreeMap<i64, (Millionths, Millionths)>) -> u64 {
        let surprise = |probability| logarithm(WHOLE) - logarithm(probability);
        let misfit = steps.iter().map(|(odds, (right, wrong))| {
            let probability = self.probability(*odds);
            right * surprise(probability) + wrong * surprise(WHOLE - probability)
        });
        let slope = i64::from(self.slope).abs_diff(UNIT).pow(2) * SLOPE_COST;
        let shift = u64::from(self.shift.unsigned_abs()).pow(2) * SHIFT_COST / 4;
        misfit.sum::<u64>() + (slope + shift) * WHOLE
    }
}
