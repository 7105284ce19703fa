//! Documents and databases, and the rows that are found in them.

use crate::{Table, TableLayout};
use serde_json::{Value, json};
use std::io::{Cursor, Write as _};

fn read(file: impl Into<Vec<u8>>, layout: &TableLayout) -> Result<Table, String> {
    crate::read(Cursor::new(file.into()), layout).map_err(|error| error.to_string())
}

fn part(name: &str) -> TableLayout {
    TableLayout {
        sheet: Some(name.to_owned()),
        ..TableLayout::default()
    }
}

fn records(table: Table) -> Value {
    let cells = table.rows().map(|row| row.unwrap().cells.into_iter());
    cells
        .map(|cells| {
            cells
                .map(|(name, cell)| (name.to_string(), cell))
                .collect::<Value>()
        })
        .collect()
}

fn rows(file: impl Into<Vec<u8>>) -> Value {
    records(read(file, &TableLayout::default()).unwrap())
}

fn refusal(file: impl Into<Vec<u8>>) -> String {
    read(file, &TableLayout::default()).unwrap_err()
}

#[test]
fn json_keeps_its_types_and_all_digits() {
    let file = r#"[{"a": "3.0", "b": 123456789012345678901234, "c": "\" 9007199254740993",
        "d": [-9007199254740993, 1e300, true]}]"#;
    let expected = json!([{"a": "3.0", "b": "123456789012345678901234", "c": "\" 9007199254740993",
        "d": ["-9007199254740993", 1e300, true]}]);
    assert_eq!(rows(file), expected);
    assert!(read(file, &TableLayout::default()).unwrap().first[0].is_typed);
    assert_eq!(
        rows(r#"[{"page": 1}, [{"a": 1}, {"a": 2}]]"#),
        json!([{"a": 1}, {"a": 2}])
    );
}

#[test]
fn a_context_is_never_data() {
    let file = r#"{"@context": ["https://x.test/c", {"a": "a:a"}], "name": "Bo"}"#;
    let table = read(file, &TableLayout::default()).unwrap();
    assert!(
        table.left_out[0].contains("read as plain JSON"),
        "{:?}",
        table.left_out
    );
    assert_eq!(records(table), json!([{"name": "Bo"}]));
    let mapped = TableLayout {
        is_mapped: true,
        ..TableLayout::default()
    };
    let file = r#"{"@context": "https://schema.org", "name": "Bo"}"#;
    assert_eq!(
        records(read(file, &mapped).unwrap()),
        json!([{"@context": null, "name": "Bo"}])
    );
    assert_eq!(rows(file)[0]["predicate"], "schema:name");
}

#[test]
fn the_element_that_repeats_in_xml_is_a_row() {
    let town = "<town id='1'><name>A &amp; <![CDATA[B]]></name><area unit='ha'>5</area>\
        <tag>x</tag><tag>y</tag></town>";
    let first =
        json!({"id": "1", "name": "A & B", "area": "5", "area.unit": "ha", "tag": ["x", "y"]});
    assert_eq!(rows(format!("<towns>{town}</towns>")), json!([first]));
    let two = format!("<all><title>T</title><towns>{town}<town id='2'/></towns></all>");
    let table = read(two, &TableLayout::default()).unwrap();
    assert!(
        table.left_out[0].contains("all.title"),
        "{:?}",
        table.left_out
    );
    assert_eq!(records(table), json!([first, {"id": "2"}]));
    let record = "<record><field name='Area' key='AW'>Aruba</field><field name='Year'/></record>";
    let fields = json!({"Area": "Aruba", "Area.key": "AW", "Year": ""});
    assert_eq!(
        rows(format!("<data>{record}{record}</data>")),
        json!([fields, fields])
    );
    let czech = b"<?xml version='1.0' encoding='ISO-8859-2'?><town name='Plze\xf2'/>";
    assert_eq!(rows(czech), json!([{"name": "Plzeň"}]));
}

#[test]
fn a_nested_element_of_xml_inherits_the_cells_around_it() {
    let file = "<set><series geo='AT'><obs v='1'/><obs v='2'/></series>\
        <series geo='BE'><obs v='3'/></series></set>";
    let notes = read(file, &TableLayout::default()).unwrap().left_out;
    assert!(notes[0].contains("--records obs"), "{notes:?}");
    let row = |geo, v| json!({"series.geo": geo, "v": v});
    let expected = json!([row("AT", "1"), row("AT", "2"), row("BE", "3")]);
    assert_eq!(records(read(file, &part("obs")).unwrap()), expected);
}

