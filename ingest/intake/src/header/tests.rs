//! Tests of header detection in text files. The sheet tests cover merged cells.

use crate::{Table, TableError, TableLayout};
use std::io::Cursor;

fn read(text: impl Into<String>, header: Option<u64>) -> Result<Table, TableError> {
    let layout = TableLayout {
        header,
        ..TableLayout::default()
    };
    crate::read(Cursor::new(text.into()), &layout)
}

/// The names of the columns, and the line of the first row.
fn found(text: &str) -> (String, u64) {
    let table = read(text, None).unwrap();
    (table.columns.join("|"), table.first[0].place)
}

#[test]
fn the_lines_of_a_header_name_the_columns_together() {
    let rows = "Aton,100,110,5,6\nBton,200,210,7,8\n";
    let years = "Town|People 2020|People 2021|Area 2020|Area 2021";
    for (header, names) in [
        ("Town,People,,Area,\n,2020,2021,2020,2021\n", years),
        (",People,,Area,\nTown,2020,2021,2020,2021\n", years),
        (
            "Census\n,People,People,Area,Area\nTown,2020,2021,2020,2021\n",
            years,
        ),
        (
            "Town,Men,,Women,\n,Age,,Age,Height\n,min,max,,[cm]\n",
            "Town|Men Age min|Men Age max|Women Age|Women Height (cm)",
        ),
        (
            "Town,Area,People,Birth,Jobs\n,km²,thousands,rate,\n",
            "Town|Area (km²)|People (thousands)|Birth rate|Jobs",
        ),
    ] {
        let first_row = header.lines().count() as u64 + 1;
        let expected = (names.to_owned(), first_row);
        assert_eq!(found(&format!("{header}{rows}")), expected, "{header}");
    }
}

#[test]
fn neither_a_row_nor_a_title_becomes_part_of_a_header() {
    for (text, names, first_row) in [
        ("name,age,\na,1,x\nb,2,y\n", "name|age|column 3", 2),
        ("name,v,v\na,2020,2021\nb,1,2\n", "name|v|v 3", 2),
        ("name,age\n,n/a\nb,2\nc,3\n", "name|age", 2),
        ("group,name,age\n,a,1\nx,b,2\nx,c,3\n", "group|name|age", 2),
        ("By,,On,\nname,a,b,c\nx,1,2,3\ny,4,5,6\n", "name|a|b|c", 3),
        ("Ages,,\n,a,b\nx,1,2\ny,3,4\n", "column 1|a|b", 3),
    ] {
        assert_eq!(found(text), (names.to_owned(), first_row), "{text}");
    }
}

#[test]
fn the_world_banks_csv_needs_no_flags() {
    let text = "\u{feff}\"Data Source\",\"World Development Indicators\",\r\n\r\n\
        \"Last Updated Date\",\"2026-07-01\",\r\n\r\n\
        \"Country Name\",\"Country Code\",\"Indicator Name\",\"1960\",\"1961\",\r\n\
        \"Aruba\",\"ABW\",\"Population, total\",\"54608\",\"\",\r\n\
        \"Korea, Rep.\",\"KOR\",\"Population, total\",\"25012374\",\"25765673\",\r\n";
    let table = read(text, None).unwrap();
    let names = "Country Name|Country Code|Indicator Name|1960|1961|column 6";
    assert_eq!(table.columns.join("|"), names);
    assert_eq!(table.first.len(), 2);
    assert!(table.left_out[0].starts_with("line 5 names the columns"));
}

#[test]
fn a_unit_in_a_title_is_reported() {
    let note = |title: &str, header| {
        let table = read(format!("{title}\nname,a,b\nx,1,2\ny,3,4\n"), header).unwrap();
        let mut notes = table.left_out.into_iter();
        notes.find(|note| note.contains("states a unit"))
    };
    for title in [
        "People (thousands)",
        "Area [km²]",
        "Unit: head",
        "GDP in US$",
    ] {
        let expected = format!(
            "line 1 states a unit, which is ignored unless you pass it with --unit: {title}"
        );
        assert_eq!(note(title, None).as_ref(), Some(&expected));
        assert_eq!(note(title, Some(2)), Some(expected));
    }
    assert_eq!(note("United Nations (2024)", None), None);
}

