//! Traces the origin and later history of a record, from the owners of its partition and this
//! node's copy of the global partition.
//!
//! No lens is applied: a trace only marks which judgements are in force.

use crate::read::curation::curated::{curation_withdrawals, said_by, upheld, whole, withdrawals};
use crate::read::error::to_client_error;
use crate::read::gather::ClaimGatherer;
use crate::read::gather::lookup::find_record;
use crate::read::scan::VOTES_NEWEST;
use api::database::{
    GoldPage, HiddenAncestors, JudgingRecord, NamedEvidence, QueryPlan, ReadError, RecordError,
    RecordTrace, StoredEnvelope,
};
use model::lens::{AuthorStanding, DECISION_META_KEY, Rule};
use model::record::{Retraction, Subject};
use model::{AgentId, Assertion, CuratorSet, Home, Question, RecordBody, RecordId, Stamp};
use proto::VoteForm;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{IdLookup, PostingsEnd, StoreReader};
use storage::stored::StoredRecord;

/// Maximum number of ancestors shown in a trace.
const ANCESTORS_MAX: usize = 64;
/// A trace shows up to this many judgements by each authorised signer, plus up to this many by
/// anyone. The oldest are shown.
const JUDGEMENTS_SHOWN: usize = 100;

/// Fetches a record with its ancestors, source, epoch, votes and retractions.
pub(crate) async fn trace(
    gatherer: &Arc<ClaimGatherer>,
    id: RecordId,
    subject: Option<Subject>,
) -> Result<RecordTrace, RecordError> {
    let record = find_record(gatherer, id, subject).await?;
    let standing = gatherer.linked_standing(Stamp::MAX).await?;
    let standing = Arc::new(standing.on(&subjects(record.envelope.body())).into_owned());
    let Some(claim) = record.envelope.body().assertion().cloned() else {
        let judgements = match record.envelope.body() {
            RecordBody::Retraction(retraction) if retraction.subject().is_some() => {
                undoing(gatherer, id, retraction, &standing).await?
            }
            RecordBody::Retraction(retraction) => {
                let relation = ReferenceKind::Retraction;
                let said = global(gatherer, id, &record, relation, Arc::clone(&standing)).await?;
                undoing_global(gatherer, retraction, said, &standing).await?
            }
            RecordBody::Assertion(_)
            | RecordBody::Vote(_)
            | RecordBody::Alias(_)
            | RecordBody::Source(_)
            | RecordBody::Epoch(_)
            | RecordBody::GoldStandard(_)
            | RecordBody::Outcome(_)
            | RecordBody::Opaque(_) => {
                let relation = ReferenceKind::Retraction;
                let standing = Arc::clone(&standing);
                global(gatherer, id, &record, relation, standing).await?
            }
        };
        return Ok(RecordTrace {
            ancestry: Vec::new(),
            beyond: HiddenAncestors::Nothing,
            votes: Vec::new(),
            votes_in_all: 0,
            retractions: judgements,
            source: None,
            epoch: None,
            record,
        });
    };
    let (about, votes_in_all) = records_about(gatherer, id, &claim).await?;
    let mut votes: Vec<_> = about
        .iter()
        .filter(|record| record.vote().is_some())
        .collect();
    votes.sort_by_key(|vote| std::cmp::Reverse((vote.stamp(), vote.id())));
    let votes = votes
        .into_iter()
        .take(VOTES_NEWEST)
        .map(stored)
        .collect::<Result<_, _>>()?;
    let authors = record.envelope.body().authors().as_slice();
    let is_timely = |it: &StoredRecord| !outlasts(&record, it, &standing);
    let retractions = about.iter().filter(|record| is_retraction_of(record, id));
    let retractions = retractions
        .map(|retraction| {
            let signers = retraction.agents();
            let undoes = |other: &StoredRecord| {
                is_retraction_of(other, retraction.id())
                    && standing.may_undo(&other.agents(), other.stamp(), &signers, authors)
                    && is_timely(other)
                    && is_admitted(other, &standing)
            };
            let counts = judges(retraction, authors, &standing)
                && is_timely(retraction)
                && !about.iter().any(undoes);
            judged(retraction, counts)
        })
        .collect::<Result<_, _>>()?;
    let (ancestry, beyond) = ancestry_of(gatherer, &claim).await?;
    let source = evidence_of(
        gatherer,
        claim.source_hash,
        ReferenceKind::Retraction,
        &standing,
    )
    .await?;
    let epoch = evidence_of(gatherer, claim.epoch, ReferenceKind::Supersedes, &standing).await?;
    Ok(RecordTrace {
        record,
        ancestry,
        beyond,
        votes,
        votes_in_all,
        retractions,
        source,
        epoch,
    })
}

