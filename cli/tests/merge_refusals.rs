//! Tests that a line which `stemedb merge` refuses leaves the merged table as it was.

use crate::merge::{edit, read, row};
use crate::merge_look_ups::{CUSTOMERS, ORDERS, lines, merged};

/// Breaks each line of each file in turn, and then mends it. The table must never change.
fn survives_each_refusal(files: &[(&str, &str)], options: &str) {
    let node = merged(files, options);
    let before = lines(&node);
    for (name, text) in files {
        for broken in 1..text.lines().count() {
            let mut all = Vec::from_iter(text.lines().map(str::to_owned));
            all[broken].push_str(",surplus");
            node.write(name, &all.join("\n"));
            assert_eq!(node.output("merge").status.code(), Some(3));
            assert_eq!(lines(&node), before, "{name}: {}", all[broken]);
        }
        node.write(name, text);
    }
    node.run("merge");
    assert_eq!(lines(&node), before);
}

#[test]
fn a_stale_row_still_shows_how_keys_are_compared() {
    let names = "code,name\nab1,Ann\nAB1,Bob\n7,Cy\n007,Di\n";
    let debts = "code,debt\nAB1,900\n007,5\n";
    survives_each_refusal(&[("a.csv", names), ("b.csv", debts)], "--on code");
    let customers = CUSTOMERS.replace("\nC", "\nc");
    let files = [("customers.csv", &*customers), ("orders.csv", ORDERS)];
    survives_each_refusal(&files, "--on customer_id");
}

#[test]
fn a_stale_row_still_repeats_its_key() {
    for [last_x, last_y] in [["K4,xx", "K4,yy"], ["K4,x4", "K4,y4"], ["K5,x5", "K4,y4"]] {
        let one = format!("code,x\nK1,x1\nK2,x2\nK3,x3\nK4,x4\n{last_x}\n");
        let other = format!("code,y\nK1,y1\nK2,y2\nK3,y3\nK4,y4\n{last_y}\n");
        survives_each_refusal(&[("a.csv", &one), ("b.csv", &other)], "--on code");
    }
}

#[test]
fn no_look_alike_takes_the_partner_of_a_stale_row() {
    let firms = "id,company,city\n1,Alder Tools,Leeds\n2,Birch Foods,York\n3,Cedar Mining,Hull\n";
    let accounts = "account,company,city\nA1,Alder Tools,Leeds\nA2,Birch Foods,York\n\
                    A3,Cedar Mining,Hull\nA9,Cedar Mining Services,Hull\n";
    survives_each_refusal(&[("crm.csv", firms), ("billing.csv", accounts)], "");
}

#[test]
fn a_stale_row_keeps_its_partner_under_a_new_name_and_gets_no_other() {
    let firms = "id,company,city\n1,Alder Tools,Leeds\n2,Birch Foods,York\n3,Cedar Mining,Hull\n\
                 4,Elm Energy,Perth\n";
    let accounts = "account,company,city\nA1,Alder Tools,Leeds\nA2,Birch Foods,York\n\
                    A3,Cedar Mining,Hull\n";
    let node = merged(&[("crm.csv", firms), ("billing.csv", accounts)], "");
    edit(
        &node,
        "crm.csv",
        "Cedar Mining,Hull\n4,Elm Energy,Perth",
        "Zenith,Bath,x",
    );
    edit(
        &node,
        "billing.csv",
        "Cedar Mining,Hull",
        "Zenith,Bath\nA4,Elm Energy,Perth",
    );
    assert_eq!(node.output("merge").status.code(), Some(3));
    assert!(row(&node, "crm/3").ends_with("A3"));
    assert!(row(&node, "billing/A4").ends_with("A4"));
}

