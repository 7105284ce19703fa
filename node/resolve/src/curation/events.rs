//! Finds when the context of a question changed, for its history.
//!
//! The result is conservative: it may include times at which nothing changed, but misses none.

use crate::curation::aliases::FollowedAliases;
use crate::curation::aliases::set::PREDICATE_ALIASES;
use crate::curation::curated::{evidence_authors, said_by, whole};
use crate::curation::editions::{ALL_EDITIONS, EditionLookup};
use crate::curation::learned::ALL_RUNS;
use crate::curation::rules::ALL_RULES;
use crate::error::to_client_error;
use model::erasure::ErasureNotes;
use model::identities::KnownLink;
use model::lens::{AuthorStanding, ClaimValue, StoredClaim};
use model::record::{Edition, Predicate, PredicateAlias, PredicateRule, Subject};
use model::timeline::HistoryEvents;
use model::{AgentId, Question, RecordId, Stamp};
use plans::ReadError;
use std::collections::{BTreeMap, BTreeSet};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{IdLookup, StoreReader};
use storage::stored::StoredRecord;

/// Maximum number of records read per signer and target; at least as many as any lens reads.
const RECORDS_MAX: usize = 500_000;

/// Looks up past changes to a question's context, up to `as_of`.
#[derive(Clone, Copy, Debug)]
pub struct ContextPast<'a> {
    /// The store.
    pub reader: &'a StoreReader,
    /// The rulings that say whose records count.
    pub standing: &'a AuthorStanding,
    /// All key links up to `as_of`.
    pub links: &'a [KnownLink],
    /// The aliases to follow; `None` if the query ignores aliases.
    pub aliases: Option<&'a FollowedAliases>,
    /// Records that were accepted later are ignored.
    pub as_of: Stamp,
}

