//! Decides which of a file's claims in one cell must be signed.

use super::FileEntry;
use super::held::HeldFate;
use api_types::answer::{ListedCell, ListedClaim, ListedStatement};
use model::editions::{ClaimFate, ContentDigest, DatedDigest, SAME_DATE_MS, StoredCell, ValueKey};
use model::record::EditionDating;
use std::collections::BTreeSet;

/// A stored cell (one source's values for a question and period), from the node's statement list.
#[derive(Clone, Copy)]
pub(super) struct KnownCell<'a> {
    pub statement: &'a ListedStatement,
    pub cell: &'a ListedCell,
    pub stored: StoredCell,
}

/// The ways in which an import can keep a stored claim.
#[derive(Clone, Copy, Debug)]
pub(super) enum Keeping {
    /// The cluster has no editions, so a claim stays only if it has the file's date already.
    WithoutEdition,
    /// The edition gives its date and source to the claims that it keeps.
    AtNewDate,
    /// The edition keeps claims only as they were signed.
    AsSigned(EditionDating),
    /// The import adds to the stored claims. If it repeats the table's latest edition, a claim is
    /// there as soon as its value is.
    Adding { is_repeated: bool },
}

/// The result of comparing one cell.
#[derive(Debug)]
pub(super) struct CellVerdict {
    /// The fate of each of the file's claims.
    pub fates: Vec<HeldFate>,
    /// Whether the edition keeps the stored claims, and signs none.
    pub is_kept: bool,
    /// Number of the file's claims that are without effect, since a curator has overruled them.
    pub overruled: u64,
}

impl CellVerdict {
    /// The verdict for a cell that the node does not have.
    pub(super) fn changed(claims: &[FileEntry<'_>]) -> Self {
        Self {
            fates: vec![HeldFate::Changed; claims.len()],
            is_kept: false,
            overruled: 0,
        }
    }

    pub(super) fn signs_any(&self) -> bool {
        self.fates.iter().any(|it| it.is_sent())
    }
}

impl KnownCell<'_> {
    /// Compares the file's `claims` in this cell with the stored ones.
    pub(super) fn judge(self, claims: &[FileEntry<'_>], keeping: Keeping) -> CellVerdict {
        let overruled = self.cell.overruled_claims.iter();
        let overruled = Vec::from_iter(overruled.filter_map(ListedClaim::parsed));
        // Only a new date brings back a claim that a curator has overruled.
        let is_overruled = |claim: &FileEntry<'_>| {
            overruled.iter().any(|it| {
                let has_date = |ms: u64| (ms..ms + SAME_DATE_MS).contains(&it.date_ms);
                it.digest.0 == claim.facts.digest && claim.facts.date_ms.is_none_or(has_date)
            })
        };
        let mut fate = self.fate(claims, keeping);
        let others = Vec::from_iter(claims.iter().copied().filter(|it| !is_overruled(it)));
        if fate == ClaimFate::Changed && others.len() < claims.len() {
            fate = self.fate(&others, keeping);
        }
        let mut verdict = CellVerdict {
            fates: vec![fate.into(); claims.len()],
            is_kept: fate != ClaimFate::Changed,
            overruled: (claims.len() - others.len()) as u64,
        };
        match keeping {
            Keeping::WithoutEdition if verdict.is_kept => verdict.overruled = self.cell.overruled,
            Keeping::AsSigned(EditionDating::PerClaim) if !verdict.is_kept => {
                self.compare_series(claims, &mut verdict);
            }
            Keeping::Adding { is_repeated: true } if self.has_values(&others) => {
                verdict.fates.fill(HeldFate::Existing);
            }
            Keeping::AtNewDate | Keeping::AsSigned(_) | Keeping::Adding { .. }
                if !verdict.is_kept
                    && self.stored.digest.is_some()
                    && !self.has_values(&others) =>
            {
                let stored = BTreeSet::from_iter(self.values());
                for (fate, claim) in verdict.fates.iter_mut().zip(claims) {
                    if stored.contains(&ValueKey(claim.facts.value_key)) {
                        *fate = HeldFate::Accompanying;
                    }
                }
            }
            Keeping::WithoutEdition
            | Keeping::AtNewDate
            | Keeping::AsSigned(_)
            | Keeping::Adding { .. } => {}
        }
        let fates = verdict.fates.iter_mut().zip(claims);
        for (fate, _) in fates.filter(|(_, claim)| is_overruled(claim)) {
            *fate = HeldFate::Existing;
        }
        verdict
    }

