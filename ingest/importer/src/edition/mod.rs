//! Finds the claims that a new file from known sources repeats, changes and drops.
//!
//! A **cell** holds a source's claims on a question for one named period, or for none. The file's
//! claims are held back and sorted on disk, so memory use stays flat. `comparison` then checks them
//! against the node's digests, and only the cells that differ are signed.

mod comparison;
mod dropped;
mod early_pages;
mod held;

pub(super) use comparison::{ComparedFile, ListingEnd};
pub(super) use dropped::{DroppedCells, DroppedSummary};
pub(super) use held::{HeldClaim, HeldClaims};

use super::sign::ReadClaim;
use super::stated_questions::no_temporary_file;
use early_pages::{EarlyPages, ListTerms};
use model::editions::{ClaimArchive, ClaimOrigin, ContentDigest, cell_of};
use model::record::{Edition, Predicate, Subject};
use model::{AgentId, RecordId, Timestamp, ValidTime};
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;
use terminal::sorter::EntrySorter;

/// How many predicates and periods of a source are remembered. Further ones are never pruned.
const NAMES_MAX: usize = 100_000;
/// Fetching one page of stored statements costs about as much as sending this many claims.
const CLAIMS_FOR_A_PAGE: u64 = 1_000;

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

/// Collects a file's claims from previously known sources, for comparison with the node.
#[derive(Debug, Default)]
pub(super) struct FileEdition {
    /// Whether claims are buffered until the file has been compared with the stored claims. If not,
    /// they are sent at once.
    pub(super) holds_back: bool,
    /// The client for prefetching the statement list; `None` once that has started or is ruled out.
    client: Option<NodeClient>,
    early: Option<EarlyPages>,
    entries: EntrySorter,
    held: HeldClaims,
    sources: BTreeMap<AgentId, SourceExtent>,
    /// The common prefix of all subjects.
    prefix: Option<String>,
    claims: u64,
}

/// The predicates and periods that one source covers in the file.
#[derive(Debug, Default)]
struct SourceExtent {
    predicates: BTreeSet<Predicate>,
    periods: BTreeSet<String>,
    /// The origin shared by all of the source's claims; `None` if they differ or `NAMES_MAX` was
    /// reached.
    origin: Option<ClaimOrigin>,
}

/// The sort entry for one claim of the file. The first four fields are the sort key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FileEntry<'a> {
    subject: &'a str,
    agent: AgentId,
    predicate: &'a str,
    period: &'a str,
    /// The claim's index in `HeldClaims`.
    number: usize,
    digest: ContentDigest,
    /// Start of the claim's validity, in milliseconds; `to_ms` is the end.
    from_ms: i64,
    to_ms: i64,
    origin: ClaimOrigin,
}

/// The fields of a [`FileEntry`] that are not part of its sort key.
type PackedEntry = (usize, [u8; 16], i64, i64, Option<u64>, Option<[u8; 32]>);

impl FileEdition {
    /// Buffers all further claims until they are compared with the node behind `client`.
    pub(super) fn hold_back(&mut self, client: &NodeClient) {
        self.holds_back = true;
        self.client = Some(client.clone());
    }

    /// Extends the comparison to all subjects under `prefix`, and to `silent_sources`, which have
    /// no claims in this file.
    pub(super) fn widen(&mut self, prefix: &str, silent_sources: Vec<AgentId>) {
        self.prefix = Some(prefix.to_owned());
        let silent = silent_sources
            .into_iter()
            .map(|agent| (agent, SourceExtent::default()));
        self.sources.extend(silent);
    }

    /// Cancels the prefetch of stored statements when the input has an already signed record. That
    /// record is sent at once, so prefetched pages could miss it.
    pub(super) fn note_envelope(&mut self) {
        (self.client, self.early) = (None, None);
    }

    /// Records a line's claim for the comparison, and buffers it if `holds_back` is set.
    pub(super) fn note(
        &mut self,
        line: u64,
        agent: AgentId,
        read: &ReadClaim,
    ) -> Result<(), CommandFailure> {
        let claim = &read.assertion;
        let archive = ClaimArchive::of(claim);
        let archived = archive.claim();
        let cell = cell_of(archived);
        let origin = ClaimOrigin {
            date: read.is_dated.then_some(claim.timestamp),
            source: claim.source_hash,
        };
        let extent = self.sources.entry(agent).or_insert_with(|| SourceExtent {
            predicates: BTreeSet::new(),
            periods: BTreeSet::new(),
            origin: Some(origin),
        });
        let has_room = extent.predicates.len() + extent.periods.len() < NAMES_MAX;
        extent.origin.take_if(|it| *it != origin || !has_room);
        if has_room && !extent.predicates.contains(cell.predicate) {
            extent.predicates.insert(claim.predicate.clone());
        }
        if has_room && !extent.periods.contains(cell.period) {
            extent.periods.insert(cell.period.to_owned());
        }
        narrow_prefix(&mut self.prefix, cell.subject);
        let entry = FileEntry {
            subject: cell.subject,
            agent,
            predicate: cell.predicate,
            period: cell.period,
            number: self.held.len(),
            digest: ContentDigest::of(archived),
            from_ms: claim.validity.from().map_or(i64::MIN, ValidTime::ms),
            to_ms: claim.validity.to().map_or(i64::MAX, ValidTime::ms),
            origin,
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
                Some(client) => self.early = EarlyPages::begin(client, self.list_terms()),
                None => self.early.iter().for_each(EarlyPages::permit_page),
            }
        }
        Ok(())
    }

    fn subject_prefix(&self) -> Option<Subject> {
        Subject::new(self.prefix.as_ref()?).ok()
    }

    /// Builds the parameters of the statement list that covers the claims read so far.
    fn list_terms(&self) -> ListTerms {
        let only = (self.sources.keys().next()).filter(|_| self.sources.len() == 1);
        let prefix = self.subject_prefix().map(|it| ("prefix", it.to_string()));
        Vec::from_iter(
            prefix
                .into_iter()
                .chain(only.map(|it| ("agent", it.to_string()))),
        )
    }
}

impl<'a> FileEntry<'a> {
    fn packed(&self) -> Vec<u8> {
        // Subjects and predicates cannot contain a zero byte; the period is length-prefixed.
        let mut entry = Vec::with_capacity(128 + self.subject.len() + self.predicate.len());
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
        let rest: PackedEntry = (
            self.number,
            self.digest.0,
            self.from_ms,
            self.to_ms,
            self.origin.date.map(Timestamp::ms),
            self.origin.source.map(|id| id.0),
        );
        postcard::to_extend(&rest, entry)
            .unwrap_or_else(|error| unreachable!("it is plain values: {error}"))
    }

    fn parse(entry: &'a [u8]) -> Option<Self> {
        let (subject, rest) = until_zero(entry)?;
        let (agent, rest) = rest.split_first_chunk()?;
        let (predicate, rest) = until_zero(rest)?;
        let (length, rest) = rest.split_first_chunk()?;
        let (period, rest) = rest.split_at_checked(u64::from_be_bytes(*length).try_into().ok()?)?;
        let (number, digest, from_ms, to_ms, date, source): PackedEntry =
            postcard::from_bytes(rest).ok()?;
        Some(Self {
            subject,
            agent: AgentId(*agent),
            predicate,
            period: str::from_utf8(period).ok()?,
            number,
            digest: ContentDigest(digest),
            from_ms,
            to_ms,
            origin: ClaimOrigin {
                date: date.and_then(Timestamp::from_ms),
                source: source.map(RecordId),
            },
        })
    }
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
