//! The time zone of the machine that a client runs on.

use api_types::time::UserZone;
use jiff::Zoned;
use jiff::tz::TimeZone;
use std::io::Read as _;

const SYSTEM_FILE: &str = "/etc/localtime";
const FILE_BYTES_MAX: u64 = 1 << 16;

/// Returns the zone that `TZ` or the system names or describes, or else UTC.
pub fn system_zone() -> UserZone {
    let now = Zoned::now();
    let setting = std::env::var("TZ").ok();
    let of_file = || {
        let path = setting
            .as_deref()
            .map_or(SYSTEM_FILE, |it| it.trim_start_matches(':'));
        let file = std::fs::File::open(Some(path).filter(|it| it.starts_with('/'))?).ok()?;
        let mut tzif = Vec::new();
        file.take(FILE_BYTES_MAX).read_to_end(&mut tzif).ok()?;
        UserZone::name_of_file(&tzif, now.timestamp())
    };
    // In a container, the host's file is often mounted over the one of UTC.
    let name = now
        .time_zone()
        .iana_name()
        .filter(|it| !it.ends_with("UTC"));
    let name = (name.map(str::to_owned))
        .or_else(|| UserZone::name_of_rule(setting.as_deref()?))
        .or_else(of_file);
    let name = name.unwrap_or_default();
    let offset = match UserZone::parse(&name) {
        Some(zone) => zone.offset_name(now.timestamp()),
        None => now.strftime("%:z").to_string(),
    };
    UserZone::parse(&format!("{name},{offset}")).unwrap_or_default()
}

/// Returns the value of `TZ` if it names no zone, so that [`system_zone`] falls back to UTC.
pub fn unknown_zone() -> Option<String> {
    let name = std::env::var_os("TZ")?;
    let name = name.to_string_lossy().into_owned();
    (TimeZone::try_system().is_err() && UserZone::name_of_rule(&name).is_none()).then_some(name)
}
