//! Encodes a [`TableCopy`] as a cursor: `t1`, followed by JSON in URL-safe Base64.

use super::absent::AbsentPredicates;
use super::copy::{EarlyRows, RowsChecksum, TableCopy};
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

impl TableBasis {
    /// An earlier release would take a provisional time for a stable one. Such a cursor therefore
    /// gets another digest, which makes that release reset the subscriber.
    fn in_cursor(self, is_provisional: bool) -> Self {
        Self(if is_provisional { !self.0 } else { self.0 })
    }
}

#[derive(Serialize, Deserialize)]
struct CursorContent {
    basis: TableBasis,
    settled: u64,
    partway: Option<(String, u64)>,
    early: Vec<String>,
    expires_ms: Option<u64>,
    // The cursors of release 0.2.0 lack the following fields.
    checksum: Option<RowsChecksum>,
    #[serde(skip_serializing_if = "Option::is_none")]
    provisional_since: Option<u64>,
    #[serde(default)]
    rulings: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    absent: Option<AbsentPredicates>,
}

pub(super) fn print(copy: &TableCopy, basis: TableBasis) -> String {
    let mut content = CursorContent {
        basis: basis.in_cursor(copy.is_provisional()),
        settled: copy.settled.to_bits(),
        partway: copy
            .partway
            .as_ref()
            .map(|(last, time)| (last.to_string(), time.to_bits())),
        early: copy.early.keys().map(ToString::to_string).collect(),
        expires_ms: copy.expires_ms,
        checksum: copy.checksum,
        provisional_since: copy.provisional_since.map(Stamp::to_bits),
        rulings: copy.rulings,
        absent: copy.absent.has_any().then(|| copy.absent.clone()),
    };
    let fitting = |content: &CursorContent| {
        let json = serde_json::to_vec(content).ok();
        json.filter(|it| it.len() <= JSON_BYTES_MAX)
    };
    let json = fitting(&content).or_else(|| {
        content.absent = None; // a warning is not worth a reset
        fitting(&content)
    });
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
    let content = content.filter(|it| it.basis == basis.in_cursor(it.provisional_since.is_some()));
    let Some(content) = content else {
        return Ok(None);
    };
    let subject = |name| Subject::new(name).or(Err(FeedError::Cursor));
    let mut copy = TableCopy {
        settled: Stamp::from_bits(content.settled),
        expires_ms: content.expires_ms,
        checksum: content.checksum,
        provisional_since: content.provisional_since.map(Stamp::from_bits),
        rulings: content.rulings,
        absent: content.absent.unwrap_or_default(),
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
    let mut absent = AbsentPredicates::default();
    absent.note_slice(&["nmae".to_owned()].into());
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
        checksum: Some(std::num::Wrapping(u64::MAX)),
        provisional_since: Some(Stamp::ZERO),
        rulings: 4,
        absent: absent.clone(),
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

#[test]
fn a_cursor_of_release_0_2_0_resumes() {
    let json = r#"{"basis":7,"settled":65536,"partway":null,"early":[],"expires_ms":0}"#;
    let cursor = format!("t1{}", URL_SAFE_NO_PAD.encode(json));
    let copy = TableCopy::as_of(Stamp::from_bits(65_536));
    assert_eq!(parse(&cursor, TableBasis(7), Stamp::MAX), Ok(Some(copy)));
}
