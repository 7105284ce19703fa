//! `stemedb record erase`: erases a record, a subject, a prefix or an import, and waits until the
//! data is purged from every node's files.

mod bulk;
mod leftovers;

use crate::local::target::NodeTarget;
use crate::restore::time;
use api_types::admin::{
    RecordErasure, RelatedClaims, ReportedFinding, StatusReport, SubjectErasure,
    SubjectErasureStatus,
};
use api_types::request::{ErasureRequest, SubjectErasureRequest};
use bulk::BulkTarget;
use comfy_table::{Cell, CellAlignment};
use model::RecordId;
use model::erasure::RULES_SINCE;
use serde_json::{Value, json};
use signing::options::record_id;
use std::time::Duration;
use stemedb_client::NodeClient;
use stemedb_client::typed::{get, understood};
use terminal::console::{CommandConsole, warn};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless, shell_word};

const SUBJECT_PATH: &str = "/v1/admin/erase/subject";
/// The initial pause between progress polls. It grows by half after each poll.
const PAUSE_MIN: Duration = Duration::from_millis(200);
/// The maximum pause between progress polls.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// JSON fields that describe the erased records. They are kept from the first erasure response,
/// because later polls no longer find those records.
const FOUND: [&str; 18] = [
    "records",
    "has_later_editions",
    "has_more_records",
    "ends_unchanged_cells",
    "also_erased",
    "same_value",
    "same_cell",
    "may_count_again",
    "others_unread",
    "changed_key",
    "kinds",
    "predicates",
    "ids",
    "learned_records",
    "joined",
    "joined_unknown",
    "also_aliased",
    "also_aliased_unlisted",
];
/// The last line of a preview.
const NOTHING_ERASED: &str = "Nothing was erased. To erase these records permanently, use --yes.";
/// The warning for the erasure of a record at a node of an earlier release.
const NO_NOTES: &str = "this node runs an earlier release: a value that the record has replaced \
                        may count again, and a later import may store the erased one";
/// The notice on backups that `--backups` cannot rewrite.
const NOT_REWRITTEN: &str = "not rewritten: backups of a cluster that this one was restored from, \
                             backups in a location that their node no longer uses, and lost \
                             records that only backups still have";

/// Permanently removes a record, or all records about a subject, under a prefix or of an import.
#[derive(Clone, Debug, clap::Args)]
pub struct EraseCommand {
    /// The id of the record
    #[arg(value_name = "ID", value_parser = record_id)]
    #[arg(required_unless_present_any = ["subject", "prefix", "import"])]
    pub id: Option<RecordId>,
    /// Erases all claims, votes, retractions, gold standards and aliases about this subject;
    /// repeatable. Without --yes, shows what they are
    #[arg(long, value_name = "SUBJECT", conflicts_with = "id")]
    pub subject: Vec<String>,
    /// Erases this subject and all below it, however many. Without --yes, counts their records
    #[arg(long, value_name = "PREFIX", conflicts_with_all = ["id", "subject"])]
    pub prefix: Option<String>,
    /// Erases all claims that this import signed; `import --history` has the names. Without --yes,
    /// counts them
    #[arg(long, value_name = "NAME", conflicts_with_all = ["id", "subject", "prefix"])]
    pub import: Option<String>,
    /// Erases the subject's whole row: also the subjects that aliases join to it
    #[arg(long, conflicts_with_all = ["id", "prefix", "import"])]
    pub joined: bool,
    /// Only shows what would be erased, even with --yes
    #[arg(long, conflicts_with = "id")]
    pub dry_run: bool,
    /// Confirms the erasure, which cannot be undone
    #[arg(long)]
    pub yes: bool,
    /// Returns once the erasure is decided. Nodes that are down erase the record when they return
    #[arg(long)]
    pub no_wait: bool,
    /// Makes every node rewrite its backups without the record; otherwise they keep it until they
    /// expire
    #[arg(long)]
    pub backups: bool,
}

