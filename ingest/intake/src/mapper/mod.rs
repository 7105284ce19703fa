//! Converts the rows of one table to claims, and accounts for every cell.
//!
//! The meaning of a missing-value marker or a flag depends on whether the predicate is numeric.
//! That is inferred from the rows read ahead; if those are not the whole table, each later row
//! updates it.

mod claim;
mod doubts;
mod types;

pub use claim::RowClaim;
pub use types::{ColumnProfile, TextProposal, TextReason};

use self::claim::{CellClaimFields, CellObject, RowClaimForm};
use self::types::TypeEvidence;
use crate::cell::{CellContext, CellReading, parts};
use crate::cell_counts::{CellCounts, count};
use crate::filter::RowFilter;
use crate::guess::{VALUES, is_one_of};
use crate::mapping::{ColumnType, MappedClaim, Mapping, MappingFault, RowRefusal};
use crate::marks::{ValueKinds, holds_signs};
use crate::percent::{PercentCells, is_percent_unit, shown_percent};
use crate::plan::{ColumnRole, TablePlan, ValueColumn};
use crate::quantity::UnitTest;
use crate::readings::WrittenCell;
use crate::row_time::{ClaimPeriod, PERIOD_META_KEY};
use crate::scale::unscaled;
use crate::table::{Row, Table, is_empty};
use crate::template::{Template, cell, plain};
use crate::value::{CellStyle, holds_names};
use dates::PeriodStyle;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Maximum predicates with their own value statistics. Further ones share one entry.
const PROPERTIES_MAX: usize = 10_000;
/// Maximum length of a predicate. A longer one gets no value statistics of its own.
const PREDICATE_BYTES_MAX: usize = 256;
/// The statistics key shared by predicates beyond these limits.
const OTHER_PROPERTIES: &str = "(others)";
/// The column in which SDMX gives the power of ten of a value.
const MULTIPLIER_COLUMN: &str = "UNIT_MULT";
/// How many entries the `meta` of a claim may have.
const META_ENTRIES_MAX: usize = 32;

/// Applies a mapping to the rows of one table.
#[derive(Clone, Debug)]
pub struct RowMapper {
    plan: TablePlan,
    filter: RowFilter,
    periods: PeriodStyle,
    is_unit: UnitTest,
    percent_cells: PercentCells,
    /// Value statistics for each predicate.
    kinds: BTreeMap<String, PropertyKinds>,
    /// Whether all rows were surveyed up front, so that every row is parsed with the same
    /// statistics.
    is_settled: bool,
    counts: CellCounts,
}

/// Statistics on the types of one predicate's values.
#[derive(Clone, Debug, Default)]
struct PropertyKinds {
    /// Counts of numbers and texts in all of the first rows, and in later rows that pass the
    /// filter.
    known: ValueKinds,
    /// Counts of numbers and texts in the emitted claims, excluding texts allowed by `--keep`.
    claimed: ValueKinds,
    evidence: TypeEvidence,
}

/// One value of a row.
struct CellStatement {
    predicate: String,
    value: Value,
    written: WrittenCell,
    period: Option<ClaimPeriod>,
    is_undated: bool,
    /// The value's `meta` entries: unit, flag, scale factor and array position.
    notes: Map<String, Value>,
}

/// The values, notes and cell counts parsed from one row.
#[derive(Default)]
struct RowReading {
    statements: Vec<CellStatement>,
    notes: Map<String, Value>,
    counts: CellCounts,
    /// Whether a cell of a strict key marks a missing value.
    lacks_key: bool,
}

