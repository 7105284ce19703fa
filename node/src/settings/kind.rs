//! The kinds of values that settings take, and how they are read and shown.
//!
//! Values are spelt the same in all sources; this module does not know which source a text came
//! from.

use super::place::SeedAddresses;
use super::redirect::LoopbackRedirect;
use api::ProxyNetworks;
use api::access::PersonGrants;
use cluster::ClusterId;
use host::units::{MILLI_UNITS, read_scaled};
use model::hex;
use proto::limits::NAME_BYTES_MAX;
use std::net::SocketAddr;
use std::path::PathBuf;

pub(super) const KIB: u64 = 1024;
pub(super) const MIB: u64 = 1024 * KIB;
pub(super) const GIB: u64 = 1024 * MIB;

/// Which values a setting takes. Bounds are inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingKind {
    /// A path, absolute or below the working folder.
    Path,
    /// An IP address and a port.
    Address,
    /// `true` or `false`.
    Switch,
    /// One word from the given list of choices.
    Word(&'static [&'static str]),
    /// A size in bytes, written `1048576`, `1MiB` or `1MB`.
    Bytes {
        /// The smallest value that the setting accepts.
        min: u64,
        /// The largest value that the setting accepts.
        max: u64,
    },
    /// A time in milliseconds, written `1500`, `1500ms`, `2s` or `5m`.
    Millis {
        /// The smallest value that the setting accepts.
        min: u64,
        /// The largest value that the setting accepts.
        max: u64,
    },
    /// A whole number.
    Count {
        /// The smallest number that the setting accepts.
        min: u64,
        /// The largest number that the setting accepts.
        max: u64,
    },
    /// An IP address or a host name.
    Host,
    /// Hosts with ports, comma-separated.
    Seeds,
    /// A short name of letters, digits, dots, dashes or underscores.
    Name,
    /// The id of a cluster.
    Cluster,
    /// Origins of web pages, comma-separated.
    Origins,
    /// Host names, comma-separated.
    Hosts,
    /// Addresses and networks, comma-separated.
    Networks,
    /// The address of an issuer of tokens.
    Issuer,
    /// Loopback redirect URIs, comma-separated.
    Redirects,
    /// Rules that grant permissions according to the claims in an ID token.
    Grants,
    /// An address that begins with `http://` or `https://`.
    Url,
    /// A time in the form of RFC 3339.
    Time,
    /// Any text.
    Text,
}

impl SettingKind {
    /// Describes the accepted values for use in messages, such as "true or false".
    pub fn accepts(self) -> String {
        match self {
            Self::Path => "a path".to_owned(),
            Self::Address => {
                "an IP address and a port, like 127.0.0.1:18180 or [::]:18180".to_owned()
            }
            Self::Switch => "true or false".to_owned(),
            Self::Word(words) => words.join(" or "),
            Self::Bytes { min, max } => {
                format!(
                    "a size from {} to {}, like 64MiB",
                    show_bytes(min),
                    show_bytes(max)
                )
            }
            Self::Millis { min, max } => {
                format!(
                    "a time from {} to {}, like 1500ms or 10s",
                    show_millis(min),
                    show_millis(max)
                )
            }
            Self::Count { min, max } => format!("a whole number from {min} to {max}"),
            Self::Host => {
                "an IP address or a host name, like 10.0.0.1 or db-1.example.com".to_owned()
            }
            Self::Seeds => format!(
                "up to {} hosts with ports, like db-1:18183,10.0.0.2:18183",
                SeedAddresses::MAX
            ),
            Self::Name => {
                format!("1 to {NAME_BYTES_MAX} letters, digits, dots, dashes or underscores")
            }
            Self::Cluster => "32 lower-case hex digits".to_owned(),
            Self::Origins => {
                "origins of pages, like https://app.example.com or http://localhost:3000, or *"
                    .to_owned()
            }
            Self::Hosts => "host names without ports, like db.example.com,db-1".to_owned(),
            Self::Networks => "addresses and networks, like 10.0.0.7 or 192.168.0.0/16".to_owned(),
            Self::Issuer => {
                "an address that begins with https://; http:// only on this machine".to_owned()
            }
            Self::Redirects => LoopbackRedirect::EXPECTED.to_owned(),
            Self::Grants => "what people may do, like groups=dba: root; email=ann@example.com: \
                             read geo://, feed, rate 200"
                .to_owned(),
            Self::Url => "an address that begins with http:// or https://".to_owned(),
            Self::Time => "a time like 2026-03-01T12:00:00Z".to_owned(),
            Self::Text => "a text".to_owned(),
        }
    }

    /// Parses a size, duration or count within this kind's bounds.
    ///
    /// # Errors
    ///
    /// Returns a description of the accepted values if `text` is not one of them.
    pub fn number(self, text: &str) -> Result<u64, String> {
        u64::read(text, self).ok_or_else(|| format!("expected {}", self.accepts()))
    }

