//! Compares a file with the statements that a node lists, and signs what `stemedb import` would.
//!
//! The importer itself needs threads, files and real sockets. It shares with this module the route,
//! the digests, and the rule that gives each cell its [`ClaimFate`].

use crate::client::SigningAuthor;
use api_types::answer::{ListedStatement, StatementList, TableHead};
use model::editions::{
    ClaimArchive, ClaimFate, ClaimOrigin, ClaimRole, ContentDigest, EditionId, EditionMark,
};
use model::record::{
    ClaimCell, Edition, EditionDating, EditionLists, Import, KeptCells, OpaqueKind as _,
    PrunedCells, Retraction, RetractionScope, Subject, TableEdition,
};
use model::{Assertion, Record, RecordId, Timestamp};
use std::collections::BTreeSet;

/// One edition of a source's table. All editions of a table have the same cells.
#[derive(Debug)]
pub struct ImportedFile {
    pub(super) source: SigningAuthor,
    pub(super) prefix: Subject,
    /// The record with which the import begins from format version 4 on. Its `file` is also the
    /// name of the table.
    pub(super) import: Import,
    /// The date of all claims.
    pub(super) date: Timestamp,
    /// One claim for each subject, without a period.
    pub(super) claims: Vec<Assertion>,
}

impl ImportedFile {
    /// The request for the stored statements with which the file is compared.
    pub(super) fn listing_path(&self, has_tables: bool) -> String {
        let agent = self.source.agent();
        let path = format!("/v1/statements?prefix={}&agent={agent}", self.prefix);
        match has_tables {
            true => {
                let table = TableHead::name_hash(self.import.file.as_str());
                format!("{path}&table={table}")
            }
            false => path,
        }
    }

    /// Signs the import, the claims that differ from the `pages` of that listing, and the edition
    /// of the table. If the listing may be incomplete, all claims are signed, and none is kept.
    pub(super) fn records(&self, pages: &[StatementList]) -> Vec<Record> {
        let import = self.signed_import();
        let mark = EditionMark {
            edition: EditionId::of(import.id(), self.import.sequence),
            role: ClaimRole::Replaces,
        };
        let is_whole = takes_editions(pages);
        let is_changed = |it: &&Assertion| !is_whole || fate_of(it, pages) == ClaimFate::Changed;
        let claims = Vec::from_iter(self.claims.iter().filter(is_changed).map(|claim| {
            let mut claim = claim.clone();
            claim.meta.set_mark(Some(mark));
            self.source.sign(claim.into())
        }));
        let edition = self.table_edition(import.id(), claims.len() as u64, pages);
        let edition = self.source.sign(edition.into_opaque().into());
        Vec::from_iter([import].into_iter().chain(claims).chain([edition]))
    }

    /// Like [`Self::records`] before format version 4: the claims name no edition, and an `Edition`
    /// confirms the unchanged ones. If the listing does not allow that, they are signed again.
    pub(super) fn earlier_records(&self, pages: &[StatementList]) -> Vec<Record> {
        let mut records = Vec::new();
        let mut confirmed = None;
        for claim in &self.claims {
            match fate_of(claim, pages) {
                ClaimFate::Existing => {}
                ClaimFate::Confirmable if takes_editions(pages) => confirmed = Some(claim),
                ClaimFate::Confirmable | ClaimFate::Changed => {
                    records.push(self.source.sign(claim.clone().into()));
                }
            }
        }
        records.extend(confirmed.map(|claim| self.edition_dated_like(claim)));
        records
    }

    /// Signs the retraction that undoes the import of [`Self::records`].
    pub(super) fn undo(&self) -> Record {
        let retraction = Retraction {
            authors: self.import.authors.clone(),
            timestamp: self.import.timestamp,
            target: self.signed_import().id(),
            scope: RetractionScope::Global,
            reason: self.import.name.clone(),
        };
        self.source.sign(retraction.into())
    }

    fn signed_import(&self) -> Record {
        self.source.sign(self.import.clone().into_opaque().into())
    }