impl RowMapper {
    /// Creates a mapper for `table`, detecting its number, date and period formats from its rows.
    ///
    /// # Errors
    ///
    /// [`MappingFault`] if the mapping names a column that the table lacks, or cannot be applied.
    pub fn new(mapping: &Mapping, table: &Table, is_unit: UnitTest) -> Result<Self, MappingFault> {
        let mut mapping = mapping.clone();
        mapping.read_conventions(table);
        let is_surveyed = mapping.types.is_some();
        let counts = CellCounts {
            cut_day: mapping.column_with_cut_day(table),
            ..CellCounts::default()
        };
        let mut mapper = Self {
            filter: RowFilter::new(&mapping.conditions, &table.columns, style(&mapping))?,
            periods: mapping.period_style(table),
            is_unit,
            percent_cells: PercentCells::clone(&table.percent_cells),
            plan: TablePlan::new(mapping, &table.columns)?,
            kinds: BTreeMap::new(),
            is_settled: is_surveyed && table.is_whole,
            counts,
        };
        for row in table.sample().filter(|row| row.claim.is_none()) {
            mapper.survey(row);
        }
        for row in table.later().take_while(|_| is_surveyed) {
            if row.claim.is_none() && mapper.keeps(&row) {
                mapper.survey(&row);
            }
        }
        Ok(mapper)
    }

    /// Whether a row meets the conditions of the mapping.
    pub fn keeps(&self, row: &Row) -> bool {
        row.fault.is_some() || self.filter.keeps(row)
    }

    /// Converts a row to claims; empty if the row has no values or is filtered out.
    ///
    /// # Errors
    ///
    /// [`RowRefusal`] if a cell cannot be parsed, or the row lacks its subject, source or period.
    pub fn row_claims(&mut self, row: &Row) -> Result<Vec<RowClaim>, RowRefusal> {
        if row.left_out.is_some() {
            return Ok(Vec::new());
        }
        let is_kept = self.keeps(row);
        if let Some(claim) = row.claim.as_ref().filter(|_| is_kept) {
            let claim = self.filled_in(claim.clone(), row)?;
            return Ok(vec![RowClaim(RowClaimForm::ReadyMade(claim))]);
        }
        let cells = row.cells.len().max(self.plan.width()) as u64;
        self.counts.total += cells;
        if !is_kept {
            self.counts.filtered += cells;
            return Ok(Vec::new());
        }
        let claims = self.read(row).and_then(|reading| self.claim(row, reading));
        claims.inspect_err(|_| self.counts.refused += cells)
    }

    /// Converts a row to claims as JSON trees, which is slower than [`Self::row_claims`].
    ///
    /// # Errors
    ///
    /// Fails like [`Self::row_claims`].
    pub fn claims(&mut self, row: &Row) -> Result<Vec<MappedClaim>, RowRefusal> {
        Ok(self.row_claims(row)?.iter().map(|it| json!(it)).collect())
    }

    /// The mapping in use, including the detected decimal mark and date order.
    pub fn mapping(&self) -> &Mapping {
        &self.plan.mapping
    }

    /// Counts of how the cells of the rows so far were used.
    pub fn counts(&self) -> CellCounts {
        let mixed = self.kinds.iter().filter(|(_, kinds)| {
            let has_numbers = kinds.claimed.are_numbers() || kinds.known.are_numbers();
            kinds.claimed.texts > 0 && has_numbers
        });
        let mixed = mixed.map(|(predicate, kinds)| (predicate.clone(), kinds.claimed.clone()));
        let mut counts = self.counts.clone();
        counts.add(CellCounts {
            texts_among_numbers: mixed.collect(),
            ..CellCounts::default()
        });
        counts
    }

    /// Notes what kinds of values a row has.
    fn survey(&mut self, row: &Row) {
        let is_kept = self.keeps(row);
        let of_row = self.plan.row_predicate(row);
        for (name, cell) in &row.cells {
            if let ColumnRole::Values(column) = &*self.plan.role_in_row(name, &of_row) {
                let predicate = column.predicate.as_ref().unwrap_or(&of_row.predicate);
                let context = context((&self.plan.mapping, self.is_unit), row, column, predicate);
                let kinds = kinds_of(&mut self.kinds, predicate);
                for part in parts(cell, column.rule.separator.as_deref()).iter() {
                    let before = kinds.known.numbers;
                    context.survey(part, &mut kinds.known);
                    if is_kept {
                        let is_number = kinds.known.numbers > before;
                        kinds.evidence.note(part, is_number, context, column);
                    }
                }
            }
        }
    }

