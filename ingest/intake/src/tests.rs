//! Tests the claims that everyday files yield without any options.

use crate::{Mapping, RowMapper, Table, TableError, TableLayout};
use serde_json::Value;
use std::io::Cursor;

fn read(file: impl std::io::Read + 'static) -> Result<Table, TableError> {
    crate::read(file, &TableLayout::default())
}

/// Maps a file with the guessed mapping. Returns a line per claim: subject, predicate, value,
/// source.
fn claims(file: &str, bytes: impl Into<Vec<u8>>) -> Vec<String> {
    let table = read(Cursor::new(bytes.into())).unwrap();
    let mapping = guess(&table, file);
    claim_lines(&mapping, table)
}

/// Runs every guessing step, without corrections from a user.
fn guess(table: &Table, file: &str) -> Mapping {
    let mut mapping = Mapping::guess(table, file);
    mapping.guess_period(table);
    mapping.guess_measure(table, file);
    mapping.name_columns(table);
    mapping.read_conventions(table);
    mapping
}

fn mapper(table: &Table) -> RowMapper {
    RowMapper::new(&guess(table, "t"), table, |unit| unit == "kg").unwrap()
}

fn claim_lines(mapping: &Mapping, table: Table) -> Vec<String> {
    let mut mapper = RowMapper::new(mapping, &table, |unit| unit == "kg").unwrap();
    let rows = table.rows().map(|row| mapper.claims(&row.unwrap()));
    let text = |claim: &Value, name: &str| match claim[name].as_str() {
        Some(text) => text.to_owned(),
        None if claim[name].is_null() => String::new(),
        None => claim[name]["value"].to_string(),
    };
    rows.flat_map(|claims| match claims {
        Ok(claims) => claims
            .iter()
            .map(|claim| {
                let parts = ["subject", "predicate", "object", "source", "published"];
                parts
                    .map(|part| text(claim, part))
                    .join(" ")
                    .trim_end()
                    .to_owned()
            })
            .collect(),
        Err(refusal) => {
            let why = refusal.found.as_deref().unwrap_or(refusal.expected);
            vec![format!("{}: {why}", refusal.field)]
        }
    })
    .collect()
}

#[test]
fn a_table_with_a_row_for_each_claim_is_known_by_its_columns() {
    let file = "entity\tproperty\tvalue\tsource\tdate\n\
        drug://goserelin\tindication\tProstate cancer\tHandbook\t2024-05-01\n\
        drug://goserelin\tdose\t3.6\tHandbook\t22.12.2026\n\
        drug://goserelin\tnote\t\tHandbook\t\n";
    assert_eq!(
        claims("long", file),
        [
            "drug://goserelin indication \"Prostate cancer\" Handbook 2024-05-01",
            "drug://goserelin dose 3.6 Handbook 2026-12-22",
        ]
    );
}

#[test]
fn a_wide_table_has_titles_units_and_commas_in_its_numbers() {
    let file = "Drug doses as of March 2026;;;\n\
        Name;Max dose (mg);Approved;Class\n\
        Semaglutide;2,4;04.06.2021;GLP-1\n\
        Tirzepatide;15;08.11.2023;GLP-1/GIP\n\
        Liraglutide;3,0;-;GLP-1\n";
    let expected = [
        "wide://Semaglutide max_dose 2.4 wide",
        "wide://Semaglutide approved \"2021-06-04\" wide",
        "wide://Semaglutide class \"GLP-1\" wide",
        "wide://Tirzepatide max_dose 15 wide",
        "wide://Tirzepatide approved \"2023-11-08\" wide",
        "wide://Tirzepatide class \"GLP-1/GIP\" wide",
        "wide://Liraglutide max_dose 3 wide",
        "wide://Liraglutide class \"GLP-1\" wide",
    ];
    assert_eq!(claims("wide", file), expected);
    let utf_16: Vec<u8> = [0xfeff]
        .into_iter()
        .chain(file.encode_utf16())
        .flat_map(u16::to_le_bytes)
        .collect();
    assert_eq!(claims("wide", utf_16), expected);
}