#[test]
fn a_markdown_table_has_its_true_lines_and_names_the_next_one() {
    let text = "# Trees\n\n| name | age |\n|---|---|\n| a | 1 |\n\nMore:\n\n\
        | town | area |\n|---|---|\n| b | 2 |\n";
    let first = read(text, None).unwrap();
    assert_eq!(first.first[0].place, 5);
    let note = "line 9 begins another table, which is left out; --header 9 reads it";
    assert_eq!(first.left_out, [note]);
    assert_eq!(first.rows().count(), 1);
    assert_eq!(read(text, Some(9)).unwrap().columns.join("|"), "town|area");
    let long = text.replace("| a | 1 |\n", &"| a | 1 |\n".repeat(200));
    let last = read(long, None).unwrap().rows().last().unwrap().unwrap();
    assert!(last.left_out.unwrap().starts_with("line 208 begins"));
}

#[test]
fn limits_count_cells() {
    let wide = read(format!("a,b{}\n1,2\n", ",".repeat(100_000)), None);
    assert_eq!(
        wide.unwrap_err().to_string(),
        "line 1 has more than 100000 cells"
    );
    let long = (0..100).map(|_| Ok(30 << 20));
    assert_eq!(
        crate::table::take_sample(long, |bytes| *bytes)
            .unwrap()
            .len(),
        3
    );
}

#[test]
fn a_first_line_that_is_like_the_others_is_a_row() {
    for text in [
        "1,Alder Field,XAL,1.25,130\n2,Birch Field,XBI,2.25,260\n3,Elm Field,XEL,3.25,390\n",
        "5.1,3.5,setosa\n4.9,3.0,setosa\n7.0,3.2,versicolor\n",
        "Ada,36,London\nAlan,41,Wilmslow\nKurt,71,Princeton\n",
        "Ada,1815-12-10\nAlan,1912-06-23\nKurt,1906-04-28\n",
        "Ada,en\nAlan,en\nMary,en\n",
        "1,a,,,\n2,b,7,8,9\n3,c,7,8,9\n4,d,6,8,9\n",
    ] {
        let table = read(text, None).unwrap();
        assert_eq!(
            (&*table.columns[1], table.first.len()),
            ("column 2", text.lines().count()),
            "{text}"
        );
        assert!(table.left_out[0].contains("--header 1"), "{text}");
        assert_eq!(read(text, Some(1)).unwrap().first[0].place, 2, "{text}");
    }
}

#[test]
fn numbers_may_name_columns() {
    for (header, is_doubted) in [
        ("Land,2019,2020,2021", false),
        ("name,size,10,20", false),
        ("name,10,25,50", true),
        ("0,1,2,3", true),
        ("name,700,400,500", true),
    ] {
        let table = read(format!("{header}\na,5,40,30\nb,20,9,60\n"), None).unwrap();
        assert_eq!(table.columns.join(","), header);
        assert_eq!(
            table.left_out.concat().contains("--header none"),
            is_doubted
        );
    }
}

#[test]
fn a_flag_or_the_columns_of_a_mapping_say_whether_there_is_a_header() {
    let rows = |text: &'static str, named: &str, has_no_header| {
        let layout = TableLayout {
            named: vec![named.to_owned()],
            has_no_header,
            ..TableLayout::default()
        };
        crate::read(text.as_bytes(), &layout).unwrap().first.len()
    };
    let words = "Ada,London\nAlan,Wilmslow\nKurt,Princeton\n";
    assert_eq!([rows(words, "", false), rows(words, "", true)], [2, 3]);
    assert_eq!(rows(words, "column 1", false), 3);
    assert_eq!(rows("Ada,36\nAlan,41\nKurt,71\n", "Ada", false), 2);
}
