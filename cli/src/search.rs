//! `stemedb search`: finds claims by words or by a range of values.

use crate::arguments::time_flags;
use crate::client::NodeClient;
use crate::client::record_name::complete_ids;
use crate::client::typed::understood;
use crate::failure::CommandFailure;
use crate::output::console::{CommandConsole, TextTone};
use crate::output::text::{harmless, parse_moment};
use crate::query::ComparisonTerms;
use crate::query::decided::placed;
use crate::query::tables::{ShowOptions, alignment, warn_of_loss};
use crate::signing::key_folder::KeyFolder;
use api::answer::{Answer, Claim, SearchAnswer, SearchHit};
use comfy_table::Cell;
use model::Timestamp;
use node::text_input::composed;
use std::path::Path;

/// Which claims are meant.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ClaimTerms {
    /// Only on this subject
    #[arg(long, value_name = "SUBJECT", conflicts_with = "prefix")]
    pub subject: Option<String>,
    /// Only on subjects with this prefix
    #[arg(long)]
    pub prefix: Option<String>,
    /// Only with this predicate
    #[arg(long)]
    pub predicate: Option<String>,
    /// Only claims of this agent
    #[arg(long, value_name = "AGENT_ID")]
    pub agent: Option<String>,
    /// Only claims that cite this source
    #[arg(long, value_name = "ID")]
    pub source: Option<String>,
    /// The smallest value: a number, or a day like 2026-07-14
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    pub min: Option<String>,
    /// The largest value
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    pub max: Option<String>,
    /// Only claims accepted since this time
    #[arg(long, value_name = "TIME", value_parser = parse_moment)]
    pub since: Option<Timestamp>,
}

impl ClaimTerms {
    pub(crate) fn parameters(&self, words: &[String]) -> Vec<(&'static str, String)> {
        let [subject, prefix, predicate] = [&self.subject, &self.prefix, &self.predicate]
            .map(|text| text.as_deref().map(composed));
        let named = [
            ("q", Some(words.join(" ")).filter(|words| !words.is_empty())),
            ("subject", subject),
            ("prefix", prefix),
            ("predicate", predicate),
            ("agent", self.agent.clone()),
            ("source", self.source.clone()),
            ("min", self.min.clone()),
            ("max", self.max.clone()),
            ("since", self.since.map(|since| since.ms().to_string())),
        ];
        let given = named.into_iter();
        given
            .filter_map(|(name, value)| Some((name, value?)))
            .collect()
    }
}

/// Finds claims by their words.
#[derive(Clone, Debug, clap::Args)]
pub struct SearchCommand {
    /// Words of subject, predicate, value, notes or source, in any order; without any, the latest
    /// claims
    pub words: Vec<String>,
    /// Which claims.
    #[command(flatten)]
    pub claims: ClaimTerms,
    /// How to resolve conflicts, as in `query`
    #[arg(long)]
    pub lens: Option<String>,
    /// Which values agree.
    #[command(flatten)]
    pub comparison: ComparisonTerms,
    /// As known at this time, or at the `as_of` of another answer
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_stamp_parameter)]
    pub as_of: Option<String>,
    /// The maximum number of questions, up to 100 [default: 10]
    #[arg(long, value_name = "NUMBER")]
    pub limit: Option<String>,
    /// Continues after the previous page
    #[arg(long)]
    pub cursor: Option<String>,
}

impl SearchCommand {
    /// Searches and prints.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses the search or does not answer.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let mut parameters = self.claims.parameters(&self.words);
        complete_ids(client, &mut parameters)?;
        parameters.extend(self.comparison.parameters());
        let others = [
            ("lens", &self.lens),
            ("as_of", &self.as_of),
            ("limit", &self.limit),
            ("cursor", &self.cursor),
        ];
        let given = others.into_iter();
        parameters.extend(given.filter_map(|(name, value)| Some((name, value.clone()?))));
        let answer = client.get_with_names("/v1/search", &parameters)?.taken()?;
        if console.is_json {
            return Ok(console.json(&answer)?);
        }
        let SearchAnswer { result, meta } = understood(answer)?;
        warn_of_loss(console, meta.may_be_incomplete)?;
        if result.hits.is_empty() {
            console.line("There are no claims like that.")?;
        } else {
            let names = KeyFolder::new(keys, true).names();
            let mut show = ShowOptions::new(console, names);
            (show.sources, show.agents) = (meta.sources, meta.agents);
            show_hits(&result.hits, &mut show)?;
        }
        if let Some(cursor) = meta.cursor {
            let hint = format!("There is more: --cursor {cursor}");
            console.line(console.paint(TextTone::Dim, &hint))?;
        }
        Ok(())
    }
}

/// A row a question, with the value that won. The matching claim stands beside it if that is
/// another one.
fn show_hits(hits: &[SearchHit], show: &mut ShowOptions<'_, '_>) -> std::io::Result<()> {
    let header = ["Subject", "Predicate", "Value", "Who", "When", "Found"];
    let mut table = show.console.table(&header);
    let mut has_other = false;
    for hit in hits {
        let (subject, predicate) = hit.answer.question();
        let claims = claims(&hit.answer);
        let Some(first) = claims.first() else {
            continue;
        };
        let found = claims.iter().find(|claim| claim.id == hit.claim);
        let found = found.filter(|found| show.value(&found.object) != show.value(&first.object));
        has_other |= found.is_some();
        table.add_row([
            Cell::new(harmless(subject)),
            Cell::new(harmless(predicate)),
            Cell::new(show.value(&first.object)).set_alignment(alignment(&first.object)),
            Cell::new(show.who(first)),
            Cell::new(show.when(first)),
            Cell::new(found.map_or_else(String::new, |found| {
                let stance = stance(&hit.answer, found).map(|stance| format!(", {stance}"));
                let stance = stance.unwrap_or_default();
                format!(
                    "{} ({}){stance}",
                    show.value(&found.object),
                    show.who(found)
                )
            })),
        ]);
    }
    crate::query::tables::show_column(&mut table, "Found", has_other);
    show.console.line(table.trim_fmt())?;
    if !hits.iter().any(|hit| hit.all_words) {
        let hint = "No claim has all of these words.";
        show.console.line(show.console.paint(TextTone::Dim, hint))?;
    }
    Ok(())
}

/// Whether a claim supports what holds or opposes it, if the lens decides.
fn stance(answer: &Answer, claim: &Claim) -> Option<&'static str> {
    let placed = placed(answer.decided()?).find(|(other, _)| other.id == claim.id);
    placed.map(|(_, place)| place.stance())
}

/// The claims of an answer, the one that counts most first.
fn claims(answer: &Answer) -> Vec<&Claim> {
    match answer {
        Answer::Decision(decided) => placed(decided).map(|(claim, _)| claim).collect(),
        Answer::Layers(layered) => {
            let of_tiers = layered.tiers.iter().map(|tier| &tier.winner);
            layered.winner.iter().chain(of_tiers).collect()
        }
        Answer::Conflict(contested) => {
            let values = contested.conflict.values.iter();
            values.flat_map(|value| &value.claims).collect()
        }
        Answer::Candidates(all) => all.candidates.iter().collect(),
        Answer::Constraints(ruled) => ruled
            .constraints
            .iter()
            .flat_map(|row| &row.claims)
            .collect(),
    }
}
