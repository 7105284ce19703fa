//! `stemedb gold import`: gold standards from a table.
//!
//! It signs only what the node lacks, so it can be stopped and repeated without harm.

use super::known::{ListedStatement, QuestionName, gold_by_question, rules_by_predicate};
use crate::import::ImportPrinter;
use api_types::answer::Receipt;
use importer::TableOptions;
use importer::bulk::{ErasedEnvelopes, count_stored, erased_among, read_claims, send_envelopes};
use importer::claim::UnsignedClaim;
use importer::report::RefusedLine;
use importer::units::UnitConverter;
use model::comparison::UNIT_META_KEY;
use model::erasure::TRIAL_TIME;
use model::lens::ClaimValue;
use model::record::{Brief, GoldStandard, Object, Predicate, Retraction, RetractionScope, Text};
use model::{InputRefusal, RecordBody, RecordId, RecordKind, RefusalCode};
use serde_json::json;
use signing::key_folder::NamedKey;
use signing::no_curator;
use signing::options::{SigningOptions, post_for_effect};
use signing::{refused, signed_line, sole_author};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::{CommandConsole, TextTone, tell};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless};

/// Maximum number of values in one import. They are held in memory, and every node stores them all.
const VALUES_MAX: u64 = 1_000_000;
/// Maximum number of questions with conflicting rows to print, and of line numbers for each.
const DIFFERING_SHOWN_MAX: usize = 20;

