//! A source never states what its file did not have, and what is erased stays gone.

use crate::support::folder::NodeFolder;
use crate::support::{copy_folder, key, sign};
use api_types::json::{envelope_json, parse_envelope};
use model::canonical::{canonical_bytes, id_of};
use model::record::{Authors, Brief, Import, OpaqueKind as _};
use model::{AgentId, RecordId, Timestamp};
use serde_json::Value;

pub(crate) const IMPORT: &str = "import staff.csv --subject p://{id} --header 1 --source Shop";

/// Imports rows of an id and a phone, which are separated by spaces.
pub(crate) fn import(node: &NodeFolder, rows: &str, flags: &str) -> String {
    node.write(
        "staff.csv",
        &format!("id,phone\n{}\n", rows.replace(' ', "\n")),
    );
    node.run(&format!("{IMPORT} {flags}"))
}

/// Like [`import`], for a file with another name, and with `--prune`.
fn prune(node: &NodeFolder, name: &str, rows: &str) -> String {
    let rows = format!("id,phone\n{}\n", rows.replace(' ', "\n"));
    node.write(&format!("{name}.csv"), &rows);
    node.run(&format!("{} --prune", IMPORT.replace("staff", name)))
}

/// The table, in the form that `import` takes.
pub(crate) fn table(node: &NodeFolder) -> String {
    table_with(node, "")
}

pub(crate) fn table_with(node: &NodeFolder, flags: &str) -> String {
    let table = node.prints(&format!(
        "show table --prefix p:// --predicate phone {flags}"
    ));
    let rows = table.lines().filter_map(|row| row.strip_prefix("p://"));
    Vec::from_iter(rows).join(" ")
}

pub(crate) fn erase_phone(node: &NodeFolder, id: &str) -> String {
    let answer = node.json(&format!("query p://{id} phone"));
    let claim = answer["result"]["answers"][0]["winner"]["id"].as_str();
    node.run(&format!("record erase {} --yes", claim.unwrap()))
}

/// The ids of all imports, editions and retractions.
fn history_of_imports(node: &NodeFolder) -> Vec<RecordId> {
    let lines = node.prints("record export");
    let envelopes = lines
        .lines()
        .map(|it| parse_envelope(it.as_bytes(), None).unwrap());
    let kinds = ["import", "table_edition", "retraction"].map(Some);
    let history = envelopes.filter(|it| kinds.contains(&it.body().kind_word()));
    history
        .map(|it| id_of(&canonical_bytes(it.body())))
        .collect()
}

/// Imports the export that `flags` select into a new database.
pub(crate) fn copy_of(node: &NodeFolder, flags: &str) -> NodeFolder {
    node.run(&format!("record export --out all.ndjson {flags}"));
    let lines = std::fs::read_to_string(node.folder.path().join("all.ndjson")).unwrap();
    for line in lines.lines() {
        assert!(line.parse::<Value>().unwrap()["kind"].is_string(), "{line}");
    }
    let copy = NodeFolder::start();
    let keys = [node, &copy].map(|it| it.folder.path().join("keys"));
    copy_folder(&keys[0], &keys[1]);
    copy.write("all.ndjson", &lines);
    copy.run("import all.ndjson --apply-rulings");
    copy
}

#[test]
fn an_erased_value_ends_the_one_it_replaced_and_no_import_or_copy_brings_either_back() {
    let node = NodeFolder::start();
    import(&node, "ada,old bob,b", "--date 2025-01-01");
    import(&node, "ada,secret bob,b", "--date 2026-01-01");
    import(&node, "ada,secret bob,b", "--date 2026-02-01 --whole");
    let said = erase_phone(&node, "ada");
    assert!(said.contains("also erased"), "{said}");
    for node in [&node, &copy_of(&node, "")] {
        assert_eq!(table(node), "bob,b");
        let said = import(node, "ada,secret bob,c", "--date 2026-03-01");
        assert!(said.contains("--allow-erased"), "{said}");
        assert_eq!(table(node), "bob,c");
        assert!(!node.prints("record export").contains("secret"));
    }
    import(
        &node,
        "ada,secret bob,c",
        "--date 2026-03-01 --allow-erased",
    );
    assert_eq!(table(&node), "ada,secret bob,c");
}

#[test]
fn an_erased_claim_without_an_edition_still_ends_the_one_it_replaced() {
    let node = NodeFolder::start();
    node.run("identity add");
    node.run("assert p://bob phone b");
    for phone in ["old", "secret"] {
        node.run(&format!("assert p://ada phone {phone}"));
    }
    erase_phone(&node, "ada");
    assert_eq!(table(&node), "bob,b");
    node.run("assert p://ada phone new");
    assert_eq!(table(&node), "ada,new bob,b");
}

