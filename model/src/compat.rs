//! Legacy encodings for data that formats 1 and 2 have no type for.
//!
//! Signed records never change, and released clients still send these encodings, so the decoders
//! stay for good. The encoders serve clusters in which [`TYPED_SINCE`] is not active, and may go
//! once no release that the upgrade guide names can run below that version.
//!
//! | what | spelling |
//! |---|---|
//! | a bound of validity up to 1970-01-01 | its **day code**: the days since 0000-01-01 |
//! | a quarantine | a retraction whose reason begins with `quarantine: ` |
//!
//! Day codes take the place of the first twelve minutes of 1970. Decoding keeps the order, so a
//! node that compares the numbers gives the same answers as one that compares the times.

use crate::time::{Timestamp, ValidTime};

/// The first format version with proper types for dates before 1970 and for quarantines.
pub const TYPED_SINCE: u16 = 3;

/// The first moment in 1970 whose millisecond value cannot be mistaken for a day code, which
/// encodes an earlier date as days since the year 0.
pub const AFTER_DAY_CODES: ValidTime = ValidTime(-ValidTime::MIN.0 / DAY_MS + 1);

const DAY_MS: i64 = 86_400_000;
const QUARANTINE: &str = "quarantine: ";

/// Decodes a legacy validity bound: small numbers are day codes, and all others are milliseconds.
pub fn decode_time(number: ValidTime) -> ValidTime {
    match (ValidTime::EPOCH..AFTER_DAY_CODES).contains(&number) {
        true => ValidTime(ValidTime::MIN.0 + number.0 * DAY_MS),
        false => number,
    }
}

/// Encodes a validity bound for legacy formats; the inverse of [`decode_time`]. `None` if the time
/// must be encoded as a whole day but is not at midnight.
pub fn encode_time(time: ValidTime) -> Option<Timestamp> {
    let number = match time < AFTER_DAY_CODES {
        true => (time.0 % DAY_MS == 0).then_some((time.0 - ValidTime::MIN.0) / DAY_MS)?,
        false => time.0,
    };
    Timestamp::from_ms(number.cast_unsigned())
}

/// Extracts the quarantine reason from a legacy retraction's reason; `None` if it is no quarantine.
pub(crate) fn decode_quarantine(reason: &str) -> Option<&str> {
    reason.strip_prefix(QUARANTINE)
}

/// Encodes a quarantine's reason as a prefixed text, which [`decode_quarantine`] reads back.
pub(crate) fn encode_quarantine(why: &str) -> String {
    format!("{QUARANTINE}{why}")
}

#[test]
fn day_codes_are_frozen_keep_their_order_and_read_back() {
    assert_eq!(decode_time(ValidTime(715_875)).ms(), -315_619_200_000); // 1960
    assert_eq!(decode_time(ValidTime(719_528)), ValidTime::EPOCH);
    let numbers = (0..720_000).map(ValidTime);
    assert!(numbers.clone().map(decode_time).is_sorted_by(|a, b| a < b));
    for number in numbers {
        assert_eq!(
            encode_time(decode_time(number)).map(ValidTime::from),
            Some(number)
        );
    }
    assert_eq!([-1, 1].map(ValidTime).map(encode_time), [None, None]);
}
