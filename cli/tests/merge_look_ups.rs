//! Tests that a row of a merged table shows the row that its own resolved cell names.

use crate::merge::{edit, read, row, with_files};
use crate::support::folder::NodeFolder;

pub(crate) const ORDERS: &str =
    "order_id,customer_id,total\nO1,C1,10\nO2,C1,20\nO3,C2,30\nO4,C2,40\n";
pub(crate) const CUSTOMERS: &str =
    "customer_id,name,city\nC1,Acme,Oslo\nC2,Bor,Rome\nC3,Cob,Lima\n";

pub(crate) fn merged(files: &[(&str, &str)], options: &str) -> NodeFolder {
    let node = with_files();
    files.iter().for_each(|(name, text)| node.write(name, text));
    let names = Vec::from_iter(files.iter().map(|(name, _)| *name)).join(" ");
    node.run(&format!("merge {names} {options}"));
    node
}

/// The lines of the merged table after its header, without the subjects' prefix.
pub(crate) fn lines(node: &NodeFolder) -> Vec<String> {
    let table = read(node, "merged.csv").replace("merged://", "");
    table.lines().skip(1).map(str::to_owned).collect()
}

#[test]
fn a_decided_id_moves_the_look_up_under_any_name_of_its_row_and_column() {
    let node = merged(&[("orders.csv", ORDERS), ("customers.csv", CUSTOMERS)], "");
    node.run("alias add customer_id client --predicate");
    node.run("alias add merged://orders/O1 merged://first");
    node.run("decide merged://first client C3 --reason rebooked");
    node.run("merge");
    assert_eq!(row(&node, "first"), "O1,10,Cob,Lima,C3");
    let crosswalk = read(&node, "merged.crosswalk.csv");
    assert!(crosswalk.contains("customers.csv,3,merged://first,1.00,"));
    assert!(!crosswalk.contains("customers.csv,1,merged://first"));
}

#[test]
fn a_new_row_gets_no_copy_of_an_erased_value() {
    let orders = "order_no,customer_id,total\n501,1,250\n503,3,12\n505,2,7\n";
    let customers = "id,company,city\n1,Acme,Secret\n2,Bor,Oslo\n3,Cob,Perth\n";
    for erases_row in [false, true] {
        let files = [("orders.csv", orders), ("crm.csv", customers)];
        let node = merged(&files, "--on customer_id,id");
        let answer = node.json("query merged://1 city");
        let claim = answer["result"]["answers"][0]["winner"]["id"].as_str();
        let target = if erases_row {
            "--subject merged://1"
        } else {
            claim.unwrap()
        };
        node.run(&format!("record erase {target} --yes"));
        node.write("orders.csv", &format!("{orders}507,1,33\n508,2,9\n"));
        assert!(node.run("merge").contains("--allow-erased"));
        assert!(!node.prints("record export").contains("Secret"));
        assert_eq!(row(&node, "1~2").contains("Acme"), !erases_row);
        assert!(row(&node, "2~2").contains("Oslo"));
        let later = read(&node, "orders.csv").replace("501,1,250\n", "");
        node.write("orders.csv", &later);
        node.run("merge");
        assert!(!node.prints("record export").contains("Secret"));
    }
}

#[test]
fn a_merge_refuses_an_erased_file_before_it_changes_the_table() {
    let node = merged(&[("orders.csv", ORDERS), ("customers.csv", CUSTOMERS)], "");
    node.run("record erase --import customers-1 --yes");
    node.write("orders.csv", &ORDERS.replace("40", "41"));
    assert!(node.warns("merge").contains("--allow-erased=import"));
    assert!(node.prints("show table").contains(",40"));
    let plan = read(&node, "merged.toml");
    node.write("merged.toml", plan.rsplit_once("[[file]]").unwrap().0);
    node.run("merge");
    assert!(node.prints("show table").contains(",41"));
    node.write("merged.toml", &plan);
    assert!(node.warns("merge").contains("--allow-erased=import"));
}