#[test]
fn text_is_read_whatever_program_saved_it_and_never_wrongly() {
    let windows = b"name,note\nTom\xe9,caf\xe9\n".to_vec();
    assert_eq!(claims("t", windows), ["t://Tom\u{e9} note \"caf\u{e9}\" t"]);
    let marked = "\u{feff}name,note\nTom\u{e9},\"two\nlines, quoted\"\n";
    assert_eq!(
        claims("t", marked),
        ["t://Tom\u{e9} note \"two\\nlines, quoted\" t"]
    );
    let mixed = [
        &"name,note\nTom\u{e9},a\n".repeat(10).into_bytes()[..],
        b"x,\xe9\n",
    ]
    .concat();
    assert!(matches!(
        read(Cursor::new(mixed)),
        Err(TableError::Unreadable(_))
    ));
}

#[test]
fn tables_in_markdown_and_records_in_json_are_found() {
    let markdown = "# Libraries\n\n| Library | Allowed | Since |\n|---|---|---|\n\
        | `md5` | no |  |\n| `a\\|b` | yes | 2023-05-01 |\n\nThat is all.\n";
    assert_eq!(
        claims("table", markdown),
        [
            "table://md5 allowed \"no\" table",
            "table://a|b allowed \"yes\" table",
            "table://a|b since \"2023-05-01\" table"
        ]
    );
    let nested = concat!(
        r#"{"meta":{"total":1},"results":[{"id":"7","openfda":{"route":["ORAL","NASAL"]},"#,
        r#""old":null}]}"#,
    );
    let routes = [
        "label://7 openfda.route \"ORAL\" label",
        "label://7 openfda.route \"NASAL\" label",
    ];
    assert_eq!(claims("label", nested), routes);
    let lines = "{\"name\":\"a\",\"size\":1}\n\n{\"name\":\"b\",\"colour\":\"red\"}\n";
    assert_eq!(
        claims("l", lines),
        ["l://a size 1 l", "l://b colour \"red\" l"]
    );
}

#[test]
fn claims_in_a_document_stay_as_they_are() {
    let claim = concat!(
        r#"{"subject":"s","predicate":"p","object":{"type":"Reference","value":"t"},"source":"x","#,
        r#""confidence":1}"#,
    );
    let table = read(Cursor::new(format!("[{claim}]"))).unwrap();
    assert!(table.has_claims());
    let expected: Value = serde_json::from_str(claim).unwrap();
    assert_eq!(mapper(&table).claims(&table.first[0]), Ok(vec![expected]));
}

#[test]
fn the_memory_of_agents_is_taken_as_its_server_keeps_it() {
    let memory = concat!(
        r#"{"type":"entity","name":"Checkout","entityType":"service","#,
        r#""observations":["Runs on port 8443"]}"#,
        "\n",
        r#"{"type":"relation","from":"Checkout","to":"Rules","relationType":"governed_by"}"#,
    );
    assert_eq!(
        claims("memory", memory),
        [
            "memory://Checkout type \"service\" memory",
            "memory://Checkout observation \"Runs on port 8443\" memory",
            "memory://Checkout governed_by \"Rules\" memory",
        ]
    );
}

#[test]
fn a_mapping_corrects_the_guess_and_is_kept_as_text() {
    let file = "Drug,Class,Seen,Note\nA,x/y,3/4/2026,n\n,x,,\n";
    let table = || read(Cursor::new(file)).unwrap();
    let text = "subject = \"drug://{Drug}\"\nsource = \"WHO\"\n\
        date = \"{Seen}\"\nconfidence = 0.9\n\
        [columns.Class]\npredicate = \"kind\"\nseparator = \"/\"\n[columns.Note]\nskip = true\n";
    let mut mapping = Mapping::from_toml(text).unwrap();
    assert_eq!(
        Mapping::from_toml(&mapping.to_toml()).as_ref(),
        Ok(&mapping)
    );
    let ambiguous = "{Seen}: \"3/4/2026\", which may be 2026-04-03 or 2026-03-04";
    let unnamed = "drug://{Drug}: a non-empty cell (--subject names another column)";
    assert_eq!(claim_lines(&mapping, table()), [ambiguous, unnamed]);
    mapping.date_order = Some(crate::DateOrder::Dmy);
    assert_eq!(
        claim_lines(&mapping, table()),
        [
            "drug://A kind \"x\" WHO 2026-04-03",
            "drug://A kind \"y\" WHO 2026-04-03",
            unnamed
        ]
    );
}

