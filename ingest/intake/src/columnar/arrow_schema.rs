//! The columns that Arrow, and so pandas and Polars, wrote as durations.
//!
//! Parquet has no duration type: the values are plain integers, and only the Arrow schema in the
//! footer has their unit. That schema is a FlatBuffer; the field numbers are from `Message.fbs` and
//! `Schema.fbs`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use parquet::file::metadata::FileMetaData;
use std::collections::BTreeMap;

/// The tag of `Duration` in Arrow's `Type` union.
const DURATION: u8 = 18;

/// Maps the name of each duration column to its nanoseconds per tick.
pub(super) fn durations(file: &FileMetaData) -> BTreeMap<String, i128> {
    let mut pairs = file.key_value_metadata().into_iter().flatten();
    let schema = pairs.find(|pair| pair.key == "ARROW:schema");
    let schema = schema.and_then(|pair| STANDARD.decode(pair.value.as_ref()?).ok());
    let found = schema.and_then(|schema| durations_in(&schema, file.schema().get_fields().len()));
    found.unwrap_or_default()
}

fn durations_in(message: &[u8], columns: usize) -> Option<BTreeMap<String, i128>> {
    // Skip the continuation marker (Arrow 0.15 and later) and the length prefix.
    let message = message.strip_prefix(&[0xff; 4]).unwrap_or(message);
    let buffer = FlatBuffer(message.get(4..)?);
    let schema = buffer.follow(buffer.field(buffer.follow(0)?, 2)?)?;
    let fields = buffer.follow(buffer.field(schema, 1)?)?;
    let duration = |number: usize| {
        let field = buffer.follow(fields + 4 + 4 * number)?;
        let kind = buffer.bytes(buffer.field(field, 2)?);
        kind.filter(|kind| *kind == [DURATION])?;
        let unit = buffer.field(buffer.follow(buffer.field(field, 3)?)?, 0);
        let unit = unit.map_or(Some(1), |unit| buffer.short(unit))?;
        let tick_ns = [1_000_000_000, 1_000_000, 1_000, 1].get(unit).copied()?;
        let name = buffer.follow(buffer.field(field, 0)?)?;
        let name = buffer.0.get(name + 4..)?.get(..buffer.long(name)?)?;
        Some((str::from_utf8(name).ok()?.to_owned(), tick_ns))
    };
    let count = buffer.long(fields)?.min(columns);
    Some((0..count).filter_map(duration).collect())
}

struct FlatBuffer<'a>(&'a [u8]);

impl FlatBuffer<'_> {
    /// Returns the position of field `number` in the table at `table`; `None` if it has its
    /// default.
    fn field(&self, table: usize, number: usize) -> Option<usize> {
        let back = isize::try_from(i32::from_le_bytes(self.bytes(table)?)).ok()?;
        let offsets = table.checked_add_signed(-back)?;
        let entry = Some(4 + 2 * number).filter(|entry| Some(*entry) < self.short(offsets))?;
        let offset = self.short(offsets + entry)?;
        (offset > 0).then_some(table + offset)
    }

    /// Resolves the relative offset stored at `at`.
    fn follow(&self, at: usize) -> Option<usize> {
        Some(at + self.long(at)?)
    }

    fn long(&self, at: usize) -> Option<usize> {
        u32::from_le_bytes(self.bytes(at)?).try_into().ok()
    }

    fn short(&self, at: usize) -> Option<usize> {
        Some(u16::from_le_bytes(self.bytes(at)?).into())
    }

    fn bytes<const N: usize>(&self, at: usize) -> Option<[u8; N]> {
        self.0.get(at..)?.first_chunk().copied()
    }
}
