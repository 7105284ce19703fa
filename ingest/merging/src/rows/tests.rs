//! Plans and matches files without a node, and reads the result from the crosswalk.

use crate::aliases::{AliasKind, NamePair};
use crate::testing::PlanFolder;
use crate::{KnownRows, MatchedRows};
use expect_test::expect;
use std::collections::BTreeSet;
use std::fmt::Write as _;

const TOWNS: [&str; 10] = [
    "Aldmere", "Brixa", "Corvo", "Dunholt", "Eskvale", "Farrow", "Glenmoor", "Harwick", "Isola",
    "Jorvik",
];

/// The crosswalk of a match, with the given columns. The table is taken to have every stored row.
fn crosswalk(matched: &MatchedRows, columns: &[usize]) -> String {
    let things = matched.files.iter().flat_map(|it| &it.things);
    let mut table = BTreeSet::from_iter(things.flat_map(|it| it.stored_under()).cloned());
    for alias in &matched.aliases {
        table.remove(&alias.from);
        table.insert(alias.to.clone());
    }
    let paths = Vec::from_iter(matched.files.iter().map(|it| vec![it.source.clone()]));
    let mut text = Vec::new();
    matched
        .write_crosswalk(&paths, &table, |_| false, &mut text)
        .unwrap();
    let mut lines = String::new();
    for record in csv::Reader::from_reader(text.as_slice()).records() {
        let record = record.unwrap();
        let cells = columns
            .iter()
            .map(|it| record[*it].replace("merged://", ""));
        writeln!(lines, "{}", Vec::from_iter(cells).join(" | ").trim_end()).unwrap();
    }
    lines
}

fn places(on: &str, files: &[(&str, &str)]) -> String {
    let matched = PlanFolder::on(on).merge(files, &mut KnownRows::default());
    crosswalk(&matched, &[0, 1, 2])
}

/// The id of the merged row that has this row of a source, which is counted from 1.
fn id(matched: &MatchedRows, source: &str, row: usize) -> String {
    let start = format!("{source} | {row} | ");
    let all = crosswalk(matched, &[0, 1, 2]);
    let found = all.lines().find_map(|it| it.strip_prefix(&start));
    found.unwrap().to_owned()
}

fn census(header: &str, growth: usize, more: &str) -> String {
    let row = |(at, town): (usize, _)| format!("{town},{}\n", (at + 2).pow(2) * 1371 + growth);
    let rows = String::from_iter(TOWNS.iter().enumerate().map(row));
    format!("{header}\n{rows}{more}")
}

