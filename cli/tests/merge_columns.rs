//! Tests how `stemedb merge` interprets columns, including when files and editions are added.

use crate::merge::{edit, read, records, row, with_files};
use crate::support::folder::NodeFolder;
use serde_json::json;
use std::fs;

#[test]
fn a_comma_makes_a_list_only_if_its_parts_are_listed_and_the_plan_allows_it() {
    let node = with_files();
    node.write(
        "a.csv",
        "name,capital,speaks\nus,\"Washington, D.C.\",\"en, es\"\nbo,Sucre,es\nfr,Paris,fr\n",
    );
    let countries = json!([
        {"name": "us", "capital": ["Washington"], "speaks": ["en", "es"]},
        {"name": "bo", "capital": ["Sucre", "La Paz"], "speaks": ["es"]},
        {"name": "fr", "capital": ["Paris"], "speaks": ["fr"]},
    ]);
    node.write("b.json", &countries.to_string());
    let told = node.prints("merge a.csv b.json --on name");
    assert!(
        told.contains("speaks in a is a list, split at \",\""),
        "{told}"
    );
    assert_eq!(
        row(&node, "us"),
        "us,\"Washington, D.C.\",en; es,Washington"
    );
    edit(
        &node,
        "merged.toml",
        "separator = \",\"",
        "separator = \"\"",
    );
    assert_eq!(node.json("merge")["guesses"], json!([]));
    assert_eq!(
        row(&node, "us"),
        "us,\"Washington, D.C.\",\"en, es\",Washington"
    );
}

/// Sets up two files whose codes and versions look like numbers, with no arrays or units.
fn with_plain_tools() -> NodeFolder {
    let node = with_files();
    let rows =
        "awl,56789,1.2,hide; wood,120\nbit,24680,2.4,steel,75\nsaw,13579,3.1,bone; ice,610\n";
    node.write("a.csv", &format!("name,zip,version,uses,length\n{rows}"));
    let tools = [["awl", "56789"], ["bit", "24680"], ["saw", "13579"]];
    let tools = tools.map(|[name, zip]| json!({"name": name, "zip": zip}));
    node.write("b.json", &json!(tools).to_string());
    node
}

#[test]
fn a_file_that_brings_codes_lists_or_units_gives_the_same_table_whenever_it_comes() {
    let tools = [
        json!(["awl", "56789", "1.2", ["hide", "wood"], 120]),
        json!(["bit", "24680", "2.4", ["steel"], 75]),
        json!(["saw", "13579", "3.1", ["bone", "ice"], 610]),
        json!(["vice", "01234", "1.10", ["all"], 300]),
    ];
    let tools = tools.map(|it| {
        json!({"name": it[0], "zip": it[1], "version": it[2], "uses": it[3], "length_mm": it[4]})
    });
    for earlier in [None, Some("merge a.csv b.json --on name")] {
        let node = with_plain_tools();
        node.write("c.json", &json!(tools).to_string());
        if let Some(earlier) = earlier {
            node.run(earlier);
        }
        let done = node.json("merge a.csv b.json c.json --on name");
        assert_eq!(done["table"]["contested"], json!({}), "{done}");
        assert_eq!(
            read(&node, "merged.csv"),
            "subject,name,zip,version,uses,length (mm)\n\
             merged://awl,awl,56789,1.2,hide; wood,120\n\
             merged://bit,bit,24680,2.4,steel,75\n\
             merged://saw,saw,13579,3.1,bone; ice,610\n\
             merged://vice,vice,01234,1.10,all,300\n"
        );
        let stored = records(&node);
        assert_eq!(node.json("merge")["guesses"], json!([]));
        assert_eq!(records(&node), stored);
    }
}

#[test]
fn an_edition_may_bring_the_first_leading_zero_or_dumped_null() {
    let node = with_plain_tools();
    node.run("merge a.csv b.json --on name");
    edit(&node, "merged.toml", "\nzip = ", "\nZIP = ");
    edit(
        &node,
        "b.json",
        "]",
        r#",{"name": "vice", "zip": "01234"}]"#,
    );
    edit(&node, "a.csv", "steel", r"\N");
    edit(&node, "merged.toml", "\n", "\r\n");
    let done = node.json("merge");
    assert!(read(&node, "merged.toml").contains("type = \"text\" }\r\n"));
    assert_eq!(done["table"]["contested"], json!({}), "{done}");
    assert_eq!(
        ["bit", "vice"].map(|it| row(&node, it)),
        ["bit,24680,2.4,,75", "vice,01234,,,"]
    );
}

