//! Traces the origin and later history of a record, from the owners of its partition and this
//! node's copy of the global partition.
//!
//! Whether a claim or a retraction counts is the lens's verdict; this module only lists records.

use crate::read::gather::lookup::find_record;
use crate::read::view::ReadView;
use api::database::{
    HiddenAncestors, JudgingRecord, NamedEvidence, ReadError, RecordError, RecordTrace,
    StoredEnvelope,
};
use model::lens::{AuthorStanding, RetractionRule};
use model::record::{Retraction, Subject};
use model::{AgentId, Assertion, CuratorSet, Home, Question, RecordBody, RecordId, Stamp};
use proto::{ScanRequest, ValidMoments, VoteForm};
use resolve::curation::curated::{evidence_authors, retractions_in_force, said_by};
use resolve::curation::judgements::{as_retraction, is_global};
use resolve::error::to_client_error;
use resolve::lens_context::ClaimContext;
use resolve::plan::request;
use resolve::scan::VOTES_NEWEST;
use resolve::verdict::{ClaimVerdict, plan_of};
use std::collections::{BTreeMap, BTreeSet};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{IdLookup, PostingsEnd, StoreReader};
use storage::stored::StoredRecord;

/// Maximum number of ancestors shown in a trace.
const ANCESTORS_MAX: usize = 64;
/// A trace shows up to this many judgements by each authorised signer, plus up to this many by
/// anyone. The oldest are shown.
const JUDGEMENTS_SHOWN: usize = 100;

/// The records that judge one claim, and the lens's verdict on it.
#[derive(Default)]
struct JudgedClaim {
    /// The retractions on the claim's question, and the claim's newest votes.
    records: Vec<StoredRecord>,
    voters: u32,
    verdict: ClaimVerdict,
}

/// A global record, as far as the rights to retract or supersede it are concerned.
#[derive(Clone)]
struct JudgedWork {
    id: RecordId,
    /// Empty if the record is not known.
    authors: Vec<AgentId>,
    is_curation: bool,
    /// The rulings on the record's subjects, with the identities of keys.
    standing: AuthorStanding,
}

/// Fetches a record with its ancestors, source, epoch, votes and retractions.
pub(crate) async fn trace(
    view: &ReadView,
    id: RecordId,
    subject: Option<Subject>,
) -> Result<RecordTrace, RecordError> {
    let record = find_record(&view.gatherer, id, subject).await?;
    let body = record.envelope.body().clone();
    let standing = view.standing(Stamp::MAX).await?;
    let mut trace = RecordTrace {
        record,
        ancestry: Vec::new(),
        beyond: HiddenAncestors::Nothing,
        votes: Vec::new(),
        votes_in_all: 0,
        exclusion: None,
        retractions: Vec::new(),
        source: None,
        epoch: None,
    };
    if let Some(claim) = body.assertion() {
        let judged = JudgedClaim::gather(view, id, claim).await?;
        trace.votes = judged.newest_votes()?;
        trace.votes_in_all = judged.voters;
        trace.exclusion = judged.verdict.exclusion;
        trace.retractions = judged.retractions_of(id)?;
        (trace.ancestry, trace.beyond) = ancestry_of(view, claim).await?;
        let standing = standing.on(&[claim.subject.as_str()]);
        let evidence = |id, relation| evidence_of(view, id, relation, &standing);
        trace.source = evidence(claim.source_hash, ReferenceKind::Retraction).await?;
        trace.epoch = evidence(claim.epoch, ReferenceKind::Supersedes).await?;
    } else if let RecordBody::Retraction(retraction) = &body {
        trace.retractions = undoings(view, id, retraction, &standing).await?;
    } else {
        let work = JudgedWork::of(id, Some(&body), &standing);
        let read = view.read_store(move |reader, _| work.retractions(reader));
        trace.retractions = read.await?;
    }
    Ok(trace)
}

/// Returns the records that try to undo the retraction `id`, and whether each does.
async fn undoings(
    view: &ReadView,
    id: RecordId,
    retraction: &Retraction,
    standing: &AuthorStanding,
) -> Result<Vec<JudgingRecord>, RecordError> {
    let subject = retraction.subject();
    let target = match find_record(&view.gatherer, retraction.target, subject.cloned()).await {
        Ok(target) => Some(target.envelope.into_parts().0),
        Err(RecordError::NotFound | RecordError::Erased) => None,
        Err(error @ RecordError::Read(_)) => return Err(error),
    };
    if subject.is_some() {
        let Some(claim) = target.as_ref().and_then(RecordBody::assertion) else {
            return Ok(Vec::new());
        };
        let judged = JudgedClaim::gather(view, retraction.target, claim).await?;
        return Ok(judged.retractions_of(id)?);
    }
    let is_final = matches!(target, Some(RecordBody::Retraction(_)));
    let work = JudgedWork::of(retraction.target, target.as_ref(), standing);
    let retractors = retraction.authors.as_slice().to_vec();
    let read = view.read_store(move |reader, _| {
        let undoes = |record: &StoredRecord| {
            !is_final
                && work.admits(record)
                && as_retraction(record).is_some_and(|it| work.rule().undoes(&it, &retractors))
        };
        let listing = JudgedWork {
            id,
            authors: retractors.clone(),
            ..work.clone()
        };
        listing.list(reader, ReferenceKind::Retraction, undoes)
    });
    Ok(read.await?)
}

