//! `stemedb show trace`: the origin and the history of a claim; and `record verify --bundle`, which
//! checks such an answer without a node.
//!
//! A trace is its own proof: every record in it is there as it was signed. It cannot prove that it
//! is complete, or which agents are curators.

use super::client::NodeClient;
use super::console::{CommandConsole, TextTone};
use super::failure::CommandFailure;
use super::receipt;
use super::record_name::RecordName;
use super::text::{date, harmless, short};
use model::{Home, Record, RecordBody, RecordId, acceptance};
use node::serve::VerifyReport;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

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
    /// Asks the node, and shows or writes what it says.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node does not know the record or does not answer;
    /// [`CommandFailure::Refused`] if a proof does not hold.
    pub fn run(
        &self,
        client: &NodeClient,
        json: bool,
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
        if json {
            return Ok(console.json(&trace)?);
        }
        let bundle = TraceReply::read(&trace);
        show(&trace, console)?;
        match bundle.problems.as_slice() {
            [] => Ok(console.line(console.paint(
                TextTone::Good,
                &format!("{} signatures hold", bundle.signatures),
            ))?),
            problems => Err(CommandFailure::Refused(format!(
                "the node's proofs do not hold: {}",
                problems.join("; ")
            ))),
        }
    }
}

fn show(trace: &Value, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let list = |field| {
        trace
            .get(field)
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default()
    };
    console.line(line(trace.get("record")))?;
    for parent in list("ancestry") {
        console.line(format_args!("  follows {}", line(Some(&parent))))?;
    }
    if let Some(beyond) = trace.get("beyond_id").and_then(Value::as_str) {
        let word = trace
            .get("beyond")
            .and_then(Value::as_str)
            .unwrap_or_default();
        console.line(format_args!("  follows {} ({word})", short(beyond)))?;
    }
    for (name, says) in [("source", "withdrawn by"), ("epoch", "superseded by")] {
        let Some(named) = trace.get(name).filter(|named| !named.is_null()) else {
            continue;
        };
        let id = named.get("id").and_then(Value::as_str).unwrap_or_default();
        let record = named.get("record").filter(|record| !record.is_null());
        console.line(format_args!(
            "  {name}  {}",
            record.map_or_else(|| short(id), |record| line(Some(record)))
        ))?;
        judgements(named.get("judgements"), says, console)?;
    }
    judgements(trace.get("retractions"), "retracted by", console)?;
    let votes = list("votes");
    let in_all = trace
        .get("votes_in_all")
        .and_then(Value::as_u64)
        .unwrap_or_default();
    if !votes.is_empty() {
        console.line(format_args!(
            "  the votes of {in_all} count; the newest {}:",
            votes.len()
        ))?;
    }
    for vote in votes {
        let weight = vote
            .pointer("/envelope/weight")
            .map(ToString::to_string)
            .unwrap_or_default();
        console.line(format_args!("    {weight}  {}", line(Some(&vote))))?;
    }
    Ok(())
}

fn judgements(
    judged: Option<&Value>,
    says: &str,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    for judged in judged.and_then(Value::as_array).into_iter().flatten() {
        let counts = judged.get("counts").and_then(Value::as_bool) == Some(true);
        let note = if counts {
            ""
        } else {
            ", which does not count: neither an author nor a curator signed it"
        };
        let text = format!("  {says} {}{note}", line(Some(judged)));
        console.line(console.paint(
            if counts {
                TextTone::Warning
            } else {
                TextTone::Dim
            },
            &text,
        ))?;
    }
    Ok(())
}

/// One record in one line.
fn line(signed: Option<&Value>) -> String {
    let text = |pointer| {
        signed
            .and_then(|signed| signed.pointer(pointer))
            .and_then(Value::as_str)
            .map(harmless)
    };
    let value = signed.and_then(|signed| signed.pointer("/envelope/object/value"));
    let value = value.map(|value| value.as_str().map_or_else(|| value.to_string(), harmless));
    let words = [
        text("/envelope/kind"),
        text("/envelope/subject"),
        text("/envelope/predicate"),
        value,
    ];
    let others = [
        text("/envelope/title"),
        text("/envelope/name"),
        text("/envelope/reason"),
    ];
    let words: Vec<_> = words
        .into_iter()
        .chain(others)
        .flatten()
        .filter(|word| !word.is_empty())
        .collect();
    let time = signed
        .and_then(|signed| signed.pointer("/envelope/timestamp"))
        .and_then(Value::as_u64);
    let time = time
        .and_then(model::Timestamp::from_ms)
        .map(date)
        .unwrap_or_default();
    let authors = signed
        .and_then(|signed| signed.pointer("/envelope/authors"))
        .and_then(Value::as_array);
    let authors: Vec<_> = authors
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .map(short)
        .collect();
    let id = text("/id").map(|id| short(&id)).unwrap_or_default();
    format!(
        "{id}  {}, {time}, by {}",
        words.join(" "),
        authors.join(", ")
    )
}