#[test]
fn every_input_row_has_a_line_that_says_what_became_of_it() {
    let folder = PlanFolder::on("");
    let one = "name,size,kind\nAlder Tools,5,shop\nBirch Foods,7,shop\nBirch Foods,7,shop\n\
               ,,\nCedar Press,9,mill\nDune,1,shop,surplus\n";
    let files = [
        ("a.csv", one),
        ("b.csv", "name,size\nAlder Tools,5\nElm Bank,4\n"),
    ];
    folder.plan(&files).unwrap();
    let plan = std::fs::read_to_string(folder.at("merged.toml")).unwrap();
    let filtered = plan.replace("source = \"a\"", "source = \"a\"\nwhere = [\"kind!=mill\"]");
    folder.write("merged.toml", &filtered);
    let matched = folder.merge(&files, &mut KnownRows::default());
    let advice = " (a cell with a separator needs quotes)";
    expect![[r#"
        a | 1 | 2 | a/Alder Tools | “Alder Tools”; same: name, size
        a | 2 | 3 | a/Birch Foods | no match
        a | 3 | 4 | a/Birch Foods~2 | no match
        a | 4 | 5 |  | has no value
        a | 5 | 6 |  | left out by `where`
        a | 6 | 7 |  | refused: row: expected nothing after the last column
        b | 1 | 2 | a/Alder Tools | “Alder Tools”; same: name, size
        b | 2 | 3 | b/Elm Bank | no match
    "#]]
    .assert_eq(&crosswalk(&matched, &[0, 1, 5, 2, 4]).replace(advice, ""));
}

#[test]
fn a_key_of_two_columns_matches_by_value_under_any_of_its_names() {
    let stock = "store,sku,qty\nNorth,007,1\nNorth,8,2\nSouth,007,3\n";
    let prices = "article,shop,price\n7,south,16\n7,NORTH ,15\n9,North,29\n";
    let files = [("stock.csv", stock), ("prices.csv", prices)];
    expect![[r#"
        stock | 1 | North/007
        stock | 2 | North/8
        stock | 3 | South/007
        prices | 1 | South/007
        prices | 2 | North/007
        prices | 3 | North/9
    "#]]
    .assert_eq(&places("store,sku,shop,article", &files));
    let lacking = PlanFolder::on("store,sku,shop").plan(&files).unwrap_err();
    assert!(
        lacking.to_string().contains("would be store + sku"),
        "{lacking}"
    );
}

#[test]
fn a_key_of_three_numbers_is_no_date() {
    let files = [
        ("a.csv", "shop,shelf,item,x\n13,1,2026,5\n"),
        ("b.csv", "shop,shelf,item,y\n1,13,2026,6\n"),
    ];
    let expected = "a | 1 | 13/1/2026\nb | 1 | 1/13/2026\n";
    assert_eq!(places("shop,shelf,item", &files), expected);
}

#[test]
fn spellings_that_one_file_tells_apart_are_different_keys() {
    let files = [("a.csv", "id,x\naB,1\nAb,2\n"), ("b.csv", "id,y\nAb,3\n")];
    expect![[r#"
        a | 1 | aB
        a | 2 | Ab
        b | 1 | Ab
    "#]]
    .assert_eq(&places("id", &files));
}

#[test]
fn a_join_that_ends_since_case_matters_is_reported_and_comes_back_under_its_subject() {
    let folder = PlanFolder::on("id");
    let known = &mut KnownRows::default();
    let first = [("a.csv", "id,x\nann,1\ndi,2\n"), ("b.csv", "id,y\nAnn,3\n")];
    folder.merge(&first, known);
    let matched = folder.merge(&[("a.csv", "id,x\nann,1\ndi,2\nDi,4\n"), first[1]], known);
    assert_eq!(matched.parted, [["merged://ann", "merged://Ann"]]);
    let matched = folder.merge(&first, known);
    assert_eq!(id(&matched, "b", 1), "ann");
    let note = matched.key_notes.concat();
    assert!(note.ends_with("merged://Ann to merged://ann"), "{note}");
    assert_eq!(folder.merge(&first, known).key_notes, [""; 0]);
}

#[test]
fn a_day_in_a_key_is_read_in_the_order_of_its_file() {
    let day_first = "day,shop,x\n01/02/2026,s,1\n02/01/2026,s,2\n13/01/2026,s,3\n";
    let month_first = "day,shop,y\n01/02/2026,s,10\n02/01/2026,s,20\n01/13/2026,s,30\n";
    for on in ["day", "shop,day"] {
        let files = [("a.csv", day_first), ("b.csv", month_first)];
        let matched = PlanFolder::on(on).merge(&files, &mut KnownRows::default());
        let [one, other] = ["a", "b"].map(|file| [1, 2, 3].map(|row| id(&matched, file, row)));
        assert_eq!(
            [&one[0], &one[1], &one[2]],
            [&other[1], &other[0], &other[2]]
        );
        assert!(one[0].ends_with("2026-02-01"), "{one:?}");
    }
}

#[test]
fn times_and_numbers_in_keys_are_read_as_their_files_mean_them() {
    // In each case, the first row of one file belongs to the second of the other.
    for [one, other] in [
        [
            "k,x\n01/02/2026 10:00,1\n02/01/2026 10:00,2\n13/01/2026 10:00,3\n",
            "k,y\n01/02/2026 10:00,7\n02/01/2026 10:00,8\n01/13/2026 10:00,9\n",
        ],
        // Another column shows the order.
        [
            "k,d\n01/02/2026 10:00,25/03/2026\n02/01/2026 10:00,26/03/2026\n",
            "k,y\n01/02/2026 10:00,7\n02/01/2026 10:00,8\n01/13/2026 10:00,9\n",
        ],
        ["k;x\n2.500;1,5\n1.000;2,25\n", "k,y\n2.500,7.5\n2500,8.5\n"],
        ["k;x\n1,10;a\n1,2;b\n", "k;y\n1,1;c\n1,10;d\n"],
        ["k;x\n1.000;1,5\n1;2,25\n", "k,y\n1,7\n1000,8\n"],
        ["k;x\n1.500;1,5\n2.000;2,25\n", "k,y\n2,7\n1500,8\n"],
        ["k,x\n\"1,000\",1.5\n2,2.25\n", "k,y\n1,7\n1000,8\n"],
    ] {
        let files = [("a.csv", one), ("b.csv", other)];
        let matched = PlanFolder::on("k").merge(&files, &mut KnownRows::default());
        assert_eq!(id(&matched, "a", 1), id(&matched, "b", 2), "{one}");
        assert_ne!(id(&matched, "a", 1), id(&matched, "b", 1), "{one}");
    }
}

#[test]
fn keys_that_stay_apart_by_a_rule_are_named() {
    for (one, other, note) in [
        (
            "k,x\n01/02/2026 10:00,1\n",
            "k,y\n2026-01-02 10:00,7\n2026-02-01 10:00,8\n",
            "a: keys like \"01/02/2026 10:00\" are mere text until",
        ),
        (
            "k,x\n01/02/2026 10:00,1\n13/01/2026 10:00,2\n01/13/2026 10:00,3\n",
            "k,y\n2026-02-01 10:00,7\n",
            "a: keys like \"01/02/2026 10:00\" are mere text until",
        ),
        (
            "k,x\n008,1\n08,2\n",
            "k,y\n8,7\n",
            "a has \"008\" and \"08\", so each joins only",
        ),
        (
            "k,x\nann,1\ndi,2\nDi,3\n",
            "k,y\nAnn,7\n",
            "case matters in all keys, since a has \"di\" and \"Di\"",
        ),
    ] {
        let files = [("a.csv", one), ("b.csv", other)];
        let matched = PlanFolder::on("k").merge(&files, &mut KnownRows::default());
        assert_ne!(id(&matched, "a", 1), id(&matched, "b", 1), "{one}");
        assert!(matched.key_notes.concat().starts_with(note), "{one}");
    }
}

#[test]
fn a_file_that_shows_no_order_of_days_follows_the_other_until_it_shows_its_own() {
    let folder = PlanFolder::on("k");
    let known = &mut KnownRows::default();
    let day_first = "k,x\n01/02/2026 10:00,1\n02/01/2026 10:00,2\n13/01/2026 10:00,3\n";
    for (more, partner) in [("", 1), ("01/14/2026 10:00,8\n", 2)] {
        let other = format!("k,y\n01/02/2026 10:00,7\n{more}");
        let matched = folder.merge(&[("a.csv", day_first), ("b.csv", &other)], known);
        assert_eq!(id(&matched, "b", 1), id(&matched, "a", partner));
        let notes = matched.key_notes.concat();
        assert_eq!(notes.contains("read like those of a"), more.is_empty());
    }
}

#[test]
fn a_key_keeps_its_subject_and_its_join_when_its_file_no_longer_shows_the_order_of_days() {
    let folder = PlanFolder::on("k");
    let known = &mut KnownRows::default();
    for more in ["13/02/2026 10:00,4\n", ""] {
        let one = format!("k,x\n01/02/2026 10:00,1\n02/01/2026 10:00,2\n{more}");
        let other = "k,y\n2026-02-01 10:00,7\n";
        let matched = folder.merge(&[("a.csv", &one), ("b.csv", other)], known);
        let ids = ["a", "b"].map(|it| id(&matched, it, 1));
        assert_eq!(ids, ["2026-02-01 10:00"; 2]);
    }
}

#[test]
fn a_key_keeps_its_subject_when_its_file_shows_the_order_of_days() {
    let folder = PlanFolder::on("k");
    let known = &mut KnownRows::default();
    for more in ["", "13/02/2026 10:00,4\n", "14/02/2026 10:00,4\n"] {
        let [one, other] = ["x", "y"].map(|it| format!("k,{it}\n01/02/2026 10:00,1\n{more}"));
        let matched = folder.merge(&[("a.csv", &one), ("b.csv", &other)], known);
        assert_eq!(
            ["a", "b"].map(|it| id(&matched, it, 1)),
            ["01/02/2026 10:00"; 2]
        );
    }
}

#[test]
fn a_key_keeps_its_subject_and_its_join_when_its_column_turns_into_text() {
    let folder = PlanFolder::on("k");
    let known = &mut KnownRows::default();
    for more in ["", "1,10;13\n"] {
        let one = format!("k;x\n1,1;11\n1,2;12\n{more}");
        let matched = folder.merge(&[("a.csv", &one), ("b.csv", "k,y\n1.1,7\n")], known);
        assert_eq!(["a", "b"].map(|it| id(&matched, it, 1)), ["1,1"; 2]);
    }
}

#[test]
fn a_decided_id_is_no_second_spelling_in_its_file() {
    let orders = "order_id,customer_id\n1,007\n2,007\n3,008\n4,008\n5,009\n6,009\n";
    let customers = "customer_id,name\n7,Ann\n8,Bob\n9,Cy\n";
    let known = &mut KnownRows::default();
    let decided = [("customer_id".to_owned(), "8".to_owned())];
    known
        .decided
        .insert("merged://orders/1".to_owned(), decided.into());
    let files = [("orders.csv", orders), ("customers.csv", customers)];
    let places = crosswalk(
        &PlanFolder::on("customer_id").merge(&files, known),
        &[0, 1, 2],
    );
    for order in [1, 3, 4] {
        assert!(
            places.contains(&format!("customers | 2 | orders/{order}")),
            "{places}"
        );
    }
}

#[test]
fn a_version_looks_up_no_other_version() {
    let orders = "order_id,product_id\n1,3.1\n2,3.1\n3,3.9\n4,3.9\n5,3.2\n6,3.10\n";
    let products = "product_id,name\n3.1,one\n3.2,two\n3.9,nine\n";
    for on in ["product_id", ""] {
        let places = places(on, &[("orders.csv", orders), ("products.csv", products)]);
        assert!(places.contains("products | 1 | orders/2"), "{places}");
        assert!(!places.contains("products | 1 | orders/6"), "{places}");
    }
}

#[test]
fn a_column_that_the_orders_gain_later_stays_apart_from_that_of_their_customers() {
    let customers = (
        "customers.csv",
        "customer_id,name,city\n1,Alder,Oslo\n2,Birch,Lima\n",
    );
    let first = "order_id,customer_id\n101,1\n102,1\n103,2\n104,2\n";
    let second = "order_id,customer_id,city\n101,1,Oslo\n102,1,Oslo\n103,2,Lima\n104,2,Lima\n";
    for on in ["customer_id", ""] {
        let folder = PlanFolder::on(on);
        folder.plan(&[("orders.csv", first), customers]).unwrap();
        let plan = folder.plan(&[("orders.csv", second), customers]).unwrap();
        assert!(plan.predicates().any(|it| it == "orders_city"), "{on}");
    }
}

#[test]
fn each_order_keeps_its_row_and_looks_its_customer_up_with_or_without_on() {
    let orders = "order_id,customer_id,amount\n101,1,50\n102,1,20\n103,1,20\n104,2,7\n";
    let customers = "customer_id,name\n1,Alder Tools\n2,Birch Foods\n3,Cedar Press\n";
    let files = [("orders.csv", orders), ("customers.csv", customers)];
    expect![[r#"
        orders | 1 | orders/101
        orders | 2 | orders/102
        orders | 3 | orders/103
        orders | 4 | orders/104
        customers | 1 | orders/101
        customers | 1 | orders/102
        customers | 1 | orders/103
        customers | 2 | orders/104
        customers | 3 | 3
    "#]]
    .assert_eq(&places("customer_id", &files));
    expect![[r#"
        orders | 1 | orders/101
        orders | 2 | orders/102
        orders | 3 | orders/103
        orders | 4 | orders/104
        customers | 1 | orders/101
        customers | 1 | orders/102
        customers | 1 | orders/103
        customers | 2 | orders/104
        customers | 3 | customers/3
    "#]]
    .assert_eq(&places("", &files));
}

#[test]
fn equal_orders_stay_apart_and_keys_that_repeat_twice_are_not_paired() {
    let files = [
        ("a.csv", "k,amount\n1,50\n1,20\n1,20\n"),
        ("b.csv", "k,note\n1,late\n1,paid\n"),
    ];
    let matched = PlanFolder::on("k").merge(&files, &mut KnownRows::default());
    assert_eq!(matched.unpaired_keys, 1);
    expect![[r#"
        a | 1 | 1
        a | 2 | 1~2
        a | 3 | 1~3
        b | 1 | 1~4
        b | 2 | 1~5
    "#]]
    .assert_eq(&crosswalk(&matched, &[0, 1, 2]));
}

#[test]
fn an_order_keeps_its_subject_when_others_of_its_customer_come_and_go() {
    let folder = PlanFolder::copying("customer");
    let known = &mut KnownRows::default();
    let mut subjects = |orders: &str| {
        let orders = format!("order,customer,amount\n{orders}");
        let files = [("a.csv", &*orders), ("b.csv", "customer,name\n1,Alder\n")];
        crosswalk(&folder.merge(&files, known), &[2]).replace('\n', " ")
    };
    assert_eq!(subjects("A1,1,50\nA2,1,20\n"), "1 1~2 1 1~2 ");
    assert_eq!(subjects("A3,1,9\nA2,1,21\n"), "1~3 1~2 1~3 1~2 ");
    assert_eq!(subjects("A3,1,9\n"), "1~3 1~3 ");
    assert_eq!(subjects("A3,1,10\n"), "1~3 1~3 ");
}

#[test]
fn namesakes_keep_their_subjects_when_their_figures_and_their_order_change() {
    let folder = PlanFolder::on("");
    let known = &mut KnownRows::default();
    let first = census("town,people", 0, "Kingsport,500\nKingsport,91000\n");
    let matched = folder.merge(&[("c.csv", &first)], known);
    let kingsports = |matched: &MatchedRows| [11, 12].map(|row| id(matched, "c", row));
    assert_eq!(kingsports(&matched), ["c/Kingsport", "c/Kingsport~2"]);
    let next = census("town,people", 3, "Kingsport,91003\nKingsport,503\n");
    let matched = folder.merge(&[("c.csv", &next)], known);
    assert_eq!(kingsports(&matched), ["c/Kingsport~2", "c/Kingsport"]);
    // A new database learns the same subjects from the corrections.
    let mut elsewhere = KnownRows {
        kept: matched.kept.clone(),
        ..KnownRows::default()
    };
    let cloned = folder.merge(&[("c.csv", &next)], &mut elsewhere);
    assert_eq!(kingsports(&cloned), kingsports(&matched));
}

#[test]
fn a_plan_with_a_figure_in_its_key_keeps_its_subjects() {
    let folder = PlanFolder::on("");
    let plan = "out = 'merged.csv'\nprefix = 'merged://'\naccept_above = 0.8\n[[file]]\n\
                path = 'c.csv'\nsource = 'c'\nsubject = 'merged://c/{town}/{people}'\n\
                [file.columns]\ntown = { predicate = 'town' }\npeople = { predicate = 'people' }\n";
    folder.write("merged.toml", plan);
    let known = &mut KnownRows::default();
    let mut ids = |growth| {
        let matched = folder.merge(&[("c.csv", &census("town,people", growth, ""))], known);
        crosswalk(&matched, &[2])
    };
    let first = ids(0);
    assert!(first.starts_with("c/Aldmere/5484\n"), "{first}");
    assert_eq!([ids(30), ids(30), ids(70)], [&*first; 3]);
}

#[test]
fn renumbered_rows_keep_their_subjects_although_they_share_most_texts_and_their_figures_change() {
    for growth in [0, 7] {
        let folder = PlanFolder::on("");
        let known = &mut KnownRows::default();
        let mut ids = |towns: &[&str], growth: usize| {
            let rows = towns.iter().zip(1..).map(|(town, id)| {
                let people = town.bytes().map(usize::from).sum::<usize>() * 31 + growth;
                format!("{id},{town},TX,Dallas,{people}\n")
            });
            let table = format!("id,city,state,county,people\n{}", String::from_iter(rows));
            crosswalk(&folder.merge(&[("a.csv", &table)], known), &[2]).replace('\n', " ")
        };
        assert_eq!(
            ids(&["Irving", "Garland", "Mesquite", "Rowlett"], 0),
            "a/1 a/2 a/3 a/4 "
        );
        let next = ids(&["Garland", "Mesquite", "Rowlett", "Wylie"], growth);
        assert_eq!(next, "a/2 a/3 a/4 a/4~2 ");
    }
}

#[test]
fn equal_orders_keep_their_subjects_when_another_comes_before_them() {
    let folder = PlanFolder::copying("customer");
    let known = &mut KnownRows::default();
    let mut subjects = |orders: &str| {
        let orders = format!("customer,amount\n{orders}");
        let files = [("a.csv", &*orders), ("b.csv", "customer,name\n1,Alder\n")];
        let matched = folder.merge(&files, known);
        Vec::from_iter((1..orders.lines().count()).map(|row| id(&matched, "a", row))).join(" ")
    };
    assert_eq!(subjects("1,50\n1,20\n1,20\n"), "1 1~2 1~3");
    assert_eq!(subjects("1,99\n1,50\n1,20\n1,20\n"), "1~4 1 1~2 1~3");
}

#[test]
fn a_new_row_does_not_inherit_the_subject_of_a_deleted_one() {
    let folder = PlanFolder::on("");
    let known = &mut KnownRows::default();
    let staff = |last: &str| {
        let rows = TOWNS.map(|name| format!("{name},Sales,Leeds\n")).concat();
        format!("name,team,office\n{rows}{last},Sales,Leeds\n")
    };
    folder.merge(&[("s.csv", &staff("Robert"))], known);
    let matched = folder.merge(&[("s.csv", &staff("Annika"))], known);
    assert_eq!(id(&matched, "s", 11), "s/Annika");
}

#[test]
fn a_merged_row_keeps_its_id_when_an_earlier_file_gains_or_loses_it() {
    let folder = PlanFolder::on("");
    let known = &mut KnownRows::default();
    let mut id_of_b = |a: &str, b: &str| {
        let [a, b] = [a, b].map(|more| census("town,people", 0, more));
        id(
            &folder.merge(&[("a.csv", &a), ("b.csv", &b)], known),
            "b",
            11,
        )
    };
    let (lund, moor) = ("Lund,777\n", "Moorfoot,31\n");
    assert_eq!([id_of_b("", lund), id_of_b(lund, lund)], ["b/Lund"; 2]);
    let ids = [id_of_b(moor, moor), id_of_b("", moor), id_of_b("", moor)];
    assert_eq!(ids, ["a/Moorfoot"; 3]);
}

#[test]
fn a_refusal_ends_a_look_up_and_the_candidates_are_searched_once() {
    let folder = PlanFolder::on("");
    let uses = "country,code\nFrance,EUR\nItaly,EUR\nJapan,JPY\nPeru,PEN\n";
    let money = "code,name\nEUR,Euro\nJPY,Yen\nPEN,Sol\n";
    let mut plan = folder
        .plan(&[("uses.csv", uses), ("money.csv", money)])
        .unwrap();
    let known = &mut KnownRows::default();
    known.refused.insert(NamePair {
        kind: AliasKind::Subject,
        from: "merged://money/EUR".to_owned(),
        to: "merged://uses/Italy".to_owned(),
    });
    expect![[r#"
        uses | 1 | uses/France
        uses | 2 | uses/Italy
        uses | 3 | uses/Japan
        uses | 4 | uses/Peru
        money | 1 | uses/France
        money | 2 | uses/Japan
        money | 3 | uses/Peru
    "#]]
    .assert_eq(&crosswalk(&plan.match_rows(known), &[0, 1, 2]));
    assert_eq!(plan.candidates.searches(), 1);
}

#[test]
fn files_of_successive_periods_are_stacked_and_those_of_one_period_are_joined() {
    let sales = |month: u32| {
        let rows = [
            "03,Tea,2,3.50",
            "05,Coffee,1,4.20",
            "09,Milk,3,1.10",
            "12,Bread,1,2.80",
        ];
        let rows = rows.map(|row| format!("2026-0{month}-{row}\n")).concat();
        format!("date,product,qty,price\n{rows}")
    };
    let joined = |month| {
        let files = [("a.csv", &*sales(1)), ("b.csv", &*sales(month))];
        let matched = PlanFolder::on("").merge(&files, &mut KnownRows::default());
        (matched.outcome.joined, matched.outcome.doubtful)
    };
    assert_eq!([joined(2), joined(1)], [(vec![0, 0], 0), (vec![4, 4], 0)]);
}

#[test]
fn files_to_which_a_plan_gives_the_same_subjects_share_them() {
    let folder = PlanFolder::on("");
    let [a, b] = [("a", "area"), ("b", "people")].map(|(source, column)| {
        format!(
            "[[file]]\npath = '{source}.csv'\nsource = '{source}'\n\
             subject = 'merged://town/{{name}}'\n\
             [file.columns]\n{column} = {{ predicate = '{column}' }}\n"
        )
    });
    let plan = format!("out = 'merged.csv'\nprefix = 'merged://'\naccept_above = 0.8\n{a}{b}");
    folder.write("merged.toml", &plan);
    let files = [
        ("a.csv", "name,area\nBrixa,5\nCorvo,7\n"),
        ("b.csv", "name,people\nCorvo,900\nBrixa,400\n"),
    ];
    let matched = folder.merge(&files, &mut KnownRows::default());
    expect![[r#"
        a | 1 | town/Brixa
        a | 2 | town/Corvo
        b | 1 | town/Corvo
        b | 2 | town/Brixa
    "#]]
    .assert_eq(&crosswalk(&matched, &[0, 1, 6]));
}

#[test]
fn the_parts_of_a_key_line_up_wherever_another_name_of_one_is_listed() {
    let files = [
        ("a.csv", "city,state,area\nSalem,OR,5\nDover,DE,7\n"),
        ("b.csv", "town,state,people\nDover,DE,900\nSalem,OR,400\n"),
    ];
    for on in ["city,state,town", "city,town,state"] {
        expect![[r#"
            a | 1 | Salem/OR
            a | 2 | Dover/DE
            b | 1 | Dover/DE
            b | 2 | Salem/OR
        "#]]
        .assert_eq(&places(on, &files));
        let plan = PlanFolder::on(on).plan(&files).unwrap();
        assert!(plan.predicates().any(|it| it.ends_with("state")), "{on}");
    }
}

#[test]
fn a_new_database_learns_the_spelling_that_a_shared_key_has_kept() {
    let folder = PlanFolder::on("id");
    let known = &mut KnownRows::default();
    let other = ("b.csv", "id,y\nelm,30\noak,40\n");
    folder.merge(&[("a.csv", "id,x\nelm,1\nfir,2\n"), other], known);
    let next = [("a.csv", "id,x\nelm,1\nfir,2\nOAK,3\n"), other];
    let matched = folder.merge(&next, known);
    let mut elsewhere = KnownRows {
        kept: matched.kept.clone(),
        ..KnownRows::default()
    };
    let cloned = folder.merge(&next, &mut elsewhere);
    assert_eq!([id(&matched, "a", 3), id(&cloned, "a", 3)], ["oak"; 2]);
    assert_eq!(cloned.kept, matched.kept);
}

#[test]
fn an_older_plan_stores_each_row_under_its_own_subject() {
    let folder = PlanFolder::copying("");
    let orders = "order_id,customer_id,amount\n101,1,50\n102,1,20\n103,1,20\n104,2,7\n";
    let customers = "customer_id,name\n1,Alder Tools\n2,Birch Foods\n3,Cedar Press\n";
    let files = [("orders.csv", orders), ("customers.csv", customers)];
    let first_customer = || {
        let matched = folder.merge(&files, &mut KnownRows::default());
        matched.files[1].things[0].stored_under().to_vec()
    };
    assert_eq!(first_customer().len(), 3);
    folder.edit_plan("look_ups = true\n", "");
    assert_eq!(first_customer(), ["merged://customers/1"]);
}

#[test]
fn files_with_the_same_ids_are_joined_although_their_dates_differ() {
    let towns = |month: u32| {
        let rows = TOWNS
            .iter()
            .zip(1_u32..)
            .map(|(town, id)| format!("{id},{town},{},2026-0{month}-{id:02}\n", id * id * 1371));
        format!("id,town,people,updated\n{}", String::from_iter(rows))
    };
    let [a, b] = [1, 2].map(towns);
    let files = [("a.csv", a.as_str()), ("b.csv", b.as_str())];
    let matched = PlanFolder::on("").merge(&files, &mut KnownRows::default());
    assert_eq!(matched.outcome.joined, [10, 10]);
}

#[test]
fn duplicates_within_a_file_are_joined_only_if_the_plan_says_so() {
    let folder = PlanFolder::on("");
    let rows = (0..10_usize).chain(0..3).zip(1_u32..).map(|(at, id)| {
        let town = TOWNS[at];
        let people = (at + 2).pow(2) * 1371;
        format!("{id},{town},hall@{town}.example,{people}\n")
    });
    let table = format!("id,town,mail,people\n{}", String::from_iter(rows));
    let are_joined = || {
        let matched = folder.merge(&[("a.csv", &table)], &mut KnownRows::default());
        [11, 2].map(|row| id(&matched, "a", row) == id(&matched, "a", 1))
    };
    folder.plan(&[("a.csv", &table)]).unwrap();
    // So few rows give no sure pair.
    folder.edit_plan("accept_above = 0.8", "accept_above = 0.5");
    assert_eq!(are_joined(), [false, false]);
    folder.edit_plan("within_sources = false", "within_sources = true");
    assert_eq!(are_joined(), [true, false]);
}

/// The ids of the merged rows, in the order of the crosswalk.
fn ids(on: &str, files: &[(&str, &str)]) -> String {
    let matched = PlanFolder::on(on).merge(files, &mut KnownRows::default());
    crosswalk(&matched, &[2]).trim_end().replace('\n', " ")
}

#[test]
fn orders_of_one_year_keep_their_rows() {
    let orders = "customer,year,amount\nC1,2024,50\nC1,2024,20\nC1,2024,20\nC1,2025,7\n";
    assert_eq!(ids("", &[("a.csv", orders)]), "a/C1 a/C1~2 a/C1~3 a/C1~4");
    assert_eq!(ids("customer", &[("a.csv", orders)]), "C1 C1~2 C1~3 C1~4");
}

#[test]
fn the_key_of_a_series_has_all_its_dimensions() {
    let rows = (0..8).map(|it| {
        let [variety, site] = [["Oat", "Rye"][it / 2 % 2], ["Hill", "Vale"][it % 2]];
        format!("{variety},{},{site},{it}.5\n", 1931 + it / 4)
    });
    let table = format!("variety,year,site,yield\n{}", String::from_iter(rows));
    let plots = "a/Oat/Hill a/Oat/Vale a/Rye/Hill a/Rye/Vale";
    assert_eq!(ids("", &[("a.csv", &table)]), [plots; 2].join(" "));
}

#[test]
fn a_stray_second_row_for_a_period_stays_apart_from_its_series() {
    let rows = String::from_iter((2000..2020).map(|year| format!("Peru,{year},5\n")));
    let table = format!("country,year,rain\n{rows}Peru,2019,6\n");
    assert_eq!(
        ids("", &[("a.csv", &table)]),
        "a/Peru ".repeat(20) + "a/Peru~2"
    );
}

#[test]
fn a_new_database_learns_the_subject_of_the_last_order_of_a_customer() {
    let folder = PlanFolder::copying("customer");
    let known = &mut KnownRows::default();
    let customers = ("a.csv", "customer,name\n1,Alder\n");
    folder.merge(
        &[customers, ("b.csv", "order,customer\nA1,1\nA2,1\n")],
        known,
    );
    let next = [customers, ("b.csv", "order,customer\nA2,1\n")];
    let matched = folder.merge(&next, known);
    let mut elsewhere = KnownRows {
        kept: matched.kept.clone(),
        ..KnownRows::default()
    };
    let cloned = folder.merge(&next, &mut elsewhere);
    assert_eq!([id(&matched, "b", 1), id(&cloned, "b", 1)], ["1~2"; 2]);
}

#[test]
fn rows_without_a_key_stay_unjoined() {
    let codes = "k,x\nPE,a\nNA,b\n,c\nN/A,d\n-,e\n";
    assert_eq!(
        ids("k", &[("a.csv", codes), ("b.csv", codes)]),
        "PE NA a/no-key a/no-key~2 a/no-key~3 PE NA b/no-key b/no-key~2 b/no-key~3"
    );
    let numbers = "k,x\n1,a\nNA,b\n";
    assert_eq!(
        ids("k", &[("a.csv", numbers), ("b.csv", numbers)]),
        "1 a/no-key 1 b/no-key"
    );
}

#[test]
fn a_slash_in_a_part_of_a_key_separates_nothing() {
    let files = [
        ("a.csv", "p,q,x\na/b,c,1\nd,,2\n"),
        ("b.csv", "p,q,y\na,b/c,3\na/b,c,4\n"),
    ];
    assert_eq!(ids("p,q", &files), "a%2Fb/c a/no-key a/b%2Fc a%2Fb/c");
}

#[test]
fn orders_with_ids_of_their_own_look_up_the_id_of_their_customer() {
    let orders = (
        "orders.csv",
        "id,customer_id,amount\n1,2,50\n2,2,20\n3,2,20\n4,1,7\n",
    );
    let names = "id,name\n1,Alder Tools\n2,Birch Foods\n3,Cedar Press\n";
    let unnamed = [orders, ("list.csv", names)];
    let found = ids("id,customer_id", &unnamed).replace("orders/", "o");
    assert_eq!(found, "o1 o2 o3 o4 o4 o1 o2 o3 3");
    assert!(PlanFolder::on("id,amount").plan(&unnamed).is_err());
    let found = ids("", &[orders, ("customers.csv", names)]).replace("orders/", "");
    assert_eq!(found, "1 2 3 4 4 1 2 3 customers/3");
    // The list may as well be one of suppliers.
    assert!(ids("", &unnamed).ends_with("list/1 list/2 list/3"));
    let advice = PlanFolder::on("").plan(&unnamed).unwrap().key_advice;
    assert!(advice.unwrap().contains("--on id,customer_id"));
}

#[test]
fn identical_rows_are_one_only_if_the_plan_joins_duplicates() {
    let folder = PlanFolder::on("");
    let files = [("a.csv", "name,amount\nAnn,20\nAnn,20\n")];
    let rows = || crosswalk(&folder.merge(&files, &mut KnownRows::default()), &[2, 4]);
    assert_eq!(rows(), "a/Ann | no match\na/Ann~2 | no match\n");
    folder.edit_plan("within_sources = false", "within_sources = true");
    assert_eq!(
        rows(),
        "a/Ann | no match\na/Ann | repeats line 2; no match\n"
    );
}

#[test]
fn a_pair_below_a_raised_minimum_score_becomes_doubtful() {
    let folder = PlanFolder::on("");
    let files = [
        (
            "a.csv",
            "name,size\nAlder Tools,5\nBirch Foods,7\nCedar Press,9\n",
        ),
        ("b.csv", "name,size\nAlder Tools,5\nElm Bank,4\n"),
    ];
    let counts = || {
        let outcome = folder.merge(&files, &mut KnownRows::default()).outcome;
        [outcome.joined[0], outcome.doubtful]
    };
    assert_eq!(counts(), [1, 0]);
    folder.edit_plan("accept_above = 0.8", "accept_above = 1.0");
    assert_eq!(counts(), [0, 1]);
}

#[test]
fn a_copy_of_a_row_costs_it_no_partner() {
    let [once, twice] = [1, 2].map(|it| census("town,people", 0, &"Lund,777\n".repeat(it)));
    for (other, lunds) in [(&once, "a/Lund~2 a/Lund"), (&twice, "a/Lund a/Lund~2")] {
        let found = ids("", &[("a.csv", &twice), ("b.csv", other)]);
        assert!(found.ends_with(lunds), "{found}");
    }
    let orders = ("a.csv", "k,amount\n1,50\n1,20\n");
    let customers = ("b.csv", "k,name\n1,Alder\n1,Alder\n");
    assert_eq!(ids("k", &[orders, customers]), "a/1 a/2 a/1 a/2 1~2");
}

#[test]
fn an_order_and_its_customer_each_keep_their_column_of_one_name() {
    let orders =
        (0..30).map(|it| format!("{},{},2026-03-{}\n", it + 1, it * 7 % 10 + 1, 10 + it % 17));
    let orders = format!("id,customer_id,created\n{}", String::from_iter(orders));
    let names =
        (TOWNS.iter().zip(1..)).map(|(name, id)| format!("{id},{name},2026-03-{}\n", 9 + id));
    let names = format!("id,name,created\n{}", String::from_iter(names));
    let files = [("orders.csv", &*orders), ("customers.csv", &*names)];
    for on in ["id,customer_id", ""] {
        let mut plan = PlanFolder::on(on).plan(&files).unwrap();
        assert!(plan.predicates().any(|it| it == "orders_created"), "{on}");
        let matched = plan.match_rows(&mut KnownRows::default());
        assert_eq!(matched.outcome.doubtful, 0);
        assert!(plan.guesses.concat().contains("looked up by customer_id"));
        assert_eq!(id(&matched, "customers", 1), id(&matched, "orders", 1));
        assert!(Vec::from_iter(matched.references.values().map(Vec::len)) == [3; 10]);
    }
}

#[test]
fn rows_that_repeat_a_predicate_or_a_column_of_years_stay_apart() {
    for table in [
        "name,predicate,value\nC1,amount,50\nC1,amount,20\nC1,amount,20\nC1,age,7\n",
        "name,predicate,period,value\nC1,amount,2024,50\nC1,amount,2024,20\nC1,amount,2024,20\n\
         C1,amount,2025,7\n",
        "name,indicator,2024,2025\nC1,amount,50,1\nC1,amount,20,\nC1,amount,20,\nC1,age,7,8\n",
        "name,2023,2024,2025\nC1,1,50,\nC1,,20,\nC1,,20,\nC1,,,7\n",
    ] {
        let files = [("a.csv", table)];
        assert_eq!(ids("", &files), "a/C1 a/C1~2 a/C1~3 a/C1", "{table}");
        assert_eq!(ids("name", &files), "C1 C1~2 C1~3 C1", "{table}");
    }
}

#[test]
fn the_key_of_rows_that_name_their_predicates_has_all_its_dimensions() {
    let table = "name,site,predicate,value\nOat,Hill,yield,5\nOat,Vale,yield,6\nOat,Vale,rain,9\n";
    assert_eq!(
        ids("", &[("a.csv", table)]),
        "a/Oat/Hill a/Oat/Vale a/Oat/Vale"
    );
}

#[test]
fn an_older_plan_lists_the_values_of_a_repeated_predicate() {
    let folder = PlanFolder::on("");
    let files = [(
        "a.csv",
        "name,predicate,value\nC1,amount,50\nC1,amount,20\n",
    )];
    folder.plan(&files).unwrap();
    folder.edit_plan("repeated_keys = \"apart\"\n", "");
    let matched = folder.merge(&files, &mut KnownRows::default());
    assert_eq!(crosswalk(&matched, &[2]), "a/C1\na/C1\n");
}

#[test]
fn a_planned_look_up_holds_when_the_files_are_stacked() {
    let folder = PlanFolder::on("");
    let orders = "id,customer_id,amount\n1,2,50\n2,2,20\n3,2,20\n4,1,7\n";
    let names = "id,name\n1,Alder Tools\n2,Birch Foods\n3,Cedar Press\n";
    let files = [("orders.csv", orders), ("customers.csv", names)];
    folder.plan(&files).unwrap();
    folder.edit_plan("accept_above = 0.8", "accept_above = 2");
    let matched = folder.merge(&files, &mut KnownRows::default());
    assert_eq!(id(&matched, "customers", 1), "orders/4");
}

#[test]
fn a_copy_follows_a_confirmed_pair_unless_a_person_gave_it_a_partner() {
    let files = [
        ("a.csv", "name,size\nAnn,20\nAnn,20\n"),
        ("b.csv", "title,kind\nOak,tree\nRye,grass\n"),
    ];
    let known = &mut KnownRows::default();
    let mut places_of_oak = |from: &str, to: &str| {
        known.joined.insert(NamePair {
            kind: AliasKind::Subject,
            from: format!("merged://{from}"),
            to: format!("merged://{to}"),
        });
        let matched = PlanFolder::on("").plan(&files).unwrap().match_rows(known);
        let places = crosswalk(&matched, &[0, 1, 2]);
        let of_oak = places.lines().filter_map(|it| it.strip_prefix("b | 1 | "));
        Vec::from_iter(of_oak).join(" ")
    };
    assert_eq!(places_of_oak("b/Oak", "a/Ann"), "a/Ann~2 b/Oak");
    assert_eq!(places_of_oak("b/Rye", "a/Ann~2"), "b/Oak");
}

#[test]
fn a_row_that_repeats_one_period_looks_up_no_other_periods() {
    let long = "name,predicate,period,value\nC1,amount,2024,50\nC1,amount,2025,7\n\
                C1,amount,2024,20\n";
    for (other, expected) in [
        ("name,2023,2024,2025\nC1,1,2,3\n", "C1 C1 C1~2 C1"),
        (
            "name,2023,2024,2025\nC1,,2,\nC2,1,2,3\n",
            "C1 C1 C1~2 C1 C1~2 C2",
        ),
        ("name,town\nC1,Corvo\n", "C1 C1 C1~2 C1 C1~2"),
    ] {
        let files = [("a.csv", long), ("b.csv", other)];
        assert_eq!(ids("name", &files), expected, "{other}");
    }
    let matched = PlanFolder::on("").merge(&[("a.csv", long)], &mut KnownRows::default());
    let reasons = "no match\nno match\nrepeats a key, predicate and period; no match\n";
    assert_eq!(crosswalk(&matched, &[4]), reasons);
}
