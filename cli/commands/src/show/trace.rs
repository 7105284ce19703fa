//! `stemedb show trace`, which shows the origin and history of a claim, and
//! `record verify --bundle`, which checks a saved trace offline.
//!
//! A trace can be verified on its own, because it contains every record exactly as signed. It
//! cannot prove that it is complete, or which agents are curators.

use crate::record::receipt;
use answers::record_name::RecordName;
use api_types::answer::{Judgement, SignedRecord, TraceShape};
use model::{Home, Record, RecordBody, RecordId, acceptance};
use node::serve::VerifyReport;
use serde::Deserialize as _;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{date, harmless, short};

/// Shows where a claim comes from and what became of it.
#[derive(Clone, Debug, clap::Args)]
pub struct TraceCommand {
    /// The id of the record
    #[arg(value_name = "ID", value_parser = RecordName::parse)]
    pub id: RecordName,
    /// Writes the signed records to this file, for `record verify --bundle`
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

impl TraceCommand {
    /// Fetches and prints the trace, and saves it if `--out` is given.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node does not know the record or does not respond;
    /// [`CommandFailure::Refused`] if the trace fails verification.
    pub fn run(
        &self,
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let trace = client
            .get(&format!("/v1/trace/{}", self.id.id(client)?), &[])?
            .taken()?;
        if let Some(path) = &self.out {
            let write =
                |error| CommandFailure::of(format!("cannot write {}", path.display()), &error);
            fs::write(path, format!("{trace:#}\n")).map_err(write)?;
        }
        if console.is_json {
            console.json(&trace)?;
        }
        let trace = understood(trace)?;
        let bundle = TraceCheck::of(&trace);
        if !console.is_json {
            show(&trace, console)?;
        }
        match bundle.problems.as_slice() {
            [] if console.is_json => Ok(()),
            [] => Ok(console.line(console.paint(
                TextTone::Good,
                &format!("{} signatures verify", bundle.signatures),
            ))?),
            problems => Err(CommandFailure::Refused(format!(
                "the node's proofs do not verify: {}",
                problems.join("; ")
            ))),
        }
    }
}

fn show(trace: &TraceShape, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    console.line(line(&trace.record))?;
    for parent in &trace.ancestry {
        console.line(format_args!("  follows {}", line(parent)))?;
    }
    if let Some(id) = &trace.beyond_id {
        console.line(format_args!("  follows {} ({})", short(id), trace.beyond))?;
    }
    for (name, named, says) in [
        ("source", &trace.source, "withdrawn by"),
        ("epoch", &trace.epoch, "superseded by"),
    ] {
        let Some(named) = named else { continue };
        let record = named.record.as_ref().map_or_else(|| short(&named.id), line);
        console.line(format_args!("  {name}  {record}"))?;
        judgements(&named.judgements, says, console)?;
    }
    judgements(&trace.retractions, "retracted by", console)?;
    if let Some(excluded) = &trace.excluded {
        let (reason, why) = (harmless(&excluded.reason), harmless(&excluded.explanation));
        let line = format!("  does not count ({reason}): {why}");
        console.line(console.paint(TextTone::Warning, &line))?;
    }
    if !trace.votes.is_empty() {
        console.line(format_args!(
            "  votes counted: {}; the newest {}:",
            trace.votes_in_all,
            trace.votes.len()
        ))?;
    }
    for vote in &trace.votes {
        let weight = vote
            .envelope
            .get("weight")
            .map(ToString::to_string)
            .unwrap_or_default();
        console.line(format_args!("    {weight}  {}", line(vote)))?;
    }
    Ok(())
}

fn judgements(
    judgements: &[Judgement],
    says: &str,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    for Judgement { counts, record } in judgements {
        let (tone, note) = match counts {
            true => (TextTone::Warning, ""),
            false => (
                TextTone::Dim,
                ", which does not count: it was undone, or its signer lacks the right",
            ),
        };
        console.line(console.paint(tone, &format!("  {says} {}{note}", line(record))))?;
    }
    Ok(())
}

/// Summarises a record of any kind in one line, including kinds from later releases.
fn line(SignedRecord { id, envelope, .. }: &SignedRecord) -> String {
    let text = |name: &str| envelope.get(name)?.as_str().map(harmless);
    let value = envelope.pointer("/object/value");
    let value = value.map(|value| value.as_str().map_or_else(|| value.to_string(), harmless));
    let question = ["kind", "subject", "predicate"].map(text);
    let others = ["title", "name", "reason"].map(text);
    let words = question.into_iter().chain([value]).chain(others).flatten();
    let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
    let time = envelope.get("timestamp").and_then(Value::as_u64);
    let time = time.and_then(model::Timestamp::from_ms).map(date);
    let authors = envelope.get("authors").and_then(Value::as_array);
    let authors = authors.into_iter().flatten().filter_map(Value::as_str);
    format!(
        "{}  {}, {}, by {}",
        short(&harmless(id)),
        words.join(" "),
        time.unwrap_or_default(),
        authors.map(short).collect::<Vec<_>>().join(", ")
    )
}

/// Verifies a saved trace or receipt. For a trace, it checks every signature, id and link between
/// records. For a receipt, it also returns the nodes that signed.
///
/// # Errors
///
/// [`CommandFailure::Failed`] if the file cannot be read, or is neither a trace nor a receipt.
pub(crate) fn verify(path: &Path) -> Result<(VerifyReport, Vec<String>), CommandFailure> {
    let unreadable = |error: &dyn std::error::Error| {
        CommandFailure::of(format!("cannot read {}", path.display()), error)
    };
    let text = fs::read(path).map_err(|error| unreadable(&error))?;
    let trace: Value = serde_json::from_slice(&text).map_err(|error| unreadable(&error))?;
    if receipt::is_one(&trace) {
        return Ok(receipt::verify(&trace));
    }
    if trace.get("record").is_none() {
        return Err(CommandFailure::Failed(format!(
            "{} is not a trace: `stemedb show trace ID --out FILE` makes one, and `assert \
             --receipt FILE` a receipt",
            path.display()
        )));
    }
    let trace = TraceShape::deserialize(trace).map_err(|error| unreadable(&error))?;
    let TraceCheck {
        records,
        signatures,
        problems,
    } = TraceCheck::of(&trace);
    let report = VerifyReport {
        counts: vec![("records", records), ("signatures", signatures)],
        problems,
    };
    Ok((report, Vec::new()))
}

/// The counts of records and signatures checked in a claim's trace, and the problems found.
#[derive(Debug, Default)]
struct TraceCheck {
    records: u64,
    signatures: u64,
    problems: Vec<String>,
}

impl TraceCheck {
    fn of(trace: &TraceShape) -> Self {
        let mut bundle = Self::default();
        let Some(record) = bundle.record("record", &trace.record) else {
            return bundle;
        };
        let mut parent = parent_of(&record);
        let claim = record.body().assertion();
        for (number, entry) in trace.ancestry.iter().enumerate() {
            let name = format!("ancestry[{number}]");
            let Some(ancestor) = bundle.record(&name, entry) else {
                return bundle;
            };
            bundle.hold(
                parent == Some(ancestor.id()),
                &name,
                "is not the parent of the claim before it",
            );
            parent = parent_of(&ancestor);
        }
        for (number, entry) in trace.votes.iter().enumerate() {
            let name = format!("votes[{number}]");
            let Some(vote) = bundle.record(&name, entry) else {
                continue;
            };
            let on_it = vote
                .body()
                .vote()
                .is_some_and(|vote| vote.target == record.id())
                && vote.home() == record.home();
            bundle.hold(on_it, &name, "is not a vote on the claim");
        }
        bundle.judgements("retractions", &trace.retractions, |body| {
            retracts(body, record.id())
        });
        let named = [
            (
                "source",
                &trace.source,
                claim.and_then(|claim| claim.source_hash),
            ),
            ("epoch", &trace.epoch, claim.and_then(|claim| claim.epoch)),
        ];
        for (name, entry, id) in named {
            let entry_id = entry
                .as_ref()
                .and_then(|entry| RecordId::from_hex(&entry.id));
            bundle.hold(entry_id == id, name, "is not the one that the claim names");
            let (Some(entry), Some(id)) = (entry, id) else {
                continue;
            };
            if let Some(signed) = &entry.record
                && let Some(found) = bundle.record(name, signed)
            {
                bundle.hold(
                    found.id() == id && found.home() == Home::GLOBAL,
                    name,
                    "is another record",
                );
            }
            bundle.judgements(name, &entry.judgements, |body| {
                retracts(body, id) || supersedes(body, id)
            });
        }
        bundle
    }

