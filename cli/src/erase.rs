//! `stemedb record erase`: erases a record, or all that is said about a subject, and waits until no
//! file holds anything of it.

use super::client::NodeClient;
use super::console::CommandConsole;
use super::failure::CommandFailure;
use super::restore::time;
use super::text::{counted, grouped, harmless};
use super::write::record_id;
use comfy_table::{Cell, CellAlignment};
use model::RecordId;
use serde_json::{Value, json};
use std::time::Duration;

/// How long it waits before it asks for the progress again; half as long again each time.
const PAUSE_MIN: Duration = Duration::from_millis(200);
/// The longest of these pauses.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// What only the first answer counts: later ones find less.
const FOUND: [&str; 5] = ["records", "kinds", "predicates", "ids", "learned_records"];
/// What `--backups` does not reach.
const NOT_REWRITTEN: &str = "not rewritten: backups of a cluster that this one was restored from, \
                             and lost records that only backups still have";

/// Removes the body of a record for ever, or of all records about a subject.
#[derive(Clone, Debug, clap::Args)]
pub struct EraseCommand {
    /// The id of the record
    #[arg(value_name = "ID", value_parser = record_id, required_unless_present = "subject")]
    pub id: Option<RecordId>,
    /// Erases all claims, votes, retractions, gold standards and aliases about this subject.
    /// Without --yes, shows what they are
    #[arg(long, value_name = "SUBJECT", conflicts_with_all = ["id", "no_wait"])]
    pub subject: Option<String>,
    /// Only shows what would be erased, even with --yes
    #[arg(long, conflicts_with = "id")]
    pub dry_run: bool,
    /// Confirms the erasure, which cannot be undone
    #[arg(long)]
    pub yes: bool,
    /// Returns once it is decided. Nodes that are down erase the record when they return
    #[arg(long)]
    pub no_wait: bool,
    /// Makes every node rewrite its backups without the record; otherwise they keep it until they
    /// expire
    #[arg(long)]
    pub backups: bool,
}

impl EraseCommand {
    /// Erases, through the admin listener.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] for a record without `--yes`; [`CommandFailure`] if the node
    /// refuses or does not answer.
    pub fn run(
        &self,
        client: &NodeClient,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let is_preview = self.subject.is_some() && (self.dry_run || !self.yes);
        let (path, name, mut order) = match (&self.subject, self.id) {
            (Some(subject), _) => (
                "/v1/admin/erase/subject",
                harmless(subject),
                json!({"subject": subject, "dry_run": is_preview}),
            ),
            (None, Some(id)) if self.yes => (
                "/v1/admin/erase",
                id.to_string(),
                json!({"id": id.to_string()}),
            ),
            (None, _) => {
                let why =
                    "an erased record never comes back, on any node: add --yes if you mean it";
                return Err(CommandFailure::Usage(why.to_owned()));
            }
        };
        // A node of an earlier release knows `id` alone.
        if let Some(order) = order.as_object_mut().filter(|_| self.backups) {
            order.insert("backups".to_owned(), true.into());
        }
        let order = order.to_string();
        let ask = || client.post_and_wait(path, order.as_bytes())?.taken();
        let answer = match is_preview || self.no_wait {
            true => ask()?,
            false => until_done(ask, console)?,
        };
        match (json, is_preview) {
            (true, _) => console.json(&answer)?,
            (false, true) => show_preview(&name, &answer, console)?,
            (false, false) => self.show(&name, &answer, console)?,
        }
        Ok(())
    }

    fn show(
        &self,
        name: &str,
        answer: &Value,
        console: &mut CommandConsole<'_>,
    ) -> std::io::Result<()> {
        let status = status(answer).replace('_', " ");
        match number(answer, "records") {
            Some(records) => {
                let records = counted(records, "record");
                console.line(format_args!("{name}  {status}: {records}"))?;
            }
            None => console.line(format_args!("{name}  {status}"))?,
        }
        if let Some(learned @ 1..) = number(answer, "learned_records") {
            console.line(format_args!(
                "{} of learned models held what no other claim says, and went too: run `stemedb \
                 learn` again",
                counted(learned, "record")
            ))?;
        }
        for line in remarks(answer).into_iter().chain(left_at(answer)) {
            console.line(line)?;
        }
        match number(answer, "in_backups_until_ms") {
            Some(until_ms) => console.line(format_args!(
                "backups may hold it until {}; to rewrite them now, add --backups",
                time(until_ms.next_multiple_of(60_000))
            )),
            None if self.backups && left_at(answer).is_empty() => {
                console.line("the backups of all nodes are rewritten without what was erased")?;
                console.line(NOT_REWRITTEN)
            }
            None => Ok(()),
        }
    }
}

