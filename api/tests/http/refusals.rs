//! Tests that each refused request and each database failure becomes a problem with its status,
//! code and field.

use crate::{REFUSALS, TestHttp, envelope_of};
use api::ApiSettings;
use api::database::{Consistency, ReadError, SubmitError};
use axum::body::Body;
use axum::http::{Request, header};
use expect_test::{expect, expect_file};
use futures_util::StreamExt as _;
use serde_json::Value;

#[tokio::test]
async fn every_refusal_in_the_vectors_is_a_client_error_with_its_code() {
    let http = TestHttp::new();
    for case in serde_json::from_str::<Vec<Value>>(REFUSALS).unwrap() {
        let reply = http
            .post(
                case["path"].as_str().unwrap(),
                case["input"].as_str().unwrap().to_owned(),
            )
            .await;
        if case["path"] == "/v1/records" {
            for line in reply.text.lines() {
                assert_eq!(
                    serde_json::from_str::<Value>(line).unwrap()["code"],
                    case["code"],
                    "{}",
                    case["name"]
                );
            }
            continue;
        }
        reply.problem();
        assert!(
            matches!(reply.status, 400 | 413 | 422),
            "{}: {}",
            case["name"],
            reply.status
        );
        assert_eq!(reply.json()["code"], case["code"], "{}", case["name"]);
        assert!(
            reply.json()["field"].is_string() && reply.json()["expected"].is_string(),
            "{}",
            case["name"]
        );
    }
}

#[tokio::test]
async fn every_bad_request_is_a_problem_with_its_status_code_and_field() {
    let http = TestHttp::with(ApiSettings {
        body_bytes_max: 4096,
        ..ApiSettings::default()
    });
    let mut table = String::new();
    for path in [
        "/v1/query?subjects=x",
        "/v1/query?subject=",
        "/v1/query?subject=%ff",
        "/v1/query?subject=a&subject=b",
        "/v1/query?subject=a&prefix=a",
        "/v1/query?agent=AB",
        "/v1/query?lens=best",
        "/v1/query?as_of=soon",
        "/v1/query?half_life=soon",
        "/v1/query?limit=0",
        "/v1/query?cursor=00",
        "/v1/skeptic?lens=none",
        "/v1/layered?consistency=two",
        "/v1/query?lens=epoch_aware",
        "/v1/constraints",
        "/v1/constraints?context=a&lens=none",
        "/v1/records/xyz",
        "/v1/records/0000000000000000000000000000000000000000000000000000000000000000",
        "/v1/records/%ff",
        "/v1/records?limit=1",
        "/v1/assert",
        "/v1/admin/status",
        "/nowhere",
    ] {
        table += &format!("GET {path}: {}\n", http.get(path).await.problem());
    }
    for (path, body) in [
        ("/v1/assert", "{"),
        ("/v1/assert", "[]"),
        ("/v1/assert?dry_run=true", "{}"),
        ("/v1/assert?ack=2", "{}"),
        ("/v1/vote", "{}"),
        ("/v1/aliases", "{}"),
        ("/v1/skeptic", "{}"),
        ("/v1/records?dry_run=1", ""),
        ("/v1/health", ""),
        ("/v1/admin/erase", "{}"),
    ] {
        table += &format!("POST {path}: {}\n", http.post(path, body).await.problem());
    }
    table += &format!(
        "POST too large: {}\n",
        http.post("/v1/assert", " ".repeat(4097)).await.problem()
    );
    for (path, media_type) in [
        ("/v1/assert", "text/plain"),
        ("/v1/assert", "application/x-www-form-urlencoded"),
        ("/v1/records", "application/json"),
    ] {
        let request = Request::post(path)
            .header(header::CONTENT_TYPE, media_type)
            .body(Body::from("{}"))
            .unwrap();
        table += &format!(
            "POST {path} as {media_type}: {}\n",
            http.send(&http.client, request).await.problem()
        );
    }
    expect_file!["snapshots/refused_requests.txt"].assert_eq(&table);
    assert_eq!(http.get("/v1/assert").await.header("allow"), "POST");
}