#[test]
fn the_type_that_a_person_gives_one_file_holds_for_the_others() {
    for (column_type, zip) in [("text", json!("56789")), ("number", json!(56789))] {
        let node = with_plain_tools();
        node.run("merge a.csv b.json --on name");
        let typed = format!("\"zip\", type = \"{column_type}\"");
        node.write(
            "merged.toml",
            &read(&node, "merged.toml").replacen("\"zip\" }", &(typed + " }"), 1),
        );
        assert_eq!(node.json("merge")["table"]["contested"], json!({}));
        let answer = &node.json("query merged://awl zip")["result"]["answers"][0];
        assert_eq!(answer["winner"]["object"]["value"], zip);
    }
}

#[test]
fn a_later_file_is_joined_by_the_key_of_the_plan() {
    let node = with_files();
    node.write("a.csv", "id,name\n1,Ann Lee\n2,Bob Ray\n3,Cy Fox\n");
    node.write("b.csv", "id,age\n1,30\n2,40\n3,50\n");
    node.write(
        "c.csv",
        "ID,name,pay\n4,Ann Lee,7\n2,Bob Ray,900\n3,Cy Fox,2\n",
    );
    node.run("merge a.csv b.csv --on id");
    node.run("merge merged.toml c.csv");
    assert_eq!(
        ["1", "4"].map(|it| row(&node, it)),
        ["1,Ann Lee,30,", "4,Ann Lee,,7"]
    );
    edit(&node, "merged.toml", "//{ID}", "//c/{ID}");
    assert!(
        node.warns("merge --on id")
            .contains("subjects that conflict")
    );
}

#[test]
fn a_column_that_an_edition_brings_is_matched_and_one_that_it_loses_is_named() {
    let node = with_files();
    node.write("a.csv", "id,height_m\nx,101\ny,2020\nz,33\n");
    let first = "id,kind\nx,hill\ny,peak\nz,dune\n";
    node.write("b.csv", first);
    node.run("merge a.csv b.csv --on id");
    node.write(
        "b.csv",
        "id,kind,top\nx,hill,101\ny,peak,2020\nz,dune,33\nw,tor,7\n",
    );
    assert_eq!(
        node.json("merge")["guesses"],
        json!(["height = top in b", "height in b is in m, as in a"])
    );
    assert_eq!(row(&node, "w"), "w,7,tor");
    node.write("b.csv", first);
    assert!(node.warns("merge").contains("change its line in the plan"));
}

#[test]
fn the_column_of_a_further_year_continues_its_series() {
    for name in ["", "Crop "] {
        let node = with_files();
        let header = format!("id,{name}2020,{name}2021,{name}2022");
        node.write(
            "a.csv",
            "id,year,harvest (t)\nx,2020,11\nx,2021,520\ny,2020,3300\ny,2021,74\n",
        );
        node.write("b.csv", &format!("{header}\nx,11,520,5\ny,3300,74,6\n"));
        node.run("merge a.csv b.csv --on id");
        node.write(
            "b.csv",
            &format!("{header},{name}2023\nx,11,520,5,8\ny,3300,74,6,9\n"),
        );
        node.run("merge");
        let table = read(&node, "merged.csv");
        assert!(
            table.starts_with("subject,period,id,harvest (t)\n"),
            "{table}"
        );
        assert!(table.ends_with("merged://y,2023,y,9\n"), "{table}");
    }
}

#[test]
fn a_word_among_numbers_as_texts_makes_no_disputes_and_a_longer_version_makes_text() {
    let node = with_files();
    node.write("a.csv", "id,v,price\nx,1.10,3.5\ny,1.1,70\nz,2.20,0.2\n");
    let rows = [
        ["x", "1.10", "3.50"],
        ["y", "1.1", "70"],
        ["z", "2.20", "0.2"],
        ["w", "1.2.3", "on request"],
    ];
    let rows = rows.map(|[id, v, price]| json!({"id": id, "v": v, "price": price}));
    node.write("b.json", &json!(rows).to_string());
    let told = node.prints("merge a.csv b.json --on id");
    assert!(
        told.contains("Disputed  nothing") && told.contains("\"3.50\" is a number"),
        "{told}"
    );
    assert_eq!(
        ["x", "w"].map(|it| row(&node, it)),
        ["x,1.10,3.5", "w,1.2.3,on request"]
    );
}

