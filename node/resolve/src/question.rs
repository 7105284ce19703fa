//! One question, ready for a lens or a timeline.
//!
//! Claims are resolved in place, in their archives. Only those that an answer shows are decoded.

use crate::curation::editions::{by_source, of_one_source};
use crate::curation::gold;
use crate::error::ContextError;
use crate::lens_context::{ClaimContext, archived};
use crate::past::{needs_the_past, unlisted};
use crate::plan::{lists_only_recent, may_pass_only_old_claims, votes};
use crate::scan::ScannedQuestion;
use crate::scan::selection::{added_vectors, alike, passes};
use api_types::answer::ShownConfirmation;
use model::basis::QuestionSources;
use model::editions::{
    CellStatement, ClaimExclusions, EditionId, TableCell, ValueKey, cell_statements,
};
use model::identities::Identities;
use model::lens::{
    ExclusionReason, Lens, LensContext, LensFeature, LensOutcome, LensTerms, Resolution, Rule,
    StoredClaim, VotePoll,
};
use model::near::SimilarityQuery;
use model::record::{Authors, Embedding, Validity};
use model::timeline::{QuestionTimeline, TimelinePeriod, TimelineTerms, choose_joint_sources};
use model::{AgentId, Question, RecordId, ValidTime};
use plans::{ClaimFilter, ClaimView, PrintedAnswer, QueryPlan, ResolvedQuestion, UnlistedPast};
use proto::VoteForm;
use std::collections::{BTreeMap, BTreeSet};
use storage::stored::StoredRecord;

/// The claims on a question as of a time, and their context.
#[expect(missing_debug_implementations, reason = "it holds a closure")]
pub struct LoadedQuestion<'a> {
    /// The claims, in the order of their records.
    pub claims: Vec<StoredClaim<'a>>,
    /// All that the lens needs besides the claims.
    pub context: LensContext,
    /// The times and options under which the lens resolves the claims.
    pub terms: LensTerms,
    plan: &'a QueryPlan,
    found: &'a ScannedQuestion,
    /// The record of each claim.
    records: Vec<&'a StoredRecord>,
    /// The vectors of the query's model that were added to claims, by the ids of those claims.
    added_vectors: BTreeMap<RecordId, Embedding>,
    chosen: Box<dyn Fn(&StoredClaim<'_>) -> bool + 'a>,
}

impl<'a> LoadedQuestion<'a> {
    /// Loads a question's claims and context. Returns `None` if the plan excludes the question or
    /// all its claims. `found` must have no duplicate ids.
    pub fn load(
        plan: &'a QueryPlan,
        terms: LensTerms,
        found: &'a ScannedQuestion,
        claim_context: &mut ClaimContext<'_>,
    ) -> Result<Option<Self>, ContextError> {
        if (plan.selection.predicate.as_ref()).is_some_and(|it| *it != found.question.predicate) {
            return Ok(None); // a scan by agent also returns other predicates
        }
        let mut loaded = Self::load_alone(plan, terms, found, claim_context)?;
        if let Some(own) = loaded.as_mut().filter(|_| !found.companions.is_empty()) {
            own.choose_joint_sources(claim_context)?;
        }
        Ok(loaded)
    }