#[test]
fn yaml_is_read_with_its_types_and_merges() {
    let file = "- &first {code: NO, zip: 01234, n: 0x10, text: '5', none: ~}\n\
        - <<: *first\n  n: 2.5\n---\ncode: |\n  SE\n";
    let town = |n| json!({"code": "NO", "zip": "01234", "n": n, "text": "5", "none": null});
    assert_eq!(
        rows(file),
        json!([town(json!(16)), town(json!(2.5)), {"code": "SE\n"}])
    );
    let csv = read("Source: WHO\nname,age\na,1\n", &TableLayout::default()).unwrap();
    assert_eq!(csv.columns.len(), 2);
}

#[test]
fn the_largest_table_of_a_page_is_read_with_its_spans() {
    let page = "<!DOCTYPE html><script>'<table>'</script><table><tr><td>a<tr><td>b</table>\
        <svg><style/></svg>\
        <TABLE><tr><th>name<th>land<th>size<tr><td>K&ouml;ln<td rowspan=2><a title='>'>DE</a>\
        <td><span style='display: none'>70<span>0</span>1</span>\
        <span style='display:none;display:inline'>1</span>\
        <tr><td>Bonn &alpha; &x;<td>10<sup>3</sup></TABLE>";
    let expected = json!([{"name": "Köln", "land": "DE", "size": "1"},
        {"name": "Bonn α &x;", "land": "DE", "size": "10^3"}]);
    assert_eq!(rows(page), expected);
}

#[test]
fn numbers_that_a_page_shows_apart_are_not_joined() {
    let page = "<table><tr><th>name<th>price<tr><td>a<td><del>650</del><ins>700</ins>\
        <tr><td>b<td><div>6</div>7<tr><td>c<td><b>6</b>7<tr><td><s>d</s><td><s></s>7</table>";
    let expected = json!([{"name": "a", "price": "~~650~~700"}, {"name": "b", "price": "6 7"},
        {"name": "c", "price": "67"}, {"name": "d", "price": "7"}]);
    assert_eq!(rows(page), expected);
}

#[test]
fn sqlite_is_read_with_its_types_and_its_log() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a b?.db");
    let database = rusqlite::Connection::open(&path).unwrap();
    let setup = "CREATE TABLE empty (a); CREATE TABLE \"to\"\"wns\" (name, n, raw);
        INSERT INTO \"to\"\"wns\" VALUES ('3.0', 9007199254740993, x'0aff'), ('b', 2.5, NULL);
        CREATE VIEW names AS SELECT name FROM \"to\"\"wns\"; PRAGMA journal_mode = WAL;
        INSERT INTO \"to\"\"wns\" (name) VALUES ('late')";
    database.execute_batch(setup).unwrap();
    let file = std::fs::read(&path).unwrap();
    let table = read(file.clone(), &TableLayout::default()).unwrap();
    assert!(table.first[0].is_typed && table.left_out[0].contains("empty, names"));
    let expected = json!([{"name": "3.0", "n": "9007199254740993", "raw": "0aff"},
        {"name": "b", "n": 2.5, "raw": null}]);
    assert_eq!(records(table), expected);
    let in_place = TableLayout {
        file: Some(path),
        ..part("names")
    };
    assert_eq!(
        records(read(file.clone(), &in_place).unwrap())[2]["name"],
        "late"
    );
    assert!(refusal(&file[..200]).contains("cannot read the SQLite database"));
}

#[test]
fn what_is_no_table_is_refused_by_its_name() {
    let mut docx = zip::ZipWriter::new(Cursor::new(Vec::new()));
    docx.start_file(
        "word/document.xml",
        zip::write::SimpleFileOptions::default(),
    )
    .unwrap();
    docx.write_all(b"<document/>").unwrap();
    let docx = docx.finish().unwrap().into_inner();
    let noise: Vec<_> = (0..4000_u32)
        .map(|at| (at * 7919 % 251).to_be_bytes()[3])
        .collect();
    for (file, name) in [
        (&b"%PDF-1.7\n1,2\n3,4\n"[..], "a PDF document"),
        (b"\x89PNG\r\n\x1a\n", "a PNG image"),
        (b"MZ\x90\0\x03\0\0\0\x04\0", "a Windows executable"),
        (
            b"<html><body>Not found, sorry\n<p>a,b</body></html>",
            "HTML page without a table",
        ),
        (
            b"<svg xmlns='http://www.w3.org/2000/svg'><g/><g/></svg>",
            "an SVG image",
        ),
        (&docx, "a Word document"),
        (&noise, "binary data"),
    ] {
        assert!(refusal(file).contains(name), "{name}: {}", refusal(file));
    }
    assert_eq!(rows("MZ,BM\na,1\nb,2\n")[0]["MZ"], "a");
}

