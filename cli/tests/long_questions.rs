//! A question whose claims exceed the memory limit is answered from each author's latest statement,
//! and blocks no other question.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::folder::NodeFolder;
use crate::support::{NodeServer, claim, client, get, key, post, sign, vote};
use api_types::answer::{StatementList, TableHead};
use api_types::json::envelope_json;
use ed25519_dalek::SigningKey;
use model::record::{Authors, Brief, Retraction, RetractionScope, SourceClass, Subject};
use model::{AgentId, Record, RecordBody, Timestamp, acceptance};
use serde_json::Value;

/// Number of large claims: about 36 MB in total, more than one read may load.
const NOTES: u64 = 600;
const IMPORT: &str = "import p.csv --subject p://{sku} --source Shop";

#[test]
fn a_question_of_any_size_is_answered_by_the_last_word_and_a_list_goes_on_behind_it() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let client = client();
    let signer = key(1);
    let note = |subject, number: u64| {
        let text = format!("{number} {}", "word ".repeat(12_000));
        [
            envelope_json(
                claim(
                    &signer,
                    subject,
                    "summary",
                    &text,
                    1_700_000_000_000 + number,
                )
                .envelope(),
            ),
            b"\n".to_vec(),
        ]
        .concat()
    };
    let send = |lines: Vec<u8>| {
        let (status, said) = post(&client, &format!("{}/v1/records", server.url), &lines).unwrap();
        assert!(
            status == 200 && said.lines().all(|line| line.contains("\"created\"")),
            "{said}"
        );
    };
    send([note("notes/a", 0), note("notes/z", 0)].concat());
    for first in (0..NOTES).step_by(50) {
        send(
            (first..first + 50)
                .flat_map(|number| note("notes/m", number))
                .collect(),
        );
    }
    let ask = |query: &str| -> Value {
        let (status, said) = get(&client, &format!("{}/v1/query?{query}", server.url));
        assert_eq!(status, 200, "{said}");
        serde_json::from_str(&said).unwrap()
    };

    let answer = ask("subject=notes/m&predicate=summary&lens=recency");
    let newest = answer["result"]["answers"][0]["winner"]["object"]["value"]
        .as_str()
        .unwrap();
    assert!(newest.starts_with(&format!("{} ", NOTES - 1)));
    let answered = &answer["result"]["answers"][0];
    assert_eq!(answered["runners_up"], serde_json::json!([]));
    assert_eq!(
        answer["meta"]["abridged"],
        Value::Null,
        "no claim that counts is left out"
    );

    let id = answered["winner"]["id"].as_str().unwrap();
    let (status, trace) = get(&client, &format!("{}/v1/trace/{id}", server.url));
    assert!(status == 200 && trace.contains(id), "{trace}");

    let mut seen = Vec::new();
    let mut cursor = String::new();
    loop {
        let page = ask(&format!("prefix=notes/&limit=1&detail=brief{cursor}"));
        let answers = page["result"]["answers"].as_array().unwrap();
        seen.extend(
            answers
                .iter()
                .map(|answer| answer["subject"].as_str().unwrap().to_owned()),
        );
        match page["meta"]["cursor"].as_str() {
            Some(next) => cursor = format!("&cursor={next}"),
            None => break,
        }
    }
    assert_eq!(seen, ["notes/a", "notes/m", "notes/z"]);
}

#[test]
#[ignore = "a slow variant"]
fn retractions_by_strangers_change_no_answer_however_many_they_are() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let client = client();
    let send = |lines: Vec<u8>| {
        let (status, said) = post(&client, &format!("{}/v1/records", server.url), &lines).unwrap();
        assert!(status == 200 && !said.contains("refused"), "{said}");
    };
    let answer = || {
        let (status, said) = get(&client, &format!("{}/v1/query?subject=a", server.url));
        assert_eq!(status, 200, "{said}");
        let said: Value = serde_json::from_str(&said).unwrap();
        assert_eq!(said["meta"]["abridged"], Value::Null);
        said["result"]["answers"][0]["winner"]["id"].clone()
    };
    let target = claim(&key(1), "a", "is", "true", 1);
    let retraction = |signer: &SigningKey, number: u64| {
        let body = Retraction {
            authors: Authors::new(vec![AgentId(signer.verifying_key().to_bytes())]).unwrap(),
            timestamp: Timestamp::from_ms(number).unwrap(),
            target: target.id(),
            scope: RetractionScope::Subject(Subject::new("a").unwrap()),
            reason: Brief::new("").unwrap(),
        };
        let signed = acceptance::sign(body.into(), std::slice::from_ref(signer)).unwrap();
        [envelope_json(signed.envelope()), b"\n".to_vec()].concat()
    };
    send(envelope_json(target.envelope()));
    for stranger in (2..30).map(key) {
        send(
            (0..1_000)
                .flat_map(|number| retraction(&stranger, number))
                .collect(),
        );
    }
    assert_eq!(answer(), target.id().to_string());
    send(retraction(&key(1), 2));
    assert_eq!(
        answer(),
        Value::Null,
        "that of its author is found among them"
    );
}

