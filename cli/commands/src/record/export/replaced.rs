//! Finds the cells in which a filtered export leaves out a claim that had replaced one of its own.
//!
//! The export gets the notes that erasing the claim would leave, so that the replaced claim does
//! not count in the copy. An edition of format version 5 needs none for the claim's own cell.

use super::selection::PartSelection;
use api_types::json::parse_envelope;
use model::canonical::{canonical_bytes, id_of};
use model::editions::{ClaimArchive, ClaimRole, EditionId, EditionMark, ValueKey, cell_of};
use model::erasure::{ClaimShape, ErasureNote, KeyStart};
use model::lens::ClaimValue;
use model::record::{CellKey, TableEdition, Validity};
use model::{AgentId, Assertion, RecordBody, RecordId};
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::ClientError;

/// The cells of the selected claims, and the claims that may have replaced them.
#[derive(Default)]
pub(super) struct ReplacedCells {
    /// The selected claims of each cell, with the editions that they name.
    selected: BTreeMap<CellKey, Vec<(RecordId, Option<EditionId>)>>,
    /// The selected editions that do not list the cells which they replaced.
    unlisted: BTreeSet<EditionId>,
    /// The left-out claims that replaced others, each as its note.
    left_out: BTreeSet<ErasureNote>,
    /// The left-out claims that may not count, since they or their sources have a retraction.
    withdrawn: Vec<WithdrawnClaim>,
    /// The shapes of the left-out claims that are not in force.
    lapsed: BTreeSet<ErasureNote>,
    /// The questions on which a retraction names a left-out claim or its source.
    doubted: BTreeSet<[String; 2]>,
    /// The imported claims on each question that has a selected one.
    imported: BTreeMap<[String; 2], Vec<ImportedClaim>>,
}

struct ImportedClaim {
    id: RecordId,
    is_selected: bool,
    cell: CellKey,
    mark: EditionMark,
    validity: Validity,
    value: ValueKey,
    /// The note with the claim's shape, if the claim is left out and in force.
    shape: Option<ErasureNote>,
}

impl ImportedClaim {
    /// Whether the lens may find `earlier` outdated by this claim, although no edition and no note
    /// ends it. That happens in a series of dated rows.
    fn may_outdate(&self, earlier: &Self) -> bool {
        let is_ended = match self.cell == earlier.cell {
            true => {
                self.mark.role == ClaimRole::Replaces && self.mark.edition != earlier.mark.edition
            }
            false => self.shape.is_some(),
        };
        !is_ended && self.overlaps(earlier)
    }

    /// Whether this claim adds the value of `earlier` again, and so takes its place in their cell.
    fn adds_again(&self, earlier: &Self) -> bool {
        self.mark.role == ClaimRole::Adds
            && self.mark.edition > earlier.mark.edition
            && self.cell == earlier.cell
            && self.value == earlier.value
            && self.validity == earlier.validity
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.validity.overlap(other.validity).is_some()
    }
}

struct WithdrawnClaim {
    question: [String; 2],
    cell: CellKey,
    edition: EditionId,
}

impl ReplacedCells {
    /// Takes the record in line `line` of the whole export.
    pub(super) fn take(&mut self, line: u64, envelope: &[u8], selection: &PartSelection<'_>) {
        let Ok(envelope) = parse_envelope(envelope, None) else {
            return;
        };
        let id = || id_of(&canonical_bytes(envelope.body()));
        match (envelope.body(), selection.has_line(line)) {
            (RecordBody::Assertion(claim), is_selected) => {
                let archive = ClaimArchive::of(claim);
                let cell = cell_of(archive.claim()).key();
                let mark = EditionMark::of_claim(claim);
                let question = [claim.subject.to_string(), claim.predicate.to_string()];
                let may_be_retracted = || {
                    let mut grounds = claim.source_hash.into_iter().chain([id()]);
                    grounds.any(|it| selection.may_be_retracted(&it))
                };
                let is_of_author = |it: &AgentId| selection.has_author(&it.to_string());
                let is_rival = selection.states(&question)
                    && claim.authors.as_slice().iter().any(is_of_author);
                if let Some(mark) = mark.filter(|_| is_rival) {
                    let shape = shape_note(claim, &archive).filter(|_| !is_selected);
                    let replaces =
                        claim.lifecycle.is_active() && selection.has_edition(mark.edition);
                    self.lapsed.extend(shape.filter(|_| !replaces));
                    if shape.is_some() && may_be_retracted() {
                        self.doubted.insert(question.clone());
                    }
                    let claims = self.imported.entry(question.clone()).or_default();
                    claims.push(ImportedClaim {
                        id: id(),
                        is_selected,
                        cell,
                        mark,
                        validity: claim.validity,
                        value: ValueKey::of(ClaimValue::from(&claim.object)),
                        shape: shape.filter(|_| replaces),
                    });
                }
                if is_selected {
                    let claims = self.selected.entry(cell).or_default();
                    claims.push((id(), mark.map(|it| it.edition)));
                } else if let Some(EditionMark { edition, role }) = mark
                    && let [signer] = claim.authors.as_slice()
                    && role == ClaimRole::Replaces
                    && selection.has_edition(edition)
                {
                    self.left_out.insert(ErasureNote::ReplacedCell {
                        signer: KeyStart::of(*signer),
                        edition,
                        cell,
                    });
                    if may_be_retracted() {
                        self.withdrawn.push(WithdrawnClaim {
                            question,
                            cell,
                            edition,
                        });
                    }
                }
            }
            (body, true) => {
                let edition = body.view().filter(TableEdition::may_replace_unlisted);
                self.unlisted.extend(edition.map(|it| it.id()));
            }
            (_, false) => {}
        }
    }

