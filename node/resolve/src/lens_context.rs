//! Loads the context that a lens needs in addition to a question's claims, from this node's copy of
//! the global partition.
//!
//! This module decides only whose statements are authorised; the lens draws the conclusions. Each
//! fact is looked up once per page of answers.

use crate::curation::GlobalView;
use crate::curation::aliases::FollowedAliases;
use crate::curation::curated::{evidence_authors, said_by, withdrawals};
use crate::curation::decisions::{is_decision, is_sampled, is_uncurated};
use crate::curation::editions::{EditionLookup, note_exclusions_at_decisions};
use crate::curation::gold::gold_on;
use crate::curation::judgements::{as_retraction, under_their_targets};
use crate::curation::learned::LearnedLookup;
use crate::curation::predicates::{ALL_DEFINITIONS, DefinedTerms, defined, undefined};
use crate::curation::rules::{QuestionRules, RuleLookup, RuleView};
use crate::curation::source_names::NameView;
use crate::curation::tables::head_of;
use crate::error::ContextError;
use crate::scan::{ReadCaches, ScannedQuestion, take};
use model::basis::{ArchivedClaim, SourceChanges};
use model::editions::{
    ClaimExclusions, EditedQuestion, EditionEffects, EditionId, SourceClaim, TableCell,
};
use model::erasure::ErasureNotes;
use model::identities::{Identities, name_with_id};
use model::lens::{
    AuthorStanding, JointRule, KnownSource, LensContext, LensFeature, Millionths, SourceIdentity,
    StoredClaim, VoteCount, VotePoll, apply_ends,
};
use model::record::{Predicate, PredicateRule, SourceClass};
use model::{AgentId, Question, RecordId, Stamp, Timestamp};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::slice::from_ref;
use std::sync::Arc;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// Loads and memoises sources, rules, trust and other context for one page of answers.
#[derive(Debug)]
pub struct ClaimContext<'a> {
    reader: &'a StoreReader,
    caches: &'a ReadCaches,
    /// The cluster-wide standing of authors, not narrowed to any subject.
    ruled: Arc<AuthorStanding>,
    /// The authors' permissions on the subject of the question loaded last. All memoised values
    /// depend on who its curators are.
    standing: Arc<AuthorStanding>,
    /// Whether the links have been read, and `ruled` and `standing` have their identities.
    has_identities: bool,
    /// Records that were accepted later are ignored.
    pub as_of: Stamp,
    sources: BTreeMap<RecordId, Option<KnownSource>>,
    epochs: BTreeMap<RecordId, Option<RecordId>>,
    /// The titles of the sources, which may be empty, with the identities of their signers.
    titles: BTreeMap<RecordId, (String, Vec<AgentId>)>,
    /// Whether other identities have the title of a source too. Looked up when it is shown.
    has_namesakes: RefCell<BTreeMap<RecordId, bool>>,
    /// The memoised definition of each predicate.
    definitions: BTreeMap<Predicate, DefinedTerms>,
    /// True once it is known that no predicate has a definition.
    lacks_definitions: bool,
    rules: RuleLookup,
    /// Unsigned rules to treat as in force, for a dry run.
    trial: &'a [PredicateRule],
    /// The memoised trust of each agent; `None` if it still has the initial value.
    trust: BTreeMap<AgentId, Option<Millionths>>,
    learned: LearnedLookup,
    editions: EditionLookup,
    /// Each source's latest edition of the table whose cells are being listed.
    heads: BTreeMap<AgentId, Option<EditionId>>,
    /// True if gold standards need no look-up.
    lacks_gold: bool,
    aliases: Option<&'a FollowedAliases>,
}

impl<'a> ClaimContext<'a> {
    /// Creates an empty context that ignores records accepted after `as_of`.
    pub fn new(
        reader: &'a StoreReader,
        caches: &'a ReadCaches,
        standing: Arc<AuthorStanding>,
        as_of: Stamp,
    ) -> Self {
        Self {
            reader,
            caches,
            ruled: Arc::clone(&standing),
            standing,
            has_identities: false,
            as_of,
            sources: BTreeMap::new(),
            epochs: BTreeMap::new(),
            titles: BTreeMap::new(),
            has_namesakes: RefCell::default(),
            definitions: BTreeMap::new(),
            lacks_definitions: false,
            rules: RuleLookup::default(),
            trial: &[],
            trust: BTreeMap::new(),
            learned: LearnedLookup::default(),
            editions: EditionLookup::default(),
            heads: BTreeMap::new(),
            lacks_gold: matches!(reader.has_none(ReferenceKind::GoldStandard), Ok(true)),
            aliases: None,
        }
    }

