//! Proposes rules from the judged disputes, and tolerances from a sample of the open ones.

use super::cells::{CellObserver, TableCell, observe_cells};
use super::census::CellCensus;
use super::judgements::JudgedCell;
use crate::read::view::ReadView;
use crate::read::views::registers::list_predicates;
use api::database::{ListedRule, ProposedDefinition, ProposedRule, QueryPlan, ReadError};
use api_types::access::SubjectScope;
use model::comparison::{Tolerance, ValueComparison};
use model::learning::{LearningMethod, ReliabilityLearner};
use model::lens::{self, Cardinality, PredicatePolicy};
use model::record::{
    Authors, Brief, Edition, Predicate, PredicateDefinition, PredicateRule, RuleTerms, Subject,
};
use model::review::{SourceRecords, SourceVerdict, Stratum};
use model::{AgentId, Stamp, SubjectPrefix, Timestamp};
use resolve::curation::aliases::FollowedAliases;
use resolve::lens_context::ClaimContext;
use resolve::question::LoadedQuestion;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of open disputes read per predicate; `DISPUTES_MAX` limits the total.
const PREDICATE_DISPUTES_MAX: usize = 100;
const DISPUTES_MAX: usize = 2_000;
/// Memory limit of the learner that proposes tolerances.
const LEARNER_BYTES_MAX: usize = 32 << 20;

/// Evidence from which a review proposes rules: the disputes that curators judged, and a sample of
/// the open ones.
pub(super) struct SampledDisputes {
    /// The subject prefix of the proposed rules.
    prefix: Option<Subject>,
    aliases: FollowedAliases,
    learner: ReliabilityLearner,
    predicates: BTreeMap<Predicate, DisputedPredicate>,
    names: BTreeMap<AgentId, String>,
}

#[derive(Default)]
struct DisputedPredicate {
    authors: BTreeSet<AgentId>,
    /// Whether the predicate already has comparison settings, or cardinality `many`.
    is_defined: bool,
}

impl SampledDisputes {
    pub(super) async fn read(
        view: &ReadView,
        terms: &QueryPlan,
        census: &CellCensus,
        judged: &[JudgedCell],
    ) -> Result<Self, ReadError> {
        let mut counts = BTreeMap::<_, usize>::new();
        let sample = census.open(Stratum::Contested).drawn().filter(|cell| {
            let count = counts.entry(cell.predicate.clone()).or_default();
            *count += 1;
            *count <= PREDICATE_DISPUTES_MAX
        });
        let mut sample = Vec::from_iter(sample.take(DISPUTES_MAX));
        sample.extend(disputed(judged).map(|it| &it.cell));
        sample.sort_by_key(|cell| (&cell.subject, &cell.predicate));
        let selection = &terms.selection;
        let disputes = Self {
            prefix: (selection.prefix.as_ref()).and_then(|it| rule_prefix(it, &sample)),
            aliases: (view.aliases_within(&selection.within, Stamp::MAX)).await?,
            learner: ReliabilityLearner::new(LearningMethod::Agreement4, LEARNER_BYTES_MAX),
            predicates: BTreeMap::new(),
            names: BTreeMap::new(),
        };
        observe_cells(view, terms, &sample, disputes).await
    }

    /// Proposes an order of sources for each predicate where it beats the current answers, or
    /// breaks ties.
    pub(super) fn rules(
        &self,
        judged: &[JudgedCell],
        census: &CellCensus,
        in_force: &[ListedRule],
    ) -> Vec<ProposedRule> {
        let mut records = SourceRecords::default();
        for JudgedCell { cell, answer, .. } in disputed(judged) {
            records.add(&cell.predicate, answer.clone());
        }
        let proposal = |(predicate, disputed): (&Predicate, &DisputedPredicate)| {
            let mut order = records.order(predicate.as_str(), &disputed.authors)?;
            let is_better = order.right > order.right_at_present;
            order.is_strict &= is_better;
            let present = self.present_terms(predicate, in_force);
            let breaks_ties =
                census.tied_predicates.contains(predicate.as_str()) && !present.chooses();
            let is_new = (&order.sources, order.is_strict) != (&present.sources, present.is_strict);
            let name = |author: &AgentId| match self.names.get(author) {
                Some(name) => name.clone(),
                None => format!("{:.8}", author.to_string()),
            };
            let rule = PredicateRule {
                authors: nobody()?,
                timestamp: Timestamp::EPOCH,
                predicate: predicate.clone(),
                prefix: self.prefix.clone(),
                terms: RuleTerms {
                    sources: order.sources.clone(),
                    is_strict: order.is_strict,
                    ..present
                },
            };
            (is_new && (breaks_ties || is_better)).then(|| ProposedRule {
                names: order.sources.iter().map(name).collect(),
                rule,
                order,
            })
        };
        self.predicates.iter().filter_map(proposal).collect()
    }

