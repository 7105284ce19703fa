//! Prints the result of an import.

use importer::{ImportOutcome, cell_summary};
use terminal::console::{CommandConsole, TextTone, tell, warn};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless, shell_word};
use terminal::upgrade::activation_command;

/// Maximum sources listed in the summary.
const SOURCES_SHOWN: usize = 10;

pub(super) fn print(
    outcome: &ImportOutcome<'_>,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    if !console.is_json {
        notes(outcome, console).into_iter().for_each(tell);
    }
    outcome.warnings.iter().for_each(|it| warn(it));
    if outcome.command.dry_run {
        print_replaced(outcome, console)?;
    }
    print_counts(outcome, console)?;
    if !console.is_json {
        next_steps(outcome, console).into_iter().for_each(tell);
    }
    Ok(())
}

/// The details that the counts omit: unknown fields, converted units, sources and cells.
fn notes(outcome: &ImportOutcome<'_>, console: &CommandConsole<'_>) -> Vec<String> {
    let unread = Vec::from_iter(outcome.unread_fields.iter().map(|it| harmless(it))).join(", ");
    let unread =
        (!unread.is_empty()).then(|| format!("unknown fields, kept as notes in `meta`: {unread}"));
    let mut notes = Vec::from_iter(unread);
    notes.extend(outcome.units.notes());
    notes.extend(source_table(outcome.sources.rows(), console));
    notes.extend_from_slice(&outcome.misspelt);
    notes.extend(cell_summary::lines(&outcome.command.table.cell_counts()));
    notes
}

fn source_table(sources: Vec<[String; 3]>, console: &CommandConsole<'_>) -> Option<String> {
    if sources.is_empty() {
        return None;
    }
    let more = match sources.len().saturating_sub(SOURCES_SHOWN) {
        0 => String::new(),
        more => format!("\nand {}", counted(more as u64, "more source")),
    };
    let mut table = console.table(&[]);
    // The table goes to standard error, where escape sequences are printed as text.
    table.set_header(["source", "tier", "claims"]);
    table.add_rows(sources.into_iter().take(SOURCES_SHOWN));
    Some(format!("{table}{more}"))
}

fn next_steps(outcome: &ImportOutcome<'_>, console: &CommandConsole<'_>) -> Vec<String> {
    let mut steps = Vec::new();
    if outcome.is_in_journal {
        steps.push(format!(
            "only this key folder knows the import; to keep the history in the database: {}",
            activation_command(outcome.client)
        ));
    }
    if let Some(name) = outcome.name {
        // The URL keeps a pasted command away from another database.
        let url = shell_word(outcome.client.url());
        if console.progress {
            steps.push(format!(
                "to undo it: stemedb import --undo {name} --url {url}"
            ));
        } else {
            // Scripts take the name from the end of the only line that says "undo".
            steps.push(format!("to undo it: stemedb imports undo {name}"));
            steps.push(format!("its database: --url {url}"));
        }
    }
    steps.extend(outcome.hint.clone());
    steps
}

fn print_counts(
    outcome: &ImportOutcome<'_>,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let ImportOutcome {
        summary,
        dropped,
        rate,
        answers,
        rulings,
        command,
        units,
        ..
    } = outcome;
    if console.is_json {
        let counts = cell_summary::added(summary.json(), &command.table.cell_counts());
        let mut output = units.add_to(counts);
        if let Some(fields) = output.as_object_mut().filter(|_| summary.dropped > 0) {
            let is_retracted = command.prune.is_some() && !command.dry_run;
            fields.insert("dropped".to_owned(), dropped.json(is_retracted));
        }
        if let Some((fields, answers)) = output.as_object_mut().zip(answers.as_ref()) {
            fields.insert("answers".to_owned(), answers.json());
        }
        if let Some((fields, rulings)) = output.as_object_mut().zip(rulings.json()) {
            fields.insert("rulings".to_owned(), rulings);
        }
        return Ok(console.json(&output)?);
    }
    dropped.notes(command.prune.is_some()).iter().for_each(tell);
    let pruned = match (
        command.prune.map(|_| grouped(summary.dropped)),
        command.dry_run,
    ) {
        (None, _) => String::new(),
        (Some(count), false) => format!(", {count} pruned"),
        (Some(count), true) => format!(", {count} would be pruned"),
    };
    let created = if command.dry_run {
        "would be created"
    } else {
        "created"
    };
    let tone = if summary.refused > 0 {
        TextTone::Bad
    } else {
        TextTone::Dim
    };
    let refused = console.paint(tone, &format!("{} refused", grouped(summary.refused)));
    let rate = console.paint(TextTone::Dim, &format!("({rate})"));
    let replaced = match (summary.replaced, command.dry_run) {
        (0, _) => String::new(),
        (count, false) => format!(", {} replaced", grouped(count)),
        (count, true) => format!(", {} would be replaced", grouped(count)),
    };
    let overruled = match summary.overruled {
        0 => String::new(),
        count => format!(
            ", {} without effect: a curator retracted or superseded them",
            grouped(count)
        ),
    };
    let without_value = match summary.without_value {
        0 => String::new(),
        count => format!(", {} left out without a value", grouped(count)),
    };
    let confirmed = match (summary.confirmed, command.dry_run) {
        (0, _) => String::new(),
        (count, false) => format!(", {} confirmed at the new date", grouped(count)),
        (count, true) => format!(", {} would be confirmed at the new date", grouped(count)),
    };
    console.line(format_args!(
        "{} {created}, {} existing, {refused}{replaced}{pruned}{confirmed}{overruled}\
             {without_value}  {rate}",
        grouped(summary.created),
        grouped(summary.existing),
    ))?;
    answers.iter().for_each(|it| tell(it.note()));
    Ok(())
}

fn print_replaced(
    outcome: &ImportOutcome<'_>,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    for replaced in outcome.replaced {
        if console.is_json {
            console.line(replaced.json())?;
        } else {
            console.line(replaced.text())?;
        }
    }
    let more = outcome
        .summary
        .replaced
        .saturating_sub(outcome.replaced.len() as u64);
    if more > 0 && !console.is_json {
        console.line(format_args!("and {} more", grouped(more)))?;
    }
    Ok(())
}
