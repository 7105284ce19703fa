//! Parses the time of day that follows a date.

use jiff::civil::Time;

const FORMS: [&str; 4] = ["%H:%M", "%H:%M:%S%.f", "%I:%M %p", "%I:%M:%S %p"];

/// Splits `22.12.2026 14:30` or `12/22/2026 2:30 PM` into the date's text and the time. Returns
/// `None` if there is no time, or if a zone other than `UTC` follows it.
pub fn split_time(text: &str) -> Option<(&str, Time)> {
    let text = text.trim();
    let text = text.strip_suffix(" UTC").unwrap_or(text);
    let blank = text.get(..text.find(':')?)?.rfind(' ')?;
    let (day, clock) = text.split_at_checked(blank)?;
    let mut times = FORMS.iter();
    let time = times.find_map(|form| Time::strptime(form, clock.trim()).ok())?;
    Some((day.trim_end_matches([' ', ',']), time))
}

#[test]
fn a_time_is_split_from_its_day() {
    let split = |text| split_time(text).map(|(day, time)| format!("{day}|{time}"));
    for (text, expected) in [
        ("22.12.2026 8:05", "22.12.2026|08:05:00"),
        ("2026-12-22 20:05:07.5 UTC", "2026-12-22|20:05:07.5"),
        ("Dec 22, 2026, 8:05 PM", "Dec 22, 2026|20:05:00"),
    ] {
        assert_eq!(split(text).as_deref(), Some(expected));
    }
    for other in ["22.12.2026", "8:05", "2026-12-22 8:05+02:00", "a 25:00"] {
        assert_eq!(split(other), None, "{other}");
    }
}
