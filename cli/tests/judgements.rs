//! Judgements of claims on real nodes. A retracted or withdrawn claim wins nowhere. An answer as of
//! an earlier moment is the same at every node, also after one was killed. A trace can be verified
//! without a node.

use crate::support::cluster::{ProcessCluster, until};
use model::lens::Lens;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;

const NODES: usize = 3;
const PLACE: &str = "geo://country/BO";
/// The date shared by the test's claims, so that none replaces another.
const SAID: &str = "2026-01-01";

/// A cluster, with the key files of an author and a curator.
struct JudgedCluster {
    cluster: ProcessCluster,
    author: String,
    curator: String,
}

impl JudgedCluster {
    /// Runs a command that signs a record with `key`, and returns the record's id.
    #[track_caller]
    fn signs(&self, node: usize, key: &str, what: &[&str]) -> String {
        let said = self.says(node, &[what, &["--key", key]].concat());
        said["id"].as_str().unwrap().to_owned()
    }

    /// Runs a command with `--json`, and parses its output.
    #[track_caller]
    fn says(&self, node: usize, arguments: &[&str]) -> Value {
        let url = self.cluster.clients[node].url().to_owned();
        serde_json::from_str(
            &self
                .cluster
                .done(node, &[&["--json", "--url", &url], arguments].concat()),
        )
        .unwrap()
    }

    /// Queries a node with the parameters `terms`.
    fn answer(&self, node: usize, terms: &[(&str, &str)]) -> Result<Value, String> {
        let terms: Vec<_> = terms
            .iter()
            .map(|(name, value)| (*name, (*value).to_owned()))
            .collect();
        let reply = self.cluster.clients[node]
            .get("/v1/query", &terms)
            .and_then(|reply| reply.taken());
        reply.map_err(|failure| failure.to_string())
    }

    /// Waits until `expected` wins as the capital on every node, under the lens `confidence`.
    /// Returns the reasons why other claims were excluded.
    #[track_caller]
    fn capital(&self, expected: &Value, terms: &[(&str, &str)]) -> Vec<String> {
        let asked = [
            ("subject", PLACE),
            ("predicate", "capital"),
            ("lens", "confidence"),
        ];
        let mut reasons = Vec::new();
        for node in 0..NODES {
            until("a node has heard it", || {
                let answer = self.answer(node, &[asked.as_slice(), terms].concat())?;
                let answer = &answer["result"]["answers"][0];
                let excluded = answer["excluded"].as_array().into_iter().flatten();
                reasons = excluded
                    .filter_map(|one| one["reason"].as_str().map(str::to_owned))
                    .collect();
                let winner = &answer["winner"]["object"]["value"];
                if winner == expected {
                    Ok(())
                } else {
                    Err(format!("{winner} is not {expected}: {answer}"))
                }
            });
        }
        reasons
    }
}

fn start() -> JudgedCluster {
    let cluster = ProcessCluster::start(NODES);
    let [author, curator] = ["author.key", "curator.key"].map(|file| {
        let path = cluster.folder().join(file).to_str().unwrap().to_owned();
        let made: Value =
            serde_json::from_str(&cluster.done(0, &["--json", "keygen", "--out", &path])).unwrap();
        (path, made["agent_id"].as_str().unwrap().to_owned())
    });
    cluster.done(0, &["curator", "add", &curator.1]);
    JudgedCluster {
        cluster,
        author: author.0,
        curator: curator.0,
    }
}

