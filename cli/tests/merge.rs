//! `stemedb merge`, on real nodes.

use crate::access::{make_key, operator};
use crate::aliased_reads::AliasCluster;
use crate::support::cluster::until;
use crate::support::folder::NodeFolder;
use crate::support::program;
use expect_test::expect;
use serde_json::{Value, json};
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

/// The files to merge. Two peaks share a name, and the ids in the first two files look alike but
/// are unrelated.
const FILES: [(&str, &str); 3] = [
    (
        "atlas.csv",
        "id,name,range,height_m,zip
1,Grey Tooth,Harrow Hills,3048,01234
2,Widow Spire,Kelder Range,1524,56789
3,Mount Oriel,Saltern Alps,4572,24680
4,Little Anvil,Brackwater Fells,762,13579
5,Grey Tooth,Umber Massif,2286,97531
6,Crow Stack,Pennick Ridge,381,86420
",
    ),
    (
        "guide.csv",
        "id;Peak;Mountains;Altitude (ft);Post
1;Little Anvil;Brackwater Fells;2500;13579
2;Grey Tooth;Umber Massif;7500;97531
3;Mt Oriel;Saltern Alps;15000;24680
4;Widow Spire;Kelder Range;5500;56789
5;Thunder Dome;Ixley Heights;12500;11223
7;Crow Stack;Pennick Ridge;1250;86420
",
    ),
    (
        "club.json",
        r#"[{"name": "Grey Tooth", "range": "Harrow Hills", "height_m": 3048},
{"name": "Grey Tooth", "range": "Umber Massif", "height_m": 2286},
{"name": "Mount Oriel", "range": "Saltern Alps", "height_m": 4572},
{"name": "Widow Spire", "range": "Kelder Range", "height_m": 1524},
{"name": "Fox Knoll", "height_m": 190}]"#,
    ),
];
const MERGE: &str = "merge atlas.csv guide.csv club.json";

pub(crate) fn with_files() -> NodeFolder {
    let node = NodeFolder::start();
    node.add_curator();
    FILES.iter().for_each(|(name, text)| node.write(name, text));
    node
}

pub(crate) fn read(node: &NodeFolder, name: &str) -> String {
    fs::read_to_string(node.folder.path().join(name)).unwrap()
}

pub(crate) fn edit(node: &NodeFolder, name: &str, from: &str, to: &str) {
    let text = read(node, name);
    assert!(text.contains(from), "{text}");
    node.write(name, &text.replace(from, to));
}

pub(crate) fn records(node: &NodeFolder) -> usize {
    node.prints("record export").lines().count()
}

/// Returns the cells after `subject` in its row of `merged.csv`; empty if there is no such row.
pub(crate) fn row(node: &NodeFolder, subject: &str) -> String {
    let table = read(node, "merged.csv");
    let start = format!("merged://{subject},");
    let found = table.lines().find_map(|line| line.strip_prefix(&start));
    found.unwrap_or_default().to_owned()
}

