//! Filtered exports: the selected claims, plus the records that decide whether they count.

use super::BROKEN_OFF;
use answers::record_name::{RecordName, whole_id};
use api_types::json::parse_envelope;
use host::text_input::composed;
use model::canonical::{canonical_bytes, id_of};
use model::{RecordId, RecordKind};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read, Write};
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;

/// Filters for an export. The selected claims come with their sources, epochs, editions, rules,
/// retractions and votes.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
pub(crate) struct ExportPart {
    /// Only records on subjects with this prefix
    #[arg(long)]
    prefix: Option<String>,
    /// Only claims with this predicate
    #[arg(long)]
    predicate: Option<String>,
    /// Only claims that cite this source; `stemedb show names sources` shows the ids
    #[arg(long, value_name = "ID", value_parser = id)]
    source: Option<String>,
    /// Only claims of this agent
    #[arg(long, value_name = "AGENT_ID", value_parser = id)]
    agent: Option<String>,
}

fn id(text: &str) -> Result<String, String> {
    RecordName::parse(text).map(|_| text.to_owned())
}

/// The fields of a record that export filters look at.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ExportedRecord {
    kind: String,
    prefix: String,
    subject: Option<String>,
    predicate: Option<String>,
    authors: Vec<String>,
    source_hash: Option<String>,
    epoch: Option<String>,
    target: Option<String>,
    supersedes: Vec<String>,
}

impl ExportPart {
    pub(crate) fn is_all(&self) -> bool {
        *self == Self::default()
    }

    /// Writes the selected records, and returns their number. Reads `envelopes` three times, since
    /// an edition or a retraction may precede its claims.
    pub(crate) fn copy<R: Read>(
        &self,
        client: &NodeClient,
        envelopes: impl Fn() -> Result<R, CommandFailure>,
        out: &mut dyn Write,
    ) -> Result<u64, CommandFailure> {
        let part = self.as_signed(client)?;
        let mut written = BTreeSet::new();
        let mut bases = BTreeSet::new();
        let mut authors = BTreeSet::new();
        let mut predicates = BTreeSet::new();
        for record in records(envelopes()?) {
            let (line, record) = record?;
            if part.has(&record) {
                bases.extend(record.source_hash.into_iter().chain(record.epoch));
                authors.extend(record.authors);
                predicates.extend(record.predicate);
                write_once(line.as_bytes(), &mut written, out)?;
            }
        }
        for record in records(envelopes()?) {
            let (line, record) = record?;
            let confirms = record.kind == RecordKind::Edition.as_str()
                && record.authors.iter().any(|it| authors.contains(it));
            let rules = record.kind == RecordKind::PredicateRule.as_str()
                && record.predicate.iter().any(|it| predicates.contains(it));
            if (confirms || rules) && part.meets_prefix_of(&record) {
                bases.extend(record.source_hash);
                write_once(line.as_bytes(), &mut written, out)?;
            }
        }
        for id in bases {
            let reply = client.get(&format!("/v1/records/{id}"), &[])?;
            if reply.is_success() {
                write_once(&reply.body, &mut written, out)?;
            } else if !matches!(reply.status, 404 | 410) {
                return Err(reply.refusal().into());
            }
        }
        for record in records(envelopes()?) {
            let (line, record) = record?;
            let judged = record.target.iter().chain(&record.supersedes);
            let mut judged = judged.filter_map(|id| RecordId::from_hex(id));
            if judged.any(|id| written.contains(&id)) {
                write_once(line.as_bytes(), &mut written, out)?;
            }
        }
        Ok(written.len() as u64)
    }

    /// Normalises the filters to match signed records: expands id prefixes, and converts text to
    /// NFC.
    fn as_signed(&self, client: &NodeClient) -> Result<Self, CommandFailure> {
        let whole = |kind, id: &Option<String>| {
            let id = id.as_deref().map(|id| whole_id(client, kind, id));
            id.transpose()
        };
        Ok(Self {
            prefix: self.prefix.as_deref().map(composed),
            predicate: self.predicate.as_deref().map(composed),
            source: whole("source", &self.source)?,
            agent: whole("agent", &self.agent)?,
        })
    }

    /// Whether the prefix of an edition or a rule overlaps the export's prefix.
    fn meets_prefix_of(&self, record: &ExportedRecord) -> bool {
        let prefix = self.prefix.as_deref().unwrap_or_default();
        prefix.starts_with(&record.prefix) || record.prefix.starts_with(prefix)
    }

    fn has(&self, record: &ExportedRecord) -> bool {
        let Some(subject) = &record.subject else {
            return false;
        };
        let is = |wanted: &Option<String>, found| wanted.is_none() || wanted == found;
        let begins = |prefix: &String| subject.starts_with(prefix);
        self.prefix.as_ref().is_none_or(begins)
            && is(&self.predicate, &record.predicate)
            && is(&self.source, &record.source_hash)
            && self
                .agent
                .iter()
                .all(|agent| record.authors.contains(agent))
    }
}

/// Yields each line of the export stream, with its parsed fields.
fn records(
    envelopes: impl Read,
) -> impl Iterator<Item = Result<(String, ExportedRecord), CommandFailure>> {
    BufReader::new(envelopes).lines().map(|line| {
        let line = line.map_err(|error| CommandFailure::of(BROKEN_OFF, &error))?;
        let record = serde_json::from_str(&line);
        let record = record.map_err(|error| CommandFailure::of(BROKEN_OFF, &error))?;
        Ok((line, record))
    })
}

fn write_once(
    envelope: &[u8],
    written: &mut BTreeSet<RecordId>,
    out: &mut dyn Write,
) -> Result<(), CommandFailure> {
    let parsed = parse_envelope(envelope, None);
    let parsed = parsed.map_err(|error| CommandFailure::of(BROKEN_OFF, &error))?;
    if written.insert(id_of(&canonical_bytes(parsed.body()))) {
        out.write_all(envelope)?;
        out.write_all(b"\n")?;
    }
    Ok(())
}
