//! `stemedb search`: finds claims by words, by meaning or by a range of values.

use answers::decided::placed;

use answers::record_name::complete_ids;
use answers::survey::counting;
use answers::tables::{ShowOptions, alignment, warn_of_loss};
use answers::{AliasTerms, ComparisonTerms, reply};
use api_types::answer::{Answer, Claim, SearchAnswer, SearchHit};
use comfy_table::Cell;
use host::text_input::composed;
use model::Timestamp;
use serde_json::Value;
use signing::key_folder::KeyFolder;
use std::path::Path;
use stemedb_client::typed::understood;
use stemedb_client::{EmbeddingService, MeaningSearch, NodeClient};
use terminal::console::{CommandConsole, TextTone, tell};
use terminal::embedding_flags::{EmbeddingFlags, SimilarityFlag, lacking_note, words_only};
use terminal::failure::CommandFailure;
use terminal::text::harmless;
use terminal::time_flags;

/// Flags that filter claims, shared by `search` and `show names`.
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
    /// Only claims signed by this source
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
    #[arg(long, value_name = "TIME", value_parser = time_flags::since)]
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
    /// Filters on the claims to search.
    #[command(flatten)]
    pub claims: ClaimTerms,
    /// The service with which the words are also searched by meaning.
    #[command(flatten)]
    pub embedding: EmbeddingFlags,
    /// How near in meaning a claim must be.
    #[command(flatten)]
    pub threshold: SimilarityFlag,
    /// How to resolve conflicts, as in `query`
    #[arg(long)]
    pub lens: Option<String>,
    /// Flags that control when two values count as equal.
    #[command(flatten)]
    pub comparison: ComparisonTerms,
    /// As known at this time, or at the `as_of` of another answer
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_stamp_parameter)]
    pub as_of: Option<String>,
    /// Only claims valid then: 2019, a time, `any` [default: `each`; with --json, now]
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_time_parameter)]
    pub valid_at: Option<String>,
    /// Whether aliases are followed.
    #[command(flatten)]
    pub aliases: AliasTerms,
    /// The maximum number of questions, up to 100 [default: 10]
    #[arg(long, value_name = "NUMBER")]
    pub limit: Option<String>,
    /// Continues after the previous page
    #[arg(long)]
    pub cursor: Option<String>,
}

impl SearchCommand {
    /// Runs the search and prints the hits.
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
        // Without `--valid-at`, scripts that use `--json` expect only claims that are valid now.
        let valid_at =
            (self.valid_at.clone()).or_else(|| (!console.is_json).then(|| "each".to_owned()));
        let others = [
            ("lens", &self.lens),
            ("as_of", &self.as_of),
            ("valid_at", &valid_at),
            ("limit", &self.limit),
            ("cursor", &self.cursor),
        ];
        let given = others.into_iter();
        parameters.extend(given.filter_map(|(name, value)| Some((name, value.clone()?))));
        parameters.extend(self.aliases.parameter());
        parameters.push(("statements", "true".to_owned()));
        let words = composed(&self.words.join(" "));
        let service = self
            .embedding
            .service()?
            .filter(|_| !words.trim().is_empty());
        let near = Vec::from_iter(parameters.iter().cloned().chain(self.threshold.parameter()));
        let answer = match service.map(|it| by_meaning(client, &it, &words, &near)) {
            Some(Ok(answer)) => answer,
            failed => {
                let answer = reply(client, "/v1/search", &parameters)?.taken()?;
                if let Some(Err(failure)) = failed {
                    tell(harmless(&words_only(&failure)));
                }
                answer
            }
        };
        if console.is_json {
            return Ok(console.json(&answer)?);
        }
        let SearchAnswer { result, meta } = understood(answer)?;
        let mut periods = result
            .hits
            .iter()
            .filter_map(|hit| hit.answer.period()?.validity());
        let has_periods = periods.any(|period| !period.contains(console.now.into()))
            || result.hits.iter().any(|hit| hit.present.is_some());
        warn_of_loss(console, meta.may_be_incomplete)?;
        if result.hits.is_empty() && meta.cursor.is_some() {
            console.line("The claims that match best no longer count.")?;
        } else if result.hits.is_empty() {
            console.line("No matching claims were found.")?;
        } else {
            let names = KeyFolder::new(keys, true).names();
            let mut show = ShowOptions::new(console, names);
            (show.sources, show.agents) = (meta.sources, meta.agents);
            show_hits(&result.hits, &mut show)?;
        }
        if has_periods {
            let hint = "Some of these values are not valid now; --valid-at chooses a period.";
            console.line(console.paint(TextTone::Dim, hint))?;
        }
        if !meta.guessed_words.is_empty() {
            let words = harmless(&meta.guessed_words.join(", "));
            let hint = format!("No claim has {words}: longer or similar words were used.");
            console.line(console.paint(TextTone::Dim, &hint))?;
        }
        if meta.index_behind {
            let hint = "The index is behind: the latest claims may be missing.";
            console.line(console.paint(TextTone::Dim, hint))?;
        }
        if let Some(cursor) = meta.cursor {
            let hint = format!("There is more: --cursor {cursor}");
            console.line(console.paint(TextTone::Dim, &hint))?;
        }
        Ok(())
    }
}

