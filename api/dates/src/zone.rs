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

    /// The name for requests of a zone that has none, given as a copy of its file: the zone whose
    /// clocks have agreed with it for the longest time, or else its rule for the present.
    pub fn name_of_file(tzif: &[u8], now: Timestamp) -> Option<String> {
        let rules = TimeZone::tzif("", tzif).ok()?;
        let last_line = tzif.rsplit(|it| *it == b'\n').nth(1);
        let offset = || now.to_zoned(rules.clone()).strftime("%:z").to_string();
        let name = Self::name_like(&rules, now)
            .or_else(|| Self::name_of_rule(std::str::from_utf8(last_line?).ok()?));
        Some(name.unwrap_or_else(offset))
    }

    /// The zone whose clocks have agreed with `rules` for the longest time. `None` if none agrees
    /// around `now`.
    fn name_like(rules: &TimeZone, now: Timestamp) -> Option<String> {
        let next_year = now.checked_add(YEAR).ok()?;
        // Without summer time, the offset says all.
        rules.preceding(next_year).next()?;
        let changes = |zone: &TimeZone| {
            let all = zone
                .preceding(next_year)
                .take_while(|it| it.timestamp() > Timestamp::UNIX_EPOCH);
            Vec::from_iter(all.map(|it| (it.timestamp(), it.offset())))
        };
        let own = changes(rules);
        let agreement = |name: &str| {
            let zone = TimeZone::get(name)
                .ok()
                .filter(|it| it.to_offset(now) == rules.to_offset(now))?;
            let other = changes(&zone);
            let equal = own
                .iter()
                .zip(&other)
                .take_while(|(one, other)| one == other)
                .count();
            (equal > 0).then_some((equal, own.len() == other.len()))
        };
        let names = jiff::tz::db().available().map(|it| it.to_string());
        let rated = names
            .filter(|it| it.contains('/'))
            .filter_map(|it| Some((agreement(&it)?, it)));
        rated.max().map(|(_, name)| name)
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
fn a_zone_without_a_name_keeps_its_summer_time() {
    let [winter, summer] = ["2025-01-15T00:00Z", "2025-07-15T00:00Z"].map(|it| it.parse().unwrap());
    let rule = "CET-1CEST,M3.5.0,M10.5.0/3";
    let alike = UserZone::name_like(&TimeZone::posix(rule).unwrap(), winter);
    for name in [UserZone::name_of_rule(rule), alike] {
        let zone = UserZone::parse(&format!("{},+01:00", name.unwrap())).unwrap();
        assert_eq!(
            [winter, summer].map(|it| zone.offset_seconds(it)),
            [3600, 7200]
        );
    }
    assert_eq!(UserZone::name_of_rule("Europe/Berlin"), None);
    assert_eq!(UserZone::name_like(&TimeZone::UTC, winter), None);
}
