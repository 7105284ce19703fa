//! Compares the sorted claims of a file with the statements that a node lists, subject by subject.

use super::dropped::{DroppedCells, DroppedSummary};
use super::early_pages::{FetchedPages, ListTerms};
use super::held::HeldClaims;
use super::{CLAIMS_FOR_A_PAGE, FileEdition, FileEntry, PruneScope, SourceExtent, until_zero};
use crate::stated_questions::no_temporary_file;
use api_types::answer::{ListedCell, ListedStatement, StatementList};
use host::stop::StopRequest;
use model::editions::{ClaimFate, ContentDigest, StoredCell};
use model::record::{CellKey, ClaimCell, Edition, Subject};
use model::{AgentId, Timestamp};
use signing::sole_author;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use stemedb_client::{ClientError, NodeClient};
use terminal::connection::refuse_damaged;
use terminal::failure::CommandFailure;
use terminal::sorter::SortedEntries;

/// Extra pages of stored statements to fetch once fetching has cost as much as resending the file.
/// Fetching then stops, unless `--prune` is given.
const SPARE_PAGES: u64 = 5;

/// The result of comparing a file with the node's stored claims.
#[derive(Debug)]
pub(crate) struct ComparedFile {
    pub(crate) held: HeldClaims,
    pub(crate) end: ListingEnd,
    pub(crate) dropped: DroppedCells,
    pub(crate) summary: DroppedSummary,
    /// Number of the existing claims that a curator has retracted.
    pub(crate) overruled: u64,
    prune: Option<PruneScope>,
    prefix: Option<Subject>,
    sources: BTreeMap<AgentId, ComparedSource>,
    takes_editions: bool,
    /// Whether the most recent page of the node's list was complete and up to date.
    is_current: bool,
    /// Number of the file's cells on questions that their source had answered before.
    repeated_cells: u64,
    dropped_cells: u64,
}

/// Why the import stopped reading the node's list of stored statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListingEnd {
    Whole,
    /// Stopped at the page limit: the node has too many other claims under the file's prefix.
    TooLong,
    /// Stopped early: the remaining pages are not needed, or the node does not provide them.
    Left,
}

#[derive(Debug)]
struct ComparedSource {
    extent: SourceExtent,
    /// Number of this source's claims that are [`ClaimFate::Confirmable`].
    confirmable: u64,
    /// Whether a stored, unchanged claim cites a different source record than the file does.
    changes_source: bool,
    /// Stored cells within `extent` that the file lacks. This list and `changed` stop growing once
    /// they exceed the number of exceptions that an edition record can hold.
    lacking: Vec<CellKey>,
    changed: Vec<CellKey>,
}

/// Why a page of the node's stored statements could not be read.
enum ListingFailure {
    Node(ClientError),
    File(io::Error),
}

/// A stored cell (one source's values for a question and period), from the node's statement list.
#[derive(Clone, Copy)]
struct KnownCell<'a> {
    statement: &'a ListedStatement,
    cell: &'a ListedCell,
    stored: StoredCell,
}

/// A subject's stored cells not yet matched in the file, keyed by author, predicate and period.
type KnownCells<'a> = BTreeMap<(AgentId, &'a str, &'a str), KnownCell<'a>>;

