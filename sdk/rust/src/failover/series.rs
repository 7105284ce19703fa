//! Reports a long series of requests, none of which is slow enough for the watchdog.

use crate::request::NodeRequest;
use crate::{ClientNotice, NodeClient};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The time without a request that ends a series, as between the frames of a watched command.
const GAP: Duration = Duration::from_secs(1);

/// The requests of a client and its clones that follow each other without a gap.
#[derive(Debug, Default)]
pub(crate) struct RequestSeries(Mutex<SeriesTimes>);

#[derive(Debug, Default)]
struct SeriesTimes {
    /// The start of the series; `None` once it has been reported.
    began_at: Option<Instant>,
    answered_at: Option<Instant>,
    in_flight: usize,
}

impl NodeClient {
    /// Runs `exchange`, and reports once if the series that it continues has lasted some seconds.
    pub(super) async fn in_series<T>(
        &self,
        request: &NodeRequest,
        exchange: impl Future<Output = T>,
    ) -> T {
        let mut exchange = Box::pin(exchange);
        let mut outcome = None;
        if let Some(began_at) = self.series.begin_request(Instant::now()) {
            outcome = timeout_at(began_at + 2 * self.probe_wait, &mut exchange)
                .await
                .ok();
            if outcome.is_none() && self.series.mark_reported() {
                self.on_notice.call(ClientNotice::LongSeries {
                    node: self.name_of(&self.nodes.current()).to_owned(),
                    request: request.name(),
                });
            }
        }
        let outcome = match outcome {
            Some(outcome) => outcome,
            None => exchange.await,
        };
        self.series.end_request(Instant::now());
        outcome
    }
}

impl RequestSeries {
    /// Returns the start of the series that the request continues, unless that has been reported.
    fn begin_request(&self, now: Instant) -> Option<Instant> {
        let mut times = self.times();
        times.in_flight += 1;
        if times.in_flight > 1 || times.answered_at.is_some_and(|at| now < at + GAP) {
            return times.began_at;
        }
        times.began_at = Some(now);
        None
    }

    fn end_request(&self, now: Instant) {
        let mut times = self.times();
        times.in_flight -= 1;
        times.answered_at = Some(now);
    }

    /// Returns false if another request has reported the series.
    fn mark_reported(&self) -> bool {
        self.times().began_at.take().is_some()
    }

    fn times(&self) -> MutexGuard<'_, SeriesTimes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[test]
fn a_series_is_reported_once_and_ends_at_a_gap() {
    let series = RequestSeries::default();
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let request = |from, to| {
        let began_at = series.begin_request(at(from));
        series.end_request(at(to));
        began_at
    };
    assert_eq!([request(0, 3), request(3, 5)], [None, Some(start)]);
    assert_eq!(
        [series.mark_reported(), series.mark_reported()],
        [true, false]
    );
    assert_eq!(
        [request(5, 6), request(7, 8), request(8, 9)],
        [None, None, Some(at(7))]
    );
}