#[tokio::test]
async fn database_failures_are_distinguished_from_refusals() {
    let http = TestHttp::new();
    let claim = envelope_of("assertion");
    let mut table = String::new();
    for error in [
        SubmitError::Erased,
        SubmitError::StorageExceeded { max: 9 },
        SubmitError::DiskFull,
        SubmitError::NotReady {
            what: "clock: ahead".into(),
        },
        SubmitError::Unavailable {
            durable: 1,
            wanted: 2,
            who: "3b6a27bcceb6a42d".into(),
            retry_after_s: 7,
            is_new: true,
        },
        SubmitError::Overloaded,
        SubmitError::Fault,
    ] {
        *http.fake.refuse_writes.lock().unwrap() = Some(error);
        let single = http.post("/v1/assert", claim.clone()).await;
        let line: Value =
            serde_json::from_str(&http.post("/v1/records", claim.clone()).await.text).unwrap();
        assert_eq!(line["code"], single.json()["code"]);
        table += &format!(
            "{} retry {:?}, {}\n",
            single.problem(),
            single.header("retry-after"),
            line["status"]
        );
    }
    for error in [
        ReadError::NotReady {
            what: "index: rebuilding".into(),
        },
        ReadError::Unavailable {
            who: "node 3".into(),
            retry_after_s: 2,
        },
        ReadError::TooManyClaims { max: 9 },
        ReadError::Overloaded,
        ReadError::Fault,
    ] {
        *http.fake.page.lock().unwrap() = Some(Err(error));
        let reply = http.get("/v1/query").await;
        table += &format!(
            "{} retry {:?}\n",
            reply.problem(),
            reply.header("retry-after")
        );
    }
    expect![[r#"
        410 erased - retry "", "refused"
        507 storage_exceeded - retry "", "refused"
        507 disk_full - retry "", 507
        503 not_ready - retry "1", 503
        503 unavailable - retry "7", 503
        503 overloaded - retry "1", 503
        500 internal - retry "", 500
        503 not_ready - retry "1"
        503 unavailable - retry "2"
        422 too_many_claims - retry ""
        503 overloaded - retry "1"
        500 internal - retry ""
    "#]]
    .assert_eq(&table);
}

#[tokio::test]
async fn a_panic_in_a_handler_is_a_500_and_the_next_request_is_answered() {
    let http = TestHttp::new();
    assert_eq!(http.get("/v1/query").await.problem(), "500 internal -");
    assert_eq!(http.get("/v1/health").await.status, 200);
}

#[tokio::test]
async fn too_many_requests_at_once_are_refused_but_probes_are_answered() {
    let http = TestHttp::with(ApiSettings {
        inflight_requests_max: 1,
        ..ApiSettings::default()
    });
    http.fake.gate.forget_permits(usize::MAX >> 3);
    let waiting = http.post("/v1/assert", envelope_of("assertion"));
    let meanwhile = async {
        let refused = http.get("/v1/query").await.problem();
        let alive = http.get("/v1/health").await.status;
        http.fake.gate.add_permits(1);
        (refused, alive)
    };
    let (created, (refused, alive)) = tokio::join!(waiting, meanwhile);
    assert_eq!(
        (created.status, alive, &*refused),
        (201, 200, "503 overloaded -")
    );
}

#[tokio::test]
async fn one_client_leaves_a_quarter_of_the_places_to_others() {
    let http = TestHttp::with(ApiSettings {
        inflight_requests_max: 4,
        ..ApiSettings::default()
    });
    http.fake.gate.forget_permits(usize::MAX >> 3);
    let write = |client: [u8; 4]| {
        let mut request = Request::post("/v1/assert")
            .body(Body::from(envelope_of("assertion")))
            .unwrap();
        let from = std::net::SocketAddr::from((client, 4_000));
        request
            .extensions_mut()
            .insert(axum::extract::ConnectInfo(from));
        http.send(&http.client, request)
    };
    let one = [10, 0, 0, 1];
    let other = [10, 0, 0, 2];
    let waiting = futures_util::future::join_all([one, one, one, other].map(write));
    let meanwhile = async {
        let refused = [write(one).await.problem(), write(other).await.problem()];
        http.fake.gate.add_permits(4);
        refused
    };
    let (created, refused) = tokio::join!(biased; waiting, meanwhile);
    assert_eq!(refused, ["503 overloaded -", "503 overloaded -"]);
    assert!(
        created.iter().all(|reply| reply.status < 300),
        "the same claim again is no new one"
    );
}

#[tokio::test(start_paused = true)]
async fn both_listeners_tell_that_no_request_gets_a_place() {
    let http = TestHttp::with(ApiSettings {
        inflight_requests_max: 1,
        ..ApiSettings::default()
    });
    http.fake.gate.forget_permits(usize::MAX >> 3);
    let waiting = http.post("/v1/assert", envelope_of("assertion"));
    let meanwhile = async {
        assert_eq!(http.get("/v1/query").await.status, 503);
        tokio::time::sleep(std::time::Duration::from_secs(6)).await;
        for listener in [&http.client, &http.admin] {
            let ready = Request::get("/v1/ready").body(Body::empty()).unwrap();
            http.send(listener, ready).await;
            let stuck = http.fake.stuck.lock().unwrap().take();
            assert!(stuck.is_some_and(|stuck| stuck.as_secs() >= 6));
        }
        http.fake.gate.add_permits(1);
    };
    tokio::join!(biased; waiting, meanwhile);
    http.get("/v1/ready").await;
    assert_eq!(*http.fake.stuck.lock().unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn a_slow_upload_is_given_up_once_places_are_scarce() {
    let drop_by_drop = |places| async move {
        let http = TestHttp::with(ApiSettings {
            inflight_requests_max: places,
            ..ApiSettings::default()
        });
        let drops = futures_util::stream::iter(envelope_of("assertion").into_bytes());
        let drops = futures_util::StreamExt::then(drops, |byte| async move {
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            Ok::<_, std::io::Error>(vec![byte])
        });
        http.post("/v1/records", Body::from_stream(drops))
            .await
            .text
    };
    assert!(drop_by_drop(1).await.contains("request_timeout"));
    assert!(drop_by_drop(1_024).await.contains("\"copies\""));
}

#[tokio::test]
async fn a_request_takes_no_place_until_its_body_is_there() {
    let http = TestHttp::with(ApiSettings {
        inflight_requests_max: 1,
        ..ApiSettings::default()
    });
    let claim = envelope_of("assertion");
    let begin = Ok::<_, std::io::Error>(claim.as_bytes()[..10].to_vec());
    let body = futures_util::stream::iter([begin]).chain(futures_util::stream::pending());
    let dawdles = http.post("/v1/assert", Body::from_stream(body));
    tokio::select! {
        biased;
        _ = dawdles => panic!("a claim without an end was answered"),
        reply = http.post("/v1/assert", claim.clone()) => assert_eq!(reply.status, 201),
    }
}

#[tokio::test]
async fn uploads_that_dawdle_leave_half_of_the_places_to_others() {
    let http = TestHttp::with(ApiSettings {
        inflight_requests_max: 2,
        ..ApiSettings::default()
    });
    let silent = || {
        let body = futures_util::stream::pending::<Result<Vec<u8>, std::io::Error>>();
        http.post("/v1/records", Body::from_stream(body))
    };
    let others = async {
        tokio::task::yield_now().await; // let the first upload take its slot
        let refused = silent().await.problem();
        (
            refused,
            http.post("/v1/assert", envelope_of("assertion"))
                .await
                .status,
        )
    };
    tokio::select! {
        biased;
        _ = silent() => panic!("an upload without an end was answered"),
        said = others => assert_eq!(said, ("503 overloaded -".to_owned(), 201)),
    }
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_does_not_begin_in_time_is_given_up() {
    let http = TestHttp::new();
    http.fake.gate.forget_permits(usize::MAX >> 3);
    assert_eq!(
        http.post("/v1/assert", envelope_of("assertion"))
            .await
            .problem(),
        "503 timeout -"
    );
    let silent = Body::from_stream(futures_util::stream::pending::<
        Result<Vec<u8>, std::io::Error>,
    >());
    let slow = TestHttp::with(ApiSettings {
        body_pause_ms_max: 10,
        ..ApiSettings::default()
    });
    assert_eq!(
        slow.post("/v1/assert", silent).await.problem(),
        "408 request_timeout -"
    );
}

#[tokio::test]
async fn a_node_that_did_not_answer_is_named() {
    let http = TestHttp::new();
    let who = "3b6a27bcceb6a42d and 81bc1f0000000000".to_owned();
    *http.fake.refuse_writes.lock().unwrap() = Some(SubmitError::Unavailable {
        durable: 1,
        wanted: 3,
        who: who.clone(),
        retry_after_s: 1,
        is_new: true,
    });
    *http.fake.page.lock().unwrap() = Some(Err(ReadError::Unavailable {
        who: who.clone(),
        retry_after_s: 1,
    }));
    let write = http
        .post("/v1/assert?ack=all", envelope_of("assertion"))
        .await
        .json()["detail"]
        .clone();
    let read = http.get("/v1/query?consistency=all").await.json()["detail"].clone();
    assert!(
        write.as_str().unwrap().starts_with(&format!(
            "1 of 3 copies are durable, not confirmed by {who}"
        )),
        "{write}"
    );
    assert_eq!(read, format!("no answer from {who}"));
    assert_eq!(
        http.fake.plans.lock().unwrap()[0].consistency,
        Consistency::All
    );
}
