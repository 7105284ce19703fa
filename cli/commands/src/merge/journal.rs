//! The journal of what earlier runs of a merge have stored.

use super::plan_file::replace_file;
use crate::alias::store::NamePair;
use model::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use terminal::failure::CommandFailure;

/// The folder of all merges' journals, inside the folder for journals of their database.
pub(crate) const JOURNAL_FOLDER: &str = "merges";

/// The saved state of a merge. Each change is recorded before it is made, so a killed run can be
/// repeated.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct MergeJournal {
    #[serde(skip)]
    path: PathBuf,
    /// The sources that may have claims from this merge.
    pub(super) sources: BTreeSet<String>,
    /// A digest of the plan and its files. `edition_ms` is the time when that version was first
    /// merged.
    fingerprint: Option<String>,
    edition_ms: u64,
    /// The aliases that this merge may have created. All other aliases were made by users.
    pub(super) aliases: BTreeSet<NamePair>,
    /// The cached result of row matching. `None` if claims may have changed since.
    pub(super) last_match: Option<MatchOutcome>,
}

/// The result of matching rows across the files.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct MatchOutcome {
    /// A digest of the settings, aliases and refused aliases with which rows were matched. The
    /// cached match is valid only while they are unchanged.
    pub(super) basis: String,
    /// For each file, the number of its rows that an alias joins to another row.
    pub(super) joined: Vec<u64>,
    /// Number of rows that were joined by a shared key.
    pub(super) keyed: u64,
    pub(super) doubtful: u64,
}

impl MergeJournal {
    pub(super) fn open(folder: &Path, prefix: &str) -> Result<Self, CommandFailure> {
        let name = blake3::hash(prefix.as_bytes());
        let path = folder.join(JOURNAL_FOLDER).join(format!("{name}.json"));
        let journal = match std::fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            read => read.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
        };
        let journal = journal
            .map_err(|it| CommandFailure::of(format!("cannot read {}", path.display()), &it))?;
        Ok(Self { path, ..journal })
    }

    /// Returns the timestamp with which the merge imports its files. It stays the same between
    /// runs, and becomes `now` if `fingerprint` (a digest of the plan and files) has changed or is
    /// `None`.
    pub(super) fn edition_ms(&mut self, fingerprint: Option<String>, now: Timestamp) -> u64 {
        if fingerprint.is_none() || fingerprint != self.fingerprint {
            self.fingerprint = fingerprint;
            self.edition_ms = now.ms();
        }
        self.edition_ms
    }

    pub(super) fn save(&self) -> Result<(), CommandFailure> {
        replace_file(
            &self.path,
            &serde_json::to_vec(self).map_err(io::Error::other)?,
        )
    }
}