impl EraseCommand {
    /// Runs or previews the erasure through the admin listener.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] for a record without `--yes`; [`CommandFailure`] if the node
    /// refuses or does not answer.
    pub(crate) fn run(
        &self,
        client: &NodeClient,
        target: &NodeTarget,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if let Some(prefix) = &self.prefix {
            return self.erase_all(&BulkTarget::Prefix(prefix.clone()), client, console);
        }
        if let Some(name) = &self.import {
            let import = BulkTarget::import(&target.reader_beside_admin()?, name, console.now)?;
            return self.erase_all(&import, client, console);
        }
        let subjects = self.subjects(client)?;
        let is_subject = !subjects.is_empty();
        let is_preview = is_subject && (self.dry_run || !self.yes);
        if is_subject && !is_preview && self.no_wait && client.format_version()? < RULES_SINCE {
            return Err(CommandFailure::Usage(format!(
                "before format version {RULES_SINCE}, a subject is erased only while this command \
                 runs: leave out --no-wait"
            )));
        }
        let (path, name, order) = match (subjects.split_first(), self.id) {
            (Some((subject, also)), _) => (
                SUBJECT_PATH,
                harmless(&subjects.join(", ")),
                json!(SubjectErasureRequest {
                    subject: Some(subject.clone()),
                    also: also.to_vec(),
                    dry_run: is_preview,
                    backups: self.backups,
                    ..SubjectErasureRequest::default()
                }),
            ),
            (None, Some(id)) if self.yes => (
                "/v1/admin/erase",
                id.to_string(),
                json!(ErasureRequest {
                    id: id.to_string(),
                    backups: self.backups,
                }),
            ),
            (None, _) => {
                let why = "erasing is permanent on all nodes: add --yes to confirm";
                return Err(CommandFailure::Usage(why.to_owned()));
            }
        };
        if !is_subject && leaves_no_notes(client) {
            warn(NO_NOTES);
        }
        let order = order.to_string();
        let ask = || {
            let json = client.post_and_wait(path, order.as_bytes())?.taken()?;
            ErasureAnswer::read(json, is_subject)
        };
        let mut answer = match is_preview || self.no_wait {
            true => ask()?,
            false => ErasureAnswer::read(
                until_done(ask()?, ask, || obstacles(client), console)?,
                is_subject,
            )?,
        };
        let history = leftovers::history_files(target, &subjects);
        if console.is_json {
            if let Some(fields) = answer.json.as_object_mut().filter(|_| !history.is_empty()) {
                fields.insert("in_import_history".to_owned(), json!(history));
            }
            return Ok(console.json(&answer.json)?);
        }
        match is_preview {
            true => show_preview(&name, &answer.report, console)?,
            false => self.show(&name, &answer, console)?,
        }
        if is_subject {
            let flags = self.more_flags(client);
            let joined = leftovers::joined_note(&answer.report, is_preview, &flags);
            // A URL that the user did not choose for this command may be another database's.
            let url = (!target.is_only_admin_typed()).then(|| target.url());
            let url = url.unwrap_or("URL");
            let aliased = leftovers::aliased_note(&answer.report, is_preview, url, &flags);
            let named = leftovers::history_note(&answer.report.named_in_history, &flags);
            let notes = joined.into_iter().chain(aliased).chain(named);
            for line in notes.chain(leftovers::notes(&history)) {
                console.line(line)?;
            }
        }
        if is_preview {
            console.line(NOTHING_ERASED)?;
        }
        Ok(())
    }

