//! Reads the corrections that a database has ever had, in force or not, from its feed.
//!
//! Each reading makes the node scan its records, so it is only for entries that are not in force.

use api_types::answer::QueryAnswer;
use importer::bulk::erased_among;
use merging::aliases::AliasWriter;
use merging::aliases::{NamePair, made_by_merges};
use merging::past::{PastRecord, past_records};
use model::erasure::TRIAL_TIME;
use model::record::{GoldStandard, Object, Predicate, Subject};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use signing::{refused, signed_line, sole_author};
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::{ClientError, NodeClient};
use terminal::failure::CommandFailure;
use terminal::waiting::tell_of_wait;

/// Aliases or refusals. Each name maps to its partners, with the ids of the records.
#[derive(Debug, Default)]
pub(super) struct PastPairs(BTreeMap<String, Vec<(String, String)>>);

/// The aliases that a database has ever had. The corrections have a decision under the preferred
/// names of its question, and its records have those on which it was made.
pub(super) struct PastNames<'a> {
    pub(super) subjects: &'a PastPairs,
    pub(super) predicates: PastPairs,
}

#[derive(Deserialize)]
struct PastPair {
    from: String,
    to: String,
}

/// Reads the records that pass the feed's `filters` and have the fields of `Body`.
pub(super) fn records<Body: DeserializeOwned>(
    client: &NodeClient,
    filters: &[(&'static str, &str)],
) -> Result<Vec<PastRecord<Body>>, ClientError> {
    past_records(client, filters, || {
        tell_of_wait("the history of the corrections")
    })
}

impl PastPairs {
    pub(super) fn aliases(client: &NodeClient, prefix: &str) -> Result<Self, ClientError> {
        records(client, &[("kind", "alias"), ("prefix", prefix)]).map(Self::of)
    }

    pub(super) fn predicate_aliases(client: &NodeClient) -> Result<Self, ClientError> {
        records(client, &[("kind", "predicate_alias")]).map(Self::of)
    }

    pub(super) fn refusals(client: &NodeClient) -> Result<Self, ClientError> {
        // A feed with a prefix has no refusals.
        records(client, &[("kind", "distinct_subjects")]).map(Self::of)
    }

    /// Forgets the aliases that merges made, since those were nobody's corrections.
    pub(super) fn forget_matches(&mut self, client: &NodeClient) -> Result<(), ClientError> {
        let made = made_by_merges(client)?;
        for partners in self.0.values_mut() {
            partners.retain(|(_, id)| !made.contains(id));
        }
        Ok(())
    }

    /// Whether a record names both subjects, in either order.
    pub(super) fn has(&self, pair: &NamePair) -> bool {
        let partners = self.0.get(&pair.from);
        partners.is_some_and(|all| all.iter().any(|(name, _)| *name == pair.to))
    }

    /// The name, and all that a chain of pairs connects with it.
    fn connected<'a>(&'a self, name: &'a str) -> BTreeSet<&'a str> {
        let mut found = BTreeSet::new();
        let mut open = vec![name];
        while let Some(next) = open.pop() {
            if found.insert(next) {
                let partners = self.0.get(next).into_iter().flatten();
                open.extend(partners.map(|(name, _)| name.as_str()));
            }
        }
        found
    }

    fn of(found: Vec<PastRecord<PastPair>>) -> Self {
        let mut pairs = Self::default();
        for PastRecord { id, record } in found {
            for (one, other) in [(&record.from, &record.to), (&record.to, &record.from)] {
                let partners = pairs.0.entry(one.clone()).or_default();
                partners.push((other.clone(), id.clone()));
            }
        }
        pairs
    }
}

impl PastNames<'_> {
    /// Each subject and predicate by which a question has been known.
    pub(super) fn of<'a>(&'a self, subject: &'a str, predicate: &'a str) -> Vec<[&'a str; 2]> {
        let predicates = self.predicates.connected(predicate);
        let subjects = self.subjects.connected(subject).into_iter();
        let names = subjects.flat_map(|subject| predicates.iter().map(move |it| [subject, *it]));
        names.collect()
    }
}

/// Finds those of `subjects` that are erased, and have had no claim since. It asks by a dry run,
/// with a record about each.
pub(super) fn erased_subjects<'s>(
    writer: &AliasWriter<'_>,
    subjects: impl Iterator<Item = &'s String>,
) -> Result<BTreeSet<String>, CommandFailure> {
    let trial = |subject| {
        let trial = GoldStandard {
            authors: sole_author(writer.key.agent_id())?,
            timestamp: TRIAL_TIME,
            subject,
            predicate: Predicate::new(GoldStandard::PROBE_PREDICATE)?,
            object: Object::Boolean(true),
        };
        signed_line(trial.into(), &writer.key).map(|(_, line)| (0, line))
    };
    let subjects = BTreeSet::from_iter(subjects.filter_map(|it| Subject::new(it).ok()));
    let trials = (subjects.into_iter()).map(|it| trial(it).map_err(|why| refused(&why)));
    let mut erased = BTreeSet::new();
    for subject in erased_among(writer.client, trials)?.subjects {
        let terms = [
            ("subject", subject.as_str()),
            ("valid_at", "any"),
            ("limit", "1"),
        ];
        let terms = terms.map(|(name, value)| (name, value.to_owned()));
        let page: QueryAnswer = writer.client.get_in_turn("/v1/query", &terms)?.parsed()?;
        erased.extend(page.result.answers.is_empty().then_some(subject));
    }
    Ok(erased)
}
