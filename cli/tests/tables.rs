//! Importing everyday tables into a real node: previews, imports and corrections.

use crate::support::cluster::until;
use crate::support::{NodeServer, program, without_load_notices};
use serde_json::Value;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// A node, and a folder with files and keys.
struct TableImport {
    node: NodeServer,
    folder: tempfile::TempDir,
}

impl TableImport {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let node = NodeServer::start(&folder.path().join("data"), &[]);
        Self { node, folder }
    }

    fn file(&self, name: &str, content: &[u8]) -> PathBuf {
        let path = self.folder.path().join(name);
        std::fs::write(&path, content).unwrap();
        path
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(program());
        command
            .args(arguments)
            .env("STEMEDB_URL", &self.node.url)
            .env("STEMEDB_KEY_DIR", self.folder.path().join("keys"));
        command
    }

    fn run(&self, arguments: &[&str]) -> Output {
        self.command(arguments)
            .output()
            .map(without_load_notices)
            .unwrap()
    }

    fn import(&self, file: &Path, more: &[&str]) -> String {
        let output = self.run(&[&["import", file.to_str().unwrap()], more].concat());
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn answer(&self, subject: &str, predicate: &str) -> Value {
        let output = self.run(&["query", "--json", subject, predicate]);
        let answer: Value = serde_json::from_slice(&output.stdout).unwrap();
        answer["result"]["answers"][0]["winner"]["object"]["value"].clone()
    }
}

const DOSES: &str = "Drug doses as of March 2026;;;\nName;Max dose (mg);Approved;Class\n\
    Semaglutide;2,4;04.06.2021;GLP-1\nTirzepatide;15;08.11.2023;GLP-1/GIP\n";

#[test]
fn a_table_is_shown_before_it_is_imported_and_its_meaning_is_kept() {
    let import = TableImport::start();
    let file = import.file("doses.csv", DOSES.as_bytes());
    let shown = import.import(&file, &[]);
    assert!(shown.contains("Nothing is stored yet"), "{shown}");
    assert!(
        shown.contains("doses://Semaglutide") && shown.contains("max_dose"),
        "{shown}"
    );
    assert_eq!(
        import.answer("doses://Semaglutide", "max_dose"),
        Value::Null
    );

    let kept = import.folder.path().join("map.toml");
    let flags = [
        "--subject",
        "drug://{Name}",
        "--source",
        "Handbook",
        "--list",
        "Class=/",
        "--save-mapping",
        kept.to_str().unwrap(),
    ];
    let done = import.import(&file, &flags);
    assert!(
        done.starts_with("7 created, 0 existing, 0 refused"),
        "{done}"
    );
    assert_eq!(import.answer("drug://Semaglutide", "max_dose"), 2.4);
    assert_eq!(
        import.answer("drug://Tirzepatide", "approved"),
        "2023-11-08"
    );

    // Import the next edition with the saved mapping.
    let next = import.file("next.csv", DOSES.replace("2,4", "7,2").as_bytes());
    let done = import.import(&next, &["--mapping", kept.to_str().unwrap()]);
    assert!(done.contains("1 replaced"), "{done}");
    assert_eq!(import.answer("drug://Semaglutide", "max_dose"), 7.2);

    // A mapping keeps a decimal mark only if the user chose one.
    let english = import.file(
        "english.csv",
        b"Name,Class,Max dose (mg)\nA,x,1.250\nB,x,2.5\n",
    );
    import.import(&english, &["--mapping", kept.to_str().unwrap()]);
    assert_eq!(import.answer("drug://A", "max_dose"), 1.25);

    let open = import.file("open.csv", b"Name;Dose\nA;1.250\n");
    let shown: Value = import.import(&open, &["--json"]).parse().unwrap();
    assert_eq!(shown["refused"][0]["line"], 2, "{shown}");
}