impl ContextPast<'_> {
    /// When a question last gained or lost a name, if it ever did.
    pub fn renamed_at(self, question: &Question) -> Result<Option<Stamp>, ReadError> {
        let Some(aliases) = self.aliases else {
            return Ok(None);
        };
        let names = aliases.predicates(&question.predicate);
        let mut said = self.said(PREDICATE_ALIASES, ReferenceKind::Opaque, &[])?;
        said.retain(|record| {
            let alias = record.view::<PredicateAlias>();
            alias.is_some_and(|it| names.contains(&it.from) || names.contains(&it.to))
        });
        let of_predicate = self.with_retractions(said)?.into_iter().max();
        Ok(of_predicate.max(self.subject_renamed_at(&question.subject)?))
    }

    /// Adds to `events` the other context changes that affect `claims`, such as rules, gold
    /// standards, outcomes and retracted sources.
    pub fn add(
        self,
        events: &mut HistoryEvents,
        question: &Question,
        claims: &[StoredClaim<'_>],
    ) -> Result<(), ReadError> {
        let mut sifting = Vec::new();
        let names = self
            .aliases
            .map_or_else(|| vec![question.clone()], |it| it.questions(question));
        for Question { subject, predicate } in &names {
            sifting
                .extend(self.times(ReferenceAnchor::predicate(predicate), ReferenceKind::Opaque)?);
            let gold = ReferenceAnchor::question(subject, predicate);
            events
                .reweighed
                .extend(self.times(gold, ReferenceKind::GoldStandard)?);
        }
        for lead in (self.leads(&names)?.into_iter()).chain([PredicateRule::any_predicate()]) {
            sifting.extend(self.times(ReferenceAnchor::predicate(&lead), ReferenceKind::Opaque)?);
        }
        events
            .reweighed
            .extend(self.times(ALL_RUNS, ReferenceKind::Opaque)?);
        let signers = claims.iter().flat_map(|claim| claim.signers());
        let keys = signers.flat_map(|signer| self.standing.identities.keys(signer.into()));
        let keys = BTreeSet::from_iter(keys);
        sifting.extend(self.relinked_at(&keys));
        for author in keys {
            let outcomes = self.said((&author).into(), ReferenceKind::Outcome, &[])?;
            events
                .reweighed
                .extend(outcomes.iter().map(StoredRecord::stamp));
            sifting.extend(self.edition_times(author, &names)?);
        }
        for value in BTreeSet::from_iter(claims.iter().map(|claim| claim.value)) {
            if let ClaimValue::Reference(name) = value
                && let Ok(subject) = Subject::new(name)
            {
                sifting.extend(self.subject_renamed_at(&subject)?);
            }
        }
        let mut withdrawal = None;
        for ((id, relation), first_named) in named_evidence(claims) {
            let record = self.record(id)?;
            let authors =
                evidence_authors(self.reader, self.standing, id, record.as_ref(), relation);
            let authors = authors.map_err(|error| to_client_error(&error))?;
            sifting.extend(record.map(|it| it.stamp()).filter(|at| *at > first_named));
            let erased =
                |notes: &ErasureNotes| notes.successor_of(id, &authors, self.standing, self.as_of);
            sifting.extend(self.reader.erasure_notes(erased).map(|(since, _)| since));
            let said = self.said((&id).into(), relation, &authors)?;
            let last = said
                .last()
                .filter(|_| relation == ReferenceKind::Retraction);
            withdrawal = withdrawal.max(last.map(|last| (last.stamp(), id)));
            sifting.extend(self.with_retractions(said)?);
        }
        events.since = sifting.into_iter().fold(events.since, Stamp::max);
        events.withdrawn = withdrawal
            .filter(|(at, _)| *at == events.since)
            .map(|(_, id)| id);
        Ok(())
    }

    /// The last time at which an edition took effect on the questions to which `editions` has
    /// applied it, or at which an import that mattered there was undone or restored.
    pub fn edited_at(self, editions: &EditionLookup) -> Result<Stamp, ReadError> {
        let mut since = editions.since();
        for (record, author) in editions.consulted() {
            let said = self.said((&record).into(), ReferenceKind::Retraction, &[author])?;
            since = (self.with_retractions(said)?.into_iter()).fold(since, Stamp::max);
        }
        Ok(since)
    }

    /// The time of the last link of any identity to which one of `keys` may have belonged.
    fn relinked_at(self, keys: &BTreeSet<AgentId>) -> Option<Stamp> {
        let own = self.links.iter().filter(|it| keys.contains(&it.link.key));
        let joined = BTreeSet::from_iter(own.map(|it| it.link.identity));
        let is_concerned = |key| keys.contains(key) || joined.contains(key);
        let mut links = self.links.iter();
        let last = links.rfind(|it| is_concerned(&it.link.identity) || is_concerned(&it.link.key));
        last.map(|it| it.received_at)
    }

    /// Returns the predicates whose rules have ever listed a predicate of `names` in `together`.
    fn leads(self, names: &[Question]) -> Result<BTreeSet<Predicate>, ReadError> {
        let said = self.said(ALL_RULES, ReferenceKind::Opaque, &[])?;
        let rules = said.iter().filter_map(StoredRecord::view::<PredicateRule>);
        let joins = |rule: &PredicateRule| {
            (names.iter()).any(|name| rule.terms.together.contains(&name.predicate))
        };
        Ok(rules.filter(joins).map(|rule| rule.predicate).collect())
    }

    /// Returns the times at which an author's editions covering `names`, or their sources, were
    /// accepted or retracted.
    fn edition_times(self, author: AgentId, names: &[Question]) -> Result<Vec<Stamp>, ReadError> {
        let mut said = self.said(ALL_EDITIONS, ReferenceKind::Opaque, &[author])?;
        let mut sources = BTreeSet::new();
        said.retain(|record| {
            let has_question = |edition: &Edition| {
                let mut names = names.iter();
                names.any(|it| edition.has_question(it.subject.as_str(), it.predicate.as_str()))
            };
            let edition = record.view::<Edition>().filter(has_question);
            sources.extend(edition.as_ref().and_then(|it| it.source_hash));
            edition.is_some()
        });
        for source in sources {
            said.extend(self.record(source)?);
        }
        self.with_retractions(said)
    }

    fn subject_renamed_at(self, subject: &Subject) -> Result<Option<Stamp>, ReadError> {
        let mut times = Vec::new();
        for name in self.aliases.iter().flat_map(|it| it.subjects(subject)) {
            times.extend(self.times(ReferenceAnchor::subject(&name), ReferenceKind::Alias)?);
        }
        Ok(times.into_iter().max())
    }

    /// Returns the times at which curators' records about `to` were accepted, retracted or
    /// restored.
    fn times(self, to: ReferenceAnchor, relation: ReferenceKind) -> Result<Vec<Stamp>, ReadError> {
        self.with_retractions(self.said(to, relation, &[])?)
    }

    fn with_retractions(self, said: Vec<StoredRecord>) -> Result<Vec<Stamp>, ReadError> {
        let retractions = |of: &StoredRecord| {
            self.said((&of.id()).into(), ReferenceKind::Retraction, &of.agents())
        };
        let mut times = Vec::new();
        for record in said {
            times.push(record.stamp());
            for retraction in retractions(&record)? {
                times.push(retraction.stamp());
                times.extend(retractions(&retraction)?.iter().map(StoredRecord::stamp));
            }
        }
        Ok(times)
    }

    fn said(
        self,
        to: ReferenceAnchor,
        relation: ReferenceKind,
        authors: &[AgentId],
    ) -> Result<Vec<StoredRecord>, ReadError> {
        let keys = self.standing.identities.keys_of_all(authors);
        let signers = self.standing.curators.iter().chain(keys.iter());
        whole(said_by(
            (self.reader, self.standing),
            (to, relation),
            signers,
            (Stamp::ZERO, self.as_of),
            RECORDS_MAX,
        ))
    }

    fn record(self, id: RecordId) -> Result<Option<StoredRecord>, ReadError> {
        Ok(
            match self
                .reader
                .get(&id)
                .map_err(|error| to_client_error(&error))?
            {
                IdLookup::Found(record) => Some(record).filter(|it| it.stamp() <= self.as_of),
                IdLookup::Damaged(_) | IdLookup::Erased(_) | IdLookup::Absent => None,
            },
        )
    }
}

/// Maps each source and epoch that `claims` cite, paired with the relation that ends it, to the
/// time of its first citation.
fn named_evidence(claims: &[StoredClaim<'_>]) -> BTreeMap<(RecordId, ReferenceKind), Stamp> {
    let mut named = BTreeMap::new();
    for claim in claims {
        let source = claim.source.map(|id| (id, ReferenceKind::Retraction));
        let epoch = claim.epoch.map(|id| (id, ReferenceKind::Supersedes));
        for key in source.into_iter().chain(epoch) {
            let first = named.entry(key).or_insert(claim.received_at);
            *first = claim.received_at.min(*first);
        }
    }
    named
}
