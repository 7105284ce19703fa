//! The nesting of a Parquet schema, and how a row is put together from its columns.
//!
//! Source: `LogicalTypes.md` of the Parquet format, with its rules for older lists and maps.

use super::arrow_schema::durations;
use super::column::LeafColumn;
use super::types::{StoredAs, cell};
use crate::lines::LINE_BYTES_MAX;
use crate::table::{TableError, cell_bytes, some_of};
use parquet::basic::{ConvertedType, LogicalType, Repetition};
use parquet::file::metadata::FileMetaData;
use parquet::schema::types::Type;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::ops::Range;

/// How deep fields may be nested.
const DEPTH_MAX: usize = 100;

/// The fields of a file that are read.
pub(super) struct RecordShape {
    fields: Vec<(String, FieldShape)>,
    /// The index in the file and the logical type of each primitive column that is read.
    pub(super) leaves: Vec<(usize, StoredAs)>,
}

enum FieldShape {
    /// A primitive field, by its index in `leaves`.
    Leaf(usize),
    Struct(Vec<(String, Self)>),
    Optional(Nesting),
    List(Nesting),
    /// A list of structs with a key and a value.
    Map(Nesting),
}

/// A field that may be absent, or repeated.
struct Nesting {
    /// The definition level at which the field is present, and the repetition level at which it
    /// repeats.
    levels: FieldLevels,
    leaves: Range<usize>,
    inner: Box<FieldShape>,
}

#[derive(Clone, Copy, Default)]
struct FieldLevels {
    definition: i16,
    repetition: i16,
    depth: usize,
}

impl RecordShape {
    /// The shape of a file's rows, and a note if columns are left out.
    pub(super) fn of(file: &FileMetaData) -> Result<(Self, Option<String>), TableError> {
        let durations = durations(file);
        let mut walk = SchemaWalk::default();
        let mut fields = Vec::new();
        let mut unread = Vec::new();
        for field in file.schema().get_fields() {
            let first = walk.leaves.len();
            walk.has_variant = false;
            let shape = walk.field(field, FieldLevels::default())?;
            if walk.has_variant {
                walk.leaves.truncate(first);
                unread.push(field.name());
                continue;
            }
            if let (Some(tick_ns), Some([(_, kind)])) =
                (durations.get(field.name()), walk.leaves.get_mut(first..))
            {
                *kind = StoredAs::Duration(*tick_ns);
            }
            fields.push((field.name().to_owned(), shape));
        }
        let note = (!unread.is_empty()).then(|| {
            let unread = some_of(&unread);
            format!("columns of the type VARIANT are left out; cast them to JSON: {unread}")
        });
        let leaves = walk.leaves;
        if leaves.is_empty() {
            return Err(note.map_or(TableError::Empty, TableError::Malformed));
        }
        let fields = named_apart(fields);
        Ok((Self { fields, leaves }, note))
    }
}

#[derive(Default)]
struct SchemaWalk {
    leaves: Vec<(usize, StoredAs)>,
    columns_seen: usize,
    has_variant: bool,
}

impl SchemaWalk {
    fn field(&mut self, field: &Type, levels: FieldLevels) -> Result<FieldShape, TableError> {
        let content = |walk: &mut Self, levels| walk.content(field, levels);
        Ok(match repetition(field) {
            Repetition::REQUIRED => content(self, levels)?,
            Repetition::OPTIONAL => FieldShape::Optional(self.nest(levels, false, content)?),
            Repetition::REPEATED => FieldShape::List(self.nest(levels, true, content)?),
        })
    }

    fn nest(
        &mut self,
        mut levels: FieldLevels,
        repeats: bool,
        inner: impl FnOnce(&mut Self, FieldLevels) -> Result<FieldShape, TableError>,
    ) -> Result<Nesting, TableError> {
        levels.definition += 1;
        levels.repetition += i16::from(repeats);
        let first = self.leaves.len();
        Ok(Nesting {
            inner: Box::new(inner(self, levels)?),
            levels,
            leaves: first..self.leaves.len(),
        })
    }

    /// Builds the shape of a field's content, ignoring whether the field is optional or repeated.
    fn content(&mut self, field: &Type, mut levels: FieldLevels) -> Result<FieldShape, TableError> {
        levels.depth += 1;
        if levels.depth > DEPTH_MAX {
            let why = format!("its columns are nested more than {DEPTH_MAX} levels deep");
            return Err(TableError::Malformed(why));
        }
        if field.is_primitive() {
            self.leaves.push((self.columns_seen, StoredAs::of(field)));
            self.columns_seen += 1;
            return Ok(FieldShape::Leaf(self.leaves.len() - 1));
        }
        let info = field.get_basic_info();
        self.has_variant |= matches!(info.logical_type_ref(), Some(LogicalType::Variant(_)));
        let maps = [ConvertedType::MAP, ConvertedType::MAP_KEY_VALUE];
        let is_map = maps.contains(&info.converted_type());
        let is_list = info.converted_type() == ConvertedType::LIST;
        let entry = match field.get_fields() {
            [entry] if (is_map || is_list) && repetition(entry) == Repetition::REPEATED => entry,
            _ => return self.members(field, levels),
        };
        let members = entry.is_group().then(|| entry.get_fields());
        let is_element = entry.name() == "array" || entry.name().ends_with("_tuple");
        Ok(match members.unwrap_or_default() {
            [_, _] if is_map => {
                FieldShape::Map(self.nest(levels, true, |walk, at| walk.members(entry, at))?)
            }
            [one] if is_map || !is_element && repetition(one) != Repetition::REPEATED => {
                FieldShape::List(self.nest(levels, true, |walk, at| walk.field(one, at))?)
            }
            _ => self.field(entry, levels)?,
        })
    }