    /// Makes the context follow aliases: gold standards under every name apply, as does the
    /// preferred predicate's definition.
    pub fn following(self, aliases: &'a FollowedAliases) -> Self {
        let aliases = Some(aliases);
        Self { aliases, ..self }
    }

    /// Makes the context apply the `trial` rules, as if curators had just signed them.
    pub fn trying(self, trial: &'a [PredicateRule]) -> Self {
        Self { trial, ..self }
    }

    /// Whether everything loaded so far is independent of the clock. Trust is not, since it decays.
    pub fn lasts(&self) -> bool {
        self.trust.values().all(Option::is_none)
    }

    /// Returns the identities that links make. The first call adds them to the standing.
    pub fn identities(&mut self) -> Result<Identities, ContextError> {
        if !self.has_identities {
            let cache = &self.caches.identities;
            if let Some(linked) = cache.linked(self.reader, &self.ruled, self.as_of)? {
                self.standing = Arc::clone(&linked);
                self.ruled = linked;
            }
            self.has_identities = true;
        }
        Ok(self.ruled.identities.clone())
    }

    /// Builds the lens context for a question, and gives its claims the identities of their
    /// signers as authors.
    ///
    /// `claims` must be all claims of `found` up to `as_of`, in the same order. A claim that an
    /// edition keeps gets that edition's source, and claims that an edition states together get one
    /// timestamp.
    pub fn of<'c>(
        &mut self,
        claims: &mut [StoredClaim<'c>],
        found: &'c ScannedQuestion,
    ) -> Result<LensContext, ContextError> {
        found.linked_authors.attribute(claims, &self.identities()?);
        self.turn_to(&found.question);
        let predicate = self.preferred(&found.question.predicate);
        let (cardinality, policy, unit) = self.defined(predicate)?;
        let as_of = self.as_of;
        let records = found.claims.iter().map(|held| &held.record);
        let records = records.filter(|record| record.stamp() <= as_of);
        let mut edited = EditedQuestion {
            claims,
            cardinality,
            effects: EditionEffects::default(),
            confirmations: BTreeMap::new(),
        };
        let view = GlobalView {
            reader: self.reader,
            caches: self.caches,
            standing: &self.standing,
            as_of,
        };
        self.editions.apply(view, &mut edited, records.clone())?;
        note_exclusions_at_decisions(view, &mut edited, records.clone())?;
        let EditedQuestion {
            claims,
            effects: editions,
            confirmations,
            ..
        } = edited;
        for claim in claims.iter_mut() {
            let confirmation = confirmations.get(&claim.id);
            claim.source = confirmation.and_then(|it| it.source).or(claim.source);
        }
        let admission = &self.standing.admission;
        let counts =
            |record: &&StoredRecord| admission.bar(&record.agents(), record.stamp()).is_none();
        let decisions = records
            .clone()
            .filter(|record| is_decision(record, &self.standing));
        let sampled = decisions.clone().filter(|it| is_sampled(it));
        let sampled = sampled.map(StoredRecord::id).collect();
        let decisions = decisions.map(StoredRecord::id).collect();
        let uncurated = (records.clone()).filter(|record| is_uncurated(record, &self.standing));
        let uncurated_decisions = uncurated.map(StoredRecord::id).collect();
        let mut judgements = under_their_targets(records.clone(), &self.standing);
        judgements.retain(counts);
        let retractions = judgements
            .iter()
            .copied()
            .filter_map(as_retraction)
            .collect();
        let mut sources = BTreeMap::new();
        let mut superseded_epochs = BTreeMap::new();
        let mut trust = BTreeMap::new();
        for claim in &*claims {
            if let Some(id) = claim.source {
                sources.extend(self.source(id)?.map(|source| (id, source)));
            }
            if let Some(id) = claim.epoch {
                superseded_epochs.extend(self.successor(id)?.map(|successor| (id, successor)));
            }
            for agent in claim.authors.iter().map(AgentId::from) {
                trust.extend(self.trusted(agent)?.map(|trusted| (agent, trusted)));
            }
        }
        let standing = AuthorStanding::clone(&self.standing);
        let polls = self.polls(found, &judgements);
        let rules = self.rules(&found.question)?;
        let referents = self
            .aliases
            .map(|aliases| aliases.referents(&found.question.subject, claims));
        let mut context = LensContext {
            predicate: predicate.to_string(),
            policy,
            unit,
            rule: rules.own,
            tie_rule: rules.ties,
            joint: rules.joint.map(|known| JointRule {
                known,
                choices: Vec::new(),
            }),
            decisions,
            uncurated_decisions,
            sampled,
            source_changes: SourceChanges::default(),
            gold: Vec::new(),
            reliability: None,
            cardinality,
            standing,
            retractions,
            sources,
            confirmations,
            editions,
            citations: self.citations(claims),
            referents: referents.unwrap_or_default(),
            superseded_epochs,
            trust,
            polls,
        };
        apply_ends(claims, &context, as_of);
        if !context.decisions.is_empty() {
            let retracted_at = judgements.iter().filter_map(|record| {
                let signed = record.retraction()?;
                Some((record.id(), Timestamp::from(&signed.body.timestamp)))
            });
            let archived = Vec::from_iter(archived(claims, records));
            context.source_changes =
                SourceChanges::of(&archived, &context, &retracted_at.collect());
        }
        Ok(context)
    }

