//! Tests that no guess of `stemedb merge` loses a value: columns, look-ups, keys, scores and files.

use crate::merge::{edit, read, records, row, with_files};
use crate::support::folder::NodeFolder;
use serde_json::json;

/// Writes a table whose rows are made from their numbers.
fn write(node: &NodeFolder, name: &str, header: &str, rows: usize, row: impl Fn(usize) -> String) {
    let rows = Vec::from_iter((0..rows).map(row));
    node.write(name, &format!("{header}\n{}\n", rows.join("\n")));
}

/// A word that shares little with those of other numbers.
fn word(number: usize) -> String {
    let hash = blake3::hash(&number.to_be_bytes());
    String::from_iter(
        hash.as_bytes()[..8]
            .iter()
            .map(|it| char::from(b'a' + it % 26)),
    )
}

fn firm(number: usize) -> String {
    format!(
        "{} {},{} Road,{}",
        word(number),
        word(number + 100),
        word(number + 200),
        word(number + 300)
    )
}

#[test]
fn the_figures_of_two_years_stay_apart_until_the_plan_merges_them() {
    let node = with_files();
    let votes = |it: usize| (it + 3) * (it + 5) * 211;
    write(&node, "a.csv", "fips,votes", 20, |it| {
        format!("K{it},{}", votes(it))
    });
    write(&node, "b.csv", "fips,votes", 20, |it| {
        format!("K{it},{}", votes(it) + 7)
    });
    let told = node.prints("merge a.csv b.csv --on fips");
    let first = Vec::from_iter(told.lines().take(2).map(str::trim));
    let line = "votes = { predicate = \"votes\" }";
    let apart =
        "Apart     b_votes and votes: 20 of 20 values differ. To merge them, set for b.csv:";
    assert_eq!(first, [apart, line]);
    assert_eq!(row(&node, "K0"), "K0,3165,3172");

    edit(
        &node,
        "merged.toml",
        "votes = { predicate = \"b_votes\" }",
        line,
    );
    assert_eq!(
        node.json("merge")["table"]["contested"],
        json!({"votes": 20})
    );
    assert_eq!(row(&node, "K0"), "K0,3165");
}

#[test]
fn a_single_value_becomes_no_list_without_a_word() {
    let node = with_files();
    write(&node, "a.csv", "id,kind", 12, |it| {
        format!("K{it},{}", word(it))
    });
    let plants =
        (0..12).map(|it| json!({"id": format!("K{it}"), "kind": [word(it), word(it + 1)]}));
    node.write("b.json", &json!(Vec::from_iter(plants)).to_string());
    node.run("merge a.csv b.json --on id");
    assert_eq!(
        row(&node, "K0"),
        format!("K0,{0},{0}; {1}", word(0), word(1))
    );
    edit(&node, "merged.toml", "\"b_kind\"", "\"kind\"");
    assert_eq!(node.json("merge")["widened_cells"], json!({"kind": 12}));
}

#[test]
fn numbers_are_rescaled_only_for_another_file_or_a_definition() {
    let node = with_files();
    node.write("a.csv", "id,Load (1000 kg)\nA,1.5\nB,2\n");
    node.run("merge a.csv --on id");
    assert_eq!(row(&node, "A"), "A,1.5");
    node.write("b.csv", "id,Load (kg)\nA,1500\nB,2000\nC,7\n");
    for line in ["merge merged.toml b.csv", "merge"] {
        assert_eq!(node.json(line)["files"][0]["converted_cells"], 2);
        assert_eq!(row(&node, "A"), "A,1500");
    }
    node.run("predicate set load --unit g");
    node.run("merge");
    assert_eq!(row(&node, "A"), "A,1500000");
}

