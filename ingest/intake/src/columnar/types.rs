//! Converts primitive Parquet values to cells.

use super::column::Primitive;
use crate::moment::{DAY_NS, clock, duration, timestamp};
use parquet::basic::{ConvertedType, LogicalType, TimeUnit};
use parquet::data_type::Int96;
use parquet::schema::types::Type;
use serde_json::Value;

/// The largest integer up to which `f64` represents every integer unambiguously.
const EXACT_MAX: u128 = (1 << 53) - 1;
/// Maximum length of a decimal. Arrow's longest has 32 bytes and 76 digits.
const DECIMAL_BYTES_MAX: usize = 128;
const SCALE_MAX: usize = 300;

const LONG: &str = "numbers beyond 2^53, which are kept as text with all their digits";
const ROUNDED: &str = "decimals with more digits than a number holds, which are rounded";
const BINARY: &str = "binary values, which are kept as hexadecimal text";

/// The logical type of a column. The time variants hold the nanoseconds per tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StoredAs {
    /// A Parquet column of signed numbers, booleans, or bytes that may be text.
    Plain,
    Text,
    Binary,
    Unsigned,
    /// A decimal with this many fractional digits.
    Decimal(usize),
    Float16,
    Uuid,
    Interval,
    Time(i128),
    Timestamp(i128),
    Duration(i128),
}

/// A cell, with a warning if it differs from the value in the file.
type RemarkedCell = (Value, Option<&'static str>);

impl StoredAs {
    /// Determines the type of a primitive field. The library derives the converted type from the
    /// logical one.
    pub(super) fn of(field: &Type) -> Self {
        let info = field.get_basic_info();
        let tick_ns = |unit: &TimeUnit| match unit {
            TimeUnit::MILLIS => 1_000_000,
            TimeUnit::MICROS => 1_000,
            TimeUnit::NANOS => 1,
        };
        use ConvertedType as C;
        match (info.logical_type_ref(), info.converted_type()) {
            (Some(LogicalType::Timestamp(time)), _) => Self::Timestamp(tick_ns(&time.unit)),
            (Some(LogicalType::Time(time)), _) => Self::Time(tick_ns(&time.unit)),
            (Some(LogicalType::Uuid), _) => Self::Uuid,
            (Some(LogicalType::Float16), _) => Self::Float16,
            (Some(LogicalType::Geometry(_) | LogicalType::Geography(_)), _) | (_, C::BSON) => {
                Self::Binary
            }
            (_, C::UTF8 | C::ENUM | C::JSON) => Self::Text,
            (_, C::UINT_8 | C::UINT_16 | C::UINT_32 | C::UINT_64) => Self::Unsigned,
            (_, C::DECIMAL) => Self::Decimal(usize::try_from(field.get_scale()).unwrap_or(0)),
            (_, C::INTERVAL) => Self::Interval,
            (_, C::DATE) => Self::Timestamp(DAY_NS),
            (_, C::TIME_MILLIS) => Self::Time(1_000_000),
            (_, C::TIME_MICROS) => Self::Time(1_000),
            (_, C::TIMESTAMP_MILLIS) => Self::Timestamp(1_000_000),
            (_, C::TIMESTAMP_MICROS) => Self::Timestamp(1_000),
            (_, _) => Self::Plain,
        }
    }
}

pub(super) fn cell(value: Primitive, kind: StoredAs) -> RemarkedCell {
    match (value, kind) {
        (Primitive::Boolean(switch), _) => (switch.into(), None),
        (Primitive::Int32(bits), StoredAs::Unsigned) => whole(bits.cast_unsigned().into()),
        (Primitive::Int64(bits), StoredAs::Unsigned) => whole(bits.cast_unsigned().into()),
        (Primitive::Int32(number), _) => integer(number.into(), i32::MAX.into(), kind),
        (Primitive::Int64(number), _) => integer(number.into(), i64::MAX.into(), kind),
        (Primitive::Int96(time), _) => (timestamp(int96_ns(&time)).into(), None),
        // Use the shortest decimal form of a 32-bit float: 2.4, not 2.4000000953674316.
        (Primitive::Float(number), _) => float(number.to_string().parse().unwrap_or(f64::NAN)),
        (Primitive::Double(number), _) => float(number),
        (Primitive::Bytes(array), _) => bytes(array.data(), kind),
    }
}

/// Converts an integer to a cell. `max` is its type's maximum, which DuckDB and PostgreSQL use for
/// an infinite timestamp.
fn integer(number: i128, max: i128, kind: StoredAs) -> RemarkedCell {
    let text = match kind {
        StoredAs::Decimal(_) => return bytes(&number.to_be_bytes(), kind),
        StoredAs::Timestamp(_) if number >= max => "infinity".to_owned(),
        StoredAs::Timestamp(_) if number <= -max => "-infinity".to_owned(),
        StoredAs::Timestamp(tick_ns) => timestamp(number * tick_ns),
        StoredAs::Time(tick_ns) => clock(number * tick_ns),
        StoredAs::Duration(tick_ns) => duration(0, 0, number * tick_ns),
        StoredAs::Plain
        | StoredAs::Text
        | StoredAs::Binary
        | StoredAs::Unsigned
        | StoredAs::Float16
        | StoredAs::Uuid
        | StoredAs::Interval => return whole(number),
    };
    (text.into(), None)
}

fn whole(number: i128) -> RemarkedCell {
    match i64::try_from(number) {
        Ok(short) if number.unsigned_abs() <= EXACT_MAX => (short.into(), None),
        Ok(_) | Err(_) => (number.to_string().into(), Some(LONG)),
    }
}

/// Converts a float to a cell. Non-finite values become the texts `NaN` and `inf`, as in CSV.
fn float(number: f64) -> RemarkedCell {
    match number.is_finite() {
        true => (number.into(), None),
        false => (number.to_string().into(), None),
    }
}

/// Converts an INT96 timestamp to nanoseconds. Spark's microseconds may wrap when converted to a
/// Julian day; the library's `to_micros` wraps them back.
fn int96_ns(time: &Int96) -> i128 {
    let micros = time.to_micros();
    let rest_ns = time.to_nanos().wrapping_sub(micros.wrapping_mul(1_000));
    i128::from(micros) * 1_000 + i128::from(rest_ns)
}

fn bytes(bytes: &[u8], kind: StoredAs) -> RemarkedCell {
    let is_prose =
        |text: &str| !text.contains(|one: char| one.is_control() && !one.is_whitespace());
    let known = match (kind, bytes) {
        (StoredAs::Decimal(scale), _) => decimal(bytes, scale),
        (StoredAs::Float16, [low, high]) => Some(float(half(u16::from_le_bytes([*low, *high])))),
        (StoredAs::Uuid, _) if bytes.len() == 16 => {
            let groups = [0..4, 4..6, 6..8, 8..10, 10..16];
            let groups = groups.map(|group| hex(bytes.get(group).unwrap_or_default()));
            Some((groups.join("-").into(), None))
        }
        (StoredAs::Interval, _) => interval(bytes).map(|text| (text.into(), None)),
        (StoredAs::Text | StoredAs::Plain, _) => {
            let text = str::from_utf8(bytes).ok();
            let text = text.filter(|text| kind == StoredAs::Text || is_prose(text));
            text.map(|text| (text.into(), None))
        }
        (_, _) => None,
    };
    known.unwrap_or_else(|| (format!("0x{}", hex(bytes)).into(), Some(BINARY)))
}

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    let digits = digits.filter_map(|digit| char::from_digit(digit.into(), 16));
    digits.collect()
}