impl FileEdition {
    /// Compares the file with the statements that the node lists under its prefix. If the claims
    /// were not held back they are stored by now, so the list is read as of `began`.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses or does not respond.
    pub(crate) fn compare(
        self,
        client: &NodeClient,
        began: Option<&str>,
        prune: Option<PruneScope>,
        stop: &StopRequest,
    ) -> Result<ComparedFile, CommandFailure> {
        let prefix = self.subject_prefix();
        let mut terms = self.list_terms();
        terms.extend(
            began
                .filter(|_| !self.holds_back)
                .map(|it| ("as_of", it.to_owned())),
        );
        let early = self.early.and_then(|early| early.end(&terms));
        let sources = self.sources.into_iter();
        let mut compared = ComparedFile {
            held: self.held,
            end: ListingEnd::Left,
            dropped: DroppedCells::default(),
            summary: DroppedSummary::default(),
            prune,
            prefix,
            sources: (sources.map(|(agent, it)| (agent, ComparedSource::of(it)))).collect(),
            takes_editions: true,
            is_current: true,
            overruled: 0,
            repeated_cells: 0,
            dropped_cells: 0,
        };
        if !compared.sources.is_empty() {
            let pages_max = SPARE_PAGES + self.claims / CLAIMS_FOR_A_PAGE;
            compared.end = std::thread::scope(|scope| {
                let (queue, pages) = sync_channel(2);
                scope.spawn(move || list_pages(client, terms, early, &queue));
                let entries = self.entries.sorted().map_err(no_temporary_file)?;
                let pages = pages.into_iter().take_while(|_| !stop.is_asked());
                compared.walk(entries, pages, pages_max)
            })?;
        }
        Ok(compared)
    }
}

/// Sends the prefetched pages to `queue`, then fetches and sends the rest until the receiver is
/// dropped.
fn list_pages(
    client: &NodeClient,
    mut terms: ListTerms,
    early: Option<FetchedPages>,
    queue: &SyncSender<Result<StatementList, ListingFailure>>,
) {
    let is_over = early.as_ref().is_some_and(|it| it.cursor.is_none());
    terms.extend(
        early
            .iter()
            .flat_map(|it| Some(("cursor", it.cursor.clone()?))),
    );
    let early = early.into_iter().flat_map(FetchedPages::read);
    let rest = (!is_over).then(|| client.statements(&terms));
    let rest = rest
        .into_iter()
        .flatten()
        .map(|it| it.map_err(ListingFailure::Node));
    let mut pages = early.map(|it| it.map_err(ListingFailure::File)).chain(rest);
    pages.try_for_each(|page| queue.send(page).ok());
}

impl ComparedFile {
    /// Whether the file overlaps its sources' earlier claims enough to count as a new edition of
    /// them.
    pub(crate) fn is_new_edition(&self) -> bool {
        self.prune.is_some()
            || (self.repeated_cells > 0 && self.dropped_cells <= self.repeated_cells)
    }

    /// Yields each source that has confirmable claims, their count, and an edition that confirms
    /// them if one is possible. `were_all_taken` is true if the node accepted all changed claims.
    pub(crate) fn editions(
        &self,
        now: Timestamp,
        were_all_taken: bool,
    ) -> impl Iterator<Item = (AgentId, u64, Option<Edition>)> {
        let edition = move |agent: AgentId, source: &ComparedSource| {
            let origin = source.extent.origin?;
            let changed = source.changed.iter().filter(|_| !were_all_taken);
            let edition = Edition {
                authors: sole_author(agent).ok()?,
                timestamp: now,
                date: origin.date?,
                source_hash: origin.source.filter(|_| source.changes_source),
                prefix: self.prefix.clone(),
                predicates: source.extent.predicates.clone(),
                periods: source.extent.periods.clone(),
                except: source.lacking.iter().chain(changed).copied().collect(),
            };
            let is_known = self.takes_editions && self.end == ListingEnd::Whole;
            (is_known && edition.is_well_formed()).then_some(edition)
        };
        let confirming = self.sources.iter().filter(|(_, it)| it.confirmable > 0);
        confirming.map(move |(agent, it)| (*agent, it.confirmable, edition(*agent, it)))
    }