#[test]
fn a_retracted_or_withdrawn_claim_wins_nowhere_and_earlier_answers_stay() {
    let mut world = start();
    let author = world.author.clone();
    let atlas = world.signs(0, &author, &["source", "An old atlas", "--class", "expert"]);
    let sucre = [
        "assert",
        PLACE,
        "capital",
        "Sucre",
        "--confidence",
        "0.9",
        "--source",
        &atlas,
        "--timestamp",
        SAID,
    ];
    let sucre = world.signs(1, &author, &sucre);
    let la_paz = ["assert", PLACE, "capital", "La Paz", "--timestamp", SAID];
    let la_paz = world.signs(2, &author, &la_paz);
    assert_eq!(world.capital(&"Sucre".into(), &[]), Vec::<String>::new());
    let before = world.answer(0, &[("subject", PLACE)]).unwrap()["meta"]["as_of"]
        .as_str()
        .unwrap()
        .to_owned();

    // Wait for each node again: it computes the impact from its own copy of the records on sources,
    // whereas it may have relayed the query about the capital.
    let impact = |world: &JudgedCluster, place: &str| {
        for node in &world.cluster.clients {
            until("a node says what rests on the source", || {
                let reply = node
                    .get(&format!("/v1/sources/{atlas}/impact"), &[])
                    .and_then(|reply| reply.taken());
                let answer =
                    reply.map_err(|failure| failure.to_string())?["result"]["answers"][0].clone();
                if answer.pointer(place) == Some(&sucre.as_str().into()) {
                    Ok(())
                } else {
                    Err(answer.to_string())
                }
            });
        }
    };
    impact(&world, "/candidates/0/id"); // the claim still counts
    world.signs(2, &author, &["retract", &atlas, "--reason", "misprints"]);
    assert_eq!(world.capital(&"La Paz".into(), &[]), ["source_withdrawn"]);
    world.signs(0, &author, &["retract", &la_paz]);
    let mut reasons = world.capital(&Value::Null, &[]);
    reasons.sort();
    assert_eq!(reasons, ["retracted", "source_withdrawn"]);
    impact(&world, "/excluded/0/claim/id"); // the claim is now excluded

    // Collect the nodes' results under every lens, as of times before and after the judgements.
    let after = world.answer(0, &[("subject", PLACE)]).unwrap()["meta"]["as_of"]
        .as_str()
        .unwrap()
        .to_owned();
    let moment = "2026-01-01T00:00:00Z";
    let results_at = |world: &JudgedCluster, nodes: &[usize]| {
        let mut results = BTreeSet::new();
        for (lens, node) in
            Lens::all().flat_map(|lens| nodes.iter().map(move |node| (lens.as_str(), *node)))
        {
            for as_of in [&before, &after] {
                let then = [
                    ("subject", PLACE),
                    ("as_of", as_of),
                    ("lens", lens),
                    ("valid_at", moment),
                ];
                results.insert((
                    as_of.clone(),
                    lens,
                    world.answer(node, &then).unwrap()["result"].to_string(),
                ));
            }
        }
        results
    };
    until("late owners have their copies", || world.cluster.rested());
    let first = results_at(&world, &[0, 1, 2]);
    assert_eq!(first.len(), 2 * Lens::all().count(), "{first:#?}");
    assert!(
        first
            .iter()
            .all(|(as_of, _, result)| result.contains("source_withdrawn") == (*as_of == after)),
        "{first:#?}"
    );
    world.cluster.kill(1);
    assert_eq!(results_at(&world, &[0, 2]), first, "while a node is dead");
    world.cluster.run(1);
    until("all are back", || world.cluster.whole());
    assert_eq!(results_at(&world, &[0, 1, 2]), first);

    let edition = world.signs(1, &author, &["epoch", "the second edition"]);
    let first = world.signs(1, &author, &["assert", PLACE, "currency", "peso"]);
    let now = [
        "assert",
        PLACE,
        "currency",
        "boliviano",
        "--parent",
        &first,
        "--epoch",
        &edition,
    ];
    let now = world.signs(1, &author, &now);
    let vote = world.signs(2, &world.curator, &["vote", &now, "1"]);
    let trace = world.says(1, &["trace", &now]);
    let of = |place: &str| trace.pointer(place).cloned().unwrap_or_default();
    assert_eq!(
        [
            of("/ancestry/0/id"),
            of("/epoch/record/id"),
            of("/votes/0/id")
        ],
        [first, edition, vote].map(Value::from)
    );
    assert_eq!(
        (of("/votes_in_all"), of("/beyond")),
        (1.into(), "nothing".into())
    );
    let all = world.cluster.folder().join("all.json");
    fs::write(&all, trace.to_string()).unwrap();
    assert!(
        world
            .cluster
            .done(0, &["verify", "--bundle", all.to_str().unwrap()])
            .contains("signatures")
    );

    let file = world.cluster.folder().join("trace.json");
    let path = file.to_str().unwrap();
    let trace = world.says(1, &["trace", &sucre, "--out", path]);
    assert_eq!(trace["source"]["judgements"][0]["counts"], true);
    assert!(
        world
            .cluster
            .done(0, &["verify", "--bundle", path])
            .contains("signatures")
    );
    let forged = fs::read_to_string(&file)
        .unwrap()
        .replace("misprints", "no reason");
    fs::write(&file, forged).unwrap();
    assert!(
        world
            .cluster
            .refused(0, &["verify", "--bundle", path])
            .contains("do not verify")
    );
    world.cluster.stop();
}