#[test]
fn an_erased_claim_that_was_itself_replaced_still_ends_the_one_before() {
    let node = NodeFolder::start();
    node.run("identity add");
    node.run("assert p://bob phone b");
    let [_, secret, new] = ["old", "secret", "new"].map(|phone| {
        let stored = node.json(&format!("assert p://ada phone {phone}"));
        stored["id"].as_str().unwrap().to_owned()
    });
    node.run(&format!("record erase {secret} --yes"));
    node.run(&format!("retract {new}"));
    assert_eq!(table(&node), "bob,b");
}

#[test]
fn an_erasure_changes_no_answer_from_before_the_erased_record() {
    let backups = tempfile::tempdir().unwrap();
    let backups = backups.path().to_str().unwrap();
    let node = NodeFolder::start_with(&["--backup-address", backups]);
    node.run("identity add --name ann");
    import(&node, "ada,a bob,b cy,c di,d", "");
    import(&node, "ada,a bob,b di,d", "--prune");
    import(&node, "ada,a bob,b di,e", "");
    let last = node.json("assert p://eve phone 10 --key ann");
    let (then, until) = (table(&node), last["received_at"].as_str().unwrap());
    let taken = node.json("backup")["taken_at_ms"].as_u64().unwrap();
    let folder = std::fs::read_dir(backups).unwrap().next().unwrap().unwrap();
    let snapshot = format!("{}/{taken:015}", folder.file_name().display());
    node.run("import --undo staff-3");
    import(&node, "ada,secret bob,b di,d", "");
    node.run("assert p://eve phone 11 --key ann");
    erase_phone(&node, "ada");
    erase_phone(&node, "eve");
    for id in history_of_imports(&node) {
        node.run(&format!("record erase {id} --yes"));
    }
    assert_eq!(table(&node), "bob,b di,d");
    assert_eq!(table_with(&node, &format!("--as-of {until}")), then);
    node.run("backup");
    node.run(&format!(
        "restore --from {backups} --data-dir earlier --until {until}"
    ));
    assert_eq!(table_with(&node, "--url ./earlier"), then);
    node.run(&format!(
        "restore --from {backups} --data-dir named --nodes {snapshot}"
    ));
    assert_eq!(table_with(&node, "--url ./named"), then);
}

#[test]
fn the_end_of_an_erased_value_goes_with_it() {
    let node = NodeFolder::start();
    node.run("identity add");
    node.run("assert p://ada phone old");
    let stored = node.json("assert p://ada phone secret");
    node.run("record value end p://ada phone --period 2025");
    node.run(&format!(
        "record erase {} --yes",
        stored["id"].as_str().unwrap()
    ));
    assert!(!node.prints("record export").contains("secret"));
    assert!(node.json("query p://ada phone")["result"]["answers"][0]["winner"].is_null());
}

#[test]
fn erasing_the_history_revives_no_undone_import_and_no_pruned_row() {
    let node = NodeFolder::start();
    import(&node, "ada,a bob,b cy,c", "");
    import(&node, "ada,a bob,b", "--prune");
    import(&node, "ada,wrong bob,b", "");
    node.run("import --undo staff-3");
    for id in history_of_imports(&node) {
        node.run(&format!("record erase {id} --yes"));
        assert_eq!(table(&node), "ada,a bob,b", "{id}");
    }
    assert_eq!(table(&copy_of(&node, "")), "ada,a bob,b");
}

#[test]
fn an_erased_import_is_refused_again_and_its_undo_brings_back_what_it_replaced() {
    let node = NodeFolder::start();
    import(&node, "ada,a bob,b", "");
    import(&node, "ada,secret bob,b cy,secret", "");
    let preview = node.json("record erase --import staff-2");
    assert_eq!(preview["records"], 2, "{preview}");
    assert_eq!(table(&node), "ada,secret bob,b cy,secret");

    node.run("record erase --import staff-2 --yes");
    assert_eq!(table(&node), "bob,b");
    assert!(!node.prints("record export").contains("secret"));
    assert!(node.prints("import --history").contains("erased"));
    let again = node.warns(IMPORT);
    assert!(again.contains("--allow-erased"), "{again}");
    assert_eq!(table(&copy_of(&node, "")), "bob,b");
    node.run("import --undo staff-2");
    assert_eq!(table(&node), "ada,a bob,b");
}

#[test]
fn a_file_with_a_new_name_may_be_the_edition_of_an_erased_import() {
    let node = NodeFolder::start();
    prune(&node, "north", "ada,secret");
    prune(&node, "south", "di,d");
    node.run("record erase --import north-1 --yes");
    node.write("monday.csv", "id,phone\nada,secret\nbob,b\n");
    let said = node.warns(&IMPORT.replace("staff", "monday"));
    assert!(said.contains("an import of the table north"), "{said}");
}

