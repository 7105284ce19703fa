//! Resolves one question into table cells, period by period, without decoding its claims.

use api::database::{TablePlan, ValidAt, has_verdict};
use api_types::answer::{CellValue, ResolvedCell};
use model::comparison::{Quantity, UNIT_META_KEY, unit_in_force};
use model::lens::{
    Cardinality, ClaimValue, ConflictVerdict, LensOutcome, Resolution, Rule, StoredClaim,
    WinnerSupport, WinningClaim,
};
use model::record::Validity;
use model::review::CellJudgement;
use model::timeline::{
    HeldInPeriod, PERIOD_META_KEY, QuestionTimeline, TimelinePeriod, TimelineTerms,
};
use model::{AgentId, RecordId, Stamp};
use resolve::lens_context::ClaimContext;
use resolve::question::LoadedQuestion;
use std::cell::LazyCell;
use std::cmp::Ordering;
use std::collections::BTreeSet;

/// Maximum number of sources listed in a cell.
const SOURCES_MAX: usize = 20;
/// Approximate memory of one winning value in one period, including its part of the row layout.
const HELD_VALUE_BYTES: usize = 300;

/// Why a question has no cells.
pub(super) enum UnresolvedCell {
    /// The question's lens picks no winner.
    Undecided,
    /// The answers in all periods do not fit in memory together.
    TooLarge,
}

/// The answer to a question in one period.
pub(super) struct PeriodAnswer<'a> {
    pub(super) validity: Validity,
    /// The label that a claim gives to exactly this period, if any.
    pub(super) label: Option<&'a str>,
    /// The winning values, in list order.
    pub(super) held: Vec<HeldClaimValue<'a>>,
    has_many_values: bool,
    is_exact: bool,
    is_tie: bool,
    is_contested: bool,
    decided_at: Option<Stamp>,
    have_sources_changed: bool,
    judgement: Option<CellJudgement>,
    sources: Vec<String>,
    sources_left_out: usize,
}

/// A winning value, taken from its highest-ranked claim.
pub(super) struct HeldClaimValue<'a> {
    id: RecordId,
    pub(super) validity: Validity,
    /// The claim's label for its period.
    pub(super) label: Option<&'a str>,
    value: ClaimValue<'a>,
    unit: String,
    has_position: bool,
}

/// Resolves the claims on one question into a table cell for each period.
pub(super) struct CellResolver<'a, 'c> {
    pub(super) plan: &'c TablePlan,
    pub(super) question: &'a LoadedQuestion<'a>,
    pub(super) sources: &'c ClaimContext<'c>,
}

