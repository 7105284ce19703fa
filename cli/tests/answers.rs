//! Answers in ordinary use: people import and assert claims from the command line, then query them.

use crate::support::{NodeServer, without_load_notices};
use serde_json::Value;
use std::fs;
use std::process::{Command, Stdio};
use tempfile::TempDir;

/// A user with their own node and key folder.
struct Person {
    folder: TempDir,
    node: NodeServer,
}

impl Person {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let node = NodeServer::start(&folder.path().join("node"), &[]);
        Self { folder, node }
    }

    /// Runs a command and returns its output, even if it fails.
    fn run(&self, arguments: &[&str]) -> String {
        self.run_as("keys", arguments)
    }

    fn run_as(&self, keys: &str, arguments: &[&str]) -> String {
        let output = Command::new(env!("CARGO_BIN_EXE_stemedb"))
            .args(arguments)
            .args(["--url", &self.node.url, "--key-dir"])
            .arg(self.folder.path().join(keys))
            .stdin(Stdio::null())
            .output()
            .map(without_load_notices)
            .unwrap();
        let said = [output.stdout, output.stderr].concat();
        String::from_utf8(said).unwrap()
    }

    fn json(&self, arguments: &[&str]) -> Value {
        let printed = self.run(&[arguments, &["--json"]].concat());
        let read = serde_json::from_str(printed.lines().last().unwrap_or_default());
        read.unwrap_or_else(|error| panic!("{arguments:?}: {error}: {printed}"))
    }

    /// Imports claims written as `subject|predicate|JSON value|source|extra fields`.
    fn import(&self, claims: &[&str], more: &[&str]) -> Value {
        let file = self.file("claims.ndjson", &lines(claims));
        self.json(&[&["import", &file], more].concat())
    }

    fn file(&self, name: &str, content: &str) -> String {
        let path = self.folder.path().join(name);
        fs::write(&path, content).unwrap();
        path.to_str().unwrap().to_owned()
    }

    /// Returns the winning value and the values listed `beside` it, sorted as text.
    fn answer(&self, subject: &str, predicate: &str) -> Vec<String> {
        let answer = self.json(&["query", subject, predicate]);
        let answer = &answer["result"]["answers"][0];
        let beside = answer["beside"].as_array().into_iter().flatten();
        let claims = std::iter::once(&answer["winner"]).chain(beside);
        let mut values: Vec<_> = claims
            .filter(|claim| !claim.is_null())
            .map(|claim| claim["object"]["value"].to_string())
            .collect();
        values.sort();
        values
    }
}

fn lines(claims: &[&str]) -> String {
    let line = |claim: &&str| {
        let parts: Vec<_> = claim.split('|').collect();
        let [subject, predicate, value, source] = parts[..4] else {
            unreachable!("four parts: {claim}")
        };
        let kind = match value.as_bytes()[0] {
            b'"' => "Text",
            _ => "Number",
        };
        let more: String = parts[4..].iter().map(|more| format!(",{more}")).collect();
        format!(
            concat!(
                r#"{{"subject":"{subject}","predicate":"{predicate}","#,
                r#""object":{{"type":"{kind}","value":{value}}},"source":"{source}"{more}}}"#,
            ),
            subject = subject,
            predicate = predicate,
            kind = kind,
            value = value,
            source = source,
            more = more
        ) + "\n"
    };
    claims.iter().map(line).collect()
}

const DATED: &str = "[Office]\nsource_class = 'regulatory'\ntimestamp = 2026-01-15T00:00:00Z\n";

/// These cases have distinct subjects and sources, so they share a node.
#[test]
fn imported_claims_give_the_expected_answers() {
    let person = Person::new();
    a_corrected_table_counts_though_it_has_the_same_date(&person);
    several_values_of_a_source_stand_side_by_side(&person);
    the_subject_of_a_claim_says_nothing_about_its_source(&person);
    a_claim_counts_while_it_holds(&person);
    a_name_is_one_whether_its_letters_are_composed_or_not(&person);
}

