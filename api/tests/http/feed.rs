//! Tests of the feed: server-sent events and lines carry the same content, and subscribers can
//! filter it.

use crate::{TestHttp, TestReply, envelopes};
use api::database::{FeedItem, FeedNotice, FeedPlan, FeedRecord, FeedStart};
use api_types::json::parse_envelope;
use axum::body::Body;
use axum::http::Request;
use expect_test::expect_file;
use model::acceptance::accept;
use model::{RecordId, Stamp};
use std::sync::Arc;

fn records() -> Vec<Arc<FeedRecord>> {
    let record = |text: &String| {
        let record = accept(parse_envelope(text.as_bytes(), None).unwrap()).unwrap();
        Arc::new(FeedRecord::new(
            record.id(),
            Stamp::new(7, 1).unwrap(),
            record.into_envelope(),
            1,
        ))
    };
    envelopes().iter().map(record).collect()
}

async fn get(http: &TestHttp, path: &str, headers: &[(&str, &str)]) -> TestReply {
    let id = RecordId([7; 32]);
    let parts = [
        vec![FeedItem::Cursor("01".to_owned())],
        vec![
            FeedItem::Record(records().swap_remove(0)),
            FeedItem::Cursor("02".to_owned()),
        ],
        vec![],
        vec![
            FeedItem::Erased(id),
            FeedItem::Missing(id),
            FeedItem::Notice(FeedNotice::Waiting(3)),
        ],
    ];
    *http.fake.feed.lock().unwrap() = Some(parts.into());
    let request = headers
        .iter()
        .fold(Request::get(path), |request, (name, value)| {
            request.header(*name, *value)
        });
    http.send(&http.client, request.body(Body::empty()).unwrap())
        .await
}

#[tokio::test]
async fn events_and_lines_tell_the_same() {
    let http = TestHttp::new();
    let events = get(&http, "/v1/feed", &[]).await;
    assert_eq!(
        (
            events.header("content-type"),
            events.header("x-accel-buffering")
        ),
        ("text/event-stream", "no")
    );
    let lines = get(&http, "/v1/feed", &[("accept", "application/x-ndjson")]).await;
    assert_eq!(lines.header("content-type"), "application/x-ndjson");
    let data: Vec<_> = events
        .text
        .lines()
        .filter_map(|line| line.strip_prefix("data: "))
        .collect();
    assert_eq!(
        lines
            .text
            .lines()
            .filter(|line| !line.is_empty())
            .collect::<Vec<_>>(),
        data
    );
    let record = records().swap_remove(0);
    let record_event: serde_json::Value = serde_json::from_str(data[1]).unwrap();
    assert_eq!(
        (
            record_event["id"].as_str(),
            record_event["received_at"].as_str()
        ),
        (Some(&*record.id.to_string()), Some("7.1"))
    );
    let envelope = parse_envelope(record_event["record"].to_string().as_bytes(), None).unwrap();
    assert_eq!(accept(envelope).unwrap().id(), record.id);
    expect_file!["snapshots/feed_events.txt"].assert_eq(&events.text.replace(data[1], "{...}"));
}

#[tokio::test]
async fn a_browser_goes_on_where_it_was() {
    let http = TestHttp::new();
    get(
        &http,
        "/v1/feed?from=start&subject=a&follow=false",
        &[("last-event-id", "02")],
    )
    .await;
    let plan = http.fake.feeds.lock().unwrap().pop().unwrap();
    assert_eq!(
        (plan.from, plan.follow),
        (FeedStart::Cursor("02".to_owned()), false)
    );
    *http.fake.feed.lock().unwrap() = None;
    assert_eq!(
        http.get("/v1/feed?from=03").await.problem(),
        "400 unknown_value from"
    );
}

#[test]
fn a_feed_skips_records_that_lack_the_filtered_field() {
    let wanted = |plan: FeedPlan| -> Vec<_> {
        let records = records();
        let taken = records
            .iter()
            .map(|record| record.envelope.body())
            .filter(|body| plan.takes(body));
        let mut kinds: Vec<_> = taken
            .filter_map(model::RecordBody::kind)
            .map(model::RecordKind::as_str)
            .collect();
        kinds.sort_unstable();
        kinds.dedup();
        kinds
    };
    let all = wanted(FeedPlan::default());
    assert_eq!(
        all,
        [
            "alias",
            "assertion",
            "epoch",
            "gold_standard",
            "outcome",
            "retraction",
            "source",
            "vote"
        ]
    );
    for kind in &all {
        assert_eq!(
            wanted(FeedPlan {
                kind: Some(kind),
                ..FeedPlan::default()
            }),
            [*kind]
        );
    }
    let records = records();
    let claims = records
        .iter()
        .filter_map(|record| record.envelope.body().assertion());
    for claim in claims {
        let mut plan = FeedPlan::default();
        plan.selection.subject = Some(claim.subject.clone());
        plan.selection.predicate = Some(claim.predicate.clone());
        plan.filter.agent = claim.authors.as_slice().last().copied();
        (plan.filter.source_class, plan.filter.lifecycle) =
            (Some(claim.source_class), Some(claim.lifecycle));
        plan.filter.epoch = claim.epoch;
        assert_eq!(wanted(plan.clone()), ["assertion"]);
        plan.selection.subject =
            Some(model::record::Subject::new("nobody speaks of this").unwrap());
        assert!(wanted(plan).is_empty());
    }
}

#[tokio::test]
async fn an_interrupted_feed_fails_unless_it_is_followed() {
    use tower::ServiceExt as _;
    let http = TestHttp::new();
    for follow in [true, false] {
        *http.fake.feed.lock().unwrap() = Some([].into());
        let request = Request::get(format!("/v1/feed?follow={follow}")).body(Body::empty());
        let response = http.client.clone().oneshot(request.unwrap()).await.unwrap();
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await;
        assert_eq!(body.is_ok(), follow);
    }
}
