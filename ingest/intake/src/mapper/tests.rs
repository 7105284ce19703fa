//! Tables in the layouts of their publishers, and what becomes of each cell.

use crate::{CellCounts, Mapping, MappingFault, RowMapper, Table, TableLayout};
use serde_json::Value;
use std::io::Cursor;

fn table(text: &str) -> Table {
    let layout = TableLayout {
        is_mapped: true,
        ..TableLayout::default()
    };
    crate::read(Cursor::new(text.to_owned()), &layout).unwrap()
}

fn is_unit(text: &str) -> bool {
    ["kg", "%", "million", "$ million", "K"].contains(&text)
}

/// Guesses a mapping, and overrides it with the TOML in `corrections`.
fn mapping(table: &Table, corrections: &str) -> Mapping {
    let mut fields: toml::Table = Mapping::guess(table, "t").to_toml().parse().unwrap();
    fields.extend(corrections.parse::<toml::Table>().unwrap());
    let mut mapping = Mapping::from_toml(&fields.to_string()).unwrap();
    mapping.guess_period(table);
    mapping.guess_measure(table, "t");
    mapping.name_columns(table);
    assert_eq!(
        Mapping::from_toml(&mapping.to_toml()).as_ref(),
        Ok(&mapping)
    );
    mapping
}

/// A line for each claim or refusal, and the counts, which must add up to the table's cells.
fn mapped(table: Table, corrections: &str) -> (Vec<String>, CellCounts) {
    let mut mapper = RowMapper::new(&mapping(&table, corrections), &table, is_unit).unwrap();
    let width = table.columns.len() as u64;
    let mut cells = 0;
    let mut lines = Vec::new();
    for row in table.rows() {
        cells += width;
        match mapper.claims(&row.unwrap()) {
            Ok(claims) => lines.extend(claims.iter().map(line)),
            Err(refusal) => lines.push(format!("{}: {}", refusal.field, refusal.expected)),
        }
    }
    let counts = mapper.counts();
    let taken = counts.values + counts.used + counts.notes;
    let absent = counts.empty + counts.missing.values().sum::<u64>() + counts.unused;
    let left_out = counts.skipped + counts.filtered + counts.refused;
    assert_eq!([counts.total, taken + absent + left_out], [cells; 2]);
    (lines, counts)
}

fn line(claim: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap().replace("t://", "");
    let notes = claim["meta"].as_object().into_iter().flatten();
    let notes: String = notes
        .map(|(key, note)| format!(" {key}={}", text(note)))
        .collect();
    let [subject, predicate] = ["subject", "predicate"].map(|name| text(&claim[name]));
    format!("{subject} {predicate} {}{notes}", claim["object"]["value"])
}

fn claims(text: &str, corrections: &str) -> Vec<String> {
    mapped(table(text), corrections).0
}

/// The values of a table with one column beside the subject.
fn values(name: &str, cells: &[&str]) -> (String, CellCounts) {
    let rows: String = cells.iter().map(|cell| format!("a\t{cell}\n")).collect();
    let (lines, counts) = mapped(table(&format!("name\t{name}\n{rows}")), "");
    let values = lines.iter().map(|line| line.splitn(3, ' ').nth(2).unwrap());
    (values.collect::<Vec<_>>().join("|"), counts)
}

#[test]
fn a_series_may_begin_before_the_year_1000() {
    let text = "Entity,Year,Population (historical)\n\
        Chad,-1000,1\nChad,0,2\nChad,100,3\nChad,200,4\nChad,1900,5\n";
    assert_eq!(
        claims(text, ""),
        [
            "{Year}: a year from 0 on (--where leaves out earlier rows)",
            "Chad population 2 flag=historical period=0",
            "Chad population 3 flag=historical period=100",
            "Chad population 4 flag=historical period=200",
            "Chad population 5 flag=historical period=1900",
        ]
    );
}

const WORLD_BANK: &str = "Country Name,Indicator Name,1960,2019 [YR2019],\n\
    Aruba,Births,54,..,\nChad,Births,,16,\nEritrea,Births,..,,\n";

#[test]
fn columns_of_years_take_their_predicate_from_the_mapping_a_column_or_the_file() {
    let (lines, counts) = mapped(table(WORLD_BANK), "");
    assert_eq!(
        lines,
        ["Aruba Births 54 period=1960", "Chad Births 16 period=2019"]
    );
    assert_eq!((counts.missing[".."], counts.unused), (2, 2));
    assert_eq!(
        claims(WORLD_BANK, "predicate = 'born'")[1],
        "Chad born 16 indicator_name=Births period=2019"
    );
    assert_eq!(claims("Land,2019-Q1\na,1\n", ""), ["a t 1 period=2019-Q1"]);
    assert_eq!(claims("Land,2019\na,1\n", "period = 'none'"), ["a 2019 1"]);
    assert_eq!(claims("Land,1200,2000\na,1,2\n", "")[1], "a 2000 2");
}

