//! Makes a file the next edition of its sources' tables.
//!
//! A **cell** holds a source's claims on a question for one named period, or for none. The claims
//! of known sources are held back and sorted on disk. `comparison` checks them against the node's
//! digests, `cells` decides which must be signed, and `closing` writes down what else the file has.

mod cells;
mod changed;
mod closing;
mod comparison;
mod dropped;
mod early_pages;
mod extent;
mod held;
mod naming;

pub(super) use changed::ChangedCell;
pub(super) use closing::ClosingTerms;
pub(super) use comparison::{ComparedFile, ListingEnd};
pub(super) use dropped::DroppedSummary;
pub(super) use held::{HeldClaim, HeldClaims, HeldFate};

use super::shares::ImportShares;
use super::sign::ReadClaim;
use super::temporary::no_temporary_file;
use api_types::answer::{ErasedFiles, StatementList, TableHead};
use common::failure::CommandFailure;
use common::progress::SharedProgress;
use common::sorter::EntrySorter;
use common::text::{harmless, shell_word};
use early_pages::{EarlyPages, ListTerms};
use extent::SourceExtent;
use model::editions::{ClaimArchive, ClaimOrigin, ContentDigest, ValueKey, cell_of};
use model::lens::ClaimValue;
use model::record::{ClaimCell, Edition, Subject};
use model::{AgentId, RecordId, Timestamp, ValidTime};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::NodeClient;

/// Fetching one page of stored statements costs about as much as sending this many claims.
const CLAIMS_FOR_A_PAGE: u64 = 1_000;
/// Maximum characters of a value that a dry run shows.
const VALUE_LETTERS: usize = 60;

/// Which earlier claims `--prune` retracts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum PruneScope {
    // Only claims on predicates and periods in the file: a source may publish several tables.
    #[expect(missing_docs, reason = "clap would list it in the help")]
    Cells,
    // Claims on other predicates and periods too.
    #[expect(missing_docs, reason = "clap would list it in the help")]
    All,
}

/// Which erased data `--allow-erased` lets an import store again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum ErasedScope {
    // The file of an erased import, or the next edition of its table.
    #[expect(missing_docs, reason = "clap would list it in the help")]
    Import,
    // Erased subjects and values too.
    #[expect(missing_docs, reason = "clap would list it in the help")]
    All,
}

/// The flags of an import that bear on its edition.
#[derive(Clone, Debug, Default)]
pub(super) struct EditionOptions {
    /// The name of the table, if the user gave one.
    pub table: Option<String>,
    pub prune: Option<PruneScope>,
    pub add: bool,
    /// Whether the user has named a column with the date of each row.
    pub has_date_column: bool,
    pub whole: bool,
    pub dry_run: bool,
    /// Whether the file is part of a merge, which decides the table and its prefix.
    pub is_merged: bool,
    pub allow_erased: Option<ErasedScope>,
    /// Whether the cluster takes editions that list the cells which they replace.
    pub lists_replaced: bool,
}

/// Collects a file's claims, for comparison with the node.
#[derive(Debug, Default)]
pub(super) struct FileEdition {
    options: EditionOptions,
    /// Whether claims are buffered until the file has been compared with the stored claims. If not,
    /// they are sent at once.
    holds_back: bool,
    /// The client for prefetching the statement list; `None` once that has started or is ruled out.
    client: Option<NodeClient>,
    progress: Option<SharedProgress>,
    early: Option<EarlyPages>,
    entries: EntrySorter,
    held: HeldClaims,
    /// The extent of each source, by identity.
    sources: BTreeMap<AgentId, SourceExtent>,
    /// The common prefix of all subjects.
    prefix: Option<String>,
    /// Number of claims to compare.
    claims: u64,
    /// Whether the file may be a series: its rows have dates of their own.
    has_row_dates: bool,
}

/// The sort entry for one claim of the file. The first four fields are the sort key.
#[derive(Clone, Copy, Debug)]
struct FileEntry<'a> {
    subject: &'a str,
    agent: AgentId,
    predicate: &'a str,
    period: &'a str,
    facts: EntryFacts<'a>,
}

/// The fields of a [`FileEntry`] that are not part of its sort key.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct EntryFacts<'a> {
    /// The claim's index in `HeldClaims`.
    number: usize,
    digest: [u8; 16],
    value_key: [u8; 6],
    /// The start of the value; empty unless this is a dry run.
    value: &'a str,
    /// Start of the claim's validity, in milliseconds; `to_ms` is the end.
    from_ms: i64,
    to_ms: i64,
    date_ms: Option<u64>,
    source: Option<[u8; 32]>,
    /// Whether a curator has overruled a stored claim of the cell; set by the comparison.
    is_overruled: bool,
    /// Whether this stands for no claim, but for a stored cell that the file lacks.
    is_dropped: bool,
}

