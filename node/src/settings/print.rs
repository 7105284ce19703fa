//! Settings as people and programs read them: a commented TOML file, JSON, an `.env` file.
//!
//! The printed text always reads back as the same settings.

use super::{ALL, LoadedSettings, SettingOrigin, SettingRow};
use std::fmt::Write as _;

/// A TOML file with the documentation, default and origin of every setting.
///
/// Settings at their default are commented out, so that the file holds exactly what was changed.
pub fn to_toml(loaded: &LoadedSettings) -> String {
    let mut out = String::from(
        "# Settings of a StemeDB node: this file, then the environment, then flags.\n",
    );
    let mut section = "";
    for setting in ALL {
        let (this, name) = setting.key.split_once('.').unwrap_or(("", setting.key));
        if this != section {
            section = this;
            line(&mut out, format_args!("\n[{section}]"));
        }
        describe(&mut out, setting);
        line(
            &mut out,
            format_args!("# {}, --{}", setting.variable(), setting.flag()),
        );
        assignment(&mut out, setting, name, loaded);
    }
    out
}

/// Adds a blank line, and comments on what a setting does and accepts.
fn describe(out: &mut String, setting: &SettingRow) {
    line(out, format_args!(""));
    for doc in setting.docs {
        line(out, format_args!("#{doc}"));
    }
    line(
        out,
        format_args!("# {}.", capitalised(&setting.kind.accepts())),
    );
}

fn assignment(out: &mut String, setting: &SettingRow, name: &str, loaded: &LoadedSettings) {
    let default = toml_value(setting, setting.default);
    match loaded.origin(setting) {
        SettingOrigin::Default => line(out, format_args!("#{name} = {default}")),
        origin @ (SettingOrigin::File(_) | SettingOrigin::Variable(_) | SettingOrigin::Flag(_)) => {
            let value = toml_value(setting, &setting.value(&loaded.settings));
            match setting.default.is_empty() {
                true => line(out, format_args!("# Set {origin}.")),
                false => line(out, format_args!("# Default: {default}; set {origin}.")),
            }
            line(out, format_args!("{name} = {value}"));
        }
    }
}

/// Formats a value for TOML. An empty default is shown as `...`.
fn toml_value(setting: &SettingRow, text: &str) -> String {
    let text = if text.is_empty() { "..." } else { text };
    if setting.kind.quoted(text) {
        toml::Value::String(text.to_owned()).to_string()
    } else {
        text.to_owned()
    }
}

/// An `.env` file with the default of every setting, each commented out.
pub fn to_env() -> String {
    let mut out =
        String::from("# Environment of a StemeDB node. Uncomment what you want to change.\n");
    for setting in ALL {
        describe(&mut out, setting);
        line(
            &mut out,
            format_args!("#{}={}", setting.variable(), setting.default),
        );
    }
    out
}

/// An array with one object a setting: `key`, `value`, `default`, `source`, `accepts`, `variable`,
/// `flag`, `docs`.
pub fn to_json(loaded: &LoadedSettings) -> serde_json::Value {
    let object = |setting: &SettingRow| {
        let source = match loaded.origin(setting) {
            SettingOrigin::Default => "default",
            SettingOrigin::File(_) => "file",
            SettingOrigin::Variable(_) => "environment",
            SettingOrigin::Flag(_) => "flag",
        };
        serde_json::json!({
            "key": setting.key,
            "value": setting.value(&loaded.settings),
            "default": setting.default,
            "source": source,
            "accepts": setting.kind.accepts(),
            "variable": setting.variable(),
            "flag": format!("--{}", setting.flag()),
            "docs": setting.docs.iter().map(|doc| doc.trim()).collect::<Vec<_>>().join(" "),
        })
    };
    ALL.iter().map(object).collect()
}

fn line(out: &mut String, text: std::fmt::Arguments<'_>) {
    out.write_fmt(text)
        .and_then(|()| out.write_char('\n'))
        .unwrap_or_else(|_| unreachable!("a String takes any text"));
}

fn capitalised(phrase: &str) -> String {
    let mut characters = phrase.chars();
    characters
        .next()
        .map(|first| first.to_uppercase().chain(characters).collect())
        .unwrap_or_default()
}