#[test]
#[ignore = "a slow variant"]
fn every_author_of_a_large_question_counts_whichever_node_is_asked() {
    const AUTHORS: u16 = 450;
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let opinion = |author: u16| {
        let mut secret = [7; 32];
        secret[..2].copy_from_slice(&author.to_le_bytes());
        let signer = SigningKey::from_bytes(&secret);
        let text = format!("{} {}", author % 2, "word ".repeat(13_000)); // 29 MB in all
        let claim = claim(&signer, "notes/m", "summary", &text, 1_700_000_000_000);
        [envelope_json(claim.envelope()), b"\n".to_vec()].concat()
    };
    let authors: Vec<_> = (0..AUTHORS).collect();
    for some in authors.chunks(50) {
        let lines: Vec<_> = some.iter().copied().flat_map(opinion).collect();
        let url = format!("{}/v1/records", cluster.clients[0].url());
        let (status, said) = post(&client(), &url, &lines).unwrap();
        assert!(status == 200 && !said.contains("refused"), "{said}");
    }
    let terms = [
        ("subject", "notes/m"),
        ("predicate", "summary"),
        ("lens", "consensus"),
        ("detail", "brief"),
        ("claims", "1"),
    ]
    .map(|(name, value)| (name, value.to_owned()));
    for node in &cluster.clients {
        until("all are heard", || {
            let answer = node
                .get("/v1/query", &terms)
                .and_then(|reply| reply.taken());
            let answer = answer.map_err(|failure| failure.to_string())?;
            let meta = &answer["meta"];
            let is_whole =
                meta["abridged"].is_null() && meta["more_claims"][0]["claims"] == AUTHORS;
            if is_whole {
                Ok(())
            } else {
                Err(meta.to_string())
            }
        });
    }
}

#[test]
fn a_flood_of_one_author_pushes_no_other_out_of_an_answer() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let client = client();
    let say = |author: u8, text: &str, at: u64| {
        let body = envelope_json(claim(&key(author), "notes/m", "summary", text, at).envelope());
        let (status, said) = post(&client, &format!("{}/v1/assert", server.url), &body).unwrap();
        assert_eq!(status, 201, "{said}");
    };
    say(1, "brief", 2);
    for number in 0..NOTES {
        say(2, &format!("{number} {}", "-".repeat(60_000)), 1);
    }
    let url = format!(
        "{}/v1/query?prefix=notes/&lens=recency&claims=1",
        server.url
    );
    let page: Value = serde_json::from_str(&get(&client, &url).1).unwrap();
    assert_eq!(page["meta"]["abridged"][0]["subject"], "notes/m");
    assert!(page["result"]["answers"][0]["winner"]["object"]["value"] == "brief");
}

