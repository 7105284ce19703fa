//! Arrays, imported into a real node and read back.

use crate::support::folder::NodeFolder;
use serde_json::json;

#[test]
fn swapped_coordinates_conflict_and_swapped_tags_do_not() {
    let node = NodeFolder::start();
    for (source, at, tags) in [
        ("one", [45, 10, 10], ["old", "big"]),
        ("two", [10, 45, 10], ["big", "old"]),
    ] {
        node.write(
            "t.json",
            &json!([{"id": "a", "at": at, "tags": tags}]).to_string(),
        );
        node.run(&format!(
            "import t.json --subject g://{{id}} --source {source}"
        ));
    }
    let answer = node.prints("query g://a at");
    assert!(answer.contains("In order: 10, 45, 10"), "{answer}");
    assert!(answer.contains("A tie: the list [10, 45, 10]"), "{answer}");
    for command in ["contested", "query g://a at --lens skeptic"] {
        let shown = node.prints(command);
        assert!(
            shown.contains("45, 10, 10") && shown.contains("10, 45, 10"),
            "{shown}"
        );
        assert!(!shown.contains("tags"), "{shown}");
    }
}