#[test]
fn an_erased_import_stays_refused_behind_later_editions() {
    let node = NodeFolder::start();
    import(&node, "ada,secret bob,b", "");
    import(&node, "ada,secret bob,c cy,hidden", "");
    node.run("record erase --subject p://cy --yes");
    let said = node.run("record erase --import staff-1 --yes");
    assert!(said.contains("Later editions"), "{said}");
    for node in [&node, &copy_of(&node, "")] {
        assert_eq!(table(node), "bob,c");
        node.write("staff.csv", "id,phone\nada,secret\nbob,d\n");
        let next = node.warns(IMPORT);
        assert!(next.contains("an import of the table"), "{next}");
        import(node, "ada,a bob,d cy,hidden", "--allow-erased=import");
        import(node, "ada,a bob,e", "");
        assert_eq!(table(node), "ada,a bob,e");

        node.write("staff.csv", "id,phone\nada,secret\nbob,b\n");
        let first = node.warns(IMPORT);
        assert!(first.contains("the same contents"), "{first}");
        node.run(&format!("{IMPORT} --allow-erased=import"));
        node.run(IMPORT);
        assert_eq!(table(node), "ada,secret bob,b");
    }
}

#[test]
fn an_import_counts_the_answer_that_a_claim_ends_although_it_is_left_out() {
    let node = NodeFolder::start();
    import(&node, "ada,a bob,b", "");
    node.run("record erase --subject p://ada --yes");
    import(&node, "ada,a bob,b", "--allow-erased");
    let said = import(&node, "ada,c bob,b", "");
    assert_eq!(table(&node), "bob,b");
    assert!(said.contains("1 gone"), "{said}");
}

#[test]
fn a_copy_from_the_feed_warns_that_it_lacks_the_effects_of_erased_claims() {
    let node = NodeFolder::start();
    node.run("identity add");
    for phone in ["old", "secret"] {
        node.run(&format!("assert p://ada phone {phone}"));
    }
    erase_phone(&node, "ada");
    let copy = NodeFolder::start();
    copy.write("feed.ndjson", &node.prints("show feed --json"));
    let said = copy.run("import feed.ndjson");
    assert!(said.contains("a copy may show earlier values"), "{said}");
}

#[test]
fn an_erased_prefix_covers_the_subjects_below_it_and_keeps_them_out_of_a_copy() {
    let node = NodeFolder::start();
    let import = |node: &NodeFolder| {
        node.write(
            "staff.csv",
            "team,id,phone\na,1,secret\na,2,secret\nab,1,x\n",
        );
        node.run("import staff.csv --subject p://{team}/{id} --header 1 --source Shop")
    };
    import(&node);
    assert_eq!(table(&node), "a/1,secret a/2,secret ab/1,x");
    node.run("record erase --prefix p://a --yes");
    for node in [&node, &copy_of(&node, "")] {
        import(node);
        assert_eq!(table(node), "ab/1,x");
        assert!(!node.prints("record export").contains("secret"));
    }
}

#[test]
fn a_forgotten_value_stays_forgotten_after_an_undo() {
    let node = NodeFolder::start();
    import(&node, "ada,secret bob,b", "--date 2026-01-01");
    import(&node, "ada,secret bob,b", "--date 2026-02-01 --whole");
    let keys = std::fs::read_dir(node.folder.path().join("keys")).unwrap();
    let mut keys = keys.map(|it| it.unwrap().file_name().into_string().unwrap());
    let key = keys.find(|name| name.starts_with("shop-")).unwrap();
    node.run(&format!("record value forget p://ada --key keys/{key}"));
    node.run("import --undo staff-2");
    assert_eq!(table(&node), "bob,b");
}

#[test]
fn a_prune_leaves_the_cells_of_the_sources_other_table() {
    let node = NodeFolder::start();
    import(&node, "ada,a bob,b", "--edition-of staff");
    import(&node, "cy,c di,d", "--edition-of guests");
    import(&node, "cy,c", "--edition-of guests --prune");
    assert_eq!(table(&node), "ada,a bob,b cy,c");
    import(&node, "ada,e", "--edition-of staff --prune");
    assert_eq!(table(&node), "ada,e cy,c");
}