    /// Lets the left-out claims that are retracted end nothing in other periods. `retracted` lists
    /// those of a question, since only a node knows whether a retraction counts.
    pub(super) fn drop_retracted(
        &mut self,
        retracted: impl Fn(&[String; 2]) -> Result<BTreeSet<RecordId>, ClientError>,
    ) -> Result<(), ClientError> {
        for question in std::mem::take(&mut self.doubted) {
            let retracted = retracted(&question)?;
            for claim in self.imported.get_mut(&question).into_iter().flatten() {
                (self.lapsed).extend(claim.shape.take_if(|_| retracted.contains(&claim.id)));
            }
        }
        Ok(())
    }

    /// The questions on which a left-out imported claim may have outdated a selected one.
    pub(super) fn outdated(&self) -> impl Iterator<Item = &[String; 2]> {
        self.imported.iter().filter_map(|(question, claims)| {
            let (selected, left_out): (Vec<_>, Vec<_>) =
                claims.iter().partition(|it| it.is_selected);
            let is_outdated = |own: &&ImportedClaim| left_out.iter().any(|it| it.may_outdate(own));
            selected.iter().any(is_outdated).then_some(question)
        })
    }

    /// The selected claims whose values a left-out claim has added again.
    pub(super) fn added_again(&self) -> impl Iterator<Item = RecordId> {
        self.imported.values().flat_map(|claims| {
            let is_added_again = |own: &&ImportedClaim| {
                claims
                    .iter()
                    .any(|it| !it.is_selected && it.adds_again(own))
            };
            let selected = claims.iter().filter(|it| it.is_selected);
            selected.filter(is_added_again).map(|it| it.id)
        })
    }

    /// Whether an earlier export has brought `note`, for a claim that is no longer in force.
    pub(super) fn is_outdated(&self, note: &str) -> bool {
        ErasureNote::parse(note).is_some_and(|it| self.lapsed.contains(&it))
    }

    /// The notes that the export needs.
    pub(super) fn notes(&self) -> Vec<String> {
        let is_needed = |note: &&ErasureNote| {
            matches!(**note, ErasureNote::ReplacedCell { edition, cell, .. }
                if self.unlisted.contains(&edition) && self.selected.contains_key(&cell))
        };
        let needed = self.left_out.iter().filter(is_needed);
        let all = BTreeSet::from_iter(needed.chain(self.overlapping_shapes()));
        all.into_iter().map(ToString::to_string).collect()
    }

    /// The shapes of the left-out claims whose periods overlap a selected claim of another cell.
    fn overlapping_shapes(&self) -> impl Iterator<Item = &ErasureNote> {
        self.imported.values().flat_map(|claims| {
            let selected = Vec::from_iter(claims.iter().filter(|it| it.is_selected));
            let reaches = move |claim: &&ImportedClaim| {
                (selected.iter()).any(|it| it.cell != claim.cell && claim.overlaps(it))
            };
            let left_out = claims.iter().filter(|it| !it.is_selected);
            left_out.filter(reaches).filter_map(|it| it.shape.as_ref())
        })
    }

    /// The selected claims that stay ended in a copy, and may count again in the original, by their
    /// questions.
    pub(super) fn replaced_by_withdrawn(&self) -> BTreeMap<&[String; 2], BTreeSet<RecordId>> {
        let mut replaced = BTreeMap::<_, BTreeSet<_>>::new();
        for withdrawn in &self.withdrawn {
            for (id, edition) in self.selected.get(&withdrawn.cell).into_iter().flatten() {
                if *edition < Some(withdrawn.edition) {
                    replaced.entry(&withdrawn.question).or_default().insert(*id);
                }
            }
        }
        replaced
    }
}

/// The note with the shape of a claim, if one key has signed it for an edition.
fn shape_note(claim: &Assertion, archive: &ClaimArchive) -> Option<ErasureNote> {
    let [signer] = claim.authors.as_slice() else {
        return None;
    };
    let (question, shape) = ClaimShape::of(archive.claim())?;
    Some(ErasureNote::Claim {
        signer: KeyStart::of(*signer),
        question,
        shape: ClaimShape {
            is_left_out: true,
            ..shape
        },
    })
}
