//! Parses the validity period of a line, and encodes it for each format version.

use super::{JsonFields, UnsignedClaim, timestamp};
use api_types::time::valid_time;
use common::text::iso_moment;
use model::compat::TYPED_SINCE;
use model::record::Validity;
use model::{InputRefusal, ValidTime};
use serde_json::value::RawValue;

const BOUNDS: [&str; 2] = ["valid_from", "valid_to"];
const DAY_MS: i64 = 86_400_000;
const YEAR_MS: i64 = 365 * DAY_MS;

/// The period in which a line's claim is valid.
#[derive(Clone, Copy, Debug)]
pub(super) struct LineValidity {
    stated: Validity,
    /// The validity to sign. Before format 3, it omits a start before 1970 unless the period also
    /// ends by 1970: a line must yield the same record as in earlier releases.
    pub(super) spelt: Validity,
}

impl UnsignedClaim {
    /// Encodes the claim's validity for the given format version.
    ///
    /// # Errors
    ///
    /// [`InputRefusal`] if that version cannot represent the validity.
    pub fn spell_for(&mut self, format: u16) -> Result<(), InputRefusal> {
        let LineValidity { stated, spelt } = self.validity;
        let meant = if format < TYPED_SINCE { spelt } else { stated };
        self.validity.spelt = meant.for_format(format)?;
        Ok(())
    }
}

impl LineValidity {
    /// Parses `valid_from` and `valid_to` and removes them from `fields`. Dates before 1970 stay,
    /// so that `meta` keeps them. With `is_exact`, numbers are never read as day codes (the older
    /// encoding of such dates).
    pub(super) fn take(fields: &mut JsonFields<'_>, is_exact: bool) -> Result<Self, InputRefusal> {
        let [first_day, last_day] = BOUNDS.map(|name| early_day(fields, name));
        let [from_epoch, to_epoch] = BOUNDS.map(|name| epoch(fields, name));
        let first_day = first_day.filter(|day| *day < ValidTime::EPOCH || last_day.is_some());
        // Milliseconds in early 1970 look like a mistaken time in seconds. Accept them if both
        // bounds are whole days, which is unlikely for seconds.
        let [from_ms, to_ms] = BOUNDS.map(|name| day_near_epoch(fields, name));
        let (from_ms, to_ms) = from_ms.zip(to_ms).unzip();
        let mut take = |name, day: Option<ValidTime>, ms: Option<ValidTime>| match day {
            Some(_) => Ok(None),
            None => fields.optional(name, |raw| bound(name, raw).or_else(|why| ms.ok_or(why))),
        };
        let from = take("valid_from", first_day, from_ms)?;
        let to = take("valid_to", last_day, to_ms)?;
        let taken = match is_exact {
            true => Validity::new(from, to)?,
            false => Validity::from_signed(from.map(ValidTime::ms), to.map(ValidTime::ms))?,
        };
        let stated = Validity::new(
            first_day.or(from_epoch).or(taken.from()),
            last_day.or(to_epoch).or(taken.to()),
        )?;
        let spelt = if last_day.is_some() { stated } else { taken };
        Ok(Self { stated, spelt })
    }
}

/// Returns the start of a bound's day, if it is written as a date before 1970 or as `1970-01-01`.
fn early_day(fields: &JsonFields<'_>, name: &str) -> Option<ValidTime> {
    let day = fields.day(name)?;
    let is_early = day.year() < 1970 || fields.raw(name) == Some("\"1970-01-01\"");
    ValidTime::from_ms(intake::day_start_ms(day)).filter(|_| is_early)
}

/// Returns the Unix epoch if a bound is that time in ISO format. As the number 0, it would be
/// mistaken for a day code.
fn epoch(fields: &JsonFields<'_>, name: &str) -> Option<ValidTime> {
    let text = fields.raw(name)?.strip_prefix('"')?.strip_suffix('"')?;
    (iso_moment(text)?.ms() == 0).then_some(ValidTime::EPOCH)
}

/// Parses a bound in milliseconds, if it is a whole day within a year of the Unix epoch.
fn day_near_epoch(fields: &JsonFields<'_>, name: &str) -> Option<ValidTime> {
    let ms: i64 = fields.raw(name)?.parse().ok()?;
    ValidTime::from_ms(ms).filter(|_| ms % DAY_MS == 0 && (-YEAR_MS..=YEAR_MS).contains(&ms))
}

fn bound(name: &str, raw: &RawValue) -> Result<ValidTime, InputRefusal> {
    let negative = Some(raw.get())
        .filter(|number| number.starts_with('-'))
        .and_then(valid_time);
    negative.map_or_else(|| timestamp(name, raw).map(ValidTime::from), Ok)
}

#[test]
fn a_line_keeps_its_numbers_before_format_3_and_has_true_times_from_then_on() {
    const YEAR: i64 = 365 * 86_400_000;
    for (from, to, former, typed) in [
        (
            "-31536000000",
            "0",
            [Some(719_163), Some(719_528)],
            [-YEAR, 0],
        ),
        (
            "719163",
            "719528",
            [Some(719_163), Some(719_528)],
            [-YEAR, 0],
        ),
        (
            "\"1969-01-01\"",
            "\"1970-01-01\"",
            [Some(719_163), Some(719_528)],
            [-YEAR, 0],
        ),
        (
            "\"1969-01-01\"",
            "\"1971-01-01\"",
            [None, Some(YEAR)],
            [-YEAR, YEAR],
        ),
        (
            "\"1970-01-01\"",
            "\"1971-01-01\"",
            [Some(0), Some(YEAR)],
            [0, YEAR],
        ),
        (
            "0,\"v\":2",
            "31536000000",
            [Some(719_528), Some(YEAR)],
            [0, YEAR],
        ),
        (
            "2678400000",
            "5097600000",
            [Some(31 * DAY_MS), Some(59 * DAY_MS)],
            [31 * DAY_MS, 59 * DAY_MS],
        ),
    ] {
        let said = r#""subject":"s","predicate":"p","object":{"type":"Number","value":1}"#;
        let line = format!(r#"{{{said},"source":"x","valid_from":{from},"valid_to":{to}}}"#);
        let signed = [2, 3].map(|format| {
            let mut claim = super::unsigned(serde_json::from_str(&line).unwrap()).unwrap();
            claim.spell_for(format).unwrap();
            claim.validity.spelt.signed()
        });
        assert_eq!(signed, [former, typed.map(Some)], "{line}");
    }
}
