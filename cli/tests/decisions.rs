//! Curators' decisions, and gold standards imported from tables, on a real node.

use crate::support::cluster::until;
use crate::support::{NodeServer, client, get, program, without_load_notices};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::process::{Command, Output};

/// A node with a curator, who signs by default, and a folder for files.
struct CuratedNode {
    node: NodeServer,
    folder: tempfile::TempDir,
}

impl CuratedNode {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let node = NodeServer::start(&folder.path().join("data"), &[]);
        let curated = Self { node, folder };
        let curator = curated.says("keygen");
        curated.says(&format!(
            "curator add {}",
            curator["agent_id"].as_str().unwrap()
        ));
        curated
    }

    /// Runs a command with `--json`. Arguments are split at spaces.
    fn run(&self, command: &str) -> Output {
        self.run_plain(&format!("--json {command}"))
    }

    /// Runs a command that must succeed, without `--json`, and returns its stdout.
    #[track_caller]
    fn prints(&self, command: &str) -> String {
        let output = self.run_plain(command);
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn run_plain(&self, command: &str) -> Output {
        Command::new(program())
            .args(command.split(' '))
            .current_dir(self.folder.path())
            .env("STEMEDB_URL", &self.node.url)
            .env("STEMEDB_ADMIN_URL", &self.node.admin_url)
            .env("STEMEDB_KEY_DIR", self.folder.path().join("keys"))
            .output()
            .map(without_load_notices)
            .unwrap()
    }

    #[track_caller]
    fn says(&self, command: &str) -> Value {
        let output = self.run(command);
        assert!(output.status.success(), "{command}: {output:?}");
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    #[track_caller]
    fn refuses(&self, command: &str) -> String {
        let output = self.run(command);
        assert!(!output.status.success(), "{command}: {output:?}");
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.folder.path().join(name), text).unwrap();
    }

    /// Imports rows of source, subject, predicate and value.
    fn claim(&self, rows: &str) {
        self.write(
            "claims.csv",
            &format!("source,subject,predicate,value\n{rows}"),
        );
        self.says("import claims.csv --yes");
    }

    /// Imports gold standards from CSV rows. Returns the created, existing and replaced counts.
    #[track_caller]
    fn teach(&self, rows: &str, flags: &str) -> [u64; 3] {
        self.write("truth.csv", &format!("subject,predicate,value\n{rows}"));
        let told = self.says(format!("gold import truth.csv {flags}").trim());
        ["created", "existing", "replaced"].map(|name| told[name].as_u64().unwrap())
    }

    fn gold(&self) -> Vec<Value> {
        let listed = self.says("gold list");
        let all = listed["gold_standards"].as_array().unwrap().iter();
        all.map(|gold| gold["envelope"].clone()).collect()
    }

    fn answer(&self, question: &str) -> Value {
        self.says(&format!("query {question}"))["result"]["answers"][0].clone()
    }
}

/// Returns an answer's winning value and the values listed `beside` it, sorted.
fn values(answer: &Value) -> Vec<&str> {
    let beside = answer["beside"].as_array().into_iter().flatten();
    let claims = beside.chain([&answer["winner"]]);
    let mut values: Vec<_> = claims
        .filter_map(|one| one["object"]["value"].as_str())
        .collect();
    values.sort_unstable();
    values
}

#[test]
fn a_decision_wins_with_its_reason_until_it_is_taken_back() {
    let node = CuratedNode::start();
    node.claim("A,geo://BO,capital,LaPaz\nB,geo://BO,capital,LaPaz\n");
    let decided = node.says("decide geo://BO capital Sucre --reason constitution");
    assert_eq!(decided["decides"], true);
    let answer = node.answer("geo://BO capital");
    assert_eq!(values(&answer), ["Sucre"]);
    assert_eq!(answer["decision"]["reason"], "constitution");
    node.says(&format!("retract {}", decided["id"].as_str().unwrap()));
    assert_eq!(values(&node.answer("geo://BO capital")), ["LaPaz"]);
    node.says("decide geo://BO lowest -5 --reason survey");
    assert_eq!(
        node.answer("geo://BO lowest")["winner"]["object"]["value"],
        -5
    );
}