    /// Whether the cell's claims are all pruned, undone or taken back, and no longer in the table.
    pub(super) fn is_vacated(self) -> bool {
        self.cell.outside_table && self.cell.claims == 0 && self.cell.overruled_claims.is_empty()
    }

    /// Counts the stored values that are not among the file's `claims`. A value that only gets
    /// another date, tier or confidence is not replaced.
    pub(super) fn replaced_by(self, claims: &[FileEntry<'_>]) -> u64 {
        let stated = BTreeSet::from_iter(claims.iter().map(|it| ValueKey(it.facts.value_key)));
        self.values().filter(|it| !stated.contains(it)).count() as u64
    }

    fn fate(self, claims: &[FileEntry<'_>], keeping: Keeping) -> ClaimFate {
        let origin = claims.first().map(FileEntry::origin);
        let Some(origin) = origin.filter(|first| claims.iter().all(|it| it.origin() == *first))
        else {
            return ClaimFate::Changed;
        };
        let digests = claims.iter().map(|it| ContentDigest(it.facts.digest));
        let digest = ContentDigest::of_set(&mut Vec::from_iter(digests));
        match keeping {
            Keeping::AtNewDate => self.stored.fate_of(digest, origin),
            Keeping::WithoutEdition => match self.stored.fate_of(digest, origin) {
                ClaimFate::Existing => ClaimFate::Existing,
                ClaimFate::Confirmable | ClaimFate::Changed => ClaimFate::Changed,
            },
            Keeping::AsSigned(EditionDating::PerClaim) if !self.cell.series.is_empty() => {
                ClaimFate::Changed
            }
            Keeping::AsSigned(_) | Keeping::Adding { .. } => {
                self.stored.fate_as_signed(digest, origin)
            }
        }
    }

    /// Keeps the stored claims of a series if the file has them all, each at its own date. The
    /// file's other claims then extend the series.
    fn compare_series(self, claims: &[FileEntry<'_>], verdict: &mut CellVerdict) {
        let Some(digest) = self.stored.digest else {
            return;
        };
        let series = self.cell.series.iter().filter_map(ListedClaim::parsed);
        let mut stored = BTreeSet::from_iter(series);
        if stored.is_empty() {
            // The digest of a cell with one claim is the digest of that claim.
            let date_ms = self.stored.timestamp_ms;
            stored.insert(DatedDigest { digest, date_ms });
        }
        let dated = |claim: &FileEntry<'_>| {
            let has_source = claim.origin().source == self.stored.source;
            Some(DatedDigest {
                digest: ContentDigest(claim.facts.digest),
                date_ms: claim.facts.date_ms.filter(|_| has_source)?,
            })
        };
        let Some(stated) = claims.iter().map(dated).collect::<Option<Vec<_>>>() else {
            return;
        };
        let distinct = BTreeSet::from_iter(stated.iter().copied());
        let is_kept = distinct == stored;
        let is_extended = distinct.is_superset(&stored) && !self.cell.outside_table;
        if (is_kept || is_extended) && !self.statement.names_other_source {
            let fate = |it: &DatedDigest| match stored.contains(it) {
                true => HeldFate::Existing,
                false => HeldFate::Extending,
            };
            verdict.fates = stated.iter().map(fate).collect();
            verdict.is_kept = is_kept;
        }
    }

    fn has_values(self, claims: &[FileEntry<'_>]) -> bool {
        let stored = BTreeSet::from_iter(self.values());
        (claims.iter()).all(|it| stored.contains(&ValueKey(it.facts.value_key)))
    }

    pub(super) fn values(self) -> impl Iterator<Item = ValueKey> {
        (self.cell.value_keys.iter()).filter_map(|it| ValueKey::from_hex(it))
    }
}
