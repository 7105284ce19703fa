//! Tests reads among three nodes: the freshness of answers, which nodes may answer, and the effect
//! of a slow or dead node. A read of all owners must find records that exist only as hints.

use api_types::json::envelope_json;
use ed25519_dalek::SigningKey;
use model::record::{
    Alias, Authors, Brief, Content, Retraction, RetractionScope, Source, SourceClass, Subject,
    SubjectPair,
};
use model::{AgentId, Record, RecordBody, RecordId, Timestamp, acceptance};
use serde_json::Value;
use sim::client::{HttpAnswer, HttpRequest, SigningAuthor};
use sim::cluster::{ClusterShape, ProcessState};
use sim::invariants::OnDisk;
use sim::run::SimRun;
use sim::trace::SimTime;
use sim::world::EPOCH_MS;
use std::time::Duration;
use storage::store::IdLookup;

const MS: Duration = Duration::from_millis(1);
const LIMIT: Duration = Duration::from_secs(20);
/// Number of subjects: enough that each pair of the three nodes owns some.
const SUBJECTS: usize = 24;
/// The value of `read.hedge_ms`: the delay before a read also asks another owner.
const HEDGE: Duration = Duration::from_millis(20);
/// Upper bound for two network round trips and a disk access.
const WAY: Duration = Duration::from_millis(20);

/// Three ready nodes of one cluster.
fn ready(seed: u64) -> SimRun {
    let mut run = SimRun::new(
        ClusterShape {
            nodes: 3,
            ..ClusterShape::default()
        },
        Vec::new(),
        seed,
        SimTime::default(),
    );
    run.start_all(LIMIT).unwrap();
    run
}

fn subject(number: usize) -> String {
    format!("test://subject/{number:02}")
}

fn claim(number: usize, value: &str) -> Record {
    SigningAuthor::numbered(1).claim(&subject(number), "is", value, EPOCH_MS)
}

/// Sends a request, and panics if there is no response.
fn ask(run: &mut SimRun, node: usize, request: HttpRequest) -> HttpAnswer {
    run.ask(node, request).unwrap().unwrap()
}

fn write(run: &mut SimRun, node: usize, record: &Record) -> HttpAnswer {
    ask(
        run,
        node,
        HttpRequest::post("/v1/assert", envelope_json(record.envelope())),
    )
}

/// Writes one claim on every subject, rotating through the nodes.
fn write_all(run: &mut SimRun, value: &str) {
    for number in 0..SUBJECTS {
        let receipt = write(run, number % 3, &claim(number, value));
        assert_eq!(
            (receipt.status, receipt.json()["copies"].as_u64()),
            (201, Some(2)),
            "{}",
            receipt.text()
        );
    }
}

fn query(run: &mut SimRun, node: usize, parameters: &str) -> Value {
    let answer = ask(
        run,
        node,
        HttpRequest::get(format!("/v1/query?lens=none&{parameters}")),
    );
    assert_eq!(answer.status, 200, "{}", answer.text());
    answer.json()
}

/// Queries every subject at `node`.
fn query_all(run: &mut SimRun, node: usize) -> Vec<Value> {
    (0..SUBJECTS)
        .map(|number| query(run, node, &format!("subject={}", subject(number))))
        .collect()
}

/// The subject and number of candidate claims of each question in a response.
fn claims(answer: &Value) -> Vec<(String, usize)> {
    let count = |answer: &Value| answer["candidates"].as_array().unwrap().len();
    let answers = answer["result"]["answers"].as_array().unwrap();
    answers
        .iter()
        .map(|answer| {
            (
                answer["subject"].as_str().unwrap().to_owned(),
                count(answer),
            )
        })
        .collect()
}

fn start_and_listen(run: &mut SimRun, node: usize) {
    run.cluster.start(node);
    run.until("the node listens", LIMIT, |run| {
        run.cluster.process(node) == ProcessState::Up
    })
    .unwrap();
}

