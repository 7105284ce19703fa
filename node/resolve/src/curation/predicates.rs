//! Reads curators' definitions of predicates: cardinality, description, type and unit.

use crate::curation::aliases::set::AliasCache;
use crate::curation::curated::{curated, curation_withdrawals, upheld, whole};
use model::lens::{AuthorStanding, Cardinality, LensFeature, PredicatePolicy, clamped};
use model::record::{OpaqueKind as _, Predicate, PredicateDefinition};
use model::{RecordId, Stamp, Timestamp};
use plans::{DefinedPredicate, ReadError};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{self, StoreReader};
use storage::stored::StoredRecord;

/// Maximum number of definitions read per curator and predicate; see [`curated`].
const DEFINITIONS_MAX: usize = 10_000;
pub(crate) const ALL_DEFINITIONS: ReferenceAnchor =
    ReferenceAnchor::list(PredicateDefinition::LIST.unwrap());

/// A predicate's cardinality, resolution policy and unit.
pub(crate) type DefinedTerms = (Cardinality, PredicatePolicy, String);

/// Returns a predicate's terms at `as_of`, from the curators' latest definition. Falls back to the
/// first of `other_names` that has a definition, then to the defaults, under which only `must_use`
/// and `forbidden` have many values.
pub(crate) fn defined(
    store: (&StoreReader, &AuthorStanding),
    predicate: &Predicate,
    other_names: &[Predicate],
    as_of: Stamp,
) -> Result<DefinedTerms, store::ReadError> {
    for name in std::iter::once(predicate).chain(other_names) {
        if let Some(rules) = newest_terms(store, name, as_of)? {
            return Ok(rules);
        }
    }
    Ok(undefined(predicate))
}

/// The terms of a predicate that has no definition.
pub(crate) fn undefined(predicate: &Predicate) -> DefinedTerms {
    (
        by_itself(predicate),
        PredicatePolicy::default(),
        String::new(),
    )
}

/// Whether a predicate has cardinality `one` under all its names. All are checked because an owner
/// does not know whether the query follows aliases.
pub(crate) fn has_one_value(
    reader: &StoreReader,
    aliases: &AliasCache,
    standing: &AuthorStanding,
    predicate: &Predicate,
    as_of: Stamp,
) -> Result<bool, store::ReadError> {
    // Aliases that cannot be read cannot be followed either.
    let aliases = aliases
        .predicates(reader, standing, as_of)
        .unwrap_or_default();
    let names = aliases.get(predicate);
    for name in names.map_or(std::slice::from_ref(predicate), |names| names) {
        let (cardinality, ..) = defined((reader, standing), name, &[], as_of)?;
        if cardinality == Cardinality::Many {
            return Ok(false);
        }
    }
    Ok(true)
}

fn newest_terms(
    (reader, standing): (&StoreReader, &AuthorStanding),
    predicate: &Predicate,
    as_of: Stamp,
) -> Result<Option<DefinedTerms>, store::ReadError> {
    let about = (ReferenceAnchor::predicate(predicate), ReferenceKind::Opaque);
    let said = curated((reader, standing), about, as_of, DEFINITIONS_MAX)?;
    let mut newest: Option<(Rank, DefinedTerms)> = None;
    for record in &said.records {
        let Some(definition) = record.view::<PredicateDefinition>() else {
            continue;
        };
        // Earlier releases cannot read a definition with a policy.
        if !standing.has(LensFeature::PredicatePolicies)
            && definition.policy != PredicatePolicy::default()
        {
            continue;
        }
        let rank = rank(record, definition.timestamp);
        let is_newest = newest.as_ref().is_none_or(|(before, _)| rank > *before);
        if is_newest && !is_taken_back(reader, record, standing, as_of)? {
            let unit = definition.unit.to_string();
            newest = Some((rank, (definition.cardinality, definition.policy, unit)));
        }
    }
    Ok(newest.map(|(_, rules)| rules))
}

/// Returns the default cardinality of a predicate that has no definition.
fn by_itself(predicate: &Predicate) -> Cardinality {
    match predicate.as_str() {
        "must_use" | "forbidden" => Cardinality::Many,
        _ => Cardinality::One,
    }
}

/// Orders competing definitions or rules: the newer timestamp wins, then the smaller id.
pub(super) type Rank = (Timestamp, Reverse<RecordId>);

pub(super) fn rank(record: &StoredRecord, timestamp: Timestamp) -> Rank {
    (clamped(timestamp, record.stamp()), Reverse(record.id()))
}

fn is_taken_back(
    reader: &StoreReader,
    record: &StoredRecord,
    standing: &AuthorStanding,
    as_of: Stamp,
) -> Result<bool, store::ReadError> {
    let authors = record.agents();
    let about = (record.id(), authors.as_slice());
    let said = curation_withdrawals(reader, about, standing, as_of)?;
    Ok(!said.records.is_empty())
}

/// Returns the predicate definitions currently in force, sorted by predicate.
pub fn definitions(
    reader: &StoreReader,
    standing: &AuthorStanding,
) -> Result<Vec<DefinedPredicate>, ReadError> {
    let all = (ALL_DEFINITIONS, ReferenceKind::Opaque);
    let said = whole(curated((reader, standing), all, Stamp::MAX, usize::MAX))?;
    let mut newest = BTreeMap::<Predicate, (Rank, DefinedPredicate)>::new();
    for record in upheld(reader, said, standing, Stamp::MAX)? {
        let Some(definition) = record.view::<PredicateDefinition>() else {
            continue;
        };
        let rank = rank(&record, definition.timestamp);
        let defined = DefinedPredicate {
            id: record.id(),
            definition,
        };
        let predicate = defined.definition.predicate.clone();
        let known = newest.get(&predicate);
        if known.is_none_or(|(before, _)| rank > *before) {
            newest.insert(predicate, (rank, defined));
        }
    }
    Ok(newest.into_values().map(|(_, defined)| defined).collect())
}
