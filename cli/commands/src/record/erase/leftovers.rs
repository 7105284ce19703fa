//! The remains of a subject's erasure: joined subjects, and files outside the database.

use crate::local::target::NodeTarget;
use api_types::admin::SubjectErasure;
use serde_json::Value;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use terminal::console::warn;
use terminal::text::{counted, harmless, shell_word};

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

/// Says what else may still name the subjects. `history` lists the files that are known to.
pub(super) fn notes(history: &[String]) -> Vec<String> {
    let files = String::from_iter(history.iter().map(|it| format!("\n  {}", harmless(it))));
    let history = (!history.is_empty()).then(|| {
        format!(
            "The history of imports and merges on this machine keeps the subjects' names, but no \
             values. Deleting a file also ends the undo of its import:{files}"
        )
    });
    let general = [
        "Subjects below an erased subject stay, and so do sources and other claims that mention \
         it: `stemedb search` finds them.",
        "Files are not touched: imported and merged tables, exports, and the import history in \
         other key folders.",
    ];
    let general = general.into_iter().map(str::to_owned);
    history.into_iter().chain(general).collect()
}

/// Lists the journals of imports and merges in the command's key folder that name a subject.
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
        match fs::read_dir(target.journal_folder().join(crate::merge::JOURNAL_FOLDER)) {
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
