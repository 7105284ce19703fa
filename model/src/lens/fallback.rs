//! Scores values for the fallback of a curator's rule, such as newest or largest.

use super::order::OrderedClaim;
use super::{ClaimValue, LensContext};
use crate::comparison::{CommonUnits, DatePrecision, WrittenDate};
use crate::record::RuleFallback;
use std::collections::BTreeMap;

/// A scale on which values are comparable: dates, or amounts in one unit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ValueScale<'a> {
    Dates,
    Unit(&'a str),
}

/// A claim's magnitude, as a fallback measures it.
pub(super) struct MeasuredClaim {
    pub group: usize,
    /// The precision, for a date. The finest date in a group determines the group's score.
    precision: Option<DatePrecision>,
    pub size: f64,
}

/// Scores each group of values; the fallback prefers higher scores. Groups that it cannot measure
/// are omitted.
#[expect(
    clippy::cast_precision_loss,
    reason = "times and lengths are below 2^53"
)]
pub(super) fn merits(
    fallback: RuleFallback,
    candidates: &[OrderedClaim<'_, '_>],
    context: &LensContext,
) -> BTreeMap<usize, f64> {
    let each = |size: fn(&OrderedClaim<'_, '_>) -> Option<f64>| {
        Vec::from_iter(candidates.iter().filter_map(|one| {
            Some(MeasuredClaim {
                group: one.group,
                precision: None,
                size: size(one)?,
            })
        }))
    };
    let mut measured = match fallback {
        RuleFallback::Newest => each(|one| Some(one.clamped.ms() as f64)),
        RuleFallback::Longest => each(|one| match one.claim.value {
            ClaimValue::Text(text) => Some(text.trim().chars().count() as f64),
            ClaimValue::Number(_) | ClaimValue::Boolean(_) | ClaimValue::Reference(_) => None,
        }),
        RuleFallback::Largest | RuleFallback::Smallest => on_common_scale(candidates, context),
    };
    if fallback == RuleFallback::Smallest {
        for one in &mut measured {
            one.size = -one.size;
        }
    }
    measured.sort_by(|a, b| {
        a.precision
            .cmp(&b.precision)
            .then(a.size.total_cmp(&b.size))
    });
    // Collecting into a map keeps the last entry of each group.
    measured.iter().map(|one| (one.group, one.size)).collect()
}

/// Measures the claims on the most common scale, so that a stray date or currency is ignored. Empty
/// if scales tie, or if none has two claims.
#[expect(clippy::cast_precision_loss, reason = "seconds are below 2^53")]
pub(super) fn on_common_scale(
    candidates: &[OrderedClaim<'_, '_>],
    context: &LensContext,
) -> Vec<MeasuredClaim> {
    let is_written_date = |one: &OrderedClaim<'_, '_>| {
        !one.claim.value.is_number() && WrittenDate::of(one.quantity()).is_some()
    };
    let has_dates = candidates.iter().any(is_written_date);
    let mut units = CommonUnits::new(&context.predicate, &context.unit);
    let mut scales = BTreeMap::<_, Vec<_>>::new();
    for one in candidates {
        let mut put = |scale, precision, size| {
            scales.entry(scale).or_default().push(MeasuredClaim {
                group: one.group,
                precision,
                size,
            });
        };
        // A number of four digits may be a year, and is an amount too.
        if has_dates && let Some(second) = WrittenDate::first_second(one.quantity()) {
            let precision = WrittenDate::of(one.quantity()).map(|date| date.precision);
            put(ValueScale::Dates, precision, second as f64);
        }
        if let Some(amount) = units
            .amount(one.quantity())
            .filter(|_| !is_written_date(one))
        {
            put(ValueScale::Unit(amount.unit), None, amount.number);
        }
    }
    let mut scales = Vec::from_iter(scales.into_values());
    scales.sort_by_key(Vec::len);
    let most = scales.pop().unwrap_or_default();
    match most.len() > scales.last().map_or(1, Vec::len) {
        true => most,
        false => Vec::new(),
    }
}
