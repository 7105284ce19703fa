//! Encodes a [`TableCopy`] as a cursor: `t1`, followed by JSON in URL-safe Base64.

use super::copy::{EarlyRows, TableCopy};
use api::database::FeedError;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::Stamp;
use model::record::Subject;
use serde::{Deserialize, Serialize};

const VERSION: &str = "t1";
/// Maximum size of a cursor's JSON, so that it fits in the headers that proxies accept. A longer
/// cursor is left empty, and resuming from it resets the subscriber.
const JSON_BYTES_MAX: usize = 4_096;

/// A digest of everything that a table depends on, apart from its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TableBasis(pub(super) u64);

#[derive(Serialize, Deserialize)]
struct CursorContent {
    basis: TableBasis,
    settled: u64,
    partway: Option<(String, u64)>,
    early: Vec<String>,
    expires_ms: Option<u64>,
}

pub(super) fn print(copy: &TableCopy, basis: TableBasis) -> String {
    let json = serde_json::to_vec(&CursorContent {
        basis,
        settled: copy.settled.to_bits(),
        partway: copy
            .partway
            .as_ref()
            .map(|(last, time)| (last.to_string(), time.to_bits())),
        early: copy.early.keys().map(ToString::to_string).collect(),
        expires_ms: copy.expires_ms,
    });
    let json = json.ok().filter(|it| it.len() <= JSON_BYTES_MAX);
    format!(
        "{VERSION}{}",
        URL_SAFE_NO_PAD.encode(json.as_deref().unwrap_or(b"null"))
    )
}

/// Decodes a cursor. Returns `None` if the subscriber must start again with the whole table.
pub(super) fn parse(
    text: &str,
    basis: TableBasis,
    now: Stamp,
) -> Result<Option<TableCopy>, FeedError> {
    let json = text
        .strip_prefix(VERSION)
        .and_then(|it| URL_SAFE_NO_PAD.decode(it).ok());
    let content: Option<CursorContent> = json
        .and_then(|it| serde_json::from_slice(&it).ok())
        .ok_or(FeedError::Cursor)?;
    let Some(content) = content.filter(|it| it.basis == basis) else {
        return Ok(None);
    };
    let subject = |name| Subject::new(name).or(Err(FeedError::Cursor));
    let mut copy = TableCopy {
        settled: Stamp::from_bits(content.settled),
        expires_ms: content.expires_ms,
        ..TableCopy::default()
    };
    if let Some((last, time)) = content.partway {
        copy.partway = Some((subject(last)?, Stamp::from_bits(time)));
    }
    for name in content.early {
        copy.early.insert(
            subject(name)?,
            EarlyRows {
                as_of: now,
                rows: None,
            },
        );
    }
    Ok(Some(copy))
}

#[test]
fn a_cursor_has_its_copy_or_leads_to_a_reset() {
    let [basis, other] = [1, 2].map(TableBasis);
    let now = Stamp::end_of_ms(9);
    let subject = |number| Subject::new(format!("a://{number}")).unwrap();
    let copy = |early| TableCopy {
        settled: Stamp::end_of_ms(1),
        partway: Some((subject(5), Stamp::end_of_ms(2))),
        early: (0..early)
            .map(|it| {
                (
                    subject(it),
                    EarlyRows {
                        as_of: now,
                        rows: None,
                    },
                )
            })
            .collect(),
        expires_ms: Some(3),
    };
    assert_eq!(
        parse(&print(&copy(2), basis), basis, now),
        Ok(Some(copy(2)))
    );
    assert_eq!(parse(&print(&copy(2), basis), other, now), Ok(None));
    assert_eq!(parse(&print(&copy(999), basis), basis, now), Ok(None));
    assert_eq!(
        parse(&print(&copy(2), basis)[..30], basis, now),
        Err(FeedError::Cursor)
    );
}
