//! `stemedb alias propose`: reads the claims, and shows, saves or accepts likely aliases.

use super::twins::TwinSearch;
use super::{table, writer};
use matching::{ProposedAlias, SuspectSubject};
use merging::SCORE_SURE;
use merging::aliases::{AliasKind, NamePair, NameRelation};
use serde_json::json;
use signing::options::SigningOptions;
use std::io;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, TextTone, tell, warn};
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};

/// Maximum number of similar predicates, and of suspect subjects, listed after the proposals.
const NAMED_MAX: usize = 10;

/// Proposes aliases.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct ProposeAliases {
    /// Only subjects with this prefix
    #[arg(long)]
    pub prefix: Option<String>,
    /// Proposes aliases of predicates instead of subjects
    #[arg(long)]
    pub predicates: bool,
    /// Also matches subjects within one source, to find its duplicates
    #[arg(long, conflicts_with = "predicates")]
    pub within_sources: bool,
    /// The lowest score that is shown
    #[arg(long, value_name = "SCORE", default_value = "0.5", value_parser = score)]
    pub min_score: f64,
    /// Accepts all proposals with at least this score
    #[arg(long, value_name = "SCORE", value_parser = score)]
    pub accept_above: Option<f64>,
    /// Writes the proposals as CSV, to edit and pass to `alias import`
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// The signing key, which is a curator's, and the time.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl ProposeAliases {
    pub(super) fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let kind = AliasKind::of(self.predicates);
        let search = TwinSearch {
            prefix: self.prefix.as_deref(),
            score_min: self.min_score.min(self.accept_above.unwrap_or(1.0)),
            within_sources: self.within_sources,
            kind,
        };
        let matches = search.run(client, console)?;
        let proposals = match kind {
            AliasKind::Subject => &matches.rows,
            AliasKind::Predicate => &matches.columns,
        };
        if let Some(path) = &self.out {
            table::write(
                path,
                kind,
                proposals,
                self.accept_above.unwrap_or(SCORE_SURE),
            )
            .map_err(|why| CommandFailure::of(format!("cannot write {}", path.display()), &why))?;
        }
        let is_accepted =
            |it: &&ProposedAlias| self.accept_above.is_some_and(|min| it.score >= min);
        let accepted = proposals.iter().filter(is_accepted).map(|it| NamePair {
            kind,
            from: it.from.clone(),
            to: it.to.clone(),
        });
        let accepted: Vec<_> = accepted.collect();
        if !accepted.is_empty() {
            writer(client, &self.signing, keys, console)?.add(NameRelation::Same, &accepted)?;
        }
        let accepted = accepted.len();
        if console.is_json {
            return Ok(console.json(&json!({
                "kind": kind,
                "proposals": proposals,
                "accepted": accepted,
                "suspect_subjects": matches.suspects,
            }))?);
        }
        self.show(proposals, accepted, console)?;
        if kind == AliasKind::Subject {
            tell_of_columns(&matches.columns);
            warn_of_suspects(&matches.suspects);
        }
        Ok(())
    }

    fn show(
        &self,
        proposals: &[ProposedAlias],
        accepted: usize,
        console: &mut CommandConsole<'_>,
    ) -> io::Result<()> {
        if proposals.is_empty() {
            return console.line("No aliases to propose.");
        }
        let mut shown = console.table(&["Score", "From", "To", "Reason"]);
        for it in proposals {
            let score = format!("{:.2}", it.score);
            shown.add_row([&score, &it.from, &it.to, &it.reason].map(|text| harmless(text)));
        }
        console.line(shown.trim_fmt())?;
        console.line(format_args!(
            "aliases: {} proposed, {accepted} accepted",
            proposals.len()
        ))?;
        let next = match (accepted == proposals.len(), &self.out) {
            (true, _) => "`stemedb alias remove FROM TO` retracts an alias.",
            (false, Some(_)) => "Edit the column `accept`, then run `stemedb alias import FILE`.",
            (false, None) if self.predicates => {
                "Accept with `stemedb alias add`, --accept-above SCORE or --out FILE."
            }
            (false, None) => {
                "Accept with --accept-above SCORE or --out FILE; `stemedb review --pairs` asks \
                 about the doubtful pairs."
            }
        };
        console.line(console.paint(TextTone::Dim, next))
    }
}

fn tell_of_columns(columns: &[ProposedAlias]) {
    let named = columns.iter().take(NAMED_MAX);
    let mut named = Vec::from_iter(named.map(|it| harmless(&format!("{} = {}", it.from, it.to))));
    named.extend((columns.len() > NAMED_MAX).then(|| "…".to_owned()));
    if !named.is_empty() {
        tell(format_args!(
            "Some predicates seem to be the same ({}): --predicates proposes them.",
            named.join(", ")
        ));
    }
}

pub(crate) fn warn_of_suspects(suspects: &[SuspectSubject]) {
    for SuspectSubject { subject, reason } in suspects.iter().take(NAMED_MAX) {
        warn(&harmless(&format!(
            "{subject} may name different things: {reason}"
        )));
    }
    if let Some(more @ 1..) = suspects.len().checked_sub(NAMED_MAX) {
        warn(&format!(
            "{} may name different things: --json lists all",
            counted(more as u64, "more subject")
        ));
    }
}

fn score(text: &str) -> Result<f64, String> {
    let score = text.parse().ok().filter(|it| (0.0..=1.0).contains(it));
    score.ok_or_else(|| "expected a number from 0 to 1".to_owned())
}
