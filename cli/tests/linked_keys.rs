//! Sources and agents whose keys change, and strangers who take their names.
//!
//! Each machine is a key folder: `old` has the first key of the source Shop, and `keys` has only
//! that of the curator `cat`.

use crate::support::folder::NodeFolder;
use crate::support::key;
use api_types::json::envelope_json;
use ed25519_dalek::SigningKey;
use model::editions::EditionId;
use model::record::{Authors, Brief, Content, Import, OpaqueKind as _, Source, SourceClass};
use model::{AgentId, RecordBody, Timestamp};
use serde_json::{Value, json};
use signing::key_folder::KeyFolder;
use std::collections::BTreeMap;

const FIRST: &str = "sku,price\na,10\nb,20\nc,30\n";
const SECOND: &str = "sku,price\na,15\nb,20\n";

/// The command that imports `p.csv` as Shop's edition of this month of 2025.
fn import(month: u8, machine: &str) -> String {
    format!(
        "import p.csv --subject p://{{sku}} --source Shop --date 2025-0{month}-01 --prune \
         --key-dir {machine}"
    )
}

/// A database with Shop's first edition, and the id of Shop. Its second edition is in `p.csv`.
fn with_shop() -> (NodeFolder, String) {
    let node = NodeFolder::start();
    node.add_curator();
    node.write("p.csv", FIRST);
    node.run(&import(1, "old"));
    node.write("p.csv", SECOND);
    let shop = key_of(&node, "Shop", "old");
    (node, shop)
}

fn key_of(node: &NodeFolder, name: &str, machine: &str) -> String {
    let shown = node.json(&format!("identity show {name} --key-dir {machine}"));
    shown["agent_id"].as_str().unwrap().to_owned()
}

/// Makes a key for Shop on `machine`, which asks to join. Returns that key.
fn join(node: &NodeFolder, machine: &str) -> String {
    node.run(&format!("identity join Shop --key-dir {machine}"));
    key_of(node, "Shop", machine)
}

fn prices(node: &NodeFolder, flags: &str) -> String {
    let line = format!("show table --prefix p:// --csv {flags}");
    Vec::from_iter(node.prints(line.trim_end()).lines().skip(1)).join(" ")
}

fn answer(node: &NodeFolder, question: &str) -> Value {
    node.json(&format!("query {question}"))["result"]["answers"][0].clone()
}

