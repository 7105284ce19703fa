//! The routes that the dashboard reads, on three nodes with access keys: disputes, authors,
//! histories and changes.

use crate::aliased_reads::{
    AliasCluster, agent, curated, get, gold, in_year, retraction, same, says,
};
use crate::support::cluster::until;
use crate::support::{claim, key};
use api_types::json::envelope_json;
use model::record::{Authors, Brief, Content, Retraction, Source, SourceClass};
use model::{Record, RecordBody, Timestamp, acceptance};
use serde_json::{Value, json};
use stemedb_client::NodeClient;

/// Polls `path` until the node's survey of disputes is complete, and returns that page.
pub(crate) fn surveyed(client: &NodeClient, path: &str, query: &str) -> Value {
    let mut page = Value::Null;
    until("the survey is complete", || {
        page = get(client, path, &format!("wait_ms=1000&{query}"));
        let survey = page.get("survey").unwrap_or(&page["meta"]["survey"]);
        (survey["complete"] == true)
            .then_some(())
            .ok_or(survey.clone())
    });
    page
}

pub(crate) fn rows(list: &Value, row: impl Fn(&Value) -> String) -> Vec<String> {
    let rows = list.as_array().unwrap().iter().map(row);
    rows.map(|row| row.replace('"', "")).collect()
}

pub(crate) fn held(answer: &Value) -> String {
    rows(&answer["values"], |value| value["value"].to_string()).join("+")
}

pub(crate) fn change(it: &Value) -> String {
    let (before, after) = (held(&it["before"]), held(&it["after"]));
    format!("{} {} {before}>{after}", it["subject"], it["kind"])
}

/// Fetches a list with a page size of one, and formats each entry with `row`.
pub(crate) fn paged(
    client: &NodeClient,
    path: &str,
    query: &str,
    list: &str,
    row: impl Fn(&Value) -> String,
) -> Vec<String> {
    let (mut all, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = get(client, path, &format!("limit=1&{query}{cursor}"));
        all.extend(rows(&page["result"][list], &row));
        match page["meta"]["cursor"].as_str() {
            Some(next) => cursor = format!("&cursor={next}"),
            None => return all,
        }
    }
}

/// Lists the contested questions with their winning values, using a page size of two.
fn contested(client: &NodeClient, query: &str) -> Vec<String> {
    let (mut all, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = surveyed(client, "/v1/contested", &format!("limit=2&{query}{cursor}"));
        all.extend(rows(&page["result"]["questions"], |row| {
            let without = row.get("without").map(|it| format!(" else {}", held(it)));
            let without = without.unwrap_or_default();
            format!("{} {}{without}", row["subject"], held(&row["holds"]))
        }));
        let Some(next) = page["meta"]["cursor"].as_str() else {
            assert_eq!(page["result"]["total"], all.len());
            return all;
        };
        cursor = format!("&cursor={next}");
    }
}

pub(crate) fn taken_back(target: &Record) -> Record {
    curated(|authors, timestamp| {
        RecordBody::Retraction(Box::new(Retraction {
            authors,
            timestamp,
            target: target.id(),
            scope: target.envelope().body().subjects()[0].cloned().into(),
            reason: Brief::new("").unwrap(),
        }))
    })
}

pub(crate) fn later(author: u8, subject: &str, value: &str, timestamp: u64) -> Record {
    claim(&key(author), subject, "is", value, timestamp)
}