    fn read(&mut self, row: &Row) -> Result<RowReading, RowRefusal> {
        if let Some(fault) = &row.fault {
            return Err(fault.clone());
        }
        let of_row = self.plan.row_predicate(row);
        let mut reading = RowReading::default();
        reading.counts.empty = self.plan.width().saturating_sub(row.cells.len()) as u64;
        for (name, cell) in &row.cells {
            let role = self.plan.role_in_row(name, &of_row);
            reading.lacks_key |= self.is_missing_key(name, &role, cell);
            match &*role {
                ColumnRole::Skipped => reading.counts.skipped += 1,
                _ if is_empty(cell) => reading.counts.empty += 1,
                ColumnRole::Used => reading.counts.used += 1,
                ColumnRole::Note(key) => {
                    reading.counts.notes += 1;
                    reading.notes.insert(key.clone(), plain(cell).into());
                }
                ColumnRole::Values(column) => {
                    let predicate = column.predicate.as_ref().unwrap_or(&of_row.predicate);
                    self.read_values((row, cell), (column, predicate), &mut reading)?;
                }
            }
        }
        Ok(reading)
    }

    /// Whether a cell is part of a strict key, and marks a missing value.
    fn is_missing_key(&self, name: &str, role: &ColumnRole, cell: &Value) -> bool {
        let mapping = &self.plan.mapping;
        if !mapping.strict_key || mapping.subject.columns().all(|it| it != name) {
            return false;
        }
        let unsurveyed = ValueKinds {
            has_signs: holds_signs(name),
            ..ValueKinds::default()
        };
        let predicate = match role {
            ColumnRole::Values(column) => column.predicate.as_ref(),
            ColumnRole::Used | ColumnRole::Skipped | ColumnRole::Note(_) => None,
        };
        let kinds = predicate.and_then(|it| self.kinds.get(it));
        let kinds = kinds.map_or(&unsurveyed, |it| &it.known);
        let text = plain(cell);
        let is_mark = mapping.missing.contains(&text)
            || ["NULL", "null"].contains(&&*text)
            || kinds.is_missing_text(&text)
            || kinds.is_missing(&text, true);
        is_mark && !mapping.keep.contains(&text)
    }

