//! Compares a file with the statements that a node lists, and signs what `stemedb import` would.
//!
//! The importer itself needs threads, files and real sockets. It shares with this module the route,
//! the digests, and the rule that gives each cell its [`ClaimFate`].

use crate::client::SigningAuthor;
use api_types::answer::StatementList;
use model::editions::{ClaimArchive, ClaimFate, ClaimOrigin, ContentDigest};
use model::record::{Edition, OpaqueKind as _, Subject};
use model::{Assertion, Record};
use std::collections::BTreeSet;

/// One edition of a source's table. All editions of a table have the same cells.
#[derive(Debug)]
pub struct ImportedFile {
    pub(super) source: SigningAuthor,
    pub(super) prefix: Subject,
    /// One claim for each cell, all with the file's date and without a period.
    pub(super) claims: Vec<Assertion>,
}

impl ImportedFile {
    /// The request for the stored statements with which the file is compared.
    pub(super) fn listing_path(&self) -> String {
        let agent = self.source.agent();
        format!("/v1/statements?prefix={}&agent={agent}", self.prefix)
    }

    /// Signs the claims that differ from the `pages` of that listing, and then an edition for the
    /// others. If the listing does not allow an edition, those claims are signed again instead.
    pub(super) fn records(&self, pages: &[StatementList]) -> Vec<Record> {
        let takes_editions = pages.iter().all(|page| {
            page.result.takes_editions && is_current(page) && page.meta.gaps.is_empty()
        });
        let mut records = Vec::new();
        let mut confirmed = None;
        for claim in &self.claims {
            match fate_of(claim, pages) {
                ClaimFate::Existing => {}
                ClaimFate::Confirmable if takes_editions => confirmed = Some(claim),
                ClaimFate::Confirmable | ClaimFate::Changed => {
                    records.push(self.source.sign(claim.clone().into()));
                }
            }
        }
        records.extend(confirmed.map(|claim| self.edition_dated_like(claim)));
        records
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

fn fate_of(claim: &Assertion, pages: &[StatementList]) -> ClaimFate {
    let digest = ContentDigest::of(ClaimArchive::of(claim).claim());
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
