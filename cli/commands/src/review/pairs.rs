//! `stemedb review --pairs`: a curator decides whether two subjects are the same thing.

use super::ReviewCommand;
use super::judgement::now;
use super::prompt::{PairInput, ReviewPrompt};
use crate::alias::twins::{TwinSearch, value_text};
use api_types::answer::MergeState;
use matching::{JOINED_SCORE, ProposedAlias};
use merging::aliases::{AliasKind, AliasWriter, NamePair, NameRelation};
use merging::{SCORE_DOUBTFUL, SCORE_SURE};
use model::RecordId;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};

/// Maximum number of predicates shown for a pair, and of characters shown for a value.
const LINES_MAX: usize = 12;
const VALUE_CHARS_MAX: usize = 120;

/// The state of a running `review --pairs`.
pub(super) struct PairReview<'a> {
    pub(super) command: &'a ReviewCommand,
    pub(super) client: &'a NodeClient,
    pub(super) keys: &'a Path,
}

struct SignedVerdict {
    /// The pair's index in the list of doubtful pairs.
    place: usize,
    relation: NameRelation,
    records: Vec<RecordId>,
}

impl PairReview<'_> {
    /// Asks about the doubtful pairs, the likeliest first.
    pub(super) fn run(&self, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
        let search = TwinSearch {
            prefix: self.command.prefix.as_deref(),
            score_min: SCORE_DOUBTFUL,
            within_sources: self.command.within_sources,
            kind: AliasKind::Subject,
        };
        let mut matches = search.run(self.client, console)?;
        let listed = self.left_by_merge(&matches.rows);
        let is_listed =
            |from: &str, to: &str| listed.contains([from.to_owned(), to.to_owned()].as_slice());
        // A merge prefers the row of its earlier file, which then keeps its id.
        for ProposedAlias { from, to, .. } in &mut matches.rows {
            if is_listed(to, from) {
                std::mem::swap(from, to);
            }
        }
        // A plan may ask for a higher score than that of a sure pair.
        let is_sure = |it: &&ProposedAlias| it.score >= SCORE_SURE && !is_listed(&it.from, &it.to);
        let (sure, doubtful): (Vec<_>, Vec<_>) = matches.rows.iter().partition(is_sure);
        if console.is_json {
            return Ok(console.json(&json!({"pairs": doubtful, "sure": sure.len()}))?);
        }
        let mut prompt = ReviewPrompt::of_process();
        let count = self.command.count.map_or(usize::MAX, usize::from);
        let mut signed = Vec::<SignedVerdict>::new();
        let mut place = 0;
        while let Some(proposal) = doubtful.get(place).filter(|_| signed.len() < count) {
            let title = format!(
                "{} of {}, score {:.2}",
                place + 1,
                doubtful.len(),
                proposal.score
            );
            console.line(console.paint(TextTone::Strong, &title))?;
            self.show(proposal, &matches.columns, console)?;
            match prompt.ask_of_pair(console)? {
                PairInput::Judged(relation) => {
                    let pair = NamePair {
                        kind: AliasKind::Subject,
                        from: proposal.from.clone(),
                        to: proposal.to.clone(),
                    };
                    let records = self.writer()?.state(relation, &[&pair])?;
                    signed.push(SignedVerdict {
                        place,
                        relation,
                        records,
                    });
                    place += 1;
                }
                PairInput::Skip => place += 1,
                PairInput::Undo => {
                    if let Some(last) = signed.pop() {
                        self.writer()?.retract(&last.records)?;
                        place = last.place;
                    }
                }
                PairInput::Quit => break,
            }
        }
        let joined = signed
            .iter()
            .filter(|it| it.relation == NameRelation::Same)
            .count();
        let (refused, open) = (signed.len() - joined, doubtful.len() - signed.len());
        console.line(format_args!(
            "doubtful pairs: {joined} joined, {refused} refused, {open} open"
        ))?;
        if !sure.is_empty() {
            let within = if search.within_sources {
                " --within-sources"
            } else {
                ""
            };
            console.line(format_args!(
                "Skipped {}, which `stemedb alias propose{}{within} --accept-above \
                 {SCORE_SURE}` joins.",
                counted(sure.len() as u64, "sure pair"),
                self.command.part_flags()
            ))?;
        }
        Ok(())
    }

    /// The doubtful pairs of the merge to which `pairs` belong, if there is one.
    fn left_by_merge(&self, pairs: &[ProposedAlias]) -> BTreeSet<Vec<String>> {
        let scheme = pairs
            .first()
            .and_then(|it| it.to.split_inclusive("://").next());
        let Some(prefix) = self.command.prefix.as_deref().or(scheme) else {
            return BTreeSet::new();
        };
        // An earlier release, or a key for fewer subjects, gets no history.
        let reply = self
            .client
            .get("/v1/merges", &[("prefix", prefix.to_owned())]);
        let run = reply
            .ok()
            .and_then(|it| it.parsed::<MergeState>().ok()?.last_run);
        run.into_iter().flat_map(|it| it.pairs).collect()
    }

    /// Creates a writer with the current time, so that repeating an undone verdict gives a new
    /// record.
    fn writer(&self) -> Result<AliasWriter<'_>, CommandFailure> {
        let (key, time) = self.command.signing.key_and_time(self.keys, now())?;
        let client = self.client;
        Ok(AliasWriter { client, key, time })
    }

    /// Prints the values of both subjects side by side. Predicates that seem to be the same share a
    /// line.
    fn show(
        &self,
        proposal: &ProposedAlias,
        columns: &[ProposedAlias],
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let mut lines = BTreeMap::<String, [String; 2]>::new();
        for (side, subject) in [&proposal.from, &proposal.to].into_iter().enumerate() {
            // A subject sorts first among those that have it as a prefix, so the first page is
            // enough.
            let terms = [("prefix", subject.clone()), ("values", "true".to_owned())];
            let page = self.client.statements(&terms).next().transpose()?;
            let statements = page.into_iter().flat_map(|it| it.result.statements);
            for cell in (statements.filter(|it| it.subject == *subject)).flat_map(|it| it.cells) {
                let same = columns
                    .iter()
                    .find(|it| it.from == cell.predicate && it.score >= JOINED_SCORE);
                let name = format!(
                    "{} {}",
                    same.map_or(&cell.predicate, |it| &it.to),
                    cell.period
                );
                let line = lines.entry(name.trim_end().to_owned()).or_default();
                if let (Some(shown), Some(value)) = (line.get_mut(side), &cell.value) {
                    let separator = if shown.is_empty() { "" } else { "; " };
                    let all = format!("{shown}{separator}{} {}", value_text(value), cell.unit);
                    *shown = shortened(all.trim_end());
                }
            }
        }
        let mut lines = Vec::from_iter(lines);
        lines.sort_by_key(|(_, values)| values.iter().any(String::is_empty));
        let mut table = console.table(&["", &harmless(&proposal.from), &harmless(&proposal.to)]);
        for (name, [one, other]) in lines.iter().take(LINES_MAX) {
            table.add_row([name, one, other].map(|text| harmless(text)));
        }
        console.line(table.trim_fmt())?;
        if let Some(more @ 1..) = lines.len().checked_sub(LINES_MAX) {
            console.line(format_args!(" and {}", counted(more as u64, "more line")))?;
        }
        Ok(())
    }
}

fn shortened(text: &str) -> String {
    let mut letters = text.chars();
    let mut shown = String::from_iter(letters.by_ref().take(VALUE_CHARS_MAX));
    shown.extend(letters.next().map(|_| '…'));
    shown
}