#[test]
fn a_row_that_is_looked_up_is_stored_once_and_overwrites_nothing() {
    for on in ["", "--on customerID"] {
        let node = with_files();
        node.write(
            "customers.csv",
            "customerID,name,city\nC0,Alder,Leeds\nC1,Birch,York\nC2,Cedar,Hull\n",
        );
        let header = "order_id,customerID,city";
        write(&node, "orders.csv", header, 6, |it| {
            format!(
                "{},C{},{}",
                70 + it,
                it % 2,
                ["Leeds", "York", "Bath"][it.min(2)]
            )
        });
        node.run(&format!("merge orders.csv customers.csv {on}"));
        assert_eq!(
            row(&node, "orders/72"),
            "72,C0,Bath,Alder,Leeds",
            "{}",
            read(&node, "merged.csv")
        );
        assert_eq!(read(&node, "merged.csv").lines().count(), 8);

        let crosswalk = read(&node, "merged.crosswalk.csv");
        let customer = crosswalk
            .lines()
            .find(|it| it.starts_with("customers.csv,1,"));
        let customer = customer.unwrap().rsplit(',').next().unwrap();
        node.run(&format!("decide {customer} name Aspen --reason renamed"));
        edit(&node, "orders.csv", "75,C1", "75,C0");
        let done = node.json("merge");
        assert_eq!(done["files"][0]["claims"]["created"], 1, "{done}");
        assert_eq!(read(&node, "merged.csv").matches("Aspen").count(), 4);
        assert_eq!(row(&node, "orders/75"), "75,C0,Bath,Aspen,Leeds");

        edit(
            &node,
            "merged.toml",
            "\"customers_city\"",
            "\"orders_city\"",
        );
        assert_eq!(
            node.json("merge")["table"]["hidden_look_ups"],
            json!({"orders_city": 4})
        );
        assert_eq!(row(&node, "orders/72"), "72,C0,Bath,Aspen");
    }
}

#[test]
fn times_are_one_key_in_any_zone_and_case_matters_if_a_file_shows_it() {
    let node = with_files();
    node.write(
        "a.csv",
        "at,rain\n2026-03-01T10:00:00Z,1\n2026-03-01T11:00:00Z,2\n",
    );
    node.write(
        "b.csv",
        "at,wind\n2026-03-01 12:00:00+02:00,5\n2026-03-01 13:00:00+02:00,6\n",
    );
    assert_eq!(
        node.json("merge a.csv b.csv --on at --out times.csv")["table"]["rows"],
        2
    );
    node.write("c.csv", "account,name\naB3,Ann\nAb3,Bob\nxY9,Cy\n");
    node.write("d.csv", "account,debt\naB3,10\nXy9,30\n");
    node.run("merge c.csv d.csv --on account");
    assert_eq!(
        ["aB3", "xY9", "Xy9"].map(|it| row(&node, it)),
        ["aB3,Ann,10", "xY9,Cy,", "Xy9,,30"]
    );
}

#[test]
fn a_difference_where_all_other_matches_agree_is_doubtful() {
    let node = with_files();
    let header = "name,street,town,flat";
    write(&node, "a.csv", header, 30, |it| {
        format!("{},{}A", firm(it), it % 5)
    });
    write(&node, "b.csv", header, 30, |it| {
        format!("{},{}{}", firm(it), it % 5, if it == 4 { 'C' } else { 'A' })
    });
    let done = node.json("merge a.csv b.csv");
    assert_eq!(
        (&done["joined_rows"], &done["doubtful_pairs"]),
        (&json!([29, 29]), &json!(1))
    );
    // A plan of release 0.3.0 keeps the joins that it had.
    edit(&node, "merged.toml", "keys_by_time_and_case = true\n", "");
    assert_eq!(node.json("merge")["joined_rows"], json!([30, 30]));
}

#[test]
fn a_room_joins_the_one_with_its_number_however_that_is_spaced() {
    for dash in ["-", " - "] {
        let node = with_files();
        let room = |it: usize, dash| format!("Room {}{dash}{}", it % 5 + 1, it + 1);
        write(&node, "a.csv", "thing,rent", 24, |it| {
            format!("{},{}", room(it, "-"), 1000 + it)
        });
        write(&node, "b.csv", "thing,visits", 24, |it| {
            format!("{},{}", room(it, dash), 500_000 + it)
        });
        node.run("merge a.csv b.csv");
        let table = read(&node, "merged.csv");
        for it in 0..24 {
            let joined = format!("{},{}", 1000 + it, 500_000 + it);
            assert!(table.contains(&joined), "{joined} in {table}");
        }
    }
}

