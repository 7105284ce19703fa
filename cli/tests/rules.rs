//! `stemedb predicate rule`, on real nodes.

use crate::aliased_reads::{AliasCluster, curated, get, same, same_predicate, says};
use crate::disputes::taken_back;
use crate::support::cluster::until;
use crate::support::folder::NodeFolder;
use crate::support::key;
use expect_test::expect;
use model::record::{OpaqueKind as _, Predicate, PredicateRule, RuleTerms, Subject};
use model::{AgentId, Record, RecordBody};
use serde_json::Value;
use stemedb_client::NodeClient;

const FORBES: &str = "id,revenue,country\nacme,100,Switzerland\nbolt,200,France\ncore,300,Peru\n";
const DBPEDIA: &str =
    "id,revenue,country\nacme,110,CH\nbolt,250,FR\ncore,350,Peru\ndart,400,Chad\n";
const WEB: &str = "id,revenue,country\ncore,350,Peru\ndart,450,Chad\n";

fn import(node: &NodeFolder, source: &str, table: &str, flags: &str) {
    node.write("t.csv", table);
    let line = format!("import t.csv --subject co://{{id}} --source {source} {flags}");
    node.run(line.trim_end());
}

fn merged(tables: [(&str, &str); 3]) -> NodeFolder {
    let node = NodeFolder::start();
    node.run("identity add --name cat");
    node.run("agent curator add cat");
    for (source, table) in tables {
        import(&node, source, table, "");
    }
    node
}

fn three_sources() -> NodeFolder {
    merged([("Forbes", FORBES), ("DBpedia", DBPEDIA), ("Web", WEB)])
}

fn revenues(node: &NodeFolder) -> String {
    let table = node.prints("show table --predicate revenue --csv");
    let revenues = table.lines().skip(1).flat_map(|row| row.split(',').nth(1));
    Vec::from_iter(revenues).join(" ")
}

