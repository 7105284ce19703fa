//! Summarises one source's claims in a file: their predicates, periods, dates and contents.

use super::{EditionOptions, FileEntry};
use api_types::answer::TableHead;
use model::editions::{ClaimOrigin, ContentDigest};
use model::record::{ClaimCell, EditionDating, Predicate};
use std::collections::BTreeSet;

/// How many predicates and periods of a source are remembered. Further ones are never pruned.
const NAMES_MAX: usize = 100_000;

/// The predicates and periods that one source covers in the file.
#[derive(Debug, Default)]
pub(super) struct SourceExtent {
    pub predicates: BTreeSet<Predicate>,
    pub periods: BTreeSet<String>,
    /// Whether the source has more than `NAMES_MAX` predicates and periods.
    pub is_cut: bool,
    /// Whether the source's claims are compared with its earlier ones.
    pub is_compared: bool,
    /// The date and source record of the first claim.
    pub origin: Option<ClaimOrigin>,
    /// Whether any claim has another date than the first.
    pub has_other_dates: bool,
    /// Whether any claim cites another source record than the first.
    pub has_other_sources: bool,
    /// The sum of the hashes of all claims, which does not depend on their order.
    contents: u128,
}

impl SourceExtent {
    pub(super) fn add(&mut self, entry: &FileEntry<'_>, predicate: &Predicate) {
        let origin = entry.origin();
        let first = self.origin.get_or_insert(origin);
        self.has_other_dates |= first.date != origin.date;
        self.has_other_sources |= first.source != origin.source;
        let has_room = self.predicates.len() + self.periods.len() < NAMES_MAX;
        self.is_cut |= !has_room;
        if has_room && !self.predicates.contains(predicate) {
            self.predicates.insert(predicate.clone());
        }
        if has_room && !self.periods.contains(entry.period) {
            self.periods.insert(entry.period.to_owned());
        }
        let mut hasher = blake3::Hasher::new();
        for text in [entry.subject, entry.predicate] {
            hasher.update(text.as_bytes()).update(&[0]);
        }
        hasher
            .update(&entry.facts.digest)
            .update(&entry.facts.date_ms.unwrap_or(u64::MAX).to_le_bytes())
            .update(&entry.facts.source.unwrap_or_default());
        let hash = hasher.finalize().as_bytes().first_chunk().copied();
        let hash = u128::from_le_bytes(hash.unwrap_or_default());
        self.contents = self.contents.wrapping_add(hash);
    }

    pub(super) fn has(&self, cell: ClaimCell<'_>) -> bool {
        self.predicates.contains(cell.predicate) && self.periods.contains(cell.period)
    }

    /// An edition has one date and one source record, so it dates its claims only if they share
    /// both.
    pub(super) fn dating(&self) -> EditionDating {
        match self.origin.and_then(|it| it.date) {
            _ if self.has_other_dates => EditionDating::PerClaim,
            Some(_) if self.has_other_sources => EditionDating::PerClaim,
            Some(date) => EditionDating::Dated(date),
            None => EditionDating::Undated,
        }
    }

    pub(super) fn contents(&self) -> ContentDigest {
        ContentDigest(self.contents.to_le_bytes())
    }

    /// Whether `head` says all that the file would, if imported with these `options`.
    pub(super) fn repeats(&self, head: &TableHead, options: &EditionOptions) -> bool {
        ContentDigest::from_hex(&head.contents) == Some(self.contents())
            && (options.add || !head.only_adds)
    }

    /// Counts the predicates that a table shares with the file, if it may have subjects under
    /// `prefix`.
    pub(super) fn overlap(&self, head: &TableHead, prefix: &str) -> usize {
        let meets =
            |other: &String| other.starts_with(prefix) || prefix.starts_with(other.as_str());
        let has_subjects = head.prefixes.is_empty() || head.prefixes.iter().any(meets);
        let shared = head.predicates.iter().filter(|_| has_subjects);
        shared
            .filter(|it| self.predicates.contains(it.as_str()))
            .count()
    }
}