#[test]
fn a_stale_row_takes_no_look_ups_from_the_row_that_has_its_id_now() {
    let orders = "order_id,customer_id\nO1,1\nO2,1\nO3,2\nO4,2\n";
    let customers = "customer_id,name,city\n1,Acme,Oslo\n2,Bor,Rome\n3,Cob,Lima\n";
    let node = merged(&[("orders.csv", orders), ("customers.csv", customers)], "");
    node.write(
        "orders.csv",
        "order_id,customer_id\nO1,2\nO2,2\nO3,3\nO4,3\n",
    );
    let renumbered = "customer_id,name,city\n2,Acme,Oslo\n3,Bor,Rome\n4,Cob,Lima,x\n";
    node.write("customers.csv", renumbered);
    assert_eq!(node.output("merge").status.code(), Some(3));
    assert_eq!(row(&node, "orders/O3"), "O3,3,Bor,Rome");
}

#[test]
fn a_row_that_is_renamed_beside_a_refused_line_keeps_its_subject() {
    let firms = "company,city\nAlder Tools,Leeds\nBirch Foods,York\nCedar Mining,Hull\n";
    let accounts = "account,company,city\nA1,Alder Tools,Leeds\nA2,Birch Foods,York\n\
                    A3,Cedar Mining,Hull\n";
    let node = merged(&[("crm.csv", firms), ("billing.csv", accounts)], "");
    for file in ["crm.csv", "billing.csv"] {
        edit(&node, file, "Cedar Mining,Hull", "Zenith,Bath");
    }
    edit(&node, "crm.csv", "Leeds", "Leeds,x");
    assert_eq!(node.output("merge").status.code(), Some(3));
    edit(&node, "crm.csv", "Leeds,x", "Leeds");
    node.run("merge");
    assert_eq!(row(&node, "crm/Cedar Mining"), "Zenith,Bath,A3");
}

#[test]
fn a_stale_row_keeps_no_join_against_a_refusal_or_a_certain_match() {
    let firms = [
        "Alder Tools,Leeds",
        "Birch Foods,York",
        "Cedar Mining,Hull",
        "Elm Energy,Perth",
    ];
    let text = |id: &str| {
        let rows = firms
            .iter()
            .zip(1..)
            .map(|(firm, at)| format!("{id}{at},{firm}\n"));
        format!("{id}_id,company,city\n{}", String::from_iter(rows))
    };
    let [crm, billing, web] = ["c", "b", "w"].map(text);
    let node = merged(
        &[
            ("crm.csv", &crm),
            ("billing.csv", &billing),
            ("web.csv", &web),
        ],
        "",
    );
    edit(&node, "crm.csv", "Hull", "Hull,x");
    node.run("alias refuse merged://web/w3 merged://billing/b3");
    assert_eq!(node.output("merge").status.code(), Some(3));
    let stale = row(&node, "crm/c3");
    assert!(stale.contains("b3") != stale.contains("w3"), "{stale}");

    let node = merged(&[("crm.csv", &crm), ("billing.csv", &billing)], "");
    edit(&node, "crm.csv", "Hull", "Hull,x");
    edit(&node, "billing.csv", "Cedar Mining,Hull\nb4,", "");
    assert_eq!(node.output("merge").status.code(), Some(3));
    assert_eq!(row(&node, "crm/c4"), "c4,Elm Energy,Perth,b3");
}

#[test]
fn a_cell_that_is_too_long_counts_as_dropped() {
    let files = [("orders.csv", ORDERS), ("customers.csv", CUSTOMERS)];
    let node = merged(&files, "");
    let before = lines(&node);
    edit(&node, "customers.csv", "Lima", &"y".repeat(70_000));
    edit(&node, "customers.csv", "C2,Bor,Rome\n", "");
    let said = String::from_utf8(node.output("merge").stdout).unwrap();
    assert!(said.contains("customers: 1 value refused"), "{said}");
    assert_eq!(lines(&node), before);
}

