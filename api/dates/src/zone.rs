//! The time zone that decides when a user's days begin.

use jiff::civil::{Date, Time};
use jiff::tz::{Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};

/// The largest offset of any time zone from UTC, in seconds.
pub(crate) const OFFSET_SECONDS_MAX: i32 = 14 * 3600;

const YEAR: SignedDuration = SignedDuration::from_hours(366 * 24);

/// A user's time zone, with the name that requests give it. The default is UTC.
#[derive(Clone, Debug)]
pub struct UserZone {
    name: String,
    rules: TimeZone,
}

impl Default for UserZone {
    fn default() -> Self {
        Self {
            name: "UTC".to_owned(),
            rules: TimeZone::UTC,
        }
    }
}

impl UserZone {
    /// The description of a valid zone, for error messages.
    pub const EXPECTED: &str = "a time zone such as `Europe/Berlin` or `-05:00`";

    /// Parses an IANA name, an offset, or a POSIX rule with semicolons for its commas. Of a
    /// comma-separated list, the first known zone is used, so that a client can add its offset for
    /// nodes that do not know the name.
    pub fn parse(text: &str) -> Option<Self> {
        text.split(',').map(str::trim).find_map(|name| {
            if ["UTC", "Etc/UTC", "Z", "+00:00"].contains(&name) {
                return Some(Self::default());
            }
            let rules = offset(name)
                .map(TimeZone::fixed)
                .or_else(|| TimeZone::get(name).ok())
                .or_else(|| posix(name))?;
            // A node of an earlier release reads no rule, and needs the rest of the list.
            let name = if name.contains(';') { text } else { name };
            Some(Self {
                name: name.to_owned(),
                rules,
            })
        })
    }

    /// The name for requests of a zone that has none, given as the POSIX rule of `TZ`.
    pub fn name_of_rule(rule: &str) -> Option<String> {
        // Like the C library, take the days of the United States for a summer time that names none.
        let names = [rule.replace(',', ";"), format!("{rule};M3.2.0;M11.1.0")];
        names.into_iter().find(|it| posix(it).is_some())
    }

    /// The name for requests of a zone that has none, given as a copy of its file: the known zone
    /// whose clocks have agreed with it for the longest time, unless its own rule does better.
    pub fn name_of_file(tzif: &[u8], now: Timestamp) -> Option<String> {
        let own = TimeZone::tzif("", tzif).ok()?;
        let next_year = now.checked_add(YEAR).ok()?;
        let last_line = tzif.rsplit(|it| *it == b'\n').nth(1);
        let rule = last_line.and_then(|it| Self::name_of_rule(std::str::from_utf8(it).ok()?));
        let rule = rule.unwrap_or_else(|| offset_text(&own, now));
        // Most servers are in UTC, and need no search.
        if own.preceding(next_year).next().is_none() {
            return Some(rule);
        }
        let names = jiff::tz::db().available().map(|it| it.to_string());
        let names = std::iter::once(rule).chain(names.filter(|it| it.contains('/')));
        let rated = names.filter_map(|name| {
            let rules = Self::parse(&name)?.rules;
            (rules.to_offset(now) == own.to_offset(now))
                .then(|| (last_difference(&own, &rules, next_year), name))
        });
        Some(rated.min_by_key(|(differed, _)| *differed)?.1)
    }

    /// The zone's offset at a time, as [`UserZone::parse`] reads it.
    pub fn offset_name(&self, time: Timestamp) -> String {
        offset_text(&self.rules, time)
    }

    /// The name that [`UserZone::parse`] reads.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether this is the default zone, which a request need not name.
    pub fn is_utc(&self) -> bool {
        self.name == "UTC"
    }

    /// When a day begins in this zone, in milliseconds since the Unix epoch.
    pub fn day_start_ms(&self, day: Date) -> Option<i64> {
        Some(
            day.to_zoned(self.rules.clone())
                .ok()?
                .timestamp()
                .as_millisecond(),
        )
    }

    /// How many seconds this zone's clocks are ahead of UTC at a time.
    pub fn offset_seconds(&self, time: Timestamp) -> i64 {
        self.rules.to_offset(time).seconds().into()
    }

    /// Formats a time in RFC 3339, with this zone's offset.
    pub fn shown(&self, time: Timestamp) -> String {
        match self.is_utc() {
            true => time.to_string(),
            false => time
                .display_with_offset(self.rules.to_offset(time))
                .to_string(),
        }
    }

    pub(crate) fn day_of(&self, time: Timestamp) -> Date {
        self.rules.to_datetime(time).date()
    }
}

fn offset_text(rules: &TimeZone, time: Timestamp) -> String {
    time.to_zoned(rules.clone()).strftime("%:z").to_string()
}

