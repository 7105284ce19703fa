//! Tables in the layouts of statistical offices, imported into a real node with one command each.

use crate::support::folder::NodeFolder;
use serde_json::{Value, json};

/// Returns all candidate values of `question` that are valid at `time`.
fn values_at(node: &NodeFolder, question: &str, time: &str) -> Value {
    let page = node.json(&format!("query|{question}|--lens|none|--valid-at|{time}"));
    let claims = page["result"]["answers"][0]["candidates"].as_array();
    let values = claims.into_iter().flatten();
    values
        .map(|claim| claim["object"]["value"].clone())
        .collect()
}

const WORLD_BANK: &str = "\"Data Source\",\"World Development Indicators\",\n\n\
    Country Name,Country Code,Indicator Name,Indicator Code,1960,1969,1970,2019,2020,\n\
    Aruba,ABW,\"Population, total\",SP.POP.TOTL,54,58,59,106,..,\n\
    Chad,TCD,\"Population, total\",SP.POP.TOTL,,3500,3600,16126 e,16644,\n";

#[test]
fn each_year_of_a_table_answers_in_that_year_alone() {
    let import = NodeFolder::start();
    import.write("wb.csv", WORLD_BANK);
    let command = "import|wb.csv|--subject|c://{Country Name}|--predicate|population|--source|WB";
    let told = import.run(command);
    let cells = "20 cells: 8 claimed, 2 used as subject, source, time or the like, 6 kept as \
                 notes, 3 empty, 1 marked as missing (1 \"..\")";
    assert!(told.contains(cells), "{told}");
    assert!(told.contains("(1960 to 2020)"), "{told}");
    let check_years = || {
        for (time, values) in [
            ("1959", json!([])),
            ("1960", json!([54])),
            ("1965", json!([])),
            ("1969-12-31", json!([58])),
            ("1970", json!([59])),
            ("1970-01-01T00:00:00Z", json!([59])),
            ("2019-Q4", json!([106])),
            ("2020", json!([])),
        ] {
            assert_eq!(
                values_at(&import, "c://Aruba|population", time),
                values,
                "{time}"
            );
        }
    };
    check_years();

    let records = || import.output("record|export").stdout.len();
    let before = records();
    let again = import.json(command);
    assert_eq!([&again["created"], &again["existing"]], [0, 8]);
    assert_eq!(again["cells"]["flags"], json!({"e": 1}));
    assert_eq!(records(), before);

    import.write("wb.csv", &WORLD_BANK.replace("16644", "16700"));
    assert_eq!(import.json(command)["replaced"], 1);
    assert_eq!(
        values_at(&import, "c://Chad|population", "2020"),
        json!([16700])
    );
    assert_eq!(
        values_at(&import, "c://Chad|population", "1969"),
        json!([3500])
    );
    check_years();
}

#[test]
fn a_saved_mapping_keeps_the_choice_of_rows_and_columns() {
    let import = NodeFolder::start();
    let world: String = (1900..2020)
        .map(|year| format!("1,World,World,{year},9,9\n"))
        .collect();
    let nations = format!(
        "Index,\"Region, or area *\",Type,Year,\"Total Population, 1 July (thousands)\",Age\n\
         {world}2,Chad,Country/Area,2019,16 126.866,15\n3,Chad,Country/Area,2020,-9,15\n"
    );
    import.write("un.csv", &nations);
    let flags = "--where|Type=Country/Area|--only|Total Population*|--missing|-9|\
                 --column|Total Population*=population|--scale|Total*=1000|--unit|people";
    let shown = import.run(&format!("import|un.csv|{flags}"));
    let shown = shown.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        shown.contains("un://Chad population 16126866 people 2019 un"),
        "{shown}"
    );

    let subject = "--subject|c://{Region, or area *}";
    let done = import.json(&format!(
        "import|un.csv|{flags}|{subject}|--save-mapping|un.toml"
    ));
    assert_eq!([&done["created"], &done["cells"]["filtered"]], [1, 720]);
    import.write(
        "un.csv",
        &format!("{nations}4,Chad,Country/Area,2021,17 179.7,15\n"),
    );
    let done = import.json("import|un.csv|--mapping|un.toml");
    assert_eq!([&done["created"], &done["existing"]], [1, 1]);
    assert_eq!(
        values_at(&import, "c://Chad|population", "2021"),
        json!([17_179_700])
    );
}

#[test]
fn a_text_among_numbers_is_named_and_can_be_taken_back() {
    let import = NodeFolder::start();
    let rows: String = (0..120).map(|row| format!("n{row},{row}\n")).collect();
    import.write("t.csv", &format!("name,size\n{rows}late,secret\n"));
    let told = import.run("import|t.csv|--yes");
    let named = "size: 1 text imported among 120 numbers, first in line 122: \"secret\"";
    assert!(told.contains(named), "{told}");
    import.run("import|--undo|t-1");
    let done = import.json("import|t.csv|--yes|--missing|secret");
    assert_eq!(done["cells"]["missing"], json!({"secret": 1}));
    assert_eq!(values_at(&import, "t://late|size", "any"), json!([]));
}

#[test]
fn the_evening_beats_the_morning_without_a_zone() {
    let import = NodeFolder::start();
    let rows = "a,late,2026-01-05T18:00:00\na,early,2026-01-05T09:00:00\n";
    import.write("t.csv", &format!("name,state,date\n{rows}"));
    import.run("import|t.csv|--yes");
    assert_eq!(values_at(&import, "t://a|state", "any"), json!(["late"]));
}

#[test]
fn a_line_of_claims_may_end_before_1970_and_takes_no_shaping() {
    let import = NodeFolder::start();
    let line = json!({
        "subject": "a", "predicate": "b", "object": {"type": "Number", "value": 1}, "source": "s",
        "valid_from": "1969-01-01", "valid_to": "1970-01-01",
    });
    import.write("c.ndjson", &line.to_string());
    assert_eq!(
        import.output("import|c.ndjson|--where|b=1").status.code(),
        Some(2)
    );
    import.run("import|c.ndjson");
    let years = ["1968", "1969", "1970"].map(|year| values_at(&import, "a|b", year));
    assert_eq!(years, [json!([]), json!([1]), json!([])]);
}
