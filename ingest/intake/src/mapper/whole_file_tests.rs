//! Tests that inference uses all rows of a table, wherever the decisive ones are.

use crate::{ColumnType, Mapping, RowMapper, Table, TableLayout};
use std::io::Cursor;

fn table(text: &str) -> Table {
    let table = crate::read(Cursor::new(text.to_owned()), &TableLayout::default());
    table.unwrap().read_ahead(u64::MAX).unwrap().0
}

fn guess(table: &Table) -> Mapping {
    let mut mapping = Mapping::guess(table, "t");
    mapping.guess_period(table);
    mapping.guess_measure(table, "t");
    mapping
}

/// Builds a table whose column `name` has `first` 150 times, followed by `others`.
fn column(name: &str, first: &str, others: &[&str]) -> Table {
    let cells = std::iter::repeat_n(&first, 150).chain(others).zip(0..);
    let rows: String = cells.map(|(cell, at)| format!("n{at}\t{cell}\n")).collect();
    table(&format!("name\t{name}\n{rows}"))
}

/// The values of the first row and of those after the 150th, once the proposals are followed.
fn values(table: Table, mapping: &Mapping) -> String {
    let mut mapper = RowMapper::new(mapping, &table, |_| false).unwrap();
    for proposal in mapper.text_proposals() {
        if proposal.reason.is_evident() {
            mapper.decide(&proposal.predicate, ColumnType::Text);
        }
    }
    let values = table.rows().map(|row| match mapper.claims(&row.unwrap()) {
        Ok(claims) => claims
            .first()
            .map(|claim| claim["object"]["value"].to_string()),
        Err(refusal) => Some(refusal.expected.to_owned()),
    });
    let mut values: Vec<_> = values.map(Option::unwrap_or_default).collect();
    values.drain(1..150.min(values.len()));
    values.join("|")
}