    fn load_alone(
        plan: &'a QueryPlan,
        terms: LensTerms,
        found: &'a ScannedQuestion,
        claim_context: &mut ClaimContext<'_>,
    ) -> Result<Option<Self>, ContextError> {
        if let Some(position) = &found.damaged {
            return Err(ContextError::Damaged(position.clone()));
        }
        let mut records = Vec::with_capacity(found.claims.len());
        let mut claims = Vec::with_capacity(found.claims.len());
        for record in found.claims.iter().map(|held| &held.record) {
            if let Some(signed) = record.assertion().filter(|_| record.stamp() <= terms.as_of) {
                records.push(record);
                claims.push(StoredClaim::of(record.id(), record.stamp(), signed));
            }
        }
        let alike = alike(plan, found);
        let identities = claim_context.identities()?;
        let chosen = move |claim: &StoredClaim<'_>| {
            passes(&plan.filter, claim, &identities)
                && alike.as_ref().is_none_or(|it| it.contains(&claim.id))
        };
        // The source filter must wait for the context, since an edition may change a claim's
        // source.
        if claims.is_empty() || plan.filter.source.is_none() && !claims.iter().any(&chosen) {
            return Ok(None);
        }
        let mut context = claim_context.of(&mut claims, found)?;
        if plan.filter.source.is_some() && !claims.iter().any(&chosen) {
            return Ok(None);
        }
        if plan.lens.is_none_or(|lens| lens.rule.heeds_decisions()) {
            claim_context.add_gold_and_learning(&mut context, &found.question)?;
        }
        // A filter on claims excludes gold standards.
        let only_without = ClaimFilter {
            without: plan.filter.without,
            ..ClaimFilter::default()
        };
        if plan.filter != only_without || plan.selection.near.is_some() {
            context.gold.clear();
        }
        Ok(Some(Self {
            claims,
            context,
            terms,
            plan,
            found,
            records,
            added_vectors: added_vectors(plan, found),
            chosen: Box::new(chosen),
        }))
    }

    /// If a rule requires several predicates to be answered from the same source, chooses that
    /// source and stores it in the lens context.
    fn choose_joint_sources(&mut self, context: &mut ClaimContext<'_>) -> Result<(), ContextError> {
        let Some(joint) = &mut self.context.joint else {
            return Ok(());
        };
        let mut questions = Vec::<Self>::new();
        for name in joint.known.rule.predicates() {
            let is_meant =
                |it: &Question| context.preferred(&it.predicate) == context.preferred(name);
            let mut all = std::iter::once(self.found).chain(&self.found.companions);
            // Two predicates of the rule may be aliases of each other.
            if !questions.iter().any(|it| is_meant(it.question()))
                && let Some(found) = all.find(|it| is_meant(&it.question))
            {
                questions.extend(Self::load_alone(self.plan, self.terms, found, context)?);
            }
        }
        let timelines = questions.iter().map(|it| {
            let lens = Lens {
                rule: Rule::Evidence,
                ..it.how().lens_in(&it.context)
            };
            let how = TimelineTerms {
                lens: Some(lens),
                ..it.how()
            };
            QuestionTimeline::new(&it.claims, &it.context, how)
        });
        joint.choices = choose_joint_sources(&Vec::from_iter(timelines));
        Ok(())
    }

    /// The subject and predicate.
    pub fn question(&self) -> &Question {
        &self.found.question
    }

    /// Whether any claim has a bounded validity period, or a gap.
    pub fn is_dated(&self) -> bool {
        self.bounds().next().is_some()
    }

    /// Yields the moments at which a claim's validity, or a gap in it, begins or ends.
    pub fn bounds(&self) -> impl Iterator<Item = ValidTime> {
        let periods = (self.claims.iter()).flat_map(|it| self.context.editions.periods_of(it));
        periods.flat_map(Validity::bounds)
    }

    /// Whether only undated claims count. From lens version 7 on such a question is answered as an
    /// undated one, since its dated claims may be unread.
    pub fn has_no_period_left(&self) -> bool {
        self.context.has(LensFeature::RecentClaims)
            && self.claims.iter().any(|it| !it.validity.is_bounded())
            && self
                .timeline()
                .periods()
                .all(|it| !it.validity.is_bounded())
    }

    /// Returns the first claim if all claims agree, and no lens is needed to see that their value
    /// wins.
    pub fn unanimous_claim(&self) -> Option<&StoredClaim<'a>> {
        self.how().unanimous_claim(&self.claims, &self.context)
    }

    /// Returns the `meta` value for `key` of the claim at index `at`.
    pub fn meta(&self, at: usize, key: &str) -> Option<&'a str> {
        let mut pairs = self.records.get(at)?.assertion()?.body.meta.pairs();
        pairs.find_map(|(name, text)| (name == key).then_some(text))
    }

    /// Returns the claims that are not decisions, from which the basis of a decision is computed.
    pub fn sources(&self) -> QuestionSources<'a> {
        let claims = archived(&self.claims, self.records.iter().copied());
        QuestionSources::new(claims, &self.context)
    }

    /// Returns each author's latest statement in each cell.
    pub fn statements(&self) -> Vec<CellStatement<'a>> {
        let archives = self.records.iter().copied();
        let archives = archives.filter_map(|record| Some(&record.assertion()?.body));
        cell_statements(&self.claims, archives, &self.context, self.terms.as_of)
    }

    /// Describes the cells of the sources that pass `is_wanted`, for the next edition of `table`.
    /// Each comes with the edition that its source's next one follows.
    pub fn table_cells(
        &self,
        table: [u8; 32],
        is_wanted: impl Fn(AgentId) -> bool,
        context: &mut ClaimContext<'_>,
    ) -> Result<Vec<(Option<EditionId>, TableCell<'a>)>, ContextError> {
        let archives = self.records.iter().copied();
        let archives = archives.filter_map(|record| Some(&record.assertion()?.body));
        let exclusions = ClaimExclusions::of(&self.claims, &self.context, self.terms.as_of);
        let mut described = Vec::new();
        let mut claims = of_one_source(&self.context.standing, &self.claims, archives);
        for (source, own) in by_source(&mut claims) {
            if is_wanted(source) {
                let (head, cells) = context.table_cells(source, table, own, &exclusions)?;
                described.extend(cells.into_iter().map(|cell| (head, cell)));
            }
        }
        let mut counting = None;
        for (_, cell) in &mut described {
            // Claims that were asserted after an import may replace its values, and each other.
            let stated = &cell.statement;
            if cell.loose_until.is_some() && stated.digest.is_none() && cell.values.len() > 1 {
                let all = counting
                    .get_or_insert_with(|| self.counting_claims())
                    .iter();
                let own =
                    all.filter(|(it, _)| it.author == stated.author && it.cell == stated.cell);
                cell.values = own.map(|(_, it)| ValueKey::of(it.value)).collect();
            }
        }
        Ok(described)
    }

    /// Returns the claims that are in force in some period, by period and then in list order. Each
    /// comes with a single-claim statement by its first author.
    pub fn counting_claims(&self) -> Vec<(CellStatement<'a>, StoredClaim<'a>)> {
        let periods = self.timeline().stated_periods();
        let counting = periods.into_iter().flat_map(|mut period| {
            (period.claims).sort_by_key(|at| self.claims.get(*at).map(StoredClaim::list_order));
            period.claims
        });
        let stated = |at: usize| {
            let claim = self.claims.get(at)?;
            let archive = &self.records.get(at)?.assertion()?.body;
            let statement = CellStatement::of_claim(claim, archive, &self.context)?;
            Some((statement, *claim))
        };
        counting.filter_map(stated).collect()
    }

    /// Whether the question's default lens needs votes that were not read.
    pub fn lacks_votes(&self) -> bool {
        votes(self.plan) == VoteForm::None
            && self.how().lens_in(&self.context).rule == Rule::VoteAwareConsensus
    }

    /// Whether replaced claims may have been skipped that this question needs.
    pub fn may_lack_its_past(&self) -> bool {
        !self.plan.reads_past && needs_the_past(self.found, &self.context.standing)
    }

    /// The lens, terms and filter of the query.
    pub fn how(&self) -> TimelineTerms<'_> {
        TimelineTerms {
            lens: self.plan.lens,
            terms: self.terms,
            chosen: &self.chosen,
        }
    }

    /// The periods in which the claims hold.
    pub fn timeline(&self) -> QuestionTimeline<'_> {
        QuestionTimeline::new(&self.claims, &self.context, self.how())
    }

    /// The answer at `valid_at`, with the claims that it excludes.
    pub fn answer(&self, sources: &ClaimContext<'_>) -> ResolvedQuestion {
        let resolution = self.how().resolve(&self.claims, &self.context);
        let mut answer = self.shown(self.views(0..self.claims.len()), resolution, sources);
        let standing = &self.context.standing;
        if standing.has(LensFeature::RecentClaims) && lists_only_recent(self.plan) {
            let is_filtered_out = |at: usize| {
                may_pass_only_old_claims(&self.plan.filter)
                    && !self.claims.get(at).is_some_and(&self.chosen)
            };
            answer.unlisted = UnlistedPast {
                may_matter: self.may_lack_its_past(),
                ..unlisted(
                    &self.records,
                    &answer.resolution.excluded,
                    is_filtered_out,
                    &standing.identities,
                )
            };
        }
        answer
    }

    /// Resolves the question for one period of its timeline.
    pub fn answer_in(
        &self,
        timeline: &QuestionTimeline<'_>,
        period: &TimelinePeriod,
        sources: &ClaimContext<'_>,
    ) -> ResolvedQuestion {
        let claims = self.views(period.claims.iter().copied());
        ResolvedQuestion {
            period: Some(period.validity).filter(|it| it.is_bounded()),
            ..self.shown(claims, timeline.resolve(&period.claims), sources)
        }
    }

    /// Decodes the claims at these positions.
    pub fn views(&self, positions: impl Iterator<Item = usize>) -> Vec<ClaimView> {
        let near = self.plan.selection.near.as_ref();
        positions
            .filter_map(|at| {
                Some(ClaimView {
                    ends_at: self.claims.get(at)?.end.map(|it| it.at),
                    ..view(self.records.get(at)?, near, &self.added_vectors)?
                })
            })
            .map(|view| confirmed(view, &self.context))
            .map(|view| attributed(view, &self.context.standing.identities))
            .collect()
    }

    /// Builds the displayed answer from a lens's resolution and the decoded claims.
    pub fn shown(
        &self,
        mut claims: Vec<ClaimView>,
        mut resolution: Resolution,
        sources: &ClaimContext<'_>,
    ) -> ResolvedQuestion {
        // Votes that were read for another question of the page must not show in this one.
        if self.plan.reads_votes && resolution.lens.rule != Rule::VoteAwareConsensus {
            let appraisals = resolution.appraisals.iter_mut();
            appraisals.for_each(|appraisal| appraisal.votes = VotePoll::default());
        }
        let mut winning_source = None;
        if let LensOutcome::Decision(Some(decision)) = &resolution.outcome {
            let mut shown = [&decision.winner].into_iter().chain(&decision.beside);
            if shown.any(|ranked| ranked.claim >= claims.len()) {
                claims.extend(self.context.gold.iter().filter_map(gold::as_claim));
            }
            let winner = claims.get(decision.winner.claim);
            winning_source = winner.and_then(|ClaimView { assertion, .. }| {
                sources.title(
                    assertion.source_hash,
                    assertion.authors.as_slice().iter().copied(),
                )
            });
        }
        ResolvedQuestion {
            question: self.found.question.clone(),
            period: None,
            other_periods: 0,
            claims,
            retraction_reasons: retraction_reasons(&resolution, self.found),
            resolution,
            winning_source,
            unlisted: UnlistedPast::default(),
            printed: PrintedAnswer::default(),
        }
    }
}

