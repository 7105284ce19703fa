//! `stemedb predicate`: the predicates in use, and their definitions by curators.

use crate::rule::RuleCommand;
use crate::sending::send;
use api_types::answer::{PredicateShape, Predicates};
use host::text_input::composed;
use model::comparison::{Tolerance, ValueComparison};
use model::lens::{Cardinality, Lens, PredicatePolicy, Rule};
use model::record::{Brief, ObjectType, OpaqueKind as _, Predicate, PredicateDefinition};
use model::{AgentId, InputRefusal, RecordBody, RecordKind};
use serde_json::Value;
use signing::options::SigningOptions;
use signing::{refused, sole_author};
use std::path::Path;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;

/// Defines and lists predicates: their meaning, and how many values they have
#[derive(Clone, Debug, clap::Subcommand)]
pub enum PredicateCommand {
    /// Defines a predicate; only a curator's definition counts
    Set(Box<SetPredicate>),
    /// Lists the curators' definitions
    List {
        /// Only definitions that apply to this subject and below it [default: wherever the access
        /// key may write]
        #[arg(long)]
        prefix: Option<String>,
    },
    /// Sets which source to believe for a predicate, and which of its values mean the same
    #[command(subcommand)]
    Rule(RuleCommand),
}

/// The definition of a predicate; parts that are not given stay as they are.
#[derive(Clone, Debug, clap::Args)]
pub struct SetPredicate {
    /// The predicate, like capital
    pub predicate: String,
    /// Keeps each of a source's values until it is retracted
    #[arg(long)]
    pub many: bool,
    /// Lets a source's newer claim replace its older ones: the default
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
    /// The default lens for this predicate, like recency; `default` for the cluster's
    #[arg(long, value_parser = lens)]
    pub lens: Option<String>,
    /// Whether spellings of a value agree (natural, the default) or stay apart (exact)
    #[arg(long, value_parser = ["natural", "exact"], conflicts_with = "tolerance")]
    pub compare: Option<String>,
    /// How far numbers may differ and still agree, like 2, 0.5% or `none`
    #[arg(long, value_parser = tolerance)]
    pub tolerance: Option<String>,
    /// Whether the answer is the weighted median of the numbers, or the best supported value
    #[arg(long, value_parser = ["median", "none"])]
    pub aggregate: Option<String>,
    /// The flags that choose the signing key and the timestamp to sign.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl PredicateCommand {
    pub(crate) fn only_reads(&self) -> bool {
        matches!(
            self,
            Self::List { .. } | Self::Rule(RuleCommand::List | RuleCommand::Export)
        )
    }

    /// Defines or lists predicates, or runs a `rule` subcommand.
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
            Self::Set(set) => set.run(client, keys, console),
            Self::Rule(rule) => rule.run(client, keys, console),
            Self::List { prefix } => list(client, prefix.as_deref(), console),
        }
    }
}

impl SetPredicate {
    fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.signing.key(keys)?;
        let defined = get_for_curator(client, "/v1/predicates", &[], Some(key.agent_id()))?;
        let name = composed(&self.predicate);
        let Predicates { predicates } = understood(defined)?;
        let before = predicates.into_iter().find(|one| one.predicate == name);
        let before = before.unwrap_or_default();
        let or_before =
            |given: &Option<String>, before: &String| composed(given.as_ref().unwrap_or(before));
        let is_many = self.many || (!self.one && before.cardinality == "many");
        let object_type = self
            .object_type
            .as_deref()
            .or(before.object_type.as_deref());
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
                description: Brief::new(or_before(&self.description, &before.description))?,
                object_type: ObjectType::ALL.into_iter().find(is_type),
                unit: Brief::new(or_before(&self.unit, &before.unit))?,
                policy: self.policy(&before),
            })
        };
        let definition = definition().map_err(|refusal: InputRefusal| refused(&refusal))?;
        if let Some((obstacle, remedy)) = median_obstacle(&definition) {
            return Err(CommandFailure::Refused(format!(
                "a median cannot be combined with {obstacle}: give {remedy}, or --aggregate none"
            )));
        }
        let body = RecordBody::Opaque(Box::new(definition.into_opaque()));
        send(client, RecordKind::Predicate, body, &key, console)?;
        if self.many && before.cardinality != "many" && !console.is_json {
            tell(
                "With many values, a value counts again if `stemedb assert`, a write-only key or \
                 an earlier release had replaced it. Its source can remove it with `stemedb record \
                 value remove`, and --one undoes the change.",
            );
        }
        Ok(())
    }

    /// Builds the policy from the given flags, and takes all other fields from `before`.
    fn policy(&self, before: &PredicateShape) -> PredicatePolicy {
        let lens = self.lens.as_deref().or(before.lens.as_deref());
        let compare = self.compare.as_deref().or(before.compare.as_deref());
        let tolerance = self.tolerance.as_deref().or(before.tolerance.as_deref());
        let aggregate = self.aggregate.as_deref().or(before.aggregate.as_deref());
        // Exact comparison and a tolerance exclude each other, so the newly given one wins.
        let exact = self
            .tolerance
            .as_deref()
            .and_then(Tolerance::from_word)
            .is_none()
            && compare == Some("exact");
        let tolerance = tolerance.and_then(Tolerance::from_word);
        PredicatePolicy {
            lens: lens.and_then(Lens::from_word),
            comparison: ValueComparison {
                exact,
                tolerance: tolerance.filter(|_| !exact),
            },
            takes_median: aggregate == Some("median"),
        }
    }
}

