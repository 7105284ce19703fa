//! `stemedb show changes`: prints the answers that change, a line for each cell of the table.

use super::table::RowSelection;
use api_types::answer::{ChangedSubject, ResolvedCell, ResolvedRow, TableChanges, TableMeta};
use serde::Deserialize as _;
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::feed_stream::{FeedEvent, FeedStream};
use stemedb_client::{ClientError, NodeClient};
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};

/// Arguments of `show changes`: the answers to watch, and where to start.
#[derive(Clone, Debug, clap::Args)]
pub struct ChangesCommand {
    /// Where to begin: now, start, a time, or the cursor of an earlier run [default: now with
    /// --follow, else start]
    #[arg(long, value_name = "CURSOR")]
    pub from: Option<String>,
    /// Waits for further changes until Ctrl-C
    #[arg(long, short)]
    pub follow: bool,
    /// Selects the rows and columns to watch.
    #[command(flatten)]
    pub rows: RowSelection,
}

impl ChangesCommand {
    /// Prints changes up to now, or indefinitely with `--follow`.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if a node refuses the request or, without `--follow`, if no node
    /// responds.
    pub fn run(
        &self,
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let from = self
            .from
            .as_deref()
            .unwrap_or(if self.follow { "now" } else { "start" });
        let mut stream =
            FeedStream::of(client, self.rows.parameters(), from.to_owned(), self.follow).of_table();
        let mut expects_reset = from == "start";
        let mut told = BTreeSet::new();
        let mut count = 0;
        stream.read::<CommandFailure>(|event| {
            let FeedEvent::Line(line, value) = event else {
                return Ok(());
            };
            if console.is_json {
                console.line(line)?;
                return Ok(console.out.flush()?);
            }
            let batch = TableChanges::deserialize(value).map_err(ClientError::NotUnderstood)?;
            if batch.reset && !std::mem::take(&mut expects_reset) {
                tell(
                    "Cannot continue from the cursor: records were erased or arrived late, or the \
                     flags or access rights have changed. All answers follow.",
                );
            }
            for warning in warnings(&batch).filter(|it| told.insert(it.clone())) {
                tell(harmless(&warning));
            }
            for line in batch.changes.iter().flat_map(changed_cells) {
                console.line(harmless(&line))?;
                count += 1;
            }
            batch
                .error
                .as_deref()
                .map(harmless)
                .into_iter()
                .for_each(tell);
            Ok(console.out.flush()?)
        })?;
        if !console.is_json {
            tell(format_args!(
                "{}. To continue: --from {}",
                counted(count, "changed answer"),
                stream.cursor
            ));
        }
        Ok(())
    }
}

/// Warnings about gaps and absent columns in the table, one sentence each.
fn warnings(batch: &TableChanges) -> impl Iterator<Item = String> {
    let gaps = batch
        .gaps
        .iter()
        .map(|gap| format!("The table has gaps ({gap}): see `stemedb show table`."));
    let absent = batch.absent.iter().map(String::as_str);
    gaps.chain(absent.map(TableMeta::warning_of_absence))
}

fn changed_cells(change: &ChangedSubject) -> Vec<String> {
    let subject = &change.subject;
    let now = cells(&change.rows);
    let Some(before) = change.before.as_deref().map(cells) else {
        let lines = now
            .iter()
            .map(|(name, text)| format!("= {subject}  {name}  {text}"));
        return lines
            .chain(now.is_empty().then(|| format!("- {subject}")))
            .collect();
    };
    let names: BTreeSet<_> = before.keys().chain(now.keys()).collect();
    let line = |name: &String| match (before.get(name), now.get(name)) {
        (Some(old), Some(new)) => {
            (old != new).then(|| format!("~ {subject}  {name}  {old} → {new}"))
        }
        (Some(old), None) => Some(format!("- {subject}  {name}  {old}")),
        (None, new) => Some(format!("+ {subject}  {name}  {}", new?)),
    };
    names.into_iter().filter_map(line).collect()
}

/// Formats a subject's cells, keyed by predicate and period. An undated value appears once, even if
/// several rows show it.
fn cells(rows: &[ResolvedRow]) -> BTreeMap<String, String> {
    let mut cells = BTreeMap::new();
    for row in rows {
        let period = row
            .period
            .as_ref()
            .map(|it| format!(" ({})", it.label))
            .unwrap_or_default();
        for (name, cell) in &row.cells {
            let period = if cell.undated { "" } else { period.as_str() };
            cells.insert(format!("{name}{period}"), cell_text(cell));
        }
    }
    cells
}

fn cell_text(cell: &ResolvedCell) -> String {
    let values = cell.quantities().map(|it| {
        format!("{} {}", it.value.typed(), it.unit)
            .trim_end()
            .to_owned()
    });
    let values = Vec::from_iter(values).join("; ");
    let marks = [
        cell.tie.then_some("tie"),
        cell.contested.then_some("contested"),
    ];
    let notes = Vec::from_iter(
        marks
            .into_iter()
            .flatten()
            .chain(cell.sources.iter().map(String::as_str)),
    );
    if notes.is_empty() {
        values
    } else {
        format!("{values} [{}]", notes.join(", "))
    }
}
