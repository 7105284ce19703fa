//! The fields that only the definition of a predicate has.

use super::fields::{TYPES, brief, once, refuse_foreign, required, word};
use super::path::JsonPath;
use super::reader::JsonReader;
use model::comparison::{Tolerance, ValueComparison};
use model::lens::{Cardinality, Lens, PredicatePolicy};
use model::record::{Authors, Brief, ObjectType, Predicate, PredicateDefinition};
use model::{InputRefusal, RecordKind, Timestamp};

const CARDINALITIES: &str = "`one` or `many`";

/// The fields of a predicate definition that have been parsed so far.
#[derive(Default)]
pub(super) struct DefinitionFields {
    cardinality: Option<Cardinality>,
    description: Option<Brief>,
    object_type: Option<ObjectType>,
    unit: Option<Brief>,
    lens: Option<Lens>,
    is_exact: Option<()>,
    tolerance: Option<Tolerance>,
    takes_median: Option<()>,
}

impl DefinitionFields {
    /// Parses the value of the field `key`. Returns `None`, consuming nothing, if `key` is not one
    /// of this struct's fields. Only canonical spellings are accepted, since the text is signed.
    pub(super) fn read(
        &mut self,
        reader: &mut JsonReader<'_>,
        key: &str,
    ) -> Option<Result<(), InputRefusal>> {
        let path = JsonPath::Field(key);
        Some(match key {
            "cardinality" => once(&mut self.cardinality, path, || {
                word(reader, path, Cardinality::from_word, CARDINALITIES)
            }),
            "description" => once(&mut self.description, path, || brief(reader, path)),
            "type" => once(&mut self.object_type, path, || {
                word(reader, path, ObjectType::from_word, TYPES)
            }),
            "unit" => once(&mut self.unit, path, || brief(reader, path)),
            "lens" => once(&mut self.lens, path, || {
                let read = |text: &str| Lens::from_word(text).filter(|one| one.rule.picks_winner());
                word(
                    reader,
                    path,
                    read,
                    "a lens that picks a winner, such as `recency`",
                )
            }),
            "compare" => once(&mut self.is_exact, path, || {
                word(
                    reader,
                    path,
                    |text| (text == "exact").then_some(()),
                    "`exact`",
                )
            }),
            "tolerance" => once(&mut self.tolerance, path, || {
                let read =
                    |text: &str| Tolerance::from_word(text).filter(|one| one.to_string() == text);
                word(
                    reader,
                    path,
                    read,
                    "a number or a percentage without needless zeros: `0.5%`",
                )
            }),
            "aggregate" => once(&mut self.takes_median, path, || {
                word(
                    reader,
                    path,
                    |text| (text == "median").then_some(()),
                    "`median`",
                )
            }),
            _ => return None,
        })
    }

    /// Fails if any of these fields is present and `kind` is not a predicate definition.
    pub(super) fn all_belong_to(&self, kind: RecordKind) -> Result<(), InputRefusal> {
        let fields = [
            ("cardinality", self.cardinality.is_some()),
            ("description", self.description.is_some()),
            ("type", self.object_type.is_some()),
            ("unit", self.unit.is_some()),
            ("lens", self.lens.is_some()),
            ("compare", self.is_exact.is_some()),
            ("tolerance", self.tolerance.is_some()),
            ("aggregate", self.takes_median.is_some()),
        ];
        let belongs = kind == RecordKind::Predicate;
        refuse_foreign(fields.map(|(name, is_present)| (name, is_present, belongs)))
    }

    /// Builds the definition from these fields and the common record fields.
    pub(super) fn finish(
        self,
        authors: Authors,
        timestamp: Timestamp,
        predicate: Predicate,
    ) -> Result<PredicateDefinition, InputRefusal> {
        Ok(PredicateDefinition {
            authors,
            timestamp,
            predicate,
            cardinality: required(self.cardinality, "cardinality", CARDINALITIES)?,
            description: self.description.map_or_else(|| Brief::new(""), Ok)?,
            object_type: self.object_type,
            unit: self.unit.map_or_else(|| Brief::new(""), Ok)?,
            policy: PredicatePolicy {
                lens: self.lens,
                comparison: ValueComparison {
                    exact: self.is_exact.is_some(),
                    tolerance: self.tolerance,
                },
                takes_median: self.takes_median.is_some(),
            },
        })
    }
}
