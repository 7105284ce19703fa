//! The cells of a row, as a merge holds them in memory. No I/O.

use super::column_values::quantity;
use intake::{RowClaim, parsed_text};
use matching::{RowTable, StatedCell, StatedValue};
use model::comparison::UNIT_META_KEY;
use serde_json::Value;
use std::collections::BTreeSet;
use std::rc::Rc;

/// One value of a row.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HeldCell {
    pub(crate) predicate: Rc<str>,
    pub(crate) period: [Option<i64>; 2],
    pub(crate) value: HeldValue,
    pub(crate) unit: Rc<str>,
}

/// A cell's value. A boolean is held as its word.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HeldValue {
    /// The bits of a finite number.
    Number(u64),
    Text(Box<str>),
}

/// The predicates and units of some cells, which share them.
#[derive(Debug, Default)]
pub(crate) struct SharedNames(BTreeSet<Rc<str>>);

impl SharedNames {
    pub(crate) fn of(&mut self, name: &str) -> Rc<str> {
        self.0.get(name).cloned().unwrap_or_else(|| {
            let name = Rc::<str>::from(name);
            self.0.insert(Rc::clone(&name));
            name
        })
    }
}

impl HeldValue {
    pub(crate) fn of(value: &Value) -> Option<Self> {
        let truth = value.as_bool().map(|it| if it { "true" } else { "false" });
        let text = || Some(Self::Text(value.as_str().or(truth)?.into()));
        let number = value.as_f64().map(|it| Self::Number(it.to_bits()));
        number.or_else(text)
    }

    pub(crate) fn stated(&self) -> StatedValue<'_> {
        match self {
            Self::Number(bits) => StatedValue::Number(f64::from_bits(*bits)),
            Self::Text(text) => StatedValue::Text(text),
        }
    }
}

impl HeldCell {
    pub(crate) fn of(claim: &RowClaim, names: &mut SharedNames) -> Option<Self> {
        let unit = claim.meta(UNIT_META_KEY).and_then(Value::as_str);
        Some(Self {
            predicate: names.of(claim.predicate()?),
            period: claim.period(),
            value: HeldValue::of(claim.value()?)?,
            unit: names.of(unit.unwrap_or_default()),
        })
    }

    /// The cell as the statement of a source about a subject.
    pub(crate) fn stated<'a>(&'a self, source: &'a str, subject: &'a str) -> StatedCell<'a> {
        StatedCell {
            source,
            subject,
            column: &self.predicate,
            period: self.period,
            value: self.value.stated(),
            unit: &self.unit,
        }
    }
}

/// Adds a cell to `table`, parsing text as a number, boolean, date or quantity so that it matches
/// typed values in other files.
pub(crate) fn add_parsed(table: &mut RowTable, cell: StatedCell<'_>) {
    let StatedValue::Text(text) = cell.value else {
        return table.add(cell);
    };
    if let Some(value) = parsed_text(text).as_ref().and_then(HeldValue::of) {
        let value = value.stated();
        table.add(StatedCell { value, ..cell });
    } else if let Some((number, unit)) = &quantity(text) {
        let value = StatedValue::Number(*number);
        table.add(StatedCell {
            value,
            unit,
            ..cell
        });
    } else {
        table.add(cell);
    }
}
