//! The predicates of a request for which a stream has met no value. No I/O.

use std::collections::BTreeSet;

/// What all slices so far lacked, as a client finds it out from the pages of a table.
#[derive(Debug, Default)]
pub(super) struct AbsentPredicates {
    /// None before the first slice.
    names: Option<BTreeSet<String>>,
    /// A resumed pass may begin in the middle.
    has_read_start: bool,
    has_read_all: bool,
}

impl AbsentPredicates {
    /// Takes in those that a slice lacks.
    pub(super) fn note_slice(&mut self, absent: &BTreeSet<String>) {
        let names = self.names.get_or_insert_with(|| absent.clone());
        names.retain(|name| absent.contains(name));
    }

    /// Notes that a pass has gone a slice further.
    pub(super) fn note_pass(&mut self, is_first: bool, is_last: bool) {
        self.has_read_start |= is_first;
        self.has_read_all |= self.has_read_start && is_last;
    }

    /// None until the whole table was read.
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