#[test]
fn a_row_that_moved_to_the_sources_other_table_outlasts_the_prune_of_the_first() {
    let node = NodeFolder::start();
    import(&node, "ada,a bob,b", "--edition-of staff");
    import(&node, "bob,b cy,c", "--edition-of guests --prune");
    import(&node, "ada,a", "--edition-of staff --prune");
    assert_eq!(table(&node), "ada,a bob,b cy,c");
    import(&node, "cy,c", "--edition-of guests --prune");
    assert_eq!(table(&node), "ada,a cy,c");
    let said = import(&node, "ada,a", "--edition-of stafff --prune");
    assert!(said.contains("tables include guests, staff"), "{said}");
}

#[test]
fn an_undo_decides_anew_which_table_a_prune_finds_a_row_in() {
    let [staff, guests] = ["--edition-of staff", "--edition-of guests"];
    for (earlier, later, expected) in [(staff, guests, "ada,a"), (guests, staff, "ada,a bob,b")] {
        let node = NodeFolder::start();
        import(&node, "ada,a", staff);
        import(&node, "bob,b", earlier);
        import(&node, "bob,wrong", later);
        import(&node, "ada,a", "--edition-of staff --prune");
        node.run("import --undo staff-3");
        assert_eq!(table(&node), expected);
    }
}

#[test]
fn a_file_with_other_rows_and_another_name_prunes_no_table() {
    let node = NodeFolder::start();
    prune(&node, "north", "ada,a bob,b cy,c");
    let said = prune(&node, "south", "di,d eve,e");
    assert!(said.contains("begins the new table south"), "{said}");
    assert_eq!(table(&node), "ada,a bob,b cy,c di,d eve,e");
    prune(&node, "north_v2", "ada,a bob,b");
    assert_eq!(table(&node), "ada,a bob,b di,d eve,e");
    // The guess is the table with the latest edition, and the rows are those of the other one.
    prune(&node, "monday", "di,d");
    assert_eq!(table(&node), "ada,a bob,b di,d eve,e");
}

#[test]
fn erased_editions_stay_those_of_their_tables() {
    let node = NodeFolder::start();
    prune(&node, "north", "ada,a bob,b");
    prune(&node, "south", "di,d eve,e");
    let first = history_of_imports(&node);
    prune(&node, "north", "ada,a bob,b cy,c");
    let erase = |id: &RecordId| drop(node.run(&format!("record erase {id} --yes")));
    let all = history_of_imports(&node);
    all.iter().filter(|it| !first.contains(it)).for_each(erase);
    prune(&node, "north", "ada,a bob,b");
    assert_eq!(table(&node), "ada,a bob,b di,d eve,e");
    history_of_imports(&node).iter().for_each(erase);
    assert!(!node.prints("record export").contains("north"));
    prune(&node, "south", "di,d");
    prune(&node, "north", "bob,b");
    assert_eq!(table(&node), "bob,b di,d");
}

#[test]
fn a_renamed_file_prunes_no_table_with_which_it_shares_fewer_rows() {
    let node = NodeFolder::start();
    prune(&node, "north", "ada,a bob,b eve,e");
    prune(&node, "south", "cy,c di,d");
    prune(&node, "2027-north", "ada,a bob,b cy,c");
    assert_eq!(table(&node), "ada,a bob,b cy,c di,d");
    prune(&node, "south", "di,d fay,f");
    prune(&node, "monday", "ada,a bob,b di,d");
    assert_eq!(table(&node), "ada,a bob,b cy,c di,d fay,f");
}