#[test]
fn numbers_mean_what_was_typed() {
    let value = |text: &str, comma: bool| {
        let style = crate::value::CellStyle {
            decimal_comma: Some(comma),
            order: None,
            is_name: true,
        };
        crate::value::typed(text, style).unwrap().to_string()
    };
    for (text, comma, expected) in [
        ("263", false, "263"),
        ("-0.5", false, "-0.5"),
        ("1,234,567", false, "1234567"),
        ("1,234", false, "1234"),
        ("12,34", false, "\"12,34\""),
        ("1.10", false, "\"1.10\""),
        ("007", false, "\"007\""),
        ("1.234,50", true, "1234.5"),
        ("3,0", true, "3"),
        ("12345678901234567890", false, "\"12345678901234567890\""),
        ("true", false, "true"),
        ("5 mg", false, "\"5 mg\""),
    ] {
        assert_eq!(value(text, comma), expected, "{text}");
    }
}

#[test]
fn a_file_that_is_no_table_is_reported() {
    let empty = read(Cursor::new(b"  \n")).unwrap_err();
    assert!(matches!(empty, TableError::Empty));
    let prose = read(Cursor::new(b"just some words\nand more\n")).unwrap_err();
    assert!(prose.to_string().contains("no table was found"), "{prose}");
    let broken = read(Cursor::new(b"PK\x03\x04nothing")).unwrap_err();
    assert!(matches!(broken, TableError::Malformed(_)), "{broken}");
}

proptest::proptest! {
    #[test]
    fn no_input_makes_the_reader_panic(
        begin in proptest::sample::select(vec![
            "", "{", "[", "|a|b|\n|-|-|\n", "a;b\n", "PK\u{3}\u{4}", "\u{feff}",
        ]),
        rest in proptest::collection::vec(
            proptest::prelude::prop_oneof![
                3 => proptest::sample::select(b"\",;|{}[]:-0 1,a\n".to_vec()),
                1 => proptest::prelude::any::<u8>(),
            ],
            0..200,
        ),
    ) {
        let bytes = [begin.as_bytes(), &rest].concat();
        if let Ok(table) = read(Cursor::new(bytes)) {
            let mapping = guess(&table, "x");
            let kept = Mapping::from_toml(&mapping.to_toml());
            proptest::prop_assert_eq!(kept.as_ref(), Ok(&mapping));
            let mut mapper = RowMapper::new(&mapping, &table, |unit| unit == "kg").unwrap();
            for row in table.rows().map_while(Result::ok) {
                mapper.claims(&row).ok();
            }
        }
    }
}

#[test]
fn statements_of_rdf_are_claims() {
    let triples = "<http://x.org/drug/a> <http://www.w3.org/2000/01/rdf-schema#label> \"a\"@en .\n\
        # a comment\n\
        <http://x.org/drug/a> <http://x.org/vocab/maxDose> \
        \"2.4\"^^<http://www.w3.org/2001/XMLSchema#decimal> .\n\
        <http://x.org/drug/a> <http://x.org/vocab/like> <http://x.org/drug/b> <http://x.org/g> .\n";
    let expected = [
        "http://x.org/drug/a rdfs:label \"a\" triples",
        "http://x.org/drug/a http://x.org/vocab/maxDose 2.4 triples",
        "http://x.org/drug/a http://x.org/vocab/like \"http://x.org/drug/b\" http://x.org/g",
    ];
    assert_eq!(claims("triples", triples), expected);

    let turtle = "@prefix v: <http://x.org/vocab/> .\n\
        <http://x.org/drug/a> v:maxDose 2.4 ; v:approved true ; v:route [ v:name \"oral\" ] .\n";
    let found = claims("drugs", turtle);
    assert_eq!(claims("drugs", turtle), found, "the same each time");
    assert_eq!(found.len(), 4, "{found:?}");
    assert!(
        found.contains(&"http://x.org/drug/a http://x.org/vocab/maxDose 2.4 drugs".to_owned()),
        "{found:?}"
    );
    assert!(
        found.contains(&"http://x.org/drug/a http://x.org/vocab/approved true drugs".to_owned()),
        "{found:?}"
    );
    let route = found.iter().find(|line| line.contains("/route ")).unwrap();
    let node = route.split('"').nth(1).unwrap();
    assert!(
        found.contains(&format!("{node} http://x.org/vocab/name \"oral\" drugs")),
        "{found:?}"
    );
}