#[test]
fn disputes_are_sorted_counted_and_kept_current_at_every_node_and_for_each_key() {
    let mut cluster = AliasCluster::start();
    let dissent = says(3, "geo://BO", "is", "La Paz");
    cluster.store(&[
        says(1, "geo://BO", "is", "Sucre"),
        says(2, "geo://BO", "is", "Sucre"),
        dissent.clone(),
        says(1, "geo://CM", "is", "Yaounde"),
        says(2, "geo://CM", "is", "Yaoundé"),
        says(1, "geo://FR", "is", "Paris"),
        says(1, "un://France", "is", "Paris"),
        later(2, "geo://KZ", "Astana", 2),
        says(3, "geo://KZ", "is", "Nur-Sultan"),
        // The two authors disagree only in the second year.
        in_year(30, 1, says(1, "hr://ann", "is", "clerk")),
        in_year(30, 2, says(2, "hr://ann", "is", "clerk")),
        in_year(31, 1, later(1, "hr://ann", "chief", 3)),
        in_year(31, 2, later(2, "hr://ann", "clerk", 2)),
    ]);
    let all = ["geo://KZ Astana", "hr://ann chief", "geo://BO Sucre"];
    for client in &cluster.0.clients {
        assert_eq!(contested(client, ""), all);
    }
    let client = &cluster.0.clients[0].clone();
    let counts = json!({"substance": 3, "near_numbers": 0, "spelling": 1});
    let first = surveyed(client, "/v1/contested", "");
    assert_eq!(first["result"]["counts"], counts);
    let bolivia = get(client, "/v1/query", "subject=geo://BO&predicate=is");
    assert_eq!(
        first["result"]["questions"][2]["values"],
        bolivia["result"]["answers"][0]["values"]
    );
    assert_eq!(contested(client, "prefix=hr://"), all[1..2]);
    assert_eq!(contested(client, "kind=spelling").len(), 1);
    let by = |number, role| contested(client, &format!("author={}&role={role}", agent(number)));
    assert_eq!(by(3, "loses"), ["geo://BO Sucre"]);
    assert!(by(2, "decides").contains(&"geo://KZ Astana else Nur-Sultan".to_owned()));
    assert_eq!(by(3, "decides"), [""; 0]);

    let fares = |it: &Value| {
        let counts = ["wins", "ties", "losses", "alone"].map(|count| it[count].to_string());
        counts.join(" ")
    };
    let authors = surveyed(client, "/v1/authors", "");
    let mut fared = rows(&authors["authors"], fares);
    fared[..2].sort(); // the order of these two depends on their ids
    assert_eq!(fared, ["1 1 0 2", "1 2 0 0", "0 1 1 0"]);
    let profile = surveyed(client, &format!("/v1/authors/{}", agent(1)), "");
    let overlap = |it: &Value| {
        format!(
            "{} {} {}",
            it["author"]["agent_id"], it["shared"], it["agreed"]
        )
    };
    assert_eq!(
        rows(&profile["resembles"], overlap),
        [format!("{} 2 1", agent(2))]
    );

    // A key limited to a prefix learns nothing about other subjects or the cluster.
    let team = &cluster.clients_with(&["read hr://"])[1];
    assert_eq!(contested(team, ""), all[1..2]);
    let authors = surveyed(team, "/v1/authors", "");
    assert_eq!(rows(&authors["authors"], fares), ["0 1 0 0"; 2]);
    assert_eq!(get(team, "/v1/access", "")["read"], json!(["hr://"]));
    let status = |path: &str| team.get(path, &[]).unwrap().status;
    assert_eq!(
        status(&format!("/v1/authors/{}?wait_ms=5000", agent(3))),
        404
    );
    assert_eq!(status("/v1/cluster"), 403);
    let level = |client, query| {
        let terms = get(client, "/v1/terms", query);
        rows(&terms["terms"], |it| {
            format!("{} {}", it["name"], it["claims"])
        })
    };
    assert_eq!(level(team, "by=prefix"), ["hr:// 4"]);
    assert_eq!(
        level(client, "by=prefix"),
        ["geo:// 8", "hr:// 4", "un:// 1"]
    );
    assert_eq!(level(client, "by=prefix&after=geo://&limit=1"), ["hr:// 4"]);
    assert_eq!(level(client, "by=prefix&prefix=hr://"), ["hr://ann 4"]);

    // Records about single subjects update the survey without another full pass.
    cluster.store(&[
        taken_back(&dissent),
        gold("geo://KZ", "is", "Astana"),
        later(2, "un://France", "Vichy", 2),
    ]);
    assert_eq!(
        contested(client, ""),
        ["hr://ann chief", "un://France Vichy"]
    );
    let passes = |page: &Value| page["meta"]["survey"]["passes"].clone();
    assert_eq!(
        passes(&surveyed(client, "/v1/contested", "")),
        passes(&first)
    );

    let alias = same("un://France", "geo://FR");
    cluster.store(std::slice::from_ref(&alias));
    assert_eq!(contested(client, ""), ["geo://FR Vichy", "hr://ann chief"]);
    cluster.store(&[later(2, "un://France", "Paris", 3)]);
    assert_eq!(contested(client, ""), ["hr://ann chief"]);
    cluster.store(&[retraction(&alias), later(3, "geo://FR", "Lyon", 4)]);
    cluster.0.kill(2);
    until("two nodes answer", || {
        let all = client.get("/v1/query", &[]).unwrap();
        all.taken().map(drop)
    });
    assert_eq!(contested(client, ""), ["geo://FR Lyon", "hr://ann chief"]);
    let overview = get(client, "/v1/cluster", "");
    assert_eq!(overview["nodes"].as_array().unwrap().len(), 3);
    let gauge = |name: &str| overview["gauges"][name].as_u64();
    assert!(gauge("requests_answered") > Some(10), "{overview}");
    assert!(
        gauge("disk_size_bytes") > gauge("disk_free_bytes"),
        "{overview}"
    );
    assert_eq!(gauge("backup_age_s"), None);
    assert_eq!(overview["gauges"]["makes_backups"], false);
    let queries = |name: &str| overview["gauges"]["queries"][name].as_u64();
    assert!(queries("count") > Some(0), "{overview}");
    assert!(queries("took_us") > queries("count"), "{overview}");
}

