//! Finds the cells in which a filtered export leaves out a claim that had replaced one of its own.
//!
//! An edition of format version 5 lists those cells itself. For any other, the export gets the note
//! that erasing the claim would leave, so that the replaced claim does not count in the copy. The
//! same goes for a claim that no import has made, and for one that had superseded its parent.

use super::selection::PartSelection;
use api_types::json::parse_envelope;
use model::editions::{ClaimArchive, ClaimRole, EditionId, EditionMark, cell_of};
use model::erasure::{ErasureNote, KeyStart};
use model::record::{CellKey, TableEdition};
use model::{AgentId, RecordBody, RecordId};
use serde_json::Value;
use std::collections::BTreeSet;
use stemedb_client::NodeClient;
use terminal::console::warn;
use terminal::failure::CommandFailure;
use terminal::text::counted;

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

/// The notes for the selected claims that left-out ones have superseded, or replaced for all of
/// their periods. A note has no period, so the user is told of those that are replaced for a part.
pub(super) fn ended(
    client: &NodeClient,
    selection: &PartSelection<'_>,
) -> Result<Vec<String>, CommandFailure> {
    let mut notes = BTreeSet::new();
    for id in selection.parents() {
        let trace = (client.get_in_turn(&format!("/v1/trace/{id}"), &[])?).taken()?;
        let text = |path| trace.pointer(path).and_then(Value::as_str);
        let signer = text("/record/envelope/authors/0").and_then(AgentId::from_hex);
        let signer = signer.filter(|_| text("/excluded/reason") == Some("superseded"));
        notes.extend(signer.map(|it| ErasureNote::ended_claim(it, id)));
    }
    let mut partly_replaced = 0;
    for (question, claims) in selection.restated() {
        let verdicts = PeriodVerdicts::on(client, question)?;
        for claim in claims
            .iter()
            .filter(|it| verdicts.outdated.contains(&it.id))
        {
            if verdicts.is_whole && !verdicts.counting.contains(&claim.id) {
                notes.insert(ErasureNote::ended_claim(claim.signer, claim.id));
            } else {
                partly_replaced += 1;
            }
        }
    }
    if partly_replaced > 0 {
        warn(&format!(
            "left-out claims replace {} for some periods, in which a copy has the older values",
            counted(partly_replaced, "claim")
        ));
    }
    Ok(notes.iter().map(ToString::to_string).collect())
}

/// The claims on a question that count in some period, and those that are replaced in some.
struct PeriodVerdicts {
    counting: BTreeSet<RecordId>,
    outdated: BTreeSet<RecordId>,
    /// Whether the node has listed all periods and claims.
    is_whole: bool,
}

impl PeriodVerdicts {
    fn on(client: &NodeClient, [subject, predicate]: &[String; 2]) -> Result<Self, CommandFailure> {
        let read = |time: &str| {
            let terms = [
                ("subject", subject.as_str()),
                ("predicate", predicate),
                ("lens", "none"),
                ("valid_at", time),
            ];
            let terms = terms.map(|(name, value)| (name, value.to_owned()));
            client.get_in_turn("/v1/query", &terms)?.taken()
        };
        let id = |claim: &Value| RecordId::from_hex(claim.get("id")?.as_str()?);
        let timeline = read("each")?;
        let gaps = ["/meta/cursor", "/meta/more_claims/0", "/meta/abridged/0"];
        let mut this = Self {
            counting: BTreeSet::new(),
            outdated: BTreeSet::new(),
            is_whole: (gaps.iter()).all(|it| timeline.pointer(it).is_none_or(Value::is_null)),
        };
        for answer in listed(&timeline, "/result/answers") {
            (this.counting).extend(listed(answer, "/candidates").filter_map(id));
            // A timeline does not say why a claim is left out of a period.
            let time = answer.pointer("/period/valid_at").and_then(Value::as_str);
            let page = read(time.unwrap_or("any"))?;
            let excluded = listed(&page, "/result/answers/0/excluded");
            let outdated = excluded.filter(|it| it.get("reason") == Some(&"outdated".into()));
            (this.outdated).extend(outdated.filter_map(|it| id(it.get("claim")?)));
        }
        Ok(this)
    }
}

/// The elements of the array at `path`; none if there is no such array.
fn listed<'v>(value: &'v Value, path: &str) -> std::slice::Iter<'v, Value> {
    let list = value.pointer(path).and_then(Value::as_array);
    list.map(|it| it.iter()).unwrap_or_default()
}
