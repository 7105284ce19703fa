//! Tracks the state of a subscriber's copy of a table, and computes the changes to send. No I/O.

use super::absent::AbsentPredicates;
use crate::read::views::table::{RowsBySubject, row_bytes};
use api_types::answer::{ChangedSubject, ResolvedRow};
use model::Stamp;
use model::record::Subject;
use std::collections::{BTreeMap, BTreeSet};
use std::num::Wrapping;

/// Size limit for rows sent early. Further changes wait until the whole copy reaches their time.
const EARLY_BYTES_FULL: usize = 1 << 20;

/// The sum of the hashes of some rows. The checksums of a table's parts add up to the table's.
pub(super) type RowsChecksum = Wrapping<u64>;

/// Describes which version of each row a subscriber has. The default is an empty copy.
#[derive(Debug, Default, PartialEq)]
pub(super) struct TableCopy {
    /// The subscriber has all rows as of this time, except as `partway` and `early` say.
    pub(super) settled: Stamp,
    /// During an update: the last subject that has been advanced, and the time that it reached.
    pub(super) partway: Option<(Subject, Stamp)>,
    /// The checksum of the rows as of `settled` and `partway`; `None` until all have been read.
    pub(super) checksum: Option<RowsChecksum>,
    /// The last stable time of a copy that has since relied on rows which may not be final. The
    /// copy stays provisional until its checksum matches the table as of a stable time.
    pub(super) provisional_since: Option<Stamp>,
    /// Number of operators' rulings that the rows reflect.
    pub(super) rulings: usize,
    pub(super) absent: AbsentPredicates,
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
    /// True if the copy advances to `as_of`, and false if the `later` rows are sent early.
    pub(super) settles: bool,
}

impl TableCopy {
    /// The state of a subscriber that says it has the table as of `time`.
    pub(super) fn as_of(time: Stamp) -> Self {
        Self {
            settled: time,
            // This makes an earlier release read all rows too, if it gets the cursor.
            expires_ms: Some(0),
            ..Self::default()
        }
    }

    /// Returns the latest time that any subject has reached, ignoring `early` rows.
    pub(super) fn furthest(&self) -> Stamp {
        self.partway
            .as_ref()
            .map_or(self.settled, |(_, time)| *time)
    }

    pub(super) fn is_provisional(&self) -> bool {
        self.provisional_since.is_some()
    }

    pub(super) fn make_provisional(&mut self) {
        self.provisional_since.get_or_insert(self.settled);
    }

    /// Returns the time as of which the subscriber has a subject's rows, ignoring `early` ones.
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
            settles,
        } = compared;
        if settles && let Some(sum) = &mut self.checksum {
            *sum += checksum(&later, covers) - checksum(&earlier, covers);
        }
        let subjects = earlier.keys().chain(later.keys()).chain(self.early.keys());
        let is_ahead =
            |subject| settles && self.early.get(subject).is_some_and(|it| it.as_of > as_of);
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
            if settles {
                self.early.remove(&subject);
            }
            if before.as_ref() == Some(&rows) {
                continue;
            }
            if !settles {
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

    /// Notes that the subjects up to `last` (`None`: all) have reached `time`.
    pub(super) fn settle(&mut self, time: Stamp, last: Option<Subject>) {
        if last.is_none() {
            self.settled = time;
        }
        self.partway = last.map(|subject| (subject, time));
    }

    /// Checks the copy against the checksum of the whole `table` as of `settled`. Returns false,
    /// and forgets the copy, if they differ.
    pub(super) fn verify(&mut self, table: RowsChecksum, is_final: bool) -> bool {
        let is_equal = *self.checksum.get_or_insert(table) == table;
        if !is_equal {
            *self = Self::default();
        } else if is_final {
            self.provisional_since = None;
        }
        is_equal
    }
}

/// Computes the checksum of the rows of the subjects that `covers` accepts.
pub(super) fn checksum(rows: &RowsBySubject, covers: &dyn Fn(&Subject) -> bool) -> RowsChecksum {
    let hash = |row: &ResolvedRow| {
        let hash = blake3::hash(&serde_json::to_vec(row).unwrap_or_default());
        let head = hash.as_bytes().first_chunk().copied().unwrap_or_default();
        Wrapping(u64::from_le_bytes(head))
    };
    let covered = rows.iter().filter(|(subject, _)| covers(subject));
    covered.flat_map(|(_, rows)| rows).map(hash).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Updates one subject from no rows to `rows` rows. Returns the number sent, or `None` if
    /// nothing is.
    fn sent(copy: &mut TableCopy, rows: usize, ms: u64, settles: bool) -> Option<usize> {
        let mut changes = copy.update(RowComparison {
            covers: &|_| true,
            earlier: RowsBySubject::new(),
            later: [(
                Subject::new("a").unwrap(),
                vec![ResolvedRow::default(); rows],
            )]
            .into(),
            as_of: Stamp::end_of_ms(ms),
            settles,
        });
        changes.pop().map(|change| change.rows.len())
    }

    /// A table with a row for each letter.
    fn table(letters: &str) -> RowsBySubject {
        let entry = |subject: String| {
            let name = Subject::new(&subject).unwrap();
            let row = ResolvedRow {
                subject,
                ..ResolvedRow::default()
            };
            (name, vec![row])
        };
        letters.chars().map(String::from).map(entry).collect()
    }

    #[test]
    fn a_copy_is_verified_only_if_its_past_has_not_changed() {
        let sum = |letters| checksum(&table(letters), &|_| true);
        for (reread, later, is_exact) in [
            ("ab", "bc", true),
            ("ab", "", true),
            ("abx", "bcx", false),
            ("a", "ac", false),
        ] {
            let mut copy = TableCopy::as_of(Stamp::end_of_ms(1));
            copy.make_provisional();
            assert!(copy.verify(sum("ab"), false) && copy.is_provisional());
            for settles in [false, true] {
                copy.update(RowComparison {
                    covers: &|_| true,
                    earlier: table(reread),
                    later: table(later),
                    as_of: Stamp::end_of_ms(2),
                    settles,
                });
            }
            assert_eq!(copy.verify(sum(later), true), is_exact, "{reread}");
            assert_eq!(copy.furthest() > Stamp::ZERO, is_exact);
            assert!(!copy.is_provisional());
        }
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