impl FileEdition {
    /// Begins an edition whose claims are buffered until they are compared with the node behind
    /// `client`.
    pub(super) fn new(
        client: &NodeClient,
        options: EditionOptions,
        progress: &SharedProgress,
    ) -> Self {
        Self {
            progress: Some(SharedProgress::clone(progress)),
            options,
            holds_back: true,
            client: Some(client.clone()),
            ..Self::default()
        }
    }

    /// Whether the user wants unchanged claims signed again.
    pub(super) fn is_whole(&self) -> bool {
        self.options.whole
    }

    /// Whether the user has said that the input is an edition, so that it will end.
    pub(super) fn needs_end(&self) -> bool {
        self.options.prune.is_some() || self.options.table.is_some()
    }

    /// Stops buffering claims, and returns those that were buffered; `None` if there are none.
    pub(super) fn release(&mut self) -> Option<HeldClaims> {
        (self.held.len() > 0).then(|| {
            self.holds_back = false;
            self.cancel_prefetch();
            std::mem::take(&mut self.held)
        })
    }

    /// Extends the comparison to all subjects under `prefix`, and to `silent_sources`, which have
    /// no claims in this file.
    pub(super) fn widen(&mut self, prefix: &str, silent_sources: Vec<AgentId>) {
        self.prefix = Some(prefix.to_owned());
        for identity in silent_sources {
            self.sources.entry(identity).or_default().is_compared = true;
        }
    }

    /// Cancels the prefetch of stored statements. Its pages could miss records that are sent now.
    pub(super) fn cancel_prefetch(&mut self) {
        (self.client, self.early) = (None, None);
    }

    /// Warns once that `--add` does not continue a series. The user may have meant a list.
    fn note_row_dates(&mut self) {
        let is_known = std::mem::replace(&mut self.has_row_dates, true);
        if let Some(progress) = (self.progress.as_ref()).filter(|_| self.options.add && !is_known) {
            progress.warn(
                "with --add, the values of one question become a list, whatever their dates. The \
                 next rows of a series need no --add",
            );
        }
    }

    /// Records a line's claim. Returns whether it is buffered, which needs `is_compared`.
    pub(super) fn note(
        &mut self,
        line: u64,
        identity: AgentId,
        read: &ReadClaim,
        is_compared: bool,
        shares: &ImportShares,
    ) -> Result<bool, CommandFailure> {
        // The claims of a new key are sent at once, so its file must be refused before the first.
        if !self.sources.contains_key(&identity)
            && shares.get(identity).is_some_and(|it| it.may_repeat_erased)
        {
            self.must_allow("an import whose source may have had this name")?;
        }
        let claim = &read.assertion;
        let archive = ClaimArchive::of(claim);
        let cell = cell_of(archive.claim());
        let mut entry = FileEntry::of(identity, cell);
        entry.facts.digest = ContentDigest::of(archive.claim()).0;
        entry.facts.date_ms = read.is_dated.then_some(claim.timestamp.ms());
        entry.facts.source = claim.source_hash.map(|id| id.0);
        let extent = self.sources.entry(identity).or_default();
        extent.add(&entry, &claim.predicate);
        extent.is_compared |= is_compared;
        if extent.has_other_dates || self.options.has_date_column {
            self.note_row_dates();
        }
        narrow_prefix(&mut self.prefix, cell.subject);
        if !is_compared {
            return Ok(false);
        }
        let value = ClaimValue::from(&claim.object);
        let shown = self.options.dry_run.then(|| value.typed());
        let shown = String::from_iter(shown.iter().flat_map(|it| it.chars().take(VALUE_LETTERS)));
        entry.facts = EntryFacts {
            number: self.held.len(),
            value_key: ValueKey::of(value).0,
            value: &shown,
            from_ms: claim.validity.from().map_or(i64::MIN, ValidTime::ms),
            to_ms: claim.validity.to().map_or(i64::MAX, ValidTime::ms),
            ..entry.facts
        };
        self.claims += 1;
        self.entries
            .push(entry.packed())
            .map_err(no_temporary_file)?;
        if self.holds_back {
            (self.held.push(line, read, &archive)).map_err(no_temporary_file)?;
        }
        if self.claims.is_multiple_of(CLAIMS_FOR_A_PAGE) {
            match self.client.take() {
                Some(client) => self.early = EarlyPages::begin(client, self.list_terms(shares)),
                None => self.early.iter().for_each(EarlyPages::permit_page),
            }
        }
        Ok(self.holds_back)
    }

