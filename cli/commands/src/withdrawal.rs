//! Counts what stops counting when `agent curator remove --withdraw` withdraws a curator's work.
//!
//! It compares what the node lists before and after the ruling, so it covers the subjects that the
//! user's access key may read.

use crate::withdrawn_links::{LinkedIdentities, WithdrawnLinks};
use api_types::answer::{
    AnswerChanges, ChangeCounts, DecisionList, Predicates, RuleList, TableMeta,
};
use merging::aliases::{NameRelation, listed};
use model::Stamp;
use std::collections::BTreeSet;
use std::time::Duration;
use stemedb_client::typed::get;
use stemedb_client::{NodeClient, retry};
use terminal::console::warn;
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped};

/// How often the node is asked whether it has applied the ruling, and the pause between requests.
const LOOKS_MAX: usize = 50;
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The most decisions that a node lists on one page.
const DECISIONS_PER_PAGE: usize = 1_000;

/// The ids of the curators' records in force at one time.
#[derive(Debug)]
pub(crate) struct CuratedWork {
    as_of: String,
    aliases: BTreeSet<String>,
    rules: BTreeSet<String>,
    definitions: BTreeSet<String>,
    /// The decisions, judgements and gold standards that decide a cell, or why they are unknown.
    decisions: Result<BTreeSet<String>, String>,
    /// The identities with several keys, or why they cannot be listed.
    identities: Result<LinkedIdentities, String>,
}

/// The counts of the work that a ruling has ended.
#[derive(Debug, Default, serde::Serialize)]
pub(crate) struct WithdrawnWork {
    aliases: u64,
    rules: u64,
    definitions: u64,
    /// `None` if the node could not count them, as for the next two fields.
    decisions: Option<u64>,
    keys: Option<WithdrawnLinks>,
    rows: Option<TableRows>,
    /// The answers that differ, as through decisions and retractions that have ended. Rows that
    /// only split when an alias ends are not among them.
    answers: ChangeCounts,
    /// False if a node was behind or down, so that the counts may be too low.
    complete: bool,
}

/// The number of rows in the whole table, before and after a ruling.
#[derive(Debug, serde::Serialize)]
struct TableRows {
    before: u64,
    after: u64,
}

impl CuratedWork {
    /// Fetches the records that are in force now.
    pub(crate) fn fetch(client: &NodeClient) -> Result<Self, CommandFailure> {
        let aliases = listed(client, NameRelation::Same)?.unwrap_or_default();
        let RuleList { rules } = get(client, "/v1/rules")?;
        let Predicates { predicates } = get(client, "/v1/predicates")?;
        Ok(Self {
            as_of: times(client)?.as_of,
            aliases: aliases.into_iter().map(|it| it.id).collect(),
            rules: rules.into_iter().map(|it| it.id).collect(),
            definitions: predicates.into_iter().map(|it| it.id).collect(),
            decisions: decisions(client).map_err(|why| why.to_string()),
            identities: LinkedIdentities::fetch(client),
        })
    }

    /// Counts what has ended since this was fetched, by a ruling that took effect at `ruled_at`.
    pub(crate) fn ended_by(
        &self,
        client: &NodeClient,
        ruled_at: Stamp,
    ) -> Result<WithdrawnWork, CommandFailure> {
        let is_applied = until_stable(client, ruled_at)?;
        let now = Self::fetch(client)?;
        let gone = |before: &BTreeSet<String>, now| before.difference(now).count() as u64;
        let decisions = both(&self.decisions, &now.decisions);
        let decisions = decisions.map(|(before, now)| before.difference(now).count() as u64);
        let keys = both(&self.identities, &now.identities);
        let keys = keys.map(|(before, now)| before.compared_with(now, client));
        let rows = TableRows::count(client, &self.as_of, &ruled_at.to_string());
        let mut withdrawn = WithdrawnWork {
            aliases: gone(&self.aliases, &now.aliases),
            rules: gone(&self.rules, &now.rules),
            definitions: gone(&self.definitions, &now.definitions),
            decisions: known("decisions that have ended", decisions),
            keys: known("key links that have ended", keys),
            rows: known("rows of the table", rows),
            answers: ChangeCounts::default(),
            complete: is_applied,
        };
        let mut cursor = None;
        loop {
            let mut terms = vec![("from", self.as_of.clone()), ("to", ruled_at.to_string())];
            terms.extend(cursor);
            let AnswerChanges { result, meta } = client.get("/v1/changes", &terms)?.parsed()?;
            withdrawn.answers += result.counts;
            withdrawn.answers += result.period_counts;
            withdrawn.complete &= !meta.may_be_incomplete;
            cursor = meta.cursor.map(|cursor| ("cursor", cursor));
            if cursor.is_none() {
                return Ok(withdrawn);
            }
        }
    }
}

