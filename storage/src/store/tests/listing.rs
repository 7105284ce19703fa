//! Compares a listing with reads of one question at a time.

use super::super::{ListingTerms, StatementDepth, StoreReader};
use super::records::{CLAIMS, RECORDS, question, record};
use super::world::TestStore;
use model::{QuestionSelector, Stamp};

#[test]
fn a_listing_in_pages_of_any_size_has_the_claims_of_each_question() {
    let world = TestStore::new().filled(0..RECORDS);
    let (_appender, reader, _) = world.open();
    let all = reader.questions(&QuestionSelector::All, None, 99).unwrap();
    let unwanted = all[0].subject.clone();
    let wanted = Vec::from_iter(all.into_iter().filter(|it| it.subject != unwanted));
    assert!(wanted.len() > 1);
    for (claims_max, entries, questions_max) in
        [(999, 999, 99), (999, 1, 99), (999, 999, 1), (0, 999, 99)]
    {
        let mut listed = Vec::new();
        let mut after = None;
        loop {
            let terms = ListingTerms {
                part: None,
                authors: None,
                after: after.as_ref(),
                as_of: Stamp::MAX,
                claims_max,
                depth: (entries > 1).then_some(StatementDepth {
                    statements: 1,
                    spare_claims: 0,
                }),
                entries,
                questions_max,
            };
            let page = reader
                .list_claims(terms, &|subject| *subject != unwanted)
                .unwrap();
            for (question, records) in reader.read_listed(page.questions, terms, |_, _| false) {
                let alone = reader.claims(
                    &question.subject,
                    &question.predicate,
                    Stamp::MAX,
                    999,
                    u64::MAX,
                );
                assert_eq!(records, (claims_max > 0).then_some(alone.unwrap().records));
                listed.push(question);
            }
            after = page.looked_to;
            if after.is_none() {
                break;
            }
        }
        assert_eq!(listed, wanted);
    }
}

#[test]
fn skipped_statements_are_read_only_if_one_was_accepted_late() {
    let world = TestStore::new().filled(2..CLAIMS);
    let (mut appender, reader, _) = world.open();
    let before = reader.last_stamp();
    appender.append(vec![record(1)], world.wall_ms + 1).unwrap();
    let terms = ListingTerms {
        part: None,
        authors: None,
        after: None,
        as_of: Stamp::MAX,
        claims_max: 999,
        depth: Some(StatementDepth {
            statements: 1,
            spare_claims: 0,
        }),
        entries: 999,
        questions_max: 99,
    };
    let count_unsure = |reader: &StoreReader| {
        let listed = reader.list_claims(terms, &|_| true).unwrap().questions;
        assert!(!listed.iter().any(|it| it.lists_claim_after(before)));
        let if_unsure = |it| reader.if_skipped_claim_after(it, before);
        let unsure = Vec::from_iter(listed.into_iter().filter_map(if_unsure));
        let count = unsure.len();
        let read = reader.read_listed(unsure, terms, |_, _| false);
        let counts = read.map(|(question, claims)| (question, claims.unwrap().len()));
        let with_claims = Vec::from_iter(counts.filter(|(_, count)| *count > 0));
        assert_eq!(with_claims, [(question(1), 5)]);
        count
    };
    assert_eq!(count_unsure(&reader), 1);
    // After a restart only the index can tell which question got the claim.
    drop((appender, reader));
    let (_appender, reader, _) = world.open();
    assert!(count_unsure(&reader) > 1);
}