/// The latest time between 1970 and `until` at which the clocks of two zones differ.
fn last_difference(one: &TimeZone, other: &TimeZone, until: Timestamp) -> Option<Timestamp> {
    let differs = |time: &Timestamp| one.to_offset(*time) != other.to_offset(*time);
    let latest = [one, other].into_iter().filter_map(|zone| {
        let changes = zone.preceding(until).map(|it| it.timestamp());
        let before = changes.filter_map(|it| it.checked_sub(SignedDuration::from_secs(1)).ok());
        let times = std::iter::once(until).chain(before);
        times
            .take_while(|it| *it > Timestamp::UNIX_EPOCH)
            .find(differs)
    });
    latest.max()
}

/// Parses a POSIX rule with summer time, like `CET-1CEST;M3.5.0;M10.5.0/3`.
fn posix(text: &str) -> Option<TimeZone> {
    let rules = TimeZone::posix(&text.replace(';', ",")).ok()?;
    let mut offsets = rules
        .following(Timestamp::UNIX_EPOCH)
        .take(2)
        .map(|it| it.offset());
    (text.contains(';') && offsets.all(|it| it.seconds().abs() <= OFFSET_SECONDS_MAX))
        .then(|| rules.clone())
}

/// Parses `-05:00` or `+02:00`. The plus is optional, because a query string turns it into a space.
fn offset(text: &str) -> Option<Offset> {
    let time = Time::strptime("%H:%M", text.strip_prefix(['+', '-']).unwrap_or(text)).ok()?;
    let seconds = i32::from(time.hour()) * 3600 + i32::from(time.minute()) * 60;
    let sign = if text.starts_with('-') { -1 } else { 1 };
    Offset::from_seconds(sign * seconds)
        .ok()
        .filter(|_| seconds <= OFFSET_SECONDS_MAX)
}

#[test]
fn a_zone_is_the_first_known_name_or_offset() {
    let epoch = |text| UserZone::parse(text).map(|zone| zone.shown(Timestamp::UNIX_EPOCH));
    for (text, expected) in [
        ("Asia/Tokyo, +01:00", "1970-01-01T09:00:00+09:00"),
        ("Mars/Olympus, -03:30", "1969-12-31T20:30:00-03:30"),
        (" 02:00", "1970-01-01T02:00:00+02:00"),
        ("Etc/UTC", "1970-01-01T00:00:00Z"),
    ] {
        assert_eq!(epoch(text).as_deref(), Some(expected));
    }
    for wrong in ["", "Mars/Olympus", "+15:00", "+-01:00"] {
        assert_eq!(epoch(wrong), None, "{wrong}");
    }
}

#[test]
fn a_file_that_is_like_no_known_zone_keeps_the_summer_time_of_its_rule() {
    let counts = [0_u32, 0, 0, 0, 1, 4].map(u32::to_be_bytes).concat();
    let block = [
        &b"TZif2"[..],
        &[0; 15],
        &counts,
        &3600_i32.to_be_bytes(),
        b"\0\0AAA\0",
    ]
    .concat();
    let file = [&block[..], &block, b"\nAAA-1BBB,M5.2.3,M8.2.3\n"].concat();
    let name = UserZone::name_of_file(&file, "2025-01-15T00:00Z".parse().unwrap());
    assert_eq!(name.as_deref(), Some("AAA-1BBB;M5.2.3;M8.2.3"));
}

#[test]
fn a_copied_file_gets_the_name_of_a_zone_with_its_past() {
    let now = "2025-01-15T00:00Z".parse().unwrap();
    for (copied, day, hours) in [
        ("America/Nuuk", "2022-07-01", -2),
        ("America/Sao_Paulo", "2018-01-15", -2),
        ("Europe/Vilnius", "2001-07-01", 2),
        ("Africa/Windhoek", "2016-07-01", 1),
        ("Etc/UTC", "2016-07-01", 0),
    ] {
        let file = std::fs::read(format!("/usr/share/zoneinfo/{copied}")).unwrap();
        let zone = UserZone::parse(&UserZone::name_of_file(&file, now).unwrap()).unwrap();
        let time = format!("{day}T12:00Z").parse().unwrap();
        assert_eq!(zone.offset_seconds(time), hours * 3600, "{copied}");
        assert_eq!(zone.is_utc(), hours == 0, "{copied}");
    }
}

#[test]
fn a_rule_keeps_its_summer_time() {
    let [winter, summer] = ["2025-01-15T00:00Z", "2025-07-15T00:00Z"].map(|it| it.parse().unwrap());
    let name = UserZone::name_of_rule("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
    let zone = UserZone::parse(&format!("{name},+01:00")).unwrap();
    assert_eq!(
        [winter, summer].map(|it| zone.offset_seconds(it)),
        [3600, 7200]
    );
    assert_eq!(UserZone::name_of_rule("Europe/Berlin"), None);
}