#[test]
fn answers_report_their_freshness_from_the_founding_on() {
    let mut run = ready(1);
    write_all(&mut run, "first");
    for node in 0..3 {
        for answer in query_all(&mut run, node) {
            let meta = &answer["meta"];
            let age = Duration::from_millis(meta["freshness_ms"].as_u64().unwrap());
            assert!(age <= run.cluster.elapsed(), "{meta}");
            assert_eq!(
                (meta["lens"].as_str(), meta["copies_consulted"].as_u64()),
                (Some("none"), Some(1)),
                "{meta}"
            );
            assert_eq!(meta["placement_epoch"].as_u64(), Some(1), "{meta}");
        }
        let all = query(&mut run, node, "prefix=test://&consistency=all");
        assert_eq!(
            all["meta"]["freshness_ms"].as_u64(),
            Some(0),
            "all nodes were just queried"
        );
        assert_eq!(all["meta"]["copies_consulted"].as_u64(), Some(2));
    }
}

#[test]
fn reads_prefer_an_owner_that_stayed_up_to_a_restarted_one() {
    let mut run = ready(2);
    write_all(&mut run, "first");
    run.cluster.kill(2);
    run.pass(2_000 * MS).unwrap();
    (0..SUBJECTS).for_each(|number| drop(write(&mut run, number % 2, &claim(number, "second"))));
    start_and_listen(&mut run, 2);
    for node in [2, 0] {
        for answer in query_all(&mut run, node) {
            assert!(answer["meta"]["freshness_ms"].is_u64(), "{answer}");
            assert_eq!(claims(&answer)[0].1, 2, "{answer}");
        }
        let listed = query(&mut run, node, "prefix=test://");
        assert!(listed["meta"]["freshness_ms"].is_u64(), "{listed}");
        assert!(
            claims(&listed).iter().all(|(_, count)| *count == 2),
            "{listed}"
        );
    }
}

#[test]
fn freshness_is_null_if_only_a_restarted_owner_can_answer() {
    let mut run = ready(3);
    write_all(&mut run, "first");
    run.cluster.kill(1);
    run.cluster.kill(2);
    run.pass(3_000 * MS).unwrap();
    start_and_listen(&mut run, 2);
    for node in [2, 0] {
        let answers = query_all(&mut run, node);
        assert!(
            answers.iter().all(|answer| claims(answer)[0].1 == 1),
            "the node returns the records that it has"
        );
        let unknown = answers
            .iter()
            .filter(|answer| answer["meta"]["freshness_ms"].is_null())
            .count();
        assert!(
            (1..SUBJECTS).contains(&unknown),
            "{unknown}: the first node was there all the time"
        );
        let listed = query(&mut run, node, "prefix=test://");
        assert_eq!(listed["meta"]["freshness_ms"], Value::Null);
        assert_eq!(claims(&listed).len(), SUBJECTS);
    }
}

#[test]
fn a_bound_on_staleness_is_met_where_both_owners_live_whichever_node_is_down() {
    for dead in 0..3 {
        let mut run = ready(3);
        write_all(&mut run, "first");
        run.cluster.kill(dead);
        run.pass(15_000 * MS).unwrap();
        let answered = [1, 2].map(|step| {
            let is_answered = |number: &usize| {
                let path = format!("/v1/query?max_staleness=8s&subject={}", subject(*number));
                ask(&mut run, (dead + step) % 3, HttpRequest::get(path)).status == 200
            };
            Vec::from_iter((0..SUBJECTS).filter(is_answered))
        });
        assert!((1..SUBJECTS).contains(&answered[0].len()), "{answered:?}");
        assert_eq!(answered[0], answered[1]);
    }
}