#[test]
fn assertions_of_a_nanopublication_rest_on_its_provenance() {
    let file = "@prefix : <http://x.org/np1#> .\n\
        @prefix np: <http://www.nanopub.org/nschema#> .\n\
        @prefix prov: <http://www.w3.org/ns/prov#> .\n\
        @prefix dcterms: <http://purl.org/dc/terms/> .\n\
        @prefix xsd: <http://www.w3.org/2001/XMLSchema#> .\n\
        :head { : a np:Nanopublication ; np:hasAssertion :assertion ;\n\
            np:hasProvenance :provenance ; np:hasPublicationInfo :pubinfo . }\n\
        :assertion { <http://x.org/malaria> <http://x.org/spreadBy> <http://x.org/mosquito> . }\n\
        :provenance { :assertion prov:wasDerivedFrom <http://doi.org/10.1/x> . }\n\
        :pubinfo { : dcterms:created \"2026-05-01T00:00:00Z\"^^xsd:dateTime . }\n";
    let expected = "http://x.org/malaria http://x.org/spreadBy \"http://x.org/mosquito\" \
        http://doi.org/10.1/x 2026-05-01T00:00:00Z";
    assert_eq!(claims("np", file), [expected]);
}

#[test]
fn wikidata_comes_as_entities_and_as_quick_statements() {
    let bolivia = "http://www.wikidata.org/entity/Q750";
    let quick = "Q750\tP36\tQ1491\tS248\tQ5375741\n\
        Q750\tP1082\t11353142\tP585\t+2018-01-01T00:00:00Z/11\n\
        Q750\tP571\t+1825-08-06T00:00:00Z/11\n\
        Q750\tLen\t\"Bolivia\"\n";
    let expected = [
        format!(
            "{bolivia} P36 \"http://www.wikidata.org/entity/Q1491\" \
             http://www.wikidata.org/entity/Q5375741"
        ),
        format!("{bolivia} P1082 11353142.0 Wikidata"),
        format!("{bolivia} P571 \"1825-08-06\" Wikidata"),
        format!("{bolivia} label \"Bolivia\" Wikidata"),
    ];
    assert_eq!(claims("quick", quick), expected);
    assert_eq!(claims("t", "Q1|P1|1\nCREATE\n")[1], "row: CREATE");

    let entity = concat!(
        r#"{"entities": {"Q750": {"type": "item", "id": "Q750","#,
        "\n        ",
        r#""labels": {"en": {"language": "en", "value": "Bolivia"}},"#,
        "\n        ",
        r#""claims": {"P1082": [{"rank": "normal", "mainsnak": {"snaktype": "value", "datavalue":"#,
        "\n            ",
        r#"{"type": "quantity", "value": {"amount": "+11353142", "unit": "1"}}},"#,
        "\n            ",
        r#""references": [{"snaks": {"P854": [{"#,
        r#""datavalue": {"type": "string", "value": "http://x.org"}}]}}]},"#,
        "\n            ",
        r#"{"rank": "normal", "mainsnak": {"snaktype": "somevalue"}}]}}}}"#,
    );
    let expected = [
        format!("{bolivia} label \"Bolivia\" Wikidata"),
        format!("{bolivia} P1082 11353142.0 http://x.org"),
    ];
    assert_eq!(claims("entity", entity), expected);
}