    /// Whether the value `text` of this kind must be quoted in TOML.
    pub(super) fn quoted(self, text: &str) -> bool {
        let has_unit = matches!(self, Self::Bytes { .. } | Self::Millis { .. })
            && text.bytes().any(|byte| !byte.is_ascii_digit());
        has_unit || !self.takes_bare()
    }

    /// Whether a TOML file may hold a value of this kind as something other than a string.
    pub(super) fn takes_bare(self) -> bool {
        matches!(
            self,
            Self::Switch | Self::Bytes { .. } | Self::Millis { .. } | Self::Count { .. }
        )
    }
}

/// Parses and formats the value of a setting.
pub(super) trait SettingValue: Sized {
    /// The value of the field before any source is read.
    const BLANK: Self;
    /// Parses `text`. Returns `None` if it is not valid for `kind`.
    fn read(text: &str, kind: SettingKind) -> Option<Self>;
    /// Formats the value so that `read` parses it back.
    fn show(&self, kind: SettingKind) -> String;
}

impl SettingValue for PathBuf {
    const BLANK: Self = Self::new();

    fn read(text: &str, _kind: SettingKind) -> Option<Self> {
        (!text.is_empty() && !text.contains('\0')).then(|| Self::from(text))
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.display().to_string()
    }
}

impl SettingValue for Option<url::Url> {
    const BLANK: Self = None;

    fn read(text: &str, _kind: SettingKind) -> Option<Self> {
        let address = url::Url::parse(text).ok()?;
        matches!(address.scheme(), "http" | "https").then_some(Some(address))
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.as_ref().map(ToString::to_string).unwrap_or_default()
    }
}

impl SettingValue for jiff::Timestamp {
    const BLANK: Self = Self::UNIX_EPOCH;

    fn read(text: &str, _kind: SettingKind) -> Option<Self> {
        text.parse().ok().filter(|time| *time >= Self::UNIX_EPOCH)
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.to_string()
    }
}

impl<T: SettingValue> SettingValue for Option<T> {
    const BLANK: Self = None;

    fn read(text: &str, kind: SettingKind) -> Option<Self> {
        T::read(text, kind).map(Some)
    }

    fn show(&self, kind: SettingKind) -> String {
        self.as_ref()
            .map(|value| value.show(kind))
            .unwrap_or_default()
    }
}

impl SettingValue for SocketAddr {
    const BLANK: Self = Self::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 0);

    fn read(text: &str, _kind: SettingKind) -> Option<Self> {
        text.parse().ok()
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.to_string()
    }
}

impl SettingValue for bool {
    const BLANK: Self = false;

    fn read(text: &str, _kind: SettingKind) -> Option<Self> {
        text.parse().ok()
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.to_string()
    }
}

impl SettingValue for String {
    const BLANK: Self = Self::new();

    fn read(text: &str, kind: SettingKind) -> Option<Self> {
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "few kinds of texts have a form"
        )]
        let is_sound = match kind {
            SettingKind::Origins => text.split(',').map(str::trim).all(is_origin),
            SettingKind::Hosts => text.split(',').map(str::trim).all(is_host_name),
            SettingKind::Networks => ProxyNetworks::parse(text).is_some(),
            SettingKind::Issuer => is_issuer(text),
            SettingKind::Redirects => {
                let mut uris = text.split(',').map(str::trim);
                uris.all(|uri| LoopbackRedirect::parse(uri).is_some())
            }
            SettingKind::Grants => read_grants(text).is_some(),
            _ => true,
        };
        is_sound.then(|| text.to_owned())
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.clone()
    }
}

/// Reads grants, whose sizes are spelt like those of settings.
pub(crate) fn read_grants(text: &str) -> Option<PersonGrants> {
    PersonGrants::parse(text, |size| read_scaled(size, BYTE_UNITS))
}

/// Whether a text is the address of an issuer. It must use HTTPS or be on this machine: an attacker
/// on the path to the issuer could otherwise let anybody in.
fn is_issuer(text: &str) -> bool {
    let Ok(address) = url::Url::parse(text) else {
        return false;
    };
    let is_here = match address.host() {
        Some(url::Host::Domain(name)) => name == "localhost",
        Some(url::Host::Ipv4(ip)) => ip.is_loopback(),
        Some(url::Host::Ipv6(ip)) => ip.is_loopback(),
        None => false,
    };
    address.scheme() == "https" || (address.scheme() == "http" && is_here)
}

/// Whether a text is an origin as browsers send it: a scheme, a host, and a port if there is one.
/// `*` stands for all origins.
fn is_origin(text: &str) -> bool {
    let host = text
        .strip_prefix("https://")
        .or_else(|| text.strip_prefix("http://"));
    text == "*"
        || host.is_some_and(|host| !host.is_empty() && !host.contains(['/', '?', '#', '@', ' ']))
}

fn is_host_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
    !text.is_empty() && text.bytes().all(is_allowed)
}