    /// Runs or previews the erasure of a prefix or an import.
    fn erase_all(
        &self,
        target: &BulkTarget,
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let is_preview = self.dry_run || !self.yes;
        let ask = |mut request: SubjectErasureRequest| {
            (request.dry_run, request.backups) = (is_preview, self.backups);
            let reply = client.post_and_wait(SUBJECT_PATH, json!(request).to_string().as_bytes());
            ErasureAnswer::read(reply?.taken()?, true)
        };
        let mut answer = ask(target.request())?;
        let named =
            leftovers::history_note(&answer.report.named_in_history, &self.more_flags(client));
        if !is_preview {
            let poll = || {
                ask(SubjectErasureRequest {
                    progress: true,
                    ..SubjectErasureRequest::default()
                })
            };
            // Only a poll says which nodes still have data.
            let last = match self.no_wait {
                true => answer.with_progress(poll()?.json),
                false => until_done(answer, poll, || obstacles(client), console)?,
            };
            answer = ErasureAnswer::read(last, true)?;
        }
        if console.is_json {
            return Ok(console.json(&answer.json)?);
        }
        match is_preview {
            true => show_preview(&target.name(), &answer.report, console)?,
            false => self.show(&target.name(), &answer, console)?,
        }
        let last = is_preview.then(|| NOTHING_ERASED.to_owned());
        let mut notes = named
            .into_iter()
            .chain(target.notes(&answer.report))
            .chain(last);
        Ok(notes.try_for_each(|line| console.line(line))?)
    }

    /// The flags that make another erasure reach the same cluster and the same backups.
    fn more_flags(&self, admin: &NodeClient) -> String {
        let backups = if self.backups { " --backups" } else { "" };
        let is_folder = admin.url() != admin.address();
        let flag = if is_folder { "--url" } else { "--admin-url" };
        harmless(&format!("{backups} {flag} {}", shell_word(admin.url())))
    }

    /// Returns the subjects to erase. With `--joined`, a preview finds the others of their rows, so
    /// that the erasure names every subject, and a later alias cannot widen it.
    fn subjects(&self, client: &NodeClient) -> Result<Vec<String>, CommandFailure> {
        let Some((subject, also)) = self.subject.split_first().filter(|_| self.joined) else {
            return Ok(self.subject.clone());
        };
        let preview = json!(SubjectErasureRequest {
            subject: Some(subject.clone()),
            also: also.to_vec(),
            dry_run: true,
            ..SubjectErasureRequest::default()
        });
        let preview = client.post_and_wait(SUBJECT_PATH, preview.to_string().as_bytes())?;
        let preview = preview.taken()?;
        let is_known = preview.get("joined").is_some();
        let preview: SubjectErasure = understood(preview)?;
        let why = (!is_known).then(|| "it runs an earlier release".to_owned());
        if let Some(why) = preview.joined_unknown.or(why) {
            return Err(CommandFailure::Failed(format!(
                "the node cannot tell which subjects are joined: {}. Name each with --subject",
                harmless(&why)
            )));
        }
        Ok([self.subject.clone(), preview.joined].concat())
    }

    fn show(
        &self,
        name: &str,
        answer: &ErasureAnswer,
        console: &mut CommandConsole<'_>,
    ) -> std::io::Result<()> {
        let is_under_way = answer.status == "under_way";
        let status = answer.status.replace('_', " ");
        let related = leftovers::related_notes(&answer.related);
        let answer = &answer.report;
        if self.id.is_none() {
            let at_least = if answer.has_more_records {
                "at least "
            } else {
                ""
            };
            let records = counted(answer.records, "record");
            console.line(format_args!("{name}  {status}: {at_least}{records}"))?;
        } else {
            console.line(format_args!("{name}  {status}"))?;
        }
        related.iter().try_for_each(|line| console.line(line))?;
        if let learned @ 1.. = answer.learned_records as u64 {
            console.line(format_args!(
                "{} of learned models, editions or rules held data found in no other claim, and \
                 were erased too: check your rules, and run `stemedb learn` again",
                counted(learned, "record")
            ))?;
        }
        for line in remarks(answer).into_iter().chain(left_at(answer)) {
            console.line(line)?;
        }
        match answer.in_backups_until_ms {
            Some(until_ms) => console.line(format_args!(
                "backups may hold the erased data until {}; to rewrite them now, add --backups",
                time(until_ms.next_multiple_of(60_000))
            )),
            None if self.backups && !is_under_way && left_at(answer).is_empty() => {
                console.line("if a node makes backups, they no longer hold the erased records")?;
                console.line(NOT_REWRITTEN)
            }
            None => Ok(()),
        }
    }
}