    /// Parses a non-empty cell, and adds its values to `reading`.
    fn read_values(
        &mut self,
        (row, cell): (&Row, &Value),
        (column, predicate): (&ValueColumn, &str),
        reading: &mut RowReading,
    ) -> Result<(), RowRefusal> {
        let mapping = &self.plan.mapping;
        let context = context((mapping, self.is_unit), row, column, predicate);
        let kinds = kinds_of(&mut self.kinds, predicate);
        let before = reading.statements.len();
        let mut mark = None;
        let mut is_rewritten = false;
        let array = cell.as_array().filter(|array| array.len() > 1);
        // Order matters in an array of numbers. Texts are mostly names or tags, in any order.
        let is_set = array.is_some_and(|array| array.iter().any(Value::is_string));
        for (position, part) in parts(cell, column.rule.separator.as_deref())
            .iter()
            .enumerate()
        {
            let read = context.read(part, &kinds.known);
            let (value, flag, own_unit) =
                match read.map_err(|why| RowRefusal::ambiguous(&column.name, why))? {
                    CellReading::Empty => continue,
                    CellReading::Missing(found) => {
                        mark = Some(found);
                        continue;
                    }
                    CellReading::Value(value, flag) => (value, flag, None),
                    CellReading::Quantity(value, unit) => (value, None, Some(unit)),
                };
            let known = (!self.is_settled).then_some(&mut kinds.known);
            for kinds in known.into_iter().chain([&mut kinds.claimed]) {
                match value.as_str() {
                    _ if context.expects_texts() => {}
                    Some(text) if context.is_kept(text) => {}
                    Some(text) => kinds.note_text(text, row.place),
                    None => kinds.numbers += u64::from(value.is_number()),
                }
            }
            let is_respelled =
                (part.as_str()).map_or(*part != value, |it| !is_written_as(&value, it));
            is_rewritten |= is_respelled && part.is_string();
            let flag = flag.or_else(|| column.heading.flag.clone());
            if let Some(flag) = &flag {
                count(&mut reading.counts.flags, flag.clone(), 1);
            }
            let factor = column.rule.scale.as_ref();
            let factor = factor.filter(|factor| value.is_number() && !factor.is_one());
            let unit = own_unit.or_else(|| unit(mapping, column, row, value.is_number()));
            let unit = match multiplier(mapping, column, row).filter(|_| value.is_number()) {
                Some(power) => Some(format!("10^{power} {}", unit.unwrap_or_default())),
                None => unit,
            };
            // A factor from the user applies to the stored number.
            let percent_rows = self.percent_cells.get(&column.name);
            let is_percent = percent_rows.is_some_and(|rows| rows.contains(&row.place))
                && factor.is_none()
                && unit.as_deref().is_some_and(is_percent_unit);
            let shown = is_percent.then(|| shown_percent(&value)).flatten();
            let value = shown.unwrap_or(value);
            let notes = [
                ("unit", unit.map(|unit| unit.trim_end().to_owned())),
                ("flag", flag),
                ("position", array.map(|_| position.to_string())),
                ("order", is_set.then(|| "any".to_owned())),
                ("scaled_by", factor.map(|one| one.as_str().to_owned())),
            ];
            let notes = notes.into_iter();
            let notes = notes.filter_map(|(key, text)| Some((key.to_owned(), text?.into())));
            let period = column.heading.period.as_ref();
            let period = period.map(|text| ClaimPeriod::read(&column.name, text, self.periods));
            let begins_list =
                reading.statements.len() == before && cell.is_string() && cell != part;
            let written = WrittenCell {
                value: (is_respelled || is_percent).then(|| plain(part)),
                list: begins_list.then(|| plain(cell)),
            };
            reading.statements.push(CellStatement {
                predicate: predicate.to_owned(),
                written,
                value: scaled(value, column)?,
                period: period.transpose()?,
                is_undated: column.rule.undated,
                notes: notes.collect(),
            });
        }
        reading.counts.rewritten += u64::from(is_rewritten);
        match mark {
            _ if reading.statements.len() > before => reading.counts.values += 1,
            Some(mark) => count(&mut reading.counts.missing, mark, 1),
            None => reading.counts.empty += 1,
        }
        Ok(())
    }

    /// Builds the claims of a parsed row, and counts its cells unless the row is refused.
    fn claim(&mut self, row: &Row, reading: RowReading) -> Result<Vec<RowClaim>, RowRefusal> {
        let mut counts = reading.counts;
        if reading.statements.is_empty() {
            counts.unused = std::mem::take(&mut counts.used) + std::mem::take(&mut counts.notes);
            counts.rows_without_value = 1;
            self.counts.add(counts);
            return Ok(Vec::new());
        }
        let mapping = &self.plan.mapping;
        let empty = |template: &Template, expected| RowRefusal {
            field: template.as_str().to_owned(),
            expected,
            found: None,
        };
        let filled = |template: &Template, expected| {
            template.fill(row).ok_or_else(|| empty(template, expected))
        };
        let keyless = reading
            .lacks_key
            .then(|| mapping.keyless_subject())
            .flatten();
        let subject = keyless.or_else(|| mapping.fill_subject(&mapping.subject, row));
        let subject = subject
            .or_else(|| mapping.keyless_subject())
            .ok_or_else(|| {
                empty(
                    &mapping.subject,
                    "a non-empty cell (--subject names another column)",
                )
            })?;
        let source = filled(
            &mapping.source,
            "a non-empty cell (--source sets one source for all rows)",
        )?;
        let date = mapping.published(row)?;
        // Without its period a value would count in every year.
        let of_row = mapping.row_period().map(|template| {
            let expected = "a non-empty cell (--period none imports without periods)";
            ClaimPeriod::read(
                template.as_str(),
                &filled(template, expected)?,
                self.periods,
            )
        });
        let of_row = of_row.transpose()?;
        let claims = reading.statements.into_iter().map(|statement| {
            let period = statement.period.as_ref().or(of_row.as_ref());
            let period = period.filter(|_| !statement.is_undated);
            let named =
                period.map(|period| (PERIOD_META_KEY.to_owned(), period.text.clone().into()));
            if let Some(period) = period {
                counts.note_period(period.valid_from_ms, &period.text);
            }
            let meta = meta(&reading.notes, statement.notes.into_iter().chain(named))?;
            let fields = CellClaimFields {
                confidence: mapping.confidence,
                meta,
                object: CellObject::of(statement.value),
                predicate: statement.predicate,
                published: date.clone(),
                source: source.clone(),
                subject: subject.clone(),
                body_version: period.and_then(ClaimPeriod::body_version),
                valid_from: period.map(|one| one.valid_from_ms),
                valid_to: period.map(|one| one.valid_to_ms),
                written: statement.written,
            };
            Ok(RowClaim(RowClaimForm::Cell(Box::new(fields))))
        });
        let claims = claims.collect::<Result<_, RowRefusal>>()?;
        self.counts.add(counts);
        Ok(claims)
    }

