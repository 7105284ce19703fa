//! Replays the JSON fuzzer's corpus on every test run.

#[path = "../../../tests/fuzz/checks/corpus.rs"]
mod corpus;
#[path = "../../../tests/fuzz/checks/json_parser.rs"]
mod json_parser;

#[test]
fn no_text_of_the_corpus_breaks_a_rule() {
    assert_eq!(
        corpus::replay("json_parser", json_parser::check).unwrap(),
        Vec::<String>::new()
    );
}
