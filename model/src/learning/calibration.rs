//! Calibrates the odds of an answer against gold standards, to give a probability.

use super::arithmetic::{logarithm, power, scaled};
use crate::lens::{Millionths, WHOLE};
use std::collections::BTreeMap;

/// Minimum number of answers checked against gold standards that is needed to fit a calibration
/// curve.
const TRIALS_MIN: usize = 10;
/// Log odds are clamped to ±12 bits.
const ODDS_MAX: i64 = 12 * 256;
/// Trials are bucketed by log odds, in steps of a quarter bit.
const ODDS_STEP: i64 = 64;
/// A curve's slope and shift are in sixteenths.
const UNIT: i64 = 16;
const SLOPE_MAX: u8 = 64;
const SHIFT_MAX: i8 = 96;
/// Regularisation of the calibration curve: the penalty per squared step by which its slope differs
/// from 1, in 256ths of a bit.
const SLOPE_COST: u64 = 2;
/// Regularisation of the calibration curve: the penalty per squared step by which its shift differs
/// from 0, in 1,024ths of a bit.
const SHIFT_COST: u64 = 2;

/// The result of answering a question with its gold standard held out.
#[derive(Clone, Copy, Debug)]
pub(super) struct GoldTrial {
    /// Log odds of the best value, in 256ths of a bit.
    pub(super) odds: i64,
    /// 1 if the answer was right, 0 if it was wrong, and a fraction for a tie.
    pub(super) right: Millionths,
}

/// The logistic curve `1 / (1 + 2^-(slope * odds + shift))`. Both parameters are in sixteenths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CalibrationCurve {
    pub(super) slope: u8,
    pub(super) shift: i8,
}

impl CalibrationCurve {
    /// Fits a maximum-likelihood curve, regularised towards slope 1 and shift 0. `None` if there
    /// are too few trials.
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

    /// Maps log odds to a probability, which is never exactly 0 or 1.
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