    fn members(&mut self, group: &Type, levels: FieldLevels) -> Result<FieldShape, TableError> {
        let members = group.get_fields().iter();
        let members = members.map(|one| Ok((one.name().to_owned(), self.field(one, levels)?)));
        let members = members.collect::<Result<_, TableError>>()?;
        Ok(FieldShape::Struct(named_apart(members)))
    }
}

fn repetition(field: &Type) -> Repetition {
    let info = field.get_basic_info();
    match info.has_repetition() {
        true => info.repetition(),
        false => Repetition::REQUIRED,
    }
}

/// Makes field names unique by appending the field's position to a duplicate.
fn named_apart(mut fields: Vec<(String, FieldShape)>) -> Vec<(String, FieldShape)> {
    let mut known = BTreeSet::new();
    for (number, (name, _)) in (1_usize..).zip(&mut fields) {
        while !known.insert(name.clone()) {
            *name = format!("{name} {number}");
        }
    }
    fields
}

/// Assembles one row from its columns into a JSON object.
pub(super) struct RowAssembly<'a> {
    columns: &'a mut [LeafColumn],
    bytes: usize,
    /// Warnings about converted values, each with the index of its column.
    pub(super) remarks: BTreeSet<(usize, &'static str)>,
}

impl<'a> RowAssembly<'a> {
    pub(super) fn new(columns: &'a mut [LeafColumn]) -> Self {
        Self {
            columns,
            bytes: 0,
            remarks: BTreeSet::new(),
        }
    }

    /// Assembles the columns' current row; `None` if it is too large.
    pub(super) fn record(&mut self, shape: &RecordShape) -> Result<Option<Value>, TableError> {
        let record = self.object(&shape.fields)?;
        if self.is_full() {
            return Ok(None);
        }
        match self.columns.iter().find(|column| !column.is_used_up()) {
            Some(column) => Err(column.damaged("does not match the list structure of its row")),
            None => Ok(Some(record)),
        }
    }

    fn is_full(&self) -> bool {
        self.bytes as u64 > LINE_BYTES_MAX
    }

    fn value(&mut self, shape: &FieldShape) -> Result<Value, TableError> {
        self.bytes += size_of::<Value>();
        if self.is_full() {
            return Ok(Value::Null);
        }
        match shape {
            FieldShape::Leaf(place) => self.leaf(*place),
            FieldShape::Struct(fields) => self.object(fields),
            FieldShape::Optional(field) => match self.enter(field) {
                true => self.value(&field.inner),
                false => Ok(Value::Null),
            },
            FieldShape::List(list) => {
                let mut items = Vec::new();
                self.repeat(list, |row| {
                    row.value(&list.inner).map(|one| items.push(one))
                })?;
                Ok(items.into())
            }
            FieldShape::Map(map) => self.map(map),
        }
    }

    fn leaf(&mut self, place: usize) -> Result<Value, TableError> {
        let Some(column) = self.columns.get_mut(place) else {
            unreachable!("every leaf has a column")
        };
        let (value, remark) = cell(column.take()?, column.kind);
        self.remarks.extend(remark.map(|remark| (place, remark)));
        self.bytes += cell_bytes(&value);
        Ok(value)
    }

    fn object(&mut self, fields: &[(String, FieldShape)]) -> Result<Value, TableError> {
        let mut object = Map::new();
        for (name, shape) in fields {
            self.bytes += name.len();
            object.insert(name.clone(), self.value(shape)?);
        }
        Ok(object.into())
    }

    fn map(&mut self, map: &Nesting) -> Result<Value, TableError> {
        let FieldShape::Struct(members) = &*map.inner else {
            unreachable!("an entry is a struct")
        };
        let [(_, key), (_, value)] = members.as_slice() else {
            unreachable!("an entry has a key and a value")
        };
        let mut object = Map::new();
        self.repeat(map, |row| {
            let key = row.value(key)?;
            let key = key.as_str().map_or_else(|| key.to_string(), str::to_owned);
            // The format says that the last value of a key counts.
            object.insert(key, row.value(value)?);
            Ok(())
        })?;
        Ok(object.into())
    }

    /// Calls `item` for each item of a list.
    fn repeat(
        &mut self,
        list: &Nesting,
        mut item: impl FnMut(&mut Self) -> Result<(), TableError>,
    ) -> Result<(), TableError> {
        let mut has_more = self.enter(list);
        while has_more && !self.is_full() {
            item(self)?;
            let first = self.columns.get(list.leaves.start);
            has_more = first.is_some_and(|first| first.repetition() >= list.levels.repetition);
        }
        Ok(())
    }

    /// Returns whether a field is present. If not, skips the null entry in each of its columns.
    fn enter(&mut self, field: &Nesting) -> bool {
        let columns = self.columns.get_mut(field.leaves.clone());
        let columns = columns.unwrap_or_default();
        let is_present =
            columns.first().map(LeafColumn::definition) >= Some(field.levels.definition);
        if !is_present {
            columns.iter_mut().for_each(LeafColumn::skip);
        }
        is_present
    }
}