#[test]
fn a_decision_for_a_period_changes_no_other_row() {
    let node = merged(&[("orders.csv", ORDERS), ("customers.csv", CUSTOMERS)], "");
    node.run("decide merged://customers/C1 city Bergen --period 2019 --reason moved");
    node.run("decide merged://orders/O3 customer_id C3 --period 2015 --reason sold");
    node.run("merge");
    let expected = [
        "orders/O1,,O1,C1,10,Acme,Oslo",
        "orders/O2,,O2,C1,20,Acme,Oslo",
        "orders/O3,,O3,C2,30,Bor,Rome",
        "orders/O3,2015,O3,C3,30,Cob,Lima",
        "orders/O4,,O4,C2,40,Bor,Rome",
        "customers/C1,2019,,C1,,Acme,Bergen",
    ];
    assert_eq!(lines(&node), expected);
}

#[test]
fn each_period_of_a_row_looks_up_its_own_id() {
    let stores = "store_id,year,region_id,sales\nS1,2025,R1,10\nS1,2026,R1,11\n\
                  S2,2025,R1,20\nS2,2026,R2,21\nS3,2025,R1,30\nS3,2026,R1,31\n";
    let by_year = "region_id,size 2025,size 2026\nR1,1,3\nR2,4,2\n";
    for regions in ["region_id,size\nR1,1\nR2,2\n", by_year] {
        let files = [("stores.csv", stores), ("regions.csv", regions)];
        let node = merged(&files, "--on region_id");
        let mut rows = lines(&node);
        rows.retain(|it| it.contains("S2"));
        let sizes = rows.iter().filter_map(|it| it.rsplit(',').next());
        assert_eq!(Vec::from_iter(sizes), ["1", "2"], "{rows:?}");
    }
}

#[test]
fn the_nearer_row_and_the_earlier_file_go_first() {
    let items = "item_id,order_id\nI1,O1\nI2,O1\nI3,O2\nI4,O2\n";
    let orders = "order_id,customer_id,city\nO1,C1,Paris\nO2,C1,\nO3,C2,Bern\nO4,C2,Graz\n";
    let billing = "customer_id,name,city\nC1,Zenith,Bergen\nC2,Bor,Rome\nC3,Cob,Lima\n";
    let files = [
        ("items.csv", items),
        ("orders.csv", orders),
        ("crm.csv", CUSTOMERS),
        ("billing.csv", billing),
    ];
    let node = merged(&files, "");
    edit(&node, "merged.toml", "\"orders_city\"", "\"city\"");
    node.run("merge");
    assert_eq!(row(&node, "items/I1"), "I1,O1,C1,Paris,Acme");
    assert_eq!(row(&node, "items/I3"), "I3,O2,C1,Oslo,Acme");
}

#[test]
fn files_that_refer_to_each_other_are_looked_up_one_way() {
    let staff = "emp_id,name,dept_id\nE1,Ann,D1\nE2,Bob,D1\nE3,Cy,D2\nE4,Di,D2\nE5,Ed,D3\n";
    let depts = "dept_id,title,emp_id\nD1,Ops,E1\nD2,Law,E3\nD3,Art,E1\n";
    let node = merged(&[("staff.csv", staff), ("depts.csv", depts)], "");
    let expected = [
        "staff/E1,E1,Ann,D1,Ops,E1",
        "staff/E2,E2,Bob,D1,Ops,E1",
        "staff/E3,E3,Cy,D2,Law,E3",
        "staff/E4,E4,Di,D2,Law,E3",
        "staff/E5,E5,Ed,D3,Art,E1",
    ];
    assert_eq!(lines(&node), expected);
}

#[test]
fn an_id_with_grouped_digits_is_a_look_up_like_any_other() {
    let orders = "order_id;customer_id;total\nO1;1.000;1,5\nO2;1.000;2\nO3;1.250;3\nO4;1.250;4\n";
    let customers = "customer_id,name\n1000,Acme\n1250,Bor\n";
    let node = merged(&[("orders.csv", orders), ("customers.csv", customers)], "");
    node.run("decide merged://orders/O1 customer_id 1250 --reason rebooked");
    node.run("merge");
    assert_eq!(row(&node, "orders/O1"), "O1,1250,1.5,Bor");
}