/// Sends a GET request to `path`. With `curator`, the node returns only the records that apply to
/// the subjects which that agent curates.
pub(super) fn get_for_curator(
    client: &NodeClient,
    path: &str,
    terms: &[(&str, String)],
    curator: Option<AgentId>,
) -> Result<Value, CommandFailure> {
    let mut named = terms.to_vec();
    named.extend(curator.map(|curator| ("curator", curator.to_string())));
    Ok(client.get(path, &named)?.taken()?)
}

/// If a definition asks for a median that could never apply, returns the conflicting setting and
/// the flag that fixes it.
fn median_obstacle(definition: &PredicateDefinition) -> Option<(&'static str, &'static str)> {
    let PredicatePolicy {
        lens, takes_median, ..
    } = definition.policy;
    if !takes_median {
        None
    } else if definition.cardinality == Cardinality::Many {
        Some(("many values", "--one"))
    } else if (definition.object_type).is_some_and(|one| one != ObjectType::Number) {
        Some(("values that are not numbers", "--type Number"))
    } else if lens.is_some_and(|lens| lens.rule != Rule::Evidence) {
        Some(("a lens other than evidence", "--lens evidence"))
    } else {
        None
    }
}

fn lens(word: &str) -> Result<String, &'static str> {
    let picks_winner = Lens::from_word(word).is_some_and(|lens| lens.rule.picks_winner());
    let taken = (picks_winner || word == "default").then(|| word.to_owned());
    taken.ok_or("expected a lens that picks a winner, like recency or consensus, or `default`")
}

fn tolerance(word: &str) -> Result<String, &'static str> {
    let taken = (Tolerance::from_word(word).is_some() || word == "none").then(|| word.to_owned());
    taken.ok_or("expected a positive number, a percentage like 0.5%, or `none`")
}

fn list(
    client: &NodeClient,
    prefix: Option<&str>,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let terms = Vec::from_iter(prefix.map(|prefix| ("prefix", composed(prefix))));
    let answer = client.get("/v1/predicates", &terms)?.taken()?;
    if console.is_json {
        return Ok(console.json(&answer)?);
    }
    let Predicates { predicates } = understood(answer)?;
    if predicates.is_empty() {
        return Ok(console.line("No curator has defined a predicate yet.")?);
    }
    let mut table = console.table(&[
        "Predicate",
        "Values",
        "Type",
        "Unit",
        "Meaning",
        "Resolved by",
    ]);
    for one in &predicates {
        let policy = [
            ("lens", one.lens.as_deref()),
            ("compare", one.compare.as_deref()),
            ("tolerance", one.tolerance.as_deref()),
            ("aggregate", one.aggregate.as_deref()),
        ];
        let policy = policy
            .iter()
            .filter_map(|(name, word)| Some(format!("{name} {}", (*word)?)));
        table.add_row([
            one.predicate.as_str(),
            &one.cardinality,
            one.object_type.as_deref().unwrap_or_default(),
            &one.unit,
            &one.description,
            &policy.collect::<Vec<_>>().join(", "),
        ]);
    }
    Ok(console.line(table.trim_fmt())?)
}