#[test]
fn documents_that_expand_or_nest_without_bounds_are_refused() {
    let tenfold = |level: u32| {
        format!(
            "<!ENTITY e{} '{}'>",
            level + 1,
            format!("&e{level};").repeat(10)
        )
    };
    let entities: String = (0..9).map(tenfold).collect();
    for (file, cause) in [
        (
            format!("<!DOCTYPE a [<!ENTITY e0 'ha'>{entities}]><a>&e9;</a>"),
            "more than 1024 bytes",
        ),
        (
            "<!DOCTYPE a [<!ENTITY outer SYSTEM 'x.txt'>]><a>&outer;</a>".to_owned(),
            "outer",
        ),
        (
            format!("<?xml version='1.0'?>{}", "<a>".repeat(200)),
            "levels deep",
        ),
        ("<a><b>1</b><b>2</b>".to_owned(), "unexpected end of input"),
        (
            format!("a: {}{}", "[".repeat(200), "]".repeat(200)),
            "levels deep",
        ),
        ("a: 1\na: 2\n".to_owned(), "occurs twice"),
        (
            format!("[{}{{}}]", "{},".repeat(3_100_000)),
            "GiB of memory",
        ),
    ] {
        let refusal = refusal(file);
        assert!(refusal.contains(cause), "{cause}: {refusal}");
    }
}

/// Imports Wikidata quantities, each with a rank and an optional year, and returns their validity
/// and lifecycle.
fn ranked(statements: &[(&str, Option<u32>)]) -> Vec<String> {
    let snak = |kind, value| json!({"datavalue": {"type": kind, "value": value}});
    let statements = statements.iter().map(|(rank, year)| {
        let time = |year| json!({"time": format!("+{year}-00-00T00:00:00Z"), "precision": 9});
        let times = Vec::from_iter(year.map(|year| snak("time", time(year))));
        let value = snak("quantity", json!({"amount": "+1"}));
        json!({"rank": rank, "mainsnak": value, "qualifiers": {"P585": times}})
    });
    let entity = json!({"id": "Q1", "claims": {"P1082": Vec::from_iter(statements)}});
    let table = read(entity.to_string(), &TableLayout::default()).unwrap();
    let claims = table.rows().map(|row| row.unwrap().claim.unwrap());
    let fields = ["valid_from", "valid_to", "lifecycle"];
    let text = |claim: Value| {
        fields
            .map(|name| claim[name].as_str().unwrap_or("_"))
            .join(" ")
    };
    claims.map(text).collect()
}

#[test]
fn only_the_best_statements_of_wikidata_hold_now() {
    let years = [Some(1968), Some(1990), Some(2021), None];
    let mut statements = years.map(|year| ("normal", year)).to_vec();
    let (gone, past) = ("_ _ deprecated", "1990-01-01 1991-01-01 _");
    assert_eq!(ranked(&statements), [gone, past, "2021-01-01 _ _", "_ _ _"]);
    statements.push(("preferred", Some(2020)));
    assert_eq!(
        ranked(&statements),
        [gone, past, gone, gone, "2020-01-01 _ _"]
    );
    assert_eq!(
        ranked(&[("normal", Some(1990)), ("deprecated", Some(2020))]),
        ["_ _ _", gone]
    );
}

#[test]
fn like_members_are_rows_wherever_they_are_and_whatever_one_of_them_holds() {
    let member = |at| (format!("item-{at}"), json!({"price": at}));
    let mut items: Value = (0..50).map(member).collect();
    items["item-7"]["steps"] = json!([{"cost": 2}, {"cost": 1}]);
    items["version"] = json!(3);
    let count = |document: &Value, layout: &TableLayout| {
        let table = read(document.to_string(), layout).unwrap();
        (table.left_out.concat(), table.rows().count())
    };
    let (note, rows) = count(&items, &TableLayout::default());
    assert!(rows == 50 && note.contains("skipped: version"), "{note}");
    assert_eq!(count(&items, &part("item-7.steps")).1, 2);
    let saved = TableLayout {
        named: vec!["cost".to_owned()],
        ..TableLayout::default()
    };
    assert_eq!(count(&items, &saved).1, 2, "a mapping keeps its list");
    let wrapped = json!({"data": items, "few": {"a": {"key": 1}, "b": {"key": 2}}});
    let (note, rows) = count(&wrapped, &TableLayout::default());
    assert!(rows == 50 && note.contains("of `data`"), "{note}");
    let few = records(read(wrapped.to_string(), &part("few")).unwrap());
    assert_eq!(few[1], json!({"key": 2, "member": "b"}));
}

