//! The time zone of the machine that a client runs on.

use api_types::time::UserZone;
use jiff::Zoned;
use jiff::tz::TimeZone;

/// Returns the zone that `TZ` or the system names or describes, or else UTC.
pub fn system_zone() -> UserZone {
    let now = Zoned::now();
    let name = now.time_zone().iana_name().map(str::to_owned);
    let name = name
        .or_else(|| UserZone::name_of_rule(&std::env::var("TZ").ok()?))
        .or_else(|| UserZone::name_like(now.time_zone(), now.timestamp()));
    let (name, offset) = (name.unwrap_or_default(), now.strftime("%:z"));
    UserZone::parse(&format!("{name},{offset}")).unwrap_or_default()
}

/// Returns the value of `TZ` if it names no zone, so that [`system_zone`] falls back to UTC.
pub fn unknown_zone() -> Option<String> {
    let name = std::env::var_os("TZ")?;
    let name = name.to_string_lossy().into_owned();
    (TimeZone::try_system().is_err() && UserZone::name_of_rule(&name).is_none()).then_some(name)
}
