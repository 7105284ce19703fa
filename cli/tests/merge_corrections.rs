//! What git keeps of a merge: its plan, which is not trusted, and its corrections.

use crate::merge::{edit, read, records, row, with_files};
use crate::support::folder::NodeFolder;
use expect_test::expect;

const MERGE: &str = "merge atlas.csv guide.csv club.json";
const CORRECTIONS: &str = "merged.corrections.toml";

/// A merge whose table people have corrected in every way, and in which a row was renumbered.
fn corrected() -> NodeFolder {
    let node = with_files();
    node.run(MERGE);
    node.run("alias refuse merged://guide/7 merged://atlas/6");
    node.run("alias|add|merged://club/Fox Knoll/|merged://guide/5");
    node.run("decide merged://atlas/4 height 800 --unit m --reason survey");
    node.run("predicate rule set name --prefer guide --strict");
    edit(&node, "atlas.csv", "\n2,", "\n22,");
    node.run("merge");
    node
}

/// Copies the files that git would keep to another person's folder, which has its own database.
fn pull(from: &NodeFolder, to: &NodeFolder) {
    for name in [
        "atlas.csv",
        "guide.csv",
        "club.json",
        "merged.toml",
        CORRECTIONS,
    ] {
        to.write(name, &read(from, name));
    }
}