#[test]
fn a_node_whose_clock_the_others_find_wrong_takes_neither_writes_nor_queries() {
    let mut run = ready(4);
    write_all(&mut run, "first");
    run.cluster.kill(0);
    run.cluster.set_skew_ms(0, 60_000);
    start_and_listen(&mut run, 0);
    let says = |run: &mut SimRun, request| {
        let answer = ask(run, 0, request);
        (answer.status, answer.text().contains("clock"))
    };
    let ready = HttpRequest::get("/v1/ready");
    let begun = run.cluster.elapsed();
    while says(&mut run, ready.clone()) != (503, true) {
        assert!(
            run.cluster.elapsed() - begun < LIMIT,
            "it never heard of it"
        );
        run.pass(50 * MS).unwrap();
    }
    for number in 0..SUBJECTS {
        let write = HttpRequest::post(
            "/v1/assert?ack=1",
            envelope_json(claim(number, "second").envelope()),
        );
        assert_eq!(says(&mut run, write), (503, true));
    }
    assert_eq!(
        says(
            &mut run,
            HttpRequest::get(format!("/v1/query?subject={}", subject(1)))
        ),
        (503, true)
    );
    let first = claim(1, "first").id();
    assert_eq!(
        ask(
            &mut run,
            0,
            HttpRequest::get(format!("/v1/records/{first}"))
        )
        .status,
        200,
        "no clock is needed for that"
    );
    let elsewhere = write(&mut run, 1, &claim(1, "second"));
    assert_eq!(
        (elsewhere.status, elsewhere.json()["copies"].as_u64()),
        (201, Some(2)),
        "{}",
        elsewhere.text()
    );
}

#[test]
fn a_slow_owner_costs_a_read_no_more_than_the_hedge() {
    let mut run = ready(5);
    write_all(&mut run, "first");
    query_all(&mut run, 0);
    let mut hedged = 0;
    for slow in [1, 2] {
        run.cluster.stall(slow, 5_000 * MS);
        for number in 0..SUBJECTS {
            let begun = run.cluster.elapsed();
            let answer = query(&mut run, 0, &format!("subject={}", subject(number)));
            let took = run.cluster.elapsed() - begun;
            assert_eq!(claims(&answer)[0].1, 1);
            assert!(took <= HEDGE + WAY, "{took:?} for {}", subject(number));
            hedged += usize::from(took >= HEDGE);
        }
        run.pass(8_000 * MS).unwrap();
    }
    assert!(hedged > 0, "no read met the slow node");
}

#[test]
fn a_cursor_from_a_dead_node_continues_at_another_node() {
    let mut run = ready(6);
    write_all(&mut run, "first");
    let mut pages = Vec::new();
    let mut cursor = String::new();
    for node in [0, 1, 2, 1, 2] {
        let page = query(&mut run, node, &format!("prefix=test://&limit=5{cursor}"));
        pages.extend(claims(&page));
        if node == 0 {
            run.cluster.kill(0);
        }
        // The cursor must not see this claim, which is written after the first page.
        write(
            &mut run,
            1,
            &claim(SUBJECTS - 1, &format!("after page {}", pages.len())),
        );
        let next = page["meta"]["cursor"].as_str();
        cursor = next.map_or_else(String::new, |next| format!("&cursor={next}"));
    }
    assert_eq!(cursor, "");
    let expected: Vec<_> = (0..SUBJECTS).map(|number| (subject(number), 1)).collect();
    assert_eq!(pages, expected, "none twice, none missing, nothing newer");
}

/// The nodes that have `record` on disk as owners.
fn owned_at(run: &SimRun, record: &Record) -> Vec<usize> {
    let holds = |node: &usize| {
        matches!(
            OnDisk::read(run.cluster.disk(*node))
                .unwrap()
                .get(&record.id()),
            Ok(IdLookup::Found(_))
        )
    };
    (0..3).filter(holds).collect()
}

/// Builds a cluster in which some records exist only as hints on node 0, because their owners were
/// down and have just returned. Also returns those records.
fn with_hints_only(seed: u64) -> (SimRun, Vec<Record>) {
    let mut run = ready(seed);
    write_all(&mut run, "first");
    let author = SigningAuthor::numbered(2);
    let records = (0..SUBJECTS)
        .map(|number| author.claim(&subject(number), "was", "second", EPOCH_MS))
        .collect();
    let hints = write_while_two_are_down(&mut run, records);
    (run, hints)
}

