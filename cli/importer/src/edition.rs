//! What a new edition of a file no longer has: the cells on which its sources have earlier claims.
//!
//! A cell is a question and a period. The cells of the file and the claims on the node go through
//! one sorter, so memory stays flat and the node may list them in any order.

use super::stated::{SourceQuestion, StatedAnswer};
use super::stated_questions::no_temporary_file;
use crate::known_claims::{ClaimState, KnownClaim, claims_by_author};
use model::{AgentId, RecordId};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use stemedb_client::NodeClient;
use stemedb_client::whole_answer::whole_query;
use terminal::failure::CommandFailure;
use terminal::sorter::{EntrySorter, SortedEntries};
use terminal::text::{counted, grouped, harmless};

/// How many questions a node lists at a time.
const PAGE_QUESTIONS: u64 = 1000;
/// Without `--prune`, the comparison reads so many pages beyond twice the size of the file.
const SPARE_PAGES: u64 = 20;
/// How many predicates and periods of a source are remembered. Further ones are never pruned.
const NAMES_MAX: usize = 100_000;
/// How many subjects, cells and predicates a note names.
const EXAMPLES_MAX: usize = 5;

/// Which earlier claims `--prune` retracts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum PruneScope {
    // Those on predicates and periods that the file has: a source may publish several tables.
    #[expect(missing_docs, reason = "clap would list it in the help")]
    Cells,
    // Those on other predicates and periods too.
    #[expect(missing_docs, reason = "clap would list it in the help")]
    All,
}

/// The cells of a file, as far as their sources were known before.
#[derive(Debug, Default)]
pub(super) struct FileEdition {
    entries: EntrySorter,
    sources: BTreeMap<AgentId, SourceExtent>,
    /// What all subjects begin with.
    prefix: Option<String>,
    questions: u64,
    claims: u64,
    /// The claims on questions that their source had answered before.
    repeated: u64,
}

/// The predicates and periods that a source has in the file.
#[derive(Debug, Default)]
struct SourceExtent {
    predicates: BTreeSet<Box<str>>,
    periods: BTreeSet<Option<String>>,
}

/// The earlier claims that a file lacks, by subject.
#[derive(Debug)]
pub(super) struct DroppedClaims {
    entries: SortedEntries,
    /// The last entry of the file, and the last one that was dropped.
    listed: Option<EditionEntry>,
    dropped: Option<EditionEntry>,
    pub(super) summary: DroppedSummary,
}

/// What a file no longer has.
#[derive(Debug, Default)]
pub(super) struct DroppedSummary {
    /// Subjects of which nothing is left.
    pub(super) subjects: Examples,
    /// Cells of other subjects.
    pub(super) cells: Examples,
    pub(super) claims: u64,
    /// Predicates and periods that the file lacks altogether, and whose claims stay.
    pub(super) untouched: BTreeSet<String>,
}

/// A count, with the first names.
#[derive(Debug, Default)]
pub(super) struct Examples {
    pub(super) count: u64,
    first: Vec<String>,
}

/// What a comparison with the node found.
#[derive(Debug)]
pub(super) enum EditionComparison {
    /// The file repeats too little of what its sources said to be a new edition.
    NoEdition,
    /// The node has too much else under the file's prefix.
    TooLong,
    Compared(Box<DroppedClaims>),
}

/// A subject of the file, a cell of the file, or a claim on the node. Entries sort in that order
/// within a subject and a cell.
#[derive(Clone, Debug, PartialEq, Eq)]
struct EditionEntry {
    question: SourceQuestion,
    period: String,
    claim: Option<RecordId>,
}

impl FileEdition {
    /// Notes a question of the file, given the claims that the node has on it.
    pub(super) fn note(
        &mut self,
        question: &SourceQuestion,
        stated: &StatedAnswer,
        known: &[KnownClaim],
    ) -> Result<(), CommandFailure> {
        self.questions += 1;
        self.claims += stated.claims.len() as u64;
        if stated.had_claims_before(known) {
            self.repeated += stated.claims.len() as u64;
        }
        let prefix = self.prefix.as_deref().unwrap_or(&question.subject);
        self.prefix = Some(common_prefix(prefix, &question.subject).to_owned());
        let extent = self.sources.entry(question.agent).or_default();
        let periods = stated.periods();
        if extent.predicates.len() + extent.periods.len() < NAMES_MAX {
            extent.predicates.insert(question.predicate.clone());
            extent
                .periods
                .extend(periods.iter().map(|&one| one.clone()));
        }
        let subject = SourceQuestion {
            predicate: "".into(),
            ..question.clone()
        };
        self.push((&subject, None), None)?;
        let mut periods = periods.into_iter();
        periods.try_for_each(|period| self.push((question, period.as_deref()), None))
    }

