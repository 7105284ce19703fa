//! `stemedb alias`: proposing, accepting and taking back other names, on a real node.

use crate::support::folder::NodeFolder;
use expect_test::expect;

const BANK: &str = "Name,People,Favourite drink\n\
    \"Korea, Rep.\",51700000,tea\nNiger,23300000,milk\nVietnam,96400000,coffee\n\
    Chad,15900000,soda\n";
const UN: &str = "Name,People,Favorite drink\nRepublic of Korea,51200000,tea\n\
    Nigeria,200900000,beer\nViet Nam,96400000,coffee\nChad,15900000,soda\n";

fn two_sources() -> NodeFolder {
    let node = NodeFolder::start();
    for (source, table) in [("bank", BANK), ("un", UN)] {
        node.write("t.csv", table);
        node.run(&format!(
            "import t.csv --subject c://{{Name}} --source {source}"
        ));
    }
    node
}

/// The pairs in a list of a command's JSON, each with its names in alphabetical order.
fn pairs(node: &NodeFolder, line: &str, list: &str) -> Vec<String> {
    let pair = |alias: &serde_json::Value| {
        let mut names = ["from", "to"].map(|end| alias[end].as_str().unwrap());
        names.sort_unstable();
        names.join(" = ")
    };
    let all = node.json(line);
    let mut pairs: Vec<_> = all[list].as_array().unwrap().iter().map(pair).collect();
    pairs.sort();
    pairs
}

fn subjects(node: &NodeFolder) -> usize {
    node.prints("show table --predicate people").lines().count() - 1
}

#[test]
fn twins_are_proposed_accepted_and_taken_back() {
    let node = two_sources();
    node.add_curator();
    let twins = [
        "c://Korea, Rep. = c://Republic of Korea",
        "c://Viet Nam = c://Vietnam",
    ];
    assert_eq!(pairs(&node, "alias propose", "proposals"), twins);
    assert_eq!(subjects(&node), 7);

    node.run("alias propose --accept-above 0.5");
    assert_eq!(pairs(&node, "alias list", "aliases"), twins);
    assert_eq!(pairs(&node, "alias propose", "proposals"), [""; 0]);
    assert_eq!(subjects(&node), 5);

    node.run("alias|remove|c://Vietnam|c://Viet Nam");
    assert_eq!(pairs(&node, "alias list", "aliases"), twins[..1]);
    assert_eq!(subjects(&node), 6);

    // At once, and with the same names and key.
    node.run("alias|add|c://Vietnam|c://Viet Nam");
    assert_eq!(subjects(&node), 5);
}

#[test]
fn an_edited_file_decides_which_proposals_count() {
    let node = two_sources();
    node.add_curator();
    node.run("alias propose --out twins.csv");
    let proposed = std::fs::read_to_string(node.folder.path().join("twins.csv")).unwrap();
    let edit = |line: &str| match line.split_once(',') {
        Some((_, rest)) if line.contains("Korea") => format!("no,{rest}\n"),
        Some((_, rest)) if line.contains("Viet") => format!("yes,{rest}\n"),
        _ => format!("{line}\n"),
    };
    node.write("twins.csv", &proposed.lines().map(edit).collect::<String>());
    let told = node.prints("alias import twins.csv");
    assert_eq!(told, "aliases: 1 created, 0 existing, 1 not accepted\n");
    let told = node.prints("alias import twins.csv");
    assert_eq!(told, "aliases: 0 created, 1 existing, 1 not accepted\n");

    node.write("bad.csv", "from,to\nc://Niger,c://NE\nc://Chad,c://Chad\n");
    let told = node.warns("alias import bad.csv");
    assert!(told.contains("line 3: expected two different"), "{told}");
    assert_eq!(pairs(&node, "alias list", "aliases").len(), 1);

    node.run("alias remove --file twins.csv");
    assert_eq!(pairs(&node, "alias list", "aliases"), [""; 0]);
}

#[test]
fn predicates_become_one_column() {
    let node = two_sources();
    node.add_curator();
    let proposed = pairs(&node, "alias propose --predicates", "proposals");
    assert_eq!(proposed, ["favorite_drink = favourite_drink"]);
    node.run("alias add --predicate favourite_drink favorite_drink");
    expect![[r"
        subject,favorite_drink,people
        c://Niger,milk,23300000
        c://Nigeria,beer,200900000
    "]]
    .assert_eq(&node.prints("show table --prefix c://N"));
}

#[test]
fn a_key_that_is_no_curators_adds_nothing_even_once_it_is_one() {
    let node = two_sources();
    node.run("identity add --name cat");
    for line in [
        "alias propose --accept-above 0.5",
        "alias add --predicate favourite_drink favorite_drink",
    ] {
        let told = node.warns(line);
        assert!(told.contains("curator add"), "{told}");
    }
    node.run("agent curator add cat");
    assert_eq!(pairs(&node, "alias list", "aliases"), [""; 0]);
}