#[test]
fn a_column_beside_years_is_in_the_table_or_said_to_be_left_out() {
    let node = with_files();
    node.write(
        "crop.csv",
        "name,region,2020,2021\nAsh,north,11,52\nBay,south,33,74\n",
    );
    node.write(
        "born.csv",
        "name,sex,2020,2021\nAsh,f,900,901\nAsh,m,902,903\n",
    );
    let told = node.prints("merge crop.csv born.csv --on name");
    assert!(
        told.contains("born: notes on its values, not in the table: sex\n"),
        "{told}"
    );
    assert_eq!(row(&node, "Bay"), "2020,Bay,south,33,");
}

#[test]
fn a_later_file_of_a_folder_may_lack_a_column() {
    let node = with_files();
    fs::create_dir(node.folder.path().join("parts")).unwrap();
    node.write("parts/1.csv", "name,people,area\nAsh,1,10\n");
    node.write("parts/2.csv", "name,people\nBay,2\n");
    node.run("merge parts --on name");
    assert_eq!(
        ["Ash", "Bay"].map(|it| row(&node, it)),
        ["Ash,1,10", "Bay,2,"]
    );
}

#[test]
fn a_dozen_rows_keep_unrelated_columns_of_one_name_apart() {
    let node = with_files();
    let table = |row: fn(usize) -> String| {
        let rows = (1..=12).map(|it| format!("n{it},{}\n", row(it)));
        "name,id,status\n".to_owned() + &String::from_iter(rows)
    };
    node.write(
        "a.csv",
        &table(|it| format!("{it},{}", ["open", "shut"][it % 2])),
    );
    node.write("b.csv", &table(|it| format!("{},{}.5", 500 + it, 70 * it)));
    node.run("merge a.csv b.csv --on name");
    assert_eq!(row(&node, "n2"), "n2,2,open,502,140.5");
}

#[test]
fn predicates_that_rows_name_are_merged_like_columns() {
    let rows = [
        json!(["x", "price", "3.5"]),
        json!(["y", "price", "70"]),
        json!(["z", "price", "0.2"]),
        json!(["w", "price", "on request"]),
        json!(["x", "uses", "hide; wood"]),
        json!(["y", "uses", "bone; ice"]),
        json!(["x", "Top", 101]),
        json!(["y", "Top", 2020]),
        json!(["z", "Top", 33]),
    ];
    let rows = rows.map(|it| json!({"subject": it[0], "predicate": it[1], "value": it[2]}));
    let wide = json!([
        {"subject": "x", "price": 3.5, "uses": ["hide", "wood"], "height_m": 101},
        {"subject": "y", "price": 70, "uses": ["bone", "ice"], "height_m": 2020},
        {"subject": "z", "price": 0.2, "height_m": 33},
    ]);
    for first in ["a.json", "b.json"] {
        let node = with_files();
        node.write("a.json", &wide.to_string());
        node.write("b.json", &json!(rows).to_string());
        node.write(
            "c.csv",
            "subject,predicate,value\nx,price,3.5\ny,price,70\nz,price,0.2\n",
        );
        node.run(&format!("merge {first} --on subject"));
        let done = node.json("merge a.json b.json c.csv");
        assert_eq!(done["table"]["contested"], json!({}), "{done}");
        let row = row(&node, "y");
        let mut cells = Vec::from_iter(row.split(','));
        cells.sort_unstable();
        assert_eq!(cells, ["2020", "70", "bone; ice", "y"]);
        assert!(read(&node, "merged.csv").contains("on request"));
        let stored = records(&node);
        assert_eq!(node.json("merge")["guesses"], json!([]));
        assert_eq!(records(&node), stored);
    }
}

#[test]
fn the_rule_of_a_predicate_in_rows_skips_it_or_gives_the_unit_that_a_row_lacks() {
    let node = with_files();
    node.write(
        "a.csv",
        "subject,predicate,value,unit\nx,top,3,m\ny,top,5,\nz,top,2,km\nx,pay,9,\n",
    );
    node.run("merge a.csv --on subject --dry-run");
    edit(
        &node,
        "merged.toml",
        "predicate = \"top\"",
        "predicate = \"height\", unit = \"m\"",
    );
    edit(&node, "merged.toml", "predicate = \"pay\"", "skip = true");
    node.run("merge");
    assert_eq!(
        read(&node, "merged.csv"),
        "subject,height (m)\nmerged://x,3\nmerged://y,5\nmerged://z,2000\n"
    );
}

