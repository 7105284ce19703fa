//! Reading settings from all their sources.
//!
//! [`SettingSources::load`] takes the sources as values; only [`SettingSources::read_file`] touches
//! the disk and nothing reads the process's environment. All problems are reported at once.

use super::check::contradictions;
use super::kind::SettingKind;
use super::otel;
use super::problem::{is_misspelt, nearest};
use super::{ALL, RefusedSettings, SettingProblem, SettingRow, Settings};
use host::outside::OutsideVariables;
use host::text_input;
use std::collections::BTreeMap;
use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};

/// Variables that begin with `STEMEDB_` but belong to commands, not to the node.
pub const COMMAND_VARIABLES: &[&str] = &[
    "STEMEDB_CONFIG",
    "STEMEDB_URL",
    "STEMEDB_ADMIN_URL",
    "STEMEDB_CA",
    "STEMEDB_EMBED_URL",
    "STEMEDB_EMBED_MODEL",
    "STEMEDB_EMBED_API_KEY",
    "STEMEDB_KEY",
    "STEMEDB_ACCESS_KEY",
    "STEMEDB_ACCESS_KEY_FILE",
    "STEMEDB_KEY_DIR",
    "STEMEDB_KEY_SEED",
    "STEMEDB_SCHEME_CLASSES",
];

/// Where a setting's value came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingOrigin {
    /// The setting was not set.
    Default,
    /// The value came from the settings file at this path.
    File(PathBuf),
    /// The value came from the environment variable with this name.
    Variable(String),
    /// The value came from this command-line flag, named with its leading dashes.
    Flag(String),
}

impl fmt::Display for SettingOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("the default"),
            Self::File(path) => write!(f, "in {}", path.display()),
            Self::Variable(name) => write!(f, "from the environment variable {name}"),
            Self::Flag(flag) => write!(f, "from the flag {flag}"),
        }
    }
}

/// The sources of settings: a file, the environment and flags.
#[derive(Clone, Debug, Default)]
pub struct SettingSources {
    /// The settings file: its path, for messages, and its text.
    pub file: Option<(PathBuf, String)>,
    /// The environment. A name that no setting has is ignored, unless it is a misspelt one. Values
    /// are trimmed, and empty ones count as not set.
    pub variables: Vec<(String, String)>,
    /// Flags by the key of their setting.
    pub flags: Vec<(&'static str, String)>,
}

/// Settings with the origin of each value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadedSettings {
    /// The effective value of every setting.
    pub settings: Settings,
    /// The origin of each value, by setting key. Settings at their default are not listed.
    pub origins: BTreeMap<&'static str, SettingOrigin>,
}

impl LoadedSettings {
    /// Where the value of `setting` came from.
    pub fn origin(&self, setting: &SettingRow) -> &SettingOrigin {
        self.origins
            .get(setting.key)
            .unwrap_or(&SettingOrigin::Default)
    }
}

impl SettingSources {
    /// Reads the settings file.
    ///
    /// # Errors
    ///
    /// [`SettingProblem::Unreadable`] if the file cannot be read.
    pub fn read_file(path: &Path) -> Result<(PathBuf, String), RefusedSettings> {
        let unreadable = |error: std::io::Error| {
            RefusedSettings(vec![SettingProblem::Unreadable {
                path: path.to_owned(),
                reason: error.to_string(),
            }])
        };
        text_input::read(path)
            .map(|text| (path.to_owned(), text))
            .map_err(unreadable)
    }