#[test]
fn a_confirmed_join_lasts_and_a_join_that_ends_is_reported() {
    let node = with_files();
    write(&node, "a.csv", "id,name,street,town", 30, |it| {
        format!("A{it},{}", firm(it))
    });
    write(&node, "b.csv", "id,name,street,town", 30, |it| {
        format!("B{},{}", it + 50, firm(it))
    });
    node.run("merge a.csv b.csv");
    node.run("alias add merged://b/B50 merged://a/A0");
    node.run("merge");
    for number in [0, 1] {
        let name = format!(
            "{} {},{}",
            word(number),
            word(number + 100),
            word(number + 200)
        );
        edit(
            &node,
            "b.csv",
            &name,
            &format!("{},{}", word(number + 900), word(number + 950)),
        );
    }
    let done = node.json("merge");
    assert_eq!(done["table"]["rows"], 31);
    assert_eq!(
        done["parted_pairs"],
        json!([["merged://a/A1", "merged://b/B51"]])
    );
}

#[test]
fn an_encoding_is_guessed_and_named_unless_it_is_given() {
    let node = with_files();
    let text = b"id,ware\nA,\xcb\xee\xef\xe0\xf2\xe0\nB,\xc3\xf0\xe0\xe1\xeb\xe8\n\
                 C,\xc2\xe5\xe4\xf0\xee\n";
    std::fs::write(node.folder.path().join("a.csv"), text).unwrap();
    let told = node.warns("merge a.csv --on id");
    assert!(
        told.contains("is read as windows-1251; the plan's `encoding`"),
        "{told}"
    );
    assert_eq!(row(&node, "A"), "A,Лопата");
    // An older plan keeps its reading.
    edit(&node, "merged.toml", "keys_by_time_and_case = true", "");
    assert!(
        node.warns("merge")
            .contains("windows-1252, but may be windows-1251")
    );
    assert_eq!(row(&node, "A"), "A,Ëîïàòà");
    edit(
        &node,
        "merged.toml",
        "path = \"a.csv\"",
        "path = \"a.csv\"\nencoding = \"cp1252\"",
    );
    assert_eq!(node.warns("merge"), "");
    assert_eq!(row(&node, "A"), "A,Ëîïàòà");
    assert!(
        node.prints("import a.csv --encoding koi8-r")
            .contains("кНОЮРЮ")
    );
}

#[test]
fn a_file_without_rows_adds_nothing() {
    let node = with_files();
    node.write("a.csv", "invoice,amount\nA1,5\nA2,7\n");
    node.write("b.csv", "invoice,amount\n");
    node.write("c.jsonl", "");
    node.write("d.csv", "invoice,paid\nA1,yes\nA3,no\n");
    assert_eq!(
        node.json("merge a.csv b.csv c.jsonl d.csv --on invoice")["table"]["rows"],
        3
    );
    let whole = read(&node, "d.csv");
    node.write("d.csv", "invoice,paid\n");
    assert_eq!(node.json("merge")["table"]["rows"], 2);
    node.write("d.csv", &whole);
    assert_eq!(node.json("merge")["table"]["rows"], 3);

    std::fs::create_dir(node.folder.path().join("months")).unwrap();
    node.write("months/1.csv", "invoice,amount\n");
    node.write("months/2.csv", "invoice,amount\nB1,5\n");
    assert_eq!(
        node.json("import months --subject i://{invoice}")["created"],
        1
    );
}

#[test]
fn a_file_without_a_key_gets_its_row_numbers() {
    let node = with_files();
    node.write("a.csv", "x,y\n0.5,1.25\n0.75,2.5\n0.5,2.5\n");
    node.run("merge a.csv");
    assert_eq!(
        ["a/1", "a/2", "a/3"].map(|it| row(&node, it)),
        ["0.5,1.25", "0.75,2.5", "0.5,2.5"]
    );
    let stored = records(&node);
    node.run("merge");
    assert_eq!(records(&node), stored);
}

