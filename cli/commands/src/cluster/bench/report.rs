//! The results of runs: a table for people, JSON for programs.

use super::counts::RequestCounts;
use super::load::LoadResult;
use super::mix::RequestMix;
use super::subscribers::BenchSubscribers;
use comfy_table::{Cell, CellAlignment};
use hdrhistogram::Histogram;
use serde::Serialize;
use std::collections::BTreeMap;
use std::io;
use terminal::console::{CommandConsole, TextTone};
use terminal::text::grouped;

/// Fraction of a core above which the client itself is probably the bottleneck.
const CORE_SHARE_MAX: f64 = 0.9;

/// The results of all runs of a benchmark.
#[derive(Debug, Serialize)]
pub(crate) struct BenchReport {
    /// Addresses of the nodes that received the requests.
    pub(crate) nodes: Vec<String>,
    pub(crate) connections: usize,
    /// The seed that reproduces the generated claims.
    pub(crate) seed: u64,
    /// The highest sustained rate. `None` without `--ramp`, or if no rate was sustained.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) highest_rate: Option<u32>,
    pub(crate) runs: Vec<RateReport>,
}

/// The results of one run at one rate.
#[derive(Debug, Serialize)]
pub(crate) struct RateReport {
    /// The target rate in requests per second.
    pub(crate) rate: u32,
    /// Time from the first request to the last response.
    seconds: f64,
    answered_per_second: f64,
    /// Fraction of a core that the client used.
    client_core_share: f64,
    pub(crate) requests: Vec<RequestFigures>,
    /// Feed latency, from when a claim was due to be sent until a subscriber received it. `None`
    /// without subscribers.
    #[serde(skip_serializing_if = "Option::is_none")]
    feed: Option<SubscriberFigures>,
    /// Number of failed requests for each reason.
    failures: BTreeMap<String, u64>,
}

/// Counts and latencies of one kind of request.
#[derive(Debug, Serialize)]
pub(crate) struct RequestFigures {
    pub(crate) kind: String,
    answered: u64,
    failed: u64,
    latency_ms: LatencyFigures,
    /// The full latency histogram, kept for the plot.
    #[serde(skip)]
    pub(crate) latency_us: Histogram<u64>,
}

#[derive(Debug, Serialize)]
struct SubscriberFigures {
    subscribers: usize,
    expected: u64,
    heard: u64,
    latency_ms: LatencyFigures,
}

/// Latency percentiles and maximum in milliseconds, measured from when requests were due.
#[derive(Debug, Serialize)]
struct LatencyFigures {
    p50: f64,
    p90: f64,
    p99: f64,
    #[serde(rename = "p99.9")]
    p999: f64,
    most: f64,
}

impl LatencyFigures {
    #[expect(
        clippy::cast_precision_loss,
        reason = "microseconds of hours are far below 2^53"
    )]
    fn of(latency_us: &Histogram<u64>) -> Self {
        let ms = |us: u64| us as f64 / 1e3;
        let [p50, p90, p99, p999] =
            [0.5, 0.9, 0.99, 0.999].map(|share| ms(latency_us.value_at_quantile(share)));
        Self {
            p50,
            p90,
            p99,
            p999,
            most: ms(latency_us.max()),
        }
    }

    fn cells(&self) -> [Cell; 5] {
        [self.p50, self.p90, self.p99, self.p999, self.most].map(|ms| right(format!("{ms:.2}")))
    }
}

