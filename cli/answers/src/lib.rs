//! `stemedb query`, and the tables and rows in which other commands print answers, too.
//!
//! Parameters are passed to the node as typed, so that the node gets exactly the user's query and
//! reports any mistake in it.

#![expect(
    clippy::missing_errors_doc,
    reason = "callers only print an error, which names the next step"
)]

pub mod constraints;
pub mod contested;
pub mod decided;
pub mod labels;
pub(crate) mod pages;
pub mod record_name;
pub(crate) mod rows;
pub mod source_titles;
pub mod survey;
pub mod tables;
pub(crate) mod value_table;

pub use decided::{ClaimPlace, certainty, placed};
pub use pages::PageOptions;

use host::text_input::composed;
use model::lens::Lens;
use signing::key_folder::KeyFolder;
use std::path::Path;

use stemedb_client::typed::understood;
use stemedb_client::{NodeClient, NodeReply};
use tables::{ReadableAnswer, ShowOptions};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::time_flags;
use url::form_urlencoded;

/// A vector longer than this many bytes is sent in the request body instead of the URL.
const ADDRESS_BYTES_MAX: usize = 4096;

/// Options that control when two values count as equal.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ComparisonTerms {
    /// Only identical values agree: no spelling variants, no tolerance
    #[arg(long, conflicts_with = "tolerance")]
    pub exact: bool,
    /// Numbers this close agree: 0.5%, 2, `none` [default: by predicate]
    #[arg(long, value_name = "DISTANCE")]
    pub tolerance: Option<String>,
}

impl ComparisonTerms {
    /// Converts the flags for comparing values to the `compare` and `tolerance` query parameters.
    pub fn parameters(&self) -> impl Iterator<Item = (&'static str, String)> + use<> {
        let exact = self.exact.then(|| ("compare", "exact".to_owned()));
        let tolerance = self.tolerance.clone().map(|near| ("tolerance", near));
        exact.into_iter().chain(tolerance)
    }
}

/// Options that select questions and control how they are resolved.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ReadTerms {
    /// The subject, like geo://country/BO
    pub subject: Option<String>,
    /// The predicate, like capital
    pub predicate: Option<String>,
    /// All subjects with this prefix, instead of one subject
    #[arg(long, conflicts_with = "subject")]
    pub prefix: Option<String>,
    /// All subjects that end in these path segments, like tls/verify
    #[arg(long, value_name = "PATH", conflicts_with_all = ["subject", "vector", "visual_hash"])]
    pub tail: Option<String>,
    /// The predicate, if no subject is given
    #[arg(
        long = "predicate",
        value_name = "PREDICATE",
        conflicts_with = "predicate"
    )]
    pub any_predicate: Option<String>,
    /// Whether aliases are followed.
    #[command(flatten)]
    pub aliases: AliasTerms,
    /// Only claims signed by this source
    #[arg(long, value_name = "AGENT_ID")]
    pub agent: Option<String>,
    /// Only claims of this tier
    #[arg(long, value_name = "CLASS")]
    pub source_class: Option<String>,
    /// Only claims in this lifecycle stage
    #[arg(long)]
    pub lifecycle: Option<String>,
    /// Only claims of this epoch
    #[arg(long, value_name = "ID")]
    pub epoch: Option<String>,
    /// Only claims that cite this source
    #[arg(long, value_name = "ID")]
    pub source: Option<String>,
    /// Only claims with a similar vector: comma-separated numbers
    #[arg(
        long,
        value_name = "NUMBERS",
        allow_hyphen_values = true,
        conflicts_with = "visual_hash"
    )]
    pub vector: Option<String>,
    /// The model that made the vector
    #[arg(long, value_name = "NAME", requires = "vector")]
    pub model: Option<String>,
    /// The minimum cosine similarity, 0 to 1 [default: 0.9]
    #[arg(long, value_name = "COSINE", requires = "vector")]
    pub similarity: Option<String>,
    /// Only claims whose image has a similar hash
    #[arg(long, value_name = "HASH")]
    pub visual_hash: Option<String>,
    /// The maximum number of differing bits, 0 to 64 [default: 8]
    #[arg(long, value_name = "NUMBER", requires = "visual_hash")]
    pub bits: Option<String>,
    /// As known at this time, or at the `as_of` of another answer
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_stamp_parameter)]
    pub as_of: Option<String>,
    /// Only claims valid then: 2019, a time, `any`, `each`, `latest` [default: --as-of]
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_time_parameter)]
    pub valid_at: Option<String>,
    /// How fast claims lose weight: `class` (by tier), or like 90d
    #[arg(long, value_name = "DURATION", value_parser = time_flags::for_half_life)]
    pub half_life: Option<String>,
    /// Options that control when two values count as equal.
    #[command(flatten)]
    pub comparison: ComparisonTerms,
    /// How many copies must be read: one or all
    #[arg(long)]
    pub consistency: Option<String>,
    /// Refuses an answer that may be older than this, like 10s
    #[arg(long, value_name = "DURATION")]
    pub max_staleness: Option<String>,
    /// The maximum number of claims in each list, the strongest first
    #[arg(long, value_name = "NUMBER")]
    pub claims: Option<String>,
    /// Skips this many claims in each list
    #[arg(long, value_name = "NUMBER")]
    pub claims_from: Option<String>,
    /// The maximum number of questions
    #[arg(long, value_name = "NUMBER")]
    pub limit: Option<String>,
    /// Continues after the previous page
    #[arg(long)]
    pub cursor: Option<String>,
}

impl ReadTerms {
    /// Selects one question, with default options.
    pub fn on(subject: &str, predicate: &str) -> Self {
        Self {
            subject: Some(subject.to_owned()),
            predicate: Some(predicate.to_owned()),
            ..Self::default()
        }
    }

