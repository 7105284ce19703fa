//! Names the data that the erasure of a subject leaves: joined subjects, the history of imports,
//! and files outside the database.

use crate::local::target::NodeTarget;
use api_types::admin::{HistoryMentions, RELATED_CLAIMS_MAX, RelatedClaims, SubjectErasure};
use serde_json::Value;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use terminal::console::warn;
use terminal::text::{counted, grouped, harmless, shell_word};

/// Maximum number of records of the history that are printed. `--json` lists more.
const MENTIONS_SHOWN_MAX: usize = 20;

/// Says which subjects of the same row are not erased, and how to erase them. `more_flags` are
/// those that the printed command must share with this one.
pub(super) fn joined_note(
    report: &SubjectErasure,
    is_preview: bool,
    more_flags: &str,
) -> Option<String> {
    if let Some(why) = &report.joined_unknown {
        let why = harmless(why);
        return Some(format!("Subjects joined by aliases may stay: {why}"));
    }
    let count = counted(report.joined.len() as u64, "other subject");
    let list = String::from_iter(
        report
            .joined
            .iter()
            .map(|it| format!("\n  {}", harmless(it))),
    );
    let flags = report.joined.iter();
    let flags = String::from_iter(flags.map(|it| format!(" --subject {}", shell_word(it))));
    (!report.joined.is_empty()).then(|| match is_preview {
        true => format!(
            "Aliases join the row to {count}, whose values would stay in the table:{list}\nIf they \
             all mean the same person or thing, add --joined."
        ),
        false => format!(
            "NOT erased: the same row had {count}, whose values are still in the table:{list}\nIf \
             they all mean the same person or thing: stemedb record erase{} --yes{more_flags}",
            harmless(&flags)
        ),
    })
}

/// Names the subjects that aliases without force tie to the erased ones, with the commands that
/// show and erase each. All are printed, since nobody can ask again once the aliases are erased.
pub(super) fn aliased_note(
    report: &SubjectErasure,
    is_preview: bool,
    url: &str,
    more_flags: &str,
) -> Option<String> {
    let url = harmless(&shell_word(url));
    let entries = report.also_aliased.iter().map(|subject| {
        let word = harmless(&shell_word(subject));
        format!(
            "\n  {}\n    show:  stemedb query {word} --no-aliases --valid-at any --url {url}\
             \n    erase: stemedb record erase --subject {word} --yes{more_flags}",
            harmless(subject)
        )
    });
    let mut list = String::from_iter(entries);
    let unlisted = report.also_aliased_unlisted.unwrap_or(0);
    list.extend((unlisted > 0).then(|| format!("\n  and {} more", grouped(unlisted))));
    let count = report.also_aliased.len() as u64 + unlisted;
    let fate = match is_preview {
        true => "Would NOT be erased, even with --joined",
        false => "NOT erased",
    };
    (count > 0).then(|| {
        format!(
            "{fate}: {} that may have shared the row. The alias to each was retracted, or does not \
             count, so check that each means the same person or thing:{list}\nKeep this list: \
             the erasure removes those aliases, so no later command can repeat it.",
            counted(count, "subject")
        )
    })
}

/// Lists the records of imports and merges that may name the subjects, and says how to erase them.
pub(super) fn history_note(mentions: &HistoryMentions, more_flags: &str) -> Option<String> {
    let shown = mentions.records.iter().take(MENTIONS_SHOWN_MAX);
    let lines = shown.map(|it| harmless(&format!("{}  {}  {}", it.id, it.kind, it.text)));
    let mut lines = Vec::from_iter(lines);
    let count = mentions.records.len() as u64 + mentions.unlisted;
    let more = count - lines.len() as u64;
    lines.extend((more > 0).then(|| format!("and {} more; see --json", grouped(more))));
    (count > 0).then(|| {
        format!(
            "The history of imports keeps {} with a similar name, and no values:\n  {}\nTo erase \
             one: stemedb record erase ID --yes{more_flags}",
            counted(count, "record"),
            lines.join("\n  ")
        )
    })
}

