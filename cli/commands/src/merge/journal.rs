//! What earlier runs of a merge have stored.

use super::plan_file::replace_file;
use crate::alias::store::NamePair;
use model::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use terminal::failure::CommandFailure;

/// Each change is noted before it is made, so a run that was killed can be repeated.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct MergeJournal {
    #[serde(skip)]
    path: PathBuf,
    /// Those that may have claims in the merge.
    pub(super) sources: BTreeSet<String>,
    /// Of the plan and its files, and when they were first merged, in milliseconds.
    fingerprint: Option<String>,
    edition_ms: u64,
    /// Those that it may have made. All others are a person's.
    pub(super) aliases: BTreeSet<NamePair>,
    /// Unless claims may have changed since.
    pub(super) last_match: Option<MatchOutcome>,
}

/// What came of matching the rows.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct MatchOutcome {
    /// A digest of the settings, aliases and refusals that it holds for.
    pub(super) basis: String,
    /// By file: how many of its rows an alias joins to another.
    pub(super) joined: Vec<u64>,
    /// How many rows a shared key joins.
    pub(super) keyed: u64,
    pub(super) doubtful: u64,
}

impl MergeJournal {
    pub(super) fn open(folder: &Path, prefix: &str) -> Result<Self, CommandFailure> {
        let name = blake3::hash(prefix.as_bytes());
        let path = folder.join("merges").join(format!("{name}.json"));
        let journal = match std::fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            read => read.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
        };
        let journal = journal
            .map_err(|it| CommandFailure::of(format!("cannot read {}", path.display()), &it))?;
        Ok(Self { path, ..journal })
    }

    /// The date of these files. Once anything differs, all are a new edition.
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