#[test]
fn the_kept_order_of_days_applies_to_ids_and_to_no_other_column() {
    let sales = "sale_id,time,due\nS1,01/02/2026 10:00,03/04/2026\nS2,01/02/2026 10:00,12/25/2026\n\
                 S3,13/02/2026 10:00,\nS4,13/02/2026 10:00,\n";
    let rates = "time,rate\n2026-01-02 10:00,1\n2026-02-01 10:00,2\n2026-02-13 10:00,3\n";
    let node = merged(&[("sales.csv", sales), ("rates.csv", rates)], "--on time");
    let expected = "S1,01/02/2026 10:00,2026-03-04,2";
    assert_eq!(row(&node, "sales/S1"), expected);
    node.write("sales.csv", sales.split("S3").next().unwrap());
    node.run("merge");
    assert_eq!(row(&node, "sales/S1"), expected);
}

#[test]
fn a_row_whose_own_id_names_nobody_takes_no_other_rows_customer() {
    let lines = "line_id,order_id,customer_id\nL1,O1,C1\nL2,O1,C1\nL3,O3,C2\nL4,O3,C9\n";
    let files = [
        ("lines.csv", lines),
        ("orders.csv", ORDERS),
        ("customers.csv", CUSTOMERS),
    ];
    let node = merged(&files, "");
    assert_eq!(row(&node, "lines/L3"), "L3,O3,C2,30,Bor,Rome");
    assert_eq!(row(&node, "lines/L4"), "L4,O3,C9,30,,");
}

#[test]
fn a_named_key_leaves_the_other_look_ups_alone() {
    let orders = "id,customer_id,product_id\n1,1,1\n2,1,2\n3,2,2\n4,2,3\n5,3,1\n";
    let customers = "id,name\n1,Acme\n2,Bor\n3,Cob\n";
    let products = "id,title,maker_id\n1,Nail,M1\n2,Screw,M2\n3,Saw,M1\n";
    let makers = "maker_id,land\nM1,DE\nM2,FR\n";
    let by_name = [
        orders.replacen("id", "order_id", 1),
        customers.replacen("id", "customer_id", 1),
        products.replacen("id", "product_id", 1),
    ];
    for ([orders, customers, products], key) in [
        ([orders, customers, products], "id,customer_id"),
        (by_name.each_ref().map(String::as_str), "customer_id"),
    ] {
        let files = [
            ("orders.csv", orders),
            ("customers.csv", customers),
            ("products.csv", products),
            ("makers.csv", makers),
        ];
        let node = merged(&files, &format!("--on {key}"));
        assert_eq!(row(&node, "orders/2"), "2,1,2,Acme,Screw,M2,FR", "{key}");
    }
}

#[test]
fn a_decided_id_also_moves_a_look_up_that_the_plan_does_not_name() {
    let orders = "order_id,customer_id,total\nO1,C1,10\nO3,C2,30\nO5,C3,50\n";
    let node = merged(&[("orders.csv", orders), ("crm.csv", CUSTOMERS)], "");
    node.write("orders.csv", ORDERS);
    node.run("merge");
    node.run("decide merged://orders/O2 customer_id C2 --reason rebooked");
    node.run("merge");
    assert_eq!(row(&node, "orders/O2"), "O2,C2,20,Bor,Rome");
}

#[test]
fn files_that_look_up_the_same_rows_are_still_joined_to_each_other() {
    let orders = "order_id,customer_id,product_id\nO1,C1,P1\nO2,C1,P2\nO3,C2,P2\nO4,C2,P1\n";
    let files = [
        ("orders.csv", orders),
        ("customers.csv", CUSTOMERS),
        ("products.csv", "product_id,title\nP1,Nail\nP2,Screw\n"),
        (
            "shipments.csv",
            "order_id,product_id,van\nO1,P1,A\nO2,P2,B\nO3,P2,C\nO4,P1,D\n",
        ),
    ];
    let node = merged(&files, "--on customer_id");
    assert_eq!(row(&node, "orders/O2"), "O2,C1,P2,Acme,Oslo,Screw,B");
}