#[test]
fn an_erased_claim_ends_only_what_it_had_ended_for_every_reader() {
    let node = NodeFolder::start();
    node.add_curator();
    let state = |words: &str| {
        node.json(&format!("assert {words}"))["id"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    state("p://ada must_use kept");
    let parent = state("p://ada must_use old");
    let child = state(&format!("p://ada must_use new --parent {parent}"));
    state("p://bob phone b");
    node.run("alias add p://bob p://cy");
    state("p://di phone old --timestamp 2025-01-01");
    for id in [child, state("p://cy phone c"), state("p://di phone new")] {
        node.run(&format!("record erase {id} --yes"));
    }
    state("p://di phone d --timestamp 2025-01-01");
    let shown = node.prints("show table --prefix p:// --no-aliases");
    assert_eq!(
        shown,
        "subject,must_use,phone\np://ada,kept,\np://bob,,b\np://di,,d\n"
    );
}

#[test]
fn an_erased_claim_leaves_the_periods_that_it_had_spared() {
    let node = NodeFolder::start();
    node.run("identity add");
    node.run("record value correct p://ada phone dated --period 2019");
    node.run("record value correct p://bob phone ended");
    node.run("record value end p://bob phone --period 2021");
    for name in ["ada", "bob"] {
        node.run(&format!("record value correct p://{name} phone new"));
        let answer = node.json(&format!("query p://{name} phone --valid-at now"));
        let id = answer["result"]["answers"][0]["winner"]["id"].as_str();
        node.run(&format!("record erase {} --yes", id.unwrap()));
    }
    let then = node.prints("show table --prefix p:// --valid-at 2019-06-01");
    assert!(then.contains("dated") && then.contains("ended"), "{then}");
    let now = node.warns("show table --prefix p:// --valid-at now");
    assert!(now.contains("no value is valid"), "{now}");
}

#[test]
fn an_erased_claim_still_supersedes_its_parent() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("identity add --name ann --out keys/ann.key");
    node.run("assert p://bob phone b --key ann");
    let old = node.json("assert p://ada phone old --key ann");
    let old = old["id"].as_str().unwrap();
    node.run(&format!(
        "assert p://ada phone new --parent {old} --key cat"
    ));
    let ann = node.json("query p://bob phone");
    let ann = ann["result"]["answers"][0]["winner"]["authors"][0].as_str();
    let said = node.warns(&format!("record export --agent {}", ann.unwrap()));
    assert!(said.contains("has 1 claim that left-out"), "{said}");
    erase_phone(&node, "ada");
    assert_eq!(table(&node), "bob,b");
}

#[test]
fn erasing_a_withdrawn_source_or_a_superseding_epoch_revives_no_claim() {
    let node = NodeFolder::start();
    node.run("identity add");
    let id = |words: &str| node.json(words)["id"].as_str().unwrap().to_owned();
    id("assert p://kept phone k");
    let source = id("record add source Gazette");
    id(&format!("assert p://ada phone a --source {source}"));
    let withdrawal = id(&format!("retract {source}"));
    let mut erased = vec![source];
    for (name, erases_new) in [("bob", true), ("cy", false)] {
        let old = id(&format!("record add epoch old-{name}"));
        id(&format!("assert p://{name} phone x --epoch {old}"));
        let new = id(&format!("record add epoch new --supersedes {old}"));
        erased.push(if erases_new { new } else { old });
    }
    let table = |node: &NodeFolder| table_with(node, "--lens epoch_aware:recency");
    assert_eq!(table(&node), "kept,k");
    for id in erased {
        node.run(&format!("record erase {id} --yes"));
        assert_eq!(table(&node), "kept,k");
    }
    for part in ["", "--prefix p://"] {
        assert_eq!(table(&copy_of(&node, part)), "kept,k");
    }
    let feed = node.prints("show feed --json");
    assert!(feed.contains("limited"), "{feed}");
    id(&format!("retract {withdrawal}"));
    assert_eq!(table(&node), "ada,a kept,k");
}

#[test]
fn an_erased_epoch_of_a_curator_still_supersedes_on_her_subjects_alone() {
    let node = NodeFolder::start();
    node.run("identity add --name ann --out keys/ann.key");
    node.run("identity add --name cat --out keys/cat.key");
    node.run("agent curator add cat --prefix p://ada");
    let id = |words: &str| node.json(words)["id"].as_str().unwrap().to_owned();
    let old = id("record add epoch old --key ann");
    for name in ["ada", "bob"] {
        id(&format!(
            "assert p://{name} phone x --epoch {old} --key ann"
        ));
    }
    let new = id(&format!(
        "record add epoch new --supersedes {old} --key cat"
    ));
    let table = || table_with(&node, "--lens epoch_aware:recency");
    assert_eq!(table(), "bob,x");
    node.run(&format!("record erase {new} --yes"));
    assert_eq!(table(), "bob,x");
}

#[test]
fn a_source_whose_record_is_erased_still_imports_and_prunes() {
    let node = NodeFolder::start();
    import(&node, "ada,a bob,b", "");
    let source = source_of_phone(&node, "ada");
    node.run(&format!("record erase {source} --yes"));
    let said = import(&node, "ada,c", "--prune");
    assert!(said.contains("erased the record of a source"), "{said}");
    assert_eq!(table(&node), "ada,c");
}

/// The id of the source record that the winner on a phone cites.
pub(crate) fn source_of_phone(node: &NodeFolder, id: &str) -> String {
    let answer = node.json(&format!("query p://{id} phone"));
    let source = answer["result"]["answers"][0]["winner"]["source_hash"].as_str();
    source.unwrap().to_owned()
}

#[test]
fn an_erased_value_stays_out_under_a_new_key_of_its_sources_name() {
    for steps in [
        ["claim", "record erase SOURCE --yes"],
        ["record erase SOURCE --yes", "claim"],
        ["claim", "retract SOURCE --key Shop"],
    ] {
        let node = NodeFolder::start();
        import(&node, "ada,secret bob,b", "");
        let source = source_of_phone(&node, "bob");
        for step in steps {
            match step {
                "claim" => erase_phone(&node, "ada"),
                line => node.run(&line.replace("SOURCE", &source)),
            };
        }
        std::fs::remove_dir_all(node.folder.path().join("keys")).unwrap();
        let said = import(&node, "ada,secret bob,b", "");
        assert!(said.contains("--allow-erased"), "{steps:?}: {said}");
        assert_eq!(table(&node), "bob,b", "{steps:?}");
        node.run(&IMPORT.replace("Shop", "Other"));
        assert_eq!(table(&node), "ada,secret bob,b", "{steps:?}");
    }
}

#[test]
fn a_copy_takes_no_erased_claim_or_source_back_from_an_older_export() {
    let node = NodeFolder::start();
    node.run("identity add");
    let lines = ["assert p://ada phone secret", "record add source Byron"];
    let ids = lines.map(|it| node.json(it)["id"].as_str().unwrap().to_owned());
    let older = node.prints("record export");
    for id in ids {
        node.run(&format!("record erase {id} --yes"));
    }
    let copy = copy_of(&node, "");
    copy.write("older.ndjson", &older);
    copy.output("import older.ndjson");
    let export = copy.prints("record export");
    assert!(!export.contains("secret") && !export.contains("Byron"));
}

#[test]
fn an_import_counts_the_answers_of_a_joined_row_once() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("alias add p://bob p://ada");
    let said = import(&node, "ada,a bob,b", "");
    assert!(said.contains("1 answer changed: 1 new"), "{said}");
}

