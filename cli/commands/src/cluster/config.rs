//! `stemedb cluster config`: shows and changes the settings of the whole cluster.

use api_types::admin::{AckScope, ZONE_LAGS_S};
use api_types::request::SettingsChange;
use serde_json::Value;
use std::num::NonZeroU8;
use stemedb_client::NodeClient;
use stemedb_client::typed::post;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::time_flags;

/// Shows or changes cluster-wide settings; `node config` shows the settings of one node
#[derive(Clone, Debug, clap::Subcommand)]
pub enum SettingsCommand {
    /// Shows every setting of the cluster
    Show,
    /// Changes settings; the cluster adapts while reads and writes continue
    #[command(override_usage = "stemedb cluster config set [OPTIONS]")]
    Set(SetSettings),
}

/// The settings to change.
#[derive(Clone, Debug, clap::Args)]
#[group(required = true, multiple = true)]
pub struct SetSettings {
    /// The number of copies of each record, 2 to 7. Before changing it again, wait until `status`
    /// reports nothing under-replicated
    #[arg(long, value_name = "COPIES", value_parser = clap::value_parser!(u8).range(2..=7))]
    pub replication_factor: Option<u8>,
    /// Whether claims of sources without a granted tier keep their stated tier; if not, they are
    /// anecdotal
    #[arg(long, value_name = "TRUE-OR-FALSE")]
    pub tiers_open: Option<bool>,
    /// Whether all sources' records count, or only those of sources admitted by `agent add`
    #[arg(long, value_name = "TRUE-OR-FALSE")]
    pub agents_open: Option<bool>,
    /// The default lens from now on: one that picks a winner, such as `evidence` or `authority`.
    /// Answers as of an earlier time do not change
    #[arg(long, value_name = "LENS")]
    pub default_lens: Option<String>,
    /// Where a write must be before it is acknowledged: in two `zones`, in the `local` zone, or on
    /// any `nodes`
    #[arg(long, value_name = "WHERE", value_parser = ack_scope)]
    pub ack: Option<AckScope>,
    /// How many nodes must sync a write before it is acknowledged; 3 survives the loss of any two
    #[arg(long, value_name = "COPIES", value_parser = clap::value_parser!(u8).range(2..=7))]
    pub ack_copies: Option<u8>,
    /// How long a locally acknowledged write may be in one zone alone before that zone refuses
    /// writes: 5s to 1h
    #[arg(long, value_name = "DURATION", value_parser = zone_lag_s)]
    pub zone_lag_max: Option<u16>,
}

impl SettingsCommand {
    /// Reads or changes the settings through any node's admin listener, and prints the result.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses, the control plane has no leader, or the node does
    /// not answer.
    pub fn run(
        &self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let settings = match self {
            Self::Show => {
                let cluster = admin.get("/v1/admin/cluster", &[])?.taken()?;
                cluster.get("settings").cloned().unwrap_or_default()
            }
            Self::Set(new) => {
                let request = SettingsChange {
                    replication_factor: new.replication_factor.and_then(NonZeroU8::new),
                    tiers_open: new.tiers_open,
                    agents_open: new.agents_open,
                    default_lens: new.default_lens.clone(),
                    ack: new.ack,
                    ack_copies: new.ack_copies,
                    zone_lag_max_s: new.zone_lag_max,
                };
                post(admin, "/v1/admin/settings", &request)?
            }
        };
        if console.is_json {
            return Ok(console.json(&settings)?);
        }
        for (name, value) in settings.as_object().into_iter().flatten() {
            console.line(format_args!("{name:<18}  {}", plain(value)))?;
        }
        Ok(())
    }
}

fn ack_scope(word: &str) -> Result<AckScope, &'static str> {
    serde_json::from_value(word.into()).or(Err("expected `zones`, `local` or `nodes`"))
}

fn zone_lag_s(text: &str) -> Result<u16, String> {
    let (min, max) = ZONE_LAGS_S.into_inner();
    let seconds = time_flags::seconds(min.into()..=max.into())(text)?;
    Ok(u16::try_from(seconds).unwrap_or(max))
}

/// Formats a JSON value, without quotes around a string.
fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}