fn several_values_of_a_source_stand_side_by_side(person: &Person) {
    let uses = [
        "drug://g|use|\"a\"|Handbook",
        "drug://g|use|\"b\"|Handbook",
        "drug://g|use|\"c\"|Handbook",
    ];
    person.import(&uses, &[]);
    assert_eq!(
        person.answer("drug://g", "use"),
        ["\"a\"", "\"b\"", "\"c\""]
    );
    let contested = person.json(&["skeptic", "drug://g", "use"]);
    assert!(contested.to_string().contains("unanimous"), "{contested}");
}

#[test]
fn an_author_can_replace_and_retract_her_claim() {
    let person = Person::new();
    person.run(&["keygen"]);
    person.run(&[
        "assert",
        "plan://x",
        "deadline",
        "2027-01-15",
        "--confidence",
        "0.9",
    ]);
    let said = person.run(&[
        "assert",
        "plan://x",
        "deadline",
        "2027-02-01",
        "--confidence",
        "0.8",
    ]);
    assert!(said.contains("it replaces your “2027-01-15”"), "{said}");
    assert_eq!(person.answer("plan://x", "deadline"), ["\"2027-02-01\""]);
    let said = person.run(&["retract", "plan://x", "deadline", "2027-02-01"]);
    assert!(said.contains("1 of your claims retracted"), "{said}");
    assert_eq!(
        person.answer("plan://x", "deadline"),
        ["\"2027-01-15\""],
        "it counts again"
    );
    for (said, before) in [("2027-03-01", "2027-01-15"), ("2027-04-01", "2027-03-01")] {
        let output = person.run(&["assert", "plan://x", "deadline", said]);
        let last = format!("it replaces your “{before}”");
        assert!(output.contains(&last), "only what she said last: {output}");
    }
}

fn a_corrected_table_counts_though_it_has_the_same_date(person: &Person) {
    let sources = person.file("sources.toml", DATED);
    let with = ["--sources", sources.as_str()];
    let misprint = ["drug://d|dose|1005|Office"];
    let corrected = ["drug://d|dose|5|Office"];
    for (table, replaced, answer) in [
        (&misprint, 0, "1005"),
        (&corrected, 1, "5"),
        (&corrected, 0, "5"),
        (&misprint, 1, "1005"), // the source reverts its correction
        (&misprint, 0, "1005"),
        (&corrected, 1, "5"),
    ] {
        let imported = person.import(table, &with);
        assert_eq!(person.answer("drug://d", "dose"), [answer], "{imported}");
        assert_eq!(imported["replaced"], replaced, "{answer}: {imported}");
    }
    let less_sure = ["drug://d|dose|5|Office|\"confidence\":0.1"];
    person.import(&less_sure, &with);
    let answer = person.json(&["query", "drug://d", "dose"]);
    assert_eq!(answer["result"]["answers"][0]["winner"]["confidence"], 0.1);
}

#[test]
fn a_file_replaces_what_its_sources_said_on_its_questions_or_adds_to_it() {
    let person = Person::new();
    person.import(
        &["t://a|is|\"x\"|S", "t://a|is|\"y\"|S", "t://b|is|\"x\"|S"],
        &[],
    );
    person.import(&["t://a|is|\"x\"|other"], &[]);
    let table = ["t://a|is|\"y\"|S", "t://a|is|\"z\"|S"];
    let file = person.file("claims.ndjson", &lines(&table));
    let shown = person.run(&["import", &file, "--dry-run"]);
    assert!(
        shown.contains("t://a is: x would be replaced by y, z"),
        "{shown}"
    );
    assert!(shown.contains("1 would be replaced"), "{shown}");
    person.import(&table, &[]);
    let of_s = |subject| {
        let answer = person.json(&["query", subject, "is", "--lens", "none"]);
        let claims = answer["result"]["answers"][0]["candidates"]
            .as_array()
            .unwrap()
            .clone();
        let mut values: Vec<_> = claims
            .iter()
            .map(|claim| claim["object"]["value"].as_str().unwrap().to_owned())
            .collect();
        values.sort();
        values
    };
    assert_eq!(of_s("t://a"), ["x", "y", "z"], "the x is the other's");
    assert_eq!(of_s("t://b"), ["x"], "the file does not name it");
    person.import(&["t://a|is|\"w\"|S"], &["--add"]);
    assert_eq!(of_s("t://a"), ["w", "x", "y", "z"]);
}