#[test]
fn a_new_column_never_shares_the_cells_of_another_of_its_file() {
    let wide = "id,top\nx,101\ny,2020\nz,33\n";
    let long = "id,predicate,value\nx,top,101\ny,top,2020\nz,top,33\n";
    for (first, edition, columns, cells) in [
        (wide, "id,top,height\nx,101,5\n", "b_height", "5"),
        (wide, "id,height,top\nx,5,101\n", "b_height", "5"),
        (wide, "id,top,alt\nx,,101\ny,,2020\nz,,33\n", "alt", "101"),
        (
            wide,
            "id,top,Fee (EUR),Fee (USD)\nx,101,5,6\n",
            "b_fee_eur (EUR),b_fee_usd (USD)",
            "5,6",
        ),
        (long, &format!("{long}x,height,5\n"), "b_height", "5"),
    ] {
        let node = with_files();
        node.write("a.csv", &wide.replace("top", "height"));
        node.write("b.csv", first);
        node.run("merge a.csv b.csv --on id");
        node.write("b.csv", edition);
        node.run("merge");
        let table = read(&node, "merged.csv");
        let start = format!("subject,id,height,{columns}\nmerged://x,x,101,{cells}\n");
        assert!(table.starts_with(&start), "{table}");
        assert_eq!(node.json("merge")["guesses"], json!([]));
    }
}

#[test]
fn a_later_file_of_a_folder_may_bring_columns_and_codes() {
    let node = with_files();
    fs::create_dir(node.folder.path().join("parts")).unwrap();
    node.write(
        "a.csv",
        "id,height,zip\nx,101,56789\ny,2020,24680\nz,33,13579\n",
    );
    node.write("parts/0.csv", "");
    node.write("parts/1.csv", "id,top\ny,2020\nz,33\n");
    node.write("parts/2.csv", "ID,Top,zip\nx,101,56789\nw,7,01234\n");
    node.run("merge a.csv parts --on id");
    node.write("parts/3.csv", "id,top,height\nv,8,900\n");
    let done = node.json("merge");
    assert_eq!(done["table"]["contested"], json!({}), "{done}");
    assert_eq!(
        done["guesses"],
        json!(["parts_height = height in parts, where another column has that predicate"])
    );
    assert_eq!(
        ["v", "w"].map(|it| row(&node, it)),
        ["v,8,,900", "w,7,01234,"]
    );
}

#[test]
fn bare_numbers_get_no_unit_from_numbers_that_agree_with_them_by_its_scale() {
    let node = with_files();
    let rest = "q,2,0\nr,3,0\ns,4,0\nt,6,0\n";
    node.write(
        "b.csv",
        &format!("id,pop (thousands),cars (millions)\nx,715,4\n{rest}"),
    );
    let rest = rest.replace(",0", "000,0");
    node.write(
        "a.csv",
        &format!("id,pop,cars\nx,715000,4000000\n{rest}w,9000,70\n"),
    );
    let done = node.json("merge a.csv b.csv --on id");
    assert_eq!(done["table"]["contested"], json!({}), "{done}");
    assert_eq!(
        ["x", "w"].map(|it| row(&node, it)),
        ["x,715000,4000000", "w,9000,70"]
    );
}

#[test]
fn a_renamed_predicate_stays_apart_if_it_returns_beside_its_successor() {
    let node = with_files();
    node.write("a.csv", "id,height\nx,101\ny,2020\nz,33\n");
    let first = "id,predicate,value\nx,top,101\ny,top,2020\nz,top,33\n";
    let renamed = first.replace("top", "height");
    for (edition, cells) in [
        (first, "x,101"),
        (&renamed, "x,101"),
        (&format!("{renamed}x,top,5\n"), "x,101,5"),
    ] {
        node.write("b.csv", edition);
        node.run("merge a.csv b.csv --on id");
        assert_eq!(row(&node, "x"), cells);
    }
}

#[test]
fn an_edition_whose_rows_have_got_periods_waits_for_the_plan() {
    for (header, start) in [("id,rain", "x"), ("id,predicate,value", "x,rain")] {
        let node = with_files();
        node.write("a.csv", &format!("{header}\n{start},10.5\n"));
        node.run("merge a.csv --on id");
        node.write(
            "a.csv",
            &format!("{header},Year\n{start},10.5,2020\n{start},17.5,2021\n"),
        );
        let period = "period = \"{Year}\"";
        assert!(node.warns("merge").contains(period));
        edit(
            &node,
            "merged.toml",
            "[[file]]",
            &format!("[[file]]\n{period}"),
        );
        node.run("merge");
        let first = row(&node, "x");
        assert!(
            first.starts_with("2020,") && first.ends_with(",10.5"),
            "{first}"
        );
    }
}

