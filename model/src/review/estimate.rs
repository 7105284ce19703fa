//! Estimates the share of right answers from a stratified sample, and says what to judge next.
//!
//! Each stratum gets Wilson's interval, with the correction near 0 and 1 of Brown, Cai and DasGupta
//! (Statistical Science 16(2), 2001). The intervals are joined by recovering their variances (Zou
//! and Donner, Statistics in Medicine 27(10), 2008).

/// The normal quantile for a two-sided 95 % confidence interval.
const Z: f64 = 1.96;
/// Lower 95 % confidence bounds on a Poisson mean after zero, one and two events.
const POISSON_MEANS_MIN: [f64; 3] = [0.0, 0.0513, 0.3554];
/// Minimum number of disputes to judge. With fewer, the ranking of sources is mostly chance.
const CONTESTED_MIN: u64 = 30;
/// Number of disputes drawn per undisputed question, until `CONTESTED_MIN` are judged.
const CONTESTED_PER_OTHER: u64 = 4;
/// A review should continue while this many more questions would narrow the confidence interval by
/// at least `NARROWING_MIN`.
const FURTHER_QUESTIONS: usize = 10;
const NARROWING_MIN: f64 = 0.02;

/// A class of questions whose answers have about the same accuracy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stratum {
    /// Questions on which sources disagree.
    Contested,
    /// Sources agree, or there is only one.
    Uncontested,
}

/// The counts of open and judged questions in one stratum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StratumTally {
    /// Number of questions that no curator has decided.
    pub open: u64,
    /// Number of judgements in the sample.
    pub judged: u64,
    /// Number of judged questions whose answer would have been right without the judgement.
    pub right: u64,
}

/// The progress of a review over a whole table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReviewTally {
    /// The counts for contested questions.
    pub contested: StratumTally,
    /// The counts for uncontested questions.
    pub uncontested: StratumTally,
    /// Number of questions that curators have decided. Their answers count as right.
    pub decided: u64,
}

/// An estimate of the share of right answers, from 0 to 1, with its confidence interval.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct AccuracyInterval {
    /// The estimated share of right answers, from 0 to 1.
    pub estimate: f64,
    /// The lower bound of the 95 % confidence interval.
    pub low: f64,
    /// The upper bound of the 95 % confidence interval.
    pub high: f64,
}

crate::named_enum! {
    /// Whether a curator should continue a review.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ReviewAdvice {
        /// More judgements would improve the estimate.
        JudgeMore = "judge_more",
        /// More judgements would hardly narrow the confidence interval.
        Enough = "enough",
        /// Every question is decided.
        NothingLeft = "nothing_left",
    }
}

impl StratumTally {
    /// Estimates the accuracy on the open questions; `None` if none is open or none was judged.
    pub fn accuracy(self) -> Option<AccuracyInterval> {
        self.after(0)
    }

    /// Projects the accuracy interval after `more` further judgements that confirm the estimate.
    fn after(self, more: u64) -> Option<AccuracyInterval> {
        let open = self.open.saturating_sub(more);
        if self.judged == 0 || open == 0 {
            return None;
        }
        let estimate = self.right as f64 / self.judged as f64;
        // The open questions are a sample themselves, and vary around the rate.
        let size = 1.0 / (1.0 / (self.judged + more) as f64 + 1.0 / open as f64);
        let lower_end = |rate: f64, events: u64| {
            let spread = Z * (rate * (1.0 - rate) * size + Z * Z / 4.0).sqrt();
            let wilson = (rate * size + Z * Z / 2.0 - spread) / (size + Z * Z);
            let few = usize::try_from(events).ok();
            let poisson = few.and_then(|few| POISSON_MEANS_MIN.get(few));
            poisson.map_or(wilson, |mean| wilson.min(mean / self.judged as f64))
        };
        Some(AccuracyInterval {
            estimate,
            low: lower_end(estimate, self.right).max(0.0),
            high: 1.0 - lower_end(1.0 - estimate, self.judged - self.right).max(0.0),
        })
    }

    /// How much one judgement would reduce the variance of the number of right answers, after
    /// `more` others.
    fn gain(self, more: u64) -> f64 {
        let rate = (self.right + 1) as f64 / (self.judged + 2) as f64;
        let judged = (self.judged + more) as f64;
        let open = self.open.saturating_sub(more) as f64;
        open * open * rate * (1.0 - rate) / ((judged + 1.0) * (judged + 2.0))
    }
}

impl ReviewTally {
    /// Returns the counts for contested or uncontested questions, as `stratum` selects.
    pub fn of(&mut self, stratum: Stratum) -> &mut StratumTally {
        match stratum {
            Stratum::Contested => &mut self.contested,
            Stratum::Uncontested => &mut self.uncontested,
        }
    }

    /// Estimates the accuracy of all answers; `None` while a stratum has open questions but no
    /// judgement.
    pub fn accuracy(self) -> Option<AccuracyInterval> {
        self.after(0, 0)
    }

    /// Yields the stratum from which to draw each next question, until none is open.
    pub fn next_strata(self) -> impl Iterator<Item = Stratum> {
        let (contested, others) = (self.contested, self.uncontested);
        let (mut more_contested, mut more_others) = (0, 0);
        std::iter::from_fn(move || {
            let disputes = contested.judged + more_contested;
            let wants_contested = match disputes < CONTESTED_MIN {
                true => disputes < 2 + CONTESTED_PER_OTHER * (others.judged + more_others),
                false => contested.gain(more_contested) >= others.gain(more_others),
            };
            let has_others = more_others < others.open;
            if more_contested < contested.open && (wants_contested || !has_others) {
                more_contested += 1;
                return Some(Stratum::Contested);
            }
            more_others += 1;
            has_others.then_some(Stratum::Uncontested)
        })
    }

    /// Advises whether more questions are worth judging.
    pub fn advice(self) -> ReviewAdvice {
        let next = Vec::from_iter(self.next_strata().take(FURTHER_QUESTIONS));
        let more = |stratum| next.iter().filter(|it| **it == stratum).count() as u64;
        let later = self.after(more(Stratum::Contested), more(Stratum::Uncontested));
        let width = |it: AccuracyInterval| it.high - it.low;
        let narrows = (self.accuracy().zip(later))
            .is_none_or(|(now, later)| width(now) - width(later) >= NARROWING_MIN);
        if next.is_empty() {
            ReviewAdvice::NothingLeft
        } else if narrows || (self.contested.open > 0 && self.contested.judged < CONTESTED_MIN) {
            ReviewAdvice::JudgeMore
        } else {
            ReviewAdvice::Enough
        }
    }

    fn after(self, more_contested: u64, more_others: u64) -> Option<AccuracyInterval> {
        let all = self.decided + self.contested.open + self.uncontested.open;
        let (mut wrong, mut below, mut above) = (0.0, 0.0_f64, 0.0_f64);
        for (stratum, more) in [
            (self.contested, more_contested),
            (self.uncontested, more_others),
        ] {
            if stratum.open > more {
                let weight = (stratum.open - more) as f64 / all as f64;
                let own = stratum.after(more)?;
                wrong += weight * (1.0 - own.estimate);
                below = below.hypot(weight * (own.estimate - own.low));
                above = above.hypot(weight * (own.high - own.estimate));
            }
        }
        (all > 0).then_some(AccuracyInterval {
            estimate: 1.0 - wrong,
            low: 1.0 - wrong - below,
            high: 1.0 - wrong + above,
        })
    }
}
