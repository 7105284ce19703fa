//! Renders the values of an answer, with their support and a curator's decision.

use super::claims::{NumberedClaims, object};
use api_types::answer::{AnswerSupport, Decimal, ShownDecision, ShownSpread, SupportedValue};
use model::lens::{CuratorDecision, DECISION_META_KEY, ValueRow, WinnerSupport, WinningClaim};

/// Renders the support for a winner, listing value rows up to and including `last_row`.
pub(super) fn support(
    winning: Option<&WinningClaim>,
    last_row: usize,
    claims: NumberedClaims<'_>,
) -> AnswerSupport {
    let Some((winning, support)) = winning.zip(claims.support()) else {
        return AnswerSupport::default();
    };
    let others = winning.runners_up.iter();
    let supporting = others.filter(|other| stands(support, other.claim)).count();
    let rows = support.rows.iter().enumerate().take(last_row + 1);
    AnswerSupport {
        confidence_kind: Some(support.confidence_kind.as_str().into()),
        tie: Some(support.is_tie()),
        conflict_kind: claims.conflict_kind(),
        supporting: Some(supporting),
        opposing: Some(winning.runners_up.len() - supporting),
        values: Some(rows.filter_map(|row| value(row, claims)).collect()),
        decision: decision(claims),
        rule: support.rule.as_ref().map(|it| it.known.id.to_string()),
        spread: support.spread.map(ShownSpread::from),
    }
}

/// Whether a claim states the winning value, or a value that holds alongside it.
pub(super) fn stands(support: &WinnerSupport, claim: usize) -> bool {
    let row = support.row_of.get(claim).copied().flatten();
    (row.and_then(|row| support.rows.get(row))).is_some_and(|row| row.stands)
}

/// The decision of curators, if there is one.
pub(super) fn decision(claims: NumberedClaims<'_>) -> Option<ShownDecision> {
    let CuratorDecision {
        id,
        is_gold,
        curators,
        is_challenged,
        have_sources_changed,
    } = claims.summary()?.decision.as_ref()?;
    let meta = claims
        .with_id(id)
        .map(|view| view.assertion.meta.as_slice());
    let mut pairs = meta.unwrap_or_default().iter();
    let reason = pairs.find(|(key, _)| key == DECISION_META_KEY);
    Some(ShownDecision {
        id: id.to_string(),
        kind: if *is_gold {
            "gold_standard".into()
        } else {
            "decision".into()
        },
        reason: reason.map_or_else(|| "a gold standard".to_owned(), |(_, why)| why.clone()),
        curators: curators.iter().map(ToString::to_string).collect(),
        challenged: *is_challenged,
        sources_changed: *have_sources_changed,
    })
}

fn value((place, row): (usize, &ValueRow), claims: NumberedClaims<'_>) -> Option<SupportedValue> {
    let (best, _) = claims.get(row.claim)?;
    Some(SupportedValue {
        object: object(&best.assertion.object),
        unit: claims.unit(best).map(str::to_owned),
        stance: match (place, row.stands) {
            (0, _) => "winner".into(),
            (_, true) => "beside".into(),
            (_, false) => "opposed".into(),
        },
        variants: claims.objects(&row.variants),
        variant_units: claims.other_units(best, &row.variants),
        sources: row.voices,
        weight: row.weight.map(|one| Decimal::of_millionths(one.weight)),
        share: (row.weight.and_then(|one| one.share)).map(Decimal::of_millionths),
    })
}
