//! A folder in which tests plan and match without a node.

use crate::plan::head;
use crate::{KnownRows, MatchedRows, MergeRequest, PlanConsent, PlanFile, SCORE_SURE};
use common::failure::CommandFailure;
use common::progress::{NoProgress, SharedProgress};
use std::path::PathBuf;
use std::sync::Arc;

/// A temporary folder with `repo/`, which has the tables and their plan, and the user's `keys/`.
pub(crate) struct PlanFolder {
    root: tempfile::TempDir,
    pub(crate) request: MergeRequest,
    pub(crate) trusts: bool,
}

impl PlanFolder {
    /// A folder for tables that share the key columns `on`, which are separated by commas.
    pub(crate) fn on(on: &str) -> Self {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("repo")).unwrap();
        let request = MergeRequest {
            out: Some(root.path().join("repo/merged.csv")),
            on: on.split_terminator(',').map(str::to_owned).collect(),
            ..MergeRequest::default()
        };
        Self {
            root,
            request,
            trusts: false,
        }
    }

    /// A folder with a plan that copies each row into those that look it up, as older plans do.
    pub(crate) fn copying(on: &str) -> Self {
        let folder = Self::on(on);
        folder.write(
            "merged.toml",
            &head("merged.csv", "merged://", SCORE_SURE, &[]),
        );
        folder.edit_plan("look_ups_by_reference = true\n", "");
        folder
    }

    pub(crate) fn at(&self, name: &str) -> PathBuf {
        self.root.path().join("repo").join(name)
    }

    pub(crate) fn write(&self, name: &str, content: &str) {
        std::fs::write(self.at(name), content).unwrap();
    }

    /// Replaces a text in the plan.
    pub(crate) fn edit_plan(&self, from: &str, to: &str) {
        let plan = std::fs::read_to_string(self.at("merged.toml")).unwrap();
        assert!(plan.contains(from), "{plan}");
        self.write("merged.toml", &plan.replace(from, to));
    }

    /// Writes files, given by name and content, and updates the plan for them.
    pub(crate) fn plan(&self, files: &[(&str, &str)]) -> Result<PlanFile, CommandFailure> {
        let mut request = self.request.clone();
        for (name, content) in files {
            self.write(name, content);
            request.files.push(self.at(name).display().to_string());
        }
        let keys = self.root.path().join("keys");
        let progress: SharedProgress = Arc::new(NoProgress);
        let mut consent = PlanConsent::of(
            &request.plan_path(),
            &keys,
            self.trusts,
            Arc::clone(&progress),
        );
        PlanFile::update(&request, &mut consent, &keys, &progress)
    }

    /// Plans and matches files. Afterwards `known` is what a database would know.
    pub(crate) fn merge(&self, files: &[(&str, &str)], known: &mut KnownRows) -> MatchedRows {
        let matched = self.plan(files).unwrap().match_rows(known);
        known.own = matched
            .aliases
            .iter()
            .map(|it| (it.clone(), Vec::new()))
            .collect();
        known.earlier.0.clear();
        let read = self.plan(files).unwrap().take_rows();
        for (read, matched) in read.iter().zip(&matched.files) {
            for (thing, named) in read.things.iter().zip(&matched.things) {
                for subject in named.stored_under() {
                    let cells = known.earlier.0.entry(subject.clone()).or_default();
                    cells.extend(thing.cells.iter().cloned());
                }
            }
        }
        matched
    }
}