    fn walk(
        &mut self,
        mut entries: SortedEntries,
        pages: impl Iterator<Item = Result<StatementList, ListingFailure>>,
        pages_max: u64,
    ) -> Result<ListingEnd, CommandFailure> {
        for (page, count) in pages.zip(1..) {
            let StatementList { result, meta } = match page {
                // The access key is write-only, or the node runs an older release.
                Err(ListingFailure::Node(ClientError::Problem {
                    status: 403 | 404, ..
                })) if self.prune.is_none() => break,
                Err(ListingFailure::Node(error)) => return Err(error.into()),
                Err(ListingFailure::File(error)) => return Err(no_temporary_file(error)),
                Ok(page) => page,
            };
            if self.prune.is_some() {
                refuse_damaged(&meta.gaps)?;
            }
            self.is_current = !meta.may_be_incomplete && !meta.stale && meta.freshness_ms.is_some();
            self.takes_editions &= result.takes_editions && self.is_current && meta.gaps.is_empty();
            let statements = &result.statements;
            for listed in statements.chunk_by(|one, next| one.subject == next.subject) {
                self.compare_subject(&mut entries, listed)?;
            }
            if meta.cursor.is_none() {
                return Ok(ListingEnd::Whole);
            }
            let confirms = self.sources.values().any(|it| it.confirmable > 0);
            if entries.peek().is_none() && !self.is_new_edition() && !confirms {
                break;
            }
            if self.prune.is_none() && count >= pages_max {
                return Ok(ListingEnd::TooLong);
            }
        }
        Ok(ListingEnd::Left)
    }

    /// Advances `entries` to the subject of `listed`, and compares the file's claims on that
    /// subject.
    fn compare_subject(
        &mut self,
        entries: &mut SortedEntries,
        listed: &[ListedStatement],
    ) -> Result<(), CommandFailure> {
        let subject = listed.first().map_or("", |it| it.subject.as_str());
        let mut packed = Vec::new();
        while let Some((next, _)) = entries.peek().and_then(until_zero)
            && next <= subject
        {
            let is_on_it = next == subject;
            let entry = entries.pop().map_err(no_temporary_file)?;
            packed.extend(entry.filter(|_| is_on_it));
        }
        let claims: Option<Vec<_>> = packed.iter().map(|it| FileEntry::parse(it)).collect();
        let claims = claims.ok_or_else(|| no_temporary_file(io::ErrorKind::InvalidData.into()))?;
        let mut known = self.known_cells(listed);
        let is_one_question = |one: &FileEntry<'_>, next: &FileEntry<'_>| {
            (one.agent, one.predicate) == (next.agent, next.predicate)
        };
        for question in claims.chunk_by(is_one_question) {
            self.compare_question(question, &mut known);
        }
        // Agents for which this subject was already counted as dropped.
        let mut counted = BTreeSet::new();
        for ((agent, predicate, period), known) in known {
            let cell = ClaimCell {
                subject,
                predicate,
                period,
            };
            if !self.drop_cell(agent, cell, known.cell.claims)? {
                continue;
            }
            if claims.binary_search_by_key(&agent, |it| it.agent).is_ok() {
                let name = format!("{subject} {predicate} {period}");
                self.summary.cells.add(name.trim_end());
            } else if counted.insert(agent) {
                self.summary.subjects.add(subject);
            }
        }
        Ok(())
    }