#[test]
fn a_self_declared_regulator_outranks_no_agent_once_tiers_are_granted() {
    let world = start();
    let expert = world.curator.clone();
    let expert_id: Value =
        serde_json::from_str(&world.cluster.done(0, &["--json", "curator", "list"])).unwrap();
    let expert_id = expert_id["curators"][0]["agent_id"].as_str().unwrap();
    let claims = [
        (&world.author, "Sucre", "regulatory"),
        (&expert, "La Paz", "expert"),
    ];
    for (node, (key, capital, class)) in claims.into_iter().enumerate() {
        world.signs(
            node,
            key,
            &[
                "assert",
                PLACE,
                "capital",
                capital,
                "--source-class",
                class,
                "--confidence",
                "0.5",
            ],
        );
    }
    let decides = |capital: &str| {
        for node in 0..NODES {
            until("every node says so", || {
                let answer = world.answer(node, &[("subject", PLACE), ("lens", "authority")])?;
                let winner = &answer["result"]["answers"][0]["winner"];
                if winner["object"]["value"] == capital {
                    Ok(())
                } else {
                    Err(answer.to_string())
                }
            });
        }
    };
    decides("Sucre");
    world
        .cluster
        .done(0, &["tier", "grant", expert_id, "expert"]);
    world
        .cluster
        .done(1, &["settings", "set", "--tiers-open", "false"]);
    decides("La Paz");
    world.cluster.stop();
}

#[test]
fn a_curator_says_which_names_are_one_and_what_is_known_to_be_true() {
    let world = start();
    let author = world.author.clone();
    let curator = world.curator.clone();
    let other = "geo://country/Bolivia";
    let sucre = ["assert", other, "capital", "Sucre", "--confidence", "0.9"];
    let sucre = world.signs(0, &author, &[&sucre[..], &["--timestamp", SAID]].concat());
    let la_paz = ["assert", PLACE, "capital", "La Paz", "--timestamp", SAID];
    let la_paz = world.signs(1, &author, &la_paz);
    world.signs(2, &author, &["alias", PLACE, other]);
    assert_eq!(
        world.capital(&"La Paz".into(), &[("aliases", "follow")]),
        Vec::<String>::new(),
        "anybody may say so"
    );
    world.signs(2, &curator, &["alias", PLACE, other]);
    world.capital(&"Sucre".into(), &[("aliases", "follow")]);
    world.capital(&"La Paz".into(), &[]);
    world.signs(0, &author, &["assert", other, "must_use", "its right name"]);
    let rules = |aliases: &[&str]| {
        world.says(1, &[&["constraints", PLACE], aliases].concat())["result"].to_string()
    };
    assert!(
        rules(&["--aliases"]).contains("its right name")
            && rules(&[]).contains("its right name")
            && !rules(&["--no-aliases"]).contains("its right name")
    );
    for claim in [&sucre, &la_paz] {
        world.signs(2, &curator, &["vote", claim, "1"]);
    }
    let votes = |consistency| {
        let terms = [
            ("lens", "vote_aware_consensus"),
            ("aliases", "follow"),
            ("consistency", consistency),
        ];
        world
            .answer(0, &[[("subject", PLACE)].as_slice(), &terms].concat())
            .unwrap()["result"]
            .to_string()
    };
    assert_eq!(
        votes("one"),
        votes("all"),
        "an agent that votes under two names has one voice"
    );
    let third = "geo://country/BOL";
    for (from, to) in [(other, third), (third, PLACE)] {
        let alias = world.signs(1, &curator, &["alias", from, to]);
        for node in &world.cluster.clients {
            until("a node has the alias", || {
                let reply = node
                    .get(&format!("/v1/records/{alias}"), &[])
                    .and_then(|reply| reply.taken());
                reply.map(drop).map_err(|failure| failure.to_string())
            });
        }
    }
    world.capital(&"Sucre".into(), &[("aliases", "follow")]); // despite the alias cycle

    for node in 0..NODES {
        let gold = world.signs(
            node,
            &curator,
            &["gold", "add", PLACE, &format!("capital_{node}"), "Sucre"],
        );
        let known = world.says(node, &["gold", "list"])["gold_standards"].to_string();
        assert!(
            known.contains(&gold),
            "node {node} does not know at once what it has just taken"
        );
    }
    let wrong = world.signs(1, &curator, &["gold", "add", PLACE, "capital", "La Paz"]);
    world.signs(1, &author, &["retract", &wrong]);
    assert!(
        world
            .says(1, &["gold", "list"])
            .to_string()
            .contains(&wrong),
        "an author of something else has no say"
    );
    world.signs(1, &curator, &["retract", &wrong]);
    assert!(
        !world
            .says(1, &["gold", "list"])
            .to_string()
            .contains(&wrong),
        "it was taken back"
    );
    world.signs(0, &curator, &["gold", "add", PLACE, "capital", "Sucre"]);
    let outcomes = world.says(0, &["gold", "check", "--sign", "--key", &curator]);
    assert_eq!(
        (&outcomes["signed"], &outcomes["outcomes"][0]["correct"]),
        (&true.into(), &false.into())
    );
    let asked = [("subject", PLACE), ("lens", "trust_aware_authority")];
    for node in 0..NODES {
        until("the author is trusted less", || {
            let trust =
                world.answer(node, &asked)?["result"]["answers"][0]["winner"]["trust"].as_f64();
            if trust.is_some_and(|trust| trust < 0.5) {
                Ok(())
            } else {
                Err(format!("{trust:?}"))
            }
        });
    }
    world.cluster.stop();
}