/// Searches by the words and their vector, and says if claims cannot be found in this way.
fn by_meaning(
    client: &NodeClient,
    service: &EmbeddingService,
    words: &str,
    parameters: &[(&str, String)],
) -> Result<Value, CommandFailure> {
    let meaning = MeaningSearch {
        model: service.model().clone(),
        vector: service.embed(&[words])?.pop().unwrap_or_default(),
    };
    let answer = client.search_by_meaning(&meaning, parameters)?.taken()?;
    let are_lacking = client.lacks_vectors(&meaning, parameters);
    if let Some(note) = lacking_note(are_lacking.map_err(CommandFailure::from)) {
        tell(harmless(&note));
    }
    Ok(answer)
}

/// Prints one row per question, with the winning value. If the matching claim has another value,
/// that is shown too.
fn show_hits(hits: &[SearchHit], show: &mut ShowOptions<'_, '_>) -> std::io::Result<()> {
    let header = ["Subject", "Predicate", "Value", "Who", "When", "Found"];
    let mut table = show.console.table(&header);
    let mut has_other = false;
    for hit in hits {
        let (subject, predicate) = hit.answer.question();
        let claims = counting(&hit.answer);
        let Some(first) = claims.first() else {
            continue;
        };
        let found = claims.iter().find(|claim| claim.id == hit.claim);
        let found = found.filter(|found| show.claimed(found) != show.claimed(first));
        has_other |= found.is_some();
        let value = match hit
            .answer
            .decided()
            .map_or(0, |it| it.held().skip(1).count())
        {
            0 => show.claimed(first),
            more => format!("{} and {more} more", show.claimed(first)),
        };
        table.add_row([
            Cell::new(harmless(subject)),
            Cell::new(harmless(predicate)),
            Cell::new(value).set_alignment(alignment(&first.object)),
            Cell::new(show.who(first)),
            Cell::new(show.when(first)),
            Cell::new(found.map_or_else(String::new, |found| {
                let stance = stance(&hit.answer, found).map(|stance| format!(", {stance}"));
                let stance = stance.unwrap_or_default();
                format!("{} ({}){stance}", show.claimed(found), show.who(found))
            })),
        ]);
    }
    answers::tables::show_column(&mut table, "Found", has_other);
    show.console.line(table.trim_fmt())?;
    if !hits.iter().any(|hit| hit.all_words) {
        let hint = "No claim has all of these words.";
        show.console.line(show.console.paint(TextTone::Dim, hint))?;
    }
    Ok(())
}

/// Whether a claim supports or opposes the winning value. `None` if the lens picks no winner.
fn stance(answer: &Answer, claim: &Claim) -> Option<&'static str> {
    let placed = placed(answer.decided()?).find(|(other, _)| other.id == claim.id);
    placed.map(|(_, place)| place.stance())
}