#[test]
fn an_import_counts_the_answer_that_an_unchanged_cell_wins_back_from_an_alias() {
    let node = NodeFolder::start();
    node.add_curator();
    let [aliased, own] = ["bob#,c", "ada#,a"].map(|row| {
        let rows = (0..8).map(|it| row.replace('#', &it.to_string()));
        Vec::from_iter(rows).join(" ")
    });
    import(&node, &format!("{aliased} cy,c"), "--add");
    for row in 0..8 {
        node.run(&format!("alias add p://bob{row} p://ada{row}"));
    }
    import(&node, &own, "");
    let before = table(&node);
    let said = import(&node, &format!("{own} {aliased} cy,a"), "");
    // Each joined row is a tie now, and the ids of its claims decide it.
    let after = table(&node);
    let changed = after.split(' ').filter(|it| !before.contains(it)).count();
    assert!(said.contains(&format!("{changed} with another")), "{said}");
}

#[test]
fn an_export_of_one_source_warns_of_confirmed_claims_and_of_those_replaced_under_an_alias() {
    let node = NodeFolder::start();
    node.add_curator();
    let editions = "[Old]\nauthor = 'Shop'\ntimestamp = 1970-01-11\n\
                    [New]\nauthor = 'Shop'\ntimestamp = 1970-01-31\n";
    node.write("sources.toml", editions);
    let [old, new] = [("Old", "ada"), ("New", "bob")].map(|(title, id)| {
        node.write("staff.csv", &format!("id,phone\n{id},{title}\ncy,c\n"));
        node.run(&(IMPORT.replace("Shop", title) + " --sources sources.toml"));
        format!("record export --source {}", source_of_phone(&node, id))
    });
    assert!(!node.warns(&old).contains("warning"));
    assert!(node.warns(&new).contains("only confirmed"));
    node.run("alias add p://bob p://ada");
    assert!(node.warns(&old).contains("1 claim that left-out claims"));
}

#[test]
fn an_erased_source_still_caps_the_tier_of_its_claims() {
    let node = NodeFolder::start();
    for name in ["ann", "bob"] {
        node.run(&format!("identity add --name {name} --out keys/{name}.key"));
    }
    let blog = node.json("record add source Blog --class anecdotal --key ann");
    let blog = blog["id"].as_str().unwrap();
    node.run("assert p://ada phone right --source-class expert --key bob");
    node.run(&format!(
        "assert p://ada phone wrong --source-class regulatory --source {blog} --key ann"
    ));
    node.run(&format!("record erase {blog} --yes"));
    for node in [&node, &copy_of(&node, "")] {
        assert_eq!(table(node), "ada,right");
    }
}

#[test]
fn retracting_an_epoch_says_that_it_changes_nothing() {
    let node = NodeFolder::start();
    node.run("identity add");
    let id = |words: &str| node.json(words)["id"].as_str().unwrap().to_owned();
    let old = id("record add epoch old");
    let new = id(&format!("record add epoch new --supersedes {old}"));
    let output = node.output(&format!("retract {new}"));
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(said.contains("an epoch is not retracted"), "{said}");
}