    /// Lists the sources' claims under the prefix of the file.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses or does not answer.
    pub(super) fn compare(
        mut self,
        client: &NodeClient,
        prune: Option<PruneScope>,
    ) -> Result<EditionComparison, CommandFailure> {
        if self.questions == 0 || (self.repeated == 0 && prune.is_none()) {
            return Ok(EditionComparison::NoEdition);
        }
        let mut summary = DroppedSummary::default();
        let mut cursor = None;
        let mut counting = 0;
        for page in 1.. {
            let mut parameters = self.selection();
            parameters.extend(cursor.map(|cursor| ("cursor", cursor)));
            let listed = whole_query(client, &parameters)?;
            for answer in &listed.result.answers {
                let (subject, predicate) = answer.question();
                for (agent, claim) in claims_by_author(answer) {
                    let question = SourceQuestion {
                        agent,
                        subject: subject.into(),
                        predicate: predicate.into(),
                    };
                    let is_compared = self.take(&question, &claim, prune, &mut summary)?;
                    counting += u64::from(is_compared && claim.state == ClaimState::Counts);
                }
            }
            cursor = listed.meta.cursor;
            if prune.is_none() && counting > self.claims + self.repeated {
                return Ok(EditionComparison::NoEdition);
            } else if cursor.is_none() {
                break;
            } else if prune.is_none() && page > SPARE_PAGES + 2 * self.questions / PAGE_QUESTIONS {
                return Ok(EditionComparison::TooLong);
            }
        }
        Ok(EditionComparison::Compared(Box::new(DroppedClaims {
            entries: self.entries.sorted().map_err(no_temporary_file)?,
            listed: None,
            dropped: None,
            summary,
        })))
    }

    fn selection(&self) -> Vec<(&'static str, String)> {
        let mut parameters = vec![
            ("lens", "none".to_owned()),
            ("valid_at", "any".to_owned()),
            ("limit", PAGE_QUESTIONS.to_string()),
        ];
        let prefix = self.prefix.clone().filter(|prefix| !prefix.is_empty());
        parameters.extend(prefix.map(|prefix| ("prefix", prefix)));
        let only = self
            .sources
            .keys()
            .next()
            .filter(|_| self.sources.len() == 1);
        parameters.extend(only.map(|agent| ("agent", agent.to_string())));
        parameters
    }

    /// Keeps a claim of the node for the comparison, if the file could have had it.
    fn take(
        &mut self,
        question: &SourceQuestion,
        claim: &KnownClaim,
        prune: Option<PruneScope>,
        summary: &mut DroppedSummary,
    ) -> Result<bool, CommandFailure> {
        // An outdated claim would count again once the newer one is gone.
        let stands = matches!(claim.state, ClaimState::Counts | ClaimState::Outdated(_));
        let Some(extent) = self.sources.get(&question.agent).filter(|_| stands) else {
            return Ok(false);
        };
        let has_predicate = extent.predicates.contains(&question.predicate);
        if prune == Some(PruneScope::All) || has_predicate && extent.periods.contains(&claim.period)
        {
            self.push((question, claim.period.as_deref()), Some(claim.id))?;
            return Ok(true);
        }
        let lacked = match has_predicate {
            true => claim.period.as_deref(),
            false => Some(&*question.predicate),
        };
        if summary.untouched.len() <= EXAMPLES_MAX {
            summary.untouched.extend(lacked.map(harmless));
        }
        Ok(false)
    }

