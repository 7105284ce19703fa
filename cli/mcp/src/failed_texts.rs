//! Remembers on which claims an embeddings service has failed.
//!
//! A search cannot wait for a service to restart, or to find the one text that crashes it. So later
//! searches send such texts singly, and at growing intervals. None is given up, since the failure
//! may have had another reason.

use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum number of claims that are remembered.
const CLAIMS_MAX: usize = 10_000;
/// How long a text rests after its second failure. Each further one makes that four times as long.
const FIRST_REST: Duration = Duration::from_secs(60);

/// The failures of each claim, by its id.
#[derive(Default)]
pub(super) struct FailedTexts(BTreeMap<String, TextFailures>);

#[derive(Default)]
struct TextFailures {
    count: u32,
    rests_until: Duration,
}

impl FailedTexts {
    /// Notes that a request with the text of the claim `id` has failed.
    pub(super) fn note(&mut self, id: &str, now: Duration) {
        if self.0.len() >= CLAIMS_MAX && !self.0.contains_key(id) {
            return;
        }
        let failures = self.0.entry(id.to_owned()).or_default();
        if let Some(rests) = failures.count.checked_sub(1) {
            let rest = FIRST_REST.saturating_mul(4_u32.saturating_pow(rests));
            failures.rests_until = now.saturating_add(rest);
        }
        failures.count += 1;
    }

    pub(super) fn count(&self, id: &str) -> u32 {
        self.0.get(id).map_or(0, |it| it.count)
    }

    pub(super) fn is_resting(&self, id: &str, now: Duration) -> bool {
        self.0.get(id).is_some_and(|it| now < it.rests_until)
    }
}

#[test]
fn a_text_is_tried_again_at_once_and_then_at_growing_intervals() {
    let mut failed = FailedTexts::default();
    let mut tries = Vec::new();
    for now in (0..1_000).map(Duration::from_secs) {
        if !failed.is_resting("a", now) {
            tries.push(now.as_secs());
            failed.note("a", now);
        }
    }
    assert_eq!(tries, [0, 1, 61, 301]);
}