impl TableRows {
    /// Has the node count the table as of two times.
    fn count(client: &NodeClient, before: &str, after: &str) -> Result<Self, CommandFailure> {
        let rows = |time: &str| client.count_rows(&[("as_of", time.to_owned())]);
        Ok(Self {
            before: rows(before)?.result.rows,
            after: rows(after)?.result.rows,
        })
    }
}

/// Pairs two lists, or says why one of them is unknown.
fn both<'l, T>(
    before: &'l Result<T, String>,
    now: &'l Result<T, String>,
) -> Result<(&'l T, &'l T), &'l String> {
    Ok((before.as_ref()?, now.as_ref()?))
}

/// Returns a count, or warns that the `things` are unknown.
fn known<T>(things: &str, count: Result<T, impl std::fmt::Display>) -> Option<T> {
    if let Err(why) = &count {
        warn(&format!("the {things} could not be counted: {why}"));
    }
    count.ok()
}

/// Fetches the ids of the decisions that decide a cell now.
fn decisions(client: &NodeClient) -> Result<BTreeSet<String>, CommandFailure> {
    let mut ids = BTreeSet::new();
    let mut cursor = None;
    loop {
        let mut terms = vec![("limit", DECISIONS_PER_PAGE.to_string())];
        terms.extend(cursor);
        let DecisionList { result, meta } =
            client.get_in_turn("/v1/decisions", &terms)?.parsed()?;
        ids.extend(result.decisions.into_iter().map(|it| it.decision.id));
        cursor = meta.cursor.map(|cursor| ("cursor", cursor));
        if cursor.is_none() {
            return Ok(ids);
        }
    }
}

impl std::fmt::Display for WithdrawnWork {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let aliases = match self.aliases {
            1 => "1 alias".to_owned(),
            count => format!("{} aliases", grouped(count)),
        };
        let rules = counted(self.rules, "rule");
        let definitions = counted(self.definitions, "definition");
        write!(f, "no longer in force: {aliases}, {rules}, {definitions}")?;
        if let Some(keys) = &self.keys {
            write!(f, ", {}", counted(keys.links, "key link"))?;
        }
        if let Some(decisions) = self.decisions {
            write!(f, ", {}", counted(decisions, "decision"))?;
        }
        if let Some(rows) = &self.rows {
            let (before, after) = (counted(rows.before, "row"), grouped(rows.after));
            write!(f, "\ntable: {before} before, {after} now")?;
        }
        let counts = [self.answers.changed, self.answers.new, self.answers.gone];
        let [changed, new, gone] = counts.map(grouped);
        let answers = format!("answers: {changed} changed, {new} new, {gone} gone");
        // The node compares both times under the same names, so it misses the rows that split.
        match (self.aliases > 0, counts == [0; 3]) {
            (true, true) => {}
            (true, false) => write!(f, "\n{answers}, besides the effects of the aliases")?,
            (false, _) => write!(f, "\n{answers}")?,
        }
        if let Some(keys) = self.keys.as_ref().filter(|it| !it.restored_by.is_empty()) {
            write!(
                f,
                "\nthe keys of sources have changed; to restore them, a curator (who \
                 adds --key NAME) runs:\n    {}",
                keys.restored_by.join("\n    ")
            )?;
        }
        match self.complete {
            true => Ok(()),
            false => write!(f, "\na node is behind or down, so there may be more"),
        }
    }
}

/// Waits a few seconds until `time` is stable, which shows that the node knows all rulings up to
/// it. Returns whether it is.
fn until_stable(client: &NodeClient, time: Stamp) -> Result<bool, CommandFailure> {
    for _ in 0..LOOKS_MAX {
        let stable_at = times(client)?.stable_at;
        if stable_at.and_then(|at| at.parse().ok()) >= Some(time) {
            return Ok(true);
        }
        retry::sleep(LOOK_EVERY);
    }
    Ok(false)
}

/// Fetches the node's present and stable times, by counting no rows.
fn times(client: &NodeClient) -> Result<TableMeta, CommandFailure> {
    Ok(client
        .count_rows(&[("subject", "agent://".to_owned())])?
        .meta)
}
