//! Command-line flags for settings: one for each setting, and `--config`.
//!
//! Values are not checked here: [`SettingSources::load`] checks those of all sources together.

use super::data_folder::keep_beside_the_log;
use super::{ALL, LoadedSettings, RefusedSettings, SettingKind, SettingSources};
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use std::path::PathBuf;

/// The flags that were given.
#[derive(Clone, Debug, Default)]
pub struct GivenFlags {
    /// The settings file.
    pub config: Option<PathBuf>,
    /// Values by the key of their setting.
    pub values: Vec<(&'static str, String)>,
}

impl GivenFlags {
    /// Loads settings from the file that `--config` names, the given environment and these flags.
    ///
    /// # Errors
    ///
    /// [`RefusedSettings`] with everything that is wrong.
    pub fn load(
        &self,
        variables: Vec<(String, String)>,
    ) -> Result<LoadedSettings, RefusedSettings> {
        let file = self
            .config
            .as_deref()
            .map(SettingSources::read_file)
            .transpose()?;
        let sources = SettingSources {
            file,
            variables,
            flags: self.values.clone(),
        };
        let mut loaded = sources.load()?;
        keep_beside_the_log(&mut loaded);
        Ok(loaded)
    }
}

impl FromArgMatches for GivenFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let value = |key: &'static str| {
            matches
                .get_one::<String>(key)
                .map(|value| (key, value.clone()))
        };
        Ok(Self {
            config: matches.get_one::<PathBuf>("config").cloned(),
            values: ALL
                .iter()
                .filter_map(|setting| value(setting.key))
                .collect(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for GivenFlags {
    fn augment_args(command: Command) -> Command {
        let config = Arg::new("config")
            .long("config")
            .env("STEMEDB_CONFIG")
            .value_name("FILE")
            .value_parser(clap::value_parser!(PathBuf))
            .help("A settings file in TOML; `stemedb node config` prints one");
        ALL.iter().fold(command.arg(config), |command, setting| {
            let docs = setting
                .docs
                .iter()
                .map(|doc| doc.trim())
                .collect::<Vec<_>>()
                .join(" ");
            let default = if setting.default.is_empty() {
                String::new()
            } else {
                format!(" [{}]", setting.default)
            };
            let flag = Arg::new(setting.key)
                .long(setting.flag())
                .value_name(value_name(setting.kind))
                .help_heading("Settings")
                .help(format!("{docs}{default}"));
            command.arg(match setting.kind == SettingKind::Switch {
                true => flag
                    .num_args(0..=1)
                    .require_equals(true)
                    .default_missing_value("true"),
                false => flag,
            })
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

fn value_name(kind: SettingKind) -> &'static str {
    match kind {
        SettingKind::Path => "PATH",
        SettingKind::Address => "ADDRESS",
        SettingKind::Switch => "BOOL",
        SettingKind::Word(_) => "WORD",
        SettingKind::Bytes { .. } => "SIZE",
        SettingKind::Millis { .. } | SettingKind::Time => "TIME",
        SettingKind::Url => "URL",
        SettingKind::Count { .. } => "NUMBER",
        SettingKind::Host => "HOST",
        SettingKind::Seeds => "ADDRESSES",
        SettingKind::Name => "NAME",
        SettingKind::Cluster => "ID",
        SettingKind::Origins => "ORIGINS",
        SettingKind::Hosts => "NAMES",
        SettingKind::Networks => "NETWORKS",
        SettingKind::Issuer => "URL",
        SettingKind::Redirects => "URIS",
        SettingKind::Grants => "GRANTS",
        SettingKind::Text => "TEXT",
    }
}