/// Writes `records` to node 0 alone, and returns those that exist only as hints once the other two
/// nodes listen again.
fn write_while_two_are_down(run: &mut SimRun, records: Vec<Record>) -> Vec<Record> {
    run.cluster.kill(1);
    run.cluster.kill(2);
    run.pass(2_000 * MS).unwrap();
    upload(run, "/v1/records?ack=1", &records);
    // Isolate node 0, or the first owner back would get the hints before the other has started.
    run.cluster.isolate(0);
    run.cluster.start(1);
    run.cluster.start(2);
    run.until("both listen", LIMIT, |run| {
        [1, 2].map(|node| run.cluster.process(node)) == [ProcessState::Up, ProcessState::Up]
    })
    .unwrap();
    run.cluster.heal();
    let hints: Vec<_> = records
        .into_iter()
        .filter(|record| owned_at(run, record).is_empty())
        .collect();
    assert!(!hints.is_empty(), "the two nodes share a partition");
    hints
}

fn upload(run: &mut SimRun, path: &str, records: &[Record]) {
    let lines = Vec::from_iter(records.iter().map(|it| envelope_json(it.envelope())));
    let receipts = ask(run, 0, HttpRequest::post(path, lines.join(&b'\n'))).text();
    let stored = receipts.matches("\"copies\"").count();
    assert_eq!(stored, records.len(), "{receipts}");
}

/// Retries a request until it succeeds, since nodes that have just returned respond with 503.
fn first_answer(run: &mut SimRun, request: &str) -> Value {
    let begun = run.cluster.elapsed();
    loop {
        let answer = ask(run, 0, HttpRequest::get(request));
        match answer.status {
            200 => return answer.json(),
            status => assert!(
                status == 503 && run.cluster.elapsed() - begun < LIMIT,
                "{}",
                answer.text()
            ),
        }
        run.pass(5 * MS).unwrap();
    }
}

#[test]
fn every_read_of_all_finds_a_claim_held_only_as_a_hint_and_repairs_its_owners() {
    let agent = SigningAuthor::numbered(2)
        .claim("a://b", "is", "c", 1)
        .envelope()
        .body()
        .authors()
        .as_slice()[0]
        .to_string();
    let of_subject = |hint: &Record| hint.body().assertion().unwrap().subject.to_string();
    for (seed, kind) in ["subject", "prefix", "predicate", "agent"]
        .into_iter()
        .enumerate()
    {
        let (mut run, hints) = with_hints_only(20 + seed as u64);
        let asked = match kind {
            "subject" => format!("subject={}", of_subject(&hints[0])),
            "prefix" => "prefix=test://subject/".to_owned(),
            "predicate" => "predicate=was".to_owned(),
            _ => format!("agent={agent}"),
        };
        let answer = first_answer(
            &mut run,
            &format!("/v1/query?lens=none&consistency=all&{asked}"),
        );
        let text = answer.to_string();
        for hint in hints
            .iter()
            .take(if kind == "subject" { 1 } else { usize::MAX })
        {
            assert!(
                text.contains(&hint.id().to_string()),
                "by {kind}: {} is missing",
                hint.id()
            );
            assert_eq!(
                owned_at(&run, hint),
                [1, 2],
                "by {kind}: its owners have it now"
            );
        }
        assert_eq!(
            (
                answer["meta"]["freshness_ms"].as_u64(),
                answer["meta"]["copies_consulted"].as_u64()
            ),
            (Some(0), Some(2))
        );
    }
    let (mut run, hints) = with_hints_only(30);
    first_answer(&mut run, &format!("/v1/records/{}", hints[0].id()));
    let at_another = ask(
        &mut run,
        1,
        HttpRequest::get(format!("/v1/records/{}", hints[0].id())),
    );
    assert_eq!(at_another.body, envelope_json(hints[0].envelope()));
}

