//! Compares the sorted claims of a file with the statements that a node lists, subject by subject.

use super::cells::{CellVerdict, Keeping, KnownCell};
use super::changed::ChangedCells;
use super::dropped::DroppedSummary;
use super::early_pages::{FetchedPages, ListTerms};
use super::extent::SourceExtent;
use super::held::{HeldClaims, HeldFate};
use super::{CLAIMS_FOR_A_PAGE, EditionOptions, FileEdition, FileEntry, PruneScope, until_zero};
use crate::known_claims::ask_each;
use crate::report::SHOWN_MAX;
use crate::shares::{ImportShares, overtaken};
use crate::temporary::{damaged_temporary_file, no_temporary_file};
use api_types::answer::{ListedCell, ListedStatement, StatementList, TableMeta};
use common::failure::CommandFailure;
use common::failure::refuse_damaged;
use common::sorter::SortedEntries;
use common::text::harmless;
use host::stop::StopRequest;
use model::editions::{EditionId, ValueKey};
use model::record::{CellKey, ClaimCell, EditionDating};
use model::{AgentId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use stemedb_client::{ClientError, NodeClient};

/// Extra pages of stored statements to fetch once fetching has cost as much as resending the file.
/// The file's remaining subjects are then looked up one by one, unless `--prune` is given.
const SPARE_PAGES: u64 = 5;
/// Number of subjects that are looked up at once.
const SUBJECTS_AT_ONCE: usize = 256;

/// The result of comparing a file with the node's stored claims.
#[derive(Debug)]
pub(crate) struct ComparedFile {
    pub(crate) held: HeldClaims,
    pub(crate) end: ListingEnd,
    /// The cells whose stored claims must be fetched.
    pub(crate) changed: ChangedCells,
    pub(crate) summary: DroppedSummary,
    /// Number of the file's claims that a curator has overruled.
    pub(crate) overruled: u64,
    /// Number of stored values that the file replaces; 0 if the cluster has no editions.
    pub(crate) replaced: u64,
    pub(super) options: EditionOptions,
    pub(super) table: String,
    /// The prefix of the subjects that were compared.
    pub(crate) prefix: String,
    pub(super) sources: BTreeMap<AgentId, ComparedSource>,
    /// Whether all pages of the node's list were complete and up to date.
    pub(super) is_current: bool,
    /// Number of the file's cells on questions that their source had answered before.
    pub(super) repeated_cells: u64,
    /// Number of those that another table stated last.
    pub(super) foreign_cells: u64,
    pub(super) dropped_cells: u64,
    pub(super) takes_editions: bool,
}

/// Why the import stopped reading the node's list of stored statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListingEnd {
    Whole,
    /// Stopped at the page limit: the node has too many other claims under the file's prefix.
    TooLong,
    /// Stopped early, since the remaining pages are not needed.
    Left,
    /// The access key is write-only, or the node runs a release without the list.
    Refused,
}

/// One source's cells, sorted by what its edition says about them. A key takes 8 bytes.
#[derive(Debug)]
pub(super) struct ComparedSource {
    pub extent: SourceExtent,
    keeping: Keeping,
    /// Whether the edition must list the cells that it prunes, since other tables have cells in its
    /// scope.
    pub spares_other_tables: bool,
    /// The table's latest edition.
    pub follows: Option<EditionId>,
    /// Whether `follows` comes from the node's list, which the comparison rests on.
    is_listed: bool,
    /// The latest timestamp of the source's claims that name no edition.
    pub loose_until: Option<Timestamp>,
    /// Whether a kept claim gets a new date or source.
    pub confirms: bool,
    /// Whether a kept claim cites a different source record than the file does.
    pub changes_source: bool,
    /// The unchanged cells that the table has.
    pub unchanged: Vec<CellKey>,
    /// The unchanged cells that the table has lacked.
    pub returning: Vec<CellKey>,
    /// The table's cells in which the file has new claims.
    pub changed: Vec<CellKey>,
    /// The cells of any table in which the file's claims replace stored ones.
    pub replaced: Vec<CellKey>,
    /// Those of `replaced` in which the node has left out a claim of the file.
    pub left_out: Vec<CellKey>,
    /// The table's cells within `extent` that the file lacks.
    pub lacking: Vec<CellKey>,
    /// The cells with claims that `--prune` drops.
    pub dropped: Vec<CellKey>,
    /// The cells in which a curator has overruled all of the file's claims, and those without a
    /// period whose questions the file answers by periods.
    pub emptied: Vec<CellKey>,
}