    /// The table of which the file is an edition: the one that the user named, or else the stored
    /// table that is most like the file, or else a new one.
    fn table(&self, shares: &ImportShares) -> String {
        let prefix = self.prefix.as_deref().unwrap_or_default();
        let alike = self.sources.iter().flat_map(|(identity, extent)| {
            let heads = shares.get(*identity).into_iter().flat_map(|it| &it.tables);
            heads.map(move |head| (extent.overlap(head, prefix), head.table.as_str()))
        });
        let sources = Vec::from_iter(self.sources.keys().copied());
        if let Some(named) = &self.options.table {
            return shares.stored_name(named, &sources).to_owned();
        }
        let new = shares.stored_name(shares.new_table(), &sources);
        // Of equals, the last one wins, and that must be the table with the latest edition.
        let alike = alike.filter(|(overlap, _)| *overlap > 0).rev();
        let letters = |name: &str| String::from_iter(name.chars().filter(|it| it.is_alphabetic()));
        let is_in_name = |name: &str| letters(new).contains(&letters(name));
        let best = alike.max_by_key(|(overlap, name)| (*name == new, *overlap, is_in_name(name)));
        best.map_or(new, |(_, name)| name).to_owned()
    }

    /// Refuses a file that may have the values of an erased import.
    fn must_not_repeat_erased(
        &self,
        table: &str,
        shares: &ImportShares,
    ) -> Result<(), CommandFailure> {
        // A file with a new name may be an edition of any table.
        let is_guessed = self.options.table.is_none() && table != shares.new_table();
        // A source that has left a merge has no claims in the file, which only prunes its rows.
        let mut stating = self.sources.iter().filter(|(_, it)| it.origin.is_some());
        let reason = stating.find_map(|(identity, extent)| {
            let erased @ ErasedFiles { tables, contents } = &shares.get(*identity)?.erased;
            let own = extent.contents().to_string();
            if contents.iter().any(|it| own.starts_with(it)) {
                return Some("an import with the same contents".to_owned());
            }
            let own = erased.has_table(table).then_some(table);
            let other = tables.first().filter(|_| is_guessed).map(String::as_str);
            Some(format!("an import of the table {}", own.or(other)?))
        });
        reason.map_or(Ok(()), |it| self.must_allow(&it))
    }

    /// Refuses the file, since `what` is erased, unless the user has allowed that.
    fn must_allow(&self, what: &str) -> Result<(), CommandFailure> {
        match self.options.allow_erased {
            Some(_) => Ok(()),
            None => Err(erased_import(what)),
        }
    }

    /// Extends the comparison to all subjects of the table, if the user has named it. A file whose
    /// table is only guessed may be one part of it, so a pruning import just points to the rest.
    fn cover_table(&mut self, table: &str, shares: &ImportShares) {
        let Some(prefix) = self.prefix.as_deref().filter(|_| !self.options.is_merged) else {
            return;
        };
        let heads = (self.sources.keys()).filter_map(|it| shares.get(*it)?.head(table));
        let earlier = heads.flat_map(|it| it.prefixes.iter().chain([&it.widest_prefix]));
        let earlier = BTreeSet::from_iter(earlier.map(String::as_str));
        let widest = earlier.iter().copied().find(|it| {
            let is_separated = it.is_empty() || it.ends_with(Edition::SEPARATORS);
            is_separated && it.len() < prefix.len() && prefix.starts_with(it)
        });
        let covered = widest.unwrap_or(prefix);
        let warning = match widest {
            Some(_) if self.options.table.is_none() => Some(format!(
                "the file has only subjects under {prefix}, so nothing else is pruned, although \
                 earlier editions of the table had other subjects. If the file is the whole table, \
                 add --edition-of {}",
                shell_word(table)
            )),
            _ => (earlier.iter().find(|it| !it.starts_with(covered))).map(|other| {
                format!(
                    "only subjects under {covered} are pruned, although the table's last edition \
                     had others, under {other}. If those rows must go, undo their imports"
                )
            }),
        };
        if let Some((progress, warning)) = self.progress.as_ref().zip(warning)
            && self.options.prune.is_some()
        {
            progress.warn(&harmless(&warning));
        }
        if self.options.table.is_some() {
            self.prefix = Some(covered.to_owned());
        }
    }