impl<'a> CellResolver<'a, '_> {
    /// The answers in the periods that the plan asks for. The memory of a timeline is deducted from
    /// `memory_left`: a list that grows daily takes the square of its length.
    pub(super) fn periods(
        &self,
        memory_left: &mut usize,
    ) -> Result<Vec<PeriodAnswer<'a>>, UnresolvedCell> {
        if let Some(answer) = self.unanimous_answer() {
            return Ok(vec![answer]);
        }
        let LoadedQuestion {
            claims,
            context,
            terms,
            ..
        } = self.question;
        let skeptic = TimelineTerms {
            lens: Some(Rule::Skeptic.into()),
            ..self.question.how()
        };
        let valid_at = self.plan.terms.valid_at;
        if !(valid_at.needs_timeline() && self.question.is_dated()) {
            let resolution = self.question.how().resolve(claims, context);
            return Ok(vec![
                self.answer(&resolution, None, || skeptic.resolve(claims, context))?,
            ]);
        }
        let timeline = self.question.timeline();
        let conflicts = LazyCell::new(|| QuestionTimeline::new(claims, context, skeptic));
        let answer = |period: TimelinePeriod| {
            let answer = self.answer(&timeline.resolve(&period.claims), Some(&period), || {
                conflicts.resolve(&period.claims)
            })?;
            let left = memory_left.checked_sub(answer.memory());
            *memory_left = left.ok_or(UnresolvedCell::TooLarge)?;
            Ok(answer)
        };
        match valid_at == ValidAt::Latest {
            true => timeline
                .latest_period(terms.as_of.into())
                .into_iter()
                .map(answer)
                .collect(),
            false => timeline.periods().map(answer).collect(),
        }
    }

    /// Fast path for an undated question whose claims all agree. `None` if a lens is needed.
    fn unanimous_answer(&self) -> Option<PeriodAnswer<'a>> {
        let question = self.question;
        let claim = question.unanimous_claim()?;
        // Lenses ignore units on text, and a cell shows the winner's unit, so all must match.
        let unit = question.meta(0, UNIT_META_KEY);
        let has_one_unit = claim.value.is_number()
            || (1..question.claims.len()).all(|at| question.meta(at, UNIT_META_KEY) == unit);
        if self.plan.details.sources || claim.validity.is_bounded() || !has_one_unit {
            return None;
        }
        let defined = claim.value.is_number().then_some(&*question.context.unit);
        let unit = unit_in_force(unit.unwrap_or_default(), defined.unwrap_or_default());
        Some(PeriodAnswer {
            validity: Validity::default(),
            label: None,
            held: vec![HeldClaimValue {
                id: claim.id,
                validity: claim.validity,
                label: None,
                value: claim.value,
                unit: unit.to_owned(),
                has_position: false,
            }],
            has_many_values: question.context.cardinality == Cardinality::Many,
            is_exact: question.context.comparison(&question.terms).exact,
            is_tie: false,
            is_contested: false,
            decided_at: None,
            have_sources_changed: false,
            judgement: None,
            sources: Vec::new(),
            sources_left_out: 0,
        })
    }

    /// Builds the answer from a resolution of one period's claims or, without a period, of all
    /// claims.
    fn answer(
        &self,
        resolution: &Resolution,
        period: Option<&TimelinePeriod>,
        skeptic: impl FnOnce() -> Resolution,
    ) -> Result<PeriodAnswer<'a>, UnresolvedCell> {
        let LensOutcome::Decision(decision) = &resolution.outcome else {
            return Err(UnresolvedCell::Undecided);
        };
        let question = self.question;
        // Gold standards are numbered after the claims.
        let position = |number: usize| {
            period.map_or(number, |period| {
                period
                    .claims
                    .get(number)
                    .copied()
                    .unwrap_or_else(|| question.claims.len() + number - period.claims.len())
            })
        };
        let summary = resolution.summary.as_ref();
        let decided = summary.and_then(|it| it.decision.as_ref());
        let moment = period.map_or(question.terms.valid_at, |it| it.validity.moment());
        let judgement = || CellJudgement::of(decided, &question.claims, &question.context, moment);
        let held = resolution.held().into_iter();
        let may_be_contested =
            self.plan.details.marks && summary.is_none_or(|it| it.kind.is_some());
        let decision = decision.as_ref().filter(|_| self.plan.details.sources);
        let sources = decision.map(|it| self.supporters(resolution, it, position));
        let sources = sources.unwrap_or_default();
        let mut values = Vec::with_capacity(held.len());
        values.extend(held.filter_map(|number| self.value(position(number), resolution)));
        Ok(PeriodAnswer {
            validity: period.map(|it| it.validity).unwrap_or_default(),
            label: period.and_then(|period| self.label(period)),
            held: values,
            has_many_values: question.context.cardinality == Cardinality::Many,
            is_exact: question.context.comparison(&question.terms).exact,
            is_tie: resolution.support().is_some_and(WinnerSupport::is_tie),
            is_contested: may_be_contested && has_verdict(&skeptic(), ConflictVerdict::Contested),
            decided_at: decided
                .filter(|_| self.plan.details.marks)
                .and_then(|it| self.received_at(it.id)),
            have_sources_changed: decided.is_some_and(|it| it.have_sources_changed),
            judgement: self.plan.details.marks.then(judgement).flatten(),
            sources_left_out: sources.len().saturating_sub(SOURCES_MAX),
            sources: sources.into_iter().take(SOURCES_MAX).collect(),
        })
    }

    /// Returns the stamp of the claim or gold standard with this id.
    fn received_at(&self, id: RecordId) -> Option<Stamp> {
        let claims = self
            .question
            .claims
            .iter()
            .map(|it| (it.id, it.received_at));
        let gold = (self.question.context.gold.iter()).map(|it| (it.id, it.received_at));
        (claims.chain(gold)).find_map(|(other, stamp)| (other == id).then_some(stamp))
    }

    fn label(&self, period: &TimelinePeriod) -> Option<&'a str> {
        let states_it = |at: &&usize| {
            self.question
                .claims
                .get(**at)
                .is_some_and(|it| it.validity == period.validity)
        };
        period
            .claims
            .iter()
            .filter(states_it)
            .filter_map(|at| self.question.meta(*at, PERIOD_META_KEY))
            .min()
    }

    fn value(&self, at: usize, resolution: &Resolution) -> Option<HeldClaimValue<'a>> {
        let question = self.question;
        let claim = question.claims.get(at);
        let (id, value) = match claim {
            Some(claim) => (claim.id, claim.value),
            None => {
                let gold = question.context.gold.get(at - question.claims.len())?;
                (gold.id, (&gold.standard.object).into())
            }
        };
        let has_end = claim.is_some_and(|it| it.end.is_some());
        let summary = resolution.summary.as_ref().filter(|_| value.is_number());
        let defined = summary.map_or("", |it| it.implied_units.get(&id).unwrap_or(&it.unit));
        Some(HeldClaimValue {
            id,
            validity: claim.map(StoredClaim::period).unwrap_or_default(),
            label: (question.meta(at, PERIOD_META_KEY)).filter(|_| !has_end),
            value,
            unit: unit_in_force(
                question.meta(at, UNIT_META_KEY).unwrap_or_default(),
                defined,
            )
            .to_owned(),
            has_position: claim.is_some_and(|it| it.position.is_some()),
        })
    }

    /// Returns the source titles, or else author ids, of the claims that support a winning value.
    fn supporters(
        &self,
        resolution: &Resolution,
        decision: &WinningClaim,
        position: impl Fn(usize) -> usize,
    ) -> BTreeSet<String> {
        let claim = |number| self.question.claims.get(position(number));
        let held: BTreeSet<_> = decision
            .standing()
            .filter_map(|it| Some(claim(it.claim)?.value))
            .collect();
        let support = resolution
            .summary
            .as_ref()
            .and_then(|it| it.support.as_ref());
        let supports = |number: usize, claim: &StoredClaim<'_>| match support {
            Some(support) => support
                .row_of
                .get(number)
                .and_then(|row| support.rows.get((*row)?))
                .is_some_and(|row| row.stands),
            None => held.contains(&claim.value),
        };
        let mut names = BTreeSet::new();
        for ranked in decision.standing().chain(&decision.runners_up) {
            if let Some(claim) = claim(ranked.claim).filter(|it| supports(ranked.claim, it)) {
                let authors = claim.authors.iter().map(AgentId::from);
                match self.sources.title(claim.source, authors.clone()) {
                    Some(title) => names.extend([title]),
                    None => names.extend(authors.map(|author| author.to_string())),
                }
            }
        }
        names
    }
}

