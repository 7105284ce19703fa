//! Recognises rows that are copies of each other, though none of their values is rare.
//!
//! A value that many rows have weighs little, and each further one counts less. That underrates
//! two rows which are equal in many such columns, or in a date and a place, when no other row is.

use crate::assignment::RivalPlaces;
use crate::comparison::Feature;
use crate::kinds::{ColumnKind, KEY_REPEATS_MAX};
use crate::layout::ColumnLayout;

/// The log-likelihood ratio that a copy gains.
pub(crate) const COPY_LOG_RATIO: f32 = 3.0;
/// Minimum equal columns of a copy.
const EQUAL_COLUMNS_MIN: f32 = 6.0;
/// A copy has at least this many more equal columns than any competing pair.
const LEAD_COLUMNS_MIN: f32 = 2.0;

/// Counts the columns in which two rows are equal.
#[derive(Clone, Copy, Default)]
pub(crate) struct EqualColumns {
    count: f32,
    has_name: bool,
    has_calendar_date: bool,
    has_figure: bool,
    changed_figures: u32,
    has_other_change: bool,
}

impl EqualColumns {
    pub(crate) fn of(layout: &ColumnLayout, similarities: &[(Feature, f32)]) -> Self {
        let mut this = Self::default();
        for (feature, similarity) in similarities {
            if let Feature::Column(group) = feature {
                this.add(layout.kind(*group), *similarity);
                this.has_calendar_date |= layout.is_calendar(*group);
            }
        }
        this
    }

    fn add(&mut self, kind: ColumnKind, similarity: f32) {
        self.has_figure |= kind == ColumnKind::Measure;
        if similarity >= 1.0 {
            self.count += 1.0;
            self.has_name |= matches!(kind, ColumnKind::Name | ColumnKind::Title);
        } else if kind == ColumnKind::Measure {
            self.changed_figures += 1;
        } else {
            self.has_other_change = true;
        }
    }

    fn may_be_copy(&self) -> bool {
        self.count >= EQUAL_COLUMNS_MIN
            && self.has_name
            && self.changed_figures <= 1
            && !self.has_other_change
    }

    /// Whether the rows share just a date and categories, all of which are equal.
    fn has_dated_key(&self) -> bool {
        self.has_calendar_date && self.count > 1.0 && !self.has_figure && !self.has_other_change
    }
}

/// Returns the indexes of the pairs that are copies.
pub(crate) fn find(pairs: &[EqualColumns], rivals: &RivalPlaces) -> Vec<usize> {
    if !pairs
        .iter()
        .any(|it| it.may_be_copy() || it.has_dated_key())
    {
        return Vec::new();
    }
    let counts = Vec::from_iter(pairs.iter().map(|it| it.count));
    let rivals = rivals.best_rivals(&counts, [true; 2]);
    let lead = |at: usize| counts[at] - rivals[at].map_or(0.0, |it| counts[it]);
    // In lists of events the same date and category recur, so they are no key.
    let dated = (0..pairs.len()).filter(|at| pairs[*at].has_dated_key());
    let tied = dated.clone().filter(|at| lead(*at) <= 0.0).count();
    let is_key = tied as f32 <= KEY_REPEATS_MAX * dated.count() as f32;
    let is_copy = |at: &usize| {
        is_key && pairs[*at].has_dated_key()
            || pairs[*at].may_be_copy() && lead(*at) >= LEAD_COLUMNS_MIN
    };
    (0..pairs.len()).filter(is_copy).collect()
}
