//! Claims with units and periods in the output of commands: tables, conflicts and reports.

use crate::support::cluster::until;
use crate::support::folder::NodeFolder;
use expect_test::expect;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use serde_json::{Value, json};

fn node_with(claims: &[Value]) -> NodeFolder {
    let node = NodeFolder::start();
    let lines: String = claims.iter().map(|claim| format!("{claim}\n")).collect();
    node.write("claims.jsonl", &lines);
    node.run("import claims.jsonl");
    node
}

fn claim(source: &str, subject: &str, predicate: &str, value: impl Into<Value>) -> Value {
    let value = value.into();
    let kind = match value {
        Value::Number(_) => "Number",
        Value::Bool(_) => "Boolean",
        Value::Null | Value::String(_) | Value::Array(_) | Value::Object(_) => "Text",
    };
    let published = if source == "bank" {
        "2024-02-01"
    } else {
        "2024-01-01"
    };
    json!({"source": source, "subject": format!("c://{subject}"), "predicate": predicate,
        "object": {"type": kind, "value": value}, "published": published})
}

fn population(source: &str, subject: &str, year: u32, people: u32) -> Value {
    let mut claim = claim(source, subject, "population", people);
    claim["valid_from"] = format!("{year}-01-01").into();
    claim["valid_to"] = format!("{}-01-01", year + 1).into();
    claim["meta"] = json!({"period": year.to_string()});
    claim
}

fn two_publishers() -> NodeFolder {
    let mut area = claim("bank", "Avalon", "area", 120.5);
    area["meta"] = json!({"unit": "km2"});
    node_with(&[
        area,
        population("bank", "Avalon", 2019, 51_709_098),
        population("un", "Avalon", 2019, 51_803_829),
        population("bank", "Avalon", 2020, 52_000_000),
        population("un", "Avalon", 2020, 52_000_000),
        population("bank", "Brig", 2018, 50_000_000),
        population("un", "Brig", 2018, 50_000_001),
        population("bank", "Brig", 2019, 51_709_098),
        population("un", "Brig", 2019, 25_000_000),
        population("bank", "Cale", 2019, 1),
        population("un", "Cale", 2020, 900),
    ])
}