impl PeriodAnswer<'_> {
    /// Whether this period, or the validity of a winning claim, is bounded.
    pub(super) fn is_dated(&self) -> bool {
        self.validity.is_bounded() || self.held.iter().any(|it| it.validity.is_bounded())
    }

    fn memory(&self) -> usize {
        let values = self.held.iter().map(|it| HELD_VALUE_BYTES + it.unit.len());
        values.chain(self.sources.iter().map(String::len)).sum()
    }

    pub(super) fn for_layout(&self) -> HeldInPeriod {
        HeldInPeriod {
            validity: self.validity,
            claims: self.held.iter().map(|it| (it.id, it.validity)).collect(),
            is_stated_as_list: self.has_many_values || self.held.iter().any(|it| it.has_position),
        }
    }

    /// Builds this period's table cell from the winning values in `held`; `None` if there are none.
    /// The values of a set are sorted, so that a table does not depend on claim ids.
    pub(super) fn cell(&self, mut held: Vec<&HeldClaimValue<'_>>) -> Option<ResolvedCell> {
        if !held.iter().any(|it| it.has_position) {
            held.sort_by(|one, other| order_in_a_set(one.quantity(), other.quantity()));
        }
        let first = held.first()?;
        let has_one_unit = held.iter().skip(1).all(|it| it.unit == first.unit);
        Some(ResolvedCell {
            value: match held.len() {
                1 => first.value.into(),
                _ => CellValue::List(held.iter().map(|it| it.value.into()).collect()),
            },
            unit: if has_one_unit {
                first.unit.clone()
            } else {
                String::new()
            },
            units: held
                .iter()
                .filter(|_| !has_one_unit)
                .map(|it| it.unit.clone())
                .collect(),
            reference: held
                .iter()
                .all(|it| matches!(it.value, ClaimValue::Reference(_))),
            exact: self.is_exact,
            undated: false,
            tie: self.is_tie,
            contested: self.is_contested,
            decided_at: self.decided_at.map(Stamp::ms),
            sources_changed: self.have_sources_changed,
            judgement: self.judgement.map(|it| it.as_str().into()),
            sources: self.sources.clone(),
            sources_left_out: Some(self.sources_left_out).filter(|left| *left > 0),
        })
    }
}

impl HeldClaimValue<'_> {
    fn quantity(&self) -> Quantity<'_> {
        Quantity {
            value: self.value,
            unit: &self.unit,
        }
    }
}

fn order_in_a_set(one: Quantity<'_>, other: Quantity<'_>) -> Ordering {
    let by_value = match (one.value, other.value) {
        (ClaimValue::Number(one), ClaimValue::Number(other)) => one.total_cmp(&other),
        (one, other) => (!one.is_number(), one.typed()).cmp(&(!other.is_number(), other.typed())),
    };
    by_value.then(one.unit.cmp(other.unit))
}
