//! The outcomes of requests: how long each kind took, and why some failed.

use hdrhistogram::Histogram;
use std::collections::BTreeMap;
use std::time::Duration;

/// Digits of a latency that are kept.
const DIGITS: u8 = 3;
/// How many different reasons are kept; of more only their number.
const REASONS_MAX: usize = 16;

/// The highest latency, in microseconds: a slower request counts as a quarter of an hour.
const LATENCY_US_MAX: u64 = 900_000_000;

/// An empty histogram of microseconds.
pub(crate) fn histogram() -> Histogram<u64> {
    Histogram::new_with_max(LATENCY_US_MAX, DIGITS)
        .unwrap_or_else(|_| unreachable!("three digits can be kept"))
}

/// All requests of one run.
#[derive(Clone, Debug)]
pub(crate) struct RequestCounts {
    /// By kind, in the order of the mix.
    pub(crate) kinds: Vec<KindCounts>,
    /// Since it was last looked at.
    pub(crate) recent: Histogram<u64>,
    /// Why requests failed, and how many did so.
    pub(crate) reasons: BTreeMap<String, u64>,
}

/// The requests of one kind.
#[derive(Clone, Debug)]
pub(crate) struct KindCounts {
    /// From when a request was due to the end of its answer, in microseconds; of those that
    /// succeeded.
    pub(crate) latency_us: Histogram<u64>,
    /// How many failed.
    pub(crate) failed: u64,
}

impl RequestCounts {
    /// Of so many kinds.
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

    /// Notes a request.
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

    /// How many requests were answered as they should be.
    pub(crate) fn answered(&self) -> u64 {
        self.kinds
            .iter()
            .map(|counted| counted.latency_us.len())
            .sum()
    }

    /// How many were not.
    pub(crate) fn failed(&self) -> u64 {
        self.kinds.iter().map(|counted| counted.failed).sum()
    }

    /// The slowest 99th of a hundred over all kinds, in microseconds.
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