#[test]
fn an_empty_ranking_says_how_fresh_it_is() {
    let cluster = AliasCluster::start();
    let terms = "ranked=true&open=questions&valid_at=each&aliases=follow&consistency=all";
    let page = get(&cluster.0.clients[0], "/v1/skeptic", terms);
    assert_eq!(page["result"]["answers"], json!([]));
    assert!(page["meta"]["freshness_ms"].is_u64(), "{page}");
}

#[test]
fn the_pages_of_a_prefix_list_each_dispute_once_whatever_its_preferred_name() {
    let cluster = AliasCluster::start();
    let subjects = [0, 1, 2].map(|number| format!("m://{number}"));
    for subject in &subjects {
        let preferred = same(subject, &format!("z{subject}"));
        let claims = [says(1, subject, "is", "a"), says(2, subject, "is", "b")];
        cluster.store(&[claims.as_slice(), &[preferred]].concat());
    }
    let clients = &cluster.0.clients;
    surveyed(&clients[0], "/v1/contested", "");
    let terms = "ranked=true&open=questions&valid_at=each&aliases=follow&prefix=m://";
    let first = get(&clients[0], "/v1/skeptic", &format!("{terms}&limit=1"));
    let cursor = first["meta"]["cursor"].as_str().unwrap();
    let rest = get(
        &clients[1],
        "/v1/skeptic",
        &format!("{terms}&cursor={cursor}"),
    );
    let answers = [&first, &rest].map(|page| page["result"]["answers"].as_array().unwrap());
    let listed = answers
        .into_iter()
        .flatten()
        .map(|it| it["subject"].clone());
    assert_eq!(Vec::from_iter(listed), subjects);
}

#[test]
fn a_source_that_arrives_after_its_claims_changes_who_wins() {
    let cluster = AliasCluster::start();
    for number in [1, 2] {
        let id = agent(number).to_string();
        let ruling = json!({"ruling": "grant", "agent_id": id, "tier": "regulatory"});
        cluster.operate("/v1/admin/authorities", &ruling);
    }
    cluster.clients_with(&["read *"]); // waits until every node knows the rulings
    let source = curated(|authors, timestamp| {
        RecordBody::Source(Box::new(Source {
            authors,
            timestamp,
            title: Brief::new("A forum").unwrap(),
            url: Brief::new("").unwrap(),
            content: Content::new("").unwrap(),
            source_class: SourceClass::Anecdotal,
        }))
    });
    let said = says(1, "firm://c", "city", "Kribi").into_envelope();
    let (RecordBody::Assertion(mut citing), _) = said.into_parts() else {
        panic!("it is no claim");
    };
    citing.source_class = SourceClass::Regulatory;
    citing.source_hash = Some(source.id());
    let citing = acceptance::sign(RecordBody::Assertion(citing), &[key(1)]).unwrap();
    cluster.store(&[citing, says(2, "firm://c", "city", "Douala")]);
    let winner = |client| {
        let page = surveyed(client, "/v1/authors", "");
        let mut authors = page["authors"].as_array().unwrap().iter();
        authors.find(|it| it["wins"] == 1).unwrap()["agent_id"].clone()
    };
    for client in &cluster.0.clients {
        assert_eq!(winner(client), agent(1).to_string());
    }
    cluster.store(&[source]);
    for client in &cluster.0.clients {
        assert_eq!(winner(client), agent(2).to_string());
    }
}

