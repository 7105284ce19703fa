//! Counts what stops counting when `agent curator remove --withdraw` withdraws a curator's work.
//!
//! It compares what the node lists before and after the ruling, so it covers the subjects that the
//! user's access key may read.

use crate::alias::store::{NameRelation, listed};
use api_types::answer::{AnswerChanges, ChangeCounts, Predicates, RuleList, TableMeta};
use model::Stamp;
use std::collections::BTreeSet;
use std::time::Duration;
use stemedb_client::typed::get;
use stemedb_client::{NodeClient, retry};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped};

/// How often the node is asked whether it has applied the ruling, and the pause between requests.
const LOOKS_MAX: usize = 50;
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The ids of the curators' records in force at one time.
#[derive(Debug)]
pub(crate) struct CuratedWork {
    as_of: String,
    aliases: BTreeSet<String>,
    rules: BTreeSet<String>,
    definitions: BTreeSet<String>,
}

/// The counts of the work that a ruling has ended.
#[derive(Debug, Default, serde::Serialize)]
pub(crate) struct WithdrawnWork {
    aliases: u64,
    rules: u64,
    definitions: u64,
    /// The answers that differ, as through decisions and retractions that have ended.
    answers: ChangeCounts,
    /// False if a node was behind or down, so that the counts may be too low.
    complete: bool,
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
        let mut withdrawn = WithdrawnWork {
            aliases: gone(&self.aliases, &now.aliases),
            rules: gone(&self.rules, &now.rules),
            definitions: gone(&self.definitions, &now.definitions),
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

impl std::fmt::Display for WithdrawnWork {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let aliases = match self.aliases {
            1 => "1 alias".to_owned(),
            count => format!("{} aliases", grouped(count)),
        };
        let rules = counted(self.rules, "rule");
        let definitions = counted(self.definitions, "definition");
        writeln!(f, "no longer in force: {aliases}, {rules}, {definitions}")?;
        let [changed, new, gone] =
            [self.answers.changed, self.answers.new, self.answers.gone].map(grouped);
        write!(f, "answers: {changed} changed, {new} new, {gone} gone")?;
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
