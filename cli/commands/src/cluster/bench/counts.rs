//! The outcomes of requests: how long each kind took, and why some failed.

use hdrhistogram::Histogram;
use std::collections::BTreeMap;
use std::time::Duration;

/// Significant digits of the latency histograms.
const DIGITS: u8 = 3;
/// Maximum number of distinct failure reasons. Further reasons are counted under "others".
const REASONS_MAX: usize = 16;

/// The highest recordable latency in microseconds. Slower requests are recorded as 15 minutes.
const LATENCY_US_MAX: u64 = 900_000_000;

/// Creates an empty histogram for request latencies in microseconds.
pub(crate) fn histogram() -> Histogram<u64> {
    Histogram::new_with_max(LATENCY_US_MAX, DIGITS)
        .unwrap_or_else(|_| unreachable!("three digits can be kept"))
}

/// Latencies and failures of all requests in one run.
#[derive(Clone, Debug)]
pub(crate) struct RequestCounts {
    /// Counts for each kind of request, in the order of the mix.
    pub(crate) kinds: Vec<KindCounts>,
    /// Latencies since the last progress update, in microseconds.
    pub(crate) recent: Histogram<u64>,
    /// Number of failed requests for each reason.
    pub(crate) reasons: BTreeMap<String, u64>,
}

/// Latencies and failures of one kind of request.
#[derive(Clone, Debug)]
pub(crate) struct KindCounts {
    /// Latencies of successful requests in microseconds, from the scheduled time to the end of the
    /// response.
    pub(crate) latency_us: Histogram<u64>,
    /// Number of failed requests.
    pub(crate) failed: u64,
}

impl RequestCounts {
    /// Creates empty counts for `kinds` kinds of request.
    pub(crate) fn of(kinds: usize) -> Self {
        let nothing = KindCounts {
            latency_us: histogram(),
            failed: 0,
        };
        Self {
            kinds: vec![nothing; kinds],
            recent: histogram(),
            reasons: BTreeMap::new(),
        }
    }

    /// Records the latency of a successful request, or the reason for a failed one.
    pub(crate) fn note(&mut self, kind: usize, latency: Duration, answer: Result<(), String>) {
        let Some(counted) = self.kinds.get_mut(kind) else {
            return;
        };
        let latency_us = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        match answer {
            Ok(()) => {
                counted.latency_us.saturating_record(latency_us);
                self.recent.saturating_record(latency_us);
            }
            Err(reason) => {
                counted.failed += 1;
                let is_new = !self.reasons.contains_key(&reason);
                let reason = if is_new && self.reasons.len() >= REASONS_MAX {
                    "others".to_owned()
                } else {
                    reason
                };
                *self.reasons.entry(reason).or_default() += 1;
            }
        }
    }

    /// Number of successful requests.
    pub(crate) fn answered(&self) -> u64 {
        self.kinds
            .iter()
            .map(|counted| counted.latency_us.len())
            .sum()
    }

    /// Number of failed requests.
    pub(crate) fn failed(&self) -> u64 {
        self.kinds.iter().map(|counted| counted.failed).sum()
    }

    /// The highest 99th-percentile latency of any kind of request, in microseconds.
    pub(crate) fn p99_us(&self) -> u64 {
        self.kinds
            .iter()
            .map(|counted| counted.latency_us.value_at_quantile(0.99))
            .max()
            .unwrap_or(0)
    }
}

#[test]
fn many_different_reasons_take_bounded_room() {
    let mut counts = RequestCounts::of(2);
    counts.note(1, Duration::from_millis(2), Ok(()));
    for number in 0..100 {
        counts.note(0, Duration::from_millis(9), Err(format!("reason {number}")));
    }
    assert_eq!(
        (counts.answered(), counts.failed(), counts.reasons.len()),
        (1, 100, REASONS_MAX + 1)
    );
    assert_eq!(counts.reasons["others"], 84);
    assert!((1990..=2010).contains(&counts.p99_us()));
    counts.note(0, Duration::from_secs(70), Ok(()));
    assert!((69_900_000..=70_100_000).contains(&counts.p99_us()));
}