#[test]
fn a_parquet_file_is_a_table() {
    // Written by pyarrow: two columns, `name` and `dose`, and one row without a dose.
    let file = include_bytes!("../samples/doses.parquet");
    let expected = ["doses://a dose 2.4 doses", "doses://b dose 3.0 doses"];
    assert_eq!(claims("doses", &file[..]), expected);
}

#[test]
fn numbers_as_programs_write_them_are_numbers_and_versions_are_none() {
    let file = "name,boils,pressure,version,phone\nx,408.0,1.2e+06,1.10,0301\n\
        y,0.30000000000000004,1e-05,2.0,+49301\n";
    let expected = [
        "t://x boils 408 t",
        "t://x pressure 1200000 t",
        "t://x version \"1.10\" t",
        "t://x phone \"0301\" t",
        "t://y boils 0.30000000000000004 t",
        "t://y pressure 0.00001 t",
        "t://y version \"2.0\" t",
        "t://y phone \"+49301\" t",
    ];
    assert_eq!(claims("t", file), expected);
}

#[test]
fn json_is_read_out_of_the_marks_that_models_put_around_it() {
    let json = "[{\"name\": \"Ada\", \"age\": 36}]";
    let plain = claims("people", json);
    assert_eq!(plain, ["people://Ada age 36 people"]);
    for around in [
        format!("```json\n{json}\n```\n"),
        format!("// as of today\n{json}\n"),
        format!("# people\n\n{json}"),
    ] {
        assert_eq!(claims("people", around.clone()), plain, "{around}");
    }
    let table = claims("people", "# people\nname,age\nAda,36\n");
    assert_eq!(table, plain, "a comment above a table");
}

#[test]
fn numbers_are_known_in_any_writing_and_no_number_is_nothing() {
    let cell = |text: &str| claims("a", format!("name;height\nx;{text}\ny;1,5\n"));
    for (text, height) in [
        ("2\u{a0}550,5", "2550.5"),
        ("2 550,5", "2550.5"),
        ("2'550", "2550"),
        ("1'234.567", "1234.567"),
        ("２５", "25"),
    ] {
        assert_eq!(cell(text)[0], format!("a://x height {height} a"), "{text}");
    }
    for nothing in ["n/a", "#DIV/0!", "NaN", "-"] {
        assert_eq!(cell(nothing), ["a://y height 1.5 a"], "{nothing}");
    }
    let readme = "# Trees\n\n[![CI](ci.svg)](ci)\n\n| name | height |\n|---|---|\n| x | 2 |\n";
    assert_eq!(claims("a", readme), ["a://x height 2 a"]);
    let codes = claims("codes", "name,note\nNamibia,NA\nnumber,555 123\n");
    assert_eq!(
        codes,
        [
            "codes://Namibia note \"NA\" codes",
            "codes://number note \"555 123\" codes"
        ]
    );
}

#[test]
fn workbooks_that_were_written_as_a_stream_are_tables() {
    let xlsx = include_bytes!("../samples/doses.xlsx");
    let ods = include_bytes!("../samples/doses.ods");
    for file in [&xlsx[..], ods] {
        assert_eq!(
            claims("t", file),
            ["t://a dose 2.4 t", "t://a approved \"2021-06-04\" t"]
        );
        let table = read(file).unwrap();
        let said = mapper(&table).claims(&table.first[0]).unwrap();
        assert_eq!(said[0]["meta"]["unit"], "mg");
    }
}

#[test]
fn times_in_parquet_are_times_in_every_unit() {
    let file = include_bytes!("../samples/times.parquet");
    let expected = [
        "t://a approved \"2021-06-04\" t",
        "t://a seen \"2021-06-04T09:30:00Z\" t",
    ];
    assert_eq!(claims("t", &file[..]), expected);
}