#[test]
fn a_read_of_all_finds_the_old_claim_that_hinted_records_leave_in_force() {
    let (authors, sign) = signer();
    let reading = |subject: &Subject, day: u64| model::Assertion {
        authors: authors.clone(),
        ..(SigningAuthor::numbered(1).assertion(subject.as_str(), "was", &day.to_string(), day))
            .unwrap()
    };
    for is_retracted in [true, false] {
        let mut run = ready(31);
        let probes = Vec::from_iter((0..SUBJECTS).map(|number| claim(number, "first")));
        upload(&mut run, "/v1/records", &probes);
        let probe = probes.iter().find(|it| owned_at(&run, it) == [1, 2]);
        let subject = &probe.unwrap().body().assertion().unwrap().subject;
        let history = Vec::from_iter((10..50).map(|day| sign(reading(subject, day).into())));
        upload(&mut run, "/v1/records", &history);

        // The owners know nothing against their recent claims, so at first they read no others.
        let end = |claim: &Record| match is_retracted {
            true => RecordBody::Retraction(Box::new(Retraction {
                authors: authors.clone(),
                timestamp: Timestamp::from_ms(50).unwrap(),
                target: claim.id(),
                scope: RetractionScope::Subject(subject.clone()),
                reason: Brief::new("a broken sensor").unwrap(),
            })),
            false => RecordBody::from(model::Assertion {
                parent_hash: Some(claim.id()),
                ..reading(subject, 1)
            }),
        };
        write_while_two_are_down(&mut run, history[20..].iter().map(end).map(&sign).collect());
        let asked = format!("/v1/query?consistency=all&subject={subject}&predicate=was");
        let answer = &first_answer(&mut run, &asked)["result"]["answers"][0];
        assert_eq!(answer["winner"]["object"]["value"], "29", "{answer}");
    }
}

#[test]
fn a_read_of_all_that_is_missing_a_node_names_it() {
    let mut run = ready(7);
    write_all(&mut run, "first");
    let name = ask(&mut run, 2, HttpRequest::get("/v1/health")).json()["node_id"]
        .as_str()
        .unwrap()
        .to_owned();
    run.cluster.kill(2);
    for asked in [
        format!("subject={}", subject(1)),
        "prefix=test://".to_owned(),
        "predicate=is".to_owned(),
    ] {
        let answer = ask(
            &mut run,
            0,
            HttpRequest::get(format!("/v1/query?consistency=all&{asked}")),
        );
        assert_eq!(answer.status, 503, "{}", answer.text());
        assert!(
            answer.text().contains(&name),
            "{} does not name {name}",
            answer.text()
        );
        assert_eq!(
            ask(&mut run, 0, HttpRequest::get(format!("/v1/query?{asked}"))).status,
            200,
            "one copy is enough for that"
        );
    }
}

/// A fixed author, and a function that signs with its key.
fn signer() -> (Authors, impl Fn(RecordBody) -> Record) {
    let key = SigningKey::from_bytes(&[7; 32]);
    let authors = Authors::new(vec![AgentId(key.verifying_key().to_bytes())]).unwrap();
    (authors, move |body| {
        acceptance::sign(body, std::slice::from_ref(&key)).unwrap()
    })
}

