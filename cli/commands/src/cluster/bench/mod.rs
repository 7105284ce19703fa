//! `stemedb cluster bench`: measures a cluster's throughput and latency.
//!
//! It sends pre-signed claims in an open loop, to any cluster. It gives no verdict: figures from a
//! busy machine mean little, so alternate between the two sides of a comparison.
//!
//! The benchmarks in `cli/benches` use its open loop, [`BenchClient`], and its claim generator.

mod corpus;
mod counts;
mod load;
mod mix;
mod plot;
mod ramp;
mod report;
mod subscribers;

pub use corpus::{hex_noise, in_parallel, text_claim};
pub use load::{BenchClient, LoadResult, PreparedRequest, RequestBodyKind};
pub use subscribers::BenchSubscribers;

use axum::body::Bytes;
use corpus::{ClaimShape, PREDICATE, SignedClaim};
use counts::RequestCounts;
use host::clock::SystemClock;
use host::stop::StopRequest;
use hyper::Uri;
use mix::{RequestKind, RequestMix};
use ramp::RateRamp;
use report::{BenchReport, RateReport};
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use stemedb_client::NodeClient;
use subscribers::WrittenRecords;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::grouped;
use terminal::time_flags;
use url::Url;

/// Timeout of each request.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// Batch size for the claims that are loaded before the measurement starts.
const PART: u64 = 1_000;
/// Maximum bytes of prepared claims held in memory for one run.
const CORPUS_BYTES_MAX: u64 = 4 << 30;
/// Estimated size of a claim without its value, in bytes.
const CLAIM_BYTES: u64 = 800;
/// A ramp aborts a run once its p99 latency exceeds the limit by this factor.
const HOPELESS: u64 = 4;
/// A prime stride through the loaded claims, so that consecutive queries hit distant subjects.
const STEP: u64 = 1_000_003;

/// The load to send, its target and its duration.
#[derive(Clone, Debug, clap::Args)]
pub struct BenchCommand {
    /// The requests to send, by weight: write, batch, or the name of a lens. Add :1 or :all to
    /// write or batch to set the acknowledgement level
    #[arg(
        long,
        value_name = "KIND=WEIGHT,...",
        default_value = "write=1,authority=1"
    )]
    mix: RequestMix,
    /// Requests per second, or the starting rate of --ramp
    #[arg(
        long,
        value_name = "REQUESTS",
        default_value_t = 500,
        value_parser = clap::value_parser!(u32).range(1..)
    )]
    rate: u32,
    /// How long to run; a bare number is seconds
    #[arg(
        long,
        value_name = "DURATION",
        default_value_t = 10,
        value_parser = time_flags::seconds(1..=86_400)
    )]
    seconds: u32,
    /// Finds the highest rate at which the 99th percentile of latency stays within this, like 50ms
    #[arg(long, value_name = "DURATION", value_parser = latency_ms)]
    ramp: Option<u32>,
    /// The nodes to spread requests over [default: --url]
    #[arg(long, value_name = "URL,...", value_delimiter = ',')]
    nodes: Vec<String>,
    /// The maximum number of concurrent requests
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 64,
        value_parser = clap::value_parser!(u16).range(1..)
    )]
    connections: u16,
    /// How many subscribers follow the feed meanwhile
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    subscribers: u16,
    /// How many claims to write beforehand, if the mix has queries
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 10_000,
        value_parser = clap::value_parser!(u64).range(1..)
    )]
    records: u64,
    /// How many claims contradict each other on each question
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 4,
        value_parser = clap::value_parser!(u32).range(1..=10_000)
    )]
    rivals: u32,
    /// The size of a claim's value
    #[arg(
        long,
        value_name = "BYTES",
        default_value_t = 250,
        value_parser = clap::value_parser!(u32).range(1..=60_000)
    )]
    value_bytes: u32,
    /// How many claims a batch has
    #[arg(
        long,
        value_name = "CLAIMS",
        default_value_t = 100,
        value_parser = clap::value_parser!(u32).range(1..=1_000)
    )]
    batch: u32,
    /// Draws latency by percentile to an SVG
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
    /// Generates the same claims as an earlier run with this seed, so its database sees duplicates
    /// [default: new claims]
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
}

/// State shared by all runs of one `cluster bench` invocation.
struct BenchRuns<'a> {
    bench: &'a BenchCommand,
    shape: ClaimShape,
    turns: Vec<usize>,
    client: BenchClient<'a>,
    /// The sequence number of the next benchmark claim to generate.
    next: u64,
}

fn latency_ms(text: &str) -> Result<u32, String> {
    let ms = u32::try_from(time_flags::milliseconds(text)?).ok();
    ms.filter(|ms| *ms > 0)
        .ok_or_else(|| "expected a latency such as 50ms".to_owned())
}