    pub(crate) fn parameters(&self) -> Vec<(&'static str, String)> {
        // Names are signed in NFC, but macOS input may be decomposed. Nodes normalise subjects.
        let [prefix, tail, predicate, any_predicate] = [
            &self.prefix,
            &self.tail,
            &self.predicate,
            &self.any_predicate,
        ]
        .map(|text| text.as_deref().map(composed));
        let named = [
            ("subject", &self.subject),
            ("predicate", &predicate),
            ("predicate", &any_predicate),
            ("prefix", &prefix),
            ("tail", &tail),
            ("agent", &self.agent),
            ("source_class", &self.source_class),
            ("lifecycle", &self.lifecycle),
            ("epoch", &self.epoch),
            ("source", &self.source),
            ("vector", &self.vector),
            ("model", &self.model),
            ("similarity", &self.similarity),
            ("visual_hash", &self.visual_hash),
            ("bits", &self.bits),
            ("as_of", &self.as_of),
            // Only with `as_of`: a plain query must work on older nodes during an upgrade.
            (
                "statements",
                &self.as_of.as_ref().map(|_| "true".to_owned()),
            ),
            ("valid_at", &self.valid_at),
            ("half_life", &self.half_life),
            ("consistency", &self.consistency),
            ("max_staleness", &self.max_staleness),
            ("claims", &self.claims),
            ("claims_from", &self.claims_from),
            ("limit", &self.limit),
            ("cursor", &self.cursor),
        ];
        let named = named
            .into_iter()
            .filter_map(|(name, value)| Some((name, value.clone()?)));
        let named = named.chain(self.comparison.parameters());
        named.chain(self.aliases.parameter()).collect()
    }
}

/// Options that control whether aliases of subjects and predicates are followed.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct AliasTerms {
    /// Ignores the aliases that curators have stated
    #[arg(long)]
    pub no_aliases: bool,
    /// Follows aliases, which is the default
    #[arg(long, hide = true, conflicts_with = "no_aliases")]
    pub aliases: bool,
}

impl AliasTerms {
    /// The query parameter that follows aliases; `None` with `--no-aliases`.
    pub fn parameter(&self) -> Option<(&'static str, String)> {
        (!self.no_aliases).then(|| ("aliases", "follow".to_owned()))
    }
}

/// Resolves claims by a lens.
#[derive(Clone, Debug, clap::Args)]
pub struct QueryCommand {
    /// The questions to resolve, and the query's options.
    #[command(flatten)]
    pub terms: ReadTerms,
    /// The lens name, passed to the node unchecked.
    #[arg(long)]
    #[arg(help = format!(
        "How to resolve conflicts: {} [default: the predicate's, else the cluster's]",
        Lens::CHOICES
    ))]
    pub lens: Option<String>,
    /// Pagination and output format.
    #[command(flatten)]
    pub pages: PageOptions,
}

impl QueryCommand {
    /// Sends the query and prints the answer.
    ///
    /// # Errors
    ///
    /// Returns a [`CommandFailure`] if the node rejects the query or does not respond.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let mut parameters = self.terms.parameters();
        parameters.extend(self.lens.clone().map(|lens| ("lens", lens)));
        self.pages
            .ask(client, "/v1/query", parameters, keys, console)
    }
}

/// A query under a lens that has a route of its own, such as `/v1/skeptic`.
#[derive(Clone, Debug, clap::Args)]
pub struct RouteQuery {
    /// The questions to resolve, and the query's options.
    #[command(flatten)]
    pub terms: ReadTerms,
    /// Pagination and output format.
    #[command(flatten)]
    pub pages: PageOptions,
}

impl RouteQuery {
    /// Sends the query to `path` and prints the answer.
    ///
    /// # Errors
    ///
    /// Returns a [`CommandFailure`] if the node rejects the query or does not respond.
    pub fn run(
        &self,
        client: &NodeClient,
        path: &str,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let parameters = self.terms.parameters();
        self.pages.ask(client, path, parameters, keys, console)
    }
}

/// Sends a query. If a vector would make the URL too long for a load balancer, the parameters are
/// posted to `/v1/query` instead, which accepts every lens.
pub fn reply(
    client: &NodeClient,
    path: &str,
    parameters: &[(&str, String)],
) -> Result<NodeReply, CommandFailure> {
    if parameters
        .iter()
        .any(|(name, value)| *name == "vector" && value.len() > ADDRESS_BYTES_MAX)
    {
        let lens = path
            .strip_prefix("/v1/")
            .filter(|lens| *lens != "query")
            .map(|lens| ("lens", lens));
        let named = parameters
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .chain(lens);
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(named)
            .finish();
        let reply = client.post(
            "/v1/query",
            &[],
            "application/x-www-form-urlencoded",
            form.as_bytes(),
        )?;
        return Ok(reply);
    }
    Ok(client.get_with_names(path, parameters)?)
}

/// Sends a query and prints the answer: unchanged with `--json`, otherwise as tables.
pub(crate) fn ask<A: ReadableAnswer>(
    client: &NodeClient,
    path: &str,
    parameters: &[(&str, String)],
    keys: &Path,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let mut answer = client.get_in_turn(path, parameters)?.taken()?;
    if console.is_json {
        return Ok(console.json(&answer)?);
    }
    source_titles::SourceTitles::default().complete(client, &mut answer)?;
    let answer: A = understood(answer)?;
    let names = KeyFolder::new(keys, true).names();
    Ok(answer.show(&mut ShowOptions::new(console, names))?)
}

#[cfg(test)]
mod tests;

#[cfg(test)]
#[path = "../../../api/types/samples.rs"]
mod samples;
