//! Tracks the requested predicates for which a table stream has found no value. No I/O.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The requested predicates that had no value in any part of the table read so far.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct AbsentPredicates {
    /// The predicates still absent; `None` before the first slice is read.
    names: Option<BTreeSet<String>>,
    /// Whether the table's first slice was read. A resumed pass may begin in the middle.
    has_read_start: bool,
    has_read_all: bool,
}

impl AbsentPredicates {
    /// Keeps only the predicates that are also `absent` from a newly read slice.
    pub(super) fn note_slice(&mut self, absent: &BTreeSet<String>) {
        let names = self.names.get_or_insert_with(|| absent.clone());
        names.retain(|name| absent.contains(name));
    }

    /// Notes that a read of the whole table has finished another batch of rows, which may be its
    /// first or last.
    pub(super) fn note_pass(&mut self, is_first: bool, is_last: bool) {
        self.has_read_start |= is_first;
        self.has_read_all |= self.has_read_start && is_last;
    }

    /// Whether some predicate had no value in the slices read so far.
    pub(super) fn has_any(&self) -> bool {
        self.names.as_ref().is_some_and(|names| !names.is_empty())
    }

    /// Returns the predicates absent from the whole table. Empty until all of it has been read.
    pub(super) fn of_whole_table(&self) -> BTreeSet<String> {
        let names = self.names.as_ref().filter(|_| self.has_read_all);
        names.cloned().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_predicate_is_absent_if_a_whole_pass_and_all_other_slices_lack_it() {
        let names = |text: &str| BTreeSet::from_iter(text.chars().map(String::from));
        let mut absent = AbsentPredicates::default();
        for (lacked, is_first, is_last, expected) in [
            ("abc", false, true, ""),
            ("ab", true, false, ""),
            ("abc", false, true, "ab"),
            ("bc", false, false, "b"),
        ] {
            absent.note_slice(&names(lacked));
            absent.note_pass(is_first, is_last);
            assert_eq!(absent.of_whole_table(), names(expected));
        }
    }
}