fn with_orders() -> NodeFolder {
    let node = with_files();
    write(
        &node,
        "customers.csv",
        "customer_id,name,street,town",
        12,
        |it| format!("C{it},{}", firm(it)),
    );
    write(
        &node,
        "orders.csv",
        "order_id,customer_id,clerk_id",
        24,
        |it| format!("{it},C{},E{}", it % 4, it % 6),
    );
    node
}

#[test]
fn rows_of_different_kinds_are_not_joined_however_alike_they_are() {
    let node = with_orders();
    write(&node, "clerks.csv", "clerk_id,name,street,town", 12, |it| {
        format!("E{it},{}", firm(it))
    });
    node.run("merge orders.csv customers.csv clerks.csv");
    assert_eq!(node.json("alias list")["aliases"], json!([]));
    assert_eq!(
        row(&node, "orders/5"),
        format!("5,C1,E5,{},{}", firm(1), firm(5))
    );

    write(&node, "sales.csv", "sale_id,customer_id,a,b,c", 24, |it| {
        format!("S{it},C{},{}", it % 4, firm(it))
    });
    write(
        &node,
        "refunds.csv",
        "refund_id,customer_id,a,b,c",
        24,
        |it| format!("R{it},C{},{}", it % 3, firm(it)),
    );
    let done = node.json("merge sales.csv refunds.csv customers.csv --on customer_id --out k.csv");
    assert_eq!(
        (&done["table"]["rows"], &done["keyed_rows"]),
        (&json!(56), &json!(4))
    );
}

#[test]
fn a_look_up_follows_decisions_and_joins_and_copies_nothing() {
    let node = with_orders();
    node.run("merge orders.csv customers.csv");
    node.run("decide merged://orders/0 customer_id C7 --reason rebooked");
    node.run("alias add merged://customers/C2 merged://customers/C1");
    let done = node.json("merge");
    assert_eq!(done["files"][1]["claims"]["created"], 0, "{done}");
    assert_eq!(row(&node, "orders/0"), format!("0,C7,E0,{}", firm(7)));
    node.run("decide merged://customers/C1 name Aspen --reason renamed");
    node.run("merge");
    assert_eq!(read(&node, "merged.csv").matches("Aspen").count(), 12);
}

#[test]
fn a_customer_whom_a_person_joins_to_one_order_is_still_looked_up_by_the_others() {
    let node = with_orders();
    edit(&node, "orders.csv", "\n0,C0,E0\n", "\n0,,E0\n");
    edit(&node, "orders.csv", "\n5,C1,E5\n", "\n5,C1,\n");
    node.run("merge orders.csv customers.csv");
    node.run("alias add merged://customers/C1 merged://orders/0");
    let done = node.json("merge");
    assert_eq!(done["files"][1]["claims"]["created"], 0, "{done}");
    assert_eq!(row(&node, "orders/0"), format!("0,C1,E0,{}", firm(1)));
    assert_eq!(row(&node, "orders/5"), format!("5,C1,,{}", firm(1)));
    node.run("decide merged://customers/C1 name Aspen --reason renamed");
    node.run("merge");
    assert_eq!(read(&node, "merged.csv").matches("Aspen").count(), 7);
}

#[test]
fn a_row_that_a_person_has_joined_passes_on_only_the_columns_that_are_looked_up() {
    let node = with_files();
    let orders = "order_id,customer_id,product_id,total\n\
                  1,C1,P1,10\n2,C1,P2,20\n3,C2,P2,30\n4,C2,P1,\n5,,,44\n";
    node.write("orders.csv", orders);
    node.write("customers.csv", "customer_id,name\nC1,Acme\nC2,Birch\n");
    node.write("products.csv", "product_id,title\nP1,Bolt\nP2,Nut\n");
    let items = "item_id,order_id\nI1,1\nI2,1\nI3,3\nI4,4\nI5,5\nI6,5\n";
    node.write("items.csv", items);
    node.run("merge items.csv orders.csv customers.csv products.csv");
    let rows = || ["I1", "I3", "I4"].map(|it| row(&node, &format!("items/{it}")));
    let before = rows();
    assert!(before[0].ends_with("10,Acme,Bolt"), "{before:?}");
    for row in ["customers/C1", "products/P2"] {
        node.run(&format!("alias add merged://{row} merged://orders/5"));
    }
    node.run("merge");
    assert_eq!(rows(), before);
}

