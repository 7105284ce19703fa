//! `stemedb alias propose`: reads the claims, and shows, saves or accepts likely aliases.

use super::matcher::{self, NamedThing, ProposedAlias, StatedValue};
use super::store::{AliasKind, NamePair, listed};
use super::{table, writer};
use api_types::answer::{CellValue, StatementList};
use serde_json::json;
use signing::options::SigningOptions;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, TextTone, tell};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// The most names that are compared,
const NAMES_MAX: usize = 1_000_000;
/// the most values of each,
const VALUES_MAX: usize = 256;
/// and the longest chain of aliases that is followed.
const CHAIN_MAX: usize = 32;
/// From this score on, a saved proposal is marked as accepted.
const SCORE_SURE: f64 = 0.8;

/// Proposes aliases.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct ProposeAliases {
    /// Only subjects that begin with this
    #[arg(long)]
    pub prefix: Option<String>,
    /// Proposes aliases of predicates instead of subjects
    #[arg(long)]
    pub predicates: bool,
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
        let score_min = self.min_score.min(self.accept_above.unwrap_or(1.0));
        let proposals = matcher::propose(&self.things(client, kind)?, score_min);
        if let Some(path) = &self.out {
            table::write(
                path,
                kind,
                &proposals,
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
            writer(client, &self.signing, keys, console)?.add(&accepted)?;
        }
        let accepted = accepted.len();
        if console.is_json {
            let all = json!({"kind": kind, "proposals": proposals, "accepted": accepted});
            return Ok(console.json(&all)?);
        }
        if proposals.is_empty() {
            return Ok(console.line("No aliases to propose.")?);
        }
        let mut shown = console.table(&["Score", "From", "To", "Reason"]);
        for it in &proposals {
            let score = format!("{:.2}", it.score);
            shown.add_row([&score, &it.from, &it.to, &it.reason].map(|text| harmless(text)));
        }
        console.line(shown.trim_fmt())?;
        console.line(format_args!(
            "aliases: {} proposed, {accepted} accepted",
            proposals.len()
        ))?;
        let next = match (accepted == proposals.len(), &self.out) {
            (true, _) => "`stemedb alias remove FROM TO` takes one back.",
            (false, Some(_)) => "Edit the column `accept`, then run `stemedb alias import FILE`.",
            (false, None) => "Accept with `stemedb alias add`, --accept-above SCORE or --out FILE.",
        };
        Ok(console.line(console.paint(TextTone::Dim, next))?)
    }

    /// The subjects or predicates in use. Names that aliases join already are one thing.
    fn things(
        &self,
        client: &NodeClient,
        kind: AliasKind,
    ) -> Result<Vec<NamedThing>, CommandFailure> {
        let known = listed(client)?.unwrap_or_default().into_iter();
        let known: BTreeMap<_, _> = known
            .map(|it| ((it.pair.kind, it.pair.from), it.pair.to))
            .collect();
        let preferred = |kind, name: &String| {
            let next = |name: &String| known.get(&(kind, name.clone())).cloned();
            let chain: Vec<_> = std::iter::successors(Some(name.clone()), next)
                .take(CHAIN_MAX)
                .collect();
            // Of a cycle, the least name stands for all.
            let end = match chain.len() {
                CHAIN_MAX => chain.iter().skip(CHAIN_MAX / 2).min(),
                _ => chain.last(),
            };
            end.unwrap_or(name).clone()
        };
        let mut things = BTreeMap::<String, NamedThing>::new();
        let mut sources = BTreeMap::new();
        let mut properties = BTreeMap::new();
        let mut parameters = vec![("values", "true".to_owned())];
        parameters.extend(self.prefix.clone().map(|prefix| ("prefix", prefix)));
        for page in client.statements(&parameters) {
            let StatementList { result, meta } = page?;
            for gap in meta.gaps {
                tell(format_args!("{}: {}", gap.explanation, gap.count));
            }
            for statement in result.statements {
                let subject = preferred(AliasKind::Subject, &statement.subject);
                let source = statement.source_hash.unwrap_or(statement.author);
                let source = numbered(&mut sources, source);
                for cell in statement.cells {
                    let Some(value) = cell.value.and_then(stated_value) else {
                        continue;
                    };
                    let predicate = preferred(AliasKind::Predicate, &cell.predicate);
                    let (name, other) = match kind {
                        AliasKind::Subject => (subject.clone(), predicate),
                        AliasKind::Predicate => (predicate, subject.clone()),
                    };
                    let thing = things.entry(name).or_default();
                    thing.sources.insert(source);
                    if thing.values.len() < VALUES_MAX {
                        let property = (other, cell.valid_from, cell.valid_to);
                        let property = numbered(&mut properties, property);
                        thing.values.entry(property).or_insert(value);
                    }
                }
            }
            if things.len() > NAMES_MAX {
                let why = format!("more than {NAMES_MAX} names: narrow them with --prefix");
                return Err(CommandFailure::Refused(why));
            }
        }
        let named = things
            .into_iter()
            .map(|(name, thing)| NamedThing { name, ..thing });
        Ok(named.collect())
    }
}

fn stated_value(value: CellValue) -> Option<StatedValue> {
    match value {
        CellValue::Text(text) => Some(StatedValue::Text(text.to_lowercase())),
        CellValue::Number(number) => Some(StatedValue::Number(number.get())),
        CellValue::Boolean(truth) => Some(StatedValue::Text(truth.to_string())),
        CellValue::List(_) => None,
    }
}

fn numbered<T: Ord>(numbers: &mut BTreeMap<T, usize>, item: T) -> usize {
    let next = numbers.len();
    *numbers.entry(item).or_insert(next)
}

fn score(text: &str) -> Result<f64, String> {
    let score = text.parse().ok().filter(|it| (0.0..=1.0).contains(it));
    score.ok_or_else(|| "expected a number from 0 to 1".to_owned())
}