#[test]
fn old_votes_and_filters_give_the_same_answers_for_a_history_of_any_length() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let send = |route: &str, records: &[Record]| {
        let lines = Vec::from_iter(records.iter().map(|it| envelope_json(it.envelope())));
        let url = format!("{}/v1/{route}", server.url);
        let (status, said) = post(&client(), &url, &lines.join(&b'\n')).unwrap();
        assert!(status < 300 && !said.contains("refused"), "{said}");
        said
    };
    for length in [3, 40, 1_100] {
        let subject = &format!("s://{length}/a");
        let reading = |at: u64| claim(&key(1), subject, "is", &at.to_string(), at * 10);
        let mut first = reading(1).envelope().body().assertion().unwrap().clone();
        first.source_class = SourceClass::Regulatory;
        let first = sign(&key(1), first.into());
        let rival = claim(&key(2), subject, "is", "rival", 1);
        // Two voters turn from the rival to the first reading, which is then replaced.
        let mut records = vec![vote(&key(5), subject, reading(length).id())];
        for voter in [3, 4].map(key) {
            let early = vote(&voter, subject, rival.id());
            let mut late = early.envelope().body().vote().unwrap().clone();
            (late.target, late.timestamp) = (first.id(), Timestamp::from_ms(2).unwrap());
            records.extend([early, sign(&voter, RecordBody::Vote(Box::new(late)))]);
        }
        records.extend([first, rival]);
        records.extend((2..=length).map(reading));
        send("records", &records);

        for selection in [
            format!("subject={subject}&predicate=is"),
            format!("prefix={subject}"),
        ] {
            let ask = |terms: &str| {
                let url = format!("{}/v1/query?{selection}&{terms}", server.url);
                let mut page: Value = serde_json::from_str(&get(&client(), &url).1).unwrap();
                assert!(page["result"]["answers"][0].is_object(), "{url}: {page}");
                page["result"]["answers"][0].take()
            };
            let voted = ask("lens=vote_aware_consensus");
            assert_eq!(voted["winner"]["object"]["value"], length.to_string());
            let filtered = ask("source_class=regulatory");
            assert_eq!(filtered["winner"], Value::Null);
            assert_eq!(filtered["more_excluded"] == true, length > 3);
            let listed = ask("source_class=regulatory&lens=none");
            assert_eq!(listed["excluded"].as_array().unwrap().len(), 1);
        }
        for (at, counts) in [(15, false), (length * 10 + 1, true)] {
            let said = send(
                "assert?effect=true",
                &[claim(&key(1), subject, "is", "new", at)],
            );
            assert!(said.contains(&format!("\"counts\":{counts}")), "{said}");
            assert!(!counts || said.contains(&reading(length).id().to_string()));
        }
    }
}

/// Imports the prices of the given days. The price of `a` changes daily, and that of `b` never.
fn import_days(node: &NodeFolder, days: std::ops::RangeInclusive<u32>) {
    for day in days {
        node.write("p.csv", &format!("sku,price\na,{day}\nb,0\n"));
        let said = node.run(&format!("{IMPORT} --date 2025-01-{day:02}"));
        let counted = "1 answer changed: 0 new, 1 with another value";
        assert!(day == 1 || said.contains(counted), "{said}");
    }
}

#[test]
fn after_many_editions_an_answer_lists_the_recent_claims_and_leads_to_the_rest() {
    let node = NodeFolder::start();
    import_days(&node, 1..=22);
    let ask = |flags: &str| node.json(&format!("query p://a price{flags}"))["result"].clone();
    let listed = |flags| {
        let answer = &ask(flags)["answers"][0];
        let count = answer["excluded"].as_array().unwrap().len();
        (count, answer["more_excluded"] == true)
    };
    assert_eq!(listed(""), (9, true));
    assert_eq!(listed(" --lens none"), (21, false));
    assert_eq!(ask(""), ask(" --consistency all"));
    assert!(node.prints("query p://a price").contains("--lens none"));
    let table = || node.prints("show table --prefix p:// --csv");
    assert!(table().contains("p://a,22"));

    // The latest edition wins, although the index has its claim behind all others.
    node.write("p.csv", "sku,price\na,77\nb,0\n");
    node.run(&format!("{IMPORT} --date 2024-01-01"));
    assert!(table().contains("p://a,77"));
    assert_eq!(ask("")["answers"][0]["winner"]["object"]["value"], 77);
}

#[test]
fn the_changes_of_a_joined_row_are_counted_from_any_time_in_its_history() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("assert p://c colour red");
    node.run("alias add p://c p://a");
    import_days(&node, 1..=2);
    let second = node.json("query p://a price")["meta"]["as_of"].clone();
    import_days(&node, 3..=16);
    let changes = || {
        let from = second.as_str().unwrap();
        let url = format!("{}/v1/changes/count?prefix=p://&from={from}", node.node.url);
        let page: Value = serde_json::from_str(&get(&client(), &url).1).unwrap();
        ["new", "changed"].map(|it| page["result"][it].as_u64())
    };
    assert_eq!(changes(), [0, 1].map(Some));
    node.write("p.csv", "sku,price\na,2\nb,0\n");
    node.run(&format!("{IMPORT} --date 2025-02-01"));
    assert_eq!(changes(), [0, 0].map(Some));
}