impl JudgedClaim {
    /// Fetches the records on the question of the claim `id` from an owner, and judges the claim.
    async fn gather(view: &ReadView, id: RecordId, claim: &Assertion) -> Result<Self, ReadError> {
        let plan = plan_of(Question {
            subject: claim.subject.clone(),
            predicate: claim.predicate.clone(),
        });
        let latest = view.latest();
        let scan = ScanRequest {
            votes: VoteForm::Newest(id),
            abridge: false,
            valid: ValidMoments::Unknown,
            ..request(&plan, (latest, latest), None, 1)
        };
        let gathered = view
            .gatherer
            .gather(plan.consistency, &plan.selection.subject, scan);
        let Some(found) = gathered.await?.united.found.pop() else {
            return Ok(Self::default());
        };
        let standing = view.rulings(Stamp::MAX);
        let now = view.now();
        let read = view.read_store(move |reader, caches| {
            let mut context = ClaimContext::new(reader, caches, standing, Stamp::MAX);
            let verdict = context.verdict(&found, id, now)?;
            let records = found.claims.into_iter().map(|held| held.record);
            Ok(Self {
                records: records.filter(|it| it.assertion().is_none()).collect(),
                voters: found.polls.get(&id).map_or(0, |poll| poll.voters),
                verdict,
            })
        });
        read.await
    }

    fn newest_votes(&self) -> Result<Vec<StoredEnvelope>, ReadError> {
        let mut votes = Vec::from_iter(self.records.iter().filter(|it| it.vote().is_some()));
        votes.sort_by_key(|vote| std::cmp::Reverse((vote.stamp(), vote.id())));
        votes.into_iter().take(VOTES_NEWEST).map(stored).collect()
    }

    /// The retractions of the claim, or of one of its retractions.
    fn retractions_of(&self, target: RecordId) -> Result<Vec<JudgingRecord>, ReadError> {
        let retracts = |it: &&StoredRecord| as_retraction(it).is_some_and(|it| it.target == target);
        let counts = |record: &StoredRecord| self.verdict.retractions.contains(&record.id());
        let retractions = self.records.iter().filter(retracts);
        retractions.map(|it| judged(it, counts(it))).collect()
    }
}

/// Follows a claim's `parent_hash` chain. Returns the ancestors, and why the chain ends.
async fn ancestry_of(
    view: &ReadView,
    claim: &Assertion,
) -> Result<(Vec<StoredEnvelope>, HiddenAncestors), RecordError> {
    let mut ancestry = Vec::new();
    let mut next = claim.parent_hash;
    while let Some(parent) = next {
        if ancestry.len() == ANCESTORS_MAX {
            return Ok((ancestry, HiddenAncestors::More(parent)));
        }
        // Ancestors usually have the same subject, so ask its owners first.
        match find_record(&view.gatherer, parent, Some(claim.subject.clone())).await {
            Ok(record) => {
                next = record
                    .envelope
                    .body()
                    .assertion()
                    .and_then(|claim| claim.parent_hash);
                ancestry.push(record);
            }
            Err(RecordError::NotFound | RecordError::Erased) => {
                return Ok((ancestry, HiddenAncestors::Unknown(parent)));
            }
            Err(error @ RecordError::Read(_)) => return Err(error),
        }
    }
    Ok((ancestry, HiddenAncestors::Nothing))
}

/// Reads the source or epoch `id` that a claim names, with the records that end it by `relation`.
async fn evidence_of(
    view: &ReadView,
    id: Option<RecordId>,
    relation: ReferenceKind,
    standing: &AuthorStanding,
) -> Result<Option<NamedEvidence>, ReadError> {
    let Some(id) = id else { return Ok(None) };
    let standing = standing.clone();
    let read = view.read_store(move |reader, _| {
        let record = match reader.get(&id).map_err(|error| to_client_error(&error))? {
            IdLookup::Found(record) => Some(stored(&record)?),
            IdLookup::Erased(_) | IdLookup::Damaged(_) | IdLookup::Absent => None,
        };
        let mut work = JudgedWork::of(id, record.as_ref().map(|it| it.envelope.body()), &standing);
        if record.is_none() {
            let authors = evidence_authors(reader, &standing, id, None, relation);
            work.authors = authors.map_err(|error| to_client_error(&error))?;
        }
        let supersedes = |epoch: &StoredRecord| {
            work.admits(epoch) && standing.may_judge(&epoch.agents(), epoch.stamp(), &work.authors)
        };
        let judgements = match relation == ReferenceKind::Retraction {
            true => work.retractions(reader)?,
            false => work.list(reader, relation, supersedes)?,
        };
        Ok(Some(NamedEvidence {
            id,
            record,
            judgements,
        }))
    });
    read.await
}