impl RateReport {
    #[expect(
        clippy::cast_precision_loss,
        reason = "requests are far fewer than 2^53"
    )]
    pub(crate) fn of(
        rate: u32,
        mix: &RequestMix,
        ran: &LoadResult,
        counts: RequestCounts,
        subscribers: &BenchSubscribers,
    ) -> Self {
        let seconds = ran.took.as_secs_f64();
        let answered = counts.answered();
        let requests = mix
            .kinds()
            .zip(counts.kinds)
            .map(|(kind, counted)| RequestFigures {
                kind: kind.to_string(),
                answered: counted.latency_us.len(),
                failed: counted.failed,
                latency_ms: LatencyFigures::of(&counted.latency_us),
                latency_us: counted.latency_us,
            });
        let latencies = subscribers.latencies();
        Self {
            rate,
            seconds,
            answered_per_second: answered as f64 / seconds.max(f64::EPSILON),
            client_core_share: ran.core_share,
            requests: requests.collect(),
            feed: (subscribers.count > 0).then(|| SubscriberFigures {
                subscribers: subscribers.count,
                expected: subscribers.expected(),
                heard: latencies.len(),
                latency_ms: LatencyFigures::of(&latencies),
            }),
            failures: counts.reasons,
        }
    }

    /// Whether the cluster kept up: no request failed, and each kind's p99 latency is within
    /// `p99_us_max`.
    pub(crate) fn holds(&self, p99_us_max: u64) -> bool {
        let is_fast =
            |requests: &RequestFigures| requests.latency_us.value_at_quantile(0.99) <= p99_us_max;
        self.failures.is_empty() && self.requests.iter().all(is_fast) && self.is_answered()
    }

    /// Whether at least one request succeeded.
    pub(crate) fn is_answered(&self) -> bool {
        self.requests.iter().any(|requests| requests.answered > 0)
    }

    /// The most frequent reason for which a request failed.
    pub(crate) fn reason(&self) -> Option<&str> {
        self.failures
            .iter()
            .max_by_key(|(_, count)| **count)
            .map(|(reason, _)| reason.as_str())
    }
}

impl BenchReport {
    /// Prints the report as tables: one line for each run of a ramp, then the last run in detail.
    pub(crate) fn show(&self, console: &mut CommandConsole<'_>) -> io::Result<()> {
        if self.runs.len() > 1 {
            self.show_ramp(console)?;
        }
        let Some(run) = self.runs.last() else {
            return Ok(());
        };
        let mut table = console.table(&[
            "Request", "Answered", "Failed", "p50 ms", "p90", "p99", "p99.9", "Max",
        ]);
        for requests in &run.requests {
            let counts = [requests.answered, requests.failed].map(|count| right(grouped(count)));
            let cells = [Cell::new(&requests.kind)]
                .into_iter()
                .chain(counts)
                .chain(requests.latency_ms.cells());
            table.add_row(cells);
        }
        if let Some(SubscriberFigures {
            subscribers,
            expected,
            heard,
            latency_ms,
        }) = &run.feed
        {
            let counts =
                [*heard, expected.saturating_sub(*heard)].map(|count| right(grouped(count)));
            let name = Cell::new(format!("received by {subscribers}"));
            table.add_row([name].into_iter().chain(counts).chain(latency_ms.cells()));
        }
        console.line(table.trim_fmt())?;
        for (reason, count) in &run.failures {
            console.line(format_args!(
                "{}  {reason}",
                console.paint(TextTone::Bad, &format!("{} failed:", grouped(*count)))
            ))?;
        }
        let nodes = if self.nodes.len() == 1 {
            "one node".to_owned()
        } else {
            format!("{} nodes", self.nodes.len())
        };
        let summary = format!(
            "{} requests a second to {nodes} for {:.0} s, {:.0} a second answered; the client \
             took {:.0} % of a core",
            grouped(run.rate.into()),
            run.seconds,
            run.answered_per_second,
            run.client_core_share * 100.0,
        );
        console.line(console.paint(TextTone::Dim, &summary))?;
        if run.client_core_share > CORE_SHARE_MAX {
            console.line(console.paint(
                TextTone::Warning,
                "The client was at its limit: run more than one, on other machines.",
            ))?;
        }
        Ok(())
    }

    fn show_ramp(&self, console: &mut CommandConsole<'_>) -> io::Result<()> {
        let mut table = console.table(&["Requests/s", "Answered/s", "Failed", "p99 ms", ""]);
        for run in &self.runs {
            let p99 = run
                .requests
                .iter()
                .map(|requests| requests.latency_ms.p99)
                .fold(0.0, f64::max);
            let failed: u64 = run.requests.iter().map(|requests| requests.failed).sum();
            let is_highest = self.highest_rate == Some(run.rate);
            table.add_row([
                right(grouped(run.rate.into())),
                right(format!("{:.0}", run.answered_per_second)),
                right(grouped(failed)),
                right(format!("{p99:.2}")),
                Cell::new(if is_highest {
                    console.paint(TextTone::Good, "the highest sustained")
                } else {
                    String::new()
                }),
            ]);
        }
        console.line(table.trim_fmt())?;
        console.line("")
    }
}

fn right(text: String) -> Cell {
    Cell::new(text).set_alignment(CellAlignment::Right)
}
