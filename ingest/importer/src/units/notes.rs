//! Reports an import's unit conversions.

use super::plan::{PredicateUnit, UnitDoubt};
use super::{MetPredicate, MetUnit, PAIRS_MAX, UnitConverter};
use common::text::{counted, grouped, harmless};
use model::comparison::unit_key;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Maximum lines printed for each kind of note about unit conversions.
const LINES_SHOWN: usize = 10;

/// The report entry for one predicate and one written unit.
struct UnitNote<'a> {
    predicate: &'a str,
    is_defined: bool,
    written: &'a str,
    met: &'a MetUnit,
}

impl UnitConverter {
    /// Returns lines of text on which units were converted, and which were kept and why.
    pub fn notes(&self) -> Vec<String> {
        let converted = self.listed().filter_map(|note| note.converted());
        let kept = self.listed().flat_map(|note| [note.kept(), note.failed()]);
        let mut lines = first(converted, "conversion");
        lines.extend(first(kept.flatten(), "kept unit"));
        if self.unlisted > 0 {
            lines.push(format!(
                "{} beyond the first {} pairs of a predicate and a unit were converted only by \
                 their scale or their predicate's definition",
                counted(self.unlisted, "value"),
                grouped(PAIRS_MAX as u64)
            ));
        }
        if self.stored.was_refused {
            lines.push(
                "the node refused to list the units of the predicates, so numbers may not be \
                 converted to them; use an access key that may also read"
                    .to_owned(),
            );
        }
        lines
    }

    /// Adds any conversions and warnings to a JSON summary, as `units`.
    pub fn add_to(&self, mut summary: Value) -> Value {
        let notes = self.listed().filter_map(|note| {
            let MetUnit { plan, failed, .. } = note.met;
            let kept = note.kept().or_else(|| note.failed());
            (plan.change.is_some() || kept.is_some()).then(|| {
                json!({
                    "predicate": note.predicate,
                    "written_unit": note.written,
                    "unit": note.unit(),
                    "values": note.met.values,
                    "converted": plan.change.as_ref().map_or(0, |_| note.met.values - failed),
                    "warning": kept,
                })
            })
        });
        let notes: Vec<_> = notes.collect();
        if let Some(fields) = summary.as_object_mut().filter(|_| !notes.is_empty()) {
            fields.insert("units".to_owned(), notes.into());
        }
        summary
    }

    /// The number of values that were converted to another unit.
    pub(crate) fn converted(&self) -> u64 {
        let met = self.predicates.values().flat_map(|it| it.written.values());
        let converted = met.filter(|it| it.plan.change.is_some());
        converted.map(|it| it.values - it.failed).sum()
    }

    /// Warns of predicates that have no defined unit. Gold standards need one, since they store
    /// bare numbers.
    pub fn undefined_notes(&self) -> Vec<String> {
        let undefined = self.listed().filter(|note| !note.is_defined);
        let measured = undefined.filter(|note| !unit_key(note.unit()).is_empty());
        let lines = measured.map(|note| {
            let (predicate, unit) = (note.predicate, note.unit());
            harmless(&format!(
                "{predicate}: gold standards have their predicate's unit, and it has none; define \
                 it with `stemedb predicate set {predicate} --unit '{unit}'`"
            ))
        });
        let lines: BTreeSet<_> = lines.collect();
        lines.into_iter().take(LINES_SHOWN).collect()
    }

    fn listed(&self) -> impl Iterator<Item = UnitNote<'_>> {
        let predicates = self.predicates.iter();
        predicates.flat_map(|(predicate, MetPredicate { unit, written })| {
            written.iter().map(move |(written, met)| UnitNote {
                predicate,
                is_defined: matches!(unit, PredicateUnit::Defined(_)),
                written,
                met,
            })
        })
    }
}

impl UnitNote<'_> {
    /// The unit that the numbers are stored in.
    fn unit(&self) -> &str {
        let change = self.met.plan.change.as_ref();
        change.map_or(self.written, |(_, unit)| unit)
    }

    fn converted(&self) -> Option<String> {
        let (conversion, unit) = self.met.plan.change.as_ref()?;
        let values = Some(self.met.values - self.met.failed).filter(|values| *values > 0)?;
        let to = if unit.is_empty() {
            "plain numbers"
        } else {
            unit
        };
        let example = conversion.apply(1.0).unwrap_or_default();
        let whose = match (self.is_defined, self.met.plan.is_adopted) {
            (true, _) => ", the predicate's unit",
            (false, true) => ", as in the predicate's other claims",
            (false, false) => "",
        };
        Some(harmless(&format!(
            "{}: converted {} from {} to {to}{whose} (1 becomes {example})",
            self.predicate,
            counted(values, "value"),
            self.written,
        )))
    }

    fn kept(&self) -> Option<String> {
        let predicate = self.predicate;
        let why = match self.met.plan.doubt.as_ref()? {
            UnitDoubt::Ambiguous => "the unit is ambiguous; write its full name".to_owned(),
            UnitDoubt::Unknown => "the unit is not recognised".to_owned(),
            UnitDoubt::UnlikeDefined(unit) => {
                format!("it cannot be converted to the predicate's unit, {unit}")
            }
            UnitDoubt::UnlikeOthers(unit) if unit.is_empty() => format!(
                "other claims have no unit; if they mean the same, `stemedb predicate set \
                 {predicate} --unit '{}'` makes them comparable",
                self.unit()
            ),
            UnitDoubt::UnlikeOthers(unit) => {
                format!("it cannot be converted to {unit}, the unit of other claims")
            }
        };
        let values = counted(self.met.values, "value");
        let unit = self.unit();
        Some(harmless(&format!(
            "{predicate}: kept {values} in {unit}: {why}"
        )))
    }

    fn failed(&self) -> Option<String> {
        let values = Some(self.met.failed).filter(|values| *values > 0)?;
        Some(harmless(&format!(
            "{}: kept {} in {}: the result is out of range, or `meta` has no room for the original",
            self.predicate,
            counted(values, "value"),
            self.written
        )))
    }
}

/// Keeps the first `LINES_SHOWN` lines, and appends a count of the rest.
fn first(mut lines: impl Iterator<Item = String>, kind: &str) -> Vec<String> {
    let mut shown: Vec<_> = lines.by_ref().take(LINES_SHOWN).collect();
    let more = lines.count() as u64;
    if more > 0 {
        let more = counted(more, &format!("more {kind}"));
        shown.push(format!("and {more}; --json lists all"));
    }
    shown
}
