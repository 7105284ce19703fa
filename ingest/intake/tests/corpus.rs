//! Replays the saved corpus of the fuzz target `table_reader`.

#[path = "../../../tests/fuzz/checks/corpus.rs"]
mod corpus;
#[path = "../../../tests/fuzz/checks/table_reader.rs"]
mod table_reader;

#[test]
fn no_file_of_the_corpus_breaks_a_rule() {
    let broken = corpus::replay("table_reader", table_reader::check).unwrap();
    assert!(broken.is_empty(), "{broken:?}");
}
