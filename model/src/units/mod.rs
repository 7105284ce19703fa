//! Units as people write them, and the arithmetic between them.
//!
//! It never guesses: a unit that is ambiguous, unknown or of another quantity converts to nothing.
//! Answers depend on these tables, so a change to them needs a new
//! [`LensVersion`](crate::lens::LensVersion).

mod conversion;
mod decimal;
mod scale;
mod size;
mod symbols;
mod written;

pub use conversion::UnitConversion;
pub use written::WrittenUnit;

/// The meta key for a converted claim's original number.
pub const WRITTEN_VALUE_META_KEY: &str = "written_value";
/// The meta key for a converted claim's original unit.
pub const WRITTEN_UNIT_META_KEY: &str = "written_unit";
