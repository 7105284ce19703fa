//! A file by sources that are known: what it repeats, what it changes, and what it no longer has.
//!
//! A **cell** is what a source says on a question for one named period, or for none. The file's
//! claims are held back and go through a sorter, so memory stays flat. `comparison` then walks them
//! beside the node's digests, and only the cells that differ are signed.

mod comparison;
mod dropped;
mod early_pages;
mod held;

pub(super) use comparison::{ComparedFile, ListingEnd};
pub(super) use dropped::{DroppedCells, DroppedSummary};
pub(super) use held::{ClaimFate, HeldClaim, HeldClaims};

use super::sign::ReadClaim;
use super::stated_questions::no_temporary_file;
use early_pages::{EarlyPages, ListTerms};
use model::editions::{ClaimArchive, ContentDigest, cell_of};
use model::record::{Edition, Predicate, Subject};
use model::{AgentId, RecordId, Timestamp, ValidTime};
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;
use terminal::sorter::EntrySorter;

/// How many predicates and periods of a source are remembered. Further ones are never pruned.
const NAMES_MAX: usize = 100_000;
/// A page of the node's list costs about as much as sending so many claims.
const CLAIMS_FOR_A_PAGE: u64 = 1_000;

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

/// The claims of a file, as far as their sources were known before.
#[derive(Debug, Default)]
pub(super) struct FileEdition {
    /// Whether claims wait for the comparison. If not, they are sent as they come.
    pub(super) holds_back: bool,
    /// Whom to ask for early pages, until that is done.
    client: Option<NodeClient>,
    early: Option<EarlyPages>,
    entries: EntrySorter,
    held: HeldClaims,
    sources: BTreeMap<AgentId, SourceExtent>,
    /// What all subjects begin with.
    prefix: Option<String>,
    claims: u64,
}

/// What a source has in the file.
#[derive(Debug, Default)]
struct SourceExtent {
    predicates: BTreeSet<Predicate>,
    periods: BTreeSet<String>,
    /// That of all its claims, if they have one and the same and all names are remembered.
    origin: Option<ClaimOrigin>,
}

/// The date that the file gives a claim, and the source that it rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ClaimOrigin {
    date: Option<Timestamp>,
    source: Option<RecordId>,
}

/// A claim of the file, as it is sorted: by its first four fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FileEntry<'a> {
    subject: &'a str,
    agent: AgentId,
    predicate: &'a str,
    period: &'a str,
    /// Its place among the noted claims.
    number: usize,
    digest: ContentDigest,
    /// The ends of its validity, in milliseconds.
    from_ms: i64,
    to_ms: i64,
    origin: ClaimOrigin,
}

/// The fields of a [`FileEntry`] that do not sort it.
type PackedEntry = (usize, [u8; 16], i64, i64, Option<u64>, Option<[u8; 32]>);

impl FileEdition {
    /// Has claims wait for the comparison with this node.
    pub(super) fn hold_back(&mut self, client: &NodeClient) {
        self.holds_back = true;
        self.client = Some(client.clone());
    }

    /// Compares all subjects with a prefix, and also the claims of sources that now say nothing.
    pub(super) fn widen(&mut self, prefix: &str, silent_sources: Vec<AgentId>) {
        self.prefix = Some(prefix.to_owned());
        let silent = silent_sources
            .into_iter()
            .map(|agent| (agent, SourceExtent::default()));
        self.sources.extend(silent);
    }

    /// Notes a signed record, which is sent at once: the list must be read after it.
    pub(super) fn note_envelope(&mut self) {
        (self.client, self.early) = (None, None);
    }

    /// Notes the claim of a line, and keeps it if claims are held back.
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

    /// What the node is to list for the claims so far.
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
        // No subject or predicate holds a zero; the length ends the period.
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

/// The text before the first zero, and the bytes behind it.
fn until_zero(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let mut parts = bytes.splitn(2, |byte| *byte == 0);
    Some((str::from_utf8(parts.next()?).ok()?, parts.next()?))
}

/// Cuts a prefix to what a subject shares with it, up to a separator. The first subject begins it.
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