#[test]
fn a_table_has_a_row_for_each_subject_and_period() {
    let node = two_publishers();
    expect![[r#"
        subject,period,area (km2),population
        c://Avalon,2019,120.5,51709098
        c://Avalon,2020,120.5,52000000
        c://Brig,2018,,50000000
        c://Brig,2019,,51709098
        c://Cale,2019,,1
        c://Cale,2020,,900
    "#]]
    .assert_eq(&node.prints("show table --prefix c://"));
    assert!(node.warns("show table").contains("Ties in 3 cells"));
    expect![[r#"
        subject,period,population,area (km2)
        c://Avalon,2020,52000000,120.5
        c://Cale,2020,900,
    "#]]
    .assert_eq(&node.prints("show table --valid-at 2020-06-01 --predicate population area"));
    let empty = node.warns("show table --valid-at 1999-01-01 --predicate population");
    assert!(empty.contains("claims for 2018, 2019, 2020"), "{empty}");
    assert_eq!(
        node.output("show table --out t.xlsx").status.code(),
        Some(2)
    );
}

#[test]
fn a_table_keeps_types_and_lists_and_defuses_formulas() {
    let node = node_with(&[
        claim("un", "a", "=sum", "=1+1"),
        claim("un", "a", "count", -3),
        claim("un", "a", "day", "2026-07-14"),
        claim("un", "a", "is", true),
        claim("un", "a", "mixed", 1),
        claim("un", "a", "subject", "x"),
        claim("un", "a", "tags", "red"),
        claim("un", "a", "tags", "blue"),
        claim("un", "b", "mixed", "one"),
        claim("un", "b", "tags", "green"),
    ]);
    expect![[r#"
        subject,'=sum,count,day,is,mixed,subject_,tags
        c://a,'=1+1,-3,2026-07-14,true,1,x,blue; red
        c://b,,,,,one,,green
    "#]]
    .assert_eq(&node.prints("show table"));
    node.prints("show table --out t.parquet");
    let file = std::fs::File::open(node.folder.path().join("t.parquet")).unwrap();
    let file = SerializedFileReader::new(file).unwrap();
    let rows = file.get_row_iter(None).unwrap();
    let rows: String = rows.map(|row| format!("{}\n", row.unwrap())).collect();
    expect![[r#"
        {subject: "c://a", =sum: "=1+1", count: -3, day: 2026-07-14,
         is: true, mixed: "1", subject_: "x", tags: ["blue", "red"]}
        {subject: "c://b", =sum: null, count: null, day: null,
         is: null, mixed: "one", subject_: null, tags: ["green"]}
    "#]]
    .assert_eq(&rows.replace(", is:", ",\n is:"));
}

#[test]
fn a_table_goes_on_over_pages() {
    let subjects = (0..50).map(|at| format!("{at:02}"));
    let claims = subjects.flat_map(|it| ["a", "b", "c"].map(|name| claim("un", &it, name, 1)));
    let table = node_with(&claims.collect::<Vec<_>>()).prints("show table");
    let rows: String = (0..50).map(|at| format!("c://{at:02},1,1,1\n")).collect();
    assert_eq!(table, format!("subject,a,b,c\n{rows}"));
}

#[test]
fn each_period_is_contested_by_itself_and_large_differences_come_first() {
    let node = two_publishers();
    let found: Value = node.prints("contested --json").parse().unwrap();
    let answers = found["answers"].as_array().unwrap().iter();
    let brief = |it: &Value| json!([it["subject"], it["period"], it["other_periods"]]);
    assert_eq!(
        answers.map(brief).collect::<Value>(),
        json!([["c://Brig", "2019", 1], ["c://Avalon", "2019", 0]])
    );
    let one_year = node.prints("contested --valid-at 2018-01-01");
    assert!(
        one_year.contains(" 2018 ") && !one_year.contains("Avalon"),
        "{one_year}"
    );
    expect![[r#"
        rank,subject,predicate,period,kind,conflict,apart,value,number,unit,share,who
        1,c://Brig,population,2019,substance,1,0.516526,51709098,51709098,,0.5,bank
        1,c://Brig,population,2019,substance,1,0.516526,25000000,25000000,,0.5,un
        2,c://Avalon,population,2019,near_numbers,1,0.001829,51709098,51709098,,0.5,bank
        2,c://Avalon,population,2019,near_numbers,1,0.001829,51803829,51803829,,0.5,un
        3,c://Brig,population,2018,near_numbers,1,0,50000000,50000000,,0.5,bank
        3,c://Brig,population,2018,near_numbers,1,0,50000001,50000001,,0.5,un
    "#]]
    .assert_eq(&node.prints("contested --csv"));
}

#[test]
fn values_are_shown_with_unit_and_period_and_other_periods_are_named() {
    let node = two_publishers();
    let has = |line: &str, text: &str| {
        let shown = node.prints(line);
        assert!(shown.contains(text), "{line}: {shown}");
    };
    has("query c://Avalon", "There are claims for 2019, 2020");
    has("query c://Avalon area", "120.5 km2");
    has("query c://Avalon area --csv", ",km2,");
    has("query c://Cale --valid-at 2020-01-01", "900 [2020]");
    has("show report c://Avalon", "## population, 2019: contested");
    has("show report c://Avalon", "## population, 2020: unanimous");
    has("show report c://Avalon", "| 120.5 km2 |");
    has(
        "show report c://Cale --valid-at 2001-01-01",
        "claims for 2019, 2020",
    );
    until("a claim of a past period is found", || {
        let found = node.prints("search Cale");
        found.contains("900 [2020]").then_some(()).ok_or(found)
    });
    // A later statement does not hide an earlier one about a different period.
    node.prints("identity add");
    node.prints("assert c://Cale ruler Ada --valid-from 2001-01-01 --valid-to 2010-01-01");
    node.prints("assert c://Cale ruler Bea --valid-from 2010-01-01");
    until("a former value is found", || {
        let found = node.prints("search Ada");
        found.contains("Ada [").then_some(()).ok_or(found)
    });
}