#[test]
fn a_decision_on_a_question_without_claims_brings_a_warning() {
    let node = CuratedNode::start();
    node.claim("A,geo://BO,capital,LaPaz\n");
    let warning = |predicate: &str| {
        let output = node.run_plain(&format!("decide geo://BO {predicate} Sucre --reason law"));
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(warning("captial").contains("geo://BO captial had no claims"));
    assert_eq!(warning("capital"), "");
}

#[test]
fn a_decision_on_a_list_replaces_the_one_before() {
    let node = CuratedNode::start();
    node.says("predicate set author --many");
    node.says("decide book://1 author Ann Bo --reason cover");
    assert_eq!(values(&node.answer("book://1 author")), ["Ann", "Bo"]);
    let told = node.prints("decide book://1 author Ann Cy --reason imprint");
    assert!(
        told.contains(r#"replaces your decision on "Ann", "Bo"."#),
        "{told}"
    );
    let answer = node.answer("book://1 author");
    assert_eq!(values(&answer), ["Ann", "Cy"]);
    let why = answer["explanation"].as_str().unwrap();
    assert!(why.ends_with(" 1 more stands beside it."), "{why}");
    let first = node.says("decide book://1 year 1900 --reason cover");
    assert_eq!(first["replaces"], json!([]));
    let second = node.says("decide book://1 year 1903 --reason imprint");
    assert_eq!(
        second["replaces"],
        json!([{"id": first["id"], "value": 1900}])
    );
}

#[test]
fn a_key_that_is_no_curators_decides_nothing_and_is_told_the_next_step() {
    let node = CuratedNode::start();
    node.claim("A,geo://BO,capital,LaPaz\n");
    let stranger = node.says("keygen --out other.key");
    let step = format!(
        "stemedb agent curator add {}",
        stranger["agent_id"].as_str().unwrap()
    );
    let told = node.refuses("decide geo://BO capital Sucre --reason so --key other.key");
    assert!(told.contains(&step), "{told}");
    assert_eq!(values(&node.answer("geo://BO capital")), ["LaPaz"]);
    node.write(
        "truth.csv",
        "subject,predicate,value\ngeo://BO,capital,Sucre\n",
    );
    let import = "gold import truth.csv --key other.key --timestamp 2026-01-01T00:00:00Z";
    let told = node.refuses(import);
    assert!(told.contains(&step), "{told}");
    let told = node.prints("predicate set people --one --key other.key");
    assert!(told.contains(&step), "{told}");
    node.says("curator add other.key");
    assert_eq!(values(&node.answer("geo://BO capital")), ["LaPaz"]);
    node.says(import);
    assert_eq!(values(&node.answer("geo://BO capital")), ["Sucre"]);
    assert_eq!(node.gold().len(), 1);
}

#[test]
fn a_table_of_gold_is_imported_once_and_replaces_what_it_corrects() {
    let node = CuratedNode::start();
    let rows: String = (0..250)
        .map(|row| format!("item{row},size,{row}\n"))
        .collect();
    assert_eq!(node.teach(&rows, "--dry-run"), [250, 0, 0]);
    assert_eq!(node.gold().len(), 0);
    assert_eq!(node.teach(&rows, ""), [250, 0, 0]);
    assert_eq!(node.teach(&rows, ""), [0, 250, 0]);
    assert_eq!(node.teach("item7,size,70\nitem8,size,8\n", ""), [1, 1, 1]);
    assert_eq!(node.teach("item8,size,80\n", "--add"), [1, 0, 0]);
    let gold = node.gold();
    assert_eq!(gold.len(), 251);
    let seventh = gold.iter().filter(|one| one["subject"] == "item7");
    let seventh: Vec<_> = seventh.map(|one| &one["object"]).collect();
    assert_eq!(seventh, [&json!({"type": "Number", "value": 70})]);

    node.write(
        "holes.csv",
        "subject,predicate,value\nnew,size,1\n,size,2\n",
    );
    let told = node.refuses("gold import holes.csv");
    assert!(told.contains("1 line was refused"), "{told}");
    assert_eq!(node.gold().len(), 251);
    node.claim("A,geo://BO,capital,LaPaz\n");
    node.write("wide.tsv", "Code\tCapital\nBO\tSucre\n");
    node.says("gold import wide.tsv --subject geo://{Code}");
    assert_eq!(values(&node.answer("geo://BO capital")), ["Sucre"]);
}

#[test]
fn a_table_of_gold_standards_that_would_repeat_a_retracted_record_changes_nothing() {
    let node = CuratedNode::start();
    let dated = "--timestamp 2026-01-01T00:00:00Z";
    assert_eq!(node.teach("BO,capital,Sucre\n", dated), [1, 0, 0]);
    assert_eq!(node.teach("BO,capital,LaPaz\n", dated), [1, 0, 1]);
    let both = "BO,capital,LaPaz\nBO,capital,Oruro\n";
    assert_eq!(node.teach(both, dated), [1, 1, 0]);
    node.write("truth.csv", "subject,predicate,value\nBO,capital,Sucre\n");
    let told = node.refuses(&format!("gold import truth.csv {dated}"));
    assert!(told.contains("give another --timestamp"), "{told}");
    assert_eq!(node.gold().len(), 2);
    let others = "BO,capital,Sucre\nPE,capital,Lima\n";
    assert_eq!(node.teach(others, &format!("{dated} --add")), [1, 0, 0]);
    assert_eq!(node.teach("BO,capital,Sucre\n", ""), [1, 0, 2]);
}

#[test]
fn gold_judges_each_claim_of_a_list_once_so_that_a_perfect_source_gains() {
    let node = CuratedNode::start();
    node.says("predicate set author --many");
    let sources = [
        ("perfect", "Ann Bob Céline"),
        ("partial", "CELINE"),
        ("mistaken", "Ann Max"),
        ("greedy", "Ann Bob Celine Max"),
        ("wrong", "Max"),
    ];
    let mut rows = String::new();
    for (source, authors) in sources {
        // Give each source its own question, whose answer shows the trust in that source.
        rows += &format!("{source},source://{source},is,{source}\n");
        for author in authors.split(' ') {
            rows += &format!("{source},book://1,author,{author}\n");
        }
    }
    node.claim(&rows);
    node.teach(
        "book://1,author,Ann\nbook://1,author,Bob\nbook://1,author,Céline\n",
        "",
    );
    for _ in 0..2 {
        let checked = node.says("gold check --sign");
        assert_eq!(checked["outcomes"].as_array().unwrap().len(), 11);
        let trust = sources.map(|(source, _)| {
            let answer = node.answer(&format!(
                "source://{source} is --lens trust_aware_authority"
            ));
            format!("{:.2}", answer["winner"]["trust"].as_f64().unwrap())
        });
        assert_eq!(trust, ["0.65", "0.55", "0.45", "0.50", "0.40"]);
    }
}

#[test]
fn gold_is_compared_as_the_predicate_is_defined() {
    let node = CuratedNode::start();
    node.claim("A,geo://CM,capital,Yaounde\nA,geo://CM,people,28600000\n");
    node.teach("geo://CM,capital,Yaoundé\ngeo://CM,people,28647293\n", "");
    let listed = node.says("gold list");
    let verdicts = || {
        let mut verdicts = BTreeMap::new();
        for outcome in node.says("gold check")["outcomes"].as_array().unwrap() {
            let mut all = listed["gold_standards"].as_array().unwrap().iter();
            let gold = all.find(|gold| gold["id"] == outcome["gold"]).unwrap();
            let predicate = gold["envelope"]["predicate"].as_str().unwrap();
            verdicts.insert(predicate, outcome["correct"] == true);
        }
        (verdicts["capital"], verdicts["people"])
    };
    assert_eq!(verdicts(), (true, false));
    node.says("predicate set capital --compare exact");
    node.says("predicate set people --tolerance 0.5%");
    assert_eq!(verdicts(), (false, true));
}

#[test]
fn an_import_of_gold_tells_of_rows_that_differ_or_are_empty() {
    let node = CuratedNode::start();
    node.says("predicate set author --many");
    node.write(
        "truth.csv",
        "subject,predicate,value\nBO,capital,Sucre\nCM,capital,Yaounde\nBO,capital,LaPaz\n\
         CM,capital,Yaoundé\nFR,capital,\nbook,author,Ann\nbook,author,Bob\n",
    );
    let told = node.says("gold import truth.csv --dry-run");
    assert_eq!(told["empty"], 1);
    let differing = json!([{"subject": "BO", "predicate": "capital", "lines": [2, 4]}]);
    assert_eq!(told["differing"], differing);
    let told = node.prints("gold import truth.csv");
    assert!(told.contains("left out: 1 row without a value"), "{told}");
    assert!(
        told.contains("lines 2, 4: different values for BO capital"),
        "{told}"
    );
}

#[test]
fn a_median_that_would_never_be_taken_is_refused() {
    let node = CuratedNode::start();
    let obstacles = [
        ("--many", "give --one"),
        ("--type Text", "give --type Number"),
        ("--lens recency", "give --lens evidence"),
    ];
    for (flag, remedy) in obstacles {
        let told = node.refuses(&format!("predicate set heat --aggregate median {flag}"));
        assert!(told.contains(remedy), "{told}");
    }
    node.says("predicate set heat --aggregate median --type Number --lens evidence");
    node.refuses("predicate set heat --many");
    node.says("predicate set heat --many --aggregate none");
}

#[test]
fn a_report_names_its_shares_and_calls_nothing_agreed_that_is_opposed() {
    let node = CuratedNode::start();
    let rows = (0..19).map(|source| format!("S{source},geo://BO,capital,LaPaz\n"));
    node.claim(&(rows.collect::<String>() + "Z,geo://BO,capital,Sucre\n"));
    let report = node.prints("report geo://BO");
    assert!(report.contains("## capital: mostly agreed"), "{report}");
    assert!(
        report.contains("a share of 95.0 % of the evidence"),
        "{report}"
    );
    assert!(report.contains("| share of sources |"), "{report}");
    node.says("decide geo://BO capital LaPaz --reason seat");
    let report = node.prints("report geo://BO");
    assert!(report.contains("## capital: decided"), "{report}");
}

#[test]
fn ties_and_conflicts_are_counted_and_an_empty_result_says_what_was_asked() {
    let node = CuratedNode::start();
    let names = ["Ann", "Bob", "Cyd", "Dan", "Eve"];
    node.claim(
        &names
            .map(|name| format!("{name},book://1,editor,{name}\n"))
            .concat(),
    );
    let answer = node.answer("book://1 editor");
    let why = answer["explanation"].as_str().unwrap();
    assert!(why.starts_with("A tie of 5 values: "), "{why}");
    assert!(why.contains(" and 3 more weigh the same."), "{why}");
    let told = node.prints("contested");
    assert!(told.contains("1 question is contested in all"), "{told}");
    assert_eq!(
        node.prints("contested --kind spelling"),
        "No question has a conflict of the kind spelling.\n"
    );
    assert_eq!(node.says("learn")["status"], "stored");
    assert_eq!(
        node.prints("learn --prefix film://"),
        "There is nothing to learn: no question under film:// has claims to compare.\n"
    );
}

#[test]
fn a_query_can_set_the_tolerance_of_a_predicate_aside() {
    let node = CuratedNode::start();
    node.claim("A,geo://FR,people,66987244\nB,geo://FR,people,66977107\n");
    node.says("predicate set people --tolerance 0.5%");
    assert_eq!(node.answer("geo://FR people")["opposing"], 0);
    assert_eq!(
        node.answer("geo://FR people --tolerance none")["opposing"],
        1
    );
    assert_eq!(node.answer("geo://FR people --exact")["opposing"], 1);
}

#[test]
fn a_decided_list_is_shown_in_the_curators_spelling() {
    let node = CuratedNode::start();
    node.says("predicate set author --many");
    node.claim("A,book://1,author,Céline\nB,book://1,author,Céline\n");
    node.claim("C,book://1,author,CELINE\n");
    node.says("decide book://1 author Céline Bob --reason cover");
    assert_eq!(values(&node.answer("book://1 author")), ["Bob", "Céline"]);
    node.says("decide book://1 author celine --reason imprint");
    assert_eq!(values(&node.answer("book://1 author")), ["celine"]);
}

#[test]
fn a_decision_on_one_year_leaves_the_others_and_survives_its_correction() {
    let node = CuratedNode::start();
    let stated = node.says("assert t://a mayor Ann --valid-from 2020-01-01 --valid-to 2021-01-01");
    assert_eq!(stated["effect"]["counts"], true, "in its own period");
    node.says("record value correct t://a mayor Bo --period 1950");
    let told = node.refuses("decide t://a mayor Cy --reason vote");
    assert!(told.contains(r#""1950", "2020", "all""#), "{told}");
    assert_eq!(
        node.says("decide t://a mayor Cy --reason vote --period 1950")["decides"],
        true
    );
    node.says("record value correct t://a mayor Di --period 1950");
    let decided = node.answer("t://a mayor --valid-at 1950");
    assert_eq!(values(&decided), ["Di"]);
    assert_eq!(decided["decision"]["reason"], "vote");
    assert_eq!(values(&node.answer("t://a mayor --valid-at 2020")), ["Ann"]);
}

#[test]
fn a_list_is_changed_and_retracted_under_all_its_names() {
    let node = CuratedNode::start();
    node.says("record value correct t://old stop a b");
    node.says("record add alias t://old t://new");
    node.says("record value add t://new stop b c");
    node.says("record value remove t://new stop a");
    assert_eq!(values(&node.answer("t://new stop")), ["b", "c"]);
    node.says("retract t://new stop");
    assert!(values(&node.answer("t://old stop")).is_empty());
}

#[test]
fn a_removal_tells_a_replaced_claim_from_the_removed_value() {
    let node = CuratedNode::start();
    node.says("record value correct t://a stop Rome");
    node.says("record value correct t://a stop Bern Rome");
    let told = node.prints("record value remove t://a stop Bern");
    assert!(told.contains("  Rome  (did not count)\n"), "{told}");
    assert!(told.contains("  Bern\n"), "{told}");
    assert_eq!(values(&node.answer("t://a stop")), ["Rome"]);
}

#[test]
fn views_keep_the_periods_units_and_rules_of_their_claims() {
    let node = CuratedNode::start();
    node.write("z.csv", "N,P,rev\nz,2020,100\nz,2020-Q1,20\nz,2020-Q2,30\n");
    for command in [
        "import z.csv --subject z://{N} --period {P} --source z --yes",
        "decide z://z rev 21 --period 2020-Q1 --reason audit",
        "record value correct z://z staff 3 --period 1961",
        "predicate set tags --many",
        "assert y://a tags red",
        "assert y://a tags blue",
        "alias add tags labels --predicate",
        "keygen --out other.key",
        "record value correct x://a area 40 --unit km2 --key other.key",
        "record value correct x://a area 20 --unit mi2",
        "record value correct w://a load 5 --unit kg",
        "record value add w://a load 2 --unit lb",
    ] {
        node.says(command);
    }
    let table = |flags: &str| node.prints(&format!("show table --csv --prefix {flags}"));
    let series = table("z://");
    assert!(
        series.contains("z,2020-Q1,21,") && series.contains("z,2020,100,"),
        "{series}"
    );
    assert!(table("z:// --valid-at latest").contains("z,1961,,3"));
    assert!(table("y://").contains("blue; red"));
    until("the search index has the list", || {
        let found = node.prints("search blue");
        found.contains(" and 1 more").then_some(()).ok_or(found)
    });
    assert!(node.prints("contested --prefix x://").contains("22.8 %"));
    node.says("decide x://a area 41 --reason survey");
    assert!(table("x://").contains("subject,area (km2)"));

    let history = format!("{}/v1/history?subject=w://a&predicate=load", node.node.url);
    let (_, steps) = get(&client(), &history);
    assert!(steps.contains(r#""units":["kg","lb"]"#), "{steps}");
}

#[test]
fn an_author_decides_a_list_to_which_only_it_adds_a_value() {
    let node = CuratedNode::start();
    node.says("predicate set tags --many");
    node.claim("Ann,y://a,tags,red\nAnn,y://a,tags,blue\nBob,y://a,tags,red\n");
    let (_, said) = get(
        &client(),
        &format!("{}/v1/authors?wait_ms=5000", node.node.url),
    );
    assert_eq!(said.matches(r#""decides":1"#).count(), 1, "{said}");
    assert!(!said.contains(r#""wins":1"#), "{said}");
}

#[test]
fn declaring_many_values_warns_of_those_that_raw_claims_replaced() {
    let node = CuratedNode::start();
    for value in ["a", "b"] {
        node.says(&format!("assert t://raw tag {value}"));
    }
    let note = String::from_utf8(node.run_plain("predicate set tag --many").stderr).unwrap();
    assert!(note.contains("counts again if `stemedb assert`"), "{note}");
    assert_eq!(values(&node.answer("t://raw tag")), ["a", "b"]);
}

#[test]
fn an_undated_raw_claim_says_how_to_keep_the_periods_that_it_replaces() {
    let node = CuratedNode::start();
    node.says("assert t://ada job Helio --valid-from 2018-01-01 --valid-to 2022-01-01");
    let told = node.prints("assert t://ada job Acme");
    assert!(told.contains("`--valid-from today`"), "{told}");
    node.says("retract t://ada job Acme");
    node.says("assert t://ada job Acme --valid-from today");
    assert_eq!(
        values(&node.answer("t://ada job --valid-at 2019")),
        ["Helio"]
    );
    assert_eq!(values(&node.answer("t://ada job")), ["Acme"]);
}

#[test]
fn the_sources_of_added_items_are_not_explained_as_rivals() {
    let node = CuratedNode::start();
    for name in ["a", "b", "c"] {
        node.says(&format!("keygen --out {name}.key --name {name}"));
        node.says(&format!(
            "record value add t://1 tag {name} --key {name}.key"
        ));
    }
    let answer = node.answer("t://1 tag").to_string();
    let why = " and 2 more form a list from 3 sources, and no source opposes it.";
    assert!(answer.contains(why), "{answer}");
}
