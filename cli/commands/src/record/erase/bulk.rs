//! The parts of `record erase` that concern a prefix or an import.

use api_types::admin::SubjectErasure;
use api_types::request::SubjectErasureRequest;
use model::Timestamp;
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;
use terminal::text::{harmless, shell_word};

/// A prefix or an import that is to be erased.
pub(super) enum BulkTarget {
    Prefix(String),
    Import {
        name: String,
        /// The id of one of its `import` records.
        id: String,
        is_undone: bool,
    },
}

impl BulkTarget {
    /// Looks up the import with this name or id.
    pub(super) fn import(
        client: &NodeClient,
        name: &str,
        now: Timestamp,
    ) -> Result<Self, CommandFailure> {
        let import = importer::find_import(client, name, now)?;
        let found = import.and_then(|import| {
            Some(Self::Import {
                id: import.sources.into_iter().next()?.id,
                name: import.name,
                is_undone: import.is_undone,
            })
        });
        found.ok_or_else(|| importer::no_such_import(name))
    }

    pub(super) fn name(&self) -> String {
        harmless(&match self {
            Self::Prefix(prefix) => format!("the subjects under {prefix}"),
            Self::Import { name, .. } => format!("the import {name}"),
        })
    }

    pub(super) fn request(&self) -> SubjectErasureRequest {
        let mut request = SubjectErasureRequest::default();
        match self {
            Self::Prefix(prefix) => request.prefix = Some(prefix.clone()),
            Self::Import { id, .. } => request.import = Some(id.clone()),
        }
        request
    }

    /// Says what the erasure leaves, and what it means for later imports.
    pub(super) fn notes(&self, report: &SubjectErasure) -> Vec<String> {
        let Self::Import {
            name, is_undone, ..
        } = self
        else {
            let later = "Later imports leave out all subjects under the prefix, unless they have \
                         --allow-erased.";
            return vec![later.to_owned()];
        };
        let replaced = (!is_undone && !report.has_later_editions).then(|| {
            format!(
                "The values that the import replaced stay ended. To bring them back: stemedb \
                 import --undo {}",
                harmless(&shell_word(name))
            )
        });
        let revived = super::leftovers::revived_note(&report.may_count_again);
        let unchanged = (report.ends_unchanged_cells && !is_undone).then(|| {
            "The import does not say which cells it changed, so the earlier values end in all of \
             its cells."
                .to_owned()
        });
        let later = report.has_later_editions.then(|| {
            "Later editions of the table lose the cells that they kept from this import. To store \
             their values again, import the latest file with --allow-erased=import."
                .to_owned()
        });
        let others = "Votes, retractions and vectors of its claims go with them. Claims of other \
                      imports stay, even with the same values, and so do aliases and the names of \
                      its file and its columns.";
        let notes = replaced
            .into_iter()
            .chain(revived)
            .chain(unchanged)
            .chain(later);
        notes.chain([others.to_owned()]).collect()
    }
}