impl SettingValue for ClusterId {
    const BLANK: Self = Self([0; 16]);

    fn read(text: &str, _kind: SettingKind) -> Option<Self> {
        hex::parse(text).map(Self)
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.to_string()
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "few kinds are numbers")]
impl SettingValue for u64 {
    const BLANK: Self = 0;

    fn read(text: &str, kind: SettingKind) -> Option<Self> {
        let (number, min, max) = match kind {
            SettingKind::Bytes { min, max } => (read_scaled(text, BYTE_UNITS)?, min, max),
            SettingKind::Millis { min, max } => (read_scaled(text, MILLI_UNITS)?, min, max),
            SettingKind::Count { min, max } => (read_scaled(text, &[("", 1)])?, min, max),
            _ => return None,
        };
        (min..=max).contains(&number).then_some(number)
    }

    fn show(&self, kind: SettingKind) -> String {
        match kind {
            SettingKind::Bytes { .. } => show_bytes(*self),
            SettingKind::Millis { .. } => show_millis(*self),
            _ => self.to_string(),
        }
    }
}

const BYTE_UNITS: &[(&str, u64)] = &[
    ("", 1),
    ("b", 1),
    ("kib", KIB),
    ("mib", MIB),
    ("gib", GIB),
    ("tib", 1024 * GIB),
    ("kb", 1000),
    ("mb", 1_000_000),
    ("gb", 1_000_000_000),
    ("tb", 1_000_000_000_000),
];

fn show_bytes(bytes: u64) -> String {
    show_scaled(
        bytes,
        &[
            ("TiB", 1024 * GIB),
            ("GiB", GIB),
            ("MiB", MIB),
            ("KiB", KIB),
        ],
        "",
    )
}

fn show_millis(ms: u64) -> String {
    show_scaled(ms, &[("s", 1000)], "ms")
}

/// Formats a number in the largest unit that divides it, or else with the suffix `plain`.
fn show_scaled(number: u64, units: &[(&str, u64)], plain: &str) -> String {
    match units
        .iter()
        .find(|(_, scale)| number > 0 && number.is_multiple_of(*scale))
    {
        Some((unit, scale)) => format!("{}{unit}", number / scale),
        None => format!("{number}{}", if number == 0 { "" } else { plain }),
    }
}

macro_rules! words {
    (
        $(#[$doc:meta])*
        $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal;)+ }
    ) => {
        model::named_enum! {
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq)]
            pub enum $name { $($(#[$variant_doc])* $variant = $word,)+ }
        }

        impl $name {
            /// The names of all values, as written in settings.
            pub const WORDS: &[&str] = &[$($word),+];
        }

        impl SettingValue for $name {
            const BLANK: Self = [$(Self::$variant),+][0];

            fn read(text: &str, _kind: SettingKind) -> Option<Self> {
                Self::from_word(text)
            }

            fn show(&self, _kind: SettingKind) -> String {
                self.as_str().to_owned()
            }
        }
    };
}

words! {
    /// Who changes the members of a cluster.
    MembershipMode {
        /// An operator changes the members, with `stemedb node`.
        Manual = "manual";
        /// The leader changes the members, identifying nodes by name.
        Automatic = "automatic";
    }
}

words! {
    /// Which engine keeps the index.
    Engine {
        /// sled 0.34: the default.
        Sled = "sled";
        /// fjall 3: faster and bounded in memory, for large stores.
        Fjall = "fjall";
    }
}

words! {
    /// How log lines look.
    LogFormat {
        /// Human-readable text.
        Text = "text";
        /// One JSON object a line.
        Json = "json";
    }
}

#[test]
fn a_size_reads_back_what_it_shows() {
    let kind = SettingKind::Bytes {
        min: 0,
        max: u64::MAX,
    };
    for (text, bytes) in [
        ("64MiB", 64 * MIB),
        ("64 mib", 64 * MIB),
        ("1_000", 1000),
        ("2MB", 2_000_000),
        ("0", 0),
    ] {
        let read = u64::read(text, kind);
        assert_eq!(read, Some(bytes), "{text}");
        assert_eq!(u64::read(&bytes.show(kind), kind), Some(bytes), "{text}");
    }
    for wrong in ["", "MiB", "-1", "1.5MiB", "64Mib/s", "99999999999TiB", "٣"] {
        assert_eq!(u64::read(wrong, kind), None, "{wrong}");
    }
}

#[test]
fn a_time_takes_units_and_keeps_its_bounds() {
    let kind = SettingKind::Millis {
        min: 100,
        max: 60_000,
    };
    for (text, ms) in [
        ("100", Some(100)),
        ("99", None),
        ("1m", Some(60_000)),
        ("60001ms", None),
        ("2s", Some(2000)),
    ] {
        assert_eq!(u64::read(text, kind), ms, "{text}");
    }
    assert_eq!(
        (1500.show(kind), 2000.show(kind)),
        ("1500ms".to_owned(), "2s".to_owned())
    );
}