#[test]
fn the_finding_of_missing_copies_ends_when_their_count_is_zero() {
    let mut cluster = AliasCluster::start();
    let client = &cluster.0.clients[0].clone();
    let status = || get(client, "/v1/cluster", "")["status"].clone();
    let finds_missing = |status: &Value| status["findings"].to_string().contains(" not on all ");
    cluster.0.kill(2);
    let mut number = 0;
    until("copies are missing", || {
        number += 1;
        let claim = says(1, &format!("n://{number}"), "is", "new");
        let body = envelope_json(claim.envelope());
        client
            .post("/v1/assert", &[], "application/json", &body)
            .unwrap();
        finds_missing(&status()).then_some(()).ok_or("none yet")
    });
    cluster.0.run(2);
    until("no copy is missing", || {
        let status = status();
        let none = json!({"records": 0, "is_exact": true});
        let is_whole = status["cluster"]["under_replicated"] == none;
        assert!(!(is_whole && finds_missing(&status)), "{status}");
        is_whole.then_some(()).ok_or(status)
    });
}

#[test]
#[ignore = "a slow variant"]
fn surveys_and_changes_read_a_part_of_a_large_store() {
    let cluster = AliasCluster::start();
    a_survey_that_may_not_wait_shows_one_page_of_questions_and_goes_on_from_there(&cluster);
    the_changes_of_an_import_are_those_on_its_subjects_while_it_ran(&cluster);
}

fn a_survey_that_may_not_wait_shows_one_page_of_questions_and_goes_on_from_there(
    cluster: &AliasCluster,
) {
    let client = &cluster.0.clients[0];
    let says_of =
        |author, number: u32, value| says(author, &format!("n://{number:04}"), "is", value);
    let mut claims = Vec::from_iter((0..1_100).map(|number| says_of(1, number, "a")));
    claims.extend((990..1_100).map(|number| says_of(2, number, "b")));
    cluster.store(&claims);

    let first = get(client, "/v1/contested", "wait_ms=0");
    let survey =
        json!({"complete": false, "passes": 0, "questions_checked": 1_000, "truncated": false});
    assert_eq!(first["meta"]["survey"], survey);
    assert_eq!(first["result"]["total"], 10);
    // The survey has the first ranking, and a scan the second.
    for options in ["", "&tolerance=none"] {
        let terms = format!("ranked=true&open=questions&valid_at=each&aliases=follow{options}");
        let mut subjects = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(from) = cursor {
            let page = get(client, "/v1/skeptic", &format!("{terms}&limit=60{from}"));
            let answers = page["result"]["answers"].as_array().unwrap();
            assert!(answers.is_empty() || page["meta"]["total"] == 110, "{page}");
            subjects.extend(answers.iter().map(|it| it["subject"].clone()));
            cursor = page["meta"]["cursor"]
                .as_str()
                .map(|it| format!("&cursor={it}"));
        }
        let ranked = (990..1_100).map(|number| format!("n://{number:04}"));
        assert_eq!(subjects, Vec::from_iter(ranked), "{options}");
    }
    let all = surveyed(client, "/v1/contested", "limit=1000");
    assert_eq!(all["result"]["total"], 110);
    assert_eq!(all["result"]["questions"].as_array().unwrap().len(), 100);
    let too_long = client.get("/v1/contested?wait_ms=5001", &[]).unwrap();
    assert!(String::from_utf8_lossy(&too_long.body).contains("from 0 to 5000"));
}

/// Builds a source record followed by claims that cite it, one per subject and value.
fn import(timestamp: u64, values: &[(&str, &str)]) -> Vec<Record> {
    let signed = |body| acceptance::sign(body, &[key(1)]).unwrap();
    let source = signed(RecordBody::Source(Box::new(Source {
        authors: Authors::new(vec![agent(1)]).unwrap(),
        timestamp: Timestamp::from_ms(timestamp).unwrap(),
        title: Brief::new("Atlas").unwrap(),
        url: Brief::new("").unwrap(),
        content: Content::new("").unwrap(),
        source_class: SourceClass::Expert,
    })));
    let id = source.id();
    let claims = values.iter().map(|(subject, value)| {
        let claim = later(1, subject, value, timestamp).into_envelope();
        let (RecordBody::Assertion(mut claim), _) = claim.into_parts() else {
            panic!("it is no claim");
        };
        claim.source_hash = Some(id);
        signed(RecordBody::Assertion(claim))
    });
    [source].into_iter().chain(claims).collect()
}