#[test]
fn an_erased_import_is_refused_under_a_new_key_once_its_source_has_no_name() {
    let node = NodeFolder::start();
    import(&node, "ada,secret", "");
    let source = source_of_phone(&node, "ada");
    node.run("record erase --import staff-1 --yes");
    node.run(&format!("record erase {source} --yes"));
    std::fs::remove_dir_all(node.folder.path().join("keys")).unwrap();
    node.write("renamed.csv", "id,phone\nada,secret\n");
    for file in ["staff", "renamed"] {
        let said = node.warns(&IMPORT.replace("staff", file));
        assert!(said.contains("--allow-erased=import"), "{said}");
        let export = node.prints("record export");
        assert!(!export.contains("secret") && !export.contains("Shop"));
    }
    node.run("import staff.csv --subject other://{id} --header 1 --source Other");
    import(&node, "ada,a", "--allow-erased=import");
    assert_eq!(table(&node), "ada,a");
}

#[test]
fn a_team_is_refused_its_own_erased_import_under_a_new_key_and_learns_of_no_other() {
    let node = NodeFolder::start();
    import(&node, "ada,secret", "");
    let source = source_of_phone(&node, "ada");
    node.run("record erase --import staff-1 --yes");
    node.run(&format!("record erase {source} --yes"));
    std::fs::remove_dir_all(node.folder.path().join("keys")).unwrap();
    let mut first = node.command("key add root --root --out root.key");
    assert!(
        first
            .env("STEMEDB_DATA_DIR", "data")
            .status()
            .unwrap()
            .success()
    );
    for (team, is_refused) in [("p", true), ("other", false)] {
        let rights = format!("--read {team}:// --write {team}://");
        node.run(&format!(
            "key add {team} --access-key root.key --out {team}.key {rights}"
        ));
        let import = IMPORT.replace("p://", &format!("{team}://"));
        let said = node.warns(&format!("{import} --access-key {team}.key"));
        assert_eq!(said.contains("--allow-erased=import"), is_refused, "{said}");
    }
    let export = node.prints("record export --prefix p:// --access-key root.key");
    assert!(!export.contains("secret"), "{export}");
}

#[test]
fn an_export_of_one_source_counts_the_values_that_only_the_original_has_again() {
    let node = NodeFolder::start();
    import(&node, "ada,a bob,b cy,c", "");
    let first = source_of_phone(&node, "ada");
    node.write("sources.toml", "[Shop]\nurl = 'https://shop.example'");
    import(&node, "ada,x bob,y cy,z", "--sources sources.toml");
    let second = source_of_phone(&node, "ada");
    let export = format!("record export --source {first}");
    assert!(!node.warns(&export).contains("may not count"));
    node.run("retract p://ada phone x --key Shop");
    assert_eq!(table(&node), "ada,a bob,y cy,z");
    assert!(node.warns(&export).contains("may not count 1 claim"));
    node.run(&format!("retract {second} --key Shop"));
    assert_eq!(table(&node), "ada,a bob,b cy,c");
    assert!(node.warns(&export).contains("may not count 3 claims"));
}

#[test]
fn a_file_that_prunes_most_of_another_files_table_says_so() {
    let node = NodeFolder::start();
    prune(&node, "north", "ada,a bob,b cy,c");
    let said = prune(&node, "south", "cy,c di,d");
    assert!(said.contains("prunes most of the table north"), "{said}");
    node.run("import --undo south-1");
    import(&node, "cy,c di,d", "--prune --edition-of south");
    assert_eq!(table(&node), "ada,a bob,b cy,c di,d");
}

#[test]
fn a_copy_from_the_feed_of_one_question_lacks_its_pruned_and_undone_values() {
    let node = NodeFolder::start();
    import(&node, "ada,a bob,b", "");
    import(&node, "ada,a", "--prune");
    import(&node, "ada,wrong", "");
    node.run("import --undo staff-3");
    let copy = NodeFolder::start();
    for id in ["ada", "bob"] {
        let fed = node.prints(&format!("show feed p://{id} phone --json"));
        for line in fed.lines().map(|it| it.parse::<Value>().unwrap()) {
            assert!(
                line.get("record")
                    .is_none_or(|it| it["predicate"] == "phone")
            );
        }
        copy.given("import -", &fed);
    }
    assert_eq!(table(&copy), "ada,a");
}

#[test]
fn the_json_of_an_undo_counts_the_claims_that_a_later_edition_keeps() {
    let node = NodeFolder::start();
    import(&node, "ada,a bob,b", "--date 2026-01-01");
    import(&node, "ada,c bob,b", "--date 2026-02-01");
    let undone = node.json("import --undo staff-1");
    assert_eq!([&undone["retracted"], &undone["kept"]], [1, 1], "{undone}");
}