    /// Returns the terms of the rule that now governs a predicate, under any of its names, on the
    /// whole prefix.
    fn present_terms(&self, predicate: &Predicate, all: &[ListedRule]) -> RuleTerms {
        let prefix = self.prefix.as_ref().map_or("", Subject::as_str);
        let names = self.aliases.predicates(predicate);
        let applying = (all.iter().filter(|it| it.shadowed_by.is_none()))
            .map(|it| &it.known)
            .filter(|it| names.contains(&it.rule.predicate) && it.covers(prefix));
        let narrowest = applying.max_by_key(|it| it.prefix().len());
        narrowest.map_or_else(RuleTerms::default, |it| it.rule.terms.clone())
    }

    /// Proposes a tolerance for each predicate that has none, and whose numbers look like
    /// measurements.
    pub(super) async fn tolerances(
        self,
        view: &ReadView,
        terms: &QueryPlan,
    ) -> Result<Vec<ProposedDefinition>, ReadError> {
        let learner = self.learner;
        let learned = view.read_store(move |_, _| Ok(learner.finish().tolerances));
        let selection = &terms.selection;
        let prefix = (selection.prefix.as_ref()).and_then(|it| SubjectPrefix::parse(it.as_str()));
        let scope = prefix.map(|prefix| SubjectScope::of([&prefix]));
        let scope = scope.filter(|it| selection.within.includes(it));
        let defined =
            list_predicates(view, scope.unwrap_or_else(|| selection.within.clone())).await?;
        let proposal = |(name, tolerance): (String, Tolerance)| {
            let predicate = Predicate::new(name).ok()?;
            self.predicates
                .get(&predicate)
                .filter(|it| !it.is_defined)?;
            let of_name =
                |name: &Predicate| defined.iter().find(|it| it.definition.predicate == *name);
            let present = self.aliases.predicates(&predicate).iter().find_map(of_name);
            let present = present.map(|it| it.definition.clone());
            let mut definition = present.or_else(|| undefined(predicate.clone()))?;
            definition.policy.comparison.tolerance = Some(tolerance);
            Some(ProposedDefinition {
                definition,
                tolerance,
            })
        };
        Ok(learned.await?.into_iter().filter_map(proposal).collect())
    }
}

impl CellObserver for SampledDisputes {
    fn take(
        &mut self,
        cell: &TableCell,
        question: &LoadedQuestion<'_>,
        sources: &ClaimContext<'_>,
    ) {
        let LoadedQuestion {
            claims,
            context,
            terms,
            ..
        } = question;
        let observed = lens::observe(&cell.subject, &cell.predicate, claims, terms, context);
        self.learner.add(&observed);
        let predicate = question.question().predicate.clone();
        let disputed = self.predicates.entry(predicate).or_default();
        disputed.is_defined |= context.policy.comparison != ValueComparison::default()
            || context.cardinality == Cardinality::Many;
        for (author, claim) in cell.reviewed(question).sources() {
            disputed.authors.insert(author);
            let title = sources.title(claim.source, std::iter::once(author));
            self.names.extend(title.map(|title| (author, title)));
        }
    }
}

/// Yields the judged cells on which sources differ. This includes many-valued cells, which are not
/// marked contested but still show which source is better.
fn disputed(judged: &[JudgedCell]) -> impl Iterator<Item = &JudgedCell> {
    judged.iter().filter(|JudgedCell { answer, .. }| {
        let differ = |[one, next]: &[SourceVerdict; 2]| one.is_right != next.is_right;
        answer.stratum == Stratum::Contested || answer.sources.array_windows().any(differ)
    })
}

/// Shortens a table's prefix, which may end anywhere, to whole segments as a rule requires.
fn rule_prefix(prefix: &Subject, cells: &[&TableCell]) -> Option<Subject> {
    let text = prefix.as_str();
    let whole = SubjectPrefix::parse(text);
    if whole.is_some_and(|whole| cells.iter().all(|it| whole.covers(&it.subject))) {
        return Some(prefix.clone());
    }
    Subject::new(text.trim_end_matches(|it| !Edition::SEPARATORS.contains(&it))).ok()
}

fn undefined(predicate: Predicate) -> Option<PredicateDefinition> {
    Some(PredicateDefinition {
        authors: nobody()?,
        timestamp: Timestamp::EPOCH,
        predicate,
        cardinality: Cardinality::One,
        description: Brief::new("").ok()?,
        object_type: None,
        unit: Brief::new("").ok()?,
        policy: PredicatePolicy::default(),
    })
}

fn nobody() -> Option<Authors> {
    Authors::new(vec![AgentId([0; 32])]).ok()
}