#[test]
fn undoing_an_import_makes_the_replaced_claims_count_again() {
    let import = TableImport::start();
    let subject = ["--subject", "drug://{Name}", "--source", "Handbook"];
    let dose = || import.answer("drug://Semaglutide", "max_dose");
    // If both editions have the same date, the older one is retracted. Otherwise the newer one
    // simply takes precedence.
    for (date, first) in [(&["--date", "2026-03-01"][..], "dated"), (&[], "undated")] {
        let file = import.file(&format!("{first}.csv"), DOSES.as_bytes());
        import.import(&file, &[&subject, date].concat());
        let next = import.file("next.csv", DOSES.replace("2,4", "7,2").as_bytes());
        import.import(&next, &[&subject, date].concat());
        assert_eq!(dose(), 7.2, "{first}");
        let imports = import.run(&["imports", "list", "--json"]);
        let imports: Value = serde_json::from_slice(&imports.stdout).unwrap();
        let name = imports["imports"][0]["import"].as_str().unwrap();
        assert!(name.starts_with("next-"), "{imports}");
        let other = TableImport::start();
        let elsewhere = import.run(&["imports", "undo", name, "--url", &other.node.url]);
        assert_eq!(elsewhere.status.code(), Some(3), "{elsewhere:?}");
        let undone = import.run(&["imports", "undo", name]);
        assert!(undone.status.success(), "{undone:?}");
        assert_eq!(dose(), 2.4, "{first}");
        // The file can be imported again after the undo.
        import.import(&next, &[&subject, date].concat());
        assert_eq!(dose(), 7.2, "{first}");
    }
    let unknown = import.run(&["imports", "undo", "nxt-1"]);
    let why = String::from_utf8(unknown.stderr).unwrap();
    assert!(why.contains("there is no import nxt-1"), "{why}");
}