    fn push(
        &mut self,
        (question, period): (&SourceQuestion, Option<&str>),
        claim: Option<RecordId>,
    ) -> Result<(), CommandFailure> {
        // No subject or predicate holds a zero; the length ends the period.
        let period = period.unwrap_or_default().as_bytes();
        let entry = [
            question.agent.as_ref(),
            question.subject.as_bytes(),
            &[0],
            question.predicate.as_bytes(),
            &[0],
            &(period.len() as u64).to_be_bytes(),
            period,
            claim.as_ref().map_or(&[], |id| &id.0),
        ];
        self.entries.push(entry.concat()).map_err(no_temporary_file)
    }
}

/// What two subjects begin with, up to a separator.
fn common_prefix<'a>(one: &'a str, other: &str) -> &'a str {
    let same = one.bytes().zip(other.bytes()).take_while(|(a, b)| a == b);
    let separators = same
        .enumerate()
        .filter(|(_, (byte, _))| b"/:#".contains(byte));
    let end = separators.last().map_or(0, |(at, _)| at + 1);
    one.get(..end).unwrap_or_default()
}

impl EditionEntry {
    fn parse(entry: &[u8]) -> Option<Self> {
        let (agent, rest) = entry.split_first_chunk()?;
        let mut parts = rest.splitn(3, |byte| *byte == 0);
        let question = SourceQuestion {
            agent: AgentId(*agent),
            subject: str::from_utf8(parts.next()?).ok()?.into(),
            predicate: str::from_utf8(parts.next()?).ok()?.into(),
        };
        let (length, rest) = parts.next()?.split_first_chunk()?;
        let (period, id) = rest.split_at_checked(u64::from_be_bytes(*length).try_into().ok()?)?;
        Some(Self {
            question,
            period: str::from_utf8(period).ok()?.to_owned(),
            claim: id.try_into().ok().map(RecordId),
        })
    }

    fn has_subject_of(&self, other: &Self) -> bool {
        let [one, other] = [&self.question, &other.question];
        one.agent == other.agent && one.subject == other.subject
    }

    fn has_cell_of(&self, other: &Self) -> bool {
        self.question == other.question && self.period == other.period
    }
}

impl DroppedClaims {
    /// The next claim that the file lacks. It is counted in the summary.
    pub(super) fn next(&mut self) -> Result<Option<(SourceQuestion, RecordId)>, CommandFailure> {
        while let Some(entry) = self.entries.pop().map_err(no_temporary_file)? {
            let damaged = || no_temporary_file(io::ErrorKind::InvalidData.into());
            let entry = EditionEntry::parse(&entry).ok_or_else(damaged)?;
            match (entry.claim, &self.listed) {
                (None, _) => self.listed = Some(entry),
                (Some(_), Some(listed)) if listed.has_cell_of(&entry) => {}
                (Some(id), _) => {
                    self.count(&entry);
                    return Ok(Some((self.dropped.insert(entry).question.clone(), id)));
                }
            }
        }
        Ok(None)
    }

    fn count(&mut self, entry: &EditionEntry) {
        self.summary.claims += 1;
        let SourceQuestion {
            subject, predicate, ..
        } = &entry.question;
        let before = self.dropped.as_ref();
        if !self.listed.iter().any(|one| one.has_subject_of(entry)) {
            if !before.is_some_and(|before| before.has_subject_of(entry)) {
                self.summary.subjects.add(subject);
            }
        } else if !before.is_some_and(|before| before.has_cell_of(entry)) {
            let cell = format!("{subject} {predicate} {}", entry.period);
            self.summary.cells.add(cell.trim_end());
        }
    }
}

impl Examples {
    fn add(&mut self, name: &str) {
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
    /// For a program.
    pub(super) fn json(&self, is_retracted: bool) -> serde_json::Value {
        serde_json::json!({
            "subjects": self.subjects.count,
            "cells": self.cells.count,
            "claims": self.claims,
            "retracted": is_retracted,
        })
    }

    /// Lines for a person.
    pub(super) fn notes(&self, is_pruned: bool) -> Vec<String> {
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

#[test]
fn the_prefix_of_a_file_ends_at_a_separator() {
    assert_eq!(common_prefix("geo://eu/DE", "geo://eu/DK"), "geo://eu/");
    assert_eq!(common_prefix("geo://eu/DE", "geo://eu/DE"), "geo://eu/");
    assert_eq!(common_prefix("geo://eu/", "geo://éa/JP"), "geo://");
    assert_eq!(common_prefix("Denmark", "Delft"), "");
}