    /// Fills the missing fields of a ready-made claim from the mapping.
    fn filled_in(&self, mut claim: Value, row: &Row) -> Result<MappedClaim, RowRefusal> {
        let mapping = &self.plan.mapping;
        let has = |names: [&str; 2]| names.iter().any(|name| claim.get(name).is_some());
        let date = match has(["published", "timestamp"]) {
            true => None,
            false => mapping.published(row)?,
        };
        let template = mapping.row_period();
        let template = template.filter(|_| !has(["valid_from", "valid_to"]));
        let period = template.map(|template| {
            let text = template.fill(row).unwrap_or_default();
            ClaimPeriod::read(template.as_str(), &text, self.periods)
        });
        let period = period.transpose()?;
        let period = period.as_ref();
        let defaults = [
            ("source", mapping.source.fill(row).map(Value::from)),
            ("published", date.map(Value::from)),
            ("confidence", mapping.confidence.map(Value::from)),
            ("v", period.and_then(ClaimPeriod::body_version)),
            ("valid_from", period.map(|one| one.valid_from_ms.into())),
            ("valid_to", period.map(|one| one.valid_to_ms.into())),
            ("meta", period.map(|one| json!({PERIOD_META_KEY: one.text}))),
        ];
        fill_in(&mut claim, defaults);
        Ok(claim)
    }
}

pub(crate) fn style(mapping: &Mapping) -> CellStyle {
    CellStyle {
        is_name: false,
        decimal_comma: mapping.decimal_comma,
        order: mapping.date_order,
    }
}

fn context<'m>(
    (mapping, is_unit): (&'m Mapping, UnitTest),
    row: &Row,
    column: &ValueColumn,
    predicate: &str,
) -> CellContext<'m> {
    // A scale factor declares the column numeric, whatever its name or its type in the file.
    let decided = mapping
        .types
        .as_ref()
        .and_then(|types| types.get(predicate));
    let decided = decided.copied().filter(|_| column.rule.scale.is_none());
    let column_type = column.rule.column_type.or(decided);
    let is_parsed = column.rule.scale.is_some()
        || matches!(
            column_type,
            Some(ColumnType::Number | ColumnType::Parsed | ColumnType::Boolean | ColumnType::Date)
        );
    let is_name = column.is_name || column.predicate.is_none() && holds_names(predicate);
    let has_period = column.heading.period.is_some() || mapping.row_period().is_some();
    let has_unit = column.heading.unit.is_some() || column.rule.unit.is_some();
    let has_factor = column.rule.has_factor();
    CellContext {
        mapping,
        column_type,
        is_unit: (!has_unit && !has_factor && mapping.unit.is_none()).then_some(is_unit),
        style: CellStyle {
            is_name: is_name && !is_parsed,
            ..style(mapping)
        },
        is_typed: row.is_typed && !is_parsed,
        is_measured: is_parsed || has_period || has_unit,
    }
}

fn kinds_of<'k>(
    kinds: &'k mut BTreeMap<String, PropertyKinds>,
    predicate: &str,
) -> &'k mut PropertyKinds {
    let has_room = kinds.len() < PROPERTIES_MAX && predicate.len() <= PREDICATE_BYTES_MAX;
    let key = match has_room || kinds.contains_key(predicate) {
        true => predicate,
        false => OTHER_PROPERTIES,
    };
    kinds.entry(key.to_owned()).or_insert_with(|| {
        let mut kinds = PropertyKinds::default();
        kinds.known.has_signs = holds_signs(key);
        kinds
    })
}

