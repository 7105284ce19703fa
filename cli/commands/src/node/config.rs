//! `stemedb node config`, and how commands load settings.

use host::outside::OutsideVariables;
use node::settings::{GivenFlags, LoadedSettings, to_env, to_json, to_toml, unknown_variables};
use terminal::console::{CommandConsole, warn};
use terminal::failure::CommandFailure;

/// Loads settings from the file that `--config` names, the process's environment and flags.
///
/// # Errors
///
/// [`CommandFailure::Usage`], listing every invalid setting.
pub(crate) fn load(flags: &GivenFlags) -> Result<LoadedSettings, CommandFailure> {
    let loaded = load_quietly(flags)?;
    for warning in unknown_variables(&OutsideVariables::of_process()) {
        warn(&warning);
    }
    Ok(loaded)
}

/// Loads settings like [`load`], but does not warn about unknown variables, which a node logs
/// itself.
pub(crate) fn load_quietly(flags: &GivenFlags) -> Result<LoadedSettings, CommandFailure> {
    let variables = OutsideVariables::of_process();
    let texts = variables
        .iter()
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    flags
        .load(texts.collect())
        .map_err(|refused| CommandFailure::Usage(refused.to_string()))
}

/// Prints every setting.
#[derive(Clone, Debug, clap::Args)]
pub struct ConfigCommand {
    /// Prints an .env file instead of TOML
    #[arg(long, conflicts_with = "json")]
    pub env: bool,
    /// The settings to print the values of.
    #[command(flatten)]
    pub flags: GivenFlags,
}

impl ConfigCommand {
    /// Prints TOML that can be used as a settings file; `.env` or JSON if asked for.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] if the settings are wrong.
    pub fn run(&self, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
        let loaded = load(&self.flags)?;
        match (self.env, console.is_json) {
            (true, _) => write!(console.out, "{}", to_env())?,
            (false, true) => console.json(&to_json(&loaded))?,
            (false, false) => write!(console.out, "{}", to_toml(&loaded))?,
        }
        Ok(())
    }
}
