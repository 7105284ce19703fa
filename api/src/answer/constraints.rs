//! Renders the constraints on a context, by combining the answers to several questions.

use super::claims::NumberedClaims;
use crate::database::{AnswerDetail, AnswerPage, ResolvedQuestion};
use crate::query::{self, CONSTRAINTS_LENS};
use api_types::answer::{Binding, Constraints, ConstraintsAnswer, Unbinding};
use model::lens::{ClaimValue, LensOutcome};
use model::record::{SourceClass, Subject};

/// A constraint with the keys for sorting it and for detecting conflicts.
struct ComparedRule<'a> {
    binding: query::Binding,
    tier: SourceClass,
    value: ClaimValue<'a>,
    shown: Binding,
}

/// Renders the answers about `context` and its parent subjects, nearest first.
pub(crate) fn render(context: &Subject, page: AnswerPage) -> ConstraintsAnswer {
    let mut rules: Vec<_> = page
        .answers
        .iter()
        .flat_map(|answer| rules(answer))
        .collect();
    rules.sort_by_key(|rule| rule.tier);
    let [must_use, forbidden] = query::Binding::ALL.map(|binding| values(&rules, binding));
    for rule in &mut rules {
        let opposite = match rule.binding {
            query::Binding::MustUse => &forbidden,
            query::Binding::Forbidden => &must_use,
        };
        rule.shown.is_conflicting = opposite
            .binary_search_by(|value| value.cmp(&rule.value))
            .is_ok();
    }
    let (must_use, forbidden): (Vec<_>, Vec<_>) = rules
        .into_iter()
        .partition(|rule| rule.binding == query::Binding::MustUse);
    let shown = |rules: Vec<ComparedRule<'_>>| rules.into_iter().map(|rule| rule.shown).collect();
    let result = Constraints {
        context: context.to_string(),
        must_use: shown(must_use),
        forbidden: shown(forbidden),
        excluded: page
            .answers
            .iter()
            .flat_map(|answer| unbinding(answer))
            .collect(),
    };
    ConstraintsAnswer {
        result,
        meta: super::meta(CONSTRAINTS_LENS, page),
    }
}

/// Returns the sorted values of the rules with the given binding.
fn values<'a>(rules: &[ComparedRule<'a>], binding: query::Binding) -> Vec<ClaimValue<'a>> {
    let mut values: Vec<_> = rules
        .iter()
        .filter(|rule| rule.binding == binding)
        .map(|rule| rule.value)
        .collect();
    values.sort_unstable();
    values
}

fn rules(answer: &ResolvedQuestion) -> Vec<ComparedRule<'_>> {
    let predicate = answer.question.predicate.as_str();
    let binding = query::Binding::ALL
        .into_iter()
        .find(|binding| binding.as_str() == predicate);
    let (Some(binding), LensOutcome::Constraints(rows)) = (binding, &answer.resolution.outcome)
    else {
        return Vec::new();
    };
    let claims = NumberedClaims::of(answer, AnswerDetail::Full);
    let rule = |row| {
        let (first, appraisal) = claims.strongest(row)?;
        let subject = answer.question.subject.to_string();
        Some(ComparedRule {
            binding,
            tier: appraisal.tier,
            value: ClaimValue::from(&first.assertion.object),
            shown: Binding {
                subject,
                is_conflicting: false,
                constraint: claims.constraint(row)?,
            },
        })
    };
    rows.iter().filter_map(rule).collect()
}

fn unbinding(answer: &ResolvedQuestion) -> Vec<Unbinding> {
    let claims = NumberedClaims::of(answer, AnswerDetail::Full);
    let subject = &answer.question.subject;
    let predicate = &answer.question.predicate;
    let excluded = answer
        .resolution
        .excluded
        .iter()
        .filter_map(|excluded| claims.excluded(excluded));
    excluded
        .map(|excluded| Unbinding {
            subject: subject.to_string(),
            predicate: predicate.to_string(),
            excluded,
        })
        .collect()
}
