//! Tracks dropped cells: a source has earlier claims on them, but its new file does not.

use super::until_zero;
use crate::stated::SourceQuestion;
use crate::stated_questions::no_temporary_file;
use model::AgentId;
use model::record::ClaimCell;
use std::collections::BTreeSet;
use std::io;
use terminal::failure::CommandFailure;
use terminal::sorter::EntrySorter;
use terminal::text::{counted, grouped, harmless};

/// Maximum subjects, cells or predicates listed in a message.
const EXAMPLES_MAX: usize = 5;

/// The cells on which a source has earlier claims but its new file has none, kept for pruning.
#[derive(Debug, Default)]
pub(crate) struct DroppedCells(EntrySorter);

/// Summary of the stored claims that are missing from the new file.
#[derive(Debug, Default)]
pub(crate) struct DroppedSummary {
    /// Subjects that the file no longer mentions.
    pub(crate) subjects: Examples,
    /// Dropped cells of subjects that are still in the file.
    pub(crate) cells: Examples,
    pub(crate) claims: u64,
    /// Predicates and periods that the file lacks altogether, and whose claims stay.
    pub(crate) untouched: BTreeSet<String>,
}

/// A count of items, with the first few names as examples.
#[derive(Debug, Default)]
pub(crate) struct Examples {
    pub(crate) count: u64,
    first: Vec<String>,
}

impl DroppedCells {
    pub(super) fn push(
        &mut self,
        agent: AgentId,
        cell: ClaimCell<'_>,
    ) -> Result<(), CommandFailure> {
        let texts = [cell.subject, cell.predicate, cell.period].join("\0");
        let entry = [agent.as_ref(), texts.as_bytes()].concat();
        self.0.push(entry).map_err(no_temporary_file)
    }

    /// Yields the question and period name of each dropped cell, in sorted order.
    pub(crate) fn sorted(
        self,
    ) -> Result<
        impl Iterator<Item = Result<(SourceQuestion, String), CommandFailure>>,
        CommandFailure,
    > {
        let mut entries = self.0.sorted().map_err(no_temporary_file)?;
        let entries = std::iter::from_fn(move || entries.pop().transpose());
        let damaged = || io::Error::from(io::ErrorKind::InvalidData);
        let cells = entries.map(move |entry| parse(&entry?).ok_or_else(damaged));
        Ok(cells.map(|cell| cell.map_err(no_temporary_file)))
    }
}

fn parse(entry: &[u8]) -> Option<(SourceQuestion, String)> {
    let (agent, rest) = entry.split_first_chunk()?;
    let (subject, rest) = until_zero(rest)?;
    let (predicate, period) = until_zero(rest)?;
    let question = SourceQuestion {
        agent: AgentId(*agent),
        subject: subject.into(),
        predicate: predicate.into(),
    };
    Some((question, str::from_utf8(period).ok()?.to_owned()))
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
    pub(crate) fn json(&self, is_retracted: bool) -> serde_json::Value {
        serde_json::json!({
            "subjects": self.subjects.count,
            "cells": self.cells.count,
            "claims": self.claims,
            "retracted": is_retracted,
        })
    }

    /// Formats the summary as lines of text.
    pub(crate) fn notes(&self, is_pruned: bool) -> Vec<String> {
        let stay = (self.claims > 0 && !is_pruned).then(|| {
            let claims = counted(self.claims, "earlier claim");
            format!("that leaves {claims} in force; the same command with --prune retracts them")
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
        let dropped = [self.subjects.line("subject"), self.cells.line("cell")];
        let notes = dropped.into_iter().chain([stay, untouched]);
        notes.flatten().collect()
    }
}