impl JudgedWork {
    fn of(id: RecordId, body: Option<&RecordBody>, standing: &AuthorStanding) -> Self {
        let authors = body.map_or_else(Vec::new, |it| it.authors().as_slice().to_vec());
        let is_curation = body.is_some_and(is_curation);
        let subjects = body.into_iter().flat_map(RecordBody::subjects).flatten();
        let subjects = Vec::from_iter(subjects.map(Subject::as_str));
        let mut standing = standing.on(&subjects).into_owned();
        // A rule or a definition names no subject, so the standing is not narrowed to the prefixes
        // of an author who has retired from them.
        for author in authors.iter().filter(|_| is_curation) {
            let terms = standing.prefix_curators.get(author);
            let end = terms.and_then(|terms| terms.values().max().copied());
            if end < Some(CuratorSet::IN_OFFICE) && end > standing.curators.term_end(author) {
                standing.curators.set_term(*author, end);
            }
        }
        Self {
            id,
            authors,
            is_curation,
            standing,
        }
    }

    fn rule(&self) -> RetractionRule<'_, AgentId> {
        RetractionRule {
            standing: &self.standing,
            authors: &self.authors,
            is_curation: self.is_curation,
        }
    }

    /// Whether a record is in the global partition, and its signers are admitted.
    fn admits(&self, record: &StoredRecord) -> bool {
        let barred = (self.standing.admission).bar(&record.agents(), record.stamp());
        barred.is_none() && is_global(record, &self.standing)
    }

    fn retractions(&self, reader: &StoreReader) -> Result<Vec<JudgingRecord>, ReadError> {
        let in_force = retractions_in_force(reader, self.id, &self.rule(), Stamp::MAX);
        let in_force = in_force.map_err(|error| to_client_error(&error))?.records;
        let in_force = BTreeSet::from_iter(in_force.iter().map(StoredRecord::id));
        let counts = |record: &StoredRecord| in_force.contains(&record.id());
        self.list(reader, ReferenceKind::Retraction, counts)
    }

    /// Lists the records that refer to this one by `relation`, and whether each `counts`.
    fn list(
        &self,
        reader: &StoreReader,
        relation: ReferenceKind,
        counts: impl Fn(&StoredRecord) -> bool,
    ) -> Result<Vec<JudgingRecord>, ReadError> {
        let standing = &self.standing;
        let to = ReferenceAnchor::from(&self.id);
        let keys = standing.identities.keys_of_all(&self.authors);
        let judges = standing.curators.iter().chain(keys.iter());
        let always = (Stamp::ZERO, Stamp::MAX);
        let about = (to, relation);
        let said = said_by((reader, standing), about, judges, always, JUDGEMENTS_SHOWN);
        let said = said.map_err(|error| to_client_error(&error))?.records;
        let oldest = PostingsEnd::OldestAfter(Stamp::ZERO);
        let first = reader.some_referring(to, relation, oldest, Stamp::MAX, JUDGEMENTS_SHOWN);
        let mut first = first.map_err(|error| to_client_error(&error))?.records;
        first.retain(|record| record.home() == Home::GLOBAL);
        let all = said.iter().chain(&first);
        let all = BTreeMap::from_iter(all.map(|it| ((it.stamp(), it.id()), it)));
        all.into_values().map(|it| judged(it, counts(it))).collect()
    }
}

/// Whether a global record counts only if a curator signed it.
fn is_curation(body: &RecordBody) -> bool {
    let is_for_curators = matches!(
        body,
        RecordBody::Alias(_) | RecordBody::GoldStandard(_) | RecordBody::Opaque(_)
    );
    is_for_curators && !body.is_of_an_import()
}

fn judged(record: &StoredRecord, counts: bool) -> Result<JudgingRecord, ReadError> {
    Ok(JudgingRecord {
        counts,
        record: stored(record)?,
    })
}

pub(super) fn stored(record: &StoredRecord) -> Result<StoredEnvelope, ReadError> {
    let envelope = record.to_envelope().ok_or(ReadError::Fault)?;
    Ok(StoredEnvelope {
        envelope,
        received_at: record.stamp(),
        target: None,
    })
}
