//! The file in which a merge keeps its history until format version 4 is active.
//!
//! Earlier releases read and write the same file. Once the database can hold the history, the next
//! run moves it there and deletes the file. Writing the file may go once no release that the
//! upgrade guide names can run below format version 4, and reading it one release later.

use crate::aliases::NamePair;
use crate::plan::file::{PlanFile, replace_file};
use crate::rows::MatchOutcome;
use common::failure::CommandFailure;
use serde::{Deserialize, Serialize};
use signing::key_folder::as_read;
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The folder of all merges' journals, inside the folder for journals of their database.
pub const JOURNAL_FOLDER: &str = "merges";
/// Maximum time between the last write to a journal and its renaming.
const SAVING_SECONDS_MAX: u64 = 10;

/// The saved state of a merge. Each change is recorded before it is made, so a killed run can be
/// repeated.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct MergeJournal {
    #[serde(skip)]
    path: PathBuf,
    /// The sources that may have claims from this merge. It is empty if there is no file.
    pub(super) sources: BTreeSet<String>,
    /// A digest of the plan and its files. `edition_ms` is the time when that version was first
    /// merged.
    pub(super) fingerprint: Option<String>,
    pub(super) edition_ms: u64,
    /// The aliases that this merge may have created. All other aliases were made by users.
    pub(super) aliases: BTreeSet<NamePair>,
    /// The result of the last run; `None` if that did not finish.
    pub(super) last_match: Option<MatchOutcome>,
}

/// Whether the journal in `folder` shows that this user has run the plan, as it now is, with a
/// release that asked for no consent.
pub(crate) fn was_run_unasked(folder: &Path, file: &PlanFile) -> bool {
    let Ok(journal) = MergeJournal::open(folder, &file.plan.settings.prefix) else {
        return false;
    };
    let paths = [
        folder,
        journal.folder(),
        journal.path.as_path(),
        file.path.as_path(),
    ];
    let [Ok(outer), Ok(inner), Ok(saved), Ok(plan)] = paths.map(fs::symlink_metadata) else {
        return false;
    };
    // A run makes only the outer folder private, whereas git gives all folders the same mode.
    let is_private = |it: &fs::Metadata| it.mode() & 0o077 == 0;
    let is_no_clone = is_private(&outer) && inner.is_dir() && !is_private(&inner);
    // An archive restores modes and modification times, but cannot set the time of a status change.
    let is_written_here = saved.ctime().abs_diff(saved.mtime()) <= SAVING_SECONDS_MAX;
    let is_plan_older = (plan.ctime(), plan.ctime_nsec()) <= (saved.ctime(), saved.ctime_nsec());
    // The releases that ask for consent write a shorter digest.
    let is_unasked = (journal.fingerprint.iter()).all(|it| it.len() == 2 * blake3::OUT_LEN);
    let sources = BTreeSet::from_iter(file.plan.files.iter().map(|it| as_read(it.source())));
    is_no_clone && is_written_here && is_plan_older && is_unasked && sources == journal.sources
}

fn journal_path(folder: &Path, prefix: &str) -> PathBuf {
    let name = blake3::hash(prefix.as_bytes());
    folder.join(JOURNAL_FOLDER).join(format!("{name}.json"))
}

impl MergeJournal {
    pub(super) fn open(folder: &Path, prefix: &str) -> Result<Self, CommandFailure> {
        let path = journal_path(folder, prefix);
        let journal = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            read => read.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
        };
        let journal = journal
            .map_err(|it| CommandFailure::of(format!("cannot read {}", path.display()), &it))?;
        Ok(Self { path, ..journal })
    }

    /// The folder that holds the file.
    pub(super) fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    pub(super) fn save(&self) -> Result<(), CommandFailure> {
        replace_file(
            &self.path,
            &serde_json::to_vec(self).map_err(io::Error::other)?,
        )
    }

    /// Deletes the file if there is one, and its folder if no other merge has a file there.
    pub(super) fn delete(self) -> Result<(), CommandFailure> {
        if self.sources.is_empty() {
            return Ok(());
        }
        let name = self.path.display();
        fs::remove_file(&self.path)
            .map_err(|error| CommandFailure::of(format!("cannot delete {name}"), &error))?;
        fs::remove_dir(self.folder()).ok(); // fails if the folder is not empty
        Ok(())
    }
}