/// Names the other claims that have the value of an erased one, and those that count again.
pub(super) fn related_notes(related: &RelatedClaims) -> Vec<String> {
    let note = |ids: &[String], fate: &str| {
        let count = listed_count(ids, "other claim");
        (!ids.is_empty()).then(|| format!("{fate} {count} with the same value:{}", list(ids)))
    };
    let erased = note(
        &related.also_erased,
        "also erased, as copies by the same source:",
    );
    let staying = note(&related.same_value, "NOT erased:");
    let in_cell = (!related.same_cell.is_empty()).then(|| {
        format!(
            "NOT erased: {} that other files of the source had in this cell. Erase any that is the \
             same value in another format, or an undo may show it:{}",
            listed_count(&related.same_cell, "value"),
            list(&related.same_cell)
        )
    });
    let unread = related.are_unread.then(|| {
        "NOT checked: a record on the same question is damaged. Copies of the value may stay, and \
         a claim that this one had replaced may count again: query the question once it is repaired"
            .to_owned()
    });
    let key = related.changed_key.as_deref().map(|key| {
        format!(
            "NOT kept: the key {} now counts as if this link had never been signed. If it was \
             revoked, block it with `stemedb agent block KEY --since TIME`; if it had joined a \
             source, link it again",
            harmless(key)
        )
    });
    let revived = revived_note(&related.may_count_again);
    [erased, staying, in_cell, revived, unread, key]
        .into_iter()
        .flatten()
        .collect()
}

/// Names the claims that erased ones had replaced, and that may count again.
pub(super) fn revived_note(ids: &[String]) -> Option<String> {
    let count = listed_count(ids, "earlier claim");
    let advice = "may count again; retract any that must not";
    (!ids.is_empty()).then(|| format!("NOT ended: {count} of the source {advice}:{}", list(ids)))
}

/// Counts the claims of a list that the node may have cut short.
fn listed_count(ids: &[String], noun: &str) -> String {
    let count = counted(ids.len() as u64, noun);
    match ids.len() {
        RELATED_CLAIMS_MAX => format!("at least {count}"),
        _ => count,
    }
}

/// Puts each id on a line of its own.
fn list(ids: &[String]) -> String {
    String::from_iter(ids.iter().map(|id| format!("\n  {}", harmless(id))))
}

/// Says what else may still name the subjects. `history` lists the files that are known to.
pub(super) fn notes(history: &[String]) -> Vec<String> {
    let files = String::from_iter(history.iter().map(|it| format!("\n  {}", harmless(it))));
    let history = (!history.is_empty()).then(|| {
        format!(
            "These journals from before format version 4 keep the subjects' names, but no values. \
             Once that version is active, the next import or merge moves its journals into the \
             database, without names. Other key folders may have such journals too. Deleting one \
             earlier ends the undo of its import:{files}"
        )
    });
    let general = [
        "Subjects below an erased subject stay, and so do sources and other claims that mention \
         it: `stemedb search` finds them.",
        "Files outside the database are not touched, such as imported and merged tables, and \
         exports.",
    ];
    let general = general.into_iter().map(str::to_owned);
    history.into_iter().chain(general).collect()
}

/// Lists the journals of imports and merges in the command's key folder that name a subject. They
/// exist only until their history has moved into the database.
pub(super) fn history_files(target: &NodeTarget, subjects: &[String]) -> Vec<String> {
    if subjects.is_empty() {
        return Vec::new();
    }
    // Both kinds of journal have subjects as JSON strings.
    let quoted = Vec::from_iter(
        subjects
            .iter()
            .map(|it| Value::from(it.as_str()).to_string()),
    );
    let search = || -> io::Result<Vec<String>> {
        let mut journals = importer::journals(&target.keys)?;
        match fs::read_dir(target.journal_folder().join(merging::JOURNAL_FOLDER)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            merges => {
                for entry in merges? {
                    journals.push(entry?.path());
                }
            }
        }
        journals.sort();
        let mut found = Vec::new();
        for journal in journals {
            if contains_any(&journal, &quoted)? {
                found.push(journal.display().to_string());
            }
        }
        Ok(found)
    };
    search().unwrap_or_else(|error| {
        let keys = target.keys.display();
        warn(&format!(
            "cannot search the import history in {keys}: {error}"
        ));
        Vec::new()
    })
}

fn contains_any(file: &Path, texts: &[String]) -> io::Result<bool> {
    for line in BufReader::new(File::open(file)?).split(b'\n') {
        let line = line?;
        let line = String::from_utf8_lossy(&line);
        if texts.iter().any(|text| line.contains(text.as_str())) {
            return Ok(true);
        }
    }
    Ok(false)
}
