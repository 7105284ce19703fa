//! Reads the statements in force on sources, epochs, agents and subjects from this node's copy of
//! the global partition.
//!
//! Statements are looked up by author, so those of unauthorised agents cannot crowd them out.

use crate::curation::judgements::{as_retraction, is_global};
use crate::error::to_client_error;
use crate::incremental_cache::{IncrementalCache, IncrementalValue};
use model::lens::{
    AgentFindings, AuthorStanding, LensFeature, Millionths, RetractionRule, StoredOutcome,
};
use model::{AgentId, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{PostedRecords, PostingsEnd, ReadError, StoreReader};
use storage::stored::StoredRecord;

/// Minimum number of outcomes worth caching; fewer are cheaper to read again.
const OUTCOMES_MIN: usize = 256;
/// Maximum total number of cached outcomes. Each takes about 100 bytes.
const OUTCOMES_MAX: usize = 500_000;

/// A cache of the outcomes that curators recorded for agents, keyed by
/// [`ReferenceAnchor::by_agent`].
#[derive(Debug)]
pub(crate) struct CuratedOutcomes(IncrementalCache<ReferenceAnchor, CuratorFinding>);

/// The outcomes that one curator recorded for one agent.
#[derive(Debug, Default)]
struct CuratorFinding {
    findings: AgentFindings,
    /// The log position at which to resume reading outcomes.
    from: LogPosition,
    damaged: BTreeSet<LogPosition>,
}

impl IncrementalValue for CuratorFinding {
    fn size(&self) -> usize {
        self.findings.len()
    }
}

impl Default for CuratedOutcomes {
    fn default() -> Self {
        Self::with(OUTCOMES_MIN)
    }
}

impl CuratedOutcomes {
    /// Creates a cache that keeps only entries with at least `outcomes_min` outcomes.
    pub(crate) fn with(outcomes_min: usize) -> Self {
        Self(IncrementalCache::with(outcomes_min, OUTCOMES_MAX))
    }

    /// Returns an identity's trust at `as_of`, or `None` if no outcome has changed it. The inner
    /// error is the position of a damaged outcome. If its outcomes are cached, only new ones are
    /// read.
    pub(crate) fn trust(
        &self,
        reader: &StoreReader,
        agent: AgentId,
        standing: &AuthorStanding,
        as_of: Stamp,
    ) -> Result<Result<Option<Millionths>, LogPosition>, ReadError> {
        let mut judged = Vec::new();
        for key in standing.identities.keys(agent) {
            let about = ReferenceAnchor::from(&key);
            if reader.may_be_referred_to(about, ReferenceKind::Outcome, &standing.curators)? {
                judged.extend(standing.curators.iter().map(|curator| (about, curator)));
            }
        }
        if judged.is_empty() {
            return Ok(Ok(None));
        }
        let mut all = AgentFindings::default();
        for (about, curator) in judged {
            let signed = about.by_agent(curator);
            let go_on = |found: &mut CuratorFinding, reader: &StoreReader| {
                let mut take = |record: StoredRecord| {
                    let outcome = record.outcome();
                    let judgement = outcome
                        .map(|outcome| StoredOutcome::of(record.id(), record.stamp(), outcome));
                    judgement
                        .into_iter()
                        .for_each(|judgement| found.findings.take(&judgement));
                };
                // Read outcomes of any time; those after `as_of` are ignored later.
                let visited = reader.visit_referring(
                    signed,
                    ReferenceKind::Outcome,
                    found.from,
                    Stamp::MAX,
                    &mut take,
                )?;
                found.from = visited.next;
                found.damaged.extend(visited.damaged);
                Ok(())
            };
            let until = Some(counts_until(standing, curator)).filter(|it| *it < Stamp::MAX);
            let say = |found: &CuratorFinding| {
                let findings = match until {
                    Some(until) => found.findings.until(until),
                    None => found.findings.clone(),
                };
                (findings, found.damaged.first().copied())
            };
            let (findings, damaged) = self.0.ask(
                reader,
                &signed,
                (|_: &CuratorFinding| true, |_: &CuratorFinding| false),
                go_on,
                say,
            )?;
            if let Some(position) = damaged {
                return Ok(Err(position));
            }
            all.join(findings);
        }
        Ok(Ok(all.trust(as_of)))
    }
}

/// Minimum number of records read per signer when only admitted agents count, since some records
/// may be discarded as not admitted.
const BARRED_MAX: usize = 100;

/// Reads the records by `signers` that refer to `to` by `relation`, stamped in `(after, as_of]` and
/// not barred. Takes each signer's first `limit` records, plus any that share the last one's stamp.
/// The result is deduplicated and sorted by stamp and id.
pub fn said_by<'a>(
    (reader, standing): (&StoreReader, &AuthorStanding),
    (to, relation): (ReferenceAnchor, ReferenceKind),
    signers: impl IntoIterator<Item = &'a AgentId> + Clone,
    (after, as_of): (Stamp, Stamp),
    limit: usize,
) -> Result<PostedRecords, ReadError> {
    let windows = |_: &AgentId| [Some((PostingsEnd::OldestAfter(after), as_of)), None];
    read_by((reader, standing), (to, relation), signers, windows, limit)
}