#[test]
fn no_row_is_taken_for_the_names_of_the_columns() {
    let both = ["t://a age 1 t", "t://b age 2 t"];
    for file in [
        ",name,age\n0,a,1\n1,b,2\n",
        "Ages\n\nname,age\na,1\nb,2\n\nAs of May\n",
        "name,age\na,1\nname,age\nb,2\n",
        "name,age\na,1\nb,2\nSource: WHO, 2024",
    ] {
        assert_eq!(claims("t", file), both, "{file}");
    }
    let slipped = claims("t", "name,age\na,1\nDoe, Jo,3\nb,2\n");
    assert_eq!(slipped, [both[0], "row: \"3\"", both[1]]);
    let layout = TableLayout {
        header: Some(2),
        separator: Some(b':'),
        ..TableLayout::default()
    };
    let table = crate::read(&b"by:Ann\nname:age\na:1\nb:2\n"[..], &layout).unwrap();
    assert_eq!(claim_lines(&guess(&table, "t"), table), both);
}

#[test]
fn a_cell_with_two_readings_is_refused_unless_the_table_shows_which() {
    for (file, first) in [
        (
            "name;v\na;1,250\n",
            "v: \"1,250\", which may be 1250 or 1.25",
        ),
        ("name;v\na;1,250\nb;0,5\n", "t://a v 1.25 t"),
        ("name;v\na;1,250\nb;0.5\n", "t://a v 1250 t"),
        ("name,v\na,3.142\n", "t://a v 3.142 t"),
        (
            "name,v\na,\"1,250\"\n",
            "v: \"1,250\", which may be 1250 or 1.25",
        ),
        (
            "name;Conversion\na;1,250\nb;2,4\n",
            "t://a conversion 1.25 t",
        ),
        ("name,appVersion\na,1.10\n", "t://a appversion \"1.10\" t"),
        (
            "name,Release date\na,3/4/2026\n",
            "Release date: \"3/4/2026\", which may be 2026-04-03 or 2026-03-04",
        ),
        ("name,v\na,\"1,234.50\"\n", "t://a v 1234.5 t"),
        (
            "name,v,notes\na,3.142,\"1,2\"\n",
            "v: \"3.142\", which may be 3.142 or 3142",
        ),
        (
            "name,v\na,3/4/2026\n",
            "v: \"3/4/2026\", which may be 2026-04-03 or 2026-03-04",
        ),
        (
            "name,v\na,3/4/2026\nb,13/4/2026\n",
            "t://a v \"2026-04-03\" t",
        ),
    ] {
        assert_eq!(claims("t", file)[0], first, "{file}");
    }
}

#[test]
fn columns_that_differ_in_unit_are_two_properties() {
    let file = "name,Mass (kg),Mass (lb)\na,1,2\n";
    let expected = ["t://a mass_kg 1 t", "t://a mass_lb 2 t"];
    assert_eq!(claims("t", file), expected);
    let prices = ["t://a Price ($) 1 t", "t://a Price (€) 2 t"];
    assert_eq!(claims("t", "name,Price ($),Price (€)\na,1,2\n"), prices);
}

#[test]
fn long_numbers_keep_all_their_digits() {
    let year = claims("t", "Q1\tP580\t-13798000000-00-00T00:00:00Z/3\n");
    assert!(year[0].contains("\"-13798000000\""), "{year:?}");
    let turtle = claims("t", "<a:b> <a:id> 9007199254740993 . <a:b> <a:id> true .\n");
    assert_eq!(
        turtle,
        ["a:b a:id \"9007199254740993\" t", "a:b a:id true t"]
    );
}

#[test]
fn input_that_is_too_deep_or_too_large_is_refused() {
    let deep = read(Cursor::new("[".repeat(200))).unwrap_err();
    assert!(deep.to_string().contains("recursion limit"), "{deep}");
    let endless = std::io::Read::chain(&b"PK\x03\x04"[..], std::io::repeat(0));
    assert!(matches!(read(endless), Err(TableError::TooLarge(_))));
    for begin in ["a,b\n1,2\n3,", "{\"a\":1}\n{\"a\":2}\n"] {
        let endless = std::io::Read::chain(begin.as_bytes(), std::io::repeat(b'x'));
        assert!(
            matches!(read(endless), Err(TableError::LongLine(3))),
            "{begin}"
        );
    }
}