#[test]
fn beside_a_named_key_a_file_is_looked_up_even_if_no_row_repeats_its_ids() {
    let files = [
        ("orders.csv", "order_id,customer_id\nO1,C1\nO2,C2\nO3,C3\n"),
        ("shipments.csv", "order_id,van\nO1,A\nO3,C\n"),
        ("customers.csv", CUSTOMERS),
    ];
    let node = merged(&files, "--on order_id");
    edit(&node, "orders.csv", "O1,C1", "O1,C2");
    node.run("merge");
    assert_eq!(row(&node, "O1"), "O1,C2,A,Bor,Rome");
    assert_eq!(row(&node, "O2"), "O2,C2,,Bor,Rome");
}

#[test]
fn two_lists_of_the_same_things_dispute_their_cells_whatever_their_names() {
    let shop = "code,customer_id,name,city\nX1,C1,Acme,Oslo\nX2,C2,Bor,Rome\nX3,C3,Cob,Quito\n";
    let node = merged(&[("customers.csv", CUSTOMERS), ("shop.csv", shop)], "");
    let done = node.json("merge");
    assert_eq!(done["table"]["contested"]["city"], 1, "{done}");
}

#[test]
fn a_shipment_goes_to_no_other_order_of_the_same_product() {
    let orders =
        "order_id,product_id,total\n1,47,10\n2,51,20\n3,60,30\n5,14,50\n7,37,70\n103,14,99\n";
    let shipments = "order_id,product_id,van\n5,14,Ellen\n1,47,Al\n2,51,Bo\n3,60,Cy\n";
    let node = merged(&[("shipments.csv", shipments), ("orders.csv", orders)], "");
    let has_van = |id| row(&node, &format!("orders/{id}")).contains("Ellen");
    assert_eq!([5, 103].map(has_van), [true, false]);
}

#[test]
fn the_crosswalk_gives_each_row_the_reason_of_its_own_join() {
    let files = [
        ("orders.csv", ORDERS),
        ("shipments.csv", "order_id,van\nO1,A\nO3,C\n"),
        ("customers.csv", CUSTOMERS),
    ];
    let node = merged(&files, "--on order_id");
    let crosswalk = read(&node, "merged.crosswalk.csv");
    for line in [
        "orders.csv,1,merged://O1,1.00,the same key,",
        "shipments.csv,1,merged://O1,1.00,the same key,",
        "orders.csv,2,merged://O2,1.00,same: customer_id,",
        "customers.csv,1,merged://O1,1.00,looked up: same: customer_id,",
    ] {
        assert!(crosswalk.contains(line), "{line}: {crosswalk}");
    }
}

const NUMBERED_ORDERS: &str = "id,customer_id,total\n1,2,100\n2,2,200\n3,1,300\n4,1,400\n\
                               5,3,500\n6,3,600\n";
const NUMBERED_CUSTOMERS: &str = "id,name\n1,Ada\n2,Ben\n3,Cy\n4,Di\n";
const NUMBERED_SHIPMENTS: &str = "id,order_id,carrier\n1,6,DHL\n2,1,UPS\n3,4,GLS\n";

/// The cells of these columns in the rows that have a total, ordered by their text.
fn orders(node: &NodeFolder, columns: &[&str]) -> String {
    let table = read(node, "merged.csv");
    let mut lines = table.lines().map(|it| Vec::from_iter(it.split(',')));
    let header = lines.next().unwrap();
    let place = |name: &&str| header.iter().position(|it| it == name).expect(&table);
    let rows = lines.map(|row| Vec::from_iter(columns.iter().map(|it| row[place(it)])).join(" "));
    let mut rows = Vec::from_iter(rows.filter(|it| !it.starts_with(' ')));
    rows.sort_unstable();
    Vec::from_iter(rows.iter().map(|it| it.trim())).join(", ")
}

