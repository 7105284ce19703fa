//! Renders claims for clients, with the weights behind the lens's decision.

use super::{explain, values};
use crate::database::{AnswerDetail, ClaimView, ClaimWindow, ResolvedQuestion};
use api_types::answer::{
    Claim, ClaimObject, Conflict, Constraint, Decimal, Excluded, HeldList, ListedValue, Position,
    ShownPeriod, ShownStatement, Tier, Votes, Word,
};
use model::comparison::{UNIT_META_KEY, unit_in_force};
use model::editions::{EDITION_META_KEY, EditionMark};
use model::lens::{
    self, ClaimAppraisal, LensFeature, LensVersion, Rule, ValueSummary, VotePoll, WinnerSupport,
    clamped,
};
use model::record::{ClaimMarks, MODEL_META_KEY};
use model::timeline::PERIOD_META_KEY;
use model::{AgentId, RecordId};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of excluded claims that a brief answer lists for each of the reasons
/// `outdated`, `not_valid` and `lapsed`.
const BRIEF_EXCLUDED_MAX: usize = 10;
/// The most values that a competing statement shows.
const STATED_VALUES_MAX: usize = 1_000;

/// The claims of one question, addressed by the indexes that its resolution uses.
#[derive(Clone, Copy)]
pub(super) struct NumberedClaims<'a> {
    question: &'a model::Question,
    views: &'a [ClaimView],
    appraisals: &'a [ClaimAppraisal],
    retraction_reasons: &'a BTreeMap<RecordId, String>,
    summary: Option<&'a ValueSummary>,
    pub(super) winning_source: Option<&'a str>,
    pub(super) rule: Rule,
    pub(super) version: LensVersion,
    tells_statements: bool,
    /// How much detail is shown for claims that did not win.
    detail: AnswerDetail,
    /// The part of each list of claims that is shown.
    window: ClaimWindow,
}

impl<'a> NumberedClaims<'a> {
    pub(super) fn of(answer: &'a ResolvedQuestion, detail: AnswerDetail) -> Self {
        Self {
            question: &answer.question,
            views: &answer.claims,
            appraisals: &answer.resolution.appraisals,
            retraction_reasons: &answer.retraction_reasons,
            summary: answer.resolution.summary.as_ref(),
            winning_source: answer.winning_source.as_deref(),
            rule: answer.resolution.lens.rule,
            version: answer.resolution.version,
            tells_statements: answer.resolution.tells_statements,
            detail,
            window: ClaimWindow::ALL,
        }
    }

    /// Restricts each list of claims to `window`.
    pub(super) fn within(self, window: ClaimWindow) -> Self {
        Self { window, ..self }
    }

    /// Returns the claim at an index, with the lens's appraisal of it.
    pub(super) fn get(&self, number: usize) -> Option<(&'a ClaimView, &'a ClaimAppraisal)> {
        self.views.get(number).zip(self.appraisals.get(number))
    }