#[test]
fn a_claim_is_known_again_by_what_it_says() {
    let person = Person::new();
    let line = lines(&["t://a|is|5|S"]);
    let saved_again = line
        .replace(':', ": ")
        .replace(": //", "://")
        .replace('5', "5.0");
    assert_ne!(line, saved_again);
    for (text, created) in [(line, 1), (saved_again, 0)] {
        let file = person.file("claims.ndjson", &text);
        assert_eq!(
            person.json(&["import", &file])["created"],
            created,
            "{text}"
        );
    }
}

#[test]
fn a_source_has_one_voice_across_spellings_and_importers() {
    let person = Person::new();
    let atlas = [
        "t://c|capital|\"A\"|Atlas",
        "t://c|capital|\"A\"|atlas",
        "t://c|capital|\"A\"|Atlas ",
    ];
    person.import(&atlas, &[]);
    let file = person.file("claims.ndjson", &lines(&atlas[..1]));
    person.run_as("colleague", &["import", &file]);
    person.import(
        &[
            "t://c|capital|\"B\"|Ministry",
            "t://c|capital|\"B\"|Embassy",
        ],
        &[],
    );
    let answer = person.json(&["query", "t://c", "capital", "--lens", "consensus"]);
    let winner = &answer["result"]["answers"][0]["winner"];
    assert_eq!(
        (&winner["object"]["value"], &winner["weight"]),
        (&"B".into(), &2.into())
    );
}

fn the_subject_of_a_claim_says_nothing_about_its_source(person: &Person) {
    let claims = [
        "trial://1|nausea|90|Anonymous",
        "trial://1|nausea|12|Physician|\"source_class\":\"expert\"",
    ];
    person.import(&claims, &[]);
    assert_eq!(person.answer("trial://1", "nausea"), ["12"]);
}

fn a_claim_counts_while_it_holds(person: &Person) {
    let claims = [
        "t://a|is|\"old\"|S|\"valid_to\":\"2020-01-01\",\"confidence\":0.9",
        "t://a|is|\"now\"|S|\"valid_from\":\"2020-01-01\"",
    ];
    person.import(&claims, &[]);
    assert_eq!(person.answer("t://a", "is"), ["\"now\""]);
    let before = person.json(&["query", "t://a", "is", "--valid-at", "2019-06-01"]);
    assert_eq!(
        before["result"]["answers"][0]["winner"]["object"]["value"],
        "old"
    );
}

#[test]
fn a_number_is_stored_as_one_only_if_it_prints_as_it_was_typed() {
    let person = Person::new();
    person.run(&["keygen"]);
    for (typed, stored) in [("1.10", "\"1.10\""), ("1.5", "1.5"), ("007", "\"007\"")] {
        person.run(&["assert", "code://api", "version", typed]);
        assert_eq!(person.answer("code://api", "version"), [stored]);
    }
}

#[test]
fn a_slip_is_refused_and_named() {
    let person = Person::new();
    for (slip, said) in [
        ("\"timestamp\":1782121800", "seconds"),
        ("\"confidance\":0.99", "`confidence`"),
        ("\"sourceClass\":\"regulatory\"", "`source_class`"),
    ] {
        let file = person.file("claims.ndjson", &lines(&[&format!("t://a|is|5|S|{slip}")]));
        let refused = person.run(&["import", &file]);
        assert!(
            refused.contains(said) && refused.contains("0 created"),
            "{refused}"
        );
    }
}

#[test]
fn an_empty_value_is_none() {
    let person = Person::new();
    let claims = ["t://a|is|\"\"|Agency", "t://a|is|\"5 mg\"|Blog"];
    let file = person.file("claims.ndjson", &lines(&claims));
    let said = person.run(&["import", &file]);
    assert!(
        said.contains("1 created, 0 existing, 0 refused, 1 left out without a value"),
        "{said}"
    );
    assert_eq!(person.answer("t://a", "is"), ["\"5 mg\""]);
}

#[test]
fn a_retraction_that_changes_nothing_says_so() {
    let person = Person::new();
    person.import(&["t://a|is|5|S"], &[]);
    person.run(&["keygen"]);
    let answer = person.json(&["query", "t://a", "is"]);
    let id = answer["result"]["answers"][0]["winner"]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    let said = person.run(&["retract", &id]);
    assert!(
        said.contains("only a curator can retract another source's record"),
        "{said}"
    );
    assert_eq!(person.answer("t://a", "is"), ["5"]);
    let said = person.run(&["retract", &"0a".repeat(32)]);
    assert!(said.contains("is known (yet)"), "{said}");
}

