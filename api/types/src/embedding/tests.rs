use super::*;
use serde::Deserialize;
use serde_json::Value;
use std::cell::{Cell, RefCell};

/// The status of a planned refusal at which the request times out.
const HANG: u16 = 0;
/// In place of a status: the service closes the connection.
const CRASH: u16 = 1;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ServiceCase {
    name: String,
    refusals: Vec<PlannedRefusal>,
    /// The length of the text.
    length: usize,
    /// The expected outcome of a job that adds missing vectors. A case without it tests a call.
    job: Option<String>,
    /// The length of the text that gets a vector, if one does.
    embedded: Option<f32>,
    requests: usize,
    paused_ms: u128,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PlannedRefusal {
    status: u16,
    says: String,
    retry_after: Option<String>,
    times: Option<usize>,
    longer_than: usize,
    /// For how long the service is down after a crash.
    down_ms: u64,
}

/// A service whose vector of a text is the text's length.
#[derive(Default)]
struct PlayedService {
    refusals: RefCell<Vec<PlannedRefusal>>,
    requests: Cell<usize>,
    paused: Cell<Duration>,
    down_until: Cell<Duration>,
}

impl ServiceLink for PlayedService {
    type Fault = u16;

    fn post(&self, body: &str, _: Duration) -> Result<ServiceResponse, u16> {
        self.requests.set(self.requests.get() + 1);
        if self.paused.get() < self.down_until.get() {
            return Err(CRASH);
        }
        let asked: Value = body.parse().unwrap();
        let texts = asked["input"].as_array().unwrap().iter();
        let lengths = Vec::from_iter(texts.map(|it| it.as_str().unwrap().len()));
        let mut refusals = self.refusals.borrow_mut();
        let due = refusals.iter_mut().find(|it| {
            it.times != Some(0) && lengths.iter().any(|length| *length > it.longer_than)
        });
        let Some(refusal) = due else {
            let data = lengths.iter().enumerate().rev();
            let data = Vec::from_iter(data.map(|(at, it)| json!({"index": at, "embedding": [it]})));
            return Ok(ServiceResponse {
                status: 200,
                body: json!({ "data": data }).to_string().into_bytes(),
                ..ServiceResponse::default()
            });
        };
        refusal.times = refusal.times.map(|it| it - 1);
        if [HANG, CRASH].contains(&refusal.status) {
            let restart = Duration::from_millis(refusal.down_ms);
            self.down_until.set(self.paused.get() + restart);
            return Err(refusal.status);
        }
        Ok(ServiceResponse {
            status: refusal.status,
            retry_after: refusal.retry_after.clone(),
            retry_after_ms: None,
            body: refusal.says.clone().into_bytes(),
        })
    }

    fn is_final(&self, fault: &u16) -> bool {
        *fault == HANG
    }

    fn pause(&self, time: Duration) {
        self.paused.set(self.paused.get() + time);
    }
}

impl PlayedService {
    fn of(refusals: Vec<PlannedRefusal>) -> Self {
        Self {
            refusals: refusals.into(),
            ..Self::default()
        }
    }

    fn caller(&self, patience: Duration) -> ServiceCaller<'_, Self> {
        ServiceCaller {
            link: self,
            model: "toy",
            timeout: TIMEOUT_DEFAULT,
            patience,
            recovery: RECOVERY_OF_JOBS * u32::from(patience == PATIENCE_OF_JOBS),
        }
    }
}

#[test]
fn the_cases_of_all_clients_hold() {
    let cases = include_str!("../../../../sdk/embedding_cases.json");
    for case in serde_json::from_str::<Vec<ServiceCase>>(cases).unwrap() {
        let service = PlayedService::of(case.refusals);
        let text = "a".repeat(case.length);
        if let Some(expected) = case.job {
            let done = service.caller(PATIENCE_OF_JOBS).embed_each(&[&text]);
            let seen = match (done.vectors.as_slice(), done.failure) {
                ([Ok(_)], None) => "embeds the text",
                ([Err(_)], None) => "skips the text",
                _ => "fails",
            };
            assert_eq!(seen, expected, "{}", case.name);
            continue;
        }
        let vector = service.caller(PATIENCE_OF_CALLS).embed(&text);
        let seen = (
            vector.ok().map(|it| it.as_slice()[0]),
            service.requests.get(),
            service.paused.get().as_millis(),
        );
        assert_eq!(
            seen,
            (case.embedded, case.requests, case.paused_ms),
            "{}",
            case.name
        );
    }
}