impl BenchCommand {
    /// Runs the benchmark and prints the report.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if no request was answered, [`CommandFailure::Usage`] if the
    /// claims to send do not fit into memory.
    pub fn run(
        &self,
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let urls = if self.nodes.is_empty() {
            client.get("/v1/health", &[])?;
            vec![client.pinned().address().to_owned()]
        } else {
            self.nodes.clone()
        };
        for url in &urls {
            NodeClient::new(url)?.get("/v1/health", &[])?.taken()?;
        }
        let nodes = urls
            .iter()
            .map(|url| host(url))
            .collect::<Result<Vec<_>, _>>()?;
        let mut drawn = [0; 8];
        getrandom::fill(&mut drawn).map_err(|error| {
            CommandFailure::of("cannot get random numbers from the system", &error)
        })?;
        // 53 bits are exact in every JSON reader.
        let seed = self.seed.unwrap_or(u64::from_le_bytes(drawn) >> 11);
        let shape = ClaimShape {
            seed,
            rivals: self.rivals,
            value_bytes: self.value_bytes,
        };
        let clock = SystemClock::start();
        let stop = StopRequest::default();
        let connections = usize::from(self.connections);
        let authorization = client.authorization();
        let sender = BenchClient {
            clock: &clock,
            stop: &stop,
            nodes: &nodes,
            authorization: authorization.as_deref(),
            connections,
            queues: 1,
            answer_max: ANSWER_MAX,
        };
        let mut runs = BenchRuns {
            bench: self,
            shape,
            turns: self.mix.turns(),
            client: sender,
            next: 0,
        };
        let (highest_rate, runs) = stop.on_interrupt(|| {
            if self
                .mix
                .kinds()
                .any(|kind| matches!(kind, RequestKind::Query(_)))
            {
                runs.write_first(client, console)?;
            }
            match self.ramp {
                Some(p99_ms_max) => runs.ramp(p99_ms_max, console),
                None => Ok((None, vec![runs.at(self.rate, None, console)?])),
            }
        })?;
        let report = BenchReport {
            nodes,
            connections,
            seed,
            highest_rate,
            runs,
        };
        let last = report.runs.last();
        if let Some(run) = last.filter(|run| !run.is_answered()) {
            return Err(CommandFailure::Failed(format!(
                "no request was answered: {}",
                run.reason().unwrap_or("none was sent")
            )));
        }
        if let (Some(path), Some(run)) = (&self.plot, last) {
            plot::draw(run, path)?;
        }
        if console.is_json {
            console.json(&serde_json::to_value(&report).unwrap_or_default())?;
        } else {
            report.show(console)?;
        }
        Ok(())
    }
}