fn interval(bytes: &[u8]) -> Option<String> {
    let ([months, days, millis], []) = bytes.as_chunks() else {
        return None;
    };
    let [months, days, millis] = [*months, *days, *millis].map(u32::from_le_bytes);
    Some(duration(months, days, i128::from(millis) * 1_000_000))
}

/// Decodes a 16-bit float: a sign, five bits of exponent and ten of fraction.
fn half(bits: u16) -> f64 {
    let fraction = f64::from(bits & 0x3ff);
    let size = match (bits >> 10) & 0x1f {
        0 => fraction * 2_f64.powi(-24),
        31 if fraction == 0.0 => f64::INFINITY,
        31 => f64::NAN,
        exponent => (1024.0 + fraction) * 2_f64.powi(i32::from(exponent) - 25),
    };
    if bits >> 15 == 1 { -size } else { size }
}

/// Decodes a decimal from its unscaled value in big-endian two's complement.
fn decimal(bytes: &[u8], scale: usize) -> Option<RemarkedCell> {
    if bytes.len() > DECIMAL_BYTES_MAX || scale > SCALE_MAX {
        return None;
    }
    let is_negative = *bytes.first()? >= 0x80;
    // Decimal digits, least significant first. A negative number's magnitude is its complement plus
    // one.
    let mut digits = vec![0_u8];
    let mut multiply_and_add = |factor: u32, mut carry: u32| {
        for digit in &mut digits {
            carry += u32::from(*digit) * factor;
            *digit = (carry % 10) as u8;
            carry /= 10;
        }
        while carry > 0 {
            digits.push((carry % 10) as u8);
            carry /= 10;
        }
    };
    for byte in bytes {
        multiply_and_add(256, u32::from(if is_negative { !byte } else { *byte }));
    }
    multiply_and_add(1, u32::from(is_negative));
    digits.resize(digits.len().max(scale + 1), 0);
    let digits: String = digits
        .iter()
        .rev()
        .map(|one| char::from(b'0' + one))
        .collect();
    let (units, fraction) = digits.split_at_checked(digits.len() - scale)?;
    let sign = if is_negative { "-" } else { "" };
    let text = format!("{sign}{units}.{}", fraction.trim_end_matches('0'));
    let text = text.trim_end_matches('.');
    if !units.parse().is_ok_and(|units: u128| units <= EXACT_MAX) {
        return Some((text.into(), Some(LONG)));
    }
    if let Ok(number) = text.parse() {
        return Some(whole(number));
    }
    let number: f64 = text.parse().ok()?;
    Some((
        number.into(),
        (number.to_string() != text).then_some(ROUNDED),
    ))
}