#[test]
fn a_vote_says_whether_it_counts() {
    let person = Person::new();
    person.import(&["t://a|is|5|S"], &[]);
    let agent = person.run(&["keygen"]);
    let answer = person.json(&["query", "t://a", "is"]);
    let id = answer["result"]["answers"][0]["winner"]["id"].as_str();
    let vote = || person.run(&["vote", id.unwrap(), "1"]);
    let said = vote();
    assert!(
        said.contains("It counts under lenses that use votes"),
        "{said}"
    );
    let admin = &person.node.admin_url;
    person.run(&["agent", "block", agent.trim(), "--admin-url", admin]);
    let said = vote();
    assert!(
        said.contains("an operator has blocked this source"),
        "{said}"
    );
}

fn a_name_is_one_whether_its_letters_are_composed_or_not(person: &Person) {
    let claims = [
        "city://Tom\u{e9}|in|\"S\u{e3}o\"|A",
        "city://Tome\u{301}|in|\"Sa\u{303}o \"|B",
    ];
    person.import(&claims, &[]);
    for typed in ["city://Tom\u{e9}", "city://Tome\u{301}"] {
        let answer = person.json(&["query", typed, "in", "--lens", "consensus"]);
        let answers = answer["result"]["answers"].as_array().unwrap();
        assert_eq!(
            (answers.len(), &answers[0]["winner"]["weight"]),
            (1, &2.into()),
            "{answer}"
        );
    }
}

#[test]
fn a_curator_says_how_many_values_a_predicate_has() {
    let person = Person::new();
    let agent = person.run(&["keygen"]);
    let admin = person.node.admin_url.clone();
    person.run(&["curator", "add", agent.trim(), "--admin-url", &admin]);
    person.run(&[
        "predicate",
        "set",
        "speaks",
        "--many",
        "--description",
        "A language",
        "--type",
        "text",
        "--unit",
        "ISO 639",
    ]);
    let listed = person.run(&["predicate", "list"]);
    assert!(
        ["speaks", "a language", "text", "iso 639"]
            .iter()
            .all(|part| listed.to_lowercase().contains(part)),
        "{listed}"
    );
    for language in ["Aymara", "Quechua"] {
        person.run(&["assert", "person://ann", "speaks", language]);
    }
    assert_eq!(
        person.answer("person://ann", "speaks"),
        ["\"Aymara\"", "\"Quechua\""]
    );
}

#[test]
fn a_file_counts_whatever_was_said_and_taken_back_before() {
    let person = Person::new();
    let sources = person.file("sources.toml", DATED);
    person.import(&["t://a|is|500|Office"], &[]);
    // This import wins even though it is dated in the past and the first one was undated.
    person.import(&["t://a|is|5|Office"], &["--sources", &sources]);
    assert_eq!(person.answer("t://a", "is"), ["5"]);
    let series = |first: &str| {
        let line = |value, day| format!("t://b|kg|{value}|Office|\"published\":\"2020-0{day}-01\"");
        [line(first, 1), line("310", 2)]
    };
    for first in ["300", "200"] {
        let lines = series(first);
        person.import(&[lines[0].as_str(), lines[1].as_str()], &[]);
    }
    let all = person.json(&["query", "t://b", "kg", "--lens", "none"]);
    let excluded = all["result"]["answers"][0]["excluded"].as_array().unwrap();
    let why = |value: i64| {
        let claim = excluded
            .iter()
            .find(|one| one["claim"]["object"]["value"] == value);
        claim.map(|one| one["reason"].as_str().unwrap())
    };
    assert_eq!((why(300), why(200)), (Some("dropped"), Some("outdated")));
}