/// Like [`said_by`] from the beginning of time, but from lens version 7 on takes each signer's last
/// `limit` records. So no signer uses the limit up. Records that a signer sent after retiring or
/// being blocked do not displace its earlier ones.
pub(crate) fn last_said_by<'a>(
    (reader, standing): (&StoreReader, &AuthorStanding),
    about: (ReferenceAnchor, ReferenceKind),
    signers: impl IntoIterator<Item = &'a AgentId> + Clone,
    as_of: Stamp,
    limit: usize,
) -> Result<PostedRecords, ReadError> {
    if !standing.has(LensFeature::NewestJudgements) {
        let times = (Stamp::ZERO, as_of);
        return said_by((reader, standing), about, signers, times, limit);
    }
    let windows = |signer: &AgentId| {
        let earlier = Some(counts_until(standing, signer)).filter(|end| *end < as_of);
        [Some(as_of), earlier].map(|end| Some((PostingsEnd::Newest, end?)))
    };
    read_by((reader, standing), about, signers, windows, limit)
}

/// Reads the records about something that curators of all subjects signed while in office; see
/// [`last_said_by`].
pub fn curated(
    (reader, standing): (&StoreReader, &AuthorStanding),
    about: (ReferenceAnchor, ReferenceKind),
    as_of: Stamp,
    limit: usize,
) -> Result<PostedRecords, ReadError> {
    let mut said = last_said_by((reader, standing), about, &standing.curators, as_of, limit)?;
    (said.records).retain(|it| standing.has_curator::<AgentId>(&it.agents(), it.stamp()));
    Ok(said)
}

/// The time at which an agent retired or was blocked; `Stamp::MAX` if neither.
fn counts_until(standing: &AuthorStanding, agent: &AgentId) -> Stamp {
    let blocked = standing.admission.blocked.get(agent).copied();
    let ends = blocked.into_iter().chain(standing.curators.term_end(agent));
    ends.min().unwrap_or(Stamp::MAX)
}

/// Reads up to `limit` records in each of a signer's `windows`: from which end, and up to when.
fn read_by<'a>(
    (reader, standing): (&StoreReader, &AuthorStanding),
    (to, relation): (ReferenceAnchor, ReferenceKind),
    signers: impl IntoIterator<Item = &'a AgentId> + Clone,
    windows: impl Fn(&AgentId) -> [Option<(PostingsEnd, Stamp)>; 2],
    limit: usize,
) -> Result<PostedRecords, ReadError> {
    let mut said = PostedRecords::default();
    if !reader.may_be_referred_to(to, relation, signers.clone())? {
        return Ok(said);
    }
    // If admission is restricted, records that count may come after barred ones.
    let admission = &standing.admission;
    let limit = match admission.is_open() {
        true => limit,
        false => limit.max(BARRED_MAX),
    };
    let counts = |record: &StoredRecord| admission.bar(&record.agents(), record.stamp()).is_none();
    let mut records = BTreeMap::new();
    for signer in signers {
        for (end, as_of) in windows(signer).into_iter().flatten() {
            let found = reader.some_referring(to.by_agent(signer), relation, end, as_of, limit)?;
            said.damaged.extend(found.damaged);
            let found = found.records.into_iter().filter(counts);
            records.extend(found.map(|record| ((record.stamp(), record.id()), record)));
        }
    }
    said.records = records.into_values().collect();
    Ok(said)
}