    /// Builds the parameters of the statement list that covers the claims read so far.
    fn list_terms(&self, shares: &ImportShares) -> ListTerms {
        let compared = self.sources.iter().filter(|(_, it)| it.is_compared);
        let compared = Vec::from_iter(compared.map(|(identity, _)| identity.to_string()));
        let authors = match compared.len() {
            1 => Some("agent"),
            // Nodes that take no editions may not know this parameter.
            2..=StatementList::AGENTS_MAX if shares.takes_editions => Some("agents"),
            _ => None,
        };
        let prefix = self.prefix.as_ref().and_then(|it| Subject::new(it).ok());
        let terms = [
            prefix.map(|it| ("prefix", it.to_string())),
            authors.map(|name| (name, compared.join(","))),
            shares.takes_editions.then(|| {
                let hash = TableHead::name_hash(&self.table(shares));
                ("table", hash.to_string())
            }),
        ];
        terms.into_iter().flatten().collect()
    }
}

impl<'a> FileEntry<'a> {
    fn of(agent: AgentId, cell: ClaimCell<'a>) -> Self {
        Self {
            subject: cell.subject,
            agent,
            predicate: cell.predicate,
            period: cell.period,
            facts: EntryFacts::default(),
        }
    }

    fn cell(&self) -> ClaimCell<'a> {
        ClaimCell {
            subject: self.subject,
            predicate: self.predicate,
            period: self.period,
        }
    }

    fn origin(&self) -> ClaimOrigin {
        ClaimOrigin {
            date: self.facts.date_ms.and_then(Timestamp::from_ms),
            source: self.facts.source.map(RecordId),
        }
    }

    fn is_on_the_question_of(&self, other: &FileEntry<'_>) -> bool {
        self.subject == other.subject
            && self.agent == other.agent
            && self.predicate == other.predicate
    }

    fn packed(&self) -> Vec<u8> {
        // Subjects and predicates cannot contain a zero byte; the period is length-prefixed.
        let mut entry = Vec::with_capacity(144 + self.subject.len() + self.predicate.len());
        for part in [
            self.subject.as_bytes(),
            &[0],
            self.agent.as_ref(),
            self.predicate.as_bytes(),
            &[0],
            &(self.period.len() as u64).to_be_bytes(),
            self.period.as_bytes(),
        ] {
            entry.extend_from_slice(part);
        }
        postcard::to_extend(&self.facts, entry)
            .unwrap_or_else(|error| unreachable!("it is plain values: {error}"))
    }

    fn parse(entry: &'a [u8]) -> Option<Self> {
        let (subject, rest) = until_zero(entry)?;
        let (agent, rest) = rest.split_first_chunk()?;
        let (predicate, rest) = until_zero(rest)?;
        let (length, rest) = rest.split_first_chunk()?;
        let (period, rest) = rest.split_at_checked(u64::from_be_bytes(*length).try_into().ok()?)?;
        Some(Self {
            subject,
            agent: AgentId(*agent),
            predicate,
            period: str::from_utf8(period).ok()?,
            facts: postcard::from_bytes(rest).ok()?,
        })
    }
}

/// The refusal of a file that may have the data of `what`, an erased import.
pub fn erased_import(what: &str) -> CommandFailure {
    CommandFailure::Refused(harmless(&format!(
        "an operator has erased {what}: make sure that this file does not have the erased data, \
         and add --allow-erased=import"
    )))
}

/// Splits `bytes` at the first zero byte into the text before it and the remainder.
fn until_zero(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let mut parts = bytes.splitn(2, |byte| *byte == 0);
    Some((str::from_utf8(parts.next()?).ok()?, parts.next()?))
}

/// Shortens `prefix` to the part it shares with `subject`, ending at a separator. If `prefix` is
/// `None`, starts from `subject`.
pub(super) fn narrow_prefix(prefix: &mut Option<String>, subject: &str) {
    if prefix.as_ref().is_some_and(|it| subject.starts_with(it)) {
        return;
    }
    let prefix = prefix.get_or_insert_with(|| subject.to_owned());
    let pairs = prefix.char_indices().zip(subject.chars());
    let same = pairs.take_while(|((_, one), other)| one == other);
    let separators = same.filter(|(_, letter)| Edition::SEPARATORS.contains(letter));
    let end = separators.last().map_or(0, |((at, _), _)| at + 1);
    prefix.truncate(end);
}

#[test]
fn the_prefix_of_a_file_ends_at_a_separator() {
    for (subjects, expected) in [
        (["geo://eu/DE", "geo://eu/DK"], "geo://eu/"),
        (["geo://eu/DE", "geo://eu/DE"], "geo://eu/"),
        (["geo://eu/", "geo://éa/JP"], "geo://"),
        (["Denmark", "Delft"], ""),
    ] {
        let mut prefix = None;
        for subject in subjects {
            narrow_prefix(&mut prefix, subject);
        }
        assert_eq!(prefix.unwrap(), expected);
    }
}
