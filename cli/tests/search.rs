//! Searches over a whole cluster: each owner has a text index of its own.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{claim, key};
use api_types::json::envelope_json;
use serde_json::{Value, json};
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;

/// Number of subjects: enough that every node owns some.
const SUBJECTS: u64 = 40;

fn found(client: &NodeClient, query: &[(&str, &str)]) -> Result<Vec<String>, String> {
    let query: Vec<_> = query
        .iter()
        .map(|(name, value)| (*name, (*value).to_owned()))
        .collect();
    let reply = client
        .get("/v1/search", &query)
        .map_err(|error| error.to_string())?;
    let reply = reply.taken().map_err(|error| error.to_string())?;
    let hits = reply["result"]["hits"].as_array().unwrap();
    let subject = |hit: &Value| hit["answer"]["subject"].as_str().unwrap().to_owned();
    let mut subjects: Vec<_> = hits.iter().map(subject).collect();
    subjects.sort();
    Ok(subjects)
}

fn page_by_page(client: &NodeClient, words: &str) -> Result<Vec<String>, CommandFailure> {
    let mut query = vec![("q", words.to_owned()), ("limit", "7".to_owned())];
    let mut subjects = Vec::new();
    loop {
        let page = client.get("/v1/search", &query)?.taken()?;
        for hit in page["result"]["hits"].as_array().unwrap() {
            subjects.push(hit["answer"]["subject"].as_str().unwrap().to_owned());
        }
        let Some(cursor) = page["meta"]["cursor"].as_str() else {
            subjects.sort();
            return Ok(subjects);
        };
        query.truncate(2);
        query.push(("cursor", cursor.to_owned()));
    }
}

fn counted(client: &NodeClient, by: &str) -> Result<u64, String> {
    let query = [("by", by.to_owned()), ("prefix", "test://".to_owned())];
    let reply = client
        .get("/v1/terms", &query)
        .map_err(|error| error.to_string())?;
    let reply = reply.taken().map_err(|error| error.to_string())?;
    let terms = reply["terms"].as_array().unwrap();
    Ok(terms
        .iter()
        .map(|term| term["claims"].as_u64().unwrap())
        .sum())
}

#[test]
fn every_node_finds_what_the_whole_cluster_has_also_without_one_of_them() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let mut all = Vec::new();
    for number in 0..SUBJECTS {
        let subject = format!("test://{number:02}");
        let record = claim(&key(1), &subject, "is", &format!("Nebelkrähe {number}"), 1);
        let body = envelope_json(record.envelope());
        let stored = cluster.clients[0].post("/v1/assert", &[], "application/json", &body);
        stored.unwrap().taken().unwrap();
        all.push((subject, record.id()));
    }
    let subjects: Vec<_> = all.iter().map(|(subject, _)| subject.clone()).collect();
    let words = [("q", "nebelkrahe"), ("limit", "100")];
    let is_whole = |clients: &[&NodeClient], expected: &[String]| {
        for client in clients {
            let found = found(client, &words)?;
            if found != expected {
                return Err(format!("{} of {}", found.len(), expected.len()));
            }
            let counts = [counted(client, "subject")?, counted(client, "agent")?];
            if counts != [SUBJECTS; 2] {
                return Err(format!("{counts:?}"));
            }
        }
        Ok(())
    };
    let clients: Vec<_> = cluster.clients.iter().collect();
    until("every node finds all", || is_whole(&clients, &subjects));
    until("the best comes first", || {
        let best = found(clients[1], &[("q", "nebelkrähe 17"), ("limit", "1")])?;
        (best == ["test://17"]).then_some(()).ok_or(best.join(" "))
    });
    until("pages have each once", || {
        let paged = page_by_page(clients[0], "nebelkrahe").map_err(|error| error.to_string())?;
        (paged == subjects).then_some(()).ok_or(paged.join(" "))
    });

    cluster.terminate(2);
    let clients: Vec<_> = cluster.clients.iter().take(2).collect();
    until("the others find all", || is_whole(&clients, &subjects));
    cluster.run(2);
    until("all are there again", || cluster.whole());

    let body = json!({"id": all[0].1.to_string()}).to_string();
    until("the record is erased", || {
        let reply =
            cluster.admins[0].post("/v1/admin/erase", &[], "application/json", body.as_bytes());
        let reply = reply.unwrap().taken().map_err(|error| error.to_string())?;
        match reply["status"].as_str() {
            Some("erased" | "already_erased") => Ok(()),
            _ => Err(reply.to_string()),
        }
    });
    for client in &cluster.clients {
        until("a text index answers", || {
            let left = client.get("/v1/terms", &[("subject", subjects[0].clone())])?;
            assert_eq!(left.taken()?["terms"], json!([]), "none has it any more");
            Ok::<_, CommandFailure>(())
        });
    }
    cluster.stop();
}

#[test]
fn a_question_is_found_while_one_of_its_claims_stands() {
    let cluster = ProcessCluster::start_with(1, &LONG_DEADLINES);
    let write = |record: &model::Record| {
        let body = envelope_json(record.envelope());
        let stored = cluster.clients[0].post("/v1/assert", &[], "application/json", &body);
        stored.unwrap().taken().unwrap();
    };
    let subject = "test://apollo";
    for at in 1..=20 {
        write(&claim(&key(1), subject, "is", &format!("late {at}"), at));
    }
    write(&claim(&key(2), subject, "is", "early", 1));
    for number in 0..60 {
        let subject = format!("test://ticket/{number:02}");
        write(&claim(&key(1), &subject, "is", "blocked", 1));
        if number < 59 {
            write(&claim(&key(1), &subject, "is", "done", 2));
        }
    }
    // The oldest matches are all replaced: 19 of the 20 claims, and 59 that said `blocked`.
    for (words, expected) in [
        ("apollo", vec![subject]),
        ("late", vec![subject]),
        ("early", vec![subject]),
        ("late 7", vec![subject]), // some of the words are enough
        ("blocked", vec!["test://ticket/59"]),
        ("punctual", vec![]),
    ] {
        until(words, || {
            let found = found(&cluster.clients[0], &[("q", words)])?;
            (found == expected)
                .then_some(())
                .ok_or_else(|| format!("{words}: {found:?}"))
        });
    }
}