/// Returns the records, or fails if any is damaged: an incomplete set might change an answer.
pub fn whole(
    said: Result<PostedRecords, ReadError>,
) -> Result<Vec<StoredRecord>, plans::ReadError> {
    let said = said.map_err(|error| to_client_error(&error))?;
    let Some(position) = said.damaged.first() else {
        return Ok(said.records);
    };
    let what = format!(
        "a curator's record is damaged on this node, at {position}, and is being fetched; ask \
         another node"
    );
    Err(plans::ReadError::NotReady { what })
}

/// The authors of the source or epoch `id`, whose record is `record` if the store has it. Of an
/// erased one, only those are known whose identities have ended it by `relation`.
pub fn evidence_authors(
    reader: &StoreReader,
    standing: &AuthorStanding,
    id: RecordId,
    record: Option<&StoredRecord>,
    relation: ReferenceKind,
) -> Result<Vec<AgentId>, ReadError> {
    if record.is_some() || !reader.erasure_notes(|notes| notes.has_evidence(id)) {
        return Ok(record.map(StoredRecord::agents).unwrap_or_default());
    }
    let mut authors = BTreeSet::new();
    let is_author = |key: &AgentId| reader.erasure_notes(|notes| notes.is_author(id, *key));
    let mut take = |end: StoredRecord| {
        let keys = end.agents().into_iter();
        let linked = keys.flat_map(|key| standing.identities.keys(key));
        authors.extend(linked.filter(is_author));
    };
    let from = LogPosition::START;
    reader.visit_referring((&id).into(), relation, from, Stamp::MAX, &mut take)?;
    Ok(Vec::from_iter(authors))
}

/// Maximum number of retractions read per record and agent; see [`last_said_by`].
pub(crate) const RETRACTIONS_MAX: usize = 100;

/// Returns the retractions of a global record that are in force at `as_of`: those by its `authors`
/// or a curator that no authorised agent has undone.
pub(crate) fn withdrawals(
    reader: &StoreReader,
    (id, authors): (RecordId, &[AgentId]),
    standing: &AuthorStanding,
    as_of: Stamp,
) -> Result<PostedRecords, ReadError> {
    let rule = RetractionRule {
        standing,
        authors,
        is_curation: false,
    };
    retractions_in_force(reader, id, &rule, as_of)
}

/// Like [`withdrawals`], for a record that counts only as a curator's, such as an alias or a rule.
/// Its author cannot retract or restore it after retiring.
pub(crate) fn curation_withdrawals(
    reader: &StoreReader,
    (id, authors): (RecordId, &[AgentId]),
    standing: &AuthorStanding,
    as_of: Stamp,
) -> Result<PostedRecords, ReadError> {
    let rule = RetractionRule {
        standing,
        authors,
        is_curation: true,
    };
    retractions_in_force(reader, id, &rule, as_of)
}

/// Returns the retractions of the global record `id` that are in force at `as_of` under `rule`.
pub fn retractions_in_force(
    reader: &StoreReader,
    id: RecordId,
    rule: &RetractionRule<'_, AgentId>,
    as_of: Stamp,
) -> Result<PostedRecords, ReadError> {
    let standing = rule.standing;
    let retractions_of = |id: RecordId, signers: &[AgentId]| {
        let mut said = retractions_by((reader, standing), id, signers, as_of)?;
        said.records.retain(|record| is_global(record, standing));
        Ok::<_, ReadError>(said)
    };
    let mut in_force = retractions_of(id, rule.authors)?;
    for record in std::mem::take(&mut in_force.records) {
        let undoings = retractions_of(record.id(), &record.agents())?;
        in_force.damaged.extend(undoings.damaged);
        let undoings = Vec::from_iter(undoings.records.iter().filter_map(as_retraction));
        if as_retraction(&record).is_some_and(|it| rule.is_in_force(&it, &undoings)) {
            in_force.records.push(record);
        }
    }
    Ok(in_force)
}