#[test]
fn a_period_in_the_name_of_a_column_is_no_part_of_its_predicate() {
    let file =
        "Land,Capital,Mass 2019 (kg),Mass 2020 (kg),Mass 2020 (lb),Age (2020)\na,b,1,2,3,4\n";
    let expected = [
        "a capital \"b\"",
        "a mass_kg 1 period=2019 unit=kg",
        "a mass_kg 2 period=2020 unit=kg",
        "a mass_lb 3 period=2020 unit=lb",
        "a age 4 period=2020",
    ];
    assert_eq!(claims(file, ""), expected);
}

#[test]
fn the_periods_of_one_table_never_overlap_however_early_they_are() {
    for names in [
        "1960,1961,1969,1970,1971",
        "1960-1965,1965-1970,1970-1975,1975-1980,1980-1985",
    ] {
        let table = table(&format!("Land,{names}\na,1,2,3,4,5\n"));
        let mut mapper = RowMapper::new(&mapping(&table, ""), &table, is_unit).unwrap();
        let claims = mapper.claims(&table.first[0]).unwrap();
        let bounds = claims
            .iter()
            .map(|claim| ["valid_from", "valid_to"].map(|end| &claim[end]));
        let bounds: Vec<_> = bounds.flatten().map(|ms| ms.as_i64().unwrap()).collect();
        assert!(bounds.len() == 10 && bounds.is_sorted(), "{bounds:?}");
        assert_eq!(bounds[0], -315_619_200_000);
    }
}

#[test]
fn a_column_of_years_is_a_period_in_a_series_and_a_property_elsewhere() {
    for (file, first) in [
        (
            "Shop,Year,Sales\na,2019,1\na,2020,2\n",
            "a sales 1 period=2019",
        ),
        (
            "Shop,Year,Sales\na,2019,1\nb,2019,2\n",
            "a sales 1 period=2019",
        ),
        (
            "Country,Year,Sales\na,2019,1\nb,2017,2\n",
            "a sales 1 period=2019",
        ),
        (
            "Shop,Year,Month,Sales\na,2019,3,1\na,2019,4,2\n",
            "a sales 1 period=2019-3",
        ),
        (
            "Shop,Year,Quarter,Sales\na,2019,3,1\na,2019,4,2\n",
            "a sales 1 period=2019-Q3",
        ),
        (
            "Shop,Date,Sales\na,2019-03,1\na,2019-04,2\n",
            "a sales 1 period=2019-03",
        ),
        (
            "geo,TIME_PERIOD,Sales\na,2015-2020,1\n",
            "a sales 1 period=2015-2020",
        ),
        ("Title,Year,Rating\na,1979,8\nb,1986,7\n", "a year 1979"),
        (
            "Shop,Time,Sales\na,2019-03-01,1\na,2019-03-02,2\n",
            "a time \"2019-03-01\"",
        ),
    ] {
        assert_eq!(claims(file, "")[0], first, "{file}");
    }
    let holes = claims("Shop,Year,Sales\na,,1\na,soon,2\n", "period = '{Year}'");
    assert_eq!(
        holes[0],
        "{Year}: a non-empty cell (--period none imports without periods)"
    );
    assert!(holes[1].starts_with("{Year}: a period"), "{holes:?}");
}

#[test]
fn one_column_of_many_years_is_taken_alone() {
    let (lines, counts) = mapped(table(WORLD_BANK), "predicate = 'born'\nvalue = '1960'");
    assert_eq!(lines, ["Aruba born 54 indicator_name=Births period=1960"]);
    assert_eq!(counts.skipped, 3);
}

#[test]
fn marks_are_missing_values_and_flags_stay_beside_their_numbers() {
    let marks = [
        "..", ":", "…", "xxx", "N.A.", ": c", "NA", "-", "[x]", "***",
    ];
    let numbers = ["78115 b", "1 234 567", "602 123 ep", "5*", "6 (p)", "7"];
    let (read, counts) = values("size", &[&marks[..], &numbers].concat());
    assert_eq!(
        read,
        "78115 flag=b|1234567|602123 flag=ep|5 flag=*|6 flag=p|7"
    );
    assert!(marks.iter().all(|mark| counts.missing[*mark] == 1));
    assert_eq!(counts.flags.len(), 4);
    assert!(counts.texts_among_numbers.is_empty());
}

