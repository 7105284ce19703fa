//! The `Date` header of responses, from the node's own clock. RFC 9110, 6.6.1 requires it of a
//! server with a clock.
//!
//! It never reads the machine's clock, as the HTTP library would.

use axum::http::HeaderValue;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimePrinter;
use std::cell::RefCell;

/// Formats milliseconds since the Unix epoch as an HTTP date; `None` beyond the year 9999. Each
/// thread caches the latest second.
pub(super) fn date(wall_ms: u64) -> Option<HeaderValue> {
    thread_local! {
        static LAST: RefCell<Option<(u64, HeaderValue)>> = const { RefCell::new(None) };
    }
    let second = wall_ms / 1_000;
    LAST.with_borrow_mut(|last| match last {
        Some((printed, date)) if *printed == second => Some(date.clone()),
        Some(_) | None => Some(last.insert((second, print(second)?)).1.clone()),
    })
}

fn print(second: u64) -> Option<HeaderValue> {
    let now = Timestamp::from_second(i64::try_from(second).ok()?).ok()?;
    HeaderValue::from_str(
        &DateTimePrinter::new()
            .timestamp_to_rfc9110_string(&now)
            .ok()?,
    )
    .ok()
}

#[test]
fn a_date_is_written_as_http_wants_it() {
    assert_eq!(
        date(784_111_777_999).unwrap(),
        "Sun, 06 Nov 1994 08:49:37 GMT"
    );
    assert_eq!(
        date(784_111_778_000).unwrap(),
        "Sun, 06 Nov 1994 08:49:38 GMT"
    );
    assert_eq!(date(u64::MAX), None);
}
