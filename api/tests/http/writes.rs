//! Tests of writing, erasing and exporting records, and of the response for each record.

use crate::{TestHttp, envelope_of, envelopes};
use api::ApiSettings;
use api::database::SubmitError;
use api_types::admin::AckLevel;
use axum::body::Body;
use axum::http::Request;
use futures_util::{StreamExt as _, stream};
use model::RecordKind;
use model::acceptance;
use serde_json::{Value, json};
use std::io::Write as _;
use std::time::Duration;
use tokio::time::Instant;
use tower::ServiceExt as _;

#[tokio::test]
async fn a_claim_is_created_once_and_exists_ever_after() {
    let http = TestHttp::new();
    let claim = envelope_of("assertion");
    let created = http.post("/v1/assert", claim.clone()).await;
    assert_eq!(
        (created.status, created.json()["status"].as_str()),
        (201, Some("created"))
    );
    let exists = http.post("/v1/assert?ack=all", claim).await;
    assert_eq!(
        (exists.status, exists.json()["status"].as_str()),
        (200, Some("exists"))
    );
    let read = http.get(created.header("location")).await;
    assert_eq!(
        (read.status, read.header("stemedb-received-at")),
        (200, "1785000000000.0")
    );
    let envelope = api_types::json::parse_envelope(read.text.as_bytes(), None).unwrap();
    let id = acceptance::accept(envelope).unwrap().id().to_string();
    assert_eq!(created.json()["id"], id);
    assert_eq!(exists.json()["copies"], 1);
}

#[tokio::test]
async fn a_vote_on_nothing_known_is_kept_and_shown_as_such() {
    let http = TestHttp::new();
    let receipt = http.post("/v1/vote", envelope_of("vote")).await;
    assert_eq!(
        (receipt.status, &receipt.json()["target_known"]),
        (201, &Value::Bool(false))
    );
}

#[tokio::test]
async fn an_alias_is_created_and_read_back_as_it_was_sent() {
    let http = TestHttp::new();
    let created = http.post("/v1/aliases", envelope_of("alias")).await;
    assert_eq!(
        (created.status, created.json().get("target_known")),
        (201, None)
    );
    assert_eq!(
        http.post("/v1/records", envelope_of("alias")).await.json()["status"],
        "exists"
    );
    let read: Value = http.get(created.header("location")).await.json();
    let sent: Value = serde_json::from_str(&envelope_of("alias")).unwrap();
    assert_eq!(read, sent);
    assert_eq!(
        http.post("/v1/vote", envelope_of("alias")).await.problem(),
        "422 unknown_kind kind"
    );
}

#[tokio::test]
async fn a_record_of_each_kind_is_taken_where_its_kind_is_and_read_back_as_it_was_sent() {
    let http = TestHttp::new();
    for kind in RecordKind::TYPED {
        let sent = envelope_of(kind.as_str());
        let created = http
            .post(api_types::json::submit_path(kind), sent.clone())
            .await;
        assert_eq!(created.status, 201, "{}: {}", kind.as_str(), created.text);
        let read: Value = http.get(created.header("location")).await.json();
        assert_eq!(read, serde_json::from_str::<Value>(&sent).unwrap());
    }
}

