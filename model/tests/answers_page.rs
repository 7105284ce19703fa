//! Recomputes the example of `docs/reference/answers.md`.

use model::id::ArchivedAgentId;
use model::lens::*;
use model::record::{Confidence, Lifecycle, SourceClass, Validity};
use model::{AgentId, RecordId, Stamp, Timestamp};

const PAGE: &str = include_str!("../../docs/reference/answers.md");

/// The cells of the table with this header.
fn table(header: &str) -> Vec<Vec<&'static str>> {
    let lines = PAGE.lines().skip_while(|line| !line.starts_with(header));
    let rows = lines.skip(2).take_while(|line| line.starts_with('|'));
    rows.map(|row| row.trim_matches('|').split('|').map(str::trim).collect())
        .collect()
}

fn millionths(text: &str) -> u32 {
    let number = Confidence::new(text.parse().unwrap()).unwrap();
    number.millionths().unsigned_abs()
}

fn decimal(millionths: u64) -> String {
    let text = format!("{}.{:06}", millionths / 1_000_000, millionths % 1_000_000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[test]
fn the_example_comes_out_as_the_page_says() {
    let rows = table("| source | value |");
    let authors: Vec<_> = (0..5).map(|n| [ArchivedAgentId([n; 32])]).collect();
    let sources = || rows.iter().zip(&authors);
    let claims: Vec<_> = sources()
        .map(|(row, authors)| StoredClaim {
            end: None,
            id: RecordId(authors[0].0),
            received_at: Stamp::ZERO,
            authors,
            timestamp: Timestamp::from_ms(0).unwrap(),
            value: ClaimValue::Text(row[1]),
            unit: "",
            written: None,
            position: None,
            added: None,
            subject: "",
            restated_at: Stamp::ZERO,
            linked_signers: None,
            is_of_a_set: false,
            marks: model::record::ClaimMarks::default(),
            confidence: millionths(row[2]),
            source_class: SourceClass::Community,
            lifecycle: Lifecycle::Approved,
            parent: None,
            source: None,
            epoch: None,
            validity: Validity::default(),
        })
        .collect();
    let trust = sources().map(|(row, author)| (AgentId(author[0].0), millionths(row[3]).into()));
    let context = LensContext {
        trust: trust.collect(),
        ..LensContext::default()
    };
    let resolution = resolve_by_default(&claims, &LensTerms::at(Stamp::MAX), &context, &|_| true);
    let LensOutcome::Decision(Some(decision)) = resolution.outcome else {
        panic!("a winner")
    };
    assert_eq!(decision.runners_up.len(), 4);
    for ranked in [decision.winner].iter().chain(&decision.runners_up) {
        assert_eq!(decimal(ranked.weight), rows[ranked.claim][4]);
    }
    let value = |row: &ValueRow| {
        let variants: Vec<_> = row.variants.iter().map(|claim| rows[*claim][1]).collect();
        let ValueWeight { weight, share } = row.weight.unwrap();
        vec![
            rows[row.claim][1].to_owned(),
            row.voices.to_string(),
            variants.join(", "),
            decimal(weight),
            decimal(share.unwrap()),
        ]
    };
    let support = resolution.summary.unwrap().support.unwrap();
    let values: Vec<_> = support.rows.iter().map(value).collect();
    assert_eq!(values, table("| value | sources |"));
}
