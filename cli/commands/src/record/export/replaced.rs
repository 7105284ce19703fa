//! Finds the cells in which a filtered export leaves out a claim that had replaced one of its own.
//!
//! An edition of format version 5 lists those cells itself. For any other, the export gets the note
//! that erasing the claim would leave, so that the replaced claim does not count in the copy.

use api_types::json::parse_envelope;
use model::RecordBody;
use model::editions::{ClaimArchive, ClaimRole, EditionId, EditionMark, cell_of};
use model::erasure::{ErasureNote, KeyStart};
use model::record::{CellKey, TableEdition};
use std::collections::BTreeSet;

/// The cells of the selected claims, and the claims that may have replaced them.
#[derive(Default)]
pub(super) struct ReplacedCells {
    selected: BTreeSet<CellKey>,
    /// The selected editions that do not list the cells which they replaced.
    unlisted: BTreeSet<EditionId>,
    /// The left-out claims that replaced others, each as its note.
    left_out: BTreeSet<ErasureNote>,
}

impl ReplacedCells {
    /// Takes a record of the whole export.
    pub(super) fn take(&mut self, envelope: &[u8], is_selected: bool) {
        let Ok(envelope) = parse_envelope(envelope, None) else {
            return;
        };
        match (envelope.body(), is_selected) {
            (RecordBody::Assertion(claim), _) => {
                let cell = cell_of(ClaimArchive::of(claim).claim()).key();
                let mark = EditionMark::of_claim(claim).filter(|it| it.role == ClaimRole::Replaces);
                if is_selected {
                    self.selected.insert(cell);
                } else if let (Some(mark), [signer]) = (mark, claim.authors.as_slice()) {
                    self.left_out.insert(ErasureNote::ReplacedCell {
                        signer: KeyStart::of(*signer),
                        edition: mark.edition,
                        cell,
                    });
                }
            }
            (body, true) => {
                let edition = body.view().filter(TableEdition::may_replace_unlisted);
                self.unlisted.extend(edition.map(|it| it.id()));
            }
            (_, false) => {}
        }
    }

    /// The notes that the export needs.
    pub(super) fn notes(&self) -> Vec<String> {
        let is_needed = |note: &&ErasureNote| {
            matches!(**note, ErasureNote::ReplacedCell { edition, cell, .. }
                if self.unlisted.contains(&edition) && self.selected.contains(&cell))
        };
        let needed = self.left_out.iter().filter(is_needed);
        needed.map(ToString::to_string).collect()
    }
}
