//! `stemedb gold import`: gold standards from a table.
//!
//! It signs only what the node lacks, so it can be stopped and repeated without harm.

use super::known::{ListedStatement, QuestionName, gold_by_question, rules_by_predicate};
use crate::client::NodeClient;
use crate::console::{CommandConsole, TextTone};
use crate::decide::no_curator;
use crate::failure::CommandFailure;
use crate::import::TableOptions;
use crate::import::bulk::{read_claims, send_envelopes};
use crate::import::report::RefusedLine;
use crate::keys::NamedKey;
use crate::signing::{refused, signed_line, sole_author};
use crate::text::grouped;
use crate::write::{SigningOptions, post_for_effect};
use model::lens::ClaimValue;
use model::record::{Brief, GoldStandard, Retraction};
use model::{InputRefusal, RecordBody, RecordId, RecordKind};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The most values of one import: they are held in memory, and every node keeps them all.
const VALUES_MAX: u64 = 1_000_000;

/// A table of true values.
#[derive(Clone, Debug, clap::Args)]
pub struct ImportGold {
    /// A table (CSV, xlsx, ods, Parquet, JSON, Markdown); `-` reads the standard input
    #[arg(value_name = "TABLE")]
    pub file: PathBuf,
    /// Keeps the key's earlier gold standards on the questions that the table names
    #[arg(long)]
    pub add: bool,
    /// Checks everything and tells what would change. Stores nothing
    #[arg(long)]
    pub dry_run: bool,
    /// The signing key, which is a curator's, and the time.
    #[command(flatten)]
    pub signing: SigningOptions,
    /// The meaning of the table's columns.
    #[command(flatten)]
    pub table: TableOptions,
}

/// A gold standard, with the line of the table that states it.
type GoldRow = (u64, GoldStandard);

/// What an import changes.
#[derive(Default)]
struct GoldChanges {
    created: Vec<GoldRow>,
    existing: u64,
    /// Earlier gold standards, each with a line on its question.
    replaced: Vec<(u64, RecordId)>,
}

impl ImportGold {
    pub(super) fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.signing.key(keys)?;
        let time = self
            .signing
            .time(console.now)
            .map_err(|why| refused(&why))?;
        let authors = sole_author(key.agent_id()).map_err(|why| refused(&why))?;
        let table = TableOptions {
            is_gold: true,
            ..self.table.clone()
        };
        let mut questions = BTreeMap::<QuestionName, Vec<GoldRow>>::new();
        let mut unread = Vec::new();
        let mut values = 0;
        let is_read = read_claims(&self.file, &table, (json, &mut *console), |row| {
            values += 1;
            if values > VALUES_MAX {
                let why = format!("more than {} values: split the table", grouped(VALUES_MAX));
                return Err(CommandFailure::Refused(why));
            }
            match row {
                Err(refusal) => unread.push(refusal),
                Ok((_, claim)) if claim.has_no_value() => {}
                Ok((line, claim)) => {
                    let question = (
                        claim.subject.as_str().into(),
                        claim.predicate.as_str().into(),
                    );
                    let gold = GoldStandard {
                        authors: authors.clone(),
                        timestamp: time,
                        subject: claim.subject,
                        predicate: claim.predicate,
                        object: claim.object,
                    };
                    questions.entry(question).or_default().push((line, gold));
                }
            }
            Ok(())
        })?;
        if !is_read {
            return Ok(());
        }
        // A list without one of its values would make true claims wrong.
        report_refusals(&unread, "nothing is stored", json, console)?;
        let changes = self.changes(client, &key, questions)?;
        let retraction = |target| {
            Ok::<_, InputRefusal>(RecordBody::from(Retraction {
                authors: authors.clone(),
                timestamp: time,
                target,
                subject: None,
                reason: Brief::new("replaced by a newer table of gold standards")?,
            }))
        };
        if let Some((_, first)) = changes.created.first().filter(|_| !self.dry_run) {
            require_curator(client, &key, first)?;
        }
        let created = changes.created.iter();
        let created = created.map(|(line, gold)| signed(*line, Ok(gold.clone().into()), &key));
        let refusals = send_envelopes(client, self.dry_run, created)?;
        report_refusals(&refusals, "nothing is replaced", json, console)?;
        let replaced = changes.replaced.iter();
        let replaced = replaced.map(|(line, id)| signed(*line, retraction(*id), &key));
        let refusals = send_envelopes(client, self.dry_run, replaced)?;
        report_refusals(&refusals, "their earlier values stay", json, console)?;
        self.show(&changes, json, console)
    }

    /// How the table differs from the gold standards that the key has signed.
    fn changes(
        &self,
        client: &NodeClient,
        key: &NamedKey,
        questions: BTreeMap<QuestionName, Vec<GoldRow>>,
    ) -> Result<GoldChanges, CommandFailure> {
        let rules = rules_by_predicate(client)?;
        let mut known = gold_by_question(client)?;
        let mut changes = GoldChanges::default();
        for (question, mut rows) in questions {
            rows.sort_by(|one, other| value_of(one).cmp(&value_of(other)));
            rows.dedup_by(|one, other| value_of(one) == value_of(other));
            let mut own = known.remove(&question).unwrap_or_default();
            own.retain(|gold| gold.authors == [key.agent_id()]);
            let states =
                |gold: &ListedStatement, row: &GoldRow| gold.value() == Some(value_of(row));
            let is_known = |row: &GoldRow| own.iter().any(|gold| states(gold, row));
            // Of a predicate with one value only the newest moment decides, so values that are to
            // stand side by side are signed together.
            let many = rules.get(&question.1).is_some_and(|rules| rules.many);
            let anew = !many && !self.add && !rows.iter().all(is_known);
            let line = rows.first().map_or(0, |(line, _)| *line);
            for gold in own.iter().filter(|_| !self.add) {
                let is_stated = rows.iter().any(|row| states(gold, row));
                // Signed anew with the same time, it is the same record.
                let is_same = rows.iter().any(|(_, row)| row.timestamp == gold.timestamp);
                if !is_stated || (anew && !is_same) {
                    changes.replaced.push((line, gold.id));
                }
            }
            for row in rows {
                if anew || !is_known(&row) {
                    changes.created.push(row);
                } else {
                    changes.existing += 1;
                }
            }
        }
        Ok(changes)
    }

    fn show(
        &self,
        changes: &GoldChanges,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let created = changes.created.len() as u64;
        let replaced = changes.replaced.len() as u64;
        if json {
            return Ok(console.json(&json!({
                "created": created,
                "existing": changes.existing,
                "replaced": replaced,
                "dry_run": self.dry_run,
            }))?);
        }
        let [created, existing, replaced] = [created, changes.existing, replaced].map(grouped);
        console.line(format_args!(
            "gold standards: {created} created, {existing} existing, {replaced} replaced"
        ))?;
        let next = if self.dry_run {
            "This was a dry run: nothing is stored."
        } else {
            "`stemedb gold check` compares the claims with them, and `stemedb learn` uses them."
        };
        Ok(console.line(console.paint(TextTone::Dim, next))?)
    }
}