/// Returns the reason given by each retraction that excluded a claim from the answer.
fn retraction_reasons(
    resolution: &Resolution,
    found: &ScannedQuestion,
) -> BTreeMap<RecordId, String> {
    let excluded = resolution.excluded.iter();
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "no other names a retraction"
    )]
    let by: BTreeSet<_> = excluded
        .filter_map(|excluded| match excluded.reason {
            ExclusionReason::Retracted(by) | ExclusionReason::Quarantined(by) => Some(by),
            _ => None,
        })
        .collect();
    if by.is_empty() {
        return BTreeMap::new();
    }
    let records = found.claims.iter().map(|held| &held.record);
    let said = records.filter(|record| by.contains(&record.id()));
    said.filter_map(|record| {
        let reason = record.retraction()?.body.why();
        (!reason.is_empty()).then(|| (record.id(), reason.to_owned()))
    })
    .collect()
}

fn view(
    record: &StoredRecord,
    near: Option<&SimilarityQuery>,
    added_vectors: &BTreeMap<RecordId, Embedding>,
) -> Option<ClaimView> {
    let assertion = record.to_assertion()?;
    Some(ClaimView {
        confirmed: None,
        signed_by: Vec::new(),
        ends_at: None,
        likeness: near.and_then(|near| match added_vectors.get(&record.id()) {
            Some(added) => near.similarity_of_embedding(added),
            None => near.likeness(&assertion),
        }),
        id: record.id(),
        received_at: record.stamp(),
        assertion,
    })
}

/// Shows the identities of a claim's signers as its authors.
fn attributed(mut view: ClaimView, identities: &Identities) -> ClaimView {
    let signers = view.assertion.authors.as_slice();
    if signers.iter().any(|key| identities.identity(*key) != *key) {
        let authors = BTreeSet::from_iter(signers.iter().map(|key| identities.identity(*key)));
        if let Ok(authors) = Authors::new(Vec::from_iter(authors)) {
            view.signed_by = signers.to_vec();
            view.assertion.authors = authors;
        }
    }
    view
}

/// Gives a claim the date and source of the edition that confirms it, if there is one.
fn confirmed(mut view: ClaimView, context: &LensContext) -> ClaimView {
    if let Some(confirmation) = context.confirmations.get(&view.id) {
        let claim = &mut view.assertion;
        view.confirmed = Some(Box::new(ShownConfirmation {
            edition: confirmation.edition.to_string(),
            timestamp: claim.timestamp.ms(),
            source_hash: claim.source_hash.map(|id| id.to_string()),
        }));
        claim.timestamp = confirmation.date;
        claim.source_hash = confirmation.source.or(claim.source_hash);
    }
    view
}