fn the_changes_of_an_import_are_those_on_its_subjects_while_it_ran(cluster: &AliasCluster) {
    let first = import(1, &[("geo://KZ", "Astana"), ("geo://PE", "Lima")]);
    let second = import(
        2,
        &[
            ("geo://FR", "Paris"),
            ("geo://KZ", "Nur-Sultan"),
            ("geo://PE", "Lima"),
        ],
    );
    let unused = import(3, &[]);
    cluster.store(&first);
    // This source comes after one of its claims, and another author writes meanwhile.
    cluster.store(&second[1..2]);
    cluster.store(&[second[0].clone(), says(2, "geo://BO", "is", "Sucre")]);
    cluster.store(&second[2..]);
    cluster.store(&[later(1, "geo://KZ", "Aqmola", 3), unused[0].clone()]);

    let changes = |client: &NodeClient, import: &[Record]| {
        let query = format!("source={}", import[0].id());
        paged(client, "/v1/changes", &query, "changes", change)
    };
    let renamed = ["geo://FR new >Paris", "geo://KZ changed Astana>Nur-Sultan"];
    for client in &cluster.0.clients {
        assert_eq!(
            changes(client, &first),
            ["geo://KZ new >Astana", "geo://PE new >Lima"]
        );
        assert_eq!(changes(client, &second), renamed);
        assert_eq!(changes(client, &unused), [""; 0]);
    }
    let team = &cluster.clients_with(&["read geo://KZ"])[0];
    assert_eq!(changes(team, &second), renamed[1..]);
}

#[test]
fn a_history_and_a_difference_tell_when_and_how_answers_changed() {
    let cluster = AliasCluster::start();
    let client = &cluster.0.clients[1];
    let renamed = later(1, "geo://KZ", "Nur-Sultan", 2);
    let peru = says(1, "geo://PE", "is", "Lima");
    let rounds = [
        vec![
            says(1, "geo://KZ", "is", "Astana"),
            says(1, "geo://CM", "is", "Yaounde"),
            peru.clone(),
            in_year(30, 3, says(3, "geo://KZ", "is", "Almaty")),
        ],
        vec![
            renamed.clone(),
            later(2, "geo://CM", "Yaoundé", 2),
            says(1, "geo://FR", "is", "Paris"),
            taken_back(&peru),
        ],
        vec![taken_back(&renamed)],
        vec![gold("geo://KZ", "is", "Aqmola")],
    ];
    let times = rounds.map(|records| {
        cluster.store(&records);
        let now = get(client, "/v1/query", "prefix=nobody");
        now["meta"]["as_of"].as_str().unwrap().to_owned()
    });

    let history = |subject: &str| {
        let question = format!("subject={subject}&predicate=is");
        paged(client, "/v1/history", &question, "steps", |step| {
            let as_of = step["as_of"].as_str().unwrap();
            let then = get(client, "/v1/query", &format!("{question}&as_of={as_of}"));
            assert_eq!(
                then["result"]["answers"][0]["winner"]["id"],
                step["holds"]["claim"]
            );
            format!(
                "{} {} {}",
                step["cause"],
                step["changed"],
                held(&step["holds"])
            )
        })
    };
    let steps = [
        "other true Aqmola",
        "retraction true Astana",
        "claim true Nur-Sultan",
        "claim true Astana",
    ];
    assert_eq!(history("geo://KZ"), steps);
    assert_eq!(
        history("geo://CM"),
        ["claim false Yaoundé", "claim true Yaounde"]
    );
    let past = get(
        client,
        "/v1/history",
        "subject=geo://KZ&predicate=is&valid_at=2000-06-01",
    );
    assert_eq!(
        past["result"]["steps"].as_array().unwrap().len(),
        steps.len() + 1
    );
    assert_eq!(history("geo://XX"), [""; 0]);

    let changes = |more: &str| {
        let query = format!("from={}&to={}&{more}", times[0], times[1]);
        paged(client, "/v1/changes", &query, "changes", change)
    };
    let all = [
        "geo://FR new >Paris",
        "geo://KZ changed Astana>Nur-Sultan",
        "geo://PE gone Lima>",
    ];
    assert_eq!(changes(""), all);
    assert_eq!(changes("only=claimed"), all[..2]);
    assert_eq!(changes("prefix=geo://K"), all[1..2]);
    let team = &cluster.clients_with(&["read geo://FR"])[0];
    let seen = get(team, "/v1/changes", &format!("from={}", times[0]));
    assert_eq!(
        seen["result"]["counts"],
        json!({"new": 1, "changed": 0, "gone": 0})
    );
    let hidden = get(team, "/v1/history", "subject=geo://KZ&predicate=is");
    assert_eq!(hidden["result"]["steps"], json!([]));
}
