//! Scans consecutive subjects with one pass over the index, and few reads of the log.

use super::recent::RecentCheck;
use super::{
    ReadCaches, ScanError, ScanLimits, ScanResult, ScannedQuestion, claims, length, with_judgements,
};
use crate::plan::{ALL_STATEMENTS, behind};
use model::lens::{AuthorStanding, LensFeature, StoredClaim};
use model::record::Subject;
use model::search::SubjectPart;
use model::{Home, QuestionSelector};
use proto::{NamedQuestions, ScanRequest, ScanSelector, VoteForm};
use std::sync::atomic::{AtomicBool, Ordering};
use storage::reference::ReferenceKind;
use storage::store::{
    self, ClaimListing, ListingTerms, PostedRecords, PreloadedQuestion, StatementDepth, StoreReader,
};
use storage::stored::StoredRecord;

/// A scan returns a cursor after passing about this many claims, however few questions matched.
const SCAN_CLAIMS_MAX: usize = 65_536;
/// Approximate number of claims listed from the index per batch.
const LISTED_CLAIMS: usize = 2_048;
/// A question with more claims to read than this is read by itself, and not with its batch.
const PRELOADED_CLAIMS_MAX: usize = 1_000;

/// A scan request, with the store and caches to run it against.
#[derive(Clone, Copy, Debug)]
pub struct ClaimSweep<'a> {
    /// The store.
    pub reader: &'a StoreReader,
    /// The caches that belong to the store.
    pub caches: &'a ReadCaches,
    /// The scan to run.
    pub request: &'a ScanRequest,
    /// The rulings that say whose records count.
    pub standing: &'a AuthorStanding,
}

impl<'a> ClaimSweep<'a> {
    /// Runs the scan in one pass. Returns `None` unless the request is for all claims on its
    /// subjects.
    pub(super) fn scan(self, abandoned: &AtomicBool) -> Result<Option<ScanResult>, ScanError> {
        let request = self.request;
        let limit = request.limit as usize;
        let bytes_max = ScanLimits::of(request).bytes;
        let mut bytes_left = bytes_max;
        let mut scanned = ScanResult {
            found: Vec::new(),
            looked_to: request.after.clone(),
            loose: Vec::new(),
        };
        let mut passed = 0;
        let mut check = self.recent_check();
        while passed < SCAN_CLAIMS_MAX {
            let wanted = if request.only_differing {
                LISTED_CLAIMS
            } else {
                limit - scanned.found.len()
            };
            let terms = self.terms(LISTED_CLAIMS, wanted);
            let Some(listing) = self.list(
                ListingTerms {
                    after: scanned.looked_to.as_ref(),
                    ..terms
                },
                &|_| true,
            )?
            else {
                return Ok(None);
            };
            let is_judged = self.may_be_judged()?;
            let preloaded =
                (self.reader).read_listed(listing.questions, terms, |question, recent| {
                    check.completes(question, recent)
                });
            for (question, records) in preloaded {
                if abandoned.load(Ordering::Relaxed) {
                    return Err(ScanError::Abandoned);
                }
                if request.only_differing && records.as_deref().is_some_and(state_one_value) {
                    continue;
                }
                let is_full = match self.complete((question, records), is_judged, bytes_left) {
                    Ok(found) if found.claims.is_empty() && found.damaged.is_none() => false,
                    Ok(found) => {
                        bytes_left = bytes_left.saturating_sub(found.bytes());
                        scanned.found.push(found);
                        scanned.found.len() == limit
                    }
                    // Stop here; the question may fit in the next scan.
                    Err(store::ReadError::TooLarge(_) | store::ReadError::TooMany(_))
                        if bytes_left < bytes_max =>
                    {
                        true
                    }
                    Err(error) => return Err(error.into()),
                };
                if is_full {
                    scanned.looked_to = scanned.found.last().map(|last| last.question.clone());
                    return Ok(Some(scanned));
                }
            }
            passed += listing.entries;
            scanned.looked_to = listing.looked_to;
            if scanned.looked_to.is_none() {
                break;
            }
        }
        Ok(Some(scanned))
    }