#[test]
fn a_small_file_cannot_stand_for_much_data() {
    let level = |at: u32| {
        format!(
            "a{}: &a{} [{}]\n",
            at + 1,
            at + 1,
            format!("*a{at},").repeat(9)
        )
    };
    let long = "x".repeat(1000);
    let yaml = format!("a0: &a0 {long}\n{}", (0..9).map(level).collect::<String>());
    let html = format!(
        "<table>{}",
        format!("<tr><td colspan=1000>{long}").repeat(90)
    );
    let turtle = format!(
        "@prefix p: <a:{}> . p:s p:p {}1 .",
        long.repeat(50),
        "1,".repeat(9000)
    );
    for file in [yaml, html, turtle] {
        let refusal = refusal(file);
        assert!(refusal.contains("a file of its size"), "{refusal}");
    }
}

#[test]
fn an_entity_in_a_comment_or_a_quotation_is_not_declared() {
    let file = "<!DOCTYPE a [<!-- <!ENTITY e 'old'> --><?pi <!ENTITY e 'pi'> ?>\
        <!ENTITY q \"<!ENTITY e 'quoted'>\"><!ENTITY e 'new'>]><a v='&e;'/>";
    assert_eq!(rows(file), json!([{"v": "new"}]));
}

#[test]
fn an_element_fills_the_same_columns_whether_it_repeats_or_not() {
    let file = "<all><b><by>A</by></b><b><by>B</by><by role='ed'>C</by></b></all>";
    let expected = json!([{"by": "A"}, {"by": ["B", "C"], "by.role": [null, "ed"]}]);
    assert_eq!(rows(file), expected);
}

#[test]
fn a_mapping_whose_names_were_read_as_windows_1252_still_finds_its_columns() {
    for (encoding, text) in [
        (
            encoding_rs::WINDOWS_1251,
            "товар,id\nЛопата,1\nГрабли,2\nВедро,3\n",
        ),
        (
            encoding_rs::SHIFT_JIS,
            "店名,id\n青空商店,1\n若葉工業,2\n白雪食品,3\n",
        ),
    ] {
        let file = encoding.encode(text).0.into_owned();
        for header in [text, &crate::from_windows_1252(&file)] {
            let name = header.split(',').next().unwrap();
            let layout = TableLayout {
                named: vec![name.to_owned()],
                ..TableLayout::default()
            };
            assert_eq!(&*read(file.clone(), &layout).unwrap().columns[0], name);
        }
    }
}

#[test]
fn a_cell_of_a_page_spans_rows_at_most_to_the_end_of_their_group() {
    let page = "<table><thead><tr><th>land<th>name<tbody><tr><td rowspan=0>DE<td>a<tr><td>b\
        <tbody><tr><td rowspan=9>FR<td>c</tbody><tr><td>IT<td>d</table>";
    let expected = json!([{"land": "DE", "name": "a"}, {"land": "DE", "name": "b"},
        {"land": "FR", "name": "c"}, {"land": "IT", "name": "d"}]);
    assert_eq!(rows(page), expected);
}

#[test]
fn a_table_within_a_cell_is_part_of_its_text() {
    let page = "<table><tr><th>name<th>size<tr><td>a<td><table><tr><td><td>5</table>\
        <tr><td>b<td>6<table><tr><td colspan=2>100<td>200</table></table>";
    let expected = json!([{"name": "a", "size": "5"}, {"name": "b", "size": "6; 100; 200"}]);
    assert_eq!(rows(page), expected);
}

#[test]
fn text_that_a_style_hides_or_strikes_out_is_not_joined_to_the_value() {
    for (cell, expected) in [
        ("<b style='display:none'>1<b>2</b>3</b>7", "7"),
        ("7<sup hidden>1</sup>", "7"),
        ("<img hidden>7", "7"),
        ("7<table style='display:none'><tr><td>1</table>", "7"),
        ("<p hidden>1<p>7", "7"),
        ("<div><span hidden>1</div>7", "7"),
        ("7<span style='display:none'>1", "7"),
        (
            "<span style='text-decoration: red line-through'>6</span>7",
            "~~6~~7",
        ),
        (
            "<s><i style='text-decoration-line:line-through'>6</i></s>7",
            "~~6~~7",
        ),
        ("7<s>6", "7~~6~~"),
    ] {
        let page = format!("<table><tr><th>name<th>a<th>b<tr><td>x<td>{cell}<td>8</table>");
        assert_eq!(
            rows(page),
            json!([{"name": "x", "a": expected, "b": "8"}]),
            "{cell}"
        );
    }
}