/// Returns the retractions that try to undo a claim's retraction, and whether each is effective.
async fn undoing(
    gatherer: &Arc<ClaimGatherer>,
    id: RecordId,
    retraction: &Retraction,
    standing: &AuthorStanding,
) -> Result<Vec<JudgingRecord>, RecordError> {
    let target = match find_record(gatherer, retraction.target, retraction.subject().cloned()).await
    {
        Ok(target) => target,
        Err(RecordError::NotFound | RecordError::Erased) => return Ok(Vec::new()),
        Err(error @ RecordError::Read(_)) => return Err(error),
    };
    let Some(claim) = target.envelope.body().assertion() else {
        return Ok(Vec::new());
    };
    let (about, _) = records_about(gatherer, retraction.target, claim).await?;
    let signers = retraction.authors.as_slice();
    let said = about.iter().filter(|record| is_retraction_of(record, id));
    let said = said.map(|record| {
        let may = standing.may_undo(
            &record.agents(),
            record.stamp(),
            signers,
            claim.authors.as_slice(),
        ) && !outlasts(&target, record, standing);
        judged(record, may && is_admitted(record, standing))
    });
    Ok(said.collect::<Result<_, _>>()?)
}

/// Marks those of `said` as void that may not undo `retraction`, whose target is a global record.
/// A curator may retract any record, but not undo a source's retraction of its own.
async fn undoing_global(
    gatherer: &Arc<ClaimGatherer>,
    retraction: &Retraction,
    mut said: Vec<JudgingRecord>,
    standing: &AuthorStanding,
) -> Result<Vec<JudgingRecord>, RecordError> {
    let target = match find_record(gatherer, retraction.target, None).await {
        Ok(target) => target.envelope,
        Err(RecordError::NotFound | RecordError::Erased) => return Ok(said),
        Err(error @ RecordError::Read(_)) => return Err(error),
    };
    let is_final = matches!(target.body(), RecordBody::Retraction(_));
    for JudgingRecord { record, counts } in &mut said {
        *counts &= !is_final
            && standing.may_undo(
                record.envelope.body().authors().as_slice(),
                record.received_at,
                retraction.authors.as_slice(),
                target.body().authors().as_slice(),
            );
    }
    Ok(said)
}

/// Fetches a claim's newest votes and the retractions on its question from an owner. Also returns
/// the number of voters counted.
async fn records_about(
    gatherer: &Arc<ClaimGatherer>,
    id: RecordId,
    claim: &Assertion,
) -> Result<(Vec<StoredRecord>, u32), ReadError> {
    let question = Question {
        subject: claim.subject.clone(),
        predicate: claim.predicate.clone(),
    };
    let plan = QueryPlan::about(question, Rule::None.into());
    let found = gatherer.found(&plan, VoteForm::Newest(id)).await?;
    let voters = found
        .iter()
        .filter_map(|found| found.polls.get(&id))
        .map(|poll| poll.voters)
        .sum();
    // The scan returns no votes other than the newest on this claim.
    let refers = |record: &StoredRecord| {
        record.retraction().is_some()
            || record
                .vote()
                .is_some_and(|vote| RecordId::from(&vote.body.target) == id)
    };
    let records = found
        .into_iter()
        .flat_map(|found| found.claims)
        .map(|held| held.record);
    Ok((records.filter(refers).collect(), voters))
}