    /// Applies the sources over the defaults, file first, flags last.
    ///
    /// # Errors
    ///
    /// [`RefusedSettings`] with every unknown name and every wrong value; if there is none, with
    /// every contradiction.
    pub fn load(&self) -> Result<LoadedSettings, RefusedSettings> {
        let mut loading = SettingsLoader {
            loaded: LoadedSettings {
                settings: Settings::default(),
                origins: BTreeMap::new(),
            },
            problems: Vec::new(),
        };
        if let Some((path, text)) = &self.file {
            loading.file(path, text);
        }
        let variables = OutsideVariables::of(self.variables.iter().cloned());
        for (name, value) in for_the_node(&variables) {
            loading.variable(name, value);
        }
        for (key, value) in &self.flags {
            if let Some(setting) = SettingRow::of_key(key) {
                loading.set(
                    setting,
                    value,
                    SettingOrigin::Flag(format!("--{}", setting.flag())),
                );
            }
        }
        let SettingsLoader {
            mut loaded,
            mut problems,
        } = loading;
        listen_where_clients_are(&mut loaded);
        listen_in_the_advertised_family(&mut loaded.settings);
        if problems.is_empty() {
            problems = contradictions(&loaded);
        }
        if problems.is_empty() {
            Ok(loaded)
        } else {
            Err(RefusedSettings(problems))
        }
    }
}

/// Returns a warning for each unknown `STEMEDB_` variable. They are not errors: images and install
/// scripts set such variables, and a later release may know them.
pub fn unknown_variables(variables: &OutsideVariables) -> Vec<String> {
    let names = for_the_node(variables).map(|(name, _)| name);
    let unknown = names.filter(|name| ALL.iter().all(|setting| setting.variable() != *name));
    let warning =
        |name| format!("{name} is not a setting, and is ignored; see `stemedb node config`");
    unknown.map(warning).collect()
}

/// Lets a node with a cluster key listen for other nodes on the interface on which it listens for
/// clients, unless their addresses are set. Otherwise a pilot node that gets a key would not be
/// reachable from other machines.
fn listen_where_clients_are(loaded: &mut LoadedSettings) {
    let ip = loaded.settings.bind_addr.ip();
    if loaded.settings.cluster_key_file.is_none() {
        return;
    }
    if !loaded.origins.contains_key("rpc_addr") {
        loaded.settings.rpc_addr.set_ip(ip);
    }
    if !loaded.origins.contains_key("gossip_addr") {
        loaded.settings.gossip_addr.set_ip(ip);
    }
}

/// Replaces `0.0.0.0` with `[::]` if the node advertises an IPv6 address. The image and the chart
/// cannot know a pod's address family, and `[::]` fails on a kernel without IPv6.
fn listen_in_the_advertised_family(settings: &mut Settings) {
    let host = settings.advertise_host.as_ref();
    let is_ipv6 = host.is_some_and(|host| host.as_str().parse::<Ipv6Addr>().is_ok());
    if !is_ipv6 || settings.rpc_addr.ip() != Ipv4Addr::UNSPECIFIED {
        return;
    }
    for address in [
        &mut settings.bind_addr,
        &mut settings.admin_addr,
        &mut settings.rpc_addr,
        &mut settings.gossip_addr,
    ] {
        if address.ip() == Ipv4Addr::UNSPECIFIED {
            address.set_ip(Ipv6Addr::UNSPECIFIED.into());
        }
    }
}

struct SettingsLoader {
    loaded: LoadedSettings,
    problems: Vec<SettingProblem>,
}

impl SettingsLoader {
    fn file(&mut self, path: &Path, text: &str) {
        match text.parse::<toml::Table>() {
            Ok(table) => self.table(path, "", &table),
            Err(error) => {
                let reason = error.to_string().trim_end().to_owned();
                self.problems.push(SettingProblem::NotToml {
                    path: path.to_owned(),
                    reason,
                });
            }
        }
    }

    fn table(&mut self, path: &Path, prefix: &str, table: &toml::Table) {
        for (name, value) in table {
            let key = format!("{prefix}{name}");
            match (SettingRow::of_key(&key), value) {
                (Some(setting), value) => {
                    self.file_value(setting, value, SettingOrigin::File(path.to_owned()))
                }
                (None, toml::Value::Table(inner)) if is_section(&key) => {
                    self.table(path, &format!("{key}."), inner)
                }
                (None, _) => self.problems.push(SettingProblem::Unknown {
                    nearest: nearest(&key, |setting| setting.key.to_owned()),
                    name: key,
                    origin: SettingOrigin::File(path.to_owned()),
                }),
            }
        }
    }