#[test]
fn a_job_skips_only_the_refused_text_and_keeps_its_vectors_at_a_failure() {
    let embedded = |status, longer_than| {
        let service = PlayedService::of(vec![PlannedRefusal {
            status,
            longer_than,
            ..PlannedRefusal::default()
        }]);
        let texts = [vec!["a"; BATCH_TEXTS_MAX], vec!["bb", "refused", "ccc"]].concat();
        let done = service.caller(PATIENCE_OF_JOBS).embed_each(&texts);
        let later = done.vectors.iter().skip(BATCH_TEXTS_MAX - 1);
        (
            Vec::from_iter(later.map(|it| Some(it.as_ref().ok()?.as_slice()[0]))),
            done.failure.is_some(),
        )
    };
    for status in [200, 400, 403, 500, HANG, CRASH] {
        assert_eq!(
            embedded(status, 5),
            (vec![Some(1.0), Some(2.0), None, Some(3.0)], false)
        );
        assert_eq!(embedded(status, 0), (Vec::new(), true));
    }
    assert_eq!(embedded(429, 5), (vec![Some(1.0)], true));
}

#[test]
fn a_reply_needs_one_usable_vector_for_each_text() {
    for (data, is_usable) in [
        ("[2]", true),
        ("[]", false),
        ("[0]", false),
        ("[null]", false),
    ] {
        let response = ServiceResponse {
            body: format!(r#"{{"data":[{{"embedding":{data}}}]}}"#).into_bytes(),
            ..ServiceResponse::default()
        };
        assert_eq!(
            [1, 2].map(|it| response.vectors(it).is_ok()),
            [is_usable, false]
        );
    }
}

#[test]
fn a_call_waits_for_no_restart_and_names_the_suspect_texts() {
    for (status, down_ms, expected) in [
        (CRASH, 0, (3, 0)),
        (CRASH, 1, (0, 3)),
        (HANG, 0, (0, 3)),
        (401, 0, (0, 0)),
    ] {
        let service = PlayedService::of(vec![PlannedRefusal {
            status,
            longer_than: 5,
            down_ms,
            ..PlannedRefusal::default()
        }]);
        let done = (service.caller(PATIENCE_OF_CALLS)).embed_each(&["a", "crashes", "b"]);
        assert_eq!((done.vectors.len(), done.suspects), expected);
        assert_eq!(service.paused.get(), Duration::ZERO);
    }
}

#[test]
fn a_call_pauses_for_no_part_of_a_refused_batch() {
    let service = PlayedService::of(vec![PlannedRefusal {
        status: 500,
        longer_than: 5,
        ..PlannedRefusal::default()
    }]);
    let done = (service.caller(PATIENCE_OF_CALLS)).embed_each(&["refused"; 16]);
    assert_eq!(done.vectors.len(), 16);
    assert_eq!(service.paused.get(), Duration::ZERO);
}

#[test]
fn one_unusable_vector_costs_no_other_text_a_second_request() {
    let service = PlayedService::default();
    let done = service.caller(PATIENCE_OF_JOBS).embed_each(&["a", "", "b"]);
    let usable = Vec::from_iter(done.vectors.iter().map(Result::is_ok));
    // The batch, and then twice three tries of the empty text and the plain word.
    assert_eq!(
        (usable, service.requests.get()),
        (vec![true, false, true], 9)
    );
}

#[test]
fn a_spell_of_errors_costs_no_text_its_vector() {
    for times in 1..12 {
        let service = PlayedService::of(vec![PlannedRefusal {
            status: 502,
            times: Some(times),
            ..PlannedRefusal::default()
        }]);
        let done = service.caller(PATIENCE_OF_JOBS).embed_each(&["a"]);
        assert!(matches!(done.vectors[..], [Ok(_)]), "{times}");
    }
}
