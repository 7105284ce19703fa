//! Rows in a store request: the claims of a row send their common bytes once, as the log stores
//! them. The receiver restores each archive before it reads anything else of the record.

use crate::field::within;
use crate::limits::MESSAGE_BYTES_MAX;
use crate::malformed::{FieldFault, MalformedMessage};
use crate::wire;
use model::AgentId;
use model::row_template::{self, RowTemplate};

/// Moves the common bytes of each row in `request` into a template. Nodes before format version 4
/// cannot read the result.
pub fn share_rows(request: &mut wire::StoreRequest) {
    // The archive of a claim begins with its first author.
    let are_alike = |one: &wire::Record, next: &wire::Record| {
        let [author, other] = [one, next].map(|it| it.archive.get(..AgentId::LENGTH));
        (one.kind, one.home, author) == (next.kind, next.home, other)
    };
    let mut skipped = 0;
    for records in request.records.chunk_by_mut(are_alike) {
        let cells = u32::try_from(records.len()).unwrap_or(u32::MAX);
        match strip(records) {
            Some(template) => request.rows.push(wire::SharedRow {
                skipped: std::mem::take(&mut skipped),
                cells,
                template,
            }),
            None => skipped += cells,
        }
    }
}

/// Leaves each archive only its own bytes, and returns the template; `None` for a lone record.
fn strip(records: &mut [wire::Record]) -> Option<Vec<u8>> {
    if records.len() < 2 {
        return None;
    }
    let archives = Vec::from_iter(records.iter().map(|it| &*it.archive));
    let runs = row_template::encode(&archives);
    let template = RowTemplate::parse(&runs)?;
    for record in records {
        let mut cell = Vec::with_capacity(template.cell_bytes(&record.archive));
        template.strip(&record.archive, &mut cell);
        record.archive = cell.into();
    }
    Some(runs)
}

/// The inverse of [`share_rows`]. Templates may add no more bytes than a message can have.
pub(super) fn restore_rows(request: &mut wire::StoreRequest) -> Result<(), MalformedMessage> {
    let mut rest = request.records.as_mut_slice();
    let mut added_bytes = 0_usize;
    for row in std::mem::take(&mut request.rows) {
        let skipped = rest.split_off_mut(..row.skipped as usize);
        let records = skipped.and_then(|_| rest.split_off_mut(..row.cells as usize));
        let records = records.ok_or(FieldFault::OutOfRange.of("rows.cells"))?;
        let template = RowTemplate::parse(&row.template);
        let template = template.ok_or(FieldFault::OutOfRange.of("rows.template"))?;
        for record in records {
            // A template of empty runs adds no bytes, but takes time.
            let bytes = template.archive_bytes_min.max(row.template.len() / 2);
            added_bytes = added_bytes.saturating_add(bytes);
            within(added_bytes, MESSAGE_BYTES_MAX, "rows")?;
            let mut archive = Vec::new();
            template.fill(&record.archive, &mut archive);
            record.archive = archive.into();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn request(records: impl IntoIterator<Item = (u32, Vec<u8>)>) -> wire::StoreRequest {
        let record = |(home, archive): (u32, Vec<u8>)| wire::Record {
            home,
            archive: archive.into(),
            ..wire::Record::default()
        };
        wire::StoreRequest {
            records: records.into_iter().map(record).collect(),
            ..wire::StoreRequest::default()
        }
    }

    fn row(value: u8) -> (u32, Vec<u8>) {
        (1, [[7; 150], [value; 150], [9; 150]].concat())
    }

    proptest! {
        #[test]
        fn any_records_are_restored(
            records in prop::collection::vec(
                (0..2_u32, 0..40_usize, prop::collection::vec(0..3_u8, 0..30)),
                0..12,
            ),
        ) {
            let archive = |(home, shared, own)| (home, [vec![7; shared], own].concat());
            let sent = request(records.into_iter().map(archive));
            let mut received = sent.clone();
            share_rows(&mut received);
            restore_rows(&mut received).unwrap();
            prop_assert_eq!(received, sent);
        }
    }

    #[test]
    fn a_row_sends_its_common_bytes_once() {
        let mut sent = request([(2, vec![1; 450])].into_iter().chain([1, 2, 3].map(row)));
        share_rows(&mut sent);
        let lengths = Vec::from_iter(sent.records.iter().map(|it| it.archive.len()));
        assert_eq!(lengths, [450, 150, 150, 150]);
        assert_eq!((sent.rows[0].skipped, sent.rows[0].cells), (1, 3));
    }

    #[test]
    fn a_row_that_exceeds_its_records_or_a_message_is_refused() {
        let refused = |change: fn(&mut wire::SharedRow)| {
            let mut sent = request([1, 2].map(row));
            share_rows(&mut sent);
            change(&mut sent.rows[0]);
            restore_rows(&mut sent).unwrap_err()
        };
        let beyond = FieldFault::OutOfRange.of("rows.cells");
        assert_eq!(refused(|it| it.cells = 3), beyond);
        assert_eq!(refused(|it| it.skipped = u32::MAX), beyond);
        let malformed = FieldFault::OutOfRange.of("rows.template");
        assert_eq!(refused(|it| it.template.truncate(9)), malformed);
        let zeros = FieldFault::TooLong(MESSAGE_BYTES_MAX, 1 << 26).of("rows");
        let run = |it: &mut wire::SharedRow| it.template = vec![128, 128, 128, 128, 1];
        assert_eq!(refused(run), zeros);
    }
}
