//! Checks the fuzzing corpus of records and segments again on every run.

#[path = "../../tests/fuzz/checks/corpus.rs"]
mod corpus;
#[path = "../../tests/fuzz/checks/row_frame.rs"]
mod row_frame;
#[path = "../../tests/fuzz/checks/segment_reader/mod.rs"]
mod segment_reader;
#[path = "../../tests/fuzz/checks/stored_record.rs"]
mod stored_record;

#[test]
fn no_archive_of_the_corpus_breaks_a_rule() {
    assert_eq!(
        corpus::replay("stored_record", stored_record::check).unwrap(),
        Vec::<String>::new()
    );
}

#[test]
fn no_log_of_the_corpus_breaks_a_rule() {
    assert_eq!(
        corpus::replay("segment_reader", segment_reader::check).unwrap(),
        Vec::<String>::new()
    );
}

#[test]
fn no_row_of_the_corpus_breaks_a_rule_even_with_a_changed_byte() {
    let with_each_byte_changed = |payload: &[u8]| {
        row_frame::check(payload);
        for at in 0..payload.len() {
            row_frame::check(&payload[..at]);
            for mask in [1, 2, 0x40, 0x80] {
                let mut changed = payload.to_vec();
                changed[at] ^= mask;
                row_frame::check(&changed);
            }
        }
    };
    assert_eq!(
        corpus::replay("row_frame", with_each_byte_changed).unwrap(),
        Vec::<String>::new()
    );
}
