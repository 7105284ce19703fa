//! Converts the numbers of an import to the units of their predicates.
//!
//! A unit that is ambiguous, unknown or of another quantity is kept and reported, never guessed.
//! A converted claim keeps its value and unit as they were written in `meta`.

mod notes;
mod plan;
mod stored;
#[cfg(test)]
mod tests;

use super::claim::UnsignedClaim;
use common::failure::CommandFailure;
use model::comparison::UNIT_META_KEY;
use model::record::{FiniteNumber, Meta, Object};
use model::units::{UnitConversion, WRITTEN_UNIT_META_KEY, WRITTEN_VALUE_META_KEY, WrittenUnit};
use plan::{PredicateUnit, UnitPlan};
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::NodeClient;
use stored::StoredUnits;
pub(crate) use stored::{SAMPLING_LENS, ask, counting_claims};

/// Maximum (predicate, unit) pairs cached. Further pairs are converted only to the unit of a
/// predicate definition, or by their scale.
const PAIRS_MAX: usize = 10_000;

/// Converts claims to their predicates' units, and counts the conversions.
#[expect(missing_debug_implementations, reason = "nothing prints it")]
pub struct UnitConverter {
    stored: StoredUnits,
    predicates: BTreeMap<String, MetPredicate>,
    pairs: usize,
    /// The predicates whose numbers are converted only to the unit of a definition.
    as_written: BTreeSet<String>,
    /// Number of values whose (predicate, unit) pair did not fit in the cache of `PAIRS_MAX`
    /// entries.
    unlisted: u64,
}

/// A predicate seen in the input, with each unit written for it.
struct MetPredicate {
    unit: PredicateUnit,
    written: BTreeMap<String, MetUnit>,
}

/// The conversion plan and counts for one predicate and one written unit.
struct MetUnit {
    plan: UnitPlan,
    values: u64,
    /// Number of values whose conversion failed.
    failed: u64,
}

impl UnitConverter {
    /// Creates a converter. The node is not contacted until a unit is needed.
    pub fn new(client: &NodeClient) -> Self {
        Self {
            stored: StoredUnits::new(client.clone()),
            predicates: BTreeMap::new(),
            pairs: 0,
            unlisted: 0,
            as_written: BTreeSet::new(),
        }
    }

    /// Leaves the numbers of these predicates as they are, unless a definition names their unit.
    #[must_use]
    pub fn keeping(mut self, predicates: impl IntoIterator<Item = String>) -> Self {
        self.as_written.extend(predicates);
        self
    }

    /// The unit that the definition of a predicate names.
    ///
    /// # Errors
    ///
    /// Fails like [`Self::convert`].
    pub fn defined_unit(&mut self, predicate: &str) -> Result<Option<String>, CommandFailure> {
        Ok(match self.stored.defined(predicate)? {
            Some(PredicateUnit::Defined(unit)) => Some(unit),
            Some(PredicateUnit::InUse(_)) | None => None,
        })
    }

    /// Whether a predicate's numbers are converted if they are written in `unit`.
    ///
    /// # Errors
    ///
    /// Fails like [`Self::convert`].
    pub fn converts(&mut self, predicate: &str, unit: &str) -> Result<bool, CommandFailure> {
        if unit.is_empty() || self.keeps(predicate)? {
            return Ok(false);
        }
        Ok(self
            .met(predicate, unit)?
            .is_some_and(|it| it.plan.change.is_some()))
    }

    fn keeps(&mut self, predicate: &str) -> Result<bool, CommandFailure> {
        Ok(self.as_written.contains(predicate) && self.defined_unit(predicate)?.is_none())
    }

    /// Converts a claim, if it states a number with a unit. Returns false if that unit is known but
    /// the number cannot be converted to the predicate's unit.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if fetching the predicate's unit from the node keeps failing.
    pub fn convert(&mut self, claim: &mut UnsignedClaim) -> Result<bool, CommandFailure> {
        let Object::Number(number) = claim.object else {
            return Ok(true);
        };
        let unit = claim.meta.pairs().find(|(key, _)| *key == UNIT_META_KEY);
        let Some(unit) = unit
            .map(|(_, unit)| unit.trim())
            .filter(|unit| !unit.is_empty())
        else {
            return Ok(true);
        };
        let predicate = claim.predicate.as_str();
        if self.keeps(predicate)? {
            return Ok(true);
        }
        let change = |plan: &UnitPlan| {
            let change = plan.change.as_ref();
            let changed = change.map(|change| converted((number, unit), &claim.meta, change));
            let has_failed = matches!(changed, Some(None));
            (changed.flatten(), has_failed, plan.is_unlike)
        };
        let (changed, has_failed, is_unlike) = if let Some(met) = self.met(predicate, unit)? {
            let outcome = change(&met.plan);
            met.values += 1;
            met.failed += u64::from(outcome.1);
            outcome
        } else {
            self.unlisted += 1;
            let defined = self.stored.defined(predicate)?;
            let mut known = defined.unwrap_or(PredicateUnit::InUse(Vec::new()));
            change(&known.plan(predicate, unit))
        };
        if let Some((number, meta)) = changed {
            claim.object = Object::Number(number);
            claim.meta = meta;
        }
        Ok(!has_failed && !is_unlike)
    }

    /// Gets or creates the entry for a predicate and a unit; `None` if the cache is full.
    fn met(&mut self, predicate: &str, unit: &str) -> Result<Option<&mut MetUnit>, CommandFailure> {
        let has_room = self.pairs < PAIRS_MAX;
        if has_room && !self.predicates.contains_key(predicate) {
            let unit = match self.stored.defined(predicate)? {
                Some(defined) => defined,
                None => self.stored.in_use(predicate)?,
            };
            let written = BTreeMap::new();
            (self.predicates).insert(predicate.to_owned(), MetPredicate { unit, written });
        }
        let Some(met) = self.predicates.get_mut(predicate) else {
            return Ok(None);
        };
        if has_room && !met.written.contains_key(unit) {
            let new = MetUnit {
                plan: met.unit.plan(predicate, unit),
                values: 0,
                failed: 0,
            };
            met.written.insert(unit.to_owned(), new);
            self.pairs += 1;
        }
        Ok(met.written.get_mut(unit))
    }
}

/// Whether a text beside a number is a unit, a scale or a currency, and nothing else.
pub fn is_unit(text: &str) -> bool {
    WrittenUnit::read(text).is_bare()
}

/// Converts a number, and records the original in `meta` unless an earlier conversion already did.
/// `None` if the result is out of range or `meta` is full.
fn converted(
    (number, written): (FiniteNumber, &str),
    meta: &Meta,
    (conversion, unit): &(UnitConversion, String),
) -> Option<(FiniteNumber, Meta)> {
    let result = FiniteNumber::new(conversion.restate(number.get())?)?;
    let mut pairs = meta.as_slice().to_vec();
    pairs.retain(|(key, _)| key != UNIT_META_KEY);
    if !pairs
        .iter()
        .any(|(key, _)| key == WRITTEN_VALUE_META_KEY || key == WRITTEN_UNIT_META_KEY)
    {
        pairs.push((WRITTEN_VALUE_META_KEY.to_owned(), number.get().to_string()));
        pairs.push((WRITTEN_UNIT_META_KEY.to_owned(), written.to_owned()));
    }
    pairs.extend((!unit.is_empty()).then(|| (UNIT_META_KEY.to_owned(), unit.clone())));
    Some((result, Meta::new(pairs).ok()?))
}