/// Asks until nothing is left anywhere. Returns the last answer, with what the first one found.
fn until_done(
    ask: impl Fn() -> Result<Value, CommandFailure>,
    console: &CommandConsole<'_>,
) -> Result<Value, CommandFailure> {
    let bar = console.progress.then(indicatif::ProgressBar::new_spinner);
    let first = ask()?;
    let mut answer = first.clone();
    let mut reported = Vec::new();
    let mut pause = PAUSE_MIN;
    let mut records_before = u64::MAX;
    loop {
        let mut left = left_at(&answer);
        if left.is_empty() && status(&answer) != "under_way" {
            break;
        }
        if let Some(records @ 1..) = number(&answer, "records") {
            // As long as it gets on, no node is in the way.
            if records < std::mem::replace(&mut records_before, records) {
                left.clear();
                pause = PAUSE_MIN;
            }
            left.push(format!("{} to go", counted(records, "record")));
        }
        if left != reported {
            match &bar {
                Some(bar) => bar.set_message(left.join("; ")),
                // Purging takes a moment on every node: that is no news.
                None if pause < PAUSE_MAX && nodes(&answer, "still_at").is_none() => left.clear(),
                None => left.iter().for_each(|line| console.note(line)),
            }
            reported = left;
        }
        bar.iter().for_each(indicatif::ProgressBar::tick);
        std::thread::park_timeout(pause);
        pause = PAUSE_MAX.min(pause * 3 / 2);
        answer = ask()?;
    }
    bar.iter()
        .for_each(indicatif::ProgressBar::finish_and_clear);
    if let Some(last) = answer.as_object_mut() {
        let found = FOUND
            .iter()
            .filter_map(|name| Some((*name, first.get(name)?)));
        last.extend(found.map(|(name, value)| (name.to_owned(), value.clone())));
        if status(&first) != "already_erased" {
            last.insert("status".to_owned(), "erased".into());
        }
    }
    Ok(answer)
}

fn show_preview(
    name: &str,
    answer: &Value,
    console: &mut CommandConsole<'_>,
) -> std::io::Result<()> {
    let records = number(answer, "records").unwrap_or(0);
    console.line(format_args!("{name}: {}", counted(records, "record")))?;
    for (field, title) in [("kinds", "Kind"), ("predicates", "Predicate")] {
        let counts = answer.get(field).and_then(Value::as_object);
        let Some(counts) = counts.filter(|counts| !counts.is_empty()) else {
            continue;
        };
        let mut table = console.table(&[title, "Records"]);
        for (name, count) in counts {
            let count = Cell::new(grouped(count.as_u64().unwrap_or(0)));
            table.add_row([
                Cell::new(harmless(name)),
                count.set_alignment(CellAlignment::Right),
            ]);
        }
        console.line(table.trim_fmt())?;
    }
    if let Some(learned @ 1..) = number(answer, "learned_records") {
        let learned = counted(learned, "record");
        console.line(format_args!("{learned} of learned models would go too"))?;
    }
    for line in remarks(answer) {
        console.line(line)?;
    }
    console.line(
        "Subjects below it stay, and so do sources and other claims that mention it: `stemedb \
         search` finds them.",
    )?;
    console.line("Nothing was erased. To erase these records for ever, use --yes.")
}

/// Where a record may still be, a line each for nodes, their files and their backups.
fn left_at(answer: &Value) -> Vec<String> {
    let places = [
        ("still_at", "on"),
        ("in_files_of", "in the files of"),
        ("in_backups_of", "in the backups of"),
    ];
    let lines = places.into_iter().filter_map(|(field, place)| {
        Some(format!("it may still be {place} {}", nodes(answer, field)?))
    });
    lines.collect()
}

/// What no waiting changes.
fn remarks(answer: &Value) -> Vec<String> {
    let earlier = nodes(answer, "not_purged_at").map(|nodes| {
        format!(
            "an earlier release keeps words of it in the index and the audit of {nodes}: upgrade, \
             then erase again"
        )
    });
    let unreadable = nodes(answer, "unreadable")
        .map(|ids| format!("damaged records may be about it; erase them by id: {ids}"));
    earlier.into_iter().chain(unreadable).collect()
}

/// A list of names in an answer, unless it is empty.
fn nodes(answer: &Value, field: &str) -> Option<String> {
    let names = answer.get(field)?.as_array()?.iter();
    let names: Vec<_> = names.filter_map(Value::as_str).map(harmless).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

fn status(answer: &Value) -> &str {
    let status = answer.get("status").and_then(Value::as_str);
    status.unwrap_or("erased")
}

fn number(answer: &Value, field: &str) -> Option<u64> {
    answer.get(field)?.as_u64()
}