/// Arguments of `gold import`: a table of true values, and how to read it.
#[derive(Clone, Debug, clap::Args)]
pub struct ImportGold {
    /// A table (CSV, xlsx, ods, Parquet, JSON, Markdown); `-` reads the standard input
    #[arg(value_name = "TABLE")]
    pub file: PathBuf,
    /// Keeps the key's earlier gold standards on the questions that the table names
    #[arg(long)]
    pub add: bool,
    /// Stores erased subjects and gold standards again
    #[arg(long)]
    pub allow_erased: bool,
    /// Checks everything and shows what would change, but stores nothing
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

/// The gold standards that an import creates, keeps and replaces.
#[derive(Default)]
struct GoldChanges {
    created: Vec<GoldRow>,
    /// How many of `created` repeat a retracted record, and so do not count.
    retracted: u64,
    existing: u64,
    /// The number of values that are left out, since they or their subjects are erased.
    erased: u64,
    /// Earlier gold standards to retract, each with the number of a table line on the same
    /// question.
    replaced: Vec<(u64, RecordId)>,
    /// The questions of those.
    replacing: BTreeSet<QuestionName>,
    /// Single-valued questions to which the table gives several values, with their line numbers.
    differing: Vec<(QuestionName, BTreeSet<u64>)>,
}

impl ImportGold {
    pub(super) fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let (key, time) = self.signing.key_and_time(keys, console.now)?;
        let authors = sole_author(key.agent_id()).map_err(|why| refused(&why))?;
        let table = TableOptions {
            is_gold: true,
            ..self.table.clone()
        };
        let mut questions = BTreeMap::<QuestionName, Vec<GoldRow>>::new();
        let mut unread = Vec::new();
        let mut values = 0;
        let mut empty = 0;
        let mut units = UnitConverter::new(client);
        let printer = &mut ImportPrinter::new(console);
        let progress = printer.progress();
        let is_read = read_claims(client, &self.file, &table, &progress, printer, |row| {
            values += 1;
            if values > VALUES_MAX {
                let why = format!("more than {} values: split the table", grouped(VALUES_MAX));
                return Err(CommandFailure::Refused(why));
            }
            match row {
                Err(refusal) => unread.push(refusal),
                Ok((_, claim)) if claim.has_no_value() => empty += 1,
                Ok((line, mut claim)) => {
                    if !units.convert(&mut claim)? {
                        unread.push(unlike_unit(line, &claim));
                    }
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
        if !console.is_json {
            units
                .notes()
                .into_iter()
                .chain(units.undefined_notes())
                .for_each(tell);
        }
        // Store nothing if a row is invalid: an incomplete list would mark true claims as wrong.
        report_refusals(&unread, "nothing is stored", console)?;
        let erased = match self.allow_erased {
            true => ErasedEnvelopes::default(),
            false => erased_rows(client, &key, &questions)?,
        };
        let mut changes = self.changes(client, &key, questions, &erased)?;
        if self.signing.timestamp.is_some() {
            changes.retracted = count_retracted(client, &key, &changes)?;
        }
        let retraction = |target| {
            Ok::<_, InputRefusal>(RecordBody::from(Retraction {
                authors: authors.clone(),
                timestamp: time,
                target,
                scope: RetractionScope::Global,
                reason: Brief::new("replaced by a newer table of gold standards")?,
            }))
        };
        if let Some((_, first)) = changes.created.first().filter(|_| !self.dry_run) {
            require_curator(client, &key, first)?;
        }
        let created = changes.created.iter();
        let created = created.map(|(line, gold)| signed(*line, Ok(gold.clone().into()), &key));
        let refusals = send_envelopes(client, self.dry_run, created)?;
        report_refusals(&refusals, "nothing is replaced", console)?;
        let replaced = changes.replaced.iter();
        let replaced = replaced.map(|(line, id)| signed(*line, retraction(*id), &key));
        let refusals = send_envelopes(client, self.dry_run, replaced)?;
        report_refusals(
            &refusals,
            "the earlier gold standards for those lines stay in force",
            console,
        )?;
        empty += table.cell_counts().rows_without_value;
        self.show(&changes, (empty, &units), console)
    }

    /// How the table differs from the gold standards that the key has signed.
    fn changes(
        &self,
        client: &NodeClient,
        key: &NamedKey,
        questions: BTreeMap<QuestionName, Vec<GoldRow>>,
        erased: &ErasedEnvelopes,
    ) -> Result<GoldChanges, CommandFailure> {
        let rules = rules_by_predicate(client, Some(key.agent_id()))?;
        let mut known = gold_by_question(client, None)?;
        let mut changes = GoldChanges::default();
        let mut numbers = 0..;
        for (question, mut rows) in questions {
            let mut own = known.remove(&question).unwrap_or_default();
            own.retain(|gold| gold.authors == [key.agent_id()]);
            let states = |gold: &ListedStatement, row: &GoldRow| {
                gold.object.compared() == Some(value_of(row))
            };
            let is_known = |row: &GoldRow| own.iter().any(|gold| states(gold, row));
            let line = rows.first().map_or(0, |(line, _)| *line);
            let has_erased_subject = erased.subjects.contains(&question.0);
            // A gold standard that is stored was not erased, and leaving it out would retract it.
            let left_out = rows.extract_if(.., |row| {
                let is_erased = numbers
                    .next()
                    .is_some_and(|it| erased.numbers.contains(&it));
                (is_erased || has_erased_subject) && !is_known(row)
            });
            changes.erased += left_out.count() as u64;
            let rules = rules.get(&question.1).cloned().unwrap_or_default();
            let differs = |row: &GoldRow| {
                let first = rows.first().map(value_of);
                first.is_some_and(|first| !rules.comparison.agree(first, value_of(row)))
            };
            if !rules.many && rows.iter().any(differs) {
                let lines = rows.iter().map(|(line, _)| *line).collect();
                changes.differing.push((question.clone(), lines));
            }
            rows.sort_by(|one, other| value_of(one).cmp(&value_of(other)));
            rows.dedup_by(|one, other| value_of(one) == value_of(other));
            // For a single-valued predicate only the newest timestamp counts, so values that must
            // coexist are all signed again together.
            let anew = !rules.many && !self.add && !rows.iter().all(is_known);
            for gold in own.iter().filter(|_| !self.add && !has_erased_subject) {
                let is_stated = rows.iter().any(|row| states(gold, row));
                // Signing again with the same timestamp gives the same record, which must not be
                // retracted.
                let is_same = rows.iter().any(|(_, row)| row.timestamp == gold.timestamp);
                if !is_stated || (anew && !is_same) {
                    changes.replaced.push((line, gold.id));
                    changes.replacing.insert(question.clone());
                }
            }
            for row in rows {
                let is_signed = (own.iter())
                    .any(|gold| gold.timestamp == row.1.timestamp && states(gold, &row));
                if !is_signed && (anew || !is_known(&row)) {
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
        (empty, units): (u64, &UnitConverter),
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let created = changes.created.len() as u64 - changes.retracted;
        let replaced = changes.replaced.len() as u64;
        if console.is_json {
            let differing = changes.differing.iter().map(|((subject, predicate), lines)| {
                json!({"subject": subject, "predicate": predicate, "lines": lines})
            });
            return Ok(console.json(&units.add_to(json!({
                "created": created,
                "existing": changes.existing,
                "replaced": replaced,
                "empty": empty,
                "erased": changes.erased,
                "retracted": changes.retracted,
                "differing": differing.collect::<Vec<_>>(),
                "dry_run": self.dry_run,
            })))?);
        }
        let [created, existing, replaced] = [created, changes.existing, replaced].map(grouped);
        console.line(format_args!(
            "gold standards: {created} created, {existing} existing, {replaced} replaced"
        ))?;
        if empty > 0 {
            let rows = counted(empty, "row");
            console.line(format_args!("left out: {rows} without a value"))?;
        }
        if changes.erased > 0 {
            console.line(format_args!(
                "left out: {} about what an operator has erased; see --allow-erased",
                counted(changes.erased, "value")
            ))?;
        }
        if changes.retracted > 0 {
            console.line(format_args!(
                "left out: {} with a retraction; another --timestamp stores each again",
                counted(changes.retracted, "value")
            ))?;
        }
        for warning in differing_warnings(&changes.differing) {
            console.line(console.paint(TextTone::Warning, &warning))?;
        }
        let next = if self.dry_run {
            "This was a dry run: nothing is stored."
        } else {
            "`stemedb gold check` compares the claims with the gold standards, and `stemedb \
             learn` uses them."
        };
        Ok(console.line(console.paint(TextTone::Dim, next))?)
    }
}

/// Finds the erased subjects and gold standards. The rows are numbered in the order of `questions`.
fn erased_rows(
    client: &NodeClient,
    key: &NamedKey,
    questions: &BTreeMap<QuestionName, Vec<GoldRow>>,
) -> Result<ErasedEnvelopes, CommandFailure> {
    let all = (0..).zip(questions.values().flatten());
    let trials = all.map(|(number, (_, gold))| {
        let trial = GoldStandard {
            timestamp: TRIAL_TIME,
            ..gold.clone()
        };
        signed(number, Ok(trial.into()), key)
    });
    erased_among(client, trials)
}

/// Counts the new gold standards that are stored already. They were retracted, and sending them
/// again changes nothing. Fails if one of them is to replace another, since none would be left.
fn count_retracted(
    client: &NodeClient,
    key: &NamedKey,
    changes: &GoldChanges,
) -> Result<u64, CommandFailure> {
    let stored = |replaces: bool| {
        let rows = changes.created.iter().filter(|(_, gold)| {
            let question = (gold.subject.to_string(), gold.predicate.to_string());
            changes.replacing.contains(&question) == replaces
        });
        let rows = rows.map(|(line, gold)| signed(*line, Ok(gold.clone().into()), key));
        count_stored(client, rows)
    };
    match stored(true)? {
        0 => stored(false),
        count => Err(CommandFailure::Refused(format!(
            "nothing is stored: the table has {} that an import had signed with this time, and \
             that cannot count again; give another --timestamp, or none",
            counted(count, "value")
        ))),
    }
}

/// Builds warnings for the first few questions with conflicting rows, followed by advice.
fn differing_warnings(differing: &[(QuestionName, BTreeSet<u64>)]) -> Vec<String> {
    let shown = differing.iter().take(DIFFERING_SHOWN_MAX);
    let shown = shown.map(|((subject, predicate), lines)| {
        let noun = if lines.len() == 1 { "line" } else { "lines" };
        let more = if lines.len() > DIFFERING_SHOWN_MAX {
            ", …"
        } else {
            ""
        };
        let lines = lines.iter().take(DIFFERING_SHOWN_MAX).map(u64::to_string);
        let lines = lines.collect::<Vec<_>>().join(", ");
        let question = harmless(&format!("{subject} {predicate}"));
        format!("{noun} {lines}{more}: different values for {question}")
    });
    let advice = (!differing.is_empty()).then(|| {
        format!(
            "Several values count as true for {} that should have only one. Correct the table and \
             import it again, or define a list: `stemedb predicate set PREDICATE --many`.",
            counted(differing.len() as u64, "question")
        )
    });
    shown.chain(advice).collect()
}

/// Refuses a row whose unit cannot be converted. Gold standards carry no unit, so the number would
/// be misread.
fn unlike_unit(line: u64, claim: &UnsignedClaim) -> RefusedLine {
    let unit = claim.meta.pairs().find(|(key, _)| *key == UNIT_META_KEY);
    RefusedLine {
        line,
        code: RefusalCode::UnknownValue.as_str().to_owned(),
        field: UNIT_META_KEY.to_owned(),
        expected: "a unit that converts to the predicate's unit".to_owned(),
        found: unit.map(|(_, unit)| unit.to_owned()),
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

/// Checks that `key` is a curator's, by sending a probe record and retracting it. A client can
/// learn this only from a record's effect.
///
/// The probe is not a row of the table, because a retracted record stays retracted when it is sent
/// again. It uses a row's subject, which the access key may write. Its value is that row's id,
/// since erasing the row must leave no copy of the value.
fn require_curator(
    client: &NodeClient,
    key: &NamedKey,
    first: &GoldStandard,
) -> Result<(), CommandFailure> {
    let (row, _) = signed_line(first.clone().into(), key).map_err(|why| refused(&why))?;
    let probe = Predicate::new(GoldStandard::PROBE_PREDICATE).and_then(|predicate| {
        Ok(GoldStandard {
            predicate,
            object: Object::Text(Text::new(row.to_string())?),
            ..first.clone()
        })
    });
    let probe = probe.and_then(|probe| signed_line(probe.into(), key));
    let (id, envelope) = probe.map_err(|why| refused(&why))?;
    let receipt = post_for_effect(client, RecordKind::GoldStandard, &envelope, false)?;
    let retraction = Brief::new("it only tried the key of an import").map(|reason| Retraction {
        authors: first.authors.clone(),
        timestamp: first.timestamp,
        target: id,
        scope: RetractionScope::Global,
        reason,
    });
    let (_, envelope) = signed(0, retraction.map(RecordBody::from), key)?;
    post_for_effect(client, RecordKind::Retraction, &envelope, false)?;
    if understood::<Receipt>(receipt)?
        .effect
        .is_some_and(|effect| !effect.counts)
    {
        return Err(no_curator("nothing is imported", key));
    }
    Ok(())
}

/// Prints the refused lines, and fails if there are any.
fn report_refusals(
    refusals: &[RefusedLine],
    consequence: &str,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    for refusal in refusals {
        if console.is_json {
            console.json(&refusal.json())?;
        } else {
            console.line(refusal.text())?;
        }
    }
    let lines = BTreeSet::from_iter(refusals.iter().map(|it| it.line));
    let lines = match lines.len() {
        0 => return Ok(()),
        1 => "1 line was".to_owned(),
        count => format!("{} lines were", grouped(count as u64)),
    };
    Err(CommandFailure::Refused(format!(
        "{lines} refused, so {consequence}: correct the table and import it again"
    )))
}