#[tokio::test]
async fn a_source_may_be_longer_than_any_other_record() {
    let http = TestHttp::new();
    let long = |kind: &str| {
        envelope_of(kind).replace(
            r#""timestamp""#,
            &format!(r#""x":"{}","timestamp""#, "x".repeat(1 << 20)),
        )
    };
    assert_eq!(
        http.post("/v1/sources", long("source")).await.problem(),
        "422 unknown_field x"
    );
    assert_eq!(
        http.post("/v1/epoch", long("epoch")).await.problem(),
        "413 too_large body"
    );
    let text = envelope_of("source").replace(
        r#""content":""#,
        &format!(r#""content":"{}"#, "x".repeat(1 << 20)),
    );
    assert_eq!(
        http.post("/v1/sources", text).await.problem(),
        "422 too_large content"
    );
}

#[tokio::test]
async fn lines_are_answered_in_order_and_one_that_is_refused_affects_no_other() {
    let settings = ApiSettings {
        batch_lines_max: 3,
        line_bytes_max: 64 * 1024,
        ..ApiSettings::default()
    };
    let http = TestHttp::with(settings);
    let good = envelopes();
    let mut lines = vec![
        String::new(),
        "{}".into(),
        " ".repeat(70_000) + "x",
        "{\"x\":\"".to_owned() + &"y".repeat(70_000),
    ];
    lines.extend(good.iter().cloned());
    lines.push(String::new());
    lines.extend(good.iter().cloned());
    let reply = http.post("/v1/records", lines.join("\r\n")).await;
    assert_eq!(
        (reply.status, reply.header("content-type")),
        (200, "application/x-ndjson")
    );
    let results: Vec<Value> = reply
        .text
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let count = |status: &str| {
        results
            .iter()
            .filter(|result| result["status"] == status)
            .count()
    };
    assert_eq!(
        (count("created"), count("exists"), count("refused")),
        (good.len(), good.len(), 3)
    );
    assert!(results.is_sorted_by_key(|result| result["line"].as_u64()));
    assert_eq!(results[0]["line"], 2);
    assert_eq!(
        (&results[0]["code"], &results[0]["field"]),
        (&"missing_field".into(), &"kind".into())
    );
    assert_eq!(results[2]["code"], "too_large");
    assert!(
        http.fake
            .batches
            .lock()
            .unwrap()
            .iter()
            .all(|lines| *lines <= 3)
    );
}

#[tokio::test]
async fn lines_may_be_cut_anywhere_by_the_network() {
    let whole = envelopes().join("\n");
    let expected = TestHttp::new()
        .post("/v1/records", whole.clone())
        .await
        .text;
    for size in [1, 7, 100, 4096] {
        let pieces: Vec<_> = whole
            .as_bytes()
            .chunks(size)
            .map(|piece| Ok::<_, std::io::Error>(piece.to_vec()))
            .collect();
        let body = Body::from_stream(stream::iter(pieces));
        assert_eq!(
            TestHttp::new().post("/v1/records", body).await.text,
            expected,
            "{size}"
        );
    }
}

#[tokio::test]
async fn a_body_that_breaks_off_ends_with_a_line_that_says_so() {
    let pieces = [
        Ok(envelope_of("vote") + "\n{\"v\":"),
        Err(std::io::Error::other("reset")),
    ];
    let reply = TestHttp::new()
        .post("/v1/records", Body::from_stream(stream::iter(pieces)))
        .await;
    let results: Vec<Value> = reply
        .text
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert_eq!(
        (&results[0]["status"], &results[1]["code"]),
        (&"created".into(), &"broken_body".into())
    );
    assert_eq!(results.len(), 2);
}

#[tokio::test]
async fn a_dry_run_stores_nothing() {
    let http = TestHttp::new();
    let reply = http
        .post("/v1/records?dry_run=true", envelope_of("assertion"))
        .await;
    let line: Value = serde_json::from_str(&reply.text).unwrap();
    assert_eq!(
        (&line["status"], &line["copies"], line.get("received_at")),
        (&"would_create".into(), &0.into(), None)
    );
    assert!(http.fake.records.lock().unwrap().is_empty());
}

#[tokio::test]
async fn an_export_is_imported_elsewhere_byte_for_byte() {
    let here = TestHttp::new();
    here.post("/v1/records", envelopes().join("\n")).await;
    let exported = here.get("/v1/records").await;
    assert_eq!(exported.text.lines().count(), envelopes().len());
    let there = TestHttp::new();
    there.post("/v1/records", exported.text.clone()).await;
    assert_eq!(there.get("/v1/records").await.text, exported.text);
    assert_eq!(TestHttp::new().get("/v1/records").await.text, "");
}

#[tokio::test]
async fn an_erased_record_is_gone_and_stays_gone() {
    let http = TestHttp::new();
    let claim = envelope_of("assertion");
    let id = http.post("/v1/assert", claim.clone()).await.json()["id"]
        .as_str()
        .unwrap()
        .to_owned();
    let erase = async |more: &str| {
        let body = Body::from(format!("{{\"id\":\"{id}\"{more}}}"));
        http.send(
            &http.admin,
            Request::post("/v1/admin/erase").body(body).unwrap(),
        )
        .await
    };
    assert_eq!(erase("").await.json()["status"], "erased");
    let expected =
        json!({"id": id, "status": "already_erased", "in_backups_until_ms": 1_785_000_000_000_u64});
    assert_eq!(erase("").await.json(), expected);
    let expected = json!({"id": id, "status": "already_erased", "in_backups_of": ["n2"]});
    assert_eq!(erase(",\"backups\":true").await.json(), expected);
    assert_eq!(
        http.get(&format!("/v1/records/{id}")).await.problem(),
        "410 erased -"
    );
    assert_eq!(
        http.post("/v1/assert", claim).await.problem(),
        "410 erased -"
    );
    let status = http
        .send(
            &http.admin,
            Request::get("/v1/admin/status")
                .body(Body::empty())
                .unwrap(),
        )
        .await;
    assert_eq!(status.problem(), "503 not_ready -");
}

#[tokio::test]
async fn the_claim_in_the_documentation_can_be_sent_as_it_is() {
    let http = TestHttp::new();
    let document = http.get("/v1/openapi.json").await.json();
    let example = &document["components"]["schemas"]["AssertionEnvelope"]["example"];
    let taken = http.post("/v1/assert", example.to_string()).await;
    assert_eq!(taken.status, 201, "{}", taken.text);
}

#[tokio::test]
async fn nodes_sign_a_receipt_where_that_is_asked_for() {
    let http = TestHttp::new();
    let claim = envelope_of("assertion");
    let plain = http.post("/v1/assert", claim.clone()).await.json();
    assert_eq!(plain.get("signed_by"), None);
    let signed = http.post("/v1/assert?signed=true", claim).await.json();
    let id = plain["id"].as_str().unwrap();
    let expected = json!([{
        "node": id, "received_at": "1785000000000.0", "epoch": 7, "signature": "09".repeat(64),
    }]);
    assert_eq!(signed["signed_by"], expected);
    let refused = http
        .post("/v1/assert?signed=yes", envelope_of("vote"))
        .await;
    assert_eq!(refused.problem(), "400 unknown_value signed");
}

#[tokio::test]
async fn as_many_copies_are_asked_for_as_the_client_wants() {
    let http = TestHttp::new();
    for query in ["", "?ack=default", "?ack=1", "?ack=all"] {
        http.post(&format!("/v1/assert{query}"), envelope_of("assertion"))
            .await;
        http.post(&format!("/v1/records{query}"), envelope_of("assertion"))
            .await;
    }
    let default = AckLevel::Default;
    let one = AckLevel::One;
    let all = AckLevel::All;
    let wanted = [default, default, default, default, one, one, all, all];
    assert_eq!(*http.fake.acks.lock().unwrap(), wanted);
}

/// Sends four lines a second apart, and returns the seconds until the response begins. With
/// `pauses`, the last line takes ten seconds. `said` is a query string and a choice of header,
/// separated by a space.
async fn begins_after(settings: ApiSettings, said: &str, pauses: bool) -> u64 {
    let (query, header) = said.split_once(' ').unwrap();
    let lines = stream::iter(0..4).then(move |line| async move {
        tokio::time::sleep(Duration::from_secs(if pauses && line == 3 {
            10
        } else {
            1
        }))
        .await;
        Ok::<_, std::io::Error>(envelope_of("assertion") + "\n")
    });
    let mut request = Request::post(format!("/v1/records{query}"))
        .body(Body::from_stream(lines))
        .unwrap();
    if header == "length" {
        request
            .headers_mut()
            .insert("content-length", "4000".parse().unwrap());
    }
    let begun = Instant::now();
    let response = TestHttp::with(settings)
        .client
        .oneshot(request)
        .await
        .unwrap();
    let began = begun.elapsed().as_secs();
    let text = axum::body::to_bytes(response.into_body(), usize::MAX)
        .await
        .unwrap();
    assert_eq!(
        text.split(|byte| *byte == b'\n').count(),
        5,
        "a result a line, whenever it comes"
    );
    began
}

#[tokio::test(start_paused = true)]
async fn an_answer_waits_for_the_end_of_a_request_unless_the_client_waits_for_it() {
    for (said, pauses, expected) in [
        (" length", false, 4),
        (" length", true, 5), // two seconds after the third line
        (" -", false, 1),
        ("?answer=early length", false, 1),
        ("?answer=late -", false, 4),
        ("?answer=late -", true, 5),
    ] {
        assert_eq!(
            begins_after(ApiSettings::default(), said, pauses).await,
            expected,
            "{said}, with a pause: {pauses}"
        );
    }
    let settings = ApiSettings {
        results_bytes_max: 200,
        ..ApiSettings::default()
    };
    assert_eq!(
        begins_after(settings, " length", false).await,
        2,
        "there is room for one result"
    );
}

#[tokio::test]
async fn lines_of_which_none_could_be_stored_may_be_sent_to_another_node() {
    let http = TestHttp::new();
    let unready = SubmitError::NotReady {
        what: "clock: ahead".to_owned(),
    };
    *http.fake.refuse_writes.lock().unwrap() = Some(unready);
    assert_eq!(
        http.post("/v1/records", envelopes().join("\n"))
            .await
            .problem(),
        "503 not_ready -"
    );
    let mixed = http
        .post("/v1/records", "{}\n".to_owned() + &envelopes().join("\n"))
        .await;
    assert_eq!(
        (mixed.status, mixed.text.matches("\"failed\"").count()),
        (200, envelopes().len())
    );
}

/// Compresses text with gzip.
fn packed(text: &str) -> Vec<u8> {
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(text.as_bytes()).unwrap();
    gzip.finish().unwrap()
}

#[tokio::test]
async fn a_packed_body_is_unpacked_within_the_same_limits() {
    let post = async |path: &str, encoding: &str, body: Vec<u8>| {
        let http = TestHttp::new();
        let request = Request::post(path)
            .header("content-encoding", encoding)
            .body(Body::from(body))
            .unwrap();
        http.send(&http.client, request).await
    };
    assert_eq!(
        post("/v1/assert", "gzip", packed(&envelope_of("assertion")))
            .await
            .status,
        201
    );
    let many = envelopes().join("\n").repeat(40);
    let expected = TestHttp::new().post("/v1/records", many.clone()).await.text;
    assert_eq!(
        post("/v1/records", "gzip", packed(&many)).await.text,
        expected
    );
    let halves = [packed(&many[..10_000]), packed(&many[10_000..])].concat();
    assert_eq!(
        post("/v1/records", "x-gzip", halves).await.text,
        expected,
        "several streams are one text"
    );
    let blank = packed(&" ".repeat(1 << 21));
    assert!(blank.len() < 1 << 17, "packed, it is far below the limit");
    assert_eq!(
        post("/v1/assert", "gzip", blank).await.problem(),
        "413 too_large body"
    );
    assert_eq!(
        post("/v1/assert", "gzip", envelope_of("assertion").into())
            .await
            .problem(),
        "400 bad_encoding -"
    );
    let broken = post(
        "/v1/records",
        "gzip",
        packed(&envelopes().join("\n"))[..2_000].to_vec(),
    )
    .await
    .text;
    assert!(
        broken
            .trim_end()
            .lines()
            .last()
            .unwrap()
            .contains("bad_encoding"),
        "{broken}"
    );
    for path in ["/v1/assert", "/v1/records"] {
        let refused = post(path, "br", vec![1, 2, 3]).await;
        assert_eq!(
            refused.problem(),
            "415 unsupported_encoding content-encoding"
        );
        assert_eq!(refused.header("accept-encoding"), "gzip");
    }
}