#[test]
fn the_own_id_of_a_shipment_is_never_taken_for_that_of_a_customer() {
    let one_each = "id,customer_id,total\n1,3,100\n4,2,400\n5,1,500\n6,4,600\n";
    for (file, expected) in [
        (
            NUMBERED_ORDERS,
            "100 Ben UPS, 200 Ben, 300 Ada, 400 Ada GLS, 500 Cy, 600 Cy DHL",
        ),
        (one_each, "100 Cy UPS, 400 Ben GLS, 500 Ada, 600 Di DHL"),
    ] {
        let files = [
            ("orders.csv", file),
            ("customers.csv", NUMBERED_CUSTOMERS),
            ("shipments.csv", NUMBERED_SHIPMENTS),
        ];
        for options in ["", "--on customer_id,id"] {
            let at_once = merged(&files, options);
            let later = merged(&files[..2], options);
            later.write("shipments.csv", NUMBERED_SHIPMENTS);
            later.run("merge merged.toml shipments.csv");
            for (node, how) in [(at_once, "at once"), (later, "later")] {
                let seen = orders(&node, &["total", "name", "carrier"]);
                assert_eq!(
                    seen,
                    expected,
                    "{options} {how}: {}",
                    read(&node, "merged.csv")
                );
            }
        }
    }
}

#[test]
fn a_shipment_is_not_joined_to_the_customer_who_has_its_number() {
    let table = |header: &str, rows: u32, row: fn(u32) -> String| {
        format!(
            "{header}\n{}\n",
            Vec::from_iter((1..=rows).map(row)).join("\n")
        )
    };
    let orders = table("id,customer_id,total", 30, |n| {
        format!("{n},{},{}", n * 7 % 41, n + 500)
    });
    let shipments = table("id,order_id,carrier", 20, |n| {
        format!("{n},{},van{n}", n * 3 % 31)
    });
    let customers = table("id,name", 40, |n| format!("{n},firm{n}"));
    let files = [
        ("orders.csv", &*orders),
        ("shipments.csv", &shipments),
        ("customers.csv", &customers),
    ];
    let seen = self::orders(&merged(&files, "--on customer_id,id"), &["total", "name"]);
    let expected = (1..=30).map(|n| format!("{} firm{}", n + 500, n * 7 % 41));
    assert_eq!(seen, Vec::from_iter(expected).join(", "));
}

#[test]
fn two_ids_of_a_later_file_never_share_a_column() {
    let products = "id,title\n1,Nail\n2,Saw\n3,Glue\n";
    let node = merged(
        &[
            ("customers.csv", NUMBERED_CUSTOMERS),
            ("products.csv", products),
        ],
        "",
    );
    node.write(
        "orders.csv",
        "id,customer_id,product_id,total\n1,1,3,10\n2,1,2,20\n3,2,3,30\n4,4,1,40\n",
    );
    node.run("merge merged.toml orders.csv");
    let table = read(&node, "merged.csv");
    assert!(!table.contains(';'), "{table}");
}

#[test]
fn customers_are_looked_up_in_each_file_that_has_some_of_them() {
    let files = [
        (
            "orders.csv",
            "order_id,customer_id,total\nO1,C1,10\nO2,C1,20\nO3,C2,30\nO4,C2,40\nO5,C7,50\n",
        ),
        (
            "south.csv",
            "customer_id,name,city\nC7,Gus,Cusco\nC8,Hal,Perth\n",
        ),
        ("north.csv", CUSTOMERS),
    ];
    let node = merged(&files, "");
    let seen = orders(&node, &["total", "name"]);
    assert_eq!(seen, "10 Acme, 20 Acme, 30 Bor, 40 Bor, 50 Gus");
    assert_eq!(row(&node, "south/C8"), ",C8,,Hal,Perth");
}