fn value_of((_, gold): &GoldRow) -> ClaimValue<'_> {
    ClaimValue::from(&gold.object)
}

fn signed(
    line: u64,
    body: Result<RecordBody, InputRefusal>,
    key: &NamedKey,
) -> Result<(u64, Vec<u8>), CommandFailure> {
    let signed = body.and_then(|body| signed_line(body, key));
    let (_, envelope) = signed.map_err(|refusal| refused(&refusal))?;
    Ok((line, envelope))
}

/// Sends one gold standard ahead of the others: only by its effect does a node tell a client
/// whether a key is a curator's.
fn require_curator(
    client: &NodeClient,
    key: &NamedKey,
    first: &GoldStandard,
) -> Result<(), CommandFailure> {
    let (id, envelope) = signed_line(first.clone().into(), key).map_err(|why| refused(&why))?;
    let receipt = post_for_effect(client, RecordKind::GoldStandard, &envelope, false)?;
    if receipt.pointer("/effect/counts") == Some(&Value::Bool(false)) {
        // It would decide its question as soon as the key becomes a curator's.
        let retraction = Brief::new("its import was refused").map(|reason| Retraction {
            authors: first.authors.clone(),
            timestamp: first.timestamp,
            target: id,
            subject: None,
            reason,
        });
        let (_, envelope) = signed(0, retraction.map(RecordBody::from), key)?;
        post_for_effect(client, RecordKind::Retraction, &envelope, false)?;
        return Err(no_curator("nothing is imported", key));
    }
    Ok(())
}

/// Prints the refused lines, and fails if there are any.
fn report_refusals(
    refusals: &[RefusedLine],
    consequence: &str,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    for refusal in refusals {
        if json {
            console.json(&refusal.json())?;
        } else {
            console.line(refusal.text())?;
        }
    }
    let lines = match refusals.len() {
        0 => return Ok(()),
        1 => "1 line was".to_owned(),
        count => format!("{} lines were", grouped(count as u64)),
    };
    Err(CommandFailure::Refused(format!(
        "{lines} refused, so {consequence}: correct the table and import it again"
    )))
}
