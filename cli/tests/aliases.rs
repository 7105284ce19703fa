//! `stemedb alias` on a real node: proposing, accepting and retracting aliases.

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

/// Runs a command and returns the alias pairs in its JSON field `list`, each with its names sorted.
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

    // The alias can be added again immediately, with the same names and key.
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

#[test]
fn a_refused_pair_is_never_proposed_again() {
    let node = two_sources();
    node.add_curator();
    node.write(
        "no.csv",
        "from,to,accept\nc://Vietnam,c://Viet Nam,no\nc://Niger,c://Chad,\n",
    );
    node.write("typo.csv", "from,to,kind,accept\na,b,subjekt,no\n");
    assert!(
        node.warns("alias import typo.csv")
            .contains("line 2: expected `subject`")
    );
    node.run("alias import no.csv");
    node.run("alias refuse --predicate favourite_drink favorite_drink");
    let refused = [
        "c://Viet Nam = c://Vietnam",
        "favorite_drink = favourite_drink",
    ];
    assert_eq!(pairs(&node, "alias list --refused", "refusals"), refused);
    let told = node.prints("alias|refuse|c://Viet Nam|c://Vietnam");
    assert_eq!(told, "refusals: 0 created, 1 existing\n");
    assert_eq!(
        pairs(&node, "alias propose --predicates", "proposals"),
        [""; 0]
    );

    // The refused pair is not joined through a new name either.
    node.run("alias add c://Vietnam c://Vietnamm");
    node.run("alias propose --accept-above 0.5");
    let joined = [
        "c://Korea, Rep. = c://Republic of Korea",
        "c://Vietnam = c://Vietnamm",
    ];
    assert_eq!(pairs(&node, "alias list", "aliases"), joined);

    node.run("alias remove --refused --file no.csv");
    let proposed = pairs(&node, "alias propose", "proposals");
    assert_eq!(proposed, ["c://Viet Nam = c://Vietnamm"]);
}

#[test]
fn a_refusal_counts_only_for_a_curator_of_both_names() {
    let node = two_sources();
    node.run("identity add --name cat");
    node.run("agent curator add cat --prefix c://");
    node.run("alias refuse c://Niger c://Nigeria");
    for line in [
        "alias refuse c://Niger d://Niger",
        "alias refuse --predicate people area",
    ] {
        let told = node.warns(line);
        assert!(told.contains("1 of 1 refusals were not saved"), "{told}");
    }
    let refused = pairs(&node, "alias list --refused", "refusals");
    assert_eq!(refused, ["c://Niger = c://Nigeria"]);
}

#[test]
fn a_refusal_is_erased_with_either_subject() {
    let node = two_sources();
    node.add_curator();
    node.run("alias refuse c://Niger c://Nigeria");
    node.run("alias refuse c://Niger c://Chad");
    node.run("record erase --subject c://Nigeria --yes");
    let refused = pairs(&node, "alias list --refused", "refusals");
    assert_eq!(refused, ["c://Chad = c://Niger"]);
}

#[test]
fn a_review_shows_doubtful_pairs_side_by_side_and_keeps_the_verdicts() {
    let node = NodeFolder::start();
    node.add_curator();
    for (source, table) in [
        (
            "erp",
            "id,name,staff\n1,Avalon Mills North,120\n2,Corvina Steel Works,70\n3,Brixa,5\n",
        ),
        (
            "crm",
            "id,name,staff\n1,Avalon Mills South,119\n2,Corvina Steel Trade,69\n3,Brixa,5\n",
        ),
    ] {
        node.write("t.csv", table);
        node.run(&format!(
            "import t.csv --subject {source}://{{id}} --source {source}"
        ));
    }
    let shown = node.given("review --pairs", "n\nu\ny\nn\n");
    let lines = Vec::from_iter(shown.lines());
    for line in [
        " name   Corvina Steel Trade  Corvina Steel Works",
        " staff  69                   70",
        "doubtful pairs: 1 joined, 1 refused, 0 open",
        "Skipped 1 sure pair, which `stemedb alias propose --accept-above 0.8` joins.",
    ] {
        assert!(lines.contains(&line), "{shown}");
    }
    let joined = pairs(&node, "alias list", "aliases");
    assert_eq!(joined, ["crm://1 = erp://1"]);
    let refused = pairs(&node, "alias list --refused", "refusals");
    assert_eq!(refused, ["crm://2 = erp://2"]);
    assert_eq!(pairs(&node, "review --pairs", "pairs"), [""; 0]);
}

#[test]
fn every_earlier_state_of_the_aliases_can_be_asked_for_in_any_order() {
    let node = NodeFolder::start();
    node.add_curator();
    node.write("t.csv", "id,is\na,1\nb,1\nc,1\nd,1\n");
    node.run("import t.csv --subject t://{id}");
    let mut states = Vec::new();
    for (change, expected) in [
        ("add t://a t://b", "subject,is t://b,1 t://c,1 t://d,1"),
        (
            "add --predicate is was",
            "subject,was t://b,1 t://c,1 t://d,1",
        ),
        ("add t://c t://d", "subject,was t://b,1 t://d,1"),
        ("remove --predicate is was", "subject,is t://b,1 t://d,1"),
        ("remove t://a t://b", "subject,is t://a,1 t://b,1 t://d,1"),
        ("add t://d t://c", "subject,is t://a,1 t://b,1 t://c,1"),
    ] {
        node.run(&format!("alias {change}"));
        let as_of = node.json("query t://a is")["meta"]["as_of"].clone();
        states.push((as_of, expected));
    }
    for (as_of, expected) in states.iter().rev().chain(&states) {
        let table = node.prints(&format!("show table --as-of {}", as_of.as_str().unwrap()));
        assert_eq!(Vec::from_iter(table.lines()).join(" "), *expected);
    }
}