#[test]
fn the_country_of_a_customer_does_not_hide_that_of_a_product() {
    let files = [
        (
            "orders.csv",
            "order_id,customer_id,product_id\nO1,C1,P1\nO2,C1,P2\nO3,C2,P2\nO4,C2,P1\n",
        ),
        (
            "customers.csv",
            "customer_id,name,country_id\nC1,Acme,K1\nC2,Bor,K1\n",
        ),
        (
            "products.csv",
            "product_id,title,country_id\nP1,Nail,K2\nP2,Saw,K2\n",
        ),
        ("countries.csv", "country_id,country\nK1,Peru\nK2,Chile\n"),
    ];
    let node = merged(&files, "");
    assert_eq!(row(&node, "orders/O1"), "O1,C1,P1,Acme,K1,Nail,K2,Peru");
}

#[test]
fn an_item_shows_the_customer_of_its_order_although_the_plan_calls_all_ids_alike() {
    let items = "id,order_id,sku\n1,6,bolt\n2,6,nut\n3,1,saw\n4,1,glue\n5,4,nail\n";
    let node = merged(
        &[("customers.csv", NUMBERED_CUSTOMERS), ("items.csv", items)],
        "",
    );
    node.write("orders.csv", NUMBERED_ORDERS);
    node.run("merge merged.toml orders.csv");
    let seen = orders(&node, &["sku", "name"]);
    assert_eq!(seen, "bolt Cy, glue Ben, nail Ada, nut Cy, saw Ben");
}

#[test]
fn a_list_with_its_own_ids_and_the_same_names_lists_the_same_things() {
    let files = [
        (
            "customers.csv",
            "id,name,city\n1,Acme,Oslo\n2,Borealis,Rome\n3,Cobalt,Lima\n4,Delta,Bern\n",
        ),
        (
            "billing.csv",
            "id,customer_id,company,town\n7,1,Acme,Oslo\n8,2,Borealis,Rome\n\
             9,3,Cobalt,Quito\n6,4,Delta,Bern\n",
        ),
    ];
    let done = merged(&files, "").json("merge");
    assert_eq!(done["table"]["contested"]["city"], 1, "{done}");
}

#[test]
fn more_customers_that_are_added_to_a_plan_are_looked_up_too() {
    let files = [
        ("customers.csv", "id,name\n1,Ada\n2,Ben\n"),
        ("orders.csv", NUMBERED_ORDERS),
    ];
    let node = merged(&files, "--on id,customer_id");
    node.write("south.csv", "id,name\n3,Cy\n4,Di\n");
    node.run("merge merged.toml south.csv");
    let seen = orders(&node, &["total", "name"]);
    assert_eq!(seen, "100 Ben, 200 Ben, 300 Ada, 400 Ada, 500 Cy, 600 Cy");
}

#[test]
fn a_later_file_is_not_joined_to_other_things_by_their_row_numbers() {
    let files = [
        (
            "a.csv",
            "id,email\n1,ada@x.org\n2,al@x.org\n3,cy@x.org\n4,di@x.org\n",
        ),
        (
            "b.csv",
            "id,email\n1,di@x.org\n2,cy@x.org\n3,al@x.org\n4,ada@x.org\n",
        ),
    ];
    let node = merged(&files, "--on email");
    node.write("goods.csv", "id,product\n1,Chair\n2,Desk\n3,Lamp\n");
    node.run("merge merged.toml goods.csv");
    assert_eq!(lines(&node).len(), 7, "{}", read(&node, "merged.csv"));
}

#[test]
fn a_later_file_keeps_its_own_id_apart_from_the_id_that_it_looks_up() {
    let files = [
        ("customers.csv", "id,name\n1,Alder\n2,Birch\n3,Cedar\n"),
        ("credit.csv", "id,limit\n1,500\n2,900\n3,100\n"),
    ];
    let node = merged(&files, "--on id");
    let tickets = "id,customer_id,title\n1,3,login\n2,1,mail\n3,3,disk\n4,3,vpn\n";
    node.write("tickets.csv", tickets);
    node.run("merge merged.toml tickets.csv");
    assert_eq!(row(&node, "tickets/2"), "1,Alder,500,2,mail");
}
