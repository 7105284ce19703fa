//! Tracks the state of a subscriber's copy of a table, and computes the changes to send. No I/O.

use crate::read::views::table::{RowsBySubject, row_bytes};
use api_types::answer::{ChangedSubject, ResolvedRow};
use model::Stamp;
use model::record::Subject;
use std::collections::{BTreeMap, BTreeSet};

/// Size limit for rows sent before their time is stable. No more are sent until some are confirmed.
const EARLY_BYTES_FULL: usize = 1 << 20;

/// Describes which version of each row a subscriber has. The default is an empty copy.
#[derive(Debug, Default, PartialEq)]
pub(super) struct TableCopy {
    /// The subscriber has all rows as of this stable time, except as `partway` and `early` say.
    pub(super) settled: Stamp,
    /// During an update: the last subject that has been advanced, and the stable time that it
    /// reached.
    pub(super) partway: Option<(Subject, Stamp)>,
    /// The subjects whose rows were sent before their time was stable.
    pub(super) early: BTreeMap<Subject, EarlyRows>,
    /// The earliest time at which a row may change without any new record.
    pub(super) expires_ms: Option<u64>,
}

/// Rows as of a time that was not yet stable.
#[derive(Debug, PartialEq)]
pub(super) struct EarlyRows {
    pub(super) as_of: Stamp,
    /// The rows that were sent; `None` if that happened on an earlier connection.
    pub(super) rows: Option<Vec<ResolvedRow>>,
}

/// The rows of the same subjects at two times.
pub(super) struct RowComparison<'a> {
    /// Tests whether a subject was read at both times.
    pub(super) covers: &'a dyn Fn(&Subject) -> bool,
    /// The rows as of the time that [`TableCopy::time_of`] gives for these subjects.
    pub(super) earlier: RowsBySubject,
    pub(super) later: RowsBySubject,
    /// The time of the `later` rows.
    pub(super) as_of: Stamp,
    pub(super) is_stable: bool,
}

impl TableCopy {
    /// Returns the stable time as of which the subscriber has a subject's rows, ignoring `early`
    /// ones.
    pub(super) fn time_of(&self, subject: &Subject) -> Stamp {
        let ahead = self.partway.as_ref().filter(|(last, _)| subject <= last);
        ahead.map_or(self.settled, |(_, time)| *time)
    }

    pub(super) fn has_room(&self) -> bool {
        let rows = self.early.values().flat_map(|it| it.rows.iter().flatten());
        let names = self.early.keys().map(|it| it.as_str().len());
        rows.map(row_bytes).chain(names).sum::<usize>() < EARLY_BYTES_FULL
    }

    /// Returns the changes that advance the compared subjects to the later time, and records them
    /// as sent. No subject moves back in time.
    pub(super) fn update(&mut self, compared: RowComparison<'_>) -> Vec<ChangedSubject> {
        let RowComparison {
            covers,
            mut earlier,
            mut later,
            as_of,
            is_stable,
        } = compared;
        let subjects = earlier.keys().chain(later.keys()).chain(self.early.keys());
        let is_ahead =
            |subject| is_stable && self.early.get(subject).is_some_and(|it| it.as_of > as_of);
        let subjects: BTreeSet<_> = subjects
            .filter(|it| covers(it) && !is_ahead(*it))
            .cloned()
            .collect();
        let mut changes = Vec::new();
        for subject in subjects {
            let rows = later.remove(&subject).unwrap_or_default();
            let before = match self.early.get(&subject) {
                Some(early) => early.rows.clone(),
                None => Some(earlier.remove(&subject).unwrap_or_default()),
            };
            if is_stable {
                self.early.remove(&subject);
            }
            if before.as_ref() == Some(&rows) {
                continue;
            }
            if !is_stable {
                let rows = Some(rows.clone());
                self.early
                    .insert(subject.clone(), EarlyRows { as_of, rows });
            }
            changes.push(ChangedSubject {
                subject: subject.to_string(),
                rows,
                before,
            });
        }
        changes
    }

    /// Notes that the subjects up to `last` (`None`: all) have reached the stable `time`.
    pub(super) fn settle(&mut self, time: Stamp, last: Option<Subject>) {
        if last.is_none() {
            self.settled = time;
        }
        self.partway = last.map(|subject| (subject, time));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Updates one subject from no rows to `rows` rows. Returns the number sent, or `None` if
    /// nothing is.
    fn sent(copy: &mut TableCopy, rows: usize, ms: u64, is_stable: bool) -> Option<usize> {
        let mut changes = copy.update(RowComparison {
            covers: &|_| true,
            earlier: RowsBySubject::new(),
            later: [(
                Subject::new("a").unwrap(),
                vec![ResolvedRow::default(); rows],
            )]
            .into(),
            as_of: Stamp::end_of_ms(ms),
            is_stable,
        });
        changes.pop().map(|change| change.rows.len())
    }

    #[test]
    fn an_early_row_is_sent_once_and_outlasts_older_stable_times() {
        let copy = &mut TableCopy::default();
        assert_eq!(sent(copy, 1, 5, false), Some(1));
        assert_eq!(sent(copy, 1, 6, false), None);
        assert_eq!(sent(copy, 0, 4, true), None);
        assert_eq!(sent(copy, 1, 5, true), None);
        assert!(copy.early.is_empty());
    }

    #[test]
    fn an_early_row_whose_claim_never_became_stable_is_taken_back() {
        let copy = &mut TableCopy::default();
        sent(copy, 1, 5, false);
        assert_eq!(sent(copy, 0, 5, true), Some(0));
    }
}