#[test]
fn a_missing_or_doubly_spelt_key_looks_up_nobody() {
    let node = with_files();
    node.write("customers.csv", "k,name\nab,Alder\nNULL,Nobody\n");
    node.write(
        "orders.csv",
        "order_id,k\n1,ab\n2,ab\n3,ab\n4,AB\n5,NULL\n6,NULL\n",
    );
    let said = node.run("merge orders.csv customers.csv --on k");
    assert!(said.contains("looked up for 1 key like \"AB\""), "{said}");
    let rows = ["orders/1", "orders/4", "orders/5"].map(|it| row(&node, it));
    assert_eq!(rows, ["1,ab,Alder", "4,AB,", "5,NULL,"]);
}

#[test]
fn a_rerun_restores_what_was_retracted_since() {
    let node = with_files();
    node.write("a.csv", "id,town\nA,Quito\nB,Lima\n");
    node.run("merge a.csv --on id");
    for change in [
        "retract merged://A town --key a",
        "assert merged://A town Mars --key a",
    ] {
        node.run(change);
        node.run("merge");
        assert_eq!(row(&node, "A"), "A,Quito", "{change}");
    }
}

#[test]
fn a_numbered_row_keeps_its_subject_when_rows_before_it_go() {
    let node = with_files();
    node.write("a.csv", "x,y\n0.5,1.25\n0.5,2.5\n9.5,2.5\n0.5,7.5\n");
    node.run("merge a.csv");
    edit(&node, "a.csv", "0.5,1.25\n", "");
    assert_eq!(node.json("merge")["files"][0]["claims"]["created"], 0);
    assert_eq!(row(&node, "a/3"), "9.5,2.5");
    edit(&node, "a.csv", "7.5", "8.5");
    node.run("merge");
    assert_eq!(row(&node, "a/4"), "0.5,8.5");
}

#[test]
fn an_older_plan_compares_keys_as_it_did() {
    let node = with_files();
    node.write("a.csv", "k,x\nab,1\nAB,2\ncd,3\n");
    node.write("b.csv", "k,y\nCD,9\n");
    node.run("merge a.csv b.csv --on k --dry-run");
    edit(&node, "merged.toml", "keys_by_time_and_case = true\n", "");
    assert_eq!(node.json("merge")["table"]["rows"], 3);
}

#[test]
fn a_season_ends_in_every_file_where_one_file_shows_that_it_does() {
    let node = with_files();
    node.write("a.csv", "club,period,points\nA,2019/20,5\nA,2020/21,7\n");
    node.write("b.csv", "club,period,goals\nA,2019/20,50\n");
    let expected = "subject,period,club,points,goals\n\
                    merged://A,2019/20,A,5,50\nmerged://A,2020/21,A,7,\n";
    for line in ["merge a.csv b.csv --on club", "merge"] {
        node.run(line);
        assert_eq!(read(&node, "merged.csv"), expected);
    }
    for (first, second, periods) in [
        ("2019/20", "2020/21", "2019/20 2020/21"),
        ("2009/10,5\nA,2010/11", "2010-11", "2009/10 2010/11 2010-11"),
        (
            "2010/11,5\nA,2011/12,6\nA,2012/13",
            "2010/11",
            "2010/11 2011/12 2012/13",
        ),
    ] {
        node.write("a.csv", &format!("club,period,points\nA,{first},5\n"));
        node.write("b.csv", &format!("club,period,goals\nA,{second},50\n"));
        node.run("merge");
        let table = read(&node, "merged.csv");
        let seen = table.lines().skip(1).filter_map(|it| it.split(',').nth(1));
        assert_eq!(Vec::from_iter(seen).join(" "), periods);
    }
}