#[test]
fn all_claims_of_an_author_on_a_question_are_retracted_however_many() {
    let person = Person::new();
    let readings: Vec<_> = (0..1200)
        .map(|number| {
            let time = 1_700_000_000_000_u64 + number * 1000;
            format!("t://scale|kg|{number}|Scale|\"timestamp\":{time}")
        })
        .collect();
    let readings: Vec<_> = readings.iter().map(String::as_str).collect();
    person.import(&readings, &[]);
    let keys = fs::read_dir(person.folder.path().join("keys")).unwrap();
    let mut keys = keys.map(|entry| entry.unwrap().path());
    let key = keys
        .find(|path| path.extension().is_some_and(|end| end == "key"))
        .unwrap();
    let said = person.run(&["retract", "t://scale", "kg", "--key", key.to_str().unwrap()]);
    assert!(
        said.contains("1,200 of your claims retracted"),
        "{}",
        &said[said.len() - 200..]
    );
    assert_eq!(person.answer("t://scale", "kg"), Vec::<String>::new());
}

#[test]
fn a_time_that_is_yet_to_come_is_refused() {
    let person = Person::new();
    person.run(&["keygen"]);
    let said = person.run(&["assert", "t://a", "is", "5", "--timestamp", "2999-01-01"]);
    assert!(said.contains("a time that is not in the future"), "{said}");
    let file = person.file(
        "claims.ndjson",
        &lines(&["t://a|is|5|S|\"timestamp\":\"2999-01-01\""]),
    );
    assert!(
        person
            .run(&["import", &file])
            .contains("a time that is not in the future")
    );
}

#[test]
fn search_by_likeness_answers_the_nearest_first_with_a_score() {
    let person = Person::new();
    let claims = [
        "t://far|is|1|S|\"vector\":[0,1]",
        "t://near|is|2|S|\"vector\":[1,0.25]",
        "t://nearest|is|3|S|\"vector\":[2,0]",
        "t://none|is|4|S",
    ];
    person.import(&claims, &[]);
    let found = |more: &[&str]| {
        let search = ["query", "--vector", "1,0", "--similarity", "0.5"];
        let page = person.json(&[&search, more].concat());
        let answers = page["result"]["answers"].as_array().unwrap().clone();
        let score = |answer: &Value| {
            let winner = &answer["winner"];
            (
                answer["subject"].as_str().unwrap().to_owned(),
                winner["similarity"].as_f64().unwrap(),
            )
        };
        let cursor = page["meta"]["cursor"].as_str().map(str::to_owned);
        (answers.iter().map(score).collect::<Vec<_>>(), cursor)
    };
    let nearest = ("t://nearest".to_owned(), 1.0);
    let near = ("t://near".to_owned(), 0.970_143);
    assert_eq!(found(&[]).0, [nearest.clone(), near.clone()]);
    let (first, cursor) = found(&["--limit", "1"]);
    assert_eq!(first, [nearest]);
    assert_eq!(
        found(&["--limit", "1", "--cursor", &cursor.unwrap()]),
        (vec![near], None)
    );
}

#[test]
fn nearer_claims_that_are_elsewhere_or_replaced_hide_no_likeness() {
    let person = Person::new();
    let import = |count: usize, claim: &str| {
        let claims = (0..count).map(|number| claim.replace('#', &number.to_string()));
        let claims: Vec<_> = claims.collect();
        person.import(&claims.iter().map(String::as_str).collect::<Vec<_>>(), &[]);
    };
    let nearest = |more: &[&str]| {
        let search = [
            "query",
            "--vector",
            "1,0",
            "--similarity",
            "0.5",
            "--limit",
            "1",
        ];
        person.json(&[&search, more].concat())["result"]["answers"][0]["subject"].clone()
    };
    import(1, "mine://a|is|1|S|\"vector\":[1,0.5]");
    import(20, "replaced://#|is|1|S|\"vector\":[1,0]");
    import(20, "replaced://#|is|2|S|\"vector\":[0,1]");
    assert_eq!(nearest(&[]), "mine://a");
    import(1_100, "other://#|is|1|T|\"vector\":[1,0]");
    assert_eq!(nearest(&["--prefix", "mine://"]), "mine://a");
}