/// Reads the retractions of `id` that curators or the identities of `signers` have signed. Those of
/// other agents never count.
pub(crate) fn retractions_by(
    (reader, standing): (&StoreReader, &AuthorStanding),
    id: RecordId,
    signers: &[AgentId],
    as_of: Stamp,
) -> Result<PostedRecords, ReadError> {
    let signers = standing.identities.keys_of_all(signers);
    let judges = standing.curators.iter().chain(signers.iter());
    let about = (ReferenceAnchor::from(&id), ReferenceKind::Retraction);
    last_said_by((reader, standing), about, judges, as_of, RETRACTIONS_MAX)
}

/// Filters out the curators' records that their authors or a curator had retracted by `as_of`.
pub fn upheld(
    reader: &StoreReader,
    said: Vec<StoredRecord>,
    standing: &AuthorStanding,
    as_of: Stamp,
) -> Result<Vec<StoredRecord>, plans::ReadError> {
    let mut upheld = Vec::with_capacity(said.len());
    for record in said {
        let authors = record.agents();
        let about = (record.id(), authors.as_slice());
        if whole(curation_withdrawals(reader, about, standing, as_of))?.is_empty() {
            upheld.push(record);
        }
    }
    Ok(upheld)
}

#[cfg(test)]
mod tests {
    use crate::curation::curated::*;
    use crate::fixture::{WALL_MS, WrittenChange, agent, open, record};
    use model::lens::{LensVersion, TRUST_AT_START};

    /// More unauthorised statements than a read would ever load while looking for an authorised
    /// one.
    const STRANGERS: usize = 10_001;

    #[test]
    fn a_statement_that_counts_is_found_among_any_number_of_others() {
        let (mut appender, reader) = open();
        let stranger = 0;
        let curator = 1;
        let judged = 2;
        let standing = AuthorStanding {
            curators: [agent(curator)].into(),
            ..AuthorStanding::default()
        };
        let mut write = |written, numbers: std::ops::Range<usize>| {
            for number in numbers {
                appender
                    .append(vec![record(written, number, &[]).unwrap()], WALL_MS)
                    .unwrap();
            }
        };
        write(
            WrittenChange::Outcome {
                author: stranger,
                agent: judged,
            },
            0..STRANGERS,
        );
        let outcomes = CuratedOutcomes::default();
        let now = || reader.last_stamp();
        let trust = || {
            outcomes
                .trust(&reader, agent(judged), &standing, now())
                .unwrap()
                .unwrap()
        };
        assert_eq!(trust(), None);
        write(
            WrittenChange::Outcome {
                author: curator,
                agent: judged,
            },
            0..1,
        );
        assert!(trust().is_some_and(|trust| trust < TRUST_AT_START));
        let about = (
            ReferenceAnchor::from(&agent(judged)),
            ReferenceKind::Outcome,
        );
        let said = said_by(
            (&reader, &standing),
            about,
            &standing.curators,
            (Stamp::ZERO, Stamp::MAX),
            2,
        )
        .unwrap();
        assert_eq!(
            said.records
                .iter()
                .map(StoredRecord::agents)
                .collect::<Vec<_>>(),
            [[agent(curator)]]
        );
    }

    #[test]
    fn a_curators_newest_records_are_read_up_to_her_retirement_from_version_7_on() {
        let (mut appender, reader) = open();
        let outcome = WrittenChange::Outcome {
            author: 1,
            agent: 2,
        };
        let stamps = [0, 1, 2, 3].map(|number| {
            let record = record(outcome, number, &[]).unwrap();
            appender.append(vec![record], WALL_MS).unwrap();
            reader.last_stamp()
        });
        let read = |version, term_end| {
            let mut standing = AuthorStanding::default();
            standing.lenses.version = version;
            standing.curators.set_term(agent(1), Some(term_end));
            let about = (ReferenceAnchor::from(&agent(2)), ReferenceKind::Outcome);
            let said = curated((&reader, &standing), about, Stamp::MAX, 2).unwrap();
            Vec::from_iter(said.records.iter().map(StoredRecord::stamp))
        };
        assert_eq!(read(LensVersion::V6, Stamp::MAX), stamps[..2]);
        assert_eq!(read(LensVersion::V6, stamps[0]), stamps[..1]);
        assert_eq!(read(LensVersion::V7, Stamp::MAX), stamps[2..]);
        assert_eq!(read(LensVersion::V7, stamps[1]), stamps[..2]);
    }
}