/// Follows a claim's `parent_hash` chain. Returns the ancestors, and why the chain ends.
async fn ancestry_of(
    gatherer: &Arc<ClaimGatherer>,
    claim: &Assertion,
) -> Result<(Vec<StoredEnvelope>, HiddenAncestors), RecordError> {
    let mut ancestry = Vec::new();
    let mut next = claim.parent_hash;
    while let Some(parent) = next {
        if ancestry.len() == ANCESTORS_MAX {
            return Ok((ancestry, HiddenAncestors::More(parent)));
        }
        // Ancestors usually have the same subject, so ask its owners first.
        match find_record(gatherer, parent, Some(claim.subject.clone())).await {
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

/// Lists a page of curators' gold standards accepted after `after`, from this node's copy of the
/// global partition. Reads the first `limit`, plus any that share the last one's stamp, and then
/// drops the retracted ones.
pub(crate) async fn gold_standards(
    gatherer: &Arc<ClaimGatherer>,
    after: Stamp,
    limit: usize,
) -> Result<GoldPage, ReadError> {
    gatherer.replica.must_answer()?;
    let standing = gatherer.node.standing(Stamp::MAX);
    let read = gatherer.node.store.read(move |reader| {
        let all = (ReferenceAnchor::GOLD_STANDARDS, ReferenceKind::GoldStandard);
        let times = (after, Stamp::MAX);
        let mut said = whole(said_by(
            (reader, &standing),
            all,
            standing.all_curators(),
            times,
            limit,
        ))?;
        let last = limit
            .checked_sub(1)
            .and_then(|last| said.get(last))
            .map(StoredRecord::stamp);
        said.retain(|gold| last.is_none_or(|last| gold.stamp() <= last));
        let mut gold_standards = Vec::new();
        for record in said {
            let gold = stored(&record)?;
            let standing = standing.on(&subjects(gold.envelope.body()));
            if standing.has_curator::<AgentId>(&record.agents(), record.stamp())
                && !upheld(reader, vec![record], &standing, Stamp::MAX)?.is_empty()
            {
                gold_standards.push(gold);
            }
        }
        Ok(GoldPage {
            gold_standards,
            next: last,
        })
    });
    read.await.or(Err(ReadError::Fault))?
}

async fn evidence_of(
    gatherer: &Arc<ClaimGatherer>,
    id: Option<RecordId>,
    relation: ReferenceKind,
    standing: &Arc<AuthorStanding>,
) -> Result<Option<NamedEvidence>, ReadError> {
    let Some(id) = id else { return Ok(None) };
    let standing = Arc::clone(standing);
    let read = gatherer.node.store.read(move |reader| {
        let record = match reader.get(&id).map_err(|error| to_client_error(&error))? {
            IdLookup::Found(record) => Some(stored(&record)?),
            IdLookup::Erased(_) | IdLookup::Damaged(_) | IdLookup::Absent => None,
        };
        let authors = record
            .as_ref()
            .map(|record| record.envelope.body().authors().as_slice())
            .unwrap_or_default();
        let judgements = judgements(reader, id, relation, JudgedWork::By(authors), &standing)?;
        Ok(Some(NamedEvidence {
            id,
            record,
            judgements,
        }))
    });
    read.await.or(Err(ReadError::Fault))?
}

/// Returns the global records that judge the global record `id`.
async fn global(
    gatherer: &Arc<ClaimGatherer>,
    id: RecordId,
    record: &StoredEnvelope,
    relation: ReferenceKind,
    mut standing: Arc<AuthorStanding>,
) -> Result<Vec<JudgingRecord>, ReadError> {
    gatherer.replica.must_answer()?;
    let authors = record.envelope.body().authors().as_slice().to_vec();
    let is_curation = is_curation(record.envelope.body());
    // A rule or a definition names no subject, so the standing is not narrowed to the prefixes of
    // an author who has retired from them.
    for author in authors.iter().filter(|_| is_curation) {
        let terms = standing.prefix_curators.get(author);
        let end = terms.and_then(|terms| terms.values().max().copied());
        if end < Some(CuratorSet::IN_OFFICE) && end > standing.curators.term_end(author) {
            Arc::make_mut(&mut standing).curators.set_term(*author, end);
        }
    }
    let read = gatherer.node.store.read(move |reader| {
        let work = match is_curation {
            true => JudgedWork::CuratedBy(&authors),
            false => JudgedWork::By(&authors),
        };
        judgements(reader, id, relation, work, &standing)
    });
    read.await.or(Err(ReadError::Fault))?
}

/// The subjects that a record is about, whose curators may judge it.
fn subjects(body: &RecordBody) -> Vec<&str> {
    let subjects = body.subjects().into_iter().flatten();
    subjects.map(Subject::as_str).collect()
}

/// The authors of a global record, and whether it counts only as a curator's.
#[derive(Clone, Copy)]
enum JudgedWork<'a> {
    By(&'a [AgentId]),
    CuratedBy(&'a [AgentId]),
}

/// Whether a global record counts only if a curator signed it.
fn is_curation(body: &RecordBody) -> bool {
    let is_for_curators = matches!(
        body,
        RecordBody::Alias(_) | RecordBody::GoldStandard(_) | RecordBody::Opaque(_)
    );
    is_for_curators && !body.is_of_an_import()
}

/// Whether `claim` is a decision, and `judgement` was signed by a curator who had retired.
fn outlasts(claim: &StoredEnvelope, judgement: &StoredRecord, standing: &AuthorStanding) -> bool {
    let is_decision = claim.envelope.body().assertion().is_some_and(|it| {
        it.meta.get(DECISION_META_KEY).is_some()
            && standing.has_curator::<AgentId>(it.authors.as_slice(), claim.received_at)
    });
    is_decision && standing.has_left::<AgentId>(&judgement.agents(), judgement.stamp())
}

fn judgements(
    reader: &StoreReader,
    id: RecordId,
    relation: ReferenceKind,
    work: JudgedWork<'_>,
    standing: &AuthorStanding,
) -> Result<Vec<JudgingRecord>, ReadError> {
    let (JudgedWork::By(authors) | JudgedWork::CuratedBy(authors)) = work;
    let to = ReferenceAnchor::from(&id);
    let always = (Stamp::ZERO, Stamp::MAX);
    let keys = standing.identities.keys_of_all(authors);
    let counting = standing.curators.iter().chain(keys.iter());
    let said = said_by(
        (reader, standing),
        (to, relation),
        counting,
        always,
        JUDGEMENTS_SHOWN,
    )
    .map_err(|error| to_client_error(&error))?;
    let first = reader.some_referring(
        to,
        relation,
        PostingsEnd::OldestAfter(Stamp::ZERO),
        Stamp::MAX,
        JUDGEMENTS_SHOWN,
    );
    let first = first
        .map_err(|error| to_client_error(&error))?
        .records
        .into_iter()
        .filter(|record| record.home() == Home::GLOBAL);
    // A retraction may itself have been retracted.
    let standing_still: Option<BTreeSet<_>> = match relation {
        ReferenceKind::Retraction => {
            let read = match work {
                JudgedWork::By(_) => withdrawals,
                JudgedWork::CuratedBy(_) => curation_withdrawals,
            };
            let counting = read(reader, (id, authors), standing, Stamp::MAX);
            let counting = counting.map_err(|error| to_client_error(&error))?;
            Some(counting.records.iter().map(StoredRecord::id).collect())
        }
        ReferenceKind::Vote
        | ReferenceKind::Supersedes
        | ReferenceKind::Outcome
        | ReferenceKind::Alias
        | ReferenceKind::GoldStandard
        | ReferenceKind::Successor
        | ReferenceKind::Opaque
        | ReferenceKind::Likeness
        | ReferenceKind::Embedding
        | ReferenceKind::Title
        | ReferenceKind::Quarantine => None,
    };
    let counts = |record: &StoredRecord| match &standing_still {
        Some(counting) => counting.contains(&record.id()),
        None => judges(record, authors, standing),
    };
    let all = said
        .records
        .into_iter()
        .chain(first)
        .map(|record| ((record.stamp(), record.id()), record));
    all.collect::<BTreeMap<_, _>>()
        .values()
        .map(|record| judged(record, counts(record)))
        .collect()
}

fn is_retraction_of(record: &StoredRecord, id: RecordId) -> bool {
    record
        .retraction()
        .is_some_and(|retraction| RecordId::from(&retraction.body.target) == id)
}

fn is_admitted(record: &StoredRecord, standing: &AuthorStanding) -> bool {
    let admission = &standing.admission;
    admission.bar(&record.agents(), record.stamp()).is_none()
}

/// Whether the signers of `record` are admitted, and authorised to judge (for example, retract) a
/// record signed by `authors`.
fn judges(record: &StoredRecord, authors: &[AgentId], standing: &AuthorStanding) -> bool {
    standing.may_judge(&record.agents(), record.stamp(), authors) && is_admitted(record, standing)
}

fn judged(record: &StoredRecord, counts: bool) -> Result<JudgingRecord, ReadError> {
    Ok(JudgingRecord {
        counts,
        record: stored(record)?,
    })
}

fn stored(record: &StoredRecord) -> Result<StoredEnvelope, ReadError> {
    let envelope = record.to_envelope().ok_or(ReadError::Fault)?;
    Ok(StoredEnvelope {
        envelope,
        received_at: record.stamp(),
        target: None,
    })
}
