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

#[test]
fn no_later_act_takes_the_past_of_an_ended_item_or_of_its_list() {
    let node = NodeFolder::start();
    node.run("identity add");
    let act = |words: &str| {
        node.output(&format!(
            "record value {}",
            words.replacen(' ', " p://ada allergy ", 1)
        ))
    };
    let held = |time: &str| node.prints(&format!("show table --valid-at {time}"));
    act("correct peanuts latex");
    act("end latex --period 2022");
    let past = held("2020");
    assert!(past.contains("peanuts; latex"), "{past}");
    act("correct pollen");
    assert!(held("now").contains("pollen"));
    let said = act("forget pollen");
    assert!(format!("{said:?}").contains("restores 1"), "{said:?}");
    assert_eq!(held("2020"), past);
    act("end peanuts --period 2023");
    act("remove latex");
    assert_eq!(held("2020"), past);
}