    /// Returns the options for listing all authors' claims, starting at the request's cursor.
    pub fn terms(self, entries: usize, questions_max: usize) -> ListingTerms<'a> {
        ListingTerms {
            part: None,
            after: self.request.after.as_ref(),
            authors: None,
            as_of: self.request.as_of,
            claims_max: PRELOADED_CLAIMS_MAX,
            depth: self
                .depth(self.request.recent_statements)
                .filter(|_| self.request.abridge),
            entries,
            questions_max,
        }
    }

    /// The depth that has each author's newest `statements`; `None` if all must be listed.
    pub fn depth(self, statements: u32) -> Option<StatementDepth> {
        let may_skip = statements != ALL_STATEMENTS && self.standing.has(LensFeature::RecentClaims);
        may_skip.then_some(StatementDepth {
            statements: statements as usize,
            spare_claims: self.caches.spare_claims,
        })
    }

    /// Creates the check of recent claims for this request.
    pub fn recent_check(self) -> RecentCheck<'a> {
        let ScanRequest { as_of, valid, .. } = *self.request;
        RecentCheck::new(self.reader, self.caches, self.standing, as_of, valid)
            .with_votes(self.request.votes)
    }

    /// Lists the next questions on wanted subjects in the request's partitions. Returns `None`
    /// unless the request is for all claims on its subjects.
    pub fn list(
        self,
        terms: ListingTerms<'_>,
        is_wanted: &dyn Fn(&Subject) -> bool,
    ) -> Result<Option<ClaimListing>, store::ReadError> {
        let request = self.request;
        let is_wanted = &|it: &Subject| request.homes.contains(Home::of(it)) && is_wanted(it);
        let part = match (&request.selector, request.agent) {
            (ScanSelector::Named(named), _) => {
                return self.list_named(named, terms, is_wanted).map(Some);
            }
            (ScanSelector::Indexed(QuestionSelector::All), None) => None,
            (
                ScanSelector::Indexed(QuestionSelector::Subject {
                    subject,
                    predicate: None,
                }),
                None,
            ) => Some(SubjectPart::One(subject.clone())),
            (
                ScanSelector::Indexed(QuestionSelector::Prefix {
                    prefix,
                    predicate: None,
                }),
                None,
            ) => match Subject::new(prefix) {
                Ok(prefix) => Some(SubjectPart::Beginning(prefix)),
                Err(_no_subject) => return Ok(None),
            },
            _ => return Ok(None),
        };
        let part = part.as_ref();
        let terms = ListingTerms { part, ..terms };
        self.reader.list_claims(terms, is_wanted).map(Some)
    }

    /// Lists the questions on explicitly named subjects, with one index look-up per subject.
    fn list_named(
        self,
        named: &NamedQuestions,
        terms: ListingTerms<'_>,
        is_wanted: &dyn Fn(&Subject) -> bool,
    ) -> Result<ClaimListing, store::ReadError> {
        let first = terms.after.map(|after| &after.subject);
        let subjects = named.subjects.iter().skip_while(|it| Some(*it) < first);
        let mut all = ClaimListing::default();
        for subject in subjects.filter(|it| is_wanted(it)) {
            let on_subject = ListingTerms {
                part: Some(&SubjectPart::One(subject.clone())),
                questions_max: terms.questions_max - all.questions.len(),
                ..terms
            };
            let mut own = self.reader.list_claims(on_subject, &|_| true)?;
            own.questions
                .retain(|it| named.has_predicate(&it.question.predicate));
            all.questions.extend(own.questions);
            all.entries += own.entries;
            let is_full =
                all.entries >= terms.entries || all.questions.len() >= terms.questions_max;
            if is_full || own.looked_to.is_some() {
                all.looked_to = own.looked_to.or_else(|| behind(subject));
                break;
            }
        }
        Ok(all)
    }

    /// Whether retractions, votes or embeddings must be looked for.
    pub fn may_be_judged(self) -> Result<bool, store::ReadError> {
        Ok(self.request.votes != VoteForm::None
            || self.request.embeddings
            || !self.reader.has_none(ReferenceKind::Retraction)?)
    }

    /// Completes a listed question with its claims, retractions and any requested votes.
    pub fn complete(
        self,
        (question, records): PreloadedQuestion,
        is_judged: bool,
        bytes_max: u64,
    ) -> Result<ScannedQuestion, store::ReadError> {
        match records.filter(|all| all.iter().map(length).sum::<u64>() <= bytes_max) {
            Some(records) if !is_judged => Ok(ScannedQuestion::of(question, records)),
            Some(records) => {
                let identities = &self.caches.identities;
                let standing =
                    identities.standing(self.reader, self.standing, self.request.as_of)?;
                let standing = &*standing.on(&[question.subject.as_str()]);
                let found = PostedRecords {
                    records,
                    damaged: Vec::new(),
                };
                with_judgements(ClaimSweep { standing, ..self }, &question, found, bytes_max)
            }
            None => claims(self, &question, bytes_max),
        }
    }
}

/// Whether all claims have the same value and unit, so that no lens can find a conflict. False for
/// several list items, since lists may differ in how often they repeat a value.
pub(crate) fn state_one_value<'a>(records: impl IntoIterator<Item = &'a StoredRecord>) -> bool {
    let mut claims = records
        .into_iter()
        .filter_map(|it| Some(StoredClaim::of(it.id(), it.stamp(), it.assertion()?)));
    claims.next().is_none_or(|first| {
        claims.all(|it| {
            (it.value, it.unit) == (first.value, first.unit)
                && it.position.or(first.position).is_none()
        })
    })
}