#[test]
fn a_day_in_a_column_name_that_is_read_only_in_part_is_reported() {
    for (day, is_reported) in [("01/02/2026", true), ("2026-02-01", false)] {
        let node = with_files();
        node.write(
            "a.csv",
            &format!("id,Sales {day},Sales 13/02/2026\n1,5,6\n"),
        );
        node.write("b.csv", "id,name\n1,Acme\n");
        for line in [
            "import a.csv --subject s://{id}",
            "merge a.csv b.csv --on id",
        ] {
            let said = node.run(line);
            assert_eq!(said.contains("in two ways"), is_reported, "{line}: {said}");
        }
    }
}

#[test]
fn no_sign_rounding_or_name_hides_a_column() {
    let cases = [
        ("rating", ["AA+", "A-", "BBB+"], ["AA-", "A+", "BBB"]),
        ("price", ["$10", "$17", "$24"], ["€10", "€17", "€24"]),
        ("result", ["<10", "<17", "<24"], [">10", ">17", ">24"]),
        ("cost", ["55", "120", "80"], ["54.7", "119.5", "80.3"]),
        ("motto", ["ash", "elm", "oak"], ["pike", "cod", "ray"]),
    ];
    for (name, one, other) in cases {
        let node = with_files();
        for (file, values) in [("a.csv", one), ("b.csv", other)] {
            let row = |at: usize| format!("K{at},{}", values[at % 3]);
            write(&node, file, &format!("code,{name}"), 9, row);
        }
        let done = node.json("merge a.csv b.csv --on code");
        assert_eq!(done["separate_columns"][0]["file"], "b.csv", "{done}");
        assert_eq!(row(&node, "K1"), format!("K1,{},{}", one[1], other[1]));
    }
}

#[test]
fn the_figure_of_a_year_hides_none_of_its_quarters() {
    let node = with_files();
    write(&node, "a.csv", "code,year,sales", 4, |at| {
        format!("K{},{},{}", at / 2, 2019 + at % 2, 4_000 + at)
    });
    write(&node, "b.csv", "code,period,sales", 8, |at| {
        format!("K{},2019-Q{},{}", at / 4, at % 4 + 1, 1_000 + at)
    });
    node.run("merge a.csv b.csv --on code");
    assert!(read(&node, "merged.csv").contains("2019-Q2,K1,4002,1005"));

    let both = with_files();
    let years = read(&node, "a.csv").replace("year", "period");
    both.write("a.csv", &years);
    let quarters = read(&node, "b.csv");
    both.write("b.csv", &(years + quarters.split_once('\n').unwrap().1));
    let done = both.json("merge a.csv b.csv --on code");
    assert_eq!(done["separate_columns"], json!([]));
}

#[test]
fn successive_fiscal_years_in_two_files_are_one_column() {
    let node = with_files();
    for (file, year, first) in [("a.csv", "2018/19", 100), ("b.csv", "2019/20", 200)] {
        write(&node, file, "code,period,sales", 3, |at| {
            format!("K{at},{year},{}", first + at)
        });
    }
    node.run("merge a.csv b.csv --on code");
    assert!(read(&node, "merged.csv").starts_with("subject,period,code,sales\n"));
}

#[test]
fn the_summary_names_a_column_that_a_later_edition_disputes_in_most_rows() {
    let node = with_files();
    let votes = |first: usize| move |at| format!("K{at},{}", first + 77 * at);
    write(&node, "a.csv", "code,votes", 8, votes(1_000));
    write(&node, "b.csv", "code,votes", 1, votes(1_500));
    assert!(
        !node
            .run("merge a.csv b.csv --on code")
            .contains("most rows")
    );
    write(&node, "b.csv", "code,votes", 8, votes(1_500));
    assert!(node.run("merge").contains("votes differs in most rows"));
}