#[test]
fn what_looks_like_a_mark_or_a_flag_is_a_value_among_texts() {
    for (name, cells, expected) in [
        ("land", ["NA", "DE", "x"], r#""NA"|"DE"|"x""#),
        ("decimal mark", [".", ",", "."], r#""."|","|".""#),
        ("side", ["-", "+", "-"], r#""-"|"+"|"-""#),
        ("strand", ["-", "-", "n/a"], r#""-"|"-""#),
        ("class", ["-", "GLP", "12 b"], r#""GLP"|"12 b""#),
        (
            "call",
            ["602 123 456", "603 123 456", ""],
            r#""602 123 456"|"603 123 456""#,
        ),
    ] {
        assert_eq!(values(name, &cells).0, expected);
    }
    assert_eq!(claims("name,v\na,-\nb,1\n", "keep = ['-']")[0], "a v \"-\"");
}

#[test]
fn other_texts_among_numbers_are_reported_wherever_they_are() {
    let cells = [
        vec![":"; 150],
        vec!["5"; 9],
        vec!["secret", "2.4 mg", "6 e"],
    ]
    .concat();
    let (read, counts) = values("size", &cells);
    assert!(
        read.starts_with("5|") && read.ends_with("|6 flag=e"),
        "{read}"
    );
    let mixed = &counts.texts_among_numbers["size"];
    assert_eq!((mixed.texts, mixed.numbers, mixed.line), (2, 10, 161));
    assert_eq!(mixed.examples, ["secret", "2.4 mg"]);
    let early = [vec!["secret"; 150], vec!["5"; 2]].concat();
    assert_eq!(
        values("size", &early).1.texts_among_numbers["size"].texts,
        150
    );
    let file = "name,v\na,secret\nb,-999.0\nc,1\n";
    assert_eq!(claims(file, "missing = ['secret', '-999']"), ["c v 1"]);
}

#[test]
fn each_predicate_of_a_long_table_has_its_own_kind_of_values() {
    let file = "subject,property,value\na,size,1\nb,size,NA\na,land,DE\nb,land,NA\n";
    let (lines, counts) = mapped(table(file), "");
    assert_eq!(lines, ["a size 1", "a land \"DE\"", "b land \"NA\""]);
    assert!(counts.texts_among_numbers.is_empty());
}

#[test]
fn a_text_of_a_typed_file_stays_a_text_unless_its_column_is_scaled() {
    let typed = |corrections| {
        let mut table = table("name,a,b,c\nx,3.0,true,22.12.2026\ny,..,,\n");
        table.first.iter_mut().for_each(|row| row.is_typed = true);
        mapped(table, corrections).0
    };
    assert_eq!(
        typed(""),
        ["x a \"3.0\"", "x b \"true\"", "x c \"22.12.2026\""]
    );
    assert_eq!(typed("columns.a.scale = 1")[0], "x a 3");
}

const NATIONS: &str = "Index,\"Region, or area *\",Type,Year,Total (thousands),Total area\n\
    1,World,World,2019,7764951.032,9\n2,Chad,Country/Area,2019,16126.866,1\n\
    3,Chad,Country/Area,2020,...,1\n4,Peru,Country/Area,2020,33304.756,2\n";

#[test]
fn rows_and_columns_are_chosen_by_conditions_and_patterns() {
    let shape = "where = ['Type=Country/Area']\nonly = ['total (*']\n\
        columns.'Total (*' = { predicate = 'people', scale = 1000 }";
    let (lines, counts) = mapped(table(NATIONS), shape);
    let expected = [
        "Chad people 16126866 period=2019 scaled_by=1000",
        "Peru people 33304756 period=2020 scaled_by=1000",
    ];
    assert_eq!(lines, expected);
    assert_eq!((counts.filtered, counts.skipped), (6, 9));
    for (conditions, rows) in [
        ("'Type != Country*'", "1"),
        ("'Index<10', 'Index>=3'", "34"),
        ("'Index=1', 'Index=4.0', 'Year>2019'", "4"),
        ("'Total (thousands)<20000'", "2"),
        ("'Year<2019-06'", "12"),
        ("'Region, or area *>P'", "14"),
    ] {
        let lines = claims(
            NATIONS,
            &format!("only = ['Index']\nwhere = [{conditions}]"),
        );
        let indexes = lines.iter().map(|line| line.split(' ').nth(2).unwrap());
        assert_eq!(indexes.collect::<String>(), rows, "{conditions}");
    }
}

#[test]
fn a_unit_comes_from_a_rule_the_name_of_a_column_or_another_column() {
    for (file, corrections, expected) in [
        (
            "name,a (g),b,c\nx,1,2,z\n",
            "unit = 'm'",
            "x a 1 unit=g|x b 2 unit=m|x c \"z\"",
        ),
        (
            "name,a (g)\nx,1\n",
            "columns.'a*'.unit = 'kg'",
            "x a 1 unit=kg",
        ),
        ("name,a (g)\nx,1\n", "columns.'a*'.unit = ''", "x a 1"),
        ("name,dose,dose unit\nx,1,mg\n", "", "x dose 1 unit=mg"),
        ("name,amount,UOM\nx,1,mg\n", "", "x amount 1 unit=mg"),
        (
            "name,unit,age\nx,Sales,30\n",
            "",
            "x unit \"Sales\"|x age 30",
        ),
        (
            "name,a (US$ millions)\nx,5.2\n",
            "columns.'*'.scale = 1e6",
            "x a 5200000 scaled_by=1000000.0 unit=US$",
        ),
    ] {
        assert_eq!(claims(file, corrections).join("|"), expected);
    }
}

#[test]
fn a_mapping_that_cannot_be_followed_is_refused_before_any_row() {
    let fault = |corrections| {
        let table = table(NATIONS);
        match RowMapper::new(&mapping(&table, corrections), &table, is_unit).unwrap_err() {
            MappingFault::NoColumn(name) => format!("no {name}"),
            MappingFault::Unusable(why) => why,
        }
    };
    for (corrections, why) in [
        ("only = ['Sum*']", "no Sum*"),
        ("where = ['Typ=World']", "no Typ"),
        ("where = ['World']", "has no comparison operator"),
        ("period = 'Year'", "is not a period"),
        ("period = 'columns'", "no column is named for a period"),
        ("predicate = 'people'", "--value or --only"),
    ] {
        assert!(fault(corrections).contains(why), "{}", fault(corrections));
    }
}

#[test]
fn numbers_that_would_stand_side_by_side_are_warned_of() {
    let doubts = |file, corrections| {
        let table = table(file);
        let mapper = RowMapper::new(&mapping(&table, corrections), &table, is_unit).unwrap();
        mapper.doubts(&table).concat()
    };
    assert_eq!(doubts(NATIONS, ""), "");
    let merged = doubts(NATIONS, "columns.'Total*'.predicate = 'people'");
    assert!(
        merged.contains("`Total (thousands)`, `Total area`"),
        "{merged}"
    );
    let repeated = doubts("name,sex,size\na,f,1\na,m,2\n", "");
    assert!(
        repeated.contains("lines 2 and 3") && repeated.contains("in sex, size"),
        "{repeated}"
    );
}

#[test]
fn the_subject_is_never_a_column_of_values_or_a_keyword() {
    for (file, subject) in [
        ("value,town,property\n1,a,size\n2,a,age\n", "t://{town}"),
        ("town,size\na,1\na,2\n", "t://{town}"),
        ("size,town\n1,a\n2,b\n", "t://{town}"),
        ("zip,town\n10115,a\n10117,b\n", "t://{zip}"),
        (
            "Variant,Region,Year,size\nx,World,1950,1\nx,World,1951,2\n",
            "t://{Region}",
        ),
        ("Year,size\n2019,1\n2020,2\n", "t://t"),
        (
            r#"{"@context":"https://schema.org","@type":"Town","town":"a"}"#,
            "t://{town}",
        ),
        (
            r#"{"@context":"https://schema.org","@id":"x://a","size":1}"#,
            "{@id}",
        ),
    ] {
        assert_eq!(
            Mapping::guess(&table(file), "t").subject.as_str(),
            subject,
            "{file}"
        );
    }
}

#[test]
fn a_date_keeps_its_time_of_day() {
    let table = table("name,v,date\na,1,22.12.2026 8:05\na,2,2026-12-22 20:05:07\n");
    let mapping = mapping(&table, "");
    let dates = table
        .first
        .iter()
        .map(|row| mapping.published(row).unwrap().unwrap());
    assert!(dates.eq(["2026-12-22T08:05:00Z", "2026-12-22T20:05:07Z"]));
}

#[test]
fn a_unit_in_a_cell_is_read_among_numbers_or_on_request() {
    let cells = ["1", "2", "3", "5.2 million", "$1 200 million", "-4%", "4K"];
    let expected = "1|2|3|5.2 unit=million|1200 unit=$ million|-4 unit=%|\"4K\"";
    assert_eq!(values("size", &cells.repeat(2)).0, [expected; 2].join("|"));

    let file = "name,mass\na,2.5 kg\nb,3kg\n";
    assert_eq!(claims(file, ""), ["a mass \"2.5 kg\"", "b mass \"3kg\""]);
    let table = table(file);
    let mapper = RowMapper::new(&mapping(&table, ""), &table, is_unit).unwrap();
    assert!(mapper.doubts(&table)[0].contains("--scale 'mass=1'"));
    let asked = claims(file, "columns.mass.scale = '1'");
    assert_eq!(asked, ["a mass 2.5 unit=kg", "b mass 3 unit=kg"]);

    // Neither unit may silently replace the other.
    let both = claims("name,cost (EUR)\na,1\nb,5 million\n", "");
    assert_eq!(both[1], "b cost \"5 million\" unit=EUR");
}

#[test]
fn the_scales_of_statistical_offices_reach_the_values_and_nothing_else() {
    let sdmx =
        "REF_AREA,MEASURE,UNIT_MEASURE,OBS_VALUE,UNIT_MULT\nBE,POP,PS,11,3\nDE,POP,PS,83,0\n";
    let expected = [
        "BE POP 11 unit=10^3 PS unit_mult=3",
        "DE POP 83 unit=PS unit_mult=0",
    ];
    assert_eq!(claims(sdmx, "subject = 't://{REF_AREA}'"), expected);

    let fao = "Name,Rank,Unit,Value\nBE,7,1000 t,5\n";
    assert_eq!(claims(fao, ""), ["BE rank 7", "BE value 5 unit=1000 t"]);
    let coded = claims("Name,Area Code,Mass\nBE,255,5\n", "unit = 'kg'");
    assert_eq!(coded, ["BE area_code 255", "BE mass 5 unit=kg"]);

    let eurostat = "unit,geo\\TIME_PERIOD\t2019 \t2020 \nTHS,BE\t11.5 i\t: \nTHS,DE\t83 \t: c\n";
    let expected = [
        "BE t 11.5 flag=i period=2019 unit=THS",
        "DE t 83 period=2019 unit=THS",
    ];
    assert_eq!(claims(eurostat, ""), expected);
}

#[test]
fn members_that_are_alike_are_rows() {
    let keyed = r#"{"BE":{"area":1,"size":2},"NO":{"area":3,"size":4}}"#;
    assert_eq!(
        claims(keyed, ""),
        ["BE area 1", "BE size 2", "NO area 3", "NO size 4"]
    );
    let unlike = r#"{"a":{"host":1,"port":2},"b":{"port":3}}"#;
    assert_eq!(table(unlike).rows().count(), 1);
}

#[test]
fn the_elements_of_an_array_keep_their_places() {
    let text = r#"[{"id": "a", "at": [10, 45.5, 10], "only": [7], "tags": ["old", "big"]}]"#;
    assert_eq!(
        claims(text, "subject = 't://{id}'"),
        [
            "a at 10 position=0",
            "a at 45.5 position=1",
            "a at 10 position=2",
            "a only 7",
            "a tags \"old\" order=any position=0",
            "a tags \"big\" order=any position=1"
        ]
    );
}

#[test]
fn days_in_a_period_column_are_periods_in_the_order_that_the_table_shows() {
    let lines = claims("Shop,Period,Sales\na,01/02/2026,1\na,13/02/2026,2\n", "");
    assert_eq!(
        lines,
        ["a sales 1 period=01/02/2026", "a sales 2 period=13/02/2026"]
    );
    let open = claims("Shop,Period,Sales\na,01/02/2026,1\n", "");
    assert!(open[0].contains("--date-order"), "{open:?}");
}

#[test]
fn a_column_whose_name_makes_no_predicate_is_reported_with_the_way_out() {
    let doubts = |name: &str, corrections| {
        let table = table(&format!("name,{name}\na,1\n"));
        let mapper = RowMapper::new(&mapping(&table, corrections), &table, is_unit);
        mapper.unwrap().doubts(&table).concat()
    };
    assert!(doubts(&"x".repeat(257), "").contains("--column"));
    assert!(doubts("%", "").contains("--column"));
    assert_eq!(doubts(&"x".repeat(256), ""), "");
    assert_eq!(
        doubts(&"x".repeat(257), "columns.'xx*'.predicate = 'x'"),
        ""
    );
}
