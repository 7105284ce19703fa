//! Tests of the workbook readers, mostly on files that the tests generate.

use crate::{Table, TableError, TableLayout};
use serde_json::{Value, json};
use std::io::{Cursor, Write as _};

fn archive(parts: &[(String, String)]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in parts {
        let options = zip::write::SimpleFileOptions::default();
        archive.start_file(name.as_str(), options).unwrap();
        archive.write_all(text.as_bytes()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

/// A sheet of xlsx. A row is `NUMBER|CELL|…`; a cell is a number, `'TEXT`, a text, or
/// `=FORMULA=RESULT`.
fn sheet(rows: &[&str], merged: &[&str]) -> String {
    let cell = |text: &str| match text.strip_prefix('=').and_then(|one| one.split_once('=')) {
        Some((formula, result)) => format!("<c><f>{formula}</f><v>{result}</v></c>"),
        None if text.is_empty() || text.parse::<f64>().is_ok() => format!("<c><v>{text}</v></c>"),
        None => {
            let text = text.trim_start_matches('\'');
            format!("<c t=\"inlineStr\"><is><t>{text}</t></is></c>")
        }
    };
    let row = |row: &&str| {
        let (number, cells) = row.split_once('|').unwrap();
        let cells: String = cells.split('|').map(cell).collect();
        format!("<row r=\"{number}\">{cells}</row>")
    };
    let rows: String = rows.iter().map(row).collect();
    let merged = merged
        .iter()
        .map(|area| format!("<mergeCell ref=\"{area}\"/>"));
    let merged: String = merged.collect();
    format!("<worksheet><sheetData>{rows}</sheetData><mergeCells>{merged}</mergeCells></worksheet>")
}

/// A workbook as libraries write it. Its sheets are `s0`, `s1` and so on, each with its state.
fn xlsx(sheets: &[(&str, String)]) -> Vec<u8> {
    const STYLES: &str = r#"<styleSheet><numFmts>
        <numFmt numFmtId="164" formatCode="0.0&quot;%&quot;"/>
        <numFmt numFmtId="165" formatCode="0.0\%"/><numFmt numFmtId="166" formatCode="0.0\ %"/>
        </numFmts><cellXfs><xf numFmtId="0"/><xf numFmtId="9"/><xf numFmtId="164"/>
        <xf numFmtId="165"/><xf numFmtId="166"/></cellXfs></styleSheet>"#;
    const TYPES: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let link = |id: &str, kind: &str, target: &str| {
        format!("<Relationship Id=\"{id}\" Type=\"{TYPES}/{kind}\" Target=\"{target}\"/>")
    };
    let mut parts = Vec::new();
    let mut entries = String::new();
    let mut links = String::new();
    for (number, (state, sheet)) in sheets.iter().enumerate() {
        let name = format!("s{number}");
        entries += &format!("<sheet name=\"{name}\" state=\"{state}\" r:id=\"{name}\"/>");
        links += &link(&name, "worksheet", &format!("worksheets/{name}.xml"));
        parts.push((format!("xl/worksheets/{name}.xml"), sheet.clone()));
    }
    let book = format!(
        "<workbook xmlns:r=\"{TYPES}\"><sheets>{entries}</sheets>\
         <calcPr fullCalcOnLoad=\"1\"/></workbook>"
    );
    let root = link("book", "officeDocument", "xl/workbook.xml");
    let all = |links| format!("<Relationships>{links}</Relationships>");
    parts.push(("xl/workbook.xml".into(), book));
    parts.push(("xl/styles.xml".into(), STYLES.into()));
    parts.push(("xl/_rels/workbook.xml.rels".into(), all(links)));
    parts.push(("_rels/.rels".into(), all(root)));
    archive(&parts)
}

/// A workbook with a hidden sheet, and one with these rows.
fn ods(rows: &str) -> Vec<u8> {
    let content = format!(
        "<document><style name='h'><table-properties display='false'/></style>\
         <table name='Old' style-name='h'><table-row><table-cell><p>x</p></table-cell></table-row>\
         </table><table name='New'>{rows}</table></document>"
    );
    let kind = super::OPEN_SPREADSHEET.to_owned();
    archive(&[("mimetype".into(), kind), ("content.xml".into(), content)])
}

fn read(file: Vec<u8>) -> Result<Table, TableError> {
    crate::read(Cursor::new(file), &TableLayout::default())
}

fn table(rows: &[&str], merged: &[&str]) -> Table {
    read(xlsx(&[("visible", sheet(rows, merged))])).unwrap()
}

fn cells(table: &Table) -> Value {
    let row = |row: &crate::Row| Value::from_iter(row.cells.iter().map(|(_, one)| one.clone()));
    table.first.iter().map(row).collect()
}

#[track_caller]
fn assert_noted(table: &Table, text: &str) {
    let notes = &table.left_out;
    assert!(notes.iter().any(|note| note.contains(text)), "{notes:?}");
}

#[test]
fn merged_cells_name_columns_and_hold_for_their_rows() {
    let rows = [
        "1|Census||||",
        "2|Region|Town|People||Area|",
        "3|||2020|2021|2020|2021",
        "4|North|Aton|100|110|5|6",
        "5||Bton|200|210|7|",
        "6|Islands",
    ];
    let merged = [
        "A1:F1", "A2:A3", "B2:B3", "C2:D2", "E2:F2", "A4:A5", "E5:F5", "A6:F6",
    ];
    let table = table(&rows, &merged);
    let names = "Region|Town|People 2020|People 2021|Area 2020|Area 2021";
    assert_eq!(table.columns.join("|"), names);
    let expected = json!([
        ["North", "Aton", 100, 110, 5, 6],
        ["North", "Bton", 200, 210, 7, 7],
        ["Islands", null, null, null, null, null],
    ]);
    assert_eq!(cells(&table), expected);
    assert_noted(&table, "lines 2 to 3 name the columns together");
    assert_noted(&table, "a merged cell applies to each row");
}

#[test]
fn a_merged_cell_makes_no_header_of_a_title_or_a_row() {
    let rows = [
        "1|Staff||May",
        "2|name|role|town|team",
        "3|a|b|c|d",
        "4|e|f|g|h",
    ];
    assert_eq!(table(&rows, &["A1:B1", "C1:D1"]).first[0].place, 3);
    let rows = ["1|Name||Age", "2|Ada|Byron|36", "3|Alan|Turing|41"];
    let people = table(&rows, &["A1:B1"]);
    assert_eq!(people.columns.join("|"), "Name|Name 2|Age");
    assert_eq!(people.first.len(), 2);
}

#[test]
fn the_workbook_of_the_un_needs_no_flags() {
    let rows = [
        "5||United Nations",
        "7||World Population Prospects",
        "9||File POP/1-1: Total population by country, annually (thousands)",
        "16|||Total population, as of 1 July (thousands)",
        "17|Index|Country|1950|1951|1952",
        "18|1|Burundi|2308.9|2360|...",
        "19|2|Comoros|159.4|163|166",
    ];
    let table = table(&rows, &["C16:E16"]);
    assert_eq!(table.columns.join("|"), "Index|Country|1950|1951|1952");
    assert_eq!(table.first[0].place, 18);
    assert_noted(&table, "line 17 names the columns");
    assert_noted(&table, "line 16 states a unit");
}

#[test]
fn a_text_in_a_sheet_stays_a_text() {
    let table = table(&["1|name|v", "2|a|'3.0"], &[]);
    assert_eq!(cells(&table), json!([["a", "3.0"]]));
    assert!(table.first[0].is_typed);
}

#[test]
fn formulas_without_a_result_are_reported() {
    let with = |one: &str, other: &str| {
        let rows = [format!("2|a|=X1={one}"), format!("3|b|=X2={other}")];
        table(&["1|name|v", &rows[0], &rows[1]], &[])
    };
    for unsaved in [with("", ""), with("0", "0")] {
        assert_eq!(cells(&unsaved), json!([["a", null], ["b", null]]));
        assert_noted(&unsaved, "2 formulas from B2 on have no saved result");
    }
    let saved = with("0", "4");
    assert_eq!(cells(&saved), json!([["a", 0], ["b", 4]]));
    assert!(saved.left_out.is_empty());
}

#[test]
fn the_first_visible_table_is_read() {
    let with = |value: &str| sheet(&["1|name|v", &format!("2|a|{value}")], &[]);
    let cover = sheet(&["1|Report", "2|See the next sheet"], &[]);
    let file = xlsx(&[
        ("hidden", with("1")),
        ("visible", cover),
        ("visible", with("2")),
    ]);
    let table = read(file.clone()).unwrap();
    assert_eq!(cells(&table), json!([["a", 2]]));
    assert_noted(
        &table,
        "`s2` is read; --sheet names another: s0 (hidden), s1",
    );
    let layout = TableLayout {
        sheet: Some("s0".to_owned()),
        ..TableLayout::default()
    };
    let hidden = crate::read(Cursor::new(file), &layout).unwrap();
    assert_eq!(cells(&hidden), json!([["a", 1]]));
    let none = read(xlsx(&[("hidden", with("1"))])).unwrap_err();
    assert!(none.to_string().ends_with("s0 (hidden)"), "{none}");
}

#[test]
fn a_far_cell_costs_no_more_than_a_near_one() {
    let far = "<row r=\"1048576\"><c r=\"XFD1048576\"><v>7</v></c></row></sheetData>";
    let sheet = sheet(&["1|name|v", "2|a|1"], &[]).replace("</sheetData>", far);
    let table = read(xlsx(&[("visible", sheet)])).unwrap();
    assert_eq!(table.columns.join("|"), "name|v|column 16384");
    assert_eq!(cells(&table), json!([["a", 1, null], [null, null, 7]]));
    let repeated = "<table-row number-rows-repeated='1000000'>\
        <table-cell number-columns-repeated='99' value='1'/></table-row>";
    assert!(matches!(
        read(ods(repeated)),
        Err(TableError::OverBudget(_))
    ));
}

#[test]
fn xls_is_read_like_xlsx() {
    // Written by xlwt: a hidden sheet, then one with a merged header and a formula.
    let table = read(include_bytes!("../../samples/towns.xls").to_vec()).unwrap();
    assert_eq!(table.columns.join("|"), "Town|Area land|Area water");
    assert_eq!(
        cells(&table),
        json!([["Aton", 5.5, null], ["Bton", 7, "3.0"]])
    );
    assert_noted(&table, "the formula in C3 has no saved result");
    assert_noted(&table, "Old (hidden)");
}

/// A workbook of Excel 95 with a column that has 1.5 in this format.
fn xls_95(format: &str) -> Vec<u8> {
    let record = |kind: u16, body: &[u8]| {
        let length = u16::try_from(body.len()).unwrap();
        [&kind.to_le_bytes(), &length.to_le_bytes(), body].concat()
    };
    let mut book = record(0x809, &[0, 5, 5, 0, 0, 0, 0, 0]);
    book.extend(record(0x42, &1252_u16.to_le_bytes()));
    let mut sheet = record(0x809, &[0, 5, 16, 0, 0, 0, 0, 0]);
    sheet.extend(record(0x204, &[0, 0, 0, 0, 0, 0, 1, 0, b'v']));
    let cell = [&[1, 0, 0, 0, 0, 0][..], &1.5_f64.to_le_bytes()].concat();
    sheet.extend(record(0x203, &cell));
    let head = [164, 0, format.len().try_into().unwrap()];
    book.extend(record(0x41e, &[&head, format.as_bytes()].concat()));
    book.extend(record(0xe0, &[&[0, 0, 164][..], &[0; 13]].concat()));
    book.extend(record(0x85, &[0, 4, 0, 0, 0, 0, 1, b's']));
    book.extend(record(0xa, &[]));
    book.resize(0x400, 0);
    book.extend([sheet, record(0xa, &[])].concat());
    book.resize(0x1000, 0);
    // The sample's stream follows the header of its compound file.
    let mut file = include_bytes!("../../samples/towns.xls").to_vec();
    file[512..][..book.len()].copy_from_slice(&book);
    file
}

#[test]
fn formats_of_excel_95_tell_dates_from_numbers() {
    let cases = [
        ("GENERAL", json!(1.5)),
        ("[Red]0.00", json!(1.5)),
        ("\"days \"0", json!(1.5)),
        ("0.00E+00", json!(1.5)),
        ("MM/YY", json!("1900-01-01T12:00:00Z")),
        ("[h]:mm", json!("36:00:00")),
    ];
    for (format, expected) in cases {
        let table = read(xls_95(format)).unwrap();
        assert_eq!(cells(&table), json!([[expected]]), "{format}");
    }
}

#[test]
fn ods_is_read_like_xlsx() {
    let rows = "<table-row number-rows-repeated='2'><table-cell/></table-row>\
        <table-row><table-cell><p>name</p></table-cell><table-cell><p>v</p></table-cell>\
        <table-cell><p>at</p></table-cell></table-row>\
        <table-row><table-cell value-type='string'><annotation><p>no</p></annotation>\
        <p>a<s c='2'/>&amp;<span>b</span></p></table-cell>\
        <table-cell value='2.5' number-rows-spanned='2'><p>2,50</p></table-cell>\
        <table-cell date-value='2026-07-14T08:10:00'/></table-row>\
        <table-row><table-cell><p>c</p></table-cell><covered-table-cell/>\
        <table-cell time-value='PT36H05M00S'/><table-cell formula='of:=1'/></table-row>";
    let table = read(ods(rows)).unwrap();
    let expected = json!([
        ["a  &b", 2.5, "2026-07-14T08:10:00Z"],
        ["c", 2.5, "36:05:00"]
    ]);
    assert_eq!(cells(&table), expected);
    assert_noted(&table, "the formula in D5 has no saved result");
    assert_noted(&table, "Old (hidden)");
}

#[test]
fn a_cell_shown_as_a_percentage_has_that_number_if_its_unit_is_percent() {
    let values = |file, rules: &str| {
        let table = read(file).unwrap();
        let mapping = format!("subject = 't://{{name}}'\nsource = 't'\n{rules}");
        let mapping = crate::Mapping::from_toml(&mapping).unwrap();
        let mut mapper = crate::RowMapper::new(&mapping, &table, |_| false).unwrap();
        let claims = table
            .rows()
            .flat_map(|row| mapper.row_claims(&row.unwrap()).unwrap());
        Vec::from_iter(
            claims.map(|claim| claim.value().unwrap().to_string().parse::<f64>().unwrap()),
        )
    };
    let book = |name: &str| {
        let header = format!("1|name|{name}");
        let rows = [
            &header, "2|a|0.07", "3|b|0.2", "4|c|0.3", "5|d|0.4", "6|e|0.5", "7|f|",
        ];
        let styled = [("0.07", 1), ("0.2", 2), ("0.3", 3), ("0.5", 4)].into_iter();
        let sheet = styled.fold(sheet(&rows, &["B6:B7"]), |sheet, (value, style)| {
            sheet.replace(
                &format!("<c><v>{value}<"),
                &format!("<c s=\"{style}\"><v>{value}<"),
            )
        });
        xlsx(&[("visible", sheet)])
    };
    let shown = [7.0, 0.2, 0.3, 0.4, 50.0, 50.0];
    assert_eq!(values(book("Share (%)"), ""), shown);
    assert_eq!(values(book("Share"), "unit = '%'"), shown);
    assert_eq!(values(book("Share"), ""), [0.07, 0.2, 0.3, 0.4, 0.5, 0.5]);
    let scaled = values(book("Share (%)"), "columns.'Share (%)'.scale = 100");
    assert_eq!(scaled, [7.0, 20.0, 30.0, 40.0, 50.0, 50.0]);
    let open = ods("<table-row><table-cell><p>name</p></table-cell>\
        <table-cell><p>Share (% of all)</p></table-cell></table-row>\
        <table-row><table-cell><p>a</p></table-cell>\
        <table-cell value-type='percentage' value='0.05'/></table-row>");
    assert_eq!(values(open, ""), [5.0]);
}