#[test]
fn imports_of_two_files_that_began_at_once_are_erased_separately() {
    let node = NodeFolder::start();
    let signer = key(1);
    let [first, second] = ["a/staff.csv", "b/staff.csv"].map(|file| {
        let import = Import {
            authors: Authors::new(vec![AgentId(signer.verifying_key().to_bytes())]).unwrap(),
            timestamp: Timestamp::EPOCH,
            sequence: 1,
            name: Brief::new("staff-1").unwrap(),
            file: Brief::new(file).unwrap(),
            input: None,
        };
        let record = sign(&signer, import.into_opaque().into());
        let line = String::from_utf8(envelope_json(record.envelope())).unwrap();
        node.given("import -", &line);
        record.id().to_string()
    });
    node.run(&format!("record erase --import {first} --yes"));
    let history = node.json("import --history");
    let imports = history["imports"].as_array().unwrap().iter();
    let shares = imports.map(|it| &it["sources"][0]);
    let kept = shares.filter(|it| it.get("is_erased").is_none());
    assert_eq!(Vec::from_iter(kept.map(|it| &it["id"])), [&second]);
}

#[test]
fn an_erased_epoch_supersedes_only_while_its_key_has_the_right() {
    let node = NodeFolder::start();
    node.run("identity add --name ann --out keys/ann.key");
    node.run("identity add --name cat --out keys/cat.key");
    node.run("agent curator add cat");
    let id = |words: &str| node.json(words)["id"].as_str().unwrap().to_owned();
    let old = id("record add epoch old --key ann");
    id(&format!("assert p://ada phone x --epoch {old} --key ann"));
    id("assert p://bob phone y --key ann");
    let junk = id(&format!(
        "record add epoch junk --supersedes {old} --key cat"
    ));
    node.run(&format!("record erase {junk} --yes"));
    let table = |node: &NodeFolder| table_with(node, "--lens epoch_aware:recency");
    assert_eq!(table(&node), "bob,y");
    assert_eq!(table(&copy_of(&node, "--prefix p://")), "bob,y");
    node.run("agent curator remove cat --withdraw");
    assert_eq!(table(&node), "ada,x bob,y");
}

#[test]
fn an_export_of_one_source_has_the_ends_of_its_values_and_counts_the_replaced_ones() {
    let node = NodeFolder::start();
    node.run("identity add");
    let id = |words: &str| node.json(words)["id"].as_str().unwrap().to_owned();
    let [first, second] = ["First", "Second"].map(|it| id(&format!("record add source {it}")));
    for name in ["ada", "bob", "cy", "di", "ed"] {
        id(&format!("assert p://{name} phone old --source {first}"));
    }
    id(&format!("assert p://ada phone new --source {second}"));
    node.run("record value correct p://bob phone new");
    node.run("record value end p://cy phone --period 2025-06-30");
    id("assert p://ed phone new --valid-from 2025-01-01");
    let said = node.warns(&format!("record export --source {first}"));
    assert!(said.contains("has 3 claims that left-out"), "{said}");
    let copy = copy_of(&node, &format!("--source {first}"));
    let has_cy = |time| table_with(&copy, &format!("--valid-at {time}")).contains("cy,");
    assert_eq!(["2024", "now"].map(has_cy), [true, false]);
}

#[test]
fn a_linked_key_supersedes_while_it_is_linked_whichever_epoch_is_erased_first() {
    for erases_old_first in [true, false] {
        let node = NodeFolder::start();
        let ann = node.json("identity add --name ann --out keys/ann.key")["agent_id"].clone();
        let pad = node.json("identity add --name pad --out keys/pad.key")["agent_id"].clone();
        let [ann, pad] = [&ann, &pad].map(|it| it.as_str().unwrap());
        node.run(&format!("identity join pad --identity {ann}"));
        node.run(&format!("identity link {pad} --key ann"));
        let id = |words: &str| node.json(words)["id"].as_str().unwrap().to_owned();
        let old = id("record add epoch old --key ann");
        id(&format!("assert p://ada phone x --epoch {old} --key ann"));
        id("assert p://bob phone y --key ann");
        let new = id(&format!(
            "record add epoch new --supersedes {old} --key pad"
        ));
        let mut epochs = [new, old];
        epochs.rotate_left(erases_old_first.into());
        for epoch in epochs {
            node.run(&format!("record erase {epoch} --yes"));
        }
        let table = || table_with(&node, "--lens epoch_aware:recency");
        assert_eq!(table(), "bob,y");
        node.run(&format!("identity unlink {pad} --key ann"));
        assert_eq!(table(), "ada,x bob,y");
    }
}
