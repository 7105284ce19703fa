//! `stemedb gold`: manages values known to be true, and checks claims against them.

mod check;
mod import;
mod known;

use crate::predicate::get_for_curator;
use crate::sending::send;
use check::CheckGold;
use host::text_input::composed;
use import::ImportGold;
use model::record::{GoldStandard, Predicate, Subject};
use model::{InputRefusal, RecordKind};
use serde_json::{Value, json};
use signing::options::{SigningOptions, object};
use signing::{refused, sole_author};
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::short;

/// Page size for fetching questions and gold standards.
const PAGE: &str = "100";

/// Manages gold standards, the known true values against which claims are checked
#[derive(Clone, Debug, clap::Subcommand)]
pub enum GoldCommand {
    /// Signs the true value for a question
    Add(AddGold),
    /// Signs the true values in a table
    ///
    /// By default it reads the columns subject, predicate and value.
    Import(Box<ImportGold>),
    /// Lists the values that curators know to be true
    List,
    /// Compares claims with the gold standards
    ///
    /// With --sign, a curator signs the outcomes, which change the trust in the claims' sources.
    Check(CheckGold),
}

/// A question and its true value.
#[derive(Clone, Debug, clap::Args)]
pub struct AddGold {
    /// The subject, like geo://country/BO
    pub subject: String,
    /// The predicate, like capital
    pub predicate: String,
    /// The true value, as in `assert`
    #[arg(allow_hyphen_values = true)]
    pub value: String,
    /// Parses the value as this type
    #[arg(long = "type", value_name = "TYPE")]
    #[arg(value_parser = ["Text", "Number", "Boolean", "Reference"], ignore_case = true)]
    pub object_type: Option<String>,
    /// The flags that choose the signing key and the timestamp to sign.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl GoldCommand {
    /// Adds, imports or lists gold standards, or checks claims against them.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses or does not answer.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        match self {
            Self::Add(add) => add.run(client, keys, console),
            Self::Import(import) => import.run(client, keys, console),
            Self::List => list(client, console),
            Self::Check(check) => check.run(client, keys, console),
        }
    }
}

impl AddGold {
    fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.signing.key(keys)?;
        let body = || {
            Ok(GoldStandard {
                authors: sole_author(key.agent_id())?,
                timestamp: self.signing.time(console.now)?,
                subject: Subject::new(composed(&self.subject))?,
                predicate: Predicate::new(composed(&self.predicate))?,
                object: object(&self.value, self.object_type.as_deref())?,
            })
        };
        let gold: GoldStandard = body().map_err(|refusal: InputRefusal| refused(&refusal))?;
        send(client, RecordKind::GoldStandard, gold.into(), &key, console)
    }
}

/// Fetches all gold standards, or only those by which the curator `judge` may judge authors.
fn all(client: &NodeClient, judge: Option<model::AgentId>) -> Result<Vec<Value>, CommandFailure> {
    let mut all = Vec::new();
    let mut cursor = None;
    loop {
        let terms = [("limit", PAGE.to_owned())]
            .into_iter()
            .chain(cursor.map(|cursor| ("cursor", cursor)));
        let page = get_for_curator(client, "/v1/gold", &terms.collect::<Vec<_>>(), judge)?;
        all.extend(
            page.get("gold_standards")
                .and_then(Value::as_array)
                .cloned()
                .unwrap_or_default(),
        );
        cursor = page
            .get("cursor")
            .and_then(Value::as_str)
            .map(str::to_owned);
        if cursor.is_none() {
            return Ok(all);
        }
    }
}

fn list(client: &NodeClient, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let all = all(client, None)?;
    if console.is_json {
        return Ok(console.json(&json!({ "gold_standards": all }))?);
    }
    if all.is_empty() {
        return Ok(console.line(
            "No curator has signed any gold standards: run `stemedb gold add` with a curator's \
             key.",
        )?);
    }
    let mut table = console.table(&["subject", "predicate", "is", "id"]);
    for gold in &all {
        let text = |field| {
            gold.pointer(field)
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let value = gold
            .pointer("/envelope/object/value")
            .map(plain)
            .unwrap_or_default();
        table.add_row([
            text("/envelope/subject"),
            text("/envelope/predicate"),
            value,
            short(&text("/id")),
        ]);
    }
    Ok(console.line(table)?)
}

/// Formats a JSON value, without quotes around a string.
fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}