#[test]
fn files_without_a_shared_key_become_one_table_and_a_second_run_stores_nothing() {
    let node = with_files();
    let said = node.run(MERGE).replace(&node.node.url, "URL");
    let said = said.split("Next").next().unwrap();
    expect![[r#"
        Guessed   atlas: the key is id
                  guide: the key is id
                  club: the key is name + range
                  atlas_id = id in atlas, apart from other columns of that name
                  name = peak in guide
                  range = mountains in guide
                  height = height_m in atlas, altitude in guide, height_m in club
                  zip = post in guide
                  guide_id = id in guide, apart from other columns of that name
                  zip is text in all files, also where it has only digits
                  edit merged.toml to change these choices
        Imported  atlas: 30 values new
                  guide: 30 values new
                  club: 14 values new
        Changed   guide: 6 cells in another unit
        Matched   6 rows of atlas, 5 rows of guide, 4 rows of club; shared keys: zip
        Disputed  2 cells, with 0 ties; most in height (1), name (1)
        Wrote     merged.csv: 8 rows and 7 columns
                  merged.crosswalk.csv: where each input row went
    "#]]
    .assert_eq(said);
    let [table, plan] = ["merged.csv", "merged.toml"].map(|name| read(&node, name));
    expect![[r#"
        subject,atlas_id,name,range,height (m),zip,guide_id
        merged://atlas/1,1,Grey Tooth,Harrow Hills,3048,01234,
        merged://atlas/2,2,Widow Spire,Kelder Range,1524,56789,4
        merged://atlas/3,3,Mount Oriel,Saltern Alps,4572,24680,3
        merged://atlas/4,4,Little Anvil,Brackwater Fells,762,13579,1
        merged://atlas/5,5,Grey Tooth,Umber Massif,2286,97531,2
        merged://atlas/6,6,Crow Stack,Pennick Ridge,381,86420,7
        merged://guide/5,,Thunder Dome,Ixley Heights,3810,11223,5
        merged://club/Fox Knoll/,,Fox Knoll,,190,,
    "#]]
    .assert_eq(&table);
    let stored = records(&node);
    for line in [MERGE, "merge merged.toml"] {
        node.run(line);
        assert_eq!(
            (records(&node), &read(&node, "merged.csv")),
            (stored, &table)
        );
        assert_eq!(read(&node, "merged.toml"), plan);
    }
}

#[test]
fn a_new_edition_changes_its_cells_and_a_row_with_a_reused_id_keeps_its_subject() {
    let node = with_files();
    node.run(MERGE);
    edit(&node, "merged.toml", "out =", "# mine\nout =");
    node.write("guide-2.csv", &FILES[1].1.replace(";5500;", ";5000;"));
    let stored = records(&node);
    let done = node.json("merge atlas.csv guide-2.csv club.json");
    assert_eq!(done["files"][1]["claims"]["created"], 1, "{done}");
    assert_eq!(done["table"]["contested"], json!({"name": 1}));
    // The only new records are the claim, an import and an edition of each file, and the run's
    // start, end and result.
    assert_eq!(records(&node), stored + 10);
    assert!(read(&node, "merged.toml").contains("# mine"));

    edit(
        &node,
        "guide-2.csv",
        "1;Little Anvil;Brackwater Fells;2500;13579\n",
        "",
    );
    edit(&node, "guide-2.csv", "5;Thunder", "1;Thunder");
    node.run("merge");
    let rows = ["atlas/4", "guide/1", "guide/5"].map(|it| row(&node, it));
    expect![[r#"
        [
            "4,Little Anvil,Brackwater Fells,762,13579,",
            "",
            ",Thunder Dome,Ixley Heights,3810,11223,1",
        ]
    "#]]
    .assert_debug_eq(&rows);
}

#[test]
fn a_file_that_may_be_an_edition_becomes_a_source_only_beside_the_one_before() {
    let node = with_files();
    node.run(MERGE);
    node.write("guide-2.csv", FILES[1].1);
    let plan = read(&node, "merged.toml");
    let unclear = node.warns("merge merged.toml guide-2.csv");
    assert!(unclear.contains("if guide-2.csv is its new"), "{unclear}");
    assert_eq!(read(&node, "merged.toml"), plan);
    let done = node.json("merge merged.toml guide.csv guide-2.csv");
    assert_eq!(done["files"][3]["path"], "guide-2.csv");
}

#[test]
fn aliases_refusals_and_decisions_of_a_person_hold_in_later_merges() {
    let node = with_files();
    node.run(MERGE);
    node.run("alias refuse merged://guide/7 merged://atlas/6");
    node.run("alias add merged://guide/5 merged://atlas/1");
    for subject in ["merged://guide/3", "merged://atlas/3"] {
        node.run(&format!("decide {subject} name Oriel --reason signpost"));
    }
    node.run("merge");
    let table = read(&node, "merged.csv");
    let counts =
        ["Crow Stack", "Thunder", "Harrow", "Oriel", "Mount"].map(|it| table.matches(it).count());
    assert_eq!(counts, [2, 0, 1, 1, 0], "{table}");
    let warned = node.warns("alias refuse merged://guide/77 merged://atlas/6");
    assert_eq!(
        warned,
        "warning: merged://guide/77 has no claims: check the spelling\n"
    );
}

#[test]
fn the_table_follows_a_plan_that_gains_and_loses_files_and_columns() {
    let node = with_files();
    node.run("merge atlas.csv guide.csv");
    let [table, plan] = ["merged.csv", "merged.toml"].map(|name| read(&node, name));
    assert_eq!(node.json("merge merged.toml club.json")["table"]["rows"], 8);
    assert_eq!(
        read(&node, "merged.csv").lines().next(),
        table.lines().next()
    );
    assert!(read(&node, "merged.toml").starts_with(&plan));
    node.write("merged.toml", &plan);
    node.run("merge");
    assert_eq!(read(&node, "merged.csv"), table);
    edit(
        &node,
        "merged.toml",
        "predicate = \"range\"",
        "predicate = \"massif\"",
    );
    edit(&node, "merged.toml", "predicate = \"zip\"", "skip = true");
    node.run("merge");
    let header = read(&node, "merged.csv").lines().next().unwrap().to_owned();
    expect!["subject,atlas_id,name,height (m),guide_id,massif"].assert_eq(&header);
}

#[test]
fn a_shared_key_joins_rows_whatever_their_values() {
    let node = with_files();
    node.write("a.csv", "no,name\n1,Acme\n2,Bolt\n3,Cask\n");
    node.write(
        "b.csv",
        "Client,name,staff\n1,Zenith,5\n2,Bolt,7\n4,Cask,9\n",
    );
    node.run("merge a.csv b.csv --on no,client");
    let warned = node.warns("merge atlas.csv --out other.csv --prefix merged://");
    assert!(warned.contains("a merge of other files"), "{warned}");
    expect![[r#"
        subject,no,name,staff
        merged://1,1,Acme,5
        merged://2,2,Bolt,7
        merged://3,3,Cask,
        merged://4,4,Cask,9
    "#]]
    .assert_eq(&read(&node, "merged.csv"));
}

#[test]
fn a_tie_goes_to_the_earlier_file_whichever_changed_last() {
    let node = with_files();
    node.run("merge atlas.csv guide.csv");
    edit(&node, "guide.csv", ";5500;", ";5600;");
    node.run("merge");
    assert!(row(&node, "atlas/2").contains(",1524,"));
    edit(&node, "club.json", "1524", "1530");
    node.run(MERGE);
    assert!(row(&node, "atlas/2").contains(",1524,"));
}

#[test]
fn a_series_and_numbers_as_texts_join_a_plain_table() {
    let node = with_files();
    let peaks = [
        ("Widow Spire", 1524),
        ("Mount Oriel", 4572),
        ("Crow Stack", 381),
        ("Little Anvil", 762),
    ];
    let year = |year: u32| {
        peaks
            .map(|(name, it)| format!("{name},{year},{}\n", it * 7 + year))
            .concat()
    };
    node.write(
        "visits.csv",
        &format!("name,year,visitors\n{}{}", year(2020), year(2021)),
    );
    let texts = peaks.map(|(name, it)| json!({"name": name, "height": it.to_string()}));
    node.write("texts.json", &json!(texts).to_string());
    let done = node.json("merge atlas.csv visits.csv texts.json");
    assert_eq!(
        (&done["joined_rows"], &done["table"]["contested"]),
        (&json!([4, 4, 4]), &json!({})),
        "{done}"
    );
    assert_eq!(
        row(&node, "atlas/6"),
        "2020,6,Crow Stack,Pennick Ridge,381,86420,4687"
    );
}

#[test]
fn a_decision_stays_with_a_renumbered_row_and_is_pointed_out_when_its_row_is_gone() {
    let node = with_files();
    node.run("merge atlas.csv");
    node.run("decide merged://atlas/6 range Pennick --reason map");
    edit(&node, "atlas.csv", "\n6,", "\n7,");
    assert_eq!(node.warns("merge"), "");
    assert!(row(&node, "atlas/6").starts_with("7,Crow Stack,Pennick,"));
    edit(
        &node,
        "atlas.csv",
        "7,Crow Stack,Pennick Ridge,381,86420",
        "66,Raven Rock,Moor,90,55501",
    );
    assert!(
        node.warns("merge")
            .contains("1 row, such as merged://atlas/6:")
    );
    node.run("alias add merged://atlas/6 merged://atlas/66");
    assert!(!node.warns("merge").contains("only decisions"));
    assert!(row(&node, "atlas/66").contains(",Pennick,"));
}

#[test]
fn a_mistake_stores_nothing_and_overwrites_no_input() {
    let node = with_files();
    node.write("merged.csv", "mine");
    assert!(node.warns(MERGE).contains("was not created by a merge"));
    node.run(&format!("{MERGE} --dry-run --out merged.csv"));
    let stored = records(&node);
    for (line, expected) in [
        ("merge atlas.csv guide.csv", "also has club.json"),
        (
            "merge --on id",
            "subjects that conflict with --prefix or --on",
        ),
        (
            "merge atlas.csv guide.csv --out ./atlas.csv",
            "would be overwritten",
        ),
        (
            "merge atlas.csv guide.csv --out b.csv --on peak",
            "no two files have",
        ),
        ("merge atlas.csv gone.csv --out b.csv", "gone.csv"),
        ("merge b.toml", "name the tables"),
    ] {
        let output = node.output(line);
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(
            !output.status.success() && said.contains(expected),
            "{line}: {said}"
        );
    }
    assert_eq!(
        (records(&node), &*read(&node, "atlas.csv")),
        (stored, FILES[0].1)
    );
}

#[test]
fn any_node_of_a_cluster_with_keys_gives_the_same_table_and_keeps_a_refusal() {
    let alone = with_files();
    alone.run(MERGE);
    let table = read(&alone, "merged.csv");
    let cluster = AliasCluster::start();
    let (key, _) = make_key(&operator(&cluster.0), &["root"]);
    let run = |node: usize, line: &str| {
        let output = Command::new(program())
            .args(line.split(' '))
            .args([
                "--json",
                "--key-dir",
                "other-keys",
                "--url",
                cluster.0.clients[node].url(),
            ])
            .args(["--admin-url", cluster.0.admins[node].url()])
            .env(
                "STEMEDB_ACCESS_KEY",
                key.header().trim_start_matches("Bearer "),
            )
            .current_dir(alone.folder.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        serde_json::from_slice::<Value>(&output.stdout).unwrap()
    };
    // Creating a key is a barrier: a node that knows it has applied all earlier control changes.
    cluster.clients_with(&["read *"]);
    run(0, "identity add --name cat");
    run(0, "agent curator add cat");
    cluster.clients_with(&["read *"]);
    run(0, "merge");
    assert_eq!(read(&alone, "merged.csv"), table);
    run(1, "alias refuse merged://guide/7 merged://atlas/6");
    until("the refusal parts the rows", || {
        let done = run(2, "merge");
        (done["table"]["rows"] == 9).then_some(()).ok_or(done)
    });
}

#[test]
fn the_summary_counts_the_rows_and_cells_that_the_table_lacks() {
    let node = with_files();
    let table = "name,size,kind\nAlder,5,shop\nBirch,N/A,shop\nCedar,9,mill\nDune,7,shop\n";
    node.write("a.csv", table);
    node.run("merge a.csv --dry-run");
    let filtered = "source = \"a\"\nwhere = [\"kind!=mill\"]";
    edit(&node, "merged.toml", "source = \"a\"", filtered);
    let said = node.prints("merge");
    let dropped = "Dropped   a: 1 row by `where`, 1 cell marked as missing, \
                   3 cells in dropped rows\n";
    assert!(said.contains(dropped), "{said}");
}

#[test]
fn the_summary_counts_rows_without_a_key_and_cells_with_an_apostrophe() {
    let node = with_files();
    node.write("a.csv", "id,phone\n1,+44 20 7946 0001\n,+44 20 7946 0002\n");
    node.write("b.csv", "id,size\n1,5\nN/A,7\n");
    let said = node.prints("merge a.csv b.csv --on id");
    for line in ["b: 1 row without a key", "' before 2 cells"] {
        assert!(said.contains(line), "{said}");
    }
    assert_eq!(row(&node, "b/no-key"), ",,7");
}

#[test]
fn a_merge_waits_for_another_in_its_folder() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("a.csv"), FILES[0].1).unwrap();
    let other = fs::File::open(folder.path()).unwrap();
    other.lock().unwrap();
    let mut merge = Command::new(program())
        .args(["merge", "a.csv", "--dry-run", "--key-dir", "keys"])
        .current_dir(folder.path())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut said = BufReader::new(merge.stderr.take().unwrap()).lines();
    assert!(said.next().unwrap().unwrap().contains("another merge"));
    assert!(!folder.path().join("merged.toml").exists());
    other.unlock().unwrap();
    assert!(merge.wait().unwrap().success());
}