#[test]
fn a_table_agrees_with_itself_as_texts_in_json() {
    let node = with_files();
    let rows = (1..=9).map(|it| {
        [
            format!("n{it}"),
            (it % 2 == 0).to_string(),
            format!("{it} Dec 202{it}"),
            format!("{it},200,000"),
        ]
    });
    let lines = rows.clone().map(|it| format!("\"{}\"\n", it.join("\",\"")));
    node.write(
        "a.csv",
        &format!("id,ok,opened,size\n{}", String::from_iter(lines)),
    );
    let records =
        rows.map(|[id, ok, day, size]| json!({"id": id, "ok": ok, "opened": day, "size": size}));
    node.write("b.json", &json!(Vec::from_iter(records)).to_string());
    assert_eq!(
        node.json("merge b.json a.csv --on id")["table"]["contested"],
        json!({})
    );
    assert_eq!(row(&node, "n2"), "n2,true,2022-12-02,2200000");
}

#[test]
fn numbers_as_texts_keep_the_multiplier_of_their_row() {
    let node = with_files();
    node.write("a.csv", "id,pop\nx,5000\n");
    let rows = json!([{"id": "x", "predicate": "pop", "value": "5", "UNIT_MULT": 3}]);
    node.write("b.json", &rows.to_string());
    assert_eq!(
        node.json("merge a.csv b.json --on id")["table"]["contested"],
        json!({})
    );
    assert_eq!(row(&node, "x"), "x,5000");
}

#[test]
fn a_field_that_only_late_records_have_is_matched() {
    let node = with_files();
    node.write("a.csv", "id,height\nx,101\ny,2020\nz,33\n");
    let early = vec![json!({"id": "w", "kind": "hill"}); 120];
    let late =
        [["x", "101"], ["y", "2020"], ["z", "33"]].map(|[id, top]| json!({"id": id, "top": top}));
    let lines = early.iter().chain(&late).map(|it| format!("{it}\n"));
    node.write("b.jsonl", &String::from_iter(lines));
    assert_eq!(
        node.json("merge a.csv b.jsonl --on id")["table"]["contested"],
        json!({})
    );
    assert_eq!(row(&node, "x"), "x,101,");
}

#[test]
fn an_edition_whose_column_has_got_units_waits_for_the_plan() {
    let node = with_files();
    let rows = "x,381\ny,1524\nz,3048\n";
    node.write("a.csv", &format!("id,top (m)\n{rows}"));
    node.write("b.csv", &format!("id,top\n{rows}"));
    node.run("merge a.csv b.csv --on id");
    node.write("b.csv", "id,top,top_unit\nw,2500,ft\n");
    let unit = "unit = \"{top_unit}\"";
    assert!(node.warns("merge").contains(unit));
    edit(&node, "merged.toml", "unit = \"m\"", unit);
    node.run("merge");
    assert_eq!(row(&node, "w"), "w,762");
}

#[test]
fn amounts_as_texts_agree_with_numbers_despite_their_units_and_missing_marks() {
    let node = with_files();
    node.write(
        "a.csv",
        "id,pop,top,rate\nx,568,2477,24.4\ny,71,30,1.5\nz,9,612,80\n",
    );
    let rows = [
        ["x", "568", "2477 m", "24.4%"],
        ["y", "71", "30 m", "1.5%"],
        ["z", "NA", "612 m", "80%"],
    ];
    let rows =
        rows.map(|[id, pop, top, rate]| json!({"id": id, "pop": pop, "top": top, "rate": rate}));
    node.write("b.json", &json!(rows).to_string());
    assert_eq!(
        node.json("merge b.json a.csv --on id")["table"]["contested"],
        json!({})
    );
    assert!(read(&node, "merged.csv").starts_with("subject,id,pop,rate (%),top (m)\n"));
    assert_eq!(row(&node, "z"), "z,9,80,612");
}

#[test]
fn a_word_among_amounts_with_units_makes_no_disputes() {
    let node = with_files();
    node.write("a.csv", "id,top\nx,381\ny,1524\nz,3048\n");
    node.write(
        "b.csv",
        "id,top\nx,381 m\ny,1524 m\nz,3048 m\nw,not surveyed\n",
    );
    assert_eq!(
        node.json("merge a.csv b.csv --on id")["table"]["contested"],
        json!({})
    );
    assert_eq!(
        ["x", "w"].map(|it| row(&node, it)),
        ["x,,381", "w,not surveyed,"]
    );
}
