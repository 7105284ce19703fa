//! `stemedb predicate`: the predicates in use, and their definitions by curators.

use super::client::NodeClient;
use super::console::CommandConsole;
use super::failure::CommandFailure;
use super::signing::{refused, sole_author};
use super::write::{SigningOptions, send};
use model::lens::Cardinality;
use model::record::{Brief, ObjectType, OpaqueKind as _, Predicate, PredicateDefinition};
use model::{InputRefusal, RecordBody, RecordKind};
use node::text_input::composed;
use serde_json::Value;
use std::path::Path;

/// Defines and lists predicates: their meaning, and how many values they have
#[derive(Clone, Debug, clap::Subcommand)]
pub enum PredicateCommand {
    /// Signs the definition of a predicate; it counts if a curator signs it
    Set(SetPredicate),
    /// Lists the curators' definitions
    List,
}

/// The definition of a predicate; parts that are not given stay as they are.
#[derive(Clone, Debug, clap::Args)]
pub struct SetPredicate {
    /// The predicate, like capital
    pub predicate: String,
    /// Keeps each value of an author until it is taken back
    #[arg(long)]
    pub many: bool,
    /// Lets an author's newer claim replace its older ones: the default
    #[arg(long, conflicts_with = "many")]
    pub one: bool,
    /// The meaning of the predicate
    #[arg(long)]
    pub description: Option<String>,
    /// The type of its values
    #[arg(long = "type", value_name = "TYPE")]
    #[arg(value_parser = ["Text", "Number", "Boolean", "Reference"], ignore_case = true)]
    pub object_type: Option<String>,
    /// The unit of its values, like mg
    #[arg(long)]
    pub unit: Option<String>,
    /// The signing key and the time.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl PredicateCommand {
    /// Signs or lists.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses or does not answer.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        match self {
            Self::Set(set) => set.run(client, keys, json, console),
            Self::List => list(client, json, console),
        }
    }
}

impl SetPredicate {
    fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.signing.key(keys)?;
        let defined = client.get("/v1/predicates", &[])?.taken()?;
        let name = composed(&self.predicate);
        let defined = defined
            .get("predicates")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        let is_it = |one: &&Value| one.get("predicate").is_some_and(|known| *known == *name);
        let before = defined.into_iter().find(is_it);
        let known = |field: &str| before?.get(field)?.as_str();
        let or_known = |given: &Option<String>, field| {
            let known = || known(field).unwrap_or_default().to_owned();
            composed(&given.clone().unwrap_or_else(known))
        };
        let is_many = self.many || (!self.one && known("cardinality") == Some("many"));
        let object_type = self.object_type.as_deref().or(known("type"));
        let is_type = |one: &ObjectType| {
            object_type.is_some_and(|wanted| wanted.eq_ignore_ascii_case(one.as_str()))
        };
        let definition = || {
            Ok(PredicateDefinition {
                authors: sole_author(key.agent_id())?,
                timestamp: self.signing.time(console.now)?,
                predicate: Predicate::new(composed(&self.predicate))?,
                cardinality: if is_many {
                    Cardinality::Many
                } else {
                    Cardinality::One
                },
                description: Brief::new(or_known(&self.description, "description"))?,
                object_type: ObjectType::ALL.into_iter().find(is_type),
                unit: Brief::new(or_known(&self.unit, "unit"))?,
            })
        };
        let definition = definition().map_err(|refusal: InputRefusal| refused(&refusal))?;
        let body = RecordBody::Opaque(Box::new(definition.into_opaque()));
        send(client, RecordKind::Predicate, body, &key, json, console)
    }
}

fn list(
    client: &NodeClient,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let answer = client.get("/v1/predicates", &[])?.taken()?;
    if json {
        return Ok(console.json(&answer)?);
    }
    let predicates = answer.get("predicates").and_then(Value::as_array);
    let predicates = predicates.map(Vec::as_slice).unwrap_or_default();
    if predicates.is_empty() {
        return Ok(console.line("No curator has defined a predicate yet.")?);
    }
    let mut table = console.table(&["Predicate", "Values", "Type", "Unit", "Meaning"]);
    for predicate in predicates {
        let text = |name: &str| {
            predicate
                .get(name)
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        let cells = ["predicate", "cardinality", "type", "unit", "description"];
        table.add_row(cells.map(text));
    }
    Ok(console.line(table.trim_fmt())?)
}