#[test]
fn only_claims_that_count_in_the_answer_are_found() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let write = |author: u8, subject: &str, value: &str, at: u64| {
        let body = envelope_json(claim(&key(author), subject, "is", value, at).envelope());
        let stored = cluster.clients[0].post("/v1/assert", &[], "application/json", &body);
        let receipt = stored.unwrap().taken().unwrap();
        receipt["received_at"].as_str().unwrap().to_owned()
    };
    // Author 1 still claims "purple". Author 30's newer "purple" is replaced, and must not hide it.
    write(1, "test://crowd", "purple", 1);
    for author in 2..30 {
        write(author, "test://crowd", "green", 2);
    }
    write(30, "test://crowd", "purple", 3);
    write(30, "test://crowd", "green", 4);
    let at_first = write(1, "test://plan", "drafted", 1);
    write(1, "test://plan", "reviewed", 2);
    write(1, "test://plan", "shipped", 3);
    let mut cases = vec![
        (vec![("q", "shipped")], vec!["test://plan"]),
        (
            vec![("q", "drafted"), ("as_of", &at_first)],
            vec!["test://plan"],
        ),
        (vec![("q", "shipped"), ("as_of", &at_first)], vec![]),
        (vec![("q", "drafted"), ("claims", "1")], vec![]),
        (vec![("q", "reviewed"), ("claims", "1")], vec![]),
    ];
    for lens in [
        "none",
        "authority",
        "consensus",
        "skeptic",
        "layered",
        "constraints",
    ] {
        cases.push((vec![("q", "purple"), ("lens", lens)], vec!["test://crowd"]));
        cases.push((vec![("q", "drafted"), ("lens", lens)], vec![]));
    }
    for client in &cluster.clients {
        for (query, expected) in &cases {
            until("the search is right", || {
                let found = found(client, query)?;
                (found == *expected)
                    .then_some(())
                    .ok_or_else(|| format!("{query:?}: {found:?}"))
            });
        }
    }
}

/// Pages through a search, using the nodes in turn, and returns each page's claims and scores.
fn pages(clients: &[NodeClient], words: &str) -> Vec<Vec<(Value, Value)>> {
    let mut query = vec![("q", words.to_owned()), ("limit", "7".to_owned())];
    let mut pages = Vec::new();
    for client in clients.iter().cycle() {
        let mut page = Value::Null;
        until("the indexes have all claims", || {
            let found = client.get("/v1/search", &query).unwrap().taken();
            page = found.map_err(|why| why.to_string())?;
            let is_current = page["meta"]["index_behind"] != true;
            is_current.then_some(()).ok_or("behind".to_owned())
        });
        let hits = page["result"]["hits"].as_array().unwrap().iter();
        pages.push(
            hits.map(|hit| (hit["claim"].clone(), hit["score"].clone()))
                .collect(),
        );
        let Some(cursor) = page["meta"]["cursor"].as_str() else {
            break;
        };
        query.truncate(2);
        query.push(("cursor", cursor.to_owned()));
    }
    pages
}

#[test]
#[ignore = "a slow variant"]
fn a_cluster_has_the_pages_of_one_node_also_with_a_node_down_and_after_a_restart() {
    const WORDS: [&str; 5] = ["alder", "alders", "birch", "cedar", "hazel"];
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let mut single = ProcessCluster::start_with(1, &LONG_DEADLINES);
    // Three authors on 40 questions: a third of the claims is replaced.
    let lines = (0..180_usize).map(|number| {
        let words = (0..=number % 4).map(|at| WORDS[(number * number + at * at) % WORDS.len()]);
        let (subject, words) = (
            format!("test://{}", number % 40),
            Vec::from_iter(words).join(" "),
        );
        let author = key(u8::try_from(number % 3).unwrap());
        envelope_json(claim(&author, &subject, "is", &words, number as u64 + 1).envelope())
    });
    let lines = Vec::from_iter(lines).join(&b'\n');
    for client in [&cluster.clients[0], &single.clients[0]] {
        let all = [("ack", "all".to_owned())];
        client
            .post("/v1/records", &all, "application/x-ndjson", &lines)
            .unwrap();
    }
    let asked = ["alder", "birch hazel", "ceder", "haz oak"];
    let expected = asked.map(|words| pages(&single.clients, words));
    assert!(expected.iter().all(|pages| pages.len() > 1));
    assert_eq!(asked.map(|words| pages(&cluster.clients, words)), expected);

    cluster.terminate(2);
    assert_eq!(
        asked.map(|words| pages(&cluster.clients[..2], words)),
        expected
    );

    single.kill(0);
    single.run(0);
    until("the index is open", || {
        found(&single.clients[0], &[]).map(drop)
    });
    assert!(single.said(0).contains("reusing the existing text index"));
    assert_eq!(asked.map(|words| pages(&single.clients, words)), expected);
}