#[test]
fn an_answer_with_many_claims_is_shown_in_parts() {
    let person = Person::new();
    let claims: Vec<_> = (0..12)
        .map(|number| format!("t://a|is|{number}|S{number}"))
        .collect();
    person.import(&claims.iter().map(String::as_str).collect::<Vec<_>>(), &[]);
    let part = |more: &[&str]| {
        let page = person.json(&[&["query", "t://a", "is"], more].concat());
        let runners_up = page["result"]["answers"][0]["runners_up"]
            .as_array()
            .unwrap();
        let ids: Vec<_> = runners_up
            .iter()
            .map(|claim| claim["id"].to_string())
            .collect();
        (ids, page["meta"]["more_claims"].clone())
    };
    let (all, more) = part(&[]);
    assert_eq!((all.len(), more), (11, Value::Null));
    let (first, more) = part(&["--claims", "8"]);
    assert_eq!(
        (
            first.as_slice(),
            &more[0]["claims_from"],
            &more[0]["claims"]
        ),
        (&all[..8], &8.into(), &12.into())
    );
    let (rest, more) = part(&["--claims", "8", "--claims-from", "8"]);
    assert_eq!((rest.as_slice(), more), (&all[8..], Value::Null));
}

/// Sets up a node with competing claims: four sources on two capitals, and two on two numbers.
fn atlases() -> Person {
    let person = Person::new();
    let claims = [
        r#"t://bo|capital|"Sucre"|atlas"#,
        r#"t://bo|capital|"Sucre"|almanac"#,
        r#"t://bo|capital|"SUCRE"|gazette"#,
        r#"t://bo|capital|"La Paz"|blog"#,
        r#"t://cm|capital|"Yaoundé"|atlas"#,
        r#"t://cm|capital|"Yaounde"|blog"#,
        "t://fr|people|66987244|atlas",
        "t://fr|people|66977107|blog",
    ];
    person.import(&claims, &[]);
    person
}

#[test]
fn tables_rows_and_reports_tell_supporting_claims_from_opposing_ones() {
    let person = atlases();
    let table = person.run(&["query", "t://bo", "capital"]);
    assert!(table.contains("by evidence"), "{table}");
    assert!(table.contains("3 supporting, 1 opposing"), "{table}");
    assert!(table.contains("a share of 75.0 %"), "{table}");
    let row = table.lines().find(|row| row.contains('▸')).unwrap();
    for source in ["atlas", "almanac", "gazette"] {
        assert!(row.contains(source), "{table}");
    }
    let short = row.split_whitespace().last().unwrap();
    let by_claim = person.run(&["query", "t://bo", "capital", "--by-claim"]);
    assert_eq!(by_claim.matches("\n = ").count(), 2, "{by_claim}");
    let begin = short.strip_suffix('…').unwrap();
    assert!(by_claim.contains(begin) && !by_claim.contains('…'));

    let rows = person.run(&["query", "t://bo", "capital", "--csv"]);
    assert_eq!(rows.matches(",supporting,").count(), 3, "{rows}");
    assert_eq!(rows.matches(",opposing,La Paz,").count(), 1, "{rows}");
    let report = person.run(&["report", "t://bo"]);
    assert_eq!(report.matches("| supporting |").count(), 3, "{report}");
    assert_eq!(report.matches("| opposing |").count(), 1, "{report}");

    let exact = person.run(&["query", "t://cm", "capital", "--exact"]);
    assert!(exact.matches("A tie").count() == 1, "{exact}");
    let near = person.run(&["query", "t://fr", "people", "--tolerance", "0.5%"]);
    assert!(near.contains("2 supporting, 0 opposing"), "{near}");
}

#[test]
fn conflicts_of_substance_come_first_and_other_kinds_are_found() {
    let person = atlases();
    let subjects = |more: &[&str]| {
        let found = person.json(&[&["contested"], more].concat());
        let answers = found["answers"].as_array().unwrap().iter();
        let subjects = answers.map(|answer| answer["subject"].as_str().unwrap().to_owned());
        subjects.collect::<Vec<_>>()
    };
    assert_eq!(subjects(&[]), ["t://bo", "t://fr"]);
    assert_eq!(subjects(&["--exact"]), ["t://bo", "t://fr", "t://cm"]);
    assert_eq!(subjects(&["--tolerance", "0.5%"]), ["t://bo"]);
    assert_eq!(subjects(&["--kind", "spelling"]), ["t://cm"]);
    assert_eq!(subjects(&["--kind", "near_numbers"]), ["t://fr"]);
    assert!(person.run(&["contested"]).contains("near numbers"));
}