/// The response to the erasure of a record or a subject.
#[derive(Clone)]
struct ErasureAnswer {
    /// The raw response, for `--json`.
    json: Value,
    status: String,
    /// The parsed erasure response. If one record was erased rather than a subject, it only says
    /// where the data may remain, and how many learned records were erased too.
    report: SubjectErasure,
    related: RelatedClaims,
}

impl ErasureAnswer {
    fn read(json: Value, is_subject: bool) -> Result<Self, CommandFailure> {
        let mut related = RelatedClaims::default();
        let (status, report) = if is_subject {
            let report: SubjectErasure = understood(json.clone())?;
            let is_under_way = report.status == SubjectErasureStatus::UnderWay;
            let status = if is_under_way { "under_way" } else { "erased" };
            (status.to_owned(), report)
        } else {
            let record: RecordErasure = understood(json.clone())?;
            related = RelatedClaims {
                also_erased: record.also_erased,
                same_value: record.same_value,
                same_cell: record.same_cell,
                may_count_again: record.may_count_again,
                are_unread: record.others_unread,
                changed_key: record.changed_key,
            };
            let report = SubjectErasure {
                learned_records: record.learned_records.unwrap_or(0),
                still_at: record.still_at,
                in_files_of: record.in_files_of,
                not_purged_at: record.not_purged_at,
                in_backups_of: record.in_backups_of,
                in_backups_until_ms: record.in_backups_until_ms,
                ..SubjectErasure::default()
            };
            (record.status, report)
        };
        Ok(Self {
            json,
            status,
            report,
            related,
        })
    }

    /// A `later` response, with this one's description of the erased records.
    fn with_progress(&self, mut later: Value) -> Value {
        if let Some(fields) = later.as_object_mut() {
            let found = (FOUND.iter()).filter_map(|name| Some((*name, self.json.get(name)?)));
            fields.extend(found.map(|(name, value)| (name.to_owned(), value.clone())));
        }
        later
    }
}