    fn file_value(
        &mut self,
        setting: &'static SettingRow,
        value: &toml::Value,
        origin: SettingOrigin,
    ) {
        match value {
            toml::Value::String(text) => self.set(setting, text, origin),
            toml::Value::Integer(_) | toml::Value::Boolean(_) if setting.kind.takes_bare() => {
                self.set(setting, &value.to_string(), origin);
            }
            toml::Value::Array(texts)
                if setting.kind == SettingKind::Seeds && texts.iter().all(toml::Value::is_str) =>
            {
                let texts: Vec<_> = texts.iter().filter_map(toml::Value::as_str).collect();
                self.set(setting, &texts.join(","), origin);
            }
            toml::Value::Integer(_)
            | toml::Value::Boolean(_)
            | toml::Value::Float(_)
            | toml::Value::Datetime(_)
            | toml::Value::Array(_)
            | toml::Value::Table(_) => self.wrong(setting, value.to_string(), origin),
        }
    }

    fn variable(&mut self, name: &str, value: &str) {
        let origin = || SettingOrigin::Variable(name.to_owned());
        match ALL.iter().find(|setting| setting.variable() == name) {
            Some(setting) => self.set(setting, value, origin()),
            None if !is_misspelt(name) => {}
            None => self.problems.push(SettingProblem::Unknown {
                name: name.to_owned(),
                origin: origin(),
                nearest: nearest(name, SettingRow::variable),
            }),
        }
    }

    fn set(&mut self, setting: &'static SettingRow, text: &str, origin: SettingOrigin) {
        match (setting.read)(&mut self.loaded.settings, text, setting.kind) {
            Some(()) => {
                self.loaded.origins.insert(setting.key, origin);
            }
            None => self.wrong(setting, format!("{text:?}"), origin),
        }
    }

    fn wrong(&mut self, setting: &'static SettingRow, value: String, origin: SettingOrigin) {
        self.problems.push(SettingProblem::Wrong {
            key: setting.key,
            value,
            origin,
            expected: setting.kind.accepts(),
        });
    }
}

fn is_section(name: &str) -> bool {
    ALL.iter().any(|setting| {
        setting
            .key
            .split_once('.')
            .is_some_and(|(section, _)| section == name)
    })
}

/// Filters the environment variables to those that may be node settings.
fn for_the_node(variables: &OutsideVariables) -> impl Iterator<Item = (&str, &str)> {
    let services = services(variables);
    variables.iter().filter(move |(name, _)| match *name {
        otel::ENDPOINT => otel::endpoint(name, variables).is_ok(),
        _ => !is_for_others(name, &services),
    })
}

/// Returns the prefixes of the variables that Kubernetes sets for each Service in the namespace,
/// such as `STEMEDB_ADMIN` for `stemedb-admin`. Services are found by their `_SERVICE_HOST`
/// variables.
fn services(variables: &OutsideVariables) -> Vec<&str> {
    let hosts = variables
        .iter()
        .filter_map(|(name, _)| name.strip_suffix("_SERVICE_HOST"));
    hosts.chain(["STEMEDB"]).collect()
}

/// Whether a variable does not concern the node: it belongs to another program, a command or a
/// Service.
fn is_for_others(name: &str, services: &[&str]) -> bool {
    let is_of = |service: &&str| {
        let rest = name.strip_prefix(service);
        rest.is_some_and(|rest| {
            rest == "_PORT" || rest.starts_with("_PORT_") || rest.starts_with("_SERVICE_")
        })
    };
    let is_standard = || ALL.iter().any(|it| it.standard_variable() == Some(name));
    let may_be_ours = name.starts_with("STEMEDB_") || is_standard();
    !may_be_ours || COMMAND_VARIABLES.contains(&name) || services.iter().any(is_of)
}