#[test]
fn a_customer_whose_line_is_refused_stays_in_her_orders() {
    let node = merged(&[("orders.csv", ORDERS), ("customers.csv", CUSTOMERS)], "");
    let before = lines(&node);
    edit(&node, "customers.csv", "Bor,", "Bor, Inc,");
    assert_eq!(node.output("merge").status.code(), Some(3));
    assert_eq!(lines(&node), before);
}

#[test]
fn an_order_whose_line_is_refused_keeps_its_shipment_and_its_customer() {
    let shipments = "order_id,van\nO1,A\nO2,B\nO3,C\nO4,D\n";
    let mut files = [
        ("orders.csv", ORDERS),
        ("shipments.csv", shipments),
        ("customers.csv", CUSTOMERS),
    ];
    for _ in 0..2 {
        for options in ["", "--on order_id"] {
            let node = merged(&files, options);
            let before = lines(&node);
            for (file, line) in [("orders.csv", "O2,C1,20"), ("customers.csv", "Cob,Lima")] {
                edit(&node, file, line, &format!("{line},5"));
                assert_eq!(node.output("merge").status.code(), Some(3));
                assert_eq!(lines(&node), before, "{files:?} {options}");
            }
        }
        files.swap(0, 1);
    }
}

#[test]
fn an_order_whose_line_is_refused_keeps_its_copy_of_the_customer() {
    let orders = "order_id,customer_id,total\nO1,C1,10\nO3,C2,30\nO5,C3,50\n";
    for refused in [&["O1,C1,10"][..], &["O2,C1,20"], &["O1,C1,10", "O2,C1,20"]] {
        let files = [("orders.csv", orders), ("customers.csv", CUSTOMERS)];
        let node = merged(&files, "--on customer_id");
        edit(&node, "orders.csv", "O3", "O2,C1,20\nO3");
        node.run("merge");
        for line in refused {
            edit(&node, "orders.csv", line, &format!("{line},5"));
        }
        edit(&node, "customers.csv", "Oslo", "Bergen");
        for _ in 0..2 {
            assert_eq!(node.output("merge").status.code(), Some(3));
            let rows = [row(&node, "C1"), row(&node, "C1~2")];
            let expected = ["O1,C1,10,Acme,Bergen", "O2,C1,20,Acme,Bergen"];
            assert_eq!(rows, expected, "{refused:?}");
        }
    }
}

#[test]
fn the_crosswalk_names_the_joins_that_a_refused_line_keeps() {
    let files = [
        ("orders.csv", ORDERS),
        ("shipments.csv", "order_id,van\nO1,A\nO2,B\nO3,C\nO4,D\n"),
        ("customers.csv", CUSTOMERS),
    ];
    let node = merged(&files, "");
    edit(&node, "orders.csv", "O2,C1,20", "O2,C1,20,5");
    assert_eq!(node.output("merge").status.code(), Some(3));
    let crosswalk = read(&node, "merged.crosswalk.csv");
    let reasons = Vec::from_iter(crosswalk.lines().filter(|it| it.contains("/O2,")));
    let has = |file: &str, reason: &str| {
        (reasons.iter()).any(|it| it.starts_with(file) && it.contains(reason))
    };
    assert!(has("shipments", "joined in an earlier run"), "{crosswalk}");
    assert!(has("customers", "looked up"), "{crosswalk}");
}

#[test]
fn a_refused_line_does_not_lengthen_the_season_before_its_own() {
    let pupils = "school,year,pupils\nA,2018/19,100\nA,2019/20,110\nB,2018/19,200\n";
    let files = [("a.csv", pupils), ("b.csv", "school,head\nA,Ada\nB,Ben\n")];
    let node = merged(&files, "--on school");
    let before = lines(&node);
    for broken in ["A,2019/20,110,5", "A, Inc,2019/20,110"] {
        node.write("a.csv", &pupils.replace("A,2019/20,110", broken));
        assert_eq!(node.output("merge").status.code(), Some(3));
        assert_eq!(lines(&node), before, "{broken}");
    }
}