    fn table_edition(
        &self,
        import: RecordId,
        signed: u64,
        pages: &[StatementList],
    ) -> TableEdition {
        let cells = || statements(pages).flat_map(|statement| &statement.cells);
        let loose_until = cells().filter_map(|cell| cell.loose_until).max();
        let outside = statements(pages).flat_map(|statement| {
            let outside = statement.cells.iter().filter(|cell| cell.outside_table);
            outside.map(|cell| ClaimCell {
                subject: &statement.subject,
                predicate: &cell.predicate,
                period: &cell.period,
            })
        });
        let is_whole = takes_editions(pages);
        let is_kept = |cell: &ClaimCell<'_>| {
            let mut claims = self.claims.iter();
            let claim = claims.find(|claim| claim.subject.as_str() == cell.subject);
            is_whole && claim.is_some_and(|it| fate_of(it, pages) != ClaimFate::Changed)
        };
        TableEdition {
            authors: self.import.authors.clone(),
            timestamp: self.import.timestamp,
            import,
            sequence: self.import.sequence,
            table: self.import.file.clone(),
            follows: statements(pages).find_map(|it| EditionId::parse(it.follows.as_deref()?)),
            prefixes: [self.prefix.clone()].into(),
            dating: EditionDating::Dated(self.date),
            source_hash: None,
            adopts_until: loose_until.and_then(Timestamp::from_ms),
            keeping: match is_whole {
                true => KeptCells::Scope,
                false => KeptCells::Listed,
            },
            pruning: PrunedCells::Listed,
            contents: ContentDigest::of_set(&mut Vec::from_iter(self.claims.iter().map(digest_of))),
            signed,
            earliest: (signed > 0).then_some(self.date),
            part: 1,
            parts: 1,
            lists: EditionLists {
                predicates: self.claims.iter().map(|it| it.predicate.clone()).collect(),
                periods: [String::new()].into(),
                kept: outside.filter(is_kept).map(ClaimCell::key).collect(),
                ..EditionLists::default()
            },
        }
    }

    fn edition_dated_like(&self, claim: &Assertion) -> Record {
        let edition = Edition {
            authors: claim.authors.clone(),
            timestamp: claim.timestamp,
            date: claim.timestamp,
            source_hash: None,
            prefix: Some(self.prefix.clone()),
            predicates: self.claims.iter().map(|it| it.predicate.clone()).collect(),
            periods: [String::new()].into(),
            except: BTreeSet::new(),
        };
        self.source.sign(edition.into_opaque().into())
    }
}

/// Whether the listing is current and complete, so that an edition may keep its claims.
fn takes_editions(pages: &[StatementList]) -> bool {
    (pages.iter())
        .all(|page| page.result.takes_editions && is_current(page) && page.meta.gaps.is_empty())
}

fn statements(pages: &[StatementList]) -> impl Iterator<Item = &ListedStatement> {
    pages.iter().flat_map(|page| &page.result.statements)
}

fn digest_of(claim: &Assertion) -> ContentDigest {
    ContentDigest::of(ClaimArchive::of(claim).claim())
}

fn fate_of(claim: &Assertion, pages: &[StatementList]) -> ClaimFate {
    let digest = digest_of(claim);
    let origin = ClaimOrigin {
        date: Some(claim.timestamp),
        source: claim.source_hash,
    };
    pages
        .iter()
        .filter(|page| is_current(page))
        .flat_map(|page| &page.result.statements)
        .filter(|statement| statement.subject == claim.subject.as_str())
        .flat_map(|statement| statement.stored_cells())
        .find(|(cell, _)| cell.predicate == claim.predicate.as_str())
        .map_or(ClaimFate::Changed, |(_, stored)| {
            stored.fate_of(digest, origin)
        })
}

fn is_current(StatementList { meta, .. }: &StatementList) -> bool {
    !meta.may_be_incomplete && !meta.stale && meta.freshness_ms.is_some()
}