/// Checks a trace in a file: every signature, every id, and that each record is what it is shown
/// as. Or a receipt, of which it also returns the nodes that signed it.
///
/// # Errors
///
/// [`CommandFailure::Failed`] if the file cannot be read or is neither.
pub(super) fn verify(path: &Path) -> Result<(VerifyReport, Vec<String>), CommandFailure> {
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
            "{} is no trace: `stemedb show trace ID --out FILE` makes one, and `assert \
             --receipt FILE` a receipt",
            path.display()
        )));
    }
    let TraceReply {
        records,
        signatures,
        problems,
    } = TraceReply::read(&trace);
    let report = VerifyReport {
        counts: vec![("records", records), ("signatures", signatures)],
        problems,
    };
    Ok((report, Vec::new()))
}

/// What was found of a trace.
#[derive(Debug, Default)]
struct TraceReply {
    records: u64,
    signatures: u64,
    problems: Vec<String>,
}

impl TraceReply {
    fn read(trace: &Value) -> Self {
        let mut bundle = Self::default();
        let Some(record) = bundle.record("record", trace.get("record")) else {
            return bundle;
        };
        let mut parent = parent_of(&record);
        let claim = record.body().assertion();
        for (number, entry) in list(trace.get("ancestry")).enumerate() {
            let name = format!("ancestry[{number}]");
            let Some(ancestor) = bundle.record(&name, Some(entry)) else {
                return bundle;
            };
            bundle.hold(
                parent == Some(ancestor.id()),
                &name,
                "is not what the claim before it follows",
            );
            parent = parent_of(&ancestor);
        }
        for (number, entry) in list(trace.get("votes")).enumerate() {
            let name = format!("votes[{number}]");
            let Some(vote) = bundle.record(&name, Some(entry)) else {
                continue;
            };
            let on_it = vote
                .body()
                .vote()
                .is_some_and(|vote| vote.target == record.id())
                && vote.home() == record.home();
            bundle.hold(on_it, &name, "is no vote on the claim");
        }
        bundle.judgements("retractions", trace.get("retractions"), |body| {
            retracts(body, record.id())
        });
        let named = [
            ("source", claim.and_then(|claim| claim.source_hash)),
            ("epoch", claim.and_then(|claim| claim.epoch)),
        ];
        for (name, id) in named {
            let entry = trace.get(name).filter(|entry| !entry.is_null());
            let entry_id = entry
                .and_then(|entry| entry.get("id"))
                .and_then(Value::as_str)
                .and_then(RecordId::from_hex);
            bundle.hold(entry_id == id, name, "is not the one that the claim names");
            let (Some(entry), Some(id)) = (entry, id) else {
                continue;
            };
            if let Some(signed) = entry.get("record").filter(|signed| !signed.is_null())
                && let Some(found) = bundle.record(name, Some(signed))
            {
                bundle.hold(
                    found.id() == id && found.home() == Home::GLOBAL,
                    name,
                    "is another record",
                );
            }
            bundle.judgements(name, entry.get("judgements"), |body| {
                retracts(body, id) || supersedes(body, id)
            });
        }
        bundle
    }

    fn judgements(
        &mut self,
        name: &str,
        entries: Option<&Value>,
        fits: impl Fn(&RecordBody) -> bool,
    ) {
        for entry in list(entries) {
            if let Some(judgement) = self.record(name, Some(entry)) {
                self.hold(
                    fits(judgement.body()),
                    name,
                    "holds a record that says nothing of it",
                );
            }
        }
    }

    /// The record as it was signed, if it holds.
    fn record(&mut self, name: &str, entry: Option<&Value>) -> Option<Record> {
        let envelope = entry
            .and_then(|entry| entry.get("envelope"))
            .map(ToString::to_string)
            .unwrap_or_default();
        let accepted =
            api::json::parse_envelope(envelope.as_bytes(), None).and_then(acceptance::accept);
        match accepted {
            Ok(record) => {
                self.records += 1;
                self.signatures += record.envelope().signatures().len() as u64;
                let id = entry
                    .and_then(|entry| entry.get("id"))
                    .and_then(Value::as_str);
                self.hold(
                    id == Some(&record.id().to_string()),
                    name,
                    "bears another id than its own",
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

fn list(array: Option<&Value>) -> impl Iterator<Item = &Value> {
    array.and_then(Value::as_array).into_iter().flatten()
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
