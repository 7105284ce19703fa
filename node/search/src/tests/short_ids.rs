//! Tests of an index that keeps only a column of short ids: its size, and its removals.

use super::{SOURCE, claim, filled, found, id, words};
use crate::{ClaimIndex, SourceText, TextValue};
use model::{RecordId, Stamp};

#[test]
fn removals_and_additions_of_one_commit_take_effect_in_their_order() {
    let folder = tempfile::tempdir().unwrap();
    let (mut index, before) = filled(folder.path());
    for (number, steps) in [(1, "-+"), (2, "-+-"), (3, "-+-+"), (8, "+-"), (9, "+-+")] {
        for (step, sign) in steps.chars().enumerate() {
            let subject = format!("s://{number}/{step}");
            match sign {
                '+' => index.add(&claim(number, &subject, "p", TextValue::Text("anew"))),
                _ => index.remove(&id(number)),
            }
            .unwrap();
        }
    }
    let source = SourceText {
        id: SOURCE,
        title: "Atlas",
        address: "",
        content: "",
        agents: &[],
    };
    index.add_source(&source).unwrap();
    let finder = index.commit("").unwrap();
    assert_eq!(
        found(&finder, &words("anew")),
        ["s://9/2 p", "s://3/3 p", "s://1/1 p"]
    );
    assert_eq!(finder.documents(), before.documents());
    index.erase(&SOURCE).unwrap();
    assert_eq!(
        index.commit("").unwrap().documents(),
        before.documents() - 1
    );
}

#[test]
fn a_cell_takes_few_bytes_and_no_full_batch_of_removals_loses_one() {
    const CELLS: u64 = 15_000;
    let folder = tempfile::tempdir().unwrap();
    let mut index = ClaimIndex::create(folder.path()).unwrap();
    for number in 0..CELLS {
        let subject = format!("item://i{:07}", number / 10);
        let predicate = format!("c{}", number % 10);
        let mut cell = claim(
            0,
            &subject,
            &predicate,
            TextValue::Number((number % 997) as f64),
        );
        cell.id = RecordId(*blake3::hash(&number.to_be_bytes()).as_bytes());
        cell.accepted = Stamp::from_bits(number);
        cell.source = Some(SOURCE);
        index.remove(&cell.id).unwrap();
        index.add(&cell).unwrap();
    }
    assert_eq!(index.commit("").unwrap().documents(), CELLS);
    let files = std::fs::read_dir(folder.path()).unwrap();
    let bytes: u64 = files.map(|it| it.unwrap().metadata().unwrap().len()).sum();
    assert!(bytes / CELLS < 32, "{} bytes a cell", bytes / CELLS);
}