#[test]
fn similar_claims_are_found_at_every_node_also_after_one_was_killed() {
    let mut world = start();
    let claims = [
        ("a", "[1, 0.125]", "00000000000000ff"),
        ("b", "[0.125, 1]", "ff00000000000000"),
    ];
    let line = |(name, vector, hash)| {
        format!(
            concat!(
                r#"{{"source":"eye","subject":"img://{name}","predicate":"shows","#,
                r#""object":{{"type":"Text","value":"a face"}},"#,
                r#""vector":{vector},"visual_hash":"{hash}"}}"#,
            ),
            name = name,
            vector = vector,
            hash = hash
        )
    };
    let file = world.cluster.folder().join("images.ndjson");
    fs::write(&file, claims.map(line).join("\n")).unwrap();
    let keys = world.cluster.folder().join("keys");
    let url = world.cluster.urls()[0].clone();
    let [file, keys] = [&file, &keys].map(|path| path.to_str().unwrap());
    let time = "2026-01-01T00:00:00Z";
    world.cluster.done(
        0,
        &[
            "--url",
            &url,
            "--key-dir",
            keys,
            "import",
            file,
            "--timestamp",
            time,
        ],
    );
    let found = |world: &JudgedCluster, node, terms: &[(&str, &str)]| {
        let page = world.answer(node, terms).unwrap();
        assert!(
            page["meta"]["stable_at"].is_null(),
            "nearer claims may come and push these out: {page}"
        );
        let answers = page["result"]["answers"].as_array().unwrap().clone();
        answers
            .iter()
            .map(|answer| answer["subject"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    let all_find = |world: &JudgedCluster| {
        for node in 0..NODES {
            assert_eq!(
                found(world, node, &[("vector", "2,0")]),
                ["img://a"],
                "by direction"
            );
            assert_eq!(
                found(world, node, &[("vector", "1,1"), ("similarity", "0.5")]),
                ["img://a", "img://b"]
            );
            assert_eq!(
                found(world, node, &[("visual_hash", "fe00000000000000")]),
                ["img://b"],
                "one bit differs"
            );
            assert!(found(world, node, &[("visual_hash", "0f0f0f0f0f0f0f0f")]).is_empty());
        }
    };
    until("late owners have their copies", || world.cluster.rested());
    all_find(&world);
    world.cluster.kill(1);
    world.cluster.run(1);
    until("all are back", || world.cluster.whole());
    all_find(&world);
    world.cluster.stop();
}
