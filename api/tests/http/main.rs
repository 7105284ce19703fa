//! Tests the response to each request of the client interface, over a database in memory.

#![expect(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod access;
mod audit;
mod bodies;
mod fake;
mod feed;
mod fuzz_corpus;
mod guards;
mod lenses;
mod operators;
mod probes;
mod questions;
mod quotas;
mod refusals;
mod writes;

use api::database::{ClaimView, PrintedAnswer, ResolvedQuestion};
use api::{ApiSettings, routers};
use axum::Router;
use axum::body::Body;
use axum::http::Request;
use fake::FakeDatabase;
use model::lens::{
    ClaimAppraisal, DecidingReason, ExcludedClaim, ExclusionReason, LensOutcome, RankedClaim,
    Resolution, TRUST_AT_START, VotePoll, WinningClaim,
};
use model::record::{Lifecycle, SourceClass};
use model::{Question, Stamp, canonical};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tower::ServiceExt;

const RECORDS: &str = include_str!("../../../model/vectors/records.json");
const REFUSALS: &str = include_str!("../../../model/vectors/refusals.json");

struct TestHttp {
    fake: Arc<FakeDatabase>,
    client: Router,
    admin: Router,
}

struct TestReply {
    status: u16,
    headers: axum::http::HeaderMap,
    text: String,
}

impl TestReply {
    fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|error| panic!("{error}: {}", self.text))
    }

    fn header(&self, name: &str) -> &str {
        self.headers
            .get(name)
            .map_or("", |value| value.to_str().unwrap())
    }

    /// Asserts that the response has complete problem details, and returns their status, code and
    /// field.
    fn problem(&self) -> String {
        assert_eq!(
            self.header("content-type"),
            "application/problem+json",
            "{}",
            self.text
        );
        let problem = self.json();
        assert_eq!(problem["status"], self.status);
        assert_eq!(
            problem["type"],
            format!("urn:stemedb:problem:{}", problem["code"].as_str().unwrap())
        );
        assert!(problem["title"].is_string() && problem["detail"].is_string());
        let wait = [429, 503].contains(&self.status);
        assert_eq!(wait, self.headers.contains_key("retry-after"));
        format!(
            "{} {} {}",
            self.status,
            problem["code"].as_str().unwrap(),
            problem["field"].as_str().unwrap_or("-")
        )
    }
}

impl TestHttp {
    fn new() -> Self {
        Self::with(ApiSettings::default())
    }

    fn with(settings: ApiSettings) -> Self {
        let fake = Arc::new(FakeDatabase::default());
        let api::ApiRouters { client, admin, .. } = routers(fake.clone(), settings);
        Self {
            client,
            admin,
            fake,
        }
    }

    async fn send(&self, router: &Router, request: Request<Body>) -> TestReply {
        let response = router.clone().oneshot(request).await.unwrap();
        let (parts, body) = response.into_parts();
        let bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        TestReply {
            status: parts.status.as_u16(),
            headers: parts.headers,
            text: String::from_utf8(bytes.to_vec()).unwrap(),
        }
    }

    async fn get(&self, path: &str) -> TestReply {
        self.send(
            &self.client,
            Request::get(path).body(Body::empty()).unwrap(),
        )
        .await
    }

    async fn post(&self, path: &str, body: impl Into<Body>) -> TestReply {
        self.send(&self.client, Request::post(path).body(body.into()).unwrap())
            .await
    }
}

/// Envelopes from the test vectors, one per id, as a client would send them.
fn envelopes() -> Vec<String> {
    let mut records: Vec<Value> = serde_json::from_str(RECORDS).unwrap();
    let mut seen = BTreeSet::new();
    records.retain(|record| seen.insert(record["id"].as_str().unwrap().to_owned()));
    records
        .iter()
        .map(|record| record["envelope"].to_string())
        .collect()
}

fn envelope_of(kind: &str) -> String {
    let kind = format!("\"kind\":\"{kind}\"");
    envelopes()
        .into_iter()
        .find(|envelope| envelope.contains(&kind))
        .unwrap()
}

/// Three claims from the vectors on one question: the first won, the last was superseded.
fn page() -> api::database::AnswerPage {
    let claims: Vec<ClaimView> = envelopes()
        .iter()
        .filter_map(|text| {
            let envelope = api_types::json::parse_envelope(text.as_bytes(), None).unwrap();
            Some(ClaimView {
                confirmed: None,
                signed_by: Vec::new(),
                ends_at: None,
                likeness: None,
                id: canonical::id_of(&canonical::canonical_bytes(envelope.body())),
                received_at: Stamp::new(1_785_000_000_000, 1).unwrap(),
                assertion: envelope.body().assertion()?.clone(),
            })
        })
        .take(3)
        .collect();
    let question = Question {
        subject: claims[0].assertion.subject.clone(),
        predicate: claims[0].assertion.predicate.clone(),
    };
    let ranked = |claim, weight| RankedClaim { claim, weight };
    let appraisal = ClaimAppraisal {
        tier: SourceClass::Expert,
        source_tier: None,
        granted_tier: Some(SourceClass::Expert),
        trust: TRUST_AT_START,
        cites: false,
        votes: VotePoll {
            weight: -1_500_000,
            voters: 3,
        },
    };
    let decision = WinningClaim {
        winner: ranked(0, 450_000),
        confidence: 900_000,
        beside: Vec::new(),
        list: model::lens::ListedClaims::default(),
        runners_up: vec![ranked(1, 250_000)],
        reason: DecidingReason::HigherWeightInTier,
    };
    let excluded = vec![ExcludedClaim {
        claim: 2,
        reason: ExclusionReason::Inactive(Lifecycle::Rejected),
    }];
    let appraisals = vec![appraisal; claims.len()];
    let resolution = Resolution {
        lens: model::lens::Rule::Authority.into(),
        summary: None,
        version: model::lens::LensVersion::V4,
        tells_statements: false,
        outcome: LensOutcome::Decision(Some(decision)),
        excluded,
        appraisals,
    };
    api::database::AnswerPage {
        answers: vec![Arc::new(ResolvedQuestion {
            period: None,
            question: question.clone(),
            claims,
            resolution,
            retraction_reasons: BTreeMap::new(),
            winning_source: None,
            unlisted: Default::default(),
            other_periods: 0,
            printed: PrintedAnswer::default(),
        })],
        next: Some(question),
        as_of: Stamp::new(1_785_000_000_000, 9).unwrap(),
        lenses: model::lens::LensSettings::INHERITED,
        placement_epoch: 0,
        copies_consulted: 1,
        freshness_ms: Some(0),
        stable_at: None,
        damaged: Vec::new(),
        may_be_incomplete: false,
        is_stale: false,
        abridged: Vec::new(),
        names: Vec::new(),
        too_many_names: BTreeSet::new(),
        relayed: None,
        next_period: None,
    }
}