/// Asks until the erasure is complete everywhere. Returns the last response, with the counts from
/// the `first`. Also shows the `obstacles`, if purging is slow.
fn until_done(
    first: ErasureAnswer,
    ask: impl Fn() -> Result<ErasureAnswer, CommandFailure>,
    obstacles: impl Fn() -> Vec<String>,
    console: &CommandConsole<'_>,
) -> Result<Value, CommandFailure> {
    let bar = console.progress.then(|| console.spinner(""));
    let mut answer = first.clone();
    let mut reported = Vec::new();
    let mut pause = PAUSE_MIN;
    let mut records_before = u64::MAX;
    let mut shown_obstacles = Vec::new();
    loop {
        let mut left = left_at(&answer.report);
        if left.is_empty() && answer.status != "under_way" {
            break;
        }
        if let Some((before, now)) = first
            .report
            .erased_on_node
            .zip(answer.report.erased_on_node)
        {
            let erased = now.saturating_sub(before);
            let records = counted(erased, "record");
            left.extend((erased > 1).then(|| format!("the node has erased {records} so far")));
        } else if let records @ 1.. = answer.report.records {
            // While the count is falling, no node is blocking the erasure, so list none.
            if records < std::mem::replace(&mut records_before, records) {
                left.clear();
                pause = PAUSE_MIN;
            }
            left.push(format!("{} to go", counted(records, "record")));
        }
        if pause == PAUSE_MAX && shown_obstacles.is_empty() {
            shown_obstacles = obstacles();
        }
        if !(answer.report.in_files_of.is_empty() && answer.report.in_backups_of.is_empty()) {
            left.extend(shown_obstacles.iter().cloned());
        }
        if left != reported {
            match &bar {
                Some(bar) => bar.set_message(left.join("; ")),
                // Purging always takes a moment, so report it only once it is slow.
                None if pause < PAUSE_MAX && answer.report.still_at.is_empty() => left.clear(),
                None => (left.iter().filter(|line| !reported.contains(*line)))
                    .for_each(|line| console.note(line)),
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
    let mut last = first.with_progress(answer.json);
    if let Some(fields) = (last.as_object_mut()).filter(|_| first.status != "already_erased") {
        fields.insert("status".to_owned(), "erased".into());
    }
    Ok(last)
}

/// Whether the node is known to run a release that does not note the effects of erased records.
fn leaves_no_notes(admin: &NodeClient) -> bool {
    let health = get::<Value>(admin, "/v1/health").ok();
    let newest = health.and_then(|it| it.pointer("/speaks/max")?.as_u64());
    newest.is_some_and(|it| it < u64::from(RULES_SINCE))
}

/// A line for each node that lacks disk space, or cannot write its backups. The erasure goes on if
/// the status cannot be read.
fn obstacles(admin: &NodeClient) -> Vec<String> {
    let status = get::<StatusReport>(admin, "/v1/admin/status");
    let findings = status.ok().and_then(|it| it.findings).unwrap_or_default();
    let is_obstacle = |it: &&ReportedFinding| {
        ["space_lacking", "backup_failed", "backup_erasure_failed"].contains(&it.code.as_str())
    };
    let line = |it: &ReportedFinding| {
        let node = it.node_id.as_ref()?;
        Some(harmless(&format!("node {node}: {}", it.what)))
    };
    findings
        .iter()
        .filter(is_obstacle)
        .filter_map(line)
        .collect()
}

fn show_preview(
    name: &str,
    answer: &SubjectErasure,
    console: &mut CommandConsole<'_>,
) -> std::io::Result<()> {
    let records = answer.records;
    console.line(format_args!("{name}: {}", counted(records, "record")))?;
    for (counts, title) in [(&answer.kinds, "Kind"), (&answer.predicates, "Predicate")] {
        if counts.is_empty() {
            continue;
        }
        let mut table = console.table(&[title, "Records"]);
        for (name, count) in counts {
            let count = Cell::new(grouped(*count));
            table.add_row([
                Cell::new(harmless(name)),
                count.set_alignment(CellAlignment::Right),
            ]);
        }
        console.line(table.trim_fmt())?;
    }
    if let learned @ 1.. = answer.learned_records as u64 {
        let learned = counted(learned, "record");
        console.line(format_args!(
            "{learned} of learned models, or of editions and rules with this subject as their \
             prefix, would be erased too"
        ))?;
    }
    for line in remarks(answer) {
        console.line(line)?;
    }
    Ok(())
}

/// Lists where the erased data may remain: one line each for nodes, their files and their backups.
fn left_at(answer: &SubjectErasure) -> Vec<String> {
    let places = [
        (&answer.still_at, "on"),
        (&answer.in_files_of, "in the files of"),
        (&answer.in_backups_of, "in the backups of"),
    ];
    let lines = places.into_iter().filter_map(|(nodes, place)| {
        Some(format!(
            "the erased data may still be {place} {}",
            listed(nodes)?
        ))
    });
    lines.collect()
}

/// Warnings that waiting will not clear: traces on nodes of an earlier release, and damaged
/// records.
fn remarks(answer: &SubjectErasure) -> Vec<String> {
    let earlier = listed(&answer.not_purged_at).map(|nodes| {
        format!(
            "an earlier release keeps traces of the erased data in the index and the audit log of \
             {nodes}: upgrade, then erase again"
        )
    });
    let unreadable = listed(&answer.unreadable)
        .map(|ids| format!("damaged records may contain the erased data; erase them by id: {ids}"));
    earlier.into_iter().chain(unreadable).collect()
}

/// Joins names with commas. `None` if there are none.
fn listed(names: &[String]) -> Option<String> {
    (!names.is_empty()).then(|| harmless(&names.join(", ")))
}