#[test]
fn a_decimal_mark_may_come_after_many_whole_numbers() {
    let whole: String = (0..200).map(|number| format!("n{number}\t1\n")).collect();
    let said = claims("t", format!("name\tv\n{whole}a\t2,4\nb\t1,250\n"));
    assert_eq!(
        said[200..],
        ["t://a v 2.4 t", "v: \"1,250\", which may be 1250 or 1.25"]
    );
}

#[test]
fn other_columns_of_a_long_table_are_notes() {
    let table = read(&b"subject,property,value,Unit,source\na,dose,5,mg,WHO\n"[..]).unwrap();
    let said = mapper(&table).claims(&table.first[0]).unwrap();
    assert_eq!(said[0]["meta"], serde_json::json!({"unit": "mg"}));
}

#[test]
fn a_document_tells_which_of_its_parts_is_read() {
    let file = br#"{"name":"Ada","age":36,"pets":[{"name":"Rex","age":3}]}"#;
    let part = |records: Option<&str>| {
        let layout = TableLayout {
            sheet: records.map(str::to_owned),
            ..TableLayout::default()
        };
        let table = crate::read(&file[..], &layout).map_err(|error| error.to_string())?;
        let left_out = table.left_out.concat();
        Ok::<_, String>((claim_lines(&guess(&table, "t"), table).remove(0), left_out))
    };
    let (first, left_out) = part(None).unwrap();
    assert_eq!(first, "t://Rex age 3 t");
    assert!(
        left_out.contains("`pets`") && left_out.contains("age"),
        "{left_out}"
    );
    assert_eq!(part(Some("pets")), Ok((first, String::new())));
    assert_eq!(part(Some(".")).unwrap().0, "t://Ada age 36 t");
    assert!(part(Some("cats")).unwrap_err().ends_with("only pets"));
}

#[test]
fn cells_of_markdown_stay_as_they_are_written() {
    let file = "|note|name|size|\n|-|-|-|\n||**a**|5*10|\n";
    assert_eq!(claims("t", file), ["t://a size \"5*10\" t"]);
}

#[test]
fn a_quotation_that_is_not_closed_swallows_no_rows() {
    let open = read(&b"name,note\na,\"5 inch\nb,2\nc,3\n"[..]).unwrap_err();
    assert_eq!(open.to_string(), "line 2: a quotation mark is not closed");
}

#[test]
fn a_broken_line_is_refused_and_the_others_are_read() {
    let said = claims(
        "t",
        "{\"name\":\"a\",\"v\":1}\n{\"name\":\n{\"name\":\"b\",\"v\":2}\n",
    );
    let broken = "row: this line: unexpected end of input, at column 8";
    assert_eq!(said, ["t://a v 1 t", broken, "t://b v 2 t"]);
    let triples = "<a:b> <a:c> \"x\" .\n".repeat(4_000);
    let said = claims("t", format!("{triples}<a:b> no\n<a:b> <a:c> \"y\" .\n"));
    assert!(said[4_000].starts_with("row: "), "{}", said[4_000]);
    assert_eq!(said[4_001..], ["a:b a:c \"y\" t"]);
}

#[test]
fn a_format_is_not_mistaken_by_its_beginning() {
    assert_eq!(
        claims("t", "Base price,Name\n1,a\n"),
        ["t://a base_price 1 t"]
    );
    let spaces = " ".repeat(100_000);
    let lines = format!("{{\"name\":\"a\",{spaces}\"v\":1}}\n{{\"name\":\"b\",\"v\":2}}\n");
    assert_eq!(claims("t", lines), ["t://a v 1 t", "t://b v 2 t"]);
}