/// Why a page of the node's stored statements could not be read.
enum ListingFailure {
    Node(ClientError),
    File(io::Error),
}

/// A subject's stored cells not yet matched in the file, keyed by author, predicate and period.
type KnownCells<'a> = BTreeMap<(AgentId, &'a str, &'a str), KnownCell<'a>>;

/// A subject of the file, with its packed entries.
struct SubjectEntries {
    subject: String,
    packed: Vec<Vec<u8>>,
}

impl FileEdition {
    /// Compares the file with the statements that the node lists under its prefix.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses or does not respond.
    pub(crate) fn compare(
        mut self,
        client: &NodeClient,
        shares: &ImportShares,
        stop: &StopRequest,
    ) -> Result<ComparedFile, CommandFailure> {
        let table = self.table(shares);
        self.must_not_repeat_erased(&table, shares)?;
        self.cover_table(&table, shares);
        let terms = self.list_terms(shares);
        let early = self.early.and_then(|early| early.end(&terms));
        let is_needed = self.sources.values().any(|it| it.is_compared);
        let source = |(identity, extent): (AgentId, SourceExtent)| {
            let head = shares.get(identity).and_then(|it| it.head(&table));
            let keeping = match extent.dating() {
                _ if !shares.takes_editions => Keeping::WithoutEdition,
                _ if self.options.add => Keeping::Adding {
                    is_repeated: head.is_some_and(|it| extent.repeats(it, &self.options)),
                },
                EditionDating::Dated(_) if !self.options.whole => Keeping::AtNewDate,
                dating @ (EditionDating::Dated(_)
                | EditionDating::Undated
                | EditionDating::PerClaim) => Keeping::AsSigned(dating),
            };
            let follows = head.and_then(|it| EditionId::parse(&it.edition));
            let heads = shares.get(identity).into_iter().flat_map(|it| &it.tables);
            let mut others = heads
                .filter(|it| it.table != table)
                .map(|it| &it.widest_prefix);
            let own = self.prefix.as_deref().unwrap_or_default();
            let has_other_tables = others.any(|it| it.starts_with(own) || own.starts_with(it));
            let source = ComparedSource {
                spares_other_tables: self.options.is_merged && has_other_tables,
                ..ComparedSource::of(extent, keeping, follows)
            };
            (identity, source)
        };
        let sources = self.sources.into_iter().map(source).collect();
        let mut compared = ComparedFile {
            held: self.held,
            end: ListingEnd::Left,
            changed: ChangedCells::default(),
            summary: DroppedSummary::default(),
            overruled: 0,
            replaced: 0,
            options: self.options,
            table,
            prefix: self.prefix.unwrap_or_default(),
            sources,
            is_current: true,
            repeated_cells: 0,
            foreign_cells: 0,
            dropped_cells: 0,
            takes_editions: shares.takes_editions,
        };
        if !is_needed {
            compared.start_table_if_unrelated(shares);
            return Ok(compared);
        }
        let mut entries = self.entries.sorted().map_err(no_temporary_file)?;
        let pages_max = SPARE_PAGES + self.claims / CLAIMS_FOR_A_PAGE;
        compared.end = std::thread::scope(|scope| {
            let (queue, pages) = sync_channel(2);
            let terms = terms.clone();
            scope.spawn(move || list_pages(client, terms, early, &queue));
            let pages = pages.into_iter().take_while(|_| !stop.is_asked());
            compared.walk(&mut entries, pages, pages_max)
        })?;
        match compared.end {
            ListingEnd::Whole => compared.compare_until(&mut entries, None)?,
            ListingEnd::TooLong => {
                while entries.peek().is_some() && !stop.is_asked() {
                    compared.look_up_next(&mut entries, client, &terms)?;
                }
            }
            ListingEnd::Refused => compared.recognise(&mut entries, shares)?,
            ListingEnd::Left => {}
        }
        compared.start_table_if_unrelated(shares);
        if let Some((progress, doubt)) = self.progress.zip(compared.doubt_about_name(shares)) {
            progress.warn(&harmless(&doubt));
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

/// Fetches the page of the list that has `subject`.
fn list_subject(
    client: &NodeClient,
    terms: &ListTerms,
    subject: &str,
) -> Result<Option<StatementList>, CommandFailure> {
    // Nodes that know no tables can select only by prefix. The subject itself then comes first.
    let knows_tables = terms.iter().any(|(name, _)| *name == "table");
    let mut terms = terms.clone();
    terms.retain(|(name, _)| *name != "prefix");
    terms.push((
        if knows_tables { "subject" } else { "prefix" },
        subject.to_owned(),
    ));
    let mut last = None;
    for page in client.statements(&terms) {
        if !last.insert(page?).result.statements.is_empty() {
            break;
        }
    }
    Ok(last)
}

impl ComparedFile {
    /// Whether the file overlaps its sources' earlier claims enough to count as a whole edition of
    /// their table, and not as a correction or an addition.
    pub(crate) fn is_new_edition(&self) -> bool {
        let overlaps = self.repeated_cells > 0 && self.dropped_cells <= self.repeated_cells;
        self.options.prune.is_some() || (overlaps && !self.options.add)
    }

    fn walk(
        &mut self,
        entries: &mut SortedEntries,
        pages: impl Iterator<Item = Result<StatementList, ListingFailure>>,
        pages_max: u64,
    ) -> Result<ListingEnd, CommandFailure> {
        let prunes = self.options.prune.is_some();
        for (page, count) in pages.zip(1..) {
            let StatementList { result, meta } = match page {
                Err(ListingFailure::Node(ClientError::Problem {
                    status: 403 | 404, ..
                })) if !prunes => return Ok(ListingEnd::Refused),
                Err(ListingFailure::Node(error)) => return Err(error.into()),
                Err(ListingFailure::File(error)) => return Err(no_temporary_file(error)),
                Ok(page) => page,
            };
            if prunes {
                refuse_damaged(&meta.gaps)?;
            }
            let is_current = self.note_state(&meta);
            let statements = &result.statements;
            for listed in statements.chunk_by(|one, next| one.subject == next.subject) {
                let subject = listed.first().map_or("", |it| it.subject.as_str());
                self.compare_until(entries, Some(subject))?;
                let own = next_subject(entries, |next| next == subject)?;
                let packed = own.map(|it| it.packed).unwrap_or_default();
                self.compare_subject(&packed, listed, is_current)?;
            }
            if meta.cursor.is_none() {
                return Ok(ListingEnd::Whole);
            }
            if entries.peek().is_none() && !self.is_new_edition() {
                break;
            }
            if !prunes && count >= pages_max {
                return Ok(ListingEnd::TooLong);
            }
        }
        Ok(ListingEnd::Left)
    }

    /// Returns whether the statements of a page are up to date.
    fn note_state(&mut self, meta: &TableMeta) -> bool {
        let is_current = !meta.may_be_incomplete && !meta.stale && meta.freshness_ms.is_some();
        self.is_current &= is_current && meta.gaps.is_empty();
        is_current
    }

    /// Handles the file's subjects before `end`, on which the node has no statement.
    fn compare_until(
        &mut self,
        entries: &mut SortedEntries,
        end: Option<&str>,
    ) -> Result<(), CommandFailure> {
        while let Some(own) = next_subject(entries, |next| end.is_none_or(|end| next < end))? {
            self.compare_subject(&own.packed, &[], true)?;
        }
        Ok(())
    }

    /// Compares the file's next subjects, with one request for each.
    fn look_up_next(
        &mut self,
        entries: &mut SortedEntries,
        client: &NodeClient,
        terms: &ListTerms,
    ) -> Result<(), CommandFailure> {
        let subjects = std::iter::from_fn(|| next_subject(entries, |_| true).transpose());
        let subjects: Vec<_> = subjects.take(SUBJECTS_AT_ONCE).collect::<Result<_, _>>()?;
        let pages = ask_each(&subjects, |it| list_subject(client, terms, &it.subject))?;
        for (own, page) in subjects.iter().zip(pages) {
            let is_current = page.as_ref().is_some_and(|it| self.note_state(&it.meta));
            let mut listed = page.map(|it| it.result.statements).unwrap_or_default();
            listed.retain(|it| it.subject == own.subject);
            self.compare_subject(&own.packed, &listed, is_current)?;
        }
        Ok(())
    }

    /// Without the list, a source's claims are known to be stored only if its latest import had
    /// exactly the same.
    fn recognise(
        &mut self,
        entries: &mut SortedEntries,
        shares: &ImportShares,
    ) -> Result<(), CommandFailure> {
        let repeated = self.sources.iter().filter(|(identity, source)| {
            shares.get(**identity).is_some_and(|share| {
                let head = share
                    .head(&self.table)
                    .filter(|it| source.extent.repeats(it, &self.options));
                // The latest import may have left out what is allowed now.
                self.options.allow_erased.is_none()
                    && head.is_some_and(|it| share.latest_import.as_ref() == Some(&it.import))
            })
        });
        let repeated = BTreeSet::from_iter(repeated.map(|(identity, _)| *identity));
        while let Some(packed) = entries.pop().map_err(no_temporary_file)? {
            let entry = FileEntry::parse(&packed).ok_or_else(damaged_temporary_file)?;
            if repeated.contains(&entry.agent) {
                self.held.set_fate(entry.facts.number, HeldFate::Existing);
            }
        }
        Ok(())
    }

    /// Compares the file's claims on one subject with the node's statements on it.
    fn compare_subject(
        &mut self,
        packed: &[Vec<u8>],
        listed: &[ListedStatement],
        is_current: bool,
    ) -> Result<(), CommandFailure> {
        let claims: Option<Vec<_>> = packed.iter().map(|it| FileEntry::parse(it)).collect();
        let claims = claims.ok_or_else(damaged_temporary_file)?;
        let mut known = self.known_cells(listed, is_current)?;
        for question in claims.chunk_by(|one, next| one.is_on_the_question_of(next)) {
            self.compare_question(question, &mut known)?;
        }
        // Agents for which this subject was already counted as dropped.
        let mut counted = BTreeSet::new();
        for ((agent, predicate, period), known) in known {
            let subject = known.statement.subject.as_str();
            let cell = ClaimCell {
                subject,
                predicate,
                period,
            };
            if !self.drop_cell(agent, cell, known)? {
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

    fn known_cells<'a>(
        &mut self,
        listed: &'a [ListedStatement],
        is_current: bool,
    ) -> Result<KnownCells<'a>, CommandFailure> {
        let mut known = KnownCells::new();
        for statement in listed {
            let agent = AgentId::from_hex(&statement.author);
            let source = agent.and_then(|it| self.sources.get_mut(&it));
            let Some((agent, source)) = agent.zip(source.filter(|it| it.extent.is_compared)) else {
                continue;
            };
            let follows = statement.follows.as_deref().and_then(EditionId::parse);
            if std::mem::replace(&mut source.is_listed, true) && follows != source.follows {
                return Err(overtaken());
            }
            source.follows = follows;
            for (cell, mut stored) in statement.stored_cells() {
                let loose_until = cell.loose_until.and_then(Timestamp::from_ms);
                source.loose_until = source.loose_until.max(loose_until);
                stored.digest.take_if(|_| !is_current);
                let key = (agent, cell.predicate.as_str(), cell.period.as_str());
                let cell = KnownCell {
                    statement,
                    cell,
                    stored,
                };
                known.insert(key, cell);
            }
        }
        Ok(known)
    }

    /// Assigns a fate to one source's claims on a question, and removes their cells from `known`.
    fn compare_question<'a>(
        &mut self,
        claims: &[FileEntry<'a>],
        known: &mut KnownCells<'a>,
    ) -> Result<(), CommandFailure> {
        let Some(first) = claims.first() else {
            return Ok(());
        };
        let Some(keeping) = self.sources.get(&first.agent).map(|it| it.keeping) else {
            return Ok(());
        };
        let question = (first.agent, first.predicate);
        let from_here = known.range((first.agent, first.predicate, "")..);
        let mut of_question = from_here.take_while(|(key, _)| (key.0, key.1) == question);
        let first_known = of_question.find(|(_, it)| !it.is_vacated());
        let was_answered = first_known.is_some();
        let is_foreign = first_known.is_some_and(|(_, it)| it.cell.other_table);
        // An addition lends its claims no time, so only a new claim for a period can outrank an
        // undated value or an end.
        let undated = known.get(&(first.agent, first.predicate, ""));
        let may_be_hidden = self.options.add
            && undated.is_some_and(|it| it.cell.claims > 0 || it.cell.loose_until.is_some());
        let cells = claims.chunk_by(|one, next| one.period == next.period);
        let cells = Vec::from_iter(cells.filter_map(|cell| {
            let period = cell.first()?.period;
            let mut known = known.remove(&(first.agent, first.predicate, period));
            if let Some(known) = known
                .as_mut()
                .filter(|_| may_be_hidden && !period.is_empty())
            {
                known.stored.digest = None;
            }
            let verdict = known.map(|it| it.judge(cell, keeping));
            Some((
                cell,
                known,
                verdict.unwrap_or_else(|| CellVerdict::changed(cell)),
            ))
        }));
        self.repeated_cells += if was_answered { cells.len() as u64 } else { 0 };
        self.foreign_cells += if is_foreign { cells.len() as u64 } else { 0 };
        let is_any_signed = cells.iter().any(|(.., verdict)| verdict.signs_any());
        let are_all_signed = !self.takes_editions && is_any_signed && are_tied(claims);
        // The table's answer without a period must stay ended if the claims that replace it go
        // missing. Only an edition with one source record can be withdrawn as those claims can.
        let undated = known
            .get(&(first.agent, first.predicate, ""))
            .map(|it| it.cell);
        let is_of_table = |it: &ListedCell| !it.outside_table && it.loose_until.is_none();
        let replaces = is_any_signed && self.takes_editions && !self.options.add;
        if let Some(source) = self.sources.get_mut(&first.agent)
            && undated.is_some_and(|it| replaces && it.claims > 0 && is_of_table(it))
            && !source.extent.has_other_sources
            && source.extent.dating() != EditionDating::PerClaim
        {
            let cell = first.cell();
            source.emptied.push(ClaimCell { period: "", ..cell }.key());
        }
        for (cell, known, verdict) in cells {
            let verdict = match are_all_signed {
                true => CellVerdict::changed(cell),
                false => verdict,
            };
            self.note_cell(cell, known, &verdict)?;
        }
        Ok(())
    }

    fn note_cell(
        &mut self,
        claims: &[FileEntry<'_>],
        known: Option<KnownCell<'_>>,
        verdict: &CellVerdict,
    ) -> Result<(), CommandFailure> {
        let stored = known.filter(|_| verdict.signs_any());
        let stored = BTreeSet::from_iter(stored.into_iter().flat_map(KnownCell::values));
        for (claim, fate) in claims.iter().zip(&verdict.fates) {
            self.held.set_fate(claim.facts.number, *fate);
            if stored.contains(&ValueKey(claim.facts.value_key)) {
                self.held.note_stored_value(claim.facts.number);
            }
        }
        self.overruled += verdict.overruled;
        let replaces = !verdict.is_kept && !self.options.add;
        let replaced = known
            .filter(|_| replaces)
            .map_or(0, |it| it.replaced_by(claims));
        let is_shown = self.options.dry_run && replaced > 0 && self.replaced < SHOWN_MAX as u64;
        self.replaced += replaced;
        if is_shown || (!self.takes_editions && verdict.signs_any()) {
            for mut claim in claims.iter().copied() {
                claim.facts.is_overruled = known.is_some_and(|it| it.stored.is_overruled);
                self.changed.push(&claim)?;
            }
        }
        let Some((first, known)) = claims.first().zip(known) else {
            return Ok(());
        };
        let Some(source) = self.sources.get_mut(&first.agent) else {
            return Ok(());
        };
        let key = first.cell().key();
        if verdict.is_kept {
            source.confirms |= verdict.fates.contains(&HeldFate::Confirmable);
            source.changes_source |=
                known.statement.names_other_source || first.origin().source != known.stored.source;
            match known.cell.outside_table {
                true => source.returning.push(key),
                false => source.unchanged.push(key),
            }
        } else if verdict.signs_any() {
            let is_new = !verdict.fates.contains(&HeldFate::Extending);
            source.replaced.extend((is_new && replaces).then_some(key));
            source
                .changed
                .extend((is_new && !known.cell.outside_table).then_some(key));
        } else if verdict.fates.len() as u64 > verdict.overruled && replaces {
            // The stored series stays, and a curator has overruled all that the file adds to it.
            source.unchanged.push(key);
        } else if replaces {
            source
                .lacking
                .extend((!known.cell.outside_table).then_some(key));
            source
                .emptied
                .extend((known.cell.claims > 0).then_some(key));
        }
        Ok(())
    }

    /// Notes a cell that the file lacks. Returns whether it counts as dropped.
    fn drop_cell(
        &mut self,
        agent: AgentId,
        cell: ClaimCell<'_>,
        known: KnownCell<'_>,
    ) -> Result<bool, CommandFailure> {
        let Some(source) = self.sources.get_mut(&agent) else {
            return Ok(false);
        };
        let is_in_extent = source.extent.has(cell);
        if is_in_extent && !known.cell.outside_table {
            source.lacking.push(cell.key());
        }
        // A merge retracts no claim of an import.
        let is_spared = self.options.is_merged && source.spares_other_tables;
        if known.cell.claims == 0 || (is_spared && known.cell.outside_table) {
            return Ok(false);
        }
        if known.cell.other_table && self.options.prune != Some(PruneScope::All) {
            // From format version 5 on, a node spares them by itself, also after an undo.
            source.spares_other_tables |= is_in_extent && !self.options.lists_replaced;
            self.summary.of_other_tables += u64::from(is_in_extent);
            return Ok(false);
        }
        if !is_in_extent && self.options.prune != Some(PruneScope::All) {
            let lacked = match source.extent.predicates.contains(cell.predicate) {
                true => cell.period,
                false => cell.predicate,
            };
            self.summary.leave_untouched(lacked);
            return Ok(false);
        }
        self.dropped_cells += 1;
        // Without editions, the replaced claims of the cell need retractions too.
        self.summary.claims += match self.takes_editions {
            true => known.cell.value_keys.len().max(1) as u64,
            false => known.cell.claims,
        };
        if self.options.prune.is_some() {
            source.dropped.push(cell.key());
            // A copy may lack the edition that this one follows, and have an earlier one instead.
            if known.cell.outside_table && (is_in_extent || !known.cell.other_table) {
                source.lacking.push(cell.key());
            }
            if !self.takes_editions && !self.options.dry_run {
                let mut entry = FileEntry::of(agent, cell);
                entry.facts.is_dropped = true;
                self.changed.push(&entry)?;
            }
        }
        Ok(true)
    }
}

impl ComparedSource {
    fn of(extent: SourceExtent, keeping: Keeping, follows: Option<EditionId>) -> Self {
        Self {
            extent,
            keeping,
            spares_other_tables: false,
            follows,
            is_listed: false,
            loose_until: None,
            confirms: false,
            changes_source: false,
            unchanged: Vec::new(),
            returning: Vec::new(),
            changed: Vec::new(),
            replaced: Vec::new(),
            left_out: Vec::new(),
            lacking: Vec::new(),
            dropped: Vec::new(),
            emptied: Vec::new(),
        }
    }
}

/// Takes the entries of the file's next subject, if there is one and it `is_wanted`.
fn next_subject(
    entries: &mut SortedEntries,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Option<SubjectEntries>, CommandFailure> {
    let Some(next) = entries.peek() else {
        return Ok(None);
    };
    let (subject, _) = until_zero(next).ok_or_else(damaged_temporary_file)?;
    if !is_wanted(subject) {
        return Ok(None);
    }
    let subject = subject.to_owned();
    let mut packed = Vec::new();
    while (entries.peek().and_then(until_zero)).is_some_and(|(next, _)| next == subject) {
        packed.extend(entries.pop().map_err(no_temporary_file)?);
    }
    Ok(Some(SubjectEntries { subject, packed }))
}

/// Whether a question's claims must be sent all together where no edition keeps them together. This
/// holds if their periods overlap or one is unnamed, since a new claim could then replace those of
/// another period.
fn are_tied(claims: &[FileEntry<'_>]) -> bool {
    let spans = claims
        .iter()
        .map(|it| (it.facts.from_ms, it.facts.to_ms, it.period));
    let mut spans = Vec::from_iter(spans);
    spans.sort_unstable();
    spans.dedup();
    let overlap = |[(_, end, _), (begin, ..)]: &[(i64, i64, &str); 2]| end > begin;
    claims.iter().any(|it| it.period.is_empty()) || spans.array_windows().any(overlap)
}