/// Finds a value's unit: from the column's rule, else its name, else the table's default.
fn unit(mapping: &Mapping, column: &ValueColumn, row: &Row, is_number: bool) -> Option<String> {
    // After scaling, drop words like "thousands" from the file's unit. A unit that the user typed
    // stays as it is.
    let of_file = |unit: String| match &column.rule.scale {
        Some(factor) if is_number && !factor.is_one() => unscaled(&unit),
        Some(_) | None => Some(unit),
    };
    let filled = |template: &Template| {
        let unit = template.fill_partly(row)?;
        match template.columns().next() {
            Some(_) => of_file(unit),
            None => is_number.then_some(unit),
        }
    };
    let bare = (column.rule.bare_unit.as_ref()).filter(|_| !column.rule.has_factor());
    if let Some(own) = column.rule.unit.as_ref().or(bare) {
        return filled(own);
    }
    if let Some(named) = column.heading.unit.clone().and_then(of_file) {
        return Some(named);
    }
    let is_concerned = is_number && !column.is_name || column.predicate.is_none();
    mapping
        .unit
        .as_ref()
        .filter(|_| is_concerned)
        .and_then(filled)
}

/// Returns the power of ten in an SDMX row's `UNIT_MULT`, unless the mapping already handles the
/// scale.
fn multiplier(mapping: &Mapping, column: &ValueColumn, row: &Row) -> Option<i8> {
    let power: i8 = plain(cell(row, MULTIPLIER_COLUMN)?).parse().ok()?;
    let is_observation = column.predicate.is_none() || is_one_of(&column.name, &VALUES);
    let mut units = mapping.unit.iter().chain(&column.rule.unit);
    let has_scale = column.rule.scale.is_some()
        || units.any(|unit| unit.as_str().to_lowercase().contains("mult"));
    (power != 0 && is_observation && !has_scale).then_some(power)
}

fn scaled(value: Value, column: &ValueColumn) -> Result<Value, RowRefusal> {
    let (Some(factor), Some(number)) = (&column.rule.scale, value.as_number()) else {
        return Ok(value);
    };
    let product = factor.times(number).map(Value::from);
    product.ok_or_else(|| RowRefusal {
        field: column.name.to_string(),
        expected: "a number that can be multiplied by the factor of --scale",
        found: Some(number.to_string()),
    })
}

/// Merges the `meta` entries of a row and of one of its values. If a key conflicts, the row's entry
/// is renamed to `KEY_column`.
fn meta(
    of_row: &Map<String, Value>,
    of_value: impl Iterator<Item = (String, Value)>,
) -> Result<Map<String, Value>, RowRefusal> {
    let mut meta = of_row.clone();
    for (key, note) in of_value {
        if let Some(other) = meta.remove(&key).filter(|other| *other != note) {
            meta.insert(format!("{key}_column"), other);
        }
        meta.insert(key, note);
    }
    if meta.len() > META_ENTRIES_MAX {
        return Err(RowRefusal {
            field: "meta".to_owned(),
            expected: "at most 32 notes beside a value (--only or --skip leaves columns out)",
            found: Some(meta.len().to_string()),
        });
    }
    Ok(meta)
}

/// Whether a value is printed as `text`, apart from the spaces around that.
fn is_written_as(value: &Value, text: &str) -> bool {
    match value.as_f64() {
        Some(number) => number.to_string() == text.trim(),
        None => value.as_str() == Some(text.trim()) || plain(value) == text.trim(),
    }
}

/// Sets each of `fields` on the JSON claim, unless the claim already has that field.
fn fill_in<const N: usize>(claim: &mut Value, fields: [(&str, Option<Value>); N]) {
    for (name, value) in fields {
        if let (Some(value), Some(claim)) = (value, claim.as_object_mut()) {
            claim.entry(name).or_insert(value);
        }
    }
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod whole_file_tests;