#[test]
fn a_decision_under_an_alias_is_compared_with_the_whole_history_of_its_sources() {
    let node = NodeFolder::start();
    node.add_curator();
    let state = |days: std::ops::Range<u64>| {
        for day in days {
            let body = envelope_json(claim(&key(1), "p://a", "is", "same", day).envelope());
            let url = format!("{}/v1/assert", node.node.url);
            assert_eq!(post(&client(), &url, &body).unwrap().0, 201);
        }
    };
    state(1..2);
    node.run("assert p://b is other --meta decision=checked");
    node.run("alias add p://b p://a");
    let now_ms =
        node.json("query p://a is")["result"]["answers"][0]["winner"]["timestamp"].as_u64();
    state(now_ms.unwrap() + 1..now_ms.unwrap() + 30);
    // The decision signs no basis, so only the first claim shows that the source has not changed.
    for read in [
        "query?subject=p://a&predicate=is&aliases=follow",
        "table?prefix=p://&marks=true",
    ] {
        let (_, said) = get(&client(), &format!("{}/v1/{read}", node.node.url));
        assert!(
            said.contains("decided") && !said.contains("\"sources_changed\":true"),
            "{said}"
        );
    }
}

#[test]
fn pruning_a_long_history_brings_no_backdated_claim_to_light() {
    let node = NodeFolder::start();
    import_days(&node, 1..=14);
    node.run("assert p://a price 99 --key Shop --timestamp 2020-01-01");
    node.write("p.csv", "sku,price\nb,0\n");
    node.run(&format!("{IMPORT} --prune --date 2026-01-01"));
    let table = node.prints("show table --prefix p:// --csv");
    assert_eq!(Vec::from_iter(table.lines().skip(1)), ["p://b,0"]);
}

#[test]
fn an_import_counts_no_value_as_replaced_or_dropped_that_was_replaced_before() {
    let node = NodeFolder::start();
    import_days(&node, 1..=2);
    for subject in ["p://a", "p://b"] {
        for price in [7, 8] {
            node.run(&format!("assert {subject} price {price} --key Shop"));
        }
    }
    node.write("p.csv", "sku,price\nb,3\n");
    let summary = node.json(&format!("{IMPORT} --prune"));
    assert_eq!(summary["replaced"], 1);
    assert_eq!(summary["dropped"]["claims"], 1);
}

#[test]
fn statements_are_listed_for_the_named_agents_and_for_one_subject() {
    let node = NodeFolder::start();
    import_days(&node, 1..=14);
    let strangers = [1, 2].map(|it| AgentId(key(it).verifying_key().to_bytes()).to_string());
    for stranger in [1, 2].map(key) {
        let body = envelope_json(claim(&stranger, "p://a", "price", "high", 1).envelope());
        let url = format!("{}/v1/assert", node.node.url);
        assert_eq!(post(&client(), &url, &body).unwrap().0, 201);
    }
    let table = TableHead::name_hash("p");
    let ask = |terms: &str| {
        let url = format!("{}/v1/statements?table={table}&{terms}", node.node.url);
        let mut page: Value = serde_json::from_str(&get(&client(), &url).1).unwrap();
        page["result"]["statements"].take()
    };
    let Value::Array(mut listed) = ask("prefix=p://a") else {
        panic!("no statements");
    };
    assert_eq!(listed.len(), 3);
    assert_eq!(ask("subject=p://a"), Value::from(listed.clone()));
    listed.retain(|it| it["author"] != strangers[0]);
    let agents = Vec::from_iter(listed.iter().map(|it| it["author"].as_str().unwrap())).join(",");
    for part in ["prefix", "subject"] {
        let named = ask(&format!("{part}=p://a&agents={agents}"));
        assert_eq!(named, Value::from(listed.clone()));
    }
    let many = |count| ask(&format!("agents={}", vec![&*strangers[0]; count].join(",")));
    assert_eq!(many(StatementList::AGENTS_MAX)[0]["author"], strangers[0]);
    assert_eq!(many(StatementList::AGENTS_MAX + 1), Value::Null);
}