    pub(super) fn with_id(&self, id: &RecordId) -> Option<&'a ClaimView> {
        self.views.iter().find(|view| view.id == *id)
    }

    pub(super) fn summary(&self) -> Option<&'a ValueSummary> {
        self.summary
    }

    pub(super) fn support(&self) -> Option<&'a WinnerSupport> {
        self.summary?.support.as_ref()
    }

    pub(super) fn conflict_kind(&self) -> Option<Word> {
        self.summary?.kind.map(|kind| kind.as_str().into())
    }

    /// The unit of a numeric claim. Answers under lens version 4 show no units.
    pub(super) fn unit(&self, view: &'a ClaimView) -> Option<&'a str> {
        let summary = self.summary?;
        let defined = summary.implied_units.get(&view.id).unwrap_or(&summary.unit);
        let model::record::Object::Number(_) = view.assertion.object else {
            return None;
        };
        let stated = (view.assertion.meta.pairs()).find(|(key, _)| *key == UNIT_META_KEY);
        let unit = unit_in_force(stated.map_or("", |(_, unit)| unit), defined);
        (!unit.is_empty()).then_some(unit)
    }

    pub(super) fn listed(&self, numbers: &[usize]) -> Vec<Claim> {
        let shown = self.window.of(numbers).iter();
        shown
            .filter_map(|number| self.other(self.claim(*number)))
            .collect()
    }

    /// Renders the claim that the lens chose as the winner.
    pub(super) fn winner(&self, decision: &lens::WinningClaim) -> Option<Claim> {
        self.ranked(&decision.winner)
    }

    pub(super) fn beside(&self, decision: &lens::WinningClaim) -> Vec<Claim> {
        self.others(&decision.beside)
    }

    /// Renders the list of claims that hold. They are omitted if the list is just the winner
    /// followed by the `beside` claims.
    pub(super) fn list(&self, decision: &lens::WinningClaim) -> HeldList {
        let list = &decision.list;
        if !self.tells_statements || list.claims.is_empty() {
            return HeldList::default();
        }
        let is_plain = decision.standing().map(|one| &one.claim).eq(&list.claims);
        let held = (!is_plain).then(|| {
            let ranked = decision.standing().chain(&decision.runners_up);
            let ranked: BTreeMap<_, _> = ranked.map(|one| (one.claim, one)).collect();
            let shown = |number: &usize| match *number == decision.winner.claim {
                true => self.winner(decision),
                false => self.other(self.ranked(ranked.get(number)?)),
            };
            self.window
                .of(&list.claims)
                .iter()
                .filter_map(shown)
                .collect()
        });
        HeldList {
            held,
            ordered: list.is_ordered,
        }
    }

    pub(super) fn runners_up(&self, decision: &lens::WinningClaim) -> Vec<Claim> {
        self.others(&decision.runners_up)
    }

    fn others(&self, ranked: &[lens::RankedClaim]) -> Vec<Claim> {
        let shown = self.window.of(ranked).iter();
        shown
            .filter_map(|ranked| self.other(self.ranked(ranked)))
            .collect()
    }

    /// Reduces a claim that did not win to the requested level of detail.
    fn other(&self, claim: Option<Claim>) -> Option<Claim> {
        match self.detail {
            AnswerDetail::Full => claim,
            AnswerDetail::Brief => claim.map(Claim::in_brief),
        }
    }

    fn ranked(&self, ranked: &lens::RankedClaim) -> Option<Claim> {
        let support = self.support();
        let stance = |support| match values::stands(support, ranked.claim) {
            true => "supporting",
            false => "opposing",
        };
        let record = support.and_then(|support| *support.records.get(ranked.claim)?);
        Some(Claim {
            weight: self.weight(ranked),
            value_row: support.and_then(|support| *support.row_of.get(ranked.claim)?),
            stance: support.map(stance).map(Word::from),
            reliability: record.map(Into::into),
            ..self.claim(ranked.claim)?
        })
    }

    /// The weight by which the lens ranked a claim, scaled for display. `None` under `recency`,
    /// which ranks by a time that the claim already shows.
    pub(super) fn weight(&self, ranked: &lens::RankedClaim) -> Option<Decimal> {
        match self.rule {
            Rule::Recency => None,
            Rule::Consensus => Some(Decimal::of_count(ranked.weight)),
            Rule::None
            | Rule::Confidence
            | Rule::VoteAwareConsensus
            | Rule::Authority
            | Rule::TrustAwareAuthority
            | Rule::Skeptic
            | Rule::Layered
            | Rule::Evidence
            | Rule::Constraints => Some(Decimal::of_millionths(ranked.weight)),
        }
    }

    pub(super) fn tier(&self, layer: &lens::TierAnswer) -> Option<Tier> {
        Some(Tier {
            tier: layer.tier.as_str().into(),
            winner: self.winner(&layer.decision)?,
            confidence: Decimal::of_millionths(layer.decision.confidence),
            reason: layer.decision.reason.as_str().into(),
            explanation: explain::decision(Some(&layer.decision), *self),
            beside: self.beside(&layer.decision),
            list: self.list(&layer.decision),
            runners_up: self.runners_up(&layer.decision),
            conflict: self.conflict(&layer.conflict),
        })
    }

    /// Renders the conflict among all candidates, including its kind and severity.
    pub(super) fn whole_conflict(&self, conflict: &lens::LensConflict) -> Conflict {
        let shown = self.conflict(conflict);
        Conflict {
            kind: self.conflict_kind(),
            severity: self.severity(&shown).filter(|_| self.tells_statements),
            ..shown
        }
    }

    pub(super) fn severity(&self, shown: &Conflict) -> Option<u64> {
        Some(shown.weight(self.summary?.kind?))
    }

    pub(super) fn conflict(&self, conflict: &lens::LensConflict) -> Conflict {
        Conflict {
            verdict: conflict.verdict.as_str().into(),
            kind: None,
            severity: None,
            score: conflict.score.map(Decimal::of_millionths),
            explanation: explain::conflict(conflict, *self),
            values: conflict
                .values
                .iter()
                .filter_map(|position| self.position(position))
                .collect(),
            statements: (conflict.statements.iter())
                .filter(|_| self.tells_statements)
                .map(|statement| self.statement(statement))
                .collect(),
        }
    }

    fn statement(
        &self,
        lens::RivalStatement { list, support }: &lens::RivalStatement,
    ) -> ShownStatement {
        let values = self
            .viewed(&list.claims)
            .take(STATED_VALUES_MAX)
            .map(|view| ListedValue {
                object: object(&view.assertion.object),
                unit: self.unit(view).map(str::to_owned),
            });
        let left_out = list.claims.len().saturating_sub(STATED_VALUES_MAX);
        let claims = self.viewed(self.window.of(&support.claims));
        ShownStatement {
            values: values.collect(),
            values_left_out: (left_out > 0).then_some(left_out),
            ordered: list.is_ordered,
            share: support.share.map(Decimal::of_millionths),
            weight: Decimal::of_millionths(support.weight),
            authors: texts(self.window.of(&support.authors)),
            claims: claims.map(|view| view.id.to_string()).collect(),
        }
    }

    fn viewed(&self, numbers: &[usize]) -> impl Iterator<Item = &'a ClaimView> {
        numbers.iter().filter_map(|number| self.views.get(*number))
    }

    /// Returns the values of the given claims, up to the list length limit.
    pub(super) fn objects(&self, numbers: &[usize]) -> Vec<ClaimObject> {
        let views = self.viewed(numbers).take(self.window.max);
        views.map(|view| object(&view.assertion.object)).collect()
    }

    /// Returns the units of the given claims, or an empty list if all have the unit of `shown`.
    pub(super) fn other_units(&self, shown: &'a ClaimView, numbers: &[usize]) -> Vec<String> {
        let units = || {
            self.viewed(numbers)
                .take(self.window.max)
                .map(|view| self.unit(view))
        };
        if !self.version.has(LensFeature::EquivalentValues)
            || units().all(|unit| unit == self.unit(shown))
        {
            return Vec::new();
        }
        units()
            .map(|unit| unit.unwrap_or_default().to_owned())
            .collect()
    }

    fn position(&self, position: &lens::HeldValue) -> Option<Position> {
        let (first, _) = self.get(*position.claims.first()?)?;
        let variants = self.variants(&position.claims);
        Some(Position {
            object: object(&first.assertion.object),
            unit: self.unit(first).map(str::to_owned),
            variants: self.objects(&variants),
            variant_units: self.other_units(first, &variants),
            share: position.share.map(Decimal::of_millionths),
            weight: Decimal::of_millionths(position.weight),
            authors: texts(self.window.of(&position.authors)),
            claims: self.listed(&position.claims),
        })
    }

    /// Picks one claim for each spelling that differs from the first claim's.
    fn variants(&self, claims: &[usize]) -> Vec<usize> {
        let variant = |claim: usize| *self.summary?.variants.get(claim)?;
        let mut seen = BTreeSet::new();
        let distinct = claims.iter().filter(|claim| seen.insert(variant(**claim)));
        distinct.skip(1).copied().collect()
    }

    /// The strongest claim that states a constraint.
    pub(super) fn strongest(
        &self,
        constraint: &lens::RuleValue,
    ) -> Option<(&'a ClaimView, &'a ClaimAppraisal)> {
        self.get(constraint.claims.first()?.claim)
    }

    pub(super) fn constraint(&self, constraint: &lens::RuleValue) -> Option<Constraint> {
        let (first, appraisal) = self.strongest(constraint)?;
        Some(Constraint {
            object: object(&first.assertion.object),
            unit: self.unit(first).map(str::to_owned),
            tier: appraisal.tier.as_str().into(),
            explanation: explain::constraint(constraint, appraisal.tier),
            authors: constraint.authors.iter().map(ToString::to_string).collect(),
            claims: self.others(&constraint.claims),
        })
    }

    /// Renders the excluded claims. A brief answer caps outdated claims and those of other periods,
    /// so that it does not grow with the question's history.
    pub(super) fn all_excluded(&self, all: &[lens::ExcludedClaim]) -> Vec<Excluded> {
        let is_cut = self.version.has(LensFeature::BriefExclusions)
            && self.detail == AnswerDetail::Brief
            && self.window == ClaimWindow::ALL
            && all.len() > BRIEF_EXCLUDED_MAX;
        let is_outdated = |reason| matches!(reason, lens::ExclusionReason::Outdated(_));
        let is_not_valid = |reason| matches!(reason, lens::ExclusionReason::NotValid);
        let is_lapsed = |reason| matches!(reason, lens::ExclusionReason::Lapsed);
        let mut hidden = BTreeSet::new();
        let mut older_left_out = BTreeMap::new();
        for is_meant in [is_outdated, is_not_valid, is_lapsed]
            .iter()
            .filter(|_| is_cut)
        {
            let mut claims = Vec::from_iter(all.iter().filter(|one| is_meant(one.reason)));
            claims.sort_unstable_by_key(|one| {
                (self.views.get(one.claim)).map(|view| (view.assertion.timestamp, view.id))
            });
            let (older, newest) = claims.split_at(claims.len().saturating_sub(BRIEF_EXCLUDED_MAX));
            hidden.extend(older.iter().map(|one| one.claim));
            let oldest = newest.first().filter(|_| !older.is_empty());
            older_left_out.extend(oldest.map(|one| (one.claim, older.len())));
        }
        let shown = self.window.of(all).iter();
        let shown = shown.filter(|one| !hidden.contains(&one.claim));
        let shown = shown.filter_map(|one| {
            Some(Excluded {
                older_left_out: older_left_out.get(&one.claim).copied(),
                ..self.excluded(one)?
            })
        });
        shown.collect()
    }

    pub(super) fn excluded(&self, excluded: &lens::ExcludedClaim) -> Option<Excluded> {
        let explain::ExclusionExcuse {
            reason,
            explanation,
            retracted_by,
            superseded_by,
            outdated_by,
        } = explain::exclusion(excluded.reason, self.retraction_reasons);
        let is_end = self
            .get(excluded.claim)
            .is_some_and(|(view, _)| view.is_end());
        let explanation = match is_end
            && matches!(excluded.reason, lens::ExclusionReason::Inactive(_))
        {
            true => "It is the end of this value: from then on, the value does not hold.".into(),
            false => explanation,
        };
        let retraction_reason = retracted_by.and_then(|by| self.retraction_reasons.get(&by));
        let [retracted_by, superseded_by, outdated_by] =
            [retracted_by, superseded_by, outdated_by].map(|id| id.map(|id| id.to_string()));
        Some(Excluded {
            reason: reason.into(),
            explanation,
            retracted_by,
            retraction_reason: retraction_reason.cloned(),
            superseded_by,
            outdated_by,
            older_left_out: None,
            claim: self.other(self.claim(excluded.claim))?,
        })
    }

    fn period(&self, claim: &ClaimView) -> Option<ShownPeriod> {
        if !self.tells_statements {
            return None;
        }
        let name = claim.assertion.meta.get(PERIOD_META_KEY);
        ShownPeriod::of(claim.period(), name.filter(|_| claim.ends_at.is_none()))
    }

    fn claim(&self, number: usize) -> Option<Claim> {
        let (view, appraisal) = self.get(number)?;
        let assertion = &view.assertion;
        let mut meta = BTreeMap::from_iter(assertion.meta.as_slice().iter().cloned());
        let mark = meta
            .get(EDITION_META_KEY)
            .and_then(|it| EditionMark::parse(it));
        if mark.is_some() {
            meta.remove(EDITION_META_KEY);
        }
        meta.remove(MODEL_META_KEY);
        if view.ends_at.is_some() {
            meta.remove(PERIOD_META_KEY);
        }
        let marks = ClaimMarks::of(assertion.meta.pairs());
        for (key, _) in marks.entries() {
            meta.remove(key);
        }
        Some(Claim {
            statement: marks.role.map(|it| it.as_str().to_owned()),
            spares: marks.spares.map(|it| it.as_str().to_owned()),
            edition: mark.map(|it| it.edition.to_string()),
            id: view.id.to_string(),
            object: object(&assertion.object),
            unit: self.unit(view).map(str::to_owned),
            stated_subject: (assertion.subject != self.question.subject)
                .then(|| assertion.subject.to_string()),
            stated_predicate: (assertion.predicate != self.question.predicate)
                .then(|| assertion.predicate.to_string()),
            confidence: Decimal(assertion.confidence.get()),
            source_class: Some(assertion.source_class.as_str().into()),
            source_tier: appraisal.source_tier.map(|tier| tier.as_str().into()),
            granted_tier: appraisal.granted_tier.map(|tier| tier.as_str().into()),
            similarity: view.likeness.map(Decimal::of_millionths),
            effective_tier: appraisal.tier.as_str().into(),
            trust: Some(Decimal::of_millionths(appraisal.trust)),
            votes: votes(appraisal.votes),
            weight: None,
            value_row: None,
            stance: None,
            reliability: None,
            lifecycle: Some(assertion.lifecycle.as_str().into()),
            authors: assertion
                .authors
                .as_slice()
                .iter()
                .map(ToString::to_string)
                .collect(),
            timestamp: assertion.timestamp.ms(),
            signed_by: view.signed_by.iter().map(ToString::to_string).collect(),
            confirmed: view.confirmed.as_deref().cloned(),
            timestamp_counted: Some(match view.confirmed {
                Some(_) => assertion.timestamp.ms(),
                None => clamped(assertion.timestamp, view.received_at).ms(),
            }),
            received_at: Some(view.received_at.to_string()),
            valid_from: view.period().signed()[0],
            valid_to: view.period().signed()[1],
            period: self.period(view),
            parent_hash: assertion.parent_hash.map(|id| id.to_string()),
            source_hash: assertion.source_hash.map(|id| id.to_string()),
            cites: appraisal.cites && self.tells_statements,
            epoch: assertion.epoch.map(|id| id.to_string()),
            visual_hash: assertion.visual_hash.map(|hash| hash.to_string()),
            meta,
        })
    }
}

fn texts(authors: &[AgentId]) -> Vec<String> {
    authors.iter().map(ToString::to_string).collect()
}

fn votes(poll: VotePoll) -> Option<Votes> {
    (poll.voters > 0).then(|| Votes {
        weight: Decimal::of_signed_millionths(poll.weight),
        voters: poll.voters,
    })
}

pub(super) fn object(object: &model::record::Object) -> ClaimObject {
    object.into()
}