    /// The curators' rules for a question.
    fn rules(&mut self, question: &Question) -> Result<QuestionRules, ContextError> {
        let view = RuleView {
            reader: self.reader,
            caches: self.caches,
            standing: &self.ruled,
            aliases: self.aliases,
            trial: self.trial,
            as_of: self.as_of,
        };
        self.rules.on(view, question)
    }

    /// The name under which a predicate is answered.
    pub fn preferred<'p>(&self, predicate: &'p Predicate) -> &'p Predicate
    where
        'a: 'p,
    {
        (self.aliases).map_or(predicate, |aliases| aliases.preferred(predicate))
    }

    /// Adds the gold standards on a question and the learned run in force, which only some lenses
    /// use.
    pub fn add_gold_and_learning(
        &mut self,
        context: &mut LensContext,
        question: &Question,
    ) -> Result<(), ContextError> {
        let view = GlobalView {
            reader: self.reader,
            caches: self.caches,
            standing: &self.standing,
            as_of: self.as_of,
        };
        let learned = self.learned.in_force(view, question.subject.as_str())?;
        context.reliability = learned.map(|run| run.model);
        if self.standing.curators.is_empty() || self.lacks_gold {
            return Ok(());
        }
        let names = self.aliases.map(|aliases| aliases.questions(question));
        for name in names.as_deref().unwrap_or(from_ref(question)) {
            let gold = gold_on((self.reader, &self.standing), name, self.as_of)?;
            context.gold.extend(gold);
        }
        (context.gold).sort_by_key(|gold| (gold.received_at, gold.id));
        Ok(())
    }

    /// Returns the title of a claim's source, if it is loaded and one of the claim's `authors`
    /// signed it. Anyone can cite any source, so citing alone must not reveal its title. A title
    /// that several identities share is followed by the author's short id.
    pub fn title(
        &self,
        source: Option<RecordId>,
        mut authors: impl Iterator<Item = AgentId>,
    ) -> Option<String> {
        let source = source?;
        let (title, signers) = self.titles.get(&source)?;
        let author = authors.find(|author| !title.is_empty() && signers.contains(author))?;
        let view = NameView {
            reader: self.reader,
            standing: &self.standing,
            as_of: self.as_of,
        };
        // If the namesakes cannot be read, showing the id is the safe side.
        let look_up = || {
            let is_repeated = || self.caches.global.is_title_repeated(self.reader, title);
            self.standing.has(LensFeature::SourceNames)
                && is_repeated().unwrap_or(true)
                && view.has_namesakes(title, signers).unwrap_or(true)
        };
        let mut known = self.has_namesakes.borrow_mut();
        Some(match known.entry(source).or_insert_with(look_up) {
            true => name_with_id(title, author),
            false => title.clone(),
        })
    }

    /// Whether an edition may attribute claims to `source` that do not cite it themselves.
    pub fn has_confirmed_claims(&mut self, source: RecordId) -> Result<bool, ContextError> {
        let identities = self.identities()?;
        let standing = Arc::clone(&self.standing);
        let view = self.edition_view(&standing);
        for signer in self.global(source)?.iter().flat_map(StoredRecord::agents) {
            let author = identities.identity(signer);
            if self.editions.names_source(view, author, source)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Describes the cells of `own`, the claims of `author` on the question that was loaded last,
    /// for the next edition of the table whose name has the hash `table`. Also returns the edition
    /// that the next one follows.
    pub fn table_cells<'c>(
        &mut self,
        author: AgentId,
        table: [u8; 32],
        own: &mut [SourceClaim<'c>],
        exclusions: &ClaimExclusions<'_>,
    ) -> Result<(Option<EditionId>, Vec<TableCell<'c>>), ContextError> {
        let standing = Arc::clone(&self.standing);
        let view = self.edition_view(&standing);
        let known = self.heads.get(&author).copied();
        let (head, cells) = self.editions.with(view, author, |editions| {
            let head = known.unwrap_or_else(|| head_of(editions, table));
            (head, editions.table_cells(own, head, exclusions))
        })?;
        self.heads.insert(author, head);
        Ok((head, cells))
    }

    /// The editions that were applied to the questions loaded so far.
    pub fn editions(&self) -> &EditionLookup {
        &self.editions
    }

    fn edition_view<'v>(&self, standing: &'v AuthorStanding) -> GlobalView<'v>
    where
        'a: 'v,
    {
        GlobalView {
            reader: self.reader,
            caches: self.caches,
            standing,
            as_of: self.as_of,
        }
    }

    /// Returns the claims that cite a source which none of their authors is known to have signed.
    /// The sources must already be loaded.
    fn citations(&self, claims: &[StoredClaim<'_>]) -> BTreeSet<RecordId> {
        let cites = |claim: &&StoredClaim<'_>| {
            claim.source.is_some_and(|source| {
                let signers = self
                    .titles
                    .get(&source)
                    .map(|(_, signers)| signers.as_slice());
                let mut authors = claim.authors.iter().map(AgentId::from);
                !authors.any(|author| signers.unwrap_or_default().contains(&author))
            })
        };
        claims.iter().filter(cites).map(|claim| claim.id).collect()
    }

    /// Clears the memoised context if `question` has different curators from the previous one.
    fn turn_to(&mut self, question: &Question) {
        if self.ruled.prefix_curators.is_empty() {
            return;
        }
        let standing = self.ruled.on(&[question.subject.as_str()]);
        if standing.curators != self.standing.curators {
            let standing = Arc::new(standing.into_owned());
            *self = Self {
                ruled: Arc::clone(&self.ruled),
                has_identities: self.has_identities,
                aliases: self.aliases,
                trial: self.trial,
                ..Self::new(self.reader, self.caches, standing, self.as_of)
            };
        }
    }

    fn defined(&mut self, predicate: &Predicate) -> Result<DefinedTerms, ContextError> {
        if let Some(known) = self.definitions.get(predicate) {
            return Ok(known.clone());
        }
        self.lacks_definitions =
            self.lacks_definitions || !self.caches.global.may_have(self.reader, ALL_DEFINITIONS)?;
        if self.lacks_definitions {
            return Ok(undefined(predicate));
        }
        let aliases = self
            .aliases
            .filter(|_| self.standing.has(LensFeature::AliasedDefinitions));
        let other_names = aliases
            .and_then(|aliases| aliases.predicates(predicate).get(1..))
            .unwrap_or_default();
        let defined = defined(
            (self.reader, &self.standing),
            predicate,
            other_names,
            self.as_of,
        )?;
        self.definitions.insert(predicate.clone(), defined.clone());
        Ok(defined)
    }

    fn source(&mut self, id: RecordId) -> Result<Option<KnownSource>, ContextError> {
        if let Some(known) = self.sources.get(&id) {
            return Ok(*known);
        }
        let record = self.global(id)?;
        let signed = record.as_ref().and_then(StoredRecord::source);
        let source = signed.and(record.as_ref());
        let authors = evidence_authors(
            self.reader,
            &self.standing,
            id,
            source,
            ReferenceKind::Retraction,
        )?;
        let about = (id, authors.as_slice());
        let withdrawn = withdrawals(self.reader, about, &self.standing, self.as_of)?;
        if let Some(position) = withdrawn.damaged.first() {
            return Err(ContextError::Damaged(position.to_string()));
        }
        let withdrawn_by = withdrawn.records.first().map(StoredRecord::id);
        // If the source's record is missing, only its retraction and a noted tier can be known.
        let class = signed.map(|signed| SourceClass::from(&signed.body.source_class));
        let class = class.or_else(|| self.reader.erasure_notes(|notes| notes.tier_of(id)));
        let identity = signed.map_or(SourceIdentity(id.0), |signed| {
            SourceIdentity::of(&id, signed.body.url.as_str(), signed.body.title.as_str())
        });
        let known = (class.is_some() || withdrawn_by.is_some()).then(|| KnownSource {
            class: class.unwrap_or(SourceClass::Regulatory),
            identity,
            withdrawn_by,
        });
        let title = signed.map(|signed| signed.body.title.as_str());
        let identities = &self.standing.identities;
        let authors = Vec::from_iter(authors.iter().map(|key| identities.identity(*key)));
        self.titles
            .extend(title.map(|title| (id, (title.to_owned(), authors))));
        self.sources.insert(id, known);
        Ok(known)
    }

    fn successor(&mut self, id: RecordId) -> Result<Option<RecordId>, ContextError> {
        if let Some(known) = self.epochs.get(&id) {
            return Ok(*known);
        }
        let record = self.global(id)?;
        let epoch = record.as_ref().filter(|it| it.epoch().is_some());
        let authors = evidence_authors(
            self.reader,
            &self.standing,
            id,
            epoch,
            ReferenceKind::Supersedes,
        )?;
        let stored = self.first_that_counts((&id).into(), ReferenceKind::Supersedes, &authors)?;
        let erased =
            |notes: &ErasureNotes| notes.successor_of(id, &authors, &self.standing, self.as_of);
        let successor = stored.or_else(|| Some(self.reader.erasure_notes(erased)?.1));
        self.epochs.insert(id, successor);
        Ok(successor)
    }

    /// Returns an agent's trust, or `None` if no outcome has changed it.
    fn trusted(&mut self, agent: AgentId) -> Result<Option<Millionths>, ContextError> {
        if let Some(known) = self.trust.get(&agent) {
            return Ok(*known);
        }
        let trusted = self
            .caches
            .outcomes
            .trust(self.reader, agent, &self.standing, self.as_of)?;
        let trusted = trusted.map_err(|position| ContextError::Damaged(position.to_string()))?;
        self.trust.insert(agent, trusted);
        Ok(trusted)
    }

    /// Returns each claim's vote tally: counted from `judgements`, or else as the owner counted it.
    fn polls(
        &self,
        found: &ScannedQuestion,
        judgements: &[&StoredRecord],
    ) -> BTreeMap<RecordId, VotePoll> {
        if judgements.is_empty() {
            return found.polls.clone();
        }
        let records = found.claims.iter().map(|held| &held.record);
        let records = records.filter(|record| record.stamp() <= self.as_of);
        let claims: BTreeMap<_, _> = records.map(|record| (record.id(), record)).collect();
        let mut ballots = VoteCount::default();
        for vote in judgements {
            let target = vote
                .vote()
                .and_then(|signed| claims.get(&RecordId::from(&signed.body.target)));
            target
                .into_iter()
                .for_each(|claim| take(&mut ballots, vote, claim, &self.standing));
        }
        if ballots.polls().is_empty() {
            found.polls.clone()
        } else {
            ballots.polls().clone()
        }
    }

    /// Reads a record of the global partition. `None` if it is absent or was accepted after
    /// `as_of`.
    fn global(&self, id: RecordId) -> Result<Option<StoredRecord>, ContextError> {
        let record = self.caches.global.record(self.reader, id)?;
        Ok(record.filter(|record| record.stamp() <= self.as_of))
    }

    /// Returns the earliest global record by one of `authors` or a curator that refers to `to` by
    /// `relation`.
    fn first_that_counts(
        &self,
        to: ReferenceAnchor,
        relation: ReferenceKind,
        authors: &[AgentId],
    ) -> Result<Option<RecordId>, ContextError> {
        let keys = self.standing.identities.keys_of_all(authors);
        let counting = self.standing.curators.iter().chain(keys.iter());
        let said = said_by(
            (self.reader, &self.standing),
            (to, relation),
            counting,
            (Stamp::ZERO, self.as_of),
            1,
        )?;
        match said.damaged.first() {
            Some(position) => Err(ContextError::Damaged(position.to_string())),
            None => {
                let counts = |it: &&StoredRecord| {
                    (self.standing).may_judge::<AgentId, AgentId>(&it.agents(), it.stamp(), authors)
                };
                Ok(said.records.iter().find(counts).map(StoredRecord::id))
            }
        }
    }
}

/// Pairs each claim with its archive. The claims among `records` must be in the order of `claims`.
pub(super) fn archived<'c>(
    claims: &[StoredClaim<'c>],
    records: impl Iterator<Item = &'c StoredRecord>,
) -> impl Iterator<Item = ArchivedClaim<'c>> {
    let archives = records.filter_map(|record| Some(&record.assertion()?.body));
    (claims.iter().zip(archives)).map(|(&claim, archive)| ArchivedClaim { claim, archive })
}