#[test]
fn a_column_has_one_type_and_one_meaning_for_its_marks() {
    for (name, first, others, expected) in [
        ("zip", "56789", &["01234", "NA"][..], r#""56789"|"01234"|"#),
        (
            "at",
            "56789",
            &["01234", "02345"],
            r#""56789"|"01234"|"02345""#,
        ),
        ("size", "120", &["05"], r#"120|"05""#),
        ("version", "1.2", &["1.10"], r#""1.2"|"1.10""#),
        (
            "needs",
            "1.10",
            &["1.2.3", "2.0.1"],
            r#""1.10"|"1.2.3"|"2.0.1""#,
        ),
        ("film", "Alien", &["1984"], r#""Alien"|"1984""#),
        ("land", "NA", &["DE"], r#""NA"|"DE""#),
        ("side", "-", &["+"], r#""-"|"+""#),
        ("size", "none", &["5"], "|5"),
        (
            "seen",
            "3/4/2026",
            &["13/4/2026"],
            r#""2026-04-03"|"2026-04-13""#,
        ),
        ("size", "1,250", &["0.5"], "1250|0.5"),
    ] {
        let table = column(name, first, others);
        let mapping = guess(&table);
        assert_eq!(values(table, &mapping), expected, "{name}");
    }
}

#[test]
fn codes_are_text_in_a_file_with_types_too() {
    let table = table("- {name: a, zip: 56789}\n- {name: b, zip: 01234}\n");
    let mapping = guess(&table);
    assert_eq!(values(table, &mapping), r#""56789""#);
}

#[test]
fn a_mapping_without_types_reads_marks_as_it_always_did() {
    let saved = Mapping::from_toml("subject = 't://{name}'\nsource = 't'").unwrap();
    assert_eq!(values(column("land", "NA", &["DE"]), &saved), r#"|"DE""#);
}

#[test]
fn a_person_sets_the_type_of_a_column_in_any_case() {
    let read = |column_type| {
        let table = column("Size", "007", &["+5", "3.50", "many"]);
        let mut mapping = guess(&table);
        mapping.set_type("name", &table.columns, ColumnType::Text);
        mapping.set_type("size", &table.columns, column_type);
        values(table, &Mapping::from_toml(&mapping.to_toml()).unwrap())
    };
    assert_eq!(read(ColumnType::Text), r#""007"|"+5"|"3.50"|"many""#);
    assert!(read(ColumnType::Number).starts_with("7|5|3.5|a number, as --type says"));
}

#[test]
fn numbers_and_dates_that_stay_text_are_warned_of() {
    let doubts = |name, cell| {
        let table = column(name, cell, &[]);
        let mapper = RowMapper::new(&guess(&table), &table, |_| false).unwrap();
        mapper.doubts(&table).concat()
    };
    for cell in [".5", "+5", "602 123"] {
        assert!(
            doubts("size", cell).contains("--type 'size=number'"),
            "{cell}"
        );
    }
    for cell in ["5/3/21", "22-Dec-26"] {
        assert!(doubts("seen", cell).contains("has dates like"), "{cell}");
    }
    assert_eq!(doubts("phone", "+49301") + &doubts("note", "room 5"), "");
}

#[test]
fn numbers_that_may_be_versions_are_warned_of_and_prices_are_not() {
    for (first, other, is_warned, expected) in [
        ("1.10", "1.2.3", true, r#"1.1|"1.2.3""#),
        ("1.10", "1.1", true, "1.1|1.1"),
        ("1.1", "1.10", true, "1.1|1.1"),
        ("1.10", "2.1", false, "1.1|2.1"),
        ("1.25", "1.2.3", false, r#"1.25|"1.2.3""#),
    ] {
        let table = column("needs", first, &[other]);
        let mapping = guess(&table);
        let mapper = RowMapper::new(&mapping, &table, |_| false).unwrap();
        let said = mapper.doubts(&table).concat();
        assert_eq!(
            said.contains("keeps versions"),
            is_warned,
            "{first} {other}"
        );
        assert_eq!(values(table, &mapping), expected);
    }
}

#[test]
fn an_id_is_the_subject_where_names_would_merge_rows() {
    let many: String = (0..150)
        .map(|at| format!("k{at},n{at},2026-01-01\n"))
        .collect();
    let late = format!("id,name,updated\n{many}q,n7,2026-02-02\n");
    let choice = guess(&table(&late)).try_subject(&table(&late), "t");
    let repeated = choice.repeated.unwrap();
    assert_eq!((&*repeated.subject, repeated.lines), ("t://n7", [9, 152]));
    for (text, better, is_repeated) in [
        (&*late, Some("t://{id}"), true),
        ("id,name,size\n1,a,1\n2,b,2\n", None, false),
        (
            "name,code,airportId\na,x,1\na,,2\n",
            Some("t://{airportId}"),
            true,
        ),
        ("1,a,5.5\n2,a,7.5\n3,a,6\n", Some("t://{column 1}"), true),
        ("name,town\na,x\na,y\n", None, true),
        (
            "id,name,date,mass\n1,a,2026-01-01,5\n2,a,2026-01-02,6\n",
            None,
            false,
        ),
        ("id,name,year,size\n1,a,2019,5\n2,a,2020,6\n", None, false),
        (
            "id,subject,property,value\n1,a,use,x\n2,a,use,y\n",
            None,
            false,
        ),
        (
            "id,name,year,size\n1,a,2019,5\n1,a,2020,6\n2,a,2019,7\n",
            Some("t://{id}"),
            true,
        ),
    ] {
        let table = table(text);
        let choice = guess(&table).try_subject(&table, "t");
        let found = choice.better.as_ref().map(crate::Template::as_str);
        assert_eq!(
            (found, choice.repeated.is_some()),
            (better, is_repeated),
            "{text}"
        );
    }
}

#[test]
fn a_month_that_most_rows_lack_is_no_part_of_their_period() {
    let period = |header: &str, row: fn(u32) -> String| {
        let rows: String = (0..600).map(|at| row(at) + "\n").collect();
        let mapping = guess(&table(&format!("{header}\n{rows}")));
        mapping
            .row_period()
            .map(|period| period.as_str().to_owned())
    };
    let early = |at| format!("p{at},2019,{},7", if at < 100 { "3" } else { "" });
    assert_eq!(period("name,year,month,size", early).unwrap(), "{year}");
    let cited = |at| format!("Ada,t{at},{},3", 1900 + at % 100);
    assert_eq!(period("name,title,year,doi", cited), None);
    let with_totals = |at| format!("p{},2019,{},7", at / 3, ["1", "2", ""][at as usize % 3]);
    let monthly = period("name,year,month,size", with_totals);
    assert_eq!(monthly.unwrap(), "{year}-{month}");
}

#[test]
fn a_column_is_named_in_any_case_unless_two_differ_only_in_that() {
    let saved = "subject = 'a://{icao}'\nsource = 's'\nwhere = ['size>1']\n\
        columns.size.predicate = 'area'";
    let claims = |text| {
        let table = table(text);
        let mut mapping = Mapping::from_toml(saved).unwrap();
        mapping.respell(&table.columns);
        let mut mapper = RowMapper::new(&mapping, &table, |_| false).ok()?;
        mapper.claims(&table.first[0]).ok()
    };
    assert_eq!(claims("ICAO,Size\nx,2\n"), claims("icao,size\nx,2\n"));
    assert_eq!(
        claims("ICAO,icao,size\nx,y,2\n").unwrap()[0]["subject"],
        "a://y"
    );
    assert_eq!(claims("ICAO,Icao,size\nx,y,2\n"), None);
}

#[test]
fn a_fault_far_down_is_reported_in_its_place() {
    let text = format!("name,v\n{}b,\"open\n", "a,1\n".repeat(200));
    let rows: Vec<_> = table(&text).rows().collect();
    assert!(rows.len() == 201 && rows[199].is_ok() && rows[200].is_err());
}
