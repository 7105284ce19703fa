//! Writes rows: claims that share one frame on disk, once format version 4 is active.

use super::change::{CHANGE_MAX, until_found};
use crate::client::{HttpRequest, SigningAuthor};
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use api_types::json::envelope_json;

/// How many rows are written. Each of five nodes then has several.
const ROWS: u64 = 24;
/// The predicates of each row.
const COLUMNS: [&str; 3] = ["name", "town", "kind"];

/// Uploads the rows through the first node, until every claim is acknowledged.
pub(super) fn write_rows(run: &mut SimRun) -> Result<(), RunFailure> {
    let author = SigningAuthor::numbered(ROWS);
    let mut lines = Vec::new();
    for row in 0..ROWS {
        let cell = |column| author.claim(&format!("sim://row/{row}"), column, "cell", EPOCH_MS);
        lines.extend(COLUMNS.map(|column| envelope_json(cell(column).envelope())));
    }
    let request = HttpRequest::post("/v1/records", lines.join(&b'\n'));
    until_found(run, "rows are written", CHANGE_MAX, |run| {
        let receipts = run.ask(0, request.clone())?.map(|answer| answer.text());
        let receipts = receipts.unwrap_or_default();
        let is_stored = receipts.matches("\"received_at\"").count() == lines.len();
        Ok(is_stored.then_some(()).ok_or(receipts))
    })
}