#[test]
fn all_answers_come_as_csv_with_a_row_a_claim() {
    let import = TableImport::start();
    let file = import.file("doses.csv", DOSES.as_bytes());
    let other = import.file("other.csv", DOSES.replace("2,4", "7,2").as_bytes());
    import.import(&file, &["--subject", "drug://{Name}"]);
    import.import(&other, &["--subject", "drug://{Name}"]);
    let rows = |more: &[&str]| {
        let asked = [
            &["query", "--prefix", "drug://", "--csv", "--limit", "1"],
            more,
        ]
        .concat();
        let output = import.run(&asked);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let page = rows(&[]);
    let all = rows(&["--all"]);
    assert!(page.lines().count() < all.lines().count(), "{page}");
    let columns = "subject,predicate,value,type,standing,share,weight,confidence,tier,who,";
    assert!(all.starts_with(columns), "{all}");
    let doses = all
        .lines()
        .filter(|row| row.starts_with("drug://Semaglutide,max_dose,"));
    let mut doses: Vec<_> = doses
        .map(|row| row.split(',').collect::<Vec<_>>())
        .collect();
    doses.sort();
    let [first, second] = doses.as_slice() else {
        panic!("two sources: {all}")
    };
    assert_eq!((first[2], second[2]), ("2.4", "7.2"));
    assert_eq!((first[9], second[9]), ("doses", "other"));
    let mut standing = [first[4], second[4]];
    standing.sort_unstable();
    assert_eq!(standing, ["runner_up", "winner"]);
}

#[test]
fn an_import_without_claims_is_no_success() {
    let import = TableImport::start();
    let file = import.file("claims.ndjson", b"");
    let output = import.run(&["import", file.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(3));
    let why = String::from_utf8(output.stderr).unwrap();
    assert!(why.contains("nothing to import"), "{why}");
}

#[test]
fn a_mistake_in_a_table_is_reported_with_its_line_or_column() {
    let import = TableImport::start();
    let file = import.file(
        "a.csv",
        b"Name,Size,Seen\nx,1,3/4/2026\ny,2,2026-01-01\n,3,\n",
    );
    let refused = |more: &[&str]| {
        let output = import.run(&[&["import", file.to_str().unwrap()], more].concat());
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    let unknown = refused(&["--subject", "a://{Nmae}"]);
    assert!(
        unknown.contains("no column Nmae; did you mean Name?"),
        "{unknown}"
    );
    let rows = refused(&["--subject", "a://{Name}", "--date", "{Seen}"]);
    assert!(
        rows.contains("line 2") && rows.contains("--date-order"),
        "{rows}"
    );
    assert!(
        rows.contains("line 4") && rows.contains("a non-empty cell"),
        "{rows}"
    );
    assert_eq!(import.answer("a://y", "size"), 2);
    let bare = refused(&["--subject", "a://{Name}", "--date", "Seen"]);
    assert!(bare.contains("write --date '{Seen}'"), "{bare}");
    let claims = import.file(
        "c.ndjson",
        br#"{"subject":"s","predicate":"p","object":{}}"#,
    );
    let output = import.run(&["import", claims.to_str().unwrap(), "--subject", "x"]);
    let error_text = String::from_utf8(output.stderr).unwrap();
    assert!(
        error_text.contains("contains claims, not a table"),
        "{error_text}"
    );
    let dated = import.run(&["import", claims.to_str().unwrap(), "--date", "2020-01-01"]);
    assert_eq!(dated.status.code(), Some(2), "{dated:?}");
}

#[test]
fn a_folder_and_an_address_are_imported() {
    let import = TableImport::start();
    let folder = import.folder.path().join("many");
    std::fs::create_dir(&folder).unwrap();
    std::fs::write(folder.join("a.csv"), "Name,Size\nx,1\n").unwrap();
    std::fs::write(folder.join("b.csv"), "Name,Size\ny,2\n").unwrap();
    std::fs::write(folder.join("notes.txt"), "nothing").unwrap();
    import.import(&folder, &["--subject", "many://{Name}"]);
    assert_eq!(
        (
            import.answer("many://x", "size"),
            import.answer("many://y", "size")
        ),
        (1.into(), 2.into())
    );

    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!(
        "http://{}/data/sizes.csv?v=1",
        listener.local_addr().unwrap()
    );
    let serve = move || {
        let (mut stream, _) = listener.accept().unwrap();
        let mut request = [0; 4096];
        assert!(stream.read(&mut request).unwrap() > 0);
        let body = "Name,Size\nz,3\n";
        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all((head + body).as_bytes()).unwrap();
    };
    let server = std::thread::Builder::new().spawn(serve).unwrap();
    import.import(Path::new(&address), &["--subject", "far://{Name}"]);
    server.join().unwrap();
    assert_eq!(import.answer("far://z", "size"), 3);
}

#[test]
fn contested_questions_are_listed_reported_and_exported() {
    let import = TableImport::start();
    let subject = ["--subject", "drug://{Name}"];
    let file = import.file("doses.csv", DOSES.as_bytes());
    let other = import.file("other.csv", DOSES.replace("2,4", "7,2").as_bytes());
    import.import(&file, &subject);
    import.import(&other, &subject);
    let text = |arguments: &[&str]| {
        let output = import.run(arguments);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let contested: Value = serde_json::from_str(&text(&["contested", "--json"])).unwrap();
    assert_eq!(contested["contested"], 1, "{contested}");
    assert_eq!(contested["answers"][0]["subject"], "drug://Semaglutide");
    let mine: Value = serde_json::from_str(&text(&["contested", "--mine", "--json"])).unwrap();
    assert_eq!(mine["contested"], 1);
    let stranger = import.folder.path().join("stranger");
    let stranger = stranger.to_str().unwrap();
    text(&["keygen", "--key-dir", stranger]);
    let theirs = text(&["contested", "--mine", "--json", "--key-dir", stranger]);
    assert_eq!(theirs.parse::<Value>().unwrap()["contested"], 0);

    let report = text(&["report", "drug://Semaglutide", "max_dose"]);
    assert!(report.contains("## max_dose: contested"), "{report}");
    assert!(report.contains("| 2.4 mg | 50.0 % | doses |"), "{report}");

    let rows = import.folder.path().join("rows.parquet");
    text(&[
        "query",
        "--prefix",
        "drug://",
        "--all",
        "--parquet",
        rows.to_str().unwrap(),
    ]);
    let shown: Value =
        serde_json::from_str(&text(&["import", rows.to_str().unwrap(), "--json"])).unwrap();
    assert_eq!(shown["mapping"]["subject"], "{subject}", "{shown}");
    let lines = text(&["query", "drug://Semaglutide", "max_dose", "--jsonl"]);
    let first: Value = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
    assert!(
        first["number"].is_number() && first["source"].is_string(),
        "{first}"
    );

    let id = first["claim"].as_str().unwrap();
    let trace = || {
        let output = import.run(&["trace", &id[..10], "--json"]);
        let found = output.status.success().then_some(());
        found.ok_or_else(|| String::from_utf8(output.stderr).unwrap())
    };
    until("the text index has the claim", trace);

    let part = text(&[
        "export",
        "--prefix",
        "drug://Sema",
        "--predicate",
        "max_dose",
    ]);
    let kinds = |kind: &str| part.lines().filter(|line| line.contains(kind)).count();
    let claims = kinds(r#""kind":"assertion""#);
    let sources = kinds(r#""kind":"source""#);
    assert_eq!((claims, sources), (2, 2), "{part}");
}

#[test]
fn a_part_of_an_export_brings_no_retracted_claim_back() {
    let import = TableImport::start();
    let other = TableImport::start();
    // A correction with the same date drops the claims that it replaces.
    for table in ["Name,Größe,Mass\nx,1,2\n", "Name,Größe\nx,3\n"] {
        let file = import.file("t.csv", table.as_bytes());
        import.import(&file, &["--yes", "--date", "2026-01-15"]);
    }
    let mut source = Value::Null;
    until("the text index has the source", || {
        let listed = import.run(&["list", "sources", "--json"]).stdout;
        let listed: Value = serde_json::from_slice(&listed).unwrap_or_default();
        source = listed["terms"][0].clone();
        source.is_object().then_some(()).ok_or(listed)
    });
    assert_eq!(source["source_class"], "community");
    // Use an abbreviated id, and decomposed Unicode as macOS produces it.
    let source = &source["name"].as_str().unwrap()[..10];
    let size = "gro\u{308}ße";
    let part = import.run(&["export", "--source", source, "--predicate", size]);
    other.import(&other.file("part.ndjson", &part.stdout), &[]);
    let answer = other.run(&["query", "t://x", size, "--json"]).stdout;
    let answer: Value = serde_json::from_slice(&answer).unwrap();
    let answer = &answer["result"]["answers"][0];
    assert_eq!(answer["winner"]["object"]["value"], 3, "{answer}");
    assert_eq!(answer["excluded"][0]["reason"], "dropped", "{answer}");
    assert_eq!(other.answer("t://x", "mass"), Value::Null);

    let rows = import.run(&["query", "t://x", "--source", source, "--csv"]);
    assert!(String::from_utf8(rows.stdout).unwrap().contains("mass"));
    for (wrong, status) in [("Handbook", 2), ("000000", 3)] {
        let refused = import.run(&["export", "--source", wrong]);
        assert_eq!(refused.status.code(), Some(status), "{refused:?}");
    }
}

#[test]
fn the_files_of_an_archive_are_one_import() {
    let import = TableImport::start();
    let path = import.folder.path().join("uses.zip");
    let mut archive = zip::ZipWriter::new(std::fs::File::create(&path).unwrap());
    for (name, text) in [
        ("README.md", "Uses."),
        ("a.csv", "Name,Use\nx,pain\n"),
        ("b.csv", "Name,Use\nx,fever\n,cough\n"),
    ] {
        archive
            .start_file(name, zip::write::SimpleFileOptions::default())
            .unwrap();
        archive.write_all(text.as_bytes()).unwrap();
    }
    archive.finish().unwrap();
    for counts in [
        "2 created, 0 existing, 1 refused  ",
        "0 created, 2 existing, 1 refused  ",
    ] {
        let done = import.run(&[
            "import",
            path.to_str().unwrap(),
            "--yes",
            "--subject",
            "d://{Name}",
            "--source",
            "Handbook",
        ]);
        assert!(done.stdout.starts_with(counts.as_bytes()), "{done:?}");
        let error_text = String::from_utf8(done.stderr).unwrap();
        assert!(
            error_text.contains("uses.zip/b.csv, line 3"),
            "{error_text}"
        );
    }
    let rows = import.run(&["query", "d://x", "use", "--csv"]).stdout;
    assert!(String::from_utf8(rows).unwrap().contains(",beside,"));
}

#[test]
fn json_may_have_any_fields_and_a_first_line_of_any_length() {
    let import = TableImport::start();
    let padding = " ".repeat(3 << 20);
    for (name, text) in [
        (
            "mail",
            r#"{"name":"mail","subject":"Hello","size":1}"#.to_owned(),
        ),
        (
            "triple",
            r#"{"name":"triple","subject":"a","predicate":"size","object":1}"#.to_owned(),
        ),
        (
            "long",
            format!(r#"{{"rows":[{{"name":"long",{padding}"size":1}}]}}"#),
        ),
    ] {
        import.import(
            &import.file("a.json", text.as_bytes()),
            &["--subject", "j://{name}"],
        );
        assert_eq!(import.answer(&format!("j://{name}"), "size"), 1, "{name}");
    }
}

#[test]
fn editions_before_1970_keep_their_order_and_a_misspelt_source_is_named() {
    let import = TableImport::start();
    let table =
        b"Name,Size,Source,Date\nx,2,Handbook,12.3.1950\nx,1,Handbook,1911\ny,3,Hnadbook,\n";
    let done = import.run(&[
        "import",
        import.file("t.csv", table).to_str().unwrap(),
        "--yes",
    ]);
    assert!(done.status.success(), "{done:?}");
    let error_text = String::from_utf8(done.stderr).unwrap();
    assert!(
        error_text.contains("did you mean \"Handbook\"?") && error_text.contains("community"),
        "{error_text}"
    );
    assert_eq!(import.answer("t://x", "size"), 2);
    let records = String::from_utf8(import.run(&["export"]).stdout).unwrap();
    assert!(records.contains(r#""published":"1950-03-12""#), "{records}");
}

#[test]
fn the_most_contested_questions_come_page_by_page_as_of_the_first() {
    let import = TableImport::start();
    let say = |source: &str, rows: &str| {
        let file = import.file(source, format!("Name,size\n{rows}").as_bytes());
        import.import(&file, &["--subject", "t://{Name}"]);
    };
    say("one.csv", "a,10\nb,10\nc,10\nd,10\ne,10\nf,10\n");
    say("other.csv", "a,11\nb,50\nc,20\nd,20\ne,10\nf,90\n");
    let mut subjects = Vec::new();
    let mut cursor = None::<String>;
    for page in 0..3 {
        let mut arguments = vec!["contested", "--json", "--limit", "2"];
        arguments.extend(cursor.iter().flat_map(|cursor| ["--cursor", cursor]));
        let found: Value = serde_json::from_slice(&import.run(&arguments).stdout).unwrap();
        assert_eq!(found["contested"], 5, "{found}");
        let answers = found["answers"].as_array().unwrap().iter();
        subjects.extend(answers.map(|answer| answer["subject"].clone()));
        cursor = found["cursor"].as_str().map(str::to_owned);
        assert_eq!(cursor.is_some(), page < 2);
        say("other.csv", "a,10\ne,1000\n");
    }
    assert_eq!(subjects, ["t://f", "t://b", "t://c", "t://d", "t://a"]);
    assert_eq!(
        import.run(&["contested", "--cursor", "x"]).status.code(),
        Some(2)
    );
}

#[test]
fn a_source_is_a_record_with_title_address_and_class() {
    let import = TableImport::start();
    let table = "[Labels]\nurl = 'https://example.org/labels'\nsource_class = 'clinical'\n\
        [Office]\nsource_class = 'regulatory'\n";
    let table = import.file("sources.toml", table.as_bytes());
    let line = |(source, more): (&str, &str)| {
        let claim = r#""subject":"t://a","object":{"type":"Number","value":1}"#;
        format!(
            "{{{claim},\"predicate\":\"p{}\",\"source\":\"{source}\"{more}}}\n",
            more.len()
        )
    };
    let lines = [
        ("Labels", ""),
        ("Labels", r#","source_class":"anecdotal""#),
        ("Labels", r#","source_class":"regulatory""#),
        ("Office", ""),
        ("Blog", ""),
    ];
    let file = import.file("claims.ndjson", lines.map(line).concat().as_bytes());
    let described = ["--sources", table.to_str().unwrap()];
    import.import(&file, &described);
    assert!(
        import
            .import(&file, &described)
            .starts_with("0 created, 5 existing")
    );
    let page = import.run(&["query", "--json", "--prefix", "t://"]).stdout;
    let page: Value = serde_json::from_slice(&page).unwrap();
    let sources = page["meta"]["sources"].as_object().unwrap().values();
    let mut sources: Vec<_> = sources.map(Value::to_string).collect();
    sources.sort();
    assert_eq!(
        sources,
        [
            r#"{"source_class":"clinical","title":"Labels","url":"https://example.org/labels"}"#,
            r#"{"source_class":"community","title":"Blog"}"#,
            r#"{"source_class":"regulatory","title":"Labels","url":"https://example.org/labels"}"#,
            r#"{"source_class":"regulatory","title":"Office"}"#,
        ]
    );
}

#[test]
fn a_table_and_an_archive_come_on_the_standard_input() {
    let import = TableImport::start();
    let mut archive = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    let options = zip::write::SimpleFileOptions::default();
    archive.start_file("sizes.csv", options).unwrap();
    archive.write_all(b"Name,size\nzipped,2\n").unwrap();
    let archive = archive.finish().unwrap().into_inner();
    for bytes in [b"Name,size\nplain,1\nNote: in metres\n".to_vec(), archive] {
        let mut command = import.command(&["import", "-", "--subject", "t://{Name}"]);
        let input = std::fs::File::open(import.file("input", &bytes)).unwrap();
        let output = command.stdin(input).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let tells_note = String::from_utf8_lossy(&output.stderr).contains("line 3 is a note");
        assert_eq!(tells_note, bytes.starts_with(b"Name"));
    }
    assert_eq!(import.answer("t://plain", "size"), 1);
    assert_eq!(import.answer("t://zipped", "size"), 2);
}

#[test]
fn every_row_has_its_source_however_many_there_are() {
    let import = TableImport::start();
    let rows: String = (0..130)
        .map(|row| format!("n{row},{row},Atlas {row}\n"))
        .collect();
    let file = import.file("t.csv", format!("Name,size,Source\n{rows}").as_bytes());
    import.import(&file, &["--yes"]);
    let rows = import
        .run(&["query", "--prefix", "t://", "--jsonl", "--limit", "200"])
        .stdout;
    let rows = String::from_utf8(rows).unwrap();
    assert_eq!(rows.lines().count(), 130);
    for row in rows.lines().map(|row| row.parse::<Value>().unwrap()) {
        assert_eq!(
            row["source"],
            format!("Atlas {}", row["value"].as_str().unwrap())
        );
    }
}

#[test]
fn an_empty_file_is_called_empty_and_flags_of_tables_are_refused_for_claims() {
    let import = TableImport::start();
    let said = |content: &str, flags: [&str; 2]| {
        let file = import.file("t", content.as_bytes());
        let output = import.run(&["import", file.to_str().unwrap(), flags[0], flags[1]]);
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(said("", ["--source", "S"]).contains("has no claims"));
    let claim = r#"{"subject":"a","predicate":"b","object":{"type":"Text","value":"c"}}"#;
    assert!(said(claim, ["--date-order", "dmy"]).contains("are for tables"));
}

#[test]
fn a_table_that_makes_no_claims_is_shown_with_the_reason() {
    let import = TableImport::start();
    for (table, why) in [
        (
            "subject,property,value\na,b,\nc,d,\n",
            "column value is empty",
        ),
        ("name,source\na,b\nc,d\n", "no value beside subject"),
    ] {
        let file = import.file("empty.csv", table.as_bytes());
        let shown = import.import(&file, &[]);
        assert!(shown.contains(why) && !shown.contains("--yes"), "{shown}");
        let refused = import.run(&["import", file.to_str().unwrap(), "--yes"]);
        let error_text = String::from_utf8(refused.stderr).unwrap();
        assert!(
            error_text.contains(why) && !refused.status.success(),
            "{error_text}"
        );
    }
}

#[test]
fn contested_goes_on_over_more_questions_than_a_node_answers_at_once() {
    const QUESTIONS: usize = 1_050;
    let import = TableImport::start();
    // The gap between a subject's two values grows with its number.
    let rows = (1..=QUESTIONS).map(|at| format!("{at:04},10000,a\n{at:04},{},b\n", 10_000 + at));
    let table = format!("name,size,source\n{}", rows.collect::<String>());
    import.import(&import.file("t.csv", table.as_bytes()), &["--yes"]);
    let mut subjects = Vec::new();
    let mut cursor = None::<String>;
    for _ in 0..3 {
        let mut command = import.command(&["contested", "--json", "--limit", "400"]);
        command.args(cursor.iter().flat_map(|cursor| ["--cursor", cursor]));
        let page: Value = serde_json::from_slice(&command.output().unwrap().stdout).unwrap();
        assert_eq!(page["contested"], QUESTIONS);
        let answers = page["answers"].as_array().unwrap().iter();
        subjects.extend(answers.map(|answer| answer["subject"].as_str().unwrap().to_owned()));
        cursor = page["cursor"].as_str().map(str::to_owned);
    }
    let ranked = (1..=QUESTIONS).rev().map(|at| format!("t://{at:04}"));
    assert_eq!((subjects, cursor), (ranked.collect(), None));
}

#[test]
fn tables_and_reports_name_more_sources_than_a_node_does() {
    let import = TableImport::start();
    let rows: String = (0..120).map(|at| format!("a,{at},book{at}\n")).collect();
    let table = format!("name,size,source\n{rows}");
    import.import(&import.file("t.csv", table.as_bytes()), &["--yes"]);
    let stranger = import.folder.path().join("stranger");
    for asked in [&["report", "t://a"][..], &["skeptic", "t://a", "size"]] {
        let mut command = import.command(asked);
        let output = command.env("STEMEDB_KEY_DIR", &stranger).output().unwrap();
        let shown = String::from_utf8(output.stdout).unwrap();
        assert_eq!(shown.matches("book").count(), 120, "{shown}");
    }
    let part = import.run(&["query", "t://a", "size", "--claims", "10", "--csv"]);
    let error_text = String::from_utf8(part.stderr).unwrap();
    assert!(
        error_text.contains("--claims-from 10 continues"),
        "{error_text}"
    );
}

#[test]
fn namesakes_stay_apart_and_an_earlier_import_keeps_its_subjects() {
    let import = TableImport::start();
    let told = |name: &str, rows: &str| {
        let file = import.file(name, format!("id,name,size\n{rows}").as_bytes());
        let output = import.run(&["import", file.to_str().unwrap(), "--yes"]);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let namesakes = "a,Mill,1\nb,Mill,2\nc,Oak,3\n";
    assert!(told("ids.csv", namesakes).contains("ids://Mill in lines 2 and 3"));
    assert_eq!(import.answer("ids://b", "size"), 2);
    assert!(told("ids.csv", "a,Mill,1\nc,Oak,4\n").contains("as in an earlier import"));
    assert_eq!(import.answer("ids://c", "size"), 4);

    told("names.csv", "a,Mill,1\nc,Oak,4\n");
    let kept = told("names.csv", namesakes);
    assert!(kept.contains("1 row will be merged"), "{kept}");
    assert!(kept.contains("--subject 'names://{id}'"), "{kept}");
    assert_eq!(import.answer("names://Oak", "size"), 3);
}

#[test]
fn codes_are_text_unless_a_mapping_or_the_node_has_them_as_numbers() {
    let import = TableImport::start();
    let shops = import.file("shops.csv", b"shop,zip\na,01234\nb,56789\n");
    let shown: Value = import.import(&shops, &["--json"]).parse().unwrap();
    assert_eq!(shown["types"]["zip"], "text", "{shown}");
    import.import(&shops, &["--subject", "new://{Shop}"]);
    assert_eq!(import.answer("new://b", "zip"), "56789");
    let west = import.file("west.csv", b"shop,zip\nc,98765\n");
    import.import(&west, &["--subject", "new://{shop}"]);
    assert_eq!(import.answer("new://c", "zip"), "98765");

    let saved = import.file("old.toml", b"subject = 'old://{shop}'\nsource = 'shops'\n");
    import.import(&shops, &["--mapping", saved.to_str().unwrap()]);
    assert_eq!(import.answer("old://b", "zip"), 56789);
    let subject = ["--subject", "old://{shop}"];
    assert!(import.import(&shops, &subject).starts_with("0 created"));
    import.import(&shops, &[&subject[..], &["--type", "zip=text"]].concat());
    assert_eq!(import.answer("old://b", "zip"), "56789");
}

#[test]
fn the_end_of_a_name_is_a_unit_unless_the_stored_numbers_have_none() {
    let import = TableImport::start();
    let metres = import.file("m.csv", b"name,height (m)\na,1\n");
    import.import(&metres, &["--yes"]);
    let feet = import.file("ft.csv", b"name,height_ft\na,10000\n");
    import.import(&feet, &["--yes", "--column", "height_ft=height"]);
    assert_eq!(import.answer("ft://a", "height"), 3048);
    import.import(&feet, &["--yes", "--unit", "height_ft="]);
    assert!(import.import(&feet, &["--yes"]).starts_with("0 created"));
}

#[test]
fn a_table_without_a_header_keeps_its_first_row() {
    let import = TableImport::start();
    let file = import.file("t.csv", b"Ada,London\nAlan,Wilmslow\n");
    import.import(
        &file,
        &["--yes", "--header", "none", "--column", "column 2=town"],
    );
    assert_eq!(import.answer("t://Ada", "town"), "London");
}
