//! Numbers the rows of a table as other programs do, which also count the rows that hold no data.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

/// Maximum rows without data that are remembered.
const PASSED_OVER_MAX: usize = 1_000_000;

/// The lines that a reader passes over: rows of empty cells, footnotes and repeated headers. Clones
/// share the lines.
#[derive(Clone, Debug, Default)]
pub(crate) struct PassedOverLines(Rc<RefCell<BTreeSet<u64>>>);

/// Counts the rows below a table's header, from 1.
#[derive(Debug)]
pub struct RowCounter {
    passed_over: BTreeSet<u64>,
    count: u64,
}

impl PassedOverLines {
    pub(crate) fn note(&self, line: u64) {
        let mut lines = self.0.borrow_mut();
        if lines.len() < PASSED_OVER_MAX {
            lines.insert(line);
        }
    }

    /// Forgets the lines up to the end of the header.
    pub(crate) fn begin_after(&self, header: u64) {
        self.0.borrow_mut().retain(|it| *it > header);
    }

    pub(crate) fn counter(&self) -> RowCounter {
        RowCounter {
            passed_over: self.0.borrow().clone(),
            count: 0,
        }
    }
}

impl RowCounter {
    /// Counts the next row without data if it is before `line`, and returns its number and its
    /// line.
    pub fn next_passed_over(&mut self, line: u64) -> Option<(u64, u64)> {
        self.passed_over.first().filter(|it| **it < line)?;
        self.count += 1;
        Some((self.count, self.passed_over.pop_first()?))
    }

    /// Returns the number of the next row with data, which is in `line`.
    pub fn number(&mut self, line: u64) -> u64 {
        while self.next_passed_over(line).is_some() {}
        self.count += 1;
        self.count
    }
}