#[test]
fn notes_between_the_rows_are_left_out_and_reported() {
    let rows: String = (0..150).map(|row| format!("n{row},{row}\n")).collect();
    let file = format!(
        "name,age\nNote: in years\n{rows}{}",
        "Source: WHO\n".repeat(9)
    );
    let table = read(Cursor::new(file)).unwrap();
    assert_eq!(
        table.left_out,
        ["line 2 is a note, and is left out: Note: in years"]
    );
    let mut mapper = mapper(&table);
    let rows: Vec<_> = table.rows().map(Result::unwrap).collect();
    let notes: Vec<_> = rows
        .iter()
        .filter_map(|row| row.left_out.as_deref())
        .collect();
    assert_eq!(notes.len(), 5);
    assert_eq!(notes[0], "line 153 is a note, and is left out: Source: WHO");
    assert_eq!(
        notes[4],
        "line 157 is a note, too; further notes are left out silently"
    );
    let claims = rows.iter().flat_map(|row| mapper.claims(row).unwrap());
    assert_eq!(claims.count(), 150);
}

#[test]
fn names_of_columns_alone_are_told_from_an_empty_file() {
    let refused = read(Cursor::new("name,age\n")).unwrap_err();
    assert_eq!(
        refused.to_string(),
        "line 1 names the columns, and no row follows"
    );
}

#[test]
fn the_column_of_the_subject_is_no_property_beside_one_of_the_same_name() {
    let table = read(Cursor::new("Name (en),Name (de)\nMunich,München\n")).unwrap();
    assert_eq!(
        claim_lines(&guess(&table, "t"), table),
        ["t://Munich name \"München\" t"]
    );
}

#[test]
fn a_broken_first_line_of_json_lines_costs_no_other() {
    let said = claims(
        "t",
        "{\"name\":\"a\",\"size\":NaN}\n{\"name\":\"b\",\"size\":2}\n",
    );
    assert!(said[0].contains("JSON has no NaN"), "{said:?}");
    assert_eq!(said[1..], ["t://b size 2 t"]);
}

#[test]
fn a_point_before_three_digits_is_a_decimal_mark_only_between_commas() {
    assert_eq!(claims("t", "name,count\na,12.000\n"), ["t://a count 12 t"]);
    assert_eq!(
        claims("t", "name\tcount\na\t12.000\nb\t\u{2212}3\n"),
        [
            "count: \"12.000\", which may be 12 or 12000",
            "t://b count -3 t"
        ]
    );
}

#[test]
fn a_row_that_fills_all_columns_is_no_note() {
    let said = claims(
        "t",
        "Title,Year,Rating\nAlien,1979,\nSource: Code,2011,7\nSource: IMDb,2024\n",
    );
    assert_eq!(
        said,
        [
            "t://Alien year 1979 t",
            "t://Source: Code year 2011 t",
            "t://Source: Code rating 7 t"
        ]
    );
}

#[test]
fn a_markdown_table_copied_from_a_terminal_keeps_its_names() {
    let file = "\x1b[1;32m| name | size |\x1b[0m\n|---|---|\n| a | \x1b[31m5\x1b[0m |\n";
    assert_eq!(claims("t", file), ["t://a size 5 t"]);
}

#[test]
fn a_row_has_the_number_of_its_first_line() {
    for end in ["\n", "\r\n", "\r"] {
        let lines = ["", "Name,Note", "a,1", "", "", "b,\"two", "lines\"", "c,3"];
        let table = read(Cursor::new(lines.join(end))).unwrap();
        let places: Vec<_> = table.rows().map(|row| row.unwrap().place).collect();
        assert_eq!(places, [3, 6, 8], "{end:?}");
    }
}

#[test]
fn a_text_of_a_file_with_types_stays_a_text() {
    let table = read(Cursor::new("Name,Size\na,3.0\n")).unwrap();
    let value = |is_typed| {
        let row = crate::Row {
            is_typed,
            ..table.first[0].clone()
        };
        mapper(&table).claims(&row).unwrap()[0]["object"]["value"].clone()
    };
    assert_eq!(value(false), 3);
    assert_eq!(value(true), "3.0");
}