    fn judgements(
        &mut self,
        name: &str,
        entries: &[Judgement],
        fits: impl Fn(&RecordBody) -> bool,
    ) {
        for entry in entries {
            if let Some(judgement) = self.record(name, &entry.record) {
                self.hold(
                    fits(judgement.body()),
                    name,
                    "holds a record that does not refer to it",
                );
            }
        }
    }

    /// Verifies one record's signatures and id, and notes any problem. `None` if it is malformed or
    /// wrongly signed.
    fn record(&mut self, name: &str, entry: &SignedRecord) -> Option<Record> {
        let envelope = entry.envelope.to_string();
        let accepted =
            api_types::json::parse_envelope(envelope.as_bytes(), None).and_then(acceptance::accept);
        match accepted {
            Ok(record) => {
                self.records += 1;
                self.signatures += record.envelope().signatures().len() as u64;
                self.hold(
                    entry.id == record.id().to_string(),
                    name,
                    "has the wrong id",
                );
                Some(record)
            }
            Err(refusal) => {
                self.problems.push(format!("{name}: {refusal}"));
                None
            }
        }
    }

    fn hold(&mut self, holds: bool, name: &str, what: &str) {
        if !holds {
            self.problems.push(format!("{name} {what}"));
        }
    }
}

fn parent_of(record: &Record) -> Option<RecordId> {
    record
        .body()
        .assertion()
        .and_then(|claim| claim.parent_hash)
}

fn retracts(body: &RecordBody, id: RecordId) -> bool {
    matches!(body, RecordBody::Retraction(retraction) if retraction.target == id)
}

fn supersedes(body: &RecordBody, id: RecordId) -> bool {
    let succession = if let RecordBody::Epoch(epoch) = body {
        epoch.succession.as_ref()
    } else {
        None
    };
    succession.is_some_and(|succession| succession.epochs().contains(&id))
}