    fn known_cells<'a>(&self, listed: &'a [ListedStatement]) -> KnownCells<'a> {
        let mut known = KnownCells::new();
        for statement in listed {
            let agent = AgentId::from_hex(&statement.author);
            let Some(agent) = agent.filter(|it| self.sources.contains_key(it)) else {
                continue;
            };
            known.extend(statement.stored_cells().map(|(cell, stored)| {
                let known = KnownCell {
                    statement,
                    cell,
                    stored,
                };
                (
                    (agent, cell.predicate.as_str(), cell.period.as_str()),
                    known,
                )
            }));
        }
        known
    }

    /// Assigns a `ClaimFate` to one source's claims on a question, and removes their cells from
    /// `known`.
    fn compare_question<'a>(&mut self, claims: &[FileEntry<'a>], known: &mut KnownCells<'a>) {
        let Some(&FileEntry {
            subject,
            agent,
            predicate,
            ..
        }) = claims.first()
        else {
            return;
        };
        let Some(source) = self.sources.get_mut(&agent) else {
            return;
        };
        let first_known = known.range((agent, predicate, "")..).next();
        let was_answered = first_known.is_some_and(|(key, _)| (key.0, key.1) == (agent, predicate));
        let cells = claims.chunk_by(|one, next| one.period == next.period);
        let cells = Vec::from_iter(cells.filter_map(|cell| {
            let period = cell.first()?.period;
            let known = known.remove(&(agent, predicate, period));
            let fate = (known.filter(|_| self.is_current))
                .map_or(ClaimFate::Changed, |known| fate_of(cell, known));
            Some((cell, period, known, fate))
        }));
        self.repeated_cells += if was_answered { cells.len() as u64 } else { 0 };
        let least = cells.iter().map(|it| it.3).max();
        let least = least.filter(|_| cells.len() > 1 && are_tied(claims));
        for (cell, period, known, fate) in cells {
            let fate = least.map_or(fate, |least| least.max(fate));
            cell.iter()
                .for_each(|it| self.held.set_fate(it.number, fate));
            let Some(known) = known else { continue };
            if fate == ClaimFate::Changed {
                let cell = ClaimCell {
                    subject,
                    predicate,
                    period,
                };
                push_key(&mut source.changed, cell);
                continue;
            }
            if self.held.len() > 0 {
                source.confirmable += u64::from(fate == ClaimFate::Confirmable) * cell.len() as u64;
                self.overruled += known.cell.overruled;
            }
            source.changes_source |= known.statement.names_other_source
                || cell
                    .iter()
                    .any(|it| it.origin.source != known.stored.source);
        }
    }

    /// Notes a cell that the file lacks. Returns whether it counts as dropped.
    fn drop_cell(
        &mut self,
        agent: AgentId,
        cell: ClaimCell<'_>,
        claims: u64,
    ) -> Result<bool, CommandFailure> {
        let Some(source) = self.sources.get_mut(&agent) else {
            return Ok(false);
        };
        let has_predicate = source.extent.predicates.contains(cell.predicate);
        let is_in_extent = has_predicate && source.extent.periods.contains(cell.period);
        if is_in_extent {
            push_key(&mut source.lacking, cell);
        }
        if claims == 0 {
            return Ok(false);
        }
        if !is_in_extent && self.prune != Some(PruneScope::All) {
            let lacked = if has_predicate {
                cell.period
            } else {
                cell.predicate
            };
            self.summary.leave_untouched(lacked);
            return Ok(false);
        }
        self.dropped_cells += 1;
        self.summary.claims += claims;
        if self.prune.is_some() {
            self.dropped.push(agent, cell)?;
        }
        Ok(true)
    }
}

impl ComparedSource {
    fn of(extent: SourceExtent) -> Self {
        Self {
            extent,
            confirmable: 0,
            changes_source: false,
            lacking: Vec::new(),
            changed: Vec::new(),
        }
    }
}

fn push_key(keys: &mut Vec<CellKey>, cell: ClaimCell<'_>) {
    if keys.len() <= Edition::EXCEPTIONS_MAX {
        keys.push(cell.key());
    }
}

/// Classifies the claims of one cell against the stored cell, ignoring the question's other cells.
fn fate_of(claims: &[FileEntry<'_>], known: KnownCell<'_>) -> ClaimFate {
    let origin = claims.first().map(|it| it.origin);
    let origin = origin.filter(|first| claims.iter().all(|it| it.origin == *first));
    let digest = ContentDigest::of_set(&mut Vec::from_iter(claims.iter().map(|it| it.digest)));
    origin.map_or(ClaimFate::Changed, |it| known.stored.fate_of(digest, it))
}

/// Whether a question's claims must be sent all together or not at all. This holds if their periods
/// overlap or one is unnamed, since a new claim could then replace those of another period.
fn are_tied(claims: &[FileEntry<'_>]) -> bool {
    let mut spans = Vec::from_iter(claims.iter().map(|it| (it.from_ms, it.to_ms, it.period)));
    spans.sort_unstable();
    spans.dedup();
    let overlap = |[(_, end, _), (begin, ..)]: &[(i64, i64, &str); 2]| end > begin;
    claims.iter().any(|it| it.period.is_empty()) || spans.array_windows().any(overlap)
}
