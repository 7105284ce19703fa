//! Tests which subjects a tail finds.

use super::claim;
use crate::{ClaimIndex, TailLookup, TextValue};
use model::record::Subject;
use model::search::SubjectPart;
use model::{Home, SubjectTail};

#[test]
fn a_tail_finds_its_subjects_in_order_across_segments() {
    let folder = tempfile::tempdir().unwrap();
    let mut index = ClaimIndex::create(folder.path()).unwrap();
    for (number, subject) in (1..).zip(["c/y/z", "a/y/z", "a/xy/z", "b/y/z", "a/y/z", "z", "z/a"]) {
        index
            .add(&claim(number, subject, "p", TextValue::Boolean(true)))
            .unwrap();
        if number == 3 {
            index.commit("").unwrap();
        }
    }
    let finder = index.commit("").unwrap();
    for (tail, first, prefix, max, expected) in [
        ("y/z", "", "", 9, "a/y/z b/y/z c/y/z"),
        ("z", "", "", 9, "a/xy/z a/y/z b/y/z c/y/z z"),
        ("b/y/z", "", "", 9, "b/y/z"),
        ("y/z", "b/y/z", "", 1, "b/y/z"),
        ("y/z", "", "c/", 1, "c/y/z"),
        ("y/z", "zz", "", 9, ""),
        ("y", "", "", 9, ""),
    ] {
        let first = Subject::new(first).ok();
        let lookup = TailLookup {
            tail: &SubjectTail::new(tail).unwrap(),
            first: first.as_ref(),
            parts: &Vec::from_iter(Subject::new(prefix).map(SubjectPart::Beginning)),
            homes: (0..Home::COUNT).filter_map(Home::from_number).collect(),
            max,
        };
        let found = finder.subjects_with_tail(&lookup).unwrap();
        assert_eq!(
            Vec::from_iter(found.iter().map(Subject::as_str)).join(" "),
            expected
        );
    }
}