/// A source, a claim that rests on it, and its retraction.
fn withdrawn() -> (Record, Record, Record) {
    let (authors, sign) = signer();
    let timestamp = Timestamp::from_ms(1).unwrap();
    let text = |text: &str| Brief::new(text).unwrap();
    let source = sign(RecordBody::Source(Box::new(Source {
        authors: authors.clone(),
        timestamp,
        title: text("an old atlas"),
        url: text(""),
        content: Content::new("").unwrap(),
        source_class: SourceClass::Expert,
    })));
    let RecordBody::Assertion(claim) = claim(1, "wrong").envelope().body().clone() else {
        unreachable!("it is a claim")
    };
    let claim = RecordBody::Assertion(Box::new(model::Assertion {
        authors: authors.clone(),
        source_hash: Some(source.id()),
        ..*claim
    }));
    let target: RecordId = source.id();
    let reason = text("misprints");
    let retraction = Retraction {
        authors,
        timestamp,
        target,
        scope: RetractionScope::Global,
        reason,
    };
    (
        source,
        sign(claim),
        sign(RecordBody::Retraction(Box::new(retraction))),
    )
}

#[test]
fn a_node_that_was_down_for_long_never_answers_without_a_missed_retraction() {
    for seed in 40..44 {
        let mut run = ready(seed);
        let (source, claim, retraction) = withdrawn();
        let send = |run: &mut SimRun, node, path: &str, record: &Record| {
            let receipt = ask(
                run,
                node,
                HttpRequest::post(path, envelope_json(record.envelope())),
            );
            assert_eq!(receipt.status, 201, "{}", receipt.text());
        };
        send(&mut run, 0, "/v1/sources", &source);
        send(&mut run, 0, "/v1/assert", &claim);
        let away = run.any_node();
        run.pass(5_000 * MS).unwrap();
        run.cluster.kill(away);
        run.pass(30_000 * MS).unwrap();
        send(&mut run, (away + 1) % 3, "/v1/retract", &retraction);
        start_and_listen(&mut run, away);
        let begun = run.cluster.elapsed();
        let asked = format!("/v1/query?lens=authority&subject={}", subject(1));
        let mut refused = 0;
        let answer = loop {
            let answer = ask(&mut run, away, HttpRequest::get(&asked));
            if answer.status == 200 {
                break answer.json();
            }
            assert!(
                answer.status == 503 && run.cluster.elapsed() - begun < LIMIT,
                "{}",
                answer.text()
            );
            if refused == 0 {
                let ready = ask(&mut run, away, HttpRequest::get("/v1/ready"));
                assert_eq!(
                    ready.status,
                    503,
                    "a load balancer must not send it what it refuses: {}",
                    ready.text()
                );
            }
            refused += 1;
        };
        assert!(refused > 0, "it cannot have heard of the retraction yet");
        let answer = &answer["result"]["answers"][0];
        assert_eq!(
            (&answer["winner"], &answer["excluded"][0]["reason"]),
            (&Value::Null, &"source_withdrawn".into())
        );
    }
}

#[test]
fn every_node_serves_a_global_record_without_asking_the_others() {
    let mut run = ready(8);
    let (authors, sign) = signer();
    let alias = Alias {
        authors,
        timestamp: Timestamp::from_ms(1).unwrap(),
        pair: SubjectPair::new(
            Subject::new("test://one").unwrap(),
            Subject::new("test://other").unwrap(),
        )
        .unwrap(),
    };
    let alias = sign(RecordBody::Alias(Box::new(alias)));
    let receipt = ask(
        &mut run,
        0,
        HttpRequest::post("/v1/aliases", envelope_json(alias.envelope())),
    );
    assert_eq!(
        (receipt.status, receipt.json()["copies"].as_u64()),
        (201, Some(2)),
        "{}",
        receipt.text()
    );
    let begun = run.cluster.elapsed();
    while owned_at(&run, &alias).len() < 3 {
        assert!(
            run.cluster.elapsed() - begun < LIMIT,
            "the record is only on {:?}",
            owned_at(&run, &alias)
        );
        run.pass(100 * MS).unwrap();
    }
    for node in 0..3 {
        run.cluster.isolate(node);
        let answer = ask(
            &mut run,
            node,
            HttpRequest::get(format!("/v1/records/{}", alias.id())),
        );
        assert_eq!(
            (answer.status, answer.body),
            (200, envelope_json(alias.envelope()))
        );
        run.cluster.heal();
    }
}