#[test]
fn a_rule_is_tried_signed_explained_and_taken_back_and_outlives_an_edition() {
    let node = three_sources();
    assert_eq!(revenues(&node), "110 250 350 450");
    let rule = "predicate rule set revenue --prefer Forbes --prefer dbpedia";
    expect![[r#"
        ~ co://acme  revenue  110 → 100
        ~ co://bolt  revenue  250 → 200
        ~ co://dart  revenue  450 → 400
        4 questions compared: 3 answers would change if a curator signs this.
    "#]]
    .assert_eq(&node.prints(&format!("{rule} --dry-run")));
    assert_eq!(revenues(&node), "110 250 350 450");

    let before = node.json("query co://acme revenue")["meta"]["as_of"].clone();
    let id = node.json(rule)["id"].as_str().unwrap().to_owned();
    assert_eq!(revenues(&node), "100 200 350 400");
    let answer = |flags: &str| {
        node.json(format!("query co://acme revenue {flags}").trim_end())["result"]["answers"][0]
            .clone()
    };
    let now = answer("");
    assert_eq!(
        (&now["rule"], &now["tie"]),
        (&id.as_str().into(), &false.into())
    );
    let why = now["explanation"].as_str().unwrap();
    assert!(why.contains(&format!("Rule {id:.8} prefers")), "{why}");
    let earlier = answer(&format!("--as-of {}", before.as_str().unwrap()));
    assert_eq!(
        (&earlier["rule"], &earlier["tie"]),
        (&Value::Null, &true.into())
    );
    assert!(node.run(rule).contains("No rule changes"));

    let strict = node.json("predicate rule set revenue --strict");
    assert_eq!(revenues(&node), "100 200 300 400");
    import(&node, "Forbes", &FORBES.replace("300", "320"), "");
    assert_eq!(revenues(&node), "100 200 320 400");
    node.run("predicate rule set revenue --prefix co://bolt --fallback largest");
    assert_eq!(revenues(&node), "100 250 320 400");
    let late = node.warns("predicate rule set revenue --ties --timestamp 2020-01-01");
    assert!(late.contains("is newer"), "{late}");
    node.run(&format!("retract {:.8}", strict["id"].as_str().unwrap()));
    assert_eq!(revenues(&node), "100 250 350 400");
    node.run("predicate rule remove revenue --prefix co://bolt");
    assert_eq!(revenues(&node), "100 200 350 400");
}

#[test]
fn a_file_of_rules_gives_the_same_table_after_either_order_of_import() {
    let node = three_sources();
    node.run("predicate rule set revenue --prefer Forbes --fallback smallest");
    let synonyms = "predicate rule set country --synonyms Switzerland=CH --synonyms France=FR";
    let tried = node.prints(&format!("{synonyms} --dry-run"));
    assert!(tried.contains("country  CH → Switzerland"), "{tried}");
    node.run(synonyms);
    node.run("predicate rule set country --synonyms Schweiz=CH");
    node.run("predicate rule set country --synonyms Switzerland=CH");
    let file = node.prints("predicate rule export");
    expect![[r#"
        [[rule]]
        predicate = "country"
        synonyms = [["Switzerland", "CH", "Schweiz"], ["France", "FR"]]

        [[rule]]
        predicate = "revenue"
        prefer = ["Forbes"]
        fallback = "smallest"
    "#]]
    .assert_eq(&file);
    let table = node.prints("show table --csv");
    assert!(table.contains("co://acme,Switzerland,100"), "{table}");
    assert!(!node.prints("contested").contains("country"));

    let other = merged([("Web", WEB), ("DBpedia", DBPEDIA), ("Forbes", FORBES)]);
    other.run("predicate rule set unused --fallback newest");
    other.write("rules.toml", &file);
    other.run("predicate rule apply rules.toml --prune");
    assert_eq!(other.prints("show table --csv"), table);
    assert_eq!(other.prints("predicate rule export"), file);
    assert!(
        other
            .run("predicate rule apply rules.toml")
            .contains("No rule changes")
    );

    // Another curator's machine has none of the sources' keys.
    let listed = other.prints("predicate rule list --key-dir elsewhere");
    assert!(listed.contains("Forbes, then the smallest"), "{listed}");
}

#[test]
fn rules_follow_the_names_of_predicates_and_subjects() {
    let node = three_sources();
    node.run("alias add turnover revenue --predicate");
    node.run("predicate rule set turnover --fallback smallest --strict");
    assert_eq!(revenues(&node), "100 200 300 400");
    node.run("predicate rule set revenue --prefer DBpedia");
    assert_eq!(revenues(&node), "110 250 350 400");
    node.run("predicate rule remove turnover");
    assert_eq!(revenues(&node), "110 250 350 400");

    node.run("alias add old://acme co://acme");
    node.run("predicate rule set revenue --prefix old:// --prefer Forbes");
    assert_eq!(revenues(&node), "100 250 350 400");
}

#[test]
fn a_curator_with_a_prefix_rules_and_prunes_only_there() {
    let node = three_sources();
    node.run("predicate rule set revenue --prefer Forbes");
    node.run("identity add --name tom --out keys/tom.key");
    node.run("agent curator add tom --prefix co://acme");
    let said = node.run("predicate rule set revenue --prefer DBpedia --key tom");
    assert!(said.contains("the rule needs a prefix"), "{said}");
    assert_eq!(revenues(&node), "100 200 350 450");
    node.run("predicate rule set revenue --prefix co://acme --prefer DBpedia --key tom");
    assert_eq!(revenues(&node), "110 200 350 450");

    node.write("none.toml", "");
    let tried = node.prints("predicate rule apply none.toml --prune --dry-run --key tom");
    assert!(tried.contains("110 → 100\n1 question compared"), "{tried}");
}

#[test]
fn a_rule_that_makes_no_sense_is_refused_with_its_reason() {
    let node = three_sources();
    node.write("twice.toml", &"[[rule]]\npredicate = 'a'\n".repeat(2));
    node.write(
        "typo.toml",
        "[[rule]]\npredicate = 'a'\nprefers = ['Web']\n",
    );
    let second_is_bad = "[[rule]]\npredicate = 'a'\nfallback = 'newest'\n\
                         [[rule]]\npredicate = 'b'\nfallback = 'best'\n";
    node.write("half.toml", second_is_bad);
    for (line, reason) in [
        (
            "set revenue --prefer Fobres",
            "no source is named Fobres; there are",
        ),
        ("set revenue --prefer Web --prefer web", "each source once"),
        ("set revenue --strict", "since the rule is strict"),
        ("set country --synonyms CH", "two or more values"),
        (
            "set country --synonyms Peru=PE --synonyms Chad=peru",
            "in one set only",
        ),
        ("remove revenue", "there is no rule for revenue"),
        ("apply twice.toml", "two rules for a"),
        ("apply typo.toml", "unknown field `prefers`"),
        ("apply half.toml", "the rule for b"),
    ] {
        let said = node.warns(&format!("predicate rule {line}"));
        assert!(said.contains(reason), "{line}: {said}");
    }
    assert_eq!(
        node.prints("predicate rule list"),
        "No curator has set a rule yet.\n"
    );
    node.run("identity add --name stranger --out keys/stranger.key");
    let said = node.run("predicate rule set revenue --prefer Forbes --key stranger");
    assert!(said.contains("without effect"), "{said}");
    assert_eq!(revenues(&node), "110 250 350 450");
}

fn prefers(author: u8, prefix: Option<&str>) -> Record {
    curated(|authors, timestamp| {
        let rule = PredicateRule {
            authors,
            timestamp,
            predicate: Predicate::new("is").unwrap(),
            prefix: prefix.map(|prefix| Subject::new(prefix).unwrap()),
            terms: RuleTerms {
                sources: vec![AgentId(key(author).verifying_key().to_bytes())],
                is_strict: true,
                ..RuleTerms::default()
            },
        };
        RecordBody::Opaque(Box::new(rule.into_opaque()))
    })
}

#[test]
fn every_node_of_a_cluster_applies_rules() {
    let cluster = AliasCluster::start();
    every_node_goes_by_a_rule_and_a_key_sees_only_those_on_its_subjects(&cluster);
    every_node_takes_predicates_together_under_all_names(&cluster);
}

fn every_node_goes_by_a_rule_and_a_key_sees_only_those_on_its_subjects(cluster: &AliasCluster) {
    let subjects = ["hr://a/1", "hr://ab/1"];
    let values = [(1, "one"), (2, "two"), (3, "two"), (4, "four")];
    let claims = subjects.map(|it| values.map(|(author, value)| says(author, it, "is", value)));
    cluster.store(claims.as_flattened());
    let all_answer = |clients: &[NodeClient], expected: [&str; 2]| {
        for client in clients {
            until("queries and the table go by the rules", || {
                let get = |path, subject: &str, column| {
                    let terms = [("subject", subject.to_owned()), (column, "is".to_owned())];
                    client.get(path, &terms).unwrap().taken().unwrap()["result"].clone()
                };
                let asked = subjects.map(|it| {
                    get("/v1/query", it, "predicate")["answers"][0]["winner"]["object"]["value"]
                        .clone()
                });
                let rows = subjects.map(|it| get("/v1/table", it, "columns").to_string());
                let are_shown = rows.iter().zip(expected).all(|(row, it)| row.contains(it));
                (asked == expected && are_shown)
                    .then_some(())
                    .ok_or(format!("{asked:?} {rows:?}"))
            });
        }
    };
    all_answer(&cluster.0.clients, ["two", "two"]);
    let narrow = prefers(4, Some("hr://a"));
    cluster.store(&[prefers(1, None), narrow.clone()]);
    all_answer(&cluster.0.clients, ["four", "one"]);

    let team = cluster.clients_with(&["read hr://ab"]).remove(1);
    let listed = team.get("/v1/rules", &[]).unwrap().taken().unwrap();
    assert_eq!(listed["rules"].as_array().unwrap().len(), 1, "{listed}");
    assert!(!listed.to_string().contains("hr://a"), "{listed}");
    let hidden = team.get(&format!("/v1/records/{}", narrow.id()), &[]);
    assert_eq!(hidden.unwrap().status, 404);
    let body = model::canonical::canonical_bytes(prefers(2, None).envelope().body()).to_vec();
    let tried = team.post("/v1/rules/preview", &[], "application/x-ndjson", &body);
    let tried = tried.unwrap().taken().unwrap()["result"].clone();
    assert_eq!(
        (&tried["checked"], &tried["changes"][0]["subject"]),
        (&1.into(), &"hr://ab/1".into())
    );

    cluster.store(&[taken_back(&narrow)]);
    all_answer(&cluster.0.clients, ["one", "one"]);
}

/// Sets up four sources on a position. No source has both the most common latitude and the most
/// common longitude of `a`.
fn four_positions() -> NodeFolder {
    let node = NodeFolder::start();
    node.add_curator();
    for (source, position) in [("A", "1,7"), ("B", "1,8"), ("C", "2,9"), ("D", "3,9")] {
        import(
            &node,
            source,
            &format!("id,lat,lon\na,{position}\nb,5,6\n"),
            "",
        );
    }
    node
}

#[test]
fn predicates_that_belong_together_come_from_one_source_however_they_are_asked() {
    let node = four_positions();
    let longitude = || node.json("query co://a lon")["result"]["answers"][0].clone();
    assert_eq!(longitude()["winner"]["object"]["value"], 9);
    let rule = "predicate rule set lat --together lon --prefer A";
    expect![[r#"
        ~ co://a  lon  9 → 8
        4 questions compared: 1 answer would change if a curator signs this.
    "#]]
    .assert_eq(&node.prints(&format!("{rule} --dry-run")));
    node.run(rule);
    node.run("predicate rule set lon --prefer A");
    let why = longitude()["explanation"].as_str().unwrap().to_owned();
    assert!(why.ends_with("takes lat and lon together from A."), "{why}");
    let table = |flags: &str| node.prints(format!("show table --csv {flags}").trim_end());
    assert_eq!(table(""), "subject,lat,lon\nco://a,1,7\nco://b,5,6\n");
    assert_eq!(
        table("--predicate lon --where lon=7"),
        "subject,lon\nco://a,7\n"
    );

    // Changing only a latitude also changes the winning longitude.
    node.write("t.csv", "id,lat,lon\na,2,7\nb,5,6\n");
    let imported = node.run("import t.csv --subject co://{id} --source A");
    assert!(imported.contains("2 answers changed"), "{imported}");
    assert_eq!(longitude()["winner"]["object"]["value"], 9);
    let client = NodeClient::new(&node.node.url).unwrap();
    let history = get(&client, "/v1/history", "subject=co://a&predicate=lon");
    let steps = history["result"]["steps"].as_array().unwrap().iter();
    let changed = steps.filter(|step| step["changed"] == true).take(4);
    let held = Vec::from_iter(changed.map(|it| it["holds"]["values"][0]["value"].to_string()));
    assert_eq!(held, ["9", "7", "8", "9"], "{history}");

    let overlapping = node.run("predicate rule set height --together lon");
    assert!(
        overlapping.contains("name them all in one rule"),
        "{overlapping}"
    );
    let refused = node.warns("predicate rule set lat --together lat");
    assert!(refused.contains("predicates other than"), "{refused}");
}

fn every_node_takes_predicates_together_under_all_names(cluster: &AliasCluster) {
    let subjects = Vec::from_iter((0..6).map(|number| format!("geo://{number}")));
    let mut records = Vec::new();
    for subject in &subjects {
        let other = format!("{subject}/other");
        records.extend([
            says(1, subject, "lat", "north"),
            says(1, &other, "longitude", "east"),
            says(2, subject, "lat", "south"),
            says(3, subject, "lat", "south"),
            says(4, subject, "lon", "west"),
            says(5, subject, "lon", "west"),
            same(&other, subject),
        ]);
    }
    records.push(same_predicate("longitude", "lon"));
    records.extend([1, 2, 3].map(|it| {
        says(
            it,
            "geo://plain",
            "lat",
            ["south", "north"][usize::from(it == 1)],
        )
    }));
    records.push(says(1, "geo://plain", "longitude", "east"));
    records.push(curated(|authors, timestamp| {
        let rule = PredicateRule {
            authors,
            timestamp,
            predicate: Predicate::new("lat").unwrap(),
            prefix: None,
            terms: RuleTerms {
                together: vec![Predicate::new("lon").unwrap()],
                ..RuleTerms::default()
            },
        };
        RecordBody::Opaque(Box::new(rule.into_opaque()))
    }));
    cluster.store(&records);
    for client in &cluster.0.clients {
        for subject in subjects.iter().map(String::as_str).chain(["geo://plain"]) {
            let asked = format!("subject={subject}&predicate=lat&aliases=follow");
            let answer = &get(client, "/v1/query", &asked)["result"]["answers"][0];
            assert_eq!(answer["winner"]["object"]["value"], "north", "{answer}");
        }
        for (column, value) in [("lat", "north"), ("lon", "east")] {
            let table = get(
                client,
                "/v1/table",
                &format!("prefix=geo://&columns={column}"),
            );
            let rows = table["result"]["rows"].as_array().unwrap();
            let held = Vec::from_iter(rows.iter().map(|row| &row["cells"][column]["value"]));
            assert_eq!(held, [value; 7]);
        }
    }
}

#[test]
fn a_rule_under_a_former_name_says_that_it_does_not_apply_and_an_export_has_its_rules() {
    let node = three_sources();
    node.run("alias add --predicate turnover revenue");
    node.run("predicate rule set revenue --prefer Forbes");
    let shadowed = node.run("predicate rule set turnover --prefer Web");
    assert!(
        shadowed.contains("the rule for revenue applies in its place"),
        "{shadowed}"
    );
    assert!(
        node.warns("predicate rule list")
            .contains("turnover does not apply")
    );
    let rules = |part| {
        node.prints(&format!("record export {part}"))
            .matches("predicate_rule")
            .count()
    };
    assert_eq!(
        (rules("--prefix co://acme"), rules("--predicate country")),
        (2, 0) // the rule under the predicate's other name applies once the first is removed
    );
}