#[test]
fn a_clone_gives_the_same_table_and_a_retraction_is_not_undone_by_the_file() {
    let node = corrected();
    let file = read(&node, CORRECTIONS);
    expect![[r#"
        [[same]]
        from = "merged://club/Fox Knoll/"
        to = "merged://guide/5"

        [[different]]
        from = "merged://guide/7"
        to = "merged://atlas/6"

        [[rule]]
        predicate = "name"
        prefer = ["guide"]
        strict = true

        [[decision]]
        subject = "merged://atlas/4"
        predicate = "height"
        values = [800.0]
        unit = "m"
        reason = "survey"

        [kept.subjects]
        "merged://atlas/22" = "merged://atlas/2"
    "#]]
    .assert_eq(file.split_once("\n\n").unwrap().1);
    let clone = with_files();
    pull(&node, &clone);
    let said = clone.warns("merge");
    assert!(said.contains("set the database's rule for name"), "{said}");
    assert_eq!(records(&clone), 0);
    assert_eq!(clone.json("merge --trust")["signed_corrections"], 4);
    for name in ["merged.csv", "merged.crosswalk.csv", CORRECTIONS] {
        assert_eq!(read(&clone, name), read(&node, name), "{name}");
    }
    let stored = records(&clone);
    clone.run("merge");
    assert_eq!(records(&clone), stored);

    clone.run("alias remove --refused merged://guide/7 merged://atlas/6");
    clone.run("decide merged://atlas/4 height 801 --unit m --reason laser");
    clone.run("merge");
    assert!(!read(&clone, CORRECTIONS).contains("[[different]]"));
    assert_eq!(row(&clone, "guide/7"), "");
    // The first person gets the new decision, and hears of the refusal that only she still has.
    pull(&clone, &node);
    let said = node.warns("merge");
    assert!(said.contains("lacked 1 correction"), "{said}");
    assert!(row(&node, "atlas/4").contains(",801,"));
}

#[test]
fn corrections_cannot_reach_other_subjects_or_bring_an_erased_row_back() {
    let node = corrected();
    let file = read(&node, CORRECTIONS);
    node.write(
        CORRECTIONS,
        &file.replace("merged://atlas/4", "staff://ann"),
    );
    assert!(node.warns("merge").contains("staff://ann is not under"));
    node.write(CORRECTIONS, &file.replace("survey", "map"));
    node.run("record erase --subject merged://atlas/4 --joined --yes");
    node.run("merge");
    for name in ["merged.csv", "merged.crosswalk.csv", CORRECTIONS] {
        let text = read(&node, name);
        assert!(
            !text.contains("atlas/4") && !text.contains("Anvil"),
            "{text}"
        );
    }
}

#[test]
fn a_merge_prunes_its_own_rows_and_no_claim_of_an_import_or_an_agent() {
    let node = with_files();
    node.write("pay.csv", "name,pay\nann,1\nbob,2\n");
    node.run("import pay.csv --subject staff://{name} --source payroll");
    let block = "[[file]]\npath = 'x.csv'\nsource = 'payroll'\nsubject = 'staff://{name}'";
    let plan = format!("out = 'o.csv'\nprefix = 'staff://'\naccept_above = 0.8\n{block}\n");
    node.write("p.toml", &plan);
    for name in ["yan", "zoe"] {
        node.write("x.csv", &format!("name,colour\n{name},red\n"));
        node.run("merge p.toml");
        let table =
            format!("subject,colour,pay\nstaff://ann,,1\nstaff://bob,,2\nstaff://{name},red,\n");
        assert_eq!(read(&node, "o.csv"), table);
    }
    node.run("assert team://ann pay 3 --key payroll");
    node.write("q.toml", &plan.replace("staff://", "team://"));
    let said = node.warns("merge q.toml");
    assert!(
        said.contains("replace all claims of payroll under team://"),
        "{said}"
    );
    assert!(node.prints("show table --prefix team://").contains("ann,3"));
}

#[test]
fn a_new_entry_in_the_file_does_not_undo_what_was_corrected_since_the_last_run() {
    check_that_only_the_new_entry_is_signed(|_| {});
}

#[test]
fn ended_corrections_are_passed_over_with_another_key_folder() {
    check_that_only_the_new_entry_is_signed(|node| {
        let [keys, former] = ["keys", "former"].map(|it| node.folder.path().join(it));
        std::fs::rename(&keys, &former).unwrap();
        std::fs::create_dir(&keys).unwrap();
        for entry in std::fs::read_dir(&former).unwrap().map(Result::unwrap) {
            if entry.path().is_file() {
                std::fs::copy(entry.path(), keys.join(entry.file_name())).unwrap();
            }
        }
    });
}

#[test]
fn ended_corrections_are_passed_over_after_an_interrupted_run() {
    check_that_only_the_new_entry_is_signed(|node| {
        // The run fails after it has stored the new edition, because this rule names no source.
        let broken = "[[rule]]\npredicate = 'name'\nprefix = 'merged://'\nprefer = ['nobody']\n";
        edit(node, "atlas.csv", "3048", "3049");
        edit(node, CORRECTIONS, "[[rule]]", &format!("{broken}[[rule]]"));
        assert!(node.warns("merge").contains("no source is named nobody"));
        edit(node, CORRECTIONS, broken, "");
    });
}

#[test]
fn an_entry_that_confirms_a_join_of_the_merge_is_new() {
    let node = with_files();
    node.run(MERGE);
    let entry = "[[same]]\nfrom = 'merged://guide/7'\nto = 'merged://atlas/6'\n";
    node.write(CORRECTIONS, entry);
    assert_eq!(node.json("merge")["signed_corrections"], 1);
}

/// Ends a correction of each kind, lets `event` happen, and merges with one more entry in the file.
fn check_that_only_the_new_entry_is_signed(event: impl Fn(&NodeFolder)) {
    let node = corrected();
    node.run("alias|remove|merged://club/Fox Knoll/|merged://guide/5");
    node.run("alias remove --refused merged://guide/7 merged://atlas/6");
    node.run("decide merged://atlas/4 height 801 --unit m --reason laser");
    node.run("predicate rule set name --prefer atlas");
    event(&node);
    let entry = "[[different]]\nfrom = 'merged://guide/3'\nto = 'merged://atlas/3'\n";
    edit(&node, CORRECTIONS, "[[rule]]", &format!("{entry}[[rule]]"));
    let output = node.output("merge --json");
    let said = String::from_utf8(output.stderr).unwrap();
    for kind in ["alias", "refusal", "rule", "decision"] {
        assert!(said.contains(&format!("passed over the {kind}")), "{said}");
    }
    let summary: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(summary["signed_corrections"], 1);
    assert!(row(&node, "atlas/4").contains(",801,"));
    let file = read(&node, CORRECTIONS);
    assert!(file.contains("prefer = [\"atlas\"]"), "{file}");
    assert!(file.contains("guide/3"), "{file}");
    assert_eq!(row(&node, "guide/7"), "");
}

#[test]
fn settings_that_came_with_a_plan_need_consent_again_when_they_change() {
    let node = with_files();
    std::fs::create_dir_all(node.folder.path().join("merged.stemedb/local-node")).unwrap();
    // The missing table stops each run after the question of consent, before a node starts.
    let asks = |settings: &str, flags: &str| {
        node.write("merged.stemedb/local-node/settings.toml", settings);
        let mut command = node.command(&format!("merge missing.csv {flags}"));
        command
            .env_remove("STEMEDB_URL")
            .env_remove("STEMEDB_ADMIN_URL");
        let said = String::from_utf8(command.output().unwrap().stderr).unwrap();
        let is_asked = said.contains("needs your consent");
        let named = if is_asked {
            "settings.toml"
        } else {
            "missing.csv"
        };
        assert!(said.contains(named), "{said}");
        is_asked
    };
    assert!(asks("# one\n", ""));
    assert!(!asks("# one\n", "--trust"));
    assert!(!asks("# one\n", ""));
    assert!(asks("# two\n", ""));
}
