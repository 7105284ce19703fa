//! Reports dropped cells: a source has earlier claims on them, but its new file does not.

use common::text::{counted, grouped, harmless};
use std::collections::BTreeSet;

/// Maximum subjects, cells or predicates listed in a message.
const EXAMPLES_MAX: usize = 5;

/// Summary of the stored claims that are missing from the new file.
#[derive(Debug, Default)]
pub struct DroppedSummary {
    /// Subjects that the file no longer mentions.
    pub(crate) subjects: Examples,
    /// Dropped cells of subjects that are still in the file.
    pub(crate) cells: Examples,
    pub(crate) claims: u64,
    /// Number of cells in the file's scope that stay, because they belong to other tables.
    pub(crate) of_other_tables: u64,
    /// Predicates and periods that the file lacks altogether, and whose claims stay.
    pub(crate) untouched: BTreeSet<String>,
}

/// A count of items, with the first few names as examples.
#[derive(Debug, Default)]
pub(crate) struct Examples {
    pub(crate) count: u64,
    first: Vec<String>,
}

impl Examples {
    pub(super) fn add(&mut self, name: &str) {
        self.count += 1;
        if self.first.len() < EXAMPLES_MAX {
            self.first.push(harmless(name));
        }
    }

    fn line(&self, noun: &str) -> Option<String> {
        let more = match self.count - self.first.len() as u64 {
            0 => String::new(),
            more => format!(" and {} more", grouped(more)),
        };
        let count = counted(self.count, noun);
        let names = self.first.join("; ");
        (self.count > 0).then(|| format!("this edition no longer has {count}: {names}{more}"))
    }
}

impl DroppedSummary {
    /// Notes a predicate or a period that the file lacks altogether.
    pub(super) fn leave_untouched(&mut self, name: &str) {
        if self.untouched.len() <= EXAMPLES_MAX && !name.is_empty() {
            self.untouched.insert(harmless(name));
        }
    }

    /// Formats the counts of subjects, cells and claims missing from the new file as JSON.
    pub fn json(&self, is_retracted: bool) -> serde_json::Value {
        serde_json::json!({
            "subjects": self.subjects.count,
            "cells": self.cells.count,
            "claims": self.claims,
            "retracted": is_retracted,
        })
    }

    /// Formats the summary as lines of text.
    pub fn notes(&self, is_pruned: bool) -> Vec<String> {
        let stay = (self.claims > 0 && !is_pruned).then(|| {
            let claims = counted(self.claims, "earlier claim");
            format!("that leaves {claims} in force; the same command with --prune drops them")
        });
        let untouched = (!self.untouched.is_empty()).then(|| {
            let names = self.untouched.iter().take(EXAMPLES_MAX);
            let names: Vec<_> = names.map(String::as_str).collect();
            let more = match self.untouched.len() > EXAMPLES_MAX {
                true => " and more",
                false => "",
            };
            format!(
                "the source's claims on predicates and periods that are not in the file stay, \
                 unless you give --prune=all: {}{more}",
                names.join(", ")
            )
        });
        let spared = (self.of_other_tables > 0 && is_pruned).then(|| {
            let cells = counted(self.of_other_tables, "cell");
            format!("not pruned, unless you give --prune=all: {cells} of the source's other tables")
        });
        let dropped = [self.subjects.line("subject"), self.cells.line("cell")];
        let notes = dropped.into_iter().chain([stay, untouched, spared]);
        notes.flatten().collect()
    }
}