/// Runs a command that must be refused, and returns its message.
fn refused(node: &NodeFolder, line: &str) -> String {
    let output = node.output(line);
    assert_eq!(output.status.code(), Some(3), "{line}: {output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// The printed command that contains `words`, without the program's name, quotes and comment.
pub(crate) fn printed(message: &str, words: &str) -> String {
    let commands = message.lines();
    let mut commands = commands.filter_map(|line| line.strip_prefix("    stemedb "));
    let line = commands.find(|line| line.contains(words)).expect(message);
    line.split("    #").next().unwrap().replace('\'', "")
}

#[test]
fn an_unknown_key_writes_nothing_and_the_sources_key_can_be_brought_over() {
    let (node, _) = with_shop();
    let stored = node.prints("record export");
    let message = refused(&node, &import(6, "new"));
    assert_eq!(refused(&node, &import(6, "new")), message);
    assert_eq!(node.prints("record export"), stored);
    assert_eq!(node.json("identity list --key-dir new")["keys"], json!([]));

    node.run(&format!("{} --key-dir old", printed(&message, "export")));
    node.run(&printed(&message, "identity import"));
    node.run(&import(6, "new"));
    assert_eq!(prices(&node, ""), "p://a,15 p://b,20");
}

#[test]
fn a_curator_replaces_a_lost_key_and_claims_and_rules_carry_over() {
    let (node, shop) = with_shop();
    node.write("other.csv", "sku,price\na,11\n");
    node.run("import other.csv --subject p://{sku} --source Other --date 2025-09-01 --key-dir x");
    node.run("predicate rule set price --prefer Shop --key cat");
    let first = "p://a,10 p://b,20 p://c,30";
    assert_eq!(prices(&node, ""), first);
    let before = node.json("query p://a price")["meta"]["as_of"].clone();

    let asked = node.run(&printed(&refused(&node, &import(6, "new")), "join"));
    let waiting = refused(&node, &import(6, "new"));
    assert_eq!(printed(&waiting, "succeed"), printed(&asked, "succeed"));
    node.run(&format!("{} --key cat", printed(&asked, "succeed")));
    node.run(&import(6, "new"));
    let second = "p://a,15 p://b,20";
    assert_eq!(prices(&node, ""), second);
    let as_of = format!("--as-of {}", before.as_str().unwrap());
    assert_eq!(prices(&node, &as_of), first);

    let new = key_of(&node, "Shop", "new");
    let winner = &answer(&node, "p://a price")["winner"];
    assert_eq!(winner["authors"], json!([shop]));
    assert_eq!(winner["signed_by"], json!([new]));
    for key in [&shop, &new] {
        for (subject, price) in [("p://a", 15), ("p://b", 20)] {
            let own = answer(&node, &format!("{subject} price --agent {key}"));
            assert_eq!(own["winner"]["object"]["value"], price);
        }
    }
    assert!(refused(&node, &import(7, "old")).contains("is retired"));

    // Another cluster gets the records backwards: the links come before the claims that they join.
    let other = NodeFolder::start();
    other.run(&format!(
        "agent curator add {}",
        key_of(&node, "cat", "keys")
    ));
    let records = node.prints("record export");
    other.write(
        "all.ndjson",
        &Vec::from_iter(records.lines().rev()).join("\n"),
    );
    other.run("import all.ndjson");
    assert_eq!(prices(&other, ""), second);
}

#[test]
fn a_withdrawal_names_the_links_that_end_and_their_keys_import_nothing_until_restored() {
    let (node, _) = with_shop();
    let new = join(&node, "new");
    node.run(&format!("identity succeed {new} --key cat"));
    node.run(&import(6, "new"));
    let said = node.run("agent curator remove cat --withdraw");
    assert!(said.contains("1 key link,"), "{said}");

    node.write("p.csv", "sku,price\na,16\n");
    let stored = node.prints("record export");
    let message = refused(&node, &import(7, "new"));
    assert_eq!(
        printed(&message, "identity link"),
        printed(&said, "identity link")
    );
    assert_eq!(node.prints("record export"), stored);

    node.run("identity add --name bob --key-dir bob");
    node.run("agent curator add bob --key-dir bob");
    for verb in ["identity link", "identity succeed"] {
        node.run(&format!("{} --key bob --key-dir bob", printed(&said, verb)));
    }
    node.run(&import(7, "new"));
    assert_eq!(prices(&node, ""), "p://a,16");
    assert!(refused(&node, &import(8, "old")).contains("is retired"));
}

#[test]
fn a_key_that_waits_goes_on_as_a_namesake_or_once_its_request_is_taken_back() {
    let (node, _) = with_shop();
    join(&node, "new");
    let message = refused(&node, &import(6, "new"));
    node.run(&printed(&message, "--namesake"));
    // The key is checked even after the names of many other sources.
    let rows = String::from_iter((0..40).map(|number| format!("z,{number},Agency {number}\n")));
    node.write("many.csv", &format!("sku,price,by\n{rows}a,99,Shop\n"));
    let many = "import many.csv --subject p://{sku} --source {by} --key-dir new";
    assert!(refused(&node, many).contains("is not admitted"));

    let message = refused(&node, &import(7, "new"));
    node.run(&printed(&message, "identity unlink"));
    node.run(&import(7, "new"));
}

#[test]
fn a_second_key_needs_consent_and_authority_and_can_be_unlinked() {
    let (node, shop) = with_shop();
    node.run("identity add --name eve --key-dir eve");
    let eve = key_of(&node, "eve", "eve");
    let annex = format!("identity link {shop} --identity {eve} --key-dir eve");
    assert!(refused(&node, &annex).contains("has not asked"));
    let new = join(&node, "new");
    let by_stranger = format!("identity link {new} --key eve --key-dir eve");
    assert!(refused(&node, &by_stranger).contains("no effect"));

    node.run("retract p://c price --key Shop --key-dir old");
    node.run("assert p://d price 40 --key Shop --key-dir old");
    let claim = answer(&node, "p://d price")["winner"]["id"].clone();
    node.output(&format!(
        "retract {} --key Shop --key-dir new",
        claim.as_str().unwrap()
    ));
    // The second query fills the cache of answers, which the link must then clear.
    for _ in 0..2 {
        assert_eq!(answer(&node, "p://d price")["winner"]["id"], claim);
    }
    node.run(&format!("identity link {new} --key-dir old"));
    assert_eq!(answer(&node, "p://d price")["winner"], Value::Null);
    node.run("retract p://b price --key Shop --key-dir new");
    assert_eq!(prices(&node, ""), "p://a,10");

    node.run(&format!("identity unlink {new} --key-dir old"));
    assert_eq!(prices(&node, ""), "p://a,10 p://b,20 p://d,40");
}

#[test]
fn unchanged_rows_stay_when_the_key_of_an_earlier_edition_is_unlinked() {
    let (node, _) = with_shop();
    let new = join(&node, "new");
    node.run(&format!("identity link {new} --key-dir old"));
    node.write("p.csv", "sku,price\na,11\nb,20\nc,30\n");
    node.run(&import(2, "new"));
    node.write("p.csv", "sku,price\na,12\nb,20\nc,30\n");
    node.run(&import(3, "old"));
    node.run(&format!("identity unlink {new} --key-dir old"));
    let table = prices(&node, "");
    assert!(table.ends_with("p://b,20 p://c,30"), "{table}");
}

#[test]
fn a_leaked_key_keeps_its_past_and_can_change_nothing_more() {
    let (node, shop) = with_shop();
    let new = join(&node, "new");
    node.run(&format!("identity succeed {new} --leaked --key cat"));
    let thief = "--key Shop --key-dir old";
    node.output(&format!("assert p://a price 1 {thief}"));
    node.output(&format!("retract p://b price {thief}"));
    refused(&node, &format!("identity revoke {new} {thief}"));
    refused(&node, &format!("identity link {shop} {thief}"));
    assert_eq!(prices(&node, ""), "p://a,10 p://b,20 p://c,30");
    assert_eq!(
        answer(&node, "p://a price")["excluded"][0]["reason"],
        "blocked"
    );
    node.run(&import(6, "new"));
    assert_eq!(prices(&node, ""), "p://a,15 p://b,20");
}

#[test]
fn a_key_that_is_linked_to_a_curator_is_no_curator() {
    let (node, _) = with_shop();
    node.run("decide p://a price 12 --reason invoice --key cat");
    let cat = key_of(&node, "cat", "keys");
    node.run(&format!(
        "identity join kitten --identity {cat} --key-dir new"
    ));
    node.run(&format!("identity link {}", key_of(&node, "kitten", "new")));
    let kitten = "--key kitten --key-dir new";
    for subject in ["p://a", "p://b"] {
        let claim = answer(&node, &format!("{subject} price"))["winner"]["id"].clone();
        node.output(&format!("retract {} {kitten}", claim.as_str().unwrap()));
    }
    node.output(&format!("assert p://a price 13 {kitten}"));
    assert_eq!(prices(&node, ""), "p://a,12 p://b,20 p://c,30");
}

#[test]
fn a_namesake_gains_nothing_and_is_told_apart() {
    let (node, shop) = with_shop();
    node.run("predicate rule set price --prefer Shop --key cat");
    let message = refused(&node, &import(6, "new"));
    node.run(&printed(&message, "--namesake"));
    let namesake = key_of(&node, "Shop", "new");
    assert_eq!(prices(&node, ""), "p://a,10 p://b,20 p://c,30");
    // Neither source stops the other's next import.
    node.run(&import(7, "new"));
    node.write("p.csv", FIRST);
    node.run(&import(2, "old"));

    let table = node.prints("show table --prefix p:// --sources --csv");
    let shown = node.prints("query p://a price");
    for key in [&shop, &namesake] {
        assert!(table.contains(&format!("Shop ({key:.8})")), "{table}");
        assert!(shown.contains(&format!("{key:.8}")), "{shown}");
    }
    let sources = &node.json("query p://a price")["meta"]["sources"];
    let sources = Vec::from_iter(sources.as_object().unwrap().values());
    assert!(sources.len() >= 2 && sources.iter().all(|it| it["has_namesakes"] == true));
    for line in [
        "predicate rule set size --prefer Shop --key cat",
        "identity join Shop --key-dir third",
    ] {
        let message = refused(&node, line);
        assert!(
            message.contains(&shop) && message.contains(&namesake),
            "{message}"
        );
    }
}

#[test]
fn a_table_elsewhere_that_is_named_after_a_merge_is_no_part_of_it() {
    let (node, _) = with_shop();
    node.run(&format!("{} --edition-of merged://", import(2, "old")));
    node.write("a.csv", "name,city\nAlder Tools,Leeds\nDune Cycles,Bath\n");
    node.write("b.csv", "name,staff\nAlder Tools,5\n");
    node.run("merge a.csv b.csv --on name --key cat");
}

#[test]
fn a_file_with_many_sources_is_checked_to_its_last() {
    let (node, _) = with_shop();
    let rows = String::from_iter((0..40).map(|number| format!("z,{number},Agency {number}\n")));
    node.write("many.csv", &format!("sku,price,by\n{rows}a,99,SHOP\n"));
    let line = "import many.csv --subject p://{sku} --source {by} --key-dir new";
    assert!(refused(&node, line).contains("the source SHOP is known"));
    assert_eq!(answer(&node, "p://a price")["runners_up"], json!([]));
}

#[test]
fn a_colleague_merges_the_next_editions_once_her_keys_are_linked() {
    let node = NodeFolder::start();
    node.add_curator();
    node.write("a.csv", "name,city\nAlder Tools,Leeds\nDune Cycles,Bath\n");
    node.write("b.csv", "name,staff\nAlder Tools,5\n");
    node.run("merge a.csv b.csv --on name --key cat");
    node.write("a.csv", "name,city\nAlder Tools,York\n");
    node.run("identity add --name bob --key-dir bob");
    node.run("agent curator add bob --key-dir bob");
    let merge = "merge merged.toml --key bob --key-dir bob";
    for _source in ["a", "b"] {
        let asked = node.run(&printed(&refused(&node, merge), "join"));
        node.run(&printed(&asked, "identity link"));
    }
    node.run(merge);
    let table = std::fs::read_to_string(node.folder.path().join("merged.csv")).unwrap();
    assert!(table.contains("York") && !table.contains("Dune"), "{table}");
}

#[test]
fn a_revoked_key_cannot_take_the_last_sequence_number_of_its_source() {
    let (node, _) = with_shop();
    let new = join(&node, "new");
    let thief = KeyFolder::new(&node.folder.path().join("old"), true);
    let thief = thief.stored().remove(0);
    let last = Import {
        authors: Authors::new(vec![thief.key.agent_id()]).unwrap(),
        timestamp: Timestamp::from_ms(1_750_000_000_000).unwrap(),
        sequence: EditionId::SEQUENCE_MAX,
        name: Brief::new("last").unwrap(),
        file: Brief::new("last.csv").unwrap(),
        input: None,
    };
    let store = |import: Import| store_all(&node, &thief.key.secret, [import.into_opaque().into()]);
    store(last.clone());
    assert!(refused(&node, &import(6, "old")).contains("the last sequence number"));
    node.run("import --undo last --key-dir old");

    node.run(&format!("identity succeed {new} --leaked --key cat"));
    let name = Brief::new("later").unwrap();
    store(Import { name, ..last });
    node.run(&import(6, "new"));
    assert_eq!(prices(&node, ""), "p://a,15 p://b,20");
}

#[test]
fn a_source_is_found_by_a_name_that_has_more_than_a_page_of_earlier_records() {
    let node = NodeFolder::start();
    let stranger = key(7);
    let source = |number: u32| Source {
        authors: Authors::new(vec![AgentId(stranger.verifying_key().to_bytes())]).unwrap(),
        timestamp: Timestamp::from_ms(number.into()).unwrap(),
        title: Brief::new("Shop").unwrap(),
        url: Brief::new("").unwrap(),
        content: Content::new("").unwrap(),
        source_class: SourceClass::Community,
    };
    store_all(&node, &stranger, (0..1_100).map(|it| source(it).into()));
    node.write("p.csv", FIRST);
    node.run(&format!("{} --namesake", import(1, "old")));
    let shop = key_of(&node, "Shop", "old");
    let listed = node.json("identity whois Shop");
    let identities = listed["identities"].as_array().unwrap();
    let sources = |it: &Value| (it["id"] == shop, it["sources"].as_array().unwrap().len());
    let sources = BTreeMap::from_iter(identities.iter().map(sources));
    assert_eq!(sources, BTreeMap::from([(false, 1_100), (true, 1)]));
    assert_eq!(listed["complete"], true);
    assert!(refused(&node, &import(6, "new")).contains(&shop));
}

/// Signs records, and imports them as they are.
fn store_all(node: &NodeFolder, signer: &SigningKey, bodies: impl IntoIterator<Item = RecordBody>) {
    let mut lines = Vec::new();
    for body in bodies {
        let record = model::acceptance::sign(body, std::slice::from_ref(signer)).unwrap();
        lines.extend(envelope_json(record.envelope()));
        lines.push(b'\n');
    }
    let path = node.folder.path().join("records.ndjson");
    std::fs::write(path, lines).unwrap();
    node.run("import records.ndjson");
}

#[test]
fn a_dispute_is_mine_if_another_key_of_my_source_signed_a_side() {
    let (node, _) = with_shop();
    let asked = node.run("identity join Shop --key-dir new");
    node.run(&format!("{} --key cat", printed(&asked, "succeed")));
    node.write("other.csv", "sku,price\na,11\n");
    node.run("import other.csv --subject p://{sku} --source Other --date 2025-06-01 --key-dir x");
    for form in ["--json", "--csv"] {
        let mine = |keys| node.prints(&format!("contested --mine --key-dir {keys} {form}"));
        assert!(
            mine("new").contains("p://a") && !mine("keys").contains("p://a"),
            "{form}"
        );
    }
}

#[test]
fn a_linked_key_sees_its_own_claims_under_its_name() {
    let node = NodeFolder::start();
    node.run("identity add --name ann --key-dir old");
    let ann = key_of(&node, "ann", "old");
    node.run(&format!(
        "identity join laptop --identity {ann} --key-dir new"
    ));
    let laptop = key_of(&node, "laptop", "new");
    node.run(&format!("identity link {laptop} --key ann --key-dir old"));
    node.run("assert p://a price 10 --key laptop --key-dir new");
    let shown = node.prints("query p://a price --key-dir new");
    assert!(shown.contains("100.0 %  laptop"), "{shown}");
    assert!(shown.contains("the only source, laptop"), "{shown}");
    let rows = node.prints("query p://a price --csv --key-dir new");
    assert!(rows.contains(",laptop,"), "{rows}");
}