impl BenchRuns<'_> {
    /// Loads the claims that the benchmark's queries will read.
    fn write_first(
        &mut self,
        client: &NodeClient,
        console: &CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let records = self.bench.records;
        let bar = console.bar(
            usize::try_from(records).unwrap_or(usize::MAX),
            "claims to ask about",
        );
        while self.next < records && !self.client.stop.is_asked() {
            let claims = self
                .shape
                .sign(self.next..(self.next + PART).min(records))?;
            let answer =
                client.post("/v1/records", &[], "application/x-ndjson", &lines(&claims))?;
            if !answer.is_success() {
                return Err(answer.refusal().into());
            }
            self.next += PART.min(records - self.next);
            bar.set_position(self.next);
        }
        bar.finish_and_clear();
        Ok(())
    }

    /// Searches for the highest sustainable rate. Returns that rate, if any, and all runs, with the
    /// run at that rate last.
    fn ramp(
        &mut self,
        p99_ms_max: u32,
        console: &CommandConsole<'_>,
    ) -> Result<(Option<u32>, Vec<RateReport>), CommandFailure> {
        let mut ramp = RateRamp::from(self.bench.rate);
        let mut all = Vec::new();
        let p99_us_max = u64::from(p99_ms_max) * 1_000;
        while let Some(rate) = ramp.next().filter(|_| !self.client.stop.is_asked()) {
            let run = self.at(rate, Some(p99_us_max), console)?;
            ramp.tried(rate, run.holds(p99_us_max));
            all.push(run);
        }
        let highest = ramp.highest();
        all.sort_by_key(|run| (highest == Some(run.rate), run.rate));
        Ok((highest, all))
    }

    /// Runs the benchmark at one rate. Aborts early if the p99 latency is far above `p99_us_max`.
    fn at(
        &mut self,
        rate: u32,
        p99_us_max: Option<u64>,
        console: &CommandConsole<'_>,
    ) -> Result<RateReport, CommandFailure> {
        let bar = console.bar(
            usize::try_from(self.bench.seconds).unwrap_or(usize::MAX),
            "signing",
        );
        let (requests, written) = self.prepare(u64::from(rate) * u64::from(self.bench.seconds))?;
        let subscribers = BenchSubscribers::of(self.bench.subscribers.into(), written);
        let mix = &self.bench.mix;
        let counts = Mutex::new(RequestCounts::of(mix.kinds().len()));
        let counts = || counts.lock().unwrap_or_else(PoisonError::into_inner);
        let note =
            |kind, latency, answer: Result<_, _>| counts().note(kind, latency, answer.map(drop));
        let watch = |elapsed: Duration| {
            let mut counts = counts();
            let p99_us = counts.recent.value_at_quantile(0.99);
            counts.recent.reset();
            bar.set_position(elapsed.as_secs());
            let failed = counts.failed();
            bar.set_message(format!(
                "{} requests/s, p99 {}.{} ms, {} failed",
                grouped(rate.into()),
                p99_us / 1_000,
                p99_us % 1_000 / 100,
                grouped(failed)
            ));
            p99_us_max.is_none_or(|most| {
                elapsed < Duration::from_secs(1) || counts.p99_us() <= most * HOPELESS
            })
        };
        let ran = self.client.run(&requests, rate, &subscribers, note, watch);
        bar.finish_and_clear();
        let counts = counts().clone();
        Ok(RateReport::of(rate, mix, &ran?, counts, &subscribers))
    }

    /// Builds `count` requests, and lists each record with the number of the request that writes
    /// it.
    fn prepare(
        &mut self,
        count: u64,
    ) -> Result<(Vec<PreparedRequest>, WrittenRecords), CommandFailure> {
        let kinds: Vec<_> = self.bench.mix.kinds().collect();
        let claims = |kind: &RequestKind| match kind {
            RequestKind::Write(_) => 1,
            RequestKind::Batch(_) => u64::from(self.bench.batch),
            RequestKind::Query(_) => 0,
        };
        // Sign enough claims for whole rounds of the mix, although the last round may be partial.
        let round: u64 = self
            .turns
            .iter()
            .filter_map(|kind| kinds.get(*kind))
            .map(claims)
            .sum();
        let needed = count.div_ceil(u64::try_from(self.turns.len()).unwrap_or(1).max(1)) * round;
        let bytes = needed.saturating_mul(CLAIM_BYTES + u64::from(self.bench.value_bytes));
        if bytes.max(count.saturating_mul(CLAIM_BYTES)) > CORPUS_BYTES_MAX {
            return Err(CommandFailure::Usage(format!(
                "{} requests with {} claims are too many to prepare in advance: use a lower \
                 --rate, --seconds or --batch",
                grouped(count),
                grouped(needed)
            )));
        }
        let signed = self.shape.sign(self.next..self.next + needed)?;
        self.next += needed;
        let mut left = signed.as_slice();
        let mut requests = Vec::new();
        let mut written = Vec::new();
        let turns = self
            .turns
            .iter()
            .copied()
            .cycle()
            .take(usize::try_from(count).unwrap_or(usize::MAX));
        for (number, kind) in turns.enumerate() {
            let Some(asked) = kinds.get(kind) else {
                continue;
            };
            let own;
            (own, left) =
                left.split_at(usize::try_from(claims(asked)).unwrap_or(0).min(left.len()));
            written.extend(own.iter().map(|claim| (claim.id, number)));
            let sent = match (asked, own) {
                (RequestKind::Write(_), [claim, ..]) => RequestBodyKind::Claim(claim.line.clone()),
                (RequestKind::Batch(_), _) => RequestBodyKind::Batch(lines(own).into()),
                _ => RequestBodyKind::Question,
            };
            requests.push(PreparedRequest {
                kind,
                path: self.path(asked, u64::try_from(number).unwrap_or(0))?,
                sent,
            });
        }
        Ok((requests, written))
    }

    fn path(&self, kind: &RequestKind, number: u64) -> Result<Uri, CommandFailure> {
        let path = match kind {
            RequestKind::Write(ack) => format!("/v1/assert?ack={}", ack.as_str()),
            RequestKind::Batch(ack) => format!("/v1/records?ack={}", ack.as_str()),
            RequestKind::Query(lens) => {
                let subject = self
                    .shape
                    .subject(number.wrapping_mul(STEP) % self.bench.records);
                format!(
                    "/v1/query?lens={}&subject={subject}&predicate={PREDICATE}",
                    lens.as_str()
                )
            }
        };
        path.parse()
            .map_err(|error| CommandFailure::Failed(format!("{path} is not a valid path: {error}")))
    }
}

/// Joins claims into an NDJSON request body.
fn lines(claims: &[SignedClaim]) -> Vec<u8> {
    claims
        .iter()
        .flat_map(|claim| [claim.line.clone(), Bytes::from_static(b"\n")])
        .collect::<Vec<_>>()
        .concat()
}

/// The `host:port` of a node.
fn host(url: &str) -> Result<String, CommandFailure> {
    let parsed = Url::parse(url).ok();
    let host = parsed.and_then(|url| {
        Some(format!(
            "{}:{}",
            url.host_str()?,
            url.port_or_known_default()?
        ))
    });
    host.ok_or_else(|| {
        CommandFailure::Usage(format!(
            "{url:?} is not a node's URL, like http://127.0.0.1:18180"
        ))
    })
}
